import { expect, onTestFinished, test, vi } from 'vitest';
import { DatabaseError } from '../../../src/errors/index.ts';
import { containerOf, placement } from './growth-kit.ts';
import { SimulatedCluster } from './simulated-cluster.ts';

const PATH = { database: 'd', container: 'k' };
const NODES = ['A1', 'A2', 'B1'];

test('the deletion of a partition key outlasts a split, a move, a trim and a crash', () => {
  const cluster = new SimulatedCluster(1, 'Session', { shards: 2, regions: ['A', 'B'], nodes: NODES });
  return cluster.play(async () => {
    await cluster.manage('A1', 'PATCH', '/account', { balancing: false });
    await cluster.request('A1', 'POST', '/dbs/d/colls', { id: 'k', partitionKey: { paths: ['/pk'] } });
    await cluster.until(() => cluster.isSettled());
    await cluster.sleep(1_000);
    const partitionsIn = (region) =>
      containerOf(cluster, 'k').partitions.map(({ number }, place) => {
        const shard = placement(cluster, 'k')[place];
        const { node } = cluster.running.get(cluster.leader(region, shard));
        return node.shards.get(shard).leased.region.partitions.get(number);
      });
    const create = (id, pk = 'p') =>
      cluster
        .engine('A1')
        .items.create({ path: PATH, partitionKey: [pk], body: Buffer.from(JSON.stringify({ id, pk })) });
    await Promise.all([create('other', 'q'), ...Array.from({ length: 1_100 }, (_, n) => create(`${n}`))]);
    // In every partition, the background task waits as if its region could not write.
    const held = vi.spyOn(Object.getPrototypeOf(partitionsIn('A')[0].writes), 'deleteHidden');
    held.mockImplementation(() => {
      throw new DatabaseError('WriteForbidden', 'held');
    });
    onTestFinished(() => held.mockRestore());
    await cluster.engine('A1').items.deletePartitionKey({ path: PATH, partitionKey: ['p'] });
    await create('after');
    const expectHidden = async () => {
      await cluster.sleep(6_000);
      for (const node of cluster.running.keys()) {
        const { rows } = await cluster.engine(node).items.list({ path: PATH, partitionKey: ['p'] });
        expect(rows.map((row) => JSON.parse(String(row)).id)).toEqual(['after']);
      }
    };
    const positionsIn = (region) => partitionsIn(region).map(({ applied }) => applied);
    const stored = (region) => positionsIn(region).reduce((sum, { itemCount }) => sum + itemCount, 0);
    const order = async (action, body) =>
      expect((await cluster.manage('A1', 'POST', action, { container: 'k', ...body })).body.isDone).toBe(
        true,
      );

    await order('/split', {});
    await expectHidden();
    const shard = 1 - placement(cluster, 'k')[0];
    for (const { id } of containerOf(cluster, 'k').partitions) await order('/move', { range: id, shard });
    await expectHidden();
    cluster.crash(cluster.leader('A', shard), { losesDisk: true });
    await cluster.until(() => cluster.leader('A', 0) && cluster.leader('A', 1));
    await expectHidden();
    expect(['A', 'B'].map(stored)).toEqual([1_102, 1_102]);

    held.mockRestore();
    const running = () => ['A', 'B'].flatMap(positionsIn).flatMap(({ keyDeletions }) => keyDeletions);
    await cluster.until(() => running().length === 0);
    expect(['A', 'B'].map(stored)).toEqual([2, 2]);
    await expectHidden();
  });
});
