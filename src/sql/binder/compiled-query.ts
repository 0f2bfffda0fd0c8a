import { finish, finishInTurns, type Steps } from '../../base/index.ts';
import type { Value } from '../../scan/index.ts';
import type { QueryEnvironment } from '../eval/environment.ts';
import { expressionSteps, type Predicate } from '../eval/evaluate.ts';
import { LongWork } from '../eval/long-work.ts';
import { isOrderedRow, outputNames, type Projection } from '../eval/projection.ts';
import { NO_FUNCTIONS } from '../eval/user-functions.ts';
import type { Condition } from '../planner/condition.ts';
import { conditionSteps, findCondition } from '../planner/condition-finder.ts';
import { itemPathNames, namesWithin, type PathNames } from '../planner/element-condition.ts';
import { LastAccess } from '../planner/last-access.ts';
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
import { type CountClause, countError, queryError, unsupported } from '../syntax/syntax-error.ts';
import { type AggregateCall, Binder, type Frame, ITEM_SLOT } from './binder.ts';
import {
  type Block,
  blockSteps,
  isGathering,
  isWholeItem,
  itemAliases,
  itemQuery,
  subquerySteps,
} from './block.ts';
import { type ColumnPaths, columnPaths } from './column-paths.ts';
import { CompiledTexts } from './compiled-texts.ts';
import { pathOf } from './document-path.ts';
import { type OrderKey, orderPathOf, orderPaths } from './order-key.ts';
import { parameterSize } from './parameters.ts';
import { compileRanking, isScore, type Ranking } from './ranking.ts';
import { flattenForOrder } from './subquery-flattening.ts';
import type { TouchedPaths } from './touched-paths.ts';

/** A query made ready to run against any container; immutable, shared by executions. */
export interface CompiledQuery {
  readonly text: string;
  /** What continuations are bound to. */
  readonly placeText: string;
  /** What a client was told to run in each range, to merge their rows into one order. */
  readonly isPartOfOrder: boolean;
  readonly tree: Query;
  readonly parameterNames: readonly string[];
  /** Where the value of each stands in a frame. */
  readonly parameterSlots: ReadonlyMap<string, number>;
  readonly slotCount: number;
  /** False for a query without FROM: it yields one row from nothing. */
  readonly readsItems: boolean;
  /** The query itself, as it makes rows. */
  readonly block: Block;
  /** Expressions and their parts, which may all be evaluated for a row. */
  readonly expressionCount: number;
  /** The one that reads the items: `block`, or a query in its FROM that has to be read to its end first. */
  readonly reader: Block;
  /** What an item alone must satisfy, whatever rows come of it; undefined when that is nothing. */
  readonly predicate: Predicate | undefined;
  /** What of the whole condition an index could answer. */
  readonly condition: Condition | undefined;
  /** What came of the condition last; undefined when it may be something else each time, or is large. */
  readonly lastAccess: LastAccess | undefined;
  readonly projection: Projection;
  /** Rows exist only when all items were read: they are groups, or made of rows that are DISTINCT. */
  readonly isGathering: boolean;
  /** Properties that are all it needs of an item; undefined when it needs more. */
  readonly columns: () => ColumnPaths | undefined;
  /** Properties that are all its expressions look at; undefined when they look at more of an item. */
  readonly touched: TouchedPaths;
  /** Aggregates of the query, without those of its subqueries. */
  readonly aggregates: readonly AggregateCall[];
  /** Of calls of COUNTIF over items: what an index could answer of what they count. */
  readonly counted: ReadonlyMap<AggregateCall, Condition>;
  /** Whether rows need values of user-defined functions. */
  readonly callsFunctions: boolean;
  /** Whether something is another each time it is evaluated. */
  readonly drawsLots: boolean;
  /** Empty when rows come in the order of insertion. */
  readonly order: readonly OrderKey[];
  /** Undefined unless the order is that of a score. */
  readonly ranking: Ranking | undefined;
}

const cache = new CompiledTexts<CompiledQuery>();

/**
 * Parses and compiles, or finds what was compiled before. Of `parameters`, those that name properties become
 * part of the result, which must then run with the same values of them.
 * @throws DatabaseError `BadRequest` for text that is no query, or one that cannot be executed.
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
 * Makes sure that `compileQuery` finds a long text compiled, and lets others run meanwhile; undefined when
 * there is nothing to wait for. Rejects as `compileQuery` throws.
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

/** The same without the cache. */
export function compileTree(text: string, tree: Query): CompiledQuery {
  return finish(compileSteps(text, tree));
}

export function* compileSteps(text: string, parsed: Query): Steps<CompiledQuery> {
  const tree = flattenForOrder(parsed, text);
  refuseUnsupported(tree);
  const binder = new Binder(subquerySteps, text.length > TEXT_AT_ONCE);
  const block = yield* blockSteps(tree, binder, { readsItem: true });
  binder.check();
  const expressionCount = binder.steps.total;
  yield;
  const { reader, readerTree } = readerOf(tree, block);
  const condition = yield* conditionOf(tree, readerTree, binder);
  yield;
  const itemNames = itemAliases(tree);
  const order = compileOrder(text, tree, itemNames, binder);
  const ranking = compileRanking(tree, binder);
  binder.check();
  for (const count of [tree.top, tree.offset, tree.limit]) {
    if (count?.kind === 'parameter') binder.parameterSlot(count.name);
  }
  const { aggregates = [], keys = [] } = block.grouping ?? {};
  yield;
  const callsFunctions = binder.calls.userDefined > 0;
  if (callsFunctions) yield* checkFunctionCalls(text, tree, block);
  const isOneRow = block.grouping !== undefined && keys.length === 0;
  const readsItems = itemQuery(tree).from !== undefined;
  // Nothing will put such rows in order: what is no property of the item must be refused here. For one row,
  // which needs no order, the service also takes properties of what a JOIN names.
  const isAnyPath = isOneRow && tree.orderBy?.every(({ expression }) => pathOf(expression, ANY_NAME));
  if (ranking === undefined && (isGathering(block) || !readsItems) && isAnyPath !== true) orderPaths(order);
  const comparesItems = binder.givesItems && (block.isDistinct || isGathering(block));
  return {
    text,
    placeText: placeTextOf(text, tree),
    isPartOfOrder: isPartOfOrder(tree),
    tree,
    parameterNames: binder.parameterNames,
    parameterSlots: binder.parameterSlots,
    slotCount: binder.slotCount,
    readsItems,
    block,
    expressionCount,
    reader,
    predicate: reader.predicate,
    condition,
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

/** What `find` gives, which is called once at the most: not every execution needs to know. */
function onFirstCall<T>(find: () => T): () => T {
  let found: { readonly value: T } | undefined;
  return () => {
    found ??= { value: find() };
    return found.value;
  };
}

/**
 * The text; but of what a client was told to run for an order, all except the condition: a client that goes
 * on from a token of its own writes there what it knows of the order, and sends the range's token with it.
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

/** Of a query that calls functions of the user's. */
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

/** Whether values depend on parameters and items alone: not on clock, chance or container. */
function isTimeless({ calls }: Binder): boolean {
  return calls.stable + calls.volatile + calls.userDefined === 0;
}

function compileOrder(
  text: string,
  { orderBy = [], groupBy, isRanked }: Query,
  itemNames: ReadonlySet<string>,
  binder: Binder,
): OrderKey[] {
  // Each score becomes a query of its own, which the client sends: see hybrid-plan.ts.
  if (isRanked) {
    const note = (node: Expression | Collection) => {
      if (node.kind === 'parameter') binder.parameterSlot(node.name);
      if (node.kind === 'call' && node.isUserDefined) binder.calls.userDefined++;
      // Its faults are told where they stand in this text, not in that of the other query.
      if (node.kind === 'call' && isScore(node)) finish(expressionSteps(node, binder));
    };
    for (const { expression } of orderBy) forEachPart(expression, note);
    return [];
  }
  return orderBy.map(({ expression, isDescending, location, computed }) => {
    const path = computed === undefined ? orderPathOf(expression, itemNames) : [computed];
    const isOfGroups = groupBy !== undefined && binder.isInGroupKey(expression);
    if (groupBy !== undefined && !isOfGroups && path !== undefined) {
      const property = text.slice(location.start, location.end);
      const message =
        `Property reference '${property}' is invalid in the ORDER BY clause because it is not contained in ` +
        'either an aggregate function or the GROUP BY clause.';
      throw queryError('SC2103', message, location);
    }
    const steps = () => expressionSteps(expression, binder);
    return {
      evaluate: finish(isOfGroups ? binder.inGroup(steps) : steps()),
      path,
      isComputed: computed !== undefined,
      isDescending,
    };
  });
}

/** The query whose FROM does not have to be read to its end before there are rows. */
function readerOf(tree: Query, block: Block): { reader: Block; readerTree: Query } {
  const collection = tree.from?.[0]?.collection;
  if (block.inner === undefined || collection?.kind !== 'subquery')
    return { reader: block, readerTree: tree };
  return readerOf(collection.query, block.inner.block);
}

/** Of `reader`, which is `tree` or within it; the binder knows the names of `tree`. */
function* conditionOf(tree: Query, reader: Query, binder: Binder): Steps<Condition | undefined> {
  const innermost = itemQuery(reader);
  const { where } = innermost;
  if (innermost === tree) return where && (yield* conditionOn(where, tree, binder));
  const narrowed = where && (yield* conditionWithin(innermost, where, binder));
  if (innermost === reader) return narrowed;
  // Its rows go through the conditions of the queries around it, too.
  return narrowed === undefined ? { kind: 'opaque' } : { kind: 'opaque', narrowed };
}

/** The names of a query in FROM mean nothing outside it, or something else. */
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

/** What a condition on rows demands of their item. */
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
  // Rows are looked at one by one, whatever is known of their items.
  return { kind: 'opaque', narrowed: yield* conditionSteps(where, names, binder) };
}

/** Whether an expression says one of the names that is none of the others. */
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

/**
 * A frame for one execution, with the parameters in the compiled order; one that was not given is
 * undefined.
 */
export function frameFor(
  compiled: CompiledQuery,
  parameters: QuerySpec['parameters'],
  environment: QueryEnvironment,
  functions = NO_FUNCTIONS,
): Frame {
  const { parameterSlots, slotCount } = compiled;
  // By loops: this is done for each execution.
  const values: Value[] = [];
  for (let i = 0; i < parameterSlots.size; i++) values.push(undefined);
  for (const parameter of parameters) {
    // Refuses a value that cannot be one.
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

/** Rows to leave out at the start, and the most to give after them. */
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
  throw countError(clause, value, node.location);
}
