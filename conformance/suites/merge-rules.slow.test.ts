import { TableClient } from '@azure/data-tables';
import gremlin from 'gremlin';
import mongoose from 'mongoose';
import { describe, expect, onTestFinished, test } from 'vitest';
import { CREATE_KEYSPACE, cassandraClients } from '../harness/cassandra.ts';
import { processLayouts } from '../harness/deployment.ts';
import { mongoClients } from '../harness/mongo.ts';
import { KEY, makeContainer, makeDatabase, SDKS } from '../harness/sdks.ts';
import { runCommand } from '../harness/server-process.ts';
import { TestedServer } from '../harness/tested-server.ts';

const incr = (path, value) => ({ op: 'incr', path, value });
const set = (path, value) => ({ op: 'set', path, value });
const ifMatch = (condition) => ({ accessCondition: { type: 'IfMatch', condition } });
const atOnce = (count, call) => Promise.all(Array.from({ length: count }, call));

describe.each(processLayouts({ more: [] }, { more: ['--workers', '2'] }))(
  'two write regions $more',
  ({ more }) => {
    const server = TestedServer.during({ flags: ['--regions', 'West US,East US', '--report', ...more] });
    const connectMongo = mongoClients();
    const connectCassandra = cassandraClients();
    const collections = (name) =>
      server.regions.map(({ apis }) => connectMongo(apis.mongo).db('d').collection(name));

    /** Behind a cut, runs the steps in turn, each in a later millisecond. */
    async function concurrently(...steps) {
      await server.faults.quiesce();
      await server.mergeAll();
      await server.cutAll();
      for (const step of steps) {
        await step();
        const endMs = Date.now();
        await expect.poll(Date.now, { interval: 1 }).toBeGreaterThan(endMs + 1);
      }
      await server.faults.quiesce();
    }
    const inBoth = (sides, write) => concurrently(...sides.map((side) => () => write(side)));

    /** A new container as each region shows it, with its item `a`. */
    async function containerWith(fields, definition?) {
      const clients = server.pinned(SDKS[0].sdk);
      const made = await makeContainer(await makeDatabase(clients[0]), {
        throughput: 20_000,
        more: definition,
      });
      const created = fields && (await made.items.create({ id: 'a', pk: 'p', ...fields }));
      const containers = clients.map((client) => client.database(made.database.id).container(made.id));
      return {
        id: made.id,
        etag: created?.etag,
        containers,
        items: containers.map((one) => one.item('a', 'p')),
      };
    }

    async function expectItems(items, fields) {
      for (const item of items) expect((await item.read()).resource).toMatchObject(fields);
    }

    /** Checks what East US has counted for a container. */
    async function expectCounts(container, expected) {
      const counts = async () => {
        const lines = (await (await fetch(`${server.management}/metrics`)).text()).split('\n');
        const sum = (name) =>
          lines
            .filter((line) =>
              [name, `container="${container}"`, 'region="East US"'].every((part) => line.includes(part)),
            )
            .reduce((total, line) => total + Number(line.split(' ').at(-1)), 0);
        return { lost: sum('orrery_discarded_writes_total'), races: sum('orrery_condition_races_total') };
      };
      await expect.poll(counts).toEqual(expected);
    }

    test.each([
      [0, { ink: 1, tv: 1 }, 1],
      [1, { ink: 9, tv: 1 }, 0],
      [2, { ink: 1, tv: 9 }, 0],
    ])(
      'Mongoose changes the line of a cart that its user saw, at index %i',
      async (index, quantities, lost) => {
        const name = `carts${index}`;
        const models = server.regions.map(({ apis }) => {
          const connection = mongoose.createConnection(apis.mongo, { dbName: 'd', autoCreate: false });
          onTestFinished(() => connection.close());
          return connection.model('Cart', new mongoose.Schema({ l: [{ name: String, q: Number }] }), name);
        });
        await models[0].create({ l: ['pen', 'ink', 'tv'].map((name) => ({ name, q: 1 })) });
        await server.faults.quiesce();
        const carts = await Promise.all(models.map((model) => model.findOne()));
        carts[0].l.pull(carts[0].l[0]._id);
        carts[1].l[index].q = 9;
        await inBoth(carts, (cart) => cart.save());
        for (const model of models)
          expect((await model.findOne()).l.map(({ name, q }) => [name, q])).toEqual(
            Object.entries(quantities),
          );
        await expectCounts(name, { lost, races: 0 });
      },
    );

    test('two patches that remove one element by its index remove no other', async () => {
      const { id, items } = await containerWith({ l: ['pen', 'ink', 'tv'] });
      const patch = {
        operations: [{ op: 'remove', path: '/l/0' }],
        condition: 'from c where c.l[0] = "pen"',
      };
      await inBoth(items, (item) => item.patch(patch));
      await expectItems(items, { l: ['ink', 'tv'] });
      await expectCounts(id, { lost: 0, races: 1 });
    });

    test.each([
      ['update', (side, door) => side.updateOne({ _id: 1 }, { $set: { door } })],
      ['many', (side, door) => side.updateMany({}, { $set: { door } })],
      [
        'bulk',
        (side, door) =>
          side.bulkWrite(
            [1, 2].map((_id) => ({ updateOne: { filter: { _id }, update: { $set: { door } } } })),
          ),
      ],
      ['replacement', (side, door) => side.replaceOne({ _id: 1 }, { door })],
      ['pipeline', (side, door) => side.updateOne({ _id: 1 }, [{ $set: { door } }])],
      [
        'transaction',
        (side, door) =>
          side.db.client.withSession((session) =>
            session.withTransaction(() => side.updateOne({ _id: 1 }, { $set: { door } }, { session })),
          ),
      ],
    ])('a later MongoDB write wins although it changed nothing in its region: %s', async (name, write) => {
      const [west, east] = collections(`doors-${name}`);
      await west.insertOne({ _id: 1, door: 'shut' });
      await concurrently(
        () => write(west, 'open'),
        async () => {
          const stream = east.watch([], { maxAwaitTimeMS: 50 });
          await stream.tryNext();
          expect(await write(east, 'shut')).toMatchObject({ matchedCount: 1, modifiedCount: 0 });
          await east.insertOne({ _id: 3 });
          expect((await stream.next()).operationType).toBe('insert');
          await stream.close();
        },
      );
      for (const side of [west, east])
        expect(await side.findOne({ _id: 1 })).toEqual({ _id: 1, door: 'shut' });
    });

    test.each([
      [3, 5],
      [1, 1],
    ])('increments outlive the create that lost, which is counted: by %i and %i', async (...amounts) => {
      const { id, containers, items } = await containerWith(undefined);
      await inBoth([0, 1], async (at) => {
        await containers[at].items.create({ id: 'a', pk: 'p', n: amounts[at] });
        await atOnce(9, () => items[at].patch([incr('/n', amounts[at])]));
      });
      await expectItems(items, { n: 9 * amounts[0] + 10 * amounts[1] });
      await expectCounts(id, { lost: 1, races: 1 });
    });

    test('an update that changes nothing causes no write conflict in a transaction', async () => {
      const [west] = collections('untouched');
      await west.insertOne({ _id: 1, door: 'shut' });
      await west.db.client.withSession(async (session) => {
        session.startTransaction();
        await west.updateOne({ _id: 1 }, { $set: { door: 'shut' } }, { session });
        await west.replaceOne({ _id: 1 }, { door: 'open' });
        await session.commitTransaction();
      });
      expect(await west.findOne()).toEqual({ _id: 1, door: 'open' });
    });

    test('a replacement or pipeline that changes nothing takes its turn among other writes', async () => {
      const [west, east] = collections('turns');
      const update = (change, options?) => (side, _id) => side.updateOne({ _id }, change, options);
      const replace = (side, _id) => side.findOneAndReplace({ _id }, { door: 'shut', n: 1 });
      const shut = update([{ $set: { door: '$$state' } }], { let: { state: 'shut' } });
      const open = update({ $set: { door: 'open' }, $inc: { n: 1 } });
      const cases = [
        [open, replace, { door: 'shut', n: 1 }],
        [replace, open, { door: 'open', n: 2 }],
        [
          open,
          update([{ $set: { door: { $cond: [{ $rand: {} }, 'shut', 'ajar'] } } }]),
          { door: 'shut', n: 2 },
        ],
        [open, shut, { door: 'shut', n: 2 }],
        [update([{ $set: { n: 99 } }]), shut, { door: 'shut', n: 99 }],
        [shut, update([{ $set: { door: 'open' } }]), { door: 'open', n: 1 }],
        [open, update([{ $set: { n: { $max: ['$n', 0] } } }]), { door: 'open', n: 2 }],
      ];
      await west.insertMany(cases.map((_, _id) => ({ _id, door: 'shut', n: 1 })));
      await inBoth([0, 1], (at) =>
        Promise.all(cases.map((writes, _id) => writes[at]([west, east][at], _id))),
      );
      for (const side of [west, east])
        expect(await side.find().sort({ _id: 1 }).project({ _id: 0 }).toArray()).toEqual(
          cases.map((one) => one[2]),
        );
    });

    test('an update that changes nothing in a transaction outlasts a write beside that transaction', async () => {
      const [west, east] = collections('beside');
      await west.insertOne({ _id: 1, door: 'shut', n: 0 });
      await concurrently(
        () => west.updateOne({ _id: 1 }, { $set: { door: 'open' } }),
        () =>
          east.db.client.withSession(async (session) => {
            session.startTransaction();
            await east.updateOne({ _id: 1 }, { $set: { door: 'shut', n: 0 } }, { session });
            await east.updateOne({ _id: 1 }, { $inc: { n: 1 } });
            await session.commitTransaction();
          }),
      );
      for (const side of [west, east]) expect(await side.findOne()).toEqual({ _id: 1, door: 'shut', n: 1 });
    });

    test('a write that changes nothing keeps the etag and the time to live, and disturbs no transaction', async () => {
      const [west] = collections('idle');
      await west.insertOne({ _id: 'a', door: 'shut' });
      const { items } = server.pinned(SDKS[0].sdk)[0].database('d').container('idle');
      const stored = async () => (await items.readAll().fetchAll()).resources;
      const touch = async () => {
        await west.replaceOne({ _id: 'a' }, { door: 'shut' });
        return (await west.updateOne({ _id: 'a' }, { $set: { door: 'shut' } })).matchedCount;
      };
      const before = await stored();
      await west.db.client.withSession(async (session) => {
        session.startTransaction();
        await west.findOne({}, { session });
        await touch();
        await west.deleteOne({ _id: 'a' }, { session });
        expect(await touch()).toBe(1);
        await session.abortTransaction();
      });
      expect(await stored()).toEqual(before);
      await west.createIndex({ _ts: 1 }, { expireAfterSeconds: 1 });
      await expect.poll(touch, { timeout: 20_000 }).toBe(0);
    });

    test('an update follows an element without an id through a swap', async () => {
      const [pen, tv] = [{ s: 'pen' }, { s: 'tv' }];
      const { items } = await containerWith({ l: [pen, tv] });
      const [west, east] = collections('swaps');
      await west.insertOne({ _id: 1, l: [pen, tv] });
      await concurrently(
        () => west.updateOne({}, { $set: { 'l.0': tv, 'l.1': pen } }),
        () => items[0].patch([set('/l/0', tv), set('/l/1', pen)]),
        () => east.updateOne({}, { $set: { 'l.0.q': 9 } }),
        () => items[1].patch([set('/l/0/q', 9)]),
      );
      const l = [tv, { ...pen, q: 9 }];
      await expectItems(items, { l });
      for (const side of [west, east]) expect(await side.findOne()).toEqual({ _id: 1, l });
    });

    test('a reset drops the increments before it, and keeps those after it', async () => {
      const { items } = await containerWith({ n: 0 });
      const sides = collections('counters');
      await sides[0].insertOne({ _id: 1, n: 0 });
      const count = (times) => async () => {
        await atOnce(times, () => items[1].patch([incr('/n', 1)]));
        await sides[1].bulkWrite(
          Array(times).fill({ updateOne: { filter: { _id: 1 }, update: { $inc: { n: 1 } } } }),
        );
      };
      const reset = () =>
        Promise.all([items[0].patch([set('/n', 0)]), sides[0].updateOne({}, { $set: { n: 0 } })]);
      await concurrently(count(140), reset, count(10));
      await expectItems(items, { n: 10 });
      for (const side of sides) expect(await side.findOne()).toEqual({ _id: 1, n: 10 });
    });

    test('a batch stays whole when another has done part of its work', async () => {
      const { id, containers, items } = await containerWith({ n: 100, promo: 1 });
      await containers[0].items.create({ id: 'b', pk: 'p', n: 0 });
      const patch = (id, ...operations) => ({ operationType: 'Patch', id, resourceBody: { operations } });
      const batch = [
        patch('a', incr('/n', -10), { op: 'remove', path: '/promo' }),
        patch('b', incr('/n', 10)),
      ];
      await inBoth(containers, (container) => container.items.batch(batch, 'p'));
      await expectItems(items, { n: 80 });
      await expectItems(
        containers.map((container) => container.item('b', 'p')),
        { n: 20 },
      );
      await expectCounts(id, { lost: 0, races: 2 });
    });

    test('an operator of a transaction that no longer fits is skipped alone, and counted', async () => {
      const [west, east] = collections('accounts');
      const payees = west.db.collection('payees');
      await west.insertOne({ _id: 1, n: 100, log: [] });
      await payees.insertOne({ _id: 1, n: 0 });
      const transfer = async (session) => {
        await west.updateOne({ _id: 1 }, { $inc: { n: -10 }, $push: { log: 'paid' } }, { session });
        await payees.updateOne({ _id: 1 }, { $inc: { n: 10 } }, { session });
      };
      await concurrently(
        () => east.updateOne({ _id: 1 }, { $set: { log: 'off' } }),
        () => west.db.client.withSession((session) => session.withTransaction(transfer)),
      );
      for (const side of [west, east]) expect(await side.findOne()).toEqual({ _id: 1, n: 90, log: 'off' });
      await expectCounts('accounts', { lost: 1, races: 1 });
    });

    test('with a resolution path, both appends stay, and the change of the lower rank is counted', async () => {
      const conflictResolutionPolicy = { mode: 'LastWriterWins', conflictResolutionPath: '/v' };
      const { id, items } = await containerWith({ v: 0, l: [] }, { conflictResolutionPolicy });
      await inBoth([0, 1], (at) =>
        items[at].patch([{ op: 'add', path: '/l/-', value: at }, set('/v', 9 - at)]),
      );
      await expectItems(items, { v: 9, l: [0, 1] });
      await expectCounts(id, { lost: 1, races: 0 });
    });

    test('with a resolution path, increments and inner appends outlive the create that lost', async () => {
      const conflictResolutionPolicy = { mode: 'LastWriterWins', conflictResolutionPath: '/v' };
      const { id, containers, items } = await containerWith(undefined, { conflictResolutionPolicy });
      await inBoth([0, 1], async (at) => {
        await containers[at].items.create({ id: 'a', pk: 'p', v: 9 - at, n: 0, rows: [{ tags: [] }] });
        await items[at].patch([{ op: 'add', path: '/rows/0/tags/-', value: at }, incr('/n', 1)]);
      });
      await expectItems(items, { v: 9, n: 2, rows: [{ tags: [0, 1] }] });
      await expectCounts(id, { lost: 1, races: 1 });
    });

    test('a condition that holds in two regions is counted as a race, and the report names its container', async () => {
      const { id, etag, items } = await containerWith({ n: 100 });
      const sides = collections('awards');
      const tables = server.regions.map(({ apis }) =>
        TableClient.fromConnectionString(apis.table, 'leases', { allowInsecureConnection: true }),
      );
      const sessions = server.regions.map(({ apis }) => connectCassandra(apis.cassandra));
      await sides[0].insertOne({ _id: 1, points: 100 });
      await tables[0].createTable();
      const entity = await tables[0].createEntity({ partitionKey: 'p', rowKey: 'r' });
      await sessions[0].execute(CREATE_KEYSPACE);
      await sessions[0].execute('CREATE TABLE ks.seats (k int PRIMARY KEY, v int)');
      await inBoth([0, 1], async (at) => {
        await items[at].patch([incr('/n', -30)], ifMatch(etag));
        await sides[at].updateOne({ _id: 1, points: { $gte: 100 } }, { $inc: { points: -100 } });
        await tables[at].deleteEntity('p', 'r', { etag: entity.etag });
        await sessions[at].execute(
          `INSERT INTO ks.seats (k, v) VALUES (1, ${at}) ${at === 0 ? 'IF NOT EXISTS' : ''}`,
        );
      });
      await expectItems(items, { n: 40 });
      // This condition meets no concurrent write.
      expect(await sides[0].deleteOne({ points: -100 })).toMatchObject({ deletedCount: 1 });
      await server.faults.quiesce();
      for (const name of [id, 'awards', 'leases', 'seats']) await expectCounts(name, { lost: 0, races: 1 });
      const { stdout } = await runCommand(['report', '--management', server.management]);
      expect(stdout).toMatch(/d\/awards.* 1 .*orrery home d\/awards /);
    });

    test('Gremlin changes only the value of a property that its traversal saw', async () => {
      const { id, containers } = await containerWith(undefined);
      await server.faults.quiesce();
      const [west, east] = server.regions.map(({ apis }) => {
        const authenticator = new gremlin.driver.auth.PlainTextSaslAuthenticator(
          `/${containers[0].url}`,
          KEY,
        );
        const client = new gremlin.driver.Client(apis.gremlin, { authenticator });
        onTestFinished(() => client.close());
        return async (text) => (await client.submit(text)).toArray();
      });
      const [vertex, line] = ["g.V('v')", (name) => `g.V('v').properties('l').hasValue('${name}')`];
      await west("g.addV().property('id', 'v').property('pk', 'p').property('tag', 'new')");
      for (const name of ['pen', 'ink', 'tv']) await west(`${vertex}.property(list, 'l', '${name}')`);
      await concurrently(
        () => west(`${line('pen')}.drop()`),
        () => west(`${line('ink')}.property('colour', 'red')`),
        () => west(`${vertex}.property(list, 'l', 'cup')`),
        () => west(`${vertex}.properties('tag').drop()`),
        () => east(`${line('ink')}.property('q', 9)`),
        () => east(`${line('tv')}.drop()`),
        () => east(`${vertex}.property(set, 'tag', 'new')`),
      );
      for (const submit of [west, east]) {
        expect(await submit(`${vertex}.values('l')`)).toEqual(['ink', 'cup']);
        expect(await submit(`${line('ink')}.values('colour', 'q')`)).toEqual(['red', 9]);
        expect(await submit(`${vertex}.values('tag')`)).toEqual(['new']);
      }
      await expectCounts(id, { lost: 0, races: 3 });
    });
  },
);

describe('an account of one region', () => {
  const server = TestedServer.during({
    flags: ['--regions', 'West US', '--write', 'multi'],
    spareRegions: ['East US'],
  });
  const connect = mongoClients();

  test('describes its updates, and merges them again once a region has joined', async () => {
    const west = connect(server.apis.mongo).db('d').collection('c');
    await west.insertOne({ _id: 1, l: [1] });
    const stream = west.watch([], { maxAwaitTimeMS: 50 });
    await stream.tryNext();
    await west.updateOne({}, { $push: { l: 2 } });
    expect((await stream.next()).updateDescription.updatedFields).toEqual({ 'l.1': 2 });
    await stream.close();
    await runCommand(['regions', 'add', 'East US', '--management', server.management]);
    const { apis } = (await (await fetch(`${server.management}/apis`)).json()).regions[1];
    const east = connect(apis.mongo).db('d').collection('c');
    await server.faults.quiesce();
    await server.faults.add({ kind: 'isolate', region: 'East US' });
    for (const side of [west, east]) await side.updateOne({}, { $push: { l: 3 } });
    await server.faults.quiesce();
    for (const side of [west, east]) expect(await side.findOne()).toEqual({ _id: 1, l: [1, 2, 3, 3] });
  });
});
