/** The paths that MongoDB names when it reports an update by operators. */

import { forEachSteps, type Steps } from '../../../base/index.ts';
import { isDoc, type MaybeValue, toNumber, type Value } from '../bson/index.ts';
import { PATH_WORK, type Path } from './edits.ts';

/**
 * The paths to report for one changed value: those of the new elements if `$push` only appended to a
 * non-empty array, or else the value's own path.
 */
export function changedPaths(parts: Path, pushed: MaybeValue, old: MaybeValue, value: MaybeValue): Path[] {
  if (pushed === undefined || !Array.isArray(old) || !Array.isArray(value) || !appends(pushed, old, value))
    return [parts];
  return value.slice(old.length).map((_, at) => [...parts, `${old.length + at}`]);
}

/** Whether a `$push` counts as a change although the array stays the same, as `$slice` can leave it. */
export function alwaysModifies(pushed: MaybeValue, old: MaybeValue): boolean {
  if (!isDoc(pushed) || !pushed.has('$each')) return false;
  return (pushed.has('$sort') && (old as Value[]).length > 0) || (pushed.get('$each') as Value[]).length > 0;
}

function appends(operand: Value, old: readonly Value[], value: readonly Value[]): boolean {
  if (old.length === 0) return false;
  if (!isDoc(operand) || !operand.has('$each')) return true;
  const isAtEnd = !operand.has('$position') || toNumber(operand.get('$position')) > old.length;
  const isUncut = value.length === old.length + (operand.get('$each') as Value[]).length;
  return isAtEnd && isUncut && !operand.has('$sort');
}

/**
 * The paths to report. Where `$[]` or array filters select several elements of an array, MongoDB reports the
 * whole element if only one changed, and otherwise the whole array. `selected` holds the selected indexes, by
 * the dotted path of their array.
 */
export function* reportedPaths(
  changed: Path[],
  selected: ReadonlyMap<string, ReadonlySet<number>>,
): Steps<Path[]> {
  if (selected.size === 0) return changed;
  const paths: Path[] = [];
  const groups = new Map<string, { readonly array: Path; readonly indexes: Set<string> }>();
  yield* forEachSteps(changed, PATH_WORK, (parts) => {
    const end = parts.findIndex((_, at) => (selected.get(parts.slice(0, at).join('.'))?.size ?? 0) > 1);
    if (end < 0) {
      paths.push(parts);
      return;
    }
    const array = parts.slice(0, end);
    const group = groups.get(array.join('.')) ?? { array, indexes: new Set() };
    group.indexes.add(parts[end] as string);
    groups.set(array.join('.'), group);
  });
  for (const { array, indexes } of groups.values())
    paths.push(indexes.size > 1 ? array : [...array, ...indexes]);
  return paths;
}
