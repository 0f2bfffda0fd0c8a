import { setTimeout as sleep } from 'node:timers/promises';
import { CosmosClient } from '@azure/cosmos';
import { TableClient } from '@azure/data-tables';
import { MongoClient } from 'mongodb';
import { describe, expect, onTestFinished, test } from 'vitest';
import { cassandraClients } from '../harness/cassandra.ts';
import { oneMachine, processLayouts } from '../harness/deployment.ts';
import { FiveApiLoad } from '../harness/five-apis/load.ts';
import { connect, KEY, submit } from '../harness/gremlin.mjs';
import { runCommand, runCommandBlocking } from '../harness/server-process.ts';
import { TestedServer } from '../harness/tested-server.ts';

const [WEST, NORTH, ASIA] = ['West US', 'North Europe', 'Southeast Asia'];
const cassandraClient = cassandraClients();

describe.each(processLayouts([[]], [['--workers', '2']]))('with the flags %j', (flags) => {
  const server = TestedServer.during({ flags: ['--latency', '20', ...flags], spareRegions: ['Japan East'] });

  async function orrery(...words: string[]): Promise<string> {
    const { code, stdout, stderr } = await runCommand([...words, '--management', server.management]);
    expect(code, `${words.join(' ')}: ${stderr}`).toBe(0);
    return stdout;
  }

  function cosmosClient(endpoint: string, connectionPolicy = {}): CosmosClient {
    const client = new CosmosClient({ endpoint, key: KEY, consistencyLevel: 'Session', connectionPolicy });
    onTestFinished(() => client.dispose());
    return client;
  }

  async function locations() {
    const { resource } = await cosmosClient(server.endpoint).getDatabaseAccount();
    const names = (list) => list.map(({ name }) => name);
    return { write: names(resource.writableLocations), read: names(resource.readableLocations) };
  }

  test('clients of all five APIs follow changes of role, and no acknowledged write is lost', async () => {
    const load = new FiveApiLoad([
      { name: 'the global endpoint', endpoint: server.endpoint, apis: server.apis },
    ]);
    onTestFinished(() => load.close());
    await load.setUp();
    await load.during(async () => {
      await load.expectProgress();
      for (const [region, role] of [
        [WEST, 'read'],
        [NORTH, 'read'],
        [WEST, 'read-write'],
        [ASIA, 'write'],
        [NORTH, 'read-write'],
      ]) {
        expect(await orrery('regions', 'role', region, role)).toBe(`${region} is a ${role} region`);
        await load.expectProgress();
      }
    }, 20);
    await server.faults.quiesce();
    await load.check();
    // The Cassandra and Gremlin drivers reconnect, and leave the retry of a failed request to the application.
    expect(load.errorsOf('nosql', 'mongo', 'table')).toEqual([]);
    expect(await locations()).toEqual({ write: [WEST, NORTH, ASIA], read: [WEST, NORTH] });
  });

  oneMachine("a cluster's balancer runs in the process that this test blocks").test(
    'a MongoDB driver retries the writes that it sends before it hears that the global port has moved',
    async () => {
      const mongo = new MongoClient(server.apis.mongo);
      onTestFinished(() => mongo.close());
      const documents = mongo.db('busy').collection('items');
      const insertFour = () => Promise.all([1, 2, 3, 4].map((n) => documents.insertOne({ n })));
      await insertFour();
      for (const role of ['read', 'read-write']) {
        // From a timer, the writes leave before the driver polls its sockets.
        await sleep(1);
        runCommandBlocking(['regions', 'role', WEST, role, '--management', server.management]);
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 300);
        await insertFour();
      }
      await server.faults.quiesce();
      expect(await documents.countDocuments()).toBe(12);
    },
  );

  test('clients that prefer a region write elsewhere while it is a read region', async () => {
    const { endpoint, apis } = server.region(1);
    const items = cosmosClient(server.endpoint, { preferredLocations: [NORTH] })
      .database('load')
      .container('items');
    const uri = new URL(apis.mongo);
    uri.searchParams.delete('directConnection');
    uri.searchParams.set('replicaSet', 'globaldb');
    const mongo = new MongoClient(uri.href, { appName: `app@${NORTH}` });
    onTestFinished(() => mongo.close());
    const documents = mongo.db('loadm').collection('items');
    const primary = async () => (await mongo.db('admin').command({ hello: 1 })).tags.region;
    const table = TableClient.fromConnectionString(apis.table, 'load', { allowInsecureConnection: true });
    const writeAndRead = async (id: string) => {
      await items.items.create({ id });
      expect((await items.item(id, id).read()).statusCode).toBe(200);
      await documents.insertOne({ _id: id });
      expect(await documents.findOne({ _id: id })).toEqual({ _id: id });
      await table.createEntity({ partitionKey: id, rowKey: id });
      expect((await table.getEntity(id, id)).rowKey).toBe(id);
    };
    await writeAndRead('before');
    expect(await primary()).toBe(NORTH);

    await orrery('regions', 'role', NORTH, 'read');
    await writeAndRead('during');
    expect(await primary()).toBe(WEST);
    expect(await locations()).toEqual({ write: [WEST, ASIA], read: [WEST, NORTH] });
    // The write-only region is no secondary.
    expect((await mongo.db('admin').command({ hello: 1 })).hosts).toHaveLength(2);

    const pinned = cosmosClient(endpoint, { enableEndpointDiscovery: false })
      .database('load')
      .container('items');
    await expect(pinned.items.create({ id: 'refused' })).rejects.toMatchObject({ code: 403, substatus: 3 });
    const cassandra = cassandraClient(apis.cassandra);
    expect((await cassandra.execute('SELECT id FROM loadc.items LIMIT 1')).rows).toHaveLength(1);
    await expect(cassandra.execute("INSERT INTO loadc.items (id) VALUES ('refused')")).rejects.toThrow();
    const graph = connect(apis.gremlin, 'load');
    onTestFinished(() => graph.close());
    expect(await submit(graph, 'g.V().limit(1)')).toHaveLength(1);
    await expect(submit(graph, "g.addV('item').property('pk', 'refused')")).rejects.toThrow(/not allowed/);

    await orrery('regions', 'role', NORTH, 'read-write');
    await expect.poll(primary).toBe(NORTH);
    await cassandra.execute("INSERT INTO loadc.items (id) VALUES ('after')");
    await submit(graph, "g.addV('item').property('pk', 'after')");
    await writeAndRead('after');
  });

  test('a region joins with the role that it was added with', async () => {
    await orrery('regions', 'add', 'Japan East', '--role', 'read');
    await expect.poll(locations).toEqual({ write: [WEST, NORTH, ASIA], read: [WEST, NORTH, 'Japan East'] });
    const rows = JSON.parse(await orrery('regions', 'list', '--json'));
    expect(rows.map(({ role }) => role)).toEqual(['readWrite', 'readWrite', 'write', 'read']);
  });
});
