// A sharded MongoDB collection whose ranges lie in several shards.
import { describe, expect, test, vi } from 'vitest';
import { shardsOf } from '../../../src/account/index.ts';
import { NodeShards } from '../../../src/cluster/index.ts';
import RECORDED from '../../integration/api/mongo/index-work.json' with { type: 'json' };
import { messageOf } from '../../kit/mongo-client.ts';
import { answerOf, COMMANDS, DOCUMENTS, INDEXES } from '../../kit/mongo-index-cases.mjs';
import { connectTo, nextBatchOf, transactionOf } from './mongo-story.ts';
import { eventsOf, ONE_REGION, outcomeOf, play, WATCH } from './spanning-story.ts';

const KEYS = Array.from({ length: 24 }, (_, k) => k);

const add = (q, n = 1) => ({ update: 's', updates: [{ q, u: { $inc: { n } } }] });
const fill = (run) => run({ insert: 's', documents: KEYS.map((k) => ({ _id: k, k, n: 0 })), ordered: false });

test('over three shards, indexes answer as mongod does, and examine at most twice as much plus 20', () =>
  play(
    { ...ONE_REGION, shards: 3 },
    async ({ run }) => {
      await run({ createIndexes: 's', indexes: INDEXES });
      await run({ insert: 's', documents: DOCUMENTS, ordered: false });
      await run({ renameCollection: 'mongo.s', to: 'mongo.c', $db: 'admin' });
      for (const [name, given] of Object.entries(COMMANDS)) {
        // Several partitions have no common order of insertion.
        if (given.sort?.$natural) continue;
        const command = { ...given, ...(given.find && { batchSize: 10_000 }) };
        const { executionStats } = await run({ explain: command, verbosity: 'executionStats' });
        const { keys, documents, ...answer } = RECORDED[name];
        expect.soft(answerOf(command, await run(command)), name).toEqual(answer);
        if (given.update || given.filter?.$expr?.$and) continue;
        expect.soft(executionStats.totalKeysExamined, `keys of ${name}`).toBeLessThanOrEqual(2 * keys + 20);
        expect
          .soft(executionStats.totalDocsExamined, `documents of ${name}`)
          .toBeLessThanOrEqual(2 * documents + 20);
      }
    },
    { shardKey: 'e' },
  ));

const aggregate = (...pipeline) => ({ aggregate: 's', pipeline, cursor: { batchSize: 1_000 } });
const BY_ID = { $sort: { _id: 1 } };
const point = (n) => ({ type: 'Point', coordinates: [n % 17, n % 13] });
const SAMPLE = Array.from({ length: 150 }, (_, n) => ({
  ...{ _id: n, k: n % 37, n: (n * 7) % 150, g: n % 5, tags: [n % 3, n % 11], at: point(n) },
  text: ['red fox', 'blue owl', 'red owls', 'Fox'][n % 4],
}));
const SCRIPT = [
  { find: 's', sort: { n: -1 }, skip: 7, limit: 30, batchSize: 4 },
  { createIndexes: 's', indexes: [{ key: { k: 1, none: 1 }, name: 'none', unique: true }] },
  { createIndexes: 's', indexes: [{ key: { k: 1, n: 1 }, name: 'n', unique: true }] },
  { insert: 's', documents: [{ _id: 'same n', k: 3, n: 21 }] },
  { insert: 's', documents: [{ _id: 3, k: 3 }] },
  {
    createIndexes: 's',
    indexes: [
      { key: { text: 'text' }, name: 'text' },
      { key: { at: '2dsphere' }, name: 'at' },
      { key: { tags: 1, n: -1 }, name: 'tags' },
      { key: { text: 1, _id: 1 }, name: 'caseless', collation: { locale: 'en', strength: 2 } },
    ],
  },
  { listIndexes: 's' },
  { find: 's', filter: { tags: { $in: [1, 2] } }, sort: { n: -1 }, skip: 3, batchSize: 9 },
  { find: 's', sort: { text: 1, _id: 1 }, limit: 60, collation: { locale: 'en', strength: 2 }, batchSize: 7 },
  { find: 's', filter: { k: 5 }, sort: { n: 1 } },
  { find: 's', filter: { _id: 77 } },
  { count: 's' },
  { count: 's', query: { n: { $gt: 40 } }, skip: 5, limit: 70 },
  { distinct: 's', key: 'tags', query: { g: 2 } },
  { distinct: 's', key: 'k' },
  aggregate({ $group: { _id: '$g', sum: { $sum: '$n' }, top: { $max: '$text' } } }, BY_ID),
  aggregate({ $match: { $text: { $search: 'owl' } } }, { $set: { score: { $meta: 'textScore' } } }, BY_ID),
  aggregate({ $geoNear: { near: point(0), distanceField: 'd', maxDistance: 500_000 } }, BY_ID),
  aggregate({ $lookup: { from: 's', localField: 'g', foreignField: 'n', as: 'other' } }, BY_ID, {
    $limit: 9,
  }),
  aggregate({ $match: { g: 1 } }, { $out: 'out' }),
  { find: 'out', sort: { _id: 1 } },
  aggregate({ $match: { g: 3 } }, { $set: { merged: 1 } }, { $merge: { into: 's', on: ['_id', 'k'] } }),
  { update: 's', updates: [{ q: { n: { $lt: 50 } }, u: { $inc: { n: 1_000 } }, multi: true }] },
  { update: 's', updates: [{ q: { _id: 'new', k: 'new' }, u: { $set: { n: -1 } }, upsert: true }] },
  { findAndModify: 's', query: { g: 4 }, sort: { n: -1 }, update: { $set: { taken: true } }, new: true },
  {
    delete: 's',
    deletes: [
      { q: { tags: 7 }, limit: 0 },
      { q: { _id: 2 }, limit: 1 },
    ],
    ordered: false,
  },
  { validate: 's' },
  { renameCollection: 'mongo.s', to: 'mongo.t', $db: 'admin' },
  { find: 't', sort: { _id: 1 }, batchSize: 40 },
  { drop: 't' },
  { count: 't' },
];

async function answersOver(shards: number, ranges = 4) {
  const answers = [];
  await play(
    { ...ONE_REGION, shards },
    async ({ run, manage, move }) => {
      await run({ insert: 's', documents: SAMPLE, ordered: false });
      await manage('/split', { range: '1' });
      if (shards > 1) await move(2);
      const { count, sharded, indexSizes } = await run({ collStats: 's' });
      answers.push({ count, sharded, hasSize: indexSizes._id_ > 0 });
      for (const command of SCRIPT) {
        const { cursor, uuid: _, ...reply } = await outcomeOf(run(command));
        const rows = cursor?.firstBatch;
        for (let next = cursor; next?.id; rows.push(...next.nextBatch))
          next = (await run(nextBatchOf(cursor))).cursor;
        // Any of several duplicates may be named.
        answers.push({ command, rows, ...reply, ...(command.createIndexes && { errmsg: undefined }) });
      }
    },
    { ranges },
  );
  return answers;
}

test('three shards give the answers of one, also with 140 ranges', async () => {
  const expected = await answersOver(1);
  expect(expected.flatMap(({ code }) => code ?? [])).toEqual([11000, 11000, 11000]);
  expect(await answersOver(3)).toEqual(expected);
  expect(await answersOver(3, 140)).toEqual(expected);
});

test('every shard checks a new unique index, and forgets one that another refuses', () =>
  play({ ...ONE_REGION, shards: 3 }, async ({ run, shardOfKey }) => {
    const keys = [0, 1, 2].map((shard) => KEYS.find((k) => shardOfKey(k) === shard));
    const create = () =>
      run({ createIndexes: 's', indexes: [{ key: { k: 1, u: 1 }, name: 'u', unique: true }] });
    const insert = (_id, k) => run({ insert: 's', documents: [{ _id, k, u: 1 }] });
    for (const k of keys) await insert('first', k);
    for (const k of keys) {
      await insert('second', k);
      await expect(create()).rejects.toMatchObject({ code: 11000 });
      await run({ delete: 's', deletes: [{ q: { _id: 'second' }, limit: 1 }] });
    }
    await create();
    for (const k of keys) await expect(insert('second', k)).rejects.toMatchObject({ code: 11000 });
  }));

test('a duplicate that is written while a unique index is built fails, or makes the index fail', () =>
  play({ ...ONE_REGION, shards: 3 }, async ({ cluster, run, find }) => {
    await fill(run);
    const other = await connectTo(cluster, 'A2');
    const codes = new Set();
    for (const k of KEYS) {
      const indexes = [{ key: { k: 1, n: 1 }, name: 'n', unique: true }];
      const [index, write] = await Promise.all([
        outcomeOf(run({ createIndexes: 's', indexes })),
        cluster
          .sleep(8 * k)
          .then(() => outcomeOf(other.run({ insert: 's', documents: [{ _id: 'twin', k, n: 0 }] }))),
      ]);
      expect([index.code, write.code].sort()).toEqual([11000, undefined]);
      codes.add(index.code);
      expect(await find('s')).toHaveLength(KEYS.length + (write.code ? 0 : 1));
      await run(
        index.code
          ? { delete: 's', deletes: [{ q: { _id: 'twin' }, limit: 0 }] }
          : { dropIndexes: 's', index: 'n' },
      );
    }
    expect(codes.size).toBe(2);
  }));

test('a TTL index expires documents in all shards', () =>
  play({ ...ONE_REGION, shards: 3 }, async ({ cluster, run, find }) => {
    await run({ createIndexes: 's', indexes: [{ key: { at: 1 }, name: 'at', expireAfterSeconds: 1 }] });
    const documents = KEYS.map((k) => ({ k, at: { $date: '2000-01-01T00:00:00Z' } }));
    await run({ insert: 's', documents: [...documents, { _id: 1, k: 1 }] });
    await cluster.until(async () => (await find('s')).length === 1);
  }));

test('a retry finds its first attempt after the range has moved, although it now matches elsewhere', () =>
  play({ ...ONE_REGION, shards: 3 }, async ({ cluster, run, move }) => {
    await fill(run);
    const commands = [0, 1, 2, 3, 4, 5].map((id) => ({
      ...add({ n: 0 }),
      lsid: { id: `r${id}` },
      txnNumber: 1,
    }));
    for (const command of commands) await run(command);
    for (const place of [0, 1]) await move(place);
    // Nodes remember results too.
    for (const name of ['A2', 'A1']) {
      cluster.crash(name);
      await cluster.sleep(5_000);
      await cluster.start(name);
      await cluster.sleep(15_000);
    }
    const again = await connectTo(cluster, 'A2');
    for (const command of commands) expect(await again.run(command)).toMatchObject({ n: 1, nModified: 1 });
    expect(await again.find('s', { filter: { n: 1 } })).toHaveLength(commands.length);
  }));

test('of two attempts that run at once on two nodes, only one writes', () =>
  play({ ...ONE_REGION, shards: 2 }, async ({ cluster, run, find }) => {
    await fill(run);
    const client = { id: 1, host: '', peer: '', key: { key: '', isReadOnly: false }, isVouchedFor: true };
    const runIn = (shard, command) =>
      cluster.running
        .get(cluster.leader('A', shard))
        .node.shards.get(shard)
        .leased.apis.answerNode('mongo', { kind: 'run', client, payload: messageOf(command).subarray(20) });
    for (const k of KEYS.slice(0, 20)) {
      const command = {
        ...{ findAndModify: 's', query: { n: 0 }, update: { $inc: { n: 1 } } },
        ...{ lsid: { id: `twice ${k}` }, txnNumber: 1 },
      };
      await Promise.all([
        // The two orders stand for another client, which changes the first match between the attempts.
        runIn(k % 2, { ...command, sort: { _id: 1 } }),
        cluster.sleep(8 * k).then(() => runIn(1 - (k % 2), { ...command, sort: { _id: -1 } })),
      ]);
      expect(await find('s', { filter: { n: 1 } })).toHaveLength(k + 1);
    }
  }));

test('cursors and change streams continue through moves and splits, and every token resumes', () =>
  play({ ...ONE_REGION, shards: 3 }, async ({ cluster, run, manage, move }) => {
    const stream = (await run({ aggregate: 's', ...WATCH })).cursor;
    await run({ createIndexes: 's', indexes: [{ key: { n: 1 }, name: 'n' }] });
    const documents = Array.from({ length: 400 }, (_, n) => ({ _id: n, k: n % 24, n }));
    await run({ insert: 's', documents, ordered: false });
    const cursors = [];
    for (const sort of [{}, { n: 1 }]) cursors.push((await run({ find: 's', sort, batchSize: 10 })).cursor);
    const events = await eventsOf(run, stream, 400);
    for (const change of [() => move(0), () => manage('/split', { range: '2' }), () => move(3)]) {
      await change();
      for (const cursor of cursors)
        cursor.firstBatch.push(...(await run(nextBatchOf(cursor, { batchSize: 100 }))).cursor.nextBatch);
      await run({ update: 's', updates: [{ q: { n: { $lt: 24 } }, u: { $inc: { m: 1 } }, multi: true }] });
      events.push(...(await eventsOf(run, stream, 24)));
    }
    for (const cursor of cursors)
      cursor.firstBatch.push(...(await run(nextBatchOf(cursor))).cursor.nextBatch);
    const [unsorted, sorted] = cursors.map(({ firstBatch }) => firstBatch.map(({ n }) => n));
    expect([unsorted.sort((a, b) => a - b), sorted]).toEqual(Array(2).fill(documents.map(({ n }) => n)));
    const nameOf = (one) => `${one.documentKey._id} ${one.updateDescription?.updatedFields.m}`;
    expect([events.length, new Set(events.map(nameOf)).size]).toEqual([472, 472]);
    for (const at of [0, 399, 410, 447]) {
      const pipeline = [{ $changeStream: { resumeAfter: events[at]._id } }];
      const { cursor } = await run({ aggregate: 's', pipeline, cursor: { batchSize: 0 } });
      const resumed = (await eventsOf(run, cursor, 472)).map(nameOf);
      expect(resumed).toEqual(expect.arrayContaining(events.slice(at + 1).map(nameOf)));
    }
    // A waiting stream hears of a write to any shard long before its wait ends.
    const writer = await connectTo(cluster, 'A2');
    for (const k of KEYS.slice(0, 8)) {
      const startMs = cluster.runtime.elapsedMs;
      const waiting = run(nextBatchOf(stream, { maxTimeMS: 20_000 }));
      await cluster.sleep(200).then(() => writer.run(add({ _id: k, k })));
      expect((await waiting).cursor.nextBatch).toHaveLength(1);
      expect(cluster.runtime.elapsedMs - startMs).toBeLessThan(1_000);
    }
  }));

test.each([
  ['Session', false],
  ['Strong', false],
  ['Strong', true],
])(
  'at %s, a stream in another region has the writes of all shards before a rename and a drop (a shard has failed over: %s)',
  (level, isFailedOver) =>
    play(
      { shards: 2 },
      async ({ cluster, run, record }) => {
        const reader = await connectTo(cluster, 'C1');
        const $readPreference = { mode: 'nearest' };
        await cluster.sleep(1_000);
        const { cursor } = await reader.run({ aggregate: 1, ...WATCH, $readPreference });
        await fill(run);
        if (isFailedOver) {
          const { status, body } = await cluster.manage('A1', 'POST', '/regions/failover', {
            region: 'B',
            shard: shardsOf(record())[1],
          });
          expect(status, body.message).toBe(200);
          await cluster.sleep(2_000);
        }
        await run({ renameCollection: 'mongo.s', to: 'mongo.t', $db: 'admin' });
        await run({ update: 't', updates: [{ q: {}, u: { $inc: { n: 1 } }, multi: true }] });
        await run({ drop: 't' });
        const events = await eventsOf(reader.run, cursor, 50);
        const names = events.map(({ operationType, ns }) => `${operationType} ${ns.coll}`);
        const each = (name) => KEYS.map(() => name);
        expect(names).toEqual([...each('insert s'), 'rename s', ...each('update t'), 'drop t']);
      },
      { level },
    ),
);

test('a write whose snapshot is lost fails with the label on which drivers repeat the transaction', () =>
  play({ ...ONE_REGION, shards: 2 }, async ({ run, move }) => {
    await fill(run);
    const writes = [add({ _id: 1 }), { delete: 's', deletes: [{ q: { _id: 1 }, limit: 1 }] }];
    const statements = writes.map(() => transactionOf(run));
    for (const statement of statements) await statement({ find: 's' });
    await move(0);
    for (const [at, statement] of statements.entries())
      await expect(statement(writes[at])).rejects.toMatchObject({
        errorLabels: ['TransientTransactionError'],
      });
  }));

test('a write in a transaction gets that label too if its shard does not answer', () =>
  play({ ...ONE_REGION, shards: 2 }, async ({ run }) => {
    const { send } = NodeShards.prototype;
    const spy = vi.spyOn(NodeShards.prototype, 'send').mockImplementation(async function (region, call) {
      return call.name === 'stage' ? 'unknown' : send.call(this, region, call);
    });
    const writing = transactionOf(run)({ insert: 's', documents: [{ k: 1 }] }).finally(() =>
      spy.mockRestore(),
    );
    await expect(writing).rejects.toMatchObject({ errorLabels: ['TransientTransactionError'] });
  }));

describe.each([3, 9])('transactions over %i shards', (shards) => {
  const plan = { ...ONE_REGION, shards };
  const apart = (shardOfKey) => [0, KEYS.find((k) => shardOfKey(k) !== shardOfKey(0))];
  const spread = (run) =>
    run({
      customAction: 'CreateCollection',
      collection: 'wide',
      shardKey: 'k',
      offerThroughput: 6_000 * shards,
    });

  test('one shard key value is written, also if the filter does not name it', () =>
    play(plan, async ({ run, find }) => {
      await spread(run).then(() => fill(run));
      for (const k of KEYS.slice(0, 8)) {
        const statement = transactionOf(run);
        await statement(add({ _id: k }));
        await statement({ insert: 's', documents: [{ _id: `new ${k}`, k, n: 1 }] });
        const { firstBatch } = (await statement({ find: 's', filter: { n: 1 }, sort: { _id: 1 } })).cursor;
        expect(firstBatch).toHaveLength(2 * k + 2);
        expect(await find('s', { filter: { n: 1 } })).toHaveLength(2 * k);
        await statement({ commitTransaction: 1 });
      }
      expect(await find('s', { filter: { n: 1 } })).toHaveLength(16);
    }));

  test('a transaction writes to all shards', () =>
    play(plan, async ({ run, find }) => {
      await spread(run).then(() => fill(run));
      const statement = transactionOf(run);
      await statement({ update: 's', updates: [{ q: {}, u: { $inc: { n: 1 } }, multi: true }] });
      expect(await find('s', { filter: { n: 1 } })).toEqual([]);
      await statement({ commitTransaction: 1 });
      expect(await find('s', { filter: { n: 1 } })).toHaveLength(KEYS.length);
    }));

  test('two transactions that read what the other writes, in another shard, both commit', () =>
    play(plan, async ({ run, find, shardOfKey }) => {
      await spread(run).then(() => fill(run));
      const keys = apart(shardOfKey);
      const both = [transactionOf(run), transactionOf(run)];
      for (const [at, statement] of both.entries()) {
        await statement({ find: 's', filter: { _id: { $in: keys } }, sort: { _id: 1 } });
        await statement(add({ _id: keys[at], k: keys[at] }));
      }
      for (const statement of both) await statement({ commitTransaction: 1 });
      expect(await find('s', { filter: { n: 1 } })).toHaveLength(2);
    }));

  test('the read concern snapshot shows one moment of all shards, and a commit survives a move', () =>
    play(plan, async ({ run, find, record, move }) => {
      await spread(run).then(() => fill(run));
      const reader = transactionOf(run);
      await reader({ find: 's', filter: { _id: 0, k: 0 }, readConcern: { level: 'snapshot' } });
      await run({ update: 's', updates: [{ q: {}, u: { $inc: { n: 1 } }, multi: true }] });
      for (const sort of [{}, { _id: -1 }])
        expect((await reader({ find: 's', filter: { n: 0 }, sort })).cursor.firstBatch).toHaveLength(24);
      await reader({ commitTransaction: 1 });
      const writer = transactionOf(run);
      await writer(add({ _id: 0, k: 0 }));
      for (const place of record().partitions.keys()) await move(place);
      await writer({ commitTransaction: 1 });
      expect(await find('s', { filter: { n: 2 } })).toHaveLength(1);
    }));
});
