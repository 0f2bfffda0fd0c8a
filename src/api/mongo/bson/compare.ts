import { isHeavy, memberSteps, type Steps } from '../../../base/index.ts';
import { bytesOfText, hasStrays } from '../../../index/index.ts';
import type { Collation } from './collation.ts';
import { compareNumbers, Decimal128 } from './decimal128.ts';
import { encodeDocument } from './encode.ts';
import {
  Binary,
  BsonSymbol,
  Code,
  DateTime,
  DbPointer,
  type Doc,
  doc,
  isDoc,
  isNumeric,
  type MaybeValue,
  type Numeric,
  ObjectId,
  Regex,
  ScopedCode,
  Timestamp,
  type TypeName,
  toNumber,
  typeName,
  type Value,
  WholeDouble,
} from './values.ts';

const RANKS: Readonly<Record<TypeName, number>> = {
  minKey: 0,
  missing: 1,
  undefined: 1,
  null: 2,
  int: 3,
  long: 3,
  double: 3,
  decimal: 3,
  string: 4,
  symbol: 4,
  object: 5,
  array: 6,
  binData: 7,
  objectId: 8,
  bool: 9,
  date: 10,
  timestamp: 11,
  regex: 12,
  dbPointer: 13,
  javascript: 14,
  javascriptWithScope: 15,
  maxKey: 16,
};

/** The place of a value's type class in MongoDB's order. */
export function rankOf(value: MaybeValue): number {
  if (typeof value === 'number') return RANKS.double;
  return typeof value === 'string' ? RANKS.string : RANKS[typeName(value)];
}

const LOW_SURROGATE_MIN = 0xdc00;

/** Compares in the order of UTF-8 bytes, which differs from JavaScript's above U+D7FF. */
export function compareStrings(a: string, b: string): number {
  if (a === b) return 0;
  let at = 0;
  while (a.charCodeAt(at) === b.charCodeAt(at)) at++;
  const left = a.codePointAt(at) ?? -1;
  const right = b.codePointAt(at) ?? -1;
  const mayStray = Math.max(left, right) >= LOW_SURROGATE_MIN && (hasStrays(a) || hasStrays(b));
  return mayStray ? Buffer.compare(bytesOfText(a), bytesOfText(b)) : left - right;
}

const unwrapped = (value: MaybeValue): MaybeValue => {
  if (value instanceof WholeDouble) return value.value;
  return value instanceof BsonSymbol ? value.text : value;
};
const asDecimal = (value: MaybeValue): Decimal128 =>
  value instanceof Decimal128 ? value : Decimal128.exact(value as number | bigint);

/** MongoDB's total order of values: negative, zero or positive. */
export function compareValues(left: MaybeValue, right: MaybeValue, collation?: Collation): number {
  if (typeof left === 'number' && typeof right === 'number') return compareNumbers(left, right);
  const byRank = rankOf(left) - rankOf(right);
  if (byRank !== 0) return byRank;
  const a = unwrapped(left);
  const b = unwrapped(right);
  if (typeof a === 'string')
    return collation ? collation.compare(a, b as string) : compareStrings(a, b as string);
  if (a instanceof Decimal128 || b instanceof Decimal128) return asDecimal(a).compare(asDecimal(b));
  if (typeof a === 'number' || typeof a === 'bigint') return compareNumbers(a, b as number);
  if (a instanceof ObjectId) return compareStrings(a.hex, (b as ObjectId).hex);
  if (a instanceof DateTime) return compareNumbers(a.exact, (b as DateTime).exact);
  if (isDoc(a)) return compareDocs(a, b as Doc, collation);
  if (Array.isArray(a)) return compareArrays(a, b as Value[], collation);
  return compareArrays(componentsOf(a), componentsOf(b));
}

function compareArrays(a: Value[], b: Value[], collation?: Collation): number {
  for (let at = 0; at < a.length && at < b.length; at++) {
    const order = compareValues(a[at], b[at], collation);
    if (order !== 0) return order;
  }
  return a.length - b.length;
}

function compareDocs(a: Doc, b: Doc, collation?: Collation): number {
  const others = b.entries();
  for (const [name, value] of a) {
    const other = others.next().value;
    if (other === undefined) break;
    const order =
      rankOf(value) - rankOf(other[1]) ||
      compareStrings(name, other[0]) ||
      compareValues(value, other[1], collation);
    if (order !== 0) return order;
  }
  return a.size - b.size;
}

/** The components by which values of the less common types compare, most significant first. */
function componentsOf(value: MaybeValue): Value[] {
  if (typeof value === 'boolean') return [Number(value)];
  if (value instanceof Binary) return [value.bytes.length, value.subtype, value.bytes.toString('hex')];
  if (value instanceof Timestamp) return [value.t, value.i];
  if (value instanceof Regex) return [value.pattern, value.flags];
  if (value instanceof Code) return [value.text];
  if (value instanceof ScopedCode) return [value.text, value.scope];
  return value instanceof DbPointer ? [value.namespace.length, value.namespace, value.id] : [];
}

/** A text that two values share exactly if they compare equal. Item ids are made from it: keep it stable. */
export function keyOf(given: MaybeValue, collation?: Collation): string {
  const value = unwrapped(given);
  if (typeof value === 'string') {
    const text = collation ? collation.representative(value) : value;
    return `s${text.length}:${text}`;
  }
  if (isNumeric(value)) return numberKey(value);
  if (value instanceof ObjectId) return `o${value.hex}`;
  if (value instanceof DateTime) return `t${value.exact}`;
  // The general case below gives the same text, more slowly. Every retryable write has a binary session id.
  if (value instanceof Binary) {
    const { bytes, subtype } = value;
    return `r${rankOf(value)}[${bytes.length},${subtype},s${2 * bytes.length}:${bytes.toString('hex')}]`;
  }
  if (Array.isArray(value)) return `[${value.map((element) => keyOf(element, collation))}]`;
  if (isDoc(value))
    return `{${[...value].map(([name, field]) => `${keyOf(name)}=${keyOf(field, collation)}`)}}`;
  return `r${rankOf(value)}${keyOf(componentsOf(value))}`;
}

function numberKey(value: Numeric): string {
  const nearest = toNumber(value);
  return compareValues(value, nearest) === 0 ? `${nearest}` : `d${asDecimal(value).reduced()}`;
}

/** Whether two values have the same encoding: equal in value, type and field order. */
export function isIdentical(a: MaybeValue, b: MaybeValue): boolean {
  if (Object.is(a, b)) return true;
  if (typeof a !== 'object' || typeName(a) !== typeName(b)) return false;
  // An update shares the members that it has not changed, so these loops seldom descend.
  if (Array.isArray(a) && Array.isArray(b))
    return a.length === b.length && a.every((element, at) => isIdentical(element, b[at]));
  if (isDoc(a) && isDoc(b)) {
    const names = b.keys();
    for (const [name, value] of a)
      if (name !== names.next().value || !isIdentical(value, b.get(name))) return false;
    return a.size === b.size;
  }
  if (a instanceof ObjectId && b instanceof ObjectId) return a.hex === b.hex;
  return encodeDocument(doc({ value: a })).equals(encodeDocument(doc({ value: b })));
}

/** `isIdentical` in steps. */
export function* identicalSteps(a: MaybeValue, b: MaybeValue): Steps<boolean> {
  if (a === b || !isHeavy(a)) return isIdentical(a, b);
  const isAlike = Array.isArray(a)
    ? Array.isArray(b) && a.length === b.length
    : isDoc(a) && isDoc(b) && a.size === b.size;
  if (!isAlike) return false;
  const others: Iterator<[string | number, Value]> = (b as Doc | Value[]).entries();
  let isSame = true;
  const counterpartOf = (name: string): Value => {
    const [otherName, other] = others.next().value;
    isSame &&= Array.isArray(b) || name === otherName;
    return other;
  };
  const steps = memberSteps<Value>(
    a as Doc | Value[],
    (member, name) => {
      if (!isIdentical(member, counterpartOf(name))) isSame = false;
    },
    function* (member, name) {
      if (!(yield* identicalSteps(member, counterpartOf(name)))) isSame = false;
    },
  );
  for (const _ of steps) {
    if (!isSame) break;
    yield;
  }
  return isSame;
}
