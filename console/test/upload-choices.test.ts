import { expect, test } from 'vitest';
import { workbookOf } from '../../test/kit/workbooks.ts';
import { inspectBothWidths } from './browser.ts';
import { CREATE_KEYSPACE, startEditing } from './editing.ts';

const { page, clients, visit, click, see, confirm } = await startEditing();
const { database } = await clients.cosmos.databases.create({ id: 'shop' });
const dialog = page.locator('dialog');
const upload = dialog.getByRole('button', { name: 'Upload' });

const pick = (name, content) =>
  page.locator('[type=file]').setInputFiles({ name, mimeType: 'text/plain', buffer: Buffer.from(content) });

async function choose(fields) {
  for (const [label, value] of Object.entries(fields)) {
    const field = dialog.getByLabel(label, { exact: true });
    if (Array.isArray(value)) await field.selectOption({ label: value[0] });
    else await field.fill(value).then(() => field.blur());
    await dialog.locator('.progress').waitFor({ state: 'detached' });
  }
}

/** Opens a new NoSQL container. Gives a function that reads its items with the official client. */
async function openContainer(id) {
  const { container } = await database.containers.create({ id, partitionKey: '/id' });
  await visit({ database: 'shop', container: id });
  return async () => {
    const { resources } = await container.items.query('SELECT * FROM c ORDER BY c.id').fetchAll();
    return resources.map(({ _rid, _self, _etag, _ts, _attachments, ...item }) => item);
  };
}

test('a German CSV file gets its encoding, its decimal mark and the types of its columns', async () => {
  const stored = await openContainer('german');
  const text =
    'id;Straße;Menge;PLZ;Nr;bezahlt\r\n1;Größe <img onerror>;1.250;10115;007;1\r\n2;Süd;12;80331;8;0\r\n';
  await pick('waren.csv', Buffer.from(text, 'latin1'));
  await see("'1.250' in column 'Menge' stays text; see “Decimal mark” and the column's type");
  await page.getByRole('cell', { name: '"1.250"' }).waitFor();
  expect(await dialog.textContent()).not.toContain('--');
  expect(await dialog.getByLabel('Delimiter').textContent()).toMatch(/^Auto: Semicolon/);
  await inspectBothWidths(page, 'upload-guesses');
  await choose({ 'Type of Menge': ['Number'] });
  await see("Line 2: the point of '1.250' in column 'Menge' may group digits; see “Decimal mark”");
  expect(await upload.isDisabled()).toBe(true);
  await inspectBothWidths(page, 'upload-bad-row');
  await choose({
    'Decimal mark': ['Comma'],
    'Type of PLZ': ['Text'],
    'Type of Nr': ['Number'],
    'Type of bezahlt': ['Boolean'],
  });
  await page.getByRole('cell', { name: '1250', exact: true }).waitFor();
  await confirm();
  expect(await stored()).toEqual([
    { id: '1', Straße: 'Größe <img onerror>', Menge: 1250, PLZ: '10115', Nr: 7, bezahlt: true },
    { id: '2', Straße: 'Süd', Menge: 12, PLZ: '80331', Nr: 8, bezahlt: false },
  ]);
});

test('text that is not UTF-8 shows a sample in the chosen encoding', async () => {
  const stored = await openContainer('russian');
  await pick('a.csv', Buffer.from('id,name\nru,\xcf\xf0\xe8\xe2\xe5\xf2 \n', 'latin1'));
  await dialog.locator('q', { hasText: 'Ïðèâåò' }).waitFor();
  await choose({ Encoding: ['shift_jis (Japanese)'] });
  await see('the text is not valid SHIFT_JIS; see “Encoding”');
  await choose({ Encoding: ['windows-1251 (Cyrillic)'] });
  await dialog.locator('q', { hasText: 'Привет' }).waitFor();
  await confirm();
  expect(await stored()).toEqual([{ id: 'ru', name: 'Привет ' }]);
});

test.each([
  ['a delimiter', 'id:n\na:1\n', { Delimiter: ['Colon'] }, [{ id: 'a', n: 1 }]],
  ['a header line', 'x,y\nid,n\na,1\n', { 'Header line': '2' }, [{ id: 'a', n: 1 }]],
  ['column names', 'a,1\n', { 'Column names': 'id,n' }, [{ id: 'a', n: 1 }]],
  [
    'quotes',
    'id\tt\tn\na\t"x\t1\nb\ty"\t2\n',
    { Quotes: ['Are text'] },
    [
      { id: 'a', t: '"x', n: 1 },
      { id: 'b', t: 'y"', n: 2 },
    ],
  ],
  ['an apostrophe', "id,f\na,'=1\n", { "Apostrophe in '=1": ['Is text'] }, [{ id: 'a', f: "'=1" }]],
  ['the last row', 'id,n\na,1\na,2\na,3\n', { 'Repeated keys': ['The last row wins'] }, [{ id: 'a', n: 3 }]],
  ['the items', '{"page":1,"rows":[{"id":"a"}]}', { Items: ['rows'] }, [{ id: 'a' }]],
  ['a format', 'id,{n}\na,1\n', { Delimiter: ['Bar'], Format: ['CSV'] }, [{ id: 'a', '{n}': 1 }]],
])('the user chooses %s', async (name, content, fields, items) => {
  const stored = await openContainer(name);
  await pick('a.csv', content);
  await see('Upload a.csv?');
  expect(await dialog.textContent()).not.toContain('--');
  await choose(fields);
  await confirm();
  expect(await stored()).toEqual(items);
});

test('a MongoDB collection gets dates, also in a nested field', async () => {
  const things = await clients.mongo.db('shop').createCollection('dated');
  await visit({ database: 'shop', container: 'dated' });
  await pick('a.csv', '_id,sent.at\na,2030-01-31\n');
  await choose({ 'Type of sent.at': ['Date'] });
  await confirm();
  expect(await things.findOne()).toEqual({ _id: 'a', sent: { at: new Date('2030-01-31') } });
});

test('a Cassandra table gets the chosen decimal mark and backslashes', async () => {
  await clients.cql(CREATE_KEYSPACE);
  await clients.cql('CREATE TABLE ks.things (id text PRIMARY KEY, n int)');
  await visit({ database: 'ks', container: 'things' });
  await pick('a.csv', 'id;n\n\\\\a;1.250\n');
  await see('a backslash may be an escape or text; see “Backslashes”');
  await choose({ Backslashes: ['Are text'] });
  await see('may group digits; see “Decimal mark”');
  await choose({ 'Decimal mark': ['Comma'] });
  await confirm();
  expect(await clients.cql('SELECT * FROM ks.things')).toMatchObject([{ id: '\\\\a', n: 1250 }]);
});

test('rows without their keys, or with repeated ones, cannot be uploaded', async () => {
  await clients.table.createTable();
  await visit({ database: 'TablesDB', container: 'things' });
  for (const [content, problem] of [
    ['name,n\na,1\n', 'Line 2: it has no PartitionKey and no RowKey'],
    ['PartitionKey,RowKey\np,r\np,r\n', 'Line 3: it has the PartitionKey and RowKey of an earlier row'],
  ]) {
    await pick('a.csv', content);
    await see(problem);
    expect(await upload.isDisabled()).toBe(true);
    await dialog.getByLabel('Column names').press('Enter');
    await click('Cancel');
  }
  expect(await Array.fromAsync(clients.table.listEntities())).toEqual([]);
});

test('the user chooses a sheet', async () => {
  const stored = await openContainer('sheets');
  await pick(
    'a.xlsx',
    workbookOf(
      [['About'], ['Exported on Monday']],
      [
        ['id', 'n'],
        ['a', '12'],
      ],
    ),
  );
  await see("'S1' has a table; choose with “Sheet”");
  await choose({ Sheet: ['S1'], 'Type of n': ['Number'] });
  await inspectBothWidths(page, 'upload-sheet');
  await confirm();
  expect(await stored()).toEqual([{ id: 'a', n: 12 }]);
});
