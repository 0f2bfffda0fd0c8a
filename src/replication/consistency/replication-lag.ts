import { assert } from '../../base/index.ts';
import type { Origin } from '../../causality/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { PartitionTable, ReplicatedPartition } from '../../partition/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { Lag, Reports } from '../pull/reports.ts';
import { EarlierWrites } from './earlier-writes.ts';
import { OwnWrites } from './own-writes.ts';

/** A run of writes overstates the age of its last by at most this fraction. */
const RUN_BLUR = 0.04;

export interface ReplicationLagOptions {
  readonly runtime: Pick<Runtime, 'monotonicMs' | 'nowMs'>;
  readonly self: Origin;
  readonly table: PartitionTable;
  readonly reports: Reports;
  /** On the monotonic clock. */
  readonly nowMs: () => number;
  /** Origins of the regions that take writes. */
  readonly writers: () => readonly Origin[];
  /**
   * How many writes of `writer` the region `origin` was reported to have before this region started; 0 if
   * there is no record. No lease may rely on it, because that region's disk may have been replaced since.
   */
  readonly heardBefore: (partition: PartitionNumber, origin: Origin, writer: Origin) => number;
}

/** How many writes a region lacks, and the age of the oldest local write among them. */
export interface Backlog {
  readonly origin: Origin;
  readonly operations: number;
  /** Infinite while the age of a write from before this region started is unknown. */
  readonly ms: number;
}

/** Log entries of nearly one age. `operations` counts the items that they put or delete. */
export interface UnconfirmedRun extends Lag {
  readonly entries: number;
}

/** Receives a count of writes that became durable here `ms` milliseconds ago. */
export type AgeListener = (ms: number, count: number) => void;

/**
 * Measures how far other regions lag behind the writes that this region is responsible for: its own, and
 * those of origins that no longer write, which no other region would count.
 */
export class ReplicationLag {
  readonly #options: ReplicationLagOptions;
  readonly #own = new Map<PartitionNumber, OwnWrites>();
  /** Each partition's `ownItemWrites` at its newest mark. */
  readonly #markedItems = new WeakMap<ReplicatedPartition, number>();
  readonly #earlier = new Map<PartitionNumber, EarlierWrites>();

  constructor(options: ReplicationLagOptions) {
    this.#options = options;
  }

  /** Registers a partition that has opened with `count` local writes. See OpenedListener for `parent`. */
  opened(partition: PartitionNumber, count: number, parent: PartitionNumber | undefined): void {
    const own = (parent === undefined ? undefined : this.#own.get(parent)?.copy()) ?? new OwnWrites(count);
    this.#own.set(partition, own);
    const { runtime, self, table } = this.#options;
    const opened = table.get(partition);
    if (opened === undefined) return;
    this.#earlier.set(partition, new EarlierWrites(runtime, opened, { origin: self, n: own.since }));
    this.#markedItems.set(opened, opened.ownItemWrites);
  }

  /** Records that `count` local writes are now durable. */
  durable(partition: PartitionNumber, count: number): void {
    const { table, nowMs } = this.#options;
    const instance = table.get(partition);
    if (instance === undefined) return;
    // A repair replaces the instance without notice, and the new one counts from another start.
    const before = this.#markedItems.get(instance) ?? instance.ownItemWrites - 1;
    this.#own.get(partition)?.note(count, nowMs(), instance.ownItemWrites - before);
    this.#markedItems.set(instance, instance.ownItemWrites);
  }

  dropped(partition: PartitionNumber): void {
    this.#own.delete(partition);
    this.#earlier.delete(partition);
  }

  /**
   * How many writes of `writer` the region `origin` holds durably. Reports of earlier epochs still count: a
   * region with an outdated disk is refused before it asks for a lease, and a wiped one has a new origin.
   */
  acknowledged(partition: PartitionNumber, origin: Origin, writer = this.#options.self): number {
    const { table, reports } = this.#options;
    const atHorizon = table.get(partition)?.knownOf(origin)?.get(writer) ?? 0;
    return Math.max(atHorizon, reports.knownCount(partition, origin, writer));
  }

  /**
   * Reports the ages of the local writes in (`before`, `until`], except those from before the last restart.
   */
  ages(partition: PartitionNumber, before: number, until: number, tell: AgeListener): void {
    const nowMs = this.#options.nowMs();
    this.#own.get(partition)?.each(before, until, (atMs, count) => tell(nowMs - atMs, count));
  }

  /** Reports the ages of all local writes that `origin` is not known to have. */
  lacking(origin: Origin, tell: AgeListener): void {
    for (const partition of this.#own.keys()) {
      this.ages(partition, this.acknowledged(partition, origin), Number.POSITIVE_INFINITY, tell);
    }
  }

  /** The local writes that one of `origins` is not known to have, as runs of nearly one age, oldest first. */
  unconfirmed(partition: PartitionNumber, origins: readonly Origin[]): UnconfirmedRun[] {
    const { self, table } = this.#options;
    const written = table.get(partition)?.vector.get(self) ?? 0;
    const confirmed = Math.min(
      ...origins.map((origin) => (origin === self ? written : this.#heard(partition, origin, self))),
    );
    if (confirmed >= written) return [];
    const runs: { entries: number; operations: number; ms: number }[] = [];
    const nowMs = this.#options.nowMs();
    const earlier = this.#earlier.get(partition);
    let unknown = written - confirmed;
    for (const writes of [earlier?.after(confirmed), this.#own.get(partition)])
      writes?.each(confirmed, written, (atMs, entries, operations) => {
        const [last, ms] = [runs.at(-1), nowMs - atMs];
        unknown -= entries;
        if (last !== undefined && ms >= (1 - RUN_BLUR) * last.ms) {
          last.entries += entries;
          last.operations += operations;
        } else runs.push({ entries, operations, ms });
      });
    if (unknown === 0) return runs;
    // An entry that is trimmed or not yet read counts as one write.
    const ms = Math.max(nowMs - (earlier?.openedAtMs ?? nowMs), runs[0]?.ms ?? 0);
    return [{ entries: unknown, operations: unknown, ms }, ...runs];
  }

  /** Forgets the ages of the writes that all of `origins` have. */
  prune(partition: PartitionNumber, origins: readonly Origin[]): void {
    let least = Number.POSITIVE_INFINITY;
    for (const origin of origins) {
      if (origin !== this.#options.self) least = Math.min(least, this.acknowledged(partition, origin));
    }
    this.#own.get(partition)?.prune(least);
    this.#earlier.get(partition)?.prune(least);
  }

  /** The age of the oldest write that `origin` lacks: 0 if it lacks none, infinite if the age is unknown. */
  oldestMs(origin: Origin): number {
    const nowMs = this.#options.nowMs();
    let oldest = 0;
    for (const [partition, own] of this.#own) {
      const has = (writer: Origin) => this.acknowledged(partition, origin, writer);
      if (this.#inheritedLacking(partition, origin, has) > 0) return Number.POSITIVE_INFINITY;
      oldest = Math.max(oldest, own.ageAfter(has(this.#options.self), nowMs));
    }
    return oldest;
  }

  /** How many of our durable writes `origin` lacks in the partition where it lacks the most. */
  mostOperations(origin: Origin): number {
    const { table, self } = this.#options;
    let most = 0;
    for (const partition of this.#own.keys()) {
      const written = table.get(partition)?.vector.get(self) ?? 0;
      most = Math.max(most, written - this.acknowledged(partition, origin));
    }
    return most;
  }

  /** The backlog of `origin` in one partition. `head` counts the local writes so far, durable or not. */
  backlog(partition: PartitionNumber, origin: Origin, head: number): Backlog {
    const has = (writer: Origin) => this.#heard(partition, origin, writer);
    const acknowledged = has(this.#options.self);
    const operations = head - acknowledged + this.#inheritedLacking(partition, origin, has);
    return { origin, operations, ms: this.waitMs(partition, origin) };
  }

  /** For how long the oldest of our writes that `origin` lacks has waited for it. */
  waitMs(partition: PartitionNumber, origin: Origin): number {
    const { self, nowMs } = this.#options;
    const own = this.#own.get(partition);
    assert(own !== undefined, 'partitions are known before they are written to');
    const heard = this.#heard(partition, origin, self);
    const ms = own.ageAfter(heard, nowMs());
    if (Number.isFinite(ms)) return ms;
    // The age is 0 while the scan of the log has not reached that write.
    return this.#earlier.get(partition)?.after(heard)?.ageAfter(heard, nowMs()) || ms;
  }

  /** The maximum of `waitMs` over all partitions. */
  longestWaitMs(origin: Origin): number {
    let longest = 0;
    for (const partition of this.#own.keys()) longest = Math.max(longest, this.waitMs(partition, origin));
    return longest;
  }

  /** Like `acknowledged`, but falls back on reports from before the restart. Not for leases. */
  #heard(partition: PartitionNumber, origin: Origin, writer: Origin): number {
    return (
      this.acknowledged(partition, origin, writer) || this.#options.heardBefore(partition, origin, writer)
    );
  }

  /** How many writes `origin` lacks of the origins that no longer write. */
  #inheritedLacking(partition: PartitionNumber, origin: Origin, has: (writer: Origin) => number): number {
    const { table, writers } = this.#options;
    let lacking = 0;
    for (const [writer, count] of table.get(partition)?.vector.entries() ?? []) {
      if (writer !== origin && !writers().includes(writer)) lacking += Math.max(0, count - has(writer));
    }
    return lacking;
  }
}
