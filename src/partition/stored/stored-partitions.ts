import type { Lsn, PartitionNumber } from '../../log/index.ts';
import { DamagedRangeError, overlaps, type Store, type StoreWrite } from '../../store/index.ts';
import { decodePosition, encodePosition, START } from '../codec/record.ts';
import { boundKey, kindEnd, partitionBounds, positionKey } from '../codec/store-key.ts';

/** Sorts after the keys of every partition. */
const END = Buffer.alloc(5, 0xff);

const INVALID_LSN = Number.MAX_SAFE_INTEGER;

/** The last entry that a partition's views include; 0 if they are missing or incomplete. */
export function storedLsn(store: Store, number: PartitionNumber): Lsn {
  return lsnIn(store.get(positionKey(number)));
}

/** `storedLsn`, from the record of a position. */
export function lsnIn(stored: Buffer | undefined): Lsn {
  const lsn = stored === undefined ? 0 : decodePosition(stored).lsn;
  return lsn === INVALID_LSN ? 0 : lsn;
}

/** The numbers of the partitions that have readable records in the store, in ascending order. */
export async function storedPartitions(store: Store): Promise<PartitionNumber[]> {
  const numbers: PartitionNumber[] = [];
  for (let from = partitionBounds(0).from; ;) {
    const snapshot = store.snapshot();
    const cursor = snapshot.scan({ from, to: END });
    try {
      const [first] = await cursor.next(1);
      if (first === undefined) return numbers;
      const number = first[0].readUInt32BE(0);
      numbers.push(number);
      from = partitionBounds(number).to;
    } catch (error) {
      const ends = store.files?.damage().map(({ to }) => Buffer.from(to)) ?? [];
      const [end] = ends.filter((to) => to.compare(from) > 0).sort(Buffer.compare);
      if (!(error instanceof DamagedRangeError) || end === undefined) throw error;
      from = end;
    } finally {
      await cursor.close();
      await snapshot.close();
    }
  }
}

/**
 * Removes all views of a partition. It first stores an invalid position, so that after a crash the rest is
 * cleared when the partition is opened.
 */
export async function clearViews(store: Store, number: PartitionNumber): Promise<void> {
  const { from, to } = partitionBounds(number);
  const key = positionKey(number);
  if (isDamaged(store, number)) return store.clear(from, to);
  if (store.get(key) !== undefined) await store.write([invalidPosition(number)]);
  // State records go first, so that a concurrent lookup never finds one without its document.
  await store.clear(boundKey(number, 'k'), kindEnd(number, 'k'));
  await store.clear(from, key);
  await store.clear(kindEnd(number, 'm'), to);
  await store.clear(key, kindEnd(number, 'm'));
}

/** Reads the partition's position too, so that damage there is known. */
function isDamaged(store: Store, number: PartitionNumber): boolean {
  try {
    store.get(positionKey(number));
  } catch (error) {
    if (!(error instanceof DamagedRangeError)) throw error;
  }
  return store.files?.damage().some((damage) => overlaps(damage, partitionBounds(number))) === true;
}

/** Marks a partition's views as incomplete, by a position that no log has. */
export function invalidPosition(number: PartitionNumber): StoreWrite {
  return { key: positionKey(number), value: encodePosition({ ...START, lsn: INVALID_LSN }) };
}
