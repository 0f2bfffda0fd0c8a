/**
 * `mongodump` and `mongorestore` copy a time series through the collection `system.buckets.NAME`. Orrery
 * stores no buckets, so this file emulates that collection: a read shows each document as a bucket of its
 * own, and an inserted bucket is unpacked into documents.
 */
import { createHash } from 'node:crypto';
import { BsonError, measurementsOf } from '../../../base/index.ts';
import {
  DateTime,
  type Doc,
  decodeDocument,
  doc,
  encodeDocument,
  isDoc,
  keyOf,
  MongoError,
  ObjectId,
  unsupported,
  valueAtPath,
} from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import { type TimeSeries, timeOf } from '../catalog/time-series.ts';
import { compileFilter } from '../match/index.ts';
import type { Command, Operation } from '../operation.ts';
import type { Batches } from '../pipeline/index.ts';
import { sliced } from '../query/light-batches.ts';
import { wholeCollection } from '../query/query.ts';
import { sourceOf } from '../session/cursors.ts';
import { settleAll, WRITES_AT_ONCE } from '../write/batch.ts';
import { insertDocument, withId } from '../write/documents.ts';
import { WriteBatch } from '../write/write-batch.ts';

const PREFIX = 'system.buckets.';

/** How to run the command, if it names the buckets of a time series. */
export function bucketCommandOf(operation: Operation): Command['run'] | undefined {
  const name = operation.body.get(operation.name);
  if (typeof name !== 'string' || !name.startsWith(PREFIX)) return undefined;
  const { services, database } = operation;
  const collection = services.catalog.findAny({ database, container: name.slice(PREFIX.length) });
  const series = collection?.timeSeries;
  if (collection === undefined || series === undefined) return undefined;
  if (operation.name === 'insert') return () => insertBuckets(operation, collection, series);
  if (operation.name === 'find')
    return () => services.cursors.open(operation, name, sourceOf(bucketsOf(operation, collection, series)));
  if (operation.name !== 'count') throw unsupported(`The command ${operation.name} on ${name}`);
  return async () => {
    let n = 0;
    for await (const batch of bucketsOf(operation, collection, series)) n += batch.length;
    return doc({ n });
  };
}

/** The `timeseries` section of `collStats`, for a collection of `count` documents. */
export function bucketStats({ path, name }: Collection, count: number, avgObjSize: number): Doc {
  return doc({
    bucketsNs: `${path.database}.${PREFIX}${name}`,
    bucketCount: count,
    avgBucketSize: avgObjSize,
  });
}

function bucketsOf(operation: Operation, collection: Collection, series: TimeSeries): Batches {
  operation.refuse(['sort', 'projection', 'tailable']);
  const filter = operation.document('filter') ?? operation.document('query') ?? new Map();
  const matcher = compileFilter(filter, operation.contextFor(collection));
  async function* buckets(): Batches {
    for await (const batch of wholeCollection(operation, collection).batches())
      yield operation.evaluator.filter(
        matcher.test,
        batch.map((document) => bucketOf(series, document)),
      );
  }
  return sliced(buckets(), operation.count('skip') ?? 0, operation.count('limit') || Infinity);
}

/** An uncompressed bucket. MongoDB wants its rounded time in `control.min` and at the start of `_id`. */
function bucketOf(series: TimeSeries, document: Doc): Doc {
  const { timeField, metaField, roundingSeconds } = series;
  const seconds = Math.floor(timeOf(series, document).ms / 1000 / roundingSeconds) * roundingSeconds;
  const digest = createHash('sha1').update(keyOf(document.get('_id') ?? null));
  const values = new Map([...document].filter(([field]) => field !== metaField));
  return doc({
    _id: new ObjectId((seconds >>> 0).toString(16).padStart(8, '0') + digest.digest('hex').slice(0, 16)),
    control: { version: 1, min: new Map(values).set(timeField, new DateTime(seconds * 1000)), max: values },
    meta: metaField === undefined ? undefined : document.get(metaField),
    data: new Map([...values].map(([field, value]) => [field, doc().set('0', value)])),
  });
}

function unpacked(series: TimeSeries, bucket: Doc): Uint8Array[] {
  try {
    return [...measurementsOf(encodeDocument(bucket), series)];
  } catch (error) {
    throw error instanceof BsonError ? new MongoError('BadValue', `Invalid bucket: ${error.message}`) : error;
  }
}

async function insertBuckets(operation: Operation, collection: Collection, series: TimeSeries): Promise<Doc> {
  const batch = new WriteBatch<void>(operation, 'documents');
  const insertOne = async (bytes: Uint8Array) =>
    insertDocument(operation, collection, withId(operation, decodeDocument(Buffer.from(bytes))));
  const insertAll = async (bucket: Doc) => {
    const writes: Promise<unknown>[] = [];
    for (const measurement of unpacked(series, bucket)) {
      if (writes.push(insertOne(measurement)) % WRITES_AT_ONCE !== 0) continue;
      await Promise.allSettled(writes.slice(-WRITES_AT_ONCE));
      await operation.pause();
    }
    await settleAll(writes);
  };
  // Full buckets that ran side by side would start more writes than can end before their deadline.
  await batch.run(insertAll, (bucket) => {
    const times = valueAtPath(bucket, ['data', series.timeField]);
    return isDoc(times) && times.size === 1 ? { kind: 'insert' } : undefined;
  });
  return batch.reply(doc({ n: batch.results.size }));
}
