/**
 * Ports for programs that must know their address before they start, or keep it through a restart.
 *
 * A process claims a block by listening on the block's first port, and hands out the others in turn. So no two
 * test workers get the same port, even while its server is down. The blocks lie above Orrery's default ports,
 * and below those that the system gives out for port 0 and for outgoing connections.
 */
import { createServer } from 'node:net';

const BLOCKS = { from: 11_000, to: 20_000, size: 250 };

/** @type {Promise<number> | undefined} */
let block;
let offset = 1;

/** @param {number} port @returns {Promise<import('node:net').Server | undefined>} */
function listen(port) {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once('error', () => resolve(undefined)).listen(port, '127.0.0.1', () => resolve(server));
  });
}

async function claimBlock() {
  for (let first = BLOCKS.from; first < BLOCKS.to; first += BLOCKS.size)
    if ((await listen(first))?.unref()) return first;
  throw new Error('other processes have claimed every block of ports');
}

/** @param {number} port */
export async function isFree(port) {
  const probe = await listen(port);
  if (probe !== undefined) await new Promise((closed) => probe.close(closed));
  return probe !== undefined;
}

/** The first of `count` free ports in a row. `orrery start --port` needs ten. */
export async function freePort(count = 1) {
  block ??= claimBlock();
  const base = await block;
  for (let tried = 0; tried < BLOCKS.size; tried += count) {
    if (offset + count > BLOCKS.size) offset = 1;
    const ports = Array.from({ length: count }, () => base + offset++);
    if ((await Promise.all(ports.map(isFree))).every(Boolean)) return ports[0];
  }
  throw new Error(`the block of ports at ${base} has no ${count} free ones in a row`);
}

/** `HOST:PORT` on loopback. */
export async function freeAddress() {
  return `127.0.0.1:${await freePort()}`;
}
