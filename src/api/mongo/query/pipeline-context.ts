/** Connects the stages that touch other collections (`$lookup`, `$out`, `$merge`) to the engine. */
import { type Doc, MongoError } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import type { Context } from '../expression/index.ts';
import type { Operation } from '../operation.ts';
import type { PipelineContext } from '../pipeline/index.ts';
import { insertDocument, insertInto, modifyDocument, putOf, withId } from '../write/documents.ts';
import { settleAll, WRITES_AT_ONCE } from '../write/write-batch.ts';
import { Query } from './query.ts';

/** `$out` replaces the contents of a non-empty collection in one log entry. */
const REPLACE_BYTES_MAX = 12 << 20;

export function pipelineContext(operation: Operation, context: Context): PipelineContext {
  const { catalog } = operation.services;
  const outputOf = (target: { database?: string | undefined; collection: string }) => {
    operation.requireWriteAccess();
    if (operation.transaction !== undefined)
      throw new MongoError(
        'OperationNotSupportedInTransaction',
        '$out and $merge cannot run in a transaction',
      );
    return catalog.ensure({ database: target.database ?? operation.database, container: target.collection });
  };
  return {
    ...context,
    pause: () => operation.pause(),
    read: (container, filter, database = operation.database) =>
      new Query(operation, catalog.find({ database, container }), { filter, context }).batches(),
    replaceAll: async (target, documents) => replaceAll(operation, await outputOf(target), documents),
    save: async (target, given, isNew) => {
      const collection = await outputOf(target);
      const document = withId(operation, given);
      if (isNew) await insertDocument(operation, collection, document);
      else await modifyDocument(operation, collection, collection.keyOf(document), () => ({ document }));
    },
  };
}

/** A failure leaves the documents that the collection had before. */
async function replaceAll(operation: Operation, collection: Collection, given: Doc[]): Promise<void> {
  if (collection.shardKey !== undefined) throw new MongoError(28769, 'The target of $out cannot be sharded');
  const documents = given.map((document) => withId(operation, document));
  const everything = {
    filter: new Map(),
    context: operation.contextFor(collection),
    fields: new Set(['_id']),
  };
  let bytes = 0;
  const reserve = (size: number) => {
    bytes += size + 300;
    if (bytes > REPLACE_BYTES_MAX)
      throw new MongoError(
        'TransactionTooLarge',
        '$out replaces at most 12 MiB: drop the target first, or use $merge',
      );
  };
  const oldIds: string[] = [];
  for await (const batch of new Query(operation, collection, everything).batches()) {
    oldIds.push(...batch.map((document) => collection.keyOf(document).id));
    reserve(batch.length * 100);
  }
  if (oldIds.length === 0) {
    for (let at = 0; at < documents.length; at += WRITES_AT_ONCE)
      await settleAll(
        documents.slice(at, at + WRITES_AT_ONCE).map((one) => insertDocument(operation, collection, one)),
      );
    return;
  }
  const puts = documents.map((document) => {
    const change = putOf(operation, collection, { document });
    reserve(change.body.length);
    return { key: collection.keyOf(document), document, change };
  });
  const scope = { path: collection.path, partitionKey: [undefined] };
  const head = await operation.services.engine.items.transact(scope, (items) => {
    for (const id of oldIds) items.write(id, { kind: 'delete' });
    for (const put of puts) insertInto(items, collection, put);
  });
  operation.recordWrite(scope, head);
}
