import type { Store, StoreBatch, StoreCursor } from './store.ts';

/** The keys that one turn of the event loop handles. */
const READ_KEYS = 125;
const READS_PER_BATCH = 8;

/** `Store.clear` in batches that do not hold up other writers for long. Returns the bytes that it deleted. */
export async function clearRange(store: Store, from: Uint8Array, to: Uint8Array): Promise<number> {
  // Wait for all earlier writes, so that the snapshot includes them.
  await store.write([]);
  const snapshot = store.snapshot();
  const cursor = snapshot.scan({ from, to });
  try {
    for (let total = 0; ; ) {
      const bytes = await writeBatch(store, (batch) => deleteNext(cursor, batch));
      if (bytes === 0) return total;
      total += bytes;
    }
  } finally {
    await cursor.close();
    await snapshot.close();
  }
}

/** Returns the size of the records that it has deleted: 0 at the end of the range. */
async function deleteNext(cursor: StoreCursor, batch: StoreBatch): Promise<number> {
  let bytes = 0;
  for (let reads = 0; reads < READS_PER_BATCH; reads++) {
    const pairs = await cursor.next(READ_KEYS);
    for (const [key, value] of pairs) {
      batch.set(key, undefined);
      bytes += key.length + value.length;
    }
    if (pairs.length < READ_KEYS) break;
  }
  return bytes;
}

async function writeBatch<T>(store: Store, fill: (batch: StoreBatch) => Promise<T>): Promise<T> {
  const batch = store.batch();
  const result = await fill(batch).catch(async (error: unknown) => {
    await batch.abandon();
    throw error;
  });
  await batch.commit();
  return result;
}
