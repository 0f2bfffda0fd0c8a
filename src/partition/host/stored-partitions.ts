import type { PartitionNumber } from '../../log/index.ts';
import type { Store, StoreWrite } from '../../store/index.ts';
import { encodePosition, START } from '../codec/record.ts';
import { boundKey, kindEnd, partitionBounds, positionKey } from '../codec/store-key.ts';

/** Sorts after the keys of every partition. */
const END = Buffer.alloc(5, 0xff);

/** The numbers of the partitions that have any records in the store, in ascending order. */
export async function storedPartitions(store: Store): Promise<PartitionNumber[]> {
  const numbers: PartitionNumber[] = [];
  const snapshot = store.snapshot();
  try {
    for (let from = partitionBounds(0).from; ; ) {
      const cursor = snapshot.scan({ from, to: END });
      const [first] = await cursor.next(1);
      await cursor.close();
      if (first === undefined) return numbers;
      const number = first[0].readUInt32BE(0);
      numbers.push(number);
      from = partitionBounds(number).to;
    }
  } finally {
    await snapshot.close();
  }
}

/**
 * Removes all views of a partition. It first stores an invalid position, so that after a crash the rest is
 * cleared when the partition is opened.
 */
export async function clearViews(store: Store, number: PartitionNumber): Promise<void> {
  const { from, to } = partitionBounds(number);
  const key = positionKey(number);
  if (store.get(key) !== undefined) await store.write([invalidPosition(number)]);
  // State records go first, so that a concurrent lookup never finds one without its document.
  await store.clear(boundKey(number, 'k'), kindEnd(number, 'k'));
  await store.clear(from, key);
  await store.clear(kindEnd(number, 'm'), to);
  await store.clear(key, kindEnd(number, 'm'));
}

/** Marks a partition's views as incomplete, by a position that no log has. */
export function invalidPosition(number: PartitionNumber): StoreWrite {
  return { key: positionKey(number), value: encodePosition({ ...START, lsn: Number.MAX_SAFE_INTEGER }) };
}
