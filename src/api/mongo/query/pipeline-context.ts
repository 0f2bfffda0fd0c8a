/** Connects the stages that touch other collections (`$lookup`, `$out`, `$merge`) to the engine. */

import { MongoError } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import { collationOf } from '../catalog/sorted-definition.ts';
import type { Context } from '../expression/index.ts';
import type { Operation } from '../operation.ts';
import type { PipelineContext, Target } from '../pipeline/index.ts';
import { mergeResults } from '../write/merge.ts';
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
  return {
    ...stageContext(operation, context),
    open: (target, outer) => openSource(operation, target, outer),
    replaceAll: (target, input, timeseries) => replaceAll(operation, outputOf(target), input, timeseries),
    canMergeOn: ({ database = operation.database, collection: container }, fields) =>
      areUnique(catalog.findAny({ database, container }), fields, context),
    merge: (target, results, rules) => mergeResults(operation, outputOf(target), results, rules),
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
