/**
 * Runs each region of `orrery start` in child processes: `--isolation process` and `--workers`.
 *
 * It reuses the cluster's management, with the server's own process as a fixed coordinator that also starts
 * and ends the nodes. A region is *launched*, *admitted* to serve once it has caught up, and restarted after
 * a crash. While it is down, *fallback listeners* hold its ports and send clients elsewhere. A failover needs
 * no lease here: the old write region confirms the change, or is killed.
 */

import type { ApiName } from '../../api/protocol/index.ts';
import { SerialQueue } from '../../base/index.ts';
import {
  GlobalRoute,
  latencyOf,
  type RegionHosts,
  routedRegions,
  SERVER_TIMEOUT_MS,
  waitAtMost,
} from '../../deployment/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { ListenerCounts, RequestCounter } from '../../monitor/index.ts';
import {
  type AdmissionOptions,
  awaitAdmission,
  damageReport,
  marksOn,
  openUndamaged,
  RegionDamagedError,
  wipeRegion,
  withoutPeers,
} from '../../region/index.ts';
import { sleep } from '../../runtime/index.ts';
import type { SupervisedRegions, SupervisedRegionsOptions } from '../../server/index.ts';
import { ClusterDeployment } from '../cluster-deployment.ts';
import type { RegionNodes } from './region-nodes.ts';
import { RegionPorts } from './region-ports.ts';
import { Supervisor } from './supervisor.ts';

/** How long a region may take to confirm that it has stopped writing, before it is killed. */
const FENCE_MS = 1_000;
const FENCE_POLL_MS = 20;
/** How long a process that has stopped answering may take to exit. */
const EXIT_MS = 3_000;
/** How long a removed region keeps running, to finish its requests and redirect its clients itself. */
const FAREWELL_MS = 1_000;
/** A region that crashes this soon after its restart would do so again. */
const CRASH_LOOP_MS = 60_000;

export class MachineDeployment extends ClusterDeployment implements SupervisedRegions {
  readonly route: GlobalRoute;
  readonly #options: SupervisedRegionsOptions;
  readonly #supervisor: Supervisor;
  readonly #ports: RegionPorts;
  readonly #admission: AdmissionOptions;
  /** Every start of a region whose processes may still run. */
  readonly #started = new Set<RegionNodes>();
  /** The damage that was found on the disks of the regions that could not open. */
  readonly #damages = new Map<string, string>();
  /** Each region is started, killed and wiped by one caller at a time. */
  readonly #turns = new Map<string, SerialQueue>();
  /** When each region was last restarted after a crash. */
  readonly #restartedAtMs = new Map<string, number>();
  #isClosing = false;

  constructor(options: SupervisedRegionsOptions) {
    const supervisor = new Supervisor(options);
    const { peers, faults } = supervisor;
    // The supervisor fences a region by killing it, and grants no lease.
    const grantedAtMs = () => Number.NEGATIVE_INFINITY;
    super({ ...options, peers, faults, grantedAtMs, members: supervisor, failsOverWhole: true });
    this.#options = options;
    this.#supervisor = supervisor;
    this.#ports = new RegionPorts(options, (region) => !supervisor.running.has(region) && !this.#isClosing);
    const isRunning = (region: string): boolean => {
      const nodes = supervisor.running.get(region);
      return nodes?.isServing === true && !nodes.isPaused;
    };
    this.route = new GlobalRoute({
      runtime: options.runtime,
      regions: () => routedRegions(this.directory.state, isRunning),
      progress: (region) => this.status(region),
    });
    this.#admission = {
      ...options,
      marks: marksOn(options.disk, (region) => this.#rootOf(region)),
      latest: (region) => this.readings.latestStatus(region),
      ask: (region) => this.status(region),
    };
  }

  protected override hosts(): Omit<RegionHosts, 'status'> {
    return {
      clear: async (region) => {
        // Refuses a region whose latency is unknown.
        latencyOf(this.#options.flags.latency)(region, region);
        await this.#options.disk.removeTree(this.#rootOf(region));
      },
      join: async (region) => {
        if (!this.#supervisor.running.has(region)) await this.#begin(region);
        await waitAtMost(this.#options.runtime, this.#admit(region));
      },
      fence: (region) => this.#fence(region),
      dismiss: (region) => this.#dismiss(region),
    };
  }

  async open(): Promise<void> {
    await this.#supervisor.open();
    const damages = await openUndamaged(this.regions, (region) =>
      this.#inTurn(region, () => this.#launch(region)),
    );
    for (const [region, { finding }] of damages) this.#options.logger.error(damageReport(region, finding));
    // Regions that have to catch up need the addresses of the others.
    void this.#supervisor.spread();
    // A region that has to catch up with a damaged one must not keep the others from serving.
    const timeoutMs = damages.size === 0 ? SERVER_TIMEOUT_MS : undefined;
    const up = this.directory.state.regions.filter(({ name }) => this.#supervisor.running.has(name));
    const admissions = up.map(({ name, phase }) => {
      const admission = waitAtMost(this.#options.runtime, this.#admit(name), timeoutMs);
      return admission.catch((error: unknown) => {
        // A region that learns from its peers that its disk is an old copy exits, and reports that itself.
        if (phase === undefined && this.#supervisor.running.has(name)) throw error;
      });
    });
    // The server does not wait for a region that is joining, leaving or offline.
    await Promise.all(admissions.filter((_, place) => up[place]?.phase === undefined));
    await this.changes.resume();
    this.watchWriteRegion();
  }

  places(): { readonly name: string; readonly port: number }[] {
    return this.regions
      .map((name) => ({ name, port: this.#ports.of(name) }))
      .filter(({ port }) => port !== 0);
  }

  foremostPort(): number | undefined {
    const region = this.route.region();
    return region === undefined ? undefined : this.#ports.of(region);
  }

  endGlobal(region: string, api: ApiName): boolean {
    const nodes = this.#supervisor.running.get(region);
    if (nodes === undefined || nodes.isPaused) return false;
    nodes.endGlobal(api);
    return true;
  }

  unservedAt(port: number | undefined): RequestCounter {
    const region = this.places().find((place) => place.port === port)?.name;
    return this.#ports.fallbacks.unservedOf(region ?? this.regions[0] ?? '');
  }

  override async takeCounts(region: string): Promise<ListenerCounts[]> {
    const ofNodes = await super.takeCounts(region);
    return [this.#ports.fallbacks.unservedOf(region).take(), ...ofNodes];
  }

  override kill(region: string): Promise<void> {
    return this.#inTurn(region, async () => {
      const nodes = this.#runningOf(region);
      this.#drop(region);
      await this.#bury(region, nodes);
    });
  }

  override async start(region: string): Promise<void> {
    await this.#begin(region).catch((error: unknown) => {
      throw this.regions.length === 1 ? withoutPeers(region, error) : error;
    });
    await waitAtMost(this.#options.runtime, this.#admit(region));
    await this.route.settled();
  }

  override wipe(region: string): Promise<void> {
    return this.#inTurn(region, async () => {
      if (await this.#isRunning(region))
        throw new DatabaseError('Conflict', `The region '${region}' is running; kill it before you wipe it.`);
      const renew = () => this.directory.execute({ kind: 'renewOrigin', region });
      await wipeRegion(this.#options.disk, this.#rootOf(region), renew);
      this.#damages.delete(region);
    });
  }

  override async collect(region: string): Promise<void> {
    if (this.faults.isPaused(region))
      throw new DatabaseError('Conflict', `The region '${region}' is paused.`);
    await super.collect(region);
  }

  override damage(region: string): string | undefined {
    return this.#damages.get(region);
  }

  async close(): Promise<void> {
    this.#isClosing = true;
    this.stop();
    this.route.stop();
    await this.#ports.fallbacks.close();
    // A paused process could not flush.
    await this.faults.clear();
    await Promise.all([...this.#supervisor.running.values()].map((nodes) => nodes.stop()));
    await Promise.all([...this.#started].map((nodes) => nodes.kill()));
    await this.#supervisor.close();
  }

  #begin(region: string): Promise<void> {
    return this.#inTurn(region, async () => {
      if (await this.#isRunning(region))
        throw new DatabaseError('Conflict', `The region '${region}' is already running.`);
      await this.#launch(region);
      await this.#supervisor.spread();
    });
  }

  /** `/readyz` reports a region as not running once it stops answering, which is just before it exits. */
  async #isRunning(region: string): Promise<boolean> {
    const nodes = this.#supervisor.running.get(region);
    if (nodes === undefined) return false;
    if (nodes.isPaused || (await this.status(region)) !== undefined) return true;
    await Promise.race([nodes.ended, sleep(this.#options.runtime, EXIT_MS)]);
    if (this.#supervisor.running.get(region) === nodes) return true;
    await nodes.kill();
    return false;
  }

  async #launch(region: string): Promise<void> {
    if (this.#isClosing) throw new DatabaseError('ServiceUnavailable', 'The server is stopping.');
    const { apisOf, onListening } = this.#options;
    const nodes = this.#supervisor.createNodes(region);
    const wanted = this.#ports.of(region);
    this.#ports.keep(region, wanted);
    this.#started.add(nodes);
    this.readings.forget(region);
    try {
      await nodes.open();
      this.#damages.delete(region);
      // The fallback sends clients elsewhere for as long as the region cannot answer.
      await this.#ports.fallbacks.release(wanted);
      const { port, apiPorts, globalApiPorts } = await nodes.listen({ port: wanted, apis: apisOf(region) });
      this.#ports.keep(region, port);
      onListening(region, apiPorts, globalApiPorts);
      this.#supervisor.add(nodes, { name: region, port, apiPorts });
    } catch (error) {
      if (error instanceof RegionDamagedError) this.#damages.set(region, error.finding);
      await this.#bury(region, nodes).catch(() => undefined);
      throw error;
    }
    void nodes.ended.then((how) => this.#noteEnd(region, nodes, how));
  }

  async #admit(region: string): Promise<void> {
    const nodes = this.#runningOf(region);
    const isWanted = () => this.#supervisor.running.get(region) === nodes;
    await awaitAdmission(this.#admission, region, isWanted);
    nodes.isAdmitted = true;
    await nodes.brief();
    if (!isWanted()) return;
    nodes.isServing = true;
    // A pause fault that is still active also applies to the restarted processes.
    if (this.faults.isPaused(region)) nodes.pause();
    void this.#supervisor.spread();
  }

  #noteEnd(region: string, nodes: RegionNodes, how: string): void {
    if (this.#supervisor.running.get(region) !== nodes) return;
    this.#drop(region);
    if (this.#isClosing) return;
    const { runtime, logger } = this.#options;
    const sinceMs = runtime.monotonicMs() - (this.#restartedAtMs.get(region) ?? Number.NEGATIVE_INFINITY);
    // A region that ends before it has served, or because of its disk, would end again.
    const restarts =
      nodes.isServing && !nodes.hasDamagedDisk && (sinceMs >= CRASH_LOOP_MS || nodes.wasFrozen);
    const next = restarts ? 'restarting it' : 'POST /faults/start starts it again';
    logger.error(`region ${region}: its process ended (${how}); ${next}`);
    this.#inTurn(region, () => this.#bury(region, nodes)).catch(() => undefined);
    if (!restarts) return;
    this.#restartedAtMs.set(region, runtime.monotonicMs());
    this.start(region).catch((error: Error) => {
      if (!this.#isClosing) logger.error(`the restart of region ${region} failed: ${error.message}`);
    });
  }

  /** The region no longer counts as running, so the end of its processes is not reported. */
  #drop(region: string): void {
    this.#supervisor.running.delete(region);
    void this.#supervisor.spread();
    this.readings.forget(region);
  }

  /** Kills a region's remaining processes, and opens fallback listeners on its ports. */
  async #bury(region: string, nodes: RegionNodes): Promise<void> {
    await nodes.kill();
    this.#started.delete(nodes);
    await this.#ports.turnAway(region);
  }

  /** Kills a region that does not confirm the current account in time. */
  async #fence(region: string): Promise<void> {
    const { runtime, logger } = this.#options;
    const { revision } = this.directory.state;
    const deadlineMs = runtime.monotonicMs() + FENCE_MS;
    while (this.#supervisor.running.has(region)) {
      const late = sleep(runtime, FENCE_MS).then(() => undefined);
      const status = await Promise.race([this.status(region), late]);
      if (status !== undefined && status.revision >= revision) return;
      if (runtime.monotonicMs() < deadlineMs) {
        await sleep(runtime, FENCE_POLL_MS);
        continue;
      }
      logger.error(`region ${region}: it did not confirm going offline, so the server kills its process`);
      await this.kill(region).catch(() => undefined);
    }
    // No region writes meanwhile, so a slow start or a taken port must not hold up the failover.
    this.#inTurn(region, () => this.#ports.turnAway(region)).catch(() => undefined);
  }

  async #dismiss(region: string): Promise<void> {
    const { runtime, disk } = this.#options;
    const { running } = this.#supervisor;
    if (running.get(region)?.isPaused === false) await sleep(runtime, FAREWELL_MS);
    if (running.has(region)) await this.kill(region).catch(() => undefined);
    await this.faults.forget(region);
    await disk.removeTree(this.#rootOf(region));
    await this.#inTurn(region, () => this.#ports.turnAway(region));
    this.#ports.forget(region);
    this.#supervisor.forget(region);
    this.#damages.delete(region);
  }

  #inTurn<T>(region: string, work: () => Promise<T>): Promise<T> {
    const turns = this.#turns.get(region) ?? new SerialQueue();
    this.#turns.set(region, turns);
    return turns.take(work);
  }

  #rootOf(region: string): string {
    return this.#options.data.region(region).root;
  }

  #runningOf(region: string): RegionNodes {
    const nodes = this.#supervisor.running.get(region);
    if (nodes === undefined) throw new DatabaseError('Conflict', `The region '${region}' is not running.`);
    return nodes;
  }
}
