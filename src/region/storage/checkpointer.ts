import { SerialQueue } from '../../base/index.ts';
import { type FlushablePartition, writeCheckpoint } from '../../partition/index.ts';
import { CooperativeScheduler } from '../../runtime/index.ts';
import { spread } from './spread-turn.ts';
import type { StorageContext } from './storage-options.ts';

/** Writes have paused once the log has not grown for this many ticks. */
const QUIET_TICKS = 5;
/** A round waits for more log only on a disk with room for this many times as much. */
const ROOM_FACTOR = 16;
/** Replaying a write costs about as much as loading this many bytes of a checkpoint. */
const REPLAY_BYTES = 16 << 10;

/**
 * Decides when checkpoints are written. All partitions share the log's segments, so one idle partition could
 * pin them all: checkpoints are therefore written in rounds, for every partition that has changed. A round
 * begins when the log has grown by as much as the round will write, which bounds write amplification.
 */
export class Checkpointer {
  readonly #context: StorageContext;
  readonly #queue = new SerialQueue();
  readonly #scheduler: CooperativeScheduler;
  readonly #counted = new WeakMap<FlushablePartition, number>();
  /** For each partition that has lost many items: the LSN from which checkpoints no longer contain them. */
  readonly #shrunkAt = new WeakMap<FlushablePartition, number>();
  /**
   * The partitions whose last checkpoint did not fit on the disk, so that the warning is logged only once.
   */
  readonly #postponed = new WeakSet<FlushablePartition>();
  /** The log growth, in bytes, that no round has consumed yet. A round starts when this reaches its cost. */
  #growth: number;
  #quietTicks = QUIET_TICKS;
  /** The extra growth that the last round waited for. When writes pause, it counts toward the next round. */
  #deferredBytes = 0;
  /** The checkpoints that are being written or wait in the queue. */
  #pending = 0;

  constructor(context: StorageContext) {
    this.#context = context;
    this.#scheduler = new CooperativeScheduler(context.runtime);
    this.#growth = context.initialLogBytes ?? 0;
  }

  /** How many checkpoints a partition keeps at rest. */
  get #keptCount(): number {
    return this.#context.keepsTwoCheckpoints ? 2 : 1;
  }

  /** Makes a round due, because a checkpoint was lost. */
  hurry(): void {
    this.#growth = Number.POSITIVE_INFINITY;
  }

  /** Schedules new checkpoints of a partition, so that the space of `bytes` of deleted items is freed. */
  noteShrunk(partition: FlushablePartition, bytes: number): void {
    const { checkpointBytes, catalog } = this.#context;
    if (bytes >= checkpointBytes || catalog.of(partition.number).length > 0)
      this.#shrunkAt.set(partition, partition.stored.position.lsn);
  }

  /** Writes a checkpoint, until there are as many as it takes to trim the log past `lsn`. */
  async #supersede(partition: FlushablePartition, lsn: number): Promise<void> {
    const lsns = this.#context.catalog.of(partition.number).map(({ position }) => position.lsn);
    const fresh = lsns.filter((one) => one >= lsn).length;
    // While an older checkpoint awaits its trim, the trimmer would keep only one of the new ones.
    const isTrimPending = lsns.some((one) => one > partition.history.base.lsn && one < lsn);
    if (fresh >= this.#keptCount) this.#shrunkAt.delete(partition);
    else if (fresh === 0 || !isTrimPending) await this.write(partition);
  }

  /**
   * Runs a round if one is due. `afterEach` can free space between two checkpoints. With `spreadsRounds`, a
   * round that begins during writes takes pauses, unless `isUrgent` holds or a seed waits for a checkpoint.
   */
  async tick(
    afterEach: (partition: FlushablePartition) => Promise<void>,
    isUrgent: () => boolean,
  ): Promise<void> {
    const { host, checkpointBytes, spreadsRounds = false, isStopped, warn } = this.#context;
    const partitions = host.undamaged();
    const before = this.#growth;
    for (const partition of partitions) {
      const { history } = partition;
      const { appendedBytes } = history.log;
      const isNew = !this.#counted.has(partition);
      if (isNew && history.base.lsn > 0 && history.checkpoints().length === 0) this.hurry();
      this.#growth += appendedBytes - (this.#counted.get(partition) ?? 0);
      this.#counted.set(partition, appendedBytes);
      const shrunkAt = this.#shrunkAt.get(partition);
      if (shrunkAt !== undefined) await this.#supersede(partition, shrunkAt);
    }
    this.#quietTicks = this.#growth > before ? 0 : this.#quietTicks + 1;
    if (this.#quietTicks === QUIET_TICKS) {
      this.#growth += this.#deferredBytes;
      this.#deferredBytes = 0;
    }
    if (this.#growth < checkpointBytes) return;
    const changed = partitions.filter((partition) => this.#hasChanged(partition));
    const busyBytes = this.#busyBytes();
    const cost = this.#cost(changed) + busyBytes + this.#largeValueBytes(changed) + copiedBytes(changed);
    if (this.#growth < cost) return;
    this.#deferredBytes = busyBytes;
    // A disk that the log has filled gets its space back only through a round.
    const freesSpace =
      2 * changed.reduce((sum, partition) => sum + sizeOf(partition), 0) < this.#growth &&
      Number.isFinite(this.#growth);
    const mayPause = () => spreadsRounds && this.#quietTicks === 0 && this.#pending === 1 && !isUrgent();
    for (const partition of changed) {
      if (isStopped()) return;
      if (await this.write(partition, freesSpace, mayPause)) {
        this.#postponed.delete(partition);
        await afterEach(partition);
      } else if (!this.#postponed.has(partition)) {
        this.#postponed.add(partition);
        warn(`the disk has no room for a checkpoint of partition ${partition.number}, so its log grows`);
      }
    }
    // Carry growth over where a trim needs another round, so that a long log triggers that round too.
    const needsAnother = changed.some((partition) => this.#keptCount > 1 || this.#postponed.has(partition));
    this.#growth = needsAnother ? Math.min(this.#growth - cost, this.#cost(changed)) : 0;
  }

  /**
   * The extra log growth that a round waits for while writes continue, so that steady writes cause fewer
   * rounds.
   */
  #busyBytes(): number {
    const { busyLogBytes = 0, shares } = this.#context;
    if (this.#quietTicks >= QUIET_TICKS || !this.#mayWait()) return 0;
    return busyLogBytes / Math.max(1, shares?.() ?? 1);
  }

  /**
   * The part of the log that holds large values which are new since the last checkpoints. A round waits for
   * that much more, because copying them would neither free space nor speed up a rebuild. The items that
   * exist now bound it, so it falls again when they are deleted.
   */
  #largeValueBytes(partitions: readonly FlushablePartition[]): number {
    if (!this.#mayWait()) return 0;
    let bytes = 0;
    for (const { applied, history } of partitions) {
      const { lsn = 0, itemCount = 0, itemBytes = 0 } = history.checkpoints().at(-1)?.position ?? {};
      // One entry can insert many items.
      const writes = Math.max(applied.lsn - lsn, applied.itemCount - itemCount);
      bytes += Math.max(0, applied.itemBytes - itemBytes - writes * REPLAY_BYTES);
    }
    return bytes;
  }

  /** Whether a round may wait for more log than it costs. */
  #mayWait(): boolean {
    const { busyLogBytes = 0, space } = this.#context;
    return busyLogBytes > 0 && space?.hasRoomFor(ROOM_FACTOR * busyLogBytes) !== false;
  }

  /** The log is trimmed to the oldest checkpoint that is kept, so an idle partition needs all at its tail. */
  #hasChanged({ number, durable }: FlushablePartition): boolean {
    return (this.#context.catalog.of(number).at(-this.#keptCount)?.position.lsn ?? 0) < durable.lsn;
  }

  /**
   * The bytes that a round rewrites. New items do not count, or a log of only inserts would never trigger
   * one.
   */
  #cost(partitions: readonly FlushablePartition[]): number {
    const { catalog, checkpointBytes } = this.#context;
    let bytes = 0;
    for (const { number, applied } of partitions)
      bytes += Math.min(catalog.of(number).at(-1)?.position.itemBytes ?? 0, applied.itemBytes);
    return Math.max(checkpointBytes, bytes);
  }

  /** Checkpoints what the partition has applied by now. False when the disk has no room for that. */
  write(partition: FlushablePartition, freesSpace = false, mayPause = () => false): Promise<boolean> {
    return this.#write(partition, { freesSpace, mayPause, readsLog: true });
  }

  /** As `write`, for a partition whose log is damaged. */
  replaceLog(partition: FlushablePartition): Promise<boolean> {
    return this.#write(partition, { freesSpace: true, mayPause: () => false, readsLog: false });
  }

  #write(
    partition: FlushablePartition,
    { freesSpace, mayPause, readsLog }: { freesSpace: boolean; mayPause: () => boolean; readsLog: boolean },
  ): Promise<boolean> {
    const { runtime, host, space, stableIn, isStopped } = this.#context;
    this.#pending++;
    const writing = this.#queue.take(async () => {
      if (partition.isEnded || partition.damage !== undefined || isStopped()) return true;
      const bytes = sizeOf(partition);
      if (
        (freesSpace || this.#shrunkAt.has(partition) ? space?.fits(bytes) : space?.hasRoomFor(bytes)) ===
        false
      )
        return false;
      try {
        const stable = stableIn(partition);
        const { log } = partition.history;
        const { lsn } = partition.applied;
        log.markTail();
        log.chunks.suspend();
        await host.flush(partition);
        // The checkpoint takes its position in this step, so no entry shares chunks across it.
        log.chunks.resume();
        if (partition.stored.position.lsn < lsn) return true;
        const request = { ...this.#context, partition, log: readsLog ? log : undefined, stable };
        await spread(runtime, { turn: this.#scheduler.begin(), mayPause }, (turn) =>
          writeCheckpoint({ ...request, turn }),
        );
      } catch (error) {
        if (!partition.isEnded) throw error;
      }
      return true;
    });
    return writing.finally(() => this.#pending--);
  }

  /** Resolves when no checkpoint is being written. */
  settled(): Promise<void> {
    return this.#queue.take(async () => undefined);
  }
}

/** Keys and indexes take about half as much again as the items. Compression may save nothing. */
function sizeOf({ applied }: FlushablePartition): number {
  return 1.5 * applied.itemBytes;
}

/** After a round, each large item is logged whole once more. Those copies must not trigger the next round. */
function copiedBytes(partitions: readonly FlushablePartition[]): number {
  return partitions.reduce(
    (sum, { history, applied }) => sum + Math.min(history.log.chunks.copiedBytes, 2 * applied.itemBytes),
    0,
  );
}
