import { sortInTurns } from '../base/index.ts';

/** The postings, or item numbers, read between two chances to yield. Long values cost a microsecond each. */
const POSTINGS_PER_TURN = 128;
/** The cost of a seek, in postings: it opens every run of the index at that position. */
const SCAN_POSTINGS = 256;

/** The cost of testing one value with a typical condition, in postings. */
const LOOK_POSTINGS = 2;

/** The memory limit that a scan charges its gathered item numbers to, in bytes. */
export interface MemoryBudget {
  readonly used: number;
  /** Throws when the limit is exceeded. */
  take(bytes: number): void;
  release(bytes: number): void;
}

/** Records the steps of a scan for a query plan. */
export interface ScanTrace {
  gatheredCount: number | undefined;
  readonly operators: { waiting<T>(name: 'sort', work: () => Promise<T>): Promise<T> } | undefined;
  attempt<T>(work: () => Promise<T>): Promise<T>;
}

export interface PostingMeterOptions {
  /** Yields to the event loop if the time slice is used up. */
  readonly turn?: () => Promise<void>;
  /** Whether so much time has passed that optional lookups should be abandoned. */
  readonly isLate?: () => boolean;
  /** The budget that gathered item numbers are charged to. */
  readonly memory?: MemoryBudget;
  /** The relative cost of testing an item or a value with the query's condition; 1 for a typical one. */
  readonly weight?: number;
  /** Records the steps for a query plan. */
  readonly trace?: ScanTrace | undefined;
}

/** Counts a query's index work in postings, and yields to the event loop at regular intervals of it. */
export class PostingMeter {
  postings = 0;
  /** All the work counted so far, in postings; `postings` counts only those that were read. */
  spent = 0;
  readonly turn: () => Promise<void>;
  readonly memory: MemoryBudget | undefined;
  readonly weight: number;
  readonly #trace: ScanTrace | undefined;
  readonly #isLate: (() => boolean) | undefined;
  #sinceTurn = 0;

  constructor({ turn, isLate, memory, weight = 1, trace }: PostingMeterOptions = {}) {
    this.turn = turn ?? (() => Promise.resolve());
    this.memory = memory;
    this.weight = weight;
    this.#isLate = isLate;
    this.#trace = trace;
  }

  get isLate(): boolean {
    return this.#isLate?.() === true;
  }

  /** Counts postings that were read. Like the next three methods, it returns a promise when it yields. */
  read(count: number): Promise<void> | undefined {
    this.postings += count;
    return this.#spend(count);
  }

  /** Counts a seek. */
  began(): Promise<void> | undefined {
    return this.#spend(SCAN_POSTINGS);
  }

  /** Counts values that were tested with the query's condition. */
  looked(count: number): Promise<void> | undefined {
    return this.#spend(count * this.weight * LOOK_POSTINGS);
  }

  /** Counts further work on postings that were already read. */
  worked(count: number): Promise<void> | undefined {
    return this.#spend(count);
  }

  /** Runs a read that may give up by returning `undefined` or `false`. The trace then marks it as dropped. */
  attempt<T>(work: () => Promise<T>): Promise<T> {
    return this.#trace === undefined ? work() : this.#trace.attempt(work);
  }

  /** Tells the trace how many rows a blocking query gathered. */
  noteGathered(count: number): void {
    if (this.#trace !== undefined) this.#trace.gatheredCount = count;
  }

  /** Sorts, and yields between the steps of a long list. */
  sort<T>(items: T[], compare: (a: T, b: T) => number): Promise<T[]> {
    const sort = () => sortInTurns(items, compare, this.turn);
    return this.#trace?.operators?.waiting('sort', sort) ?? sort();
  }

  #spend(count: number): Promise<void> | undefined {
    this.spent += count;
    this.#sinceTurn += count;
    if (this.#sinceTurn < POSTINGS_PER_TURN) return undefined;
    this.#sinceTurn = 0;
    return this.turn();
  }
}

/** The cost of this many seeks, in postings. */
export function postingsOfScans(scans: number): number {
  return scans * SCAN_POSTINGS;
}
