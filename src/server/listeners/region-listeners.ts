import { regionGone } from '../../account/index.ts';
import { createRefusal } from '../../api/sql/index.ts';
import type { HttpHandler, HttpListener, HttpRefusal, HttpResponse, Runtime } from '../../runtime/index.ts';

/** How a region answers at its endpoint. */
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
 * The endpoints of regions that come and go. One stays when its region is gone, and turns clients away until
 * another region takes its port.
 */
export class RegionListeners {
  readonly #options: RegionListenersOptions;
  readonly #endpoints: Endpoint[] = [];

  constructor(options: RegionListenersOptions) {
    this.#options = options;
  }

  /** Nothing when the region has its endpoint already. */
  async open(region: string, answering: RegionHandlers): Promise<void> {
    const own = this.#endpoints.find((endpoint) => endpoint.region === region);
    if (own !== undefined) {
      own.answering = answering;
      own.isRetired = false;
      return;
    }
    const wanted = this.#options.portOf(region);
    const former = this.#endpoints.find((one) => one.isRetired && wanted !== 0 && one.wanted === wanted);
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
    const endpoint = this.#endpoints.find((one) => one.region === region);
    if (endpoint === undefined) return;
    const handle = createRefusal(this.#options.runtime, regionGone(region));
    endpoint.answering = { handle, refuse: endpoint.answering.refuse };
    endpoint.isRetired = true;
  }

  /** Where the regions that there are listen. */
  ports(): { readonly name: string; readonly port: number }[] {
    const present = this.#endpoints.filter(({ isRetired }) => !isRetired);
    return present.map(({ region, listener }) => ({ name: region, port: listener.port }));
  }
}
