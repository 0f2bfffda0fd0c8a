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

/** Numbers from `first` on, `size` of them. */
export interface Band {
  readonly first: ItemNumber;
  readonly size: number;
}

/**
 * A source whose numbers are moved up into a band, so that it can be joined with others that have the same
 * ones. They are below the band's size. Places that it is asked to go on from may lie in other bands.
 */
export class ShiftedSource implements QuerySource {
  readonly state: string;
  readonly indexer: QuerySource['indexer'];
  readonly #source: QuerySource;
  readonly #band: Band;

  /** Closes the source when it is closed. */
  constructor(source: QuerySource, band: Band) {
    this.#source = source;
    this.#band = band;
    this.state = source.state;
    this.indexer = source.indexer;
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

  /** Those that are in the band, as the source knows them. */
  #own(numbers: readonly ItemNumber[]): ItemNumber[] {
    return numbers.filter((number) => this.#holds(number)).map((number) => number - this.#band.first);
  }

  /** In the source's numbers; before all of them or behind all for a place in another band. */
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
