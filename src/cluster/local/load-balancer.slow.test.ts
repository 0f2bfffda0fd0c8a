import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { createNodeRuntime, listenTcp } from '../../runtime/index.ts';
import { LoadBalancer } from './load-balancer.ts';

test('when a region leaves, its idle HTTP connections close, and its MongoDB clients get its answer', async () => {
  let regions = ['A', 'B'];
  const servers = await Promise.all(
    regions.map((name) =>
      listenTcp({ host: '127.0.0.1', port: 0 }, (socket) => socket.on('data', () => socket.write(name))),
    ),
  );
  const all = servers.map(({ port }, at) => ({
    region: regions[at],
    health: 'ready',
    ports: { sql: port, mongo: port },
  }));
  const alive = (name) => all.filter(({ region }) => region === name);
  const nodes = {
    all,
    alive,
    pick: (name) => alive(name)[0],
    check: async () => undefined,
    progress: async () => ({ partitions: [] }),
    view: async () => ({ regions }),
  };
  const start = { port: 0, apis: [{ api: 'mongo', port: 0 }] };
  const workspace = { runtime: createNodeRuntime(), options: { flags: { start } }, port: async () => 0 };
  const balancer = new LoadBalancer(workspace, nodes);
  onTestFinished(() => Promise.all([balancer, ...servers].map((one) => one.close())));
  const { endpoint, apis } = await balancer.open(regions, []);
  const dial = (url) => connect(Number(new URL(url).port), '127.0.0.1');
  const ask = async (socket) => {
    socket.write('?');
    return Promise.race([once(socket, 'data').then(String), once(socket, 'close').then(() => 'closed')]);
  };
  const [http, mongo] = [dial(endpoint), dial(apis.mongo)];
  expect([await ask(http), await ask(mongo)]).toEqual(['A', 'A']);

  regions = ['B'];
  await once(http, 'close');
  expect([await ask(mongo), await ask(dial(apis.mongo)), await ask(dial(endpoint))]).toEqual(['A', 'B', 'B']);
});

test('a silent node loses its clients, and another region takes the NoSQL ones until the region is ready', async () => {
  const regions = ['A', 'B'];
  const servers = await Promise.all(
    regions.map((name) =>
      listenTcp({ host: '127.0.0.1', port: 0 }, (socket) => socket.on('data', () => socket.write(name))),
    ),
  );
  const all = servers.map(({ port }, at) => ({
    region: regions[at],
    health: 'ready',
    ports: { sql: port, mongo: port },
  }));
  const alive = (name) => all.filter(({ region, health }) => region === name && health !== 'down');
  const nothing = async () => undefined;
  const nodes = {
    all,
    alive,
    pick: (name) => alive(name)[0],
    check: nothing,
    progress: nothing,
    view: nothing,
  };
  const start = { port: 0, apis: [{ api: 'mongo', port: 0 }] };
  const workspace = { runtime: createNodeRuntime(), options: { flags: { start } }, port: async () => 0 };
  const balancer = new LoadBalancer(workspace, nodes);
  onTestFinished(() => Promise.all([balancer, ...servers].map((one) => one.close())));
  const [{ endpoint, apis }] = (await balancer.open(regions, [])).regions;
  const dial = (url) => connect(Number(new URL(url).port), '127.0.0.1').on('error', () => undefined);
  const ask = (socket) =>
    new Promise((resolve) =>
      socket
        .once('data', (data) => resolve(`${data}`))
        .once('close', () => resolve('closed'))
        .write('?'),
    );
  const waiting = dial(endpoint);
  expect(await ask(waiting)).toBe('A');

  all[0].health = 'down';
  await once(waiting, 'close');
  const moved = dial(endpoint);
  expect([await ask(moved), await ask(dial(apis.mongo))]).toEqual(['B', 'closed']);
  all[0].health = 'changing';
  expect(await ask(dial(endpoint))).toBe('B');
  all[0].health = 'ready';
  expect([await ask(dial(endpoint)), await ask(moved)]).toEqual(['A', 'B']);
});

test('the global ports keep their clients when the first region returns, and follow new priorities', async () => {
  let regions = ['A', 'B', 'C'];
  const servers = await Promise.all(
    regions.map((name) =>
      listenTcp({ host: '127.0.0.1', port: 0 }, (socket) => socket.on('data', () => socket.write(name))),
    ),
  );
  const all = servers.map(({ port }, at) => ({
    region: regions[at],
    health: 'ready',
    isWritable: true,
    ports: { sql: port },
  }));
  const alive = (name) => all.filter(({ region, health }) => region === name && health !== 'down');
  let views = 0;
  const nodes = {
    all,
    alive,
    pick: (name) => alive(name)[0],
    check: async () => undefined,
    progress: async () => ({ partitions: [] }),
    view: async () => ++views && { regions },
  };
  const workspace = { runtime: createNodeRuntime(), options: { flags: { start: { port: 0, apis: [] } } } };
  const balancer = new LoadBalancer(workspace, nodes);
  onTestFinished(() => Promise.all([balancer, ...servers].map((one) => one.close())));
  const { port } = new URL((await balancer.open(regions, [])).endpoint);
  const dial = () => connect(Number(port), '127.0.0.1').on('error', () => undefined);
  const ask = (socket) =>
    new Promise((resolve) => socket.once('data', (data) => resolve(`${data}`)).write('?'));
  const askOnce = async () => {
    const socket = dial();
    return ask(socket).finally(() => socket.destroy());
  };
  const restartFirst = async () => {
    expect(await askOnce()).toBe('A');
    all[0].health = 'down';
    const client = dial();
    expect(await ask(client)).toBe('B');
    all[0].health = 'ready';
    const seen = views;
    await expect.poll(() => views, { timeout: 5_000 }).toBeGreaterThan(seen + 1);
    expect([await ask(client), await askOnce()]).toEqual(['B', 'B']);
    return client;
  };

  (await restartFirst()).destroy();
  await expect.poll(askOnce, { interval: 300, timeout: 5_000 }).toBe('A');

  const client = await restartFirst();
  regions = ['C', 'A', 'B'];
  await once(client, 'close');
  expect(await askOnce()).toBe('C');
});
