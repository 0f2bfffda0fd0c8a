/** `aggregate`, and the first stages that report on the server instead of reading documents. */
import { DateTime, type Doc, doc, firstName, isDoc, isTruthy, MongoError } from '../bson/index.ts';
import { nameOf } from '../catalog/collection.ts';
import { openChangeStream } from '../change-stream/change-stream.ts';
import { Fields } from '../fields.ts';
import type { Commands, Operation } from '../operation.ts';
import { madePatient } from '../patient-operation.ts';
import { runPipeline } from '../pipeline/index.ts';
import { batchesOf, planAggregation } from '../query/aggregation.ts';
import { indexStats } from '../query/index-usage.ts';
import { pipelineContext } from '../query/pipeline-context.ts';
import type { CursorSource } from '../session/cursor-source.ts';
import { sourceOf } from '../session/cursors.ts';
import { listSearchIndexes } from '../vectors/search-index-commands.ts';
import { planOnView, viewOf } from '../views/view-reads.ts';
import { storageStats } from './diagnostics.ts';
import { explainCommand } from './explain.ts';
import { currentOperations, latencyStats, queryExecStats, usagesOf } from './operations.ts';
import { allowMove, readCommand } from './reads.ts';
import { localSessions } from './sessions.ts';

async function aggregate(operation: Operation): Promise<Doc> {
  operation.flag('allowDiskUse');
  if (operation.flag('explain')) return explainCommand(operation, 'queryPlanner');
  const stages = operation.documents('pipeline') ?? operation.missing('pipeline');
  if (!operation.body.has('cursor'))
    throw new MongoError(
      'FailedToParse',
      "The 'cursor' option is required, except for aggregate with explain",
    );
  const name = typeof operation.value('aggregate') === 'string' ? operation.namespace.container : undefined;
  // Called only for its check: `find` throws for a view.
  if (name !== undefined && stages[0]?.has('$changeStream'))
    operation.services.catalog.find(operation.namespace);
  const writes = stages.at(-1)?.has('$out') || stages.at(-1)?.has('$merge');
  if (writes) madePatient(operation);
  else allowMove(operation);
  const source = stages[0]?.has('$changeStream')
    ? await openChangeStream(operation, name, stages)
    : await resultsOf(operation, name !== undefined, stages);
  // An output stage runs now, even if the first batch may hold no document.
  if (writes) while (await source.next(0)) await operation.pause();
  return operation.services.cursors.open(operation, name ?? '$cmd.aggregate', source);
}

async function resultsOf(operation: Operation, hasCollection: boolean, stages: Doc[]): Promise<CursorSource> {
  const [first = new Map(), ...rest] = stages;
  const report = await reportOf(operation, first);
  if (report !== undefined)
    return sourceOf(
      runPipeline(rest, batchesOf(report), pipelineContext(operation, operation.contextFor(undefined))),
    );
  // MongoDB reports a stage that `$facet` may not hold before it misses the collection.
  if (!hasCollection && first.has('$facet'))
    runPipeline([first], batchesOf([]), pipelineContext(operation, operation.contextFor(undefined)));
  if (!hasCollection && !first.has('$documents'))
    throw new MongoError(
      'InvalidNamespace',
      `{aggregate: 1} is not valid for '${firstName(first)}'; a collection is required.`,
    );
  const view = hasCollection ? viewOf(operation) : undefined;
  if (view !== undefined) return sourceOf(planOnView(operation, view).results);
  const collection = hasCollection ? operation.services.catalog.find(operation.namespace) : undefined;
  const { results, encode } = planAggregation(operation, collection, stages, true);
  return sourceOf(results, encode);
}

async function reportOf(operation: Operation, stage: Doc): Promise<Doc[] | undefined> {
  const { services } = operation;
  const sessions = new Fields('aggregate', stage).nested('$listLocalSessions');
  if (sessions !== undefined) return localSessions(operation, sessions);
  const current = stage.get('$currentOp');
  if (current !== undefined)
    return currentOperations(operation, isDoc(current) && isTruthy(current.get('allUsers')));
  if (stage.has('$indexStats')) return indexStats(operation, services.catalog.require(operation.namespace));
  const searchIndexes = new Fields('aggregate', stage).nested('$listSearchIndexes');
  if (searchIndexes !== undefined) return listSearchIndexes(operation, searchIndexes);
  const options = new Fields('aggregate', stage).nested('$collStats');
  return options && [await collectionStats(operation, options)];
}

async function collectionStats(operation: Operation, options: Fields): Promise<Doc> {
  const { services, namespace } = operation;
  const parts = ['latencyStats', 'storageStats', 'count', 'queryExecStats'];
  const [latency, storage, count, scans] = parts.map((part) => options.allow(parts).nested(part));
  // A view, or a name without a collection, has only latencies.
  const { catalog } = services;
  const collection = (storage ?? count ?? scans) ? catalog.require(namespace) : catalog.findAny(namespace);
  const stats =
    collection && (storage ?? count) && (await storageStats(operation, collection, storage?.count('scale')));
  const usages = collection && (latency ?? scans) ? (await usagesOf(services))(collection.record.rid) : [];
  return doc({
    ns: nameOf(namespace),
    host: operation.client.host,
    localTime: new DateTime(Math.floor(operation.startedMs)),
    latencyStats: latency && latencyStats(usages, latency),
    storageStats: storage && stats,
    count: count && stats?.count,
    queryExecStats: scans && queryExecStats(usages),
  });
}

export const AGGREGATE_COMMANDS: Commands = {
  aggregate: readCommand(aggregate, [
    'pipeline',
    'cursor',
    'explain',
    'let',
    'allowDiskUse',
    'bypassDocumentValidation',
  ]),
};
