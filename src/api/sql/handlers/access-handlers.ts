import type { AccessPath } from '../../../engine/index.ts';
import type { AccessKind } from '../../../resource/index.ts';
import type { Exchange, Reply } from '../http/exchange.ts';
import { methodNotAllowed } from '../http/method.ts';
import { isQuery } from '../http/query-request.ts';
import { headerOf, invalidHeader, isSet, objectBody } from '../http/request-headers.ts';
import { emptyResponse, METADATA_CHARGE, resourceResponse } from '../http/response.ts';
import { readResponse } from './database-handlers.ts';
import { metadataFeed } from './metadata-feed.ts';

const FEED_NAMES = {
  users: 'Users',
  permissions: 'Permissions',
  clientencryptionkeys: 'ClientEncryptionKeys',
};
const EXPIRY_HEADER = 'x-ms-documentdb-expiry-seconds';
const TOKEN_SECONDS_MAX = 24 * 3600;

/** `…/users`, `…/permissions`, `…/clientencryptionkeys`. */
export function handleAccessFeed(exchange: Exchange): Reply {
  const { request, service } = exchange;
  const path = accessPath(exchange);
  if (request.method === 'GET' || request.method === 'HEAD' || isQuery(request)) {
    return metadataFeed(exchange, { ...service.engine.access.list(path), name: FEED_NAMES[path.kind] });
  }
  if (request.method !== 'POST') throw methodNotAllowed(request);
  return put(exchange, { isUpsert: isSet(request, 'x-ms-documentdb-is-upsert') });
}

/** One user, permission or key. A key cannot be deleted: the data that it encrypts would be lost. */
export function handleAccessMember(exchange: Exchange): Reply {
  const { request, route, service } = exchange;
  const { access } = service.engine;
  const path = accessPath(exchange);
  if (request.method === 'GET' || request.method === 'HEAD')
    return readResponse(exchange, access.read(path, route.id));
  if (request.method === 'PUT') return put(exchange, { id: route.id });
  if (request.method !== 'DELETE' || path.kind === 'clientencryptionkeys') throw methodNotAllowed(request);
  return access
    .delete(path, route.id, headerOf(request, 'if-match'))
    .then(() => emptyResponse(exchange, 204, METADATA_CHARGE.write));
}

function put(exchange: Exchange, target: { readonly id: string } | { readonly isUpsert: boolean }): Reply {
  const { request, service } = exchange;
  return service.engine.access
    .put(accessPath(exchange), {
      ...target,
      body: objectBody(request),
      ifMatch: headerOf(request, 'if-match'),
    })
    .then(({ isNew, resource }) => resourceResponse(exchange, isNew ? 201 : 200, resource));
}

function accessPath({ request, route, tokenKey }: Exchange): AccessPath {
  const path = { kind: route.type as AccessKind, database: route.database, user: route.user, tokenKey };
  const expiry = headerOf(request, EXPIRY_HEADER);
  if (expiry === undefined) return path;
  if (!/^[1-9]\d*$/.test(expiry) || Number(expiry) > TOKEN_SECONDS_MAX)
    throw invalidHeader(EXPIRY_HEADER, expiry);
  return { ...path, tokenSeconds: Number(expiry) };
}
