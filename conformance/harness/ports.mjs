import { createServer } from 'node:net';

/** The first of ten free ports in a row, as the port plan of `orrery start` wants them. */
export async function freePorts() {
  for (let attempt = 0; attempt < 50; attempt++) {
    // Below the range from which the system gives out ports.
    const first = 20_000 + Math.floor(Math.random() * 12_000);
    const free = await Promise.all(Array.from({ length: 10 }, (_, index) => isFree(first + index)));
    if (free.every(Boolean)) return first;
  }
  throw new Error('no ten free ports in a row');
}

export function isFree(port) {
  return new Promise((resolve) => {
    const probe = createServer();
    probe.once('error', () => resolve(false));
    probe.listen(port, '127.0.0.1', () => probe.close(() => resolve(true)));
  });
}
