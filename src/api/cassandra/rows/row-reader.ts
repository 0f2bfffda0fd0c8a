/**
 * Reads rows in CQL's order: partitions by token or as listed, and their rows in clustering order.
 *
 * The store has its own order, so the reader chooses among these methods:
 * - Listed partitions are read by key.
 * - With a secondary index, all matches are loaded and sorted in memory, unless they are too many.
 * - A full scan follows the token index, or the store's order if the table has none (see `ring.ts`).
 *
 * Rows go to a visitor, without expired cells and without what range tombstones have deleted.
 */

import type { RequestContext, ScanRequest, ScanResult } from '../../../engine/index.ts';
import { type CellTime, type Filter, NEVER_DELETED } from '../../../resource/index.ts';
import { refuse } from '../errors.ts';
import type { Request } from '../request.ts';
import type { Column, Table } from '../schema/table.ts';
import { compareText } from '../types/values.ts';
import { readContextOf } from './consistency.ts';
import { afterPrefix, type ItemKey, type Slice, STATIC_ID } from './keys.ts';
import { type Placed, positionAfter, positionOf, type RingRange, TOKEN_PROPERTY } from './ring.ts';
import { columnExtractor, hasDeadCells, liveItem, parseItem, type Row, rangeDeletionOf } from './row.ts';
import { type RowTranscoder, SkimmedItem } from './row-transcoder.ts';
import { systemItems } from './system-rows.ts';
import { BATCH_MAX, firstPartitions, idRangeOf, scanTable } from './table-scan.ts';

/**
 * Which rows to read. A scan may ignore `slices`: they are exact only for listed partitions of user tables.
 */
export interface Access {
  /** The partition keys to read. Undefined means every partition whose position is in `ring`. */
  readonly partitions: readonly string[] | undefined;
  readonly ring: RingRange;
  /** Disjoint and ascending. */
  readonly slices: readonly Slice[];
  /** A condition that a secondary index serves. */
  readonly filter: Filter | undefined;
  /** Bounds on an indexed column, worth using only if few rows are within them. */
  readonly narrowing?: Filter | undefined;
  /** Whether a partition with static values and no rows gives one row. */
  readonly withStaticRows: boolean;
}

export type RowAddress = Placed & { readonly id: string };

export interface ReadOptions {
  readonly isReversed: boolean;
  /** Set if the visitor reads the whole table in one page, and accepts partitions in any order. */
  readonly isUnordered?: boolean;
  /** How many rows the visitor is likely to take. */
  readonly expected: number;
  /** The last row of the previous page. */
  readonly after: RowAddress | undefined;
  /**
   * If set, the visitor may get a `SkimmedItem` in place of a parsed one. Only this transcoder can encode it.
   */
  readonly transcoder?: RowTranscoder | undefined;
  readonly visit: (row: Row) => Verdict;
  readonly screen?: Screen | undefined;
}

/** Lets a scan decode only some columns of each row. The visitor may still get rows that do not match. */
export interface Screen {
  readonly columns: readonly Column[];
  /**
   * Tests the decoded columns before the whole row is parsed. Undefined if the visitor needs no other
   * columns.
   */
  readonly matches: ((row: Row) => boolean) | undefined;
}

export type Verdict = 'next row' | 'next partition' | 'stop';

/**
 * A stored item. If `body` is set, `item` has only the columns of the `Screen`, and `body` is its full JSON.
 */
interface Loaded {
  readonly item: ItemKey;
  readonly body: Buffer | undefined;
}

interface OpenPartition {
  readonly key: string;
  readonly staticItem: ItemKey | undefined;
  readonly statics: ItemKey | undefined;
  hasRows: boolean;
}

/**
 * The token index lists a partition's rows unsorted. A partition above these limits is read by key instead.
 */
const SORTED_PARTITION_MAX = { count: 32, bytes: 4 << 20 };
/** For a page of at most this many rows, `#readFew` tries to avoid loading all matches of an index. */
const FEW_ROWS_MAX = 250;
const FEW_MATCHES = 32;
/** Index matches are sorted in memory. With more than this, the table is scanned instead. */
const INDEX_MATCHES_MAX = { count: 20_000, bytes: 32 << 20 };

/** One pass over a table. */
export class RowReader {
  readonly #table: Table;
  readonly #request: Request;
  readonly #access: Access;
  #options: ReadOptions;
  readonly #context: RequestContext;
  #partition: OpenPartition | undefined;
  #verdict: Verdict = 'next row';
  /**
   * While `#readFew` scans in place of an index: the rows that it may still read, and the one it stopped at.
   */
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
    // The state has a `_token` and the table none, or the reverse: the table was dropped and created again.
    if (after !== undefined && (after._token === undefined) === (this.#table.stored.hasTokenIndex === true))
      refuse('The paging state belongs to another table');
    if (this.#table.keyspace.isSystem) {
      const items = await systemItems(this.#table, this.#request, this.#access);
      this.#offerUnordered(
        items.map((item) => ({ item, body: undefined })),
        [],
      );
    } else if (partitions !== undefined) {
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

  /**
   * The range filter on an indexed column, if it is selective enough. Every page loads and sorts all matches
   * of an index, so they must not far exceed the size of a page.
   */
  async #selectiveNarrowing(): Promise<Filter | undefined> {
    const filter = this.#access.narrowing;
    if (filter === undefined) return undefined;
    const countMax = Math.min(INDEX_MATCHES_MAX.count, Math.max(BATCH_MAX, this.#options.expected));
    const { count, continuation } = await this.#count({ filter });
    return continuation === undefined && count <= countMax ? filter : undefined;
  }

  /** Counts the matching items, as far as the engine gets in one page. */
  async #count(scope: Pick<ScanRequest, 'filter'>): Promise<ScanResult> {
    const scan = { path: this.#table.path, ...scope, countOnly: true, ...this.#context };
    const page = await this.#request.node.context.engine.items.scan(scan);
    this.#request.charge += page.charge;
    return page;
  }

  /**
   * Fills a small page. An index does not list its matches in token order, so all must be loaded and sorted.
   * If they are many and dense, a table scan finds the first ones sooner. Returns false if the caller must
   * still read the rest of the page.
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

  /** Counts a row against `#rowsLeft`. Returns whether the scan may go on. */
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

  /**
   * Passes a row to the visitor if it is live. Returns whether more rows of the open partition are wanted. If
   * `body` is given, `stored` has only the columns of the `Screen`.
   */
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
    // If the request already has this field, the engine's copy of it keeps V8's hidden class, which is
    // faster.
    const requestedAtMs = runtime.monotonicMs();
    const { rows, charge } = await engine.items.readMany({ path, keys, requestedAtMs, ...this.#context });
    this.#request.charge += charge;
    this.#request.examined += rows.length;
    return rows.map((body) => this.#parse(body));
  }

  /**
   * Calls `take` with each page's item bodies and a function that decodes one, until `take` returns false.
   */
  #scan(
    scope: Partial<ScanRequest>,
    take: (bodies: readonly Buffer[], load: (body: Buffer) => Loaded) => boolean | Promise<boolean>,
  ): Promise<boolean> {
    const { expected, screen } = this.#options;
    const itemCountMax = Math.min(BATCH_MAX, expected);
    const fields = screen && columnExtractor(this.#table, screen.columns);
    const load = (body: Buffer): Loaded => {
      const part = fields?.read(body) as ItemKey | undefined;
      return part === undefined || part.id === STATIC_ID
        ? { item: this.#parse(body), body: undefined }
        : { item: part, body };
    };
    return scanTable(
      this.#request,
      { path: this.#table.path, itemCountMax, ...scope, ...this.#context },
      (bodies) => {
        if (this.#request.session.isClosed) refuse('The connection has closed');
        fields?.expect(bodies);
        return take(bodies, load);
      },
    );
  }

  /** Like `#scan`, item by item. */
  async #scanItems(
    scope: Partial<ScanRequest>,
    take: (loaded: Loaded, bytes: number) => boolean,
  ): Promise<void> {
    await this.#scan(scope, (bodies, load) =>
      bodies.every((body) => {
        const loaded = load(body);
        return take(loaded, body.length) && this.#spend(loaded.item);
      }),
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
      await this.#scanItems(
        { partitionKey, order: idRangeOf(slice, this.#options.isReversed) },
        ({ item, body }) => this.#offer(item, body),
      );
    }
  }

  async #readAll(): Promise<void> {
    const { after, isUnordered } = this.#options;
    const { ring } = this.#access;
    if (after !== undefined) await this.#readPartition(after._pk);
    const range = { min: after === undefined ? ring.min : positionAfter(after), max: ring.max };
    if (this.#isStopped || range.min >= range.max) return;
    if (!this.#table.stored.hasTokenIndex) return this.#readByHash({ epkRange: range });
    // The store's order is cheaper. But the scan of `#readFew` needs token order, for the index to continue
    // it.
    if (isUnordered && after === undefined && this.#rowsLeft === Number.POSITIVE_INFINITY)
      return this.#readByHash({});
    const needsFew = this.#options.expected < SORTED_PARTITION_MAX.count;
    for (let countMax = needsFew ? 0 : SORTED_PARTITION_MAX.count; !this.#isStopped; ) {
      const large = await this.#readSmallPartitions(range, countMax);
      if (large === undefined) return;
      const { examined } = this.#request;
      await this.#readPartition(large._pk);
      // After a large partition, expect another: take only the next partition's key from the index.
      const wasSmall =
        this.#verdict === 'next row' && this.#request.examined - examined <= SORTED_PARTITION_MAX.count;
      countMax = wasSmall ? SORTED_PARTITION_MAX.count : 0;
      range.min = positionAfter(large);
    }
  }

  #readByHash(scope: Pick<ScanRequest, 'epkRange'>): Promise<void> {
    return this.#scanItems({ ...scope, order: {} }, ({ item, body }) => {
      if (item._pk !== this.#partition?.key)
        this.#openPartition(item._pk, item.id === STATIC_ID ? item : undefined);
      this.#offer(item, body);
      return !this.#isStopped;
    });
  }

  /**
   * Reads through the token index until a partition is too large to sort in memory. Returns that one, unread.
   */
  async #readSmallPartitions({ min, max }: RingRange, countMax: number): Promise<Placed | undefined> {
    const path = [TOKEN_PROPERTY];
    const filter: Filter = {
      kind: 'range',
      path,
      from: { value: min, isInclusive: true },
      to: { value: max, isInclusive: false },
    };
    const hasOneRow = this.#table.clustering.length === 0;
    // The items of the last partition so far, which the next page may continue.
    let open: Loaded[] = [];
    let openBytes = 0;
    let large: Placed | undefined;
    const size = hasOneRow ? {} : { itemCountMax: countMax + 1 };
    const isIndexed = await this.#scan({ filter, order: [{ path }], ...size }, async (bodies, load) => {
      const complete: Loaded[] = [];
      for (const body of bodies) {
        const loaded = load(body);
        if (loaded.item._pk !== open[0]?.item._pk) {
          complete.push(...open.splice(0));
          openBytes = 0;
        }
        (hasOneRow ? complete : open).push(loaded);
        openBytes += body.length;
        if (open.length <= countMax && openBytes <= SORTED_PARTITION_MAX.bytes) continue;
        large = loaded.item;
        open = [];
        break;
      }
      await this.#offerFromIndex(complete);
      return large === undefined && !this.#isStopped;
    });
    if (!isIndexed) await this.#readWithoutIndex({ min, max });
    else if (!this.#isStopped) await this.#offerFromIndex(open);
    return this.#isStopped ? undefined : large;
  }

  async #readWithoutIndex(range: RingRange): Promise<void> {
    const partitions = await firstPartitions(this.#request, this.#table, range);
    for (const { _pk } of partitions) if (!this.#isStopped) await this.#readPartition(_pk);
    const last = partitions.at(-1);
    if (last !== undefined && !this.#isStopped)
      await this.#readWithoutIndex({ ...range, min: positionAfter(last) });
  }

  /** Returns false, having visited nothing, if there are too many matches. */
  async #readByIndex(filter: Filter, countMax = INDEX_MATCHES_MAX.count): Promise<boolean> {
    const matches: Loaded[] = [];
    let total = 0;
    const fits = () => matches.length <= countMax && total <= INDEX_MATCHES_MAX.bytes;
    await this.#scanItems({ filter, itemCountMax: Math.min(BATCH_MAX, countMax + 1) }, (loaded, bytes) => {
      matches.push(loaded);
      total += bytes;
      return fits();
    });
    if (fits()) await this.#offerFromIndex(matches);
    return fits();
  }

  /**
   * Offers index results in order. Each partition's static item is read by key first, because no index lists
   * one that holds only range tombstones.
   */
  async #offerFromIndex(items: readonly Loaded[]): Promise<void> {
    const partitions =
      this.#table.clustering.length === 0 ? [] : [...new Set(items.map(({ item }) => item._pk))];
    const keys = partitions.map((key) => ({ partitionKey: [key], id: STATIC_ID }));
    this.#offerUnordered(items, keys.length === 0 ? [] : await this.#lookUp(keys));
  }

  #offerUnordered(items: readonly Loaded[], staticItems: readonly ItemKey[]): void {
    const { after, isReversed } = this.#options;
    const statics = new Map(staticItems.map((item) => [item._pk, item]));
    const placeOf = (address: RowAddress) => positionOf(address) + address.id;
    const compare = (a: string, b: string) => (isReversed ? compareText(b, a) : compareText(a, b));
    const start = after && placeOf(after);
    const sorted = items
      .map((loaded) => ({ loaded, place: placeOf(loaded.item) }))
      .sort((a, b) => compare(a.place, b.place));
    for (const {
      loaded: { item, body },
      place,
    } of sorted) {
      if (this.#isStopped) return;
      if (start !== undefined && compare(place, start) <= 0) continue;
      if (item._pk !== this.#partition?.key) this.#openPartition(item._pk, statics.get(item._pk));
      this.#offer(item, body);
      this.#spend(item);
    }
  }
}
