/**
 * Transactions over several logical partitions: of one shard (decision 133), or of several (decision 197). A
 * *shard* is a group of partitions with its own log, so only writes within one shard can commit in one step.
 *
 * There are two forms. `transactMany` runs a body and commits its writes. An *open transaction* lasts for
 * many requests: it begins with a snapshot, *stages* writes in the shard's memory, and commits them at the
 * end.
 *
 * Across shards, the commit has two phases. Each shard first *prepares*: it logs its *transaction parts*, one
 * for each partition, without applying them, and returns a *vote*. `finishTransaction` then applies or
 * discards them.
 */
import type { CommitDecision, Participant, RequiredPart, RetryKey, Vote } from '../partition/index.ts';
import type { EpkRange, PartitionKey } from '../resource/index.ts';
import type { ContainerPath, FeedResult, RequestContext, ResultHead } from './messages.ts';
import type {
  Body,
  Change,
  ItemTransaction,
  ModifyTarget,
  PartitionScope,
  Retried,
} from './model-operations.ts';

export type LogicalPartition = Pick<PartitionScope, 'path' | 'partitionKey' | 'intendedContainerRid'>;

/** Distinct logical partitions. The budgets of those in the first one's container pay for the operation. */
export interface JointScope extends PartitionScope {
  readonly others: readonly LogicalPartition[];
  /** The shard in which the caller expects them all. If one has moved, it gets `PartitionKeyRangeGone`. */
  readonly shard?: number;
  /** An open transaction whose locks do not block the writes. The commit releases them. */
  readonly reserver?: string;
}

export type JointBody<T> = Body<readonly ItemTransaction[], T>;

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
  /**
   * Moves the snapshot of a transaction that has begun to the present. That fails with `PreconditionFailed`
   * if a partition that the transaction has used has changed.
   */
  readonly advances?: true;
  /** Addresses the shard of this key. */
  readonly partitionKey?: PartitionKey;
  /**
   * Items of this shard to lock before the snapshot is taken. Without a partition key, `id` is a name that
   * only excludes other transactions. If one is locked, the call waits for two seconds and then fails with an
   * overload.
   */
  readonly locks?: readonly (Pick<ModifyTarget, 'path' | 'id'> &
    Partial<Pick<ModifyTarget, 'partitionKey'>>)[];
}

/** Has no rows. */
export interface BeginResult extends FeedResult {
  /** The parts of commits across shards that a snapshot needs, because this shard's shows another part. */
  readonly required?: readonly RequiredPart[];
  /** The indexes of those that lie in this shard, and that its snapshot has. */
  readonly included?: readonly number[];
}

export interface AlignRequest extends OpenTransactionRequest {
  readonly required: readonly RequiredPart[];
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
  /** The shard finishes its share of these parts first, so that their writes count as changes. */
  readonly required?: readonly RequiredPart[];
}

export interface CommitRequest extends ValidateRequest, Pick<PartitionScope, 'afterTime'> {
  readonly retry?: RetryKey | undefined;
  /** How many writes the shard must have staged. After a move, some may be in another shard. */
  readonly writeCount?: number;
}

export interface UnstagedWrite extends LogicalPartition {
  readonly id: string;
  readonly change: Change;
}

export interface PrepareRequest extends Omit<CommitRequest, 'reads'>, LogicalPartition {
  readonly participants: readonly Participant[];
  /** A logical partition of each further partition in this shard. Their budgets share the charge. */
  readonly others: readonly LogicalPartition[];
  /** Writes to stage first. */
  readonly unstaged: readonly UnstagedWrite[];
}

export interface PrepareResult extends JointResult {
  /** Undefined if the shard has prepared nothing, because it has the record of an `earlier` attempt. */
  readonly vote: Vote | undefined;
  /** False at Strong, where a failover can fence the vote until other regions have it. */
  readonly isFinal: boolean;
  /** For a decided transaction whose reply waits for a majority: the shard's generation of fences. */
  readonly generation?: number | undefined;
}

export interface FinishRequest extends OpenTransactionRequest, LogicalPartition {
  /** A logical partition of each partition that has prepared in this shard. */
  readonly places: readonly LogicalPartition[];
  /** Undefined if the coordinator does not know it. The shard then asks the others. */
  readonly outcome?: CommitDecision | 'abort' | undefined;
  /** The shard only takes the order, and answers once its vote is final. */
  readonly isTentative?: boolean;
  /** That of the shard's `PrepareResult`. */
  readonly generation?: number | undefined;
}

/**
 * An open transaction lives in the memory of one shard. `list`, `scan` and `readMany` with its id see the
 * shard as it was at `beginTransaction`, and its staged writes. Every use fails with `PreconditionFailed`
 * once the shard has lost it: by a restart, a failover, a move of the partition, its age or lack of memory.
 */
export interface TransactionOperations {
  /** Idempotent. */
  beginTransaction(request: BeginRequest): Promise<BeginResult>;
  /**
   * During the hold of `BeginRequest.holdMs`: moves the snapshot forward until it has the shard's share of
   * the parts. Returns the parts that it then requires in addition.
   */
  alignTransaction(request: AlignRequest): Promise<Pick<AlignRequest, 'required'>>;
  /** Ends the hold of `BeginRequest.holdMs`. */
  releaseReplies(request: OpenTransactionRequest): Promise<unknown>;
  /**
   * Keeps a write for the commit, and locks its key and unique values. It keeps an update that changed
   * nothing only if `logIdleUpdate` would log it, and then neither checks nor locks its item.
   * @throws DatabaseError `PreconditionFailed` if the item has changed since the snapshot, or another writer
   * holds a lock, or the item exists despite `isNew`; UniqueViolation.
   */
  stage(
    target: ModifyTarget & OpenTransactionRequest & { readonly isNew?: boolean },
    change: Change,
  ): Promise<ResultHead & { readonly isSkipped?: boolean }>;
  /**
   * For a transaction whose shards have opened their snapshots at different moments. From the call on, its
   * staged writes fail the validation of other transactions.
   * @throws DatabaseError `PreconditionFailed` if an item that was read has changed, or is about to.
   */
  validateTransaction(request: ValidateRequest): Promise<unknown>;
  /**
   * Commits the staged writes, of which there must be one, as `transactMany` would.
   * @throws DatabaseError `PreconditionFailed` if an item of `reads`, or one that was written, has changed.
   */
  commitTransaction(request: CommitRequest): Promise<JointResult>;
  /**
   * The first phase of `commitAcrossShards`. It checks the writes as `commitTransaction` does, logs them
   * without applying them, and keeps their locks until the transaction is finished, also through a restart.
   */
  prepareTransaction(request: PrepareRequest): Promise<PrepareResult>;
  /** The second phase. After a commit, it resolves once the writes are applied and durable. */
  finishTransaction(request: FinishRequest): Promise<JointResult>;
  /** Keeps the transaction's locks for a few more seconds. */
  renewTransaction(request: OpenTransactionRequest): Promise<unknown>;
  /** Frees a transaction that has not committed, if the shard still has it. */
  endTransaction(request: OpenTransactionRequest): Promise<unknown>;
}
