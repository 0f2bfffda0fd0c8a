/**
 * Finds the items that a condition may match, for every query language.
 *
 * A language describes its condition as an `Access`: a tree of index ranges, intersections and unions. This
 * module turns that into item numbers, which the caller loads from a `QuerySource`, a snapshot of a
 * partition. An access may find a superset; `isExact` says whether the caller can skip its own test.
 *
 * The difficulty is that an index is not always the cheaper route, and that estimates are rough. So costs are
 * counted in postings (index entries), every lookup has a budget, and a scan changes its strategy as it
 * learns how many items match. That is safe because every strategy gives the same items in the same order: by
 * item number, or by sort value and then item number. A continuation is therefore only a position.
 *
 * The main paths:
 * - `candidates.ts` and `gathering.ts` give matches in item number order.
 * - `ordered-entries.ts`, `order-choice.ts` and `key-walk.ts` give them in the order of an index.
 * - `column-reader.ts` reads properties from indexes without loading the items.
 *
 * Read `source.ts` first, then `access.ts` and `candidates.ts`.
 */
export {
  type Access,
  EVERYTHING,
  type ExceptAccess,
  type FilterAccess,
  intersection,
  NOTHING,
  POINTS_MIN,
  type PointsAccess,
  type ScanAccess,
  UNKNOWN,
  union,
  unionSteps,
  withoutAbsence,
} from './access.ts';
export { type Candidates, chooseCandidates, mayGather } from './candidates.ts';
export { listRows, readColumns } from './column-reader.ts';
export { type Column, type ColumnTable, itemOfRow, RowMemo } from './columns.ts';
export { equalTo, equalToAny, equalToManySteps, scanPath } from './equal-access.ts';
export { conjuncts, type FilterTarget, planFilter, planFilterSteps, valueRangeOf } from './filter-access.ts';
export { filterPaths, filterPredicate, isDecidable, isWithin } from './filter-match.ts';
export { loadPassed, sieveOf } from './filter-sieve.ts';
export {
  type CandidateScope,
  estimateAccess,
  GATHER_MAX,
  type Gathered,
  gatherCandidates,
  gatherMax,
  VALUES_PER_LOAD,
} from './gathering.ts';
export { type IndexCoverage, type IndexedPath, indexedPath } from './indexed-path.ts';
export { bandSize, JoinedSource, MergedCursor, SourcesApart } from './joined-source.ts';
export {
  type KeyEntry,
  type KeyRanges,
  KeyWalk,
  keyRangesOf,
  scopeOfRange,
  type WalkPosition,
} from './key-walk.ts';
export { narrowed } from './narrowing.ts';
export { rankOf } from './number-stream.ts';
export { gatherForOrder, isAmong, SORTED_MAX, walkBudget } from './order-choice.ts';
export {
  consumedIn,
  IndexEntries,
  type IsConsumed,
  isLossy,
  type KeyedItem,
  type OrderedEntries,
  type OrderedEntry,
  type OrderedStart,
  SortedEntries,
  type SortPosition,
  sortKeyed,
} from './ordered-entries.ts';
export { PostingMeter } from './posting-meter.ts';
export type {
  Cursor,
  Estimate,
  IndexScan,
  IndexScope,
  ItemNumber,
  Nearest,
  NearestRequest,
  NumberCursor,
  Posting,
  PostingCursor,
  QuerySource,
  SourceItem,
  ValueCursor,
  ValueRange,
} from './source.ts';
export { nearShape, termScan } from './term-access.ts';
export type { RegexCompiler } from './text-match.ts';
export { valueBlocks } from './value-blocks.ts';
export {
  canonicalText,
  compareForOrder,
  compareRelational,
  compareStrings,
  deepEqual,
  elementOf,
  emptyObject,
  isInheritedName,
  isPrimitive,
  memberOf,
  VALUE_DEPTH_MAX,
  type Value,
} from './values.ts';
