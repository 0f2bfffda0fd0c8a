/** Transactions across collections through the official driver, in each way of running a server. */

import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import { processLayouts } from '../../harness/deployment.ts';
import { mongoClients } from '../../harness/mongo.ts';
import { TestedServer } from '../../harness/tested-server.ts';

const CALLERS = 8;
const TRANSFERS = 5;

describe.each(processLayouts('--workers=2', '--isolation=process'))('%s', { timeout: 120_000 }, (flag) => {
  const server = TestedServer.during({ flags: ['--regions=A,B', flag] });
  const mongo = mongoClients();

  // With two workers, one of the databases is in another process than the API.
  test.each(['first', 'second'])('concurrent transfers in the %s database all commit', async (name) => {
    const client = mongo(server.apis.mongo);
    const [checking, savings] = ['checking', 'savings'].map((one) => client.db(name).collection(one));
    for (const account of [checking, savings]) await account.insertOne({ _id: 1, balance: 500 });
    const transfer = async (session) => {
      const from = await checking.findOne({}, { session });
      const to = await savings.findOne({}, { session });
      expect(from.balance + to.balance).toBe(1_000);
      await checking.updateOne({ _id: 1 }, { $set: { balance: from.balance - 1 } }, { session });
      await savings.updateOne({ _id: 1 }, { $set: { balance: to.balance + 1 } }, { session });
    };
    const call = async (session) => {
      for (let count = 0; count < TRANSFERS; count++)
        await session.withTransaction(transfer, { writeConcern: { w: 'majority' } });
    };
    await Promise.all(Array.from({ length: CALLERS }, () => client.withSession(call)));
    expect(await checking.findOne()).toEqual({ _id: 1, balance: 500 - CALLERS * TRANSFERS });
    expect(await savings.findOne()).toEqual({ _id: 1, balance: 500 + CALLERS * TRANSFERS });
  });

  test.each(['first', 'second'])(
    'editors of different posts in the %s database commit at once',
    async (name) => {
      const client = mongo(server.apis.mongo);
      const posts = client.db(name).collection('posts');
      await posts.insertMany(Array.from({ length: CALLERS }, (_, _id) => ({ _id, tag: 'news' })));
      const sessions = Array.from({ length: CALLERS }, () => client.startSession());
      for (const [_id, session] of sessions.entries()) {
        session.startTransaction();
        await posts.updateOne({ _id }, { $set: { isSaved: true } }, { session });
        expect(await posts.countDocuments({ tag: 'news' }, { session })).toBe(CALLERS);
      }
      await Promise.all(sessions.map((session) => session.commitTransaction()));
      expect(await posts.countDocuments({ isSaved: true })).toBe(CALLERS);
    },
  );

  test.each(['first', 'second'])(
    'plain writes in the %s database wait for a slow transaction',
    async (name) => {
      const client = mongo(server.apis.mongo);
      const counters = client.db(name).collection('counters');
      await counters.insertOne({ _id: 1, n: 0 });
      const session = client.startSession();
      session.startTransaction();
      await counters.updateOne({ _id: 1 }, { $set: { n: 100 } }, { session });
      const waiting = Promise.all([
        counters.updateOne({ _id: 1 }, { $inc: { n: 1 } }),
        counters.updateMany({}, { $inc: { n: 1 } }),
        counters.findOneAndUpdate({ n: { $gte: 0 } }, { $inc: { n: 1 } }),
        counters.bulkWrite([{ updateOne: { filter: { _id: 1 }, update: { $inc: { n: 1 } } } }]),
      ]);
      await sleep(700);
      await session.commitTransaction();
      await waiting;
      expect(await counters.findOne()).toEqual({ _id: 1, n: 104 });
    },
  );

  test.each(['first', 'second'])(
    'inserts into the %s database wait for the keys of a transaction',
    async (name) => {
      const client = mongo(server.apis.mongo);
      const items = await client.db(name).createCollection('items');
      const session = client.startSession();
      session.startTransaction();
      await items.insertMany([{ _id: 1 }, { _id: 3 }, { _id: 5 }], { session });
      const waiting = Promise.all([
        items.insertMany([{ _id: 0 }, { _id: 1 }]),
        items.insertMany([{ _id: 2 }, { _id: 3 }], { ordered: false }),
        items.updateOne({ _id: 5 }, { $set: { n: 1 } }, { upsert: true }),
      ]);
      await sleep(700);
      await session.abortTransaction();
      await waiting;
      expect(await items.distinct('_id')).toEqual([0, 1, 2, 3, 5]);
    },
  );
});
