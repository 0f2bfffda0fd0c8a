/** Connects the stages that touch other collections (`$lookup`, `$out`, `$merge`) to the engine. */

import { MongoError } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import { collationOf } from '../catalog/sorted-definition.ts';
import type { Context } from '../expression/index.ts';
import type { Operation } from '../operation.ts';
import type { PipelineContext, Target } from '../pipeline/index.ts';
import { insertDocument, modifyDocument, withId } from '../write/documents.ts';
import { replaceAll } from '../write/output.ts';
import { openSource } from './joined-source.ts';
import { stageContext } from './stage-context.ts';

export function pipelineContext(operation: Operation, context: Context): PipelineContext {
  const { catalog } = operation.services;
  const outputOf = (target: Target) => {
    operation.requireWriteAccess();
    if (operation.transaction !== undefined)
      throw new MongoError(
        'OperationNotSupportedInTransaction',
        '$out and $merge cannot run in a transaction',
      );
    return { database: target.database ?? operation.database, container: target.collection };
  };
  /** The first writes of `$merge` run concurrently, and share one creation of the target collection. */
  let creation: Promise<unknown> | undefined;
  const writeTo = async (target: Target, write: (collection: Collection) => Promise<void>): Promise<void> => {
    const namespace = outputOf(target);
    creation ??= catalog.ensure(namespace);
    await creation;
    const collection = catalog.require(namespace);
    await write(collection);
    if (collection.cap !== undefined) await operation.services.capped.trim(operation.services, collection);
  };
  return {
    ...stageContext(operation, context),
    open: (target, outer) => openSource(operation, target, outer),
    replaceAll: (target, input, timeseries) => replaceAll(operation, outputOf(target), input, timeseries),
    canMergeOn: ({ database = operation.database, collection: container }, fields) =>
      areUnique(catalog.findAny({ database, container }), fields, context),
    insert: (target, given) =>
      writeTo(target, (collection) => insertDocument(operation, collection, withId(operation, given))),
    async update(target, found, change) {
      let isThere = false;
      await writeTo(target, (collection) =>
        modifyDocument(operation, collection, collection.keyOf(found), (present) => {
          isThere = present !== undefined;
          const changed = present && change(present);
          return changed === undefined ? 'keep' : { document: withId(operation, changed) };
        }),
      );
      return isThere;
    },
  };
}

/**
 * Whether these fields are `_id`, or exactly the fields of a non-partial unique index with this collation.
 */
function areUnique(collection: Collection | undefined, fields: readonly string[], context: Context): boolean {
  const areSame = (own: readonly string[]) =>
    own.length === fields.length && own.every((field) => fields.includes(field));
  if (areSame(['_id'])) return true;
  if (collection === undefined) return false;
  if (collection.shardKey !== undefined && areSame(['_id', collection.shardKey])) return true;
  return collection.indexes.some(
    (index) =>
      index.isUnique &&
      index.partialFilter === undefined &&
      areSame(index.fields) &&
      collationOf(index, collection)?.name === context.collation?.name,
  );
}
