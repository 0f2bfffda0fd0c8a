/**
 * Tells which paths a full write has changed. The order of an object's members is no change.
 *
 * The log records some values only by their hashes, so values are compared by hash here too.
 */
import { doubleOf, fmix32, hashText, isJsonObject, type Json, type JsonObject } from '../../base/index.ts';
import { SYSTEM_PROPERTIES } from '../../resource/index.ts';

/** Stored in the log, so the function must not change. A missing value has the hash 0. */
export function hashOfValue(value: Json | undefined): number {
  if (value === undefined) return 0;
  if (typeof value === 'string') return hashText(value, 1) >>> 0;
  if (Array.isArray(value))
    return value.reduce<number>((hash, element) => fmix32(hash + hashOfValue(element)) >>> 0, 2);
  if (!isJsonObject(value)) return hashText(String(doubleOf(value) ?? value), 3) >>> 0;
  let hash = 4;
  for (const name of Object.keys(value)) hash = (hash + hashText(name, hashOfValue(value[name]))) >>> 0;
  return hash;
}

/** The outermost paths at which two items differ. An array is one value. */
export function changedPaths(
  before: JsonObject,
  after: JsonObject,
  path: readonly string[] = [],
): string[][] {
  const names = new Set([...Object.keys(before), ...Object.keys(after)]);
  if (path.length === 0) for (const name of SYSTEM_PROPERTIES) names.delete(name);
  return [...names].flatMap((name) => {
    const [old, now] = [before, after].map((object) =>
      Object.hasOwn(object, name) ? object[name] : undefined,
    );
    if (isJsonObject(old) && isJsonObject(now)) return changedPaths(old, now, [...path, name]);
    return hashOfValue(old) === hashOfValue(now) ? [] : [[...path, name]];
  });
}
