import { once } from 'node:events';
import { createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { ownServers } from './kit/own-servers.ts';
import { ServerProcess } from './kit/server-process.ts';
import { SqlClient } from './kit/sql-client.ts';
import { eventually } from './kit/storage-server.ts';

const own = ownServers();

/** Node.js lists the modules that the server loads on its standard error. */
async function serve(env = {}) {
  const flags = ['--port=0', '--json', '--regions=A', `--data=${own.data}`];
  const server = new ServerProcess(flags, { NODE_DEBUG: 'module', NODE_DISABLE_COMPILE_CACHE: '1', ...env });
  own.running.push(server);
  const client = new SqlClient(JSON.parse(await server.firstLine()).endpoint);
  own.clients.push(client);
  await client.makeContainer('d', 'c');
  return server;
}

test('without an endpoint, a server loads nothing of OpenTelemetry', async () => {
  const { stderr } = await serve({ OTEL_SERVICE_NAME: 'shop-db' });
  expect([stderr.includes('classic-level'), stderr.includes('/otlp.cjs')]).toEqual([true, false]);
}, 60_000);

test('a collector that never answers causes one warning, and fails neither requests nor the stop', async () => {
  const collector = createServer((socket) => socket.on('error', () => undefined).resume());
  await once(collector.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void collector.close());
  const server = await serve({
    OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${collector.address().port}`,
    OTEL_EXPORTER_OTLP_TIMEOUT: '200',
    OTEL_BSP_SCHEDULE_DELAY: '50',
  });
  await eventually(() => expect(server.stderr.includes('OTLP export: ')).toBe(true));
  expect(await server.stop()).toMatchObject({ code: 0 });
  expect(server.stderr.match(/OTLP export: /g)).toHaveLength(1);
  expect(server.stderr.includes('/otlp.cjs')).toBe(true);
}, 60_000);
