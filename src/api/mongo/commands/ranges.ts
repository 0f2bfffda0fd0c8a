/** The commands that measure a range of documents: `splitVector`, `dataSize` and `filemd5`. */
import { createHash } from 'node:crypto';
import {
  Binary,
  bsonSize,
  type CodeName,
  compareValues,
  type Doc,
  doc,
  keyOf,
  MAX_KEY,
  MIN_KEY,
  MongoError,
  show,
  toNumber,
  valueAtPath,
} from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import { namespaceOf, parseNamespace } from '../catalog/namespace.ts';
import { isSorted } from '../catalog/sorted-definition.ts';
import type { Commands, Operation } from '../operation.ts';
import { madePatient } from '../patient-operation.ts';
import { ordered } from '../query/ordering.ts';
import { Query, wholeCollection } from '../query/query.ts';
import { storageStats } from './diagnostics.ts';

const MIB = 2 ** 20;
const NOTHING = { size: 0n, numObjects: 0n, millis: 0n };
/** The error of a query whose `min` does not precede its `max`. */
const EMPTY_RANGE = 51175;

const namespaceIn = (operation: Operation) =>
  parseNamespace(operation.string(operation.name) ?? operation.missing(operation.name));

/** The documents from the command's `min` up to its `max`, by a complete index that starts with `fields`. */
function rangeOf(operation: Operation, collection: Collection, fields: string[], ifNone: CodeName): Query {
  const index = collection.indexes.find(
    (one) =>
      isSorted(one) &&
      !(one.isSparse || one.isHidden || one.partialFilter) &&
      fields.every((field, at) => one.fields[at] === field),
  );
  if (index === undefined) throw new MongoError(ifNone, `No index starts with the fields ${show(fields)}`);
  const [min, max] = ['min', 'max'].map((name) => {
    const given = operation.document(name);
    const lowest = (field: string) => (toNumber(index.key.get(field)) < 0 ? MAX_KEY : MIN_KEY);
    const valueAt = (field: string) => (given?.has(field) ? (given.get(field) ?? null) : lowest(field));
    return given?.size ? new Map(index.fields.map((field) => [field, valueAt(field)])) : undefined;
  });
  if ((min === undefined) !== (max === undefined))
    throw new MongoError('BadValue', 'Give both min and max, or neither');
  const context = operation.contextFor(collection);
  return new Query(operation, collection, { filter: new Map(), context, hint: index.name, min, max });
}

/** How many documents lie between two split points; undefined if the collection needs no split. */
async function chunkLength(operation: Operation, collection: Collection): Promise<number | undefined> {
  const megabytes = operation.count('maxChunkSize');
  const bytes = megabytes === undefined ? operation.count('maxChunkSizeBytes') : megabytes * MIB;
  if (bytes === undefined || bytes < MIB || bytes > 1024 * MIB)
    throw new MongoError('InvalidOptions', 'splitVector needs a max chunk size from 1 to 1024 MB');
  const { size, count } = await storageStats(operation, collection);
  // As in MongoDB, a chunk starts half full.
  const length = Math.floor(bytes / (2 * Math.floor(size / count)));
  return size < bytes ? undefined : Math.min(length, operation.count('maxChunkObjects') || Infinity);
}

async function splitVector(operation: Operation): Promise<Doc> {
  const collection = madePatient(operation).services.catalog.require(namespaceIn(operation));
  const fields = [...(operation.document('keyPattern') ?? operation.missing('keyPattern')).keys()];
  const query = rangeOf(operation, collection, fields, 'IndexNotFound');
  const length = operation.flag('force')
    ? Math.floor((await query.count()) / 2)
    : await chunkLength(operation, collection);
  const splitKeys: Doc[] = [];
  if (length === undefined) return doc({ splitKeys });
  let [count, last]: [number, string?] = [0];
  for await (const batch of ordered(query, undefined)) {
    for (const document of batch) {
      const key = new Map(fields.map((field) => [field, valueAtPath(document, field.split('.')) ?? null]));
      last ??= keyOf(key);
      // Documents with equal keys stay in one chunk.
      if (++count <= length || keyOf(key) === last) continue;
      [count, last] = [0, keyOf(key)];
      if (splitKeys.push(key) === operation.count('maxSplitPoints')) return doc({ splitKeys });
    }
  }
  return doc({ splitKeys });
}

async function dataSize(operation: Operation): Promise<Doc> {
  const { catalog, runtime } = madePatient(operation).services;
  const collection = catalog.find(namespaceIn(operation));
  if (collection === undefined) return doc(NOTHING);
  const [min, max, pattern] = ['min', 'max', 'keyPattern'].map((name) => operation.document(name));
  const bound = min ?? max;
  let query: Query;
  try {
    query = bound?.size
      ? rangeOf(operation, collection, [...(pattern ?? bound).keys()], 'OperationFailed')
      : wholeCollection(operation, collection);
  } catch (error) {
    if (error instanceof MongoError && error.code === EMPTY_RANGE) return doc(NOTHING);
    throw error;
  }
  const estimate = operation.flag('estimate');
  const average = estimate ? Number((await storageStats(operation, collection)).avgObjSize) : undefined;
  const [sizeMax, countMax] = [operation.count('maxSize'), operation.count('maxObjects')];
  let [size, count, maxReached] = [0, 0, false];
  for await (const batch of ordered(query, undefined)) {
    maxReached = batch.some((document) => {
      size += average ?? bsonSize(document);
      return ++count > (countMax || Infinity) || size > (sizeMax || Infinity);
    });
    if (maxReached) break;
  }
  const millis = BigInt(Math.round(runtime.monotonicMs() - operation.arrivedMs));
  return doc({
    size: BigInt(size),
    numObjects: BigInt(count),
    millis,
    estimate,
    maxReached: maxReached || undefined,
  });
}

/** The MD5 of a GridFS file. */
async function filemd5(operation: Operation): Promise<Doc> {
  const { catalog } = madePatient(operation.refuse(['partialOk', 'startAt'])).services;
  const chunks = catalog.find(namespaceOf(operation.database, `${operation.string('root') || 'fs'}.chunks`));
  const filter = doc({ files_id: { $eq: operation.value('filemd5') ?? null } });
  const query = new Query(operation, chunks, { filter, context: operation.contextFor(chunks) });
  const hash = createHash('md5');
  let numChunks = 0;
  for await (const batch of ordered(query, doc({ files_id: 1, n: 1 }))) {
    for (const chunk of batch) {
      const data = chunk.get('data');
      if (compareValues(chunk.get('n'), numChunks) !== 0 || !(data instanceof Binary))
        throw new MongoError(10040, `The chunk ${numChunks} of the file is missing or has no binary data`);
      hash.update(data.bytes);
      numChunks++;
    }
  }
  return doc({ numChunks, md5: hash.digest('hex') });
}

const RANGE = ['keyPattern', 'min', 'max'];

export const RANGE_COMMANDS: Commands = {
  splitVector: {
    access: 'read',
    fields: [...RANGE, 'force', 'maxChunkSize', 'maxChunkSizeBytes', 'maxChunkObjects', 'maxSplitPoints'],
    run: splitVector,
  },
  dataSize: { access: 'read', fields: [...RANGE, 'estimate', 'maxSize', 'maxObjects'], run: dataSize },
  filemd5: { access: 'read', fields: ['root', 'partialOk', 'startAt'], run: filemd5 },
};
