import { readFile } from 'node:fs/promises';
import { afterAll, afterEach, expect, test } from 'vitest';
import { start } from '../../dist/cli/library.js';
import { keyHeader, SqlClient } from '../../test/e2e/kit/sql-client.ts';
import { largestDocument } from '../../test/kit/large-documents.ts';
import { actionsOn } from './actions.ts';
import { inspect, inspectBothWidths, launchBrowser, openPage } from './browser.ts';

const problems: string[] = [];
const [browser, server] = await Promise.all([launchBrowser(), start({ regions: ['West US'] })]);
const page = await openPage(browser, problems);
const client = new SqlClient(server.endpoint);
await client.makeContainer('sql', 'things');

afterEach(() => expect(problems.splice(0)).toEqual([]));
afterAll(() => Promise.all([client.close(), browser.close(), server.stop()]));

const { click, see, fill, confirm, act } = actionsOn(() => page);
const placeOf = (api) => ({ database: api === 'table' ? 'TablesDB' : api, container: 'things' });
const say = async (api, body) =>
  (await client.ask('POST', `/_statements/${api}`, { body: { ...placeOf(api), ...body } })).json;
const pick = (name, content) =>
  page.locator('[type=file]').setInputFiles({ name, mimeType: 'text/plain', buffer: Buffer.from(content) });

async function visit(name, params) {
  await page.goto(`${server.management}#/${name}?${new URLSearchParams(params)}`);
  await page.reload();
}

async function stored(api) {
  if (api !== 'sql') return (await say(api, { items: 'read' })).rows;
  const { Documents } = (await client.ask('GET', '/dbs/sql/colls/things/docs')).json;
  return Documents.map(({ _etag, _ts, ...item }) => item);
}

test.each([
  ['sql', { id: '007', pk: 'a', zip: '02134', nil: null, json: '[1]', sum: '=1', empty: '' }],
  [
    'mongo',
    { _id: { $oid: '65a1b2c3d4e5f60718293a4b' }, d: { $numberDouble: '5' }, n: { $numberLong: '5' } },
  ],
  [
    'table',
    {
      PartitionKey: '1',
      RowKey: '',
      'n@odata.type': 'Edm.Int64',
      n: '5',
      'd@odata.type': 'Edm.Double',
      d: 5,
    },
  ],
  ['cassandra', { id: '=\\\\a\\"', d: 'NaN', m: { "it's": 1 } }],
  [
    'gremlin',
    { id: '1', label: 'a', properties: { n: { value: 5, type: 'Int64', properties: { by: 'b' } } } },
  ],
])('a download of %s that is uploaded again changes nothing', async (api, item) => {
  if (api === 'sql')
    await client.ask('POST', '/dbs/sql/colls/things/docs', { headers: keyHeader('a'), body: item });
  else {
    const definition = { schema: 'id text PRIMARY KEY, d double, m map<text, int>' };
    for (const container of ['', 'things']) await say(api, { container, items: 'create', definition });
    await say(api, { items: 'write', rows: [JSON.stringify(item)] });
  }
  const before = await stored(api);
  expect(before).toHaveLength(1);
  await visit('data', placeOf(api));
  for (const format of ['csv', 'json']) {
    const [file] = await Promise.all([page.waitForEvent('download'), act('Download', { Format: [format] })]);
    await pick(file.suggestedFilename(), await readFile(await file.path()));
    await see('it has 1 item.');
    await confirm();
    expect(await stored(api), format).toEqual(before);
  }
});

test("an upload first shows the columns' types and a missing key, or names a foreign format", async () => {
  await visit('data', placeOf('sql'));
  await pick('a.xlsx', await readFile('test/fixtures/files/formats.xlsx'));
  await see('rows lack the partition key /pk');
  await page.getByRole('columnheader', { name: /^zip string/ }).waitFor();
  await inspect(page, 'upload-preview');
  await click('Cancel');
  await pick('a.xml', '<items>\n<item id="1"/>\n</items>');
  await see('a.xml is XML');
  await visit('data', placeOf('gremlin'));
  await pick('a.xml', await readFile('test/fixtures/files/tinkerpop.graphml'));
  await confirm();
  await see('Earth');
});

test("a graph's download has its edges", async () => {
  await visit('data', placeOf('gremlin'));
  const [file] = await Promise.all([page.waitForEvent('download'), act('Download')]);
  const text = await readFile(await file.path(), 'utf8');
  for (const label of ['star', 'planet', 'orbits']) expect(text).toContain(`"label":"${label}"`);
});

test("the indexes of an uploaded dump's collection show their size and use", async () => {
  await visit('data', placeOf('mongo'));
  await pick('orders.bson', await readFile('test/fixtures/files/dump/store/orders.bson'));
  await confirm();
  await say('mongo', { text: '{"createIndexes":"things","indexes":[{"key":{"n":1},"name":"by_n"}]}' });
  expect((await say('mongo', { text: '{"n":2}' })).rows).toMatchObject([{ name: 'Bo' }]);
  await click('Indexes');
  await page.getByRole('row', { name: /^by_n .* [1-9]\d* B 1 / }).waitFor();
  await inspect(page, 'index-figures');
});

test.each([
  ['sql', [], /^\/zip\/\* Range 1 \d+ B 0/],
  ['table', ['d eq 5.0'], /^\/d\/\* Range \d+ \d+ B [1-9]/],
  ['gremlin', ["g.V().has('name', 'Earth')"], /^\/name\/\* Range \d+ \d+ B [1-9]/],
  [
    'cassandra',
    ['CREATE INDEX IF NOT EXISTS by_d ON things (d)', 'SELECT * FROM things WHERE d = 1'],
    /^by_d \(d\) Range \d+ \d+ B [1-9]/,
  ],
])('the indexes of %s show their size and use', async (api, statements, name) => {
  const countRows = async () => {
    for (const text of statements) await say(api, { text });
    await visit('data', { ...placeOf(api), tab: 'indexes' });
    await page.getByRole('columnheader', { name: 'Uses' }).waitFor();
    return page.getByRole('row', { name }).count();
  };
  // A new index serves queries only once it is built.
  await expect.poll(countRows).toBe(1);
  await inspect(page, `indexes-${api}`);
});

test('a running traversal is listed, and can be cancelled', async () => {
  await visit('operations', { tab: 'running' });
  await see('Nothing is running');
  const reply = say('gremlin', { text: 'g.inject(1).repeat(identity()).until(is(0))' });
  await see('g.inject(?)');
  await inspect(page, 'running');
  await click('Cancel the traversal on gremlin/things');
  expect((await reply).message).toContain('cancelled');
  await page.mouse.move(0, 0);
  await see('Nothing is running');
});

test('two clicks on Cancel end one operation', async () => {
  await visit('operations', { tab: 'running' });
  const replies = [1, 2].map(() => say('gremlin', { text: 'g.inject(1).repeat(identity()).until(is(0))' }));
  const buttons = page.getByRole('button', { name: /^Cancel the/ });
  await buttons.nth(1).waitFor();
  const { x, y } = await buttons.first().boundingBox();
  await page.mouse.click(x + 10, y + 10);
  await see(/^Ended$/);
  await page.mouse.click(x + 10, y + 10);
  await buttons.hover();
  expect((await (await fetch(`${server.management}running`)).json()).operations).toHaveLength(1);
  await inspectBothWidths(page, 'cancelled');
  await buttons.click();
  await Promise.all(replies);
});

test('an archive of mongodump is uploaded whole, or one collection of it, after a preview', async () => {
  const rowsOf = async (database, container, text = '{}') =>
    (await say('mongo', { database, container, text })).rows;
  await visit('data', {});
  await page.getByRole('button', { name: 'Upload a MongoDB archive' }).waitFor();
  await inspect(page, 'upload-archive-button');
  await pick('series.gz', await readFile('test/fixtures/files/series.archive.gz'));
  await page.getByRole('row', { name: /weather \/ readings Time series 902 .*int_1/ }).waitFor();
  await inspect(page, 'upload-archive');
  await confirm();
  expect(await rowsOf('weather', 'readings', '[{"$count":"n"}]')).toEqual([{ n: 902 }]);
  expect(await rowsOf('weather', '', '{"listIndexes":"readings"}')).toHaveLength(2);
  const archive = await readFile('test/fixtures/files/store.archive');
  await visit('data', placeOf('mongo'));
  await pick('store.archive', archive);
  await fill({ Collections: ['store / people'] });
  await page.getByRole('columnheader', { name: '_id string' }).waitFor();
  await inspect(page, 'upload-archived-collection');
  await confirm();
  expect(await stored('mongo')).toContain('{"_id":"ada"}');
  expect((await client.ask('GET', '/dbs/store')).status).toBe(404);
  await pick('store.archive', archive);
  await confirm();
  expect(await rowsOf('store', 'names')).toHaveLength(2);
  await pick('cut.archive', archive.subarray(0, -20));
  await see('cut off or damaged');
});

test.each(['binary', 'escapes'])(
  'a document of 16 MiB is uploaded, and downloaded unchanged: %s',
  async (container) => {
    const { bson, text } = largestDocument(container);
    await say('mongo', { container, items: 'create' });
    await visit('data', { database: 'mongo', container });
    page.setDefaultTimeout(90_000);
    await pick('large.bson', bson);
    await confirm();
    const [file] = await Promise.all([page.waitForEvent('download'), act('Download')]);
    expect((await readFile(await file.path(), 'utf8')) === `${text}\n`).toBe(true);
  },
  180_000,
);
