/** The template functions that depend only on their arguments. */
import { createHash } from 'node:crypto';
import { isJsonObject, type Json, type JsonObject } from '../../../base/index.ts';
import {
  asArray,
  asBool,
  asInt,
  asObject,
  asString,
  canonical,
  demandSize,
  invalid,
  memberOf,
  UNKNOWN,
} from './values.ts';

type Pure = (args: readonly Json[]) => Json;

const RANGE_MAX = 10_000;
/** Azure documents `guid` as a version 5 UUID in this namespace. */
const GUID_NAMESPACE = Buffer.from('11fb06fb712d4ddd98c7e71bbd588830', 'hex');
const BASE32 = 'abcdefghijklmnopqrstuvwxyz234567';

const lower = (value: Json | undefined) => asString(value).toLowerCase();
const sequence = (value: Json | undefined) => (typeof value === 'string' ? value : asArray(value));
const numbers = (args: readonly Json[]) => args.flat().map(asInt);
const arithmetic =
  (operate: (a: number, b: number) => number): Pure =>
  ([a, b]) => {
    const result = Math.trunc(operate(asInt(a), asInt(b))) + 0;
    if (!Number.isSafeInteger(result)) throw invalid('The result is undefined or too large.');
    return result;
  };

const STRINGS: Record<string, Pure> = {
  format,
  string: ([value]) => textOf(value),
  toLower: ([text]) => lower(text),
  toUpper: ([text]) => asString(text).toUpperCase(),
  trim: ([text]) => asString(text).trim(),
  startsWith: ([text, start]) => lower(text).startsWith(lower(start)),
  endsWith: ([text, end]) => lower(text).endsWith(lower(end)),
  substring([given, from = 0, count]) {
    const [text, start] = [asString(given), asInt(from)];
    const end = count === undefined ? text.length : start + asInt(count);
    if (start < 0 || end < start || end > text.length) throw invalid('The range lies outside the string.');
    return text.slice(start, end);
  },
  replace: ([text, old, replacement]) => joined(asString(text).split(asString(old)), asString(replacement)),
  split([text, delimiters = null]) {
    const all = [delimiters].flat().map(asString);
    if (all.length > 16) throw invalid('There are over 16 delimiters.');
    return all.reduce(
      (parts, one) => (one ? parts.flatMap((part) => part.split(one)) : parts),
      [asString(text)],
    );
  },
  join: ([parts, delimiter]) => joined(asArray(parts).map(textOf), asString(delimiter)),
  padLeft([value, length, padding = ' ']) {
    demandSize(asInt(length));
    return textOf(value).padStart(asInt(length), asString(padding));
  },
  base64: ([text]) => Buffer.from(asString(text)).toString('base64'),
  base64ToString: ([text]) => Buffer.from(asString(text), 'base64').toString(),
  base64ToJson: ([text]) => parseJson(Buffer.from(asString(text), 'base64').toString()),
  json: ([text]) => parseJson(asString(text)),
  uri: ([base, relative]) => new URL(asString(relative), asString(base)).href,
  uriComponent: ([text]) => encodeURIComponent(asString(text)),
  uriComponentToString: ([text]) => decodeURIComponent(asString(text)),
  uniqueString(args) {
    const hash = createHash('sha256').update(args.map(asString).join('-')).digest();
    return [...hash.subarray(0, 13)].map((byte) => BASE32[byte % 32]).join('');
  },
  guid(args) {
    const hash = createHash('sha1').update(GUID_NAMESPACE).update(args.map(asString).join('-')).digest();
    hash.writeUInt8((hash.readUInt8(6) & 0x0f) | 0x50, 6);
    hash.writeUInt8((hash.readUInt8(8) & 0x3f) | 0x80, 8);
    return hash.toString('hex', 0, 16).replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
  },
};

const COLLECTIONS: Record<string, Pure> = {
  array: ([value = null]) => (Array.isArray(value) ? value : [value]),
  createArray: (args) => [...args],
  createObject: (args) =>
    Object.fromEntries(
      args.flatMap((key, at) => (at % 2 === 0 ? [[asString(key), args[at + 1] ?? null]] : [])),
    ),
  concat: (args) => (Array.isArray(args[0]) ? args.flatMap(asArray) : args.map(textOf).join('')),
  length: ([value]) => lengthOf(value),
  empty: ([value]) => lengthOf(value) === 0,
  first: ([value]) => sequence(value).at(0) ?? (value === '' ? '' : null),
  last: ([value]) => sequence(value).at(-1) ?? (value === '' ? '' : null),
  take: ([value, count]) => sequence(value).slice(0, Math.max(0, asInt(count))),
  skip: ([value, count]) => sequence(value).slice(Math.max(0, asInt(count))),
  contains([whole, part]) {
    if (isJsonObject(whole)) return memberOf(whole, textOf(part)) !== undefined;
    if (typeof whole === 'string') return whole.includes(textOf(part));
    return asArray(whole).map(canonical).includes(canonical(part));
  },
  indexOf: ([whole, part]) =>
    Array.isArray(whole) ? whole.map(canonical).indexOf(canonical(part)) : lower(whole).indexOf(lower(part)),
  lastIndexOf: ([whole, part]) =>
    Array.isArray(whole)
      ? whole.map(canonical).lastIndexOf(canonical(part))
      : lower(whole).lastIndexOf(lower(part)),
  union: (args) => (Array.isArray(args[0]) ? distinct(args.flatMap(asArray)) : merged(args.map(asObject))),
  intersection([first, ...others]) {
    const parts = (value?: Json) => (Array.isArray(first) ? asArray(value) : Object.entries(asObject(value)));
    const sets = others.map((other) => new Set(parts(other).map(canonical)));
    const common = distinct(parts(first)).filter((part) => sets.every((set) => set.has(canonical(part))));
    return Array.isArray(first) ? common : Object.fromEntries(common as [string, Json][]);
  },
  shallowMerge: ([all]) => Object.fromEntries(asArray(all).flatMap((one) => Object.entries(asObject(one)))),
  flatten: ([arrays]) => asArray(arrays).flatMap(asArray),
  objectKeys: ([value]) => Object.keys(asObject(value)),
  items: ([value]) =>
    Object.entries(asObject(value))
      .sort(([a], [b]) => compare(a.toLowerCase(), b.toLowerCase()))
      .map(([key, member]) => ({ key, value: member })),
  range([start, count]) {
    if (asInt(count) < 0 || asInt(count) > RANGE_MAX) throw invalid(`The count must be 0 to ${RANGE_MAX}.`);
    return Array.from({ length: asInt(count) }, (_, at) => asInt(start) + at);
  },
  tryGet: ([value = null, ...keys]) =>
    keys.reduce((parent, key) => (parent === UNKNOWN ? parent : (elementOf(parent, key) ?? null)), value),
  coalesce: (args) => args.find((value) => value !== null) ?? null,
};

const LOGIC_AND_NUMBERS: Record<string, Pure> = {
  true: () => true,
  false: () => false,
  null: () => null,
  fail([message]) {
    throw invalid(asString(message));
  },
  not: ([value]) => !asBool(value),
  bool([value]) {
    if (typeof value === 'number') return value !== 0;
    return typeof value === 'string' && /^(true|false)$/i.test(value)
      ? lower(value) === 'true'
      : asBool(value);
  },
  int: ([value]) =>
    asInt(typeof value === 'string' && /^\s*[+-]?\d+\s*$/.test(value) ? Number(value) : value),
  equals: ([a, b]) => canonical(a) === canonical(b),
  less: ([a, b]) => compare(a, b) < 0,
  lessOrEquals: ([a, b]) => compare(a, b) <= 0,
  greater: ([a, b]) => compare(a, b) > 0,
  greaterOrEquals: ([a, b]) => compare(a, b) >= 0,
  add: arithmetic((a, b) => a + b),
  sub: arithmetic((a, b) => a - b),
  mul: arithmetic((a, b) => a * b),
  div: arithmetic((a, b) => a / b),
  mod: arithmetic((a, b) => a % b),
  min: (args) => numbers(args).reduce((a, b) => Math.min(a, b)),
  max: (args) => numbers(args).reduce((a, b) => Math.max(a, b)),
};

const PURE = new Map(
  Object.entries({ ...STRINGS, ...COLLECTIONS, ...LOGIC_AND_NUMBERS }).map(([name, run]) => [
    name.toLowerCase(),
    run,
  ]),
);

/** `name` is in lower case. */
export function pureFunction(name: string): Pure | undefined {
  const run = PURE.get(name);
  if (run === undefined) return undefined;
  return (args) => {
    try {
      return run(args);
    } catch (error) {
      // JavaScript throws these for bad input: an invalid URL, escape or JSON text, or an empty list.
      const isOfInput = [TypeError, URIError, SyntaxError, RangeError].some((kind) => error instanceof kind);
      throw isOfInput ? invalid('The arguments are not valid.') : error;
    }
  };
}

export function elementOf(parent: Json, key: Json): Json | undefined {
  if (Array.isArray(parent)) return typeof key === 'number' ? parent[key] : undefined;
  return memberOf(parent, String(key));
}

function textOf(value: Json | undefined): string {
  if (typeof value === 'boolean') return value ? 'True' : 'False';
  return typeof value === 'string'
    ? value
    : value === null || value === undefined
      ? ''
      : JSON.stringify(value);
}

/** .NET's composite format, with zero padding (`{0:D3}`, `{0:000}`) as the only specifier. */
function format([pattern, ...args]: readonly Json[]): string {
  const texts = args.map(textOf);
  let length = 0;
  return asString(pattern).replaceAll(
    /\{\{|\}\}|\{(\d+)(?::(?:[dD](\d\d?)|(0{1,99})))?\}|[{}]/g,
    (whole, at, width, zeros) => {
      if (whole === '{{' || whole === '}}') return whole.slice(1);
      const text = texts[Number(at)];
      if (text === undefined)
        throw invalid('A placeholder has no argument, or a form other than {0} or {0:D3}.');
      length += text.length;
      demandSize(length);
      return text.padStart(Number(width ?? zeros?.length ?? 0), '0');
    },
  );
}

function joined(parts: readonly string[], delimiter: string): string {
  demandSize((parts.length - 1) * delimiter.length);
  return parts.join(delimiter);
}

/** Azure also takes strings in single quotes. */
function parseJson(text: string): Json {
  const quote = (whole: string, single?: string) => (single === undefined ? whole : JSON.stringify(single));
  return JSON.parse(text.replaceAll(/"[^"\\]*(?:\\.[^"\\]*)*"?|'([^']*)'/gs, quote));
}

function lengthOf(value: Json | undefined): number {
  if (value === null) return 0;
  return isJsonObject(value) ? Object.keys(value).length : sequence(value).length;
}

function compare(a: Json | undefined, b: Json | undefined): number {
  if (typeof a === 'string') return a < asString(b) ? -1 : Number(a !== b);
  return asInt(a) - asInt(b);
}

function distinct(values: readonly Json[]): Json[] {
  return [...new Map(values.map((value) => [canonical(value), value])).values()];
}

/** Later objects win. Nested objects merge, and arrays do not. */
function merged(objects: readonly JsonObject[]): JsonObject {
  const members = new Map<string, Json[]>();
  for (const [name, value] of objects.flatMap((one) => Object.entries(one))) {
    const earlier = members.get(name);
    if (earlier && isJsonObject(earlier[0]) && isJsonObject(value)) earlier.push(value);
    else members.set(name, [value]);
  }
  return Object.fromEntries(
    [...members].map(([name, all]) => [name, all.length > 1 ? merged(all.map(asObject)) : (all[0] ?? null)]),
  );
}
