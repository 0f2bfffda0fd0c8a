import { createHmac } from 'node:crypto';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { KEYS, openApiDeployment } from '../../../kit/api-deployment.ts';
import { tableClient } from '../../../kit/table-client.ts';

const { regions, endpoint } = await openApiDeployment('table');
const [a, b, c] = regions.names.map((name) => tableClient(endpoint(name)));
const entity = (rowKey, table = 'things') => `/${table}(PartitionKey='p',RowKey='${rowKey}')`;
const statusOf = async (client, ...request) => (await regions.until(client.send(...request))).status;
const rowKeys = async (client) => (await regions.until(client.query('things'))).map(({ RowKey }) => RowKey);

beforeAll(() => statusOf(a, 'POST', '/Tables', { TableName: 'things' }));
afterAll(async () => {
  await regions.close();
  expect(regions.failures).toEqual([]);
});

test("an entity's ttl counts once its table has a default time to live", async () => {
  const { resources } = endpoint('A').engine;
  const path = { database: 'TablesDB', container: 'things' };
  const writes = [
    ['PUT', 'short', { ttl: 20 }],
    ['PUT', 'long', { ttl: '20', 'ttl@odata.type': 'Edm.Int64' }],
    ['MERGE', 'merged', { ttl: 20 }],
    ['MERGE', 'merged', { x: 1 }],
    ['PUT', 'text', { ttl: 20 }],
    ['MERGE', 'text', { ttl: 'soon' }],
    ['PUT', 'replaced', { ttl: 20 }],
    ['PUT', 'replaced', {}],
    ['PUT', 'zero', { ttl: 0 }],
    ['PUT', 'concurrent', {}],
  ];
  for (const [method, rowKey, body] of writes)
    expect(await statusOf(a, method, entity(rowKey), body)).toBe(204);
  await regions.run(1_000);
  await regions.until(
    Promise.all([
      a.send('MERGE', entity('concurrent'), { ttl: 20 }),
      b.send('MERGE', entity('concurrent'), { x: 1 }),
    ]),
  );
  await regions.run(21_000);
  expect(await rowKeys(b)).toHaveLength(7);
  expect((await regions.until(b.send('GET', entity('short')))).text.match(/"ttl":[^,}]*/g)).toEqual([
    '"ttl":20',
  ]);
  await regions.until(resources.replaceContainer(path, { ...resources.readContainer(path), defaultTtl: -1 }));
  await regions.run(1_000);
  for (const client of [a, b]) expect(await rowKeys(client)).toEqual(['replaced', 'text', 'zero']);
});

test('the SAS of tables that differ only in case opens neither', async () => {
  const { regions, endpoint } = await openApiDeployment('table', { regions: ['A'] });
  onTestFinished(() => regions.close());
  const change = (...request) => regions.until(tableClient(endpoint('A')).send(...request));
  const se = new Date(endpoint('A').nowMs() + 3_600_000).toISOString();
  const signed = ['r', '', se, '/table/localhost/mixed', '', '', '', '2019-02-02', '', '', '', ''].join('\n');
  const sig = createHmac('sha256', Buffer.from(KEYS.primary, 'base64')).update(signed).digest('base64');
  const read = async (tn) => {
    const target = `/${tn}()?${new URLSearchParams({ sp: 'r', se, sv: '2019-02-02', tn, sig })}`;
    const request = { method: 'GET', target, headers: {}, body: Buffer.alloc(0), secure: false };
    return (await regions.until(endpoint('A').handle(request))).status;
  };
  await change('POST', '/Tables', { TableName: 'Mixed' });
  expect(await read('Mixed')).toBe(200);
  await change('POST', '/Tables', { TableName: 'MIXED' });
  expect([await read('Mixed'), await read('MIXED')]).toEqual([403, 403]);
  await change('DELETE', "/Tables('MIXED')");
  expect(await read('Mixed')).toBe(200);
});

test('a forwarded write that meets a change of role goes to the next write region', async () => {
  const execute = (kind, region) => regions.directory.execute({ kind, region, role: 'read' });
  await regions.until(execute('beginRoleChange', 'C'));
  await regions.until(execute('completeRoleChange', 'C'));
  await regions.run(1_000);
  const writing = c.send('POST', '/things', { PartitionKey: 'p', RowKey: 'crossing' });
  await regions.run(1);
  await regions.until(execute('beginRoleChange', 'A'));
  await regions.run(500);
  await regions.until(execute('completeRoleChange', 'A'));
  expect((await regions.until(writing)).status).toBe(201);
  expect(await rowKeys(b)).toContain('crossing');
});
