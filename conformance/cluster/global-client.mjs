/** Writes through the global DNS name with the official clients, and reads in each region. Prints JSON. */
import { CosmosClient } from '@azure/cosmos';
import { MongoClient } from 'mongodb';

const [account, key, port, mongoPort] = process.argv.slice(2);
const client = new CosmosClient({ endpoint: `https://db.example.com:${port}`, key });
const { database } = await client.databases.createIfNotExists({ id: 'd' });
const { container } = await database.containers.createIfNotExists({ id: 'c', partitionKey: '/id' });
await container.items.upsert({ id: 'a', account });

const auth = { username: account, password: key };
const mongo = await MongoClient.connect(`mongodb://db.example.com:${mongoPort}/?tls=true`, { auth });
const collection = mongo.db('m').collection('c');
await collection.updateOne({ _id: 'a' }, { $set: { account } }, { upsert: true });
const read = { mongo: (await collection.findOne({ _id: 'a' }))?.account };

const { readableLocations } = (await client.getDatabaseAccount()).resource;
for (const { databaseAccountEndpoint: endpoint } of readableLocations) {
  const regional = new CosmosClient({ endpoint, key, connectionPolicy: { enableEndpointDiscovery: false } });
  read[endpoint] = (await regional.database('d').container('c').item('a', 'a').read()).resource?.account;
}
process.stdout.write(JSON.stringify(read), () => process.exit(0));
