/** Reads rows in CQL's order: partitions by token or as listed, and their rows in clustering order. */

import type { RequestContext, ScanRequest, ScanResult } from '../../../engine/index.ts';
import {
  type CellTime,
  type EpkRange,
  type Filter,
  NEVER_DELETED,
  pointRange,
} from '../../../resource/index.ts';
import { scanPages } from '../../protocol/index.ts';
import { refuse } from '../errors.ts';
import type { Request } from '../request.ts';
import type { Column, Table } from '../schema/table.ts';
import { compareText } from '../types/values.ts';
import { readContextOf } from './consistency.ts';
import { afterPrefix, hashOf, type ItemKey, type Slice, STATIC_ID } from './keys.ts';
import { columnExtractor, hasDeadCells, liveItem, parseItem, type Row, rangeDeletionOf } from './row.ts';
import { type RowTranscoder, SkimmedItem } from './row-transcoder.ts';
import { systemItems } from './system-rows.ts';

/** The rows to read. The slices apply only to listed partitions of user tables. */
export interface Access {
  /** Undefined for all partitions with a hash in `hashes`. */
  readonly partitions: readonly string[] | undefined;
  readonly hashes: EpkRange;
  /** Disjoint and ascending. */
  readonly slices: readonly Slice[];
  /** A condition that a secondary index serves. */
  readonly filter: Filter | undefined;
  /** Bounds on an indexed column, worth using only if few rows are within them. */
  readonly narrowing?: Filter | undefined;
  /** Whether a partition with static values and no rows gives one row. */
  readonly withStaticRows: boolean;
}

export interface ReadOptions {
  readonly isReversed: boolean;
  /** How many rows the visitor is likely to take. */
  readonly expected: number;
  /** The last row of the previous page. */
  readonly after: Pick<ItemKey, 'id' | '_pk'> | undefined;
  /** If set, the visitor gets skimmed items where possible, which only this transcoder can encode. */
  readonly transcoder?: RowTranscoder | undefined;
  readonly visit: (row: Row) => Verdict;
  readonly screen?: Screen | undefined;
}

/** Lets a scan decode only some columns of each row. The visitor may still get rows that do not match. */
export interface Screen {
  readonly columns: readonly Column[];
  /** Whether a row is worth building. Undefined if the visitor reads nothing but `columns` and the key. */
  readonly matches: ((row: Row) => boolean) | undefined;
}

export type Verdict = 'next row' | 'next partition' | 'stop';

interface OpenPartition {
  readonly key: string;
  readonly staticItem: ItemKey | undefined;
  readonly statics: ItemKey | undefined;
  hasRows: boolean;
}

const BATCH_MAX = 1000;
/** A page of up to so many rows reads all matches of an index only if they are few, or sparse. */
const FEW_ROWS_MAX = 250;
const FEW_MATCHES = 32;
/** Index matches are sorted in memory. With more than this, the table is scanned instead. */
const INDEX_MATCHES_MAX = { count: 20_000, bytes: 32 << 20 };

/** Scans a table page by page until `take` returns false. */
export async function scanTable(
  request: Request,
  scan: ScanRequest,
  take: (bodies: readonly Buffer[]) => boolean | Promise<boolean>,
): Promise<void> {
  const nextSize = (size = BATCH_MAX): number => Math.min(BATCH_MAX, 4 * size);
  const { steps, node } = request;
  const { items } = node.context.engine;
  const reads = {
    scan: (one: ScanRequest) => (steps.hasEffect ? steps.read(() => items.scan(one)) : items.scan(one)),
  };
  const pages = scanPages(reads, scan, { payer: request, nextSize });
  for await (const { rows } of pages) if (!(await take(rows))) return;
}

export function idRangeOf({ from, to }: Slice, isDescending = false) {
  return { from: { value: from, isInclusive: true }, to: { value: to, isInclusive: false }, isDescending };
}

/** One pass over a table. */
export class RowReader {
  readonly #table: Table;
  readonly #request: Request;
  readonly #access: Access;
  #options: ReadOptions;
  readonly #context: RequestContext;
  #partition: OpenPartition | undefined;
  #verdict: Verdict = 'next row';
  /** A scan that competes with an index stops after so many rows, and notes the last one. */
  #rowsLeft = Number.POSITIVE_INFINITY;
  #stoppedAt: ItemKey | undefined;

  constructor(table: Table, request: Request, access: Access, options: ReadOptions) {
    this.#table = table;
    this.#request = request;
    this.#access = access;
    this.#options = options;
    this.#context = table.keyspace.isSystem ? {} : readContextOf(request);
  }

  get #isStopped(): boolean {
    return this.#verdict === 'stop';
  }

  async read(): Promise<void> {
    const { partitions } = this.#access;
    const { after } = this.#options;
    if (this.#table.keyspace.isSystem)
      this.#offerUnordered(await systemItems(this.#table, this.#request, this.#access), []);
    else if (partitions !== undefined) {
      const start = after === undefined ? 0 : partitions.indexOf(after._pk);
      if (start < 0) refuse('The paging state belongs to another query');
      for (const key of partitions.slice(start)) if (!this.#isStopped) await this.#readPartition(key);
    } else {
      const filter = this.#access.filter ?? (await this.#selectiveNarrowing());
      const isRead =
        filter !== undefined && ((await this.#readFew(filter)) || (await this.#readByIndex(filter)));
      if (!isRead) await this.#readAll();
    }
    this.#closePartition();
  }

  /** Each page loads and sorts all matches of an index, so they must not be many more than a page takes. */
  async #selectiveNarrowing(): Promise<Filter | undefined> {
    const filter = this.#access.narrowing;
    if (filter === undefined) return undefined;
    const countMax = Math.min(INDEX_MATCHES_MAX.count, Math.max(BATCH_MAX, this.#options.expected));
    const { count, continuation } = await this.#count({ filter });
    return continuation === undefined && count <= countMax ? filter : undefined;
  }

  /** The first page of a count. */
  async #count(scope: Pick<ScanRequest, 'filter'>): Promise<ScanResult> {
    const scan = { path: this.#table.path, ...scope, countOnly: true, ...this.#context };
    const page = await this.#request.node.context.engine.items.scan(scan);
    this.#request.charge += page.charge;
    return page;
  }

  /**
   * For a small limit. An index does not list its matches in the order of the ring, so where they are dense
   * the table has the first ones sooner. Returns false if the index has to give the rest.
   */
  async #readFew(filter: Filter): Promise<boolean> {
    const { expected } = this.#options;
    if (expected > FEW_ROWS_MAX || this.#access.withStaticRows) return false;
    if (await this.#readByIndex(filter, Math.max(FEW_MATCHES, 2 * expected))) return true;
    const [matches, all] = [(await this.#count({ filter })).count, (await this.#count({})).count];
    if (2 * expected * all >= matches * matches) return false;
    this.#rowsLeft = matches;
    await this.#readAll();
    this.#rowsLeft = Number.POSITIVE_INFINITY;
    if (this.#stoppedAt === undefined) return true;
    this.#options = { ...this.#options, after: this.#stoppedAt };
    this.#verdict = 'next row';
    return false;
  }

  /** Counts a row that a scan has dealt with. Returns whether the scan may go on. */
  #spend(item: ItemKey): boolean {
    if (--this.#rowsLeft > 0 || this.#verdict !== 'next row' || item.id === STATIC_ID) return true;
    this.#stoppedAt = item;
    this.#verdict = 'stop';
    return false;
  }

  #openPartition(key: string, staticItem: ItemKey | undefined): void {
    this.#closePartition();
    const statics = liveItem(this.#table, staticItem, this.#request.nowSeconds);
    this.#partition = { key, staticItem, statics, hasRows: key === this.#options.after?._pk };
    if (!this.#isStopped) this.#verdict = 'next row';
  }

  #closePartition(): void {
    const statics = this.#partition?.statics;
    if (statics && !this.#partition?.hasRows && this.#access.withStaticRows && !this.#isStopped)
      this.#verdict = this.#options.visit({ item: statics, statics });
  }

  /** Returns whether more rows of the open partition are wanted. With a `body`, `stored` is a part of it. */
  #offer(stored: ItemKey, body?: Buffer): boolean {
    if (this.#verdict !== 'next row') return false;
    if (stored.id === STATIC_ID) return true;
    const partition = this.#partition as OpenPartition;
    const { nowSeconds } = this.#request;
    const deletedAt = rangeDeletionOf(partition.staticItem, stored.id);
    if (body !== undefined && hasDeadCells(this.#table, stored, nowSeconds, deletedAt))
      return this.#offer(parseItem(body));
    let item = this.#live(stored, deletedAt);
    if (item === undefined) return true;
    partition.hasRows = true;
    const matches = this.#options.screen?.matches;
    if (body !== undefined && matches !== undefined) {
      if (!matches({ item, statics: partition.statics })) return true;
      item = this.#parse(body);
    }
    this.#verdict = this.#options.visit({ item, statics: partition.statics });
    return this.#verdict === 'next row';
  }

  #live(stored: ItemKey, deletedAt: CellTime): ItemKey | undefined {
    const item: unknown = stored;
    if (item instanceof SkimmedItem && deletedAt === NEVER_DELETED) return stored;
    const whole = item instanceof SkimmedItem ? parseItem(SkimmedItem.bodyOf(item)) : stored;
    return liveItem(this.#table, whole, this.#request.nowSeconds, deletedAt);
  }

  #parse(body: Buffer): ItemKey {
    return this.#options.transcoder?.skim(body, this.#request.nowSeconds) ?? parseItem(body);
  }

  async #lookUp(keys: { partitionKey: string[]; id: string }[]): Promise<ItemKey[]> {
    const { engine, runtime } = this.#request.node.context;
    const { path } = this.#table;
    // With the time in place, the engine's copy of the request keeps its shape, which is faster.
    const requestedAtMs = runtime.monotonicMs();
    const { rows, charge } = await engine.items.readMany({ path, keys, requestedAtMs, ...this.#context });
    this.#request.charge += charge;
    this.#request.examined += rows.length;
    return rows.map((body) => this.#parse(body));
  }

  /** `take` also gets the body if the item has only the columns of the screen. */
  #scan(
    scope: Partial<ScanRequest>,
    take: (item: ItemKey, body: Buffer | undefined, bytes: number) => boolean,
  ): Promise<void> {
    const { expected, screen } = this.#options;
    const itemCountMax = Math.min(BATCH_MAX, expected);
    const fields = screen && columnExtractor(this.#table, screen.columns);
    return scanTable(
      this.#request,
      { path: this.#table.path, itemCountMax, ...scope, ...this.#context },
      (bodies) => {
        if (this.#request.session.isClosed) refuse('The connection has closed');
        fields?.expect(bodies);
        return bodies.every((body) => {
          const part = fields?.read(body) as ItemKey | undefined;
          const isWhole = part === undefined || part.id === STATIC_ID;
          const item = isWhole ? this.#parse(body) : part;
          return take(item, isWhole ? undefined : body, body.length) && this.#spend(item);
        });
      },
    );
  }

  /** The slices of a partition that earlier pages have not covered, in reading order. */
  #slicesOf(key: string): readonly Slice[] {
    const { after, isReversed } = this.#options;
    const slices = isReversed ? this.#access.slices.toReversed() : this.#access.slices;
    if (after?._pk !== key) return slices;
    const start = afterPrefix(after.id);
    const clip = (slice: Slice): Slice => {
      if (isReversed) return slice.to > after.id ? { from: slice.from, to: after.id } : slice;
      return slice.from < start ? { from: start, to: slice.to } : slice;
    };
    return slices.map(clip).filter(({ from, to }) => from < to);
  }

  async #readPartition(key: string): Promise<void> {
    const partitionKey = [key];
    const slices = this.#slicesOf(key);
    const arePoints = slices.every(({ isPoint }) => isPoint);
    const keys = arePoints ? slices.map(({ from }) => ({ partitionKey, id: from })) : [];
    if (this.#table.clustering.length > 0) keys.unshift({ partitionKey, id: STATIC_ID });
    const items = await this.#lookUp(keys);
    this.#openPartition(key, items[0]?.id === STATIC_ID ? items[0] : undefined);
    for (const item of items) this.#offer(item);
    for (const slice of arePoints ? [] : slices) {
      if (this.#verdict !== 'next row') return;
      await this.#scan({ partitionKey, order: idRangeOf(slice, this.#options.isReversed) }, (item, body) =>
        this.#offer(item, body),
      );
    }
  }

  async #readAll(): Promise<void> {
    const { after } = this.#options;
    const { max } = this.#access.hashes;
    if (after !== undefined) await this.#readPartition(after._pk);
    const min = after === undefined ? this.#access.hashes.min : pointRange(hashOf(after._pk)).max;
    if (this.#isStopped || min >= max) return;
    await this.#scan({ epkRange: { min, max }, order: {} }, (item, body) => {
      if (item._pk !== this.#partition?.key)
        this.#openPartition(item._pk, item.id === STATIC_ID ? item : undefined);
      this.#offer(item, body);
      return !this.#isStopped;
    });
  }

  /** Returns false, having visited nothing, if there are too many matches. */
  async #readByIndex(filter: Filter, countMax = INDEX_MATCHES_MAX.count): Promise<boolean> {
    const items: ItemKey[] = [];
    const bodies = new Map<ItemKey, Buffer>();
    let total = 0;
    const fits = () => items.length <= countMax && total <= INDEX_MATCHES_MAX.bytes;
    await this.#scan({ filter, itemCountMax: Math.min(BATCH_MAX, countMax + 1) }, (item, body, bytes) => {
      items.push(item);
      if (body !== undefined) bodies.set(item, body);
      total += bytes;
      return fits();
    });
    if (!fits()) return false;
    const partitions = this.#table.clustering.length === 0 ? [] : [...new Set(items.map(({ _pk }) => _pk))];
    const keys = partitions.map((key) => ({ partitionKey: [key], id: STATIC_ID }));
    this.#offerUnordered(items, keys.length === 0 ? [] : await this.#lookUp(keys), bodies);
    return true;
  }

  #offerUnordered(items: ItemKey[], staticItems: ItemKey[], bodies?: ReadonlyMap<ItemKey, Buffer>): void {
    const { after, isReversed } = this.#options;
    const statics = new Map(staticItems.map((item) => [item._pk, item]));
    const positionOf = ({ _pk, id }: Pick<ItemKey, 'id' | '_pk'>) => hashOf(_pk) + id;
    const compare = (a: string, b: string) => (isReversed ? compareText(b, a) : compareText(a, b));
    const start = after && positionOf(after);
    const sorted = items
      .map((item) => ({ item, position: positionOf(item) }))
      .sort((a, b) => compare(a.position, b.position));
    for (const { item, position } of sorted) {
      if (start !== undefined && compare(position, start) <= 0) continue;
      if (item._pk !== this.#partition?.key) this.#openPartition(item._pk, statics.get(item._pk));
      this.#offer(item, bodies?.get(item));
    }
  }
}
