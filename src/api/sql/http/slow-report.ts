/** Reports a request on items: to the counter, the cost report, the log of slow operations and the trace. */

import { WeightedCache } from '../../../base/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import {
  type DescribedResponse,
  isCancellation,
  isOwnLimit,
  type OperationReport,
  type RequestKind,
  type RunningFacts,
} from '../../../monitor/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import { type QuerySpec, queryShape } from '../../../sql/index.ts';
import { outcomeOfStatus, policyAdditions, withShortLists } from '../../protocol/index.ts';
import type { Exchange } from './exchange.ts';
import { containerPath } from './request-headers.ts';
import { keysOf, operationOf, placeOf } from './request-subject.ts';

/** The largest query that gets index suggestions: planning a longer one would block other clients. */
const ADVISED_BYTES_MAX = 64 * 1024;
/** The operations that the latency SLA covers. */
const TIMED_KINDS: Readonly<Record<string, RequestKind>> = {
  read: 'read',
  query: 'query',
  list: 'query',
  create: 'write',
  upsert: 'write',
  replace: 'write',
  patch: 'write',
  delete: 'write',
};
/** The operations that have another name in the metrics. */
const METRIC_NAMES: Readonly<Record<string, string>> = {
  'change feed': 'changes',
  'delete partition key': 'deletePartitionKey',
};
const CHARGE_HEADER = 'x-ms-request-charge';
/** By the query's text. */
const shapes = new WeightedCache<string, string>(1 << 20);

function numberIn({ headers }: HttpResponse, name: string): number {
  const place = headers.indexOf(name);
  return place < 0 ? 0 : Number(headers[place + 1]);
}

/** Most responses have the charge of the one before, and parsing it is a large part of counting them. */
let lastCharge = { text: '0', units: 0 };

function chargeOf({ headers }: HttpResponse): number {
  const place = headers.indexOf(CHARGE_HEADER);
  const text = place < 0 ? '0' : String(headers[place + 1]);
  if (text !== lastCharge.text) lastCharge = { text, units: Number(text) };
  return lastCharge.units;
}

/** 400/1004 only tells the client to follow a query plan. */
function asksForPlan(response: HttpResponse): boolean {
  return response.status === 400 && numberIn(response, 'x-ms-substatus') === 1004;
}

/** Describes a request on items for the counter. A batch counts by its first operation that failed. */
export function described(exchange: Exchange, response: HttpResponse): DescribedResponse {
  const { route, statement, failure, failedStatuses, isReplyLost } = exchange;
  const name = statement === undefined ? operationOf(exchange) : 'statement';
  if (name === undefined || asksForPlan(response)) return response;
  const { database, container } = statement ?? route;
  const isRead = name === 'change feed' || statement?.isReadOnly || statement?.transfer?.action === 'read';
  const ended = {
    database,
    container,
    operation: METRIC_NAMES[name] ?? name,
    kind: TIMED_KINDS[name] ?? (isRead ? 'query' : 'write'),
    status: (isReplyLost ? undefined : failedStatuses?.[0]) ?? response.status,
    isOwnLimit: isOwnLimit(failure),
    charge: chargeOf(response),
    isUntimed: TIMED_KINDS[name] === undefined,
  };
  return { ...response, ended };
}

/** Counts the request's costs, lists it if it is slow, and traces it. Returns the response. */
export function noteIfSlow(exchange: Exchange, response: HttpResponse): HttpResponse {
  const { slowLog, runtime } = exchange.service;
  const durationMs = runtime.monotonicMs() - exchange.startedMs;
  if (slowLog === undefined) return response;
  const operation = operationOf(exchange);
  const { decidedIn, reasonToDecide } = exchange;
  if (decidedIn !== undefined) slowLog.noteDecided('nosql', placeOf(exchange), decidedIn, reasonToDecide);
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

/** Lists a stored procedure in `GET /running` until it ends. Its writes cannot stop halfway. */
export function listedAsExecuting<T>(exchange: Exchange, execution: Promise<T>): Promise<T> {
  const shape = `POST sprocs/${exchange.route.id}`;
  const describe = (): RunningFacts => ({ api: 'sql', ...placeOf(exchange), operation: 'execute', shape });
  const entry = { startedMs: exchange.startedMs, describe, cancel: undefined };
  return execution.finally(exchange.service.slowLog?.running.begin(entry));
}

function noteCosts(exchange: Exchange, operation: string, response: HttpResponse): void {
  const { slowLog, engine } = exchange.service;
  if (asksForPlan(response)) return;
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
    cancelled: isCancellation(exchange.failure),
    errorCode: response.status >= 400 ? response.status : undefined,
    decidedIn: exchange.decidedIn,
    suggestedIndexes: isAdvised ? policyAdditions(resources.missingIndexes(containerPath(route), query)) : [],
  };
}
