/**
 * How one shard reads a snapshot of another shard's partition, for the length of one page.
 *
 * A query that sorts, groups, ranks or deduplicates needs all ranges of its container. The shard of the first
 * range runs the ordinary executor over local and remote snapshots, so rows, pages and tokens are those of
 * one shard. Running the SDKs' query plans in the router would be a second executor, with other tokens and
 * without subqueries. Other reads go shard by shard, and no token names a shard.
 *
 * A snapshot expires when it was not read or renewed for a whole operation timeout, and the page then starts
 * again. In a transaction, each shard overlays its own earlier versions and staged writes. Aggregates run in
 * all partitions at once, and only the partial groups travel, unless they are too large.
 *
 * Estimates are synchronous, so the planner scales the statistics of its first partition. A sorted query with
 * a filter that no index answers sends all its candidates.
 */

import type { EpkRange } from '../resource/index.ts';
import type { IndexScope, ItemNumber, NearestRequest, QuerySource } from '../scan/index.ts';
import type { PartialGroups, QuerySpec } from '../sql/index.ts';
import type { ContainerPath, FeedResult, RequestContext } from './messages.ts';

type ScanMethod = 'scanIndex' | 'scanIndexNumbers' | 'scanValues' | 'scanNumbers';

/** A call of a source that opens a cursor. */
export type CursorScan = {
  [M in ScanMethod]: { readonly method: M; readonly scope: Parameters<QuerySource[M]>[0] };
}[ScanMethod];

/** Asks a partition for its share of a query's groups. */
export interface GroupingTask {
  readonly spec: QuerySpec;
  readonly epkRange: EpkRange | undefined;
  /** The query's clock, which all partitions share. */
  readonly times: { readonly nowMs: number; readonly startedMs: number };
  readonly bytesMax: number;
}

/** Undefined if the groups exceed the task's limit. */
export type GroupingOutcome = PartialGroups | undefined | 'pending';

export type SnapshotRead =
  /** The first call opens the cursor. `sequence` counts its calls, which exposes a repeated one. */
  | {
      readonly kind: 'next';
      readonly cursor: number;
      readonly scan: CursorScan;
      readonly sequence: number;
      readonly count: number;
    }
  | { readonly kind: 'count'; readonly scope: IndexScope | undefined }
  | { readonly kind: 'nearest'; readonly request: NearestRequest }
  /** Returns as many of the first items as fit a message. */
  | { readonly kind: 'load'; readonly numbers: readonly ItemNumber[] }
  /** With `isResumable`, the outcome may be `pending`, and the same call resumes the task. */
  | { readonly kind: 'group'; readonly task: GroupingTask; readonly isResumable?: boolean }
  | { readonly kind: 'close'; readonly bill?: SnapshotBill };

/** The partition's part of the page's charge. */
export interface SnapshotBill extends Pick<OpenRequest, 'epkRange' | 'priority' | 'bucket'> {
  readonly charge: number;
}

/** Where a snapshot is held. The consistency level may have led to another region. */
export interface SnapshotAddress {
  readonly id: string;
  readonly region: string;
  readonly shard: number;
}

export interface OpenRequest extends RequestContext {
  readonly path: ContainerPath;
  /** The partition's whole range. */
  readonly epkRange: EpkRange;
  readonly withUnindexed: boolean;
  /** Shows the partition as this open transaction of its shard sees it. */
  readonly transaction?: string;
  /** The shard waits for its budget to refill, as for any later page of a scan. */
  readonly waitsForBudget?: boolean;
  /** Hides the dead cells of a Cassandra table. */
  readonly cells?: CellView;
}

export interface ReadRequest extends RequestContext, SnapshotAddress {
  readonly path: ContainerPath;
  readonly read: SnapshotRead;
  /** The cursors that were closed since the last request. */
  readonly closed: readonly number[];
}

export type SnapshotRequest = OpenRequest | ReadRequest;

/** The value of an `OpenRequest`. */
export interface OpenedSnapshot {
  readonly address: SnapshotAddress;
  readonly state: string;
  readonly indexRules: readonly string[];
  /** An estimate. */
  readonly itemCount: number;
}

/** Has no rows, but extends `FeedResult` so that forwarding and the consistency layer treat it as a page. */
export interface SnapshotResult extends FeedResult {
  readonly value: unknown;
}

/** How a query reads a table. */
export interface CellView {
  readonly nowSeconds: number;
  /** Whether the query sorts by one term. It then walks an index, even one that holds expired values. */
  readonly isSortedByColumn: boolean;
}
