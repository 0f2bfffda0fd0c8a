/**
 * Records an item's values at the paths of its unique keys, and puts them back after a lost race.
 *
 * An array on a path is recorded whole, but gives up only the elements that have a taken value. A value goes
 * with its *annotation*, the companion property that records its type where JSON cannot.
 */
import { type Json, type JsonObject, parseExact, stringifyJson } from '../../base/index.ts';
import { ANNOTATION, isSamePath, removeAt, setAt, valueAt } from '../../resource/index.ts';
import { beginCorrection, type Correction, finishCorrection } from '../correction.ts';
import { parseItem } from '../item-state.ts';
import type { StoredPut } from '../register.ts';

type Path = readonly string[];

interface Claims {
  valuesOf(body: Uint8Array): readonly string[];
  /** Whether another item holds the unique value. */
  isTaken(value: string): boolean;
}

type Element = readonly [value: Json, annotation: Json];

const ADDED_MAX = 16;

/**
 * JSON: the paths, an item that has only their values, and `added`: the unique values that the write gains,
 * if it gives none up.
 */
export function recordValues(body: Uint8Array, paths: readonly Path[], added: readonly string[]): string {
  const item = parseItem(body);
  const values: JsonObject = {};
  for (const path of paths.flatMap((one) => storedPathsOf(one, [item]))) {
    const value = valueAt(item, path);
    if (value !== undefined) setAt(values, path, value);
  }
  return stringifyJson([paths.map((path) => [...path]), values, added.slice(0, ADDED_MAX)]);
}

/**
 * `put` with the values of `recordValues` at those of the paths that the record covers. Undefined if they are
 * taken too.
 */
export function withRecordedValues(
  put: StoredPut,
  record: string,
  paths: readonly Path[],
  claims: Claims,
): Correction | undefined {
  const [covered, values, added = []] = parseExact(record) as [string[][], JsonObject, string[]?];
  const known = paths.filter((path) => covered.some((one) => isSamePath(one, path)));
  const isFree = ({ text }: Correction) => !claims.valuesOf(Buffer.from(text)).some(claims.isTaken);
  const whole = withValues(put, values, known);
  if (!isFree(whole)) return undefined;
  const isAddition = claims
    .valuesOf(put.body)
    .filter(claims.isTaken)
    .every((one) => added.includes(one));
  const item = parseItem(put.body);
  for (const [path = []] of known.map((one) => storedPathsOf(one, [item]))) {
    const [now, before] = [elementsAt(item, path), elementsAt(values, path)];
    if (now === undefined || (before === undefined && valueAt(values, path) !== undefined)) continue;
    const probe = parseExact(whole.text) as JsonObject;
    const valuesOf = (element: Element) => {
      setElements(probe, path, [element]);
      return claims.valuesOf(Buffer.from(stringifyJson(probe)));
    };
    const elements = withoutTaken(now, isAddition ? [] : (before ?? []), valuesOf, claims);
    if (elements.length > 0) setElements(values, path, elements);
  }
  const partial = withValues(put, values, known);
  return isFree(partial) ? partial : whole;
}

/** The elements of `before` whose values are gone take the place of those whose values are taken. */
function withoutTaken(
  now: readonly Element[],
  before: readonly Element[],
  valuesOf: (element: Element) => readonly string[],
  { isTaken }: Claims,
): Element[] {
  const isFree = now.map((element) => !valuesOf(element).some(isTaken));
  const kept = now.filter((_, at) => isFree[at]);
  const held = new Set(kept.flatMap(valuesOf));
  const gone = before.filter((element) => valuesOf(element).some((value) => !held.has(value)));
  const place = Math.max(0, isFree.indexOf(false));
  return [...kept.slice(0, place), ...gone, ...kept.slice(place)];
}

function elementsAt(item: JsonObject, path: Path): Element[] | undefined {
  const [array, annotations] = [valueAt(item, path), valueAt(item, annotationPathOf(path))];
  if (!Array.isArray(array)) return undefined;
  return array.map((value, at) => [value, Array.isArray(annotations) ? (annotations[at] ?? null) : null]);
}

function setElements(item: JsonObject, path: Path, elements: readonly Element[]): void {
  const [array, annotations] = [elements.map(([value]) => value), elements.map(([, type]) => type)];
  setAt(item, path, array);
  if (annotations.some((one) => one !== null)) setAt(item, annotationPathOf(path), annotations);
  else removeAt(item, annotationPathOf(path));
}

function withValues(put: StoredPut, values: JsonObject, paths: readonly Path[]): Correction {
  const correction = beginCorrection(put);
  const { item, edits } = correction;
  for (const path of paths.flatMap((one) => storedPathsOf(one, [item, values]))) {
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
  return [own, annotationPathOf(own)];
}

function annotationPathOf(path: Path): Path {
  return [...path.slice(0, -1), path.at(-1) + ANNOTATION];
}
