import { expect, onTestFinished, test, vi } from 'vitest';
import { contentOf, keyOf, records, storeWorld } from '../../test/kit/store-world.ts';
import { processMemory } from '../base/index.ts';
import { isDiskFull, sleep } from '../runtime/index.ts';
import { COMPACTION_JOB } from './compaction/compaction-step.ts';
import { destroyStore } from './open-store.ts';
import { DamagedRangeError, StoreFailedError, StoreLockedError, StoreVersionError } from './store.ts';

const MB = 1_000_000;

/** Writes 1,000 records of 1 KB, in batches that each span all keys. */
async function fill(store, fill = 'v') {
  for (let from = 0; from < 20; from++)
    await store.write(records({ from, to: 1000, stride: 20, bytes: 1000, fill }));
}

/** A store of 1 MB at rest. */
async function filled(options) {
  const world = storeWorld(options);
  const store = await world.open();
  await fill(store);
  await sleep(world.runtime, 60_000);
  return { ...world, store };
}

test('an open store is neither opened again nor destroyed', async () => {
  const { open, folder } = storeWorld();
  const store = await open();
  await store.write(records({ to: 1, bytes: 1 }));
  await expect(open()).rejects.toThrow(StoreLockedError);
  await expect(destroyStore(folder())).rejects.toThrow(StoreLockedError);
  await store.close();
  await destroyStore(folder());
  expect(await contentOf((await open()).snapshot())).toEqual([]);
});

test('a newer format is refused, and an older one has to be rebuilt', async () => {
  const { open } = storeWorld();
  await (await open()).close();
  await expect(open({ formatVersion: 1 })).rejects.toThrow(StoreVersionError);
  await expect(open({ formatVersion: 3 })).rejects.toThrow(StoreFailedError);
});

test.each(['runs.manifest', 'b1.run', 'b2.run'])('a store without its file %s is damaged', async (name) => {
  const { open, disk } = storeWorld();
  const store = await open();
  for (const to of [1, 2, 3]) await store.write(records({ to, bytes: 1 }));
  await store.close();
  disk.lose(`store/${name}`);
  await expect(open()).rejects.toThrow(`file ${name} is damaged: it is missing`);
});

test("a file with another file's bytes is damaged", async () => {
  const { open, disk } = storeWorld();
  const store = await open();
  for (const fill of 'ab') await store.write(records({ to: 1, bytes: 1, fill }));
  disk.overwrite('store/b2.run', 0, disk.contents('store/b1.run'));
  expect(() => store.get(keyOf(0))).toThrow(DamagedRangeError);
});

test('a store with hardly any writes holds no overwritten records, and a lookup reads one block', async () => {
  const { store, disk, runtime } = await filled();
  await store.write(records({ to: 1000, stride: 2, bytes: 1000, fill: 'w' }));
  for (let second = 0; second < 30; second++)
    await sleep(runtime, 1000).then(() => store.write(records({ to: 1 })));
  expect(disk.usedBytes).toBeLessThan(1.2 * MB);
  const before = disk.readBytes;
  expect(String(store.get(keyOf(500)))).toBe('w'.repeat(1000));
  expect(disk.readBytes - before).toBeLessThan(6000);
});

test('clearing a large range frees its files without reading them', async () => {
  const { store, disk } = await filled();
  const before = disk.readBytes;
  await store.clear(keyOf(10), keyOf(990));
  await store.files.settled();
  expect(disk.usedBytes).toBeLessThan(0.06 * MB);
  expect(disk.readBytes - before).toBeLessThan(0.06 * MB);
  expect(await contentOf(store.snapshot())).toHaveLength(20);
});

test('a compaction of the whole store needs room for a few files', async () => {
  const { store, disk, runtime } = await filled();
  await store.write(records({ to: 1000, stride: 2 }));
  disk.capacityBytes = disk.usedBytes + 0.05 * MB;
  store.files.compact(keyOf(0), keyOf(1000));
  await sleep(runtime, 60_000);
  expect(disk.usedBytes).toBeLessThan(0.6 * MB);
  expect(await contentOf(store.snapshot())).toHaveLength(500);
});

test('a compaction waits for a long snapshot in place of doubling the store', async () => {
  const { store, disk, runtime } = await filled();
  const snapshot = store.snapshot();
  await store.write(records({ to: 1000, stride: 5 }));
  store.files.compact(keyOf(0), keyOf(1000));
  await sleep(runtime, 5_000);
  expect(disk.usedBytes).toBeLessThan(1.4 * MB);
  expect(await contentOf(snapshot)).toHaveLength(1000);
  await sleep(runtime, 5_000);
  expect(disk.usedBytes).toBeLessThan(0.9 * MB);
});

test('records that arrive in key order are not rewritten, and few files stay open', async () => {
  const { open, disk } = storeWorld();
  const store = await open();
  for (let from = 0; from < 1000; from += 5) await store.write(records({ from, to: from + 5, bytes: 1000 }));
  await store.files.settled();
  expect(disk.paths().filter((path) => path.startsWith('store/b'))).toHaveLength(200);
  expect(await contentOf(store.snapshot())).toHaveLength(1000);
  expect(disk.blockingFiles).toBe(128);
  await store.close();
  expect(disk.blockingFiles).toBe(0);
});

test('a store that cannot compact stops taking runs', async () => {
  const { open, disk } = storeWorld();
  const store = await open();
  for (let n = 0; n < 100; n++) disk.failNext({ operation: 'open', code: 'ENOSPC', path: /\/c\d/ });
  const writes = Array.from({ length: 70 }, () => store.write(records({ to: 1, bytes: 1 })));
  const done = (await Promise.allSettled(writes)).filter(({ status }) => status === 'fulfilled');
  expect(done).toHaveLength(64);
});

test('after a full disk, a store serves reads and takes writes once it is reopened', async () => {
  const { open, disk } = storeWorld();
  const store = await open();
  await store.write(records({ to: 1, bytes: 1 }));
  disk.capacityBytes = disk.usedBytes + 500;
  await expect(store.write(records({ to: 2, bytes: 992 }))).rejects.toSatisfy(isDiskFull);
  await expect(store.write(records({ to: 1 })), 'it would leave a gap').rejects.toSatisfy(isDiskFull);
  expect([store.files.lackingBytes(), String(store.get(keyOf(0)))]).toEqual([2000, 'v']);
  await store.close();
  const reopened = await open();
  await reopened.write(records({ from: 1, to: 2, bytes: 2 }));
  expect(await contentOf(reopened.snapshot())).toEqual(['00000000=v', '00000001=vv']);
});

test('slow reads move to the thread pool, and give the same values', async () => {
  const { store, open, runtime, disk } = await filled({ unitBytes: 1 << 16 });
  await store.write(records({ to: 1000, stride: 20 }));
  await store.close();
  const cold = await open({ runtime: { ...runtime, monotonicMs: () => disk.readBytes } });
  const before = disk.counts.read;
  const values = await cold.getMany(records({ to: 1000, stride: 10 }).map(({ key }) => key));
  expect(values.map((value) => value?.length)).toEqual(Array(50).fill([undefined, 1000]).flat());
  expect(disk.counts.read - before).toBeGreaterThan(80);
});

test('a batch of many index blocks and large values reads back in both directions', async () => {
  const store = await storeWorld().open();
  const writes = records({ to: 7000, bytes: 3 });
  for (const n of [0, 2048, 2049, 6999]) writes[n].value = Buffer.alloc(400_000, 'x');
  await store.write(writes.toReversed());
  const lines = writes.map(({ key, value }) => `${key}=${value}`).slice(1, 6999);
  const range = { from: keyOf(1), to: keyOf(6999) };
  expect(await contentOf(store.snapshot(), range)).toEqual(lines);
  expect(await contentOf(store.snapshot(), { ...range, reverse: true })).toEqual(lines.toReversed());
  expect(writes.filter(({ key, value }) => !value.equals(store.get(key)))).toEqual([]);
});

test.each([
  [false, 2],
  [true, 1],
])('with memory pressure %s, %i of two stores compact at a time', async (isUnderPressure, expected) => {
  const { run } = COMPACTION_JOB;
  let [running, most] = [0, 0];
  const spy = vi.spyOn(COMPACTION_JOB, 'run').mockImplementation((...given) => {
    most = Math.max(most, ++running);
    return run(...given).finally(() => running--);
  });
  processMemory.isUnderPressure = isUnderPressure;
  onTestFinished(() => {
    processMemory.isUnderPressure = false;
    spy.mockRestore();
  });
  const { open } = storeWorld();
  await Promise.all(
    ['a', 'b'].map(async (directory) => {
      const store = await open({ directory });
      await fill(store);
      expect(await contentOf(store.snapshot())).toHaveLength(1000);
      await store.close();
    }),
  );
  expect(most).toBe(expected);
});
