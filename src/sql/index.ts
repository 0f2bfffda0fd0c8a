/**
 * The SQL query engine: turns the text of a query into pages of JSON rows.
 *
 * Queries share one thread with every other request, and any server must be able to produce a query's next
 * page. So a query has to yield to the event loop often, even within one row; its memory has to be bounded;
 * and its position has to fit into a small continuation token.
 *
 * A query passes through the folders in this order:
 * - `syntax` parses the text into an immutable tree.
 * - `binder` resolves names, and has `eval` compile each expression into a closure. The result is cached.
 * - `planner` finds the parts of WHERE and ORDER BY that indexes can serve, as an `Access` of `scan`.
 * - `execution` loads the candidate items, evaluates the closures and fills one page. Its folders have the
 *   strategies for `aggregate`, `ordered` and `ranked` queries.
 *
 * `functions` holds the built-in functions, and `explain` reports what an execution did. `client-plan` writes
 * the plans that clients follow to merge the rows of several partition key ranges.
 *
 * Long work is a generator (`Steps`, in functions named `…Steps`), which the caller either runs to its end or
 * interleaves with other requests. A closure cannot yield, so it defers expensive work and is then evaluated
 * again: see `eval/long-work.ts`.
 *
 * Read `execution/execute.ts` first, then `binder/compiled-query.ts`.
 */

export { azureRefusalOf, checkParameterNames } from './binder/azure-dialect.ts';
export { type CompiledQuery, compileQuery, prepareQuery } from './binder/compiled-query.ts';
export { computedAdder } from './binder/computed-index.ts';
export {
  type ComputedProperties,
  type ComputedProperty,
  compileComputedProperties,
} from './binder/computed-properties.ts';
export { projectedPaths } from './binder/index-projection.ts';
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
  unplannedText,
} from './client-plan/client-plan.ts';
export { AGGREGATE_NAMES } from './eval/aggregates.ts';
export { beginEnvironment, type QueryEnvironment } from './eval/environment.ts';
export { parseSteps, textSteps } from './eval/long-json.ts';
export { isTooDeep } from './eval/long-values.ts';
export type { FunctionCall, FunctionCaller } from './eval/user-functions.ts';
export { CarryOvers } from './execution/carry-over.ts';
export { executePage, executePartial, firstContinuation } from './execution/execute.ts';
export type { ExecuteOptions, PartialGroups, QueryPage } from './execution/execute-options.ts';
export { PAGE_CHARGE, priceOf, type ScanKind } from './execution/query-charge.ts';
export { evaluateOverResources, matchesCondition, resourceSteps } from './execution/resource-query.ts';
export {
  type Explanation,
  type MissingIndexes,
  missingIndexesOf,
  type PlanNode,
  unindexedPaths,
} from './explain/explanation.ts';
export { sumExplanations } from './explain/explanation-sum.ts';
export { isUnselective } from './explain/index-benefit.ts';
export { queryAdvice } from './explain/query-advice.ts';
export { searchedNames } from './explain/searched-names.ts';
export { type TraceDetail, type TracedPage, tracedPage } from './explain/traced-page.ts';
export { FUNCTION_FAMILIES } from './functions/function-table.ts';
export { RANK_FUNCTIONS } from './functions/rank-functions.ts';
export type { QuerySpec } from './query-spec.ts';
export { queryShape } from './syntax/query-shape.ts';
