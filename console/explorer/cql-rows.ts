/** Cassandra rows, which only CQL may write. A lightweight transaction takes the place of the ETag check. */
import { type Scope, STALE_MESSAGE } from '../api/items.ts';
import { type Item, parseItem, parseJson, pretty } from '../api/json.ts';
import { type Page, runStatement } from '../api/sql.ts';
import { cqlName } from './catalog-actions.ts';
import { clausesOf, conditionOf, type ItemSource } from './item-source.ts';

export const cqlText = (text: string) => `'${text.replaceAll("'", "''")}'`;
const jsonText = (value: unknown) => cqlText(JSON.stringify(value ?? null));

/** In CQL's JSON, a name that needs quotes keeps them. */
const jsonName = (column: string) => (/^[a-z][a-z\d_]*$/.test(column) ? column : cqlName(column));
const valueIn = (row: Item, column: string) => row[jsonName(column)];

/** A decimal's trailing zeros are part of its value. */
const parseRow = (text: string) => parseItem(text, true);
const rowIn = (result: Item) => parseRow(String(result['[json]']));

function equations(columns: string[], row: Item, separator = ' AND '): string {
  return columns
    .map((name) => `${cqlName(name)} = fromJson(${jsonText(valueIn(row, name))})`)
    .join(separator);
}

function run(region: string, scope: Scope, text: string, continuation?: string): Promise<Page<Item>> {
  return runStatement(region, 'cassandra', scope, text, { continuation }) as Promise<Page<Item>>;
}

async function readColumns(scope: Scope): Promise<{ keys: string[]; others: string[] }> {
  const where = `keyspace_name = ${cqlText(scope.database)} AND table_name = ${cqlText(scope.container)}`;
  const columns: Item[] = [];
  let page: Page<Item> | undefined;
  do {
    page = await run(
      scope.reader,
      scope,
      `SELECT * FROM system_schema.columns WHERE ${where}`,
      page?.continuation,
    );
    columns.push(...page.rows);
  } while (page.continuation);
  columns.sort((a, b) => Number(a.position) - Number(b.position));
  const namesOf = (kind: string) =>
    columns.filter((column) => column.kind === kind).map((column) => String(column.column_name));
  return {
    keys: ['partition_key', 'clustering'].flatMap(namesOf),
    others: ['static', 'regular'].flatMap(namesOf),
  };
}

export async function cqlRows(scope: Scope): Promise<ItemSource> {
  const { keys, others } = await readColumns(scope);
  const table = cqlName(scope.container);
  const rowOf = (values: unknown[]): Item =>
    Object.fromEntries([...keys, ...others].map((name, index) => [jsonName(name), values[index] ?? null]));
  const template = rowOf([]);
  const select = async (region: string, clauses: string, continuation?: string) => {
    const page = await run(
      region,
      scope,
      `SELECT JSON * FROM ${table} ${clauses} ALLOW FILTERING`,
      continuation,
    );
    return { ...page, rows: page.rows.map(rowIn) };
  };
  // A version in a conflict has either a partition's static columns, without a clustering key, or the others.
  const keysIn = (row: Item) => keys.filter((name) => (valueIn(row, name) ?? null) !== null);
  const othersIn = (row: Item) => others.filter((name) => valueIn(row, name) !== undefined);
  const find = async (region: string, row: Item) =>
    (await select(region, `WHERE ${equations(keysIn(row), row)}`)).rows[0] ?? null;
  const write = async (text: string, refusal = STALE_MESSAGE) => {
    if ((await run(scope.writer, scope, text)).rows[0]?.['[applied]'] === false) throw new Error(refusal);
  };
  const ifCurrent = (row: Item) =>
    `WHERE ${equations(keysIn(row), row)} IF ${equations(othersIn(row), row) || 'EXISTS'}`;
  const update = async (row: Item, base: Item) => {
    const isChanged = (name: string) => jsonText(valueIn(row, name)) !== jsonText(valueIn(base, name));
    const unknown = Object.keys(row).find((name) => !Object.hasOwn(template, name));
    if (unknown !== undefined) throw new Error(`The table has no column ${unknown}.`);
    if (keys.some(isChanged)) throw new Error('The primary key of a row cannot be changed.');
    const changes = equations(others.filter(isChanged), row, ', ');
    if (changes) await write(`UPDATE ${table} SET ${changes} ${ifCurrent(base)}`);
  };
  return {
    scope,
    template: pretty(template),
    keyFields: keys.map(jsonName),
    keyText: `primary key ${keys.join(', ')}`,
    exampleFilter: 'price > 10',
    addressOf(row) {
      const values = keysIn(row).map((name) => valueIn(row, name));
      const last = values.at(-1);
      return { id: (typeof last === 'string' && last) || JSON.stringify(last), key: JSON.stringify(values) };
    },
    idFilter: (id) => equations(keys.slice(0, 1), rowOf([id])),
    list: (filter, continuation) => select(scope.reader, clausesOf(filter), continuation),
    async count(filter) {
      const condition = conditionOf(filter);
      if (condition === undefined) return undefined;
      const text = `SELECT COUNT(*) FROM ${table} ${condition} ALLOW FILTERING`;
      return Number((await run(scope.reader, scope, text)).rows[0]?.count);
    },
    read: async (region, { key }) => find(region, rowOf(parseJson(key, true))),
    async save(text, base) {
      const row = parseRow(text);
      if (base) await update(row, base);
      else
        await write(
          `INSERT INTO ${table} JSON ${jsonText(row)} DEFAULT UNSET IF NOT EXISTS`,
          'A row with this key exists.',
        );
      return (await find(scope.writer, row)) ?? row;
    },
    async decode(stored) {
      const { rows } = await runStatement(scope.reader, 'cassandra', scope, stored, { stored: true });
      return (rows as Item[]).map(rowIn)[0] ?? null;
    },
    remove(row) {
      // Without a clustering key, a DELETE that names no column would take the whole partition.
      const columns = keysIn(row).length < keys.length ? othersIn(row).map(cqlName).join() : '';
      return write(`DELETE ${columns} FROM ${table} ${ifCurrent(row)}`);
    },
  };
}
