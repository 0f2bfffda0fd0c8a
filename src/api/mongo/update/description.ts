/**
 * Builds the `updateDescription` of a change event from both versions of the document and the paths that
 * operators assigned, which the log holds. For operators, MongoDB reports those paths. For a pipeline it
 * compares the versions, and reports whichever is smaller in its oplog, the delta or the whole value; this
 * file computes the same sizes.
 */
import { forEachSteps, isHeavy, StepCounter, type Steps } from '../../../base/index.ts';
import {
  bsonSize,
  bsonSizeSteps,
  type Doc,
  doc,
  identicalSteps,
  isDoc,
  isIndex,
  itemPath,
  type MaybeValue,
  type Value,
} from '../bson/index.ts';
import { compareParts } from './update-paths.ts';

type Path = readonly (string | number)[];

/** A field or element set to `value`, an array cut to `newSize`, or else a removed field. */
interface Change {
  readonly path: Path;
  readonly value?: Value;
  readonly newSize?: number;
}

/** How an update was written. */
export interface UpdateKind {
  readonly isPipeline: boolean;
  /** The paths in the item that its operators assigned, as far as they are known. */
  readonly assigned: readonly (readonly string[])[];
}

/** The changes within a value, and the bytes that MongoDB's log takes for them. */
interface Delta {
  readonly changes: Change[];
  readonly bytes: number;
}

const DOCUMENT_DELTA_BYTES = 5;
const ARRAY_DELTA_BYTES = 9;
/** The overhead of a delta's list of removed, updated or added fields. */
const SECTION_BYTES = 8;
const RESIZE_BYTES = 7;
/** The overhead of an oplog entry around its delta. */
const ENTRY_BYTES = 15;

const MEMBERS_PER_STEP = 64;
/** Measuring a value up to this size takes a few milliseconds. */
const MEASURED_BYTES_MAX = 64 << 10;
/** The work of describing one change. */
const CHANGE_WORK = 1_024;

const nameBytes = (name: string | number): number => 2 + Buffer.byteLength(String(name));

/**
 * The assigned paths as a tree, keyed by the item's property names. A node without children was assigned
 * whole.
 */
type Assigned = ReadonlyMap<string, Assigned>;

function treeOf(paths: UpdateKind['assigned']): Assigned {
  type Node = Map<string, Node>;
  const root: Node = new Map();
  for (const path of paths) {
    let node = root;
    for (const name of path) {
      const child = node.get(name) ?? new Map();
      node.set(name, child);
      node = child;
    }
  }
  return root;
}

function below(assigned: Assigned | undefined, name: string | number, path: Path): Assigned | undefined {
  return assigned?.get(itemPath(path.length === 0 ? [`${name}`] : ['', `${name}`]).at(-1) as string);
}

/** Operators are applied, and so reported, in the order of their paths. */
function inOrder(document: Doc, assigned: Assigned | undefined): Iterable<string> {
  return assigned?.size ? [...document.keys()].sort(compareParts) : document.keys();
}

/** The fields of `after` that follow the old ones: those that are new, and those that have moved. */
function appendedFields(before: Doc, after: Doc): Set<string> {
  const names = [...after.keys()];
  let kept = 0;
  for (const name of before.keys()) if (names[kept] === name) kept++;
  return new Set(names.slice(kept));
}

/**
 * The removed fields, sorted by name. With `listsEndFirst`, those from the end of the document come first.
 */
function missingFields(before: Doc, after: Doc, listsEndFirst: boolean): string[] {
  const names = [...before.keys()];
  const atEnd = listsEndFirst ? names.splice(names.findLastIndex((name) => after.has(name)) + 1) : [];
  return [...atEnd, ...names.filter((name) => !after.has(name)).sort(compareParts)];
}

class Comparison {
  readonly #isPipeline: boolean;
  readonly #members = new StepCounter(MEMBERS_PER_STEP);

  constructor(isPipeline: boolean) {
    this.#isPipeline = isPipeline;
  }

  *ofDocuments(before: Doc, after: Doc, path: Path, assigned?: Assigned): Steps<Delta> {
    const appended = appendedFields(before, after);
    const [removed, updated, added, nested]: [Delta[], Delta[], Delta[], Delta[]] = [[], [], [], []];
    for (const name of missingFields(before, after, this.#isPipeline && appended.size === 0))
      removed.push({ changes: [{ path: [...path, name] }], bytes: nameBytes(name) + 1 });
    for (const name of inOrder(after, assigned)) {
      const [old, value] = [appended.has(name) ? undefined : before.get(name), after.get(name) as Value];
      const own = below(assigned, name, path);
      if (yield* this.#isUnchanged(old, value, own)) continue;
      const inner = yield* this.#within(old, value, [...path, name], own);
      const { changes, bytes } = inner ?? (yield* this.#whole([...path, name], value));
      const section = inner ? nested : old === undefined ? added : updated;
      section.push({ changes, bytes: bytes + nameBytes(name) + (inner ? 1 : 0) });
    }
    const sections = [removed, updated, added].filter(({ length }) => length > 0);
    return joined([...sections, nested].flat(), DOCUMENT_DELTA_BYTES + sections.length * SECTION_BYTES);
  }

  *#isUnchanged(before: MaybeValue, after: Value, assigned: Assigned | undefined): Steps<boolean> {
    this.#members.add();
    if (this.#members.isDue()) yield;
    return assigned === undefined && (before === after || (yield* identicalSteps(before, after)));
  }

  /** Only the sizes of a pipeline's changes decide anything. */
  *#whole(path: Path, value: Value): Steps<Delta> {
    return { changes: [{ path, value }], bytes: this.#isPipeline ? yield* sizeUpTo(value, Infinity) : 0 };
  }

  /** Undefined if MongoDB reports the new value whole. */
  *#within(
    before: MaybeValue,
    after: Value,
    path: Path,
    assigned: Assigned | undefined,
  ): Steps<Delta | undefined> {
    if (!this.#isPipeline && !assigned?.size) return undefined;
    let delta: Delta | undefined;
    if (Array.isArray(before) && Array.isArray(after))
      delta = yield* this.#ofArrays(before, after, path, assigned);
    else if (isDoc(before) && isDoc(after)) delta = yield* this.ofDocuments(before, after, path, assigned);
    return delta && this.#isPipeline && (yield* sizeUpTo(after, delta.bytes)) <= delta.bytes
      ? undefined
      : delta;
  }

  *#ofArrays(before: Value[], after: Value[], path: Path, assigned: Assigned | undefined): Steps<Delta> {
    const parts: Delta[] = [];
    if (after.length < before.length)
      parts.push({ changes: [{ path, newSize: after.length }], bytes: RESIZE_BYTES });
    for (const [at, value] of after.entries()) {
      const [place, inner] = [[...path, at], below(assigned, at, path)];
      if (yield* this.#isUnchanged(before[at], value, inner)) continue;
      // Setting an element beyond the end implies the nulls before it.
      const isPadding = value === null && at >= before.length && at < after.length - 1 && inner === undefined;
      if (isPadding && !this.#isPipeline) continue;
      const { changes, bytes } =
        (yield* this.#within(before[at], value, place, inner)) ?? (yield* this.#whole(place, value));
      parts.push({ changes, bytes: bytes + nameBytes(at) + 1 });
    }
    return joined(parts, ARRAY_DELTA_BYTES);
  }
}

/** MongoDB reports the result of a pipeline as an update if the changes take less room than the document. */
export function* isReportedAsUpdate(before: Doc, after: Doc): Steps<boolean> {
  const { changes, bytes } = yield* new Comparison(true).ofDocuments(before, after, []);
  return changes.length > 0 && ENTRY_BYTES + bytes < (yield* sizeUpTo(after, ENTRY_BYTES + bytes));
}

/** The value's size in BSON. If that is above `limit`, the result may be any number above it. */
function* sizeUpTo(value: Value, limit: number): Steps<number> {
  if (limit <= MEASURED_BYTES_MAX || !isHeavy(value)) return bsonSize(value, limit);
  return yield* bsonSizeSteps(value as Doc | Value[]);
}

function joined(parts: readonly Delta[], ownBytes: number): Delta {
  return {
    changes: parts.flatMap(({ changes }) => changes),
    bytes: parts.reduce((sum, { bytes }) => sum + bytes, ownBytes),
  };
}

const isAmbiguous = (part: string | number, at: number): boolean =>
  typeof part === 'string' && (part.includes('.') || (at > 0 && isIndex(part)));

/**
 * The description of an expanded event. Applying it to `before` gives `after`. Null if the update has neither
 * changed nor assigned a field: like mongod, a stream reports an assignment also if the value is the same.
 */
export function* descriptionSteps(before: Doc, after: Doc, kind: UpdateKind): Steps<Doc | null> {
  const [updatedFields, ambiguous] = [doc(), doc()];
  const removedFields: string[] = [];
  const truncatedArrays: Doc[] = [];
  const comparison = new Comparison(kind.isPipeline);
  const { changes } = yield* comparison.ofDocuments(before, after, [], treeOf(kind.assigned));
  if (changes.length === 0 && kind.assigned.length === 0) return null;
  yield* forEachSteps(changes, CHANGE_WORK, ({ path, value, newSize }) => {
    const field = path.join('.');
    if (newSize !== undefined) truncatedArrays.push(doc({ field, newSize }));
    else if (value === undefined) removedFields.push(field);
    else updatedFields.set(field, value);
    if (path.some(isAmbiguous)) ambiguous.set(field, [...path]);
  });
  return doc({ updatedFields, removedFields, truncatedArrays, disambiguatedPaths: ambiguous });
}
