/** One user's visit, from an empty server on. The tests build on each other. */
import { readFile } from 'node:fs/promises';
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from 'vitest';
import { start } from '../../dist/cli/library.js';
import type { Orrery } from '../../src/cli/library/types.d.ts';
import { actionsOn } from './actions.ts';
import { inspect, launchBrowser, openPage, screenshot } from './browser.ts';

const REGIONS = ['West US', 'North Europe', 'Southeast Asia'];
const MARKUP = '<img src=x onerror=alert(1)> ü';
const PLANETS = { database: 'sample', container: 'planets' };

const problems: string[] = [];
let server: Orrery;
let browser: Browser;
let page: Page;

beforeAll(async () => {
  browser = await launchBrowser();
  const allowedRegions = [...REGIONS, 'Brazil South', 'East US', 'Japan East', 'Australia East'];
  server = await start({ regions: REGIONS, write: 'multi', latency: 'real', allowedRegions });
  page = await openPage(browser, problems);
  await page.goto(server.endpoint);
});

afterEach(async ({ task }) => {
  if (task.result?.state === 'fail') {
    await screenshot(page, `failed-${task.name.replace(/\W+/g, '-')}`);
    await page.reload();
  }
  expect(problems.splice(0)).toEqual([]);
});

afterAll(() => Promise.all([browser?.close(), server?.stop()]));

const visit = (name, params = {}) =>
  page.goto(`${server.management}#/${name}?${new URLSearchParams(params)}`);
const { click, see, type, confirm, act } = actionsOn(() => page);
const managed = async (path) => (await fetch(server.management + path)).json();

async function query(database, text) {
  await visit('data', { database, container: 'planets', tab: 'query' });
  await see(`${database} / planets`);
  await type('Query', text);
  await page.keyboard.press('ControlOrMeta+Enter');
}

async function upload(items) {
  const buffer = Buffer.from(items.map((item) => JSON.stringify(item)).join('\n'));
  await page.locator('[type=file]').setInputFiles({ name: 'items.jsonl', mimeType: 'text/plain', buffer });
  await confirm();
}

test('a browser at the global endpoint arrives at a small first page', async () => {
  await see('Welcome to Orrery');
  expect(page.url()).toBe(server.management);
  const sizes = await page.evaluate(() =>
    performance
      .getEntriesByType('resource')
      .filter(({ name }) => name.includes('/assets/'))
      .map((entry) => entry.encodedBodySize),
  );
  expect(sizes.reduce((sum, size) => sum + size)).toBeLessThan(200_000);
  await inspect(page, 'welcome');
  const { url, headers } = await fetch(`${server.endpoint}_explorer/index.html`);
  expect(url).toBe(server.management);
  expect(headers.get('content-security-policy')).toMatch(/^default-src 'none'(?!.*unsafe)/);
});

test('other origins and unsigned requests are refused', async () => {
  const statusOf = async (path, init?) => (await fetch(server.management + path, init)).status;
  const foreign = { method: 'POST', headers: { origin: 'http://elsewhere.test' }, body: '{}' };
  const { resourceId } = await managed('apis');
  for (const path of ['faults', 'sql/West US/dbs', `${resourceId.slice(1)}/listKeys?api-version=2025-10-15`])
    expect(await statusOf(path, foreign)).toBe(403);
  expect(await statusOf('sql/West US/dbs')).toBe(401);
  expect(await statusOf('assets/..%2Fcli%2Fmain.js')).toBe(404);
});

test.each([
  ['Restore the loser', '"price": 120'],
  ['Keep the winner', '"price": 135'],
  ['Save the merge', '"price": 255'],
])('the tour: %s', async (choice, outcome) => {
  const isMerge = choice === 'Save the merge';
  for (const step of ['Tour', 'Create the seat', 'Split the network', 'Book on both sides'])
    await click(step);
  await see('Regions differ');
  if (isMerge) await inspect(page, 'regions');
  await click('Heal the network');
  await see('Last writer wins: the winner was written');
  expect(await page.locator('mark.bad').textContent()).toContain('West US');
  if (isMerge) {
    await inspect(page, 'conflict');
    await click('Edit a merge');
    const id = await page.getByRole('heading', { name: /^seat-/ }).textContent();
    await type('Merged item', JSON.stringify({ id, price: 255 }));
  }
  await act(choice);
  await see('No open conflicts');
  await click('See the result');
  await see(outcome);
  await see('All regions agree');
  await click('Connect an application');
  await see('Connection string');
});

test('sample data loads', async () => {
  await click('Load sample data');
  await see('Neptune');
  const { containers } = await managed('overview');
  expect(new Set(containers.map(({ api }) => api)).size).toBe(5);
});

test.each([
  ['sample', 'SELECT VALUE MAX(c.radius) FROM c', ['69911']],
  ['sample_mongo', '{"radius": 2440}', ['Mercury', 'rocky', '2440', '[]']],
  ['sample_mongo', '[{"$match": {"kind": "rocky"}}, {"$count": "n"}]', ['4']],
  ['sample_cql', "SELECT name FROM planets WHERE kind = 'gas giant'", ['Jupiter', 'Saturn']],
  ['TablesDB', 'radius eq 3390', expect.arrayContaining(['Mars'])],
  ['sample_graph', "g.V('Titan').out('orbits').id()", ['Saturn']],
])('a query on %s: %s', async (database, text, cells) => {
  await query(database, text);
  await see(' RU · West US');
  expect(await page.locator('td').allTextContents()).toEqual(cells);
});

test('vertices are drawn with their edges', async () => {
  await query('sample_graph', 'g.V()');
  await page.getByRole('img', { name: '17 vertices, 16 edges' }).waitFor();
  await inspect(page, 'graph');
});

test('a query shows its plan, its history and the position of an error', async () => {
  await query('sample', 'SELECT * FROM c WHERE c.radius > 60000 OR c.radius < 3000');
  await click('Plan');
  await see('/radius/?');
  await inspect(page, 'plan');
  await query('sample', `SELECT *\nFROM c '${MARKUP}'`);
  await see('Line 2, column 8');
  expect(await page.getByRole('alert').textContent()).toContain(MARKUP);
  await page.locator('.cm-lintRange-error').waitFor();
  await inspect(page, 'query-error');
  await page.getByLabel('History').selectOption('1');
  await click('Run');
  await see('Jupiter');
});

test('an edit keeps markup as text, keeps long integers, and checks the ETag', async () => {
  const item = (note) => `{"id": "${MARKUP}", "kind": "${MARKUP}", "n": 9007199254740993, "note": "${note}"}`;
  await visit('data', PLANETS);
  await click('New item');
  await type('Item', item('first'));
  await click('Save in West US');
  await see('"n": 9007199254740993,');
  await see('ETag');
  await page.getByRole('link', { name: MARKUP }).waitFor();
  const other = await openPage(browser, problems);
  onTestFinished(() => other.close());
  await other.goto(page.url());
  const inOther = actionsOn(() => other);
  await inOther.type('Item', item('from another tab'));
  await inOther.click('Save in West US');
  await other.getByText(await page.getByText('ETag').textContent()).waitFor({ state: 'detached' });
  await type('Item', item('stale'));
  await click('Save in West US');
  await see('Another client changed this');
  await click('Dismiss');
  await act('Reload');
  await see('from another tab');
  await see('9007199254740993');
  await inspect(page, 'item');
  await act('Delete');
  await page.getByRole('link', { name: MARKUP }).waitFor({ state: 'detached' });
});

test('a Cassandra row is created, edited and deleted', async () => {
  const row = (radius) => JSON.stringify({ kind: "it's a dwarf", name: 'Pluto', radius });
  await visit('data', { database: 'sample_cql', container: 'planets', view: 'new' });
  await type('Item', row(null));
  await click('Save in West US');
  await see('"radius": null');
  await type('Item', row(1188));
  await click('Save in West US');
  await page.locator('td', { hasText: '1188' }).waitFor();
  await click('Compare regions');
  await see('All regions agree');
  await see('"radius": 1188');
  await click('Back to the editor');
  await act('Delete');
  await page.getByRole('link', { name: 'Pluto' }).waitFor({ state: 'detached' });
});

test('a container is created, filled, paged, downloaded, configured and deleted', async () => {
  await visit('data');
  await click('New container');
  await inspect(page, 'dialog');
  await confirm({ Database: MARKUP, Name: MARKUP, Throughput: '500' });
  await see('No items yet');
  const items = Array.from({ length: 101 }, (_, n) => ({ id: `item ${n}`, pk: MARKUP, n }));
  await upload(items);
  await see('of 101 items');
  await type('Filter', 'c.n = 7');
  await click('Filter');
  const [download] = await Promise.all([page.waitForEvent('download'), act('Download')]);
  expect(JSON.parse(await readFile(await download.path(), 'utf8'))).toEqual(items[7]);
  for (const name of ['Query', 'Run', 'Next']) await click(name);
  await see('Page 2 · 1 row');
  await inspect(page, 'query');
  await click('Settings');
  await act('Change throughput', { 'RU/s': '900' });
  await see('900 RU/s');
  await type('Policies', '{"defaultTtl":3600}');
  await act('Save policies');
  await see('"defaultTtl": 3600');
  await inspect(page, 'settings');
  await act('Delete container');
  await act('Delete database');
  expect((await managed('overview')).databases).not.toContain(MARKUP);
});

test('a stored procedure is saved and executed', async () => {
  await visit('data', { ...PLANETS, tab: 'scripts' });
  await type('Name', 'greet');
  await click('Save');
  await act('Execute', { Arguments: '["Mars"]' });
  await see('"Hello, Mars"');
  await inspect(page, 'scripts');
});

test('a connection string is copied with its key, and the console survives a key rotation', async () => {
  await visit('connect');
  await click('Copy the connection string');
  expect(await page.evaluate(() => navigator.clipboard.readText())).toBe(server.connectionString);
  expect(await page.content()).not.toContain(server.key);
  await click('Copy the Java line');
  expect(await page.evaluate(() => navigator.clipboard.readText())).toContain('keytool -importcert');
  await inspect(page, 'connect');
  await act('Regenerate the primary key');
  await visit('data', PLANETS);
  await see('Neptune');
});

test('metrics are drawn', async () => {
  await visit('metrics', { minutes: 5 });
  await page.locator('canvas').nth(8).waitFor();
  await inspect(page, 'metrics');
});

test('the map adds a region, breaks and heals links, and restarts a region', async () => {
  await visit('map');
  await click('Dark theme');
  await page.getByTitle('Central India: fenced off by the policy').waitFor();
  await act('Add region', { Region: ['Brazil South'] });
  await see('4 of 4 online');
  await act('Delay North Europe – West US');
  await page.getByTitle('Brazil South – Southeast Asia').click();
  await act('Cut Brazil South – Southeast Asia');
  await page.getByTitle('Brazil South – Southeast Asia: Cut').waitFor();
  await page.locator('.tasks .card').waitFor({ state: 'detached' });
  await page.evaluate(() => scrollTo(0, 0));
  await inspect(page, 'map');
  await click('Heal North Europe – West US');
  await page.getByTitle('Delayed').waitFor({ state: 'detached' });
  expect(await managed('faults')).toMatchObject([{ kind: 'cut' }]);
  await click('Heal all faults');
  await act('Kill Brazil South');
  await click('Start Brazil South');
  await see('4 of 4 online');
  await act('Remove Brazil South');
  await see('3 of 3 online');
});

test('the map shows the progress of a region that is being seeded', async () => {
  const send = (method, path, body) =>
    fetch(server.management + path, { method, body: JSON.stringify(body) });
  for (const region of (await managed('account')).regions)
    await send('POST', 'faults', { kind: 'isolate', region });
  const adding = send('POST', 'regions/add', { region: 'Brazil South' });
  await visit('map');
  const bar = page.getByRole('progressbar', { name: 'Brazil South' });
  await bar.waitFor();
  await inspect(page, 'seeding');
  await send('DELETE', 'faults');
  await bar.waitFor({ state: 'detached' });
  await adding;
  await act('Remove Brazil South');
  await see('3 of 3 online');
});

test('the map changes priorities, consistency and write mode, and fails over', async () => {
  await visit('map');
  await click('Raise the priority of Southeast Asia');
  await act('Change consistency', { Level: ['Eventual'] });
  expect(await managed('account')).toMatchObject({
    regions: ['West US', 'Southeast Asia', 'North Europe'],
    consistency: { level: 'Eventual' },
  });
  await act('Change write mode');
  await act('Fail over to North Europe');
  await see('North Europe writes');
  await visit('data', { ...PLANETS, region: 'West US', id: 'Mars', key: '["rocky"]' });
  await type('Item', '{"id": "Mars", "kind": "rocky", "rovers": 6}');
  await click('Save in North Europe');
  await click('Compare regions');
  await see('"rovers": 6');
  await see('All regions agree');
});

test('another account has its own console', async () => {
  const path = `${(await managed('apis')).resourceId.slice(1).replace(/[^/]+$/, 'tenant')}?api-version=2025-10-15`;
  const properties = {
    databaseAccountOfferType: 'Standard',
    locations: [{ locationName: 'East US', failoverPriority: 0 }],
  };
  await fetch(server.management + path, {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ location: 'East US', properties }),
  });
  await expect
    .poll(() => managed(path), { timeout: 60_000 })
    .toMatchObject({ properties: { provisioningState: 'Succeeded' } });
  await visit('data');
  await page.reload();
  await page.getByLabel('Account').selectOption('tenant');
  await see('1 of 1 online');
  await act('New container', { Database: 'tenant-only', Name: 'items' });
  await see('No items yet');
  expect((await managed('overview')).databases).not.toContain('tenant-only');
});

test('a server with its own key asks for it', async () => {
  const key = btoa('a key that only this test knows, long enough for any server......');
  const own = await start({ regions: ['West US'], key, isolation: 'process', apis: 'sql' });
  onTestFinished(() => page.goto('about:blank').then(() => own.stop()));
  await page.goto(`${own.management}#/connect`);
  await page.getByLabel('Key').fill(btoa('wrong'));
  await click('Sign in');
  await see('did not accept that key');
  await inspect(page, 'sign-in');
  await page.getByLabel('Key').fill(key);
  await click('Sign in');
  await click('Load sample data');
  await see('Neptune');
});
