/**
 * Gives each entry of a partition its LSN, applies it in memory and submits it to the log, all in one
 * synchronous step. Local writes, replicated entries and recovery all pass here, so memory always equals a
 * prefix of the log plus the entries in flight. A *long commit* takes only its LSNs in one step.
 */
import { assert, forEachSteps, type Steps } from '../../base/index.ts';
import { tickOf } from '../../causality/index.ts';
import type { DatabaseError } from '../../errors/index.ts';
import type { Lsn } from '../../log/index.ts';
import type { ItemOperation, StoredPut } from '../../merge/index.ts';
import { type Change, type Entry, retryRecordsOf } from '../codec/entry.ts';
import type { HeldItem } from '../codec/held-item.ts';
import { epkOf, type ItemKey } from '../codec/item-key.ts';
import { isWholeKey } from '../codec/key-deletion-record.ts';
import { isWitness } from '../codec/retry-record.ts';
import type { DecodedEntries } from '../history/chunk-sharing.ts';
import type { PartitionOptions } from '../partition-options.ts';
import type { PartitionReader } from '../partition-reader.ts';
import type { AppliedPosition, UnfinishedCommit } from '../state/applied-position.ts';
import { DurableLog, interruptedAppend } from '../state/durable-log.ts';
import type { EarlierVersions } from '../state/earlier-versions.ts';
import { Notices } from '../state/notices.ts';
import type { PartitionItems } from '../state/partition-items.ts';
import type { Delivery } from './delivery.ts';
import { KeyWatches } from './key-watches.ts';

type Options = Pick<
  PartitionOptions,
  'number' | 'origin' | 'clock' | 'admitEntry' | 'history' | 'onBroken' | 'longCommitChanges' | 'scheduler'
>;
interface Host extends Pick<PartitionReader, 'holds' | 'retries' | 'deletions' | 'prepared' | 'applied'> {
  readonly versions: Pick<EarlierVersions, 'noteLongCommit'> | undefined;
}

/** What must be known of an entry to give it an LSN. */
export interface EntryPlace extends Pick<Entry, 'joint' | 'twoPhase'> {
  readonly head: Pick<ItemOperation, 'dot' | 'time' | 'isDecided'>;
  /** 1 for an entry that is not made yet. The position's time is then final only once it is applied. */
  readonly changeCount: number;
}

/** The work of applying a typical change. */
const CHANGE_WORK = 8_192;

export function entryPlaceOf({ changes, joint, twoPhase }: Entry): EntryPlace {
  assert(changes[0] !== undefined, 'an entry changes something');
  return { head: changes[0].operation, changeCount: changes.length, joint, twoPhase };
}

export class Sequencer {
  readonly applied: AppliedPosition;
  readonly durable: DurableLog;
  readonly watches = new KeyWatches();
  readonly notices: Notices;
  readonly options: Options;
  readonly #host: Host;
  readonly #items: PartitionItems;
  /** Why the partition takes no more entries. */
  #ended: DatabaseError | undefined;

  constructor(host: Host, items: PartitionItems, applied: AppliedPosition, options: Options) {
    this.applied = applied;
    this.durable = new DurableLog(applied);
    this.notices = new Notices(items, applied);
    this.#host = host;
    this.#items = items;
    this.options = options;
  }

  /** Assigns the next LSN to an entry. The caller must apply its changes in the same synchronous step. */
  advance(operation: EntryPlace['head'], isFollowed = true): void {
    this.applied.advance(operation, isFollowed);
    this.durable.begin(this.applied.lsn, operation.dot);
  }

  applyChange(key: ItemKey, before: HeldItem | undefined, operation: ItemOperation): StoredPut | undefined {
    this.applied.noteItem(operation);
    this.watches.note(key);
    this.notices.note(key, before, operation);
    if (
      operation.dot.origin === this.options.origin &&
      (operation.kind === 'put' || operation.kind === 'delete')
    )
      this.durable.noteOwnItemWrite();
    if (operation.kind !== 'delete' || !isWholeKey(key)) return this.#items.apply(key, before, operation);
    for (const bound of operation.incarnations) this.applied.noteNumber(bound);
    const { dot, incarnations: bounds, isDecided, generation } = operation;
    this.#host.deletions.begin({ epk: epkOf(key), dot, bounds, ...(isDecided && { isDecided, generation }) });
    return undefined;
  }

  /** Advances the position and applies all changes of an entry. */
  applyEntry(entry: Entry): void {
    assert(!this.applied.isUnfinished, 'entries are applied in the order of their LSNs');
    const place = entryPlaceOf(entry);
    this.#place(place);
    for (const change of entry.changes) this.#applyIfHeld(change);
    this.#items.judge();
    this.#addRetries(entry);
    if (entry.twoPhase !== undefined) this.#host.prepared.apply(entry.twoPhase, place.head.dot);
  }

  #place({ head: { dot, time: first, isDecided }, changeCount, joint }: EntryPlace): void {
    const time = tickOf(first, changeCount - 1);
    const isOwn = dot.origin === this.options.origin;
    if (isOwn) this.options.clock.resumeAfter(time);
    // A timestamp too far ahead stays out of the position, so the clock also ignores it after a restart.
    this.advance({ dot, time, isDecided }, isOwn || this.options.clock.observe(time));
    if (joint?.parts.length) this.applied.noteParts(dot.origin, joint.parts);
  }

  #applyIfHeld({ itemKey, operation }: Change): void {
    if (!this.#host.holds(itemKey)) this.applied.noteItem(operation);
    else this.applyChange(itemKey, this.#items.lookup(itemKey), operation);
  }

  #addRetries(entry: Entry): void {
    if (entry.retry === undefined) return;
    for (const { record, change } of retryRecordsOf(entry))
      if (this.#host.holds(change.itemKey) || isWitness(record)) this.#host.retries.add(record, change);
  }

  /**
   * Applies and logs entries that were validated in this synchronous step. Resolves when they are durable.
   */
  commit(entries: readonly Delivery[]): Promise<void> {
    return this.appendAll(this.applyAll(entries), entries);
  }

  /** The first half of `commit`. Returns the LSN before the entries, which the second half takes. */
  applyAll(entries: readonly Delivery[]): Lsn {
    this.applied.finish();
    const expectedTail = this.applied.lsn;
    this.#items.inBatch(entries, (entry) => this.applyEntry(entry));
    return expectedTail;
  }

  appendAll(expectedTail: Lsn, entries: readonly Delivery[]): Promise<void> {
    const encoded = entries.map(({ bytes }) => bytes);
    return this.append(expectedTail, encoded, undefined, entries);
  }

  /** Gives the entries of a long commit their LSNs. Returns the LSN before them. */
  beginLong(commit: UnfinishedCommit, places: readonly EntryPlace[]): Lsn {
    this.applied.finish();
    this.notices.gather();
    const tail = this.applied.lsn;
    this.applied.setUnfinished(commit);
    this.#host.versions?.noteLongCommit(this.#host);
    for (const place of places) {
      const { head, twoPhase } = place;
      this.#place(place);
      // An entry that is not made yet may need all the ticks that an entry can take.
      if (head.dot.origin === this.options.origin)
        this.options.clock.resumeAfter(tickOf(head.time, Infinity));
      if (twoPhase !== undefined) this.#host.prepared.apply(twoPhase, head.dot);
    }
    return tail;
  }

  /** Applies the changes of the entries that `beginLong` has placed after `tail`. */
  *applySteps(tail: Lsn, entries: readonly Entry[]): Steps<void> {
    assert(tail + entries.length === this.applied.lsn, 'a long commit makes the entries that it has placed');
    for (const [at, entry] of entries.entries()) {
      this.applied.applyingLsn = tail + 1 + at;
      const { head, changeCount } = entryPlaceOf(entry);
      if (head.dot.origin === this.options.origin)
        this.applied.time = Math.max(this.applied.time, tickOf(head.time, changeCount - 1));
      yield* forEachSteps(entry.changes, CHANGE_WORK, (change) => this.#applyIfHeld(change));
      yield* this.#items.judgeSteps();
      this.#addRetries(entry);
      yield;
    }
  }

  /** Ends a long commit whose entries are applied. Resolves when they are durable. */
  endLong(tail: Lsn, entries: readonly Delivery[]): Promise<void> {
    this.applied.setUnfinished(undefined);
    return this.appendAll(tail, entries);
  }

  /** Ends a long commit whose entries will never reach the log. */
  async failLong(error: unknown): Promise<never> {
    this.applied.setUnfinished(undefined);
    this.#break(error);
  }

  /** Resolves to `outcome` once the entries are durable. Uses a single `then`: every write passes here. */
  append<T>(
    expectedTail: Lsn,
    entries: readonly Uint8Array[],
    outcome: T,
    decoded?: DecodedEntries,
  ): Promise<T> {
    return this.options.history.log.append(expectedTail, entries, decoded).then(
      () => {
        this.logAdvanced();
        return outcome;
      },
      (error: unknown) => this.#break(error),
    );
  }

  #break(error: unknown): never {
    if (this.#ended !== undefined) throw interruptedAppend(this.#ended);
    // Memory now has entries that the log will never have. Only reopening the partition repairs that.
    this.options.onBroken(error);
    throw error;
  }

  /** Called when a group commit made more entries durable, before any append of that group resolves. */
  logAdvanced(): void {
    this.durable.reach(this.options.history.log.tail());
  }

  /** Refuses further entries with `reason`. */
  close(reason: DatabaseError): void {
    this.applied.finish();
    this.#ended = reason;
  }

  get isClosed(): boolean {
    return this.#ended !== undefined;
  }

  demandOpen(): void {
    if (this.#ended !== undefined) throw this.#ended;
  }
}
