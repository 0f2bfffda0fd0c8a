/** What a request on entities does and addresses, for injected faults and reports. */
import type { FaultOperation, FaultTarget } from '../protocol/index.ts';
import { firstRequestOf } from './batch.ts';
import type { Exchange } from './exchange.ts';
import type { Condition } from './filter.ts';
import { parseFilter } from './filter-parser.ts';
import { header, readJsonBody, type TableRequest } from './request.ts';
import { pathOf } from './tables.ts';

/** The `PartitionKey` that every match of the condition has. */
export function fixedPartitionOf(condition: Condition): string | undefined {
  if (condition.kind === 'and') return condition.terms.map(fixedPartitionOf).find((key) => key !== undefined);
  if (condition.kind !== 'compare' || condition.name !== 'PartitionKey') return undefined;
  return condition.operator === 'eq' ? String(condition.value.$v) : undefined;
}

/** Undefined for a request that no fault strikes. @throws TableError for a malformed transaction. */
export function faultTargetOf(exchange: Exchange): Omit<FaultTarget, 'loseReply'> | undefined {
  const { resource } = exchange.request;
  if (resource !== 'entity' && resource !== 'entities' && resource !== 'batch') return undefined;
  const request = resource === 'batch' ? firstRequestOf(exchange) : exchange.request;
  if (request === undefined) return undefined;
  return {
    api: 'table',
    containers: [pathOf(request.table)],
    operations: resource === 'batch' ? ['batch'] : operationsOf(request),
    keys: () => [partitionOf(request)].flatMap((key) => (key === undefined ? [] : [[key]])),
  };
}

function operationsOf({ method, key, http }: TableRequest): FaultOperation[] {
  if (method === 'GET') return [key === undefined ? 'query' : 'read'];
  if (method === 'POST') return ['create'];
  if (method === 'DELETE') return ['delete'];
  const kind = method === 'MERGE' ? 'patch' : 'replace';
  return header(http, 'if-match') === undefined ? ['upsert', kind] : [kind];
}

function partitionOf({ method, key, http, query }: TableRequest): string | undefined {
  if (key !== undefined) return key.partitionKey;
  if (method === 'GET') return fixedPartitionOf(parseFilter(query.get('$filter') ?? ''));
  const { PartitionKey } = readJsonBody(http);
  return typeof PartitionKey === 'string' ? PartitionKey : undefined;
}
