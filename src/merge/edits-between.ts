/** Describes a full write as a patch. */
import { isDeepStrictEqual } from 'node:util';
import { isJsonObject, type Json, type JsonObject } from '../base/index.ts';
import { type PathEdit, SYSTEM_PROPERTIES, valueAt } from '../resource/index.ts';
import { parseItem } from './item-state.ts';

/**
 * The edits that turn one item into the other. A changed integer becomes an increment, so that concurrent
 * increments add to the new value, as if they had run after the write.
 */
export function editsBetween(before: Uint8Array, after: Uint8Array): PathEdit[] {
  const [old, now] = [parseItem(before), parseItem(after)];
  for (const item of [old, now]) for (const name of SYSTEM_PROPERTIES) delete item[name];
  return editsOfMembers(old, now, []);
}

function editsOfMembers(before: JsonObject, after: JsonObject, path: readonly string[]): PathEdit[] {
  const names = new Set([...Object.keys(before), ...Object.keys(after)]);
  return [...names].flatMap((name) =>
    editsOf(valueAt(before, [name]), valueAt(after, [name]), [...path, name]),
  );
}

function editsOf(from: Json | undefined, value: Json | undefined, path: readonly string[]): PathEdit[] {
  if (isJsonObject(from) && isJsonObject(value)) return editsOfMembers(from, value, path);
  if (isDeepStrictEqual(from, value)) return [];
  if (value === undefined) return [{ kind: 'remove', path }];
  if (typeof from !== 'number' || typeof value !== 'number') return [{ kind: 'set', path, value }];
  const by = value - from;
  return [
    [from, value, by].every(Number.isSafeInteger)
      ? { kind: 'increment', path, by, from }
      : { kind: 'set', path, value },
  ];
}
