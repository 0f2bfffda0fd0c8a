import { finish, finishInTurns, type JsonObject } from '../../../base/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { CooperativeScheduler, type HttpResponse } from '../../../runtime/index.ts';
import { beginEnvironment, resourceSteps } from '../../../sql/index.ts';
import type { Exchange, Reply } from '../http/exchange.ts';
import { feedBody, type Page, resourcePage, resultPage } from '../http/feed.ts';
import { isQuery, querySpecOf } from '../http/query-request.ts';
import { headerOf, itemCountMaxOf } from '../http/request-headers.ts';
import { commonHeaders, METADATA_CHARGE } from '../http/response.ts';
import { checkQueryStrictly } from './strict-queries.ts';

export interface MetadataFeed {
  /** rid of the parent; empty at the top. */
  readonly ownerRid: string;
  /** Name of the array in the body, as `Databases`. */
  readonly name: string;
  readonly resources: readonly JsonObject[];
  /** The feed is returned in one page and in the given order: a routing map with gaps would be useless. */
  readonly isWhole?: true;
}

/** The timeout of a query over metadata. */
const QUERY_MS_MAX = 5_000;

/**
 * Lists or queries metadata. Clients never ask for plans here, so the whole query runs in this place.
 * `extra` headers are appended.
 */
export function metadataFeed(exchange: Exchange, feed: MetadataFeed, extra: readonly string[] = []): Reply {
  const { request } = exchange;
  const pageRequest = {
    itemCountMax: itemCountMaxOf(request),
    continuation: headerOf(request, 'x-ms-continuation'),
  };
  const respond = (page: Page) => pageResponse(exchange, feed, page, extra);
  if (isQuery(request)) {
    return queryOver(exchange, feed.resources).then((rows) => respond(resultPage(rows, pageRequest)));
  }
  if (feed.isWhole === true) return respond({ rows: feed.resources.map(toText), continuation: undefined });
  return respond(resourcePage(feed.resources, pageRequest));
}

/** Yields and times out like any query, since joins can turn a few rows of metadata into billions. */
async function queryOver(exchange: Exchange, resources: readonly JsonObject[]): Promise<readonly string[]> {
  const { runtime } = exchange.service;
  const spec = querySpecOf(exchange.request);
  checkQueryStrictly(exchange, spec);
  const untilMs = runtime.monotonicMs() + QUERY_MS_MAX;
  const turn = new CooperativeScheduler(runtime).begin();
  return finishInTurns(resourceSteps(spec, resources, beginEnvironment(runtime)), () => {
    if (runtime.monotonicMs() < untilMs) return turn();
    throw new DatabaseError('RequestTimeout', `The query did not end within ${QUERY_MS_MAX} ms.`);
  });
}

function pageResponse(
  exchange: Exchange,
  feed: MetadataFeed,
  { rows, continuation }: Page,
  extra: readonly string[],
): HttpResponse {
  const headers = [
    ...commonHeaders(exchange, METADATA_CHARGE.feed),
    'x-ms-item-count',
    String(rows.length),
    ...extra,
  ];
  if (continuation !== undefined) headers.push('x-ms-continuation', continuation);
  const { body, release } = finish(feedBody(feed.ownerRid, feed.name, rows));
  return { status: 200, headers, body, onSent: release };
}

function toText(resource: JsonObject): string {
  return JSON.stringify(resource);
}
