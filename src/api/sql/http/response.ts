import { finish, finishInTurns, type JsonObject } from '../../../base/index.ts';
import type { FeedResult, ItemResult, ResultHead } from '../../../engine/index.ts';
import { ITEM_QUOTA, itemUsage } from '../../../engine/index.ts';
import { CooperativeScheduler, type HttpResponse } from '../../../runtime/index.ts';
import { clientOf } from '../../protocol/index.ts';
import type { PooledBody } from './body-pool.ts';
import type { Exchange, Reply } from './exchange.ts';
import { feedBody, isLongBody } from './feed.ts';
import { readsOneRange } from './request-headers.ts';

/**
 * Builds responses in the protocol's form. Headers are built directly as the flat list that goes to the
 * socket: on the fastest requests, handling headers is the cost that is left to save.
 */

const GATEWAY_VERSION = 'version=2.14.0';
const SERVICE_VERSION = 'version=2.14.0.0';
const SCHEMA_VERSION = '1.18';

export const SCRIPT_LOG_HEADER = 'x-ms-documentdb-script-log-results';

/** Request units of operations on metadata, which draw on no container's throughput. */
export const METADATA_CHARGE = { read: 1, feed: 2, write: 4.95, replace: 9.9 } as const;

/** The headers of every answer, failures included. */
export function commonHeaders(exchange: Pick<Exchange, 'activityId'>, charge: number): string[] {
  return [
    'content-type',
    'application/json',
    'x-ms-activity-id',
    exchange.activityId,
    'x-ms-request-charge',
    chargeText(charge),
    'x-ms-gatewayversion',
    GATEWAY_VERSION,
    'x-ms-serviceversion',
    SERVICE_VERSION,
    'x-ms-schemaversion',
    SCHEMA_VERSION,
  ];
}

/** The headers of every answer that came from a partition. */
export function dataHeaders(exchange: Exchange, head: ResultHead): string[] {
  const lsn = String(head.lsn);
  const headers = [
    'content-type',
    'application/json',
    'x-ms-activity-id',
    exchange.activityId,
    'x-ms-request-charge',
    chargeText(head.charge),
    'x-ms-gatewayversion',
    GATEWAY_VERSION,
    'x-ms-serviceversion',
    SERVICE_VERSION,
    'x-ms-schemaversion',
    SCHEMA_VERSION,
    'x-ms-session-token',
    sessionTokenFor(exchange, head),
    // Clients index their session tokens by these two paths.
    'x-ms-content-path',
    head.containerRid,
    'x-ms-alt-content-path',
    pathText(head.containerPath),
    'x-ms-documentdb-partitionkeyrangeid',
    head.rangeId,
    'lsn',
    lsn,
    'x-ms-cosmos-llsn',
    lsn,
    'x-ms-quorum-acked-lsn',
    lsn,
    'x-ms-request-duration-ms',
    durationText(exchange),
  ];
  exchange.decidedIn = head.decidedIn;
  addDecider(headers, head);
  if (head.usage !== undefined)
    headers.push('x-ms-resource-quota', ITEM_QUOTA, 'x-ms-resource-usage', itemUsage(head.usage));
  return headers;
}

/** Names the region that has decided a write. A header holds only ASCII. */
export function addDecider(headers: string[], { decidedIn }: ResultHead): void {
  if (decidedIn !== undefined)
    headers.push('x-orrery-decided-in', encodeURI(decidedIn).replaceAll('%20', ' '));
}

function sessionTokenFor({ request }: Exchange, { sessionToken, rangeId }: ResultHead): string {
  if (!sessionToken.includes(',') || !readsOneRange(request)) return sessionToken;
  const tokens = sessionToken.split(',');
  return tokens.findLast((token) => token.startsWith(`${rangeId}:`)) ?? (tokens[0] as string);
}

/** `isMinimal`: the client does not want the item back. */
export function itemResponse(exchange: Exchange, answer: ItemResult, isMinimal = false): HttpResponse {
  const headers = dataHeaders(exchange, answer);
  if (answer.etag !== undefined) headers.push('etag', answer.etag);
  if (answer.itemLsn !== undefined) headers.push('x-ms-item-lsn', String(answer.itemLsn));
  return { status: answer.status, headers, body: isMinimal ? undefined : answer.body };
}

/** `extra` headers are appended. Building a large page yields to the event loop. */
export function feedResponse(exchange: Exchange, answer: FeedResult, extra: readonly string[] = []): Reply {
  const { rows, continuation, containerRid } = answer;
  exchange.itemsRead = answer.examinedCount;
  exchange.scan = answer.scan;
  exchange.isUnselective = answer.isUnselective;
  const respond = ({ body, release }: PooledBody): HttpResponse => {
    const headers = dataHeaders(exchange, answer);
    headers.push('x-ms-item-count', String(rows.length));
    if (continuation !== undefined) headers.push('x-ms-continuation', continuation);
    return { status: 200, headers: [...headers, ...extra], body, onSent: release };
  };
  const making = feedBody(containerRid, 'Documents', rows, selfLinkFor(exchange, containerRid));
  if (!isLongBody(rows)) return respond(finish(making));
  return finishInTurns(making, new CooperativeScheduler(exchange.service.runtime).begin()).then(respond);
}

function selfLinkFor({ request, service }: Exchange, containerRid: string): string | undefined {
  if (!clientOf(request).filesTokensBySelf) return undefined;
  const container = service.engine.account.containers[containerRid];
  return container && `dbs/${container.databaseRid}/colls/${containerRid}/docs/`;
}

/** A resource that is metadata; `extra` headers are appended. */
export function resourceResponse(
  exchange: Exchange,
  status: 200 | 201,
  resource: JsonObject,
  extra: readonly string[] = [],
): HttpResponse {
  const charge =
    METADATA_CHARGE[exchange.request.method === 'GET' ? 'read' : status === 201 ? 'write' : 'replace'];
  const headers = [...commonHeaders(exchange, charge), 'etag', String(resource._etag), ...extra];
  headers.push('x-ms-request-duration-ms', durationText(exchange));
  return { status, headers, body: JSON.stringify(resource) };
}

export function emptyResponse(exchange: Exchange, status: 204 | 304, charge: number): HttpResponse {
  return { status, headers: commonHeaders(exchange, charge), body: undefined };
}

/** At most two decimals. */
function chargeText(charge: number): string {
  return Number.isInteger(charge) ? String(charge) : String(Math.round(charge * 100) / 100);
}

function durationText(exchange: Exchange): string {
  const microseconds = Math.round((exchange.service.runtime.monotonicMs() - exchange.startedMs) * 1000);
  // Formats integers only: finding the shortest digits of a fraction takes a microsecond.
  return `${Math.floor(microseconds / 1000)}.${`${1000 + (microseconds % 1000)}`.slice(1)}`;
}

let lastPath = '';
let lastPathText = '';

/** Clients compare the path with the one they send, which is percent-encoded. */
export function pathText(path: string): string {
  if (path !== lastPath) {
    lastPath = path;
    lastPathText = encodeURI(path);
  }
  return lastPathText;
}
