/** `$out` fills a temporary collection, which then takes the place of the target in one step. */

import { securityOf, servingRegions } from '../../../account/index.ts';
import { type Doc, doc, keyOf, MongoError } from '../bson/index.ts';
import {
  type Collection,
  DEFAULT_SCHEMA,
  type Namespace,
  nameOf,
  type Schema,
  schemaTextOf,
  UNSHARDED,
} from '../catalog/collection.ts';
import { checkNewName } from '../catalog/namespace.ts';
import { initialIndexes } from '../catalog/option-indexes.ts';
import { parseTimeSeries } from '../catalog/time-series.ts';
import { toMongoError } from '../error-reply.ts';
import { Fields } from '../fields.ts';
import type { Operation } from '../operation.ts';
import type { Batches } from '../pipeline/index.ts';
import { Query } from '../query/query.ts';
import { sourcesOf } from '../views/resolve-view.ts';
import { type Insertion, insertInto, putOf, withId } from './documents.ts';
import { awaitLateWrites } from './late-writes.ts';
import { onceReplicated } from './write-concern.ts';

const CHUNK_BYTES = 1 << 20;
/**
 * The size limit of the single log entry of `replaceInPlace`. Each change counts CHANGE_BYTES beyond its
 * body.
 */
const IN_PLACE_BYTES_MAX = 12 << 20;
const CHANGE_BYTES = 300;
/** How long the switch waits for other regions, so that their readers find the new documents at once. */
const REPLICATION_MS_MAX = 30_000;

/** Replaces the documents of a collection. A failure leaves those that it had. */
export async function replaceAll(
  operation: Operation,
  namespace: Namespace,
  input: Batches,
  timeseries?: Doc,
): Promise<void> {
  const { catalog, engine } = operation.services;
  checkNewName(namespace);
  const target = catalog.find(namespace);
  if (target?.shardKey !== undefined) throw new MongoError(28769, 'The target of $out cannot be sharded');
  if (target?.options.get('capped') === true)
    throw new MongoError(17152, `namespace '${nameOf(namespace)}' is capped so it can't be used for $out`);
  const schema = schemaOf(target, timeseries);
  // This comes before the first read of `input`. If that is not made from the target, `$out` is a drop.
  if (target !== undefined && isReadBy(operation, target)) await awaitLateWrites(operation, target);
  if (!securityOf(engine.account).disableKeyBasedMetadataWriteAccess)
    await replaceByRename(operation, namespace, target, schema, input);
  else await replaceInPlace(operation, await catalog.ensure(namespace, schema), input);
}

/** Whether the command's pipeline reads the collection: as its input, in a join, or through a view. */
function isReadBy(operation: Operation, { path }: Collection): boolean {
  const pending = sourcesOf(operation.value('pipeline'), operation.database);
  if (typeof operation.value(operation.name) === 'string') pending.push(operation.namespace);
  const read = new Set<string>();
  for (const source of pending) {
    const view = read.has(nameOf(source)) ? undefined : operation.services.catalog.findAny(source)?.view;
    read.add(nameOf(source));
    if (view)
      pending.push({ ...source, container: view.viewOn }, ...sourcesOf(view.pipeline, source.database));
  }
  return read.has(nameOf(path));
}

/** The target's options and indexes, or those of a new collection. */
function schemaOf(target: Collection | undefined, given: Doc | undefined): Schema {
  const { options, indexes } = target ?? DEFAULT_SCHEMA;
  if (given === undefined) return { options, indexes, shardKey: undefined };
  const timeseries = parseTimeSeries(new Fields('$out.timeseries', given));
  const fresh = doc({ timeseries });
  if (target === undefined) return { options: fresh, indexes: initialIndexes(fresh), shardKey: undefined };
  if (target.timeSeries === undefined)
    throw new MongoError(
      7268700,
      'Cannot create a time-series collection from a non time-series collection.',
    );
  if (keyOf(timeseries) !== keyOf(options.get('timeseries')))
    throw new MongoError(7406103, 'The time-series options of $out must match those of its target');
  return { options, indexes, shardKey: undefined };
}

async function replaceByRename(
  operation: Operation,
  namespace: Namespace,
  target: Collection | undefined,
  schema: Schema,
  input: Batches,
): Promise<void> {
  const { services } = operation;
  const { catalog, engine, temporaries } = services;
  const offer = Object.values(engine.account.offers).find(
    ({ resourceRid }) => resourceRid === target?.record.rid,
  );
  const path = temporaries.reserve(namespace.database);
  try {
    const temporary = await catalog.ensure(path, schema, offer?.throughput);
    for await (const chunk of chunksOf(operation, temporary, input))
      await commit(operation, temporary, [], chunk);
    const replicas = servingRegions(engine.account).length - 1;
    if (replicas > 0) await onceReplicated(operation, { replicas, timeoutMs: REPLICATION_MS_MAX }, new Map());
    const current = catalog.find(namespace);
    if (current && schemaTextOf(current) !== schemaTextOf(target ?? temporary))
      throw new MongoError(
        125,
        `The options or indexes of ${nameOf(namespace)} changed while $out was running`,
      );
    await catalog.rename(temporary, namespace.container, { dropsTarget: true, filledBy: engine.region });
    // Update the paths, because the write concern looks for the documents under the new name.
    const { path: renamed } = catalog.require(namespace);
    for (const [key, { scope, head }] of operation.written)
      operation.written.set(key, { scope: { ...scope, path: renamed }, head });
  } catch (error) {
    const left = catalog.find(path);
    // If this fails too, the collection is dropped later, as after a crash.
    if (left) await catalog.drop(left).catch((failure: unknown) => toMongoError(failure, services));
    throw error;
  } finally {
    temporaries.release(path);
  }
}

/** Replaces the documents without a rename, for an account whose keys may not change metadata. */
async function replaceInPlace(operation: Operation, collection: Collection, input: Batches): Promise<void> {
  let bytes = 0;
  const reserve = (size: number) => {
    bytes += size + CHANGE_BYTES;
    if (bytes > IN_PLACE_BYTES_MAX)
      throw new MongoError(
        'TransactionTooLarge',
        'While renames are off, $out replaces at most 12 MiB: empty the target first, or use $merge',
      );
  };
  const everything = {
    filter: new Map(),
    context: operation.contextFor(collection),
    fields: new Set(['_id']),
  };
  const oldIds: string[] = [];
  for await (const batch of new Query(operation, collection, everything).batches()) {
    oldIds.push(...batch.map((document) => collection.keyOf(document).id));
    reserve(batch.length * 100);
  }
  const puts: Insertion[] = [];
  for await (const chunk of chunksOf(operation, collection, input)) {
    if (oldIds.length === 0) await commit(operation, collection, [], chunk);
    else {
      for (const { change } of chunk) reserve(change.body.length);
      puts.push(...chunk);
    }
  }
  if (oldIds.length > 0) await commit(operation, collection, oldIds, puts);
}

async function* chunksOf(
  operation: Operation,
  collection: Collection,
  input: Batches,
): AsyncGenerator<Insertion[]> {
  const chunk: Insertion[] = [];
  let bytes = 0;
  for await (const batch of input) {
    for (const given of batch) {
      const document = withId(operation, given);
      const put = operation.evaluator.run((version) => putOf(operation, collection, version), { document });
      const change = put instanceof Promise ? await put : put;
      chunk.push({ key: collection.keyOf(document), document, change });
      bytes += change.body.length + CHANGE_BYTES;
      if (bytes < CHUNK_BYTES) continue;
      yield chunk.splice(0);
      bytes = 0;
    }
  }
  if (chunk.length > 0) yield chunk;
}

async function commit(
  operation: Operation,
  collection: Collection,
  deletedIds: readonly string[],
  puts: readonly Insertion[],
): Promise<void> {
  const scope = {
    path: collection.path,
    partitionKey: UNSHARDED,
    intendedContainerRid: collection.record.rid,
  };
  const head = await operation.services.engine.items.transact(
    operation.stamped(collection, scope),
    (items) => {
      for (const id of deletedIds) items.write(id, { kind: 'delete' });
      for (const put of puts) insertInto(items, collection, put);
    },
  );
  operation.recordWrite(scope, head);
  await operation.pause();
}
