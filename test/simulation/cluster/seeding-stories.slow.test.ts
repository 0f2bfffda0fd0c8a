/** A region joins a cluster of several shards, whose logs are trimmed. */
import { expect, test } from 'vitest';
import { account, anyNode, placement, underLoad } from './growth-kit.ts';
import { SimulatedCluster } from './simulated-cluster.ts';
import { SimulatedObjects } from './simulated-objects.ts';

const SHARDS = 4;
const FIGURES = ['totalBytes', 'copiedBytes', 'loadedBytes'];
const IDS = Array.from({ length: 160 }, (_, index) => `bulk-${index}`);
const PAD_BYTES = 2_000;

function world({ hasObjects = false } = {}) {
  const cluster = new SimulatedCluster(1, 'Session', {
    regions: ['A'],
    nodes: ['A1', 'A2', 'A3'],
    shards: SHARDS,
  });
  if (hasObjects) cluster.objects = new SimulatedObjects(cluster.runtime, cluster.random.split('objects'));
  return cluster;
}

const get = async (cluster, path: string) => (await cluster.manage(anyNode(cluster), 'GET', path)).body;

const regionOf = (cluster, region: string, shard: number) =>
  cluster.running.get(cluster.leader(region, shard))?.node.shards.get(shard).leased.region;

/** Overwrites the items until every range's log is trimmed, and starts the nodes of B. */
async function fill(cluster: SimulatedCluster, ranges: number): Promise<void> {
  while (placement(cluster).length < ranges) {
    for (const { id } of (await cluster.request('A1', 'GET', '/dbs/d/colls/c/pkranges')).body
      .PartitionKeyRanges)
      await cluster.manage('A1', 'POST', '/split', { container: 'c', range: id });
  }
  await cluster.until(async () => {
    const client = cluster.client('A1');
    await Promise.all(IDS.map((id) => client.upsert({ id, pad: 'x'.repeat(PAD_BYTES) })));
    await cluster.sleep(1_500);
    const shards = [...new Set(placement(cluster))];
    const partitions = shards.flatMap((shard) => regionOf(cluster, 'A', shard)?.status().partitions ?? []);
    const filled = partitions.filter(({ bytes }) => bytes > PAD_BYTES);
    return filled.length > 0.75 * ranges && filled.every(({ trimmed }) => trimmed > 0);
  });
  await cluster.until(() => cluster.isSettled());
  for (const name of ['B1', 'B2']) {
    cluster.nodes.push(name);
    await cluster.start(name);
  }
  // The new nodes learn of each other.
  await cluster.sleep(5_000);
}

/** Adds B, and calls `onRow` with each row of `GET /seeding` until the last. Gives them all. */
async function seed(cluster: SimulatedCluster, onRow: (row) => unknown = () => undefined) {
  void cluster.manage('A1', 'POST', '/regions/add', { region: 'B' });
  const rows = [];
  await cluster.until(async () => {
    const row = (await get(cluster, '/seeding'))?.[0];
    if (row !== undefined) rows.push(row);
    if (row?.isDone === false) await onRow(row);
    return (
      account(cluster).regions[1] && account(cluster).regions[1].phase === undefined && row?.isDone !== false
    );
  });
  return rows;
}

function expectRisingToWhole(rows): void {
  const flat = (row) => [row, ...row.shards].flatMap((one) => FIGURES.map((figure) => one[figure]));
  for (const [index, row] of rows.entries()) {
    const before = flat(rows[Math.max(0, index - 1)]);
    expect(flat(row).filter((value, at) => value < before[at])).toEqual([]);
    expect(row.loadedBytes <= row.copiedBytes && row.copiedBytes <= row.totalBytes).toBe(true);
  }
  const { isDone, totalBytes, loadedBytes } = rows.at(-1);
  expect({ isDone, loadedBytes }).toEqual({ isDone: true, loadedBytes: totalBytes });
  // System properties and the other items add a little.
  expect(totalBytes / (IDS.length * PAD_BYTES)).toSatisfy((ratio) => ratio > 1 && ratio < 1.2);
}

/** Lets `intercept` delay the answers of A's leaders to the requests for pieces of checkpoints. */
function watchPieces(cluster: SimulatedCluster, intercept: (shard: number) => Promise<unknown> | undefined) {
  for (const shard of account(cluster).shards.keys()) {
    const { blobs } = cluster.running.get(cluster.leader('A', shard)).node.shards.get(shard).term.leadership;
    const read = blobs.read.bind(blobs);
    blobs.read = async (name: string, offset: number, length: number) => {
      if (length === 1 << 20) await intercept(shard);
      return read(name, offset, length);
    };
  }
}

test('all shards copy at the same time, and each shows its own progress', async () => {
  const cluster = world();
  await cluster.play(async () => {
    await fill(cluster, SHARDS);
    const asking = new Set<number>();
    let isLastHeld = true;
    // No shard gets a piece before all have asked for one.
    watchPieces(cluster, (shard) => {
      asking.add(shard);
      return cluster.until(() => asking.size === SHARDS && (shard > 0 || !isLastHeld));
    });
    const rows = await seed(cluster, async ({ shards: [held, ...others], ...row }) => {
      if (!isLastHeld || !others.every((one) => one.totalBytes > 0 && one.loadedBytes === one.totalBytes))
        return;
      expect(new Set([...asking].map((shard) => cluster.leader('B', shard))).size).toBe(2);
      expect(held.totalBytes - held.copiedBytes).toBeGreaterThan(PAD_BYTES);
      expect((await get(cluster, '/topology')).regions[1].seeding).toMatchObject({ region: row.region });
      const metrics = await get(cluster, '/metrics');
      expect(metrics).toContain(
        `orrery_seeding_loaded_bytes{region="B",shard="1"} ${others[0].loadedBytes}\n`,
      );
      isLastHeld = false;
    });
    expect(isLastHeld).toBe(false);
    expectRisingToWhole(rows);
    expect((await get(cluster, '/topology')).regions[1].seeding).toBeUndefined();
  });
});

test('the shards of a node share its eight copies', async () => {
  const cluster = world();
  await cluster.play(async () => {
    await fill(cluster, 4 * SHARDS);
    const copies = Array(SHARDS).fill(0);
    let most = 0;
    watchPieces(cluster, async (shard) => {
      most = Math.max(most, ++copies[shard]);
      await cluster.sleep(2_000);
      copies[shard] -= 1;
    });
    expectRisingToWhole(await seed(cluster));
    // Each of B's nodes holds all four shards.
    expect(most).toBe(2);
  });
});

const VICTIMS = {
  'a node of the new region': (cluster) => cluster.leader('B', 0),
  "the source's leader": (cluster) => cluster.leader('A', 0),
  'the coordinator': (cluster) => cluster.coordinator,
};

test.each(
  Object.keys(VICTIMS).flatMap((victim) => [false, true].map((hasObjects) => ({ victim, hasObjects }))),
)(
  'the seeding goes on and loses no write when $victim dies (objects: $hasObjects)',
  async ({ victim, hasObjects }) => {
    const cluster = world({ hasObjects });
    await cluster.play(async () => {
      await fill(cluster, SHARDS);
      let dead: string | undefined;
      watchPieces(cluster, (shard) => (shard === 0 ? cluster.until(() => dead) : undefined));
      await underLoad(cluster, async () => {
        const rows = await seed(cluster, ({ loadedBytes, shards }) => {
          if (dead || loadedBytes < PAD_BYTES || shards[0].totalBytes === 0) return;
          dead = VICTIMS[victim](cluster);
          if (dead) cluster.crash(dead, { losesDisk: true });
        });
        expect(dead).toBeDefined();
        await cluster.sleep(3_000);
        expectRisingToWhole(rows);
        await cluster.start(dead);
        await cluster.until(() => [...cluster.running.values()].every(({ node }) => node.isReady));
      });
      expect((await cluster.items('B1')).filter(({ pad }) => pad?.length === PAD_BYTES)).toHaveLength(
        IDS.length,
      );
    });
  },
);

test('a checkpoint that is damaged at the source is replaced, and copied again', async () => {
  const cluster = world();
  await cluster.play(async () => {
    await fill(cluster, SHARDS);
    const { blobs } = cluster.logs.A.streams.get('origin-1/shard-0');
    const names = [...blobs.keys()].filter((name) => name.endsWith('.checkpoint'));
    for (const name of names) blobs.get(name)[1_000] ^= 1;
    expectRisingToWhole(await seed(cluster));
    for (const region of ['A', 'B'])
      expect(cluster.lines.join()).toMatch(new RegExp(`region ${region}: the checkpoint \\S+ is damaged`));
    expect(await cluster.items('B1')).toHaveLength(IDS.length);
  });
});

test('a source whose storage takes 8 s for each piece is not taken for dead', async () => {
  const cluster = world();
  await cluster.play(async () => {
    await fill(cluster, SHARDS);
    watchPieces(cluster, () => cluster.sleep(8_000));
    expectRisingToWhole(await seed(cluster));
  });
});

test('a piece that never comes is asked for again, although its source answers pings', async () => {
  const cluster = world();
  await cluster.play(async () => {
    await fill(cluster, SHARDS);
    let pieces = 0;
    watchPieces(cluster, () => cluster.sleep(++pieces === 1 ? 3_600_000 : 0));
    await seed(cluster);
    expect(await cluster.items('B1')).toHaveLength(IDS.length);
  });
});
