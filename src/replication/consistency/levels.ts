/**
 * A region's part in the account's consistency level. `Levels` holds the account's demands and the other
 * regions' positions, and passes their changes to three parts:
 *
 *   CommitTracker   Strong: which writes are globally committed
 *   StalenessBound  BoundedStaleness: when a write must wait for a lagging region
 *   ReadLeases      both: whether this region may read its own data
 */

import type { Origin, VersionVector } from '../../causality/index.ts';
import type { Lsn, PartitionNumber } from '../../log/index.ts';
import type { PartitionTable } from '../../partition/index.ts';
import { leftOf } from '../pull/lost-writes.ts';
import { Reports } from '../pull/reports.ts';
import type { CommitWait } from './commit-positions.ts';
import { type ChangeQuorum, CommitTracker } from './commit-tracker.ts';
import type { LevelContext, LevelDemand } from './level-context.ts';
import { ReadLeases } from './read-leases.ts';
import { type AgeListener, ReplicationLag, type ReplicationLagOptions } from './replication-lag.ts';
import { StalenessBound } from './staleness-bound.ts';

export interface LevelsOptions extends Pick<ReplicationLagOptions, 'runtime' | 'heardBefore'> {
  readonly self: Origin;
  readonly table: PartitionTable;
  readonly demand: () => LevelDemand;
  /** Of the account as it is known here, whatever changed last. */
  readonly revision: () => number;
  /**
   * This region does not know yet what it may have answered before: it gives no leases, and says nothing of
   * what is committed, until `begin`.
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
      isWriter: () => this.#isWriter,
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
    const [before, wasWriter] = [this.#demand, this.#isWriter];
    this.#demand = this.#options.demand();
    const { kind } = this.#demand;
    this.leases.configure(before);
    this.staleness.configure(before);
    this.commits.configure(this.#isWriter && !wasWriter);
    if (before.kind !== kind) this.commits.reset();
    else if (wasWriter !== this.#isWriter) this.commits.changeRole();
    else return false;
    return kind === 'strong' && !this.#isWriter;
  }

  get #isWriter(): boolean {
    return this.#hasBegun && this.#demand.writers.includes(this.#options.self);
  }

  /** The region has learnt what the others knew. */
  begin(): void {
    if (this.#hasBegun) return;
    this.#hasBegun = true;
    // Now is when it counts what may be committed; others keep what they were told.
    if (this.#isWriter) this.commits.reset();
  }

  // --- partitions --------------------------------------------------------------------------------------

  /** A partition was opened, at the position that it has now. `parent`: see OpenedListener. */
  opened(number: PartitionNumber, parent?: PartitionNumber): void {
    const vector = this.#options.table.get(number)?.vector;
    if (vector === undefined) return;
    if (parent !== undefined) this.reports.inherit(number, parent);
    this.#replicationLag.opened(number, vector.get(this.#options.self), parent);
    this.staleness.opened(number);
    this.commits.opened(number, parent);
  }

  /** Partitions have more that is durable. */
  durable(numbers: readonly PartitionNumber[]): void {
    // Nobody can lack what one region alone has.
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

  // --- what others say ---------------------------------------------------------------------------------

  /**
   * `origin` has durably applied `vector`: false when that is nothing new. `onSeen` gets the
   * milliseconds from our writes' becoming durable here to this moment, for those that it now turns out to
   * have, and for how many of them that holds.
   */
  reported(partition: PartitionNumber, origin: Origin, vector: VersionVector, onSeen: AgeListener): boolean {
    const before = this.#replicationLag.acknowledged(partition, origin);
    if (!this.reports.learn(partition, origin, vector, this.#options.runtime.monotonicMs())) return false;
    const after = vector.get(this.#options.self);
    if (after > before) {
      this.#replicationLag.ages(partition, before, after, onSeen);
      // Also those that have yet to join: how old is what they lack counts from the day they do.
      this.#replicationLag.prune(partition, this.#demand.everybody);
    }
    this.commits.recompute(partition);
    this.staleness.reported();
    return true;
  }

  /** See ReplicationLag. */
  lacking(origin: Origin, tell: AgeListener): void {
    this.#replicationLag.lacking(origin, tell);
  }

  /** What each other member is known to have is forgotten: the membership changed. */
  retain(origins: ReadonlySet<Origin>): void {
    this.reports.retain(origins);
  }

  // --- what the engine asks ----------------------------------------------------------------------------

  get kind(): LevelDemand['kind'] {
    return this.#demand.kind;
  }

  /** Reads of the account's level may be answered from this region's own data. */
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
   * Resolves when everything up to `lsn`, or all that is durable here, is globally committed; undefined when
   * it is, or need not be.
   */
  committed(partition: PartitionNumber, lsn?: Lsn): CommitWait | undefined {
    if (this.#demand.kind === 'bounded') return this.staleness.confirmed(partition);
    const upTo = lsn ?? this.#options.table.get(partition)?.tail() ?? 0;
    return this.commits.wait(partition, upTo);
  }

  /** What is durable here and known to be committed; undefined when nobody keeps account of it. */
  committedHere(partition: PartitionNumber): VersionVector | undefined {
    const committed = this.commits.committedVector(partition);
    return committed && this.#options.table.get(partition)?.vector.meet(committed);
  }

  /**
   * No region has all of `demand`, and none ever will: it names writes of a storage life that ended, beyond
   * what any region says to have of it. Only told when every region has said.
   */
  isLost(partition: PartitionNumber, demand: VersionVector): boolean {
    return this.leftOf(partition, demand) !== demand;
  }

  /** `writes` without those that were lost in this way; `writes` itself when none was. */
  leftOf(partition: PartitionNumber, writes: VersionVector): VersionVector {
    const { retired, everybody } = this.#demand;
    return leftOf(writes, { writers: retired, vectors: this.#vectors(partition, everybody) });
  }

  /** The same where nobody counts on regions that are offline, nor on what only they have. */
  leftOnline(partition: PartitionNumber, writes: VersionVector): VersionVector {
    const { retired, everybody, offline } = this.#demand;
    const online = everybody.filter((origin) => !offline.includes(origin));
    return leftOf(writes, { writers: [...retired, ...offline], vectors: this.#vectors(partition, online) });
  }

  /** What this region has, and `others` among the rest are known to have: undefined for who has not said. */
  #vectors(partition: PartitionNumber, others: readonly Origin[]): (VersionVector | undefined)[] {
    const { table, self } = this.#options;
    const rows = this.reports.rows(partition);
    const told = others.filter((origin) => origin !== self).map((origin) => rows.get(origin));
    return [table.get(partition)?.vector, ...told];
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
