import { expect, test } from 'vitest';
import { CREATE_KEYSPACE, cassandraClients } from '../../harness/cassandra.ts';
import { GLOBAL_CASSANDRA_PORT } from '../../harness/cluster/addresses.ts';
import { changeRegion } from '../../harness/restartable-server.ts';
import { TestedServer } from '../../harness/tested-server.ts';

const server = TestedServer.during({ flags: ['--regions', 'A,B', '--write', 'single'] });
const connect = cassandraClients();

test('a Cassandra driver writes through failovers although the global name stays at one region', async () => {
  const writable = () =>
    Promise.all(
      server.regions.map(async ({ endpoint }) => (await fetch(new URL('writable', endpoint))).status),
    );
  const contactPoint = `${new URL(server.region(1).endpoint).hostname}:${GLOBAL_CASSANDRA_PORT}`;
  const client = connect({ ...server.apis.cassandra, contactPoint });
  await client.execute(CREATE_KEYSPACE);
  await client.execute('CREATE TABLE ks.log (n int PRIMARY KEY)');
  for (const [n, region] of ['B', 'A'].entries()) {
    await expect.poll(writable).toEqual(region === 'B' ? [200, 503] : [503, 200]);
    await changeRegion(server, 'failover', region);
    await expect.poll(() => client.execute('INSERT INTO ks.log (n) VALUES (?)', [n])).toBeDefined();
  }
  const count = async () => (await client.execute('SELECT count(*) FROM ks.log')).first().count.toNumber();
  await expect.poll(count).toBe(2);
  expect(client.hosts.values().map(({ datacenter }) => datacenter)).toEqual(['A']);
});
