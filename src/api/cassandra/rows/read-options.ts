/** What a statement tells the row reader. */
import type { Filter } from '../../../resource/index.ts';
import type { Column } from '../schema/table.ts';
import type { Slice } from './keys.ts';
import type { Placed, RingRange } from './ring.ts';
import type { Row } from './row.ts';
import type { RowTranscoder } from './row-transcoder.ts';

/**
 * Which rows to read. A scan may ignore `slices`: they are exact only for listed partitions of user tables.
 */
export interface Access {
  /** The partition keys to read. Undefined means every partition whose position is in `ring`. */
  readonly partitions: readonly string[] | undefined;
  readonly ring: RingRange;
  /** Disjoint and ascending. */
  readonly slices: readonly Slice[];
  /** A condition that a secondary index serves. */
  readonly filter: Filter | undefined;
  /** Bounds on an indexed column, worth using only if few rows are within them. */
  readonly narrowing?: Filter | undefined;
  /** Whether a partition with static values and no rows gives one row. */
  readonly withStaticRows: boolean;
}

export type RowAddress = Placed & { readonly id: string };

export interface ReadOptions {
  readonly isReversed: boolean;
  /** Set if the visitor reads the whole table in one page, and accepts partitions in any order. */
  readonly isUnordered?: boolean;
  /** How many more rows the visitor is likely to take. */
  readonly expected: () => number;
  /** The last row of the previous page. */
  readonly after: RowAddress | undefined;
  /** If set, the visitor may get skimmed rows. Only this transcoder can encode them. */
  readonly transcoder?: RowTranscoder | undefined;
  readonly visit: (row: Row) => Verdict;
  /**
   * Makes the visitor forget all rows: a partition has changed while it was read, and the read begins again.
   * That does not happen if `expected` is infinite.
   */
  readonly restart?: () => void;
  readonly screen?: Screen | undefined;
}

/** Lets a scan decode only some columns of each row. The visitor may still get rows that do not match. */
export interface Screen {
  readonly columns: readonly Column[];
  /**
   * Tests the decoded columns before the whole row is parsed. Undefined if the visitor needs no other
   * columns.
   */
  readonly matches: ((row: Row) => boolean) | undefined;
}

export type Verdict = 'next row' | 'next partition' | 'stop';
