import { expect, test } from 'vitest';
import { ByteWriter } from '../base/index.ts';
import { VersionVector } from '../causality/index.ts';
import { BlobWriter } from '../log/index.ts';
import { encodeEntry } from '../partition/index.ts';
import { findLimits, restoredEntries } from './restored-entries.ts';

/** `parts`: by partition, the numbers of the entries of its transaction. */
function entryOf(n: number, time: number, parts: Record<number, number> = {}, twoPhase = undefined) {
  const context = new VersionVector(n > 1 ? [[1, n - 1]] : []);
  const operation = { kind: 'expire', dot: { origin: 1, n }, context, time };
  const named = Object.entries(parts).map(([family, n]) => ({
    family: Number(family),
    first: 'A',
    last: 'A',
    n,
  }));
  return encodeEntry({
    changes: [{ itemKey: 'A/x', operation }],
    joint: { parts: named, steps: [] },
    twoPhase,
  });
}

/** How many entries of each log a restore to the time 100 takes. */
async function restoredCounts(...logs: Buffer[][]): Promise<number[]> {
  const blobs = memoryBlobs();
  const joint = [];
  for (const [at, entries] of logs.entries()) {
    const [writer, block] = [new BlobWriter(blobs, `${at}`), new ByteWriter(256)];
    for (const entry of entries) block.bytes(entry);
    await writer.appendBlock(block.take());
    await writer.sync();
    const record = { number: at + 1, range: { min: '', max: 'FF' } };
    joint.push({ record, checkpoint: undefined, files: [{ name: `${at}`, sizeBytes: writer.size }] });
  }
  const source = { state: { restoredOrigins: [1] }, retired: [], blobs, before: 100, joint };
  const limits = await findLimits(source);
  const counts = [];
  for (const plan of joint)
    for await (const { entries } of restoredEntries(source, plan, limits)) counts.push(entries.length);
  return counts;
}

function memoryBlobs() {
  const stored = new Map<string, Buffer>();
  const bytesOf = (name: string) => stored.get(name) ?? Buffer.alloc(0);
  return {
    write: async (name, offset, bytes) =>
      void stored.set(name, Buffer.concat([bytesOf(name).subarray(0, offset), ...[bytes].flat()])),
    read: async (name, offset, length) => bytesOf(name).subarray(offset, offset + length),
    sync: async () => undefined,
  };
}

test('whole transactions are restored', async () => {
  const both = { 1: 1, 2: 1 };
  expect(await restoredCounts([entryOf(1, 10, both)], [entryOf(1, 10, both)])).toEqual([1, 1]);
});

test('a part behind a later write takes its transaction out, and those that follow it', async () => {
  const [first, second] = [
    { 1: 2, 2: 2 },
    { 2: 3, 3: 1 },
  ];
  const counts = await restoredCounts(
    [entryOf(1, 200), entryOf(2, 20, first)],
    [entryOf(1, 10), entryOf(2, 20, first), entryOf(3, 30, second)],
    [entryOf(1, 30, second)],
  );
  expect(counts).toEqual([0, 1, 0]);
});

test.each([
  ['is restored once the other part is prepared', 1, 10, [2, 1]],
  ['is left out before that', 1, 200, [1, 0]],
  ['of a lost origin waits for nothing', 2, 200, [2, 0]],
])('a commit across shards %s', async (_, origin, prepareTime, expected) => {
  const parts = [1, 2].map((family) => ({ family, first: 'A', last: 'A', origin, n: 1, floor: 1 }));
  const commit = entryOf(2, 20, {}, { phase: 'commit', id: 't', order: 1, parts });
  expect(await restoredCounts([entryOf(1, 10), commit], [entryOf(1, prepareTime)])).toEqual(expected);
});

test('a part in a container that is not restored holds nothing back', async () => {
  expect(await restoredCounts([entryOf(1, 10, { 1: 1, 9: 1 })], [entryOf(1, 10)])).toEqual([1, 1]);
});
