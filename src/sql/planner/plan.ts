/**
 * Plans one execution: binds a `Condition` to parameter values and to the container's indexes, and picks an
 * index for ORDER BY.
 *
 * The `Condition` is WHERE as the compiler has analyzed it. The result is an `Access`: a tree of index scans,
 * unions and intersections that finds the candidate items. It is *exact* if every candidate matches, so that
 * WHERE need not be evaluated. A term without an index becomes `UNKNOWN`, which allows all items and is not
 * exact. So if only `a` is indexed, `c.a = 1 AND c.b = 2` becomes an inexact scan of `a`.
 *
 * Functions named `…Steps` are generators, so that planning a very long condition can yield to other
 * requests. `LATER` means that evaluating an operand was too expensive to do at once, and must be done in
 * such steps.
 */

import {
  assert,
  compareBytes,
  finish,
  finishInTurns,
  type Json,
  type JsonObject,
  StepCounter,
  type Steps,
  unreachable,
} from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import {
  ARRAY_ELEMENT,
  allRange,
  type CompositeIndex,
  definedRange,
  type IndexRange,
  orderIn,
  prefixRange,
  rangeAbove,
  rangeBelow,
  spellingsOf,
  typeRange,
} from '../../index/index.ts';
import {
  type Access,
  EVERYTHING,
  equalTo,
  equalToAny,
  equalToManySteps,
  type FilterAccess,
  type IndexCoverage,
  indexedPath,
  intersection,
  NOTHING,
  narrowed,
  POINTS_MIN,
  type ScanAccess,
  scanPath,
  UNKNOWN,
  union,
  unionSteps,
  type Value,
  type ValueRange,
} from '../../scan/index.ts';
import type { Evaluator, Frame } from '../binder/binder.ts';
import type { CompiledQuery } from '../binder/compiled-query.ts';
import { itemWith } from '../binder/document-path.ts';
import { ITEM_SLOT } from '../binder/frame-layout.ts';
import { EXCLUDED_ORDER, type OrderKey, type OrderPath, orderPaths } from '../binder/order-key.ts';
import { LATER, LongWork } from '../eval/long-work.ts';
import { compositePart } from './composite-access.ts';
import {
  type CaselessCondition,
  type Comparison,
  type Condition,
  isConstant,
  type TypeCondition,
  type ValuesCondition,
} from './condition.ts';
import type { Constants } from './last-access.ts';
import { cellsSteps, wordsSteps } from './search-access.ts';

/** The access path that finds the candidate items, for these parameters and indexes. */
export function planAccess(compiled: CompiledQuery, indexes: IndexCoverage, frame: Frame): Access {
  return finish(accessSteps(compiled, indexes, frame));
}

export function* accessSteps(
  { condition, lastAccess }: CompiledQuery,
  indexes: IndexCoverage,
  frame: Frame,
): Steps<Access> {
  if (condition === undefined) return EVERYTHING;
  if (lastAccess === undefined) return yield* bindSteps(condition, bindingTo(indexes, frame));
  const last = lastAccess.find(indexes, frame.parameters);
  if (last !== undefined) return last;
  const binding = bindingTo(indexes, frame);
  const constants = lastAccess.constantsFor(indexes) ?? (yield* constantSteps(condition, binding));
  const again = frame.work.attempt(() => bindAgain(condition, constants, binding));
  const access = again === undefined || again === LATER ? yield* bindSteps(condition, binding) : again;
  lastAccess.keep(access, constants, indexes, frame.parameters);
  return access;
}

/**
 * Binds the terms of an AND that use no parameter. Undefined if `bindAgain` could not use them: there is no
 * AND, it has many terms, or another term is not simple.
 */
function* constantSteps(condition: Condition, binding: Binding): Steps<Constants | undefined> {
  const { terms } = conjunctionOf(condition);
  if (terms === undefined || terms.length > CONDITIONS_PER_STEP) return undefined;
  if (!terms.every((term) => isSimple(term) || isConstant(term))) return undefined;
  const constants: (Access | undefined)[] = [];
  for (const term of terms) constants.push(isConstant(term) ? yield* bindSteps(term, binding) : undefined);
  return constants;
}

/** The terms of the condition if it is an AND, and whether they make up the whole condition. */
function conjunctionOf(condition: Condition): { terms: readonly Condition[] | undefined; isWhole: boolean } {
  const isWhole = condition.kind !== 'opaque';
  const known = isWhole ? condition : condition.narrowed;
  return { terms: known?.kind === 'and' ? known.terms : undefined, isWhole };
}

/**
 * Fast path: reuses the bound constant terms and binds the rest. Undefined unless all the rest are simple.
 * Most queries are bound here, by a plain function, because a generator takes twice as long.
 */
function bindAgain(
  condition: Condition,
  constants: Constants | undefined,
  binding: Binding,
): Access | undefined {
  if (isSimple(condition)) return bindOne(condition, binding);
  const { terms, isWhole } = conjunctionOf(condition);
  if (constants === undefined || terms === undefined) return undefined;
  const bound: Access[] = [];
  for (let i = 0; i < terms.length; i++) {
    const term = terms[i] as Condition;
    const known = constants[i];
    if (known !== undefined) bound.push(known);
    else if (isSimple(term)) bound.push(bindOne(term, binding));
    else return undefined;
  }
  const found = intersection(narrowed(bound));
  return isWhole ? found : intersection([found, UNKNOWN]);
}

/** Like `planAccess`, for a single condition and without the cache. */
export function bindCondition(condition: Condition, indexes: IndexCoverage, frame: Frame): Access {
  return finish(bindSteps(condition, bindingTo(indexes, frame)));
}

/** Like `bindCondition`, but yields within a long condition. */
export async function bindInTurns(
  condition: Condition,
  {
    indexer,
    pause = async () => {},
  }: { readonly indexer: IndexCoverage; readonly pause?: () => Promise<void> },
  frame: Frame,
): Promise<Access> {
  return finishInTurns(bindSteps(condition, bindingTo(indexer, frame)), pause);
}

/** The conditions bound between two yields: a fraction of a millisecond. */
const CONDITIONS_PER_STEP = 64;

/** The indexes and parameters that conditions are bound to. */
interface Binding {
  readonly indexes: IndexCoverage;
  readonly frame: Frame;
  readonly steps: StepCounter;
}

function bindingTo(indexes: IndexCoverage, frame: Frame): Binding {
  return { indexes, frame, steps: new StepCounter(CONDITIONS_PER_STEP) };
}

function* bindSteps(condition: Condition, binding: Binding): Steps<Access> {
  const { steps, frame } = binding;
  steps.add();
  switch (condition.kind) {
    case 'and':
    case 'or': {
      const terms: Access[] = [];
      for (const term of condition.terms) {
        if (isSimple(term)) {
          steps.add();
          const bound = frame.work.attempt(() => bindOne(term, binding));
          terms.push(bound === LATER ? yield* bindOneSteps(term, binding) : bound);
        } else terms.push(yield* bindSteps(term, binding));
        if (steps.isDue()) yield;
      }
      // Combining the terms takes another pass over them.
      steps.add(terms.length);
      if (steps.isDue()) yield;
      return condition.kind === 'and' ? intersection(narrowed(terms)) : yield* unionSteps(terms);
    }
    case 'opaque': {
      if (condition.narrowed === undefined) return UNKNOWN;
      return intersection([yield* bindSteps(condition.narrowed, binding), UNKNOWN]);
    }
    case 'cells':
      return yield* cellsSteps(condition, binding.indexes, binding.frame);
    case 'words':
      return yield* wordsSteps(condition, binding.indexes, binding.frame);
    case 'in':
      if (condition.values.length <= POINTS_MIN) return yield* bindOneSteps(condition, binding);
      return yield* equalToManySteps(condition.path, yield* valueSteps(condition.values, binding), binding);
    case 'among': {
      const { path, array } = condition;
      const elements = yield* frame.work.settled(() => array(frame));
      if (!Array.isArray(elements)) return NOTHING;
      if (elements.length <= POINTS_MIN) return equalToAny(path, elements, binding.indexes);
      return yield* equalToManySteps(path, elements, binding);
    }
    default:
      return yield* bindOneSteps(condition, binding);
  }
}

/** The compared value depends on no row, but may still be expensive to evaluate. */
function bindOneSteps(condition: SimpleCondition, binding: Binding): Steps<Access> {
  return binding.frame.work.settled(() => bindOne(condition, binding));
}

function* valueSteps(evaluators: readonly Evaluator[], { frame, steps }: Binding): Steps<Value[]> {
  const values: Value[] = [];
  for (const evaluator of evaluators) {
    const evaluate = () => evaluator(frame);
    const value = frame.work.attempt(evaluate);
    values.push(value === LATER ? yield* frame.work.settled(evaluate) : value);
    steps.add();
    if (steps.isDue()) yield;
  }
  return values;
}

type SimpleCondition = Exclude<Condition, { kind: 'and' | 'or' | 'opaque' | 'cells' | 'words' | 'among' }>;

/** Whether binding the condition is so cheap that a generator would cost more than the work. */
function isSimple(condition: Condition): condition is SimpleCondition {
  switch (condition.kind) {
    case 'and':
    case 'or':
    case 'opaque':
    case 'cells':
    case 'words':
    case 'among':
      return false;
    case 'in':
      return condition.values.length <= POINTS_MIN;
    default:
      return true;
  }
}

function bindOne(condition: SimpleCondition, binding: Binding): Access {
  const { indexes, frame } = binding;
  switch (condition.kind) {
    case 'fixed':
      return condition.value(frame) === true ? EVERYTHING : NOTHING;
    case 'compare': {
      const { path, operator } = condition;
      const value = condition.value(frame);
      if (operator === '=') return equalTo(path, value, indexes);
      return scanPath(path, comparisonRange(operator, value), indexes, { isPoint: false });
    }
    case 'in': {
      const values = condition.values.map((value) => value(frame));
      return equalToAny(condition.path, values, indexes);
    }
    case 'prefix': {
      const prefix = condition.value(frame);
      if (typeof prefix !== 'string') return NOTHING;
      return scanPath(condition.path, prefixRange(prefix), indexes, { isPoint: false });
    }
    case 'caseless':
      return caselessAccess(condition, binding);
    case 'type':
      return typeAccess(condition, indexes);
    case 'values':
      return valuesAccess(condition, binding);
    default:
      return unreachable(condition);
  }
}

function caselessAccess({ path, value, isWhole }: CaselessCondition, { indexes, frame }: Binding): Access {
  const text = value(frame);
  if (typeof text !== 'string') return NOTHING;
  const spellings = indexes.coverage(path.segments).indexed ? spellingsOf(text, isWhole) : undefined;
  if (spellings === undefined) return UNKNOWN;
  const range = typeRange('string');
  return { kind: 'filter', pathId: path.id, range, holds: () => true, spellings, isExact: false };
}

function typeAccess({ path, type, isNegated }: TypeCondition, indexes: IndexCoverage): Access {
  const range = type === 'defined' ? definedRange() : typeRange(type);
  if (!isNegated) return scanPath(path, range, indexes, { isPoint: type === 'null' });
  const { indexed, explicit } = indexes.coverage(path.segments);
  if (!indexed) return UNKNOWN;
  if (explicit && type === 'defined')
    return scanPath(path, typeRange('undefined'), indexes, { isPoint: true });
  return { kind: 'except', pathId: path.id, range, isExact: true };
}

/** Tests the predicate on each distinct value in the index, once for all items that have it. */
function valuesAccess(condition: ValuesCondition, binding: Binding): Access {
  const { indexes, frame } = binding;
  const { path, property, holds, within } = condition;
  const known = within === undefined ? UNKNOWN : bindOne(within, binding);
  if (known.kind === 'nothing' || !indexes.coverage(path.segments).indexed) return known;
  // Use a separate frame: the execution's own may be in the middle of a row.
  const own: Frame = { ...frame, slots: [...frame.slots], work: new LongWork() };
  // One stand-in item is reused for all values.
  const name = property.at(-1) as string;
  const parent: JsonObject = { [name]: null };
  const item = itemWith(property.slice(0, -1), parent);
  const evaluate = () => holds(own);
  const holdsFor = (value: Json | undefined): boolean | undefined => {
    parent[name] = value ?? null;
    own.slots[ITEM_SLOT] = value === undefined ? {} : item;
    own.work.beginRow();
    own.work.effort = 0;
    try {
      // An expensive test stays undecided here. It is repeated on the item, where evaluation can yield.
      const isHeld = own.work.attempt(evaluate);
      return isHeld === LATER ? undefined : isHeld;
    } catch (error) {
      // Leave it undecided: if a row has this value, evaluating that row throws the error.
      if (error instanceof DatabaseError) return undefined;
      throw error;
    }
  };
  const isForMissing = holdsFor(undefined);
  if (isForMissing === undefined || (isForMissing && within !== undefined)) return UNKNOWN;
  const { from, to } = known.kind === 'scan' || known.kind === 'filter' ? known.range : definedRange();
  const filter: FilterAccess = {
    kind: 'filter',
    pathId: path.id,
    range: { from, to },
    holds: holdsFor,
    spellings: known.kind === 'filter' ? known.spellings : undefined,
    isExact: true,
  };
  if (!isForMissing) return filter;
  // Items that lack the property have no index entry to test.
  const missing = typeAccess({ kind: 'type', path, type: 'defined', isNegated: true }, indexes);
  return union([missing, filter]);
}

/** Undefined if no value can satisfy the comparison. */
function comparisonRange(operator: Exclude<Comparison, '='>, value: Value): IndexRange | undefined {
  if (value === undefined || Number.isNaN(value)) return undefined;
  switch (operator) {
    case '<':
      return rangeBelow(value, false);
    case '<=':
      return rangeBelow(value, true);
    case '>':
      return rangeAbove(value, false);
    case '>=':
      return rangeAbove(value, true);
    default:
      return unreachable(operator);
  }
}

/** How ORDER BY is served. */
export interface OrderPlan {
  readonly key: OrderKey;
  readonly pathId: Buffer;
  /** The entries of the sort property's index that can satisfy the condition. */
  readonly range: ValueRange;
  /** Whether the result may have items that lack the property, and the index has no entries for them. */
  readonly withMissing: boolean;
  /** What remains of the condition when only entries in `range` are read. */
  readonly rest: Access;
  /** Whether the index is still being built, so that the sort values must be read from the items. */
  readonly isComing: boolean;
}

/** The rows are sorted in memory, or read from a composite index that has their order. */
interface SortedPlan {
  readonly kind: 'sorted';
  readonly composite?: CompositeScan;
}

export interface CompositeScan {
  readonly index: CompositeIndex;
  readonly isReverse: boolean;
  /** Entries that can satisfy the condition. */
  readonly range: ValueRange;
  /** Whether all entries in `range` satisfy the condition. */
  readonly isExact: boolean;
}

const SORTED: SortedPlan = { kind: 'sorted' };

/**
 * Chooses how to serve ORDER BY: from one property's index, or by a `SortedPlan`. An order by several
 * properties requires a composite index.
 * @throws DatabaseError `BadRequest` if no index can serve the order; see `orderPaths`.
 */
export function planOrder(
  compiled: CompiledQuery,
  access: Access,
  indexes: IndexCoverage,
): OrderPlan | SortedPlan {
  if (compiled.order[0]?.isDistance) return SORTED;
  const terms = orderPaths(compiled.order);
  const [first, second] = terms;
  assert(first !== undefined, 'only ordered queries have an order to plan');
  if (second === undefined && first.key.isComputed) return planComputedOrder(first.path, indexes);
  if (second === undefined) return planIndexOrder(first, access, indexes);
  const order = terms.map(({ path, key }) => ({ path, isDescending: key.isDescending }));
  for (const index of indexes.composites) {
    const direction = orderIn(index, order);
    if (direction === undefined) continue;
    // Items do not store computed properties, so the composite index has them as undefined.
    if (index.isComing === true || terms.some(({ key }) => key.isComputed)) return SORTED;
    const isReverse = direction === 'reverse';
    const part = compositePart(index, access);
    const termCount = access.kind === 'and' ? access.terms.length : Number(access.kind !== 'everything');
    const isExact = access.isExact && (part?.terms.length ?? 0) === termCount;
    return { kind: 'sorted', composite: { index, isReverse, range: part?.range ?? allRange(), isExact } };
  }
  const message =
    'The order by query does not have a corresponding composite index that it can be served from.';
  throw new DatabaseError('BadRequest', message);
}

/** ORDER BY a computed property needs its explicit path in the indexing policy; wildcards do not cover it. */
function planComputedOrder(path: OrderPath, indexes: IndexCoverage): SortedPlan {
  const { indexed, explicit, isComing } = indexes.coverage(path);
  if (explicit && (indexed || isComing === true)) return SORTED;
  throw excludedOrder(path, indexes);
}

function excludedOrder(path: OrderPath, indexes: IndexCoverage): DatabaseError {
  const sentences = [EXCLUDED_ORDER];
  if (path[0] === '_rid') sentences.push('Primary key order-by is not supported.');
  // Every other mode indexes the id.
  if (!indexes.coverage(['id']).indexed)
    sentences.push(
      "A query has been specified for a document collection with indexing mode 'none'.",
      'Consider adding allow scan header in the request.',
    );
  return new DatabaseError('BadRequest', sentences.join(' '));
}

function planIndexOrder(
  { key, path }: { readonly key: OrderKey; readonly path: OrderPath },
  access: Access,
  indexes: IndexCoverage,
): OrderPlan | SortedPlan {
  const { id, segments } = indexedPath(path);
  const coverage = indexes.coverage(segments);
  const isComing = coverage.isComing === true;
  if (!coverage.indexed && !isComing) {
    throw excludedOrder(path, indexes);
  }
  // The index does not record the position of an element.
  if (path.includes(ARRAY_ELEMENT)) return SORTED;
  const conditions = access.kind === 'and' ? access.terms : [access];
  const own = conditions.find(
    (term): term is ScanAccess => term.kind === 'scan' && compareBytes(term.pathId, id) === 0,
  );
  if (own === undefined) {
    const withMissing = !coverage.explicit && !requiresPath(access, id);
    return { key, pathId: id, range: allRange(), withMissing, rest: access, isComing };
  }
  const others = conditions.filter((term) => term !== own);
  const rest = intersection(access.isExact ? others : [...others, UNKNOWN]);
  return { key, pathId: id, range: own.range, withMissing: false, rest, isComing };
}

/** Whether the access finds only items that have a posting of the path. */
function requiresPath(access: Access, id: Buffer): boolean {
  if (access.kind === 'and') return access.terms.some((term) => requiresPath(term, id));
  if (access.kind === 'or') return access.terms.every((term) => requiresPath(term, id));
  return access.kind !== 'except' && 'pathId' in access && id.equals(access.pathId);
}
