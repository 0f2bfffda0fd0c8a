/**
 * One region in this process, with its files. It can be opened, killed, wiped and reopened while the port of
 * its listener stays the same. It also reopens itself after a failure of its store.
 */

import type { Directory, RegionEndpoint } from '../account/index.ts';
import type { RegionMetrics, RegionStatus, ShardFill } from '../api/management/index.ts';
import type { ApiNodes } from '../api/protocol/index.ts';
import { type AccountKeys, type ClientOrigin, createSqlApi, type SqlApi } from '../api/sql/index.ts';
import { AssertionError, type Logger, SerialQueue } from '../base/index.ts';
import { guardDefinitions, UnservedRequests } from '../engine/index.ts';
import { DatabaseError } from '../errors/index.ts';
import type { LogDamagedError } from '../log/index.ts';
import { SlowLog } from '../monitor/index.ts';
import {
  type Cancel,
  type Disk,
  isDiskFull,
  type Network,
  type Runtime,
  type SpareTime,
  SpillFolder,
  sleep,
} from '../runtime/index.ts';
import type { ScriptRunner } from '../script/index.ts';
import { openingBytes, type Store, StoreFailedError, scrubTables } from '../store/index.ts';
import { AccountAccess } from './access/account-access.ts';
import { LogScrub } from './jobs/log-scrub.ts';
import { openRegion } from './region.ts';
import { type ApiAddressOf, RegionApis } from './region-apis.ts';
import { damageReport, type RegionDamagedError, regionDamage } from './region-damage.ts';
import { openRegionDisk, openRegionStore, type RegionDisk, type RegionMedia } from './region-disk.ts';
import { wipeRegion } from './region-files.ts';
import { RegionGate } from './region-gate.ts';
import type { Region, RegionAddresses, RegionOptions } from './region-interface.ts';
import { type MemoryShares, regionMemory } from './region-memory.ts';
import { FillTally } from './storage/fill-tally.ts';
import { StoreRecovery, type StoreRemedy, stackOf } from './store-recovery.ts';

export interface LocalRegionOptions
  extends MemoryShares,
    Pick<RegionDisk['storage'], 'logHealth' | 'offloader'>,
    Pick<RegionOptions, 'settings' | 'leases' | 'otherShards' | 'sharedBudgets' | 'moves'> {
  readonly media?: RegionMedia;
  /** The counter that the shards and listeners of a process share; by default the region has its own. */
  readonly unserved?: UnservedRequests | undefined;
  /** Shared like `unserved`. */
  readonly slowLog?: SlowLog | undefined;
  /** The engine for the APIs, where the region's own has only one of several shards. */
  readonly route?: (region: Region, onFault: (error: unknown) => void) => Region['engine'];
  readonly runtime: Runtime;
  /** Shared by the regions of a process; see PartitionHostOptions. */
  readonly spareTime?: SpareTime;
  readonly disk: Disk;
  readonly network: Network;
  readonly directory: Directory;
  readonly region: string;
  /** Runs users' scripts. It may be shared with other regions. */
  readonly runner: ScriptRunner;
  readonly paths: {
    readonly root: string;
    readonly log: string;
    readonly store: string;
    /** The folder that holds the DiskReserve. */
    readonly data?: string;
  };
  readonly listenAddresses: RegionAddresses;
  readonly addressesOf: (region: string) => RegionAddresses | undefined;
  readonly keys: AccountKeys;
  readonly apiAddressOf?: ApiAddressOf;
  readonly apiNodes?: ApiNodes | undefined;
  readonly endpoints: (origin: ClientOrigin) => readonly RegionEndpoint[];
  /** Upper bound of every operation on items, in milliseconds. */
  readonly operationTimeoutMs: number;
  readonly logger: Logger;
  /**
   * Must end the process: after a failed fsync or a broken invariant, its data cannot be trusted. Also called
   * if the only region of the process finds its disk damaged.
   */
  readonly onFatal: (reason: unknown) => void;
}

const REOPEN_RETRY_MS = 1000;
const DRAIN_MS = 100;

interface Open extends RegionDisk {
  readonly region: Region;
  readonly store: Store;
  readonly api: SqlApi;
  readonly apis: RegionApis;
  readonly scrub: LogScrub;
  readonly stopTableScrub: () => void;
  /** The store has run out of space, and serves reads until there is room to reopen it. */
  awaitsRoom?: true;
}

export class LocalRegion {
  readonly name: string;
  readonly unserved: UnservedRequests;
  readonly slowLog: SlowLog;
  readonly handle: RegionGate['handle'];
  readonly refuse: RegionGate['refuse'];
  readonly #options: LocalRegionOptions;
  readonly #gate: RegionGate;
  readonly #recovery: StoreRecovery;
  readonly #spillFolder: SpillFolder;
  readonly #tally = new FillTally();
  readonly #turns = new SerialQueue();
  #open: Open | undefined;
  /** The other regions know these, so the region listens there again when it reopens. */
  #addresses: RegionAddresses | undefined;
  #life = 0;
  #isDown = true;
  #cancelRetry: Cancel | undefined;
  #damage: string | undefined;

  constructor(options: LocalRegionOptions) {
    const { runtime, directory, logger, region, paths } = options;
    this.name = region;
    this.#options = options;
    this.unserved = options.unserved ?? new UnservedRequests();
    this.slowLog = options.slowLog ?? new SlowLog(runtime, options.settings);
    this.#gate = new RegionGate({ runtime, directory, region, unserved: this.unserved });
    this.handle = this.#gate.handle;
    this.refuse = this.#gate.refuse;
    this.#spillFolder = new SpillFolder(options.disk, `${paths.root}/spill`);
    const openStore = () => openRegionStore(options);
    this.#recovery = new StoreRecovery({ runtime, logger, region, path: paths.store, openStore });
  }

  get isServing(): boolean {
    return this.#open !== undefined && this.#gate.isAdmitted && !this.#gate.isPaused;
  }

  get apis(): RegionApis | undefined {
    return this.#open?.apis;
  }

  get region(): Region | undefined {
    return this.#open?.region;
  }

  /** Changes when the region is killed, closed or goes down; not when it recovers by itself. */
  get life(): number {
    return this.#life;
  }

  /** The damage that was found on the disk, if the region is down because of it. */
  get damage(): string | undefined {
    return this.#damage;
  }

  /**
   * Opens the region, which then replicates. It serves clients only after `admit`.
   * @throws RegionDamagedError, and errors for the operator. DatabaseError `Conflict` if it is already open.
   */
  open(): Promise<void> {
    return this.#turns.take(async () => {
      if (this.#open !== undefined)
        throw new DatabaseError('Conflict', `The region '${this.name}' is already running.`);
      this.#stopRetrying();
      this.#gate.isAdmitted = false;
      this.#damage = undefined;
      this.#isDown = false;
      try {
        await this.#recovery.whileShort(() => this.#begin('reopen'));
      } catch (error) {
        this.#isDown = true;
        const damage = regionDamage(this.name, error);
        this.#damage = damage?.finding;
        throw damage ?? error;
      }
    });
  }

  admit(): void {
    this.#gate.isAdmitted = true;
    this.#open?.region.admit();
  }

  async #begin(remedy: StoreRemedy): Promise<void> {
    const files = await openRegionDisk(this.#options);
    try {
      await this.#spillFolder.clear();
      this.#open = await this.#recovery.open(remedy, (store) => this.#beginOver(files, store));
      this.#gate.open(this.#open.api);
    } catch (error) {
      // Close the log, or its lock would block the next attempt.
      files.storage.space.stop();
      await files.log.close();
      throw error;
    }
  }

  /** Opens the region on its log and store. Closes `store` if that fails. */
  async #beginOver({ log, storage }: RegionDisk, store: Store): Promise<Open> {
    let open: Open | undefined;
    let failure: unknown;
    // Late failures of an instance that was killed or closed are ignored.
    const isOver = () => open !== undefined && this.#open !== open;
    const fail = (reason: unknown) => {
      if (open === undefined) failure ??= reason;
      else if (!isOver()) this.#failed(open, reason);
    };
    try {
      const region = await openRegion({
        ...this.#options,
        log,
        store,
        storage: { ...storage, tally: this.#tally, shares: this.#options.cacheShares },
        listenAddresses: this.#addresses ?? this.#options.listenAddresses,
        memory: regionMemory(this.#options),
        // An admitted region that reopens itself has lost no writes, so it stays admitted.
        awaitsAdmission: !this.#gate.isAdmitted,
        warn: (line) => this.#options.logger.warn(line, { region: this.name }),
        onFailed: fail,
      });
      if (failure !== undefined && !isDiskFull(failure)) {
        await region.abandon();
        throw failure;
      }
      void store.files?.damaged.then(fail);
      const { api, apis } = this.#createApis(region, fail, isOver);
      const { runtime, disk, paths } = this.#options;
      const stopTableScrub = scrubTables({ disk, directory: paths.store }, runtime, fail);
      const scrub = new LogScrub({ runtime, log, onDamage: (damage) => this.#warnOfRot(damage) });
      this.#addresses = region.addresses;
      open = { region, storage, log, store, api, apis, scrub, stopTableScrub };
      if (failure !== undefined) void this.#awaitRoom(open);
      return open;
    } catch (error) {
      await store.close();
      throw error;
    }
  }

  /** Damage that only the scrub has found is no reason to stop serving. */
  #warnOfRot({ message }: LogDamagedError): void {
    this.#options.logger.warn(
      `region ${this.name}: ${message}. It serves, but cannot replicate that part of its log. ` +
        'Wipe and start it once the other regions have all its writes',
    );
  }

  #createApis(region: Region, fail: (reason: unknown) => void, isOver: () => boolean) {
    const access = new AccountAccess(this.#options);
    const { endpoints, apiAddressOf } = this.#options;
    const shared = {
      engine: region.engine,
      runtime: region.runtime,
      access,
      keys: access.keys,
      isKeyPublic: access.isKeyPublic,
      endpoints,
      settings: this.#options.settings,
      slowLog: this.slowLog,
      onFault: (error: unknown) => {
        if (isOver()) return;
        if (error instanceof StoreFailedError || error instanceof AssertionError) fail(error);
        else this.#options.logger.error(`region ${this.name}: ${stackOf(error)}`);
      },
    };
    const engine = this.#options.route?.(region, shared.onFault) ?? region.engine;
    shared.engine = guardDefinitions(engine);
    const apis = new RegionApis({
      ...shared,
      apiAddressOf,
      nodes: this.#options.apiNodes,
      shard: this.#options.directory.state.shard,
      spillFolder: this.#spillFolder,
      admits: this.#gate.admits,
      unserved: this.unserved,
    });
    apis.watchTtlIndexes();
    const provider = { engine, runStatement: apis.runProviderStatement.bind(apis, engine) };
    const warn = (line: string) => this.#options.logger.warn(line, { region: this.name });
    return { apis, api: createSqlApi({ ...shared, runStatement: apis.runStatement, provider, warn }) };
  }

  /** Handles a failure of the open region. Reopening recovers a failed store, but not a failed log. */
  #failed(open: Open, reason: unknown): void {
    const damage = this.#damageAmongOthers(reason);
    if (damage !== undefined) {
      this.#goDown(open, damage);
      return;
    }
    const remedy = this.#recovery.diagnose(reason);
    if (remedy === 'fatal') this.#options.onFatal(reason);
    else if (remedy === 'await room') void this.#awaitRoom(open);
    else this.#reopen(open, remedy);
  }

  async #awaitRoom(open: Open): Promise<void> {
    if (open.awaitsRoom) return;
    open.awaitsRoom = true;
    await open.storage.space.awaitRetry(await openingBytes(this.#options.paths.store));
    this.#recover(async () => {
      if (this.#open !== open) return;
      // Reopening is brief, so new requests wait for it, and those in flight get time to finish.
      this.#gate.pause();
      await sleep(this.#options.runtime, DRAIN_MS);
      const abandoning = this.#abandon(open);
      this.#gate.pause();
      await abandoning.then(() => this.#beginAgain('reopen')).finally(() => this.#gate.resume());
    });
  }

  #reopen(open: Open, remedy: StoreRemedy): void {
    if (this.#open === open) this.#gate.noteStoreFailure();
    this.#recover(async () => {
      // The same failure is often reported more than once.
      if (this.#open !== open) return;
      await this.#abandon(open);
      await this.#beginAgain(remedy);
    });
  }

  async #beginAgain(remedy: StoreRemedy): Promise<void> {
    try {
      await this.#begin(remedy);
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      const { runtime, logger } = this.#options;
      if (this.#cancelRetry === undefined)
        logger.warn(`region ${this.name}: the disk has no room to reopen it`);
      this.#cancelRetry = runtime.after(REOPEN_RETRY_MS, () =>
        this.#recover(async () => this.#cancelRetry && this.#beginAgain(remedy)),
      );
      return;
    }
    this.#stopRetrying();
    // `admit` may have been called while the region was closed.
    if (this.#gate.isAdmitted) this.region?.admit();
  }

  #stopRetrying(): void {
    this.#cancelRetry?.();
    this.#cancelRetry = undefined;
  }

  #recover(work: () => Promise<void>): void {
    this.#turns.take(work).catch((error: unknown) => {
      const damage = this.#damageAmongOthers(error);
      if (damage === undefined) this.#options.onFatal(error);
      else this.#noteDamage(damage);
    });
  }

  /** The damage, if it takes only this region down while others in the process keep running. */
  #damageAmongOthers(reason: unknown): RegionDamagedError | undefined {
    return this.#options.regionsInProcess() > 1 ? regionDamage(this.name, reason) : undefined;
  }

  #goDown(open: Open, damage: RegionDamagedError): void {
    // The same failure is often reported more than once.
    if (this.#damage !== undefined) return;
    // Stop serving at once, so that no further response comes from the damaged disk.
    this.#noteDamage(damage);
    const downfall = this.#turns.take(async () => {
      if (this.#open === open) await this.#abandon(open);
    });
    downfall.catch((error: unknown) => this.#options.onFatal(error));
  }

  #endLife(): void {
    this.#life += 1;
    this.#isDown = true;
  }

  #noteDamage({ finding }: RegionDamagedError): void {
    this.#gate.isAdmitted = false;
    this.#endLife();
    this.#damage = finding;
    this.#options.logger.error(damageReport(this.name, finding));
  }

  status(): RegionStatus | undefined {
    if (this.#gate.isPaused || this.#open === undefined) return undefined;
    return { ...this.#open.region.status(), isServing: this.isServing };
  }

  /** Undefined while the region is down, but not while it reopens by itself. */
  fill(): ShardFill | undefined {
    if (this.#isDown) return undefined;
    this.region?.storage?.tally();
    return { ...this.#tally.read(), isAdmitted: this.#gate.isAdmitted };
  }

  metrics(): RegionMetrics | undefined {
    if (this.#gate.isPaused || this.#open === undefined) return undefined;
    const { region, log, scrub } = this.#open;
    const { rss, heapUsed } = process.memoryUsage();
    return {
      ...region.metrics(),
      log: { sizeBytes: log.retention().sizeBytes, damagedSegments: scrub.damagedSegments },
      process: { id: process.pid, residentBytes: rss, heapBytes: heapUsed },
    };
  }

  pause(): void {
    if (this.#gate.isPaused || this.#open === undefined) return;
    this.#gate.pause();
    this.#open.region.pause();
  }

  resume(): void {
    this.#gate.resume();
    this.#open?.region.resume();
  }

  /**
   * Stops the region like a crash, without a flush or a notice to peers. Only what is durable in its log
   * remains.
   */
  kill(): Promise<void> {
    return this.#turns.take(async () => {
      const open = this.#open;
      if (open === undefined)
        throw new DatabaseError('Conflict', `The region '${this.name}' is not running.`);
      this.#endLife();
      await this.#abandon(open);
    });
  }

  async #abandon(open: Open): Promise<void> {
    this.#detach(open);
    this.#gate.abandon();
    await open.region.abandon();
    await open.log.close();
    await open.store.close();
  }

  #detach({ storage, apis, scrub, stopTableScrub }: Open): void {
    this.#open = undefined;
    apis.close();
    scrub.stop();
    storage.space.stop();
    stopTableScrub();
  }

  close(): Promise<void> {
    this.resume();
    return this.#turns.take(async () => {
      this.#stopRetrying();
      const open = this.#open;
      if (open === undefined) return;
      this.#endLife();
      this.#detach(open);
      this.#gate.close();
      await open.region.close();
      await open.log.close();
      await open.store.close();
    });
  }

  /** Deletes the durable state of a region that is down. `renew` must give the region a new origin. */
  wipe(renew: () => Promise<unknown>): Promise<void> {
    return this.#turns.take(async () => {
      if (this.#open !== undefined) {
        throw new DatabaseError(
          'Conflict',
          `The region '${this.name}' is running; kill it before you wipe it.`,
        );
      }
      this.#stopRetrying();
      await wipeRegion(this.#options.disk, this.#options.paths.root, renew);
      this.#tally.clear();
      this.#damage = undefined;
    });
  }
}
