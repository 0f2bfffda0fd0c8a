import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { createNodeRuntime, listenTcp } from '../../runtime/index.ts';
import { LoadBalancer } from './load-balancer.ts';

/** A balancer before one node of each region, which answers with its region's name. */
async function openBalancer(names) {
  const account = { regions: names, views: 0 };
  const servers = await Promise.all(
    names.map((name) =>
      listenTcp({ host: '127.0.0.1', port: 0 }, (socket) => socket.on('data', () => socket.write(name))),
    ),
  );
  const all = servers.map(({ port }, at) => ({
    region: names[at],
    health: 'ready',
    isWritable: true,
    ports: { sql: port, mongo: port },
  }));
  const alive = (name) => all.filter(({ region, health }) => region === name && health !== 'down');
  const nodes = {
    all,
    alive,
    pick: (name) => alive(name)[0],
    check: async () => undefined,
    progress: async () => ({ partitions: [] }),
    view: async () => ++account.views && { regions: account.regions },
  };
  const start = { port: 0, apis: [{ api: 'mongo', port: 0 }] };
  const workspace = { runtime: createNodeRuntime(), options: { flags: { start } }, port: async () => 0 };
  const balancer = new LoadBalancer(workspace, nodes);
  onTestFinished(() => Promise.all([balancer, ...servers].map((one) => one.close())));
  return { ...(await balancer.open(names, [])), account, first: all[0] };
}

const dial = (url) => connect(Number(new URL(url).port), '127.0.0.1').on('error', () => undefined);
const ask = (socket) =>
  new Promise((resolve) =>
    socket
      .once('data', (data) => resolve(`${data}`))
      .once('close', () => resolve('closed'))
      .write('?'),
  );

test('when a region leaves, its idle HTTP connections close, and its MongoDB clients get its answer', async () => {
  const { endpoint, apis, account } = await openBalancer(['A', 'B']);
  const [http, mongo] = [dial(endpoint), dial(apis.mongo)];
  expect([await ask(http), await ask(mongo)]).toEqual(['A', 'A']);

  account.regions = ['B'];
  await once(http, 'close');
  expect([await ask(mongo), await ask(dial(apis.mongo)), await ask(dial(endpoint))]).toEqual(['A', 'B', 'B']);
});

test('a silent node loses its clients, and another region takes the NoSQL ones until the region is ready', async () => {
  const { regions, first } = await openBalancer(['A', 'B']);
  const [{ endpoint, apis }] = regions;
  const waiting = dial(endpoint);
  expect(await ask(waiting)).toBe('A');

  first.health = 'down';
  await once(waiting, 'close');
  const moved = dial(endpoint);
  expect([await ask(moved), await ask(dial(apis.mongo))]).toEqual(['B', 'closed']);
  first.health = 'changing';
  expect(await ask(dial(endpoint))).toBe('B');
  first.health = 'ready';
  expect([await ask(dial(endpoint)), await ask(moved)]).toEqual(['A', 'B']);
});

test('the global ports keep their clients when the first region returns, and follow new priorities', async () => {
  const { endpoint, account, first } = await openBalancer(['A', 'B', 'C']);
  const askOnce = async () => {
    const socket = dial(endpoint);
    return ask(socket).finally(() => socket.destroy());
  };
  const restartFirst = async () => {
    expect(await askOnce()).toBe('A');
    first.health = 'down';
    const client = dial(endpoint);
    expect(await ask(client)).toBe('B');
    first.health = 'ready';
    const seen = account.views;
    await expect.poll(() => account.views, { timeout: 5_000 }).toBeGreaterThan(seen + 1);
    expect([await ask(client), await askOnce()]).toEqual(['B', 'B']);
    return client;
  };

  (await restartFirst()).destroy();
  await expect.poll(askOnce, { interval: 300, timeout: 5_000 }).toBe('A');

  const client = await restartFirst();
  account.regions = ['C', 'A', 'B'];
  await once(client, 'close');
  expect(await askOnce()).toBe('C');
});
