/** Reports a slow request on entities. */
import {
  type EndedRequest,
  type Ending,
  isCancellation,
  keepsMost,
  type OperationReport,
  scanByReads,
} from '../../monitor/index.ts';
import { type ApiContext, outcomeOfStatus, policyAdditions, TABLE_LAYOUT } from '../protocol/index.ts';
import type { Meter } from './exchange.ts';
import { conditionShape } from './filter.ts';
import { indexFilter } from './index-filter.ts';
import type { TableRequest } from './request.ts';
import { fixedPartitionOf } from './request-subject.ts';
import { pathOf } from './tables.ts';

/** A statement of the console has no HTTP request of this API. */
type Reported = Pick<TableRequest, 'method' | 'resource' | 'table'> &
  Partial<Pick<TableRequest, 'http' | 'key'>>;

const ENTITY_OPERATIONS: Readonly<Record<string, string>> = {
  GET: 'read',
  PUT: 'replace',
  MERGE: 'merge',
  DELETE: 'delete',
};

const ON_ENTITIES = ['entity', 'entities', 'batch'];

function operationOf({ method, resource }: Pick<Reported, 'method' | 'resource'>): string {
  if (resource === 'entity') return ENTITY_OPERATIONS[method] ?? 'unsupported';
  return resource === 'batch' ? 'batch' : method === 'GET' ? 'query' : 'insert';
}

/** Describes the request for the counter; undefined for metadata. */
export function endedRequest(request: Reported, meter: Meter, ending: Ending): EndedRequest | undefined {
  const { method, resource, table } = request;
  if (!ON_ENTITIES.includes(resource)) return undefined;
  return {
    database: TABLE_LAYOUT.database,
    container: meter.table ?? table,
    operation: operationOf(request),
    kind: method !== 'GET' ? 'write' : resource === 'entity' ? 'read' : 'query',
    status: ending.status,
    isOwnLimit: ending.isOwnLimit,
    charge: meter.charge,
  };
}

/** Counts the request's costs, lists it if it is slow, and traces it. */
export function noteIfSlow(context: ApiContext, request: Reported, meter: Meter, failed: boolean): void {
  const { slowLog, runtime } = context;
  const durationMs = runtime.monotonicMs() - meter.arrivedMs;
  if (slowLog === undefined || !ON_ENTITIES.includes(request.resource)) return;
  const describe = (isSlow: boolean) => ({ ...reportOf(context, request, meter, isSlow), failed });
  if (slowLog.costs !== undefined) {
    const key =
      request.key?.partitionKey ??
      meter.partitionKey ??
      (meter.condition && fixedPartitionOf(meter.condition));
    slowLog.costs.note(describe, {
      outcome: outcomeOfStatus(meter.failedStatus ?? 200),
      keys: key === undefined ? [] : [[key]],
      scan: scanByReads(meter.examined ?? 0, meter.returned ?? 0),
      isUnselective: keepsMost(meter.examined ?? 0, meter.returned ?? 0),
      revision: context.engine.account.revision,
    });
  }
  if (slowLog.wants(durationMs)) slowLog.report(durationMs, describe, request.http?.headers);
}

function reportOf(
  { engine }: ApiContext,
  { method, resource, table }: Reported,
  meter: Meter,
  isSlow: boolean,
): Omit<OperationReport, 'failed'> {
  const { charge, condition, examined = null, returned = 0 } = meter;
  const key = resource === 'entity' ? '(PartitionKey=?,RowKey=?)' : '';
  const filter = condition && conditionShape(condition);
  const suggestedIndexes =
    isSlow && condition
      ? policyAdditions(engine.resources.missingIndexes(pathOf(table), indexFilter(condition)))
      : [];
  // The keys are the only index that the Table API itself defines.
  if (filter && fixedPartitionOf(condition) === undefined && (examined ?? 0) > 2 * (returned + 1))
    suggestedIndexes.push('PartitionKey eq ?');
  return {
    api: 'table',
    database: TABLE_LAYOUT.database,
    container: meter.table ?? table,
    operation: operationOf({ method, resource }),
    shape: filter || `${method} ${resource === 'batch' ? '$batch' : table + key}`,
    charge,
    itemsRead: examined,
    itemsReturned: returned,
    cancelled: isCancellation(meter.failure),
    errorCode: meter.failedStatus,
    decidedIn: meter.decidedIn,
    suggestedIndexes,
  };
}
