/**
 * Lets a client connect to any node of a region. Only a node that leads a shard runs the APIs, so any other
 * node passes its clients on to one that does: an HTTP request (NoSQL, Table) as a call, and a connection
 * (MongoDB, Cassandra, Gremlin) through a byte *tunnel*.
 *
 * If no node serves the region, a request gets 503, which clients retry. A write that may have been applied
 * when its leader was lost gets a timeout instead.
 */
import { regionGone } from '../../account/index.ts';
import { type ApiName, odataError, tableRequestKind } from '../../api/protocol/index.ts';
import { createRefusal, createRegionDownRefusal, isReadOnly, sqlRequestKind } from '../../api/sql/index.ts';
import { type ApiPorts, type ApiTarget, endStale, staysOpen } from '../../deployment/index.ts';
import type { UnservedRequests } from '../../engine/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { UNAVAILABLE } from '../../region/index.ts';
import {
  type Channel,
  type Connection,
  type ConnectionHandler,
  type HttpHandler,
  type HttpRequest,
  type HttpResponse,
  type Network,
  NoResponseError,
  type Runtime,
} from '../../runtime/index.ts';
import type { NodeHandlers, Peers } from '../peers.ts';
import type { Shard } from '../shard.ts';
import { openTunnel, serveTunnel, TUNNEL_SERVICE } from './tunnel.ts';

export interface ClientRouterOptions {
  readonly runtime: Runtime;
  readonly network: Network;
  readonly peers: Peers;
  readonly region: string;
  readonly apiPorts: ApiPorts;
  readonly unserved: UnservedRequests;
  readonly shard: () => Shard | undefined;
  /** The address of the first shard's leader, if that is another node. */
  readonly leader: () => string | undefined;
  /** The address of a leader in the write region, if that is another region and has one. */
  readonly writer: () => string | undefined;
  /** Whether that node of the region leads a shard, and may take any of its clients. */
  readonly runsApis: (address: string) => boolean;
  /** Whether the region is offline or has left the account. */
  readonly isGone: () => boolean;
}

type HttpApiName = 'sql' | 'table';

/** Only a backstop: the leader has its own deadlines, and a ping notices one that hangs. */
export const RELAY_TIMEOUT_MS = 660_000;
/** A node that has just handed over its last shard passes a request on once more. */
const HOPS_MAX = 2;
/** In a tunnel, stands for a port that is not the region's own: each node may have other numbers. */
const GLOBAL_PORT = 0;
const INTERRUPTED = 'The serving node changed; whether a write took effect is unknown.';

export class ClientRouter {
  readonly #options: ClientRouterOptions;
  readonly #unavailable: Record<HttpApiName, HttpHandler>;
  readonly #timedOut: Record<HttpApiName, HttpHandler>;
  #target: { readonly to: unknown; readonly apis: ApiTarget } | undefined;
  /** For each target that passes its connections on, the node that gets them. */
  readonly #tunnelled = new WeakMap<ApiTarget, string>();
  #writer: { readonly address: string; readonly apis: ApiTarget } | undefined;

  constructor(options: ClientRouterOptions) {
    const { runtime, region, isGone } = options;
    this.#options = options;
    const gone = createRefusal(runtime, regionGone(region));
    const down = createRegionDownRefusal(runtime, `No node serves the region '${region}' now.`);
    this.#unavailable = { sql: (request) => (isGone() ? gone : down)(request), table: () => UNAVAILABLE };
    this.#timedOut = {
      sql: createRefusal(runtime, new DatabaseError('RequestTimeout', INTERRUPTED)),
      table: () => odataError(500, 'OperationTimedOut', INTERRUPTED),
    };
  }

  /** The SQL API. */
  readonly handle: HttpHandler = (request) => this.#route('sql', request);

  /**
   * The target for the other APIs. After a takeover it is a new object, which closes the old connections.
   * Tunnelled connections stay as long as their node serves them, even if this node gets a shard.
   */
  readonly apis = (): ApiTarget | undefined => {
    const { shard, leader } = this.#options;
    const to = shard()?.leased?.apis ?? leader();
    if (to === undefined) return undefined;
    if (this.#target?.to !== to) {
      const accept: ApiTarget['accept'] = (api, client) =>
        typeof to === 'string' ? this.#tunnel(to, api, client) : to.accept(api, client);
      this.#target = {
        to,
        apis: { accept, handle: (_api, request) => this.#route('table', request), keeps: this.#keeps },
      };
      if (typeof to === 'string') this.#tunnelled.set(this.#target.apis, to);
    }
    return this.#target.apis;
  };

  /** For the global Cassandra port. It leads to a write region, and while that is down serves reads here. */
  readonly globalApis = (): ApiTarget | undefined => {
    const address = this.#options.writer();
    if (address === undefined) return this.apis();
    if (this.#writer?.address !== address) {
      const accept: ApiTarget['accept'] = (api, client) => this.#tunnel(address, api, client);
      this.#writer = { address, apis: { accept, handle: (_api, request) => this.#route('table', request) } };
    }
    return this.#writer.apis;
  };

  readonly #keeps = (earlier: ApiTarget): boolean => {
    const address = this.#tunnelled.get(earlier);
    return address !== undefined && this.#options.runsApis(address);
  };

  /** A request that another node passes on. */
  readonly serveRequest: NodeHandlers['request'] = async ({ api, request, hops = HOPS_MAX }) => {
    const { onSent, ...response } = await this.#route(api, request, hops);
    // The response is serialized before any other event runs, so it counts as sent by then.
    if (onSent !== undefined) this.#options.runtime.soon(onSent);
    return response;
  };

  /** A connection that another node passes on. */
  readonly serveConnection = (channel: Channel): void => {
    const { runtime, shard, apiPorts } = this.#options;
    serveTunnel(runtime, channel, (api, client) => {
      // An API recognises its regional endpoint by the port.
      const port = client.port === GLOBAL_PORT ? GLOBAL_PORT : (apiPorts[api] ?? client.port);
      const handler = shard()?.leased?.apis?.accept(api, { ...client, port });
      if (handler === undefined) {
        this.#options.unserved.count('connection');
        return undefined;
      }
      return {
        onData: (data, isText) =>
          shard()?.leased || staysOpen(handler) ? handler.onData(data, isText) : client.close(),
        onStale: () => endStale(client, handler),
        onClose: () => handler.onClose(),
      };
    });
  };

  #route(api: HttpApiName, request: HttpRequest, hops = 0): HttpResponse | Promise<HttpResponse> {
    const { peers, shard, leader } = this.#options;
    const address = shard()?.leased === undefined && hops < HOPS_MAX ? leader() : undefined;
    if (address === undefined) return this.#serve(api, request);
    return peers
      .call(address, 'request', { api, request, hops: hops + 1 }, RELAY_TIMEOUT_MS)
      .catch((error) => {
        this.#countUnserved(api, request);
        return error instanceof NoResponseError
          ? this.#interrupted(api, request)
          : this.#unavailable[api](request);
      });
  }

  #tunnel(address: string, api: ApiName, client: Connection): ConnectionHandler {
    const { runtime, apiPorts } = this.#options;
    const isGlobal = api === 'cassandra' && client.port !== (apiPorts[api] ?? client.port);
    return openTunnel(runtime, this.#connectTunnel(address), client, {
      api,
      port: isGlobal ? GLOBAL_PORT : client.port,
    });
  }

  #connectTunnel(address: string): Promise<Channel> {
    const connecting = this.#options.network.connect(`${address}/${TUNNEL_SERVICE}`);
    connecting.catch(() => this.#options.unserved.count('connection'));
    return connecting;
  }

  /** A region that is gone redirects its SQL clients, which is no failure. */
  #countUnserved(api: HttpApiName, request: HttpRequest): void {
    const { unserved, isGone } = this.#options;
    if (api === 'table') unserved.count(tableRequestKind(request));
    else if (!isGone()) unserved.count(sqlRequestKind(request));
  }

  #serve(api: HttpApiName, request: HttpRequest): HttpResponse | Promise<HttpResponse> {
    const shard = this.#options.shard();
    const local = shard?.leased;
    if (shard === undefined || local === undefined || (api === 'table' && local.apis === undefined)) {
      this.#countUnserved(api, request);
      return this.#unavailable[api](request);
    }
    const { region } = local;
    const answer = api === 'sql' ? local.handle(request) : (local.apis?.handle(api, request) ?? UNAVAILABLE);
    if (!(answer instanceof Promise)) return answer;
    return answer.then((response) =>
      response.status >= 500 && shard.leased?.region !== region ? this.#interrupted(api, request) : response,
    );
  }

  /** Clients repeat a request after 503, so a write that may have been applied must not get one. */
  #interrupted(api: HttpApiName, request: HttpRequest): HttpResponse | Promise<HttpResponse> {
    const isRead = request.method === 'GET' || (api === 'sql' && isReadOnly(request));
    return (isRead ? this.#unavailable : this.#timedOut)[api](request);
  }
}
