/** The ports on which a node takes the clients of one account. */
import { createHttpRefusal, createRefusal, directMode } from '../../api/sql/index.ts';
import type { Logger } from '../../base/index.ts';
import type { StartOptions } from '../../config/index.ts';
import { type ApiListenOptions, type ApiPorts, BODY_BYTES_MAX, listenApis } from '../../deployment/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { listenHttp, type Runtime, unproxied } from '../../runtime/index.ts';
import { createScriptPool } from '../../script/index.ts';
import { tenantPorts, withProbes } from '../../server/index.ts';
import type { AccountNode } from '../account-node.ts';
import type { OpenTenantFront } from '../tenants/tenant-nodes.ts';

export interface ClientListenOptions
  extends Omit<ApiListenOptions, 'ports'>,
    Pick<StartOptions, 'port' | 'apis'> {
  readonly runtime: Runtime;
  readonly logger: Logger;
  /** The PEM text that clients have to trust. */
  readonly trusted: string;
}

export interface ClientListeners {
  readonly port: number;
  readonly apiPorts: ApiPorts;
  readonly onRouteChange: () => void;
  close(): Promise<void>;
}

/** Clients get 503 while `node` returns undefined. With `isWarm`, the SQL port also answers `GET /warm`. */
export async function listenForClients(
  options: ClientListenOptions,
  node: () => AccountNode | undefined,
  isWarm?: () => boolean,
): Promise<ClientListeners> {
  const { runtime, logger, host, port, tls, fastPath, proxies, trusted } = options;
  const starting = createRefusal(runtime, new DatabaseError('ServiceUnavailable', 'The node is starting.'));
  const probes = { trusted, isWarm, isReady: () => node()?.isReady === true };
  const sql = await listenHttp({
    ...{ host, port, tls, fastPath, proxies },
    bodyBytesMax: BODY_BYTES_MAX,
    handler: withProbes((request) => (node()?.router.handle ?? starting)(unproxied(request)), probes),
    refuse: createHttpRefusal(runtime),
    secondProtocol: directMode(runtime, logger),
  });
  const apis = await listenApis(
    { ...options, ports: options.apis },
    () => node()?.router.apis(),
    (kind) => node()?.unserved.count(kind),
  ).catch(async (error: unknown) => {
    await sql.close();
    throw error;
  });
  const close = async () => void (await Promise.all([sql.close(), apis.close()]));
  return { port: sql.port, apiPorts: apis.ports, onRouteChange: apis.dropStale, close };
}

/** A tenant is announced at the host of its region's `endpoint`, with the ports that the node listens on. */
export function tenantFronts(options: ClientListenOptions, endpoint: string): OpenTenantFront {
  const { runtime, logger } = options;
  return async (plan, node) => {
    const own = { ...options, ...tenantPorts(plan, options) };
    const listeners = await listenForClients(own, node).catch(() => {
      logger.warn(`the account ${plan.name} cannot have port ${own.port}, and takes a free one`);
      return listenForClients({ ...own, port: 0 }, node);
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
