/**
 * An *open* transaction spans several requests, as MongoDB's do. Between them, the shard keeps its snapshot,
 * its staged writes and their locks in memory, until it ends or its lifetime runs out. One that reads several
 * shards is first *opening*: the shards hold back replies and align their snapshots (held-replies.ts,
 * opening-snapshot.ts).
 */
import type { Directory } from '../../account/index.ts';
import type { ItemKey, PartitionHost, PartitionReader, RequiredPart } from '../../partition/index.ts';
import type { Cancel, Runtime } from '../../runtime/index.ts';
import type { Claimant, Reservations } from '../attempts/reservations.ts';
import type { BeginRequest } from '../transaction-operations.ts';
import { HeldReplies } from './held-replies.ts';
import { OpenTransaction, transactionLost, writeConflict } from './open-transaction.ts';
import { OpeningSnapshot } from './opening-snapshot.ts';

interface OpenTransactionsOptions {
  readonly runtime: Pick<Runtime, 'after'>;
  readonly directory: Pick<Directory, 'state' | 'findContainer' | 'onChange'>;
  readonly host: Pick<PartitionHost, 'versions' | 'parts'>;
}

interface Entry {
  readonly transaction: OpenTransaction;
  /**
   * The account's fencing generation at the start. A later failover may cancel writes that the snapshot
   * shows.
   */
  readonly generation: number;
  readonly cancelExpiry: Cancel;
}

/** The open transactions of one shard, by id. */
export class OpenTransactions {
  readonly replies: HeldReplies;
  readonly #options: OpenTransactionsOptions;
  readonly #reservations: Reservations;
  readonly #open = new Map<string, Entry>();
  /** The transactions that hold replies. */
  readonly #opening = new Map<string, OpeningSnapshot>();
  /** Those that are validating their reads in other shards, and commit next. */
  readonly #committing = new Set<OpenTransaction>();
  /** The commits and prepares that are running, by transaction. */
  readonly #logging = new Map<string, Promise<unknown>>();
  readonly #stopListening: Cancel;

  constructor(options: OpenTransactionsOptions, reservations: Reservations) {
    this.#options = options;
    this.#reservations = reservations;
    this.replies = new HeldReplies(options);
    options.host.parts.onChange((commits) => {
      if (commits.length > 0) for (const snapshot of this.#opening.values()) snapshot.note(commits);
    });
    // A transaction from before a fence cannot commit, so its locks must not hold up other writes.
    this.#stopListening = options.directory.onChange(() => {
      const { generation } = options.directory.state.fencing;
      for (const [id, entry] of this.#open)
        if (entry.generation !== generation && !this.#logging.has(id)) this.end(id);
    });
  }

  begin({ transaction: id, path, lifetimeMs, holdMs, advances }: BeginRequest): void {
    const { runtime, directory, host } = this.#options;
    if (advances) {
      const open = this.get(id);
      open.demandCurrent();
      open.moveTo(host.versions.open());
      this.replies.noteSnapshot(id);
    }
    if (this.#open.has(id)) return;
    const lock = (claimant: Claimant): boolean => this.#reservations.lock(claimant, id);
    const transaction = new OpenTransaction(host.versions.open(), lock);
    this.replies.noteSnapshot(id);
    if (holdMs !== undefined) {
      const opening = new OpeningSnapshot(transaction, host.versions);
      this.#opening.set(id, opening);
      this.replies.hold(id, path, holdMs, () => {
        opening.close();
        this.#opening.delete(id);
      });
    }
    this.#open.set(id, {
      transaction,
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

  /** See `OpeningSnapshot.include`. @throws DatabaseError `PreconditionFailed` once the opening has ended. */
  include(id: string, parts: readonly RequiredPart[]): RequiredPart[] {
    const opening = this.#opening.get(id);
    if (opening === undefined) throw transactionLost();
    this.replies.noteSnapshot(id);
    return opening.include(parts);
  }

  /** Registers the commit or the prepare of a transaction until it ends. */
  whileLogging<T>(id: string, work: Promise<T>): Promise<T> {
    this.#logging.set(id, work);
    return work.finally(() => this.#logging.delete(id));
  }

  /** The running commit or prepare of a transaction that is still open. */
  logging(id: string): Promise<unknown> | undefined {
    return this.#open.has(id) ? this.#logging.get(id) : undefined;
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
    // A begin that has failed may have taken locks.
    this.#reservations.end(id);
    const entry = this.#open.get(id);
    if (entry === undefined) return;
    this.#open.delete(id);
    this.#committing.delete(entry.transaction);
    this.replies.forget(id);
    entry.cancelExpiry();
    entry.transaction.close();
  }

  stop(): void {
    this.#stopListening();
    for (const id of this.#open.keys()) this.end(id);
  }
}
