import { afterEach, expect, test } from 'vitest';
import { plantMethods, uproot } from './planted-faults.ts';

/* Faults in MongoDB's transactions across shards, which the list-append checker has to notice. */

const SEEDS = [1, 2, 3, 4, 5];

afterEach(uproot);

/** Plays calm worlds until one has this kind of anomaly. */
async function expectAnomaly(expected: string): Promise<void> {
  const { playLists } = await import('../cluster/list-append.ts');
  const found = new Set();
  for (const seed of SEEDS) {
    for (const { kind } of (await playLists(seed, 'Session', [])).anomalies) found.add(kind);
    if (found.has(expected)) break;
  }
  expect([...found]).toContain(expected);
}

test('a commit that overwrites what has changed since its snapshot loses an update', () => {
  plantMethods('engine/transactions/open-transaction.ts', 'OpenTransaction', {
    demandUnchanged: () => undefined,
  });
  return expectAnomaly('lost update');
});

test('a snapshot that keeps no earlier versions has a fractured read', () => {
  plantMethods('partition/state/earlier-versions.ts', 'EarlierVersions', { note: () => undefined });
  return expectAnomaly('fractured read');
});

test('nothing planted, nothing found', async () => {
  const { playLists } = await import('../cluster/list-append.ts');
  expect((await playLists(SEEDS[0], 'Session', [])).anomalies).toEqual([]);
});
