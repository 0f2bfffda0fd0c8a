/** The schema as the statements that would create it. */
import { isJsonObject, type Json } from '../../../base/index.ts';
import type { Describe } from '../cql/syntax.ts';
import { typeText } from '../cql/term-text.ts';
import { quoteName, quoteString } from '../cql/tokens.ts';
import { refuse } from '../errors.ts';
import { containsType, TYPES } from '../types/cql-type.ts';
import { compareText, formatValue } from '../types/values.ts';
import { type Catalog, tableIdOf } from './catalog.ts';
import { classOf } from './indexes.ts';
import type { StoredIndex, StoredType } from './stored.ts';
import { type Column, type Keyspace, namesOf, resolveType, type Table } from './table.ts';
import { tableOptions } from './table-options.ts';

type Description = [keyspace: string, type: string, name: string, statement: string];

interface Style {
  readonly hasInternals: boolean;
  readonly isStrict: boolean;
}

const COLUMNS = ['keyspace_name', 'type', 'name', 'create_statement'];

/** The result of a DESCRIBE statement. All its columns are text. */
export function describe(
  catalog: Catalog,
  statement: Describe,
  current: string | undefined,
): { names: string[]; rows: string[][] } {
  const { object, isFull, hasInternals } = statement;
  const style = { hasInternals, isStrict: catalog.isStrict };
  const all = byName(catalog.keyspaces.values());
  const statementsOf = (keyspace: Keyspace) => describeKeyspace(keyspace, style);
  const quoted = ([keyspace, type, name, text]: Description) => [
    quoteName(keyspace),
    type,
    quoteName(name),
    text,
  ];
  if (object === 'schema') {
    const listed = all.filter(({ isSystem }) => isFull || !isSystem);
    return { names: COLUMNS, rows: listed.flatMap(statementsOf).map(quoted) };
  }
  if (!object?.endsWith('s'))
    return { names: COLUMNS, rows: describeOne(catalog, statement, current).map(quoted) };
  const listed = object === 'keyspaces' || current === undefined ? all : [catalog.keyspace(current)];
  const rows = listed.flatMap(statementsOf).filter(([, type]) => `${type}s` === object);
  return { names: COLUMNS.slice(0, 3), rows: rows.map((row) => quoted(row).slice(0, 3)) };
}

function byName<T extends { readonly name: string }>(named: Iterable<T>): T[] {
  return [...named].sort((a, b) => compareText(a.name, b.name));
}

function describeOne(
  catalog: Catalog,
  { object, target, isOnly, hasInternals }: Describe,
  current: string | undefined,
): Description[] {
  const style = { hasInternals, isStrict: catalog.isStrict };
  const namesKeyspace =
    object === undefined &&
    !target?.keyspace &&
    (current === undefined || catalog.keyspaces.has(target?.name ?? ''));
  if (target === undefined || object === 'keyspace' || namesKeyspace) {
    const statements = describeKeyspace(catalog.keyspace(target?.name ?? current), style);
    return isOnly ? statements.slice(0, 1) : statements;
  }
  const keyspace = catalog.keyspace(target.keyspace ?? current);
  const table = keyspace.tables.get(target.name);
  if (table && (object ?? 'table') === 'table') return describeTable(table, style);
  const found = describeKeyspace(keyspace, style).find(
    ([, type, name]) => name === target.name && type === (object ?? type),
  );
  const subject = object === undefined ? '' : `${object.charAt(0).toUpperCase()}${object.slice(1)} `;
  return [found ?? refuse(`${subject}'${target.name}' not found in keyspace '${keyspace.name}'`)];
}

function literalOf(value: Json): string {
  if (!isJsonObject(value)) return typeof value === 'string' ? quoteString(value) : String(value);
  return `{${Object.entries(value)
    .map(([key, part]) => `${quoteString(key)}: ${literalOf(part)}`)
    .join(', ')}}`;
}

function describeKeyspace(keyspace: Keyspace, style: Style): Description[] {
  const { name, stored, tables } = keyspace;
  const { replication, durableWrites } = stored;
  const options = `replication = ${literalOf(replication)} AND durable_writes = ${durableWrites}`;
  const types = byName(stored.types).sort(
    (a, b) => dependencyCount(keyspace, a) - dependencyCount(keyspace, b),
  );
  return [
    [name, 'keyspace', name, `CREATE KEYSPACE ${quoteName(name)} WITH ${options};`],
    ...types.map((type) => describeType(name, type)),
    ...byName(tables.values()).flatMap((table) => describeTable(table, style)),
  ];
}

/** A sort key: a type's count is higher than that of each type it uses, so dependencies are created first. */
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

function indexStatement(index: StoredIndex, table: string): string {
  const definition = `INDEX ${quoteName(index.name)} ON ${table} (${indexTarget(index)})`;
  if (index.attached === undefined) return `CREATE ${definition};`;
  const options =
    Object.keys(index.attached).length > 0 ? ` WITH OPTIONS = ${literalOf(index.attached)}` : '';
  return `CREATE CUSTOM ${definition} USING '${classOf(index)}'${options};`;
}

function describeTable(table: Table, { hasInternals, isStrict }: Style): Description[] {
  const { keyspace, name, columns, partitionKey, clustering, primaryKey, stored } = table;
  const qualified = `${quoteName(keyspace.name)}.${quoteName(name)}`;
  // Within the static and within the regular columns, non-frozen collections and user-defined types come
  // last.
  const rankOf = ({ kind, isKey, type }: Column) =>
    isKey ? 0 : (kind === 'static' ? 1 : 3) + Number(type.isMultiCell === true);
  const lines = columns
    .toSorted((a, b) => rankOf(a) - rankOf(b))
    .map(
      (column) => `${quoteName(column.name)} ${column.typeText}${column.kind === 'static' ? ' static' : ''}`,
    );
  const key = [partitionKey.length > 1 ? `(${namesOf(partitionKey)})` : namesOf(partitionKey)];
  const options = Object.entries(tableOptions(stored.options, isStrict)).map(
    ([option, value]) =>
      `${option} = ${option.endsWith('_chance') ? formatValue(TYPES.double, value) : literalOf(value)}`,
  );
  if (clustering.length > 0) {
    key.push(namesOf(clustering));
    const order = clustering.map(
      (column) => `${quoteName(column.name)} ${column.isDescending ? 'DESC' : 'ASC'}`,
    );
    options.unshift(`CLUSTERING ORDER BY (${order.join(', ')})`);
  }
  if (stored.isCompact) options.unshift('COMPACT STORAGE');
  if (hasInternals) options.unshift(`ID = ${tableIdOf(table)}`);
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
      (index): Description => [keyspace.name, 'index', index.name, indexStatement(index, qualified)],
    ),
  ];
}
