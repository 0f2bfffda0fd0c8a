import { deflateSync } from 'node:zlib';
import { afterAll, afterEach, expect, test } from 'vitest';
import { crc32c } from '../../../../src/base/index.ts';
import { KEYS, openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo, messageOf, replyOf } from '../../../kit/mongo-client.ts';
import { runs, seeds } from '../../../kit/properties.ts';

const { regions, endpoint } = await openApiDeployment('mongo', { seed: seeds(1)[0], regions: ['A'] });
const connect = (key?: string) => regions.until(connectMongo(endpoint('A'), key));
const client = await connect();
const run = (command) => regions.until(client.run(command));
await run({ insert: 'c', documents: Array.from({ length: 120 }, (_, _id) => ({ _id })) });
afterEach(() => expect(regions.failures.splice(0)).toEqual([]));
afterAll(() => regions.close());

const int32 = (value) => Buffer.from(Int32Array.of(value).buffer);
function framed(opCode, ...parts) {
  const body = Buffer.concat(parts);
  return Buffer.concat([...[16 + body.length, 1, 0, opCode].map(int32), body]);
}
const PING = messageOf({ ping: 1 });
const compressed = (body, size = body.length) =>
  framed(2012, int32(2013), int32(size), Buffer.of(2), deflateSync(body));

test('messages may be split anywhere, follow each other and carry a checksum', async () => {
  const summed = framed(2013, int32(1), PING.subarray(20), int32(0));
  summed.set(int32(crc32c(summed.subarray(0, -4))), summed.length - 4);
  for (const byte of Buffer.concat([PING, summed])) client.connection.send(Buffer.of(byte));
  for (let count = 0; count < 2; count++) expect(replyOf(await client.connection.receive()).ok).toBe(1);
});

test.each([
  ['a negative length', int32(-1)],
  ['an oversized message', int32(48_000_001)],
  ['an unknown opcode', framed(2002, PING.subarray(16))],
  ['a wrong checksum', framed(2013, int32(1), PING.subarray(20), int32(0))],
  ['an understated uncompressed size', compressed(Buffer.alloc(1 << 20), 100)],
])('%s closes only its own connection', async (_, message) => {
  await expect((await connect()).connection.request(message)).rejects.toThrow('closed');
  expect((await run({ count: 'c' })).n).toBe(120);
});

test('a damaged message gets a reply or a closed connection', async () => {
  const random = regions.random.split('bytes');
  const hello = messageOf({ hello: 1, client: { application: { name: 'a' } }, compression: ['zlib'] });
  const body = hello.subarray(21);
  const samples = [
    hello,
    compressed(hello.subarray(16)),
    framed(2004, int32(0), Buffer.from('admin.$cmd\0'), int32(0), int32(-1), body),
    framed(2013, hello.subarray(16), Buffer.of(1), int32(6 + body.length), Buffer.from('a\0'), body),
  ];
  for (let round = 0; round < runs(8000); round++) {
    const message = Buffer.from(random.pick(samples).subarray(0, random.integer(8, 500)));
    message[random.integer(4, message.length - 1)] = random.pick([0, 1, 255, random.integer(0, 255)]);
    message.writeInt32LE(message.length);
    const connection = endpoint('A').connect();
    // The ping is answered even if the damage has set moreToCome.
    connection.send(Buffer.concat([message, PING]));
    expect((await connection.receive()) !== undefined || connection.isClosed).toBe(true);
    connection.close();
  }
});

test('a wrong value in any field of a command is never an internal error', async () => {
  const index = { key: { a: 1 }, name: 'a', expireAfterSeconds: 1, partialFilterExpression: { a: 1 } };
  const commands = [
    { insert: 'f', documents: [{ _id: 1, a: 1 }], ordered: true, lsid: { id: 1 } },
    {
      find: 'f',
      filter: { _id: { $gt: 0 } },
      sort: { _id: 1 },
      skip: 1,
      limit: 1,
      batchSize: 1,
      hint: '_id_',
    },
    { update: 'f', updates: [{ q: { _id: 1 }, u: { $set: { a: 1 } }, upsert: true }], let: {} },
    { findAndModify: 'f', query: {}, remove: true, fields: { a: 1 }, maxTimeMS: 100 },
    { aggregate: 'f', pipeline: [{ $match: {} }, { $sort: { _id: 1 } }, { $limit: 1 }], cursor: {} },
    { aggregate: 'f', pipeline: [{ $changeStream: { resumeAfter: { _data: '' } } }], cursor: {} },
    { explain: { distinct: 'f', key: 'a' }, readConcern: { afterClusterTime: null } },
    { createIndexes: 'f', indexes: [index] },
    { collMod: 'f', index: { name: 'a', expireAfterSeconds: 1 } },
    { getMore: 1, collection: 'f' },
    { killCursors: 'f', cursors: [1] },
    { shardCollection: 'mongo.s', key: { a: 'hashed' } },
  ];
  function* variants(value) {
    yield* [null, '', -1, 0.5, 1e300, { $numberDouble: 'NaN' }, [], [null], {}, { '': 1 }];
    if (typeof value !== 'object' || value === null) return;
    for (const [name, field] of Object.entries(value))
      for (const variant of variants(field)) yield Object.assign(structuredClone(value), { [name]: variant });
  }
  for (const command of commands.flatMap((valid) => [...variants(valid)]))
    expect((await run(command).catch((error) => error)).code, JSON.stringify(command)).not.toBe(1);
  await regions.run(3000);
  await run({ drop: 'f' });
});

test.each([
  { delete: 'c', deletes: [{ q: {}, limit: 0 }] },
  { aggregate: 'c', pipeline: [{ $out: 'copy' }], cursor: {} },
  { customAction: 'CreateCollection', collection: 'new' },
  { dropDatabase: 1 },
])('a read-only key cannot run %j', async (command) => {
  const reader = await connect(KEYS.primaryReadOnly);
  await expect(regions.until(reader.run(command))).rejects.toMatchObject({ code: 13 });
  expect(await regions.until(reader.find('c'))).toHaveLength(120);
});

test('statements are filters, pipelines or commands', async () => {
  const send = (text, more = {}) =>
    regions.until(endpoint('A').runStatement({ database: 'mongo', container: 'c', text, ...more }));
  const { rows, continuation } = await send('{}');
  expect([...rows, ...(await send('{}', { continuation })).rows]).toHaveLength(120);
  expect((await send('[{"$count":"n"}]')).rows).toEqual([{ n: 120 }]);
  expect((await send('{"count":"c"}')).rows).toEqual([{ n: 120, ok: 1 }]);
  await expect(send('{"drop":"c"}', { isReadOnly: true })).rejects.toThrow('read-only');
  await expect(send('{"a":1,,}')).rejects.toMatchObject({ position: 7 });
});

test('typed rows keep the types and the order of their fields', async () => {
  const send = (text) =>
    regions.until(endpoint('A').runStatement({ database: 'mongo', container: 'typed', text, isTyped: true }));
  const text =
    '{"_id":1,"b":{"$numberLong":"5"},"2":[{"$numberDouble":"2.5"},{"$numberDouble":"3"}],' +
    '"1":{"$numberDecimal":"1.50"},"at":{"$date":"2001-02-03T00:00:00.000Z"}}';
  await send(`{"insert":"typed","documents":[${text}]}`);
  expect((await send('{}')).rows).toEqual([text]);
});

test('idle cursors and transactions expire', async () => {
  const { cursor } = await run({ find: 'c' });
  const session = { lsid: { id: 2 }, txnNumber: 1, autocommit: false };
  await run({ insert: 'c', documents: [{}], ...session, startTransaction: true });
  await regions.run(610_000);
  await expect(run({ getMore: cursor.id, collection: 'c' })).rejects.toMatchObject({ code: 43 });
  await expect(run({ commitTransaction: 1, ...session })).rejects.toMatchObject({ code: 251 });
});
