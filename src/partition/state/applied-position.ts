import { ORIGIN_MAX, type Origin, type VersionVector } from '../../causality/index.ts';
import type { Lsn } from '../../log/index.ts';
import type { Incarnation, ItemOperation } from '../../merge/index.ts';
import type { JointPart, OtherPart } from '../codec/joint-record.ts';
import type { Position } from '../codec/record.ts';
import type { TwoPhaseState } from '../codec/two-phase-record.ts';
import type { SplitLineage } from '../history/split-lineage.ts';
import { OtherParts } from './other-parts.ts';

/**
 * An item number is its insertion sequence number times this, plus its origin. So it is unique across
 * regions, and rises in insertion order.
 */
const ORIGINS = ORIGIN_MAX + 1;

/** Time may use up seven eighths of the sequence numbers. That leaves 2^40 for inserts alone. */
const TIMED_SEQUENCE_MAX = (7 / 8) * (2 ** 53 / ORIGINS);
const HALFWAY_MS = 4 * 365 * 86_400_000;

/**
 * The least sequence number of an item that is numbered by time. A constant rate would be too coarse for a
 * burst of inserts, or run out. This one is 61 a millisecond at first, 15 after four years, and 1 after 27.
 */
function sequenceAt(ageMs: number): number {
  return ageMs > 0 ? Math.floor(TIMED_SEQUENCE_MAX * (ageMs / (ageMs + HALFWAY_MS))) : 0;
}

type Usage = Pick<Position, 'itemCount' | 'itemBytes'>;

/** A commit whose entries have their LSNs, and are being applied in steps; see write/long-commit.ts. */
export interface UnfinishedCommit {
  /** Resolves after the last step, and never rejects. */
  readonly ended: Promise<unknown>;
  /** Runs the remaining steps at once. Within a step, it does nothing. */
  finish(): void;
}

/** A partition's in-memory position, which covers every entry that has an LSN, durable or not. */
export class AppliedPosition implements Position {
  lsn: Lsn;
  readonly vector: VersionVector;
  time: number;
  /** The latest time since the opening that was too far ahead to raise `time`; 0 if there was none. */
  untrustedTime = 0;
  readonly openedLsn: Lsn;
  sequence: number;
  itemCount: number;
  itemBytes: number;
  unsettled: number;
  fenceGeneration: number;
  keyDeletions: Position['keyDeletions'];
  twoPhase: TwoPhaseState;
  decided: VersionVector;
  readonly #otherParts: OtherParts;
  readonly #origin: Origin;
  /**
   * New items take the sequence numbers equal to `#share` modulo `#stride`, so split children never collide.
   */
  readonly #stride: number;
  readonly #share: number;
  /** The last sequence number given out. It is not stored, because open transactions end with the process. */
  #taken = 0;
  #unfinished: UnfinishedCommit | undefined;
  #usageBefore: Usage | undefined;
  #applyingLsn: Lsn | undefined;

  constructor(
    start: Position,
    origin: Origin,
    descent: Pick<SplitLineage, 'ancestors' | 'share' | 'moved'> | undefined,
  ) {
    this.lsn = start.lsn;
    this.openedLsn = start.lsn;
    this.vector = start.vector.clone();
    this.time = start.time;
    this.sequence = start.sequence;
    this.itemCount = start.itemCount;
    this.itemBytes = start.itemBytes;
    this.unsettled = start.unsettled;
    this.fenceGeneration = start.fenceGeneration;
    this.keyDeletions = start.keyDeletions;
    this.twoPhase = start.twoPhase;
    this.decided = start.decided;
    this.#otherParts = new OtherParts(start.otherParts);
    this.#origin = origin;
    this.#stride = 2 ** (descent?.moved?.splits ?? descent?.ancestors.length ?? 0);
    this.#share = descent?.share ?? 0;
  }

  /** Resolves when the items have the changes of all entries; undefined if they have them now. */
  get unfinished(): Promise<void> | undefined {
    return this.#unfinished?.ended.then(() => this.unfinished);
  }

  get longCommit(): UnfinishedCommit | undefined {
    return this.#unfinished;
  }

  get isUnfinished(): boolean {
    return this.#unfinished !== undefined;
  }

  /** Gives the items the changes of all entries now. Whatever exposes the state of items calls it first. */
  finish(): void {
    this.#unfinished?.finish();
  }

  /** For clients: it leaves out the changes of an unfinished commit. */
  get usage(): Usage {
    return this.#usageBefore ?? { itemCount: this.itemCount, itemBytes: this.itemBytes };
  }

  /** The LSN of the entry that is changing the items. */
  get applyingLsn(): Lsn {
    return this.#applyingLsn ?? this.lsn;
  }

  set applyingLsn(lsn: Lsn) {
    this.#applyingLsn = lsn;
  }

  /** Undefined ends the commit. */
  setUnfinished(commit: UnfinishedCommit | undefined): void {
    this.#unfinished = commit;
    this.#usageBefore = commit && { itemCount: this.itemCount, itemBytes: this.itemBytes };
    this.#applyingLsn = undefined;
  }

  get otherParts(): readonly OtherPart[] {
    return this.#otherParts.list;
  }

  /** Records the parts of the transaction to which the entry just applied belongs. */
  noteParts(origin: Origin, parts: readonly JointPart[]): void {
    this.#otherParts.note(origin, parts);
  }

  /** Advances by one entry. `isFollowed` is false if the entry's timestamp is too far ahead to be trusted. */
  advance(
    { dot, time, isDecided }: Pick<ItemOperation, 'dot' | 'time' | 'isDecided'>,
    isFollowed: boolean,
  ): void {
    this.lsn += 1;
    this.vector.advance(dot.origin, dot.n);
    if (isDecided) {
      this.decided = this.decided.clone();
      this.decided.advance(dot.origin, dot.n);
    }
    if (isFollowed) this.time = Math.max(this.time, time);
    else this.untrustedTime = Math.max(this.untrustedTime, time);
  }

  /** Raises the insertion sequence past the number of the operation's item. */
  noteItem(operation: ItemOperation): void {
    if (operation.kind === 'put') this.noteNumber(operation.incarnation);
  }

  /** Ensures that every later item gets a higher number, also after a restart. */
  noteNumber(number: Incarnation): void {
    this.sequence = Math.max(this.sequence, Math.floor(number / ORIGINS));
  }

  /**
   * Reserves the number of a new item. It is not given out again, even if the item is never written. `ageMs`
   * is the age of a container that numbers its items by time, and otherwise 0.
   */
  takeNumber(ageMs: number): Incarnation {
    const next = Math.max(this.sequence, this.#taken, sequenceAt(ageMs)) + 1;
    this.#taken = next + ((this.#share - (next % this.#stride) + this.#stride) % this.#stride);
    return this.#taken * ORIGINS + this.#origin;
  }

  copy(): Position {
    this.finish();
    return { ...this, vector: this.vector.clone(), otherParts: this.otherParts };
  }
}
