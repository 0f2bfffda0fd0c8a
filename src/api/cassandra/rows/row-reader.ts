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

import { assert, sortInTurns } from '../../../base/index.ts';
import type { RequestContext, ScanRequest, ScanResult } from '../../../engine/index.ts';
import { type Filter, rangeDeletionOf } from '../../../resource/index.ts';
import { refuse } from '../errors.ts';
import type { Request } from '../request.ts';
import type { Table } from '../schema/table.ts';
import { compareText } from '../types/values.ts';
import { readContextOf } from './consistency.ts';
import { afterPrefix, type ItemKey, type Slice, STATIC_ID } from './keys.ts';
import type { Access, ReadOptions, RowAddress, Verdict } from './read-options.ts';
import { checkPosition, type Placed, positionAfter, positionOf, type RingRange, wholeRing } from './ring.ts';
import { type LoadedItem, liveItem, parsedRow, parseStaticItem } from './row.ts';
import { RowDecoder } from './row-decoder.ts';
import { inPieces } from './row-pieces.ts';
import { readSlices, SNAPSHOT_ROWS_MAX } from './slice-reader.ts';
import { systemItems } from './system-rows.ts';
import { BATCH_MAX, firstPartitions, lookUp, scanPage, scanTable } from './table-scan.ts';
import { byToken, isOfSameSnapshot, SORTED_ROWS_MAX, splitPage } from './token-index.ts';

interface OpenPartition {
  readonly key: string;
  readonly staticItem: ItemKey | undefined;
  readonly statics: ItemKey | undefined;
  /** If set, the read is of the items with this `_token`, and a scan meets the others elsewhere. */
  readonly position: string | undefined;
  hasRows: boolean;
}

/** A scan takes the keys of up to this many large partitions from the token index at a time. */
const LISTED_MAX = 32;
/** `#readFew` loads the matches for two pages of up to this many rows before it counts them. */
const FEW_ROWS_MAX = 250;
const FEW_MATCHES = 32;
/** Index matches are sorted in memory. With more than this, the table is scanned instead. */
const INDEX_MATCHES_MAX = { count: 20_000, bytes: 32 << 20 };

export async function readRows(
  table: Table,
  request: Request,
  access: Access,
  options: ReadOptions,
): Promise<void> {
  if (await new RowReader(table, request, access, options, 1).read()) return;
  options.restart?.();
  const isDone = await new RowReader(table, request, access, options, SNAPSHOT_ROWS_MAX).read();
  assert(isDone, 'a pass that reads the largest snapshots at once compares none');
}

/** One pass over a table. */
class RowReader {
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
  /** The fewest rows to read of a partition's slices. */
  readonly #sliceRowsMin: number;
  #isTorn = false;
  readonly #decoder: RowDecoder;

  constructor(table: Table, request: Request, access: Access, options: ReadOptions, sliceRowsMin: number) {
    this.#sliceRowsMin = sliceRowsMin;
    this.#table = table;
    this.#request = request;
    this.#access = access;
    this.#options = options;
    this.#context = table.keyspace.isSystem ? {} : readContextOf(request);
    const { partitions, ring } = access;
    const isPlaced =
      partitions === undefined
        ? !options.isUnordered || options.after !== undefined
        : ring.min !== '' || ring.max !== wholeRing(table).max;
    this.#decoder = new RowDecoder(table, request, options, isPlaced);
  }

  get #isStopped(): boolean {
    return this.#verdict === 'stop';
  }

  /** Returns false, having stopped, if a partition has changed between two steps of reading it. */
  async read(): Promise<boolean> {
    const { partitions } = this.#access;
    const { after } = this.#options;
    if (after !== undefined) checkPosition(this.#table, after, partitions === undefined);
    if (this.#table.keyspace.isSystem) {
      const items = await systemItems(this.#table, this.#request, this.#access);
      await this.#offerUnordered(
        items.map((item) => ({ kind: 'parsed', item })),
        new Map(),
      );
    } else if (partitions !== undefined) {
      const start = after === undefined ? 0 : partitions.indexOf(after._pk);
      if (start < 0) refuse('The paging state belongs to another query');
      for (const key of partitions.slice(start))
        if (!this.#isStopped) await this.#readPartition({ _pk: key });
    } else {
      const filter = this.#access.filter ?? (await this.#selectiveNarrowing());
      const isRead =
        filter !== undefined && ((await this.#readFew(filter)) || (await this.#readByIndex(filter)));
      if (!isRead) await this.#readAll();
    }
    this.#closePartition();
    return !this.#isTorn;
  }

  /**
   * The range filter on an indexed column, if it is selective enough. Every page loads and sorts all matches
   * of an index, so they must not far exceed the size of a page.
   */
  async #selectiveNarrowing(): Promise<Filter | undefined> {
    const filter = this.#access.narrowing;
    if (filter === undefined) return undefined;
    const countMax = Math.min(INDEX_MATCHES_MAX.count, Math.max(BATCH_MAX, this.#options.expected()));
    const { count, continuation } = await this.#count({ filter });
    return continuation === undefined && count <= countMax ? filter : undefined;
  }

  /** Counts the matching items, as far as the engine gets in one page. */
  async #count(scope: Pick<ScanRequest, 'filter'>): Promise<ScanResult> {
    const scan = { path: this.#table.path, ...scope, countOnly: true, ...this.#context };
    const { steps, node } = this.#request;
    const page = await steps.admit(() => node.context.engine.items.scan(scan));
    this.#request.charge += page.charge;
    return page;
  }

  /**
   * Fills one page. An index does not list its matches in token order, so all must be loaded and sorted.
   * If they are many and dense, a table scan finds the first ones sooner. Returns false if the caller must
   * still read the rest of the page.
   */
  async #readFew(filter: Filter): Promise<boolean> {
    const expected = this.#options.expected();
    if (expected > INDEX_MATCHES_MAX.count || this.#access.withStaticRows) return false;
    const probed = Math.max(FEW_MATCHES, 2 * Math.min(expected, FEW_ROWS_MAX));
    const isLarge = expected > FEW_ROWS_MAX;
    const followsLarge = isLarge && this.#options.after !== undefined;
    if (!followsLarge && (await this.#readByIndex(filter, probed))) return true;
    const [matches, all] = [(await this.#count({ filter })).count, (await this.#count({})).count];
    // A short scan reads about twice the rows that it needs.
    if ((isLarge ? 1 : 2) * expected * all >= matches * matches) return false;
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

  #openPartition(key: string, staticItem: ItemKey | undefined, position?: string): void {
    this.#closePartition();
    const statics = liveItem(this.#table, staticItem, this.#request.nowSeconds);
    const isElsewhere = position !== undefined && position !== staticItem?._token;
    const hasRows = isElsewhere || key === this.#options.after?._pk;
    this.#partition = { key, staticItem, statics, position, hasRows };
    if (!this.#isStopped) this.#verdict = 'next row';
  }

  #closePartition(): void {
    const statics = this.#partition?.statics;
    if (statics && !this.#partition?.hasRows && this.#access.withStaticRows && !this.#isStopped)
      this.#verdict = this.#options.visit(parsedRow(statics, statics));
  }

  /** Passes a live row to the visitor. Returns whether more rows of the open partition are wanted. */
  #offer(loaded: LoadedItem): boolean {
    if (this.#verdict !== 'next row') return false;
    if (loaded.item.id === STATIC_ID) return true;
    const partition = this.#partition as OpenPartition;
    const { statics } = partition;
    const { visit, screen } = this.#options;
    const deletedAt = rangeDeletionOf(partition.staticItem, loaded.item.id);
    let live = this.#decoder.live(loaded, deletedAt);
    if (live === undefined) return true;
    partition.hasRows = true;
    if (partition.position !== undefined && partition.position !== loaded.item._token) return true;
    if (live.kind === 'partial' && screen?.matches !== undefined) {
      if (!screen.matches({ kind: 'partial', item: live.item, statics })) return true;
      live = this.#decoder.decode(live.body, live.item);
    }
    this.#verdict = visit(statics === undefined ? live : { statics, ...live });
    return this.#verdict === 'next row';
  }

  /** Calls `take` with each item of a scan, until it returns false. See `scanTable` for the result. */
  #scanItems(
    scope: Partial<ScanRequest>,
    take: (loaded: LoadedItem, bytes: number) => boolean,
  ): Promise<boolean> {
    const itemCountMax = Math.min(BATCH_MAX, this.#options.expected());
    const scan = { path: this.#table.path, itemCountMax, ...scope, ...this.#context };
    return scanTable(this.#request, scan, (page) =>
      inPieces(this.#request, page, (bodies) => {
        const load = this.#decoder.loaderOf(bodies);
        return bodies.every((body) => {
          const loaded = load(body);
          return take(loaded, body.length) && this.#spend(loaded.item);
        });
      }),
    );
  }

  /** The slices of a partition that earlier pages have not covered, in ascending order. */
  #slicesOf(key: string, position: string | undefined): readonly Slice[] {
    const { after, isReversed } = this.#options;
    const { slices } = this.#access;
    if (after?._pk !== key || (position !== undefined && position !== after._token)) return slices;
    const start = afterPrefix(after.id);
    const clip = (slice: Slice): Slice => {
      if (isReversed) return slice.to > after.id ? { from: slice.from, to: after.id } : slice;
      return slice.from < start ? { from: start, to: slice.to } : slice;
    };
    return slices.map(clip).filter(({ from, to }) => from < to);
  }

  async #readPartition({ _pk: key, _token }: Placed): Promise<void> {
    const { isReversed, expected } = this.#options;
    const { hasSpelledKeys } = this.#table;
    const position = hasSpelledKeys ? _token : undefined;
    const slices = this.#slicesOf(key, position);
    if (slices.every(({ isPoint }) => isPoint)) return this.#readPoints(key, slices, position);
    const { partitions, filter, narrowing, withStaticRows } = this.#access;
    // A filter that has filled a page matches too many rows for an index to pay.
    const mayUseIndex =
      this.#options.after === undefined &&
      partitions !== undefined &&
      !withStaticRows &&
      this.#sliceRowsMin === 1;
    let sibling: Placed | undefined;
    const reading = readSlices(this.#request, {
      table: this.#table,
      context: this.#context,
      key,
      slices,
      isReversed,
      filter: mayUseIndex ? (filter ?? narrowing) : undefined,
      count: Math.max(this.#sliceRowsMin, expected()),
      expected,
      open: (body) => this.#openPartition(key, body && parseStaticItem(this.#decoder.placed(body)), position),
      take: (bodies) => {
        const load = this.#decoder.loaderOf(bodies);
        return bodies.every((body) => {
          const loaded = load(body, sibling);
          if (!hasSpelledKeys) sibling = loaded.item;
          const isHere = position === undefined || position === loaded.item._token;
          return this.#offer(loaded) && (!isHere || this.#spend(loaded.item));
        });
      },
    });
    this.#request.node.sweeps.yieldTo(this.#table, key, reading);
    if (await reading) return;
    this.#isTorn = true;
    this.#verdict = 'stop';
  }

  async #readPoints(key: string, points: readonly Slice[], position: string | undefined): Promise<void> {
    const partitionKey = [key];
    const keys = points.map(({ from }) => ({ partitionKey, id: from }));
    if (this.#options.isReversed) keys.reverse();
    if (this.#table.clustering.length > 0) keys.unshift({ partitionKey, id: STATIC_ID });
    const bodies = await lookUp(this.#request, this.#table, this.#context, keys);
    const first = bodies[0] && this.#decoder.decode(bodies[0]);
    this.#openPartition(key, first?.item.id === STATIC_ID ? first.item : undefined, position);
    await inPieces(this.#request, bodies, (piece) =>
      piece.every((body) => this.#offer(first && body === bodies[0] ? first : this.#decoder.decode(body))),
    );
  }

  async #readAll(): Promise<void> {
    const { after, isUnordered } = this.#options;
    const { ring } = this.#access;
    if (after !== undefined) await this.#readPartition(after);
    const range = { min: after === undefined ? ring.min : positionAfter(after), max: ring.max };
    if (this.#isStopped || range.min >= range.max) return;
    // The store's order is cheaper. But the scan of `#readFew` needs token order, for the index to continue
    // it.
    const isAnyOrder = isUnordered && after === undefined && this.#rowsLeft === Number.POSITIVE_INFINITY;
    if (this.#table.tokens === 'own') await this.#readSorted({ epkRange: range, order: {} });
    else if (isAnyOrder) await this.#readSorted({ order: {} });
    else if (this.#table.clustering.length > 0) await this.#readByToken(range);
    else if (!(await this.#readSorted(byToken(this.#table, range)))) await this.#readWithoutIndex(range);
  }

  /**
   * Takes the rows of small partitions from the token index. Of large ones it takes only the keys, and reads
   * their rows by key. It expects the next partitions to be like the last one.
   */
  async #readByToken(range: { min: string; max: string }): Promise<void> {
    // The index entries of one token need not be a whole partition.
    const { hasSpelledKeys } = this.#table;
    let areSmall = !hasSpelledKeys && this.#options.expected() >= SORTED_ROWS_MAX;
    let count = areSmall ? SORTED_ROWS_MAX + 1 : 1;
    while (!this.#isStopped) {
      const unread = await (areSmall ? this.#readSmallPartitions(range, count) : this.#list(range, count));
      if (unread === undefined) return this.#readWithoutIndex(range);
      if (unread.length === 0) return;
      let isSmall = false;
      for (const partition of unread) {
        if (this.#isStopped) return;
        const { examined } = this.#request;
        await this.#readPartition(partition);
        isSmall =
          !hasSpelledKeys &&
          this.#verdict === 'next row' &&
          this.#request.examined - examined <= SORTED_ROWS_MAX;
        range.min = positionAfter(partition);
      }
      if (isSmall === areSmall) count = Math.min(areSmall ? BATCH_MAX : LISTED_MAX, 4 * count);
      else count = isSmall ? SORTED_ROWS_MAX + 1 : 2;
      areSmall = isSmall;
    }
  }

  /** The first partitions of a range, unread. Undefined if the token index is not complete. */
  async #list(range: RingRange, itemCountMax: number): Promise<Placed[] | undefined> {
    const scan = { ...byToken(this.#table, range), isDistinct: true, itemCountMax, ...this.#context };
    const { rows, isOrdered } = await scanPage(this.#request, scan);
    const load = this.#decoder.loaderOf(rows);
    return isOrdered ? rows.map((body) => load(body).item) : undefined;
  }

  /**
   * Reads through the token index until a partition is large, or goes on in another page. Returns that one,
   * unread. Undefined if the index is not complete.
   */
  async #readSmallPartitions(range: RingRange, itemCountMax: number): Promise<Placed[] | undefined> {
    const scan = { ...byToken(this.#table, range), itemCountMax, ...this.#context };
    let unread: Placed | undefined;
    const isIndexed = await scanTable(this.#request, scan, async (bodies, isLast) => {
      const { partitions, rest } = splitPage(bodies, this.#decoder.loaderOf(bodies), isLast);
      const statics = await this.#staticItemsOf(partitions.map(([{ item }]) => item._pk));
      for (const items of partitions) {
        if (this.#isStopped) return false;
        const { _pk } = items[0].item;
        if (!isOfSameSnapshot(statics.get(_pk), items)) {
          await this.#readPartition({ _pk });
          continue;
        }
        this.#openPartition(_pk, statics.get(_pk));
        await inPieces(this.#request, items, (piece) =>
          piece.every((loaded) => this.#offer(loaded) && this.#spend(loaded.item)),
        );
      }
      unread = rest;
      return rest === undefined && !this.#isStopped;
    });
    if (!isIndexed) return undefined;
    return unread === undefined ? [] : [unread];
  }

  /** Reads a scan that gives the items of each partition together, and in the order of their ids. */
  #readSorted(scope: Partial<ScanRequest>): Promise<boolean> {
    return this.#scanItems(scope, (loaded) => {
      const { item } = loaded;
      if (item._pk !== this.#partition?.key)
        this.#openPartition(item._pk, item.id === STATIC_ID ? item : undefined);
      this.#offer(loaded);
      return !this.#isStopped;
    });
  }

  async #readWithoutIndex(range: RingRange): Promise<void> {
    const partitions = await firstPartitions(this.#request, this.#table, range);
    for (const placed of partitions) if (!this.#isStopped) await this.#readPartition(placed);
    const last = partitions.at(-1);
    if (last !== undefined && !this.#isStopped)
      await this.#readWithoutIndex({ ...range, min: positionAfter(last) });
  }

  /** Returns false, having visited nothing, if there are too many matches. */
  async #readByIndex(filter: Filter, countMax = INDEX_MATCHES_MAX.count): Promise<boolean> {
    const matches: LoadedItem[] = [];
    let total = 0;
    const fits = () => matches.length <= countMax && total <= INDEX_MATCHES_MAX.bytes;
    await this.#scanItems({ filter, itemCountMax: Math.min(BATCH_MAX, countMax + 1) }, (loaded, bytes) => {
      matches.push(loaded);
      total += bytes;
      return fits();
    });
    if (!fits()) return false;
    const keys = new Set(matches.map(({ item }) => item._pk));
    await this.#offerUnordered(matches, await this.#staticItemsOf([...keys]));
    return true;
  }

  /** By partition key. They are read by key, because no index lists one that holds only range tombstones. */
  async #staticItemsOf(partitions: readonly string[]): Promise<Map<string, ItemKey>> {
    if (this.#table.clustering.length === 0 || partitions.length === 0) return new Map();
    const keys = partitions.map((key) => ({ partitionKey: [key], id: STATIC_ID }));
    const bodies = await lookUp(this.#request, this.#table, this.#context, keys);
    const items = bodies.map((body) => parseStaticItem(this.#decoder.placed(body)));
    return new Map(items.map((item) => [item._pk, item]));
  }

  async #offerUnordered(items: readonly LoadedItem[], statics: ReadonlyMap<string, ItemKey>): Promise<void> {
    const { after, isReversed } = this.#options;
    const positions = new Map<string, string>();
    const placeOf = (address: RowAddress): string => {
      const position = address._token ?? positions.get(address._pk) ?? positionOf(address);
      if (address._token === undefined) positions.set(address._pk, position);
      return position + address.id;
    };
    const compare = (a: string, b: string) => (isReversed ? compareText(b, a) : compareText(a, b));
    const start = after && placeOf(after);
    const { budget, rowWork } = this.#request;
    const placed = items
      .map((loaded) => ({ loaded, place: placeOf(loaded.item) }))
      .filter(({ place }) => start === undefined || compare(place, start) > 0);
    const turn = () => budget.turn();
    for (const { loaded } of await sortInTurns(placed, (a, b) => compare(a.place, b.place), turn)) {
      const { item } = loaded;
      if (this.#isStopped) return;
      if (budget.isDue) await turn();
      budget.add(rowWork);
      if (item._pk !== this.#partition?.key) this.#openPartition(item._pk, statics.get(item._pk));
      this.#offer(loaded);
      this.#spend(item);
    }
  }
}
