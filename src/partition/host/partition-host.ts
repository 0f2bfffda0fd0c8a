import type { Origin, VersionVector } from '../../causality/index.ts';
import type { Indexer } from '../../index/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { EffectivePartitionKey, EpkRange } from '../../resource/index.ts';
import type { QuerySource } from '../../scan/index.ts';
import { type ItemVersions, readVersions } from '../changes/all-versions.ts';
import type { ChangesRequest } from '../changes/change-scan.ts';
import { type ChangedItems, readNewest } from '../changes/newest-versions.ts';
import { stateKey } from '../codec/store-key.ts';
import type { Partition } from '../partition.ts';
import type { FlushablePartition } from '../partition-interfaces.ts';
import type { PartitionReader } from '../partition-reader.ts';
import { highestNumbers } from '../read/key-numbers.ts';
import { type KeyScan, scanKeys } from '../read/key-scan.ts';
import type { KeyedText } from '../read/listed-scan.ts';
import { keyListing, openSource, type SourceView } from '../read/partition-source.ts';
import { receiveTogether } from '../receive/receive.ts';
import type { OpenedListener, PartitionTable, ReplicatedPartition } from '../replicated-partition.ts';
import type { EarlierVersions } from '../state/earlier-versions.ts';
import { rollBackAll } from '../write/rollback.ts';
import type { PartitionHostOptions, PartitionRules } from './host-options.ts';
import { OpenPartitions } from './open-partitions.ts';
import { PartitionLifecycle } from './partition-lifecycle.ts';
import type { Repairs } from './repairs.ts';
import type { ShardParts } from './shard-parts.ts';
import {
  awaitRoom,
  backpressureOf,
  createSharedResources,
  type SharedResources,
} from './shared-resources.ts';

/** All physical partitions of one region's node: they share its log, store, cache and flusher. */
export class PartitionHost implements PartitionTable {
  readonly versions: EarlierVersions;
  readonly parts: ShardParts;
  readonly lifecycle: PartitionLifecycle;
  readonly repairs: Repairs;
  readonly wireForms: SharedResources['cache']['wireForms'];
  readonly #shared: SharedResources;
  readonly #open = new OpenPartitions();
  readonly #removeLogListener: () => void;

  constructor(options: PartitionHostOptions) {
    this.#shared = createSharedResources(options, (partition, cause) =>
      this.lifecycle.suspend(partition, cause),
    );
    this.repairs = this.#shared.repairs;
    this.wireForms = this.#shared.cache.wireForms;
    this.versions = this.#shared.versions;
    this.parts = this.#shared.parts;
    this.lifecycle = new PartitionLifecycle(this.#shared, this.#open);
    this.#removeLogListener = options.log.onDurable((numbers) => this.#open.logAdvanced(numbers));
  }

  /** See `PartitionLifecycle.open`. */
  open(
    number: PartitionNumber,
    origin: Origin,
    indexer: Indexer,
    rules?: PartitionRules,
  ): Promise<Partition> {
    return this.lifecycle.open(number, origin, indexer, rules);
  }

  async receiveTogether(batches: ReadonlyMap<ReplicatedPartition, readonly Uint8Array[]>): Promise<void> {
    for (const [{ number }, entries] of batches) await awaitRoom(this.#shared, number, entries);
    return receiveTogether(
      batches as ReadonlyMap<Partition, readonly Uint8Array[]>,
      this.#shared.dependencies.turn,
    );
  }

  get(number: PartitionNumber): Partition | undefined {
    return this.#open.get(number);
  }

  numbers(): Iterable<PartitionNumber> {
    return this.#open.numbers();
  }

  /** The open partitions whose views are not known to be damaged. */
  undamaged(): Partition[] {
    return this.#open.undamaged();
  }

  /** Whether the store has items of the partition in the range. Recently deleted items may count too. */
  async hasItems(number: PartitionNumber, { min, max }: EpkRange): Promise<boolean> {
    const snapshot = this.#shared.options.store.snapshot();
    const cursor = snapshot.scan({ from: stateKey(number, min), to: stateKey(number, max) });
    try {
      return (await cursor.next(1)).length > 0;
    } finally {
      await cursor.close();
      await snapshot.close();
    }
  }

  /** See `backpressureOf`. */
  backpressure(): Promise<void> | undefined {
    return backpressureOf(this.#shared);
  }

  /** Opens a read-only snapshot for a query; see `SourceView`. */
  openSource(partition: PartitionReader, view: SourceView = {}): Promise<QuerySource> {
    return openSource(partition, this.#shared.options.store, this.#shared.dependencies, view);
  }

  /** The argument of `LocalWrites.deleteKey`. */
  highestNumbers(partition: PartitionReader, epk: EffectivePartitionKey): Promise<number[]> {
    return highestNumbers(keyListing(partition, this.#shared.options.store, this.#shared.dependencies), epk);
  }

  scanKeys(partition: PartitionReader, scan: KeyScan): AsyncIterable<KeyedText[]> {
    return scanKeys(partition, this.#shared.options.store, scan);
  }

  /** See all-versions.ts. */
  readVersions(partition: PartitionReader, request: ChangesRequest): Promise<ItemVersions> {
    return readVersions(partition, this.#shared.options.store, request);
  }

  /** See newest-versions.ts. */
  readNewest(partition: PartitionReader, request: ChangesRequest): Promise<ChangedItems> {
    return readNewest(partition, this.#shared.options.store, request);
  }

  /** Resolves when no open partition shows a fenced write. */
  rollBack(): Promise<void> {
    return rollBackAll(() => this.#open.all());
  }

  /** See GarbageCollector. */
  collect(
    stableIn: (partition: PartitionReader) => VersionVector,
    isOurs: (origin: Origin, partition: PartitionNumber) => boolean,
    members: () => readonly Origin[],
  ): Promise<void> {
    for (const partition of this.#open.undamaged()) this.#shared.compactor.check(partition);
    return this.#shared.collector.collect(this.#open.undamaged(), { stableIn, isOurs, members });
  }

  endDue(mayEnd: () => boolean): Promise<void> {
    return this.#shared.collector.endDue(this.#open.undamaged(), mayEnd);
  }

  /** Resolves when the store has everything that was acknowledged before the call. */
  drain(): Promise<void> {
    return this.#shared.flusher.drain();
  }

  /** See Flusher.flush. */
  flush(partition: FlushablePartition): Promise<void> {
    return this.#shared.flusher.flush(partition);
  }

  /** Bytes held in memory for items: cached, waiting for the store, and their vectors. */
  memory(): { readonly cachedBytes: number; readonly dirtyBytes: number; readonly vectorBytes: number } {
    return {
      cachedBytes: this.#shared.cache.bytes,
      dirtyBytes: this.#shared.flusher.dirtyBytes,
      vectorBytes: this.#shared.vectorMemory.bytes,
    };
  }

  onOpened(listener: OpenedListener): () => void {
    this.#open.openedListeners.add(listener);
    return () => this.#open.openedListeners.delete(listener);
  }

  onDurable(listener: (numbers: readonly PartitionNumber[]) => void): () => void {
    this.#open.durableListeners.add(listener);
    return () => this.#open.durableListeners.delete(listener);
  }

  onDropped(listener: (number: PartitionNumber) => void): () => void {
    this.#open.droppedListeners.add(listener);
    return () => this.#open.droppedListeners.delete(listener);
  }

  /** Flushes the remaining dirty items and stops. The caller owns the log and the store, which stay open. */
  async close(): Promise<void> {
    await this.#shared.flusher.drain();
    this.lifecycle.stop();
    await this.#shared.flusher.stop();
    await this.#shared.compactor.stop();
    this.#removeLogListener();
  }

  /** Stops at once, as a crash would. */
  async abandon(): Promise<void> {
    this.lifecycle.stop();
    this.#removeLogListener();
    await this.#shared.flusher.stop();
    await this.#shared.compactor.stop();
  }
}
