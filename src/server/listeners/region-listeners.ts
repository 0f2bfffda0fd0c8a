import { regionGone } from '../../account/index.ts';
import { createRefusal } from '../../api/sql/index.ts';
import type { HttpHandler, HttpListener, HttpRefusal, HttpResponse, Runtime } from '../../runtime/index.ts';

/** The request handlers behind a region's endpoint. */
export interface RegionHandlers {
  readonly handle: HttpHandler;
  readonly refuse: (status: HttpRefusal) => HttpResponse;
}

export interface RegionListenersOptions {
  readonly runtime: Runtime;
  /** The region's own port, 0 for any free one. */
  readonly portOf: (region: string) => number;
  readonly listen: (port: number, answering: RegionHandlers) => Promise<HttpListener>;
}

interface Endpoint {
  region: string;
  readonly listener: HttpListener;
  readonly wanted: number;
  answering: RegionHandlers;
  isRetired: boolean;
}

/**
 * The listeners of regions that are added and removed at run time. A removed region's listener stays open and
 * rejects requests, until another region takes over its port.
 */
export class RegionListeners {
  readonly #options: RegionListenersOptions;
  readonly #endpoints: Endpoint[] = [];

  constructor(options: RegionListenersOptions) {
    this.#options = options;
  }

  /** Opens a listener for the region, or reuses the one on its port. */
  async open(region: string, answering: RegionHandlers): Promise<void> {
    const wanted = this.#options.portOf(region);
    // A fixed port goes with the region's place, which may be another when a removed region returns.
    const former = this.#endpoints.find(
      (one) => one.wanted === wanted && (wanted !== 0 || one.region === region),
    );
    if (former !== undefined) {
      former.region = region;
      former.answering = answering;
      former.isRetired = false;
      return;
    }
    let endpoint: Endpoint | undefined;
    const listener = await this.#options.listen(wanted, {
      handle: (request) => (endpoint?.answering ?? answering).handle(request),
      refuse: (status) => (endpoint?.answering ?? answering).refuse(status),
    });
    endpoint = { region, listener, wanted, answering, isRetired: false };
    this.#endpoints.push(endpoint);
  }

  retire(region: string): void {
    const endpoint = this.#endpoints.find((one) => one.region === region && !one.isRetired);
    if (endpoint === undefined) return;
    const handle = createRefusal(this.#options.runtime, regionGone(region));
    endpoint.answering = { handle, refuse: endpoint.answering.refuse };
    endpoint.isRetired = true;
  }

  /** The ports of the regions that have not been removed. */
  ports(): { readonly name: string; readonly port: number }[] {
    const present = this.#endpoints.filter(({ isRetired }) => !isRetired);
    return present.map(({ region, listener }) => ({ name: region, port: listener.port }));
  }
}
