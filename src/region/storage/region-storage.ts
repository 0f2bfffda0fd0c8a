/**
 * The background work that keeps a shard's disk use bounded. About once a second, a *pass*:
 *
 * 1. copies *seeds*: checkpoints of other regions, for partitions whose missing entries those have trimmed;
 * 2. trims each log, up to a checkpoint before which nothing needs its entries (`Trimmer`);
 * 3. writes new checkpoints if the log has grown enough (`Checkpointer`);
 * 4. compacts the log.
 *
 * `TrimPacer` slows writers that outrun the passes. This class also serves checkpoints and entries to other
 * regions, to backups, and to the shard to which a partition is moving.
 */
import type { BackupRequest, StorageStatus } from '../../api/management/index.ts';
import { AssertionError, assert } from '../../base/index.ts';
import type { EngineParts } from '../../engine/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { LogDamagedError, type PartitionNumber } from '../../log/index.ts';
import type { RequiredPart } from '../../partition/index.ts';
import {
  CheckpointCatalog,
  type PartitionHostOptions,
  SpaceReclaimer,
  ViewsForgetfulError,
} from '../../partition/index.ts';
import type { Replication } from '../../replication/index.ts';
import type { Cancel } from '../../runtime/index.ts';
import { StoreFailedError } from '../../store/index.ts';
import { type CopyRequest, type CopyResponse, serveCopy } from '../moves/partition-copy.ts';
import { ShardMoves } from '../moves/shard-moves.ts';
import type { RegionOptions } from '../region-options.ts';
import { BackupHold } from './backup-hold.ts';
import { answerBackup } from './backup-source.ts';
import { Checkpointer } from './checkpointer.ts';
import { diskAdmission } from './disk-admission.ts';
import { LackingParts, type LackingPartsOptions } from './lacking-parts.ts';
import { type SeedRequest, SeedSource } from './seed-source.ts';
import { Seeder, SeedsReadyError } from './seeder.ts';
import { SkewHistory } from './skew-history.ts';
import type { StandbyProgress } from './standby-hold.ts';
import type { StorageContext, StorageOptions } from './storage-options.ts';
import { listed, TrimAnnouncer } from './trim-announcer.ts';
import { TrimPacer } from './trim-pacer.ts';
import { Trimmer } from './trimmer.ts';

const TICK_MS = 1000;
/** With less room than this on the disk, a few seconds of writes could fill it, so ticks come sooner. */
const TIGHT = { roomBytes: 512 << 20, tickMs: 250 };
/** The least growth of the log that one pass admits. A smaller one would slow writers on a fast disk. */
const PASS_QUOTA_BYTES = 64 << 20;
/** Time for the other partitions that need a seed to become known. */
const GATHER_MS = 100;
/** After this many ticks without seeding, unfinished copies will not be resumed. */
const DOWNLOAD_TICKS = 3600;

/** The parts of a region that exist only after its storage does. */
type RegionParts = Pick<StorageContext, 'runtime' | 'origin' | 'host' | 'stableIn' | 'committedIn'> & {
  readonly replication: () => Replication | undefined;
  readonly isLost: LackingPartsOptions['isLost'];
};

interface Jobs {
  readonly context: StorageContext & RegionParts;
  readonly checkpointer: Checkpointer;
  readonly reclaimer: SpaceReclaimer;
  readonly trimmer: Trimmer;
  readonly source: SeedSource;
  readonly seeder: Seeder;
  readonly parts: LackingParts;
}

/** Runs a region's checkpoints, trimming and seeding, and serves its backups. See decision 140. */
export class RegionStorage {
  readonly hostOptions: Pick<
    PartitionHostOptions,
    'checkpoints' | 'dropLog' | 'awaitSpace' | 'admitEntry' | 'awaitTrim' | 'onAppend' | 'hasRoomFor'
  >;
  readonly skews: SkewHistory;
  readonly #options: RegionOptions;
  readonly #storage: StorageOptions;
  readonly #catalog: CheckpointCatalog;
  readonly #hold: BackupHold;
  readonly #pacer: TrimPacer;
  /** The bytes of log that earlier processes left; 0 after the first pass. */
  #inheritedBytes: number;
  #isSeeding = false;
  #openJobs: Jobs | undefined;
  #moves: ShardMoves | undefined;
  #running: Promise<void> | undefined;
  #compacting: Promise<void> | undefined;
  #cancel: Cancel | undefined;
  #ticksSinceSeeding = 0;
  #lastWarning: string | undefined;
  #hasLostCheckpoint = false;
  #isStopped = false;

  constructor(options: RegionOptions, storage: StorageOptions) {
    this.#options = options;
    this.#storage = storage;
    const onDamage = ({ message }: Error) => {
      this.#warn(`the checkpoint ${message}; the region skips and replaces it`);
      this.#hasLostCheckpoint = true;
    };
    this.#catalog = new CheckpointCatalog(
      storage.blobs,
      onDamage,
      options.runtime.compression,
      (partition, itemBytes) => storage.tally?.noteLoaded(partition, itemBytes),
    );
    this.#hold = new BackupHold(options.runtime, storage.blobs);
    this.skews = new SkewHistory(storage.blobs);
    this.#inheritedBytes = storage.initialLogBytes ?? 0;
    const onDue = () => {
      if (this.#running === undefined) this.#schedule(0);
    };
    // On a full disk a pass may be waiting for the room that deletions make, so writes must not wait for it.
    const isExempt = () => this.#isStopped || this.#isSeeding || storage.space?.isFull === true;
    this.#pacer = new TrimPacer(
      { runtime: options.runtime, onDue, isExempt, itemBytes: () => this.#itemBytes() },
      this.#passQuotaBytes(),
    );
    this.hostOptions = {
      awaitTrim: this.#pacer.backpressure,
      onAppend: this.#pacer.noteAppend,
      checkpoints: this.#catalog,
      hasRoomFor: (bytes) => storage.space?.hasRoomFor(bytes) !== false,
      dropLog: (number) => {
        void storage.space?.spendReserve();
        return this.#jobs.trimmer.drop(number);
      },
      ...(storage.space && diskAdmission(storage.space, options.directory)),
    };
  }

  get #jobs(): Jobs {
    assert(this.#openJobs !== undefined, 'storage is opened before the rest of its region');
    return this.#openJobs;
  }

  /** A pass takes longer the more it has to copy and read, so writers get more room for it. */
  #passQuotaBytes(): number {
    const { checkpointBytes, passQuotaBytes = PASS_QUOTA_BYTES } = this.#storage;
    return Math.max(passQuotaBytes, 4 * checkpointBytes, this.#itemBytes(), this.#inheritedBytes);
  }

  #itemBytes(): number {
    const host = this.#openJobs?.context.host;
    let itemBytes = 0;
    for (const number of host?.numbers() ?? []) itemBytes += host?.get(number)?.applied.itemBytes ?? 0;
    return itemBytes;
  }

  /** Loads the checkpoints, backup holds and clock skews that earlier processes left. */
  async load(): Promise<this> {
    await this.#catalog.load();
    await this.#hold.load();
    await this.skews.load();
    return this;
  }

  /** Call after `load`, and before any partition opens. */
  open(parts: RegionParts): void {
    const context: Jobs['context'] = {
      ...this.#options,
      ...this.#storage,
      ...parts,
      catalog: this.#catalog,
      reports: (partition: PartitionNumber) => parts.replication()?.reports(partition),
      onSent: (partition, writes) => parts.replication()?.told.note(partition, writes.get(parts.origin)),
      warn: (line: string) => this.#options.warn?.(`region ${this.#options.region}: ${line}`),
      isStopped: () => this.#isStopped,
    };
    const checkpointer = new Checkpointer(context);
    const announcer = new TrimAnnouncer(context);
    const trimmer = new Trimmer(context, this.#hold, announcer);
    const source = new SeedSource(context, checkpointer, trimmer, announcer);
    this.#openJobs = {
      context,
      checkpointer,
      reclaimer: new SpaceReclaimer({
        ...context,
        onShrunk: (...shrunk) => checkpointer.noteShrunk(...shrunk),
      }),
      trimmer,
      source,
      seeder: new Seeder(context, this.#options.network, announcer),
      parts: new LackingParts(context),
    };
    this.#schedule(TICK_MS);
  }

  /** Lets a shard take part in moves. Call after `open`; see ShardMoves for `cleared`. */
  joinMoves({ growCopy, retire, attempts }: EngineParts, cleared: Promise<void>): void {
    const { moves, directory, onFailed } = this.#options;
    if (moves === undefined) return;
    this.#moves = new ShardMoves(
      { ...this.#jobs.context, ...moves, directory, onFailed, growCopy, retire, attempts },
      cleared,
    );
  }

  /** @throws as `Seeder.admitWrite` and `LogLimit.admitWrite`. */
  admitWrite(partition: PartitionNumber): void {
    const { seeder, trimmer } = this.#jobs;
    seeder.admitWrite(partition);
    trimmer.limit.admitWrite(partition);
  }

  /** Keeps the log that a standby of this shard still needs. */
  holdLog(progress: StandbyProgress): void {
    this.#jobs.trimmer.standbys.renew(progress);
  }

  /** Answers the shard to which a partition is moving. */
  serveCopy(partition: PartitionNumber, request: CopyRequest): Promise<CopyResponse> {
    return serveCopy({ ...this.#jobs.context, attempts: this.#moves?.attempts }, partition, request);
  }

  #schedule(delayMs: number): void {
    this.#cancel?.();
    if (this.#isStopped) return;
    this.#cancel = this.#options.runtime.after(delayMs, () => {
      this.#running = this.#tick()
        .catch((error: unknown) => {
          this.#jobFailed(error);
          this.#pacer.endPass();
        })
        .finally(() => {
          this.#running = undefined;
          this.#schedule(this.#pauseMs());
        });
    });
  }

  #pauseMs(): number {
    if (this.#pacer.isDue) return 0;
    return this.#storage.space?.hasRoomFor(TIGHT.roomBytes) === false ? TIGHT.tickMs : TICK_MS;
  }

  async #tick(): Promise<void> {
    const { context, seeder, checkpointer, trimmer } = this.#jobs;
    this.#pacer.beginPass(this.#passQuotaBytes());
    if (context.replication() === undefined) return;
    if (seeder.isDue) await this.#seed();
    if (this.#isStopped) return;
    if (++this.#ticksSinceSeeding === DOWNLOAD_TICKS) await seeder.removeDownloads();
    if (await this.#hold.expire())
      context.warn('a backup has stopped reporting; the log is no longer kept for it');
    if (this.#hasLostCheckpoint) checkpointer.hurry();
    this.#hasLostCheckpoint = false;
    // A long compaction must not hold up trimming. Closing the store waits for it.
    this.#jobs.reclaimer.tick().catch((error: unknown) => this.#jobFailed(error));
    if (this.#catalog.hasLeftovers) await this.#catalog.sweep();
    await trimmer.tick();
    await checkpointer.tick(async (partition) => {
      const of = listed(context, partition);
      if (of !== undefined) await trimmer.trim(of);
    });
    this.#inheritedBytes = 0;
    if (!this.#isStopped) this.#compactLog();
    if (!this.#isStopped) await this.skews.save();
  }

  /** Ends a pass. Runs beside the next tick, so that sustained writes need not wait for both in turn. */
  #compactLog(): void {
    const { log } = this.#jobs.context;
    if (log.compact === undefined) this.#pacer.endPass();
    this.#compacting ??= log
      .compact?.()
      .catch((error: unknown) => this.#jobFailed(error))
      .finally(() => {
        this.#compacting = undefined;
        this.#pacer.endPass();
      });
  }

  async #seed(): Promise<void> {
    const { context, seeder } = this.#jobs;
    this.#ticksSinceSeeding = 0;
    this.#isSeeding = true;
    try {
      if (await seeder.run()) this.#reopen(new SeedsReadyError('checkpoints of other regions are copied'));
    } finally {
      this.#isSeeding = false;
      // A source stops sending a partition that it could not serve, so start a new replication session.
      if (!this.#isStopped) context.replication()?.restart('a log could not be followed');
    }
  }

  #reopen(reason: Error): void {
    if (this.#isStopped) return;
    this.stop();
    this.#options.onFailed(reason);
  }

  /**
   * An error with checkpoint files only delays trimming, and the next tick tries again. Other errors are
   * fatal.
   */
  #jobFailed(error: unknown): void {
    if (this.#isStopped) return;
    const isFatal = [StoreFailedError, LogDamagedError, AssertionError].some((kind) => error instanceof kind);
    if (isFatal) this.#options.onFailed(error);
    else this.#warn(`checkpoints are delayed: ${error instanceof Error ? error.message : String(error)}`);
  }

  #warn(line: string): void {
    if (line !== this.#lastWarning) this.#options.warn?.(`region ${this.#options.region}: ${line}`);
    this.#lastWarning = line;
  }

  /** Requests a seed, because the region at `address` has trimmed entries that this region lacks. */
  readonly onUnavailable = (partition: PartitionNumber, address: string): void => {
    const { seeder } = this.#jobs;
    const isRetry = this.#ticksSinceSeeding === 1;
    if (!seeder.isDue && this.#running === undefined && !isRetry) this.#schedule(GATHER_MS);
    seeder.want(partition, address);
  };

  /**
   * Whether the partition lacks its part of a transaction that another one has. Without an argument: whether
   * any does.
   */
  readonly lacksParts = (partition?: PartitionNumber): boolean => this.#jobs.parts.lacks(partition);

  /**
   * Whether replication may apply one part of a transaction without the others. A source offers a seed only
   * once it has the receiver's writes, so two regions that need seeds from each other would deadlock.
   * Therefore a region that has trimmed past a peer holds no part back.
   */
  readonly skipsParts = (): boolean => {
    const { directory, region } = this.#jobs.context;
    const records = Object.values(directory.state.containers).flatMap(({ partitions }) => partitions);
    return records.some(({ trims }) => trims?.some((trim) => trim.region === region));
  };

  readonly requirePart = (part: RequiredPart): void => this.#jobs.parts.require(part);

  readonly onSkipping = (receiving: Promise<void>): void => this.#jobs.parts.expectSkip(receiving);

  /** Answers a region that is being seeded. */
  readonly onTransfer = async (body: unknown): Promise<Uint8Array> => {
    const request = body as SeedRequest;
    const { source } = this.#jobs;
    if (request.kind === 'read') return source.read(request.name, request.offset);
    return Buffer.from(JSON.stringify(source.offer(request, (error) => this.#jobFailed(error))));
  };

  /** Passes a failure of replication on, after preparing the rebuild that it calls for. */
  readonly onFailure = (error: unknown): void => {
    if (!(error instanceof ViewsForgetfulError)) this.#options.onFailed(error);
    else if (!this.#isStopped) this.#prepareRebuild(error).catch(this.#options.onFailed);
  };

  /** A rebuild helps only from a checkpoint that still has the merge state which the write needs. */
  async #prepareRebuild(error: ViewsForgetfulError): Promise<void> {
    const { context, checkpointer } = this.#jobs;
    const history = context.host.get(error.partition)?.history;
    if (history === undefined) return;
    const tooNew = () => history.checkpoints().filter(({ horizon }) => !error.context.coversAll(horizon));
    const isPossible = () => history.base.lsn === 0 || tooNew().length < history.checkpoints().length;
    if (!isPossible()) {
      this.#warn(
        `partition ${error.partition} refuses a write that was made on a disk older than every checkpoint; ` +
          'wipe the region that was started from a copy of its files',
      );
      return;
    }
    this.stop();
    await Promise.all([this.#running, checkpointer.settled()]);
    if (isPossible()) for (const checkpoint of tooNew()) await this.#catalog.remove(checkpoint);
    this.#options.onFailed(error);
  }

  async backup(request: BackupRequest): Promise<Buffer> {
    if (request.kind === 'list' && this.lacksParts())
      throw new DatabaseError('ServiceUnavailable', 'The region was seeded, and is still catching up.');
    return answerBackup(this.#jobs.context, { ...this.#jobs, hold: this.#hold }, request).catch(
      (error: unknown) => {
        if (error instanceof LogDamagedError) this.#jobFailed(error);
        throw error;
      },
    );
  }

  /** Brings the region's FillTally up to date. */
  tally(): void {
    this.#storage.tally?.noteOpen(this.#jobs.context.host);
  }

  status(): StorageStatus {
    const { context, trimmer, seeder, parts } = this.#jobs;
    const checkpoints = this.#catalog.partitions().flatMap((number) => this.#catalog.of(number));
    const { offloader } = this.#storage;
    const logDatabase = this.#storage.logHealth?.();
    return {
      checkpointBytes: checkpoints.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
      trimHeldBy: trimmer.holders.reported.flatMap(({ kind, name }) => (kind === 'region' ? name : [])),
      logHolders: trimmer.holders.reported,
      fullRanges: trimmer.limit.fullRanges(),
      incompleteRanges: context.replication() === undefined ? [] : parts.ranges(),
      hasBackup: this.#hold.isActive,
      isDiskFull: this.#storage.space?.isFull ?? false,
      seeding: seeder.progress,
      ...(logDatabase && { logDatabase }),
      ...(offloader && { objects: offloader.status() }),
    };
  }

  /** Starts no more work. Work in progress ends when the partitions close. */
  stop(): void {
    this.#isStopped = true;
    this.#pacer.endPass();
    this.#cancel?.();
    this.#openJobs?.seeder.stop();
    this.#moves?.stop();
  }

  /** After `stop`: resolves when no job touches the disk any more. */
  async settled(): Promise<void> {
    await Promise.all([this.#running, this.#compacting, this.#openJobs?.checkpointer.settled()]);
  }

  /** As `settled`, for a clean stop. */
  async close(): Promise<void> {
    await this.settled();
    await this.skews.save().catch((error: unknown) => this.#warn(`clock skews are not saved: ${error}`));
  }
}
