import { describe, expect, test } from 'vitest';
import { mongoClients } from '../../harness/mongo.ts';
import { makeDataFolder, runCommand, ServerProcess } from '../../harness/server-process.ts';
import { TestedServer } from '../../harness/tested-server.ts';

const ACCOUNTS = [...Array(20).keys()];
const TRANSFERS = 160;

describe('transactions under --workers 2', { timeout: 180_000 }, () => {
  const server = TestedServer.during({ flags: ['--regions=A', '--workers=2'] });
  const mongo = mongoClients();

  /** The balances must be what the log entries add up to. Returns the number of entries. */
  async function audit(client) {
    const db = client.db('bank');
    const [accounts, log] = await client.withSession((session) =>
      session.withTransaction(async () => [
        await db
          .collection('accounts')
          .find({}, { session, sort: { _id: 1 } })
          .toArray(),
        await db.collection('log').find({}, { session }).toArray(),
      ]),
    );
    const count = (side, id) => log.filter((entry) => entry[side] === id).length;
    expect(accounts.map(({ n }) => n)).toEqual(ACCOUNTS.map((id) => count('to', id) - count('from', id)));
    return log.length;
  }

  test('transfers in a sharded collection commit, and a restore to any time shows each whole', async () => {
    const client = mongo(server.apis.mongo);
    const db = client.db('bank');
    const sharded = { customAction: 'CreateCollection', shardKey: '_id', offerThroughput: 40_000 };
    await db.command({ ...sharded, collection: 'accounts' });
    await db.createCollection('log');
    await db.collection('accounts').insertMany(ACCOUNTS.map((_id) => ({ _id, n: 0 })));
    const backup = await makeDataFolder();
    const backUp = async () =>
      expect(
        await runCommand(['backup', `--management=${server.management}`, `--to=${backup}`]),
      ).toMatchObject({ code: 0 });
    await backUp();

    const stream = db.watch();
    await stream.tryNext();
    let begun = 0;
    const transferMany = async (session) => {
      for (let id = begun++; id < TRANSFERS; id = begun++) {
        const [from, to] = [(id * 7) % 20, (id * 7 + 1 + (id % 19)) % 20];
        await session.withTransaction(async () => {
          await db.collection('accounts').updateOne({ _id: from }, { $inc: { n: -1 } }, { session });
          await db.collection('accounts').updateOne({ _id: to }, { $inc: { n: 1 } }, { session });
          await db.collection('log').insertOne({ _id: id, from, to }, { session });
        });
        if (id % 10 === 0) await audit(client);
      }
    };
    await Promise.all(Array.from({ length: 8 }, () => client.withSession(transferMany)));
    expect(await audit(client)).toBe(TRANSFERS);

    // Each of these moments lies between the parts of one commit, so the restored account has to finish it.
    const times = new Map();
    const tokens = [];
    for (let left = 3 * TRANSFERS; left > 0; left--) {
      const { _id, lsid, txnNumber, wallTime } = await stream.next();
      tokens.push(_id._data);
      const name = `${lsid.id} ${txnNumber}`;
      times.set(name, [...(times.get(name) ?? []), wallTime.getTime()]);
    }
    await stream.close();
    expect(tokens, 'the events of both shards are in the order of time').toEqual(tokens.toSorted());
    const apart = [...times.values()].filter((parts) => Math.min(...parts) < Math.max(...parts));
    const moments = [apart[0], apart.at(-1)].map((parts) => new Date(Math.min(...parts)));

    await backUp();
    for (const moment of moments) {
      const data = await makeDataFolder();
      const words = ['restore', `--from=${backup}`, `--data=${data}`, `--at=${moment.toISOString()}`];
      expect(await runCommand(words)).toMatchObject({ code: 0 });
      const restored = await ServerProcess.start({ data });
      const reader = mongo(restored.apis.mongo);
      expect(await audit(reader)).toBeGreaterThan(0);
      await reader.close();
      expect(await restored.stop()).toMatchObject({ code: 0 });
    }
  });
});
