/** BSON values in memory. Values are never changed once shared; `undefined` stands for a missing field. */
import { Decimal128 } from './decimal128.ts';

/** A Map keeps the order of integer-like field names, which a plain object does not. */
export type Doc = Map<string, Value>;
/** A `number` is an int32 if it fits one and a double otherwise; a `bigint` is an int64. */
export type Numeric = number | bigint | WholeDouble | Decimal128;
export type Value =
  | null
  | boolean
  | string
  | Numeric
  | Doc
  | Value[]
  | ObjectId
  | DateTime
  | Timestamp
  | Binary
  | Regex
  | BsonSymbol
  | Code
  | ScopedCode
  | DbPointer
  | Marker
  | RawDocument;
export type MaybeValue = Value | undefined;

/** A double whose value would pass for an int32. Make it with `double`. */
export class WholeDouble {
  readonly type = 'double';
  readonly value: number;

  constructor(value: number) {
    this.value = value;
  }
}

/** Twelve bytes as lower-case hex. */
export class ObjectId {
  readonly type = 'objectId';
  readonly hex: string;

  constructor(hex: string) {
    this.hex = hex;
  }
}

/** Seconds and an ordinal. */
export class Timestamp {
  readonly type = 'timestamp';
  readonly t: number;
  readonly i: number;

  constructor(t: number, i: number) {
    this.t = t;
    this.i = i;
  }
}

/** Bytes with a subtype. */
export class Binary {
  readonly type = 'binData';
  readonly bytes: Buffer;
  readonly subtype: number;

  constructor(bytes: Buffer, subtype = 0) {
    this.bytes = bytes;
    this.subtype = subtype;
  }
}

/** A PCRE pattern. */
export class Regex {
  readonly type = 'regex';
  readonly pattern: string;
  readonly flags: string;

  constructor(pattern: string, flags = '') {
    this.pattern = pattern;
    this.flags = flags;
  }
}

/** A deprecated type that compares as a string. */
export class BsonSymbol {
  readonly type = 'symbol';
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** JavaScript source: stored, never run. */
export class Code {
  readonly type = 'javascript';
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** JavaScript source with variables. */
export class ScopedCode {
  readonly type = 'javascriptWithScope';
  readonly text: string;
  readonly scope: Doc;

  constructor(text: string, scope: Doc) {
    this.text = text;
    this.scope = scope;
  }
}

/** A deprecated reference to a document. */
export class DbPointer {
  readonly type = 'dbPointer';
  readonly namespace: string;
  readonly id: ObjectId;

  constructor(namespace: string, id: ObjectId) {
    this.namespace = namespace;
    this.id = id;
  }
}

/** An encoded document that the encoder copies. For replies only. */
export class RawDocument {
  readonly type = 'raw';
  readonly bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }
}

/** Milliseconds since 1970. `exact` is a bigint only where `ms` is rounded. */
export class DateTime {
  readonly type = 'date';
  readonly ms: number;
  readonly exact: number | bigint;

  constructor(ms: number | bigint) {
    this.ms = Math.trunc(Number(ms));
    this.exact = Number.isSafeInteger(this.ms) ? this.ms : BigInt(ms);
  }
}

/** A type with a single value. */
export class Marker {
  readonly type: 'minKey' | 'maxKey' | 'undefined';

  constructor(type: Marker['type']) {
    this.type = type;
  }
}

export const MIN_KEY = new Marker('minKey');
export const MAX_KEY = new Marker('maxKey');
export const UNDEFINED = new Marker('undefined');

/** The numbers of the types, by the names that `$type` uses. */
export const TYPE_CODES = {
  double: 1,
  string: 2,
  object: 3,
  array: 4,
  binData: 5,
  undefined: 6,
  objectId: 7,
  bool: 8,
  date: 9,
  null: 10,
  regex: 11,
  dbPointer: 12,
  javascript: 13,
  symbol: 14,
  javascriptWithScope: 15,
  int: 16,
  timestamp: 17,
  long: 18,
  decimal: 19,
  minKey: -1,
  maxKey: 127,
} as const;

export type TypeName = keyof typeof TYPE_CODES | 'missing';

/** The name that `$type` gives. */
export function typeName(value: MaybeValue): TypeName {
  switch (typeof value) {
    case 'string':
      return 'string';
    case 'number':
      return isInt32(value) ? 'int' : 'double';
    case 'boolean':
      return 'bool';
    case 'bigint':
      return 'long';
    case 'undefined':
      return 'missing';
  }
  if (value === null) return 'null';
  if (Array.isArray(value)) return 'array';
  return isDoc(value) || value.type === 'raw' ? 'object' : value.type;
}

/** The type with a given name or number. */
export function typeNamed(name: MaybeValue): TypeName | undefined {
  const code = wholeNumber(name);
  return Object.entries(TYPE_CODES).find((entry) => entry[0] === name || entry[1] === code)?.[0] as
    | TypeName
    | undefined;
}

export const isInt32 = (value: MaybeValue): boolean =>
  typeof value === 'number' && Object.is(value | 0, value);
export const fitsInt64 = (value: bigint): boolean => BigInt.asIntN(64, value) === value;
export const isDoc = (value: unknown): value is Doc => value instanceof Map;

/** Whether the value is null, missing or BSON's undefined. */
export function isNullish(value: MaybeValue): value is null | undefined {
  return value === null || value === undefined || value === UNDEFINED;
}

/** Whether the value has one of the four numeric types. */
export function isNumeric(value: unknown): value is Numeric {
  return (
    typeof value === 'number' ||
    typeof value === 'bigint' ||
    value instanceof WholeDouble ||
    value instanceof Decimal128
  );
}

/** A number as a BSON double. */
export function double(value: number): number | WholeDouble {
  return isInt32(value) ? new WholeDouble(value) : value;
}

/** The nearest double; NaN for a value that is not numeric. */
export function toNumber(value: MaybeValue): number {
  if (typeof value === 'number') return value;
  if (value instanceof WholeDouble) return value.value;
  return isNumeric(value) ? Number(value) : NaN;
}

/** The value of a number of any type that is whole and in the range of int64; otherwise undefined. */
export function wholeNumber(value: MaybeValue): number | undefined {
  const number = toNumber(value);
  const isInRange = typeof value === 'bigint' || (number >= -(2 ** 63) && number < 2 ** 63);
  return Number.isInteger(number) && isInRange ? number + 0 : undefined;
}

/** False for false, zero, null and missing values. */
export function isTruthy(value: MaybeValue): boolean {
  if (typeof value === 'boolean') return value;
  if (value instanceof Decimal128) return value.special !== undefined || value.coefficient !== 0n;
  return !isNullish(value) && toNumber(value) !== 0;
}

/** What `doc` accepts as a field. */
export type Literal = MaybeValue | readonly Literal[] | { readonly [name: string]: Literal };

/** A document from an object literal; undefined fields are left out. */
export function doc(fields: { readonly [name: string]: Literal } = {}): Doc {
  const result: Doc = new Map();
  for (const name in fields) if (fields[name] !== undefined) result.set(name, fromLiteral(fields[name]));
  return result;
}

function fromLiteral(value: Literal): Value {
  if (typeof value !== 'object' || value === null) return value ?? null;
  if (Array.isArray(value)) return value.map(fromLiteral);
  return Object.getPrototypeOf(value) === Object.prototype
    ? doc(value as Record<string, Literal>)
    : (value as Value);
}

/** The name of the first field; empty for an empty document. */
export const firstName = (document: Doc): string => document.keys().next().value ?? '';

/** Whether a part of a path can name an array element. */
export function isIndex(part: string): boolean {
  return part.charCodeAt(0) <= 57 && /^(0|[1-9]\d*)$/.test(part);
}

/** The value at a path through documents; arrays are not entered. */
export function valueAtPath(root: MaybeValue, parts: readonly string[]): MaybeValue {
  let value = root;
  for (const part of parts) value = isDoc(value) ? value.get(part) : undefined;
  return value;
}

/** A copy with the value at a path set, or removed if undefined. Values in the way become documents. */
export function withPath(root: MaybeValue, parts: readonly string[], value: MaybeValue): Doc {
  const copy: Doc = new Map(isDoc(root) ? root : undefined);
  const name = parts[0] as string;
  if (parts.length > 1) copy.set(name, withPath(copy.get(name), parts.slice(1), value));
  else if (value === undefined) copy.delete(name);
  else copy.set(name, value);
  return copy;
}
