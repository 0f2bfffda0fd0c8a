/** Rows for import, export and copy: the JSON of `SELECT JSON`, or the cells of cqlsh's `COPY`. */
import { finish, type Json, type JsonObject } from '../../../base/index.ts';
import type { Throughput } from '../../../resource/index.ts';
import {
  CREATED,
  type ItemTransfer,
  KEPT,
  REPLACED,
  type RowOutcome,
  type Statement,
  type Transfer,
  textIn,
  withKey,
  writeEach,
} from '../../protocol/index.ts';
import { parseCql } from '../cql/parse.ts';
import { quoteName } from '../cql/tokens.ts';
import type { CqlNode } from '../cql-node.ts';
import { CqlError, refuse } from '../errors.ts';
import type { Plan } from '../plan/plan.ts';
import type { QueryOptions, Request, Result, Session } from '../request.ts';
import type { ItemKey } from '../rows/keys.ts';
import { commitMutations, type Mutation } from '../rows/mutations.ts';
import { describe } from '../schema/describe.ts';
import { type Column, namesOf, Table } from '../schema/table.ts';
import { checkTable, newTable } from '../schema/table-changes.ts';
import { fromJson, jsonName, namedMembers, parseJson, toJsonObject } from '../types/json.ts';
import { compareText } from '../types/values.ts';
import { cellText, parseCell } from './cell-text.ts';
import { columnDefinition, schemaParts } from './schema-parts.ts';
import { storedMutation } from './stored-rows.ts';

const PAGE_SIZE = 1000;
const REPLICATION = "{'class': 'SimpleStrategy', 'replication_factor': 1}";

/** Makes a row's mutation, given the live row that it replaces. */
type Change = (live: ItemKey | undefined) => Mutation;

export class RowTransfer implements ItemTransfer {
  charge = 0;
  readonly #node: CqlNode;
  readonly #statement: Statement;
  readonly #session: Session;
  readonly #plans = new Map<string, Plan>();

  constructor(node: CqlNode, statement: Statement, session: Session) {
    this.#node = node;
    this.#statement = statement;
    this.#session = session;
  }

  get #table(): Table {
    const { database: keyspace, container: name } = this.#statement;
    return this.#node.catalog.table({ keyspace, name }, undefined);
  }

  #planOf(text: string): Plan {
    const plan = this.#plans.get(text) ?? finish(this.#node.compile(text, this.#session.keyspace));
    this.#plans.set(text, plan);
    return plan;
  }

  async #run(text: string, options: QueryOptions = {}): Promise<Result> {
    const plan = this.#planOf(text);
    if (plan.variables.length > 0) refuse('Bind markers need a driver');
    const request = this.#node.request(plan, this.#session, options, []);
    return plan.run(request).finally(() => {
      this.charge += request.charge;
    });
  }

  describe(): JsonObject {
    const { database, container } = this.#statement;
    const described = (object: 'keyspace' | 'table') => {
      const target = { name: object === 'table' ? container : database };
      const flags = { isOnly: false, isFull: false, hasInternals: false };
      return describe(this.#node.catalog, { kind: 'describe', object, target, ...flags }, database).rows;
    };
    const ofKeyspace = described('keyspace').filter(([, type]) => type === (container ? 'type' : 'keyspace'));
    const rows = [...ofKeyspace, ...(container ? described('table') : [])];
    const statements = rows.map(([, , , text = '']) => text);
    if (container === '') return { statements };
    const table = this.#table;
    const { columns, partitionKey, clustering, stored } = table;
    const definitions = columns.map(columnDefinition);
    const key = [`(${namesOf(partitionKey)})`, ...clustering.map(({ name }) => quoteName(name))];
    return {
      ...columnsOf(table),
      schema: `${definitions.join(', ')}, PRIMARY KEY (${key.join(', ')})`,
      statements,
      parts: schemaParts(table, rows),
      indexes: stored.indexes.map(({ name, column }) => ({
        name,
        column,
        path: `/${table.column(column).property}/*`,
      })),
      properties: [
        ...stored.droppedProperties.map((property) => [property, null]),
        ...columns.map(({ property, name }) => [property, name]),
      ],
    };
  }

  describeSchema(schema: string): JsonObject {
    const { database: name, container } = this.#statement;
    const definition = finish(parseCql(this.#creation(schema)));
    if (definition.kind !== 'create') return refuse('A schema lists the columns of a table');
    const stored = { replication: {}, durableWrites: true, types: [] };
    const keyspace = this.#node.catalog.keyspaces.get(name) ?? { name, stored, tables: new Map() };
    const table = new Table(keyspace, container, newTable(definition));
    checkTable(table);
    return columnsOf(table);
  }

  async create(definition: JsonObject, throughput: Throughput | undefined): Promise<void> {
    const { database, container } = this.#statement;
    const { statements = [this.#creation(textIn(definition, 'schema'))] } = definition;
    const rate =
      throughput?.kind === 'autoscale'
        ? `cosmosdb_autoscale_max_throughput = ${throughput.maxThroughput}`
        : throughput && `cosmosdb_provisioned_throughput = ${throughput.throughput}`;
    if (container !== '' && this.#node.catalog.keyspace(database).tables.has(container)) return;
    for (const given of [statements].flat()) {
      const text = String(given).replace(
        /^CREATE (KEYSPACE|TYPE|TABLE|(CUSTOM )?INDEX) /,
        '$&IF NOT EXISTS ',
      );
      const takesRate = rate !== undefined && /^CREATE (KEYSPACE|TABLE) /.test(text);
      await this.#run(takesRate ? text.replace(/;$/, ` AND ${rate}`) : text);
    }
  }

  #creation(schema: string | undefined): string {
    const { database, container } = this.#statement;
    if (container === '') return `CREATE KEYSPACE ${quoteName(database)} WITH replication = ${REPLICATION};`;
    return `CREATE TABLE ${quoteName(container)} (${schema ?? refuse('A new table needs its columns')})`;
  }

  async read(asCells: boolean) {
    const { continuation, text: clauses } = this.#statement;
    const table = this.#table;
    const columns = asCells ? copyOrder(table) : table.columns;
    const result = await this.#run(`SELECT ${namesOf(columns)} FROM ${quoteName(table.name)} ${clauses}`, {
      pageSize: PAGE_SIZE,
      pagingState: continuation ? Buffer.from(continuation, 'base64url') : undefined,
      needsValues: true,
    });
    if (result.kind !== 'rows') return { rows: [] };
    const cellsOf = (row: readonly Json[]) =>
      columns.map(({ type }, at) => ((row[at] ?? null) === null ? null : cellText(type, row[at] as Json)));
    const rows = (result.rows as readonly Json[][]).map((row) =>
      asCells ? JSON.stringify(cellsOf(row)) : toJsonObject(columns, row, true),
    );
    return { rows, continuation: result.pagingState?.toString('base64url') };
  }

  write({ rows, keepsExisting, definition: { properties } }: Transfer): Promise<RowOutcome[]> {
    const table = this.#table;
    const pairs = Array.isArray(properties) ? properties.filter(Array.isArray) : [];
    const names = new Map(pairs.map(([property, name]) => [String(property), name ?? null]));
    return writeEach(rows, CqlError, async (row) => {
      const request = this.#node.request({}, this.#session, {}, []);
      const stored: JsonObject | undefined = row.includes('"_cql"') ? Object(JSON.parse(row)) : undefined;
      const change: Change =
        stored?._cql && stored._pk
          ? () => storedMutation(table, stored, names)
          : this.#changeOf(request, row);
      const first = change(undefined);
      let outcome = CREATED;
      const apply: Mutation['apply'] = function* (writer, time) {
        const live = writer.live(first.key.id);
        outcome = live === undefined ? CREATED : keepsExisting ? KEPT : REPLACED;
        if (outcome !== KEPT) yield* (live === undefined ? first : change(live)).apply(writer, time);
      };
      await commitMutations(request, [{ ...first, apply }], undefined);
      this.charge += request.charge;
      return withKey(outcome, first.key._pk, first.key.id);
    });
  }

  #changeOf(request: Request, row: string): Change {
    const table = this.#table;
    const members = namedMembers(
      parseJson(row),
      table.columns.map(({ name }) => name),
    );
    const nowMs = request.nowSeconds * 1000;
    const values = new Map(
      table.columns.map((column, at) => [column, valueFrom(column, members[at], nowMs)]),
    );
    const has = (column: Column) => values.get(column) !== null;
    // A partition that has only static values is listed as a row without a clustering key.
    const isStaticOnly =
      table.clustering.length > 0 &&
      table.columns.some((column) => column.kind === 'static' && has(column)) &&
      table.columns.every(
        (column) => column.kind === 'partition_key' || column.kind === 'static' || !has(column),
      );
    const keys = isStaticOnly ? table.partitionKey : table.primaryKey;
    const others = table.columns.filter(({ isKey, kind }) => !isKey && (!isStaticOnly || kind === 'static'));
    const plan = this.#planOf(writeText(table, keys, others));
    const bound = (column: Column, live: ItemKey | undefined): Json | undefined => {
      const value = values.get(column) ?? null;
      // A null needs no tombstone in a new row, and leaves the partition's static value.
      if (value === null) return live && column.kind === 'regular' && !table.hasCounters ? null : undefined;
      if (!table.hasCounters) return value;
      return String(BigInt(value as string) - BigInt((live?.[column.property] ?? 0) as string));
    };
    return (live) => {
      const all = [...others.map((column) => bound(column, live)), ...keys.map((key) => values.get(key))];
      return plan.mutations?.({ ...request, values: all })[0] as Mutation;
    };
  }
}

/** Its markers are those of `others`, then those of `keys`. Counters can only be incremented. */
function writeText(table: Table, keys: readonly Column[], others: readonly Column[]): string {
  const quoted = (columns: readonly Column[]) => columns.map(({ name }) => quoteName(name));
  const name = quoteName(table.name);
  if (!table.hasCounters) {
    const all = quoted([...others, ...keys]);
    return `INSERT INTO ${name} (${all.join()}) VALUES (${all.map(() => '?').join()})`;
  }
  const conditions = quoted(keys).map((key) => `${key} = ?`);
  const increments = quoted(others).map((counter) => `${counter} = ${counter} + ?`);
  return `UPDATE ${name} SET ${increments.join()} WHERE ${conditions.join(' AND ')}`;
}

function valueFrom({ type, name }: Column, json: unknown, nowMs: number): Json {
  try {
    if (typeof json !== 'string') return fromJson(type, json, nowMs);
    if (!type.scalar) return parseCell(type, json);
    // Drivers can write a value of no bytes to a column of any native type.
    return json === '' && type.kind !== 'blob' ? '' : fromJson(type, json, nowMs);
  } catch (error) {
    if (error instanceof CqlError) refuse(`column ${name}: ${error.message}`);
    throw error;
  }
}

function columnsOf(table: Table): JsonObject {
  return {
    keyFields: table.primaryKey.map(({ name }) => jsonName(name)),
    columns: copyOrder(table).map(({ name, type }) => ({ name, member: jsonName(name), type: type.kind })),
  };
}

/** cqlsh lists the key, then all other columns by name. */
function copyOrder({ primaryKey, columns }: Table): Column[] {
  return [
    ...primaryKey,
    ...columns.filter(({ isKey }) => !isKey).sort((a, b) => compareText(a.name, b.name)),
  ];
}
