/** An export or a copy that exits with 0 has whole transactions, whatever commits while it runs. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { TableClient } from '@azure/data-tables';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { CREATE_KEYSPACE, cassandraClients } from '../harness/cassandra.ts';
import { FaultClient } from '../harness/fault-client.ts';
import { mongoClients } from '../harness/mongo.ts';
import { connect, KEY, SDKS } from '../harness/sdks.ts';
import { makeDataFolder, runCommand, ServerProcess } from '../harness/server-process.ts';

const openMongo = mongoClients();
const openCassandra = cassandraClients();
const COUNT = 1200;
const PART = /may have only a part of a transaction/;
const numbers = Array.from({ length: COUNT }, (_, n) => n);
const idOf = (n) => String(n).padStart(5, '0');
const [FIRST, SECOND, LAST, NEW] = [0, 1, COUNT - 1, COUNT].map(idOf);
const inHundreds = (items) =>
  Array.from({ length: COUNT / 100 }, (_, n) => items.slice(n * 100, n * 100 + 100));

async function exported(name, endpoint) {
  const file = `${await makeDataFolder()}/items.json`;
  const run = await runCommand(['export', name, `--endpoint=${endpoint}`, `--to=${file}`]);
  expect(run.stdout, run.stderr).toContain('exported');
  return { ...run, balances: JSON.parse(readFileSync(file, 'utf8')).map(({ balance }) => balance) };
}

/** A proxy that runs `between` before it passes on the second request for a page of items. */
async function pausing(server, between) {
  const { port } = new URL(server.endpoint);
  let pages = 0;
  const proxy = createServer(async (incoming, outgoing) => {
    const { method, url: path, headers } = incoming;
    const body = await buffer(incoming);
    const isPage = (method === 'GET' && path.endsWith('/docs')) || body.includes('"items":"read"');
    if (isPage && ++pages === 2) await between();
    const [answer] = await once(
      request({ host: '127.0.0.1', port, method, path, headers }).end(body),
      'response',
    );
    outgoing.writeHead(answer.statusCode, answer.headers).end(await buffer(answer));
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    proxy.close().closeAllConnections();
    expect(pages).toBeGreaterThan(1);
  });
  return `http://127.0.0.1:${proxy.address().port}/`;
}

/** Each fills a container with balances of 100, and returns its name and a transaction that keeps the sum. */
const APIS = {
  async nosql(server, id) {
    const { database } = await connect(SDKS[0].sdk, server).databases.createIfNotExists({ id: 'bank' });
    const { container } = await database.containers.create({ id, partitionKey: '/pk' });
    const put = (key, balance) => ({ operationType: 'Upsert', resourceBody: { id: key, pk: 'p', balance } });
    for (const some of inHundreds(numbers.map((n) => put(idOf(n), 100))))
      await container.items.batch(some, 'p');
    const transfer = [put(FIRST, 83), put(LAST, 117)];
    const move = [{ operationType: 'Delete', id: SECOND }, put(NEW, 100)];
    const commit = (steps) => container.items.batch(steps, 'p');
    return {
      name: `bank/${id}`,
      transact: () => commit([...transfer, ...move]),
      transfer: () => commit(transfer),
      move: () => commit(move),
    };
  },
  async mongo(server, id) {
    const client = await openMongo(server.apis.mongo);
    const command = {
      customAction: 'CreateCollection',
      collection: id,
      shardKey: '_id',
      offerThroughput: 20_000,
    };
    await client.db('m').command(command);
    const accounts = client.db('m').collection(id);
    await accounts.insertMany(numbers.map((n) => ({ _id: idOf(n), balance: 100 })));
    const transact = () =>
      client.withSession((session) =>
        session.withTransaction(async () => {
          await accounts.updateMany({ _id: { $ne: LAST } }, { $inc: { balance: -1 } }, { session });
          await accounts.updateOne({ _id: LAST }, { $inc: { balance: COUNT - 1 } }, { session });
        }),
      );
    const insert = () => accounts.insertMany(numbers.slice(0, 20).map((_id) => ({ _id, balance: 0 })));
    const view = async () => {
      await client.db('m').createCollection(`${id}View`, { viewOn: id, pipeline: [{ $unset: 'note' }] });
      return `m/${id}View`;
    };
    return { name: `m/${id}`, transact, insert, view };
  },
  async table(server, id) {
    const table = TableClient.fromConnectionString(server.apis.table, id, { allowInsecureConnection: true });
    await table.createTable();
    const put = (rowKey, balance) => ['upsert', { partitionKey: 'p', rowKey, balance }];
    for (const some of inHundreds(numbers.map((n) => put(idOf(n), 100)))) await table.submitTransaction(some);
    const steps = [put(FIRST, 183), ['delete', { partitionKey: 'p', rowKey: LAST }], put(NEW, 17)];
    return { name: `TablesDB/${id}`, transact: () => table.submitTransaction(steps) };
  },
  async cassandra(server, id) {
    const cql = openCassandra(server.apis.cassandra);
    await cql.execute(CREATE_KEYSPACE.replace('KEYSPACE', 'KEYSPACE IF NOT EXISTS'));
    await cql.execute(`CREATE TABLE ks.${id} (p int, k text, balance int, PRIMARY KEY (p, k))`);
    const put = (key, balance) => `INSERT INTO ks.${id} (p, k, balance) VALUES (1, '${key}', ${balance})`;
    for (const some of inHundreds(numbers.map((n) => put(idOf(n), 100)))) await cql.batch(some);
    const steps = [
      put(FIRST, 183),
      `DELETE FROM ks.${id} WHERE p = 1 AND k >= '${LAST}' AND k < '${NEW}'`,
      put(NEW, 17),
    ];
    return { name: `ks/${id}`, transact: () => cql.batch(steps) };
  },
};

describe.each([{ flags: [] }, { flags: ['--workers=2'] }])('with the flags $flags', ({ flags }) => {
  let server: ServerProcess;
  beforeAll(async () => {
    server = await ServerProcess.start({ flags: ['--regions=A', ...flags] });
  });
  afterAll(() => server.dispose());
  const exportOf = async (name, between) => exported(name, await pausing(server, between));

  test.each(Object.keys(APIS))('an export of the %s API shows the container at its start', async (api) => {
    const { name, transact } = await APIS[api](server, 'snapshot');
    const { code, balances, stderr } = await exportOf(name, transact);
    expect(code, stderr).toBe(0);
    expect([balances.length, balances.filter((balance) => balance !== 100)]).toEqual([COUNT, []]);
  });

  test('an export of a view shows its source at its start, or fails', async () => {
    const { view, transact } = await APIS.mongo(server, 'viewed');
    const name = await view();
    const { code, balances, stderr } = await exportOf(name, transact);
    expect(code, stderr).toBe(0);
    expect([balances.length, balances.filter((balance) => balance !== 100)]).toEqual([COUNT, []]);
    const faults = new FaultClient(server.management);
    const lost = await exportOf(name, () => faults.kill('A').then(() => faults.start('A')));
    expect(lost).toMatchObject({ code: 1, stderr: expect.stringContaining('not read from one snapshot') });
  });

  test('an export that loses its snapshot fails only if a transaction has committed', async () => {
    const { name, transact } = await APIS.nosql(server, 'restarted');
    const faults = new FaultClient(server.management);
    const restart = () => faults.kill('A').then(() => faults.start('A'));
    const quiet = await exportOf(name, restart);
    expect(quiet.code, quiet.stderr).toBe(0);
    expect(quiet.balances).toHaveLength(COUNT);
    const busy = await exportOf(name, () => transact().then(restart));
    expect(busy).toMatchObject({ code: 1, stderr: expect.stringMatching(PART) });
  });

  test('a copy has the transactions of one range whole, and fails for any other', async () => {
    const target = await ServerProcess.start({ flags: ['--regions=A'] });
    onTestFinished(() => target.dispose());
    const folder = await makeDataFolder();
    const linkTo = (endpoint) => `AccountEndpoint=${endpoint};AccountKey=${KEY}`;
    const copy = async (name, between) => {
      const [from, to] = [await pausing(server, between), target.endpoint].map(linkTo);
      return runCommand([
        'copy',
        name,
        `--from=${from}`,
        `--to=${to}`,
        `--state=${folder}/${name.replace('/', '-')}`,
      ]);
    };
    const plain = await APIS.mongo(server, 'plain');
    expect(await copy(plain.name, plain.insert)).toMatchObject({ code: 0 });
    const whole = await APIS.nosql(server, 'transfer');
    expect(await copy(whole.name, whole.transfer)).toMatchObject({ code: 0 });
    const { balances } = await exported(whole.name, target.endpoint);
    expect(balances.filter((balance) => balance !== 100).sort()).toEqual([117, 83]);
    for (const { name, transact } of [await APIS.nosql(server, 'move'), await APIS.mongo(server, 'spread')])
      expect(await copy(name, transact)).toMatchObject({ code: 1, stderr: expect.stringMatching(PART) });
    // Without --state, the second run would begin anew, and could not see the deleted item.
    const { name, move } = await APIS.nosql(server, 'stray');
    const ends = [`--from=${linkTo(await pausing(server, move))}`, `--to=${linkTo(target.endpoint)}`];
    const run = () => runCommand(['copy', name, ...ends], {}, folder);
    expect(await run()).toMatchObject({ code: 1, stderr: expect.stringMatching(PART) });
    expect(await run()).toMatchObject({ code: 1, stderr: expect.stringContaining('stay in the target') });
  });
});
