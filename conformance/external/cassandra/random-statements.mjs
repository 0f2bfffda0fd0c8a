// Seeded CQL: tables of random shape, and the writes and reads of each.

/** A few literals of each type, so that statements often meet in one key or value. */
const LITERALS = {
  int: ['0', '1', '2', '-1', '2147483647'],
  bigint: ['0', '1', '-1', '9007199254740993', '-9223372036854775808'],
  smallint: ['0', '1', '-300'],
  varint: ['0', '1', '-129', '123456789012345678901234567890'],
  text: ["'a'", "'b'", "'ab'", "'é'", "'😀'", "'it''s a text of more than sixteen bytes'"],
  blob: ['0x00', '0x0000', '0x01', '0xff80'],
  boolean: ['true', 'false'],
  double: ['0.0', '1.5', '-2.25', '1e10'],
  decimal: ['0', '1.5', '-2.25', '12345678901234567890.12'],
  timestamp: ['0', '-1', "'2024-03-01 10:11:12+0100'", "'2024-03-01'"],
  date: ["'1969-12-31'", "'1970-01-01'", "'2024-02-29'"],
  time: ["'00:00:00'", "'08:12:54.123'", "'23:59:59.999999999'"],
  uuid: [
    '00000000-0000-4000-8000-000000000001',
    'ffffffff-0000-4000-8000-000000000000',
    '50554d6e-29bb-11e5-b345-feff819cdc9f',
  ],
  timeuuid: [
    '50554d6e-29bb-11e5-b345-feff819cdc9f',
    '50554d6e-29bb-11e5-0345-feff819cdc9f',
    '00000000-29bc-11e5-b345-feff819cdc9f',
  ],
  inet: ["'1.2.3.4'", "'200.0.0.1'", "'::1'"],
  'frozen<list<int>>': ['[1]', '[1, 2]', '[-1]'],
  'frozen<tuple<int, text>>': ["(1, 'a')", "(1, 'b')", "(-1, 'a')"],
  'frozen<pair>': ['{x: 1, y: 2}', '{x: 1, y: 3}', '{x: -1, y: 0}'],
};
const MULTI_CELL = {
  'set<int>': ['{1}', '{1, 2}', '{-1, 3}', '{}'],
  'list<int>': ['[1]', '[1, 2]', '[3, 3, -1]', '[]'],
  'map<int, int>': ['{1: 1}', '{1: 2, 2: 1}', '{-1: 3}', '{}'],
  pair: ['{x: 1, y: 2}', '{x: 1}', '{y: 3}'],
};
const COMPARISONS = ['<', '<=', '>', '>='];
const STATEMENTS_PER_TABLE = 150;

export const SET_UP = [
  "CREATE KEYSPACE generated WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
  'USE generated',
  'CREATE TYPE pair (x int, y int)',
];

/** For each table, the statements that start with its CREATE TABLE. */
export function* randomScripts(seed, tableCount) {
  let state = Math.imul(seed, 0x9e3779b1) | 1;
  const random = () => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return (state >>> 0) / 2 ** 32;
  };
  for (let index = 0; index < tableCount; index++) yield new RandomTable(`t${index}`, random).script();
}

class RandomTable {
  constructor(name, random) {
    this.name = name;
    this.random = random;
    const columns = (prefix, count, types) =>
      Array.from({ length: count }, (_, index) => ({ name: `${prefix}${index}`, type: this.pick(types) }));
    const single = ['int', 'int', 'text', ...Object.keys(LITERALS)];
    const any = [...single, ...Object.keys(MULTI_CELL).flatMap((type) => [type, type, type])];
    this.partition = columns('k', this.pick([1, 1, 2]), single);
    this.clustering = columns('c', this.pick([0, 1, 2, 2]), single);
    this.statics = columns('s', this.clustering.length > 0 ? this.pick([0, 1, 2]) : 0, any);
    this.regulars = columns('v', 3, any);
    this.key = [...this.partition, ...this.clustering];
    this.values = [...this.statics, ...this.regulars];
  }

  pick = (choices) => choices[Math.floor(this.random() * choices.length)];
  maybe = (chance, make) => (this.random() < chance ? make() : '');
  some = (items) => items.filter(() => this.random() < 0.5);
  literal = ({ type }) => this.pick(LITERALS[type] ?? MULTI_CELL[type]);
  nullable = (column) => this.maybe(0.15, () => 'null') || this.literal(column);
  equalities = (columns) => columns.map((column) => `${column.name} = ${this.literal(column)}`);
  list = (column) => `${column.name} IN (${this.literal(column)}, ${this.literal(column)})`;
  restricted = (columns) =>
    columns.map((column) => this.maybe(0.2, () => this.list(column)) || this.equalities([column])[0]);

  script() {
    const kinds = [
      'insert',
      'insert',
      'update',
      'update',
      'delete',
      'conditional',
      'batch',
      'lookUp',
      'lookUp',
      'scan',
      'scan',
      'aggregate',
    ];
    const index = this.maybe(
      0.3,
      () => `CREATE INDEX ON ${this.name} (${this.indexable()[0]?.name ?? 'v0'})`,
    );
    const statements = Array.from({ length: STATEMENTS_PER_TABLE }, () => this[this.pick(kinds)]());
    return [this.definition(), index, ...statements, `PAGED SELECT * FROM ${this.name}`].filter(Boolean);
  }

  indexable = () => this.regulars.filter(({ type }) => type in LITERALS && !type.startsWith('frozen'));

  definition() {
    const columns = [...this.key, ...this.values].map(
      (column) => `${column.name} ${column.type}${this.statics.includes(column) ? ' STATIC' : ''}`,
    );
    const key = [`(${namesOf(this.partition)})`, ...this.clustering.map(({ name }) => name)];
    const order = this.clustering.map(({ name }) => `${name} ${this.pick(['ASC', 'DESC'])}`);
    const options = order.length > 0 ? ` WITH CLUSTERING ORDER BY (${order.join(', ')})` : '';
    return `CREATE TABLE ${this.name} (${columns.join(', ')}, PRIMARY KEY (${key.join(', ')}))${options}`;
  }

  insert(key = this.key.map(this.literal)) {
    const columns = this.some(this.values);
    const values = [...key, ...columns.map(this.nullable)];
    return `INSERT INTO ${this.name} (${namesOf([...this.key, ...columns])}) VALUES (${values.join(', ')})`;
  }

  assignment(column) {
    const { name, type } = column;
    const [number, added] = [this.pick(['0', '1', '2']), this.literal(column)];
    const edits = {
      'set<int>': [`${name} = ${name} + ${added}`, `${name} = ${name} - ${added}`],
      'list<int>': [
        `${name} = ${name} + ${added}`,
        `${name} = ${added} + ${name}`,
        `${name} = ${name} - ${added}`,
        `${name}[${number}] = 7`,
      ],
      'map<int, int>': [
        `${name} = ${name} + ${added}`,
        `${name} = ${name} - {${number}}`,
        `${name}[${number}] = 7`,
      ],
      pair: [`${name}.x = ${number}`, `${name}.y = null`],
    };
    return this.pick([`${name} = ${this.nullable(column)}`, ...(edits[type] ?? [])]);
  }

  /** A statement that changes only static columns restricts only the partition key. */
  update(restrict = this.restricted) {
    const columns = [...new Set([this.pick(this.values), this.pick(this.values)])];
    const key = columns.every((column) => this.statics.includes(column)) ? this.partition : this.key;
    const assignments = columns.map((column) => this.assignment(column));
    return `UPDATE ${this.name} SET ${assignments.join(', ')} WHERE ${restrict(key).join(' AND ')}`;
  }

  delete() {
    if (this.random() < 0.3)
      return `DELETE ${this.pick(this.regulars).name} FROM ${this.name} WHERE ${this.restricted(this.key).join(' AND ')}`;
    return `DELETE FROM ${this.name} WHERE ${[...this.equalities(this.partition), ...this.slice()].join(' AND ')}`;
  }

  /** Restrictions on a prefix of the clustering columns, and bounds on what follows. */
  slice() {
    const count = Math.floor(this.random() * (this.clustering.length + 1));
    const rest = this.clustering.slice(count);
    const bounded = rest.length > 1 && count === 0 && this.random() < 0.4 ? rest : rest.slice(0, 1);
    const grouped = (parts) => (bounded.length > 1 ? `(${parts.join(', ')})` : parts[0]);
    const bound = (operators) =>
      `${grouped(bounded.map(({ name }) => name))} ${this.pick(operators)} ${grouped(bounded.map(this.literal))}`;
    const bounds = rest.length === 0 ? [] : this.some([bound(['>', '>=']), bound(['<', '<='])]);
    return [...this.restricted(this.clustering.slice(0, count)), ...bounds];
  }

  test(column) {
    const operator = this.pick(['=', '=', '!=', 'IN', ...COMPARISONS]);
    if (operator === 'IN') return this.list(column);
    return `${column.name} ${operator} ${COMPARISONS.includes(operator) ? this.literal(column) : this.nullable(column)}`;
  }

  conditional() {
    const tests = [...new Set([this.pick(this.values), this.pick(this.values)])].map((column) =>
      this.test(column),
    );
    const condition = this.pick(['EXISTS', tests[0], tests.join(' AND ')]);
    const statement = this.pick([
      `${this.insert()} IF NOT EXISTS`,
      `${this.update(this.equalities)} IF ${condition}`,
      `${this.update(this.equalities)} IF ${condition}`,
      `DELETE FROM ${this.name} WHERE ${this.equalities(this.key).join(' AND ')} IF ${condition}`,
    ]);
    return this.maybe(0.2, () => `BEGIN BATCH ${statement} APPLY BATCH`) || statement;
  }

  /** Its statements share a timestamp, and the winner of a tie between two values is not compared. */
  batch() {
    const write = this.pick([this.insert(), this.update(this.equalities)]);
    return `BEGIN ${this.pick(['', 'UNLOGGED '])}BATCH ${write}; ${this.delete()} APPLY BATCH`;
  }

  selection() {
    const columns = [...this.key, ...this.some(this.values)];
    return this.pick([
      '*',
      '*',
      'JSON *',
      namesOf(columns),
      `token(${namesOf(this.partition)}), ${namesOf(columns)}`,
    ]);
  }

  limits = () =>
    this.maybe(0.2, () => ' PER PARTITION LIMIT 2') + this.maybe(0.3, () => ` LIMIT ${this.pick([1, 2, 5])}`);

  lookUp() {
    const order =
      this.clustering.length > 0 ? this.maybe(0.4, () => ` ORDER BY c0 ${this.pick(['ASC', 'DESC'])}`) : '';
    const where = [...(order ? this.equalities : this.restricted)(this.partition), ...this.slice()];
    return `${this.pick(['', 'PAGED '])}SELECT ${this.selection()} FROM ${this.name} WHERE ${where.join(' AND ')}${order}${this.limits()}`;
  }

  filter() {
    const column = this.pick(
      [...this.clustering, ...this.values].filter(({ type }) => type !== 'pair').concat(this.partition),
    );
    if (column.type in MULTI_CELL) return `${column.name} CONTAINS ${this.pick(['1', '2', '7'])}`;
    return `${column.name} ${this.pick(['=', '=', ...COMPARISONS])} ${this.literal(column)}`;
  }

  tokenBound = () =>
    `token(${namesOf(this.partition)}) ${this.pick(COMPARISONS)} token(${this.partition.map(this.literal).join(', ')})`;

  scan() {
    const paged = this.pick(['', 'PAGED ']);
    const range = this.maybe(0.4, () => ` WHERE ${this.tokenBound()}`);
    if (this.random() < 0.15)
      return `${paged}SELECT DISTINCT ${namesOf([...this.partition, ...this.statics])} FROM ${this.name}${range}`;
    const where = range || this.maybe(0.7, () => ` WHERE ${this.filter()}`);
    return `${paged}SELECT ${this.selection()} FROM ${this.name}${where}${this.limits()} ALLOW FILTERING`;
  }

  aggregate() {
    const { name, type } = this.pick([...this.clustering, ...this.regulars]);
    const isNumber = ['int', 'bigint', 'smallint', 'varint', 'decimal'].includes(type);
    const calls = [
      'count(*)',
      `count(${name})`,
      ...(type in LITERALS ? [`min(${name})`, `max(${name})`] : []),
      ...(isNumber ? [`sum(${name})`, `avg(${name})`] : []),
    ];
    const groups = this.maybe(
      0.5,
      () => ` GROUP BY ${namesOf([...this.partition, ...this.clustering.slice(0, this.pick([0, 1]))])}`,
    );
    const where = this.maybe(0.4, () => ` WHERE ${this.equalities(this.partition).join(' AND ')}`);
    // Cassandra 5.0.9 fails on its own paging states of GROUP BY.
    return `${groups ? '' : this.pick(['', 'PAGED '])}SELECT ${calls.join(', ')} FROM ${this.name}${where}${groups}`;
  }
}

const namesOf = (columns) => columns.map(({ name }) => name).join(', ');
