/** What the partitions of a host share, and how a partition is built on it. */
import { WeightedCache } from '../../base/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import { CooperativeScheduler } from '../../runtime/index.ts';
import { DamagedRangeError } from '../../store/index.ts';
import { ItemCache } from '../cache/item-cache.ts';
import { recoverViews } from '../checkpoint/recover-views.ts';
import { Flusher } from '../flush/flusher.ts';
import { IndexCompactor } from '../flush/index-compactor.ts';
import { GarbageCollector } from '../gc/garbage-collector.ts';
import { PartitionHistory } from '../history/partition-history.ts';
import { PartitionLog } from '../history/partition-log.ts';
import { VectorMemory } from '../indexing/vector-memory.ts';
import { Partition } from '../partition.ts';
import type { PartitionReader } from '../partition-reader.ts';
import type { SourceDependencies } from '../read/partition-source.ts';
import { EarlierVersions } from '../state/earlier-versions.ts';
import { hasExpiryIndex, storedExpiryBasis } from './expiry-index.ts';
import { type Growing, once } from './growing.ts';
import type { PartitionHostOptions, PartitionRules, SplitChild } from './host-options.ts';
import { Repairs } from './repairs.ts';
import { ShardParts } from './shard-parts.ts';

/** The share of the flush backlog that background work may use; the rest is kept for client writes. */
export const BACKGROUND_SHARE = 0.25;
/** Small enough that a query can index all dirty items, large enough that a batch is worth its sync. */
const BATCH_ITEMS = 1024;
/** Index blocks get this share of the cache, and items the rest. */
const BLOCK_CACHE_SHARE = 1 / 8;
const VECTOR_BYTES_MAX = 256 << 20;

export interface SharedResources {
  readonly options: PartitionHostOptions;
  readonly scheduler: CooperativeScheduler;
  readonly cache: ItemCache;
  readonly dependencies: SourceDependencies;
  readonly versions: EarlierVersions;
  readonly parts: ShardParts;
  readonly vectorMemory: VectorMemory;
  readonly collector: GarbageCollector;
  readonly compactor: IndexCompactor;
  readonly flusher: Flusher;
  readonly repairs: Repairs;
  readonly suspend: Suspend;
}

/** Takes a partition out of service until it is opened again; see repairs.ts. */
type Suspend = (partition: PartitionReader, cause: unknown) => void;

export function createSharedResources(options: PartitionHostOptions, suspend: Suspend): SharedResources {
  const { runtime, cacheBytesMax, batchItems = BATCH_ITEMS } = options;
  const scheduler = new CooperativeScheduler(runtime);
  const turn = scheduler.begin();
  const backpressure = (): Promise<void> | undefined => flusher.awaitRoom(BACKGROUND_SHARE);
  const collector = new GarbageCollector({ ...options, turn, backpressure });
  const onError = (partition: PartitionReader, error: unknown): void => {
    if (!(error instanceof DamagedRangeError)) throw error;
    suspend(partition, error);
  };
  const compactor = new IndexCompactor({
    ...options,
    onError,
    scheduler,
    onMerged: (partition) => flusher.markBehind(partition),
  });
  const flusher: Flusher = new Flusher({ ...options, scheduler, batchItems, compactor, collector, onError });
  return {
    options,
    scheduler,
    cache: new ItemCache(cacheBytesMax * (1 - BLOCK_CACHE_SHARE)),
    dependencies: { blocks: new WeightedCache(cacheBytesMax * BLOCK_CACHE_SHARE), turn, scheduler },
    versions: new EarlierVersions(),
    parts: new ShardParts(),
    vectorMemory: new VectorMemory(runtime, options.vectorBytesMax ?? VECTOR_BYTES_MAX),
    collector,
    compactor,
    flusher,
    repairs: new Repairs(options),
    suspend,
  };
}

/** Resolves when trimming and the store have caught up enough for a write; undefined when they have. */
export function backpressureOf(shared: SharedResources): Promise<void> | undefined {
  return shared.options.awaitTrim?.()?.then(() => backpressureOf(shared)) ?? shared.flusher.backpressure();
}

/** Resolves when the disk and the store have room for entries of other regions; undefined if they have. */
export function awaitRoom(
  shared: SharedResources,
  number: PartitionNumber,
  entries: readonly Uint8Array[],
): Promise<void> | undefined {
  return shared.options.awaitSpace?.(number, entries) ?? backpressureOf(shared);
}

/** Recovers the partition's views and loads them. The partition has yet to catch up with its log. */
export async function loadPartition(
  shared: SharedResources,
  { number, origin, indexer, rules }: Omit<SplitChild, 'rules'> & { readonly rules: PartitionRules },
  run = once,
): Promise<Growing> {
  const { options } = shared;
  const { descent, uniqueKeys, keepsHistory = false, replaysUpdates = () => false } = rules;
  const { store, clock, runtime } = options;
  const log = new PartitionLog(options.log, number, descent?.ancestors, options.onAppend, options.chunkIndex);
  const history = new PartitionHistory(log, options.checkpoints);
  const { turn } = shared.dependencies;
  const { repairs } = shared;
  repairs.noteOpening(number, rules);
  await repairs.quiet(number);
  await run(() => repairs.clearIfDamaged(number, history));
  await run(() => recoverViews(history, { store, number, range: descent?.range, indexer, turn }));
  const failure = repairs.failureOf(number);
  const refuse = (): never => {
    throw failure;
  };
  const partition: Partition = new Partition({
    number,
    origin,
    descent,
    history,
    store,
    cache: shared.cache.forPartition(),
    clock,
    indexer,
    uniqueKeys,
    interpreters: options.interpreters ?? {},
    replaysUpdates,
    isOnlyRegion: rules.isOnlyRegion ?? (() => false),
    correctsRaces: rules.correctsRaces ?? (() => false),
    decidesConditions: rules.decidesConditions,
    numberedFromMs: rules.numberedFromMs,
    onLoss: options.onLoss,
    vectorViews: {
      runtime,
      memory: shared.vectorMemory,
      warn: (message) => options.warn?.(`partition ${number}: ${message}`),
    },
    versions: shared.versions,
    onTwoPhase: (changed, record) => {
      if (record !== undefined) shared.flusher.markBehind(changed);
      shared.parts.note(changed, record);
    },
    onBehind: (behind) => shared.flusher.markBehind(behind),
    onDirty: (...change) => shared.flusher.markDirty(...change),
    backpressure: (entries) => awaitRoom(shared, number, entries),
    turn,
    scheduler: shared.scheduler,
    longCommitChanges: options.batchItems ?? BATCH_ITEMS,
    admitWrite: failure === undefined ? options.admitWrite : refuse,
    admitEntry: options.admitEntry,
    fencing: options.fencing,
    inheritedOrigins: options.inheritedOrigins,
    expiryMs: options.expiryMs ?? (() => runtime.nowMs()),
    endsByEntry: options.endsByEntry,
    onBroken: (error) =>
      error instanceof DamagedRangeError ? shared.suspend(partition, error) : options.onFailed(error),
  });
  partition.damage = failure;
  partition.items.keepsHistory = keepsHistory;
  // Flushes during recovery must maintain the expiry index too.
  partition.expiry.isIndexed = hasExpiryIndex(store, number);
  partition.expiry.basis = storedExpiryBasis(store, number);
  await partition.durable.positions.load(store, number);
  await partition.items.loadUnsettled();
  return { partition, log, run, round: Promise.resolve() };
}
