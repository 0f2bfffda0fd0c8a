import { type Directory, findRegion, isGone, regionGone } from '../../account/index.ts';
import { createRefusal, createRegionDownRefusal, unservedSql } from '../../api/sql/index.ts';
import { type ApiListeners, type ApiListenOptions, listenApis } from '../../deployment/index.ts';
import { RequestCounter } from '../../monitor/index.ts';
import type { HttpHandler, HttpListener, Runtime } from '../../runtime/index.ts';

export interface FallbackListenersOptions {
  readonly runtime: Runtime;
  readonly directory: Directory;
  /** The region's SQL port; undefined once it has been removed. */
  readonly portOf: (region: string) => number | undefined;
  /** Opens a listener of the SQL API. */
  readonly listenAt: (port: number, handle: HttpHandler) => Promise<HttpListener>;
}

/**
 * Refuses and counts the clients of regions that have no process. Official clients look for another region
 * when a response tells them to, not when a port is closed.
 */
export class FallbackListeners {
  readonly #options: FallbackListenersOptions;
  /** Both by the region's SQL port, which another region can take over. */
  readonly #sql = new Map<number, HttpListener>();
  readonly #apis = new Map<number, ApiListeners>();
  readonly #unserved = new Map<string, RequestCounter>();
  #isClosed = false;

  constructor(options: FallbackListenersOptions) {
    this.#options = options;
  }

  unservedOf(region: string): RequestCounter {
    const unserved = this.#unserved.get(region) ?? new RequestCounter(this.#options.runtime);
    this.#unserved.set(region, unserved);
    return unserved;
  }

  /** Takes the region's ports. Only the SQL port stays open for a region that has left the account. */
  async open(region: string, port: number, apis: ApiListenOptions): Promise<void> {
    const { directory, listenAt } = this.#options;
    if (!this.#sql.has(port)) this.#sql.set(port, await listenAt(port, this.#refusalOf(region, port)));
    if (findRegion(directory.state, region) === undefined) await this.#releaseApis(port);
    else if (!this.#apis.has(port)) {
      const unserved = this.unservedOf(region);
      this.#apis.set(
        port,
        await listenApis(apis, () => undefined, { onUnserved: (request) => unserved.count(request) }),
      );
    }
    if (this.#isClosed) await this.release(port);
  }

  /** Frees the ports for a region's process. */
  async release(port: number): Promise<void> {
    await this.#releaseApis(port);
    await this.#sql.get(port)?.close();
    this.#sql.delete(port);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#sql.keys()].map((port) => this.release(port)));
  }

  async #releaseApis(port: number): Promise<void> {
    await this.#apis.get(port)?.close();
    this.#apis.delete(port);
  }

  #refusalOf(region: string, port: number): HttpHandler {
    const { runtime, directory, portOf } = this.#options;
    const gone = createRefusal(runtime, regionGone(region));
    const down = createRegionDownRefusal(
      runtime,
      `The region '${region}' is not running.`,
      () => directory.state.regions.length > 1,
    );
    return (request) => {
      // The region may be taken offline, or out of the account, while it is down, and return on another port.
      if (isGone(directory.state, region) || portOf(region) !== port) return gone(request);
      this.unservedOf(region).count(unservedSql(request));
      return down(request);
    };
  }
}
