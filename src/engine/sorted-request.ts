/**
 * What a scan over *sorted indexes* takes and returns. These are MongoDB's indexes: each entry has one sort
 * key for each indexed path (*key part*), in MongoDB's order of values.
 *
 * The API plans the query, and sends the plan as *branches*, each a walk through some ranges of one index.
 * Which plans are correct depends on the data: an array, for example, gives one item several entries. The
 * index records such facts as *traits*, bits for each part. The request states the traits that its plan
 * assumed. If the index has more, the scan is refused and returns them, so that the API can plan again.
 */
import type { KeyIntervals } from '../index/index.ts';
import type { KeyInterval } from '../resource/index.ts';

/** For each part of an index, the `TRAITS` that any of its items has there. */
export type IndexTraits = readonly number[];

/** One walk through an index. */
export interface SortedBranch {
  /** The `name` of a sorted index. Without one, the branch reads all items in insertion order. */
  readonly index?: string;
  /** Reads the items that the index keeps out of order, in place of the others. */
  readonly isIrregular?: boolean;
  /** The sort keys to read of each part, or null for all. */
  readonly bounds: readonly (KeyIntervals | null)[];
  /** Confines the branch to a range of whole entries. */
  readonly within?: KeyInterval | undefined;
  readonly reverse?: boolean;
  /** For merging: the parts that order the branch, and whether their stored order is the opposite one. */
  readonly order?: readonly { readonly part: number; readonly isFlipped: boolean }[];
  /** Regular expressions that the strings of some parts must match. */
  readonly patterns?:
    | readonly { readonly part: number; readonly pattern: string; readonly flags: string }[]
    | undefined;
}

export interface SortedRequest {
  /** Read one after the other, unless `isMerged`. */
  readonly branches: readonly SortedBranch[];
  readonly isMerged?: boolean;
  /** The traits that the plan allows for, by the name of each index that it reads. */
  readonly assumed: Readonly<Record<string, IndexTraits>>;
  /**
   * What to return in place of items. `keys`: items with only the properties of `keyParts`, if the index
   * entry holds their values. `none`: only `count`. Neither is confined to the scan's partition key.
   */
  readonly rows?: 'keys' | 'none' | undefined;
  readonly keyParts?: readonly number[] | undefined;
  /** Returns one item for each distinct value of this many leading parts. */
  readonly distinctParts?: number | undefined;
  /**
   * Set if the branches may find an item twice. A page then returns each item once, and omits these item
   * numbers.
   */
  readonly skipped?: readonly number[] | undefined;
  /** Asks only how many entries each group of branches has. */
  readonly groups?: readonly (readonly SortedBranch[])[];
}

export interface SortedOutcome {
  /** By the names in `assumed`; null for an index that is incomplete or gone. */
  readonly traits: Readonly<Record<string, IndexTraits | null>>;
  /** Nothing was read, because an index is incomplete or has more traits than the plan assumed. */
  readonly isRefused: boolean;
  /** The number of each item, which stays the same from page to page. Empty if ranges were counted whole. */
  readonly numbers: readonly number[];
  /** For each of the `groups`. */
  readonly estimates?: readonly number[];
  /** With `estimates`: about how many items have the scan's partition key, if it has one. */
  readonly scopeCount?: number | undefined;
}
