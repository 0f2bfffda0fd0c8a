import { once } from 'node:events';
import { connect } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import WebSocket from 'ws';
import { createDevelopmentCertificates } from '../tls/node-tls-certificates.ts';
import { listenConnections } from './connection-listener.ts';
import { listenTcpProxy } from './tcp-listener.ts';

const host = '127.0.0.1';
const { authority, ...tls } = await createDevelopmentCertificates({ hosts: [], nowMs: Date.now() });
const ca = authority.cert;

async function echoServer(transport, resets = false) {
  const seen = { connections: [], bytes: 0, isFull: false, closed: 0 };
  const accept = (connection) => {
    seen.connections.push(connection);
    if (!resets) connection.signIn();
    return {
      onData(data, isText) {
        seen.bytes += data.length;
        seen.isFull = !connection.write(isText ? data.toString() : data);
      },
      onClose: () => seen.closed++,
    };
  };
  const { port, close } = await listenConnections({ host, port: 0, tls, transport, resets, accept });
  onTestFinished(close);
  return { port, seen, close };
}

test('one port takes TLS and plain streams, also a plain one that starts like TLS', async () => {
  const { port, seen } = await echoServer('stream');
  const message = Buffer.from([0x16, 3, 0, 0, 1, 1, 0, 0]);
  for (const dial of [connect, connectTls]) {
    const socket = dial({ host, port, ca, servername: 'localhost' });
    socket.write(message);
    expect(await once(socket, 'data')).toEqual([message]);
    socket.end();
  }
  expect(seen.connections).toMatchObject([
    { secure: false, host, port },
    { secure: true, host: 'localhost' },
  ]);
  await expect.poll(() => seen.closed, { timeout: 20_000 }).toBe(2);
});

test.each([
  ['plain', connect],
  ['TLS', connectTls],
])('a listener that resets delivers the last output of a %s stream first', async (_name, dial) => {
  const { port, seen, close } = await echoServer('stream', true);
  const open = async () => {
    const socket = dial({ host, port, ca, servername: 'localhost' });
    socket.write('a');
    await once(socket, 'data');
    return socket;
  };
  const [closed, dropped, signedIn] = [await open(), await open(), await open()];
  seen.connections[2].signIn();
  seen.connections[2].close();
  await once(signedIn, 'end');
  const events = Promise.all([once(closed, 'data'), once(closed, 'error')]);
  seen.connections[0].write('last');
  seen.connections[0].close();
  expect(await events).toMatchObject([[Buffer.from('last')], [{ code: 'ECONNRESET' }]]);
  const [[error]] = await Promise.all([once(dropped, 'error'), close()]);
  expect(error.code).toBe('ECONNRESET');
  await expect.poll(() => seen.closed).toBe(3);
});

test('a client that does not read is not read from, and loses nothing', async () => {
  const { port, seen } = await echoServer('stream');
  const total = 64 << 20;
  const socket = connect({ host, port });
  socket.write(Buffer.alloc(total));
  let before = -1;
  const hasStalled = () => {
    const isSame = before === seen.bytes;
    before = seen.bytes;
    return isSame && seen.isFull;
  };
  await expect.poll(hasStalled, { timeout: 20_000 }).toBe(true);
  expect(seen.bytes).toBeLessThan(total);
  socket.resume();
  await expect.poll(() => socket.bytesRead, { timeout: 20_000 }).toBe(total);
  socket.destroy();
});

test.each(['ws', 'wss'])('%s carries messages up to the size limit', async (scheme) => {
  const { port } = await echoServer('websocket');
  const client = new WebSocket(`${scheme}://${host}:${port}/gremlin`, { ca });
  await once(client, 'open');
  client.send('text');
  expect(await once(client, 'message')).toEqual([Buffer.from('text'), false]);
  client.send(Buffer.alloc(5 << 20));
  expect((await once(client, 'close'))[0]).toBe(1009);
});

test('a foreign web page gets no WebSocket', async () => {
  const { port } = await echoServer('websocket');
  const headers = { 'user-agent': 'Mozilla/5.0', origin: 'https://page.example' };
  const [error] = await once(new WebSocket(`ws://${host}:${port}/`, { headers }), 'error');
  expect(error.message).toContain('403');
});

test('the proxy passes TLS through, and drops a connection when its target changes', async () => {
  let { port } = await echoServer('stream');
  const proxy = await listenTcpProxy({ host, port: 0 }, () => port);
  onTestFinished(proxy.close);
  const socket = connectTls({ host, port: proxy.port, ca });
  socket.write('a');
  expect(String(await once(socket, 'data'))).toBe('a');
  port = undefined;
  proxy.dropStale();
  await once(socket, 'close');
});
