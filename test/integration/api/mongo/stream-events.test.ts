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
async function watch(name: string | 1, options = {}) {
  const { cursor } = await regions.until(
    reader.run({ aggregate: name, pipeline: [{ $changeStream: options }], cursor: {} }),
  );
  const getMore = { $numberLong: `${cursor.id.$numberLong ?? cursor.id}` };
  const collection = name === 1 ? '$cmd.aggregate' : name;
  return async (maxTimeMS = 50) => {
    const events = [...cursor.firstBatch];
    for (let { id } = cursor; id !== 0; ) {
      const more = (await regions.until(reader.run({ getMore, collection, maxTimeMS }))).cursor;
      events.push(...more.nextBatch);
      id = more.nextBatch.length === 0 ? 0 : more.id;
    }
    return events;
  };
}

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
  expect((await (await watch(1, { resumeAfter: events[3]._id }))()).map(brief)).toContain('insert a 3');
});

test('a stream reports the last writes to a collection that a rename replaces', async () => {
  for (const name of ['from', 'to']) await run({ create: name });
  const read = await watch('to');
  await run({ insert: 'to', documents: [{ _id: 1 }] });
  await rename('from', 'to', { dropTarget: true });
  expect((await read()).map(brief)).toEqual(['insert to 1', 'rename from', 'invalidate']);
});

test('a stream that is too far behind a drop fails instead of skipping writes', async () => {
  await run({ create: 'a' });
  const read = await watch('a');
  for (let _id = 0; _id < 24; _id++) await run({ insert: 'a', documents: [{ _id, s: 'x'.repeat(1 << 20) }] });
  await run({ drop: 'a' });
  await expect(read()).rejects.toMatchObject({ code: 286 });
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
