// Orrery, started as `npm start` starts it, and mongod from PATH, each with the official driver.
// The driver comes from `npm ci --prefix conformance`.
import { setTimeout as sleep } from 'node:timers/promises';
import { MongoClient, startMongod } from '../../conformance/harness/mongo-servers.mjs';
import { targetsOf } from './comparison.mjs';
import { startBuilds } from './servers.mjs';

/** As a region does, the primary acknowledges a write once it is in its own journal. */
const writeConcern = { w: 1, journal: true };

/** Connected clients, the primary's first. */
export async function startMembers(count) {
  if (count === 1) return [await startMongod()];
  const clients = [];
  while (clients.length < count) clients.push(await startMongod('--replSet', 'bench'));
  const members = clients.map(({ uri }, _id) => ({
    _id,
    host: new URL(uri).host,
    priority: _id === 0 ? 1 : 0,
  }));
  await clients[0].db('admin').command({ replSetInitiate: { _id: 'bench', members } });
  for (const [at, client] of clients.entries())
    while (!(await client.db('admin').command({ hello: 1 }))[at === 0 ? 'isWritablePrimary' : 'secondary'])
      await sleep(200);
  return clients;
}

/**
 * Returns a target for each server, whose client is what `clientOf` makes of a journaled database and the server's
 * connection string. Several `regions` stand beside a replica set of as many members.
 */
export async function startMongoTargets(clientOf, regions = 1) {
  const [servers, members] = await Promise.all([startBuilds({ regions }), startMembers(regions)]);
  const open = async (uri) => clientOf((await MongoClient.connect(uri)).db('bench', { writeConcern }), uri);
  return targetsOf(servers, ({ apis }) => open(apis.mongo), {
    name: regions === 1 ? 'mongod' : 'The replica set',
    pid: members.map(({ pid }) => pid),
    client: await open(members[0].uri),
    checkpoint: () => Promise.all(members.map((member) => member.db('admin').command({ fsync: 1 }))),
  });
}
