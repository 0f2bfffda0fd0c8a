/**
 * Records the reads of one page. A query may abandon an index that has too many entries, so code that tries
 * an index says so (`PostingMeter.attempt`), and the reads of a failed attempt are marked as unused. A cursor
 * that is closed early would not show that, because a full page closes its cursors early too.
 */
import type { ValueRange } from '../../scan/index.ts';
import { OperatorTimes, type Timed } from './operator-times.ts';

/** One read of an index, or the total of all other reads of one kind. */
export interface Read {
  readonly kind: 'index scan' | 'index count' | 'item list' | 'key range' | 'vector search' | 'item load';
  /** For an index: the id of its path, as a string. */
  readonly pathId?: string;
  /** For an index: the range that was read. */
  readonly range?: ValueRange;
  /** The number of times that the read was started. */
  calls: number;
  /** The index entries, item numbers or items that it returned. */
  entries: number;
  /** For items: the total size of their texts. */
  bytes: number;
  /** Time that the query waited for it, in milliseconds. */
  ms: number;
  /** For an index: whether the result was discarded, as too large or for a better access path. */
  isDropped: boolean;
}

/** Records the reads of a page and the time of its parts. Each moment is charged to exactly one part. */
export class QueryTrace {
  /** Undefined unless operators are measured, which costs time for each row. */
  readonly operators: OperatorTimes | undefined;
  /** The number of rows that a blocking query gathered; undefined for other queries. */
  gatheredCount: number | undefined;
  readonly #nowMs: () => number;
  readonly #reads: Read[] = [];
  /** The part being charged. At first it is a dummy that is never reported. */
  #current: Timed = { ms: 0 };
  #sinceMs: number;

  /** `nowMs` must be monotonic. */
  constructor(nowMs: () => number, { measuresOperators }: { readonly measuresOperators: boolean }) {
    this.operators = measuresOperators ? new OperatorTimes(this) : undefined;
    this.#nowMs = nowMs;
    this.#sinceMs = nowMs();
  }

  /** In the order in which they were begun. */
  get reads(): readonly Read[] {
    return this.#reads;
  }

  /** Records the start of a read. */
  begin(kind: Read['kind'], of: Pick<Read, 'pathId' | 'range'> = {}): Read {
    // Items are loaded in many small batches, so such reads share one record.
    const known = of.pathId === undefined ? this.#reads.find((read) => read.kind === kind) : undefined;
    const read = known ?? { kind, ...of, calls: 0, entries: 0, bytes: 0, ms: 0, isDropped: false };
    if (known === undefined) this.#reads.push(read);
    read.calls++;
    return read;
  }

  /** Runs `work`. If it gives up, by returning `undefined` or `false`, marks its index reads as dropped. */
  async attempt<T>(work: () => Promise<T>): Promise<T> {
    const first = this.#reads.length;
    const result = await work();
    if (result !== undefined && result !== false) return result;
    for (const read of this.#reads.slice(first)) if (read.pathId !== undefined) read.isDropped = true;
    return result;
  }

  /** Charges the time of `work` to `part`, except for the time of nested parts. */
  during<T>(part: Timed, work: () => T): T {
    const outer = this.#turnTo(part);
    try {
      return work();
    } finally {
      this.#turnTo(outer);
    }
  }

  /** Like `during` for asynchronous work. No other work of the page may run concurrently. */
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
