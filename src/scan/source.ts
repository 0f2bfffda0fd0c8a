import type { Sieve } from '../base/index.ts';
import type { Indexer, ValueBlock } from '../index/index.ts';
import type { EffectivePartitionKey, EpkRange } from '../resource/index.ts';

/** Number of an item within its partition; grows with the order of insertion. See merge's `Incarnation`. */
export type ItemNumber = number;

/** An item as a query reads it: stored text, parsed lazily when an operator needs it. */
export interface SourceItem {
  readonly number: ItemNumber;
  /** The complete item as JSON text, system properties included. */
  readonly text: Buffer;
  readonly epk: EffectivePartitionKey;
}

/** Bounds over encoded index values (see `index`): `from` inclusive, `to` exclusive. */
export interface ValueRange {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
}

/** One index entry: an item has `value` (encoded) at the path. */
export interface Posting {
  readonly value: Buffer;
  readonly number: ItemNumber;
}

/** The interface common to all cursors of a source. */
export interface Cursor<T> {
  next(count: number): Promise<T[]>;
  close(): Promise<void>;
}

export interface PostingCursor {
  /**
   * Up to `count` further postings, ordered by (value, number), or exactly reversed; fewer only at the end.
   */
  next(count: number): Promise<Posting[]>;
  close(): Promise<void>;
}

export interface ValueCursor {
  /** The next values, with roughly `count` postings, or a few thousand; undefined at the end. */
  next(count: number): Promise<ValueBlock | undefined>;
  close(): Promise<void>;
}

/** An index range: the postings of one path whose values lie in `range`. */
export interface IndexScope {
  readonly pathId: Uint8Array;
  readonly range: ValueRange;
}

export interface IndexScan extends IndexScope {
  readonly reverse?: boolean;
  readonly after?: Posting;
  /** Items that lack the path count as postings of `undefined`. The path must not lead into an array. */
  readonly withMissing?: boolean;
}

export interface Estimate {
  readonly atLeast: number;
  readonly atMost: number;
}

export interface NumberCursor {
  /** Up to `count` further numbers in ascending order; fewer only at the end. */
  next(count: number): Promise<ItemNumber[]>;
  close(): Promise<void>;
}

/**
 * A consistent snapshot of one physical partition, containing only visible items. Index scans ignore
 * partition keys: a query restricted to a key range intersects with `scanNumbers`, or checks the `epk` of
 * each item it loads. Always close the source.
 */
export interface QuerySource {
  /** Which paths are indexed, and which of them completely. */
  readonly indexer: Pick<Indexer, 'coverage' | 'composites'>;
  /** The mean size of the items, if known. A reader sizes its first `load` by it. */
  readonly meanItemBytes?: number | undefined;
  /** Postings of one indexed path, starting after `after` when given (in the direction of the scan). */
  scanIndex(scan: IndexScan): PostingCursor;
  /**
   * Like `scanIndex`, but returns only item numbers and is much cheaper. Ascending if the range holds one
   * value; otherwise unordered, and an item repeats for each of its array values in the range.
   */
  scanIndexNumbers(scan: IndexScope & { readonly after?: Posting }): NumberCursor;
  /**
   * Values with their item numbers, unordered; a value may come again with other numbers. The cheapest
   * way to scan a whole index.
   */
  scanValues(scan: IndexScope): ValueCursor;
  /**
   * Item numbers above `after`: of all items, or of those whose effective partition key lies in `epkRange`.
   * Set `isBare` if the items will not be loaded, to skip prefetching their bodies.
   */
  scanNumbers(scan: {
    readonly epkRange?: EpkRange;
    readonly after?: ItemNumber;
    readonly isBare?: boolean;
  }): NumberCursor;
  /** The exact number of postings in `scope`, or of items if `scope` is omitted. */
  count(scope?: IndexScope): Promise<number>;
  /**
   * Cardinality bounds for the postings in an index range, the items in a key range, or all items. Computed
   * synchronously from index statistics, which exclude recent writes.
   */
  estimate(scope: IndexScope | { readonly epkRange: EpkRange } | undefined): Estimate;
  /** Searches the vector index of a path; undefined if no index can currently serve the search. */
  nearest?(request: NearestRequest): Promise<Nearest | undefined>;
  /**
   * The parts of a composite source, in ascending key range order, each with its own band of item numbers.
   * Aggregating queries read them sequentially, which is cheaper than interleaving them.
   */
  readonly apart?: readonly QuerySource[];
  /** Identifies the data and its version: sources with equal `state` contain the same items. */
  readonly state: string;
  /**
   * Tests the items that are in memory, without loading them; see `Sieve.sift` for the result. The numbers
   * must come from a scan of this source.
   */
  sift?(numbers: readonly ItemNumber[], sieve: Sieve): number[];
  /** Loads items by number; undefined for an item that does not exist in this snapshot. */
  load(numbers: readonly ItemNumber[]): Promise<(SourceItem | undefined)[]>;
  close(): Promise<void>;
}

/** A nearest-neighbour search in a vector index. */
export interface NearestRequest {
  /** The property with the vectors. */
  readonly path: readonly string[];
  readonly vector: readonly number[];
  /** The number of neighbours to find, at least 1. */
  readonly count: number;
  /** The beam width of an approximate search: a wider beam improves recall and costs more. */
  readonly beam: number;
  /** Whether all vectors must be compared. */
  readonly isExact: boolean;
  /** Whether the rounding of quantized vectors must not lose a neighbour, however unlikely that is. */
  readonly isCertain?: boolean;
  /**
   * Names the search within its source. With it, an answer may be `isPending`, and the same request then
   * waits for the same search again.
   */
  readonly ticket?: string;
  /** Restricts the search to these items; requires `isExact`. */
  readonly members?: ReadonlySet<ItemNumber>;
}

export interface Nearest {
  /**
   * Candidates that include the `count` nearest items (most of them, for an approximate search), roughly
   * nearest first. Some may not exist in the snapshot; the caller computes distances from the loaded items.
   */
  readonly numbers: ItemNumber[];
  /** Whether `numbers` includes every item that has a vector (within `members`, if given). */
  readonly isComplete: boolean;
  /** About how many items have a vector, for the charge. A node of release 0.3.0 does not tell. */
  readonly vectorCount?: number;
  /** The search goes on, as after a start or beyond its memory, and has no candidates yet. */
  readonly isPending?: true;
}
