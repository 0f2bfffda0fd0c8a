import {
  Binary,
  BSON,
  BSONRegExp,
  Code,
  type Db,
  Decimal128,
  Double,
  Long,
  MaxKey,
  MinKey,
  type MongoClient,
  ObjectId,
  Timestamp,
} from 'mongodb';
import mongoose from 'mongoose';
import { beforeAll, describe, expect, test } from 'vitest';
import { codeOf, mongoClients, replicaSetUri } from '../../harness/mongo.ts';
import { connect as connectSql, SDKS } from '../../harness/sdks.ts';
import { TestedServer } from '../../harness/tested-server.ts';

const server = TestedServer.shared('--regions', 'West US');
const connect = mongoClients();
let client: MongoClient;
let db: Db;
let made = 0;
beforeAll(() => {
  client = connect(replicaSetUri(server.apis.mongo));
  db = client.db('shop');
});

const range = (length, make) => Array.from({ length }, (_, n) => make(n));
const ids = (cursor) => cursor.map(({ _id }) => _id).toArray();
async function collectionOf(documents = [], options = {}) {
  const collection = await db.createCollection(`c${made++}`, options);
  if (documents.length > 0) await collection.insertMany(documents);
  return collection;
}

describe('connections', () => {
  test.each([
    { authMechanism: 'SCRAM-SHA-1' },
    { compressors: ['zlib'] },
    { serverApi: { version: '1', strict: true } },
  ])('%j', async (options) => {
    const { collectionName } = await collectionOf([{ _id: 1 }]);
    expect(
      await ids(connect(server.apis.mongo, options).db('shop').collection(collectionName).find()),
    ).toEqual([1]);
  });

  test('a wrong or missing key is refused', async () => {
    const read = (user) =>
      connect(server.apis.mongo.replace(/\/\/[^@]+@/, `//${user}`))
        .db('shop')
        .collections();
    expect([await codeOf(read('orrery:wrong@')), await codeOf(read(''))]).toEqual([18, 13]);
  });

  test.each([
    [{ nonsense: 1 }, 59],
    [{ delete: 'a', deletes: [{ limit: 0 }] }, 40414],
    [{ find: 'a', sort: { $natural: 'x' } }, 2],
    [{ mapReduce: 'a' }, 115],
    [{ find: 'a', returnKey: true }, 115],
    [{ find: 'a', fliter: {} }, 40415],
    [{ find: 'a', filter: 1 }, 14],
    [{ setParameter: 1 }, 115],
    [{ create: 'a$b' }, 73],
    [{ listIndexes: 'absent' }, 26],
    [{ getMore: Long.ONE, collection: 'a' }, 43],
  ])('%j fails with %i', async (command, code) => {
    expect(await codeOf(db.command(command))).toBe(code);
  });
});

describe('documents', () => {
  test('types and field order survive, and SQL reads the item', async () => {
    const values = [
      new Double(5),
      Long.MAX_VALUE,
      new Decimal128('1.10'),
      new Date(5),
      new ObjectId(),
      Number.NaN,
      new Binary(Buffer.from('a'), 5),
      new Timestamp({ t: 1, i: 2 }),
      new BSONRegExp('a', 'i'),
      new Code('f'),
      new MinKey(),
      new MaxKey(),
    ];
    const document = {
      _id: 'a',
      id: 1,
      price: 2,
      order: new Map([
        ['b', 1],
        ['1', 2],
      ]),
      values,
    };
    const collection = await collectionOf([document]);
    expect(Buffer.from(await collection.findOne({}, { raw: true }))).toEqual(
      Buffer.from(BSON.serialize(document)),
    );
    const { items } = connectSql(SDKS[0].sdk, { endpoint: server.endpoint })
      .database('shop')
      .container(collection.collectionName);
    expect((await items.query('SELECT VALUE c.price FROM c').fetchAll()).resources).toEqual([2]);
  });

  test('cursors page, sort, skip and project', async () => {
    const collection = await collectionOf(range(700, (n) => ({ _id: n, group: n % 3 })));
    expect(await ids(collection.find().batchSize(150))).toEqual(range(700, (n) => n));
    const page = collection.find(
      {},
      { sort: { group: -1, _id: 1 }, skip: 1, limit: 2, projection: { group: 0 } },
    );
    expect(await page.toArray()).toEqual([{ _id: 5 }, { _id: 8 }]);
    expect(await ids(collection.find().sort({ $natural: -1 }).limit(1))).toEqual([699]);
    expect(await collection.distinct('group')).toEqual([0, 1, 2]);
    expect(await collection.updateMany({ group: 0 }, { $inc: { group: 1 } })).toMatchObject({
      modifiedCount: 234,
    });
    expect(await collection.deleteMany({ group: 1 })).toMatchObject({ deletedCount: 467 });
    expect([
      await collection.countDocuments({ group: 2 }),
      await collection.estimatedDocumentCount(),
    ]).toEqual([233, 233]);
  });

  test.each([
    [true, [1, 2]],
    [false, [1, 2, 3]],
  ])('ordered: %s after a duplicate', async (ordered, kept) => {
    const collection = await collectionOf();
    const insert = collection.insertMany(
      [1, 2, 1, 3].map((_id) => ({ _id })),
      { ordered },
    );
    await expect(insert).rejects.toMatchObject({ code: 11000, writeErrors: [{ index: 2 }] });
    expect(await ids(collection.find())).toEqual(kept);
  });

  test('an oversized document fails alone', async () => {
    const collection = await collectionOf();
    const documents = [{ _id: 1 }, { text: 'x'.repeat((16 << 20) - 32) }];
    const reply = await collection.db.command({ insert: collection.collectionName, documents });
    expect(reply.writeErrors).toMatchObject([{ index: 1, code: 10334 }]);
    expect(await ids(collection.find())).toEqual([1]);
  });

  test('concurrent upserts all count, and each job is claimed once', async () => {
    const jobs = await collectionOf(range(12, (_id) => ({ _id, open: true })));
    await Promise.all(
      range(12, () => db.collection('counters').updateOne({ _id: 1 }, { $inc: { n: 1 } }, { upsert: true })),
    );
    expect(await db.collection('counters').findOne()).toEqual({ _id: 1, n: 12 });
    const claim = () =>
      jobs.findOneAndUpdate({ open: true }, { $set: { open: false } }, { sort: { _id: 1 } });
    expect(new Set((await Promise.all(range(12, claim))).map(({ _id }) => _id)).size).toBe(12);
  });

  test('a retried write applies once', async () => {
    const collection = await collectionOf([{ _id: 1 }]);
    const session = client.startSession();
    const command = { update: collection.collectionName, updates: [{ q: {}, u: { $inc: { n: 1 } } }] };
    const send = (number) => db.command({ ...command, txnNumber: Long.fromNumber(number) }, { session });
    expect([await send(1000), await send(1000)]).toMatchObject([{ nModified: 1 }, { nModified: 1 }]);
    expect(await codeOf(send(999))).toBe(225);
    expect(await collection.findOne()).toEqual({ _id: 1, n: 1 });
  });

  test('pipelines read and write other collections', async () => {
    const people = await collectionOf([{ _id: 1, name: 'Ada' }]);
    const orders = await collectionOf([
      { by: 1, total: 2 },
      { by: 1, total: 3 },
    ]);
    const totals = await collectionOf([{ _id: 'old' }]);
    const $lookup = { from: people.collectionName, localField: 'by', foreignField: '_id', as: 'person' };
    const $group = { _id: { $first: '$person.name' }, total: { $sum: '$total' } };
    await orders.aggregate([{ $lookup }, { $group }, { $out: totals.collectionName }]).toArray();
    await people
      .aggregate([{ $project: { _id: '$name', seen: 'yes' } }, { $merge: totals.collectionName }])
      .toArray();
    expect(await totals.find().toArray()).toEqual([{ _id: 'Ada', total: 5, seen: 'yes' }]);
    const $merge = { into: totals.collectionName, whenMatched: 'fail' };
    await expect(totals.aggregate([{ $merge }]).toArray()).rejects.toMatchObject({
      code: 11000,
      keyPattern: { _id: 1 },
      keyValue: { _id: 'Ada' },
    });
  });

  test('a validator checks inserts and updates', async () => {
    const collection = await collectionOf([{ age: 1 }], {
      validator: { $jsonSchema: { required: ['age'] } },
    });
    expect(await codeOf(collection.insertOne({}))).toBe(121);
    expect(await codeOf(collection.updateOne({}, { $unset: { age: 1 } }))).toBe(121);
    await collection.insertOne({}, { bypassDocumentValidation: true });
    await db.command({ collMod: collection.collectionName, validationLevel: 'off' });
    await collection.insertOne({});
    expect(await collection.countDocuments()).toBe(3);
  });
});

describe('indexes', () => {
  const point = (x) => ({ type: 'Point', coordinates: [x, 0] });
  const documents = range(100, (n) => ({
    _id: n,
    a: n,
    b: n % 2,
    at: new Date(n),
    tags: [{ k: [n] }],
    place: point(n),
    text: n === 7 ? 'running dogs at the café' : 'cats',
  }));

  test.each([
    [{ a: 1 }, { a: { $gt: 6, $lt: 8 } }],
    [
      { b: 1, a: -1 },
      { b: 1, a: { $in: [6, 7] } },
    ],
    [{ 'tags.k': 1 }, { tags: { $elemMatch: { k: 7 } } }],
    [{ '$**': 1 }, { at: new Date(7) }],
    [{ 'tags.$**': 1 }, { 'tags.k': 7 }],
    [{ text: 'text' }, { $text: { $search: 'cafe' } }],
    [{ text: 'text' }, { $text: { $search: 'dog' } }],
    [{ place: '2dsphere' }, { place: { $near: { $geometry: point(7.01), $maxDistance: 5000 } } }],
    [{ place: '2dsphere' }, { place: { $geoWithin: { $centerSphere: [[7, 0], 0.001] } } }],
  ])('%j serves %j', async (key, filter) => {
    const collection = await collectionOf(documents);
    const name = await collection.createIndex(key);
    expect(await ids(collection.find(filter))).toEqual([7]);
    const { queryPlanner, executionStats } = await collection.find(filter).explain();
    expect(JSON.stringify(queryPlanner.winningPlan)).toContain(`"indexName":"${name}"`);
    expect(executionStats.totalDocsExamined).toBeLessThan(5);
  });

  test('wildcardProjection chooses the fields, and a 2d index permits $near', async () => {
    const collection = await collectionOf(range(3, (n) => ({ _id: n, a: n, b: n, pair: [n, 0] })));
    await collection.createIndexes([
      { key: { '$**': 1 }, wildcardProjection: { a: 1 } },
      { key: { pair: '2d' } },
    ]);
    const stageOf = async (filter) =>
      (await collection.find(filter).explain()).queryPlanner.winningPlan.stage;
    expect([await stageOf({ a: 1 }), await stageOf({ b: 1 })]).toEqual(['FETCH', 'COLLSCAN']);
    expect(await ids(collection.find({ pair: { $near: [1.2, 0] } }))).toEqual([1, 2, 0]);
  });

  test('indexes order by date and by distance', async () => {
    const collection = await collectionOf(documents);
    await collection.createIndexes([{ key: { at: 1 } }, { key: { place: '2dsphere' } }]);
    const newest = () => collection.find().sort({ at: -1 }).limit(2);
    expect(await ids(newest())).toEqual([99, 98]);
    expect((await newest().explain()).executionStats.totalDocsExamined).toBeLessThan(10);
    expect(await ids(collection.find({ place: { $near: { $geometry: point(100) } } }))).toEqual(
      range(100, (n) => 99 - n),
    );
    const $geoNear = { near: point(7.2), distanceField: 'meters', maxDistance: 100_000 };
    expect(await ids(collection.aggregate([{ $geoNear }]))).toEqual([7, 8]);
    await collection.dropIndex('at_1');
    expect((await newest().explain()).queryPlanner.winningPlan).toMatchObject({
      stage: 'SORT',
      inputStage: { stage: 'COLLSCAN' },
    });
  });

  test.each([
    [{}, [{ a: [1, 2] }, { a: 3 }], { a: 2 }],
    [{}, [{}], { a: null }],
    [{ sparse: true }, [{}, {}, { a: 1 }], { a: 1 }],
    [
      { partialFilterExpression: { n: { $gt: 1 } } },
      [
        { a: 1, n: 1 },
        { a: 1, n: 2 },
      ],
      { a: 1, n: 3 },
    ],
  ])('a unique index with %j over %j refuses %j', async (options, existing, duplicate) => {
    const collection = await collectionOf(existing);
    await collection.createIndex({ a: 1 }, { unique: true, ...options });
    await expect(collection.insertOne(duplicate)).rejects.toMatchObject({
      code: 11000,
      keyValue: { a: duplicate.a },
    });
    await collection.dropIndexes();
    await collection.insertOne(duplicate);
    expect(await codeOf(collection.createIndex({ a: 1 }, { unique: true, ...options }))).toBe(11000);
    expect(await collection.indexes()).toHaveLength(1);
  });

  test('TTL indexes expire by a date and by _ts', async () => {
    const byDate = await collectionOf([
      { _id: 1, at: new Date(0) },
      { _id: 2, at: new Date() },
      { _id: 3, at: 0 },
    ]);
    await byDate.createIndex({ at: 1 }, { expireAfterSeconds: 3600 });
    const byWrite = await collectionOf();
    await byWrite.createIndex({ _ts: 1 }, { expireAfterSeconds: 1 });
    await byWrite.insertMany([{ _id: 1 }, { _id: 2, ttl: 3600 }]);
    await expect
      .poll(() => Promise.all([ids(byDate.find()), ids(byWrite.find())]), { timeout: 20_000 })
      .toEqual([[2, 3], [2]]);
  });
});

describe('transactions', () => {
  test.each([
    ['commitTransaction', [2]],
    ['abortTransaction', [1]],
  ])('writes are private until %s', async (end, after) => {
    const collection = await collectionOf([{ _id: 1 }]);
    const session = client.startSession();
    session.startTransaction();
    await collection.insertOne({ _id: 2 }, { session });
    await collection.updateMany({}, { $inc: { n: 1 } }, { session });
    await collection.deleteOne({ _id: 1 }, { session });
    expect(await collection.find({}, { session }).toArray()).toEqual([{ _id: 2, n: 1 }]);
    expect(await collection.find().toArray()).toEqual([{ _id: 1 }]);
    await session[end]();
    expect(await ids(collection.find())).toEqual(after);
  });

  test('concurrent read-modify-writes lose no update', async () => {
    const collection = await collectionOf([{ n: 0 }]);
    const add = async (session) => {
      const { n } = await collection.findOne({}, { session });
      await collection.updateOne({}, { $set: { n: n + 1 } }, { session });
    };
    await Promise.all(range(6, () => client.startSession().withTransaction(add)));
    expect(await collection.findOne()).toMatchObject({ n: 6 });
  });

  test('writes to two collections commit together', async () => {
    const collections = [await collectionOf(), await collectionOf()];
    const both = async (session) => {
      for (const collection of collections) await collection.insertOne({}, { session });
    };
    await client.startSession().withTransaction(both);
    for (const collection of collections) expect(await collection.countDocuments()).toBe(1);
  });

  test('a snapshot session does not see later writes', async () => {
    const collection = await collectionOf([{ _id: 1 }]);
    const session = client.startSession({ snapshot: true });
    expect(await ids(collection.find({}, { session }))).toEqual([1]);
    await collection.insertOne({ _id: 2 });
    expect(await collection.distinct('_id', {}, { session })).toEqual([1]);
  });
});

describe('change streams', () => {
  async function take(stream, count) {
    const events = [];
    while (events.length < count) events.push(await stream.next());
    await stream.close();
    return events;
  }
  async function opened(target, pipeline = []) {
    const stream = target.watch(pipeline, { maxAwaitTimeMS: 50 });
    await stream.tryNext();
    return stream;
  }

  test('events have their types, and every token resumes', async () => {
    const collection = await collectionOf([{ _id: 0 }]);
    const stream = await opened(collection);
    await collection.insertMany([{ _id: 1, old: 1 }, { _id: 2 }]);
    await collection.updateOne({ _id: 1 }, { $set: { a: 1 }, $unset: { old: 1 } });
    await collection.replaceOne({ _id: 1 }, { b: 1 });
    await collection.deleteOne({ _id: 1 });
    const events = await take(stream, 5);
    expect(events).toMatchObject([
      { operationType: 'insert', fullDocument: { _id: 1 }, ns: { db: 'shop' } },
      { operationType: 'insert' },
      { operationType: 'update', updateDescription: { updatedFields: { a: 1 }, removedFields: ['old'] } },
      { operationType: 'replace', fullDocument: { b: 1 } },
      { operationType: 'delete', documentKey: { _id: 1 } },
    ]);
    for (const [at, { _id, ...event }] of events.slice(1).entries())
      expect(await take(collection.watch([], { resumeAfter: events[at]._id }), 1)).toMatchObject([event]);
    const [first] = await take(collection.watch([], { startAtOperationTime: events[0].clusterTime }), 1);
    expect(first.documentKey).toEqual({ _id: 1 });
  });

  test('a database stream sees new collections, and a drop ends a collection stream', async () => {
    const ofDatabase = await opened(client.db('watched'), [{ $match: { 'fullDocument._id': 2 } }]);
    const collection = client.db('watched').collection('new');
    await collection.insertMany([{ _id: 1 }, { _id: 2 }]);
    expect(await take(ofDatabase, 1)).toMatchObject([{ ns: { coll: 'new' }, documentKey: { _id: 2 } }]);
    const stream = await opened(collection);
    await collection.drop();
    expect(await take(stream, 2)).toMatchObject([{ operationType: 'drop' }, { operationType: 'invalidate' }]);
  });
});

test('extension commands create a sharded collection', async () => {
  const action = (customAction, fields = {}) =>
    db.command({ customAction, collection: 'sharded', ...fields });
  await action('CreateCollection', { shardKey: 'user.id', offerThroughput: 20_000 });
  await action('UpdateCollection', { offerThroughput: 19_000, indexes: [{ key: { n: 1 }, name: 'n' }] });
  expect(await action('GetCollection')).toMatchObject({ provisionedThroughput: 19_000 });
  await client.db('admin').command({ shardCollection: 'shop.sharded', key: { 'user.id': 'hashed' } });
  const { resumeAfterTokens } = await action('GetChangeStreamTokens');
  const collection = db.collection('sharded');
  await collection.insertMany(range(30, (n) => ({ _id: n, n, user: { id: n % 10 } })));
  expect(await ids(collection.find().sort({ n: -1 }).limit(2))).toEqual([29, 28]);
  expect(await ids(collection.find({ 'user.id': 3 }))).toEqual([3, 13, 23]);
  expect(await codeOf(collection.insertOne({}))).toBe(61);
  expect(await codeOf(collection.updateOne({ _id: 1 }, { $set: { 'user.id': 2 } }))).toBe(66);
  expect(await codeOf(collection.createIndex({ a: 1 }, { unique: true }))).toBe(67);
  const read = (resumeAfter) =>
    db.command({ aggregate: 'sharded', pipeline: [{ $changeStream: { resumeAfter } }], cursor: {} });
  expect(
    (await Promise.all(resumeAfterTokens.map(read))).flatMap(({ cursor }) => cursor.firstBatch),
  ).toHaveLength(30);
  const single = connect(server.apis.mongo, { maxPoolSize: 1 }).db('shop');
  await single.collection('sharded').findOne();
  expect((await single.command({ getLastRequestStatistics: 1 })).RequestCharge).toBeGreaterThan(0);
});

test('mongoose builds indexes, saves, populates and commits', async ({ onTestFinished }) => {
  const connection = await mongoose.createConnection(server.apis.mongo, { dbName: 'blog' }).asPromise();
  onTestFinished(() => connection.close());
  const User = connection.model('User', new mongoose.Schema({ email: { type: String, unique: true } }));
  const Post = connection.model(
    'Post',
    new mongoose.Schema({ by: { type: 'ObjectId', ref: 'User' }, tags: [String] }, { timestamps: true }),
  );
  await Promise.all([User.init(), Post.init()]);
  const post = await Post.create({ by: await User.create({ email: 'a@example.com' }) });
  expect(await codeOf(User.create({ email: 'a@example.com' }))).toBe(11000);
  post.tags.push('new');
  await connection.transaction((session) => post.save({ session }));
  expect(await Post.findOne({ tags: 'new' }).populate('by').lean()).toMatchObject({
    by: { email: 'a@example.com' },
  });
  expect(await User.syncIndexes()).toEqual([]);
  await connection.dropDatabase();
  expect((await db.admin().listDatabases({ filter: { name: 'blog' } })).databases).toEqual([]);
});
