import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { get, type IncomingMessage } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { assert, loggerOf } from '../base/index.ts';
import { readOptions } from '../config/index.ts';
import { createNodeDisk, type DiskFile } from '../runtime/index.ts';
import { startServer } from './start-server.ts';

afterEach(() => void vi.restoreAllMocks());

async function start(flags: readonly string[] = ['--ephemeral']) {
  const read = readOptions([...flags, '--port', '0', '--regions', 'A'], {});
  assert(read.kind === 'options', 'the flags are right');
  const lines: string[] = [];
  const exit = vi.spyOn(process, 'exit').mockReturnValue(undefined as never);
  const server = await startServer(read.options, { logger: loggerOf((line) => lines.push(line)) });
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
  // If a write in the background has met the failure first, the change was not attempted.
  expect(answer.status).toBeOneOf([408, 503]);
  expect(exit.mock.calls).toEqual([[1]]);
  expect(lines.join()).toMatch(/^stopping: .*EIO/);
});

test('closing a server does not exit the process', async () => {
  const { server, exit } = await start();
  await server.close();
  expect(exit).not.toHaveBeenCalled();
});

test("a --staleness that differs from the account's is refused, and it may be omitted", async () => {
  const data = await mkdtemp(join(tmpdir(), 'orrery-data-'));
  onTestFinished(() => rm(data, { recursive: true, force: true }));
  const startAndClose = async (...flags: string[]) => {
    const { server } = await start(['--data', data, '--consistency', 'BoundedStaleness', ...flags]);
    await server.close();
  };
  await startAndClose('--staleness', '20,10');
  for (const other of ['10,10', '20,5']) {
    await expect(startAndClose('--staleness', other)).rejects.toThrow('with --staleness 20,10;');
  }
  await startAndClose('--staleness', '20,10');
  await startAndClose();
});

test.each([
  ['is refused with the well-known key', [], 403],
  ['is asked to sign in with any other key', ['--key', 'AAAA'], 401],
])('a page whose name was pointed at this machine %s', async (_, flags, status) => {
  const { server } = await start(['--ephemeral', ...flags]);
  onTestFinished(() => server.close());
  const headers = { host: 'evil.example:8081', 'accept-language': '' };
  const asked = get(`${server.endpoint}dbs`, { headers, agent: false });
  const [answer] = (await once(asked, 'response')) as [IncomingMessage];
  expect(answer.resume().statusCode).toBe(status);
});
