import { randomInt } from 'node:crypto';
import { MongoClient } from 'mongodb';
import { expect, onTestFinished, test } from 'vitest';
import { startBusyClients } from '../harness/busy-clients.ts';
import { FaultClient } from '../harness/fault-client.ts';
import { ServerProcess } from '../harness/server-process.ts';

/** Starts on ports that a restart can take again: they lie below the ephemeral range. */
async function startOnFixedPorts(more: string[], triesLeft = 5) {
  const port = randomInt(12_000, 19_000);
  const flags = [
    ...['--regions', 'A,B', '--write', 'single', ...more],
    ...['mongo', 'cassandra', 'gremlin', 'table'].flatMap((api, at) => [
      `--${api}-port`,
      String(port + 10 + at),
    ]),
  ];
  return ServerProcess.start({ port, flags }).then(
    (server) => ({ server, port, flags }),
    (error) => (triesLeft > 0 ? startOnFixedPorts(more, triesLeft - 1) : Promise.reject(error)),
  );
}

test.each([{ more: [] }, { more: ['--isolation', 'process'] }])(
  'default clients and a change stream outlast a planned failover, a forced one and a restart $more',
  async ({ more }) => {
    let { server, port, flags } = await startOnFixedPorts(more);
    onTestFinished(() => server.dispose());
    const clients = await startBusyClients(server);
    const watcher = new MongoClient(server.apis.mongo);
    onTestFinished(() => Promise.all([clients.close(), watcher.close()]));
    const events = await watcher.db('app').createCollection('events');
    const stream = events.watch();
    const [inserted, seen] = [[], []];
    await stream.tryNext();
    (async () => {
      for await (const { documentKey } of stream) seen.push(documentKey._id);
    })().catch((error) => seen.push(error));
    const expectAllToWork = async (when: string) => {
      await clients.expectAllToWork(when);
      await events.insertOne({ _id: when }, { writeConcern: { w: 'majority' } });
      inserted.push(when);
      await expect.poll(() => seen).toEqual(inserted);
    };
    const change = async (action: string, region: string) => {
      const response = await fetch(`${server.management}/regions/${action}`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ region }),
      });
      expect(response.status, await response.text()).toBe(200);
    };
    await expectAllToWork('at the start');

    await change('failover', 'B');
    await expectAllToWork('after a planned failover');

    await server.stop();
    server = await ServerProcess.start({ data: server.data, port, flags });
    await expectAllToWork('after a restart');

    await new FaultClient(server.management).kill('B');
    await change('offline', 'B');
    await expectAllToWork('after a forced failover');
  },
);
