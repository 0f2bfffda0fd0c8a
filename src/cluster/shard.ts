/**
 * A node's part in one *shard* of its region: a group of partitions with its own log and store.
 *
 * The log lives in a database that all nodes of the region reach, or else on this node's disk. `#campaign`
 * polls it in a loop. While another node leads, this node may run a `Standby`, which applies the log to the
 * local store. When the log is vacant and the `policy` allows it, the poll claims the log, which fences the
 * previous leader. `#lead` then opens the region's engine on the log and the standby's store, and serves for
 * one *leader term*: until the node resigns or the log fails.
 *
 * The log's *lease* is the time during which no other node can be leading. Without it the leader keeps its
 * term for a while, and its engine holds back what needs the lease. That differs from the `writeLease`, by
 * which the coordinator lets a single write region take writes.
 */
import {
  concernsShard,
  type Directory,
  DirectoryReplica,
  findRegion,
  hasShard,
  logAccount,
  type ShardLog,
  shardLogOf,
} from '../account/index.ts';
import type { RegionMetrics } from '../api/management/index.ts';
import { AssertionError, assert } from '../base/index.ts';
import { ShardRegion, withOwnRanges } from '../deployment/index.ts';
import { DatabaseError } from '../errors/index.ts';
import { createMemoryLog } from '../log/index.ts';
import { type LocalRegion, type RegionAddresses, regionDamage } from '../region/index.ts';
import { ClusterError, problemReporter, reasonOf } from './cluster-error.ts';
import { LeaseWatch, SWITCHOVER_MS } from './lease-watch.ts';
import { isMisplaced } from './logs/log-groups.ts';
import { type Leadership, lend, TermHistory } from './logs/log-home.ts';
import { offload } from './logs/offloading.ts';
import { Loop } from './loop.ts';
import { isOutdated, readableAccount } from './release-gate.ts';
import { awaitDeparture } from './routing/departure.ts';
import type { ShardOptions } from './shard-options.ts';
import { StandbySlot } from './standby-slot.ts';

/** An open region over a log that this node leads. */
export interface ShardTerm {
  readonly leadership: Leadership;
  readonly account: Directory;
  readonly local: LocalRegion;
  readonly shard: ShardRegion;
}

const POLL_MS = 250;
/** A standby polls more often for a moment after a leader has left, because requests wait for the next. */
const HANDOVER = { pollMs: 30, forMs: 1_500 };
/**
 * The pause between polls while a live node reports that it leads. `noteLeaders` cuts it short when that
 * ends.
 */
const LED_POLL_MS = 500;
/** After its term has ended, this node gives the others this head start, because the cause may lie here. */
const YIELD_MS = 1_000;
/** How long a leader waits for its log. That outlasts the promotion of a new primary. */
const RESUME_MS = 60_000;
/** After an outage of the log, a leader that still runs gets this long to resume its term. */
const RESUME_GRACE_MS = 2_000;
/** A shard that was taken from a silent leader does not go back to it for this long: it may still be sick. */
const DISTRUST_MS = 30_000;
const OUTAGE_NEWS = {
  switchover: ['info', "the log's server was shut down; waiting for the next one"],
  lapse: ['warn', 'the lease has lapsed; waiting for the log'],
  none: ['info', 'the log is back, and the term goes on'],
} as const;

export class Shard {
  /** Tells this shard from a later one of its number. */
  readonly log: ShardLog;
  readonly #options: ShardOptions;
  readonly #name: string;
  readonly #loop: Loop;
  readonly #terms = new TermHistory();
  readonly #standby: StandbySlot;
  readonly #resignedTerms = new WeakSet<ShardTerm>();
  #term: ShardTerm | undefined;
  #isResigning = false;
  #beganAtMs = 0;
  #watch: LeaseWatch | undefined;
  #endTerm: (failure?: unknown) => void = () => undefined;
  /** The last term ended in a failure. Until another node leads, this node's store still counts as warm. */
  #hasLostTerm = false;
  /** `unknown`: an earlier run may have left a store. */
  #storeState: 'unknown' | 'held' | 'dropped' = 'unknown';
  /** Since when polls of the log have succeeded; undefined after a poll has failed. */
  #reachedSinceMs: number | undefined = Number.NEGATIVE_INFINITY;
  /** The log that this node reaches was refused: its URL leads to another database than the region's. */
  #isMisplaced = false;
  #yieldUntilMs = Number.NEGATIVE_INFINITY;
  #wasLed = false;
  #hurryUntilMs = Number.NEGATIVE_INFINITY;

  constructor(options: ShardOptions) {
    const { runtime, logger, region } = options.shared;
    this.#options = options;
    this.#standby = new StandbySlot(options);
    this.log = shardLogOf(options.account.state, options.number);
    this.#name = `region ${region}, shard ${options.number}`;
    const pauseMs = () => {
      if (this.#isLed()) return LED_POLL_MS;
      return runtime.monotonicMs() < this.#hurryUntilMs && this.reachesLog ? HANDOVER.pollMs : POLL_MS;
    };
    const report = options.supervision?.onProblem ?? problemReporter(logger, this.#name);
    this.#loop = new Loop(runtime, pauseMs, () => this.#campaign(), report);
  }

  get term(): ShardTerm | undefined {
    return this.#term;
  }

  /** The region, while no other node can be leading the shard. */
  get leased(): LocalRegion | undefined {
    return this.#term?.leadership.holdsLease() ? this.#term.local : undefined;
  }

  /** Set while this node leads the shard, and waits for its log. */
  get outage(): LeaseWatch['outage'] {
    return this.#watch?.outage;
  }

  /** Whether this node has lately had to take the shard from the node at `address`. */
  distrusts(address: string): boolean {
    const ledMs = this.#options.shared.runtime.monotonicMs() - this.#beganAtMs;
    return this.#term?.leadership.takenFrom === address && ledMs < DISTRUST_MS;
  }

  /** Whether this node leads the shard, or could do so at once. */
  get isWarm(): boolean {
    const { home, address } = this.#options;
    if (!this.isHeld || !this.reachesLog) return false;
    const isLastLeader = this.#hasLostTerm && home.leader() === address;
    return this.#term !== undefined || isLastLeader || this.#standby.isWarm;
  }

  /** Whether this node leads or follows the shard. */
  get isHeld(): boolean {
    return this.#storeState === 'held';
  }

  get reachesLog(): boolean {
    const isReached = this.#reachedSinceMs !== undefined && this.outage === undefined;
    return !this.#loop.isStopped && isReached && !this.#isMisplaced;
  }

  /** Undefined unless this node leads the shard. */
  metrics(): RegionMetrics | undefined {
    const metrics = this.leased?.metrics();
    return metrics && this.#term && withOwnRanges(metrics, this.#term.account.state);
  }

  /** Polls the log at once if the shard has just lost its leader. */
  noteLeaders(): void {
    const wasLed = this.#wasLed;
    this.#wasLed = this.#isLed();
    if (!wasLed || this.#wasLed || !this.#standby.isRunning) return;
    this.#hurryUntilMs = this.#options.shared.runtime.monotonicMs() + HANDOVER.forMs;
    this.#loop.wake();
  }

  /** Whether the term is about to end by plan. New connections then go to another shard's APIs. */
  get isResigning(): boolean {
    return this.#isResigning;
  }

  /** Lets the APIs move their clients' state. Call it before `releaseClients`. */
  async handOverApis(): Promise<void> {
    await this.#term?.local.apis?.handOver();
  }

  /** Sends new clients elsewhere, and moves or ends the open connections. The term goes on. */
  releaseClients(): void {
    if (this.#term === undefined || this.#isResigning) return;
    this.#isResigning = true;
    this.#term.local.apis?.release();
    this.#options.members.announce();
  }

  /** Lets its clients leave. Then releases the log. */
  resign(): void {
    const [term, endTerm, { runtime }] = [this.#term, this.#endTerm, this.#options.shared];
    if (term === undefined || this.#resignedTerms.has(term)) return;
    this.#resignedTerms.add(term);
    void this.handOverApis().then(async () => {
      if (this.#term !== term || this.#isResigning) return;
      this.releaseClients();
      await awaitDeparture(runtime, () => (this.#term === term ? [term.local] : []));
      endTerm();
    });
  }

  /** Pauses or resumes the region, as the injected faults say. */
  applyPause(): void {
    if (this.#options.faults.isPaused) this.#term?.local.pause();
    else this.#term?.local.resume();
  }

  /** With a `failure` it drops the region as a crash would, without a flush. */
  async close(failure?: unknown): Promise<void> {
    this.#endTerm(failure);
    await this.#loop.stop();
    this.#options.home.close?.();
    await this.#standby.close();
  }

  #isLed(): boolean {
    const { members, origin, number } = this.#options;
    return members.leaseholderOf(origin, number) !== undefined;
  }

  #hasSuccessor(): boolean {
    const { members, shared, address, home } = this.#options;
    const peers = members.live().filter((node) => node.region === shared.region && node.address !== address);
    return home.follow !== undefined && peers.some((node) => !members.isLeaving(node.address));
  }

  async #campaign(): Promise<void> {
    const { shared, policy, members, origin, number } = this.#options;
    const { runtime } = shared;
    if (policy.shouldHold(number)) this.#storeState = 'held';
    else if (this.#storeState !== 'dropped' && policy.mayDrop(number)) await this.#drop();
    // A node connects to the log of a shard that it does not hold only when that shard has no leader.
    if (!this.isHeld && this.#isLed()) return;
    const leadership = await this.#poll();
    if (leadership === undefined) {
      const leader = members.leaderOf(origin, number);
      if (leader !== undefined && leader.address === this.#options.home.leader()) this.#isMisplaced = false;
      if (this.isHeld) this.#standby.start();
      return;
    }
    try {
      this.#storeState = 'held';
      this.#hasLostTerm = false;
      if (!this.#loop.isStopped) await this.#lead(leadership);
    } catch (error) {
      this.#isMisplaced ||= isMisplaced(error);
      if (this.#options.supervision === undefined) this.#judge(error, leadership);
      throw error;
    } finally {
      await leadership.log.close();
      await this.#standby.takeStore()?.close();
      this.#yieldUntilMs = runtime.monotonicMs() + YIELD_MS;
    }
  }

  async #poll(): Promise<Leadership | undefined> {
    const { home, shared, policy, members, origin, number, witness } = this.#options;
    const mayClaim = (vacantMs: number) => {
      const nowMs = shared.runtime.monotonicMs();
      const hasLeader = members.leaderOf(origin, number) !== undefined;
      // A new primary answers polls before it takes commits, and a slow poll may not fail at all.
      if (hasLeader && members.hasSwitchover()) return false;
      // After an outage of the log, the nodes' head starts begin anew.
      const reachedMs = nowMs - (this.#reachedSinceMs ?? nowMs) - (hasLeader ? RESUME_GRACE_MS : 0);
      if (nowMs < this.#yieldUntilMs || reachedMs < 0) return false;
      return policy.mayClaim(number, Math.min(vacantMs, reachedMs));
    };
    try {
      const leadership = await home.poll(mayClaim, witness);
      if (leadership !== undefined) this.#terms.begin(leadership);
      this.#reachedSinceMs ??= shared.runtime.monotonicMs();
      return leadership;
    } catch (error) {
      if (error instanceof AssertionError) this.#options.onFatal(error);
      this.#reachedSinceMs = undefined;
      throw error;
    }
  }

  async #drop(): Promise<void> {
    const { shared, root, dropStore } = this.#options;
    if (this.isHeld) shared.logger.info(`${this.#name}: other nodes hold it now; deleting the store`);
    this.#storeState = 'unknown';
    await this.#standby.close();
    await dropStore(`${root}/store`);
    this.#storeState = 'dropped';
  }

  /**
   * Handles the error that ended a term. A deposed leader may mistake its successor's writes for damage, so
   * damage counts only while the lease is held.
   */
  #judge(error: unknown, leadership: Leadership): void {
    const { shared, onFatal } = this.#options;
    if (!leadership.holdsLease()) {
      if (regionDamage(shared.region, error) !== undefined) throw new ClusterError('the lease has ended');
      return;
    }
    if (error instanceof AssertionError) onFatal(error);
    if (regionDamage(shared.region, error) === undefined) return;
    shared.logger.error(`${this.#name} stays down: ${reasonOf(error)}. Remove the region and add it again`);
    void this.#loop.stop();
  }

  async #lead(leadership: Leadership): Promise<void> {
    let endTerm = this.#endTerm;
    const ended = new Promise<unknown>((resolve) => {
      endTerm = resolve;
    });
    this.#endTerm = endTerm;
    leadership.log.limitRecent?.(this.#options.memory.recentBytesMax);
    void leadership.log.failed.then((reason) => {
      // A failed log holds no lease, so #judge would not count this as the node's own fault.
      if (reason instanceof AssertionError) this.#options.onFatal(reason);
      endTerm(reason);
    });
    await this.#standby.handOver();
    await this.#options.shared.disk.makeDirectory(this.#options.root, 'owner');
    const account = await this.#openAccount(leadership);
    this.#isMisplaced = false;
    void account.closed.then(endTerm);
    let offloading: Loop | undefined;
    try {
      await account.follow(this.#options.account);
      assert(!isOutdated(account.state), 'a shard logs the raised cluster version before it writes');
      this.#demandMembership(account);
      offloading = offload(this.#options.shared, this.#name, leadership);
      const shard = this.#createRegion(leadership, account, endTerm);
      const { local } = shard;
      // The region or the shard may leave the account before the node closes this one, even while it opens.
      await local.open().catch((error: unknown) => {
        this.#demandMembership(account);
        throw error;
      });
      this.#begin({ leadership, account: shard.directory, local, shard });
      leadership.log.resumeWithin?.(RESUME_MS);
      const failure = await ended;
      // The last flush still outlasts a switchover.
      leadership.log.resumeWithin?.(failure === undefined ? SWITCHOVER_MS : 0);
      this.#watch?.stop();
      this.#watch = undefined;
      // Report at once: the supervisor counts a region as running until its process has ended.
      this.#options.supervision?.onProblem(failure);
      this.#term = undefined;
      this.#isResigning = false;
      this.#options.members.announce();
      this.#hasLostTerm = failure !== undefined;
      if (failure === undefined) {
        // The last flush waits for appends that a failed log never makes durable, so abandon it then.
        const { region } = local;
        void leadership.log.failed.then(() => region?.abandon());
        await shard.drain();
        const isIdle = local.region !== undefined && !local.isAnswering && !local.apis?.hasCommands;
        // A successor has a store of its own, and its clients would wait for the flush of this one.
        await (isIdle && this.#hasSuccessor() ? local.kill() : local.close());
        return;
      }
      await local.kill().catch(() => undefined);
      throw failure;
    } finally {
      // An upload that hangs must not delay the next term, which fences its commit.
      void offloading?.stop();
      await account.close();
    }
  }

  #demandMembership({ state }: Directory): void {
    const { shared, origin } = this.#options;
    if (findRegion(state, shared.region)?.origin !== origin)
      throw new ClusterError('the region has left the account');
    if (!hasShard(state, this.log)) throw new ClusterError('the shard has been removed');
  }

  #begin(term: ShardTerm): void {
    const { shared, members, supervision } = this.#options;
    assert(this.#term === undefined, 'a node leads a shard in one term at a time');
    assert(!this.#standby.isRunning, 'the standby has handed over its store before a term begins');
    const admitIfServing = () => {
      const { state } = term.account;
      const isBehind =
        findRegion(state, shared.region)?.phase !== undefined || state.wiped?.includes(shared.region);
      if (!term.local.isServing && !isBehind) term.local.admit();
    };
    this.#term = term;
    this.#beganAtMs = shared.runtime.monotonicMs();
    if (supervision !== undefined) {
      members.announce();
      supervision.onTerm(term.local);
      return;
    }
    this.#watch = this.#watchLease(term);
    admitIfServing();
    term.account.onChange(admitIfServing);
    if (this.#options.faults.isPaused) term.local.pause();
    members.announce();
    shared.logger.info(`${this.#name}: this node leads in term ${term.leadership.term}`);
  }

  #watchLease({ leadership, account, local }: ShardTerm): LeaseWatch {
    const { shared, members, faults, origin, number, address } = this.#options;
    const { log } = leadership;
    return new LeaseWatch({
      runtime: shared.runtime,
      holdsLease: () => leadership.holdsLease(),
      // A shutdown tells only some of its sessions that it is planned. The others fail, or only wait.
      isSwitching: () =>
        log.isSwitching === true ||
        ((log.isResuming === true || !leadership.holdsLease()) && members.hasSwitchover()),
      isDeposed: () => members.leaderOf(origin, number)?.address !== address,
      isOutdated: () => account.state.revision < this.#options.account.state.revision,
      onChange: () => {
        const [level, news] = OUTAGE_NEWS[this.outage ?? 'none'];
        shared.logger[level](`${this.#name}: ${news}`);
        members.announce();
      },
      onStall: (isStalled) => (isStalled || faults.isPaused ? local.region?.pause() : local.region?.resume()),
      endTerm: this.#endTerm,
    });
  }

  async #openAccount({ log, identity }: Leadership): Promise<DirectoryReplica> {
    const { shared, supervision, account, number } = this.#options;
    // A supervised node ends with the directory, so it never restarts from a copy.
    if (supervision !== undefined) return new DirectoryReplica(createMemoryLog(shared), account.state);
    let state = await readableAccount(log);
    if (state === undefined) {
      // A second log under the same origin would number its writes from 1 again.
      await this.#options.bind(identity);
      state = account.state;
      await logAccount(log, state);
    }
    return new DirectoryReplica(log, state, (...change) => concernsShard(number, ...change));
  }

  #createRegion(leadership: Leadership, account: Directory, onFatal: (reason: unknown) => void): ShardRegion {
    const { shared, number, address, root, members, writeLease, openStore, memory, supervision } =
      this.#options;
    const paths = { root, log: `${root}/log`, store: `${root}/store`, data: this.#options.data };
    const mayWrite = () => {
      const { multipleWriteRegions, regions, revision } = shard.directory.state;
      return multipleWriteRegions || regions[0]?.name !== shared.region || writeLease.isHeld(revision);
    };
    const shard: ShardRegion = new ShardRegion({
      ...shared,
      runtime: this.#options.faults.runtime,
      // Without the lease, demote errors to debug: the shard reports the end of a term in one line.
      logger: {
        ...shared.logger,
        error: (...entry) => shared.logger[leadership.holdsLease() ? 'error' : 'debug'](...entry),
      },
      shard: number,
      mayGrow: supervision === undefined,
      transport: this.#options.transport,
      // A supervisor starts all shards of a region together, and names only a node's own peers.
      isServed: (other) =>
        supervision !== undefined ||
        account.state.regions.every(({ origin }) => members.leaseholderOf(origin, other)),
      lease: {
        isHeld: () => leadership.holdsLease(),
        isResuming: () => leadership.log.isResuming === true,
        extraMs: this.#options.extraMs,
      },
      offloader: leadership.offloader,
      directory: account,
      cacheShares: shared.cacheShares ?? (() => this.#options.policy.heldCount()),
      dirtyBytesMax: memory.dirtyBytesMax,
      paths,
      onFatal,
      leases: {
        demandWrite() {
          if (!mayWrite())
            throw new DatabaseError('ServiceUnavailable', 'The write region cannot renew its lease.');
        },
        mayVouch: () => leadership.holdsLease() && mayWrite(),
      },
      media: {
        log: lend(leadership),
        blobs: leadership.blobs,
        watchSpace: leadership.watchSpace,
        openStore: async () => this.#standby.takeStore() ?? openStore(paths.store, memory.store),
      },
      listenAddresses: shardAddresses(address, number),
      addressesOf: (region) => {
        const leader = members.leaderOf(findRegion(account.state, region)?.origin, number);
        return leader && shardAddresses(leader.address, number);
      },
    });
    return shard;
  }
}

function shardAddresses(node: string, shard: number): RegionAddresses {
  return { replication: `${node}/replication/${shard}`, forwarding: `${node}/forwarding/${shard}` };
}
