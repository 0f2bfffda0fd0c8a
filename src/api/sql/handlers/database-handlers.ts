import type { JsonObject } from '../../../base/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import type { Exchange, Reply } from '../http/exchange.ts';
import { methodNotAllowed } from '../http/method.ts';
import { isQuery } from '../http/query-request.ts';
import { headerOf, objectBody, throughputOf } from '../http/request-headers.ts';
import { emptyResponse, METADATA_CHARGE, resourceResponse } from '../http/response.ts';
import { metadataFeed } from './metadata-feed.ts';

export function handleDatabases(exchange: Exchange): Reply {
  const { request, service } = exchange;
  const { resources } = service.engine;
  if (request.method === 'GET' || request.method === 'HEAD' || isQuery(request)) {
    return metadataFeed(exchange, { ownerRid: '', name: 'Databases', resources: resources.listDatabases() });
  }
  if (request.method !== 'POST') throw methodNotAllowed(request);
  return resources
    .createDatabase(objectBody(request), throughputOf(request))
    .then((database) => resourceResponse(exchange, 201, database));
}

export function handleDatabase(exchange: Exchange): Reply {
  const { request, route, service } = exchange;
  const { resources } = service.engine;
  if (request.method === 'GET' || request.method === 'HEAD') {
    const database = resources.readDatabase(route.database);
    return readResponse(
      exchange,
      database,
      apiHeader(service.engine.account.databases[String(database._rid)]?.model?.api),
    );
  }
  if (request.method !== 'DELETE') throw methodNotAllowed(request);
  return resources
    .deleteDatabase(route.database, headerOf(request, 'if-match'))
    .then(() => emptyResponse(exchange, 204, METADATA_CHARGE.write));
}

/** Tells import, export and copy that a database or container belongs to another API. */
export function apiHeader(api: string | undefined): string[] {
  return api === undefined ? [] : ['x-orrery-api', api];
}

/** 200 with the resource, or 304 when the client has this version already. */
export function readResponse(
  exchange: Exchange,
  resource: JsonObject,
  extra: readonly string[] = [],
): HttpResponse {
  const known = headerOf(exchange.request, 'if-none-match');
  if (known !== undefined && (known === '*' || known === resource._etag)) {
    return emptyResponse(exchange, 304, METADATA_CHARGE.read);
  }
  return resourceResponse(exchange, 200, resource, extra);
}
