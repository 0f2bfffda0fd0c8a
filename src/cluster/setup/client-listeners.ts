/**
 * The ports on which a node takes the clients of one account.
 *
 * Clients connect by the name of a region, or by the account's *global name*, whose clients expect to reach a
 * write region also after a failover. Cassandra has a second port for that name, which the node leads to a
 * write region. A *tenant* is a further account on the same nodes, with a block of ports of its own.
 */
import { createHttpRefusal, createRefusal } from '../../api/sql/index.ts';
import type { Logger } from '../../base/index.ts';
import type { ApiPort, StartOptions } from '../../config/index.ts';
import {
  type ApiListeners,
  type ApiListenOptions,
  type ApiPorts,
  listenApis,
  listenSql,
} from '../../deployment/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { EndedRequest } from '../../monitor/index.ts';
import { RELEASE_MS } from '../../region/index.ts';
import { type HttpHandler, type HttpResponse, type Runtime, sleep, unproxied } from '../../runtime/index.ts';
import { createScriptPool } from '../../script/index.ts';
import { tenantPorts, withProbes } from '../../server/index.ts';
import type { AccountNode } from '../account-node.ts';
import { awaitDeparture } from '../routing/departure.ts';
import type { OpenTenantFront } from '../tenants/tenant-nodes.ts';
import type { Drain } from './drain.ts';

export interface ClientListenOptions
  extends Omit<ApiListenOptions, 'ports'>,
    Pick<StartOptions, 'port' | 'apis'> {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly drain: Drain;
  /** The PEM text that clients have to trust. */
  readonly trusted: () => string;
  /**
   * The value of `--global-cassandra-port`. A port number is binding, and 0 takes any free port. If
   * undefined, the node tries the port after the default Cassandra port, and otherwise takes a free one.
   */
  readonly globalCassandra?: number | undefined;
}

/** The offset in a tenant's block of ports. SQL has offset 0, and the other four APIs have 10 to 13. */
const TENANT_GLOBAL_CASSANDRA_OFFSET = 14;

export interface ClientListeners {
  readonly port: number;
  readonly apiPorts: ApiPorts;
  readonly globalCassandraPort: number | undefined;
  readonly onRouteChange: () => void;
  close(): Promise<void>;
}

/** Clients get 503 while `node` returns undefined. With `isWarm`, the SQL port also answers `GET /warm`. */
export async function listenForClients(
  options: ClientListenOptions,
  node: () => AccountNode | undefined,
  isWarm?: () => boolean,
): Promise<ClientListeners> {
  const { runtime, host, port, tls, fastPath, proxies, trusted, drain } = options;
  const starting = createRefusal(runtime, new DatabaseError('ServiceUnavailable', 'The node is starting.'));
  const isReady = (): boolean => node()?.isReady === true;
  const probes = {
    trusted,
    isWarm,
    isReady,
    isStopping: () => drain.hasBegun,
    isWritable: () => node()?.probeWritable() === true,
  };
  const handle: HttpHandler = (request) => {
    const serving = node();
    const response = (serving?.router.handle ?? starting)(unproxied(request));
    if (drain.hasBegun || serving?.standsInForLiveRegion(request)) return then(response, asLast);
    return serving?.writesElsewhere ? then(response, closeIfRefused) : response;
  };
  const sql = await listenSql(options, {
    host,
    port,
    tls,
    fastPath,
    proxies,
    handler: withProbes(handle, probes),
    refuse: createHttpRefusal(runtime),
  });
  const opened: Pick<ApiListeners, 'close'>[] = [sql];
  const release = async (): Promise<unknown> => {
    const shards = [...(node()?.shards.values() ?? [])];
    await Promise.all(shards.map((shard) => shard.handOverApis()));
    apis.release();
    global.release();
    // Other nodes have passed connections and commands on to this one.
    for (const shard of shards) shard.releaseClients();
    const departure = awaitDeparture(runtime, () => shards.flatMap(({ term }) => term?.local ?? []));
    // The connections that this node passes on need their time too.
    return Promise.all([departure, sleep(runtime, RELEASE_MS)]);
  };
  const close = async (): Promise<void> => {
    drain.releases.delete(release);
    await Promise.all(opened.map((one) => one.close()));
  };
  const listen = async (ports: readonly ApiPort[], target: 'apis' | 'globalApis') => {
    try {
      const onUnserved = (request: EndedRequest | undefined) => node()?.slowLog.requests.count(request);
      const amend = (response: HttpResponse) => {
        // The global name is leaving this node, and a Table client has to follow it.
        if (drain.hasBegun || node()?.isAway) return asLast(response);
        return node()?.writesElsewhere ? closeIfRefused(response) : response;
      };
      const own = { ...options, ports };
      const listeners = await listenApis(own, () => node()?.router[target](), { onUnserved, amend });
      opened.push(listeners);
      return listeners;
    } catch (error) {
      await close();
      throw error;
    }
  };
  const apis = await listen(options.apis, 'apis');
  const global = await listen(globalPorts(options), 'globalApis');
  drain.releases.add(release);
  const onRouteChange = (): void => {
    apis.dropStale();
    global.dropStale();
  };
  const globalCassandraPort = global.ports.cassandra;
  return { port: sql.port, apiPorts: apis.ports, globalCassandraPort, onRouteChange, close };
}

function then(answer: ReturnType<HttpHandler>, amend: (response: HttpResponse) => HttpResponse) {
  return answer instanceof Promise ? answer.then(amend) : amend(answer);
}

function asLast(response: HttpResponse): HttpResponse {
  return { ...response, isLast: true };
}

/** After 403 a client may fall back to the global name. It must connect anew to reach the write region. */
function closeIfRefused(response: HttpResponse): HttpResponse {
  return response.status === 403 ? asLast(response) : response;
}

/** The port is the only sign that a Cassandra driver has connected by the global name. */
function globalPorts({ apis, globalCassandra }: ClientListenOptions): ApiPort[] {
  return apis
    .filter(({ api }) => api === 'cassandra')
    .map(({ api, port, isRequired }) => {
      if (globalCassandra) return { api, port: globalCassandra, isRequired: true };
      // The port after one that the user chose may be meant for another node of the machine.
      const usual = port === 0 || isRequired ? 0 : port + 1;
      return { api, port: globalCassandra ?? usual, isRequired: false };
    });
}

/** A tenant is announced at the host of its region's `endpoint`, with the ports that the node listens on. */
export function tenantFronts(options: ClientListenOptions, endpoint: string): OpenTenantFront {
  const { runtime, logger } = options;
  return async (plan, node) => {
    const ports = tenantPorts(plan, options);
    const globalCassandra = ports.port && ports.port + TENANT_GLOBAL_CASSANDRA_OFFSET;
    const own = { ...options, ...ports, globalCassandra };
    const listeners = await listenForClients(own, node).catch(() => {
      logger.warn(`the account ${plan.name} cannot have port ${own.port}, and takes a free one`);
      return listenForClients({ ...own, port: 0, globalCassandra: 0 }, node);
    });
    const url = new URL(endpoint);
    url.port = String(listeners.port);
    const runner = createScriptPool({ runtime });
    return {
      ...listeners,
      endpoint: url.href,
      runner,
      close: () => listeners.close().finally(() => runner.close()),
    };
  };
}
