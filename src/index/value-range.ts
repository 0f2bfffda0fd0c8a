import { compareBytes, type Json, prefixEnd, rounded } from '../base/index.ts';
import { Spellings } from './spellings.ts';
import {
  encodeIndexValue,
  isExact,
  PAYLOAD_MAX,
  stringPayload,
  TAG_ARRAY,
  TAG_END,
  TAG_FALSE,
  TAG_NULL,
  TAG_NUMBER,
  TAG_OBJECT,
  TAG_STRING,
  TAG_TRUE,
  TAG_UNDEFINED,
} from './value-encoding.ts';

/**
 * The encoded values that can satisfy a predicate, as a half-open interval; empty unless `from` < `to`. The
 * bounds also work inside a longer key: `to` sorts after everything that starts with a value below it.
 */
export interface IndexRange {
  readonly from: Buffer;
  /** Exclusive. */
  readonly to: Buffer;
  /** Whether every value in the range satisfies the predicate. If not, the items must be tested. */
  readonly exact: boolean;
}

export type IndexedType = 'undefined' | 'null' | 'boolean' | 'number' | 'string' | 'array' | 'object';

const TYPE_RANGES: Readonly<Record<IndexedType, IndexRange>> = {
  undefined: tagRange(TAG_UNDEFINED, TAG_UNDEFINED),
  null: tagRange(TAG_NULL, TAG_NULL),
  boolean: tagRange(TAG_FALSE, TAG_TRUE),
  number: tagRange(TAG_NUMBER, TAG_NUMBER),
  string: tagRange(TAG_STRING, TAG_STRING),
  array: tagRange(TAG_ARRAY, TAG_ARRAY),
  object: tagRange(TAG_OBJECT, TAG_OBJECT),
};

function tagRange(first: number, last: number): IndexRange {
  return { from: Buffer.of(first), to: Buffer.of(last + 1), exact: true };
}

const DEFINED: IndexRange = { from: Buffer.of(TAG_NULL), to: Buffer.of(TAG_END), exact: true };
const ALL: IndexRange = { from: Buffer.of(TAG_UNDEFINED), to: Buffer.of(TAG_END), exact: true };
const EMPTY: IndexRange = { from: Buffer.of(TAG_END), to: Buffer.of(TAG_END), exact: true };

/** Values equal to `value`. */
export function equalRange(value: Json | undefined): IndexRange {
  if (Number.isNaN(value)) return EMPTY;
  const from = encodeIndexValue(value);
  return { from, to: after(from), exact: isExact(from) };
}

/** Values of its type above `value`, or equal if `inclusive`; arrays, objects and undefined have no order. */
export function rangeAbove(value: Json | undefined, inclusive: boolean): IndexRange {
  if (!isOrdered(value)) return EMPTY;
  const bound = encodeIndexValue(value);
  const exact = isExact(bound);
  // A truncated or rounded bound shares its encoding with values on both sides of it.
  return { from: inclusive || !exact ? bound : after(bound), to: typeBounds(value).to, exact };
}

/** Values of its type below `value`, or equal if `inclusive`; arrays, objects and undefined have no order. */
export function rangeBelow(value: Json | undefined, inclusive: boolean): IndexRange {
  if (!isOrdered(value)) return EMPTY;
  const bound = encodeIndexValue(value);
  const exact = isExact(bound);
  return { from: typeBounds(value).from, to: inclusive || !exact ? after(bound) : bound, exact };
}

/** Strings that begin with `prefix`. */
export function prefixRange(prefix: string): IndexRange {
  // A trailing high surrogate is encoded together with its low half in a match, so drop it from the prefix.
  const isHalved = prefix.length > 0 && (prefix.charCodeAt(prefix.length - 1) & 0xfc00) === 0xd800;
  const payload = stringPayload(isHalved ? prefix.slice(0, -1) : prefix);
  if (payload === undefined) return equalRange(prefix);
  const from = Buffer.concat([Buffer.of(TAG_STRING), payload]);
  return { from, to: after(from), exact: !isHalved };
}

/** The encoded strings that equal `text` in some case, or start with it; undefined if that is all strings. */
export function spellingsOf(text: string, isWhole: boolean): Spellings | undefined {
  const layout = {
    tag: String.fromCharCode(TAG_STRING),
    bytesMax: PAYLOAD_MAX,
    end: isWhole ? '\0' : undefined,
  };
  return text === '' && !isWhole ? undefined : Spellings.of(text, layout);
}

/**
 * Values of one type. `undefined` is found only where the policy names the path (see `Coverage.explicit`).
 */
export function typeRange(type: IndexedType): IndexRange {
  return TYPE_RANGES[type];
}

/** All defined values, including null. */
export function definedRange(): IndexRange {
  return DEFINED;
}

/** Every entry of a path, for ORDER BY: also `undefined`, which explicit paths have. */
export function allRange(): IndexRange {
  return ALL;
}

/** The intersection of two ranges. It expresses AND only for a path that is not below an array. */
export function intersectRanges(a: IndexRange, b: IndexRange): IndexRange {
  const from = compareBytes(a.from, b.from) > 0 ? a.from : b.from;
  const to = compareBytes(a.to, b.to) < 0 ? a.to : b.to;
  return compareBytes(from, to) < 0 ? { from, to, exact: a.exact && b.exact } : EMPTY;
}

/** Whether no value can satisfy the predicate. */
export function isEmptyRange(range: IndexRange): boolean {
  return compareBytes(range.from, range.to) >= 0;
}

function isOrdered(value: Json | undefined): value is null | boolean | number | string {
  return value === null || (typeof value !== 'object' && value !== undefined && !Number.isNaN(value));
}

function typeBounds(value: null | boolean | number | string): IndexRange {
  return typeRange(value === null ? 'null' : (typeof rounded(value) as 'boolean' | 'number' | 'string'));
}

/** The first key after all that start with `encoded`. One always exists, because no tag is FF. */
function after(encoded: Buffer): Buffer {
  return prefixEnd(encoded) ?? Buffer.of(TAG_END);
}
