import { rangesOf } from '../../../account/index.ts';
import type { JsonObject } from '../../../base/index.ts';
import type { ContainerPath } from '../../../engine/index.ts';
import { ITEM_QUOTA, itemUsage } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { KEYLESS_BODY } from '../../../resource/index.ts';
import type { HttpRequest } from '../../../runtime/index.ts';
import type { Exchange, Reply } from '../http/exchange.ts';
import { methodNotAllowed } from '../http/method.ts';
import { isQuery } from '../http/query-request.ts';
import { containerPath, headerOf, isSet, objectBody, throughputOf } from '../http/request-headers.ts';
import { emptyResponse, METADATA_CHARGE, pathText, resourceResponse } from '../http/response.ts';
import { apiHeader, readResponse } from './database-handlers.ts';
import { metadataFeed } from './metadata-feed.ts';

export function handleContainers(exchange: Exchange): Reply {
  const { request, route, service } = exchange;
  const { resources } = service.engine;
  if (request.method === 'GET' || request.method === 'HEAD' || isQuery(request)) {
    const feed = { ownerRid: resources.databaseRid(route.database), name: 'DocumentCollections' };
    return metadataFeed(exchange, { ...feed, resources: resources.listContainers(route.database) });
  }
  if (request.method !== 'POST') throw methodNotAllowed(request);
  return resources
    .createContainer(route.database, containerToCreate(request), throughputOf(request))
    .then((container) => resourceResponse(exchange, 201, container, ownerHeaders(exchange, container)));
}

export function handleContainer(exchange: Exchange): Reply {
  const { request, route, service } = exchange;
  const { resources } = service.engine;
  const path = containerPath(route);
  requireOwner(exchange, path);
  switch (request.method) {
    case 'GET':
    case 'HEAD':
      return readContainer(exchange, path);
    case 'PUT':
      return resources
        .replaceContainer(path, objectBody(request), headerOf(request, 'if-match'))
        .then((container) => resourceResponse(exchange, 200, container, ownerHeaders(exchange, container)));
    case 'DELETE':
      return resources
        .deleteContainer(path, headerOf(request, 'if-match'))
        .then(() => emptyResponse(exchange, 204, METADATA_CHARGE.write));
    default:
      throw methodNotAllowed(request);
  }
}

/** The substatus 1003 tells a missing database from a missing container. */
function requireOwner({ service }: Exchange, { database }: ContainerPath): void {
  try {
    service.engine.resources.databaseRid(database);
  } catch (cause) {
    if (!(cause instanceof DatabaseError) || cause.code !== 'NotFound') throw cause;
    throw new DatabaseError('OwnerNotFound', 'Owner resource does not exist', { cause });
  }
}

async function readContainer(exchange: Exchange, path: ContainerPath) {
  const { request, service } = exchange;
  const container = service.engine.resources.readContainer(path);
  if (isSet(request, 'x-ms-documentdb-populatepartitionstatistics'))
    container.statistics = await Promise.all(statistics(exchange, path));
  const wantsQuota = isSet(request, 'x-ms-documentdb-populatequotainfo');
  const quota = wantsQuota ? await quotaHeaders(exchange, path, indexingModeOf(container)) : [];
  const { definition, databaseRid } = service.engine.resources.containerOf(path);
  const isGraph = service.engine.account.databases[databaseRid]?.model?.api === 'gremlin';
  const api = apiHeader(definition.model?.api ?? (isGraph ? 'gremlin' : undefined));
  return readResponse(exchange, container, [...ownerHeaders(exchange, container), ...quota, ...api]);
}

/** From this protocol version on, a container needs a partition key. */
const KEY_REQUIRED_SINCE = '2018-12-31';

function containerToCreate(request: HttpRequest): JsonObject {
  const body = objectBody(request);
  const version = headerOf(request, 'x-ms-version') ?? KEY_REQUIRED_SINCE;
  return version < KEY_REQUIRED_SINCE ? { ...body, partitionKey: body.partitionKey ?? KEYLESS_BODY } : body;
}

/** Sizes by range. The largest partition keys are not tracked. */
function statistics({ service }: Exchange, path: ContainerPath): Promise<JsonObject>[] {
  const { resources } = service.engine;
  return rangesOf(resources.containerOf(path)).map(async ({ id }) => {
    const { itemCount, itemBytes } = await resources.usage(path, id);
    return { id, sizeInKB: Math.ceil(itemBytes / 1024), documentCount: itemCount, partitionKeys: [] };
  });
}

function ownerHeaders({ route, service }: Exchange, container: JsonObject): string[] {
  const database = service.engine.resources.readDatabase(route.database);
  const path = pathText(`dbs/${String(database.id)}`);
  const headers = ['x-ms-content-path', String(database._rid), 'x-ms-alt-content-path', path];
  const hasOffer = Object.values(service.engine.account.offers).some(
    ({ resourceRid }) => resourceRid === container._rid,
  );
  return hasOffer || service.engine.account.serverless
    ? headers
    : [...headers, 'x-ms-share-throughput', 'true'];
}

async function quotaHeaders(
  { service }: Exchange,
  path: ContainerPath,
  indexingMode: string,
): Promise<string[]> {
  const { indexPercent, ...items } = await service.engine.resources.usage(path);
  const quota = `functions=25;storedProcedures=100;triggers=25;${ITEM_QUOTA}`;
  const usage = `functions=0;storedProcedures=0;triggers=0;${itemUsage(items)}`;
  const headers = ['x-ms-resource-quota', quota, 'x-ms-resource-usage', usage];
  const progress = String(indexPercent);
  headers.push('x-ms-documentdb-collection-index-transformation-progress', progress);
  if (indexingMode === 'lazy') headers.push('x-ms-documentdb-collection-lazy-indexing-progress', progress);
  return headers;
}

function indexingModeOf(container: { readonly [name: string]: unknown }): string {
  const policy = container.indexingPolicy as { readonly indexingMode?: string } | undefined;
  return policy?.indexingMode ?? '';
}
