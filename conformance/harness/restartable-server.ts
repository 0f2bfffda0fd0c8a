import { randomInt } from 'node:crypto';
import { expect, onTestFinished } from 'vitest';
import { ServerProcess } from './server-process.ts';

/** Starts a server for one test, on ports that a restart can take again: they lie below the ephemeral range. */
export async function startOnFixedPorts(more: string[], triesLeft = 5) {
  const port = randomInt(12_000, 19_000);
  const apis = ['mongo', 'cassandra', 'gremlin', 'table'];
  const flags = [...more, ...apis.flatMap((api, at) => [`--${api}-port`, String(port + 10 + at)])];
  let server: ServerProcess;
  try {
    server = await ServerProcess.start({ port, flags });
  } catch (error) {
    if (triesLeft === 0) throw error;
    return startOnFixedPorts(more, triesLeft - 1);
  }
  const running = {
    server,
    async restart() {
      await running.server.stop();
      running.server = await ServerProcess.start({ data: server.data, port, flags });
    },
  };
  onTestFinished(() => running.server.dispose());
  return running;
}

export async function changeRegion({ management }: ServerProcess, action: string, region: string) {
  const response = await fetch(`${management}/regions/${action}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ region }),
  });
  expect(response.status, await response.text()).toBe(200);
}
