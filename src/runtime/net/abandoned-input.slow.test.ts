import { once } from 'node:events';
import { connect } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { expect, onTestFinished, test, vi } from 'vitest';
import { WebSocket } from 'ws';
import { listenHttp } from '../http/node-http.ts';
import { createClusterCertificate } from '../tls/cluster-certificates.ts';
import { listenConnections } from './connection-listener.ts';
import { createTcpNetwork } from './node-network.ts';
import { createTlsNetwork, NODE_TLS_NAME } from './tls-network.ts';

const host = '127.0.0.1';
const freeze = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_700);
const post = (text) => `POST / HTTP/1.1\r\nhost: h\r\ncontent-length: ${text.length}\r\n\r\n${text}`;

/**
 * For each kind of listener, a function that connects to it. `ran` gets the requests that reach a handler.
 */
async function openListeners(ran: string[]) {
  const { authority, ...tls } = await createClusterCertificate({ hosts: [NODE_TLS_NAME], nowMs: Date.now() });
  const note = (data) => void ran.push(String(data));
  const handler = ({ body }) => note(body) ?? { status: 200, headers: [], body: '' };
  const accept = () => ({ onData: note, onClose() {} });
  const network = createTlsNetwork({ ca: authority.cert, ...tls });
  const listeners = await Promise.all([
    listenHttp({ host, port: 0, tls, handler, bodyBytesMax: 100 }),
    listenHttp({ host, port: 0, tls, handler, bodyBytesMax: 100, fastPath: false }),
    listenConnections({ host, port: 0, tls, accept, transport: 'stream' }),
    listenConnections({ host, port: 0, tls, accept, transport: 'websocket' }),
    network.listen(`${host}:0`, (channel) => channel.onFrame(note)),
  ]);
  onTestFinished(() => Promise.all(listeners.map((listener) => listener.close())));
  const [fast, slow, stream, webSocket, peer] = listeners;
  const dial =
    ({ port }, wrap, { isSecure = false, close = 'destroy' } = {}) =>
    async () => {
      const trust = { ca: authority.cert, servername: NODE_TLS_NAME };
      const socket = isSecure ? connectTls({ host, port, ...trust }) : connect({ host, port });
      await once(socket.resume(), isSecure ? 'secureConnect' : 'connect');
      return { send: (text) => socket.write(wrap(text)), close: () => socket[close]() };
    };
  return {
    http: dial(fast, post),
    'http, reset': dial(fast, post, { close: 'resetAndDestroy' }),
    https: dial(fast, post, { isSecure: true }),
    'node:http': dial(slow, post),
    'node:https': dial(slow, post, { isSecure: true }),
    stream: dial(stream, String),
    'secure stream': dial(stream, String, { isSecure: true }),
    async websocket() {
      const socket = new WebSocket(`ws://${host}:${webSocket.port}`);
      await once(socket, 'open');
      return { send: (text) => socket.send(text), close: () => socket.terminate() };
    },
    async peer() {
      const socket = connectTls({
        host,
        port: Number(peer.address.split(':')[1]),
        ...tls,
        ca: authority.cert,
        servername: NODE_TLS_NAME,
      });
      await once(socket, 'secureConnect');
      const send = (text) =>
        socket.write(Buffer.concat([Buffer.of(0, 0, 0, text.length), Buffer.from(text)]));
      return { send, close: () => socket.destroy() };
    },
  };
}

test('after a freeze, a request runs only if its sender still waits', async () => {
  const ran = [];
  const kinds = Object.entries(await openListeners(ran));
  const clients = [];
  for (const [kind, open] of kinds) clients.push({ kind, patient: await open(), gone: await open() });
  const expectOnly = async (text: string) => {
    const expected = kinds.map(([kind]) => `${text} ${kind}`).sort();
    await vi.waitFor(() => expect(ran.toSorted()).toEqual(expected), { timeout: 10_000 });
    ran.length = 0;
  };
  for (const { kind, gone } of clients) gone.send(`before ${kind}`);
  await expectOnly('before');
  // The responses are read, so that a close is no reset.
  await new Promise((resolve) => setTimeout(resolve, 50));

  for (const { kind, gone, patient } of clients) {
    gone.send(`abandoned ${kind}`);
    gone.close();
    patient.send(`awaited ${kind}`);
  }
  freeze();
  await expectOnly('awaited');
  for (const { kind, patient } of clients) patient.send(`after ${kind}`);
  await expectOnly('after');
  for (const { patient } of clients) patient.close();
});

test('after a freeze, a caller gets the last reply of a channel that has closed', async () => {
  const network = createTcpNetwork('secret');
  const listener = await network.listen(`${host}:0`, (channel) =>
    channel.onFrame((frame) => {
      channel.send(frame);
      channel.close();
      freeze();
    }),
  );
  onTestFinished(() => listener.close());
  const channel = await network.connect(listener.address);
  const replies = [];
  channel.onFrame((frame) => replies.push(String(frame)));
  channel.send(Buffer.from('echo'));
  await new Promise((resolve) => channel.onClose(resolve));
  expect(replies).toEqual(['echo']);
});
