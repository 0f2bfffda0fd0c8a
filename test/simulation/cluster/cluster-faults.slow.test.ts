import { expect, test } from 'vitest';
import { rangesOf } from '../../../src/account/index.ts';
import { ClusterHistory } from '../../kit/cluster-history.ts';
import { FAULTS, injectFaults, OBJECT_FAULTS } from './cluster-nemesis.ts';
import { account, addShards, containerOf, placement } from './growth-kit.ts';
import { NODES, REGIONS, SimulatedCluster } from './simulated-cluster.ts';
import { SimulatedObjects } from './simulated-objects.ts';
import { keysIn } from './simulated-rows.ts';

/** `ORRERY_CLUSTER_SEEDS=1-500` plays more worlds; `ORRERY_SIM_LOG=1` prints what the nodes log. */
const [FIRST, LAST = FIRST] = (process.env.ORRERY_CLUSTER_SEEDS ?? '1-4').split('-').map(Number);

async function playWorld(
  cluster: SimulatedCluster,
  isStrong: boolean,
  kinds = Object.keys(FAULTS),
  beside = async (_isOver) => undefined,
  prepare = async () => undefined,
) {
  const history = new ClusterHistory(() => cluster.runtime.elapsedMs);
  let isOver = false;
  const runClient = async (node: string) => {
    const steps = [];
    while (!isOver) {
      steps.push(
        history.step(cluster.client(node), node[0], isStrong ? 'shared' : node[0], cluster.random.next()),
      );
      await cluster.sleep(cluster.random.between(50, 800));
    }
    await Promise.all(steps);
  };
  const isWhole = async () => {
    const { regions = [], handover } = cluster.running.get('A1').node.account ?? {};
    for (const { name, phase } of regions) {
      if (phase === 'offline') await cluster.manage('A1', 'POST', '/regions/online', { region: name });
    }
    return handover === null && cluster.nodes.every((name) => cluster.running.get(name).node.isReady);
  };
  await cluster.play(async () => {
    await prepare();
    const clients = Promise.all([...cluster.nodes.map(runClient), beside(() => isOver)]);
    await injectFaults(cluster, kinds);
    await cluster.sleep(10_000);
    await cluster.until(isWhole);
    const healedAtMs = cluster.runtime.elapsedMs;
    await cluster.until(
      () => REGIONS.filter((region) => history.firstWrite(region, healedAtMs)).length >= (isStrong ? 1 : 3),
    );
    if (cluster.running.get('A1').node.account.shards) await cluster.until(() => cluster.isSettled());
    await cluster.until(() => cluster.hasMembersInStep());
    isOver = true;
    await clients;
    await cluster.sleep(5_000);
    // Below Session, a deposed leader may answer a read.
    if (['ConsistentPrefix', 'Eventual'].includes(account(cluster).consistency.level))
      history.registers.length = 0;
    history.check(await Promise.all(cluster.nodes.map((node) => cluster.items(node))));
  });
  expect(cluster.lines.filter((line) => /stays down|AssertionError|TypeError/.test(line))).toEqual([]);
}

const SEEDS = Array.from({ length: LAST - FIRST + 1 }, (_, index) => FIRST + index);

test.each(SEEDS)('seed %i loses nothing', async (seed) => {
  const isStrong = seed % 2 === 0;
  const cluster = new SimulatedCluster(seed, isStrong ? 'Strong' : 'Session');
  await playWorld(cluster, isStrong);
});

test.each(SEEDS.filter((seed) => process.env.ORRERY_CLUSTER_SEEDS || seed <= 2))(
  'seed %i loses nothing with three shards on two to five nodes',
  async (seed) => {
    const isStrong = seed % 2 === 0;
    const kinds = [...Object.keys(FAULTS), 'loseHolders', ...Array(isStrong ? 4 : 0).fill('shardFailover')];
    const nodes = [...NODES, ...['A3', 'A4', 'A5'].slice(0, Math.ceil(seed / 2) % 4)];
    const cluster = new SimulatedCluster(seed, isStrong ? 'Strong' : 'Session', { shards: 3, nodes });
    await playWorld(cluster, isStrong, kinds);
  },
);

test.each(SEEDS.filter((seed) => process.env.ORRERY_CLUSTER_SEEDS || seed === 2))(
  'seed %i loses nothing while partitions move',
  async (seed) => {
    const isStrong = seed % 2 === 0;
    const cluster = new SimulatedCluster(seed, isStrong ? 'Strong' : 'Session', {
      shards: 3,
      nodes: [...NODES, 'A3'],
    });
    const { random } = cluster;
    const kinds = [...Object.keys(FAULTS), 'split', 'crash', 'crash', ...(isStrong ? ['shardFailover'] : [])];
    let moved = 0;
    await playWorld(cluster, isStrong, kinds, async (isOver) => {
      while (!isOver()) {
        const node = random.pick(NODES);
        const { partitions = [{}] } =
          cluster.running.get(node)?.node.directory?.findContainer('d', 'c') ?? {};
        const order = { container: 'c', range: random.pick(partitions).id, shard: random.pick([0, 1, 2]) };
        void cluster.manage(node, 'POST', '/move', order).then(({ body }) => {
          cluster.note(`move: ${JSON.stringify(body)}`);
          if (body?.isDone) moved++;
        });
        await cluster.sleep(random.between(100, 900));
      }
    });
    expect(moved).toBeGreaterThan(0);
  },
);

test.each(SEEDS.filter((seed) => process.env.ORRERY_CLUSTER_SEEDS || seed <= 2))(
  'seed %i loses nothing while merged ranges with shared throughput move',
  async (seed) => {
    const isStrong = seed % 2 === 0;
    const cluster = new SimulatedCluster(seed, isStrong ? 'Strong' : 'Session', {
      shards: 3,
      sharedThroughput: 4_000,
    });
    const { random } = cluster;
    const kinds = [...Object.keys(FAULTS), 'split', 'crash', 'crash', ...(isStrong ? ['shardFailover'] : [])];
    let mergedMoves = 0;
    const reshape = async () => {
      const ranges = rangesOf(containerOf(cluster));
      const { id, partitions } = random.pick(ranges);
      const isMerged = ranges.some((range) => range.partitions.length > 1);
      const reshapes = !isMerged || random.next() < 0.15;
      const action = reshapes ? (ranges.length < 3 ? 'split' : 'merge') : 'move';
      const order = { container: 'c', range: id, shard: random.pick([0, 1, 2]) };
      const { body } = await cluster.manage(random.pick(NODES), 'POST', `/${action}`, order);
      cluster.note(`${action}: ${JSON.stringify(body)}`);
      if (action === 'move' && body?.isDone && partitions.length > 1) mergedMoves++;
    };
    const prepare = async () => {
      await cluster.manage('A1', 'PATCH', '/account', { rateLimit: true });
      await cluster.until(() => reshape().then(() => mergedMoves > 0));
    };
    await playWorld(
      cluster,
      isStrong,
      kinds,
      async (isOver) => {
        for (; !isOver(); await cluster.sleep(random.between(100, 900))) void reshape();
      },
      prepare,
    );
    expect(mergedMoves).toBeGreaterThan(1);
  },
);

test.each(SEEDS.filter((seed) => process.env.ORRERY_CLUSTER_SEEDS || seed === 1))(
  'seed %i loses nothing while shards are added in two log groups',
  async (seed) => {
    const isStrong = seed % 2 === 0;
    const cluster = new SimulatedCluster(seed, isStrong ? 'Strong' : 'Session', {
      nodes: [...NODES, 'A3'],
      logGroups: ['b'],
    });
    const { random } = cluster;
    await playWorld(
      cluster,
      isStrong,
      [...Object.keys(FAULTS), 'split', 'crash', ...Array(6).fill('groupFault')],
      async (isOver) => {
        await cluster.manage('A1', 'POST', '/split', { container: 'c' });
        while (!isOver()) {
          await cluster.sleep(random.between(100, 3_000));
          const [count, ranges] = [account(cluster).shards?.length ?? 1, placement(cluster).length];
          if (count < 4 && random.next() < 0.3) await addShards(cluster, { count: 1 });
          const order = {
            container: 'c',
            range: `${Math.ceil(random.next() * ranges)}`,
            shard: Math.floor(random.next() * count),
          };
          void cluster.manage(random.pick(NODES), 'POST', '/move', order);
        }
      },
    );
    expect(account(cluster).shards.length).toBeGreaterThan(1);
  },
);

test.each(SEEDS.filter((seed) => process.env.ORRERY_CLUSTER_SEEDS || seed <= 2))(
  'seed %i loses nothing with object storage',
  async (seed) => {
    const isStrong = seed % 2 === 0;
    const cluster = new SimulatedCluster(seed, isStrong ? 'Strong' : 'Session', {
      shards: seed % 3 === 0 ? 2 : 1,
    });
    const objects = new SimulatedObjects(cluster.runtime, cluster.random.split('objects'));
    // Every object looks old at once, so the collection races every commit.
    objects.afterEffect = ({ key }) => void Object.assign(objects.objects.get(key) ?? {}, { modifiedMs: 0 });
    cluster.objects = objects;
    const kinds = [
      ...Object.keys(FAULTS),
      ...Object.keys(OBJECT_FAULTS).flatMap((kind) => [kind, kind]),
      'crash',
    ];
    await playWorld(cluster, isStrong, kinds);
    const keys = REGIONS.flatMap((region) => [...cluster.logs[region].streams.values()].flatMap(keysIn));
    expect(keys.filter((key) => !objects.objects.has(`cluster/${key}`))).toEqual([]);
    expect([keys.length, objects.counts.remove].map(Math.sign)).toEqual([1, 1]);
    expect(cluster.lines.filter((line) => line.includes('Writing another'))).toEqual([]);
  },
);

const LEVELS = ['Strong', 'BoundedStaleness', 'Session', 'ConsistentPrefix', 'Eventual'];

test.each(
  SEEDS.filter((seed) => process.env.ORRERY_CLUSTER_SEEDS || seed === 1).flatMap((seed) =>
    LEVELS.map((level) => [seed, level]),
  ),
)('seed %i loses nothing at %s while logs are away and leaders resume', async (seed, level) => {
  const cluster = new SimulatedCluster(seed, level, { shards: 1 + ((seed + LEVELS.indexOf(level)) % 2) });
  const kinds = [
    'switchover',
    'switchover',
    'noQuorum',
    'unknownOutcomes',
    'cutFromLog',
    'cutFromAll',
    'pause',
  ];
  await playWorld(cluster, level === 'Strong', kinds);
});

test('unknown outcomes, fencing, undone commits and trimming all occur, and lose nothing', async () => {
  let missing = ['fenced', 'unknown', 'undone', 'purged'];
  for (let seed = 1; seed <= 8 && missing.length > 0; seed++) {
    const cluster = new SimulatedCluster(seed);
    await playWorld(cluster, false, ['unknownOutcomes', 'noQuorum', 'pause']);
    missing = missing.filter((name) => REGIONS.every((region) => cluster.logs[region].counts[name] === 0));
  }
  expect(missing).toEqual([]);
});

test('the checker finds a leader that serves after its lease', async () => {
  const search = async () => {
    for (let seed = 1; seed <= 5; seed++) {
      const cluster = new SimulatedCluster(seed);
      cluster.tamper = (home) => ({
        ...home,
        poll: (mayClaim) => home.poll(mayClaim).then((won) => won && { ...won, holdsLease: () => true }),
      });
      // Such a leader also takes its successor's writes for damage.
      await playWorld(cluster, false, ['cutFromAll']).catch((error) => {
        if (error.message.includes('linearizability')) throw error;
      });
    }
  };
  await expect(search()).rejects.toThrow('linearizability');
});
