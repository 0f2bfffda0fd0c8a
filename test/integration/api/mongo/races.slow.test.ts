import { afterEach, describe, expect, test, vi } from 'vitest';
import { DatabaseError } from '../../../../src/errors/index.ts';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { applyEvent } from '../../../kit/change-events.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';

let deployment: Awaited<ReturnType<typeof openApiDeployment>>;
let regions: typeof deployment.regions;
afterEach(async () => {
  await regions.close();
  expect(regions.failures).toEqual([]);
});

const INC = { $inc: { n: 1 } };
const insert = (...documents) => ({ insert: 'c', documents });
const update = (q, u) => ({ update: 'c', updates: [{ q, u }] });
const upsert = (q, u) => ({ update: 'c', updates: [{ q, u, upsert: true }] });
const remove = (q) => ({ delete: 'c', deletes: [{ q, limit: 1 }] });
const set = (_id, $set) => update({ _id }, { $set });
const unique = (key, more = {}) => ({
  createIndexes: 'c',
  indexes: [{ key, name: Object.keys(key).join(), unique: true, ...more }],
});

async function run(name, ...commands) {
  const client = await regions.until(connectMongo(deployment.endpoint(name)));
  let reply: object | undefined;
  for (const command of commands) {
    reply = await regions.until(client.run(command));
  }
  await regions.run(5);
  return reply;
}

/** Runs the commands everywhere, and then cuts A off. */
async function open(commands, options = {}) {
  deployment = await openApiDeployment('mongo', { merge: true, ...options });
  ({ regions } = deployment);
  await run('A', { create: 'c' }, ...commands);
  await regions.run(3_000);
  regions.isolate('A');
}

async function read(name) {
  const command = { find: 'c', sort: { _id: 1 }, batchSize: 10_000, $readPreference: { mode: 'nearest' } };
  return (await run(name, command)).cursor.firstBatch;
}

async function healed() {
  regions.heal();
  await regions.run(15_000);
  const documents = await read('A');
  expect(await read('C')).toEqual(documents);
  return documents;
}

/** A and B meet, but nothing becomes stable. */
async function meet() {
  regions.heal();
  regions.isolate('C');
  await regions.run(8_000);
}

async function restart(name, losesStore = false) {
  deployment.crash(name);
  if (losesStore) regions.loseStore(name);
  await regions.start(name);
}

function sumOver(name, countIn) {
  const { partitions } = regions.region(name);
  return [...partitions.numbers()].reduce((sum, number) => sum + countIn(partitions.get(number)), 0);
}

const lossesOf = (cause, name = 'A') => sumOver(name, ({ items }) => items.losses.counts[cause]);

describe('a race for a unique value', () => {
  const BO = { _id: 1, name: 'bo', mail: 'b', credit: 500 };
  const CY = { _id: 2, name: 'cy', mail: 'c' };
  const ZED = { ...CY, name: 'zed' };
  const PATH = { database: 'mongo', container: 'c' };
  const conflicts = () => deployment.endpoint('B').engine.conflicts;
  const listed = () => regions.until(conflicts().list(PATH, false, true));

  async function race(...more) {
    await open([unique({ name: 1 }), unique({ mail: 1 }), insert(BO, CY)]);
    await run('A', set(1, { name: 'zed' }), ...more);
    await run('B', set(2, { name: 'zed' }));
  }

  test('costs only the value of that key, and is counted once', async () => {
    await race(set(1, { mail: 'new' }), update({ _id: 1 }, { $inc: { credit: 1 } }));
    expect(await healed()).toEqual([{ ...BO, mail: 'new', credit: 501 }, ZED]);
    expect(regions.names.map((name) => lossesOf('uniqueKey', name))).toEqual([1, 1, 1]);
    expect(await listed()).toEqual([]);
  });

  test('leaves the value with a winner that changes another key, through restarts', async () => {
    await race();
    await meet();
    await run('B', set(2, { mail: 'new' }));
    for (const name of ['A', 'B']) await restart(name);
    expect(await listed()).toHaveLength(1);
    expect(await healed()).toEqual([BO, { ...ZED, mail: 'new' }]);
  });

  test('hides a document whose previous value is taken, until that is free', async () => {
    await race(insert({ _id: 3, name: 'bo' }));
    expect(await healed()).toEqual([ZED, { _id: 3, name: 'bo' }]);
    await run('C', remove({ _id: 3 }));
    expect(await healed()).toEqual([BO, ZED]);
  });

  test('discards a hidden document only with its entry, which the conflicts feed lists on request', async () => {
    await race(insert({ _id: 3, name: 'bo' }));
    await healed();
    expect(await regions.until(conflicts().list(PATH, true))).toEqual([]);
    await regions.until(conflicts().delete(PATH, (await listed())[0].id));
    await run('B', remove({ _id: 3 }));
    expect([await healed(), await listed()]).toEqual([[ZED], []]);
  });

  const UPSERT = upsert({ _id: 1 }, INC);
  test.each([
    ['operators', UPSERT, { n: 1 }],
    ['a batch', { ...UPSERT, updates: Array(20).fill(UPSERT.updates[0]) }, { n: 20 }],
    ['findAndModify', { findAndModify: 'c', query: { _id: 1 }, update: INC, upsert: true }, { n: 1 }],
    ['a pipeline', upsert({ _id: 1 }, [{ $set: { n: '$credit' } }]), { n: 500 }],
    ['no change', upsert({ _id: 1 }, { $setOnInsert: { credit: 0 } }), {}],
    ['another unique value', upsert({ _id: 1 }, { $set: { mail: 'new' } }), { mail: 'new' }],
  ])('a hidden document keeps its id, and takes an upsert with %s', async (_name, command, changed) => {
    await race();
    await meet();
    const copy = new Map([[2, ZED]]);
    const watch = (resumeAfter?) =>
      run('B', { aggregate: 'c', pipeline: [{ $changeStream: { resumeAfter } }], cursor: {} });
    const start = (await watch()).cursor.postBatchResumeToken;
    const copied = async () => {
      for (const event of (await watch(start)).cursor.firstBatch) applyEvent(copy, event);
      return [...copy.values()].filter(({ _id }) => _id === 1);
    };
    await expect(run('B', insert({ _id: 1 }))).rejects.toThrow('index: _id_ dup key');
    await run('B', command);
    await meet();
    expect([await read('A'), await copied()]).toEqual([[ZED], []]);
    expect(await healed()).toEqual([{ ...BO, ...changed }, ZED]);
    expect([await listed(), await copied()]).toEqual([[], [{ ...BO, ...changed }]]);
  });

  test('an upsert that gives a hidden document a free value brings it back', async () => {
    await race(insert({ _id: 3, name: 'bo' }));
    await healed();
    await expect(run('B', upsert({ _id: 1 }, { $set: { name: 'bo' } }))).rejects.toThrow('index: name');
    await run('B', upsert({ _id: 1 }, { $set: { name: 'bob' } }));
    expect((await read('B'))[0]).toEqual({ ...BO, name: 'bob' });
  });

  test('constant upserts neither put off the correction nor lose by it', async () => {
    await race();
    await meet();
    regions.heal();
    for (let n = 0; n < 200; n++) {
      await run('AB'[n % 2], UPSERT);
      await regions.run(40);
    }
    expect(await read('B')).toHaveLength(2);
    expect(await healed()).toEqual([{ ...BO, n: 200 }, ZED]);
  });

  test('the first region is not idle until it has corrected the race', async () => {
    await race();
    await meet();
    regions.heal();
    while (!regions.region('A').status().isIdle) await regions.run(10);
    expect(await read('A')).toEqual([BO, ZED]);
  });

  const DAY = { $date: '2020-01-01T00:00:00Z' };
  test.each([
    ['an earlier push', { C: { $push: { k: 'c' } }, A: { $push: { k: 'z' } } }, ['a', 'b', 'c']],
    [
      'a later, typed push',
      { A: { $push: { k: 'z' } }, C: { $push: { k: DAY } } },
      ['a', 'b', { $date: expect.anything() }],
    ],
    ['a pull', { A: { $push: { k: 'z' } }, C: { $pull: { k: 'a' } } }, ['b']],
    [
      'a push beside an assigned element',
      { A: { $set: { 'k.0': 'z' } }, C: { $push: { k: 'c' } } },
      ['a', 'b', 'c'],
    ],
  ])('an array gives up only the element that lost, and keeps %s', async (_name, updates, k) => {
    await open([unique({ k: 1 }), insert({ _id: 1, k: ['a', 'b'] }, { _id: 2, k: ['y'] })]);
    regions.isolate('B');
    for (const [name, change] of Object.entries(updates)) await run(name, update({ _id: 1 }, change));
    await run('B', update({ _id: 2 }, { $push: { k: 'z' } }));
    expect((await healed()).map((one) => one.k)).toEqual([k, ['y', 'z']]);
  });

  test.each([1, 150])(
    '%i updates by the value outlive an insert that lost, unlike one by its id',
    async (count) => {
      await open([unique({ k: 1 })]);
      regions.isolate('B');
      for (const _id of regions.names)
        await run(
          _id,
          insert({ _id, k: 1, n: 0, by: _id }),
          ...Array(count).fill(update({ k: 1 }, INC)),
          update({ _id }, INC),
          upsert({ k: 1 }, INC),
        );
      await meet();
      await restart('A');
      expect(await healed()).toEqual([{ _id: 'C', k: 1, n: 3 * count + 4, by: 'C' }]);
      expect(lossesOf('uniqueKey', 'C')).toBe(4);
    },
  );

  test('an upsert that wins builds on the insert that lost and its updates by the value', async () => {
    await open([unique({ k: 1 })]);
    await run('A', insert({ k: 1, n: 10 }), update({ k: 1 }, INC));
    await run('B', upsert({ k: 1 }, INC));
    expect(await healed()).toMatchObject([{ k: 1, n: 12 }]);
  });

  test('is corrected after a forced failover of the only write region', async () => {
    await open([unique({ name: 1 }), insert(BO, CY)], { multipleWriteRegions: false });
    await run('A', set(1, { name: 'zed' }));
    await regions.until(regions.changes.takeOffline('A'));
    await run('B', set(2, { name: 'zed' }));
    regions.heal();
    await regions.until(regions.changes.bringOnline('A'));
    expect(await healed()).toEqual([BO, ZED]);
  });

  const long = (n) => ({ $numberLong: `900719925474099${n}` });
  test.each([
    ['a missing value', unique({ v: 1 }, { sparse: true }), () => ({}), { $set: { v: long(9) } }],
    ['a typed value', unique({ 'in.v': 1 }), (n) => ({ in: { v: long(n + 2) } }), { $set: { 'in.v': 'x' } }],
    ['an array', unique({ 'l.v': 1 }), (v) => ({ l: [{ v }] }), { $push: { l: { v: 9 } } }],
    ['a compound value', unique({ a: 1, b: 1 }), (n) => ({ a: n, b: n }), { a: 9, b: 9 }],
    ['a value that a pipeline replaced', unique({ v: 1 }), (v) => ({ v }), [{ $set: { v: 9 } }]],
    [
      'the condition of a partial index',
      unique({ v: 1 }, { partialFilterExpression: { on: true } }),
      () => ({ v: 1, on: false }),
      { $set: { on: true } },
    ],
  ])('gives two losers back %s', async (_name, index, fieldsOf, change) => {
    await open([index, insert(...[1, 2, 3].map((_id) => ({ _id, ...fieldsOf(_id) })))]);
    regions.isolate('B');
    const before = await read('A');
    for (const [at, name] of regions.names.entries()) await run(name, update({ _id: at + 1 }, change));
    const winner = (await read('C'))[2];
    expect(await healed()).toEqual([before[0], before[1], winner]);
  });
});

const ONE = { _id: 1 };
const JOBS = insert({ _id: 1, todo: true }, { _id: 2, todo: true });
const MANY = Array.from({ length: 600 }, (_, _id) => ({ _id }));
const BUSY = Array(150).fill(update(ONE, INC));
const made = (fields) => ({ _id: expect.anything(), ...fields });

/** Other clients run `inA` and `inB` before the attempt there, and `thenInA` after it. */
const RETRIES = {
  'an insert that is then deleted': { retried: insert(ONE), later: [remove(ONE)], end: [] },
  'an insert that the first region has deleted': { retried: insert(ONE), thenInA: [remove(ONE)], end: [] },
  'an insert without an id': { retried: insert({ k: 3 }), end: [made({ k: 3 })] },
  'a long insert': { retried: insert(...MANY), later: [remove({ _id: 599 })], end: MANY.slice(0, -1) },
  'an upsert that is deleted and made again': {
    retried: upsert(ONE, { ...INC, $set: { old: true } }),
    later: [remove(ONE), upsert(ONE, INC)],
    end: [{ _id: 1, n: 1 }],
  },
  'an upsert by a field': {
    retried: upsert({ k: 3 }, INC),
    later: [upsert({ k: 3 }, INC)],
    end: [made({ k: 3, n: 2 })],
  },
  'an upsert by a unique field': {
    earlier: [unique({ k: 1 })],
    retried: upsert({ k: 3 }, INC),
    end: [made({ k: 3, n: 1 })],
  },
  'such an upsert that others build on': {
    earlier: [unique({ k: 1 })],
    retried: upsert({ k: 3 }, INC),
    thenInA: [update({ k: 3 }, INC)],
    later: [update({ k: 3 }, INC)],
    end: [made({ k: 3, n: 3 })],
  },
  'an update': {
    earlier: [insert({ _id: 1, m: 3 })],
    retried: update(ONE, { ...INC, $push: { l: 1 }, $mul: { m: 2 } }),
    end: [{ _id: 1, n: 1, l: [1], m: 6 }],
  },
  'an increment that is then multiplied': {
    earlier: [insert(ONE)],
    retried: update(ONE, INC),
    later: [update(ONE, { $mul: { n: 10 } })],
    end: [{ _id: 1, n: 10 }],
  },
  'an append that a replacement includes': {
    earlier: [insert(ONE)],
    retried: update(ONE, { $push: { l: 1 } }),
    later: [update(ONE, { l: [1], v: 2 })],
    end: [{ _id: 1, l: [1], v: 2 }],
  },
  'an append whose element is then changed': {
    earlier: [insert({ _id: 1, l: [{ q: 0 }] })],
    retried: update(ONE, { $push: { l: { q: 1 } } }),
    later: [set(1, { 'l.1.q': 9 })],
    end: [{ _id: 1, l: [{ q: 0 }, { q: 9 }] }],
  },
  'an increment of an element that then moves': {
    earlier: [insert({ _id: 1, l: [10, 20, 30] })],
    retried: update(ONE, { $inc: { 'l.1': 1 } }),
    later: [update(ONE, { $pop: { l: -1 } })],
    end: [{ _id: 1, l: [21, 30] }],
  },
  'an increment of a busy counter': {
    earlier: [insert(ONE)],
    inA: BUSY,
    inB: BUSY,
    retried: update(ONE, INC),
    later: BUSY,
    end: [{ _id: 1, n: 451 }],
  },
  'a findAndModify that finds another document': {
    earlier: [JOBS],
    inB: [insert({ _id: 0, todo: true })],
    retried: { findAndModify: 'c', query: { todo: true }, sort: ONE, update: { $set: { todo: false } } },
    end: [0, 1, 2].map((_id) => ({ _id, todo: _id > 0 })),
  },
  'an update that changes nothing the second time': {
    earlier: [insert({ _id: 1, l: [] })],
    inA: [set(1, { l: [1, 2, 3] })],
    retried: update(ONE, { $pop: { l: 1 } }),
    end: [{ _id: 1, l: [1, 2] }],
  },
  'a delete': {
    earlier: [JOBS],
    retried: remove({ todo: true }),
    later: [insert(ONE)],
    end: [ONE, { _id: 2, todo: true }],
  },
  'a delete that finds another document': {
    earlier: [JOBS],
    inB: [set(1, { todo: false })],
    retried: remove({ todo: true }),
    end: [],
    twice: 1,
  },
  'an upsert by a field that others build on': {
    retried: upsert({ k: 3 }, INC),
    thenInA: [set({ $exists: true }, { n: 1, seen: true })],
    end: expect.arrayContaining([made({ k: 3, n: 1, seen: true })]),
    twice: 1,
  },
};

const inSession = (commands) => commands.map((one, at) => ({ ...one, lsid: { id: 's' }, txnNumber: at + 1 }));

describe.each(['read-write', 'read'])('a retry in a region whose role is then %s', (role) => {
  test.each(Object.entries(RETRIES))('counts once, or is reported: %s', async (_name, story) => {
    const { earlier = [], inA = [], inB = [], retried, thenInA = [], later = [], end, twice = 0 } = story;
    await open(earlier);
    await run('A', ...inA, ...inSession([retried]), ...thenInA);
    deployment.crash('A');
    await run('B', ...inB, ...inSession([retried, ...later]));
    if (role === 'read') await regions.until(regions.changes.changeRole('B', role));
    await regions.start('A');
    await meet();
    await restart('A');
    expect(await healed()).toEqual(end);
    expect(lossesOf('retry')).toBe(twice);
    await restart('A', true);
    expect(await healed()).toEqual(end);
    for (const name of regions.names) expect(sumOver(name, ({ retries }) => retries.repeats.size)).toBe(0);
  });
});

test.each([
  'an insert that is then deleted',
  'an upsert by a unique field',
  'an increment of a busy counter',
])('with one write region, a retry counts once after another failover: %s', async (name) => {
  const { earlier = [], inA = [], inB = [], retried, later = [], end } = RETRIES[name];
  await open(earlier, { multipleWriteRegions: false });
  await run('A', ...inA, ...inSession([retried]));
  await regions.until(regions.changes.takeOffline('A'));
  await run('B', ...inB, ...inSession([retried, ...later]));
  await regions.until(regions.changes.failOver('C'));
  regions.heal();
  await regions.until(regions.changes.bringOnline('A'));
  expect(await healed()).toEqual(end);
});

const POP = { $pop: { l: 1 } };
test.each([
  [update(ONE, POP), { n: 1, nModified: 0 }],
  [
    { update: 'c', updates: [1, 2].map((_id) => ({ q: { _id }, u: POP })) },
    { n: 2, nModified: 0 },
  ],
  [{ findAndModify: 'c', query: ONE, update: POP, new: true }, { value: { l: [] } }],
])('an update that changed nothing is not run again: %j', async (command, reply) => {
  await open([insert({ _id: 1, l: [] }, { _id: 2, l: [] })]);
  await run('B', ...inSession([command]), set(1, { l: [1] }));
  await regions.run(1_000);
  expect(await run('C', ...inSession([command]))).toMatchObject(reply);
  expect((await healed())[0].l).toEqual([1]);
});

test.each([3, 70])('a retry counts once amid %i writes of its session in each region', async (count) => {
  await open([insert(ONE)]);
  const commands = inSession(Array(4 * count + 1).fill(update(ONE, INC)));
  const part = (at) => commands.slice(at * count + Number(at > 1)).slice(0, count);
  for (const [at, name] of ['B', 'A'].entries()) await run(name, ...part(at));
  for (const [at, name] of ['A', 'B'].entries()) await run(name, commands[2 * count], ...part(2 + at));
  await regions.run(3_000);
  for (const name of regions.names) await restart(name);
  expect(await healed()).toEqual([{ _id: 1, n: commands.length }]);
});

const ABSENCES = ['A is cut off', 'A has crashed', 'the link to A seems up', 'no region has noticed a fault'];

describe.each(ABSENCES)('a retry in another partition, while %s', (fault) => {
  const take = (more) => ({ findAndModify: 'c', query: { todo: true }, sort: ONE, ...more });
  const jobs = MANY.slice(0, 24).map(({ _id }) => ({ _id, todo: true }));

  /** B has finished the jobs that the first attempts find, so each retry finds another. */
  async function retryEach(command, beforeRetry) {
    const shard = {
      customAction: 'CreateCollection',
      collection: 'c',
      shardKey: '_id',
      offerThroughput: 40_000,
    };
    await open([{ drop: 'c' }, shard, insert(...jobs)]);
    expect(sumOver('A', ({ applied }) => Number(applied.itemCount > 0))).toBeGreaterThan(2);
    if (fault === 'A is cut off') await regions.run(10_000);
    const seemsUp = fault === 'the link to A seems up';
    const txnNumber = seemsUp ? 2 : 1;
    if (seemsUp) {
      // After this write has asked A in vain, later ones do not wait for A.
      await run('B', { ...remove({ _id: -1 }), lsid: { id: -1 }, txnNumber });
      await healed();
      regions.isolate('A');
    }
    const commands = jobs.slice(0, 8).map(({ _id }) => ({ ...command, lsid: { id: _id }, txnNumber }));
    await run('A', ...commands);
    if (fault === 'A has crashed') deployment.crash('A');
    if (fault.startsWith('A ')) await regions.run(10_000);
    beforeRetry?.();
    await run('B', ...jobs.slice(0, 8).map(({ _id }) => set(_id, { todo: false })), ...commands);
    if (fault === 'A has crashed') await regions.start('A');
    await healed();
    return healed();
  }

  test('takes back the first update', async () => {
    const documents = await retryEach(take({ update: { ...INC, $set: { todo: false } } }));
    expect(documents.filter(({ n }) => n).map(({ _id }) => _id)).toEqual([8, 9, 10, 11, 12, 13, 14, 15]);
    expect(lossesOf('retry')).toBe(0);
  });

  test('takes back the first insert under a generated id', async () => {
    expect(await retryEach(insert({ k: 1 }))).toHaveLength(jobs.length + 8);
    expect(lossesOf('retry')).toBe(0);
  });

  test('counts the updates whose witnesses fail', async () => {
    await retryEach(take({ update: { ...INC, $set: { todo: false } } }), () => {
      const { items } = deployment.endpoint('B').engine;
      const { readRetry } = items;
      vi.spyOn(items, 'readRetry').mockImplementation((request) =>
        request.witnessOf
          ? Promise.reject(new DatabaseError('ServiceUnavailable', 'down'))
          : readRetry(request),
      );
    });
    await restart('B');
    await regions.run(30_000);
    expect(lossesOf('retry')).toBeGreaterThanOrEqual(8);
  });

  test('counts two deletes', async () => {
    expect(await retryEach(take({ remove: true }))).toEqual(jobs.slice(16));
    expect(lossesOf('retry')).toBe(8);
  });
});

test('a session logs witnesses only when it has just arrived, and never for an update by _id', async () => {
  const shard = { customAction: 'CreateCollection', collection: 'c', shardKey: 'k', offerThroughput: 40_000 };
  await open([{ drop: 'c' }, shard, insert({ _id: 1, k: 1 })]);
  await healed();
  let txnNumber = 0;
  const entriesOf = async (...filters) => {
    const entries = () => sumOver('B', ({ applied }) => applied.lsn);
    const before = entries();
    await run('B', ...filters.map((q) => ({ ...update(q, INC), lsid: { id: 1 }, txnNumber: ++txnNumber })));
    return entries() - before;
  };
  expect(await entriesOf(ONE)).toBe(1);
  const first = await entriesOf({});
  expect(first).toBeGreaterThan(3);
  expect(await entriesOf({}, {}, {})).toBe(first + 2);
  await regions.run(60_000);
  expect(lossesOf('retry')).toBe(0);
});
