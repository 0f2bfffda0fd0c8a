/** `explain` runs the read part of a command and reports the access path that the engine took. */
import { type Doc, doc, firstName, isNumeric, unsupported } from '../bson/index.ts';
import { nameOf } from '../catalog/collection.ts';
import type { Index } from '../catalog/index-definition.ts';
import type { SortedView } from '../catalog/sorted-definition.ts';
import { Fields } from '../fields.ts';
import { type Commands, Operation } from '../operation.ts';
import type { Batches } from '../pipeline/index.ts';
import { planAggregation } from '../query/aggregation.ts';
import { sliced } from '../query/light-batches.ts';
import { ordered } from '../query/ordering.ts';
import type { Aggregation } from '../query/pipeline-plan.ts';
import type { IndexAccess } from '../query/planning/index-access.ts';
import { type Query, queryOf } from '../query/query.ts';
import { planOnView, viewOf } from '../views/view-reads.ts';
import { VERSION } from './diagnostics.ts';
import { findResults } from './reads.ts';

interface ReadPart {
  readonly query: Query;
  /** The number of documents in each batch of results. */
  readonly counts: AsyncIterable<number>;
  readonly remaining?: Doc[];
}

const JOINS = ['$lookup', '$graphLookup', '$unionWith'];

async function* countsOf(input: Batches): AsyncIterable<number> {
  for await (const batch of input) yield batch.length;
}

/** Later stages run too if they read documents and write none, so that the totals include their work. */
function readPartOfPipeline(
  { query, input, remaining, results, isCount }: Aggregation,
  hasStats: boolean,
): ReadPart {
  const has = (names: string[]) => remaining.some((stage) => names.includes(firstName(stage)));
  const runsAll = hasStats && (isCount || (has(JOINS) && !has(['$out', '$merge'])));
  return { query, remaining, counts: countsOf(runsAll ? results : input) };
}

function readPartOf(operation: Operation, hasStats: boolean): ReadPart {
  const { name, services } = operation;
  const view = ['aggregate', 'find', 'count', 'distinct'].includes(name) ? viewOf(operation) : undefined;
  if (view !== undefined) return readPartOfPipeline(planOnView(operation, view), hasStats);
  if (name === 'aggregate') {
    const stages = operation.documents('pipeline') ?? operation.missing('pipeline');
    const collection = services.catalog.find(operation.namespace);
    return readPartOfPipeline(planAggregation(operation, collection, stages), hasStats);
  }
  const firstOf = (query: Query, sort?: Doc) => countsOf(sliced(ordered(query, sort, 1), 0, 1));
  if (name === 'update' || name === 'delete') {
    const given = operation.documents(`${name}s`)?.[0] ?? operation.missing(`${name}s`);
    const statement = new Fields(name, given);
    const query = queryOf(operation, 'q', statement);
    const isMulti = name === 'update' ? statement.flag('multi') : statement.count('limit') !== 1;
    return { query, counts: isMulti ? countsOf(query.batches()) : firstOf(query) };
  }
  if (!['find', 'count', 'distinct', 'findAndModify'].includes(name)) throw unsupported(`Explaining ${name}`);
  const query = queryOf(operation, name === 'find' ? 'filter' : 'query');
  if (name === 'findAndModify') return { query, counts: firstOf(query, operation.document('sort')) };
  if (name === 'distinct')
    return { query, counts: countsOf(query.distinct(operation.string('key') ?? operation.missing('key'))) };
  if (name === 'find') return { query, counts: countsOf(findResults(query)) };
  const limit = operation.count('limit');
  return { query, counts: query.counts(limit ? limit + (operation.count('skip') ?? 0) : undefined) };
}

function indexStage({ key, name, isUnique, isSparse, partialFilter }: Index, direction?: string): Doc {
  const isPartial = partialFilter !== undefined;
  return doc({ stage: 'IXSCAN', keyPattern: key, indexName: name, isUnique, isSparse, isPartial, direction });
}

function sortedStage({ views, branches, unordered, orderedFields }: IndexAccess): Doc {
  const scans = [...branches, ...unordered].map(({ index, reverse }) => {
    const view = views.find(({ sorted }) => sorted.name === index) as SortedView;
    return indexStage(view.index, reverse ? 'backward' : 'forward');
  });
  const [only = indexStage((views[0] as SortedView).index, 'forward')] = scans;
  return scans.length <= 1
    ? only
    : doc({ stage: orderedFields > 0 ? 'SORT_MERGE' : 'OR', inputStages: scans });
}

function accessStage({ plan, stats, matcher, options: { filter } }: Query): Doc {
  if (plan === undefined) return doc({ stage: 'EOF' });
  if (stats.vectorIndex) return doc({ stage: 'VECTOR_SEARCH', indexName: stats.vectorIndex, filter });
  if (plan.key !== undefined) return doc({ stage: 'IDHACK' });
  const searching = (inputStage: Doc): Doc => {
    if (filter.has('$text')) return doc({ stage: 'TEXT_MATCH', inputStage });
    return matcher.near ? doc({ stage: 'GEO_NEAR_2DSPHERE', inputStage }) : inputStage;
  };
  if (stats.access !== undefined) {
    const stage = stats.isCovered && stats.examined === 0 ? 'PROJECTION_COVERED' : 'FETCH';
    return searching(doc({ stage, filter, inputStage: sortedStage(stats.access) }));
  }
  if (!stats.usesIndex)
    return doc({ stage: 'COLLSCAN', filter, direction: stats.isBackward ? 'backward' : 'forward' });
  const scans = plan.used.map((index) => indexStage(index));
  const inputStage =
    scans.length === 1 ? scans[0] : { stage: filter.has('$or') ? 'OR' : 'AND_SORTED', inputStages: scans };
  return searching(doc({ stage: 'FETCH', filter, inputStage }));
}

function projectionStage(transformBy: Doc | undefined, inputStage: Doc): Doc {
  if (!transformBy?.size) return inputStage;
  const isSimple = [...transformBy].every(
    ([field, flag]) => !field.includes('.') && (typeof flag === 'boolean' || isNumeric(flag)),
  );
  return doc({ stage: isSimple ? 'PROJECTION_SIMPLE' : 'PROJECTION_DEFAULT', transformBy, inputStage });
}

/** Never writes. With the verbosity `queryPlanner`, it reads only the first batch. */
export async function explainCommand(operation: Operation, verbosity: string): Promise<Doc> {
  operation.work.isExplained = true;
  const hasStats = verbosity !== 'queryPlanner';
  const { query, counts, remaining = [] } = readPartOf(operation, hasStats);
  let nReturned = 0;
  for await (const count of counts) {
    nReturned += count;
    if (!hasStats) break;
  }
  const access = accessStage(query);
  const sorted = query.stats.sortsInMemory ? doc({ stage: 'SORT', inputStage: access }) : access;
  const isProjected = operation.name === 'find' && access.get('stage') !== 'PROJECTION_COVERED';
  const winningPlan = projectionStage(isProjected ? operation.document('projection') : undefined, sorted);
  const executionStats = {
    executionSuccess: true,
    nReturned,
    executionTimeMillis: Math.round(operation.services.runtime.nowMs() - operation.startedMs),
    totalKeysExamined: operation.work.examinedKeys,
    totalDocsExamined: operation.work.examined,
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
    command: new Map([...operation.body].filter(([name, value]) => name !== 'maxTimeMS' || value !== 0)),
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
