import type { Store } from './store.ts';

const CHUNK_KEYS = 1000;

/** `Store.clear` in chunks that do not hold up other writers for long. Returns the bytes that it deleted. */
export async function clearRange(store: Store, from: Uint8Array, to: Uint8Array): Promise<number> {
  // Wait for all earlier writes, so that the snapshot includes them.
  await store.write([]);
  const snapshot = store.snapshot();
  const cursor = snapshot.scan({ from, to });
  try {
    let bytes = 0;
    let pairs = await cursor.next(CHUNK_KEYS);
    while (pairs.length > 0) {
      for (const [key, value] of pairs) bytes += key.length + value.length;
      await store.write(pairs.map(([key]) => ({ key, value: undefined })));
      pairs = await cursor.next(CHUNK_KEYS);
    }
    return bytes;
  } finally {
    await cursor.close();
    await snapshot.close();
  }
}
