// Clients of the MongoDB, Cassandra and Gremlin APIs keep their connections while their account gains shards.
import { expect, test, vi } from 'vitest';
import { ApiConnections } from '../../../src/deployment/index.ts';
import { API_LOADERS } from '../../../src/region/index.ts';
import { CREATE_KEYSPACE, errorCodeOf, frame, queryFrame, signIn, sized } from '../../kit/cql-client.ts';
import { createGraph, gremlinClient } from '../../kit/gremlin-client.ts';
import { MemoryConnection } from '../../kit/memory-connection.ts';
import { connectMongo } from '../../kit/mongo-client.ts';
import { account, addShards, placement } from './growth-kit.ts';
import { nextBatchOf, transactionOf } from './mongo-story.ts';
import { KEY, SimulatedCluster } from './simulated-cluster.ts';

// Simulated time must not wait for a module to load.
for (const api of ['cassandra', 'gremlin'] as const) {
  const create = await API_LOADERS[api]();
  vi.spyOn(API_LOADERS, api).mockImplementation(async () => create);
}

const NODES = ['A1', 'A2', 'A3'];
const DOCUMENTS = Array.from({ length: 4 }, (_, _id) => ({ _id }));

/** Each function of the result uses what one client has open, and fails if that is lost. */
async function openClients(cluster: SimulatedCluster, name: string, connections: ApiConnections) {
  const endpoint = (api) => ({ connect: () => new MemoryConnection((one) => connections.accept(api, one)) });
  const { run } = await connectMongo(endpoint('mongo'), KEY);
  await run({ insert: name, documents: DOCUMENTS });
  const { cursor } = await run({ find: name, batchSize: 0, lsid: { id: name } });
  const stream = (await run({ aggregate: name, pipeline: [{ $changeStream: {} }], cursor: {} })).cursor;
  const transactions = [0, 1, 2, 3].map(() => transactionOf(run));
  for (const [at, statement] of transactions.entries())
    await statement({ insert: name, documents: [{ _id: `first ${at}` }] });

  const cql = await signIn(endpoint('cassandra'), KEY);
  const ask = async (request: Buffer) => {
    const response = await cql.request(request);
    expect(errorCodeOf(response), String(response)).toBeUndefined();
    return response;
  };
  await ask(queryFrame(CREATE_KEYSPACE.replace('KEYSPACE', 'KEYSPACE IF NOT EXISTS')));
  await ask(queryFrame('CREATE TABLE IF NOT EXISTS ks.t (k text PRIMARY KEY)'));
  await ask(queryFrame('USE ks'));
  const prepared = await ask(frame(9, sized(4, `INSERT INTO t (k) VALUES ('${name}')`)));
  const execute = frame(10, prepared.subarray(13, 15 + prepared.readUInt16BE(13)), Buffer.of(0, 6, 0));

  const { submit } = gremlinClient(endpoint('gremlin'), 'graph', KEY);
  await submit("g.addV().property(id, name).property('pk', name)", { name });
  return {
    async use() {
      await Promise.all([run({ count: name }), ask(execute)]);
      expect(await submit('g.V(name).id()', { name })).toEqual([name]);
    },
    async finish() {
      expect((await run(nextBatchOf(cursor))).cursor.nextBatch).toEqual(DOCUMENTS);
      for (const [at, statement] of transactions.entries()) {
        await statement({ insert: name, documents: [{ _id: `second ${at}` }] });
        await statement({ commitTransaction: 1 });
      }
      await cluster.sleep(200);
      expect((await run(nextBatchOf(stream))).cursor.nextBatch).toHaveLength(8);
    },
  };
}

test.each([
  [1, 1, 1],
  [2, 1, 2],
  [3, 1, 5],
  [4, 2, 3],
])(
  'connections, cursors, statements and transactions go on (seed %i: %i shards gain %i)',
  (seed, shards, count) => {
    const cluster = new SimulatedCluster(seed, 'Session', { shards, regions: ['A'], nodes: NODES });
    return cluster.play(async () => {
      await cluster.until(() => shards === 1 || cluster.isSettled());
      await cluster.manage('A1', 'PATCH', '/account', { balancing: false });
      await cluster.sleep(2_000);
      await createGraph({ engine: cluster.engine('A1') });
      const endpoints = NODES.map((name) => new ApiConnections(cluster.running.get(name).node.router.apis));
      const clients = [];
      for (const [at, name] of NODES.entries()) clients.push(await openClients(cluster, name, endpoints[at]));
      let isGrown = false;
      const using = clients.map(async ({ use }, at) => {
        for (; !isGrown; await cluster.sleep(20)) {
          endpoints[at].dropStale();
          await use();
        }
      });
      const grow = async () => {
        expect(await addShards(cluster, { count })).toMatchObject({ isDone: true });
        await cluster.until(() => cluster.isSettled());
        const move = { container: 'db/graph', range: '0', shard: shards };
        expect((await cluster.manage('A1', 'POST', '/move', move)).body).toMatchObject({ isDone: true });
        await cluster.sleep(2_000);
        isGrown = true;
      };
      await Promise.all([...using, grow()]);
      const leaders = new Set(account(cluster).shards.map((_, shard) => cluster.leader('A', shard)));
      expect([leaders.size, placement(cluster, 'graph')]).toEqual([Math.min(3, shards + count), [shards]]);
      for (const { finish } of clients) await finish();
    });
  },
);
