import { afterAll, describe, expect, test } from 'vitest';
import { openApiDeployment } from '../../kit/api-deployment.ts';
import { CREATE_KEYSPACE, cqlRows } from '../../kit/cql-client.ts';
import { createGraph, gremlinClient } from '../../kit/gremlin-client.ts';
import { connectMongo } from '../../kit/mongo-client.ts';
import { tableClient } from '../../kit/table-client.ts';
import { watchReads } from '../../kit/watched-reads.ts';
import { watchScans } from '../../kit/watched-scans.ts';

// A limit stops the reads beneath it. The counts are of the items that partitions hand out.

const NUMBERS = [...Array(1_200).keys()];

async function open(api) {
  const { regions, endpoint } = await openApiDeployment(api, { regions: ['A'] });
  afterAll(() => regions.close());
  const expectReads = async (work, rowCount: number, readsMax: number) => {
    const { counts } = watchReads();
    expect(await regions.until(work())).toHaveLength(rowCount);
    expect(counts.items).toBeLessThanOrEqual(readsMax);
  };
  return { regions, endpoint: endpoint('A'), expectReads };
}

describe('MongoDB', async () => {
  const { regions, endpoint, expectReads } = await open('mongo');
  const { run } = await regions.until(connectMongo(endpoint));
  const rows = async (command) => (await run(command)).cursor.firstBatch;
  const create = async (name, keys, documents) => {
    const indexes = keys.map((key, at) => ({ key, name: `i${at}` }));
    if (keys.length > 0) await regions.until(run({ createIndexes: name, indexes }));
    await regions.until(run({ insert: name, documents }));
  };
  const orders = NUMBERS.map((n) => ({ _id: n, g: n % 3, n, name: `${n % 2 ? 'Sku' : 'sKU'} ${n}` }));
  await create('c', [{ g: 1, n: -1 }], orders);
  const KEYS = [{ name: 1 }, { name: -1 }, { g: 1, name: -1 }, { '$**': 1 }];
  const odd = ['ſ\u212au 77x', 'SKU 77'.padEnd(600, 'y'), 'sku 7', 'skv 77', 77, ['a', 'SKU 770'], null];
  const named = [...orders, ...odd.map((name, at) => ({ _id: -1 - at, g: 2, name }))];
  for (const [at, key] of KEYS.entries()) await create(`k${at}`, [key], named);
  await create('plain', [], named);
  await regions.run(60_000);

  const aggregate = (...pipeline) => ({ aggregate: 'c', pipeline, cursor: {} });
  test.each([
    [{ find: 'c', limit: 1, singleBatch: true }, 1, 2],
    [{ find: 'c', skip: 3, limit: 5 }, 5, 9],
    [{ find: 'c', filter: { name: { $ne: 'sKU 0' } }, limit: 1 }, 1, 8],
    [{ find: 'c', filter: { g: 1 }, limit: 5 }, 5, 5],
    [{ find: 'c', filter: { g: 1 }, sort: { n: -1 }, limit: 5 }, 5, 5],
    [{ find: 'c', filter: { _id: { $gt: 600 } }, sort: { _id: 1 }, limit: 5 }, 5, 5],
    [aggregate({ $limit: 5 }), 5, 6],
    [aggregate({ $project: { n: 1 } }, { $addFields: { m: 1 } }, { $skip: 2 }, { $limit: 5 }), 5, 8],
    [aggregate({ $match: { g: 1 } }, { $sort: { n: 1 } }, { $limit: 5 }), 5, 5],
    [aggregate({ $unwind: '$name' }, { $limit: 5 }), 5, 130],
  ])('%j', (command, count, reads) => expectReads(() => rows(command), count, reads));

  test.each(KEYS.flatMap((key, at) => [1, -1].map((direction) => [key, direction, at])))(
    'a prefix that ignores case seeks in the index %j, direction %i',
    async (key, direction, at) => {
      const filter = { name: { $regex: '^sku 77', $options: 'i' }, ...(key.g && { g: { $in: [0, 1, 2] } }) };
      const sort = key.g ? { g: direction } : { name: direction };
      const find = async (name) =>
        (await regions.until(rows({ find: name, filter, sort }))).map(({ _id }) => _id).sort();
      const expected = await find('plain');
      const { result, loaded, keys } = await watchScans(endpoint, () => find(`k${at}`));
      expect([result, expected.length]).toEqual([expected, 14]);
      expect(loaded).toBeLessThanOrEqual(14);
      expect(keys).toBeLessThan(100);
    },
  );
});

describe('CQL', async () => {
  const { regions, endpoint, expectReads } = await open('cassandra');
  const run = (text) => regions.until(cqlRows(endpoint, text));
  await run(CREATE_KEYSPACE);
  await run('CREATE TABLE ks.t (k int, c int, g int, n int, PRIMARY KEY (k, c))');
  await run('CREATE INDEX ON ks.t (g)');
  for (let k = 0; k < 12; k++) {
    const insert = (c) => `INSERT INTO ks.t (k, c, g, n) VALUES (${k}, ${c}, ${c % 3}, ${c})`;
    await run(`BEGIN UNLOGGED BATCH ${NUMBERS.slice(0, 100).map(insert).join(';')} APPLY BATCH`);
  }
  await regions.run(60_000);

  test.each([
    ['LIMIT 5', 16],
    ['WHERE k = 3 LIMIT 5', 16],
    ['WHERE k IN (3, 4, 5) AND c > 50 LIMIT 5', 16],
    ['WHERE k = 3 ORDER BY c DESC LIMIT 5', 16],
    ['WHERE g = 1 LIMIT 5', 100],
    ['WHERE n > 1 LIMIT 5 ALLOW FILTERING', 64],
  ])('%s', (rest, reads) => expectReads(() => cqlRows(endpoint, `SELECT * FROM ks.t ${rest}`), 5, reads));

  test('a scan that finds too few returns to the index, and loses no row', async () => {
    const keys = [...new Set((await run('SELECT k FROM ks.t')).flat())];
    const mark = (k, c) => `UPDATE ks.t SET g = 7 WHERE k = ${k} AND c = ${c}`;
    const late = keys.slice(-2).flatMap((k) => NUMBERS.slice(0, 100).map((c) => mark(k, c)));
    // The scan stops at the second of these: it is the 203rd row, and the index has 203 matches.
    const early = [mark(keys[0], 9), mark(keys[2], 2), mark(keys[2], 3)];
    await run(`BEGIN UNLOGGED BATCH ${[...early, ...late].join(';')} APPLY BATCH`);
    const all = await run('SELECT k, c FROM ks.t WHERE g = 7');
    expect(await run('SELECT k, c FROM ks.t WHERE g = 7 LIMIT 5')).toEqual(all.slice(0, 5));
    const firsts = await run('SELECT k, c FROM ks.t WHERE g = 7 PER PARTITION LIMIT 1 LIMIT 3');
    expect(firsts).toEqual([all[0], all[1], all[3]]);
  });
});

describe('Table', async () => {
  const { regions, endpoint, expectReads } = await open('table');
  const { send } = tableClient(endpoint);
  await regions.until(send('POST', '/Tables', { TableName: 'things' }));
  const insert = (n) => send('POST', '/things', { PartitionKey: `p${n % 4}`, RowKey: `${n}`, g: n % 3 });
  await regions.until(Promise.all(NUMBERS.map(insert)));
  await regions.run(60_000);

  test.each([
    [{}, 16],
    [{ $filter: "PartitionKey eq 'p1'" }, 16],
    [{ $filter: 'g eq 1' }, 16],
    [{ $filter: "PartitionKey eq 'p1' and g eq 1" }, 16],
  ])('$top=5 %j', (options, reads) => {
    const top = () => send('GET', `/things()?${new URLSearchParams({ ...options, $top: '5' })}`);
    return expectReads(async () => (await top()).json.value, 5, reads);
  });
});

describe('Gremlin', async () => {
  const { regions, endpoint, expectReads } = await open('gremlin');
  const { submit } = gremlinClient(endpoint);
  await regions.until(createGraph(endpoint));
  const addAll = "g.inject(all).unfold().addV('v').property('pk', 'p').property('g', 1).iterate()";
  await regions.until(submit(addAll, { all: NUMBERS.slice(0, 600) }));
  await regions.until(submit("g.addV('hub').property(id, 'h').property('pk', 'p')"));
  await regions.until(submit("g.V('h').as('h').V().hasLabel('v').addE('e').from('h').iterate()"));
  await regions.run(60_000);

  test.each([
    ['g.V().limit(5)', 6],
    ['g.E().range(2, 7)', 8],
    ["g.V().has('g', 1).limit(5)", 6],
    ["g.V().hasLabel('v').valueMap().limit(5)", 6],
    ["g.V('h').outE().limit(5)", 8],
    ["g.V('h').out().limit(5)", 16],
    ["g.V().values('g').limit(5)", 130],
  ])('%s', (script, reads) => expectReads(() => submit(script), 5, reads));
});
