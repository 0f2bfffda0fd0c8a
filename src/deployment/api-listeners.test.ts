import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { RegionApis } from '../region/index.ts';
import { listenApis } from './api-listeners.ts';

const host = '127.0.0.1';

/** A region whose API echoes its input, and throws on `!`. */
function echoRegion() {
  const state = { admits: true, asked: 0, loads: 0, seen: '', faults: [] };
  const accept = (connection) => ({
    onData(data) {
      if (data.includes('!')) throw new RangeError('a bug');
      state.seen += data;
      connection.write(data);
    },
    onClose: () => undefined,
  });
  const mongo = async () => {
    state.loads++;
    return () => ({ accept, close: () => undefined });
  };
  const admits = () => {
    state.asked++;
    return state.admits;
  };
  return {
    state,
    apis: new RegionApis({ loaders: { mongo }, admits, onFault: (error) => state.faults.push(error) }),
  };
}

async function listen(target, wanted = {}) {
  const listeners = await listenApis(
    { host, tls: {}, reserved: [], ports: [{ api: 'mongo', port: 0, ...wanted }] },
    target,
  );
  onTestFinished(listeners.close);
  const dial = async () => {
    const socket = connect({ host, port: listeners.ports.mongo });
    socket.write('a');
    await once(socket, 'data');
    return socket;
  };
  return { ...listeners, dial };
}

test('a taken port is replaced by a free one, unless the user chose it', async () => {
  const port = (await listen(() => undefined)).ports.mongo;
  expect((await listen(() => undefined, { port })).ports.mongo).not.toBe(port);
  await expect(listen(() => undefined, { port, isRequired: true })).rejects.toMatchObject({
    code: 'EADDRINUSE',
  });
});

test('an API loads once, at first use; a pause holds input back; a kill closes connections', async () => {
  const { state, apis } = echoRegion();
  const { dial } = await listen(() => apis);
  expect(state.loads).toBe(0);
  const [socket] = await Promise.all([dial(), dial()]);
  expect(state.loads).toBe(1);
  let resume: () => void;
  state.admits = new Promise((resolve) => {
    resume = resolve;
  });
  state.asked = 0;
  socket.write('b');
  await expect.poll(() => state.asked, { timeout: 20_000 }).toBe(1);
  socket.write('c');
  expect(state.seen).toBe('aa');
  state.admits = true;
  resume();
  await expect.poll(() => state.seen, { timeout: 20_000 }).toBe('aabc');
  apis.close();
  await once(socket, 'close');
});

test('a handler that throws loses only its connection; a new target drops the others', async () => {
  let region = echoRegion();
  const { dial, dropStale } = await listen(() => region.apis);
  const [bad, good] = await Promise.all([dial(), dial()]);
  bad.write('!');
  await once(bad, 'close');
  expect(region.state.faults).toHaveLength(1);
  good.write('b');
  await once(good, 'data');
  region = echoRegion();
  dropStale();
  await once(good, 'close');
  await dial();
  expect(region.state.seen).toBe('a');
});

test('closing waits for a handler that asks for it, but input ends its connection at once', async () => {
  let endDelay: () => void;
  const delay = new Promise((resolve) => {
    endDelay = resolve;
  });
  const accept = (_api, connection) => ({
    onData: (data) => connection.write(data),
    onShutdown: () => delay,
    onClose: () => undefined,
  });
  const region = { accept };
  const { dial, close } = await listen(() => region);
  const [busy, idle] = await Promise.all([dial(), dial()]);
  const closed = close();
  busy.write('b');
  await once(busy, 'close');
  expect(idle.destroyed).toBe(false);
  endDelay();
  await Promise.all([closed, once(idle, 'close')]);
});
