/**
 * Reads a partition's items straight from the key-value store, without opening the partition.
 *
 * The store has a *stored position* record with the partition's totals, and a record of kind `d` for each
 * item. A deletion of a whole partition key takes effect before its items are removed, so the reader skips
 * the items that such a deletion has ended. `fences` name the writes that a failover has cancelled.
 */
import type { PartitionNumber } from '../../log/index.ts';
import { type Fence, isOlderItem, type StoredPut } from '../../merge/index.ts';
import { type Store, scanBatches } from '../../store/index.ts';
import { candidateOf } from '../codec/held-item.ts';
import { decodeDocument, decodePosition, START } from '../codec/record.ts';
import { boundKey, kindEnd, positionKey, trailingNumber } from '../codec/store-key.ts';
import { endedBy, KeyDeletions } from '../state/key-deletions.ts';
import { loadItem } from '../stored/item-loader.ts';
import { storedLeftovers } from '../stored/unsettled-items.ts';

/** The size of the items that the store has of a partition. */
export function storedItemBytes(store: Store, partition: PartitionNumber): number {
  const stored = store.get(positionKey(partition));
  return stored === undefined ? 0 : decodePosition(stored).itemBytes;
}

/**
 * The items of a closed partition in insertion order, with those that have expired or are not indexed. Then
 * come the older items that a unique key hides, with their `previousValues`.
 */
export async function* storedItems(
  store: Store,
  partition: PartitionNumber,
  fences: readonly Fence[],
): AsyncGenerator<StoredPut & { readonly previousValues?: readonly string[] | undefined }> {
  const stored = store.get(positionKey(partition));
  const { inForce } = new KeyDeletions(stored === undefined ? START : decodePosition(stored), () => fences);
  const snapshot = store.snapshot();
  try {
    const documents = { from: boundKey(partition, 'd'), to: kindEnd(partition, 'd') };
    for await (const records of scanBatches(snapshot, documents)) {
      for (const [storeKey, value] of records) {
        const { key, put } = decodeDocument(value, trailingNumber(storeKey));
        if (!endedBy(inForce, key, put.incarnation)) yield put;
      }
    }
    for await (const found of storedLeftovers(store, partition)) {
      for (const [key, { isSuppressed }] of found) {
        const put = isSuppressed ? candidateOf(loadItem(snapshot, partition, key)) : undefined;
        if (put === undefined || !isOlderItem(put) || endedBy(inForce, key, put.incarnation)) continue;
        yield { ...put, previousValues: put.acquisition?.race?.previous.map(({ text }) => text) };
      }
    }
  } finally {
    await snapshot.close();
  }
}
