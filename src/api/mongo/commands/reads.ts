/** `find`, `count` and `distinct`. */
import {
  bsonSize,
  compareValues,
  type Doc,
  doc,
  keyOf,
  MongoError,
  RawDocument,
  unsupported,
  type Value,
} from '../bson/index.ts';
import { openTail } from '../capped/tailable-cursor.ts';
import { nameOf } from '../catalog/collection.ts';
import { isEngineError } from '../error-reply.ts';
import { distinctValues } from '../match/index.ts';
import type { Command, Commands, Operation } from '../operation.ts';
import type { Batches } from '../pipeline/index.ts';
import { compileProjection } from '../projection/index.ts';
import { Bookmark } from '../query/bookmark.ts';
import { projectedFields } from '../query/covered-fields.ts';
import { sliced } from '../query/light-batches.ts';
import { ordered, projected } from '../query/ordering.ts';
import { type Query, queryOf } from '../query/query.ts';
import type { QueryRecord } from '../query/read-work.ts';
import { itemEncoder } from '../query/sent-items.ts';
import { cursorReply, sourceOf } from '../session/cursors.ts';
import { countInView, findInView, planOnView, viewOf } from '../views/view-reads.ts';
import { BSON_BYTES_MAX } from '../wire/message.ts';
import { whileParked } from './parked-wait.ts';

const UNSUPPORTED_OPTIONS = ['returnKey', 'showRecordId'];

/**
 * The query's documents after the command's sort, skip, limit and projection. With `isOnlySent`, the encoder
 * of the reply applies the projection instead.
 */
export function findResults(query: Query): Batches {
  const { operation, options, matcher } = query;
  const projection = operation.document('projection');
  const project =
    projection?.size && !options.isOnlySent
      ? compileProjection(projection, options.context, matcher)
      : undefined;
  const skip = operation.count('skip') ?? 0;
  const limit = operation.count('limit') || undefined;
  const rest = query.continued();
  if (rest !== undefined) {
    const left = limit && limit - (query.bookmark?.start?.resultCount ?? 0);
    return projected(sliced(rest, 0, left), operation, project);
  }
  const input = ordered(query, operation.document('sort'), limit && skip + limit, {
    fields: projectedFields(projection),
    skip,
  });
  return projected(sliced(input, skip, limit), operation, project);
}

/** Gives the command a bookmark, unless it reads a snapshot, which only this node can use. */
export function allowMove(operation: Operation): void {
  if (operation.services.nodes.depot !== undefined && !operation.snapshot && !operation.transaction)
    operation.bookmark ??= new Bookmark();
}

async function find(operation: Operation): Promise<Doc> {
  const { cursors } = operation.refuse(UNSUPPORTED_OPTIONS).services;
  allowMove(operation);
  const view = viewOf(operation);
  if (view !== undefined)
    return cursors.open(operation, operation.namespace.container, sourceOf(findInView(operation, view)));
  const query = queryOf(operation, 'filter', operation, !operation.flag('tailable'));
  const { namespace, body } = operation;
  query.bookmark = operation.bookmark;
  operation.flag('allowDiskUse');
  // A hint for reading the oplog, which MongoDB itself has not needed since 4.4.
  operation.flag('oplogReplay');
  // An unsharded collection has no partial results: its one partition answers, or the query fails.
  if (operation.flag('allowPartialResults') && query.collection?.shardKey !== undefined)
    throw unsupported('allowPartialResults on a sharded collection');
  if (operation.flag('tailable')) return cursors.open(operation, namespace.container, await openTail(query));
  if (operation.flag('awaitData'))
    throw new MongoError('FailedToParse', "Cannot set 'awaitData' without also setting 'tailable'");
  const { isOnlySent, context } = query.options;
  const encode = isOnlySent ? itemEncoder(operation, operation.document('projection'), context) : undefined;
  const isPointRead = query.plan?.key && !body.has('sort') && !body.has('skip');
  if (encode && isPointRead && operation.count('batchSize') !== 0) {
    const batch: RawDocument[] = [];
    for (const bytes of (await query.readByKey()).map(encode))
      batch.push(
        new RawDocument(Buffer.isBuffer(bytes) ? bytes : await operation.evaluator.budget.finish(bytes)),
      );
    return cursorReply('firstBatch', batch, 0n, nameOf(namespace));
  }
  return cursors.open(operation, namespace.container, sourceOf(findResults(query), encode));
}

async function count(operation: Operation): Promise<Doc> {
  const view = viewOf(operation);
  if (view !== undefined) return doc({ n: await countInView(operation, view) });
  const skip = operation.count('skip') ?? 0;
  const total = await queryOf(operation, 'query').count(skip + (operation.count('limit') || Infinity));
  return doc({ n: Math.max(0, total - skip) });
}

async function distinct(operation: Operation): Promise<Doc> {
  const path = operation.string('key') ?? operation.missing('key');
  const view = viewOf(operation);
  const planned = view && planOnView(operation, view);
  const query = planned?.query ?? queryOf(operation, 'query');
  const { collation } = query.options.context;
  const values = new Map<string, Value>();
  let bytes = 0;
  for await (const batch of planned?.results ?? query.distinct(path)) {
    for (const value of [...new Set(batch)].flatMap((document) => distinctValues(document, path))) {
      const key = keyOf(value, collation);
      if (values.has(key)) continue;
      values.set(key, value);
      bytes += bsonSize(value) + 8;
    }
    if (bytes > BSON_BYTES_MAX) throw new MongoError(17217, 'distinct too big, 16mb cap');
  }
  return doc({ values: [...values.values()].sort((a, b) => compareValues(a, b, collation)) });
}

/** A command that reads documents. */
export function readCommand(run: Command['run'], fields: string[]): Command {
  return {
    access: 'read',
    isTransactional: true,
    followsReadPreference: true,
    fields: [...fields, 'collation', 'hint'],
    run: (operation) => readAcrossRenames(operation, run),
  };
}

/**
 * Restarts a read on the new collection if `$out` or a rename replaces its collection before the first reply.
 */
async function readAcrossRenames(operation: Operation, run: Command['run']): Promise<Doc> {
  for (;;) {
    try {
      return await run(operation);
    } catch (error) {
      const isReplaced = ({ collection }: QueryRecord) =>
        collection !== undefined &&
        ![undefined, collection.record.rid].includes(
          operation.services.catalog.find(collection.path)?.record.rid,
        );
      const isRepeatable = operation.transaction === undefined && operation.written.size === 0;
      const isGone = isEngineError(error, 'IntendedContainerMismatch', 'NameCacheStale', 'OwnerNotFound');
      if (isGone && isRepeatable) await whileParked(operation);
      if (!isGone || !isRepeatable || !operation.work.queries.splice(0).some(isReplaced)) throw error;
    }
  }
}

export const READ_COMMANDS: Commands = {
  find: readCommand(find, [
    ...[
      'filter',
      'limit',
      'singleBatch',
      'batchSize',
      'let',
      'noCursorTimeout',
      'min',
      'max',
      'allowDiskUse',
    ],
    ...['tailable', 'awaitData'],
    ...['allowPartialResults', 'oplogReplay', 'projection', 'sort', 'skip', ...UNSUPPORTED_OPTIONS],
  ]),
  count: readCommand(count, ['query', 'skip', 'limit']),
  distinct: readCommand(distinct, ['key', 'query']),
};
