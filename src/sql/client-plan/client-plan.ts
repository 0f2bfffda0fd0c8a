/**
 * The query plans of Cosmos DB's protocol. A client runs a cross-partition query itself: it fetches a plan,
 * sends a rewritten query to each partition key range, and merges the results.
 */

import { assert, finish, finishInTurns, type Json, type JsonObject, type Steps } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import {
  type EpkRange,
  type PartitionKeyDefinition,
  pointRange,
  type SearchPolicies,
} from '../../resource/index.ts';
import { callsAggregate, isGathering as gathers } from '../binder/block.ts';
import {
  type CompiledQuery,
  compileQuery,
  frameFor,
  type Window,
  windowOf,
} from '../binder/compiled-query.ts';
import { orderPaths } from '../binder/order-key.ts';
import { findAggregate } from '../eval/aggregates.ts';
import { planningEnvironment } from '../eval/environment.ts';
import { jsonSteps } from '../eval/long-values.ts';
import { outputNames } from '../eval/projection.ts';
import type { QuerySpec } from '../query-spec.ts';
import { printExpression, printOrder, printOrderAsWritten, printQuery, quote } from '../syntax/printer.ts';
import { type CallNode, COUNT_MAX, type Expression, type OrderItem, type Query } from '../syntax/syntax.ts';
import { checkFeatures } from './client-features.ts';
import { hybridPlan } from './hybrid-plan.ts';
import { FIRST_RANGE, isSinglePoint, type PlanRange, partitionKeyRanges } from './partition-key-ranges.ts';
import {
  distanceText,
  FILTER_PLACEHOLDER,
  fromText,
  payloadText,
  rowAlias,
  whereText,
} from './rewritten-query.ts';

/**
 * The plan by which a client fans a query out and merges the results. It names the client's steps, the ranges
 * to query, and the rewritten text for each range to run (empty for the original text). This server can
 * execute every text in it. An ordered query's text has a placeholder for the filter that the client adds
 * when it resumes. ORDER BY RANK has a plan of its own: see `hybridPlan`. `features` are those that the
 * client declares, if it declares any.
 * @throws DatabaseError `BadRequest` for a query that cannot be executed, or cannot be split by range.
 */
export function planForClient(
  spec: QuerySpec,
  target: PlanTarget,
  features?: ReadonlySet<string>,
): JsonObject {
  return finish(planSteps(compileQuery(spec.query, spec.parameters), spec, target, features));
}

/**
 * Like `planForClient`, but returns JSON text. It awaits `turn` between steps if the query is long, or names
 * thousands of partition keys. Call `prepareQuery` first for a long text.
 */
export function planTextInTurns(
  spec: QuerySpec,
  target: PlanTarget,
  features: ReadonlySet<string> | undefined,
  turn: () => Promise<void>,
): string | Promise<string> {
  const steps = planTextSteps(planSteps(compileQuery(spec.query, spec.parameters), spec, target, features));
  const first = steps.next();
  return first.done === true ? first.value : turn().then(() => finishInTurns(steps, turn));
}

/** Up to this many ranges are serialized without yielding. */
const RANGES_AT_ONCE = 512;

function* planTextSteps(making: Steps<ClientPlan>): Steps<string> {
  const plan = yield* making;
  const text = plan.queryRanges.length > RANGES_AT_ONCE ? yield* jsonSteps(plan) : JSON.stringify(plan);
  return plan.hybridSearchQueryInfo === undefined ? text : withDecimalWeights(text);
}

/**
 * Writes integer weights as `1.0`, because the Java client fails on an integer weight. The pattern cannot
 * match inside a string, where quotes are escaped.
 */
function withDecimalWeights(planText: string): string {
  return planText.replace(/(?<="componentWeights":\[)[^\]]+/, (list) =>
    list.replace(/(?<=^|,)\d+(?=,|$)/g, '$&.0'),
  );
}

/**
 * The key range of a query whose rows all have one partition key, or that has no rows, so that no results
 * need merging. Undefined for any other query.
 */
export async function soleKeyRange(
  compiled: CompiledQuery,
  parameters: QuerySpec['parameters'],
  { partitionKey, search }: PlanTarget,
  turn: () => Promise<void>,
): Promise<EpkRange | undefined> {
  const frame = frameFor(compiled, parameters, planningEnvironment(search));
  const ranges = await finishInTurns(partitionKeyRanges(compiled, frame, partitionKey), turn);
  const [point] = isSinglePoint(ranges) ? ranges : [];
  return point && pointRange(point.min);
}

function* planSteps(
  compiled: CompiledQuery,
  spec: QuerySpec,
  target: PlanTarget,
  features: ReadonlySet<string> | undefined,
): Steps<ClientPlan> {
  const frame = frameFor(compiled, spec.parameters, planningEnvironment(target.search));
  const queryRanges = yield* partitionKeyRanges(compiled, frame, target.partitionKey);
  const counted = countedDistinct(compiled, features);
  const isMerged = counted !== undefined || (target.keepsGroupOrder === true && hasMergeableGroups(compiled));
  const isAsOne = isServableAsOne(compiled) && !isMerged;
  const needsFeatures = !isAsOne || (target.isStrict === true && compiled.block.inner === undefined);
  if (features !== undefined && needsFeatures) checkFeatures(compiled.tree, features, counted !== undefined);
  if (isAsOne) return planAsOne(compiled, spec.query);
  if (compiled.tree.isRanked) {
    const hybridSearchQueryInfo = hybridPlan({ ...target, compiled, parameters: spec.parameters, frame });
    return { partitionedQueryExecutionInfoVersion: 2, hybridSearchQueryInfo, queryRanges };
  }
  const query: PlannedQuery = {
    compiled,
    window: windowOf(compiled, frame),
    isDescending: yield* frame.work.settled(() => compiled.ranking?.isDescending(frame)),
    // For a ranking, the client sorts by score and applies OFFSET even if there is only one range.
    isSinglePoint: compiled.ranking === undefined && isSinglePoint(queryRanges),
    isCombining: compiled.isGathering || compiled.block.isDistinct,
  };
  const info = { ...queryInfo(query), ...(counted ?? rewritten(query)) };
  return { partitionedQueryExecutionInfoVersion: 2, queryInfo: info, queryRanges };
}

/**
 * A suffix that tells the server to answer the query for the whole container, although the request names the
 * first range. Clients that follow plans always name a range.
 */
const AS_ONE = '\n/* over all partition key ranges */';

/** The upper bound of the one range in such a plan. */
export const AS_ONE_MAX = '00';

/** A plan in which the server answers one request for all ranges, and the client has nothing to merge. */
function planAsOne(compiled: CompiledQuery, text: string): ClientPlan {
  const queryInfo = { ...NOTHING_TO_DO, hasSelectValue: compiled.tree.selection.kind === 'value' };
  return {
    partitionedQueryExecutionInfoVersion: 2,
    // The .NET client ignores the rewritten text if the range is a point or the plan has no clause to apply.
    queryInfo: { ...queryInfo, offset: 0, rewrittenQuery: text + AS_ONE },
    queryRanges: [{ ...FIRST_RANGE, max: AS_ONE_MAX, isMaxInclusive: false }],
  };
}

/** Whether the text comes from `planAsOne`, and so must be answered for the whole container. */
export function isPlannedAsOne({ query }: QuerySpec): boolean {
  return query.endsWith(AS_ONE);
}

/** The text without the suffix of `planAsOne`. */
export function unplannedText(spec: QuerySpec): string {
  return isPlannedAsOne(spec) ? spec.query.slice(0, -AS_ONE.length) : spec.query;
}

/**
 * Whether the query has the form that a plan uses to ask one range for its groups, or its best-ranked rows.
 */
export function partOfPlan({
  tree,
  text,
  isGathering,
  ranking,
}: CompiledQuery): 'groups' | 'ranking' | undefined {
  const { selection } = tree;
  if (ranking !== undefined) return 'ranking';
  if (!isGathering || selection.kind === 'star' || text.endsWith(AS_ONE)) return undefined;
  const isPart =
    selection.kind === 'value'
      ? selection.expression.kind === 'array'
      : selection.items.at(-1)?.alias === 'payload';
  return isPart ? 'groups' : undefined;
}

interface ClientPlan extends JsonObject {
  readonly queryRanges: PlanRange[];
}

/** The facts about the container and the client that a plan depends on. */
export interface PlanTarget {
  readonly partitionKey: PartitionKeyDefinition;
  readonly search: SearchPolicies;
  /** Whether the client merges sorted rows before it groups them, and returns groups in that order. */
  readonly keepsGroupOrder?: boolean;
  /** Whether a client must be able to merge sorted groups, as in Azure, although the server does it. */
  readonly isStrict?: boolean;
  /** See `Planned` in hybrid-plan.ts. */
  readonly fillsOnlyWithStatistics?: boolean;
}

/** Whether the query's result is just the concatenation of the results of each range. */
export function isServableAcrossPartitions(compiled: CompiledQuery): boolean {
  const { tree, order, readsItems } = compiled;
  return (
    readsItems &&
    !compiled.isGathering &&
    order.length === 0 &&
    tree.top === undefined &&
    tree.offset === undefined &&
    !tree.isDistinct &&
    !tree.isRanked
  );
}

/**
 * Whether the server must combine all ranges itself: clients cannot merge a query over a blocking subquery,
 * and most of them lose the order of sorted groups.
 */
export function isServableAsOne({ block, isGathering, order }: CompiledQuery): boolean {
  return block.inner !== undefined || (isGathering && order.length > 0);
}

/** Whether the .NET client can merge the query's groups from those of single ranges. */
function hasMergeableGroups({ block, tree }: CompiledQuery): boolean {
  const { selection } = tree;
  // The client applies DISTINCT before it groups.
  if (block.inner !== undefined || tree.isDistinct || selection.kind === 'star') return false;
  return (selection.kind === 'list' ? selection.items : [selection]).every(
    ({ expression }) =>
      !callsAggregate(expression) ||
      (isAggregateCall(expression) && !['MakeList', 'MakeSet'].includes(typeOf(expression))),
  );
}

/** Names of the aggregates in plans. */
const AGGREGATE_TYPES: Readonly<Record<string, string>> = {
  COUNT: 'Count',
  COUNTIF: 'CountIf',
  SUM: 'Sum',
  AVG: 'Average',
  MIN: 'Min',
  MAX: 'Max',
  MAKELIST: 'MakeList',
  ARRAY_AGG: 'MakeList',
  MAKESET: 'MakeSet',
};

interface PlannedQuery {
  readonly compiled: CompiledQuery;
  readonly window: Window;
  /** The direction of an order by score. */
  readonly isDescending: boolean | undefined;
  /** Whether the query names one partition key, so that its range can do more of the work alone. */
  readonly isSinglePoint: boolean;
  /** Whether rows from several pages or ranges are combined, by grouping or DISTINCT. */
  readonly isCombining: boolean;
}

/** What a plan says when the server does all of the work. */
const NOTHING_TO_DO = {
  distinctType: 'None',
  top: null,
  offset: null,
  limit: null,
  orderBy: [],
  orderByExpressions: [],
  groupByExpressions: [],
  groupByAliases: [],
  groupByAliasToAggregateType: {},
  aggregates: [],
  rewrittenQuery: '',
  hasSelectValue: false,
  dCountInfo: null,
  hasNonStreamingOrderBy: false,
} as const satisfies JsonObject;

function queryInfo({ compiled, window, isSinglePoint, isCombining }: PlannedQuery): JsonObject {
  const { tree } = compiled;
  // A single partition applies OFFSET and LIMIT itself, unless its rows must be combined first.
  const hasWindow = tree.offset !== undefined && (isCombining || !isSinglePoint);
  return {
    ...NOTHING_TO_DO,
    distinctType: tree.isDistinct ? (isOrderedDistinct(tree) ? 'Ordered' : 'Unordered') : 'None',
    top: tree.top === undefined ? null : window.take,
    offset: hasWindow ? window.skip : null,
    limit: hasWindow ? window.take : null,
    hasSelectValue: tree.selection.kind === 'value',
  };
}

/** Whether duplicates are adjacent, because the query selects exactly its sort keys. */
function isOrderedDistinct({ selection, orderBy }: Query): boolean {
  if (orderBy === undefined || selection.kind === 'star') return false;
  const selected =
    selection.kind === 'value' ? [selection.expression] : selection.items.map((item) => item.expression);
  const texts = selected.map(printExpression);
  return (
    texts.length === orderBy.length &&
    orderBy.every((item, index) => printExpression(item.expression) === texts[index])
  );
}

/** The parts of the plan that depend on the class of the query. */
function rewritten(query: PlannedQuery): JsonObject {
  const { compiled, isCombining, isSinglePoint } = query;
  const { tree } = compiled;
  if (compiled.isGathering) return rewriteGroups(compiled);
  if (tree.orderBy !== undefined && compiled.ranking === undefined && !compiled.order[0]?.isDistance)
    orderPaths(compiled.order);
  // The only range runs the original text, and applies both the order and the window.
  if (tree.offset !== undefined && isSinglePoint && !isCombining) return {};
  if (tree.orderBy !== undefined) return rewriteOrder(query, tree.orderBy);
  if (tree.isDistinct && (tree.top !== undefined || tree.offset !== undefined))
    return { rewrittenQuery: printQuery({ ...tree, top: undefined, offset: undefined, limit: undefined }) };
  if (tree.offset === undefined) return {};
  return { rewrittenQuery: printQuery({ ...tree, offset: undefined, limit: undefined }) + windowText(query) };
}

/**
 * OFFSET and LIMIT for one range. The client skips rows after merging, so the range skips none. If rows are
 * combined first, a range cannot limit them at all.
 */
function windowText({ compiled, window, isCombining }: PlannedQuery): string {
  if (compiled.tree.offset === undefined || isCombining) return '';
  const { skip, take } = window;
  return ` OFFSET 0 LIMIT ${Math.min(COUNT_MAX, skip + take)}`;
}

function rewriteOrder(query: PlannedQuery, orderBy: readonly OrderItem[]): JsonObject {
  const { compiled, window } = query;
  const { tree, ranking } = compiled;
  const alias = rowAlias(compiled);
  const { payload, definedness } = payloadText(compiled, alias);
  const keys = orderBy.map((item) => printExpression(item.expression));
  const values = query.isDescending === false ? orderBy.map((item) => distanceText(item.expression)) : keys;
  const items = values.map((value) => `{"item": ${value}}`).join(', ');
  const conditions = [
    tree.where && `(${printExpression(tree.where)})`,
    definedness,
    `(${FILTER_PLACEHOLDER})`,
  ];
  const where = conditions.filter((condition) => condition !== undefined).join(' AND ');
  const order = ranking === undefined ? printOrder(orderBy) : printOrderAsWritten(orderBy);
  const top = tree.top === undefined || query.isCombining ? '' : `TOP ${window.take} `;
  return {
    orderBy: orderBy.map((item) => ((query.isDescending ?? item.isDescending) ? 'Descending' : 'Ascending')),
    hasNonStreamingOrderBy: ranking !== undefined,
    orderByExpressions: keys,
    rewrittenQuery:
      `SELECT ${top}${alias}._rid, [${items}] AS orderByItems, ${payload} AS payload${fromText(compiled)} ` +
      `WHERE (${where}) ORDER BY ${order}${windowText(query)}`,
  };
}

/** Aggregates and GROUP BY: each range returns its groups, with a partial result for every aggregate. */
function rewriteGroups(compiled: CompiledQuery): JsonObject {
  const { selection, where, groupBy, orderBy } = compiled.tree;
  const rest = `${fromText(compiled)}${whereText(where)}`;
  const keys = (groupBy ?? []).map(printExpression);
  const items = keys.map((key) => `{"item": ${key}}`).join(', ');
  const end = `${rest} GROUP BY ${keys.join(', ')}`;
  const rowsOf = (payload: string): JsonObject => {
    if (groupBy === undefined) return { rewrittenQuery: `SELECT ${payload} AS payload${rest}` };
    if (orderBy !== undefined)
      return orderedGroups(orderBy, `{"groupByItems": [${items}], "payload": ${payload}}`, end);
    return { rewrittenQuery: `SELECT [${items}] AS groupByItems, ${payload} AS payload${end}` };
  };
  const group = { groupByExpressions: keys };
  assert(selection.kind !== 'star', 'only expressions are grouped');
  if (selection.kind === 'value') {
    const { expression } = selection;
    const call = soleAggregate(expression);
    const payload = call === undefined ? printExpression(expression) : `[${partText(call)}]`;
    return {
      ...group,
      aggregates: call === undefined ? [] : [typeOf(call)],
      ...(groupBy === undefined ? { rewrittenQuery: `SELECT VALUE ${payload}${rest}` } : rowsOf(payload)),
    };
  }
  const names = outputNames(selection.items);
  const types: { [alias: string]: Json } = Object.create(null) as JsonObject;
  const members = selection.items.map(({ expression }, index) => {
    const name = names[index] ?? '';
    const call = soleAggregate(expression);
    types[name] = call === undefined ? null : typeOf(call);
    return `${quote(name)}: ${call === undefined ? printExpression(expression) : partText(call)}`;
  });
  return {
    ...group,
    groupByAliases: names,
    groupByAliasToAggregateType: types,
    ...rowsOf(`{${members.join(', ')}}`),
  };
}

/** The client demands a well-formed `_rid` of every sorted row, but never resumes groups by it. */
const GROUP_RID = 'AQAAAIAAAAABAAAAAAAAAA==';

/** Wraps each group as the payload of a sorted row. */
function orderedGroups(orderBy: readonly OrderItem[], group: string, end: string): JsonObject {
  const keys = orderBy.map((item) => printExpression(item.expression));
  const items = keys.map((key) => `{"item": ${key}}`).join(', ');
  const selection = `"${GROUP_RID}" AS _rid, [${items}] AS orderByItems, ${group} AS payload`;
  return {
    orderBy: orderBy.map((item) => (item.isDescending ? 'Descending' : 'Ascending')),
    orderByExpressions: keys,
    rewrittenQuery: `SELECT ${selection}${end} ORDER BY ${printOrder(orderBy)}`,
  };
}

/**
 * The plan for `SELECT COUNT(1) FROM (SELECT DISTINCT …)`: the ranges return the rows, and the client removes
 * duplicates and counts. Undefined for any other query, and for a client without that feature.
 */
function countedDistinct(
  { tree, block }: CompiledQuery,
  features: ReadonlySet<string> | undefined,
): JsonObject | undefined {
  const { selection, from, where, groupBy, isDistinct } = tree;
  const [source, joined] = from ?? [];
  if (features?.has('DCount') !== true || joined !== undefined || source?.collection.kind !== 'subquery')
    return undefined;
  const { query } = source.collection;
  // Each range would compute a nested blocking query from its own items alone.
  if (block.inner === undefined || gathers(block.inner.block)) return undefined;
  // The client counts last, so its window would apply to the rows and not to the count.
  if (tree.top !== undefined || tree.offset !== undefined) return undefined;
  const isPlain = query.isDistinct && where === undefined;
  if (!isPlain || groupBy !== undefined || isDistinct || source.iterates || selection.kind === 'star')
    return undefined;
  const [item, second] = selection.kind === 'list' ? selection.items : [selection];
  const call = item?.expression;
  if (second !== undefined || call?.kind !== 'call' || call.name.toUpperCase() !== 'COUNT') return undefined;
  const [operand] = call.operands;
  const countsRows =
    (operand?.kind === 'constant' && operand.value !== undefined) ||
    (operand?.kind === 'name' && operand.name === source.alias);
  if (!countsRows) return undefined;
  const [name] = selection.kind === 'list' ? outputNames(selection.items) : [''];
  return {
    distinctType: 'Unordered',
    dCountInfo: { dCountAlias: name ?? '' },
    rewrittenQuery: printQuery(query),
  };
}

function composition(): DatabaseError {
  return new DatabaseError('BadRequest', 'Compositions of aggregates and other expressions are not allowed.');
}

/** The expression if it is an aggregate call; undefined if it contains none. Throws for a mix. */
function soleAggregate(expression: Expression): CallNode | undefined {
  if (!callsAggregate(expression)) return undefined;
  if (!isAggregateCall(expression)) throw composition();
  return expression;
}

function isAggregateCall(expression: Expression): expression is CallNode {
  return expression.kind === 'call' && callsAggregate({ ...expression, operands: [] });
}

function typeOf(call: CallNode): string {
  const aggregate = findAggregate(call.name);
  const type = aggregate && AGGREGATE_TYPES[aggregate.name];
  assert(type !== undefined, 'every aggregate has a name in plans');
  return type;
}

/** One range's partial result of an aggregate, in the form that clients merge. */
function partText(call: CallNode): string {
  const [operand] = call.operands;
  assert(operand !== undefined, 'compiling checks the argument count');
  const x = printExpression(operand);
  const type = typeOf(call);
  switch (type) {
    case 'Average':
      return `{"item": {"sum": SUM(${x}), "count": COUNT(${x})}}`;
    case 'Min':
    case 'Max': {
      const name = type === 'Min' ? 'min' : 'max';
      const extreme = `${type.toUpperCase()}(${x})`;
      return `{"item": ${extreme}, "item2": {"${name}": ${extreme}, "count": COUNT(${x})}}`;
    }
    default:
      return `{"item": ${call.name.toUpperCase()}(${x})}`;
  }
}
