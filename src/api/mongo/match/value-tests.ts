/** The query operators that test one value at a time. */
import {
  Binary,
  BsonSymbol,
  type Collation,
  compareValues,
  fail,
  firstName,
  isDoc,
  isNullish,
  isNumeric,
  keyOf,
  MAX_KEY,
  type MaybeValue,
  MIN_KEY,
  Regex,
  rankOf,
  show,
  toNumber,
  typeName,
  typeNamed,
  UNDEFINED,
  unsupported,
  type Value,
} from '../bson/index.ts';
import {
  allPass,
  compileRegexTest,
  mismatch,
  needArray,
  needInteger,
  needNumber,
  somePass,
  toInt64,
} from '../expression/index.ts';
import type { ValueTest } from './path-walk.ts';

export const isOperatorDoc = (value: MaybeValue): boolean =>
  isDoc(value) && /^\$(?!(ref|id|db)$)/.test(firstName(value));
const isNaNValue = (value: MaybeValue): boolean => isNumeric(value) && Number.isNaN(toNumber(value));

/** A comparison matches only within the operand's type class, and NaN matches only NaN. */
function comparison(operand: Value, accepts: (order: number) => boolean, collation?: Collation): ValueTest {
  if (operand === UNDEFINED) fail('BadValue', 'cannot compare to undefined');
  if (operand === null) return (value) => accepts(0) && isNullish(value);
  if (isNaNValue(operand)) return (value) => accepts(0) && isNaNValue(value);
  if (operand === MIN_KEY || operand === MAX_KEY) return (value) => accepts(compareValues(value, operand));
  const rank = rankOf(operand);
  return (value) =>
    rankOf(value) === rank && accepts(compareValues(value, operand, collation)) && !isNaNValue(value);
}

const equalTo = (operand: Value, collation?: Collation): ValueTest =>
  comparison(operand, (order) => order === 0, collation);

/** The test of `{ field: operand }`: equality, or a search if the operand is a regular expression. */
export function implicitTest(operand: Value, collation?: Collation): ValueTest {
  if (!(operand instanceof Regex)) return equalTo(operand, collation);
  const search = compileRegexTest(operand);
  return (value) => {
    if (typeof value === 'string') return search(value);
    return value instanceof BsonSymbol ? search(value.text) : compareValues(value, operand) === 0;
  };
}

const SORTED_MEMBERS_MAX = 64;

/** Like `keyOf`, but a number that a double holds stands for itself. */
function hashKeyOf(value: Value): string | number {
  if (typeof value === 'number') return value;
  return isNumeric(value) && compareValues(value, toNumber(value)) === 0 ? toNumber(value) : keyOf(value);
}

function textOf(value: Value): string | undefined {
  if (typeof value === 'string') return value;
  return value instanceof BsonSymbol ? value.text : undefined;
}

/** Whether a value equals one of a list: by hashing, or under a collation by binary search. */
export function memberOf(values: Value[], collation?: Collation): ValueTest {
  if (collation === undefined && values.length > SORTED_MEMBERS_MAX) {
    const [ranks, keys, texts] = [new Set<number>(), new Set<string | number>(), new Set<string>()];
    for (const value of values) {
      const text = textOf(value);
      if (text === undefined) keys.add(hashKeyOf(value));
      else texts.add(text);
      ranks.add(rankOf(value));
    }
    return (value) => {
      if (value === undefined || !ranks.has(rankOf(value))) return false;
      const text = textOf(value);
      return text === undefined ? keys.has(hashKeyOf(value)) : texts.has(text);
    };
  }
  const sorted = values.toSorted((a, b) => compareValues(a, b, collation));
  return (value) => {
    const found = sorted[countWhile(sorted, (member) => compareValues(member, value, collation) < 0)];
    return found !== undefined && compareValues(found, value, collation) === 0;
  };
}

/** The length of the prefix of a list for which a condition holds, by binary search. */
export function countWhile<T>(sorted: readonly T[], holds: (member: T) => boolean): number {
  let low = 0;
  for (let high = sorted.length; low < high;) {
    const middle = (low + high) >>> 1;
    if (holds(sorted[middle] as T)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Whether a value has one of the types, given by name or number. */
export function typeTest(operand: Value): ValueTest {
  const names = new Set(
    [operand].flat().flatMap((name) => {
      if (name === 'number') return ['int', 'long', 'double', 'decimal'];
      if (typeof name !== 'string' && !isNumeric(name))
        fail('TypeMismatch', 'type must be represented as a number or a string');
      return typeNamed(name) ?? fail('BadValue', `Unknown type name alias or code: ${show(name)}`);
    }),
  );
  if (names.size === 0) fail('FailedToParse', '$type must match at least one type');
  return (value) => names.has(typeName(value));
}

type TestBuilder = (operand: Value, collation: Collation | undefined, name: string) => ValueTest;

const MASK_BYTES_MAX = 65_536;

/** Reads single bits of binary data, or of a whole number that fits an int64. */
function bitsOf(value: MaybeValue): ((position: number) => boolean) | undefined {
  if (value instanceof Binary)
    return (position) => (((value.bytes[position >> 3] ?? 0) >> (position & 7)) & 1) === 1;
  const whole = isNumeric(value) ? toInt64(value) : undefined;
  if (whole === undefined || compareValues(whole, value) !== 0) return undefined;
  return (position) => ((whole >> BigInt(position)) & 1n) === 1n;
}

function bitPositions(mask: Value, name: string): number[] {
  if (Array.isArray(mask)) return mask.map((position) => needInteger(position, name, 2, 0));
  const isSet = bitsOf(mask);
  if (!isSet || toNumber(mask) < 0)
    mismatch(2, name, 'an array, a non-negative integer or binary data', mask);
  const length = mask instanceof Binary ? mask.bytes.length : 8;
  if (length > MASK_BYTES_MAX) throw unsupported(`A bit mask of more than ${MASK_BYTES_MAX} bytes`);
  return [...Array(8 * length).keys()].filter(isSet);
}

const bitTest =
  (quantifier: typeof allPass, wanted: boolean): TestBuilder =>
  (mask, _, name) => {
    const positions = bitPositions(mask, name);
    return (value) => {
      const isSet = bitsOf(value);
      return isSet !== undefined && quantifier(positions, (position) => isSet(position) === wanted);
    };
  };

const ordering =
  (accepts: (order: number) => boolean): TestBuilder =>
  (operand, collation, name) =>
    operand instanceof Regex
      ? fail('BadValue', `Can't have RegEx as arg to ${name}`)
      : comparison(operand, accepts, collation);

export const VALUE_TESTS: Readonly<Record<string, TestBuilder>> = {
  $eq: equalTo,
  $gt: ordering((order) => order > 0),
  $gte: ordering((order) => order >= 0),
  $lt: ordering((order) => order < 0),
  $lte: ordering((order) => order <= 0),
  $in: (operand, collation, name) => {
    const values = needArray(operand, name, 2);
    if (values.some(isOperatorDoc)) fail('BadValue', 'cannot nest $ under $in');
    // Built on first use: a filter that is only checked, or that an index answers, needs none.
    let isMember: ValueTest | undefined;
    const others = values
      .filter((value) => value instanceof Regex || isNullish(value))
      .map((value) => implicitTest(value));
    return (value) => {
      isMember ??= memberOf(values, collation);
      return isMember(value) || (others.length > 0 && somePass(others, (test) => test(value)));
    };
  },
  $type: typeTest,
  $mod: (operand, _, name) => {
    const [divisor, rest, ...extra] = needArray(operand, name, 2).map((value) =>
      toInt64(needNumber(value, name, 2)),
    );
    if (divisor === undefined || rest === undefined || extra.length > 0)
      fail('BadValue', 'malformed mod, needs a divisor and a remainder that fit a long');
    if (divisor === 0n) fail('BadValue', 'divisor cannot be 0');
    return (value) => {
      const whole = isNumeric(value) ? toInt64(value) : undefined;
      return whole !== undefined && whole % divisor === rest;
    };
  },
  $bitsAllSet: bitTest(allPass, true),
  $bitsAnySet: bitTest(somePass, true),
  $bitsAllClear: bitTest(allPass, false),
  $bitsAnyClear: bitTest(somePass, false),
};
