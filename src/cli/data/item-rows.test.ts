import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { text as readText } from 'node:stream/consumers';
import * as fc from 'fast-check';
import { afterAll, expect, test } from 'vitest';
import { parseColumnTypes } from '../files/csv/column-types.ts';
import { openText } from '../files/item-rows.ts';
import { jsonValues, rowsOfPage } from '../files/json-values.ts';
import { bytesInMemory, TextFile } from '../files/text-file.ts';
import { sha256 } from './disk-file.ts';
import { formatItems } from './export-formats.ts';

const folder = mkdtempSync(join(tmpdir(), 'orrery-rows-'));
afterAll(() => rmSync(folder, { recursive: true }));

/** The items, with the line number in place of each bad row. */
function read(extension, content, options = {}) {
  const path = join(folder, `items.${extension}`);
  writeFileSync(path, content);
  const { rows } = openText(new TextFile(bytesInMemory(path, readFileSync(path))), {
    sha256,
    note: () => undefined,
    ...options,
  });
  return Array.from(rows, (row) => ('problem' in row ? row.line : JSON.parse(row.text)));
}

const CSV = 'id,name,zip,price\n1,Zoë €,007,1.5\n2,Al,12345,20\n';
const utf16 = (text) => Buffer.from(text, 'utf16le');

test.each([
  ['a byte order mark', `\ufeff${CSV}`],
  ['UTF-16 and tabs', utf16(`\ufeff${CSV.replaceAll(',', '\t')}`)],
  ['big-endian UTF-16', utf16(`\ufeff${CSV}`).swap16()],
  ['CRLF and empty rows', CSV.replaceAll('\n', '\r\n\r\n,,,\r\n')],
  ['CR', CSV.replaceAll('\n', '\r')],
  ['semicolons and decimal commas', `sep=;\n${CSV.replaceAll(',', ';').replace('.', ',')}`],
  ['titles', `Orders, March\nDraft,,,\n\n${CSV}`],
  ['every cell quoted', CSV.replace(/[^,\n]+/g, '"$&"')],
  ['spaces and trailing delimiters', CSV.replaceAll(',', ', ').replaceAll('\n', ',\n').replace('id', 'ID')],
])('CSV with %s', (_, content) => {
  expect(read('csv', content)).toEqual([
    { id: '1', name: 'Zoë €', zip: '007', price: 1.5 },
    { id: '2', name: 'Al', zip: '12345', price: 20 },
  ]);
});

test('a bad CSV row is named by its line, and the rest is read', () => {
  expect(read('csv', 'id,v\na,"x\r\ny"\nb,1,2\nc,"open\nd,"shut"\ne,5" disk\nf\n')).toEqual([
    { id: 'a', v: 'x\r\ny' },
    4,
    5,
    { id: 'd', v: 'shut' },
    { id: 'e', v: '5" disk' },
    8,
  ]);
});

test('an ambiguous number is reported, and options decide it', () => {
  const notes = [];
  const csv = 'id;v\na;1,234\n';
  expect(read('csv', csv, { note: (note) => notes.push(note) })[0].v).toBe('1,234');
  expect(notes).toEqual([expect.stringMatching(/line 2: '1,234'.*--decimal/)]);
  expect(read('csv', csv, { decimal: 'comma' })[0].v).toBe(1.234);
  expect(read('csv', csv, { decimal: 'point' })[0].v).toBe(1234);
  read('csv', 'id,v\na,n/a\nb,1\n', { note: (note) => notes.push(note) });
  expect(notes[1]).toContain("line 2: 'n/a' in column 'v' stays text");
  expect(read('csv', CSV, { text: 'price' })[0].price).toBe('1.5');
});

test.each(['{"id":"b"', '{"id":"b}', '{"id":b}', '{"v":[1}', '7', 'oops'])('JSON goes on after %s', (bad) => {
  const expected = [{ id: 'a' }, 3, { id: '3' }];
  expect(read('json', `[\n{"id":"a"},\n${bad},\n{"id":3}\n]`)).toEqual(expected);
  expect(read('jsonl', `{"id":"a"}\n\n${bad}\n{"id":3}`)).toEqual(expected);
});

test('a truncated array and a repeated heading are refused', () => {
  expect(() => read('json', '[{"id":"a"},')).toThrow('inside its array');
  expect(() => read('csv', 'id,v,v\n1,2,3')).toThrow("'v' twice");
});

test('generated ids are distinct, and the same at every import', () => {
  const items = read('csv', 'a,b\n1,2\n1,2\n');
  expect(items[0].id).not.toBe(items[1].id);
  expect(read('csv', 'a,b\n1,2\n1,2\n')).toEqual(items);
});

test('an array is cut into its elements wherever the chunks end', async () => {
  await fc.assert(
    fc.property(fc.array(fc.jsonValue()), fc.nat(2), fc.nat(200), (values, indent, cut) => {
      const json = JSON.stringify(values, null, indent);
      const found = jsonValues([json.slice(0, cut), json.slice(cut)]);
      expect(Array.from(found, ({ text }) => JSON.parse(text))).toEqual(JSON.parse(json));
    }),
  );
});

test.each(['json', 'jsonl', 'csv'])('an export as %s is imported as it was', async (format) => {
  const values = [
    '=1+1',
    "'=1",
    '@x',
    '007',
    '42',
    42,
    -1.5,
    '',
    ' a\n"b" ',
    '[1,2]',
    "'{}",
    null,
    true,
    [1],
    { a: 'b' },
  ];
  const items = [{ id: 'none' }, ...values.map((value, at) => ({ id: `${at}`, '=v': value }))];
  const pages = Readable.from(items.map((item) => [JSON.stringify(item)]));
  const exported = await readText(formatItems(pages, { format }));
  expect(read(format, exported)).toEqual(items);
  if (format === 'csv') expect(exported).not.toMatch(/(^|,)"?[=@]/m);
});

const LONG = '9007199254740993';

test.each([
  ['json', `{"id":1,"t":${LONG}}`, `{"id":"1","t":${LONG}}`],
  ['json', `{"id":${LONG}}`, `{"id":"${LONG}"}`],
  ['json', `{"Documents":[{"id":"1","t":[${LONG}]}]}`, `{"id":"1","t":[${LONG}]}`],
  ['csv', `id,t\n1,[${LONG}]\n`, `{"id":"1","t":[${LONG}]}`],
])('import keeps the digits of a long integer: %s %s', (extension, content, text) => {
  const path = join(folder, `long.${extension}`);
  writeFileSync(path, content);
  expect([
    ...openText(new TextFile(bytesInMemory(path, readFileSync(path))), { sha256, note: () => undefined })
      .rows,
  ]).toMatchObject([{ text }]);
});

test('CSV export keeps the digits of a long integer', async () => {
  const pages = Readable.from([[`{"id":"1","t":${LONG},"a":[${LONG}]}`]]);
  expect(await readText(formatItems(pages, { format: 'csv' }))).toContain(`"1",${LONG},[${LONG}]`);
});

/** The items without their generated ids, and the notes. */
function readNoted(extension, content, options = {}) {
  const notes = [];
  const items = read(extension, content, { note: (note) => notes.push(note), ...options });
  const withoutId = ({ id, ...rest }) => (id.length === 32 ? rest : { id, ...rest });
  return { items: items.map(withoutId), notes: notes.filter((note) => !/generated/.test(note)).join('\n') };
}

const column = (...cells) => `id,v\n${cells.map((cell, at) => `${at},${cell}\n`).join('')}`;

test('the rows of a page have one line each, and keep their text and digits', () => {
  const page = `{"_rid":"","Documents":[{\r\n "id": "a  \\" b",\n\t"t": [ ${LONG},\n1.50 ]\n}],"_count":1}`;
  expect(rowsOfPage(page)).toEqual([`{"id":"a  \\" b","t":[${LONG},1.50]}`]);
});

test('JSON Lines whose items span lines are read whole', () => {
  expect(read('jsonl', '{"id":"0"}\n{"id":"1",\n"n":1\n}\n')).toEqual([{ id: '0' }, { id: '1', n: 1 }]);
});

test.each([
  ['item;price, net\nbolt;1,5\nnut;2,5\n', "';'", { item: 'bolt', 'price, net': 1.5 }],
  ['last, first, title\tn\nLee, Al, Dr\t1\n', 'tab', { 'last, first, title': 'Lee, Al, Dr', n: 1 }],
  ['a,b,c|d\nx,y,z|w\n', "','", { a: 'x', b: 'y', 'c|d': 'z|w' }],
])('of two delimiters that fit, the likelier is taken and named: %j', (csv, name, first) => {
  const { items, notes } = readNoted('csv', csv);
  expect(items[0]).toEqual(first);
  expect(notes).toContain(`the delimiter is taken to be ${name}`);
});

test('decimal commas in every row are no second delimiter', () => {
  const { items, notes } = readNoted('csv', 'item;price\nbolt;1,5\nnut;2,5\nnail;0,5\n');
  expect(items[0]).toEqual({ item: 'bolt', price: 1.5 });
  expect(notes).not.toContain('delimiter');
});

test("a column of Booleans reads the words of a spreadsheet's language", () => {
  const csv = 'id;paid\n1;WAHR\n2;FALSCH\n3;vrai\n4;ЛОЖЬ\n5;no\n6;1\n7;perhaps\n';
  const rows = read('csv', csv, { types: parseColumnTypes('paid=boolean') });
  expect(rows.map((row) => row.paid ?? row)).toEqual([true, false, true, false, false, true, 8]);
});

test('only a saved response is unwrapped', () => {
  const people = [
    { name: 'Ann', Documents: [{ kind: 'passport' }] },
    { name: 'Bo', Documents: [] },
  ];
  expect(readNoted('jsonl', people.map((one) => JSON.stringify(one)).join('\n')).items).toEqual(people);
  expect(read('json', '{"_rid":"r","Documents":[{"id":"1"}],"_count":1}')).toEqual([{ id: '1' }]);
});

test('the items in a wrapping object are found or named', () => {
  const items = [{ id: '1' }, { id: '2' }];
  expect(readNoted('json', JSON.stringify({ items }))).toEqual({
    items,
    notes: expect.stringContaining("'items'"),
  });
  const counted = JSON.stringify({ total: 2, data: items });
  expect(readNoted('json', counted)).toEqual({
    items: [{ total: 2, data: items }],
    notes: expect.stringContaining('--items data'),
  });
  expect(read('json', counted, { items: 'data' })).toEqual(items);
  expect(read('json', counted, { items: 'rows' })).toEqual([1]);
});

test.each([
  ['sku,,price\nA,bolt,1\nB,nut,2\n', { sku: 'A', column2: 'bolt', price: 1 }],
  ['sku,,name\nA,bolt,x\nB,nut,y\n', { sku: 'A', column2: 'bolt', name: 'x' }],
  ['sku,name,\nA,bolt,1\nB,nut,2\n', { sku: 'A', name: 'bolt', column3: 1 }],
  ['Stock\nsku,,,price\nA,b,c,1\nB,d,e,2\n', { sku: 'A', column2: 'b', column3: 'c', price: 1 }],
  ['column2,,n\nA,b,1\nB,c,2\n', { column2: 'A', column2_: 'b', n: 1 }],
  ['Sales,EUR,\nregion,2023,2024\nN,1,2\nS,3,4\n', { region: 'N', 2023: 1, 2024: 2 }],
])('a header may leave columns unnamed: %j', (csv, first) => {
  expect(readNoted('csv', csv).items).toEqual([first, expect.anything()]);
});

test('a header that looks like data is reported, and --columns names the columns', () => {
  const csv = '1,Ada,36\n2,Bo,41\n';
  expect(readNoted('csv', csv).notes).toMatch(/line 1 .*looks like data.*--columns/);
  expect(readNoted('csv', 'Ada,red\nBo,red\n').notes).toContain('--columns');
  expect(readNoted('csv', 'region,2023,2024\nNorth,1,2\n').notes).toBe('');
  const items = [
    { id: '1', name: 'Ada', age: 36 },
    { id: '2', name: 'Bo', age: 41 },
  ];
  expect(readNoted('csv', csv, { columns: 'id,name,age' })).toEqual({ items, notes: '' });
  expect(read('csv', `a,b,c\n${csv}`, { columns: 'id,name,age', headerLine: 1 })).toEqual(items);
});

test.each([
  [
    ['1.5E10', '2.0E7', '1.0E-3', '1e5'],
    [1.5e10, 2e7, 0.001, 1e5],
  ],
  [
    ['47.606209499999999', '12.500000000000000', '0.00000000000000012'],
    [47.6062095, 12.5, 1.2e-16],
  ],
  [
    ['Lee', 'True'],
    ['Lee', 'True'],
  ],
  [
    ['1.10', '1.1', '1.2.3'],
    ['1.10', '1.1', '1.2.3'],
  ],
  [
    ['12E3', '7E2'],
    ['12E3', '7E2'],
  ],
  [
    ['12', '12b', '[1]'],
    ['12', '12b', '[1]'],
  ],
  [
    ['$', '１２．５'],
    ['$', 12.5],
  ],
  [
    ['1', 'n/a', '$5', 'Total'],
    [1, 'n/a', '$5', 'Total'],
  ],
  [
    ['1', '0.12345678901234567890123', '1e-400'],
    [1, '0.12345678901234567890123', '1e-400'],
  ],
])('the CSV column %j is read as %j', (cells, values) => {
  expect(read('csv', column(...cells)).map(({ v }) => v)).toEqual(values);
});

test('a typo leaves a long column of numbers as it is, and either outcome is reported', () => {
  const long = readNoted('csv', column(...Array(20).fill(1), 'l2'));
  expect(long.items[0].v).toBe(1);
  expect(long.notes).toContain("'l2' in column 'v' stays text");
  expect(readNoted('csv', column(1, 'l2')).notes).toContain("line 3: 'l2' makes text of all of column 'v'");
});

test('a proven decimal comma settles grouped digits, and a row of totals is reported', () => {
  const { items, notes } = readNoted('csv', 'id;v\na;0,5\nb;1\u00a0234,5\nTotal;1235\n');
  expect(items.map(({ v }) => v)).toEqual([0.5, 1234.5, 1235]);
  expect(notes).toContain('line 4 looks like a row of totals');
});

test('a column that becomes the id keeps its name too where the partition key needs it', () => {
  expect(read('csv', 'ID,name\n1,a\n', { keyNames: ['ID'] })).toEqual([{ id: '1', ID: '1', name: 'a' }]);
});

test('a quote inside a cell and a cell of two lines may share a row', () => {
  expect(read('csv', 'id,a,b\n1,5" disk,"x\ny"\n2,"x\n""y""",3" nail\n')).toEqual([
    { id: '1', a: '5" disk', b: 'x\ny' },
    { id: '2', a: 'x\n"y"', b: '3" nail' },
  ]);
});

test.each([
  ['csv', { items: 'rows' }, '--items applies only to JSON'],
  ['json', { columns: 'a' }, '--columns applies only to CSV'],
])('a flag of another format is refused: %s %j', (extension, options, message) => {
  expect(() => read(extension, '[]', options)).toThrow(message);
});

test('a fraction needs no leading zero', () => {
  expect(read('csv', 'id,a\n1,.25\n2,-.5\n')).toMatchObject([{ a: 0.25 }, { a: -0.5 }]);
  expect(read('csv', 'id;a\n1;,25\n')).toMatchObject([{ a: 0.25 }]);
});

test("DynamoDB's values lose their types, and an id with a slash gets a note", () => {
  const notes = [];
  const line = '{"Item":{"id":{"S":"u/1"},"age":{"N":"36"},"m":{"M":{"l":{"L":[{"NULL":true}]}}}}}';
  expect(read('json', line, { note: (note) => notes.push(note) })).toEqual([
    { id: 'u/1', age: 36, m: { l: [null] } },
  ]);
  expect(notes).toEqual([expect.stringContaining('DynamoDB'), expect.stringContaining('only by a query')]);
});

test('a character that lies across two chunks is read whole', () => {
  for (const padding of ['', 'x', 'xx', 'xxx']) {
    const text = padding + '😀'.repeat(20_000);
    expect(read('jsonl', JSON.stringify({ id: '1', text }))).toEqual([{ id: '1', text }]);
  }
});

test("a table's reserved headings are found in any spelling", () => {
  expect(read('csv', 'partitionKey,Row Key,N@ODATA.TYPE,N\n1,2,Edm.Int64,3\n', { api: 'table' })).toEqual([
    { PartitionKey: '1', RowKey: '2', 'N@odata.type': 'Edm.Int64', N: 3 },
  ]);
});

test("Cassandra's CSV may come from a spreadsheet, but not with its numbers for dates", () => {
  const cqlColumns = Object.entries({ id: 'int', name: 'text', day: 'date' }).map(([name, type]) => ({
    name,
    member: name,
    type,
  }));
  const options = { api: 'cassandra', cqlColumns };
  expect(read('csv', 'id, name, day\n1.0, Bo, 2024-03-05\n2, Al, 45356\n', options)).toEqual([
    { id: '1', name: 'Bo', day: '2024-03-05' },
    3,
  ]);
  expect(read('csv', '1, Bo,\n', options)).toEqual([{ id: '1', name: ' Bo', day: null }]);
});

const typed = (list, options = {}) => ({ types: parseColumnTypes(list), ...options });

test.each([
  [
    'number',
    ',',
    ['007', '"1.5"', '"1,5"', '-0012.50', '+3', '1e3', 'null', '"1,234"', 'x'],
    [7, 1.5, 1.5, -12.5, 3, 1000, null],
  ],
  ['number', ';', ['1.250', '12,5', '1.234.567,5'], [1250, 12.5, 1234567.5]],
  ['number', ';', ['１２', '−3', '1.250'], [12, -3]],
  ['boolean', ',', ['Yes', '0', '"TRUE"', '2'], [true, false, true]],
  ['json', ',', ['"[1]"', '"""a"""', 'a'], [[1], 'a']],
  ['text', ',', ['1', 'null', '[1]'], ['1', 'null', '[1]']],
])('a column of the type %s between %s reads %j', (type, delimiter, cells, values) => {
  const content = ['v', ...cells].map((cell, at) => `${at || 'id'}${delimiter}${cell}\n`).join('');
  const expected = cells.map((_, at) => (at < values.length ? { id: `${at + 1}`, v: values[at] } : at + 2));
  expect(read('csv', content, typed(`v=${type}`, { delimiter }))).toEqual(expected);
});

test('a MongoDB column takes dates that exist, and longs', () => {
  const content =
    '_id,at,n\na,2030-01-31,09007199254740993\nb,2030-01-31 12:00+01:00,\nc,2030-02-30,\nd,soon,\n';
  expect(read('csv', content, typed('at=date,n=number', { api: 'mongo' }))).toEqual([
    { _id: 'a', at: { $date: '2030-01-31T00:00:00.000Z' }, n: { $numberLong: '9007199254740993' } },
    { _id: 'b', at: { $date: '2030-01-31T11:00:00.000Z' } },
    4,
    5,
  ]);
});

test.each([
  ['zip', 'not COLUMN=TYPE'],
  ['zip=int', 'not COLUMN=TYPE'],
  ['plz=number', "--types names 'plz'"],
  ['id=number', 'always text'],
  ['zip=date', 'only a MongoDB collection'],
])('--types %s is refused', (list, message) => {
  expect(() => read('csv', CSV, typed(list))).toThrow(message);
});
