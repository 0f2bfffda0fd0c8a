/**
 * Replication of one region with all others.
 *
 * The region pulls from every other region that it can reach, over one channel for all partitions. It sends
 * its version vectors, and the source sends the missing entries from its log as soon as they are durable
 * there. Entries are applied in causal order (causal-buffer.ts). Each source is asked only for its own
 * writes; those of an unreachable region are requested from all sources (relay.ts).
 *
 * Lost, repeated, reordered or delayed frames cost only time: frames are numbered, a session with a problem
 * is dropped, and the next one starts from the vectors.
 *
 *   Replication ── PullLink (one per member) ── PullSession      what this region lacks
 *        │   └──── Intake ── CausalBuffer (one per partition)
 *        └──────── Feed (one per puller) ── SourceSession        what other regions lack
 */
import { type Origin, READING_MS_MAX, VersionVector } from '../causality/index.ts';
import type { PartitionNumber } from '../log/index.ts';
import type { Cancel, Channel, NetworkListener } from '../runtime/index.ts';
import { Visibility } from './consistency/visibility.ts';
import { Feed } from './pull/feed.ts';
import { Intake } from './pull/intake.ts';
import { type Member, PullLink, type Reply } from './pull/pull-link.ts';
import type { Question, Told } from './pull/pull-session.ts';
import { Reach } from './pull/reach.ts';
import { Repair } from './pull/repair.ts';
import type { Lag, Reports } from './pull/reports.ts';
import { type DiskOutdatedError, lossOf, SentWatermarks } from './pull/sent-watermarks.ts';
import type { ReplicationOptions } from './replication-options.ts';
import { type PeerStatus, peerStatus, type ReplicationStatus } from './replication-status.ts';
import { FreezableNetwork } from './transport/freezable-network.ts';
import type { PositionRow } from './transport/wire.ts';

const TICK_MS = 250;
/** How long an entry may wait for a dependency before that dependency is requested from all sources. */
const MISSING_MS = 1_000;

/** Starts to pull from all members and to serve them. Rejects if it cannot listen at `listenAddress`. */
export async function startReplication(options: ReplicationOptions): Promise<Replication> {
  const replication = new Replication(options);
  await replication.listen();
  return replication;
}

export class Replication {
  readonly #options: ReplicationOptions;
  readonly #network: FreezableNetwork;
  readonly #reports: Reports;
  readonly #visibility = new Visibility(() => this.#nowMs());
  readonly #intake: Intake;
  readonly #links = new Map<string, PullLink>();
  readonly #feeds = new Set<Feed>();
  readonly #removals: (() => void)[];
  readonly #reach: Reach;
  #members: readonly Member[] = [];
  readonly #repair = new Repair();
  /** Public, because local writes that are sent inside a checkpoint must be recorded here too. */
  readonly told: SentWatermarks;
  #epoch: number;
  #listener: NetworkListener | undefined;
  #cancelTick: Cancel | undefined;
  #isClosed = false;

  /** Use `startReplication`. */
  constructor(options: ReplicationOptions) {
    this.#options = options;
    this.#epoch = options.epoch();
    const { table, levels } = options;
    this.#reports = levels.reports;
    this.#network = new FreezableNetwork(options.network);
    this.#intake = new Intake({
      table,
      nowMs: () => this.#nowMs(),
      onWaiting: (partition, dot) => this.#reports.hear(partition, dot, this.#nowMs()),
      onFailure: (error) => this.#receiveFailed(error),
      partitionsOf: options.partitionsOf,
      skipsPart: (number) =>
        [...this.#links.values()].some((link) => link.unavailable.has(number)) &&
        options.seeding?.skipsParts() === true,
      onSkipping: (receiving) => options.seeding?.onSkipping(receiving),
      onStarved: (number) => {
        for (const link of this.#links.values()) link.askBeyondWindow(number);
      },
      onInterrupted: () => {
        this.#intake.reset();
        this.restart('a partition of a transaction was split or dropped');
      },
    });
    this.#removals = [
      table.onOpened((number, parent) => this.#opened(number, parent)),
      table.onDurable((numbers) => this.#durable(numbers)),
      table.onDropped((number) => this.#dropped(number)),
      levels.commits.onCommitted((number) => {
        for (const feed of this.#feeds) feed.markCommitted(number);
      }),
    ];
    this.told = new SentWatermarks(options.self.origin);
    this.#reach = new Reach({
      self: options.self.origin,
      members: () => this.#members.map(({ origin }) => origin),
      retired: options.retired,
    });
    for (const number of table.numbers()) this.#opened(number);
  }

  /** Called once, by `startReplication`. */
  async listen(): Promise<void> {
    this.#listener = await this.#network.listen(this.#options.listenAddress, (channel) =>
      this.#accept(channel),
    );
    this.membersChanged();
    this.#tickLater();
  }

  /** Where pullers reach this region; with the real port when `listenAddress` named port 0. */
  get address(): string {
    return this.#listener?.address ?? this.#options.listenAddress;
  }

  // --- partitions --------------------------------------------------------------------------------------

  #opened(number: PartitionNumber, parent?: PartitionNumber): void {
    const { levels, onReport } = this.#options;
    levels.opened(number, parent);
    this.told.open(number, this.#options.table.get(number)?.vector, parent);
    for (const link of this.#links.values()) link.subscribe(number);
    for (const feed of this.#feeds) feed.markOpened(number);
    // Peers do not repeat for a split child the positions that they reported for its parent.
    if (parent !== undefined)
      for (const [origin, row] of this.#reports.rows(number)) onReport?.(number, origin, row);
  }

  #durable(numbers: readonly PartitionNumber[]): void {
    this.#options.levels.durable(numbers);
    for (const link of this.#links.values()) link.noteChanges(numbers);
    for (const feed of this.#feeds) feed.markDurable(numbers);
    for (const number of numbers) this.#intake.advance(number);
  }

  #dropped(number: PartitionNumber): void {
    for (const link of this.#links.values()) link.unsubscribe(number);
    for (const feed of this.#feeds) feed.session.markDropped(number);
    this.#intake.drop(number);
    this.#options.levels.dropped(number);
  }

  #receiveFailed(error: unknown): void {
    this.#intake.reset();
    this.restart('a partition could not receive');
    this.#options.onFailure(error);
  }

  /** Drops all sessions with this region as the puller, and begins new ones. */
  restart(reason: string): void {
    for (const link of this.#links.values()) link.restart(reason);
  }

  // --- peers -------------------------------------------------------------------------------------------

  /** Rereads the options `members`, `retired` and `epoch`. */
  membersChanged(): void {
    if (this.#isClosed) return;
    this.#enterEpoch(this.#options.epoch());
    this.#members = this.#options.members().filter((member) => member.region !== this.#options.self.region);
    const current = new Map(this.#members.map((member) => [member.region, member]));
    for (const feed of [...this.#feeds]) {
      const { peer } = feed.session;
      if (peer !== undefined && current.get(peer.region)?.origin !== peer.origin) feed.end();
    }
    const origins = new Set(this.#members.map((member) => member.origin));
    this.#options.levels.retain(origins);
    this.#reports.bury(this.#options.retired());
    this.#options.clocks?.retain(origins);
    this.#relink();
  }

  /** Begins and ends links, so that there is one to every neighbour, or to every member during a repair. */
  #relink(): void {
    const neighbours = this.#options.neighbours?.();
    const wanted = this.#members.filter((member) => this.#repair.isWanted(member, neighbours));
    const current = new Map(wanted.map((member) => [member.region, member]));
    for (const [region, link] of this.#links) {
      const member = current.get(region);
      if (member?.address === link.member.address && member.origin === link.member.origin) continue;
      this.#links.delete(region);
      this.#reach.leave(link.member.origin);
      link.close();
    }
    for (const member of wanted) if (!this.#links.has(member.region)) this.#link(member);
    this.#updateWants();
  }

  #enterEpoch(epoch: number): void {
    if (epoch === this.#epoch) return;
    this.#epoch = epoch;
    this.#options.levels.retain(new Set());
    for (const feed of [...this.#feeds]) feed.end();
    this.restart('the membership changed');
    // A retired origin's writes count as lost if no region reports them. So finish the running appends before
    // any new session reports a position.
    this.#network.hold(this.#intake.settled());
  }

  #link(member: Member): void {
    this.#reach.note(member.origin, this.#nowMs());
    const { runtime, account, epoch, self, table, levels } = this.#options;
    const link = new PullLink({
      runtime,
      network: this.#network,
      account,
      epoch,
      self,
      member,
      table,
      intake: this.#intake,
      wants: () => this.#reach.wantsFrom(member.origin, this.#nowMs()),
      allOrigins: () => this.#reach.allOrigins(),
      onRows: (rows) => {
        const wayMs = this.#visibility.wayMs(member.origin);
        for (const row of rows) this.#learn(row, row.origin, row.ageMs + wayMs);
      },
      knownOf: (partition) => this.#knownOf(partition, member.origin),
      onKnown: (rows) => {
        for (const { partition, vector } of rows) this.#isWhole(partition, member.origin, vector);
      },
      question: () => this.#question(member.origin),
      onAnswer: (answer) => this.#answered(member.origin, answer),
      onCommitted: (rows) => {
        for (const { partition, vector } of rows) levels.commits.advance(partition, vector);
      },
      onUnavailable: this.#options.seeding?.onUnavailable,
      needsLease: () => levels.leases.areNeeded,
      onChange: () => this.#updateWants(),
    });
    this.#links.set(member.region, link);
  }

  #accept(channel: Channel): void {
    if (this.#isClosed) {
      channel.close();
      return;
    }
    const { runtime, account, epoch, self, table, levels, onFailure } = this.#options;
    const feed = new Feed({
      runtime,
      channel,
      account,
      epoch,
      self,
      table,
      isMember: (region, origin) =>
        this.#members.some((one) => one.region === region && one.origin === origin),
      rowOf: (partition, origin) => this.#reports.rows(partition).get(origin),
      knownOf: (partition, origin) => this.#knownOf(partition, origin),
      onKnown: (partition, origin, known) => this.#isWhole(partition, origin, known),
      answer: (origin, question) => this.#answer(origin, question),
      onTold: (partition, n) => this.told.note(partition, n),
      committedOf: (partition) => levels.commits.committedVector(partition),
      onTransfer: this.#options.seeding?.onTransfer,
      onMet: (met) => this.#endOlderFeeds(met),
      onRows: (origin, rows) => {
        for (const row of rows) this.#learn(row, origin);
      },
      onEnd: (ended) => this.#feeds.delete(ended),
      onFailure,
    });
    this.#feeds.add(feed);
  }

  /** A puller has one session at a time: if it begins another, it has abandoned the previous one. */
  #endOlderFeeds(met: Feed): void {
    for (const feed of [...this.#feeds]) {
      if (feed !== met && feed.session.peer?.region === met.session.peer?.region) feed.end();
    }
  }

  /** Records a position of `origin`. `relayedAgeMs` is the report's age; undefined if it came directly. */
  #learn({ partition, vector }: PositionRow, origin: Origin, relayedAgeMs?: number): void {
    const { table, onReport, self, levels } = this.#options;
    if (origin === self.origin || table.get(partition) === undefined) return;
    if (!this.#members.some((member) => member.origin === origin)) return;
    const problem = this.told.problem(partition, origin, vector);
    if (problem !== undefined) {
      this.#giveUpDisk(problem);
      return;
    }
    const onSeen = (ms: number, count: number) => this.#visibility.note(origin, ms, count, relayedAgeMs);
    if (!levels.reported(partition, origin, vector, onSeen)) return;
    const step = { vector, atMs: this.#nowMs() - (relayedAgeMs ?? this.#visibility.wayMs(origin)) };
    for (const feed of this.#feeds) feed.session.noteRow(partition, origin, step);
    const row = this.#reports.rows(partition).get(origin);
    if (row !== undefined) onReport?.(partition, origin, row);
  }

  /**
   * The writes that `origin` has ever reported. The garbage collection horizon keeps some across restarts.
   */
  #knownOf(partition: PartitionNumber, origin: Origin): VersionVector {
    // A link may predate a wipe, and the region that answers on it then has a new disk.
    if (this.#options.retired().includes(origin)) return new VersionVector();
    const known = this.#reports.known(partition, origin);
    const restedOn = this.#options.table.get(partition)?.knownOf(origin);
    if (restedOn !== undefined) known.join(restedOn);
    return known;
  }

  /** Whether this region still has all that it once reported to `peer`. If not, replication pauses. */
  #isWhole(partition: PartitionNumber, peer: Origin, known: VersionVector): boolean {
    const applied = this.#options.table.get(partition)?.vector;
    const problem = applied && lossOf({ partition, peer, known, applied });
    if (problem !== undefined) this.#giveUpDisk(problem);
    return problem === undefined;
  }

  #giveUpDisk(problem: DiskOutdatedError): void {
    // Writes on an outdated disk would contradict what other regions hold, so stop sending anything.
    this.pause();
    this.#options.onFailure(problem);
  }

  // --- questions and leases ----------------------------------------------------------------------------

  #question(source: Origin): Question {
    const { runtime } = this.#options;
    const roundTripMs = this.#visibility.roundTripMs(source) ?? -1;
    return { askedAtMs: runtime.monotonicMs(), roundTripMs, helpHops: this.#repair.hops };
  }

  #answer(puller: Origin, question: Question): Told {
    const { runtime, levels, clocks } = this.#options;
    if (this.#repair.help(puller, this.#nowMs(), question.helpHops)) this.#relink();
    if (question.roundTripMs >= 0) this.#visibility.measured(puller, question.roundTripMs);
    const lease = { leaseMs: levels.leases.grant(puller), revision: levels.leases.revision };
    return { wallMs: runtime.nowMs(), clocks: clocks?.heardBeside(puller) ?? [], ...lease };
  }

  #answered(source: Origin, { askedAtMs, wallMs, clocks, leaseMs, revision }: Reply): void {
    const roundTripMs = this.#nowMs() - askedAtMs;
    // After a long round trip the clock reading is too imprecise: the peer may have been paused meanwhile.
    if (roundTripMs <= READING_MS_MAX) this.#options.clocks?.note(source, wallMs, clocks);
    else this.#options.clocks?.noteLate(wallMs);
    this.#visibility.answered(source, { roundTripMs, apparentMs: this.#options.runtime.nowMs() - wallMs });
    if (leaseMs > 0) this.#options.levels.leases.take(source, { askedAtMs, leaseMs, revision });
  }

  #updateWants(): void {
    for (const link of this.#links.values()) link.updateWants();
  }

  // --- time --------------------------------------------------------------------------------------------

  #nowMs(): number {
    return this.#options.runtime.monotonicMs();
  }

  #tickLater(): void {
    this.#cancelTick = this.#options.runtime.after(TICK_MS, () => {
      this.#tickLater();
      if (!this.#network.isFrozen) this.#tick();
    });
  }

  #tick(): void {
    const nowMs = this.#nowMs();
    this.#intake.tick();
    const missing = this.#intake.missing(MISSING_MS);
    this.#reach.miss(missing, nowMs);
    for (const link of this.#links.values()) {
      if (link.isLive) this.#reach.note(link.member.origin, nowMs);
      link.tick(missing.size > 0);
    }
    for (const feed of [...this.#feeds]) feed.tick();
    const neighbours = this.#options.neighbours?.();
    if (this.#repair.update(nowMs, neighbours, this.#members, this.#reach.reachedAtMs)) this.#relink();
    this.#options.levels.commits.tick();
    this.#updateWants();
  }

  // --- status ------------------------------------------------------------------------------------------

  /** What each other member is known to have applied, durably. Rows change in place. */
  reports(partition: PartitionNumber): ReadonlyMap<Origin, VersionVector> {
    return this.#reports.rows(partition);
  }

  /** Whether this region has a live session that pulls from `region`. */
  isConnected(region: string): boolean {
    return this.#links.get(region)?.isLive === true;
  }

  /** How far this region is behind each other member's own writes in one partition; by region. */
  lag(partition: PartitionNumber): Map<string, Lag> {
    const lags = new Map<string, Lag>();
    const applied = this.#options.table.get(partition)?.vector;
    if (applied === undefined) return lags;
    for (const { region, origin } of this.#members) {
      lags.set(region, this.#reports.lag(partition, origin, applied, this.#nowMs()));
    }
    return lags;
  }

  /** Whether no entry is buffered, being applied, or sent but not yet acknowledged and measured. */
  isIdle(): boolean {
    if (this.#intake.waitingBytes > 0 || this.#intake.receivingBytes > 0) return false;
    for (const link of this.#links.values()) if (!link.isIdle) return false;
    for (const feed of this.#feeds) if (!feed.session.isIdle) return false;
    return this.#visibility.isSettled;
  }

  status(): ReplicationStatus {
    return {
      isPaused: this.#network.isFrozen,
      peers: this.#members.map((member) => this.#peerStatus(member)),
      waitingEntries: this.#intake.waitingCount,
      waitingBytes: this.#intake.waitingBytes,
      receivingBytes: this.#intake.receivingBytes,
    };
  }

  #peerStatus({ region, origin }: Member): PeerStatus {
    const feeds = [...this.#feeds].filter((feed) => feed.session.peer?.region === region);
    const link = this.#links.get(region);
    return peerStatus({
      region,
      origin,
      link,
      feeds,
      relaysMax: this.#members.length - 1,
      table: this.#options.table,
      visibility: this.#visibility,
      levels: this.#options.levels,
      nowMs: this.#nowMs(),
    });
  }

  // --- stopping ----------------------------------------------------------------------------------------

  /** Behaves as if this region's process were suspended: it sends and receives nothing. */
  pause(): void {
    this.#network.freeze();
  }

  /** Resumes after `pause` with new sessions, because the old ones have missed frames. */
  resume(): void {
    if (!this.#network.isFrozen) return;
    this.#network.thaw();
    for (const feed of [...this.#feeds]) feed.end();
    this.restart('paused');
  }

  /** Ends all sessions; resolves when no partition is receiving any more. */
  async close(): Promise<void> {
    await Promise.all([this.#stop(), this.#listener?.close()]);
  }

  /** Stops as a crash would: it drops whatever is not durable, and waits for nothing. */
  abandon(): void {
    void this.#stop();
    // The listener may close late without harm, because `#accept` now closes every new channel.
    this.#listener?.close().catch(() => undefined);
  }

  #stop(): Promise<void> {
    this.#isClosed = true;
    this.#cancelTick?.();
    for (const remove of this.#removals) remove();
    for (const link of this.#links.values()) link.close();
    for (const feed of [...this.#feeds]) feed.end();
    return this.#intake.close();
  }
}
