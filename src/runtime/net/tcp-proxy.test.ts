import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { connect, type Server } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { listenTcpProxy } from './tcp-proxy.ts';

test('connections that cannot be accepted do not end the process, however many they are', async () => {
  const proxy = await listenTcpProxy({ host: '127.0.0.1', port: 0, target: () => undefined });
  onTestFinished(() => proxy.close());
  const server = await new Promise<Server>((resolve) => {
    subscribe('net.server.socket', function take(message) {
      unsubscribe('net.server.socket', take);
      resolve((message as { socket: { server: Server } }).socket.server);
    });
    connect(proxy.port, '127.0.0.1').on('error', () => undefined);
  });
  const fail = () => server.emit('error', new Error('accept ENFILE'));
  expect(fail).not.toThrow();
  expect(fail).not.toThrow();
});
