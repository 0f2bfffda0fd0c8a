import { uniqueViolationOf } from '../../../engine/index.ts';
import { type Doc, doc, fromItemText, MongoError, show, valueAtPath } from '../bson/index.ts';
import { type Collection, nameOf, UNSHARDED } from '../catalog/collection.ts';
import { findIndex, ID_INDEX, type Index } from '../catalog/index-definition.ts';
import type { Query } from '../query/query.ts';

type Indexed = Pick<Collection, 'path' | 'indexes'>;

/** Error 11000, in the form that object mappers parse. */
export function duplicateKey(
  { path }: Indexed,
  document: Doc | undefined,
  index: Index = ID_INDEX,
): MongoError {
  const keyValue =
    document &&
    new Map(index.fields.map((field) => [field, valueAtPath(document, field.split('.')) ?? null]));
  const message = `E11000 duplicate key error collection: ${nameOf(path)} index: ${index.name}`;
  const details = doc({ keyPattern: index.key, keyValue });
  return new MongoError(
    'DuplicateKey',
    keyValue ? `${message} dup key: ${show(keyValue)}` : message,
    details,
  );
}

/** The same for a unique index that could not be built: reads a document that has the duplicate value. */
export async function asFailedBuild(error: unknown, all: Query, added: readonly Index[]): Promise<unknown> {
  const { collection, operation } = all;
  const id = uniqueViolationOf(error)?.holderId;
  if (id === undefined || collection === undefined) return error;
  const { path, shardKey } = collection;
  const pages =
    shardKey === undefined
      ? [await operation.services.engine.items.readMany({ path, keys: [{ partitionKey: UNSHARDED, id }] })]
      : all.pages(1, { filter: { kind: 'equals', path: ['id'], value: id } });
  let row: Buffer | undefined;
  for await (const { rows } of pages) row ??= rows[0];
  return asDuplicateKey(error, { path, indexes: added }, row && fromItemText(row.toString()));
}

/** Translates the engine's unique violation, and returns any other error unchanged. */
export function asDuplicateKey(error: unknown, collection: Indexed, document?: Doc): unknown {
  const violation = uniqueViolationOf(error);
  if (violation === undefined) return error;
  return duplicateKey(collection, document, findIndex(collection.indexes, violation.keyName ?? null));
}
