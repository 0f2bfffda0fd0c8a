import { expect } from 'vitest';
import { killCoordinator, story } from './service-kit.ts';
import { DOCS, NODES } from './simulated-cluster.ts';

const OPEN = { names: {}, shards: 2, management: { allowFaults: true } };
const IDS = [...'abcdefgh'];
const post = (cluster, path: string, body: object) =>
  cluster.manage([...cluster.running.keys()][0], 'POST', path, body);
const nodeOf = (cluster, region: string) => [...cluster.running.keys()].find((name) => name[0] === region);
const reads = (cluster, region: string, ids = IDS) =>
  Promise.all(ids.map(async (id) => (await cluster.client(nodeOf(cluster, region)).read(id)).status));
const all = (status: number) => IDS.map(() => status);
const act = async (cluster, action: string, region: string) =>
  (await post(cluster, `/faults/${action}`, { region })).status;

async function fill(cluster, region: string) {
  for (const id of IDS)
    await cluster.until(async () => (await cluster.client(nodeOf(cluster, region)).upsert({ id })) < 300);
}

async function quiesce(cluster) {
  expect((await post(cluster, '/faults/quiesce', {})).body).toEqual({ equal: true });
}

story('without --allow-faults the refusal names a flag that nodes take', { names: {} }, async (cluster) => {
  const { status, body } = await cluster.manage('A1', 'GET', '/faults');
  expect([status, body.message]).toEqual([
    403,
    expect.stringContaining('each node of a cluster, with --allow-faults'),
  ]);
});

story(
  'an isolated region stays so through a restart and a new coordinator, until it is healed',
  OPEN,
  async (cluster) => {
    const { id } = (await post(cluster, '/faults', { kind: 'isolate', region: 'B' })).body;
    await fill(cluster, 'A');
    cluster.crash('B1');
    await cluster.start('B1');
    await cluster.sleep(5_000);
    const node = await killCoordinator(cluster);
    await cluster.sleep(15_000);
    expect([await reads(cluster, 'B'), await reads(cluster, 'C')]).toEqual([all(404), all(200)]);
    expect((await cluster.manage(node, 'GET', '/faults')).body).toEqual([
      { id, kind: 'isolate', region: 'B' },
    ]);
    expect((await post(cluster, '/faults', { kind: 'delay', from: 'A', to: 'B', ms: 50 })).body.id).not.toBe(
      id,
    );
    await quiesce(cluster);
    expect(await reads(cluster, 'B')).toEqual(all(200));
  },
);

story('a paused region keeps its clients waiting, and its leases', OPEN, async (cluster) => {
  await cluster.until(() => cluster.isSettled());
  const leads = () => NODES.map((name) => cluster.running.get(name).node.members.all()[0].leads);
  const before = leads();
  await post(cluster, '/faults', { kind: 'pause', region: 'B' });
  await post(cluster, '/faults', { kind: 'drift', region: 'C', ppm: 100_000 });
  expect(await reads(cluster, 'B')).toEqual(all(0));
  // So the global name turns to another region.
  expect(NODES.filter((name) => !cluster.running.get(name).node.isReady)).toEqual(['B1', 'B2']);
  await quiesce(cluster);
  expect(await reads(cluster, 'B')).toEqual(all(404));
  expect(leads()).toEqual(before);
});

story("a skew moves the dates of a region's writes", OPEN, async (cluster) => {
  await post(cluster, '/faults', { kind: 'skew', region: 'B', ms: 20_000 });
  const dateAt = async (node: string) =>
    (
      await cluster.request(
        node,
        'POST',
        DOCS,
        { id: node },
        { 'x-ms-documentdb-partitionkey': `["${node}"]` },
      )
    ).body._ts;
  const first = await dateAt('A1');
  expect((await dateAt('B1')) - first).toBeGreaterThan(15);
});

story('bringing a killed region online starts it', OPEN, async (cluster) => {
  await fill(cluster, 'A');
  await act(cluster, 'kill', 'B');
  for (const action of ['offline', 'online'])
    expect((await post(cluster, `/regions/${action}`, { region: 'B' })).status).toBe(200);
  await cluster.until(async () => (await reads(cluster, 'B')).every((status) => status === 200));
});

story('only a region that has never had a node is removed without an answer', OPEN, async (cluster) => {
  expect((await post(cluster, '/regions/add', { region: 'D' })).body.status).toBe('joining');
  expect((await post(cluster, '/regions/remove', { region: 'D' })).status).toBe(200);
  await act(cluster, 'kill', 'B');
  expect((await post(cluster, '/regions/remove', { region: 'B' })).status).toBe(409);
});

for (const level of ['Session', 'Strong'])
  story(
    `at ${level}, a killed and wiped region loses its old logs, and serves again only once it has caught up`,
    { ...OPEN, level },
    async (cluster) => {
      await fill(cluster, 'A');
      await quiesce(cluster);
      expect([await act(cluster, 'wipe', 'B'), await act(cluster, 'start', 'B')]).toEqual([409, 409]);
      expect(await act(cluster, 'kill', 'B')).toBe(200);
      expect(await reads(cluster, 'B')).toEqual(all(503));
      expect([await act(cluster, 'kill', 'B'), await act(cluster, 'collect', 'B')]).toEqual([409, 409]);
      expect(await act(cluster, 'start', 'B')).toBe(200);
      expect(await reads(cluster, 'B')).toEqual(all(200));

      const oldLogs = () =>
        [...cluster.logs.B.streams].flatMap(([name, { batches, blobs }]) =>
          name.startsWith('origin-2/') ? [...batches.map(() => name), ...blobs.keys()] : [],
        );
      const oldStores = () =>
        [...cluster.running.values()]
          .flatMap(({ stores }) => [...stores.keys()])
          .filter((path) => path.includes('/origin-2/'));
      expect([oldLogs().length > 0, oldStores().length > 0]).toEqual([true, true]);
      await act(cluster, 'kill', 'B');
      expect(await act(cluster, 'wipe', 'B')).toBe(200);
      await post(cluster, '/faults', { kind: 'isolate', region: 'B' });
      expect(await act(cluster, 'start', 'B')).toBe(200);
      await killCoordinator(cluster);
      await cluster.sleep(10_000);
      expect(await reads(cluster, 'B')).toEqual(all(503));
      await quiesce(cluster);
      await cluster.until(async () => (await reads(cluster, 'B')).every((status) => status === 200));
      expect(cluster.running.get(nodeOf(cluster, 'B')).node.account).toMatchObject({
        retiredOrigins: [2],
        wiped: [],
      });
      expect(await act(cluster, 'collect', 'B')).toBe(200);
      expect([oldLogs(), oldStores()]).toEqual([[], []]);
    },
  );

story(
  'a node without the flag replicates with the others, and no fault is accepted',
  { ...OPEN, shards: 1 },
  async (cluster) => {
    const closed = ['B', 'C'].find((region) => region !== cluster.coordinator[0]);
    cluster.management.allowFaults = false;
    for (const name of [`${closed}1`, `${closed}2`]) {
      cluster.crash(name);
      await cluster.start(name);
    }
    await fill(cluster, closed);
    await cluster.until(async () => (await reads(cluster, 'A')).every((status) => status === 200));
    const { status, body } = await post(cluster, '/faults', { kind: 'isolate', region: 'A' });
    expect([status, body.message]).toEqual([409, expect.stringContaining('runs without --allow-faults')]);
  },
);

story('a region gets the writes of a dead one from a third', OPEN, async (cluster) => {
  const { id } = (await post(cluster, '/faults', { kind: 'isolate', region: 'B' })).body;
  await fill(cluster, 'A');
  await cluster.until(async () => (await reads(cluster, 'C')).every((status) => status === 200));
  await act(cluster, 'kill', 'A');
  await cluster.sleep(5_000);
  await cluster.manage('C1', 'DELETE', `/faults/${id}`);
  await cluster.until(async () => (await reads(cluster, 'B')).every((status) => status === 200));
});

story(
  'at Strong, the region of highest priority takes over from outside the quorum set',
  { ...OPEN, level: 'Strong' },
  async (cluster) => {
    const { id } = (await post(cluster, '/faults', { kind: 'isolate', region: 'B' })).body;
    await fill(cluster, 'A');
    await act(cluster, 'kill', 'A');
    await cluster.manage('C1', 'DELETE', `/faults/${id}`);
    await post(cluster, '/regions/offline', { region: 'A' });
    const [first] = (await cluster.manage('C1', 'GET', '/regions')).body;
    expect(first).toMatchObject({ region: 'B', role: 'readWrite' });
    expect(await reads(cluster, 'B')).toEqual(all(200));
  },
);
