import type { ContainerRecord } from '../../account/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import { type Checkpoint, crossedFences, indexedLsn, type PartitionReader } from '../../partition/index.ts';
import { historyMinutes } from '../../resource/index.ts';
import type { BackupHold } from './backup-hold.ts';
import type { StorageContext } from './storage-options.ts';

/** A region that lags for less than this is not reported. */
const REPORT_AFTER_MS = 5_000;
/** A checkpoint that is being copied is kept for this long after the last read. */
const PIN_MS = 60_000;

/** Trims each log to the newest checkpoint below which no region, change feed, rollback or backup reads. */
export class Trimmer {
  readonly #context: StorageContext;
  readonly #backups: BackupHold;
  /** Not always the base yet: a sibling may still need the log of an ancestor. */
  readonly #trimmedTo = new WeakSet<Checkpoint>();
  readonly #pinnedUntilMs = new WeakMap<Checkpoint, number>();
  /** By region: since when it has kept a log from being trimmed. */
  #holdingSinceMs = new Map<string, number>();
  #holding = new Set<string>();
  /** The logs that are kept only for a backup, each with a revision of the account that no longer has it. */
  readonly deleted = new Map<PartitionNumber, number>();
  /** The regions that have held back trimming for a while. */
  heldBy: readonly string[] = [];

  constructor(context: StorageContext, backups: BackupHold) {
    this.#context = context;
    this.#backups = backups;
  }

  async tick(): Promise<void> {
    const { directory, isStopped } = this.#context;
    this.#holding = new Set();
    for (const container of Object.values(directory.state.containers)) {
      if (isStopped()) return;
      if (container.partitions.some(({ number }) => this.#context.catalog.of(number).length > 0))
        await this.#trimContainer(container);
    }
    this.#report();
    for (const number of [...this.deleted.keys()]) if (!isStopped()) await this.drop(number);
  }

  /** Keeps a checkpoint that another region or a backup is copying, unless the log is trimmed past it. */
  pin(checkpoint: Checkpoint): void {
    this.#pinnedUntilMs.set(checkpoint, this.#context.runtime.monotonicMs() + PIN_MS);
  }

  /** The container of a partition that the account lists. */
  containerOf({ number }: PartitionReader): ContainerRecord | undefined {
    const containers = Object.values(this.#context.directory.state.containers);
    return containers.find(({ partitions }) => partitions.some((record) => record.number === number));
  }

  /** Whether rollbacks and the all-versions change feed can do without the log before the checkpoint. */
  isPastRetention(
    { definition }: ContainerRecord,
    partition: PartitionReader,
    checkpoint: Checkpoint,
  ): boolean {
    const { directory, runtime } = this.#context;
    if (directory.state.fencing.isDue || partition.rollback.isDue || isFenced(partition, checkpoint))
      return false;
    const retentionMs = historyMinutes(definition) * 60_000;
    return retentionMs === 0 || runtime.nowMs() - checkpoint.createdMs > retentionMs;
  }

  async #trimContainer(container: ContainerRecord): Promise<void> {
    const { host, log, catalog } = this.#context;
    const needed = new Set<PartitionNumber>();
    const ancestors = new Set<PartitionNumber>();
    for (const record of container.partitions) {
      const partition = host.get(record.number);
      const isIndependent = partition !== undefined && (await this.trim(container, partition));
      for (const ancestor of record.ancestors ?? []) (isIndependent ? ancestors : needed).add(ancestor);
    }
    // Youngest first, so that every log begins at a checkpoint at every moment.
    for (const number of [...ancestors].sort((a, b) => b - a)) {
      if (needed.has(number)) continue;
      if (!this.#isUnchanged(container) || !this.#backups.allows(number, log.tail(number))) return;
      await log.trim(number, log.tail(number));
      for (const checkpoint of catalog.of(number)) await catalog.remove(checkpoint);
    }
  }

  /** The children of a split in progress read their parent's log and checkpoints, and so does a move. */
  #isUnchanged(container: ContainerRecord): boolean {
    const { directory, isStopped } = this.#context;
    const { move, shard } = directory.state;
    if (move?.containerRid === container.rid && move.from === shard) return false;
    return (
      !isStopped() && directory.state.containers[container.rid] === container && !container.splits?.length
    );
  }

  /** Trims the partition's own log. True when the partition needs nothing of its ancestors any more. */
  async trim(container: ContainerRecord, partition: PartitionReader): Promise<boolean> {
    const { catalog, store } = this.#context;
    const { history, number, positions } = partition;
    const target = this.#target(container, partition);
    const isAhead = target !== undefined && target.position.lsn > history.base.lsn;
    if (isAhead && !this.#trimmedTo.has(target)) {
      // The checkpoint is about to become the only copy of these entries.
      if (!(await catalog.verify(target))) return false;
      if (this.#target(container, partition) !== target) return false;
      history.expectBase(target.position);
      await history.log.trim(target.position.lsn);
      this.#trimmedTo.add(target);
      if (!partition.isEnded) await positions.dropBefore(target.position.lsn, store, number);
    }
    if (this.#isUnchanged(container)) await this.#prune(partition);
    return target !== undefined;
  }

  /** Never the newest checkpoint: if one is damaged, the other and the log must still lead to the present. */
  #target(container: ContainerRecord, partition: PartitionReader): Checkpoint | undefined {
    const { catalog, log, store, stableIn } = this.#context;
    const { number, history } = partition;
    if (!this.#isUnchanged(container) || partition.isEnded) return undefined;
    const inherited = history.log.tail() - log.tail(number);
    const candidates = catalog.of(number).slice(0, -1);
    return candidates.findLast((checkpoint) => {
      const { lsn, vector } = checkpoint.position;
      if (lsn <= history.base.lsn) return lsn === history.base.lsn;
      if (!this.isPastRetention(container, partition, checkpoint)) return false;
      if (!this.#backups.allows(number, lsn - inherited) || indexedLsn(store, number) < lsn) return false;
      if (stableIn(partition).coversAll(vector)) return true;
      this.#noteHolders(partition, checkpoint);
      return false;
    });
  }

  /** Keeps the base, the next checkpoint to trim to, and the newest; at least two where there are two. */
  async #prune(partition: PartitionReader): Promise<void> {
    const { catalog, runtime } = this.#context;
    const all = catalog.of(partition.number);
    const { lsn } = partition.history.base;
    const bases = all.filter(({ position }) => position.lsn === lsn);
    const later = all.filter(
      (checkpoint) => checkpoint.position.lsn > lsn && !isFenced(partition, checkpoint),
    );
    const kept = [...bases.slice(later.length > 0 ? -1 : -2), later[0], later.at(-1)];
    for (const checkpoint of all) {
      const isPinned = (this.#pinnedUntilMs.get(checkpoint) ?? 0) > runtime.monotonicMs();
      if (kept.includes(checkpoint) || (isPinned && later.includes(checkpoint))) continue;
      await catalog.remove(checkpoint);
    }
  }

  #noteHolders({ number }: PartitionReader, { position }: Checkpoint): void {
    const { directory, origin, reports } = this.#context;
    for (const region of directory.state.regions) {
      const hasAll =
        region.origin === origin || reports(number)?.get(region.origin)?.coversAll(position.vector);
      if (!hasAll) this.#holding.add(region.name);
    }
  }

  #report(): void {
    const { runtime, warn } = this.#context;
    const nowMs = runtime.monotonicMs();
    const since = [...this.#holding].map((name) => [name, this.#holdingSinceMs.get(name) ?? nowMs] as const);
    this.#holdingSinceMs = new Map(since);
    const heldBy = since.filter(([, sinceMs]) => nowMs - sinceMs >= REPORT_AFTER_MS).map(([name]) => name);
    for (const name of heldBy.filter((one) => !this.heldBy.includes(one))) {
      warn(`trimming is held back by ${name}; the log grows until that region catches up or is removed`);
    }
    this.heldBy = heldBy;
  }

  /** Drops the log and the checkpoints of a deleted container, once every running backup has copied it. */
  async drop(number: PartitionNumber): Promise<void> {
    const { directory, log, catalog } = this.#context;
    const revision = this.deleted.get(number) ?? directory.state.revision;
    this.deleted.set(number, revision);
    if (!this.#backups.allows(number, log.tail(number), revision)) return;
    this.deleted.delete(number);
    await log.drop(number);
    for (const checkpoint of [...catalog.of(number), ...catalog.of(number, 'seed')])
      await catalog.remove(checkpoint);
  }
}

/** A checkpoint that shows writes which a later failover cancelled is no base for rolling them back. */
function isFenced({ rollback }: PartitionReader, { position }: Checkpoint): boolean {
  return crossedFences(position, rollback.fences).length > 0;
}
