/**
 * Runs a subquery (a *query block*) for one row of the outer query.
 *
 * Expressions are closures that cannot yield to the event loop, but a subquery over a large array may be
 * long. So there are two ways to run it. `read` is synchronous, and gives up with `LATER` when its time slice
 * is used. The caller then starts again with `steps`, a generator that can yield between any two rows.
 *
 * Both iterate the subquery's sources with a `RowCursor`, and then group, project and deduplicate the rows.
 * `PENDING_CALL` is thrown when a row needs the result of a user-defined function that has not run yet.
 */

import type { Steps } from '../../base/index.ts';
import type { Value } from '../../scan/index.ts';
import type { Frame } from '../binder/binder.ts';
import { type MemoryCount, QueryMemory } from '../execution/query-memory.ts';
import type { Block } from './compiled-block.ts';
import type { Predicate } from './evaluate.ts';
import { DistinctRows, Groups } from './grouping.ts';
import { LATER } from './long-work.ts';
import { RowCursor } from './row-levels.ts';
import { PENDING_CALL } from './user-functions.ts';

/** Receives each row of a query, and returns false to stop. */
export type RowVisitor = (row: Exclude<Value, undefined>) => boolean;

/** Produces the rows of a subquery for the outer row that is in the frame. */
export interface RowReader {
  /** Reads without yielding. Returns `LATER` if that takes too long; discard the visited rows then. */
  readonly read: (frame: Frame, visit: RowVisitor) => undefined | typeof LATER;
  /** Reads in steps. */
  readonly steps: (frame: Frame, visit: RowVisitor) => Steps<void>;
}

/** The elements that the cursor visits before the reader checks whether to yield. */
const STEPS_AT_ONCE = 512;

export function rowReader(block: Block): RowReader {
  // Synchronous reads never overlap, so they can share one cursor.
  const shared = new RowReading(block, false);
  const { grouping } = block;
  return {
    read(frame, visit) {
      // A synchronous read produces little, so it is not charged to the execution's memory.
      const memory = new QueryMemory();
      const groups = grouping && new Groups(grouping, memory);
      const give = emitter(block, frame, visit, memory);
      shared.begin();
      if (shared.advance(frame, groups === undefined ? give : adder(groups, frame)) === 'busy') return LATER;
      for (const group of groups?.all() ?? []) {
        groups?.show(group, frame);
        if (!give()) return undefined;
        frame.work.effort += block.effort;
        if (frame.work.isDue) return LATER;
      }
      return undefined;
    },
    *steps(frame, visit) {
      const reading = new RowReading(block, true);
      const groups = grouping && new Groups(grouping, frame.work);
      const give = emitter(block, frame, visit, frame.work);
      const take = groups === undefined ? give : adder(groups, frame);
      reading.begin();
      const advance = () => reading.advance(frame, take);
      while ((yield* frame.work.settled(advance)) === 'busy') yield;
      let place = 0;
      for (const group of groups?.all() ?? []) {
        groups?.show(group, frame);
        if (!(yield* frame.work.settled(give))) return;
        if (++place % STEPS_AT_ONCE === 0) yield;
      }
    },
  };
}

/** Iterates over the rows of a query's sources, and can resume after an evaluation was deferred. */
class RowReading {
  readonly #block: Block;
  readonly #isResumed: boolean;
  readonly #cursor: RowCursor;
  #isBegun = false;
  /** Whether a row has been found but not yet consumed. */
  #hasRow = false;

  constructor(block: Block, isResumed: boolean) {
    this.#block = block;
    this.#isResumed = isResumed;
    this.#cursor = new RowCursor(block.levels, isResumed);
  }

  begin(): void {
    this.#isBegun = false;
    this.#hasRow = false;
  }

  /** Passes rows to `take`. Returns `busy` when it is time to yield. */
  advance(frame: Frame, take: () => boolean): 'end' | 'busy' {
    try {
      return this.#advance(frame, take);
    } catch (error) {
      if (error === PENDING_CALL && this.#isBegun) this.#askAhead(frame);
      throw error;
    }
  }

  /**
   * The current row waits for a user-defined function. Requests the calls of the following rows too, as far
   * as the time slice allows, because starting a sandbox costs more than hundreds of calls.
   */
  #askAhead(frame: Frame): void {
    const { levels, grouping, projection, effort } = this.#block;
    const { slots, work } = frame;
    const present = levels.map(({ slot }) => slots[slot]);
    const cursor = this.#cursor.ahead((level) => ({
      ...level,
      values: () => known(level.values, frame) ?? [],
      filter: level.filter && (() => known(level.filter as Predicate, frame) === true),
    }));
    work.lookAhead(() => {
      while (cursor.next(frame, STEPS_AT_ONCE) === 'row') {
        if (grouping === undefined) known(projection.value, frame);
        for (const { evaluate } of grouping?.keys ?? []) known(evaluate, frame);
        for (const { operand } of grouping?.aggregates ?? []) known(operand, frame);
        work.effort += effort;
        work.rest();
      }
    });
    for (const [place, { slot }] of levels.entries()) slots[slot] = present[place];
  }

  #advance(frame: Frame, take: () => boolean): 'end' | 'busy' {
    const { work } = frame;
    if (!this.#isBegun) {
      const { predicate } = this.#block;
      if (predicate !== undefined && !predicate(frame)) return 'end';
      this.#cursor.begin(frame);
      this.#isBegun = true;
    }
    for (;;) {
      if (!this.#hasRow) {
        const found = this.#cursor.next(frame, STEPS_AT_ONCE);
        if (found === 'end') return 'end';
        this.#hasRow = found === 'row';
      }
      if (this.#hasRow) {
        if (!take()) return 'end';
        this.#hasRow = false;
        work.countRow();
        work.effort += this.#block.effort;
        if (this.#isResumed) work.commit();
      }
      if (work.isDue) return 'busy';
    }
  }
}

/** Evaluates; returns undefined if a user-defined function has to be called first. */
function known<T>(evaluate: (frame: Frame) => T, frame: Frame): T | undefined {
  try {
    return evaluate(frame);
  } catch (error) {
    if (error !== PENDING_CALL) throw error;
    return undefined;
  }
}

function adder(groups: Groups, frame: Frame): () => boolean {
  return () => {
    groups.add(frame);
    return true;
  };
}

/** Returns a function that projects the frame's row and visits it, unless it is undefined or a duplicate. */
function emitter(block: Block, frame: Frame, visit: RowVisitor, memory: MemoryCount): () => boolean {
  const distinct = block.isDistinct ? new DistinctRows(memory, block.site) : undefined;
  const { value } = block.projection;
  return () => {
    const row = value(frame);
    if (row === undefined || distinct?.add(row, frame) === false) return true;
    return visit(row);
  };
}
