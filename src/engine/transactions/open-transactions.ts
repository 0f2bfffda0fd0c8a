import type { Directory } from '../../account/index.ts';
import type { ItemKey, PartitionHost, PartitionReader } from '../../partition/index.ts';
import type { Cancel, Runtime } from '../../runtime/index.ts';
import type { Reservations } from '../models/reservations.ts';
import type { BeginRequest } from '../transaction-operations.ts';
import { HeldReplies } from './held-replies.ts';
import { OpenTransaction, transactionLost, writeConflict } from './open-transaction.ts';

interface OpenTransactionsOptions {
  readonly runtime: Pick<Runtime, 'after'>;
  readonly directory: Pick<Directory, 'state' | 'findContainer'>;
  readonly host: Pick<PartitionHost, 'versions'>;
}

interface Entry {
  readonly transaction: OpenTransaction;
  /** A later generation of fences may cancel writes that the snapshot shows. */
  readonly generation: number;
  readonly cancelExpiry: Cancel;
}

/** The open transactions of one shard, by id. */
export class OpenTransactions {
  readonly replies: HeldReplies;
  readonly #options: OpenTransactionsOptions;
  readonly #reservations: Reservations;
  readonly #open = new Map<string, Entry>();
  /** Those that are validating their reads in other shards, and commit next. */
  readonly #committing = new Set<OpenTransaction>();

  constructor(options: OpenTransactionsOptions, reservations: Reservations) {
    this.#options = options;
    this.#reservations = reservations;
    this.replies = new HeldReplies(options);
  }

  begin({ transaction: id, path, lifetimeMs, holdMs }: BeginRequest): void {
    if (this.#open.has(id)) return;
    const { runtime, directory, host } = this.#options;
    if (holdMs !== undefined) this.replies.hold(id, path, holdMs);
    this.#open.set(id, {
      transaction: new OpenTransaction(host.versions.open(), (claimant) =>
        this.#reservations.lock(claimant, id),
      ),
      generation: directory.state.fencing.generation,
      cancelExpiry: runtime.after(lifetimeMs, () => this.end(id)),
    });
  }

  /** @throws DatabaseError `PreconditionFailed` */
  get(id: string): OpenTransaction {
    const entry = this.#open.get(id);
    if (entry?.generation !== this.#options.directory.state.fencing.generation) throw transactionLost();
    return entry.transaction;
  }

  markCommitting(transaction: OpenTransaction): void {
    this.#committing.add(transaction);
  }

  /**
   * Throws a write conflict if the item has changed since `reader`'s snapshot, or another committing
   * transaction has staged a write to it. Without a key, checks every item.
   */
  demandStable(reader: OpenTransaction, partition: PartitionReader, key?: ItemKey): void {
    reader.demandUnchanged(partition, key);
    for (const other of this.#committing)
      if (other !== reader && other.hasStaged(partition, key)) throw writeConflict();
  }

  end(id: string): void {
    const entry = this.#open.get(id);
    if (entry === undefined) return;
    this.#open.delete(id);
    this.#committing.delete(entry.transaction);
    this.replies.release(id);
    this.#reservations.end(undefined, id);
    entry.cancelExpiry();
    entry.transaction.close();
  }

  stop(): void {
    for (const id of this.#open.keys()) this.end(id);
  }
}
