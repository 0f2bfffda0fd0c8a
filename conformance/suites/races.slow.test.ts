import { describe, expect, test } from 'vitest';
import { processLayouts } from '../harness/deployment.ts';
import { mongoClients, replicaSetUri } from '../harness/mongo.ts';
import { connect, makeDatabase, SDKS } from '../harness/sdks.ts';
import { launch, makeDataFolder, runCommand } from '../harness/server-process.ts';
import { TestedServer } from '../harness/tested-server.ts';

const eventually = (read) => expect.poll(read, { timeout: 60_000, interval: 200 });
const INC = { $inc: { n: 1 } };

describe.each(processLayouts({ more: [] }, { more: ['--workers', '2'] }))('races $more', ({ more }) => {
  const server = TestedServer.during({ flags: ['--regions', 'A,B,C', ...more] });
  const connectMongo = mongoClients();
  const collectionIn = (at, name) => connectMongo(server.region(at).apis.mongo).db('d').collection(name);
  const fieldsIn = (collection) =>
    collection.find({}, { projection: { _id: 0 }, sort: '_id', readPreference: 'nearest' }).toArray();

  async function orrery(...argv) {
    const run = await runCommand([...argv, '--management', server.management]);
    expect(run.code, run.stderr).toBe(0);
  }

  /** Restores the container's present state beside it, and returns the copy's name. */
  async function restored(path) {
    const folder = `${await makeDataFolder()}/backup`;
    await orrery('backup', `--to=${folder}`);
    await orrery('restore', path, '--as', `${path}Copy`, `--from=${folder}`);
    return `${path.split('/')[1]}Copy`;
  }

  async function isolateA() {
    await server.faults.quiesce();
    await server.mergeAll();
    await server.faults.add({ kind: 'isolate', region: 'A' });
  }

  test('two users who pick one name both keep their documents', async () => {
    const [a, b] = [0, 1].map((at) => collectionIn(at, 'users'));
    await a.createIndex({ name: 1 }, { unique: true });
    await a.insertMany([
      { _id: 10, name: 'bo', credit: 500 },
      { _id: 11, name: 'cy' },
    ]);
    await isolateA();
    await a.updateOne({ _id: 10 }, { $set: { name: 'zed' } });
    await b.updateOne({ _id: 11 }, { $set: { name: 'zed' } });
    await server.faults.quiesce();
    for (const side of [a, b])
      expect(await fieldsIn(side)).toEqual([{ name: 'bo', credit: 500 }, { name: 'zed' }]);
  });

  test('a hidden document keeps its id, takes upserts, and is restored', async () => {
    const [a, b] = [0, 1].map((at) => collectionIn(at, 'hidden'));
    await a.createIndex({ name: 1 }, { unique: true });
    await a.insertMany(['bo', 'cy'].map((name) => ({ _id: name, name, n: 500 })));
    await isolateA();
    await a.updateOne({ _id: 'bo' }, { $set: { name: 'zed' } });
    await a.insertOne({ _id: 'new', name: 'bo' });
    await b.updateOne({ _id: 'cy' }, { $set: { name: 'zed' } });
    await server.faults.quiesce();
    await expect(a.insertOne({ _id: 'bo' })).rejects.toMatchObject({ keyPattern: { _id: 1 } });
    expect(await a.updateOne({ _id: 'bo' }, INC, { upsert: true })).toMatchObject({ modifiedCount: 1 });
    for (const side of [a, collectionIn(0, await restored('d/hidden'))]) {
      await side.deleteOne({ _id: 'new' });
      await server.faults.quiesce();
      expect(await fieldsIn(side)).toEqual([
        { name: 'bo', n: 501 },
        { name: 'zed', n: 500 },
      ]);
    }
  }, 120_000);

  test.each([{}, { conflictResolutionPath: '/rank' }, { loserRetentionSeconds: 1 }])(
    'a race for a unique value costs a NoSQL item only the value, under the policy %j',
    async (policy) => {
      const clients = [0, 1].map((at) =>
        connect(SDKS[0].sdk, { endpoint: server.region(at).endpoint, isPinned: true }),
      );
      const database = await makeDatabase(clients[0]);
      await database.containers.create({
        id: 'users',
        partitionKey: '/pk',
        uniqueKeyPolicy: { uniqueKeys: [{ paths: ['/name'] }] },
        conflictResolutionPolicy: { mode: 'LastWriterWins', ...policy },
      });
      const [a, b] = clients.map((client) => client.database(database.id).container('users'));
      const rename = (side, id, value) => side.item(id, 'p').patch([{ op: 'set', path: '/name', value }]);
      for (const id of ['bo', 'cy', 'di', 'ed']) await a.items.create({ id, pk: 'p', name: id, credit: 500 });
      await isolateA();
      await a.items.upsert({ id: 'bo', pk: 'p', name: 'zed', credit: 501 });
      await rename(a, 'di', 'yan');
      await a.items.create({ id: 'new', pk: 'p', name: 'di', credit: 0 });
      await rename(b, 'cy', 'zed');
      await rename(b, 'ed', 'yan');
      await server.faults.quiesce();
      await b.item('ed', 'p').patch([{ op: 'incr', path: '/credit', value: 2 }]);
      const query = 'SELECT VALUE CONCAT(c.id, " ", c.name, " ", ToString(c.credit)) FROM c ORDER BY c.id';
      const users = async () => (await b.items.query(query, { partitionKey: 'p' }).fetchAll()).resources;
      await eventually(users).toEqual(['bo bo 501', 'cy zed 500', 'ed yan 502', 'new di 0']);
      await expect(b.items.create({ id: 'di', pk: 'p', name: 'free' })).rejects.toMatchObject({ code: 409 });
      const listed = async (initialHeaders = {}) =>
        (await b.conflicts.readAll({ initialHeaders }).fetchAll()).resources.map(
          ({ content }) => JSON.parse(content).id,
        );
      expect(await listed()).not.toContain('di');
      expect(await listed({ 'x-orrery-hidden-items': 'true' })).toContain('di');
      const copy = b.database.container(await restored(`${database.id}/users`));
      await copy.item('ed', 'p').patch([{ op: 'incr', path: '/credit', value: 1 }]);
      expect((await copy.item('di', 'p').read()).statusCode).toBe(404);
      await copy.item('new', 'p').delete();
      await server.faults.quiesce();
      expect((await copy.item('di', 'p').read()).resource).toMatchObject({ name: 'di', credit: 500 });
      await b.item('new', 'p').delete();
      await eventually(users).toContain('di di 500');
    },
    120_000,
  );

  test('upserts by a unique key end as on one server, also in a restore from before the regions met', async () => {
    const [a, b] = [0, 1].map((at) => collectionIn(at, 'counters'));
    await a.createIndex({ k: 1 }, { unique: true });
    const folder = `${await makeDataFolder()}/backup`;
    const backup = launch(['backup', `--to=${folder}`, '--continuous', '--management', server.management]);
    const coveredUntil = async () =>
      Date.parse((await (await fetch(`${server.management}/backups`)).json()).backup?.coveredUntil);
    try {
      await eventually(coveredUntil).toBeGreaterThan(Date.now());
      await isolateA();
      for (const u of [{ $inc: { n: 5, all: 5 } }, { $set: { n: 0 } }])
        await a.updateOne({ k: 2 }, u, { upsert: true });
      for (const all of [2, 3]) await b.updateOne({ k: 2 }, { $inc: { n: 1, all } }, { upsert: true });
      const at = new Date(Date.now() + 1);
      await server.faults.quiesce();
      const expected = [{ k: 2, n: 2, all: 10 }];
      expect(await fieldsIn(b)).toEqual(expected);
      await eventually(coveredUntil).toBeGreaterThan(Date.now());
      await orrery(
        'restore',
        'd/counters',
        '--at',
        at.toISOString(),
        '--as',
        'd/restored',
        `--from=${folder}`,
      );
      expect(await fieldsIn(collectionIn(0, 'restored'))).toEqual(expected);
    } finally {
      backup.child.kill();
      await backup.exited;
    }
  }, 120_000);

  const ONE = { _id: 1 };
  const RETRIED = {
    deleted: { write: (c) => c.insertOne(ONE).then(() => c.deleteOne(ONE)), end: [] },
    upserted: { write: (c) => c.updateOne({ k: 3 }, INC, { upsert: true }), end: [{ k: 3, n: 1 }] },
    unique: {
      setUp: (c) => c.createIndex({ k: 1 }, { unique: true }),
      write: (c) => c.findOneAndUpdate({ k: 3 }, INC, { upsert: true }),
      end: [{ k: 3, n: 1 }],
    },
    updated: {
      setUp: (c) => c.insertOne({ ...ONE, m: 3 }),
      write: (c) => c.updateOne(ONE, { ...INC, $push: { l: 1 }, $mul: { m: 2 } }),
      end: [{ n: 1, l: [1], m: 6 }],
    },
    // B has closed the job that A takes, so the retry takes one in another partition.
    sharded: {
      sharding: { shardKey: '_id', offerThroughput: 40_000 },
      setUp: (c) => c.insertMany([1, 2].map((_id) => ({ _id, open: true }))),
      inB: (c) => c.updateOne(ONE, { $set: { open: false } }),
      write: (c) => c.findOneAndUpdate({ open: true }, INC, { sort: ONE }),
      end: [{ open: false }, { open: true, n: 1 }],
    },
  };

  test.each(['read-write', 'read'])(
    "a driver's retry in another region counts once, if that region's role is then %s",
    async (role) => {
      const url = replicaSetUri(server.region(1).apis.mongo);
      const stories = Object.entries(RETRIED).map(([name, story]) => ({ ...story, name: `${name}-${role}` }));
      // The driver retries only if the write's connection is its first to fail, so each write has a client.
      const options = {
        writeConcern: { w: 'majority' },
        serverMonitoringMode: 'poll',
        heartbeatFrequencyMS: 600_000,
      };
      for (const story of stories) {
        const database = connectMongo(url, options).db('d');
        await database.command({
          customAction: 'CreateCollection',
          collection: story.name,
          ...story.sharding,
        });
        story.collection = database.collection(story.name);
        await story.setUp?.(story.collection);
      }
      await isolateA();
      const writes = [];
      for (const { name, write, collection, inB } of stories) {
        await inB?.(collectionIn(1, name));
        const inA = collectionIn(0, name);
        const before = await fieldsIn(inA);
        writes.push(write(collection));
        await eventually(() => fieldsIn(inA)).not.toEqual(before);
      }
      await Promise.all([server.faults.kill('A'), ...writes]);
      if (role === 'read') await orrery('regions', 'role', 'B', role);
      await server.faults.start('A');
      await server.faults.quiesce(60_000);
      for (const { name, end } of stories)
        for (const side of [0, 1].map((at) => collectionIn(at, name)))
          expect(await fieldsIn(side)).toEqual(end);
    },
    180_000,
  );
});
