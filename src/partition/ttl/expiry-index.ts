import { etagOf } from '../../merge/index.ts';
import type { Store } from '../../store/index.ts';
import { decodeDocument } from '../codec/record.ts';
import { documentKey, expiryBounds, expiryMarkKey, kindEnd, trailingNumber } from '../codec/store-key.ts';
import type { PartitionReader } from '../partition-interfaces.ts';
import { type ExpiryBasis, writeExpiry } from './expiry.ts';

const CHUNK = 500;

export interface ExpiryBuild {
  readonly partition: PartitionReader;
  readonly store: Store;
  /** Resolves when no batch of the flusher is under way that began before the call. */
  readonly batchEnd: () => Promise<void>;
}

/** Whether the store has the partition's items by their deadlines, all of them. */
export function hasExpiryIndex(store: Store, partition: number): boolean {
  return store.get(expiryMarkKey(partition)) !== undefined;
}

/** The mark of a complete index is a zero byte, followed by the path if there is one. */
export function storedExpiryBasis(store: Store, partition: number): ExpiryBasis {
  return { ttlPath: store.get(expiryMarkKey(partition))?.toString('utf16le', 1) || undefined };
}

/**
 * Puts the items that the store already has in order of their deadlines; those that are written meanwhile are
 * the flusher's. Resolves when all are there.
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
  // A batch from the time of an earlier rule may still bring entries, which later ones would not move.
  await batchEnd();
  await store.clear(from, to);
  expiry.basis = basis;
  expiry.isIndexed = true;
  // A batch that began before may have left entries out.
  await batchEnd();
  for (let after = 0; !partition.isEnded; ) {
    const found = await readDocuments(store, number, after);
    const batch = store.batch();
    for (const { key, put } of found) {
      // What has changed since is the flusher's; what changes from here on it writes after this.
      const visible = partition.lookup(key)?.visible;
      const isSame = visible !== undefined && etagOf(visible) === etagOf(put) && !partition.dirty.has(key);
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
