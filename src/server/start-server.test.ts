import { fileURLToPath } from 'node:url';
import { afterEach, expect, test, vi } from 'vitest';
import { assert } from '../base/index.ts';
import { readOptions } from '../config/index.ts';
import { createNodeDisk, type DiskFile } from '../runtime/index.ts';
import { startServer } from './start-server.ts';

afterEach(() => void vi.restoreAllMocks());

async function start() {
  const read = readOptions(['--ephemeral', '--port', '0', '--regions', 'A'], {});
  assert(read.kind === 'options', 'the flags are right');
  const lines: string[] = [];
  const exit = vi.spyOn(process, 'exit').mockReturnValue(undefined as never);
  const server = await startServer(read.options, { log: (line) => lines.push(line), entry: '' });
  return { server, lines, exit };
}

test("the process ends when the account's log cannot be written", async () => {
  const file = await createNodeDisk().open(fileURLToPath(import.meta.url), 'read');
  await file.close();
  const { server, lines, exit } = await start();
  const files: DiskFile = Object.getPrototypeOf(file);
  vi.spyOn(files, 'writeDurably').mockRejectedValueOnce(new Error('EIO'));
  const body = JSON.stringify({ automaticFailover: true });
  const answer = await fetch(`${server.management}account`, { method: 'PATCH', body });
  await answer.text();
  await server.close();
  expect(answer.status).toBe(408);
  expect(exit.mock.calls).toEqual([[1]]);
  expect(lines.join()).toMatch(/^stopping: .*EIO/);
});

test('a server that is closed leaves the exit code to whoever closed it', async () => {
  const { server, exit } = await start();
  await server.close();
  expect(exit).not.toHaveBeenCalled();
});
