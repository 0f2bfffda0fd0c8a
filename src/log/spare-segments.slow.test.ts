import { expect, test } from 'vitest';
import { wrapped } from '../../test/kit/wrapped.ts';
import { SeededRandom } from '../../test/simulation/environment/seeded-random.ts';
import { SimulatedDisk } from '../../test/simulation/environment/simulated-disk.ts';
import { createNodeRuntime } from '../runtime/index.ts';
import { openFileLog } from './file-log.ts';
import { BUSY_MS } from './spare-segments.ts';

const node = createNodeRuntime();
const ENTRY_BYTES = 10_000;
/** All entries have one size, so the groups of a spare lie exactly where its new ones will. */
const entry = (lsn) => Buffer.alloc(ENTRY_BYTES, `entry ${lsn};`);
const spares = (disk) => disk.paths().filter((path) => path.endsWith('.new'));

/** `onStep` runs after each call that changes the disk, with the bytes that it wrote. */
async function open(disk, { hasRoom = true, onStep = () => undefined, segmentBytes = 65_000 } = {}) {
  const expiries = [];
  const after = (ms, task) => {
    if (ms !== BUSY_MS) return node.after(0, task);
    expiries.push(task);
    return () => undefined;
  };
  const watched = (subject, names) =>
    Object.fromEntries(
      names.map((name) => [
        name,
        async (...args) => {
          await subject[name](...args);
          await onStep(name.startsWith('write') ? Buffer.concat([args[1]].flat()).length : 0);
        },
      ]),
    );
  const mounted = disk.mount(node);
  const log = await openFileLog({
    disk: wrapped(mounted, {
      ...watched(mounted, ['rename', 'remove', 'syncDirectory']),
      async open(path, mode) {
        const file = await mounted.open(path, mode);
        return wrapped(file, watched(file, ['write', 'writeDurably', 'truncate', 'sync']));
      },
    }),
    directory: '/log',
    runtime: { ...node, after },
    segmentBytes,
    tailCacheBytes: 0,
    hasRoomForSpares: () => hasRoom,
  });
  return { log, expire: () => expiries.at(-1)() };
}

/** Appends entries, and after every 20 trims all but the last few. */
async function churn(log, count, onAppended = () => undefined) {
  for (let left = count; left > 0; left--) {
    const lsn = log.tail(1) + 1;
    await log.append(1, lsn - 1, [entry(lsn)]);
    onAppended(lsn);
    if (lsn % 20 === 0) await log.trim(1, lsn - 3);
  }
}

async function expectEntries(log) {
  const entries = await log.read(1, log.head(1), 1 << 20);
  expect(entries).toHaveLength(log.tail(1) + 1 - log.head(1));
  expect(entries.every((bytes, at) => entry(log.head(1) + at).equals(bytes))).toBe(true);
}

test.each([
  [true, 1, 1.3],
  [false, 2, 2.3],
])('with room for spares %s, a log writes each byte at least %i times', async (hasRoom, least, most) => {
  let writtenBytes = 0;
  const onStep = (bytes) => {
    writtenBytes += bytes;
  };
  const { log } = await open(new SimulatedDisk({ random: () => 0.5 }), { hasRoom, onStep });
  await churn(log, 300);
  expect(writtenBytes / (300 * ENTRY_BYTES)).toBeGreaterThan(least);
  expect(writtenBytes / (300 * ENTRY_BYTES)).toBeLessThan(most);
  await expectEntries(log);
  await log.close();
});

test.each([
  [true, 1],
  [false, 2],
])('with room %s, large groups are written %i times, and survive a power loss', async (hasRoom, times) => {
  let writtenBytes = 0;
  const onStep = (bytes) => {
    writtenBytes += bytes;
  };
  const disk = new SimulatedDisk({ random: () => 0.5 });
  const { log } = await open(disk, { hasRoom, onStep, segmentBytes: 1 << 20 });
  const entries = Array.from({ length: 42 }, (_, at) => Buffer.alloc(200_000, `entry ${at};`));
  for (const [tail, bytes] of entries.entries()) await log.append(1, tail, [bytes]);
  expect(Math.floor(writtenBytes / (42 * 200_000))).toBe(times);
  disk.powerLoss();
  const { log: reopened } = await open(disk);
  const read = await reopened.read(1, 1, 1 << 30);
  expect(Buffer.concat(read).equals(Buffer.concat(entries))).toBe(true);
  await reopened.close();
});

test('spares are deleted when the log is no longer busy, when it closes, and after a crash', async () => {
  const disk = new SimulatedDisk({ random: () => 0.5 });
  const { log, expire } = await open(disk);
  await churn(log, 20);
  expect(spares(disk)).not.toEqual([]);
  expire();
  await expect.poll(() => spares(disk)).toEqual([]);
  await churn(log, 20);
  expect(spares(disk)).not.toEqual([]);
  const crashed = disk.copy();
  await log.close();
  expect(spares(disk)).toEqual([]);
  const reopened = await open(crashed);
  expect(spares(crashed)).toEqual([]);
  await reopened.log.close();
});

test('a power loss at any step of a reuse loses no entry, and revives none', async () => {
  for (let step = 1; step <= 60; step++) {
    const random = new SeededRandom(step);
    const disk = new SimulatedDisk({ random: () => random.next() });
    let [left, halt, acknowledged] = [Number.POSITIVE_INFINITY, undefined, 39];
    const halted = new Promise((resolve) => {
      halt = resolve;
    });
    const { log } = await open(disk, { onStep: () => (--left <= 0 ? new Promise(() => halt()) : undefined) });
    await churn(log, acknowledged);
    left = step;
    void churn(log, 100, (lsn) => {
      acknowledged = lsn;
    }).catch(() => undefined);
    await halted;
    disk.powerLoss();
    const { log: reopened } = await open(disk);
    expect([acknowledged, acknowledged + 1]).toContain(reopened.tail(1));
    await expectEntries(reopened);
    await churn(reopened, 10);
    await expectEntries(reopened);
    await reopened.close();
  }
});
