import { expect, test } from 'vitest';
import { NODES, SimulatedCluster } from './simulated-cluster.ts';

const SINGLE = { multipleWriteRegions: false };

function story(name: string, { settings, ...plan }, play: (cluster: SimulatedCluster) => Promise<void>) {
  test(name, () => {
    const cluster = new SimulatedCluster(1, 'Session', plan);
    Object.assign(cluster.settings, settings);
    return cluster.play(() => play(cluster));
  });
}

const writes = async (cluster: SimulatedCluster, node: string, id = 'item') =>
  [200, 201].includes(await cluster.client(node).upsert({ id }));
const has = async (cluster: SimulatedCluster, node: string, id: string) =>
  (await cluster.client(node).read(id)).status === 200;
const logs = (cluster: SimulatedCluster, text: string) =>
  cluster.until(() => cluster.lines.some((line) => line.includes(text)));
const otherOf = (node: string) => NODES.find((name) => name[0] === node[0] && name !== node);

story('a standby takes over within 3 s of a crash, from its own store', {}, async (cluster) => {
  for (let count = 0; count < 300; count++) {
    await writes(cluster, 'A1', `item-${count}`);
    await cluster.sleep(50);
  }
  await cluster.sleep(5_000);
  expect(cluster.logs.A.counts.purged).toBeGreaterThan(100);
  const leader = cluster.leader('A');
  cluster.crash(leader);
  for (const { blobs } of cluster.logs.A.streams.values()) blobs.clear();
  expect(await cluster.until(() => writes(cluster, otherOf(leader)))).toBeLessThan(3_000);
  expect(await cluster.items(otherOf(leader))).toHaveLength(301);
});

/** Overwrites a few items until `isDone`, so that the leader checkpoints and trims every second. */
async function overwrite(cluster: SimulatedCluster, node: string, isDone: () => boolean) {
  let count = 0;
  await cluster.until(async () => {
    await cluster.client(node).upsert({ id: `item-${count++ % 3}`, padding: 'x'.repeat(2_000) });
    return isDone();
  });
}

story('a standby that reads slowly catches up while its leader trims the log', {}, async (cluster) => {
  const leader = cluster.leader('A');
  const standby = otherOf(leader);
  cluster.crash(standby, { losesDisk: true });
  await overwrite(cluster, leader, () => cluster.logs.A.counts.purged > 50);
  cluster.logs.A.lagMs.set(standby, 600);
  await cluster.start(standby);
  await overwrite(cluster, leader, () => cluster.running.get(standby).node.shards.get(0)?.isWarm);
  const { purged } = cluster.logs.A.counts;
  await overwrite(cluster, leader, () => cluster.logs.A.counts.purged > purged + 200);
  expect(cluster.lines.filter((line) => line.includes('standby: '))).toEqual([]);
});

const SMALL_LOG = { settings: { logKeepBytes: 1 << 20 } };

story('a standby that cannot read holds the log only up to --log-keep', SMALL_LOG, async (cluster) => {
  const leader = cluster.leader('A');
  const holders = () => cluster.running.get(leader).node.shards.get(0).leased.status().storage.logHolders;
  cluster.logs.A.cut.add(otherOf(leader));
  await overwrite(cluster, leader, () => holders().length > 0);
  expect(holders()).toEqual([{ kind: 'standby', name: `${otherOf(leader)}:1` }]);
  expect(cluster.logs.A.counts.purged).toBeLessThan(20);
  await overwrite(cluster, leader, () => cluster.logs.A.counts.purged > 200);
});

story('a standby collects the tombstones that its leader has collected', {}, async (cluster) => {
  await writes(cluster, 'A1');
  const key = { 'x-ms-documentdb-partitionkey': '["item"]' };
  expect((await cluster.request('A1', 'DELETE', '/dbs/d/colls/c/docs/item', undefined, key)).status).toBe(
    204,
  );
  await cluster.sleep(15_000);
  cluster.isolate(['A1', 'A2']);
  cluster.crash(cluster.leader('A'));
  await cluster.until(() => cluster.leader('A'));
  const { partitions } = cluster.running.get(cluster.leader('A')).node.shards.get(0).leased.status();
  expect(partitions).toMatchObject([{ lsn: 2, tombstones: 0 }]);
});

story('a node that stops hands over without waiting for its lease', {}, async (cluster) => {
  const leader = cluster.leader('A');
  await cluster.running.get(leader).host.close();
  expect(await cluster.until(() => writes(cluster, otherOf(leader)))).toBeLessThan(1_000);
});

story('without the directory, several write regions restart, write and replicate', {}, async (cluster) => {
  cluster.directory.isDown = true;
  const standbys = NODES.filter((node) => cluster.leader(node[0]) !== node);
  for (const node of NODES) cluster.crash(node);
  for (const node of standbys) await cluster.start(node);
  for (const node of standbys) await cluster.until(() => writes(cluster, node, node));
  for (const node of standbys) await cluster.until(() => has(cluster, standbys[0], node));
  expect((await cluster.request(standbys[0], 'POST', '/dbs', { id: 'e' })).status).toBe(503);
});

story('without the directory, a single write region only reads after its lease', SINGLE, async (cluster) => {
  cluster.directory.isDown = true;
  expect(await cluster.until(async () => !(await writes(cluster, 'A1')))).toBeLessThan(13_500);
  expect(await has(cluster, 'A1', 'item')).toBe(true);
  cluster.directory.isDown = false;
  await cluster.until(() => writes(cluster, 'A1'));
});

story('a new coordinator is elected before the write lease ends', SINGLE, async (cluster) => {
  const before = cluster.coordinator;
  cluster.directory.cut.add(before);
  for (let count = 0; count < 30; count++) {
    expect(await writes(cluster, 'A1')).toBe(true);
    await cluster.sleep(500);
  }
  expect(cluster.coordinator).not.toBe(before);
});

story('an isolated write region stops before its successor starts', SINGLE, async (cluster) => {
  cluster.isolate(['A1', 'A2']);
  const order = cluster.until(
    async () => (await cluster.manage('B1', 'POST', '/regions/offline', { region: 'A' })).status === 200,
  );
  await cluster.until(() => writes(cluster, 'B1'));
  expect(await cluster.client('A1').upsert({ id: 'late' })).toBe(503);
  await order;
});

story(
  'a lost write region is replaced by itself',
  { ...SINGLE, automaticFailover: true },
  async (cluster) => {
    for (const node of ['A1', 'A2']) cluster.crash(node);
    expect(await cluster.until(() => writes(cluster, 'B2'))).toBeLessThan(25_000);
  },
);

story('a region joins, is removed, and joins again on a new log', {}, async (cluster) => {
  await cluster.start('D1');
  for (const id of ['first', 'second']) {
    await writes(cluster, 'A1', id);
    expect((await cluster.manage('A1', 'POST', '/regions/add', { region: 'D' })).status).toBe(200);
    await cluster.until(() => writes(cluster, 'D1', `${id} of D`));
    expect(await has(cluster, 'D1', id)).toBe(true);
    expect((await cluster.manage('A1', 'POST', '/regions/remove', { region: 'D' })).status).toBe(200);
    await cluster.sleep(1_000);
    expect((await cluster.client('D1').read(id)).status).toBe(403);
  }
  expect(await cluster.items('B1')).toHaveLength(4);
  expect(cluster.logs.D.streams.size).toBe(2);
});

story('a node whose --log names another database never leads', {}, async (cluster) => {
  await cluster.start('A3', { engine: cluster.logs.D });
  await logs(cluster, 'already has a log elsewhere');
  expect(cluster.lines.filter((line) => /A3: .* leads/.test(line))).toEqual([]);
});

story('a region stays down when its database is emptied', {}, async (cluster) => {
  cluster.logs.A.streams.clear();
  await logs(cluster, 'already has a log elsewhere');
  await cluster.sleep(5_000);
  expect(await cluster.client('A1').upsert({ id: 'item' })).toBe(503);
});

story('a region stays down when its log loses acknowledged commits', {}, async (cluster) => {
  const old = cluster.logs.A.copy();
  await writes(cluster, 'A1');
  await cluster.sleep(2_000);
  cluster.logs.A.streams = old;
  await logs(cluster, 'has lost acknowledged commits');
  await cluster.sleep(10_000);
  expect(cluster.leader('A')).toBeUndefined();
});

story("a destroyed directory is refilled from a node's copy, but only on request", {}, async (cluster) => {
  await cluster.sleep(1_000);
  cluster.crash('A1');
  cluster.directory.streams.clear();
  await logs(cluster, 'holds no account');
  await cluster.start('A1', { seed: (copy) => copy });
  await cluster.until(async () => (await cluster.request('B1', 'POST', '/dbs', { id: 'e' })).status === 201);
  expect((await cluster.request('C1', 'GET', '/dbs')).body.Databases).toHaveLength(2);
});

test('the log is purged past a region that is down, and that region is seeded', () => {
  const cluster = new SimulatedCluster(1, 'Session', {});
  cluster.settings.logKeepBytes = 10_000;
  return cluster.play(async () => {
    const heal = cluster.isolate(['B1', 'B2']);
    expect(await writes(cluster, cluster.leader('B'), 'own')).toBe(true);
    for (const node of ['B1', 'B2']) cluster.crash(node);
    heal();
    for (let count = 0; count < 200; count++) {
      await writes(cluster, 'A1', `item-${count % 10}`);
      await cluster.sleep(50);
    }
    await cluster.until(() => cluster.logs.A.counts.purged > 100);
    for (const node of ['B1', 'B2']) await cluster.start(node);
    await cluster.until(() => has(cluster, 'B1', 'item-9'));
    for (const node of ['A1', 'B1']) expect(await cluster.items(node)).toHaveLength(11);
  });
});
