/** How one request uses the hop cache without ever reading an older state after a newer one. */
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

  /** The request has read the store, which may have shown it a later version. */
  noteRead(): void {
    this.#isConfirmed = false;
  }

  /**
   * The cached graph, if the container has kept its version since the first call. All that the request has
   * read since then is of that version, and may be put into it.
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
