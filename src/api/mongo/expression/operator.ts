/**
 * What all aggregation operators share: their types, builders that compile operands, and checks of operand
 * types.
 */
import {
  type Collation,
  DEPTH_MAX,
  type Doc,
  fail,
  isDoc,
  isNullish,
  isNumeric,
  type MaybeValue,
  type Numeric,
  show,
  type Timestamp,
  typeName,
  type Value,
  wholeNumber,
} from '../bson/index.ts';
import type { ScriptCalls } from '../javascript/script-calls.ts';
import type { Evaluation, Expression } from './evaluation.ts';
import type { Evaluator } from './evaluator.ts';
import { operandCost } from './operator-cost.ts';
import { missingOptionCode, notObjectCode, unknownOptionCode } from './option-codes.ts';

/** What one command gives to its filters and expressions. */
export interface Context {
  readonly nowMs: number;
  random(): number;
  /** Counts the request units of the expressions' work, and the documents that queries have read. */
  readonly tally?: { computed: number; readonly examined: number };
  /** Without it, expressions cannot yield. */
  readonly evaluator?: Evaluator | undefined;
  /** What runs the JavaScript of the operator with that name. Without it, such operators are refused. */
  readonly scripts?: ((operator: string) => ScriptCalls) | undefined;
  /** Set while a collection's validator is checked. */
  readonly isValidator?: boolean;
  readonly clusterTime?: Timestamp | undefined;
  /** The value of `$$USER_ROLES`. */
  readonly userRoles?: (() => Value[]) | undefined;
  /** Returns another timestamp each time. */
  readonly newTimestamp?: (() => Timestamp) | undefined;
  readonly collation?: Collation | undefined;
  /** The values of `let`. */
  readonly variables?: Doc | undefined;
  /** The weights of the collection's text index, by path or `$**`. */
  readonly textFields?: ReadonlyMap<string, number> | undefined;
  /** Whether the documents come from a vector search. */
  readonly hasSearchScore?: boolean;
  /** The `default_language` of the text index. */
  readonly textLanguage?: Value | undefined;
  /** The `language_override` of the text index. */
  readonly textOverride?: Value | undefined;
}

export type { Expression };

/** Holds a variable. A resumed evaluation sets it again, so one cell for each declaration is enough. */
export interface Cell {
  value: MaybeValue;
}

/** What an operator compiles its operands with. */
export interface Scope {
  readonly context: Context;
  /** The evaluation that is running. */
  readonly evaluation: Evaluation;
  compile(spec: MaybeValue): Expression;
  /** An inner scope with one more variable. */
  bind(name: MaybeValue, cell: Cell): Scope;
  /** Counts a computed value against the limits of memory and work, and returns its size. */
  charge(value: MaybeValue): number;
  /** Counts the work of handling this many bytes. */
  spend(bytes: number): void;
}

export type Operator = (spec: Value, scope: Scope, name: string) => Expression;
export type Operators = Readonly<Record<string, Operator>>;
/** Named operands. One that was left out is undefined; one that evaluates to a missing field is null. */
export type Named = Readonly<Record<string, MaybeValue>>;

/** The most that one computed value, or one stage, may hold. */
export const MEMORY_BYTES_MAX = 100 * 1024 * 1024;

/** Refuses a computed value of this size if it is over the limit. */
export function checkValueSize(bytes: number): number {
  if (bytes > MEMORY_BYTES_MAX)
    fail('ExceededMemoryLimit', 'An expression would use more than 100 MiB of memory');
  return bytes;
}

/** Compiles a list of operands; a single operand needs no brackets. */
export function operandsOf(
  spec: Value,
  scope: Scope,
  name: string,
  least = 0,
  most = Infinity,
): Expression[] {
  const specs = Array.isArray(spec) ? spec : [spec];
  if (specs.length < least || specs.length > most) {
    const range = most === Infinity ? `at least ${least}` : `${least} to ${most}`;
    const wanted = least === most ? `exactly ${least}` : range;
    fail(
      least === most ? 16020 : 28667,
      `Expression ${name} takes ${wanted} arguments. ${specs.length} were passed in.`,
    );
  }
  return specs.map((operand) => scope.compile(operand));
}

/** Counts the work that an operator will do on an operand. */
export function metered(operand: Expression, scope: Scope, name: string): Expression {
  const costOf = operandCost(name);
  return (root) => {
    const value = operand(root);
    scope.spend(costOf(value));
    return value;
  };
}

/** An operator that evaluates all of its listed operands. */
export function listed(
  least: number,
  most: number,
  evaluate: (values: MaybeValue[], name: string, scope: Scope) => MaybeValue,
): Operator {
  return (spec, scope, name) => {
    const operands = operandsOf(spec, scope, name, least, most).map((operand) =>
      metered(operand, scope, name),
    );
    return (root) =>
      evaluate(
        operands.map((operand) => operand(root)),
        name,
        scope,
      );
  };
}

/** Like `listed`, but null if any operand is null or missing. */
export function nullable(least: number, most: number, evaluate: Parameters<typeof listed>[2]): Operator {
  return listed(least, most, (values, name, scope) =>
    values.some(isNullish) ? null : evaluate(values, name, scope),
  );
}

/** Checks a document against a signature such as `input as? in`, where `?` marks an optional field. */
export function optionsOf(spec: MaybeValue, name: string, signature: string): Named {
  if (!isDoc(spec))
    fail(notObjectCode(name), `${name} expects an object as its argument, found: ${typeName(spec)}`);
  const fields = signature.match(/\S+/g) ?? [];
  for (const given of spec.keys()) {
    if (!fields.some((field) => field.replace('?', '') === given))
      fail(unknownOptionCode(name), `${name} found an unknown argument: ${given}`);
  }
  for (const field of fields)
    if (!field.endsWith('?') && !spec.has(field))
      fail(missingOptionCode(name, field), `${name} requires '${field}'`);
  return Object.fromEntries(spec);
}

/** Named operands that are returned as the result, so a missing value must not be turned into null. */
const FALLBACKS = new Set(['onNull', 'onError']);

/** An operator that evaluates all of its named operands. */
export function named(
  signature: string,
  evaluate: (values: Named, name: string, scope: Scope) => MaybeValue,
): Operator {
  return (spec, scope, name) => {
    const operands = Object.entries(optionsOf(spec, name, signature)).map(
      ([field, operand]) => [field, metered(scope.compile(operand), scope, name)] as const,
    );
    return (root) => {
      const values: Record<string, MaybeValue> = {};
      for (const [field, operand] of operands) {
        const value = operand(root);
        values[field] = isNullish(value) && !FALLBACKS.has(field) ? null : value;
      }
      return evaluate(values, name, scope);
    };
  };
}

/** Refuses an operand of the wrong type. */
export function mismatch(code: number, name: string, wanted: string, value: MaybeValue): never {
  return fail(
    code,
    `${name} requires ${wanted}, found: ${typeName(value)}${isNullish(value) ? '' : ` ${show(value)}`}`,
  );
}

export const needArray = (value: MaybeValue, name: string, code: number): Value[] =>
  Array.isArray(value) ? value : mismatch(code, name, 'an array', value);
export const needDoc = (value: MaybeValue, name: string, code: number): Doc =>
  isDoc(value) ? value : mismatch(code, name, 'an object', value);
export const needString = (value: MaybeValue, name: string, code: number): string =>
  typeof value === 'string' ? value : mismatch(code, name, 'a string', value);
export const needBoolean = (value: MaybeValue, name: string, code: number): boolean =>
  typeof value === 'boolean' ? value : mismatch(code, name, 'a boolean', value);
export const needNumber = (value: MaybeValue, name: string, code: number): Numeric =>
  isNumeric(value) ? value : mismatch(code, name, 'a number', value);

/** A whole number of any numeric type in a range, by default that of int32. */
export function needInteger(
  value: MaybeValue,
  name: string,
  code: number,
  least = -(2 ** 31),
  most = 2 ** 31 - 1,
): number {
  const number = wholeNumber(value);
  return number !== undefined && number >= least && number <= most
    ? number
    : mismatch(code, name, `an integer from ${least} to ${most}`, value);
}

/** Looks up a name that came from a client. Inherited properties such as `constructor` do not count. */
export function entryOf<T>(table: Readonly<Record<string, T>>, name: string): T | undefined {
  return Object.hasOwn(table, name) ? table[name] : undefined;
}

/** Splits a dotted path, refusing one that is too long. */
export function splitPath(path: string): string[] {
  if (!path.includes('.')) return [path];
  const parts = path.split('.', DEPTH_MAX + 1);
  return parts.length > DEPTH_MAX ? fail('Overflow', 'FieldPath is too long') : parts;
}

/** Splits and checks a field path of the aggregation language. */
export function fieldPath(path: string): string[] {
  if (path === '') fail(40352, 'FieldPath cannot be constructed with empty string');
  if (path.endsWith('.')) fail(40353, "FieldPath must not end with a '.'.");
  const parts = splitPath(path);
  if (parts.includes('')) fail(15998, 'FieldPath field names may not be empty strings.');
  if (parts.some((part) => /^\$(?!(ref|id|db)$)/.test(part)))
    fail(16410, `FieldPath field names may not start with '$': ${path}`);
  return parts;
}
