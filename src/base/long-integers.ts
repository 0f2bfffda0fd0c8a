/**
 * Integers of up to 64 bits that a double would print differently. Such a "long" travels as a `bigint` in the
 * place of a `number`. A double stands for the decimal that it prints as, so each integer has one form,
 * and `===`, `Set` and `Map` compare numbers exactly.
 */
import { convertNumbers, mapChildren } from './exact-json.ts';
import { isNested, type Json, type JsonObject, NumberText, stringifyJson } from './json.ts';

const MAGNITUDE_END = 2n ** 64n;
/** A more deeply nested value is assumed to have a long, since the exact parse needs no recursion. */
const DEPTH_MAX = 256;
const LONG_INTEGER = /^-?\d{16,20}$/;

export function isLong(value: unknown): value is bigint {
  return typeof value === 'bigint';
}

export function isNumeric(value: unknown): value is number | bigint {
  return typeof value === 'number' || typeof value === 'bigint';
}

/** Whether longs round to this double, so that it does not identify the original number. */
export function isSharedDouble(value: number): boolean {
  const magnitude = Math.abs(value);
  return magnitude >= 2 ** 53 && magnitude <= 2 ** 64;
}

/** The nearest double of a long; any other value as it is. */
export function rounded<T>(value: T): T | number {
  return typeof value === 'bigint' ? Number(value) : value;
}

/** The canonical form of an integer: a long, or else the nearest double. */
export function numberOfInteger(integer: bigint): number | bigint {
  const double = Number(integer);
  if (Number.isSafeInteger(double) || integer >= MAGNITUDE_END || -integer >= MAGNITUDE_END) return double;
  return String(double) === String(integer) ? double : integer;
}

/** The inverse of `numberOfInteger`; undefined for anything but an integer. */
export function integerOfNumber(value: unknown): bigint | undefined {
  if (typeof value === 'bigint') return value;
  if (typeof value !== 'number' || !Number.isInteger(value)) return undefined;
  return BigInt(isSharedDouble(value) ? String(value) : value);
}

/** The number that a decimal literal spells. */
export function numberOfText(text: string): number | bigint {
  return LONG_INTEGER.test(text) ? numberOfInteger(BigInt(text)) : Number(text);
}

/** Negative, zero or positive for two numbers, each a double or a long. */
export function compareNumeric(a: unknown, b: unknown): number {
  const difference = Number(a) - Number(b);
  if (difference !== 0 || a === b) return difference;
  return Number((integerOfNumber(a) ?? 0n) - (integerOfNumber(b) ?? 0n));
}

/** As `JSON.parse`, with longs. @throws SyntaxError */
export function parseWithLongs(text: string): Json {
  const value = JSON.parse(text) as Json;
  return hasSharedDouble(value, 0) ? convertNumbers(value, text, numberOfText) : value;
}

/** As `JSON.stringify`, with longs. A value without them costs nothing more. */
export function stringifyWithLongs(value: Json | object): string {
  if (isLong(value)) return String(value);
  try {
    return JSON.stringify(value);
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    return stringifyJson(value as Json);
  }
}

function hasSharedDouble(value: Json, depth: number): boolean {
  if (typeof value === 'number') return isSharedDouble(value);
  if (!isNested(value)) return false;
  if (depth === DEPTH_MAX) return true;
  if (Array.isArray(value)) {
    for (const element of value) if (hasSharedDouble(element, depth + 1)) return true;
  } else for (const name in value) if (hasSharedDouble(value[name] as Json, depth + 1)) return true;
  return false;
}

/** A result of `parseExact` as `parseWithLongs` would give it. Each member is converted when it is read. */
export function viewWithLongs(exact: JsonObject): JsonObject {
  const view: JsonObject = {};
  for (const [name, member] of Object.entries(exact)) {
    let converted: Json | undefined;
    const get = (): Json => {
      converted ??= convertTexts(member);
      return converted;
    };
    Object.defineProperty(view, name, { get, enumerable: true });
  }
  return view;
}

function convertTexts(value: Json): Json {
  if (value instanceof NumberText) return numberOfText(value.text);
  return hasNumberText(value) ? mapChildren(value, convertTexts) : value;
}

function hasNumberText(value: Json): boolean {
  if (typeof value !== 'object' || value === null) return false;
  return (
    value instanceof NumberText || (Array.isArray(value) ? value : Object.values(value)).some(hasNumberText)
  );
}
