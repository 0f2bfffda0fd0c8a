/**
 * Tells which paths a full write has changed. The order of an object's members is no change.
 *
 * The log records some values only by their hashes, so values are compared by hash here too.
 */
import { isJsonObject, type JsonObject } from '../../base/index.ts';
import { hashOfValue, SYSTEM_PROPERTIES } from '../../resource/index.ts';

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
