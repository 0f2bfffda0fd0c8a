/**
 * Expressions see the numbers of an item as doubles. When a row turns out to hold an integer beyond 2^53,
 * its digits are looked up in the item's text: by its path where the expression shows one, and otherwise by
 * its value.
 */
import {
  childOf,
  doubleOf,
  integerOf,
  isJsonObject,
  type Json,
  mapChildren,
  parseExact,
} from '../../base/index.ts';
import type { Value } from '../../scan/index.ts';
import { type Evaluator, type Frame, ITEM_SLOT } from '../binder/binder.ts';

/** The array or object that a value was read from, and its key there. */
export type Origin = readonly [parent: Value, key: Value];

interface TracedEvaluator extends Evaluator {
  /** Present on paths, which are cheap to evaluate again. */
  origin?: (frame: Frame) => Origin | undefined;
  /** Present on array and object constructors: the evaluator that made a child of `value`. */
  childAt?: (key: string | number, value: Json) => Evaluator | undefined;
}

const LONG_INTEGER = /[:,[]-?\d{16}/;

export function isLongInteger(value: unknown): value is number {
  return typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER;
}

/** Whether a value, whose JSON is `text`, may have lost digits. */
export function mayBeRounded(value: Value, text: string): boolean {
  return typeof value === 'object' ? LONG_INTEGER.test(text) : isLongInteger(value);
}

export function isPath(evaluator: TracedEvaluator): boolean {
  return evaluator.origin !== undefined;
}

export function noteOrigin(frame: Frame, slot: number, origin: Origin): void {
  frame.origins ??= [];
  frame.origins[slot] = origin;
}

/** The evaluator of an alias. */
export function aliasAt(slot: number): Evaluator {
  const evaluate: TracedEvaluator = (frame) => frame.slots[slot];
  evaluate.origin = (frame) => frame.origins?.[slot];
  return evaluate;
}

/** `evaluate` reads the child `key` of `parent`. */
export function asChild(evaluate: TracedEvaluator, parent: Evaluator, key: string | Evaluator): Evaluator {
  if (isPath(parent))
    evaluate.origin = (frame) => [parent(frame), typeof key === 'string' ? key : key(frame)];
  return evaluate;
}

/** `evaluate` builds an array or an object. */
export function asConstructor(
  evaluate: TracedEvaluator,
  childAt: NonNullable<TracedEvaluator['childAt']>,
): Evaluator {
  evaluate.childAt = childAt;
  return evaluate;
}

/** A result of `evaluator` with the digits that the item has, for `stringifyJson`. */
export function withItemDigits(value: Json, evaluator: Evaluator, frame: Frame): Json {
  const { itemText, slots } = frame;
  if (itemText === undefined) return value;
  const item = slots[ITEM_SLOT];
  if (frame.digits === undefined || frame.digits.item !== item) frame.digits = new ItemDigits(item, itemText);
  return frame.digits.restore(value, evaluator, frame);
}

export class ItemDigits {
  readonly item: Value;
  /** The exact form of each array, object and long integer. Integers that share a double map to it. */
  readonly #exact = new Map<Value, Json>();

  /** `item` has the members of `text` that the query reads. */
  constructor(item: Value, text: Buffer) {
    this.item = item;
    this.#pair(item, parseExact(text.toString()));
  }

  #pair(value: Value, exact: Value): void {
    if (exact === undefined) return;
    if (isLongInteger(value)) {
      const isShared = this.#exact.has(value) && integerOf(this.#exact.get(value)) !== integerOf(exact);
      this.#exact.set(value, isShared ? value : exact);
    } else if (Array.isArray(value) || isJsonObject(value)) {
      this.#exact.set(value, exact);
      for (const [key, child] of Array.isArray(value) ? value.entries() : Object.entries(value))
        this.#pair(child, childOf(exact, key));
    }
  }

  restore(value: Json, evaluator: TracedEvaluator | undefined, frame: Frame): Json {
    const [parent, key] = (isLongInteger(value) && evaluator?.origin?.(frame)) || [];
    if (typeof key === 'string' || typeof key === 'number') {
      const exact = childOf(this.#exact.get(parent), key);
      if (exact !== undefined && doubleOf(exact) === value) return exact;
    }
    return (
      this.#exact.get(value) ??
      mapChildren(value, (child, at) => this.restore(child, evaluator?.childAt?.(at, value), frame))
    );
  }
}
