/** Bulk writes and `$merge` that select by other fields than `_id`, and statements on many documents. */
import * as fc from 'fast-check';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo, messageOf, replyOf } from '../../../kit/mongo-client.ts';
import { runs } from '../../../kit/properties.ts';

vi.setConfig({ testTimeout: 120_000 });
const opened = [];
afterEach(async () => {
  vi.restoreAllMocks();
  for (const regions of opened.splice(0)) {
    await regions.close();
    expect(regions.failures).toEqual([]);
  }
});

const SETTINGS = {
  'one region': { regions: ['A'] },
  'a retryable write': { regions: ['A'], isRetryable: true },
  'a sharded collection': { regions: ['A'], isRetryable: true, isSharded: true },
  'a transaction': { regions: ['A'], isTransaction: true },
  'a home': { regions: ['A', 'B', 'C'], isRetryable: true, home: 'B' },
  Strong: {
    regions: ['A', 'B'],
    multipleWriteRegions: false,
    consistency: { level: 'Strong', stalenessOperations: 100_000, stalenessSeconds: 300 },
  },
};

async function open({ isRetryable, isSharded, isTransaction, home, ...options }) {
  const { regions, endpoint } = await openApiDeployment('mongo', { link: { delayMs: 20 }, ...options });
  opened.push(regions);
  const { connection } = await regions.until(connectMongo(endpoint('A')));
  const send = async (command) => replyOf(await regions.until(connection.request(messageOf(command))));
  const run = async (command) => {
    const reply = await send(command);
    expect(reply).toMatchObject({ ok: 1 });
    return reply;
  };
  let [count, txnNumber] = [0, 0];
  const lsid = { id: 'bulks' };
  const create = async (indexes, documents) => {
    const name = `c${count++}`;
    if (isSharded)
      await run({
        customAction: 'CreateCollection',
        collection: name,
        shardKey: 'g',
        offerThroughput: 30_000,
      });
    else await run({ create: name });
    const usable = indexes.map((index, at) => ({
      name: `i${at}`,
      ...index,
      ...(isSharded && { unique: false }),
    }));
    if (usable.length > 0) await run({ createIndexes: name, indexes: usable });
    if (home)
      await regions.until(regions.changes.setHome(regions.directory.findContainer('mongo', name).rid, home));
    if (home) await regions.run(2_000);
    if (documents.length > 0) await run({ insert: name, documents, ordered: false });
    return name;
  };
  /** Sends the commands in turn, as one transaction if the setting has that, up to the first error. */
  const write = async (commands) => {
    const replies = [];
    for (const command of commands) {
      const isFirst = replies.length === 0;
      if (isFirst || !isTransaction) txnNumber++;
      const session = isTransaction
        ? { lsid, txnNumber, autocommit: false, ...(isFirst && { startTransaction: true }) }
        : isRetryable && { lsid, txnNumber };
      const reply = await send({ ...command, ...session });
      replies.push(reply);
      if (reply.ok !== 1 || reply.writeErrors) return replies;
    }
    if (isTransaction) await run({ commitTransaction: 1, $db: 'admin', lsid, txnNumber, autocommit: false });
    return replies;
  };
  const find = async (name) => (await run({ find: name, batchSize: 10_000 })).cursor.firstBatch;
  return { regions, endpoint, send, run, create, write, find };
}

const range = (count) => Array.from({ length: count }, (_, at) => at);
/** Without generated ids and the names of collections, which differ between two runs. */
const comparable = (value) => JSON.parse(JSON.stringify(value).replace(/\b[\da-f]{24}\b|\bc\d+\b/g, ''));

const key = fc.integer({ min: 0, max: 11 });
const indexes = fc.constantFrom(
  [{ key: { k: 1 }, unique: true }],
  [{ key: { k: 1 } }],
  [{ key: { k: 1, n: -1 } }],
  [{ key: { k: 1, g: 1 }, unique: true }, { key: { n: 1 } }],
  [],
);
const documents = fc
  .array(
    fc.record({ k: fc.oneof({ weight: 9, arbitrary: key }, fc.array(key, { maxLength: 2 })), n: fc.nat(2) }),
    { maxLength: 14, size: 'max' },
  )
  .map((all) => all.map((one, _id) => ({ _id, g: _id % 2, ...one })));
const weighted = (...pairs) => fc.oneof(...pairs.map(([weight, arbitrary]) => ({ weight, arbitrary })));
const filter = weighted(
  [12, fc.record({ k: key })],
  [2, fc.record({ k: key, g: fc.nat(1) })],
  [2, fc.record({ k: key, n: fc.record({ $lt: fc.nat(3) }) })],
  [1, fc.record({ k: key.map((k) => ({ $eq: { $numberLong: `${k}` } })) })],
  [1, fc.record({ n: fc.nat(2) })],
  [2, fc.nat(15).map((_id) => ({ _id, g: _id % 2 }))],
);
/** A function of the statement's filter. */
const change = weighted(
  [40, fc.constant(({ g }) => ({ $inc: { n: 1 }, ...(g === undefined && { $setOnInsert: { g: 0 } }) }))],
  [
    6,
    fc.nat(2).map((n) => ({ g = 0 }) => ({ $set: { n }, $setOnInsert: { g } })),
  ],
  [
    6,
    key.map((k) => ({ g = 0 }) => ({ $set: { k }, $setOnInsert: { g } })),
  ],
  [
    2,
    fc.tuple(key, key).map((k) => ({ g = 0 }) => ({ $set: { k }, $setOnInsert: { g } })),
  ],
  [6, fc.constant(({ k, g = 0 }) => ({ k: typeof k === 'number' ? k : 20, g, n: 0 }))],
  [1, fc.constant(() => ({ $push: { n: 1 } }))],
);
const many = (arbitrary) => fc.array(arbitrary, { minLength: 2, maxLength: 50, size: 'max' });
const isMulti = weighted([15, fc.constant(false)], [1, fc.constant(true)]);
const bulk = weighted(
  [
    4,
    many(fc.tuple(filter, change, fc.boolean(), isMulti)).map((all) => [
      'update',
      all.map(([q, u, upsert, multi]) => ({ q, u: u(q), upsert, multi })),
    ]),
  ],
  [
    1,
    many(fc.tuple(filter, isMulti)).map((all) => [
      'delete',
      all.map(([q, multi]) => ({ q, limit: multi ? 0 : 1 })),
    ]),
  ],
);

/** Joins the replies to one command, or to several of one statement each. */
function summaryOf(replies) {
  const sum = (field) => replies.reduce((total, reply) => total + (reply[field] ?? 0), 0);
  const listed = (field) =>
    replies.flatMap((reply, at) => (reply[field] ?? []).map((one) => ({ ...one, index: at + one.index })));
  return {
    n: sum('n'),
    nModified: sum('nModified'),
    upserted: listed('upserted'),
    errors: listed('writeErrors'),
    code: replies.at(-1).code,
  };
}

describe.each(Object.entries(SETTINGS))('with %s', (_, setting) => {
  const numRuns = runs(setting.regions.length > 1 ? 40 : 160);
  test('an ordered bulk write ends as its statements do one by one', async () => {
    const { create, write, find, run } = await open(setting);
    const property = fc.asyncProperty(
      indexes,
      documents,
      fc.noBias(bulk),
      async (keys, stored, [command, all]) => {
        const statements = setting.isRetryable
          ? all.filter(({ multi, limit }) => !multi && limit !== 0)
          : all;
        fc.pre(statements.length > 0);
        const outcomes = [];
        for (const parts of [[statements], statements.map((one) => [one])]) {
          const name = await create(keys, stored);
          const replies = await write(parts.map((part) => ({ [command]: name, [`${command}s`]: part })));
          outcomes.push(comparable([summaryOf(replies), await find(name)]));
          await run({ drop: name });
        }
        expect(outcomes[0]).toEqual(outcomes[1]);
      },
    );
    await fc.assert(property, { numRuns });
  });

  if (setting.isTransaction) return;

  test('statements by a business key share their commits', async () => {
    const { create, write, find, endpoint, run } = await open(setting);
    const stored = range(200).map((k) => ({ _id: k, k, g: k % 2, n: 0 }));
    const name = await create([{ key: { k: 1 }, unique: true }], stored);
    const source = await create(
      [],
      range(200).map((k) => ({ k: k + 100, g: 0, m: 1 })),
    );
    const { items } = endpoint(setting.home ?? 'A').engine;
    const spies = ['modify', 'transact', 'transactMany', 'scan'].map((one) => vi.spyOn(items, one));
    const expectShared = async (work) => {
      for (const spy of spies) spy.mockClear();
      const startMs = endpoint('A').nowMs();
      await work();
      const [alone, ...others] = spies.map(({ mock }) => mock.calls.length);
      // After a load, the first upsert that has a match runs alone.
      expect(alone).toBeLessThanOrEqual(1);
      expect(others[0] + others[1]).toBeLessThan(30);
      expect(others[2]).toBeLessThan(10);
      // In simulated time, a round trip for each statement would take 8 s.
      expect(endpoint('A').nowMs() - startMs).toBeLessThan(1_000);
    };
    const update = (statementOf, reply) =>
      expectShared(async () =>
        expect(await write([{ update: name, updates: range(200).map(statementOf) }])).toMatchObject([reply]),
      );
    const inc = { $inc: { n: 1 }, $setOnInsert: { g: 0 } };
    await update((k) => ({ q: { k: k + 100 }, u: inc, upsert: true }), { n: 200, nModified: 100 });
    await update((k) => ({ q: { k: 1_000 + (k % 40) }, u: inc, upsert: true }), { n: 200, nModified: 160 });
    await update((k) => ({ q: { k, n: { $lt: 1 } }, u: { k, g: k % 2, n: 5 } }), { n: 100, nModified: 100 });
    if (!setting.isSharded)
      await expectShared(() =>
        run({
          aggregate: source,
          pipeline: [{ $unset: '_id' }, { $merge: { into: name, on: 'k' } }],
          cursor: {},
        }),
      );
    const deletes = range(200).map((k) => ({ q: { k: 2 * k }, limit: 1 }));
    await expectShared(async () =>
      expect(await write([{ delete: name, deletes }])).toMatchObject([{ n: 150 }]),
    );
    expect(await find(name)).toHaveLength(190);
    await expectShared(() => run({ update: name, updates: [{ q: {}, u: { $inc: { n: 1 } }, multi: true }] }));
    await expectShared(() => run({ delete: name, deletes: [{ q: {}, limit: 0 }] }));
    expect(await find(name)).toEqual([]);
  });
});

test('$merge on a field ends as it does for one result at a time', async () => {
  const { create, send, run, find } = await open({ regions: ['A'] });
  const whenMatched = fc.constantFrom(
    'merge',
    'replace',
    'keepExisting',
    'fail',
    [{ $set: { n: { $add: ['$n', 1] } } }],
    [{ $set: { k: '$$new.to' } }],
  );
  const whenNotMatched = fc.constantFrom('insert', 'insert', 'discard', 'fail');
  const results = many(fc.record({ k: key, to: fc.nat(40), n: fc.nat(2) }));
  const property = fc.asyncProperty(
    documents,
    results,
    fc.record({ whenMatched, whenNotMatched }),
    async (stored, all, how) => {
      const outcomes = [];
      for (const parts of [[all], all.map((one) => [one])]) {
        const into = await create([{ key: { k: 1 }, unique: true }], stored);
        let reply = {};
        for (const $documents of parts) {
          reply = await send({
            aggregate: 1,
            pipeline: [{ $documents }, { $merge: { into, on: 'k', ...how } }],
            cursor: {},
          });
          if (reply.ok !== 1) break;
        }
        outcomes.push(comparable([reply.code ?? 0, reply.errmsg ?? '', await find(into)]));
        await run({ drop: into });
      }
      expect(outcomes[0]).toEqual(outcomes[1]);
    },
  );
  await fc.assert(property, { numRuns: runs(120) });
});

test.each([false, true])('a retry of statements by a key repeats none (sharded: %s)', async (isSharded) => {
  const { create, run, find } = await open({ regions: ['A'], isSharded });
  const name = await create(
    [{ key: { k: 1 } }],
    range(60).map((_id) => ({ _id, k: _id % 30, g: _id, n: 0 })),
  );
  const updates = range(40).map((k) => ({
    q: { k },
    u: { $inc: { k: 100 }, $setOnInsert: { g: k } },
    upsert: true,
  }));
  const deletes = range(30).map((k) => ({ q: { k }, limit: 1 }));
  for (const [txnNumber, body] of [
    { update: name, updates },
    { delete: name, deletes },
  ].entries()) {
    const command = { ...body, lsid: { id: 'retried' }, txnNumber };
    const [{ n, upserted }, stored] = [await run(command), await find(name)];
    await run({ killAllSessions: [], $db: 'admin' });
    const again = await run(command);
    expect([again.n, again.upserted, await find(name)]).toEqual([n, upserted, stored]);
  }
  expect(await find(name)).toHaveLength(40);
});

test('a statement whose document another client has replaced since the search finds the new one', async () => {
  const { create, run, find, endpoint, regions } = await open({ regions: ['A'] });
  const name = await create(
    [{ key: { k: 1 } }],
    range(20).map((k) => ({ _id: k, k, n: 0 })),
  );
  const other = await regions.until(connectMongo(endpoint('A')));
  const { items } = endpoint('A').engine;
  const transact = items.transact.bind(items);
  vi.spyOn(items, 'transact').mockImplementationOnce(async (...all) => {
    await other.run({ update: name, updates: [{ q: { _id: 12 }, u: { k: 'gone' } }] });
    await other.run({ insert: name, documents: [{ _id: 'new', k: 12, n: 0 }] });
    return transact(...all);
  });
  const updates = range(20).map((k) => ({ q: { k }, u: { $inc: { n: 1 } }, upsert: true }));
  expect(await run({ update: name, updates })).toMatchObject({ n: 20, nModified: 20 });
  expect((await find(name)).filter(({ n }) => n !== 1)).toEqual([{ _id: 12, k: 'gone' }]);
});

test('no update decodes a field that neither it nor a check names', async () => {
  const { create, run, write, find } = await open({ regions: ['A'], isTransaction: true });
  const kept = [{ text: 'untouched', at: { $date: '2030-01-01T00:00:00Z' }, ratio: 1 / 3 }];
  const name = await create(
    [{ key: { k: 1, g: 1 }, unique: true }],
    range(10).map((k) => ({ _id: k, k, g: 0, kept, n: 0, max: 7 })),
  );
  await run({
    collMod: name,
    validator: { $expr: { $lte: ['$n', '$max'] }, $jsonSchema: { required: ['g'] } },
  });
  const u = { $inc: { n: 1 } };
  const parse = vi.spyOn(JSON, 'parse');
  for (const updates of [
    range(10).map((_id) => ({ q: { _id }, u })),
    range(10).map((k) => ({ q: { k }, u })),
    [{ q: { k: 1 }, u }],
    [{ q: {}, u, multi: true }],
  ])
    expect((await run({ update: name, updates })).writeErrors).toBeUndefined();
  await write([{ update: name, updates: [{ q: {}, u, multi: true }] }]);
  const { value } = await run({ findAndModify: name, query: { k: 1 }, update: u, new: true });
  const projected = await run({ findAndModify: name, query: { k: 1 }, update: u, fields: { max: 1, n: 1 } });
  await run({ update: name, updates: [{ q: { _id: 9 }, u: { g: 1, n: 0, max: 0 } }] });
  expect(parse.mock.calls.filter(([text]) => text.includes('untouched'))).toEqual([]);
  expect([value, projected.value]).toEqual([
    { ...(await find(name))[1], n: 6 },
    { _id: 1, n: 6, max: 7 },
  ]);
  const errorOf = async (change) =>
    (await run({ update: name, updates: [{ q: { _id: 1 }, u: change }] })).writeErrors[0];
  expect(await errorOf(u)).toMatchObject({ code: 121 });
  expect(await errorOf({ $set: { k: 2 } })).toMatchObject({ code: 11000, keyValue: { k: 2, g: 0 } });
});
