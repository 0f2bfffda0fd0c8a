import { expect } from 'vitest';
import { cassandraClients } from '../../harness/cassandra.ts';
import { oneMachine } from '../../harness/deployment.ts';
import { codeOf, mongoClients } from '../../harness/mongo.ts';
import { TestedServer } from '../../harness/tested-server.ts';

const { describe, test } = oneMachine('only orrery start has this flag');

describe('--cassandra-no-auth', () => {
  const server = TestedServer.during({ flags: ['--regions', 'West US', '--cassandra-no-auth'] });
  const [connect, connectMongo] = [cassandraClients(), mongoClients()];

  test.each([
    ['none', undefined],
    ['others', { username: 'cassandra', password: 'cassandra' }],
  ])('admits a client with %s for credentials', async (name, credentials) => {
    const client = connect(server.apis.cassandra, { credentials });
    await client.execute(`CREATE KEYSPACE ks_${name} WITH replication = {'class': 'SimpleStrategy'}`);
    expect(client.metadata.keyspaces).toHaveProperty(`ks_${name}`);
  });

  test('leaves MongoDB closed', async () => {
    const client = connectMongo(server.apis.mongo.replace(/\/\/.*@/, '//'));
    expect(await codeOf(client.db('d').collection('c').insertOne({}))).toBe(13);
  });
});
