/**
 * Writes the file log. All partitions append to one *active* segment file, in *commit groups* of one write
 * and one sync. When the segment is full, the writer continues in a preallocated one, whose first group
 * begins with a *segment checkpoint* of all partitions' heads and tails. It then *seals* the full segment
 * with a *footer*: a row for each partition, with the offsets (*points*) from which readers find its entries.
 */
import { assert } from '../base/index.ts';
import type { DiskFile } from '../runtime/index.ts';
import { encodeCheckpoint } from './checkpoint.ts';
import { FrameKind, GROUP_HEADER_BYTES, writeFrame, writeGroupHeader } from './frame.ts';
import { type LogRecord, recordBytes } from './log-record.ts';
import type { PartitionTable } from './partition-table.ts';
import { SealedSegment } from './sealed-segment.ts';
import { encodeFooter, type Footer, type FooterRow, type SegmentExtent } from './segment-footer.ts';
import { DATA_START, type SegmentHeader } from './segment-header.ts';
import type { NewSegment, SegmentSupply } from './segment-supply.ts';
import type { TailCache } from './tail-cache.ts';

/** The segment that is being written. */
export interface ActiveSegment {
  readonly header: SegmentHeader;
  readonly file: DiskFile;
  readonly capacity: number;
  /** Undefined until its first group, which carries the checkpoint. */
  firstGroup: number | undefined;
  /** Number of the last group of the log. */
  lastGroup: number;
  /** Where the last durable group ends. */
  end: number;
}

const FIRST_SEGMENT_BYTES = 4 << 20;
/** From this mean size on, writing a group takes longer than the inode's part in its sync. */
const LARGE_GROUP_BYTES = 128 << 10;

/** The size of the segment after one of `bytes`. Logs start small, so that an idle one takes little space. */
export function nextSegmentBytes(bytes: number, segmentBytes: number): number {
  return Math.min(segmentBytes, Math.max(FIRST_SEGMENT_BYTES, 2 * bytes));
}

/** Makes a new, empty segment the active one. */
export function activate(segment: NewSegment, lastGroup: number): ActiveSegment {
  return { ...segment, firstGroup: undefined, lastGroup, end: DATA_START };
}

/**
 * Writes a footer after the last group and truncates the file there. The trailer is synced last and alone, so
 * an intact trailer proves that the rest is complete, and recovery need not read the points.
 */
export async function writeFooter(file: DiskFile, extent: SegmentExtent, footer: Footer): Promise<void> {
  const { rows, points, trailer } = footer;
  const end = extent.dataEnd + rows.length + points.length;
  await file.write(extent.dataEnd, [rows, points]);
  await file.truncate(end + trailer.length);
  await file.sync();
  await file.write(end, [trailer]);
  await file.sync();
}

/** Writes groups in order, with one sync each, and rolls over to a new segment when one is full. */
export class StreamWriter {
  /** Oldest first. */
  readonly sealed: SealedSegment[];
  readonly #supply: SegmentSupply;
  readonly #cache: TailCache;
  readonly #table: PartitionTable;
  readonly #segmentBytes: number;
  readonly #onSealFailed: (reason: unknown) => void;
  #active: ActiveSegment;
  #sealing: Promise<void> = Promise.resolve();

  constructor(parts: {
    supply: SegmentSupply;
    cache: TailCache;
    table: PartitionTable;
    segmentBytes: number;
    sealed: SealedSegment[];
    active: ActiveSegment;
    onSealFailed: (reason: unknown) => void;
  }) {
    this.#supply = parts.supply;
    this.#cache = parts.cache;
    this.#table = parts.table;
    this.#segmentBytes = parts.segmentBytes;
    this.sealed = parts.sealed;
    this.#active = parts.active;
    this.#onSealFailed = parts.onSealFailed;
  }

  get active(): ActiveSegment {
    return this.#active;
  }

  /** Writes all records as one group; they are durable when it resolves. One call at a time. */
  async commit(records: readonly LogRecord[]): Promise<void> {
    let bytes = GROUP_HEADER_BYTES;
    for (const record of records) bytes += recordBytes(record);
    const full = this.#active;
    const footer = await this.#makeRoom(bytes);
    const active = this.#active;
    const checkpoint = active.firstGroup === undefined ? this.#checkpoint() : undefined;
    if (checkpoint !== undefined) bytes += recordBytes(checkpoint);
    const buffer = this.#cache.reserve(active.header.number, active.end, bytes);
    const number = active.lastGroup + 1;
    composeGroup(buffer, active, number, checkpoint === undefined ? records : [checkpoint, ...records]);
    await active.file.writeDurably(active.end, buffer);
    active.end += bytes;
    active.lastGroup = number;
    active.firstGroup ??= number;
    // Seal only after the new segment's first group is durable: a footer proves that a next segment exists.
    if (footer !== undefined) this.#seal(full, footer);
    if (active.end > active.capacity / 2) {
      const next = nextSegmentBytes(active.capacity, this.#segmentBytes);
      const hasLargeGroups = active.end >= (number + 1 - active.firstGroup) * LARGE_GROUP_BYTES;
      this.#supply.prepare(active.header.number + 1, next, hasLargeGroups);
    }
  }

  /** Resolves when no footer is being written. */
  async settled(): Promise<void> {
    await this.#sealing;
  }

  remove(number: number): void {
    const index = this.sealed.findIndex((segment) => segment.number === number);
    assert(index >= 0, 'a segment is removed once');
    this.sealed.splice(index, 1);
  }

  async close(): Promise<void> {
    await this.#sealing;
    await this.#active.file.close();
  }

  /**
   * Rolls over to a new segment if the active one lacks room for `bytes`, and then returns the old one's
   * footer.
   */
  async #makeRoom(bytes: number): Promise<Footer | undefined> {
    const full = this.#active;
    const { header, end, firstGroup, lastGroup, capacity } = full;
    if (firstGroup === undefined || end + bytes <= capacity) return undefined;
    const wanted = Math.max(nextSegmentBytes(capacity, this.#segmentBytes), DATA_START + bytes);
    const next = await this.#supply.take(header.number + 1, wanted);
    const extent = { firstGroup, lastGroup, dataEnd: end };
    const footer = encodeFooter(takeRows(this.#table), extent, header.mark);
    this.sealed.push(SealedSegment.of(header, extent, footer));
    this.#active = activate(next, lastGroup);
    return footer;
  }

  #checkpoint(): LogRecord {
    const segments = this.sealed.map(({ number, extent }) => ({ number, extent }));
    const payloads = [encodeCheckpoint({ segments, table: this.#table })];
    return { kind: FrameKind.checkpoint, partition: 0, lsn: 0, payloads };
  }

  #seal(full: ActiveSegment, footer: Footer): void {
    const segment = this.sealed.at(-1);
    assert(segment?.number === full.header.number, 'the newest sealed segment is the one that was just full');
    this.#sealing = this.#sealing
      .then(async () => {
        await writeFooter(full.file, segment.extent, footer);
        await full.file.close();
        segment.points = undefined;
      })
      .catch(this.#onSealFailed);
  }
}

/** Takes the footer rows of all partitions with entries in the active segment, and resets their points. */
function takeRows(table: PartitionTable): FooterRow[] {
  const rows: FooterRow[] = [];
  for (const state of [...table.states(), ...table.droppedFromActive.splice(0)]) {
    if (state.points === undefined) continue;
    rows.push({ partition: state.number, lastLsn: state.tail, points: state.points });
    state.points = undefined;
  }
  return rows.sort((a, b) => a.partition - b.partition);
}

/** Encodes a group that will be written at the segment's `end`, and records the offsets of its entries. */
function composeGroup(
  buffer: Buffer,
  active: ActiveSegment,
  number: number,
  records: readonly LogRecord[],
): void {
  const bodyBytes = buffer.length - GROUP_HEADER_BYTES;
  const start = writeGroupHeader(buffer, 0, active.header, { number, bodyBytes });
  const end = writeRecords(buffer, start, active, records);
  assert(end === buffer.length, 'a group fills exactly the space that was reserved for it');
}

/** Encodes records into a group's buffer from `start` on, and returns the position after them. */
export function writeRecords(
  buffer: Buffer,
  start: number,
  { header, end }: Pick<ActiveSegment, 'header' | 'end'>,
  records: readonly LogRecord[],
): number {
  let position = start;
  for (const { kind, partition, lsn: firstLsn, payloads, state } of records) {
    let lsn = firstLsn;
    for (const payload of payloads ?? [undefined]) {
      state?.place(lsn, end + position);
      position = writeFrame(buffer, position, header.seed, { kind, partition, lsn }, payload);
      lsn++;
    }
  }
  return position;
}
