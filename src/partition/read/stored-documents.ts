/** Reads the documents of a partition that cannot be opened, from its store or a checkpoint. */
import { compareBytes } from '../../base/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { StoredPut } from '../../merge/index.ts';
import { DamagedRangeError, overlaps, type Store, scanBatches } from '../../store/index.ts';
import type { Checkpoint } from '../checkpoint/checkpoint-file.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { decodeDocument } from '../codec/record.ts';
import { boundKey, kindEnd, kindOf, trailingNumber } from '../codec/store-key.ts';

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
  for (let from: Uint8Array = boundKey(partition, 'd'); compareBytes(from, end) < 0; ) {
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
export async function* checkpointDocuments(checkpoint: Checkpoint): AsyncGenerator<StoredDocument> {
  for await (const records of checkpoint.intactChunks())
    for (const [key, value] of records)
      if (kindOf(key) === 'd') yield decodeDocument(value, trailingNumber(key));
}
