import type { ItemKey } from '../codec/item-key.ts';
import type { UniqueIndex, UniqueValue } from './unique-index.ts';

/** The unique values that a transaction's writes have taken, as an overlay on the partition's index. */
export class TakenValues {
  readonly #unique: UniqueIndex;
  readonly #isUnchanged: (key: ItemKey) => boolean;
  readonly #holders = new Map<UniqueValue, ItemKey>();
  readonly #byItem = new Map<ItemKey, readonly UniqueValue[]>();

  /** `isUnchanged` reads an item in the transaction, and tells whether it is visible and not written. */
  constructor(unique: UniqueIndex, isUnchanged: (key: ItemKey) => boolean) {
    this.#unique = unique;
    this.#isUnchanged = isUnchanged;
  }

  /** The values of the transaction's last write of the item. */
  of(key: ItemKey): readonly UniqueValue[] {
    return this.#byItem.get(key) ?? [];
  }

  /**
   * Takes the values of a put, and releases those that the item had earlier in the transaction. The values of
   * `hiddenBody` may be duplicates.
   * @throws DatabaseError `Conflict`, without any effect, if another item has one of the values.
   */
  take(key: ItemKey, body: Uint8Array, allowsDuplicates: boolean, hiddenBody?: Uint8Array): void {
    const unique = this.#unique;
    const values = unique.valuesOf(key, body);
    for (const value of values) {
      if (hiddenBody !== undefined && unique.valuesOf(key, hiddenBody).includes(value)) continue;
      const holder = this.#holderOf(value) ?? key;
      if (holder !== key && !allowsDuplicates && !unique.tolerates(value, key))
        throw unique.violation(value, holder, body, (one) => (this.#holderOf(one) ?? key) !== key);
    }
    this.release(key);
    this.#byItem.set(key, values);
    for (const value of values) this.#holders.set(value, key);
  }

  release(key: ItemKey): void {
    for (const value of this.of(key)) this.#holders.delete(value);
    this.#byItem.delete(key);
  }

  /** The visible item that has the value in the transaction's view; undefined if the value is free. */
  #holderOf(value: UniqueValue): ItemKey | undefined {
    // If the transaction had written a claimant with this value, `#holders` would have it.
    return this.#holders.get(value) ?? this.#unique.claimants(value).find(this.#isUnchanged);
  }
}
