import { expect, test, vi } from 'vitest';
import { connectMongo, messageOf, replyOf } from '../../../kit/mongo-client.ts';
import { openMongoRegions } from '../../../kit/mongo-regions.ts';
import { watchScans } from '../../../kit/watched-scans.ts';

const { regions, endpoint, run, find } = await openMongoRegions({ regions: ['A'] });
const upsert = (q, u) => ({ q, u, upsert: true });
const bulk = (updates) => run({ update: 'c', updates, ordered: false });
const index = (key, more = {}) =>
  run({ createIndexes: 'c', indexes: [{ key, name: Object.keys(key).join(), ...more }] });

test('unordered upserts of different documents run together, and load no other document', async () => {
  await index({ k: 1, score: -1 });
  await index({ k: 1, v: -1 }, { sparse: true });
  const modify = vi.spyOn(endpoint('A').engine.items, 'modify');
  const updates = Array.from({ length: 300 }, (_, n) =>
    upsert({ k: 'z', v: `${n}` }, { $inc: { score: n } }),
  );
  const first = await watchScans(endpoint('A'), () => bulk(updates));
  expect(first.result.upserted.map(({ index }) => index)).toEqual([...updates.keys()]);
  expect([first.loaded, modify.mock.calls.length]).toEqual([0, 0]);
  expect(await watchScans(endpoint('A'), () => bulk(updates))).toMatchObject({
    result: { n: 300 },
    loaded: 300,
  });
  expect((await find('c')).map(({ score }) => score)).toEqual(updates.map((_, n) => 2 * n));
});

test('upserts share a search, which never hides the document of one of them', async () => {
  await index({ k: 1, v: -1 });
  const updatesOf = (k) => Array.from({ length: 100 }, (_, v) => upsert({ k, v }, { $inc: { n: 1 } }));
  await run({
    insert: 'c',
    documents: [
      { k: ['b', 'x'], v: [{ $numberLong: '77' }], n: 1 },
      { v: 5, n: 1 },
    ],
  });
  await run({ count: 'c', query: { k: 'x' } });
  const scan = vi.spyOn(endpoint('A').engine.items, 'scan');
  expect((await bulk(updatesOf('a'))).upserted).toHaveLength(100);
  expect(scan.mock.calls.length).toBeLessThanOrEqual(2);
  for (const k of ['b', null]) expect(await bulk(updatesOf(k))).toMatchObject({ n: 100, nModified: 1 });
  expect(await find('c', { filter: { n: 2 } })).toHaveLength(2);
});

const sets = (k, n) => Array.from({ length: 600 }, (_, v) => upsert({ k, v }, { $set: { n } }));

test.each([true, false])(
  'upserts by a unique index load in blocks, without a search until one has a match (ordered: %s)',
  async (ordered) => {
    await index({ k: 1, v: -1 }, { unique: true, sparse: true });
    await run({ insert: 'c', documents: [{ k: ['b', 'x'], v: 590, old: true }] });
    const { items } = endpoint('A').engine;
    const spies = ['scan', 'modify', 'transact'].map((name) => vi.spyOn(items, name).mockClear());
    const load = (updates) => run({ update: 'c', updates, ordered });
    const { upserted } = await load(sets('a', 1));
    // Only the first window searches, and first asks for the traits of the index.
    expect(spies.map(({ mock }) => mock.calls.length)).toEqual([2, 0, 600 / 8]);
    const stored = await find('c', { filter: { k: 'a' }, sort: { v: 1 } });
    expect(upserted).toEqual(stored.map(({ _id, v }) => ({ index: v, _id })));
    expect(await load(sets('b', 2))).toMatchObject({ n: 600, nModified: 1 });
    // The validator would refuse a new document, but not the update of the existing one.
    await run({ collMod: 'c', validator: { $or: [{ v: { $ne: 590 } }, { old: true }] } });
    expect(await load(sets('x', 3))).toMatchObject({ n: 600, nModified: 1 });
    expect(await find('c', { filter: { old: true } })).toMatchObject([{ v: 590, n: 3 }]);
    const twice = [...sets('y', 4).slice(0, 20), ...sets('y', 5).slice(0, 20)];
    expect(await load(twice)).toMatchObject({ n: 40, nModified: 20 });
  },
);

test.each([0, 300])(
  'a retry of a load with a match at %i inserts nothing, even without its index',
  async (v) => {
    await index({ k: 1, v: 1 }, { unique: true });
    await run({ insert: 'c', documents: [{ k: 'a', v, n: 1 }] });
    const command = {
      update: 'c',
      updates: sets('a', 1),
      ordered: false,
      lsid: { id: `load ${v}` },
      txnNumber: 1,
    };
    const { upserted } = await run(command);
    await run({ delete: 'c', deletes: [{ q: { v: { $ne: v } }, limit: 0 }] });
    for (const next of [{ dropIndexes: 'c', index: '*' }, { ping: 1 }]) {
      await run({ killAllSessions: [], $db: 'admin' });
      expect(await run(command)).toMatchObject({ n: 600, upserted });
      expect(await find('c')).toHaveLength(1);
      await run(next);
    }
  },
);

test('a retry of upserts inserts nothing, although their documents are gone', async () => {
  await index({ k: 1 });
  const updates = Array.from({ length: 20 }, (_, k) => upsert({ k }, { $inc: { n: 1 } }));
  const command = { update: 'c', updates, ordered: false, lsid: { id: 'bulk' }, txnNumber: 1 };
  await run({ insert: 'c', documents: [{ k: 3 }] });
  const { n, nModified, upserted } = await run(command);
  await run({ delete: 'c', deletes: [{ q: {}, limit: 0 }] });
  await run({ killAllSessions: [], $db: 'admin' });
  expect(await run(command)).toMatchObject({ n, nModified, upserted });
  expect([n, nModified, await find('c')]).toEqual([20, 1, []]);
});

test.each([
  [
    'the same filter',
    [upsert({ k: 1 }, { $inc: { n: 1 } }), upsert({ k: { $numberLong: '1' } }, { $inc: { n: 1 } })],
  ],
  ['other fields', [upsert({ k: 1, j: 1 }, { $inc: { n: 1 } }), upsert({ k: 1 }, { $inc: { n: 1 } })]],
  ['a changed field', [upsert({ k: 0 }, { $set: { k: 1, n: 1 } }), upsert({ k: 1 }, { $inc: { n: 1 } })]],
  ['a replacement', [upsert({ k: 0 }, { k: 1, n: 1 }), upsert({ k: 1 }, { $inc: { n: 1 } })]],
])('an upsert finds the document of an earlier one with %s', async (_, updates) => {
  await index({ k: 1 });
  await bulk(updates);
  expect(await find('c')).toMatchObject([{ k: 1, n: 2 }]);
});

const { connection } = await regions.until(connectMongo(endpoint('A')));
/** Unlike `run`, it returns a reply with write errors. */
const attempt = async (command) => replyOf(await regions.until(connection.request(messageOf(command))));
const byId = (count, u) => Array.from({ length: count }, (_, _id) => ({ q: { _id }, u }));
const numbered = (count) => Array.from({ length: count }, (_, _id) => ({ _id, n: _id % 2 }));

test.each([true, false])('writes by _id commit in blocks, up to a failure (ordered: %s)', async (ordered) => {
  await run({ insert: 'c', documents: [{ _id: 'first' }] });
  const { items } = endpoint('A').engine;
  const spies = ['modify', 'transact'].map((name) => vi.spyOn(items, name));
  const callsOf = async (command, reply) => {
    for (const spy of spies) spy.mockClear();
    expect(await attempt({ ...command, ordered })).toMatchObject(reply);
    return spies.map(({ mock }) => mock.calls.length);
  };
  expect(await callsOf({ insert: 'c', documents: numbered(90) }, { n: 90 })).toEqual([0, 2]);
  const set = { update: 'c', updates: byId(96, { $set: { n: 1 } }) };
  expect(await callsOf(set, { n: 90, nModified: 45 })).toEqual([0, 12]);
  await run({ update: 'c', updates: [{ q: { _id: 40 }, u: { n: 'text' } }] });
  const n = ordered ? 40 : 89;
  const add = { update: 'c', updates: byId(96, { $inc: { n: 1 } }) };
  const calls = await callsOf(add, { n, nModified: n, writeErrors: [{ index: 40 }] });
  expect(calls).toEqual([0, ordered ? 6 : 12]);
  expect(await find('c', { filter: { n: 2 } })).toHaveLength(n);
  const deletes = byId(96).map(({ q }) => ({ q, limit: 1 }));
  expect(await callsOf({ delete: 'c', deletes }, { n: 90 })).toEqual([0, 12]);
});

test.each([true, false])(
  'a sharded collection takes blocks of upserts too (ordered: %s)',
  async (ordered) => {
    await run({ customAction: 'CreateCollection', collection: 'c', shardKey: 'k', offerThroughput: 30_000 });
    await run({ insert: 'c', documents: [{ _id: 7, k: 7, n: 1 }] });
    const { cursor } = await run({ aggregate: 'c', pipeline: [{ $changeStream: {} }], cursor: {} });
    const modify = vi.spyOn(endpoint('A').engine.items, 'modify');
    const updates = Array.from({ length: 40 }, (_, _id) => upsert({ _id, k: _id }, { $inc: { n: 1 } }));
    const reply = await run({
      update: 'c',
      updates,
      ordered,
      lsid: { id: `sharded ${ordered}` },
      txnNumber: 1,
    });
    expect([reply.n, reply.nModified, reply.upserted.length, modify.mock.calls.length]).toEqual([
      40, 1, 39, 0,
    ]);
    const events = [];
    while (events.length < 40) {
      const getMore = { $numberLong: `${cursor.id.$numberLong ?? cursor.id}` };
      events.push(...(await run({ getMore, collection: 'c' })).cursor.nextBatch);
    }
    expect(events.filter(({ txnNumber }) => txnNumber !== undefined)).toEqual([]);
    const moving = [updates[1], upsert({ _id: 2, k: 2 }, { $set: { k: 3 } })];
    const refused = await attempt({ update: 'c', updates: moving, ordered });
    expect(refused).toMatchObject({ n: 1, writeErrors: [{ index: 1, code: 66 }] });
  },
);

test('an unordered insert reports each duplicate, and inserts the rest', async () => {
  await index({ k: 1 }, { unique: true, sparse: true });
  const documents = [...numbered(9), { _id: 3 }, { _id: 'a', k: 1 }, { _id: 'b', k: 1 }, {}];
  const { n, writeErrors } = await attempt({ insert: 'c', documents, ordered: false });
  expect([n, writeErrors.map(({ index }) => index)]).toEqual([11, [9, 11]]);
});

test.each([0, 1, 40])('a retry of blocks with a failure at %i repeats no increment', async (_id) => {
  await run({ insert: 'c', documents: numbered(90) });
  await run({ update: 'c', updates: [{ q: { _id }, u: { n: 'text' } }] });
  const updates = byId(96, { $inc: { n: 2 } });
  const command = { update: 'c', updates, ordered: false, lsid: { id: `block ${_id}` }, txnNumber: 1 };
  expect(await attempt(command)).toMatchObject({ n: 89, nModified: 89 });
  await run({ update: 'c', updates: [{ q: { _id }, u: { n: _id % 2 } }] });
  await run({ killAllSessions: [], $db: 'admin' });
  expect(await run(command)).toMatchObject({ n: 90, nModified: 90 });
  expect(await find('c', { sort: { _id: 1 } })).toEqual(
    numbered(90).map((one) => ({ ...one, n: one.n + 2 })),
  );
});
