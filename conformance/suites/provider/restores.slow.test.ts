/** Under a continuous backup policy, the management client restores the drops of every API, without a backup. */
import { TableClient } from '@azure/data-tables';
import { expect, onTestFinished, test } from 'vitest';
import { CREATE_KEYSPACE, cassandraClients } from '../../harness/cassandra.ts';
import { IS_CLUSTER, processLayouts } from '../../harness/deployment.ts';
import * as graphs from '../../harness/gremlin.mjs';
import { mongoClients } from '../../harness/mongo.ts';
import { managementClient } from '../../harness/provider.ts';
import { connect, SDKS } from '../../harness/sdks.ts';
import { ServerProcess } from '../../harness/server-process.ts';

const openMongo = mongoClients();
const openCassandra = cassandraClients();
const FAST = { updateIntervalInMs: 100 };
const ITEMS = Array.from({ length: 40 }, (_, n) => ({ id: `${n}`, n }));
const tableOf = ({ apis }) =>
  TableClient.fromConnectionString(apis.table, 'things', { allowInsecureConnection: true });

async function traverse({ apis }, script) {
  const client = graphs.connect(apis.gremlin, 'g');
  return graphs.submit(client, script).finally(() => client.close());
}

async function fillAndDrop(server) {
  const sql = connect(SDKS[0].sdk, server);
  const { database } = await sql.databases.create({ id: 'shop' });
  const { container } = await database.containers.create({
    id: 'orders',
    partitionKey: '/id',
    throughput: 20_000,
  });
  await Promise.all(ITEMS.map((item) => container.items.create(item)));
  await container.delete();

  const mongo = await openMongo(server.apis.mongo);
  const people = mongo.db('crm').collection('people');
  await people.createIndex({ mail: 1 }, { unique: true });
  await people.insertOne({ _id: 1, mail: 'm' });
  await mongo.db('crm').dropDatabase();
  await mongo.close();

  const cql = openCassandra(server.apis.cassandra);
  await cql.execute(CREATE_KEYSPACE);
  await cql.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v text)');
  await cql.execute("INSERT INTO ks.t (k, v) VALUES (1, 'x')");
  await cql.execute('DROP KEYSPACE ks');
  await cql.shutdown();

  const account = accountOf(server);
  const { gremlinResources } = managementClient(server);
  const graph = { resource: { id: 'g', partitionKey: { paths: ['/pk'] } } };
  const path = [account.group, account.name, 'graphs'];
  await gremlinResources.beginCreateUpdateGremlinDatabaseAndWait(
    ...path,
    { resource: { id: 'graphs' } },
    FAST,
  );
  await gremlinResources.beginCreateUpdateGremlinGraphAndWait(...path, 'g', graph, FAST);
  await traverse(
    server,
    "g.addV('a').property('pk', 'p').as('a').addV('b').property('pk', 'q').addE('to').to('a')",
  );
  await gremlinResources.beginDeleteGremlinGraphAndWait(...path, 'g', FAST);

  await tableOf(server).createTable();
  await tableOf(server).createEntity({ partitionKey: 'p', rowKey: 'r', size: 3n });
  await tableOf(server).deleteTable();
}

function accountOf({ resourceId }) {
  const parts = resourceId.split('/');
  return { group: parts[4], name: parts[8] };
}

test.each(processLayouts(['--workers=2'], ['--workers=1']))(
  'the drops of all APIs are listed and restored, after a crash or the removal of a shard: %s',
  async (workers) => {
    const flags = ['--regions=West US,East US', workers];
    let server = await ServerProcess.start({ flags });
    onTestFinished(() => server.dispose());
    const { group, name } = accountOf(server);
    const post = (path, body) =>
      fetch(server.management + path, { method: 'POST', headers: server.signIn, body: JSON.stringify(body) });
    const backupPolicy = { type: 'Continuous' };
    await managementClient(server).databaseAccounts.beginUpdateAndWait(group, name, { backupPolicy }, FAST);
    if (IS_CLUSTER) await post('/shards/add', { count: 1 });
    await fillAndDrop(server);
    if (IS_CLUSTER)
      expect(await (await post('/shards/remove', { count: 1 })).json()).toMatchObject({ isDone: true });
    else {
      await server.kill();
      server = await ServerProcess.start({ flags, data: server.data });
    }

    const arm = managementClient(server);
    const { value: restorable } = await arm.restorableDatabaseAccounts.list().next();
    const dropsIn = async (events) => {
      const found = [];
      for await (const { resource } of events.list('westus', restorable.name))
        if (resource.operationType === 'Delete') found.push(resource.ownerId);
      return found;
    };
    const lists = [
      arm.restorableSqlContainers,
      arm.restorableMongodbCollections,
      arm.restorableGremlinGraphs,
      arm.restorableTables,
    ];
    expect(await Promise.all(lists.map(dropsIn))).toEqual([['orders'], ['people'], ['g'], ['things']]);
    const restoreParameters = { restoreSource: restorable.id };
    const restoring = (...ids) => [
      ...[group, name, ...ids],
      { resource: { id: ids.at(-1), createMode: 'Restore', restoreParameters } },
      FAST,
    ];

    await arm.sqlResources.beginCreateUpdateSqlContainerAndWait(...restoring('shop', 'orders'));
    const orders = connect(SDKS[0].sdk, server).database('shop').container('orders');
    expect((await orders.items.query('SELECT c.id, c.n FROM c ORDER BY c.n').fetchAll()).resources).toEqual(
      ITEMS,
    );

    await arm.mongoDBResources.beginCreateUpdateMongoDBDatabaseAndWait(...restoring('crm'));
    const people = (await openMongo(server.apis.mongo)).db('crm').collection('people');
    expect(await people.find().hint('mail_1').toArray()).toEqual([{ _id: 1, mail: 'm' }]);

    await arm.gremlinResources.beginCreateUpdateGremlinGraphAndWait(...restoring('graphs', 'g'));
    expect(await traverse(server, "g.V().hasLabel('a').in('to').label()")).toEqual(['b']);

    await arm.tableResources.beginCreateUpdateTableAndWait(...restoring('things'));
    expect(await tableOf(server).getEntity('p', 'r')).toMatchObject({ size: 3n });

    // Azure restores no keyspace, so its client cannot ask for that.
    const { id } = await (await post('/restores', { database: 'ks' })).json();
    const jobs = async () =>
      (await (await fetch(`${server.management}/backups`, { headers: server.signIn })).json()).restores;
    await expect
      .poll(jobs, { timeout: 30_000 })
      .toContainEqual(expect.objectContaining({ id, state: 'succeeded' }));
    const { rows } = await openCassandra(server.apis.cassandra).execute('SELECT v FROM ks.t');
    expect(rows.map(({ v }) => v)).toEqual(['x']);
  },
  120_000,
);
