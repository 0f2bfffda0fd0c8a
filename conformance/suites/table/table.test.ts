import {
  AzureNamedKeyCredential,
  AzureSASCredential,
  generateAccountSas,
  generateTableSas,
  odata,
  TableClient,
  TableServiceClient,
} from '@azure/data-tables';
import { expect, test } from 'vitest';
import { connect, KEY, SDKS } from '../../harness/sdks.ts';
import { TestedServer } from '../../harness/tested-server.ts';
import { send } from '../../harness/wire.ts';

const server = TestedServer.shared('--regions', 'West US');
const OPTIONS = { allowInsecureConnection: true };
const CREDENTIAL = new AzureNamedKeyCredential('orrery', KEY);
const key = { partitionKey: 'p', rowKey: 'r' };

async function makeTable(name, connectionString = server.apis.table) {
  const table = TableClient.fromConnectionString(connectionString, name, OPTIONS);
  await table.createTable();
  return table;
}

async function all(iterable) {
  const found = [];
  for await (const one of iterable) found.push(one);
  return found;
}

const refusal = (work) =>
  work.then(
    () => 'accepted',
    (error) => `${error.statusCode} ${error.response.headers.get('x-ms-error-code') ?? error.code}`,
  );

test('tables are created, listed in pages and deleted', async () => {
  const service = TableServiceClient.fromConnectionString(server.apis.table, OPTIONS);
  expect(await all(service.listTables())).toEqual([]);
  for (const name of ['listC', 'listA', 'listB', 'listD', 'listA', 'other']) await service.createTable(name);
  for (const name of ['listD', 'listD']) await service.deleteTable(name);
  const pages = await all(
    service.listTables({ queryOptions: { filter: "TableName lt 'm'" } }).byPage({ maxPageSize: 2 }),
  );
  expect(pages.map((page) => page.map(({ name }) => name))).toEqual([['listA', 'listB'], ['listC']]);
  expect(await refusal(service.getProperties())).toBe('501 NotImplemented');
});

test.each([
  'my-table',
  'audit_log',
  'a',
  '2024Logs',
  "it's (new)",
  ' a+b & c.d',
  'Größe表',
  '5%',
  'n'.repeat(254),
])('a table can be named %s', async (name) => {
  const service = TableServiceClient.fromConnectionString(server.apis.table, OPTIONS);
  const names = async () => (await all(service.listTables())).map((one) => one.name);
  const table = await makeTable(name);
  await table.createEntity(key);
  await table.updateEntity({ ...key, n: 1 });
  await table.submitTransaction([
    ['create', { ...key, rowKey: 's' }],
    ['update', { ...key, m: 2 }],
  ]);
  expect(await table.getEntity('p', 'r')).toMatchObject({ n: 1, m: 2 });
  const sas = new AzureSASCredential(generateTableSas(name, CREDENTIAL, { permissions: { query: true } }));
  expect(await all(new TableClient(table.url, name, sas, OPTIONS).listEntities())).toHaveLength(2);
  expect(await names()).toContain(name);
  await table.deleteTable();
  expect(await names()).not.toContain(name);
});

test('a name that Azure refuses, or that reads as another address, makes no table', async () => {
  const service = TableServiceClient.fromConnectionString(server.apis.table, OPTIONS);
  const addresses = ['Tables', '$batch', 'other()', "Tables('other')", "other(RowKey='r')"];
  for (const name of ['a/b', 'a\\b', 'a#', 'a?', 'a ', 'n'.repeat(255), ...addresses])
    expect(await refusal(service.createTable(name)), name).toBe('400 InvalidResourceName');
});

test('every Edm type, odd keys and reserved names round-trip, and SQL reads them', async () => {
  const table = await makeTable('types');
  const entity = {
    partitionKey: "O'Neil + 100% (é), 😀",
    rowKey: '',
    id: 'mine',
    ttl: 'soon',
    int: -7,
    double: 1.5,
    millis: 1_700_000_000_000,
    flag: false,
    long: 2n ** 63n - 1n,
    when: new Date('2020-02-29T12:00:00.123Z'),
    bytes: Buffer.from([0, 255]),
    guid: { type: 'Guid', value: 'c9da6455-213d-42c9-9a79-3e9149a57833' },
  };
  const { etag } = await table.createEntity(entity);
  expect(await table.getEntity(entity.partitionKey, '')).toMatchObject({ ...entity, etag });
  const container = connect(SDKS[0].sdk, { endpoint: server.endpoint })
    .database('TablesDB')
    .container('types');
  const { resources } = await container.items.query('SELECT VALUE c.int["$v"] FROM c').fetchAll();
  expect(resources).toEqual([-7]);
});

// With `localhost` the client tunnels a merge through POST.
test.each(['127.0.0.1', 'localhost'])('updates and ETags through %s', async (host) => {
  const table = await makeTable('updates', server.apis.table.replace('127.0.0.1', host));
  expect(await refusal(table.updateEntity(key))).toBe('404 ResourceNotFound');
  const { etag } = await table.upsertEntity({ ...key, a: 1 });
  expect(await refusal(table.createEntity(key))).toBe('409 EntityAlreadyExists');
  const racers = [1, 2, 3].map(() => refusal(table.updateEntity({ ...key, b: 2 }, 'Merge', { etag })));
  const stale = '412 UpdateConditionNotSatisfied';
  expect((await Promise.all(racers)).sort()).toEqual([stale, stale, 'accepted']);
  const { a, ...rest } = await table.getEntity('p', 'r');
  expect([a, rest.b]).toEqual([1, 2]);
  await table.updateEntity(rest, 'Replace', { etag: rest.etag });
  expect(await table.getEntity('p', 'r')).not.toHaveProperty('a');
  expect(await refusal(table.deleteEntity('p', 'r', { etag }))).toBe(stale);
  await table.deleteEntity('p', 'r');
  expect(await refusal(table.getEntity('p', 'r'))).toBe('404 ResourceNotFound');
});

test('queries filter, select and page in key order, also as statements', async () => {
  const table = await makeTable('queries');
  for (const partitionKey of ['b', 'a']) {
    const entities = Array.from({ length: 100 }, (_, n) => ({ partitionKey, rowKey: `${100 + n}`, n }));
    await table.submitTransaction(entities.map((entity) => ['create', entity]));
  }
  const queryOptions = {
    filter: odata`n ge ${97} and Timestamp gt ${new Date(0)}`,
    select: ['partitionKey', 'n'],
  };
  const pages = await all(table.listEntities({ queryOptions }).byPage({ maxPageSize: 2 }));
  expect(pages.map((page) => page.map((one) => one.partitionKey + one.n).join())).toEqual([
    'a97,a98',
    'a99,b97',
    'b98,b99',
  ]);
  expect(pages[0][0]).not.toHaveProperty('rowKey');
  const run = async (statement) => {
    const body = JSON.stringify({ container: 'queries', ...statement });
    return (
      await send(server.endpoint, {
        method: 'POST',
        target: '/_statements/table',
        resourceType: '_statements',
        resourceLink: '',
        body,
      })
    ).json;
  };
  const { continuation } = await run({ text: 'n le 50' });
  expect((await run({ text: 'n le 50', continuation })).rows).toMatchObject([{ n: 49 }, { n: 50 }]);
  expect(await run({ text: 'n = 1' })).toMatchObject({ code: 'BadRequest', position: 2 });
});

test('a transaction is atomic, and names the operation that failed', async () => {
  const table = await makeTable('batches');
  const row = (rowKey, more = {}) => ({ partitionKey: 'p é', rowKey, ...more });
  const made = await table.submitTransaction([
    ['create', row('a', { x: 'é' })],
    ['upsert', row('b')],
  ]);
  expect(made.getResponseForEntity('a').etag).toBe((await table.getEntity('p é', 'a')).etag);
  await expect(
    table.submitTransaction([
      ['delete', row('a')],
      ['create', row('b')],
    ]),
  ).rejects.toMatchObject({
    statusCode: 409,
    code: 'EntityAlreadyExists',
    message: expect.stringMatching(/^1:/),
  });
  expect(
    await refusal(
      table.submitTransaction([
        ['upsert', row('c')],
        ['upsert', row('c')],
      ]),
    ),
  ).toBe('400 InvalidDuplicateRow');
  const tooMany = Array.from({ length: 101 }, (_, n) => ['create', row(`${n}`)]);
  expect(await refusal(table.submitTransaction(tooMany))).toBe('400 InvalidInput');
  await table.submitTransaction([
    ['update', row('a', { y: 2 }), 'Merge'],
    ['delete', row('b')],
  ]);
  expect(await all(table.listEntities())).toMatchObject([row('a', { x: 'é', y: 2 })]);
});

test('a shared access signature grants what it names and no more', async () => {
  const table = await makeTable('Shared');
  for (const [partitionKey, rowKey] of ['a1', 'a2', 'b1', 'c1'])
    await table.createEntity({ partitionKey, rowKey });
  const using = (sas, name = 'Shared') =>
    new TableClient(table.url, name, new AzureSASCredential(sas), OPTIONS);
  const sign = (options) => generateTableSas('Shared', CREDENTIAL, options);
  const sas = sign({
    permissions: { query: true, add: true },
    startPartitionKey: 'a',
    startRowKey: '2',
    endPartitionKey: 'b',
  });
  const inside = { partitionKey: 'b', rowKey: '2' };
  await using(sas).createEntity(inside);
  expect((await all(using(sas).listEntities())).map((one) => one.partitionKey + one.rowKey)).toEqual([
    'a2',
    'b1',
    'b2',
  ]);
  expect(await refusal(using(sas).getEntity('a', '1'))).toBe('403 AuthorizationFailure');
  expect(await refusal(using(sas).submitTransaction([['create', key]]))).toBe('403 AuthorizationFailure');
  expect(await refusal(using(sas, 'other').getEntity('b', '1'))).toBe('403 AuthorizationFailure');
  expect(await refusal(using(sas).upsertEntity(inside))).toBe('403 AuthorizationPermissionMismatch');
  const read = (token) => refusal(using(token).getEntity('b', '1'));
  expect(await read(sas.replace('sp=ra', 'sp=raud'))).toBe('403 AuthenticationFailed');
  expect(await read(sign({ expiresOn: new Date(1000) }))).toBe('403 AuthenticationFailed');
  expect(await read(sign({ protocol: 'https' }))).toBe('403 AuthorizationProtocolMismatch');
  expect(await read(generateAccountSas(CREDENTIAL))).toBe('accepted');
  expect(await read(generateAccountSas(CREDENTIAL, { resourceTypes: 's' }))).toBe(
    '403 AuthorizationResourceTypeMismatch',
  );
  const stranger = new TableClient(
    table.url,
    'Shared',
    new AzureNamedKeyCredential('orrery', 'AAAA'),
    OPTIONS,
  );
  expect(await refusal(stranger.getEntity('b', '1'))).toBe('403 AuthenticationFailed');
});
