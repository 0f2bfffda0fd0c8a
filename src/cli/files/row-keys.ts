/** Finds the rows that lack their key, or repeat the key of an earlier row. */
import {
  childOf,
  hashText,
  isNested,
  type Json,
  type JsonObject,
  plainScalar,
  stringifyJson,
} from '../../base/index.ts';
import type { ItemRow, OtherApi } from './item-ids.ts';
import { flatElement } from './preview.ts';
import type { BadRow } from './text-file.ts';

const REPEATS_SHOWN = 10;

/** A set of items, as 64-bit hashes: a `Set` of a million identities would double an import's memory. */
export class SeenItems {
  /** Two words for each slot. The second is 0 only in a free slot. */
  #words = new Int32Array(1 << 11);
  #count = 0;

  /** Adds an item, and returns whether it was already there. */
  add(identity: string): boolean {
    if (this.#put(hashText(identity) | 0, hashText(identity, 1) | 0 || 1)) return true;
    if (++this.#count * 3 > this.#words.length) {
      const old = this.#words;
      this.#words = new Int32Array(old.length * 2);
      for (let at = 0; at < old.length; at += 2)
        if (old[at + 1] !== 0) this.#put(old[at] as number, old[at + 1] as number);
    }
    return false;
  }

  #put(first: number, second: number): boolean {
    const words = this.#words;
    const mask = words.length - 2;
    let at = first & mask;
    for (; words[at + 1] !== 0; at = (at + 2) & mask)
      if (words[at] === first && words[at + 1] === second) return true;
    words[at] = first;
    words[at + 1] = second;
    return false;
  }
}

/** A row that has none of the key's fields, or is in Cassandra's stored form, is told by its text. */
export function rowIdentity(
  keyFields: readonly string[],
  { item, text }: { item: JsonObject; text: string },
): string {
  const values = keyFields.map((name) => item[name] ?? Object(item.properties)[name] ?? null);
  if ('_cql' in item || values.every((value) => value === null)) return text;
  return stringifyJson(item.outVPartition === undefined ? values : [...values, item.outVPartition]);
}

export interface KeyRules {
  /** Tells this container's items from the others in `seen`. */
  readonly link: string;
  /** The paths of the partition key, each as its names. */
  readonly paths: readonly (readonly string[])[];
  /** The members that identify a row; undefined for NoSQL. */
  readonly keyFields: readonly string[] | undefined;
  readonly api: OtherApi | undefined;
  /** What becomes of a row with the key of an earlier one. It is a bad row unless given. */
  readonly repeats?: 'replace' | 'skip' | undefined;
  /** The items of earlier files, to detect duplicates across files. */
  readonly seen?: SeenItems | undefined;
  readonly note: (message: string) => void;
  /** Names a line in messages. */
  readonly placeOf: (line: number) => string;
}

export class KeyCheck {
  readonly #rules: KeyRules;
  readonly #seen: SeenItems;
  #repeatCount = 0;
  #hasNotedMissingKey = false;

  constructor(rules: KeyRules) {
    this.#rules = rules;
    this.#seen = rules.seen ?? new SeenItems();
  }

  /** Undefined for a row that may be written. A writer passes the row's `identity`, which it has already. */
  check(row: ItemRow, identity?: string): BadRow | undefined {
    const { api, link, paths, keyFields, repeats, note, placeOf } = this.#rules;
    const problem = problemIn(row.item, api, keyFields);
    if (problem !== undefined) return { line: row.line, problem };
    if (!this.#hasNotedMissingKey && this.#partitionKeyOf(row).includes(undefined)) {
      this.#hasNotedMissingKey = true;
      const names = paths.map((path) => `/${path.join('/')}`).join(', ');
      note(`rows lack the partition key ${names}, the first in ${placeOf(row.line)}`);
    }
    if (repeats === 'replace') return undefined;
    if (!this.#seen.add(link + (identity ?? this.identityOf(row)))) return undefined;
    if (repeats === undefined) return { line: row.line, problem: this.#repeatProblem() };
    if (++this.#repeatCount <= REPEATS_SHOWN)
      note(`${placeOf(row.line)} has the id and partition key of an earlier row, and is skipped`);
    return undefined;
  }

  /** The same for rows that name the same item. */
  identityOf(row: ItemRow): string {
    const { keyFields } = this.#rules;
    return keyFields
      ? rowIdentity(keyFields, row)
      : JSON.stringify([{ ...this.#partitionKeyOf(row) }, row.item.id]);
  }

  /** Empty unless the row is a NoSQL item or a vertex. */
  #partitionKeyOf(row: ItemRow): (Json | undefined)[] {
    const { paths, keyFields } = this.#rules;
    const isVertex = keyFields?.includes('outV') === true && !('outV' in row.item);
    if (keyFields && !isVertex) return [];
    const item = isVertex ? flatElement(row.item) : row.item;
    const values = paths.map((path) => path.reduce<Json | undefined>(childOf, item));
    return isVertex ? values : values.map(plainScalar);
  }

  #repeatProblem(): string {
    const { api, paths, keyFields = [] } = this.#rules;
    const hasFixedKey = api === 'table' || api === 'cassandra';
    const names = hasFixedKey ? keyFields : paths.map((path) => `/${path.join('/')}`);
    const key =
      api === 'mongo' ? '_id' : hasFixedKey ? names.join(' and ') : `id and partition key (${names})`;
    const flags = hasFixedKey ? '--last-wins' : '--last-wins, or --partition-key for a new container';
    return `it has the ${key} of an earlier row; see ${flags}`;
  }

  finish(): void {
    if (this.#repeatCount > REPEATS_SHOWN)
      this.#rules.note(`in all, ${this.#repeatCount} rows have the id and partition key of an earlier row`);
  }
}

/** Why the row's shape does not fit a table. The stored forms, with `$pk` or `_cql`, have other keys. */
function problemIn(
  item: JsonObject,
  api: OtherApi | undefined,
  keyFields: readonly string[] = [],
): string | undefined {
  if (api === 'cassandra' && !('_cql' in item)) {
    const bare = (name: string) => name.replaceAll('"', '').toLowerCase();
    const [first = ''] = keyFields;
    const has = (name: string) => item[name] !== null && bare(name) === bare(first);
    return (item[first] ?? Object.keys(item).find(has)) === undefined ? `it has no ${first}` : undefined;
  }
  if (api !== 'table' || '$pk' in item) return undefined;
  const missing = keyFields.filter((name) => typeof item[name] !== 'string');
  if (missing.length > 0) return `it has no ${missing.join(' and no ')}, which an entity needs as text`;
  const nested = Object.keys(item).find((name) => isNested(item[name] as Json) && !name.startsWith('__'));
  return nested && `its '${nested}' is an array or object, which an entity cannot hold`;
}
