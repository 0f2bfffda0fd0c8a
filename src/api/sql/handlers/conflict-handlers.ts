import type { Exchange, Reply } from '../http/exchange.ts';
import { methodNotAllowed } from '../http/method.ts';
import { isQuery } from '../http/query-request.ts';
import { containerPath, isSet, partitionKeyOf } from '../http/request-headers.ts';
import { emptyResponse, METADATA_CHARGE } from '../http/response.ts';
import { readResponse } from './database-handlers.ts';
import { metadataFeed } from './metadata-feed.ts';

/** `…/conflicts`: clients can list and query this feed, but not add to it. */
export function handleConflicts(exchange: Exchange): Reply {
  const { request, route, service } = exchange;
  const { conflicts, resources } = service.engine;
  if (request.method !== 'GET' && request.method !== 'HEAD' && !isQuery(request)) {
    throw methodNotAllowed(request);
  }
  const path = containerPath(route);
  const ownerRid = resources.containerOf(path).rid;
  return conflicts
    .list(path, isSet(request, 'x-orrery-conflict-details'), isSet(request, 'x-orrery-hidden-items'))
    .then((entries) => metadataFeed(exchange, { ownerRid, name: 'Conflicts', resources: entries }));
}

export function handleConflict(exchange: Exchange): Reply {
  const { request, route, service } = exchange;
  const { conflicts } = service.engine;
  const path = containerPath(route);
  const key = partitionKeyOf(request);
  switch (request.method) {
    case 'GET':
    case 'HEAD':
      return conflicts.read(path, route.id, key).then((conflict) => readResponse(exchange, conflict));
    case 'DELETE':
      return conflicts
        .delete(path, route.id, key)
        .then(() => emptyResponse(exchange, 204, METADATA_CHARGE.write));
    default:
      throw methodNotAllowed(request);
  }
}
