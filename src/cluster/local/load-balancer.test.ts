import { once } from 'node:events';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { freePort } from '../../../test/kit/ports.mjs';
import { WELL_KNOWN_KEY } from '../../config/index.ts';
import { createNodeRuntime, listenHttp, listenTcp } from '../../runtime/index.ts';
import { isLocalCaller } from '../../server/index.ts';
import { LoadBalancer } from './load-balancer.ts';

const listen = (port: number) => listenTcp({ host: '127.0.0.1', port }, (socket) => socket.destroy());

test('an API has the ports of orrery start, and another only in place of one that is taken', async () => {
  const port = await freePort(21);
  const taken = await listen(port + 20);
  const start = { port: 0, apis: [{ api: 'gremlin', port }] };
  const workspace = { runtime: createNodeRuntime(), options: { flags: { start } }, port: async () => 0 };
  const balancer = new LoadBalancer(workspace, { all: [], pick: () => undefined });
  onTestFinished(() => Promise.all([balancer.close(), taken.close()]));
  const { regions, ...global } = await balancer.open(['A', 'B'], []);
  const [first, a, b] = [global, ...regions].map(({ apis }) => Number(new URL(apis.gremlin).port));
  expect([first, a]).toEqual([port, port + 10]);
  expect(b).not.toBe(port + 20);
});

test('a client stays with a node that is alive but not ready, and loses one that is down', async () => {
  const servers = await Promise.all(
    ['first', 'second'].map((name) =>
      listenTcp({ host: '127.0.0.1', port: 0 }, (socket) => socket.on('data', () => socket.write(name))),
    ),
  );
  const [first, second] = servers.map(({ port }) => ({ region: 'A', health: 'alive', ports: { sql: port } }));
  let [picked, alive] = [first, [first, second]];
  const nodes = { all: [], view: async () => undefined };
  const workspace = { runtime: createNodeRuntime(), options: { flags: { start: { port: 0, apis: [] } } } };
  const balancer = new LoadBalancer(workspace, { ...nodes, pick: () => picked, alive: () => alive });
  onTestFinished(() => Promise.all([balancer, ...servers].map((one) => one.close())));
  const { port } = new URL((await balancer.open(['A'], [])).regions[0].endpoint);
  const ask = async (socket) => {
    socket.write('?');
    return Promise.race([once(socket, 'data').then(String), once(socket, 'close').then(() => 'closed')]);
  };
  const client = connect(Number(port), '127.0.0.1');
  expect(await ask(client)).toBe('first');

  picked = second;
  expect([await ask(client), await ask(connect(Number(port), '127.0.0.1'))]).toEqual(['first', 'second']);

  alive = [second];
  expect(await ask(client)).toBe('closed');
});

test('the list of processes is not for a caller whom a node would refuse', async () => {
  const handler = (request) => ({ status: isLocalCaller(request) ? 200 : 403, headers: [], body: '{}' });
  const node = await listenHttp({ host: '127.0.0.1', port: 0, bodyBytesMax: 0, handler });
  const workspace = { options: { flags: { start: { port: 0, key: WELL_KNOWN_KEY } } } };
  const balancer = new LoadBalancer(workspace, { pick: () => ({ ports: { management: node.port } }) });
  balancer.regions = ['A'];
  onTestFinished(() => Promise.all([balancer.close(), node.close()]));
  const { port } = new URL(await balancer.openManagement({}, undefined, async () => []));
  const status = async (version, headers) => {
    const socket = connect(Number(port), '127.0.0.1');
    socket.write(`GET /cluster HTTP/${version}\r\n${headers}\r\nconnection: close\r\n\r\n`);
    return (await text(socket)).split(' ')[1];
  };
  expect(await status('1.1', 'host: localhost')).toBe('200');
  expect(await status('1.0', 'host: localhost'), 'as nginx asks').toBe('403');
  expect(await status('1.1', 'host: rebind.example.com\r\naccept-language: en')).toBe('403');
});
