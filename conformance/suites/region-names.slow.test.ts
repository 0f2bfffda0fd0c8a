/** A region that the user calls `westus` answers to that name and to `West US`. */
import { CosmosClient } from '@azure/cosmos';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { cassandraClients } from '../harness/cassandra.ts';
import { mongoClients, replicaSetUri } from '../harness/mongo.ts';
import { KEY } from '../harness/sdks.ts';
import { ServerProcess } from '../harness/server-process.ts';

const flags = ['--regions', 'westus,northeurope', '--topology', 'star:West US'];
const server = await ServerProcess.startAlone({ flags });
afterAll(() => server.dispose());
const [cassandra, mongo] = [cassandraClients(), mongoClients()];
const SPELLINGS = [
  ['westus', 'northeurope'],
  ['West US', 'North Europe'],
];

async function manage(method, path, body?) {
  const response = await fetch(server.management + path, { method, body: JSON.stringify(body) });
  expect(response.status, `${method} ${path}`).toBe(200);
  return response.json();
}

test('a Cassandra data center has the given name', async () => {
  for (const [{ apis }, localDataCenter] of [
    [server, 'westus'],
    [server.region(1), 'northeurope'],
  ]) {
    const client = cassandra({ ...apis.cassandra, localDataCenter });
    const { rows } = await client.execute('SELECT data_center FROM system.local');
    expect(rows[0].data_center).toBe(apis.cassandra.localDataCenter);
    await client.shutdown();
  }
});

test.each(['northeurope', 'North Europe'])('a NoSQL client can prefer %s', async (north) => {
  const connectionPolicy = { preferredLocations: [north] };
  const client = new CosmosClient({ endpoint: server.endpoint, key: KEY, connectionPolicy });
  onTestFinished(() => client.dispose());
  await client.databases.readAll().fetchAll();
  expect(await client.getReadEndpoint()).toBe(server.region(1).endpoint);
});

test('a MongoDB tag has the given name', async () => {
  const client = mongo(
    `${replicaSetUri(server.apis.mongo)}&readPreference=nearest&readPreferenceTags=region:northeurope`,
  );
  const { tags } = await client.db('admin').command({ hello: 1 }, { readPreference: client.readPreference });
  expect(tags).toEqual({ region: 'northeurope' });
  await client.db('d').collection('c').insertOne({});
  await client.close();
});

test.each(SPELLINGS)('management takes %s and %s', async (west, north) => {
  await expect
    .poll(async () => (await manage('GET', `/slas?region=${west}`)).load.summary.requests)
    .toBeGreaterThan(0);
  expect((await fetch(`${server.management}/sql/${west}/dbs`)).status).toBe(401);
  const change = { regions: [west, north], topology: { kind: 'star', hub: north } };
  expect((await manage('PATCH', '/account', change)).topology.hub).toBe('North Europe');
  await manage('POST', '/faults', { kind: 'isolate', region: west });
  await manage('POST', '/faults', { kind: 'cut', from: west, to: north });
  await manage('POST', '/faults', { kind: 'request', match: { region: north }, effect: 'gone', count: 1 });
  expect(await manage('GET', '/faults')).toMatchObject([
    { region: 'West US' },
    { to: 'North Europe' },
    { match: { region: 'North Europe' } },
  ]);
  await manage('POST', '/faults/kill', { region: north });
  await manage('POST', '/faults/quiesce');
});

test('the ready line shows the names as Azure spells them', () => {
  expect(server.regions.map(({ name }) => name)).toEqual(SPELLINGS[1]);
});
