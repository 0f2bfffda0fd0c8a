/**
 * The items whose newest state is in memory but not yet in the store. The flusher takes them with `feed`, and
 * queries overlay their store snapshot with a `list` of them.
 */

import { asBuffer, assert, type Json, type JsonObject } from '../../base/index.ts';
import type { Incarnation } from '../../merge/index.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { DirtyLookup, type FieldValues } from './dirty-lookup.ts';
import type { HeldItem } from './held-item.ts';
import type { PartitionCache } from './item-cache.ts';
import type { LazyTerms } from './lazy-terms.ts';
import { PackedItem, settledPut } from './packed-item.ts';

/** With fewer dirty items than this, listing all of them is faster than using the lookup. */
const LOOKUP_ITEMS_MIN = 32;
/** If the lookup finds more dirty items than this, the scan visits all of them instead. */
const LOOKUP_RESULTS_MAX = 256;
/** Bytes of items that one call of `updateLookup` searches before its caller yields. */
const LOOKUP_BYTES_PER_TURN = 256 * 1024;

/**
 * One version of an item that the store does not hold yet. A new object replaces it when the item is written
 * again or its stored state changes, so a list of these objects is a snapshot.
 *
 * Most are packed into reusable slabs (decision 007), because as objects they would live just long enough to
 * reach V8's old generation.
 */
export class DirtyItem {
  readonly key: ItemKey;
  /** The item as the store holds it; undefined if it is not stored. */
  readonly stored: HeldItem | undefined;
  /** The item number of the visible version. */
  readonly number: Incarnation | undefined;
  /** How many lists had been made when this version was added. Later lists may refer to it. */
  readonly listsBefore: number;
  /** Whether `listWith` has returned this version. */
  isFound = false;
  /**
   * The version that the running flush is writing, which the store may or may not hold yet. It is set to this
   * object when the object's own flush begins.
   */
  feeding: DirtyItem | undefined;
  /** The index terms of the visible version, once a query has met it. */
  terms: LazyTerms | undefined;
  /** Undefined after `release`. */
  #form: HeldItem | PackedItem | undefined;

  constructor(key: ItemKey, form: HeldItem | PackedItem, stored: HeldItem | undefined, listsBefore: number) {
    this.key = key;
    this.stored = stored;
    this.number = form instanceof PackedItem ? form.incarnation : form.visible?.incarnation;
    this.listsBefore = listsBefore;
    this.#form = form;
  }

  /** Only settled items can be packed. */
  get isPacked(): boolean {
    return this.#form instanceof PackedItem;
  }

  get form(): HeldItem | PackedItem {
    assert(this.#form !== undefined, 'a released dirty item is not read');
    return this.#form;
  }

  /** Returns the item without keeping it unpacked. For callers that read it once. */
  peek(): HeldItem {
    const { form } = this;
    return form instanceof PackedItem ? form.unpack(this.key) : form;
  }

  /** Like `peek`, but without a copy. The caller must not keep the body across an `await`. */
  view(): HeldItem {
    const { form } = this;
    return form instanceof PackedItem ? form.view(this.key) : form;
  }

  /** Unpacks the item permanently, and frees its slab space. */
  hold(): HeldItem {
    const item = this.peek();
    this.release();
    this.#form = item;
    return item;
  }

  /** Frees the item's slab space. The item must not be read afterwards. */
  release(): void {
    if (this.#form instanceof PackedItem) this.#form.release();
    this.#form = undefined;
  }
}

/** The dirty items of one partition. */
export class DirtyItems {
  readonly #items = new Map<ItemKey, DirtyItem>();
  readonly #cache: PartitionCache;
  #lists = 0;
  /** How many items `feed` has returned that are not `flushed` yet. */
  #feeding = 0;
  /** Undefined unless recent scans have filtered by value. */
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

  /** The keys of the items that satisfy `isWanted`, which must not retain its argument. */
  keysWhere(isWanted: (dirty: DirtyItem) => boolean): ItemKey[] {
    const keys: ItemKey[] = [];
    for (const dirty of this.#items.values()) if (isWanted(dirty)) keys.push(dirty.key);
    return keys;
  }

  /** A snapshot of all dirty items; later writes and flushes do not change it. */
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
      lookup.enter(
        key,
        bodies.map((body) => lookup.read(asBuffer(body))),
      );
    }
    return true;
  }

  /**
   * Like `list`, but may omit an item if all its versions, the stored one included, fail a condition.
   * Undefined if too many items remain. Call it in the synchronous step in which `updateLookup` returned
   * true.
   */
  listWith(conditions: readonly FieldValues[]): DirtyItem[] | undefined {
    if (this.#items.size < LOOKUP_ITEMS_MIN) return this.list();
    assert(this.#lookup?.stale.size === 0, 'the lookup is up to date');
    const keys = this.#lookup.find(conditions, LOOKUP_RESULTS_MAX);
    const found = keys && Array.from(keys, (key) => this.#items.get(key) as DirtyItem);
    for (const dirty of found ?? []) dirty.isFound = true;
    return found;
  }

  /** Begins a flush of all dirty items, and returns them. Each stays readable until it is `flushed`. */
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
   * Replaces `before` by `after`. Returns true if the item was not already waiting for the next flush: either
   * it was clean, or the running flush is writing its previous version.
   */
  replace(before: HeldItem | undefined, after: HeldItem, mayPack = true): boolean {
    const old = this.#items.get(after.key);
    const dirty = this.#enter(old?.key ?? after.key, after, old === undefined ? before : old.stored, mayPack);
    dirty.feeding = old?.feeding;
    if (old === undefined || old.feeding === old) return true;
    this.#leave(old);
    return false;
  }

  /**
   * Reports that the store holds a version from `feed`. The item becomes clean unless it was written since.
   */
  flushed(given: DirtyItem): void {
    const { key } = given;
    const newest = this.#items.get(key);
    assert(newest?.feeding === given, 'a flushed item was part of the running flush');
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

  #enter(key: ItemKey, item: HeldItem, stored: HeldItem | undefined, mayPack = true): DirtyItem {
    // After garbage collection the document is unchanged. The flusher detects that by object identity, which
    // packing would lose.
    const packed = !mayPack || item.visible === stored?.visible ? undefined : this.#cache.waiting.pack(item);
    const dirty = new DirtyItem(key, packed ?? item, stored, this.#lists);
    this.#items.set(key, dirty);
    this.#lookup?.stale.add(key);
    return dirty;
  }

  /** Frees a version that is no longer the newest, or unpacks it if a query's snapshot may still read it. */
  #leave(dirty: DirtyItem): void {
    if (dirty.listsBefore < this.#lists || dirty.isFound) dirty.hold();
    else dirty.release();
  }
}

/** Bodies were checked to be JSON objects before they entered any log. */
export function parseBody(body: Uint8Array): JsonObject {
  const text = asBuffer(body).toString('utf8');
  return JSON.parse(text) as Json as JsonObject;
}
