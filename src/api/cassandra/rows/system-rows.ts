/** The contents of the system tables. */

import { isJsonObject, type Json, type JsonObject } from '../../../base/index.ts';
import { imitatesAzure } from '../../protocol/index.ts';
import { typeText } from '../cql/term-text.ts';
import type { Request } from '../request.ts';
import { type Catalog, tableIdOf } from '../schema/catalog.ts';
import { indexTarget } from '../schema/describe.ts';
import { classOf } from '../schema/indexes.ts';
import type { Column, Keyspace, Table } from '../schema/table.ts';
import { tableOptions } from '../schema/table-options.ts';
import { collectionOf } from '../types/values.ts';
import { afterPrefix, type ItemKey, itemKeyOf, rowIdOf, type Slice } from './keys.ts';
import { sizeEstimate } from './size-estimates.ts';
import { localRecord, peerRecords, shownReplication } from './topology.ts';

/** The keys that a query selects. Size estimates are costly, so they are computed only for these keys. */
interface Selected {
  readonly partitions: readonly string[] | undefined;
  readonly slices: readonly Slice[];
}

/** The tables whose rows follow from the schema alone, so every connection gets the same rows. */
const SCHEMA_TABLES = ['tables', 'columns', 'indexes', 'types'];
export const isSchemaTable = ({ keyspace, name }: Table): boolean =>
  keyspace.isSystem === true && SCHEMA_TABLES.includes(name);
/** After each change of the schema, every connected driver reads all of it. */
const schemaItems = new WeakMap<Catalog, Map<Table, readonly ItemKey[]>>();

/** Items in no particular order. Callers must not change them. */
export async function systemItems(
  table: Table,
  request: Request,
  selected: Selected,
): Promise<readonly ItemKey[]> {
  if (table.name.endsWith('_estimates'))
    return itemsOf(table, await estimateRecords(table, request, selected));
  if (!isSchemaTable(table)) return itemsOf(table, recordsOf(table, request));
  const { catalog } = request.node;
  const known = schemaItems.get(catalog) ?? new Map<Table, readonly ItemKey[]>();
  const items = known.get(table) ?? itemsOf(table, recordsOf(table, request));
  schemaItems.set(catalog, known.set(table, items));
  return items;
}

function itemsOf(table: Table, records: readonly JsonObject[]): ItemKey[] {
  return records.map((record) => {
    const valueIn = ({ name, type }: Column): Json => {
      const found = record[name] ?? null;
      return isJsonObject(found)
        ? collectionOf(
            type,
            Object.entries(found).map(([key, value]) => ({ key, value })),
          )
        : found;
    };
    const item = itemKeyOf(table, table.partitionKey.map(valueIn), table.clustering.map(valueIn));
    for (const column of table.columns) item[column.property] = valueIn(column);
    return Object.assign(item, { _cql: { keys: 2 + table.primaryKey.length } });
  });
}

async function estimateRecords(
  estimates: Table,
  request: Request,
  { partitions, slices }: Selected,
): Promise<JsonObject[]> {
  const records: JsonObject[] = [];
  for (const { name, isSystem, tables } of request.node.catalog.keyspaces.values()) {
    if (isSystem || partitions?.includes(name) === false) continue;
    for (const table of tables.values()) {
      const prefix = rowIdOf(estimates, [table.name]);
      if (slices.some(({ from, to }) => from < afterPrefix(prefix) && prefix < to))
        records.push(await sizeEstimate(table, request));
    }
  }
  return records;
}

function recordsOf({ name, keyspace: { isVirtual = false } }: Table, request: Request): JsonObject[] {
  const { catalog } = request.node;
  if (name === 'local') return [localRecord(request)];
  if (name === 'peers' || name === 'peers_v2') return peerRecords(request, name);
  if (name === 'roles') return [{ role: catalog.account.id, can_login: true, is_superuser: true }];
  return [...catalog.keyspaces.values()]
    .filter((keyspace) => (keyspace.isVirtual ?? false) === isVirtual)
    .flatMap((keyspace) =>
      keyspaceRecords(name, keyspace, request).map((record) => ({ keyspace_name: keyspace.name, ...record })),
    );
}

function keyspaceRecords(name: string, { stored, tables }: Keyspace, request: Request): JsonObject[] {
  if (name === 'keyspaces')
    return [{ durable_writes: stored.durableWrites, replication: shownReplication(stored, request) }];
  if (name === 'types')
    return stored.types.map((type) => ({
      type_name: type.name,
      field_names: type.fields.map((field) => field.name),
      field_types: type.fields.map((field) => typeText(field.type)),
    }));
  return [...tables.values()].flatMap((table) =>
    tableRecords(name, table, imitatesAzure(request.node.context)).map((record) => ({
      table_name: table.name,
      ...record,
    })),
  );
}

function tableRecords(name: string, table: Table, isStrict: boolean): JsonObject[] {
  const { stored, keyspace } = table;
  switch (name) {
    case 'tables': {
      const flags = table.hasCounters ? ['compound', 'counter'] : ['compound'];
      return [
        {
          dclocal_read_repair_chance: 0,
          read_repair_chance: 0,
          ...tableOptions(stored.options, isStrict),
          extensions: {},
          flags,
          id: tableIdOf(table),
        },
      ];
    }
    case 'columns':
      return table.columns.map((column) => columnRecord(table, column));
    case 'indexes':
      return stored.indexes.map((index) => ({
        index_name: index.name,
        kind: index.attached ? 'CUSTOM' : 'COMPOSITES',
        options: {
          ...(index.attached && { ...index.attached, class_name: classOf(index) }),
          target: indexTarget(index),
        },
      }));
    case 'IndexInfo':
      return stored.indexes.map((index) => ({ table_name: keyspace.name, index_name: index.name }));
    default:
      return [];
  }
}

function columnRecord({ partitionKey, clustering }: Table, column: Column): JsonObject {
  const { name, kind } = column;
  const direction = column.isDescending ? 'desc' : 'asc';
  return {
    column_name: name,
    column_name_bytes: `0x${Buffer.from(name).toString('hex')}`,
    clustering_order: kind === 'clustering' ? direction : 'none',
    kind,
    position: (kind === 'clustering' ? clustering : partitionKey).indexOf(column),
    type: column.typeText,
  };
}
