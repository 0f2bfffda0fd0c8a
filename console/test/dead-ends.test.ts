/** Places from which the user must find a way on. */
import { afterEach, expect, test } from 'vitest';
import { listenForAlerts } from '../../conformance/harness/webhook-listener.ts';
import { keyHeader, SqlClient } from '../../test/e2e/kit/sql-client.ts';
import { inspectBothWidths } from './browser.ts';
import { startEditing } from './editing.ts';

const REGIONS = ['West US', 'North Europe', 'West Europe'];
const {
  server,
  page,
  clients,
  visit,
  open,
  edit,
  save,
  click,
  see,
  type,
  textOf,
  fill,
  submit,
  confirm,
  act,
} = await startEditing({ regions: REGIONS, write: 'multi' });
const { database } = await clients.cosmos.databases.create({ id: 'shop' });
const SEATS = { database: 'orrery-tour', container: 'seats' };

const managed = async (path, method = 'GET', body?) =>
  (await fetch(server.management + path, { method, body: JSON.stringify(body) })).json();
const goTo = (name) => page.getByRole('link', { name, exact: true }).click();
afterEach(() => managed('faults', 'DELETE'));

test("the map's labels cover nothing, and its page asks for nothing that is missing", async () => {
  const failed = [];
  const listen = (response) => response.status() >= 400 && failed.push(response.url());
  page.on('response', listen);
  await visit({}, 'map');
  await see('3 of 3 online');
  await inspectBothWidths(page, 'map-healthy');
  await server.fault({ kind: 'cut', from: 'West US', to: 'North Europe' });
  await server.fault({ kind: 'delay', from: 'West Europe', to: 'North Europe', ms: 300 });
  await see('Delayed');
  await inspectBothWidths(page, 'map-faults');
  page.off('response', listen);
  expect(failed).toEqual([]);
});

test('the tour goes on after a change of priorities and with a home, and a merge outlives a new winner', async () => {
  await visit({}, 'map');
  for (const step of ['Tour', 'Create the seat']) await click(step);
  await see('The seat has replicated');
  await managed('homes', 'POST', { database: SEATS.database, region: 'West US' });
  await click('Split the network');
  await see('West Europe is on its own');
  await managed('faults', 'DELETE');
  await managed('account', 'PATCH', { regions: REGIONS.toReversed() });
  await page.reload();
  await see('West Europe is on its own');
  for (const step of ['Book on both sides', 'Heal the network', 'Edit a merge']) await click(step);
  await type('Merged item', '{"id": "seat-1A", "price": 255}');
  await goTo('Map');
  await page.goBack();
  expect(await textOf('Merged item')).toContain('255');
  const seats = clients.cosmos.database(SEATS.database).container(SEATS.container);
  await seats.items.upsert({ id: 'seat-1A', price: 999 });
  await see('The winner has changed');
  expect(await page.getByRole('button', { name: 'Save the merge' }).isDisabled()).toBe(true);
  await inspectBothWidths(page, 'merge-outdated');
  await click('Keep my text');
  await act('Save the merge');
  await expect.poll(async () => (await seats.item('seat-1A', 'seat-1A').read()).resource.price).toBe(255);
  await see('No open conflicts');
  for (const step of ['See the result', 'Connect an application']) await click(step);
  await see('Connection string');
});

test('an item whose id has a slash is edited and deleted, but no new one is made', async () => {
  const { container } = await database.containers.create({ id: 'ids', partitionKey: '/pk' });
  const stored = async () =>
    (await container.items.query('SELECT c.id, c.n FROM c ORDER BY c.id').fetchAll()).resources;
  const client = new SqlClient(server.endpoint);
  for (const id of ['a/b', '..'])
    await client.ask('POST', '/dbs/shop/colls/ids/docs', {
      headers: keyHeader('p'),
      body: { id, pk: 'p', n: 1 },
    });
  await client.close();
  await server.quiesce();
  const place = { database: 'shop', container: 'ids', region: 'West US' };
  await open(place, 'a/b');
  expect(await edit('"n": 1', '"n": 2')).toBeUndefined();
  await open(place, '..');
  await page.locator('.card').getByRole('button', { name: 'Delete', exact: true }).last().click();
  await confirm();
  await visit({ ...place, view: 'new' });
  await type('Item', '{"id": "c/d", "pk": "p"}');
  expect(await save()).toContain('Choose another id');
  await server.quiesce();
  expect(await stored()).toEqual([{ id: 'a/b', n: 2 }]);
});

test("the audit log has the console's deletion of a container, a filter, and few rows at a time", async () => {
  await database.containers.create({ id: 'old one', partitionKey: '/id' });
  await visit({ database: 'shop', container: 'old one', tab: 'settings' });
  await act('Delete container');
  for (let count = 0; count < 60; count++) await managed('faults', 'DELETE');
  await visit({ tab: 'audit' }, 'operations');
  await expect.poll(() => page.locator('tbody tr').count()).toBe(50);
  await click('Older entries');
  await expect.poll(() => page.locator('tbody tr').count()).toBeGreaterThan(60);
  await page.getByLabel('Filter').fill('delete old one');
  await click('Search');
  await expect
    .poll(() => page.locator('tbody summary').allTextContents())
    .toEqual([expect.stringMatching(/^DELETE \/sql\/.*\/dbs\/shop\/colls\/old one$/)]);
  await inspectBothWidths(page, 'audit-filter');
  await page.getByLabel('Outcome').selectOption('failed');
  await see('No entry matches');
});

test('a failing webhook shows its error, and a rule needs a name', async () => {
  const { url } = await listenForAlerts(Number.POSITIVE_INFINITY);
  await visit({ tab: 'alerts' }, 'operations');
  await click('New rule');
  await fill({ Name: '  ', Metric: ['TotalRequests'], Threshold: '0', Webhook: `${url}secret` });
  expect(await submit()).toContain('must not be blank');
  await fill({ Name: 'busy' });
  await click('Create');
  await see(/after \d+ attempts?: .*503/);
  expect(await page.locator('main').textContent()).not.toContain('secret');
  await inspectBothWidths(page, 'webhook-failing');
  await managed('alerts/busy', 'DELETE');
});

test('a role needs an action, and a name of its own', async () => {
  const { resourceId } = await managed('apis');
  const put = (id, roleName, dataActions) =>
    managed(`${resourceId.slice(1)}/sqlRoleDefinitions/${id}?api-version=2025-10-15`, 'PUT', {
      properties: { roleName, assignableScopes: ['/'], permissions: [{ dataActions }] },
    });
  const action = 'Microsoft.DocumentDB/databaseAccounts/readMetadata';
  expect((await put('a', 'Idle', [])).error.message).toContain('at least one data action');
  expect((await put('a', ' ', [action])).error.message).toContain('blank');
  for (const actions of [[action], [action, action]])
    expect((await put('a', 'Mine', actions)).name).toBe('a');
  await visit({ tab: 'roles' }, 'admin');
  await click('New role');
  for (const Name of ['mine ', 'Cosmos DB Built-in Data Reader']) {
    await fill({ Name });
    await click('Create');
    await see(`Another role has the name '${Name}'`);
  }
});

test('a dead region is removed by force', async () => {
  await server.killRegion('North Europe');
  await visit({}, 'map');
  await click('Remove North Europe');
  await see('North Europe is down');
  expect(await submit()).toContain('force its removal');
  await fill({ 'Writes that only': ['true'] });
  await inspectBothWidths(page, 'remove-forced');
  await click('Remove');
  await see('North Europe is removed. Lost:');
  const { resource } = await clients.cosmos.getDatabaseAccount();
  expect(resource.readableLocations.map(({ name }) => name).sort()).toEqual(['West Europe', 'West US']);
});
