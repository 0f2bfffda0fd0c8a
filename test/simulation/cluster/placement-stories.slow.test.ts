import { expect, test, vi } from 'vitest';
import { SimulatedCluster } from './simulated-cluster.ts';

const IDS = Array.from({ length: 24 }, (_, index) => `item-${index}`);

/** Plays a story in one settled region whose logs are trimmed, and then expects the last writes at every node. */
async function play(shards: number, nodes: string[], story) {
  const cluster = new SimulatedCluster(1, 'Session', { shards, nodes, regions: ['A'] });
  let value = 0;
  /** Every write must succeed, through whichever node is ready. */
  const writeUntil = (isDone) =>
    cluster.until(async () => {
      const ready = [...cluster.running].filter(([, { node }]) => node.isReady).map(([name]) => name);
      value++;
      const write = (id) => cluster.client(cluster.random.pick(ready)).upsert({ id, value });
      expect((await Promise.all(IDS.map(write))).filter((status) => ![200, 201].includes(status))).toEqual(
        [],
      );
      await cluster.sleep(300);
      return isDone();
    });
  const isTrimmed = ({ extents }) => [...extents.values()].some(({ head }) => head > 1);
  await cluster.play(async () => {
    await writeUntil(() => cluster.isSettled() && [...cluster.logs.A.streams.values()].some(isTrimmed));
    await story(cluster, writeUntil);
    for (const name of cluster.running.keys())
      expect((await cluster.items(name)).map((item) => item.value)).toEqual(IDS.map(() => value));
  });
}

/** How many shards the nodes lead, and how many stores their disks have. */
function loads({ running }: SimulatedCluster) {
  const each = (count) => [...running.values()].map(count).sort().join();
  return {
    led: each(({ node }) => [...node.shards.values()].filter((shard) => shard.leased).length),
    stored: each(({ stores }) => stores.size),
  };
}

const holdersOf = ({ running }: SimulatedCluster, shard: number) =>
  [...running].filter(([, { node }]) => node.shards.get(shard)?.isHeld).map(([name]) => name);

test('a region grows from two nodes to five and shrinks, without a failed write', () =>
  play(6, ['A1', 'A2'], async (cluster, writeUntil) => {
    expect(loads(cluster)).toEqual({ led: '3,3', stored: '6,6' });
    await cluster.start('A3');
    await writeUntil(() => cluster.isSettled());
    expect(loads(cluster)).toEqual({ led: '2,2,2', stored: '4,4,4' });
    await Promise.all([cluster.start('A4'), cluster.start('A5')]);
    await writeUntil(() => cluster.isSettled());
    expect(loads(cluster)).toEqual({ led: '1,1,1,1,2', stored: '2,2,2,3,3' });
    const leaving = cluster.running.get('A2').host.close();
    cluster.running.delete('A2');
    await writeUntil(() => cluster.isSettled());
    await leaving;
    expect(loads(cluster)).toEqual({ led: '1,1,2,2', stored: '3,3,3,3' });
  }));

test('the standby takes over within 5 s, and neither a restart nor an outage of the log copies a shard', () =>
  play(4, ['A1', 'A2', 'A3', 'A4'], async (cluster, writeUntil) => {
    const leader = cluster.leader('A');
    const standby = holdersOf(cluster, 0).find((name) => name !== leader);
    cluster.lines.length = 0;
    cluster.crash(leader);
    expect(await cluster.until(() => cluster.leader('A') === standby)).toBeLessThan(5_000);
    await cluster.sleep(10_000);
    await cluster.start(leader);
    await writeUntil(() => cluster.isSettled());
    cluster.logs.A.isDown = true;
    await cluster.sleep(45_000);
    cluster.logs.A.isDown = false;
    await cluster.until(() => cluster.isSettled());
    await writeUntil(() => true);
    expect(cluster.leader('A')).toBe(leader);
    expect(cluster.lines.filter((line) => line.includes('deleting the store'))).toEqual([]);
  }));

test('when leader and standby both die, a node without a store takes over and gets a standby', () =>
  play(4, ['A1', 'A2', 'A3', 'A4', 'A5'], async (cluster) => {
    const victims = holdersOf(cluster, 0);
    expect(victims).toHaveLength(2);
    for (const name of victims) cluster.crash(name, { losesDisk: true });
    expect(await cluster.until(() => cluster.leader('A'))).toBeLessThan(12_000);
    await cluster.until(() => cluster.isSettled());
    expect(loads(cluster)).toEqual({ led: '1,1,2', stored: '2,3,3' });
  }));

test('a node whose log fails during a handover returns to its place', () =>
  play(2, ['A1', 'A2'], async (cluster, writeUntil) => {
    cluster.logs.A.loseQuorum();
    for (const id of IDS) void cluster.client('A1').upsert({ id });
    await cluster.sleep(100);
    cluster.running.get(cluster.leader('A')).node.shards.get(0).resign();
    await cluster.sleep(8_000);
    cluster.logs.A.regainQuorum({ byFailover: true });
    await cluster.until(() => cluster.isSettled());
    await writeUntil(() => true);
  }));

test('a leader hands a shard over without a flush, and its standby leads at once', () =>
  play(2, ['A1', 'A2'], async (cluster, writeUntil) => {
    const old = cluster.leader('A');
    const shard = cluster.running.get(old).node.shards.get(0);
    await writeUntil(() => true);
    await cluster.client(old).upsert({ id: IDS[0], value: 'unflushed' });
    const flush = vi.spyOn(shard.term.local.region, 'close');
    shard.resign();
    await cluster.sleep(150);
    expect([undefined, old]).not.toContain(cluster.leader('A'));
    expect(flush).not.toHaveBeenCalled();
    expect(await cluster.items(old)).toContainEqual(expect.objectContaining({ value: 'unflushed' }));
    await writeUntil(() => shard.isWarm);
  }));
