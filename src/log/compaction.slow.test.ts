import { expect, test } from 'vitest';
import { wrapped } from '../../test/kit/wrapped.ts';
import { SeededRandom } from '../../test/simulation/environment/seeded-random.ts';
import { SimulatedDisk } from '../../test/simulation/environment/simulated-disk.ts';
import { createNodeRuntime } from '../runtime/index.ts';
import { openFileLog } from './file-log.ts';
import { segmentPath } from './segment-header.ts';

const runtime = createNodeRuntime();
const SEGMENT_BYTES = 64 << 10;
const [BUSY, QUIET] = [1, 2];
const texts = (count) => Array.from({ length: count }, (_, n) => `entry ${n}`);
const open = (disk) => openFileLog({ disk, directory: '/log', runtime, segmentBytes: SEGMENT_BYTES });

/** A log with a small entry of QUIET after each large one of BUSY, three pairs to a segment. */
async function mixedLog(count, { seed = 1, interpose = (mounted) => mounted } = {}) {
  const random = new SeededRandom(seed);
  const disk = new SimulatedDisk({ random: () => random.next() });
  const log = await open(interpose(disk.mount(runtime)));
  for (const [n, text] of texts(count).entries()) {
    await log.append(BUSY, n, [Buffer.alloc(20_000)]);
    await log.append(QUIET, n, [Buffer.from(text)]);
  }
  return { disk, log };
}

const quiet = async (log) => (await log.read(QUIET, log.head(QUIET), 1 << 20)).map(String);

test('retained entries keep neither the bytes nor the files of trimmed ones', async () => {
  const { disk, log } = await mixedLog(60);
  await log.trim(BUSY, 60);
  await log.trim(QUIET, 1);
  expect(log.retention().segments).toBe(20);
  await log.compact();
  expect(log.retention().segments).toBe(2);
  expect(log.retention().sizeBytes).toBeLessThan(SEGMENT_BYTES + 8192);
  expect(await quiet(log)).toEqual(texts(60).slice(1));
  expect(await log.scrub()).toEqual([]);
  await log.close();

  const path = segmentPath('/log', 19);
  // The footer of a compacted segment can be rebuilt like any other.
  disk.flipBit(path, disk.contents(path).length - 20);
  const reopened = await open(disk.mount(runtime));
  expect(await quiet(reopened)).toEqual(texts(60).slice(1));
  await reopened.trim(QUIET, 60);
  expect(reopened.retention().segments).toBe(1);
  await reopened.close();
});

test('a partition that was dropped before its segment was sealed is compacted away', async () => {
  const { log } = await mixedLog(3);
  await log.drop(BUSY);
  await log.append(3, 0, [Buffer.alloc(20_000)]);
  await log.compact();
  expect(log.retention().sizeBytes).toBeLessThan(SEGMENT_BYTES + 8192);
  expect(await quiet(log)).toEqual(texts(3));
  await log.close();
});

test('a segment that is mostly retained is not rewritten', async () => {
  const { log } = await mixedLog(9);
  await log.trim(QUIET, 9);
  const before = log.retention();
  await log.compact();
  expect(log.retention()).toEqual(before);
  await log.close();
});

test('a read that opens the new file with the old offsets is retried', async () => {
  const { disk, log: written } = await mixedLog(60);
  await written.trim(BUSY, 60);
  await written.close();
  const mounted = disk.mount(runtime);
  const reads = [];
  const rename = async (from, to) => {
    // Reading all segments closes the files of the oldest.
    await quiet(log);
    await mounted.rename(from, to);
    reads.push(quiet(log));
    await mounted.list('/log');
  };
  const log = await open(wrapped(mounted, { rename }));
  await log.compact();
  expect(reads.length).toBeGreaterThan(18);
  for (const read of reads) expect(await read).toEqual(texts(60));
  await log.close();
});

test.each(Array.from({ length: 16 }, (_, n) => n + 1))(
  'a power loss at step %i loses nothing',
  async (step) => {
    let [left, halt] = [Number.POSITIVE_INFINITY, undefined];
    const halted = new Promise((resolve) => {
      halt = resolve;
    });
    const counted =
      (mounted, name) =>
      async (...args) => {
        const result = await mounted[name](...args);
        if (--left <= 0) await new Promise(() => halt());
        return result;
      };
    const names = ['open', 'rename', 'syncDirectory', 'remove'];
    const interpose = (mounted) =>
      wrapped(mounted, Object.fromEntries(names.map((name) => [name, counted(mounted, name)])));
    const { disk, log } = await mixedLog(19, { seed: step, interpose });
    await log.trim(BUSY, 19);
    left = step;
    void log.compact();
    await halted;
    disk.crash();
    const reopened = await open(disk.mount(runtime));
    expect(await quiet(reopened)).toEqual(texts(19));
    await reopened.compact();
    expect(await quiet(reopened)).toEqual(texts(19));
    expect(reopened.retention().sizeBytes).toBeLessThan(1.5 * SEGMENT_BYTES);
    await reopened.close();
  },
);

test('a trim during a compaction loses no later entry', async () => {
  const { disk, log: written } = await mixedLog(60);
  await written.trim(BUSY, 60);
  await written.close();
  const mounted = disk.mount(runtime);
  let trimmed = 0;
  const rename = async (from, to) => {
    trimmed = Math.min(40, trimmed + 5);
    await log.trim(QUIET, trimmed);
    await mounted.rename(from, to);
  };
  const log = await open(wrapped(mounted, { rename }));
  await log.compact();
  await log.close();
  const reopened = await open(disk.mount(runtime));
  expect(await quiet(reopened)).toEqual(texts(60).slice(40));
  expect(await reopened.scrub()).toEqual([]);
  await reopened.close();
});

test('compaction yields to other work between pieces of the retained entries', async () => {
  const disk = new SimulatedDisk({ random: () => 0.5 });
  let [nowMs, yields] = [0, 0];
  // Each look at this clock uses up the slice.
  const slow = { ...runtime, slices: undefined, monotonicMs: () => nowMs++ };
  const soon = (task) => {
    yields++;
    runtime.soon(task);
  };
  const options = { disk: disk.mount(runtime), directory: '/log', segmentBytes: 4 << 20 };
  const log = await openFileLog({ ...options, runtime: { ...slow, soon } });
  const kept = Array.from({ length: 1_000 }, (_, n) => Buffer.alloc(1_000, n));
  await log.append(QUIET, 0, kept);
  for (let n = 0; n < 5; n++) await log.append(BUSY, n, [Buffer.alloc(900_000)]);
  await log.trim(BUSY, 5);
  const [before, yieldsBefore] = [log.retention().sizeBytes, yields];
  await log.compact();
  expect(before - log.retention().sizeBytes).toBeGreaterThan(2 << 20);
  expect(yields - yieldsBefore).toBeGreaterThan(2 * (1_000_000 / (32 << 10)));
  expect(await log.read(QUIET, 1, 2 << 20)).toEqual(kept);
  await log.close();
});

test('no segment stays open while it is replaced, which Windows would refuse', async () => {
  const { disk, log: written } = await mixedLog(12);
  await written.trim(BUSY, 12);
  await written.close();
  const mounted = disk.mount(runtime);
  const [paths, wasOpen] = [new Map(), []];
  const log = await open(
    wrapped(mounted, {
      async open(path, mode) {
        const file = await mounted.open(path, mode);
        paths.set(file, path);
        return wrapped(file, { close: () => paths.delete(file) && file.close() });
      },
      async rename(from, to) {
        await mounted.list('/log');
        wasOpen.push([...paths.values()].includes(to));
        await mounted.rename(from, to);
      },
    }),
  );
  await log.compact();
  expect(log.retention().segments).toBe(2);
  expect(new Set(wasOpen)).toEqual(new Set([false]));
  await log.close();
});
