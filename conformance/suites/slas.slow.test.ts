/** Official clients keep their own tally, which `GET /slas` must match. */

import { TableClient } from '@azure/data-tables';
import { describe, expect, onTestFinished, test } from 'vitest';
import { cassandraClients } from '../harness/cassandra.ts';
import { processLayouts } from '../harness/deployment.ts';
import { connect as connectGremlin, GRAPHSON_2 } from '../harness/gremlin.mjs';
import { mongoClients } from '../harness/mongo.ts';
import { connect, makeContainer, makeDatabase, SDKS } from '../harness/sdks.ts';
import { TestedServer } from '../harness/tested-server.ts';

const [{ sdk }] = SDKS;

describe.each(processLayouts('--isolation none', '--isolation process', '--workers 2'))('with %s', (how) => {
  const server = TestedServer.during({ flags: `--regions A,B --probe-seconds 0 ${how}`.split(' ') });
  const mongo = mongoClients();
  const cassandra = cassandraClients();
  const figuresOf = async (index) =>
    (await (await fetch(`${server.management}/slas`)).json()).regions[index].summary;
  const act = async (action, region) => {
    const body = JSON.stringify({ region });
    expect((await fetch(`${server.management}/faults/${action}`, { method: 'POST', body })).status).toBe(200);
  };
  const tableAt = ({ apis }) =>
    TableClient.fromConnectionString(apis.table, 'things', {
      allowInsecureConnection: true,
      retryOptions: { maxRetries: 0 },
    });

  test('an outage between two samples counts by the request', async () => {
    const made = await makeContainer(await makeDatabase(connect(sdk, server)));
    await made.items.create({ id: 'x', pk: 'p' });
    await tableAt(server).createTable();
    await tableAt(server).createEntity({ partitionKey: 'p', rowKey: 'x' });
    const [, container] = await server.viewsOf(sdk, made);
    const table = tableAt(server.region(1));
    const tally = { fulfilled: 0, rejected: 0 };
    const read = async (rounds) => {
      for (let round = 0; round < rounds; round++) {
        const reads = [container.item('x', 'p').read(), table.getEntity('p', 'x')];
        for (const { status } of await Promise.allSettled(reads)) tally[status]++;
      }
    };
    await read(10);
    await act('kill', 'B');
    await read(5);
    await act('start', 'B');
    await read(5);
    expect(tally).toEqual({ fulfilled: 30, rejected: 10 });
    expect(await figuresOf(1)).toMatchObject({ requests: 40, availability: 75, writeAvailability: null });
    expect(await (await fetch(`${server.management}/metrics`)).text()).toContain(
      'orrery_requests_total{region="B",operation="unservedRead",outcome="failed"} 10',
    );
  });

  test('an update counts once, whichever process has its item', async () => {
    for (const name of ['one', 'other']) {
      const collection = mongo(server.apis.mongo).db('m').collection(name);
      await collection.insertOne({ _id: 1 });
      const { requests } = await figuresOf(0);
      for (let n = 0; n < 5; n++) await collection.updateOne({ _id: 1 }, { $inc: { n: 1 } });
      expect((await figuresOf(0)).requests).toBe(requests + 5);
    }
    await mongo.closeAll();
  });

  test('a query that exceeds its own maxTimeMS does not lower availability', async () => {
    const collection = mongo(server.apis.mongo).db('m').collection('one');
    const sum = {
      $reduce: {
        input: { $range: [0, { $add: ['$n', 2e6] }] },
        initialValue: 0,
        in: { $add: ['$$value', 1] },
      },
    };
    const before = await figuresOf(0);
    await expect(collection.aggregate([{ $set: { sum } }], { maxTimeMS: 5 }).toArray()).rejects.toMatchObject(
      { code: 50 },
    );
    expect(await figuresOf(0)).toMatchObject({ requests: before.requests + 1, readAvailability: 100 });
    await mongo.closeAll();
  });

  test('the connections that drivers lose to an outage lower availability', async () => {
    await act('kill', 'B');
    const { apis } = server.region(1);
    const graph = () => {
      const client = connectGremlin(apis.gremlin, 'g', { mimeType: GRAPHSON_2 });
      onTestFinished(() => void client.close());
      return client.submit('g.V()');
    };
    for (const attempt of [
      graph,
      () => cassandra(apis.cassandra).connect(),
      () => mongo(apis.mongo, { serverSelectionTimeoutMS: 400 }).connect(),
    ]) {
      const before = await figuresOf(1);
      await expect(attempt()).rejects.toThrow();
      await expect
        .poll(async () => (await figuresOf(1)).refusedConnections)
        .toBeGreaterThan(before.refusedConnections);
      expect((await figuresOf(1)).availability).toBeLessThan(before.availability ?? 100);
    }
  });

  test('the global endpoint counts while no region runs', async () => {
    const before = await figuresOf(0);
    await act('kill', 'A');
    const response = await fetch(new URL('/dbs/d/colls/c/docs/x', server.endpoint), { method: 'DELETE' });
    expect(response.status).toBe(503);
    await expect(cassandra(server.apis.cassandra).connect()).rejects.toThrow();
    const after = await figuresOf(0);
    expect(after.requests).toBe(before.requests + 1);
    expect(after.writeAvailability).toBeLessThan(100);
    expect(after.refusedConnections).toBeGreaterThan(0);
  });
});
