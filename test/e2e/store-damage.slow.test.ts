import { join } from 'node:path';
import { expect, test } from 'vitest';
import { flipInStore } from '../kit/bit-flips.ts';
import { ownServers } from './kit/own-servers.ts';
import { ServerProcess } from './kit/server-process.ts';
import { keyHeader, SqlClient } from './kit/sql-client.ts';

const DOCS = '/dbs/d/colls/c/docs';
const ID = 'mQzXwVjKpL';
const BALANCE = 7391846205;
const own = ownServers();
const storeDirectory = () => join(own.data, 'regions', 'One', 'store');

async function start() {
  const { server, ready } = await ServerProcess.start('--data', own.data, '--regions', 'One');
  const client = new SqlClient(ready.endpoint);
  own.running.push(server);
  own.clients.push(client);
  return { server, client };
}

/** A server that has the item in a run file and in no cache. */
async function startWithStoredItem() {
  const { server, client } = await start();
  await client.makeContainer('d', 'c');
  // Each item fills a block, so that a start does not read the middle one.
  const filler = '.'.repeat(9000);
  for (const id of ['a', 'b', ID, 'y', 'z'])
    await client.create(DOCS, id, { balance: id === ID ? BALANCE : 0, filler });
  await server.stop();
  return start();
}

function increment(client: SqlClient) {
  const body = { operations: [{ op: 'incr', path: '/balance', value: 1 }] };
  return client.ask('PATCH', `${DOCS}/${ID}`, { headers: keyHeader(ID), body });
}

test.each([
  ['value', String(BALANCE)],
  ['key', ID],
])("a bit flipped in an item's %s while the server is down is neither read nor patched", async (_, text) => {
  await (await startWithStoredItem()).server.stop();
  flipInStore(storeDirectory(), text);
  const { server, client } = await start();
  await expect.poll(async () => (await client.read(DOCS, ID)).status, { timeout: 30_000 }).not.toBe(503);
  expect((await client.read(DOCS, ID)).json.balance).toBe(BALANCE);
  expect((await increment(client)).json.balance).toBe(BALANCE + 1);
  expect(server.stderr).toContain('does not match its checksum');
});

test.each([
  ['read', BALANCE, (client: SqlClient) => client.read(DOCS, ID)],
  ['patch', BALANCE + 1, increment],
  ['list', BALANCE, (client: SqlClient) => client.ask('GET', DOCS)],
])('a %s that meets a bit flipped while the server runs gets no wrong value', async (_, balance, ask) => {
  const { server, client } = await startWithStoredItem();
  flipInStore(storeDirectory(), String(BALANCE));
  // A request that finds the damage gets 503. If the start's scrub finds it first, the request is served.
  const first = await ask(client);
  expect([200, 503]).toContain(first.status);
  await expect.poll(async () => (await client.read(DOCS, ID)).status, { timeout: 30_000 }).not.toBe(503);
  const { json } = first.status === 200 ? first : await ask(client);
  expect(json.Documents ?? [json]).toContainEqual(expect.objectContaining({ id: ID, balance }));
  expect(server.stderr).toContain('does not match its checksum');
});

test('the scrubber finds damage at the start, and only its container is rebuilt', async () => {
  const first = await startWithStoredItem();
  await first.client.makeContainer('e', 'logins');
  await first.client.create('/dbs/e/colls/logins/docs', 'me');
  await first.server.stop();
  flipInStore(storeDirectory(), String(BALANCE));
  const { server, client } = await start();
  while (!server.stderr.includes('Rebuilding range 0 of d/c'))
    expect((await client.read('/dbs/e/colls/logins/docs', 'me')).status).toBe(200);
  expect((await client.read(DOCS, ID)).json.balance).toBe(BALANCE);
  expect(server.stderr).not.toContain('e/logins');
});
