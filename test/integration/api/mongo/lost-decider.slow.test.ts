/** What MongoDB clients see while the decider, A, is lost or cut off, on the simulated clock. */
import { describe, expect, onTestFinished, test } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';

const update = (q, u, more = {}) => ({ update: 'c', updates: [{ q, u }], ...more });
const SALE = update({ _id: 1, n: { $gt: 0 } }, { $inc: { n: -1 } });
const within = (txnNumber) => ({ lsid: { id: 's' }, txnNumber, autocommit: false });
const commitOf = (txnNumber, more = {}) => ({
  commitTransaction: 1,
  ...within(txnNumber),
  ...more,
  $db: 'admin',
});
/** As drivers repeat a commit. */
const REPEATED = commitOf(1, { writeConcern: { w: 'majority', wtimeout: 10_000 } });
const TRANSIENT = { errorLabels: ['TransientTransactionError'] };

async function open(options = {}) {
  const { regions, endpoint, crash } = await openApiDeployment('mongo', options);
  onTestFinished(async () => {
    await regions.close();
    expect(regions.failures).toEqual([]);
  });
  const send = async (name, command) => (await connectMongo(endpoint(name))).run(command);
  const run = (name, command) => regions.until(send(name, command));
  await run('A', { insert: 'c', documents: [{ _id: 1, n: 5 }] });
  regions.watchDeciders();
  await regions.run(3_000);
  const find = async (name, more = {}) => (await run(name, { find: 'c', ...more })).cursor.firstBatch;
  /** Repeats the commit while a driver would. */
  const outcomeIn = async (name) => {
    for (const endMs = regions.runtime.elapsedMs + 30_000; regions.runtime.elapsedMs < endMs;) {
      const error = await run(name, REPEATED).then(
        () => undefined,
        (one) => one,
      );
      if (!error?.errorLabels?.includes('RetryableWriteError')) return error?.codeName ?? 'ok';
      await regions.run(100);
    }
    return 'unknown';
  };
  const settled = async () => {
    regions.heal();
    await regions.start('A');
    await regions.run(30_000);
    expect(await find('A')).toEqual(await find('B'));
    return find('B');
  };
  return { regions, crash, send, run, find, outcomeIn, settled };
}

describe('a repeated commit', () => {
  const cases = ['killed', 'cut off'].flatMap((fault) => [
    [fault, 'A', 'B'],
    [fault, 'A', 'C'],
    [fault, 'C', 'C'],
  ]);

  test.each(cases)(
    'is refused if the decider is %s with it, first sent to %s and then to %s',
    async (fault, first, next) => {
      const { regions, crash, send, run, outcomeIn, settled } = await open();
      await run(first, { ...SALE, ...within(1), startTransaction: true });
      void send(first, commitOf(1)).catch(() => undefined);
      await regions.run(first === 'A' ? 0 : 25);
      regions.isolate('A');
      await regions.run(300);
      if (fault === 'killed') crash('A');
      const startMs = regions.runtime.elapsedMs;
      expect(await outcomeIn(next)).toBe('NoSuchTransaction');
      expect(regions.runtime.elapsedMs - startMs).toBeLessThan(9_000);
      expect(await settled()).toEqual([{ _id: 1, n: 5 }]);
    },
  );

  test.each([
    ['A', 'C'],
    ['C', 'C'],
  ])('succeeds after a majority has it, first sent to %s and then to %s', async (first, next) => {
    const { crash, run, outcomeIn, settled } = await open();
    await run(first, { ...SALE, ...within(1), startTransaction: true });
    await run(first, commitOf(1));
    crash('A');
    expect(await outcomeIn(next)).toBe('ok');
    expect(await settled()).toEqual([{ _id: 1, n: 4 }]);
  });

  test('is never refused after a commit with w: 1 that then merges', async () => {
    const { regions, run, outcomeIn, settled } = await open();
    await run('A', { ...SALE, ...within(1), startTransaction: true });
    regions.isolate('A');
    await expect(run('A', commitOf(1, { writeConcern: { w: 1 } }))).rejects.toBeInstanceOf(Error);
    expect(await outcomeIn('B')).toBe('NoSuchTransaction');
    expect(await settled()).toEqual([{ _id: 1, n: 5 }]);
  });

  test.each([
    ['two regions', { regions: ['A', 'B'] }],
    ['a collection that merges', { merge: true }],
  ])('has an unknown outcome with %s', async (_, options) => {
    const { regions, run, outcomeIn, settled } = await open(options);
    await run('A', { ...SALE, ...within(1), startTransaction: true });
    regions.isolate('A');
    await run('A', commitOf(1));
    expect(await outcomeIn('B')).toBe('IncompleteTransactionHistory');
    expect(await settled()).toEqual([{ _id: 1, n: 4 }]);
  });
});

describe('behind a cut', () => {
  test.each(['A', 'C'])('transactions in %s read, and decide no write', async (name) => {
    const { regions, run, find, settled } = await open();
    regions.isolate(name);
    await regions.run(8_000);
    expect(await find(name, { ...within(1), startTransaction: true })).toEqual([{ _id: 1, n: 5 }]);
    await run(name, commitOf(1, { writeConcern: { w: 'majority' } }));
    const startMs = regions.runtime.elapsedMs;
    await find(name, { ...within(2), startTransaction: true });
    expect(regions.runtime.elapsedMs - startMs).toBeLessThan(100);
    await expect(run(name, { ...SALE, ...within(2) })).rejects.toMatchObject(TRANSIENT);
    await expect(find(name, { ...within(3), startTransaction: true })).rejects.toMatchObject(TRANSIENT);
    expect(await settled()).toEqual([{ _id: 1, n: 5 }]);
    await find(name, { ...within(4), startTransaction: true });
    await run(name, { ...SALE, ...within(4) });
    await run(name, commitOf(4));
  });

  test('a transaction that has only read in the decider runs again', async () => {
    const { regions, run, find } = await open();
    await find('C', { ...within(1), startTransaction: true });
    regions.isolate('C');
    await expect(run('C', commitOf(1))).rejects.toMatchObject(TRANSIENT);
    await find('C', { ...within(2), startTransaction: true });
    await run('C', commitOf(2));
  });
});

describe('a wtimeout that expires', () => {
  const TIMED_OUT = { ok: 1, writeConcernError: { code: 64, errInfo: { wtimeout: true } } };
  const concern = (wtimeout) => ({ writeConcern: { w: 'majority', wtimeout } });
  const [{ updates }] = [SALE];

  test.each([
    ['an update', SALE, 500, { nModified: 1 }],
    ['an update', SALE, 5_000, { nModified: 1 }],
    ['three updates', { ...SALE, updates: [...updates, ...updates, ...updates] }, 500, { nModified: 3 }],
    ['no match', update({ state: 'new' }, { $set: { state: 'taken' } }), 500, { n: 0 }],
    ['findAndModify', { findAndModify: 'c', query: { _id: 1 }, remove: true }, 500, { value: { n: 5 } }],
  ])('gives the result of %s with a write concern error', async (_, command, wtimeout, result) => {
    const { regions, run, settled } = await open();
    regions.isolate('A');
    const startMs = regions.runtime.elapsedMs;
    expect(await run('A', { ...command, ...concern(wtimeout) })).toMatchObject({ ...TIMED_OUT, ...result });
    expect(Math.round((regions.runtime.elapsedMs - startMs) / wtimeout)).toBe(1);
    await regions.run(8_000);
    expect(await settled()).toEqual([{ _id: 1, n: 5 }]);
  });

  test('does not let a retry report the cancelled write as done', async () => {
    const { regions, run, settled } = await open();
    const retryable = { ...SALE, lsid: { id: 's' }, txnNumber: 1, ...concern(500) };
    regions.isolate('A');
    expect(await run('A', retryable)).toMatchObject(TIMED_OUT);
    await regions.run(8_000);
    await settled();
    expect(await run('A', retryable)).not.toHaveProperty('writeConcernError');
    expect(await settled()).toEqual([{ _id: 1, n: 4 }]);
  });

  test.each([
    [0, 'ok', 4],
    [8_000, 'NoSuchTransaction', 5],
  ])('leaves a commit to its repeat, which after a cut of %i ms gets %s', async (cutMs, outcome, n) => {
    const { regions, run, outcomeIn, settled } = await open();
    await run('A', { ...SALE, ...within(1), startTransaction: true });
    regions.isolate('A');
    expect(await run('A', commitOf(1, concern(500)))).toMatchObject(TIMED_OUT);
    await regions.run(cutMs);
    expect(await settled()).toEqual([{ _id: 1, n }]);
    expect(await outcomeIn('A')).toBe(outcome);
  });
});

describe('a change stream in each region', () => {
  async function watched(options = {}) {
    const world = await open(options);
    const { regions, run } = world;
    await run('A', { createIndexes: 'c', indexes: [{ key: { mail: 1 }, name: 'mail', unique: true }] });
    const ids = {};
    const watch = async () => {
      for (const name of regions.names)
        ids[name] = (
          await run(name, { aggregate: 'c', pipeline: [{ $changeStream: {} }], cursor: {} })
        ).cursor.id;
    };
    const events = { A: [], B: [], C: [] };
    const follow = async (seconds) => {
      for (let second = 0; second < seconds; second++) {
        await regions.run(1_000);
        for (const name of regions.names) {
          const { cursor } = await run(name, { getMore: ids[name], collection: 'c', maxTimeMS: 1 });
          events[name].push(...cursor.nextBatch.map((one) => `${one.operationType} ${one.documentKey._id}`));
        }
      }
    };
    return { ...world, watch, events, follow };
  }

  test.each(['the decider', 'a home'])('reports once what a takeover from %s has restored', async (kind) => {
    const { regions, send, watch, events, follow } = await watched();
    if (kind === 'a home')
      await regions.until(regions.changes.setHome(regions.directory.findContainer('mongo', 'c').rid, 'A'));
    await watch();
    regions.isolate('A');
    const signUp = { insert: 'c', documents: [{ _id: 2, mail: 'x' }] };
    for (const command of [SALE, signUp]) void send('A', command).catch(() => undefined);
    await follow(10);
    regions.heal();
    await follow(40);
    expect(events.A.toSorted()).toEqual(['delete 2', 'insert 2', 'replace 1', 'update 1']);
    for (const name of 'BC') expect(events[name].toSorted()).toEqual(['delete 2', 'replace 1']);
  });

  test.each(['A', 'B', 'C'])('reports once that a unique value is lost in %s', async (loser) => {
    const { regions, run, watch, events, follow, find } = await watched({ merge: true });
    await watch();
    regions.isolate(loser);
    for (const name of [loser === 'A' ? 'B' : 'A', loser]) {
      await run(name, { insert: 'c', documents: [{ _id: name, mail: 'x' }] });
      await follow(1);
    }
    regions.heal();
    await follow(30);
    const kept = (await find('A')).at(-1)._id;
    for (const name of regions.names) {
      const [first, second, ...rest] = events[name];
      const lost = [first, second].find((one) => one !== `insert ${kept}`).replace('insert', 'delete');
      expect(rest).toEqual([lost]);
    }
  });
});

test("currentOp and killOp in the client's region reach a write that waits in the decider", async () => {
  const { regions, send, run, find } = await open();
  const listedIn = async (name) => (await run(name, { currentOp: 1, op: 'update', $db: 'admin' })).inprog;
  await run('A', { ...SALE, ...within(1), startTransaction: true });
  const outcome = send('C', SALE).catch((error) => error);
  await regions.run(200);
  const [{ opid }] = await listedIn('C');
  expect(await listedIn('A')).toMatchObject([{ opid }]);
  await run('C', { killOp: 1, op: opid, $db: 'admin' });
  expect(await regions.until(outcome)).toMatchObject({ codeName: 'Interrupted' });
  await run('A', commitOf(1));
  expect([await listedIn('C'), await find('A')]).toEqual([[], [{ _id: 1, n: 4 }]]);
});
