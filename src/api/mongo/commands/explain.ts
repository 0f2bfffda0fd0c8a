/** `explain` runs the read part of a command and reports the access path that the engine took. */
import { type Doc, doc, unsupported } from '../bson/index.ts';
import { nameOf } from '../catalog/collection.ts';
import { Fields } from '../fields.ts';
import { type Commands, Operation } from '../operation.ts';
import type { Batches } from '../pipeline/index.ts';
import { planAggregation } from '../query/aggregation.ts';
import { type Query, queryOf } from '../query/query.ts';
import { planOnView, viewOf } from '../views/view-reads.ts';
import { VERSION } from './diagnostics.ts';
import { findResults } from './reads.ts';

function readPartOf(operation: Operation): { query: Query; input: Batches; remaining?: Doc[] } {
  const { name, services } = operation;
  const view = ['aggregate', 'find', 'count', 'distinct'].includes(name) ? viewOf(operation) : undefined;
  if (view !== undefined) return planOnView(operation, view);
  if (name === 'aggregate') {
    const stages = operation.documents('pipeline') ?? operation.missing('pipeline');
    return planAggregation(operation, services.catalog.find(operation.namespace), stages);
  }
  if (name === 'update' || name === 'delete') {
    const statement = operation.documents(`${name}s`)?.[0] ?? operation.missing(`${name}s`);
    const query = queryOf(operation, 'q', new Fields(name, statement));
    return { query, input: query.batches() };
  }
  if (!['find', 'count', 'distinct', 'findAndModify'].includes(name)) throw unsupported(`Explaining ${name}`);
  const query = queryOf(operation, name === 'find' ? 'filter' : 'query');
  return { query, input: findResults(query) };
}

function accessStage({ plan, stats, options: { filter } }: Query): Doc {
  if (plan === undefined) return doc({ stage: 'EOF' });
  if (plan.key !== undefined) return doc({ stage: 'IDHACK' });
  if (!stats.usesIndex) return doc({ stage: 'COLLSCAN', filter, direction: 'forward' });
  const scans = plan.used.map(({ key, name, isUnique, isSparse, partialFilter }) =>
    doc({
      stage: 'IXSCAN',
      keyPattern: key,
      indexName: name,
      isUnique,
      isSparse,
      isPartial: partialFilter !== undefined,
    }),
  );
  const inputStage =
    scans.length === 1 ? scans[0] : { stage: filter.has('$or') ? 'OR' : 'AND_SORTED', inputStages: scans };
  const fetch = doc({ stage: 'FETCH', filter, inputStage });
  if (filter.has('$text')) return doc({ stage: 'TEXT_MATCH', inputStage: fetch });
  return plan.near ? doc({ stage: 'GEO_NEAR_2DSPHERE', inputStage: fetch }) : fetch;
}

/** Never writes. With the verbosity `queryPlanner`, it reads only the first batch. */
export async function explainCommand(operation: Operation, verbosity: string): Promise<Doc> {
  const { query, input, remaining = [] } = readPartOf(operation);
  const hasStats = verbosity !== 'queryPlanner';
  let nReturned = 0;
  for await (const batch of input) {
    nReturned += batch.length;
    if (!hasStats) break;
  }
  const access = accessStage(query);
  const winningPlan = query.stats.sortsInMemory ? doc({ stage: 'SORT', inputStage: access }) : access;
  const executionStats = {
    executionSuccess: true,
    nReturned,
    executionTimeMillis: Math.round(operation.services.runtime.nowMs() - operation.startedMs),
    totalDocsExamined: query.stats.examined,
    requestCharge: operation.charge,
    executionStages: winningPlan,
  };
  const cursor = {
    queryPlanner: {
      namespace: nameOf(operation.namespace),
      parsedQuery: query.options.filter,
      winningPlan,
      rejectedPlans: [],
    },
    executionStats: hasStats ? executionStats : undefined,
  };
  const stages = remaining.length > 0 ? [{ $cursor: cursor }, ...remaining] : undefined;
  return doc({
    explainVersion: '1',
    ...cursor,
    stages,
    serverInfo: { host: operation.client.host, version: VERSION },
  });
}

function explain(operation: Operation): Promise<Doc> {
  const verbosity = operation.choice('verbosity', ['queryPlanner', 'executionStats', 'allPlansExecution']);
  const body = new Map(operation.document('explain')).set('$db', operation.database);
  if (!body.has('maxTimeMS')) body.set('maxTimeMS', operation.count('maxTimeMS') ?? 0);
  const explained = new Operation(operation.services, operation.client, body);
  explained.interruption = operation.interruption;
  return explainCommand(explained, verbosity ?? 'allPlansExecution');
}

export const EXPLAIN_COMMANDS: Commands = {
  explain: { access: 'read', fields: ['verbosity'], run: explain },
};
