import {
  type Doc,
  fail,
  heapSize,
  isDoc,
  isIndex,
  type MaybeValue,
  show,
  type Value,
} from '../bson/index.ts';
import { childOf, MEMORY_BYTES_MAX } from '../expression/index.ts';

/** The most nulls that one update may add to arrays to reach the indexes that it sets. */
const PADDING_MAX = 1_500_000;

/** A document being updated. It copies what it changes, once, and leaves the original as it was. */
export class Draft {
  readonly root: Doc;
  readonly #copies = new Set<Value>();
  #padding = 0;
  #bytes = 0;
  /** Set during replay: functions that undo the current update's changes when called from last to first. */
  #undo: (() => void)[] | undefined;

  constructor(original: Doc) {
    this.root = new Map(original);
  }

  /** Starts one of the updates that replay runs on this draft. Replay does not check sizes. */
  beginReplay(): void {
    this.#undo = [];
    this.#padding = 0;
  }

  /** Takes back the changes since `beginReplay`. */
  rollBack(): void {
    for (const restore of this.#undo?.splice(0).reverse() ?? []) restore();
  }

  /** The draft's own copy of the array at the path, to which the caller may append. */
  extensibleArray(parts: readonly string[]): Value[] {
    const array = this.#ownedAt(parts) as Value[];
    const { length } = array;
    this.#undo?.push(() => array.splice(length));
    return array;
  }

  get(parts: readonly string[]): MaybeValue {
    return parts.reduce<MaybeValue>(childOf, this.root);
  }

  /** Refuses a path that leads through a scalar, or through an array by a name. */
  checkViable(parts: readonly string[]): void {
    let value: MaybeValue = this.root;
    for (const [at, part] of parts.entries()) {
      if (value === undefined) return;
      if (!isDoc(value) && !(Array.isArray(value) && isIndex(part)))
        fail('PathNotViable', `Cannot create field '${part}' in element {${parts[at - 1]}: ${show(value)}}`);
      value = childOf(value, part);
    }
  }

  /** Sets a value; undefined removes a field and turns an array element into null. */
  set(parts: readonly string[], value: MaybeValue): void {
    this.checkViable(parts);
    if (this.#undo === undefined) this.#bytes += heapSize(value);
    if (this.#bytes > MEMORY_BYTES_MAX) fail(17419, 'Resulting document after update is too large');
    this.#put(this.#ownedAt(parts.slice(0, -1)), parts.at(-1) as string, value);
  }

  /** Copies or creates the containers on the path, and returns the last. */
  #ownedAt(parts: readonly string[]): Doc | Value[] {
    let parent: Doc | Value[] = this.root;
    for (const part of parts) {
      let child = childOf(parent, part) as Doc | Value[] | undefined;
      if (child === undefined || !this.#copies.has(child)) {
        child = Array.isArray(child) ? [...child] : new Map(child);
        this.#copies.add(child);
        this.#put(parent, part, child);
      }
      parent = child;
    }
    return parent;
  }

  #put(parent: Doc | Value[], name: string, value: MaybeValue): void {
    this.#undo?.push(undoOf(parent, name, value));
    if (Array.isArray(parent)) {
      const index = Number(name);
      this.#padding += Math.max(0, index - parent.length);
      if (this.#padding > PADDING_MAX) fail(34, `can't backfill more than ${PADDING_MAX} elements`);
      while (parent.length < index) parent.push(null);
      parent[index] = value ?? null;
    } else if (value === undefined) parent.delete(name);
    else parent.set(name, value);
  }
}

/** A function that undoes the assignment of `value`, and restores the order of the fields. */
function undoOf(parent: Doc | Value[], name: string, value: MaybeValue): () => void {
  const old = childOf(parent, name);
  if (Array.isArray(parent)) {
    const { length } = parent;
    return () => (old === undefined ? parent.splice(length) : parent.splice(Number(name), 1, old));
  }
  if (value !== undefined) return () => (old === undefined ? parent.delete(name) : parent.set(name, old));
  const fields = [...parent];
  return () => {
    parent.clear();
    for (const field of fields) parent.set(...field);
  };
}
