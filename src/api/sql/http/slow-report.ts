/** Reports a slow request on items. */

import { WeightedCache } from '../../../base/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { LatencyKind, OperationReport, RunningFacts } from '../../../monitor/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import { type QuerySpec, queryShape } from '../../../sql/index.ts';
import { outcomeOfStatus, policyAdditions, withShortLists } from '../../protocol/index.ts';
import type { Exchange } from './exchange.ts';
import { containerPath } from './request-headers.ts';
import { keysOf, operationOf, placeOf } from './request-subject.ts';

/** The largest query that gets index suggestions: planning a longer one would block other clients. */
const ADVISED_BYTES_MAX = 64 * 1024;
const LATENCY_KINDS: Readonly<Record<string, LatencyKind>> = {
  read: 'read',
  query: 'query',
  list: 'query',
  create: 'write',
  upsert: 'write',
  replace: 'write',
  patch: 'write',
  delete: 'write',
};
const CHARGE_HEADER = 'x-ms-request-charge';
/** By the query's text. */
const shapes = new WeightedCache<string, string>(1 << 20);

function numberIn({ headers }: HttpResponse, name: string): number {
  const place = headers.indexOf(name);
  return place < 0 ? 0 : Number(headers[place + 1]);
}

/** Counts the request's latency and costs, lists it if it is slow, and traces it. Returns the response. */
export function noteIfSlow(exchange: Exchange, response: HttpResponse): HttpResponse {
  const { slowLog, runtime } = exchange.service;
  const durationMs = runtime.monotonicMs() - exchange.startedMs;
  if (slowLog === undefined) return response;
  const operation = operationOf(exchange);
  const { decidedIn, reasonToDecide } = exchange;
  if (decidedIn !== undefined) slowLog.noteDecided('nosql', placeOf(exchange), decidedIn, reasonToDecide);
  const kind = response.status < 400 ? LATENCY_KINDS[operation ?? ''] : undefined;
  if (kind !== undefined)
    slowLog.latencies.note(kind, (exchange.queuedMs ?? 0) + durationMs, numberIn(response, CHARGE_HEADER));
  if (slowLog.costs !== undefined && operation !== undefined) noteCosts(exchange, operation, response);
  if (!slowLog.wants(durationMs)) return response;
  const { headers, method } = exchange.request;
  if (operation === undefined) {
    const describe = () => reportOf(exchange, `${method} ${exchange.route.kind}`, response, false);
    slowLog.trace(durationMs, () => ({ ...describe(), shape: '' }), headers);
  } else slowLog.report(durationMs, (isSlow) => reportOf(exchange, operation, response, isSlow), headers);
  return response;
}

/** Lists a query in `GET /running` while it reads this page. */
export function listedAsRunning<T>(exchange: Exchange, spec: QuerySpec, page: Promise<T>): Promise<T> {
  const describe = (): RunningFacts => ({
    api: 'sql',
    ...placeOf(exchange),
    operation: 'query',
    shape: shapeOf(spec),
  });
  return exchange.service.slowLog?.running.page(exchange.startedMs, describe, page) ?? page;
}

function noteCosts(exchange: Exchange, operation: string, response: HttpResponse): void {
  const { slowLog, engine } = exchange.service;
  // 400/1004 only tells the client to follow a query plan.
  if (response.status === 400 && numberIn(response, 'x-ms-substatus') === 1004) return;
  slowLog?.costs?.note((isAdvised) => reportOf(exchange, operation, response, isAdvised), {
    outcome: outcomeOfStatus(exchange.failedStatuses?.[0] ?? response.status),
    furtherOutcomes: exchange.failedStatuses?.slice(1).map(outcomeOfStatus),
    keys: validKeysOf(exchange, operation),
    revision: engine.account.revision,
    scan: exchange.scan,
    isUnselective: exchange.isUnselective,
    isIndexed: lacksOnlyComposites,
  });
}

function validKeysOf(exchange: Exchange, operation: string): ReturnType<typeof keysOf> {
  try {
    return keysOf(exchange, operation);
  } catch (error) {
    if (error instanceof DatabaseError) return [];
    throw error;
  }
}

function lacksOnlyComposites(additions: readonly string[]): boolean {
  return additions.every((addition) => addition.startsWith('{"compositeIndexes"'));
}

function shapeOf({ query }: QuerySpec): string {
  let shape = shapes.get(query);
  if (shape === undefined) {
    shape = withShortLists(queryShape(query));
    shapes.set(query, shape, query.length + shape.length + 100);
  }
  return shape;
}

function reportOf(
  exchange: Exchange,
  operation: string,
  response: HttpResponse,
  isSlow: boolean,
): OperationReport {
  const { service, route, request, query, itemsRead } = exchange;
  const { resources } = service.engine;
  const { database, container } = placeOf(exchange);
  const found = operation === 'read' ? Number(response.status === 200) : undefined;
  const target = route.kind === 'script' ? `sprocs/${route.id}` : route.kind === 'item' ? 'docs/?' : 'docs';
  const isAdvised = isSlow && query !== undefined && request.body.length <= ADVISED_BYTES_MAX;
  return {
    api: 'sql',
    database,
    container,
    operation,
    shape: query ? shapeOf(query) : `${request.method} ${target}`,
    charge: numberIn(response, CHARGE_HEADER),
    itemsRead: found ?? itemsRead ?? null,
    itemsReturned: found ?? numberIn(response, 'x-ms-item-count'),
    failed: response.status >= 400,
    errorCode: response.status >= 400 ? response.status : undefined,
    decidedIn: exchange.decidedIn,
    suggestedIndexes: isAdvised ? policyAdditions(resources.missingIndexes(containerPath(route), query)) : [],
  };
}
