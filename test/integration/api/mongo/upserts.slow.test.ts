import { afterAll, afterEach, expect, test } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';

const { regions, endpoint, crash } = await openApiDeployment('mongo', { merge: true });
const clients = {};
const connect = async (name) => {
  clients[name] = await regions.until(connectMongo(endpoint(name)));
};
for (const name of regions.names) await connect(name);
afterEach(() => expect(regions.failures.splice(0)).toEqual([]));
afterAll(() => regions.close());

let serial = 0;
const run = (name, command) => regions.until(clients[name].run(command));
const cutAll = () => regions.names.map((name) => regions.isolate(name));

async function collection(index?: object) {
  const c = `c${serial++}`;
  await run('A', index ? { createIndexes: c, indexes: [{ name: 'i', ...index }] } : { create: c });
  await regions.run(1_000);
  const upsert = async (name, q, u, times = 1) => {
    for (let at = 0; at < times; at++) await run(name, { update: c, updates: [{ q, u, upsert: true }] });
    await regions.run(5);
  };
  const healed = async (waitMs = 15_000) => {
    regions.heal();
    await regions.run(waitMs);
    const views = await regions.until(Promise.all(regions.names.map((name) => clients[name].find(c))));
    expect(new Set(views.map((view) => JSON.stringify(view))).size).toBe(1);
    return views[0];
  };
  return { c, upsert, healed };
}

const DAY = { _id: 'day' };
const INC = { $inc: { n: 1 } };

test('increments of concurrent inserting upserts all count, also after a restart', async () => {
  const { c, upsert, healed } = await collection();
  cutAll();
  await upsert('A', DAY, INC, 100);
  await upsert('B', DAY, INC);
  await run('C', { findAndModify: c, query: DAY, update: { $inc: { n: 1000 } }, upsert: true });
  regions.heal();
  regions.isolate('C');
  await regions.run(6_000);
  crash('B');
  await regions.start('B');
  await connect('B');
  expect(await healed()).toEqual([{ ...DAY, n: 1101 }]);
});

test('regions that load the same documents in blocks keep one of each, with the fields of both', async () => {
  const { c, healed } = await collection({ key: { k: 1 }, unique: true });
  const keys = Array.from({ length: 30 }, (_, k) => k);
  cutAll();
  for (const [name, from] of Object.entries({ A: 0, B: 10 })) {
    const updates = keys
      .slice(from, from + 20)
      .map((k) => ({ q: { k }, u: { $set: { [name]: 1 } }, upsert: true }));
    expect((await run(name, { update: c, updates })).upserted).toHaveLength(20);
  }
  const merged = (await healed()).map(({ k, A, B }) => [k, A, B]).sort(([a], [b]) => a - b);
  expect(merged).toEqual(keys.map((k) => [k, k < 20 ? 1 : undefined, k >= 10 ? 1 : undefined]));
});

test('only the first upsert inserts: $setOnInsert and the filter count once', async () => {
  const { upsert, healed } = await collection();
  cutAll();
  const q = { ...DAY, kind: 'page' };
  await upsert('B', q, {
    $inc: { likes: 1 },
    $setOnInsert: { views: 10, by: 'B' },
    $set: { b: 1, last: 'B' },
  });
  await upsert('A', q, { $setOnInsert: { likes: 0, views: 20, by: 'A' }, $set: { last: 'A' } });
  for (const name of ['A', 'B']) await upsert(name, q, { $inc: { likes: 1, views: 1 } }, 2);
  expect(await healed()).toEqual([{ ...q, likes: 5, views: 14, by: 'B', b: 1, last: 'A' }]);
});

test.each([false, true])('updates that create embedded documents merge (existing: %s)', async (exists) => {
  const { c, upsert, healed } = await collection();
  if (exists) await run('A', { insert: c, documents: [DAY] }).then(() => healed());
  cutAll();
  await upsert('A', DAY, { $inc: { 'hours.3.n': 1 }, $set: { 'seen.a': true } }, 2);
  await upsert('B', DAY, { $inc: { 'hours.3.n': 1, 'hours.4.n': 1 } });
  await upsert('C', DAY, INC);
  expect(await healed()).toEqual([{ ...DAY, n: 1, seen: { a: true }, hours: { 3: { n: 3 }, 4: { n: 1 } } }]);
});

test('a counter starts from zero after a delete', async () => {
  const { c, upsert, healed } = await collection();
  await upsert('A', DAY, INC, 50);
  await healed(200);
  cutAll();
  for (const name of ['A', 'B']) {
    await run(name, { delete: c, deletes: [{ q: DAY, limit: 1 }] });
    await upsert(name, DAY, INC, 2);
  }
  expect(await healed()).toEqual([{ ...DAY, n: 4 }]);
});

test.each([
  { q: DAY, later: 5, n: 25 },
  { q: DAY, later: 0, n: 20 },
  { q: { day: 7 }, later: 5, n: 25 },
])('a delete drops only the upserts of the document that it saw: %j', async ({ q, later, n }) => {
  const { c, upsert, healed } = await collection({ key: { day: 1 }, unique: true });
  cutAll();
  await upsert('A', q, { ...INC, $set: { gone: true }, $setOnInsert: { by: 'A' } }, 5);
  for (const name of ['B', 'C']) await upsert(name, q, INC, 10);
  await run('A', { delete: c, deletes: [{ q, limit: 1 }] });
  await upsert('A', q, INC, later);
  expect(await healed(40_000)).toEqual([{ _id: expect.anything(), ...q, n }]);
});

test('a delete takes its document out of a merged one, also after a restart', async () => {
  const { c, upsert, healed } = await collection();
  cutAll();
  await upsert('A', DAY, { $set: { n: 100 } });
  await upsert('B', DAY, INC, 3);
  regions.heal();
  regions.isolate('C');
  regions.network.clog('B', 'A');
  await regions.run(3_000);
  await upsert('B', DAY, { $set: { merged: true } });
  await run('A', { delete: c, deletes: [{ q: DAY, limit: 1 }] });
  regions.heal();
  regions.isolate('C');
  await regions.run(6_000);
  crash('B');
  await regions.start('B');
  await connect('B');
  expect(await regions.until(clients.B.find(c))).toEqual([{ ...DAY, n: 3 }]);
  await upsert('C', DAY, INC);
  expect(await healed()).toEqual([{ ...DAY, n: 4 }]);
});

test('a counter starts from zero after its expiry', async () => {
  const { upsert, healed } = await collection({ key: { _ts: 1 }, expireAfterSeconds: 20 });
  await upsert('A', DAY, INC, 50);
  await healed();
  cutAll();
  await regions.run(10_000);
  for (const name of ['A', 'B']) await upsert(name, DAY, INC, 2);
  expect(await healed()).toEqual([{ ...DAY, n: 4 }]);
});

test('upserts in transactions merge', async () => {
  const { c, healed } = await collection();
  cutAll();
  for (const name of ['A', 'B']) {
    const session = { lsid: { id: name }, txnNumber: 1, autocommit: false };
    const updates = Array(2).fill({ q: DAY, u: INC, upsert: true });
    await run(name, { update: c, updates, ...session, startTransaction: true });
    await run(name, { commitTransaction: 1, ...session });
  }
  expect(await healed()).toEqual([{ ...DAY, n: 4 }]);
});

test('counters that a unique index identifies become one document, while writes go on', async () => {
  const { c, upsert, healed } = await collection({ key: { day: 1 }, unique: true });
  cutAll();
  for (const name of regions.names)
    await upsert(name, { day: 7 }, { ...INC, $set: { [name]: 1 }, $setOnInsert: { stock: 10 } }, 10);
  await upsert('A', { day: 7 }, { $inc: { stock: -1 } });
  await upsert('B', { day: 7 }, { $inc: { stock: -2 } });
  regions.heal();
  for (let at = 0; at < 300; at++) await upsert('ABC'[at % 3], { day: 7 }, INC).then(() => regions.run(100));
  expect(await healed(200)).toMatchObject([{ day: 7, n: 330, stock: 7, A: 1, B: 1, C: 1 }]);
  await run('A', { dropIndexes: c, index: 'i' });
  expect(await healed()).toHaveLength(1);
});

test('documents whose clients chose different ids are not combined', async () => {
  const { upsert, healed } = await collection({ key: { day: 1 }, unique: true });
  cutAll();
  for (const name of ['A', 'B']) await upsert(name, { _id: name, day: 7 }, INC);
  expect(await healed(30_000)).toEqual([{ _id: 'B', day: 7, n: 1 }]);
});

test('upserts by a unique index merge although $setOnInsert gives each its own _id', async () => {
  const { upsert, healed } = await collection({ key: { day: 1 }, unique: true });
  cutAll();
  for (const name of ['A', 'B']) await upsert(name, { day: 7 }, { ...INC, $setOnInsert: { _id: name } }, 5);
  expect(await healed(30_000)).toEqual([{ _id: 'B', day: 7, n: 10 }]);
});

test('a field of the visible document does not take the type of a duplicate', async () => {
  const { c, upsert } = await collection({ key: { day: 1 }, unique: true });
  cutAll();
  const long = { $numberLong: '1' };
  await upsert('A', { day: 7 }, { $set: { v: long, own: long }, $inc: { n: long } });
  await upsert('B', { day: 7 }, { $set: { v: 6 }, ...INC });
  regions.heal();
  await regions.run(30_000);
  const query = { v: { $type: 'int' }, own: { $type: 'long' }, n: { $eq: 2, $type: 'long' } };
  expect(await run('A', { count: c, query })).toMatchObject({ n: 1 });
});

test.each([1, 2, 3, 4, 5, 6])(
  'upserts by a unique index end as the same upserts by id, story %i',
  async (seed) => {
    const { upsert, healed } = await collection({ key: { k: 1 }, unique: true, sparse: true });
    const random = regions.random.split(`story ${seed}`);
    cutAll();
    for (let at = 1; at <= 12; at++) {
      const name = random.pick(regions.names);
      const u = random.pick([
        { $inc: { n: at } },
        { $set: { n: at } },
        { $mul: { n: 2 } },
        { $unset: { n: 1 } },
      ]);
      for (const q of [DAY, { k: 2 }])
        await upsert(name, q, { ...u, $push: { l: at }, $setOnInsert: { by: at } });
    }
    const [one, ...others] = (await healed()).map(({ _id, k, ...fields }) => fields);
    expect(others).toEqual([one]);
  },
);

test('an inserted document takes the upserts of its unique value, and the updates in flight', async () => {
  const { c, upsert, healed } = await collection({ key: { k: 1 }, unique: true });
  cutAll();
  await upsert('B', { k: 2 }, INC, 200);
  await run('C', { insert: c, documents: [{ _id: 1, k: 2, n: 1000 }] });
  await healed(300);
  for (let at = 0; at < 600; at++) await upsert('BC'[at % 2], { k: 2 }, INC);
  expect(await healed()).toEqual([{ _id: 1, k: 2, n: 1800 }]);
});

test('a delete ends the duplicates that are still to be joined', async () => {
  const { c, upsert, healed } = await collection({ key: { k: 1 }, unique: true });
  cutAll();
  for (const name of ['A', 'B']) await upsert(name, { k: 2 }, INC);
  regions.heal();
  regions.isolate('C');
  await regions.run(6_000);
  await run('A', { delete: c, deletes: [{ q: { k: 2 }, limit: 1 }] });
  expect(await healed()).toEqual([]);
});
