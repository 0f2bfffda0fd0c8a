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
  LogMarks,
  LogMarksRequest,
  QueryRequest,
  ResultHead,
} from './messages.ts';
import type { ModelOperations } from './model-operations.ts';
import type { SnapshotRequest, SnapshotResult } from './snapshot-protocol.ts';
import type { TransactionOperations } from './transaction-operations.ts';
import type { ModelWrites, WriteAttempts } from './writes/write-interfaces.ts';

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

/** What an API gets. */
export interface EngineItems extends Items, ModelWrites {}

/** How a shard reads the partitions that it does not hold. */
export type OtherShards = Pick<Items, 'snapshot' | 'changes'>;
