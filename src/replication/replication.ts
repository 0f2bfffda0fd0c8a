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
 *   Replication ─┬─ SourceLinks ── PullLink (one per member) ── PullSession   what this region lacks
 *                ├─ Intake ── CausalBuffer (one per partition)
 *                ├─ Feeds ── Feed (one per puller) ── SourceSession           what other regions lack
 *                └─ PeerProgress                                              what they have
 */
import type { Origin, VersionVector } from '../causality/index.ts';
import type { PartitionNumber } from '../log/index.ts';
import type { Cancel } from '../runtime/index.ts';
import { Feeds } from './feeds.ts';
import { PeerProgress } from './peer-progress.ts';
import { Intake } from './pull/intake.ts';
import type { Member } from './pull/pull-link.ts';
import type { Lag } from './pull/reports.ts';
import type { SentWatermarks } from './pull/sent-watermarks.ts';
import type { ReplicationOptions } from './replication-options.ts';
import { type PeerStatus, peerStatus, type ReplicationStatus } from './replication-status.ts';
import { SourceLinks } from './source-links.ts';
import { FreezableNetwork } from './transport/freezable-network.ts';

const TICK_MS = 250;

/** Starts to pull from all members and to serve them. Rejects if it cannot listen at `listenAddress`. */
export async function startReplication(options: ReplicationOptions): Promise<Replication> {
  const replication = new Replication(options);
  await replication.listen();
  return replication;
}

export class Replication {
  readonly #options: ReplicationOptions;
  readonly #network: FreezableNetwork;
  readonly #progress: PeerProgress;
  readonly #intake: Intake;
  readonly #sources: SourceLinks;
  readonly #feeds: Feeds;
  readonly #removals: (() => void)[];
  /** Public, because local writes that are sent inside a checkpoint must be recorded here too. */
  readonly told: SentWatermarks;
  /** By region. Outlasts its link, which is replaced when the region's address changes. */
  readonly #heardAtMs = new Map<string, number>();
  #epoch: number;
  #cancelTick: Cancel | undefined;
  #isClosed = false;

  /** Use `startReplication`. */
  constructor(options: ReplicationOptions) {
    this.#options = options;
    this.#epoch = options.epoch();
    const { table, levels } = options;
    this.#network = new FreezableNetwork(options.network);
    this.#intake = new Intake({
      table,
      nowMs: () => this.#options.runtime.monotonicMs(),
      onWaiting: (partition, dot) =>
        this.#options.levels.reports.hear(partition, dot, this.#options.runtime.monotonicMs()),
      onFailure: (error) => this.#receiveFailed(error),
      partitionsOf: options.partitionsOf,
      isHeldElsewhere: (...commit) => options.otherShards?.isHeldElsewhere(...commit) ?? true,
      onAdvance: () => options.otherShards?.onAdvance(),
      skipsPart: (number) => this.#sources.isUnavailable(number) && options.seeding?.skipsParts() === true,
      isLost: (number, dot) => levels.isLostWrite(number, dot),
      onSkipping: (receiving) => options.seeding?.onSkipping(receiving),
      onStarved: (number) => this.#sources.askBeyondWindow(number),
      onAbsent: (number, origin) => this.#sources.askBlocked(number, origin),
      onInterrupted: () => {
        this.#intake.reset();
        this.restart('a partition of a transaction was split or dropped');
      },
    });
    this.#progress = new PeerProgress(options, {
      members: () => this.#sources.members,
      onStep: (...step) => {
        for (const feed of this.#feeds.all) feed.session.noteRow(...step);
      },
      pause: () => this.pause(),
    });
    this.told = this.#progress.told;
    this.#sources = new SourceLinks(options, this.#network, this.#intake, this.#progress);
    this.#feeds = new Feeds(options, this.#sources, this.#progress);
    this.#removals = [
      table.onOpened((number, parent) => this.#opened(number, parent)),
      table.onDurable((numbers) => this.#durable(numbers)),
      table.onDropped((number) => this.#dropped(number)),
      levels.commits.onCommitted((number) => {
        for (const feed of this.#feeds.all) feed.markCommitted(number);
      }),
      levels.onExpedite(() => {
        for (const feed of this.#feeds.all) feed.expedite();
      }),
    ];
    for (const number of table.numbers()) this.#opened(number);
  }

  /** Called once, by `startReplication`. */
  async listen(): Promise<void> {
    await this.#feeds.listen(this.#network);
    this.membersChanged();
    this.#tickLater();
  }

  /** Where pullers reach this region; with the real port when `listenAddress` named port 0. */
  get address(): string {
    return this.#feeds.address;
  }

  /** For the transactions whose other parts arrive in other shards. */
  get heldParts(): Pick<Intake, 'arrivalOf' | 'recheck'> {
    return this.#intake;
  }

  // --- partitions --------------------------------------------------------------------------------------

  #opened(number: PartitionNumber, parent?: PartitionNumber): void {
    const { levels, onReport } = this.#options;
    levels.opened(number, parent);
    this.told.open(number, this.#options.table.get(number)?.vector, parent);
    this.#sources.subscribe(number);
    for (const feed of this.#feeds.all) feed.markOpened(number);
    // Peers do not repeat for a split child the positions that they reported for its parent.
    if (parent !== undefined)
      for (const [origin, row] of this.#options.levels.reports.rows(number)) onReport?.(number, origin, row);
  }

  #durable(numbers: readonly PartitionNumber[]): void {
    this.#options.levels.durable(numbers);
    this.#sources.noteChanges(numbers);
    for (const feed of this.#feeds.all) feed.markDurable(numbers);
    for (const number of numbers) this.#intake.advance(number);
  }

  #dropped(number: PartitionNumber): void {
    this.#sources.unsubscribe(number);
    for (const feed of this.#feeds.all) feed.session.markDropped(number);
    this.#intake.drop(number);
    this.#options.levels.dropped(number);
    this.#options.pacer?.dropped(number);
  }

  /** Call it when a partition is suspended for a repair, and when it serves again. */
  suspensionChanged(number: PartitionNumber): void {
    this.#intake.drop(number);
    if (this.#options.table.get(number)?.isSuspended) this.#sources.unsubscribe(number);
    else this.#sources.subscribe(number);
  }

  #receiveFailed(error: unknown): void {
    this.#intake.reset();
    this.restart('a partition could not receive');
    this.#options.onFailure(error);
  }

  /** Drops all sessions with this region as the puller, and begins new ones. */
  restart(reason: string): void {
    this.#sources.restart(reason);
  }

  // --- peers -------------------------------------------------------------------------------------------

  /** Rereads the options `members`, `retired` and `epoch`. */
  membersChanged(): void {
    if (this.#isClosed) return;
    this.#enterEpoch(this.#options.epoch());
    this.#sources.readMembers();
    this.#feeds.endFormerMembers();
    const origins = new Set(this.#sources.members.map((member) => member.origin));
    this.#options.levels.retain(origins);
    this.#options.levels.reports.bury(this.#options.retired());
    this.#options.clocks?.retain(origins);
    this.#sources.relink();
  }

  #enterEpoch(epoch: number): void {
    if (epoch === this.#epoch) return;
    this.#epoch = epoch;
    this.#options.levels.retain(new Set());
    this.#feeds.endAll();
    this.restart('the membership changed');
    // A retired origin's writes count as lost if no region reports them. So finish the running appends before
    // any new session reports a position.
    this.#network.hold(this.#intake.settled());
  }

  // --- time --------------------------------------------------------------------------------------------

  #tickLater(): void {
    this.#cancelTick = this.#options.runtime.after(TICK_MS, () => {
      this.#tickLater();
      if (!this.#network.isFrozen) this.#tick();
    });
  }

  #tick(): void {
    const nowMs = this.#options.runtime.monotonicMs();
    for (const { region } of this.#sources.members) {
      const heardAtMs = this.#sources.linkTo(region)?.heardAtMs;
      if (heardAtMs !== undefined) this.#heardAtMs.set(region, heardAtMs);
    }
    this.#intake.tick();
    this.#sources.tickLinks(nowMs);
    for (const feed of [...this.#feeds.all]) feed.tick();
    this.#sources.repair(nowMs);
    this.#options.levels.commits.tick();
    this.#sources.updateWants();
  }

  // --- status ------------------------------------------------------------------------------------------

  /** What each other member is known to have applied, durably. Rows change in place. */
  reports(partition: PartitionNumber): ReadonlyMap<Origin, VersionVector> {
    return this.#options.levels.reports.rows(partition);
  }

  /** Whether this region has a live session that pulls from `region`. */
  isConnected(region: string): boolean {
    return this.#sources.linkTo(region)?.isLive === true;
  }

  /** For each region without a live session: for how long it has been silent, or 0 if that is unknown. */
  silences(): Record<string, number> {
    const nowMs = this.#options.runtime.monotonicMs();
    const silent = this.#sources.members.filter(({ region }) => !this.isConnected(region));
    return Object.fromEntries(
      silent.map(({ region }) => [region, nowMs - (this.#heardAtMs.get(region) ?? nowMs)]),
    );
  }

  /** How far this region is behind each other member's own writes in one partition; by region. */
  lag(partition: PartitionNumber): Map<string, Lag> {
    const lags = new Map<string, Lag>();
    const applied = this.#options.table.get(partition)?.vector;
    if (applied === undefined) return lags;
    for (const { region, origin } of this.#sources.members) {
      lags.set(
        region,
        this.#options.levels.reports.lag(partition, origin, applied, this.#options.runtime.monotonicMs()),
      );
    }
    return lags;
  }

  /** Whether no entry is buffered, being applied, or sent but not yet acknowledged and measured. */
  isIdle(): boolean {
    if (this.#intake.waitingBytes > 0 || this.#intake.receivingBytes > 0) return false;
    if (!this.#sources.isIdle) return false;
    for (const feed of this.#feeds.all) if (!feed.session.isIdle) return false;
    return this.#progress.visibility.isSettled;
  }

  status(): ReplicationStatus {
    return {
      isPaused: this.#network.isFrozen,
      peers: this.#sources.members.map((member) => this.#peerStatus(member)),
      waitingEntries: this.#intake.waitingCount,
      waitingBytes: this.#intake.waitingBytes,
      receivingBytes: this.#intake.receivingBytes,
    };
  }

  #peerStatus({ region, origin }: Member): PeerStatus {
    const feeds = [...this.#feeds.all].filter((feed) => feed.session.peer?.region === region);
    const link = this.#sources.linkTo(region);
    return peerStatus({
      region,
      origin,
      link,
      isNeighbour: this.#options.neighbours?.().has(region) ?? true,
      feeds,
      relaysMax: this.#sources.members.length - 1,
      table: this.#options.table,
      visibility: this.#progress.visibility,
      levels: this.#options.levels,
      nowMs: this.#options.runtime.monotonicMs(),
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
    this.#feeds.endAll();
    this.restart('paused');
  }

  /** Ends all sessions; resolves when no partition is receiving any more. */
  async close(): Promise<void> {
    await Promise.all([this.#stop(), this.#feeds.closeListener()]);
  }

  /** Stops as a crash would: it drops whatever is not durable, and waits for nothing. */
  abandon(): void {
    void this.#stop();
    // The listener may close late without harm, because `Feeds` now closes every new channel.
    this.#feeds.closeListener().catch(() => undefined);
  }

  #stop(): Promise<void> {
    this.#isClosed = true;
    this.#cancelTick?.();
    for (const remove of this.#removals) remove();
    this.#sources.close();
    this.#feeds.stop();
    return this.#intake.close();
  }
}
