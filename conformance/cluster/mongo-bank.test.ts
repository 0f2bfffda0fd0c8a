/** The MongoDB driver moves money between accounts in three shards, while each node in turn is killed. */
import { setTimeout as sleep } from 'node:timers/promises';
import { MongoNetworkError } from 'mongodb';
import { expect, onTestFinished, test, vi } from 'vitest';
import { isSettled } from '../../src/cluster/index.ts';
import { balancedClient } from './mongo-balancer.ts';
import { RealCluster, until } from './real-cluster.ts';

/** About half of the transfers between these accounts span two shards. */
const ACCOUNTS = Array.from({ length: 12 }, (_, k) => k);
const OPENING_BALANCE = 100;
const TELLERS = 4;
const TRANSFERS_BETWEEN_KILLS = 30;
const PAUSE_MS = 20;
const eventually = (work) => vi.waitFor(work, { timeout: 120_000, interval: 500 });

/**
 * Each account lists the transfers that it took part in, so any snapshot can be checked alone. Returns the
 * ids of its transfers.
 */
function checkBooks(accounts, transfers): Set<number> {
  expect(accounts.map(({ k }) => k).sort((a, b) => a - b)).toEqual(ACCOUNTS);
  const ids = new Set<number>(accounts.flatMap(({ entries }) => entries));
  const shown = [...ids].sort((a, b) => a - b).map((id) => transfers[id]);
  for (const { k, balance, entries } of accounts) {
    const own = shown.filter(({ from, to }) => k === from || k === to);
    expect(
      entries.toSorted((a, b) => a - b),
      `the entries of account ${k}`,
    ).toEqual(own.map(({ id }) => id));
    const sum = own.reduce((total, { to, amount }) => total + (k === to ? amount : -amount), OPENING_BALANCE);
    expect(balance, `the balance of account ${k}`).toBe(sum);
  }
  return ids;
}

/** Repeats a commit until the server tells its outcome. */
async function isCommitted(session) {
  for (; ; await sleep(PAUSE_MS)) {
    try {
      await session.commitTransaction();
      process.stdout.write('a commit that the driver gave up had succeeded\n');
      return true;
    } catch (error) {
      if (error instanceof MongoNetworkError || error.hasErrorLabel('UnknownTransactionCommitResult'))
        continue;
      if (error.hasErrorLabel('TransientTransactionError')) return false;
      throw error;
    }
  }
}

/**
 * The driver neither labels nor retries the loss of a connection that it is still opening, or whose pool
 * another error has just cleared. A commit that fails in this way may have succeeded.
 */
async function runOnce(session, work) {
  for (; ; await sleep(PAUSE_MS)) {
    let finished: { result: unknown } | undefined;
    try {
      return await session.withTransaction(async () => {
        finished = undefined;
        finished = { result: await work(session) };
        return finished.result;
      });
    } catch (error) {
      if (!(error instanceof MongoNetworkError)) throw error;
      if (finished && (await isCommitted(session))) return finished.result;
    }
  }
}

test('every snapshot has whole transfers, and no acknowledged one is lost', {
  timeout: 900_000,
}, async () => {
  const cluster = new RealCluster(['A']);
  onTestFinished(({ task }) => cluster.close({ keepsFiles: task.result.state === 'fail' }));
  await cluster.start(['--nodes=3', '--shards=3']);
  const { local } = cluster;
  const manage = async (method, route, body?) => (await local.manage(method, route, body)).json();
  const settle = () =>
    eventually(async () => {
      const { nodes } = await manage('GET', '/cluster');
      expect([nodes.filter(({ isLive }) => isLive).length, isSettled(nodes)]).toEqual([3, true]);
    });
  await settle();
  const client = await balancedClient(local.nodes.all);
  const accounts = client.db('bank').collection('accounts');
  const create = { customAction: 'CreateCollection', collection: 'accounts', shardKey: 'k' };
  await client.db('bank').command({ ...create, offerThroughput: 18_000 });
  for (const k of ACCOUNTS) {
    const opening = { k, balance: OPENING_BALANCE, entries: [] };
    await eventually(() => accounts.replaceOne({ _id: k, k }, opening, { upsert: true }));
  }
  const shards = await manage('GET', '/shards');
  expect(shards.map(({ ranges }) => ranges['bank/accounts']?.length)).toEqual([1, 1, 1]);

  const transfers = [];
  const committed = () => transfers.filter(({ outcome }) => outcome === 'committed');
  const inTransaction = (work) => client.withSession((session) => runOnce(session, work));
  let [audits, isOver] = [0, false];
  async function transfer() {
    const id = transfers.length;
    const from = id % ACCOUNTS.length;
    const to = (from + 1 + (id % (ACCOUNTS.length - 1))) % ACCOUNTS.length;
    const one = { id, from, to, amount: 1 + (id % 7), outcome: 'unknown' };
    transfers.push(one);
    try {
      await inTransaction(async (session) => {
        for (const [k, change] of [
          [from, -one.amount],
          [to, one.amount],
        ]) {
          // The client computes the balance, so a lost update would show.
          const { balance, entries } = await accounts.findOne({ _id: k, k }, { session });
          const $set = { balance: balance + change, entries: [...entries, id] };
          await accounts.updateOne({ _id: k, k }, { $set }, { session });
        }
      });
      one.outcome = 'committed';
    } catch (error) {
      one.outcome = `${error.code ?? error.name}`;
    }
  }
  async function audit() {
    const before = committed();
    const snapshot = await inTransaction((session) => accounts.find({}, { session }).toArray());
    const shown = checkBooks(snapshot, transfers);
    expect(before.filter(({ id }) => !shown.has(id))).toEqual([]);
    audits++;
  }
  async function killEachNode() {
    const progress = () => {
      const [goal, audited] = [committed().length + TRANSFERS_BETWEEN_KILLS, audits];
      return until(() => isOver || (committed().length >= goal && audits > audited));
    };
    for (const node of local.nodes.all) {
      await progress();
      const restart = await cluster.kill([node]);
      await progress();
      await Promise.all(restart());
      await settle();
    }
  }
  const stop = () => {
    isOver = true;
  };
  const repeat = async (work) => {
    for (; !isOver; await sleep(PAUSE_MS)) await work();
  };
  const tellers = Array.from({ length: TELLERS }, () => repeat(transfer));
  await Promise.all([...tellers, repeat(audit).finally(stop), killEachNode().finally(stop)]);

  expect(transfers.filter(({ outcome }) => outcome !== 'committed')).toEqual([]);
  const final = checkBooks(await eventually(() => accounts.find().toArray()), transfers);
  expect([...final].sort((a, b) => a - b)).toEqual(committed().map(({ id }) => id));
  process.stdout.write(`${transfers.length} transfers and ${audits} audits\n`);
});
