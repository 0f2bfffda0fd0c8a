import { describe, expect, test } from 'vitest';
import { CREATE_KEYSPACE, cassandraClients } from '../../harness/cassandra.ts';
import { processLayouts } from '../../harness/deployment.ts';
import { runCommand } from '../../harness/server-process.ts';
import { TestedServer } from '../../harness/tested-server.ts';

const REGIONS = ['--regions', 'West US,East US'];

describe('several write regions', () => {
  const server = TestedServer.during({ flags: REGIONS });
  const connect = cassandraClients();

  test('each is a data center, and counters are exact after a cut', async () => {
    const clients = server.regions.map(({ apis }) => connect(apis.cassandra));
    await clients[1].execute(CREATE_KEYSPACE);
    await clients[1].execute('CREATE TABLE ks.hits (k int PRIMARY KEY, n counter)');
    await server.faults.quiesce();
    await server.cutAll();
    const increment = (client) => client.execute('UPDATE ks.hits SET n = n + 1 WHERE k = 1');
    await Promise.all(Array.from({ length: 50 }, (_, n) => increment(clients[n % 2])));
    await server.faults.quiesce();
    for (const client of clients)
      expect(String((await client.execute('SELECT n FROM ks.hits')).first().n)).toBe('50');
    expect(clients.map(({ hosts }) => hosts.values()[0].datacenter)).toEqual(server.regionNames);
  });
});

describe.each(processLayouts({ flags: [] }, { flags: ['--isolation', 'process'] }))(
  'one write region $flags',
  ({ flags }) => {
    const server = TestedServer.during({ flags: [...REGIONS, '--write', 'single', ...flags] });
    const connect = cassandraClients();

    test('a driver at the global port writes through a failover', async () => {
      const client = connect(server.apis.cassandra);
      await client.execute(CREATE_KEYSPACE);
      await client.execute('CREATE TABLE ks.log (n int PRIMARY KEY)');
      const insert = 'INSERT INTO ks.log (n) VALUES (?)';
      let isOver = false;
      const failover = runCommand(['failover', 'East US', '--management', server.management]).finally(() => {
        isOver = true;
      });
      let n = 0;
      for (let afterwards = 0; afterwards < 5; afterwards += Number(isOver), n++)
        await expect.poll(() => client.execute(insert, [n]), { timeout: 30_000 }).toBeDefined();
      expect((await failover).code).toBe(0);
      const { rows } = await connect(server.apis.cassandra).execute('SELECT count(*) FROM ks.log');
      expect(rows[0].count.toNumber()).toBe(n);
      await expect(connect(server.region(0).apis.cassandra).execute(insert, [0])).rejects.toThrow(/replicas/);
    });
  },
);
