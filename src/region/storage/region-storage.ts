/**
 * Connects the jobs that keep a shard's disk use bounded, which storage-passes.ts runs. It also serves
 * checkpoints and entries to other regions, to backups, and to the shard to which a partition is moving. A
 * *seed* is a checkpoint for a region that lacks entries which the others have trimmed.
 */
import type { BackupRequest, StorageStatus } from '../../api/management/index.ts';
import { assert } from '../../base/index.ts';
import type { EngineParts } from '../../engine/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { LogDamagedError, type PartitionNumber, SegmentDamagedError } from '../../log/index.ts';
import type { RequiredPart } from '../../partition/index.ts';
import {
  type Checkpoint,
  CheckpointCatalog,
  type PartitionHostOptions,
  rebuildObstacle,
  SpaceReclaimer,
  ViewsForgetfulError,
} from '../../partition/index.ts';
import { type CopyRequest, type CopyResponse, serveCopy } from '../moves/partition-copy.ts';
import { ShardMoves } from '../moves/shard-moves.ts';
import type { RegionOptions } from '../region-options.ts';
import { BackupHold } from './backup-hold.ts';
import { answerBackup } from './backup-source.ts';
import { Checkpointer } from './checkpointer.ts';
import { diskAdmission } from './disk-admission.ts';
import { LackingParts } from './lacking-parts.ts';
import { LogRepair } from './log-repair.ts';
import { type SeedRequest, SeedSource } from './seed-source.ts';
import { Seeder, SeedsReadyError } from './seeder.ts';
import { SkewHistory } from './skew-history.ts';
import type { StandbyProgress } from './standby-hold.ts';
import type { StorageOptions } from './storage-options.ts';
import { type Jobs, type RegionParts, StoragePasses } from './storage-passes.ts';
import { TrimAnnouncer } from './trim-announcer.ts';
import { Trimmer } from './trimmer.ts';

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
  readonly #passes: StoragePasses;
  #openJobs: Jobs | undefined;
  #moves: ShardMoves | undefined;

  constructor(options: RegionOptions, storage: StorageOptions) {
    this.#options = options;
    this.#storage = storage;
    this.#passes = new StoragePasses(options, storage, (reason) => {
      this.stop();
      options.onFailed(reason);
    });
    this.#catalog = new CheckpointCatalog(
      storage.blobs,
      this.#passes.onDamage,
      options.runtime.compression,
      (partition, itemBytes) => storage.tally?.noteLoaded(partition, itemBytes),
    );
    this.#hold = new BackupHold(options.runtime, storage.blobs);
    this.skews = new SkewHistory(storage.blobs);
    this.hostOptions = {
      awaitTrim: this.#passes.pacer.backpressure,
      onAppend: this.#passes.pacer.noteAppend,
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
      isStopped: () => this.#passes.isStopped,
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
      repair: new LogRepair(context, checkpointer),
      source,
      seeder: new Seeder(context, this.#options.network, announcer),
      parts: new LackingParts(context),
      hold: this.#hold,
      skews: this.skews,
    };
    this.#passes.start(this.#openJobs);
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

  /** Requests a seed, because the region at `address` has trimmed entries that this region lacks. */
  readonly onUnavailable = (partition: PartitionNumber, address: string): void => {
    this.#passes.expectSeed();
    this.#jobs.seeder.want(partition, address);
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
    return Buffer.from(JSON.stringify(source.offer(request, (error) => this.#passes.jobFailed(error))));
  };

  /** Passes a failure of replication on, after preparing the rebuild that it calls for. */
  readonly onFailure = (error: unknown): void => {
    if (error instanceof SegmentDamagedError) void this.#repairOrFail(error);
    else if (!(error instanceof ViewsForgetfulError)) this.#options.onFailed(error);
    else if (!this.#passes.isStopped) this.#prepareRebuild(error).catch(this.#options.onFailed);
  };

  /** Replaces the damaged part of the log by checkpoints. Resolves with whether that has succeeded. */
  repairLog(damage: LogDamagedError): Promise<boolean> {
    return this.#passes.repairLog(damage);
  }

  async #repairOrFail(damage: LogDamagedError): Promise<void> {
    if (!this.#storage.repairsLog || !(await this.repairLog(damage))) this.#options.onFailed(damage);
  }

  /** A rebuild helps only from a checkpoint that still has the merge state which the write needs. */
  async #prepareRebuild(error: ViewsForgetfulError): Promise<void> {
    const { context, checkpointer } = this.#jobs;
    const history = context.host.get(error.partition)?.history;
    if (history === undefined) return;
    const fits = ({ horizon }: Checkpoint) => error.context.coversAll(horizon);
    const tooNew = () => history.checkpoints().filter((checkpoint) => !fits(checkpoint));
    const isPossible = () => history.base.lsn === 0 || tooNew().length < history.checkpoints().length;
    if (!isPossible() || (await rebuildObstacle(history, fits)) !== undefined) {
      this.#passes.warn(
        `partition ${error.partition} refuses a write that was made on a disk older than every checkpoint; ` +
          'wipe the region that was started from a copy of its files',
      );
      return;
    }
    if (this.#passes.isStopped) return;
    this.stop();
    await Promise.all([this.#passes.running, checkpointer.settled()]);
    // A trim may have ended meanwhile. The region then only reopens, and keeps its views.
    if (!isPossible()) return this.#options.onFailed(new SeedsReadyError('a rebuild is no longer possible'));
    for (const checkpoint of tooNew()) await this.#catalog.remove(checkpoint);
    this.#options.onFailed(error);
  }

  /** Verifies every checkpoint once. The next pass replaces those that are damaged. */
  scrub(pace: (bytes: number) => Promise<boolean>): Promise<void> {
    return this.#catalog.scrub(pace);
  }

  async backup(request: BackupRequest): Promise<Buffer> {
    if (request.kind === 'list' && this.lacksParts())
      throw new DatabaseError('ServiceUnavailable', 'The region was seeded, and is still catching up.');
    return answerBackup(this.#jobs.context, this.#jobs, request).catch(async (error: unknown) => {
      if (!(error instanceof LogDamagedError)) throw error;
      const step =
        error instanceof SegmentDamagedError && (await this.repairLog(error))
          ? 'A checkpoint has replaced that part of the log; back up again.'
          : 'The region goes on serving; back up again once it has trimmed its log, or use orrery export.';
      throw new DatabaseError('ServiceUnavailable', `The backup has met damage: ${error.message}. ${step}`);
    });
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
      damagedRanges: context.host.repairs.failedRanges,
      hasBackup: this.#hold.isActive,
      isDiskFull: this.#storage.space?.isFull ?? false,
      seeding: seeder.progress,
      ...(logDatabase && { logDatabase }),
      ...(offloader && { objects: offloader.status() }),
    };
  }

  /** Starts no more work. Work in progress ends when the partitions close. */
  stop(): void {
    this.#passes.stop();
    this.#openJobs?.seeder.stop();
    this.#moves?.stop();
  }

  /** After `stop`: resolves when no job touches the disk any more. */
  async settled(): Promise<void> {
    await Promise.all([this.#passes.settled(), this.#openJobs?.checkpointer.settled()]);
  }

  /** As `settled`, for a clean stop. */
  async close(): Promise<void> {
    await this.settled();
    await this.skews
      .save()
      .catch((error: unknown) => this.#passes.warn(`clock skews are not saved: ${error}`));
  }
}
