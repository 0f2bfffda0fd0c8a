import { expect, test } from 'vitest';
import { DIRECTORY_PARTITION } from '../../../src/account/index.ts';
import { uniqueViolationOf } from '../../../src/engine/index.ts';
import { SimulatedCluster } from './simulated-cluster.ts';

const PATH = { database: 'd', container: 'c' };
const IDS = Array.from({ length: 24 }, (_, index) => `item-${index}`).sort();
const put = (item) => ({ kind: 'put', body: Buffer.from(JSON.stringify(item)) });
const idsOf = (rows) => rows.map((row) => JSON.parse(String(row)).id);

/** The distinct statuses of upserting every item. */
async function writeAll(cluster: SimulatedCluster, node: string, value: number) {
  return [...new Set(await Promise.all(IDS.map((id) => cluster.client(node).upsert({ id, value }))))];
}

test('reads combine the shards of a container', async () => {
  const cluster = new SimulatedCluster(2, 'Session', { shards: 2 });
  await cluster.play(async () => {
    await cluster.until(() => cluster.isSettled());
    await writeAll(cluster, 'A1', 1);
    const { items, resources } = cluster.engine('A1');
    expect(resources.containerOf(PATH).shards.toSorted()).toEqual([0, 1]);
    const [offer] = resources.listOffers();
    await resources.replaceOffer(offer.id, { ...offer, content: { offerThroughput: 50_000 } });
    await cluster.sleep(8_000);
    expect(resources.listPartitionKeyRanges(PATH)).toHaveLength(5);
    const scanAll = async (order, continuation?) => {
      const page = await items.scan({ path: PATH, order, itemCountMax: 5, continuation });
      return [...idsOf(page.rows), ...(page.continuation ? await scanAll(order, page.continuation) : [])];
    };
    expect((await scanAll(undefined)).sort()).toEqual(IDS);
    expect((await scanAll({})).sort()).toEqual(IDS);
    expect(await scanAll({ isDescending: true })).toEqual((await scanAll({})).reverse());
    expect(await scanAll([{ path: ['id'] }])).toEqual(IDS);
    const many = await items.readMany({
      path: PATH,
      keys: ['none', ...IDS].map((id) => ({ id, partitionKey: [id] })),
    });
    expect([idsOf(many.rows), many.keyIndexes]).toEqual([IDS, IDS.map((_, index) => index + 1)]);
    expect(await resources.usage(PATH)).toMatchObject({ itemCount: IDS.length });
    const query = (text) =>
      items.query({ path: PATH, spec: { query: text, parameters: [] }, mergesRanges: true });
    for (const id of IDS.slice(0, 6))
      expect(idsOf((await query(`SELECT * FROM c WHERE c.id = '${id}'`)).rows)).toEqual([id]);
    expect(idsOf((await query('SELECT * FROM c ORDER BY c.id')).rows)).toEqual(IDS);
  });
});

test("a read region forwards a forwardable write to each shard's write region, and then shows it", async () => {
  const cluster = new SimulatedCluster(4, 'Session', { shards: 2, multipleWriteRegions: false });
  await cluster.play(async () => {
    await cluster.until(() => cluster.isSettled());
    const { items } = cluster.engine('B1');
    const increment = (id, isForwardable = true) =>
      items.modify({ path: PATH, partitionKey: [id], id, isForwardable }, (item) =>
        put({ id, n: item ? JSON.parse(item.body).n + 1 : 1 }),
      );
    await Promise.all([...IDS, ...IDS, ...IDS].map((id) => increment(id)));
    const keys = IDS.map((id) => ({ id, partitionKey: [id] }));
    for (const node of ['B1', 'A1']) {
      const { rows } = await cluster.engine(node).items.readMany({ path: PATH, keys });
      expect(rows.map((row) => JSON.parse(String(row)).n)).toEqual(IDS.map(() => 3));
    }
    await expect(increment(IDS[0], false)).rejects.toMatchObject({ code: 'WriteForbidden' });
  });
});

test('callbacks that run on another node are atomic, and see unique violations', async () => {
  const cluster = new SimulatedCluster(3, 'Session', { shards: 2 });
  await cluster.play(async () => {
    await cluster.until(() => cluster.isSettled());
    const [one, other] = [cluster.engine('A1'), cluster.engine('A1')];
    const uniqueKeyPolicy = { uniqueKeys: [{ paths: ['/n'] }] };
    await one.resources.createContainer('d', { id: 'u', partitionKey: { paths: ['/pk'] }, uniqueKeyPolicy });
    const scope = { path: { database: 'd', container: 'u' }, partitionKey: ['p'] };
    const increment = ({ items }) =>
      items.modify({ ...scope, id: 'a' }, (item) =>
        put({ id: 'a', pk: 'p', n: item ? JSON.parse(item.body).n + 1 : 0 }),
      );
    const results = await Promise.all(IDS.map((_, index) => increment(index % 2 ? one : other)));
    expect(results.map(({ body }) => JSON.parse(body).n).sort((a, b) => a - b)).toEqual([...IDS.keys()]);
    const seen = {};
    await one.items.transact(scope, (items) => {
      seen.written = items.write('b', put({ id: 'b', pk: 'p', n: -1 }));
      try {
        items.write('c', put({ id: 'c', pk: 'p', n: IDS.length - 1 }));
      } catch (error) {
        seen.holder = uniqueViolationOf(error).holderId;
      }
    });
    const refusal = new Error('a exists');
    const aborted = one.items.transact(scope, (items) => {
      items.write('b', { kind: 'delete' });
      if (items.get('a')) throw refusal;
    });
    await expect(aborted).rejects.toBe(refusal);
    const { etag, body } = await one.items.read({ ...scope, id: 'b' });
    expect(seen).toMatchObject({ holder: 'a', written: { etag, body } });
    expect(idsOf((await one.items.list(scope)).rows)).toEqual(['a', 'b']);
  });
});

test.each(['Session', 'BoundedStaleness', 'Strong'])(
  'at %s a lost shard fails over alone, and clients stay where they are',
  async (level) => {
    const cluster = new SimulatedCluster(4, level, {
      shards: 2,
      multipleWriteRegions: false,
      automaticFailover: true,
    });
    let isBroken = false;
    cluster.tamper = (home, stream) => ({
      ...home,
      poll: (mayClaim) => home.poll((ms) => !(isBroken && stream === 'origin-1/shard-0') && mayClaim(ms)),
    });
    const ask = async (method, path, body?) => (await cluster.manage('C1', method, path, body)).body;
    const writers = async () =>
      (await ask('GET', '/shards'))
        .map(({ regions }) => regions.find(({ role }) => role === 'readWrite')?.region)
        .join();
    await cluster.play(async () => {
      await cluster.sleep(5_000);
      expect(await writeAll(cluster, 'A1', 1)).toEqual([201]);
      await cluster.sleep(500);
      isBroken = true;
      cluster.running.get(cluster.leader('A')).node.shards.get(0).resign();
      await cluster.until(async () => (await writers()) === 'B,A');
      for (const node of ['A1', 'A2']) expect(await writeAll(cluster, node, 2)).toEqual([200]);
      expect(await writeAll(cluster, 'C1', 9)).toEqual([403]);
      expect((await cluster.items('A1')).map(({ value }) => value)).toEqual(IDS.map(() => 2));
      expect(await ask('GET', '/failovers')).toMatchObject([
        { region: 'A', shard: 0, successor: 'B', atRisk: { writes: 0 } },
      ]);
      expect((await ask('POST', '/regions/offline', { region: 'A', shard: 1 })).message).toContain(
        'last shard',
      );
      expect((await ask('POST', '/regions/remove', { region: 'B' })).message).toContain('write region');
      isBroken = false;
      expect(await ask('POST', '/regions/online', { region: 'A', shard: 0 })).toMatchObject({
        status: 'online',
      });
      await cluster.sleep(3_000);
      // The shard's new write region is only a read region of the account.
      await ask('POST', '/regions/offline', { region: 'B' });
      await cluster.until(async () => (await writers()) === 'A,A');
      expect(await writeAll(cluster, 'A2', 3)).toEqual([200]);
    });
  },
);

test.each([1, 2])(
  'a forced failover with %i shards reports the writes and the time at risk',
  async (shards) => {
    const cluster = new SimulatedCluster(5, 'Session', { shards, multipleWriteRegions: false });
    const risk = async () => (await cluster.manage('B1', 'GET', '/failovers')).body[0].atRisk;
    await cluster.play(async () => {
      await cluster.sleep(5_000);
      await writeAll(cluster, 'A1', 1);
      await cluster.sleep(1_000);
      const heal = cluster.isolate(['A1', 'A2']);
      const cutAtMs = cluster.runtime.elapsedMs;
      expect(await writeAll(cluster, 'A1', 2)).toEqual([200]);
      await cluster.sleep(8_000);
      const { atRisk } = (await cluster.manage('B1', 'POST', '/regions/offline', { region: 'A' })).body;
      expect(atRisk).toMatchObject({ writes: 0, isExact: false });
      expect(Math.abs(atRisk.windowMs - (cluster.runtime.elapsedMs - cutAtMs))).toBeLessThan(1_500);
      await writeAll(cluster, 'B1', 3);
      heal();
      await cluster.until(async () => (await risk()).isExact);
      expect(await risk()).toEqual({ ...atRisk, writes: IDS.length, isExact: true });
      const feed = '/dbs/d/colls/c/conflicts';
      const conflicts = async () => (await cluster.request('B1', 'GET', feed)).body.Conflicts;
      await cluster.until(async () => (await conflicts()).length === IDS.length);
      for (const { id } of await conflicts()) await cluster.request('B2', 'DELETE', `${feed}/${id}`);
      expect(await conflicts()).toEqual([]);
    });
  },
);

test('a failover in the first second of a link reports a time at risk', () => {
  const plan = { multipleWriteRegions: false, regions: ['A', 'B'], nodes: ['A1', 'B1'] };
  const cluster = new SimulatedCluster(5, 'Session', plan);
  return cluster.play(async () => {
    await writeAll(cluster, 'A1', 1);
    await cluster.sleep(100);
    const { atRisk } = (await cluster.manage('B1', 'POST', '/regions/offline', { region: 'A' })).body;
    expect(atRisk).toMatchObject({ writes: 0, isExact: true, windowMs: expect.any(Number) });
  });
});

test("a shard logs only its own containers, and restarts without the directory and the others'", () => {
  const cluster = new SimulatedCluster(1, 'Session', { shards: 4, nodes: ['A1', 'A2'], regions: ['A'] });
  const ids = Array.from({ length: 8 }, (_, index) => `small-${index}`);
  const appends = () =>
    [...cluster.logs.A.streams.values()].map(
      ({ batches }) => batches.filter(({ partition }) => partition === DIRECTORY_PARTITION).length,
    );
  const write = (id) =>
    cluster.request(
      'A1',
      'POST',
      `/dbs/d/colls/${id}/docs`,
      { id },
      { 'x-ms-documentdb-partitionkey': `["${id}"]` },
    );
  return cluster.play(async () => {
    await cluster.until(() => cluster.isSettled());
    await cluster.sleep(5_000);
    const before = appends();
    for (const id of ids) {
      await cluster.request('A1', 'POST', '/dbs/d/colls', { id, partitionKey: { paths: ['/id'] } });
      expect((await write(id)).status).toBe(201);
    }
    expect(appends().map((count, index) => count - before[index])).toEqual([2, 2, 2, 2]);
    cluster.directory.isDown = true;
    for (const name of cluster.nodes) cluster.crash(name);
    await cluster.start('A1');
    for (const id of ids) await cluster.until(async () => (await write(id)).status === 409);
  });
});

test("a shard reports only its own ranges, and the region's metrics have all in key order", () => {
  const cluster = new SimulatedCluster(1, 'Session', { shards: 3, nodes: ['A1', 'A2'], regions: ['A'] });
  return cluster.play(async () => {
    await cluster.until(() => cluster.isSettled());
    await cluster.manage('A1', 'POST', '/move', { container: 'c', range: '0', shard: 2 });
    const reported = async (shard) => {
      const { peers } = cluster.running.get('A1').node;
      const { usage } = await peers.call(`${cluster.leader('A', shard)}:1`, 'metrics', shard);
      return usage.containers.flatMap(({ ranges }) => ranges.map(({ id }) => id));
    };
    await cluster.sleep(1_000);
    expect(await Promise.all([0, 1, 2].map(reported))).toEqual([[], ['1'], ['0', '2']]);
    const { peers } = cluster.running.get('A1').node;
    const request = { method: 'GET', target: '/metrics', headers: {}, body: Buffer.alloc(0) };
    await cluster.sleep(10_000);
    const { body } = await peers.call(`${cluster.coordinator}:1`, 'manage', request);
    const ids = [...`${Buffer.from(body)}`.matchAll(/container="c".*(?:range|partition)="(\d)"/g)];
    expect(ids.slice(0, 3).map(([, id]) => id)).toEqual(['0', '1', '2']);
  });
});

test.each(['remove', 'offline'])(
  '`regions %s` redirects the requests in flight at once, and a redirected write has no effect',
  async (command) => {
    const cluster = new SimulatedCluster(6, 'Session', { shards: 2 });
    const manage = async (verb) =>
      (await cluster.manage('C1', 'POST', `/regions/${verb}`, { region: 'A' })).status;
    await cluster.play(async () => {
      await cluster.until(() => cluster.isSettled());
      const [statuses, acknowledged] = [new Set(), []];
      let [slowestMs, isOver] = [0, false];
      const work = async (prefix, index) => {
        const client = cluster.client(index % 2 === 0 ? 'A1' : 'A2');
        for (let value = 0; !isOver; value++) {
          const [id, startMs] = [`${prefix}-${value}`, cluster.runtime.elapsedMs];
          const status = await client.upsert({ id, value });
          if (status === 201) acknowledged.push(id);
          statuses.add(status).add((await client.read(id)).status);
          slowestMs = Math.max(slowestMs, cluster.runtime.elapsedMs - startMs);
          await cluster.sleep(5);
        }
      };
      const working = Promise.all(IDS.map(work));
      await cluster.sleep(200);
      expect(await manage(command)).toBe(200);
      await cluster.sleep(500);
      isOver = true;
      await working;
      expect([...statuses].sort()).toEqual([200, 201, 403]);
      expect(slowestMs).toBeLessThan(2_000);
      if (command === 'offline') expect(await manage('online')).toBe(200);
      await cluster.sleep(3_000);
      expect((await cluster.items('B1')).map(({ id }) => id).sort()).toEqual(acknowledged.sort());
    });
  },
);
