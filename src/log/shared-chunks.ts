/**
 * Stores a large entry as references to the chunks that it shares with earlier entries of its partition, so
 * that a small update of a large item takes little log (decision 200). Readers get the original bytes.
 *
 * Layout: 255 | length | count | (distance, offset, length)* | own bytes. Each triple names a *shared span*
 * of the entry that is `distance` LSNs back, as that entry is stored, and counts `offset` from its end.
 * Distance 0 is this entry. So no reference leads to a further one.
 */

import { hash } from 'node:crypto';
import { asBuffer, ByteReader, ByteWriter, memoryCap, type Steps, WeightedCache } from '../base/index.ts';
import { type Log, LogDamagedError, type Lsn, type PartitionNumber } from './log.ts';

interface Span {
  readonly lsn: Lsn;
  readonly fromEnd: number;
  length: number;
}

interface Chunk {
  readonly key: string;
  readonly bytes: Uint8Array;
  /** Where an earlier entry has it. */
  known: Span | undefined;
}

/** No other entry of a partition begins with this byte. */
const MARK = 255;
const CHUNKS_PER_ENTRY = 128;
const CHUNK_BYTES = { min: 512, max: 16 << 10 };
/** Bounds the reads that restore one entry. */
const SOURCES_MAX = 32;
const INDEX_BYTES_PER_CHUNK = 200;
const GEAR = Int32Array.from({ length: 256 }, (_, byte) => hash('sha256', `${byte}`, 'buffer').readInt32LE());

/** Where the recent chunks of a shard's partitions are stored. */
export class ChunkIndex {
  readonly #spans = new WeightedCache<string, Span>(memoryCap('sharedChunks'));
  /** What `hashAhead` has left for `encode`, by body. */
  readonly #ahead = new WeakMap<Uint8Array, readonly HashedChunk[]>();

  /** Does most of the work of `encode` for an entry that will contain `body`, if that is large. */
  *hashAhead(body: Uint8Array): Steps<void> {
    if (body.length < CHUNKS_PER_ENTRY * CHUNK_BYTES.max) return;
    const chunks: HashedChunk[] = [];
    for (const chunk of split(body.subarray(0, -BODY_TAIL_BYTES), CHUNK_BYTES.max)) {
      chunks.push(chunk);
      yield;
    }
    this.#ahead.set(body, chunks);
  }

  /**
   * The bytes to append for `entry` at `lsn`; `entry` itself if it shares nothing. They refer to no entry
   * before `firstLsn`. The caller must never trim the log between `firstLsn` and `lsn`. `bodies` are parts
   * of the entry, in order, for which `hashAhead` may have run.
   */
  encode(
    partition: PartitionNumber,
    firstLsn: Lsn,
    lsn: Lsn,
    entry: Uint8Array,
    bodies: readonly Uint8Array[] = [],
  ): Uint8Array {
    const chunks = this.#chunksOf(asBuffer(entry), bodies).map(({ bytes, digest }): Chunk => {
      const key = `${partition} ${digest}`;
      const known = this.#spans.get(key);
      return {
        key,
        bytes,
        known: known !== undefined && known.lsn >= firstLsn && known.lsn < lsn ? known : undefined,
      };
    });
    dropSmallSources(chunks);
    const own = chunks.flatMap(({ known, bytes }) => (known === undefined ? [bytes] : []));
    let fromEnd = own.reduce((sum, { length }) => sum + length, 0);
    const spans: Span[] = [];
    for (const { key, bytes, known } of chunks) {
      const span = known ?? { lsn, fromEnd, length: bytes.length };
      if (known === undefined) {
        this.#spans.set(key, span, INDEX_BYTES_PER_CHUNK);
        fromEnd -= bytes.length;
      }
      const last = spans.at(-1);
      if (last?.lsn === span.lsn && last.fromEnd - last.length === span.fromEnd) last.length += span.length;
      else spans.push({ ...span });
    }
    if (own.length === chunks.length) return entry;
    const head = new ByteWriter(256).u8(MARK).uint(entry.length).uint(spans.length);
    for (const span of spans)
      head
        .uint(lsn - span.lsn)
        .uint(span.fromEnd)
        .uint(span.length);
    return Buffer.concat([head.take(), ...own]);
  }

  #chunksOf(entry: Buffer, bodies: readonly Uint8Array[]): HashedChunk[] {
    const wanted = 2 ** Math.floor(Math.log2(entry.length / CHUNKS_PER_ENTRY));
    const mean = Math.min(CHUNK_BYTES.max, Math.max(CHUNK_BYTES.min, wanted));
    let chunks: HashedChunk[] = [];
    let done = 0;
    for (const body of bodies) {
      const known = this.#ahead.get(body);
      if (known === undefined) continue;
      this.#ahead.delete(body);
      const length = body.length - BODY_TAIL_BYTES;
      const from = entry.indexOf(body.subarray(length), done + length) - length;
      if (from < done || entry.compare(body, 0, length, from, from + length) !== 0) continue;
      chunks = [...chunks, ...split(entry.subarray(done, from), mean), ...known];
      done = from + length;
    }
    return [...chunks, ...split(entry.subarray(done), mean)];
  }
}

interface HashedChunk {
  readonly bytes: Uint8Array;
  readonly digest: string;
}

/** The end of a body has its system properties, which identify it, and may change until it is logged. */
const BODY_TAIL_BYTES = 256;

/** The content chooses the boundaries, so an insertion changes only the chunks around it. */
function* split(whole: Uint8Array, mean: number): Generator<HashedChunk> {
  for (let start = 0; start < whole.length;) {
    const limit = start + mean + mean / 2;
    const end = limit >= whole.length ? whole.length : peakOf(whole, start + mean / 4, limit);
    const bytes = whole.subarray(start, end);
    yield { bytes, digest: hash('sha256', bytes, 'binary') };
    start = end;
  }
}

/** Where the rolling hash of the last 32 bytes is highest. Unlike a threshold, that suits periodic data. */
function peakOf(bytes: Uint8Array, from: number, to: number): number {
  let rolling = 0;
  for (let at = from - 32; at < from; at++)
    rolling = ((rolling << 1) + (GEAR[bytes[at] as number] as number)) | 0;
  let highest = rolling;
  let peak = from;
  for (let at = from; at < to; at++) {
    rolling = ((rolling << 1) + (GEAR[bytes[at] as number] as number)) | 0;
    if (rolling < highest) continue;
    highest = rolling;
    peak = at + 1;
  }
  return peak;
}

function dropSmallSources(chunks: readonly Chunk[]): void {
  const sizes = new Map<Lsn, number>();
  for (const { known } of chunks) if (known) sizes.set(known.lsn, (sizes.get(known.lsn) ?? 0) + known.length);
  const dropped = new Map([...sizes].sort((a, b) => b[1] - a[1]).slice(SOURCES_MAX));
  for (const chunk of chunks) if (chunk.known && dropped.has(chunk.known.lsn)) chunk.known = undefined;
}

type Readable = Pick<Log, 'read'>;

/** The stored entries that others refer to, by partition and LSN. */
const sourceCaches = new WeakMap<Readable, WeightedCache<string, Uint8Array>>();

/** As `Log.read`, for a partition whose entries may share chunks. */
export function readEntries(
  log: Readable,
  partition: PartitionNumber,
  fromLsn: Lsn,
  bytesMax: number,
): Promise<Uint8Array[]> {
  const restoreAll = async (stored: Uint8Array[]): Promise<Uint8Array[]> => {
    const entries: Uint8Array[] = [];
    let bytes = 0;
    for (const [at, one] of stored.entries()) {
      const entry = sharesChunks(one) ? await restore(log, partition, fromLsn + at, one) : one;
      entries.push(entry);
      bytes += entry.length;
      if (bytes >= bytesMax) break;
    }
    return entries;
  };
  return log
    .read(partition, fromLsn, bytesMax)
    .then((stored) => (stored.some(sharesChunks) ? restoreAll(stored) : stored));
}

function sharesChunks(stored: Uint8Array): boolean {
  return stored[0] === MARK;
}

async function restore(
  log: Readable,
  partition: PartitionNumber,
  lsn: Lsn,
  stored: Uint8Array,
): Promise<Buffer> {
  const reader = new ByteReader(stored.subarray(1));
  const length = reader.uint();
  const spans = Array.from(
    { length: reader.uint() },
    (): Span => ({ lsn: lsn - reader.uint(), fromEnd: reader.uint(), length: reader.uint() }),
  );
  const reads = [...new Set(spans.map((span) => span.lsn))].map(
    async (one) => [one, one === lsn ? stored : await readSource(log, partition, one)] as const,
  );
  const sources = new Map(await Promise.all(reads));
  const entry = Buffer.concat(
    spans.map((span) =>
      (sources.get(span.lsn) as Uint8Array).subarray(-span.fromEnd).subarray(0, span.length),
    ),
  );
  if (entry.length !== length)
    throw new LogDamagedError(`entry ${lsn} of partition ${partition} refers to chunks that do not exist`);
  return entry;
}

async function readSource(log: Readable, partition: PartitionNumber, lsn: Lsn): Promise<Uint8Array> {
  const cache = sourceCaches.get(log) ?? new WeightedCache<string, Uint8Array>(memoryCap('sharedChunks'));
  sourceCaches.set(log, cache);
  const key = `${partition} ${lsn}`;
  const cached = cache.get(key);
  if (cached !== undefined) return cached;
  const [read] = await log.read(partition, lsn, 1);
  if (read === undefined) throw new RangeError(`the log of partition ${partition} has been dropped`);
  if (read.length <= memoryCap('sharedChunks')) cache.set(key, new Uint8Array(read), read.length);
  return read;
}
