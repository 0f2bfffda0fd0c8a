/** Files that can be read in two ways: import finds the right one, keeps the text, or asks for a flag. */
import { expect, test } from 'vitest';
import { workbookOf } from '../../../test/kit/workbooks.ts';
import { openItems } from '../files/item-rows.ts';
import { SeenItems } from '../files/row-keys.ts';
import { bytesInMemory } from '../files/text-file.ts';
import { sha256 } from './disk-file.ts';

/** The items, with the problem in place of each bad row. */
async function read(name, content, options = {}) {
  const bytes = bytesInMemory(name, Buffer.from(content));
  const { rows } = await openItems(bytes, { sha256, note: () => undefined, ...options });
  return Array.from(rows, (row) => row.problem ?? JSON.parse(row.text));
}

const valuesIn = async (...file) => (await read(...file)).map((item) => item.v ?? item);

const cql = (type) => ({
  api: 'cassandra',
  cqlColumns: [
    { name: 'id', member: 'id', type: 'text' },
    { name: 'v', member: 'v', type },
  ],
});

/** As a spreadsheet saves it: with quotes only where a cell needs them. */
function textOf(table, delimiter) {
  const cellOf = (value) => (/[",\n]/.test(value) ? `"${value.replaceAll('"', '""')}"` : value);
  return table.map((row) => `${row.map(cellOf).join(delimiter)}\r\n`).join('');
}

const TEXTS = ['A1', 'A1 ', ' A1', ' ', '[1]', '{"a":1}', '\\\\server\\share', 'a, "b"', 'x\ny', 'C:\\'];

test.each([
  [['id', 'v', 'n'], {}],
  [['name', 'v', 'n'], {}],
  [['name', 'v', 'n'], { api: 'mongo' }],
  [['name', 'v', 'n'], { api: 'gremlin' }],
  [['PartitionKey', 'v', 'n'], { api: 'table' }],
  [['id', 'v'], cql('text')],
])('one table gives the same items as CSV and as a workbook: %j %j', async (names, options) => {
  const rows = TEXTS.map((text, at) => [`k${' '.repeat(at)}`, text, at + 0.5].slice(0, names.length));
  const table = [names, ...rows];
  const items = await read('a.xlsx', workbookOf(table), options);
  expect(items.map((item) => names.map((name) => item[name]))).toEqual(rows);
  for (const delimiter of ',;\t')
    expect(await read('a.csv', textOf(table, delimiter), options)).toEqual(items);
});

test('a column of JSON gives the same arrays and objects as CSV and as a workbook', async () => {
  const table = [
    ['name', 'v'],
    ['a', '[1]'],
    ['b', '[1,2]'],
    ['c', '{"n":1}'],
  ];
  for (const file of [
    ['a.xlsx', workbookOf(table)],
    ['a.csv', textOf(table, ',')],
  ])
    expect(await valuesIn(...file)).toEqual([[1], [1, 2], { n: 1 }]);
});

test('neither a cover sheet nor the comments below a title become items', async () => {
  const table = [['Orders'], ['# By: Al'], ['# On: Monday'], ['id', 'v'], ['a', 1]];
  const book = workbookOf([['About'], ['Exported on Monday']], table);
  await expect(read('a.xlsx', book)).rejects.toThrow("'S0' is the first sheet, but 'S1' has a table");
  expect(await read('a.xlsx', book, { sheet: 'S1' })).toEqual([{ id: 'a', v: 1 }]);
});

test('a cell that is marked as text is no array, and an entity has none', async () => {
  expect(await valuesIn('a.csv', 'id,v\na,[1]\nb,"[1]"\nc,"[1,2]"\n')).toEqual([[1], '[1]', [1, 2]]);
  expect(await valuesIn('a.csv', 'RowKey,v\na,[1]\n', { api: 'table' })).toEqual(['[1]']);
});

test.each([
  ['id;v\na;1.250\nb;300\n', {}, ['1.250', 300]],
  ['id\tv\na\t-1.250\n', {}, ['-1.250']],
  ['id;v\na;1.250\n', { decimal: 'comma' }, [1250]],
  ['id;v\na;1.250\n', { decimal: 'point' }, [1.25]],
  ['id;v\na;1.250\nb;0,5\n', {}, [1250, 0.5]],
  ['id;v;w\na;1.250;0.5\n', {}, [1.25]],
  ['id;v;w;x\na;1.250;0.5;0,5\n', {}, ['1.250']],
  ['id,v\na,1.250\n', {}, [1.25]],
  ['_id;v\na;1.250\n', { api: 'mongo' }, ['1.250']],
  ['v;v@odata.type\n1.250;Edm.Double\n', { api: 'table' }, [expect.stringContaining('see --decimal')]],
  ['id;v\na;1.000\n', cql('int'), [expect.stringContaining('see --decimal')]],
  ['id;v\na;1.000\n', { ...cql('int'), decimal: 'comma' }, ['1000']],
  ['id;v\na;1.250\nb;0,5\n', cql('decimal'), ['1250', '0.5']],
  ['a\t1.250\n', cql('decimal'), ['1.250']],
])('the decimal mark is never guessed: %j %j', async (text, options, values) => {
  expect(await valuesIn('a.csv', text, options)).toEqual(values);
});

test('a derived id depends on the whole file', async () => {
  const [[monday], [tuesday]] = await Promise.all(
    ['tea,2', 'cake,4'].map((row) => read('a.csv', `item,price\ncoffee,3\n${row}\n`)),
  );
  expect(monday.id).not.toBe(tuesday.id);
});

test('a seed keeps the ids and keys that it has stored, whatever its values are', async () => {
  const options = { isSeed: true, keyNames: ['pk'] };
  const id = sha256('1 {"pk":"p","name":"a","v":1.25,"w":[1]}').slice(0, 32);
  expect(await read('a.csv', 'pk;name;v;w\np ;a ;1.250;"[1]"\n', options)).toEqual([
    { id, pk: 'p', name: 'a ', v: '1.250', w: '[1]' },
  ]);
  expect(await read('a.csv', 'id,v\nA1 ,x\n', options)).toEqual([{ id: 'A1', v: 'x' }]);
});

test.each([{}, cql('text')])('a quote between tabs swallows no row: %j', async (options) => {
  const text = 'id\tv\nf1\t"Giliap\nf2\tHome\nf3\tSide 7"\nf4\tLast\n';
  await expect(read('a.tsv', text, options)).rejects.toThrow(/line 2: .*--quotes.*--no-quotes/);
  const titles = ['"Giliap', 'Home', 'Side 7"', 'Last'];
  expect(await valuesIn('a.tsv', text, { ...options, quotes: false })).toEqual(titles);
  for (const chosen of [{ quotes: true }, { isSeed: true }])
    expect(await read('a.tsv', text, { ...options, ...chosen })).toHaveLength(2);
  expect(await valuesIn('a.tsv', text.replace('7"', '7'), options)).toEqual(titles.with(2, 'Side 7'));
  expect(await valuesIn('a.tsv', 'id\tv\na\t"x\ny"\nb\t"""z"""\n', options)).toEqual(['x\ny', '"z"']);
});

test("a backslash escapes only in cqlsh's CSV", async () => {
  const options = cql('text');
  expect(await valuesIn('a.csv', 'a,C:\\\\x\n', options)).toEqual(['C:\\x']);
  expect(await valuesIn('a.csv', 'id,v\na,"say \\"hi\\""\n', options)).toEqual(['say "hi"']);
  expect(await valuesIn('a.csv', 'a,\\\\server\\share\n', options)).toEqual(['\\\\server\\share']);
  const text = 'id,v\na,\\\\server\n';
  await expect(read('a.csv', text, options)).rejects.toThrow(/line 2: .*--escapes/);
  expect(await valuesIn('a.csv', text, { ...options, escapes: true })).toEqual(['\\server']);
  expect(await valuesIn('a.csv', text, { ...options, escapes: false })).toEqual(['\\\\server']);
  expect(await valuesIn('a.csv', `\ufeff${text}`, options)).toEqual(['\\\\server']);
});

test.each(['a.json', 'a.txt'])("%s may be in the notation of MongoDB's shell", async (name) => {
  const $oid = '5ca4bbc7a2dd94ee5816238c';
  const text = `/* 1 */
{
    "_id" : ObjectId("${$oid}"),
    "n" : NumberInt(5)
}

/* 2 */
{ _id: Long('2'), at: ISODate("2020-01-01T00:00:00Z"), s: '5" }', b: BinData(0, "YQ=="), t: Timestamp(1, 2) }
{ _id: MinKey, n: -Infinity }
{ _id: ObjectId() }
`;
  for (const options of [{ api: 'mongo' }, { otherApis: ['mongo'] }])
    expect(await read(name, text, options)).toEqual([
      { _id: { $oid }, n: { $numberInt: '5' } },
      {
        _id: { $numberLong: '2' },
        at: { $date: '2020-01-01T00:00:00Z' },
        s: '5" }',
        b: { $binary: { base64: 'YQ==', subType: '00' } },
        t: { $timestamp: { t: 1, i: 2 } },
      },
      { _id: { $minKey: 1 }, n: { $numberDouble: '-Infinity' } },
      expect.stringContaining('Expected a string or a number'),
    ]);
});

test('the set of seen items grows, and knows each', () => {
  const seen = new SeenItems();
  const ids = Array.from({ length: 20_000 }, (_, at) => `item ${at}`);
  expect(ids.filter((id) => seen.add(id))).toEqual([]);
  expect(ids.filter((id) => !seen.add(id))).toEqual([]);
});
