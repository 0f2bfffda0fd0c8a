/** One endpoint, global or regional, of the APIs besides SQL: a listener for each. */

import {
  type ApiName,
  CQL_SETUP_MS,
  odataError,
  refuseConnection,
  unservedTable,
} from '../api/protocol/index.ts';
import type { ApiPort, CertificateFiles } from '../config/index.ts';
import { type EndedRequest, REFUSED_CONNECTION } from '../monitor/index.ts';
import { UNAVAILABLE } from '../region/index.ts';
import {
  type Connection,
  type ConnectionHandler,
  type Hold,
  type HttpRefusal,
  type HttpRequest,
  type HttpResponse,
  type ListenerTls,
  listenConnections,
  listenTcpProxy,
  type TcpListener,
  type TcpProxy,
} from '../runtime/index.ts';
import { ApiConnections, type ApiTarget } from './api-connections.ts';
import { refusalOfClient } from './client-rules.ts';
import { listenHttpApi } from './http-listener.ts';

export type ApiPorts = Readonly<Partial<Record<ApiName, number>>>;

/** Plain data: a child node receives it in a call. */
export interface ApiListenOptions {
  readonly host: string;
  /** `files` are those of `--tls-cert` and `--tls-key`, which each process watches. */
  readonly tls: ListenerTls & { readonly files?: CertificateFiles | undefined };
  /** The origins of `--cors`. */
  readonly origins?: readonly string[];
  /** The addresses of `--proxy-protocol`. */
  readonly proxies?: readonly string[];
  readonly fastPath?: boolean | undefined;
  readonly ports: readonly ApiPort[];
  /** Ports that other listeners of the server need, now or later. */
  readonly reserved: readonly number[];
}

export interface ApiListeners {
  readonly ports: ApiPorts;
  /** Drops the connections to a region that this endpoint no longer leads to, and all those of `staleApi`. */
  dropStale(staleApi?: ApiName): void;
  close(): Promise<void>;
}

interface ApiHooks {
  readonly onUnserved?: ((request: EndedRequest | undefined) => void) | undefined;
  readonly hold?: Hold | undefined;
  /** Gets each response of the Table API before it is sent. */
  readonly amend?: (response: HttpResponse) => HttpResponse;
}

const TRANSPORTS = { mongo: 'stream', cassandra: 'stream', gremlin: 'websocket', table: 'http' } as const;
/**
 * How long a proxy lets requests in flight finish in their former region. A MongoDB write is retried only
 * after its error arrives, and a Table client would repeat a write that lost its response.
 */
const GRACE_MS: Partial<Record<ApiName, number>> = { mongo: 5_000, table: 5_000 };

/** `cassandra-driver` for Node.js overlooks a FIN during its handshake, and waits 12 s for the response. */
const needsResets = (api: ApiName): boolean => api === 'cassandra';

/** Serves the region in this process that `target` returns; undefined while that region is down. */
export async function listenApis(
  options: ApiListenOptions,
  target: () => ApiTarget | undefined,
  { onUnserved, hold, amend }: ApiHooks = {},
): Promise<ApiListeners & Pick<ApiConnections, 'release'>> {
  const { host, tls, origins, proxies } = options;
  const connections = new ApiConnections(target, () => onUnserved?.(REFUSED_CONNECTION), hold);
  const unavailable = (request: HttpRequest): HttpResponse => {
    onUnserved?.(unservedTable(request));
    return UNAVAILABLE;
  };
  const listeners = await listenEach(options, (api, port) => {
    const transport = TRANSPORTS[api];
    if (transport !== 'http')
      return listenConnections({
        host,
        port,
        tls,
        origins,
        proxies,
        transport,
        resets: needsResets(api),
        screen: (source) => refusalOfClient(tls, source),
        accept: (client) => refusedStream(api, tls, client) ?? connections.accept(api, client),
      });
    const handler = (request: HttpRequest): HttpResponse | Promise<HttpResponse> =>
      hold?.()?.then(() => handler(request)) ?? target()?.handle(api, request) ?? unavailable(request);
    return listenHttpApi('table', {
      host,
      port,
      tls,
      proxies,
      fastPath: options.fastPath,
      handler: amend ? (request) => Promise.resolve(handler(request)).then(amend) : handler,
      refuse,
    });
  });
  return {
    ports: listeners.ports,
    dropStale: (staleApi) => connections.dropStale(staleApi),
    release: () => connections.release(),
    close: () => connections.shutDown().then(() => listeners.close()),
  };
}

/** Undefined for a client that is served. A WebSocket is screened at its handshake. */
function refusedStream(api: ApiName, tls: ListenerTls, client: Connection): ConnectionHandler | undefined {
  if (api !== 'mongo' && api !== 'cassandra') return undefined;
  const peer = client.peer.replace(/:\d+$/, '');
  const message = refusalOfClient(tls, { peer, secure: client.secure, headers: {} });
  return message === undefined ? undefined : refuseConnection(api, client, message);
}

/**
 * Options for the extra ports of a region's process, by which it recognizes the clients of the global ports.
 */
export function behindGlobalPorts(options: ApiListenOptions): ApiListenOptions {
  const ports = options.ports.filter(({ api }) => api === 'cassandra' || api === 'mongo');
  return { ...options, ports: ports.map(({ api }) => ({ api, port: 0, isRequired: false })) };
}

/**
 * Forwards to the region in another process whose ports `target` returns. Only a region can tell a MongoDB
 * driver to retry, or refuse the statements of a CQL connection that is kept for its set-up. So `handBack`
 * asks a former target to end those connections: see `TcpProxyOptions`.
 */
export async function proxyApis(
  options: ApiListenOptions,
  target: (clientAddress: string) => ApiPorts | undefined,
  onRefused?: (clientAddress: string) => void,
  handBack?: (api: ApiName, port: number) => boolean,
  hold?: Hold,
): Promise<ApiListeners> {
  const proxies = new Map<ApiName, TcpProxy>();
  const askers: Partial<Record<ApiName, (port: number) => boolean>> = {
    mongo: (former) => handBack?.('mongo', former) === true,
    // The proxy drops an older CQL connection itself, before any further statement.
    cassandra: (former) => {
      handBack?.('cassandra', former);
      return false;
    },
  };
  const listeners = await listenEach(options, async (api, port) => {
    const proxy = await listenTcpProxy(
      {
        host: options.host,
        port,
        resets: needsResets(api),
        ageMsMin: api === 'cassandra' ? CQL_SETUP_MS : 0,
        handBack: askers[api],
        hold,
      },
      (peer) => target(peer)?.[api],
      onRefused,
    );
    proxies.set(api, proxy);
    return proxy;
  });
  const dropStale = () => {
    for (const [api, proxy] of proxies) proxy.dropStale(GRACE_MS[api]);
  };
  return { ...listeners, dropStale };
}

type Listen = (api: ApiName, port: number) => Promise<TcpListener>;

async function listenEach(
  options: ApiListenOptions,
  listen: Listen,
): Promise<Omit<ApiListeners, 'dropStale'>> {
  const listeners: TcpListener[] = [];
  const ports: Partial<Record<ApiName, number>> = {};
  const close = async () => {
    await Promise.all(listeners.map((listener) => listener.close()));
  };
  try {
    for (const wanted of options.ports) {
      const listener = await listenOrFallBack(wanted, options.reserved, listen);
      listeners.push(listener);
      ports[wanted.api] = listener.port;
    }
  } catch (error) {
    await close();
    throw error;
  }
  return { ports, close };
}

async function listenOrFallBack(
  wanted: ApiPort,
  reserved: readonly number[],
  listen: Listen,
): Promise<TcpListener> {
  const { api, port, isRequired } = wanted;
  if (isRequired) return listen(api, port);
  let listener = await listen(api, reserved.includes(port) ? 0 : port).catch(() => listen(api, 0));
  while (reserved.includes(listener.port)) {
    await listener.close();
    listener = await listen(api, 0);
  }
  return listener;
}

function refuse(status: HttpRefusal): HttpResponse {
  if (status === 413) return odataError(status, 'RequestBodyTooLarge', 'The request body exceeds 4 MiB.');
  return odataError(status, 'InvalidInput', 'The HTTP request is malformed, incomplete or too large.');
}
