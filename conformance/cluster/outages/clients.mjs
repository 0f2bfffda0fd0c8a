/** Default clients of the five APIs. Each write adds 1 under its own id, so `counts` shows a loss or a repeat. */
import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { CosmosClient } from '@azure/cosmos';
import { TableClient } from '@azure/data-tables';
import cassandra from 'cassandra-driver';
import { MongoClient } from 'mongodb';
import { authenticatorFor, gremlin, submit } from '../../harness/gremlin.mjs';
import { javaCommand, NETTY_FLAGS, plainCassandraDriver } from '../../harness/maven.mjs';

/** Gives each container four ranges, and so some in every shard. */
const THROUGHPUT = 24_000;
/** A configuration without handlers, so that Java's driver logs nothing. */
const QUIET = '-Djava.util.logging.config.file=/dev/null';
const CQL_WRITE = 'UPDATE outagesc.items SET n = n + 1 WHERE pk = ? AND id = ?';

const countsOf = (item) => Object.entries(item).filter(([name]) => /^w\d+$/.test(name));

async function createContainer({ endpoint, key }, databaseId, id) {
  const client = new CosmosClient({ endpoint, key });
  const { database } = await client.databases.createIfNotExists({ id: databaseId });
  await database.containers.createIfNotExists({ id, partitionKey: '/pk', throughput: THROUGHPUT });
  client.dispose();
}

export const CLIENTS = {
  NoSQL(account) {
    const client = new CosmosClient({ endpoint: account.endpoint, key: account.key });
    const container = client.database('outages').container('items');
    return {
      create: () => createContainer(account, 'outages', 'items'),
      seed: (pk) => container.items.upsert({ id: pk, pk }),
      write: (pk, id) => container.item(pk, pk).patch([{ op: 'incr', path: `/${id}`, value: 1 }]),
      read: (pk) => container.item(pk, pk).read({ consistencyLevel: 'Eventual' }),
      counts: async (pk) => countsOf((await container.item(pk, pk).read()).resource),
      close: () => client.dispose(),
    };
  },

  MongoDB({ apis, isMongod }) {
    const client = new MongoClient(apis.mongo);
    const items = client.db('outagesm').collection('items');
    const eventual = { readConcern: { level: 'available' }, readPreference: 'nearest' };
    const sharded = { customAction: 'CreateCollection', collection: 'items', shardKey: '_id' };
    return {
      create: () => isMongod || client.db('outagesm').command({ ...sharded, offerThroughput: THROUGHPUT }),
      seed: (_id) => items.insertOne({ _id }),
      write: (_id, id) => items.updateOne({ _id }, { $inc: { [id]: 1 } }),
      read: (_id) => items.findOne({ _id }, eventual),
      counts: async (_id) => countsOf(await items.findOne({ _id })),
      close: () => client.close(),
    };
  },

  Cassandra({ apis, ca }) {
    const { contactPoint, localDataCenter, username, password } = apis.cassandra;
    const client = new cassandra.Client({
      contactPoints: [contactPoint],
      localDataCenter,
      credentials: { username, password },
      ...(ca && { sslOptions: { ca: readFileSync(ca), servername: contactPoint.split(':')[0] } }),
    });
    const run = async (text, ...values) => (await client.execute(text, values, { prepare: true })).rows;
    return {
      async create() {
        const replication = "{'class': 'SimpleStrategy', 'replication_factor': 1}";
        await client.execute(`CREATE KEYSPACE outagesc WITH replication = ${replication}`);
        await client.execute(
          'CREATE TABLE outagesc.items (pk text, id text, n counter, PRIMARY KEY (pk, id)) ' +
            `WITH cosmosdb_provisioned_throughput = ${THROUGHPUT}`,
        );
      },
      write: (pk, id) => run(CQL_WRITE, pk, id),
      read: (pk) => run('SELECT n FROM outagesc.items WHERE pk = ? LIMIT 1', pk),
      counts: async (pk) =>
        (await run('SELECT id, n FROM outagesc.items WHERE pk = ?', pk)).map(({ id, n }) => [id, Number(n)]),
      close: () => client.shutdown(),
    };
  },

  Gremlin(account) {
    const authenticator = authenticatorFor('outages', account.key);
    const client = new gremlin.driver.Client(account.apis.gremlin, { authenticator });
    return {
      create: () => createContainer(account, 'graphs', 'outages'),
      // The server chooses the vertex's id, so a repeat adds a second one.
      write: (pk, id) => submit(client, `g.addV('${id}').property('pk', '${pk}')`),
      read: (pk) => submit(client, `g.V(['${pk}', 'absent'])`),
      counts: async (pk) => (await submit(client, `g.V().has('pk', '${pk}').label()`)).map((id) => [id, 1]),
      close: () => client.close(),
    };
  },

  Table(account) {
    const options = { allowInsecureConnection: true };
    const table = TableClient.fromConnectionString(account.apis.table, 'outages', options);
    return {
      async create() {
        await table.createTable();
        const client = new CosmosClient({ endpoint: account.endpoint, key: account.key });
        const { resource, offer } = await client.database('TablesDB').container('outages').readOffer();
        await offer.replace({ ...resource, content: { ...resource.content, offerThroughput: THROUGHPUT } });
        client.dispose();
      },
      seed: (partitionKey) => table.upsertEntity({ partitionKey, rowKey: 'seed' }),
      // This API has no increment. A repeat of an insert gets 409, and so counts as an error.
      write: (partitionKey, rowKey) => table.createEntity({ partitionKey, rowKey }),
      read: (partitionKey) => table.getEntity(partitionKey, 'seed'),
      async counts(pk) {
        const found = [];
        const queryOptions = { filter: `PartitionKey eq '${pk}' and RowKey ne 'seed'` };
        for await (const { rowKey } of table.listEntities({ queryOptions })) found.push([rowKey, 1]);
        return found;
      },
      close: () => undefined,
    };
  },
};

/** Cassandra's Java driver waits only 2 s for a reply. This client takes one write at a time. */
export function javaWriter(account) {
  const { contactPoint, localDataCenter, username, password } = account.apis.cassandra;
  const source = `${import.meta.dirname}/JavaWriter.java`;
  const [, ...argv] = javaCommand(plainCassandraDriver(), ...NETTY_FLAGS, QUIET, source, CQL_WRITE);
  argv.push(...contactPoint.split(':'), localDataCenter, username, password);
  if (account.ca) argv.push(account.ca);
  const child = spawn(account.java, argv, { stdio: ['pipe', 'pipe', 'inherit'] });
  const answers = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const auditor = CLIENTS.Cassandra(account);
  return {
    async write(pk, id) {
      child.stdin.write(`${pk} ${id}\n`);
      const { value: error = 'Java has exited' } = await answers.next();
      if (error !== '') throw new Error(error);
    },
    counts: auditor.counts,
    close() {
      child.stdin.end();
      return auditor.close();
    },
  };
}
