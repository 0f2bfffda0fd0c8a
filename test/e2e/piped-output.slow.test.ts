import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { LAUNCH, ServerProcess } from './kit/server-process.ts';
import { SqlClient } from './kit/sql-client.ts';

test('a slow reader of a pipe gets all rows of a command', async () => {
  const server = new ServerProcess(['--ephemeral', '--port=0', '--regions=One', '--json']);
  onTestFinished(() => server.stop());
  const { endpoint } = JSON.parse(await server.firstLine());
  const client = new SqlClient(endpoint);
  await client.ask('POST', '/dbs', { body: { id: 'd' } });
  await client.ask('POST', '/dbs/d/colls', { body: { id: 'c', partitionKey: { paths: ['/id'] } } });
  const item = { id: 'a', text: 'x'.repeat(1 << 20) };
  await client.ask('POST', '/dbs/d/colls/c/docs', {
    body: item,
    headers: { 'x-ms-documentdb-partitionkey': '["a"]' },
  });
  const words = ['query', 'd/c', 'SELECT c.id, c.text FROM c', '--json', '--endpoint', endpoint];
  const child = spawn(process.execPath, [LAUNCH, ...words], { stdio: ['ignore', 'pipe', 'inherit'] });
  const exited = once(child, 'exit');
  await once(child.stdout, 'readable');
  await sleep(500);
  expect(await text(child.stdout)).toHaveLength(JSON.stringify(item).length + 1);
  expect(await exited).toEqual([0, null]);
});
