/** The requests that a region takes, and their results, as plain data. */

import type { ConsistencyLevel, Positions } from '../account/index.ts';
import type { Json } from '../base/index.ts';
import type { HybridTime, Origin } from '../causality/index.ts';
import type { DatabaseError } from '../errors/index.ts';
import type { Decision } from '../partition/index.ts';
import type { EpkRange, PartitionKey } from '../resource/index.ts';
import type { Explanation, QuerySpec, TraceDetail } from '../sql/index.ts';

/** Names database and container by id or by rid, as the caller addressed them. */
export interface ContainerPath {
  readonly database: string;
  readonly container: string;
}

/** Options common to all data requests. */
export interface RequestContext {
  /** The client of a single write or a batch wants no written item back, so no process sends one. */
  readonly isMinimal?: boolean;
  /** Session-token header as received. */
  readonly sessionToken?: string;
  /** The client asks another region if this one cannot get the token's writes, so it need not wait here. */
  readonly movesWithSession?: boolean;
  /** Must not be stronger than the account's level. */
  readonly consistency?: ConsistencyLevel;
  /** Low-priority requests are rate limited first. */
  readonly priority?: 'Low';
  /** The id of the throughput bucket that limits the request, if the container has such a bucket. */
  readonly bucket?: number;
  /** Forwards a `scan`, `readMany`, `readRetry` or `logHeads` to the named region, and no other operation. */
  readonly servedBy?: string | undefined;
  /** Makes a `transact`, `scan` or `readMany` linearizable with the other operations that have this flag. */
  readonly isSerial?: boolean;
  /**
   * Whether the reply waits for a majority of three or more write regions. By default that of a serial
   * operation does, and that of a write to a home. A write that does not wait is never cancelled.
   */
  readonly awaitsMajority?: boolean | undefined;
  /** Ends that wait before the request's deadline. The answer then has a `confirmedIn` of 1. */
  readonly majorityTimeoutMs?: number | undefined;
  /** Set by the shard that runs a decided write, and never sent on. */
  readonly decision?: Decision | undefined;
  /** A region that takes no writes forwards this one, instead of refusing it. */
  readonly isForwardable?: boolean;
  /**
   * Equal for all copies of a NoSQL write that its client may send again, and for no other request. A copy
   * that finds the write in its partition gets the first reply. Bulk requests have none.
   */
  readonly requestId?: string;
  /** How long to wait for `servedBy`, in place of the forwarder's default. */
  readonly forwardTimeoutMs?: number | undefined;
  /** When it differs from the container's rid the request is refused (400/1024). */
  readonly intendedContainerRid?: string;
  /**
   * The monotonic arrival time of the enclosing request, whose operations share one timeout. May be omitted
   * for a request with a single operation.
   */
  readonly requestedAtMs?: number;
}

export interface Preconditions {
  readonly ifMatch?: string;
  readonly ifNoneMatch?: string;
}

/** A write's indexing directive: whether a container without automatic indexing indexes the item. */
export interface IndexingChoice {
  readonly indexing?: 'Include' | 'Exclude';
}

/** Metadata common to all data results, including errors (see `ResultError`). */
export interface ResultHead {
  readonly containerRid: string;
  /** Owner path by name, `dbs/d/colls/c`. */
  readonly containerPath: string;
  readonly rangeId: string;
  readonly sessionToken: string;
  readonly lsn: number;
  /** The LSN in this region's log that the result depends on; 0 if another region served the request. */
  readonly basedOn: number;
  /** Request units. */
  readonly charge: number;
  /** The part of `charge` that other shards pay from their budgets, for their work in this read. */
  readonly chargedElsewhere?: number | undefined;
  /**
   * For `modify`, `transact` and `transactMany`: the time of the entry's last change (see `tickOf`). If
   * nothing was written, the time of the partition's latest change.
   */
  readonly lastTime?: HybridTime | undefined;
  /** For a part of a joint commit: the time that the commit's entries share. */
  readonly time?: HybridTime | undefined;
  /** The home, or the decider of a write with a condition. Undefined for a local write. */
  readonly decidedIn?: string | undefined;
  /**
   * For a decided write that has waited for a majority: how many regions have it at least. If that is 1, the
   * wait has ended at `majorityTimeoutMs`, and a takeover may cancel the write.
   */
  readonly confirmedIn?: number | undefined;
  /** The number and size of the items in the partition. */
  readonly usage?: Pick<ContainerUsage, 'itemCount' | 'itemBytes'> | undefined;
}

export interface ItemResult extends ResultHead {
  readonly status: 200 | 201 | 204 | 304;
  readonly etag: string | undefined;
  /** The item as JSON text; undefined for 204 and 304. */
  readonly body: Buffer | undefined;
  /** Set by a point read: the LSN of the item's last write. */
  readonly itemLsn?: number;
}

export interface FeedResult extends ResultHead {
  /** Each row as JSON text. */
  readonly rows: readonly (Buffer | string)[];
  readonly continuation: string | undefined;
  readonly metrics: QueryMetrics | undefined;
  /** The number of items loaded for this page of a list, query or scan. */
  readonly examinedCount?: number;
  /** Set if the page of a query has scanned, or would in Azure. */
  readonly scan?: 'here' | 'azure' | undefined;
  /** For the report: the indexes that the filter lacks would spare few items. */
  readonly isUnselective?: boolean;
  /**
   * Set on an empty page of a query with `maySuspend`: whether a client that follows a query plan groups or
   * ranks the query's rows.
   */
  readonly emptyPartOf?: 'groups' | 'ranking' | undefined;
  /** Set for a query that `isOptimistic`, if the rows of several ranges would need no merging. */
  readonly needsNoPlan?: true;
}

export interface QueryMetrics {
  readonly totalMs: number;
  readonly compileMs: number;
  readonly indexLookupMs: number;
  readonly documentLoadMs: number;
  readonly userFunctionMs: number;
  readonly retrievedCount: number;
  readonly retrievedBytes: number;
  readonly outputCount: number;
  readonly outputBytes: number;
  /** The fraction of retrieved items that matched the filter, from 0 to 1. */
  readonly indexHitRatio: number;
  /** What was read and by which access paths, across all ranges; undefined if only timings were requested. */
  readonly explanation: Explanation | undefined;
}

/** Triggers to be run around a write, by id. */
export interface TriggerNames {
  readonly pre: readonly string[];
  readonly post: readonly string[];
}

export interface ItemTarget extends RequestContext, Preconditions, IndexingChoice {
  readonly path: ContainerPath;
  /** Item id, or the item's rid when the container was addressed by rid. */
  readonly id: string;
  readonly partitionKey: PartitionKey | undefined;
  /** Triggers for a replace or delete; omitted if there are none. */
  readonly triggers?: TriggerNames;
}

export interface ItemWrite extends RequestContext, Preconditions, IndexingChoice {
  readonly path: ContainerPath;
  /** As the client sent it; checked against the key in the body. */
  readonly partitionKey: PartitionKey | undefined;
  /** JSON text as received. */
  readonly body: Buffer;
  /**
   * A `create` adds a property of this name that tells the item from earlier ones with its id; see
   * resource/birth.ts.
   */
  readonly birthName?: string | undefined;
  /** Omitted if there are none, which is the common case. */
  readonly triggers?: TriggerNames;
}

/** One operation of a batch: its preconditions, plus the fields that its kind requires. */
export type BatchOperation = Preconditions &
  IndexingChoice &
  (
    | { readonly kind: 'create' | 'upsert'; readonly body: Buffer }
    | { readonly kind: 'replace' | 'patch'; readonly id: string; readonly body: Buffer }
    | { readonly kind: 'read' | 'delete'; readonly id: string }
  );

/** An atomic batch of operations on the items of one logical partition. */
export interface BatchRequest extends RequestContext {
  readonly path: ContainerPath;
  readonly partitionKey: PartitionKey | undefined;
  readonly operations: readonly BatchOperation[];
}

export type BatchOperationResult =
  | Pick<ItemResult, 'status' | 'etag' | 'body' | 'charge'>
  /** Why the batch failed. */
  | { readonly error: DatabaseError }
  /** Not applied, because another operation failed. */
  | 'failed dependency';

export interface BatchResult extends ResultHead {
  readonly isCommitted: boolean;
  /** In the order of the operations. */
  readonly results: readonly BatchOperationResult[];
}

/** One write of a bulk request. Its partition key is complete and valid. */
/** A create or an upsert needs `id` only if the request has another write to its item. */
export type BulkWrite = BatchOperation & { readonly partitionKey: PartitionKey; readonly id?: string };

/** Independent writes. Only with `stopsAtFailure` do several go to one item. */
export interface BulkRequest extends RequestContext {
  readonly path: ContainerPath;
  /** Chooses the partition. A write to another partition is deferred. */
  readonly partitionKey: PartitionKey;
  readonly writes: readonly BulkWrite[];
  /** Whether a write that fails or is deferred defers all later ones. */
  readonly stopsAtFailure: boolean;
}

/** A deferred write has had no effect, and the caller sends it alone. */
export type BulkWriteResult = Exclude<BatchOperationResult, 'failed dependency'> | 'deferred';

export interface BulkResult extends ResultHead {
  /** In the order of the writes. */
  readonly results: readonly BulkWriteResult[];
}

export interface InTransaction {
  /** Reads from an open transaction's snapshot; see `TransactionOperations`. Not for the change feed. */
  readonly transaction?: string | undefined;
}

export interface FeedScope extends RequestContext, InTransaction {
  readonly path: ContainerPath;
  /** A full key or a prefix of a hierarchical one. */
  readonly partitionKey?: PartitionKey;
  readonly rangeId?: string;
  /** Narrows the scope to a part of the range. */
  readonly epkRange?: EpkRange;
  /** -1 or undefined: the engine decides. */
  readonly itemCountMax?: number;
  readonly continuation?: string;
  /** After a split the client sends the parent's continuation to each child, for that child's rows. */
  readonly resumesEachChild?: boolean;
}

export interface QueryRequest extends FeedScope {
  readonly spec: QuerySpec;
  /** The level of detail of the result's metrics; omit for no metrics. */
  readonly metrics?: TraceDetail;
  /** If the named range was split or merged, its successors serve the query as if they were that range. */
  readonly followsSplits?: boolean;
  /**
   * Like `followsSplits`, for a client that sends each range the right token and bounds, so they are not
   * checked.
   */
  readonly keepsFormerRange?: boolean;
  /** The client cannot follow a query plan: the server sorts, groups and ranks over up to 64 ranges. */
  readonly mergesRanges?: boolean;
  /** The client also asks ranges outside its plan. If the first answers for all, they are empty. */
  readonly asksEveryRange?: boolean;
  /** The client has sent the query's own text to one range, and has asked for no plan. */
  readonly isOptimistic?: boolean;
  /** Rejects a cross-partition query, unless it names one range or filters by one partition key. */
  readonly staysInOneKey?: boolean;
  /** A query that has no row in time returns an empty page and continues, instead of timing out. */
  readonly maySuspend?: boolean;
}

export interface KeyDeletion extends FeedScope {
  /** A deletion that cannot end in time does not time out. */
  readonly maySuspend?: boolean;
}

/** The start position of a change feed read. */
export type ChangeStart =
  | { readonly kind: 'beginning' | 'now' }
  /** Starts with the writes made at or after this time, in Unix milliseconds. */
  | { readonly kind: 'time'; readonly ms: number }
  /** Resumes where an earlier result ended. */
  | { readonly kind: 'etag'; readonly etag: string };

/** A change feed read. `continuation` is ignored. */
export interface ChangeRequest extends FeedScope {
  /** `latest`: the newest version of each item. `all`: every version and every deletion. */
  readonly mode: 'latest' | 'all';
  readonly start: ChangeStart;
  /**
   * In mode `all`: rows get `previous`, and `isPatch`, `assigned`, `timeMs`, `time`, `tick` and `entry`;
   * `start` may be a time, and `path` that of a dropped container.
   */
  readonly withDetails?: boolean;
  /** In mode `latest`: each row is `{"current":…,"metadata":…}`, as in mode `all`. */
  readonly isWrapped?: boolean;
  /**
   * The form of etag that the client needs.
   * - `number`: the client parses the etag as a 64-bit integer (see numeric-etag.ts).
   * - `checked`: the client does not send the container's rid, so an etag that is an LSN must distinguish the
   *   container from a later one of the same name.
   * - `bounding`: the client names a merged range without bounds, so the etag must say which part it reads.
   * - `opaque`: no client sees the etag, so it need not be an LSN.
   */
  readonly etagForm?: 'number' | 'checked' | 'bounding' | 'opaque' | undefined;
  /** If given, `_lsn` counts these writes too, and those that the reader has seen in its other partitions. */
  readonly lsnOffset?: number | undefined;
  /** Long polling: how long to wait for a change if there is none. Ends before the request's deadline. */
  readonly waitMs?: number;
  /**
   * The bytes left in the page of a shard that reads another shard's partition. 0 asks for the etag alone.
   */
  readonly roomBytes?: number;
  /**
   * With `withDetails`: the caller accepts an etag of any length and any number of rows in a page, so the
   * request may cover any number of ranges.
   */
  readonly isWide?: boolean;
  /** Later writes to the ranges follow this time, and the read waits for earlier ones that are in flight. */
  readonly fenceTime?: HybridTime | undefined;
  /** A range counts as read to its end at its first entry with a later time. */
  readonly untilTime?: HybridTime | undefined;
  /** Set for one shard's part of a wide read: that shard, and its partitions. */
  readonly shard?: number;
  readonly rangeIds?: readonly string[];
}

export interface ChangeResult extends FeedResult {
  /** With `withDetails`: whether the page has reached the end of every range. */
  readonly isAll?: boolean;
  /** The position from which the next read resumes. */
  readonly etag: string;
  /** True if there are changes or more may follow; false once the reader has caught up. */
  readonly isModified: boolean;
  /** With `withDetails`: the writes that the reader has consumed so far. */
  readonly seen?: Positions;
  /**
   * With `seen`, once the reader skips no write for its time: names the positions to which it may rewind
   * after the loss of a region. Readers that agree in both can use each other's etags.
   */
  readonly rewinds?: string;
}

/** A container's storage usage in this region. */
export interface ContainerUsage {
  readonly itemCount: number;
  readonly itemBytes: number;
  /** Reindexing progress in percent; 100 unless the indexing policy changed recently. */
  readonly indexPercent: number;
}

export interface LogHeadsRequest extends RequestContext {
  /** The path of any container. */
  readonly path: ContainerPath;
  readonly shard: number;
}

export interface LogHead {
  readonly vector: readonly (readonly [Origin, number])[];
  /** The time of the partition's latest change. */
  readonly time: HybridTime;
}

export interface LogHeads {
  /** The revision of the account that the shard knows. */
  readonly revision: number;
  /** Every write that the shard accepts from now on has at least this time, also after a restart. */
  readonly nextTime: HybridTime;
  /**
   * By container rid and partition id. It includes writes in flight, and omits partitions that are not open.
   */
  readonly heads: ReadonlyMap<string, ReadonlyMap<string, LogHead>>;
}

export interface LogMarksRequest extends RequestContext, Pick<ChangeRequest, 'fenceTime'> {
  /** The path of any container in the shard. */
  readonly path: ContainerPath;
  readonly shard: number;
  /** The `digest` of the caller's last answer from this shard. */
  readonly known?: string | undefined;
}

export interface LogMarks {
  readonly digest: string;
  /**
   * By container rid: a number that rises with each durable write to its partitions in the shard, as long
   * as these stay the same. Undefined if the digest is the known one.
   */
  readonly marks: ReadonlyMap<string, number> | undefined;
}

/** A stored procedure call. ScriptResources manages the procedures themselves. */
export interface ScriptExecution extends RequestContext {
  readonly path: ContainerPath;
  /** Id or rid of the procedure. */
  readonly id: string;
  /** The logical partition that the procedure runs in. */
  readonly partitionKey: PartitionKey | undefined;
  readonly arguments: readonly Json[];
  /** Whether to capture the procedure's log output. */
  readonly isLogging: boolean;
}

export interface ScriptResult extends ResultHead {
  /** The procedure's response body as JSON text; empty if it set none. */
  readonly body: Buffer;
  readonly log: string;
}
