/**
 * A replace that changes the id gives the item a new number, but the item keeps its `_self`. The store's
 * `a` records lead from the number in that link to the item's key. They are derived from the items' texts.
 */
import type { PartitionNumber } from '../../log/index.ts';
import type { Incarnation, StoredPut } from '../../merge/index.ts';
import { inheritedRid, parseRid } from '../../resource/index.ts';
import type { StoreBatch } from '../../store/index.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { linkKey } from '../codec/store-key.ts';

/** The number in the `_self` of this version, if it is not the version's own. */
export function inheritedNumber(put: StoredPut | undefined): Incarnation | undefined {
  const rid = put && inheritedRid(put.body);
  return rid === undefined ? undefined : parseRid(rid)?.number;
}

/** The links that one flush changes. A link may pass from one item to another, in either order. */
export class LinkChanges {
  readonly #keys = new Map<Incarnation, ItemKey | undefined>();

  note(key: ItemKey, old: StoredPut | undefined, now: StoredPut | undefined): void {
    const was = inheritedNumber(old);
    if (was !== undefined && !this.#keys.has(was)) this.#keys.set(was, undefined);
    const is = inheritedNumber(now);
    if (is !== undefined) this.#keys.set(is, key);
  }

  write(partition: PartitionNumber, batch: Pick<StoreBatch, 'set'>): void {
    for (const [number, key] of this.#keys) {
      batch.set(linkKey(partition, number), key === undefined ? undefined : Buffer.from(key));
    }
  }
}
