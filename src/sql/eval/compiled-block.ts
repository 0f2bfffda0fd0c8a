/**
 * One SELECT with its clauses, compiled to closures. A row passes through the fields in order: `predicate`
 * tests what depends on no source, `levels` are the nested loops of FROM and JOIN, `grouping` aggregates, and
 * `projection` computes the output.
 */
import type { TouchedPaths } from '../binder/touched-paths.ts';
import type { Predicate } from './evaluate.ts';
import type { Grouping } from './grouping.ts';
import type { Projection } from './projection.ts';
import type { Level } from './row-levels.ts';

/** A compiled query block. */
export interface Block {
  /** A subquery in FROM that must read all items before it has rows, because it groups or is DISTINCT. */
  readonly inner: { readonly block: Block; readonly slot: number } | undefined;
  /** The terms of WHERE that can be tested before any level is iterated; undefined if there are none. */
  readonly predicate: Predicate | undefined;
  /** The item properties that `predicate` reads. */
  readonly tested: TouchedPaths;
  /** The sources of FROM, except the item itself. */
  readonly levels: readonly Level[];
  /** Undefined if the query neither groups nor aggregates. */
  readonly grouping: Grouping | undefined;
  readonly isDistinct: boolean;
  /** The call site for comparing and serializing rows: see `FrameLayout.newSite`. */
  readonly site: number;
  readonly projection: Projection;
  /** The cost of producing one row, in the unit of `EFFORT_AT_ONCE`. */
  readonly effort: number;
}
