/** Authorizes requests that carry a bearer token, by the account's role assignments. */
import { DATA_ACTIONS, scopeCovers, scopesAllowing } from '../../../account/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { AccessControl } from '../../protocol/index.ts';
import { parseBatch } from '../http/batch-body.ts';
import type { Exchange } from '../http/exchange.ts';
import { isQuery, isQueryPlan } from '../http/query-request.ts';
import { containerPath, headerOf, isSet } from '../http/request-headers.ts';
import { isBatch } from './batch-handler.ts';

type Action = keyof typeof DATA_ACTIONS;

const BATCH_ACTIONS = {
  Create: 'create',
  Upsert: 'upsert',
  Read: 'read',
  Delete: 'delete',
  Replace: 'replace',
  Patch: 'replace',
} as const;

/** Rejects with DatabaseError `Unauthorized` for an invalid token, `Forbidden` without a fitting role. */
export async function authorizeByRole(
  exchange: Exchange,
  access: AccessControl,
  token: string,
): Promise<void> {
  const principals = await access.principalsOf(token);
  if (principals === 'any') return;
  const actions = actionsOf(exchange);
  if (actions.length === 0) {
    throw new DatabaseError(
      'Forbidden',
      'Data-plane roles cannot authorize this request: use the resource-provider API or an account key.',
    );
  }
  const scope = scopeOf(exchange);
  // Every client reads the account and the metadata's address first, however narrow its role is.
  const isForAll = scope === '' && ['account', 'addresses'].includes(exchange.route.kind);
  for (const action of new Set(actions)) {
    const granted = scopesAllowing(access.security, principals, DATA_ACTIONS[action]);
    if (granted.some((outer) => isForAll || scopeCovers(outer, scope))) continue;
    throw new DatabaseError(
      'Forbidden',
      `Principal [${principals[0]}] does not have required RBAC permissions to perform action ` +
        `[${DATA_ACTIONS[action]}] on resource [/${exchange.route.link}].`,
    );
  }
}

/** The actions that the request needs; none if no role can allow it. */
function actionsOf(exchange: Exchange): Action[] {
  const { request, route } = exchange;
  const isGet = request.method === 'GET' || request.method === 'HEAD';
  switch (route.kind) {
    case 'account':
    case 'database':
    case 'container':
    case 'ranges':
    case 'addresses':
      return isGet ? ['readMetadata'] : [];
    case 'databases':
    case 'containers':
      return isGet || isQuery(request) ? ['readMetadata'] : [];
    case 'item':
      if (isGet) return ['read'];
      return [request.method === 'DELETE' ? 'delete' : 'replace'];
    case 'items':
      if (isGet) return [headerOf(request, 'a-im') === undefined ? 'query' : 'changeFeed'];
      return actionsOfPost(exchange);
    case 'key-delete':
      return ['delete'];
    case 'script':
      return request.method === 'POST' ? ['execute'] : [];
    case 'conflicts':
    case 'conflict':
      return ['conflicts'];
    default:
      return [];
  }
}

/** Tests the headers in the same order as `handleItems`. */
function actionsOfPost({ request }: Exchange): Action[] {
  if (isQueryPlan(request)) return ['query'];
  if (isBatch(request)) return parseBatch(request.body).map(({ type }) => BATCH_ACTIONS[type]);
  if (isQuery(request)) return ['query'];
  return [isSet(request, 'x-ms-documentdb-is-upsert') ? 'upsert' : 'create'];
}

/** The addressed scope by names, since a path may hold rids. A missing resource keeps its given name. */
function scopeOf({ route, service }: Exchange): string {
  const { resources } = service.engine;
  let { database, container } = route;
  if (database === '') return '';
  try {
    database = resources.databaseOf(database).id;
    if (container !== '') container = resources.containerOf(containerPath(route)).definition.id;
  } catch (error) {
    if (!(error instanceof DatabaseError)) throw error;
  }
  return container === '' ? `/dbs/${database}` : `/dbs/${database}/colls/${container}`;
}
