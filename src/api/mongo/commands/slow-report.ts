/** Reports a slow command, with the indexes that its queries lacked. */

import {
  type CostOutcome,
  KEYS_PER_REQUEST_MAX,
  keepsMost,
  type OperationReport,
  scanByReads,
} from '../../../monitor/index.ts';
import { outcomeOfError } from '../../protocol/index.ts';
import { CODES, type Doc, fromItemText, isDoc, keyOf, MongoError, type Value } from '../bson/index.ts';
import { fieldPaths } from '../catalog/field-paths.ts';
import { covers } from '../catalog/index-definition.ts';
import { isSorted } from '../catalog/sorted-definition.ts';
import type { RequestStatistics } from '../client.ts';
import { toMongoError } from '../error-reply.ts';
import { compileFilter } from '../match/index.ts';
import type { Operation } from '../operation.ts';
import { conjunctsOf, lowerField } from '../query/planning/lowering.ts';
import { isCollectionScan, type QueryRecord } from '../query/read-work.ts';
import { commandShape, shellName } from './command-shape.ts';
import { keysOf } from './command-subject.ts';

const QUERIES = new Set(['find', 'aggregate', 'count', 'distinct', 'getMore']);
/** The commands that read or write documents. */
const REPORTED = new Set([
  ...QUERIES,
  ...['insert', 'update', 'delete', 'findAndModify'],
  ...['findandmodify', 'commitTransaction'],
]);
const INDEX_FIELDS_MAX = 8;
/** The protocol has no field for a trace's context, so clients put it into the command's comment. */
const TRACEPARENT = /\b00-[\da-f]{32}-[\da-f]{16}-[\da-f]{2}\b/;

export const isQuery = (name: string): boolean => QUERIES.has(name);
export const isOnDocuments = (name: string): boolean => REPORTED.has(name);

export function firstErrorOf(reply: Doc): RequestStatistics['error'] {
  const errors = reply.get('writeErrors');
  const error = reply.has('code')
    ? reply
    : Array.isArray(errors)
      ? errors[0]
      : reply.get('writeConcernError');
  return isDoc(error) ? { code: Number(error.get('code')), message: String(error.get('errmsg')) } : undefined;
}

export function statisticsOf(operation: Operation, reply: Doc): RequestStatistics {
  const { name, charge, services, startedMs } = operation;
  const { work, isAwaiting } = operation.continued ?? operation;
  const isByKey = name === 'find' && work.queries[0]?.plan?.key !== undefined;
  const durationMs = services.runtime.nowMs() - startedMs;
  return { name, charge, durationMs, error: firstErrorOf(reply), isByKey, isAwaiting };
}

/** Counts the command's costs, and logs it if it was slow. `reply` is undefined if the command failed. */
export function noteIfSlow(operation: Operation, reply: Doc | undefined, error?: unknown): void {
  const { slowLog, runtime } = operation.services;
  const durationMs = runtime.monotonicMs() - operation.arrivedMs;
  if (slowLog === undefined || !REPORTED.has(operation.name)) return;
  const { body, name, work, isAwaiting } = operation.continued ?? operation;
  if (isAwaiting) return;
  const { decided } = operation;
  if (decided !== undefined) slowLog.noteDecided('mongo', decided.path, decided.region, decided.reason);
  if (slowLog.costs === undefined && !slowLog.wants(durationMs)) return;
  const { queries, examined } = work;
  const container = body.get(name);
  const describe = (isSlow: boolean): OperationReport => ({
    api: 'mongo',
    database: operation.database,
    container: typeof container === 'string' ? container : '',
    operation: operation.name,
    shape: commandShape(body),
    charge: operation.charge,
    itemsRead: queries.length === 0 ? null : examined,
    itemsReturned: reply === undefined ? 0 : returnedCount(reply),
    failed: reply === undefined || reply.has('writeErrors'),
    cancelled: operation.interruption.isRequested,
    errorCode: errorCodeOf(reply, error),
    decidedIn: decided?.region,
    suggestedIndexes: isSlow ? [...new Set(queries.flatMap(suggestedIndexes))] : [],
  });
  slowLog.costs?.note(describe, {
    ...outcomesOf(reply, error),
    keys: keysOf(operation.continued ?? operation, KEYS_PER_REQUEST_MAX),
    revision: operation.services.engine.account.revision,
    scan: scanOf(operation.continued ?? operation, reply === undefined ? 0 : returnedCount(reply)),
    isUnselective:
      reply !== undefined && (keepsMost(examined, returnedCount(reply)) || queries.every(isUnselective)),
    isIndexed: () => !queries.some(isCollectionScan),
  });
  if (!slowLog.wants(durationMs)) return;
  const comment = operation.body.get('comment');
  const traceparent = typeof comment === 'string' ? TRACEPARENT.exec(comment)?.[0] : undefined;
  slowLog.report(durationMs, describe, { traceparent });
}

/** A command counts by its own error, or else by that of its first failed statement. */
function outcomesOf(
  reply: Doc | undefined,
  error: unknown,
): { outcome: CostOutcome; furtherOutcomes: CostOutcome[] } {
  const errors = reply?.get('writeErrors');
  const [first, ...further] = Array.isArray(errors) ? errors.filter(isDoc).map((one) => one.get('code')) : [];
  const outcome = outcomeOfCode(error instanceof MongoError ? error.code : first) ?? outcomeOfError(error);
  return { outcome, furtherOutcomes: further.map(outcomeOfCode) };
}

function errorCodeOf(reply: Doc | undefined, error: unknown): number | undefined {
  // The reply reports an unexpected error as a fault.
  if (error !== undefined) return toMongoError(error, { onFault: () => undefined }).code;
  const errors = reply?.get('writeErrors');
  return Array.isArray(errors) ? Number(errors.find(isDoc)?.get('code')) : undefined;
}

function outcomeOfCode(code: unknown): CostOutcome {
  if (code === CODES.TooManyRequests) return 'throttled';
  return code === CODES.DuplicateKey || code === CODES.WriteConflict ? 'conflict' : undefined;
}

export function returnedCount(reply: Doc): number {
  const cursor = reply.get('cursor');
  const batch = isDoc(cursor) ? (cursor.get('firstBatch') ?? cursor.get('nextBatch')) : reply.get('values');
  return Array.isArray(batch) ? batch.length : Number((reply.get('value') ?? null) !== null);
}

function scanOf({ name, work: { queries, examined } }: Operation, returned: number): 'here' | undefined {
  const unindexed = queries.filter(
    (query) =>
      isCollectionScan(query) &&
      query.stats.examined > 0 &&
      !(query.collection?.shardKey && query.plan?.partitionKey),
  );
  if (unindexed.some(({ options }) => options.filter.size > 0)) return 'here';
  return name === 'find' || ((name === 'aggregate' || name === 'distinct') && unindexed.length > 0)
    ? scanByReads(examined, returned)
    : undefined;
}

/** Whether an index would spare few of the documents that the query has read. */
function isUnselective({ options: { filter, context }, stats }: QueryRecord): boolean {
  // An index of the sort spares what lies beyond the limit.
  if (stats.sortLimit !== undefined && !keepsMost(stats.matched, stats.sortLimit)) return false;
  if (keepsMost(stats.examined, stats.matched)) return true;
  const { sample = [] } = stats;
  const indexable = indexablePart(filter, context.collation !== undefined);
  if (sample.length === 0 || keyOf(indexable) === keyOf(filter)) return false;
  const matcher = compileFilter(indexable, context);
  return keepsMost(sample.length, sample.filter((row) => matcher.test(fromItemText(row.toString()))).length);
}

/** The filter without the terms that no index serves. */
function indexablePart(filter: Doc, isCollated: boolean): Doc {
  const terms = [...filter].flatMap(([field, value]): [string, Value][] => {
    if ((field === '$and' || field === '$or') && Array.isArray(value))
      return [[field, value.filter(isDoc).map((branch) => indexablePart(branch, isCollated))]];
    return indexableFields(new Map([[field, value]]), isCollated).length > 0 ? [[field, value]] : [];
  });
  return new Map(terms);
}

/** A longer `$or` is generated, and repeats the shapes of its first branches. */
const BRANCHES_MAX = 100;

interface IndexableField {
  readonly field: string;
  readonly isEquality: boolean;
}

function suggestedIndexes(query: QueryRecord): string[] {
  if (query.plan?.key !== undefined) return [];
  const branches = branchesOf(query.options.filter, query.options.context.collation !== undefined);
  return branches.flatMap((conditions) => suggestedIndex(query, conditions) ?? []);
}

/**
 * The filter's own indexable fields, or if none is an equality, those of each branch of an `$or`, which needs
 * an index for all.
 */
function branchesOf(filter: Doc, isCollated: boolean): IndexableField[][] {
  const own = indexableFields(filter, isCollated);
  for (const [field, operators] of own.some(({ isEquality }) => isEquality) ? [] : conjunctsOf(filter)) {
    for (const [, operand] of field === '$or' ? operators : []) {
      const branches = (Array.isArray(operand) ? operand.slice(0, BRANCHES_MAX) : [])
        .filter(isDoc)
        .flatMap((one) => branchesOf(one, isCollated));
      if (branches.every((branch) => branch.length > 0)) return branches;
    }
  }
  return [own];
}

/** A shell command that indexes the unindexed fields, in this order: equalities, the sort, ranges. */
function suggestedIndex(
  { collection, stats }: QueryRecord,
  conditions: readonly IndexableField[],
): string | undefined {
  if (collection === undefined) return undefined;
  const fields = new Set([
    ...conditions.filter(({ isEquality }) => isEquality).map(({ field }) => field),
    ...(stats.sortField === undefined ? [] : [stats.sortField]),
    ...conditions.map(({ field }) => field),
  ]);
  // A sorted index serves its later fields only together with its first.
  const isServed = (field: string) =>
    collection.indexes.some(
      (index) => covers(index, field) && (!isSorted(index) || fields.has(index.fields[0] as string)),
    );
  const key = [...fields]
    .filter((field) => field !== '_id' && !isServed(field))
    .slice(0, INDEX_FIELDS_MAX)
    .map((field) => `${shellName(field)}: 1`);
  if (key.length === 0) return undefined;
  return `db.getCollection(${JSON.stringify(collection.name)}).createIndex({${key.join(', ')}})`;
}

function indexableFields(filter: Doc, isCollated: boolean): IndexableField[] {
  return [...conjunctsOf(filter)].flatMap(([field, operators]) => {
    const paths = field.startsWith('$') ? undefined : fieldPaths(field);
    if (paths === undefined || lowerField(paths, operators, isCollated) === undefined) return [];
    return { field, isEquality: operators.some(([name]) => name === '$eq' || name === '$in') };
  });
}
