/** Fits a table from a backup into a keyspace as it is now. */
import { isDeepStrictEqual } from 'node:util';
import type { JsonObject } from '../../../base/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { TypeSyntax } from '../cql/syntax.ts';
import type { StoredKeyspace, StoredTable, StoredType } from './stored.ts';

/** All are stored schemas. */
interface TableRestore {
  readonly name: string;
  readonly table: JsonObject;
  /** The table's keyspace in the backup. */
  readonly source: JsonObject;
  /** The keyspace that it goes into, and the other tables there. */
  readonly target: JsonObject;
  readonly siblings: readonly JsonObject[];
}

/** A type that names its keyspace would not resolve in a keyspace of another name. */
function unqualified<T>(schema: JsonObject): T {
  const isQualifier = (holder: object, name: string) => name === 'keyspace' && 'parts' in holder;
  return JSON.parse(JSON.stringify(schema), function (name, value) {
    return isQualifier(this, name) ? undefined : value;
  });
}

/** The schema with which a restore creates a keyspace. */
export function restoredKeyspace(schema: JsonObject): JsonObject {
  return unqualified(schema);
}

/**
 * The table, whose indexes get free names, and the keyspace with the types that the table needs.
 * @throws DatabaseError `Conflict` if the keyspace has another type of such a name.
 */
export function restoredTable(restore: TableRestore): { table: JsonObject; keyspace: JsonObject } {
  const table = unqualified<StoredTable>(restore.table);
  const source = unqualified<StoredKeyspace>(restore.source);
  const present = unqualified<StoredKeyspace>(restore.target).types;
  const added = new Map<string, StoredType>();
  const need = ({ name, parts }: TypeSyntax): void => {
    parts.forEach(need);
    const type = source.types.find((one) => one.name === name);
    if (type === undefined || added.has(name)) return;
    for (const field of type.fields) need(field.type);
    const fields = present.find((one) => one.name === name)?.fields;
    if (fields === undefined) added.set(name, type);
    else if (!isDeepStrictEqual(fields.slice(0, type.fields.length), type.fields))
      throw new DatabaseError('Conflict', `The type ${name} has changed; restore into another keyspace.`);
  };
  for (const { type } of table.columns) need(type);
  const taken = new Set(
    restore.siblings.flatMap((one) => (one as unknown as StoredTable).indexes.map(({ name }) => name)),
  );
  for (const index of table.indexes)
    while (taken.has(index.name)) index.name = `${restore.name}_${index.name}`;
  const types = [...(restore.target as unknown as StoredKeyspace).types, ...added.values()];
  const keyspace = { ...restore.target, types };
  return { table: table as unknown as JsonObject, keyspace: keyspace as unknown as JsonObject };
}
