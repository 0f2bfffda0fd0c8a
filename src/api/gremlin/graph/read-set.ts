/** Optimistic concurrency: a write commits only if what its traversal read of the element still holds. */
import { isDeepStrictEqual } from 'node:util';
import type { JsonObject } from '../../../base/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { Element } from '../language/values.ts';
import { entriesOf, RESERVED } from './layout.ts';

/** Stands for all properties, present or not. No property has this name. */
const ALL_PROPERTIES = '';
/** The read set keeps this many of the latest index searches, and tests each write against them. */
const SEARCHES_MAX = 64;

/** A write that had no effect, because another request created, changed or dropped its element first. */
export class WriteConflict extends DatabaseError {
  readonly elementKey: string;

  constructor(code: 'Conflict' | 'NotFound' | 'PreconditionFailed', message: string, elementKey: string) {
    super(code, message);
    this.elementKey = elementKey;
  }
}

export function changedAfterRead({ id, key }: Element): WriteConflict {
  return new WriteConflict('PreconditionFailed', `The element '${id}' changed after it was read.`, key);
}

/** Whether a finished index search, which did not return the element, would return its `current` version. */
export type IsPhantom = (element: Element, current: JsonObject) => boolean;

/**
 * A property's values for comparison. Their ids are left out, as they change even if the same value is set.
 */
function contentOf(item: JsonObject, name: string): unknown {
  return entriesOf(item, name).map(({ _value, _meta, _type }) => [_value, _meta, _type]);
}

export class ReadSet {
  #names: WeakMap<Element, Set<string>> | undefined;
  readonly #searches: IsPhantom[] = [];

  /** Records a read of the named properties, or of all if there are no names. */
  addProperties(element: Element, names: readonly string[]): void {
    this.#names ??= new WeakMap();
    const known = this.#names.get(element) ?? new Set();
    this.#names.set(element, known);
    for (const name of names.length > 0 ? names : [ALL_PROPERTIES]) known.add(name);
  }

  addSearch(isPhantom: IsPhantom): void {
    if (this.#searches.push(isPhantom) > SEARCHES_MAX) this.#searches.shift();
  }

  /** Whether a change of the element's properties could invalidate one of the traversal's reads. */
  includes(element: Element): boolean {
    return this.#names?.has(element) || this.#searches.length > 0;
  }

  namesOf(element: Element): string[] {
    return [...(this.#names?.get(element) ?? [])];
  }

  forget(element: Element, name: string): void {
    this.#names?.get(element)?.delete(name);
  }

  /** Whether the traversal's reads of `element.item` would give the same results for `current`. */
  holds(element: Element, current: JsonObject, names: readonly string[] = this.namesOf(element)): boolean {
    const { item } = element;
    const isSame = (name: string): boolean =>
      isDeepStrictEqual(contentOf(item, name), contentOf(current, name));
    const isAllSame = (): boolean =>
      Object.keys({ ...item, ...current }).every((name) => RESERVED.has(name) || isSame(name));
    return (
      ['label', '_vertexId', '_sink'].every((name) => item[name] === current[name] || isSame(name)) &&
      names.every((name) => (name === ALL_PROPERTIES ? isAllSame() : isSame(name))) &&
      // The traversal's own write may make the element match an earlier search, which is no conflict.
      (element.isWritten || !this.#searches.some((isPhantom) => isPhantom(element, current)))
    );
  }
}
