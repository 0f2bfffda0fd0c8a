import { expect, test } from 'vitest';
import { MemoryConnection } from '../../../test/kit/memory-connection.ts';
import { createNodeRuntime, createTcpNetwork } from '../../runtime/index.ts';
import { openTunnel, serveTunnel } from './tunnel.ts';

test('the leader reports keep-alives and the sign-in through a tunnel', async () => {
  const [runtime, network] = [createNodeRuntime(), createTcpNetwork('secret')];
  const leader = await network.listen('127.0.0.1:0', (channel) =>
    serveTunnel(runtime, channel, (_api, client) => ({
      onData(data) {
        client[String(data)]?.();
        client.write('ok');
      },
      onClose: () => undefined,
    })),
  );
  const options = { api: 'mongo', port: 1 };
  const client = new MemoryConnection((own) =>
    openTunnel(runtime, network.connect(leader.address), own, options),
  );
  expect(String(await client.request('keepAlive'))).toBe('ok');
  expect([client.isSignedIn, client.keepAlives]).toEqual([false, 1]);
  expect(String(await client.request('signIn'))).toBe('ok');
  expect(client.isSignedIn).toBe(true);
  client.close();
  await leader.close();
});

test('the leader ends a stale MongoDB connection, and still gets its input', async () => {
  const [runtime, network] = [createNodeRuntime(), createTcpNetwork('secret')];
  const leader = await network.listen('127.0.0.1:0', (channel) =>
    serveTunnel(runtime, channel, (_api, client) => {
      let isStale = false;
      return {
        onStale() {
          isStale = true;
        },
        onData() {
          client.write(isStale ? 'retry' : 'ok');
          if (isStale) client.close();
        },
        onClose: () => undefined,
      };
    }),
  );
  let tunnel: ReturnType<typeof openTunnel>;
  const client = new MemoryConnection((own) => {
    tunnel = openTunnel(runtime, network.connect(leader.address), own, { api: 'mongo', port: 1 });
    return tunnel;
  });
  expect(String(await client.request('write'))).toBe('ok');
  const lingering = tunnel.linger();
  expect(String(await client.request('write'))).toBe('retry');
  await lingering;
  expect(client.isClosed).toBe(true);
  await leader.close();
});
