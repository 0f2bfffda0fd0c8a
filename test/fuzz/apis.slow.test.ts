/** Damaged messages for the real APIs of a simulated region. No API may report a fault of its own. */
import { deflateSync } from 'node:zlib';
import { expect, onTestFinished, test } from 'vitest';
import { ByteQueue } from '../../src/api/cassandra/wire/byte-queue.ts';
import { compress } from '../../src/api/cassandra/wire/lz4.ts';
import { takeSegment, toSegments } from '../../src/api/cassandra/wire/segments.ts';
import { TYPE } from '../../src/api/gremlin/wire/binary-types.ts';
import { KEYS, openApiDeployment, USER } from '../kit/api-deployment.ts';
import {
  CREATE_KEYSPACE,
  cqlRows,
  errorCodeOf,
  frame,
  inVersion5,
  queryFrame,
  sized,
  startupFrame,
} from '../kit/cql-client.ts';
import { createGraph, gremlinClient } from '../kit/gremlin-client.ts';
import { bytesOf } from '../kit/hybrid-rows.ts';
import { connectMongo, messageOf, replyOf } from '../kit/mongo-client.ts';
import { changeset, tableClient } from '../kit/table-client.ts';
import { fuzz } from './mutator.ts';

async function open(api) {
  const { regions, endpoint } = await openApiDeployment(api, { regions: ['A'] });
  onTestFinished(() => regions.close());
  /** Waits in simulated time, and fails if the API has reported a fault. */
  const until = async (work) => {
    const result = await regions.until(work);
    if (regions.failures.length > 0) throw regions.failures.splice(0)[0];
    return result;
  };
  return { endpoint: endpoint('A'), until };
}

const int32 = (value: number) => Buffer.from(Int32Array.of(value).buffer);

const DOCUMENT = {
  ...{
    text: 'é',
    int: 1,
    double: 1.5,
    list: [null, true, { a: [] }],
    long: { $numberLong: '9007199254740993' },
  },
  ...{ decimal: { $numberDecimal: '1.10' }, id: { $oid: '0123456789abcdef01234567' }, min: { $minKey: 1 } },
  ...{ date: { $date: '2030-01-01T00:00:00Z' }, time: { $timestamp: { t: 1, i: 2 } }, code: { $code: 'f' } },
  binary: { $binary: { base64: 'AAEC', subType: '00' } },
  pattern: { $regularExpression: { pattern: 'a+', options: 'i' } },
};
/** Each from its opcode on: the fuzzer adds the length. */
const MONGO_MESSAGES = [
  { hello: 1, client: { application: { name: 'a' } }, compression: ['zlib'] },
  {
    saslStart: 1,
    mechanism: 'SCRAM-SHA-1',
    payload: { $binary: { base64: btoa('n,,n=a,r=b'), subType: '00' } },
  },
  { insert: 'c', documents: [DOCUMENT] },
  { find: 'few', filter: { int: { $in: [1, DOCUMENT] } }, sort: { date: -1 }, projection: { list: 1 } },
  { update: 'few', updates: [{ q: { _id: 1 }, u: { $set: DOCUMENT }, upsert: true }] },
].map((command) => messageOf(command).subarray(12));

function mongoSamples(): Buffer[] {
  const documentOf = (fields) => messageOf(fields).subarray(21);
  const sequence = Buffer.concat([Buffer.from('documents\0'), documentOf(DOCUMENT)]);
  return [
    ...MONGO_MESSAGES,
    Buffer.concat([
      messageOf({ insert: 'c' }).subarray(12),
      Buffer.of(1),
      int32(4 + sequence.length),
      sequence,
    ]),
    Buffer.concat([
      int32(2004),
      bytesOf('00000000 `admin.$cmd` 00 00000000 ffffffff'),
      documentOf({ isMaster: 1 }),
    ]),
    compressedMongo(MONGO_MESSAGES[0]),
  ];
}

function compressedMongo(message: Buffer): Buffer {
  const body = message.subarray(4);
  return Buffer.concat([
    int32(2012),
    message.subarray(0, 4),
    int32(body.length),
    Buffer.of(2),
    deflateSync(body),
  ]);
}

test.each([false, true])('MongoDB messages and BSON, signed in: %s', async (isSignedIn) => {
  const { endpoint, until } = await open('mongo');
  let connection = { isClosed: true };
  await fuzz({
    inputs: 8_000,
    samples: mongoSamples(),
    words: [bytesOf('03 `a` 00 05000000 00'), bytesOf('04 `0` 00'), '$', '.', '__proto__'],
    async feed(input, mutator) {
      if (connection.isClosed)
        connection = isSignedIn ? (await until(connectMongo(endpoint))).connection : endpoint.connect();
      const message = Buffer.concat([int32(12 + input.length), Buffer.alloc(8), input]);
      // Unless flags and length are mostly right, few edits reach the documents. Each asks for a reply.
      const isMessage = message.length > 25 && message.readInt32LE(12) === 2013;
      if (isMessage && mutator.below(20)) message.writeInt32LE(0, 16);
      if (isMessage && mutator.below(2)) message.writeInt32LE(message.length - 21, 21);
      if (isMessage) message[16] &= ~2;
      const sent = isMessage && mutator.below(10) === 0 ? compressedMongo(message.subarray(12)) : undefined;
      const whole = sent ? Buffer.concat([int32(12 + sent.length), Buffer.alloc(8), sent]) : message;
      if (!isMessage && message.length > 25 && message.readInt32LE(12) === 2012 && message[24] === 0)
        message[25] &= ~2;
      for (const chunk of mutator.chunks(whole)) connection.send(chunk);
      const reply = await until(connection.receive());
      return reply?.readInt32LE(12) === 2013 && replyOf(reply).ok === 1;
    },
  });
});

test.each([false, true])('CQL frames, signed in: %s', async (isSignedIn) => {
  const { endpoint, until } = await open('cassandra');
  const columns = 'k int PRIMARY KEY, m map<text, frozen<list<varint>>>, t tuple<inet, decimal>, d duration';
  for (const text of [CREATE_KEYSPACE, `CREATE TABLE ks.t (${columns})`])
    await until(cqlRows(endpoint, text));
  const options = ['CQL_VERSION', '3.0.0', 'COMPRESSION', 'lz4'].map((text) => sized(2, text));
  const startup = frame(1, Buffer.of(0, 2), ...options);
  const signIn = (key) => frame(0x0f, sized(4, `\0${USER}\0${key}`));
  const insert = 'INSERT INTO ks.t (k, m, t, d) VALUES (?, ?, ?, ?)';
  const values = [
    ...['00000001', '00000001 00000001 61 00000009 00000001 00000001 7f'],
    ...['00000004 7f000001 00000005 00000002 7b', '02 04 06'],
  ].map(bytesOf);
  const connect = async () => {
    const opened = endpoint.connect();
    for (const request of [startup, ...(isSignedIn ? [signIn(KEYS.primary)] : [])])
      await opened.request(request);
    return opened;
  };
  let connection = await until(connect());
  const prepare = frame(9, sized(4, insert));
  const prepared = await until(connection.request(prepare));
  const id = isSignedIn ? prepared.subarray(13, 15 + prepared.readUInt16BE(13)) : sized(2, 'id');
  const bound = Buffer.concat([Buffer.of(0, 4), ...values.map((value) => sized(4, value))]);
  const frames = [
    ...[startup, frame(5), signIn('wrong'), prepare, queryFrame(insert, values)],
    frame(0x0b, Buffer.of(0, 1), sized(2, 'STATUS_CHANGE')),
    frame(
      7,
      sized(4, 'SELECT * FROM ks.t WHERE k = 1'),
      bytesOf('0006 3c 00000001 00000002 0102 0008 0000000000000001'),
    ),
    frame(0x0a, id, Buffer.of(0, 6, 1), bound),
    frame(0x0d, Buffer.of(1, 0, 2, 1), id, bound, Buffer.of(0), sized(4, insert), bound, Buffer.of(0, 6, 0)),
  ];
  const compressed = frames.map((one) =>
    Buffer.concat([Buffer.of(4, 1, 0, 1, one[4]), sized(4, compress(one.subarray(9)))]),
  );
  await fuzz({
    inputs: 12_000,
    samples: [...frames, ...frames, ...compressed],
    async feed(input, mutator) {
      if (connection.isClosed) connection = await until(connect());
      const whole = Buffer.concat([input], Math.max(9, input.length));
      whole.writeUInt32BE(whole.length - 9, 5);
      for (const chunk of mutator.chunks(whole)) connection.send(chunk);
      const response = await until(connection.receive());
      expect(errorCodeOf(response), 'a server error').not.toBe(0);
      return errorCodeOf(response) === undefined;
    },
  });
});

test.each([
  { isSignedIn: false, compression: '' },
  { isSignedIn: true, compression: '' },
  { isSignedIn: true, compression: 'lz4' },
])('CQL segments: %o', async ({ isSignedIn, compression }) => {
  const { endpoint, until } = await open('cassandra');
  for (const text of [CREATE_KEYSPACE, 'CREATE TABLE ks.t (k int PRIMARY KEY, d duration)'])
    await until(cqlRows(endpoint, text));
  const wrapped = (data) => toSegments(data, compression ? 0 : undefined);
  const unwrapped = (data) => {
    const input = new ByteQueue();
    input.push(data);
    return takeSegment(input, compression !== '', Number.POSITIVE_INFINITY);
  };
  const connect = async () => {
    const opened = endpoint.connect();
    await opened.request(inVersion5(startupFrame({ COMPRESSION: compression })));
    if (isSignedIn)
      await opened.request(wrapped(inVersion5(frame(0x0f, sized(4, `\0${USER}\0${KEYS.primary}`)))));
    return opened;
  };
  let connection = await until(connect());
  const select = sized(4, 'SELECT * FROM t WHERE k = 1');
  const keyspaceAndNow = bytesOf('0006 00000180 0002 6b73 00000009');
  const prepare = frame(9, select, bytesOf('00000001 0002 6b73'));
  const ids = unwrapped(await until(connection.request(wrapped(inVersion5(prepare))))).subarray(13, 49);
  const insert = sized(4, 'INSERT INTO t (k, d) VALUES (1, 1d) USING TTL 5');
  const frames = [
    ...[frame(5), prepare, frame(7, select, keyspaceAndNow), frame(0x0a, ids, bytesOf('0006 00000002'))],
    frame(0x0d, Buffer.of(0, 0, 1, 0), insert, Buffer.of(0, 0), keyspaceAndNow),
  ].map(inVersion5);
  await fuzz({
    inputs: 2_000,
    samples: frames,
    async feed(input, mutator) {
      if (connection.isClosed) connection = await until(connect());
      const whole = Buffer.concat([input], Math.max(9, input.length));
      whole.writeUInt32BE(whole.length - 9, 5);
      for (const chunk of mutator.chunks(wrapped(whole))) connection.send(chunk);
      const code = errorCodeOf(unwrapped(await until(connection.receive())));
      expect(code, 'a server error').not.toBe(0);
      return code === undefined;
    },
  });
  // Damage to the segments themselves. Each input has a connection of its own, since it may end within a
  // segment.
  await fuzz({
    inputs: 1_000,
    samples: frames.map(wrapped),
    async feed(input, mutator) {
      const own = await until(connect());
      for (const chunk of mutator.chunks(input)) own.send(chunk);
      const isAccepted = !own.isClosed;
      own.close();
      return isAccepted;
    },
  });
});

const typed = (type: string, value: unknown) => ({ '@type': `g:${type}`, '@value': value });
const BYTECODE = typed('Bytecode', {
  step: [
    [
      'inject',
      typed('List', [typed('Int64', 1), typed('Map', ['a', typed('Set', [typed('Double', 'NaN')])])]),
    ],
    [
      'is',
      typed('P', {
        predicate: 'or',
        value: ['neq', 'gt'].map((predicate) => typed('P', { predicate, value: 2 })),
      }),
    ],
    ['V', typed('Vertex', { id: 'v' })],
    ['order', typed('Scope', 'global')],
  ],
});
const GRAPHSON = [
  {
    requestId: 'r',
    op: 'eval',
    args: { gremlin: 'g.inject(x)', bindings: { x: [1, { a: null }] }, batchSize: 2 },
  },
  { requestId: typed('UUID', 'r'), op: 'bytecode', args: { gremlin: BYTECODE } },
  typed('Map', ['requestId', 'r', 'op', 'eval', 'args', typed('Map', ['gremlin', 'g.V().count()'])]),
  { requestId: 'r', op: 'authentication', args: { sasl: btoa('\0/dbs/db/colls/graph\0wrong') } },
].map((request) => JSON.stringify(request));

const text = (value: string) => `${sized(4, value).toString('hex')} `;
const binaryRequest = (op: string, count: number, ...args: string[]) =>
  bytesOf(
    `81 ${'11'.repeat(16)} ${text(op)} 00000000 0000000${count} 0300 ${text('gremlin')} ${args.join('')}`,
  );
const GRAPH_BINARY = [
  binaryRequest(
    'eval',
    2,
    `0300 ${text('g.inject(x)')} 0300 ${text('bindings')} 0a00 00000001 0300 ${text('x')} 0900 00000003`,
    '2300 00000001 7f 2200 00000001 00000001 0f 8800 000007ee 0101 0000000000000000 00000000',
  ),
  binaryRequest(
    'bytecode',
    1,
    `1500 00000003 ${text('inject')} 00000001 0b00 00000002 0100 00000001 fe01`,
    `${text('is')} 00000001 1e00 ${text('neq')} 00000001 0700 3ff0000000000000`,
    `${text('order')} 00000001 1f00 0300 ${text('global')} 00000000`,
  ),
];

test.each([
  [
    'GraphSON',
    'application/vnd.gremlin-v3.0+json',
    GRAPHSON,
    [...Object.keys(TYPE), '[', '{}', 'null,', '"args"', '\\'],
  ],
  [
    'GraphBinary',
    'application/vnd.graphbinary-v1.0',
    GRAPH_BINARY,
    Object.values(TYPE).map((code) => Buffer.of(code, 0)),
  ],
])('Gremlin requests in %s, before and after sign-in', async (_name, mimeType, samples, words) => {
  const { endpoint, until } = await open('gremlin');
  await until(createGraph(endpoint));
  const member = gremlinClient(endpoint);
  await until(member.submit("g.addV().property('id', 'v').property('pk', 'p')"));
  const codeOf = (response: Buffer) =>
    response[0] === 0x81
      ? response.readInt32BE(response[1] ? 2 : 18)
      : JSON.parse(String(response)).status.code;
  await fuzz({
    inputs: 12_000,
    samples,
    words,
    async feed(input) {
      const message = Buffer.concat([sized(1, mimeType), input]);
      const stranger = endpoint.connect();
      await until(stranger.request(message));
      expect(stranger.isSignedIn).toBe(false);
      stranger.close();
      let code = codeOf(await until(member.connection.request(message)));
      while (code === 206) code = codeOf(await until(member.connection.receive()));
      return code < 300;
    },
  });
});

test('Table batches', async () => {
  const { endpoint, until } = await open('table');
  const client = tableClient(endpoint);
  await until(client.send('POST', '/Tables', { TableName: 'things' }));
  const entity = { PartitionKey: 'p', RowKey: 'r', n: '1', 'n@odata.type': 'Edm.Int64', d: 1.5 };
  const batch = changeset([
    ['PUT', "/things(PartitionKey='p',RowKey='r')", entity],
    ['MERGE', "http://localhost/things(PartitionKey='p',RowKey='s%20')?$format=json", { b: true }],
  ]);
  await fuzz({
    inputs: 8_000,
    samples: [batch, batch.replaceAll('\n', '\r\n'), changeset([['POST', '/things', entity]])],
    words: [
      '--b',
      '--c',
      '--',
      '\r\n',
      '\n\n',
      '%',
      "'",
      '"',
      'If-Match: *\n',
      '__proto__: a\n',
      'GET',
      'DELETE',
      'http://[',
    ],
    async feed(input) {
      const { status, text } = await until(client.batch(String(input)));
      expect(status).toBeLessThan(500);
      expect(text).not.toContain('HTTP/1.1 500');
      return text.includes('HTTP/1.1 204');
    },
  });
});
