import { expect, test } from 'vitest';
import { mapScanPage } from '../../../src/engine/index.ts';
import { watchReads } from '../../kit/watched-reads.ts';
import { SeededRandom } from '../environment/seeded-random.ts';
import { SimulatedCluster } from './simulated-cluster.ts';

const path = { database: 'd', container: 'wide' };
const SEED = Number(process.env.ORRERY_SEED ?? 1);
const WORDS = ['red', 'green', 'blue', 'fox', 'owl'];
const DEFINITION = {
  id: path.container,
  partitionKey: { paths: ['/pk'] },
  changeFeedPolicy: { retentionDuration: 60 },
  computedProperties: [{ name: 'twice', query: 'SELECT VALUE c.n * 2 FROM c' }],
  vectorEmbeddingPolicy: {
    vectorEmbeddings: [{ path: '/v', dataType: 'float32', dimensions: 2, distanceFunction: 'euclidean' }],
  },
  fullTextPolicy: { defaultLanguage: 'en-US', fullTextPaths: [{ path: '/text', language: 'en-US' }] },
  indexingPolicy: {
    includedPaths: [{ path: '/*' }],
    excludedPaths: [{ path: '/v/*' }],
    compositeIndexes: [[{ path: '/kind' }, { path: '/n' }]],
    vectorIndexes: [{ path: '/v', type: 'flat' }],
    fullTextIndexes: [{ path: '/text' }],
  },
};
const FILTERS = ['true', 'c.n > 4', 'c.n % 3 = 1', "CONTAINS(c.text, 'o')", "c.pk IN ('1', '2', '3')"];
/** `?` stands for a filter. */
const QUERIES = [
  'SELECT c.id FROM c WHERE ? ORDER BY c.n DESC',
  'SELECT c.id, t FROM c JOIN t IN c.tags WHERE ? ORDER BY c.long',
  'SELECT c.id FROM c WHERE ? ORDER BY c.kind, c.n OFFSET 3 LIMIT 30',
  'SELECT TOP 25 c.id FROM c WHERE ?',
  'SELECT DISTINCT c.kind, c.n FROM c WHERE ?',
  'SELECT VALUE COUNT(1) FROM c WHERE ?',
  'SELECT SUM(c.twice) s, AVG(c.n) a, MIN(c.long) l, MAX(c.kind) k, SUM(c.kind) x FROM c WHERE ?',
  'SELECT c.kind, t, COUNTIF(c.n > 5) k, MAX(c.n) m FROM c JOIN t IN c.tags WHERE ? GROUP BY c.kind, t',
  'SELECT c.n, MIN(c.kind) k FROM c WHERE ? GROUP BY c.n ORDER BY c.n DESC',
  'SELECT c.kind, MAKELIST(c.id) l, MAKESET(c.n) s FROM c WHERE ? GROUP BY c.kind',
  'SELECT VALUE MAX(g.k) FROM (SELECT COUNT(1) k FROM c WHERE ? GROUP BY c.n) g',
  'SELECT VALUE COUNT(1) FROM (SELECT DISTINCT c.n FROM c WHERE ?) d',
  'SELECT TOP 20 c.id FROM c WHERE true ORDER BY VectorDistance(c.v, [3, 4])',
  "SELECT TOP 20 c.id FROM c WHERE ? ORDER BY RANK FullTextScore(c.text, 'fox')",
  "SELECT TOP 9 c.id FROM c ORDER BY RANK RRF(FullTextScore(c.text, 'owl'), VectorDistance(c.v, [1, 1]))",
];

const parse = (row) => JSON.parse(String(row));
const idsOf = (pages) => pages.map((rows) => rows.map((row) => (row.current ?? row).id));

async function write({ items }, random, count: number) {
  const whole = (max) => Math.floor(random.between(0, max));
  const words = () => Array.from({ length: whole(4) }, () => random.pick(WORDS));
  const tokens = [];
  for (let id = 0; id < count; id++) {
    const item = {
      id: `${id}`,
      pk: `${id % 23}`,
      n: whole(20),
      kind: ['a', 'b', 1, null, [1], undefined][whole(6)],
      long: 'x'.repeat(300) + whole(9),
      tags: words(),
      text: words().join(' '),
      v: [whole(1_000), whole(1_000)],
    };
    const body = Buffer.from(JSON.stringify(item));
    tokens.push((await items.upsert({ path, partitionKey: [item.pk], body })).sessionToken);
  }
  return tokens.join();
}

async function pagesOf(read, request) {
  const { rows, continuation } = await read({ path, ...request });
  return [rows.map(parse), ...(continuation ? await pagesOf(read, { ...request, continuation }) : [])];
}

function query({ items }, text: string, more = {}) {
  const spec = { query: text, parameters: [] };
  return pagesOf((request) => items.query(request), { spec, mergesRanges: true, ...more });
}

async function changes(engine, mode, start) {
  const { rows, etag, isModified } = await engine.items.changes({ path, mode, start, itemCountMax: 9 });
  return isModified ? [rows.map(parse), ...(await changes(engine, mode, { kind: 'etag', etag }))] : [];
}

async function create(cluster: SimulatedCluster, definition: object) {
  const throughput = { 'x-ms-offer-throughput': '24000' };
  const { body } = await cluster.request('A1', 'POST', '/dbs/d/colls', definition, throughput);
  expect(body).toMatchObject({ id: path.container });
  await cluster.sleep(1_000);
}

/** Plays the story on a container with four ranges. */
function play(level: string, shards: number, story) {
  const cluster = new SimulatedCluster(SEED, level, { shards });
  return cluster.play(async () => {
    await create(cluster, DEFINITION);
    await story(cluster, cluster.engine('A1'), new SeededRandom(SEED));
  });
}

async function readEverything(shards: number) {
  const results = {};
  await play('Session', shards, async (cluster, engine, random) => {
    const { items, resources } = engine;
    await write(engine, random, 60);
    const { etag } = await items.changes({ path, mode: 'all', start: { kind: 'now' } });
    const split = await cluster.manage('A1', 'POST', '/split', { container: path.container, range: '3' });
    expect(split.status, split.body.message).toBeLessThan(300);
    await cluster.until(() => resources.listPartitionKeyRanges(path).length === 5);
    await write(engine, random, 20);
    const queries = [...QUERIES, ...QUERIES].map(async (template, place) => {
      const text = template.replace('?', random.pick(FILTERS));
      const more = {
        itemCountMax: random.pick([7, 16]),
        metrics: place < QUERIES.length ? undefined : 'plan',
      };
      results[`${place} ${text}`] = await query(engine, text, more);
    });
    await Promise.all(queries);
    for (const order of [[], {}, { isDescending: true }, [{ path: ['kind'] }, { path: ['n'] }]]) {
      const pages = await pagesOf((request) => items.scan(request), { order, itemCountMax: 7 });
      results[JSON.stringify(order)] = idsOf(pages).flat();
    }
    results.latest = idsOf(await changes(engine, 'latest', { kind: 'beginning' }));
    results.all = idsOf(await changes(engine, 'all', { kind: 'etag', etag }));
  });
  return results;
}

test('queries over three shards outlast the operation timeout', () =>
  play('Session', 3, async (cluster, engine) => {
    const put = (id: number) => {
      const body = Buffer.from(JSON.stringify({ id: `${id}`, pk: `${id}`, v: [id, id % 3] }));
      return engine.items.upsert({ path, partitionKey: [`${id}`], body });
    };
    for (let from = 0; from < 3_000; from += 500)
      await Promise.all(Array.from({ length: 500 }, (_, at) => put(from + at)));
    // Shards change their leaders during a cluster's first seconds, which starts a query again.
    await cluster.sleep(20_000);
    const texts = [
      'SELECT c.v[1] AS g, COUNT(1) AS k FROM c GROUP BY c.v[1]',
      'SELECT MAKELIST(c.id) AS ids FROM c WHERE c.v[0] % 500 = 0',
    ];
    const expected = [];
    for (const text of texts) expected.push((await query(engine, text)).flat());
    const { counts } = watchReads(() => cluster.sleep(900));
    for (const [place, text] of texts.entries()) {
      counts.items = 0;
      const pages = await query(engine, text, { maySuspend: true });
      expect([pages[0], pages.flat(), counts.items]).toEqual([[], expected[place], 3_000]);
    }
    await cluster.until(() => counts.openSources === 0);
  }));

test('a sum of long integers over three shards is exact', () =>
  play('Session', 3, async (_, { items }) => {
    for (let id = 0; id < 40; id++) {
      const body = Buffer.from(`{"id":"${id}","pk":"${id}","n":${2n ** 53n + BigInt(2 * id + 1)}}`);
      await items.upsert({ path, partitionKey: [`${id}`], body });
    }
    const spec = { query: 'SELECT VALUE SUM(c.n) FROM c WHERE c.id != "0"', parameters: [] };
    // With a plan's metrics the first shard reads all items; without, each shard sums its own.
    for (const metrics of [undefined, 'plan']) {
      const { rows } = await items.query({ path, spec, mergesRanges: true, metrics });
      expect(rows.map(String)).toEqual([`${39n * 2n ** 53n + 1_599n}`]);
    }
  }));

test('three shards return the same pages as one', async () => {
  const expected = await readEverything(1);
  expect([expected.latest.flat().length, expected.all.flat().length]).toEqual([60, 20]);
  expect(await readEverything(3)).toEqual(expected);
});

test.each(['Session', 'Strong'])('at %s, reads over all shards are fresh and survive a crash', (level) =>
  play(level, 2, async (cluster, engine, random) => {
    const sorted = 'SELECT VALUE c.id FROM c ORDER BY c.id';
    const sessionToken = await write(engine, random, 12);
    const context = level === 'Session' ? { sessionToken } : {};
    expect(await query(cluster.engine('B1'), 'SELECT VALUE COUNT(1) FROM c', context)).toEqual([[12]]);
    const expected = await query(engine, sorted, { itemCountMax: 2 });
    await cluster.until(() => cluster.isSettled());
    const [first] = engine.resources.containerOf(path).shards;
    const reading = query(cluster.engine(cluster.leader('B', first)), sorted, { itemCountMax: 2 });
    await cluster.sleep(50);
    cluster.crash(cluster.leader('B', 1 - first));
    expect(await reading).toEqual(expected);
  }),
);

test('every shard is probed', async () => {
  const cluster = new SimulatedCluster(SEED, 'Session', { shards: 2 });
  cluster.settings.probeSeconds = 1;
  await cluster.play(async () => {
    for (const shard of [0, 1]) {
      const probes = () =>
        cluster.running.get(cluster.leader('A', shard))?.node.shards.get(shard).leased.metrics()?.usage
          .probes;
      await cluster.until(() => probes()?.length === 3);
      expect(probes().map(({ violations }) => violations)).toEqual([0, 0, 0]);
    }
  });
});

test('the conflicts feed has the conflicts of all shards, with their details', () =>
  play('Session', 2, async (cluster, { resources, conflicts }, random) => {
    await resources.deleteContainer(path);
    await create(cluster, { ...DEFINITION, conflictResolutionPolicy: { mode: 'Custom' } });
    const heal = cluster.isolate(['B1', 'B2']);
    await Promise.all(['A1', 'B1'].map((node) => write(cluster.engine(node), random, 8)));
    heal();
    await cluster.until(async () => (await conflicts.list(path)).length === 8);
    for (const { id, details } of await conflicts.list(path, true)) {
      expect(details).toBeDefined();
      await conflicts.delete(path, id);
    }
    expect(await conflicts.list(path)).toEqual([]);
  }));

test('a snapshot can be read from another region, refuses a repeated read, and expires', () =>
  play('Session', 2, async (cluster, engine, random) => {
    await write(engine, random, 12);
    await cluster.until(() => cluster.isSettled());
    const epkRange = engine.resources.containerOf(path).partitions[3].range;
    const { count } = await engine.items.scan({ path, epkRange });
    const { address } = (await engine.items.snapshot({ path, epkRange })).value;
    await write(engine, random, 23);
    const ask = (read) => cluster.engine('B1').items.snapshot({ ...address, path, read, closed: [] });
    const next = {
      kind: 'next',
      cursor: 0,
      scan: { method: 'scanNumbers', scope: {} },
      sequence: 0,
      count: 99,
    };
    expect((await ask(next)).value).toHaveLength(count);
    await expect(ask(next)).rejects.toThrow('interrupted');
    await cluster.sleep(5_000);
    await expect(ask({ kind: 'count' })).rejects.toThrow('interrupted');
  }));

test('columns are read across shards, and redirects do not count as refusals', () => {
  const cluster = new SimulatedCluster(SEED, 'Session', { shards: 2, regions: ['A'], nodes: ['A1', 'A2'] });
  return cluster.play(async () => {
    await create(cluster, { id: path.container, partitionKey: { paths: ['/id'] } });
    await cluster.until(() => cluster.isSettled());
    const engine = cluster.engine('A1');
    const all = Array.from({ length: 700 }, (_, n) => ({
      id: `${n}`,
      n,
      word: n % 100 === 0 ? [n] : WORDS[n % 5],
    }));
    await Promise.all(
      all.map((item) => engine.items.create({ path, body: Buffer.from(JSON.stringify(item)) })),
    );
    await cluster.sleep(3_000);
    const request = { path, columns: { paths: [['n'], ['word']] } };
    const first = await engine.items.scan(request);
    const pages = [first, await engine.items.scan({ ...request, continuation: first.continuation })];
    const itemsOf = (page) => [...mapScanPage(page, (item) => item)].flat();
    const textsOf = (items) => items.map(({ n, word }) => JSON.stringify([n, word])).sort();
    expect(textsOf(pages.flatMap(itemsOf))).toEqual(textsOf(all));
    // With a plan, the coordinator reads the other shard's indexes itself.
    for (const metrics of [undefined, 'plan']) {
      const ask = async (text) => (await query(engine, text, { metrics })).flat();
      expect(await ask('SELECT VALUE SUM(c.n) FROM c')).toEqual([244_650]);
      expect(await ask("SELECT VALUE c.n FROM c WHERE c.word LIKE '%w%' ORDER BY c.n")).toEqual(
        all.filter(({ word }) => word === 'owl').map(({ n }) => n),
      );
      expect(
        await ask("SELECT VALUE MAX(c.n) FROM c WHERE c.word LIKE '%e%' GROUP BY c.word ORDER BY c.word"),
      ).toEqual([697, 696, 695]);
    }

    // Writes without a key, and later pages, were redirected. Clients saw no refusal.
    const { operations, usage } = await cluster.running
      .get('A1')
      .node.peers.call(`${cluster.leader('A')}:1`, 'metrics', 0);
    expect(operations.filter(({ outcomes }) => outcomes.refused > 0)).toEqual([]);
    expect(
      usage.containers.flatMap(({ requests }) => requests).filter(({ status }) => status >= 400),
    ).toEqual([]);
  });
});

test('a value that is too deep for a message is refused before it is sent', () => {
  const cluster = new SimulatedCluster(SEED, 'Session', { shards: 2, regions: ['A'], nodes: ['A1'] });
  return cluster.play(async () => {
    const { items, scripts } = cluster.engine('A1');
    const scope = { path: { ...path, container: 'c' }, partitionKey: ['key'] };
    const nested = (count) => JSON.parse('{"kind":"and","terms":['.repeat(count) + ']}'.repeat(count));
    const ask = (value) =>
      items.query({ ...scope, spec: { query: 'SELECT VALUE @p', parameters: [{ name: '@p', value }] } });
    expect((await ask(nested(100))).rows.map(parse)).toEqual([nested(100)]);
    for (const send of [
      ask,
      (filter) => items.scan({ ...scope, filter }),
      (value) => scripts.execute({ ...scope, id: 'p', arguments: [value] }),
    ])
      await expect(send(nested(1_500))).rejects.toThrow('nested too deeply');
  });
});
