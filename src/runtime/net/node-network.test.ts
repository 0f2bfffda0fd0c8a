import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { connect as connectSocket, createServer, type Socket } from 'node:net';
import { afterEach, describe, expect, test, vi } from 'vitest';
import type { Channel, NetworkListener } from './network.ts';
import { createTcpNetwork } from './node-network.ts';

const network = createTcpNetwork('secret');
const opened: { close(): unknown }[] = [];

afterEach(async () => {
  vi.useRealTimers();
  for (const one of opened.splice(0)) await one.close();
});

async function listen(accept: (channel: Channel) => void = () => undefined): Promise<NetworkListener> {
  const listener = await network.listen('127.0.0.1:0', accept);
  opened.push(listener);
  return listener;
}

async function pair(): Promise<{ near: Channel; far: Channel }> {
  let far: Channel | undefined;
  const listener = await listen((channel) => {
    far = channel;
  });
  const near = await network.connect(listener.address);
  await until(() => far !== undefined);
  opened.push(near);
  return { near, far: far as Channel };
}

const portOf = (address: string) => Number(address.split(':')[1]);
const proofAt = (port: number) => createHmac('sha256', 'secret').update(`caller ${port}`).digest();

/** A bare socket that has sent `first`, and reads what comes. */
function dial(address: string, first: Buffer = proofAt(portOf(address))): Socket {
  const socket = connectSocket(portOf(address), '127.0.0.1').setNoDelay(true).resume();
  opened.push({ close: () => socket.destroy() });
  socket.on('error', () => undefined);
  socket.write(first);
  return socket;
}

async function until(isDone: () => boolean): Promise<void> {
  const deadline = Date.now() + 5_000;
  while (!isDone()) {
    if (Date.now() > deadline) throw new TypeError('waited in vain');
    await new Promise((resolve) => setTimeout(resolve, 2));
  }
}

describe('frames', () => {
  test('of any length arrive whole and in order, both ways', async () => {
    const { near, far } = await pair();
    const lengths = [0, 1, 3, 4, 5, 65_535, 65_536, 65_537, 1_000_000, 7, 0, 3_000_000];
    const frames = lengths.map((length, at) => Buffer.alloc(length, at + 1));
    const got: Buffer[] = [];
    const back: number[] = [];
    far.onFrame((frame) => {
      got.push(Buffer.from(frame));
      far.send(frame.subarray(0, 1));
    });
    near.onFrame((frame) => back.push(frame.length));
    for (const frame of frames) near.send(frame);
    await until(() => back.length === lengths.length);
    expect(got.map((frame) => frame.length)).toEqual(lengths);
    expect(got.every((frame, at) => frame.equals(frames[at] as Buffer))).toBe(true);
    await until(() => near.queuedBytes === 0);
  });

  test('arrive whole however TCP splits them', async () => {
    const got: string[] = [];
    const { address } = await listen((channel) => channel.onFrame((frame) => got.push(frame.toString())));
    const socket = dial(address, Buffer.alloc(0));
    const frames = Buffer.from('\0\0\0\x05hello\0\0\0\0\0\0\0\x05world');
    const bytes = Buffer.concat([proofAt(portOf(address)), frames]);
    for (const byte of bytes) {
      socket.write(Buffer.from([byte]));
      await new Promise((resolve) => setTimeout(resolve, 1));
    }
    await until(() => got.length === 3);
    expect(got).toEqual(['hello', '', 'world']);
  });

  test('that are not whole yet are counted as arriving', async () => {
    let far: Channel | undefined;
    const { address } = await listen((channel) => {
      far = channel;
      channel.onFrame(() => undefined);
    });
    const socket = dial(address);
    socket.write('\0\0\0\x05hel');
    await until(() => far?.arrivingBytes === 3);
    socket.write('lo');
    await until(() => far?.arrivingBytes === 0);
  });

  test('that come before there is a handler wait for it', async () => {
    const { near, far } = await pair();
    near.send(Buffer.from('early'));
    await new Promise((resolve) => setTimeout(resolve, 30));
    const got: string[] = [];
    far.onFrame((frame) => got.push(frame.toString()));
    await until(() => got.length === 1);
    expect(got).toEqual(['early']);
  });

  test('that the peer does not read are counted as queued', async () => {
    const { near } = await pair();
    for (let n = 0; n < 20; n++) near.send(Buffer.alloc(1_000_000));
    expect(near.queuedBytes).toBeGreaterThan(1_000_000);
  });

  test('that announce more than is allowed end the channel at once', async () => {
    let isClosed = false;
    const { address } = await listen((channel) => {
      channel.onFrame(() => undefined);
      channel.onClose(() => {
        isClosed = true;
      });
    });
    const socket = dial(address);
    socket.write(Buffer.from([0x40, 0, 0, 1]));
    await until(() => isClosed && socket.destroyed);
  });
});

describe('channels', () => {
  test('deliver the frames sent before a close, and notify the other side once', async () => {
    const { near, far } = await pair();
    const heard: string[] = [];
    far.onFrame((frame) => heard.push(frame.toString()));
    far.onClose(() => heard.push('closed'));
    near.onClose(() => heard.push('own close'));
    near.send(Buffer.from('last'));
    near.close();
    near.close();
    near.send(Buffer.from('never'));
    await until(() => heard.includes('closed'));
    await new Promise((resolve) => setTimeout(resolve, 20));
    expect(heard).toEqual(['last', 'closed']);
  });

  test('deliver their frames even if they close before the other side has authenticated', async () => {
    const heard: string[] = [];
    const { address } = await listen((channel) => {
      channel.onFrame((frame) => heard.push(frame.toString()));
      channel.onClose(() => heard.push('closed'));
    });
    const channel = await network.connect(address);
    channel.send(Buffer.from('last'));
    channel.close();
    await until(() => heard.includes('closed'));
    expect(heard).toEqual(['last', 'closed']);
  });

  test('close when the connection breaks', async () => {
    const sockets: Socket[] = [];
    const server = createServer((socket) => sockets.push(socket));
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    opened.push({ close: () => server.close() });
    const bound = server.address() as { port: number };
    const channel = await network.connect(`127.0.0.1:${bound.port}`);
    let isClosed = false;
    channel.onFrame(() => undefined);
    channel.onClose(() => {
      isClosed = true;
    });
    await until(() => sockets.length === 1);
    sockets[0]?.resetAndDestroy();
    await until(() => isClosed);
    channel.send(Buffer.from('into the void'));
    expect(channel.queuedBytes).toBe(0);
  });

  test('end with their listener', async () => {
    const listener = await listen();
    const channel = await network.connect(listener.address);
    let isClosed = false;
    channel.onFrame(() => undefined);
    channel.onClose(() => {
      isClosed = true;
    });
    await listener.close();
    await until(() => isClosed);
    await expect(network.connect(listener.address)).rejects.toMatchObject({ code: 'ECONNREFUSED' });
  });
});

describe('unauthenticated peers', () => {
  test.each<[string, (port: number) => Buffer]>([
    ['no proof', () => Buffer.alloc(100)],
    ['half a proof', (port) => proofAt(port).subarray(0, 16)],
    ['the proof for another port', (port) => proofAt(port + 1)],
  ])('with %s are not accepted, and receive nothing', async (_, first) => {
    const accept = vi.fn();
    const { address } = await listen(accept);
    const socket = dial(address, first(portOf(address))).end();
    await until(() => socket.destroyed);
    expect([accept.mock.calls.length, socket.bytesRead]).toEqual([0, 0]);
  });

  test('that stay silent are dropped after a timeout, and authenticated ones are not', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    const { address } = await listen((channel) => channel.onFrame((frame) => channel.send(frame)));
    const silent = dial(address, Buffer.alloc(0));
    const known = dial(address);
    await once(known, 'data');
    vi.advanceTimersByTime(10_000);
    await once(silent, 'close');
    known.write(Buffer.alloc(4));
    await once(known, 'data');
  });

  test('that listen cannot authenticate by echoing the proof', async () => {
    const server = createServer((socket) => socket.on('error', () => undefined).pipe(socket));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    opened.push({ close: () => server.close() });
    const channel = await network.connect(`127.0.0.1:${(server.address() as { port: number }).port}`);
    const heard: string[] = [];
    channel.onFrame(() => heard.push('frame'));
    channel.onClose(() => heard.push('closed'));
    channel.send(Buffer.from('echo'));
    await until(() => heard.length > 0);
    expect(heard).toEqual(['closed']);
  });

  test('that listen receive only the proof, even when the channel closes', async () => {
    const server = createServer();
    await once(server.listen(0, '127.0.0.1'), 'listening');
    opened.push({ close: () => server.close() });
    const called = once(server, 'connection');
    const { port } = server.address() as { port: number };
    const channel = await network.connect(`127.0.0.1:${port}`);
    channel.send(Buffer.from('a query'));
    channel.close();
    const [socket] = (await called) as [Socket];
    socket.write(Buffer.alloc(32));
    expect(Buffer.concat(await socket.toArray())).toEqual(proofAt(port));
  });
});

describe('addresses', () => {
  test.each(['', 'nowhere', ':80', 'host:', 'host:70000', 'host:x'])("'%s' is refused", async (address) => {
    await expect(network.connect(address)).rejects.toThrow(/host:port/);
    await expect(network.listen(address, () => undefined)).rejects.toThrow(/host:port/);
  });

  test('a port that is taken is an error', async () => {
    const { address } = await listen();
    await expect(network.listen(address, () => undefined)).rejects.toMatchObject({ code: 'EADDRINUSE' });
  });
});
