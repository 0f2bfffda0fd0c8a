import { TableClient } from '@azure/data-tables';
import gremlin from 'gremlin';
import { Decimal128, Double, Long } from 'mongodb';
import { describe, expect, test } from 'vitest';
import { processLayouts } from '../harness/deployment.ts';
import { mongoClients } from '../harness/mongo.ts';
import { connect, KEY, makeContainer, makeDatabase, SDKS } from '../harness/sdks.ts';
import { TestedServer } from '../harness/tested-server.ts';

const decimal = Decimal128.fromString;

describe.each(processLayouts({ more: [] }, { more: ['--workers', '2'] }))(
  'on both sides of a cut $more',
  ({ more }) => {
    const server = TestedServer.during({ flags: ['--regions', 'West US,East US', ...more] });
    const connectMongo = mongoClients();
    const collections = (name) =>
      [0, 1].map((at) => connectMongo(server.region(at).apis.mongo).db('d').collection(name));

    async function duringCut(work) {
      await server.faults.quiesce();
      await server.mergeAll();
      await server.cutAll();
      await work();
      await server.faults.quiesce();
    }

    test('NoSQL increments survive equal creates and a replace, and a losing write raises an alert', async () => {
      const clients = [0, 1].map((at) =>
        connect(SDKS[0].sdk, { endpoint: server.region(at).endpoint, isPinned: true }),
      );
      const { id, database } = await makeContainer(await makeDatabase(clients[0]), { throughput: 10_000 });
      const containers = clients.map((client) => client.database(database.id).container(id));
      const [west, east] = containers.map((container) => container.item('meter', 'p'));
      const conditions = [{ metric: 'DiscardedWrites', operator: 'GreaterThan', threshold: 0 }];
      const manage = async (path, init?) => (await fetch(`${server.management}${path}`, init)).json();
      const rule = await manage('/alerts/losers', { method: 'PUT', body: JSON.stringify({ conditions }) });
      expect(rule).toMatchObject({ state: 'ok' });
      await duringCut(async () => {
        for (const container of containers)
          await container.items.create({ id: 'meter', pk: 'p', n: 0, plan: 'free' });
        for (let count = 0; count < 150; count++)
          await Promise.all([west, east].map((item) => item.patch([{ op: 'incr', path: '/n', value: 1 }])));
        await east.patch([{ op: 'set', path: '/plan', value: 'lost' }]);
        const { resource, etag } = await west.read();
        await west.replace(
          { ...resource, plan: 'paid' },
          { accessCondition: { type: 'IfMatch', condition: etag } },
        );
      });
      for (const item of [west, east])
        expect((await item.read()).resource).toMatchObject({ n: 300, plan: 'paid' });
      const counted = new RegExp(`^orrery_discarded_writes_total.*container="${id}".*cause="fullWrite"`, 'm');
      await expect.poll(async () => (await fetch(`${server.management}/metrics`)).text()).toMatch(counted);
      await expect
        .poll(async () => (await manage('/alerts')).rules, { timeout: 40_000, interval: 500 })
        .toMatchObject([{ state: 'firing' }]);
    });

    test('MongoDB operators on decimals, longs, doubles and arrays all count', async () => {
      const [west, east] = collections('operators');
      const big = Long.fromString('9007199254740993');
      await west.insertOne({
        _id: 1,
        money: decimal('100.00'),
        big,
        ratio: new Double(1),
        best: 0,
        tags: ['x'],
        counts: [0, 0],
      });
      await duringCut(async () => {
        const $inc = { money: decimal('-10.00'), big: 1, ratio: 0.5 };
        await west.updateOne(
          {},
          { $inc: { ...$inc, 'counts.0': 1 }, $max: { best: 9 }, $push: { tags: 'w' } },
        );
        await east.updateOne(
          {},
          { $inc: { ...$inc, 'counts.1': 2 }, $max: { best: 5 }, $pull: { tags: 'x' } },
        );
        await east.updateOne({}, { $addToSet: { tags: 'e' } });
      });
      const expected = {
        _id: 1,
        money: decimal('80.00'),
        big: big.add(2),
        ratio: 2,
        best: 9,
        tags: ['w', 'e'],
        counts: [1, 2],
      };
      for (const side of [west, east])
        expect(await side.findOne({ ratio: { $type: 'double' } })).toEqual(expected);
    });

    test("an updated document keeps its unique value, and a stream's copy equals the collection", async () => {
      const sides = collections('people');
      const [west, east] = sides;
      await west.createIndex({ mail: 1 }, { unique: true });
      await server.faults.quiesce();
      const streams = sides.map((side) => side.watch());
      for (const stream of streams) await stream.tryNext();
      await west.insertMany([
        { _id: 1, mail: 'old' },
        { _id: 3, mail: 'counter', n: 0 },
      ]);
      await duringCut(async () => {
        await west.updateOne({ _id: 1 }, { $set: { mail: 'new' } });
        await east.insertOne({ _id: 2, mail: 'new' });
        for (const side of sides) await side.updateOne({ _id: 3 }, { $inc: { n: 1 } });
      });
      await west.updateOne({ _id: 3 }, { $set: { later: true } });
      const expected = [
        { _id: 1, mail: 'new' },
        { _id: 3, mail: 'counter', n: 2, later: true },
      ];
      for (const [at, stream] of streams.entries()) {
        const copy = new Map();
        const follow = async () => {
          for (let event = await stream.tryNext(); event !== null; event = await stream.tryNext()) {
            const { documentKey, fullDocument, updateDescription, operationType } = event;
            if (operationType === 'delete') copy.delete(documentKey._id);
            else
              copy.set(
                documentKey._id,
                fullDocument ?? { ...copy.get(documentKey._id), ...updateDescription.updatedFields },
              );
          }
          return [...copy.values()].sort((a, b) => a._id - b._id);
        };
        await expect.poll(follow).toEqual(expected);
        await stream.close();
        expect(await sides[at].find().sort({ _id: 1 }).toArray()).toEqual(expected);
      }
    });

    test.each(['outside a transaction', 'alone in a transaction', 'before an insert in a transaction'])(
      'a MongoDB update that changes nothing keeps its turn, and causes no event, %s',
      async (place) => {
        const [west, east] = collections(`idle-${place.split(' ')[0]}`);
        const client = west.db.client;
        await west.insertOne({ _id: 1, x: 1, y: 0 });
        const stream = west.watch();
        await stream.tryNext();
        await duringCut(async () => {
          await east.updateOne({ _id: 1 }, { $set: { x: 2 } });
          await east.updateOne({ _id: 1 }, { $set: { y: 2 } });
          await west.updateOne({ _id: 1 }, { $set: { y: 1 } });
          const hasInsert = place.startsWith('before');
          const work = async (session?) => {
            const result = await west.updateOne({ _id: 1 }, { $set: { x: 1 } }, { session });
            expect(result.modifiedCount).toBe(0);
            if (hasInsert) await west.insertOne({ _id: 2 }, { session });
          };
          if (place.startsWith('outside')) await work();
          else await client.withSession((session) => session.withTransaction(work));
          if (!hasInsert) await west.insertOne({ _id: 2 });
          const events = [await stream.next(), await stream.next()];
          expect(events.map(({ operationType }) => operationType)).toEqual(['update', 'insert']);
          await stream.close();
        });
        for (const side of [west, east])
          expect(await side.find().sort({ _id: 1 }).toArray()).toEqual([{ _id: 1, x: 1, y: 1 }, { _id: 2 }]);
      },
    );

    test('upserts by a unique key merge, and count as no losing write', async () => {
      const sides = collections('upserted');
      await sides[0].createIndex({ name: 1 }, { unique: true });
      await duringCut(async () => {
        for (const side of sides) await side.updateOne({ name: 'x' }, { $inc: { n: 1 } }, { upsert: true });
      });
      for (const side of sides)
        await expect.poll(() => side.find().toArray(), { timeout: 30_000 }).toMatchObject([{ n: 2 }]);
      const metrics = await (await fetch(`${server.management}/metrics`)).text();
      expect(metrics).not.toMatch(/^orrery_discarded_writes_total.*container="upserted".* [1-9]\d*$/m);
    });

    test('a renewal beats the sweep of a TTL index', async () => {
      const [west, east] = collections('sessions');
      await west.createIndex({ at: 1 }, { expireAfterSeconds: 4 });
      await west.insertOne({ _id: 1, at: new Date() });
      await duringCut(async () => {
        await east.updateOne({ _id: 1 }, { $set: { at: new Date('2100-01-01') } });
        await expect.poll(() => west.countDocuments(), { interval: 250 }).toBe(0);
      });
      for (const side of [west, east]) expect(await side.countDocuments()).toBe(1);
    });

    test('a unique index is built only once the other region has no duplicate, and holds there at once', async () => {
      const [west, east] = collections('users');
      await west.insertOne({ _id: 1, email: 'x' });
      await server.faults.quiesce();
      await server.faults.add({ kind: 'delay', from: 'East US', to: 'West US', ms: 300 });
      const build = () => west.createIndex({ email: 1 }, { unique: true });
      await east.insertOne({ _id: 2, email: 'x' });
      await expect(build()).rejects.toMatchObject({ code: 11000 });
      for (const side of [west, east]) expect(await side.countDocuments()).toBe(2);
      await east.deleteOne({ _id: 2 });
      await build();
      await expect(east.insertOne({ _id: 3, email: 'x' })).rejects.toMatchObject({ code: 11000 });
    });

    test('Gremlin keeps the values that both sides add to a list or a set', async () => {
      const sql = connect(SDKS[0].sdk, { endpoint: server.region(0).endpoint, isPinned: true });
      const { id, database } = await makeContainer(await makeDatabase(sql));
      const user = `/dbs/${database.id}/colls/${id}`;
      await server.faults.quiesce();
      const clients = [0, 1].map(
        (at) =>
          new gremlin.driver.Client(server.region(at).apis.gremlin, {
            authenticator: new gremlin.driver.auth.PlainTextSaslAuthenticator(user, KEY),
            mimeType: 'application/vnd.gremlin-v2.0+json',
          }),
      );
      await clients[0].submit("g.addV().property('id', 'v').property('pk', 'p').property('seen', 'old')");
      await duringCut(async () => {
        for (const [at, client] of clients.entries()) {
          await client.submit(`g.V('v').property(list, 'seen', 'x').property(single, 'one', 'r${at}')`);
          await client.submit(`g.V('v').property(set, 'tags', 'both').property(set, 'tags', 'r${at}')`);
          await client.submit("g.V('v').property(set, 'tags', 'both')");
        }
      });
      for (const client of clients) {
        const values = async (key) => (await client.submit(`g.V('v').values('${key}')`)).toArray().sort();
        expect(await values('seen')).toEqual(['old', 'x', 'x']);
        expect(await values('tags')).toEqual(['both', 'r0', 'r1']);
        expect(await values('one')).toHaveLength(1);
        await client.close();
      }
    });

    test('Table merges keep the properties of both, under an ETag that neither had', async () => {
      const tables = [0, 1].map((at) =>
        TableClient.fromConnectionString(server.region(at).apis.table, 'merged', {
          allowInsecureConnection: true,
        }),
      );
      const key = { partitionKey: 'p', rowKey: 'r' };
      await tables[0].createTable();
      const etags = [];
      await duringCut(async () => {
        for (const [at, table] of tables.entries())
          etags.push((await table.upsertEntity({ ...key, [`by${at}`]: at }, 'Merge')).etag);
      });
      const entities = await Promise.all(tables.map((table) => table.getEntity('p', 'r')));
      expect(entities[0]).toMatchObject({ by0: 0, by1: 1, etag: entities[1].etag });
      expect(etags).not.toContain(entities[0].etag);
      await tables[1].updateEntity({ ...key, more: 1 }, 'Merge', { etag: entities[0].etag });
    });
  },
);
