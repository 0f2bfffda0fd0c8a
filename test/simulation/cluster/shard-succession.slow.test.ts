import { expect, test } from 'vitest';
import { SimulatedCluster } from './simulated-cluster.ts';

const IDS = Array.from({ length: 12 }, (_, index) => `item-${index}`);

/** Regions A, B and C with two shards. A is the account's write region, and B will be that of some shards. */
function create(seed: number, level: string) {
  const cluster = new SimulatedCluster(seed, level, { shards: 2, multipleWriteRegions: false });
  const down = new Set();
  cluster.tamper = (home, stream) => ({
    ...home,
    poll: (mayClaim) => home.poll((ms) => !down.has(stream) && mayClaim(ms)),
  });
  const ask = async (method, path, body?) => (await cluster.manage('C1', method, path, body)).body;
  return {
    cluster,
    ask,
    writers: async () =>
      (await ask('GET', '/shards'))
        ?.map?.(({ regions }) => regions.find(({ role }) => role === 'readWrite')?.region)
        .join(),
    writeAll: async (value) => [
      ...new Set(await Promise.all(IDS.map((id) => cluster.client('A1').upsert({ id, value })))),
    ],
    async moveToB(shards) {
      await cluster.sleep(5_000);
      for (const shard of shards) await ask('POST', '/regions/failover', { region: 'B', shard });
    },
    /** Stops A's copies of the shards, and returns the cure. */
    stopInA(shards) {
      for (const shard of shards) {
        down.add(`origin-1/shard-${shard}`);
        cluster.running.get(cluster.leader('A', shard)).node.shards.get(shard).resign();
      }
      return () => down.clear();
    },
  };
}

test.each([{ shards: [1] }, { shards: [0, 1] }])(
  'at Strong, shards $shards of a lost read region go to the first region, which is outside their quorum sets',
  ({ shards }) => {
    const { cluster, ask, writers, writeAll, moveToB, stopInA } = create(1, 'Strong');
    const quorums = () =>
      shards.map((at) => cluster.running.get('C1').node.directory.state.shards[at].quorum.origins);
    return cluster.play(async () => {
      await moveToB(shards);
      const cure = stopInA(shards);
      // A's nodes serve no clients without shard 0, so these writes go straight to the shards' leaders.
      const { items } = cluster.engine('A1');
      const write = (id) =>
        items.modify({ path: { database: 'd', container: 'c' }, partitionKey: [id], id }, () => ({
          kind: 'put',
          body: Buffer.from(JSON.stringify({ id, value: 1 })),
        }));
      await cluster.until(() => Promise.all(IDS.map(write)).catch(() => false));
      cluster.isolate(['B1', 'B2']);
      cure();
      await cluster.sleep(15_000);
      expect(quorums()).toEqual(shards.map(() => [2, 3]));
      expect(await ask('POST', '/regions/offline', { region: 'B' })).toMatchObject({ status: 'offline' });
      expect(await writers()).toBe('A,A');
      expect((await cluster.items('A1')).map(({ value }) => value)).toEqual(IDS.map(() => 1));
      expect(await writeAll(2)).toEqual([200]);
    });
  },
);

test.each(['Session', 'BoundedStaleness'])(
  'at %s, a shard passes over a region whose copy is down',
  (level) => {
    const { cluster, ask, writers, writeAll, moveToB, stopInA } = create(2, level);
    return cluster.play(async () => {
      await moveToB([1]);
      stopInA([1]);
      cluster.crash('B1');
      cluster.crash('B2');
      await cluster.sleep(15_000);
      await ask('POST', '/regions/offline', { region: 'B' });
      expect(await writers()).toBe('A,C');
      expect(await ask('GET', '/failovers')).toMatchObject([{ region: 'B', shard: 1, successor: 'C' }]);
      await cluster.until(async () => (await writeAll(1)).every((status) => status === 200));
    });
  },
);

test('automatic failover replaces a read region that writes for every shard', () => {
  const { cluster, writers, writeAll, moveToB } = create(3, 'Strong');
  return cluster.play(async () => {
    await moveToB([0, 1]);
    expect(await writeAll(1)).toEqual([201]);
    await cluster.running.get('C1').node.directory.execute({ kind: 'changeAutomaticFailover', isOn: true });
    cluster.crash('B1');
    cluster.crash('B2');
    await cluster.until(async () => (await writers()) === 'A,A');
    await cluster.until(async () => (await writeAll(2)).every((status) => status === 200));
  });
});
