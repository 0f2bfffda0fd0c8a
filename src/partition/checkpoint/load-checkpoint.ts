/**
 * Fills the store with a partition's records (its *stored views*) from a checkpoint. A partition's own
 * checkpoint in the current format is copied as it is. One from an ancestor of a split, or of another store
 * format, is filtered to the partition's keys, and its indexes are built again. codec/store-key.ts explains
 * the letters that name the kinds of record.
 */
import { type Indexer, PostingGatherer } from '../../index/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { EpkRange } from '../../resource/index.ts';
import type { Store, StoreBatch } from '../../store/index.ts';
import { indexedItemKey } from '../changes/change-index.ts';
import { decodeDocument, encodePosition } from '../codec/record.ts';
import {
  keyText,
  kindOf,
  manifestKey,
  positionKey,
  STORE_FORMAT,
  trailingNumber,
} from '../codec/store-key.ts';
import { addPostings, RUN_POSTINGS, writeRun } from '../flush/view-writes.ts';
import type { LoadListener } from '../history/checkpoint-catalog.ts';
import type { Checkpoint, StoreRecord } from '../history/checkpoint-file.ts';
import { holds } from '../history/split-lineage.ts';
import { encodeManifest, type IndexRun } from '../indexing/index-runs.ts';
import { writeCodes } from '../indexing/stored-vectors.ts';
import { clearViews, invalidPosition } from '../stored/stored-partitions.ts';

/** The partition that a checkpoint is loaded into. */
export interface LoadTarget {
  readonly store: Store;
  readonly number: PartitionNumber;
  /** Undefined for a partition that did not come from a split. */
  readonly range: EpkRange | undefined;
  readonly indexer: Indexer;
  /** Yields to the event loop. */
  readonly turn: () => Promise<void>;
}

const RECORDS_PER_TURN = 32;

/**
 * Replaces a partition's views by a checkpoint. The position is written last, so an interrupted load is
 * repeated. @throws BlobDamagedError
 */
export async function loadCheckpoint(
  checkpoint: Checkpoint,
  target: LoadTarget,
  onLoading?: LoadListener,
): Promise<void> {
  const { store, number, turn } = target;
  await clearViews(store, number);
  await store.write([invalidPosition(number)]);
  const isExactCopy = checkpoint.source === number && checkpoint.storeFormat === STORE_FORMAT;
  const reindexer = isExactCopy ? undefined : new Reindexer(target);
  let writing: Promise<void> | undefined;
  for await (const { records, share } of checkpoint.chunks(number)) {
    // The store writes one chunk while the next is gathered.
    const batch = await gather(store, async (next) => {
      await copyRecords(records, next, reindexer, turn);
      await writing;
    });
    writing = batch.commit();
    writing.catch(() => undefined);
    onLoading?.(number, reindexer?.counts.itemBytes ?? share * checkpoint.position.itemBytes);
  }
  await writing;
  const value = encodePosition({ ...checkpoint.position, ...reindexer?.counts });
  const last = await gather(store, async (batch) => {
    await reindexer?.finish(batch);
    batch.set(positionKey(number), value);
  });
  await last.commit();
  onLoading?.(number, (reindexer?.counts ?? checkpoint.position).itemBytes);
}

/** Returns a batch that is ready to commit, or abandons it if `fill` fails. */
async function gather(store: Store, fill: (batch: StoreBatch) => Promise<void>): Promise<StoreBatch> {
  const batch = store.batch();
  try {
    await fill(batch);
    return batch;
  } catch (error) {
    await batch.abandon();
    throw error;
  }
}

async function copyRecords(
  records: Iterable<StoreRecord>,
  batch: StoreBatch,
  reindexer: Reindexer | undefined,
  turn: () => Promise<void>,
): Promise<void> {
  // Indexing an item costs as much as copying several records.
  const recordsPerTurn = reindexer === undefined ? RECORDS_PER_TURN : RECORDS_PER_TURN / 4;
  let count = 0;
  for (const [key, value] of records) {
    if (kindOf(key) !== 'm' && reindexer?.accept(key, value, batch) !== false) batch.set(key, value);
    if (reindexer?.isRunFull) await reindexer.endRun(batch);
    if (++count % recordsPerTurn === 0) await turn();
  }
}

/** Selects the records of one key range, and builds their index. */
class Reindexer {
  readonly counts = { itemCount: 0, itemBytes: 0, unsettled: 0 };
  readonly #target: LoadTarget;
  readonly #postings = new PostingGatherer();
  readonly #runs: IndexRun[] = [];

  constructor(target: LoadTarget) {
    this.#target = target;
  }

  get isRunFull(): boolean {
    return this.#postings.size >= RUN_POSTINGS;
  }

  async finish(batch: StoreBatch): Promise<void> {
    const { number, indexer } = this.#target;
    if (!this.#postings.isEmpty) await this.endRun(batch);
    const manifest = { version: 1, runs: this.#runs, rules: { rules: indexer.rules } };
    batch.set(manifestKey(number), encodeManifest(manifest));
  }

  /** Whether the partition keeps the record. Indexes it if it is an item. */
  accept(key: Buffer, value: Buffer, batch: StoreBatch): boolean {
    switch (kindOf(key)) {
      case 'd':
        return this.#acceptDocument(key, value, batch);
      case 'u': {
        const isHeld = this.#holds(keyText(key));
        if (isHeld) this.counts.unsettled += 1;
        return isHeld;
      }
      case 'q':
        // The record with an empty key text lists the model keys whose claims are complete.
        return this.#holds(keyText(key) || undefined);
      case 'a':
        return this.#holds(value.toString());
      case 'k':
        return this.#holds(keyText(key));
      case 'z':
        return this.#holds(indexedItemKey(key));
      case 'e':
      case 'f':
      case 'r':
      case 'v':
      case 'w':
      case 'x':
        return false;
      default:
        return true;
    }
  }

  #acceptDocument(storeKey: Buffer, value: Buffer, batch: StoreBatch): boolean {
    const { key, put } = decodeDocument(value, trailingNumber(storeKey));
    if (!this.#holds(key)) return false;
    this.counts.itemCount += 1;
    this.counts.itemBytes += put.body.length;
    const { number, indexer } = this.#target;
    addPostings(key, put, indexer, this.#postings);
    if (put.isUnindexed !== true) writeCodes(number, indexer.vectors, put, batch);
    return true;
  }

  /** A record that is about no item belongs to every range. */
  #holds(key: string | undefined): boolean {
    const { range } = this.#target;
    return range === undefined || key === undefined || holds(range, key);
  }

  async endRun(batch: StoreBatch): Promise<void> {
    const { number, turn } = this.#target;
    this.#runs.push(await writeRun({ number, id: this.#runs.length }, this.#postings, batch, turn));
  }
}
