import type { Sieve } from '../../base/index.ts';
import {
  type IndexScan,
  type IndexScope,
  type ItemNumber,
  indexedPath,
  type NearestRequest,
  type NumberCursor,
  type Posting,
  type PostingCursor,
  type QuerySource,
  type SourceItem,
  type ValueCursor,
} from '../../scan/index.ts';
import type { QueryTrace, Read } from './query-trace.ts';

/** Wraps a source, and records the size and duration of each read in a trace. */
export class MeteredSource implements QuerySource {
  readonly indexer: QuerySource['indexer'];
  readonly meanItemBytes: number | undefined;
  readonly state: string;
  readonly nearest?: NonNullable<QuerySource['nearest']>;
  readonly apart?: readonly QuerySource[];
  readonly #source: QuerySource;
  readonly #trace: QueryTrace;

  constructor(source: QuerySource, trace: QueryTrace) {
    this.indexer = source.indexer;
    this.meanItemBytes = source.meanItemBytes;
    this.state = source.state;
    this.#source = source;
    this.#trace = trace;
    if (source.apart !== undefined) this.apart = source.apart.map((part) => new MeteredSource(part, trace));
    if (source.nearest !== undefined) this.nearest = (request) => this.#nearest(request);
  }

  #beginIndex(kind: 'index scan' | 'index count', { pathId, range }: IndexScope): Read {
    return this.#trace.begin(kind, { pathId: textOf(pathId), range });
  }

  #cursor<T>(read: Read, cursor: { next(count: number): Promise<T[]>; close(): Promise<void> }) {
    return {
      next: async (count: number) => {
        const found = await this.#trace.waiting(read, () => cursor.next(count));
        read.entries += found.length;
        return found;
      },
      close: () => cursor.close(),
    };
  }

  scanIndex(scan: IndexScan): PostingCursor {
    return this.#cursor(this.#beginIndex('index scan', scan), this.#source.scanIndex(scan));
  }

  scanIndexNumbers(scan: IndexScope & { after?: Posting }): NumberCursor {
    return this.#cursor(this.#beginIndex('index scan', scan), this.#source.scanIndexNumbers(scan));
  }

  scanValues(scan: IndexScope): ValueCursor {
    const read = this.#beginIndex('index scan', scan);
    const cursor = this.#source.scanValues(scan);
    return {
      next: async (count) => {
        const found = await this.#trace.waiting(read, () => cursor.next(count));
        read.entries += found?.numbers.length ?? 0;
        return found;
      },
      close: () => cursor.close(),
    };
  }

  scanNumbers(scan: Parameters<QuerySource['scanNumbers']>[0]): NumberCursor {
    const read = this.#trace.begin(scan.epkRange === undefined ? 'item list' : 'key range');
    return this.#cursor(read, this.#source.scanNumbers(scan));
  }

  async count(scope?: IndexScope): Promise<number> {
    const read =
      scope === undefined ? this.#trace.begin('index count') : this.#beginIndex('index count', scope);
    const count = await this.#trace.waiting(read, () => this.#source.count(scope));
    read.entries += count;
    return count;
  }

  estimate(scope: Parameters<QuerySource['estimate']>[0]): ReturnType<QuerySource['estimate']> {
    return this.#source.estimate(scope);
  }

  async #nearest(request: NearestRequest): ReturnType<NonNullable<QuerySource['nearest']>> {
    const read = this.#trace.begin('vector search', { pathId: textOf(indexedPath(request.path).id) });
    const found = await this.#trace.waiting(read, async () => this.#source.nearest?.(request));
    read.entries += found?.numbers.length ?? 0;
    return found;
  }

  sift(numbers: readonly ItemNumber[], sieve: Sieve): number[] {
    const rejected = this.#source.sift?.(numbers, sieve) ?? [];
    const read = this.#trace.begin('item load');
    for (const bytes of rejected) {
      read.entries += Math.sign(bytes);
      read.bytes += bytes;
    }
    return rejected;
  }

  async load(numbers: readonly ItemNumber[]): Promise<(SourceItem | undefined)[]> {
    const read = this.#trace.begin('item load');
    const items = await this.#trace.waiting(read, () => this.#source.load(numbers));
    read.entries += items.length;
    for (const item of items) read.bytes += item?.text.length ?? 0;
    return items;
  }

  close(): Promise<void> {
    return this.#source.close();
  }
}

function textOf(pathId: Uint8Array): string {
  return Buffer.from(pathId).toString('latin1');
}
