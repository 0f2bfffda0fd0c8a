/**
 * Deletes the start of each log, up to a checkpoint, which is then the log's *log base*. It also deletes the
 * checkpoints that are no longer needed, and the logs of ancestors once no split child reads them.
 *
 * Anything that still needs the entries *log holds* the log. To trim past a region that lacks entries, this
 * region must first *announce* that in the account directory; see trim-announcer.ts.
 */
import { type ContainerRecord, moveOf } from '../../account/index.ts';
import type { LogHolder } from '../../api/management/index.ts';
import { VersionVector } from '../../causality/index.ts';
import type { Lsn, PartitionNumber } from '../../log/index.ts';
import { type Checkpoint, indexedLsn, type PartitionReader } from '../../partition/index.ts';
import { historyMinutes, traitsOf } from '../../resource/index.ts';
import type { BackupHold } from './backup-hold.ts';
import { LogHolders } from './log-holders.ts';
import { LogLimit } from './log-limit.ts';
import { StandbyHold } from './standby-hold.ts';
import type { StorageContext } from './storage-options.ts';
import { isFenced, type ListedPartition, mayRollBack, type TrimAnnouncer } from './trim-announcer.ts';

/** A checkpoint that is being copied is kept for this long after the last read. */
const PIN_MS = 60_000;

/**
 * Trims each log to the newest checkpoint below which no region, standby, change feed, rollback or backup
 * reads. Regions, standbys and silent backups hold a log only up to `--log-keep`.
 */
export class Trimmer {
  readonly #context: StorageContext;
  readonly #backups: BackupHold;
  readonly #announcer: TrimAnnouncer;
  /**
   * The checkpoints to which a trim was issued. One may not be the base yet, if a sibling needs an ancestor's
   * log.
   */
  readonly #trimmedTo = new WeakSet<Checkpoint>();
  /** The checkpoints that were read whole before they replaced something. */
  readonly #verified = new WeakSet<Checkpoint>();
  readonly #pinnedUntilMs = new WeakMap<Checkpoint, number>();
  /** Checkpoints that may become the base although a region lacks their writes. */
  readonly #announced = new WeakSet<Checkpoint>();
  /** Checkpoints that may become the base although a standby or a failover's report needs their entries. */
  readonly #pastLimit = new WeakSet<Checkpoint>();
  /** The logs that are kept only for a backup, each with a revision of the account that no longer has it. */
  readonly deleted = new Map<PartitionNumber, number>();
  readonly holders: LogHolders;
  readonly limit: LogLimit;
  readonly standbys: StandbyHold;

  constructor(context: StorageContext, backups: BackupHold, announcer: TrimAnnouncer) {
    this.#context = context;
    this.#backups = backups;
    this.#announcer = announcer;
    this.limit = new LogLimit(context);
    this.holders = new LogHolders(context);
    this.standbys = new StandbyHold(context.runtime);
  }

  async tick(): Promise<void> {
    const { directory, isStopped } = this.#context;
    for (const container of Object.values(directory.state.containers)) {
      if (isStopped()) return;
      if (
        container.partitions.some(({ number, trims }) => trims || this.#context.catalog.of(number).length > 0)
      )
        await this.#trimContainer(container);
    }
    this.holders.report();
    for (const number of [...this.deleted.keys()]) if (!isStopped()) await this.drop(number);
  }

  /** Keeps a checkpoint that another region or a backup is copying, unless the log is trimmed past it. */
  pin(checkpoint: Checkpoint): void {
    this.#pinnedUntilMs.set(checkpoint, this.#context.runtime.monotonicMs() + PIN_MS);
  }

  /** Whether rollbacks, restores and the change feed can do without the log before the checkpoint. */
  isPastRetention(
    { definition }: ContainerRecord,
    partition: PartitionReader,
    checkpoint: Checkpoint,
  ): boolean {
    const { runtime, directory, changeHistoryMinutes = 0 } = this.#context;
    if (mayRollBack(this.#context, partition, checkpoint)) return false;
    const leastMinutes = traitsOf(definition.model).hasChangeStreams ? changeHistoryMinutes : 0;
    const feedMs = Math.max(historyMinutes(definition), leastMinutes) * 60_000;
    const retentionMs = Math.max(feedMs, directory.state.restoreWindow?.keepMs ?? 0);
    return retentionMs === 0 || runtime.nowMs() - checkpoint.createdMs > retentionMs;
  }

  async #trimContainer(container: ContainerRecord): Promise<void> {
    const { host, log, catalog } = this.#context;
    const needed = new Set<PartitionNumber>();
    const ancestors = new Set<PartitionNumber>();
    for (const record of container.partitions) {
      const partition = host.get(record.number);
      const isIndependent = partition !== undefined && (await this.trim({ container, record, partition }));
      if (partition !== undefined) this.#noteHolders({ container, record, partition });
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
  #reshaping({ rid, splits }: ContainerRecord): 'split' | 'move' | undefined {
    const { state } = this.#context.directory;
    const move = moveOf(state);
    if (move?.containerRid === rid && move.from === state.shard) return 'move';
    return splits?.length ? 'split' : undefined;
  }

  /**
   * Whether the container has no split or move in progress, and still has this record's partitions and
   * retention.
   */
  #isUnchanged(container: ContainerRecord): boolean {
    const { directory, isStopped } = this.#context;
    const present = directory.state.containers[container.rid];
    if (isStopped() || present === undefined || this.#reshaping(present) !== undefined) return false;
    return (
      present === container ||
      (historyMinutes(present.definition) === historyMinutes(container.definition) &&
        present.partitions.every(({ number }, place) => number === container.partitions[place]?.number))
    );
  }

  /** Trims the partition's own log. True when the partition needs nothing of its ancestors any more. */
  async trim(of: ListedPartition): Promise<boolean> {
    const { container, partition } = of;
    if (partition.damage !== undefined) return false;
    await this.#announcer.retract(of);
    await this.#enforceLimit(of);
    const { catalog, store } = this.#context;
    const { history, number } = partition;
    const { positions } = partition.durable;
    const target = this.#target(container, partition);
    const isAhead = target !== undefined && target.position.lsn > history.base.lsn;
    const mustTrim = isAhead && !this.#trimmedTo.has(target);
    // The checkpoint is about to become the only copy of these entries, beside the store.
    if (target !== undefined && (mustTrim || this.#replacesOthers(partition, target))) {
      if (!(await catalog.verify(target))) return false;
      this.#verified.add(target);
      await catalog.releaseSetAside(number);
      if (this.#target(container, partition) !== target) return false;
    }
    if (mustTrim) {
      history.expectBase(target.position);
      await history.log.trim(target.position.lsn);
      this.#trimmedTo.add(target);
      if (!partition.isEnded) await positions.dropBefore(target.position.lsn, store, number);
    }
    if (this.#isUnchanged(container) && !partition.isEnded) await this.#prune(partition);
    return target !== undefined;
  }

  /** Whether an unverified base is about to replace a damaged checkpoint, or another of the same LSN. */
  #replacesOthers({ number, history }: PartitionReader, base: Checkpoint): boolean {
    const { catalog, keepsTwoCheckpoints } = this.#context;
    if (this.#verified.has(base)) return false;
    if (catalog.awaitsReplacement(number)) return true;
    const isTwin = (other: Checkpoint) => other !== base && other.position.lsn === base.position.lsn;
    return !keepsTwoCheckpoints && history.checkpoints().some(isTwin);
  }

  /**
   * The checkpoints to which a log may be trimmed, if nothing holds it. The newest is left out where two are
   * kept. It is also left out while an older one is being copied, or the next round would end that copy.
   */
  #trimmable(number: PartitionNumber): Checkpoint[] {
    const all = this.#context.catalog.of(number);
    const older = all.slice(0, -1);
    return this.#context.keepsTwoCheckpoints || older.some((one) => this.#isPinned(one)) ? older : all;
  }

  #isPinned(checkpoint: Checkpoint): boolean {
    return (this.#pinnedUntilMs.get(checkpoint) ?? 0) > this.#context.runtime.monotonicMs();
  }

  /** The checkpoints that could become the base, unless a reader holds the log. */
  #candidates(container: ContainerRecord, partition: PartitionReader): Checkpoint[] {
    const { store } = this.#context;
    const { number, history } = partition;
    if (!this.#isUnchanged(container) || partition.isEnded) return [];
    return this.#trimmable(number).filter((checkpoint) => {
      const { lsn } = checkpoint.position;
      if (lsn <= history.base.lsn) return lsn === history.base.lsn;
      return this.isPastRetention(container, partition, checkpoint) && indexedLsn(store, number) >= lsn;
    });
  }

  #target(container: ContainerRecord, partition: PartitionReader): Checkpoint | undefined {
    return this.#candidates(container, partition).findLast((one) => !this.#isHeld(partition, one));
  }

  #isHeld(partition: PartitionReader, checkpoint: Checkpoint): boolean {
    if (checkpoint.position.lsn === partition.history.base.lsn) return false;
    const isBackedUp = this.#backups.allows(partition.number, this.#ownLsn(partition, checkpoint));
    return (
      !isBackedUp ||
      this.#awaitsCount(checkpoint) ||
      this.#awaitsStandbys(partition, checkpoint) ||
      this.#awaitsRegions(partition, checkpoint)
    );
  }

  /** After a forced failover, the lost region counts its writes at risk from its log. */
  #awaitsCount(checkpoint: Checkpoint): boolean {
    const { origin, directory } = this.#context;
    const { failovers, regions } = directory.state;
    const isOpen = failovers?.findLast((report) => report.origin === origin)?.replicated !== undefined;
    if (!isOpen || this.#pastLimit.has(checkpoint)) return false;
    return regions.some((region) => region.origin === origin && region.phase === 'offline');
  }

  #awaitsStandbys({ number }: PartitionReader, checkpoint: Checkpoint): boolean {
    return (
      !this.#pastLimit.has(checkpoint) && this.standbys.lacking(number, checkpoint.position.lsn).length > 0
    );
  }

  #awaitsRegions(partition: PartitionReader, checkpoint: Checkpoint): boolean {
    return (
      !this.#announced.has(checkpoint) &&
      !this.#context.stableIn(partition).coversAll(checkpoint.position.vector)
    );
  }

  /** Backups count a partition's entries without those of its ancestors. */
  #ownLsn({ number, history }: PartitionReader, { position }: Checkpoint): Lsn {
    return position.lsn - history.log.tail() + this.#context.log.tail(number);
  }

  /** Beyond `--log-keep`, stops keeping the log for standbys, silent backups and regions (decision 142). */
  async #enforceLimit(of: ListedPartition): Promise<void> {
    const { container, record, partition } = of;
    const { origin, warn } = this.#context;
    const wanted = this.#candidates(container, partition).at(-1);
    if (wanted === undefined || !this.#isHeld(partition, wanted)) return this.limit.release(partition);
    if (!(await this.limit.isExceededBy(partition)) || partition.isEnded) return;
    this.#pastLimit.add(wanted);
    if (await this.#backups.releaseSilent(partition.number, this.#ownLsn(partition, wanted)))
      warn('the log has passed --log-keep, and is no longer kept for a backup that has stopped reporting');
    const mayAnnounce = this.#announcer.isFinal(partition, wanted);
    if (!mayAnnounce || !this.#awaitsRegions(partition, wanted)) return this.limit.unstick(partition);
    const blockers = this.#announcer.blockers(record, origin, partition.vector);
    for (const name of blockers) this.holders.note({ kind: 'handover', name });
    if (blockers.length > 0 || !(await this.#announcer.announce(of, wanted.position.vector)))
      return this.limit.noteStuck(partition, `range ${record.id} of ${this.#nameOf(container)}`);
    this.#announced.add(wanted);
    this.limit.release(partition);
  }

  /** Keeps the base, the next checkpoint to trim to, and the newest. */
  async #prune(partition: PartitionReader): Promise<void> {
    const { catalog } = this.#context;
    const all = catalog.of(partition.number);
    const { lsn } = partition.history.base;
    const bases = all.filter(({ position }) => position.lsn === lsn);
    const later = all.filter(
      (checkpoint) => checkpoint.position.lsn > lsn && !isFenced(partition, checkpoint),
    );
    const isAlone = bases
      .slice(-1)
      .some((one) => this.#verified.has(one) && !this.#context.keepsTwoCheckpoints);
    const kept = [...bases.slice(later.length > 0 || isAlone ? -1 : -2), later[0], later.at(-1)];
    for (const checkpoint of all) {
      if (kept.includes(checkpoint) || (this.#isPinned(checkpoint) && later.includes(checkpoint))) continue;
      await catalog.remove(checkpoint);
    }
  }

  #noteHolders({ container, record, partition }: ListedPartition): void {
    const { directory, origin, reports } = this.#context;
    if (partition.isEnded) return;
    const { number, history } = partition;
    const wanted = this.#trimmable(number).at(-1);
    const awaited = new VersionVector(this.#announcer.own(record)?.base ?? []);
    if (wanted !== undefined && wanted.position.lsn > history.base.lsn) {
      awaited.join(wanted.position.vector);
      const kind = this.#containerHold(container, partition, wanted);
      if (kind !== undefined) this.holders.note({ kind, name: this.#nameOf(container) });
      for (const id of this.#backups.lacking(number, this.#ownLsn(partition, wanted)))
        this.holders.note({ kind: 'backup', name: id });
      for (const name of this.standbys.lacking(number, wanted.position.lsn))
        this.holders.note({ kind: 'standby', name });
    }
    if (awaited.total() === 0) return;
    for (const region of directory.state.regions) {
      const hasAll = region.origin === origin || reports(number)?.get(region.origin)?.coversAll(awaited);
      if (!hasAll) this.holders.note({ kind: 'region', name: region.name });
    }
  }

  #nameOf({ databaseRid, definition }: ContainerRecord): string {
    return `${this.#context.directory.state.databases[databaseRid]?.id}/${definition.id}`;
  }

  #containerHold(
    container: ContainerRecord,
    partition: PartitionReader,
    wanted: Checkpoint,
  ): LogHolder['kind'] | undefined {
    if (this.#awaitsCount(wanted)) return 'failover';
    if (this.isPastRetention(container, partition, wanted)) return this.#reshaping(container);
    return mayRollBack(this.#context, partition, wanted) ? 'failover' : 'retention';
  }

  /** Drops the log and the checkpoints of a deleted container, once every running backup has copied it. */
  async drop(number: PartitionNumber): Promise<void> {
    const { directory, log, catalog } = this.#context;
    const revision = this.deleted.get(number) ?? directory.state.revision;
    this.deleted.set(number, revision);
    if (!this.#backups.allows(number, log.tail(number), revision)) return;
    this.deleted.delete(number);
    await log.drop(number);
    await catalog.removeAll(number);
  }
}
