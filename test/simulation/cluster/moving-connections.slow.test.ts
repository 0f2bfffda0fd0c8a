// Cassandra and Gremlin clients keep their connections while the shard behind them changes its leader.
import { expect, test, vi } from 'vitest';
import { ApiConnections } from '../../../src/deployment/index.ts';
import { API_LOADERS } from '../../../src/region/index.ts';
import { USER } from '../../kit/api-deployment.ts';
import {
  CREATE_KEYSPACE,
  errorCodeOf,
  frame,
  queryFrame,
  signIn,
  sized,
  startupFrame,
} from '../../kit/cql-client.ts';
import { createGraph, gremlinClient } from '../../kit/gremlin-client.ts';
import { MemoryConnection } from '../../kit/memory-connection.ts';
import { KEY, SimulatedCluster } from './simulated-cluster.ts';

// Simulated time must not wait for a module to load.
for (const api of ['cassandra', 'gremlin'] as const) {
  const create = await API_LOADERS[api]();
  vi.spyOn(API_LOADERS, api).mockImplementation(async () => create);
}

/** The global port of B1, in a read region, leads to region A. */
const NODES = ['A1', 'A2', 'A3', 'B1'];
const SIGN_IN = frame(0x0f, sized(4, `\0${USER}\0${KEY}`));

async function ask(connection: MemoryConnection, request: Buffer): Promise<Buffer> {
  const response = await connection.request(request);
  expect(errorCodeOf(response), String(response)).toBeUndefined();
  return response;
}

/** `story` gets the endpoints of each node, and a function that has every shard handed over. */
function play(seed: number, shards: number, story) {
  const plan = { shards, regions: ['A', 'B'], nodes: NODES, multipleWriteRegions: false };
  const cluster = new SimulatedCluster(seed, 'Session', plan);
  return cluster.play(async () => {
    await cluster.until(() => shards === 1 || cluster.isSettled());
    await cluster.sleep(2_000);
    await createGraph({ engine: cluster.engine('A1') });
    const fronts = NODES.map((name) => new ApiConnections(cluster.running.get(name).node.router.globalApis));
    const endpoints = fronts.map((front) => (api) => ({
      connect: () => new MemoryConnection((one) => front.accept(api, one)),
    }));
    const admin = await signIn(endpoints[0]('cassandra'), KEY);
    await ask(admin, queryFrame(CREATE_KEYSPACE));
    await ask(admin, queryFrame('CREATE TABLE ks.t (k text PRIMARY KEY, n counter)'));
    await cluster.sleep(1_000);
    const handOver = async () => {
      for (let number = 0; number < shards; number++) {
        const shard = cluster.running.get(cluster.leader('A', number)).node.shards.get(number);
        shard.resign();
        for (let step = 0; step < 300; step++) {
          for (const front of fronts) front.dropStale();
          await cluster.sleep(10);
        }
        await cluster.until(() => cluster.leader('A', number) && (shards === 1 || cluster.isSettled()));
      }
    };
    await story(cluster, endpoints, handOver);
  });
}

test.each([
  [1, 1],
  [2, 2],
  [3, 3],
])('callers that never pause lose no request, and none runs twice (seed %i, %i shards)', (seed, shards) =>
  play(seed, shards, async (cluster, endpoints, handOver) => {
    let isOver = false;
    const repeat = async (write) => {
      let count = 0;
      for (; !isOver; count++) await write();
      return count;
    };
    const callers = endpoints.flatMap((endpoint, at) => [
      async () => {
        const cql = await signIn(endpoint('cassandra'), KEY);
        await ask(cql, queryFrame('USE ks'));
        const count = await repeat(() => ask(cql, queryFrame(`UPDATE t SET n = n + 1 WHERE k = '${at}'`)));
        const row = await ask(cql, queryFrame(`SELECT n FROM t WHERE k = '${at}'`));
        expect(row.readUInt32BE(row.length - 4)).toBe(count);
      },
      async () => {
        const { submit } = gremlinClient(endpoint('gremlin'), 'graph', KEY);
        const count = await repeat(() => submit(`g.addV().property('pk', '${at}')`));
        expect((await submit(`g.V().has('pk', '${at}').count()`)).map(Number)).toEqual([count]);
      },
    ]);
    const move = async () => {
      await cluster.sleep(200);
      await handOver();
      isOver = true;
    };
    await Promise.all([move(), ...callers.map((caller) => caller())]);
  }),
);

test('a conversation moves at any point: before its handshake, in it, and in a frame', () =>
  play(4, 1, async (_cluster, endpoints, handOver) => {
    const query = queryFrame('SELECT n FROM ks.t');
    const begin = async (endpoint) => {
      const [silent, started] = [0, 1].map(() => endpoint('cassandra').connect());
      await started.request(startupFrame());
      const split = await signIn(endpoint('cassandra'), KEY);
      split.send(query.subarray(0, 12));
      const challenged = endpoint('gremlin').connect();
      const send = (op, args) => challenged.request(JSON.stringify({ requestId: 'r', op, args }));
      await send('eval', { gremlin: 'g.inject(7)' });
      return async () => {
        await ask(silent, startupFrame());
        await ask(started, SIGN_IN);
        await ask(split, query.subarray(12));
        const response = await send('authentication', { SASL: btoa(`\0/dbs/db/colls/graph\0${KEY}`) });
        expect(JSON.parse(response).result.data).toEqual([7]);
      };
    };
    const rests = await Promise.all(endpoints.map(begin));
    await handOver();
    for (const rest of rests) await rest();
  }));

test('a client hears of the schema changes during and after a move', () =>
  play(5, 1, async (cluster, endpoints, handOver) => {
    const listener = await signIn(endpoints[0]('cassandra'), KEY);
    await ask(listener, frame(0x0b, Buffer.of(0, 1), sized(2, 'SCHEMA_CHANGE')));
    const { resources } = cluster.engine(cluster.leader('A'));
    await Promise.all([handOver(), resources.deleteContainer({ database: 'ks', container: 't' })]);
    expect(String(await listener.receive())).toMatch(/DROPPED.*TABLE/s);
    await ask(await signIn(endpoints[1]('cassandra'), KEY), queryFrame('DROP KEYSPACE ks'));
    expect(String(await listener.receive())).toMatch(/DROPPED.*KEYSPACE/s);
  }));
