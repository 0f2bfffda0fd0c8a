/**
 * Evaluation by replay. Expressions are closures, which cannot yield, but the work for one row may be long: a
 * function of a long string, or a subquery over a large array. Such work is deferred:
 * 1. An exception aborts the evaluation.
 * 2. The loop over the rows does the work in steps, yields between them, and records the result in a journal.
 * 3. The loop evaluates the row again (a replay), and the call finds its result in the journal.
 *
 * Expressions are pure, so every replay makes the same calls in the same order. Random values are journaled
 * too. A user-defined function without a cached result aborts the evaluation in the same way, and is called
 * during the pause.
 *
 * A call estimates its effort from the size of its operands, and a subquery counts the elements that it
 * visits. Deferred work can defer its own parts, and has its own journal for them. The loop changes no page,
 * set or group before the whole row is known. A row's expressions run once more for each deferred call, but
 * the deferred work runs only once.
 *
 * A patch defers its condition likewise, which aborts the step that decides the write. The engine evaluates
 * the condition and repeats the step, which uses the result if the item is unchanged. A batch is refused if
 * it must defer a condition on an item that it has written itself, because each attempt gives that item a new
 * version.
 *
 * Rejected: generators for every expression would slow the short rows, which are nearly all. A thread for
 * queries would need copies of the rows, and one long query would still delay the others. Refusing large
 * operands would refuse what Azure accepts.
 */

import { type Steps, WORK_PER_UNIT } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Value } from '../../scan/index.ts';
import { PLACE_BYTES, QueryMemory } from '../execution/query-memory.ts';
import { PENDING_CALL } from './user-functions.ts';

/**
 * The work of one step: a request unit of the work budget. The unit of effort is one element or character
 * visited, about 50 ns.
 */
export const EFFORT_AT_ONCE = WORK_PER_UNIT / 64;

/** The subquery rows allowed for one row of the outer query. It bounds the work of a single row. */
const ROWS_MAX = 2_000_000;

/** Aborts an evaluation whose work is deferred. Its stack trace is never read, so one instance is shared. */
class Postponed extends Error {}
const POSTPONED = new Postponed('a part of the evaluation is deferred');

/** Returned in place of a result when work was deferred. The caller must then `settle` the evaluation. */
export const LATER = Symbol('later');

interface Done {
  readonly value: Value;
  /** The subquery rows that the call visited. */
  readonly rows: number;
  /** The memory charged for the value. */
  readonly bytes: number;
}

/** A value that took less effort than this is assumed to be small. */
export const EFFORT_OF_LARGE = 1_024;

/** The memory that a function's result adds. An array's elements may be shared with the operands. */
function bytesMade(value: Value): number {
  // Most strings take one byte per character.
  if (typeof value === 'string') return value.length;
  return Array.isArray(value) ? PLACE_BYTES * value.length : 0;
}

/** The recorded results of a replayed evaluation, keyed by call site and by the call's ordinal there. */
class Journal {
  // Replaced, never cleared: a cleared Map's old table keeps later entries alive until a major collection.
  #done = new Map<number, Map<number, Done>>();
  #calls = new Map<number, number>();
  /** The memory charged for the recorded values. */
  bytes = 0;

  /** Restarts the numbering of calls, for the next replay. */
  rewind(): void {
    if (this.#calls.size > 0) this.#calls = new Map();
  }

  /** Drops all results, once the code before this point will not be replayed. Returns their bytes. */
  forget(): number {
    const { bytes } = this;
    this.bytes = 0;
    if (this.#done.size > 0) this.#done = new Map();
    this.rewind();
    return bytes;
  }

  /** The ordinal of the next call at a site. */
  nextCall(site: number): number {
    const call = this.#calls.get(site) ?? 0;
    this.#calls.set(site, call + 1);
    return call;
  }

  find(site: number, call: number): Done | undefined {
    return this.#done.get(site)?.get(call);
  }

  keep(site: number, call: number, done: Done): void {
    let calls = this.#done.get(site);
    if (calls === undefined) {
      calls = new Map();
      this.#done.set(site, calls);
    }
    calls.set(call, done);
    this.bytes += done.bytes;
  }
}

interface Pending {
  readonly site: number;
  readonly call: number;
  readonly steps: Steps<Value>;
}

/** Tracks the effort and memory of one execution's evaluations, and runs the work that they defer. */
export class LongWork {
  /** The work done since the caller last reset it, in the unit of `EFFORT_AT_ONCE`. */
  effort = 0;
  /** The array elements that joins and subqueries have visited. */
  visited = 0;
  /** The effort before the last reset. */
  #effortBefore = 0;
  /** The subquery rows visited for the current row. */
  #rows = 0;
  /** The value of `#rows` before the current evaluation, which a replay restores. */
  #rowsBefore = 0;
  /** The budget that the current row's values are charged to. */
  memory = new QueryMemory();
  #taken = 0;
  /** Separate from `memory`, which the next page may inherit while it computes its constants again. */
  #constants: QueryMemory | undefined;
  #mayPostpone = false;
  #isReplay = false;
  #isLooking = false;
  /** Whether this replay has added a result to the journal, and so has made progress. */
  #hasNews = false;
  #journal: Journal | undefined;
  #pending: Pending | undefined;

  get totalEffort(): number {
    return this.#effortBefore + this.effort;
  }

  /** Returns `effort`, and resets it. */
  takeEffort(): number {
    const { effort } = this;
    this.#effortBefore += effort;
    this.effort = 0;
    return effort;
  }

  /** Starts a new row: resets the count of subquery rows, and releases the previous row's memory. */
  beginRow(): void {
    this.#rows = 0;
    // During a replay, the journal's values stay charged.
    const noted = this.#isReplay ? (this.#journal?.bytes ?? 0) : 0;
    if (this.#taken > noted) this.release(this.#taken - noted);
  }

  /** Charges memory to the current row. @throws DatabaseError `BadRequest` beyond the limit. */
  take(bytes: number): void {
    this.#taken += bytes;
    this.memory.take(bytes);
  }

  /** Charges a value that is kept for all rows. @throws DatabaseError `BadRequest` beyond the limit. */
  keepConstant(value: Value): void {
    this.#constants ??= new QueryMemory();
    this.#constants.take(bytesMade(value));
  }

  /** Releases memory of the current row. That of earlier rows was released by `beginRow`. */
  release(bytes: number): void {
    const given = Math.min(bytes, this.#taken);
    this.#taken -= given;
    this.memory.release(given);
  }

  /** Counts a subquery's row. @throws DatabaseError `BadRequest` when a row of the query takes too many. */
  countRow(): void {
    this.#rows++;
    if (this.#rows <= ROWS_MAX) return;
    const message = `The subqueries go through more than ${ROWS_MAX} rows for a single row of the query.`;
    throw new DatabaseError('BadRequest', message);
  }

  /** Drops the journal. The caller has saved its progress, so a replay will resume from this point. */
  commit(): void {
    if (this.#journal !== undefined) this.release(this.#journal.forget());
    this.#rowsBefore = this.#rows;
  }

  /** Aborts the evaluation if its time slice is used up. @throws Postponed, which the caller must settle. */
  rest(): void {
    if (this.isDue) throw this.#postponed(undefined);
  }

  /** Whether the time slice is used up, and the evaluation may be deferred. */
  get isDue(): boolean {
    return this.effort > EFFORT_AT_ONCE && this.#mayPostpone;
  }

  /**
   * The value of a call at a site (`FrameLayout.newSite`). A cheap call runs `atOnce`; one whose `effort`
   * exceeds `EFFORT_AT_ONCE` is deferred and runs the steps of `start`.
   * @throws Postponed if this call, with the work before it, exceeds the time slice.
   */
  valueOf(site: number, effort: number, atOnce: () => Value, start: () => Steps<Value>): Value {
    if (!this.#mayPostpone) return atOnce();
    if (!this.#isReplay || this.#journal === undefined) {
      // A call that is deferred because of its estimate counts by its steps instead.
      this.effort += Math.min(effort, EFFORT_AT_ONCE + 1);
      // A first attempt does not number its calls, so it only aborts. The replay starts the journal.
      if (this.effort > EFFORT_AT_ONCE) throw this.#postponed(undefined);
      return atOnce();
    }
    const call = this.#journal.nextCall(site);
    const done = this.#journal.find(site, call);
    if (done !== undefined) {
      this.#rows += done.rows;
      return done.value;
    }
    if (effort > EFFORT_AT_ONCE) throw this.#postponed({ site, call, steps: start() });
    // Defer only after progress. Otherwise the next replay would stop at this call again.
    if (this.#hasNews && this.effort + effort > EFFORT_AT_ONCE) throw this.#postponed(undefined);
    this.effort += effort;
    const value = atOnce();
    const bytes = effort > EFFORT_OF_LARGE ? bytesMade(value) : 0;
    this.take(bytes);
    this.#journal.keep(site, call, { value, rows: 0, bytes });
    this.#hasNews = true;
    return value;
  }

  /**
   * Like `valueOf` for a subquery, whose effort is not known in advance: `atOnce` returns `LATER` when it
   * runs out of time.
   */
  valueOfRows(site: number, atOnce: () => Value | typeof LATER, start: () => Steps<Value>): Value {
    if (!this.#isReplay || this.#journal === undefined) {
      const value = atOnce();
      if (value === LATER) throw this.#postponed(undefined);
      return value;
    }
    return this.valueOf(site, Number.POSITIVE_INFINITY, () => undefined, start);
  }

  /** Calls a volatile function and journals its result, so that a replay sees the same value. */
  drawnAt(site: number, draw: () => Value): Value {
    if (!this.#mayPostpone) return draw();
    this.#journal ??= new Journal();
    const call = this.#journal.nextCall(site);
    const known = this.#journal.find(site, call);
    if (known !== undefined) return known.value;
    const value = draw();
    this.#journal.keep(site, call, { value, rows: 0, bytes: 0 });
    return value;
  }

  #postponed(pending: Pending | undefined): Error {
    this.#pending = pending;
    return POSTPONED;
  }

  /** Runs a replayable evaluation. Returns `LATER` if it deferred work; the caller must then `settle` it. */
  attempt<T>(evaluate: () => T): T | typeof LATER {
    this.#journal = undefined;
    this.#rowsBefore = this.#rows;
    this.#mayPostpone = true;
    try {
      return evaluate();
    } catch (error) {
      if (error !== POSTPONED && error !== PENDING_CALL) throw error;
      return LATER;
    } finally {
      this.#mayPostpone = false;
    }
  }

  /**
   * Evaluates later rows speculatively, for at most one time slice, to collect their calls of user-defined
   * functions. Nothing is journaled. Query errors are ignored, since the real evaluation reports them.
   */
  lookAhead(evaluate: () => void): void {
    if (this.#isLooking || !this.#mayPostpone) return;
    const before = [this.#journal, this.#isReplay, this.#rows] as const;
    this.#journal = undefined;
    this.#isReplay = false;
    this.#isLooking = true;
    this.takeEffort();
    try {
      evaluate();
    } catch (error) {
      if (error !== POSTPONED && !(error instanceof DatabaseError)) throw error;
    } finally {
      this.#isLooking = false;
      this.#pending = undefined;
      [this.#journal, this.#isReplay, this.#rows] = before;
    }
  }

  /** Completes an evaluation for which `attempt` returned `LATER`. */
  settle<T>(evaluate: () => T): Steps<T> {
    this.#rows = this.#rowsBefore;
    return this.#settle(evaluate, this.#journal ?? new Journal());
  }

  /** Evaluates to completion, and does any deferred work in steps. May be nested inside deferred work. */
  settled<T>(evaluate: () => T): Steps<T> {
    return this.#settle(evaluate, undefined);
  }

  *#settle<T>(evaluate: () => T, known: Journal | undefined): Steps<T> {
    let journal = known;
    const outerRows = this.#rowsBefore;
    this.#rowsBefore = this.#rows;
    try {
      for (;;) {
        this.#rows = this.#rowsBefore;
        this.takeEffort();
        const { result, made } = this.#within(journal, evaluate);
        if (result !== LATER) return result as T;
        const before = this.#rows;
        journal = made ?? new Journal();
        const pending = this.#pending;
        this.#pending = undefined;
        yield;
        if (pending === undefined) continue;
        const taken = this.#taken;
        const value = yield* pending.steps;
        // A list of subquery rows was already charged while it grew.
        if (this.#taken <= taken) this.take(bytesMade(value));
        const bytes = Math.max(0, this.#taken - taken);
        journal.keep(pending.site, pending.call, { value, rows: this.#rows - before, bytes });
      }
    } finally {
      this.#rowsBefore = outerRows;
      if (journal !== undefined) this.release(journal.forget());
    }
  }

  /** Runs one evaluation under its own journal. Without a journal it is the first attempt, not a replay. */
  #within<T>(journal: Journal | undefined, evaluate: () => T) {
    const outer = [this.#journal, this.#isReplay, this.#mayPostpone] as const;
    journal?.rewind();
    this.#journal = journal;
    this.#isReplay = journal !== undefined;
    this.#hasNews = false;
    this.#mayPostpone = true;
    let result: T | typeof LATER = LATER;
    let made = journal;
    try {
      result = evaluate();
    } catch (error) {
      if (error !== POSTPONED && error !== PENDING_CALL) throw error;
    } finally {
      made = this.#journal;
      [this.#journal, this.#isReplay, this.#mayPostpone] = outer;
    }
    return { result, made };
  }
}
