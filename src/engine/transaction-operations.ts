/** Transactions over several containers and logical partitions of one shard (decision 133). */
import type { RetryKey } from '../partition/index.ts';
import type { EpkRange, PartitionKey } from '../resource/index.ts';
import type { ContainerPath, FeedResult, RequestContext, ResultHead } from './engine.ts';
import type { Change, ItemTransaction, ModifyTarget, PartitionScope, Retried } from './model-operations.ts';

export type LogicalPartition = Pick<PartitionScope, 'path' | 'partitionKey' | 'intendedContainerRid'>;

/** Distinct logical partitions. The budgets of those in the first one's container pay for the operation. */
export interface JointScope extends PartitionScope {
  readonly others: readonly LogicalPartition[];
  /** The shard in which the caller expects them all. If one has moved, it gets `PartitionKeyRangeGone`. */
  readonly shard?: number;
  /** For each logical partition, the statements whose retry records count in place of that of `retry`. */
  readonly statements?: readonly (readonly number[])[] | undefined;
  /**
   * The owner of reservations. A commit releases all of the owner's reservations in these logical partitions.
   */
  readonly reserver?: string;
  /**
   * `make` commits nothing: it checks the writes, and reserves their keys and unique values against other
   * writers. `use` commits the reserved writes, and is never rate limited. Both need `reserver`.
   */
  readonly reservation?: 'make' | 'use' | undefined;
}

/** The head is that of the first logical partition, with the charge of all. */
export interface JointResult extends Retried {
  /** One for each physical partition, with one of its logical partitions. */
  readonly parts: readonly { readonly scope: LogicalPartition; readonly head: ResultHead }[];
  /** With `earlier`: the statement that has the record. */
  readonly earlierStatement?: number;
}

/** Addresses the shard of a container's first partition, and an open transaction in it. */
export interface OpenTransactionRequest extends RequestContext {
  readonly path: ContainerPath;
  /** Chosen by the caller, and unique in the account. */
  readonly transaction: string;
  /** Names the shard, for a container that may have moved or been deleted. */
  readonly shard?: number;
}

export interface BeginRequest extends OpenTransactionRequest {
  /** The shard forgets the transaction after this time. */
  readonly lifetimeMs: number;
  /** Addresses the shard of the first of these keys, in place of that of the first partition. */
  readonly epkRange?: EpkRange;
  /**
   * The shard holds back its replies about the container's API for this long, or until `releaseReplies`.
   * Snapshots that several shards open while all of them hold are one snapshot: no client can have learned
   * of a write that one lacks, and then made a write that another has.
   */
  readonly holdMs?: number;
}

/** What a transaction has read of one container. */
export interface ReadSet {
  readonly containerRid: string;
  /** Absent items included. Undefined stands for all items that the snapshot has. */
  readonly keys: readonly { readonly partitionKey: PartitionKey; readonly id: string }[] | undefined;
  /** Without `keys`: the part of the container that was read in this shard. By default, all. */
  readonly epkRanges?: readonly EpkRange[];
}

export interface ValidateRequest extends OpenTransactionRequest {
  readonly reads: readonly ReadSet[];
}

export interface CommitRequest extends ValidateRequest, Pick<PartitionScope, 'afterTime'> {
  readonly retry?: RetryKey | undefined;
}

/**
 * An open transaction lives in the memory of one shard. `scan` and `readMany` with its id see the shard as
 * it was at `beginTransaction`, and its staged writes. Every use fails with `PreconditionFailed` once the
 * shard has lost it: by a restart, a failover, a move of the partition, its age or lack of memory.
 */
export interface TransactionOperations {
  /**
   * Like `transact`, with one `ItemTransaction` for the scope's logical partition and then one for each of
   * the `others`. All writes have one time, and are applied together in every region. Seeds and restores
   * keep them together in the containers of `hasJointCommits`.
   * @throws DatabaseError `BadRequest` if they lie in several shards (see `shardFor`).
   */
  transactMany(scope: JointScope, body: (parts: readonly ItemTransaction[]) => void): Promise<JointResult>;
  /** Idempotent. The result has no rows. */
  beginTransaction(request: BeginRequest): Promise<FeedResult>;
  /** Ends the hold of `BeginRequest.holdMs`. */
  releaseReplies(request: OpenTransactionRequest): Promise<unknown>;
  /**
   * Keeps a write for the commit, and locks its key and unique values. It keeps an update that changed
   * nothing only if `logIdleUpdate` would log it.
   * @throws DatabaseError `PreconditionFailed` if the item has changed since the snapshot, or another writer
   * holds a lock; UniqueViolation.
   */
  stage(
    target: ModifyTarget & OpenTransactionRequest,
    change: Change,
  ): Promise<ResultHead & { readonly isSkipped?: boolean }>;
  /**
   * For a transaction whose shards have opened their snapshots at different moments. From the call on, its
   * staged writes fail the validation of other transactions, which nodes of cluster version 1 rely on.
   * @throws DatabaseError `PreconditionFailed` if an item that was read has changed, or is about to.
   */
  validateTransaction(request: ValidateRequest): Promise<unknown>;
  /**
   * Commits the staged writes, of which there must be one, as `transactMany` would.
   * @throws DatabaseError `PreconditionFailed` if an item of `reads`, or one that was written, has changed.
   */
  commitTransaction(request: CommitRequest): Promise<JointResult>;
  /** Keeps the transaction's locks for a few more seconds. Needs cluster version 2. */
  renewTransaction(request: OpenTransactionRequest): Promise<unknown>;
  /** Frees a transaction that has not committed, if the shard still has it. */
  endTransaction(request: OpenTransactionRequest): Promise<unknown>;
}
