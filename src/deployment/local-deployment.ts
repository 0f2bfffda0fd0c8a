/**
 * Runs all regions of an account in this process, connected by an in-memory network with injectable faults.
 */

import type { Directory, ReplicatedEntries } from '../account/index.ts';
import {
  type BackupRequest,
  type Deployment,
  type ItemLoad,
  type LoadOutcome,
  type RegionMetrics,
  type RegionStatus,
  SeedingWatch,
  type WriteCount,
} from '../api/management/index.ts';
import { DatabaseError } from '../errors/index.ts';
import {
  type LedgerMode,
  type ListenerCounts,
  type RecordedCosts,
  ReplicationLags,
  type RunningOperation,
  type SlowOperation,
} from '../monitor/index.ts';
import {
  type AdmissionOptions,
  awaitAdmission,
  damageReport,
  LocalRegion,
  type LocalRegionOptions,
  marksOn,
  openUndamaged,
  withoutPeers,
} from '../region/index.ts';
import type { HttpHandler } from '../runtime/index.ts';
import { AutomaticFailover } from './automatic-failover.ts';
import { DeciderWatch } from './deciders/decider-watch.ts';
import { FaultRegistry } from './fault-registry.ts';
import { GlobalRoute, routedRegions } from './global-route.ts';
import { ProcessSurroundings } from './process-surroundings.ts';
import { RegionChanges } from './region-changes.ts';
import type { RegionHosts } from './region-hosts.ts';
import { SERVER_TIMEOUT_MS, waitAtMost } from './start-timeout.ts';

export interface LocalDeploymentOptions
  extends Omit<
    LocalRegionOptions,
    'region' | 'network' | 'paths' | 'listenAddresses' | 'addressesOf' | 'regionsInProcess' | 'runner'
  > {
  readonly pathsOf: (region: string) => LocalRegionOptions['paths'];
  /**
   * One-way, in milliseconds.
   * @throws DatabaseError `BadRequest` for a region whose location is unknown.
   */
  readonly latencyMs: (from: string, to: string) => number;
  /** See RegionChangesOptions. */
  readonly placesMax?: number | undefined;
  /** The client listeners of the regions, which are opened and retired as regions are added and removed. */
  readonly listeners?: RegionListening;
}

export interface RegionListening {
  open(region: string, answering: Pick<LocalRegion, 'handle' | 'refuse' | 'apis' | 'slowLog'>): Promise<void>;
  /** From now on, the listener tells its clients to switch to other regions. */
  retire(region: string): void;
}

export class LocalDeployment implements Deployment {
  readonly directory: Directory;
  readonly faults: FaultRegistry;
  readonly changes: RegionChanges;
  readonly lags: ReplicationLags;
  readonly seeding: SeedingWatch;
  readonly route: GlobalRoute;
  readonly #failover: AutomaticFailover;
  readonly #deciders: DeciderWatch;
  readonly #options: LocalDeploymentOptions;
  readonly #admission: AdmissionOptions;
  readonly #surroundings: ProcessSurroundings;
  readonly #members = new Map<string, LocalRegion>();

  constructor(options: LocalDeploymentOptions) {
    const { runtime, latencyMs, disk, directory } = options;
    this.#options = options;
    this.directory = directory;
    this.lags = new ReplicationLags(runtime);
    this.seeding = new SeedingWatch(directory, async (region) => [this.#members.get(region)?.fill()]);
    this.route = new GlobalRoute({
      runtime,
      regions: () => routedRegions(directory.state, (name) => this.#members.get(name)?.isServing === true),
      progress: async (region) => latest(region),
    });
    const latest = (region: string) => this.#members.get(region)?.status();
    this.#admission = {
      runtime,
      directory,
      marks: marksOn(disk, (region) => options.pathsOf(region).root),
      latest,
      ask: async (region) => latest(region),
    };
    const claim = async (id: string) => this.faults.claim(id) !== 'refused';
    const surroundings = new ProcessSurroundings({ runtime, latencyMs, claim });
    this.#surroundings = surroundings;
    for (const region of this.regions) this.#found(region);
    this.changes = new RegionChanges({ ...options, hosts: this.#hosts(), observer: this });
    this.#failover = new AutomaticFailover({
      ...options,
      status: (region) => this.status(region),
      metrics: (region) => this.metrics(region),
      replace: (region, isLost) => this.changes.takeOffline(region, isLost),
    });
    this.#deciders = new DeciderWatch({
      ...options,
      silences: async (region) => this.#members.get(region)?.region?.silences(),
      reinstate: (region) => this.changes.reinstate(region),
    });
    this.faults = new FaultRegistry({
      addLinkFault: async (fault, id) => void surroundings.links.add(fault, id),
      removeLinkFault: async (id) => void surroundings.links.remove(id),
      pause: (region) => this.#member(region).pause(),
      resume: (region) => this.#member(region).resume(),
      setClock: async (region, error) => surroundings.clocks.get(region)?.adjust(error),
      setRequestRules: (rules) => surroundings.requestFaults.follow(rules),
    });
  }

  get regions(): readonly string[] {
    return this.directory.state.regions.map(({ name }) => name);
  }

  #hosts(): RegionHosts {
    const { disk, pathsOf, latencyMs, listeners } = this.#options;
    return {
      status: (region) => this.status(region),
      clear: async (region) => {
        latencyMs(region, region);
        await disk.removeTree(pathsOf(region).root);
      },
      join: async (region) => {
        const member = this.#members.get(region) ?? this.#found(region);
        if (member.region === undefined) await member.open();
        await listeners?.open(region, member);
        await waitAtMost(this.#admission.runtime, this.#admit(region));
      },
      // Nothing to wait for: all regions in this process share one account state.
      fence: async () => undefined,
      dismiss: async (region) => {
        const member = this.#member(region);
        listeners?.retire(region);
        this.#members.delete(region);
        this.#surroundings.clocks.delete(region);
        await member.close();
        await this.faults.forget(region);
        await disk.removeTree(pathsOf(region).root);
      },
    };
  }

  #found(region: string): LocalRegion {
    const member = new LocalRegion({
      ...this.#options,
      ...this.#surroundings.place(region),
      paths: this.#options.pathsOf(region),
      sharedClockMs: () => this.#options.runtime.nowMs(),
      regionsInProcess: () => this.#members.size,
      isRegionDown: (name) => this.#members.get(name)?.isServing === false,
    });
    this.#members.set(region, member);
    return member;
  }

  /**
   * Opens all regions. A damaged one stays down.
   * @throws RegionDamagedError if all regions are damaged.
   */
  async open(): Promise<void> {
    const damages = await openUndamaged(this.regions, (region) => this.#member(region).open());
    for (const [region, { finding }] of damages) this.#options.logger.error(damageReport(region, finding));
    const up = this.directory.state.regions.filter(({ name }) => !damages.has(name));
    const admissions = up.map(({ name, phase }) => {
      const admission = this.#admitAmong(damages, name);
      if (phase === undefined) return admission;
      // Startup does not wait for a region that is joining, leaving or offline.
      admission.catch(() => undefined);
      return undefined;
    });
    await Promise.all(admissions);
    await this.changes.resume();
    this.#failover.start();
    this.#deciders.start();
  }

  /**
   * Waits only briefly if a region is damaged: one that must catch up with it would block the whole start.
   */
  #admitAmong(damages: ReadonlyMap<string, unknown>, region: string): Promise<void> {
    const admission = this.#admit(region);
    return waitAtMost(this.#admission.runtime, admission, damages.size === 0 ? SERVER_TIMEOUT_MS : undefined);
  }

  async #admit(region: string): Promise<void> {
    const member = this.#member(region);
    const { life } = member;
    await awaitAdmission(this.#admission, region, () => member.life === life);
    if (member.life !== life) return;
    member.admit();
    // A pause fault that is still active also applies to the restarted region.
    if (this.faults.isPaused(region)) member.pause();
  }

  /** The request handlers of one region. */
  listenerOf(region: string): Pick<LocalRegion, 'handle' | 'refuse' | 'apis' | 'slowLog'> {
    return this.#member(region);
  }

  readonly handleGlobal: HttpHandler = (request) =>
    this.route.hold?.then(() => this.handleGlobal(request)) ?? this.foremost().handle(request);

  /** The region behind the global endpoints. */
  foremost(): LocalRegion {
    return this.#member(this.route.region() ?? this.regions[0] ?? '');
  }

  async kill(region: string): Promise<void> {
    await this.#member(region).kill();
  }

  async start(region: string): Promise<void> {
    await this.#member(region)
      .open()
      .catch((error: unknown) => {
        throw this.regions.length === 1 ? withoutPeers(region, error) : error;
      });
    await waitAtMost(this.#admission.runtime, this.#admit(region));
    await this.route.settled();
  }

  async wipe(region: string): Promise<void> {
    await this.#member(region).wipe(() => this.directory.execute({ kind: 'renewOrigin', region }));
  }

  async collect(region: string): Promise<void> {
    const node = this.#member(region).region;
    if (node === undefined) throw new DatabaseError('Conflict', `The region '${region}' is not running.`);
    await node.collect();
  }

  async backup(region: string, request: BackupRequest): Promise<Buffer | undefined> {
    return this.#member(region).region?.storage?.backup(request);
  }

  async countUnreplicated(region: string, replicated: ReplicatedEntries): Promise<WriteCount | undefined> {
    return this.#member(region).region?.countUnreplicated(replicated);
  }

  async load(region: string, load: ItemLoad): Promise<LoadOutcome | undefined> {
    return this.#member(region).load(load);
  }

  async status(region: string): Promise<RegionStatus | undefined> {
    return this.#member(region).status();
  }

  damage(region: string): string | undefined {
    return this.#member(region).damage;
  }

  async metrics(region: string): Promise<RegionMetrics | undefined> {
    return this.#member(region).metrics();
  }

  async runningOperations(region: string): Promise<readonly RunningOperation[]> {
    return this.#member(region).slowLog.running.list();
  }

  async cancelOperation(region: string, id: string): Promise<boolean> {
    return this.#member(region).slowLog.running.cancel(id);
  }

  async slowOperations(region: string): Promise<readonly SlowOperation[]> {
    return this.#member(region).slowLog.list();
  }

  async costs(region: string, mode: LedgerMode): Promise<(RecordedCosts | undefined)[]> {
    return [this.#member(region).slowLog.costs?.take(mode)];
  }

  async takeCounts(region: string): Promise<ListenerCounts[]> {
    return [this.#member(region).takeCounts()];
  }

  async close(): Promise<void> {
    this.changes.stop();
    this.#failover.stop();
    this.#deciders.stop();
    this.route.stop();
    await Promise.all([...this.#members.values()].map((member) => member.close()));
    this.#surroundings.close();
  }

  #member(region: string): LocalRegion {
    const member = this.#members.get(region);
    if (member === undefined) throw new DatabaseError('BadRequest', `There is no region '${region}'.`);
    return member;
  }
}
