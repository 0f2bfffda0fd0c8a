/** Transactions across collections through the official driver, in each way of running a server. */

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
});
