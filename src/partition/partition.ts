/**
 * One physical partition in one region: the only component that orders writes.
 *
 * In one synchronous step, a write is validated against the latest state, stamped (dot, causal context,
 * hybrid time), submitted to the log and applied in memory. It is acknowledged once durable. Until then it is
 * *in flight*: later writes build on it and readers wait for it, so no read returns data that a crash could
 * lose. The store is updated asynchronously (see flush/flusher.ts): until an item is flushed, it stays
 * *dirty* in memory and shadows the stored version.
 */

import { assert } from '../base/index.ts';
import type { Origin, VersionVector } from '../causality/index.ts';
import type { DatabaseError } from '../errors/index.ts';
import type { Indexer } from '../index/index.ts';
import { ENTRY_BYTES_MAX, type Lsn, type PartitionNumber } from '../log/index.ts';
import type { Incarnation, ItemOperation, StoredPut } from '../merge/index.ts';
import type { EffectivePartitionKey } from '../resource/index.ts';
import type { DirtyItem } from './cache/dirty-item.ts';
import type { HeldItem, PartitionCache } from './cache/item-cache.ts';
import { PartitionItems } from './cache/partition-items.ts';
import { recorded } from './changes/history.ts';
import type { Positions } from './changes/positions.ts';
import type { PartitionHistory } from './checkpoint/partition-history.ts';
import { type Change, decodeEntry, type Entry, encodeEntry } from './codec/entry.ts';
import { epkOf, type ItemKey } from './codec/item-key.ts';
import { decodePosition, type Position, START } from './codec/record.ts';
import { manifestKey, positionKey } from './codec/store-key.ts';
import { CollectionHorizon, type Horizon } from './gc/horizon.ts';
import type { UnsettledItems } from './gc/unsettled-items.ts';
import { familyIn, holds } from './host/split-lineage.ts';
import { decodeManifest, IndexRuns, NO_RUNS } from './indexing/index-runs.ts';
import { VectorViews } from './indexing/vector-views.ts';
import type { FlushablePartition, PartitionWriter } from './partition-interfaces.ts';
import type { PartitionOptions } from './partition-options.ts';
import type { ReplicatedPartition } from './replicated-partition.ts';
import { DueItems } from './ttl/due-items.ts';
import { ExpiryRule } from './ttl/expiry.ts';
import { UniqueKeyChanges } from './unique/key-changes.ts';
import { AppliedPosition } from './write/applied-position.ts';
import { cascadedDeletesOf, endSuppressedBy } from './write/cascaded-deletes.ts';
import type { Delivery } from './write/delivery.ts';
import { DurableLog, interruptedAppend } from './write/durable-log.ts';
import type { Intent, WriteOutcome } from './write/intent.ts';
import { KeyWatches } from './write/key-watches.ts';
import {
  draftedChanges,
  type EntryStamp,
  expiryChanges,
  intendedOperation,
  noticeChanges,
  type ReplayRules,
} from './write/put-operation.ts';
import { receive } from './write/receive.ts';
import { RetryTable } from './write/retry-table.ts';
import { Rollback } from './write/rollback.ts';
import {
  type CommitPoint,
  type ItemDraft,
  Transaction,
  type TransactionHost,
  tooLarge,
} from './write/transaction.ts';
import type { UniqueIndex } from './write/unique-index.ts';
import type { Waiting } from './write/waiters.ts';

export class Partition implements PartitionWriter, FlushablePartition, ReplicatedPartition, TransactionHost {
  readonly number: PartitionNumber;
  readonly index: IndexRuns;
  readonly #options: PartitionOptions;
  /** The store's position. */
  #flushed: Position;
  readonly history: PartitionHistory;
  readonly #applied: AppliedPosition;
  readonly #durable: DurableLog;
  readonly vector: VersionVector;
  readonly positions: Positions;
  readonly #items: PartitionItems;
  readonly watches = new KeyWatches();
  readonly horizon: CollectionHorizon;
  readonly expiry: ExpiryRule;
  readonly rollback: Rollback;
  readonly modelKeys: UniqueKeyChanges;
  readonly due: DueItems;
  readonly retries: RetryTable;
  readonly replay: ReplayRules;
  /** Whether entries record the versions that they replace. */
  keepsHistory = false;
  #ended: DatabaseError | undefined;
  #indexer: Indexer;
  #vectors: VectorViews | undefined;

  constructor(options: PartitionOptions) {
    this.number = options.number;
    this.#options = options;
    this.#indexer = options.indexer;
    this.expiry = new ExpiryRule(options);
    this.due = new DueItems({ store: options.store, partition: options.number, expiry: this.expiry });
    const stored = options.store.get(positionKey(options.number));
    this.#flushed = stored === undefined ? START : decodePosition(stored);
    const manifest = stored && options.store.get(manifestKey(options.number));
    this.horizon = CollectionHorizon.load(options.store, options.number);
    this.index = new IndexRuns(manifest === undefined ? NO_RUNS : decodeManifest(manifest));
    this.history = options.history;
    this.#applied = new AppliedPosition(this.#flushed, options.origin, options.descent);
    this.#items = new PartitionItems({
      ...options,
      applied: this.#applied,
      fences: () => this.rollback.fences,
      keepsHistory: () => this.keepsHistory,
      onReplaced: (key, old, now, isNew) => this.#noteChange(key, old, now, isNew),
    });
    this.modelKeys = new UniqueKeyChanges(this, this.#items, options);
    const isStable: ReplayRules['isStable'] = (dot) => this.horizon.heard?.vector.covers(dot) === true;
    this.retries = new RetryTable({ ...options, fences: () => this.rollback.fences, isStable });
    this.replay = { interpreters: options.interpreters, isOn: options.replaysUpdates, isStable };
    this.#durable = new DurableLog(this.#flushed);
    this.vector = this.#durable.vector;
    this.positions = this.#durable.positions;
    this.rollback = new Rollback(this, options, (states, generation) => {
      this.#applied.fenceGeneration = generation;
      if (states.size === 0) return;
      // Vector indexes track changes by LSN, and a rollback has no LSN, so they are rebuilt.
      this.#vectors?.close();
      this.#vectors = undefined;
      this.#items.restore(states);
      this.#watchVectors();
    });
    options.clock.resumeAfter(this.#flushed.time);
    this.#watchVectors();
  }

  #watchVectors(): void {
    if (this.#vectors !== undefined || this.#indexer.vectors.length === 0) return;
    const itemCount = () => this.#applied.itemCount;
    const start = this.#applied.lsn;
    this.#vectors = new VectorViews({ ...this.#options.vectorViews, start, itemCount });
  }

  get vectors(): VectorViews | undefined {
    return this.#vectors;
  }

  get indexer(): Indexer {
    return this.#indexer;
  }

  /** The flusher converts the index to the new policy in its next batches. */
  set indexer(indexer: Indexer) {
    this.#indexer = indexer;
    this.#watchVectors();
  }

  get flushed(): Position {
    return this.#flushed;
  }

  get applied(): Position & Pick<AppliedPosition, 'copy'> {
    return this.#applied;
  }

  get durableLsn(): Lsn {
    return this.#durable.lsn;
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
    return this.expiry.shown(item?.visible);
  }

  keyOf(number: Incarnation): ItemKey | undefined {
    return this.#items.keyOf(number);
  }

  settled(lsn: Lsn): Promise<void> | undefined {
    return this.#durable.settled(lsn);
  }

  covering(demand: VersionVector): Waiting | undefined {
    return this.#durable.covering(demand);
  }

  // --- writing -----------------------------------------------------------------------------------------

  write(key: ItemKey, decide: (visible: StoredPut | undefined) => Intent): Promise<WriteOutcome> {
    if (this.unique !== undefined) return this.#writeAlone(key, decide);
    try {
      this.#admit();
    } catch (error) {
      return Promise.reject(error);
    }
    const before = this.lookup(key);
    let intent: Intent;
    try {
      intent = decide(this.shown(before));
    } catch (error) {
      return this.#refuse(error, before?.lsn ?? 0);
    }
    const operation = this.#stamp(before, intent);
    const changes = [{ itemKey: key, operation }];
    try {
      this.#options.admitEntry?.(this.number, changes);
    } catch (error) {
      return Promise.reject(error);
    }
    // Encode before applying, so that memory is unchanged if the entry cannot be made.
    const entry = encodeEntry(recorded(changes, this));
    if (entry.length > ENTRY_BYTES_MAX) return this.#refuse(tooLarge(), before?.lsn ?? 0);
    const expectedTail = this.#applied.lsn;
    this.#advance(operation);
    const put = this.#apply(key, before, operation);
    return this.#append(expectedTail, [entry], { lsn: this.#applied.lsn, put });
  }

  /** As `write`, in a transaction, to enforce unique keys. */
  async #writeAlone(key: ItemKey, decide: (visible: StoredPut | undefined) => Intent): Promise<WriteOutcome> {
    const transaction = this.begin(epkOf(key));
    try {
      transaction.write(key, decide(transaction.get(key)));
    } catch (error) {
      await transaction.rollBack();
      throw error;
    }
    const { lsn, puts } = await transaction.commit();
    return { lsn, put: puts.get(key) };
  }

  begin(epk: EffectivePartitionKey, at?: CommitPoint): Transaction {
    this.demandOpen();
    return new Transaction(this, epk, at);
  }

  commitPoint(): CommitPoint {
    const { origin, clock } = this.#options;
    const { lsn, vector } = this.#applied;
    const stamp = { origin, n: vector.get(origin) + 1, time: clock.now(), partition: this.family };
    const { defaultTtl } = this.expiry;
    return { lsn, defaultTtl, stamp };
  }

  takeNumber(): Incarnation {
    return this.#applied.takeNumber();
  }

  commitDrafts(
    drafts: readonly ItemDraft[],
    { stamp }: CommitPoint,
    retry?: Entry['retry'],
    bytesMax = ENTRY_BYTES_MAX,
  ): Promise<Lsn> {
    const changes = this.changesOf([drafts], stamp);
    // Encode before applying, so that memory is unchanged if the entry cannot be made.
    const entry = encodeEntry({ changes, replaced: recorded(changes, this).replaced, retry });
    if (entry.length > bytesMax) return this.#refuse(tooLarge(), this.#applied.lsn);
    const expectedTail = this.#applied.lsn;
    this.#advance((changes[0] as Change).operation);
    for (const { itemKey, operation } of changes) this.#apply(itemKey, this.lookup(itemKey), operation);
    this.#items.judge();
    if (retry !== undefined) this.retries.add(retry, changes[0] as Change);
    return this.#append(expectedTail, [entry], this.#applied.lsn);
  }

  changesOf(logicalPartitions: readonly (readonly ItemDraft[])[], stamp: CommitPoint['stamp']): Change[] {
    this.#admit();
    const head = this.#head(stamp);
    const changes = logicalPartitions.flatMap((drafts) => {
      const casualties = this.unique === undefined ? [] : cascadedDeletesOf(drafts, this.unique, this);
      return [...expiryChanges(head, casualties, this), ...draftedChanges(head, drafts, this)];
    });
    this.#options.admitEntry?.(this.number, changes);
    return changes;
  }

  async #refuse(error: unknown, basedOn: Lsn): Promise<never> {
    await this.settled(basedOn);
    throw error;
  }

  #stamp(before: HeldItem | undefined, intent: Intent): ItemOperation {
    const { origin, n, time, partition } = this.commitPoint().stamp;
    const incarnation = this.shown(before)?.incarnation ?? this.takeNumber();
    const stamp = { origin, n, time, partition, incarnation };
    return intendedOperation(this.#head(stamp), { before, intent }, stamp, this.replay);
  }

  #head({ origin, n, time }: CommitPoint['stamp']): EntryStamp {
    return { dot: { origin, n }, context: this.#applied.vector.clone(), time };
  }

  expire(keys: readonly ItemKey[]): Promise<void> | undefined {
    const { stamp } = this.commitPoint();
    const ended = new Set(keys);
    if (this.unique !== undefined) endSuppressedBy(keys, this.unique, this, ended);
    return this.#commitChanges(expiryChanges(this.#head(stamp), ended, this));
  }

  reportVisibility(isOurs: (origin: Origin) => boolean): Promise<void> | undefined {
    if (!isOurs(this.#options.origin)) return undefined;
    const keys = this.#items.takeUnreported(() => this.#admit());
    return keys && this.#commitChanges(noticeChanges(this.#head(this.commitPoint().stamp), keys));
  }

  #commitChanges(changes: readonly Change[]): Promise<void> | undefined {
    const { lsn } = this.#applied;
    const entry = encodeEntry(recorded(changes, this));
    if (entry.length > ENTRY_BYTES_MAX) return undefined;
    this.#applyEntry({ changes });
    return this.#append(lsn, [entry], undefined);
  }

  receive(entries: readonly Uint8Array[]): Promise<void> {
    return receive(this, entries, this.#options.turn);
  }

  awaitRoom(entries: readonly Uint8Array[]): Promise<void> | undefined {
    return this.#options.backpressure(entries);
  }

  commitEntries(entries: readonly Delivery[]): Promise<void> {
    const expectedTail = this.#applied.lsn;
    this.#items.inBatch(entries, (entry) => this.#applyEntry(entry));
    const encoded = entries.map(({ bytes }) => bytes);
    return this.#append(expectedTail, encoded, undefined);
  }

  /** Advances the position and applies all changes of an entry, in one synchronous step. */
  #applyEntry({ changes, retry, joint }: Entry): void {
    const [first] = changes;
    assert(first !== undefined, 'an entry changes something');
    const { dot, time } = first.operation;
    const isOwn = dot.origin === this.#options.origin;
    // A timestamp too far ahead stays out of the position, so the clock also ignores it after a restart.
    this.#advance(first.operation, isOwn || this.#options.clock.observe(time));
    if (joint?.parts.length) this.#applied.noteParts(dot.origin, joint.parts);
    for (const { itemKey, operation } of changes) {
      if (!this.holds(itemKey)) this.#applied.noteItem(operation);
      else this.#apply(itemKey, this.lookup(itemKey), operation);
    }
    this.#items.judge();
    if (retry !== undefined && this.holds(first.itemKey)) this.retries.add(retry, first);
  }

  /** Resolves to `outcome` once the entries are durable. Uses a single `then`: every write passes here. */
  #append<T>(expectedTail: Lsn, entries: readonly Uint8Array[], outcome: T): Promise<T> {
    return this.history.log.append(expectedTail, entries).then(
      () => {
        this.logAdvanced();
        return outcome;
      },
      (error: unknown) => {
        if (this.#ended !== undefined) throw interruptedAppend(this.#ended);
        // Memory now has entries that the log will never have. Only reopening the partition repairs that.
        this.#options.onBroken(error);
        throw error;
      },
    );
  }

  /**
   * Refuses further writes with `reason`. Resolves when the earlier ones are durable and the log is final.
   */
  seal(reason: DatabaseError): Promise<void> | undefined {
    this.#ended = reason;
    return this.settled(this.#applied.lsn);
  }

  /** Fails all waiting and future operations with `reason`: the partition is dropped or its node stops. */
  end(reason: DatabaseError): void {
    this.#ended = reason;
    this.#durable.fail(reason);
    this.#items.close();
    this.vectors?.close();
  }

  get isEnded(): boolean {
    return this.#ended !== undefined;
  }

  /** Throws unless this region may make another write now. */
  #admit(): void {
    this.demandOpen();
    this.#options.admitWrite?.(this.number, this.#applied.vector.get(this.#options.origin));
  }

  demandOpen(): void {
    if (this.#ended !== undefined) throw this.#ended;
  }

  /** Assigns the next LSN to an entry. The caller must apply its changes in the same synchronous step. */
  #advance(operation: Pick<ItemOperation, 'dot' | 'time'>, isFollowed = true): void {
    this.#applied.advance(operation, isFollowed);
    this.#durable.begin(this.#applied.lsn, operation.dot);
  }

  #apply(key: ItemKey, before: HeldItem | undefined, operation: ItemOperation): StoredPut | undefined {
    this.#applied.noteItem(operation);
    this.watches.note(key);
    return this.#items.apply(key, before, operation);
  }

  #noteChange(key: ItemKey, old: StoredPut | undefined, now: StoredPut | undefined, isNew: boolean): void {
    this.#options.versions?.note(this, key, old, now);
    if (this.vectors !== undefined && old !== now)
      this.vectors.note(this.#applied.lsn, old?.incarnation, now?.incarnation);
    this.#options.onDirty(this, now?.body.length ?? 0, isNew ? (old ? 'changed' : 'created') : 'waiting');
  }

  /** Called when a group commit made more entries durable, before any append of that group resolves. */
  logAdvanced(): void {
    this.#durable.reach(this.history.log.tail());
  }

  // --- replication -------------------------------------------------------------------------------------

  tail(): Lsn {
    return this.#durable.lsn;
  }

  knownOf(origin: Origin): VersionVector | undefined {
    return this.horizon.knownOf(origin);
  }

  coveredLsn(vector: VersionVector): Lsn {
    const { base } = this.history;
    return Math.max(this.#durable.coveredLsn(vector), vector.coversAll(base.vector) ? base.lsn : 0);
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
    while (!this.isEnded && this.#applied.lsn < this.history.log.tail()) {
      const entries = await this.history.log.read(this.#applied.lsn + 1, chunkBytes);
      while (this.rollback.isDue) await this.rollback.run();
      if (this.isEnded) break;
      this.#items.inBatch(entries, (bytes) => this.#applyEntry(decodeEntry(bytes)));
      this.#durable.reach(this.#applied.lsn);
      await pause();
    }
    this.#options.clock.resumeAfter(this.#applied.time);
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
