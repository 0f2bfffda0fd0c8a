import { CosmosClient } from '@azure/cosmos';
import { TableClient } from '@azure/data-tables';
import driver from 'cassandra-driver';
import { MongoClient } from 'mongodb';
import { connect, createGraph, KEY, submit } from '../gremlin.mjs';

/** A client of each API with its default options, for one endpoint of the ready line. */
export function writersOf({ endpoint, apis }) {
  const cosmos = new CosmosClient({ endpoint, key: KEY });
  const container = cosmos.database('load').container('items');
  const mongo = new MongoClient(apis.mongo);
  const collection = mongo.db('loadm').collection('items');
  const { contactPoint, localDataCenter, username, password } = apis.cassandra;
  const credentials = { username, password };
  const cassandra = new driver.Client({ contactPoints: [contactPoint], localDataCenter, credentials });
  const graph = connect(apis.gremlin, 'load');
  const table = TableClient.fromConnectionString(apis.table, 'load', { allowInsecureConnection: true });
  return {
    nosql: {
      async create() {
        await cosmos.databases.create({ id: 'load' });
        await container.database.containers.create({ id: 'items', partitionKey: '/id', throughput: 20_000 });
      },
      write: (id) => container.items.create({ id }),
      list: async () => (await container.items.query('SELECT VALUE c.id FROM c').fetchAll()).resources,
      close: () => cosmos.dispose(),
    },
    mongo: {
      create: () => mongo.db('loadm').createCollection('items'),
      write: (_id) => collection.insertOne({ _id }),
      list: () => collection.distinct('_id'),
      close: () => mongo.close(),
    },
    cassandra: {
      async create() {
        await cassandra.execute(
          "CREATE KEYSPACE loadc WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
        );
        await cassandra.execute('CREATE TABLE loadc.items (id text PRIMARY KEY)');
      },
      write: (id) => cassandra.execute('INSERT INTO loadc.items (id) VALUES (?)', [id], { prepare: true }),
      list: async () => (await cassandra.execute('SELECT id FROM loadc.items')).rows.map(({ id }) => id),
      close: () => cassandra.shutdown(),
    },
    gremlin: {
      create: () => createGraph(endpoint, 'load', '/pk'),
      write: (id) => submit(graph, `g.addV('item').property('id', '${id}').property('pk', '${id}')`),
      list: () => submit(graph, 'g.V().id()'),
      close: () => graph.isOpen && graph.close(),
    },
    table: {
      create: () => table.createTable(),
      write: (id) => table.createEntity({ partitionKey: id, rowKey: id }),
      async list() {
        const ids = [];
        for await (const { rowKey } of table.listEntities()) ids.push(rowKey);
        return ids;
      },
      close: () => undefined,
    },
  };
}
