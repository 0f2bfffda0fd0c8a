import type { PartitionNumber } from '../../log/index.ts';
import type { Store, StoreWrite } from '../../store/index.ts';
import { encodePosition, START } from '../codec/record.ts';
import { boundKey, kindEnd, partitionBounds, positionKey } from '../codec/store-key.ts';

/** Above every number of a partition. */
const END = Buffer.alloc(5, 0xff);

/** Numbers of the partitions of which the store has any views, rising. */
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
 * Removes all views of a partition. Meanwhile they claim a position that no log has, so that what a crash
 * leaves of them is cleared when the partition is opened.
 */
export async function clearViews(store: Store, number: PartitionNumber): Promise<void> {
  const { from, to } = partitionBounds(number);
  const key = positionKey(number);
  if (store.get(key) !== undefined) await store.write([invalidPosition(number)]);
  // States first: whoever still looks an item up must not find one without its document.
  await store.clear(boundKey(number, 'k'), kindEnd(number, 'k'));
  await store.clear(from, key);
  await store.clear(kindEnd(number, 'm'), to);
  await store.clear(key, kindEnd(number, 'm'));
}

/** Marks a partition's views as incomplete, by a position that no log has. */
export function invalidPosition(number: PartitionNumber): StoreWrite {
  return { key: positionKey(number), value: encodePosition({ ...START, lsn: Number.MAX_SAFE_INTEGER }) };
}
