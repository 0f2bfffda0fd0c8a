import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import { type Exchange, ORDERS, REGIONS, send, unpack } from '../fixtures/recorded-data.ts';
import { ownServers } from './kit/own-servers.ts';
import { manage, type Ready, ServerProcess } from './kit/server-process.ts';
import { keyHeader, SqlClient } from './kit/sql-client.ts';

const fixture = (commit: string) => new URL(`../fixtures/${commit}-data.json.br`, import.meta.url);
const own = ownServers();

async function startAndReplay(exchanges: Exchange[]) {
  const { server, ready } = await ServerProcess.start('--data', own.data, ...REGIONS);
  const clients = ready.regions.map(({ endpoint }) => new SqlClient(endpoint));
  own.running.push(server);
  own.clients.push(...clients);
  for (const { region, request, response } of exchanges) {
    const actual = await send(clients[region] as SqlClient, request);
    expect(actual, `region ${region}: ${JSON.stringify(request)}`).toMatchObject(response as object);
  }
  return { server, ready, clients };
}

test('a data directory of 3a69bcc opens whole, honours its tokens and takes writes', async () => {
  const exchanges = unpack(fixture('3a69bcc'), own.data);
  expect(exchanges).toHaveLength(54);
  await (await startAndReplay(exchanges)).server.stop();

  const { server, ready, clients } = await startAndReplay(exchanges);
  expect(server.stderr, 'only the first start rebuilds').not.toContain('from the log');
  await expectWritable(ready, clients);
});

test('a trimmed data directory of b00cc59f opens whole, from a store and from checkpoints alone', async () => {
  const exchanges = unpack(fixture('b00cc59f'), own.data);
  expect(exchanges).toHaveLength(54);
  expect(readFileSync(`${own.data}/format`, 'utf8')).toBe('2\n');
  const [, second] = readdirSync(`${own.data}/regions`);
  rmSync(`${own.data}/regions/${second}/store`, { recursive: true });

  const { ready, clients } = await startAndReplay(exchanges);
  const rows = (await manage(ready, 'GET', '/replication')).json as unknown as { trimmed: number }[];
  expect(rows.map(({ trimmed }) => trimmed > 0)).toEqual(Array(8).fill(true));
  await expectWritable(ready, clients);
});

test('a data directory of 9552ff84 with moved ranges opens whole, with and without stores', async () => {
  const exchanges = unpack(fixture('9552ff84'), own.data);
  expect(exchanges).toHaveLength(54);
  expect(readFileSync(`${own.data}/format`, 'utf8')).toBe('3\n');
  for (const store of ['store', 'shards/1/store'])
    rmSync(`${own.data}/regions/Two/${store}`, { recursive: true });

  const { ready, clients } = await startAndReplay(exchanges);
  expect((await manage(ready, 'GET', '/shards')).json).toMatchObject([
    { ranges: { 'shop/orders': ['1'], 'shop/users': ['0'] } },
    { ranges: { 'shop/orders': ['2'], 'office/notes': ['0'] } },
  ]);
  await expectWritable(ready, clients);
});

async function expectWritable(ready: Ready, clients: SqlClient[]) {
  const item = `${ORDERS}/docs/o0`;
  const headers = keyHeader('p0');
  const body = { operations: [{ op: 'incr', path: '/total', value: 1 }] };
  for (const client of clients) {
    expect((await client.ask('PATCH', item, { headers, body })).status).toBe(200);
    expect((await manage(ready, 'POST', '/faults/quiesce', {})).json.equal).toBe(true);
  }
  for (const client of clients) expect((await client.ask('GET', item, { headers })).json.total).toBe(2);
}
