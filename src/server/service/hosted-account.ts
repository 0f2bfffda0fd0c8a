/** Presents a running deployment to the resource provider, and guards its global endpoint. */
import type { ConsoleBackend, Deployment } from '../../api/management/index.ts';
import { demandAdmitted, firewallMessage } from '../../api/protocol/index.ts';
import type { HostedAccount } from '../../api/provider/index.ts';
import { createRefusal } from '../../api/sql/index.ts';
import type { ApiPorts } from '../../deployment/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { AccountAccess } from '../../region/index.ts';
import { type HttpHandler, type Runtime, sleep } from '../../runtime/index.ts';
import { apiConnections } from '../listeners/connection-strings.ts';
import { readConsoleFile } from '../listeners/console-files.ts';

export interface AccountParts extends Pick<HostedAccount, 'manage' | 'monitor' | 'hasFailed' | 'close'> {
  readonly runtime: Runtime;
  readonly deployment: Deployment;
  readonly access: AccountAccess;
  readonly handleGlobal: HttpHandler;
  readonly globalPort: number;
  readonly apiPorts: ApiPorts;
  readonly regionPorts: () => readonly { readonly name: string; readonly port: number }[];
}

const PROPAGATION_TIMEOUT_MS = 5000;
const PROPAGATION_POLL_MS = 10;

export function hostAccount(parts: AccountParts): HostedAccount {
  const { deployment, access, apiPorts: ports, manage, close } = parts;
  const { directory, changes } = deployment;
  const authorization = `type=aad&ver=1.0&sig=${access.providerToken}`;
  return {
    directory: {
      get state() {
        return directory.state;
      },
      execute: (command) => propagated(parts, directory.execute(command)),
    },
    changes,
    manage,
    monitor: parts.monitor,
    hasFailed: parts.hasFailed,
    close,
    keys: access.keys,
    regenerateKey: (kind) => propagated(parts, access.regenerate(kind)),
    sql: (request) =>
      parts.handleGlobal({ ...request, headers: { host: 'localhost', ...request.headers, authorization } }),
    endpoints: (host) => ({
      global: `${host}:${parts.globalPort}`,
      regions: new Map(parts.regionPorts().map(({ name, port }) => [name, `${host}:${port}`])),
      apis: Object.fromEntries(Object.entries(ports).map(([api, port]) => [api, `${host}:${port}`])),
    }),
    connectionStrings(host, key) {
      const account = directory.state.id;
      const facts = { host, ports, account, key, region: '', isGlobal: true };
      const { cassandra, gremlin, ...others } = apiConnections(facts);
      return {
        ...others,
        ...(cassandra && {
          cassandra: `HostName=${host};Username=${account};Password=${key};Port=${ports.cassandra}`,
        }),
        ...(gremlin && { gremlin: `AccountEndpoint=${gremlin};AccountKey=${key};ApiKind=Gremlin;` }),
      };
    },
  };
}

/** Resolves once the running regions have applied the change, so that the next request sees it. */
async function propagated<T>({ runtime, deployment }: AccountParts, change: Promise<T>): Promise<T> {
  const result = await change;
  const { revision } = deployment.directory.state;
  const deadlineMs = runtime.monotonicMs() + PROPAGATION_TIMEOUT_MS;
  const reach = async (region: string) => {
    const lags = async () => ((await deployment.status(region))?.revision ?? revision) < revision;
    while (runtime.monotonicMs() < deadlineMs && (await lags())) await sleep(runtime, PROPAGATION_POLL_MS);
  };
  await Promise.allSettled(deployment.regions.map(reach));
  return result;
}

/** Applies the IP rules in front of a proxy, behind which a region cannot see the client's address. */
export function withFirewall(handle: HttpHandler, access: AccountAccess, runtime: Runtime): HttpHandler {
  return (request) => {
    if (access.admits(request.peer)) return handle(request);
    return createRefusal(runtime, new DatabaseError('Forbidden', firewallMessage(request.peer)))(request);
  };
}

/** The console's files, and its way to the regions under the account's IP rules. */
export function consoleBackend(sql: ConsoleBackend['sql'], access: AccountAccess): ConsoleBackend {
  return {
    readFile: readConsoleFile,
    sql(region, request) {
      demandAdmitted(access, request);
      return sql(region, request);
    },
  };
}
