/**
 * Reads what is left of a file log that does not open, frame by frame, and changes nothing.
 *
 * An unreadable stretch is a *hole*, and may have held entries of any partition. A later *table frame* (a
 * segment's checkpoint, or a confirmation) has the tails of all partitions, and so tells which entries are
 * missing. A hole that no table frame follows leaves a *doubt*: the log may have had more entries than it
 * shows.
 */
import { ByteReader } from '../../base/index.ts';
import type { Disk } from '../../runtime/index.ts';
import { decodeCheckpoint } from '../checkpoint.ts';
import {
  FRAME_HEADER_BYTES,
  FrameKind,
  frameEnd,
  GROUP_HEADER_BYTES,
  isFrameSound,
  kindAt,
  lsnAt,
  partitionAt,
  readGroupHeader,
  type SegmentMark,
} from '../frame.ts';
import { type Log, LogDamagedError, type Lsn, type PartitionNumber } from '../log.ts';
import { PartitionTable } from '../partition-table.ts';
import { decodeTrailer, TRAILER_BYTES } from '../segment-footer.ts';
import { DATA_START, readHeader, seedOf, segmentNumber, segmentPath } from '../segment-header.ts';

/** The part of a log that shows its entries. */
export type ReadableLog = Pick<Log, 'head' | 'tail' | 'read' | 'partitions'>;

interface Place {
  readonly path: string;
  readonly offset: number;
  readonly length: number;
}

interface Group {
  readonly offset: number;
  /** The offsets of its sound frames. */
  readonly frames: number[];
  /** The offset of its first hole. */
  hole: number | undefined;
}

/** The readable entries of a damaged log. `read` throws LogDamagedError for the others. */
export class LogSurvey implements ReadableLog {
  /** Where entries may be lost that `tail` does not count; undefined if the tails are certain. */
  doubt: string | undefined;
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #table = new PartitionTable();
  readonly #places = new Map<PartitionNumber, Map<Lsn, Place>>();

  private constructor(disk: Disk, directory: string) {
    this.#disk = disk;
    this.#directory = directory;
  }

  /** @throws LogVersionError */
  static async of(disk: Disk, directory: string): Promise<LogSurvey> {
    const survey = new LogSurvey(disk, directory);
    const numbers = (await disk.list(directory)).flatMap((name) => segmentNumber(name) ?? []);
    survey.doubt = `${directory} has no readable segment`;
    for (const number of numbers) await survey.#addSegment(number, number === numbers.at(-1));
    return survey;
  }

  head(partition: PartitionNumber): Lsn {
    return this.#table.get(partition)?.head ?? 1;
  }

  tail(partition: PartitionNumber): Lsn {
    return this.#table.get(partition)?.tail ?? 0;
  }

  partitions(): PartitionNumber[] {
    return this.#table.durable();
  }

  /** The partitions that were deleted. */
  dropped(): PartitionNumber[] {
    return this.#table.dropped();
  }

  async read(partition: PartitionNumber, fromLsn: Lsn, bytesMax: number): Promise<Uint8Array[]> {
    if (fromLsn > this.tail(partition)) return [];
    const places = this.#places.get(partition);
    const first = places?.get(fromLsn);
    if (first === undefined)
      throw new LogDamagedError(`entry ${fromLsn} of partition ${partition} in ${this.#directory} is lost`);
    const found = [first];
    let end = first.offset + first.length;
    while (end - first.offset < bytesMax) {
      const place = places?.get(fromLsn + found.length);
      if (place?.path !== first.path || place.offset < end || place.offset - first.offset > bytesMax) break;
      found.push(place);
      end = place.offset + place.length;
    }
    const bytes = await this.#readFile(first.path, first.offset, end - first.offset);
    return found.map(({ offset, length }) => bytes.subarray(offset - first.offset).subarray(0, length));
  }

  async #readFile(path: string, offset = 0, length?: number): Promise<Buffer> {
    const file = await this.#disk.open(path, 'read');
    try {
      return await file.read(offset, length ?? (await file.size()));
    } finally {
      await file.close();
    }
  }

  async #addSegment(number: number, isNewest: boolean): Promise<void> {
    const path = segmentPath(this.#directory, number);
    const bytes = await this.#readFile(path);
    const segment = await markIn(bytes, number);
    const groups = segment === undefined ? [] : groupsIn(bytes, segment);
    const isSealed = segment && decodeTrailer(bytes.subarray(-TRAILER_BYTES), segment.mark) !== undefined;
    // A torn group was never acknowledged, and its entries count all or none.
    if (!isSealed && groups.at(-1)?.hole !== undefined) groups.pop();
    if (groups.length === 0 && isNewest && !isSealed) return;
    this.doubt = `the start of ${path} is unreadable`;
    for (const { frames, hole, offset } of groups) {
      for (const frame of frames) this.#apply(path, bytes, frame);
      if (hole !== undefined) this.doubt = `${path} is unreadable at offset ${hole}`;
      else if (frames.some((frame) => hasTable(bytes, frame))) this.doubt = undefined;
      else if (frames.length === 0) this.doubt = `${path} is unreadable at offset ${offset}`;
    }
    if (isSealed) this.doubt = `the segment after ${path} is missing or unreadable`;
  }

  #apply(path: string, bytes: Buffer, frame: number): void {
    const [kind, partition, lsn] = [kindAt(bytes, frame), partitionAt(bytes, frame), lsnAt(bytes, frame)];
    const payload = bytes.subarray(frame + FRAME_HEADER_BYTES, frameEnd(bytes, frame));
    if (kind === FrameKind.checkpoint) this.#adopt(decodeCheckpoint(payload).table);
    else if (hasTable(bytes, frame)) this.#adopt(PartitionTable.decode(new ByteReader(payload)));
    else if (kind === FrameKind.drop) this.#table.drop(partition);
    else if (kind === FrameKind.trim || kind === FrameKind.start) this.#raise(partition, lsn + 1, lsn);
    else if (kind === FrameKind.entry) {
      this.#raise(partition, 1, lsn);
      const places = this.#places.get(partition) ?? new Map<Lsn, Place>();
      places.set(lsn, { path, offset: frame + FRAME_HEADER_BYTES, length: payload.length });
      this.#places.set(partition, places);
    }
  }

  #adopt(table: PartitionTable): void {
    for (const { number, head, tail } of table.states()) this.#raise(number, head, tail);
    for (const number of table.dropped()) this.#table.drop(number);
  }

  #raise(partition: PartitionNumber, head: Lsn, tail: Lsn): void {
    if (this.#table.isDropped(partition)) return;
    const state = this.#table.obtain(partition);
    state.head = Math.max(state.head, head);
    state.tail = Math.max(state.tail, tail);
  }
}

function hasTable(bytes: Buffer, frame: number): boolean {
  const kind = kindAt(bytes, frame);
  const hasPayload = frameEnd(bytes, frame) !== frame + FRAME_HEADER_BYTES;
  return kind === FrameKind.checkpoint || (kind === FrameKind.close && hasPayload);
}

/** The segment's mark, from its header or else from its first group. */
async function markIn(bytes: Buffer, number: number): Promise<SegmentMark | undefined> {
  try {
    return await readHeader({ read: async (at, length) => bytes.subarray(at, at + length) }, number);
  } catch (error) {
    if (!(error instanceof LogDamagedError)) throw error;
    const mark = bytes.subarray(DATA_START + FRAME_HEADER_BYTES, DATA_START + GROUP_HEADER_BYTES);
    const segment = { mark, seed: seedOf(mark) };
    return readGroupHeader(bytes, DATA_START, segment) && segment;
  }
}

/** The groups of a segment. A stretch between two of them counts as a group whose header is lost. */
function groupsIn(bytes: Buffer, segment: SegmentMark): Group[] {
  const groups: Group[] = [];
  let end = DATA_START;
  for (let at = bytes.indexOf(segment.mark, DATA_START); at >= 0; at = bytes.indexOf(segment.mark, at + 1)) {
    const offset = at - FRAME_HEADER_BYTES;
    const header = readGroupHeader(bytes, offset, segment);
    if (header === undefined || offset < end) continue;
    if (offset > end) groups.push(framesIn(bytes, segment, end, offset));
    end = offset + GROUP_HEADER_BYTES + header.bodyBytes;
    groups.push(framesIn(bytes, segment, offset, end));
  }
  return groups;
}

function framesIn(bytes: Buffer, { seed }: SegmentMark, offset: number, end: number): Group {
  const group: Group = { offset, frames: [], hole: undefined };
  const limit = Math.min(end, bytes.length);
  const endOf = (frame: number) => {
    const [kind, next] = [kindAt(bytes, frame), frameEnd(bytes, frame)];
    return kind >= FrameKind.entry && kind <= FrameKind.start && next !== undefined && next <= limit
      ? next
      : undefined;
  };
  // A header holds nothing but the extent of its group, so its loss alone is no hole.
  for (let at = offset + GROUP_HEADER_BYTES; at < limit;) {
    const next = endOf(at);
    if (next !== undefined && isFrameSound(bytes, at, next, seed)) {
      group.frames.push(at);
      at = next;
    } else {
      group.hole ??= at;
      at += 1;
    }
  }
  if (limit < end) group.hole ??= limit;
  return group;
}
