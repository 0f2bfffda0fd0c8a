/** Cassandra rows, which only CQL may write. A lightweight transaction takes the place of the ETag check. */
import { type Scope, STALE_MESSAGE } from '../api/items.ts';
import { type Item, parseItem, parseJson, pretty } from '../api/json.ts';
import { type Page, runStatement, type StatementOptions } from '../api/sql.ts';
import { cqlName } from './catalog-actions.ts';
import { type Column, changesOf, cqlText, jsonName, jsonText, termOf, valueIn } from './cql-cells.ts';
import { formatTime } from './item-list.ts';
import { clausesOf, conditionOf, type ItemSource } from './item-source.ts';

/** A decimal's trailing zeros are part of its value. */
const parseRow = (text: unknown) => parseItem(String(text), true);

/** Gives rows in the form of `SELECT JSON`, except that NaN and the infinities are strings, not null. */
export async function runCql(
  region: string,
  scope: Scope,
  text: string,
  options?: StatementOptions,
): Promise<Page<Item>> {
  const page = await runStatement(region, 'cassandra', scope, text, { ...options, typed: true });
  return { ...page, rows: page.rows.map(parseRow) };
}

/** Azure lacks `fromJson`, and `ttl` of a collection. */
const run = (region: string, scope: Scope, text: string, continuation?: string) =>
  runCql(region, scope, text, { continuation, lenient: true });

function equations(columns: Column[], row: Item): string {
  return columns
    .map((column) => `${cqlName(column.name)} = ${termOf(valueIn(row, column), column.type)}`)
    .join(' AND ');
}

async function readColumns(scope: Scope): Promise<Column[]> {
  const where = `keyspace_name = ${cqlText(scope.database)} AND table_name = ${cqlText(scope.container)}`;
  const rows: Item[] = [];
  let page: Page<Item> | undefined;
  do {
    page = await run(
      scope.reader,
      scope,
      `SELECT * FROM system_schema.columns WHERE ${where}`,
      page?.continuation,
    );
    rows.push(...page.rows);
  } while (page.continuation);
  rows.sort((a, b) => Number(a.position) - Number(b.position));
  return (['partition_key', 'clustering', 'static', 'regular'] as const).flatMap((kind) =>
    rows
      .filter((row) => row.kind === kind)
      .map((row) => ({ name: String(row.column_name), type: String(row.type), kind })),
  );
}

/** Reads and writes single rows of one table. */
class Rows {
  readonly #scope: Scope;
  readonly #columns: Column[];
  readonly #table: string;
  readonly keys: Column[];

  constructor(scope: Scope, columns: Column[]) {
    this.#scope = scope;
    this.#columns = columns;
    this.#table = cqlName(scope.container);
    this.keys = columns.filter(({ kind }) => kind === 'partition_key' || kind === 'clustering');
  }

  /** A partition with only static values is listed without a clustering key, and so is their conflict. */
  keysIn(row: Item): Column[] {
    return this.keys.filter((column) => (valueIn(row, column) ?? null) !== null);
  }

  /** The other columns that the row has. A version in a conflict has either the static ones or the rest. */
  #cellsIn(row: Item): Column[] {
    const kinds = this.keysIn(row).length < this.keys.length ? ['static'] : ['static', 'regular'];
    return this.#columns.filter(
      (column) => kinds.includes(column.kind) && valueIn(row, column) !== undefined,
    );
  }

  /** CQL refuses a clustering key in a statement that names only static columns. */
  #where(row: Item, named: Column[] = []): string {
    const isStatic = named.length > 0 && named.every(({ kind }) => kind === 'static');
    const keys = this.keysIn(row).filter(({ kind }) => !isStatic || kind === 'partition_key');
    return `WHERE ${equations(keys, row)}`;
  }

  get #hasCounters(): boolean {
    return this.#columns.some(({ type }) => type === 'counter');
  }

  async find(region: string, row: Item, selectors = '*'): Promise<Item | null> {
    const text = `SELECT ${selectors} FROM ${this.#table} ${this.#where(row)} LIMIT 1`;
    return (await run(region, this.#scope, text)).rows[0] ?? null;
  }

  /** The seconds that are left to each selector's cells: null for one that does not expire. */
  async #secondsLeft(region: string, row: Item, selectors: string[]): Promise<(number | null)[][]> {
    if (selectors.length === 0 || this.#hasCounters) return [];
    const found = await this.find(region, row, selectors.map((one, at) => `ttl(${one}) AS t${at}`).join());
    return selectors.map((_, at) => [found?.[`t${at}`] ?? null].flat() as (number | null)[]);
  }

  #liveIn(row: Item): Column[] {
    return this.#cellsIn(row).filter((column) => valueIn(row, column) !== null);
  }

  async describeExpiry(row: Item): Promise<string | undefined> {
    const live = this.#liveIn(row);
    const seconds = await this.#secondsLeft(
      this.#scope.reader,
      row,
      live.map(({ name }) => cqlName(name)),
    );
    const firsts = live.flatMap(({ name }, at) => {
      const all = seconds[at] ?? [];
      const first = all.reduce<number>((least, left) => Math.min(least, left ?? Infinity), Infinity);
      return first === Infinity
        ? []
        : { first, name: all.every((left) => left === first) ? name : `part of ${name}` };
    });
    const times = [...Map.groupBy(firsts, ({ first }) => first)].map(
      ([first, cells]) =>
        `${cells.map(({ name }) => name).join(', ')} at ${formatTime(Date.now() / 1000 + first)}`,
    );
    return times.length > 0 ? `Expires: ${times.join('; ')}. An edit keeps these times.` : undefined;
  }

  async #write(text: string, refusal = STALE_MESSAGE): Promise<void> {
    const { rows } = await run(this.#scope.writer, this.#scope, text);
    if (rows[0]?.['[applied]'] === false) throw new Error(refusal);
  }

  /** The condition that `base` is still current. A table of counters takes none, so this compares first. */
  async #ifCurrent(base: Item): Promise<string> {
    const cells = this.#cellsIn(base);
    if (!this.#hasCounters) return `IF ${equations(cells, base) || 'EXISTS'}`;
    const current = await this.find(this.#scope.writer, base);
    if (current === null || equations(cells, current) !== equations(cells, base))
      throw new Error(STALE_MESSAGE);
    return '';
  }

  insert(row: Item): Promise<void> {
    const text = `INSERT INTO ${this.#table} JSON ${jsonText(row)} DEFAULT UNSET IF NOT EXISTS`;
    return this.#write(text, 'A row with this key exists.');
  }

  /**
   * Writes the cells that differ from `base`, in one batch. Each keeps its remaining time. A new cell
   * lasts as long as its collection, or else its row, so that no part of an expiring row stays for good.
   */
  async update(row: Item, base: Item): Promise<void> {
    const unknown = Object.keys(row).find(
      (given) => !this.#columns.some(({ name }) => jsonName(name) === given),
    );
    if (unknown !== undefined) throw new Error(`The table has no column ${unknown}.`);
    const changes = this.#columns.flatMap((column) => changesOf(column, base, row));
    if (changes.some(({ column }) => this.keys.includes(column)))
      throw new Error('The primary key of a row cannot be changed.');
    if (changes.length === 0) return;
    const live = this.#liveIn(base);
    const selectors = [
      ...new Set([
        ...live.map(({ name }) => cqlName(name)),
        ...changes.flatMap(({ old }) => old?.selector ?? []),
      ]),
    ];
    const seconds = await this.#secondsLeft(this.#scope.writer, base, selectors);
    const secondsOf = (selector: string) => seconds[selectors.indexOf(selector)] ?? [];
    const condition = await this.#ifCurrent(base);
    const statements = changes.map(({ column, assignment, old }, at) => {
      const peers = live.includes(column) ? [column] : live.filter(({ kind }) => kind === column.kind);
      const lefts = old
        ? secondsOf(old.selector).slice(old.index, old.index + 1)
        : peers.flatMap(({ name }) => secondsOf(cqlName(name)));
      const left = lefts.includes(null)
        ? 0
        : lefts.reduce<number>((most, one) => Math.max(most, one ?? 0), 0);
      // Without a cell to follow, the table's default applies.
      const using = lefts.length > 0 ? `USING TTL ${left}` : '';
      const isGuard = at === 0 && condition !== '';
      const where = this.#where(base, isGuard ? [column, ...this.#cellsIn(base)] : [column]);
      return `UPDATE ${this.#table} ${using} SET ${assignment} ${where} ${isGuard ? condition : ''};`;
    });
    await this.#write(
      `BEGIN ${this.#hasCounters ? 'COUNTER' : ''} BATCH ${statements.join(' ')} APPLY BATCH`,
    );
  }

  async remove(row: Item): Promise<void> {
    // Without a clustering key, a DELETE that names no column would take the whole partition.
    const named = this.keysIn(row).length < this.keys.length ? this.#cellsIn(row) : [];
    const names = named.map(({ name }) => cqlName(name)).join();
    await this.#write(
      `DELETE ${names} FROM ${this.#table} ${this.#where(row)} ${await this.#ifCurrent(row)}`,
    );
  }
}

export async function cqlRows(scope: Scope): Promise<ItemSource> {
  const columns = await readColumns(scope);
  const rows = new Rows(scope, columns);
  const { keys } = rows;
  const table = cqlName(scope.container);
  const rowOf = (values: unknown[]): Item =>
    Object.fromEntries(columns.map(({ name }, index) => [jsonName(name), values[index] ?? null]));
  return {
    scope,
    template: pretty(rowOf([])),
    keyFields: keys.map(({ name }) => jsonName(name)),
    keyText: `primary key ${keys.map(({ name }) => name).join(', ')}`,
    exampleFilter: 'price > 10',
    addressOf(row) {
      const values = rows.keysIn(row).map((column) => valueIn(row, column));
      const last = values.at(-1);
      return { id: (typeof last === 'string' && last) || JSON.stringify(last), key: JSON.stringify(values) };
    },
    idFilter: (id) => equations(keys.slice(0, 1), rowOf([id])),
    list: (filter, continuation) =>
      run(scope.reader, scope, `SELECT * FROM ${table} ${clausesOf(filter)} ALLOW FILTERING`, continuation),
    async count(filter) {
      const condition = conditionOf(filter);
      if (condition === undefined) return undefined;
      const text = `SELECT COUNT(*) FROM ${table} ${condition} ALLOW FILTERING`;
      return Number((await run(scope.reader, scope, text)).rows[0]?.count);
    },
    read: (region, { key }) => rows.find(region, rowOf(parseJson(key, true))),
    remark: (row) => rows.describeExpiry(row),
    async save(text, base) {
      const row = parseRow(text);
      await (base ? rows.update(row, base) : rows.insert(row));
      return (await rows.find(scope.writer, row)) ?? row;
    },
    decode: async (stored) => (await runCql(scope.reader, scope, stored, { stored: true })).rows[0] ?? null,
    remove: (row) => rows.remove(row),
  };
}
