import { randomBytes } from 'node:crypto';
import { afterAll, describe, expect, test } from 'vitest';
import { ByteQueue } from '../../../../src/api/cassandra/wire/byte-queue.ts';
import { takeSegment, toSegments } from '../../../../src/api/cassandra/wire/segments.ts';
import { KEYS, openApiDeployment, USER } from '../../../kit/api-deployment.ts';
import {
  CREATE_KEYSPACE,
  cqlRows,
  errorCodeOf,
  frame,
  inVersion5,
  queryFrame,
  sized,
  startupFrame,
} from '../../../kit/cql-client.ts';
import { MemoryConnection } from '../../../kit/memory-connection.ts';

const { regions, endpoint } = await openApiDeployment('cassandra', { regions: ['A'] });
const run = (text) => regions.until(cqlRows(endpoint('A'), text));
await run(CREATE_KEYSPACE);
await run('CREATE TABLE t (k int PRIMARY KEY, b blob, d duration, v int)');
afterAll(async () => {
  await regions.close();
  expect(regions.failures).toEqual([]);
});

function int(value) {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(value);
  return bytes;
}
const FLAGS = { values: 0x01, skipMetadata: 0x02, keyspace: 0x80, now: 0x100 };
const parameters = (flags, ...parts) => Buffer.concat([Buffer.of(0, 6), int(flags), ...parts]);
const query = (text, flags = 0, ...parts) =>
  inVersion5(frame(7, sized(4, text), parameters(flags, ...parts)));
/** A result after its request charge. */
const resultOf = (response) => response.subarray(38);

function payloadsOf(data, isCompressed) {
  const input = new ByteQueue();
  input.push(data);
  const payloads = [];
  while (input.length > 0) payloads.push(takeSegment(input, isCompressed, Number.POSITIVE_INFINITY));
  return Buffer.concat(payloads);
}

async function connect({ compression = '', key = KEYS.primary, accept = endpoint('A').accept } = {}) {
  const connection = new MemoryConnection(accept);
  const wrapped = (data) => toSegments(data, compression ? 0 : undefined);
  const receive = async () => payloadsOf(await regions.until(connection.receive()), compression !== '');
  const ask = (data) => {
    connection.send(wrapped(data));
    return receive();
  };
  const started = await regions.until(
    connection.request(inVersion5(startupFrame({ COMPRESSION: compression }))),
  );
  expect([started[0], started[4]]).toEqual([0x85, 3]);
  await ask(inVersion5(frame(0x0f, sized(4, `\0${USER}\0${key}`))));
  return { connection, wrapped, receive, ask };
}

describe.each(['', 'lz4'])('segments, with compression "%s"', (compression) => {
  test('go on at another handler, in the middle of a frame and of a segment', async () => {
    const handlers = [];
    const accept = (connection) => handlers[handlers.push(endpoint('A').accept(connection)) - 1];
    const { connection, wrapped } = await connect({ compression, accept });
    const request = query('SELECT k FROM ks.t');
    const input = Buffer.concat([wrapped(request.subarray(0, 12)), wrapped(request.subarray(12))]);
    connection.send(input.subarray(0, -5));
    const next = new MemoryConnection(accept);
    expect(await handlers[1].restore(await handlers[0].suspend())).toBe(true);
    const response = payloadsOf(await regions.until(next.request(input.subarray(-5))), compression !== '');
    expect([response[0], response[4]]).toEqual([0x85, 8]);
  });

  test('carry a frame that is longer than one of them, both ways', async () => {
    const { ask } = await connect({ compression });
    const value = Buffer.concat([randomBytes(150_000), Buffer.alloc(150_000)]);
    await ask(query('INSERT INTO ks.t (k, b) VALUES (1, ?)', FLAGS.values, Buffer.of(0, 1), sized(4, value)));
    expect((await ask(query('SELECT b FROM ks.t WHERE k = 1'))).subarray(-value.length).equals(value)).toBe(
      true,
    );
  });

  test('carry several frames, and may arrive byte by byte', async () => {
    const { connection, wrapped, receive } = await connect({ compression });
    const options = [1, 2].map((stream) => inVersion5(frame(5)).fill(stream, 3, 4));
    for (const byte of wrapped(Buffer.concat(options))) connection.send(Buffer.of(byte));
    const responses = await receive();
    expect([responses[3], responses[responses.length / 2 + 3]]).toEqual([1, 2]);
    expect(responses.toString()).toContain('5/v5');
  });

  test.each([0, -1])('end the connection if byte %i is damaged', async (place) => {
    const { connection, wrapped, receive } = await connect({ compression });
    const damaged = wrapped(inVersion5(frame(5)));
    damaged[(damaged.length + place) % damaged.length] ^= 1;
    connection.send(damaged);
    expect((await receive()).toString()).toContain('CRC mismatch');
    expect(connection.isClosed).toBe(true);
  });

  test('hold at most 64 KiB before sign-in, which the header alone shows', async () => {
    const { connection, wrapped, receive } = await connect({ compression, key: 'wrong' });
    connection.send(wrapped(inVersion5(frame(5, Buffer.alloc(70_000)))).subarray(0, 8));
    expect((await receive()).toString()).toContain('Request is too big');
    expect([connection.isSignedIn, connection.isClosed]).toEqual([false, true]);
  });

  test('cannot add up to a longer frame before sign-in', async () => {
    const { connection, ask } = await connect({ compression, key: 'wrong' });
    const start = inVersion5(frame(5, Buffer.alloc(70_000))).subarray(0, 1000);
    expect((await ask(start)).toString()).toContain('Request is too big');
    expect(connection.isClosed).toBe(true);
  });
});

test('a connection cannot leave version 5', async () => {
  const { ask } = await connect();
  expect((await ask(queryFrame('SELECT * FROM ks.t'))).toString()).toContain('Invalid message version');
});

test('a refused version is answered in version 4, which every driver can go on with', async () => {
  const strict = await openApiDeployment('cassandra', { regions: ['A'], settings: { strict: true } });
  for (const [deployment, version, greatest] of [
    [{ regions, endpoint }, 0x42, 5],
    [strict, 5, 4],
  ]) {
    const response = await deployment.regions.until(
      deployment
        .endpoint('A')
        .connect()
        .request(frame(5).fill(version, 0, 1)),
    );
    expect([response[0], errorCodeOf(response)]).toEqual([0x84, 0x0a]);
    expect(response.toString()).toMatch(new RegExp(`the greatest is ${greatest}$`));
  }
  await strict.regions.close();
});

test('a query, a batch and a preparation can name their keyspace', async () => {
  const { ask } = await connect();
  const keyspace = sized(2, 'ks');
  const insert = (k) => `INSERT INTO t (k) VALUES (${k})`;
  await ask(query(insert(11), FLAGS.keyspace, keyspace));
  await ask(
    inVersion5(
      frame(
        0x0d,
        Buffer.of(0, 0, 1, 0),
        sized(4, insert(12)),
        Buffer.of(0, 0),
        parameters(FLAGS.keyspace, keyspace),
      ),
    ),
  );
  const prepared = await ask(inVersion5(frame(9, sized(4, insert(13)), int(1), keyspace)));
  await ask(inVersion5(frame(0x0a, prepared.subarray(13, 49), parameters(0))));
  expect(await run('SELECT k FROM t WHERE k IN (11, 12, 13)')).toEqual([[11], [12], [13]]);
  expect((await ask(query(insert(14)))).toString()).toContain('No keyspace has been specified');
});

test('now_in_seconds decides what has expired, but removes nothing that other clients see', async () => {
  const { ask } = await connect();
  const now = Math.floor(endpoint('A').nowMs() / 1000);
  const at = (seconds, text) => ask(query(text, FLAGS.now, int(seconds)));
  await at(now, 'INSERT INTO ks.t (k, v) VALUES (20, 1) USING TTL 500');
  const select = 'SELECT ttl(v) FROM ks.t WHERE k = 20';
  expect((await at(now + 100, select)).subarray(-12)).toEqual(Buffer.concat([int(1), int(4), int(400)]));
  expect((await at(now + 500, select)).subarray(-4)).toEqual(int(0));
  await at(now + 10_000_000, 'DELETE d FROM ks.t WHERE k = 20');
  expect(await run('SELECT v FROM t WHERE k = 20')).toEqual([[1]]);
  expect(errorCodeOf(await at(-1, select))).toBe(0x2200);
});

test('the columns of a prepared SELECT are sent again only after they have changed', async () => {
  const { ask } = await connect();
  await run('CREATE TABLE grown (k int PRIMARY KEY)');
  const prepared = await ask(inVersion5(frame(9, sized(4, 'SELECT * FROM ks.grown'), int(0))));
  const execute = async (metadataId) =>
    resultOf(
      await ask(
        inVersion5(frame(0x0a, prepared.subarray(13, 31), metadataId, parameters(FLAGS.skipMetadata))),
      ),
    );
  const withoutColumns = (count) => Buffer.concat([2, 4, count, 0].map(int));
  expect(await execute(prepared.subarray(31, 49))).toEqual(withoutColumns(1));
  await run('ALTER TABLE grown ADD added int');
  const changed = await execute(prepared.subarray(31, 49));
  expect([changed.readInt32BE(4), changed.includes('added')]).toEqual([0x09, true]);
  expect(await execute(changed.subarray(12, 30))).toEqual(withoutColumns(2));
});

test('duration is a native type', async () => {
  const { ask } = await connect();
  expect((await ask(query('SELECT d FROM ks.t WHERE k = 99'))).subarray(-6, -4)).toEqual(Buffer.of(0, 0x15));
});
