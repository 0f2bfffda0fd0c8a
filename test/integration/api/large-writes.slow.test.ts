/** The work that large writes do between two offers to yield, and what concurrent writes do to them. */
import { afterAll, afterEach, describe, expect, test, vi } from 'vitest';
import { ScratchBuffer } from '../../../src/base/index.ts';
import { TermCounter } from '../../../src/index/index.ts';
import { Rehearsal } from '../../../src/merge/index.ts';
import { Partition, Transaction } from '../../../src/partition/index.ts';
import { CooperativeScheduler } from '../../../src/runtime/index.ts';
import { openApiDeployment } from '../../kit/api-deployment.ts';
import { CREATE_KEYSPACE, cqlRows } from '../../kit/cql-client.ts';
import { connectMongo } from '../../kit/mongo-client.ts';
import { changeset, tableClient } from '../../kit/table-client.ts';

vi.setConfig({ testTimeout: 120_000 });
const numbers = (length, of = (n) => n) => Array.from({ length }, (_, n) => of(n));
let [stretch, most, total] = [{}, {}, {}];
/** Runs once, at the first offer to yield after a transaction has written. */
let intruder: (() => Promise<unknown>) | undefined;
/** Runs once, when a long commit has taken its LSNs. */
let beforeLongCommit: (() => Promise<unknown>) | undefined;
const restores = [];

function wrap(owner, method, after) {
  const original = owner[method];
  owner[method] = function (...all) {
    return after(original.apply(this, all), all, this);
  };
  restores.push(() => Object.assign(owner, { [method]: original }));
}

function count(name, owner, method, weigh = (_result, _all) => 1) {
  wrap(owner, method, (result, all) => {
    for (const sums of [stretch, total]) sums[name] = (sums[name] ?? 0) + weigh(result, all);
    most[name] = Math.max(most[name] ?? 0, stretch[name]);
    return result;
  });
}

for (const method of ['begin', 'beginInBackground', 'beginBlocking'])
  wrap(CooperativeScheduler.prototype, method, (turn) => () => {
    const intrude = stretch.writes && intruder;
    stretch = {};
    if (!intrude) return turn();
    intruder = undefined;
    return intrude().then(turn);
  });
wrap(CooperativeScheduler.prototype, 'beginBlocking', (turn) => {
  const waiting = beforeLongCommit && Promise.resolve().then(beforeLongCommit);
  beforeLongCommit = undefined;
  return waiting === undefined ? turn : () => waiting.then(turn);
});
count('parsed', JSON, 'parse', (_, [text]) => text.length);
count('printed', JSON, 'stringify', (text) => text?.length ?? 0);
count('tokens', JSON, 'parse');
count('writes', Transaction.prototype, 'write');
count('paths', Array.prototype, 'join', (_, [separator]) => Number(separator === '.'));
let countsLookups = false;
wrap(Partition.prototype, 'recover', (result, _, { items }) => {
  // Every lookup of an item that is not pinned begins here.
  if (!countsLookups) count('lookups', Object.getPrototypeOf(items.dirty), 'get');
  if (!countsLookups) count('applied', Object.getPrototypeOf(items), 'apply');
  countsLookups = true;
  return result;
});
wrap(Rehearsal.prototype, 'run', function* (steps) {
  if (steps.next().done) return;
  total.merges = (total.merges ?? 0) + 1;
  yield;
  yield* steps;
});
count('measured', Buffer, 'byteLength');
count('transcoded', ScratchBuffer.prototype, 'byte');
count('validated', TermCounter.prototype, 'begin');

const { regions, endpoint } = await openApiDeployment(['mongo', 'cassandra', 'table'], {
  regions: ['A', 'B'],
  merge: ({ model }) => model?.api === 'mongo',
});
afterEach(() => expect([intruder, regions.failures]).toEqual([undefined, []]));
afterAll(async () => {
  await regions.close();
  for (const restore of restores) restore();
});

/** Awaits a request and its replication. Each limit must be below a third of the request's whole work. */
async function within(limits, request) {
  [stretch, most, total] = [{}, {}, {}];
  const reply = await regions.until(request);
  await regions.run(300);
  expectWithin(limits);
  return reply;
}

function expectWithin(limits) {
  for (const [name, limit] of Object.entries(limits)) {
    expect.soft(most[name], name).toBeLessThanOrEqual(limit);
    expect.soft(total[name], `all ${name}`).toBeGreaterThan(3 * limit);
  }
}
/** A write's first stretch, in the atomic step, is its longest. */
const COMMIT = { writes: 256, lookups: 256, applied: 32 };
const TEXT = { parsed: 200_000, printed: 200_000 };

/** Sends requests behind a cut, and expects the regions to merge them in steps. */
async function mergedInSteps(requests, limits = TEXT) {
  regions.isolate('B');
  for (const request of requests) await regions.until(request());
  [stretch, most, total] = [{}, {}, {}];
  regions.heal();
  await regions.run(8_000);
  expectWithin(limits);
}

describe('MongoDB', async () => {
  const [a, b, ...others] = await regions.until(
    Promise.all([...'ABAAA'].map((name) => connectMongo(endpoint(name)))),
  );
  const update = (_id, u, client = a) => client.run({ update: 'c', updates: [{ q: { _id }, u }] });
  const read = async (_id) => (await regions.until(b.find('c', { filter: { _id } })))[0];
  const list = numbers(20_000, (i) => ({ i, text: 'x'.repeat(20) }));

  test('a large document is inserted, updated, replaced and read in steps', async () => {
    await within({ transcoded: 30_000 }, a.run({ insert: 'c', documents: [{ _id: 1, list }] }));
    await within(TEXT, update(1, { $inc: { n: 1 } }));
    await within(TEXT, update(1, { $push: { list: { i: -1 } } }));
    await within({ paths: 5_000, ...TEXT }, update(1, { $inc: { 'list.$[].i': 1 } }));
    await within(TEXT, update(1, { $pull: { list: { i: 0 } } }));
    const expected = { _id: 1, list: list.map(({ i, text }) => ({ i: i + 1, text })), n: 1 };
    expect(await within({ transcoded: 10_000 }, b.find('c'))).toEqual([expected]);
    // Until the other region has an update, the item keeps it, and a replacement is compared with it.
    regions.isolate('B');
    await regions.until(update(1, { $inc: { n: 1 } }));
    await within(TEXT, update(1, { list, n: 0 }));
    await regions.until(update(1, { $set: { fromB: 1 } }, b));
    regions.heal();
    await regions.run(5_000);
    expect(await read(1)).toEqual({ _id: 1, list, n: 0, fromB: 1 });
  });

  test('concurrent updates of a large document take turns', async () => {
    await within(TEXT, Promise.all([a, ...others].map((client) => update(1, { $inc: { n: 1 } }, client))));
    expect(total.printed).toBeLessThan(5 * JSON.stringify(list).length);
    expect((await read(1)).n).toBe(4);
  });

  test('a deferred update returns the timestamp that it has stored', async () => {
    const change = { update: { $currentDate: { at: { $type: 'timestamp' } } }, fields: { at: 1 }, new: true };
    const { value } = await within(TEXT, a.run({ findAndModify: 'c', query: { _id: 1 }, ...change }));
    expect(value.at).toEqual((await read(1)).at);
  });

  test('a change stream decodes a large document in steps', async () => {
    const pipeline = [{ $changeStream: { fullDocument: 'updateLookup' } }];
    const { cursor } = await regions.until(a.run({ aggregate: 'c', pipeline, cursor: {} }));
    await regions.until(update(1, { $set: { n: 9 } }));
    const more = await within({ parsed: TEXT.parsed }, a.run({ getMore: cursor.id, collection: 'c' }));
    const [{ fullDocument, updateDescription }] = more.cursor.nextBatch;
    expect([fullDocument, updateDescription.updatedFields]).toEqual([await read(1), { n: 9 }]);
  });

  test('the result of a pipeline is compared in steps, also for its change event', async () => {
    await regions.until(a.run({ insert: 'c', documents: [{ _id: 'piped', list }] }));
    const { cursor } = await regions.until(
      a.run({ aggregate: 'c', pipeline: [{ $changeStream: {} }], cursor: {} }),
    );
    const next = { $mergeObjects: ['$$this', { i: { $add: ['$$this.i', 1] } }] };
    await within(
      { measured: 10_000 },
      update('piped', [{ $set: { list: { $map: { input: '$list', in: next } } } }]),
    );
    const more = await within(
      { measured: 10_000, paths: 1_000 },
      a.run({ getMore: cursor.id, collection: 'c' }),
    );
    expect(more.cursor.nextBatch[0].updateDescription.updatedFields).toEqual(
      Object.fromEntries(list.map(({ i }) => [`list.${i}.i`, i + 1])),
    );
  });

  test.each([
    ['increments', { $inc: { n: 1 } }, { list, n: 3 }],
    [
      'an update of every element',
      { $inc: { 'list.$[].i': 1 } },
      { list: list.map((one) => ({ ...one, i: one.i + 1 })), n: 2 },
    ],
    ['a removal of elements', { $pull: { list: { i: { $lt: 9 } } } }, { list: list.slice(9), n: 2 }],
    ['a replacement', { list, n: 0, other: 1 }, { list, n: 2, other: 1 }],
  ])('regions merge a large document in steps: %s', async (_id, change, expected) => {
    await regions.until(a.run({ insert: 'c', documents: [{ _id, list, n: 0 }] }));
    await regions.run(3_000);
    await mergedInSteps([() => update(_id, change), () => update(_id, { $inc: { n: 2 } }, b)]);
    expect(most.paths ?? 0).toBeLessThan(5_000);
    expect(await read(_id)).toEqual({ _id, ...expected });
    expect(await regions.until(a.find('c', { filter: { _id } }))).toEqual([{ _id, ...expected }]);
  });

  test('a large document that two regions update without a pause counts every update', async () => {
    const increment = async (client) => {
      for (let n = 0; n < 6; n++) await update('increments', { $inc: { m: 1 } }, client);
    };
    await regions.until(Promise.all([a, b].map(increment)));
    await regions.run(5_000);
    expect((await read('increments')).m).toBe(12);
  });

  test('a large replacement that changes nothing is written once, and beats an earlier one', async () => {
    const same = { _id: 3, text: 'x'.repeat(3 << 20) };
    await regions.until(a.run({ insert: 'c', documents: [same] }));
    await regions.run(3_000);
    regions.isolate('B');
    await within({}, update(3, { text: 'earlier' }, b));
    expect(await within({}, update(3, same))).toMatchObject({ n: 1, nModified: 0 });
    expect(total.printed).toBeLessThan(1.5 * same.text.length);
    regions.heal();
    await regions.run(8_000);
    expect((await read(3)).text.length).toBe(same.text.length);
  });

  test('import, export and the console convert a large document in steps', async () => {
    const run = (more) =>
      endpoint('A').runStatement({ database: 'files', container: 'c', text: '', ...more });
    const text = JSON.stringify({ _id: 1, list });
    await regions.until(run({ transfer: { action: 'create', definition: {} } }));
    await within({ tokens: 1_000 }, run({ transfer: { action: 'write', rows: [text] } }));
    for (const more of [{ transfer: { action: 'read' } }, { isTyped: true }])
      expect((await within({ printed: 50_000 }, run(more))).rows).toEqual([text]);
    expect((await regions.until(run({}))).rows).toEqual([{ _id: 1, list }]);
  });

  test('many fields are set in steps', async () => {
    const fields = Object.fromEntries(numbers(5_000, (n) => [`f${n}`, n]));
    await regions.until(a.run({ insert: 'c', documents: [{ _id: 2 }] }));
    await within({ paths: 1_000 }, update(2, { $set: fields }));
    expect(await read(2)).toEqual({ _id: 2, ...fields });
  });

  test('a transaction commits in steps, beside another write', async () => {
    const session = { lsid: { id: 1 }, txnNumber: 1, autocommit: false };
    await regions.until(a.run({ create: 't' }));
    const documents = numbers(1_500, (_id) => ({ _id }));
    await regions.until(a.run({ insert: 't', documents, startTransaction: true, ...session }));
    intruder = async () => {
      await others[0].run({ insert: 't', documents: [{ _id: -1 }] });
      expect(await others[0].find('t')).toEqual([{ _id: -1 }]);
    };
    await within(COMMIT, a.run({ commitTransaction: 1, ...session }));
    expect((await regions.until(b.run({ count: 't' }))).n).toBe(1_501);
  });

  test('a transaction is applied in steps while both regions read and write its collection', async () => {
    const session = { lsid: { id: 2 }, txnNumber: 1, autocommit: false };
    const indexes = [{ key: { e: 1 }, name: 'e', unique: true }];
    await regions.until(a.run({ createIndexes: 'u', indexes }));
    await regions.run(3_000);
    const documents = numbers(1_500, (_id) => ({ _id, e: _id }));
    await regions.until(a.run({ insert: 'u', documents, startTransaction: true, ...session }));
    const counts = new Set();
    const work = async (client, at) => {
      for (let n = 0; ; n++) {
        await client.run({ insert: 'u', documents: [{ e: `${at} ${n}` }] });
        const { n: count } = await client.run({ count: 'u', query: { e: { $gte: 0 } } });
        counts.add(count);
        if (count > 0) return;
      }
    };
    const commit = a.run({ commitTransaction: 1, ...session });
    await within({ applied: COMMIT.applied }, Promise.all([commit, ...[b, ...others].map(work)]));
    expect([...counts]).toEqual([0, 1_500]);
  });

  test('the retry of a commit that has outlasted its deadline waits for it', async () => {
    const session = { lsid: { id: 4 }, txnNumber: 1, autocommit: false };
    const documents = numbers(300, (n) => ({ _id: `late ${n}`, late: true }));
    await regions.until(a.run({ insert: 't', documents, startTransaction: true, ...session }));
    intruder = () => regions.runtime.sleep(6_000, 'a busy process');
    const commit = () => regions.until(a.run({ commitTransaction: 1, ...session }));
    await expect(commit()).rejects.toMatchObject({ code: 6 });
    await commit();
    expect((await regions.until(a.run({ count: 't', query: { late: true } }))).n).toBe(300);
  });

  test('a stream reports a long commit before a later write to another collection', async () => {
    const session = { lsid: { id: 3 }, txnNumber: 1, autocommit: false };
    const pipeline = [{ $changeStream: {} }, { $project: { clusterTime: 1, ns: 1 } }];
    const { cursor } = await regions.until(a.run({ aggregate: 1, pipeline, cursor: {} }));
    const documents = numbers(1_500, (n) => ({ _id: `s${n}` }));
    await regions.until(a.run({ insert: 't', documents, startTransaction: true, ...session }));
    const names = [];
    const watch = async () => {
      while (names.length <= documents.length) {
        const more = await others[1].run({ getMore: cursor.id, collection: '$cmd.aggregate' });
        names.push(...more.cursor.nextBatch.map(({ ns }) => ns.coll));
      }
    };
    beforeLongCommit = async () => {
      await others[0].run({ insert: 'u', documents: [{ e: 'later' }] });
      await regions.runtime.sleep(100, 'a slow commit');
    };
    await regions.until(Promise.all([watch(), a.run({ commitTransaction: 1, ...session })]));
    expect(names.indexOf('u')).toBe(documents.length);
  });
});

test('CQL writes many rows, and a large set, in steps', async () => {
  const send = (text, region = 'A') => cqlRows(endpoint(region, 'cassandra'), text);
  await regions.until(send(CREATE_KEYSPACE));
  await regions.until(send('CREATE TABLE ks.t (p int, c int, n int, s set<int>, PRIMARY KEY (p, c))'));
  for (const where of [`p = -1 AND c IN (${numbers(1_200)})`, `p IN (${numbers(1_200)}) AND c = 0`])
    for (const n of [1, 2])
      await within(COMMIT, send(`BEGIN BATCH UPDATE ks.t SET n = ${n} WHERE ${where} APPLY BATCH`));
  const where = 'WHERE p = -2 AND c = 0';
  const addIn = (region, elements) => send(`UPDATE ks.t SET s = s + {${elements}} ${where}`, region);
  const add = (elements) => addIn('A', elements);
  // The region that has written a row last would not decode it again.
  await regions.until(addIn('B', numbers(40_000)));
  await regions.run(30_000);
  await within(TEXT, Promise.all([-1, -2, -3].map(add)));
  await mergedInSteps([() => add(-4), () => addIn('B', -5)], {});
  // A join decodes only the elements in which the versions differ.
  expect(total.parsed + total.printed).toBeLessThan(10_000);
  await regions.run(30_000);
  // Each region joins the two versions once, and garbage collection keeps that result.
  expect(total.merges).toBe(2);
  expect(await regions.until(send(`SELECT s FROM ks.t ${where}`, 'B'))).toEqual([
    [numbers(40_005, (n) => n - 5)],
  ]);
});

test('a Table transaction reads and writes its entities in steps, and returns their final etags', async () => {
  const client = tableClient(endpoint('A', 'table'));
  const entity = (n) => ({ PartitionKey: 'p', RowKey: `${n}`, text: 'x'.repeat(10_000) });
  await regions.until(client.send('POST', '/Tables', { TableName: 'things' }));
  intruder = () => client.send('POST', '/things', entity('other'));
  const { text } = await within(
    { writes: 16, parsed: 200_000 },
    client.batch(changeset(numbers(100, (n) => ['POST', '/things', entity(n)]))),
  );
  const stored = await regions.until(client.send('GET', "/things(PartitionKey='p',RowKey='0')"));
  expect(text.split(`ETag: ${stored.header('ETag')}`)).toHaveLength(101);
});

describe('items', async () => {
  const { items, resources } = endpoint('A').engine;
  const partitionKey = { paths: ['/pk'] };
  await regions.until(resources.createDatabase({ id: 'large' }));
  for (const more of [{ id: 'c' }, { id: 'u', uniqueKeyPolicy: { uniqueKeys: [{ paths: ['/n'] }] } }])
    await regions.until(resources.createContainer('large', { partitionKey, ...more }));
  const [scope, unique] = ['c', 'u'].map((container) => ({
    path: { database: 'large', container },
    partitionKey: ['p'],
  }));
  const bodyOf = (id, more) => Buffer.from(JSON.stringify({ id, pk: 'p', ...more }));
  const read = async (id, at = scope) =>
    JSON.parse((await regions.until(Promise.resolve(endpoint('B').engine.items.read({ id, ...at })))).body);
  const patchOf = (...operations) => ({
    kind: 'patch',
    id: 'x',
    body: Buffer.from(JSON.stringify({ operations })),
  });
  const patch = patchOf({ op: 'incr', path: '/list/0', value: 1 });

  test('a batch validates its items in steps', async () => {
    const operations = numbers(20, (n) => ({
      kind: 'create',
      body: bodyOf(`${n}`, { list: numbers(3_000) }),
    }));
    await within({ validated: 2 }, items.batch({ operations, ...scope }));
  });

  test('a batch yields between patches', async () => {
    const operations = numbers(100, (n) => ({ ...patch, id: `${n % 10}` }));
    await within({ writes: 20 }, items.batch({ operations, ...scope }));
  });

  test('a large item is patched in steps, and parsed once for a whole batch', async () => {
    const body = bodyOf('x', { list: numbers(200_000) });
    await regions.until(items.create({ body, ...scope }));
    await within(TEXT, Promise.all([1, 2].map(() => items.patch({ id: 'x', ...scope }, patch.body))));
    const operations = numbers(100, (n) => (n === 50 ? { kind: 'read', id: 'x' } : patch));
    const { results } = await within(
      { parsed: TEXT.parsed, writes: 1 },
      items.batch({ operations, ...scope }),
    );
    expect(total.parsed).toBeLessThan(3 * body.length);
    expect(total.printed).toBeLessThan(10 * body.length);
    expect(total.validated).toBeLessThan(10);
    expect([0, 1, 50].map((at) => JSON.parse(results[at].body).list[0])).toEqual([3, 4, 52]);
    expect((await read('x')).list).toEqual(numbers(200_000).with(0, 101));
  });

  test('regions merge patches of a large item in steps', async () => {
    await mergedInSteps(
      [...'AB'].map((name) => () => endpoint(name).engine.items.patch({ id: 'x', ...scope }, patch.body)),
    );
    expect((await read('x')).list[0]).toBe(103);
  });

  test('a batch parses a large item once, also with conditions and a unique key', async () => {
    const body = Buffer.from(`{"id":"x","pk":"p","n":7,"o":{"price":1.50},"list":[${numbers(200_000)}]}`);
    for (const one of [body, bodyOf('taken', { n: 8 })])
      await regions.until(items.create({ body: one, ...unique }));
    const ifAt = (n) => ({
      ...patch,
      body: Buffer.from(
        JSON.stringify({
          ...JSON.parse(patch.body),
          condition: `FROM c WHERE c.list[0] = ${n} AND c.o.price = 1.5`,
        }),
      ),
    });
    const batch = (operations) => within({}, items.batch({ operations, ...unique }));
    expect((await batch(numbers(30, ifAt))).isCommitted).toBe(true);
    expect(total.parsed).toBeLessThan(3 * body.length);
    expect(total.validated).toBeLessThan(10);
    const six = Array(6).fill(patch);
    expect((await batch([...six, ifAt(35), patch])).results[6].error.code).toBe('PreconditionFailed');
    const takeAndLeave = [8, 9].map((value) => patchOf({ op: 'set', path: '/n', value }));
    expect((await batch([...six, ...takeAndLeave])).results[6].error.code).toBe('Conflict');
  });

  test('a batch is refused at the patch that makes the item too large', async () => {
    const grow = patchOf({ op: 'add', path: '/pad', value: 'x'.repeat(900_000) });
    const operations = [...Array(6).fill(patch), grow, patchOf({ op: 'remove', path: '/pad' })];
    const { results } = await regions.until(items.batch({ operations, ...scope }));
    expect(results[6].error.code).toBe('RequestEntityTooLarge');
  });

  test.each([
    ['transact', (body) => items.transact(unique, body)],
    ['transactMany', (body) => items.transactMany({ others: [], ...unique }, ([part]) => body(part))],
  ])('a %s that yields loses no concurrent write, and keeps values unique', async (id, run) => {
    function* increment(transaction) {
      const { n } = JSON.parse(transaction.get(id).body);
      transaction.write(id, { kind: 'put', body: bodyOf(id, { n: n + 1 }) });
      for (let step = 0; step < 20; step++) yield;
    }
    const incrementBeside = (other, n) => {
      intruder = () => items.upsert({ body: bodyOf(other, { n }), ...unique });
      return within({}, run(increment));
    };
    const n = 100 * id.length;
    await regions.until(items.create({ body: bodyOf(id, { n: 0 }), ...unique }));
    await incrementBeside(id, n);
    await incrementBeside('other', -n);
    expect(total.writes).toBe(2);
    await expect(incrementBeside('other', n + 3)).rejects.toMatchObject({ code: 'Conflict' });
    expect(await read(id, unique)).toMatchObject({
      n: n + 2,
      _etag: (await items.read({ id, ...unique })).etag,
    });
  });
});
