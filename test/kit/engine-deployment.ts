import { type Directory, initialAccountState, openEmbeddedDirectory } from '../../src/account/index.ts';
import type { JsonObject, Settings } from '../../src/base/index.ts';
import { HybridClock, VersionVector } from '../../src/causality/index.ts';
import { createEngine, createForwarder, type EngineParts, serveForwarding } from '../../src/engine/index.ts';
import { createMemoryLog, type Log } from '../../src/log/index.ts';
import { PartitionHost } from '../../src/partition/index.ts';
import { createLocalNetwork, type Network, sleep } from '../../src/runtime/index.ts';
import { createInProcessRunner } from '../../src/script/index.ts';
import { createMemoryStore, MemoryStoreState } from './memory-store.ts';
import { createSimulatedClock, type SimulatedClock } from './simulated-clock.ts';

export interface EngineDeploymentOptions {
  readonly settings?: Settings;
  readonly tokenSecret?: string;
  /** Two unless given. */
  readonly regions?: readonly string[];
  /** On unless given. */
  readonly multipleWriteRegions?: boolean;
  /** 50 unless given. */
  readonly sessionTimeoutMs?: number;
  /** How long the regions' logs take to make something durable; 0 unless given. */
  readonly syncMs?: number;
  /** Takes place in a region each time that one of its scripts asks for something, before the answer. */
  readonly beforeAnswer?: (region: string) => Promise<void> | void;
}

/**
 * Engines over memory in one account, on a simulated clock and without replication: entries go over only when
 * a test says so.
 */
export class EngineDeployment {
  readonly runtime: SimulatedClock;
  /** How far the wall clocks of all regions are ahead of simulated time, in milliseconds. */
  skewMs = 0;
  /** For how long all regions stood still so far, in milliseconds: their clocks went on meanwhile. */
  stoodStillMs = 0;
  /** Makes computing take time: each read of the monotonic clock adds this much to `stoodStillMs`. */
  clockReadMs = 0;
  readonly directory: Directory;
  readonly regions: readonly EngineRegion[];
  readonly #accountLog: Log;

  private constructor(
    clock: SimulatedClock,
    directory: Directory,
    accountLog: Log,
    options: EngineDeploymentOptions,
  ) {
    this.runtime = {
      ...clock,
      nowMs: () => clock.nowMs() + this.skewMs + this.stoodStillMs,
      monotonicMs: () => {
        this.stoodStillMs += this.clockReadMs;
        return clock.monotonicMs() + this.stoodStillMs;
      },
    };
    this.directory = directory;
    this.#accountLog = accountLog;
    const network = createLocalNetwork(this.runtime);
    this.regions = directory.state.regions.map(
      ({ name, origin }) =>
        new EngineRegion({
          name,
          origin,
          runtime: this.runtime,
          directory,
          network,
          sessionTimeoutMs: options.sessionTimeoutMs ?? 50,
          syncMs: options.syncMs ?? 0,
          settings: options.settings,
          beforeAnswer: options.beforeAnswer ?? (() => undefined),
        }),
    );
  }

  static async open(options: EngineDeploymentOptions = {}): Promise<EngineDeployment> {
    const runtime = createSimulatedClock();
    const log = createMemoryLog({ runtime });
    const initial = initialAccountState({
      id: 'tested',
      tokenSecret: options.tokenSecret ?? 'secret',
      regions: options.regions ?? ['A', 'B'],
      multipleWriteRegions: options.multipleWriteRegions ?? true,
      consistency: { level: 'Session', stalenessOperations: 100_000, stalenessSeconds: 300 },
    });
    const directory = await openEmbeddedDirectory({
      runtime,
      log,
      initial,
    });
    const deployment = new EngineDeployment(runtime, directory, log, options);
    for (const region of deployment.regions) await region.listen();
    return deployment;
  }

  region(place: number): EngineRegion {
    const region = this.regions[place];
    if (region === undefined) throw new RangeError(`there is no region ${place}`);
    return region;
  }

  /** Lets `ms` of simulated time pass. */
  sleep(ms: number): Promise<void> {
    return sleep(this.runtime, ms);
  }

  /** Repeats `check` until it does not throw, for up to five simulated seconds. */
  async eventually<T>(check: () => Promise<T> | T): Promise<T> {
    for (let tries = 1; ; tries++) {
      try {
        return await check();
      } catch (error) {
        if (tries === 1_000) throw error;
      }
      await this.sleep(5);
    }
  }

  /** Makes the container `c` of the database `d`, with partition key `/pk`, and opens it in all regions. */
  async makeContainer(more: JsonObject = {}, throughput?: number): Promise<void> {
    const { resources } = this.region(0).engine;
    await resources.createDatabase({ id: 'd' }, undefined);
    const body = { id: 'c', partitionKey: { paths: ['/pk'], kind: 'Hash', version: 2 }, ...more };
    const offer = throughput === undefined ? undefined : ({ kind: 'manual', throughput } as const);
    await resources.createContainer('d', body, offer);
    for (const record of Object.values(this.directory.state.containers))
      for (const region of this.regions) await region.parts.open(record);
  }

  async close(): Promise<void> {
    for (const region of this.regions) await region.close();
    await this.directory.close();
    await this.#accountLog.close();
    this.runtime.halt();
  }
}

interface RegionParts {
  readonly settings: Settings | undefined;
  readonly name: string;
  readonly origin: number;
  readonly runtime: SimulatedClock;
  readonly directory: Directory;
  readonly network: Network;
  readonly sessionTimeoutMs: number;
  readonly syncMs: number;
  readonly beforeAnswer: (region: string) => Promise<void> | void;
}

export class EngineRegion {
  readonly parts: EngineParts;
  readonly host: PartitionHost;
  readonly log: Log;
  readonly store = createMemoryStore({ state: new MemoryStoreState() });
  /** Stands in for what replication knows of the other regions. */
  readonly gate = {
    kind: 'none',
    holdsLease: () => true,
    isLost: () => false,
    leftOf: (_, writes) => writes,
    leftOnline: (_, writes) => writes,
    isEverywhere: () => false,
    knownOf: () => new VersionVector(),
    committed: () => undefined,
    committedHere: () => undefined,
  };
  /** What the node said when it could not go on. */
  readonly failures: unknown[] = [];
  readonly origin: number;
  readonly #given: RegionParts;
  #stopListening: () => Promise<void> = async () => undefined;
  readonly #forget: () => void;
  readonly #drops: Promise<void>[] = [];

  constructor(given: RegionParts) {
    const { name, origin, runtime, directory, network, sessionTimeoutMs, syncMs, beforeAnswer } = given;
    this.#given = given;
    this.origin = origin;
    this.log = createMemoryLog({ runtime, syncMs });
    this.host = new PartitionHost({
      runtime,
      log: this.log,
      store: this.store,
      clock: new HybridClock(runtime),
      cacheBytesMax: 1 << 20,
      dirtyBytesMax: 1 << 20,
      onFailed: (reason) => this.failures.push(reason),
    });
    const runner = createInProcessRunner(runtime, { standStill: runtime.standStill });
    this.parts = createEngine({
      settings: given.settings,
      runtime,
      region: name,
      origin,
      directory,
      host: this.host,
      forwarder: createForwarder({
        runtime,
        network,
        addressOf: (other) => other,
        timeoutMs: 500,
        region: name,
        relays: () => [],
      }),
      gate: this.gate,
      runner: {
        ...runner,
        run: (run, host) =>
          runner.run(run, async (requests, endMs) => {
            await beforeAnswer(name);
            return host(requests, endMs);
          }),
      },
      decidesConflicts: () => directory.state.regions[0]?.name === name,
      // Who pulls here gets everything at once: there is nobody to wait for.
      peersOf: () => new Map(),
      onFailed: (reason) => this.failures.push(reason),
      sessionTimeoutMs,
      sessionDeadlineMs: sessionTimeoutMs + 300,
      backpressureTimeoutMs: 5_000,
      operationTimeoutMs: 5_000,
    });
    this.#forget = directory.onChange((_, previous, change) => {
      for (const rid of change.containers?.removed ?? []) {
        const record = previous.containers[rid];
        if (record !== undefined) this.#drops.push(this.parts.drop(record));
      }
    });
  }

  get engine() {
    return this.parts.engine;
  }

  get items() {
    return this.parts.engine.items;
  }

  /** Answers the other regions from here on; again after `deafen`. */
  async listen(): Promise<void> {
    const { network, name } = this.#given;
    const listener = await serveForwarding(
      network,
      name,
      this.parts.localItems,
      this.parts.serveForwarded,
      {},
    );
    this.#stopListening = () => listener.close();
  }

  deafen(): Promise<void> {
    return this.#stopListening();
  }

  /** Takes over everything that `other` has in partitions that are open here, or in those given. */
  async pull(other: EngineRegion, numbers = this.host.numbers()): Promise<void> {
    for (const number of numbers) {
      const [mine, theirs] = [this.host.get(number), other.host.get(number)];
      if (mine === undefined || theirs === undefined) continue;
      for (let lsn = theirs.coveredLsn(mine.vector) + 1; lsn <= theirs.tail();) {
        const entries = await theirs.read(lsn, 1 << 24);
        await mine.receive(entries);
        lsn += entries.length;
      }
    }
  }

  /** Takes over the first entry that this region lacks. */
  async pullOne(other: EngineRegion): Promise<void> {
    const [number] = this.host.numbers();
    const [mine, theirs] = [this.host.get(number), other.host.get(number)];
    const tail = mine.tail();
    for (const entry of await theirs.read(1, 1 << 24)) if (mine.tail() === tail) await mine.receive([entry]);
  }

  /** Resolves when what the account no longer has is gone here too. */
  async settleDrops(): Promise<void> {
    await Promise.all(this.#drops);
  }

  async close(): Promise<void> {
    this.#forget();
    await this.settleDrops();
    await this.deafen();
    await this.host.abandon();
    await this.log.close();
  }
}
