import type { WorkBudget } from '../base/index.ts';
import type { LogMarks, LogMarksRequest } from './change-feed/log-marks.ts';
import type {
  BatchRequest,
  BatchResult,
  BulkRequest,
  BulkResult,
  ChangeRequest,
  ChangeResult,
  FeedResult,
  FeedScope,
  ItemResult,
  ItemTarget,
  ItemWrite,
  KeyDeletion,
  LogHeads,
  LogHeadsRequest,
  QueryRequest,
  ResultHead,
} from './messages.ts';
import type {
  Body,
  Change,
  Item,
  ItemTransaction,
  ModelOperations,
  ModifyTarget,
  PartitionScope,
  Retried,
  Valued,
} from './model-operations.ts';
import type { SnapshotRequest, SnapshotResult } from './remote/snapshot-protocol.ts';
import type { JointBody, JointResult, JointScope, TransactionOperations } from './transaction-operations.ts';
import type { WriteAttempts } from './writes/write-attempts.ts';

/**
 * Item operations, with the guarantees of the account's consistency level. Caller errors and expected
 * failures (a conflict, a missing item, no read lease) reject with a DatabaseError, usually a ResultError
 * that carries the ResultHead.
 */
export interface Items extends ModelOperations, TransactionOperations, WriteAttempts {
  create(write: ItemWrite): Promise<ItemResult>;
  upsert(write: ItemWrite): Promise<ItemResult>;
  replace(target: ItemTarget, body: Buffer): Promise<ItemResult>;
  /** `body` is the PATCH body: operations, optionally with a condition. */
  patch(target: ItemTarget, body: Buffer): Promise<ItemResult>;
  delete(target: ItemTarget): Promise<ItemResult>;
  /** Returns synchronously if the item is in memory and the read need not wait. */
  read(target: ItemTarget): ItemResult | Promise<ItemResult>;
  list(scope: FeedScope): Promise<FeedResult>;
  query(request: QueryRequest): Promise<FeedResult>;
  /**
   * Reads the change feed.
   *
   * @throws DatabaseError `BadRequest` for an etag that is not from this container's change feed, and in mode
   * `all` for a start before the container's retention window.
   */
  changes(request: ChangeRequest): Promise<ChangeResult>;
  /** Tells which containers of a shard have new writes. Costs no request units. */
  logMarks(request: LogMarksRequest): Promise<LogMarks>;
  /** Tells how far the logs of a shard's MongoDB collections reach. Free. */
  logHeads(request: LogHeadsRequest): Promise<LogHeads>;
  deletePartitionKey(request: KeyDeletion): Promise<ResultHead>;
  /** Also resolves when an operation fails, which aborts the whole batch: check `isCommitted`. */
  batch(request: BatchRequest): Promise<BatchResult>;
  /** Also resolves when writes fail, because each has its own result. */
  bulk(request: BulkRequest): Promise<BulkResult>;
  /** Serves another shard, which meters the client's request. */
  snapshot(request: SnapshotRequest): Promise<SnapshotResult>;
}

/**
 * The writes that run a body, above all layers of `Items`. With `budget`, that of its request, a body may take
 * longer than an operation has.
 */
export interface ModelWrites {
  /**
   * Atomic read-modify-write. The status is 201 (created), 200 (replaced), 204 (deleted) or 304 (nothing
   * written); `body` and `etag` describe the item afterwards, if it exists.
   */
  modify(
    target: ModifyTarget,
    decide: Body<Item | undefined, Change>,
    budget?: WorkBudget,
  ): Promise<ItemResult & Retried>;
  /** Commits all writes of `body` as one log entry. */
  transact<T>(
    scope: PartitionScope,
    body: Body<ItemTransaction, T>,
    budget?: WorkBudget,
  ): Promise<Retried & Valued<T>>;
  /**
   * Like `transact`, with one `ItemTransaction` for the scope's logical partition and then one for each of
   * the `others`. All writes have one time, and are applied together in every region. Seeds and restores
   * keep them together in the containers of `hasJointCommits`.
   * In several shards (see `shardFor`) they commit in two phases, each shard with a time of its own. Only
   * the logical partitions, `retry` and `afterTime` of the scope count then. The body's writes never
   * throw: the call itself rejects with a violation of a unique key.
   * @throws DatabaseError `BadRequest` for several shards with a `reserver`.
   */
  transactMany<T>(
    scope: JointScope,
    body: JointBody<T>,
    budget?: WorkBudget,
  ): Promise<JointResult & Valued<T>>;
}

/** What an API gets. */
export interface EngineItems extends Items, ModelWrites {}

/** How a shard reads the partitions that it does not hold. */
export type OtherShards = Pick<Items, 'snapshot' | 'changes'>;
