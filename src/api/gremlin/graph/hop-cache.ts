/**
 * Keeps the parsed neighbours of vertices between requests, so that a repeated hop such as `out()` needs no
 * index scan. All entries of a graph belong to one *version* of its container. Any write changes the version,
 * and so invalidates them all.
 *
 * The version is the log positions of the container's open partitions. A request reads it through the engine,
 * so leases, commits and routing apply as to any read. It reads it again after the store, before it uses or
 * fills the cache, and goes on without the cache if it has changed. So no traversal sees an older state after
 * a newer one. There is no version while a write is in flight, while items can expire, or at
 * BoundedStaleness, where another region may serve a single read.
 *
 * So replication, rollbacks, splits and moves need no code for the cache. Evicting single lists instead would
 * need the old and the new version of every changed item on each node that serves Gremlin.
 */
import { Edge, type Element, type Vertex } from '../language/values.ts';
import { LIMITS } from '../limits.ts';
import type { MemoryPool } from '../traversal/budget.ts';

/** Estimates of heap use: for a parsed item per byte of its JSON, and for the objects around it. */
const BYTES_PER_TEXT_BYTE = 2;
const ELEMENT_BYTES = 400;
const ENTRY_BYTES = 150;
const REFERENCE_BYTES = 8;

/** The results of one kind of read, such as `out('knows')`, by the key of the vertex where it starts. */
export type Lists = ReadonlyMap<string, readonly Element[]>;

/**
 * The cached hops of one version of a graph. Requests share its elements, so only read-only ones may use it.
 */
export class CachedGraph {
  readonly version: string;
  bytes = 0;
  #isEvicted = false;
  readonly #lists = new Map<string, Map<string, readonly Element[]>>();
  /** One object for each vertex, however many lists contain it. */
  readonly #vertices = new Map<string, Vertex>();
  readonly #onGrown: (bytes: number) => void;

  constructor(version: string, onGrown: (bytes: number) => void) {
    this.version = version;
    this.#onGrown = onGrown;
  }

  lists(read: string): Lists | undefined {
    return this.#lists.get(read);
  }

  put(read: string, key: string, elements: readonly Element[]): void {
    if (this.#isEvicted || this.#lists.get(read)?.has(key)) return;
    const before = this.bytes;
    let lists = this.#lists.get(read);
    if (lists === undefined) {
      lists = new Map();
      this.#lists.set(read, lists);
      this.bytes += ELEMENT_BYTES + 2 * read.length;
    }
    const shared = elements.map((element) => this.#shared(element));
    lists.set(key, shared);
    this.bytes += ENTRY_BYTES + 2 * key.length + REFERENCE_BYTES * elements.length;
    this.#onGrown(this.bytes - before);
  }

  /** Empties the graph for good. Requests that still hold it get only misses. */
  evict(): void {
    this.#isEvicted = true;
    for (const lists of this.#lists.values()) lists.clear();
    this.#lists.clear();
    this.#vertices.clear();
  }

  #shared(element: Element): Element {
    const known = element instanceof Edge ? undefined : this.#vertices.get(element.key);
    if (known !== undefined) return known;
    this.bytes += ELEMENT_BYTES + BYTES_PER_TEXT_BYTE * element.bytes;
    if (!(element instanceof Edge)) {
      this.#vertices.set(element.key, element as Vertex);
      return element;
    }
    const [outV, inV] = [this.#shared(element.outV), this.#shared(element.inV)] as [Vertex, Vertex];
    const edge = new Edge(element.item, element.partitionKey, outV, inV);
    edge.bytes = element.bytes;
    return edge;
  }
}

/** The cached graphs of a region. They share a memory pool with running traversals, which can evict them. */
export class HopCache {
  /** By the container's rid, least recently used first. */
  readonly #graphs = new Map<string, CachedGraph>();
  readonly #pool: MemoryPool;
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(pool: MemoryPool, bytesMax: number = LIMITS.cacheBytes) {
    this.#pool = pool;
    this.#bytesMax = bytesMax;
    pool.reclaim = () => this.#evictWhile(() => true);
  }

  /** The cached graph for this version of the container. Evicts the graph of any other version. */
  open(containerRid: string, version: string): CachedGraph {
    const known = this.#graphs.get(containerRid);
    if (known?.version === version) {
      this.#graphs.delete(containerRid);
      this.#graphs.set(containerRid, known);
      return known;
    }
    if (known !== undefined) this.#evict(containerRid, known);
    const graph = new CachedGraph(version, (bytes) => this.#grow(bytes));
    this.#graphs.set(containerRid, graph);
    graph.bytes = ELEMENT_BYTES + 2 * version.length;
    this.#grow(graph.bytes);
    return graph;
  }

  #grow(bytes: number): void {
    this.#bytes += bytes;
    this.#pool.bytes += bytes;
    this.#evictWhile(() => this.#bytes > this.#bytesMax || this.#pool.bytes > LIMITS.regionBytes);
  }

  #evictWhile(isFull: () => boolean): void {
    for (const [containerRid, graph] of this.#graphs) {
      if (!isFull()) return;
      this.#evict(containerRid, graph);
    }
  }

  #evict(containerRid: string, graph: CachedGraph): void {
    this.#graphs.delete(containerRid);
    this.#bytes -= graph.bytes;
    this.#pool.bytes -= graph.bytes;
    graph.evict();
  }
}
