import { afterAll, afterEach, expect, test, vi } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';

vi.setConfig({ testTimeout: 120_000 });
const { regions, endpoint } = await openApiDeployment('mongo');
const [reader, writer] = await regions.until(Promise.all([0, 1].map(() => connectMongo(endpoint('A')))));
/** A client needs some time between its commands. */
const run = (command) => regions.until(writer.run(command).finally(() => regions.runtime.sleep(5, 'client')));
const rename = (from, to, more = {}) =>
  run({ renameCollection: `mongo.${from}`, to: `mongo.${to}`, $db: 'admin', ...more });
afterEach(async () => {
  await run({ dropDatabase: 1 });
  expect(regions.failures).toEqual([]);
});
afterAll(() => regions.close());

/** Opens a stream. The function that it returns reads until nothing more comes. */
async function watch(name: string | 1, options = {}, client = reader) {
  const { cursor } = await regions.until(
    client.run({ aggregate: name, pipeline: [{ $changeStream: options }], cursor: {} }),
  );
  const getMore = { $numberLong: `${cursor.id.$numberLong ?? cursor.id}` };
  const collection = name === 1 ? '$cmd.aggregate' : name;
  return async (maxTimeMS = 50) => {
    const events = [...cursor.firstBatch];
    for (let { id } = cursor; id !== 0;) {
      const more = (await regions.until(client.run({ getMore, collection, maxTimeMS }))).cursor;
      events.push(...more.nextBatch);
      id = more.nextBatch.length === 0 ? 0 : more.id;
    }
    return events;
  };
}

let sessions = 100;
const brief = ({ operationType, ns, documentKey }) =>
  [operationType, ns?.coll, documentKey?._id].join(' ').trim();

async function expectResumable(events, options = {}) {
  for (const [at, { _id }] of events.entries())
    expect((await (await watch(1, { ...options, resumeAfter: _id }))()).map(brief)).toEqual(
      events.slice(at + 1).map(brief),
    );
}

test('a database stream has the order of the writes, and resumes after each event', async () => {
  await run({ create: 'b' });
  const read = await watch(1);
  const names = [...'abababccab'];
  for (const [_id, name] of names.entries()) await run({ insert: name, documents: [{ _id }] });
  const events = await read();
  expect(events.map(brief)).toEqual(names.map((name, _id) => `insert ${name} ${_id}`));
  expect(events[0]).not.toHaveProperty('collectionUUID');
  await expectResumable(events);
});

test('the order holds for writes that arrive while the stream reads, and across pages', async () => {
  const read = await watch(1);
  const write = async () => {
    for (let _id = 0; _id < 400; _id++)
      await writer.run({ insert: _id % 7 < 5 ? 'a' : 'b', documents: [{ _id }] });
  };
  const writing = write();
  const events = await read(2000);
  await regions.until(writing);
  expect(events.map(({ documentKey }) => documentKey._id)).toEqual([...Array(400).keys()]);
});

test('an update by pipeline is an update, unless its changes take more room than the document', async () => {
  await run({
    insert: 'c',
    documents: [
      { _id: 1, pad: 'x'.repeat(300) },
      { _id: 2, q: 1, n: 1 },
    ],
  });
  const read = await watch('c');
  for (const _id of [1, 2]) await run({ update: 'c', updates: [{ q: { _id }, u: [{ $set: { n: 2 } }] }] });
  expect(await read()).toMatchObject([
    { operationType: 'update', updateDescription: { updatedFields: { n: 2 }, removedFields: [] } },
    { operationType: 'replace', fullDocument: { _id: 2, n: 2 } },
  ]);
});

test('showExpandedEvents reports changes of definitions in their place among the writes', async () => {
  const options = { showExpandedEvents: true };
  const [read, readPlain] = [await watch(1, options), await watch(1)];
  const validator = { a: { $exists: false } };
  const index = { v: 2, key: { q: 1 }, name: 'q' };
  await run({ create: 'e', validator });
  await run({ insert: 'e', documents: [{ _id: 1, o: { 0: 1 } }] });
  await run({ createIndexes: 'e', indexes: [index] });
  await run({ update: 'e', updates: [{ q: {}, u: { $set: { 'o.0': 2 } } }] });
  await run({ collMod: 'e', validationLevel: 'moderate' });
  await run({ collMod: 'e', index: { name: 'q', hidden: true } });
  await run({ dropIndexes: 'e', index: 'q' });
  await rename('e', 'f');
  await run({ insert: 'f', documents: [{ _id: 2 }] });
  const events = await read();
  const to = { db: 'mongo', coll: 'f' };
  expect(events).toMatchObject([
    { operationType: 'create', operationDescription: { validator, idIndex: { name: '_id_' } } },
    { operationType: 'insert', ns: { coll: 'e' } },
    { operationType: 'createIndexes', operationDescription: { indexes: [index] } },
    { updateDescription: { updatedFields: { 'o.0': 2 }, disambiguatedPaths: { 'o.0': ['o', '0'] } } },
    {
      operationDescription: { validationLevel: 'moderate' },
      stateBeforeChange: { collectionOptions: { validator } },
    },
    {
      operationDescription: { index: { name: 'q', hidden: true } },
      stateBeforeChange: { indexOptions: { hidden: false } },
    },
    { operationType: 'dropIndexes', operationDescription: { indexes: [index] } },
    { operationType: 'rename', ns: { coll: 'e' }, to, operationDescription: { to } },
    { operationType: 'insert', ns: to },
  ]);
  const [{ info }] = (await run({ listCollections: 1 })).cursor.firstBatch;
  for (const { collectionUUID } of events) expect(collectionUUID).toEqual(info.uuid);
  expect((await readPlain()).map(brief)).toEqual(['insert e 1', 'update e 1', 'rename e', 'insert f 2']);
  await expectResumable(events, options);
});

test('a rename invalidates the streams of both names, and startAfter goes on', async () => {
  for (const name of ['from', 'to']) await run({ insert: name, documents: [{ _id: 0 }] });
  const streams = [await watch('from'), await watch('to')];
  await run({ insert: 'from', documents: [{ _id: 1 }] });
  await rename('from', 'to', { dropTarget: true });
  await run({ insert: 'to', documents: [{ _id: 2 }] });
  const [ofSource, ofTarget] = [await streams[0](), await streams[1]()];
  expect(ofSource.map(brief)).toEqual(['insert from 1', 'rename from', 'invalidate']);
  expect(ofTarget.map(brief)).toEqual(['rename from', 'invalidate']);
  expect((await (await watch('to', { startAfter: ofTarget[1]._id }))()).map(brief)).toEqual(['insert to 2']);
  await expect(watch('other', { resumeAfter: ofSource[0]._id })).rejects.toMatchObject({ code: 260 });
});

test('a stream reports the writes before a drop, and the drop before later writes', async () => {
  await run({ create: 'a' });
  const [ofDatabase, ofCollection] = [await watch(1), await watch('a')];
  await run({ insert: 'a', documents: [{ _id: 0 }] });
  expect((await ofCollection()).map(brief)).toEqual(['insert a 0']);
  for (const _id of [1, 2]) {
    await run({ insert: 'a', documents: [{ _id }] });
    await run({ drop: 'a' });
  }
  await run({ insert: 'a', documents: [{ _id: 3 }] });
  expect((await ofCollection()).map(brief)).toEqual(['insert a 1', 'drop a', 'invalidate']);
  const events = await ofDatabase();
  expect(events.map(brief).join()).toBe('insert a 0,insert a 1,drop a,insert a 2,drop a,insert a 3');
  await expectResumable(events);
});

test('a stream reports the last writes to a collection that a rename replaces', async () => {
  for (const name of ['from', 'to']) await run({ create: name });
  const read = await watch('to');
  await run({ insert: 'to', documents: [{ _id: 1 }] });
  await rename('from', 'to', { dropTarget: true });
  expect((await read()).map(brief)).toEqual(['insert to 1', 'rename from', 'invalidate']);
});

test('a stream that is far behind a drop gets every write', async () => {
  await run({ create: 'a' });
  const read = await watch('a');
  for (let _id = 0; _id < 24; _id++) await run({ insert: 'a', documents: [{ _id, s: 'x'.repeat(1 << 20) }] });
  await run({ drop: 'a' });
  expect((await read()).map(brief).slice(23)).toEqual(['insert a 23', 'drop a', 'invalidate']);
});

test('the events of a transaction have the order of its statements across collections', async () => {
  for (const name of 'abc') await run({ create: name });
  const read = await watch(1);
  const names = [...'cbbacabbc'];
  const lsid = { id: { $binary: { base64: Buffer.alloc(16, 7).toString('base64'), subType: '04' } } };
  const session = { lsid, txnNumber: { $numberLong: '1' }, autocommit: false };
  for (const [_id, name] of names.entries())
    await run({
      insert: name,
      documents: [{ _id }],
      ...session,
      ...(_id === 0 && { startTransaction: true }),
    });
  await run({ commitTransaction: 1, ...session, $db: 'admin' });
  const events = await read();
  expect(events.map(brief)).toEqual(names.map((name, _id) => `insert ${name} ${_id}`));
  await expectResumable(events);
});

test('a stream goes on after a rename into another database', async () => {
  await run({ create: 'a' });
  const read = await watch(1);
  await run({ insert: 'a', documents: [{ _id: 0 }] });
  await run({ renameCollection: 'mongo.a', to: 'other.a', $db: 'admin' });
  await run({ insert: 'b', documents: [{ _id: 1 }] });
  const inserts = (await read()).filter(({ operationType }) => operationType === 'insert');
  expect(inserts.map(brief)).toEqual(['insert a 0', 'insert b 1']);
});

test('a database stream has the inserts that a failed $out has committed', async () => {
  await run({ insert: 'a', documents: [{ _id: 0, s: 'x'.repeat(1 << 20) }, { _id: 1 }] });
  const read = await watch(1);
  const pipeline = [{ $sort: { _id: 1 } }, { $set: { _id: 7 } }, { $out: 'b' }];
  await expect(run({ aggregate: 'a', pipeline, cursor: {} })).rejects.toMatchObject({ code: 11000 });
  expect((await read()).map(({ operationType }) => operationType)).toEqual(['insert', 'drop']);
});

// The expected values are answers of MongoDB 7.0.
test.each([
  [{ $push: { a: { $each: [4, 5] } } }, { 'a.3': 4, 'a.4': 5 }],
  [{ $push: { e: 4 } }, { e: [4] }],
  [{ $push: { a: { $each: [4], $position: 0 } } }, { a: [4, 1, 2, 3] }],
  [{ $push: { a: { $each: [4], $sort: 1 } } }, { a: [1, 2, 3, 4] }],
  [{ $push: { a: { $each: [null, 4], $slice: 9 } } }, { 'a.3': null, 'a.4': 4 }],
  [{ $push: { a: { $each: [4], $slice: 3 } } }, { a: [1, 2, 3] }],
  [{ $addToSet: { a: 4 } }, { a: [1, 2, 3, 4] }],
  [{ $set: { a: [1, 2, 3, 4] } }, { a: [1, 2, 3, 4] }],
  [{ $set: { a: [1, 9, 3] } }, { a: [1, 9, 3] }],
  [{ $set: { 'a.0': 8, 'a.2': 9 } }, { 'a.0': 8, 'a.2': 9 }],
  [{ $set: { 'e.1': 9 } }, { 'e.1': 9 }],
  [{ $set: { 'o.1': { x: 2, y: 2 } } }, { 'o.1': { x: 2, y: 2 } }],
  [{ $set: { 'o.$[].x': 1 } }, { 'o.1': { x: 1, y: 1 } }],
  [{ $pop: { a: 1 } }, { a: [1, 2] }],
  [{ $set: { 'a.1': 9 } }, { 'a.1': 9 }],
  [{ $set: { 'a.5': 9 } }, { 'a.5': 9 }],
  [{ $set: { 'o.1.x': 9 } }, { 'o.1.x': 9 }],
  [{ $unset: { 'o.1.x': 1 } }, {}, { removedFields: ['o.1.x'] }],
  [{ $inc: { 'a.$[]': 1 } }, { a: [2, 3, 4] }],
  [{ $set: { s: { x: 1, y: 3 } } }, { s: { x: 1, y: 3 } }],
  [{ $set: { 's.y': 3 } }, { 's.y': 3 }],
  [{ $set: { 'n.y.z': 3 } }, { n: { y: { z: 3 } } }],
  [[{ $set: { a: [1, 2] } }], {}, { truncatedArrays: [{ field: 'a', newSize: 2 }] }],
  [[{ $set: { a: [1, 2, 3, 4] } }], { 'a.3': 4 }],
  [[{ $set: { 's.y': 3 } }], { s: { x: 1, y: 3 } }],
  [[{ $set: { e: [1] } }], { e: [1] }],
])('the updateDescription of %j, alone and in transactions', async (u, updatedFields, more = {}) => {
  const fields = {
    a: [1, 2, 3],
    e: [],
    o: [{ x: 1 }, { x: 2, y: 1 }],
    s: { x: 1, y: 2 },
    p: 'x'.repeat(300),
  };
  await run({ insert: 'c', documents: [0, 1, 2, 3].map((_id) => ({ _id, ...fields })) });
  const read = await watch('c');
  await run({ update: 'c', updates: [{ q: { _id: 0 }, u }] });
  const lsid = {
    id: { $binary: { base64: Buffer.alloc(16, ++sessions).toString('base64'), subType: '04' } },
  };
  const session = { lsid, txnNumber: { $numberLong: '1' }, autocommit: false };
  const updates = [2, 1].map((_id) => ({ q: { _id }, u }));
  await run({ update: 'c', updates, ...session, startTransaction: true });
  await run({ commitTransaction: 1, ...session, $db: 'admin' });
  const next = { ...session, txnNumber: { $numberLong: '2' } };
  const twice = [u, { $set: { z: 1 } }].map((u) => ({ q: { _id: 3 }, u }));
  await run({ update: 'c', updates: twice, ...next, startTransaction: true });
  await run({ commitTransaction: 1, ...next, $db: 'admin' });
  const expected = { updatedFields, removedFields: [], truncatedArrays: [], ...more };
  expect((await read()).map((event) => event.updateDescription)).toEqual([
    ...Array(4).fill(expected),
    { updatedFields: { z: 1 }, removedFields: [], truncatedArrays: [] },
  ]);
});

test('with one write region, a closed stream that had read every write resumes to the drop', async () => {
  const single = await openApiDeployment('mongo', { multipleWriteRegions: false });
  const client = await single.regions.until(connectMongo(single.endpoint('A')));
  const send = (command) => single.regions.until(client.run(command));
  const open = async ($changeStream) =>
    (await send({ aggregate: 'a', pipeline: [{ $changeStream }], cursor: {} })).cursor;
  await send({ insert: 'a', documents: [{ _id: 0 }] });
  const { id, postBatchResumeToken } = await open({});
  await send({ killCursors: 'a', cursors: [{ $numberLong: `${id.$numberLong ?? id}` }] });
  await send({ drop: 'a' });
  await single.regions.run(100);
  const { firstBatch } = await open({ resumeAfter: postBatchResumeToken });
  await single.regions.close();
  expect(firstBatch.map(brief)).toEqual(['drop a', 'invalidate']);
});

test('only expanded events report views', async () => {
  const expanded = { showExpandedEvents: true };
  await run({ create: 'c' });
  await run({ create: 'old', viewOn: 'c' });
  await run({ create: 'older', viewOn: 'c' });
  const [read, readPlain] = [await watch(1, expanded), await watch(1)];
  const pipeline = [{ $match: { a: 1 } }];
  await run({ insert: 'c', documents: [{ _id: 1 }] });
  await run({ create: 'v', viewOn: 'c', pipeline });
  await run({ collMod: 'v', viewOn: 'c', pipeline: [] });
  await run({ drop: 'v' });
  await run({ drop: 'old' });
  await run({ insert: 'c', documents: [{ _id: 2 }] });
  await regions.run(2000);
  const [events, plain] = [await read(), await readPlain()];
  const all = ['insert c 1', 'create v', 'modify v', 'drop v', 'drop old', 'insert c 2'];
  expect(events.map(brief)).toEqual(all);
  expect(
    events.slice(1, 4).map(({ _id, clusterTime, wallTime, ns, operationType, ...rest }) => rest),
  ).toEqual([
    { operationDescription: { viewOn: 'c', pipeline } },
    { operationDescription: { viewOn: 'c', pipeline: [] } },
    {},
  ]);
  expect(plain.map(brief)).toEqual(['insert c 1', 'insert c 2']);
  await expectResumable(events, expanded);
  const after = async ({ _id }, options) =>
    (await (await watch(1, { ...options, resumeAfter: _id }))()).map(brief);
  expect(await after(plain[0], expanded)).not.toContain('create older');
  expect(await after(events[1])).toEqual(['insert c 2']);
  // A stream that reports no views loses nothing when their records are deleted.
  await regions.run(400_000);
  expect(endpoint('A').engine.account.purged.names.filter(({ isView }) => isView)).toHaveLength(2);
  expect(await after(plain[0])).toEqual(['insert c 2']);
  expect(await after(events[1])).toEqual(['insert c 2']);
  await expect(after(events[1], expanded)).rejects.toMatchObject({ code: 286 });
});
