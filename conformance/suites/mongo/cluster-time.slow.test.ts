/** One clock for replies, events and resume tokens. The expected values are answers of MongoDB 7.0. */
import { Timestamp } from 'mongodb';
import { describe, expect, test } from 'vitest';
import { mongoClients } from '../../harness/mongo.ts';
import { TestedServer } from '../../harness/tested-server.ts';

const timeOf = ({ clusterTime }) => clusterTime.toBigInt();

async function take(stream, count: number) {
  const events = [];
  while (events.length < count) events.push(await stream.next());
  return events;
}

describe('two shards', () => {
  const server = TestedServer.during({ flags: ['--regions', 'West US,East US', '--workers', '2'] });
  const connect = mongoClients();

  test('events have the times of their writes, in order, and tokens and times resume exactly', async () => {
    const client = connect(server.apis.mongo);
    const collections = ['one', 'two', 'three'].flatMap((db) =>
      ['a', 'b'].map((name) => client.db(db).collection(name)),
    );
    for (const one of collections) await one.insertOne({ _id: 'first' });
    const stream = client.watch([], { maxAwaitTimeMS: 20 });
    await stream.tryNext();
    const session = client.startSession();
    const times = [];
    for (let _id = 0; _id < 12; _id++) {
      await collections[_id % 6].insertOne({ _id }, { session });
      times.push(session.operationTime.toBigInt());
    }
    await collections[0].insertMany([{ _id: 12 }, { _id: 13 }, { _id: 14 }], { session });
    const ofMany = session.operationTime.toBigInt();
    await session.withTransaction(async () => {
      for (const at of [1, 0]) await collections[at].insertOne({ _id: 16 - at }, { session });
    });
    const ofCommit = session.operationTime.toBigInt();
    const events = await take(stream, 17);
    const idsOf = (some) => some.map(({ documentKey }) => documentKey._id);
    expect(idsOf(events)).toEqual([...Array(17).keys()]);
    expect(events.toSpliced(12, 2).map(timeOf)).toEqual([...times, ofMany, ofCommit, ofCommit]);
    expect(new Set(events.map(timeOf)).size).toBe(16);
    const tokens = events.map(({ _id }) => _id._data);
    expect(tokens.toSorted()).toEqual(tokens);
    expect(tokens.map((data) => BigInt(`0x${data.slice(2, 18)}`))).toEqual(events.map(timeOf));

    const startAtOperationTime = new Timestamp(timeOf(events[12]) + 1n);
    for (const [watched, options, ids] of [
      [client, { startAtOperationTime }, [13, 14, 15, 16]],
      [client, { resumeAfter: events[9]._id }, [10, 11, 12]],
      [collections[1], { resumeAfter: events[2]._id }, [7, 15]],
    ]) {
      const resumed = watched.watch([], options);
      expect(idsOf(await take(resumed, ids.length))).toEqual(ids);
      await resumed.close();
    }
    await stream.close();
  });

  test('dropDatabase ends a stream on the database', async () => {
    const db = connect(server.apis.mongo).db('dropped');
    await db.collection('a').insertOne({});
    const stream = db.watch([], { maxAwaitTimeMS: 20 });
    await stream.tryNext();
    await db.dropDatabase();
    const types = (await take(stream, 3)).map(({ operationType }) => operationType);
    expect(types).toEqual(['drop', 'dropDatabase', 'invalidate']);
    await stream.close();
  });
});
