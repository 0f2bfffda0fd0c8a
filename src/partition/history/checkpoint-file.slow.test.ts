import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import { createMemoryStore, MemoryStoreState } from '../../../test/kit/memory-store.ts';
import { wrapped } from '../../../test/kit/wrapped.ts';
import { SimulatedDisk } from '../../../test/simulation/environment/simulated-disk.ts';
import { VersionVector } from '../../causality/index.ts';
import { BlobDamagedError, createFileBlobStore } from '../../log/index.ts';
import { createNodeRuntime } from '../../runtime/index.ts';
import { gatherChunks } from '../checkpoint/gather-chunks.ts';
import { loadCheckpoint } from '../checkpoint/load-checkpoint.ts';
import { START } from '../codec/record.ts';
import { Checkpoint, writeCheckpointFile } from './checkpoint-file.ts';

const runtime = createNodeRuntime();
const MANIFEST = { source: 7, position: START, horizon: new VersionVector(), createdMs: 1, storeFormat: 11 };
const COUNT = 200;
const keyOf = (n) => Buffer.of(0, 0, 0, 7, 100, n);
const text = (n) => Buffer.alloc(10_000, `{"order":${n}}`);
const noise = (n) => createHash('shake128', { outputLength: 7_500 }).update(`${n}`).digest();
const base64 = (n) => Buffer.from(noise(n).toString('base64'));

async function write(valueAt, compression) {
  const disk = new SimulatedDisk({ random: () => 0.5 });
  const blobs = createFileBlobStore(disk.mount(runtime), 'blobs');
  const store = createMemoryStore();
  await store.write(Array.from({ length: COUNT }, (_, n) => ({ key: keyOf(n), value: valueAt(n) })));
  const order = { runtime: { ...runtime, compression }, turn: async () => undefined };
  const chunks = gatherChunks(store.snapshot(), [{ from: keyOf(0), to: keyOf(COUNT) }], order);
  await writeCheckpointFile(blobs, 'one', MANIFEST, chunks);
  return { disk, checkpoint: await Checkpoint.open(blobs, 'one', runtime.compression) };
}

async function chunksOf(checkpoint) {
  const chunks = [];
  for await (const chunk of checkpoint.chunks(7)) chunks.push(chunk);
  return chunks;
}

test.each([
  ['text', text, runtime.compression, [0, 0.1]],
  ['base64', base64, runtime.compression, [1, 1.01]],
  ['text, then base64', (n) => (n < 106 ? text(n) : base64(n)), runtime.compression, [0.4, 0.6]],
])('%s: every record is read back', async (_, valueAt, compression, [least, most]) => {
  const { checkpoint } = await write(valueAt, compression);
  expect(checkpoint.sizeBytes / (COUNT * 10_000)).toBeGreaterThan(least);
  expect(checkpoint.sizeBytes / (COUNT * 10_000)).toBeLessThan(most);
  const chunks = await chunksOf(checkpoint);
  const records = chunks.flatMap((chunk) => [...chunk.records]);
  expect(records.map(([key, value], n) => key.equals(keyOf(n)) && value.equals(valueAt(n)))).toEqual(
    Array(COUNT).fill(true),
  );
  const shares = chunks.map(({ share }) => share);
  expect([shares.length, shares.at(-1), shares]).toEqual([4, 1, shares.toSorted((a, b) => a - b)]);
  for (const n of [0, 52, 53, 199]) expect((await checkpoint.get(keyOf(n)))?.equals(valueAt(n))).toBe(true);
  expect(await checkpoint.get(keyOf(COUNT))).toBeUndefined();
});

test('a load copies the records unparsed and in key order, and may yield after every 32', async () => {
  // No value is a valid item record, and there is no indexer.
  const { checkpoint } = await write(() => Buffer.of(0xff), runtime.compression);
  const memory = createMemoryStore({ state: new MemoryStoreState() });
  const slices = [[]];
  const batch = () => {
    const real = memory.batch();
    const set = (key, value) => {
      if (key[4] === keyOf(0)[4]) slices.at(-1).push(key[5]);
      real.set(key, value);
    };
    return { ...real, set };
  };
  const turn = async () => void slices.push([]);
  await loadCheckpoint(checkpoint, { store: wrapped(memory, { batch }), number: 7, turn });
  expect(slices.flat()).toEqual(Array.from({ length: COUNT }, (_, n) => n));
  expect(Math.max(...slices.map(({ length }) => length))).toBe(32);
  expect(memory.get(keyOf(COUNT - 1))).toEqual(Buffer.of(0xff));
});

test('only a sample of binary data is compressed', async () => {
  let compressedBytes = 0;
  const compress = (bytes) => {
    compressedBytes += bytes.length;
    return runtime.compression.compress(bytes);
  };
  const { checkpoint } = await write(base64, { compress });
  expect(compressedBytes / checkpoint.sizeBytes).toBeLessThan(0.04);
});

test('damage in a compressed chunk is found before it is decompressed', async () => {
  const { disk, checkpoint } = await write(text, runtime.compression);
  disk.flipBit('blobs/one', checkpoint.sizeBytes >> 1);
  await expect(chunksOf(checkpoint)).rejects.toThrow(BlobDamagedError);
});
