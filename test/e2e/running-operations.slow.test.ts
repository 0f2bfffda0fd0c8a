import { afterAll, beforeAll, expect, test } from 'vitest';
import { ServerProcess } from './kit/server-process.ts';
import { keyHeader, SqlClient } from './kit/sql-client.ts';

const DOCS = '/dbs/d/colls/c/docs';
const range = (length) => Array.from({ length }, (_, n) => n);
let server: ServerProcess;
let client: SqlClient;
let management: string;

const DATABASES = { gremlin: 'd', mongo: 'm', cassandra: 'k', table: 'TablesDB' };
const say = (api, body) =>
  client.ask('POST', `/_statements/${api}`, {
    body: { database: DATABASES[api], container: 'things', ...body },
  });
const running = async () => (await (await fetch(`${management}running`)).json()).operations;
const cancel = async (id) => (await fetch(`${management}running/${id}`, { method: 'DELETE' })).status;

beforeAll(async () => {
  server = new ServerProcess([
    '--ephemeral',
    '--port=0',
    '--regions=One',
    '--workers=2',
    '--slow-ms=0',
    '--json',
  ]);
  const ready = JSON.parse(await server.firstLine());
  [client, management] = [new SqlClient(ready.endpoint), ready.management];
  await client.makeContainer('d', 'c');
  await client.ask('POST', DOCS, { headers: keyHeader('p'), body: { id: 'a', pk: 'p', n: range(500) } });
  const rowsOf = {
    gremlin: [],
    mongo: range(200).map((_id) => ({ _id })),
    cassandra: range(1000).map((n) => ({ n, v: 1 })),
    table: range(1000).map((n) => ({ PartitionKey: `${n}`, RowKey: 'r', v: 1 })),
  };
  for (const [api, rows] of Object.entries(rowsOf)) {
    for (const container of ['', 'things'])
      await say(api, { container, items: 'create', definition: { schema: 'n int PRIMARY KEY, v int' } });
    expect((await say(api, { items: 'write', rows: rows.map((row) => JSON.stringify(row)) })).status).toBe(
      200,
    );
  }
});

afterAll(() => Promise.all([client?.close(), server?.stop()]));

const sum = {
  $reduce: { input: { $range: ['$_id', 77_777] }, initialValue: 0, in: { $add: ['$$value', 1] } },
};

test.each([
  ['sql', 'SELECT VALUE COUNT(1) FROM c JOIN a IN c.n JOIN b IN c.n JOIN d IN c.n WHERE a + b + d = 777'],
  ['mongo', JSON.stringify([{ $group: { _id: sum } }])],
  ['gremlin', 'g.inject(777).repeat(identity()).until(is(0))'],
  ['cassandra', 'SELECT SUM(v) FROM things WHERE v < 777 ALLOW FILTERING'],
  ['table', 'v eq 777 or not (v lt 777)'],
])('a request of %s in a worker is listed without its values, and can be cancelled', async (api, text) => {
  const headers = {
    ...keyHeader('p'),
    'content-type': 'application/query+json',
    'x-ms-documentdb-isquery': 'true',
  };
  const send = () =>
    api === 'sql' ? client.ask('POST', DOCS, { headers, body: { query: text } }) : say(api, { text });
  const failures = [];
  // A request can end before it is cancelled, so the clients repeat theirs.
  let busyCount = 8;
  const clients = range(busyCount).map(async () => {
    while (failures.length === 0) {
      const { status, json } = await send();
      if (status !== 200) failures.push(json.message);
    }
    busyCount--;
  });
  const seen = [];
  while (busyCount > 0) {
    const operations = await running();
    seen.push(...operations);
    await Promise.all(operations.map(({ id }) => cancel(id)));
  }
  await Promise.all(clients);
  expect(failures[0]).toMatch(/cancelled|interrupted/);
  expect(seen[0]).toMatchObject({
    api,
    region: 'One',
    cancellable: true,
    shape: expect.stringContaining('?'),
  });
  expect(seen[0].shape).not.toContain('777');
  expect(await running()).toEqual([]);
  expect(await cancel(seen[0].id)).toBe(404);
  const { operations } = await (await fetch(`${management}slow`)).json();
  expect(operations.find((one) => one.api === api && one.failed)).toMatchObject({ cancelled: true });
});

test('a stored procedure is listed as not cancellable', async () => {
  const body = 'function () { for (let n = 0; n < 3e6; n++); }';
  await client.ask('POST', '/dbs/d/colls/c/sprocs', { body: { id: 'spin', body } });
  let seen: { id: string } | undefined;
  const calling = (async () => {
    while (seen === undefined)
      await client.ask('POST', '/dbs/d/colls/c/sprocs/spin', { headers: keyHeader('p'), body: [] });
  })();
  while (seen === undefined) [seen] = await running();
  await calling;
  expect(seen).toMatchObject({ operation: 'execute', shape: 'POST sprocs/spin', cancellable: false });
  expect(await running()).toEqual([]);
});

test('a CQL write is listed as not cancellable, and an attempt neither succeeds nor harms it', async () => {
  const updates = range(50).map((n) => `UPDATE things SET v = 2 WHERE n = ${n};`);
  let seen: { id: string } | undefined;
  const writers = range(8).map(async () => {
    while (seen === undefined)
      expect(
        (await say('cassandra', { text: `BEGIN UNLOGGED BATCH ${updates.join('')} APPLY BATCH` })).status,
      ).toBe(200);
  });
  while (seen === undefined) [seen] = await running();
  expect(seen).toMatchObject({ api: 'cassandra', cancellable: false });
  expect(await cancel(seen.id)).toBeGreaterThanOrEqual(400);
  await Promise.all(writers);
});
