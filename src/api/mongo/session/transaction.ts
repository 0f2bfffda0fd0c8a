/** The life of a transaction in its session: its limits, its abort, and a commit that may be repeated. */

import type { Change } from '../../../engine/index.ts';
import { samePartitionKey } from '../../../resource/index.ts';
import { type Doc, MongoError } from '../bson/index.ts';
import type { Collection, DocumentKey } from '../catalog/collection.ts';
import { isEngineError } from '../error-reply.ts';
import type { Operation } from '../operation.ts';
import { settleCommit } from './commit-outcome.ts';
import type { Creations } from './creations.ts';

export const LIFETIME_MS = 60_000;
const BYTES_MAX = 32 << 20;
const REGION_BYTES_MAX = 256 << 20;

export interface DocumentPlace {
  readonly collection: Collection;
  readonly key: DocumentKey;
}

/** What a statement makes of a document: the change, and the document after it. */
export type Modification = (current: Doc | undefined) => readonly [Change, Doc | undefined];

export function noSuchTransaction(): MongoError {
  return new MongoError('NoSuchTransaction', 'The transaction has been aborted or was never started.');
}

export function writeConflict(): MongoError {
  return new MongoError('WriteConflict', 'Write conflict: please retry the transaction.');
}

export function isSamePartition(a: DocumentPlace, b: DocumentPlace): boolean {
  return (
    a.collection.record.rid === b.collection.record.rid &&
    samePartitionKey(a.key.partitionKey, b.key.partitionKey)
  );
}

/** `condition` tells when the limit applies. */
export function onePartitionOnly(condition: string): MongoError {
  return new MongoError(
    'OperationNotSupportedInTransaction',
    `${condition}, a transaction can write to one collection only, and to one value of its shard key.`,
  );
}

export abstract class Transaction {
  /** Undefined while older nodes remain: a write then creates its collection at once. */
  creations: Creations | undefined;
  readonly #startedMs: number;
  /** Shared by all transactions of the region. */
  readonly #memory: { bytes: number };
  #bytes = 0;
  #isActive = true;
  #commit: Promise<void> | undefined;

  constructor(startedMs: number, memory: { bytes: number }) {
    this.#startedMs = startedMs;
    this.#memory = memory;
  }

  /** Makes a statement read as this transaction does. */
  abstract enter(operation: Operation): Promise<void>;

  /** The commit fails if the document has changed by then, or come into being. */
  abstract noteRead(place: DocumentPlace, row: Buffer | undefined): void;

  abstract modify(operation: Operation, place: DocumentPlace, modification: Modification): Promise<void>;

  /** Whether the transaction has written to the collection, or without one to any. */
  abstract hasWritten(collection?: Collection): boolean;

  /** Checks what `apply` cannot. It runs first, and changes nothing. */
  protected validate?(operation: Operation): Promise<void> | undefined;

  /** Runs at most once, and not after an abort. */
  protected abstract apply(operation: Operation): Promise<void>;

  /** Runs once: at the abort, or after the commit. */
  protected abstract release(): void;

  get isActive(): boolean {
    return this.#isActive;
  }

  requireActive(): void {
    if (!this.#isActive) throw noSuchTransaction();
  }

  /** Idempotent: a repeated commit gets the outcome of the first. */
  commit(operation: Operation): Promise<void> {
    this.#commit =
      this.#commit?.catch(async (error: unknown) => {
        if (!isUndecided(error)) throw error;
        if (!(await settleCommit(operation, this.#startedMs))) throw noSuchTransaction();
      }) ?? this.#commitOnce(operation);
    return this.#commit;
  }

  abort(): void {
    if (!this.#isActive) return;
    this.#deactivate();
    this.release();
    this.creations?.end(false);
  }

  expire(nowMs: number): void {
    if (nowMs - this.#startedMs > LIFETIME_MS) this.abort();
  }

  /** Counts memory that the transaction holds until it ends. */
  reserve(bytes: number): void {
    this.requireActive();
    this.#bytes += bytes;
    this.#memory.bytes += bytes;
    if (this.#bytes > BYTES_MAX || this.#memory.bytes > REGION_BYTES_MAX)
      throw new MongoError(
        'TransactionTooLarge',
        'A transaction may hold 32 MiB, and all of a region 256 MiB.',
      );
  }

  async #commitOnce(operation: Operation): Promise<void> {
    this.requireActive();
    this.#deactivate();
    let mayHaveCommitted = false;
    try {
      const validating = this.validate?.(operation);
      if (validating !== undefined) await validating;
      const preparing = this.creations?.prepare(this.hasWritten());
      if (preparing !== undefined) await preparing;
      mayHaveCommitted = true;
      await this.apply(operation);
    } catch (error) {
      mayHaveCommitted &&= !isRefused(error);
      throw error;
    } finally {
      this.release();
      this.creations?.end(mayHaveCommitted);
    }
  }

  #deactivate(): void {
    this.#isActive = false;
    this.#memory.bytes -= this.#bytes;
    this.#bytes = 0;
  }
}

function isUndecided(error: unknown): boolean {
  if (error instanceof MongoError)
    return ['HostUnreachable', 'IncompleteTransactionHistory'].includes(error.codeName);
  return isEngineError(error, 'RequestTimeout', 'ServiceUnavailable', 'PartitionKeyRangeGone');
}

/** Whether the error of a commit shows that it has written nothing. */
function isRefused(error: unknown): boolean {
  return error instanceof MongoError
    ? error.codeName === 'WriteConflict'
    : isEngineError(error, 'PreconditionFailed');
}
