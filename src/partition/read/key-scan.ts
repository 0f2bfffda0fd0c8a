/** Reads items in key order, by merging the store's `k` records with the dirty items. */
import { asBuffer } from '../../base/index.ts';
import type { StoredPut } from '../../merge/index.ts';
import { compareForOrder } from '../../scan/index.ts';
import type { Store } from '../../store/index.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { settledNumber } from '../codec/record.ts';
import { keyText, stateKey } from '../codec/store-key.ts';
import { endedBy } from '../deletion/key-deletions.ts';
import type { PartitionReader } from '../partition-interfaces.ts';
import { DocumentLoader } from './document-loader.ts';
import { loadItem } from './item-loader.ts';

/** Item keys from `from` (inclusive) to `to` (exclusive), in code point order. */
export interface KeyScan {
  readonly from: string;
  readonly to: string;
  readonly reverse: boolean;
  /** How many records to read from the store at a time. */
  readonly batchSize: number;
  /** The size of the first batch, if that is likely to suffice. */
  readonly firstBatchSize?: number;
}

export interface KeyedText {
  readonly key: ItemKey;
  /** Undefined for a deleted or expired item, which is reported so that a page can end on it. */
  readonly text: Buffer | undefined;
}

/** Yields batches from one durable snapshot, unindexed items included. */
export async function* scanKeys(
  partition: PartitionReader,
  store: Store,
  scan: KeyScan,
): AsyncGenerator<KeyedText[]> {
  const { from, to, reverse, firstBatchSize = scan.batchSize } = scan;
  partition.demandOpen();
  const compare = (a: { key: ItemKey }, b: { key: ItemKey }) =>
    (reverse ? -1 : 1) * compareForOrder(a.key, b.key);
  const dirty = partition.dirty
    .list()
    .filter(({ key }) => compareForOrder(key, from) >= 0 && compareForOrder(key, to) < 0)
    .sort(compare);
  const shadowed = new Set(dirty.map(({ key }) => key));
  const shown = partition.expiry.asOfNow();
  const deletions = partition.deletions.inForce;
  const mayHide = partition.expiry.hides || deletions.length > 0;
  const rowOf = (key: ItemKey, put: StoredPut | undefined): KeyedText => {
    const body = put && !endedBy(deletions, key, put.incarnation) ? shown(put)?.body : undefined;
    return { key, text: body && asBuffer(body) };
  };
  const { number } = partition;
  const snapshot = store.snapshot();
  const loader = new DocumentLoader(partition, snapshot);
  const range = { from: stateKey(number, from), to: stateKey(number, to), reverse };
  const cursor = snapshot.scan(range);
  // A separate function: the generator's own locals would outlive the batch, and reach V8's old generation.
  const readBatch = async (batchSize: number): Promise<{ rows: KeyedText[]; isLast: boolean }> => {
    const records = (await cursor.next(batchSize)).map(([key, state]) => ({ key: keyText(key), state }));
    const last = records[batchSize - 1];
    const current = shadowed.size === 0 ? records : records.filter(({ key }) => !shadowed.has(key));
    const documents = await loader.load(current.map(({ state }) => settledNumber(state)));
    const rows = current.map(({ key }, index) => {
      const document = documents[index];
      if (document !== undefined && !mayHide) return { key, text: document.text };
      return rowOf(key, document?.put ?? loadItem(snapshot, number, key)?.visible);
    });
    const beyond = last === undefined ? -1 : dirty.findIndex((item) => compare(item, last) > 0);
    for (const item of dirty.splice(0, beyond < 0 ? dirty.length : beyond))
      rows.push(rowOf(item.key, item.hold().visible));
    return { rows: rows.length > current.length ? rows.sort(compare) : rows, isLast: last === undefined };
  };
  try {
    await partition.settled(partition.applied.lsn);
    for (let size = firstBatchSize; ; size = scan.batchSize) {
      const { rows, isLast } = await readBatch(size);
      yield rows;
      if (isLast) return;
    }
  } finally {
    await cursor.close();
    await snapshot.close();
  }
}
