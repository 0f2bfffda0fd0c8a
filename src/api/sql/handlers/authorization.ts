/** What an authenticated caller may do. A resource token is denied everything that is not listed here. */
import type { JsonObject } from '../../../base/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import {
  type PartitionKey,
  type PermissionScope,
  parsePartitionKeyHeader,
  samePartitionKey,
} from '../../../resource/index.ts';
import type { Grant } from '../http/authentication.ts';
import { parseBatch } from '../http/batch-body.ts';
import type { Exchange } from '../http/exchange.ts';
import { isQuery, isQueryPlan } from '../http/query-request.ts';
import { containerPath, objectBody, partitionKeyOf } from '../http/request-headers.ts';
import { isBatch } from './batch-handler.ts';
import { itemTarget } from './item-handlers.ts';
import { scriptPath } from './script-handlers.ts';

/** Rejects with DatabaseError `Forbidden` unless the grant covers the request. */
export async function authorize(exchange: Exchange, grant: Exclude<Grant, 'all'>): Promise<void> {
  if (grant === 'read') {
    // Reading a permission issues a token, which may allow writes.
    if (!changesAnything(exchange) && exchange.route.type !== 'permissions') return;
    throw new DatabaseError(
      'Forbidden',
      'The account key of this request is read-only: it permits no writes.',
    );
  }
  const scope = exchange.service.engine.access.scopeOfToken(grant.resourceToken, grant.keys);
  const isCovered = await covers(scope, exchange).catch((error: unknown) => {
    // The holder of a token must not learn which other resources exist.
    if (error instanceof DatabaseError && ['NotFound', 'OwnerNotFound'].includes(error.code)) return false;
    throw error;
  });
  if (isCovered) return;
  throw new DatabaseError(
    'Forbidden',
    'Insufficient permissions provided in the authorization header for the corresponding request.',
  );
}

/**
 * Whether the request may write. Any request can carry the headers of a query or a query plan, so they count
 * only on routes whose handler honours them.
 */
function changesAnything({ request, route: { kind } }: Exchange): boolean {
  if (request.method === 'GET' || request.method === 'HEAD') return false;
  // The statement's own API knows whether it writes, and then refuses it.
  if (kind === 'statement') return false;
  if (kind === 'items') return !isQueryPlan(request) && (isBatch(request) || !isQuery(request));
  return kind === 'script' || kind === 'key-delete' || !isQuery(request);
}

async function covers(scope: PermissionScope, exchange: Exchange): Promise<boolean> {
  const { request, route, service } = exchange;
  const { resources } = service.engine;
  const { database, container, member, partitionKey } = scope;
  if (route.database === '') return route.kind === 'account' || route.kind === 'addresses';
  const isWrite = changesAnything(exchange);
  if (isWrite && scope.isReadOnly) return false;
  if (resources.databaseRid(route.database) !== resources.databaseRid(database)) return false;
  if (container !== undefined) {
    if (
      resources.containerOf(containerPath(route)).rid !== resources.containerOf({ database, container }).rid
    )
      return false;
    // Clients need this metadata to route any request.
    if (!isWrite && ['container', 'ranges', 'addresses'].includes(route.kind)) return true;
    if (route.kind === 'items' && isQueryPlan(request)) return true;
  }
  if (partitionKey !== undefined && !staysInKey(partitionKey, exchange)) return false;
  return member === undefined || (route.type === member.type && (await addresses(member.id, exchange)));
}

/** The engine confines these requests to the key in their header; bulk operations may carry their own. */
function staysInKey(prefix: PartitionKey, { request, route }: Exchange): boolean {
  const isExecution = route.kind === 'script' && request.method === 'POST';
  if (route.type !== 'docs' && route.kind !== 'key-delete' && !isExecution) return false;
  const isWithin = (key: PartitionKey | undefined) =>
    key !== undefined && samePartitionKey(key.slice(0, prefix.length), prefix);
  const named = partitionKeyOf(request);
  if (route.kind !== 'items' || request.method !== 'POST' || !isBatch(request)) return isWithin(named);
  if (named !== undefined && !isWithin(named)) return false;
  return parseBatch(request.body).every(({ partitionKey }) =>
    isWithin(partitionKey === undefined ? named : parsePartitionKeyHeader(partitionKey)),
  );
}

/** Whether the request addresses the item, script or key that `reference` names by id or by rid. */
async function addresses(reference: string, exchange: Exchange): Promise<boolean> {
  const { request, route } = exchange;
  if (route.id === '') return false;
  const isReplace = request.method === 'PUT';
  if (route.id === reference && !isReplace) return true;
  const { id, _rid } = await readMember(exchange);
  // A replace with another id would create a resource outside the scope.
  return (reference === id || reference === _rid) && (!isReplace || objectBody(request).id === id);
}

async function readMember(exchange: Exchange): Promise<JsonObject> {
  const { kind, database, id } = exchange.route;
  const { access, items, scripts } = exchange.service.engine;
  if (kind === 'script') return scripts.read(scriptPath(exchange), id);
  if (kind !== 'item') return access.read({ kind: 'clientencryptionkeys', database }, id);
  const { ifNoneMatch: _, ...target } = itemTarget(exchange);
  return JSON.parse(String((await items.read(target)).body)) as JsonObject;
}
