/**
 * Describes an update as path edits on the stored item, so that regions can merge concurrent updates field by
 * field.
 */
import {
  forEachSteps,
  isHeavy,
  type Json,
  StepCounter,
  type Steps,
  WORK_PER_TURN,
} from '../../../base/index.ts';
import type { PathEdit } from '../../../resource/index.ts';
import {
  ANNOTATION,
  annotationOf,
  type Doc,
  itemPath,
  jsonOf,
  jsonSteps,
  type MaybeValue,
  toNumber,
  type Value,
  valueAtPath,
} from '../bson/index.ts';
import { isDecimal } from '../expression/index.ts';

/** The work of one pass over one path of an update. */
export const PATH_WORK = 1_024;

export type Path = readonly string[];

/** A path that an update changed; `by` is the operand if it was an `$inc`. */
export interface Touch {
  readonly operator: string;
  readonly parts: readonly string[];
  readonly by?: MaybeValue;
}

/** The path up to its first array, or all of it. */
export function outsideArrays(root: Doc, parts: readonly string[]): readonly string[] {
  if (parts.length === 1) return parts;
  const end = parts.findIndex((_, at) => Array.isArray(valueAtPath(root, parts.slice(0, at))));
  return end < 0 ? parts : parts.slice(0, end);
}

/**
 * Groups the paths that lead into an array by the dotted path of the outermost array. Each is given relative
 * to that array, in the item's property names.
 */
function* placesInArrays(root: Doc, paths: readonly Path[]): Steps<Map<string, Path[]>> {
  const places = new Map<string, Path[]>();
  yield* forEachSteps(paths, PATH_WORK, (parts) => {
    const array = outsideArrays(root, parts);
    if (array === parts) return;
    const known = places.get(array.join('.')) ?? [];
    known.push(itemPath(parts).slice(array.length));
    places.set(array.join('.'), known);
  });
  return places;
}

const isSummable = (value: MaybeValue): boolean =>
  !isDecimal(value) && Math.abs(toNumber(value)) <= Number.MAX_SAFE_INTEGER;

/**
 * The item's edits for an update. An array is set whole. An `$inc` becomes an increment if doubles add it
 * exactly as BSON does. A value and its annotation change together. `reported` are the paths that change
 * streams name.
 */
export function* editSteps(
  before: Doc,
  after: Doc,
  touches: readonly Touch[],
  reported: readonly Path[] = [],
): Steps<PathEdit[]> {
  const counter = new StepCounter(WORK_PER_TURN);
  const inArrays = yield* placesInArrays(after, reported);
  const edits: PathEdit[] = [];
  const seen = new Set<string>();
  const assign = (path: string[], value: Json | undefined, within?: Path[]): number =>
    edits.push(
      value === undefined
        ? { kind: 'remove', path }
        : { kind: 'set', path, value, ...(within && { within }) },
    );
  for (const touch of touches) {
    counter.add(PATH_WORK);
    if (counter.isDue()) yield;
    const parts = outsideArrays(after, touch.parts);
    if (seen.size === seen.add(parts.join('.')).size) continue;
    const path = itemPath(parts);
    const [old = 0, value] = [valueAtPath(before, parts), valueAtPath(after, parts)];
    const annotation = annotationOf(value ?? null);
    if ([touch.by, old, value].every(isSummable)) {
      edits.push({ kind: 'increment', path, by: toNumber(touch.by), from: toNumber(old) });
      if (annotation === annotationOf(old)) continue;
    } else if (value === undefined) assign(path, undefined);
    else
      assign(
        path,
        isHeavy(value) ? yield* jsonSteps(value as Doc | Value[]) : jsonOf(value),
        inArrays.get(parts.join('.')),
      );
    assign(path.with(-1, path.at(-1) + ANNOTATION), annotation);
  }
  return edits;
}
