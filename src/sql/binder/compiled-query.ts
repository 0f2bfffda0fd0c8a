/**
 * Compiles and caches a whole query. The result depends on no container: `execution` combines it with
 * parameter values and indexes for each page.
 *
 * `compileSteps` is the outline. It compiles each SELECT (a *query block*) to closures, analyzes WHERE into a
 * `Condition` that indexes could answer, compiles ORDER BY, and notes which item properties the query reads.
 * It is a generator, so that compiling a very long text can yield to other requests.
 */

import { finish, finishInTurns, type Steps } from '../../base/index.ts';
import type { Value } from '../../scan/index.ts';
import type { Block } from '../eval/compiled-block.ts';
import type { QueryEnvironment } from '../eval/environment.ts';
import { expressionSteps, type Predicate } from '../eval/evaluate.ts';
import { LongWork } from '../eval/long-work.ts';
import { finiteOnly } from '../eval/non-finite.ts';
import { isOrderedRow, outputNames, type Projection } from '../eval/projection.ts';
import { NO_FUNCTIONS } from '../eval/user-functions.ts';
import type { Condition } from '../planner/condition.ts';
import { conditionSteps, findCondition } from '../planner/condition-finder.ts';
import { itemPathNames, namesWithin, type PathNames } from '../planner/element-condition.ts';
import { LastAccess } from '../planner/last-access.ts';
import { unnestedSteps } from '../planner/unnesting.ts';
import type { QuerySpec } from '../query-spec.ts';
import { cacheKeyOf, nameParametersOf } from '../syntax/name-parameters.ts';
import { parseInTurns, parseQuery, TEXT_AT_ONCE } from '../syntax/parser.ts';
import { printQuery } from '../syntax/printer.ts';
import {
  COUNT_MAX,
  type Collection,
  type CountNode,
  type Expression,
  forEachPart,
  nodeSteps,
  partSteps,
  type Query,
} from '../syntax/syntax.ts';
import { type CountClause, countError, orderError, queryError, unsupported } from '../syntax/syntax-error.ts';
import { type AggregateCall, Binder, type Frame } from './binder.ts';
import {
  aliasOf,
  blockSteps,
  callsAggregate,
  isGathering,
  isWholeItem,
  itemAliases,
  itemQuery,
  subquerySteps,
} from './block.ts';
import { type ColumnPaths, columnPaths } from './column-paths.ts';
import { CompiledTexts } from './compiled-texts.ts';
import { pathOf } from './document-path.ts';
import { ITEM_SLOT } from './frame-layout.ts';
import { isDistanceOfItem, type OrderKey, orderPathOf, orderPaths } from './order-key.ts';
import { parameterSize } from './parameters.ts';
import { compileRanking, isScore, type Ranking } from './ranking.ts';
import { columnPathOf, flattenForOrder } from './subquery-flattening.ts';
import type { TouchedPaths } from './touched-paths.ts';

/** A query made ready to run against any container; immutable, shared by executions. */
export interface CompiledQuery {
  readonly text: string;
  /** The text that a continuation token is bound to: see `placeTextOf`. */
  readonly placeText: string;
  /** Whether this is the rewritten query that a client runs in each range to merge an ORDER BY. */
  readonly isPartOfOrder: boolean;
  readonly tree: Query;
  readonly parameterNames: readonly string[];
  /** The index of each parameter in `Frame.parameters`. */
  readonly parameterSlots: ReadonlyMap<string, number>;
  readonly slotCount: number;
  /** False for a query without FROM: it yields one row from nothing. */
  readonly readsItems: boolean;
  /** The outermost query block. */
  readonly block: Block;
  /** The number of expression nodes that may be evaluated for one row. */
  readonly expressionCount: number;
  /** The block that reads the items: `block`, or a blocking subquery in its FROM. */
  readonly reader: Block;
  /** The terms of WHERE that depend only on the item; undefined if there are none. */
  readonly predicate: Predicate | undefined;
  /** The whole WHERE clause, in terms of what an index could answer. */
  readonly condition: Condition | undefined;
  /** Only for planning: a query on the items, whose WHERE holds for each that adds to the result. */
  readonly filtering: Query;
  /** Caches the latest access path. Undefined if the query is long, or its plan may differ between runs. */
  readonly lastAccess: LastAccess | undefined;
  readonly projection: Projection;
  /** Whether all items must be read before the first row: the query groups, or reads a blocking subquery. */
  readonly isGathering: boolean;
  /** The properties for an index-only scan; undefined if the query needs more of the item. */
  readonly columns: () => ColumnPaths | undefined;
  /** The item properties that the expressions read; undefined if they need the whole item. */
  readonly touched: TouchedPaths;
  /** Aggregates of the query, without those of its subqueries. */
  readonly aggregates: readonly AggregateCall[];
  /** For each COUNTIF call, its operand in terms of what an index could answer. */
  readonly counted: ReadonlyMap<AggregateCall, Condition>;
  /** Whether rows need values of user-defined functions. */
  readonly callsFunctions: boolean;
  /** Whether the query calls a volatile function, such as RAND. */
  readonly drawsLots: boolean;
  /** Empty when rows come in the order of insertion. */
  readonly order: readonly OrderKey[];
  /** Undefined unless the order is that of a score. */
  readonly ranking: Ranking | undefined;
}

const cache = new CompiledTexts<CompiledQuery>();

/**
 * Parses and compiles a query, or returns it from the cache. Parameters that name properties are compiled in,
 * so the result must run with the same values for those.
 * @throws DatabaseError `BadRequest` for an invalid query, or one that cannot be executed.
 */
export function compileQuery(text: string, parameters: QuerySpec['parameters'] = []): CompiledQuery {
  const names = nameParametersOf(text, parameters);
  const key = cacheKeyOf(text, names);
  const known = cache.get(key);
  if (known !== undefined) return known;
  const compiled = compileTree(text, parseQuery(text, names));
  cache.set(key, compiled);
  return compiled;
}

/**
 * Compiles a long text into the cache of `compileQuery`, and awaits `turn` between steps. Returns undefined
 * if the text is short or cached. Rejects with the errors of `compileQuery`.
 */
export function prepareQuery(
  text: string,
  turn: () => Promise<void>,
  parameters: QuerySpec['parameters'] = [],
): Promise<void> | undefined {
  const names = nameParametersOf(text, parameters);
  const key = cacheKeyOf(text, names);
  if (cache.get(key) !== undefined) return undefined;
  return parseInTurns(text, turn, names)?.then(async (tree) => {
    cache.set(key, await finishInTurns(compileSteps(text, tree), turn));
  });
}

const ANY_NAME = { has: () => true };

/** Compiles a parsed query, without the cache. */
export function compileTree(text: string, tree: Query): CompiledQuery {
  return finish(compileSteps(text, tree));
}

export function* compileSteps(text: string, parsed: Query): Steps<CompiledQuery> {
  const tree = flattenForOrder(parsed, text);
  refuseUnsupported(tree);
  const binder = new Binder(subquerySteps, text.length > TEXT_AT_ONCE);
  const block = yield* blockSteps(tree, binder, { readsItem: true });
  binder.faults.check();
  const expressionCount = binder.steps.total;
  yield;
  const { reader, readerTree } = readerOf(tree, block);
  const unnested = itemQuery(tree).from && (yield* unnestedSteps(tree));
  const condition = yield* conditionOf(tree, readerTree, unnested, binder);
  yield;
  const itemNames = itemAliases(tree);
  const order = compileOrder(text, tree, block, binder);
  const ranking = compileRanking(tree, binder);
  binder.faults.check();
  for (const count of [tree.top, tree.offset, tree.limit]) {
    if (count?.kind === 'parameter') binder.layout.parameterSlot(count.name);
  }
  const { aggregates = [], keys = [] } = block.grouping ?? {};
  yield;
  const callsFunctions = binder.calls.userDefined > 0;
  if (callsFunctions) yield* checkFunctionCalls(text, tree, block);
  const isOneRow = block.grouping !== undefined && keys.length === 0;
  const readsItems = itemQuery(tree).from !== undefined;
  // These queries never reach `planOrder`, so reject ORDER BY terms that are not item properties here. For a
  // single row, which needs no order, the service also accepts properties of JOIN aliases.
  const isAnyPath = isOneRow && tree.orderBy?.every(({ expression }) => pathOf(expression, ANY_NAME));
  if (ranking === undefined && (isGathering(block) || !readsItems) && isAnyPath !== true) orderPaths(order);
  const comparesItems = binder.givesItems && (block.isDistinct || isGathering(block));
  return {
    text,
    placeText: placeTextOf(text, tree),
    isPartOfOrder: isPartOfOrder(tree),
    tree,
    parameterNames: binder.layout.parameterNames,
    parameterSlots: binder.layout.parameterSlots,
    slotCount: binder.layout.slotCount,
    readsItems,
    block,
    expressionCount,
    reader,
    predicate: reader.predicate,
    condition,
    filtering: unnested ?? itemQuery(tree),
    lastAccess: text.length <= TEXT_AT_ONCE && isTimeless(binder) ? new LastAccess() : undefined,
    projection: block.projection,
    isGathering: isGathering(block),
    columns: onFirstCall(() => columnPaths(tree, itemNames)),
    touched: comparesItems ? undefined : binder.touched,
    aggregates,
    counted: countedConditions(tree, aggregates, binder),
    callsFunctions,
    drawsLots: binder.calls.volatile > 0,
    // One row needs no order.
    order: isOneRow ? [] : order,
    ranking: isOneRow ? undefined : ranking,
  };
}

/** Memoizes `find`, for a result that not every execution needs. */
function onFirstCall<T>(find: () => T): () => T {
  let found: { readonly value: T } | undefined;
  return () => {
    found ??= { value: find() };
    return found.value;
  };
}

/**
 * The query text, but without WHERE for the rewritten query of a client's ORDER BY. A client that resumes
 * from its own token writes its position into WHERE, and still sends the range's earlier token.
 */
function placeTextOf(text: string, tree: Query): string {
  return isPartOfOrder(tree) ? printQuery({ ...tree, where: undefined }) : text;
}

function isPartOfOrder({ selection, orderBy }: Query): boolean {
  if (orderBy === undefined || selection.kind !== 'list') return false;
  return isOrderedRow(outputNames(selection.items));
}

/** The service publishes this limit. */
const FUNCTION_CALLS_MAX = 10;

/** Checks the limits on a query that calls user-defined functions. */
function* checkFunctionCalls(text: string, tree: Query, block: Block): Steps<void> {
  let count = 0;
  yield* nodeSteps(tree, (node) => {
    if (node.kind !== 'call' || !node.isUserDefined) return;
    count++;
    if (count <= FUNCTION_CALLS_MAX) return;
    const message =
      'The SQL query exceeded the maximum number of user-defined function calls. ' +
      `The allowed limit is ${FUNCTION_CALLS_MAX}.`;
    throw queryError('SC3005', message, { start: 0, end: text.length });
  });
  if (block.inner !== undefined) {
    throw unsupported('a user-defined function beside a query in FROM that groups or is DISTINCT');
  }
}

/** Whether values depend only on parameters and items, and not on time, randomness or container settings. */
function isTimeless({ calls }: Binder): boolean {
  return calls.stable + calls.volatile + calls.userDefined === 0;
}

function compileOrder(text: string, tree: Query, block: Block, binder: Binder): OrderKey[] {
  const { orderBy = [], groupBy, isRanked } = tree;
  // Each score becomes a query of its own, which the client sends: see hybrid-plan.ts.
  if (isRanked) {
    const note = (node: Expression | Collection) => {
      if (node.kind === 'parameter') binder.layout.parameterSlot(node.name);
      if (node.kind === 'call' && node.isUserDefined) binder.calls.userDefined++;
      // Compile it now, so that errors get their locations in this text and not in the rewritten query.
      if (node.kind === 'call' && isScore(node)) finish(expressionSteps(node, binder));
    };
    for (const { expression } of orderBy) forEachPart(expression, note);
    return [];
  }
  const itemNames = itemAliases(tree);
  const joined = new Set(tree.from?.slice(1).map(aliasOf));
  return orderBy.map(({ expression, isDescending, location, computed }) => {
    if (callsAggregate(expression)) throw orderError();
    const stored = isGathering(block) ? columnPathOf(expression, tree) : orderPathOf(expression, itemNames);
    const path = computed === undefined ? stored : [computed];
    const isOfGroups = groupBy !== undefined && binder.isInGroupKey(expression);
    if (groupBy !== undefined && !isOfGroups && path !== undefined) {
      const property = text.slice(location.start, location.end);
      const message =
        `Property reference '${property}' is invalid in the ORDER BY clause because it is not contained in ` +
        'either an aggregate function or the GROUP BY clause.';
      throw queryError('SC2103', message, location);
    }
    const steps = () => expressionSteps(expression, binder);
    const evaluate = finish(isOfGroups ? binder.inGroup(steps) : steps());
    return {
      evaluate: computed === undefined ? evaluate : finiteOnly(evaluate),
      path,
      isComputed: computed !== undefined,
      isDescending,
      isDistance: path === undefined && orderBy.length === 1 && isDistanceOfItem(expression, itemNames),
      isCorrelated: pathOf(expression, joined) !== undefined,
    };
  });
}

/** The block that reads the items, and its tree: found by descending through blocking subqueries in FROM. */
function readerOf(tree: Query, block: Block): { reader: Block; readerTree: Query } {
  const collection = tree.from?.[0]?.collection;
  if (block.inner === undefined || collection?.kind !== 'subquery')
    return { reader: block, readerTree: tree };
  return readerOf(collection.query, block.inner.block);
}

/**
 * The index condition of `reader`, which is `tree` or a subquery of it. The binder is in the scope of `tree`.
 */
function* conditionOf(
  tree: Query,
  reader: Query,
  unnested: Query | undefined,
  binder: Binder,
): Steps<Condition | undefined> {
  const filtering = unnested ?? itemQuery(reader);
  const { where } = filtering;
  if (filtering === tree) return where && (yield* conditionOn(where, tree, binder));
  const narrowed = where && (yield* conditionWithin(filtering, where, binder));
  if (filtering === reader) return narrowed;
  if (narrowed?.kind === 'opaque') return narrowed;
  // The condition is not exact: the query may filter the rows further.
  if (narrowed !== undefined) return { kind: 'opaque', narrowed };
  return itemQuery(reader) === reader ? undefined : { kind: 'opaque' };
}

/** The index condition of a subquery in FROM, whose aliases need a scope of their own. */
function* conditionWithin(query: Query, where: Expression, binder: Binder): Steps<Condition> {
  const { result } = yield* binder.nested(function* () {
    for (const name of itemAliases(query)) binder.declare(name, ITEM_SLOT, { start: 0, end: 0 });
    return yield* conditionOn(where, query, binder);
  });
  return result;
}

const NOTHING_COUNTED: ReadonlyMap<AggregateCall, Condition> = new Map();

function countedConditions(
  tree: Query,
  aggregates: readonly AggregateCall[],
  binder: Binder,
): ReadonlyMap<AggregateCall, Condition> {
  const calls = aggregates.filter(({ aggregate }) => aggregate.name === 'COUNTIF');
  if (calls.length === 0) return NOTHING_COUNTED;
  const names = itemPathNames(itemAliases(tree));
  return new Map(calls.map((call) => [call, findCondition(call.expression, names, binder)]));
}

/** The condition that an item must satisfy for any of its rows to satisfy `where`. */
function* conditionOn(where: Expression, { from = [] }: Query, binder: Binder): Steps<Condition> {
  const [first] = from;
  const ofItem = itemPathNames(itemAliases({ from }));
  if (
    first === undefined ||
    first.collection.kind === 'subquery' ||
    (from.length === 1 && isWholeItem(first))
  )
    return yield* conditionSteps(where, ofItem, binder);
  // The first name in FROM is the container, whatever its spelling.
  const names = namesWithin(from, itemPathNames([...ofItem.keys(), first.collection.root]));
  const isOfItem = names.size === ofItem.size || !(yield* mentionSteps(where, names, ofItem));
  if (isOfItem) return yield* conditionSteps(where, ofItem, binder);
  // The index only narrows the items: each joined row must still be tested.
  return { kind: 'opaque', narrowed: yield* conditionSteps(where, names, binder) };
}

/** Whether the expression mentions a name that is in `names` but not in `others`. */
function* mentionSteps(expression: Expression, names: PathNames, others: PathNames): Steps<boolean> {
  let isMentioned = false;
  yield* partSteps(expression, (node) => {
    const name = node.kind === 'name' ? node.name : node.kind === 'path' ? node.root : undefined;
    if (name !== undefined && names.has(name) && !others.has(name)) isMentioned = true;
  });
  return isMentioned;
}

function refuseUnsupported(tree: Query): void {
  const isScored = tree.isRanked || tree.orderBy?.some(({ expression }) => isScore(expression)) === true;
  if (isScored && tree.groupBy !== undefined) throw unsupported('ORDER BY a score with GROUP BY');
}

/** A frame for one execution, with the parameters in slot order. A missing parameter is undefined. */
export function frameFor(
  compiled: CompiledQuery,
  parameters: QuerySpec['parameters'],
  environment: QueryEnvironment,
  functions = NO_FUNCTIONS,
): Frame {
  const { parameterSlots, slotCount } = compiled;
  // Plain loops, because this runs for every execution.
  const values: Value[] = [];
  for (let i = 0; i < parameterSlots.size; i++) values.push(undefined);
  for (const parameter of parameters) {
    // Throws for an invalid value.
    parameterSize(parameter);
    const slot = parameterSlots.get(parameter.name);
    if (slot !== undefined) values[slot] = parameter.value;
  }
  const slots: Value[] = [];
  for (let i = 0; i < slotCount; i++) slots.push(undefined);
  return {
    slots,
    parameters: values,
    environment,
    functions,
    work: new LongWork(),
  };
}

/** The rows to skip at the start, and the maximum number to return after them. */
export interface Window {
  readonly skip: number;
  /** Infinity without a limit. */
  readonly take: number;
}

/**
 * What TOP, OFFSET and LIMIT ask for. @throws DatabaseError `BadRequest` when a parameter is no usable
 * count.
 */
export function windowOf(compiled: CompiledQuery, frame: Frame): Window {
  const { top, offset, limit } = compiled.tree;
  return {
    skip: countOf(offset, 'OFFSET', compiled, frame) ?? 0,
    take:
      countOf(limit, 'LIMIT', compiled, frame) ??
      countOf(top, 'TOP', compiled, frame) ??
      Number.POSITIVE_INFINITY,
  };
}

function countOf(
  node: CountNode | undefined,
  clause: CountClause,
  compiled: CompiledQuery,
  frame: Frame,
): number | undefined {
  if (node === undefined) return undefined;
  const value =
    node.kind === 'constant' ? node.value : frame.parameters[compiled.parameterNames.indexOf(node.name)];
  if (typeof value === 'number' && Number.isInteger(value) && value >= 0 && value <= COUNT_MAX) return value;
  throw countError(clause, node.location);
}
