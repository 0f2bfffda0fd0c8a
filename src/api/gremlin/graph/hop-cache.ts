/**
 * Keeps the parsed neighbours of vertices between requests, so that a repeated hop such as `out()` needs no
 * index scan.
 *
 * Before a request uses the cache, it asks the engine for the items that have changed since the graph's
 * versions. That is a read like any other, so leases, commits and routing apply, and it covers the writes of
 * all APIs, nodes and regions. If a partition cannot list the changes, as after a split, a rollback or a bulk
 * load, the graph's cache starts empty. There are no versions while items can expire, or at
 * BoundedStaleness, where another region may serve a single read.
 */
import type { PartitionVersion } from '../../../engine/index.ts';
import { LIMITS } from '../limits.ts';
import type { MemoryPool } from '../traversal/budget.ts';
import { CachedGraph } from './cached-graph.ts';
import type { Layout } from './layout.ts';

/** The estimated heap use of an empty graph, for each partition. */
const VERSION_BYTES = 400;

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

  countsOf(containerRid: string): CachedGraph['counts'] | undefined {
    return this.#graphs.get(containerRid)?.counts;
  }

  /** The cached graph, at these versions or later ones. */
  open(containerRid: string, versions: readonly PartitionVersion[], layout: Layout): CachedGraph {
    const known = this.#graphs.get(containerRid);
    if (known !== undefined) {
      this.#graphs.delete(containerRid);
      this.#graphs.set(containerRid, known);
      if (known.advance(versions, layout)) return known;
      this.#evict(containerRid, known);
    }
    const graph = new CachedGraph(versions, (bytes) => this.#grow(bytes));
    this.#graphs.set(containerRid, graph);
    graph.bytes = VERSION_BYTES * versions.length;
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
