/** Presents a running deployment to the resource provider, and guards its global endpoint. */
import { awaitPropagation, type ConsoleBackend, type Deployment } from '../../api/management/index.ts';
import { demandAdmitted, firewallMessage } from '../../api/protocol/index.ts';
import type { AccountEndpoints, HostedAccount } from '../../api/provider/index.ts';
import { createRefusal } from '../../api/sql/index.ts';
import type { Settings } from '../../base/index.ts';
import { type ApiPorts, needsTls } from '../../deployment/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { AccountAccess } from '../../region/index.ts';
import type { HttpHandler, Runtime } from '../../runtime/index.ts';
import { apiConnections } from '../listeners/connection-strings.ts';
import { readConsoleFile } from '../listeners/console-files.ts';

export interface AccountParts
  extends Pick<HostedAccount, 'manage' | 'monitor' | 'restores' | 'hasFailed' | 'close'> {
  readonly runtime: Runtime;
  readonly deployment: Deployment;
  readonly access: AccountAccess;
  readonly handleGlobal: HttpHandler;
  readonly settings?: Settings | undefined;
  /** `host` is the management listener's name as the caller reaches it. */
  readonly locate: (host: string) => AccountPlace;
}

/** Where clients reach an account. */
export interface AccountPlace extends Omit<AccountEndpoints, 'apis'> {
  readonly apiHost: string;
  readonly apiPorts: ApiPorts;
}

export function hostAccount(parts: AccountParts): HostedAccount {
  const { deployment, access, locate, manage, close } = parts;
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
    restores: parts.restores,
    hasFailed: parts.hasFailed,
    close,
    keys: access.keys,
    regenerateKey: (kind) => propagated(parts, access.regenerate(kind)),
    sql: (request) =>
      parts.handleGlobal({ ...request, headers: { host: 'localhost', ...request.headers, authorization } }),
    endpoints(host) {
      const { apiHost, apiPorts, ...sql } = locate(host);
      const apis = Object.entries(apiPorts).map(([api, port]) => [api, `${apiHost}:${port}`]);
      return { ...sql, apis: Object.fromEntries(apis) };
    },
    connectionStrings(listenerHost, key) {
      const { apiHost: host, apiPorts: ports } = locate(listenerHost);
      const account = directory.state.id;
      const requiresTls = needsTls(parts.settings ?? {}, host);
      const facts = { host, ports, account, key, region: '', isGlobal: true, requiresTls };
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

async function propagated<T>(parts: AccountParts, change: Promise<T>): Promise<T> {
  const result = await change;
  await awaitPropagation(parts);
  return result;
}

/** Applies the IP rules in front of a proxy, behind which a region cannot see the client's address. */
export function withFirewall(handle: HttpHandler, access: AccountAccess, runtime: Runtime): HttpHandler {
  return (request) => {
    if (access.admits(request.peer)) return handle(request);
    return createRefusal(runtime, new DatabaseError('Forbidden', firewallMessage(request.peer)))(request);
  };
}

/** Serves the console's files, and forwards its SQL requests to a region if the IP rules admit them. */
export function consoleBackend(sql: ConsoleBackend['sql'], access: AccountAccess): ConsoleBackend {
  return {
    readFile: readConsoleFile,
    sql(region, request) {
      demandAdmitted(access, request);
      return sql(region, request);
    },
  };
}
