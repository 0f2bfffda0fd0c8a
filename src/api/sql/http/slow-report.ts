/** Reports a slow request on items. */
import { type LatencyKind, namesOf, type OperationReport } from '../../../monitor/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import { queryShape } from '../../../sql/index.ts';
import { policyAdditions, withShortLists } from '../../protocol/index.ts';
import type { Exchange } from './exchange.ts';
import { isQuery, isQueryPlan } from './query-request.ts';
import { containerPath, headerOf, isSet } from './request-headers.ts';

/** The largest query that gets index suggestions: planning a longer one would block other clients. */
const ADVISED_BYTES_MAX = 64 * 1024;
const ITEM_OPERATIONS: Readonly<Record<string, string>> = {
  GET: 'read',
  HEAD: 'read',
  PUT: 'replace',
  PATCH: 'patch',
  DELETE: 'delete',
};

const LATENCY_KINDS: Readonly<Record<string, LatencyKind>> = {
  ...{ read: 'read', query: 'query', list: 'query' },
  ...{ create: 'write', upsert: 'write', replace: 'write', patch: 'write', delete: 'write' },
};
const CHARGE_HEADER = 'x-ms-request-charge';

function numberIn({ headers }: HttpResponse, name: string): number {
  const place = headers.indexOf(name);
  return place < 0 ? 0 : Number(headers[place + 1]);
}

/** Counts the request's latency, lists it if it is slow, and traces it. Returns the response. */
export function noteIfSlow(exchange: Exchange, response: HttpResponse): HttpResponse {
  const { slowLog, runtime } = exchange.service;
  const durationMs = runtime.monotonicMs() - exchange.startedMs;
  if (slowLog === undefined) return response;
  const operation = operationOf(exchange);
  const kind = response.status < 400 ? LATENCY_KINDS[operation ?? ''] : undefined;
  if (kind !== undefined)
    slowLog.latencies.note(kind, (exchange.queuedMs ?? 0) + durationMs, numberIn(response, CHARGE_HEADER));
  if (!slowLog.wants(durationMs)) return response;
  const { headers, method } = exchange.request;
  if (operation === undefined) {
    const describe = () => reportOf(exchange, `${method} ${exchange.route.kind}`, response, false);
    slowLog.trace(durationMs, () => ({ ...describe(), shape: '' }), headers);
  } else slowLog.report(durationMs, (isSlow) => reportOf(exchange, operation, response, isSlow), headers);
  return response;
}

/** Undefined for metadata, and for a statement, which its own API reports. */
function operationOf({ route, request }: Exchange): string | undefined {
  if (route.kind === 'item') return ITEM_OPERATIONS[request.method];
  if (route.kind === 'key-delete') return 'delete partition key';
  if (route.kind === 'script') return request.method === 'POST' ? 'execute' : undefined;
  if (route.kind !== 'items' || isQueryPlan(request)) return undefined;
  if (request.method !== 'POST') return headerOf(request, 'a-im') === undefined ? 'list' : 'change feed';
  if (isSet(request, 'x-ms-cosmos-is-batch-request')) return 'batch';
  if (isQuery(request)) return 'query';
  return isSet(request, 'x-ms-documentdb-is-upsert') ? 'upsert' : 'create';
}

function reportOf(
  exchange: Exchange,
  operation: string,
  response: HttpResponse,
  isSlow: boolean,
): OperationReport {
  const { service, route, request, query, itemsRead } = exchange;
  const { account, resources } = service.engine;
  const [database, container] = namesOf(account, route.container) ?? [route.database, route.container];
  const found = operation === 'read' ? Number(response.status === 200) : undefined;
  const target = route.kind === 'script' ? `sprocs/${route.id}` : route.kind === 'item' ? 'docs/?' : 'docs';
  const isAdvised = isSlow && query !== undefined && request.body.length <= ADVISED_BYTES_MAX;
  return {
    api: 'sql',
    database,
    container,
    operation,
    shape: query ? withShortLists(queryShape(query.query)) : `${request.method} ${target}`,
    charge: numberIn(response, CHARGE_HEADER),
    itemsRead: found ?? itemsRead ?? null,
    itemsReturned: found ?? numberIn(response, 'x-ms-item-count'),
    failed: response.status >= 400,
    suggestedIndexes: isAdvised ? policyAdditions(resources.missingIndexes(containerPath(route), query)) : [],
  };
}
