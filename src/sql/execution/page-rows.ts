export interface PageLimits {
  /** The maximum number of rows; at least 1. */
  readonly itemCountMax: number;
  /** The maximum size of the rows, including the commas between them. A page's first row may exceed it. */
  readonly bytesMax: number;
  /** Whether the page already has rows from other ranges, so that even the first row must fit `bytesMax`. */
  readonly isBegun?: boolean;
  /** Whether a full page looks for one more row, and omits the continuation if there is none. */
  readonly looksAhead?: boolean;
}

/** Rows of one page, within its limits and the window of TOP, OFFSET and LIMIT. */
export class PageRows {
  readonly rows: (Buffer | string)[] = [];
  skip: number;
  take: number;
  readonly #countMax: number;
  readonly #bytesMax: number;
  readonly #isBegun: boolean;
  readonly #looksAhead: boolean;
  /** The total size of the rows as UTF-8. */
  bytes = 0;
  #hasRefused = false;

  constructor(window: { skip: number; take: number }, limits: PageLimits) {
    this.skip = window.skip;
    this.take = window.take;
    this.#countMax = limits.itemCountMax;
    this.#bytesMax = limits.bytesMax;
    this.#isBegun = limits.isBegun === true;
    this.#looksAhead = limits.looksAhead === true;
  }

  /** Adds the row, or skips it for OFFSET. Returns false if it does not fit; the row is then not consumed. */
  offer(row: Buffer | string): boolean {
    if (this.skip > 0) {
      this.skip--;
      return true;
    }
    // As UTF-8, a string may take three times its length.
    const size = typeof row === 'string' ? Buffer.byteLength(row) : row.length;
    const commas = this.rows.length;
    const isFirst = commas === 0 && !this.#isBegun;
    if (this.hasAllRows || (!isFirst && this.bytes + commas + size > this.#bytesMax)) {
      this.#hasRefused = true;
      return false;
    }
    this.rows.push(row);
    this.bytes += size;
    this.take--;
    return true;
  }

  /** As many rows as were asked for. */
  get hasAllRows(): boolean {
    return this.rows.length >= this.#countMax;
  }

  /**
   * Whether the client may ask for more: a page that filled up does not know whether it was the last, unless
   * it looks ahead.
   */
  get isFull(): boolean {
    return this.#hasRefused || (this.hasAllRows && !this.#looksAhead);
  }

  /** Nothing more can be added. */
  get isClosed(): boolean {
    return this.isFull || this.take <= 0;
  }

  /** The rows still needed to fill the page, including those that OFFSET skips and the look-ahead row. */
  get missing(): number {
    const ahead = this.#looksAhead ? 1 : 0;
    return Math.min(this.#countMax + ahead - this.rows.length, this.take) + this.skip;
  }
}
