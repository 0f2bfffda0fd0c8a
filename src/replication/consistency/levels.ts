/**
 * What this region does for the account's consistency level beyond keeping its own data.
 *
 *   Strong            the write region waits until every region of the quorum set, and every one that might
 *                     hold a read lease still, has a write durably (commit-positions.ts, quorum.ts); others
 *                     read while they hold a lease, and show nothing that is not committed everywhere.
 *   BoundedStaleness  each write region refuses writes that would leave another one more than K operations or
 *                     T seconds behind; the others read while a lease says that this is kept
 * (replication-lag.ts).
 *   the others        nothing.
 *
 * The account's state, the other regions' positions and the time are handed in; what leaves here are the
 * answers to `ask`, committed positions for those who pull, and proposals for the quorum set.
 */
import { type Origin, VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Lsn, PartitionNumber } from '../../log/index.ts';
import type { PartitionTable } from '../../partition/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { leftOf } from '../pull/lost-writes.ts';
import { Reports } from '../pull/reports.ts';
import { CommitPositions, type CommitWait } from './commit-positions.ts';
import { type Lease, LeaseHolder } from './lease-holder.ts';
import { boundedLeaseMs, STRONG_LEASE_MS } from './lease-terms.ts';
import { Quorum, type QuorumView } from './quorum.ts';
import {
  type AgeListener,
  type Backlog,
  ReplicationLag,
  type ReplicationLagOptions,
} from './replication-lag.ts';

/** What the account demands of its regions. */
export interface LevelDemand {
  readonly kind: 'none' | 'bounded' | 'strong';
  readonly operationsMax: number;
  readonly lagMsMax: number;
  /** Origins of the regions that do their part. */
  readonly members: readonly Origin[];
  /** Origins of all regions, those included that are away or have yet to join. */
  readonly everybody: readonly Origin[];
  /** Origins of regions that somebody has said to be lost, though they may come back. */
  readonly offline: readonly Origin[];
  /** Origins of storage lives that ended. */
  readonly retired: readonly Origin[];
  /** Origins of the regions that take writes; of several, also those that did until their removal began. */
  readonly writers: readonly Origin[];
  readonly quorum: { readonly epoch: number; readonly origins: readonly Origin[] };
  /** The write region has yet to fence its predecessor: a write committed now might be fenced then. */
  readonly isFenceDue?: boolean;
}

export interface LevelsOptions extends Pick<ReplicationLagOptions, 'heardBefore'> {
  readonly runtime: Pick<Runtime, 'monotonicMs'>;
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
  /** Asks the directory for another quorum set; rejects when it is refused or nobody knows. */
  readonly changeQuorum: (expectedEpoch: number, origins: readonly Origin[]) => Promise<unknown>;
}

export interface LeaseStatus {
  readonly held: boolean;
  readonly expiresInMs: number;
}

export class Levels {
  readonly #options: LevelsOptions;
  readonly reports = new Reports();
  readonly #holder = new LeaseHolder();
  readonly #quorum: Quorum;
  readonly #commits = new Map<PartitionNumber, CommitPositions>();
  /** Partitions in which something waits to be committed. */
  readonly #pending = new Set<PartitionNumber>();
  readonly #replicationLag: ReplicationLag;
  /** What was there before this life began to count: it may be committed, and nobody can tell. */
  readonly #floors = new Map<PartitionNumber, VersionVector>();
  readonly #committedListeners = new Set<(partition: PartitionNumber) => void>();
  #demand: LevelDemand;
  #hasBegun: boolean;

  constructor(options: LevelsOptions) {
    this.#options = options;
    this.#quorum = new Quorum(options.self);
    this.#replicationLag = new ReplicationLag({
      ...options,
      reports: this.reports,
      nowMs: () => this.#nowMs(),
      writers: () => this.#demand.writers,
    });
    this.#hasBegun = options.awaitsBeginning !== true;
    this.#demand = options.demand();
    // The terms may have changed a moment ago.
    this.#holder.renounce(this.revision);
    this.#configure();
  }

  /**
   * The account has changed. True when what is committed has to be told anew: this region begins to keep
   * account of it.
   */
  configure(): boolean {
    const before = { ...this.#demand, isWriter: this.#isWriter };
    this.#demand = this.#options.demand();
    const { kind, operationsMax, lagMsMax } = this.#demand;
    const isTighter = operationsMax < before.operationsMax || lagMsMax < before.lagMsMax;
    // Nobody holds writes back for a region that is no member.
    if (kind !== before.kind || isTighter || !this.#isMember) this.#holder.renounce(this.revision);
    const isNewWriter = this.#isWriter && !before.isWriter;
    if (isNewWriter) this.#quorum.takeOver(this.#demand.everybody, this.#nowMs());
    this.#configure();
    if (before.kind === this.#demand.kind && before.isWriter === this.#isWriter) return false;
    if (this.#demand.kind !== 'strong') {
      this.#forgetCommits();
      return false;
    }
    if (before.kind !== 'strong') this.#trackAll();
    else this.#changeRole();
    return !this.#isWriter;
  }

  /**
   * The write region has moved, from here or to here. What was committed stays so, and whoever waits for the
   * rest goes on waiting: the new write region tells.
   */
  #changeRole(): void {
    this.#floors.clear();
    if (!this.#isWriter) return;
    for (const [number, positions] of this.#commits) {
      const vector = this.#options.table.get(number)?.vector;
      if (vector === undefined || positions.vector.coversAll(vector)) continue;
      this.#floors.set(number, vector.clone());
      this.#recompute(number);
    }
  }

  #configure(): void {
    const { members, writers, quorum, kind } = this.#demand;
    const givers = kind === 'none' ? [] : writers.filter((origin) => origin !== this.#options.self);
    this.#holder.need(givers, this.revision);
    this.#quorum.configure({ members, set: quorum.origins, epoch: quorum.epoch }, this.#nowMs());
    this.#recomputePending();
  }

  #trackAll(): void {
    this.#forgetCommits();
    for (const number of this.#options.table.numbers()) this.#track(number);
  }

  #forgetCommits(): void {
    for (const positions of this.#commits.values()) positions.release();
    this.#commits.clear();
    this.#pending.clear();
    this.#floors.clear();
  }

  #nowMs(): number {
    return this.#options.runtime.monotonicMs();
  }

  get #isMember(): boolean {
    return this.#demand.members.includes(this.#options.self);
  }

  /** This region vouches for its writes: it takes some, and knows all that it ever answered. */
  get #isWriter(): boolean {
    return this.#hasBegun && this.#demand.writers.includes(this.#options.self);
  }

  /** The region has learnt what the others knew. */
  begin(): void {
    if (this.#hasBegun) return;
    this.#hasBegun = true;
    // Now is when it counts what may be committed; others keep what they were told.
    if (this.#demand.kind === 'strong' && this.#isWriter) this.#trackAll();
  }

  // --- partitions --------------------------------------------------------------------------------------

  /** A partition was opened, at the position that it has now. `parent`: see OpenedListener. */
  opened(number: PartitionNumber, parent?: PartitionNumber): void {
    const vector = this.#options.table.get(number)?.vector;
    if (vector === undefined) return;
    if (parent !== undefined) this.reports.inherit(number, parent);
    this.#replicationLag.opened(number, vector.get(this.#options.self), parent);
    if (this.#demand.kind !== 'strong') return;
    const positions = parent === undefined ? undefined : this.#commits.get(parent)?.moveOn();
    if (positions === undefined) this.#track(number);
    else this.#trackOn(number, positions, this.#floors.get(parent ?? number));
  }

  /** Nothing that was known of the parent's positions is forgotten, nor who waits for them. */
  #trackOn(number: PartitionNumber, positions: CommitPositions, floor: VersionVector | undefined): void {
    this.#commits.set(number, positions);
    if (floor !== undefined) this.#floors.set(number, floor);
    this.#noteDurable(number);
  }

  #track(number: PartitionNumber): void {
    const partition = this.#options.table.get(number);
    if (partition === undefined) return;
    this.#commits.set(number, new CommitPositions());
    if (this.#isWriter) this.#floors.set(number, partition.vector.clone());
    this.#noteDurable(number);
  }

  /** Partitions have more that is durable. */
  durable(numbers: readonly PartitionNumber[]): void {
    // Nobody can lack what one region alone has.
    const hasOthers = this.#demand.everybody.length > 1;
    for (const number of numbers) {
      const vector = this.#options.table.get(number)?.vector;
      if (vector === undefined) continue;
      if (hasOthers) this.#replicationLag.durable(number, vector.get(this.#options.self));
      if (this.#demand.kind === 'strong') this.#noteDurable(number);
    }
  }

  #noteDurable(number: PartitionNumber): void {
    const partition = this.#options.table.get(number);
    const positions = this.#commits.get(number);
    if (partition === undefined || positions === undefined) return;
    positions.note(partition.tail(), partition.vector, this.#nowMs());
    if (positions.waitingSinceMs !== undefined) this.#pending.add(number);
    this.#recompute(number);
  }

  dropped(number: PartitionNumber): void {
    this.reports.forget(number);
    this.#replicationLag.dropped(number);
    this.#commits.get(number)?.release();
    this.#commits.delete(number);
    this.#pending.delete(number);
    this.#floors.delete(number);
  }

  // --- what others say ---------------------------------------------------------------------------------

  /**
   * `origin` has durably applied `vector`: false when that is nothing new. `onSeen` gets the
   * milliseconds from our writes' becoming durable here to this moment, for those that it now turns out to
   * have, and for how many of them that holds.
   */
  reported(partition: PartitionNumber, origin: Origin, vector: VersionVector, onSeen: AgeListener): boolean {
    const before = this.#replicationLag.acknowledged(partition, origin);
    if (!this.reports.learn(partition, origin, vector, this.#nowMs())) return false;
    const after = vector.get(this.#options.self);
    if (after > before) {
      this.#replicationLag.ages(partition, before, after, onSeen);
      // Also those that have yet to join: how old is what they lack counts from the day they do.
      this.#replicationLag.prune(partition, this.#demand.everybody);
    }
    if (this.#demand.kind === 'strong') this.#recompute(partition);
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

  /** The write region says what is committed. */
  learnCommitted(partition: PartitionNumber, vector: VersionVector): void {
    this.#advance(partition, vector);
  }

  #advance(partition: PartitionNumber, vector: VersionVector): void {
    const positions = this.#commits.get(partition);
    if (positions === undefined || !positions.learn(vector)) return;
    if (positions.waitingSinceMs === undefined) this.#pending.delete(partition);
    const floor = this.#floors.get(partition);
    if (floor !== undefined && positions.vector.coversAll(floor)) this.#floors.delete(partition);
    for (const listener of this.#committedListeners) listener(partition);
  }

  /** In the write region: what all that are waited for have is committed. */
  #recompute(partition: PartitionNumber): void {
    if (!this.#isWriter || !this.#quorum.isMajority || this.#demand.isFenceDue === true) return;
    const own = this.#options.table.get(partition)?.vector;
    if (own === undefined) return;
    const rows = this.reports.rows(partition);
    let common = own;
    for (const origin of this.#quorum.waitedFor(this.#nowMs())) {
      common = common.meet(rows.get(origin) ?? NOTHING);
    }
    this.#advance(partition, common);
  }

  #recomputePending(): void {
    if (this.#demand.kind === 'strong') for (const number of [...this.#pending]) this.#recompute(number);
  }

  /** What is known to be committed; undefined when nobody keeps account of it. */
  committedVector(partition: PartitionNumber): VersionVector | undefined {
    return this.#commits.get(partition)?.vector;
  }

  /** Tells when more of a partition is known to be committed. Returns the listener's removal. */
  onCommitted(listener: (partition: PartitionNumber) => void): () => void {
    this.#committedListeners.add(listener);
    return () => this.#committedListeners.delete(listener);
  }

  // --- leases ------------------------------------------------------------------------------------------

  /** The level rests on leases. */
  get needsLeases(): boolean {
    return this.#demand.kind !== 'none';
  }

  /** Names the terms of the leases that are given now. */
  get revision(): number {
    return this.#options.revision();
  }

  /** Another region asks for a lease: its length in milliseconds, 0 for none. */
  ask(origin: Origin): number {
    if (this.#options.mayVouch?.() === false) return 0;
    if (!this.#isWriter || !this.#demand.members.includes(origin)) return 0;
    if (this.#demand.kind === 'strong') return this.#quorum.ask(origin, this.#nowMs(), this.#view);
    if (this.#demand.kind === 'none') return 0;
    // It has only just become a member, or the bound was lowered.
    if (this.#replicationLag.mostOperations(origin) > this.#demand.operationsMax) return 0;
    return boundedLeaseMs(this.#replicationLag.oldestMs(origin), this.#demand.lagMsMax);
  }

  readonly #view: QuorumView = {
    isInStep: (origin) => {
      for (const [partition, positions] of this.#commits) {
        const row = this.reports.rows(partition).get(origin) ?? NOTHING;
        const floor = this.#floors.get(partition);
        if (!row.coversAll(positions.vector) || (floor !== undefined && !row.coversAll(floor))) return false;
      }
      return true;
    },
    holdsUp: (origin, sinceMs) => {
      for (const partition of this.#pending) {
        const positions = this.#commits.get(partition);
        const { waitingSinceMs, waitingFor } = positions ?? {};
        if (waitingSinceMs === undefined || waitingFor === undefined || waitingSinceMs > sinceMs) continue;
        if (!(this.reports.rows(partition).get(origin) ?? NOTHING).coversAll(waitingFor)) return true;
      }
      return false;
    },
  };

  /** A lease came. */
  take(giver: Origin, lease: Lease): void {
    // The giver may have heard of looser terms sooner than this region.
    const { kind, lagMsMax } = this.#demand;
    const longestMs = kind === 'strong' ? STRONG_LEASE_MS : boundedLeaseMs(0, lagMsMax);
    this.#holder.take(giver, { ...lease, leaseMs: Math.min(lease.leaseMs, longestMs) });
  }

  /** Not held at levels that need none; held for ever where nobody has to give it. */
  lease(): LeaseStatus {
    if (this.#demand.kind === 'none') return { held: false, expiresInMs: 0 };
    const leftMs = this.#holder.untilMs - this.#nowMs();
    // Whoever needs none holds it for ever, which JSON has no word for.
    return { held: leftMs > 0, expiresInMs: Math.max(0, Math.min(leftMs, Number.MAX_SAFE_INTEGER)) };
  }

  /** Call it at a steady pace. */
  tick(): void {
    if (this.#demand.kind !== 'strong' || !this.#isWriter) return;
    // A lease may have run out that was waited for.
    this.#recomputePending();
    const proposal = this.#quorum.propose(this.#nowMs(), this.#view);
    if (proposal === undefined) return;
    this.#options.changeQuorum(this.#quorum.epoch, proposal).catch((error: unknown) => {
      const isOpen = !(error instanceof DatabaseError) || error.code === 'RequestTimeout';
      this.#quorum.withdraw({ isOpen });
    });
  }

  // --- what the engine asks ----------------------------------------------------------------------------

  get kind(): LevelDemand['kind'] {
    return this.#demand.kind;
  }

  /** Reads of the account's level may be answered from this region's own data. */
  holdsLease(): boolean {
    if (this.#options.isRollingBack?.() === true || this.#options.mayVouch?.() === false) return false;
    return this.#hasBegun && this.#isMember && this.#nowMs() < this.#holder.untilMs;
  }

  /**
   * Resolves when everything up to `lsn`, or all that is durable here, is globally committed; undefined when
   * it is, or need not be.
   */
  committed(partition: PartitionNumber, lsn?: Lsn): CommitWait | undefined {
    const upTo = lsn ?? this.#options.table.get(partition)?.tail() ?? 0;
    return this.#commits.get(partition)?.wait(upTo);
  }

  /** What is durable here and known to be committed; undefined when nobody keeps account of it. */
  committedHere(partition: PartitionNumber): VersionVector | undefined {
    const committed = this.committedVector(partition);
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

  /** Whether every region is known to have all of `demand` on its disk. */
  isEverywhere(partition: PartitionNumber, demand: VersionVector): boolean {
    const rows = this.reports.rows(partition);
    return this.#demand.everybody.every((member) => {
      const row =
        member === this.#options.self ? this.#options.table.get(partition)?.vector : rows.get(member);
      return row?.coversAll(demand) === true;
    });
  }

  /** Why another write of this region must wait; undefined when it need not. `head`: own writes so far. */
  backlog(partition: PartitionNumber, head: number): Backlog | undefined {
    if (this.#demand.kind !== 'bounded') return undefined;
    const { members, operationsMax, lagMsMax } = this.#demand;
    for (const origin of members) {
      if (origin === this.#options.self) continue;
      const backlog = this.#replicationLag.backlog(partition, origin, head);
      if (backlog.operations >= operationsMax || backlog.ms >= lagMsMax) return backlog;
    }
    return undefined;
  }
}

const NOTHING = new VersionVector();
