/**
 * A query and the queries inside it, as closures. What a SELECT reads are rows: of the item alone, of the
 * item with the elements of its arrays (FROM and JOIN), or of a row of the query around it.
 */
import { assert, type Json, type Steps } from '../../base/index.ts';
import { elementOf, memberOf, type Value } from '../../scan/index.ts';
import { isAggregateName } from '../eval/aggregates.ts';
import { rowReader } from '../eval/block-rows.ts';
import { expressionSteps, type Predicate, predicateSteps } from '../eval/evaluate.ts';
import type { Grouping } from '../eval/grouping.ts';
import { type Projection, projectionSteps } from '../eval/projection.ts';
import { allRows, COLLECTORS, valueOfRows } from '../eval/row-collector.ts';
import { EFFORT_OF_STEP, type Level } from '../eval/row-levels.ts';
import { PLACE_BYTES } from '../execution/query-memory.ts';
import {
  type Collection,
  type Expression,
  forEachPart,
  partsOf,
  type Query,
  type Source,
  type SubqueryNode,
} from '../syntax/syntax.ts';
import { unsupported } from '../syntax/syntax-error.ts';
import { checkValueDepth } from '../syntax/value-depth.ts';
import { type Binder, type Evaluator, type Frame, type GroupKey, ITEM_SLOT } from './binder.ts';
import { type TouchedPaths, withPath } from './touched-paths.ts';

/** A query made ready to read rows. */
export interface Block {
  /** A query in FROM whose rows exist only when all items were read: it groups, or is DISTINCT. */
  readonly inner: { readonly block: Block; readonly slot: number } | undefined;
  /** What of the condition is known before the sources have values; undefined when that is nothing. */
  readonly predicate: Predicate | undefined;
  /** The properties of the item that `predicate` looks at. */
  readonly tested: TouchedPaths;
  /** Sources of FROM, but for the item itself. */
  readonly levels: readonly Level[];
  /** Undefined when each row stays a row. */
  readonly grouping: Grouping | undefined;
  readonly isDistinct: boolean;
  /** Where rows are told apart: see `Binder.newSite`. */
  readonly site: number;
  readonly projection: Projection;
  /** What making a row takes, in the unit of `EFFORT_AT_ONCE`. */
  readonly effort: number;
}

/** What making a row takes at the least, in the unit of effort. */
const EFFORT_OF_ROW = 6;
/** Expressions that take as long as one unit. */
const EXPRESSIONS_PER_EFFORT = 4;

function effortOfExpressions(count: number): number {
  return Math.floor(count / EXPRESSIONS_PER_EFFORT);
}

/** Whether its rows exist only when all items were read. */
export function isGathering(block: Block): boolean {
  return block.inner !== undefined || block.grouping !== undefined;
}

/**
 * Compiles in the binder's present scope. `readsItem`: the first name in FROM is the container, whatever its
 * spelling. @throws DatabaseError `BadRequest`.
 */
export function* blockSteps(
  query: Query,
  binder: Binder,
  { readsItem }: { readonly readsItem: boolean },
): Steps<Block> {
  checkValueDepth(query);
  const from = yield* fromSteps(query.from ?? [], binder, readsItem);
  checkSelection(query, binder);
  const { predicate, tested, levels } = yield* whereSteps(query.where, from, binder);
  const expressionsBefore = binder.steps.total;
  const keys: GroupKey[] = [];
  for (const expression of query.groupBy ?? []) {
    keys.push(binder.addGroupKey(expression, yield* expressionSteps(expression, binder)));
    if (binder.steps.isDue()) yield;
  }
  const selection = () => projectionSteps(query.selection, from.itemNames, from.starSlot, binder);
  const isGrouped = query.groupBy !== undefined || isAggregating(query);
  // All parts of the selection were looked at, however many they are.
  yield;
  const projection = yield* isGrouped ? binder.inGroup(selection) : selection();
  const site = binder.newSite();
  const grouping = isGrouped ? { keys, aggregates: binder.aggregates, site } : undefined;
  const { isDistinct } = query;
  const effort = EFFORT_OF_ROW + effortOfExpressions(binder.steps.total - expressionsBefore);
  return { inner: from.inner, predicate, tested, levels, grouping, isDistinct, site, projection, effort };
}

function checkSelection({ selection, from, groupBy }: Query, binder: Binder): void {
  if (selection.kind !== 'star') return;
  const { location } = selection;
  if (from !== undefined && from.length > 1) {
    const message = "'SELECT *' is only valid with a single input set.";
    binder.report({ code: 'SC2042', message, location });
  }
  if (groupBy !== undefined) {
    binder.refuse({ code: 'SC2041', message: "'SELECT *' is not allowed with GROUP BY.", location });
  }
}

interface From {
  readonly inner: Block['inner'];
  readonly levels: readonly Omit<Level, 'filter' | 'effort'>[];
  /** Place of the level that gives an alias its value; absent for those known before all levels. */
  readonly depths: ReadonlyMap<string, number>;
  /** Names that stand for the item itself. */
  readonly itemNames: ReadonlySet<string>;
  /** What `*` gives. */
  readonly starSlot: number;
}

function* fromSteps(sources: readonly Source[], binder: Binder, readsItem: boolean): Steps<From> {
  const levels: Omit<Level, 'filter' | 'effort'>[] = [];
  const depths = new Map<string, number>();
  let inner: Block['inner'];
  let starSlot = ITEM_SLOT;
  const itemNames = readsItem ? itemAliases({ from: sources }) : new Set<string>();
  const declareRoot = (): void => {
    if (!itemNames.has('root') || binder.isDeclared('root')) return;
    binder.declare('root', ITEM_SLOT, { start: 0, end: 0 });
  };
  for (const [index, source] of sources.entries()) {
    // What is joined may ask for it as well.
    if (index === 1) declareRoot();
    const isOutermost = readsItem && index === 0;
    const alias = aliasOf(source);
    if (isOutermost && isWholeItem(source)) {
      declare(alias, ITEM_SLOT, source, binder);
      continue;
    }
    const slot = binder.newSlot();
    if (index === 0) starSlot = slot;
    const compiled = yield* sourceSteps(source, binder, isOutermost);
    declare(alias, slot, source, binder);
    if (typeof compiled === 'function') {
      if (alias !== undefined) depths.set(alias, levels.length);
      levels.push({ slot, values: compiled });
    } else {
      inner = { block: compiled, slot };
    }
  }
  declareRoot();
  return { inner, levels, depths, itemNames, starSlot };
}

function declare(alias: string | undefined, slot: number, { nameLocation }: Source, binder: Binder): void {
  if (alias !== undefined) binder.declare(alias, slot, nameLocation);
}

/** The name given, else the last one of the path. */
export function aliasOf({ alias, collection }: Source): string | undefined {
  if (alias !== undefined || collection.kind === 'subquery') return alias;
  if (collection.path.length === 0) return collection.root;
  const last = collection.path.at(-1);
  return typeof last === 'string' ? last : undefined;
}

export function isWholeItem({ collection, iterates }: Source): boolean {
  return collection.kind === 'path' && collection.path.length === 0 && !iterates;
}

/**
 * Names by which expressions of the query reach the item itself: its alias, and `root` unless something else
 * has that name. None in a query over a query.
 */
export function itemAliases({ from }: Pick<Query, 'from'>): Set<string> {
  const [first, ...others] = from ?? [];
  if (first === undefined || first.collection.kind === 'subquery') return new Set();
  const names = new Set(['root']);
  for (const source of others) names.delete(aliasOf(source) ?? '');
  const alias = aliasOf(first) ?? '';
  if (isWholeItem(first)) names.add(alias);
  else names.delete(alias);
  return names;
}

/** The values of a source; or the query that it is, when that has to read all items first. */
function* sourceSteps(source: Source, binder: Binder, isOutermost: boolean): Steps<Level['values'] | Block> {
  const { collection, iterates } = source;
  if (collection.kind === 'path') {
    const value = compilePath(collection, binder, isOutermost);
    return iterates ? (frame) => arrayOf(value(frame)) : (frame) => oneOrNone(value(frame));
  }
  const changing = changingCalls(binder);
  const { result: block, isCorrelated } = yield* binder.nested(() =>
    blockSteps(collection.query, binder, { readsItem: isOutermost }),
  );
  if (isOutermost && (isGathering(block) || block.isDistinct)) {
    if (iterates) throw unsupported('IN over a query that groups or is DISTINCT');
    return block;
  }
  const site = binder.newSite();
  const reader = rowReader(block);
  const rows = (frame: Frame) => arrayOf(valueOfRows(reader, site, frame, allRows));
  const all = iterates ? (frame: Frame) => elementsOf(rows(frame), frame) : rows;
  // What reads the item is correlated with it, though no name around it was used.
  if (isCorrelated || isOutermost || changingCalls(binder) > changing) return all;
  const slot = binder.newSlot();
  // Undefined before the first time: frames are made for one execution.
  return (frame) => {
    frame.slots[slot] ??= [...all(frame)] as Json[];
    return arrayOf(frame.slots[slot]);
  };
}

/** The elements of those rows that are arrays. @throws DatabaseError `BadRequest` when they are too many. */
function elementsOf(rows: readonly Value[], { work }: Frame): readonly Value[] {
  // Rows that take nothing may all be one long array. The list is kept only until the next one is made.
  let bytes = 0;
  for (const row of rows) bytes += PLACE_BYTES * arrayOf(row).length;
  work.take(bytes);
  work.release(bytes);
  return rows.flatMap(arrayOf);
}

/** Calls that may give something else when they are evaluated again in the same execution. */
function changingCalls({ calls }: Binder): number {
  return calls.volatile + calls.userDefined;
}

const NO_VALUES: readonly Value[] = [];

function arrayOf(value: Value): readonly Value[] {
  return Array.isArray(value) ? value : NO_VALUES;
}

function oneOrNone(value: Value): readonly Value[] {
  return value === undefined ? NO_VALUES : [value];
}

function compilePath(
  collection: Extract<Collection, { kind: 'path' }>,
  binder: Binder,
  isOutermost: boolean,
): Evaluator {
  const { root, path, location } = collection;
  const slot = isOutermost && !binder.isKnown(root) ? ITEM_SLOT : binder.slotOf(root, location);
  if (slot === ITEM_SLOT) {
    const place = path.findIndex((step) => typeof step !== 'string');
    const names = (place < 0 ? path : path.slice(0, place)) as readonly string[];
    binder.touched = withPath(binder.touched, names);
  }
  return (frame) => {
    let value = frame.slots[slot];
    for (const step of path)
      value = typeof step === 'string' ? memberOf(value, step) : elementOf(value, step);
    return value;
  };
}

/** Terms of the condition are checked as soon as the aliases in them have values. */
function* whereSteps(
  where: Expression | undefined,
  from: From,
  binder: Binder,
): Steps<Pick<Block, 'predicate' | 'tested' | 'levels'>> {
  const terms = where?.kind === 'logical' && where.operator === 'AND' ? where.terms : where ? [where] : [];
  // First those that look at no level.
  const byDepth = [[], ...from.levels.map((): Expression[] => [])];
  for (const term of terms) byDepth[depthOf(term, from.depths) + 1]?.push(term);
  const levels: Level[] = [];
  for (const { slot, values } of from.levels) {
    const before = binder.steps.total;
    const filter = yield* filterSteps(byDepth[levels.length + 1], binder);
    const effort = EFFORT_OF_STEP + effortOfExpressions(binder.steps.total - before);
    levels.push({ slot, values, filter, effort });
  }
  const { touched } = binder;
  binder.touched = [];
  const predicate = yield* filterSteps(byDepth[0], binder);
  const tested: TouchedPaths = binder.touched;
  binder.touched = tested?.reduce(withPath, touched);
  return { predicate, tested, levels };
}

function* filterSteps(terms: readonly Expression[] = [], binder: Binder): Steps<Predicate | undefined> {
  const [only] = terms;
  if (only === undefined) return undefined;
  return yield* predicateSteps(
    terms.length === 1 ? only : { kind: 'logical', operator: 'AND', terms },
    binder,
  );
}

/** The deepest level that the expression may look at. */
function depthOf(expression: Expression, depths: ReadonlyMap<string, number>): number {
  let depth = -1;
  if (depths.size === 0) return depth;
  forEachPart(expression, (node) => {
    // A name of a query inside may be another one's: looking later than needed is never wrong.
    const name = node.kind === 'name' ? node.name : node.kind === 'path' ? node.root : undefined;
    if (name !== undefined) depth = Math.max(depth, depths.get(name) ?? -1);
  });
  return depth;
}

/** Whether the select list calls an aggregate; calls inside subqueries belong to those. */
export function isAggregating({ selection }: Query): boolean {
  switch (selection.kind) {
    case 'star':
      return false;
    case 'value':
      return callsAggregate(selection.expression);
    case 'list':
      return selection.items.some((item) => callsAggregate(item.expression));
  }
}

export function callsAggregate(expression: Expression): boolean {
  if (expression.kind === 'call' && !expression.isUserDefined && isAggregateName(expression.name))
    return true;
  return partsOf(expression).some(callsAggregate);
}

/** The value of a query inside an expression. */
export function* subquerySteps(node: SubqueryNode, binder: Binder): Steps<Evaluator> {
  const changing = changingCalls(binder);
  const { result: block, isCorrelated } = yield* binder.nested(() =>
    blockSteps(node.query, binder, { readsItem: false }),
  );
  const site = binder.newSite();
  const reader = rowReader(block);
  const collect = COLLECTORS[node.form];
  const evaluate = (frame: Frame) => valueOfRows(reader, site, frame, collect);
  if (isCorrelated || changingCalls(binder) > changing) return evaluate;
  const slot = binder.newSlot();
  return (frame) => {
    frame.slots[slot] ??= [...oneOrNone(evaluate(frame))] as Json[];
    return elementOf(frame.slots[slot], 0);
  };
}

/** The query whose rows are items: the innermost of those in FROM, or the query itself. */
export function itemQuery(query: Query): Query {
  const collection = query.from?.[0]?.collection;
  assert(query.kind === 'query', 'only queries have a FROM');
  return collection?.kind === 'subquery' ? itemQuery(collection.query) : query;
}
