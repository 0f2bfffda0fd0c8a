/** Queries: from text to a syntax tree, to a plan over the indexes, to pages of rows. */
export { AGGREGATE_NAMES } from './aggregates.ts';
export { CarryOvers } from './carry-over.ts';
export { parseFeatures } from './client-features.ts';
export {
  isPlannedAsOne,
  isServableAcrossPartitions,
  isServableAsOne,
  planTextInTurns,
  soleKeyRange,
} from './client-plan.ts';
export { type CompiledQuery, compileQuery, prepareQuery } from './compiled-query.ts';
export {
  type ComputedProperties,
  type ComputedProperty,
  compileComputedProperties,
} from './computed-properties.ts';
export { beginEnvironment, type QueryEnvironment } from './environment.ts';
export { executePage } from './execute.ts';
export type { ExecuteOptions, QueryPage } from './execute-options.ts';
export type { Explanation, PlanNode } from './explanation.ts';
export { sumExplanations } from './explanation-sum.ts';
export { FUNCTION_FAMILIES } from './functions/function-table.ts';
export { RANK_FUNCTIONS } from './functions/rank-functions.ts';
export { JoinedSource, SourcesApart } from './joined-source.ts';
export { parseSteps, textSteps } from './long-json.ts';
export { isTooDeep } from './long-values.ts';
export { prepareParameters } from './parameters.ts';
export { queryAdvice } from './query-advice.ts';
export type { QuerySpec } from './query-spec.ts';
export { evaluateOverResources, matchesCondition, resourceSteps } from './resource-query.ts';
export type {
  Estimate,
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
  ValuePostings,
  ValueRange,
} from './source.ts';
export { endOfPiece } from './text-pieces.ts';
export { type TraceDetail, type TracedPage, tracedPage } from './traced-page.ts';
export type { FunctionCall, FunctionCaller } from './user-functions.ts';
