import { readFile } from 'node:fs/promises';
import { gzipSync } from 'node:zlib';
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { start } from '../../dist/cli/library.js';
import type { Orrery } from '../../src/cli/library/types.d.ts';
import { SqlClient } from '../../test/e2e/kit/sql-client.ts';
import { actionsOn } from './actions.ts';
import { inspect, inspectBothWidths, launchBrowser, openPage, screenshot } from './browser.ts';

const problems: string[] = [];
let server: Orrery;
let client: SqlClient;
let browser: Browser;
let page: Page;

beforeAll(async () => {
  [browser, server] = await Promise.all([
    launchBrowser(),
    start({ regions: ['West US', 'North Europe'], write: 'single', slowMs: 0 }),
  ]);
  client = new SqlClient(server.endpoint);
  page = await openPage(browser, problems);
  await page.setViewportSize({ width: 1360, height: 1000 });
  await client.ask('POST', '/dbs', { body: { id: 'shop' } });
  const indexingPolicy = { includedPaths: [{ path: '/*' }], excludedPaths: [{ path: '/note/?' }] };
  for (const id of ['orders', 'graph'])
    await client.ask('POST', '/dbs/shop/colls', {
      body: { id, partitionKey: { paths: ['/pk'] }, indexingPolicy },
    });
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
const visit = (name, params = {}) =>
  page.goto(`${server.management}#/${name}?${new URLSearchParams(params)}`);
const ORDERS = { database: 'shop', container: 'orders' };
const say = (api, place, text) => client.ask('POST', `/_statements/${api}`, { body: { ...place, text } });
const ids = () => page.locator('.data-grid tbody a').allTextContents();
const pick = (name, buffer) =>
  page.locator('[type=file]').setInputFiles({ name, mimeType: 'text/plain', buffer });

async function run(text) {
  await type('Query', text);
  await page.keyboard.press('ControlOrMeta+Enter');
}

test('an upload reads what import reads', async () => {
  await visit('data', ORDERS);
  const json = '{"Documents":[{"id":3,"name":"Zoë","price":5,"ship-to":"Oslo"}]}';
  await pick('a.json', Buffer.from(json, 'latin1'));
  await see('The text is not UTF-8');
  await inspect(page, 'upload-notes');
  await confirm();
  await pick('a.csv.gz', gzipSync('id;name;price\n4;"a;b";7,5\n'));
  await confirm();
  await pick('a.xlsx', await readFile('src/cli/data/workbook.test.xlsx'));
  await page.getByLabel('Sheet').selectOption('Orders');
  await see('Read as XLSX');
  await confirm();
  for (const text of ['Zoë', 'a;b', 'José']) await see(text);
});

test('items are sorted by a column, found by their id, and keep their address when renamed', async () => {
  await click('Sort by price');
  await expect.poll(ids).toEqual(['1', '3', '4', '2']);
  await click('Sort by price');
  await expect.poll(ids).toEqual(['2', '4', '3', '1']);
  await see(/^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d$/);
  await inspect(page, 'sorted');
  await type('Filter', '4');
  await page.keyboard.press('Enter');
  await expect.poll(ids).toEqual(['4']);
  await page.getByRole('link', { name: '4', exact: true }).click();
  await see('Last changed');
  await type('Item', '{"id":"renamed"}');
  await click('Save in West US');
  await expect.poll(() => page.url()).toContain('id=renamed');
  await page.reload();
  await see('Last changed');
});

test('index advice can be followed, and names with a hyphen are completed', async () => {
  await visit('data', { ...ORDERS, tab: 'query' });
  await run('SELECT * FROM c ORDER BY c.name, c.price DESC');
  await see('"order":"descending"');
  await inspect(page, 'order-advice');
  await act('Apply');
  await click('Run');
  await see('Page 1');
  await type('Query', 'SELECT VALUE c.');
  await page.keyboard.type('shi');
  await page.getByRole('option', { name: 'ship-to' }).click();
  await see('c["ship-to"]');
  await run('SELECT * FROM c WHERE c.note = 1');
  await see('0 rows');
  await page.getByText('Plan', { exact: true }).click();
  await see('An index would help on /note/?');
  await inspect(page, 'plan-advice');
  await visit('operations');
  await see('{"remove":{"excludedPaths":[{"path":"/note/?"}]}}');
  await inspect(page, 'slow-advice');
  await act('Apply');
  const { json } = await client.ask('GET', '/dbs/shop/colls/orders');
  expect(JSON.stringify(json.indexingPolicy)).not.toContain('note');
});

test('a call of the MongoDB shell runs, and a graph in a NoSQL container is shown as one', async () => {
  const people = { database: 'm', container: 'people' };
  await say('mongo', people, '{"insert":"people","documents":[{"n":1,"name":"Ada"},{"n":2,"name":"Bo"}]}');
  await say(
    'gremlin',
    { ...ORDERS, container: 'graph' },
    "g.addV('person').property('pk','a').property('name','Cy')",
  );
  await visit('data', { ...people, tab: 'query' });
  await run('db.people.find({n: {$gt: 0}}, {name: 1}).sort({n: -1}).limit(1);');
  await see('1 row');
  await see('Bo');
  await visit('data', { ...ORDERS, container: 'graph' });
  await see('Gremlin API');
  await page.getByRole('cell', { name: 'Cy', exact: true }).waitFor();
  await inspect(page, 'detected-graph');
});

test('a region is isolated by its own button, and the metrics show failures and failovers', async () => {
  await visit('map');
  await act('Isolate North Europe');
  await see('Isolated');
  await inspect(page, 'isolated');
  await click('Reconnect North Europe');
  await act('Fail over to North Europe');
  await client.read('/dbs/shop/colls/orders/docs', 'absent');
  await visit('metrics', { ...ORDERS, minutes: '5' });
  await see('1 with 404');
  await see('Failover at');
  await page.getByText(/in total · at least .* free/).waitFor({ timeout: 25_000 });
  await see('North Europe');
  await inspectBothWidths(page, 'metrics-container');
  await page.getByLabel('Container').selectOption('m/people');
  await page.getByText('1 with 404').waitFor({ state: 'detached' });
}, 60_000);

test('the metrics show the requests that a client has counted, and the map the lag behind a cut', async () => {
  const docs = '/dbs/shop/colls/counted/docs';
  await client.ask('POST', '/dbs/shop/colls', { body: { id: 'counted', partitionKey: { paths: ['/pk'] } } });
  const add = (fault) => fetch(`${server.management}faults`, { method: 'POST', body: JSON.stringify(fault) });
  await add({ kind: 'cut', from: 'West US', to: 'North Europe' });
  await add({ kind: 'request', match: { container: 'counted' }, effect: 'unavailable', count: 3 });
  for (let n = 0; n < 8; n++) await client.create(docs, `${n}`);
  await visit('metrics', { database: 'shop', container: 'counted', minutes: '5' });
  await see('of 8 · 3 with 503');
  await visit('map');
  await page.getByRole('row', { name: /North Europe – West US Cut [\d.]+ s/ }).waitFor();
  await inspectBothWidths(page, 'lag');
  await fetch(`${server.management}faults`, { method: 'DELETE' });
});

test('each API has a program in four languages', async () => {
  for (const [api, language, text] of [
    ['sql', 'C#', 'UpsertItemAsync'],
    ['gremlin', 'Python', 'gremlin_python'],
    ['cassandra', 'Java', 'CqlSession'],
  ]) {
    await visit('connect', { api, language });
    await see(text);
  }
  await inspect(page, 'connect-java');
});
