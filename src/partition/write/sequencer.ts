/**
 * Gives each entry of a partition its LSN, applies it in memory and submits it to the log, all in one
 * synchronous step. Local writes, replicated entries and recovery all pass here, so memory always equals a
 * prefix of the log plus the entries in flight.
 */
import { assert } from '../../base/index.ts';
import { tickOf } from '../../causality/index.ts';
import type { DatabaseError } from '../../errors/index.ts';
import type { Lsn } from '../../log/index.ts';
import type { ItemOperation, StoredPut } from '../../merge/index.ts';
import type { HeldItem } from '../cache/held-item.ts';
import type { PartitionItems } from '../cache/partition-items.ts';
import { type Entry, retryRecordsOf } from '../codec/entry.ts';
import { epkOf, type ItemKey } from '../codec/item-key.ts';
import { isWholeKey } from '../codec/key-deletion-record.ts';
import { isWitness } from '../codec/retry-record.ts';
import type { PartitionOptions } from '../partition-options.ts';
import type { PartitionReader } from '../partition-reader.ts';
import type { AppliedPosition } from './applied-position.ts';
import type { DecodedEntries } from './chunk-sharing.ts';
import type { Delivery } from './delivery.ts';
import { DurableLog, interruptedAppend } from './durable-log.ts';
import { KeyWatches } from './key-watches.ts';

type Options = Pick<PartitionOptions, 'origin' | 'clock' | 'history' | 'onBroken'>;
type Host = Pick<PartitionReader, 'holds' | 'retries' | 'deletions' | 'prepared'>;

export class Sequencer {
  readonly applied: AppliedPosition;
  readonly durable: DurableLog;
  readonly watches = new KeyWatches();
  readonly #host: Host;
  readonly #items: PartitionItems;
  readonly #options: Options;
  /** Why the partition takes no more entries. */
  #ended: DatabaseError | undefined;

  constructor(host: Host, items: PartitionItems, applied: AppliedPosition, options: Options) {
    this.applied = applied;
    this.durable = new DurableLog(applied);
    this.#host = host;
    this.#items = items;
    this.#options = options;
  }

  /** Assigns the next LSN to an entry. The caller must apply its changes in the same synchronous step. */
  advance(operation: Pick<ItemOperation, 'dot' | 'time'>, isFollowed = true): void {
    this.applied.advance(operation, isFollowed);
    this.durable.begin(this.applied.lsn, operation.dot);
  }

  applyChange(key: ItemKey, before: HeldItem | undefined, operation: ItemOperation): StoredPut | undefined {
    this.applied.noteItem(operation);
    this.watches.note(key);
    if (operation.kind !== 'delete' || !isWholeKey(key)) return this.#items.apply(key, before, operation);
    for (const bound of operation.incarnations) this.applied.noteNumber(bound);
    this.#host.deletions.begin({ epk: epkOf(key), dot: operation.dot, bounds: operation.incarnations });
    return undefined;
  }

  /** Advances the position and applies all changes of an entry. */
  applyEntry({ changes, retry, joint, twoPhase }: Entry): void {
    const [first] = changes;
    assert(first !== undefined, 'an entry changes something');
    const { dot } = first.operation;
    const time = tickOf(first.operation.time, changes.length - 1);
    const isOwn = dot.origin === this.#options.origin;
    if (isOwn) this.#options.clock.resumeAfter(time);
    // A timestamp too far ahead stays out of the position, so the clock also ignores it after a restart.
    this.advance({ dot, time }, isOwn || this.#options.clock.observe(time));
    if (joint?.parts.length) this.applied.noteParts(dot.origin, joint.parts);
    for (const { itemKey, operation } of changes) {
      if (!this.#host.holds(itemKey)) this.applied.noteItem(operation);
      else this.applyChange(itemKey, this.#items.lookup(itemKey), operation);
    }
    this.#items.judge();
    if (retry !== undefined)
      for (const { record, change } of retryRecordsOf({ changes, retry }))
        if (this.#host.holds(change.itemKey) || isWitness(record)) this.#host.retries.add(record, change);
    if (twoPhase !== undefined) this.#host.prepared.apply(twoPhase, dot);
  }

  /**
   * Applies and logs entries that were validated in this synchronous step. Resolves when they are durable.
   */
  commit(entries: readonly Delivery[]): Promise<void> {
    const expectedTail = this.applied.lsn;
    this.#items.inBatch(entries, (entry) => this.applyEntry(entry));
    const encoded = entries.map(({ bytes }) => bytes);
    return this.append(expectedTail, encoded, undefined, entries);
  }

  /** Resolves to `outcome` once the entries are durable. Uses a single `then`: every write passes here. */
  append<T>(
    expectedTail: Lsn,
    entries: readonly Uint8Array[],
    outcome: T,
    decoded?: DecodedEntries,
  ): Promise<T> {
    return this.#options.history.log.append(expectedTail, entries, decoded).then(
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

  /** Called when a group commit made more entries durable, before any append of that group resolves. */
  logAdvanced(): void {
    this.durable.reach(this.#options.history.log.tail());
  }

  /** Refuses further entries with `reason`. */
  close(reason: DatabaseError): void {
    this.#ended = reason;
  }

  get isClosed(): boolean {
    return this.#ended !== undefined;
  }

  demandOpen(): void {
    if (this.#ended !== undefined) throw this.#ended;
  }
}
