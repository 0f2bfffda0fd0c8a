/**
 * The transactions of a cluster that still has nodes of an older release, whose shards keep no snapshots.
 * Reads are repeatable, writes are buffered and go to one logical partition, and the commit checks etags.
 */

import type { Change, ItemTransaction } from '../../../engine/index.ts';
import { etagWithin } from '../../../resource/index.ts';
import { type Doc, fromItemText } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import type { Operation } from '../operation.ts';
import { asDuplicateKey } from '../write/duplicate-key.ts';
import { earlierAttempt, RetryableStatement, recordAttempt } from '../write/retry.ts';
import {
  type DocumentPlace,
  isSamePartition,
  type Modification,
  onePartitionOnly,
  Transaction,
  writeConflict,
} from './transaction.ts';

/** A document as the transaction sees it. */
interface Entry extends DocumentPlace {
  /** The version that the transaction first read; undefined if the document did not exist. */
  readonly etag: string | undefined;
  document: Doc | undefined;
}

export class BufferedTransaction extends Transaction {
  readonly #entries = new Map<string, Entry>();
  /** In statement order, which matters when documents hand over unique values. */
  #writes: { entry: Entry; change: Change; document: Doc | undefined }[] = [];
  /** The monotonic time of the last read for an update, at which the partition to write was open. */
  #preparedMs = 0;

  async enter(operation: Operation): Promise<void> {
    operation.buffer = this;
  }

  /** `overlay` has remembered the document. */
  noteRead(): void {}

  /** Shows each document that the transaction has read or written in the transaction's version. */
  async *overlay(
    pages: AsyncIterable<readonly Buffer[]>,
    collection: Collection,
    test: (document: Doc) => boolean,
  ): AsyncIterable<Doc[]> {
    const all = [...this.#entries.values()];
    const unseen = new Set(all.filter((entry) => entry.collection.record.rid === collection.record.rid));
    const matches = (document: Doc | undefined): document is Doc => document !== undefined && test(document);
    for await (const rows of pages) {
      yield rows.flatMap((row) => {
        const stored = fromItemText(row.toString());
        const place = { collection, key: collection.keyOf(stored) };
        const entry = this.#entries.get(nameOf(place));
        const document = entry === undefined ? stored : entry.document;
        if (entry !== undefined) unseen.delete(entry);
        if (!matches(document)) return [];
        if (entry === undefined) this.#remember(place, row, stored);
        return [document];
      });
    }
    yield [...unseen].map(({ document }) => document).filter(matches);
  }

  async modify(operation: Operation, place: DocumentPlace, modification: Modification): Promise<void> {
    const { engine, runtime } = operation.services;
    const { rows, charge } = await engine.items.readMany({ path: place.collection.path, keys: [place.key] });
    const [row] = rows;
    operation.charge += charge;
    this.#preparedMs = runtime.monotonicMs();
    const entry =
      this.#entries.get(nameOf(place)) ?? this.#remember(place, row, row && fromItemText(row.toString()));
    if (entry.etag !== (row && etagWithin(row))) throw writeConflict();
    const [change, document] = modification(entry.document);
    if (change.kind === 'keep') return;
    if (!isSamePartition(this.#writes[0]?.entry ?? entry, entry))
      throw onePartitionOnly('Until all nodes are upgraded');
    this.reserve(change.kind === 'put' ? change.body.length : 0);
    entry.document = document;
    this.#writes.push({ entry, change, document });
  }

  hasWritten(collection?: Collection): boolean {
    return this.#writes.some(
      ({ entry }) => (collection ?? entry.collection).record.rid === entry.collection.record.rid,
    );
  }

  protected async apply(operation: Operation): Promise<void> {
    const writes = this.#writes;
    const entries = [...this.#entries.values()];
    const first = writes[0]?.entry;
    if (first === undefined) return;
    const { collection, key } = first;
    const retry = RetryableStatement.of(operation, 0);
    const body = (items: ItemTransaction) => {
      if (
        entries.some((entry) => isSamePartition(first, entry) && items.get(entry.key.id)?.etag !== entry.etag)
      )
        throw writeConflict();
      for (const { entry, change, document } of writes) {
        try {
          items.write(entry.key.id, retry?.withResult(change, key.partitionKey) ?? change);
        } catch (error) {
          throw asDuplicateKey(error, collection, document);
        }
      }
    };
    const requestedAtMs = operation.services.runtime.monotonicMs();
    const preparedAgoMs = requestedAtMs - this.#preparedMs;
    const scope = { ...collection.target(key, retry?.key), requestedAtMs, preparedAgoMs };
    await operation.services.engine.items
      .transact(scope, body)
      .then((head) => recordAttempt(operation, scope, head))
      .catch(earlierAttempt);
  }

  protected release(): void {
    this.#entries.clear();
    this.#writes = [];
  }

  /** Records the first read of a document, which makes later reads repeatable. */
  #remember(place: DocumentPlace, row: Buffer | undefined, document: Doc | undefined): Entry {
    this.reserve(row?.length ?? place.key.id.length);
    const entry = { ...place, etag: row && etagWithin(row), document };
    this.#entries.set(nameOf(place), entry);
    return entry;
  }
}

function nameOf({ collection, key }: DocumentPlace): string {
  return JSON.stringify([collection.record.rid, key.partitionKey, key.id]);
}
