import type { JsonObject } from '../../src/base/index.ts';
import { HybridClock } from '../../src/causality/index.ts';
import { allRange, entriesOfBlock, type Indexer, pathId } from '../../src/index/index.ts';
import { createMemoryLog, type Log } from '../../src/log/index.ts';
import { itemKey, type Partition, PartitionHost } from '../../src/partition/index.ts';
import type { EpkRange } from '../../src/resource/index.ts';
import { createNodeRuntime } from '../../src/runtime/index.ts';
import type { QuerySource } from '../../src/scan/index.ts';
import { beginEnvironment, compileQuery, evaluateOverResources, executePage } from '../../src/sql/index.ts';
import { randomSource } from './array-source.ts';
import { createMemoryStore, MemoryStoreState } from './memory-store.ts';
import { randomItems } from './query-generator.ts';

const runtime = createNodeRuntime();
const environment = beginEnvironment({ nowMs: () => 1_700_000_000_000, random: () => 0.5 });
const NUMBER = 9;

/** A partition, its items in the order of insertion, and chance. */
export class PartitionWorld {
  readonly random: (below: number) => number;
  readonly log: Log = createMemoryLog({ runtime });
  readonly state = new MemoryStoreState();
  readonly items = new Map<string, JsonObject>();
  /** Cursors over an index that queries have opened. */
  indexReads = 0;
  /** The most items that one page of a query has loaded. */
  loadsMax = 0;
  /** Items that were written to stay out of the index. */
  readonly leftOut = new Set<string>();
  indexer: Indexer;
  host!: PartitionHost;
  partition!: Partition;

  readonly #indexers: readonly [Indexer, ...Indexer[]];
  readonly #makeItems: typeof randomItems;

  /** `indexers`: the policies that the partition changes between; the first one is its first. */
  constructor(seed: number, indexers: readonly [Indexer, ...Indexer[]], makeItems = randomItems) {
    this.random = randomSource(seed);
    this.#indexers = indexers;
    this.#makeItems = makeItems;
    this.indexer = indexers[0];
  }

  async start(): Promise<void> {
    this.host = new PartitionHost({
      runtime,
      log: this.log,
      store: createMemoryStore({ state: this.state, runtime, writeMsMax: 1 }),
      clock: new HybridClock(runtime),
      cacheBytesMax: 1 << 16,
      dirtyBytesMax: 1 << 20,
      batchItems: 1 + this.random(40),
      onFailed: (reason) => {
        throw reason;
      },
    });
    this.partition = await this.host.open(NUMBER, 1, this.indexer);
  }

  /** A write, a few of them, or something that happens to the store or the index. */
  async step(): Promise<void> {
    const { random, items } = this;
    const choice = random(12);
    if (choice === 0) await this.host.drain();
    else if (choice === 1) {
      await this.host.abandon();
      await this.start();
    } else if (choice === 2) {
      this.indexer = this.#indexers[random(this.#indexers.length)] ?? this.indexer;
      this.host.lifecycle.setIndexer(this.partition, this.indexer);
    } else if (choice < 6 && items.size > 0) {
      const id = [...items.keys()][random(items.size)] as string;
      items.delete(id);
      this.leftOut.delete(id);
      await this.partition.write(keyOf(id), () => ({ kind: 'delete' }));
    } else {
      await Promise.all(this.#makeItems(random, 1 + random(6)).map((item) => this.put(item)));
    }
  }

  async put(item: JsonObject, id = `i${this.random(80)}`): Promise<void> {
    const body = { ...item, id };
    this.items.set(id, body);
    const isUnindexed = this.random(6) === 0 ? true : undefined;
    if (isUnindexed) this.leftOut.add(id);
    else this.leftOut.delete(id);
    const bytes = Buffer.from(JSON.stringify(body));
    await this.partition.write(keyOf(id), () => ({
      kind: 'put',
      priority: undefined,
      isUnindexed,
      render: () => bytes,
    }));
  }

  async rows(query: string, epkRange?: EpkRange): Promise<unknown[]> {
    const found: string[] = [];
    let continuation: string | undefined;
    do {
      const source = await this.host.openSource(this.partition);
      this.#countReads(source);
      try {
        const page = await executePage(compileQuery(query), {
          parameters: [],
          environment,
          source,
          indexer: source.indexer,
          itemCountMax: 1 + this.random(30),
          bytesMax: 1e6,
          ...(epkRange === undefined ? {} : { epkRange }),
          ...(continuation === undefined ? {} : { continuation }),
        });
        for (const row of page.rows) found.push(row.toString());
        this.loadsMax = Math.max(this.loadsMax, page.retrievedCount);
        continuation = page.continuation;
      } finally {
        await source.close();
      }
    } while (continuation !== undefined);
    return found.map((row) => JSON.parse(row));
  }

  #countReads(source: QuerySource): void {
    for (const name of ['scanIndex', 'scanIndexNumbers', 'scanValues'] as const) {
      const read = source[name].bind(source) as (scan: never) => never;
      Object.defineProperty(source, name, {
        value: (scan: never) => {
          this.indexReads++;
          return read(scan);
        },
      });
    }
  }

  /** Ids of a list of all items, or of those with a partition key, in order. */
  async listed(epkRange: EpkRange | undefined): Promise<string[]> {
    const source = await this.host.openSource(this.partition, { withUnindexed: true });
    try {
      const cursor = source.scanNumbers(epkRange === undefined ? {} : { epkRange });
      const items = await source.load(await cursor.next(1_000));
      await cursor.close();
      return items.map((item) => (JSON.parse(String(item?.text)) as { id: string }).id);
    } finally {
      await source.close();
    }
  }

  /** All entries of a path, as values with their numbers give them and as they stand in order. */
  async entries(path: string): Promise<{ readonly byValue: string[]; readonly inOrder: string[] }> {
    const source = await this.host.openSource(this.partition);
    const scope = { pathId: pathId([path]), range: allRange() };
    const values = source.scanValues(scope);
    const ordered = source.scanIndex(scope);
    try {
      const byValue: string[] = [];
      for (let block = await values.next(7); block !== undefined; block = await values.next(7)) {
        for (const { value, numbers } of entriesOfBlock(block)) {
          for (const number of numbers) byValue.push(`${value.toString('hex')} ${number}`);
        }
      }
      const inOrder = (await ordered.next(1_000)).map(
        (each) => `${each.value.toString('hex')} ${each.number}`,
      );
      return { byValue: byValue.sort(), inOrder: inOrder.sort() };
    } finally {
      await values.close();
      await ordered.close();
      await source.close();
    }
  }

  /** Equal ones stand in the order of insertion, or in its reverse. */
  expected(query: string, isReversed = false, epkRange?: EpkRange): unknown[] {
    // Bodies as they are stored: JSON has no negative zero.
    const isIn = (id: string) =>
      epkRange === undefined || (keyOf(id) >= epkRange.min && keyOf(id) < epkRange.max);
    const shown = [...this.items].filter(([id]) => !this.leftOut.has(id) && isIn(id));
    const list = shown.map(([, item]) => JSON.parse(JSON.stringify(item)) as JsonObject);
    if (isReversed) list.reverse();
    const spec = { query, parameters: [] };
    return evaluateOverResources(spec, list, environment).map((row) => JSON.parse(row.toString()));
  }

  async end(): Promise<void> {
    await this.host.close();
    await this.log.close();
  }
}

/** Items with an id that ends with 3 have a partition key of their own. */
export function keyOf(id: string): string {
  return itemKey(id.endsWith('3') ? 'BB' : 'AA', id);
}
