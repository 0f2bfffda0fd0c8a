import { afterAll, afterEach, expect, test, vi } from 'vitest';
import { ReceivedDocument } from '../../../../src/api/mongo/bson/received-document.ts';
import { decodeDocument, encodeDocument, toExtendedJson } from '../../../../src/api/mongo/index.ts';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo, messageOf } from '../../../kit/mongo-client.ts';

const { regions, endpoint } = await openApiDeployment('mongo', { regions: ['A'] });
const client = await regions.until(connectMongo(endpoint('A')));
const run = (command) => regions.until(client.run(command));
afterEach(() => vi.restoreAllMocks());
afterAll(() => regions.close());

let sessions = 0;
const session = () => ({ lsid: { id: ++sessions }, txnNumber: 1 });
const binary = (bytes) => ({ $binary: { base64: bytes.toString('base64'), subType: '00' } });
const order = (n) => ({
  tenant: `t${n % 3}`,
  rank: (n * 7) % 20,
  email: `${n}@example.com`,
  at: { $date: { $numberLong: `${n * 1000}` } },
  price: { $numberDouble: `${n}` },
  lines: [{ sku: 'a', ids: [{ $oid: 'ab'.repeat(12) }] }, 5],
  unread: { text: 'sent' },
  _id: n,
});
const orders = Array.from({ length: 20 }, (_, n) => order(n));

/** Counts the objects that `work` builds of the field `unread`, from BSON or JSON, before it has a reply. */
async function countBuilt(command) {
  const message = messageOf(command);
  const parse = vi.spyOn(JSON, 'parse');
  const lists = ['keys', 'values', 'entries'].map((name) => vi.spyOn(ReceivedDocument.prototype, name));
  const stringify = vi.spyOn(JSON, 'stringify');
  const reply = await regions.until(client.connection.request(message));
  const built =
    parse.mock.calls.filter(([text]) => text.includes('"text":"sent"')).length +
    stringify.mock.calls.filter(([value]) => value?.unread !== undefined).length +
    lists.flatMap((spy) => spy.mock.calls).length;
  vi.restoreAllMocks();
  const body = decodeDocument(reply, 21);
  expect([body.get('errmsg'), body.get('writeErrors')]).toEqual([undefined, undefined]);
  return { built, cursor: body.get('cursor') };
}

/** The documents of all batches as BSON, and how many were built. */
async function read(command, more = {}) {
  const collection = command.find ?? command.aggregate;
  let { built, cursor } = await countBuilt({
    ...command,
    ...more,
    ...(more.txnNumber && { startTransaction: true }),
  });
  const documents = cursor.get('firstBatch');
  while (cursor.get('id') !== 0n) {
    const getMore = toExtendedJson(cursor.get('id'), false);
    const next = await countBuilt({ getMore, collection, batchSize: 6, ...(more.txnNumber && more) });
    built += next.built;
    cursor = next.cursor;
    documents.push(...cursor.get('nextBatch'));
  }
  return { built, documents: documents.map((one) => encodeDocument(one).toString('hex')) };
}

const INDEXES = [
  { name: 'tenant', key: { tenant: 1, at: -1 } },
  { name: 'email', key: { email: 1, tenant: 1 }, unique: true },
];
await run({ createIndexes: 'plain', indexes: INDEXES });
await run({ shardCollection: 'mongo.sharded', key: { tenant: 'hashed' }, $db: 'admin' });
await run({ createIndexes: 'sharded', indexes: INDEXES });
for (const insert of ['plain', 'sharded']) await run({ insert, documents: orders });
await regions.run(5_000);

const READS = [
  { filter: {} },
  { filter: { _id: 7 } },
  { filter: { tenant: 't1' }, sort: { at: -1 }, skip: 1, limit: 4 },
  { filter: { _id: { $gt: 5 } }, sort: { _id: 1 } },
  { filter: { 'lines.sku': 'a', rank: { $gt: 3 } }, sort: { rank: -1, _id: 1 } },
  { filter: { $expr: { $gt: ['$price', 4] } }, sort: { rank: 1 }, limit: 3 },
];
const PROJECTIONS = [undefined, { 'lines.ids': 1, unread: 1, _id: 0 }, { lines: { sku: 0 }, at: 0 }];

test.each(
  ['plain', 'sharded'].flatMap((name) => [
    [name, 'no session', () => ({})],
    [name, 'a transaction', () => ({ ...session(), autocommit: false })],
    [name, 'a snapshot', () => ({ readConcern: { level: 'snapshot' } })],
  ]),
)('reads of the %s collection in %s build no document, and give the same bytes', async (name, _, more) => {
  for (const { filter, sort, skip, limit } of READS) {
    for (const projection of PROJECTIONS) {
      const find = { find: name, filter, sort, skip, limit, projection, batchSize: 3 };
      const stages = { $match: filter, $sort: sort, $skip: skip, $limit: limit, $project: projection };
      const pipeline = Object.entries(stages).flatMap(([stage, spec]) => (spec ? { [stage]: spec } : []));
      // This operator reads the whole document, and so takes the general path.
      const general = await read({ ...find, filter: { ...filter, $jsonSchema: {} } }, more());
      expect(general.built).toBeGreaterThan(0);
      const expected = { built: 0, documents: general.documents };
      expect(await read(find, more())).toEqual(expected);
      expect(await read({ aggregate: name, pipeline, cursor: { batchSize: 3 } }, more())).toEqual(expected);
    }
  }
});

test.each(['plain', 'sharded'])('a $slice of the %s collection builds no document', async (name) => {
  for (const $slice of [1, -1, 0, [1, 5], [-2, 1]]) {
    const find = { find: name, sort: { _id: 1 }, projection: { lines: { $slice } } };
    const { documents } = await read({ ...find, filter: { $jsonSchema: {} } });
    expect(await read(find)).toEqual({ built: 0, documents });
  }
});

const size = { $bsonSize: '$$ROOT' };

test.each([
  [[{ $group: { _id: '$tenant', bytes: { $sum: size } } }, { $sort: { _id: 1 } }]],
  [[{ $match: { tenant: 't1' } }, { $sort: { at: -1 } }, { $skip: 2 }, { $project: { size, rank: 1 } }]],
  [[{ $sort: { tenant: 1, at: -1 } }, { $group: { _id: '$tenant', size: { $first: size } } }]],
  [[{ $set: { size } }, { $sort: { size: -1, _id: 1 } }, { $project: { size: 1 } }]],
  [[{ $sample: { size: 1 } }, { $project: { _id: 0, isLarge: { $gt: [size, 100] } } }]],
  [[{ $sample: { size: 99 } }, { $sortByCount: size }, { $sort: { _id: 1 } }]],
])('the size of a document is that of its BSON, and it is not built (%#)', async (pipeline) => {
  const general = [{ $match: { $jsonSchema: {} } }, ...pipeline];
  for (const more of [() => ({}), () => ({ ...session(), autocommit: false })]) {
    const { documents } = await read({ aggregate: 'plain', pipeline: general, cursor: {} }, more());
    expect(await read({ aggregate: 'plain', pipeline, cursor: {} }, more())).toEqual({ built: 0, documents });
  }
});

test.each([
  [[{ $unset: 'unread' }, { $project: { size } }]],
  [[{ $set: { size } }]],
  [[{ $project: { size, own: '$stored size' } }]],
  [[{ $project: { size: { $let: { vars: { CURRENT: '$lines' }, in: size } } } }]],
  [[{ $project: { size, text: { $literal: size } } }]],
])('the size of a document changes nothing else in its pipeline (%#)', async (pipeline) => {
  const documents = async (stages) =>
    (await read({ aggregate: 'plain', pipeline: stages, cursor: {} })).documents;
  expect(await documents(pipeline)).toEqual(await documents([{ $match: { $jsonSchema: {} } }, ...pipeline]));
});

test.each([
  ['ordered', () => ({})],
  ['unordered', () => ({ ordered: false })],
  ['retryable', session],
])('%s inserts build no document', async (kind, more) => {
  for (const insert of ['plain', 'sharded']) {
    const documents = orders.map((one) => ({ ...one, _id: `${kind}${one._id}`, email: kind + one.email }));
    for (const part of [documents.slice(0, 1), documents.slice(1)])
      expect((await countBuilt({ insert, documents: part, ...more() })).built).toBe(0);
    const found = await regions.until(client.find(insert, { filter: { _id: `${kind}4` } }));
    expect(found).toMatchObject([{ tenant: 't1', unread: { text: 'sent' }, price: 4 }]);
  }
});

test('the chunks of GridFS are neither parsed nor built', async () => {
  await run({ createIndexes: 'chunks', indexes: [{ name: 'n', key: { files_id: 1, n: 1 }, unique: true }] });
  const data = Buffer.from(Array.from({ length: 255 << 10 }, (_, at) => at * 31));
  const chunk = { files_id: 1, n: 0, data: binary(data), unread: { text: 'sent' }, _id: 1 };
  expect((await countBuilt({ insert: 'chunks', documents: [chunk] })).built).toBe(0);
  await regions.run(5_000);
  const { built, cursor } = await countBuilt({ find: 'chunks', filter: { files_id: 1 }, sort: { n: 1 } });
  expect([built, cursor.get('firstBatch')[0].get('data').bytes.equals(data)]).toEqual([0, true]);
  await expect(run({ insert: 'chunks', documents: [{ ...chunk, _id: 2 }] })).rejects.toMatchObject({
    keyValue: { files_id: 1, n: 0 },
  });
});

test.each(['plain', 'sharded'])('deletes from the %s collection build no document', async (name) => {
  const documents = orders.map((one) => ({
    ...one,
    _id: `d${one._id}`,
    email: `d${one.email}`,
    doomed: true,
  }));
  await run({ insert: name, documents });
  const left = async () => (await run({ count: name, query: { doomed: true } })).n;
  const deleting = async (q, limit) => (await countBuilt({ delete: name, deletes: [{ q, limit }] })).built;
  expect([await deleting({ _id: 'd0', tenant: 't0', rank: 1 }, 1), await left()]).toEqual([0, 20]);
  expect([await deleting({ _id: 'd0', tenant: 't0', rank: 0 }, 1), await left()]).toEqual([0, 19]);
  expect([await deleting({ tenant: 't1', doomed: true }, 0), await left()]).toEqual([0, 12]);
  const { value } = await run({ findAndModify: name, query: { _id: 'd2', tenant: 't2' }, remove: true });
  expect(value).toMatchObject({ _id: 'd2', unread: { text: 'sent' } });
  await deleting({ $jsonSchema: { required: ['doomed', 'unread'] }, rank: { $gt: 15 } }, 0);
  expect(await left()).toBe(7);
  expect([await deleting({ $expr: { $eq: ['$doomed', true] } }, 0), await left()]).toEqual([0, 0]);
});

test('a validator sees the whole of an inserted document', async () => {
  await run({ create: 'checked', validator: { $jsonSchema: { maxProperties: 2, required: ['a'] } } });
  await run({ insert: 'checked', documents: [{ a: 1, _id: 1 }] });
  await expect(run({ insert: 'checked', documents: [{ a: 1, b: 1, _id: 2 }] })).rejects.toMatchObject({
    code: 121,
  });
});
