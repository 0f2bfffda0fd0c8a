/**
 * Follows a shard's log on a node that does not lead the shard, so that a takeover replays only the last
 * moments.
 *
 * Each step reads the new entries, applies them to the node's own store and flushes. The standby serves
 * nothing. When the log has a new state of the account, it opens its partitions again, as a restart would.
 *
 * Every few seconds it also calls the leader. It says how far it has come, so that the leader does not trim
 * entries that it still needs. And it fetches the leader's garbage collection *horizons*, the writes that all
 * regions are known to have, because collection is not logged.
 */
import {
  type AccountState,
  DIRECTORY_PARTITION,
  DirectoryReplica,
  shardCountOf,
  shardState,
} from '../account/index.ts';
import type { Logger } from '../base/index.ts';
import { HybridClock, type Origin, VersionVector } from '../causality/index.ts';
import { openPartitions } from '../engine/index.ts';
import type { Lsn, PartitionNumber, StandbyLog } from '../log/index.ts';
import {
  CheckpointCatalog,
  extendChangeIndex,
  type FlushablePartition,
  indexedLsn,
  PartitionHost,
  type PartitionReader,
  SpaceReclaimer,
} from '../partition/index.ts';
import { INTERPRETERS, type Region, Scrubber, type StandbyProgress } from '../region/index.ts';
import { CooperativeScheduler, type Runtime } from '../runtime/index.ts';
import { type Store, StoreFailedError } from '../store/index.ts';
import { problemReporter } from './cluster-error.ts';
import { Loop } from './loop.ts';
import type { NodeMemory } from './node-memory.ts';
import { readableAccount } from './release-gate.ts';

/** How far the leader had garbage-collected a partition when its log ended at `lsn`. */
export interface CollectedHorizon {
  readonly partition: PartitionNumber;
  readonly lsn: Lsn;
  /** The membership epoch. */
  readonly epoch: number;
  readonly vector: readonly (readonly [Origin, number])[];
}

export interface StandbyOptions {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly origin: Origin;
  readonly shard: number;
  readonly follow: () => StandbyLog;
  readonly memory: NodeMemory;
  readonly openStore: () => Promise<Store>;
  readonly leaderHorizons: () => Promise<readonly CollectedHorizon[]>;
  /** Asks the leader to keep the log that follows these positions. */
  readonly holdLog: (applied: StandbyProgress['applied']) => Promise<void>;
}

/** The open partitions, for one revision of the account. */
interface Views {
  readonly reclaimer: SpaceReclaimer;
  readonly host: PartitionHost;
  readonly store: Store;
  readonly account: AccountState;
  readonly accountLsn: Lsn;
}

const FOLLOW_MS = 400;
/** The pause after a step that found nothing new. */
const IDLE_FOLLOW_MS = 1_000;
const WARM_STEP_MS = 3_000;
const CALL_LEADER_MS = 5_000;
const DIRTY_BYTES_MAX = 32 << 20;

export class Standby {
  /** Whether the last step applied the log so quickly that little can have been added since. */
  isWarm = false;
  readonly #options: StandbyOptions;
  readonly #log: StandbyLog;
  readonly #loop: Loop;
  readonly #leaderLoop: Loop;
  #store: Store | undefined;
  #scrubber: Scrubber | undefined;
  #views: Views | undefined;
  #advancing: PartitionHost | undefined;
  #failure: unknown;
  #isIdle = false;
  #horizons: readonly CollectedHorizon[] = [];
  #applied: StandbyProgress['applied'] = [];

  constructor(options: StandbyOptions) {
    const { runtime, logger, leaderHorizons, holdLog } = options;
    this.#options = options;
    this.#log = options.follow();
    this.#log.limitRecent(options.memory.recentBytesMax);
    const pauseMs = () => (this.isWarm && this.#isIdle ? IDLE_FOLLOW_MS : FOLLOW_MS);
    this.#loop = new Loop(runtime, pauseMs, () => this.#step(), problemReporter(logger, 'standby'));
    const callLeader = async () => {
      if (this.#horizons.length === 0) this.#horizons = await leaderHorizons();
      await holdLog(this.#applied);
    };
    this.#leaderLoop = new Loop(runtime, CALL_LEADER_MS, callLeader, () => undefined);
  }

  /** Hands over the open store, if there is one. */
  async stop(): Promise<Store | undefined> {
    void this.#leaderLoop.stop();
    // Closing the log interrupts a long replay, and abandoning the host interrupts the work after it.
    await Promise.all([this.#loop.stop(), this.#log.close(), this.#advancing?.abandon()]);
    await this.#closeViews();
    this.#scrubber?.stop();
    return this.#store;
  }

  async #step(): Promise<void> {
    // The shard reports an unreachable log.
    await this.#log.refresh().catch(() => undefined);
    const { runtime } = this.#options;
    const startMs = runtime.monotonicMs();
    try {
      if (this.#failure !== undefined) throw this.#failure;
      const isOutdated = this.#views?.accountLsn !== this.#log.tail(DIRECTORY_PARTITION);
      if (isOutdated || this.#views?.host.repairs.isDue) await this.#openViews();
      this.#advancing = this.#views?.host;
      if (this.#views !== undefined && !this.#loop.isStopped) await this.#advance(this.#views);
      this.isWarm =
        this.#views?.host.repairs.failedRanges.length === 0 && runtime.monotonicMs() - startMs < WARM_STEP_MS;
    } catch (error) {
      this.isWarm = false;
      await this.#closeViews();
      if (error instanceof StoreFailedError) {
        this.#scrubber?.stop();
        this.#scrubber = undefined;
        await this.#store?.close();
        this.#store = undefined;
      }
      throw error;
    }
  }

  /** Opens the partitions as a restart would, which covers splits, new policies and rollbacks. */
  async #openViews(): Promise<void> {
    const { runtime, logger, origin, openStore, memory } = this.#options;
    const log = this.#log;
    await this.#closeViews();
    const logged = await readableAccount(log);
    // The last entry of a retired shard's log is an account without it.
    if (logged === undefined || this.#options.shard >= shardCountOf(logged)) return;
    const account = shardState(logged, this.#options.shard);
    this.#store ??= await openStore();
    const warn = (line: string) => logger.warn(`standby: ${line}`);
    const onError = (error: unknown) => warn(`a scrub has ended early: ${error}`);
    this.#scrubber ??= new Scrubber({ runtime, store: this.#store.files, onError });
    const blobs = log.blobs('.checkpoint');
    // The leader reports and replaces a damaged checkpoint.
    const checkpoints = blobs && new CheckpointCatalog(blobs, undefined, runtime.compression);
    await checkpoints?.load();
    const host = new PartitionHost({
      cacheBytesMax: memory.standbyCacheBytes,
      dirtyBytesMax: () => Math.min(DIRTY_BYTES_MAX, memory.dirtyBytesMax()),
      runtime,
      log,
      checkpoints,
      store: this.#store,
      clock: new HybridClock(runtime),
      interpreters: INTERPRETERS,
      fencing: () => account.fencing,
      endsByEntry: () => account.consistency.level === 'Strong',
      mayExpire: () => false,
      warn,
      onFailed: (reason) => {
        if (this.#views?.host === host) this.#failure = reason;
      },
    });
    const reclaimer = new SpaceReclaimer({ host, store: this.#store });
    this.#views = { host, reclaimer, store: this.#store, account, accountLsn: log.tail(DIRECTORY_PARTITION) };
    await openPartitions(host, origin, new DirectoryReplica(log, account));
  }

  async #advance(views: Views): Promise<void> {
    const { host, store } = views;
    const partitions = host.undamaged();
    for (const partition of partitions) await partition.recover(async () => host.backpressure());
    await this.#collect(views);
    views.reclaimer.tick().catch((error: unknown) => {
      if (this.#views === views) this.#failure = error;
    });
    const unindexed = partitions.filter(({ number, applied }) => indexedLsn(store, number) < applied.lsn);
    this.#isIdle = unindexed.length === 0;
    // Without `drain` the flush would get only idle time, of which a node that relays clients has little.
    if (!this.#isIdle)
      await Promise.all([...unindexed.map((partition) => host.flush(partition)), host.drain()]);
    for (const partition of unindexed) await this.#index(store, partition);
    this.#applied = partitions.map(({ number }) => [number, indexedLsn(store, number)]);
  }

  /**
   * Extends the store's change index. If it ended before the start of the trimmed log, the store would need a
   * reload.
   */
  async #index(store: Store, partition: FlushablePartition): Promise<void> {
    const { runtime, origin } = this.#options;
    const stable = partition.stored.horizon.knownOf(origin) ?? new VersionVector();
    const turn = new CooperativeScheduler(runtime).begin();
    const snapshot = store.snapshot();
    await extendChangeIndex({
      store,
      partition,
      log: partition.history.log,
      snapshot,
      stable,
      turn,
      last: partition.stored.position.lsn,
    }).finally(() => snapshot.close());
  }

  async #collect({ host, account }: Views): Promise<void> {
    const horizons = this.#horizons.filter(({ epoch }) => epoch === account.epoch);
    if (horizons.some(({ partition, lsn }) => (host.get(partition)?.tail() ?? lsn) < lsn)) return;
    this.#horizons = [];
    if (horizons.length === 0) return;
    const vectors = new Map(horizons.map(({ partition, vector }) => [partition, vector]));
    const stableIn = ({ number }: PartitionReader) => new VersionVector(vectors.get(number));
    await host.collect(
      stableIn,
      () => false,
      () => account.regions.map(({ origin }) => origin),
    );
  }

  async #closeViews(): Promise<void> {
    const host = this.#views?.host;
    this.#views = undefined;
    this.#advancing = undefined;
    this.#failure = undefined;
    await host?.abandon();
  }
}

/** The leader's garbage collection horizons, which it tells its standbys because collection is not logged. */
export function collectedHorizons({ partitions, engine }: Region): CollectedHorizon[] {
  const { epoch, regions } = engine.account;
  return [...partitions.numbers()].flatMap((number) => {
    const partition = partitions.get(number);
    const known = regions.map(({ origin }) => partition?.knownOf(origin));
    if (partition === undefined || known[0] === undefined || known.includes(undefined)) return [];
    return [{ partition: number, lsn: partition.tail(), epoch, vector: [...known[0].entries()] }];
  });
}
