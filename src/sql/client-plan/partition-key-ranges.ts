/**
 * Partition pruning: derives from WHERE the ranges of hashed partition keys that can hold a query's rows.
 *
 * Each condition gives a list of partition keys, which may fix only some components. OR joins the lists, AND
 * combines them pairwise, and any condition that is not understood allows all keys. For a container
 * partitioned by `/k`, `c.k IN ('a', 'b') AND c.n > 1` gives two points: the hashes of `a` and `b`.
 */

import { type JsonObject, rounded, StepCounter, type Steps, sortSteps } from '../../base/index.ts';
import {
  effectivePartitionKey,
  isKeyText,
  type KeyComponent,
  type PartitionKeyDefinition,
  partitionKeyRange,
  splitPath,
} from '../../resource/index.ts';
import { isPrimitive, type Value } from '../../scan/index.ts';
import { Binder, type Frame } from '../binder/binder.ts';
import { itemAliases } from '../binder/block.ts';
import type { CompiledQuery } from '../binder/compiled-query.ts';
import { pathOf } from '../binder/document-path.ts';
import { isFalse, isLiteral } from '../binder/literal.ts';
import { compileExpression } from '../eval/evaluate.ts';
import { exactText } from '../eval/like-pattern.ts';
import { LATER } from '../eval/long-work.ts';
import { plainForm } from '../planner/plain-form.ts';
import type { CallNode, Expression, InNode, LikeNode } from '../syntax/syntax.ts';

/** A part of the key space as clients of query plans see it. */
export interface PlanRange extends JsonObject {
  min: string;
  max: string;
  isMinInclusive: boolean;
  isMaxInclusive: boolean;
}

/** Components of the partition key that a row must have, by position. */
type PartialKey = ReadonlyMap<number, KeyComponent>;

/** A union of keys. An empty key matches everything, and an empty list matches nothing. */
type Keys = readonly PartialKey[];

const ALL_KEYS: Keys = [new Map()];
/** Beyond this many keys, the finder falls back to a less selective list. */
const KEYS_MAX = 20_000;
/** The conditions examined between two yields, and the number of them that hashing a key counts as. */
const CONDITIONS_PER_STEP = 1_000;
const STEPS_OF_HASH = 4;

const FULL_RANGE: PlanRange = { min: '', max: 'FF', isMinInclusive: true, isMaxInclusive: false };
/** A point that lies in the first range, where a query without items has its one row. */
export const FIRST_RANGE: PlanRange = { min: '', max: '', isMinInclusive: true, isMaxInclusive: true };

/**
 * The sorted, disjoint ranges that hold the partition keys of all matching rows. Only equalities narrow them,
 * because keys are hashed. Rows outside cannot satisfy the condition; rows inside may or may not.
 */
export function* partitionKeyRanges(
  compiled: CompiledQuery,
  frame: Frame,
  definition: PartitionKeyDefinition,
): Steps<PlanRange[]> {
  const { where } = compiled.filtering;
  if (!compiled.readsItems) return [FIRST_RANGE];
  if (where === undefined) return [FULL_RANGE];
  const finder = new KeyFinder(compiled, frame, definition);
  const ranges: PlanRange[] = [];
  for (const key of yield* finder.findSteps(where)) {
    ranges.push(rangeOf(key, definition));
    finder.steps.add(STEPS_OF_HASH);
    if (finder.steps.isDue()) yield;
  }
  return ranges.length === 0 ? [FIRST_RANGE] : yield* disjointSteps(ranges);
}

export function isSinglePoint(ranges: readonly PlanRange[]): boolean {
  return ranges.length === 1 && ranges[0]?.isMaxInclusive === true;
}

class KeyFinder {
  readonly steps = new StepCounter(CONDITIONS_PER_STEP);
  readonly #aliases: ReadonlySet<string>;
  readonly #binder: Binder;
  readonly #frame: Frame;
  /** Each key component's position, keyed by its path as a JSON array. */
  readonly #components: ReadonlyMap<string, number>;

  constructor(compiled: CompiledQuery, frame: Frame, definition: PartitionKeyDefinition) {
    this.#aliases = itemAliases(compiled.filtering);
    this.#binder = new Binder();
    for (const name of compiled.parameterNames) this.#binder.layout.parameterSlot(name);
    this.#frame = frame;
    this.#components = new Map(
      definition.paths.map((path, index) => [JSON.stringify(splitPath(path)), index]),
    );
  }

  *findSteps(written: Expression): Steps<Keys> {
    const expression = plainForm(written);
    if (expression.kind === 'in' && !isLiteral(expression, 'parameters')) {
      return yield* this.#inSteps(expression);
    }
    if (expression.kind !== 'logical' || isLiteral(expression, 'parameters')) {
      return yield* this.#find(expression);
    }
    const { operator, terms } = expression;
    let keys: Keys | undefined;
    const found: Keys[] = [];
    for (const term of terms) {
      const ofTerm = yield* this.findSteps(term);
      if (operator === 'AND') keys = keys === undefined ? ofTerm : both(keys, ofTerm);
      else found.push(ofTerm);
      this.steps.add();
      if (this.steps.isDue()) yield;
    }
    return keys ?? either(found);
  }

  /** The keys for any expression except AND, OR and IN. */
  *#find(expression: Expression): Steps<Keys> {
    if (isLiteral(expression, 'parameters'))
      return (yield* this.#valueSteps(expression)) === true ? ALL_KEYS : [];
    switch (expression.kind) {
      case 'member':
        return yield* this.#keysOf(expression, () => [true]);
      case 'unary':
        if (expression.operator !== 'NOT') return ALL_KEYS;
        return yield* this.#keysOf(expression.operand, () => [false]);
      case 'binary': {
        const { operator, left, right } = expression;
        if (operator !== '=') return ALL_KEYS;
        if (isLiteral(right, 'parameters')) return yield* this.#keysEqual(left, right);
        if (isLiteral(left, 'parameters')) return yield* this.#keysEqual(right, left);
        return ALL_KEYS;
      }
      case 'call':
        return yield* this.#keysOfCall(expression);
      case 'like': {
        const text = expression.negated ? undefined : yield* this.#onlyTextLike(expression);
        return text === undefined ? ALL_KEYS : yield* this.#keysOf(expression.operand, () => [text]);
      }
      default:
        return ALL_KEYS;
    }
  }

  /** `key IN (…)`, which may have thousands of values. */
  *#inSteps({ operand, items, negated }: InNode): Steps<Keys> {
    if (negated || this.#componentOf(operand) === undefined) return ALL_KEYS;
    const values: Value[] = [];
    for (const item of items) {
      if (!isLiteral(item, 'parameters')) return ALL_KEYS;
      values.push(yield* this.#valueSteps(item));
      this.steps.add();
      if (this.steps.isDue()) yield;
    }
    return yield* this.#keysOf(operand, () => values);
  }

  /** `key = value`, and `ABS(key) = value`. */
  *#keysEqual(expression: Expression, literal: Expression): Steps<Keys> {
    const isMagnitude =
      expression.kind === 'call' && !expression.isUserDefined && expression.name.toUpperCase() === 'ABS';
    const operand = isMagnitude ? expression.operands[0] : expression;
    if (operand === undefined || this.#componentOf(operand) === undefined) return ALL_KEYS;
    const value = yield* this.#valueSteps(literal);
    return yield* this.#keysOf(operand, () => {
      if (!isMagnitude) return [value];
      const magnitude = rounded(value);
      if (typeof magnitude !== 'number' || magnitude < 0) return [];
      return magnitude === 0 ? [0] : [magnitude, -magnitude];
    });
  }

  /** The only string that a pattern without wildcards matches; undefined for other patterns. */
  *#onlyTextLike({ pattern, escape: escapeWith }: LikeNode): Steps<string | undefined> {
    const text = isLiteral(pattern, 'parameters') ? yield* this.#valueSteps(pattern) : undefined;
    return typeof text === 'string' ? exactText(text, escapeWith) : undefined;
  }

  /** `IS_NULL(key)`, `IS_BOOL(key)` and `ARRAY_CONTAINS(array, key)`. */
  *#keysOfCall({ name, isUserDefined, operands }: CallNode): Steps<Keys> {
    const [first, second, isPartial] = operands;
    if (isUserDefined || first === undefined) return ALL_KEYS;
    const named = name.toUpperCase();
    if (named === 'IS_NULL') return yield* this.#keysOf(first, () => [null]);
    if (named === 'IS_BOOL') return yield* this.#keysOf(first, () => [false, true]);
    if (named !== 'ARRAY_CONTAINS' || second === undefined || !isLiteral(first, 'parameters'))
      return ALL_KEYS;
    if (!isFalse(isPartial) || this.#componentOf(second) === undefined) return ALL_KEYS;
    const array = yield* this.#valueSteps(first);
    return yield* this.#keysOf(second, () => (Array.isArray(array) ? array : []));
  }

  *#valueSteps(expression: Expression): Steps<Value> {
    const evaluator = compileExpression(expression, this.#binder);
    const evaluate = () => evaluator(this.#frame);
    const value = this.#frame.work.attempt(evaluate);
    return value === LATER ? yield* this.#frame.work.settled(evaluate) : value;
  }

  #componentOf(expression: Expression): number | undefined {
    const path = pathOf(expression, this.#aliases);
    return path && this.#components.get(JSON.stringify(path));
  }

  /** The keys for which `expression` equals one of the values. Calls `values` only if it is a key path. */
  *#keysOf(expression: Expression, values: () => readonly Value[]): Steps<Keys> {
    const component = this.#componentOf(expression);
    if (component === undefined) return ALL_KEYS;
    const equal = values();
    if (equal.length > KEYS_MAX) return ALL_KEYS;
    const keys: PartialKey[] = [];
    for (const value of equal) {
      this.steps.add();
      if (this.steps.isDue()) yield;
      if (value === undefined) continue;
      // No item has such a key.
      if (typeof value === 'string' && !isKeyText(value)) continue;
      // An item with an array or object at the path is stored under the key "undefined". 0 and -0 are one
      // key, which clients send as 0.
      const key = isPrimitive(value) ? rounded(value) : undefined;
      keys.push(new Map([[component, key === 0 ? 0 : key]]));
    }
    return keys;
  }
}

function either(lists: readonly Keys[]): Keys {
  const keys = lists.flat();
  return keys.some((key) => key.size === 0) || keys.length > KEYS_MAX ? ALL_KEYS : keys;
}

function both(a: Keys, b: Keys): Keys {
  if (a.length * b.length > KEYS_MAX) return a.length < b.length ? a : b;
  return a.flatMap((x) => b.flatMap((y) => merge(x, y)));
}

/** The conjunction of two keys; an empty list if they contradict each other. */
function merge(a: PartialKey, b: PartialKey): PartialKey[] {
  const merged = new Map(a);
  for (const [component, value] of b) {
    if (merged.has(component) && merged.get(component) !== value) return [];
    merged.set(component, value);
  }
  return [merged];
}

function rangeOf(key: PartialKey, definition: PartitionKeyDefinition): PlanRange {
  const prefix: KeyComponent[] = [];
  while (key.has(prefix.length)) prefix.push(key.get(prefix.length));
  if (prefix.length === 0) return FULL_RANGE;
  if (prefix.length === definition.paths.length) {
    const epk = effectivePartitionKey(definition, prefix);
    return { min: epk, max: epk, isMinInclusive: true, isMaxInclusive: true };
  }
  return { ...partitionKeyRange(definition, prefix), isMinInclusive: true, isMaxInclusive: false };
}

/** Sorts the ranges and drops those inside another. Ranges of keys and key prefixes never overlap partly. */
function* disjointSteps(ranges: PlanRange[]): Steps<PlanRange[]> {
  const sorted = yield* sortSteps(ranges, (a, b) => compareText(a.min, b.min) || compareText(b.max, a.max));
  const result: PlanRange[] = [];
  for (const range of sorted) {
    const last = result[result.length - 1];
    const isCovered =
      last !== undefined && (range.min < last.max || (range.min === last.min && range.max === last.max));
    if (!isCovered) result.push(range);
  }
  return result;
}

function compareText(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
