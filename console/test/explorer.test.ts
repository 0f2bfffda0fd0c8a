/**
 * The data explorer, on a server with one region. It is strict, which accepts the fewest statements.
 * The tests of each API build on each other.
 */
import { readFile } from 'node:fs/promises';
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import { start } from '../../dist/cli/library.js';
import type { Orrery } from '../../src/cli/library/types.d.ts';
import { SqlClient } from '../../test/e2e/kit/sql-client.ts';
import { actionsOn } from './actions.ts';
import { inspect, launchBrowser, openPage, screenshot } from './browser.ts';

const MONGO = { database: 'sample_mongo', container: 'planets' };
const TABLE = { database: 'TablesDB', container: 'planets' };
const GRAPH = { database: 'sample_graph', container: 'planets' };
const CQL = { database: 'sample_cql', container: 'planets' };
const SQL = { database: 'sample', container: 'planets' };

const MANY = { database: 'shop', container: 'many' };
const MARKUP = '<img src=x onerror=alert(1)>';

const problems: string[] = [];
let server: Orrery;
let client: SqlClient;
let browser: Browser;
let page: Page;

beforeAll(async () => {
  [browser, server] = await Promise.all([launchBrowser(), start({ regions: ['West US'], strict: true })]);
  client = new SqlClient(server.endpoint);
  page = await openPage(browser, problems);
  await page.setViewportSize({ width: 1360, height: 800 });
  await page.goto(server.management);
  await click('Load sample data');
  await see('Neptune');
});

afterEach(async ({ task }) => {
  if (task.result?.state === 'fail') {
    await screenshot(page, `failed-${task.name.replace(/\W+/g, '-')}`);
    await page.reload();
  }
  expect(problems.splice(0)).toEqual([]);
});

afterAll(() => Promise.all([client?.close(), browser?.close(), server?.stop()]));

const { click, see, type, confirm, act } = actionsOn(() => page);
const link = (name) => page.getByRole('link', { name }).first();

async function visit(params) {
  await page.goto(`${server.management}#/data?${new URLSearchParams(params)}`);
  await see(`${params.database} / ${params.container}`);
}

async function upload(text) {
  const file = { name: 'items.json', mimeType: 'text/plain', buffer: Buffer.from(text) };
  await page.locator('[type=file]').setInputFiles(file);
  await confirm();
}

/** Replaces `from` in the open item's text, or types a whole text, and saves. */
async function save(to, from?) {
  const lines = page.getByRole('textbox', { name: 'Item', exact: true }).locator('.cm-line');
  if (from) await see('Reload');
  if (from) await lines.filter({ hasText: from }).first().waitFor();
  await type('Item', from ? (await lines.allTextContents()).join('\n').replace(from, to) : to);
  await click('Save in West US');
}

const saved = () => page.getByText('Not saved', { exact: true }).waitFor({ state: 'detached' });

/** Sees the error of a save, and discards the edit. */
async function refused(message) {
  await see(message);
  await click('Dismiss');
  await act('Close');
}

async function filter(text) {
  await type('Filter', text);
  await page.keyboard.press('Enter');
}

async function run(text) {
  await type('Query', text);
  await page.keyboard.press('ControlOrMeta+Enter');
}

async function download(format) {
  const [file] = await Promise.all([page.waitForEvent('download'), act('Download', { Format: [format] })]);
  return readFile(await file.path(), 'utf8');
}

/** Checks the screen at 720 px, where the layout changes; the desktop width only gets a screenshot. */
async function inspectWidths(name) {
  await screenshot(page, name);
  await page.setViewportSize({ width: 720, height: 800 });
  await inspect(page, `${name}-720`);
  await page.setViewportSize({ width: 1360, height: 800 });
}

/** Another client's statement. */
async function statement(api, name, text, more = {}) {
  const { status, json } = await client.ask('POST', `/_statements/${api}`, {
    body: { ...name, text, ...more },
  });
  expect(status, json.message).toBe(200);
  return json.rows;
}

test('a MongoDB document keeps its types and its field order through an edit', async () => {
  await visit(MONGO);
  const fields =
    '"price":{"$numberDecimal":"1.50"},"7":{"$numberLong":"5"},"share":{"$numberDouble":"2.5"},' +
    '"born":{"$date":"1815-12-10T00:00:00Z"},"name":"Ada"';
  await upload(`[{"_id":{"$oid":"65f000000000000000000001"},${fields}}, {"_id":5}, {"_id":"a/b"}]`);
  await link('a/b').waitFor();
  await filter("{name: /^ad/i, _id: ObjectId('65f000000000000000000001')}");
  await link('a/b').waitFor({ state: 'detached' });
  await link('65f000000000000000000001').click();
  for (const [to, from] of [
    ['"99.25"', '"1.50"'],
    ['"3"', '"2.5"'],
  ]) {
    await save(to, from);
    await saved();
  }
  expect(await page.locator('main').textContent()).not.toContain('@bson');
  await inspectWidths('mongo-document');
  expect(await statement('mongo', MONGO, '{"name":"Ada"}', { typed: true })).toEqual([
    '{"_id":{"$oid":"65f000000000000000000001"},"price":{"$numberDecimal":"99.25"},"7":{"$numberLong":"5"},' +
      '"share":{"$numberDouble":"3"},"born":{"$date":"1815-12-10T00:00:00.000Z"},"name":"Ada"}',
  ]);
});

test('a MongoDB save refuses a concurrent change and a duplicate _id', async () => {
  await statement(
    'mongo',
    MONGO,
    '{"update":"planets","updates":[{"q":{"name":"Ada"},"u":{"$set":{"n":1}}}]}',
  );
  await save('"Eve"', '"Ada"');
  await refused('Another client changed this');
  await click('New item');
  await save('{"id":"n","_id":5}');
  await refused('E11000 duplicate key');
  await click('New item');
  await save("{_id: 'z', n: NumberLong(9007199254740993)}");
  await see('{ "$numberLong": "9007199254740993" }');
  await act('Delete');
  expect(await statement('mongo', MONGO, '{"_id":{"$in":[5,"z"]}}')).toEqual([{ _id: 5 }]);
});

test('a UUID is listed and found in its usual spelling', async () => {
  const uuid = '0ada6455-213d-42c9-9a79-3e9149a57833';
  await upload(`{"_id":{"$uuid":"${uuid}"}}`);
  await filter(`{_id: UUID('${uuid}')}`);
  await link(uuid).click();
  await see('"subType": "04"');
  await act('Delete');
  await see('No item matches');
});

test('a Table entity keeps its EDM types, and a save checks its ETag', async () => {
  const entity = {
    PartitionKey: "it's",
    RowKey: 'r',
    'born@odata.type': 'Edm.DateTime',
    born: '1970-01-01T00:00:00.0000000Z',
    'big@odata.type': 'Edm.Int64',
    big: '9007199254740993',
    share: 2.5,
  };
  await visit({ ...TABLE, view: 'new' });
  await save(JSON.stringify(entity));
  await save('3', '2.5');
  await saved();
  await inspectWidths('table-entity');
  const [text] = await statement('table', TABLE, "RowKey eq 'r'", { typed: true });
  expect(JSON.parse(text)).toMatchObject({ ...entity, share: 3, 'share@odata.type': 'Edm.Double' });
  await statement('table', TABLE, text, { write: 'replace' });
  await save('1971', '1970');
  await refused('Another client changed this');
  await upload(`${text}\n{"PartitionKey":"p","RowKey":"uploaded"}`);
  await filter("PartitionKey eq 'p'");
  await link('uploaded').click();
  await act('Delete');
  await see('No item matches');
});

test('vertices and edges are edited through Gremlin', async () => {
  await visit(GRAPH);
  const pluto = { id: 'Pluto', label: 'dwarf', properties: { kind: 'dwarf', names: ["it's", '$x'], au: 39 } };
  const edge = { id: 'far', label: 'orbits', outV: 'Pluto', inV: 'Sun', properties: { years: 248 } };
  for (const old of [{ old: 1 }, {}])
    await upload(JSON.stringify({ ...pluto, properties: { ...pluto.properties, ...old } }));
  await upload(JSON.stringify(edge));
  await filter("has('au', gt(30))");
  await link('Pluto').click();
  await save('"mass": 1', '"au": 39');
  await saved();
  expect(await statement('gremlin', GRAPH, "g.V('Pluto').valueMap()")).toEqual([
    { kind: ['dwarf'], names: ["it's", '$x'], mass: [1] },
  ]);
  await statement('gremlin', GRAPH, "g.V('Pluto').property('seen', true)");
  await save('"mass": 2', '"mass": 1');
  await refused('Another client changed this');
  await filter('drop()');
  await page.getByRole('alert').waitFor();
  await visit({ ...GRAPH, elements: 'edges' });
  await link('far').click();
  await save('247', '248');
  await saved();
  await inspectWidths('graph-edge');
  expect(await statement('gremlin', GRAPH, "g.V('Sun').inE().values('years')")).toEqual([247]);
  await visit({ ...GRAPH, filter: "hasLabel('dwarf')" });
  await link('Pluto').click();
  await act('Delete');
  expect(await statement('gremlin', GRAPH, 'g.E().count()')).toEqual([16]);
});

test('a filter never runs as a command', async () => {
  await statement('mongo', MONGO, '{"insert":"gold","documents":[{"_id":1}]}');
  await statement('mongo', MONGO, '{"insert":"planets","documents":[{"_id":"chest","drop":"gold"}]}');
  await visit({ ...MONGO, tab: 'query' });
  await run('{drop: "gold"}');
  await see('chest');
  expect(await statement('mongo', MONGO, '{"count":"gold"}')).toMatchObject([{ n: 1 }]);
});

test.each([
  ['mongo', MONGO, 'mongo', '[{$limit: 2}, {$out: "gold"}]', '{"find":"gold"}', 1, 2],
  ['mongo', MONGO, 'command', '{drop: "gold"}', '{"find":"gold"}', 2, 0],
  ['cassandra', CQL, 'cassandra', 'TRUNCATE planets', 'SELECT * FROM planets', 8, 0],
  ['gremlin', GRAPH, 'gremlin', "g.V('Io').drop()", "g.V('Io')", 1, 0],
])('a write waits for confirmation: %s %j %s %s', async (api, name, language, text, check, before, after) => {
  await visit({ ...name, tab: 'query' });
  await page.getByLabel('Language').selectOption(language);
  await run(text);
  await page.locator('dialog').waitFor();
  await screenshot(page, 'confirm-write');
  await click('Cancel');
  expect(await statement(api, name, check)).toHaveLength(before);
  await click('Run');
  await see(`cannot be undone: ${text}`);
  await confirm();
  await see(' RU · West US');
  expect(await statement(api, name, check)).toHaveLength(after);
});

test('the result of TRUNCATE stays after the page has learnt of the new container', async () => {
  await visit({ ...CQL, tab: 'query' });
  await run('TRUNCATE TABLE planets');
  await Promise.all([page.waitForResponse('**/overview'), confirm()]);
  await click('Items');
  await page.getByRole('textbox', { name: 'Filter', exact: true }).waitFor();
  await click('Query');
  await see(' RU · West US');
});

test('an edit is not lost without a question', async () => {
  await visit(SQL);
  await link('Mars').click();
  await type('Item', '{"edited": true}');
  for (const leave of [
    () => page.evaluate(() => history.back()),
    () => link('Venus').click(),
    () => click('Settings'),
    () => link('Map').click(),
  ]) {
    await leave();
    await click('Cancel');
    await see('"edited"');
    expect(page.url()).toContain('id=Mars');
  }
  await link('Venus').click();
  await confirm();
  await see('"radius": 6052');
  for (const [tab, editor] of [
    ['Scripts', 'Script'],
    ['Settings', 'Policies'],
  ]) {
    await click(tab);
    await type(editor, 'edited');
    await act('Items');
  }
});

test('a container gets unique keys, autoscale and a time to live', async () => {
  await visit(SQL);
  await click('New container');
  await page.getByLabel('Scaling').selectOption('autoscale');
  await inspectWidths('new-container');
  await confirm({
    Database: 'shop',
    Name: 'many',
    'Maximum throughput': '4000',
    'Unique keys': '/n; /n, /a',
  });
  await see('No items yet');
  await click('Settings');
  await see('Autoscale up to 4,000 RU/s');
  await act('Change time to live', { Expiry: ['on'], Length: '36', Unit: ['hour'] });
  await see('36 hours after the last write');
  await see('"defaultTtl": 129600');
  await inspectWidths('time-to-live');
  expect((await client.ask('GET', '/dbs/shop/colls/many')).json.uniqueKeyPolicy).toEqual({
    uniqueKeys: [{ paths: ['/n'] }, { paths: ['/n', '/a'] }],
  });
});

test.each(['mongo', 'cassandra', 'gremlin', 'table'])('%s has autoscale and a time to live', async (api) => {
  await click('New container');
  const database = api === 'table' ? {} : { Database: `scaled_${api}` };
  await confirm({
    API: [api],
    ...database,
    Name: 'scaled',
    Scaling: ['autoscale'],
    'Maximum throughput': '2000',
  });
  await see('No items yet');
  await click('Settings');
  await see('Autoscale up to 2,000 RU/s');
  await screenshot(page, `settings-${api}`);
  for (const Length of ['2', '3']) {
    await act('Change time to live', { Expiry: ['on'], Length });
    await see(`${Length} days after the last write`);
  }
  await act('Change time to live', { Expiry: ['off'] });
  await page.getByText('Off', { exact: true }).waitFor();
});

test('a sharded collection has the same _id under two shard keys', async () => {
  await act('New container', {
    API: ['mongo'],
    Database: 'sharded',
    Name: 'users',
    'Shard key': 'to.city',
    Unique: 'to.city, mail',
  });
  await see('shard key to.city');
  const users = (mail) => ['a', 'b'].map((city) => JSON.stringify({ _id: 1, to: { city }, mail })).join('\n');
  for (const mail of ['old', 'new']) await upload(users(mail));
  await page.getByRole('row', { name: '{"city":"b"} new' }).getByRole('link').click();
  await save('"newer"', '"new"');
  await saved();
  expect(
    await statement('mongo', { database: 'sharded', container: 'users' }, '[{"$sort":{"to.city":1}}]'),
  ).toMatchObject([{ mail: 'new' }, { mail: 'newer' }]);
});

test('an upload goes in bulk, and the grid draws only the rows in view', async () => {
  await visit(MANY);
  const items = Array.from({ length: 1500 }, (_, n) => ({
    id: `item ${n}`,
    pk: 'p',
    n,
    note: MARKUP,
    at: { x: n },
  }));
  const requests = [];
  const note = (request) => requests.push(request.headers());
  page.on('request', note);
  await upload(JSON.stringify(items, null, 2));
  page.off('request', note);
  expect(requests.filter((headers) => 'x-ms-cosmos-is-batch-request' in headers)).toHaveLength(15);
  await see('1–100 of 1,500 items');
  await inspectWidths('grid');
  const scroll = () => page.locator('.data-grid').evaluate((grid) => grid.scrollTo(0, grid.scrollHeight));
  await expect.poll(() => scroll().then(() => link('item 1499').count()), { timeout: 60_000 }).toBe(1);
  expect(await page.getByRole('row').count()).toBeLessThan(50);
  // The spacers assume this row height.
  expect(await page.locator('.data-grid').evaluate((grid) => grid.scrollHeight)).toBe(1501 * 32);
  await filter('c.n >= 1000 ORDER BY c.n DESC');
  await click('Count');
  await see('of 500 items');
});

test('an upload names the item at fault', async () => {
  const buffer = Buffer.from('{"id":"new","pk":"p","n":-1}\n{"id":"twin","pk":"p","n":0}');
  await page.locator('[type=file]').setInputFiles({ name: 'items.jsonl', mimeType: 'text/plain', buffer });
  await page.locator('dialog [type=submit]').click();
  await see(/Item 2 failed.*unique/i);
  await click('Cancel');
});

test('chosen columns stay, and several items are deleted, unless they have changed', async () => {
  await visit({ ...MANY, filter: 'c.n < 3' });
  await see('4 items');
  await page.getByText('Columns').click();
  await page.getByRole('checkbox', { name: 'note' }).uncheck();
  await screenshot(page, 'columns');
  await page.reload();
  await page.getByLabel('Select all').check();
  expect(await page.locator('th').allTextContents()).toEqual(['', 'id', 'pk', 'n', 'at', '_ts']);
  await page.getByRole('row', { name: 'new' }).getByRole('checkbox').uncheck();
  const headers = { 'x-ms-documentdb-partitionkey': '["p"]', 'x-ms-documentdb-is-upsert': 'true' };
  await client.ask('POST', '/dbs/shop/colls/many/docs', { headers, body: { id: 'item 1', pk: 'p', n: 1 } });
  await click('Delete 3 items');
  await page.locator('dialog [type=submit]').click();
  await see('1 item could not be deleted. item 1: Another client changed this');
  await click('Cancel');
  await click('Filter');
  await see('2 items');
  await link('item 1').waitFor();
});

test('Cassandra rows are uploaded in a batch, unless one repeats a key', async () => {
  await visit({ ...CQL, filter: "kind = 'x'" });
  const rows = [1, 2].map((radius) => JSON.stringify({ kind: 'x', name: "it's", radius }));
  const file = { name: 'items.json', mimeType: 'text/plain', buffer: Buffer.from(rows.join('\n')) };
  await page.locator('[type=file]').setInputFiles(file);
  await see('Line 2: it has the kind and name of an earlier row');
  await click('Cancel');
  await upload(rows[0]);
  await see('1 item');
  expect(await download('json')).toBe(`[\n{"kind":"x","name":"it's","radius":1}\n]\n`);
});

test('results are opened and downloaded, with their text and their digits', async () => {
  const documents =
    '{"_id":"=1+1","t":1,"a":"007","b":-9007199254740993},{"_id":"q","t":1,"a":"\\"x\\",y","c":[1,2]}';
  await statement('mongo', MONGO, `{"insert":"planets","documents":[${documents}]}`);
  await visit({ ...MONGO, tab: 'query' });
  await page.getByLabel('Language').selectOption('mongo');
  await run('[{$match: {t: 1}}, {$sort: {_id: 1}}]');
  await click('=1+1');
  await see('{ "$numberLong": "-9007199254740993" }');
  await inspectWidths('result');
  expect(await download('csv')).toBe(
    `\ufeff_id,t,a,b,c\r\n"'=1+1",1,"007",-9007199254740993,\r\n"q",1,"""x"",y",,"[1,2]"\r\n`,
  );
  expect(JSON.parse(await download('json'))[0].b).toEqual({ $numberLong: '-9007199254740993' });
  await click('Edit the item');
  await page.getByRole('heading', { name: '=1+1' }).waitFor();
});

test('a collection shows its schema, its indexes and the plan of a filter', async () => {
  await visit({ ...MONGO, tab: 'schema' });
  await page.getByRole('row', { name: /^price .* decimal$/ }).waitFor();
  await see('moons[]');
  await inspectWidths('schema');
  await click('Indexes');
  await act('New index', { Fields: '{radius: -1}' });
  await page.getByRole('row', { name: 'radius_-1' }).waitFor();
  await inspectWidths('indexes');
  await click('Query');
  await run('{radius: {$gt: 60000}}');
  await see('Jupiter');
  await click('Plan');
  await see('IXSCAN radius_-1');
  await inspectWidths('mongo-plan');
  await click('Indexes');
  await act('Delete the index radius_-1');
  await page.getByRole('row', { name: 'radius_-1' }).waitFor({ state: 'detached' });
});

test('queries have completion, tabs and names, and a selection runs alone', async () => {
  await visit({ ...MANY, tab: 'query' });
  await type('Query', 'SELECT VALUE 11\nSELECT VALUE c.at');
  const option = (name) => page.getByRole('option', { name, exact: true });
  // The field names arrive after the editor.
  const complete = () => option('at').waitFor({ timeout: 1000 });
  await vi.waitFor(() => page.keyboard.press('Control+Space').then(complete), { timeout: 60_000 });
  await page.keyboard.type('.');
  await option('x').waitFor();
  await screenshot(page, 'completion');
  await option('x').click();
  await page.keyboard.insertText(' + 0.5 FROM c WHERE c.n = 77');
  await page.keyboard.press('Shift+Home');
  await click('Run selection');
  await see('77.5');
  await act('Save query', { Name: MARKUP });
  await click('New query');
  await type('Query', 'SELECT "draft"');
  await click(MARKUP);
  await see('77.5');
  await inspectWidths('queries');
  await click(`Close ${MARKUP}`);
  await page.reload();
  await page.getByLabel('Saved').selectOption({ label: MARKUP });
  await see('SELECT VALUE 11');
  await click('Query 2');
  await see('"draft"');
  await act('Close Query 2');
  await page.getByText('Query 2').waitFor({ state: 'detached' });
});

test('at 720 px the list of containers folds', async () => {
  await page.setViewportSize({ width: 720, height: 800 });
  await visit(SQL);
  expect((await link('Mercury').boundingBox()).y).toBeLessThan(480);
  await click('Show containers');
  await link('many').click();
  await see('shop / many');
  await link('many').waitFor({ state: 'detached' });
});

test('at 720 px a notice covers no part of the page', async () => {
  await page.setViewportSize({ width: 720, height: 500 });
  await visit({ ...SQL, view: 'new' });
  await save('{"id": "Mars", "kind": "rocky"}');
  await see('Dismiss');
  await inspect(page, 'notice-720');
  const [main, notice] = await Promise.all(
    ['main', '.tasks'].map((part) => page.locator(part).boundingBox()),
  );
  expect(notice.y).toBeGreaterThanOrEqual(main.y + main.height);
  expect(notice.y + notice.height).toBeLessThanOrEqual(500);
});
