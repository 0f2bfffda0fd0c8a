import { listenTcp } from '../../../src/runtime/index.ts';

/** `HOST:PORT` on loopback, for a process that has to be told its address before it starts. */
export async function freeAddress(first = 12_000, count = 8_000): Promise<string> {
  // Below the range that other tests get for port 0.
  const address = { host: '127.0.0.1', port: first + Math.floor(Math.random() * count) };
  return listenTcp(address, (socket) => socket.destroy()).then(
    ({ port, close }) => close().then(() => `127.0.0.1:${port}`),
    () => freeAddress(first, count),
  );
}
