import { readFileSync } from 'node:fs';
import { TableClient, TableServiceClient } from '@azure/data-tables';
import { beforeAll, expect, test } from 'vitest';
import { managementClient } from '../../harness/provider.ts';
import { KEY } from '../../harness/sdks.ts';
import { TestedServer } from '../../harness/tested-server.ts';

const ORIGIN = 'http://app.example';
const ACCOUNT = ['orrery', 'orrery'] as const;
const server = TestedServer.during({ flags: ['--regions', 'West US', '--cors', ORIGIN] });
const ONE = { partitionKey: 'p', rowKey: 'r' };
const endpoint = () => /TableEndpoint=([^;]+?)\/?(;|$)/.exec(server.apis.table)[1];
const keyed = (name) =>
  TableClient.fromConnectionString(server.apis.table, name, { allowInsecureConnection: true });
const statusOf = (work) =>
  work.then(
    () => 'allowed',
    (error) => error.statusCode,
  );

/** The client sends tokens over HTTPS only. */
function clientsWith(token) {
  const url = endpoint().replace('http:', 'https:');
  const credential = { getToken: async () => ({ token, expiresOnTimestamp: Date.now() + 3_600_000 }) };
  const options = { tlsOptions: { ca: readFileSync(server.process.certificate) } };
  return {
    service: new TableServiceClient(url, credential, options),
    table: (name) => new TableClient(url, name, credential, options),
  };
}

async function signIn(principalId, role?, scope = '') {
  if (role !== undefined)
    await managementClient(server.process).sqlResources.beginCreateUpdateSqlRoleAssignmentAndWait(
      ...ACCOUNT,
      principalId,
      {
        roleDefinitionId: `00000000-0000-0000-0000-00000000000${role === 'reader' ? 1 : 2}`,
        principalId,
        scope: server.process.resourceId + scope,
      },
    );
  const form = { grant_type: 'client_credentials', client_id: principalId, scope: endpoint() };
  const request = { method: 'POST', body: new URLSearchParams(form) };
  const granted = await (await fetch(`${server.management}/adfs/oauth2/token`, request)).json();
  return clientsWith(granted.access_token);
}

beforeAll(async () => {
  for (const name of ['mine', 'other']) {
    await keyed(name).createTable();
    await keyed(name).createEntity(ONE);
  }
});

test('a contributor writes the entities of its table, and nothing else', async () => {
  const { service, table } = await signIn('writer', 'contributor', '/dbs/TablesDB/colls/mine');
  await table('mine').submitTransaction([['upsert', { ...ONE, v: 1 }]]);
  expect(await table('mine').getEntity('p', 'r')).toMatchObject({ v: 1 });
  const refused = [
    table('other').getEntity('p', 'r'),
    table('other').upsertEntity(ONE),
    table('other').submitTransaction([['delete', ONE]]),
    service.listTables().next(),
    service.createTable('third'),
    service.deleteTable('mine'),
  ];
  expect(await Promise.all(refused.map(statusOf))).toEqual(refused.map(() => 403));
});

test('a reader of the account lists and queries, but does not write', async () => {
  const { service, table } = await signIn('auditor', 'reader');
  expect((await service.listTables().next()).value.name).toBe('mine');
  expect((await table('other').listEntities().next()).value).toMatchObject(ONE);
  expect(await statusOf(table('other').deleteEntity('p', 'r'))).toBe(403);
});

test("a role of the Table API opens tables, whatever the case of the principal's GUID", async () => {
  const principalId = 'C9DA6455-213D-42C9-9A79-3E9149A57833';
  const { resourceId } = server.process;
  const properties = {
    roleDefinitionId: `${resourceId}/tableRoleDefinitions/00000000-0000-0000-0000-000000000001`,
    principalId,
    scope: `${resourceId}/dbs/TablesDB/colls/mine`,
  };
  const url = `${server.management}${resourceId}/tableRoleAssignments/a?api-version=2025-05-01-preview`;
  const headers = { authorization: `Bearer ${KEY}`, 'content-type': 'application/json' };
  expect((await fetch(url, { method: 'PUT', headers, body: JSON.stringify({ properties }) })).status).toBe(
    200,
  );
  const { table } = await signIn(principalId.toLowerCase());
  expect(await table('mine').getEntity('p', 'r')).toMatchObject(ONE);
  const refused = [table('mine').upsertEntity(ONE), table('other').getEntity('p', 'r')];
  expect(await Promise.all(refused.map(statusOf))).toEqual([403, 403]);
  // Other names are case-sensitive.
  await signIn('Ada', 'reader');
  expect(await statusOf((await signIn('ada')).table('mine').getEntity('p', 'r'))).toBe(403);
});

test('a token needs to be valid, and to have a role', async () => {
  expect(await statusOf(clientsWith('forged').table('mine').getEntity('p', 'r'))).toBe(401);
  expect(await statusOf((await signIn('stranger')).table('mine').getEntity('p', 'r'))).toBe(403);
});

test('a page of a listed origin passes the preflight and reads the headers, also of an error', async () => {
  const ask = (method, origin) =>
    fetch(`${endpoint()}/mine`, {
      method,
      headers: { origin, 'access-control-request-headers': 'x-ms-date' },
    });
  const preflight = await ask('OPTIONS', ORIGIN);
  expect(preflight.status).toBe(200);
  expect(Object.fromEntries(preflight.headers)).toMatchObject({
    'access-control-allow-origin': ORIGIN,
    'access-control-allow-headers': 'x-ms-date',
    'access-control-allow-methods': expect.stringContaining('MERGE'),
  });
  const unsigned = await ask('GET', ORIGIN);
  expect(unsigned.status).toBe(403);
  expect(unsigned.headers.get('access-control-expose-headers')).toContain('x-ms-request-id');
  const foreign = await ask('OPTIONS', 'http://other.example');
  expect([foreign.status, foreign.headers.has('access-control-allow-origin')]).toEqual([403, false]);
});

test('disableLocalAuth refuses keys, and leaves tokens', async () => {
  const { table } = await signIn('keyless', 'reader');
  await managementClient(server.process).databaseAccounts.beginUpdateAndWait(...ACCOUNT, {
    disableLocalAuth: true,
  });
  await expect(keyed('mine').getEntity('p', 'r')).rejects.toThrow('Local authorization is disabled');
  expect(await table('mine').getEntity('p', 'r')).toMatchObject(ONE);
});
