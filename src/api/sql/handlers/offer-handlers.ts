import { isJsonObject, type JsonObject } from '../../../base/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { type Throughput, throughputMin } from '../../../resource/index.ts';
import type { HttpRequest } from '../../../runtime/index.ts';
import type { Exchange, Reply } from '../http/exchange.ts';
import { methodNotAllowed } from '../http/method.ts';
import { isQuery } from '../http/query-request.ts';
import { headerOf, isSet, objectBody } from '../http/request-headers.ts';
import { resourceResponse } from '../http/response.ts';
import { readResponse } from './database-handlers.ts';
import { metadataFeed } from './metadata-feed.ts';

const MIGRATION_HEADERS = {
  autoscale: 'x-ms-cosmos-migrate-offer-to-autopilot',
  manual: 'x-ms-cosmos-migrate-offer-to-manual-throughput',
} as const;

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
      warnOfUnnamedMigration(exchange);
      return resources
        .replaceOffer(route.id, objectBody(request), headerOf(request, 'if-match'), migrationOf(request))
        .then((offer) => resourceResponse(exchange, 200, offer, offerHeaders(offer)));
    default:
      throw methodNotAllowed(request);
  }
}

function migrationOf(request: HttpRequest): Throughput['kind'] | undefined {
  return (['autoscale', 'manual'] as const).find((kind) => isSet(request, MIGRATION_HEADERS[kind]));
}

function kindOf({ content }: JsonObject): Throughput['kind'] {
  return isJsonObject(content) && isJsonObject(content.offerAutopilotSettings) ? 'autoscale' : 'manual';
}

/** Why Azure would refuse a replace that changes the offer's kind; undefined for any other replace. */
export function unnamedMigration({ request, route, service }: Exchange): string | undefined {
  const kind = kindOf(objectBody(request));
  if (migrationOf(request) !== undefined || kind === kindOf(service.engine.resources.readOffer(route.id)))
    return undefined;
  return `To move an offer to ${kind} throughput, Azure needs the header ${MIGRATION_HEADERS[kind]}: true.`;
}

function warnOfUnnamedMigration(exchange: Exchange): void {
  const reason = unnamedMigration(exchange);
  if (reason !== undefined) exchange.service.warn(reason);
}

function offerHeaders(offer: JsonObject): string[] {
  const { content } = offer;
  const minimums = isJsonObject(content) ? content.offerMinimumThroughputParameters : undefined;
  const highestEver = isJsonObject(minimums) ? Number(minimums.maxThroughputEverProvisioned ?? 0) : 0;
  const isPending = isJsonObject(content) && content.isOfferReplacePending === true;
  const least = throughputMin(kindOf(offer), { highestEver });
  return ['x-ms-offer-replace-pending', String(isPending), 'x-ms-cosmos-min-throughput', String(least)];
}
