/** Optimistic transactions: writes are buffered, and the commit checks the etags of what was read. */

import type { Change, ItemTransaction } from '../../../engine/index.ts';
import { etagWithin, samePartitionKey } from '../../../resource/index.ts';
import { type Doc, fromItemText, MongoError } from '../bson/index.ts';
import type { Collection, DocumentKey } from '../catalog/collection.ts';
import { isEngineError } from '../error-reply.ts';
import type { Operation } from '../operation.ts';
import { asDuplicateKey } from '../write/duplicate-key.ts';
import { earlierAttempt, RetryableStatement, recordAttempt } from '../write/retry.ts';
import { settleCommit } from './commit-outcome.ts';

const LIFETIME_MS = 60_000;
const BYTES_MAX = 32 << 20;
const REGION_BYTES_MAX = 256 << 20;

/** A document as the transaction sees it. */
export interface TransactionEntry {
  readonly collection: Collection;
  readonly key: DocumentKey;
  /** The version that the transaction first read; undefined if the document did not exist. */
  readonly etag: string | undefined;
  document: Doc | undefined;
}

export function noSuchTransaction(): MongoError {
  return new MongoError('NoSuchTransaction', 'The transaction has been aborted or was never started.');
}

export class Transaction {
  readonly #startedMs: number;
  /** Shared by all transactions of the region. */
  readonly #memory: { bytes: number };
  readonly #entries = new Map<string, TransactionEntry>();
  /** In statement order, which matters when documents hand over unique values. */
  #writes: { entry: TransactionEntry; change: Change; document: Doc | undefined }[] = [];
  #bytes = 0;
  #isActive = true;
  /** The monotonic time of the last read for an update, at which the partition to write was open. */
  #preparedMs = 0;
  #commit: Promise<void> | undefined;

  constructor(startedMs: number, memory: { bytes: number }) {
    this.#startedMs = startedMs;
    this.#memory = memory;
  }

  requireActive(): void {
    if (!this.#isActive) throw noSuchTransaction();
  }

  get(collection: Collection, key: DocumentKey): TransactionEntry | undefined {
    return this.#entries.get(nameOf(collection, key));
  }

  entriesOf({ record }: Collection): TransactionEntry[] {
    return [...this.#entries.values()].filter(({ collection }) => collection.record.rid === record.rid);
  }

  /** Records the first read of a document, which makes later reads repeatable. */
  remember(collection: Collection, key: DocumentKey, row?: Buffer, document?: Doc): TransactionEntry {
    this.#reserve(row?.length ?? key.id.length);
    const entry = { collection, key, etag: row && etagWithin(row), document };
    this.#entries.set(nameOf(collection, key), entry);
    return entry;
  }

  /** Fails early if the document has changed since the transaction first read it. */
  async readForUpdate(
    operation: Operation,
    collection: Collection,
    key: DocumentKey,
  ): Promise<TransactionEntry> {
    const {
      rows: [row],
      charge,
    } = await operation.services.engine.items.readMany({ path: collection.path, keys: [key] });
    operation.charge += charge;
    this.#preparedMs = operation.services.runtime.monotonicMs();
    const entry =
      this.get(collection, key) ?? this.remember(collection, key, row, row && fromItemText(row.toString()));
    if (entry.etag !== (row && etagWithin(row))) throw writeConflict();
    return entry;
  }

  write(entry: TransactionEntry, change: Change, document: Doc | undefined): void {
    if (!isSamePartition(this.#writes[0]?.entry ?? entry, entry)) {
      throw new MongoError(
        'OperationNotSupportedInTransaction',
        'A transaction can write to one collection only, and to one value of its shard key.',
      );
    }
    this.#reserve(change.kind === 'put' ? change.body.length : 0);
    entry.document = document;
    this.#writes.push({ entry, change, document });
  }

  /** Idempotent: a repeated commit gets the outcome of the first. */
  commit(operation: Operation): Promise<void> {
    this.#commit =
      this.#commit?.catch(async (error: unknown) => {
        if (!isUndecided(error)) throw error;
        if (!(await settleCommit(operation, this.#startedMs))) throw noSuchTransaction();
      }) ?? this.#apply(operation);
    return this.#commit;
  }

  abort(): void {
    this.#isActive = false;
    this.#entries.clear();
    this.#writes = [];
    this.#memory.bytes -= this.#bytes;
    this.#bytes = 0;
  }

  expire(nowMs: number): void {
    if (nowMs - this.#startedMs > LIFETIME_MS) this.abort();
  }

  async #apply(operation: Operation): Promise<void> {
    this.requireActive();
    const writes = this.#writes;
    const entries = [...this.#entries.values()];
    this.abort();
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

  #reserve(bytes: number): void {
    this.requireActive();
    this.#bytes += bytes;
    this.#memory.bytes += bytes;
    if (this.#bytes > BYTES_MAX || this.#memory.bytes > REGION_BYTES_MAX)
      throw new MongoError(
        'TransactionTooLarge',
        'A transaction may hold 32 MiB, and all of a region 256 MiB.',
      );
  }
}

function isUndecided(error: unknown): boolean {
  if (error instanceof MongoError)
    return ['HostUnreachable', 'IncompleteTransactionHistory'].includes(error.codeName);
  return isEngineError(error, 'RequestTimeout', 'ServiceUnavailable');
}

function nameOf({ record }: Collection, { partitionKey, id }: DocumentKey): string {
  return JSON.stringify([record.rid, partitionKey, id]);
}

function isSamePartition(a: TransactionEntry, b: TransactionEntry): boolean {
  return (
    a.collection.record.rid === b.collection.record.rid &&
    samePartitionKey(a.key.partitionKey, b.key.partitionKey)
  );
}

function writeConflict(): MongoError {
  return new MongoError('WriteConflict', 'Write conflict: please retry the transaction.');
}
