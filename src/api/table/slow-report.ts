/** Reports a slow request on entities. */
import { SHAPE_LENGTH_MAX } from '../../monitor/index.ts';
import { type ApiContext, policyAdditions, TABLE_LAYOUT } from '../protocol/index.ts';
import type { Meter } from './exchange.ts';
import type { Condition } from './filter.ts';
import { indexFilter } from './index-filter.ts';
import type { TableRequest } from './request.ts';
import { pathOf } from './tables.ts';

const ENTITY_OPERATIONS: Readonly<Record<string, string>> = {
  GET: 'read',
  PUT: 'replace',
  MERGE: 'merge',
  DELETE: 'delete',
};

/** Adds the request to the slow operations if it is one. */
export function noteIfSlow(
  { slowLog, runtime, engine }: ApiContext,
  { method, resource, table }: Pick<TableRequest, 'method' | 'resource' | 'table'>,
  meter: Meter,
  failed: boolean,
): void {
  const durationMs = runtime.monotonicMs() - meter.arrivedMs;
  if (!slowLog?.isSlow(durationMs) || !['entity', 'entities', 'batch'].includes(resource)) return;
  const { charge, condition, examined = null, returned = 0 } = meter;
  const onEntities = method === 'GET' ? 'query' : 'insert';
  const operation =
    resource === 'entity' ? ENTITY_OPERATIONS[method] : resource === 'batch' ? 'batch' : onEntities;
  const key = resource === 'entity' ? '(PartitionKey=?,RowKey=?)' : '';
  const filter = condition && conditionShape(condition);
  const suggestedIndexes = condition
    ? policyAdditions(engine.resources.missingIndexes(pathOf(table), indexFilter(condition)))
    : [];
  // The keys are the only index that the Table API itself defines.
  if (filter && !fixesPartition(condition) && (examined ?? 0) > 2 * (returned + 1))
    suggestedIndexes.push('PartitionKey eq ?');
  slowLog.add(durationMs, {
    api: 'table',
    database: TABLE_LAYOUT.database,
    container: meter.table ?? table,
    operation: operation ?? method,
    shape: filter || `${method} ${resource === 'batch' ? '$batch' : table + key}`,
    charge,
    itemsRead: examined,
    itemsReturned: returned,
    failed,
    suggestedIndexes,
  });
}

function fixesPartition(condition: Condition): boolean {
  if (condition.kind === 'compare') return condition.name === 'PartitionKey' && condition.operator === 'eq';
  return condition.kind === 'and' && condition.terms.some(fixesPartition);
}

function conditionShape(condition: Condition): string {
  if (condition.kind === 'compare') return `${condition.name} ${condition.operator} ?`;
  if (condition.kind === 'not') return `not (${conditionShape(condition.term)})`;
  const shapes = condition.terms.map((term) =>
    'terms' in term ? `(${conditionShape(term) || '?'})` : conditionShape(term),
  );
  return shapes.join(` ${condition.kind} `).slice(0, SHAPE_LENGTH_MAX + 1);
}
