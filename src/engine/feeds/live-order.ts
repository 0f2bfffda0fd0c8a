/**
 * Reads the index of a Cassandra column in the order of its live values, for `ORDER BY`.
 *
 * The stored index has a *posting* (value, item number) for a cell until its row is written again, even after
 * the cell's TTL has ended. Such a row must sort as `undefined`, before all values. So the scan has two
 * parts:
 * - `defined`: the stored postings with a value, without the rows whose cell has expired;
 * - `missing`: the stored postings of `undefined`, merged by item number with exactly those rows.
 */
import { compareBytes } from '../../base/index.ts';
import { definedRange, typeRange } from '../../index/index.ts';
import {
  type Cursor,
  type IndexScan,
  type ItemNumber,
  MergedCursor,
  type Posting,
  type PostingCursor,
  type QuerySource,
  type SourceItem,
} from '../../scan/index.ts';

/** The postings that are checked between two turns. */
const CHUNK_MAX = 256;
const UNDEFINED = typeRange('undefined').from;

export interface ExpiredCells {
  /** The rows that have an expired cell in any column, ascending. */
  readonly rows: () => Promise<Float64Array>;
  /** Whether the stored row has a value in the column, and its live version has none. */
  readonly hasLostValue: (stored: SourceItem) => boolean;
  readonly turn: () => Promise<void>;
}

/** `isDoubtful` marks a row that has an expired cell, perhaps in another column. */
type Candidate = Posting & { readonly isDoubtful?: true };

interface Part {
  readonly open: () => Promise<Cursor<Candidate>>;
  readonly keep: (chunk: Candidate[]) => Promise<Posting[]>;
}

/** Like `source.scanIndex`. It loads the rows that it passes, and no others. */
export function scanLiveOrder(source: QuerySource, scan: IndexScan, expired: ExpiredCells): PostingCursor {
  const { pathId, range, reverse = false, withMissing = false, after } = scan;
  const boundary = definedRange().from;
  const hasUndefined = compareBytes(range.from, boundary) < 0;
  const isAmongUndefined = after?.value.equals(UNDEFINED) === true;
  const lostOf = async (postings: readonly Posting[]): Promise<Set<ItemNumber>> => {
    const items = await source.load(postings.map(({ number }) => number));
    return new Set(items.flatMap((item) => (item && expired.hasLostValue(item) ? [item.number] : [])));
  };
  const defined: Part = {
    async open() {
      const own = hasUndefined ? { from: boundary, to: range.to } : range;
      return source.scanIndex({ pathId, reverse, range: own, ...(after && !isAmongUndefined && { after }) });
    },
    async keep(chunk) {
      const lost = await lostOf(chunk);
      return chunk.filter(({ number }) => !lost.has(number));
    },
  };
  const missing: Part = {
    async open() {
      const start = isAmongUndefined ? after : undefined;
      const doubtful = candidatesOf(await expired.rows(), reverse, start?.number);
      const own = { pathId, reverse, range: { from: range.from, to: boundary }, withMissing };
      const stored = source.scanIndex({ ...own, ...(start && { after: start }) });
      const sign = reverse ? -1 : 1;
      return new MergedCursor<Candidate>([stored, doubtful], (a, b) => sign * (a.number - b.number), false);
    },
    async keep(chunk) {
      const lost = await lostOf(chunk.filter(({ isDoubtful }) => isDoubtful));
      return chunk.filter(({ number, isDoubtful }) => !isDoubtful || lost.has(number));
    },
  };
  if (!hasUndefined) return chained([defined], expired.turn);
  if (reverse) return chained(isAmongUndefined ? [missing] : [defined, missing], expired.turn);
  return chained(after === undefined || isAmongUndefined ? [missing, defined] : [defined], expired.turn);
}

function candidatesOf(rows: Float64Array, isReverse: boolean, after?: ItemNumber): Cursor<Candidate> {
  const ahead = after === undefined ? rows : rows.filter((row) => (isReverse ? row < after : row > after));
  const ordered = isReverse ? ahead.toReversed() : ahead;
  let at = 0;
  return {
    async next(count) {
      const numbers = ordered.subarray(at, at + count);
      at += numbers.length;
      return Array.from(numbers, (number) => ({ value: UNDEFINED, number, isDoubtful: true }));
    },
    async close() {},
  };
}

/** The kept postings of one part after the other. A part is opened only when the scan reaches it. */
function chained(parts: readonly Part[], turn: () => Promise<void>): PostingCursor {
  let at = 0;
  let cursor: Cursor<Candidate> | undefined;
  const kept: Posting[] = [];
  const close = async () => {
    const open = cursor;
    cursor = undefined;
    await open?.close();
  };
  return {
    async next(count) {
      for (let size = count; at < parts.length && kept.length < count; size *= 2) {
        const { open, keep } = parts[at] as Part;
        size = Math.min(size, CHUNK_MAX);
        cursor ??= await open();
        const chunk = await cursor.next(size);
        kept.push(...(await keep(chunk)));
        if (chunk.length < size) {
          await close();
          at++;
        }
        await turn();
      }
      return kept.splice(0, count);
    },
    close,
  };
}
