/**
 * Opens, suspends, splits, retires and drops the partitions of a host. It owns those that are not open yet,
 * or no longer.
 */
import { assert } from '../../base/index.ts';
import type { Origin } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Indexer } from '../../index/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { Cancel } from '../../runtime/index.ts';
import { DamagedRangeError, StoreFailedError } from '../../store/index.ts';
import { ViewsLostError } from '../checkpoint/rebuild-sources.ts';
import { needsConversion } from '../flush/index-conversion.ts';
import type { Partition } from '../partition.ts';
import type { PartitionReader } from '../partition-reader.ts';
import { clearViews, storedPartitions } from '../stored/stored-partitions.ts';
import { rollBackAll } from '../write/rollback.ts';
import { followTtl } from './follow-ttl.ts';
import { catchUp, type Growing, type HistoryWork, throughOutages } from './growing.ts';
import type { PartitionHostOptions, PartitionRules, SplitChild } from './host-options.ts';
import type { OpenPartitions } from './open-partitions.ts';
import { BACKGROUND_SHARE, loadPartition, type SharedResources } from './shared-resources.ts';

/** Log bytes that a split child applies between two yields: a few milliseconds of work. */
const GROWING_CHUNK_BYTES = 32 << 10;
/** Longer than any operation that may still read from a partition that was split or moved. */
export const RETIRED_VIEWS_MS = 10_000;
/** A store that damages a partition's new views this often in a row has failed as a whole. */
const REPAIRS_MAX = 3;

export class PartitionLifecycle {
  readonly #options: PartitionHostOptions;
  readonly #shared: SharedResources;
  readonly #open: OpenPartitions;
  /** Partitions that are catching up to replace others, and are not open yet. */
  readonly #growing = new Map<PartitionNumber, Promise<Growing>>();
  /** Cancels the timers that will delete the views of split or moved partitions. */
  readonly #retiring = new Set<Cancel>();
  /** The partitions that have views in memory, and have not ended: open ones, and those that catch up. */
  readonly #loaded = new Map<PartitionNumber, Partition>();
  readonly #stopWatching: Cancel | undefined;
  #isStopped = false;

  constructor(shared: SharedResources, open: OpenPartitions) {
    this.#options = shared.options;
    this.#shared = shared;
    this.#open = open;
    this.#stopWatching = shared.options.store.files?.onDamage(() => this.#followDamage());
  }

  /**
   * Opens a partition and catches it up with its log. `origin` is the id under which this region writes. It
   * replaces a suspended one, and repairs damaged views.
   * @throws DamagedRangeError if the partition cannot serve at all. LogDamagedError if its log is damaged, or
   * if the region has peers and cannot tell them which writes it has.
   */
  async open(
    number: PartitionNumber,
    origin: Origin,
    indexer: Indexer,
    rules: PartitionRules = {},
  ): Promise<Partition> {
    const { repairs } = this.#shared;
    const suspended = this.#open.get(number);
    assert(suspended?.isSuspended !== false, 'a partition is opened once');
    const known = repairs.failureOf(number);
    if (known !== undefined) throw known;
    const isAlone = rules.isOnlyRegion?.() === true;
    try {
      const partition = await this.#catchUpRepaired({ number, origin, indexer, rules });
      if (this.#isStopped && suspended !== undefined) throw suspended.damage;
      this.#enter(partition);
      if (partition.damage !== undefined && !isAlone) this.suspend(partition, undefined);
      if (partition.isSuspended) throw partition.damage;
      await this.setDefaultTtl(partition, rules.defaultTtl, rules.ttlPath);
      return partition;
    } catch (error) {
      const failure = repairs.failureOf(number);
      if (failure === undefined && !(error instanceof ViewsLostError)) throw error;
      repairs.noteOpened(number);
      const reason = String(Object(error).message);
      if (isAlone || this.#open.get(number) !== undefined) throw repairs.giveUp(number, reason);
      throw error instanceof ViewsLostError ? error : new ViewsLostError(failure?.message, { cause: error });
    }
  }

  /** Begins again whenever the partition's views turn out to be damaged. */
  async #catchUpRepaired(wanted: Parameters<typeof loadPartition>[1]): Promise<Partition> {
    const { number, rules } = wanted;
    const { repairs, flusher, dependencies } = this.#shared;
    // A repair leaves most of the event loop and of the flush backlog to the partitions that serve.
    const isRepair = this.#open.get(number) !== undefined;
    const pause = async () => {
      if (isRepair) await dependencies.turn();
      await flusher.awaitRoom(isRepair ? BACKGROUND_SHARE : 1);
    };
    for (let attempt = 0; ; attempt++) {
      try {
        const growing = await (this.#growing.get(number) ?? this.#load(wanted));
        const { partition, log, round } = growing;
        await round;
        this.#growing.delete(number);
        log.settle();
        await catchUp(growing, pause, isRepair ? GROWING_CHUNK_BYTES : undefined);
        await partition.modelKeys.declare(rules.modelKeys);
        while (partition.rollback.isDue) await partition.rollback.run();
        if (partition.isSuspended) throw partition.damage;
        return partition;
      } catch (error) {
        if (!(error instanceof DamagedRangeError) || this.#isStopped) throw error;
        const loaded = this.#loaded.get(number);
        if (loaded !== undefined) this.suspend(loaded, error);
        this.#growing.delete(number);
        if (repairs.failureOf(number) !== undefined) throw error;
        if (attempt === REPAIRS_MAX) throw new StoreFailedError(error.message, { cause: error });
      }
    }
  }

  async #load(wanted: Parameters<typeof loadPartition>[1], run?: HistoryWork): Promise<Growing> {
    const growing = await loadPartition(this.#shared, wanted, run);
    const { partition } = growing;
    this.#loaded.set(partition.number, partition);
    if (this.#isStopped) partition.end(stopping());
    this.#suspendIfDamaged(partition);
    return growing;
  }

  #followDamage(): void {
    for (const partition of this.#loaded.values()) this.#suspendIfDamaged(partition);
    this.#shared.repairs.clearLeftovers().catch(this.#failUnlessStopped);
  }

  #suspendIfDamaged(partition: Partition): void {
    if (partition.damage === undefined && this.#shared.repairs.damageOf(partition.number) !== undefined)
      this.suspend(partition, undefined);
  }

  /** Takes a partition out of service until it is opened or grown again; see repairs.ts. */
  suspend(reader: PartitionReader, cause: unknown): void {
    const { number } = reader;
    const { repairs, flusher } = this.#shared;
    const partition = reader as Partition;
    if (partition.isSuspended) return;
    partition.damage ??= repairs.refusalOf(number, cause);
    // One that was split, dropped or stopped is not opened again.
    if (partition.isEnded) return;
    this.#loaded.delete(number);
    this.#growing.delete(number);
    partition.end(partition.damage);
    flusher.forget(partition);
    const writing = Promise.all([partition.history.log.appended(), partition.expiry.building]);
    const quiet = writing.then(() => this.#release(partition));
    repairs.noteSuspended(number, quiet);
    if (this.#open.get(number) === partition) this.#options.onSuspension?.(number);
  }

  /**
   * Publishes the partition and notifies the listeners in one synchronous step, since it can be written as
   * soon as it is found. `parent` is the partition that it replaces, which is still open.
   */
  #enter(partition: Partition, parent?: PartitionNumber): void {
    this.#shared.versions.enter(partition, this.#open.get(parent ?? 0));
    this.#shared.parts.enter(partition);
    this.#shared.repairs.noteOpened(partition.number);
    if (this.#open.get(partition.number) === undefined) this.#open.add(partition, parent);
    else {
      this.#open.replace(partition);
      this.#options.onSuspension?.(partition.number);
    }
    if (needsConversion(partition)) this.#shared.flusher.markConverting(partition);
    // Even an empty child must store its position, or it would replay its whole log at each start.
    if (parent !== undefined) this.#shared.flusher.markBehind(partition);
  }

  /**
   * Builds a split child's views in the background from what its parent has logged so far, while the parent
   * stays open. Call it again to catch up further, or call `succeed` to finish the split.
   */
  async grow(child: SplitChild): Promise<Partition> {
    const { number, indexer, rules } = child;
    assert(this.#open.get(number) === undefined, 'a split child is not open yet');
    let growing = this.#growing.get(number);
    if (growing === undefined) {
      const run = throughOutages(this.#options.runtime, () => this.#isStopped);
      growing = this.#load(child, run);
      this.#growing.set(number, growing);
    }
    const grown = await growing.catch((error: unknown) => {
      if (error instanceof DamagedRangeError) this.#growing.delete(number);
      throw error;
    });
    const { partition } = grown;
    this.setIndexer(partition, indexer);
    partition.items.keepsHistory = rules.keepsHistory ?? false;
    await this.setDefaultTtl(partition, rules.defaultTtl, rules.ttlPath);
    const pause = async () => {
      await this.#shared.dependencies.turn();
      await this.#shared.flusher.awaitRoom(BACKGROUND_SHARE);
    };
    try {
      await catchUp(grown, pause, GROWING_CHUNK_BYTES);
      await partition.modelKeys.declare(rules.modelKeys);
    } catch (error) {
      // The child was dropped with its container, and so were the logs.
      if (!partition.isEnded) throw error;
    }
    if (partition.damage !== undefined) throw partition.damage;
    return partition;
  }

  /**
   * Replaces an open partition by its split children. The children have all of the parent's writes, and the
   * parent accepts none once they are open. Waiting operations and new writes on the parent fail with
   * `PartitionKeyRangeGone`: they had no effect, and can be retried on the children.
   */
  async succeed(parent: PartitionNumber, children: readonly SplitChild[]): Promise<void> {
    const before = this.#open.get(parent);
    assert(before !== undefined, 'the parent of a split is open');
    const moved = new DatabaseError('PartitionKeyRangeGone', 'The partition was split.');
    await this.#retireSkipped(children, moved);
    // Do nearly all of the work while the parent still accepts writes.
    for (const child of children) await this.grow(child);
    await before.seal(moved);
    const ready: Partition[] = [];
    for (const { number } of children) {
      const growing = await this.#growing.get(number);
      if (growing === undefined && this.#shared.repairs.quiet(number) !== undefined)
        throw this.#shared.repairs.refusalOf(number, undefined);
      assert(growing !== undefined, 'the children of a split have been built');
      growing.log.settle();
      await catchUp(growing, async () => undefined);
      ready.push(growing.partition);
    }
    while (ready.some(({ rollback }) => rollback.isDue)) await rollBackAll(() => ready);
    if (this.#isStopped || this.#open.get(parent) !== before) return;
    for (const { damage } of ready) if (damage !== undefined) throw damage;
    for (const partition of ready) {
      this.#growing.delete(partition.number);
      this.#enter(partition, parent);
    }
    this.#leave(before, moved);
    this.#retire(before);
  }

  /** Closes a partition that has moved to another shard. Its log stays until `drop`. */
  retire(number: PartitionNumber, reason: DatabaseError): void {
    const partition = this.#open.get(number);
    if (partition === undefined || this.#isStopped) return;
    this.#leave(partition, reason);
    this.#retire(partition);
  }

  /**
   * Retires children of an earlier split that will never open, because the region learned of both at once.
   */
  async #retireSkipped(children: readonly SplitChild[], reason: DatabaseError): Promise<void> {
    for (const number of children.flatMap(({ rules }) => rules.descent?.ancestors ?? [])) {
      const growing = this.#growing.get(number);
      if (growing === undefined) continue;
      const { partition } = await growing;
      if (this.#isStopped || partition.isEnded) continue;
      this.#leave(partition, reason);
      this.#retire(partition);
    }
  }

  /** Deletes the partition's views after a delay, so that running reads can finish. */
  #retire(partition: Partition): void {
    const cancel = this.#options.runtime.after(RETIRED_VIEWS_MS, () => {
      this.#retiring.delete(cancel);
      this.#release(partition)
        .then(() => this.#clearViews(partition.number))
        .catch(this.#failUnlessStopped);
    });
    this.#retiring.add(cancel);
  }

  async #clearViews(number: PartitionNumber): Promise<void> {
    await this.#shared.repairs.quiet(number);
    await clearViews(this.#options.store, number);
    this.#shared.repairs.forget(number);
  }

  /** For work that a stop does not await: the store may close under it, and the next start finishes it. */
  readonly #failUnlessStopped = (error: unknown): void => {
    if (!this.#isStopped) this.#options.onFailed(error);
  };

  async #release(partition: Partition): Promise<void> {
    partition.items.cache.clear();
    // The running batch may still hold keys of the partition; later batches will not.
    await this.#shared.flusher.batchEnd();
    await this.#shared.compactor.leave(partition);
  }

  /**
   * Deletes what earlier processes left behind: the views of partitions that are not in `serving`, and the
   * logs that `isKept` rejects. It must accept the logs of ancestors. Call this before any partition is
   * opened.
   */
  async forgetOthers(
    serving: ReadonlySet<PartitionNumber>,
    isKept: (number: PartitionNumber) => boolean,
  ): Promise<void> {
    const { log, store, checkpoints } = this.#options;
    for (const number of new Set([...log.partitions(), ...(checkpoints?.partitions() ?? [])]))
      if (!isKept(number)) await this.#dropLog(number);
    this.#shared.repairs.expect(serving);
    for (const number of await storedPartitions(store))
      if (!serving.has(number)) await clearViews(store, number);
  }

  /** Deletes partitions with their logs and views. Pass a partition together with its ancestors. */
  async drop(...numbers: readonly PartitionNumber[]): Promise<void> {
    const grown: Partition[] = [];
    for (const number of numbers) {
      const growing = await this.#growing.get(number)?.catch(() => undefined);
      if (growing !== undefined) grown.push(growing.partition);
    }
    const open = [...numbers.flatMap((number) => this.#open.get(number) ?? []), ...grown];
    // End them first: a partly deleted log would look damaged to a reader that is still in it.
    for (const partition of open)
      this.#leave(partition, new DatabaseError('OwnerNotFound', 'Owner resource does not exist'));
    for (const partition of open) await this.#release(partition);
    // The logs go first: on a full disk, that makes the room in which the store can delete.
    for (const number of numbers) await this.#dropLog(number);
    for (const number of numbers) await this.#clearViews(number);
  }

  #leave(partition: Partition, reason: DatabaseError): void {
    const { number } = partition;
    this.#growing.delete(number);
    this.#loaded.delete(number);
    this.#open.remove(number, () => {
      partition.end(reason);
      this.#shared.flusher.forget(partition);
      this.#shared.parts.note(partition);
    });
  }

  async #dropLog(number: PartitionNumber): Promise<void> {
    assert(this.#open.get(number) === undefined, 'a partition is closed before its log is dropped');
    await (this.#options.dropLog?.(number) ?? this.#options.log.drop(number));
  }

  /** Applies the container's current indexing policy to queries and writes from now on. */
  setIndexer(partition: Partition, indexer: Indexer): void {
    if (partition.indexes.indexer === indexer || partition.isEnded) return;
    partition.indexes.follow(indexer);
    if (needsConversion(partition)) this.#shared.flusher.markConverting(partition);
  }

  /**
   * Applies the container's current time to live to reads from now on. Resolves when the expiry index is
   * ready for queries, which takes a while if the container has items and had no time to live.
   */
  setDefaultTtl(partition: Partition, defaultTtl: number | undefined, ttlPath?: string): Promise<void> {
    const build = { partition, store: this.#options.store, batchEnd: () => this.#shared.flusher.batchEnd() };
    return followTtl(build, { defaultTtl, ttlPath }, (error) => {
      if (error instanceof DamagedRangeError) this.suspend(partition, error);
      else this.#failUnlessStopped(error);
    });
  }

  /** Ends every partition, for a host that stops. */
  stop(): void {
    const reason = stopping();
    this.#isStopped = true;
    this.#stopWatching?.();
    for (const cancel of this.#retiring) cancel();
    for (const partition of new Set([...this.#open.all(), ...this.#loaded.values()])) partition.end(reason);
    for (const growing of this.#growing.values()) {
      growing.then(({ partition }) => partition.end(reason)).catch(() => undefined);
    }
  }
}

function stopping(): DatabaseError {
  return new DatabaseError('ServiceUnavailable', 'The region is stopping.');
}
