/**
 * Opens, splits, retires and drops the partitions of a host. It owns those that are not open yet, or no
 * longer.
 */
import { assert } from '../../base/index.ts';
import type { Origin } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Indexer } from '../../index/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { Cancel } from '../../runtime/index.ts';
import { needsConversion } from '../indexing/index-conversion.ts';
import type { Partition } from '../partition.ts';
import { followTtl } from '../ttl/follow-ttl.ts';
import { rollBackAll } from '../write/rollback.ts';
import { catchUp, type Growing, throughOutages } from './growing.ts';
import type { PartitionHostOptions, PartitionRules, SplitChild } from './host-options.ts';
import type { OpenPartitions } from './open-partitions.ts';
import { BACKGROUND_SHARE, loadPartition, type SharedResources } from './shared-resources.ts';
import { clearViews, storedPartitions } from './stored-partitions.ts';

/** Log bytes that a split child applies between two yields: a few milliseconds of work. */
const GROWING_CHUNK_BYTES = 32 << 10;
/** Longer than any operation that may still read from a partition that was split or moved. */
export const RETIRED_VIEWS_MS = 10_000;

export class PartitionLifecycle {
  readonly #options: PartitionHostOptions;
  readonly #shared: SharedResources;
  readonly #open: OpenPartitions;
  /** Partitions that are catching up to replace others, and are not open yet. */
  readonly #growing = new Map<PartitionNumber, Promise<Growing>>();
  /** Cancels the timers that will delete the views of split or moved partitions. */
  readonly #retiring = new Set<Cancel>();
  #isStopped = false;

  constructor(shared: SharedResources, open: OpenPartitions) {
    this.#options = shared.options;
    this.#shared = shared;
    this.#open = open;
  }

  /**
   * Opens a partition and catches it up with its log. `origin` is the id under which this region writes.
   * @throws LogDamagedError when the log no longer has what the store lacks.
   */
  async open(
    number: PartitionNumber,
    origin: Origin,
    indexer: Indexer,
    rules: PartitionRules = {},
  ): Promise<Partition> {
    assert(this.#open.get(number) === undefined, 'a partition is opened once');
    const growing = await (this.#growing.get(number) ??
      loadPartition(this.#shared, { number, origin, indexer, rules }));
    const { partition, log, round } = growing;
    await round;
    this.#growing.delete(number);
    log.settle();
    await catchUp(growing, async () => this.#shared.flusher.backpressure());
    await partition.modelKeys.declare(rules.modelKeys);
    while (partition.rollback.isDue) await partition.rollback.run();
    this.#enter(partition);
    await this.setDefaultTtl(partition, rules.defaultTtl, rules.ttlPath);
    return partition;
  }

  /**
   * Publishes the partition and notifies the listeners in one synchronous step, since it can be written as
   * soon as it is found. `parent` is the partition that it replaces, which is still open.
   */
  #enter(partition: Partition, parent?: PartitionNumber): void {
    this.#shared.versions.enter(partition, this.#open.get(parent ?? 0));
    this.#shared.parts.enter(partition);
    this.#open.add(partition, parent);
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
      growing = loadPartition(this.#shared, child, run);
      this.#growing.set(number, growing);
    }
    const grown = await growing;
    const { partition } = grown;
    this.setIndexer(partition, indexer);
    partition.items.keepsHistory = rules.keepsHistory ?? false;
    await this.setDefaultTtl(partition, rules.defaultTtl, rules.ttlPath);
    const pause = async () => {
      await this.#shared.dependencies.turn();
      await this.#shared.flusher.backpressure(BACKGROUND_SHARE);
    };
    try {
      await catchUp(grown, pause, GROWING_CHUNK_BYTES);
      await partition.modelKeys.declare(rules.modelKeys);
    } catch (error) {
      // The child was dropped with its container, and so were the logs.
      if (!partition.isEnded) throw error;
    }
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
      assert(growing !== undefined, 'the children of a split have been built');
      growing.log.settle();
      await catchUp(growing, async () => undefined);
      ready.push(growing.partition);
    }
    while (ready.some(({ rollback }) => rollback.isDue)) await rollBackAll(() => ready);
    if (this.#isStopped || this.#open.get(parent) !== before) return;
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
        .then(() => clearViews(this.#options.store, partition.number))
        .catch(this.#failUnlessStopped);
    });
    this.#retiring.add(cancel);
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
    for (const number of numbers) await clearViews(this.#options.store, number);
  }

  #leave(partition: Partition, reason: DatabaseError): void {
    const { number } = partition;
    this.#growing.delete(number);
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
    return followTtl(build, { defaultTtl, ttlPath }, this.#failUnlessStopped);
  }

  /** Ends every partition, for a host that stops. */
  stop(): void {
    const reason = new DatabaseError('ServiceUnavailable', 'The region is stopping.');
    this.#isStopped = true;
    for (const cancel of this.#retiring) cancel();
    for (const partition of this.#open.all()) partition.end(reason);
    for (const growing of this.#growing.values()) {
      growing.then(({ partition }) => partition.end(reason)).catch(() => undefined);
    }
  }
}
