/**
 * A change at one path of an item, in the form in which patches replicate. A path names members of nested
 * objects only: an array is one unit, so a change of an element sets the whole array.
 *
 * With these *edits*, concurrent patches in different regions can be merged: edits of different paths both
 * apply, and increments add up. This file also has helpers that read and write at a path, and the edits'
 * binary form in the log.
 */
import {
  type ByteReader,
  type ByteWriter,
  isJsonObject,
  type Json,
  type JsonObject,
  parseExact,
  stringifyJson,
} from '../../base/index.ts';

export type PathEdit = (
  | {
      readonly kind: 'set';
      readonly value: Json;
      /** If the writer changed only parts of an array: their paths within it. Only change streams read it. */
      readonly within?: readonly (readonly string[])[] | undefined;
      /** The writer inserted into the array, maybe at its end. The log keeps only the `tail` that follows. */
      readonly isAppend?: boolean | undefined;
      readonly tail?: readonly TailPart[] | undefined;
    }
  | { readonly kind: 'remove' }
  /** Adds to the number at the path, which the writer saw as `from`. A missing number counts as 0. */
  | { readonly kind: 'increment'; readonly by: Json; readonly from?: Json | undefined }
  | InitialValueEdit
) & {
  readonly path: readonly string[];
  /** A merge creates the missing objects on the path, as MongoDB's operators do. */
  readonly makesParents?: true | undefined;
};

/** The write that appended `count` of an array's last elements. `turn` orders concurrent ones. */
export interface TailPart {
  readonly dot: { readonly origin: number; readonly n: number };
  readonly turn: number;
  readonly count: number;
  /** The path of that array in the edit's value. */
  readonly within: readonly string[];
}

/** The first edit of an upsert that inserts: the item to which the other edits apply. Its path is empty. */
export interface InitialValueEdit {
  readonly kind: typeof INITIAL_VALUE;
  readonly value: JsonObject;
  /** If the item's id was generated: the name of the unique key by which the upsert searched. */
  readonly uniqueKey?: string | undefined;
  /**
   * Requests a divisible lineage, from which a delete removes only its own incarnations. Logged in the base.
   */
  readonly isDivisible?: boolean;
}

/** The kind of an `InitialValueEdit`, as nodes send it. */
export const INITIAL_VALUE = 'seed';

export function hasInitialValue(edits: readonly PathEdit[] | undefined): boolean {
  return edits?.[0]?.kind === INITIAL_VALUE;
}

/** The paths that the edits assigned, including those within arrays. */
export function assignedPaths(edits: readonly PathEdit[] = []): (readonly string[])[] {
  // A loop, because `flatMap` takes almost 1 % of a patch's CPU.
  const paths: (readonly string[])[] = [];
  for (const edit of edits) {
    if (edit.kind !== 'set' || !edit.within) paths.push(edit.path);
    else for (const inner of edit.within) paths.push([...edit.path, ...inner]);
  }
  return paths;
}

/** Whether `above` equals `path` or is a prefix of it. */
export function isAtOrAbove(above: readonly string[], path: readonly string[]): boolean {
  if (above.length > path.length) return false;
  for (let place = 0; place < above.length; place++) if (above[place] !== path[place]) return false;
  return true;
}

/**
 * Appends an edit, and drops the earlier edits that it overwrites. Otherwise ten changes to elements of one
 * large array would replicate the array ten times.
 */
export function appendEdit(edits: PathEdit[], edit: PathEdit): void {
  const isAppend = (one: PathEdit) => one.kind === 'set' && one.isAppend === true;
  // An append to an array that the same write has assigned is part of that assignment.
  const isAssigned =
    isAppend(edit) && edits.some((one) => !isAppend(one) && isAtOrAbove(one.path, edit.path));
  if (edit.kind !== 'increment') {
    const kept = edits.filter(({ path }) => !isAtOrAbove(edit.path, path));
    if (kept.length < edits.length) edits.splice(0, edits.length, ...kept);
  }
  edits.push(isAssigned && edit.kind === 'set' ? { ...edit, isAppend: false } : edit);
}

/** Each call of `appendEdit` passes over all edits. */
const APPENDED_SINGLY_MAX = 32;

/** The edits of two consecutive writes, as `appendEdit` joins them. */
export function joinedEdits(
  first: readonly PathEdit[] = [],
  more: readonly PathEdit[] = [],
): readonly PathEdit[] {
  if (first.length === 0) return more;
  const edits = [...first];
  if (more.length <= APPENDED_SINGLY_MAX || more.some((edit) => edit.kind === 'set' && edit.isAppend)) {
    for (const edit of more) appendEdit(edits, edit);
    return edits;
  }
  const lastAssigned = new Map<string, number>();
  for (const edit of more) {
    if (edit.kind !== 'increment') lastAssigned.set(JSON.stringify(edit.path), edits.length);
    edits.push(edit);
  }
  return edits.filter(({ path }, at) => {
    for (let depth = 0; depth <= path.length; depth++)
      if ((lastAssigned.get(JSON.stringify(path.slice(0, depth))) ?? 0) > at) return false;
    return true;
  });
}

/** The value at a path; undefined if there is none. Arrays are not entered. */
export function valueAt(item: Json, path: readonly string[]): Json | undefined {
  let value: Json | undefined = item;
  for (const segment of path) {
    if (!isJsonObject(value) || !Object.hasOwn(value, segment)) return undefined;
    value = value[segment];
  }
  return value;
}

/** The number at a path, or 0. */
export function numberAt(item: Json, path: readonly string[]): number {
  const value = valueAt(item, path);
  return typeof value === 'number' ? value : 0;
}

/** Whether the path leads through objects only. With `makesParents`, they may also be missing. */
export function canSetAt(item: JsonObject, path: readonly string[], makesParents = false): boolean {
  let parent: Json | undefined = item;
  for (const segment of path.slice(0, -1)) {
    parent = valueAt(parent, [segment]);
    if (parent === undefined) return makesParents;
    if (!isJsonObject(parent)) return false;
  }
  return true;
}

/** Sets a value in place. A parent that is missing or is not an object becomes an empty object. */
export function setAt(item: JsonObject, path: readonly string[], value: Json): void {
  let parent = item;
  for (const segment of path.slice(0, -1)) {
    const next: Json | undefined = Object.hasOwn(parent, segment) ? parent[segment] : undefined;
    if (isJsonObject(next)) {
      parent = next;
      continue;
    }
    const made: JsonObject = {};
    defineMember(parent, segment, made);
    parent = made;
  }
  defineMember(parent, path.at(-1) ?? '', value);
}

/** Removes a member in place, if it exists. */
export function removeAt(item: JsonObject, path: readonly string[]): void {
  const parent = valueAt(item, path.slice(0, -1));
  if (isJsonObject(parent)) delete parent[path.at(-1) ?? ''];
}

/** Assignment to `__proto__` would change the object's prototype instead. */
export function defineMember(object: JsonObject, name: string, value: Json): void {
  Object.defineProperty(object, name, { value, enumerable: true, configurable: true, writable: true });
}

/** `increment` is the older stored form, which lacks `from`. */
const CODES = {
  set: 0,
  remove: 1,
  increment: 2,
  incrementFrom: 3,
  [INITIAL_VALUE]: 4,
  incrementText: 5,
  setWithin: 6,
  setWithTail: 7,
} as const;
const FLAG_MAKES_PARENTS = 128;

export function encodePathEdits(writer: ByteWriter, edits: readonly PathEdit[]): void {
  writer.uint(edits.length);
  for (const edit of edits) {
    const code = codeOf(edit);
    writer.u8(code | (edit.makesParents ? FLAG_MAKES_PARENTS : 0));
    encodePath(writer, edit.path);
    if (edit.kind === 'set') writer.string(stringifyJson(edit.value));
    if (edit.kind === 'set' && edit.within) encodePaths(writer, edit.within);
    else if (edit.kind === 'set' && edit.tail) encodeTail(writer, edit.tail);
    if (edit.kind === INITIAL_VALUE) encodeInitialValue(writer, edit);
    if (edit.kind !== 'increment') continue;
    for (const operand of edit.from === undefined ? [edit.by] : [edit.by, edit.from]) {
      if (code === CODES.incrementText) writer.string(stringifyJson(operand));
      else writer.f64(operand as number);
    }
  }
}

/** The operands of an increment are doubles, or long integers as `parseExact` returns them. */
function codeOf(edit: PathEdit): number {
  if (edit.kind === 'set' && edit.within) return CODES.setWithin;
  if (edit.kind === 'set' && edit.tail) return CODES.setWithTail;
  if (edit.kind !== 'increment' || edit.from === undefined) return CODES[edit.kind];
  return typeof edit.by === 'number' && typeof edit.from === 'number'
    ? CODES.incrementFrom
    : CODES.incrementText;
}

/** @throws RangeError when the bytes are not edits. */
export function decodePathEdits(reader: ByteReader): PathEdit[] {
  const edits: PathEdit[] = [];
  for (let left = reader.uint(); left > 0; left--) {
    const code = reader.u8();
    const edit = decodeEdit(reader, code & ~FLAG_MAKES_PARENTS, decodePath(reader));
    edits.push(code & FLAG_MAKES_PARENTS ? { ...edit, makesParents: true } : edit);
  }
  return edits;
}

function decodeEdit(reader: ByteReader, code: number, path: readonly string[]): PathEdit {
  switch (code) {
    case CODES.set:
      return { kind: 'set', path, value: parseExact(reader.string()) };
    case CODES.setWithin:
      return { kind: 'set', path, value: parseExact(reader.string()), within: decodePaths(reader) };
    case CODES.setWithTail:
      return { kind: 'set', path, value: parseExact(reader.string()), tail: decodeTail(reader) };
    case CODES.remove:
      return { kind: 'remove', path };
    case CODES.increment:
      return { kind: 'increment', path, by: reader.f64() };
    case CODES.incrementFrom:
      return { kind: 'increment', path, by: reader.f64(), from: reader.f64() };
    case CODES.incrementText:
      return { kind: 'increment', path, by: parseExact(reader.string()), from: parseExact(reader.string()) };
    case CODES[INITIAL_VALUE]:
      return { ...decodeInitialValue(reader), path };
    default:
      throw new RangeError('an edit of unknown kind');
  }
}

export function encodeTail(writer: ByteWriter, tail: readonly TailPart[]): void {
  writer.uint(tail.length);
  for (const { dot, turn, count, within } of tail)
    encodePath(writer.uint(dot.origin).uint(dot.n).f64(turn).uint(count), within);
}

export function decodeTail(reader: ByteReader): TailPart[] {
  const tail: TailPart[] = [];
  for (let left = reader.uint(); left > 0; left--)
    tail.push({
      dot: { origin: reader.uint(), n: reader.uint() },
      turn: reader.f64(),
      count: reader.uint(),
      within: decodePath(reader),
    });
  return tail;
}

export function encodeInitialValue(writer: ByteWriter, { value, uniqueKey = '' }: InitialValueEdit): void {
  writer.string(stringifyJson(value)).string(uniqueKey);
}

export function decodeInitialValue(
  reader: ByteReader,
  isExact = false,
): Required<Omit<InitialValueEdit, 'isDivisible'>> {
  const value = (isExact ? parseExact : JSON.parse)(reader.string()) as JsonObject;
  return { kind: INITIAL_VALUE, value, uniqueKey: reader.string() || undefined };
}

export function encodePath(writer: ByteWriter, path: readonly string[]): void {
  writer.uint(path.length);
  for (const segment of path) writer.string(segment);
}

export function decodePath(reader: ByteReader): string[] {
  const path: string[] = [];
  for (let left = reader.uint(); left > 0; left--) path.push(reader.string());
  return path;
}

export function encodePaths(writer: ByteWriter, paths: readonly (readonly string[])[]): void {
  writer.uint(paths.length);
  for (const path of paths) encodePath(writer, path);
}

export function decodePaths(reader: ByteReader): string[][] {
  const paths: string[][] = [];
  for (let left = reader.uint(); left > 0; left--) paths.push(decodePath(reader));
  return paths;
}
