import { uniqueViolationOf } from '../../../engine/index.ts';
import {
  type Doc,
  doc,
  fromProperties,
  type MaybeValue,
  MongoError,
  show,
  UNDEFINED,
  type Value,
  valueAtPath,
} from '../bson/index.ts';
import { type Collection, nameOf } from '../catalog/collection.ts';
import { findIndex, ID_INDEX, type Index } from '../catalog/index-definition.ts';

type Indexed = Pick<Collection, 'path' | 'indexes'>;

/** Error 11000, in the form that object mappers parse. */
export function duplicateKey(
  { path }: Indexed,
  document: Doc | undefined,
  index: Index = ID_INDEX,
  values = document && index.fields.map((field) => valueAtPath(document, field.split('.'))),
): MongoError {
  const keyOf = (value: MaybeValue) =>
    Array.isArray(value) && value.length === 0 ? UNDEFINED : (value ?? null);
  const keyValue = values && new Map(index.fields.map((field, at) => [field, keyOf(values[at])]));
  const message = `E11000 duplicate key error collection: ${nameOf(path)} index: ${index.name}`;
  const details = doc({ keyPattern: index.key, keyValue });
  return new MongoError(
    'DuplicateKey',
    keyValue ? `${message} dup key: ${show(keyValue)}` : message,
    details,
  );
}

/** Translates the engine's unique violation, and returns any other error unchanged. */
export function asDuplicateKey(error: unknown, collection: Indexed, document?: Doc): unknown {
  const violation = uniqueViolationOf(error);
  if (violation === undefined) return error;
  const values = violation.values ? (fromProperties(violation.values).get('values') as Value[]) : undefined;
  return duplicateKey(collection, document, findIndex(collection.indexes, violation.keyName), values);
}
