/** JSON whose numbers keep their digits, for code that parses an item and writes it again. */
import { isJsonObject, type Json, type JsonObject, NumberText } from './json.ts';
import { endOfDecodedString } from './json-text.ts';

/**
 * Matches every number that a double might print differently. It also matches in some strings, but no ISO
 * time.
 */
const DOUBTFUL_NUMBER = /(?:^|[:,[])\s*-?(?:[\d.]{16}|\d+\.\d*0(?![^\s,\]}])|[\d.]+[eE]|0\.0{6})/;
const LONG_INTEGER = /^-?\d{16,20}$/;

/** The number that a JSON literal spells: a `NumberText` unless a double holds it and prints it the same. */
function exactNumber(text: string): Json {
  const value = Number(text);
  if (!Number.isFinite(value) || text === '-0') return value;
  const isPlain = String(value) === text && (Number.isSafeInteger(value) || !LONG_INTEGER.test(text));
  return isPlain ? value : new NumberText(text);
}

/** As `JSON.parse`, with each number as `exactNumber` returns it. @throws SyntaxError */
export function parseExact(text: string): Json {
  const value = JSON.parse(text) as Json;
  return DOUBTFUL_NUMBER.test(text) ? convertNumbers(value, text, exactNumber) : value;
}

/** Replaces each number in `parsed`, the result of `JSON.parse(text)`, by `convert` of its literal. */
export function convertNumbers(parsed: Json, text: string, convert: (literal: string) => Json): Json {
  const root: JsonObject = { value: parsed };
  const quoted = withQuotedNumbers(text, convert);
  // A loop, not recursion, because the depth of the text has not been checked yet.
  const pairs: [JsonObject, JsonObject][] = quoted === text ? [] : [[root, { value: JSON.parse(quoted) }]];
  for (const [parent, twin] of pairs) {
    for (const key of Object.keys(parent)) {
      const [value, spelled] = [parent[key], twin[key]];
      if (typeof value === 'number' && typeof spelled === 'string') parent[key] = convert(spelled);
      else if (typeof value === 'object' && value !== null)
        pairs.push([value as JsonObject, spelled as JsonObject]);
    }
  }
  return root.value as Json;
}

/** Puts quotes around each number for which `convert` does not return a double. */
function withQuotedNumbers(text: string, convert: (literal: string) => Json): string {
  const tokens = /"|-?\d[\d.eE+-]*/g;
  let [quoted, from] = ['', 0];
  for (let found = tokens.exec(text); found !== null; found = tokens.exec(text)) {
    const [token] = found;
    if (token === '"') tokens.lastIndex = endOfDecodedString(text, found.index);
    else if (typeof convert(token) !== 'number') {
      quoted += `${text.slice(from, found.index)}"${token}"`;
      from = tokens.lastIndex;
    }
  }
  return quoted + text.slice(from);
}

/** The nearest double; undefined unless the value is a number. */
export function doubleOf(value: Json | undefined): number | undefined {
  if (value instanceof NumberText) return value.toJSON();
  if (typeof value === 'bigint') return Number(value);
  return typeof value === 'number' ? value : undefined;
}

/** A scalar with its number as the nearest double; undefined for an array or an object. */
export function plainScalar(value: Json | undefined): string | number | boolean | null | undefined {
  if (value === null) return null;
  return typeof value === 'object' || typeof value === 'bigint' ? doubleOf(value) : value;
}

/** The integer that a number is written as; undefined for fractions, and beyond 20 digits. */
export function integerOf(value: Json | undefined): bigint | undefined {
  const double = doubleOf(value);
  if (double === undefined) return undefined;
  if (Number.isSafeInteger(double)) return BigInt(double);
  const text = value instanceof NumberText ? value.text : String(value);
  return LONG_INTEGER.test(text) ? BigInt(text) : undefined;
}

/** The inverse of `integerOf`; the nearest double beyond 20 digits. */
export function fromInteger(integer: bigint): Json {
  const text = String(integer);
  return LONG_INTEGER.test(text) ? exactNumber(text) : Number(text);
}

/** A new array or object with each child converted; a scalar as it is. */
export function mapChildren(value: Json, convert: (child: Json, key: string | number) => Json): Json {
  if (Array.isArray(value)) return value.map((child, index) => convert(child, index));
  if (!isJsonObject(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([name, child]) => [name, convert(child, name)]));
}

/** A deep copy. `structuredClone` would turn a `NumberText` into an object. */
export function cloneJson(value: Json): Json {
  return mapChildren(value, cloneJson);
}

/** An element of an array or a member of an object. */
export function childOf(value: Json | undefined, key: string | number): Json | undefined {
  if (typeof key === 'number') return Array.isArray(value) ? value[key] : undefined;
  return isJsonObject(value) && Object.hasOwn(value, key) ? value[key] : undefined;
}

/**
 * A copy of a value that went through doubles. A number gets its digits back if `original`, a result of
 * `parseExact`, has the same double at the same path.
 */
export function restoreDigits(value: Json, original: Json | undefined): Json {
  if (typeof original !== 'object') return value;
  if (typeof value === 'number') return Object.is(doubleOf(original), value) ? original : value;
  return mapChildren(value, (child, key) => restoreDigits(child, childOf(original, key)));
}

/** As `restoreDigits`, for long integers at any path. Two that share a double cannot be told apart. */
export function restoreMovedIntegers(value: Json, original: Json): Json {
  const byDouble = new Map<number, Json | undefined>();
  const collect = (one: Json): Json => {
    const [double, integer] = [doubleOf(one), integerOf(one)];
    if (double !== undefined && integer !== undefined && !Number.isSafeInteger(double)) {
      const isAmbiguous = byDouble.has(double) && integerOf(byDouble.get(double)) !== integer;
      byDouble.set(double, isAmbiguous ? undefined : one);
    }
    return mapChildren(one, collect);
  };
  const restore = (one: Json): Json =>
    typeof one === 'number' ? (byDouble.get(one) ?? one) : mapChildren(one, restore);
  collect(original);
  return byDouble.size === 0 ? value : restore(value);
}
