import { afterAll, describe, expect, test } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { changeset, tableClient } from '../../../kit/table-client.ts';

const entity = (rowKey) => `/things(PartitionKey='p',RowKey='${rowKey}')`;
const keyOf = (RowKey) => ({ PartitionKey: 'p', RowKey });

describe.each(['Session', 'Strong'])('writes through a read region at %s', async (level) => {
  const { regions, endpoint, crash } = await openApiDeployment('table', {
    multipleWriteRegions: false,
    consistency: { level, stalenessOperations: 100_000, stalenessSeconds: 300 },
    link: { jitterMs: 15 },
  });
  const [a, b, c] = regions.names.map((name) => tableClient(endpoint(name)));
  const send = (client, ...request) => regions.until(client.send(...request));
  const statusOf = async (client, ...request) => (await send(client, ...request)).status;
  afterAll(async () => {
    await regions.close();
    expect(regions.failures).toEqual([]);
  });

  test('each is checked in the write region, and can be read at once in both', async () => {
    expect(await statusOf(b, 'POST', '/Tables', { TableName: 'things' })).toBe(201);
    const created = await send(b, 'POST', '/things', { ...keyOf('r'), x: 1 });
    expect(created).toMatchObject({ status: 201, json: { x: 1 } });
    for (const client of [b, a])
      expect((await send(client, 'GET', entity('r'))).header('ETag')).toBe(created.header('ETag'));
    expect(await statusOf(c, 'POST', '/things', keyOf('r'))).toBe(409);
    const unchanged = { 'if-match': created.header('ETag') };
    expect(await statusOf(c, 'MERGE', entity('r'), { y: 2 }, unchanged)).toBe(204);
    expect((await send(c, 'GET', entity('r'))).json).toMatchObject({ x: 1, y: 2 });
    expect(await statusOf(b, 'PUT', entity('r'), {}, unchanged)).toBe(412);
    expect(await statusOf(b, 'DELETE', entity('r'), '', { 'if-match': '*' })).toBe(204);
    expect(await statusOf(b, 'GET', entity('r'))).toBe(404);
    expect(await statusOf(c, 'DELETE', entity('r'), '', { 'if-match': '*' })).toBe(404);
    expect(await statusOf(b, 'POST', '/missing', keyOf('r'))).toBe(404);
  });

  test('a transaction is atomic', async () => {
    const insert = async (...keys) =>
      (await regions.until(b.batch(changeset(keys.map((key) => ['POST', '/things', keyOf(key)]))))).text;
    expect((await insert('t1', 't2')).match(/201 Created/g)).toHaveLength(2);
    expect(await insert('t3', 't2')).toContain('1:The specified entity already exists');
    expect((await regions.until(a.query('things'))).map(({ RowKey }) => RowKey)).toEqual(['t1', 't2']);
  });

  test('concurrent merges from all regions are all kept', async () => {
    const names = Array.from({ length: 12 }, (_, n) => `m${n}`);
    const merges = names.map((name, n) => [a, b, c][n % 3].send('MERGE', entity('hot'), { [name]: n }));
    for (const { status } of await regions.until(Promise.all(merges))) expect(status).toBe(204);
    expect(Object.keys((await send(a, 'GET', entity('hot'))).json)).toEqual(expect.arrayContaining(names));
  });

  test('other callers of the engine are still refused', async () => {
    const target = { path: { database: 'TablesDB', container: 'things' }, partitionKey: ['p'], id: 'hot' };
    const write = regions.items('B').modify(target, () => ({ kind: 'delete' }));
    expect(await regions.refusal(write)).toBe('WriteForbidden');
  });

  test('without the write region, a write fails in time with a status that clients retry', async () => {
    regions.cut('A', 'B');
    expect(await statusOf(b, 'PUT', entity('cut'), {})).toBe(408);
    regions.heal();
    await regions.run(15_000);
    expect(await statusOf(b, 'PUT', entity('cut'), {})).toBe(204);
    expect(await statusOf(b, 'DELETE', "/Tables('things')")).toBe(204);
    expect(await statusOf(b, 'POST', '/Tables', { TableName: 'things' })).toBe(201);
    crash('A');
    await regions.run(1000);
    expect([408, 503]).toContain(await statusOf(b, 'PUT', entity('down'), {}));
  });
});
