/**
 * The `updateDescription` of a change event. The log has both versions of the document and the paths that
 * operators assigned, but only up to the first array: within an array, the versions are compared.
 */
import {
  bsonSize,
  type Doc,
  doc,
  isDoc,
  isIdentical,
  isIndex,
  itemPath,
  type MaybeValue,
  type Value,
} from '../bson/index.ts';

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
/** Of a delta's list of removed, updated or added fields. */
const SECTION_BYTES = 8;
const RESIZE_BYTES = 7;

const nameBytes = (name: string | number): number => 2 + Buffer.byteLength(String(name));

/** Changes of single fields keep the order of the old ones, and append the new ones. */
function keepsOrder(before: Doc, after: Doc): boolean {
  const names = [...after.keys()];
  return [...before.keys()].filter((name) => after.has(name)).every((name, at) => names[at] === name);
}

class Comparison {
  readonly #isPipeline: boolean;
  readonly #assigned: ReadonlySet<string>;

  constructor({ isPipeline, assigned }: UpdateKind) {
    this.#isPipeline = isPipeline;
    this.#assigned = new Set(assigned.map((path) => JSON.stringify(path)));
  }

  ofDocuments(before: Doc, after: Doc, path: Path): Delta {
    const parts: Delta[] = [];
    const sections = new Set<string>();
    for (const name of before.keys()) {
      if (after.has(name)) continue;
      sections.add('removed');
      parts.push({ changes: [{ path: [...path, name] }], bytes: nameBytes(name) + 1 });
    }
    for (const [name, value] of after) {
      if (isIdentical(before.get(name), value)) continue;
      const inner = this.#within(before.get(name), value, [...path, name]);
      if (inner === undefined) sections.add(before.has(name) ? 'updated' : 'added');
      const { changes, bytes } = inner ?? whole([...path, name], value);
      parts.push({ changes, bytes: bytes + nameBytes(name) + (inner ? 1 : 0) });
    }
    return joined(parts, DOCUMENT_DELTA_BYTES + sections.size * SECTION_BYTES);
  }

  /** Undefined if MongoDB reports the new value whole. */
  #within(before: MaybeValue, after: Value, path: Path): Delta | undefined {
    let delta: Delta | undefined;
    if (Array.isArray(before) && Array.isArray(after)) delta = this.#ofArrays(before, after, path);
    else if (isDoc(before) && isDoc(after) && !this.#isAssigned(path) && keepsOrder(before, after))
      delta = this.ofDocuments(before, after, path);
    return delta && this.#isPipeline && bsonSize(after, delta.bytes) < delta.bytes ? undefined : delta;
  }

  #isAssigned(path: Path): boolean {
    return this.#assigned.has(JSON.stringify(itemPath(path.map(String))));
  }

  #ofArrays(before: Value[], after: Value[], path: Path): Delta | undefined {
    let changed = [...after.keys()].filter((at) => !isIdentical(before[at], after[at]));
    if (!this.#isPipeline) {
      // Operators report single elements only if they append to others, or set one.
      const isAppend = before.length > 0 && changed[0] === before.length;
      if (!isAppend && (before.length !== after.length || changed.length > 1)) return undefined;
      // Setting an element beyond the end implies the nulls before it.
      if (changed.slice(0, -1).every((at) => after[at] === null)) changed = changed.slice(-1);
    }
    const parts = changed.map((at) => {
      const [value, place] = [after[at] as Value, [...path, at]];
      const { changes, bytes } = this.#within(before[at], value, place) ?? whole(place, value);
      return { changes, bytes: bytes + nameBytes(at) + 1 };
    });
    if (after.length < before.length)
      parts.unshift({ changes: [{ path, newSize: after.length }], bytes: RESIZE_BYTES });
    return joined(parts, ARRAY_DELTA_BYTES);
  }
}

function whole(path: Path, value: Value): Delta {
  return { changes: [{ path, value }], bytes: bsonSize(value) };
}

function joined(parts: readonly Delta[], ownBytes: number): Delta {
  return {
    changes: parts.flatMap(({ changes }) => changes),
    bytes: parts.reduce((sum, { bytes }) => sum + bytes, ownBytes),
  };
}

const isAmbiguous = (part: string | number, at: number): boolean =>
  typeof part === 'string' && (part.includes('.') || (at > 0 && isIndex(part)));

/** Applying the result to `before` gives `after`. */
export function describeUpdate(before: Doc, after: Doc, kind: UpdateKind, isExpanded: boolean): Doc {
  const [updatedFields, ambiguous] = [doc(), doc()];
  const removedFields: string[] = [];
  const truncatedArrays: Doc[] = [];
  for (const { path, value, newSize } of new Comparison(kind).ofDocuments(before, after, []).changes) {
    const field = path.join('.');
    if (newSize !== undefined) truncatedArrays.push(doc({ field, newSize }));
    else if (value === undefined) removedFields.push(field);
    else updatedFields.set(field, value);
    if (path.some(isAmbiguous)) ambiguous.set(field, [...path]);
  }
  return doc({
    updatedFields,
    removedFields,
    truncatedArrays,
    disambiguatedPaths: isExpanded ? ambiguous : undefined,
  });
}
