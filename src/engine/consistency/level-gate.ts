import type { Origin, VersionVector } from '../../causality/index.ts';
import type { Lsn, PartitionNumber } from '../../log/index.ts';

/** What the engine needs from replication to enforce the consistency level: leases and the commit point. */
export interface LevelGate {
  /** `none`: the account's level needs neither leases nor commit waits. */
  readonly kind: 'none' | 'bounded' | 'strong';
  /** At BoundedStaleness: this region's share of K is zero, so its writes wait until they are `committed`. */
  readonly isSynchronous: boolean;
  /** Whether this region may serve reads at the account's level from its own data. */
  holdsLease(): boolean;
  /** The region holds no lease, but one that covers a new write region is on its way. */
  isLeaseDue(): boolean;
  /** Whether some write of `demand` was lost with its region's disk, so that no region will ever have it. */
  isLost(partition: PartitionNumber, demand: VersionVector): boolean;
  /** `writes` without those that were lost in this way; `writes` itself when none was. */
  leftOf(partition: PartitionNumber, writes: VersionVector): VersionVector;
  /** Like `leftOf`, but also without the writes that only offline regions have: those may never return. */
  leftOnline(partition: PartitionNumber, writes: VersionVector): VersionVector;
  /** Every region is known to have all of `demand` durably. */
  isEverywhere(partition: PartitionNumber, demand: VersionVector): boolean;
  /** Whether the region has reported these writes in the present membership epoch. */
  hasReported(partition: PartitionNumber, origin: Origin, writes: VersionVector): boolean;
  /** Subscribes to the reports that say something new. Returns a function that unsubscribes. */
  onReported(listener: (partition: PartitionNumber) => void): () => void;
  /** Tells replication that a request waits until other regions have the writes that are durable here. */
  expedite(): void;
  /** Tells replication that a request has long waited for writes of these origins. */
  noteOverdue(origins: readonly Origin[]): void;
  /** The writes that another region is known to have had: a prefix of its log. */
  knownOf(partition: PartitionNumber, origin: Origin): VersionVector;
  /**
   * Resolves when the entries up to `lsn` (by default, all that are durable here) are globally committed.
   * Undefined if they already are, or need not be.
   */
  committed(partition: PartitionNumber, lsn?: Lsn): CommitWait | undefined;
  /**
   * The writes that are durable here and known to be globally committed; undefined if commits are not
   * tracked.
   */
  committedHere(partition: PartitionNumber): VersionVector | undefined;
}

/** A wait for a commit. The caller cancels it when it no longer needs the promise. */
export interface CommitWait {
  readonly promise: Promise<void>;
  readonly cancel: () => void;
}
