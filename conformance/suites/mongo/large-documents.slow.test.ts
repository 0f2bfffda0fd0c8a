import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { Binary, BSON, MongoClient, ObjectId } from 'mongodb';
import { expect, onTestFinished, test, vi } from 'vitest';
import { FaultClient } from '../../harness/fault-client.ts';
import { codeOf } from '../../harness/mongo.ts';
import { makeDataFolder, runCommand, ServerProcess } from '../../harness/server-process.ts';

vi.setConfig({ testTimeout: 600_000 });
const BYTES_MAX = 16 << 20;
const eventually = (work) => vi.waitFor(work, { timeout: 120_000, interval: 500 });
const digestOf = (document) => createHash('sha1').update(BSON.serialize(document)).digest('hex');
/** A document of exactly `bytes` of BSON. */
const filled = (_id: number, letter: string, bytes = BYTES_MAX) => ({
  _id,
  n: 0,
  s: letter.repeat(bytes - 29),
});

async function start(request) {
  const server = await ServerProcess.start(request);
  const clients = server.regions.map(({ apis }) => new MongoClient(apis.mongo));
  const close = () => Promise.all(clients.map((client) => client.close()));
  onTestFinished(() => close().then(() => server.dispose()));
  return { server, close, databases: clients.map((client) => client.db('d')) };
}

async function orrery(...argv: string[]) {
  const result = await runCommand(argv);
  expect(result, JSON.stringify(result)).toMatchObject({ code: 0 });
}

const digestsIn = async (database) =>
  (await database.collection('c').find().sort({ _id: 1 }).toArray()).map(digestOf);

test('documents of 16 MiB are streamed, replicated, moved, recovered, seeded, exported and restored', async () => {
  const flags = ['--regions', 'A,B', '--workers', '2'];
  const first = await start({ flags });
  const collection = await first.databases[0].createCollection('c');
  const documents = [
    filled(1, 'x'),
    // Its JSON has 72 MiB, more than older releases send in one frame.
    filled(2, '\u0001', 12 << 20),
    { _id: 3, n: 0, data: new Binary(Buffer.alloc(3 << 20, 'data')) },
    { _id: 4, n: 0, list: Array.from({ length: 22_000 }, () => ({ _id: new ObjectId(), at: new Date() })) },
  ];
  expect(BSON.calculateObjectSize(documents[0])).toBe(BYTES_MAX);
  const stream = collection.watch([], { fullDocument: 'updateLookup' });
  await stream.tryNext();
  // The driver's bulk writes stop one byte short of the limit.
  for (const document of documents) await collection.insertOne(document);
  const updated = await collection.findOneAndUpdate(
    { _id: 1 },
    { $inc: { n: 1 } },
    { returnDocument: 'after' },
  );
  for (const document of [...documents, updated])
    expect(digestOf((await stream.next()).fullDocument)).toBe(digestOf(document));
  await stream.close();
  const expected = documents.with(0, { ...documents[0], n: 1 }).map(digestOf);
  await new FaultClient(first.server.management).quiesce(120_000);
  expect(await digestsIn(first.databases[1])).toEqual(expected);

  const shards = await (await fetch(`${first.server.management}/shards`)).json();
  const shard = shards.findIndex(({ ranges }) => !ranges['d/c']?.length);
  await eventually(() =>
    orrery('move', 'd/c', '--shard', `${shard}`, '--management', first.server.management),
  );
  await first.close();
  await first.server.kill();

  const { server, databases } = await start({ flags, data: first.server.data });
  const faults = new FaultClient(server.management);
  await faults.kill('B');
  await faults.wipe('B');
  await faults.start('B');
  await faults.quiesce(120_000);
  for (const database of databases) expect(await digestsIn(database)).toEqual(expected);

  const folder = await makeDataFolder();
  await orrery('export', 'd/c', '--to', `${folder}/c.jsonl`, '--endpoint', server.endpoint);
  expect(readFileSync(`${folder}/c.jsonl`, 'latin1').trim().split('\n')).toHaveLength(documents.length);
  await orrery('backup', '--to', `${folder}/backup`, '--management', server.management);
  await orrery('restore', '--from', `${folder}/backup`, '--data', `${folder}/restored`);
  const restored = await start({ flags, data: `${folder}/restored` });
  expect(await digestsIn(restored.databases[0])).toEqual(expected);
});

test('one byte more gets the error of mongod', async () => {
  const [database] = (await start({ flags: ['--regions', 'A'] })).databases;
  const collection = database.collection('c');
  await collection.insertOne(filled(1, 'x', BYTES_MAX - 2));
  const { s } = filled(2, 'x', BYTES_MAX + 1);
  expect(await codeOf(collection.insertOne({ _id: 2, n: 0, s }))).toBe(10334);
  expect(await codeOf(collection.updateOne({ _id: 1 }, { $set: { a: null } }))).toBe(17419);
  expect(await codeOf(collection.updateOne({ _id: 2 }, { $set: { n: 0, s } }, { upsert: true }))).toBe(17420);
  expect((await collection.findOneAndDelete({})).s).toHaveLength(BYTES_MAX - 31);
});

test('a sort of 120 MB spills to files that a restart removes, and $out stores it', async () => {
  const flags = ['--regions', 'A'];
  const first = await start({ flags });
  const [database] = first.databases;
  await database.collection('c').insertOne({ pad: 'x'.repeat(100_000) });
  await database.collection('out').insertOne({});
  const sorted = [{ $set: { _id: { $range: [0, 1200] } } }, { $unwind: '$_id' }, { $sort: { _id: -1 } }];
  const aggregate = (pipeline, options) => database.collection('c').aggregate(pipeline, options);
  expect(await codeOf(aggregate(sorted, { allowDiskUse: false }).next())).toBe(292);
  await aggregate([...sorted, { $out: 'out' }]).next();
  expect(await database.collection('out').countDocuments()).toBe(1200);
  const files = () => {
    const folder = readdirSync(first.server.data, { recursive: true }).find((path) => path.endsWith('spill'));
    return folder !== undefined ? readdirSync(`${first.server.data}/${folder}`) : [];
  };
  expect(files()).toEqual([]);
  // The driver does not know this cursor, so it stays open after the client has closed.
  const { cursor } = await database.command({ aggregate: 'c', pipeline: sorted, cursor: { batchSize: 1 } });
  expect(cursor.firstBatch[0]._id).toBe(1199);
  await first.close();
  expect(files()).toHaveLength(1);
  await first.server.kill();
  await start({ flags, data: first.server.data });
  expect(files()).toEqual([]);
});

test('--strict keeps the limit of 2 MiB', async () => {
  const [database] = (await start({ flags: ['--regions', 'A', '--strict'] })).databases;
  expect(await codeOf(database.collection('c').insertOne(filled(1, 'x', 3 << 20)))).toBe(10334);
});
