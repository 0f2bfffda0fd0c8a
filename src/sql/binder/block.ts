/**
 * Compiles a query block (one SELECT with its clauses) and its subqueries into closures. A block's input rows
 * come from the item alone, from the item joined with the elements of its arrays (FROM and JOIN), or from the
 * current row of the enclosing query.
 */
import { assert, type Json, type Steps } from '../../base/index.ts';
import { elementOf, memberOf, type Value } from '../../scan/index.ts';
import { isAggregateName } from '../eval/aggregates.ts';
import { rowReader } from '../eval/block-rows.ts';
import type { Block } from '../eval/compiled-block.ts';
import { expressionSteps, type Predicate, predicateSteps } from '../eval/evaluate.ts';
import { projectionSteps } from '../eval/projection.ts';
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
import type { Binder, Evaluator, Frame, GroupKey } from './binder.ts';
import { ITEM_SLOT } from './frame-layout.ts';
import { type TouchedPaths, withPath } from './touched-paths.ts';

/** The minimum cost of producing a row, in the unit of `EFFORT_AT_ONCE`. */
const EFFORT_OF_ROW = 6;
/** The number of expressions that cost one unit of effort. */
const EXPRESSIONS_PER_EFFORT = 4;

function effortOfExpressions(count: number): number {
  return Math.floor(count / EXPRESSIONS_PER_EFFORT);
}

/** Whether the block is blocking: it must read all items before it has any row. */
export function isGathering(block: Block): boolean {
  return block.inner !== undefined || block.grouping !== undefined;
}

/**
 * Compiles a block in the binder's current scope. If `readsItem` is set, the first name in FROM denotes the
 * container, however it is spelled. @throws DatabaseError `BadRequest`.
 */
export function* blockSteps(
  query: Query,
  binder: Binder,
  { readsItem }: { readonly readsItem: boolean },
): Steps<Block> {
  checkValueDepth(query);
  const from = yield* fromSteps(query.from ?? [], binder, readsItem);
  checkSelection(query, binder);
  const { predicate, tested, levels } = yield* binder.within('filter', () =>
    whereSteps(query.where, from, binder),
  );
  const expressionsBefore = binder.steps.total;
  const keys: GroupKey[] = [];
  for (const expression of query.groupBy ?? []) {
    keys.push(binder.addGroupKey(expression, yield* expressionSteps(expression, binder)));
    if (binder.steps.isDue()) yield;
  }
  const selection = () => projectionSteps(query.selection, from.itemNames, from.starSlot, binder);
  const isGrouped = query.groupBy !== undefined || isAggregating(query);
  // `isAggregating` has walked the whole selection, which may be large.
  yield;
  const projection = yield* isGrouped ? binder.inGroup(selection) : selection();
  const site = binder.layout.newSite();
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
    binder.faults.report({ code: 'SC2042', message, location });
  }
  if (groupBy !== undefined) {
    binder.faults.refuse({ code: 'SC2041', message: "'SELECT *' is not allowed with GROUP BY.", location });
  }
}

interface From {
  readonly inner: Block['inner'];
  readonly levels: readonly Omit<Level, 'filter' | 'effort'>[];
  /** For each alias, the index of the level that binds it; absent for aliases bound before all levels. */
  readonly depths: ReadonlyMap<string, number>;
  /** Names that stand for the item itself. */
  readonly itemNames: ReadonlySet<string>;
  /** The slot that `SELECT *` returns. */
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
    // The sources of JOIN may refer to `root` too.
    if (index === 1) declareRoot();
    const isOutermost = readsItem && index === 0;
    const alias = aliasOf(source);
    if (isOutermost && isWholeItem(source)) {
      declare(alias, ITEM_SLOT, source, binder);
      continue;
    }
    const slot = binder.layout.newSlot();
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

/** The explicit alias, or else the last name of the path. */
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
 * The names by which the query's expressions refer to the item: its alias, and `root` unless another source
 * has that name. Empty if the first source is a subquery.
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

/** Compiles a source to a function that gives its values or, if it is a blocking subquery, to its block. */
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
  const site = binder.layout.newSite();
  const reader = rowReader(block);
  const rows = (frame: Frame) => arrayOf(valueOfRows(reader, site, frame, allRows));
  const all = iterates ? (frame: Frame) => elementsOf(rows(frame), frame) : rows;
  // The outermost source reads the item, so it is correlated even though it uses no outer name.
  if (isCorrelated || isOutermost || changingCalls(binder) > changing) return all;
  const slot = binder.layout.newSlot();
  // Cache the rows of an uncorrelated subquery in the frame, which lasts for one execution.
  return (frame) => {
    frame.slots[slot] ??= [...all(frame)] as Json[];
    return arrayOf(frame.slots[slot]);
  };
}

/** Flattens the rows that are arrays. @throws DatabaseError `BadRequest` if that needs too much memory. */
function elementsOf(rows: readonly Value[], { work }: Frame): readonly Value[] {
  // Many rows may share one long array, so check the flattened size. The list lives only until the next one.
  let bytes = 0;
  for (const row of rows) bytes += PLACE_BYTES * arrayOf(row).length;
  work.take(bytes);
  work.release(bytes);
  return rows.flatMap(arrayOf);
}

/** The number of compiled calls whose result may differ between evaluations in one execution. */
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

/** Pushes each term of WHERE down to the first level at which all its aliases are bound. */
function* whereSteps(
  where: Expression | undefined,
  from: From,
  binder: Binder,
): Steps<Pick<Block, 'predicate' | 'tested' | 'levels'>> {
  const terms = where?.kind === 'logical' && where.operator === 'AND' ? where.terms : where ? [where] : [];
  // Index 0 holds the terms that depend on no level.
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

/** The deepest level that the expression may read; -1 for none. */
function depthOf(expression: Expression, depths: ReadonlyMap<string, number>): number {
  let depth = -1;
  if (depths.size === 0) return depth;
  forEachPart(expression, (node) => {
    // A subquery may shadow the name. That is harmless: testing a term later than needed is still correct.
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

/** Compiles a subquery inside an expression. An uncorrelated one is evaluated once per execution. */
export function* subquerySteps(node: SubqueryNode, binder: Binder): Steps<Evaluator> {
  const changing = changingCalls(binder);
  const { result: block, isCorrelated } = yield* binder.nested(() =>
    blockSteps(node.query, binder, { readsItem: false }),
  );
  const site = binder.layout.newSite();
  const reader = rowReader(block);
  const collect = COLLECTORS[node.form];
  const evaluate = (frame: Frame) => valueOfRows(reader, site, frame, collect);
  if (isCorrelated || changingCalls(binder) > changing) return evaluate;
  const slot = binder.layout.newSlot();
  return (frame) => {
    frame.slots[slot] ??= [...oneOrNone(evaluate(frame))] as Json[];
    return elementOf(frame.slots[slot], 0);
  };
}

/** The query that reads the items: the innermost subquery of the first FROM source, or `query` itself. */
export function itemQuery(query: Query): Query {
  const collection = query.from?.[0]?.collection;
  assert(query.kind === 'query', 'only queries have a FROM');
  return collection?.kind === 'subquery' ? itemQuery(collection.query) : query;
}
