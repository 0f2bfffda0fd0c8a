/**
 * Manages an account's regions from the *coordinator*, the node that leads the account's directory.
 *
 * The management API and the failover logic see regions through the `Deployment` interface. In a cluster, a
 * region is a set of nodes, and each of its *shards* (groups of partitions) has its own leader. So
 * `readings` asks every shard's leader, and combines the answers.
 *
 * It also supplies the two waits of a change of regions. `admit` waits until a region has caught up, and
 * `awaitFence` until a former write region can no longer write. A shard can fail over alone, so an account
 * with several has a further `ClusterDeployment` for each, whose `whole` is the account's.
 */

import {
  type Directory,
  findRegion,
  type ReplicatedEntries,
  shardDirectory,
  shardLogOf,
  shardNumbers,
} from '../account/index.ts';
import {
  type BackupRequest,
  type Deployment,
  type Growth,
  type ItemLoad,
  type LoadOutcome,
  type RegionMetrics,
  type RegionStatus,
  SeedingWatch,
  type WriteCount,
} from '../api/management/index.ts';
import { assert, type Logger } from '../base/index.ts';
import {
  AutomaticFailover,
  DeciderWatch,
  RegionChanges,
  type RegionHosts,
  waitAtMost,
} from '../deployment/index.ts';
import { DatabaseError } from '../errors/index.ts';
import {
  type LedgerMode,
  type ListenerCounts,
  type RecordedCosts,
  ReplicationLags,
  type RunningOperation,
  type SlowOperation,
} from '../monitor/index.ts';
import { type AdmissionOptions, awaitAdmission } from '../region/index.ts';
import { waitUntil } from '../runtime/index.ts';
import { problemReporter, reasonOf } from './cluster-error.ts';
import type { ClusterFaults } from './control/cluster-faults.ts';
import { type ReadingsOptions, RegionReadings } from './control/region-readings.ts';
import { streamOf } from './logs/log-home.ts';
import { Loop } from './loop.ts';
import { RELAY_TIMEOUT_MS } from './routing/pending-calls.ts';

export interface ClusterDeploymentOptions extends ReadingsOptions {
  readonly logger: Logger;
  readonly faults: ClusterFaults;
  readonly growth?: Growth | undefined;
  /** Whether the log of this stream has ever been opened. */
  readonly isBound?: ((stream: string) => boolean) | undefined;
  /** See RegionChangesOptions. */
  readonly placesMax?: number | undefined;
  /** The shards of a region run and end together, so none fails over alone. */
  readonly failsOverWhole?: boolean;
  /** Set for the deployment of one shard, whose `directory` is its view of the account in `whole`. */
  readonly shard?: number;
  readonly whole?: ClusterDeployment;
}

const POLL_MS = 50;
const LOAD_TIMEOUT_MS = 30_000;
const HANDOVER_POLL_MS = 1_000;

/** The regions of a cluster, as the coordinator manages them during one term. */
export class ClusterDeployment implements Deployment {
  readonly directory: Directory;
  readonly changes: RegionChanges;
  readonly shards: ClusterDeployment[] = [];
  readonly growth: Growth | undefined;
  readonly faults: ClusterFaults;
  readonly lags: ReplicationLags;
  readonly seeding: SeedingWatch;
  protected readonly readings: RegionReadings;
  readonly #options: ClusterDeploymentOptions;
  readonly #failover: AutomaticFailover;
  readonly #deciders: DeciderWatch;
  readonly #shardChanges: RegionChanges[] = [];
  #handovers: Loop | undefined;
  #isResumed = false;
  #isStopped = false;

  constructor(options: ClusterDeploymentOptions) {
    this.#options = options;
    this.readings = new RegionReadings(options);
    this.directory = options.directory;
    this.faults = options.faults;
    this.growth = options.growth;
    this.lags = options.whole?.lags ?? new ReplicationLags(options.runtime);
    this.seeding = new SeedingWatch(this.directory, (region) => this.readings.ask(region, 'fill'));
    this.#followShards();
    if (options.whole === undefined) this.directory.onChange(() => this.#followShards());
    this.changes = new RegionChanges({
      ...options,
      observer: this,
      shards: this.#shardChanges,
      hosts: { ...this.hosts(), status: (region) => this.status(region) },
    });
    this.#deciders = new DeciderWatch({
      ...options,
      silences: (region) => this.readings.silences(region),
      reinstate: (region) => this.changes.reinstate(region),
    });
    this.#failover = new AutomaticFailover({
      ...options,
      status: (region) => (options.failsOverWhole ? this.status(region) : this.readings.anyStatus(region)),
      metrics: (region) => this.metrics(region),
      replace: (region, isLost) =>
        this.#scopeOfLoss(region).changes.takeOffline(
          region,
          async () => (await isLost()) && this.#isLostAlone(region),
        ),
    });
  }

  get regions(): readonly string[] {
    return this.directory.state.regions.map(({ name }) => name);
  }

  /** The constructor calls this, so an override may use its own fields only inside the functions. */
  protected hosts(): Omit<RegionHosts, 'status'> {
    return {
      // As on one machine, bringing a region online also restarts it after the `kill` fault.
      join: (region) =>
        this.#options.whole === undefined && this.faults.isKilled(region)
          ? this.start(region)
          : waitAtMost(
              this.#options.runtime,
              admit(this.#options, this.readings, region, () => this.#isStopped),
            ),
      fence: (region) => this.readings.awaitFence(region),
      // Nodes follow the account: they open new logs for a new origin, and stop when their region is gone.
      clear: async () => undefined,
      dismiss: (region) => this.faults.forget(region),
      isUnused: (region) => {
        const { state } = this.directory;
        const origin = findRegion(state, region)?.origin ?? 0;
        return shardNumbers(state).every(
          (shard) => this.#options.isBound?.(streamOf(origin, shardLogOf(state, shard))) === false,
        );
      },
    };
  }

  protected watchWriteRegion(): void {
    this.#failover.start();
    if (this.#options.whole === undefined) this.#deciders.start();
  }

  /** Continues the changes that the previous coordinator left unfinished. */
  resume(): void {
    this.#isResumed = true;
    this.watchWriteRegion();
    const { runtime, logger, whole, shard } = this.#options;
    for (const one of this.shards) one.resume();
    if (whole !== undefined) {
      // Taking a read region offline also moves the shards that had failed over to it.
      const finish = async () => whole.directory.state.handover ?? this.changes.resumeHandover();
      this.#handovers = new Loop(
        runtime,
        HANDOVER_POLL_MS,
        finish,
        problemReporter(logger, `shard ${shard}`),
      );
    }
    const changes = whole === undefined ? [this.changes.resume()] : [];
    for (const work of [
      ...changes,
      ...this.regions.map((region) => admit(this.#options, this.readings, region, () => this.#isStopped)),
    ]) {
      work.catch((error: unknown) => {
        if (!this.#isStopped) this.#options.logger.warn(`coordinator: ${reasonOf(error)}`);
      });
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.changes.stop();
    this.#failover.stop();
    this.#deciders.stop();
    void this.#handovers?.stop();
    for (const shard of this.shards) shard.stop();
  }

  kill(region: string): Promise<void> {
    return this.faults.kill(region);
  }

  async start(region: string): Promise<void> {
    const { runtime } = this.#options;
    await this.faults.start(region);
    let isWaiting = true;
    const serve = async () => {
      await admit(this.#options, this.readings, region, () => this.#isStopped);
      const isOver = async () => !isWaiting || (await this.status(region))?.isServing === true;
      await waitUntil(runtime, isOver, { pollMs: POLL_MS });
    };
    await waitAtMost(runtime, serve()).finally(() => {
      isWaiting = false;
    });
  }

  /** The region's nodes erase its logs, and open new ones for its new origin. */
  async wipe(region: string): Promise<void> {
    if (!this.faults.isKilled(region))
      throw new DatabaseError('Conflict', `The region '${region}' is running; kill it before you wipe it.`);
    await this.directory.execute({ kind: 'markWiped', region, isWiped: true });
    await this.directory.execute({ kind: 'renewOrigin', region });
  }

  async collect(region: string): Promise<void> {
    const outcomes = await this.readings.ask(region, 'collect', RELAY_TIMEOUT_MS);
    if (!outcomes.every(Boolean))
      throw new DatabaseError('Conflict', `The region '${region}' is not running.`);
  }

  status(region: string): Promise<RegionStatus | undefined> {
    return this.readings.status(region);
  }

  metrics(region: string): Promise<RegionMetrics | undefined> {
    return this.readings.metrics(region);
  }

  backup(region: string, request: BackupRequest): Promise<Buffer | undefined> {
    return this.readings.backup(region, request);
  }

  async hasRevision(region: string, revision: number): Promise<boolean> {
    const { peers } = this.#options;
    return !(
      await this.readings.gather(region, (address) => peers.call(address, 'hasRevision', revision))
    ).includes(false);
  }

  takeCounts(region: string): Promise<ListenerCounts[]> {
    return this.readings.gather(region, (address) =>
      this.#options.peers.call(address, 'takeCounts', undefined),
    );
  }

  runningOperations(region: string): Promise<readonly RunningOperation[]> {
    const { peers } = this.#options;
    return this.readings.gather(region, (address) => peers.call(address, 'runningOperations', undefined));
  }

  async cancelOperation(region: string, id: string): Promise<boolean> {
    const ask = (address: string) => this.#options.peers.call(address, 'cancelOperation', id);
    return (await this.readings.gather<boolean>(region, ask)).includes(true);
  }

  slowOperations(region: string): Promise<readonly SlowOperation[]> {
    return this.readings.gather(region, (address) =>
      this.#options.peers.call(address, 'slowOperations', undefined),
    );
  }

  costs(region: string, mode: LedgerMode): Promise<(RecordedCosts | undefined)[]> {
    const { peers } = this.#options;
    return this.readings.gather(region, (address) =>
      peers.call(address, 'costs', mode).catch(() => undefined),
    );
  }

  countUnreplicated(region: string, replicated: ReplicatedEntries): Promise<WriteCount | undefined> {
    return this.readings.countUnreplicated(region, replicated);
  }

  /** The leader of the first shard routes the items. */
  async load(region: string, load: ItemLoad): Promise<LoadOutcome | undefined> {
    const leader = this.readings.leaderOf(region, 0);
    return (
      leader && this.#options.peers.call(leader.address, 'load', load, LOAD_TIMEOUT_MS).catch(() => undefined)
    );
  }

  /** A damaged shard is reported by its node's log. */
  damage(_region: string): string | undefined {
    return undefined;
  }

  /** Gives each of the account's shards a deployment. */
  #followShards(): void {
    const count = this.#options.failsOverWhole ? 0 : (this.directory.state.shards?.length ?? 0);
    if (this.#isStopped) return;
    for (const retired of this.shards.splice(count)) retired.stop();
    this.#shardChanges.splice(count);
    assert(this.#shardChanges.length === this.shards.length, 'each shard has its own changes of regions');
    for (let shard = this.shards.length; shard < count; shard++) {
      const directory = shardDirectory(this.directory, shard);
      const added = new ClusterDeployment({ ...this.#options, shard, whole: this, directory });
      this.shards.push(added);
      this.#shardChanges.push(added.changes);
      if (this.#isResumed) added.resume();
    }
  }

  /**
   * The deployment that takes the region offline: the whole account, if a read region loses its last shard.
   */
  #scopeOfLoss(region: string): ClusterDeployment {
    const { whole } = this.#options;
    if (whole === undefined || whole.regions[0] === region) return this;
    const isOut = ({ directory }: ClusterDeployment) =>
      findRegion(directory.state, region)?.phase !== undefined;
    return whole.shards.every((shard) => shard === this || isOut(shard)) ? whole : this;
  }

  /**
   * Whether this shard must fail over by itself. If the account's whole write region or a whole home is lost,
   * the account does it.
   */
  async #isLostAlone(region: string): Promise<boolean> {
    const { whole } = this.#options;
    if (whole === undefined) return true;
    const isWatched = whole.regions[0] === region || whole.directory.state.multipleWriteRegions;
    return !isWatched || (await whole.#failover.lostWriter()) !== region;
  }
}

/** Admits a region once it has caught up. Only one that is joining or was wiped has to wait. */
async function admit(
  options: ClusterDeploymentOptions,
  readings: RegionReadings,
  region: string,
  isStopped: () => boolean,
): Promise<void> {
  const { whole, directory, faults } = options;
  if (whole !== undefined && findRegion(whole.directory.state, region)?.phase !== undefined) return;
  const recordOf = (name: string) => findRegion(directory.state, name);
  const isWiped = (name: string) => directory.state.wiped?.includes(name) === true;
  const isBehind = (name: string) => recordOf(name)?.phase === 'joining' || isWiped(name);
  // A wiped region catches up as a whole, once it is started.
  if (isWiped(region) && (whole !== undefined || faults.isKilled(region))) return;
  const admission: AdmissionOptions = {
    ...options,
    marks: {
      get: async (name) => (isBehind(name) ? undefined : recordOf(name)?.origin),
      set: async () => undefined,
    },
    latest: (name) => readings.latestStatus(name),
    ask: (name) => readings.status(name),
  };
  readings.forgetStatus(region);
  const origin = recordOf(region)?.origin;
  const isSame = () => !isStopped() && recordOf(region)?.origin === origin;
  await awaitAdmission(admission, region, () => isSame() && isBehind(region));
  if (isSame() && isWiped(region) && !faults.isKilled(region))
    await directory.execute({ kind: 'markWiped', region, isWiped: false });
}
