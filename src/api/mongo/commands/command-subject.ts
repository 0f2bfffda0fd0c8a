/** What a command on documents does and addresses, for injected faults and reports. */
import type { PartitionKey } from '../../../resource/index.ts';
import type { FaultOperation } from '../../protocol/index.ts';
import {
  type Doc,
  firstName,
  isDoc,
  isTruthy,
  type MaybeValue,
  type Value,
  valueAtPath,
} from '../bson/index.ts';
import { containerIdOf } from '../catalog/namespace.ts';
import type { Operation } from '../operation.ts';
import { operatorsOf, scalarOf } from '../query/planning/lowering.ts';

const listOf = (value: MaybeValue): Value[] => (Array.isArray(value) ? value : []);

/** The documents of an insert, or the statements of an update or delete. */
function statementsOf(body: Doc): Value[] {
  return listOf(body.get('documents') ?? body.get('updates') ?? body.get('deletes'));
}

/** Empty for a command that no fault strikes. */
export function faultOperationsOf(body: Doc): FaultOperation[] {
  const statements = statementsOf(body).filter(isDoc);
  const batch: FaultOperation[] = statements.length > 1 ? ['batch'] : [];
  switch (firstName(body)) {
    case 'find':
    case 'count':
    case 'distinct':
    case 'getMore':
      return ['query', 'read'];
    case 'aggregate':
      return firstStageOf(body)?.has('$changeStream') ? ['change-feed'] : ['query', 'read'];
    case 'insert':
      return ['create', ...batch];
    case 'delete':
      return ['delete', ...batch];
    case 'update':
      return [...new Set(statements.flatMap((statement) => updateOperationsOf(statement, 'u'))), ...batch];
    case 'findAndModify':
    case 'findandmodify':
      return isTruthy(body.get('remove')) ? ['delete'] : updateOperationsOf(body, 'update');
    case 'commitTransaction':
      return ['commit'];
    default:
      return [];
  }
}

function updateOperationsOf(statement: Doc, field: string): FaultOperation[] {
  const update = statement.get(field);
  const kind = isDoc(update) && !firstName(update)?.startsWith('$') ? 'replace' : 'patch';
  return isTruthy(statement.get('upsert')) ? [kind, 'upsert'] : [kind];
}

function firstStageOf(body: Doc): Doc | undefined {
  const [stage] = listOf(body.get('pipeline'));
  return isDoc(stage) ? stage : undefined;
}

/** Empty if the command names no collection. */
export function collectionOf({ name, body }: Operation): string {
  const collection = body.get(name === 'getMore' ? 'collection' : name);
  return typeof collection === 'string' ? collection : '';
}

/**
 * The values of the shard key, or in an unsharded collection of `_id`, that the documents have or the filters
 * equal. Empty for a command with more than `statementsMax` statements.
 */
export function keysOf(operation: Operation, statementsMax = Number.POSITIVE_INFINITY): PartitionKey[] {
  const { name, body, database, services } = operation;
  const statements = statementsOf(body);
  if (statements.length > statementsMax) return [];
  const collection =
    operation.work.queries[0]?.collection ??
    services.catalog.findAny({ database, container: containerIdOf(collectionOf(operation)) });
  const field = collection?.shardKey ?? '_id';
  const keys: PartitionKey[] = [];
  const add = (value: MaybeValue): void => {
    const scalar = value === undefined ? undefined : scalarOf(value);
    if (scalar !== undefined) keys.push([scalar]);
  };
  const addEqual = (filter: MaybeValue): void => {
    const condition = isDoc(filter) ? filter.get(field) : undefined;
    if (condition === undefined) return;
    for (const [operator, operand] of operatorsOf(condition)) {
      if (operator === '$eq') add(operand);
      else if (operator === '$in' && listOf(operand).length <= statementsMax) listOf(operand).forEach(add);
    }
  };
  addEqual(body.get('filter') ?? body.get('query') ?? firstStageOf(body)?.get('$match'));
  if (statements.length === 0) return keys;
  const path = field.split('.');
  for (const statement of statements) {
    if (name === 'insert') add(valueAtPath(statement, path));
    else if (isDoc(statement)) addEqual(statement.get('q'));
  }
  return keys;
}
