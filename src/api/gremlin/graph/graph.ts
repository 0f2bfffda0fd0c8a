/**
 * One request's view of a graph. It finds vertices and edges by key or through the index, reads them in
 * batches, and counts the charge. Each edge is an item of its own (see `layout.ts`), and is returned only if
 * both of its vertices still exist.
 */

import { type JsonObject, parseWithLongs } from '../../../base/index.ts';
import {
  type ContainerPath,
  type Engine,
  type EngineItems,
  mapScanPage,
  type ScanRequest,
  type ScanResult,
} from '../../../engine/index.ts';
import { type Filter, type PartitionKey, samePartitionKey } from '../../../resource/index.ts';
import { type RequestSteps, scanPages } from '../../protocol/index.ts';
import { fail } from '../errors.ts';
import { Predicate } from '../language/predicate.ts';
import { Edge, type Element, Vertex } from '../language/values.ts';
import type { Budget } from '../traversal/budget.ts';
import { GROWTH } from '../traversal/demand.ts';
import { CacheAccess } from './cache-access.ts';
import {
  type Condition,
  farEndAmong,
  filtersOf,
  isLoose,
  namesIn,
  pinnedPartitions,
  pinnedValues,
} from './conditions.ts';
import { EarlyLookups } from './early-lookups.ts';
import { type EdgeSource, edgesOfRows, READ_ITEMS } from './edge-ends.ts';
import type { HopCache } from './hop-cache.ts';
import { KnownElements } from './known-elements.ts';
import { type ItemKey, Layout } from './layout.ts';
import { fieldExtractor, partialElement } from './partial-elements.ts';
import { ReadSet } from './read-set.ts';
import type { ScanScheduler } from './scan-scheduler.ts';

const PAGE_ITEMS = 1_000;
/** A hop reads this many edges, and a few more for each vertex, before it searches for its `FarEnds`. */
const PROBED_EDGES = { base: 64, perVertex: 8 };
const FILTERS_KEPT = 8;
const IS_EDGE: Filter = { kind: 'equals', path: ['_isEdge'], value: true };
const IS_VERTEX: Filter = { kind: 'missing', path: ['_isEdge'] };

export type Direction = 'out' | 'in';

/**
 * Conditions that the caller will test on the far vertices of some edges. If the edges prove many and such
 * vertices few, the scan goes on with only the edges that lead to those, and sets `isNarrowed`.
 */
export interface FarEnds {
  readonly conditions: readonly Condition[];
  isNarrowed: boolean;
}

/** One engine read, as `executionProfile()` reports it. */
export interface StoreOperation {
  readonly count: number;
  readonly size: number;
  readonly time: number;
  readonly isCrossPartition: boolean;
}

export class Graph {
  readonly layout: Layout;
  readonly items: EngineItems;
  /** Shared by the whole request, which has one `Graph` for each of its statements. */
  readonly steps: RequestSteps;
  readonly path: ContainerPath;
  readonly known: KnownElements;
  /** The conditions of a `PartitionStrategy`, which every visible element meets. */
  readonly scope: Condition[] = [];
  /** What the traversal has read, to detect write conflicts. Empty unless `trackReads` was called. */
  readonly reads = new ReadSet();
  /** Request units so far. */
  charge = 0;
  /** The items that scans have loaded without a filter, or in vain. */
  scanned = 0;
  /** For the log of slow operations: the number of items loaded, and the filters of the first scans. */
  examined = 0;
  readonly filters: Filter[] = [];
  /** The cache of neighbours that requests share. Undefined unless `useCache` has switched it on. */
  hops: CacheAccess | undefined;
  onRead: ((operation: StoreOperation) => void) | undefined;
  readonly #resources: Engine['resources'];
  readonly #budget: Budget;
  readonly #scans: ScanScheduler;
  readonly #early: EarlyLookups;

  constructor(
    engine: Engine,
    path: ContainerPath,
    budget: Budget,
    scans: ScanScheduler,
    steps: RequestSteps,
  ) {
    this.steps = steps;
    this.#scans = scans;
    this.layout = new Layout(engine.resources.containerOf(path).definition.partitionKey);
    this.items = engine.items;
    this.#resources = engine.resources;
    this.path = path;
    this.#budget = budget;
    this.known = new KnownElements(budget);
    this.#early = new EarlyLookups(scans, path);
  }

  /**
   * Switches the hop cache on. The request must not write. A `PartitionStrategy` or `ProjectionStrategy`
   * changes what a hop returns, so either keeps the cache off.
   */
  useCache(cache: HopCache): void {
    if (this.scope.length > 0 || this.layout.systemProperties.size > 0) return;
    const { layout, known, path } = this;
    this.hops = new CacheAccess({
      cache,
      containerRid: this.#resources.containerOf(path).rid,
      layout,
      known,
      readVersions: async ({ version, knownCounts }) => {
        const result = await this.steps.read(() =>
          this.items.readMany({ path, keys: [], version, knownCounts }),
        );
        this.charge += result.charge;
        return result;
      },
    });
  }

  trackReads(): void {
    this.layout.onRead = (element, names) => {
      if (names.length === 0 || !names.every((name) => this.layout.keyNames.includes(name)))
        this.reads.addProperties(element, names);
    };
  }

  get #tracksReads(): boolean {
    return this.layout.onRead !== undefined;
  }

  /** Pages of the vertices or edges that meet the conditions. `wanted` sizes the first page. */
  async *find(isEdge: boolean, own: readonly Condition[], wanted = PAGE_ITEMS): AsyncGenerator<Element[]> {
    const conditions = [...own, ...this.scope];
    const partitions = pinnedPartitions(conditions, this.layout);
    const ids = pinnedValues(conditions, 'id');
    if (ids && partitions && ids.length * partitions.length <= PAGE_ITEMS) {
      const keys = ids.flatMap((id) => partitions.map((partitionKey) => ({ id: String(id), partitionKey })));
      yield (await this.read(isEdge, keys)).filter((element) => this.meets(element, own));
      return;
    }
    const found = ids?.length === 1 && (await this.findById(isEdge, String(ids[0])));
    if (found) {
      yield found.filter((element) => this.meets(element, own));
      return;
    }
    const terms = filtersOf(conditions, isEdge);
    if (ids === undefined) terms.push(isEdge ? IS_EDGE : IS_VERTEX);
    const pages = this.#scan(terms, partitions?.length === 1 ? partitions[0] : undefined, wanted);
    yield* this.#matches(isEdge, pages, own, () => true);
  }

  /**
   * Announces that the traversal will look up `id`, so that its first `findById` can fetch it in the same
   * scan.
   */
  expectId(id: string): void {
    // Not with the hop cache: the scan could run before the version is read under which its result is cached.
    if (this.hops === undefined) this.#early.expect(id);
  }

  /**
   * The elements with this id, in any partition. Undefined if the result is too large for a shared scan.
   * `mayBeEarly`: the request has not written, so the result of a scan that began earlier is still good.
   */
  async findById(isEdge: boolean, id: string, mayBeEarly = false): Promise<Element[] | undefined> {
    const startMs = this.#budget.elapsedMs;
    const early = this.#early.take(id, mayBeEarly);
    const found = await (early ?? this.steps.read(() => this.#scans.findById(this.path, id)));
    if (found === undefined) return undefined;
    await this.#account(found, startMs, true);
    return this.#elements(isEdge, found.rows);
  }

  /**
   * Yields the elements of an index search that meet its conditions. The traversal also relies on no other
   * element meeting them. So a completed search with at most a page of results is added to the read set,
   * which then detects phantoms: elements that have come to match since.
   */
  async *#matches(
    isEdge: boolean,
    pages: AsyncIterable<ScanResult> | Iterable<ScanResult>,
    conditions: readonly Condition[],
    isCandidate: (element: Element) => boolean,
  ): AsyncGenerator<Element[]> {
    let isTracked = this.#tracksReads && namesIn(conditions).some((name) => !this.layout.isFixed(name));
    const returned = new Set<string>();
    for await (const { rows } of pages) {
      const elements = await this.#elements(isEdge, this.#screened(isEdge, rows, conditions));
      isTracked &&= returned.size + elements.length <= PAGE_ITEMS;
      if (isTracked) for (const { key } of elements) returned.add(key);
      yield elements.filter((element) => this.meets(element, conditions));
    }
    if (!isTracked) return;
    this.reads.addSearch((element, current) => {
      if (element instanceof Edge !== isEdge || returned.has(element.key)) return false;
      const version =
        element instanceof Edge
          ? new Edge(current, element.partitionKey, element.outV, element.inV)
          : new Vertex(current, element.partitionKey);
      return this.meets(version, conditions) && isCandidate(element);
    });
  }

  /**
   * Tests conditions on a few decoded fields, so that rows which only passed a loose filter are never parsed.
   */
  #screened(isEdge: boolean, rows: readonly Buffer[], own: readonly Condition[]): readonly Buffer[] {
    // The read set needs every tested element. And the request's own writes may have made an element match.
    if (this.#tracksReads || this.known.keepsIdentity) return rows;
    const conditions = [...this.scope, ...own];
    if (!conditions.some((condition) => isLoose(condition, isEdge))) return rows;
    const fields = fieldExtractor(namesIn(conditions));
    fields.expect(rows);
    return rows.filter((row) => {
      const element = partialElement(isEdge, fields.read(row));
      return element !== undefined && this.meets(element, conditions);
    });
  }

  /**
   * Like `find` for vertices, for a caller that consumes all of them and reads only the fields `names`. The
   * results may lack other fields, ids and keys. The index alone can supply labels and plain fields. For
   * vertex properties the items are loaded, because the index does not show how many values a property has.
   */
  async *findCovered(own: readonly Condition[], names: readonly string[]): AsyncGenerator<Element[]> {
    const conditions = [...own, ...this.scope];
    if (this.#tracksReads || pinnedValues(conditions, 'id')) return yield* this.find(false, own);
    const fields = new Set(['_isEdge', ...names, ...namesIn(conditions)]);
    const columns = { paths: [...fields].map((name) => [name]) };
    const partitions = pinnedPartitions(conditions, this.layout);
    const partitionKey = partitions?.length === 1 ? partitions[0] : undefined;
    const convert = (item: JsonObject) => {
      const vertex = partialElement(false, item);
      return vertex !== undefined && this.meets(vertex, conditions) ? vertex : null;
    };
    const terms = [...filtersOf(conditions, false), IS_VERTEX];
    const extractor = fieldExtractor(fields);
    for await (const page of this.#scan(terms, partitionKey, PAGE_ITEMS, { columns })) {
      extractor.expect(page.rows);
      if (page.table !== undefined) yield* mapScanPage(page, convert, parseWithLongs);
      else if (this.known.keepsIdentity)
        yield (await this.#elements(false, page.rows)).filter((vertex) => this.meets(vertex, own));
      else yield page.rows.map((row) => convert(extractor.read(row))).filter((vertex) => vertex !== null);
    }
  }

  /** Counts in the index, without loading items. */
  async countVertices(): Promise<number> {
    let total = 0;
    for await (const { count } of this.#scan([IS_VERTEX], undefined, -1, { countOnly: true })) total += count;
    return total;
  }

  async read(isEdge: boolean, keys: readonly ItemKey[]): Promise<Element[]> {
    const found: Element[] = [];
    const holding = this.#budget.holding();
    for (let at = 0; at < keys.length; at += READ_ITEMS) {
      const { rows, bytes } = await this.#readRows(keys.slice(at, at + READ_ITEMS));
      holding.grow(bytes);
      found.push(...(await this.#elements(isEdge, rows)));
    }
    holding.release();
    return found;
  }

  async #readRows(keys: readonly ItemKey[]): Promise<{ rows: readonly Buffer[]; bytes: number }> {
    const startMs = this.#budget.elapsedMs;
    const result = await this.steps.read(() => this.items.readMany({ path: this.path, keys }));
    return { rows: result.rows, bytes: await this.#account(result, startMs, false) };
  }

  /** Pages of the edges of `vertices`; may include edges of vertices with the same id in other partitions. */
  edgesOf(
    vertices: readonly Vertex[],
    direction: Direction,
    conditions: readonly Condition[],
    wanted?: number,
    far?: FarEnds,
  ): AsyncGenerator<Edge[]> {
    const isAdjacent = (edge: Element): boolean =>
      vertices.some(({ key }) => key === (edge as Edge)[direction === 'out' ? 'outV' : 'inV'].key);
    const pages = this.edgeRows(vertices, direction, conditions, wanted, far);
    return this.#matches(true, pages, conditions, isAdjacent) as AsyncGenerator<Edge[]>;
  }

  /** Like `edgesOf`, but yields the stored items, including edges whose vertex no longer exists. */
  edgeRows(
    vertices: readonly Vertex[],
    direction: Direction,
    conditions: readonly Condition[],
    wanted = PAGE_ITEMS,
    far?: FarEnds,
  ): AsyncGenerator<ScanResult> {
    const values = [...new Set(vertices.map(({ id }) => id))];
    const key = vertices[0]?.partitionKey ?? [];
    const isLocal =
      direction === 'out' &&
      this.layout.isColocated &&
      vertices.every(({ partitionKey }) => samePartitionKey(partitionKey, key));
    const adjacent: Filter = { kind: 'in', path: [direction === 'out' ? '_vertexId' : '_sink'], values };
    const terms = [adjacent, ...filtersOf(conditions, true)];
    const partitionKey = isLocal ? key : undefined;
    if (far === undefined) return this.#scan(terms, partitionKey, wanted);
    const probed = PROBED_EDGES.base + PROBED_EDGES.perVertex * vertices.length;
    const pages = this.#scan(terms, partitionKey, Math.min(wanted, probed));
    return this.#narrowed(pages, far, probed, (ids, continuation) => {
      const toIds = filtersOf([farEndAmong(direction, ids)], true);
      return this.#scan([...terms, ...toIds], partitionKey, wanted, { continuation });
    });
  }

  /** No search for far ends loads more vertices than the edges that `pages` has given until then. */
  async *#narrowed(
    pages: AsyncIterable<ScanResult>,
    far: FarEnds,
    probed: number,
    continueTo: (ids: string[], continuation: string) => AsyncIterable<ScanResult>,
  ): AsyncGenerator<ScanResult> {
    let [count, nextSearch] = [0, probed];
    for await (const page of pages) {
      yield page;
      count += page.count;
      if (page.continuation === undefined || count < nextSearch) continue;
      nextSearch = count < PAGE_ITEMS ? PAGE_ITEMS : Infinity;
      const ids = await this.#fewIds(far.conditions, Math.min(count, PAGE_ITEMS));
      if (ids === undefined) continue;
      far.isNarrowed = true;
      if (ids.length > 0) yield* continueTo(ids, page.continuation);
      return;
    }
  }

  /** The ids of all vertices that may meet the conditions. Undefined unless an index finds few enough. */
  async #fewIds(conditions: readonly Condition[], countMax: number): Promise<string[] | undefined> {
    const terms = [...filtersOf(conditions, false), IS_VERTEX];
    if (this.#resources.missingIndexes(this.path, { kind: 'and', terms }).paths.length > 0) return undefined;
    const page: ScanResult = (await this.#scan(terms, undefined, countMax).next()).value;
    if (page.continuation !== undefined) return undefined;
    const ids: string[] = [];
    for await (const vertices of this.#matches(false, [page], conditions, () => true))
      ids.push(...vertices.map(({ id }) => id));
    return ids;
  }

  /** Looks an element up by id alone. Refuses an id that several partitions have. */
  async findOne(isEdge: boolean, id: string): Promise<Element | undefined> {
    const found: Element[] = [];
    for await (const page of this.find(isEdge, [{ name: 'id', predicate: new Predicate('eq', id) }])) {
      if (found.push(...page) > 1)
        fail(
          'runtime',
          `Several partitions have the id '${id}': select the element by id and partition key.`,
        );
    }
    return found[0];
  }

  meets(element: Element, conditions: readonly Condition[]): boolean {
    return conditions.every(({ name, predicate, isField, anyOf }) => {
      if (anyOf !== undefined) return anyOf.some((all) => this.meets(element, all));
      const values = isField ? [String(element.item[name])] : this.layout.values(element, name);
      return values.some((value) => predicate?.test(value) ?? true);
    });
  }

  async *#scan(
    terms: Filter[],
    partitionKey: PartitionKey | undefined,
    wanted: number,
    options: Pick<ScanRequest, 'countOnly' | 'columns' | 'continuation'> = {},
  ): AsyncGenerator<ScanResult> {
    const request: ScanRequest = {
      path: this.path,
      filter: { kind: 'and', terms },
      itemCountMax: Math.min(wanted, PAGE_ITEMS),
      ...options,
      ...(partitionKey && { partitionKey }),
    };
    if (this.filters.length < FILTERS_KEPT) this.filters.push({ kind: 'and', terms });
    const isOfAll =
      partitionKey === undefined && terms.every((term) => 'path' in term && term.path[0] === '_isEdge');
    const nextSize = (size = wanted): number =>
      options.countOnly ? wanted : Math.min(GROWTH * size, PAGE_ITEMS);
    let startMs = this.#budget.elapsedMs;
    const scan = (one: ScanRequest) => this.steps.read(() => this.#scans.scan(one));
    for await (const page of scanPages({ scan }, request, { nextSize })) {
      this.scanned += Math.max(0, page.examinedCount - (isOfAll ? 0 : page.count));
      await this.#account(page, startMs, partitionKey === undefined);
      yield page;
      startMs = this.#budget.elapsedMs;
    }
  }

  async #account(
    {
      rows,
      charge,
      examinedCount,
    }: Pick<ScanResult, 'rows' | 'charge'> & { readonly examinedCount?: number },
    startMs: number,
    isCrossPartition: boolean,
  ): Promise<number> {
    const size = rows.reduce((sum, row) => sum + row.length, 0);
    this.hops?.noteRead();
    this.charge += charge;
    this.examined += examinedCount ?? rows.length;
    this.onRead?.({ count: rows.length, size, time: this.#budget.elapsedMs - startMs, isCrossPartition });
    await this.#budget.spend(size + 10_000);
    return size;
  }

  #elements(isEdge: boolean, rows: readonly Buffer[]): Element[] | Promise<Element[]> {
    if (isEdge) {
      const graph: EdgeSource = {
        layout: this.layout,
        known: this.known,
        readVertices: (keys) => this.read(false, keys),
        readRows: (keys) => this.#readRows(keys),
        isVisible: (edge) => this.meets(edge, this.scope),
        onHidden: (item) => this.hops?.noteHidden(item),
      };
      return edgesOfRows(graph, rows);
    }
    const vertices: Vertex[] = [];
    for (const row of rows) {
      const item = parseWithLongs(row.toString()) as JsonObject;
      if (item._isEdge !== undefined) continue;
      const vertex = new Vertex(item, this.layout.partitionKeyOf(item));
      if (this.meets(vertex, this.scope)) vertices.push(this.known.remember(vertex, row.length));
    }
    return vertices;
  }
}
