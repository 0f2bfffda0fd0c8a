import { MongoClient } from 'mongodb';
import { expect, onTestFinished, test, vi } from 'vitest';
import { FaultClient } from '../../harness/fault-client.ts';
import { codeOf } from '../../harness/mongo.ts';
import { makeDataFolder, runCommand, ServerProcess } from '../../harness/server-process.ts';

vi.setConfig({ testTimeout: 300_000 });
const eventually = (work) => vi.waitFor(work, { timeout: 60_000, interval: 100 });
const idsIn = (collection) =>
  collection
    .find()
    .map(({ _id }) => _id)
    .toArray();
const withIds = (...ids) => ids.map((_id) => ({ _id }));

async function start(data?: string) {
  const server = await ServerProcess.start({ data, flags: ['--regions', 'A,B', '--workers', '2'] });
  const clients = server.regions.map(({ apis }) => new MongoClient(apis.mongo));
  const close = () => Promise.all(clients.map((client) => client.close()));
  onTestFinished(() => close().then(() => server.dispose()));
  return { server, clients, close, quiesce: () => new FaultClient(server.management).quiesce(60_000) };
}

async function expectCollections(client) {
  const db = client.db('d');
  expect(await idsIn(db.collection('view'))).toEqual([2]);
  expect(await idsIn(client.db('e').collection('a/b'))).toEqual(['moved']);
  expect(await db.command({ validate: 'renamed' })).toMatchObject({ valid: true, keysPerIndex: { _id_: 2 } });
  await db.collection('log').insertMany([{ n: 1 }, { n: 2 }, { n: 3 }]);
  expect(await db.collection('log').distinct('n')).toEqual([2, 3]);
  await db.collection('series').insertOne({ at: new Date(0) });
  await eventually(async () => expect(await idsIn(db.collection('series'))).toEqual(['recent']));
  expect((await db.collections()).map((one) => one.collectionName)).toEqual([
    'renamed',
    'view',
    'log',
    'series',
  ]);
}

test('each kind of collection works with workers, and survives a crash and a restore', async () => {
  const first = await start();
  const [a, b] = first.clients.map((client) => client.db('d'));
  await a.collection('renamed').insertOne({});
  await a.collection('source').insertMany(withIds(1, 2));
  await a.renameCollection('source', 'renamed', { dropTarget: true });
  await a.createCollection('view', { viewOn: 'renamed', pipeline: [{ $match: { _id: { $gt: 1 } } }] });
  await a.collection('moving').insertOne({ _id: 'moved' });
  await a.admin().command({ renameCollection: 'd.moving', to: 'e.a/b' });
  const log = await a.createCollection('log', { capped: true, size: 4096, max: 2 });
  await a.createCollection('series', { timeseries: { timeField: 'at' }, expireAfterSeconds: 3600 });
  await a.collection('series').insertOne({ _id: 'recent', at: new Date() });
  await log.insertOne({ _id: 0 });
  await first.quiesce();

  const tail = log.find({}, { tailable: true, awaitData: true, maxAwaitTimeMS: 30_000 });
  expect(await tail.next()).toEqual({ _id: 0 });
  await b.collection('log').insertMany(withIds(1, 2, 3));
  expect([await tail.next(), await tail.next(), await tail.next()]).toEqual(withIds(1, 2, 3));
  const waiting = codeOf(tail.next());
  const op = await eventually(async () => {
    const { inprog } = await a.admin().command({ currentOp: 1, op: 'getmore' });
    return inprog[0].opid;
  });
  await a.admin().command({ killOp: 1, op });
  expect(await waiting).toBe(11601);
  await first.quiesce();
  await first.close();
  await first.server.kill();

  const { server, clients, quiesce } = await start(first.server.data);
  await expectCollections(clients[1]);
  await quiesce();
  const folder = await makeDataFolder();
  for (const argv of [
    ['backup', '--to', `${folder}/backup`, '--management', server.management],
    ['restore', '--from', `${folder}/backup`, '--data', `${folder}/restored`],
  ])
    expect(await runCommand(argv)).toMatchObject({ code: 0 });
  await expectCollections((await start(`${folder}/restored`)).clients[0]);
});
