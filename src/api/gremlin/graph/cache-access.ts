/**
 * How one request uses the hop cache. After a read of the store, the cache may be behind what the request has
 * seen. So the request brings it up to date before it takes or adds a list, and never sees an older state
 * after a newer one.
 */

import type { JsonObject } from '../../../base/index.ts';
import type { ReadManyRequest, ReadManyResult } from '../../../engine/index.ts';
import type { Element } from '../language/values.ts';
import type { CachedGraph, CachedList } from './cached-graph.ts';
import type { HopCache } from './hop-cache.ts';
import type { KnownElements } from './known-elements.ts';
import type { Layout } from './layout.ts';

interface AccessOptions {
  readonly cache: HopCache;
  readonly containerRid: string;
  readonly layout: Layout;
  readonly known: KnownElements;
  readVersions(request: Pick<ReadManyRequest, 'version' | 'knownCounts'>): Promise<ReadManyResult>;
}

export class CacheAccess {
  readonly #options: AccessOptions;
  #graph: CachedGraph | undefined;
  /** The graph's clock when the request began to use it, and when it last forgot changed elements. */
  #startedAt = 0;
  #checkedAt = 0;
  #isCurrent = false;
  #isOff = false;
  /** The ids of hidden edges and of their ends. A vertex that is in no list may make such an edge visible. */
  #doubtfulIds: Set<string> | undefined;

  constructor(options: AccessOptions) {
    this.#options = options;
  }

  /** Call it after each read of the store. */
  noteRead(): void {
    this.#isCurrent = false;
  }

  /** Call it for an edge that lacks one of its vertices. */
  noteHidden({ id, _vertexId, _sink }: JsonObject): void {
    this.#doubtfulIds ??= new Set();
    for (const one of [id, _vertexId, _sink]) this.#doubtfulIds.add(String(one));
  }

  /** Await it before `get` and `put`, and before the reads whose result is put. */
  catchUp(): Promise<void> | undefined {
    return this.#isOff || this.#isCurrent ? undefined : this.#advance();
  }

  async #advance(): Promise<void> {
    const { cache, containerRid, layout, known, readVersions } = this.#options;
    const earlier = this.#graph;
    const knownCounts = cache.countsOf(containerRid);
    const { versions } = await readVersions({ version: earlier ? 'repeated' : 'first', knownCounts });
    const graph = versions && cache.open(containerRid, versions, layout);
    this.#isCurrent = true;
    this.#isOff = graph === undefined || graph !== (earlier ?? graph);
    this.#graph = this.#isOff ? undefined : graph;
    if (graph === undefined || earlier !== undefined) return;
    // The elements read so far may be older than the graph, and must not enter it.
    known.clear();
    this.#startedAt = graph.clock;
    this.#checkedAt = graph.clock;
  }

  get(read: string, key: string): readonly Element[] | undefined {
    const graph = this.#graph;
    if (graph !== undefined && graph.clock > this.#checkedAt) {
      this.#options.known.discard(({ id }) => graph.hasChanged(id, this.#checkedAt));
      this.#checkedAt = graph.clock;
    }
    return graph?.get(read, key);
  }

  put(read: string, key: string, list: CachedList): void {
    const isDoubtful = this.#doubtfulIds?.has(list.id);
    this.#graph?.put(read, key, isDoubtful ? { ...list, dependsOn: 'graph' } : list, this.#startedAt);
  }
}
