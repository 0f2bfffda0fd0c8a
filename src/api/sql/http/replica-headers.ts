/**
 * The headers in which Azure describes the replica that answered. They add 1 to 3 % to the CPU of a cached
 * point read, so only the clients that require them get them. A range has one replica here.
 */
import { DatabaseError } from '../../../errors/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import type { Exchange } from './exchange.ts';
import { pathText } from './response.ts';

const CONSTANTS = {
  server: 'Orrery',
  'x-ms-last-state-change-utc': 'Thu, 01 Jan 1970 00:00:00.000 GMT',
  'x-ms-number-of-read-regions': '0',
  'x-ms-transport-request-id': '1',
  'x-ms-xp-role': '1',
  'x-ms-current-write-quorum': '1',
  'x-ms-current-replica-set-size': '1',
  'collection-partition-index': '0',
  'collection-service-index': '0',
  // Metadata needs no session token, so this one demands nothing.
  'x-ms-session-token': '0:-1#0',
  // Empty lists, for resources without a quota.
  'x-ms-resource-quota': ';',
  'x-ms-resource-usage': ';',
};

const LSN_HEADERS = [
  'lsn',
  'x-ms-cosmos-llsn',
  'x-ms-quorum-acked-lsn',
  'x-ms-cosmos-quorum-acked-llsn',
  'x-ms-global-committed-lsn',
];

/** Adds the headers that the response lacks. The LSN of metadata is the account's revision. */
export function withReplicaHeaders(exchange: Exchange, response: HttpResponse): HttpResponse {
  const { request, service } = exchange;
  const headers = [...response.headers];
  const given = new Map<string, string>();
  for (let at = 0; at < headers.length; at += 2) given.set(headers[at] as string, headers[at + 1] as string);
  const add = (name: string, value: string): void => {
    if (!given.has(name)) headers.push(name, value);
  };
  const lsn = given.get('lsn') ?? String(service.engine.account.revision);
  for (const [name, value] of Object.entries(CONSTANTS)) add(name, value);
  for (const name of LSN_HEADERS) add(name, lsn);
  for (const name of ['x-ms-item-lsn', 'x-ms-cosmos-item-llsn']) add(name, given.get('x-ms-item-lsn') ?? lsn);
  const origin = `${request.secure ? 'https' : 'http'}://${request.headers.host ?? 'localhost'}`;
  add('content-location', request.target.startsWith('/') ? origin + request.target : request.target);
  const owner = given.has('x-ms-content-path') ? undefined : ownerOf(exchange);
  if (owner !== undefined) {
    add('x-ms-content-path', owner.rid);
    add('x-ms-alt-content-path', pathText(owner.path));
  }
  return { ...response, headers };
}

/** The container or database that holds the addressed resource, if it exists. */
function ownerOf({ route, service }: Exchange): { readonly rid: string; readonly path: string } | undefined {
  if (route.database === '' || route.kind === 'database') return undefined;
  const { resources } = service.engine;
  try {
    const database = resources.readDatabase(route.database);
    const path = `dbs/${database.id}`;
    if (route.container === '' || route.kind === 'container')
      return { rid: String(database._rid), path: route.user ? `${path}/users/${route.user}` : path };
    const { rid, definition } = resources.containerOf(route);
    return { rid, path: `${path}/colls/${definition.id}` };
  } catch (error) {
    if (error instanceof DatabaseError) return undefined;
    throw error;
  }
}
