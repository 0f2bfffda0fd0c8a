/** Turns the records of a snapshot into the packed chunks of a checkpoint, a few in each job. */
import { ByteWriter, compareBytes } from '../../base/index.ts';
import { BLOCKING_COMPRESSION, type JobOrder } from '../../runtime/index.ts';
import { type KeyRange, runScanJob, type StoreSnapshot, scanJob } from '../../store/index.ts';
import { type PackedChunk, PREFIX_BYTES } from '../history/checkpoint-file.ts';
import { PLAIN, packChunk } from '../history/chunk-packing.ts';

const CHUNK_BYTES = 512 << 10;
/** A job ends at either limit. Each opens the store's files anew, and its result is held in memory. */
const JOB_BYTES_MAX = { plain: 8 << 20, packed: 1 << 20 };

interface Gathered {
  readonly chunks: readonly PackedChunk[];
  /** The key at which the next job begins; undefined at the end. */
  readonly next: Uint8Array | undefined;
}

/** Reused, because V8 answers large new buffers with major collections. */
const spareWriters: ByteWriter[] = [];

export const GATHER_JOB = scanJob<Gathered>('checkpoint', async (scan, { runtime, turn }) => {
  const chunks: PackedChunk[] = [];
  const writer = spareWriters.pop() ?? new ByteWriter(4096);
  let firstKey: Uint8Array | undefined;
  let next: Uint8Array | undefined;
  let [plainBytes, packedBytes] = [0, 0];
  const endChunk = async (): Promise<void> => {
    if (firstKey === undefined) return;
    const plain = writer.take();
    const packed = await packChunk(plain, runtime.compression ?? BLOCKING_COMPRESSION);
    chunks.push({ firstKey, bytes: packed === plain ? Buffer.from(plain) : packed });
    plainBytes += plain.length;
    packedBytes += packed.length;
    firstKey = undefined;
    await turn();
  };
  await scan((key, value) => {
    const suffix = key.subarray(PREFIX_BYTES);
    if (firstKey === undefined) writer.clear().u8(PLAIN);
    firstKey ??= Buffer.from(suffix);
    if (writer.bytes(suffix).bytes(value).length < CHUNK_BYTES) return undefined;
    const following = Buffer.concat([key, Buffer.of(0)]);
    return endChunk().then(() => {
      if (plainBytes >= JOB_BYTES_MAX.plain || packedBytes >= JOB_BYTES_MAX.packed) next = following;
      return next === undefined;
    });
  });
  await endChunk();
  if (spareWriters.length === 0 && plainBytes <= 2 * CHUNK_BYTES * chunks.length) spareWriters.push(writer);
  return { chunks, next };
});

/** `ranges` are in key order. */
export async function* gatherChunks(
  snapshot: StoreSnapshot,
  ranges: readonly KeyRange[],
  order: Omit<JobOrder, 'bytes' | 'disk'>,
): AsyncGenerator<PackedChunk> {
  for (let left = ranges; left.length > 0;) {
    const { chunks, next } = await runScanJob(GATHER_JOB, snapshot, left, order);
    for (const chunk of chunks) {
      await order.turn();
      yield chunk;
    }
    if (next === undefined) return;
    left = left
      .filter(({ to }) => compareBytes(next, to) < 0)
      .map(({ from, to }) => ({ from: compareBytes(from, next) < 0 ? next : from, to }));
  }
}
