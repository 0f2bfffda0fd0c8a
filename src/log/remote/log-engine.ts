/**
 * The contract between a remote log and the replicated database that stores it.
 *
 * A *stream* is one log in that database, such as a shard's, with all of its partitions. A *batch* is
 * consecutive entries of one partition. A node becomes the stream's leader by a *leader claim*. Each claim
 * and each commit is a compare-and-swap of the stream's head record, so a deposed leader can write nothing.
 */
import type { BlobStore } from '../blob-store.ts';
import type { Batch, Lsn, PartitionNumber } from '../log.ts';
import type { ObjectRows } from '../objects/object-rows.ts';
import type { EngineHealth } from './engine-health.ts';

/** The record that every claim and commit replaces by compare-and-swap. */
export interface StreamHead {
  /** Chosen at the stream's creation: tells apart streams of one name in different databases. */
  readonly identity: string;
  /** The number of claims so far. */
  readonly term: number;
  /** The number of claims and commits so far. */
  readonly seq: number;
  /** Unique for each attempt to claim, because a failover may undo a claim that had no quorum. */
  readonly claim: string;
  /** The leader's address; empty when the stream is new or was released. */
  readonly owner: string;
}

/** Where a partition's log begins. */
export interface Extent {
  readonly partition: PartitionNumber;
  readonly head: Lsn;
  readonly isDropped: boolean;
}

/** One atomic write, with at most one batch and one extent for each partition. */
export interface Group {
  readonly batches: readonly Batch[];
  readonly extents: readonly Extent[];
}

export const EMPTY_GROUP: Group = { batches: [], extents: [] };

/** A consistent view of a stream. `lastLsn` is that of the partition's last batch, or 0. */
export interface StreamSnapshot {
  readonly head: StreamHead;
  readonly extents: readonly (Extent & { readonly lastLsn: Lsn })[];
}

/** Each slice is written by a swap of its own; the reference then takes the place of the batch. */
export interface SlicedBatch {
  readonly slices: readonly Batch[];
  readonly reference: Batch;
}

/**
 * One stream in PostgreSQL or etcd. Every call ends within a timeout. Reads may show a write that has no
 * quorum yet; a successful `swap` proves that everything before it has one.
 */
export interface LogEngine {
  /** For a batch with a large entry. `firstSeq` is that of the next swap. `read` joins the slices again. */
  slice?(batch: Batch, firstSeq: number): SlicedBatch;
  /** Creates a missing stream. Rejects if the engine is not configured to commit by majority. */
  peek(): Promise<StreamHead>;
  /**
   * Replaces the head and writes the group, on a majority. False: the head is not `expected`, and nothing was
   * written. A rejection means an unknown outcome; the write may even happen later.
   */
  swap(expected: StreamHead, next: StreamHead, group: Group): Promise<boolean>;
  snapshot(): Promise<StreamSnapshot>;
  /** Batches in order from the one that holds `fromLsn`, up to about `bytesMax`. */
  read(partition: PartitionNumber, fromLsn: Lsn, bytesMax: number): Promise<Batch[]>;
  /** Deletes the batches below each partition's head. Idempotent. */
  purge(): Promise<void>;
  /** The stream's checkpoints, writable while `claim` is the current one. */
  blobs?(claim: string): BlobStore;
  objectRows?(claim: string): ObjectRows;
  /** Concerns the whole database, and does not create the stream. */
  health?(): Promise<EngineHealth>;
  close(): void;
}

/** The engine is unreachable, misconfigured, or did not confirm a write. */
export class LogEngineError extends Error {
  override name = 'LogEngineError';
  /** An administrator has shut the server down, as for a switchover, so another is likely to follow soon. */
  isPlanned = false;
}

/** The head of a stream that was never claimed. */
export function newStreamHead(identity: string): StreamHead {
  return { identity, term: 0, seq: 0, claim: '', owner: '' };
}
