/** What a request on items does and addresses, for injected faults and reports. */
import { namesOf } from '../../../monitor/index.ts';
import { type PartitionKey, parsePartitionKeyHeader, partitionKeyRange } from '../../../resource/index.ts';
import type { FaultOperation, FaultTarget } from '../../protocol/index.ts';
import { clientOf } from '../../protocol/index.ts';
import { parseBatch } from './batch-body.ts';
import type { Exchange } from './exchange.ts';
import { isQuery, isQueryPlan } from './query-request.ts';
import { feedScope, headerOf, isSet, partitionKeyOf, rangeIdOf } from './request-headers.ts';

const ITEM_OPERATIONS: Readonly<Record<string, string>> = {
  GET: 'read',
  HEAD: 'read',
  PUT: 'replace',
  PATCH: 'patch',
  DELETE: 'delete',
};

/** The operations that have another name in a fault's rule. */
const FAULT_NAMES: Readonly<Record<string, FaultOperation>> = {
  list: 'query',
  'change feed': 'change-feed',
  'delete partition key': 'delete',
};

/** Undefined for metadata, and for a statement, which its own API reports. */
export function operationOf({ route, request }: Exchange): string | undefined {
  if (route.kind === 'item') return ITEM_OPERATIONS[request.method];
  if (route.kind === 'key-delete') return 'delete partition key';
  if (route.kind === 'script') return request.method === 'POST' ? 'execute' : undefined;
  if (route.kind !== 'items' || isQueryPlan(request)) return undefined;
  if (request.method !== 'POST') return headerOf(request, 'a-im') === undefined ? 'list' : 'change feed';
  if (isSet(request, 'x-ms-cosmos-is-batch-request')) return 'batch';
  if (isQuery(request)) return 'query';
  return isSet(request, 'x-ms-documentdb-is-upsert') ? 'upsert' : 'create';
}

/** The names of the database and the container, also where the request has their rids. */
export function placeOf({ service, route }: Exchange): { database: string; container: string } {
  const names = namesOf(service.engine.account, route.container);
  return { database: names?.[0] ?? route.database, container: names?.[1] ?? route.container };
}

/** The key in the header, or those of a bulk request's operations. @throws DatabaseError if malformed. */
export function keysOf({ request, batch }: Exchange, operation: string): PartitionKey[] {
  const key = partitionKeyOf(request);
  if (key !== undefined) return key.length === 0 ? [] : [key];
  if (operation !== 'batch') return [];
  return (batch ?? parseBatch(request.body)).flatMap(({ partitionKey }) =>
    partitionKey === undefined ? [] : [parsePartitionKeyHeader(partitionKey)],
  );
}

/** Undefined for a request that no fault strikes. */
export function faultTargetOf(exchange: Exchange): FaultTarget | undefined {
  const { request } = exchange;
  const operation = operationOf(exchange);
  if (operation === undefined) return undefined;
  return {
    api: 'nosql',
    containers: [placeOf(exchange)],
    operations: [FAULT_NAMES[operation] ?? (operation as FaultOperation)],
    keys: () => keysOf(exchange, operation),
    isWithin: (prefix) => isWithin(exchange, prefix),
    namesRange:
      rangeIdOf(request) !== undefined && !(operation === 'query' && clientOf(request).retriesGoneRange),
    loseReply: () => {
      exchange.isReplyLost = true;
    },
  };
}

/** Whether the request's effective keys all belong to a key or prefix, whose components are given as text. */
function isWithin({ request, route, service }: Exchange, prefix: readonly string[]): boolean {
  const { epkRange, path } = feedScope(request, route);
  if (epkRange === undefined) return false;
  const { partitionKey } = service.engine.resources.containerOf(path).definition;
  if (prefix.length > partitionKey.paths.length) return false;
  const keys = prefix.reduce<PartitionKey[]>(
    (heads, text) => heads.flatMap((head) => componentsOf(text).map((last) => [...head, last])),
    [[]],
  );
  return keys.some((key) => {
    const { min, max } = partitionKeyRange(partitionKey, key);
    return epkRange.min >= min && (epkRange.max <= max || epkRange.max === `${min}FF`);
  });
}

/** The key components that have this text. */
function componentsOf(text: string): PartitionKey {
  return [text, Number(text), true, false, null].filter((value) => String(value) === text);
}
