import { afterEach, beforeEach, expect, test } from 'vitest';
import type { AccountState, Directory } from '../../../src/account/index.ts';
import { RegionPlanet } from '../../kit/region-planet.ts';

/* Regions in processes of their own hear of a change one after the other. Here A, which writes, is last. */

const LOOSE = { level: 'BoundedStaleness', stalenessOperations: 1_000, stalenessSeconds: 60 } as const;

let planet: RegionPlanet;
/** What A knows, and has yet to hear; undefined while it hears at once. */
let behind: { readonly state: AccountState; readonly news: (() => void)[] } | undefined;

function late(directory: Directory): Directory {
  return {
    ...directory,
    get state() {
      return behind?.state ?? directory.state;
    },
    onChange: (listener) =>
      directory.onChange((...change) => {
        if (behind === undefined) listener(...change);
        else behind.news.push(() => listener(...change));
      }),
  };
}

beforeEach(async () => {
  planet = await RegionPlanet.open({
    consistency: LOOSE,
    interpose: (own, region) => (region === 'A' ? { ...own, directory: late(own.directory) } : own),
  });
  behind = { state: planet.directory.state, news: [] };
  const consistency = { ...LOOSE, stalenessOperations: 2 };
  await planet.until(planet.directory.execute({ kind: 'changeConsistency', consistency, isUnsafe: true }));
});

afterEach(async () => {
  behind = undefined;
  await planet.close();
  expect(planet.failures).toEqual([]);
});

test.each([false, true])('no lease on the old terms counts, also after a restart: %s', async (restarts) => {
  if (restarts) planet.crash('C');
  await planet.start('C');
  await planet.run(2_000);
  planet.isolate('C');
  for (let value = 1; value <= 5; value++) await planet.until(planet.write('A', 'x', value));
  expect(await planet.refusal(planet.read('C', 'x'))).toBe('ServiceUnavailable');
});

test('leases count again once their giver has heard', async () => {
  await planet.run(2_000);
  const news = behind?.news ?? [];
  behind = undefined;
  for (const tell of news) tell();
  await planet.run(500);
  expect(planet.region('C').status().partitions[0]?.lease.held).toBe(true);
});
