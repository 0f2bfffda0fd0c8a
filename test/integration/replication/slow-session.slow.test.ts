import { afterEach, describe, expect, test } from 'vitest';
import type { Items } from '../../../src/engine/index.ts';
import { PATH, RegionDeployment } from '../../kit/region-deployment.ts';

type Scope = { path: typeof PATH; partitionKey: string[]; sessionToken: string };

const spec = { query: 'SELECT * FROM c ORDER BY c.id', parameters: [] };
const start = { kind: 'beginning' } as const;
const patch = Buffer.from(JSON.stringify({ operations: [{ op: 'set', path: '/seen', value: true }] }));

/** Each request returns the text of the item `x`. */
const REQUESTS = {
  read: async (items, scope) => (await items.read({ ...scope, id: 'x' })).body,
  list: async (items, scope) => (await items.list(scope)).rows[0],
  query: async (items, scope) => (await items.query({ ...scope, spec })).rows[0],
  changes: async (items, scope) => (await items.changes({ ...scope, mode: 'latest', start })).rows[0],
  patch: async (items, scope) => (await items.patch({ ...scope, id: 'x' }, patch)).body,
  batch: async (items, scope) => {
    const { results } = await items.batch({ ...scope, operations: [{ kind: 'read', id: 'x' }] });
    return results.map((result) => 'body' in result && result.body);
  },
} satisfies Record<string, (items: Items, scope: Scope) => Promise<unknown>>;
const READS = ['read', 'list', 'query', 'changes'] as const;

let deployment: RegionDeployment;

afterEach(async () => {
  await deployment.close();
  expect(deployment.failures).toEqual([]);
});

async function openWithDelay(delayMs: number) {
  deployment = await RegionDeployment.open({ regions: ['A', 'B'], multipleWriteRegions: true });
  await deployment.until(deployment.write('A', 'x', 'old'));
  // In steps: replication takes a sudden long silence for a dead connection.
  for (let ms = 0; ms <= delayMs; ms += 500) {
    deployment.network.setLink('A', 'B', { ...deployment.network.link('A', 'B'), delayMs: ms });
    await deployment.run(2_000);
  }
}

/** Writes in A, and at once sends the request to B with the write's token. */
async function writeThen(kind: keyof typeof REQUESTS) {
  const { sessionToken } = await deployment.until(deployment.write('A', 'x', 'new'));
  const startMs = deployment.runtime.elapsedMs;
  const ending = REQUESTS[kind](deployment.items('B'), {
    path: PATH,
    partitionKey: ['p'],
    sessionToken,
  }).then(
    (text) => JSON.parse(String(text)).value,
    (error) => error.code,
  );
  return deployment.until(
    ending.then((outcome) => ({ outcome, ms: deployment.runtime.elapsedMs - startMs })),
  );
}

describe.each([...READS, 'patch', 'batch'] as const)('%s with a session token', (kind) => {
  test.each([2_000, 4_000])('is answered when the write arrives after %i ms', async (delayMs) => {
    await openWithDelay(delayMs);
    const { outcome, ms } = await writeThen(kind);
    expect(outcome).toBe('new');
    expect(ms).toBeLessThan(delayMs + 200);
  });

  test('is refused only at the deadline', async () => {
    await openWithDelay(0);
    deployment.isolate('B');
    const { outcome, ms } = await writeThen(kind);
    expect(outcome).toBe('ReadSessionNotAvailable');
    expect(ms).toBeGreaterThan(4_800);
  });
});

test.each(READS)('%s is forwarded over a slow link while replication stands still', async (kind) => {
  await openWithDelay(1_500);
  deployment.region('B').pause();
  expect((await writeThen(kind)).outcome).toBe('new');
});
