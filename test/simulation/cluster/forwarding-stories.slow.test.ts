// Each region has two shards on several nodes, and a MongoDB session may live on any of them.
import { expect, test } from 'vitest';
import { connectTo, transactionOf } from './mongo-story.ts';
import { SimulatedCluster } from './simulated-cluster.ts';

const SESSIONS = Array.from({ length: 6 }, (_, id) => ({ lsid: { id } }));
const SELL = { update: 'stock', updates: [{ q: { _id: 1 }, u: { $inc: { sold: 1 } } }] };

function play(story) {
  const cluster = new SimulatedCluster(1, 'Session', { shards: 2 });
  const nodesOf = (region) => cluster.nodes.filter((name) => name.startsWith(region));
  return cluster.play(async () => {
    await cluster.until(() => cluster.isSettled());
    await cluster.sleep(5_000);
    const [a, c] = [await connectTo(cluster, 'A1'), await connectTo(cluster, 'C1')];
    for (const insert of ['orders', 'stock']) await a.run({ insert, documents: [{ _id: 1 }] });
    await cluster.sleep(2_000);
    await story({ cluster, nodesOf, a, c });
  });
}

test('sessions read in another region after theirs is lost, and never without their writes', () =>
  play(async ({ cluster, nodesOf, a, c }) => {
    const insert = async (session, w) =>
      (await a.run({ insert: 'orders', documents: [{}], writeConcern: { w }, ...session })).operationTime;
    const count = (session, afterClusterTime) =>
      c.run({ count: 'orders', readConcern: { afterClusterTime }, ...session });
    const times = [];
    for (const session of SESSIONS) times.push(await insert(session, 3));
    await cluster.sleep(100);
    cluster.cut(nodesOf('A'), [...nodesOf('B'), ...nodesOf('C')]);
    const lost = await insert(SESSIONS[0], 1);
    for (const [at, session] of SESSIONS.entries())
      expect(await count(session, times[at])).toMatchObject({ n: 1 + SESSIONS.length });
    await expect(count(SESSIONS[0], lost)).rejects.toMatchObject({ codeName: 'HostUnreachable' });
  }));

test('the second attempt of a transaction runs in the home, also around a broken link', () =>
  play(async ({ cluster, nodesOf, c }) => {
    const home = { database: 'mongo', container: 'stock', region: 'B' };
    expect((await cluster.manage('A1', 'POST', '/homes', home)).status).toBe(200);
    cluster.cut(nodesOf('B'), nodesOf('C'));
    await cluster.sleep(15_000);
    const attempt = async (session, txnNumber) => {
      const statement = transactionOf(c.run, session, txnNumber);
      await statement({ insert: 'orders', documents: [{}] });
      await statement(SELL);
      await statement({ commitTransaction: 1 });
    };
    for (const session of SESSIONS) {
      await expect(attempt(session, 1)).rejects.toMatchObject({ errorLabels: ['TransientTransactionError'] });
      await attempt(session, 2);
    }
    expect(await c.find('stock')).toEqual([{ _id: 1, sold: SESSIONS.length }]);
    expect(await c.find('orders')).toHaveLength(1 + SESSIONS.length);
  }));
