/** For each type of each API: a change of one value leaves all else as it was, as an official client reads it. */
import { describe, expect, test } from 'vitest';
import { keyHeader, SqlClient } from '../../test/e2e/kit/sql-client.ts';
import { inspectBothWidths } from './browser.ts';
import { CREATE_KEYSPACE, startEditing } from './editing.ts';

const { server, page, clients, see, type, act, confirm, visit, open, save, edit } = await startEditing();
const { cosmos, mongo, EJSON, cql, gremlin, table } = clients;

/** Makes each edit in turn. `read` gives the item by field, in order; only the edit's field may change. */
async function checkEdits(read, edits) {
  for (const [field, from, to, value] of edits) {
    const before = await read();
    expect(await edit(from, to), field).toBeUndefined();
    expect(Object.entries(await read()), field).toEqual(Object.entries({ ...before, [field]: value }));
  }
}

async function upload(name, text) {
  await page
    .locator('[type=file]')
    .setInputFiles({ name, mimeType: 'text/plain', buffer: Buffer.from(text) });
  await confirm();
}

test('NoSQL: an item keeps the spelling of its numbers and the order of its members', async () => {
  const { database } = await cosmos.databases.create({ id: 'sql' });
  const { container } = await database.containers.create({ id: 'things', partitionKey: '/id' });
  const members = '"whole":2.0,"7":1.50,"huge":1e+30,"zero":-0.0,"deep":{"b":[3.0,null],"1":true}';
  await visit({ database: 'sql', container: 'things', view: 'new' });
  await type('Item', `{"id":"a","name":"Ada",${members}}`);
  expect(await save()).toBeUndefined();
  await open({ database: 'sql', container: 'things' }, 'a');
  expect(await edit('"Ada"', '"Eve"')).toBeUndefined();
  expect((await container.item('a', 'a').read()).resource).toMatchObject({ name: 'Eve', whole: 2 });
  // The JavaScript client cannot show what .NET, Java and Python read.
  const raw = new SqlClient(server.endpoint);
  const { text } = await raw.ask('GET', '/dbs/sql/colls/things/docs/a', { headers: keyHeader('a') });
  await raw.close();
  expect(text).toContain(`{"id":"a","name":"Eve",${members},`);
  expect(await page.locator('th').allTextContents()).not.toContain('_etag');
});

test('MongoDB: each BSON type', async () => {
  const binary = (base64, subType) => ({ $binary: { base64, subType } });
  const regex = (pattern) => ({ $regularExpression: { pattern, options: 'i' } });
  const oid = (digit) => ({ $oid: digit.repeat(24) });
  const date = (ms) => ({ $date: { $numberLong: String(ms) } });
  const fields = [
    ['int', { $numberInt: '101' }, ': 101', ': 102', { $numberInt: '102' }],
    ['long', { $numberLong: '201' }, '"201"', '"202"', { $numberLong: '202' }],
    ['double', { $numberDouble: '3.5' }, '"3.5"', '"4"', { $numberDouble: '4.0' }],
    ['nan', { $numberDouble: 'NaN' }, '"NaN"', '"-Infinity"', { $numberDouble: '-Infinity' }],
    ['decimal', { $numberDecimal: '1.50' }, '"1.50"', '"2.500"', { $numberDecimal: '2.500' }],
    ['text', 'Ada', 'Ada', 'Eve', 'Eve'],
    ['flag', true, 'true', 'false', false],
    ['nothing', null, 'null', '"set"', 'set'],
    ['oid', oid('a'), 'a'.repeat(24), 'b'.repeat(24), oid('b')],
    ['date', date(1), '00.001Z', '00.002Z', date(2)],
    ['bytes', binary('AAEC', '80'), 'AAEC', 'AAED', binary('AAED', '80')],
    ['regex', regex('^x'), '^x', '^y', regex('^y')],
    ['stamp', { $timestamp: { t: 301, i: 1 } }, '301', '302', { $timestamp: { t: 302, i: 1 } }],
    ['code', { $code: 'f()' }, 'f()', 'g()', { $code: 'g()' }],
    [
      'list',
      [{ $numberLong: '401' }, { n: { $numberDouble: '1.0' } }],
      '401',
      '402',
      [{ $numberLong: '402' }, { n: { $numberDouble: '1.0' } }],
    ],
    ['bound', { $minKey: 1 }, '$minKey', '$maxKey', { $maxKey: 1 }],
  ];
  const untouched = {
    zero: { $numberDouble: '-0.0' },
    big: { $numberLong: '9007199254740993' },
    far: date(-(10 ** 14)),
    uuid: binary('CtpkVSE9QsmaeT6RSaV4Mw==', '04'),
    scoped: { $code: 'h()', $scope: { n: { $numberLong: '1' } } },
  };
  const things = mongo.db('mongo').collection('things');
  const document = { _id: 'a', ...Object.fromEntries(fields), ...untouched };
  await things.insertOne(EJSON.deserialize(document, { relaxed: false }));
  await open({ database: 'mongo', container: 'things' }, 'a');
  await checkEdits(
    async () => EJSON.serialize(await things.findOne(), { relaxed: false }),
    fields.map(([name, , ...change]) => [name, ...change]),
  );
});

test('Table: each EDM type', async () => {
  const guid = (digit) => `${digit.repeat(8)}-0000-0000-0000-000000000000`;
  const fields = [
    ['Int32', '-101', '-102'],
    ['Int64', '9007199254740993', '6'],
    ['Double', '2.5', '3'],
    ['Boolean', 'true', 'false'],
    ['String', 'Ada', '007'],
    ['DateTime', '2001-01-01T00:00:00.1234567Z', '2002-01-01T00:00:00.7654321Z'],
    ['Guid', guid('a'), guid('b')],
    ['Binary', 'AAEC', 'AAED'],
  ];
  await table.createTable();
  await table.createEntity({
    partitionKey: 'p',
    rowKey: 'a',
    ...Object.fromEntries(fields.map(([type, value]) => [`a${type}`, { type, value }])),
    whole: { type: 'Double', value: '2' },
    nan: { type: 'Double', value: 'NaN' },
  });
  const read = async () => {
    const { etag, timestamp, ...entity } = await table.getEntity('p', 'a', { disableTypeConversion: true });
    const shown = ({ type, value }) => `${type} ${value}`;
    return Object.fromEntries(Object.entries(entity).map(([name, one]) => [name, shown(one)]));
  };
  await open({ database: 'TablesDB', container: 'things' }, 'a');
  await checkEdits(
    read,
    fields.map(([type, from, to]) => [`a${type}`, from, to, `${type} ${to}`]),
  );
});

describe('Gremlin', async () => {
  const GRAPH = { database: 'graphs', container: 'things' };
  const TYPES = [
    ['gx:Byte', 101, 102],
    ['gx:Int16', 201, 202],
    ['g:Int32', 301, 302],
    ['g:Int64', 401, 402],
    ['g:Int64', 5_000_000_000, 6],
    ['g:Float', 7.5, 8],
    ['g:Double', 2.5, 3],
    ['g:Double', 501, 502],
    ['gx:BigInteger', 601, 602],
    ['gx:BigDecimal', 9.25, 9.75],
    ['gx:Instant', '1999-01-01T00:00:00.123456789Z', '1998-01-01T00:00:00.987654321Z'],
    ['gx:LocalDate', '1997-01-01', '1996-01-01'],
    ['gx:LocalDateTime', '1995-01-01T01:00:00', '1994-01-01T01:00:00'],
    ['gx:LocalTime', '11:12:13', '14:15:16'],
    ['gx:Duration', 'PT77S', 'PT78S'],
  ];
  const bindings = Object.fromEntries(
    TYPES.map(([type, value], at) => [`p${at}`, { '@type': type, '@value': value }]),
  );
  const steps = `${TYPES.map((_, at) => `.property('p${at}', p${at})`).join('')}.property('text', 'Ada').property('flag', true)`;
  const edits = [
    ...TYPES.map(([type, from, to], at) => [`p${at}`, String(from), String(to), [`${type} ${to}`]]),
    ['text', 'Ada', 'Eve', ['Eve']],
    ['flag', 'true', 'false', [false]],
  ];
  const valuesOf = async (element) =>
    Object.fromEntries(
      [...(await gremlin(`${element}.valueMap()`))[0]].map(([key, value]) => [key, [value].flat()]),
    );
  const { database } = await cosmos.databases.create({ id: 'graphs' });
  await database.containers.create({ id: 'things', partitionKey: '/pk' });
  const vertex = (id) => `g.addV('thing').property('id', '${id}').property('pk', 'p')`;

  test('each type of a vertex and of an edge', async () => {
    await gremlin(vertex('v') + steps, bindings);
    await gremlin(`g.V('v').addE('self').to(g.V('v')).property('id', 'e')${steps}`, bindings);
    await open(GRAPH, 'v');
    await inspectBothWidths(page, 'typed-vertex');
    await checkEdits(() => valuesOf("g.V('v')"), edits);
    await open({ ...GRAPH, elements: 'edges' }, 'e');
    await checkEdits(() => valuesOf("g.E('e')"), edits);
  });

  test('a list keeps the types, digits and meta-properties of its values, and their ids if it grows', async () => {
    const list = ".property(list, 'n', 5L, 'since', 2.0).property(list, 'n', 1.50m).property(list, 'n', p10)";
    await gremlin(vertex('list') + list, bindings);
    const values = ['g:Int64 5', 'gx:BigDecimal 1.5', `gx:Instant ${TYPES[10][1]}`];
    const ids = await gremlin("g.V('list').properties('n').id()");
    await open(GRAPH, 'list');
    expect(await edit('Z" }]', 'Z" }, 2.0]')).toBeUndefined();
    expect(await gremlin("g.V('list').properties('n').id().limit(3)")).toEqual(ids);
    expect(await edit('"n": [', '"n": [7,')).toBeUndefined();
    expect((await valuesOf("g.V('list')")).n).toEqual(['g:Int32 7', ...values, 'g:Double 2']);
    expect(await gremlin("g.V('list').properties('n').hasValue(5).values('since')")).toEqual(['g:Double 2']);
    await see('"@value": 1.50');
  });

  test('2.0 is a Double in a new vertex and in an upload', async () => {
    const text = (id) => `{"id":"${id}","label":"thing","properties":{"pk":"p","w":2.0,"all":[1,2.0,[3.0]]}}`;
    await gremlin(vertex('first'));
    await visit({ ...GRAPH, view: 'new' });
    await see('"properties"');
    await type('Item', text('typed'));
    expect(await save()).toBeUndefined();
    await upload(
      'graph.jsonl',
      `${text('sent')}\n{"id":"to","label":"l","outV":"sent","inV":"typed","properties":{"w":2.0}}`,
    );
    for (const id of ['typed', 'sent'])
      expect(await valuesOf(`g.V('${id}')`)).toEqual({
        pk: ['p'],
        w: ['g:Double 2'],
        all: ['g:Int32 1', 'g:Double 2', ['g:Double 3']],
      });
    expect(await valuesOf("g.E('to')")).toEqual({ w: ['g:Double 2'] });
  });

  test('a refused save removes no property', async () => {
    await gremlin(`${vertex('kept')}.property('old', 1)`);
    await open(GRAPH, 'kept');
    expect(await edit('"old": 1', '"_sink": 1')).toContain('read-only');
    expect(await valuesOf("g.V('kept')")).toEqual({ pk: ['p'], old: ['g:Int32 1'] });
  });
});

describe('Cassandra', async () => {
  await cql(CREATE_KEYSPACE);
  await cql('CREATE TYPE ks.place (city text, "Zip" int)');
  const tableNamed = (container) => ({ database: 'ks', container });

  test('each type keeps its value, its write time and its expiry', async () => {
    const uuid = (digit) => `${digit.repeat(8)}-0000-1000-8000-000000000000`;
    // The type, a literal, the edit, and the value that the driver then prints.
    const columns = [
      ['tinyint', '-101', '-101', '-102', '-102'],
      ['smallint', '-201', '-201', '-202', '-202'],
      ['int', '-301', '-301', '-302', '-302'],
      ['bigint', '9007199254740993', '740993', '740995', '9007199254740995'],
      ['varint', `4${'0'.repeat(30)}1`, '000001,', '000002,', `4${'0'.repeat(30)}2`],
      ['float', '7.5', '7.5', '8', '8'],
      ['double', 'NaN', '"NaN"', '"Infinity"', 'Infinity'],
      ['double', '-0.0', '-0.0', '0.25', '0.25'],
      ['decimal', '1.50', '1.50', '1.500', '1.500'],
      ['boolean', 'true', 'true', 'false', 'false'],
      ['text', "'it''s'", "it's", 'Eve', 'Eve'],
      ['ascii', "''", '""', '"x"', 'x'],
      ['blob', '0x6162', '0x6162', '0x6163', 'ac'],
      ['uuid', uuid('a'), uuid('a'), uuid('b'), uuid('b')],
      ['timeuuid', uuid('c'), uuid('c'), uuid('d'), uuid('d')],
      ['inet', "'10.1.2.3'", '10.1.2.3', '10.1.2.4', '10.1.2.4'],
      ['date', "'1997-01-01'", '1997', '1996', '1996-01-01'],
      ['time', "'11:12:13.123456789'", '11:12', '11:14', '11:14:13.123456789'],
      ['timestamp', "'1995-01-01T00:00:00.001Z'", '1995', '1994', '1994-01-01T00:00:00.001Z'],
      ['duration', '1mo2d3ns', '2d', '4d', '1mo4d3ns'],
      ['list<double>', '[-Infinity, 41.5]', '41.5', '42.5', '[-Infinity,42.5]'],
      ['set<text>', "{'s1', 's2'}", 's2', 's3', '[s1,s3]'],
      ['map<int, decimal>', '{-1: 5.10, 2: 6.10}', '6.10', '6.20', '[6.20,5.10]'],
      ['frozen<list<int>>', '[-501]', '-501', '-502', '[-502]'],
      ['tuple<int, text>', "(-601, 't')", '-601', '-602', '(-602,t)'],
      ['place', `{city: 'Oslo', "Zip": -701}`, '-701', '-702', '[Oslo,-702]'],
      ['frozen<place>', "{city: 'Rome'}", 'Rome', 'Bern', '[Bern,null]'],
    ].map((column, at) => [`c${at}`, ...column]);
    const names = columns.map(([name]) => name);
    const definitions = columns.map(([name, type]) => `${name} ${type}`);
    await cql(
      `CREATE TABLE ks.things (id text PRIMARY KEY, ${definitions}, "my col" int, v vector<float, 2>, z int)`,
    );
    const values = columns.map(([, , literal]) => literal);
    await cql(
      `INSERT INTO ks.things (id, ${names}, "my col", v) VALUES ('a', ${values}, 1, [0.1, 2]) USING TTL 5000`,
    );
    const printed = (value) => {
      if (value instanceof Date) return value.toISOString();
      const isPlain = Array.isArray(value) || value?.constructor === Object;
      return isPlain ? `[${Object.values(value).map(printed)}]` : String(value);
    };
    const read = async () => {
      const [row] = await cql(`SELECT ${names}, "my col", writetime("my col"), toJson(v) FROM ks.things`);
      return Object.fromEntries(Object.entries(row).map(([name, value]) => [name, printed(value)]));
    };
    await open(tableNamed('things'), 'a');
    await see('An edit keeps these times');
    await checkEdits(
      read,
      columns.map(([name, , , ...change]) => [name, ...change]),
    );
    expect(await edit('"z": null', '"z": 1')).toBeUndefined();
    const [times] = await cql(`SELECT ${[...names, 'z'].map((name) => `ttl(${name})`)} FROM ks.things`);
    expect(
      Object.values(times)
        .flat()
        .filter((left) => !(left > 4000 && left <= 5000)),
    ).toEqual([]);
  });

  test('each cell and element keeps its own time, whatever the default of the table', async () => {
    const columns = 'k text, c text, s int STATIC, kept int, m map<text, int>, l list<int>';
    await cql(`CREATE TABLE ks.mixed (${columns}, PRIMARY KEY (k, c)) WITH default_time_to_live = 9500`);
    const set = (ttl, change) =>
      cql(`UPDATE ks.mixed USING TTL ${ttl} SET ${change} WHERE k = 'k' AND c = 'c'`);
    await set(0, "kept = 11, m['a'] = 12, l = [13]");
    await set(2500, "s = 14, m['b'] = 15, l = l + [16]");
    await set(4500, "m['c'] = 17, l = l + [18]");
    await open(tableNamed('mixed'), 'c');
    await see(/Expires: s, part of l, part of m at /);
    await inspectBothWidths(page, 'expiring-row');
    await type('Item', '{"k":"k","c":"c","s":24,"kept":21,"m":{"a":12,"b":25,"c":17},"l":[16,18]}');
    expect(await save()).toBeUndefined();
    const [row] = await cql('SELECT s, kept, m, l FROM ks.mixed');
    expect({ ...row }).toEqual({ s: 24, kept: 21, m: { a: 12, b: 25, c: 17 }, l: [16, 18] });
    const [times] = await cql(
      "SELECT ttl(s), ttl(kept), ttl(m['a']), ttl(m['b']), ttl(m['c']), ttl(l) FROM ks.mixed",
    );
    const thousands = Object.values(times)
      .flat()
      .map((left) => left && Math.floor(left / 1000));
    expect(thousands).toEqual([2, null, null, 2, 4, 2, 4]);
  });

  test('NaN and a decimal show in the results of a query', async () => {
    await cql('CREATE TABLE ks.odd (id text PRIMARY KEY, n double, d decimal, empty int)');
    await cql("INSERT INTO ks.odd (id, n, d, empty) VALUES ('a', NaN, 1.50, blobAsInt(0x))");
    await visit({ ...tableNamed('odd'), tab: 'query' });
    await page.getByRole('button', { name: 'Run', exact: true }).click();
    await page.getByRole('row', { name: 'a 1.50 NaN' }).waitFor();
    await open(tableNamed('odd'), 'a');
    await act('Delete');
    expect(await cql('SELECT * FROM ks.odd')).toEqual([]);
  });

  test('a counter is edited and deleted, unless it has changed', async () => {
    await cql('CREATE TABLE ks.counts (id text PRIMARY KEY, a counter, b counter)');
    const add = () => cql("UPDATE ks.counts SET a = a + 5, b = b + 7 WHERE id = 'x'");
    await add();
    await open(tableNamed('counts'), 'x');
    expect(await edit('5', '2')).toBeUndefined();
    await add();
    expect(await edit('2', '3')).toContain('Another client changed this');
    expect((await cql('SELECT a, b FROM ks.counts')).map(({ a, b }) => `${a} ${b}`)).toEqual(['7 14']);
    await open(tableNamed('counts'), 'x');
    await act('Delete');
    expect(await cql('SELECT * FROM ks.counts')).toEqual([]);
  });

  test('a partition with only a static value is edited and deleted', async () => {
    await cql('CREATE TABLE ks.owners (k text, c int, s text STATIC, v int, PRIMARY KEY (k, c))');
    await cql("INSERT INTO ks.owners (k, s) VALUES ('alone', 'Ada')");
    await open(tableNamed('owners'), 'null');
    expect(await edit('Ada', 'Eve')).toBeUndefined();
    expect(await cql('SELECT c, s FROM ks.owners')).toMatchObject([{ c: null, s: 'Eve' }]);
    await act('Delete');
    expect(await cql('SELECT * FROM ks.owners')).toEqual([]);
  });
});
