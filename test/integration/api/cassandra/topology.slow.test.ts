/** The nodes and replicas that each driver is told of. */
import { afterAll, expect, test } from 'vitest';
import { KEYS, openApiDeployment } from '../../../kit/api-deployment.ts';
import { answerOf } from '../../../kit/cql-answers.mjs';
import { cqlRows, signIn } from '../../../kit/cql-client.ts';

const JAVA = 'Apache Cassandra Java Driver';
const GLOBAL_PORT = 10350;
const PORTS = { A: 10360, B: 10370, C: 10380 };
const context = { apiAddressOf: (_api, name) => ({ host: '127.0.0.1', port: PORTS[name] }) };
const { regions, endpoint } = await openApiDeployment('cassandra', { context });
const run = (text) => regions.until(cqlRows(endpoint('A'), text));
afterAll(() => regions.close());

async function rowsFor(driver, region, port, statement, user?) {
  const dialed = { connect: () => endpoint(region).connect(port) };
  const connection = await regions.until(signIn(dialed, KEYS.primary, { DRIVER_NAME: driver }, user));
  const { text } = await regions.until(answerOf((frame) => connection.request(frame), statement));
  return text.split(' | ').slice(1);
}

const LOCAL = 'SELECT data_center, rpc_port FROM system.local';
const PEERS = 'SELECT data_center, native_port FROM system.peers_v2';

test.each([
  ['A', GLOBAL_PORT, '"A" 10350', ['"B" 10370', '"C" 10380']],
  // After a failover the global port keeps its data center.
  ['B', GLOBAL_PORT, '"A" 10350', ['"B" 10370', '"C" 10380']],
  ['B', PORTS.B, '"B" 10370', ['"A" 10360', '"C" 10380']],
])(
  'in region %s at port %i, the Java driver finds each data center once',
  async (region, port, local, peers) => {
    expect(await rowsFor(JAVA, region, port, LOCAL)).toEqual([local]);
    expect(await rowsFor(JAVA, region, port, PEERS)).toEqual(peers);
    expect(await rowsFor(JAVA, region, port, 'SELECT * FROM system.peers')).toEqual([]);
  },
);

test.each(['DataStax Python Driver', 'github.com/gocql/gocql', 'JavaScript driver'])(
  '%s finds no peer at another port',
  async (driver) => {
    expect(await rowsFor(driver, 'A', GLOBAL_PORT, PEERS)).toEqual([]);
    expect(await rowsFor(driver, 'B', PORTS.B, PEERS)).toEqual([]);
  },
);

test('a user name that ends in +regions finds each data center, at every port', async () => {
  const { id } = endpoint('A').engine.account;
  const peersAt = (region, port, user) => rowsFor('DataStax Python Driver', region, port, PEERS, user);
  expect(await peersAt('A', GLOBAL_PORT, `${id}+regions`)).toEqual(['"B" 10370', '"C" 10380']);
  expect(await peersAt('B', PORTS.B, `${id}+regions`)).toEqual(['"A" 10360', '"C" 10380']);
  for (const user of ['other+regions', `${id}+region`])
    expect(await peersAt('A', GLOBAL_PORT, user), 'refused').toEqual([]);
});

test('with --cassandra-peers every driver finds each data center', async () => {
  const listing = await openApiDeployment('cassandra', { context, settings: { cassandraPeers: true } });
  const until = (promise) => listing.regions.until(promise);
  const connection = await until(signIn({ connect: () => listing.endpoint('A').connect(GLOBAL_PORT) }));
  const { text } = await until(answerOf((frame) => connection.request(frame), PEERS));
  expect(text.split(' | ').slice(1)).toEqual(['"B" 10370', '"C" 10380']);
  await listing.regions.close();
});

test.each(["'replication_factor': 3", "'datacenter1': 1"])(
  'NetworkTopologyStrategy with %s shows one replica in each region, and DESCRIBE what was typed',
  async (factor) => {
    await run(`CREATE KEYSPACE ks WITH replication = {'class': 'NetworkTopologyStrategy', ${factor}}`);
    const [[replication]] = await run(
      "SELECT replication FROM system_schema.keyspaces WHERE keyspace_name = 'ks'",
    );
    expect(replication).toEqual({
      A: '1',
      B: '1',
      C: '1',
      class: 'org.apache.cassandra.locator.NetworkTopologyStrategy',
    });
    expect((await run('DESCRIBE KEYSPACE ks'))[0][3]).toContain(factor.split(':')[0]);
    await run('DROP KEYSPACE ks');
  },
);
