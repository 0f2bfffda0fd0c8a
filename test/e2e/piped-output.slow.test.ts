import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';
import { start } from '../../dist/cli/library.js';
import { SqlClient } from './kit/sql-client.ts';

const MAIN = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url));

test('a slow reader of a pipe gets all rows of a command', async () => {
  const server = await start();
  onTestFinished(() => server.stop());
  const client = new SqlClient(server.endpoint);
  await client.ask('POST', '/dbs', { body: { id: 'd' } });
  await client.ask('POST', '/dbs/d/colls', { body: { id: 'c', partitionKey: { paths: ['/id'] } } });
  const item = { id: 'a', text: 'x'.repeat(1 << 20) };
  await client.ask('POST', '/dbs/d/colls/c/docs', {
    body: item,
    headers: { 'x-ms-documentdb-partitionkey': '["a"]' },
  });
  const words = ['query', 'd/c', 'SELECT c.id, c.text FROM c', '--json', '--endpoint', server.endpoint];
  const child = spawn(process.execPath, [MAIN, ...words], { stdio: ['ignore', 'pipe', 'inherit'] });
  const exited = once(child, 'exit');
  await once(child.stdout, 'readable');
  await sleep(500);
  expect(await text(child.stdout)).toHaveLength(JSON.stringify(item).length + 1);
  expect(await exited).toEqual([0, null]);
});
