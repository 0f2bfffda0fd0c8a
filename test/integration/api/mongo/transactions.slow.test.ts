import { afterEach, describe, expect, test } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';

const TRANSIENT = { errorLabels: ['TransientTransactionError'] };
let opened: { regions; close(): Promise<void> } | undefined;
let sessions = 0;

afterEach(() => opened?.close());

async function open(options = {}) {
  const deployment = await openApiDeployment('mongo', options);
  const { regions } = deployment;
  opened = {
    regions,
    async close() {
      await regions.close();
      expect(regions.failures).toEqual([]);
    },
  };
  const connect = async (region: string) => {
    const client = await regions.until(connectMongo(deployment.endpoint(region)));
    const run = (command: object) => regions.until(client.run(command));
    const find = (collection: string, more = {}) => regions.until(client.find(collection, more));
    /** Each call of the result is one statement of a new transaction. */
    const begin = () => {
      const session = { lsid: { id: ++sessions }, txnNumber: 1, autocommit: false };
      let start: object = { startTransaction: true };
      const statement = (command: object) => {
        const whole = { ...command, ...session, ...start };
        start = {};
        return run(whole);
      };
      return Object.assign(statement, {
        find: async (collection: string, more = {}) =>
          (await statement({ find: collection, batchSize: 100_000, ...more })).cursor.firstBatch,
        commit: (more = {}) => statement({ commitTransaction: 1, ...more }),
      });
    };
    return { run, find, begin, send: client.run };
  };
  return { ...deployment, connect, ...(await connect('A')) };
}

const set = (collection: string, _id: unknown, u: object) => ({
  update: collection,
  updates: [{ q: { _id }, u }],
});
const idsOf = (documents) => documents.map(({ _id }) => _id);

describe('writes', () => {
  test('a commit changes several collections and databases in every region, and an abort none', async () => {
    const { begin, find, run, regions, connect } = await open();
    for (const end of ['abortTransaction', 'commitTransaction']) {
      const transaction = begin();
      await transaction({ insert: 'a', documents: [{ _id: 1 }] });
      await transaction({ insert: 'b', documents: [{ _id: 2 }] });
      await transaction({ insert: 'a', documents: [{ _id: 3 }], $db: 'other' });
      expect([await find('a'), await find('b')]).toEqual([[], []]);
      await transaction({ [end]: 1 });
    }
    expect((await run({ count: 'a', $db: 'other' })).n).toBe(1);
    await regions.run(2_000);
    const remote = await connect('C');
    expect([await remote.find('a'), await remote.find('b')]).toEqual([[{ _id: 1 }], [{ _id: 2 }]]);
  });

  test('a commit spans the shard key values and ranges of a sharded collection', async () => {
    const { begin, run, regions, connect } = await open();
    await run({ customAction: 'CreateCollection', collection: 's', shardKey: 'k', offerThroughput: 30_000 });
    const transaction = begin();
    await transaction({ insert: 's', documents: Array.from({ length: 40 }, (_, k) => ({ _id: k, k })) });
    await transaction({ insert: 'a', documents: [{ _id: 1 }] });
    expect(await transaction.find('s')).toHaveLength(40);
    await transaction.commit({ writeConcern: { w: 3 } });
    await regions.run(10);
    expect(await (await connect('B')).find('s')).toHaveLength(40);
  });

  test('a duplicate of a unique value fails its statement, and a value that it has taken stays its own', async () => {
    const { begin, run, connect, regions } = await open();
    await run({ createIndexes: 'a', indexes: [{ key: { e: 1 }, name: 'e', unique: true }] });
    await run({ insert: 'a', documents: [{ _id: 1, e: 'x' }] });
    const duplicate = { code: 11000, keyValue: { e: 'x' } };
    await expect(begin()({ insert: 'a', documents: [{ e: 'x' }] })).rejects.toMatchObject(duplicate);
    await expect(begin()({ insert: 'a', documents: [{ e: 'y' }, { e: 'y' }] })).rejects.toMatchObject({
      code: 11000,
      index: 1,
    });
    const handover = begin();
    await handover(set('a', 1, { e: 'z' }));
    await handover({ insert: 'a', documents: [{ _id: 2, e: 'x' }] });
    await handover.commit();
    const [first, insert] = [begin(), { insert: 'a', documents: [{ e: 'w' }] }];
    await first(insert);
    await expect(begin()(insert)).rejects.toMatchObject({ code: 112, ...TRANSIENT });
    const plain = (await connect('A')).send(insert).catch(({ code }) => code);
    await run({ ping: 1 });
    await first.commit();
    expect(await regions.until(plain)).toBe(11000);
  });

  test.each([
    ['a document that it read', { _id: 1 }, set('a', 1, { v: 2 })],
    ['a match of its query', { v: 1 }, { delete: 'a', deletes: [{ q: {}, limit: 0 }] }],
    ['an _id that it found absent', { _id: 2 }, { insert: 'a', documents: [{ _id: 2 }] }],
  ])('a commit succeeds after a change of %s', async (_, filter, change) => {
    const { begin, run, find } = await open();
    await run({ insert: 'a', documents: [{ _id: 1, v: 1 }] });
    const transaction = begin();
    await transaction.find('a', { filter, projection: { _id: 0, v: 1 } });
    await run(change);
    await transaction({ insert: 'b', documents: [{ _id: 3 }] });
    await transaction({ insert: 'c', documents: [{ _id: 3 }] });
    await transaction.commit();
    expect([await find('b'), await find('c')]).toEqual([[{ _id: 3 }], [{ _id: 3 }]]);
  });

  const ADD = set('a', 1, { $inc: { n: 1 } });
  const DELETE = { delete: 'a', deletes: [{ q: { _id: 1 }, limit: 1 }] };

  test.each([
    ['an update', ADD, ADD],
    ['a delete', DELETE, ADD],
    ['an update, against a delete', ADD, DELETE],
    ['an insert', { insert: 'a', documents: [{ _id: 2 }] }, { insert: 'a', documents: [{ _id: 2 }] }],
  ])('the first writer of a document wins: %s', async (_, winning, losing) => {
    const { begin, run } = await open();
    await run({ insert: 'a', documents: [{ _id: 1, n: 0 }] });
    const [first, second, third] = [begin(), begin(), begin()];
    await third.find('a');
    await first(winning);
    await expect(second(losing)).rejects.toMatchObject({ code: 112, ...TRANSIENT });
    await first.commit();
    await expect(third(losing)).rejects.toMatchObject({ code: 112, ...TRANSIENT });
  });

  test.each([
    ['its commit', { commitTransaction: 1 }, 2],
    ['its abort', { abortTransaction: 1 }, 1],
    ['its timeout', undefined, 1],
  ])('a plain write waits for a transaction until %s', async (_, end, n) => {
    const { begin, run, find, regions, connect } = await open();
    await run({ insert: 'a', documents: [{ _id: 1, n: 0 }] });
    const [transaction, other] = [begin(), await connect('A')];
    await transaction(ADD);
    await regions.run(1_000);
    const plain = other.send(ADD);
    await regions.run(30_000);
    expect(await find('a')).toEqual([{ _id: 1, n: 0 }]);
    if (end !== undefined) await transaction(end);
    expect(await regions.until(plain)).toMatchObject({ nModified: 1 });
    expect(await find('a')).toEqual([{ _id: 1, n }]);
  });

  test('a waiting write keeps its time limit', async () => {
    const { begin, run } = await open();
    await run({ insert: 'a', documents: [{ _id: 1, n: 0 }] });
    await begin()(ADD);
    await expect(run({ ...ADD, maxTimeMS: 200 })).rejects.toMatchObject({ code: 50 });
  });

  test('a replicated write does not wait, and fails the commit whole', async () => {
    const { begin, run, find, regions, connect } = await open();
    await run({ insert: 'a', documents: [{ _id: 1, n: 0 }] });
    await regions.run(1_000);
    const transaction = begin();
    await transaction(ADD);
    await transaction({ insert: 'b', documents: [{ _id: 3 }] });
    await (await connect('B')).run(ADD);
    await regions.run(1_000);
    expect(await find('a')).toEqual([{ _id: 1, n: 1 }]);
    await expect(transaction.commit()).rejects.toMatchObject({ code: 112, ...TRANSIENT });
    expect(await find('b')).toEqual([]);
  });

  test('a change of a document that a scan only passed by is no conflict', async () => {
    const { begin, run } = await open();
    await run({
      insert: 'a',
      documents: [
        { _id: 1, v: 1 },
        { _id: 2, v: 2 },
      ],
    });
    const transaction = begin();
    await transaction({ update: 'a', updates: [{ q: { v: 2 }, u: { $inc: { n: 1 } } }] });
    await run(set('a', 1, { $inc: { n: 1 } }));
    expect((await transaction.commit()).ok).toBe(1);
  });

  test('a region applies parts together that exceed the send window, behind a backlog', async () => {
    const { begin, run, regions, connect } = await open();
    for (const create of ['a', 'b']) await run({ create });
    await regions.run(1_000);
    regions.isolate('B');
    const large = (count: number) => Array.from({ length: count }, () => ({ text: 'x'.repeat(100_000) }));
    for (let round = 0; round < 10; round++) await run({ insert: 'b', documents: large(3) });
    for (let round = 0; round < 3; round++) {
      const transaction = begin();
      for (const insert of ['a', 'b']) await transaction({ insert, documents: large(20) });
      await transaction.commit();
    }
    const remote = await connect('B');
    regions.heal();
    const seen = new Set();
    for (let round = 0; round < 1_000 && !seen.has(60); round++) {
      await regions.run(10);
      const snapshot = remote.begin();
      const [a, b] = [(await snapshot({ count: 'a' })).n, (await snapshot({ count: 'b' })).n];
      expect(Math.max(0, b - 30)).toBe(a);
      seen.add(a);
    }
    expect(seen).toContain(60);
  });

  test('a repeated commit finds its outcome after a restart', async () => {
    const { begin, crash, regions, connect } = await open();
    const transaction = begin();
    await transaction({ insert: 'a', documents: [{ _id: 1 }] });
    await transaction({ insert: 'b', documents: [{ _id: 1 }] });
    await transaction.commit();
    crash('A');
    await regions.start('A');
    const { run } = await connect('A');
    const again = { commitTransaction: 1, lsid: { id: sessions }, txnNumber: 1, autocommit: false };
    expect((await run(again)).ok).toBe(1);
  });

  test('it creates collections, and indexes on empty ones', async () => {
    const { begin, run } = await open();
    const indexes = [{ key: { e: 1 }, name: 'e', unique: true }];
    const transaction = begin();
    await transaction({ create: 'a' });
    await transaction({ createIndexes: 'a', indexes });
    await transaction({ createIndexes: 'b', indexes });
    await transaction({ insert: 'a', documents: [{ e: 1 }] });
    await transaction.commit();
    await expect(run({ insert: 'a', documents: [{ e: 1 }] })).rejects.toMatchObject({ code: 11000 });
    await begin()({ createIndexes: 'a', indexes });
    const other = [{ key: { f: 1 }, name: 'f' }];
    await expect(begin()({ createIndexes: 'a', indexes: other })).rejects.toMatchObject({ code: 263 });
    await expect(begin()({ drop: 'a' })).rejects.toMatchObject({ code: 263 });
  });

  test('a change stream shows each write of a commit, with its session', async () => {
    const { begin, run } = await open();
    await run({ insert: 'a', documents: [{ _id: 0, v: 0 }] });
    await run({ collMod: 'a', changeStreamPreAndPostImages: { enabled: true } });
    const $changeStream = { fullDocumentBeforeChange: 'whenAvailable' };
    const { cursor } = await run({ aggregate: 'a', pipeline: [{ $changeStream }], cursor: {} });
    const transaction = begin();
    await transaction({ insert: 'a', documents: [{ _id: 1, v: 1 }, { _id: 2 }] });
    await transaction(set('a', 0, { $set: { v: 5 } }));
    await transaction(set('a', 1, { $set: { v: 2 } }));
    await transaction({ delete: 'a', deletes: [{ q: { _id: 2 }, limit: 1 }] });
    await transaction.commit();
    await run(set('a', 1, { $set: { v: 3 } }));
    const events = (await run({ getMore: cursor.id, collection: 'a' })).cursor.nextBatch;
    const session = { txnNumber: 1, lsid: { id: sessions } };
    const update = (_id: number, before: number, v: number) => ({
      operationType: 'update',
      fullDocumentBeforeChange: { _id, v: before },
      updateDescription: { updatedFields: { v } },
    });
    expect(events).toMatchObject([
      { operationType: 'insert', fullDocument: { _id: 1, v: 1 }, ...session },
      { operationType: 'insert', fullDocument: { _id: 2 }, ...session },
      { ...update(0, 0, 5), ...session },
      { ...update(1, 1, 2), ...session },
      { operationType: 'delete', documentKey: { _id: 2 }, ...session },
      update(1, 2, 3),
    ]);
    expect(events.at(-1)).not.toHaveProperty('txnNumber');
  });

  test('--strict keeps a transaction in one collection', async () => {
    const { begin, run } = await open({ settings: { strict: true } });
    const transaction = begin();
    await transaction({ insert: 'a', documents: [{ _id: 1 }, { _id: 2 }] });
    await expect(transaction({ insert: 'b', documents: [{ _id: 1 }] })).rejects.toMatchObject({ code: 263 });
    await expect(begin()({ create: 'c' })).rejects.toMatchObject({ code: 263 });
    await expect(run({ find: 'a', readConcern: { level: 'snapshot' } })).rejects.toMatchObject({ code: 72 });
  });
});

describe('reads', () => {
  test('every kind of read sees one snapshot and its own writes, by index and by scan', async () => {
    const { begin, run, regions } = await open();
    await run({ createIndexes: 'a', indexes: [{ key: { v: 1 }, name: 'v' }] });
    await run({ insert: 'a', documents: [1, 2, 3, 4].map((_id) => ({ _id, v: 10 * _id, w: 10 * _id })) });
    await run({ insert: 'b', documents: [{ _id: 1, v: 10 }] });
    const transaction = begin();
    await transaction.find('missing');
    await run(set('a', 1, { v: 99, w: 99 }));
    await run({ delete: 'a', deletes: [{ q: { _id: 2 }, limit: 1 }] });
    await run({
      insert: 'a',
      documents: [
        { _id: 2, v: 0 },
        { _id: 5, v: 20, w: 20 },
      ],
    });
    await run(set('b', 1, { v: 0 }));
    await transaction(set('a', 3, { v: 5, w: 5 }));
    await transaction({ delete: 'a', deletes: [{ q: { v: 40 }, limit: 1 }] });
    await transaction({ insert: 'a', documents: [{ _id: 6, v: 15, w: 15 }] });
    // Before and after the store has taken the other client's writes.
    for (const waitMs of [0, 5_000]) {
      await regions.run(waitMs);
      for (const field of ['v', 'w']) {
        expect(idsOf(await transaction.find('a', { sort: { [field]: 1 } }))).toEqual([3, 1, 6, 2]);
        expect(idsOf(await transaction.find('a', { filter: { [field]: 20 } }))).toEqual([2]);
        expect((await transaction({ distinct: 'a', key: field })).values).toEqual([5, 10, 15, 20]);
      }
      expect((await transaction({ count: 'a' })).n).toBe(4);
      expect(await transaction.find('a', { filter: { _id: 5 } })).toEqual([]);
      const pipeline = [{ $lookup: { from: 'a', localField: 'v', foreignField: 'v', as: 'same' } }];
      const { cursor } = await transaction({ aggregate: 'b', pipeline, cursor: {} });
      expect(cursor.firstBatch).toEqual([{ _id: 1, v: 10, same: [{ _id: 1, v: 10, w: 10 }] }]);
    }
  });

  test('queries use indexes, and a read of more than 32 MiB is no limit', async () => {
    const { begin, run } = await open({ regions: ['A'] });
    await run({ createIndexes: 'a', indexes: [{ key: { v: 1 }, name: 'v' }] });
    const text = 'x'.repeat(100_000);
    for (let from = 0; from < 400; from += 100)
      await run({
        insert: 'a',
        documents: Array.from({ length: 100 }, (_, at) => ({ _id: from + at, v: from + at, text })),
      });
    const transaction = begin();
    const chargeOf = async (command: object) => {
      await transaction(command);
      return (await run({ getLastRequestStatistics: 1 })).RequestCharge;
    };
    const all = await chargeOf({
      aggregate: 'a',
      pipeline: [{ $group: { _id: 0, n: { $sum: '$v' } } }],
      cursor: {},
    });
    expect(await chargeOf({ find: 'a', sort: { v: -1 }, limit: 1 })).toBeLessThan(all / 20);
    expect(await chargeOf({ find: 'a', filter: { v: 7 } })).toBeLessThan(all / 20);
    await transaction({ insert: 'b', documents: [{}] });
    expect((await transaction.commit()).ok).toBe(1);
  });

  test('a collection that was dropped or renamed after the snapshot does not read as empty', async () => {
    const { begin, run } = await open();
    for (const name of ['a', 'dropped', 'renewed', 'old'])
      await run({ insert: name, documents: [{ _id: 1 }] });
    await run({ create: 'view', viewOn: 'dropped', pipeline: [] });
    const $lookup = { from: 'dropped', pipeline: [], as: 'all' };
    const reads = [
      ...['dropped', 'renewed', 'old', 'new', 'view'].map((find) => ({ find })),
      { aggregate: 'a', pipeline: [{ $lookup }], cursor: {} },
    ];
    const [unaffected, ...transactions] = [begin(), ...reads.map(begin)];
    for (const transaction of [unaffected, ...transactions]) await transaction.find('a');
    for (const drop of ['dropped', 'renewed']) await run({ drop });
    for (const insert of ['renewed', 'later']) await run({ insert, documents: [{ _id: 2 }] });
    await run({ renameCollection: 'mongo.old', to: 'mongo.new', $db: 'admin' });
    const refusal = { code: 246, ...TRANSIENT };
    for (const [at, read] of reads.entries())
      await expect(transactions[at](read)).rejects.toMatchObject(refusal);
    expect([await unaffected.find('a'), await unaffected.find('later')]).toEqual([[{ _id: 1 }], []]);
  });

  test('a split keeps the snapshot and the writes of an open transaction', async () => {
    const { begin, run, regions, connect } = await open();
    await run({ customAction: 'CreateCollection', collection: 's', shardKey: 'k' });
    const keys = [...Array(20).keys()];
    const addOne = { update: 's', updates: [{ q: { k: { $lt: 10 } }, u: { $inc: { v: 1 } }, multi: true }] };
    await run({ insert: 's', documents: keys.map((k) => ({ _id: k, k, v: 0 })) });
    const [writer, reader] = [begin(), begin()];
    await reader.find('s');
    await writer(addOne);
    await run({ delete: 's', deletes: [{ q: { k: { $gte: 15 } }, limit: 0 }] });
    const containerRid = regions.directory.findContainer('mongo', 's').rid;
    await regions.until(regions.directory.execute({ kind: 'beginSplit', containerRid, rangeId: '0' }));
    await regions.run(15_000);
    expect(regions.directory.state.containers[containerRid].partitions).toHaveLength(2);
    await writer(addOne);
    await writer.commit({ writeConcern: { w: 3 } });
    const valuesIn = async (client) => (await client.find('s', { sort: { k: 1 } })).map(({ v }) => v);
    expect(await valuesIn(reader)).toEqual(keys.map(() => 0));
    expect(await valuesIn(await connect('B'))).toEqual(keys.slice(0, 15).map((k) => (k < 10 ? 2 : 0)));
  });

  test('a snapshot session reads one state, in any region, for five minutes', async () => {
    const { run, find, regions, connect } = await open();
    await run({ insert: 'a', documents: [{ _id: 1, v: 1 }] });
    const { cursor } = await run({ find: 'a', readConcern: { level: 'snapshot' } });
    const readConcern = { level: 'snapshot', atClusterTime: cursor.atClusterTime };
    await run(set('a', 1, { v: 2 }));
    await regions.run(2_000);
    expect(await find('a', { readConcern })).toEqual([{ _id: 1, v: 1 }]);
    expect(await (await connect('B')).run({ distinct: 'a', key: 'v', readConcern })).toMatchObject({
      values: [1],
      atClusterTime: cursor.atClusterTime,
    });
    await expect(run({ insert: 'a', documents: [{}], readConcern })).rejects.toMatchObject({ code: 72 });
    await regions.run(305_000);
    await expect(find('a', { readConcern })).rejects.toMatchObject({ code: 239 });
  });
});
