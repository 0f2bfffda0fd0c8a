import { TableClient } from '@azure/data-tables';
import { types } from 'cassandra-driver';
import { afterEach, describe, expect, onTestFinished, test } from 'vitest';
import { cassandraClients } from '../harness/cassandra.ts';
import { processLayouts } from '../harness/deployment.ts';
import { authenticatorFor, connect, createGraph, gremlin, submit } from '../harness/gremlin.mjs';
import { mongoClients } from '../harness/mongo.ts';
import { KEY, makeContainer, makeDatabase, SDKS } from '../harness/sdks.ts';
import { TestedServer } from '../harness/tested-server.ts';

const [A, B, C] = ['West US', 'North Europe', 'Southeast Asia'];
const [{ sdk }] = SDKS;
const incr = (value) => ({ op: 'incr', path: '/n', value });
const ifMatch = (condition) => ({ accessCondition: { type: 'IfMatch', condition } });
const times = (count, call) => Array.from({ length: count }, (_, at) => call(at));
/** `count` concurrent calls in each region. */
const everywhere = (sides, count, call) =>
  Promise.all(sides.flatMap((side, region) => times(count, (at) => call(side, region, at))));
const codeOf = (call) =>
  call.then(
    () => 'ok',
    (error) => error.statusCode ?? error.code ?? error.message,
  );
const tally = (all) =>
  Object.fromEntries([...new Set(all)].map((one) => [one, all.filter((x) => x === one).length]));
const bulkIncrement = (id) => ({
  operationType: 'Patch',
  id,
  partitionKey: 'p',
  resourceBody: { operations: [incr(1)] },
});
const SELL = `function () {
  const link = __.getAltLink() + '/docs/a';
  __.readDocument(link, (error, item) => {
    if (item.n === 0) throw new Error('sold out');
    __.replaceDocument(link, { ...item, n: item.n - 1 });
  });
}`;

async function manage(server, route, body, method = 'POST') {
  const headers = { 'content-type': 'application/json' };
  const response = await fetch(new URL(route, server.management), {
    method,
    headers,
    body: JSON.stringify(body),
  });
  expect(response.ok, await response.text()).toBe(true);
}

/** Repeats each write through all changes, and returns how often each has run. An error fails the test. */
async function underLoad(writes, changes) {
  const counts = writes.map(() => 0);
  let isOver = false;
  const loops = writes.map(async (write, at) => {
    for (; !isOver; counts[at]++) await write(counts[at]);
  });
  const progress = async (before = [...counts]) =>
    await expect.poll(() => isOver || counts.every((count, at) => count > before[at])).toBe(true);
  const drive = async () => {
    for (const change of changes) await progress().then(change);
    await progress();
  };
  await Promise.race([drive(), ...loops]).finally(() => {
    isOver = true;
  });
  await Promise.all(loops);
  return counts;
}

describe.each(processLayouts({ more: [] }, { more: ['--workers', '2'] }))(
  'a home among three regions $more',
  ({ more }) => {
    const server = TestedServer.during({
      flags: ['--regions', [A, B, C].join(), '--latency', '10', ...more],
    });
    const connectMongo = mongoClients();
    const connectCassandra = cassandraClients();
    const setHome = (database, container, region = B) =>
      manage(server, 'homes', { database, container, region });
    afterEach(() => server.faults.healAll());

    /** A new container as the default client of each region sees it. */
    async function containers(fields, definition?, home = B) {
      const [first] = server.pinned(sdk);
      const made = await makeContainer(await makeDatabase(first), { throughput: 20_000, more: definition });
      if (fields) await made.items.create({ id: 'a', pk: 'p', ...fields });
      await setHome(made.database.id, made.id, home);
      await server.faults.quiesce();
      return [A, B, C].map((region) => {
        const connectionPolicy = { preferredLocations: [region] };
        const client = new sdk.CosmosClient({ endpoint: server.endpoint, key: KEY, connectionPolicy });
        onTestFinished(() => client.dispose());
        return client.database(made.database.id).container(made.id);
      });
    }
    /** Without a session token. */
    const read = async (side, id = 'a') =>
      (await side.item(id, 'p').read({ consistencyLevel: 'Eventual' })).resource;

    async function collections(name, documents, home = B) {
      const sides = server.regions.map(({ apis }) => connectMongo(apis.mongo).db('m').collection(name));
      await sides[0].insertMany(documents);
      await setHome('m', name, home);
      await server.faults.quiesce();
      return sides;
    }
    const transact = (side, body) =>
      side.client.withSession((session) =>
        session.withTransaction(() => body({ session }), { writeConcern: { w: 'majority' } }),
      );

    async function tables(name) {
      const sides = server.regions.map(({ apis }) =>
        TableClient.fromConnectionString(apis.table, name, { allowInsecureConnection: true }),
      );
      await sides[0].createTable();
      await setHome('TablesDB', name);
      await server.faults.quiesce();
      return sides;
    }

    async function graphs(name) {
      await createGraph(server.endpoint, name, '/pk', 20_000);
      await setHome('graphs', name);
      await server.faults.quiesce();
      const sides = server.regions.map(({ apis }) => connect(apis.gremlin, name));
      onTestFinished(() => Promise.all(sides.map((side) => side.close())));
      return sides;
    }

    async function keyspaces(name, ...definitions) {
      const sides = server.regions.map(({ apis }) => connectCassandra(apis.cassandra));
      await sides[0].execute(
        `CREATE KEYSPACE ${name} WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}`,
      );
      for (const definition of definitions)
        await sides[0].execute(
          `CREATE TABLE ${name}.${definition} WITH cosmosdb_provisioned_throughput = 20000`,
        );
      await setHome(name, undefined);
      await server.faults.quiesce();
      return sides;
    }

    async function expectEverywhere(sides, get, expected) {
      await server.faults.quiesce();
      for (const side of sides) expect(await get(side)).toEqual(expected);
    }

    test('NoSQL sells a stock once, by patch, batch, bulk request and stored procedure', async () => {
      const sides = await containers({ n: 0 });
      await sides[0].scripts.storedProcedures.create({ id: 'sell', body: SELL });
      const guarded = { operations: [incr(-1)], condition: 'FROM c WHERE c.n > 0' };
      const operation = { ...bulkIncrement('a'), resourceBody: guarded };
      const ways = [
        [(side) => codeOf(side.item('a', 'p').patch(guarded)), { ok: 10, 412: 8 }],
        [
          async (side) => (await side.items.batch([{ ...operation }], 'p')).result[0].statusCode,
          { 200: 10, 412: 8 },
        ],
        [async (side) => (await side.items.bulk([{ ...operation }]))[0].statusCode, { 200: 10, 412: 8 }],
        [(side) => codeOf(side.scripts.storedProcedure('sell').execute('p')), { ok: 10, 400: 8 }],
      ];
      for (const [sell, outcomes] of ways) {
        await sides[2].item('a', 'p').patch([incr(10)]);
        await server.faults.quiesce();
        expect(tally(await everywhere(sides, 6, sell))).toEqual(outcomes);
      }
    });

    test('NoSQL has one winner of a lease, a marker and a unique value, and the losers see it', async () => {
      const sides = await containers({ n: 100 }, { uniqueKeyPolicy: { uniqueKeys: [{ paths: ['/name'] }] } });
      const { _etag } = await read(sides[0]);
      const leases = await everywhere(sides, 1, async (side) => {
        const code = await codeOf(side.item('a', 'p').patch([incr(-30)], ifMatch(_etag)));
        expect(await read(side)).toMatchObject({ n: 70 });
        return code;
      });
      expect(tally(leases)).toEqual({ ok: 1, 412: 2 });
      const marker = { operationType: 'Create', resourceBody: { id: 'pay-1', pk: 'p', name: 'pay' } };
      await everywhere(sides, 1, async (side) => {
        await side.items.batch([bulkIncrement('a'), marker], 'p');
        expect(await read(side)).toMatchObject({ n: 71 });
      });
      const create = (side, region) => codeOf(side.items.create({ id: `u${region}`, pk: 'p', name: 'zed' }));
      expect(tally(await everywhere(sides, 1, create))).toEqual({ ok: 1, 409: 2 });
    });

    test('a NoSQL counter that starts with its first amount loses nothing', async () => {
      const sides = await containers(undefined);
      const add = async (side, n) => {
        if ((await codeOf(side.item('a', 'p').patch([incr(n)]))) !== 404) return;
        if ((await codeOf(side.items.create({ id: 'a', pk: 'p', n }))) === 409) await add(side, n);
      };
      await everywhere(sides, 50, (side, region) => add(side, [3, 5, 7][region]));
      await expectEverywhere(sides, read, expect.objectContaining({ n: 750 }));
      await sides[0].item('a', 'p').patch([{ op: 'set', path: '/n', value: 0 }]);
      await sides[2].items.bulk(times(100, () => bulkIncrement('a')));
      expect(await read(sides[2])).toMatchObject({ n: 100 });
    });

    test('triggers and deletions by partition key run in the home', async () => {
      const [side] = await containers({ n: 1 });
      await side.scripts.triggers.create({
        id: 'sell',
        body: SELL,
        triggerType: 'post',
        triggerOperation: 'all',
      });
      await server.faults.quiesce();
      const order = (id) => codeOf(side.items.create({ id, pk: 'p' }, { postTriggerInclude: 'sell' }));
      expect([await order('x'), await order('y')]).toEqual(['ok', 400]);
      await side.deleteAllItemsForPartitionKey('p');
      expect(await read(side, 'x')).toBeUndefined();
    });

    test('MongoDB gives a name, an award, a stock and an order number once', async () => {
      const users = await collections(
        'users',
        times(3, (_id) => ({ _id, name: `n${_id}` })),
      );
      await users[0].createIndex({ name: 1 }, { unique: true });
      const rename = (side, _id) => codeOf(side.updateOne({ _id }, { $set: { name: 'zed' } }));
      expect(tally(await everywhere(users, 1, rename))).toEqual({ ok: 1, 11000: 2 });
      await expectEverywhere(users, (side) => side.countDocuments(), 3);

      const sides = await collections('shop', [{ _id: 1, pts: 100, awarded: false, stock: 10, next: 0 }]);
      await everywhere(sides, 20, async (side) => {
        await side.updateOne({ _id: 1, awarded: false }, { $set: { awarded: true }, $inc: { pts: -100 } });
        expect(await side.findOne({ _id: 1 })).toMatchObject({ pts: 0 });
        await side.bulkWrite([
          { updateOne: { filter: { stock: { $gt: 0 } }, update: { $inc: { stock: -1 } } } },
        ]);
        const { next } = await side.findOneAndUpdate({ _id: 1 }, { $inc: { next: 1 } });
        await side.insertOne({ _id: `order ${next}` }, { writeConcern: { w: 3 } });
      });
      const expected = { _id: 1, pts: 0, awarded: true, stock: 0, next: 60 };
      await expectEverywhere(sides, (side) => side.findOne({ _id: 1 }), expected);
      await expectEverywhere(sides, (side) => side.countDocuments(), 61);
    });

    test('transactions sell the last seat once, keep a sum, and may write a collection without a home', async () => {
      const sides = await collections('bank', [
        { _id: 'seat', n: 1 },
        ...times(5, (_id) => ({ _id, n: 100 })),
      ]);
      const tickets = await collections('tickets', [{ _id: 'first' }], null);
      await everywhere(sides, 1, (side, _id) =>
        transact(side, async (within) => {
          if ((await side.findOne({ _id: 'seat' }, within)).n === 0) return;
          await side.updateOne({ _id: 'seat' }, { $set: { n: 0 } }, within);
          await side.client.db('m').collection('tickets').insertOne({ _id }, within);
        }),
      );
      await expectEverywhere(tickets, (side) => side.countDocuments(), 2);
      await everywhere(sides, 1, async (side, region) => {
        for (let at = 0; at < 10; at++)
          await transact(side, async (within) => {
            const _id = { $in: [at % 5, (at + region + 1) % 5] };
            const [from, to] = await side.find({ _id }, { batchSize: 1, ...within }).toArray();
            await side.updateOne({ _id: from._id }, { $set: { n: from.n - at } }, within);
            await side.updateOne({ _id: to._id }, { $set: { n: to.n + at } }, within);
          });
      });
      const sum = (side) => side.aggregate([{ $group: { _id: 0, n: { $sum: '$n' } } }]).next();
      await expectEverywhere(sides, sum, { _id: 0, n: 500 });
    });

    test('$merge and $out write in the home, and a new collection has that of its database', async () => {
      const sides = await collections('totals', [{ _id: 1, n: 0 }]);
      const whenMatched = [{ $set: { n: { $add: ['$n', '$$new.n'] } } }];
      for (const [region, side] of sides.entries()) {
        const source = side.client.db('m').collection(`source${region}`);
        await source.insertOne({ _id: 1, n: 5 });
        await source.aggregate([{ $merge: { into: 'totals', whenMatched } }]).toArray();
        expect(await side.findOne()).toEqual({ _id: 1, n: 5 * (region + 1) });
      }
      await sides[2].client
        .db('m')
        .collection('source2')
        .aggregate([{ $out: 'totals' }])
        .toArray();
      expect(await sides[2].findOne()).toEqual({ _id: 1, n: 5 });
      const insert = (side) => codeOf(side.insertOne({ _id: 2 }));
      await server.faults.quiesce();
      expect(tally(await everywhere(sides, 1, insert))).toEqual({ ok: 1, 11000: 2 });
      await sides[0].client.db('whole').createCollection('first');
      await setHome('whole', undefined);
      const fresh = sides.map((side) => side.client.db('whole').collection('fresh'));
      expect(tally(await everywhere(fresh, 1, insert))).toEqual({ ok: 1, 11000: 2 });
    });

    test('Table has one winner of an etag and of a transaction', async () => {
      const sides = await tables('leases');
      const entity = { partitionKey: 'p', rowKey: 'a' };
      const { etag } = await sides[0].createEntity(entity);
      const take = (side, owner) => codeOf(side.updateEntity({ ...entity, owner }, 'Merge', { etag }));
      expect(tally(await everywhere(sides, 1, take))).toEqual({ ok: 1, 412: 2 });
      const actions = [
        ['upsert', entity],
        ['create', { ...entity, rowKey: 'b' }],
      ];
      const submitAll = (side) =>
        side.submitTransaction(actions).then(
          () => 'ok',
          ({ message }) => message.slice(0, 2),
        );
      expect(tally(await everywhere(sides, 1, submitAll))).toEqual({ ok: 1, '1:': 2 });
    });

    test('Gremlin takes a seat once, by script and by bytecode', async () => {
      const sides = await graphs('seats');
      await submit(sides[0], "g.addV('seat').property('id', 's').property('pk', 'p').property('free', true)");
      const take = (side) => submit(side, "g.V('s').has('free', true).property(single, 'free', false).id()");
      expect((await everywhere(sides, 2, take)).flat()).toEqual(['s']);
      const remote = new gremlin.driver.DriverRemoteConnection(server.region(2).apis.gremlin, {
        authenticator: authenticatorFor('seats'),
      });
      onTestFinished(() => remote.close());
      const g = gremlin.process.AnonymousTraversalSource.traversal().withRemote(remote);
      const { value: guest } = await g.addV('guest').property('pk', 'q').next();
      await g.V('s').addE('holds').to(guest).iterate();
      expect(await g.V('s').out().label().toList()).toEqual(['guest']);
    });

    test('CQL orders plain and conditional writes in the home, where SERIAL reads go', async () => {
      const sides = await keyspaces('k', 't (k int PRIMARY KEY, v int)', 'u (k int PRIMARY KEY)');
      await sides[2].execute('INSERT INTO k.t (k, v) VALUES (?, 0)', [1], { prepare: true });
      const swap = async (side) =>
        (await side.execute('UPDATE k.t SET v = 1 WHERE k = 1 IF v = 0')).wasApplied();
      expect(tally(await everywhere(sides, 2, swap))).toEqual({ true: 1, false: 5 });
      await setHome('k', 'u', C);
      await server.faults.quiesce();
      const both = ['t', 'u'].map((table) => `INSERT INTO k.${table} (k) VALUES (2)`);
      await expect(sides[0].batch(both)).rejects.toThrow(`whose home is '${C}'`);
      await sides[0].batch(both, { logged: false, prepare: true });
      expect((await sides[0].execute('SELECT k FROM k.u')).rows).toHaveLength(1);
      await server.faults.add({ kind: 'isolate', region: A });
      await sides[1].execute('UPDATE k.t SET v = 7 WHERE k = 1');
      const serial = { consistency: types.consistencies.serial };
      expect((await sides[2].execute('SELECT v FROM k.t WHERE k = 1', [], serial)).first().v).toBe(7);
    });

    test('a row has one first writer right after a TRUNCATE in another region', async () => {
      const sides = await keyspaces('emptied', 't (k int PRIMARY KEY)');
      const insert = async (side) =>
        (await side.execute('INSERT INTO emptied.t (k) VALUES (1) IF NOT EXISTS')).wasApplied();
      for (let round = 0; round < 10; round++) {
        await sides[0].execute('TRUNCATE emptied.t');
        expect([await insert(sides[1]), await insert(sides[0])]).toEqual([true, false]);
      }
    });

    test('a home moves, ends and begins under the load of five APIs, without an error or a lost write', async () => {
      // The balancer would move the busy collection, and a transaction may fail when its range changes
      // shards.
      await manage(server, 'account', { balancing: false }, 'PATCH');
      const items = await containers({ n: 0 });
      const documents = await collections(
        'moving',
        times(40, (_id) => ({ _id, n: 0 })),
      );
      const [entities, vertices] = [await tables('moving'), await graphs('moving')];
      const rows = await keyspaces('moving', 't (k text PRIMARY KEY)');
      const insertRow = (k) => ({ query: 'INSERT INTO moving.t (k) VALUES (?)', params: [k] });
      const kinds = [
        (at) => items[at].item('a', 'p').patch([incr(1)]),
        async (at) => {
          const results = await items[at].items.executeBulkOperations(times(10, () => bulkIncrement('a')));
          expect(results.flatMap(({ error }) => error ?? [])).toEqual([]);
        },
        (at) => documents[at].updateMany({ n: { $gte: 0 } }, { $inc: { n: 1 } }),
        (at, id) => documents[at].insertMany(times(5, (n) => ({ _id: `${id} ${n}` }))),
        (at, _id) =>
          documents[at].client.withSession(async (session) => {
            session.startTransaction();
            await documents[at].insertOne({ _id }, { session });
            await session.commitTransaction();
          }),
        (at, id) => entities[at].createEntity({ partitionKey: id, rowKey: id }),
        (at, id) => submit(vertices[at], "g.addV().property('pk', k).addV().property('pk', 'p')", { k: id }),
        (at, id) =>
          rows[at].batch(
            times(4, (n) => insertRow(`${id} ${n}`)),
            { prepare: true },
          ),
      ];
      // The APIs take turns, so that a small machine answers in time. The last element counts their kinds.
      const homed = [
        [items[0].database.id, items[0].id, 2],
        ['m', 'moving', 3],
        ['TablesDB', 'moving', 1],
        ['graphs', 'moving', 1],
        ['moving', undefined, 1],
      ];
      const [counts, left] = [[], [...kinds]];
      for (const [database, container, length] of homed) {
        const writes = left
          .splice(0, length)
          .flatMap((write) => times(3, (at) => (n) => write(at, `${at}-${n}`)));
        const moves = [C, A, null, B].map((region) => () => setHome(database, container, region));
        counts.push(...(await underLoad(writes, moves)));
      }
      const [patches, bulks, updates, inserts, commits, creates, traversals, batches] = kinds.map(
        (_, kind) => counts[3 * kind] + counts[3 * kind + 1] + counts[3 * kind + 2],
      );
      await expectEverywhere(items, async (side) => (await read(side)).n, patches + 10 * bulks);
      await expectEverywhere(documents, (side) => side.distinct('n'), [updates]);
      await expectEverywhere(documents, (side) => side.countDocuments(), 40 + 5 * inserts + commits);
      await expectEverywhere(vertices, (side) => submit(side, 'g.V().count()'), [2 * traversals]);
      const countRows = async (side) =>
        Number((await side.execute('SELECT COUNT(*) FROM moving.t')).first().count);
      await expectEverywhere(rows, countRows, 4 * batches);
      let listed = 0;
      for await (const _ of entities[0].listEntities()) listed++;
      expect(listed).toBe(creates);
    });

    test('behind a cut, only the writes of the home fail, until the cut heals', async () => {
      const [homed] = await containers({ n: 0 });
      const [free] = await containers({ n: 0 }, undefined, null);
      const item = server.pinned(sdk)[0].database(homed.database.id).container(homed.id).item('a', 'p');
      await item.patch([incr(1)]);
      const heal = await server.faults.add({ kind: 'isolate', region: B });
      const sent = codeOf(item.patch([incr(1)]));
      expect(await Promise.race([sent, codeOf(free.item('a', 'p').patch([incr(1)]))])).toBe('ok');
      expect([408, 503]).toContain(await sent);
      expect(await codeOf(item.patch([incr(1)]))).toBe(503);
      await heal();
      expect((await item.patch([incr(1)])).resource.n).toBe(2);
    });

    // This test comes last, because it takes a region from the shared server.
    test('a home that is removed completes the requests of other regions', async () => {
      const [first, , last] = await collections('leaving', [{ _id: 1, n: 0 }]);
      const updates = times(20, () => ({ updateMany: { filter: {}, update: { $inc: { n: 1 } } } }));
      const counts = await underLoad(
        [first, last].map((side) => () => side.bulkWrite(updates)),
        [() => manage(server, 'regions/remove', { region: B })],
      );
      await expectEverywhere([first, last], (side) => side.distinct('n'), [20 * (counts[0] + counts[1])]);
    });
  },
);

describe('one write region', () => {
  const server = TestedServer.during({ flags: ['--regions', [A, B].join(), '--write', 'single'] });

  test('a bulk writer follows planned failovers', async () => {
    const client = new sdk.CosmosClient({ endpoint: server.endpoint, key: KEY });
    onTestFinished(() => client.dispose());
    const container = await makeContainer(await makeDatabase(client));
    await container.items.create({ id: 'a', pk: 'p', n: 0 });
    const write = async () => {
      const results = await container.items.executeBulkOperations(times(20, () => bulkIncrement('a')));
      expect(results.flatMap(({ error }) => error ?? [])).toEqual([]);
    };
    const failovers = [B, A].map((region) => () => manage(server, 'regions/failover', { region }));
    const [count] = await underLoad([write], failovers);
    expect((await container.item('a', 'p').read()).resource.n).toBe(20 * count);
  });
});
