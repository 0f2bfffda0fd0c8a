import type { Json } from '../../../base/index.ts';
import type { PathEdit } from '../../../resource/index.ts';
import {
  ANNOTATION,
  annotationOf,
  type Doc,
  doc,
  isDoc,
  isIdentical,
  itemPath,
  jsonOf,
  type MaybeValue,
  toNumber,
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

/** The `updateDescription` of a change event. A changed array is reported whole. */
export function describeUpdate(before: Doc, after: Doc): Doc {
  const updatedFields: Doc = new Map();
  const removedFields: string[] = [];
  const visit = (old: Doc, current: Doc, prefix: string): void => {
    for (const name of old.keys()) if (!current.has(name)) removedFields.push(prefix + name);
    for (const [name, value] of current) {
      const previous = old.get(name);
      if (isDoc(previous) && isDoc(value)) visit(previous, value, `${prefix}${name}.`);
      else if (!isIdentical(previous, value)) updatedFields.set(prefix + name, value);
    }
  };
  visit(before, after, '');
  return doc({ updatedFields, removedFields, truncatedArrays: [] });
}
