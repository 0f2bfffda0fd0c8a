import { expect, test } from 'vitest';
import { DatabaseError } from '../../errors/index.ts';
import { createLocalNetwork, createNodeRuntime } from '../../runtime/index.ts';
import { serveForwarding } from '../forwarding/forwarding-listener.ts';
import type { Items } from '../items-interface.ts';
import { createForwarder } from './forwarder.ts';

test('a 429 from another region keeps its retry time', async () => {
  const runtime = createNodeRuntime();
  const network = createLocalNetwork(runtime);
  const list = () => Promise.reject(new DatabaseError('TooManyRequests', 'Later.', { retryAfterMs: 750 }));
  const listener = await serveForwarding(network, 'B', { list } as unknown as Items, undefined, {});
  const forwarder = createForwarder({
    runtime,
    network,
    addressOf: () => 'B',
    timeoutMs: 10_000,
    region: 'A',
    relays: () => [],
  });
  const request = { path: { database: 'd', container: 'c' } };
  const error = await forwarder.call('B', { kind: 'list', request }).catch((thrown) => thrown);
  forwarder.close();
  await listener.close();
  expect(error).toMatchObject({ code: 'TooManyRequests', retryAfterMs: 750 });
});
