import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { Readable } from 'node:stream';
import { text as readText } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { openItems } from '../files/item-rows.ts';
import { bytesInMemory } from '../files/text-file.ts';
import { sha256 } from './disk-file.ts';
import { formatItems } from './export-formats.ts';

const fixture = (name) => readFileSync(new URL(`../../../test/fixtures/files/${name}`, import.meta.url));
const ID = '65a1b2c3d4e5f60718293a4b';

async function read(name, content = fixture(name), options = {}) {
  const notes = [];
  const { format, api, rows } = await openItems(bytesInMemory(name, Buffer.from(content)), {
    sha256,
    otherApis: ['mongo', 'gremlin'],
    note: (note) => notes.push(note),
    ...options,
  });
  const all = [...rows];
  const items = all.map((row) => row.problem ?? JSON.parse(row.text));
  return { format, api, items, texts: all.map(({ text }) => text), notes: notes.join('\n') };
}

test.each(['formats.xlsx', 'formats-1904.xlsx'])(
  'the formats of %s decide only dates, durations and zeros',
  async (name) => {
    const { items, notes } = await read(name);
    expect(items).toEqual([
      {
        id: 'a',
        week: '37:30:00',
        long: '60:00:00',
        year: '1440:00:00',
        owed: '-01:30:00',
        time: '18:00:00',
        day: '2024-03-05',
        at: '2024-03-05T06:07:08',
        zip: '02134',
        rounded: 1234.56789,
        share: 0.125,
        big: 1e20,
        text: 'a\r😀 _x0041_',
        rich: 'a b',
      },
    ]);
    expect(notes).toContain('the error #DIV/0! are left out, the first in N2');
    expect((await read(name, undefined, { sheet: 'Lookup' })).items).toEqual([{ id: 'hidden' }]);
  },
);

test.each([
  ['a.xml', '<items>\n<item id="1"/>\n</items>', 'is XML'],
  ['a.csv', '<?xml version="1.0"?>\n<a/>', 'is XML'],
  ['a.xls', '<html><table><tr><td>1,2', 'is HTML'],
  ['a.sql', "-- dump\nINSERT INTO t VALUES (1,'a');\nINSERT INTO t VALUES (2,'b');", 'SQL'],
  ['a.yaml', '- id: 1\n- id: 2', 'is YAML'],
  ['a.yaml', 'items:\n  - id: 1\n  - id: 2', 'no format'],
  ['a.toml', '[server]\nport = 1\nhost = "a"', 'no format'],
  ['a.md', '| id | n |\n|---|---|\n| 1 | 2 |', 'Markdown'],
  ['a.txt', 'It was late in the day and nobody came.\nThen, at last, somebody did.\nThe end.', 'no format'],
  ['a.js', "import a from 'a';\nconst b = a(1, 2);\nexport { b };", 'no format'],
  ['a.sql', 'BEGIN TRANSACTION;\nCREATE TABLE t(a,b);\nCOMMIT;', 'SQL'],
  ['b.sql', 'BEGIN;\nINSERT INTO t VALUES (1, 2);\nCOMMIT;', 'SQL'],
  ['c.sql', 'USE shop;\nDELETE FROM t;', 'SQL'],
  ['d.sql', 'insert into t (id, v) values (1, 2);\ninsert into t (id, v) values (3, 4);', 'SQL'],
  ['a.gml', 'graph [\n  node [\n    id 0\n  ]\n]', 'GML'],
  ['a.net', '*Vertices 2\n1 a\n2 b', 'Pajek'],
  ['a.csv', 'PAR1\x15\x04', 'Parquet'],
  ['a', Buffer.from('6de299815f000000', 'hex'), 'archive of mongodump'],
  ['a.csv', createHash('shake128', { outputLength: 2000 }).digest(), 'line 1: the text is not valid UTF-8'],
  ['a', 'a,b\x01\x02\x03\x04\n', 'binary'],
  ['a.csv', `${'a.csv'.padEnd(257, '\0')}ustar\0id\n1\n`, 'is a tar archive'],
  ['a.csv', Buffer.from('d0cf11e0a1b11ae1', 'hex'), 'is an .xls workbook'],
  ['a.csv', Buffer.from('fffe000069000000', 'hex'), 'is UTF-32'],
  ['a.csv', Buffer.from('1f8b0800', 'hex'), 'is an archive'],
  ['a.bson', fixture('dump/store/orders.bson').subarray(0, -3), 'cut off or damaged in document 2'],
  ['a.graphml', fixture('networkx.graphml').subarray(0, -30), 'not valid XML'],
])('file %# is refused before its first row: %s', async (name, content, message) => {
  const options = { sha256, otherApis: ['mongo', 'gremlin'], note: () => undefined };
  await expect(openItems(bytesInMemory(name, Buffer.from(content)), options)).rejects.toThrow(message);
});

test.each(['a', 'a.txt', 'a.xls', 'a.xml', 'a.bson', 'a.json'])(
  'delimited text imports as %s',
  async (name) => {
    for (const content of [
      'id|n\na|1\n',
      'Report: March\n\nid\tn\na\t1\n',
      'id\na\n',
      '# By,me\n# On,May\n# For,you\nid,b,c\na,1,2\n',
      '<DAY>,id\n1,a\n',
    ])
      expect((await read(name, content)).items).toMatchObject([{ id: 'a' }]);
  },
);

test('BSON is recognized under any name, and a damaged document spoils no other', async () => {
  const bytes = fixture('dump/store/orders.bson').fill(0x42, 4, 5);
  expect(await read('a.csv', bytes)).toMatchObject({
    format: 'BSON',
    items: ['it is not valid BSON', { _id: 2 }],
  });
  await expect(read('a', bytes, { otherApis: [] })).rejects.toThrow('only a MongoDB collection');
});

test('a field of BSON that is named like a wrapper does not become another type', async () => {
  const { texts } = await read('a.bson', '\x1a\0\0\0\x03_id\0\x10\0\0\0\x10$date\0\x01\0\0\0\0\0');
  expect(texts).toEqual(['{"_id":{"\\u0024date":1}}']);
});

test.each(['.graphml', '-v1.graphson', '-v2.graphson', '-v3.graphson', '-object.graphson'])(
  "TinkerPop's graph is read from %s",
  async (end) => {
    const typed = (value, type) => (end.includes('v1') ? value : { value, type });
    expect((await read('graph', fixture(`tinkerpop${end}`))).items).toEqual([
      { id: '1', label: 'star', properties: { name: 'Sun', radius: typed(696000, 'Int64') } },
      { id: '2', label: 'planet', properties: { name: 'Earth', moons: 1 } },
      { id: 'e:1', label: 'orbits', outV: '2', inV: '1', properties: { au: typed(1, 'Double') } },
    ]);
  },
);

test('GraphSON keeps meta-properties, but is plain JSON for NoSQL', async () => {
  const at = [
    { id: 1, value: 'Oslo', properties: { since: 1 } },
    { id: 2, value: 'Rome' },
  ];
  const vertex = { id: 'a', label: 'p', outE: { knows: [{ id: 'e', inV: 'b' }] }, properties: { at } };
  const content = `${JSON.stringify(vertex)}\n{"id":"b","label":"p"}`;
  expect((await read('a.json', content)).items).toMatchObject([
    { properties: { at: [{ value: 'Oslo', properties: { since: 1 } }, 'Rome'] } },
    { id: 'b' },
    { id: 'e', outV: 'a', inV: 'b' },
  ]);
  expect((await read('a.json', content, { otherApis: [] })).items[0]).toEqual(vertex);
});

test("each edge of NetworkX's multigraph gets an id of its own", async () => {
  const { items } = await read('networkx.graphml');
  expect(items[0].properties).toEqual({ name: 'Zoë & 😀', age: { value: 36, type: 'Int64' }, member: true });
  expect(items.map(({ id }) => id)).toEqual(['0', '1', 'e:0', 'e:1', '0:2']);
});

test.each([
  [
    '~id,~label,zip,n:Int,tags:String[]\n1,a;b,12,3,x;y\\;z\n2,a,,x,',
    [{ id: '1', label: 'a::b', properties: { zip: '12', n: 3, tags: ['x', 'y;z'] } }, "'x' is no int"],
  ],
  ['~id,~from,~to,~label\ne1,a,b,knows', [{ id: 'e1', label: 'knows', outV: 'a', inV: 'b', properties: {} }]],
  [
    ':START_ID(p),:END_ID,:TYPE,ok:Bool\n1,2,has,true',
    [{ id: 'p:1-has-2', label: 'has', outV: 'p:1', inV: '2', properties: { ok: true } }],
  ],
  [
    `_id,tags[0],tags[1],to[0].n,at\n${ID},,b,9007199254740993,2024-03-05T06:07:08.000Z`,
    [
      {
        _id: { $oid: ID },
        tags: [null, 'b'],
        to: [{ n: { $numberLong: '9007199254740993' } }],
        at: { $date: '2024-03-05T06:07:08.000Z' },
      },
    ],
  ],
  [
    `at,_id\n2024-03-05 07:07:08+0100,${ID}`,
    [{ _id: { $oid: ID }, at: { $date: '2024-03-05T06:07:08.000Z' } }],
  ],
])("CSV is read in its maker's dialect: %j", async (content, items) => {
  expect((await read('a.csv', content)).items).toEqual(items);
});

test.each([
  ['string()', '12345', '"12345"'],
  ['double()', '5', '5.0'],
  ['int64()', '5', '{"$numberLong":"5"}'],
  ['int32()', '2147483648', undefined],
  ['decimal()', '1.50', '{"$numberDecimal":"1.50"}'],
  ['boolean()', '0', 'false'],
  ['binary(base32)', 'MFRA====', '{"$binary":{"base64":"YWI=","subType":"00"}}'],
  ['date(2006-01-02T15:04:05Z07:00)', '2024-03-05T06:07:08.5+01:00', '{"$date":"2024-03-05T05:07:08.500Z"}'],
  ['date_ms(d/M/yyyy h:mm tt)', '5/3/2024 6:07 PM', '{"$date":"2024-03-05T18:07:00.000Z"}'],
  ['date_oracle(DD-MON-YY)', '05-Mar-24', '{"$date":"2024-03-05T00:00:00.000Z"}'],
  ['date(2006-01-02)', '2024-02-30', undefined],
])("mongoimport's %s reads %s", async (type, cell, json) => {
  const { texts } = await read('a.csv', `_id.auto(),a.b.${type}\n1,${cell}`);
  expect(texts).toEqual([json && `{"_id":1,"a":{"b":${json}}}`]);
});

test.each([
  [undefined, `{"id":"007","n":9007199254740993,"f":1.50,"t":"[1]","u":"'{}","nil":null}`],
  ['mongo', `{"_id":"${ID}","whole":5.0,"at":"2024-03-05T06:07:08.000Z"}`],
])('CSV with marked text comes back exactly: %s', async (api, text) => {
  const options = { format: 'csv', api, firstNames: [] };
  const csv = await readText(formatItems(Readable.from([[text]]), options));
  expect((await read('a.csv', csv, { api })).texts).toEqual([text]);
});

test("as in mongoimport, a long in mongoexport's CSV is a long, and a date is text", async () => {
  const at = '2024-03-05T06:07:08.000Z';
  const csv = `_id,n,at,code\nObjectId(${ID}),9007199254740993,${at},007\n2,1.5,,9007199254740993\n`;
  expect((await read('a.csv', csv)).items).toEqual([
    { _id: { $oid: ID }, n: { $numberLong: '9007199254740993' }, at, code: '007' },
    { _id: 2, n: 1.5, code: '9007199254740993' },
  ]);
});
