/** The data explorer, on a server with one region. The tests of each API build on each other. */
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { start } from '../../dist/cli/library.js';
import type { Orrery } from '../../src/cli/library/types.d.ts';
import { SqlClient } from '../../test/e2e/kit/sql-client.ts';
import { inspect, launchBrowser, openPage, screenshot } from './browser.ts';

const MONGO = { database: 'sample_mongo', container: 'planets' };
const TABLE = { database: 'TablesDB', container: 'planets' };
const GRAPH = { database: 'sample_graph', container: 'planets' };
const CQL = { database: 'sample_cql', container: 'planets' };
const SQL = { database: 'sample', container: 'planets' };

const problems: string[] = [];
let server: Orrery;
let client: SqlClient;
let browser: Browser;
let page: Page;

beforeAll(async () => {
  [browser, server] = await Promise.all([launchBrowser(), start({ regions: ['West US'] })]);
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

const click = (name) => page.getByRole('button', { name, exact: true }).first().click();
const see = (text) => page.getByText(text).filter({ visible: true }).first().waitFor();
const link = (name) => page.getByRole('link', { name }).first();

async function visit(params) {
  await page.goto(`${server.management}#/data?${new URLSearchParams(params)}`);
  await see(`${params.database} / ${params.container}`);
}

async function type(name, text) {
  await page.getByRole('textbox', { name, exact: true }).press('ControlOrMeta+a');
  await page.keyboard.insertText(text);
}

async function confirm(fields = {}) {
  const dialog = page.locator('dialog');
  for (const [label, value] of Object.entries(fields)) {
    const field = dialog.getByLabel(label);
    await (Array.isArray(value) ? field.selectOption(value) : field.fill(value));
  }
  await dialog.locator('[type=submit]').press('Enter');
  await page.locator('dialog:not(:has([role=alert]))').waitFor({ state: 'detached' });
  expect(await dialog.getByRole('alert').allTextContents()).toEqual([]);
}

async function act(name, fields?) {
  await click(name);
  await confirm(fields);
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
  await inspect(page, 'mongo-document');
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
  await inspect(page, 'table-entity');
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
  await inspect(page, 'graph-edge');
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
  await click('Cancel');
  expect(await statement(api, name, check)).toHaveLength(before);
  await click('Run');
  await see(`cannot be undone: ${text}`);
  await confirm();
  await see(' RU · West US');
  expect(await statement(api, name, check)).toHaveLength(after);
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
