/**
 * The partial update of an item: a list of JSON Pointer operations, applied in order, all or none. Applying
 * it gives the changed item, and the same change as path edits, which other regions merge.
 */
import {
  cloneJson,
  doubleOf,
  fromInteger,
  integerOf,
  isJsonObject,
  type Json,
  type JsonObject,
  parseExact,
  stringifyJson,
} from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { NESTING_MAX } from '../json-check.ts';
import { isWellFormed } from '../resource-id.ts';
import { appendEdit, defineMember, isAtOrAbove, type PathEdit } from './path-edit.ts';

export interface Patch {
  /** Text of a filter such as `from c where c.a = 1`. */
  readonly condition: string | undefined;
  readonly operations: readonly PatchOperation[];
}

export interface PatchOperation {
  readonly op: 'add' | 'set' | 'replace' | 'remove' | 'incr' | 'move';
  readonly path: readonly string[];
  readonly from: readonly string[] | undefined;
  readonly value: Json | undefined;
}

const OPERATIONS_MAX = 10;
const KINDS = ['add', 'set', 'replace', 'remove', 'incr', 'move'] as const;
const SYSTEM = new Set(['id', '_rid', '_self', '_etag', '_ts', '_attachments']);

/**
 * The patch that a request body describes: a bare array of operations, or `{condition?, operations}`.
 * `keyPaths`: the container's partition key paths, which no operation may touch.
 * @throws DatabaseError `BadRequest`
 */
export function parsePatch(body: Json, keyPaths: readonly (readonly string[])[]): Patch {
  const list = Array.isArray(body) ? body : isJsonObject(body) ? body.operations : undefined;
  if (!Array.isArray(list) || list.length === 0) {
    throw new DatabaseError(
      'BadRequest',
      `${lacks('operations')} The patch request must hold a non-empty list of operations.`,
    );
  }
  if (list.length > OPERATIONS_MAX) {
    throw new DatabaseError(
      'BadRequest',
      `The number of patch operations cannot exceed '${OPERATIONS_MAX}'. The request has ${list.length}, ` +
        `and can't exceed ${OPERATIONS_MAX}.`,
    );
  }
  const condition = isJsonObject(body) ? body.condition : undefined;
  if (condition !== undefined && condition !== null && typeof condition !== 'string') {
    throw new DatabaseError('BadRequest', 'The condition of a patch request must be a string.');
  }
  return {
    condition: condition ?? undefined,
    operations: list.map((entry) => parseOperation(entry, keyPaths)),
  };
}

function parseOperation(entry: Json, keyPaths: readonly (readonly string[])[]): PatchOperation {
  if (!isJsonObject(entry)) throw new DatabaseError('BadRequest', 'A patch operation must be an object.');
  for (const name of ['op', 'path'])
    if (entry[name] === undefined) throw new DatabaseError('BadRequest', lacks(name));
  const op = KINDS.find((kind) => kind === entry.op);
  if (op === undefined) {
    throw new DatabaseError(
      'BadRequest',
      `Invalid value of the patch operation 'op' property in patch request: ${told(entry.op)} ` +
        `is not one of ${KINDS.join(', ')}.`,
    );
  }
  const path = parsePointer(entry.path);
  checkTarget(path, keyPaths);
  const from = op === 'move' ? parsePointer(entry.from) : undefined;
  if (from !== undefined) checkTarget(from, keyPaths);
  // In an array, the next element would shift into the removed one's position and receive the value.
  if (from !== undefined && from.length < path.length && isAtOrAbove(from, path)) {
    throw new DatabaseError('BadRequest', 'A patch cannot move a value into itself.');
  }
  if ((op === 'add' || op === 'set' || op === 'replace' || op === 'incr') && entry.value === undefined) {
    throw new DatabaseError('BadRequest', `${lacks('value')} The patch operation '${op}' needs a value.`);
  }
  if (entry.value !== undefined) checkValue(entry.value, NESTING_MAX - path.length);
  return { op, path, from, value: entry.value };
}

/**
 * `levels` is the nesting depth that remains. It is checked first, because copying and serializing a value
 * are recursive. A number outside the range of doubles is refused, since other regions would get null.
 */
function checkValue(value: Json, levels: number): void {
  if (typeof value === 'number' && !Number.isFinite(value)) {
    throw new DatabaseError('BadRequest', 'A number in the patch request is out of range.');
  }
  if (!Array.isArray(value) && !isJsonObject(value)) return;
  if (levels <= 0) {
    throw new DatabaseError('BadRequest', `The patch nests the item deeper than ${NESTING_MAX} levels.`);
  }
  for (const inner of Object.values(value)) checkValue(inner, levels - 1);
}

/** A path replicates as UTF-8, in which a lone surrogate would turn into the name of another property. */
function parsePointer(value: Json | undefined): string[] {
  if (typeof value !== 'string' || !value.startsWith('/') || value.length < 2 || !isWellFormed(value)) {
    throw new DatabaseError(
      'BadRequest',
      `One of the specified inputs is invalid. The patch path ${told(value)} is not valid.`,
    );
  }
  return value
    .slice(1)
    .split('/')
    .map((segment) => segment.replaceAll('~1', '/').replaceAll('~0', '~'));
}

/**
 * Describes a value in an error. It converts only strings: a client's object may have a member `toString`.
 */
function told(value: Json | undefined): string {
  return typeof value === 'string' ? `'${value}'` : `of type ${typeof value}`;
}

function checkTarget(path: readonly string[], keyPaths: readonly (readonly string[])[]): void {
  const touchesKey = keyPaths.some((key) => {
    const shorter = Math.min(key.length, path.length);
    return key.slice(0, shorter).every((segment, place) => segment === path[place]);
  });
  if ((path.length === 1 && SYSTEM.has(path[0] ?? '')) || touchesKey) {
    const phrase = SYSTEM.has(path[0] ?? '')
      ? `Invalid patch request: Cannot patch system property '${path[0]}'.`
      : "PartitionKey extracted from document doesn't match the one specified in the header.";
    throw new DatabaseError(
      'BadRequest',
      `${phrase} The patch path '/${path.join('/')}' points to a property that cannot be changed.`,
    );
  }
}

/**
 * Changes `item` in place, and returns it with the edits that were made. `operations` are not modified.
 * @throws DatabaseError `BadRequest` when an operation does not fit. The earlier ones have then been applied.
 */
export function applyPatch(
  item: JsonObject,
  operations: readonly PatchOperation[],
  beforeEach?: (operation: PatchOperation) => void,
  sharesArrays = false,
): { readonly item: JsonObject; readonly edits: PathEdit[] } {
  const edits: PathEdit[] = [];
  for (const [place, operation] of operations.entries()) {
    beforeEach?.(operation);
    try {
      applyOne(item, operation, edits);
    } catch (error) {
      if (!(error instanceof DatabaseError)) throw error;
      throw new DatabaseError(error.code, `For Operation(${place + 1}): ${error.message}`);
    }
  }
  // A caller that changes the item only by further patches of the same write needs no copies.
  if (sharesArrays) return { item, edits };
  for (const [at, edit] of edits.entries())
    if (edit.kind === 'set' && Array.isArray(edit.value))
      edits[at] = { ...edit, value: asLogged(edit.value) };
  return { item, edits };
}

function applyOne(item: JsonObject, operation: PatchOperation, edits: PathEdit[]): void {
  const { op, path, from = [] } = operation;
  if (op === 'incr') {
    const operands = increment(item, path, operation.value ?? null);
    const array = arrayAround(item, path);
    appendEdit(edits, array === undefined ? { kind: 'increment', path, ...operands } : editOf(item, array));
    return;
  }
  if (op === 'move') {
    const moved = remove(item, from);
    appendEdit(edits, editOf(item, from));
    put(item, path, moved, true);
  } else applyInPlace(item, operation);
  const edit = editOf(item, path);
  const isAppend =
    op !== 'move' &&
    edit.kind === 'set' &&
    edit.path.length < path.length &&
    (op === 'add' || path.at(-1) === '-');
  appendEdit(edits, isAppend ? Object.assign(edit, { isAppend }) : edit);
}

/** Functions that undo the changes made so far, when they are called from last to first. */
export type UndoLog = (() => void)[];

/**
 * Changes `item` itself by any operation but a move.
 * @throws DatabaseError `BadRequest` when the operation does not fit the item.
 */
export function applyInPlace(item: JsonObject, operation: PatchOperation, undo?: UndoLog): void {
  const { op, path, value = null } = operation;
  if (op === 'replace' && pointedValue(item, path) === undefined)
    throw missing(path, `Node('${firstAbsent(item, path)}') to be replaced is absent.`);
  if (op === 'incr') increment(item, path, value, undo);
  else if (op === 'remove') remove(item, path, undo);
  // A copy, since later operations may change its contents, and a patch may be applied more than once.
  else put(item, path, cloneJson(value), op === 'add', undo);
}

/** The edit that reproduces the item's current value at `path`, or its absence. */
function editOf(item: JsonObject, path: readonly string[]): PathEdit {
  const place = arrayAround(item, path) ?? path;
  const value = pointedValue(item, place);
  // A later operation may change the original. If that is an array, the operation also replaces this edit, so
  // `applyPatch` copies arrays only once, at its end.
  return value === undefined
    ? { kind: 'remove', path: place }
    : { kind: 'set', path: place, value: Array.isArray(value) ? value : asLogged(value) };
}

/** A copy through JSON, as other regions will read it. */
function asLogged(value: Json): Json {
  return parseExact(stringifyJson(value));
}

/**
 * The path of the outermost array that `path` enters. An index may mean another element in another region.
 */
export function arrayAround(item: JsonObject, path: readonly string[]): readonly string[] | undefined {
  let value: Json | undefined = item;
  for (const [place, segment] of path.entries()) {
    if (Array.isArray(value)) return path.slice(0, place);
    value = isJsonObject(value) && Object.hasOwn(value, segment) ? value[segment] : undefined;
  }
  return undefined;
}

/** A long integer as it is, and any other number as a double; undefined if the value is not a number. */
function operandOf(value: Json): Json | undefined {
  const double = doubleOf(value);
  return Number.isSafeInteger(double) || integerOf(value) === undefined ? double : value;
}

/** Returns the operands. Integers of up to 20 digits add exactly. */
function increment(
  item: JsonObject,
  path: readonly string[],
  amount: Json,
  undo?: UndoLog,
): { by: Json; from: Json } {
  const current = pointedValue(item, path);
  const [by, from] = [operandOf(amount), current === undefined ? 0 : operandOf(current)];
  if (by === undefined || from === undefined) {
    const phrase =
      by === undefined
        ? 'The Increment patch operation requested has an unsupported data type.'
        : `Node('${path.at(-1)}') is not a number.`;
    throw new DatabaseError(
      'BadRequest',
      `${phrase} The patch path '/${path.join('/')}' can only be incremented by a number if it ` +
        'holds a number.',
    );
  }
  // Adding 0 avoids -0, which no merged sum has. It would show only where the counter was collected.
  const sum = Number(doubleOf(from)) + Number(doubleOf(by)) + 0;
  if (!Number.isFinite(sum)) throw new DatabaseError('BadRequest', 'The incremented value is out of range.');
  const [a, b] = [integerOf(from), integerOf(by)];
  put(item, path, a === undefined || b === undefined ? sum : fromInteger(a + b), false, undo);
  return { by, from };
}

/** The value at a path, which may have indexes into arrays. */
export function pointedValue(item: Json, path: readonly string[]): Json | undefined {
  return path.reduce<Json | undefined>(childOf, item);
}

export function childOf(value: Json | undefined, segment: string): Json | undefined {
  if (Array.isArray(value)) return value[arrayIndex(segment, value.length - 1) ?? -1];
  return isJsonObject(value) && Object.hasOwn(value, segment) ? value[segment] : undefined;
}

function parentOf(item: JsonObject, path: readonly string[], inserts = false): Json[] | JsonObject {
  const parent = pointedValue(item, path.slice(0, -1));
  if (Array.isArray(parent) || isJsonObject(parent)) return parent;
  throw missing(
    path,
    `${inserts ? 'Add' : 'Given'} Operation can only create a child object of an existing node(array or ` +
      `object) and cannot create path recursively, no path found beyond: '${firstAbsent(item, path)}'.`,
  );
}

function put(item: JsonObject, path: readonly string[], value: Json, inserts: boolean, undo?: UndoLog): void {
  const parent = parentOf(item, path, inserts);
  const leaf = path.at(-1) ?? '';
  if (!Array.isArray(parent)) {
    const old = Object.hasOwn(parent, leaf) ? parent[leaf] : undefined;
    undo?.push(() => (old === undefined ? delete parent[leaf] : defineMember(parent, leaf, old)));
    defineMember(parent, leaf, value);
    return;
  }
  const index = leaf === '-' ? parent.length : arrayIndex(leaf, parent.length);
  if (index === undefined) throw missing(path, `Index('${leaf}') to operate on is out of array bounds.`);
  const replaced = parent.splice(index, inserts ? 0 : 1, value);
  undo?.push(() => parent.splice(index, 1, ...replaced));
}

/** Returns the removed value. */
function remove(item: JsonObject, path: readonly string[], undo?: UndoLog): Json {
  const old = pointedValue(item, path);
  const leaf = path.at(-1) ?? '';
  if (old === undefined) {
    const from = firstAbsent(item, path);
    throw missing(path, `Path(from '${from}') on which patch operation has to be applied is absent.`);
  }
  const parent = parentOf(item, path);
  if (Array.isArray(parent)) {
    parent.splice(Number(leaf), 1);
    undo?.push(() => parent.splice(Number(leaf), 0, old));
  } else {
    undo?.push(restoreMembers(parent));
    delete parent[leaf];
  }
  return old;
}

/** A function that gives the object its present members again, in their present order. */
function restoreMembers(object: JsonObject): () => void {
  const members = Object.entries(object);
  return () => {
    for (const name of Object.keys(object)) delete object[name];
    for (const [name, value] of members) defineMember(object, name, value);
  };
}

function arrayIndex(segment: string, max: number): number | undefined {
  if (!/^(0|[1-9]\d{0,9})$/.test(segment)) return undefined;
  const index = Number(segment);
  return index <= max ? index : undefined;
}

function firstAbsent(item: JsonObject, path: readonly string[]): string | undefined {
  return path.find((_, place) => pointedValue(item, path.slice(0, place + 1)) === undefined);
}

function lacks(property: string): string {
  return `The required property '${property}' could not be found in patch request.`;
}

/** `phrase` is Azure's sentence, which programs look for. */
function missing(path: readonly string[], phrase: string): DatabaseError {
  return new DatabaseError(
    'BadRequest',
    `${phrase} The patch path '/${path.join('/')}' does not exist in the item.`,
  );
}
