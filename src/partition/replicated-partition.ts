import type { Dot, Origin, VersionVector } from '../causality/index.ts';
import type { Lsn, PartitionNumber } from '../log/index.ts';
import type { LoggedWrite } from './history/logged-writes.ts';
import type { PreparedParts } from './state/prepared-parts.ts';

/** Replication's interface to a physical partition: a durable sequence of entries with a version vector. */
export interface ReplicatedPartition {
  readonly number: PartitionNumber;
  /** The writes that are durable and applied in this region. Mutated in place; clone it to retain it. */
  readonly vector: VersionVector;
  /**
   * A running count of this region's durable puts and deletes, from an arbitrary start. `vector` counts
   * entries, and an entry can hold many of them or none.
   */
  readonly ownItemWrites: number;
  readonly prepared: Pick<PreparedParts, 'hasFinished' | 'isFenced' | 'isReplaced' | 'own'>;
  /** While its views are being repaired, its log can be read, but it receives nothing. */
  readonly isSuspended: boolean;
  /** LSN of the last durable entry. */
  tail(): Lsn;
  /**
   * An LSN up to which `vector` is guaranteed to cover every entry: a safe position from which to stream to a
   * peer that has this vector.
   */
  coveredLsn(vector: VersionVector): Lsn;
  /** Durable entries from `fromLsn` on; see Log.read. */
  read(fromLsn: Lsn, bytesMax: number): Promise<Uint8Array[]>;
  /** The durable entries of the dot's origin that follow it, as far as the log still has them. */
  writesAfter(dot: Dot): AsyncIterable<LoggedWrite>;
  /**
   * The writes that `origin` must have held durably, because garbage collection in this region relied on
   * that; undefined if none. Do not mutate the result.
   */
  knownOf(origin: Origin): VersionVector | undefined;
  /**
   * Appends and applies remote entries in the order given, skipping duplicates. Every other entry must be
   * causally deliverable when it is reached: next in its origin's sequence, with its context covered.
   * Resolves once all are durable. Rejects with ViewsForgetfulError if the views must be rebuilt first.
   */
  receive(entries: readonly Uint8Array[]): Promise<void>;
}

/** `parent` is the partition that the opened one replaces, if any; it is dropped in the same step. */
export type OpenedListener = (number: PartitionNumber, parent?: PartitionNumber) => void;

/** The partitions of one region's node. */
export interface PartitionTable {
  get(number: PartitionNumber): ReplicatedPartition | undefined;
  numbers(): Iterable<PartitionNumber>;
  /**
   * Like `receive` for several partitions from `get`, in one synchronous step and one group commit. If any
   * partition refuses its entries, none applies any.
   */
  receiveTogether(batches: ReadonlyMap<ReplicatedPartition, readonly Uint8Array[]>): Promise<void>;
  /**
   * `onOpened`, `onDurable` and `onDropped` subscribe to newly opened partitions, group commits and dropped
   * partitions. Each returns a function that unsubscribes.
   */
  onOpened(listener: OpenedListener): () => void;
  onDurable(listener: (numbers: readonly PartitionNumber[]) => void): () => void;
  onDropped(listener: (number: PartitionNumber) => void): () => void;
}
