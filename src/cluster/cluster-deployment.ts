/**
 * Manages an account's regions from the *coordinator*, the node that leads the account's directory.
 *
 * The management API and the failover logic see regions through the `Deployment` interface. In a cluster, a
 * region is a set of nodes, and each of its *shards* (groups of partitions) has its own leader. So this class
 * asks every shard's leader for status, metrics or backups, and combines the answers.
 *
 * It also supplies the two waits of a change of regions. `#admit` waits until a region has caught up, and
 * `#fence` until a former write region can no longer write. A shard can fail over alone, so an account with
 * several has a further `ClusterDeployment` for each, whose `whole` is the account's.
 */
import { type Directory, findRegion, shardDirectory, shardLogOf, shardNumbers } from '../account/index.ts';
import {
  type BackupRequest,
  type Deployment,
  type Growth,
  type ItemLoad,
  type LoadOutcome,
  type RegionMetrics,
  type RegionStatus,
  SeedingWatch,
} from '../api/management/index.ts';
import type { Logger } from '../base/index.ts';
import {
  AutomaticFailover,
  combineStatus,
  MetricsSum,
  RegionChanges,
  type RegionHosts,
  SeedingSum,
  ShardBackup,
  waitAtMost,
  withOrderedRanges,
} from '../deployment/index.ts';
import { DatabaseError } from '../errors/index.ts';
import type { ListenerCounts, RecordedCosts, SlowOperation } from '../monitor/index.ts';
import { type AdmissionOptions, awaitAdmission } from '../region/index.ts';
import { type Runtime, sleep } from '../runtime/index.ts';
import { problemReporter, reasonOf } from './cluster-error.ts';
import type { ClusterFaults } from './control/cluster-faults.ts';
import { streamOf } from './logs/log-home.ts';
import { Loop } from './loop.ts';
import type { LiveMembers } from './members.ts';
import type { Member } from './membership/member.ts';
import type { Peers } from './peers.ts';
import { RELAY_TIMEOUT_MS } from './routing/client-router.ts';
import { WRITE_FENCE_MS } from './write-lease.ts';

export interface ClusterDeploymentOptions {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly directory: Directory;
  readonly members: LiveMembers;
  readonly peers: Peers;
  readonly faults: ClusterFaults;
  /** The latest moment at which a node of the region may have been granted the write lease. */
  readonly grantedAtMs: (region: string) => number;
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
  readonly seeding: SeedingWatch;
  readonly #options: ClusterDeploymentOptions;
  readonly #failover: AutomaticFailover;
  readonly #latest = new Map<string, RegionStatus | undefined>();
  readonly #metrics = new Map<string, MetricsSum>();
  readonly #copies = new Map<string, SeedingSum>();
  readonly #backup = new ShardBackup();
  readonly #shardChanges: RegionChanges[] = [];
  #handovers: Loop | undefined;
  #isResumed = false;
  #isStopped = false;

  constructor(options: ClusterDeploymentOptions) {
    this.#options = options;
    this.directory = options.directory;
    this.faults = options.faults;
    this.growth = options.growth;
    this.seeding = new SeedingWatch(this.directory, (region) => this.#ask(region, 'fill'));
    this.#followShards();
    if (options.whole === undefined) this.directory.onChange(() => this.#followShards());
    this.changes = new RegionChanges({
      ...options,
      observer: this,
      shards: this.#shardChanges,
      hosts: { ...this.hosts(), status: (region) => this.status(region) },
    });
    this.#failover = new AutomaticFailover({
      ...options,
      status: (region) => (options.failsOverWhole ? this.status(region) : this.#anyStatus(region)),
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
          : waitAtMost(this.#options.runtime, this.#admit(region)),
      fence: (region) => this.#fence(region),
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
  }

  /** For `awaitAdmission`: requests the region's status, and returns the previous one without waiting. */
  protected latestStatus(region: string): RegionStatus | undefined {
    void this.status(region);
    return this.#latest.get(region);
  }

  /** Call it when the region's processes have ended: the counters of their successors start from zero. */
  protected forgetReadings(region: string): void {
    this.#latest.delete(region);
    this.#metrics.delete(region);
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
    for (const work of [...changes, ...this.regions.map((region) => this.#admit(region))]) {
      work.catch((error: unknown) => {
        if (!this.#isStopped) this.#options.logger.warn(`coordinator: ${reasonOf(error)}`);
      });
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.changes.stop();
    this.#failover.stop();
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
      await this.#admit(region);
      while (isWaiting && !(await this.status(region))?.isServing) await sleep(runtime, POLL_MS);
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
    const outcomes = await this.#ask(region, 'collect', RELAY_TIMEOUT_MS);
    if (!outcomes.every(Boolean))
      throw new DatabaseError('Conflict', `The region '${region}' is not running.`);
  }

  async status(region: string): Promise<RegionStatus | undefined> {
    const shards = await this.#ask(region, 'status');
    const copies = this.#copies.get(region) ?? new SeedingSum();
    this.#copies.set(region, copies);
    const seeding = copies.update(shards);
    const sum = combineStatus(shards);
    const status = sum?.storage === undefined ? sum : { ...sum, storage: { ...sum.storage, seeding } };
    this.#latest.set(region, status);
    return status;
  }

  async hasRevision(region: string, revision: number): Promise<boolean> {
    const { peers } = this.#options;
    return !(await this.#gather(region, (address) => peers.call(address, 'hasRevision', revision))).includes(
      false,
    );
  }

  async metrics(region: string): Promise<RegionMetrics | undefined> {
    const sum = this.#metrics.get(region) ?? new MetricsSum();
    this.#metrics.set(region, sum);
    const total = sum.update(await this.#ask(region, 'metrics'), this.#options.runtime.nowMs());
    return total && withOrderedRanges(total, this.directory.state);
  }

  takeUnserved(region: string): Promise<ListenerCounts[]> {
    return this.#gather(region, (address) => this.#options.peers.call(address, 'takeUnserved', true));
  }

  slowOperations(region: string): Promise<readonly SlowOperation[]> {
    return this.#gather(region, (address) => this.#options.peers.call(address, 'slowOperations', undefined));
  }

  costs(region: string, mode: 'read' | 'reset'): Promise<(RecordedCosts | undefined)[]> {
    const { peers } = this.#options;
    return this.#gather(region, (address) => peers.call(address, 'costs', mode).catch(() => undefined));
  }

  /** The answers of the region's live nodes. A node that fails adds nothing. */
  async #gather<T>(region: string, ask: (address: string) => Promise<T | T[]>): Promise<T[]> {
    const nodes = this.#options.members.live().filter((member) => member.region === region);
    const answers = await Promise.all(nodes.map(({ address }) => ask(address).catch((): T[] => [])));
    return answers.flat() as T[];
  }

  async backup(region: string, request: BackupRequest): Promise<Buffer | undefined> {
    return this.#backup.serve(request, shardNumbers(this.directory.state), async (shard) => {
      const leader = this.#leaderOf(region, shard);
      return (
        leader &&
        this.#options.peers
          .call(leader.address, 'backup', { shard, request }, RELAY_TIMEOUT_MS)
          .catch(() => undefined)
      );
    });
  }

  /** The leader of the first shard routes the items. */
  async load(region: string, load: ItemLoad): Promise<LoadOutcome | undefined> {
    const leader = this.#leaderOf(region, 0);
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
    for (let shard = this.shards.length; shard < count; shard++) {
      const directory = shardDirectory(this.directory, shard);
      const added = new ClusterDeployment({ ...this.#options, shard, whole: this, directory });
      this.shards.push(added);
      this.#shardChanges.push(added.changes);
      if (this.#isResumed) added.resume();
    }
  }

  #leaderOf(region: string, shard: number): Member | undefined {
    return this.#options.members.leaderOf(findRegion(this.directory.state, region)?.origin, shard);
  }

  async #ask<N extends 'status' | 'metrics' | 'fill' | 'collect'>(
    region: string,
    name: N,
    timeoutMs?: number,
  ) {
    const { peers, shard: only } = this.#options;
    const answers = (only === undefined ? shardNumbers(this.directory.state) : [only]).map((shard) => {
      const leader = this.#leaderOf(region, shard);
      return leader && peers.call(leader.address, name, shard, timeoutMs).catch(() => undefined);
    });
    return Promise.all(answers);
  }

  /** The status of any shard that the region serves: a region is not lost while it serves one. */
  async #anyStatus(region: string): Promise<RegionStatus | undefined> {
    const { state } = this.directory;
    const origin = findRegion(state, region)?.origin ?? 0;
    const all = await this.#ask(region, 'status');
    return all.find(
      (status, shard) => status?.isServing && state.shards?.[shard]?.phases[origin] === undefined,
    );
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
   * Whether this shard must fail over by itself. If the account's whole write region is lost, the account
   * does it.
   */
  async #isLostAlone(region: string): Promise<boolean> {
    const { whole } = this.#options;
    return whole?.regions[0] !== region || (await whole.#failover.lostWriter()) !== region;
  }

  /** Admits a region once it has caught up. Only one that is joining or was wiped has to wait. */
  async #admit(region: string): Promise<void> {
    const { whole } = this.#options;
    if (whole !== undefined && findRegion(whole.directory.state, region)?.phase !== undefined) return;
    const recordOf = (name: string) => findRegion(this.directory.state, name);
    const isWiped = (name: string) => this.directory.state.wiped?.includes(name) === true;
    const isBehind = (name: string) => recordOf(name)?.phase === 'joining' || isWiped(name);
    // A wiped region catches up as a whole, once it is started.
    if (isWiped(region) && (whole !== undefined || this.faults.isKilled(region))) return;
    const admission: AdmissionOptions = {
      ...this.#options,
      marks: {
        get: async (name) => (isBehind(name) ? undefined : recordOf(name)?.origin),
        set: async () => undefined,
      },
      latest: (name) => this.latestStatus(name),
      ask: (name) => this.status(name),
    };
    this.#latest.delete(region);
    const origin = recordOf(region)?.origin;
    const isSame = () => !this.#isStopped && recordOf(region)?.origin === origin;
    await awaitAdmission(admission, region, () => isSame() && isBehind(region));
    if (isSame() && isWiped(region) && !this.faults.isKilled(region))
      await this.directory.execute({ kind: 'markWiped', region, isWiped: false });
  }

  /** Waits until the region has logged the current account, or its write lease must have ended. */
  async #fence(region: string): Promise<void> {
    const { runtime, grantedAtMs } = this.#options;
    const { revision } = this.directory.state;
    // Later grants name this revision or a newer one.
    const deadlineMs = grantedAtMs(region) + WRITE_FENCE_MS;
    while (runtime.monotonicMs() < deadlineMs) {
      if (((await this.status(region))?.revision ?? -1) >= revision) return;
      await sleep(runtime, POLL_MS);
    }
  }
}
