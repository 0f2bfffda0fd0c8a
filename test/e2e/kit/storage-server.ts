import { spawn } from 'node:child_process';
import { expect, onTestFinished, vi } from 'vitest';
import type { OwnServers } from './own-servers.ts';
import { LAUNCH, manage, ServerProcess } from './server-process.ts';
import { keyHeader, SqlClient } from './sql-client.ts';

export const DOCS = '/dbs/d/colls/c/docs';

export const eventually = <T>(check: () => T | Promise<T>) =>
  vi.waitFor(check, { timeout: 90_000, interval: 50 });

/** A server that checkpoints after a few writes. */
export async function startTrimming(own: OwnServers, data: string, ...flags: string[]) {
  const { server, ready } = await ServerProcess.start(
    '--data',
    data,
    '--checkpoint-bytes',
    '16384',
    '--apis',
    'sql',
    ...flags,
  );
  own.running.push(server);
  const connect = (endpoint: string) => {
    const client = new SqlClient(endpoint);
    own.clients.push(client);
    return client;
  };
  /** The lowest LSN up to which a log is trimmed. */
  const trimmed = async () => {
    const rows = (await manage(ready, 'GET', '/replication')).json as unknown as { trimmed: number }[];
    return Math.min(...rows.map((row) => row.trimmed));
  };
  return { server, ready, connect, trimmed, client: connect(ready.endpoint) };
}

/** Runs a command of the program; `done` gives its exit code. */
export function orrery(...argv: string[]) {
  const child = spawn(process.execPath, [LAUNCH, ...argv]);
  const run = { child, output: '', done: new Promise((resolve) => child.once('close', resolve)) };
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (chunk) => {
      run.output += chunk;
    });
  }
  onTestFinished(() => void child.kill('SIGKILL'));
  return run;
}

/** Overwrites and deletes a few items, and remembers what was acknowledged. */
export class Writer {
  readonly values = new Map<string, number>();
  count = 0;

  async put(client: SqlClient, id: string, padding = 'x'.repeat(2000)) {
    const n = ++this.count;
    const headers = { ...keyHeader(id), 'x-ms-documentdb-is-upsert': 'true' };
    const { status, text } = await client.ask('POST', DOCS, { headers, body: { id, pk: id, n, padding } });
    expect(status, text).toBeLessThan(300);
    this.values.set(id, n);
  }

  async churn(client: SqlClient, writes = 3) {
    for (let left = writes; left > 0; left--) {
      const id = `i${this.count % 17}`;
      await this.put(client, id);
      if (this.count % 5 > 0) continue;
      expect((await client.ask('DELETE', `${DOCS}/${id}`, { headers: keyHeader(id) })).status).toBe(204);
      this.values.delete(id);
    }
  }
}

/** Reads the change feed to its end, from `etag` or from the beginning. */
export async function readFeed(client: SqlClient, etag?: string) {
  const values = new Map<string, number>();
  for (let place = etag; ;) {
    const headers = {
      'a-im': 'Incremental feed',
      'x-ms-max-item-count': '7',
      ...(place && { 'if-none-match': place }),
    };
    const answer = await client.ask('GET', DOCS, { headers });
    place = answer.headers.etag;
    if (answer.status === 304) return { values, etag: place };
    expect(answer.status, answer.text).toBe(200);
    for (const { id, n } of answer.json.Documents as { id: string; n: number }[]) values.set(id, n);
  }
}
