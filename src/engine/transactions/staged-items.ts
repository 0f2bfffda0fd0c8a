/**
 * The items that a transaction has written in one partition. A search finds them by the values that it asks
 * for, so that a bulk of upserts does not visit all earlier ones for each.
 */
import { asBuffer } from '../../base/index.ts';
import { DirtyLookup, type ItemKey, impliedValues, type StoredPut } from '../../partition/index.ts';
import type { Filter } from '../../resource/index.ts';

/** Visiting fewer items costs less than indexing them. */
const INDEXED_ITEMS_MIN = 16;

interface StagedItem {
  /** The committed version. */
  readonly replaces: StoredPut | undefined;
  readonly put: StoredPut | undefined;
}

export class StagedItems {
  readonly #items = new Map<ItemKey, StagedItem>();
  #lookup: DirtyLookup | undefined;

  get(key: ItemKey): StagedItem | undefined {
    return this.#items.get(key);
  }

  set(key: ItemKey, item: StagedItem): void {
    this.#items.set(key, item);
    this.#lookup?.stale.add(key);
  }

  /** May omit an item if neither its staged nor its committed version matches the filter. */
  candidates(filter: Filter | undefined): Iterable<readonly [ItemKey, StagedItem]> {
    if (filter === undefined || this.#items.size < INDEXED_ITEMS_MIN) return this.#items;
    const conditions = impliedValues(filter, () => true);
    if (conditions.length === 0) return this.#items;
    this.#lookup ??= new DirtyLookup();
    const lookup = this.#lookup;
    for (const key of lookup.watch(conditions) ? this.#items.keys() : lookup.stale) {
      const { replaces, put } = this.#items.get(key) as StagedItem;
      const versions = [replaces, put].flatMap((one) => (one ? [lookup.read(asBuffer(one.body))] : []));
      lookup.enter(key, versions);
    }
    const keys = lookup.find(conditions, this.#items.size);
    return keys ? Array.from(keys, (key) => [key, this.#items.get(key) as StagedItem] as const) : this.#items;
  }
}
