import { assert, WeightedCache } from '../../base/index.ts';
import type { Origin, VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Indexer } from '../../index/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { EpkRange } from '../../resource/index.ts';
import { type Cancel, CooperativeScheduler, SpareTime } from '../../runtime/index.ts';
import type { QuerySource } from '../../scan/index.ts';
import { ItemCache } from '../cache/item-cache.ts';
import { type ItemVersions, readVersions } from '../changes/all-versions.ts';
import type { ChangesRequest } from '../changes/change-scan.ts';
import { type ChangedItems, readNewest } from '../changes/newest-versions.ts';
import { PartitionHistory } from '../checkpoint/partition-history.ts';
import { recoverViews } from '../checkpoint/recover-views.ts';
import { stateKey } from '../codec/store-key.ts';
import { Flusher } from '../flush/flusher.ts';
import { GarbageCollector } from '../gc/garbage-collector.ts';
import { IndexCompactor } from '../indexing/index-compactor.ts';
import { needsConversion } from '../indexing/index-conversion.ts';
import { VectorMemory } from '../indexing/vector-views.ts';
import { Partition } from '../partition.ts';
import type { FlushablePartition, PartitionReader } from '../partition-interfaces.ts';
import { EarlierVersions } from '../read/earlier-versions.ts';
import { type KeyedText, type KeyScan, scanKeys } from '../read/key-scan.ts';
import { openSource, type SourceDependencies, type SourceView } from '../read/partition-source.ts';
import type { OpenedListener, PartitionTable, ReplicatedPartition } from '../replicated-partition.ts';
import { hasExpiryIndex, storedExpiryBasis } from '../ttl/expiry-index.ts';
import { followTtl } from '../ttl/follow-ttl.ts';
import { PartitionLog } from '../write/partition-log.ts';
import { receiveTogether } from '../write/receive.ts';
import { rollBackAll } from '../write/rollback.ts';
import { catchUp, type Growing, once, throughOutages } from './growing.ts';
import type { PartitionHostOptions, PartitionRules, SplitChild } from './host-options.ts';
import { clearViews, storedPartitions } from './stored-partitions.ts';

/** The share of the flush backlog that background work may use; the rest is kept for client writes. */
const BACKGROUND_SHARE = 0.25;
/** Log bytes that a split child applies between two yields: a few milliseconds of work. */
const GROWING_CHUNK_BYTES = 32 << 10;
/** Longer than any operation that may still read from a partition that was split or moved. */
export const RETIRED_VIEWS_MS = 10_000;

/** Small enough that a query can visit all dirty items, large enough that a batch is worth its sync. */
const BATCH_ITEMS = 1024;
/** Index blocks get this share of the cache, and items the rest. */
const BLOCK_CACHE_SHARE = 1 / 8;
/** Some 180,000 vectors of 256 dimensions, or 35,000 of 1,536, with their graphs. */
const VECTOR_BYTES_MAX = 256 * 1024 * 1024;

/** All physical partitions of one region's node: they share its log, store, cache and flusher. */
export class PartitionHost implements PartitionTable {
  readonly versions = new EarlierVersions();
  readonly #options: PartitionHostOptions;
  readonly #cache: ItemCache;
  readonly #dependencies: SourceDependencies;
  readonly #vectorMemory: VectorMemory;
  readonly #compactor: IndexCompactor;
  readonly #flusher: Flusher;
  readonly #collector: GarbageCollector;
  readonly #partitions = new Map<PartitionNumber, Partition>();
  /** Partitions that are catching up to replace others, and are not open yet. */
  readonly #growing = new Map<PartitionNumber, Promise<Growing>>();
  /** Cancels the timers that will delete the views of split or moved partitions. */
  readonly #retiring = new Set<Cancel>();
  #isStopped = false;
  readonly #openedListeners = new Set<OpenedListener>();
  readonly #durableListeners = new Set<(numbers: readonly PartitionNumber[]) => void>();
  readonly #droppedListeners = new Set<(number: PartitionNumber) => void>();
  readonly #removeLogListener: () => void;

  constructor(options: PartitionHostOptions) {
    this.#options = options;
    this.#cache = new ItemCache(options.cacheBytesMax * (1 - BLOCK_CACHE_SHARE));
    this.#dependencies = {
      blocks: new WeightedCache(options.cacheBytesMax * BLOCK_CACHE_SHARE),
      turn: new CooperativeScheduler(options.runtime).begin(),
    };
    this.#collector = new GarbageCollector({
      ...options,
      turn: this.#dependencies.turn,
      backpressure: () => this.#flusher.backpressure(BACKGROUND_SHARE),
    });
    this.#vectorMemory = new VectorMemory(options.vectorBytesMax ?? VECTOR_BYTES_MAX);
    const { spareTime = new SpareTime(options.runtime) } = options;
    this.#compactor = new IndexCompactor({
      ...options,
      spareTime,
      onMerged: (partition) => this.#flusher.markBehind(partition),
    });
    this.#flusher = new Flusher({
      ...options,
      spareTime,
      batchItems: options.batchItems ?? BATCH_ITEMS,
      compactor: this.#compactor,
    });
    this.#removeLogListener = options.log.onDurable((numbers) => this.#logAdvanced(numbers));
  }

  #logAdvanced(numbers: readonly PartitionNumber[]): void {
    for (const number of numbers) this.#partitions.get(number)?.logAdvanced();
    for (const listener of this.#durableListeners) listener(numbers);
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
    assert(!this.#partitions.has(number), 'a partition is opened once');
    const growing = await (this.#growing.get(number) ?? this.#load(number, origin, indexer, rules));
    const { partition, log, round } = growing;
    await round;
    this.#growing.delete(number);
    log.settle();
    await catchUp(growing, async () => this.#flusher.backpressure());
    await partition.modelKeys.declare(rules.modelKeys);
    while (partition.rollback.isDue) await partition.rollback.run();
    this.#enter(partition);
    await this.setDefaultTtl(partition, rules.defaultTtl, rules.ttlPath);
    return partition;
  }

  async #load(
    number: PartitionNumber,
    origin: Origin,
    indexer: Indexer,
    { descent, uniqueKeys, keepsHistory = false, replaysUpdates = () => false }: PartitionRules,
    run = once,
  ): Promise<Growing> {
    const { store, clock, runtime } = this.#options;
    const log = new PartitionLog(this.#options.log, number, descent?.ancestors, this.#options.onAppend);
    const history = new PartitionHistory(log, this.#options.checkpoints);
    const { turn } = this.#dependencies;
    await run(() => recoverViews(history, { store, number, range: descent?.range, indexer, turn }));
    const partition = new Partition({
      number,
      origin,
      descent,
      history,
      store,
      cache: this.#cache.forPartition(),
      clock,
      indexer,
      uniqueKeys,
      interpreters: this.#options.interpreters ?? {},
      replaysUpdates,
      vectorViews: { runtime, memory: this.#vectorMemory },
      versions: this.versions,
      onBehind: (behind) => this.#flusher.markBehind(behind),
      onDirty: (...change) => this.#flusher.markDirty(...change),
      backpressure: (entries) => this.#options.awaitSpace?.(number, entries) ?? this.backpressure(),
      turn: this.#dependencies.turn,
      admitWrite: this.#options.admitWrite,
      admitEntry: this.#options.admitEntry,
      fencing: this.#options.fencing,
      expiryMs: this.#options.expiryMs ?? (() => runtime.nowMs()),
      endsByEntry: this.#options.endsByEntry,
      onBroken: this.#options.onFailed,
    });
    partition.keepsHistory = keepsHistory;
    // Flushes during recovery must maintain the expiry index too.
    partition.expiry.isIndexed = hasExpiryIndex(store, number);
    partition.expiry.basis = storedExpiryBasis(store, number);
    await partition.load();
    return { partition, log, run, round: Promise.resolve() };
  }

  /**
   * Publishes the partition and notifies the listeners in one synchronous step, since it can be written as
   * soon as it is found. `parent` is the partition that it replaces, which is still open.
   */
  #enter(partition: Partition, parent?: PartitionNumber): void {
    const { number } = partition;
    this.#partitions.set(number, partition);
    this.versions.enter(partition, this.#partitions.get(parent ?? 0));
    for (const listener of this.#openedListeners) listener(number, parent);
    if (needsConversion(partition)) this.#flusher.markConverting(partition);
    // Even an empty child must store its position, or it would replay its whole log at each start.
    if (parent !== undefined) this.#flusher.markBehind(partition);
  }

  // --- splits ------------------------------------------------------------------------------------------

  /**
   * Builds a split child's views in the background from what its parent has logged so far, while the parent
   * stays open. Call it again to catch up further, or call `succeed` to finish the split.
   */
  async grow(heir: SplitChild): Promise<Partition> {
    const { number, origin, indexer, rules } = heir;
    assert(!this.#partitions.has(number), 'what serves has grown up');
    let growing = this.#growing.get(number);
    if (growing === undefined) {
      const run = throughOutages(this.#options.runtime, () => this.#isStopped);
      growing = this.#load(number, origin, indexer, rules, run);
      this.#growing.set(number, growing);
    }
    const grown = await growing;
    const { partition } = grown;
    this.setIndexer(partition, indexer);
    partition.keepsHistory = rules.keepsHistory ?? false;
    await this.setDefaultTtl(partition, rules.defaultTtl, rules.ttlPath);
    const pause = async () => {
      await this.#dependencies.turn();
      await this.#flusher.backpressure(BACKGROUND_SHARE);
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
  async succeed(parent: PartitionNumber, heirs: readonly SplitChild[]): Promise<void> {
    const before = this.#partitions.get(parent);
    assert(before !== undefined, 'only what is open is succeeded');
    const moved = new DatabaseError('PartitionKeyRangeGone', 'The partition was split.');
    await this.#retireSkipped(heirs, moved);
    // Do nearly all of the work while the parent still accepts writes.
    for (const heir of heirs) await this.grow(heir);
    await before.seal(moved);
    const ready: Partition[] = [];
    for (const { number } of heirs) {
      const growing = await this.#growing.get(number);
      assert(growing !== undefined, 'heirs have grown');
      growing.log.settle();
      await catchUp(growing, async () => undefined);
      ready.push(growing.partition);
    }
    while (ready.some(({ rollback }) => rollback.isDue)) await rollBackAll(() => ready);
    if (this.#isStopped || this.#partitions.get(parent) !== before) return;
    for (const partition of ready) {
      this.#growing.delete(partition.number);
      this.#enter(partition, parent);
    }
    this.#leave(before, moved);
    this.#retire(before);
  }

  /** Closes a partition that has moved to another shard. Its log stays until `drop`. */
  retire(number: PartitionNumber, reason: DatabaseError): void {
    const partition = this.#partitions.get(number);
    if (partition === undefined || this.#isStopped) return;
    this.#leave(partition, reason);
    this.#retire(partition);
  }

  /**
   * Retires children of an earlier split that will never open, because the region learned of both at once.
   */
  async #retireSkipped(heirs: readonly SplitChild[], reason: DatabaseError): Promise<void> {
    for (const number of heirs.flatMap(({ rules }) => rules.descent?.ancestors ?? [])) {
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
    partition.cache.clear();
    // The running batch may still hold keys of the partition; later batches will not.
    await this.#flusher.batchEnd();
    await this.#compactor.leave(partition);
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
    const open = [...numbers.flatMap((number) => this.#partitions.get(number) ?? []), ...grown];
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
    const wasOpen = this.#partitions.delete(number);
    partition.end(reason);
    this.#flusher.forget(partition);
    if (wasOpen) for (const listener of this.#droppedListeners) listener(number);
  }

  async #dropLog(number: PartitionNumber): Promise<void> {
    assert(!this.#partitions.has(number), 'an open partition is dropped');
    await (this.#options.dropLog?.(number) ?? this.#options.log.drop(number));
  }

  /** Applies the container's current indexing policy to queries and writes from now on. */
  setIndexer(partition: Partition, indexer: Indexer): void {
    if (partition.indexer === indexer || partition.isEnded) return;
    partition.indexer = indexer;
    if (needsConversion(partition)) this.#flusher.markConverting(partition);
  }

  /**
   * Applies the container's current time to live to reads from now on. Resolves when the expiry index is
   * ready for queries, which takes a while if the container has items and had no time to live.
   */
  setDefaultTtl(partition: Partition, defaultTtl: number | undefined, ttlPath?: string): Promise<void> {
    const build = { partition, store: this.#options.store, batchEnd: () => this.#flusher.batchEnd() };
    return followTtl(build, { defaultTtl, ttlPath }, this.#failUnlessStopped);
  }

  receiveTogether(batches: ReadonlyMap<ReplicatedPartition, readonly Uint8Array[]>): Promise<void> {
    return receiveTogether(batches as ReadonlyMap<Partition, readonly Uint8Array[]>);
  }

  get(number: PartitionNumber): Partition | undefined {
    return this.#partitions.get(number);
  }

  numbers(): Iterable<PartitionNumber> {
    return this.#partitions.keys();
  }

  /** Whether the store has items of the partition in the range. Recently deleted items may count too. */
  async hasItems(number: PartitionNumber, { min, max }: EpkRange): Promise<boolean> {
    const snapshot = this.#options.store.snapshot();
    const cursor = snapshot.scan({ from: stateKey(number, min), to: stateKey(number, max) });
    try {
      return (await cursor.next(1)).length > 0;
    } finally {
      await cursor.close();
      await snapshot.close();
    }
  }

  /** Resolves when trimming and the store have caught up enough for a write; undefined when they have. */
  backpressure(): Promise<void> | undefined {
    return this.#options.awaitTrim?.()?.then(() => this.backpressure()) ?? this.#flusher.backpressure();
  }

  /** Opens a read-only snapshot for a query; see `SourceView`. */
  openSource(partition: PartitionReader, view: SourceView = {}): Promise<QuerySource> {
    return openSource(partition, this.#options.store, this.#dependencies, view);
  }

  scanBackpressure(partition: PartitionReader): Promise<void> | undefined {
    return this.#flusher.scanBackpressure(partition);
  }

  scanKeys(partition: PartitionReader, scan: KeyScan): AsyncIterable<KeyedText[]> {
    return scanKeys(partition, this.#options.store, scan);
  }

  /** See all-versions.ts. */
  readVersions(partition: PartitionReader, request: ChangesRequest): Promise<ItemVersions> {
    return readVersions(partition, this.#options.store, request);
  }

  /** See newest-versions.ts. */
  readNewest(partition: PartitionReader, request: ChangesRequest): Promise<ChangedItems> {
    return readNewest(partition, this.#options.store, request);
  }

  /** Resolves when no open partition shows a fenced write. */
  rollBack(): Promise<void> {
    return rollBackAll(() => [...this.#partitions.values()]);
  }

  /** See GarbageCollector. */
  collect(
    stableIn: (partition: PartitionReader) => VersionVector,
    isOurs: (origin: Origin) => boolean,
    members: () => readonly Origin[],
  ): Promise<void> {
    for (const partition of this.#partitions.values()) this.#compactor.check(partition);
    return this.#collector.collect([...this.#partitions.values()], { stableIn, isOurs, members });
  }

  endDue(mayEnd: () => boolean): Promise<void> {
    return this.#collector.endDue([...this.#partitions.values()], mayEnd);
  }

  /** Resolves when the store has everything that was acknowledged before the call. */
  drain(): Promise<void> {
    return this.#flusher.drain();
  }

  /** See Flusher.flush. */
  flush(partition: FlushablePartition): Promise<void> {
    return this.#flusher.flush(partition);
  }

  /** Bytes held in memory for items: cached, waiting for the store, and their vectors. */
  memory(): { readonly cachedBytes: number; readonly dirtyBytes: number; readonly vectorBytes: number } {
    return {
      cachedBytes: this.#cache.bytes,
      dirtyBytes: this.#flusher.dirtyBytes,
      vectorBytes: this.#vectorMemory.bytes,
    };
  }

  onOpened(listener: OpenedListener): () => void {
    this.#openedListeners.add(listener);
    return () => this.#openedListeners.delete(listener);
  }

  onDurable(listener: (numbers: readonly PartitionNumber[]) => void): () => void {
    this.#durableListeners.add(listener);
    return () => this.#durableListeners.delete(listener);
  }

  onDropped(listener: (number: PartitionNumber) => void): () => void {
    this.#droppedListeners.add(listener);
    return () => this.#droppedListeners.delete(listener);
  }

  /** Flushes the remaining dirty items and stops. The caller owns the log and the store, which stay open. */
  async close(): Promise<void> {
    await this.#flusher.drain();
    this.#endAll();
    await this.#flusher.stop();
    await this.#compactor.stop();
    this.#removeLogListener();
  }

  #endAll(): void {
    const reason = new DatabaseError('ServiceUnavailable', 'The region is stopping.');
    this.#isStopped = true;
    for (const cancel of this.#retiring) cancel();
    for (const partition of this.#partitions.values()) partition.end(reason);
    for (const growing of this.#growing.values()) {
      growing.then(({ partition }) => partition.end(reason)).catch(() => undefined);
    }
  }

  /** Stops at once, as a crash would. */
  async abandon(): Promise<void> {
    this.#endAll();
    this.#removeLogListener();
    await this.#flusher.stop();
    await this.#compactor.stop();
  }
}
