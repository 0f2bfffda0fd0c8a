/** The types of built-in functions, and the helpers with which each family defines its own. */

import { assert, finish, type Steps } from '../../base/index.ts';
import type { Value } from '../../scan/index.ts';
import type { DocumentPath } from '../binder/document-path.ts';
import type { QueryEnvironment } from '../eval/environment.ts';

/**
 * A built-in scalar function. A wrong or missing argument gives undefined, unless its family says otherwise
 * (type checks return false). No value makes it throw, except an unsupported regular expression or date
 * format, and invalid options of VectorDistance.
 */
export type BuiltInFunction = PureFunction | EnvironmentFunction;

interface Description {
  /** Upper case. */
  readonly name: string;
  /** As in `LOG(number[, base])`: brackets mark optional arguments, and `...` any number of further ones. */
  readonly signature: string;
  /** Describes the result, for the reference page. */
  readonly about: string;
  /** Whether the function accepts this number of arguments. */
  readonly accepts: (count: number) => boolean;
  /** The accepted number of arguments, as the error message words it. */
  readonly arity: string;
  /** Set if the function receives 64-bit integers exactly; other functions get the nearest double. */
  readonly takesLongs?: true;
}

/**
 * Its value depends on the arguments alone, so calls with constant arguments are evaluated once per text.
 */
export interface PureFunction extends Description {
  readonly volatility: 'immutable';
  /**
   * Creates the evaluator for one call site. It may cache a prepared argument, such as a pattern or a
   * polygon, for later rows; see `lastPrepared`.
   */
  readonly bind: () => Evaluate;
  /** Creates the long form for one call site. Present if large operands make the function expensive. */
  readonly long?: () => LongForm;
}

export type Evaluate = (...operands: Value[]) => Value;

/** The form of a function that can yield, for large operands. */
export interface LongForm {
  /** Estimates a call's cost, in the unit of `EFFORT_AT_ONCE`. Consulted only if an operand is not small. */
  readonly effort: (...operands: Value[]) => number;
  readonly steps: (...operands: Value[]) => Steps<Value>;
  /** Set if small operands can be expensive too, so that `effort` is always consulted. */
  readonly isAlwaysCounted?: boolean;
}

/** Defines a pure function by its long form alone. For small operands the steps end without yielding. */
export function stepwise(signature: string, about: string, long: LongForm): PureFunction {
  return bound(signature, about, () => long);
}

/** Like `stepwise`, but each call site gets its own long form, which may keep state. */
export function bound(signature: string, about: string, long: () => LongForm): PureFunction {
  const bind = () => {
    const { steps } = long();
    return (...operands: Value[]) => finish(steps(...operands));
  };
  return { ...describe(signature, about), volatility: 'immutable', bind, long };
}

/** Adds a long form to a pure function. */
export function withLong(found: BuiltInFunction, long: LongForm): BuiltInFunction {
  assert(found.volatility === 'immutable', 'only a pure function has a long form');
  return { ...found, long: () => long };
}

/**
 * Adds a cost estimate to a native function that cannot yield. One call is harmless, but thousands in one row
 * must yield between them.
 */
export function withEffort(found: PureFunction, effort: LongForm['effort']): BuiltInFunction {
  const evaluate = found.bind();
  return withLong(found, {
    effort,
    *steps(...operands) {
      yield;
      return evaluate(...operands);
    },
  });
}

/** The total length of the string and array operands. The contents of elements are not counted. */
export function lengthOf(...operands: Value[]): number {
  let length = 0;
  for (const operand of operands) {
    if (typeof operand === 'string' || Array.isArray(operand)) length += operand.length;
  }
  return length;
}

/**
 * Depends on the environment too: `stable` functions give equal values for equal arguments throughout an
 * execution, so an index may be asked for them; `volatile` ones are called for every row.
 */
export interface EnvironmentFunction extends Description {
  readonly volatility: 'stable' | 'volatile';
  readonly bind: (call: CallSite) => EvaluateIn;
  /** Describes an options operand. If it is a literal, it is validated at compile time. */
  readonly options?: OptionsOperand;
}

export interface OptionsOperand {
  readonly place: number;
  /** A sentence that says why the value is invalid; undefined if it is valid. */
  readonly problemOf: (given: Value) => string | undefined;
  /** The error code: see `QueryFault`. */
  readonly code: string;
}

/** What is known about one call at compile time. */
export interface CallSite {
  /** For each operand, the item property that it denotes; undefined for any other expression. */
  readonly paths: readonly (DocumentPath | undefined)[];
}

export interface EvaluateIn {
  (environment: QueryEnvironment, ...operands: Value[]): Value;
  /** Present if large operands make the function expensive. */
  readonly long?: LongFormIn;
}

/** As `LongForm`. */
export interface LongFormIn {
  readonly effort: (environment: QueryEnvironment, ...operands: Value[]) => number;
  readonly steps: (environment: QueryEnvironment, ...operands: Value[]) => Steps<Value>;
}

/** Functions that belong together, under the title they have in the reference page. */
export interface FunctionFamily {
  readonly title: string;
  readonly functions: readonly BuiltInFunction[];
}

export function takingLongs(found: BuiltInFunction): BuiltInFunction {
  return { ...found, takesLongs: true };
}

/** A function of its arguments that needs no preparation. */
export function pure(signature: string, about: string, evaluate: Evaluate): PureFunction {
  return { ...describe(signature, about), volatility: 'immutable', bind: () => evaluate };
}

/** Defines a pure function whose call sites each get their own evaluator. */
export function prepared(signature: string, about: string, bind: () => Evaluate): BuiltInFunction {
  return { ...describe(signature, about), volatility: 'immutable', bind };
}

/** A function of its arguments and of what stays the same throughout an execution. */
export function stable(
  signature: string,
  about: string,
  bind: EnvironmentFunction['bind'],
): EnvironmentFunction {
  return { ...describe(signature, about), volatility: 'stable', bind };
}

/** A function that may return a different value on each call. */
export function volatile(signature: string, about: string, evaluate: EvaluateIn): BuiltInFunction {
  return { ...describe(signature, about), volatility: 'volatile', bind: () => evaluate };
}

function describe(signature: string, about: string): Description {
  const [, name, operands] = /^(_?[A-Z][A-Z0-9_]*)\((.*)\)$/.exec(signature) ?? [];
  assert(name !== undefined && operands !== undefined, `'${signature}' is the signature of a function`);
  const counts = new Set<number>();
  let count = 0;
  let isOpen = false;
  for (const [token] of operands.matchAll(/\.\.\.|\w+|\[/g)) {
    if (token === '[') counts.add(count);
    else if (token === '...') isOpen = true;
    else count++;
  }
  counts.add(count);
  const accepts = (given: number): boolean => counts.has(given) || (isOpen && given >= count);
  const least = Math.min(...counts);
  const arity = isOpen ? `at least ${least}` : least === count ? `${count}` : `${least} to ${count}`;
  return { name, signature, about, accepts, arity };
}

/** Memoizes `prepare` for the latest argument, since nearly every call passes the same one for all rows. */
export function lastPrepared<K extends Value, P>(prepare: (argument: K) => P): (argument: K) => P {
  let lastArgument: K | undefined;
  let last: { readonly prepared: P } | undefined;
  return (argument) => {
    if (last === undefined || argument !== lastArgument) {
      last = { prepared: prepare(argument) };
      lastArgument = argument;
    }
    return last.prepared;
  };
}

/** The longest result of a concatenation or replacement, in UTF-16 units. A longer one is undefined. */
export const TEXT_LENGTH_MAX = 16_777_216;
/** Longest array that a function makes. */
export const ARRAY_LENGTH_MAX = 1_048_576;

/** Joins the strings; undefined if the result is too long, so that a short query cannot exhaust memory. */
export function joined(texts: readonly string[], separator = ''): string | undefined {
  let length = Math.max(0, texts.length - 1) * separator.length;
  for (const text of texts) length += text.length;
  return length > TEXT_LENGTH_MAX ? undefined : texts.join(separator);
}

/** The number of characters that a native copy handles for one unit of effort. */
const COPIED_LIKE_ELEMENT = 64;

/** The effort of copying or comparing strings. */
export function copyingEffort(...texts: Value[]): number {
  return lengthOf(...texts) / COPIED_LIKE_ELEMENT;
}

/** Turns NaN and the infinities, which JSON cannot represent, into undefined. */
export function finite(value: number): number | undefined {
  return Number.isFinite(value) ? value : undefined;
}

export function isWholeNumber(value: Value): value is number {
  return typeof value === 'number' && Number.isInteger(value);
}

/** `anyOf` and `allOf` are three-valued OR and AND: one decisive part wins even if others are undefined. */
export function anyOf(parts: readonly Value[], holds: (part: Value) => Value): Value {
  return combine(parts, holds, true);
}

export function allOf(parts: readonly Value[], holds: (part: Value) => Value): Value {
  return combine(parts, holds, false);
}

function combine(parts: readonly Value[], holds: (part: Value) => Value, decisive: boolean): Value {
  let isKnown = true;
  for (const part of parts) {
    const value = holds(part);
    if (value === decisive) return decisive;
    if (value === undefined) isKnown = false;
  }
  return isKnown ? !decisive : undefined;
}
