/** The stored schemas of restored collections. */
import type { ContainerRecord } from '../../../account/index.ts';
import type { JsonObject } from '../../../base/index.ts';
import { Collection, encodeSchema } from './collection.ts';
import { parseIndex } from './index-definition.ts';

/**
 * The collection's stored schema with expiry turned off: it has no `expireAfterSeconds` option, and its TTL
 * indexes become ordinary indexes.
 */
export function schemaWithoutTtl(record: ContainerRecord): JsonObject {
  const collection = new Collection({ database: '', container: record.definition.id }, record);
  const indexes = collection.indexes.map(({ spec }) =>
    parseIndex(new Map([...spec].filter(([name]) => name !== 'expireAfterSeconds'))),
  );
  const options = new Map([...collection.options].filter(([name]) => name !== 'expireAfterSeconds'));
  return encodeSchema({ ...collection, options, indexes });
}

/** The stored schema for a new collection that has the same options and indexes. */
export function schemaWithoutHistory(record: ContainerRecord): JsonObject {
  const { options, indexes, shardKey } = new Collection(
    { database: '', container: record.definition.id },
    record,
  );
  return encodeSchema({ options, indexes, shardKey });
}
