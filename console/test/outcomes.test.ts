/** The page says what has happened, and what an action will do. The tests build on each other. */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { promisify } from 'node:util';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { SqlClient } from '../../test/e2e/kit/sql-client.ts';
import { inspectBothWidths } from './browser.ts';
import { startEditing } from './editing.ts';

const { server, page, clients, click, see, fill, submit, confirm, act, visit } = await startEditing({
  regions: ['West US', 'East US'],
  write: 'single',
  probeSeconds: 0,
  slowMs: 0,
});
const [west, east] = server.regions.map(({ endpoint }) => new SqlClient(endpoint));
afterAll(() => Promise.all([west.close(), east.close()]));

const ORDERS = { database: 'shop', container: 'orders' };
const DOCS = '/dbs/shop/colls/orders/docs';
const { database } = await clients.cosmos.databases.create({ id: 'shop' });
const { container } = await database.containers.create({
  id: 'orders',
  partitionKey: '/pk',
  conflictResolutionPolicy: { mode: 'Custom' },
  indexingPolicy: { excludedPaths: [{ path: '/"email"/?' }] },
});
const manage = async (path, body?) =>
  (await fetch(server.management + path, body && { method: 'POST', body: JSON.stringify(body) })).json();

async function createItems(client, count) {
  const headers = { 'x-ms-documentdb-partitionkey': '["p"]', 'x-ms-cosmos-allow-tentative-writes': 'true' };
  for (let n = 0; n < count; n++) {
    const body = { id: `o${n}`, pk: 'p', email: `${client === west ? 'west' : 'east'} ${n}` };
    expect((await client.ask('POST', DOCS, { headers, body })).status).toBe(201);
  }
}

test('index advice applies to a path in quotes, and says if it has nothing to change', async () => {
  await container.items.query("SELECT * FROM c WHERE c.email = 'a'").fetchAll();
  await visit({ tab: 'slow' }, 'operations');
  await act('Apply');
  expect(JSON.stringify((await container.read()).resource.indexingPolicy)).not.toContain('email');
  await click('Apply');
  expect(await submit()).toContain('already follows this advice');
});

test('an IP rule without an address is refused', async () => {
  await visit({ tab: 'network' }, 'admin');
  await click('Add a rule');
  await fill({ IPv4: ' , ' });
  expect(await submit()).toBe('The list needs at least one entry.');
});

test('a drop is called final until there is a backup, which both addresses of the account list', async () => {
  await visit({ ...ORDERS, tab: 'settings' });
  await click('Delete container');
  await see('This is final: the account has no backup');
  await inspectBothWidths(page, 'final-drop');
  const folder = mkdtempSync(`${tmpdir()}/orrery-console-`);
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const argv = ['dist/cli/launch.cjs', 'backup', '--to', folder, '--management', server.management];
  await promisify(execFile)(process.execPath, argv);
  await visit({ database: 'shop' });
  await click('Delete database');
  await see('The backup reaches up to');
  await page.goto(
    new URL(`${server.resourceId}/management/index.html#/admin?tab=backups`, server.management).href,
  );
  await page.getByRole('row', { name: 'Accepted' }).first().waitFor();
});

test('taking a region offline names its successor and the writes at risk', async () => {
  await server.quiesce();
  await server.fault({ kind: 'cut', from: 'West US', to: 'East US' });
  await createItems(west, 11);
  await visit({}, 'map');
  await act('Take offline: West US');
  await see('East US took over. At risk: 11 writes.');
  await inspectBothWidths(page, 'writes-at-risk');
  await createItems(east, 11);
  await fetch(`${server.management}faults`, { method: 'DELETE' });
  await manage('regions/online', { region: 'West US' });
  await server.quiesce();
});

test('the conflicts page goes back from an emptied last page, and names what leaves no entry', async () => {
  await visit({ ...ORDERS, region: 'East US' }, 'conflicts');
  await see('except an update that loses to a delete');
  await click('Next');
  await see('Page 2');
  await act('Keep the winner');
  await page.getByRole('button', { name: 'Keep the winner' }).nth(9).waitFor();
  expect(await page.getByText('No open conflicts').count()).toBe(0);
});

test('a region that is down is not said to have no conflicts', async () => {
  await server.killRegion('West US');
  await visit({ region: 'West US' }, 'conflicts');
  await see('Its conflicts cannot be read');
  expect(await page.getByText('No open conflicts').count()).toBe(0);
  await inspectBothWidths(page, 'conflicts-down');
  await server.quiesce();
});

test('a second write region is announced as a change of the write mode', async () => {
  await visit({}, 'map');
  const reader = (await manage('regions')).find(({ role }) => role === 'read').region;
  await click(`Change the role of ${reader}`);
  expect(await page.getByText('makes the account multi-write').count()).toBe(0);
  await fill({ Role: ['Read and write'] });
  await see('makes the account multi-write');
  await inspectBothWidths(page, 'second-writer');
  await confirm();
  await see('All regions write');
});
