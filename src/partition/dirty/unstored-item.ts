import { asBuffer, assert } from '../../base/index.ts';
import type { Indexer } from '../../index/index.ts';
import type { StoredPut } from '../../merge/index.ts';
import type { EffectivePartitionKey } from '../../resource/index.ts';
import type { ItemNumber, SourceItem } from '../../scan/index.ts';
import type { HeldItem } from '../codec/held-item.ts';
import { epkOf, type ItemKey } from '../codec/item-key.ts';
import { LazyTerms } from './lazy-terms.ts';

/** A state of an item that the store lacks: that of a dirty item, or one that only a transaction sees. */
export interface ItemVersion {
  readonly key: ItemKey;
  /** The numbers under which the store, or an overlay further down, may show another state of the item. */
  readonly outdatedNumbers: readonly (ItemNumber | undefined)[];
  /** The index terms of the visible version, once an overlay has met it. */
  terms: LazyTerms | undefined;
  /** The caller must not keep a small body across an `await`. */
  view(): Pick<HeldItem, 'visible'>;
  /** Like `view`, but the caller may keep the body. */
  hold(): Pick<HeldItem, 'visible'>;
}

/** Each query of a transaction overlays the same puts again, so the terms belong to the put. */
const termsOfPuts = new WeakMap<StoredPut, LazyTerms | undefined>();

/** An item as a transaction sees it. It has no `visible` put if the transaction sees no item. */
export class TransactionVersion implements ItemVersion {
  readonly key: ItemKey;
  readonly visible: StoredPut | undefined;
  readonly outdatedNumbers: ItemVersion['outdatedNumbers'];

  constructor(key: ItemKey, visible: StoredPut | undefined, outdatedNumbers: ItemVersion['outdatedNumbers']) {
    this.key = key;
    this.visible = visible;
    this.outdatedNumbers = outdatedNumbers;
  }

  get terms(): LazyTerms | undefined {
    return this.visible && termsOfPuts.get(this.visible);
  }

  set terms(terms: LazyTerms | undefined) {
    assert(this.visible !== undefined, 'only a visible version has terms');
    termsOfPuts.set(this.visible, terms);
  }

  view(): this {
    return this;
  }

  hold(): this {
    return this;
  }
}

/** Above every position of an overlay, and still a small integer for V8. */
const NEVER = 2 ** 30 - 1;

/** A visible version in an overlay. Queries read few of them, so anything costly is computed on demand. */
export class UnstoredItem implements SourceItem {
  readonly number: ItemNumber;
  readonly bytes: number;
  readonly isUnindexed: boolean;
  readonly terms: LazyTerms;
  /** The positions in the overlay of this version, and of the one that replaced it. */
  readonly born: number;
  died = NEVER;
  /** The previous version with the same number. */
  earlier: UnstoredItem | undefined;
  readonly #version: ItemVersion;

  /** `visible` comes from `version.view`. */
  constructor(version: ItemVersion, visible: StoredPut, indexer: Indexer, born: number) {
    if (version.terms?.indexer !== indexer) version.terms = new LazyTerms(visible, indexer);
    this.number = visible.incarnation;
    this.bytes = visible.body.length;
    this.isUnindexed = visible.isUnindexed === true;
    this.terms = version.terms;
    this.born = born;
    this.#version = version;
  }

  /** Whether it is the item's newest version among the overlay's first `length`. */
  isCurrentAt(length: number): boolean {
    return this.born < length && this.died >= length;
  }

  get key(): ItemKey {
    return this.#version.key;
  }

  /** See `ItemVersion.view`. */
  view(): StoredPut {
    return this.#version.view().visible as StoredPut;
  }

  get text(): Buffer {
    return asBuffer((this.#version.hold().visible as StoredPut).body);
  }

  get epk(): EffectivePartitionKey {
    return epkOf(this.key);
  }
}
