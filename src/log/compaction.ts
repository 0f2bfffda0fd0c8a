/**
 * All partitions share the segments, so a few retained entries would keep a whole segment on disk. Compaction
 * rewrites a sealed segment with only those entries, and renames the result over the original. Either file
 * has every retained entry, so a crash may leave either.
 *
 * A *segment* is one file of the log, and is *sealed* once it is full. Its *footer* has a row for each
 * partition, and the offsets (*points*) at which readers find that partition's entries. An entry is
 * *retained* until its partition is trimmed past it or dropped.
 */
import { assert } from '../base/index.ts';
import { CooperativeScheduler, type Disk, type Runtime } from '../runtime/index.ts';
import { FRAME_HEADER_BYTES, FrameKind, GROUP_HEADER_BYTES, writeGroupHeader } from './frame.ts';
import { LogDamagedError, type Lsn, type PartitionNumber } from './log.ts';
import { type LogRecord, recordBytes } from './log-record.ts';
import { PartitionState, type PartitionTable } from './partition-table.ts';
import { SealedSegment } from './sealed-segment.ts';
import { encodeFooter } from './segment-footer.ts';
import {
  compactedExtent,
  DATA_START,
  encodeSegmentHeader,
  markOf,
  seedOf,
  segmentPath,
  UNFINISHED,
} from './segment-header.ts';
import type { StreamReader } from './stream-reader.ts';
import { type StreamWriter, writeRecords } from './stream-writer.ts';

const READ_BYTES = 256 << 10;
/** Entries are copied and encoded in pieces of this size, with a chance to yield before each. */
const PIECE_BYTES = 32 << 10;
/** Scattered entries take one read each. A single reader would be slower than the clients that write. */
const READERS = 16;
/** A compacted segment absorbs its predecessor if that is smaller by this factor than the original. */
const ABSORB_RATIO = 16;

interface CompactionParts {
  readonly disk: Disk;
  readonly directory: string;
  readonly runtime: Pick<Runtime, 'uuid' | 'soon' | 'monotonicMs' | 'slices'>;
  readonly table: PartitionTable;
  readonly writer: Pick<StreamWriter, 'sealed' | 'settled'>;
  readonly reader: StreamReader;
  readonly isOpen: () => boolean;
  readonly discard: (segment: SealedSegment) => Promise<void>;
}

interface EntryRange {
  readonly state: PartitionState;
  readonly first: Lsn;
  readonly last: Lsn;
}

/** The retained entries of one partition. `state` collects their offsets in the new file. */
type Retained = LogRecord & { readonly state: PartitionState; readonly payloads: readonly Uint8Array[] };

export class Compaction {
  readonly #parts: CompactionParts;
  readonly #turn: () => Promise<void>;
  /** For each segment that was too full to compact: how many of its partitions had retained entries then. */
  readonly #examined = new WeakMap<SealedSegment, number>();
  /** The same for each damaged segment in which a retained entry could not be read. */
  readonly #unreadable = new WeakMap<SealedSegment, number>();

  constructor(parts: CompactionParts) {
    this.#parts = parts;
    this.#turn = new CooperativeScheduler(parts.runtime).begin(0);
  }

  /** Compacts the segments that would shrink by half, and the damaged ones. One call at a time. */
  async run(): Promise<void> {
    const { writer, table, isOpen } = this.#parts;
    await writer.settled();
    for (const segment of [...writer.sealed]) {
      const awaitsFooter = segment.points !== undefined;
      if (!isOpen() || awaitsFooter) return;
      // While all of a segment's partitions retain entries in it, the next trim is likely to free it whole.
      const partitions = segment.retained(table).length;
      const examined = segment.isDamaged ? undefined : (this.#examined.get(segment) ?? segment.rowCount);
      if (segment.isDiscarding || partitions === examined) continue;
      if (segment.isDamaged && partitions === this.#unreadable.get(segment)) continue;
      const outcomes = segment.isDamaged ? this.#unreadable : this.#examined;
      if (!(await this.#compact(segment))) outcomes.set(segment, partitions);
    }
  }

  async #compact(segment: SealedSegment): Promise<boolean> {
    const { disk, directory, writer, discard } = this.#parts;
    const previous = writer.sealed[writer.sealed.indexOf(segment) - 1];
    const absorbs =
      previous?.isDiscarding === false && dataBytes(previous) * ABSORB_RATIO < dataBytes(segment);
    const sources = absorbs ? [previous, segment] : [segment];
    for (const source of sources) source.isDiscarding = true;
    try {
      const bytesMax = segment.isDamaged ? Number.POSITIVE_INFINITY : dataBytes(segment) / 2;
      const records = await this.#readRetained(sources, bytesMax);
      if (records === undefined) return false;
      await this.#replace(segment, records);
      await disk.syncDirectory(directory);
      // A crash before the discard leaves some entries in both segments, and a reader may use either.
      if (absorbs) await discard(previous);
      return true;
    } catch (error) {
      // The scrub reports damage. It must not stop a region while no reader needs the entry.
      if (error instanceof LogDamagedError) return false;
      throw error;
    } finally {
      for (const source of sources) source.isDiscarding = !writer.sealed.includes(source);
    }
  }

  /** The retained entries, in partition order; undefined if they take more than `bytesMax`. */
  async #readRetained(sources: readonly SealedSegment[], bytesMax: number): Promise<Retained[] | undefined> {
    const { table } = this.#parts;
    const ranges = new Map<PartitionNumber, EntryRange & { ownFirst: Lsn }>();
    for (const range of sources.flatMap((source) => source.retained(table))) {
      const first = Math.min(range.first, ranges.get(range.state.number)?.first ?? range.first);
      ranges.set(range.state.number, { ...range, first, ownFirst: range.first });
    }
    const records: Retained[] = [];
    const budget = { bytes: bytesMax };
    for (const [partition, { state, first, ownFirst, last }] of [...ranges].sort(([a], [b]) => a - b)) {
      // The entries of an absorbed segment lie close together, so one reader suffices for them.
      const parts = [{ state, first, last: ownFirst - 1 }];
      const step = Math.ceil((last + 1 - ownFirst) / READERS);
      for (let lsn = ownFirst; lsn <= last; lsn += step)
        parts.push({ state, first: lsn, last: Math.min(last, lsn + step - 1) });
      const payloads = (await Promise.all(parts.map((part) => this.#readRange(part, budget)))).flat();
      if (budget.bytes < 0) return undefined;
      assert(payloads.length === last + 1 - first, 'compaction keeps every retained entry');
      const placed = new PartitionState(partition);
      placed.tail = last;
      records.push({ kind: FrameKind.entry, partition, lsn: first, payloads, state: placed });
    }
    return records;
  }

  /** Stops early once the shared budget is overdrawn. */
  async #readRange({ state, first, last }: EntryRange, budget: { bytes: number }): Promise<Uint8Array[]> {
    const payloads: Uint8Array[] = [];
    while (first + payloads.length <= last && budget.bytes >= 0) {
      const entries = await this.#parts.reader.read(state, first + payloads.length, READ_BYTES, last);
      assert(entries.length > 0, 'the entries of a sealed segment are durable');
      for (const piece of piecesOf(entries)) {
        await this.#turn();
        for (const entry of piece) {
          budget.bytes -= FRAME_HEADER_BYTES + entry.length;
          // Copied, or each entry would keep a whole chunk of the segment in memory.
          payloads.push(Buffer.from(entry));
        }
      }
    }
    return payloads;
  }

  async #replace(original: SealedSegment, records: readonly Retained[]): Promise<void> {
    const { disk, directory, runtime, writer, reader } = this.#parts;
    const { segment, pieces } = await encodeCompacted(original, records, markOf(runtime.uuid()), this.#turn);
    const path = segmentPath(directory, segment.number);
    try {
      const file = await disk.open(path + UNFINISHED, 'create');
      try {
        await file.write(0, pieces);
        await file.sync();
      } finally {
        await file.close();
      }
      await reader.replaceFile(original, async () => {
        await disk.rename(path + UNFINISHED, path);
        const place = writer.sealed.indexOf(original);
        assert(place >= 0, 'a segment is not discarded while it is compacted');
        writer.sealed[place] = segment;
      });
    } catch (error) {
      await disk.remove(path + UNFINISHED).catch(() => undefined);
      throw error;
    }
  }
}

function dataBytes({ extent }: SealedSegment): number {
  return extent.dataEnd - DATA_START;
}

function* piecesOf(entries: readonly Uint8Array[]): Generator<readonly Uint8Array[]> {
  for (let from = 0; from < entries.length;) {
    let to = from;
    for (let bytes = 0; to < entries.length && bytes < PIECE_BYTES; to++)
      bytes += FRAME_HEADER_BYTES + (entries[to] as Uint8Array).length;
    yield entries.slice(from, to);
    from = to;
  }
}

/** Encodes the new file. Its new `mark` ensures that none of its frames is valid as one of the original. */
async function encodeCompacted(
  original: SealedSegment,
  records: readonly Retained[],
  mark: Buffer,
  turn: () => Promise<void>,
): Promise<{ readonly segment: SealedSegment; readonly pieces: Buffer[] }> {
  const group = Buffer.allocUnsafe(records.reduce((sum, one) => sum + recordBytes(one), GROUP_HEADER_BYTES));
  const extent = compactedExtent(DATA_START + group.length);
  const header = { ...original.header, mark, seed: seedOf(mark), compacted: extent };
  const bodyBytes = group.length - GROUP_HEADER_BYTES;
  let position = writeGroupHeader(group, 0, header, { number: extent.firstGroup, bodyBytes });
  for (const record of records) {
    let { lsn } = record;
    for (const payloads of piecesOf(record.payloads)) {
      await turn();
      position = writeRecords(group, position, { header, end: DATA_START }, [{ ...record, lsn, payloads }]);
      lsn += payloads.length;
    }
  }
  assert(position === group.length, 'the retained entries fill the space that was reserved for them');
  const rows = records.map(({ partition, state }) => ({
    partition,
    lastLsn: state.tail,
    points: state.points ?? [],
  }));
  const footer = encodeFooter(rows, extent, mark);
  const segment = SealedSegment.of(header, extent, footer);
  segment.points = undefined;
  return {
    segment,
    pieces: [encodeSegmentHeader(header), group, footer.rows, footer.points, footer.trailer],
  };
}
