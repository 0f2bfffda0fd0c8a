/**
 * One pass of a multi-property ORDER BY: reads the next few items in order from a composite index.
 * `sorted-execution.ts` repeats passes until the page is full.
 *
 * An index entry is an item's encoded sort values and its number. An entry is *lossy* if a value was
 * truncated or rounded. The index then *tells* the order only up to a prefix of the entry (`toldLength`), so
 * all entries with that prefix are loaded and sorted by their true values, and a pass never ends among them.
 */

import { prefixEnd } from '../../../base/index.ts';
import { compositeValue, toldLength } from '../../../index/index.ts';
import { type Gathered, isAmong, type PostingCursor, type QuerySource } from '../../../scan/index.ts';
import type { SortedRest } from '../../binder/order-key.ts';
import type { CompositeScan } from '../../planner/plan.ts';
import type { Execution } from '../execution.ts';
import {
  comparator,
  ITEMS_BYTES_MAX,
  isConsumed,
  KEYS_BYTES_MAX,
  type ResumePosition,
  type SortedItem,
  textBytes,
} from './resume-position.ts';

/** A pass gives up if, after `SAMPLE_SIZE` loaded items, fewer than one in `SAMPLE_KEPT_SHARE` is a row. */
const SAMPLE_SIZE = 512;
const SAMPLE_KEPT_SHARE = 16;
/** A pass gives up if it holds more items than this whose order the index cannot tell. */
const UNTOLD_MAX = 4_096;
/** The minimum number of entries read at once. */
const COUNT_MIN = 8;

export interface CompositeWalk {
  readonly scan: CompositeScan;
  /** The candidates from other indexes. Entries of any other item are skipped. */
  readonly members?: Gathered;
  /** After so many entries, sorting the members costs less. */
  readonly entriesMax: number;
}

interface CompositePass extends CompositeWalk {
  /** The pass starts after this position. */
  readonly last: ResumePosition | undefined;
  readonly want: number;
}

/**
 * Reads about `want` next items in order from a composite index. Returns undefined if sorting is better: too
 * few entries are rows, or too many share a position. Entries with the same truncated string are in no order,
 * so all of those are read and sorted.
 */
export async function readCompositePass(
  execution: Execution,
  { scan, members, entriesMax, last, want }: CompositePass,
): Promise<SortedRest | undefined> {
  const { source, meter, compiled, frame, epkRange } = execution;
  const isExact = scan.isExact || members?.isExact === true;
  const known = { isExact, isConfined: members?.isConfined ?? epkRange === undefined, isParsed: true };
  const cursor = openCursor(source, scan, last);
  const kept: SortedItem[] = [];
  let bytes = 0;
  let keysBytes = 0;
  let loaded = 0;
  let passed = 0;
  /**
   * The shared prefix of the latest run of lossy entries, and the index in `kept` at which that run begins.
   */
  let group: { readonly prefix: Buffer; readonly from: number } | undefined;
  try {
    for (;;) {
      const chunk = execution.nextChunk(known.isExact && known.isConfined && members === undefined);
      const count = Math.min(chunk, Math.max(COUNT_MIN, want - kept.length, passed - loaded));
      const entries = await cursor.next(count);
      await meter.read(entries.length);
      passed += entries.length;
      const postings = members ? entries.filter(({ number }) => isAmong(members, number)) : entries;
      const items = postings.length === 0 ? [] : await execution.load(postings.map(({ number }) => number));
      for (let i = 0; i < postings.length; i++) {
        const { value, number } = postings[i] as (typeof postings)[number];
        const told = toldLength(value, scan.index);
        const prefix = told === undefined ? undefined : value.subarray(0, told);
        if (prefix === undefined) group = undefined;
        else if (group?.prefix.equals(prefix) !== true) group = { prefix, from: kept.length };
        const item = items[i];
        if (item === undefined) continue;
        const evaluated = execution.evaluate(() =>
          execution.admit(item, known) ? compiled.order.map((key) => key.evaluate(frame)) : undefined,
        );
        const keys = evaluated instanceof Promise ? await evaluated : evaluated;
        if (execution.pacing.isPauseDue) await execution.pause();
        if (keys === undefined) continue;
        if (last !== undefined && isConsumed(execution, { number, keys }, last)) continue;
        bytes += item.text.length;
        keysBytes += textBytes(keys);
        kept.push({ number, keys, item: bytes <= ITEMS_BYTES_MAX ? item : undefined });
      }
      loaded += postings.length;
      const isAll = entries.length < count;
      const whole = isAll || group === undefined ? kept.length : group.from;
      const isEnough = kept.length >= want || keysBytes > KEYS_BYTES_MAX;
      if (isAll || whole >= want || (isEnough && whole > 0)) {
        kept.length = whole;
        return { items: kept.sort(comparator(execution)), isAll };
      }
      if (kept.length > UNTOLD_MAX || keysBytes > KEYS_BYTES_MAX || passed >= entriesMax) return undefined;
      if (loaded >= SAMPLE_SIZE && kept.length * SAMPLE_KEPT_SHARE < loaded) return undefined;
    }
  } finally {
    await cursor.close();
  }
}

function openCursor(
  source: QuerySource,
  scan: CompositeScan,
  last: ResumePosition | undefined,
): PostingCursor {
  const { index, isReverse: reverse, range } = scan;
  const request = { pathId: index.id, range, reverse };
  if (last === undefined) return source.scanIndex(request);
  const value = compositeValue(last.places, index);
  // A position outside the range comes from a query with other parameters.
  if (value.compare(range.from) < 0 || value.compare(range.to) >= 0) return source.scanIndex(request);
  const told = toldLength(value, index);
  if (told === undefined) return source.scanIndex({ ...request, after: { value, number: last.number } });
  // The position is lossy, so read all entries with its prefix again.
  const prefix = value.subarray(0, told);
  const narrowed = reverse
    ? { from: range.from, to: prefixEnd(prefix) ?? range.to }
    : { from: prefix, to: range.to };
  return source.scanIndex({ ...request, range: narrowed });
}
