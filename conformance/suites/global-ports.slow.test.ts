import { TableClient } from '@azure/data-tables';
import { MongoClient } from 'mongodb';
import { expect, onTestFinished, test } from 'vitest';
import { CREATE_KEYSPACE, cassandraClients } from '../harness/cassandra.ts';
import { oneMachine } from '../harness/deployment.ts';
import { runCommand } from '../harness/server-process.ts';
import { TestedServer } from '../harness/tested-server.ts';

const { describe } = oneMachine("a cluster's global name belongs to its operator's balancer");
const layouts = [{ flags: [] }, { flags: ['--isolation', 'process'] }];

describe.each(layouts)('the global ports $flags', ({ flags }) => {
  const server = TestedServer.during({ flags: ['--regions', 'A,B', ...flags] });
  const connect = cassandraClients();
  const tableAt = ({ apis }) =>
    TableClient.fromConnectionString(apis.table, 'counts', {
      allowInsecureConnection: true,
      retryOptions: { retryDelayInMs: 20 },
    });
  /** Applications retry the requests of a dropped connection. */
  const retried = async (request) => {
    let answer: unknown;
    await expect.poll(async () => (answer = [await request()]), { timeout: 30_000 }).toBeDefined();
    return answer[0];
  };

  /** Raises one value through each API, and reads it back. */
  async function openCounter() {
    const mongo = await MongoClient.connect(server.apis.mongo);
    onTestFinished(() => mongo.close());
    const [documents, table] = [mongo.db('d').collection('counts'), tableAt(server)];
    const cql = connect(server.apis.cassandra);
    await cql.execute(CREATE_KEYSPACE.replace('ks', 'IF NOT EXISTS ks'));
    await cql.execute('CREATE TABLE IF NOT EXISTS ks.counts (k int PRIMARY KEY, v int)');
    await table.createTable();
    const apis = [
      [
        (v) => documents.updateOne({ _id: 1 }, { $set: { v } }, { upsert: true }),
        () => documents.findOne({ _id: 1 }),
      ],
      [(v) => table.upsertEntity({ partitionKey: 'p', rowKey: 'r', v }), () => table.getEntity('p', 'r')],
      [
        (v) => cql.execute('UPDATE ks.counts SET v = ? WHERE k = 1', [v]),
        async () => (await cql.execute('SELECT v FROM ks.counts')).first(),
      ],
    ];
    return {
      write: (v) => Promise.all(apis.map(([write]) => retried(() => write(v)))),
      read: () => Promise.all(apis.map(async ([, read]) => (await retried(read)).v)),
    };
  }

  /** While A gets nothing from B, a write reaches it only if the global port leads there. */
  async function leadsToA() {
    const heal = await server.faults.add({ kind: 'cut', from: 'B', to: 'A' });
    const rowKey = crypto.randomUUID();
    await tableAt(server).upsertEntity({ partitionKey: 'p', rowKey });
    const found = await tableAt(server.region(0))
      .getEntity('p', rowKey)
      .catch(() => undefined);
    await heal();
    return found !== undefined;
  }

  test('return to a restarted region only when it has their writes', async () => {
    const { write, read } = await openCounter();
    await write(1);
    await server.faults.quiesce();
    await server.faults.kill('A');
    const heal = await server.faults.add({ kind: 'cut', from: 'B', to: 'A' });
    await write(2);
    await server.faults.start('A');
    for (let round = 0; round < 10; round++) expect(await read()).toEqual([2, 2, 2]);
    await heal();
    for (let v = 3; v < 60; v++) {
      await write(v);
      expect(await read()).toEqual([v, v, v]);
    }
    await expect.poll(leadsToA, { timeout: 30_000, interval: 1_000 }).toBe(true);
  });

  test('follow new priorities under load, and show each write', async () => {
    const { write, read } = await openCounter();
    await server.faults.quiesce();
    await server.faults.add({ kind: 'delay', from: 'A', to: 'B', ms: 100 });
    let isOver = false;
    const failover = runCommand(['regions', 'order', 'B', 'A', '--management', server.management]).finally(
      () => {
        isOver = true;
      },
    );
    for (let v = 100, afterwards = 0; afterwards < 60; afterwards += Number(isOver), v++) {
      await write(v);
      expect(await read()).toEqual([v, v, v]);
    }
    expect((await failover).code).toBe(0);
    await expect.poll(leadsToA, { timeout: 30_000, interval: 1_000 }).toBe(false);
  });

  test('take no write of a new CQL connection to the former region', async () => {
    const reorder = async (regions) => {
      const headers = { 'content-type': 'application/json' };
      await fetch(`${server.management}/account`, {
        method: 'PATCH',
        headers,
        body: JSON.stringify({ regions }),
      });
      await expect.poll(leadsToA, { timeout: 30_000, interval: 200 }).toBe(regions[0] === 'A');
    };
    await openCounter();
    await reorder(['B', 'A']);
    // The server keeps a connection for its first 3 s, in which a driver may still be setting it up.
    const cql = connect(server.apis.cassandra);
    await cql.connect();
    await reorder(['A', 'B']);
    await server.faults.add({ kind: 'cut', from: 'B', to: 'A' });
    await retried(() => cql.execute('UPDATE ks.counts SET v = 1 WHERE k = 2'));
    const inA = connect(server.region(0).apis.cassandra);
    expect((await inA.execute('SELECT v FROM ks.counts WHERE k = 2')).first()?.v).toBe(1);
  });
});
