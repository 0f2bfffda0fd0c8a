/** Cassandra keyspaces and tables, through CQL. */
import { isDeepStrictEqual } from 'node:util';
import type { JsonObject } from '../../../base/index.ts';
import { badRequest } from '../http/errors.ts';
import { integer, object, objects, required, text } from '../http/fields.ts';
import { runStatement } from './data-plane.ts';
import type { Definition, Family, Target } from './family.ts';

type Schema = {
  readonly columns: { name: string; type: string }[];
  readonly partitionKeys: { name: string }[];
  readonly clusterKeys: { name: string; orderBy: string }[];
};

export const CASSANDRA: Family = {
  databases: 'cassandraKeyspaces',
  containers: 'tables',
  api: 'cassandra',
  createDatabase(definition) {
    const options = [
      "replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
      ...offerOf(definition),
    ];
    return run(definition, `CREATE KEYSPACE ${quoted(definition.database)} WITH ${options.join(' AND ')}`);
  },
  createContainer: createTable,
  updateContainer: alterTable,
  spellingOf: ({ resource }) => ({
    columns: required(objects, object(resource, 'schema'), 'columns').map(({ name = '', type = '' }) => ({
      name,
      type,
    })),
  }),
  async describe(target, _, spelling) {
    const { defaultTtl, schema } = await describe(target);
    return { defaultTtl, schema: { ...schema, columns: asDeclared(schema.columns, spelling) } };
  },
};

/**
 * The columns in the order and spelling of the request. CQL sorts columns and renames types, and Terraform
 * would report either as a change in every plan.
 */
function asDeclared(columns: Schema['columns'], spelling: JsonObject | undefined): JsonObject[] {
  const types = new Map(columns.map(({ name, type }) => [name, type]));
  const declared = (objects(spelling, 'columns') ?? []).filter(
    ({ name, type }) => types.get(String(name)) === readType(String(type)),
  );
  const names = new Set(declared.map(({ name }) => name));
  return [...declared, ...columns.filter(({ name }) => !names.has(name))];
}

const quoted = (name: string) => `"${name.replaceAll('"', '""')}"`;
const literal = (value: string) => `'${value.replaceAll("'", "''")}'`;
const tableOf = ({ database, container }: Target) => `${quoted(database)}.${quoted(container)}`;
const namesOf = (columns: readonly { name: string }[]) => columns.map(({ name }) => quoted(name));
const declare = (columns: Schema['columns']) => columns.map(({ name, type }) => `${quoted(name)} ${type}`);

function run({ hosted }: Target, cql: string): Promise<JsonObject[]> {
  return runStatement(hosted, 'cassandra', '', cql);
}

function offerOf({ throughput }: Definition): string[] {
  if (throughput === undefined) return [];
  if (throughput.kind === 'manual') return [`cosmosdb_provisioned_throughput = ${throughput.throughput}`];
  return [`cosmosdb_autoscale_max_throughput = ${throughput.maxThroughput}`];
}

function ttlOf({ resource }: Pick<Definition, 'resource'>): string {
  return `default_time_to_live = ${Math.max(0, integer(resource, 'defaultTtl') ?? 0)}`;
}

function createTable(definition: Definition): Promise<unknown> {
  const { columns, partitionKeys, clusterKeys } = readSchema(definition);
  const key = [`(${namesOf(partitionKeys).join()})`, ...namesOf(clusterKeys)];
  const order = clusterKeys.map(({ name, orderBy }) => `${quoted(name)} ${orderBy}`);
  const options = [ttlOf(definition), ...offerOf(definition)];
  if (order.length > 0) options.unshift(`CLUSTERING ORDER BY (${order.join()})`);
  const members = [...declare(columns), `PRIMARY KEY (${key.join()})`];
  return run(
    definition,
    `CREATE TABLE ${tableOf(definition)} (${members.join()}) WITH ${options.join(' AND ')}`,
  );
}

async function alterTable(definition: Definition): Promise<void> {
  const { columns, ...key } = readSchema(definition);
  const { schema, defaultTtl } = await describe(definition);
  const { columns: oldColumns, ...oldKey } = schema;
  const wanted = declare(columns);
  const existing = declare(oldColumns);
  if (!isDeepStrictEqual(key, oldKey) || existing.some((column) => !wanted.includes(column)))
    throw badRequest('An update can add columns; it cannot change the key, or change or drop a column.');
  for (const column of wanted.filter((one) => !existing.includes(one)))
    await run(definition, `ALTER TABLE ${tableOf(definition)} ADD ${column}`);
  if (ttlOf(definition) !== ttlOf({ resource: { defaultTtl } }))
    await run(definition, `ALTER TABLE ${tableOf(definition)} WITH ${ttlOf(definition)}`);
}

async function describe(target: Target): Promise<{ defaultTtl: number; schema: Schema }> {
  const { database, container } = target;
  const where = `WHERE keyspace_name = ${literal(database)} AND table_name = ${literal(container)}`;
  const [table] = await run(target, `SELECT * FROM system_schema.tables ${where}`);
  const rows = await run(target, `SELECT * FROM system_schema.columns ${where}`);
  const keys = (kind: string) =>
    rows.filter((row) => row.kind === kind).sort((a, b) => Number(a.position) - Number(b.position));
  const schema = {
    columns: rows.map((row) => ({ name: String(row.column_name), type: String(row.type) })),
    partitionKeys: keys('partition_key').map((row) => ({ name: String(row.column_name) })),
    clusterKeys: keys('clustering').map((row) => ({
      name: String(row.column_name),
      orderBy: readOrder(String(row.clustering_order)),
    })),
  };
  return { defaultTtl: Number(table?.default_time_to_live ?? 0), schema };
}

function readSchema({ resource }: Definition): Schema {
  const schema = required(object, resource, 'schema');
  const named = (entry: JsonObject) => ({ name: required(text, entry, 'name') });
  return {
    columns: required(objects, schema, 'columns').map((one) => ({
      ...named(one),
      type: readType(required(text, one, 'type')),
    })),
    partitionKeys: required(objects, schema, 'partitionKeys').map(named),
    clusterKeys: (objects(schema, 'clusterKeys') ?? []).map((one) => ({
      ...named(one),
      orderBy: readOrder(text(one, 'orderBy') ?? 'Asc'),
    })),
  };
}

/**
 * The type as `system_schema` spells it. Adjacent words are refused, so the text cannot inject further CQL
 * declarations.
 */
function readType(given: string): string {
  if (!/^\w[\w<>, ]{0,255}$/.test(given) || /\w +\w|> *\w/.test(given))
    throw badRequest(`'${given}' is not a column type.`);
  return given
    .toLowerCase()
    .replaceAll(' ', '')
    .replaceAll(',', ', ')
    .replaceAll(/\bvarchar\b/g, 'text');
}

function readOrder(given: string): string {
  if (!/^(asc|desc)$/i.test(given)) throw badRequest("'orderBy' must be Asc or Desc.");
  return /^asc$/i.test(given) ? 'Asc' : 'Desc';
}
