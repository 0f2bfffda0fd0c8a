import { FieldExtractor, isNested, type Json, type JsonObject, plainScalar } from '../../base/index.ts';
import type { Filter, FilterPath, FilterValue } from '../../resource/index.ts';
import type { ItemKey } from '../codec/item-key.ts';

/** Each additional field costs time for every dirty item. */
const FIELDS_MAX = 8;

/** A condition: the item has one of the values anywhere inside a top-level field. */
export interface FieldValues {
  readonly field: string;
  readonly values: readonly FilterValue[];
}

/** Conditions that hold for every item that matches the filter, and that an index serves. */
export function impliedValues(filter: Filter, isIndexed: (path: FilterPath) => boolean): FieldValues[] {
  if (filter.kind === 'and') return filter.terms.flatMap((term) => impliedValues(term, isIndexed));
  if (filter.kind === 'or') {
    const branches = filter.terms.map((term) => impliedValues(term, isIndexed)[0]);
    const field = branches[0]?.field;
    if (field === undefined || branches.some((branch) => branch?.field !== field)) return [];
    return [{ field, values: branches.flatMap((branch) => branch?.values ?? []) }];
  }
  if ((filter.kind !== 'equals' && filter.kind !== 'in') || !isIndexed(filter.path)) return [];
  const [field] = filter.path;
  const values = filter.kind === 'in' ? filter.values : [filter.value];
  const isScalar = (value: Json): boolean => value === null || typeof value !== 'object';
  return typeof field === 'string' && values.every(isScalar) ? [{ field, values }] : [];
}

type KeysByValue = Map<FilterValue, Set<ItemKey>>;

/**
 * Finds a partition's dirty items by the values of the fields that scans ask for, so that a scan for a few
 * items need not visit all. A write only marks its key; the next scan reads the item.
 */
export class DirtyLookup {
  /** Whether a scan has used the lookup since the last flush began. */
  isUsed = true;
  /** The keys of the items that changed since their last `enter`. */
  readonly stale = new Set<ItemKey>();
  readonly #fields = new Map<string, KeysByValue>();
  readonly #entries = new Map<ItemKey, (readonly [KeysByValue, FilterValue])[]>();
  #extractor = new FieldExtractor([]);

  /** Starts to track the conditions' fields, up to `FIELDS_MAX`. True if all items must be entered again. */
  watch(conditions: readonly FieldValues[]): boolean {
    const before = this.#fields.size;
    for (const { field } of conditions)
      if (!this.#fields.has(field) && this.#fields.size < FIELDS_MAX) this.#fields.set(field, new Map());
    this.isUsed = true;
    if (this.#fields.size === before) return false;
    this.#extractor = new FieldExtractor(Array.from(this.#fields.keys(), (field) => [field]));
    return true;
  }

  /** Decodes only the tracked fields of an item, for `enter`. */
  read(body: Buffer): JsonObject {
    return this.#extractor.read(body);
  }

  /** `versions`: every version of the item that memory or the store may show. */
  enter(key: ItemKey, versions: readonly Readonly<Record<string, Json | undefined>>[]): void {
    this.remove(key);
    const entries: (readonly [KeysByValue, FilterValue])[] = [];
    for (const [field, byValue] of this.#fields) {
      const open = versions.map((version) => (Object.hasOwn(version, field) ? version[field] : undefined));
      while (open.length > 0) {
        const json = open.pop();
        const value = plainScalar(json);
        if (isNested(json)) {
          for (const member of Object.values(json)) open.push(member);
        } else if (value !== undefined) {
          byValue.set(value, (byValue.get(value) ?? new Set<ItemKey>()).add(key));
          entries.push([byValue, value]);
        }
      }
    }
    this.#entries.set(key, entries);
  }

  remove(key: ItemKey): void {
    for (const [byValue, value] of this.#entries.get(key) ?? []) {
      const keys = byValue.get(value);
      if (keys?.delete(key) && keys.size === 0) byValue.delete(value);
    }
    this.#entries.delete(key);
    this.stale.delete(key);
  }

  /** The keys that meet the most selective condition; undefined unless one has at most `countMax`. */
  find(conditions: readonly FieldValues[], countMax: number): Set<ItemKey> | undefined {
    let best: { readonly sets: Set<ItemKey>[]; readonly count: number } | undefined;
    for (const { field, values } of conditions) {
      const byValue = this.#fields.get(field);
      if (byValue === undefined) continue;
      const sets = values.map((value) => byValue.get(value)).filter((keys) => keys !== undefined);
      const count = sets.reduce((sum, { size }) => sum + size, 0);
      if (count <= (best?.count ?? countMax)) best = { sets, count };
    }
    return best && new Set(best.sets.flatMap((keys) => [...keys]));
  }
}
