import { expect, test } from 'vitest';
import { rangeIdOf, shardOf } from '../../../src/account/index.ts';
import { changeAny, indexBody, rowsOf } from '../../kit/secondary-index.ts';
import { SimulatedCluster } from './simulated-cluster.ts';

test('an index over two shards converges after moves and a crash of its builder', {
  timeout: 120_000,
}, () => {
  const cluster = new SimulatedCluster(1, 'Session', { regions: ['A'], nodes: ['A1', 'A2'], shards: 2 });
  return cluster.play(async () => {
    await cluster.until(() => cluster.isSettled());
    await cluster.manage('A1', 'PATCH', '/account', { balancing: false });
    await cluster.request('A1', 'DELETE', '/dbs/d/colls/c');
    await cluster.request('A1', 'POST', '/dbs/d/colls', { id: 'c', partitionKey: { paths: ['/pk'] } });
    const node = () => [...cluster.running.keys()][0];
    const record = (id) =>
      Object.values(cluster.running.get(node()).node.account.containers).find(
        (one) => one.definition.id === id,
      );
    const work = async () => {
      for (let count = 0; count < 25; count++) {
        changeAny(cluster.engine(node()).items, cluster.random).catch(() => undefined);
        await cluster.sleep(100);
      }
    };
    await work();
    const created = await cluster.request('A1', 'POST', '/dbs/d/colls', indexBody(), {
      'x-ms-offer-throughput': '12000',
    });
    expect(created.status).toBe(201);
    for (const id of ['i', 'c']) {
      await work();
      const [partition] = record(id).partitions;
      const move = {
        container: `d/${id}`,
        range: rangeIdOf(partition),
        shard: 1 - shardOf(record(id), partition),
      };
      expect((await cluster.manage('A1', 'POST', '/move', move)).status).toBeLessThan(300);
    }
    await work();
    const builder = cluster.leader('A', shardOf(record('i'), record('i').partitions[0]));
    cluster.crash(builder);
    await work();
    await cluster.start(builder);
    await cluster.until(() => cluster.isSettled());
    await work();
    await cluster.sleep(8_000);
    const { actual, expected } = await rowsOf(cluster.engine(node()).items);
    expect(expected.length).toBeGreaterThan(5);
    expect(actual).toEqual(expected);
  });
});
