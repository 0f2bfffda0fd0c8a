/** Reads the documents of a partition that cannot be opened, from its store or a checkpoint. */
import { compareBytes } from '../../base/index.ts';
import type { HybridTime } from '../../causality/index.ts';
import type { Lsn, PartitionNumber } from '../../log/index.ts';
import type { StoredPut } from '../../merge/index.ts';
import { DamagedRangeError, type LooseRuns, overlaps, type Store, scanBatches } from '../../store/index.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { decodeDocument } from '../codec/record.ts';
import { boundKey, kindEnd, kindOf, positionKey, trailingNumber } from '../codec/store-key.ts';
import type { CheckpointCatalog } from '../history/checkpoint-catalog.ts';
import { Checkpoint } from '../history/checkpoint-file.ts';
import { lsnIn } from '../stored/stored-partitions.ts';

export interface StoredDocument {
  readonly key: ItemKey;
  readonly put: StoredPut;
}

/** Skips the keys of damaged blocks. */
export async function* storedDocuments(
  store: Store,
  partition: PartitionNumber,
): AsyncGenerator<StoredDocument> {
  const end = kindEnd(partition, 'd');
  for (let from: Uint8Array = boundKey(partition, 'd'); compareBytes(from, end) < 0;) {
    const known = store.files?.damage() ?? [];
    const [next] = known
      .filter((damage) => overlaps(damage, { from, to: end }))
      .sort((a, b) => compareBytes(a.from, b.from));
    const to = next?.from ?? end;
    const snapshot = store.snapshot();
    try {
      if (compareBytes(from, to) < 0)
        for await (const records of scanBatches(snapshot, { from, to })) {
          for (const [key, value] of records) {
            from = Buffer.concat([key, Buffer.of(0)]);
            yield decodeDocument(value, trailingNumber(key));
          }
        }
      from = next?.to ?? end;
    } catch (error) {
      if (!(error instanceof DamagedRangeError) || store.files?.damage().length === known.length) throw error;
    } finally {
      await snapshot.close();
    }
  }
}

/** Skips the damaged chunks. */
export async function* checkpointDocuments(
  { blobs, compression }: Pick<CheckpointCatalog, 'blobs' | 'compression'>,
  name: string,
): AsyncGenerator<StoredDocument> {
  for await (const records of Checkpoint.intactChunks(blobs, name, compression))
    for (const [key, value] of records)
      if (kindOf(key) === 'd') yield decodeDocument(value, trailingNumber(key));
}

/** The last entry of the partition that any of the runs includes; 0 if none tells. */
export async function looseLsn(runs: LooseRuns, partition: PartitionNumber): Promise<Lsn> {
  let lsn = 0;
  for await (const { value } of runs.records({ from: positionKey(partition), to: kindEnd(partition, 'm') }))
    lsn = Math.max(lsn, lsnIn(value));
  return lsn;
}

/**
 * The newest version of each item, among the store keys that `isWanted` accepts. A tombstone hides its key,
 * unless a later batch has written that again.
 */
export async function* looseDocuments(
  runs: LooseRuns,
  partition: PartitionNumber,
  isWanted: (storeKey: Buffer) => boolean,
): AsyncGenerator<StoredDocument> {
  const range = { from: boundKey(partition, 'd'), to: kindEnd(partition, 'd') };
  const deletedIn = new Map<number, number>();
  for await (const { key, value, batch = Number.POSITIVE_INFINITY } of runs.records(range)) {
    const number = trailingNumber(key);
    if (value === undefined) deletedIn.set(number, Math.max(batch, deletedIn.get(number) ?? 0));
  }
  async function* versions(): AsyncGenerator<StoredDocument> {
    for await (const { key, value, batch = 0 } of runs.records(range)) {
      const number = trailingNumber(key);
      if (value !== undefined && isWanted(key) && batch >= (deletedIn.get(number) ?? 0))
        yield decodeDocument(value, number);
    }
  }
  // A further pass, so that no item's text stays in memory.
  const newest = new Map<ItemKey, HybridTime>();
  for await (const { key, put } of versions())
    if (put.time >= (newest.get(key) ?? 0)) newest.set(key, put.time);
  for await (const one of versions())
    if (newest.get(one.key) === one.put.time && newest.delete(one.key)) yield one;
}
