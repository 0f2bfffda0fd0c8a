import type { Sieve } from '../base/index.ts';
import type {
  Cursor,
  Estimate,
  IndexScope,
  ItemNumber,
  Nearest,
  NearestRequest,
  NumberCursor,
  Posting,
  PostingCursor,
  QuerySource,
  SourceItem,
  ValueCursor,
} from './source.ts';

/** A range of `size` item numbers that starts at `first`. */
export interface Band {
  readonly first: ItemNumber;
  readonly size: number;
}

/**
 * Shifts a source's item numbers into a band, so that it can be joined with sources that use the same
 * numbers. Its own numbers must be below the band's size. A resume position may lie in another band.
 */
export class ShiftedSource implements QuerySource {
  readonly state: string;
  readonly indexer: QuerySource['indexer'];
  readonly meanItemBytes: number | undefined;
  readonly #source: QuerySource;
  readonly #band: Band;

  /** Closes the source when it is closed. */
  constructor(source: QuerySource, band: Band) {
    this.#source = source;
    this.#band = band;
    this.state = source.state;
    this.indexer = source.indexer;
    this.meanItemBytes = source.meanItemBytes;
  }

  scanIndex(scan: Parameters<QuerySource['scanIndex']>[0]): PostingCursor {
    const cursor = this.#source.scanIndex(this.#from(scan));
    return mapped(cursor, ({ value, number }) => ({ value, number: this.#up(number) }));
  }

  scanIndexNumbers(scan: Parameters<QuerySource['scanIndexNumbers']>[0]): NumberCursor {
    return mapped(this.#source.scanIndexNumbers(this.#from(scan)), this.#up);
  }

  scanValues(scan: IndexScope): ValueCursor {
    const cursor = this.#source.scanValues(scan);
    return {
      next: async (count) => {
        const block = await cursor.next(count);
        return block && { ...block, numbers: block.numbers.map(this.#up) };
      },
      close: () => cursor.close(),
    };
  }

  scanNumbers(scan: Parameters<QuerySource['scanNumbers']>[0]): NumberCursor {
    const own = scan.after === undefined ? scan : { ...scan, after: this.#placeOf(scan.after) };
    return mapped(this.#source.scanNumbers(own), this.#up);
  }

  count(scope?: IndexScope): Promise<number> {
    return this.#source.count(scope);
  }

  estimate(scope: Parameters<QuerySource['estimate']>[0]): Estimate {
    return this.#source.estimate(scope);
  }

  async nearest(request: NearestRequest): Promise<Nearest | undefined> {
    const members = request.members && new Set(this.#own([...request.members]));
    const found = await this.#source.nearest?.(members === undefined ? request : { ...request, members });
    return found && { ...found, numbers: found.numbers.map(this.#up) };
  }

  sift(numbers: readonly ItemNumber[], sieve: Sieve): number[] {
    const rejected = this.#source.sift?.(this.#own(numbers), sieve) ?? [];
    let next = 0;
    return rejected.length === 0
      ? []
      : numbers.map((number) => (this.#holds(number) && rejected[next++]) || 0);
  }

  async load(numbers: readonly ItemNumber[]): Promise<(SourceItem | undefined)[]> {
    const items = await this.#source.load(this.#own(numbers));
    let next = 0;
    return numbers.map((number) => {
      const item = this.#holds(number) ? items[next++] : undefined;
      return item && { number, text: item.text, epk: item.epk };
    });
  }

  close(): Promise<void> {
    return this.#source.close();
  }

  readonly #up = (number: ItemNumber): ItemNumber => this.#band.first + number;

  #holds(number: ItemNumber): boolean {
    return number >= this.#band.first && number - this.#band.first < this.#band.size;
  }

  /** The numbers that lie in the band, shifted back to the source's own. */
  #own(numbers: readonly ItemNumber[]): ItemNumber[] {
    return numbers.filter((number) => this.#holds(number)).map((number) => number - this.#band.first);
  }

  /** A position in the source's own numbers. One in another band becomes a position before or after all. */
  #placeOf(number: ItemNumber): ItemNumber {
    return Math.max(-1, Math.min(number - this.#band.first, this.#band.size));
  }

  #from<S extends { readonly after?: Posting }>(scan: S): S {
    const { after } = scan;
    return after === undefined ? scan : { ...scan, after: { ...after, number: this.#placeOf(after.number) } };
  }
}

function mapped<T>(cursor: Cursor<T>, change: (one: T) => T): Cursor<T> {
  return { next: async (count) => (await cursor.next(count)).map(change), close: () => cursor.close() };
}
