/** DESCRIBE, with the result columns that Cassandra 4 has. */
import { isJsonObject, type Json } from '../../../base/index.ts';
import type { Describe } from '../cql/syntax.ts';
import { quoteName, quoteString } from '../cql/tokens.ts';
import { refuse } from '../errors.ts';
import { containsType } from '../types/cql-type.ts';
import type { Catalog } from './catalog.ts';
import { tableOptions } from './options.ts';
import type { StoredIndex, StoredType } from './stored.ts';
import { type Keyspace, namesOf, resolveType, type Table, typeText } from './table.ts';

type Description = [keyspace: string, type: string, name: string, statement: string];

const COLUMNS = ['keyspace_name', 'type', 'name', 'create_statement'];

/** All columns are text. */
export function describe(
  catalog: Catalog,
  statement: Describe,
  current: string | undefined,
): { names: string[]; rows: string[][] } {
  const { object } = statement;
  if (object === 'cluster')
    return {
      names: ['cluster', 'partitioner', 'snitch'],
      rows: [[catalog.account.id, 'Murmur3Partitioner', 'SimpleSnitch']],
    };
  const all = [...catalog.keyspaces.values()];
  if (object === 'schema')
    return { names: COLUMNS, rows: all.filter(({ isSystem }) => !isSystem).flatMap(describeKeyspace) };
  if (!object?.endsWith('s')) return { names: COLUMNS, rows: describeOne(catalog, statement, current) };
  const listed = object === 'keyspaces' || current === undefined ? all : [catalog.keyspace(current)];
  const rows = listed.flatMap(describeKeyspace).filter(([, type]) => `${type}s` === object);
  return { names: COLUMNS.slice(0, 3), rows: rows.map((row) => row.slice(0, 3)) };
}

function describeOne(
  catalog: Catalog,
  { object, target, isOnly }: Describe,
  current: string | undefined,
): Description[] {
  const namesKeyspace =
    object === undefined && !target?.keyspace && catalog.keyspaces.has(target?.name ?? '');
  if (target === undefined || object === 'keyspace' || namesKeyspace)
    return describeKeyspace(catalog.keyspace(target?.name ?? current)).slice(0, isOnly ? 1 : undefined);
  const keyspace = catalog.keyspace(target.keyspace ?? current);
  const table = keyspace.tables.get(target.name);
  if (table && (object ?? 'table') === 'table') return describeTable(table);
  const found = describeKeyspace(keyspace).find(
    ([, type, name]) => name === target.name && type === (object ?? type),
  );
  return [found ?? refuse(`'${target.name}' not found in keyspace '${keyspace.name}'`)];
}

function literalOf(value: Json): string {
  if (!isJsonObject(value)) return typeof value === 'string' ? quoteString(value) : String(value);
  return `{${Object.entries(value)
    .map(([key, part]) => `${quoteString(key)}: ${literalOf(part)}`)
    .join(', ')}}`;
}

function describeKeyspace(keyspace: Keyspace): Description[] {
  const { name, stored, tables } = keyspace;
  const { replication, durableWrites } = stored;
  const options = `replication = ${literalOf(replication)} AND durable_writes = ${durableWrites}`;
  const types = stored.types.toSorted((a, b) => dependencyCount(keyspace, a) - dependencyCount(keyspace, b));
  return [
    [name, 'keyspace', name, `CREATE KEYSPACE ${quoteName(name)} WITH ${options};`],
    ...types.map((type) => describeType(name, type)),
    ...[...tables.values()].flatMap(describeTable),
  ];
}

/** A type has a higher count than each type that it uses, so the statements can run in that order. */
function dependencyCount(keyspace: Keyspace, { name }: StoredType): number {
  const type = resolveType({ name: 'frozen', parts: [{ name, parts: [] }] }, keyspace);
  return keyspace.stored.types.filter((other) => containsType(type, ({ udt }) => udt?.name === other.name))
    .length;
}

const block = (lines: string[]) => `(\n    ${lines.join(',\n    ')}\n)`;

function describeType(keyspace: string, { name, fields }: StoredType): Description {
  const lines = fields.map((field) => `${quoteName(field.name)} ${typeText(field.type)}`);
  return [keyspace, 'type', name, `CREATE TYPE ${quoteName(keyspace)}.${quoteName(name)} ${block(lines)};`];
}

export function indexTarget({ column, part }: StoredIndex): string {
  return part === '' ? quoteName(column) : `${part}(${quoteName(column)})`;
}

function describeTable({
  keyspace,
  name,
  columns,
  partitionKey,
  clustering,
  primaryKey,
  stored,
}: Table): Description[] {
  const qualified = `${quoteName(keyspace.name)}.${quoteName(name)}`;
  const lines = columns.map(
    (column) => `${quoteName(column.name)} ${column.typeText}${column.kind === 'static' ? ' static' : ''}`,
  );
  const key = [partitionKey.length > 1 ? `(${namesOf(partitionKey)})` : namesOf(partitionKey)];
  const options = Object.entries(tableOptions(stored.options)).map(
    ([option, value]) => `${option} = ${literalOf(value)}`,
  );
  if (clustering.length > 0) {
    key.push(namesOf(clustering));
    const order = clustering.map(
      (column) => `${quoteName(column.name)} ${column.isDescending ? 'DESC' : 'ASC'}`,
    );
    options.unshift(`CLUSTERING ORDER BY (${order.join(', ')})`);
  }
  if (primaryKey.length === 1) lines[0] += ' PRIMARY KEY';
  else lines.push(`PRIMARY KEY (${key.join(', ')})`);
  return [
    [
      keyspace.name,
      'table',
      name,
      `CREATE TABLE ${qualified} ${block(lines)} WITH ${options.join('\n    AND ')};`,
    ],
    ...stored.indexes.map(
      (index): Description => [
        keyspace.name,
        'index',
        index.name,
        `CREATE INDEX ${quoteName(index.name)} ON ${qualified} (${indexTarget(index)});`,
      ],
    ),
  ];
}
