/** Builds a partition's expiry index: the store records that order its items by deadline. */

import { etagOf } from '../../merge/index.ts';
import type { Store } from '../../store/index.ts';
import { decodeDocument } from '../codec/record.ts';
import { documentKey, expiryBounds, expiryMarkKey, kindEnd, trailingNumber } from '../codec/store-key.ts';
import type { PartitionReader } from '../partition-reader.ts';
import { type ExpiryBasis, writeExpiry } from '../ttl/expiry.ts';

const CHUNK = 500;

export interface ExpiryBuild {
  readonly partition: PartitionReader;
  readonly store: Store;
  /** Resolves when any flush that began before the call has ended. */
  readonly batchEnd: () => Promise<void>;
}

/** Whether the store has a complete expiry index for the partition. */
export function hasExpiryIndex(store: Store, partition: number): boolean {
  return store.get(expiryMarkKey(partition)) !== undefined;
}

/** The mark of a complete index is a zero byte, followed by the path if there is one. */
export function storedExpiryBasis(store: Store, partition: number): ExpiryBasis {
  return { ttlPath: store.get(expiryMarkKey(partition))?.toString('utf16le', 1) || undefined };
}

/**
 * Adds the items that are already stored to the expiry index. The flusher adds those that are written
 * meanwhile. Resolves when the index is complete.
 */
export async function buildExpiryIndex({ partition, store, batchEnd }: ExpiryBuild): Promise<void> {
  const { number, expiry } = partition;
  const basis = { ttlPath: expiry.ttlPath };
  const mark = Buffer.concat([Buffer.alloc(1), Buffer.from(basis.ttlPath ?? '', 'utf16le')]);
  if (expiry.isIndexed) {
    await store.write([{ key: expiryMarkKey(number), value: undefined }]);
    expiry.isIndexed = false;
  }
  const { from, to } = expiryBounds(number);
  // A flush under the previous rule may still write index records that later flushes would never remove.
  await batchEnd();
  await store.clear(from, to);
  expiry.basis = basis;
  expiry.isIndexed = true;
  // A flush that began before `isIndexed` was set may have left its items out.
  await batchEnd();
  for (let after = 0; !partition.isEnded;) {
    const found = await readDocuments(store, number, after);
    const batch = store.batch();
    for (const { key, put } of found) {
      // The flusher indexes the items that changed since the read, and writes later changes after this batch.
      const visible = partition.lookup(key)?.visible;
      const isSame =
        visible?.time === put.time && etagOf(visible) === etagOf(put) && !partition.items.dirty.has(key);
      if (isSame) writeExpiry(number, undefined, put, batch, basis);
    }
    if (found.length < CHUNK) batch.set(expiryMarkKey(number), mark);
    await batch.commit();
    const last = found.at(-1);
    if (last === undefined || found.length < CHUNK) return;
    after = last.put.incarnation;
  }
}

async function readDocuments(store: Store, partition: number, after: number) {
  const snapshot = store.snapshot();
  const cursor = snapshot.scan({ from: documentKey(partition, after + 1), to: kindEnd(partition, 'd') });
  const pairs = await cursor.next(CHUNK);
  const found = pairs.map(([key, value]) => decodeDocument(value, trailingNumber(key)));
  await cursor.close();
  await snapshot.close();
  return found;
}
