import { expect, onTestFinished, test } from 'vitest';
import { createNodeRuntime, listenTcp } from '../../runtime/index.ts';
import { LoadBalancer } from './load-balancer.ts';

const listen = (port: number) => listenTcp({ host: '127.0.0.1', port }, (socket) => socket.destroy());

/** The first of three free ports that lie ten apart, below those that other tests get for port 0. */
async function freePorts(): Promise<number> {
  const first = 12_000 + Math.floor(Math.random() * 7_000);
  const tried = await Promise.allSettled([0, 10, 20].map((offset) => listen(first + offset)));
  await Promise.all(tried.map(({ value }) => value?.close()));
  return tried.every(({ value }) => value) ? first : freePorts();
}

test('an API has the ports of orrery start, and another only in place of one that is taken', async () => {
  const port = await freePorts();
  const taken = await listen(port + 20);
  const start = { port: 0, apis: [{ api: 'gremlin', port }] };
  const workspace = { runtime: createNodeRuntime(), options: { flags: { start } }, port: async () => 0 };
  const balancer = new LoadBalancer(workspace, { checkHealth: async () => undefined, pick: () => undefined });
  onTestFinished(() => Promise.all([balancer.close(), taken.close()]));
  const { regions, ...global } = await balancer.open(['A', 'B']);
  const [first, a, b] = [global, ...regions].map(({ apis }) => Number(new URL(apis.gremlin).port));
  expect([first, a]).toEqual([port, port + 10]);
  expect(b).not.toBe(port + 20);
});
