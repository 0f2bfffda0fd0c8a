import { expect, test, vi } from 'vitest';
import { API_LOADERS } from '../../../src/region/index.ts';
import { MemoryConnection } from '../../kit/memory-connection.ts';
import { connectMongo } from '../../kit/mongo-client.ts';
import { KEY, SimulatedCluster } from './simulated-cluster.ts';

// Simulated time must not wait for a module to load.
const create = await API_LOADERS.mongo();
vi.spyOn(API_LOADERS, 'mongo').mockImplementation(async () => create);

function connect(cluster, name) {
  const apis = cluster.running.get(name).node.router.apis();
  return connectMongo({ connect: () => new MemoryConnection((one) => apis.accept('mongo', one)) }, KEY);
}

test.each([1, 2])('a standby recognizes retries after a takeover (shards: %i)', (shards) => {
  const cluster = new SimulatedCluster(1, 'Session', { shards });
  const commands = ['x', 'y']
    .flatMap((name) => [
      { insert: name, documents: [{ _id: 1 }, { _id: 2 }] },
      { update: name, updates: [{ q: { _id: 1 }, u: { $inc: { n: 1 } } }] },
      { delete: name, deletes: [{ q: { n: null }, limit: 1 }] },
    ])
    .map((command, id) => ({ ...command, lsid: { id }, txnNumber: 1 }));
  const sendAll = async (name) => {
    const { run, find } = await connect(cluster, name);
    const counts = [];
    for (const command of commands) counts.push((await run(command)).n);
    expect(counts).toEqual([2, 1, 1, 2, 1, 1]);
    for (const collection of ['x', 'y']) expect(await find(collection)).toEqual([{ _id: 1, n: 1 }]);
  };
  return cluster.play(async () => {
    await cluster.until(() => shards === 1 || cluster.isSettled());
    const first = cluster.leader('A');
    await sendAll(first);
    cluster.crash(first);
    await cluster.until(() => cluster.leader('A') && cluster.running.get(cluster.leader('A')).node.isReady);
    await sendAll(cluster.leader('A'));
    // Now with some shards in another process than the API.
    await cluster.start(first);
    await cluster.sleep(15_000);
    await sendAll(first);
  });
});
