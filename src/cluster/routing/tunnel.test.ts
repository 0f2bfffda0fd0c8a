import { expect, test } from 'vitest';
import { MemoryConnection } from '../../../test/kit/memory-connection.ts';
import { createNodeRuntime, createTcpNetwork } from '../../runtime/index.ts';
import { openTunnel, serveTunnel } from './tunnel.ts';

test.each([
  [true, [false, 1]],
  [false, [true, 0]],
])('a tunnel whose leader reports sign-ins: %s', async (reportsSignIn, afterHello) => {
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
  const options = { api: 'mongo', port: 1, reportsSignIn };
  const client = new MemoryConnection((own) =>
    openTunnel(runtime, network.connect(leader.address), own, options),
  );
  expect(String(await client.request('keepAlive'))).toBe('ok');
  expect([client.isSignedIn, client.keepAlives]).toEqual(afterHello);
  expect(String(await client.request('signIn'))).toBe('ok');
  expect(client.isSignedIn).toBe(true);
  client.close();
  await leader.close();
});
