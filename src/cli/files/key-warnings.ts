/** Warns of rows that lack their partition key, or repeat the key of an earlier row. */
import {
  childOf,
  hashText,
  type Json,
  type JsonObject,
  plainScalar,
  stringifyJson,
} from '../../base/index.ts';
import type { ItemRow } from './item-ids.ts';
import { flatElement } from './preview.ts';

const REPEATS_SHOWN = 10;
/** 32 MB of hashes, which take three million items. */
const SEEN_SLOTS_MAX = 1 << 22;

/** A set of items, as 53-bit hashes: a `Set` of a million identities would double an import's memory. */
export class SeenItems {
  #slots = new Float64Array(1 << 10);
  #count = 0;

  /** Adds an item, and returns whether it was already there. A full set ignores new items. */
  add(identity: string): boolean {
    const hash = (hashText(identity, 1) >>> 11) * 2 ** 32 + (hashText(identity) >>> 0) || 1;
    const at = this.#slotOf(hash);
    if (this.#slots[at] === hash) return true;
    if (this.#count >= SEEN_SLOTS_MAX * 0.75) return false;
    this.#slots[at] = hash;
    if (++this.#count * 2 > this.#slots.length && this.#slots.length < SEEN_SLOTS_MAX) {
      const old = this.#slots;
      this.#slots = new Float64Array(old.length * 2);
      for (const one of old) if (one !== 0) this.#slots[this.#slotOf(one)] = one;
    }
    return false;
  }

  #slotOf(hash: number): number {
    const mask = this.#slots.length - 1;
    let at = hash & mask;
    while (this.#slots[at] !== 0 && this.#slots[at] !== hash) at = (at + 1) & mask;
    return at;
  }
}

/** A row that has none of the key's fields, as in a stored form, is told from others by its text. */
export function rowIdentity(
  keyFields: readonly string[],
  { item, text }: { item: JsonObject; text: string },
): string {
  const values = keyFields.map((name) => item[name] ?? Object(item.properties)[name] ?? null);
  return values.every((value) => value === null) ? text : stringifyJson(values);
}

export interface KeyRules {
  /** Tells this container's items from the others in `seen`. */
  readonly link: string;
  /** The paths of the partition key, each as its names. */
  readonly paths: readonly (readonly string[])[];
  /** The members that identify a row; undefined for NoSQL. */
  readonly keyFields: readonly string[] | undefined;
  readonly keepExisting?: boolean;
  /** The items of earlier files, to detect duplicates across files. */
  readonly seen?: SeenItems | undefined;
  readonly note: (message: string) => void;
  /** Names a line in messages. */
  readonly placeOf: (line: number) => string;
}

export class KeyWarnings {
  readonly #rules: KeyRules;
  readonly #seen: SeenItems;
  #repeatCount = 0;
  #hasNotedMissingKey = false;

  constructor(rules: KeyRules) {
    this.#rules = rules;
    this.#seen = rules.seen ?? new SeenItems();
  }

  /** A writer passes the row's `identity`, which it has already. */
  check(row: ItemRow, identity?: string): void {
    const { link, paths, keyFields, keepExisting, note, placeOf } = this.#rules;
    const isVertex = keyFields?.includes('outV') === true && !('outV' in row.item);
    const item = isVertex ? flatElement(row.item) : row.item;
    const values =
      keyFields && !isVertex ? [] : paths.map((path) => path.reduce<Json | undefined>(childOf, item));
    const key = isVertex ? values : values.map(plainScalar);
    if (key.includes(undefined) && !this.#hasNotedMissingKey) {
      this.#hasNotedMissingKey = true;
      const names = paths.map((path) => `/${path.join('/')}`).join(', ');
      note(`rows lack the partition key ${names}, the first in ${placeOf(row.line)}`);
    }
    const own = identity ?? (keyFields ? rowIdentity(keyFields, row) : JSON.stringify([{ ...key }, item.id]));
    if (!this.#seen.add(link + own) || ++this.#repeatCount > REPEATS_SHOWN) return;
    const outcome = keepExisting ? 'is skipped' : 'replaces it';
    note(`${placeOf(row.line)} has the id and partition key of an earlier row, and ${outcome}`);
  }

  finish(): void {
    if (this.#repeatCount > REPEATS_SHOWN)
      this.#rules.note(`in all, ${this.#repeatCount} rows have the id and partition key of an earlier row`);
  }
}
