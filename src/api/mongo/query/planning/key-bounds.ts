/**
 * Translates one operator of a filter into intervals of sort keys, which bound the scan of a sorted index.
 * Every document that satisfies the condition has at least one key in the intervals.
 */
import { mapSteps, type Steps, sortSteps } from '../../../../base/index.ts';
import {
  complementOf,
  intersectionOf,
  KEY_TAGS,
  type KeyIntervals,
  pointOf,
  type SortedIndex,
  SortKeyEncoder,
  TRAITS,
  textAfter,
  unionOf,
} from '../../../../index/index.ts';
import type { KeyInterval } from '../../../../resource/index.ts';
import {
  annotationOf,
  isDoc,
  isTruthy,
  jsonOf,
  Marker,
  Regex,
  rankOf,
  typeName,
  typeNamed,
  type Value,
} from '../../bson/index.ts';
import { literalPrefix, operatorsOf } from './lowering.ts';

export interface KeyBounds {
  readonly intervals: KeyIntervals;
  /** Whether every document with one of the keys satisfies the condition. */
  readonly isExact: boolean;
}

/** The part of an index whose keys are bounded. */
export interface KeyTarget {
  readonly index: SortedIndex;
  /** Whether the index orders strings as the query does. */
  readonly comparesStrings: boolean;
  readonly isMultikey: boolean;
}

/** An operator of a filter. `$_lt`, `$_lte`, `$_gt` and `$_gte` compare whole values, as `$expr` does. */
export interface KeyOperator {
  readonly name: string;
  readonly operand: Value;
}

/** The planner's own operator, whose operand is intervals of sort keys. No filter of a client has it. */
export const WITHIN_KEYS = '$_keys';

/** Null, a missing value and an empty array. */
export const NULL_KEYS: KeyIntervals = [pointOf(KEY_TAGS.undefined), pointOf(KEY_TAGS.null)];
export const bracketOf = (tag: string): KeyInterval => [tag, textAfter(tag)];
/** NaN, the lowest number, has the bare tag as its key. */
const NAN_KEY = KEY_TAGS.number;
const NUMBER_TYPES = ['number', 'int', 'long', 'double', 'decimal'];

const loosely = (...intervals: KeyInterval[]): KeyBounds => ({
  intervals: unionOf(intervals),
  isExact: false,
});

export function sortKeyOf(value: Value, encoder: SortKeyEncoder): string {
  return encoder.keyOf({ value: jsonOf(value), annotation: annotationOf(value) });
}

/** Undefined if the index cannot narrow the condition down. */
export function keysOfCondition({ name, operand }: KeyOperator, target: KeyTarget): KeyBounds | undefined {
  switch (name) {
    case WITHIN_KEYS:
      return { intervals: operand as [string, string][], isExact: false };
    case '$eq':
      return equalTo(operand, target);
    case '$in':
      return Array.isArray(operand) ? anyOf(operand.map((value) => implicitly(value, target))) : undefined;
    case '$ne':
    case '$nin':
      return negated(keysOfCondition({ name: name === '$ne' ? '$eq' : '$in', operand }, target), target);
    case '$not': {
      const [only, other] = operatorsOf(operand);
      if (only === undefined || other !== undefined || !/^\$(eq|in|[gl]te?)$/.test(only[0])) return undefined;
      return negated(keysOfCondition({ name: only[0], operand: only[1] }, target), target);
    }
    case '$exists':
      return isTruthy(operand) ? undefined : loosely(...NULL_KEYS);
    case '$regex':
      return operand instanceof Regex ? matching(operand, target) : undefined;
    case '$type':
      return anyOf([operand].flat().map(ofType));
    case '$mod':
      return loosely(bracketOf(KEY_TAGS.number));
    default:
      return /^\$_?[gl]te?$/.test(name) ? compared(name, operand, target) : undefined;
  }
}

/** The work of encoding one value as a sort key. */
const KEY_WORK = 512;
const SHORT_LIST_MAX = 128;

/** Like `keysOfCondition`, but a long list takes many steps. */
export function* keysOfConditionSteps(
  condition: KeyOperator,
  target: KeyTarget,
): Steps<KeyBounds | undefined> {
  const { name, operand } = condition;
  const isLong = Array.isArray(operand) && operand.length > SHORT_LIST_MAX;
  if (!isLong || (name !== '$in' && name !== '$nin')) return keysOfCondition(condition, target);
  const all: KeyInterval[] = [];
  const exactness = yield* mapSteps(operand, KEY_WORK, (value) => {
    const keys = implicitly(value, target);
    for (const interval of keys?.intervals ?? []) all.push(interval);
    return keys?.isExact;
  });
  if (exactness.includes(undefined)) return undefined;
  // The union of sorted intervals takes one pass.
  const intervals = unionOf(yield* sortSteps(all, (a, b) => (a[0] < b[0] ? -1 : Number(a[0] > b[0]))));
  yield;
  const keys = { intervals, isExact: !exactness.includes(false) };
  return name === '$in' ? keys : negated(keys, target);
}

export function hasString(value: Value): boolean {
  if (isDoc(value) || Array.isArray(value)) return [...value.values()].some(hasString);
  return rankOf(value) === rankOf('');
}

function encoded(
  value: Value,
  { index, comparesStrings }: KeyTarget,
): { key: string; traits: number } | undefined {
  if (!comparesStrings && hasString(value)) return undefined;
  const encoder = new SortKeyEncoder(index.collation);
  const key = sortKeyOf(value, encoder);
  return { key, traits: encoder.traits };
}

function equalTo(value: Value, target: KeyTarget): KeyBounds | undefined {
  if (value === null) return { intervals: NULL_KEYS, isExact: !target.isMultikey };
  const own = encoded(value, target);
  if (own === undefined) return undefined;
  const keys = own.traits & TRAITS.unknown ? loosely(bracketOf(own.key[0] as string)) : undefined;
  const whole = keys ?? { intervals: [pointOf(own.key)], isExact: true };
  if (!Array.isArray(value)) return whole;
  // An equal array has an entry for its first element. Only an array inside an array is a key as a whole.
  const first = equalTo(value[0] ?? null, target);
  return first && loosely(...whole.intervals, ...first.intervals);
}

function implicitly(value: Value, target: KeyTarget): KeyBounds | undefined {
  return value instanceof Regex ? matching(value, target) : equalTo(value, target);
}

function anyOf(terms: readonly (KeyBounds | undefined)[]): KeyBounds | undefined {
  if (!terms.every((term) => term !== undefined)) return undefined;
  const all: KeyInterval[] = [];
  for (const term of terms) for (const interval of term.intervals) all.push(interval);
  const intervals = unionOf(all);
  return { intervals, isExact: terms.every((term) => term.isExact) };
}

/** Arrays without a value at the path have the keys of null, and satisfy every negation. */
function negated(keys: KeyBounds | undefined, { isMultikey }: KeyTarget): KeyBounds | undefined {
  if (keys === undefined) return undefined;
  const others = complementOf(keys.intervals);
  if (!isMultikey) return keys.isExact ? { intervals: others, isExact: true } : undefined;
  return keys.isExact ? loosely(...others, ...NULL_KEYS) : undefined;
}

function compared(name: string, operand: Value, target: KeyTarget): KeyBounds | undefined {
  const [isAbove, isInclusive, isWhole] = [name.includes('g'), name.endsWith('e'), name[1] === '_'];
  if (Array.isArray(operand) || operand instanceof Marker || (isWhole && target.isMultikey)) return undefined;
  const own = encoded(operand, target);
  if (own === undefined) return undefined;
  const { key, traits } = own;
  const bracket = bracketOf(key[0] as string);
  const isOrdered = (traits & (TRAITS.unordered | TRAITS.unknown)) === 0;
  const edge = isOrdered ? key + (isAbove === isInclusive ? '' : '\0') : bracket[isAbove ? 0 : 1];
  const side: KeyInterval = isAbove ? [edge, textAfter(KEY_TAGS.maxKey)] : [KEY_TAGS.minKey, edge];
  // A missing value is below null, yet has its key.
  if (isWhole) return operand === null && !isAbove ? loosely(side, ...NULL_KEYS) : loosely(side);
  if (operand === null || key === NAN_KEY) return isInclusive ? equalTo(operand, target) : anyOf([]);
  const comparable: KeyInterval = bracket[0] === NAN_KEY ? [`${NAN_KEY}\0`, bracket[1]] : bracket;
  return { intervals: intersectionOf([side], [comparable]), isExact: isOrdered };
}

/** A pattern also matches an equal stored pattern. It ignores collations. */
function matching(regex: Regex, { index }: KeyTarget): KeyBounds {
  const prefix = index.collation === undefined ? literalPrefix(regex) : undefined;
  return loosely(
    bracketOf(KEY_TAGS.string + (prefix ?? '')),
    pointOf(sortKeyOf(regex, new SortKeyEncoder())),
  );
}

function ofType(given: Value): KeyBounds | undefined {
  const name = given === 'number' ? given : typeNamed(given);
  if (name === undefined || name === 'array' || name === typeName(undefined)) return undefined;
  const tags: Readonly<Record<string, string>> = { ...KEY_TAGS, symbol: KEY_TAGS.string };
  return loosely(bracketOf(NUMBER_TYPES.includes(name) ? KEY_TAGS.number : (tags[name] as string)));
}

/**
 * Widens the intervals for an index that truncates keys at `bytesMax`. Returns the same array if nothing
 * changes.
 */
export function cutIntervals(intervals: KeyIntervals, bytesMax: number): KeyIntervals {
  const isLong = (bound: string) => bound.length - Number(bound.endsWith('\0')) >= bytesMax;
  if (!intervals.some(([from, to]) => isLong(from) || isLong(to))) return intervals;
  return unionOf(
    intervals.map(([from, to]) => [
      isLong(from) ? from.slice(0, bytesMax) : from,
      isLong(to) ? `${to.slice(0, bytesMax)}\0` : to,
    ]),
  );
}
