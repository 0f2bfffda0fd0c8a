/**
 * Records an item's values at the paths of its unique keys, and puts them back after a lost race.
 *
 * An array on a path counts as one value. A value goes with its *annotation*, the companion property that
 * records its type where JSON cannot.
 */
import { type JsonObject, parseExact, stringifyJson } from '../base/index.ts';
import { ANNOTATION, isSamePath, removeAt, setAt, valueAt } from '../resource/index.ts';
import { beginCorrection, type Correction, finishCorrection } from './correction.ts';
import { parseItem } from './item-state.ts';
import type { StoredPut } from './register.ts';

type Path = readonly string[];

/** JSON: the paths, and an item that has only their values. */
export function recordValues(body: Uint8Array, paths: readonly Path[]): string {
  const item = parseItem(body);
  const values: JsonObject = {};
  for (const path of paths.flatMap((one) => storedPathsOf(one, [item]))) {
    const value = valueAt(item, path);
    if (value !== undefined) setAt(values, path, value);
  }
  return stringifyJson([paths.map((path) => [...path]), values]);
}

/** `put` with the values of `recordValues` at those of the paths that the record covers. */
export function withRecordedValues(put: StoredPut, record: string, paths: readonly Path[]): Correction {
  const [covered, values] = parseExact(record) as [string[][], JsonObject];
  const correction = beginCorrection(put);
  const { item, edits } = correction;
  const known = paths.filter((path) => covered.some((one) => isSamePath(one, path)));
  for (const path of known.flatMap((one) => storedPathsOf(one, [item, values]))) {
    const [now, value] = [valueAt(item, path), valueAt(values, path)];
    if (value !== undefined) {
      setAt(item, path, value);
      edits.push({ kind: 'set', path, value, makesParents: true });
    } else if (now !== undefined) {
      removeAt(item, path);
      edits.push({ kind: 'remove', path });
    }
  }
  return finishCorrection(correction);
}

/** The path up to its first array in any of the items, and the path of its annotation. */
function storedPathsOf(path: Path, items: readonly JsonObject[]): Path[] {
  const prefixes = path.map((_, at) => path.slice(0, at + 1));
  const own = prefixes.find((one) => items.some((item) => Array.isArray(valueAt(item, one)))) ?? path;
  return [own, [...own.slice(0, -1), own.at(-1) + ANNOTATION]];
}
