/**
 * Chooses how to find the first rows of an order among a filter's matches: load and sort all the matches, or
 * walk the order's index and load only the entries that are matches.
 */
import { type CandidateScope, type Gathered, gatherCandidates, valuesPerLoad } from './gathering.ts';
import { rankOf } from './number-stream.ts';
import type { IndexScope, ItemNumber } from './source.ts';

/** More matches than this are not loaded only to be sorted, unless a walk has failed. */
export const SORTED_MAX = 1_024;
/** Fewer matches than this are sorted faster than a cursor opens. */
const WALKED_MIN = 32;
/** Loading an item costs about as much as skipping this many entries, or gathering this many numbers. */
const ENTRIES_PER_LOAD = 8;
const NUMBERS_PER_LOAD = 16;
const GATHERED_MAX = 250_000;

/** The index of an order, and how many rows are wanted from it; Infinity if that is unknown. */
export interface OrderedRead {
  readonly index: IndexScope;
  readonly wanted: number;
}

/**
 * The candidates, unless they are so dense that a walk which loads every entry finds its rows sooner. With m
 * of n entries matching, that walk loads wanted * n / m items.
 */
export function gatherForOrder(
  scope: CandidateScope,
  { index, wanted }: OrderedRead,
): Promise<Gathered | undefined> {
  const entries = Number.isFinite(wanted) ? wanted * scope.source.estimate(index).atMost : 0;
  const limit = Math.min(GATHERED_MAX, Math.ceil(Math.sqrt(NUMBERS_PER_LOAD * entries)));
  const valuesMax = SORTED_MAX * valuesPerLoad(scope.meter);
  return gatherCandidates({ ...scope, valuesMax, isOptional: true }, Math.max(SORTED_MAX, limit));
}

/**
 * How many entries a walk may pass before sorting the candidates would have cost less; 0 if it should not
 * start. The estimate takes the candidates to be spread evenly, and the bound holds if they are not.
 */
export function walkBudget(
  { source }: Pick<CandidateScope, 'source'>,
  { index, wanted }: OrderedRead,
  { numbers: { length } }: Pick<Gathered, 'numbers'>,
): number {
  const walkLoads = wanted * (1 + source.estimate(index).atMost / length / ENTRIES_PER_LOAD);
  const isSorted = length < WALKED_MIN || (length <= SORTED_MAX && length < 2 * walkLoads);
  return isSorted ? 0 : length * ENTRIES_PER_LOAD;
}

export function isAmong({ numbers }: Pick<Gathered, 'numbers'>, number: ItemNumber): boolean {
  return numbers[rankOf(numbers, number, 0)] === number;
}
