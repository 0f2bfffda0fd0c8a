/**
 * A region's part in the account's consistency level. `Levels` holds the account's demands and the other
 * regions' positions, and passes their changes to three parts:
 *
 *   CommitTracker   Strong: which writes are globally committed
 *   StalenessBound  BoundedStaleness: when a write must wait for a lagging region
 *   ReadLeases      both: whether this region may read its own data
 */

import { type Dot, type Origin, VersionVector } from '../../causality/index.ts';
import type { Lsn, PartitionNumber } from '../../log/index.ts';
import type { PartitionTable } from '../../partition/index.ts';
import { leftOf } from '../pull/lost-writes.ts';
import { Reports } from '../pull/reports.ts';
import type { CommitWait } from './commit-positions.ts';
import { type ChangeQuorum, CommitTracker } from './commit-tracker.ts';
import type { LevelContext, LevelDemand } from './level-context.ts';
import { ReadLeases } from './read-leases.ts';
import {
  type AgeListener,
  ReplicationLag,
  type ReplicationLagOptions,
  type UnconfirmedRun,
} from './replication-lag.ts';
import { StalenessBound } from './staleness-bound.ts';

export interface LevelsOptions extends Pick<ReplicationLagOptions, 'runtime' | 'heardBefore'> {
  readonly self: Origin;
  readonly table: PartitionTable;
  readonly demand: () => LevelDemand;
  /** The revision of the account as this region knows it. Every change of the account raises it. */
  readonly revision: () => number;
  /**
   * Set if this region does not yet know which writes it may have acknowledged before. Until `begin`, it
   * grants no leases and commits nothing.
   */
  readonly awaitsBeginning?: boolean;
  /** Whether items may still show writes that were fenced. */
  readonly isRollingBack?: () => boolean;
  /** False while another node may have taken this one's place: it then neither holds nor gives leases. */
  readonly mayVouch?: (() => boolean) | undefined;
  readonly changeQuorum: ChangeQuorum;
}

export class Levels {
  readonly reports = new Reports();
  readonly commits: CommitTracker;
  readonly staleness: StalenessBound;
  readonly leases: ReadLeases;
  readonly #options: LevelsOptions;
  readonly #replicationLag: ReplicationLag;
  readonly #reportListeners = new Set<(partition: PartitionNumber) => void>();
  readonly #expediteListeners = new Set<() => void>();
  readonly #overdue = new Set<Origin>();
  #demand: LevelDemand;
  #hasBegun: boolean;

  constructor(options: LevelsOptions) {
    const { runtime, self, table, revision, heardBefore } = options;
    this.#options = options;
    this.#hasBegun = options.awaitsBeginning !== true;
    this.#demand = options.demand();
    const context: LevelContext = {
      self,
      table,
      revision,
      reports: this.reports,
      demand: () => this.#demand,
      nowMs: () => runtime.monotonicMs(),
      isWriter: () => this.#isWriter(),
      mayVouch: () => options.mayVouch?.() !== false,
    };
    this.#replicationLag = new ReplicationLag({
      ...context,
      runtime,
      heardBefore,
      writers: () => this.#demand.writers,
    });
    this.commits = new CommitTracker(context, options.changeQuorum);
    this.staleness = new StalenessBound(context, this.#replicationLag);
    this.leases = new ReadLeases(context, { strong: this.commits, bounded: this.staleness });
    this.leases.configure();
    this.commits.configure(false);
  }

  /** Adopts a change of the account. True if the write region must send its commit positions again. */
  configure(): boolean {
    const [before, wasWriter] = [this.#demand, this.#isWriter()];
    this.#demand = this.#options.demand();
    const { kind } = this.#demand;
    this.leases.configure(before);
    this.staleness.configure(before);
    this.commits.configure(this.#isWriter() && !wasWriter);
    if (before.kind !== kind) this.commits.reset();
    else if (wasWriter !== this.#isWriter()) this.commits.changeRole();
    else return false;
    return kind === 'strong' && !this.#isWriter();
  }

  #isWriter(): boolean {
    return this.#hasBegun && this.#demand.writers.includes(this.#options.self);
  }

  /** Call it once the region has caught up with the other regions. */
  begin(): void {
    if (this.#hasBegun) return;
    this.#hasBegun = true;
    // Only now can the writer tell which writes may be committed. Other regions keep their commit points.
    if (this.#isWriter()) this.commits.reset();
  }

  // --- partitions --------------------------------------------------------------------------------------

  /** Registers a partition that has just opened. See OpenedListener for `parent`. */
  opened(number: PartitionNumber, parent?: PartitionNumber): void {
    const vector = this.#options.table.get(number)?.vector;
    if (vector === undefined) return;
    if (parent !== undefined) this.reports.inherit(number, parent);
    this.#replicationLag.opened(number, vector.get(this.#options.self), parent);
    // Begins to read the earlier writes that others lack, so that the first figure of the lag has them.
    this.unconfirmed(number);
    this.staleness.opened(number);
    this.commits.opened(number, parent);
  }

  /** Call it when these partitions have new durable entries. */
  durable(numbers: readonly PartitionNumber[]): void {
    // An account with a single region has no replication lag to track.
    const hasOthers = this.#demand.everybody.length > 1;
    for (const number of numbers) {
      const vector = this.#options.table.get(number)?.vector;
      if (vector === undefined) continue;
      if (hasOthers) this.#replicationLag.durable(number, vector.get(this.#options.self));
      this.commits.durable(number);
    }
  }

  dropped(number: PartitionNumber): void {
    this.reports.forget(number);
    this.#replicationLag.dropped(number);
    this.commits.dropped(number);
  }

  // --- reports of other regions ------------------------------------------------------------------------

  /**
   * Records that `origin` has durably applied `vector`; false if that was already known. For the local writes
   * that the report newly covers, `onSeen` gets how long ago they became durable here, and their count.
   */
  reported(partition: PartitionNumber, origin: Origin, vector: VersionVector, onSeen: AgeListener): boolean {
    const before = this.#replicationLag.acknowledged(partition, origin);
    if (!this.reports.learn(partition, origin, vector, this.#options.runtime.monotonicMs())) return false;
    const after = vector.get(this.#options.self);
    if (after > before) {
      this.#replicationLag.ages(partition, before, after, onSeen);
      // Keep the ages for regions that have yet to join too: they matter from the moment that those join.
      this.#replicationLag.prune(partition, this.#demand.everybody);
    }
    this.commits.recompute(partition);
    this.staleness.reported();
    for (const listener of this.#reportListeners) listener(partition);
    return true;
  }

  /** The age of this region's oldest write that `origin` lacks. */
  lagMs(origin: Origin): number {
    return this.#replicationLag.oldestMs(origin);
  }

  /** See ReplicationLag. */
  lacking(origin: Origin, tell: AgeListener): void {
    this.#replicationLag.lacking(origin, tell);
  }

  /** See ReplicationLag. */
  unconfirmed(partition: PartitionNumber): UnconfirmedRun[] {
    const { members, offline } = this.#demand;
    return this.#replicationLag.unconfirmed(partition, [...members, ...offline]);
  }

  /** Invalidates the reported positions of all origins except these, after a change of membership. */
  retain(origins: ReadonlySet<Origin>): void {
    this.reports.retain(origins);
  }

  // --- what the engine asks ----------------------------------------------------------------------------

  get kind(): LevelDemand['kind'] {
    return this.#demand.kind;
  }

  /** Whether reads at the account's level may be answered from this region's own data. */
  holdsLease(): boolean {
    return this.#options.isRollingBack?.() !== true && this.#hasBegun && this.leases.isHeld;
  }

  /** See StalenessBound. */
  get isSynchronous(): boolean {
    return this.staleness.isSynchronous;
  }

  /** See ReadLeases. */
  isLeaseDue(): boolean {
    return this.leases.isDue;
  }

  /**
   * Resolves when the log is globally committed up to `lsn`, or by default up to its tail. Undefined if it
   * already is, or if the level needs no wait.
   */
  committed(partition: PartitionNumber, lsn?: Lsn): CommitWait | undefined {
    if (this.#demand.kind === 'bounded') return this.staleness.confirmed(partition);
    const upTo = lsn ?? this.#options.table.get(partition)?.tail() ?? 0;
    return this.commits.wait(partition, upTo);
  }

  /**
   * The writes that are both durable here and known to be committed; undefined if commits are not tracked.
   */
  committedHere(partition: PartitionNumber): VersionVector | undefined {
    const committed = this.commits.committedVector(partition);
    return committed && this.#options.table.get(partition)?.vector.meet(committed);
  }

  /**
   * Whether `demand` includes writes of a retired origin that no region has, so that it can never be met.
   * True only once every region has reported its position.
   */
  isLost(partition: PartitionNumber, demand: VersionVector): boolean {
    return this.leftOf(partition, demand) !== demand;
  }

  /** As `isLost`, for one write. */
  isLostWrite(partition: PartitionNumber, { origin, n }: Dot): boolean {
    return this.#demand.retired.includes(origin) && this.isLost(partition, new VersionVector([[origin, n]]));
  }

  /** `writes` without those that are lost (see `isLost`); the same object if none is. */
  leftOf(partition: PartitionNumber, writes: VersionVector): VersionVector {
    const { retired, everybody } = this.#demand;
    return leftOf(writes, { writers: retired, vectors: this.#vectors(partition, everybody) });
  }

  /** Like `leftOf`, but also counts as lost the writes of offline regions that no online region has. */
  leftOnline(partition: PartitionNumber, writes: VersionVector): VersionVector {
    const { retired, everybody, offline } = this.#demand;
    const online = everybody.filter((origin) => !offline.includes(origin));
    return leftOf(writes, { writers: [...retired, ...offline], vectors: this.#vectors(partition, online) });
  }

  /** This region's vector, followed by those that `others` have reported; undefined for one that has not. */
  #vectors(partition: PartitionNumber, others: readonly Origin[]): (VersionVector | undefined)[] {
    const { table, self } = this.#options;
    const rows = this.reports.rows(partition);
    const told = others.filter((origin) => origin !== self).map((origin) => rows.get(origin));
    return [table.get(partition)?.vector, ...told];
  }

  /** Whether the region has reported these writes in the present membership epoch. */
  hasReported(partition: PartitionNumber, origin: Origin, writes: VersionVector): boolean {
    return this.reports.rows(partition).get(origin)?.coversAll(writes) === true;
  }

  onReported(listener: (partition: PartitionNumber) => void): () => void {
    this.#reportListeners.add(listener);
    return () => this.#reportListeners.delete(listener);
  }

  /** A request waits until other regions have the writes that are durable here. */
  expedite(): void {
    for (const listener of this.#expediteListeners) listener();
  }

  onExpedite(listener: () => void): () => void {
    this.#expediteListeners.add(listener);
    return () => this.#expediteListeners.delete(listener);
  }

  /** A request has long waited for writes of these origins, which another region may pass on sooner. */
  noteOverdue(origins: readonly Origin[]): void {
    for (const origin of origins) this.#overdue.add(origin);
  }

  /** The origins that `noteOverdue` has named since the previous call. */
  takeOverdue(): Origin[] {
    const origins = [...this.#overdue];
    this.#overdue.clear();
    return origins;
  }

  /** The writes that another region is known to have had on its disk. */
  knownOf(partition: PartitionNumber, origin: Origin): VersionVector {
    return this.reports.known(partition, origin);
  }

  /** Whether every region is known to have all of `demand` on its disk. */
  isEverywhere(partition: PartitionNumber, demand: VersionVector): boolean {
    const rows = this.reports.rows(partition);
    return this.#demand.everybody.every((member) => {
      const row =
        member === this.#options.self ? this.#options.table.get(partition)?.vector : rows.get(member);
      return row?.coversAll(demand) === true;
    });
  }
}
