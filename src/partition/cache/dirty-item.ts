import { asBuffer, assert, type Json, type JsonObject } from '../../base/index.ts';
import { type Indexer, NO_TERMS, type PackedTerms, packTerms } from '../../index/index.ts';
import type { Incarnation, StoredPut } from '../../merge/index.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { DirtyLookup, type FieldValues } from './dirty-lookup.ts';
import type { HeldItem, PartitionCache } from './item-cache.ts';
import { PackedItem, settledPut } from './packed-item.ts';

/** So few dirty items are listed sooner than looked up. */
const LOOKUP_ITEMS_MIN = 32;
/** A scan that concerns more dirty items counts as one that visits all. */
const LOOKUP_RESULTS_MAX = 256;
/** What `updateLookup` parses before others have their turn. */
const LOOKUP_BYTES_PER_TURN = 256 * 1024;

/**
 * An item that the store does not hold in its newest state. Another one takes its place when the item is
 * written again or the store holds another state of it, so whoever has a list of them has what was so then.
 *
 * Most wait as bytes in memory that is used again (decision 007): they live just long enough to grow old.
 */
export class DirtyItem {
  readonly key: ItemKey;
  /** What the store holds; undefined for nothing. */
  readonly stored: HeldItem | undefined;
  /** Of what is visible. */
  readonly number: Incarnation | undefined;
  /** How many lists had been made before it came: all later ones have it. */
  readonly listsBefore: number;
  /** Whether a list of only some items has it. */
  isFound = false;
  /**
   * What is being written to the store: it may be there already, or not yet. The one thing that may come
   * later, when this itself begins to be written.
   */
  feeding: DirtyItem | undefined;
  /** Index terms of what is visible, once they were worked out: see `termsBy`. */
  terms: KnownTerms | undefined;
  /** Undefined once its bytes were given back. */
  #form: HeldItem | PackedItem | undefined;

  constructor(key: ItemKey, form: HeldItem | PackedItem, stored: HeldItem | undefined, listsBefore: number) {
    this.key = key;
    this.stored = stored;
    this.number = form instanceof PackedItem ? form.incarnation : form.visible?.incarnation;
    this.listsBefore = listsBefore;
    this.#form = form;
  }

  /** Only settled items are. */
  get isPacked(): boolean {
    return this.#form instanceof PackedItem;
  }

  get form(): HeldItem | PackedItem {
    assert(this.#form !== undefined, 'whoever keeps a dirty item has it from a list');
    return this.#form;
  }

  /** The item, for who comes by once. */
  peek(): HeldItem {
    const { form } = this;
    return form instanceof PackedItem ? form.unpack(this.key) : form;
  }

  /** The same without a copy: nothing of its body may be kept while anything is waited for. */
  view(): HeldItem {
    const { form } = this;
    return form instanceof PackedItem ? form.view(this.key) : form;
  }

  /** The item, unpacked for good. */
  hold(): HeldItem {
    const item = this.peek();
    this.release();
    this.#form = item;
    return item;
  }

  /** Nobody will ask for the item any more. */
  release(): void {
    if (this.#form instanceof PackedItem) this.#form.release();
    this.#form = undefined;
  }

  /**
   * Index terms of what is visible. Of an item that is written again and again only the last version is ever
   * indexed.
   */
  termsBy(indexer: Indexer): PackedTerms {
    if (this.terms?.indexer !== indexer)
      this.terms = { indexer, packed: termsOf(this.view().visible, indexer) };
    return this.terms.packed;
  }
}

/** Index terms, and by whose rules. */
interface KnownTerms {
  readonly indexer: Indexer;
  readonly packed: PackedTerms;
}

/** The items of one partition that memory knows better than the store. */
export class DirtyItems {
  readonly #items = new Map<ItemKey, DirtyItem>();
  readonly #cache: PartitionCache;
  #lists = 0;
  /** Items that `feed` gave and that are not `flushed` yet. */
  #feeding = 0;
  /** Undefined unless scans ask for values. */
  #lookup: DirtyLookup | undefined;

  constructor(cache: PartitionCache) {
    this.#cache = cache;
  }

  get size(): number {
    return this.#items.size;
  }

  get isFeeding(): boolean {
    return this.#feeding > 0;
  }

  has(key: ItemKey): boolean {
    return this.#items.has(key);
  }

  get(key: ItemKey): HeldItem | undefined {
    return this.#items.get(key)?.peek();
  }

  /** Keys of those of which `isWanted` says so; it must not keep them. */
  keysWhere(isWanted: (dirty: DirtyItem) => boolean): ItemKey[] {
    const keys: ItemKey[] = [];
    for (const dirty of this.#items.values()) if (isWanted(dirty)) keys.push(dirty.key);
    return keys;
  }

  /** All as they are now, whatever happens later. */
  list(): DirtyItem[] {
    this.#lists++;
    return [...this.#items.values()];
  }

  /** Does one turn's share of the work that `listWith` needs. True if none is left. */
  updateLookup(conditions: readonly FieldValues[]): boolean {
    if (this.#items.size < LOOKUP_ITEMS_MIN) return true;
    this.#lookup ??= new DirtyLookup();
    const lookup = this.#lookup;
    if (lookup.watch(conditions)) for (const key of this.#items.keys()) lookup.stale.add(key);
    let bytes = 0;
    for (const key of lookup.stale) {
      if (bytes >= LOOKUP_BYTES_PER_TURN) return false;
      const dirty = this.#items.get(key) as DirtyItem;
      const feeding = dirty.feeding === dirty ? undefined : dirty.feeding;
      const bodies = [dirty.view(), feeding?.view(), dirty.stored].flatMap(
        (item) => item?.visible?.body ?? [],
      );
      for (const body of bodies) bytes += body.length;
      lookup.enter(key, bodies.map(parseBody));
    }
    return true;
  }

  /**
   * Like `list`, but may leave out the items that fail a condition in every version, also in the store's.
   * Undefined if many are left. Call it in the same turn in which `updateLookup` returned true.
   */
  listWith(conditions: readonly FieldValues[]): DirtyItem[] | undefined {
    if (this.#items.size < LOOKUP_ITEMS_MIN) return this.list();
    assert(this.#lookup?.stale.size === 0, 'the lookup is up to date');
    const keys = this.#lookup.find(conditions, LOOKUP_RESULTS_MAX);
    const found = keys && Array.from(keys, (key) => this.#items.get(key) as DirtyItem);
    for (const dirty of found ?? []) dirty.isFound = true;
    return found;
  }

  /** All begin to be written to the store. Each stays as it is until it is `fed`. */
  feed(): DirtyItem[] {
    const all = [...this.#items.values()];
    for (const dirty of all) dirty.feeding = dirty;
    this.#feeding = all.length;
    this.#cache.beginFlush(all);
    if (this.#lookup?.isUsed) this.#lookup.isUsed = false;
    else this.#lookup = undefined;
    return all;
  }

  /**
   * `after` takes the place of `before`. True when it did not wait for the store already; one that is being
   * fed is on its way, and now will have to be fed once more.
   */
  replace(before: HeldItem | undefined, after: HeldItem): boolean {
    const old = this.#items.get(after.key);
    const dirty = this.#enter(old?.key ?? after.key, after, old === undefined ? before : old.stored);
    dirty.feeding = old?.feeding;
    if (old === undefined || old.feeding === old) return true;
    this.#leave(old);
    return false;
  }

  /** The store now holds one that `feed` gave. When that is the item's newest state, it is dirty no more. */
  flushed(given: DirtyItem): void {
    const { key } = given;
    const newest = this.#items.get(key);
    assert(newest?.feeding === given, 'an item is dirty until it is fed');
    this.#feeding--;
    if (newest === given) {
      this.#items.delete(key);
      this.#lookup?.remove(key);
      const { form, stored } = given;
      const settled = form instanceof PackedItem ? form : settledPut(form);
      // Few new items are read soon, and a bulk load would evict everything else.
      if (stored === undefined && settled !== undefined) this.#cache.setNumber(key, settled.incarnation);
      else this.#cache.set(given.view());
    } else {
      this.#enter(key, newest.peek(), given.peek()).terms = newest.terms;
      this.#leave(newest);
    }
    this.#leave(given);
  }

  #enter(key: ItemKey, item: HeldItem, stored: HeldItem | undefined): DirtyItem {
    // After collection the store has the document already, and the flusher knows it by its identity.
    const packed = item.visible === stored?.visible ? undefined : this.#cache.waiting.pack(item);
    const dirty = new DirtyItem(key, packed ?? item, stored, this.#lists);
    this.#items.set(key, dirty);
    this.#lookup?.stale.add(key);
    return dirty;
  }

  #leave(dirty: DirtyItem): void {
    if (dirty.listsBefore < this.#lists || dirty.isFound) dirty.hold();
    else dirty.release();
  }
}

export function termsOf(put: StoredPut | undefined, indexer: Indexer): PackedTerms {
  if (put === undefined || put.isUnindexed === true) return NO_TERMS;
  return packTerms(indexer.termsOf(asBuffer(put.body)));
}

/** Bodies were checked to be JSON objects before they entered any log. */
export function parseBody(body: Uint8Array): JsonObject {
  const text = asBuffer(body).toString('utf8');
  return JSON.parse(text) as Json as JsonObject;
}
