/**
 * Lets a client connect to any node of a region. Only a node that leads a shard runs the APIs, so any other
 * node passes its clients on to one that does: an HTTP request (NoSQL, Table) as a call, and a connection
 * (MongoDB, Cassandra, Gremlin) through a byte *tunnel*.
 *
 * While the region changes its leader, requests and new connections wait for the next one. While the node is
 * *away* (see detour.ts), they go to another write region. Failing both, a request gets 503, which clients
 * retry. A write that may have been applied when its leader was lost gets a timeout, and is not sent again.
 */
import { regionGone } from '../../account/index.ts';
import { type ApiName, odataError, unservedTable } from '../../api/protocol/index.ts';
import { createRefusal, createRegionDownRefusal, isReadOnly, unservedSql } from '../../api/sql/index.ts';
import {
  type ApiPorts,
  type ApiTarget,
  endStale,
  type MovePolicy,
  staysOpen,
} from '../../deployment/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type DescribedResponse, REFUSED_CONNECTION, type RequestCounter } from '../../monitor/index.ts';
import { type LocalRegion, type RegionApis, UNAVAILABLE } from '../../region/index.ts';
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
  relayed,
  sleep,
  UnsendableError,
  waitUntil,
} from '../../runtime/index.ts';
import { ClusterError } from '../cluster-error.ts';
import { SWITCHOVER_MS } from '../lease-watch.ts';
import type { NodeHandlers, Peers } from '../peers.ts';
import type { Shard } from '../shard.ts';
import { type Detour, VACANCY_MS } from './detour.ts';
import type { NodeShards } from './node-shards.ts';
import { type PendingCalls, RELAY_TIMEOUT_MS } from './pending-calls.ts';
import { openTunnel, serveTunnel, TUNNEL_SERVICE } from './tunnel.ts';
import { waitingConnection } from './waiting-connection.ts';

export interface ClientRouterOptions {
  readonly runtime: Runtime;
  readonly network: Network;
  readonly peers: Peers;
  readonly region: string;
  readonly apiPorts: ApiPorts;
  /** The ports that the APIs announce for the region: see `Member.apiPorts`. */
  readonly announcedPorts: ApiPorts;
  readonly counter: RequestCounter;
  readonly detour: Detour;
  readonly calls: PendingCalls;
  readonly shard: () => Shard | undefined;
  /** The address of the first shard's leader, if that is another node. */
  readonly leader: NodeShards['firstLeader'];
  /** The address of a leader in the write region, if that is another region and has one. */
  readonly writer: () => string | undefined;
  /** Whether that node of the region leads a shard, and may take any of its clients. */
  readonly runsApis: (address: string) => boolean;
  /** The same for a node of the region of `writer`. */
  readonly writerRunsApis: (address: string) => boolean;
  /** Whether the region is offline or has left the account. */
  readonly isGone: () => boolean;
  readonly hasOtherRegions: () => boolean;
  readonly clusterVersion: () => number;
}

type HttpApiName = 'sql' | 'table';
type Relayed = Parameters<NodeHandlers['request']>[0];
type Attempt = HttpResponse | undefined | Promise<HttpResponse | undefined>;

interface Target {
  /** This node's APIs, or another node's address. Undefined while connections wait for a leader. */
  to: RegionApis | string | undefined;
  readonly apis: ApiTarget;
}

/** A node that has just handed over its last shard passes a request on once more. */
const HOPS_MAX = 2;
const RETRY_MS = 50;
/** The cluster version from which every node can continue another's conversation. */
const MOVES_VERSION = 4;
/** In a tunnel, stands for a port that is not the region's own: each node may have other numbers. */
const GLOBAL_PORT = 0;
const INTERRUPTED = 'The serving node changed; whether a write took effect is unknown.';

export class ClientRouter {
  /** The SQL API. */
  readonly handle: HttpHandler;
  readonly #handleTable: HttpHandler;
  readonly #options: ClientRouterOptions;
  readonly #unavailable: Record<HttpApiName, HttpHandler>;
  readonly #timedOut: Record<HttpApiName, HttpHandler>;
  #target: Target | undefined;
  readonly #targets = new WeakMap<ApiTarget, Target>();
  #writer: { readonly address: string; readonly apis: ApiTarget } | undefined;
  readonly #writerAddresses = new WeakMap<ApiTarget, string>();
  /** Two policies, so that a client of the write region never moves to this read region. */
  readonly #moves: Record<'regional' | 'writer', MovePolicy>;

  constructor(options: ClientRouterOptions) {
    const { runtime, region, isGone, hasOtherRegions, clusterVersion } = options;
    this.#options = options;
    this.handle = options.counter.counting((request) => this.#route('sql', request), unservedSql);
    this.#handleTable = options.counter.counting((request) => this.#route('table', request), unservedTable);
    const isAllowed = () => clusterVersion() >= MOVES_VERSION;
    const policy = { runtime, isAllowed, timeoutMs: VACANCY_MS + SWITCHOVER_MS };
    this.#moves = { regional: policy, writer: { ...policy } };
    const gone = createRefusal(runtime, regionGone(region));
    const down = createRegionDownRefusal(
      runtime,
      `No node serves the region '${region}' now.`,
      hasOtherRegions,
    );
    this.#unavailable = { sql: (request) => (isGone() ? gone : down)(request), table: () => UNAVAILABLE };
    this.#timedOut = {
      sql: createRefusal(runtime, new DatabaseError('RequestTimeout', INTERRUPTED)),
      table: () => odataError(500, 'OperationTimedOut', INTERRUPTED),
    };
  }

  /**
   * The target for the other APIs. After a takeover it is a new object, which closes the old connections.
   * Tunnelled connections stay as long as their node serves them, even if this node gets a shard.
   */
  readonly apis = (): ApiTarget | undefined => {
    const { shard, leader, detour } = this.#options;
    const front = shard();
    const own = front?.isResigning ? undefined : front?.term?.local.apis;
    const to = detour.isAway ? detour.spare : (own ?? leader());
    if (to === undefined && (detour.isAway || !detour.expectsLeader)) {
      this.#target = undefined;
      return undefined;
    }
    // The connections that have waited for a leader go on with the one that comes.
    if (this.#target === undefined || (this.#target.to !== undefined && this.#target.to !== to))
      this.#target = this.#createTarget();
    this.#target.to = to;
    return this.#target.apis;
  };

  #createTarget(): Target {
    const { runtime, counter } = this.#options;
    const accept: ApiTarget['accept'] = (api, client) => {
      const { to } = target;
      if (typeof to === 'string') return this.#tunnel(to, api, client);
      if (to !== undefined) return to.accept(api, this.#asAnnounced(api, client));
      const isDecided = () => this.apis() !== target.apis || target.to !== undefined;
      const accepting = waitUntil(runtime, isDecided, { pollMs: RETRY_MS, timeoutMs: VACANCY_MS }).then(
        () => {
          if (target.to !== undefined) return (waiting: Connection) => accept(api, waiting);
          counter.count(REFUSED_CONNECTION);
          return undefined;
        },
      );
      return waitingConnection(client, accepting);
    };
    const handle: ApiTarget['handle'] = (_api, request) => this.#handleTable(request);
    const target: Target = {
      to: undefined,
      apis: { accept, handle, keeps: this.#keeps, moves: this.#moves.regional },
    };
    this.#targets.set(target.apis, target);
    return target;
  }

  /** For the global Cassandra port. It leads to a write region, and while that is down serves reads here. */
  readonly globalApis = (): ApiTarget | undefined => {
    const address = this.#options.writer();
    if (address === undefined) return this.apis();
    if (this.#writer?.address !== address) {
      const accept: ApiTarget['accept'] = (api, client) => this.#tunnel(address, api, client);
      const handle: ApiTarget['handle'] = (_api, request) => this.#handleTable(request);
      this.#writer = {
        address,
        apis: { accept, handle, keeps: this.#keepsWriter, moves: this.#moves.writer },
      };
      this.#writerAddresses.set(this.#writer.apis, address);
    }
    return this.#writer.apis;
  };

  readonly #keepsWriter = (earlier: ApiTarget): boolean => {
    const address = this.#writerAddresses.get(earlier);
    return address !== undefined && this.#options.writerRunsApis(address);
  };

  readonly #keeps = (earlier: ApiTarget): boolean => {
    if (this.#keepsWriter(earlier)) return true;
    const { runsApis, detour } = this.#options;
    const to = this.#targets.get(earlier)?.to;
    if (to === undefined || detour.isAway) return false;
    return typeof to === 'string' ? runsApis(to) : to.isReleasing;
  };

  /** A request that another node passes on. */
  readonly serveRequest: NodeHandlers['request'] = async ({ api, request, hops }) => {
    const { counter } = this.#options;
    const arrivalMs = counter.arrivalMs();
    const answer: DescribedResponse | undefined = await this.#attempt(api, request, hops ?? HOPS_MAX);
    if (answer === undefined) return { ...(await this.#unavailable[api](request)), isUnserved: true };
    if (hops === undefined) counter.count(answer.ended, arrivalMs);
    const { onSent, ...response } = answer;
    // The response is serialized before any other event runs, so it counts as sent by then.
    if (onSent !== undefined) this.#options.runtime.soon(onSent);
    return response;
  };

  /** A connection that another node passes on. */
  readonly serveConnection = (channel: Channel): void => {
    const { runtime, shard, announcedPorts } = this.#options;
    serveTunnel(runtime, channel, (api, client) => {
      const port = client.port === GLOBAL_PORT ? GLOBAL_PORT : (announcedPorts[api] ?? client.port);
      const handler = shard()?.term?.local.apis?.accept(api, { ...client, port });
      if (handler === undefined) {
        this.#options.counter.count(REFUSED_CONNECTION);
        return undefined;
      }
      return {
        onData: (data, isText) =>
          shard()?.term || staysOpen(handler) ? handler.onData(data, isText) : client.close(),
        onStale: () => endStale(client, handler),
        release: () => handler.release?.(),
        suspend: async () => handler.suspend?.(),
        restore: async (state) => handler.restore?.(state) ?? false,
        onClose: () => handler.onClose(),
      };
    });
  };

  #route(api: HttpApiName, request: HttpRequest): HttpResponse | Promise<HttpResponse> {
    const answer = this.#attempt(api, request, 0);
    return answer === undefined || answer instanceof Promise ? this.#persist(api, request, answer) : answer;
  }

  /** Undefined if the request has had no effect, and another leader may serve it. */
  #attempt(api: HttpApiName, request: HttpRequest, hops: number): Attempt {
    const { shard, leader, detour, runsApis } = this.#options;
    // Only the client's own node leaves the region, so that no request goes back and forth.
    if (hops === 0 && detour.isAway) return this.#relayToSpare(api, request);
    const front = shard();
    if (front?.term !== undefined) return this.#serve(api, request, front, front.term.local);
    const address = hops < HOPS_MAX ? leader({ orResigning: true }) : undefined;
    if (address === undefined) return undefined;
    return this.#relay(address, { api, request, hops: hops + 1 }, () => !runsApis(address));
  }

  /** Repeats a request that has had no effect, while a leader is expected or another region can serve. */
  async #persist(api: HttpApiName, request: HttpRequest, first: Attempt): Promise<HttpResponse> {
    const { runtime, detour } = this.#options;
    const endMs = runtime.monotonicMs() + VACANCY_MS;
    let response = await first;
    while (
      response === undefined &&
      detour.expectsLeader &&
      !detour.isAway &&
      runtime.monotonicMs() < endMs
    ) {
      await sleep(runtime, RETRY_MS);
      response = await this.#attempt(api, request, 0);
    }
    if (response === undefined || response.status === 503)
      response = (await this.#relayToSpare(api, request)) ?? response;
    if (response !== undefined) return response;
    return this.#unavailable[api](request);
  }

  /** The other region serves the request as one of its own clients, so its decider stays the same. */
  #relayToSpare(api: HttpApiName, request: HttpRequest): Attempt {
    const { detour } = this.#options;
    const address = detour.spare;
    if (address === undefined) return undefined;
    return this.#relay(address, { api, request, hops: 1 }, () => detour.spare !== address);
  }

  #relay(address: string, call: Relayed, isMisdirected: () => boolean): Promise<HttpResponse | undefined> {
    const { peers, calls } = this.#options;
    const { api, request } = call;
    const answer = peers.call(address, 'request', call, RELAY_TIMEOUT_MS).then(
      (response) => (response.isUnserved ? undefined : response),
      (error: unknown) => {
        const isUnknown = error instanceof NoResponseError && !isRead(api, request);
        const isRefused = error instanceof ClusterError || error instanceof UnsendableError;
        if (!isUnknown && !isRefused) return undefined;
        return (isUnknown ? this.#timedOut : this.#unavailable)[api](request);
      },
    );
    return isRead(api, request) ? calls.watch(answer, isMisdirected) : answer;
  }

  /** An API recognises its regional endpoint by the port that it announces, which may be a balancer's. */
  #asAnnounced(api: ApiName, client: Connection): Connection {
    const { apiPorts, announcedPorts } = this.#options;
    const port = announcedPorts[api] ?? client.port;
    if (client.port !== apiPorts[api] || client.port === port) return client;
    return { ...relayed(client), port, ...(client.move && { move: () => client.move?.() }) };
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
    connecting.catch(() => this.#options.counter.count(REFUSED_CONNECTION));
    return connecting;
  }

  #serve(api: HttpApiName, request: HttpRequest, shard: Shard, local: LocalRegion): Attempt {
    const { region } = local;
    const answer = api === 'sql' ? local.handle(request) : local.apis?.handle(api, request);
    if (!(answer instanceof Promise)) return answer;
    return answer.then((response) => {
      if (response.status < 500 || shard.term?.local.region === region) return response;
      // Clients repeat a request after 503, so a write that may have been applied must not get one.
      return isRead(api, request) ? undefined : this.#timedOut[api](request);
    });
  }
}

function isRead(api: HttpApiName, request: HttpRequest): boolean {
  return request.method === 'GET' || (api === 'sql' && isReadOnly(request));
}
