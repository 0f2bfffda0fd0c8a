/** An operator's visit: faults, metrics, slow operations, administration, and an account with many regions. */
import { execFile, spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { promisify } from 'node:util';
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from 'vitest';
import { start } from '../../dist/cli/library.js';
import { REGION_NAMES } from '../../src/account/index.ts';
import type { Orrery } from '../../src/cli/library/types.d.ts';
import { SqlClient } from '../../test/e2e/kit/sql-client.ts';
import { actionsOn } from './actions.ts';
import { inspect, launchBrowser, openPage, screenshot } from './browser.ts';

const MARKUP = '<img src=x onerror=alert(1)>';
const DOCS = '/dbs/shop/colls/orders/docs';
const WIDE = { width: 1280, height: 800 };

const problems: string[] = [];
let server: Orrery;
let browser: Browser;
let page: Page;

beforeAll(async () => {
  const regions = ['West US', 'North Europe', 'Southeast Asia'];
  const options = { regions, write: 'multi', latency: 'real', apis: 'sql', rateLimit: true, slowMs: 0 };
  [browser, server] = await Promise.all([launchBrowser(), start({ ...options, report: true })]);
  page = await openPage(browser, problems);
  await page.setViewportSize(WIDE);
});

afterEach(async ({ task }) => {
  if (task.result?.state === 'fail') {
    await screenshot(page, `failed-${task.name.replace(/\W+/g, '-')}`);
    await page.reload();
  }
  expect(problems.splice(0)).toEqual([]);
});

afterAll(() => Promise.all([browser?.close(), server?.stop()]));

const visit = (name, params = {}, { management } = server) =>
  page.goto(`${management}#/${name}?${new URLSearchParams(params)}`);
const { click, see, fill, submit } = actionsOn(() => page);
const managed = async (path, method = 'GET', body?) =>
  (await fetch(server.management + path, { method, body: JSON.stringify(body) })).json();
const provided = async (path = '') =>
  managed(`${(await managed('apis')).resourceId.slice(1)}${path}?api-version=2025-10-15`);

/** Opens a dialog, fills it and confirms it. Gives the error that the dialog then shows, if any. */
async function attempt(name, fields = {}) {
  await click(name);
  await fill(fields);
  const title = await page.locator('dialog h2').textContent();
  await inspect(page, `dialog-${title.replace(/\W+/g, '-')}`);
  const error = await submit();
  if (error !== undefined) await screenshot(page, `refused-${name.replace(/\W+/g, '-')}`);
  if (error !== undefined) await click('Cancel');
  return error;
}

const act = async (name, fields?) => expect(await attempt(name, fields)).toBeUndefined();

/** Checks the screen, and that it fits a narrow window. `check` runs at both widths. */
async function inspectWidths(name, check = async () => {}) {
  await inspect(page, name);
  await check();
  await page.setViewportSize({ width: 720, height: 800 });
  await page.waitForFunction(() =>
    [document.documentElement, document.querySelector('main')].every(
      (part) => part.scrollWidth <= innerWidth,
    ),
  );
  await screenshot(page, `${name}-720`);
  await check();
  await page.setViewportSize(WIDE);
}

async function openShop({ endpoint }) {
  const client = new SqlClient(endpoint);
  onTestFinished(() => client.close());
  await client.ask('POST', '/dbs', { body: { id: 'shop' } });
  const indexingPolicy = { includedPaths: [], excludedPaths: [{ path: '/*' }] };
  const body = { id: 'orders', partitionKey: { paths: ['/pk'] }, indexingPolicy };
  await client.ask('POST', '/dbs/shop/colls', { body, headers: { 'x-ms-offer-throughput': '400' } });
  return client;
}

const create = (client, id) =>
  client.ask('POST', DOCS, { body: { id, pk: 'p' }, headers: { 'x-ms-documentdb-partitionkey': '["p"]' } });

test('a fault shows on every page, and the tour survives a reload and a heal', async () => {
  await visit('map');
  for (const step of ['Tour', 'Create the seat', 'Split the network']) await click(step);
  await see('3 of 6');
  await page.reload();
  await see('3 of 6 · Southeast Asia is on its own');
  await see('2 of 3 online · 1 isolated');
  await see('1 injected fault: Southeast Asia is isolated.');
  await inspectWidths('fault');
  await visit('connect');
  await click('Heal all faults');
  await see('3 of 3 online');
  await click('Book on both sides');
  await see('Regions differ');
  await page.getByRole('heading', { name: 'West US, North Europe' }).waitFor();
  await page.reload();
  await click('End tour');
  await page.getByRole('region', { name: 'Faults and alerts' }).waitFor({ state: 'detached' });
  expect(await managed('faults')).toEqual([]);
});

test('a region becomes a read region, and a write region again', async () => {
  await visit('map');
  await act('Change the role of Southeast Asia', { Role: ['Read only'] });
  await see('Writes in 2 of 3 regions');
  expect((await managed('regions')).map(({ role }) => role)).toEqual(['readWrite', 'readWrite', 'read']);
  await act('Change the role of Southeast Asia', { Role: ['Read and write'] });
  await see('All regions write');
});

test('throttled requests show in the charts, and slow queries with their index', async () => {
  const client = await openShop(server);
  const answers = await Promise.all(Array.from({ length: 200 }, (_, n) => create(client, `${n}`)));
  const throttled = answers.filter(({ status }) => status === 429).length;
  expect(throttled).toBeGreaterThan(0);
  await visit('metrics', { minutes: 5 });
  const pane = page.locator('section', {
    has: page.getByRole('heading', { name: 'Throughput', exact: true }),
  });
  await pane.getByText(new RegExp(`^${throttled} of \\d+ requests were throttled`)).waitFor();
  expect(await pane.locator('.badge').textContent()).toBe('Throttled');
  expect(Number.parseFloat(await pane.locator('.figure').first().textContent())).toBeLessThan(100);
  expect(await page.locator('canvas').count()).toBeGreaterThanOrEqual(10);
  expect(await page.locator('main').textContent()).not.toMatch(/promise/i);
  await inspectWidths('load');

  const headers = {
    'x-ms-documentdb-isquery': 'true',
    'content-type': 'application/query+json',
    'x-ms-documentdb-partitionkey': '["p"]',
  };
  const body = { query: `SELECT * FROM c WHERE c["${MARKUP}"] = 'hunter2'` };
  await expect
    .poll(() => client.ask('POST', DOCS, { body, headers }), { timeout: 30_000, interval: 300 })
    .toMatchObject({ status: 200 });
  await visit('operations', { order: 'shapes' });
  await see(`SELECT * FROM c WHERE c["${MARKUP}"] = ?`);
  await see('Add to the indexing policy');
  expect(await page.content()).not.toContain('hunter2');
  await inspectWidths('slow');
  await page.getByLabel('API').selectOption('mongo');
  await see('No slow operations');
});

test('a rule for requests is added, strikes and is removed, and the report shows the run', async () => {
  const client = new SqlClient(server.endpoint);
  onTestFinished(() => client.close());
  await visit('operations', { tab: 'faults' });
  await see('No rules');
  expect(await attempt('New rule', { 'Number of requests': '0' })).toContain('count must be');
  await managed('faults', 'POST', {
    kind: 'request',
    match: { container: MARKUP },
    effect: 'reset',
    count: 1,
  });
  await act('New rule', { Operation: ['patch'], Effect: ['delay'], Milliseconds: '50' });
  await act('New rule', { Container: ['shop/orders'], Operation: ['read'], Effect: ['timeout'] });
  await see('requests to shop/orders meet timeout');
  const headers = { 'x-ms-documentdb-partitionkey': JSON.stringify([MARKUP]) };
  const read = async () => (await client.ask('GET', `${DOCS}/x`, { headers })).status;
  expect([await read(), await read()]).toEqual([408, expect.toBeOneOf([404, 429])]);
  await see('1 of 1');
  await inspectWidths('request-faults');
  // The last rule goes first, so that no button moves.
  for (const { id } of (await managed('faults')).toReversed()) await click(`Remove ${id}`);
  await see('No rules');

  await visit('operations', { tab: 'report' });
  for (const text of [
    `SELECT * FROM c WHERE c["${MARKUP}"] = ?`,
    'includedPaths',
    `"${MARKUP}"`,
    'timeout read',
  ])
    await see(text);
  await inspectWidths('report');
  const command = ['dist/cli/launch.cjs', 'report', '--format', 'html', '--management', server.management];
  const { stdout } = await promisify(execFile)(process.execPath, command);
  const document = await openPage(browser, problems);
  await document.setContent(stdout);
  await screenshot(document, 'report-html');
  expect(await document.locator('h2').allTextContents()).toEqual(
    await page.locator('main h2').allTextContents(),
  );
  expect(await document.locator('code').allTextContents()).toContain(`"${MARKUP}"`);
  expect(await document.locator('img').count()).toBe(0);
  await document.close();
  await act('Reset');
  await see('No requests yet');
});

test('an alert rule is confined to a container, edited, and shown on every page', async () => {
  await visit('operations', { tab: 'alerts' });
  await act('New rule', { Name: MARKUP, Container: ['orrery-tour / seats'], Threshold: '0' });
  await page.getByRole('row', { name: 'OK ThrottledRequests > 0 in orrery-tour / seats' }).waitFor();
  const [rule] = (await managed('alerts')).rules;
  const further = { metric: 'TotalRequests', operator: 'GreaterThan', threshold: 1 };
  const path = `alerts/${encodeURIComponent(MARKUP)}`;
  await managed(path, 'PUT', { ...rule, severity: 1, conditions: [...rule.conditions, further] });
  await page.reload();
  await act(`Edit ${MARKUP}`, { Container: ['shop / orders'] });
  await see(`1 alert firing: ${MARKUP}`);
  expect(await managed(path)).toMatchObject({
    severity: 1,
    conditions: [{ dimensions: { DatabaseName: ['shop'], CollectionName: ['orders'] } }, further],
  });
  await inspectWidths('alerts');
  await visit('data');
  await see('3 of 3 online · 1 alert');
  await page.getByRole('link', { name: 'Show alerts' }).click();
  await act(`Edit ${MARKUP}`, { State: ['Disabled'] });
  await page.getByText('alert firing').waitFor({ state: 'detached' });
  await act('New rule', { Name: 'spare', Threshold: '1000000' });
  await act('Delete spare');
  expect((await managed('alerts')).rules).toHaveLength(1);
});

test('the events name failovers, region changes, splits and alerts', async () => {
  await managed('split', 'POST', { container: 'shop/orders' });
  await managed('regions/offline', 'POST', { region: 'West US' });
  await managed('regions/online', 'POST', { region: 'West US' });
  await visit('operations', { tab: 'events' });
  await see('shop/orders split range 0 into ranges 1, 2.');
  await see('Forced failover from West US to North Europe.');
  await see('West US is offline.');
  await see(`The alert ${MARKUP} fired.`);
  await inspectWidths('events');
});

test('roles are created, assigned, revoked and deleted', async () => {
  await visit('admin', { tab: 'roles' });
  expect(await attempt('New role', { Name: 'x', Actions: 'fly' })).toMatch(/no data action/);
  await act('New role', { Name: MARKUP, Actions: 'readMetadata, items/*' });
  await see(MARKUP);
  await act('Assign a role', { Principal: 'ada', Role: [MARKUP], Scope: ['shop / orders'] });
  expect((await provided('/sqlRoleAssignments')).value).toMatchObject([
    { properties: { principalId: 'ada', scope: expect.stringMatching(/\/dbs\/shop\/colls\/orders$/) } },
  ]);
  await see('In use');
  await inspectWidths('roles');
  await act('Revoke the role of ada');
  await act(`Delete ${MARKUP}`);
  expect((await provided('/sqlRoleDefinitions')).value).toHaveLength(2);
});

test('IP rules and network access change after a warning', async () => {
  await visit('admin', { tab: 'network' });
  await click('Add a rule');
  await see('The first rule locks out every other address.');
  await click('Cancel');
  expect(await attempt('Add a rule', { IPv4: MARKUP })).toContain(MARKUP);
  await act('Add a rule', { IPv4: '127.0.0.1, 10.0.0.0/8' });
  await act('Disable network access');
  await see('This machine only');
  await inspectWidths('network');
  await act('Remove 10.0.0.0/8');
  expect((await provided()).properties).toMatchObject({
    ipRules: [{ ipAddressOrRange: '127.0.0.1' }],
    publicNetworkAccess: 'Disabled',
  });
  await act('Enable network access');
  await act('Add a rule', { IPv4: '192.168.0.0/16' });
});

test('a geo-fence limits a new account, which is deleted only by its name', async () => {
  await visit('admin', { tab: 'fences' });
  await act('New geo-fence', { Name: 'europe', Allowed: 'EU, EFTA' });
  await see('It already has regions outside a fence');
  await inspectWidths('fences');
  await click('Accounts');
  await click('New account');
  expect(await page.locator('dialog option[value="East US"]').getAttribute('disabled')).not.toBeNull();
  await click('Cancel');
  await act('New account', { Name: 'tenant', Region: ['West Europe'] });
  await page.getByRole('row', { name: 'tenant Running West Europe Session' }).waitFor();
  expect(await attempt('New account', { Name: 'tenant' })).toBe('An account of this name exists.');
  await page.getByLabel('Account', { exact: true }).waitFor();
  await inspectWidths('accounts');
  await click('Open tenant');
  await see('1 of 1 online');
  await page.getByRole('link', { name: 'Operations' }).click();
  await see('No slow operations');
  await click('Audit log');
  await see('PUT …/databaseAccounts/tenant');
  await page.locator('.badge.good', { hasText: 'Succeeded' }).first().waitFor();
  await inspectWidths('audit');
  await visit('admin');
  expect(await attempt('Delete tenant', { name: 'other' })).toBe('Type tenant to delete it.');
  await act('Delete tenant', { name: 'tenant' });
  await page.getByRole('row', { name: 'tenant' }).waitFor({ state: 'detached' });
  await click('Geo-fences');
  await act('Delete europe');
  await see('No geo-fences');
});

test('the backups page gives a command that works, and lists its run', async () => {
  const cwd = mkdtempSync(`${tmpdir()}/orrery-console-`);
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  await visit('admin', { tab: 'backups' });
  await see('No recent backups');
  const [, ...argv] = (await page.locator('pre').textContent()).split('\n')[0].split(' ');
  const program = new URL('../../dist/cli/launch.cjs', import.meta.url).pathname;
  await promisify(execFile)(process.execPath, [program, ...argv.filter((one) => one !== '--continuous')], {
    cwd,
  });
  await page.reload();
  await page.getByRole('row', { name: 'primary key 127.0.0.1 Accepted' }).first().waitFor();
  await inspectWidths('backups');
});

test('the backups page lists a drop, and restores the container', async () => {
  const cwd = mkdtempSync(`${tmpdir()}/orrery-console-`);
  const client = new SqlClient(server.endpoint);
  await client.makeContainer('lost', 'orders');
  const link = '/dbs/lost/colls/orders';
  await client.create(`${link}/docs`, 'a');
  await visit('admin', { tab: 'backups' });
  await see('no backup is running');
  const program = new URL('../../dist/cli/launch.cjs', import.meta.url).pathname;
  const argv = [program, 'backup', '--to', cwd, '--continuous', '--management', server.management];
  const backup = spawn(process.execPath, argv, { stdio: 'ignore' });
  onTestFinished(async () => {
    client.close();
    await new Promise((resolve) => backup.on('exit', resolve).kill());
    rmSync(cwd, { recursive: true });
  });
  await page.getByText('no backup is running').waitFor({ state: 'detached' });
  expect((await client.ask('DELETE', link)).status).toBe(204);
  await click('Restore lost/orders');
  await inspect(page, 'restore-dialog');
  await fill({ Moment: 'yesterday' });
  expect(await submit()).toContain('at must be a time with a zone');
  await fill({ Moment: '', 'New name': 'found' });
  // The restore waits for this region to get the items, so its last phase stays on the page.
  await managed('faults', 'POST', { kind: 'isolate', region: 'Southeast Asia' });
  expect(await submit()).toBeUndefined();
  await page.getByRole('progressbar').waitFor();
  await inspect(page, 'restore-progress');
  await fetch(`${server.management}faults`, { method: 'DELETE' });
  await see('Items: 1, in lost/found');
  await inspectWidths('restores');
  expect((await client.read('/dbs/lost/colls/found/docs', 'a')).status).toBe(200);
});

test('25 regions have names on a map that zooms, a matrix, and one card for equal versions', async () => {
  const regions = REGION_NAMES.filter(
    (name, place) => place % 2 === 0 && !/China|Gov|DoD|Germany/.test(name),
  ).slice(0, 25);
  const many = await start({ regions, write: 'multi', latency: 'real', apis: 'sql', probeSeconds: 0 });
  onTestFinished(() => page.goto('about:blank').then(() => many.stop()));
  await openShop(many);
  for (const [place, { endpoint }] of many.regions.entries()) {
    const client = new SqlClient(endpoint);
    await create(client, `${place}`).finally(() => client.close());
  }
  await many.quiesce();
  await visit('map', {}, many);
  await see('25 of 25 online');
  const tags = page.locator('.world .tag');
  expect(await tags.allTextContents()).toEqual(regions.with(0, `${regions[0]} · decider`));
  const overlaps = () =>
    tags.evaluateAll((all) => {
      const boxes = all.map((tag) => tag.getBoundingClientRect());
      const meets = (a, b) =>
        a !== b && a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
      return boxes.filter((a) => boxes.some((b) => meets(a, b))).length;
    });
  await inspectWidths('many-map', () => expect.poll(overlaps).toBe(0));
  const european = regions.find((name) => /France|Germany|Europe/.test(name));
  await click(european);
  await click('Zoom in');
  await click('Zoom in');
  await expect.poll(() => tags.count()).toBeLessThan(20);
  const leftOf = async () => (await page.locator('.world .tag[aria-pressed=true]').boundingBox()).x;
  const [before, { x, y }] = [await leftOf(), await page.locator('.world').boundingBox()];
  await page.mouse.move(x + 20, y + 20);
  await page.mouse.down();
  await page.mouse.move(x + 120, y + 20);
  await page.mouse.up();
  await expect.poll(leftOf).toBeGreaterThan(before + 50);
  await screenshot(page, 'many-zoomed');
  await click('Show the whole world');
  await expect.poll(() => tags.count()).toBe(25);

  await visit(
    'data',
    { database: 'shop', container: 'orders', id: '0', key: '["p"]', view: 'regions' },
    many,
  );
  await page.getByRole('heading', { name: '25 regions' }).waitFor();
  await inspectWidths('many-versions');
  await visit('metrics', { minutes: 5 }, many);
  // A link has a cell only if it measured a write, and the arrow keys skip the others.
  const cells = page.locator('.matrix tr:has(td:has(button) ~ td button)').first().getByRole('button');
  await cells.first().click();
  await page.keyboard.press('ArrowRight');
  await see((await cells.nth(1).getAttribute('title')).split(':')[0]);
  expect(
    await page.locator('.matrix').getByRole('columnheader', { name: regions[24], exact: true }).count(),
  ).toBe(1);
  await inspectWidths('many-staleness');
});

test('the settings of a serverless container show no throughput', async () => {
  const serverless = await start({ serverless: true, apis: 'sql' });
  onTestFinished(() => page.goto('about:blank').then(() => serverless.stop()));
  await visit('data', {}, serverless);
  await click('New container');
  await fill({ Database: 'shop', Name: 'orders' });
  expect(await submit()).toBeUndefined();
  await see('No items yet');
  await click('Settings');
  await see('No throughput is provisioned in a serverless account.');
});
