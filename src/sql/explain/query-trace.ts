import type { ValueRange } from '../../scan/index.ts';
import { OperatorTimes } from './operator-times.ts';

/** One reading of an index, or all readings of one kind of anything else. */
export interface Read {
  readonly kind: 'index scan' | 'index count' | 'item list' | 'key range' | 'vector search' | 'item load';
  /** Of an index: the id of its path, as text. */
  readonly pathId?: string;
  /** Of an index: which part of it. */
  readonly range?: ValueRange;
  /** How often it was begun. */
  calls: number;
  /** Index entries, numbers or items that came of it. */
  entries: number;
  /** Of items: the length of their texts. */
  bytes: number;
  /** Time that the query waited for it, in milliseconds. */
  ms: number;
  /** Of an index: what came of it was not used. There was too much of it, or another way was better. */
  isDropped: boolean;
}

/** Something that takes time. */
export interface Timed {
  ms: number;
}

/** Takes note of what a page reads, and of the time of its parts: each moment counts for one of them. */
export class QueryTrace {
  /** Undefined when nobody wants to know of operators: to measure them takes time for each row. */
  readonly operators: OperatorTimes | undefined;
  /** Rows of a query that has to read all items before it has any; undefined for others. */
  gatheredCount: number | undefined;
  readonly #nowMs: () => number;
  readonly #reads: Read[] = [];
  /** What nobody asks for. */
  #current: Timed = { ms: 0 };
  #sinceMs: number;

  /** `nowMs` never steps back. */
  constructor(nowMs: () => number, { measuresOperators }: { readonly measuresOperators: boolean }) {
    this.operators = measuresOperators ? new OperatorTimes(this) : undefined;
    this.#nowMs = nowMs;
    this.#sinceMs = nowMs();
  }

  /** In the order in which they were begun. */
  get reads(): readonly Read[] {
    return this.#reads;
  }

  /** Notes that a reading begins. */
  begin(kind: Read['kind'], of: Pick<Read, 'pathId' | 'range'> = {}): Read {
    // Items are loaded in many small pieces, of which nobody wants to know each.
    const known = of.pathId === undefined ? this.#reads.find((read) => read.kind === kind) : undefined;
    const read = known ?? { kind, ...of, calls: 0, entries: 0, bytes: 0, ms: 0, isDropped: false };
    if (known === undefined) this.#reads.push(read);
    read.calls++;
    return read;
  }

  /** Lets work read that may come to nothing (`undefined` or `false`): then no index was used for it. */
  async attempt<T>(work: () => Promise<T>): Promise<T> {
    const first = this.#reads.length;
    const result = await work();
    if (result !== undefined && result !== false) return result;
    for (const read of this.#reads.slice(first)) if (read.pathId !== undefined) read.isDropped = true;
    return result;
  }

  /** Counts the time of some work for a part, but for what other parts take meanwhile. */
  during<T>(part: Timed, work: () => T): T {
    const outer = this.#turnTo(part);
    try {
      return work();
    } finally {
      this.#turnTo(outer);
    }
  }

  /** The same of work that is waited for; nothing else of the page may go on beside it. */
  async waiting<T>(part: Timed, work: () => Promise<T>): Promise<T> {
    const outer = this.#turnTo(part);
    try {
      return await work();
    } finally {
      this.#turnTo(outer);
    }
  }

  #turnTo(part: Timed): Timed {
    const before = this.#current;
    const nowMs = this.#nowMs();
    before.ms += nowMs - this.#sinceMs;
    this.#sinceMs = nowMs;
    this.#current = part;
    return before;
  }
}
