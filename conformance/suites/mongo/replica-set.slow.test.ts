import { ReadPreference } from 'mongodb';
import { describe, expect, test } from 'vitest';
import { codeOf, mongoClients, replicaSetUri } from '../../harness/mongo.ts';
import type { Exit } from '../../harness/running-server.ts';
import { runCommand } from '../../harness/server-process.ts';
import { TestedServer } from '../../harness/tested-server.ts';

const REGIONS = ['--regions', 'West US,East US'];
const regionOf = async (db, options = {}) => (await db.command({ hello: 1 }, options)).tags.region;

describe('several write regions, each in its own process', () => {
  const server = TestedServer.during({ flags: [...REGIONS, '--isolation', 'process'] });
  const connect = mongoClients();

  test('appName chooses the region, and updates on both sides of a cut merge', async () => {
    const databases = server.regionNames.map((name) =>
      connect(replicaSetUri(server.apis.mongo), { appName: `app@${name}` }).db('d'),
    );
    expect(await Promise.all(databases.map((db) => regionOf(db)))).toEqual(server.regionNames);
    const [west, east] = databases.map((db) => db.collection('c'));
    await east.insertOne({ _id: 1, n: 0 });
    await server.faults.quiesce();
    await server.cutAll();
    await west.updateOne({ _id: 1 }, { $set: { west: new Date(1) }, $inc: { n: 1 } });
    await east.updateOne({ _id: 1 }, { $set: { east: true }, $inc: { n: 2 } });
    await server.faults.quiesce();
    for (const side of [west, east])
      expect(await side.findOne()).toEqual({ _id: 1, n: 3, west: new Date(1), east: true });
  });

  test('over TLS, a majority write through the global port is in the other region', async () => {
    const options = { tls: true, tlsAllowInvalidCertificates: true, w: 'majority' };
    const [global, east] = [server.apis.mongo, server.region(1).apis.mongo].map((uri) =>
      connect(uri, options).db('d').collection('secure'),
    );
    await global.insertOne({ _id: 1 });
    expect(await east.findOne()).toEqual({ _id: 1 });
  });

  test('a TTL index is swept by a region that no client has connected to', async () => {
    await connect.closeAll();
    await server.faults.kill('West US');
    await server.faults.start('West US');
    const east = connect(server.region(1).apis.mongo).db('d').collection('expiring');
    await east.createIndex({ at: 1 }, { expireAfterSeconds: 0 });
    await east.insertOne({ at: new Date(0) });
    await expect.poll(() => east.countDocuments(), { timeout: 60_000, interval: 500 }).toBe(0);
  });
});

describe.each([
  ['one process', []],
  ['workers', ['--workers', '2']],
])('several write regions in %s', (_, flags) => {
  const server = TestedServer.during({ flags: [...REGIONS, ...flags] });
  const connect = mongoClients();

  test('the next region is the primary while the first is down', async () => {
    const options = { serverSelectionTimeoutMS: 8000 };
    const db = connect(replicaSetUri(server.apis.mongo), options).db('d');
    const monitored = new Set();
    db.client.on('serverHeartbeatStarted', (event) => event.awaited && monitored.add(event.connectionId));
    const counter = db.collection('counter');
    await counter.insertOne({ _id: 1, n: 0 });
    // A new driver cannot notice a crash for half a second, and would spend its retries on the dead primary.
    await expect.poll(() => monitored.size).toBeGreaterThanOrEqual(2);
    const stream = counter.watch([{ $match: { operationType: 'delete' } }], { maxAwaitTimeMS: 50 });
    await stream.tryNext();
    await server.faults.quiesce();
    await server.faults.kill('West US');
    await counter.updateOne({ _id: 1 }, { $inc: { n: 1 } });
    expect(await regionOf(db)).toBe('East US');
    const direct = connect(server.apis.mongo, options).db('d');
    expect(await direct.command({ hello: 1 })).toMatchObject({ isWritablePrimary: true });
    await server.faults.start('West US');
    await expect.poll(() => regionOf(db), { timeout: 8000 }).toBe('West US');
    await server.faults.quiesce();
    expect(await counter.findOneAndDelete({})).toEqual({ _id: 1, n: 1 });
    expect(await stream.next()).toMatchObject({ documentKey: { _id: 1 } });
    await stream.close();
  });
});

describe('one write region', () => {
  const server = TestedServer.during({ flags: [...REGIONS, '--write', 'single'] });
  const connect = mongoClients();

  test('a tagged secondary refuses writes and shows a causal session its own', async () => {
    const client = connect(replicaSetUri(server.apis.mongo));
    const readPreference = new ReadPreference('secondary', [{ region: 'East US' }]);
    expect(await regionOf(client.db('d'), { readPreference })).toBe('East US');
    const collection = client.db('d').collection('causal');
    const session = client.startSession();
    for (let _id = 0; _id < 5; _id++) {
      await collection.insertOne({ _id }, { session });
      expect(await collection.findOne({ _id }, { session, readPreference })).toEqual({ _id });
    }
    const direct = connect(server.region(1).apis.mongo, { retryWrites: false });
    expect(await codeOf(direct.db('d').collection('causal').insertOne({}))).toBe(10107);
  });

  test('a driver writes and watches through a failover', async () => {
    const db = connect(replicaSetUri(server.apis.mongo)).db('d');
    const collection = db.collection('counter');
    await collection.insertOne({ _id: 1, n: 0 });
    const stream = collection.watch([{ $match: { operationType: 'delete' } }], { maxAwaitTimeMS: 50 });
    await stream.tryNext();
    let exit: Exit | undefined;
    void runCommand(['failover', 'East US', '--management', server.management]).then((result) => {
      exit = result;
    });
    let n = 0;
    for (; exit === undefined; n++) await collection.updateOne({ _id: 1 }, { $inc: { n: 1 } });
    expect(exit.code).toBe(0);
    expect(await collection.findOneAndDelete({})).toEqual({ _id: 1, n });
    expect(await regionOf(db)).toBe('East US');
    expect(await stream.next()).toMatchObject({ documentKey: { _id: 1 } });
    await stream.close();
  });
});
