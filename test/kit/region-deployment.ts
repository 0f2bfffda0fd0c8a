import {
  type AccountPlan,
  type ContainerRecord,
  type Directory,
  initialAccountState,
  openEmbeddedDirectory,
} from '../../src/account/index.ts';
import type { RegionStatus } from '../../src/api/management/index.ts';
import { type JsonObject, loggerOf, type Settings } from '../../src/base/index.ts';
import type { Origin } from '../../src/causality/index.ts';
import { DeciderWatch, RegionChanges, type RegionHosts } from '../../src/deployment/index.ts';
import type { Items } from '../../src/engine/index.ts';
import { createMemoryLog, type Log, type MemoryLog, type MemoryMedium } from '../../src/log/index.ts';
import { ReplicationLags } from '../../src/monitor/index.ts';
import {
  type AdmissionOptions,
  awaitAdmission,
  needsCatchingUp,
  openRegion,
  type Region,
} from '../../src/region/index.ts';
import { normalizeContainer } from '../../src/resource/index.ts';
import { sleep } from '../../src/runtime/index.ts';
import {
  createInProcessRunner,
  type ScriptHost,
  type ScriptKind,
  type ScriptRunner,
} from '../../src/script/index.ts';
import { reachedFrom } from '../simulation/environment/reached-directory.ts';
import { SeededRandom } from '../simulation/environment/seeded-random.ts';
import { type LinkQuality, SimulatedNetwork } from '../simulation/environment/simulated-network.ts';
import { type SimulatedMachine, SimulatedRuntime } from '../simulation/environment/simulated-runtime.ts';
import { SimulatedStore } from '../simulation/environment/simulated-store.ts';
import { Trace } from '../simulation/environment/trace.ts';
import { createMemoryStore, MemoryStoreState } from './memory-store.ts';

/** Some ten million instructions: a script that runs for ever costs a blink, not seconds, each time. */
const INTERRUPTS_MAX = 1_000;

function impatientRunner(machine: SimulatedMachine, options: RegionDeploymentOptions): ScriptRunner {
  const { scriptCallMs: callMs, threadWaitMs } = options;
  const runner = createInProcessRunner(machine, { standStill: machine.standStill });
  const slowed =
    (host: ScriptHost): ScriptHost =>
    async (requests, endMs) => {
      const answers = await host(requests, endMs);
      await new Promise<void>((resolve) => machine.after(callMs ?? 0, resolve));
      return answers;
    };
  return {
    async run(run, host) {
      if (threadWaitMs !== undefined) {
        const waiting = sleep(machine, threadWaitMs(run.kind));
        await (run.waits?.count(waiting) ?? waiting);
      }
      return runner.run(
        { ...run, limits: { ...run.limits, interrupts: INTERRUPTS_MAX } },
        callMs === undefined ? host : slowed(host),
      );
    },
    close: () => runner.close(),
  };
}

export interface RegionDeploymentOptions extends Partial<Omit<AccountPlan, 'id'>> {
  readonly seed?: number;
  readonly settings?: Settings;
  readonly link?: Partial<LinkQuality>;
  readonly operationTimeoutMs?: number;
  /** See RegionOptions. */
  readonly rangeBytesMax?: number;
  /** How long a script takes over the answers to its calls; no time at all unless given. */
  readonly scriptCallMs?: number;
  /** How long a script waits before it begins, as for a thread; not at all unless given. */
  readonly threadWaitMs?: (kind: ScriptKind) => number;
  /** Restarts a region that has copied checkpoints, as a server does. Otherwise that is one of `failures`. */
  readonly loadsSeeds?: boolean;
  /** Gives each region the product's store on a simulated disk, in place of one in memory. See `stores`. */
  readonly hasStoreFiles?: boolean;
  /** Policies of the container. */
  readonly container?: JsonObject;
  /** What each life of a region gets in the place of its log and of the directory, and further options. */
  readonly interpose?: (own: Belongings, region: string, machine: SimulatedMachine) => Belongings;
  /** Forced failovers leave their reports in the account. */
  readonly reportsFailovers?: boolean;
}

export interface Belongings {
  readonly log: Log;
  readonly directory: Directory;
}

interface Node {
  machine: SimulatedMachine;
  region: Region;
  log: MemoryLog;
  store: MemoryStoreState;
  readonly life: number;
  isAdmitted: boolean;
  /** What its next life finds instead of what this one wrote. */
  medium?: MemoryMedium;
}

export interface StartOptions {
  /** Error of the wall clock. */
  readonly skewMs?: number;
  /** See RegionOptions; the region is admitted by who started it. */
  readonly awaitsAdmission?: boolean;
  /** Told of each address at which the region listens, before it does. */
  readonly onListen?: (address: string) => void;
}

const JOIN_TIMEOUT_MS = 10_000;

export const PATH = { database: 'd', container: 'c' };

/**
 * Real regions over simulated machines, links and media, with one container: time passes when a test says
 * so.
 */
export class RegionDeployment {
  readonly runtime: SimulatedRuntime;
  readonly network: SimulatedNetwork;
  readonly directory: Directory;
  readonly accountLog: Log;
  readonly random: SeededRandom;
  readonly failures: unknown[] = [];
  /** By region, with `hasStoreFiles`. */
  readonly stores: Record<string, SimulatedStore> = {};
  /** What the account's regions go through; here a region takes part once `changes` says so. */
  changes: RegionChanges;
  /** Is told of each region that opens from now on. */
  onOpen: (region: Region) => void = () => undefined;
  readonly #options: RegionDeploymentOptions;
  readonly #nodes = new Map<string, Node>();
  readonly #admission: AdmissionOptions;
  readonly #caughtUp = new Map<string, Origin>();
  readonly lags: ReplicationLags;
  readonly #launching = new Map<string, Promise<void>>();
  #lives = 0;

  private constructor(
    options: RegionDeploymentOptions,
    parts: Pick<RegionDeployment, 'runtime' | 'network' | 'directory' | 'accountLog' | 'random'>,
  ) {
    this.#options = options;
    this.runtime = parts.runtime;
    this.network = parts.network;
    this.directory = parts.directory;
    this.accountLog = parts.accountLog;
    this.random = parts.random;
    const runtime = this.runtime.forRegion('server');
    this.lags = new ReplicationLags(runtime);
    this.changes = this.#newChanges();
    const latest = (region: string) => this.statusOf(region);
    const marks = {
      get: async (region: string) => this.#caughtUp.get(region),
      set: async (region: string, origin: Origin) => void this.#caughtUp.set(region, origin),
    };
    const ask = async (region: string) => latest(region);
    this.#admission = { runtime, directory: this.directory, marks, latest, ask };
  }

  #newChanges(): RegionChanges {
    return new RegionChanges({
      runtime: this.runtime.forRegion('server'),
      directory: this.directory,
      hosts: this.#hosts(),
      logger: loggerOf((line) => line.includes('forced failover of') || this.failures.push(line)),
      ...(this.#options.reportsFailovers && {
        observer: {
          lags: this.lags,
          status: async (name) => this.statusOf(name),
          metrics: async (name) => this.statusOf(name) && this.region(name).metrics(),
        },
      }),
    });
  }

  /** Deposes and reinstates deciders from now on, as a server does. */
  watchDeciders(): DeciderWatch {
    const watch = new DeciderWatch({
      runtime: this.runtime.forRegion('server'),
      directory: this.directory,
      logger: loggerOf((line) => /was deposed|decides again/.test(line) || this.failures.push(line)),
      silences: async (name) => this.statusOf(name) && this.region(name).silences(),
      reinstate: (name) => this.changes.reinstate(name),
    });
    watch.start();
    return watch;
  }

  /** The change that is under way gives up as when the server ends, and is resumed as by the next one. */
  restartChanges(): Promise<void> {
    this.changes.stop();
    this.changes = this.#newChanges();
    return this.until(this.changes.resume());
  }

  statusOf(name: string): RegionStatus | undefined {
    const node = this.#nodes.get(name);
    if (node === undefined || node.machine.isHalted || node.machine.isPaused) return undefined;
    return { ...node.region.status(), isServing: node.isAdmitted };
  }

  #hosts(): RegionHosts {
    return {
      status: async (name) => this.statusOf(name),
      clear: async (name) => {
        this.#nodes.delete(name);
        this.#caughtUp.delete(name);
      },
      join: async (name) => {
        const awaitsAdmission = needsCatchingUp(this.directory.state, name) && !this.#caughtUp.has(name);
        if (!this.isUp(name)) await this.launch(name, { awaitsAdmission });
        const { life } = this.#node(name);
        const admission = awaitAdmission(this.#admission, name, () => this.#nodes.get(name)?.life === life);
        const admitted = admission.then(() => this.admit(name));
        // Whoever has to learn from a region that cannot be reached takes long.
        admitted.catch(() => undefined);
        await Promise.race([admitted, this.runtime.sleep(JOIN_TIMEOUT_MS, 'patience')]);
      },
      fence: async () => undefined,
      dismiss: async (name) => {
        if (this.isUp(name)) await this.region(name).drain();
        if (this.isUp(name)) this.crash(name);
        this.#nodes.delete(name);
      },
    };
  }

  /** Gives the region an empty disk and starts it; resolves when it is admitted, or that takes long. */
  async replaceDisk(region: string): Promise<void> {
    const hosts = this.#hosts();
    this.crash(region);
    await hosts.clear(region);
    await this.directory.execute({ kind: 'renewOrigin', region });
    await hosts.join(region);
  }

  isAdmitted(name: string): boolean {
    return this.#node(name).isAdmitted;
  }

  admit(name: string): void {
    const node = this.#node(name);
    node.isAdmitted = true;
    node.region.admit();
  }

  static async open(options: RegionDeploymentOptions = {}): Promise<RegionDeployment> {
    const random = new SeededRandom(options.seed ?? 1);
    const runtime = new SimulatedRuntime({ random: random.split('runtime'), trace: new Trace() });
    const network = new SimulatedNetwork({ runtime, random: random.split('network') });
    const link = { delayMs: 20, jitterMs: 0, loss: 0, duplicate: 0, reorder: 0, ...options.link };
    network.setAllLinks(link);
    const machine = runtime.forRegion('directory');
    const accountLog = createMemoryLog({ runtime: machine });
    const opening = openEmbeddedDirectory({
      runtime: machine,
      log: accountLog,
      initial: {
        ...initialAccountState({
          id: 'tested',
          tokenSecret: 'secret',
          regions: options.regions ?? ['A', 'B', 'C'],
          multipleWriteRegions: options.multipleWriteRegions ?? false,
          consistency: options.consistency ?? {
            level: 'Session',
            stalenessOperations: 100_000,
            stalenessSeconds: 300,
          },
          ...(options.topology === undefined ? {} : { topology: options.topology }),
        }),
      },
    });
    const directory = await settle(runtime, opening);
    const deployment = new RegionDeployment(options, { runtime, network, directory, accountLog, random });
    await deployment.until(deployment.#createContainer(machine.nowMs()));
    for (const { name } of directory.state.regions) await deployment.start(name);
    // Sessions, leases and clocks need a moment to come up.
    await deployment.run(2_000);
    return deployment;
  }

  async #createContainer(timeMs: number): Promise<ContainerRecord> {
    const { directory } = this;
    const { rid } = await directory.execute({ kind: 'createDatabase', id: PATH.database, timeMs });
    const definition = normalizeContainer({
      id: PATH.container,
      partitionKey: { paths: ['/pk'], kind: 'Hash' },
      ...this.#options.container,
    });
    return directory.execute({ kind: 'createContainer', databaseRid: rid, definition, timeMs });
  }

  get names(): readonly string[] {
    return this.directory.state.regions.map(({ name }) => name);
  }

  /** Starts a region over what its last life made durable. */
  start(name: string, how: StartOptions = {}): Promise<void> {
    return this.until(this.launch(name, how));
  }

  /** The same, for whoever lets time pass already. Nothing when the region has power. */
  launch(name: string, how: StartOptions = {}): Promise<void> {
    if (this.isUp(name)) return Promise.resolve();
    const launching =
      this.#launching.get(name) ?? this.#launch(name, how).finally(() => this.#launching.delete(name));
    this.#launching.set(name, launching);
    return launching;
  }

  async #launch(
    name: string,
    { skewMs = 0, awaitsAdmission = false, onListen = () => undefined }: StartOptions = {},
  ): Promise<void> {
    const before = this.#nodes.get(name);
    const life = ++this.#lives;
    const machine = this.runtime.forRegion(name, { life, skewMs });
    const medium = before === undefined ? {} : { medium: before.medium ?? before.log.medium };
    const log = createMemoryLog({ runtime: machine, syncMs: 1, ...medium });
    const store = before?.store ?? new MemoryStoreState();
    const { operationTimeoutMs, rangeBytesMax } = this.#options;
    const network = this.network.forRegion(machine);
    const own = { log, directory: reachedFrom(machine, this.directory) };
    if (this.#options.hasStoreFiles) this.stores[name] ??= new SimulatedStore(this.random.split(name));
    const files = this.stores[name] && (await this.stores[name].open(machine));
    const opening = openRegion({
      settings: this.#options.settings,
      ...(this.#options.interpose?.(own, name, machine) ?? own),
      runtime: machine,
      network: {
        connect: (address) => network.connect(address),
        listen: (address, accept) => {
          onListen(address);
          return network.listen(address, accept);
        },
      },
      store: files ?? createMemoryStore({ state: store, runtime: machine }),
      region: name,
      runner: impatientRunner(machine, this.#options),
      listenAddresses: addressesOf(name),
      addressesOf,
      ...(operationTimeoutMs === undefined ? {} : { operationTimeoutMs }),
      ...(rangeBytesMax === undefined ? {} : { rangeBytesMax }),
      awaitsAdmission,
      onFailed: (reason) => {
        // A crashed region's objects still receive account changes, and then find their store taken over.
        if (machine.isHalted) return;
        if (this.#options.loadsSeeds && reason.name === 'SeedsReadyError')
          machine.after(0, () => void this.#loadSeeds(name));
        else this.failures.push(reason);
      },
    });
    const region = await opening;
    this.#nodes.set(name, { machine, region, log, store, life, isAdmitted: !awaitsAdmission });
    this.onOpen(region);
  }

  async #loadSeeds(name: string): Promise<void> {
    const { life, isAdmitted } = this.#node(name);
    this.crash(name);
    await this.launch(name, { awaitsAdmission: !isAdmitted });
    // An admission that is under way goes on.
    this.#nodes.set(name, { ...this.#node(name), life });
  }

  runnerOf(name: string): ScriptRunner {
    return impatientRunner(this.#node(name).machine, this.#options);
  }

  /** The region's machine loses power; what was synced is there at the next start. */
  crash(name: string): void {
    const { machine, log } = this.#node(name);
    machine.halt();
    this.network.crash(machine);
    log.powerLoss('lost');
  }

  /** Copies the region's disk; the function returned puts the copy in its place, when it has no power. */
  copyDisk(name: string): () => void {
    const medium = this.#node(name).log.medium.copy();
    return () => {
      const node = this.#node(name);
      // The store is made again from the log.
      this.#nodes.set(name, { ...node, store: new MemoryStoreState(), medium });
    };
  }

  /** What the region, which has no power, made of its log is gone. */
  loseStore(name: string): void {
    this.#nodes.set(name, { ...this.#node(name), store: new MemoryStoreState() });
  }

  /** The region, which has no power, gets an empty disk, and with it a new origin. */
  async wipe(name: string): Promise<void> {
    this.#nodes.delete(name);
    await this.until(this.directory.execute({ kind: 'renewOrigin', region: name }));
  }

  #node(name: string): Node {
    const node = this.#nodes.get(name);
    if (node === undefined) throw new RangeError(`there is no region ${name}`);
    return node;
  }

  region(name: string): Region {
    return this.#node(name).region;
  }

  machine(name: string): SimulatedMachine {
    return this.#node(name).machine;
  }

  items(name: string): Items {
    return this.region(name).engine.items;
  }

  cut(one: string, other: string): void {
    this.network.cut(one, other);
    this.network.cut(other, one);
  }

  isolate(name: string): void {
    for (const other of this.names) if (other !== name) this.cut(name, other);
  }

  heal(): void {
    this.network.healAll();
  }

  /** Lets simulated time pass. */
  run(ms: number): Promise<void> {
    return this.runtime.run({ untilMs: this.runtime.elapsedMs + ms });
  }

  /** Lets time pass until `work` ends. */
  until<T>(work: Promise<T>): Promise<T> {
    return settle(this.runtime, work);
  }

  /** The code of the refusal; undefined for an answer. */
  async refusal(work: Promise<unknown> | (() => unknown)): Promise<string | undefined> {
    const begun = typeof work === 'function' ? (async () => work())() : work;
    return this.until(
      begun.then(
        () => undefined,
        (error: { readonly code?: string }) => error.code ?? String(error),
      ),
    );
  }

  write(name: string, id: string, value: unknown): ReturnType<Items['upsert']> {
    const body = Buffer.from(JSON.stringify({ id, pk: 'p', value }));
    return this.items(name).upsert({ path: PATH, partitionKey: ['p'], body });
  }

  /** The value; undefined when there is no such item. */
  async read(name: string, id: string, context: object = {}): Promise<unknown> {
    try {
      const answer = await this.items(name).read({ path: PATH, partitionKey: ['p'], id, ...context });
      return (JSON.parse(String(answer.body)) as { value: unknown }).value;
    } catch (error) {
      if ((error as { code?: string }).code === 'NotFound') return undefined;
      throw error;
    }
  }

  /** Whether the region has power, and was opened. */
  isUp(name: string): boolean {
    return this.#nodes.get(name)?.machine.isHalted === false;
  }

  async close(): Promise<void> {
    for (const { region, machine } of this.#nodes.values()) {
      if (!machine.isHalted) await this.until(region.abandon());
    }
  }
}

async function settle<T>(runtime: SimulatedRuntime, work: Promise<T>): Promise<T> {
  let isDone = false;
  const finished = work.finally(() => {
    isDone = true;
  });
  finished.catch(() => undefined);
  // An hour is for ever here.
  await runtime.run({ untilMs: runtime.elapsedMs + 3_600_000, isDone: () => isDone });
  return finished;
}

function addressesOf(name: string) {
  return { replication: `${name}/replication`, forwarding: `${name}/forwarding` };
}
