/** A MongoDB client of a real cluster, behind a balancer that takes the nodes in turn. */
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { MongoClient } from 'mongodb';
import { onTestFinished } from 'vitest';
import { WELL_KNOWN_KEY } from '../../src/config/index.ts';

/** Returns its port. It passes over a node that refuses the connection. */
async function openBalancer(nodes): Promise<number> {
  let turn = 0;
  const server = createServer({ noDelay: true, pauseOnConnect: true }, async (client) => {
    client.on('error', () => undefined);
    for (const _attempt of nodes) {
      const { host, ports } = nodes[turn++ % nodes.length];
      const node = connect({ host, port: ports.mongo, noDelay: true });
      if (!(await once(node, 'connect').catch(() => undefined))) continue;
      node.on('error', () => undefined).on('close', () => client.destroy());
      client.on('close', () => node.destroy());
      return void client.pipe(node).pipe(client);
    }
    client.destroy();
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return server.address().port;
}

/** The client and its balancer close when the test ends. */
export async function balancedClient(nodes): Promise<MongoClient> {
  const port = await openBalancer(nodes);
  const credentials = `orrery:${encodeURIComponent(WELL_KNOWN_KEY)}`;
  const client = new MongoClient(`mongodb://${credentials}@127.0.0.1:${port}/?directConnection=true`);
  onTestFinished(() => client.close());
  return client;
}
