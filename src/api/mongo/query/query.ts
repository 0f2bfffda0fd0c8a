/**
 * Runs a filter on a collection. The engine returns a superset of the matches as stored JSON rows, found by
 * key, through a sorted index, through the inverted index ("by paths") or by a scan. `Query` tests each row
 * against the MongoDB filter, decodes only the fields that are needed, and records the charge and the
 * statistics.
 */
import { assert, type JsonObject, LARGE_TEXT_BYTES } from '../../../base/index.ts';
import {
  type Guard,
  mapScanPage,
  type ScanRequest,
  type ScanResult,
  type SortedRequest,
} from '../../../engine/index.ts';
import type { Filter } from '../../../resource/index.ts';
import { scanPages } from '../../protocol/index.ts';
import { type Doc, fromItem, fromProperties, MongoError } from '../bson/index.ts';
import type { Collection, DocumentKey } from '../catalog/collection.ts';
import type { Index } from '../catalog/index-definition.ts';
import type { Fields } from '../fields.ts';
import { compileCommandFilter, compileFilter, type Matcher } from '../match/index.ts';
import type { Operation } from '../operation.ts';
import type { Bookmark, ScanPlace } from './bookmark.ts';
import { scannerOf } from './bulk-searches.ts';
import { columnsFor, filterFields } from './covered-fields.ts';
import {
  type IndexPage,
  type IndexScan,
  openIndexScan,
  type PagePlace,
  pagesFrom,
  type Wanted,
} from './index-scan.ts';
import { noteUse } from './index-usage.ts';
import { OneBatch } from './light-batches.ts';
import { firstEntryOf } from './planning/hinted-range.ts';
import { Plan, type QueryOptions } from './planning/plan.ts';
import { QueryStats } from './read-work.ts';
import { type Paths, RowDecoder, RowMatcher, type TopFields, topFieldsOf } from './row-matcher.ts';
import { sentOptions, withItem } from './sent-items.ts';
import { wantedMembers } from './wanted-members.ts';

/** Pages grow, so that a small limit reads little and a long scan makes few requests. */
const FIRST_PAGE_ITEMS = 128;
const PAGE_ITEMS_MAX = 1024;
/** How many documents are decoded and matched before the query yields to other clients. */
const SLICE_ITEMS = 128;
/** Rows matched between two pauses. Building a document costs several times as much as rejecting a row. */
const PIECE_ITEMS = { rejected: 32, built: 8 };
/** The query may yield after each row of this size. */
const LARGE_ROW_BYTES = 8_192;
/** What a value from a column counts toward the memory of a cursor. */
const COLUMN_VALUE_BYTES = 32;

type ScanOptions = Pick<
  ScanRequest,
  'filter' | 'order' | 'countOnly' | 'columns' | 'nearest' | 'skipsLookAhead' | 'continuation'
>;

/** Maps a matching document and its stored row to what the caller needs of it. */
type Keep<T> = (document: Doc, row: Buffer) => T;

const itself: Keep<Doc> = (document) => document;

const FILTERS_KEPT = 8;

const SAMPLED_ROWS = 16;

function hasSameFields(a: Doc, b: Doc): boolean {
  for (const field of a.keys()) if (!b.has(field)) return false;
  return a.size === b.size;
}

/** Reads the documents that match a filter. A missing collection has none. */
export class Query {
  readonly operation: Operation;
  readonly collection: Collection | undefined;
  readonly options: QueryOptions;
  readonly matcher: Matcher;
  readonly plan: Plan | undefined;
  readonly stats = new QueryStats();
  /** Set if the query belongs to a write with a condition, and several regions could race for it. */
  guard: Guard | undefined;
  /** Set if the caller can go on at another node from any document of the query. */
  bookmark: Bookmark | undefined;
  /** Set if the caller reads only these fields, in place of `options.fields`. They include the filter's. */
  neededFields: TopFields;
  #isStreamed = false;

  constructor(operation: Operation, collection: Collection | undefined, options: QueryOptions) {
    const { filter, context } = options;
    this.operation = operation;
    this.collection = collection;
    this.options = options;
    const matcher = (options.isOfCommand ? compileCommandFilter : compileFilter)(filter, context);
    this.plan = collection && new Plan(collection, options);
    const { confinesTo, within } = this.plan ?? {};
    this.matcher = confinesTo
      ? {
          ...matcher,
          test: (root) => matcher.test(root) && firstEntryOf(root, confinesTo, within) !== undefined,
        }
      : matcher;
    if (collection && this.plan?.key) noteUse(this, collection.indexes[0] as Index);
    const { queries } = operation.work;
    const own = queries.filter((one) => one.collection?.record.rid === collection?.record.rid);
    if (own.length < FILTERS_KEPT && !own.some((one) => hasSameFields(one.options.filter, filter)))
      queries.push(this);
  }

  /** The matching documents. `expected` is the number that the caller will probably take. */
  async *batches(expected?: number): AsyncIterable<Doc[]> {
    const scan = await openIndexScan(this, { limit: expected });
    yield* scan === undefined ? this.byPaths(expected) : this.documentsOf(scan.pages);
  }

  /** Declares that these batches are the query's results, and those of one scan in its order. */
  streamed(batches: AsyncIterable<Doc[]>): AsyncIterable<Doc[]> {
    this.#isStreamed = true;
    return batches;
  }

  /** Whether the scan must end here, so that another node can go on with it. */
  stopsAt(place: ScanPlace): boolean {
    return this.#isStreamed && this.bookmark?.stopsAt(this.collection, place) === true;
  }

  /** The remaining results of a scan that has stopped at another node; undefined for a new query. */
  continued(): AsyncIterable<Doc[]> | undefined {
    const place = this.bookmark?.placeIn(this.collection);
    if (place === undefined) return undefined;
    assert(place.kind !== 'tail', 'a tailable cursor goes on by itself');
    if (place.kind === 'sorted') return this.streamed(this.documentsOf(pagesFrom(this, place)));
    return this.streamed(this.#match(this.#rows(PAGE_ITEMS_MAX, place.request)));
  }

  /** The keys of the matching documents, with their stored rows. */
  async *found(): AsyncIterable<{ readonly key: DocumentKey; readonly row: Buffer }[]> {
    const { collection } = this;
    if (collection === undefined) return;
    const paths = collection.shardKey === undefined ? ['_id'] : ['_id', collection.shardKey];
    const isWhole = this.options.filter.size === 0 && this.options.hint === undefined;
    const scan = isWhole ? undefined : await openIndexScan(this, {});
    yield* this.partial(paths, scan?.pages, (document, row) => ({ key: collection.keyOf(document), row }));
  }

  /** The top-level fields that `matcher` reads. */
  get testedFields(): TopFields {
    const paths = this.plan?.confinesTo ? undefined : filterFields(this.options.filter, []);
    return paths && topFieldsOf(paths);
  }

  /**
   * The matching documents, found without sorted indexes. They are in insertion order unless `scan` sets an
   * order.
   */
  byPaths(expected = FIRST_PAGE_ITEMS, scan?: ScanOptions): AsyncIterable<Doc[]> {
    // Without a filter, the first page is all that such a caller takes.
    const skipsLookAhead = expected < FIRST_PAGE_ITEMS && this.options.filter.size === 0;
    return this.#match(this.#rows(Math.min(expected, FIRST_PAGE_ITEMS), scan ?? { skipsLookAhead }));
  }

  /** The matching documents in the pages of a scan over sorted indexes. */
  documentsOf(pages: AsyncIterable<IndexPage>, paths?: Iterable<string>): AsyncIterable<Doc[]> {
    return this.#match(this.#sliced(pages), paths);
  }

  /**
   * Maps each match through `keep`, which gets the stored row and a document with at least the dotted
   * `paths`. The matches come from `pages` if given, or else in insertion order.
   */
  async *partial<T>(
    paths: Iterable<string>,
    pages: AsyncIterable<IndexPage> | undefined,
    keep: Keep<T>,
  ): AsyncIterable<T[]> {
    const matcher = this.#rowMatcher(paths);
    for await (const rows of pages ? this.#sliced(pages) : this.#rows(FIRST_PAGE_ITEMS, {}))
      yield await this.#inPieces(rows, matcher, keep);
  }

  /** Decodes rows that are known to match into result documents. */
  build(rows: readonly Buffer[]): Doc[] {
    const decoder = new RowDecoder(this.options.fields);
    decoder.expect(rows);
    return rows.map((row) => (this.options.isOnlySent ? withItem(new Map(), row) : decoder.decode(row)));
  }

  /**
   * Like `documentsOf`, for results that are not sorted again. With `isOnlySent` and exact index bounds, it
   * decodes no row.
   */
  resultsOf({ access, pages, allRows }: IndexScan): AsyncIterable<Doc[]> {
    const { operation, plan } = this;
    const isProven = access.isExact && !plan?.confinesTo && operation.transaction === undefined;
    if (!isProven) return this.documentsOf(pages);
    const isShort = this.options.isOnlySent && allRows !== undefined && allRows.length <= SLICE_ITEMS;
    return isShort ? new OneBatch(this.#unread(allRows)) : this.#proven(pages);
  }

  /** Results that carry their rows, and have no fields. */
  #unread(rows: readonly Buffer[]): Doc[] {
    return rows.map((row) => {
      this.operation.work.matchedBytes += row.length;
      return withItem(new Map(), row);
    });
  }

  async *#proven(pages: AsyncIterable<IndexPage>): AsyncIterable<Doc[]> {
    const isDecoded = !this.options.isOnlySent;
    for await (const page of pages) {
      if (page.isSkipped) yield new Array<Doc>(page.count).fill(new Map());
      else if (isDecoded || !page.isAsPlanned) yield* this.#match(this.#slices(page));
      else if (page.rows.length <= SLICE_ITEMS) yield this.#unread(page.rows);
      else for await (const rows of this.#slices(page)) yield this.#unread(rows);
    }
  }

  async *#sliced(pages: AsyncIterable<IndexPage>): AsyncIterable<readonly Buffer[]> {
    for await (const page of pages) {
      if (page.rows.length > SLICE_ITEMS) yield* this.#slices(page);
      else yield page.rows;
    }
  }

  /**
   * All matching documents, for a caller that reads only these dotted `fields` and changes no document. If
   * indexes cover the fields, the documents are built from them and have no others.
   */
  async *covered(fields: Iterable<string>, wanted: Wanted = {}): AsyncIterable<Doc[]> {
    const scan = await openIndexScan(this, { ...wanted, fields });
    yield* scan === undefined ? this.#fromColumns(fields) : this.documentsOf(scan.pages, fields);
  }

  /** At least one matching document for each value at a dotted path. It may have no other fields. */
  distinct(path: string): AsyncIterable<Doc[]> {
    return this.covered([path], { sort: new Map([[path, 1]]), isDistinct: true });
  }

  async *#fromColumns(fields: Iterable<string>): AsyncIterable<Doc[]> {
    const { plan, operation, matcher } = this;
    const isScan = plan !== undefined && !plan.key && !plan.confinesTo && operation.transaction === undefined;
    const columns = isScan ? columnsFor(fields, this.options.filter, plan.usable) : undefined;
    if (columns === undefined) return yield* this.#match(this.#rows(FIRST_PAGE_ITEMS, {}), fields);
    const topFields = this.options.fields && topFieldsOf(this.options.fields);
    const convert = (item: JsonObject, isWhole: boolean) => {
      const document = isWhole ? fromItem(item, topFields) : fromProperties(item);
      return matcher.mayBeSlow || matcher.test(document) ? document : null;
    };
    for await (const page of this.pages(PAGE_ITEMS_MAX, { columns })) {
      this.#note(page);
      if (page.table === undefined) {
        yield* this.#match(this.#slices(page), fields);
        continue;
      }
      for (const row of page.rows) operation.work.matchedBytes += row.length;
      for (const batch of mapScanPage(page, convert)) {
        operation.work.matchedBytes += batch.length * columns.paths.length * COLUMN_VALUE_BYTES;
        yield matcher.mayBeSlow ? await operation.evaluator.filter(matcher.test, batch) : batch;
        await operation.pause();
      }
    }
  }

  /** The result of a plan that has a key. */
  async readByKey(): Promise<Doc[]> {
    return this.#matching(await this.#rowsByKey(), this.#rowMatcher(), itself);
  }

  /** Counts without loading documents if there is no filter, or the bounds of an index decide it. */
  async count(limit = Infinity): Promise<number> {
    let count = 0;
    for await (const part of this.counts(limit === Infinity ? undefined : limit)) {
      count += part;
      if (count >= limit) break;
    }
    return Math.min(count, limit);
  }

  /** Like `count`, but yields partial counts. The caller must stop at `limit`. */
  async *counts(limit: number | undefined): AsyncIterable<number> {
    if (this.options.filter.size === 0 && !this.plan?.confinesTo) {
      for await (const page of this.pages(-1, { countOnly: true })) yield page.count;
      return;
    }
    const scan = await openIndexScan(this, { limit, fields: [], isCount: true });
    if (scan?.isCounted) {
      for await (const page of scan.pages) yield page.count;
      return;
    }
    const unsorted = () =>
      limit === undefined
        ? this.#fromColumns([])
        : this.#match(this.#rows(Math.min(limit, FIRST_PAGE_ITEMS), {}), []);
    for await (const batch of scan ? this.documentsOf(scan.pages, []) : unsorted()) yield batch.length;
  }

  /** One page of a scan over sorted indexes, within the plan's partition. */
  async sortedPage(sorted: SortedRequest, itemCountMax: number, place?: PagePlace): Promise<ScanResult> {
    const { continuation, endsWhenFull } = place ?? {};
    const { operation, plan } = this;
    const { path, record } = this.collection as Collection;
    const page = await scannerOf(operation).scan({
      path,
      intendedContainerRid: record.rid,
      itemCountMax,
      waitMsMax: operation.remainingMs,
      sorted,
      countOnly: sorted.rows === 'none',
      endsWhenFull,
      ...(continuation && { continuation }),
      ...(plan?.partitionKey && { partitionKey: plan.partitionKey }),
      ...operation.readContext,
    });
    operation.charge += page.charge;
    operation.work.examined += page.examinedCount;
    if (continuation !== undefined) operation.noteStep();
    this.stats.examined += page.examinedCount;
    // A backward scan reads the list of all documents, which is no index to a client.
    if (!this.stats.isBackward) this.#noteKeys(page.examinedKeys);
    return page;
  }

  /**
   * The engine's pages within the plan's partition; `scan` overrides the plan's filter. They may count rows
   * that they leave out, because those do not match.
   */
  async *pages(firstItems: number, scan: ScanOptions): AsyncIterable<ScanResult> {
    const { operation, collection, plan } = this;
    if (collection === undefined || plan === undefined) return;
    const request: ScanRequest = {
      path: collection.path,
      intendedContainerRid: collection.record.rid,
      filter: plan.filter,
      itemCountMax: firstItems,
      waitMsMax: operation.remainingMs,
      ...(plan.partitionKey && { partitionKey: plan.partitionKey }),
      ...operation.readContext,
      ...scan,
    };
    if (scan.continuation !== undefined && this.stopsAt({ kind: 'paths', request })) return;
    const nextSize = (size = firstItems): number => (size > 0 ? Math.min(size * 4, PAGE_ITEMS_MAX) : size);
    const scanner = scannerOf(operation);
    let wanted: Filter | undefined;
    // Most queries end with their first page, and the report of a slow one samples the rows of that page.
    const sifting = { scan: (next: ScanRequest) => scanner.scan(wanted ? { wanted, ...next } : next) };
    for await (const page of scanPages(sifting, request, { payer: operation, nextSize })) {
      operation.work.examined += page.examinedCount;
      if (page.continuation !== undefined) operation.noteStep();
      yield page;
      const { continuation } = page;
      if (
        continuation === undefined ||
        this.stopsAt({ kind: 'paths', request: { ...request, continuation } })
      )
        return;
      wanted ??= wantedMembers(this.options.filter, this.options.context.collation !== undefined);
      await operation.pause();
    }
  }

  async #rowsByKey(): Promise<readonly Buffer[]> {
    const { operation, collection, plan } = this;
    if (collection === undefined || plan?.key === undefined) return [];
    // Set `requestedAtMs` here so that the engine's copy of the request keeps its object shape, which V8 runs
    // faster.
    const requestedAtMs = operation.services.runtime.monotonicMs();
    const request = { path: collection.path, keys: [plan.key], requestedAtMs, ...operation.readContext };
    const { rows, charge } = await operation.reads.readMany(request);
    operation.transaction?.noteRead({ collection, key: plan.key });
    operation.charge += charge;
    operation.work.examined += rows.length;
    this.stats.examined += rows.length;
    this.#noteKeys(rows.length);
    return rows;
  }

  async *#rows(firstItems: number, scan: ScanOptions): AsyncIterable<readonly Buffer[]> {
    if (this.plan?.key !== undefined) return yield await this.#rowsByKey();
    for await (const page of this.pages(firstItems, scan)) {
      if (scan.order !== undefined && !page.isOrdered)
        throw new MongoError('QueryPlanKilled', 'The index of this query was dropped');
      this.#note(page);
      if (page.rows.length > SLICE_ITEMS) yield* this.#slices(page);
      else if (page.rows.length > 0) yield page.rows;
    }
  }

  #noteKeys(count: number): void {
    this.stats.examinedKeys += count;
    this.operation.work.examinedKeys += count;
  }

  #note({ examinedCount, examinedKeys, indexPaths, table }: ScanResult): void {
    this.stats.examined += examinedCount;
    this.stats.usesIndex ||= indexPaths.length > 0;
    if (indexPaths.length > 0 || table !== undefined) this.#noteKeys(examinedKeys);
    if (indexPaths.length > 0) for (const index of this.plan?.used ?? []) noteUse(this, index);
  }

  async *#slices({ rows }: Pick<ScanResult, 'rows'>): AsyncIterable<readonly Buffer[]> {
    for (let at = 0; at < rows.length; at += SLICE_ITEMS) {
      if (at > 0) await this.operation.pause();
      yield rows.slice(at, at + SLICE_ITEMS);
    }
  }

  /**
   * The documents of the matching rows. If dotted `paths` are given, the documents may lack all other paths.
   */
  async *#match(pages: AsyncIterable<readonly Buffer[]>, paths?: Iterable<string>): AsyncIterable<Doc[]> {
    const matcher = this.#rowMatcher(paths);
    for await (const rows of pages) {
      const isShort = rows.length <= PIECE_ITEMS.built;
      yield isShort ? this.#matching(rows, matcher, itself) : await this.#inPieces(rows, matcher, itself);
    }
  }

  async #inPieces<T>(rows: readonly Buffer[], matcher: RowMatcher, keep: Keep<T>): Promise<T[]> {
    const kept: T[] = [];
    for (let at = 0, length = PIECE_ITEMS.rejected / 2; at < rows.length;) {
      const piece = this.#matching(rows.slice(at, at + length), matcher, keep);
      const found: T[] = piece instanceof Promise ? await piece : piece;
      kept.push(...found);
      at += length;
      length = matcher.buildsWhole && 2 * found.length > length ? PIECE_ITEMS.built : PIECE_ITEMS.rejected;
      await this.operation.pause();
    }
    return kept;
  }

  #rowMatcher(paths?: Iterable<string>): RowMatcher {
    const { operation, options, plan, matcher } = this;
    // The entries of an index depend on fields that the filter does not name.
    if (plan?.confinesTo) return new RowMatcher(matcher, undefined, undefined);
    // A document that is read by its key nearly always matches.
    const tested = plan?.key ? undefined : filterFields(options.filter, []);
    let kept: Paths = tested && paths ? new Set(paths) : (this.neededFields ?? options.fields);
    // A search by distance tells documents apart by their keys, and a transaction notes each that it reads.
    if (kept && (matcher.near || (operation.transaction && !options.isOnlySent)))
      kept = new Set([...kept, '_id', this.collection?.shardKey ?? '_id']);
    // While a hinted index is being built, its fields order the documents.
    if (options.isOnlySent && plan?.hinted) kept = undefined;
    // Within exact bounds nearly every row matches, so one decoding serves the filter and the caller.
    if (tested && this.stats.access?.isExact)
      return new RowMatcher(matcher, undefined, kept && new Set([...kept, ...tested]));
    return new RowMatcher(matcher, tested, kept);
  }

  #matching<T>(rows: readonly Buffer[], matcher: RowMatcher, keep: Keep<T>): T[] | Promise<T[]> {
    const { operation, collection } = this;
    const kept: T[] = [];
    const take = (document: Doc, row: Buffer): void => {
      if (collection) operation.transaction?.noteRead({ collection, key: collection.keyOf(document) });
      operation.work.matchedBytes += row.length;
      kept.push(keep(this.options.isOnlySent ? withItem(document, row) : document, row));
      this.stats.matched++;
    };
    if (operation.services.slowLog?.costs) this.stats.sample ??= rows.slice(0, SAMPLED_ROWS);
    const bytesMax = rows.length > 1 ? LARGE_ROW_BYTES : LARGE_TEXT_BYTES;
    if (this.matcher.mayBeSlow || rows.some((row) => row.length > bytesMax))
      return matcher.matchSlowly(rows, operation.evaluator, take).then(() => kept);
    matcher.match(rows, take);
    return kept;
  }
}

/** All documents of a collection, in natural order. */
export function wholeCollection(operation: Operation, collection: Collection): Query {
  return new Query(operation, collection, { filter: new Map(), context: operation.contextFor(collection) });
}

/** The query of a command or write statement whose filter is in `filterField`. `isSent` is for `find`. */
export function queryOf(
  operation: Operation,
  filterField: string,
  statement: Fields = operation,
  isSent = false,
): Query {
  const collection = operation.services.catalog.findUnparked(operation.namespace);
  const filter = statement.document(filterField) ?? new Map();
  const shape = isSent && {
    filter,
    sort: statement.document('sort'),
    projection: statement.document('projection'),
  };
  const sent = shape ? sentOptions(operation, collection, shape) : undefined;
  return new Query(operation, collection, {
    filter,
    isOfCommand: true,
    context: operation.contextFor(collection, statement),
    hint: statement.value('hint'),
    min: statement.document('min'),
    max: statement.document('max'),
    fields: sent?.fields,
    isOnlySent: sent?.isOnlySent,
  });
}
