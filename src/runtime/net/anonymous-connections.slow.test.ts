import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect as connectTls } from 'node:tls';
import { describe, expect, onTestFinished, test } from 'vitest';
import { WebSocket } from 'ws';
import { listenHttp } from '../http/node-http.ts';
import { createDevelopmentCertificates } from '../tls/node-tls-certificates.ts';
import { ANONYMOUS_LIMITS, AnonymousConnections } from './anonymous-connections.ts';
import { listenConnections } from './connection-listener.ts';

const { key, cert, authority } = await createDevelopmentCertificates({ nowMs: Date.now() });
const MIB = 1 << 20;
const HOST = '127.0.0.1';

const poolOf = (limits = {}) => new AnonymousConnections({ ...ANONYMOUS_LIMITS, sweepMs: 20, ...limits });

async function dial(port: number, { secure = false, localAddress = HOST } = {}) {
  const options = { host: HOST, port, localAddress };
  const socket: Socket = secure ? connectTls({ ...options, ca: authority.cert }) : connect(options);
  const client = { socket, text: '', closed: new Promise((done) => socket.once('close', done)) };
  socket.on('error', () => socket.destroy());
  socket.on('data', (chunk) => {
    client.text += chunk;
  });
  onTestFinished(() => void socket.destroy());
  await once(socket, secure ? 'secureConnect' : 'connect');
  return client;
}

/** A protocol in which "in" signs in, and "hi" renews the deadline. */
async function listenStream(anonymous, transport = 'stream', tls = {}) {
  const accept = (connection) => ({
    onData(data) {
      if (data.length === 2) connection[String(data) === 'in' ? 'signIn' : 'keepAlive']();
      if (data.length === 2 || transport === 'websocket') connection.write('ok');
    },
    onClose: () => undefined,
  });
  const options = { host: HOST, port: 0, transport, tls: { key, cert, ...tls }, anonymous, accept };
  const listener = await listenConnections(options);
  onTestFinished(() => listener.close());
  return listener.port;
}

describe.each([false, true])('a stream, TLS %s', (secure) => {
  test('ends at its deadline although it trickles, unless it signs in or monitors', async () => {
    const port = await listenStream(poolOf({ signInMs: 1_500 }));
    const [member, monitor, silent, trickling] = [
      await dial(port, { secure }),
      await dial(port, { secure }),
      await dial(port, { secure }),
      await dial(port, { secure }),
    ];
    member.socket.write('in');
    const timer = setInterval(() => {
      monitor.socket.write('hi');
      trickling.socket.write('abc');
    }, 100);
    onTestFinished(() => clearInterval(timer));
    await Promise.all([silent.closed, trickling.closed]);
    await sleep(300);
    expect([member.socket.destroyed, monitor.socket.destroyed]).toEqual([false, false]);
  });

  test('may send much only after it has signed in', async () => {
    const port = await listenStream(poolOf());
    const [member, stranger] = [await dial(port, { secure }), await dial(port, { secure })];
    member.socket.write('in');
    await expect.poll(() => member.text).toBe('ok');
    for (const { socket } of [member, stranger]) socket.write(Buffer.alloc(2 * MIB));
    await stranger.closed;
    expect(member.socket.destroyed).toBe(false);
  });
});

// Other systems have only one loopback address.
test.runIf(process.platform === 'linux').each([
  ['connections', { connections: 10 }, 1],
  ['bytes', { bytes: 300_000 }, 30_000],
])('when %s run out, the address that has most loses them, on any listener', async (_name, limits, size) => {
  const pool = poolOf(limits);
  const [first, second] = [await listenStream(pool), await listenStream(pool)];
  const modest = await dial(first, { localAddress: '127.0.0.2' });
  modest.socket.write(Buffer.alloc(size));
  const flood = [];
  for (let count = 0; count < 30; count++) {
    flood.push(await dial(count % 2 ? first : second));
    flood.at(-1).socket.write(Buffer.alloc(size));
  }
  await expect.poll(() => flood.filter(({ socket }) => !socket.destroyed).length).toBeLessThan(10);
  expect(modest.socket.destroyed).toBe(false);
});

test('WebSockets take turns to send large messages before sign-in', async () => {
  const port = await listenStream(poolOf({ reservedBytes: 24 * MIB }), 'websocket');
  const signIn = async () => {
    const socket = new WebSocket(`ws://${HOST}:${port}/`);
    await once(socket, 'open');
    for (const message of [Buffer.alloc(3 * MIB), 'in', Buffer.alloc(3 * MIB)]) {
      socket.send(message);
      await once(socket, 'message');
    }
    socket.close();
  };
  await expect(Promise.all([signIn(), signIn(), signIn()])).resolves.toHaveLength(3);
});

const head = (target: string, length: number) =>
  `POST ${target} HTTP/1.1\r\nhost: a\r\ncontent-length: ${length}\r\n\r\n`;

/** `/signed` proves a sign-in. The second protocol takes a zero byte and then requests of 1 MiB. */
async function listenWeb(anonymous, fastPath: boolean, delayMs = 0) {
  const handler = ({ target }) => sleep(delayMs, { status: target === '/signed' ? 200 : 401, headers: [] });
  const secondProtocol = {
    recognize: (first) => first[0] === 0,
    accept(connection, sink) {
      let bytes = 0;
      const onData = (data) => {
        for (bytes += data.length; bytes >= MIB; bytes -= MIB)
          void sink.handler({ target: '/signed' }).then(() => connection.write('.'));
      };
      return { onData, onClose: () => undefined };
    },
  };
  const listener = await listenHttp({
    ...{ host: HOST, port: 0, tls: { key, cert }, bodyBytesMax: 2 * MIB },
    ...{ anonymous, fastPath, handler, secondProtocol, provesSignIn: ({ status }) => status === 200 },
  });
  onTestFinished(() => listener.close());
  return listener.port;
}

describe.each([
  [true, false],
  [true, true],
  [false, false],
  [false, true],
])('HTTP, fast path %s, TLS %s', (fastPath, secure) => {
  test('large first requests wait for each other, and all are served', async () => {
    const port = await listenWeb(poolOf({ reservedBytes: 4 * MIB }), fastPath);
    const clients = await Promise.all(Array.from({ length: 6 }, () => dial(port, { secure })));
    for (const { socket } of clients) socket.write(head('/signed', 2 * MIB) + 'x'.repeat(2 * MIB));
    await expect.poll(() => clients.map(({ text }) => text.slice(9, 12))).toEqual(Array(6).fill('200'));
  });

  test('a stalled upload loses its room to one that waits, and a signed-in one needs none', async () => {
    const port = await listenWeb(poolOf({ reservedBytes: 4 * MIB, stallMs: 1_000 }), fastPath);
    const whole = head('/signed', 2 * MIB) + 'x'.repeat(2 * MIB);
    const [member, stalled, waiting] = await Promise.all([0, 1, 2].map(() => dial(port, { secure })));
    member.socket.write(head('/signed', 0));
    await new Promise((done) => stalled.socket.write(whole.slice(0, MIB), done));
    await expect.poll(() => member.text).toContain('200');
    member.text = '';
    member.socket.write(whole);
    await expect.poll(() => member.text).toContain('200');
    expect(stalled.socket.destroyed).toBe(false);
    waiting.socket.write(whole);
    await expect.poll(() => waiting.text).toContain('200');
    await stalled.closed;
  });

  test('half a request ends at the deadline; a slow answer and an idle probe do not', async () => {
    const port = await listenWeb(poolOf({ signInMs: 1_000 }), fastPath, 1_200);
    const [half, probe] = await Promise.all([0, 1].map(() => dial(port, { secure })));
    half.socket.write(head('/signed', 10));
    probe.socket.write(head('/alive', 0));
    await half.closed;
    await expect.poll(() => probe.text).toContain('401');
    await sleep(1_200);
    expect(probe.socket.destroyed).toBe(false);
  });
});

test('connections of the second protocol may idle, and take turns with large first requests', async () => {
  const port = await listenWeb(poolOf({ reservedBytes: 4 * MIB, signInMs: 1_000 }), true, 50);
  const clients = await Promise.all([0, 1, 2].map(() => dial(port, { secure: true })));
  for (const { socket } of clients) socket.write(Buffer.alloc(1));
  await sleep(1_200);
  for (const { socket } of clients) socket.write(Buffer.alloc(8 * MIB));
  await expect.poll(() => clients.map(({ text }) => text)).toEqual(Array(3).fill('........'));
});

test('a TLS connection that was idle before it closed does not count as a refused certificate', async () => {
  const peers = [];
  const secondProtocol = { onAbandoned: (peer) => peers.push(peer) };
  const listener = await listenHttp({
    host: HOST,
    port: 0,
    tls: { key, cert },
    bodyBytesMax: 1,
    secondProtocol,
  });
  onTestFinished(() => listener.close());
  const leaveAfter = async (ms) => {
    const { socket, closed } = await dial(listener.port, { secure: true });
    await sleep(ms);
    socket.end();
    await closed;
    return peers.length;
  };
  expect(await leaveAfter(2_000)).toBe(0);
  await expect.poll(() => leaveAfter(0), { timeout: 10_000 }).toBe(1);
});
