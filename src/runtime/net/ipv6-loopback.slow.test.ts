import { expect, onTestFinished, test } from 'vitest';
import { freePort } from '../../../test/kit/ports.mjs';
import { listenHttp } from '../http/node-http.ts';
import { listenTcpProxy } from './tcp-listener.ts';

async function listen(host, port, fastPath = true) {
  const handler = ({ peer }) => ({ status: 200, headers: [], body: peer });
  const listener = await listenHttp({ host, port, fastPath, bodyBytesMax: 0, handler });
  onTestFinished(() => listener.close());
  return listener;
}

const peerAt = async (host, { port }) => (await fetch(`http://${host}:${port}/`)).text();

test.each([true, false])('IP rules see a client of ::1 as 127.0.0.1, with fast path %s', async (fastPath) => {
  const listener = await listen('127.0.0.1', 0, fastPath);
  const proxy = await listenTcpProxy({ host: '127.0.0.1', port: 0 }, (peer) =>
    peer === '127.0.0.1' ? listener.port : undefined,
  );
  for (const one of [proxy, listener]) {
    expect(await peerAt('[::1]', one)).toBe('127.0.0.1');
    await one.close();
    await expect(peerAt('[::1]', one)).rejects.toThrow();
  }
});

test('a listener that cannot have ::1 serves 127.0.0.1 alone', async () => {
  const other = await listen('::1', await freePort());
  expect(await peerAt('127.0.0.1', await listen('127.0.0.1', other.port))).toBe('127.0.0.1');
  expect(await peerAt('[::1]', other)).toBe('::1');
});
