import { expect, test } from 'vitest';
import { movesOf } from '../../../src/account/index.ts';
import { account, addShards, anyNode, placement, prepare, spread, underLoad } from './growth-kit.ts';
import { SimulatedCluster } from './simulated-cluster.ts';

const TWO_REGIONS = { regions: ['A', 'B'], nodes: ['A1', 'A2', 'B1', 'B2'] };

function play(level: string, plan: object, story: (cluster: SimulatedCluster) => Promise<void>) {
  const cluster = new SimulatedCluster(1, level, { ...TWO_REGIONS, ...plan });
  return cluster.play(() => story(cluster));
}

test.each(['Session', 'Strong'])('at %s an account grows from one shard to two under load', (level) =>
  play(level, {}, async (cluster) => {
    await prepare(cluster, 2);
    const { acknowledged } = await underLoad(cluster, async () => {
      await cluster.sleep(1_000);
      expect(await addShards(cluster, { count: 1 })).toMatchObject({ added: [1], isDone: true });
      await spread(cluster);
    });
    const ends = acknowledged.map(({ endMs }) => endMs);
    expect(Math.max(...ends.slice(1).map((endMs, index) => endMs - ends[index]))).toBeLessThan(5_000);
  }),
);

test.each([
  ['Session', true],
  ['Strong', false],
  ['BoundedStaleness', false],
])('at %s, no request fails while the only shard becomes one of three', (level, multipleWriteRegions) =>
  play(level, { multipleWriteRegions }, async (cluster) => {
    await cluster.sleep(3_000);
    const { statuses, acknowledged } = await underLoad(
      cluster,
      async () => {
        await cluster.sleep(200);
        expect(await addShards(cluster, { count: 2 })).toMatchObject({ isDone: true });
        await cluster.sleep(1_000);
      },
      4,
    );
    expect([...statuses].filter((status) => ![200, 201, 404].includes(status))).toEqual([]);
    expect(Math.max(...acknowledged.map(({ startMs, endMs }) => endMs - startMs))).toBeLessThan(3_000);
  }),
);

test('ranges spread over new shards in parallel, without a failed request, and a new shard fails over alone', () =>
  play('Session', { shards: 2, multipleWriteRegions: false }, async (cluster) => {
    await prepare(cluster, 4);
    await cluster.until(() => placement(cluster).toSorted().join('') === '0011' && cluster.isSettled());
    let mostMoves = 0;
    cluster.running.get('A1').node.directory.onChange((state) => {
      mostMoves = Math.max(mostMoves, movesOf(state).length);
    });
    const { statuses } = await underLoad(cluster, async () => {
      expect(await addShards(cluster, { count: 2 })).toMatchObject({ added: [2, 3], isDone: true });
      await spread(cluster);
    });
    expect([...statuses].filter((status) => ![200, 201, 404].includes(status))).toEqual([]);
    expect(mostMoves).toBe(2);
    expect((await cluster.manage('A1', 'POST', '/regions/failover', { region: 'B', shard: 3 })).status).toBe(
      200,
    );
    expect(
      account(cluster)
        .shards.map(({ writer = 'A' }) => writer)
        .join(''),
    ).toBe('AAAB');
  }));

test.each([
  ['the coordinator', 1, (cluster) => cluster.coordinator],
  ['the coordinator', 2, (cluster) => cluster.coordinator],
  ['the leader of shard 0', 1, (cluster) => cluster.leader('A')],
])('%s dies while an account of %i gains a shard', (_who, shards, victimOf) =>
  play('Strong', { shards }, async (cluster) => {
    await prepare(cluster, shards + 1);
    await underLoad(cluster, async () => {
      const victim = victimOf(cluster);
      const ordered = addShards(cluster, { count: 1 });
      while (account(cluster).shards?.length !== shards + 1) await cluster.sleep(1);
      cluster.crash(victim, { losesDisk: true });
      await cluster.until(() => cluster.leader('A', shards) && cluster.leader('B', shards));
      await cluster.start(victim);
      await Promise.all([ordered, spread(cluster)]);
    });
    expect(account(cluster).shards).toHaveLength(shards + 1);
  }),
);

test('a region that is cut off while the account grows catches up', () =>
  play('Session', {}, async (cluster) => {
    await prepare(cluster, 2);
    await underLoad(cluster, async () => {
      const heal = cluster.isolate(['B1', 'B2']);
      await cluster.until(async () => (await cluster.manage('A1', 'GET', '/account')).status === 200);
      await cluster.sleep(6_000);
      const { body } = await cluster.manage('A1', 'POST', '/shards/add', { count: 1 });
      expect(body).toMatchObject({ added: [1], isDone: false });
      heal();
      await spread(cluster);
    });
  }));

test('a node opens only the shards that it holds, and deletes the stores that it lost while it was down', () =>
  play('Session', { shards: 3, regions: ['A'], nodes: ['A1', 'A2'] }, async (cluster) => {
    await prepare(cluster, 3);
    cluster.crash('A2');
    for (const name of ['A3', 'A4', 'A5', 'A6']) await cluster.start(name);
    await cluster.until(async () => (await addShards(cluster, { count: 3 })).status === 200);
    await cluster.start('A2');
    const each = (count) => [...cluster.running.values()].map(count).join('');
    await cluster.until(() => cluster.isSettled() && each(({ node }) => node.shards.size) === '222222');
    await cluster.until(() => each(({ stores }) => stores.size) === '222222');
  }));

test('bad requests add no shard', () =>
  play('Session', { regions: ['A'], nodes: ['A1'] }, async (cluster) => {
    for (const body of [
      {},
      { count: 0 },
      { count: 1.5 },
      { count: '1' },
      { count: 4_096 },
      { count: 1, to: 2 },
    ])
      expect(await addShards(cluster, body), JSON.stringify(body)).toMatchObject({ status: 400 });
    expect((await cluster.manage(anyNode(cluster), 'GET', '/shards')).body).toHaveLength(1);
  }));
