import { expect, test } from 'vitest';
import { contentOf, keyOf, records, storeWorld } from '../../test/kit/store-world.ts';
import { DamagedRangeError } from './store.ts';

/** A store whose only file has a flipped bit in the block of record 50. */
async function damagedStore() {
  const world = storeWorld();
  const store = await world.open();
  await store.write(records({ to: 100, bytes: 1000 }));
  world.disk.flipBit('store/b1.run', world.disk.contents('store/b1.run').indexOf(keyOf(50)) + 20, 1);
  return { ...world, store };
}

test('a damaged block costs its own keys, and its file is set aside once they are cleared', async () => {
  const { store, disk } = await damagedStore();
  expect(() => store.get(keyOf(50))).toThrow(DamagedRangeError);
  const [damage] = store.files.damage();
  expect(damage.finding).toContain('file store/b1.run is damaged');
  expect([damage.from, damage.to].map((key) => Number.parseInt(String(key), 10))).toEqual([49, 54]);
  expect(await contentOf(store.snapshot(), { from: keyOf(0), to: keyOf(49) })).toHaveLength(49);
  await store.clear(keyOf(40), keyOf(60));
  expect(store.files.damage()).toEqual([]);
  expect(await contentOf(store.snapshot())).toHaveLength(80);
  await store.clear(keyOf(0), keyOf(100));
  await store.files.releaseSetAside();
  expect(disk.paths().sort()).toEqual(['store/b1.run.1.damaged', 'store/runs.manifest']);
});

test('damage that is never cleared stops neither writes nor the compaction of newer runs', async () => {
  const { store, disk } = await damagedStore();
  await store.write(records({ from: 1, to: 100, stride: 9, bytes: 1 }));
  store.files.compact(keyOf(0), keyOf(100));
  for (let round = 0; round < 100; round++)
    await store.write(records({ to: 100, stride: 9, bytes: 500, fill: String(round % 10) }));
  await store.files.settled();
  expect(store.files.damage()).toHaveLength(1);
  expect(disk.paths().length).toBeLessThan(40);
  expect(String(store.get(keyOf(54)))).toBe('9'.repeat(500));
  expect(() => store.get(keyOf(50))).toThrow(DamagedRangeError);
});

test('a batch whose keys are unknown is set aside with the later ones', async () => {
  const { open, disk } = storeWorld();
  const first = await open();
  for (const to of [1, 2, 3]) await first.write(records({ to, bytes: 1 }));
  await first.close();
  disk.flipBit('store/b2.run', disk.contents('store/b2.run').length - 1, 1);
  const lines = [];
  const store = await open({ warn: (line) => lines.push(line) });
  expect(await contentOf(store.snapshot())).toHaveLength(1);
  expect(lines).toEqual([
    expect.stringMatching(/b2\.run is damaged.*Set aside as b2\.run\.1\.damaged and 1 more/),
  ]);
});
