/**
 * Reads the file log. Its *segment* files hold the entries of all partitions, mixed in the order of arrival,
 * each in a checksummed *log frame*.
 *
 * To find one partition's entries, each segment has a sparse index of *points*: pairs of an LSN and a file
 * offset. Every entry begins less than `POINT_DISTANCE` bytes after a point of its partition. A read starts
 * at the last point before the wanted entry, walks the frames, and jumps to the next point when it leaves
 * that distance. Nearby points are fetched in one disk read (a *read run*), and the newest bytes come from
 * the *tail cache* in memory. `harvest` collects the result.
 */
import { crc32 } from 'node:zlib';
import { memoryCap, WeightedCache } from '../base/index.ts';
import { CooperativeScheduler, type Runtime } from '../runtime/index.ts';
import {
  FRAME_HEADER_BYTES,
  FrameKind,
  frameEnd,
  isFrameSound,
  kindAt,
  lsnAt,
  partitionAt,
} from './frame.ts';
import { LogDamagedError, type Lsn } from './log.ts';
import { type PartitionState, POINT_DISTANCE } from './partition-table.ts';
import { collectRows } from './replay.ts';
import { findEntry, lastPointAt, listedPoints, type Points, type SealedSegment } from './sealed-segment.ts';
import type { SegmentFiles } from './segment-files.ts';
import { encodeFooter } from './segment-footer.ts';
import { damage, inFolder, segmentName } from './segment-header.ts';
import type { StreamWriter } from './stream-writer.ts';
import type { TailCache } from './tail-cache.ts';

const READ_BYTES_MIN = 16 << 10;
const READ_BYTES_MAX = 1 << 20;
/** Reading through this many bytes of other partitions costs less than a second read. */
const GAP_BYTES_MAX = 32 << 10;
/** The most chunks that one `read` asks the disk for at once. */
const CHUNKS_AHEAD_MAX = 64;
/** A read asks the scheduler whether to yield each time it has verified this many bytes from the disk. */
const PIECE_BYTES = 64 << 10;

/** A segment as readers see it, whether sealed or active. */
interface ReadableSegment {
  readonly segment: number;
  readonly seed: number;
  readonly points: Points;
  /** Last entry of the partition in this segment that is durable. */
  readonly lastLsn: Lsn;
  readonly dataEnd: number;
  /** The tail cache has the bytes of the original segment, at other offsets. */
  readonly isCompacted?: boolean;
}

/** Bytes of a segment from `start` on. */
interface Chunk {
  readonly buffer: Buffer;
  readonly start: number;
  /**
   * Cached bytes need no checksum, but must be copied before the cache reuses them. Disk bytes are the
   * reverse.
   */
  readonly isCached: boolean;
}

/** The progress of one `read` call. */
interface ReadBatch {
  readonly state: PartitionState;
  readonly bytesMax: number;
  readonly entries: Uint8Array[];
  bytes: number;
  next: Lsn;
  /** The value of `bytes` at which the current piece began. */
  pieceStart: number;
  /** Yields to the event loop. Undefined until the first piece is done, which most reads never reach. */
  turn: (() => Promise<void>) | undefined;
}

/** Reads one partition's entries from the stream that all partitions share. */
export class StreamReader {
  readonly #directory: string;
  readonly #files: SegmentFiles;
  readonly #cache: TailCache;
  readonly #segments: Pick<StreamWriter, 'sealed' | 'active'>;
  readonly #scheduler: CooperativeScheduler;
  readonly #points = new WeightedCache<SealedSegment, Buffer>(memoryCap('logOffsets'));
  #replacing: Promise<unknown> | undefined;
  #replacements = 0;

  constructor(parts: {
    directory: string;
    files: SegmentFiles;
    cache: TailCache;
    segments: Pick<StreamWriter, 'sealed' | 'active'>;
    runtime: Pick<Runtime, 'soon' | 'monotonicMs' | 'slices'>;
  }) {
    this.#scheduler = new CooperativeScheduler(parts.runtime);
    this.#directory = parts.directory;
    this.#files = parts.files;
    this.#cache = parts.cache;
    this.#segments = parts.segments;
  }

  /** The durable entries of `state` from `fromLsn` to `tail`; views of larger buffers. See Log.read. */
  async read(
    state: PartitionState,
    fromLsn: Lsn,
    bytesMax: number,
    tail: Lsn = state.tail,
  ): Promise<Uint8Array[]> {
    const harvest: ReadBatch = {
      state,
      bytesMax,
      entries: [],
      bytes: 0,
      next: fromLsn,
      pieceStart: 0,
      turn: undefined,
    };
    while (harvest.next <= tail && isHungry(harvest)) {
      const replacements = this.#replacements;
      try {
        await this.#readOn(harvest, tail);
      } catch (error) {
        // Compaction may have moved the entry during the read.
        await this.#replacing;
        if (replacements !== this.#replacements) continue;
        // A trim may have deleted the file during the read. The entries found before that are still valid.
        if (harvest.next >= state.head) throw inFolder(error, this.#directory);
        if (harvest.entries.length === 0) throw new RangeError(`entry ${harvest.next} is trimmed`);
        break;
      }
    }
    return harvest.entries;
  }

  /** Drops the cached file and points of a segment that is deleted or replaced. */
  forget(segment: SealedSegment): void {
    this.#replacements++;
    this.#files.forget(segment.number);
    this.#points.delete(segment);
  }

  /** Runs `replace`, which puts another file in a segment's place. A read that fails meanwhile is retried. */
  replaceFile(segment: SealedSegment, replace: () => Promise<void>): Promise<void> {
    const cacheAgain = this.#files.keepClosed(segment.number);
    const replaced = replace().finally(() => {
      cacheAgain();
      this.forget(segment);
    });
    this.#replacing = replaced.catch(() => undefined);
    return replaced;
  }

  #activePlace(state: PartitionState, lsn: Lsn): ReadableSegment | undefined {
    const { header, end } = this.#segments.active;
    if (state.points === undefined || lsn < (state.points[0] ?? 0)) return undefined;
    const points = listedPoints(state.points);
    return { segment: header.number, seed: header.seed, points, lastLsn: state.tail, dataEnd: end };
  }

  async #sealedPlace(state: PartitionState, lsn: Lsn): Promise<ReadableSegment | undefined> {
    const found = findEntry(this.#segments.sealed, state.number, lsn);
    if (found === undefined) return undefined;
    const { segment, row } = found;
    const points = segment.pointsOf(row, segment.points ?? (await this.#loadPoints(segment)));
    const { number, extent, header } = segment;
    return {
      segment: number,
      seed: header.seed,
      points,
      lastLsn: segment.lastLsn(row),
      dataEnd: extent.dataEnd,
      isCompacted: header.compacted !== undefined,
    };
  }

  async #loadPoints(segment: SealedSegment): Promise<Buffer> {
    const cached = this.#points.get(segment);
    if (cached !== undefined) return cached;
    const stored = await this.#files.read(segment.number, segment.pointsStart, segment.pointsBytes);
    const points = crc32(stored) === segment.pointsCrc ? stored : await this.#findPoints(segment);
    // A small buffer keeps its whole slab of Node.js's pool alive.
    this.#points.set(segment, points, points.buffer.byteLength);
    return points;
  }

  /** Rebuilds damaged points by scanning the segment, whose entries may all be intact. */
  async #findPoints(segment: SealedSegment): Promise<Buffer> {
    const { number, header, extent, pointsStart, pointsCrc } = segment;
    const file = {
      read: (position: number, length: number) => this.#files.read(number, position, length),
    };
    const rows = await collectRows(file, header, extent);
    // An older segment has no row for a partition that was dropped before the segment was sealed.
    const wanted = rows.filter(({ partition }) => segment.rowOf(partition) >= 0);
    const { points } = encodeFooter(wanted, extent, header.mark);
    if (crc32(points) !== pointsCrc) throw damage(segmentName(number), pointsStart, 'its footer is wrong');
    return points;
  }

  async #readOn(harvest: ReadBatch, tail: Lsn): Promise<void> {
    const { state, next } = harvest;
    const place = this.#activePlace(state, next) ?? (await this.#sealedPlace(state, next));
    if (place === undefined) {
      throw new LogDamagedError(`no log segment holds entry ${next} of partition ${state.number}`);
    }
    await this.#readFrom(place, harvest, Math.min(tail, place.lastLsn));
  }

  /** Reads entries from one segment, up to `last` or the batch's byte limit. */
  async #readFrom(place: ReadableSegment, harvest: ReadBatch, last: Lsn): Promise<void> {
    const cursor = new Cursor(place.points, lastPointAt(place.points, harvest.next));
    /** The chunks that were requested in advance, by their start. */
    const ahead = new Map<number, { readonly length: number; readonly chunk: Promise<Chunk> }>();
    let needed = 0;
    for (;;) {
      const budget = harvest.bytesMax - harvest.bytes;
      const early = ahead.get(cursor.offset);
      ahead.delete(cursor.offset);
      const length =
        early?.length ??
        Math.max(needed, runAt(place, cursor.point, budget).length + slackOf(harvest, needed));
      // There must be no `await` between getting a cached chunk and its last use.
      let chunk = this.#cachedChunk(place, cursor.offset);
      if (chunk === undefined) {
        const reading = early?.chunk ?? this.#readChunk(place, cursor.offset, length);
        // Each read takes a turn of the event loop, in which every client can append an entry. A reader of
        // scattered entries would never catch up with them, if it read one chunk at a time.
        if (needed > 0 && ahead.size === 0 && early === undefined) {
          const entryBytes = Math.max(needed, harvest.entries.at(-1)?.length ?? 0);
          for (const run of runsAfter(place, cursor.point, { budget, entryBytes, last })) {
            const next = this.#readChunk(place, run.start, run.length);
            next.catch(() => undefined);
            ahead.set(run.start, { length: run.length, chunk: next });
          }
        }
        chunk = await reading;
      }
      needed = takeEntries(place, cursor, chunk, harvest, last);
      while (needed === PAUSED) {
        harvest.pieceStart = harvest.bytes;
        harvest.turn ??= this.#scheduler.begin(0);
        await harvest.turn();
        needed = takeEntries(place, cursor, chunk, harvest, last);
      }
      if (needed === DONE) return;
      for (const start of ahead.keys()) {
        if (start >= cursor.offset) break;
        ahead.delete(start);
      }
      const isWhole = chunk.isCached || chunk.buffer.length < length;
      // A frame that the chunk cuts off is read again from its start. If it is still incomplete although
      // enough bytes were requested, its length is corrupt.
      const isStuck = cursor.offset === chunk.start && (needed <= length || isWhole);
      if (needed === DAMAGED || isStuck) throw firstDamage(place, chunk, harvest.next);
    }
  }

  #cachedChunk({ segment, isCompacted }: ReadableSegment, start: number): Chunk | undefined {
    const buffer = isCompacted ? undefined : this.#cache.find(segment, start);
    return buffer && { buffer, start, isCached: true };
  }

  async #readChunk({ segment, dataEnd }: ReadableSegment, start: number, length: number): Promise<Chunk> {
    const bytes = Math.min(length, dataEnd - start);
    return { buffer: await this.#files.read(segment, start, bytes), start, isCached: false };
  }
}

/** How far the last entry of a chunk may reach beyond it, judging by the entries so far. */
function slackOf({ entries, bytesMax, bytes }: ReadBatch, needed: number): number {
  const entryBytes = Math.max(needed, entries.at(-1)?.length ?? 0);
  return entryBytes > POINT_DISTANCE && bytes + entryBytes < bytesMax ? entryBytes : 0;
}

function isHungry(harvest: ReadBatch): boolean {
  return harvest.entries.length === 0 || harvest.bytes < harvest.bytesMax;
}

/** Neighbouring points that one read covers. `next` is the first point after them. */
interface Run {
  readonly start: number;
  readonly length: number;
  readonly next: number;
}

/** The runs after the one at point `first`, as far as entries of about `entryBytes` fit into the budget. */
function runsAfter(
  place: ReadableSegment,
  first: number,
  { budget, entryBytes, last }: { readonly budget: number; readonly entryBytes: number; readonly last: Lsn },
): Run[] {
  const runs: Run[] = [];
  const end = lastPointAt(place.points, last) + 1;
  const bytesUpTo = (point: number): number => (point - first) * Math.max(entryBytes, POINT_DISTANCE);
  let { next } = runAt(place, first, budget);
  while (next < end && bytesUpTo(next) < budget && runs.length < CHUNKS_AHEAD_MAX) {
    const run = runAt(place, next, budget - bytesUpTo(next));
    runs.push({ ...run, length: run.length + entryBytes });
    next = run.next;
  }
  return runs;
}

/** What to read from a point: up to the budget, but not across long runs of other partitions' entries. */
function runAt({ points }: ReadableSegment, first: number, budget: number): Run {
  const limit = Math.min(Math.max(budget, READ_BYTES_MIN), READ_BYTES_MAX);
  const start = points.offset(first);
  let end = start + POINT_DISTANCE;
  let index = first + 1;
  for (; index < points.count && end - start < limit; index++) {
    if (points.offset(index) - end > GAP_BYTES_MAX) break;
    end = points.offset(index) + POINT_DISTANCE;
  }
  // The last entry begins before `end` and usually goes a little further.
  return { start, length: end - start + POINT_DISTANCE, next: index };
}

/** A position among a segment's frames, which uses one partition's points to skip the others' entries. */
class Cursor {
  readonly #points: Points;
  point: number;
  offset = 0;
  #windowEnd = 0;

  constructor(points: Points, point: number) {
    this.#points = points;
    this.point = point;
    this.#moveTo(point);
  }

  /**
   * Moves to the frame at `offset`, or skips to the next point: each entry of the partition begins less than
   * POINT_DISTANCE after a point. Returns false if there is no next point.
   */
  advance(offset: number): boolean {
    this.offset = offset;
    return offset < this.#windowEnd || this.#moveTo(this.point + 1);
  }

  #moveTo(point: number): boolean {
    if (point >= this.#points.count) return false;
    this.point = point;
    this.offset = this.#points.offset(point);
    this.#windowEnd = this.offset + POINT_DISTANCE;
    return true;
  }
}

const DONE = 0;
const DAMAGED = -1;
const PAUSED = -2;

/**
 * Walks the frames of a chunk and adds the partition's entries to `harvest`. Returns DONE, DAMAGED, PAUSED
 * after a piece of a chunk from the disk, or the number of bytes from the cursor that it needs to continue.
 */
function takeEntries(
  place: ReadableSegment,
  cursor: Cursor,
  chunk: Chunk,
  harvest: ReadBatch,
  last: Lsn,
): number {
  const { buffer, start } = chunk;
  const partition = harvest.state.number;
  while (harvest.next <= last && isHungry(harvest)) {
    if (!chunk.isCached && harvest.bytes - harvest.pieceStart >= PIECE_BYTES) return PAUSED;
    const position = cursor.offset - start;
    if (position + FRAME_HEADER_BYTES > buffer.length) return FRAME_HEADER_BYTES;
    const end = frameEnd(buffer, position);
    if (end === undefined) return DAMAGED;
    if (kindAt(buffer, position) === FrameKind.entry && partitionAt(buffer, position) === partition) {
      const lsn = lsnAt(buffer, position);
      if (lsn > harvest.next) return DAMAGED;
      if (lsn === harvest.next) {
        if (end > buffer.length) return end - position;
        if (!chunk.isCached && !isFrameSound(buffer, position, end, place.seed)) return DAMAGED;
        const entry = buffer.subarray(position + FRAME_HEADER_BYTES, end);
        harvest.entries.push(chunk.isCached ? Buffer.from(entry) : entry);
        harvest.bytes += entry.length;
        harvest.next++;
        if (harvest.next > last) return DONE;
      }
    }
    // More entries are expected, so a length that leads to the end of the data is corrupt.
    if (!cursor.advance(start + end) || cursor.offset >= place.dataEnd) return DAMAGED;
  }
  return DONE;
}

/** The error for the first invalid frame of a chunk. */
function firstDamage(place: ReadableSegment, chunk: Chunk, lsn: Lsn): Error {
  let position = 0;
  for (;;) {
    const end = frameEnd(chunk.buffer, position);
    if (end === undefined || end > chunk.buffer.length) break;
    if (!isFrameSound(chunk.buffer, position, end, place.seed)) break;
    position = end;
  }
  return damage(segmentName(place.segment), chunk.start + position, `entry ${lsn} cannot be read`);
}
