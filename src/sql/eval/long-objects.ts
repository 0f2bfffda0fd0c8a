/**
 * Caches the key lists of objects with thousands of members. V8 keeps such objects as hash tables, and sorts
 * all keys each time it lists them: a pause of 15 ms or more for 100,000. So code that builds such an object
 * in steps records its key list here.
 */
import { type JsonObject, type Steps, sortNumberSteps } from '../../base/index.ts';

/** The elements processed between two yields; about ten times as many characters cost the same. */
export const PIECE = 4_096;

/** Listing up to this many keys takes less than a millisecond. */
const LONG = 4_096;

/** The highest array index in JavaScript. */
const PLACE_MAX = 2 ** 32 - 2;

const lists = new WeakMap<object, readonly string[]>();

/** Like `Object.keys`. The caller must not modify the result. */
export function namesOf(object: JsonObject): readonly string[] {
  return lists.get(object) ?? Object.keys(object);
}

/** The cached key list of a large object; undefined if there is none. */
export function namesAtHand(object: object): readonly string[] | undefined {
  return lists.get(object);
}

/** Records an object's keys as its members are added. */
export class NameList {
  readonly #places: number[] = [];
  readonly #names: string[] = [];

  /** Call this before adding the member to `object`. */
  add(object: JsonObject, name: string): void {
    if (Object.hasOwn(object, name)) return;
    const place = placeIn(name);
    if (place === undefined) this.#names.push(name);
    else this.#places.push(place);
  }

  /** Caches the list if the object is large. The object's keys must not change afterwards. */
  *leaveFor(object: JsonObject): Steps<void> {
    if (this.#places.length + this.#names.length <= LONG) return;
    lists.set(object, this.#places.length === 0 ? this.#names : yield* this.#allSteps());
  }

  *#allSteps(): Steps<string[]> {
    const all: string[] = [];
    for (const place of yield* sortNumberSteps(Float64Array.from(this.#places))) {
      all.push(String(place));
      if (all.length % PIECE === 0) yield;
    }
    for (const name of this.#names) all.push(name);
    return all;
  }
}

/** The array index that a key spells, if any. JavaScript lists such keys first, in numeric order. */
function placeIn(name: string): number | undefined {
  if (!/^(?:0|[1-9][0-9]{0,9})$/.test(name)) return undefined;
  const number = Number(name);
  return number <= PLACE_MAX ? number : undefined;
}
