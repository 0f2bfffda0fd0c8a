import { ORIGIN_MAX, type Origin, type VersionVector } from '../../causality/index.ts';
import type { Lsn } from '../../log/index.ts';
import type { Incarnation, ItemOperation } from '../../merge/index.ts';
import type { JointPart, OtherPart } from '../codec/joint-record.ts';
import type { Position } from '../codec/record.ts';
import type { SplitLineage } from '../host/split-lineage.ts';
import { OtherParts } from './other-parts.ts';

/**
 * Incarnations are insertion sequence times this, plus the origin: unique in the world, rising with
 * insertion.
 */
const ORIGINS = ORIGIN_MAX + 1;

/** Where a partition is in memory: everything that was handed to the log. */
export class AppliedPosition implements Position {
  lsn: Lsn;
  readonly vector: VersionVector;
  time: number;
  sequence: number;
  itemCount: number;
  itemBytes: number;
  unsettled: number;
  fenceGeneration: number;
  readonly #otherParts: OtherParts;
  readonly #origin: Origin;
  /** New items take every so many-th number of the sequence, and which of those. */
  readonly #stride: number;
  readonly #share: number;
  /** The last of the sequence that was given out. Not stored: transactions end with the process. */
  #taken = 0;

  constructor(
    start: Position,
    origin: Origin,
    descent: Pick<SplitLineage, 'ancestors' | 'share' | 'moved'> | undefined,
  ) {
    this.lsn = start.lsn;
    this.vector = start.vector.clone();
    this.time = start.time;
    this.sequence = start.sequence;
    this.itemCount = start.itemCount;
    this.itemBytes = start.itemBytes;
    this.unsettled = start.unsettled;
    this.fenceGeneration = start.fenceGeneration;
    this.#otherParts = new OtherParts(start.otherParts);
    this.#origin = origin;
    this.#stride = 2 ** (descent?.moved?.splits ?? descent?.ancestors.length ?? 0);
    this.#share = descent?.share ?? 0;
  }

  get otherParts(): readonly OtherPart[] {
    return this.#otherParts.list;
  }

  /** The entry that has just taken its place is one of these parts of a transaction. */
  noteParts(origin: Origin, parts: readonly JointPart[]): void {
    this.#otherParts.note(origin, parts);
  }

  /** The next entry takes its place. `isFollowed`: whether its time is believed. */
  advance({ dot, time }: Pick<ItemOperation, 'dot' | 'time'>, isFollowed: boolean): void {
    this.lsn += 1;
    this.vector.advance(dot.origin, dot.n);
    if (isFollowed) this.time = Math.max(this.time, time);
  }

  /** The operation may be about a new item. */
  noteItem(operation: ItemOperation): void {
    if (operation.kind !== 'put') return;
    this.sequence = Math.max(this.sequence, Math.floor(operation.incarnation / ORIGINS));
  }

  /** The number of a new item. No other one gets it, though this one may be written later, or never. */
  takeNumber(): Incarnation {
    const next = Math.max(this.sequence, this.#taken) + 1;
    this.#taken = next + ((this.#share - (next % this.#stride) + this.#stride) % this.#stride);
    return this.#taken * ORIGINS + this.#origin;
  }

  /** As it is now. */
  copy(): Position {
    return { ...this, vector: this.vector.clone(), otherParts: this.otherParts };
  }
}
