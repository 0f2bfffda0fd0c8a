/**
 * Concurrent updates by operators end as if one server had run them one after another (decision 054).
 *
 * An item's *register* decides between its full writes and deletes, and its winner is the *merge base*. The
 * item also keeps each unstable update as a *replay step*. The visible item is the base, with the steps that
 * the base has not seen replayed in the order of their *replay turns*. A turn is a timestamp that respects
 * causality and is the same in every region. Garbage collection folds stable steps into the base, because
 * nothing can be ordered before them.
 *
 * While a region is unreachable, nothing becomes stable. Repeats of one update then share one step, an
 * *update run*: replay sums its additions as far as their order does not matter, and applies its latest
 * assignments at its last turn. That can differ from what its origin wrote, for example in the rounding of a
 * sum. So no region folds a run until a stable write has *closed* it, and a *replay checkpoint* update gives
 * all regions the same bytes to continue from.
 */
import { type Dot, type HybridTime, sameDot, type VersionVector } from '../../causality/index.ts';
import { type Instruction, isAtOrAbove, type UpdateProgram } from '../../resource/index.ts';
import type { Acquisition, Incarnation, Overwrite } from '../operation.ts';
import type { Register } from '../register.ts';

export interface UpdateHistory {
  readonly register: Register;
  /** Sorted by `compareSteps`. */
  readonly steps: readonly Step[];
  /** The overwrite records of those siblings in the register that have one. */
  readonly overwrites: readonly (Overwrite & Stamped)[];
  /** Expiries that are not stable, and are not applied to the register yet. */
  readonly expiries: readonly Stamped[];
  /** The highest turn so far, folded steps included. */
  readonly lastTurn: HybridTime;
  /** The visible version has yet to be derived. Such a state is never stored. */
  readonly isStale: boolean;
  /** All writes are stable, and the remaining steps can be dropped only after a further write. */
  readonly isAtRest: boolean;
}

export interface Stamped {
  readonly dot: Dot;
  readonly context: VersionVector;
}

/** One update, or a run. A run has the dot of its last update, and the context and hashes of its first. */
export interface Step extends Stamped {
  readonly turn: HybridTime;
  readonly incarnation: Incarnation;
  readonly program: UpdateProgram;
  readonly foundHashes: readonly number[];
  readonly isUnindexed: boolean;
  readonly acquisition: Acquisition | undefined;
  /** For an upsert that found no item: the item that it made, which replay uses if it finds none either. */
  readonly creation: { readonly body: Uint8Array; readonly uniqueKey: string | undefined } | undefined;
  /** The body of a checkpoint update, kept while that update has seen everything ordered before it. */
  readonly checkpoint: Uint8Array | undefined;
  readonly run: Run | undefined;
  readonly isCancellation: boolean;
  /** The updates of the step whose loss this region has reported. */
  readonly reported: UpdateRange | undefined;
  /** Where the step's addresses lead, once steps before it are folded; see elements/tracker.ts. */
  readonly pins: readonly number[] | undefined;
}

/** Some updates of a step, by their places in it, without `to`. */
export interface UpdateRange {
  readonly from: number;
  readonly to: number;
}

/** The first `count` updates of a run, one by one; see run-trail.ts. */
export interface Trail {
  readonly count: number;
  readonly text: string;
}

export interface Run {
  /** The write number of its first update. */
  readonly first: number;
  readonly count: number;
  readonly lastTurn: HybridTime;
  /** Undefined for a run of cluster version 2. */
  readonly trail: Trail | undefined;
  /** This region has applied a write after which the run's origin must not continue the run. */
  readonly isBroken: boolean;
  /** A write that broke the run and had seen it. Once that write is stable, the run gets no more updates. */
  readonly closedBy: Dot | undefined;
}

export type IsStable = (dot: Dot) => boolean;

export function emptyHistory(register: Register): UpdateHistory {
  return { register, steps: [], overwrites: [], expiries: [], lastTurn: 0, isStale: false, isAtRest: false };
}

/** The changes of one log entry share a dot, and each has seen those before it. */
export function hasSeen({ dot, context }: Stamped, other: Dot): boolean {
  return context.covers(other) || sameDot(dot, other);
}

/**
 * The order of replay. It has no ties, because an origin never gives two updates of an item the same turn.
 */
export function compareSteps(a: Pick<Step, 'turn' | 'dot'>, b: Pick<Step, 'turn' | 'dot'>): number {
  return a.turn - b.turn || a.dot.origin - b.dot.origin;
}

export function lastTurnOf(step: Step): HybridTime {
  return step.run?.lastTurn ?? step.turn;
}

export function firstDotOf({ dot, run }: Step): Dot {
  return run === undefined ? dot : { origin: dot.origin, n: run.first };
}

export function hasAddresses({ program }: Step): boolean {
  return program.instructions.some(({ addresses }) => addresses !== undefined);
}

export function mayMoveElements({ effect, keepsElements }: Instruction): boolean {
  return effect !== 'add' && keepsElements !== true;
}

/** Whether a concurrent update has renewed the item, which voids the expiry. Creating a new item does not. */
export function isRevoked(expiry: Stamped, steps: readonly Step[]): boolean {
  const unseen = steps.filter(({ dot, program }) => !expiry.context.covers(dot) && !program.isIdle);
  const created = new Set(unseen.filter(({ creation }) => creation).map(({ incarnation }) => incarnation));
  return unseen.some((step) => !hasSeen(step, expiry.dot) && !created.has(step.incarnation));
}

export function overlaps(a: readonly string[], b: readonly string[]): boolean {
  return isAtOrAbove(a, b) || isAtOrAbove(b, a);
}

/** Whether two instructions do not commute, so that a run of one must end when the other is applied. */
export function interferes(a: Instruction, b: Instruction): boolean {
  if (a.effect === b.effect && a.effect !== 'other') return false;
  return a.paths.some((path) => b.paths.some((other) => overlaps(path, other)));
}

/** About how much memory and disk the steps take, without their bodies. */
export function bytesOfSteps(steps: readonly Step[]): number {
  let bytes = 0;
  for (const { program, run } of steps) {
    for (const { operand } of program.instructions) bytes += 64 + operand.length;
    bytes += run?.trail?.text.length ?? 0;
  }
  return bytes;
}
