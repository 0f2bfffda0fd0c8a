/**
 * Evaluation by replay. Expressions are closures that run to their end, while what they do for one row may
 * take long: a function of a long text, a subquery over a large array. Such a piece of work is not done at
 * once but put off: an exception ends the evaluation, the loop over the rows does the work piece by piece
 * while others have their turn, notes its value, and evaluates the row again, where the value is found.
 * Expressions are pure, so the same calls come in the same order each time; what chance gave is noted too.
 * A user-defined function that has no value yet ends an evaluation likewise; it is called in the pause.
 */

import type { Steps } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Value } from '../../scan/index.ts';
import { PLACE_BYTES, QueryMemory } from '../execution/query-memory.ts';
import { PENDING_CALL } from './user-functions.ts';

/**
 * Work that is done at one go, in elements or characters looked at (some 50 ns each): about a
 * millisecond.
 */
export const EFFORT_AT_ONCE = 16_384;

/** Rows of subqueries for one row of the query: bounds how much work a single row can make. */
const ROWS_MAX = 2_000_000;

/** Ends an evaluation that has to wait. Nobody looks at where it was thrown, so there is one for all. */
class Postponed extends Error {}
const POSTPONED = new Postponed('a part of the evaluation is put off');

/** In place of a result: it takes long, and has to be settled. */
export const LATER = Symbol('later');

interface Done {
  readonly value: Value;
  /** Rows of subqueries that it went through. */
  readonly rows: number;
  /** Bytes that were taken for it. */
  readonly bytes: number;
}

/** Values that took less are small. */
export const EFFORT_OF_LARGE = 1_024;

/** What a function's value takes besides what its operands have; the elements of an array may be theirs. */
function bytesMade(value: Value): number {
  // Most texts take a byte for each character.
  if (typeof value === 'string') return value.length;
  return Array.isArray(value) ? PLACE_BYTES * value.length : 0;
}

/**
 * What is known of one evaluation that is done again: values by place in the text and number of the call.
 */
class Journal {
  // Replaced where others would clear them: see PartitionSource on what it met.
  #done = new Map<number, Map<number, Done>>();
  #calls = new Map<number, number>();
  /** What its values take. */
  bytes = 0;

  /** From the start of the evaluation. */
  rewind(): void {
    if (this.#calls.size > 0) this.#calls = new Map();
  }

  /** What comes before will not be evaluated again. Gives the bytes that were kept for it. */
  forget(): number {
    const { bytes } = this;
    this.bytes = 0;
    if (this.#done.size > 0) this.#done = new Map();
    this.rewind();
    return bytes;
  }

  /** Numbers the calls of one place in the text. */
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

/** What the evaluations of one execution take, and what of it was put off. */
export class LongWork {
  /** Work since somebody asked, in the unit of `EFFORT_AT_ONCE`. */
  effort = 0;
  /** Rows that subqueries have gone through for the present row. */
  #rows = 0;
  /** As many before the evaluation that is made now. */
  #rowsBefore = 0;
  /** What values for the present row take is counted here. */
  memory = new QueryMemory();
  #taken = 0;
  /** Apart from `memory`, which the next page may take over while it makes its constants anew. */
  #constants: QueryMemory | undefined;
  #mayPostpone = false;
  #isReplay = false;
  #isLooking = false;
  /** This replay came further than the one before. */
  #hasNews = false;
  #journal: Journal | undefined;
  #pending: Pending | undefined;

  /** Evaluations that follow are for another row. */
  beginRow(): void {
    this.#rows = 0;
    // One that is evaluated again has what was noted of it.
    const noted = this.#isReplay ? (this.#journal?.bytes ?? 0) : 0;
    if (this.#taken > noted) this.release(this.#taken - noted);
  }

  /** Counts what is kept for the present row. @throws DatabaseError `BadRequest` when it is too much. */
  take(bytes: number): void {
    this.#taken += bytes;
    this.memory.take(bytes);
  }

  /** Counts a value that is kept for all rows. @throws DatabaseError `BadRequest` when they take too much. */
  keepConstant(value: Value): void {
    this.#constants ??= new QueryMemory();
    this.#constants.take(bytesMade(value));
  }

  /** Gives back what is kept no more; what belonged to a row before was given back with it. */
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

  /** What was noted of the present row is over: what is evaluated from here on stands behind it. */
  commit(): void {
    if (this.#journal !== undefined) this.release(this.#journal.forget());
    this.#rowsBefore = this.#rows;
  }

  /** Ends an evaluation that has done enough at one go. @throws Postponed to whoever can go on with it. */
  rest(): void {
    if (this.isDue) throw this.#postponed(undefined);
  }

  /** Whether what was done at one go is enough. */
  get isDue(): boolean {
    return this.effort > EFFORT_AT_ONCE && this.#mayPostpone;
  }

  /**
   * The value of a call at a place in the text (`Binder.newSite`). One of more than so much `effort` is done
   * by steps. @throws Postponed when it, or what was done before, is too much at one go.
   */
  valueOf(site: number, effort: number, atOnce: () => Value, start: () => Steps<Value>): Value {
    if (!this.#mayPostpone) return atOnce();
    if (!this.#isReplay || this.#journal === undefined) {
      this.effort += effort;
      // The first time it is not known which calls came before: that begins to be noted when it is replayed.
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
    // Without something new in the journal the next replay would only come to this place again.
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
   * The same of a query inside a query, whose effort is known only when it was made: `atOnce` gives `LATER`
   * when it gives up.
   */
  valueOfRows(site: number, atOnce: () => Value | typeof LATER, start: () => Steps<Value>): Value {
    if (!this.#isReplay || this.#journal === undefined) {
      const value = atOnce();
      if (value === LATER) throw this.#postponed(undefined);
      return value;
    }
    return this.valueOf(site, Number.POSITIVE_INFINITY, () => undefined, start);
  }

  /** Something that would be another when it is asked for again. */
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

  /** Evaluates what may be evaluated again; `LATER` when it takes long: then it has to be settled. */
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
   * Evaluates what will be evaluated again, for what it asks for on the way, and no longer than one go.
   * Nothing is noted of it, and what is wrong with it is said when its turn has come.
   */
  lookAhead(evaluate: () => void): void {
    if (this.#isLooking || !this.#mayPostpone) return;
    const before = [this.#journal, this.#isReplay, this.#rows] as const;
    this.#journal = undefined;
    this.#isReplay = false;
    this.#isLooking = true;
    this.effort = 0;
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

  /** Goes on with what an attempt has put off. */
  settle<T>(evaluate: () => T): Steps<T> {
    this.#rows = this.#rowsBefore;
    return this.#settle(evaluate, this.#journal ?? new Journal());
  }

  /** Evaluates, and does piece by piece what takes long; also inside of what was put off. */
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
        this.effort = 0;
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
        // Lists of rows were counted while they grew.
        if (this.#taken <= taken) this.take(bytesMade(value));
        const bytes = Math.max(0, this.#taken - taken);
        journal.keep(pending.site, pending.call, { value, rows: this.#rows - before, bytes });
      }
    } finally {
      this.#rowsBefore = outerRows;
      if (journal !== undefined) this.release(journal.forget());
    }
  }

  /** One evaluation with a journal of its own; without one it is the first. */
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
