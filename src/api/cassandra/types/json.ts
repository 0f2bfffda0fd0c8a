/** The JSON forms of `SELECT JSON`, `INSERT JSON`, `toJson` and `fromJson`. */
import { LosslessNumber, parse } from 'lossless-json';
import { convertNumbers, type Json } from '../../../base/index.ts';
import { refuse } from '../errors.ts';
import { type CqlType, isNumeric, isSequence, partOf } from './cql-type.ts';
import { collectionOf, type Entry, formatValue, isNow, parseValue } from './values.ts';

/** The library builds a string character by character, which takes 32 bytes of memory for each. */
const LIBRARY_CHARACTERS_MAX = 1 << 20;

/** As in Cassandra, NaN and the infinities become null. With `isExact` they become strings. */
export function toJson(type: CqlType, value: Json = null, isExact = false): string {
  if (value === null) return 'null';
  if (type.scalar !== undefined) {
    const text = formatValue(type, value);
    if (text === '' || !(isNumeric(type) || type.kind === 'boolean')) return JSON.stringify(text);
    if (!/NaN|Infinity/.test(text)) return text;
    return isExact ? `"${text}"` : 'null';
  }
  const parts = value as Json[];
  if (type.udt)
    return toJsonObject(
      type.udt.fields.map((name, index) => ({ name, type: partOf(type, index) })),
      parts,
      isExact,
    );
  if (type.kind !== 'map') {
    const texts = parts.map((part, index) =>
      toJson(partOf(type, isSequence(type) ? 0 : index), part, isExact),
    );
    return `[${texts.join(', ')}]`;
  }
  const members = (parts as Entry[]).map((entry) => {
    const key = toJson(partOf(type, 0), entry.key, isExact);
    const member = toJson(partOf(type, 1), entry.value, isExact);
    return `${key.startsWith('"') ? key : JSON.stringify(key)}: ${member}`;
  });
  return `{${members.join(', ')}}`;
}

/** A row or a user-defined value. Case-sensitive names are quoted inside the member name. */
export function toJsonObject(
  columns: readonly { name: string; type: CqlType }[],
  values: readonly Json[],
  isExact = false,
): string {
  const members = columns.map(
    ({ name, type }, index) => `${JSON.stringify(jsonName(name))}: ${toJson(type, values[index], isExact)}`,
  );
  return `{${members.join(', ')}}`;
}

export function jsonName(name: string): string {
  return name === name.toLowerCase() ? name : `"${name}"`;
}

/** Keeps all digits of numbers. */
export function parseJson(text: string): unknown {
  try {
    const value =
      text.length <= LIBRARY_CHARACTERS_MAX
        ? parse(text)
        : convertNumbers(JSON.parse(text), text, (digits) => Object(new LosslessNumber(digits)));
    // The library would take this member for the object's prototype and lose it.
    if (/[{,]\s*"__proto__"\s*:/.test(text)) refuse('the member name __proto__ is not supported');
    return value;
  } catch (error) {
    return refuse(`Could not decode JSON string: ${(error as Error).message}`);
  }
}

function membersOf(json: unknown): [string, unknown][] {
  if (typeof json !== 'object' || json === null || Object.getPrototypeOf(json) !== Object.prototype)
    refuse('Could not decode JSON string as a map');
  return Object.entries(json);
}

/** The members of a JSON object for the given column or field names; undefined where it has none. */
export function namedMembers(json: unknown, names: readonly string[]): unknown[] {
  const fold = (name: string) => (/^".*"$/s.test(name) ? name.slice(1, -1) : name.toLowerCase());
  const members = new Map(membersOf(json).map(([name, value]) => [fold(name), value]));
  for (const name of members.keys())
    if (!names.includes(name)) refuse(`JSON values map contains unrecognized column: ${name}`);
  return names.map((name) => members.get(name));
}

/** Converts a result of `parseJson`. Every type also accepts its value as a string. */
export function fromJson(type: CqlType, json: unknown, nowMs: number): Json {
  if (json === null || json === undefined) return null;
  if (typeof json === 'string' && isNow(type, json)) return nowMs;
  if (type.scalar !== undefined) {
    const isNumber = json instanceof LosslessNumber && (isNumeric(type) || type.kind === 'timestamp');
    const fits =
      isNumber || typeof json === 'string' || (typeof json === 'boolean' && type.kind === 'boolean');
    return fits ? parseValue(type, String(json)) : refuse(`Error decoding JSON value: expected ${type.kind}`);
  }
  const parsed = typeof json === 'string' ? parseJson(json) : json;
  const part = (index: number, value: unknown) => fromJson(partOf(type, index), value, nowMs);
  if (type.kind === 'map')
    return collectionOf(
      type,
      membersOf(parsed).map(([key, value]) => ({ key: part(0, key), value: part(1, value) })),
    );
  const parts = type.udt ? namedMembers(parsed, type.udt.fields) : parsed;
  if (!Array.isArray(parts)) refuse('Error decoding JSON value: expected a list');
  if (isSequence(type))
    return collectionOf(
      type,
      parts.map((value) => part(0, value)),
    );
  if (parts.length !== type.parts.length) refuse(`Expected a tuple of ${type.parts.length} items`);
  return parts.map((value, index) => part(index, value));
}
