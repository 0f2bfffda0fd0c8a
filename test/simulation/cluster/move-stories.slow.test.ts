import { expect, test } from 'vitest';
import { movesOf, openEmbeddedDirectory, rangesOf, shardOf } from '../../../src/account/index.ts';
import { BackupWriter, planRestore, restoreRegion, signBackupRequest } from '../../../src/backup/index.ts';
import { createNodeManagement } from '../../../src/cluster/index.ts';
import { createFileBlobStore, createMemoryLog } from '../../../src/log/index.ts';
import { openRegion } from '../../../src/region/index.ts';
import { ClusterHistory } from '../../kit/cluster-history.ts';
import { createMemoryStore } from '../../kit/memory-store.ts';
import { SimulatedDisk } from '../environment/simulated-disk.ts';
import { DOCS, KEY, NODES, REGIONS, SimulatedCluster } from './simulated-cluster.ts';

const IDS = Array.from({ length: 24 }, (_, index) => `item-${index}`);
/** Large enough for a round of writes to cause checkpoints. */
const PAD = 'x'.repeat(700);
const path = { database: 'd', container: 'c' };
const ignore = () => undefined;
const headerOf = ({ headers }, name) => headers.find((_value, index) => headers[index - 1] === name);
const valuesOf = (items) => items.map(({ value }) => value);

/** The newest state that any node knows. */
function account(cluster) {
  return [...cluster.running.values()]
    .map(({ node }) => node.account)
    .filter(Boolean)
    .sort((a, b) => b.revision - a.revision)[0];
}
const container = (cluster) =>
  Object.values(account(cluster).containers).find(({ definition }) => definition.id === 'c');
const placement = (cluster) =>
  container(cluster)
    .partitions.map((one) => shardOf(container(cluster), one))
    .join('');

/** Plays a story once each node leads one of two shards. Ranges 0 and 1 begin in shards 0 and 1. */
function play(level, story: (cluster: SimulatedCluster) => Promise<void>, plan = {}) {
  const cluster = new SimulatedCluster(1, level, { shards: 2, ...plan });
  const isSpread = (region) =>
    new Set([undefined, cluster.leader(region, 0), cluster.leader(region, 1)]).size === 3;
  return cluster.play(() => cluster.until(() => REGIONS.every(isSpread)).then(() => story(cluster)));
}

async function order(cluster, action, body) {
  expect((await cluster.manage('A1', 'POST', `/${action}`, { container: 'c', ...body })).body).toMatchObject({
    isDone: true,
  });
}

async function writeAll(cluster, value, pad = '', ids = IDS) {
  for (const status of await Promise.all(ids.map((id) => cluster.client('A1').upsert({ id, value, pad }))))
    expect([200, 201]).toContain(status);
}

/** Writes the value 0 until the first range's log no longer begins with its first entry. */
async function writeUntilTrimmed(cluster, ids = IDS) {
  const { partitions } = cluster.running.get(cluster.leader('A')).node.shards.get(0).leased.region;
  await cluster.until(async () => {
    await writeAll(cluster, 0, PAD, ids);
    await cluster.sleep(900);
    return partitions.get(container(cluster).partitions[0].number).history.base.lsn > 0;
  });
}

/** Runs `work` under load in all regions, and checks the history. */
async function underLoad(cluster, work, gapMs = 100) {
  const history = new ClusterHistory(() => cluster.runtime.elapsedMs);
  const { multipleWriteRegions, consistency } = account(cluster);
  const steps = [];
  let isOver = false;
  const working = work().finally(() => {
    isOver = true;
  });
  working.catch(ignore);
  while (!isOver) {
    const region = cluster.random.pick(REGIONS);
    const mayWrite = multipleWriteRegions || region === 'A';
    const client = cluster.client(region + cluster.random.pick([1, 2]));
    const scope = consistency.level === 'Strong' ? 'shared' : region;
    steps.push(history.step(client, region, scope, cluster.random.between(0, mayWrite ? 1 : 0.5)));
    await cluster.sleep(gapMs);
  }
  await Promise.all([working, ...steps]);
  await cluster.sleep(2_000);
  history.check(await Promise.all(REGIONS.map((region) => cluster.items(`${region}1`))));
  return history;
}

test.each([
  ['Strong', false],
  ['BoundedStaleness', true],
  ['Session', true],
  ['ConsistentPrefix', false],
  ['Eventual', true],
])('at %s, a range moves there and back without a failed request', (level, multipleWriteRegions) =>
  play(
    level,
    async (cluster) => {
      const { statuses, acknowledged } = await underLoad(
        cluster,
        async () => {
          for (const shard of [1, 0]) await order(cluster, 'move', { range: '0', shard });
        },
        3,
      );
      expect([...statuses].filter((status) => ![200, 201, 404].includes(status))).toEqual([]);
      expect(acknowledged.length).toBeGreaterThan(30);
      expect(Math.max(...acknowledged.map(({ startMs, endMs }) => endMs - startMs))).toBeLessThan(500);
    },
    { multipleWriteRegions },
  ),
);

test('tokens, continuations and feed positions survive a move, and the source frees its space', () =>
  play('Session', async (cluster) => {
    await writeUntilTrimmed(cluster);
    const range = { 'x-ms-documentdb-partitionkeyrangeid': '0' };
    const changes = (more) =>
      cluster.request('B1', 'GET', DOCS, undefined, { ...range, 'a-im': 'Incremental feed', ...more });
    const query = (more) =>
      cluster.request(
        'B1',
        'POST',
        DOCS,
        { query: 'SELECT * FROM c ORDER BY c.id' },
        { ...range, 'x-ms-documentdb-isquery': 'true', 'content-type': 'application/query+json', ...more },
      );
    const [all, page, feed] = [
      await query({}),
      await query({ 'x-ms-max-item-count': '3' }),
      await changes({}),
    ];
    const [{ number }] = container(cluster).partitions;
    const isStored = (region) =>
      [...cluster.logs[region].streams.values()].some(
        ({ batches, blobs }) =>
          batches.some(({ partition }) => partition === number) ||
          [...blobs.keys()].some((name) => name.startsWith(`${number}-`)),
      );
    expect(REGIONS.every(isStored)).toBe(true);

    await order(cluster, 'move', { range: '0', shard: 1 });
    const rest = await query({
      'x-ms-continuation': headerOf(page, 'x-ms-continuation'),
      'x-ms-session-token': headerOf(all, 'x-ms-session-token'),
    });
    expect([...page.body.Documents, ...rest.body.Documents]).toEqual(all.body.Documents);
    expect((await changes({})).body.Documents).toHaveLength(all.body.Documents.length);
    const [{ id, _rid }] = all.body.Documents;
    await cluster.client('B1').upsert({ id, value: 1 });
    expect((await changes({ 'if-none-match': headerOf(feed, 'etag') })).body.Documents).toMatchObject([
      { id, _rid, value: 1 },
    ]);
    await cluster.until(() => !REGIONS.some(isStored));
  }));

test('reads over all ranges stay complete during moves', () =>
  play('Session', async (cluster) => {
    await writeAll(cluster, 1);
    const { items, resources } = cluster.engine('A1');
    const keys = IDS.map((id) => ({ id, partitionKey: [id] }));
    const spec = { query: 'SELECT * FROM c ORDER BY c.id', parameters: [] };
    const count = async (read, continuation?) => {
      const page = await read({ path, continuation });
      return page.rows.length + (page.continuation ? await count(read, page.continuation) : 0);
    };
    const readers = [
      () => count((page) => items.readMany({ ...page, keys })),
      () => count((page) => items.scan({ ...page, order: {}, itemCountMax: 10 })),
      () => count((page) => items.query({ ...page, spec, mergesRanges: true })),
      async () => (await cluster.items('A2')).length,
      async () => (await items.changes({ path, start: { kind: 'beginning' } })).rows.length,
    ];
    let isOver = false;
    const moving = async () => {
      for (const [range, shard] of [
        ['0', 1],
        ['1', 0],
        ['0', 0],
        ['1', 1],
      ])
        await order(cluster, 'move', { range, shard });
      isOver = true;
    };
    const reading = async (read) => {
      for (; !isOver; await cluster.sleep(5)) expect(await read(), String(read)).toBe(IDS.length);
    };
    await Promise.all([moving(), ...readers.map(reading)]);
    expect(await resources.usage(path)).toMatchObject({ itemCount: IDS.length });
  }));

/** A long run tries every actor at every step. */
const CRASHES = ['copying', 'sealing', 'draining'].flatMap((step, row) =>
  ['to', 'from', 'coordinator']
    .filter((_, column) => process.env.ORRERY_CLUSTER_SEEDS || row === column)
    .map((actor) => ({ step, actor })),
);

async function crashDuringMoves(cluster, range) {
  for (const { step, actor } of CRASHES) {
    await moveUntil(cluster, range, step);
    const victim = cluster[actor] ?? cluster.leader('A', movesOf(account(cluster))[0][actor]) ?? 'A1';
    cluster.crash(victim, { losesDisk: actor === 'to' });
    await cluster.start(victim);
    await cluster.until(() => !movesOf(account(cluster))[0] && cluster.running.get(victim).node.isReady);
  }
}

test('a crash of the source, the target or the coordinator completes or aborts the move', () =>
  play('Strong', async (cluster) => {
    await underLoad(cluster, () => crashDuringMoves(cluster, '0'));
  }));

/** Region A writes the value 2, a forced failover of shard 0 cancels that, and the shard fails back. */
async function cancelWrites(cluster) {
  const change = (action) =>
    cluster.until(
      async () =>
        (await cluster.manage('B1', 'POST', `/regions/${action}`, { region: 'A', shard: 0 })).status === 200,
    );
  const heal = cluster.isolate(['A1', 'A2']);
  await Promise.all(IDS.map((id) => cluster.client('A1').upsert({ id, value: 2 })));
  await cluster.until(() => cluster.coordinator[0] !== 'A');
  await change('offline');
  heal();
  await change('online');
  await change('failover');
  await cluster.sleep(1_000);
}

test('a write that a failover cancelled stays cancelled in a shard that never failed over', () =>
  play('Strong', async (cluster) => {
    await order(cluster, 'move', { range: '1', shard: 0 });
    await writeAll(cluster, 1);
    await cancelWrites(cluster);
    await order(cluster, 'move', { range: '0', shard: 1 });
    expect((await cluster.request('C1', 'GET', '/dbs/d/colls/c/conflicts')).body.Conflicts).toHaveLength(
      IDS.length,
    );
    expect(valuesOf(await cluster.items('C1'))).toEqual(IDS.map(() => 1));
    await writeAll(cluster, 3);
    expect(valuesOf(await cluster.items('C1'))).toEqual(IDS.map(() => 3));
  }));

test('the balancer spreads the children of splits, and a merge brings two together again', () =>
  play('Session', async (cluster) => {
    await writeUntilTrimmed(cluster);
    await underLoad(cluster, async () => {
      for (const range of ['0', '2']) await order(cluster, 'split', { range });
      await cluster.until(() => placement(cluster) === '0011');
      await order(cluster, 'split', { range: '3' });
      await order(cluster, 'merge', { range: '5' });
      expect(placement(cluster)).toBe('00011');
    });
    const items = await cluster.items('C1');
    expect(items.filter(({ id }) => IDS.includes(id))).toHaveLength(IDS.length);
    expect(new Set(items.map(({ _rid }) => _rid)).size).toBe(items.length);
  }));

/** Merges the children of range 0 and range 1 into one range, and returns its id. */
async function mergeAll(cluster) {
  const [offer] = Object.values(account(cluster).offers);
  const throughput = { kind: 'manual', throughput: 400 };
  await cluster.running
    .get('A1')
    .node.directory.execute({ kind: 'replaceOffer', rid: offer.rid, throughput, timeMs: 0 });
  await order(cluster, 'split', { range: '0' });
  await order(cluster, 'merge', { range: '2' });
  await order(cluster, 'merge', { range: '4' });
  expect(placement(cluster)).toBe('000');
  return '5';
}

test.each([
  ['Strong', false],
  ['Session', true],
])(
  'at %s, a merged range moves without a failed request, and its source frees the space',
  (level, multipleWriteRegions) =>
    play(
      level,
      async (cluster) => {
        await writeUntilTrimmed(cluster);
        const range = await mergeAll(cluster);
        const former = container(cluster).partitions.flatMap(({ number, ancestors = [] }) => [
          number,
          ...ancestors,
        ]);
        const headers = { 'x-ms-documentdb-partitionkeyrangeid': range, 'a-im': 'Incremental feed' };
        const feed = await cluster.request('A1', 'GET', DOCS, undefined, headers);
        expect(feed.body.Documents).toHaveLength(IDS.length);
        const { statuses, acknowledged } = await underLoad(
          cluster,
          async () => {
            for (const shard of [1, 0, 1]) await order(cluster, 'move', { range, shard });
          },
          5,
        );
        expect(placement(cluster)).toBe('111');
        expect([...statuses].filter((status) => ![200, 201, 404].includes(status))).toEqual([]);
        expect(acknowledged.length).toBeGreaterThan(30);
        await writeAll(cluster, 1, '', IDS.slice(0, 3));
        const rest = await cluster.request('A1', 'GET', DOCS, undefined, {
          ...headers,
          'x-ms-max-item-count': '1000',
          'if-none-match': headerOf(feed, 'etag'),
          'x-ms-session-token': headerOf(feed, 'x-ms-session-token'),
        });
        expect(valuesOf(rest.body.Documents.filter(({ id }) => IDS.includes(id)))).toEqual([1, 1, 1]);
        const isStored = ({ batches, blobs }) =>
          batches.some(({ partition }) => former.includes(partition)) ||
          [...blobs.keys()].some((name) => former.includes(Number.parseInt(name, 10)));
        await cluster.until(
          () => !REGIONS.some((region) => [...cluster.logs[region].streams.values()].some(isStored)),
        );
      },
      { multipleWriteRegions },
    ),
);

/** Range 3, merged from two, of a container with its database's throughput. It lies in shard 0. */
const playShared = (level, story, plan = {}) =>
  play(
    level,
    async (cluster) => {
      await cluster.manage('A1', 'PATCH', '/account', { rateLimit: true });
      await writeAll(cluster, 1);
      await order(cluster, 'split', { range: '0' });
      await order(cluster, 'merge', { range: '1' });
      await underLoad(cluster, () => story(cluster));
      expect(['00', '11']).toContain(placement(cluster));
      expect(valuesOf((await cluster.items('B1')).filter(({ id }) => IDS.includes(id)))).toEqual(
        IDS.map(() => 1),
      );
    },
    { sharedThroughput: 4_000, ...plan },
  );

/** Orders the range to the other shard until its move is at `step`. */
async function moveUntil(cluster, range, step) {
  for (let waitedMs = 0; movesOf(account(cluster))[0]?.step !== step; waitedMs++) {
    const body = { container: 'c', range, shard: 1 - Number(placement(cluster)[0]) };
    if (waitedMs % 500 === 0) void cluster.manage('C1', 'POST', '/move', body);
    await cluster.sleep(1);
  }
}

test('a merged range with shared throughput outlives crashes of the source, the target and the coordinator', () =>
  playShared('Strong', (cluster) => crashDuringMoves(cluster, '3')));

test('a region cut, a forced failover and a planned one abort the move of such a range, which then moves', () =>
  playShared('Strong', async (cluster) => {
    const change = (action, region) =>
      cluster.until(
        async () => (await cluster.manage('B1', 'POST', `/regions/${action}`, { region })).status === 200,
      );
    const ended = () => cluster.until(() => movesOf(account(cluster)).length === 0);
    await moveUntil(cluster, '3', 'sealing');
    const rejoin = cluster.isolate(['C1', 'C2']);
    await ended();
    rejoin();
    await moveUntil(cluster, '3', 'draining');
    const heal = cluster.isolate(['A1', 'A2']);
    await cluster.until(() => cluster.coordinator[0] !== 'A');
    await change('offline', 'A');
    heal();
    await change('online', 'A');
    await moveUntil(cluster, '3', 'copying');
    await change('failover', 'A');
    await ended();
    const body = { container: 'c', range: '3', shard: 1 - Number(placement(cluster)[0]) };
    await cluster.until(async () => (await cluster.manage('A1', 'POST', '/move', body)).body?.isDone);
  }));

test('unique keys, expiry, and vector and full-text indexes work after a move, and the prober stays', () =>
  play(
    'Session',
    async (cluster) => {
      const { items, resources } = cluster.engine('A1');
      const path = { database: 'd', container: 'rich' };
      await resources.createContainer('d', {
        id: 'rich',
        partitionKey: { paths: ['/pk'] },
        defaultTtl: -1,
        uniqueKeyPolicy: { uniqueKeys: [{ paths: ['/text'] }] },
        vectorEmbeddingPolicy: {
          vectorEmbeddings: [
            { path: '/v', dataType: 'float32', dimensions: 2, distanceFunction: 'euclidean' },
          ],
        },
        fullTextPolicy: { defaultLanguage: 'en-US', fullTextPaths: [{ path: '/text', language: 'en-US' }] },
        indexingPolicy: {
          includedPaths: [{ path: '/*' }],
          excludedPaths: [{ path: '/v/*' }],
          vectorIndexes: [{ path: '/v', type: 'diskANN' }],
          fullTextIndexes: [{ path: '/text' }],
        },
      });
      const create = (item) =>
        items.create({ path, partitionKey: [item.pk], body: Buffer.from(JSON.stringify(item)) });
      const ids = async (text) =>
        (await items.query({ path, spec: { query: text, parameters: [] }, mergesRanges: true })).rows.map(
          (row) => JSON.parse(String(row)),
        );
      for (let n = 0; n < 8; n++)
        await create({ id: `${n}`, pk: `${n}`, text: `word${n}`, v: [n, n], ttl: n < 4 ? 8 : -1 });
      await order(cluster, 'split', { container: 'rich', range: '0' });
      await order(cluster, 'merge', { container: 'rich', range: '1' });
      await order(cluster, 'move', { container: 'rich', range: '3', shard: 0 });
      for (const n of [4, 5, 6, 7])
        await expect(create({ id: 'twin', pk: `${n}`, text: `word${n}` })).rejects.toThrow('nique');
      expect(await ids('SELECT TOP 2 VALUE c.id FROM c ORDER BY VectorDistance(c.v, [5.2, 5.2])')).toEqual([
        '5',
        '6',
      ]);
      expect(await ids("SELECT VALUE c.id FROM c WHERE FullTextContains(c.text, 'word7')")).toEqual(['7']);
      await cluster.until(async () => (await resources.usage(path)).itemCount === 4);

      await cluster.running.get('A1').node.directory.execute({ kind: 'createProbeContainer', timeMs: 0 });
      expect(await cluster.manage('A1', 'POST', '/move', { container: '#probes', shard: 1 })).toMatchObject({
        status: 400,
        body: { message: expect.stringContaining('prober') },
      });
    },
    { sharedThroughput: 400 },
  ));

test('a backup restores the moments around the move of a merged range', () =>
  play('Session', async (cluster) => {
    await writeUntilTrimmed(cluster);
    const range = await mergeAll(cluster);
    const { writer, restore } = await openBackup(cluster);
    const moments = [];
    for (let value = 0; value < 4; value++) {
      await writeAll(cluster, value, PAD);
      const moving = value % 2 === 1 && order(cluster, 'move', { range, shard: value === 1 ? 1 : 0 });
      await cluster.sleep(value === 1 ? 50 : 500);
      moments.push((await writer.pass()).untilMs);
      await Promise.all([moving, cluster.sleep(1_000)]);
    }
    for (const [value, atMs] of moments.entries())
      expect(valuesOf(await restore(atMs))).toEqual(IDS.map(() => value));
  }));

test('after throughput is lowered, ranges merge by themselves wherever they lie', () =>
  play('Session', async (cluster) => {
    for (const range of ['0', '1']) await order(cluster, 'split', { range });
    await writeAll(cluster, 1);
    const { directory } = cluster.running.get('A1').node;
    const [{ rid }] = Object.values(account(cluster).offers);
    await directory.execute({ kind: 'changeRateLimiting', setting: 'rateLimit', isOn: true });
    await directory.execute({
      kind: 'replaceOffer',
      rid,
      throughput: { kind: 'manual', throughput: 1_000 },
      timeMs: 0,
    });
    await underLoad(cluster, () => cluster.until(() => rangesOf(container(cluster)).length === 1));
    expect(['0000', '1111']).toContain(placement(cluster));
    expect((await cluster.items('C1')).filter(({ id }) => IDS.includes(id))).toHaveLength(IDS.length);
  }));

/** A backup, and the items of its restores. */
async function openBackup(cluster) {
  const runtime = cluster.runtime.forRegion('backup');
  const disk = new SimulatedDisk({ random: cluster.random.split('backup') }).mount(runtime);
  const blobs = createFileBlobStore(disk, 'backup');
  const ask = async (request) => {
    const body = Buffer.from(JSON.stringify(request));
    const headers = {
      authorization: signBackupRequest(KEY, body, cluster.running.get('A1').machine.nowMs()),
    };
    const response = await createNodeManagement(cluster.running.get('A1').node)({
      method: 'POST',
      target: '/backup',
      headers,
      body,
    });
    expect(response.status).toBe(200);
    return Buffer.from(response.body);
  };
  const restore = async (atMs) => {
    const plan = await planRestore(blobs, atMs, ignore);
    const target = { log: createMemoryLog({ runtime }), blobs: createFileBlobStore(disk, `at-${atMs}`) };
    await restoreRegion(plan, target, ignore);
    const region = await openRegion({
      runtime,
      log: target.log,
      region: 'A',
      network: cluster.network.forRegion(runtime),
      store: createMemoryStore({ runtime }),
      storage: { blobs: target.blobs, checkpointBytes: Number.MAX_VALUE },
      directory: await openEmbeddedDirectory({
        runtime,
        log: createMemoryLog({ runtime }),
        initial: plan.state,
      }),
      listenAddresses: { replication: 'backup:1', forwarding: 'backup:2' },
      addressesOf: ignore,
      onFailed: (reason) => cluster.fatal.push(reason),
    });
    const { rows } = await region.engine.items.readMany({
      path,
      consistency: 'Eventual',
      keys: IDS.map((id) => ({ id, partitionKey: [id] })),
    });
    await region.close();
    return rows.map((row) => JSON.parse(String(row)));
  };
  return { blobs, restore, writer: await BackupWriter.open({ blobs, ask, onProgress: ignore }, 'moves') };
}

test('a running backup continues through moves, and restores the moments before and after', () =>
  play('Session', async (cluster) => {
    await writeUntilTrimmed(cluster);
    const { writer, blobs, restore } = await openBackup(cluster);
    const moments = [];
    const changes = {
      4: ['move', { range: '0', shard: 1 }],
      5: ['split', { range: '0' }],
      8: ['move', { range: '3', shard: 0 }],
    };
    for (let value = 0; value < 10; value++) {
      await writeAll(cluster, value, PAD);
      const changing = changes[value] && order(cluster, ...changes[value]);
      await cluster.sleep(500);
      moments.push((await writer.pass()).untilMs);
      await Promise.all([changing, cluster.sleep(1_000)]);
    }
    expect(
      (await blobs.list()).filter((name) => name.endsWith('.account')),
      'one chain',
    ).toHaveLength(1);
    let prunedBytes = 0;
    for (const [value, atMs] of moments.entries()) {
      expect(valuesOf(await restore(atMs))).toEqual(IDS.map(() => value));
      prunedBytes += await writer.prune(moments[value + 1] ?? atMs);
      await writer.sweep();
    }
    expect(prunedBytes).toBeGreaterThan(0);
  }));

test('the fence of an idle range does not keep its busy sibling from being rolled back or restored', () =>
  play('Strong', async (cluster) => {
    await order(cluster, 'move', { range: '1', shard: 0 });
    await order(cluster, 'split', { range: '0' });
    await cluster.manage('A1', 'PATCH', '/account', { balancing: false });
    await writeAll(cluster, 0);
    const { rows } = await cluster.engine('A1').items.list({ path, rangeId: '2' });
    const busyIds = rows.map((row) => JSON.parse(String(row)).id);
    await writeUntilTrimmed(cluster, [...busyIds, ...busyIds, ...busyIds]);
    const { writer, restore } = await openBackup(cluster);
    const before = await writer.pass();
    await cancelWrites(cluster);
    await order(cluster, 'move', { range: '2', shard: 1 });
    const zeros = IDS.map(() => 0);
    expect(valuesOf(await cluster.items('A1'))).toEqual(zeros);
    for (const { untilMs } of [before, await writer.pass()])
      expect(valuesOf(await restore(untilMs))).toEqual(zeros);
  }));

test('increments apply once during moves, the feed has each version, and a new region gets the result', () =>
  play('Strong', async (cluster) => {
    const { items, resources } = cluster.engine('A1');
    await resources.replaceContainer(path, {
      id: 'c',
      partitionKey: { paths: ['/id'] },
      changeFeedPolicy: { retentionDuration: 60 },
    });
    await writeAll(cluster, 0);
    const changes = (start) => items.changes({ path, mode: 'all', start, itemCountMax: 10_000 });
    const { etag } = await changes({ kind: 'now' });
    const body = Buffer.from(JSON.stringify({ operations: [{ op: 'incr', path: '/value', value: 1 }] }));
    const increments = [
      (target) => items.patch(target, body),
      (target) => items.batch({ ...target, operations: [{ kind: 'patch', id: target.id, body }] }),
      (target) =>
        items.modify(target, (item) => {
          const { id, value } = JSON.parse(String(item?.body ?? '{}'));
          return { kind: 'put', body: Buffer.from(JSON.stringify({ id, value: value + 1 })) };
        }),
    ];
    const values = Object.fromEntries(IDS.map((id) => [id, [0]]));
    let isOver = false;
    const writers = IDS.slice(0, 5).map(async (id) => {
      for (; !isOver; values[id].push(values[id].length))
        await cluster.random.pick(increments)({ path, id, partitionKey: [id] });
    });
    await order(cluster, 'move', { range: '0', shard: 1 });
    await order(cluster, 'split', { range: '1' });
    await order(cluster, 'move', { range: '3', shard: 0 });
    isOver = true;
    await Promise.all(writers);
    const told = Object.fromEntries(IDS.map((id) => [id, [0]]));
    for (const row of (await changes({ kind: 'etag', etag })).rows) {
      const { id, value } = JSON.parse(String(row)).current;
      told[id].push(value);
    }
    expect(told).toEqual(values);
    await cluster.start('D1');
    expect((await cluster.manage('A1', 'POST', '/regions/add', { region: 'D' })).status).toBe(200);
    await cluster.until(async () => (await cluster.client('D1').read(IDS[0])).status === 200);
    expect(await cluster.items('D1')).toEqual(await cluster.items('A1'));
  }));

test('a write that reaches a sealed source stops its node', () =>
  play('Session', async (cluster) => {
    await writeAll(cluster, 1);
    const { account: directory, local } = cluster.running.get(cluster.leader('A')).node.shards.get(0).term;
    const source = local.region.partitions.get(container(cluster).partitions[0].number);
    const [key] = source.items.dirty.keysWhere(() => true);
    const stop = directory.onChange((state) => {
      const [move] = movesOf(state);
      if (move?.step !== 'draining') return;
      stop();
      // `expire` leaves the check of the seal to its callers.
      source.writes.expire([key]).catch(ignore);
    });
    cluster.manage('B1', 'POST', '/move', { container: 'c', range: '0', shard: 1 }).catch(ignore);
    await cluster.until(() => cluster.fatal.length > 0);
    expect(new Set(cluster.fatal.splice(0).map(({ message }) => message))).toEqual(
      new Set(['a sealed source takes no write']),
    );
  }));

test('a region that hears late of an abort survives the writes that follow it', () =>
  play('Session', async (cluster) => {
    const { coordinator, network } = cluster;
    const [late, writing] = REGIONS.filter((region) => region !== coordinator[0]);
    const from = cluster.leader(coordinator[0], 0) === coordinator ? 1 : 0;
    const lateNodes = NODES.filter((node) => node[0] === late);
    const peers = NODES.filter((node) => node !== coordinator && node[0] !== late);
    const link = (action, others) => {
      for (const [one, other] of lateNodes.flatMap((node) => others.map((other) => [node, other]))) {
        network[action](one, other);
        network[action](other, one);
      }
    };
    const stepAt = (node) => movesOf(cluster.running.get(node).node.account)[0]?.step;
    const writer = cluster.client(cluster.leader(writing, from));

    void cluster.manage(coordinator, 'POST', '/move', { container: 'c', range: `${from}`, shard: 1 - from });
    for (let n = 0; stepAt(coordinator) !== 'sealing'; await cluster.sleep(1))
      if (stepAt(coordinator)) void writer.upsert({ id: `early-${n++}` });
    link('cut', peers);
    while (lateNodes.some((node) => stepAt(node) !== 'draining')) await cluster.sleep(1);
    link('cut', [coordinator]);
    await cluster.until(() => stepAt(coordinator) === undefined);
    await Promise.all(IDS.map((id) => writer.upsert({ id, value: 2 })));
    link('heal', peers);
    await cluster.sleep(8_000);
    expect(lateNodes.map(stepAt)).toEqual(['draining', 'draining']);
    link('heal', [coordinator]);
    await cluster.sleep(8_000);
    expect(valuesOf(await cluster.items(lateNodes[0])).filter(Boolean)).toEqual(IDS.map(() => 2));
  }));
