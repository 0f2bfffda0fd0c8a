import { expect, onTestFinished, test } from 'vitest';
import { freePort } from '../../../test/kit/ports.mjs';
import { createNodeRuntime, listenTcp } from '../../runtime/index.ts';
import { LoadBalancer } from './load-balancer.ts';

const listen = (port: number) => listenTcp({ host: '127.0.0.1', port }, (socket) => socket.destroy());

test('an API has the ports of orrery start, and another only in place of one that is taken', async () => {
  const port = await freePort(21);
  const taken = await listen(port + 20);
  const start = { port: 0, apis: [{ api: 'gremlin', port }] };
  const workspace = { runtime: createNodeRuntime(), options: { flags: { start } }, port: async () => 0 };
  const balancer = new LoadBalancer(workspace, { checkHealth: async () => undefined, pick: () => undefined });
  onTestFinished(() => Promise.all([balancer.close(), taken.close()]));
  const { regions, ...global } = await balancer.open(['A', 'B'], []);
  const [first, a, b] = [global, ...regions].map(({ apis }) => Number(new URL(apis.gremlin).port));
  expect([first, a]).toEqual([port, port + 10]);
  expect(b).not.toBe(port + 20);
});
