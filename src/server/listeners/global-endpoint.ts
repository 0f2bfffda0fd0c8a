import {
  createHttpRefusal,
  createInterruptedRefusal,
  createRefusal,
  createRegionDownRefusal,
  unservedSql,
} from '../../api/sql/index.ts';
import type { GlobalRoute } from '../../deployment/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { RequestCounter } from '../../monitor/index.ts';
import { type HttpHandler, HttpProxy, type HttpRequest, type Runtime } from '../../runtime/index.ts';
import type { RegionHandlers } from './region-listeners.ts';

export interface GlobalEndpointOptions {
  readonly runtime: Runtime;
  /** The address on which the regions listen. */
  readonly host: string;
  readonly route?: Pick<GlobalRoute, 'hold'>;
  /** The port of the route's region; undefined when none is available. */
  readonly regionPort: () => number | undefined;
  /** Counts the failures to reach the region on `port`. */
  readonly unservedAt?: (port: number | undefined) => RequestCounter;
}

interface GlobalEndpoint extends RegionHandlers {
  /** Passes a request to the region that listens on `port`. */
  forward(request: HttpRequest, port: number | undefined): ReturnType<HttpHandler>;
  close(): void;
}

const LOOPBACK_OF_WILDCARD: Readonly<Record<string, string>> = { '0.0.0.0': '127.0.0.1', '::': '::1' };

/**
 * The global endpoint under `--isolation process`. It picks the region for each request, not for each
 * connection: clients keep connections alive across failovers, and fall back to this endpoint for writes.
 */
export function createGlobalEndpoint(options: GlobalEndpointOptions): GlobalEndpoint {
  const { runtime, regionPort } = options;
  const host = LOOPBACK_OF_WILDCARD[options.host] ?? options.host;
  const proxy = new HttpProxy();
  const unavailable = createRegionDownRefusal(runtime, 'No region answers.');
  const interrupted = createInterruptedRefusal(runtime, unavailable);
  // Only a request that arrived in direct mode can hold a value that is invalid in an HTTP header.
  const unforwardable = createRefusal(
    runtime,
    new DatabaseError(
      'BadRequest',
      "A request option has a character that this endpoint cannot pass on. Use a region's endpoint.",
    ),
  );
  const forward: GlobalEndpoint['forward'] = (request, port) => {
    const fail = (refuse: HttpHandler): ReturnType<HttpHandler> => {
      options.unservedAt?.(port).count(unservedSql(request));
      return refuse(request);
    };
    if (port === undefined) return fail(unavailable);
    return proxy.forward(request, { host, port }).catch((error: { readonly code?: string }) => {
      if (error.code === 'ERR_INVALID_CHAR') return unforwardable(request);
      return fail(error.code === 'ECONNREFUSED' ? unavailable : interrupted);
    });
  };
  const handle: HttpHandler = (request) =>
    options.route?.hold?.then(() => handle(request)) ?? forward(request, regionPort());
  return {
    forward,
    handle,
    refuse: createHttpRefusal(runtime),
    close: () => proxy.close(),
  };
}
