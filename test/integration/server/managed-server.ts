/** A server in the test's process, and the commands and requests that manage it. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { afterAll, onTestFinished, vi } from 'vitest';
import { accountResourceId } from '../../../src/api/protocol/index.ts';
import { loggerOf } from '../../../src/base/index.ts';
import { readOptions, WELL_KNOWN_KEY } from '../../../src/config/index.ts';
import { startServer } from '../../../src/server/start-server.ts';
import { SqlClient } from '../../e2e/kit/sql-client.ts';

export const KEY = Buffer.alloc(64, 7).toString('base64');
/** Only a label on requests that are handed to the listener's handler. */
export const REMOTE = '192.0.2.1';
export const DOCS = '/dbs/d/colls/c/docs';

/** Makes folders that are deleted after the file's tests. */
export function scratchFolders() {
  const root = mkdtempSync(`${tmpdir()}/orrery-managed-`);
  afterAll(() => rmSync(root, { recursive: true }));
  return () => mkdtempSync(`${root}/`);
}

/** Runs a command of the command line. */
export async function run(command, ...argv) {
  const lines = [];
  const print = (line) => lines.push(line);
  const code = await command(argv, { out: print, err: print });
  return { code, output: lines.join('\n') };
}

export async function serve(...flags) {
  const logged = [];
  const { options } = readOptions(['--port', '0', '--probe-seconds', '0', ...flags], {});
  const server = await startServer(options, { logger: loggerOf((line) => logged.push(line)) });
  onTestFinished(() => server.close());

  function connect(endpoint) {
    const client = new SqlClient(endpoint);
    onTestFinished(() => client.close());
    return client;
  }

  const usualPeer = options.key === WELL_KNOWN_KEY ? '127.0.0.1' : REMOTE;
  async function ask(line, { token = KEY, body = '', peer = usualPeer, headers = {} } = {}) {
    const [method, path] = line.split(' ');
    const response = await server.manage({
      method,
      target: `${path}${path.includes('?') ? '&' : '?'}api-version=2025-10-15`,
      headers: { host: '127.0.0.1', ...(token && { authorization: `Bearer ${token}` }), ...headers },
      body: Buffer.from(typeof body === 'string' ? body : JSON.stringify(body)),
      secure: false,
      peer,
    });
    return { ...response, json: () => JSON.parse(response.body) };
  }

  /** Creates or updates an account, and waits for the operation. */
  async function putAccount(name, properties) {
    const id = accountResourceId(name);
    const read = async () => (await ask(`GET ${id}`)).json().properties;
    const { status, body } = await ask(`PUT ${id}`, { body: { properties } });
    if (status !== 200) throw new Error(`${status} ${body}`);
    await vi.waitUntil(async () => (await read()).provisioningState === 'Succeeded', 30_000);
    const keys = (await ask(`POST ${id}/listKeys`)).json();
    return { id, read, keys, key: keys.primaryMasterKey, client: connect((await read()).documentEndpoint) };
  }

  return { ...server, logged, ask, putAccount, connect, client: connect(server.endpoint) };
}
