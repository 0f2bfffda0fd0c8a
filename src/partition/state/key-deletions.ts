/**
 * The deletions of logical partitions that have begun and not finished (decision 055). Readers and writers
 * treat their items as absent, until `sweepDeletions` has logged a delete for each.
 */
import type { VersionVector } from '../../causality/index.ts';
import { type Fence, type Incarnation, isFenced } from '../../merge/index.ts';
import { creatorOf } from '../../resource/index.ts';
import { candidateOf, type HeldItem } from '../codec/held-item.ts';
import { epkOf, type ItemKey } from '../codec/item-key.ts';
import { type KeyDeletionRecord, wholeKey } from '../codec/key-deletion-record.ts';
import { NumberSet } from '../indexing/number-set.ts';

/** One pass over the items of a deletion, in key order. */
export interface SweepPass {
  /** No item before this key is left to delete. */
  from: ItemKey;
  /** Whether all regions had the deletion when the pass began, so that none still writes its items. */
  readonly isFinal: boolean;
  /** A rollback can restore items behind `from`. */
  readonly fenceGeneration: number;
  /** The partition's writes when the pass ended. */
  endedAt?: VersionVector;
}

/** A deletion, with the state that this process has derived for it. */
export class RunningDeletion {
  readonly record: KeyDeletionRecord;
  /** The numbers of its items, which queries skip. Complete once `isListed` is set. */
  readonly numbers = new NumberSet();
  isListed = false;
  listing: Promise<void> | undefined;
  pass: SweepPass | undefined;

  constructor(record: KeyDeletionRecord) {
    this.record = record;
  }

  /** Whether it ends the item of its logical partition that has this number. */
  ends(number: Incarnation): boolean {
    return this.record.bounds.some((bound) => number <= bound && creatorOf(number) === creatorOf(bound));
  }
}

/** Whether one of the deletions ends the item. A snapshot keeps those that were in force at its start. */
export function endedBy(deletions: readonly RunningDeletion[], key: ItemKey, number: Incarnation): boolean {
  return deletions.length > 0 && deletions.some((one) => one.record.epk === epkOf(key) && one.ends(number));
}

export class KeyDeletions {
  readonly #position: { keyDeletions: readonly KeyDeletionRecord[] };
  readonly #fences: () => readonly Fence[];
  #running: readonly RunningDeletion[];

  /** Keeps `position.keyDeletions` up to date. */
  constructor(position: { keyDeletions: readonly KeyDeletionRecord[] }, fences: () => readonly Fence[]) {
    this.#position = position;
    this.#fences = fences;
    this.#running = position.keyDeletions.map((record) => new RunningDeletion(record));
  }

  /** Includes those that a failover has cancelled. */
  get all(): readonly RunningDeletion[] {
    return this.#running;
  }

  get inForce(): readonly RunningDeletion[] {
    return this.#running.length === 0 ? this.#running : this.#running.filter((one) => !this.isCancelled(one));
  }

  isCancelled({ record }: RunningDeletion): boolean {
    return isFenced(this.#fences(), wholeKey(record.epk), record);
  }

  begin(record: KeyDeletionRecord): void {
    this.#set([...this.#running, new RunningDeletion(record)]);
  }

  /** The end of a deletion follows from the log, so it is not logged. */
  finish(deletion: RunningDeletion): void {
    this.#set(this.#running.filter((one) => one !== deletion));
  }

  #set(running: readonly RunningDeletion[]): void {
    this.#running = running;
    this.#position.keyDeletions = running.map(({ record }) => record);
  }

  /** Whether a deletion ends the item with this key and number. */
  ends(key: ItemKey, number: Incarnation | undefined): boolean {
    return number !== undefined && endedBy(this.inForce, key, number);
  }

  /** Whether a deletion ends the item, even if it has expired or is suppressed. */
  hides(item: HeldItem | undefined): boolean {
    return (
      this.#running.length > 0 && item !== undefined && this.ends(item.key, candidateOf(item)?.incarnation)
    );
  }

  /** Reports a visible item. A region that had not seen a deletion may send one after it was listed. */
  note(key: ItemKey, number: Incarnation): void {
    for (const one of this.#running) if (endedBy([one], key, number)) one.numbers.add(number);
  }
}
