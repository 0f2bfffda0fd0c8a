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
async function containerWith(indexingPolicy) {
  const client = new CosmosClient({ endpoint: server.endpoint, key: KEY });
  const { database } = await client.databases.createIfNotExists({ id: 'd' });
  return (await database.containers.create({ id: `c${made++}`, partitionKey: '/pk', indexingPolicy }))
    .container;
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

test('queries', async () => {
  const pairs = [];
  for (const [count, bytes, figures] of [
    [1, 60, { true: 2.26 }],
    [
      20,
      100,
      {
        'c.n = 1': 2.82,
        "c.pk = 'k' AND c.id = '1'": 2.92,
        "c.pk = 'k' AND c.id IN ('1', '2', '3', '4', '5')": 3.47,
      },
    ],
    [
      295,
      430,
      {
        'c.g = 1': 2.89,
        "c.pk = 'k' AND c.n < 12": 3.29,
        'c.n < 86': 10.44,
        'c.h = 0 ORDER BY c.n': 14.75,
        "UPPER(c.id) = '7'": 12.86,
      },
    ],
    [2000, 6400, { "UPPER(c.id) = '7'": 133 }],
    [1, 9800, { 'c.n = 0': 3.19 }],
    [1, 100_000, { "c.pk = 'k'": 5 }],
    [1, 400_000, { "c.pk = 'k'": 10, 'c.pk = "k"': 17 }],
  ]) {
    const { items } = await containerWith(undefined);
    const bodies = Array.from({ length: count }, (_, n) =>
      sized(bytes, { id: `${n}`, n, g: n % 100, h: n % 7 }),
    );
    for (let at = 0; at < count; at += 50)
      await Promise.all(bodies.slice(at, at + 50).map((body) => items.create(body)));
    for (const [where, azure] of Object.entries(figures))
      pairs.push([
        await chargeOf(items.query(`SELECT * FROM c WHERE ${where}`, { maxItemCount: 100 }).fetchAll()),
        azure,
      ]);
  }
  expect(errorsOf(pairs), JSON.stringify(pairs)).toEqual([16, 74, 14]);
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
