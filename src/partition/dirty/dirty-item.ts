/**
 * The items whose newest state is in memory but not yet in the store. The flusher takes them with `feed`, and
 * queries overlay their store snapshot with a `snapshot` of them.
 */

import { asBuffer, assert, type Json, type JsonObject } from '../../base/index.ts';
import type { Indexer } from '../../index/index.ts';
import type { Incarnation } from '../../merge/index.ts';
import type { PartitionCache } from '../cache/item-cache.ts';
import { PackedItem, settledPut } from '../cache/packed-item.ts';
import type { HeldItem } from '../codec/held-item.ts';
import type { ItemKey } from '../codec/item-key.ts';
import type { LazyTerms } from './lazy-terms.ts';
import { Overlay, type OverlaySnapshot } from './overlay.ts';
import type { ItemVersion } from './unstored-item.ts';

type Form = HeldItem | PackedItem;

/**
 * One version of an item that the store does not hold yet. A new object replaces it when the item is written
 * again or its stored state changes, so a list of these objects is a snapshot.
 *
 * Most are packed into reusable slabs (decision 007), because as objects they would live just long enough to
 * reach V8's old generation.
 */
export class DirtyItem implements ItemVersion {
  readonly key: ItemKey;
  /**
   * The item as the store holds it; undefined if it is not stored. All versions up to the next flush share
   * it, and that flush releases it.
   */
  readonly stored: Form | undefined;
  /** The item number of the visible version. */
  readonly number: Incarnation | undefined;
  /** How many lists and snapshots had been made when this version was added. Later ones may refer to it. */
  readonly listsBefore: number;
  /**
   * The version that the running flush is writing, which the store may or may not hold yet. It is set to this
   * object when the object's own flush begins.
   */
  feeding: DirtyItem | undefined;
  terms: LazyTerms | undefined;
  /** Undefined after `release`. */
  #form: Form | undefined;

  constructor(key: ItemKey, form: Form, stored: Form | undefined, listsBefore: number) {
    this.key = key;
    this.stored = stored;
    this.number = numberOf(form);
    this.listsBefore = listsBefore;
    this.#form = form;
  }

  /** The item number of the visible version in the store. */
  get storedNumber(): Incarnation | undefined {
    return this.stored && numberOf(this.stored);
  }

  /** A store snapshot may hold either the last flushed version or the one being flushed. */
  get outdatedNumbers(): (Incarnation | undefined)[] {
    return [this.storedNumber, this.feeding?.number];
  }

  /** `stored` without a copy, for the flush of this version. It is valid until that is `flushed`. */
  viewStored(): HeldItem | undefined {
    return this.stored instanceof PackedItem ? this.stored.view(this.key) : this.stored;
  }

  /** Only settled items can be packed. */
  get isPacked(): boolean {
    return this.#form instanceof PackedItem;
  }

  get form(): Form {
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

function numberOf(form: Form): Incarnation | undefined {
  return form instanceof PackedItem ? form.incarnation : form.visible?.incarnation;
}

/** The dirty items of one partition. */
export class DirtyItems {
  readonly #items = new Map<ItemKey, DirtyItem>();
  readonly #cache: PartitionCache;
  #lists = 0;
  /** How many items `feed` has returned that are not `flushed` yet. */
  #feeding = 0;
  /** It is reset when a flush begins, which changes `outdatedNumbers`, and when the flush ends. */
  readonly #overlay = new Overlay(this.#items);

  constructor(cache: PartitionCache) {
    this.#cache = cache;
  }

  get size(): number {
    return this.#items.size;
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

  /** All dirty items; later writes and flushes do not change the list. */
  list(): DirtyItem[] {
    this.#lists++;
    return [...this.#items.values()];
  }

  /** Like `list`, for a query. Its cost depends only on the writes since the last call. */
  snapshot(indexer: Indexer): OverlaySnapshot {
    this.#lists++;
    return this.#overlay.snapshot(indexer);
  }

  /** Begins a flush of all dirty items, and returns them. Each stays readable until it is `flushed`. */
  feed(): DirtyItem[] {
    const all = [...this.#items.values()];
    for (const dirty of all) dirty.feeding = dirty;
    this.#feeding = all.length;
    this.#cache.beginFlush(all);
    this.#overlay.reset();
    return all;
  }

  /**
   * Replaces `before` by `after`. Returns true if the item was not already waiting for the next flush: either
   * it was clean, or the running flush is writing its previous version.
   */
  replace(before: HeldItem | undefined, after: HeldItem, mayPack = true): boolean {
    const old = this.#items.get(after.key);
    const dirty =
      old === undefined
        ? this.#enterFirst(after.key, after, before, mayPack)
        : this.#enter(old.key, after, old.stored, mayPack);
    dirty.feeding = old?.feeding;
    this.#overlay.mark(dirty.key);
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
    if (--this.#feeding === 0) this.#overlay.reset();
    if (newest === given) {
      this.#items.delete(key);
      const { form, stored } = given;
      const settled = form instanceof PackedItem ? form : settledPut(form);
      // Few new items are read soon, and a bulk load would evict everything else.
      if (stored === undefined && settled !== undefined) this.#cache.setNumber(key, settled.incarnation);
      else this.#cache.set(given.view());
    } else {
      this.#enterFirst(key, newest.peek(), given.peek(), true).terms = newest.terms;
      this.#leave(newest);
    }
    this.#leave(given);
    if (given.stored instanceof PackedItem) given.stored.release();
  }

  /** Unpacked, `stored` would keep a whole slab of the copies that reads make alive until the flush. */
  #enterFirst(key: ItemKey, item: HeldItem, stored: HeldItem | undefined, mayPack: boolean): DirtyItem {
    const packs = mayPack && stored !== undefined && !isSameDocument(item, stored);
    return this.#enter(key, item, (packs && this.#cache.waiting.pack(stored)) || stored, mayPack);
  }

  #enter(key: ItemKey, item: HeldItem, stored: Form | undefined, mayPack: boolean): DirtyItem {
    const packed = mayPack && !isSameDocument(item, stored) ? this.#cache.waiting.pack(item) : undefined;
    const dirty = new DirtyItem(key, packed ?? item, stored, this.#lists);
    this.#items.set(key, dirty);
    return dirty;
  }

  /** Frees a version that is no longer the newest, or unpacks it if a query's snapshot may still read it. */
  #leave(dirty: DirtyItem): void {
    if (dirty.listsBefore < this.#lists) dirty.hold();
    else dirty.release();
  }
}

/**
 * After garbage collection the document is unchanged. The flusher detects that by object identity, which
 * packing would lose.
 */
function isSameDocument(item: HeldItem, stored: Form | undefined): boolean {
  return !(stored instanceof PackedItem) && item.visible === stored?.visible;
}

/** Bodies were checked to be JSON objects before they entered any log. */
export function parseBody(body: Uint8Array): JsonObject {
  const text = asBuffer(body).toString('utf8');
  return JSON.parse(text) as Json as JsonObject;
}
