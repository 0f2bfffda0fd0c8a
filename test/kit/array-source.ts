import { expect } from 'vitest';
import { compareBytes, type Json, type JsonObject, stringifyWithLongs } from '../../src/base/index.ts';
import {
  allRange,
  compileIndexingPolicy,
  type Indexer,
  termBytes,
  ValueBlockBuilder,
} from '../../src/index/index.ts';
import type { EpkRange, IndexingPolicy } from '../../src/resource/index.ts';
import type { IndexScope, Posting, QuerySource, SourceItem } from '../../src/scan/index.ts';
import {
  beginEnvironment,
  compileQuery,
  type ExecuteOptions,
  executePage,
  type QueryPage,
} from '../../src/sql/index.ts';

export const DEFAULT_POLICY: IndexingPolicy = {
  indexingMode: 'consistent',
  automatic: true,
  includedPaths: [{ path: '/*' }],
  excludedPaths: [{ path: '/"_etag"/?' }],
};
export const NO_POLICY: IndexingPolicy = {
  ...DEFAULT_POLICY,
  indexingMode: 'none',
  includedPaths: [],
  excludedPaths: [],
};
export const EXPLICIT_POLICY: IndexingPolicy = {
  ...DEFAULT_POLICY,
  includedPaths: [{ path: '/*' }, { path: '/a/?' }, { path: '/o/x/?' }],
};

interface Stored extends SourceItem {
  readonly object: JsonObject;
}

/** A partition as sorted arrays; counts what is read. */
export class ArraySource implements QuerySource {
  readonly items = new Map<number, Stored>();
  readonly indexer: Indexer;
  readonly #postings = new Map<string, Posting[]>();
  loads = 0;
  postingsRead = 0;
  /** Steps of cursors over an index, and counts by one. */
  indexReads = 0;
  open = 0;

  constructor(objects: readonly JsonObject[], policy: IndexingPolicy) {
    this.indexer = compileIndexingPolicy(policy);
    objects.forEach((object, index) => {
      const number = 3 + index * 2;
      const epk = String(object.pk ?? '');
      this.items.set(number, { number, epk, object, text: Buffer.from(stringifyWithLongs(object)) });
      for (const term of this.indexer.termsOf(Buffer.from(stringifyWithLongs(object))).texts()) {
        const key = term.slice(0, 8);
        const list = this.#postings.get(key) ?? [];
        this.#postings.set(key, list);
        list.push({ value: Buffer.from(term.slice(8), 'latin1'), number });
      }
    });
    for (const list of this.#postings.values()) list.sort(comparePostings);
  }

  scanIndex(scan: Parameters<QuerySource['scanIndex']>[0]) {
    const { after, reverse } = scan;
    let found = this.#postingsIn(scan);
    const { from: value } = allRange();
    if (scan.withMissing && value.equals(scan.range.from)) {
      const present = new Set(this.#postingsIn({ ...scan, range: allRange() }).map(({ number }) => number));
      const missing = [...this.items.keys()].filter((number) => !present.has(number));
      found = [...missing.map((number) => ({ value, number })), ...found];
    }
    if (reverse === true) found = found.reverse();
    if (after !== undefined) {
      found = found.filter((posting) => comparePostings(posting, after) * (reverse === true ? -1 : 1) > 0);
    }
    return this.#cursor(found, (count) => {
      this.postingsRead += count;
      this.indexReads++;
    });
  }

  scanIndexNumbers(scan: Parameters<QuerySource['scanIndexNumbers']>[0]) {
    const postings = this.scanIndex(scan);
    return {
      next: async (count: number) => (await postings.next(count)).map(({ number }) => number),
      close: () => postings.close(),
    };
  }

  scanValues(scan: Parameters<QuerySource['scanValues']>[0]) {
    const postings = this.scanIndex(scan);
    return {
      next: async (count: number) => {
        const found = await postings.next(count);
        const builder = new ValueBlockBuilder();
        const numbers: number[] = [];
        for (const [at, { value, number }] of found.entries()) {
          numbers.push(number);
          if (found[at + 1]?.value.equals(value)) continue;
          builder.add(termBytes(Buffer.concat([scan.pathId, value]).toString('latin1')), numbers.splice(0));
        }
        return builder.finish();
      },
      close: () => postings.close(),
    };
  }

  async count(scope?: IndexScope): Promise<number> {
    if (scope === undefined) return this.items.size;
    this.indexReads++;
    return this.#postingsIn(scope).length;
  }

  estimate(scope: Parameters<QuerySource['estimate']>[0]) {
    if (scope === undefined || 'epkRange' in scope) return { atLeast: 0, atMost: this.items.size };
    const { length } = this.#postingsIn(scope);
    return { atLeast: length, atMost: length };
  }

  #postingsIn({ pathId, range }: IndexScope): Posting[] {
    const list = this.#postings.get(Buffer.from(pathId).toString('latin1')) ?? [];
    return list.filter(
      ({ value }) => compareBytes(value, range.from) >= 0 && compareBytes(value, range.to) < 0,
    );
  }

  scanNumbers({ epkRange, after = -1 }: { epkRange?: EpkRange; after?: number }) {
    const found = [...this.items.values()].filter(
      ({ number, epk }) =>
        number > after && (epkRange === undefined || (epk >= epkRange.min && epk < epkRange.max)),
    );
    return this.#cursor(
      found.map((item) => item.number),
      () => undefined,
    );
  }

  #cursor<T>(list: T[], onRead: (count: number) => void) {
    let place = 0;
    this.open++;
    return {
      next: (count: number) => {
        const page = list.slice(place, place + count);
        place += page.length;
        onRead(page.length);
        return Promise.resolve(page);
      },
      close: () => {
        this.open--;
        return Promise.resolve();
      },
    };
  }

  load(numbers: readonly number[]): Promise<(SourceItem | undefined)[]> {
    this.loads += numbers.length;
    return Promise.resolve(numbers.map((number) => this.items.get(number)));
  }

  /** Changes with every item that is taken away. */
  get state(): string {
    return String(this.items.size);
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

function comparePostings(a: Posting, b: Posting): number {
  return compareBytes(a.value, b.value) || a.number - b.number;
}

export type RunOptions = Partial<Omit<ExecuteOptions, 'parameters'>> & { parameters?: JsonObject };

export async function page(source: ArraySource, query: string, options: RunOptions = {}): Promise<QueryPage> {
  return executePage(compileQuery(query), pageOptions(source, options));
}

export function pageOptions(source: ArraySource, { parameters = {}, ...rest }: RunOptions): ExecuteOptions {
  return {
    parameters: Object.entries(parameters).map(([name, value]) => ({ name, value })),
    environment: beginEnvironment({ nowMs: () => 1_700_000_000_000, random: () => 0.5 }),
    source,
    indexer: source.indexer,
    itemCountMax: 100,
    bytesMax: 4_000_000,
    ...rest,
  };
}

/** All pages; checks the rules of paging on the way. */
export async function pages(
  source: ArraySource,
  query: string,
  options: RunOptions = {},
): Promise<string[][]> {
  const result: string[][] = [];
  let continuation: string | undefined;
  do {
    const one = await page(source, query, {
      ...options,
      ...(continuation === undefined ? {} : { continuation }),
    });
    expect(source.open, 'all cursors are closed').toBe(0);
    result.push(one.rows.map((row) => row.toString()));
    continuation = one.continuation;
    if (continuation !== undefined) {
      expect(continuation.length).toBeLessThanOrEqual(1024);
      expect(continuation).toMatch(/^[\w-]+$/);
    }
  } while (continuation !== undefined);
  return result;
}

export async function rows(source: ArraySource, query: string, options: RunOptions = {}): Promise<string[]> {
  return (await pages(source, query, options)).flat();
}

export async function values(source: ArraySource, query: string, options: RunOptions = {}): Promise<Json[]> {
  return (await rows(source, query, options)).map((row) => JSON.parse(row) as Json);
}

/** Small, so that failures replay: xorshift32. */
export function randomSource(seed: number): (below: number) => number {
  let state = Math.imul(seed, 2_654_435_761) + 1;
  return (below) => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return (state >>> 0) % below;
  };
}
