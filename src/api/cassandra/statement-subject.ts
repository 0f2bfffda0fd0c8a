/** What a statement does and addresses, for injected faults, reports and forwarding. */

import { otherHome, type Place, type RequestForwarder, type Subject } from '../../engine/index.ts';
import type { PartitionKey } from '../../resource/index.ts';
import type { FaultOperation, FaultTarget } from '../protocol/index.ts';
import { CqlError } from './errors.ts';
import type { Plan } from './plan/plan.ts';
import type { PartitionName, Request } from './request.ts';

/** In CQL, INSERT and UPDATE both write a row whether or not it exists. */
const OPERATIONS: Readonly<Record<string, readonly FaultOperation[]>> = {
  select: ['query', 'read'],
  insert: ['create', 'upsert'],
  update: ['patch', 'upsert'],
  delete: ['delete'],
  batch: ['batch'],
};

/** To find the partition of a longer batch, a node would have to bind it in slices, and twice. */
const PLACED_STATEMENTS_MAX = 64;

/** A statement of a request, with its own bound values. */
export interface BoundStatement {
  readonly plan: Plan;
  readonly values: Request['values'];
}

/** The stored key of several columns is the text of a JSON array. */
export function keyOf({ table, key }: PartitionName): PartitionKey {
  return table.partitionKey.length > 1 ? (JSON.parse(key._pk) as PartitionKey) : [key._pk];
}

/** Undefined for a request that no fault strikes: a driver's own queries, and changes of the schema. */
export function faultTargetOf(
  request: Request,
  statements: readonly BoundStatement[],
  isBatch: boolean,
): Omit<FaultTarget, 'loseReply'> | undefined {
  const { table, source } = statements[0]?.plan ?? {};
  const operations = OPERATIONS[isBatch ? 'batch' : (source?.kind ?? '')];
  if (operations === undefined || table === undefined || table.keyspace.isSystem) return undefined;
  return {
    api: 'cassandra',
    containers: statements.flatMap(({ plan }) => plan.table?.path ?? []),
    operations,
    keys: () => partitionsOf(request, statements).map(keyOf),
  };
}

function partitionsOf(request: Request, statements: readonly BoundStatement[]): PartitionName[] {
  return statements.flatMap(
    ({ plan, values }) =>
      (plan.partitions ?? plan.mutations)?.(values === request.values ? request : { ...request, values }) ??
      [],
  );
}

/** The partition that the statements write, if they are valid and write only one. */
export function writtenPlaceOf(request: Request, statements: readonly BoundStatement[]): Place | undefined {
  const count = statements.reduce((sum, { plan }) => sum + (plan.written?.length ?? 0), 0);
  if (count === 0 || count > PLACED_STATEMENTS_MAX) return undefined;
  try {
    const partitions = partitionsOf(request, statements);
    const [first] = partitions;
    if (first === undefined) return undefined;
    const isOne = partitions.every(({ table, key }) => table === first.table && key._pk === first.key._pk);
    return isOne ? { path: first.table.path, partitionKey: [first.key._pk] } : undefined;
  } catch (error) {
    if (error instanceof CqlError) return undefined;
    throw error;
  }
}

/**
 * What determines the region that runs the statements: the first of their tables that has a home, or else
 * their condition. Undefined if they have neither.
 * @throws DatabaseError for a logged batch with two homes, which no region can commit as one.
 */
export function subjectOf(
  forwarder: RequestForwarder,
  statements: readonly Pick<BoundStatement, 'plan'>[],
  isLoggedBatch: boolean,
): Subject | undefined {
  const isSerial = statements.some(
    ({ plan }) => plan.isConditional && !(plan.table && forwarder.mergesAll(plan.table.path)),
  );
  if (!isSerial && !forwarder.hasHomes) return undefined;
  const paths = [...new Set(statements.flatMap(({ plan }) => plan.written ?? []))].map(({ path }) => path);
  const homed = paths.flatMap((path) => {
    const home = forwarder.homeOf(path);
    return home === undefined ? [] : { path, ...home };
  });
  const first = homed.find(({ awaited }) => awaited.length > 0) ?? homed[0];
  if (first === undefined) return isSerial && paths[0] ? { path: paths[0], isSerial } : undefined;
  const other = homed.find(({ region }) => region !== first.region);
  if (isLoggedBatch && other !== undefined && first.awaited.length === 0)
    throw otherHome(other.path.container, other.region, first.region);
  return { path: first.path, isSerial };
}
