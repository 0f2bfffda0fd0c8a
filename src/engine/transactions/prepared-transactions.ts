/**
 * A shard's side of commits across shards (decision 197): the transactions that it has prepared and must
 * finish. The partitions' logs hold all of that state, and this class is rebuilt from them whenever it
 * changes.
 *
 * Commits are applied in one global order, by Skeen's algorithm. Each shard proposes a number above all that
 * it knows, and the highest proposal is the transaction's order. A shard applies a commit once no other
 * prepared transaction can get a lower one. Other regions rely on that order to apply commits whole.
 */
import { isInShard, isSealed, SHARDS_MAX } from '../../account/index.ts';
import { assert, finish } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import {
  type CommitDecision,
  type PartitionReader,
  type PartitionWriter,
  type PrepareRecord,
  preparerOf,
  type RetryKey,
  unfinishedIn,
} from '../../partition/index.ts';
import type { Reservations } from '../attempts/reservations.ts';
import type { Containers } from '../catalog/containers.ts';
import { servingPartition } from '../catalog/region-partitions.ts';
import type { EngineOptions } from '../engine-options.ts';
import { overloaded } from '../requests/overload.ts';
import { type Finished, finishParts, type OpenPart } from './finish-parts.ts';
import { decodePreparedWrites, type PreparedWrites } from './prepared-writes.ts';

/** After this time, a transaction waits for a shard that is down. New ones would only queue behind it. */
const STUCK_MS = 2_000;
/** Below the timeouts of the calls that look for a retry record. */
const RETRY_WAIT_MS = 1_500;
const RETRY_AFTER_MS = 2;

type Options = Pick<EngineOptions, 'runtime' | 'origin' | 'directory' | 'host' | 'readyToWrite'> & {
  readonly containers: Pick<Containers, 'handle'>;
  readonly reservations: Reservations;
  /** Called when the shard has a transaction to finish. */
  readonly onPrepared: () => void;
};

export interface PreparedTransaction {
  readonly record: PrepareRecord;
  /** The monotonic time of the prepare. Minus infinity if it was found in the log, without a coordinator. */
  readonly sinceMs: number;
  /** A lower bound of its order. */
  bound: number;
  outcome?: CommitDecision | 'abort' | undefined;
  parts: Omit<OpenPart, 'handle'>[];
  /** Called once. The argument is undefined if another region or shard has to finish the transaction. */
  readonly waiters: Set<(finished: Finished | undefined) => void>;
}

/** A transaction that the shard has prepared in this step. Its writes need no decoding. */
interface JustPrepared {
  readonly id: string;
  readonly parts: readonly Omit<OpenPart, 'handle'>[];
}

export class PreparedTransactions {
  readonly #options: Options;
  readonly #prepared = new Map<string, PreparedTransaction>();
  readonly #decoded = new WeakMap<PrepareRecord, PreparedWrites>();
  readonly #removals: (() => void)[];
  /** The highest proposal or order that the shard knows. */
  #highest = 0;
  #isApplying = false;
  #isStopped = false;

  constructor(options: Options) {
    this.#options = options;
    const follow = (): void => this.follow();
    this.#removals = [options.host.parts.onChange(follow), options.directory.onChange(follow)];
  }

  get all(): Iterable<PreparedTransaction> {
    return this.#prepared.values();
  }

  get(id: string): PreparedTransaction | undefined {
    return this.#prepared.get(id);
  }

  /** @throws DatabaseError, an overload, while an earlier transaction is stuck. */
  propose(): number {
    const { runtime, directory, host } = this.#options;
    const nowMs = runtime.monotonicMs();
    for (const { sinceMs } of this.all)
      if (nowMs - sinceMs > STUCK_MS) throw overloaded('contention', RETRY_AFTER_MS);
    for (const { order } of host.parts.required) this.#highest = Math.max(this.#highest, order);
    this.#highest = (Math.floor(this.#highest / SHARDS_MAX) + 1) * SHARDS_MAX + (directory.state.shard ?? 0);
    return this.#highest;
  }

  /** Reads the partitions' state again, and takes or releases locks to match. */
  follow(fresh?: JustPrepared): void {
    const { host, onPrepared } = this.#options;
    if (this.#isStopped) return;
    for (const known of this.all) known.parts = [];
    for (const partition of host.parts.partitions) {
      if (partition.rollback.isDue) continue;
      for (const record of partition.prepared.own)
        this.#addPart(host.get(partition.number), record, record.id === fresh?.id ? fresh : undefined);
    }
    for (const known of this.all) if (known.parts.length === 0) this.#remove(known, undefined);
    if (this.#prepared.size === 0) return;
    onPrepared();
    this.advance();
  }

  /** Takes the transaction's order before its outcome, so that those with a lower order need not wait. */
  raise(transaction: PreparedTransaction, order: number): void {
    transaction.bound = Math.max(transaction.bound, order);
    this.#highest = Math.max(this.#highest, order);
    this.advance();
  }

  decide(transaction: PreparedTransaction, outcome: CommitDecision | 'abort'): void {
    transaction.outcome ??= outcome;
    this.raise(transaction, outcome === 'abort' ? 0 : outcome.order);
  }

  /** Finishes the transactions whose turn has come. Call it again if a partition could not be written. */
  advance(): void {
    if (this.#isApplying || this.#isStopped) return;
    const all = [...this.all];
    const lowest = all.reduce<PreparedTransaction | undefined>(
      (low, one) => (one.outcome !== 'abort' && one.bound < (low?.bound ?? Infinity) ? one : low),
      undefined,
    );
    const due = all.filter((one) => one.outcome === 'abort' || (one === lowest && one.outcome !== undefined));
    if (!due.some((transaction) => this.#finish(transaction))) return;
    // One transaction in each step, so that an opening snapshot can stop between any two.
    this.#isApplying = true;
    void Promise.resolve().then(() => {
      this.#isApplying = false;
      this.advance();
    });
  }

  /** Resolves when the shard no longer has the transaction. @throws DatabaseError `RequestTimeout` */
  awaitEnd(transaction: PreparedTransaction, timeoutMs: number): Promise<Finished | undefined> {
    return new Promise((resolve, reject) => {
      const wake = (finished: Finished | undefined): void => {
        cancel();
        resolve(finished);
      };
      const cancel = this.#options.runtime.after(timeoutMs, () => {
        transaction.waiters.delete(wake);
        reject(
          new DatabaseError('RequestTimeout', 'The transaction waits for a shard that does not answer.'),
        );
      });
      transaction.waiters.add(wake);
    });
  }

  /** The transaction that would log a retry record of this command. */
  attemptOf({ session, sequence }: RetryKey): PreparedTransaction | undefined {
    for (const transaction of this.all)
      for (const { prepared } of transaction.parts)
        if (prepared.retry?.session === session && prepared.retry.sequence === sequence) return transaction;
    return undefined;
  }

  /**
   * Waits for the transaction that would log a retry record of this command, if there is one.
   * @throws DatabaseError `ServiceUnavailable` if its outcome stays unknown.
   */
  async awaitRetry(retry: RetryKey): Promise<void> {
    const transaction = this.attemptOf(retry);
    const finished = transaction && (await this.awaitEnd(transaction, RETRY_WAIT_MS).catch(() => undefined));
    if (transaction !== undefined && finished === undefined)
      throw new DatabaseError(
        'ServiceUnavailable',
        'The transaction waits for a shard that does not answer.',
      );
    await finished?.durable;
  }

  /**
   * A move or a failover can bring a prepared part into a shard that has applied a higher order. A joint
   * commit between the two would chain them in the wrong order, and other regions could then apply neither.
   * @throws DatabaseError, an overload, if one of the partitions has such a part.
   */
  demandInOrder(partitions: readonly PartitionReader[]): void {
    const { origin, host } = this.#options;
    for (const { record, bound, parts } of this.all) {
      if (!parts.some(({ partition }) => partitions.includes(partition))) continue;
      const origins = [origin, preparerOf(record)];
      if (host.parts.required.some((part) => origins.includes(part.origin) && part.order >= bound))
        throw overloaded('contention', RETRY_AFTER_MS);
    }
  }

  stop(): void {
    this.#isStopped = true;
    for (const remove of this.#removals) remove();
    for (const known of this.all) this.#remove(known, undefined);
  }

  #addPart(
    partition: PartitionWriter | undefined,
    record: PrepareRecord,
    fresh: JustPrepared | undefined,
  ): void {
    assert(partition !== undefined, 'only open partitions have prepared parts');
    const { id, vote } = record;
    const sinceMs = fresh ? this.#options.runtime.monotonicMs() : Number.NEGATIVE_INFINITY;
    const isNew = !this.#prepared.has(id);
    const known = this.#prepared.get(id) ?? { record, sinceMs, bound: 0, parts: [], waiters: new Set() };
    const decoded = this.#decoded.get(record);
    const prepared =
      decoded ??
      fresh?.parts.find((part) => part.partition === partition)?.prepared ??
      finish(decodePreparedWrites(record.writes));
    this.#decoded.set(record, prepared);
    this.#prepared.set(id, known);
    known.parts.push({ partition, prepared });
    known.bound = Math.max(known.bound, vote.proposal);
    this.#highest = Math.max(this.#highest, vote.proposal);
    if (decoded !== undefined && !isNew) return;
    for (const { epk, taken } of prepared.scopes) {
      const claimant = { containerRid: prepared.containerRid, transaction: { epk, taken: () => [...taken] } };
      this.#options.reservations.pin(claimant, ownerOf(id));
    }
  }

  #remove(transaction: PreparedTransaction, finished: Finished | undefined): void {
    this.#prepared.delete(transaction.record.id);
    this.#options.reservations.end(ownerOf(transaction.record.id));
    for (const wake of transaction.waiters) wake(finished);
  }

  /** False if a partition cannot take an entry now. */
  #finish(transaction: PreparedTransaction): boolean {
    const { record, outcome } = transaction;
    const parts = transaction.parts.map((part) => this.#writable(part, record.id));
    const unfinished = unfinishedIn(transaction.parts.map(({ partition }) => partition));
    void unfinished?.then(() => this.advance());
    const isReady = unfinished === undefined && this.#options.readyToWrite?.() === undefined;
    if (!isReady || !parts.every((part) => part !== undefined)) return false;
    const finished = finishParts(record, parts, outcome === 'abort' ? undefined : outcome);
    // The partition reports a failed append itself.
    finished.durable.catch(() => undefined);
    this.#remove(transaction, finished);
    return true;
  }

  /** Undefined during a split, a move or a rollback. The partition that results then finishes the part. */
  #writable(part: Omit<OpenPart, 'handle'>, id: string): OpenPart | undefined {
    const { directory, host, containers } = this.#options;
    const { state } = directory;
    const { partition } = part;
    const container = state.containers[part.prepared.containerRid];
    const isServing = container?.partitions.some(
      (one) => isInShard(state, container, one) && servingPartition(host, one) === partition,
    );
    if (container === undefined || !isServing || isSealed(state, partition.number)) return undefined;
    if (partition.isEnded || partition.rollback.isDue) return undefined;
    if (!partition.prepared.own.some((record) => record.id === id)) return undefined;
    return { ...part, handle: containers.handle(container) };
  }
}

/** The locks outlive those of the open transaction with this id. */
function ownerOf(id: string): string {
  return `prepared ${id}`;
}
