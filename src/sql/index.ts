/** The SQL query engine: parses a query, plans it over the indexes and executes it into pages of rows. */

export { type CompiledQuery, compileQuery, prepareQuery } from './binder/compiled-query.ts';
export {
  type ComputedProperties,
  type ComputedProperty,
  compileComputedProperties,
} from './binder/computed-properties.ts';
export { prepareParameters } from './binder/parameters.ts';
export { parseFeatures } from './client-plan/client-features.ts';
export {
  AS_ONE_MAX,
  isPlannedAsOne,
  isServableAcrossPartitions,
  isServableAsOne,
  partOfPlan,
  planTextInTurns,
  soleKeyRange,
} from './client-plan/client-plan.ts';
export { AGGREGATE_NAMES } from './eval/aggregates.ts';
export { beginEnvironment, type QueryEnvironment } from './eval/environment.ts';
export { parseSteps, textSteps } from './eval/long-json.ts';
export { isTooDeep } from './eval/long-values.ts';
export type { FunctionCall, FunctionCaller } from './eval/user-functions.ts';
export { CarryOvers } from './execution/carry-over.ts';
export { executePage, executePartial, firstContinuation } from './execution/execute.ts';
export type { ExecuteOptions, PartialGroups, QueryPage } from './execution/execute-options.ts';
export { evaluateOverResources, matchesCondition, resourceSteps } from './execution/resource-query.ts';
export {
  type Explanation,
  type MissingIndexes,
  missingIndexesOf,
  type PlanNode,
  unindexedPaths,
} from './explain/explanation.ts';
export { sumExplanations } from './explain/explanation-sum.ts';
export { queryAdvice } from './explain/query-advice.ts';
export { type TraceDetail, type TracedPage, tracedPage } from './explain/traced-page.ts';
export { FUNCTION_FAMILIES } from './functions/function-table.ts';
export { RANK_FUNCTIONS } from './functions/rank-functions.ts';
export type { QuerySpec } from './query-spec.ts';
export { queryShape } from './syntax/query-shape.ts';
export { refuseReservedNames } from './syntax/reserved-words.ts';
