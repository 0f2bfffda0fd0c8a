import { expect, test } from 'vitest';
import { movesOf } from '../../../src/account/index.ts';
import { account, addShards, anyNode, placement, prepare, spread, underLoad } from './growth-kit.ts';
import { DOCS, SimulatedCluster } from './simulated-cluster.ts';

const ONE_REGION = { regions: ['A'], nodes: ['A1', 'A2', 'A3'] };
const TWO_REGIONS = { regions: ['A', 'B'], nodes: ['A1', 'A2', 'B1', 'B2'] };
const isWritten = (status) => status === 200 || status === 201;

function play(level: string, plan: object, story: (cluster: SimulatedCluster) => Promise<void>) {
  const cluster = new SimulatedCluster(1, level, { logGroups: ['b', 'c'], ...plan });
  return cluster.play(() => story(cluster));
}

/** Adds shard 1 in the group `b`, and waits for its range. Returns an item's id in each of the two shards. */
async function growInto(cluster: SimulatedCluster): Promise<string[]> {
  await prepare(cluster, 2);
  expect(await addShards(cluster, { count: 1 })).toMatchObject({ logGroups: ['b'], isDone: true });
  await spread(cluster);
  const ranges = (await cluster.manage('A1', 'GET', '/shards')).body.map((row) => row.ranges['d/c'][0]);
  const ids = [];
  for (let number = 0; !ids[0] || !ids[1]; number++) {
    const id = `probe-${number}`;
    const { headers } = await cluster.request(
      'A1',
      'POST',
      DOCS,
      { id },
      { 'x-ms-documentdb-partitionkey': `["${id}"]` },
    );
    ids[ranges.indexOf(headers[headers.indexOf('x-ms-session-token') + 1].split(':')[0])] = id;
  }
  return ids;
}

async function restart(cluster: SimulatedCluster, name: string, groups?: object): Promise<void> {
  cluster.crash(name);
  await cluster.start(name, { groups });
  await cluster.until(async () =>
    (await cluster.manage(name, 'GET', '/cluster')).body.nodes.every(({ isLive }) => isLive),
  );
  await cluster.until(async () => (await cluster.manage(name, 'GET', '/account')).status === 200);
  await cluster.sleep(2_000);
}

async function statusOf(cluster: SimulatedCluster, group: string) {
  const { body } = await cluster.manage(anyNode(cluster), 'GET', '/log-groups');
  return body.find?.(({ name }) => name === group).regions[0];
}

const holdersOf = ({ running }: SimulatedCluster, shard: number) =>
  [...running].filter(([, { node }]) => node.shards.get(shard)?.isWarm).map(([name]) => name);

test('new shards even out the groups, and each keeps its log in its own', () =>
  play('Session', TWO_REGIONS, async (cluster) => {
    await prepare(cluster, 3);
    await underLoad(cluster, async () => {
      expect(await addShards(cluster, { count: 2 })).toMatchObject({ added: [1, 2], logGroups: ['b', 'c'] });
      await spread(cluster);
    });
    const shardsIn = ({ streams }) => [...streams.keys()].filter((name) => name.includes('shard'));
    expect([cluster.logs, cluster.groups.b, cluster.groups.c].map(({ B }) => shardsIn(B))).toEqual(
      [0, 1, 2].map((shard) => [`origin-2/shard-${shard}`]),
    );
    expect(await addShards(cluster, { count: 1, logGroup: 'c' })).toMatchObject({ logGroups: ['c'] });
    expect((await cluster.manage('B1', 'GET', '/shards')).body.map(({ logGroup }) => logGroup)).toEqual([
      'default',
      'b',
      'c',
      'c',
    ]);
  }));

test('a new container gets no range in a group that is down in a region', () =>
  play('Session', TWO_REGIONS, async (cluster) => {
    await growInto(cluster);
    const create = async (id) => {
      const body = { id, partitionKey: { paths: ['/id'] } };
      const made = await cluster.request('A1', 'POST', '/dbs/d/colls', body, {
        'x-ms-offer-throughput': '12000',
      });
      expect(made.status).toBe(201);
      return placement(cluster, id).sort().join('');
    };
    const leaderless = async () =>
      (await cluster.manage('A1', 'GET', '/log-groups')).body[1].regions[1].leaderless;
    cluster.groups.b.B.isDown = true;
    await cluster.until(async () => (await leaderless()).length === 1);
    expect(await create('during')).toBe('00');
    cluster.groups.b.B.isDown = false;
    await cluster.until(async () => (await leaderless()).length === 0);
    expect(await create('after')).toBe('01');
  }));

test('no shard is added in a group for which a node has no URL, or a wrong one', () =>
  play('Session', ONE_REGION, async (cluster) => {
    const { b, c } = cluster.groups;
    await prepare(cluster, 1);
    expect(await addShards(cluster, { count: 1, logGroup: 'x' })).toMatchObject({ status: 400 });
    c.A.isDown = true;
    for (const [groups, reason] of [
      [{}, 'A2:1 needs --log-group b=URL'],
      [{ b: b.B }, "reach different databases as 'b'"],
      [{ b: cluster.logs.A }, "A2:1 has one database for the log groups 'b' and 'default'"],
      [{ b: c.A }, "A2:1 cannot use the log group 'b'"],
    ]) {
      await restart(cluster, 'A2', groups);
      expect(await addShards(cluster, { count: 1 })).toMatchObject({
        status: 409,
        message: expect.stringContaining(reason),
      });
    }
    expect(account(cluster).shards).toBeUndefined();
    await restart(cluster, 'A2');
    expect(await addShards(cluster, { count: 1 })).toMatchObject({ logGroups: ['b'], isDone: true });
  }));

test.each([
  ['no URL', () => ({}), 'this node needs --log-group b=URL'],
  ['a wrong URL', ({ groups }) => ({ b: groups.c.A }), 'no other node confirms the database'],
])('a node that restarts with %s for a group loses only its shards of that group', (_, groupsOf, warning) =>
  play('Session', ONE_REGION, async (cluster) => {
    await growInto(cluster);
    const victim = cluster.leader('A', 1);
    await underLoad(cluster, async () => {
      await restart(cluster, victim, groupsOf(cluster));
      await cluster.until(() => holdersOf(cluster, 1).length === 2);
      expect(holdersOf(cluster, 1)).not.toContain(victim);
      await cluster.until(() => holdersOf(cluster, 0).includes(victim));
      expect(await statusOf(cluster, 'b')).toEqual({
        region: 'A',
        leaderless: [],
        missedBy: [`${victim}:1`],
      });
      await restart(cluster, victim);
      await cluster.until(() => cluster.isSettled() && cluster.leader('A', 1) === victim);
    });
    expect(cluster.lines.some((line) => line.includes(warning))).toBe(true);
    expect([...cluster.groups.c.A.streams.values()].flatMap(({ batches }) => batches)).toEqual([]);
  }),
);

test.each([
  ['b', 1],
  ['default', 0],
])('while the group %s is down, only its shard stops, and no shard is copied', (group, lost) =>
  play('Session', ONE_REGION, async (cluster) => {
    const ids = await growInto(cluster);
    const engine = (cluster.groups[group] ?? cluster.logs).A;
    const write = (node, shard) => cluster.client(node).upsert({ id: ids[shard] });
    await underLoad(cluster, async () => {
      cluster.lines.length = 0;
      engine.isDown = true;
      await cluster.sleep(8_000);
      for (let round = 0; round < 10; round++) {
        for (const node of cluster.nodes) expect(await write(node, 1 - lost)).toBe(200);
        expect(await write(anyNode(cluster), lost)).toBe(503);
      }
      expect(await statusOf(cluster, group)).toMatchObject({ leaderless: [lost] });
      expect((await cluster.request('A1', 'POST', '/dbs', { id: 'other' })).status).toBe(201);
      engine.isDown = false;
      await cluster.until(async () => isWritten(await write('A1', lost)));
      await cluster.until(() => cluster.isSettled());
    });
    expect(cluster.lines.filter((line) => line.includes('deleting the store'))).toEqual([]);
  }),
);

test("with automatic failover, another region writes for the lost group's shard alone", () =>
  play('Strong', { logGroups: ['b'] }, async (cluster) => {
    const ids = await growInto(cluster);
    expect((await cluster.manage('A1', 'PATCH', '/account', { automaticFailover: true })).status).toBe(200);
    await underLoad(cluster, async () => {
      cluster.groups.b.A.isDown = true;
      await cluster.until(async () => isWritten(await cluster.client('A1').upsert({ id: ids[1] })));
      expect(account(cluster).shards.map(({ writer = 'A' }) => writer)).toEqual(['A', 'B']);
      expect(account(cluster).regions[0].name).toBe('A');
    });
  }));

test('a group that fails over, or is down, during a move between groups loses nothing', () =>
  play('Strong', TWO_REGIONS, async (cluster) => {
    await growInto(cluster);
    await cluster.manage('A1', 'PATCH', '/account', { balancing: false });
    const range = (await cluster.manage('A1', 'GET', '/shards')).body[0].ranges['d/c'][0];
    const rows = async () => (await cluster.manage('A1', 'GET', '/shards')).body;
    const order = async () => {
      const shard = (await rows()).findIndex(({ ranges }) => !ranges['d/c']?.includes(range));
      return cluster.manage('B1', 'POST', '/move', { container: 'c', range, shard });
    };
    await underLoad(cluster, async () => {
      for (const [step, side, isFailover] of [
        ['copying', 'to', true],
        ['sealing', 'from', true],
        ['draining', 'to', false],
      ]) {
        for (let waitedMs = 0; movesOf(account(cluster))[0]?.step !== step; waitedMs++) {
          if (waitedMs % 1_000 === 0) void order();
          await cluster.sleep(1);
        }
        const engine = [cluster.logs, cluster.groups.b][movesOf(account(cluster))[0][side]].A;
        if (isFailover) engine.loseQuorum();
        else engine.isDown = true;
        await cluster.sleep(7_000);
        engine.regainQuorum({ byFailover: true });
        engine.isDown = false;
        await cluster.until(() => movesOf(account(cluster)).length === 0 && cluster.isSettled());
      }
      const before = placement(cluster);
      await cluster.until(async () => (await order()).body?.isDone);
      expect(placement(cluster)).not.toEqual(before);
    });
  }));

test('a region that is added later is seeded in every group, and not where a wrong URL leads', () =>
  play('Session', { regions: ['A'], nodes: ['A1', 'A2'] }, async (cluster) => {
    const { b, c } = cluster.groups;
    await growInto(cluster);
    await Promise.all([cluster.start('B1'), cluster.start('B2', { groups: { b: c.B } })]);
    await cluster.sleep(3_000);
    expect((await cluster.manage('A1', 'POST', '/regions/add', { region: 'B' })).body.status).toBe('joining');
    expect([cluster.leader('B', 1), cluster.leader('B', 0)?.[0]]).toEqual([undefined, 'B']);
    await restart(cluster, 'B2');
    await cluster.until(() => cluster.running.get('B1').node.isReady);
    await underLoad(cluster, () => cluster.sleep(5_000));
    const isUsed = ({ streams }) => streams.get('origin-2/shard-1')?.batches.length > 0;
    expect([isUsed(b.B), isUsed(c.B)]).toEqual([true, false]);
  }));
