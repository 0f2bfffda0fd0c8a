/** A shard's background work: what runs every second, and what follows a change of a container. */
import { isDeepStrictEqual } from 'node:util';
import type { AccountChange, AccountState, ContainerRecord } from '../../account/index.ts';
import type { Origin } from '../../causality/index.ts';
import type { EngineParts } from '../../engine/index.ts';
import type { PartitionHost } from '../../partition/index.ts';
import { traitsOf } from '../../resource/index.ts';
import type { Cancel } from '../../runtime/index.ts';
import type { RegionClock } from '../region-clock.ts';
import type { RegionOptions } from '../region-options.ts';
import type { RegionPeers } from '../region-peers.ts';
import { IndexBuilders } from '../secondary-indexes/index-builders.ts';
import { ExpiryRounds } from './expiry-rounds.ts';
import { FormerNames } from './former-names.ts';
import { Merges } from './merges.ts';
import { RANGE_BYTES_MAX, Splits } from './splits.ts';

const TICK_MS = 1000;

interface RegionParts {
  readonly origin: Origin;
  readonly host: PartitionHost;
  readonly clock: RegionClock;
  readonly parts: EngineParts;
  readonly peers: RegionPeers;
  /** Whether the region is admitted and has finished any takeover. */
  readonly mayWrite: () => boolean;
  readonly isServing: () => boolean;
  /** Runs one round of garbage collection. */
  readonly collect: () => Promise<void>;
}

export class RegionJobs {
  readonly expiry: ExpiryRounds;
  readonly #options: RegionOptions;
  readonly #region: RegionParts;
  readonly #splits: Splits;
  readonly #merges: Merges;
  readonly #formerNames: FormerNames;
  readonly #indexBuilders: IndexBuilders;
  #cancelTick: Cancel | undefined;
  /** The round of garbage collection in progress. */
  #collecting: Promise<void> | undefined;
  #repairing: Promise<void> | undefined;
  #isStopped = false;

  constructor(options: RegionOptions, region: RegionParts) {
    const { directory, settings, moves, onFailed, rangeBytesMax = RANGE_BYTES_MAX } = options;
    const { origin, host, clock, parts, peers } = region;
    const { runtime } = clock;
    this.#options = options;
    this.#region = region;
    const isClockConfirmed = () => clock.peers.isConfirmed;
    this.expiry = new ExpiryRounds({ ...options, host, isAdmitted: region.mayWrite, isClockConfirmed });
    this.#splits = new Splits({
      settings,
      moves,
      runtime,
      directory,
      origin,
      rangeBytesMax,
      onFailed,
      region: options.region,
      prepare: (container) => parts.prepareSplits(container),
      bytesOf: (number) => host.get(number)?.applied.itemBytes,
      hasItems: (number, range) => host.hasItems(number, range),
      silenceMs: (name) => peers.silenceMs(name),
    });
    this.#merges = new Merges({ directory, origin, vectorOf: (number) => host.get(number)?.vector });
    const [isDiskFull, isStopped] = [() => options.storage?.space?.isFull === true, () => this.#isStopped];
    this.#formerNames = new FormerNames({ runtime, directory, origin, host, isDiskFull, isStopped });
    this.#indexBuilders = new IndexBuilders({
      runtime,
      directory,
      origin,
      region: options.region,
      engine: () => (directory.state.shard !== undefined && options.accountEngine) || parts.engine,
      mayWrite: () => region.mayWrite() && region.isServing(),
      exposure: () => peers.sampleExposure(),
      warn: (message) => options.warn?.(message),
    });
  }

  start(): void {
    this.#tickLater();
    this.expiry.look();
  }

  containersChanged({ containers, databases }: AccountChange, previous: AccountState): void {
    void this.#attempt(this.#formerNames.look(containers?.put ?? []));
    for (const record of containers?.put ?? []) void this.#attempt(this.#openContainer(record));
    const { state } = this.#options.directory;
    // The indexer of an older Cassandra table depends on its keyspace's types.
    const keyspaces = (databases?.put ?? []).filter(
      ({ rid, model }) => model !== undefined && !isDeepStrictEqual(model, previous.databases[rid]?.model),
    );
    const altered = new Set(keyspaces.map(({ rid }) => rid));
    if (altered.size > 0)
      for (const record of Object.values(state.containers))
        if (altered.has(record.databaseRid) && traitsOf(record.definition.model).hasPartitionTokens)
          void this.#attempt(this.#region.parts.open(record));
    for (const rid of containers?.removed ?? []) {
      const record = previous.containers[rid];
      if (record !== undefined) void this.#attempt(this.#region.parts.drop(record));
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelTick?.();
    this.#splits.stop();
    this.#merges.stop();
    this.#indexBuilders.stop();
    this.expiry.stop();
  }

  async #openContainer(record: ContainerRecord): Promise<void> {
    await this.#region.parts.open(record);
    await Promise.all([this.#splits.look(), this.#merges.look()]);
  }

  /** Opening a suspended partition repairs it. */
  async #repair(): Promise<void> {
    const { host, parts } = this.#region;
    const containers = Object.values(this.#options.directory.state.containers);
    await Promise.all(containers.map((record) => parts.open(record)));
    if (!this.#isStopped) await host.repairs.releaseSetAside();
  }

  #tickLater(): void {
    const { host, clock, parts, peers, isServing, collect } = this.#region;
    this.#cancelTick = this.#options.runtime.after(TICK_MS, () => {
      peers.sampleExposure();
      const news = clock.news();
      if (news !== undefined) this.#options.warn?.(`region ${this.#options.region}: ${news}`);
      // The peers' latest reports may have allowed this region to resolve conflicts.
      parts.decideConflicts();
      void this.#attempt(this.#splits.tick());
      void this.#attempt(this.#merges.look());
      void this.#attempt(this.#formerNames.tick());
      void this.#attempt(this.#indexBuilders.tick());
      if (isServing()) void this.#attempt(parts.probe());
      if (host.repairs.isDue)
        this.#repairing ??= this.#attempt(this.#repair()).finally(() => {
          this.#repairing = undefined;
        });
      // A round can be long after a region returns, so nothing else waits for it.
      this.#collecting ??= this.#attempt(collect()).finally(() => {
        this.#collecting = undefined;
      });
      this.#tickLater();
    });
  }

  async #attempt(work: Promise<void>): Promise<void> {
    try {
      await work;
    } catch (error) {
      if (!this.#isStopped) this.#options.onFailed(error);
    }
  }
}
