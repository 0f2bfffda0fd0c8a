import { afterEach, describe, expect, test, vi } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';

let deployment: Awaited<ReturnType<typeof openApiDeployment>>;
afterEach(async () => {
  await deployment.regions.close();
  expect(deployment.regions.failures).toEqual([]);
});

async function open(options = {}) {
  deployment = await openApiDeployment('mongo', {
    merge: true,
    regions: ['A', 'B'],
    multipleWriteRegions: false,
    ...options,
  });
  return connect('A');
}

async function connect(name) {
  const { regions, endpoint } = deployment;
  const client = await regions.until(connectMongo(endpoint(name)));
  const run = async (command) => {
    const { $clusterTime, operationTime, ...reply } = await regions.until(client.run(command));
    return reply;
  };
  return { client, run, all: () => regions.until(client.find('c', { sort: { _id: 1 } })) };
}

async function restart(afterMs, losesStore = false) {
  const { regions, crash } = deployment;
  await regions.run(afterMs);
  crash('A');
  if (losesStore) regions.loseStore('A');
  await regions.start('A');
  return connect('A');
}

const EVENTS = {
  'a crash before the flush': () => restart(0),
  'a crash after the flush': () => restart(5_000),
  'a lost store': () => restart(5_000, true),
  'a planned failover': async () => {
    await deployment.regions.until(deployment.regions.changes.failOver('B'));
    return connect('B');
  },
};

const INC = { $inc: { n: 1 } };
const TAKE = { $set: { state: 'taken' } };
const documents = (...ids) => ids.map((_id) => ({ _id, k: _id >> 1, state: 'new' }));
const update = (...updates) => ({ update: 'c', updates });
const COMMANDS = [
  { insert: 'c', documents: documents(1) },
  { insert: 'c', documents: documents(2, 3, 4, 5, 6) },
  { insert: 'c', documents: documents(7, 8, 9), ordered: false },
  { insert: 'c', documents: [{ k: 99 }] },
  update({ q: { _id: 1, k: 0 }, u: INC }),
  update({ q: { _id: 1 }, u: INC }, { q: { _id: -1 }, u: INC }, { q: { _id: 1 }, u: { $push: { l: 1 } } }),
  update({ q: { state: 'new' }, u: TAKE }),
  update({ q: { _id: 9, state: 'new' }, u: { k: 4, replaced: true } }),
  update({ q: { k: 50, state: 'none' }, u: TAKE, upsert: true }),
  update({ q: { _id: 51, k: 51 }, u: INC, upsert: true }),
  { findAndModify: 'c', query: { state: 'new' }, update: TAKE, fields: { state: 1 } },
  { findAndModify: 'c', query: { _id: 1, k: 0 }, update: INC, new: true },
  { findAndModify: 'c', query: { k: 52 }, update: INC, upsert: true, new: true },
  { findAndModify: 'c', query: { replaced: true }, remove: true },
  { delete: 'c', deletes: [{ q: { state: 'new' }, limit: 1 }] },
  { delete: 'c', deletes: [{ q: { k: 99 }, limit: 1 }], writeConcern: { w: 2 } },
  update(...[60, 61, 60, 62].map((_id) => ({ q: { _id, k: _id }, u: INC, upsert: true }))),
  { delete: 'c', deletes: [59, 61, 62].map((_id) => ({ q: { _id, k: _id }, limit: 1 })), ordered: false },
].map((command, id) => ({ ...command, lsid: { id }, txnNumber: 5 }));

describe.each(['unsharded', 'sharded'])('in a collection that is %s', (kind) => {
  test.each(Object.keys(EVENTS))('every retry after %s gets its first reply', async (event) => {
    const first = await open();
    if (kind === 'sharded')
      await first.run({
        customAction: 'CreateCollection',
        collection: 'c',
        shardKey: 'k',
        offerThroughput: 30_000,
      });
    const replies = [];
    for (const command of COMMANDS) replies.push(await first.run(command));
    const session = { lsid: { id: 'transaction' }, txnNumber: 1, autocommit: false };
    await first.run({ ...update({ q: { _id: 51 }, u: INC }), ...session, startTransaction: true });
    await first.run({ commitTransaction: 1, ...session });
    const before = await first.all();

    const second = await EVENTS[event]();
    await expect(second.run({ ...COMMANDS[4], txnNumber: 4 })).rejects.toMatchObject({ code: 225 });
    for (const [at, command] of COMMANDS.entries()) expect(await second.run(command)).toEqual(replies[at]);
    expect(await second.run({ commitTransaction: 1, ...session })).toEqual({ ok: 1 });
    expect(await second.all()).toEqual(before);
    expect((await second.run({ ...COMMANDS[11], txnNumber: 6 })).value.n).toBe(4);
  });
});

test('a bulk write that a planned failover interrupts is finished by its retry', async () => {
  const { client, run } = await open();
  await run(COMMANDS[0]);
  // Without an equality, each statement has a commit of its own.
  const statement = { q: { k: { $gte: 0, $lte: 0 } }, u: INC };
  const bulk = { ...update(...Array(400).fill(statement)), lsid: { id: 1 }, txnNumber: 1 };
  const attempt = client.run(bulk).catch((error) => error);
  await deployment.regions.run(20);
  const second = await EVENTS['a planned failover']();
  expect(await deployment.regions.until(attempt)).toMatchObject({ errorLabels: ['RetryableWriteError'] });
  expect((await second.all())[0].n).toBeGreaterThan(0);
  expect(await second.run(bulk)).toMatchObject({ n: 400, nModified: 400 });
  expect(await second.all()).toMatchObject([{ n: 400 }]);
});

test('a crash leaves a prefix of an ordered insert, and its retry inserts the rest', async () => {
  const { client, run } = await open();
  await run({ create: 'c' });
  const ids = Array.from({ length: 1500 }, (_, _id) => ({ _id }));
  const bulk = { insert: 'c', documents: ids, lsid: { id: 1 }, txnNumber: 1 };
  client.run(bulk).catch(() => undefined);
  const transact = vi.spyOn(deployment.endpoint('A').engine.items, 'transact');
  while (transact.mock.calls.length < 20) await deployment.regions.run(1);
  const second = await restart(0);
  const kept = await second.all();
  expect([kept.length > 0, kept.length < ids.length]).toEqual([true, true]);
  expect(kept).toEqual(ids.slice(0, kept.length));
  expect(await second.run(bulk)).toEqual({ n: ids.length, ok: 1 });
  expect(await second.all()).toEqual(ids);
});

test('a write that a forced failover at Strong cancelled is executed by its retry', async () => {
  const consistency = { level: 'Strong', stalenessOperations: 100_000, stalenessSeconds: 300 };
  const { client, run } = await open({ consistency });
  const { regions } = deployment;
  await run(COMMANDS[0]);
  regions.isolate('A');
  client.run(COMMANDS[4]).catch(() => undefined);
  await regions.run(100);
  await regions.until(regions.changes.takeOffline('A'));
  regions.heal();
  await regions.until(regions.changes.bringOnline('A'));
  await regions.run(5_000);
  await regions.until(regions.changes.failOver('A'));
  const second = await restart(0);
  expect((await second.all())[0].n).toBeUndefined();
  await second.run(COMMANDS[4]);
  expect(await second.all()).toMatchObject([{ n: 1 }]);
});

describe('the commit of a transaction that the region does not hold', () => {
  const session = { lsid: { id: 1 }, txnNumber: 1, autocommit: false };
  const write = { ...COMMANDS[0], ...session, startTransaction: true };
  const commit = { commitTransaction: 1, ...session };
  const repeatedCommit = { ...commit, writeConcern: { w: 'majority' } };
  const aborted = { code: 251, errorLabels: ['TransientTransactionError'] };

  test.each(Object.keys(EVENTS))('lets the driver run the transaction again after %s', async (event) => {
    await (await open()).run(write);
    const { run } = await EVENTS[event]();
    for (const one of [commit, repeatedCommit]) await expect(run(one)).rejects.toMatchObject(aborted);
  });

  test.each([[['A']], [['A', 'B']]])(
    'is aborted if it is repeated, with the write regions %j',
    async (regions) => {
      await (await open({ regions, multipleWriteRegions: true })).run(write);
      const { run } = await restart(0);
      await expect(run(commit)).rejects.toMatchObject(aborted);
      await expect(run(repeatedCommit)).rejects.toMatchObject(aborted);
    },
  );

  test('is aborted for good: the region that holds the transaction cannot commit it later', async () => {
    const { run, all } = await open({ multipleWriteRegions: true });
    await run(write);
    await expect((await connect('B')).run(repeatedCommit)).rejects.toMatchObject(aborted);
    await expect(run(commit)).rejects.toMatchObject({ errorLabels: ['TransientTransactionError'] });
    expect(await all()).toEqual([]);
  });

  test('succeeds if a write region has it that is restarting, and has not replicated it', async () => {
    const { run } = await open({ multipleWriteRegions: true });
    const { regions, crash } = deployment;
    const other = await connect('B');
    await run(write);
    regions.isolate('A');
    await run(commit);
    crash('A');
    const reply = other.client.run(repeatedCommit);
    await regions.run(2_000);
    await regions.start('A');
    regions.heal();
    expect(await regions.until(reply)).toMatchObject({ ok: 1 });
    expect(await other.all()).toHaveLength(1);
  });

  test('has an unknown outcome only while another write region cannot be reached', async () => {
    await (await open({ multipleWriteRegions: true })).run(write);
    const { run } = await connect('B');
    deployment.regions.isolate('A');
    await expect(run(repeatedCommit)).rejects.toMatchObject({ code: 217 });
    deployment.regions.heal();
    await expect(run(repeatedCommit)).rejects.toMatchObject(aborted);
  });

  test('has an unknown outcome after a forced failover', async () => {
    const { run } = await open();
    await run(write);
    deployment.regions.isolate('A');
    await run(commit);
    await deployment.regions.until(deployment.regions.changes.takeOffline('A'));
    await expect((await connect('B')).run(repeatedCommit)).rejects.toMatchObject({ code: 217 });
  });

  test('never makes the driver run a committed transaction again', async () => {
    const { run } = await open();
    await run(write);
    await run(commit);
    await EVENTS['a planned failover']();
    const formerWriter = await restart(0);
    await expect(formerWriter.run(repeatedCommit)).rejects.toMatchObject({
      errorLabels: ['RetryableWriteError'],
    });
  });
});

describe('with several write regions and a slow link', () => {
  async function openSlow(options) {
    const first = await open({ multipleWriteRegions: true, ...options });
    await first.run({ create: 'c' });
    await deployment.regions.run(1_000);
    deployment.regions.network.setAllLinks({ delayMs: 400, jitterMs: 0, loss: 0, duplicate: 0, reorder: 0 });
    return first;
  }

  test('a retry in another region gets its first reply', async () => {
    const { run } = await openSlow();
    const second = await connect('B');
    for (const command of COMMANDS) {
      const reply = await run(command);
      expect(await second.run(command)).toEqual(reply);
    }
    await deployment.regions.run(10_000);
    expect((await second.all())[0]).toMatchObject({ _id: 1, n: 3, l: [1] });
  });

  test('a retry counts once in a region that is first again, and has had no write meanwhile', async () => {
    const { run, all } = await openSlow();
    const { regions } = deployment;
    const order = (...names) =>
      regions.until(regions.directory.execute({ kind: 'changePriorities', regions: names }));
    const increment = (txnNumber) => ({
      ...update({ q: { _id: 1 }, u: INC, upsert: true }),
      lsid: { id: 's' },
      txnNumber,
    });
    await run(increment(1));
    await regions.run(2_000);
    await order('B', 'A');
    const reply = await (await connect('B')).run(increment(2));
    await order('A', 'B');
    expect(await run(increment(2))).toEqual(reply);
    await regions.run(10_000);
    expect(await all()).toEqual([{ _id: 1, n: 2 }]);
  });

  test('a retry does not wait for a region that has fallen silent, and counts once', async () => {
    const { run } = await openSlow();
    const { regions } = deployment;
    const second = await connect('B');
    const increment = (id) => ({
      ...update({ q: { _id: 1 }, u: INC, upsert: true }),
      lsid: { id },
      txnNumber: 2,
    });
    await second.run(increment('opens the channel to A'));
    await regions.run(2_000);
    regions.isolate('A');
    await run(increment('moves'));
    await regions.run(2_500);
    const startMs = deployment.endpoint('B').nowMs();
    await second.run(increment('moves'));
    expect(deployment.endpoint('B').nowMs() - startMs).toBeLessThan(2_000);
    regions.heal();
    await regions.run(20_000);
    expect(await second.all()).toEqual([{ _id: 1, n: 2 }]);
  });

  test('a retry does not wait for a region that has lost its logs, and counts once', async () => {
    let isLapsed = false;
    const { run } = await openSlow({ context: { isRegionLapsed: (region) => isLapsed && region === 'A' } });
    const { regions } = deployment;
    const second = await connect('B');
    const increment = { ...update({ q: { _id: 1 }, u: INC, upsert: true }), lsid: { id: 's' }, txnNumber: 2 };
    regions.isolate('A');
    await run(increment);
    isLapsed = true;
    const startMs = deployment.endpoint('B').nowMs();
    await second.run(increment);
    expect(deployment.endpoint('B').nowMs() - startMs).toBeLessThan(400);
    isLapsed = false;
    regions.heal();
    await regions.run(20_000);
    expect(await second.all()).toEqual([{ _id: 1, n: 1 }]);
  });

  test('first attempts ask no other region, except once for a session that has been elsewhere', async () => {
    const { run } = await openSlow();
    const waits = async (id, txnNumber) => {
      const startMs = deployment.endpoint('A').nowMs();
      await run({ ...COMMANDS[9], lsid: { id }, txnNumber });
      return deployment.endpoint('A').nowMs() - startMs > 400;
    };
    expect([await waits('new', 1), await waits('new', 2)]).toEqual([false, false]);
    expect([await waits('moved', 7), await waits('moved', 8)]).toEqual([true, false]);
    await deployment.regions.run(60_000);
    expect(await waits('late', 7)).toBe(false);
  });
});

test('a refusal just after a planned failover makes the driver replace its connection', async () => {
  const { run } = await open();
  await EVENTS['a planned failover']();
  await expect(run(COMMANDS[0])).rejects.toMatchObject({ code: 91, errorLabels: ['RetryableWriteError'] });
  await expect((await connect('A')).run(COMMANDS[0])).rejects.toMatchObject({ code: 10107 });
});

describe.each([
  ['A', 'B', true],
  ['B', 'A', true],
  ['A', 'B', false],
])(
  'a write that only %s has when it is lost, retried in %s (several write regions: %s)',
  (lost, other, isMulti) => {
    const change = (u, txnNumber, id = 's') => ({
      ...update({ q: { _id: 1 }, u, upsert: true }),
      lsid: { id },
      txnNumber,
    });

    /** Runs `earlier` everywhere, `repeated` in both regions, and `later` in the second. */
    async function play({ earlier = [], repeated, later = [] }) {
      await (await open({ multipleWriteRegions: isMulti })).run({ create: 'c' });
      const { regions, crash } = deployment;
      const first = await connect(lost);
      await regions.run(1_000);
      for (const command of earlier) await first.run(command);
      await regions.run(1_000);
      regions.isolate(lost);
      for (const command of repeated) await first.run(command);
      crash(lost);
      if (!isMulti) await regions.until(regions.changes.takeOffline(lost));
      const second = await connect(other);
      for (const command of [...repeated, ...later]) await second.run(command);
      await regions.run(5_000);
      crash(other);
      await regions.start(other);
      regions.heal();
      await regions.start(lost);
      if (!isMulti) await regions.until(regions.changes.bringOnline(lost));
      await regions.run(10_000);
      const read = { find: 'c', $readPreference: { mode: 'nearest' } };
      const documentsIn = async (name) => (await (await connect(name)).run(read)).cursor.firstBatch;
      const [here, there] = [await documentsIn(lost), await documentsIn(other)];
      expect(here).toEqual(there);
      return here;
    }

    test('counts once when the region returns', async () => {
      const u = { $inc: { n: 1, 'in.half': 0.5 }, $push: { l: 1 } };
      const repeated = [change(u, 2), change(u, 1, 'new')];
      const story = { earlier: [change(u, 1)], repeated, later: [change(u, 3), change(u, 4)] };
      expect(await play(story)).toEqual([{ _id: 1, n: 5, in: { half: 2.5 }, l: [1, 1, 1, 1, 1] }]);
    });

    test('counts once in a block of statements', async () => {
      const ids = [1, 2, 3, 4, 5];
      const block = (txnNumber, some = ids) => ({
        ...change(INC, txnNumber),
        updates: some.map((_id) => ({ q: { _id }, u: INC, upsert: true })),
      });
      const story = { earlier: [block(1, [1, 2])], repeated: [block(2)], later: [block(3)] };
      const found = (await play(story)).toSorted((a, b) => a._id - b._id);
      expect(found).toEqual(ids.map((_id) => ({ _id, n: _id <= 2 ? 3 : 2 })));
    });

    test('counts once if it inserted the document', async () => {
      expect(await play({ repeated: [change(INC, 1)], later: [change(INC, 2)] })).toEqual([{ _id: 1, n: 2 }]);
    });

    test('takes nothing from a counter that was set since', async () => {
      const later = [change({ $set: { n: 7 } }, 3)];
      expect(await play({ earlier: [change(INC, 1)], repeated: [change(INC, 2)], later })).toEqual([
        { _id: 1, n: 7 },
      ]);
    });
  },
);
