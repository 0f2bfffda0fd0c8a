import { expect, test } from 'vitest';
import { typedClients } from '../../conformance/harness/typed-clients.ts';
import { inspectBothWidths } from './browser.ts';
import { startEditing } from './editing.ts';

const key = btoa('a key that only this test knows, long enough for any server......');
const { server, page, clients, visit, click, see, fill, act } = await startEditing({
  key,
  requireSignIn: false,
});
const form = page.getByRole('dialog', { name: 'Sign in to Orrery' });

const ask = (secret, path, method = 'GET', body?) =>
  fetch(`${server.management}${path.slice(1)}?api-version=2025-10-15`, {
    method,
    headers: { authorization: `Bearer ${secret}` },
    body: JSON.stringify(body),
  });
const asOwner = async (...request) => (await ask(key, ...request)).json();

async function signIn(secret) {
  await form.getByLabel('Key').fill(secret);
  await form.getByLabel('Key').press('Enter');
}

const { resourceId } = await asOwner('/apis');
const [shop, other] = ['shop', 'other'].map((name) => resourceId.replace(/[^/]+$/, name));
for (const id of [shop, other]) {
  const properties = { databaseAccountOfferType: 'Standard', locations: [{ locationName: 'East US' }] };
  await asOwner(id, 'PUT', { location: 'East US', properties });
}
async function keysOf(id) {
  await expect
    .poll(async () => (await asOwner(id)).properties.provisioningState, { timeout: 60_000 })
    .toBe('Succeeded');
  return asOwner(`${id}/listKeys`, 'POST');
}

test('a dialog keeps its input through a sign-in, and the user signs out and in', async () => {
  await visit({});
  await click('New container');
  await fill({ Database: 'kept', Name: 'things' });
  await click('Create');
  await form.getByRole('button', { name: 'Cancel' }).click();
  await see('need sign-in');
  expect(await page.getByLabel('Database (new').inputValue()).toBe('kept');
  await visit({});
  await click('New container');
  await fill({ Database: 'kept', Name: 'things' });
  await click('Create');
  await signIn(btoa('wrong'));
  await see('did not accept that key');
  await inspectBothWidths(page, 'sign-in-above');
  await signIn(key);
  await see('No items yet');
  expect((await clients.cosmos.database('kept').container('things').read()).statusCode).toBe(200);
  await inspectBothWidths(page, 'signed-in');
  await page.getByRole('link', { name: 'Map', exact: true }).click();
  await click('Sign out');
  await click('Sign in');
  await signIn(key);
  await see('Sign out');
});

test("a further account's key opens that account's data, and no other console", async () => {
  const { primaryMasterKey } = await keysOf(shop);
  await visit({}, 'map');
  await click('Sign in');
  await signIn(primaryMasterKey);
  await see("reaches only the account 'shop'");
  await page.goto(`${server.management}${shop.slice(1)}/management/index.html#/data`);
  await click('Sign in');
  await signIn(primaryMasterKey);
  await see('Sign out');
  await act('New container', { Database: 'own', Name: 'things' });
  await see('No items yet');
  const endpoint = (await asOwner(shop)).properties.documentEndpoint;
  const own = typedClients({ apis: server.apis, endpoint, key: primaryMasterKey });
  expect((await own.cosmos.database('own').container('things').read()).statusCode).toBe(200);
  await own.close();
  await page.getByRole('link', { name: 'Connect' }).click();
  await see('Connection string');
});

test('such a key changes no setting, lists no key, and reads nothing of other accounts', async () => {
  const [{ primaryMasterKey: secret }] = await Promise.all([keysOf(shop), keysOf(other)]);
  const subscription = shop.split('/resourceGroups/')[0];
  expect((await ask(secret, `${shop}/management/topology`)).status).toBe(200);
  for (const [path, method] of [
    ...['/topology', '/audit', '/metrics', '/sql/West US/dbs', resourceId, other].map((one) => [one]),
    ...[resourceId, other].map((id) => [`${id}/management/topology`]),
    [`${subscription}/providers/Microsoft.DocumentDB/databaseAccounts`],
    [`${subscription}/resources`],
    [`${shop}/readonlykeys`],
    [`${shop}/listKeys`, 'POST'],
    [`${shop}/management/faults`, 'DELETE'],
    [shop, 'DELETE'],
  ])
    expect((await ask(secret, path, method)).status, path).toBe(403);
});
