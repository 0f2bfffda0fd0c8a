/** Opens a local region on its files, closes it, and reopens it after a failure of its store. */
import { createSqlApi, type SqlApi } from '../api/sql/index.ts';
import { AssertionError, type SerialQueue } from '../base/index.ts';
import { guardDefinitions, RequestForwarder } from '../engine/index.ts';
import { SegmentDamagedError } from '../log/index.ts';
import type { RequestCounter, SlowLog } from '../monitor/index.ts';
import { type Cancel, isDiskFull, SpillFolder, sleep } from '../runtime/index.ts';
import { type Store, StoreFailedError, setStoreAside } from '../store/index.ts';
import { AccountAccess } from './access/account-access.ts';
import { RegionApis } from './clients/region-apis.ts';
import { demandOneHistory } from './forgotten-partitions.ts';
import type { LocalRegionOptions } from './local-region-options.ts';
import { openRegion } from './region.ts';
import { namingFolder, type RegionDamagedError, regionDamage } from './region-damage.ts';
import { openRegionDisk, openRegionStore, rebuildOwnLog } from './region-disk.ts';
import type { RegionGate } from './region-gate.ts';
import type { Region } from './region-interface.ts';
import type { RegionDisk } from './region-media.ts';
import { regionMemory } from './region-memory.ts';
import type { RegionAddresses } from './region-options.ts';
import type { FillTally } from './storage/fill-tally.ts';
import { Scrubber } from './storage/scrubber.ts';
import { StoreRecovery, type StoreRemedy, stackOf } from './storage/store-recovery.ts';

const REOPEN_RETRY_MS = 1000;
const DRAIN_MS = 100;

interface Open extends RegionDisk {
  readonly region: Region;
  readonly store: Store;
  readonly api: SqlApi;
  readonly apis: RegionApis;
  /** Reaches all shards of the region. */
  readonly engine: Region['engine'];
  readonly scrub: Scrubber;
  /** The store has run out of space, and serves reads until there is room to reopen it. */
  awaitsRoom?: true;
}

/** What outlasts each opening of the region. */
interface Host {
  readonly gate: RegionGate;
  readonly tally: FillTally;
  readonly slowLog: SlowLog;
  readonly httpCounter: RequestCounter | undefined;
  /** Opening, closing and recovering take turns here. */
  readonly turns: SerialQueue;
  readonly damage: () => string | undefined;
  readonly onDamage: (damage: RegionDamagedError) => void;
}

export class RegionOpener {
  /** Undefined while the region is closed. */
  current: Open | undefined;
  readonly #options: LocalRegionOptions;
  readonly #host: Host;
  readonly #recovery: StoreRecovery;
  readonly #spillFolder: SpillFolder;
  /** The other regions know these, so the region listens there again when it reopens. */
  #addresses: RegionAddresses | undefined;
  #cancelRetry: Cancel | undefined;

  constructor(options: LocalRegionOptions, host: Host) {
    const { runtime, logger, region, paths } = options;
    this.#options = options;
    this.#host = host;
    this.#spillFolder = new SpillFolder(options.disk, `${paths.root}/spill`);
    const openStore = () => openRegionStore(options);
    this.#recovery = new StoreRecovery({
      runtime,
      logger,
      region,
      openStore,
      setStoreAside: () => setStoreAside({ disk: options.disk, directory: paths.store }),
    });
  }

  /** Call this, `close` and `abandon` in a turn of `Host.turns`. */
  open(): Promise<void> {
    return this.#recovery.whileShort(() => this.#begin('reopen'));
  }

  async close(open: Open): Promise<void> {
    this.#detach(open);
    this.#host.gate.close();
    await open.region.close();
    await open.log.close();
    await open.store.close();
  }

  async #begin(remedy: StoreRemedy): Promise<void> {
    try {
      await this.#beginOnce(remedy);
    } catch (error) {
      if (!(error instanceof SegmentDamagedError) || this.#options.media !== undefined) throw error;
      await rebuildOwnLog(this.#options, error);
      await this.#beginOnce('reopen');
    }
  }

  async #beginOnce(remedy: StoreRemedy): Promise<void> {
    const files = await openRegionDisk(this.#options);
    try {
      await this.#spillFolder.clear();
      this.current = await this.#recovery.open(remedy, (store) => this.#beginOver(files, store));
      this.#host.gate.open(this.current.api);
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
    const isOver = () => open !== undefined && this.current !== open;
    const fail = (reason: unknown) => {
      if (open === undefined) failure ??= reason;
      else if (!isOver()) this.#failed(open, reason);
    };
    try {
      await demandOneHistory({ ...this.#options, log, store, blobs: storage.blobs });
      const region = await openRegion({
        ...this.#options,
        log,
        store,
        storage: { ...storage, tally: this.#host.tally, shares: this.#options.cacheShares },
        listenAddresses: this.#addresses ?? this.#options.listenAddresses,
        memory: regionMemory(this.#options),
        slowLog: this.#host.slowLog,
        // An admitted region that reopens itself has lost no writes, so it stays admitted.
        awaitsAdmission: !this.#host.gate.isAdmitted,
        warn: (line) => this.#options.logger.warn(line, { region: this.#options.region }),
        onFailed: fail,
      });
      if (failure !== undefined && !isDiskFull(failure)) {
        await region.abandon();
        throw failure;
      }
      const { api, apis, engine } = this.#createApis(region, fail, isOver);
      const scrub = new Scrubber({
        runtime: this.#options.runtime,
        log,
        onLogDamage: (damage) => void region.storage?.repairLog(damage),
        checkpoints: region.storage,
        store: store.files,
        onError: (error) =>
          this.#options.logger.warn(`region ${this.#options.region}: a scrub has ended early: ${error}`),
      });
      this.#addresses = region.addresses;
      open = { region, storage, log, store, api, apis, engine, scrub };
      if (failure !== undefined) void this.#awaitRoom(open);
      return open;
    } catch (error) {
      await store.close();
      throw namingFolder(error, this.#options.paths.root);
    }
  }

  /** A request has failed on a damaged part of the log. */
  #meetDamage(region: Region, damage: SegmentDamagedError): void {
    this.#options.logger.error(`region ${this.#options.region}: a request has failed: ${damage.message}`);
    void region.storage?.repairLog(damage);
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
      slowLog: this.#host.slowLog,
      faults: this.#options.requestFaults,
      warn: (line: string) => this.#options.logger.warn(line, { region: this.#options.region }),
      onFault: (error: unknown) => {
        if (isOver()) return;
        if (error instanceof StoreFailedError || error instanceof AssertionError) fail(error);
        else if (error instanceof SegmentDamagedError) this.#meetDamage(region, error);
        else this.#options.logger.error(`region ${this.#options.region}: ${stackOf(error)}`);
      },
    };
    const engine = this.#options.route?.(region, shared.onFault) ?? region.engine;
    shared.engine = guardDefinitions(engine);
    const forwarder = new RequestForwarder({
      runtime: region.runtime,
      engine,
      own: region.engine,
      leads: this.#options.leads,
    });
    const apis = new RegionApis({
      ...shared,
      forwarder,
      apiAddressOf,
      isRegionDown: this.#options.isRegionDown,
      isRegionLapsed: this.#options.isRegionLapsed,
      silencesMs: () => region.silences(),
      peerLagsMs: this.#options.peerLagsMs ?? (async () => [region.peerLagsMs()]),
      nodes: this.#options.apiNodes,
      shard: this.#options.directory.state.shard,
      runner: this.#options.runner,
      spillFolder: this.#spillFolder,
      wireForms: region.wireForms,
      admits: this.#host.gate.admits,
      httpCounter: this.#host.httpCounter,
    });
    apis.watchTtlIndexes();
    const provider = { engine, runStatement: apis.runProviderStatement.bind(apis, engine) };
    return {
      apis,
      engine,
      api: createSqlApi({
        ...shared,
        forwarder,
        runStatement: apis.runStatement,
        noteFeedRead: apis.noteFeedRead,
        provider,
      }),
    };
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
    await open.storage.space.awaitRetry(open.store.files?.lackingBytes());
    this.#recover(async () => {
      if (this.current !== open) return;
      // Reopening is brief, so new requests wait for it, and those in flight get time to finish.
      this.#host.gate.pause();
      await sleep(this.#options.runtime, DRAIN_MS);
      const abandoning = this.abandon(open);
      this.#host.gate.pause();
      await abandoning.then(() => this.#beginAgain('reopen')).finally(() => this.#host.gate.resume());
    });
  }

  #reopen(open: Open, remedy: StoreRemedy): void {
    if (this.current === open) this.#host.gate.noteStoreFailure();
    this.#recover(async () => {
      // The same failure is often reported more than once.
      if (this.current !== open) return;
      await this.abandon(open);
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
        logger.warn(`region ${this.#options.region}: the disk has no room to reopen it`);
      this.#cancelRetry = runtime.after(REOPEN_RETRY_MS, () =>
        this.#recover(async () => this.#cancelRetry && this.#beginAgain(remedy)),
      );
      return;
    }
    this.stopRetrying();
    // `admit` may have been called while the region was closed.
    if (this.#host.gate.isAdmitted) this.current?.region.admit();
  }

  stopRetrying(): void {
    this.#cancelRetry?.();
    this.#cancelRetry = undefined;
  }

  #recover(work: () => Promise<void>): void {
    this.#host.turns.take(work).catch((error: unknown) => {
      const damage = this.#damageAmongOthers(error);
      if (damage === undefined) this.#options.onFatal(error);
      else this.#host.onDamage(damage);
    });
  }

  /** The damage, if it takes only this region down while others in the process keep running. */
  #damageAmongOthers(reason: unknown): RegionDamagedError | undefined {
    return this.#options.regionsInProcess() > 1 ? regionDamage(this.#options.region, reason) : undefined;
  }

  #goDown(open: Open, damage: RegionDamagedError): void {
    // The same failure is often reported more than once.
    if (this.#host.damage() !== undefined) return;
    // Stop serving at once, so that no further response comes from the damaged disk.
    this.#host.onDamage(damage);
    const downfall = this.#host.turns.take(async () => {
      if (this.current === open) await this.abandon(open);
    });
    downfall.catch((error: unknown) => this.#options.onFatal(error));
  }

  async abandon(open: Open): Promise<void> {
    this.#detach(open);
    this.#host.gate.abandon();
    await open.region.abandon();
    await open.log.close();
    await open.store.close();
  }

  #detach({ storage, apis, scrub }: Open): void {
    this.current = undefined;
    apis.close();
    scrub.stop();
    storage.space.stop();
  }
}
