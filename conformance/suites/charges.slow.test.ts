/** Charges beside the figures that were published for Azure, on items of our own with the same sizes and terms. */
import { CosmosClient } from '@azure/cosmos';
import { expect, test } from 'vitest';
import { KEY } from '../harness/gremlin.mjs';
import { TestedServer } from '../harness/tested-server.ts';

const server = TestedServer.during({ flags: ['--regions', 'West US'] });
const only = (...names) => ({
  includedPaths: names.map((name) => ({ path: `/${name}/?` })),
  excludedPaths: [{ path: '/*' }],
});
const NONE = { indexingMode: 'none', automatic: false };
const values = (count) => Object.fromEntries(Array.from({ length: count }, (_, n) => [`v${n}`, n]));
const sized = (bytes, more = {}) => {
  const item = { id: 'a', pk: 'k', ...more, pad: '' };
  return { ...item, pad: 'x'.repeat(bytes - JSON.stringify(item).length) };
};
const chargeOf = (request) =>
  request.then(
    (reply) => reply.requestCharge,
    (error) => Number(error.headers['x-ms-request-charge']),
  );

let made = 0;
async function containerWith(indexingPolicy, more = {}) {
  const client = new CosmosClient({ endpoint: server.endpoint, key: KEY });
  const { database } = await client.databases.createIfNotExists({ id: 'd' });
  return (
    await database.containers.create({ id: `c${made++}`, partitionKey: '/pk', indexingPolicy, ...more })
  ).container;
}

/** The mean and the worst error in percent, and the number of figures. */
function errorsOf(pairs) {
  const errors = pairs.map(([ours, azure]) => 100 * Math.abs(ours / azure - 1));
  return [errors.reduce((a, b) => a + b) / errors.length, Math.max(...errors), errors.length].map(Math.round);
}

test('point operations', async () => {
  const pairs = [];
  for (const [item, policy, figures] of [
    [
      { id: 'a', pk: 'k' },
      undefined,
      { create: 5.9, conflict: 1.24, stale: 1.24, read: 1, remove: 5.9, missing: 1 },
    ],
    [sized(420, values(2)), undefined, { replace: 10.29, change: 10.67, patch: 11.6 }],
    [sized(6400, values(105)), undefined, { create: 48.38 }],
    [sized(6400, values(105)), only('v0', 'v1'), { create: 8.38 }],
    [sized(6400), NONE, { create: 7.05 }],
    [sized(2600, values(115)), only(...Object.keys(values(23))), { create: 26 }],
    [sized(100_000), NONE, { create: 50, read: 10 }],
    [sized(1000), only('pk'), { create: 7, replace: 13 }],
    [sized(5000), only('pk'), { create: 8, remove: 8 }],
    [sized(10_000), only('pk'), { replace: 19 }],
    [sized(50_000), only('pk'), { create: 24, replace: 46, remove: 24 }],
    [sized(200_000), only('pk'), { replace: 197 }],
    [sized(400_000), only('pk'), { create: 186, read: 41, replace: 370, remove: 186 }],
  ]) {
    const container = await containerWith(policy);
    const stored = container.item('a', 'k');
    const created = container.items.create(item);
    await created;
    const operations = {
      create: () => created,
      conflict: () => container.items.create(item),
      stale: () => stored.replace(item, { accessCondition: { type: 'IfMatch', condition: '"0"' } }),
      read: () => stored.read(),
      missing: () => stored.read(),
      replace: () => stored.replace(item),
      change: () => container.items.upsert({ ...item, v0: 9 }),
      patch: () => stored.patch(['/v0', '/v1'].map((path) => ({ op: 'incr', path, value: 1 }))),
      remove: () => stored.delete(),
    };
    for (const [name, azure] of Object.entries(figures))
      pairs.push([await chargeOf(operations[name]()), azure]);
  }
  expect(errorsOf(pairs)).toEqual([2, 38, 28]);
});

/** The median and the worst error in percent, and the number of figures. */
async function queryErrors(containers) {
  const errors = [];
  for (const { count, itemOf, policy, more, figures } of containers) {
    const { items } = await containerWith(policy, more);
    const bodies = Array.from({ length: count }, (_, n) => itemOf(n));
    for (let at = 0; at < count; at += 50)
      await Promise.all(bodies.slice(at, at + 50).map((body) => items.create(body)));
    for (const [text, azure] of Object.entries(figures)) {
      const query = text.startsWith('SELECT') ? text : `SELECT * FROM c WHERE ${text}`;
      const ours = await chargeOf(items.query(query, { maxItemCount: 1000 }).fetchAll());
      errors.push({ error: 100 * Math.abs(ours / azure - 1), text: text.slice(0, 60), ours, azure });
    }
  }
  errors.sort((a, b) => a.error - b.error);
  const median = (errors[(errors.length - 1) >> 1].error + errors[errors.length >> 1].error) / 2;
  return {
    summary: [median, errors.at(-1).error, errors.length].map(Math.round),
    all: JSON.stringify(errors),
  };
}

const plain = (count, bytes, figures) => ({
  count,
  itemOf: (n) => sized(bytes, { id: `${n}`, n, g: n % 100, h: n % 7 }),
  figures,
});
const listOf = (length, elementOf) => Array.from({ length }, (_, at) => elementOf(at));
/** Like the foods of Azure's manual. The lengths of the arrays are our estimate. */
const food = (n) =>
  sized(6400, {
    id: `${n}`,
    name: `${n}`,
    isSoup: n % 4 === 0,
    ...(n < 96 && { tags: listOf(5, (at) => at), nutrients: listOf(75, (at) => at), servings: [1, 2] }),
  });

const vectorOf = (n) => listOf(1536, (at) => Number(Math.sin(n * 1536 + at).toFixed(9)));
const EMBEDDING = {
  vectorEmbeddingPolicy: {
    vectorEmbeddings: [{ path: '/v', dataType: 'float32', dimensions: 1536, distanceFunction: 'cosine' }],
  },
};

// github.com/Azure-Samples/cosmos-db-vector-samples gives the sums for 50 hotels.
test('the writes of vectors that the formula was fitted to', async () => {
  const pairs = [];
  for (const [type, excludedPaths, azure] of [
    ['diskANN', [], 6805],
    ['quantizedFlat', [{ path: '/v/*' }], 3403],
  ]) {
    const policy = { includedPaths: [{ path: '/*' }], excludedPaths, vectorIndexes: [{ path: '/v', type }] };
    const { items } = await containerWith(policy, EMBEDDING);
    const hotel = sized(37_500, { ...values(71), v: vectorOf(0) });
    pairs.push([await chargeOf(items.create(hotel)), azure / 50]);
  }
  expect(errorsOf(pairs)).toEqual([3, 5, 2]);
});

test('the queries that the formula was fitted to', async () => {
  const { summary, all } = await queryErrors([
    plain(1, 60, { true: 2.26 }),
    plain(20, 100, {
      'c.n = 1': 2.82,
      "c.pk = 'k' AND c.id = '1'": 2.92,
      "c.pk = 'k' AND c.id IN ('1', '2', '3', '4', '5')": 3.47,
    }),
    plain(295, 430, {
      'c.g = 1': 2.89,
      "c.pk = 'k' AND c.n < 12": 3.29,
      'c.n < 86': 10.44,
      'c.h = 0 ORDER BY c.n': 14.75,
      "UPPER(c.id) = '7'": 12.86,
    }),
    plain(1, 9800, { 'c.n = 0': 3.19 }),
    plain(1, 100_000, { "c.pk = 'k'": 5 }),
    plain(1, 400_000, { "c.pk = 'k'": 10, 'c.pk = "k"': 17 }),
    // github.com/Azure/azure-cosmos-dotnet-v3/issues/1293
    plain(207, 20_000, { 'SELECT TOP 100 * FROM c': 69.46, 'SELECT * FROM c': 140.75 }),
    // Azure's page on troubleshooting queries. Its two scans are scaled to 2,000 items.
    {
      count: 2000,
      itemOf: food,
      policy: {
        includedPaths: [{ path: '/*' }],
        excludedPaths: [{ path: '/name/?' }],
        compositeIndexes: [[{ path: '/isSoup' }, { path: '/_ts' }]],
      },
      figures: {
        "UPPER(c.id) = '7'": 133,
        "c.name = '7'": 97.2,
        "c.id = '7'": 2.98,
        'SELECT TOP 100 * FROM c WHERE c.isSoup ORDER BY c._ts': 44.28,
        'SELECT TOP 100 * FROM c WHERE c.isSoup ORDER BY c.isSoup, c._ts': 8.86,
        [`SELECT VALUE COUNT(1) FROM c JOIN t IN c.tags JOIN n IN c.nutrients JOIN s IN c.servings
          WHERE t = 1 AND n > 0 AND n < 10 AND s > 1`]: 167.62,
        [`SELECT VALUE COUNT(1) FROM c JOIN (SELECT VALUE t FROM t IN c.tags WHERE t = 1)
          JOIN (SELECT VALUE n FROM n IN c.nutrients WHERE n > 0 AND n < 10)
          JOIN (SELECT VALUE s FROM s IN c.servings WHERE s > 1)`]: 22.17,
      },
    },
  ]);
  expect(summary, all).toEqual([5, 193, 22]);
});

/** Fit no constant to these: they show how the formula does on a query that it has not seen. */
test('the queries that were kept out of the fit', async () => {
  const product = (n) => ({ productId: `${n}`, name: `p${n}`, price: 5 * n });
  const { summary, all } = await queryErrors([
    // github.com/courselabs/azure, labs/cosmos-perf
    {
      count: 1000,
      itemOf: (n) => ({ id: `${n}`.padStart(28, '0'), pk: 'k', ...product(n) }),
      policy: only('productId'),
      figures: {
        'SELECT TOP 200 * FROM c': 7.46,
        'SELECT TOP 200 c.name, c.price FROM c': 8.22,
        "c.name = 'p1'": 18.59,
      },
    },
    {
      count: 1,
      itemOf: () => ({ id: 'a', pk: 'k', items: listOf(1000, product) }),
      figures: { "c.pk = 'k'": 3.59, "SELECT * FROM p IN c.items WHERE p.productId = '1'": 4.94 },
    },
    // github.com/deepub/CosmosSQLCalipers, at Session, in whole RU
    plain(1, 50_000, { "c.pk = 'k'": 4 }),
    plain(1, 100_000, { "c.pk = 'k'": 7 }),
    plain(1, 200_000, { "c.pk = 'k'": 10 }),
    // github.com/Azure-Samples/cosmos-db-vector-samples
    {
      count: 50,
      itemOf: (n) => sized(25_000, { id: `${n}`, v: vectorOf(n) }),
      policy: { ...only('pk'), vectorIndexes: [{ path: '/v', type: 'quantizedFlat' }] },
      more: EMBEDDING,
      figures: { [`SELECT TOP 5 c.id FROM c ORDER BY VectorDistance(c.v, [${vectorOf(7)}])`]: 5.32 },
    },
  ]);
  expect(summary, all).toEqual([15, 57, 9]);
});

test('a write costs the same alone, in a batch, in a bulk request and in a script', async () => {
  const container = await containerWith(undefined);
  const { items, scripts } = container;
  const body = (id) => ({ id, pk: 'k', ...values(23) });
  const create = (id) => [{ operationType: 'Create', partitionKey: 'k', resourceBody: body(id) }];
  await scripts.storedProcedures.create({
    id: 'p',
    body: 'function (item) { __.createDocument(__.getSelfLink(), item); }',
  });
  expect([
    await chargeOf(items.create(body('a'))),
    await chargeOf(items.upsert(body('b'))),
    (await items.batch(create('c'), 'k')).result[0].requestCharge,
    (await items.executeBulkOperations(create('d')))[0].response.requestCharge,
    await chargeOf(scripts.storedProcedure('p').execute('k', [body('e')])),
    await chargeOf(container.item('a', 'k').delete()),
  ]).toEqual(Array(6).fill(14.66));
});
