/** Reads items in key order, by merging the store's `k` records with the dirty items. */
import { asBuffer } from '../../base/index.ts';
import type { StoredPut } from '../../merge/index.ts';
import { compareStrings } from '../../scan/index.ts';
import type { Store, StoreCursor } from '../../store/index.ts';
import { type KeyRange, type ListedKey, MAY_BE_DIRTY } from '../cache/key-list.ts';
import type { ListedRange } from '../cache/key-lists.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { settledNumber } from '../codec/record.ts';
import { keyText, stateKey } from '../codec/store-key.ts';
import type { DirtyItem } from '../dirty/dirty-item.ts';
import type { PartitionReader } from '../partition-reader.ts';
import { endedBy } from '../state/key-deletions.ts';
import { loadItem } from '../stored/item-loader.ts';
import { DocumentLoader } from './document-loader.ts';
import { type KeyedText, type LogicalPage, readListed } from './listed-scan.ts';

export interface KeyScan {
  /** Disjoint, not empty, and in reading order. */
  readonly ranges: readonly KeyRange[];
  readonly reverse: boolean;
  /** How many records to read from the store at a time. */
  readonly batchSize: number;
  /** The size of the first batch, if that is likely to suffice. */
  readonly firstBatchSize?: number;
  /** Set if the ranges lie in one logical partition, and the caller takes no more than this page of them. */
  readonly page?: LogicalPage | undefined;
}

/** `number` is undefined for a deleted item. */
type ScannedItem = KeyedText & { readonly number: ListedKey['number'] | undefined };

/**
 * Yields batches from one durable snapshot, unindexed items included. The snapshot is the partition's state
 * at the first call of `next`.
 */
export async function* scanKeys(
  partition: PartitionReader,
  store: Store,
  scan: KeyScan,
): AsyncGenerator<KeyedText[]> {
  partition.demandOpen();
  partition.applied.finish();
  const listed = scan.page && readListed(partition, scan, scan.page);
  if (listed === undefined) return yield* scanStore(partition, store, scan);
  await partition.settled(partition.applied.lsn);
  yield listed;
}

async function* scanStore(
  partition: PartitionReader,
  store: Store,
  { ranges, reverse, batchSize, firstBatchSize = batchSize, page }: KeyScan,
): AsyncGenerator<KeyedText[]> {
  const compare = (a: { key: ItemKey }, b: { key: ItemKey }) =>
    (reverse ? -1 : 1) * compareStrings(a.key, b.key);
  const [lowest, highest] = reverse ? [ranges.at(-1), ranges[0]] : [ranges[0], ranges.at(-1)];
  const hull = { from: lowest?.from ?? '', to: highest?.to ?? '' };
  const allDirty = dirtyWithin(partition.items.dirty.list(), hull).sort(compare);
  const shadowed = new Set(allDirty.map(({ key }) => key));
  const shown = partition.expiry.asOfNow();
  const deletions = partition.deletions.inForce;
  const mayHide = partition.expiry.hides || deletions.length > 0;
  const rowOf = (key: ItemKey, put: StoredPut | undefined, number = put?.incarnation): ScannedItem => {
    const body = put && !endedBy(deletions, key, put.incarnation) ? shown(put)?.body : undefined;
    return { key, text: body && asBuffer(body), number: put && number };
  };
  const { number } = partition;
  const snapshot = store.snapshot();
  const loader = new DocumentLoader(partition, snapshot);
  // A separate function: the generator's own locals would outlive the batch, and reach V8's old generation.
  const readBatch = async (cursor: StoreCursor, dirty: DirtyItem[], size: number) => {
    const records = (await cursor.next(size)).map(([key, state]) => ({ key: keyText(key), state }));
    const last = records[size - 1];
    const current = shadowed.size === 0 ? records : records.filter(({ key }) => !shadowed.has(key));
    const documents = await loader.load(current.map(({ state }) => settledNumber(state)));
    const rows = current.map(({ key }, index): ScannedItem => {
      const document = documents[index];
      if (document !== undefined && !mayHide) return { key, text: document.text, number: document.number };
      return rowOf(key, document?.put ?? loadItem(snapshot, number, key)?.visible);
    });
    const beyond = last === undefined ? -1 : dirty.findIndex((item) => compare(item, last) > 0);
    for (const item of dirty.splice(0, beyond < 0 ? dirty.length : beyond))
      rows.push(rowOf(item.key, item.hold().visible, MAY_BE_DIRTY));
    return { rows: rows.length > current.length ? rows.sort(compare) : rows, lastKey: last?.key };
  };
  const endFill = page && partition.items.cache.keyLists.beginFill(page.epk);
  const read: ListedRange[] = [];
  let cursor: StoreCursor | undefined;
  try {
    await partition.settled(partition.applied.lsn);
    let size = firstBatchSize;
    for (const [index, range] of ranges.entries()) {
      const dirty = dirtyWithin(allDirty, range);
      const listed: ListedKey[] = [];
      cursor = snapshot.scan({ from: stateKey(number, range.from), to: stateKey(number, range.to), reverse });
      for (let isLast = false; !isLast; size = batchSize) {
        const { rows, lastKey } = await readBatch(cursor, dirty, size);
        isLast = lastKey === undefined;
        if (endFill !== undefined) {
          for (const { key, number } of rows) if (number !== undefined) listed.push({ key, number });
          read[index] = { ...rangeUpTo(range, lastKey, reverse), listed };
        }
        yield rows;
      }
      await cursor.close();
      cursor = undefined;
    }
  } finally {
    endFill?.(reverse ? read.map((one) => ({ ...one, listed: one.listed.toReversed() })) : read);
    await cursor?.close();
    await snapshot.close();
  }
}

function dirtyWithin(items: readonly DirtyItem[], { from, to }: KeyRange): DirtyItem[] {
  return items.filter(({ key }) => compareStrings(key, from) >= 0 && compareStrings(key, to) < 0);
}

/** The part of a range that a scan has read once it has passed `lastKey`; without a key, all of it. */
function rangeUpTo(range: KeyRange, lastKey: ItemKey | undefined, reverse: boolean): KeyRange {
  if (lastKey === undefined) return range;
  return reverse ? { from: lastKey, to: range.to } : { from: range.from, to: `${lastKey}\0` };
}
