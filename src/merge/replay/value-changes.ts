/**
 * Tells which values an update has found, and which paths a full write has changed. The order of an object's
 * members is no change. For a large item, both can be computed in steps before the write is planned.
 *
 * The log records some values only by their hashes, so values are compared by hash here too.
 */
import { asBuffer, isJsonObject, type JsonObject, parseSteps, type Steps } from '../../base/index.ts';
import {
  hashOfValue,
  isAtOrAbove,
  SYSTEM_PROPERTIES,
  type UpdateProgram,
  valueAt,
  valueHashSteps,
} from '../../resource/index.ts';
import { valueInBody } from '../body-value.ts';
import { parseItem } from '../item-state.ts';

/** The outermost paths at which two items differ. An array is one value. */
export function changedPaths(
  before: JsonObject,
  after: JsonObject,
  path: readonly string[] = [],
): string[][] {
  return [...namesIn(before, after, path)].flatMap((name) => {
    const [old, now] = [before, after].map((object) =>
      Object.hasOwn(object, name) ? object[name] : undefined,
    );
    if (isJsonObject(old) && isJsonObject(now)) return changedPaths(old, now, [...path, name]);
    return hashOfValue(old) === hashOfValue(now) ? [] : [[...path, name]];
  });
}

/** A result that was computed before its write is planned. It counts only for the same two inputs. */
export type ComputedAhead = { readonly old: Uint8Array } & (
  | { readonly body: Uint8Array; readonly paths: string[][] }
  | { readonly instructions: UpdateProgram['instructions']; readonly hashes: number[] }
);

export function changedPathsOf(old: Uint8Array, body: Uint8Array, ahead?: ComputedAhead): string[][] {
  const isKnown =
    ahead !== undefined && 'paths' in ahead && ahead.body === body && isSameBody(ahead.old, old);
  return isKnown ? ahead.paths : changedPaths(parseItem(old), parseItem(body));
}

/** Does the work of `changedPathsOf`. */
export function* compareAhead(old: Uint8Array, body: Uint8Array): Steps<ComputedAhead> {
  const paths: string[][] = [];
  function* compare(before: JsonObject, after: JsonObject, path: readonly string[]): Steps<void> {
    for (const name of namesIn(before, after, path)) {
      yield;
      const [was, is] = [valueAt(before, [name]), valueAt(after, [name])];
      if (isJsonObject(was) && isJsonObject(is)) yield* compare(was, is, [...path, name]);
      else if ((yield* valueHashSteps(was)) !== (yield* valueHashSteps(is))) paths.push([...path, name]);
    }
  }
  yield* compare(yield* parseSteps(asBuffer(old)), yield* parseSteps(asBuffer(body)), []);
  return { old, body, paths };
}

/** For more instructions, parsing the whole item costs less than a pass over it for each path. */
const SEPARATE_READS_MAX = 8;

export function hashesAtPaths(
  body: Uint8Array,
  { instructions }: UpdateProgram,
  ahead?: ComputedAhead,
): number[] {
  if (ahead && 'hashes' in ahead && ahead.instructions === instructions && isSameBody(ahead.old, body))
    return ahead.hashes;
  const item = instructions.length > SEPARATE_READS_MAX ? parseItem(body) : undefined;
  const hashes: number[] = [];
  let last: readonly string[] = [];
  for (const { paths } of instructions)
    for (const path of paths) {
      if (path.length === 0) hashes.push(0);
      // Operations on the elements of one array all name that array.
      else if (path.length === last.length && isAtOrAbove(path, last)) hashes.push(hashes.at(-1) as number);
      else hashes.push(hashOfValue(item === undefined ? valueInBody(body, path) : valueAt(item, path)));
      last = path;
    }
  return hashes;
}

/** Does the work of `hashesAtPaths`. */
export function* hashAhead(old: Uint8Array, { instructions }: UpdateProgram): Steps<ComputedAhead> {
  const wanted = new Set<string>();
  for (const { paths } of instructions) for (const [name = ''] of paths) wanted.add(name);
  const item = yield* parseSteps(asBuffer(old), { wanted });
  const byValue = new Map<unknown, number>();
  const hashes: number[] = [];
  for (const { paths } of instructions)
    for (const path of paths) {
      const value = path.length === 0 ? undefined : valueAt(item, path);
      const hash = byValue.get(value) ?? (yield* valueHashSteps(value));
      if (typeof value === 'object') byValue.set(value, hash);
      hashes.push(hash);
      yield;
    }
  return { old, instructions, hashes };
}

function isSameBody(a: Uint8Array, b: Uint8Array): boolean {
  return a === b || asBuffer(a).equals(b);
}

function namesIn(before: JsonObject, after: JsonObject, path: readonly string[]): Set<string> {
  const names = new Set([...Object.keys(before), ...Object.keys(after)]);
  if (path.length === 0) for (const name of SYSTEM_PROPERTIES) names.delete(name);
  return names;
}
