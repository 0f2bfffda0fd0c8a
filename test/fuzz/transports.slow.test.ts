/** The parsers below the APIs, each fed damaged input in memory. */
import { EventEmitter } from 'node:events';
import { isIP } from 'node:net';
import { expect, test } from 'vitest';
import { toJsonText } from '../../src/api/sql/encodings/binary-json.ts';
import { parseBatch } from '../../src/api/sql/http/batch-body.ts';
import { routeOf } from '../../src/api/sql/http/route.ts';
import { directMode } from '../../src/api/sql/index.ts';
import { VersionVector } from '../../src/causality/index.ts';
import { serveTunnel } from '../../src/cluster/routing/tunnel.ts';
import { DatabaseError } from '../../src/errors/index.ts';
import { ProtocolError } from '../../src/replication/transport/frame-sequence.ts';
import {
  countEntries,
  decodeEntries,
  decodeMessage,
  encodeEntries,
  encodeMessage,
  readFrameHead,
} from '../../src/replication/transport/wire.ts';
import { PlainConnections } from '../../src/runtime/http/plain-connections.ts';
import { createNodeRuntime } from '../../src/runtime/index.ts';
import { VALUE_CALLS } from '../../src/runtime/net/call-encodings.ts';
import { TcpChannel } from '../../src/runtime/net/node-network.ts';
import { behindProxies, clientAddress } from '../../src/runtime/net/proxy-protocol.ts';
import { sized } from '../kit/cql-client.ts';
import { GREETING, responsesIn, STEPS } from '../kit/direct-client.ts';
import { bytesOf, streamOf } from '../kit/hybrid-rows.ts';
import { accepts, fuzz } from './mutator.ts';

const turn = () => new Promise(setImmediate);
const OK = { status: 200, headers: [], body: '{}' };

/** As much of a socket as the parsers use. What they put back, or leave in it, is `unread`. */
class FakeSocket extends EventEmitter {
  readonly remoteAddress = '127.0.0.1';
  unread = Buffer.alloc(0);
  writable = true;
  #isPaused = false;

  receive(chunk: Buffer): void {
    if (this.#isPaused || this.listenerCount('data') === 0) this.unread = Buffer.concat([this.unread, chunk]);
    else if (this.writable) this.emit('data', chunk);
  }

  isPaused = () => this.#isPaused;
  pause = () => this.#setPaused(true);
  resume = () => this.#setPaused(false);
  unshift = (bytes) => Object.assign(this, { unread: Buffer.concat([bytes, this.unread]) });
  write = () => true;
  destroy = () => Object.assign(this, { writable: false }).emit('close');

  #setPaused(isPaused: boolean): this {
    this.#isPaused = isPaused;
    return this;
  }
}

test('the HTTP fast path serves a request whole, or hands over every byte of it', async () => {
  let requests = [];
  let isHandedOver = false;
  const connections = new PlainConnections({
    bodyBytesMax: 1_000,
    handler: (request) => requests.push(request) && OK,
    handOver: () => {
      isHandedOver = true;
    },
  });
  await fuzz({
    inputs: 20_000,
    samples: [
      'GET /dbs/d HTTP/1.1\r\nHost: h\r\nConnection: keep-alive\r\nx-ms-date: now\r\n\r\n',
      'POST /dbs?a=b HTTP/1.1\r\nhost: h\r\ncontent-length: 10\r\nx-a: \r\n\r\n{"id":"d"}',
    ],
    words: [
      '\r\n',
      '\n',
      ': ',
      'content-length: 3\r\n',
      'transfer-encoding: chunked\r\n',
      'constructor: a\r\n',
    ],
    async feed(input, mutator) {
      const socket = new FakeSocket();
      requests = [];
      isHandedOver = false;
      connections.accept(socket);
      for (const chunk of mutator.chunks(input)) socket.receive(chunk);
      await turn();
      socket.destroy();
      const [request] = requests;
      const served = request === undefined ? 0 : input.indexOf('\r\n\r\n') + 4 + request.body.length;
      expect(request?.body.length ?? 0).toBe(Number(request?.headers['content-length'] ?? 0));
      if (isHandedOver || request) expect(socket.unread.equals(input.subarray(served))).toBe(true);
      return request !== undefined;
    },
  });
  connections.close();
});

test('a PROXY header names an address, and leaves the rest of the stream alone', () => {
  const binary = (rest: string) => bytesOf(`0d0a0d0a000d0a515549540a ${rest} \`rest\``);
  return fuzz({
    inputs: 20_000,
    samples: [
      ...['PROXY TCP4 10.0.0.1 10.0.0.2 1 2\r\nrest', 'PROXY TCP6 ::1 ::2 1 2\r\nrest', 'PROXY UNKNOWN\r\n'],
      ...['21 11 000c 0a000001 0a000002 0001 0002', `21 21 0024 ${'20'.repeat(36)}`, '20 00 0000'].map(
        binary,
      ),
    ],
    feed(input, mutator) {
      const socket = new FakeSocket();
      let isAccepted = false;
      behindProxies(['127.0.0.1'], () => {
        isAccepted = true;
      })(socket);
      for (const chunk of mutator.chunks(input)) socket.receive(chunk);
      expect(isIP(clientAddress(socket))).toBeGreaterThan(0);
      expect(socket.unread.equals(input.subarray(input.length - socket.unread.length))).toBe(true);
      return isAccepted;
    },
  });
});

test('direct mode answers whole frames or closes', () => {
  const tasks = [];
  const protocol = directMode({ ...createNodeRuntime(), soon: (task) => tasks.push(task) });
  return fuzz({
    inputs: 20_000,
    samples: [GREETING, ...Object.values(STEPS).flat()],
    feed(input, mutator) {
      const output = [];
      const connection = {
        ...{ host: 'localhost', port: 1, write: (data) => output.push(Buffer.from(data)) > 0 },
        ...{ pause: () => undefined, resume: () => undefined, close: () => undefined },
      };
      const handler = ({ target }) => (routeOf(target) ? OK : { ...OK, status: 404 });
      const served = protocol.accept(connection, { handler, bodyBytesMax: 10_000, peer: '127.0.0.1' });
      for (const chunk of [...(mutator.below(20) ? [GREETING] : []), ...mutator.chunks(input)]) {
        served.onData(chunk, false);
        while (tasks.length > 0) tasks.shift()();
      }
      served.onClose();
      return responsesIn(Buffer.concat(output)).some(({ status }) => status === 200);
    },
  });
});

const BINARY_JSON = [
  ...['e2 05 1f d0 d1 d2 e8', 'e5 0c 02 c9 feff cb 0100000000002000', 'e1 cc 0000000000000080'],
  ...['ea 0a 2c 83 `é"` 82 `pk` c3 04', 'e9 3f c1 0100 `x`', '76 1032547698badcfe 1032547698badcfe'],
  ...['7a 05 13 53 0c', '7c 03 `a` 2008', '7e 02 c120', '71 01 01 fbf0', 'f0 cd 01 0000c03f'],
  'f2 f0 d8 01 02 ff 02',
].map(bytesOf);

test('binary JSON becomes valid JSON or is refused', () =>
  fuzz({
    inputs: 40_000,
    samples: BINARY_JSON,
    feed: (input) =>
      accepts(DatabaseError, () =>
        JSON.parse(toJsonText(Buffer.concat([Buffer.of(0x80), input])).toString()),
      ),
  }));

test('a HybridRow batch is decoded or refused', () => {
  const rows = [
    '81 7054e17f 47 14000000 02000000 05`["p"]` 05 80e92c81`x` 1408 07`Exclude` 030c',
    '81 7054e17f 13 04000000 02000000 01`y` 0710`new` 01000000 1409 03`"e"`',
  ].map(bytesOf);
  return fuzz({
    inputs: 20_000,
    samples: [...rows, streamOf(...rows)],
    // A damaged row gets a right checksum, or it would not be read.
    feed: (input) => accepts(DatabaseError, () => parseBatch(input[1] === 0xf0 ? input : streamOf(input))),
  });
});

const vector = new VersionVector([[1023, 2 ** 40]]);
const PEER_FRAMES = [
  ...[
    { kind: 'hello', version: 8, account: 'a', epoch: 7, region: 'A', origin: 3, wants: [1, 2] },
    { kind: 'subscribe', rows: [{ partition: 1, vector, known: vector }] },
    { kind: 'report', releasedBytes: 2 ** 50, rows: [{ partition: 1, vector }] },
    { kind: 'rows', rows: [{ partition: 1, origin: 2, vector, ageMs: 700 }] },
    { kind: 'unsubscribe', partitions: [1, 2] },
    { kind: 'ask', askedAtMs: 12.5, roundTripMs: -1, helpHops: 3 },
  ].map((message) => encodeMessage(200, message)),
  encodeEntries(7, [{ partition: 1, entries: [Buffer.from('first'), Buffer.from('second')] }]),
];

test('the frames of peers are cut from the stream, and decoded or refused', () =>
  fuzz({
    inputs: 40_000,
    samples: [
      ...PEER_FRAMES,
      ...PEER_FRAMES.map((frame) => Buffer.concat([sized(4, frame), sized(4, frame)])),
    ],
    feed(input, mutator) {
      const socket = new FakeSocket();
      const channel = new TcpChannel(socket, 'listener');
      const frames = [input];
      channel.onFrame((frame) => frames.push(frame));
      for (const chunk of mutator.chunks(input)) socket.receive(chunk);
      expect(channel.arrivingBytes).toBeLessThanOrEqual(input.length);
      const decode = (frame) =>
        readFrameHead(frame).isEntries ? [countEntries(frame), decodeEntries(frame)] : decodeMessage(frame);
      return frames.filter((frame) => accepts(ProtocolError, () => decode(frame))).length > 0;
    },
  }));

test("a peer's call is decoded or refused, and encodes to an equal one", () =>
  fuzz({
    inputs: 8_000,
    samples: [
      { id: 1, question: ['operate', { shard: 300, body: Buffer.from('{}'), at: -1.5, id: '\ud800' }] },
      [
        { id: 2, answer: new Map([[1n, new Set([null, true])]]) },
        { id: 3, answer: new Float32Array(2) },
      ],
    ].map((content) => Buffer.from(VALUE_CALLS.encode(content))),
    feed(input) {
      if (!accepts(Error, () => VALUE_CALLS.decode(input))) return false;
      const content = VALUE_CALLS.decode(input);
      expect(VALUE_CALLS.decode(Buffer.from(VALUE_CALLS.encode(content)))).toEqual(content);
      return true;
    },
  }));

test("a tunnel's first frame describes a client, or the tunnel closes", () =>
  fuzz({
    inputs: 8_000,
    samples: ['{"api":"mongo","port":1,"secure":true,"host":"h","peer":"p:1"}', 'null'],
    words: ['null', '[]', '1', '"'],
    feed(input) {
      let isClosed = false;
      const channel = {
        onClose: () => undefined,
        onFrame: (receive) => receive(input),
        close: () => {
          isClosed = true;
        },
      };
      serveTunnel(createNodeRuntime(), channel, (api, { host, peer }) => {
        expect([api, host, peer].map((text) => typeof text)).toEqual(Array(3).fill('string'));
        return { onData: () => undefined, onClose: () => undefined };
      });
      return !isClosed;
    },
  }));
