import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { listenTcp, listenTcpProxy } from './tcp-listener.ts';

test("a proxy's delay starts when a connection becomes stale, not at an earlier call", async () => {
  const address = { host: '127.0.0.1', port: 0 };
  const echo = await listenTcp(address, (socket) => socket.pipe(socket));
  let target: number | undefined = echo.port;
  const proxy = await listenTcpProxy(address, () => target);
  const client = connect({ ...address, port: proxy.port }).on('error', () => undefined);
  const closed = new Promise((resolve) => client.once('close', () => resolve('closed')));
  const roundTrip = () => {
    client.write('a');
    return Promise.race([once(client, 'data').then(String), closed]);
  };
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  onTestFinished(async () => {
    vi.useRealTimers();
    await Promise.all([proxy.close(), echo.close()]);
  });
  await roundTrip();
  proxy.dropStale(5_000);
  target = undefined;
  vi.advanceTimersByTime(5_000);
  target = echo.port;
  expect(await roundTrip()).toBe('a');
  target = undefined;
  proxy.dropStale(5_000);
  vi.advanceTimersByTime(5_000);
  await closed;
});
