import { writeFileSync } from 'node:fs';
import { TableClient } from '@azure/data-tables';
import mongoose from 'mongoose';
import { afterEach, describe, expect, onTestFinished, test } from 'vitest';
import { processLayouts } from '../harness/deployment.ts';
import { mongoClients } from '../harness/mongo.ts';
import { makeContainer, makeDatabase, SDKS } from '../harness/sdks.ts';
import { makeDataFolder, runCommand } from '../harness/server-process.ts';
import { TestedServer } from '../harness/tested-server.ts';

const [A, B, C] = ['West US', 'North Europe', 'Southeast Asia'];
const [{ sdk }] = SDKS;
const incr = (value) => ({ op: 'incr', path: '/n', value });
const SALE = { operations: [incr(-1)], condition: 'FROM c WHERE c.n > 0' };
const SELL = `function () {
  const link = __.getAltLink() + '/docs/a';
  __.readDocument(link, (error, item) => {
    if (item.n === 0) throw new Error('sold out');
    __.replaceDocument(link, { ...item, n: item.n - 1 });
  });
}`;
const patchOf = (resourceBody, id = 'a') => ({ operationType: 'Patch', id, partitionKey: 'p', resourceBody });
const succeeds = (call) =>
  call.then(
    () => true,
    () => false,
  );
/** Makes `count` concurrent calls in each region, and counts those that resolve with true. */
async function winners(sides, count, call) {
  const calls = sides.flatMap((side) => Array.from({ length: count }, (_, at) => call(side, at)));
  return (await Promise.all(calls)).filter(Boolean).length;
}

describe.each(processLayouts({ more: [] }, { more: ['--workers', '2'] }))('by default $more', ({ more }) => {
  const server = TestedServer.during({
    flags: ['--regions', [A, B, C].join(), '--latency', '10', '--report', ...more],
  });
  const connectMongo = mongoClients();
  const get = (route) => fetch(new URL(route, server.management));
  afterEach(() => server.faults.healAll());

  async function containers(n, definition?) {
    const made = await makeContainer(await makeDatabase(server.pinned(sdk)[0]), {
      throughput: 20_000,
      more: definition,
    });
    for (const id of ['a', 'b']) await made.items.create({ id, pk: 'p', name: id, n });
    return server.viewsOf(sdk, made);
  }

  async function collections(name, documents) {
    const sides = server.regions.map(({ apis }) => connectMongo(apis.mongo).db('m').collection(name));
    await sides[0].insertMany(documents);
    await server.faults.quiesce();
    return sides;
  }

  test('NoSQL sells a stock once, by patch, batch, bulk request, stored procedure and ETag', async () => {
    const sides = await containers(0);
    await sides[0].scripts.storedProcedures.create({ id: 'sell', body: SELL });
    const byEtag = async (side) => {
      const { resource } = await side.item('a', 'p').read();
      const accessCondition = { type: 'IfMatch', condition: resource._etag };
      if (resource.n === 0) return false;
      const replacing = side.item('a', 'p').replace({ ...resource, n: resource.n - 1 }, { accessCondition });
      return (await succeeds(replacing)) || byEtag(side);
    };
    for (const sell of [
      (side) => succeeds(side.item('a', 'p').patch(SALE)),
      async (side) => (await side.items.batch([patchOf(SALE)], 'p')).result[0].statusCode === 200,
      async (side) =>
        (await side.items.bulk([patchOf({ operations: [incr(1)] }, 'b'), patchOf(SALE)]))[1].statusCode ===
        200,
      (side) => succeeds(side.scripts.storedProcedure('sell').execute('p')),
      byEtag,
    ]) {
      await sides[2].item('a', 'p').patch([incr(10)]);
      await server.faults.quiesce();
      expect(await winners(sides, 6, sell)).toBe(10);
    }
  });

  test('a reply, the report and a metric name a decided write', async () => {
    const sides = await containers(1, { uniqueKeyPolicy: { uniqueKeys: [{ paths: ['/name'] }] } });
    const create = (side) =>
      succeeds(side.items.create({ id: `u${sides.indexOf(side)}`, pk: 'p', name: 'zed' }));
    expect(await winners(sides, 1, create)).toBe(1);
    const deciderOf = async (patch) =>
      (await sides[2].item('a', 'p').patch(patch)).headers['x-orrery-decided-in'];
    expect([await deciderOf(SALE), await deciderOf([incr(1)])]).toEqual([A, undefined]);
    const container = `${sides[0].database.id}/${sides[0].id}`;
    const { decidedWrites } = await (await get('report')).json();
    expect(decidedWrites.filter((row) => row.container === container)).toEqual([
      { api: 'nosql', container, text: 'a patch with a condition', requests: 1 },
      { api: 'nosql', container, text: 'a write of a unique key', requests: 5 },
    ]);
    const metric = /^orrery_decided_writes_total\{region="West US",api="nosql"\} [1-9]/m;
    await expect.poll(async () => (await get('metrics')).text()).toMatch(metric);
  });

  test('Mongoose accepts each address once, and loses no versioned deposit', async () => {
    const schema = new mongoose.Schema(
      { email: { type: String, unique: true }, balance: Number },
      { optimisticConcurrency: true },
    );
    const models = [];
    for (const { apis } of server.regions) {
      const connection = await mongoose.createConnection(apis.mongo, { dbName: 'bank' }).asPromise();
      onTestFinished(() => connection.close());
      models.push(connection.model('User', schema));
      await models.at(-1).init();
    }
    const signUp = (User, at) => succeeds(User.create({ email: `user${at}`, balance: 0 }));
    expect(await winners(models, 10, signUp)).toBe(10);
    const deposit = async (User) => {
      const user = await User.findOne({ email: 'user0' });
      user.balance += 1;
      return user
        .save()
        .catch((error) => (error.name === 'VersionError' ? deposit(User) : Promise.reject(error)));
    };
    expect(await winners(models, 5, deposit)).toBe(15);
    await server.faults.quiesce();
    for (const User of models) expect((await User.findOne({ email: 'user0' })).balance).toBe(15);
  });

  test('MongoDB gives each job, order number and seat once', async () => {
    const jobs = await collections(
      'jobs',
      Array.from({ length: 12 }, () => ({ state: 'new' })),
    );
    const take = async (side) =>
      (await side.updateOne({ state: 'new' }, { $set: { state: 'taken' } })).modifiedCount;
    expect(await winners(jobs, 8, take)).toBe(12);
    const sides = await collections('shop', [
      { _id: 'orders', n: 0 },
      { _id: 'seats', n: 4 },
    ]);
    const numbers = new Set();
    await winners(sides, 5, async (side) =>
      numbers.add((await side.findOneAndUpdate({ _id: 'orders' }, { $inc: { n: 1 } })).n),
    );
    expect(numbers.size).toBe(15);
    const book = (side) =>
      side.client.withSession((session) =>
        session.withTransaction(async () => {
          const { n } = await side.findOne({ _id: 'seats' }, { session });
          if (n === 0) return false;
          await side.updateOne({ _id: 'seats' }, { $set: { n: n - 1 } }, { session });
          await side.client.db('m').collection('jobs').insertOne({ state: 'booked' }, { session });
          return true;
        }),
      );
    expect(await winners(sides, 3, book)).toBe(4);
  });

  test('Table has one winner of an ETag, alone and in a transaction', async () => {
    const sides = server.regions.map(({ apis }) =>
      TableClient.fromConnectionString(apis.table, 'leases', { allowInsecureConnection: true }),
    );
    await sides[0].createTable();
    const entity = { partitionKey: 'p', rowKey: 'a' };
    for (const update of [
      (side, etag) => side.updateEntity(entity, 'Replace', { etag }),
      (side, etag) => side.submitTransaction([['update', entity, 'Replace', { etag }]]),
    ]) {
      const { etag } = await sides[0].upsertEntity(entity);
      await server.faults.quiesce();
      expect(await winners(sides, 2, (side) => succeeds(update(side, etag)))).toBe(1);
    }
  });

  test('an import in another region meets the unique values of the decider', async () => {
    const sides = await collections('people', [{ _id: 0, email: 'first' }]);
    await sides[0].createIndex({ email: 1 }, { unique: true });
    const file = `${await makeDataFolder()}/people.jsonl`;
    const lines = Array.from({ length: 200 }, (_, at) => JSON.stringify({ _id: at + 1, email: `user${at}` }));
    writeFileSync(file, lines.join('\n'));
    await server.faults.quiesce();
    await sides[0].insertOne({ _id: 'late', email: 'user7' });
    const { code } = await runCommand(['import', 'm/people', file, '--endpoint', server.regions[2].endpoint]);
    expect(code).toBe(1);
    expect(await sides[2].countDocuments()).toBe(201);
    expect(await sides[2].findOne({ email: 'user7' })).toEqual({ _id: 'late', email: 'user7' });
  });

  test('behind a cut, only the writes with a condition fail', async () => {
    const [, , items] = await containers(1);
    const [, , stock] = await collections('stock', [{ _id: 'a', n: 1 }]);
    await server.faults.add({ kind: 'isolate', region: C });
    const sales = [
      items.item('a', 'p').patch(SALE),
      stock.updateOne({ _id: 'a', n: { $gt: 0 } }, { $inc: { n: -1 } }, { maxTimeMS: 1_000 }),
    ].map(succeeds);
    await items.item('a', 'p').patch([incr(5)]);
    await stock.updateOne({ _id: 'a' }, { $inc: { n: 5 } });
    expect(await Promise.all(sales)).toEqual([false, false]);
    await server.faults.quiesce();
    expect([(await items.item('a', 'p').read()).resource.n, (await stock.findOne()).n]).toEqual([6, 6]);
  });
});
