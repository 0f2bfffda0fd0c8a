import { createHash } from 'node:crypto';
import {
  isJsonObject,
  isSharedDouble,
  type Json,
  type JsonObject,
  stringifyWithLongs,
} from '../../base/index.ts';
import { listAt, objectAt, objectsAt, plainPath, refuse } from '../body-shape.ts';
import { SYSTEM_PROPERTIES } from '../item-text.ts';
import { splitPath } from '../partition-key.ts';
import type { ContainerDefinition } from '../types.ts';
import { valueAt } from '../update/path-edit.ts';

/**
 * The split paths of each unique key. No two items of one logical partition may have the same values at a
 * key's paths. A container's unique keys never change.
 */
export type UniqueKeys = readonly (readonly (readonly string[])[])[];

const UNIQUE_KEYS_MAX = 10;
const UNIQUE_KEY_PATHS_MAX = 16;
/** Longer values are represented by their hash. */
const TEXT_MAX = 96;

/** @throws DatabaseError `BadRequest` when the value is not a valid unique key policy. */
export function checkUniqueKeys(value: Json): void {
  if (!isJsonObject(value)) throw refuse("'uniqueKeyPolicy' must be an object.");
  const keys = objectsAt(value, 'uniqueKeys') ?? [];
  if (keys.length > UNIQUE_KEYS_MAX) throw refuse(`More than ${UNIQUE_KEYS_MAX} unique keys.`);
  const seen = new Set<string>();
  for (const key of keys) {
    const paths = (listAt(key, 'paths') ?? []).map((path) => plainPath(path, 'a unique key'));
    if (paths.length < 1 || paths.length > UNIQUE_KEY_PATHS_MAX) {
      throw refuse(`A unique key has 1 to ${UNIQUE_KEY_PATHS_MAX} paths, not ${paths.length}.`);
    }
    const system = paths.find(isSystemPath);
    if (system !== undefined) throw refuse(`The unique key path '${system}' is set by the system.`);
    const names = paths.map((path) => JSON.stringify(splitPath(path))).sort();
    if (new Set(names).size < names.length)
      throw refuse('The paths of a unique key must differ from each other.');
    if (seen.has(names.join())) throw refuse('Two unique keys have the same paths.');
    seen.add(names.join());
  }
}

/** Compares the parsed name, because the path's text may quote it. */
function isSystemPath(path: string): boolean {
  const [name, ...below] = splitPath(path);
  return below.length === 0 && SYSTEM_PROPERTIES.some((system) => system === name);
}

/** The unique keys of a container; undefined if it has none, which is the usual case. */
export function uniqueKeysOf({ others }: Pick<ContainerDefinition, 'others'>): UniqueKeys | undefined {
  const keys = objectsAt(objectAt(others, 'uniqueKeyPolicy') ?? {}, 'uniqueKeys') ?? [];
  if (keys.length === 0) return undefined;
  return keys.map((key) => (listAt(key, 'paths') ?? []).map((path) => splitPath(String(path))));
}

/**
 * An item's values at each unique key, as short texts. Two items have the same text exactly when they have
 * the same values. A missing value is null, and the order of an object's members is ignored. If different
 * integers could round to a value's double, the text continues after `EXACT_MARK` with the digits from
 * `exactItem`.
 */
export function uniqueTexts(keys: UniqueKeys, item: JsonObject, exactItem: () => JsonObject): string[] {
  return keys.map((paths, place) => {
    const valuesIn = (one: JsonObject): Json[] => paths.map((path) => valueAt(one, path) ?? null);
    const values = valuesIn(item);
    const text = `${place}:${shortText(values.map(canonicalText).join())}`;
    return values.some(hasSharedDouble)
      ? text + EXACT_MARK + shortText(canonicalText(valuesIn(exactItem())))
      : text;
  });
}

/** A safe separator, because JSON text has this character only in escaped form. */
const EXACT_MARK = '\u0001';

/** Strips the exact digits from a text that ends with a result of `uniqueTexts`. */
export function roundedUniqueText(text: string): string {
  const at = text.indexOf(EXACT_MARK);
  return at < 0 ? text : text.slice(0, at);
}

function hasSharedDouble(value: Json): boolean {
  if (typeof value === 'number') return isSharedDouble(value);
  return typeof value === 'object' && value !== null && Object.values(value).some(hasSharedDouble);
}

/** The text of unique values, or its hash if it is long. */
export function shortText(values: string): string {
  return values.length <= TEXT_MAX ? values : `#${createHash('sha256').update(values).digest('hex')}`;
}

function canonicalText(value: Json): string {
  if (Array.isArray(value)) return `[${value.map(canonicalText).join()}]`;
  if (!isJsonObject(value)) return stringifyWithLongs(value);
  const names = Object.keys(value).sort();
  return `{${names.map((name) => `${JSON.stringify(name)}:${canonicalText(value[name] ?? null)}`).join()}}`;
}
