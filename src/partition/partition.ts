/**
 * One physical partition in one region: the only component that orders writes.
 *
 * In one synchronous step, a write is validated against the latest state, stamped (dot, causal context,
 * hybrid time), submitted to the log and applied in memory. It is acknowledged once durable. Until then it is
 * *in flight*: later writes build on it and readers wait for it, so no read returns data that a crash could
 * lose. The store is updated asynchronously (see flush/flusher.ts): until an item is flushed, it stays
 * *dirty* in memory and shadows the stored version.
 *
 * This class wires the parts that own the state, and serves reads. `LocalWrites` decides and stamps writes,
 * `Sequencer` orders and logs all entries, and `PartitionItems` holds the items.
 */

import type { Origin, VersionVector } from '../causality/index.ts';
import type { DatabaseError } from '../errors/index.ts';
import type { Indexer } from '../index/index.ts';
import type { Lsn, PartitionNumber } from '../log/index.ts';
import type { Incarnation, StoredPut } from '../merge/index.ts';
import type { EffectivePartitionKey } from '../resource/index.ts';
import type { DirtyItem } from './cache/dirty-item.ts';
import type { HeldItem } from './cache/held-item.ts';
import type { PartitionCache } from './cache/item-cache.ts';
import { PartitionItems } from './cache/partition-items.ts';
import type { Positions } from './changes/positions.ts';
import type { PartitionHistory } from './checkpoint/partition-history.ts';
import { decodeEntry } from './codec/entry.ts';
import type { ItemKey } from './codec/item-key.ts';
import { decodePosition, type Position, START } from './codec/record.ts';
import { manifestKey, positionKey } from './codec/store-key.ts';
import { KeyDeletions } from './deletion/key-deletions.ts';
import { CollectionHorizon, type Horizon } from './gc/horizon.ts';
import type { UnsettledItems } from './gc/unsettled-items.ts';
import { familyIn, holds } from './host/split-lineage.ts';
import { decodeManifest, IndexRuns, NO_RUNS } from './indexing/index-runs.ts';
import { PartitionIndexes } from './indexing/partition-indexes.ts';
import type { FlushablePartition, PartitionListeners, PartitionWriter } from './partition-interfaces.ts';
import type { PartitionOptions } from './partition-options.ts';
import type { ReplicatedPartition } from './replicated-partition.ts';
import { DueItems } from './ttl/due-items.ts';
import { ExpiryRule } from './ttl/expiry.ts';
import { PreparedParts } from './two-phase/prepared-parts.ts';
import { UniqueKeyChanges } from './unique/key-changes.ts';
import { AppliedPosition } from './write/applied-position.ts';
import type { Intent, WriteOutcome } from './write/intent.ts';
import { LocalWrites } from './write/local-writes.ts';
import type { ReplayRules } from './write/put-operation.ts';
import { receive } from './write/receive.ts';
import { RetryTable } from './write/retry-table.ts';
import { Rollback } from './write/rollback.ts';
import { Sequencer } from './write/sequencer.ts';
import type { CommitPoint, Transaction } from './write/transaction.ts';
import type { UniqueIndex } from './write/unique-index.ts';
import type { Waiting } from './write/waiters.ts';

export class Partition implements PartitionWriter, FlushablePartition, ReplicatedPartition {
  readonly number: PartitionNumber;
  readonly index: IndexRuns;
  readonly #options: PartitionOptions & PartitionListeners;
  /** The store's position. */
  #flushed: Position;
  readonly history: PartitionHistory;
  readonly applied: AppliedPosition;
  readonly sequencer: Sequencer;
  readonly writes: LocalWrites;
  readonly indexes: PartitionIndexes;
  readonly vector: VersionVector;
  readonly positions: Positions;
  readonly #items: PartitionItems;
  readonly horizon: CollectionHorizon;
  readonly expiry: ExpiryRule;
  readonly deletions: KeyDeletions;
  readonly rollback: Rollback;
  readonly modelKeys: UniqueKeyChanges;
  readonly due: DueItems;
  readonly retries: RetryTable;
  readonly prepared: PreparedParts;
  readonly replay: ReplayRules;
  /** Whether entries record the versions that they replace. */
  keepsHistory = false;

  constructor(options: PartitionOptions & PartitionListeners) {
    this.number = options.number;
    this.#options = options;
    this.expiry = new ExpiryRule(options);
    this.due = new DueItems({ store: options.store, partition: options.number, expiry: this.expiry });
    const stored = options.store.get(positionKey(options.number));
    this.#flushed = stored === undefined ? START : decodePosition(stored);
    const manifest = stored && options.store.get(manifestKey(options.number));
    this.horizon = CollectionHorizon.load(options.store, options.number);
    this.index = new IndexRuns(manifest === undefined ? NO_RUNS : decodeManifest(manifest));
    this.history = options.history;
    this.applied = new AppliedPosition(this.#flushed, options.origin, options.descent);
    this.deletions = new KeyDeletions(this.applied, () => this.rollback.fences);
    const onBehind = () => options.onBehind(this);
    this.indexes = new PartitionIndexes(options, this.applied, onBehind);
    this.#items = new PartitionItems({
      ...options,
      applied: this.applied,
      fences: () => this.rollback.fences,
      keepsHistory: () => this.keepsHistory,
      onReplaced: (key, old, now, isNew) => this.#noteChange(key, old, now, isNew),
    });
    this.modelKeys = new UniqueKeyChanges(this, this.#items, { ...options, onBehind });
    const isStable: ReplayRules['isStable'] = (dot) => this.horizon.heard?.vector.covers(dot) === true;
    this.retries = new RetryTable({ ...options, fences: () => this.rollback.fences, isStable });
    this.replay = { interpreters: options.interpreters, isOn: options.replaysUpdates, isStable };
    this.prepared = new PreparedParts({
      origin: options.origin,
      applied: this.applied,
      fences: () => this.rollback.fences,
      inheritedOrigins: options.inheritedOrigins,
      onChange: (record) => options.onTwoPhase?.(this, record),
    });
    this.sequencer = new Sequencer(this, this.#items, this.applied, options);
    this.writes = new LocalWrites(this, this.#items, this.sequencer, options);
    this.vector = this.sequencer.durable.vector;
    this.positions = this.sequencer.durable.positions;
    this.rollback = new Rollback(this, options, (states, twoPhase, generation) => {
      this.applied.fenceGeneration = generation;
      this.prepared.replace(twoPhase);
      if (states.size > 0) this.indexes.rebuildAfter(() => this.#items.restore(states));
    });
    options.clock.resumeAfter(this.#flushed.time);
  }

  get indexer(): Indexer {
    return this.indexes.indexer;
  }

  get flushed(): Position {
    return this.#flushed;
  }

  get durableLsn(): Lsn {
    return this.sequencer.durable.lsn;
  }

  get dirty(): FlushablePartition['dirty'] {
    return this.#items.dirty;
  }

  get unique(): UniqueIndex | undefined {
    return this.#items.unique;
  }

  get unsettled(): UnsettledItems {
    return this.#items.unsettled;
  }

  get cache(): PartitionCache {
    return this.#options.cache;
  }

  get family(): PartitionNumber {
    return familyIn(this.#options.descent) ?? this.number;
  }

  holds(key: ItemKey): boolean {
    return this.#options.descent === undefined || holds(this.#options.descent.range, key);
  }

  // --- reading -----------------------------------------------------------------------------------------

  lookup(key: ItemKey): HeldItem | undefined {
    return this.#items.lookup(key);
  }

  shown(item: HeldItem | undefined): StoredPut | undefined {
    return this.deletions.hides(item) ? undefined : this.expiry.shown(item?.visible);
  }

  keyOf(number: Incarnation): ItemKey | undefined {
    return this.#items.keyOf(number);
  }

  settled(lsn: Lsn): Promise<void> | undefined {
    return this.sequencer.durable.settled(lsn);
  }

  covering(demand: VersionVector): Waiting | undefined {
    return this.sequencer.durable.covering(demand);
  }

  // --- writing -----------------------------------------------------------------------------------------

  write(key: ItemKey, decide: (visible: StoredPut | undefined) => Intent): Promise<WriteOutcome> {
    return this.writes.write(key, decide);
  }

  begin(epk: EffectivePartitionKey, at?: CommitPoint): Transaction {
    return this.writes.begin(epk, at);
  }

  /**
   * Refuses further writes with `reason`. Resolves when the earlier ones are durable and the log is final.
   */
  seal(reason: DatabaseError): Promise<void> | undefined {
    this.sequencer.close(reason);
    this.prepared.wake();
    return this.settled(this.applied.lsn);
  }

  /** Fails all waiting and future operations with `reason`: the partition is dropped or its node stops. */
  end(reason: DatabaseError): void {
    this.sequencer.close(reason);
    this.sequencer.durable.fail(reason);
    this.prepared.wake();
    this.#items.close();
    this.indexes.vectors?.close();
  }

  get isEnded(): boolean {
    return this.sequencer.isClosed;
  }

  demandOpen(): void {
    this.sequencer.demandOpen();
  }

  #noteChange(key: ItemKey, old: StoredPut | undefined, now: StoredPut | undefined, isNew: boolean): void {
    if (now !== undefined) this.deletions.note(key, now.incarnation);
    this.#options.versions?.note(
      this,
      key,
      this.deletions.ends(key, old?.incarnation) ? undefined : old,
      now,
    );
    if (old !== now) this.indexes.vectors?.note(this.applied.lsn, old?.incarnation, now?.incarnation);
    this.#options.onDirty(this, now?.body.length ?? 0, isNew ? (old ? 'changed' : 'created') : 'waiting');
  }

  // --- replication -------------------------------------------------------------------------------------

  tail(): Lsn {
    return this.sequencer.durable.lsn;
  }

  receive(entries: readonly Uint8Array[]): Promise<void> {
    return receive(this, entries, this.#options.turn);
  }

  awaitRoom(entries: readonly Uint8Array[]): Promise<void> | undefined {
    return this.#options.backpressure(entries);
  }

  knownOf(origin: Origin): VersionVector | undefined {
    return this.horizon.knownOf(origin);
  }

  coveredLsn(vector: VersionVector): Lsn {
    const { base } = this.history;
    return Math.max(this.sequencer.durable.coveredLsn(vector), vector.coversAll(base.vector) ? base.lsn : 0);
  }

  read(fromLsn: Lsn, bytesMax: number): Promise<Uint8Array[]> {
    return this.history.log.readWithin(this.#options.descent?.range, fromLsn, bytesMax);
  }

  // --- recovery, flushing and garbage collection -------------------------------------------------------

  /** Loads the stored LSN samples and the counts of unsettled items: the first step of opening. */
  async load(): Promise<void> {
    await this.positions.load(this.#options.store, this.number);
    await this.#items.loadUnsettled();
  }

  /**
   * Applies the log entries that memory lacks, about `chunkBytes` at a time. Awaits `pause` between chunks,
   * so that the flusher can keep up.
   */
  async recover(pause: () => Promise<void>, chunkBytes = 1 << 20): Promise<void> {
    while (!this.isEnded && this.applied.lsn < this.history.log.tail()) {
      const entries = await this.history.log.read(this.applied.lsn + 1, chunkBytes);
      while (this.rollback.isDue) await this.rollback.run();
      if (this.isEnded) break;
      this.#items.inBatch(entries, (bytes) => this.sequencer.applyEntry(decodeEntry(bytes)));
      this.sequencer.durable.reach(this.applied.lsn);
      await pause();
    }
    this.#options.clock.resumeAfter(this.applied.time);
  }

  flushedUpTo(position: Position): void {
    this.#flushed = position;
  }

  flushedItem(item: DirtyItem): void {
    this.due.flushed(item);
    this.#items.flushed(item);
  }

  collectItem(key: ItemKey, stable: Horizon): boolean {
    const isChanged = this.#items.collect(key, stable.vector);
    if (isChanged) this.horizon.reach(stable);
    return isChanged;
  }
}
