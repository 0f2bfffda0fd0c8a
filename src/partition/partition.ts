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
 * `Sequencer` orders and logs all entries, and `PartitionItems` holds the items. `AppliedPosition`,
 * `DurableLog` and `StoredViews` say how far memory, the log and the store have come.
 */

import type { Dot, Origin, VersionVector } from '../causality/index.ts';
import type { DatabaseError } from '../errors/index.ts';
import type { Lsn, PartitionNumber } from '../log/index.ts';
import type { StoredPut } from '../merge/index.ts';
import { DeletedSpans } from './cache/deleted-spans.ts';
import { decodeEntry } from './codec/entry.ts';
import type { HeldItem } from './codec/held-item.ts';
import type { ItemKey } from './codec/item-key.ts';
import { type LoggedWrite, loggedWrites } from './history/logged-writes.ts';
import type { PartitionHistory } from './history/partition-history.ts';
import { familyIn, holds } from './history/split-lineage.ts';
import type { FlushablePartition, PartitionListeners } from './partition-interfaces.ts';
import type { PartitionOptions } from './partition-options.ts';
import { pieceAt, receive } from './receive/receive.ts';
import type { ReplicatedPartition } from './replicated-partition.ts';
import { AppliedPosition } from './state/applied-position.ts';
import type { DurableLog } from './state/durable-log.ts';
import { KeyDeletions } from './state/key-deletions.ts';
import { PartitionIndexes } from './state/partition-indexes.ts';
import { PartitionItems } from './state/partition-items.ts';
import { PreparedParts } from './state/prepared-parts.ts';
import { RecentChanges } from './state/recent-changes.ts';
import { RetryTable } from './state/retry-table.ts';
import { StoredViews } from './stored/stored-views.ts';
import { ExpiryRule } from './ttl/expiry.ts';
import type { Decision, Intent, WriteOutcome } from './write/intent.ts';
import { UniqueKeyChanges } from './write/key-changes.ts';
import { LocalWrites } from './write/local-writes.ts';
import type { PartitionWriter } from './write/partition-writer.ts';
import type { ReplayRules } from './write/replay-rules.ts';
import { Rollback } from './write/rollback.ts';
import { Sequencer } from './write/sequencer.ts';

export class Partition implements PartitionWriter, FlushablePartition, ReplicatedPartition {
  readonly number: PartitionNumber;
  readonly #options: PartitionOptions & PartitionListeners;
  readonly stored: StoredViews;
  readonly history: PartitionHistory;
  readonly applied: AppliedPosition;
  readonly sequencer: Sequencer;
  readonly writes: LocalWrites;
  readonly indexes: PartitionIndexes;
  readonly vector: VersionVector;
  readonly durable: DurableLog;
  readonly items: PartitionItems;
  readonly expiry: ExpiryRule;
  readonly #deletions: KeyDeletions;
  readonly rollback: Rollback;
  readonly modelKeys: UniqueKeyChanges;
  readonly #retries: RetryTable;
  readonly prepared: PreparedParts;
  readonly replay: ReplayRules;
  readonly arrivals = new Set<Promise<void>>();
  damage: DatabaseError | undefined;
  readonly #deletedSpans = new DeletedSpans();
  readonly #recent = new RecentChanges();

  constructor(options: PartitionOptions & PartitionListeners) {
    this.number = options.number;
    this.#options = options;
    this.expiry = new ExpiryRule(options);
    this.stored = new StoredViews(options.store, options.number, this.expiry);
    this.history = options.history;
    this.applied = new AppliedPosition(this.stored.position, options.origin, options.descent);
    this.#deletions = new KeyDeletions(this.applied, () => this.rollback.fences);
    const onBehind = () => options.onBehind(this);
    this.indexes = new PartitionIndexes(options, this.applied, onBehind);
    this.items = new PartitionItems({
      ...options,
      applied: this.applied,
      fences: () => this.rollback.fences,
      isRepeated: (key) => this.#retries.repeats.involves(key),
      onReplaced: (key, old, now, isNew) => {
        if (now !== undefined) this.#deletions.note(key, now.incarnation);
        options.versions?.note(this, key, this.#deletions.ends(key, old?.incarnation) ? undefined : old, now);
        this.#recent.note(old, now);
        this.#deletedSpans.note(key, now);
        if (old !== now)
          this.indexes.vectors?.note(this.applied.applyingLsn, old?.incarnation, now?.incarnation);
        options.onDirty(this, now?.body.length ?? 0, isNew ? (old ? 'changed' : 'created') : 'waiting');
      },
    });
    this.modelKeys = new UniqueKeyChanges(this, this.items, { ...options, onBehind });
    const isStable: ReplayRules['isStable'] = (dot) => this.stored.horizon.heard?.vector.covers(dot) === true;
    this.#retries = new RetryTable({ ...options, fences: () => this.rollback.fences, isStable });
    this.replay = {
      interpreters: options.interpreters,
      isOn: options.replaysUpdates,
      isOnlyRegion: options.isOnlyRegion,
      correctsRaces: options.correctsRaces,
      decidesConditions: options.decidesConditions ?? (() => false),
      isStable,
    };
    this.prepared = new PreparedParts({
      origin: options.origin,
      applied: this.applied,
      fences: () => this.rollback.fences,
      inheritedOrigins: options.inheritedOrigins,
      onChange: (record) => options.onTwoPhase?.(this, record),
    });
    this.sequencer = new Sequencer(this, this.items, this.applied, options);
    this.writes = new LocalWrites(this, this.items, this.sequencer, options);
    this.durable = this.sequencer.durable;
    this.vector = this.durable.vector;
    this.rollback = new Rollback(this, options, (states, twoPhase, generation) => {
      this.applied.fenceGeneration = generation;
      this.prepared.replace(twoPhase);
      if (states.size > 0) this.indexes.rebuildAfter(() => this.items.restore(states));
      // At Strong, feeds show only committed writes.
      if (this.rollback.fences.some((fence) => fence.isOfTakeover)) this.items.noteCancelled(states.keys());
    });
    options.clock.resumeAfter(this.stored.position.time);
  }

  get versions(): PartitionListeners['versions'] {
    return this.#options.versions;
  }

  get deletions(): KeyDeletions {
    return this.#finished(this.#deletions);
  }

  get retries(): RetryTable {
    return this.#finished(this.#retries);
  }

  get deletedSpans(): DeletedSpans {
    return this.#finished(this.#deletedSpans);
  }

  get recent(): RecentChanges {
    return this.#finished(this.#recent);
  }

  /** For the state that follows the changes of items. */
  #finished<T>(state: T): T {
    this.applied.finish();
    return state;
  }

  get family(): PartitionNumber {
    return familyIn(this.#options.descent) ?? this.number;
  }

  holds(key: ItemKey): boolean {
    return this.#options.descent === undefined || holds(this.#options.descent.range, key);
  }

  // --- reading -----------------------------------------------------------------------------------------

  lookup(key: ItemKey): HeldItem | undefined {
    return this.items.lookup(key);
  }

  shown(item: HeldItem | undefined): StoredPut | undefined {
    return this.#deletions.hides(item) ? undefined : this.expiry.shown(item?.visible);
  }

  settled(lsn: Lsn): Promise<void> | undefined {
    return this.durable.settled(lsn);
  }

  // --- writing -----------------------------------------------------------------------------------------

  write(
    key: ItemKey,
    decide: (visible: StoredPut | undefined) => Intent,
    decision?: Decision,
  ): Promise<WriteOutcome> {
    return this.writes.write(key, decide, decision);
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
    this.durable.fail(reason);
    this.prepared.wake();
    this.items.close();
    this.indexes.vectors?.close();
  }

  get isEnded(): boolean {
    return this.sequencer.isClosed;
  }

  get isSuspended(): boolean {
    return this.damage !== undefined && this.isEnded;
  }

  demandOpen(): void {
    this.sequencer.demandOpen();
  }

  // --- replication -------------------------------------------------------------------------------------

  tail(): Lsn {
    return this.durable.lsn;
  }

  receive(entries: readonly Uint8Array[]): Promise<void> {
    return receive(this, entries, this.#options);
  }

  knownOf(origin: Origin): VersionVector | undefined {
    return this.stored.horizon.knownOf(origin);
  }

  coveredLsn(vector: VersionVector): Lsn {
    const { base } = this.history;
    return Math.max(this.durable.coveredLsn(vector), vector.coversAll(base.vector) ? base.lsn : 0);
  }

  get ownItemWrites(): number {
    return this.durable.ownItemWrites;
  }

  read(fromLsn: Lsn, bytesMax: number): Promise<Uint8Array[]> {
    return this.history.log.readWithin(this.#options.descent?.range, fromLsn, bytesMax);
  }

  writesAfter(dot: Dot): AsyncIterable<LoggedWrite> {
    return loggedWrites(this, this.history.log.head(), dot);
  }

  // --- recovery ----------------------------------------------------------------------------------------

  /**
   * Applies the log entries that memory lacks, about `chunkBytes` at a time. Awaits `pause` between chunks,
   * so that the flusher can keep up.
   */
  async recover(pause: () => Promise<void>, chunkBytes = 1 << 20): Promise<void> {
    while (!this.isEnded && this.applied.lsn < this.history.log.tail()) {
      const entries = await this.history.log.read(this.applied.lsn + 1, chunkBytes);
      await applyLogged(this, entries, this.#options.turn);
      if (!this.isEnded) await pause();
    }
    this.#options.clock.resumeAfter(this.applied.time);
  }
}

/** Applies entries of the partition's own log in short pieces. Stops if the partition ends. */
async function applyLogged(
  partition: Partition,
  entries: readonly Uint8Array[],
  turn: () => Promise<void>,
): Promise<void> {
  const { items, sequencer, rollback, durable, applied } = partition;
  for (let from = 0; from < entries.length;) {
    if (from > 0) await turn();
    while (rollback.isDue) await rollback.run();
    if (partition.isEnded) return;
    const piece = pieceAt(entries, from);
    items.inBatch(piece, (bytes) => sequencer.applyEntry(decodeEntry(bytes)));
    durable.reach(applied.lsn);
    from += piece.length;
  }
}
