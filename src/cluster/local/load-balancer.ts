/**
 * The front of `orrery cluster up`. It stands in for a deployment's load balancers and global DNS name, on
 * the ports that `orrery start` uses.
 *
 * Each region's endpoint is a TCP proxy to one of its nodes. The management port leads to the first region by
 * failover priority that has a ready node, and the global endpoint follows by a `GlobalRoute`.
 *
 * As with deploy/haproxy.cfg, a node that stops answering loses its connections, and other regions answer the
 * NoSQL clients of one that is down. Unlike there, the global endpoint returns to the first region
 * by itself, once it has no clients.
 */
import { spellingAmong } from '../../account/index.ts';
import { isForwarded } from '../../api/protocol/index.ts';
import { MANAGEMENT_OFFSET, WELL_KNOWN_KEY } from '../../config/index.ts';
import { type ApiPorts, BODY_LIMITS, GlobalRoute, provesSignIn } from '../../deployment/index.ts';
import {
  type CertificateWithKey,
  type HttpHandler,
  HttpProxy,
  type HttpRequest,
  listenHttp,
  listenTcpProxy,
  type TcpListener,
  type TcpProxy,
} from '../../runtime/index.ts';
import {
  ACCOUNT_ID,
  type ApiConnections,
  apiConnections,
  isLocalCaller,
  REGION_PORT_STEP,
} from '../../server/index.ts';
import { Loop } from '../loop.ts';
import { jsonResponse } from '../node-management.ts';
import type { LocalNode, LocalNodes } from './local-nodes.ts';
import { LOOPBACK, type Workspace } from './workspace.ts';

interface Endpoint {
  readonly endpoint: string;
  readonly apis: ApiConnections;
}

/** The addresses in the ready line. */
export interface Endpoints extends Endpoint {
  readonly regions: readonly (Endpoint & { readonly name: string })[];
}

const HEALTH_CHECK_MS = 500;
const REGIONS_CHECK_MS = 1_000;
/** A region that has left redirects its requests in flight within this time. */
const REDIRECT_MS = 1_000;

export class LoadBalancer {
  readonly #workspace: Workspace;
  readonly #nodes: LocalNodes;
  readonly #listeners: TcpListener[] = [];
  /** The listeners whose clients keep pools of idle connections, and pause after each one that is reset. */
  readonly #pooled: TcpProxy[] = [];
  readonly #proxy = new HttpProxy();
  readonly #global: TcpProxy[] = [];
  /** Every proxy, with the port of a node to which it leads. */
  readonly #targets = new Map<TcpProxy, keyof LocalNode['ports']>();
  readonly #apiPorts = new Map<string, ApiPorts>();
  /** One loop for each node, so that a silent one delays no other's check. */
  readonly #healthChecks = new Map<LocalNode, Loop>();
  readonly #route: GlobalRoute;
  /** The regions that have served, and are being removed or offline. */
  #left: readonly string[] = [];
  #checks: Loop | undefined;
  #spellings: readonly string[] = [];
  /** The regions that should serve, by failover priority. */
  regions: readonly string[] = [];

  constructor(workspace: Workspace, nodes: LocalNodes) {
    this.#workspace = workspace;
    this.#nodes = nodes;
    const routed = (name: string, isLeaving: boolean) => {
      const node = nodes.pick(name);
      const isRunning = isLeaving ? node !== undefined : node?.health === 'ready';
      return { name, isRunning, isLeaving, isWriter: node?.isWritable === true || isLeaving };
    };
    this.#route = new GlobalRoute({
      runtime: workspace.runtime,
      regions: () => [
        ...this.regions.map((name) => routed(name, false)),
        ...this.#left.map((name) => routed(name, true)),
      ],
      progress: async (region) => {
        const node = this.#foremost();
        return node && nodes.progress(node, region);
      },
      hasClients: () => this.#global.some((listener) => listener.hasClients()),
    });
    this.#route.onHandover(() => {
      for (const listener of this.#global) listener.dropStale(REDIRECT_MS);
    });
  }

  async open(names: readonly string[], spellings: readonly string[]): Promise<Endpoints> {
    this.#spellings = spellings;
    this.regions = names;
    this.#checks = new Loop(
      this.#workspace.runtime,
      REGIONS_CHECK_MS,
      () => this.#check(),
      () => undefined,
    );
    const global = await this.#openEndpoint(0, names[0] ?? '', () => {
      const region = this.#route.region();
      return region === undefined ? this.#foremost() : this.#nodes.pick(region);
    });
    const regions: Endpoints['regions'][number][] = [];
    for (const [index, name] of names.entries())
      regions.push({ name, ...(await this.#openEndpoint(1 + index, name, () => this.#nodes.pick(name))) });
    return { ...global, regions };
  }

  /** Waits briefly until the global ports lead to the first region. A client keeps them where they are. */
  settled(): Promise<void> {
    return this.#route.settled();
  }

  /** The ports of a region's endpoint, after `open`. */
  apiPortsOf(region: string): ApiPorts {
    return this.#apiPorts.get(region) ?? {};
  }

  /** Returns the listener's URL. `describe` gives the body of `GET /cluster`. */
  async openManagement(
    endpoints: Endpoints,
    tls: CertificateWithKey,
    describe: () => Promise<object>,
  ): Promise<string> {
    const handler: HttpHandler = async (request) => {
      const route = `${request.method} ${request.target}`;
      const isOwner = this.#workspace.options.flags.start.key === WELL_KNOWN_KEY && isLocalCaller(request);
      if (route === 'GET /cluster' && isOwner) return jsonResponse(200, await describe());
      // For all other requests, a node authenticates the caller first.
      const response = await this.#manage(request);
      if (response.status !== 200 && !isOwner) return response;
      if (route === 'GET /cluster') return jsonResponse(200, await describe());
      if (route !== 'GET /apis') return response;
      const { resourceId } = JSON.parse(Buffer.from(response.body ?? '{}').toString());
      return jsonResponse(200, { ...endpoints, resourceId });
    };
    const port = this.#portAt(MANAGEMENT_OFFSET);
    const limits = { ...BODY_LIMITS, provesSignIn };
    const management = await listenHttp({ host: LOOPBACK, port, tls, handler, ...limits });
    this.#listeners.push(management);
    return `http://${LOOPBACK}:${management.port}/`;
  }

  async close(): Promise<void> {
    this.#proxy.close();
    this.#route.stop();
    const stops = [this.#checks, ...this.#healthChecks.values()].map((loop) => loop?.stop());
    await Promise.all([...stops, ...this.#listeners.map((listener) => listener.close())]);
  }

  readonly #manage = async (received: HttpRequest) => {
    // A proxy's only mark may be its HTTP version, which this hop does not pass on.
    const request = isForwarded(received)
      ? { ...received, headers: { via: '1.0 proxy', ...received.headers } }
      : received;
    const port = this.#foremost()?.ports.management;
    const response =
      port && (await this.#proxy.forward(request, { host: LOOPBACK, port }).catch(() => undefined));
    return response || jsonResponse(503, { code: 'ServiceUnavailable', message: 'No node answers.' });
  };

  async #check(): Promise<void> {
    for (const node of this.#nodes.all) if (!this.#healthChecks.has(node)) this.#watch(node);
    const node = this.#foremost();
    const view = node && (await this.#nodes.view(node));
    if (!view?.regions.length) return;
    const left = this.regions.filter((region) => !view.regions.includes(region));
    this.#left = [...this.#left.filter((region) => !view.regions.includes(region)), ...left];
    this.regions = view.regions;
    this.#route.region();
    if (left.length > 0) for (const listener of this.#pooled) listener.dropStale(REDIRECT_MS);
  }

  #watch(node: LocalNode): void {
    const check = async (): Promise<void> => {
      await this.#nodes.check(node);
      if (node.health !== 'down') return;
      for (const [proxy, name] of this.#targets) proxy.dropTo(node.ports[name] ?? 0);
    };
    this.#healthChecks.set(node, new Loop(this.#workspace.runtime, HEALTH_CHECK_MS, check, () => undefined));
  }

  /**
   * The JavaScript client leaves a region when a response tells it to, but not when its connections fail. A
   * node that has just started takes clients only once it is ready.
   */
  #withBackup(own: LocalNode | undefined): LocalNode | undefined {
    if (own !== undefined && own.health !== 'changing') return own;
    const other = this.#foremost();
    return other?.health === 'ready' ? other : (own ?? other);
  }

  /** The live nodes that turn their clients away, because they are not ready or their region has left. */
  #refusing(): LocalNode[] {
    return this.#nodes.all.filter(
      ({ region, health }) => health === 'alive' || (health === 'ready' && !this.regions.includes(region)),
    );
  }

  #foremost(): LocalNode | undefined {
    const picks = this.regions.flatMap((region) => this.#nodes.pick(region) ?? []);
    return picks.find(({ health }) => health === 'ready') ?? picks[0];
  }

  #portAt(offset: number): number {
    const { port } = this.#workspace.options.flags.start;
    return port === 0 ? 0 : port + offset;
  }

  async #openEndpoint(offset: number, region: string, pick: () => LocalNode | undefined): Promise<Endpoint> {
    const listen = async (api: keyof LocalNode['ports'], port: number) => {
      const name = api === 'cassandra' && offset === 0 ? 'global-cassandra' : api;
      const hasBackup = api === 'sql' && offset > 0;
      // A live node of the right region keeps its clients. It refuses what it cannot serve, whereas a dropped
      // connection leaves the outcome of a write unknown. Only a node can tell a MongoDB driver to retry,
      // and it then ends the connection itself. So do a backup, and a node that stops.
      const handBack = (former: number) =>
        [
          ...this.#nodes.alive(pick()?.region),
          ...(api === 'mongo' ? this.#refusing() : []),
          ...this.#nodes.all.filter(({ health }) => (hasBackup ? health !== 'down' : health === 'changing')),
        ].some(({ ports }) => ports[name] === former);
      const hold = offset === 0 ? () => this.#route.hold : undefined;
      const listener = await listenTcpProxy(
        { host: LOOPBACK, port, handBack, hold },
        () => (hasBackup ? this.#withBackup(pick()) : pick())?.ports[name],
      );
      this.#targets.set(listener, name);
      if (offset === 0) this.#global.push(listener);
      this.#listeners.push(listener);
      if (api === 'sql' || api === 'table') this.#pooled.push(listener);
      return listener.port;
    };
    const endpoint = `http://${LOOPBACK}:${await listen('sql', this.#portAt(offset))}/`;
    const ports: Record<string, number> = {};
    for (const { api, port } of this.#workspace.options.flags.start.apis) {
      // Where `start` would take a free port, reuse the port of the first run.
      const kept = async () => listen(api, await this.#workspace.port(`endpoint ${offset} ${api}`));
      const usual = port === 0 ? kept() : listen(api, port + REGION_PORT_STEP * offset).catch(kept);
      ports[api] = await usual.catch(() => listen(api, 0));
    }
    if (offset > 0) this.#apiPorts.set(region, ports);
    const key = this.#workspace.options.flags.start.key === WELL_KNOWN_KEY ? WELL_KNOWN_KEY : undefined;
    return {
      endpoint,
      apis: apiConnections({
        host: LOOPBACK,
        ports,
        account: ACCOUNT_ID,
        key,
        region: spellingAmong(this.#spellings, region),
        isGlobal: offset === 0,
      }),
    };
  }
}
