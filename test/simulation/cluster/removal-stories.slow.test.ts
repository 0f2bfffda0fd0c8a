// A running account loses its highest shards.
import { expect, test } from 'vitest';
import { movesOf } from '../../../src/account/index.ts';
import { account, addShards, anyNode, placement, spread, underLoad } from './growth-kit.ts';
import { connect } from './mongo-story.ts';
import { SimulatedCluster } from './simulated-cluster.ts';

const PLAN = { regions: ['A', 'B'], nodes: ['A1', 'A2', 'B1', 'B2'], shards: 3 };
const SLOW = { timeout: 120_000 };

function play(level: string, plan: object, story: (cluster: SimulatedCluster) => Promise<void>) {
  const cluster = new SimulatedCluster(1, level, { ...PLAN, ...plan });
  Object.assign(cluster.settings, { probeSeconds: 5 });
  return cluster.play(async () => {
    await cluster.until(() => cluster.isSettled());
    await cluster.sleep(6_000);
    await story(cluster);
  });
}

async function remove(cluster: SimulatedCluster, count: unknown) {
  const { status, body } = await cluster.manage(anyNode(cluster), 'POST', '/shards/remove', { count });
  return { status, ...body };
}

/** Waits until neither a database nor a node has anything of the shard. */
function erased(cluster: SimulatedCluster, name: string) {
  const rows = () =>
    Object.values(cluster.logs)
      .flatMap(({ streams }) => [...streams].filter(([stream]) => stream.endsWith(name)))
      .flatMap(([, { batches, blobs }]) => [...batches, ...blobs]);
  const stores = () => [...cluster.running.values()].flatMap((node) => [...node.stores.keys()]);
  return cluster.until(() => rows().length === 0 && !stores().some((path) => path.includes(`${name}/`)));
}

test.each(['Session', 'Strong'])(
  'at %s three shards become one and then two, and no request fails',
  SLOW,
  (level) =>
    play(level, {}, async (cluster) => {
      const { statuses } = await underLoad(cluster, async () => {
        await cluster.sleep(2_000);
        expect(await remove(cluster, 2)).toMatchObject({ removed: [1, 2], isDone: true });
        expect(placement(cluster)).toEqual([0, 0, 0]);
        await erased(cluster, 'shard-1');
        await erased(cluster, 'shard-2');
        for (const { host } of cluster.running.values()) expect([...host.main.shards.keys()]).toEqual([0]);
        expect(await addShards(cluster, { count: 1 })).toMatchObject({ added: [1], isDone: true });
        await spread(cluster);
      });
      expect([...statuses].filter((status) => ![200, 201, 404].includes(status))).toEqual([]);
      expect((await cluster.manage('A1', 'GET', '/readyz')).status).toBe(200);
    }),
);

test(
  'a removal outlasts a restart of all nodes, and a node that was down meanwhile erases the shard',
  SLOW,
  () =>
    play('Session', {}, async (cluster) => {
      for (const id of 'abcdefgh') expect(await cluster.client('A1').upsert({ id })).toBe(201);
      const late = cluster.leader('B', 2);
      void remove(cluster, 1);
      while (movesOf(account(cluster)).length === 0) await cluster.sleep(1);
      for (const name of PLAN.nodes) cluster.crash(name);
      for (const name of PLAN.nodes.filter((one) => one !== late)) await cluster.start(name);
      await cluster.until(() => !placement(cluster).includes(2));
      await cluster.until(() => account(cluster).shards.length === 2);
      await cluster.start(late);
      await erased(cluster, 'shard-2');
      await cluster.until(() => cluster.isSettled());
      for (const name of PLAN.nodes) expect(await cluster.items(name)).toHaveLength(8);
    }),
);

test('pinned ranges leave with balancing off, and the collections of a database stay together', SLOW, () =>
  play('Session', { regions: ['A'], nodes: ['A1', 'A2'] }, async (cluster) => {
    await cluster.manage('A1', 'PATCH', '/account', { balancing: false });
    const { run } = await connect(cluster);
    const names = ['x', 'y', 'z'];
    for (const insert of names) await run({ insert, documents: [{ _id: 1 }] });
    await cluster.manage('A1', 'POST', '/move', { container: 'x', shard: 2 });
    await cluster.until(() => names.every((id) => placement(cluster, id)[0] === 2));
    const removing = remove(cluster, 1);
    await cluster.until(async () => (await cluster.manage('A1', 'GET', '/shards')).body[2].isDraining);
    expect(await addShards(cluster, { count: 1 })).toMatchObject({ status: 409 });
    const back = { container: 'c', range: `${placement(cluster).indexOf(0)}`, shard: 2 };
    expect((await cluster.manage('A1', 'POST', '/move', back)).status).toBe(409);
    await cluster.request('A1', 'POST', '/dbs/d/colls', { id: 'new', partitionKey: { paths: ['/id'] } });
    expect(placement(cluster, 'new')).not.toEqual([2]);
    expect(await removing).toMatchObject({ isDone: true });
    expect(new Set(names.flatMap((id) => placement(cluster, id))).size).toBe(1);
    for (const count of names) expect(await run({ count })).toMatchObject({ n: 1 });
  }),
);

test('bad requests remove no shard, and 0 calls a removal off', SLOW, () =>
  play('Session', { regions: ['A'], nodes: ['A1', 'A2'], shards: 2 }, async (cluster) => {
    for (const count of [undefined, -1, 1.5, '1', 2])
      expect(await remove(cluster, count), `${count}`).toMatchObject({ status: 400 });
    const removing = remove(cluster, 1);
    await cluster.until(() => !placement(cluster).includes(1));
    expect(await remove(cluster, 0)).toMatchObject({ removed: [], isDone: true });
    expect(await removing).toMatchObject({ isDone: false });
    await cluster.sleep(20_000);
    expect(account(cluster).shards).toHaveLength(2);
    await spread(cluster);
  }),
);
