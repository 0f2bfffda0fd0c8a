import type { Json } from '../../../base/index.ts';
import type { PathEdit } from '../../../resource/index.ts';
import {
  ANNOTATION,
  annotationOf,
  bsonSize,
  type Doc,
  isDoc,
  isIdentical,
  itemPath,
  jsonOf,
  type MaybeValue,
  toNumber,
  type Value,
  valueAtPath,
} from '../bson/index.ts';
import { isDecimal } from '../expression/index.ts';

/** A path that an update changed; `by` is the operand if it was an `$inc`. */
export interface Touch {
  readonly operator: string;
  readonly parts: readonly string[];
  readonly by?: MaybeValue;
}

/** The path up to its first array, or all of it. */
export function outsideArrays(root: Doc, parts: readonly string[]): readonly string[] {
  const end = parts.findIndex((_, at) => Array.isArray(valueAtPath(root, parts.slice(0, at))));
  return end < 0 ? parts : parts.slice(0, end);
}

const isSummable = (value: MaybeValue): boolean =>
  !isDecimal(value) && Math.abs(toNumber(value)) <= Number.MAX_SAFE_INTEGER;

/**
 * The edits of the item, by which concurrent updates merge. An array is set whole. An `$inc` is an increment
 * where doubles add it exactly as BSON does. A value and its annotation change together.
 */
export function editsOf(before: Doc, after: Doc, touches: readonly Touch[]): PathEdit[] {
  const edits: PathEdit[] = [];
  const seen = new Set<string>();
  const assign = (path: string[], value: Json | undefined): number =>
    edits.push(value === undefined ? { kind: 'remove', path } : { kind: 'set', path, value });
  for (const touch of touches) {
    const parts = outsideArrays(after, touch.parts);
    if (seen.size === seen.add(parts.join('.')).size) continue;
    const path = itemPath(parts);
    const [old = 0, value] = [valueAtPath(before, parts), valueAtPath(after, parts)];
    const annotation = annotationOf(value ?? null);
    if ([touch.by, old, value].every(isSummable)) {
      edits.push({ kind: 'increment', path, by: toNumber(touch.by), from: toNumber(old) });
      if (annotation === annotationOf(old)) continue;
    } else assign(path, value === undefined ? undefined : jsonOf(value));
    assign(path.with(-1, path.at(-1) + ANNOTATION), annotation);
  }
  return edits;
}

/** A field whose value differs; without `value`, it was removed. */
interface Difference {
  readonly parts: string[];
  readonly value?: Value;
}

function differencesOf(before: Doc, after: Doc, prefix: string[] = []): Difference[] {
  const removed = [...before.keys()].filter((name) => !after.has(name));
  const changed = [...after].flatMap(([name, value]): Difference[] => {
    const [previous, parts] = [before.get(name), [...prefix, name]];
    if (isDoc(previous) && isDoc(value)) return differencesOf(previous, value, parts);
    return isIdentical(previous, value) ? [] : [{ parts, value }];
  });
  return [...removed.map((name) => ({ parts: [...prefix, name] })), ...changed];
}

/** What MongoDB's log takes for a list of changes, besides the changed fields. */
const DELTA_BYTES = 28;

/** MongoDB reports the result of a pipeline as an update if the changes take less room than the document. */
export function isReportedAsUpdate(before: Doc, after: Doc): boolean {
  const differences = differencesOf(before, after);
  const bytes = differences.reduce(
    (sum, { parts, value = false }) => sum + 2 + Buffer.byteLength(parts.at(-1) ?? '') + bsonSize(value),
    DELTA_BYTES,
  );
  return differences.length > 0 && bytes < bsonSize(after, bytes);
}
