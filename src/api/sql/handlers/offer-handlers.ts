import { isJsonObject, type JsonObject } from '../../../base/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { throughputMin } from '../../../resource/index.ts';
import type { Exchange, Reply } from '../http/exchange.ts';
import { methodNotAllowed } from '../http/method.ts';
import { isQuery } from '../http/query-request.ts';
import { headerOf, objectBody } from '../http/request-headers.ts';
import { resourceResponse } from '../http/response.ts';
import { readResponse } from './database-handlers.ts';
import { metadataFeed } from './metadata-feed.ts';

export function handleOffers(exchange: Exchange): Reply {
  const { request, service } = exchange;
  if (request.method !== 'GET' && request.method !== 'HEAD' && !isQuery(request))
    throw methodNotAllowed(request);
  return metadataFeed(exchange, {
    ownerRid: '',
    name: 'Offers',
    resources: service.engine.resources.listOffers(),
  });
}

export function handleOffer(exchange: Exchange): Reply {
  const { request, route, service } = exchange;
  const { resources } = service.engine;
  // Clients that take a self link for an id ask for `offers/offers/{rid}/`.
  if (route.id.includes('/'))
    throw new DatabaseError('BadRequest', `'${route.id}' is not the rid of an offer.`);
  switch (request.method) {
    case 'GET':
    case 'HEAD': {
      const offer = resources.readOffer(route.id);
      return readResponse(exchange, offer, offerHeaders(offer));
    }
    case 'PUT':
      return resources
        .replaceOffer(route.id, objectBody(request), headerOf(request, 'if-match'))
        .then((offer) => resourceResponse(exchange, 200, offer, offerHeaders(offer)));
    default:
      throw methodNotAllowed(request);
  }
}

function offerHeaders(offer: JsonObject): string[] {
  const { content } = offer;
  const isAutoscale = isJsonObject(content) && content.offerAutopilotSettings !== undefined;
  const minimums = isJsonObject(content) ? content.offerMinimumThroughputParameters : undefined;
  const highestEver = isJsonObject(minimums) ? Number(minimums.maxThroughputEverProvisioned ?? 0) : 0;
  const isPending = isJsonObject(content) && content.isOfferReplacePending === true;
  const least = throughputMin(isAutoscale ? 'autoscale' : 'manual', { highestEver });
  return ['x-ms-offer-replace-pending', String(isPending), 'x-ms-cosmos-min-throughput', String(least)];
}
