/** A database goes back, as when an old primary leads again. No node may serve its older logs. */
import { expect, test } from 'vitest';
import { SimulatedCluster } from './simulated-cluster.ts';

const NODES = ['A1', 'A2', 'A3'];
const IDS = ['a', 'b', 'c', 'd', 'e', 'f'];

function story(name, play, plan = {}) {
  test.each([1, 2, 3])(`${name}, seed %i`, (seed) => {
    const cluster = new SimulatedCluster(seed, 'Session', {
      regions: ['A'],
      nodes: NODES,
      shards: 2,
      ...plan,
    });
    return cluster.play(async () => {
      await cluster.until(() => cluster.isSettled());
      await play(cluster);
    });
  });
}

async function writeAll(cluster, node = 'A1') {
  for (const id of IDS) await cluster.until(async () => (await cluster.client(node).upsert({ id })) < 300);
}

/** Acknowledges writes, and makes the database lose them. Returns the streams that have them. */
async function loseWrites(cluster) {
  const old = cluster.logs.A.copy();
  await writeAll(cluster);
  const whole = cluster.logs.A.streams;
  cluster.logs.A.streams = old;
  return whole;
}

async function expectNoLeaderFor(cluster, ms) {
  await cluster.until(() => cluster.lines.some((line) => line.includes('has lost acknowledged commits')));
  await cluster.sleep(2_000);
  const seen = cluster.lines.length;
  await cluster.sleep(ms);
  expect(cluster.lines.slice(seen).filter((line) => line.includes('this node leads'))).toEqual([]);
  expect([cluster.leader('A', 0), cluster.leader('A', 1)]).toEqual([undefined, undefined]);
}

const statusesAt = (cluster, node) =>
  Promise.all(IDS.map(async (id) => (await cluster.client(node).read(id)).status));

story('a node that held no shard, and a new one, refuse too, until the commits return', async (cluster) => {
  const whole = await loseWrites(cluster);
  await cluster.start('A4');
  await expectNoLeaderFor(cluster, 40_000);
  cluster.logs.A.streams = whole;
  await cluster.until(async () => (await statusesAt(cluster, 'A4')).every((status) => status === 200));
});

story(
  'the refusal outlasts a restart of all nodes, and ends when their disks are emptied',
  async (cluster) => {
    await loseWrites(cluster);
    await expectNoLeaderFor(cluster, 5_000);
    for (const losesDisk of [false, true]) {
      for (const node of NODES) cluster.crash(node, { losesDisk });
      for (const node of NODES) await cluster.start(node);
      if (!losesDisk) await expectNoLeaderFor(cluster, 30_000);
    }
    await cluster.until(async () => (await statusesAt(cluster, 'A1')).every((status) => status === 404));
    await writeAll(cluster);
  },
);

story('a node that led the older log behind a cut stops when it hears of the loss', async (cluster) => {
  const outsider = NODES.find((node) => !cluster.running.get(node).node.shards.get(0)?.isHeld);
  await loseWrites(cluster);
  const heal = cluster.cut(
    [outsider],
    NODES.filter((node) => node !== outsider),
  );
  await cluster.until(() => cluster.leader('A', 0) === outsider);
  // Its heartbeats take the log past the number of the lost commits.
  await cluster.sleep(30_000);
  heal();
  await cluster.until(() => cluster.leader('A', 0) === undefined);
  await expectNoLeaderFor(cluster, 20_000);
});

story(
  'a region whose log has lost commits returns when it is removed and added again',
  async (cluster) => {
    const old = cluster.logs.B.copy();
    await writeAll(cluster, 'B1');
    await cluster.until(async () => (await statusesAt(cluster, 'A1')).every((status) => status === 200));
    cluster.logs.B.streams = old;
    await cluster.until(() => cluster.lines.some((line) => line.includes('has lost acknowledged commits')));
    await cluster.manage('A1', 'POST', '/regions/remove', { region: 'B', force: true });
    await cluster.manage('A1', 'POST', '/regions/add', { region: 'B' });
    await cluster.until(async () => (await statusesAt(cluster, 'B1')).every((status) => status === 200));
  },
  { regions: ['A', 'B'], nodes: ['A1', 'A2', 'B1', 'B2'] },
);

story('no node coordinates a directory that has lost commits', async (cluster) => {
  const old = cluster.directory.copy();
  await cluster.request('A1', 'POST', '/dbs', { id: 'lost' });
  cluster.directory.streams = old;
  const seen = cluster.lines.length;
  await cluster.start('A4');
  await cluster.sleep(30_000);
  const later = cluster.lines.slice(seen).join('\n');
  expect(later).toMatch(/A4: .*directory: the log has lost acknowledged commits/);
  expect(later).not.toContain('is the coordinator');
});
