import { sortInTurns } from '../base/index.ts';

/** Postings, or numbers, that are read before others are asked whether they have waited for long. */
const POSTINGS_PER_TURN = 512;
/** What beginning to read at some place of an index costs, in postings: each of its runs is opened there. */
const SCAN_POSTINGS = 256;

/** What it costs to look at a value with a common condition, in postings. */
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
  /** Lets others run, if they have waited for long enough. */
  readonly turn?: () => Promise<void>;
  /** Too much time is gone to look up what the page could do without. */
  readonly isLate?: () => boolean;
  /** What is gathered counts there. */
  readonly memory?: MemoryBudget;
  /** What it costs to look at an item, or one value, with the query's condition; 1 for a common one. */
  readonly weight?: number;
  /** Takes note of what is done. */
  readonly trace?: ScanTrace | undefined;
}

/** Counts what a query reads of indexes, and lets others run when that takes long. */
export class PostingMeter {
  postings = 0;
  /** All work that was noted, in postings. */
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

  /** Notes that so many were read; what it gives, if anything, has to be waited for. */
  read(count: number): Promise<void> | undefined {
    this.postings += count;
    return this.#spend(count);
  }

  /** Notes that reading begins at another place. */
  began(): Promise<void> | undefined {
    return this.#spend(SCAN_POSTINGS);
  }

  /** Notes that so many values were looked at with the query's condition. */
  looked(count: number): Promise<void> | undefined {
    return this.#spend(count * this.weight * LOOK_POSTINGS);
  }

  /** Notes work on so many postings that were read before. */
  worked(count: number): Promise<void> | undefined {
    return this.#spend(count);
  }

  /** Reads what may come to nothing, `undefined` or `false`; then it tells whoever asks for the plan. */
  attempt<T>(work: () => Promise<T>): Promise<T> {
    return this.#trace === undefined ? work() : this.#trace.attempt(work);
  }

  /** Tells whoever asks for the plan what came of all items together. */
  noteGathered(count: number): void {
    if (this.#trace !== undefined) this.#trace.gatheredCount = count;
  }

  /** Sorts; long lists piece by piece, while others have their turn. */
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

/** How many scans cost as much as reading so many postings in one. */
export function postingsOfScans(scans: number): number {
  return scans * SCAN_POSTINGS;
}
