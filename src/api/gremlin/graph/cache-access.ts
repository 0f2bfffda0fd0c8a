/**
 * How one request uses the hop cache. It must not mix cached results with store reads of another version of
 * the container: it could see an older state after a newer one, or cache newer data under an older version.
 * So it checks the version again after reading the store, and stops using the cache once the version has
 * changed.
 */
import type { ReadManyResult } from '../../../engine/index.ts';
import type { CachedGraph, HopCache } from './hop-cache.ts';

export class CacheAccess {
  readonly #cache: HopCache;
  readonly #readVersion: (isRepeated: boolean) => Promise<ReadManyResult>;
  #graph: CachedGraph | undefined;
  #isConfirmed = false;
  #isOff = false;

  constructor(cache: HopCache, readVersion: (isRepeated: boolean) => Promise<ReadManyResult>) {
    this.#cache = cache;
    this.#readVersion = readVersion;
  }

  /** Call it after each read of the store, which may have returned data of a later version. */
  noteRead(): void {
    this.#isConfirmed = false;
  }

  /**
   * The cached graph, or undefined if the container has no version or has changed since the first call. If a
   * graph is returned, all that the request has read since the first call is of its version, and may be
   * cached.
   */
  graph(): CachedGraph | undefined | Promise<CachedGraph | undefined> {
    if (this.#isOff) return undefined;
    return this.#isConfirmed ? this.#graph : this.#confirm();
  }

  async #confirm(): Promise<CachedGraph | undefined> {
    const { containerRid, version } = await this.#readVersion(this.#graph !== undefined);
    this.#isOff ||= version === undefined || version !== (this.#graph?.version ?? version);
    if (version === undefined || this.#isOff) return undefined;
    this.#graph = this.#cache.open(containerRid, version);
    this.#isConfirmed = true;
    return this.#graph;
  }
}
