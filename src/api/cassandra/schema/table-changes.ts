/** What CREATE TABLE, ALTER TABLE and CREATE INDEX do to a stored table. */
import type { JsonObject } from '../../../base/index.ts';
import type { ColumnSyntax, Definition } from '../cql/syntax.ts';
import { refuse } from '../errors.ts';
import { hasDuration } from '../types/cql-type.ts';
import { setTableOptions } from './options.ts';
import type { StoredColumn, StoredTable } from './stored.ts';
import { namesOf, type Table } from './table.ts';

const COLUMNS_MAX = 2000;

/** Cassandra takes no hyphen, but Azure does, and its templates use it. */
export function checkName(object: string, name: string): void {
  if (!/^[\w-]{1,222}$/.test(name))
    refuse(`"${name}" is not a valid ${object} name: use 1 to 222 letters, digits, hyphens or underscores`);
}

function addColumn(
  stored: StoredTable,
  { name, type, isStatic }: ColumnSyntax,
  keyKind?: StoredColumn['kind'],
): void {
  if (stored.columns.length >= COLUMNS_MAX) refuse(`A table has at most ${COLUMNS_MAX} columns`);
  if (name.length > 255) refuse('A column name has at most 255 characters');
  if (stored.columns.some((column) => column.name === name))
    refuse(`Multiple definition of identifier ${name}`);
  if (isStatic && keyKind) refuse(`Static column ${name} cannot be part of the PRIMARY KEY`);
  const taken = new Set([
    'id',
    ...stored.droppedProperties,
    ...stored.columns.map((column) => column.property),
  ]);
  const base = name.replace(/\W/g, '_').replace(/^[\d_]/, 'c$&');
  let property = base;
  for (let suffix = 1; taken.has(property) || property in Object.prototype; suffix++)
    property = `${base}_${suffix}`;
  stored.columns.push({ name, property, type, kind: keyKind ?? (isStatic ? 'static' : 'regular') });
}

export function newTable({ added, primaryKeys, order, options, isCompact }: Definition): StoredTable {
  const [key, second] = primaryKeys;
  if (key === undefined || second)
    refuse(`${second ? 'Multiple PRIMARY KEYs' : 'No PRIMARY KEY'} specified (exactly one required)`);
  const stored: StoredTable = { columns: [], droppedProperties: [], indexes: [], options: {} };
  if (isCompact) stored.isCompact = true;
  const others = new Set(added);
  for (const name of [...key.partition, ...key.clustering]) {
    const column =
      added.find((each) => each.name === name) ??
      refuse(`Unknown definition ${name} referenced in PRIMARY KEY`);
    addColumn(stored, column, key.partition.includes(name) ? 'partition_key' : 'clustering');
    others.delete(column);
  }
  for (const column of others) addColumn(stored, column);
  for (const [index, { name, isDescending }] of order.entries()) {
    if (key.clustering[index] !== name)
      refuse('The order of columns in the CLUSTERING ORDER directive must be the one of the clustering key');
    storedColumn(stored, name).isDescending = isDescending;
  }
  setTableOptions(stored.options, options);
  return stored;
}

function storedColumn({ columns }: StoredTable, name: string): StoredColumn {
  return (
    columns.find((column) => column.name === name) ?? refuse(`Column ${name} was not found in the table`)
  );
}

/** Changes `stored`, a copy of the table's schema. */
export function alterTable(
  table: Table,
  stored: StoredTable,
  { added, dropped, renamed, options, isChangeOptional, isCompact }: Definition,
): void {
  const has = (name: string) => stored.columns.some((column) => column.name === name);
  if (isCompact === false && !stored.isCompact)
    refuse('Cannot DROP COMPACT STORAGE on table without COMPACT STORAGE');
  if (isCompact === false) delete stored.isCompact;
  if (stored.isCompact && (dropped.length > 0 || (added.length > 0 && table.clustering.length > 0)))
    refuse(
      `Cannot ${dropped.length > 0 ? 'drop columns from' : 'add new column to'} a COMPACT STORAGE table`,
    );
  const unindexed = (name: string) => {
    const index = stored.indexes.find(({ column }) => column === name);
    if (index)
      refuse(`Cannot alter column ${name} because it has dependent secondary indexes (${index.name})`);
    return storedColumn(stored, name);
  };
  const checkFree = (name: string) => {
    if (has(name)) refuse(`Invalid column name ${name} because it conflicts with an existing column`);
  };
  for (const column of added) {
    if (isChangeOptional && has(column.name)) continue;
    checkFree(column.name);
    addColumn(stored, column);
  }
  for (const name of dropped) {
    if (isChangeOptional && !has(name)) continue;
    stored.droppedProperties.push(unindexed(name).property);
    if (table.column(name).isKey) refuse(`Cannot drop PRIMARY KEY part ${name}`);
    stored.columns = stored.columns.filter((column) => column.name !== name);
  }
  for (const [from, to] of renamed) {
    if (isChangeOptional && !has(from)) continue;
    if (!table.column(from).isKey) refuse(`Cannot rename non PRIMARY KEY part ${from}`);
    checkFree(to);
    unindexed(from).name = to;
  }
  setTableOptions(stored.options, options);
  if (options.has('default_time_to_live')) delete stored.ttlDisabledAt;
}

/** A stored table in which no cell expires after the Unix millisecond `atMs`. */
export function schemaWithoutTtl(schema: JsonObject, atMs: number): JsonObject {
  const { default_time_to_live: _, ...options } = schema.options as JsonObject;
  return { ttlDisabledAt: Math.floor(atMs / 1000), ...schema, options };
}

/** The rules that hold between the columns of every table. */
export function checkTable(table: Table): void {
  const { columns, primaryKey, clustering, hasCounters, defaultTtl } = table;
  if (table.stored.isCompact) checkCompactTable(table);
  for (const { name, type } of primaryKey) {
    if (type.isMultiCell)
      refuse(
        `Invalid non-frozen ${type.udt ? 'user-defined' : 'collection'} type ` +
          `for PRIMARY KEY component ${name}`,
      );
    if (type.kind === 'counter' || hasDuration(type))
      refuse(
        `${hasDuration(type) ? 'duration' : 'counter'} type is not supported for PRIMARY KEY part ${name}`,
      );
  }
  if (clustering.length === 0 && columns.some(({ kind }) => kind === 'static'))
    refuse(
      'Static columns are only useful (and thus allowed) if the table has at least one clustering column',
    );
  if (hasCounters && columns.some(({ isKey, type }) => !isKey && type.kind !== 'counter'))
    refuse('Cannot mix counter and non counter columns in the same table');
  if (hasCounters && defaultTtl > 0) refuse('Cannot set default_time_to_live on a table with counters');
}

function checkCompactTable({ columns, clustering }: Table): void {
  const values = columns.filter(({ isKey }) => !isKey);
  if (values.some(({ kind }) => kind === 'static'))
    refuse('Static columns are not supported in COMPACT STORAGE tables');
  if (values.some(({ type }) => type.isMultiCell))
    refuse('Non-frozen collections and UDTs are not supported with COMPACT STORAGE');
  if (clustering.length > 0 && values.length > 1)
    refuse(
      'COMPACT STORAGE with composite PRIMARY KEY allows no more than one column ' +
        `not part of the PRIMARY KEY (got: ${namesOf(values)})`,
    );
  if (clustering.length === 0 && values.length === 0)
    refuse('No definition found that is not part of the PRIMARY KEY of this COMPACT STORAGE table');
}
