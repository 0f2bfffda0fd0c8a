import type { ScanRange, StoreSnapshot } from './store.ts';

const COUNT_MIN = 16;
const COUNT_MAX = 256;
const BATCH_BYTES = 1 << 20;

/** The records of a range in batches, which are shorter where values are large. Closes its cursor. */
export async function* scanBatches(
  snapshot: StoreSnapshot,
  range: ScanRange,
): AsyncGenerator<[key: Buffer, value: Buffer][]> {
  const cursor = snapshot.scan(range);
  try {
    for (let count = COUNT_MIN; ;) {
      const records = await cursor.next(count);
      if (records.length > 0) yield records;
      if (records.length < count) return;
      const bytes = records.reduce((sum, [, value]) => sum + value.length, 0);
      count = bytes > BATCH_BYTES ? COUNT_MIN : Math.min(COUNT_MAX, 2 * count);
    }
  } finally {
    await cursor.close();
  }
}
