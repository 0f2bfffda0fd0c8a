/**
 * The background work that keeps a shard's disk use bounded. About once a second, a *storage pass*:
 *
 * 1. copies *seeds*: checkpoints of other regions, for partitions whose missing entries those have trimmed;
 * 2. trims each log, up to a checkpoint before which nothing needs its entries (`Trimmer`);
 * 3. writes new checkpoints if the log has grown enough (`Checkpointer`);
 * 4. compacts the log.
 *
 * `TrimPacer` slows writers that outrun the passes.
 */
import { AssertionError, assert } from '../../base/index.ts';
import { LogDamagedError, SegmentDamagedError } from '../../log/index.ts';
import type { SpaceReclaimer } from '../../partition/index.ts';
import type { Replication } from '../../replication/index.ts';
import { type Cancel, damageMessage } from '../../runtime/index.ts';
import { DamagedRangeError, StoreFailedError } from '../../store/index.ts';
import type { RegionOptions } from '../region-options.ts';
import type { BackupHold } from './backup-hold.ts';
import type { Checkpointer } from './checkpointer.ts';
import type { LackingParts, LackingPartsOptions } from './lacking-parts.ts';
import type { LogRepair } from './log-repair.ts';
import type { SeedSource } from './seed-source.ts';
import { type Seeder, SeedsReadyError } from './seeder.ts';
import type { SkewHistory } from './skew-history.ts';
import type { StorageContext, StorageOptions } from './storage-options.ts';
import { listed } from './trim-announcer.ts';
import { TrimPacer } from './trim-pacer.ts';
import type { Trimmer } from './trimmer.ts';

const TICK_MS = 1000;
/** With less room than this on the disk, a few seconds of writes could fill it, so ticks come sooner. */
const TIGHT = { roomBytes: 512 << 20, tickMs: 250 };
/** The least growth of the log that one pass admits. A smaller one would slow writers on a fast disk. */
const PASS_QUOTA_BYTES = 64 << 20;
/** What all shards admit together, on a disk with that much room. A pass with pauses stays within it. */
const ROOMY = { quotaBytes: 512 << 20, roomBytes: 8 * 2 ** 30 };
/** Time for the other partitions that need a seed to become known. */
const GATHER_MS = 100;
/** After this many ticks without seeding, unfinished copies will not be resumed. */
const DOWNLOAD_TICKS = 3600;

/** The parts of a region that exist only after its storage does. */
export type RegionParts = Pick<
  StorageContext,
  'runtime' | 'origin' | 'host' | 'stableIn' | 'committedIn' | 'knownOf'
> & {
  readonly replication: () => Replication | undefined;
  readonly isLost: LackingPartsOptions['isLost'];
};

export interface Jobs {
  readonly context: StorageContext & RegionParts;
  readonly checkpointer: Checkpointer;
  readonly reclaimer: SpaceReclaimer;
  readonly trimmer: Trimmer;
  readonly repair: LogRepair;
  readonly source: SeedSource;
  readonly seeder: Seeder;
  readonly parts: LackingParts;
  readonly hold: BackupHold;
  readonly skews: SkewHistory;
}

/** Decides when a pass begins, runs its jobs in order, and judges their errors. */
export class StoragePasses {
  readonly pacer: TrimPacer;
  readonly #options: RegionOptions;
  readonly #storage: StorageOptions;
  readonly #reopen: (reason: SeedsReadyError) => void;
  /** The bytes of log that earlier processes left; 0 after the first pass. */
  #inheritedBytes: number;
  #isSeeding = false;
  #openJobs: Jobs | undefined;
  #running: Promise<void> | undefined;
  #compacting: Promise<void> | undefined;
  #cancel: Cancel | undefined;
  #ticksSinceSeeding = 0;
  #lastWarning: string | undefined;
  #hasLostCheckpoint = false;
  #isStopped = false;

  /** `reopen` must stop the passes, and open the region again so that it installs its seeds. */
  constructor(options: RegionOptions, storage: StorageOptions, reopen: (reason: SeedsReadyError) => void) {
    this.#options = options;
    this.#storage = storage;
    this.#reopen = reopen;
    this.#inheritedBytes = storage.initialLogBytes ?? 0;
    const onDue = () => {
      if (this.#running === undefined) this.#schedule(0);
    };
    // On a full disk a pass may be waiting for the room that deletions make, so writes must not wait for it.
    const isExempt = () => this.#isStopped || this.#isSeeding || storage.space?.isFull === true;
    this.pacer = new TrimPacer(
      { runtime: options.runtime, onDue, isExempt, itemBytes: () => this.#itemBytes() },
      this.#passQuotaBytes(),
    );
  }

  get isStopped(): boolean {
    return this.#isStopped;
  }

  /** The pass in progress, without its compaction of the log. */
  get running(): Promise<void> | undefined {
    return this.#running;
  }

  get #jobs(): Jobs {
    assert(this.#openJobs !== undefined, 'passes run only after their start');
    return this.#openJobs;
  }

  start(jobs: Jobs): void {
    this.#openJobs = jobs;
    this.#schedule(TICK_MS);
  }

  /** Brings the next pass forward. Call it before telling the seeder of a partition. */
  expectSeed(): void {
    const isRetry = this.#ticksSinceSeeding === 1;
    if (!this.#jobs.seeder.isDue && this.#running === undefined && !isRetry) this.#schedule(GATHER_MS);
  }

  /** Reports a damaged checkpoint, which the next pass replaces. */
  readonly onDamage = ({ message }: Error, keptAs: readonly string[]): void => {
    this.warn(damageMessage(`the checkpoint ${message}`, keptAs, 'Writing another from the store'));
    this.#hasLostCheckpoint = true;
  };

  /** A pass takes longer the more it has to copy and read, so writers get more room for it. */
  #passQuotaBytes(): number {
    const { checkpointBytes, spreadsRounds, space, shares } = this.#storage;
    const isRoomy = spreadsRounds === true && space?.hasRoomFor(ROOMY.roomBytes) === true;
    const sharedBytes = isRoomy ? ROOMY.quotaBytes / Math.max(1, shares?.() ?? 1) : 0;
    const { passQuotaBytes = Math.max(PASS_QUOTA_BYTES, sharedBytes) } = this.#storage;
    return Math.max(passQuotaBytes, 4 * checkpointBytes, this.#itemBytes(), this.#inheritedBytes);
  }

  #itemBytes(): number {
    const host = this.#openJobs?.context.host;
    let itemBytes = 0;
    for (const number of host?.numbers() ?? []) itemBytes += host?.get(number)?.applied.itemBytes ?? 0;
    return itemBytes;
  }

  #schedule(delayMs: number): void {
    this.#cancel?.();
    if (this.#isStopped) return;
    this.#cancel = this.#options.runtime.after(delayMs, () => {
      this.#running = this.#tick()
        .catch((error: unknown) => {
          this.jobFailed(error);
          this.pacer.endPass();
        })
        .finally(() => {
          this.#running = undefined;
          this.#schedule(this.#pauseMs());
        });
    });
  }

  #pauseMs(): number {
    if (this.pacer.isDue) return 0;
    return this.#storage.space?.hasRoomFor(TIGHT.roomBytes) === false ? TIGHT.tickMs : TICK_MS;
  }

  async #tick(): Promise<void> {
    const { context, seeder, checkpointer, trimmer, hold, skews } = this.#jobs;
    this.pacer.beginPass(this.#passQuotaBytes());
    if (context.replication() === undefined) return;
    if (seeder.isDue) await this.#seed();
    if (this.#isStopped) return;
    if (++this.#ticksSinceSeeding === DOWNLOAD_TICKS) await seeder.removeDownloads();
    if (await hold.expire()) context.warn('a backup has stopped reporting; the log is no longer kept for it');
    if (this.#hasLostCheckpoint) checkpointer.hurry();
    this.#hasLostCheckpoint = false;
    // A long compaction must not hold up trimming. Closing the store waits for it.
    this.#jobs.reclaimer.tick().catch((error: unknown) => this.jobFailed(error));
    if (context.catalog.hasLeftovers) await context.catalog.sweep();
    await trimmer.tick();
    const isUrgent = () => this.pacer.isDue || seeder.isDue || this.#isStopped;
    await checkpointer.tick(async (partition) => {
      const of = listed(context, partition);
      if (of !== undefined) await trimmer.trim(of);
    }, isUrgent);
    this.#inheritedBytes = 0;
    if (!this.#isStopped) this.#compactLog();
    if (!this.#isStopped) await skews.save();
  }

  /** Ends a pass. Runs beside the next tick, so that sustained writes need not wait for both in turn. */
  #compactLog(): void {
    const { log } = this.#jobs.context;
    if (log.compact === undefined) this.pacer.endPass();
    this.#compacting ??= log
      .compact?.()
      .catch((error: unknown) => this.jobFailed(error))
      .finally(() => {
        this.#compacting = undefined;
        this.pacer.endPass();
      });
  }

  async #seed(): Promise<void> {
    const { context, seeder } = this.#jobs;
    this.#ticksSinceSeeding = 0;
    this.#isSeeding = true;
    try {
      if ((await seeder.run()) && !this.#isStopped)
        this.#reopen(new SeedsReadyError('checkpoints of other regions are copied'));
    } finally {
      this.#isSeeding = false;
      // A source stops sending a partition that it could not serve, so start a new replication session.
      if (!this.#isStopped) context.replication()?.restart('a log could not be followed');
    }
  }

  /**
   * An error with checkpoint files only delays trimming, and the next tick tries again. Other errors are
   * fatal.
   */
  jobFailed(error: unknown): void {
    if (this.#isStopped || error instanceof DamagedRangeError) return;
    if (error instanceof SegmentDamagedError && this.#storage.repairsLog) {
      void this.repairLog(error);
      return;
    }
    const isFatal = [StoreFailedError, LogDamagedError, AssertionError].some((kind) => error instanceof kind);
    if (isFatal) this.#options.onFailed(error);
    else this.warn(`checkpoints are delayed: ${error instanceof Error ? error.message : String(error)}`);
  }

  /** Resolves with whether the log can be read again. Never rejects. */
  async repairLog(damage: LogDamagedError): Promise<boolean> {
    if (this.#isStopped || !this.#storage.repairsLog) return false;
    try {
      return await this.#jobs.repair.run(damage);
    } catch (error) {
      if (error instanceof LogDamagedError) this.#options.onFailed(error);
      else this.jobFailed(error);
      return false;
    }
  }

  warn(line: string): void {
    if (line !== this.#lastWarning) this.#options.warn?.(`region ${this.#options.region}: ${line}`);
    this.#lastWarning = line;
  }

  /** Begins no further pass, and lets paced writers go on. */
  stop(): void {
    this.#isStopped = true;
    this.pacer.endPass();
    this.#cancel?.();
  }

  /** After `stop`: resolves when the last pass has ended. */
  async settled(): Promise<void> {
    await Promise.all([this.#running, this.#compacting, this.#openJobs?.repair.settled()]);
  }
}
