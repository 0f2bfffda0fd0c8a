/** Compiles a statement against the schema. */

import { mapSteps, type Steps } from '../../../base/index.ts';
import { checkStrictly } from '../../protocol/index.ts';
import type { Batch, BatchType, CqlStatement } from '../cql/syntax.ts';
import { refuse } from '../errors.ts';
import { type ColumnSpec, type PartitionName, type Request, type Result, VOID } from '../request.ts';
import { readAtLevel } from '../rows/consistency.ts';
import { commitMutations, type Mutation } from '../rows/mutations.ts';
import { acrossTruncations, truncate } from '../rows/truncation.ts';
import { type Catalog, checkModifiable, qualifyingKeyspace } from '../schema/catalog.ts';
import { define } from '../schema/define.ts';
import type { Table } from '../schema/table.ts';
import { compileChangeFeed, isChangeFeed } from './change-feed.ts';
import { compileDescribe } from './description.ts';
import { compileModification } from './modification.ts';
import { compileSelect } from './select.ts';
import { checkStrictBatch } from './strict.ts';

export interface Plan {
  readonly variables: readonly ColumnSpec[];
  /** The indexes of the variables that make up the partition key, by which drivers route the request. */
  readonly routing?: readonly number[];
  /** The result columns, if they are known beforehand. */
  readonly columns?: readonly ColumnSpec[];
  readonly isRead?: boolean;
  /** The statement reads the keyspace `system`, which is answered without access to storage. */
  readonly readsTopology?: boolean;
  /**
   * For the log of slow operations: the statement's text, its first table, and an index that would help it.
   */
  source?: { readonly kind: CqlStatement['kind']; readonly text: string };
  readonly table?: Table | undefined;
  readonly suggestedIndex?: string | undefined;
  /** The tables whose rows the statement writes. */
  readonly written?: readonly Table[];
  readonly isConditional?: boolean;
  readonly isLoggedBatch?: boolean;
  /** Present if the statement can be part of a batch. */
  readonly mutations?: (request: Request) => Mutation[];
  /** The partitions that a SELECT or a BATCH names. */
  readonly partitions?: (request: Request) => readonly PartitionName[];
  run(request: Request): Promise<Result>;
}

/** `keyspace` qualifies the names that the statement does not qualify itself. */
export function* compilePlan(
  statement: CqlStatement,
  catalog: Catalog,
  keyspace: string | undefined,
): Steps<Plan> {
  const variables: ColumnSpec[] = [];
  switch (statement.kind) {
    case 'select': {
      const table = catalog.table(statement.table, keyspace);
      const readsTopology = table.keyspace.name === 'system';
      const compile = isChangeFeed(statement) ? compileChangeFeed : compileSelect;
      const read: Omit<Plan, 'variables'> = compile(statement, { table, variables });
      return {
        variables,
        table,
        isRead: true,
        readsTopology,
        ...read,
        run: (request) =>
          readAtLevel(request, table, read.partitions, () =>
            acrossTruncations(request.node.context, table.path, () => read.run(request)),
          ),
      };
    }
    case 'insert':
    case 'update':
    case 'delete': {
      const table = catalog.table(statement.table, keyspace);
      const { routing, mutations } = compileModification(statement, { table, variables });
      return {
        variables,
        table,
        routing,
        mutations,
        written: [table],
        isConditional: statement.condition !== undefined,
        run: (request) => commitMutations(request, mutations(request), undefined),
      };
    }
    case 'batch':
      return yield* compileBatch(statement, catalog, keyspace);
    case 'truncate': {
      const table = catalog.table(statement.table, keyspace);
      checkModifiable(table.keyspace.name);
      return { variables, table, run: (request) => truncate(request, table) };
    }
    case 'absent':
      qualifyingKeyspace(statement.target.keyspace ?? keyspace);
      return { variables, run: async () => VOID };
    case 'use': {
      const { name } = catalog.keyspace(statement.keyspace);
      const run: Plan['run'] = async ({ session }) => {
        session.keyspace = name;
        return { kind: 'keyspace', name };
      };
      return { variables, isRead: true, run };
    }
    case 'describe':
      return { variables, isRead: true, ...compileDescribe(statement, catalog, keyspace) };
    default: {
      const run: Plan['run'] = async ({ node }) => {
        const change = await define(node.context.engine, statement, keyspace);
        return change ? { kind: 'schema', change } : VOID;
      };
      return { variables, run };
    }
  }
}

function* compileBatch(
  { type, using, statements }: Batch,
  catalog: Catalog,
  keyspace: string | undefined,
): Steps<Plan> {
  if (using.ttl) refuse('Global TTL on the BATCH statement is not supported.');
  const variables: ColumnSpec[] = [];
  const parts = yield* mapSteps(statements, COMPILING_WORK, (statement) => {
    if (using.timestamp && statement.using.timestamp)
      refuse('Timestamp must be set either on BATCH or individual statements');
    const table = catalog.table(statement.table, keyspace);
    return compileModification(
      { ...statement, using: { ...statement.using, ...using } },
      { table, variables },
    );
  });
  return {
    variables,
    table: statements[0] && catalog.table(statements[0].table, keyspace),
    written: statements.map(({ table }) => catalog.table(table, keyspace)),
    isConditional: statements.some(({ condition }) => condition !== undefined),
    isLoggedBatch: type === 'logged',
    partitions: (request) => parts.flatMap((part) => part.mutations(request)),
    run: (request) =>
      runBatch(
        request,
        type,
        parts.map((part) => () => part.mutations(request)),
      ),
  };
}

const COMPILING_WORK = 8_000;
const BINDING_WORK = 4_000;
const BATCH_ROWS_MAX = 65_535;

/** Binds all statements, then commits them. */
export async function runBatch(
  request: Request,
  type: BatchType,
  statements: readonly (() => Mutation[])[],
): Promise<Result> {
  const mutations: Mutation[] = [];
  for (const bind of statements) {
    if (request.budget.isDue) await request.budget.turn();
    const bound = bind();
    request.budget.add(BINDING_WORK * bound.length);
    if (mutations.push(...bound) > BATCH_ROWS_MAX)
      refuse(`Batch too large: it may change ${BATCH_ROWS_MAX} rows`);
  }
  const hasCounters = mutations.some(({ table }) => table.hasCounters);
  const hasOthers = mutations.some(({ table }) => !table.hasCounters);
  if (type === 'counter' && hasOthers) refuse('Cannot include non-counter statement in a counter batch');
  if (type === 'logged' && hasCounters) refuse('Cannot include a counter statement in a logged batch');
  if (hasCounters && hasOthers) refuse('Counter and non-counter mutations cannot exist in the same batch');
  checkStrictly(request.node.context, 'cassandra', mutations[0]?.table.path, () =>
    checkStrictBatch(type, mutations),
  );
  return commitMutations(request, mutations, type);
}
