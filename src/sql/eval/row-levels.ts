/**
 * Iterates over the rows of FROM and JOIN. In `FROM c JOIN t IN c.tags JOIN p IN t.parts`, `t` and `p` are
 * two *loop levels*: nested loops, each of which puts its current value into a slot of the frame.
 *
 * An expression may abort because its work is too long to do at once (it is *deferred*). The caller then does
 * that work and calls `next` again (a *replay*), so the cursor moves only after an evaluation has ended.
 *
 * One item can produce millions of rows, and a generator or promise for each would cost far more than this
 * cursor.
 */
import type { Value } from '../../scan/index.ts';
import type { Frame } from '../binder/binder.ts';
import type { Predicate } from './evaluate.ts';

/** One source of FROM: for each row of the sources before it, the values that its alias takes in turn. */
export interface Level {
  readonly slot: number;
  readonly values: (frame: Frame) => readonly Value[];
  /** The terms of WHERE that can be tested once the alias is bound. */
  readonly filter: Predicate | undefined;
  /** The cost of visiting one value, in the unit of `EFFORT_AT_ONCE`; at least `EFFORT_OF_STEP`. */
  readonly effort: number;
}

export const EFFORT_OF_STEP = 2;

/**
 * A nested-loop join of the FROM sources, with the last source innermost. It keeps its position explicitly,
 * so it can stop and resume anywhere, also after a deferred evaluation. It binds the aliases in the frame.
 */
export class RowCursor {
  readonly #levels: readonly Level[];
  readonly #isResumed: boolean;
  readonly #values: (readonly Value[])[] = [];
  readonly #places: number[] = [];
  #depth = 0;
  #isDone = true;

  /** `isResumed`: a replay continues from the cursor's position instead of calling `begin` again. */
  constructor(levels: readonly Level[], isResumed: boolean) {
    this.#levels = levels;
    this.#isResumed = isResumed;
  }

  /** A copy of this cursor at the same position, with `change` applied to its levels. */
  ahead(change: (level: Level) => Level): RowCursor {
    const ahead = new RowCursor(this.#levels.map(change), false);
    ahead.#values.push(...this.#values);
    ahead.#places.push(...this.#places);
    ahead.#depth = this.#depth;
    ahead.#isDone = this.#isDone;
    return ahead;
  }

  /** Restarts the cursor for the frame's current values. */
  begin(frame: Frame): true {
    this.#isDone = false;
    this.#depth = 0;
    this.#open(frame, 0);
    return true;
  }

  /**
   * Advances to the next row. Returns `busy` if it finds none within `stepsMax` steps or the time slice; the
   * next call continues. A value with an expensive filter counts as several steps.
   */
  next(frame: Frame, stepsMax: number): 'row' | 'end' | 'busy' {
    const levels = this.#levels;
    if (levels.length === 0) {
      const isDone = this.#isDone;
      this.#isDone = true;
      return isDone ? 'end' : 'row';
    }
    const last = levels.length - 1;
    const { work } = frame;
    let steps = 0;
    for (; steps < stepsMax;) {
      const depth = this.#depth;
      const level = levels[depth] as Level;
      const values = this.#values[depth] ?? [];
      const place = this.#places[depth] ?? 0;
      if (place >= values.length) {
        this.#depth = depth === 0 ? 0 : depth - 1;
        if (depth === 0) return 'end';
        continue;
      }
      frame.slots[level.slot] = values[place];
      steps += level.effort / EFFORT_OF_STEP;
      work.effort += level.effort;
      work.visited++;
      const isRow = level.filter === undefined || level.filter(frame);
      if (isRow && depth < last) this.#open(frame, depth + 1);
      // Advance only now: if the filter or the next source is deferred, the replay needs this value again.
      this.#places[depth] = place + 1;
      if (this.#isResumed) work.commit();
      if (!isRow) {
        if (work.isDue) return 'busy';
        continue;
      }
      if (depth === last) return 'row';
      this.#depth = depth + 1;
    }
    return 'busy';
  }

  #open(frame: Frame, depth: number): void {
    const level = this.#levels[depth];
    if (level === undefined) return;
    this.#values[depth] = level.values(frame);
    this.#places[depth] = 0;
  }
}
