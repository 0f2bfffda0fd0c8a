import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { createServer, request } from 'node:http';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { expect, onTestFinished } from 'vitest';
import { LAUNCH, ServerProcess } from './server-process.ts';
import { SqlClient } from './sql-client.ts';

export const KEY = 'C2y6yDjf5/R+ob0N8A7Cgv30VRDJIWEHLM+4QDU5DE2nQ9nDuVTqobD4b8mGGyPMbIZnqyMsEcaGQy67XIw/Jw==';

export const connectionTo = (endpoint: string) => `AccountEndpoint=${endpoint};AccountKey=${KEY};`;

/** Runs a command to its end. */
export async function orrery(command: string, flags: string[], env = {}) {
  const run = new ServerProcess(flags, env, LAUNCH, command);
  const { code } = await run.exited;
  return { code, stdout: run.stdout, stderr: run.stderr };
}

/** A copy that the test stops itself. */
export function startCopy(...flags: string[]): ServerProcess {
  const run = new ServerProcess(flags, {}, LAUNCH, 'copy');
  onTestFinished(async () => void (await run.stop('SIGKILL')));
  return run;
}

/** A server that refuses and throttles as Azure does. */
export class Account {
  server;
  ready;
  client;
  readonly #folder: string;
  readonly #flags: string[];

  constructor(folder: string, name: string, ...flags: string[]) {
    this.#folder = folder;
    this.#flags = ['--data', join(folder, name), '--strict', '--rate-limit', '--json', ...flags];
  }

  /** A second start takes the port of the first. */
  async start(firstPort = '0'): Promise<void> {
    const port = this.ready === undefined ? firstPort : new URL(this.ready.endpoint).port;
    this.server = new ServerProcess([...this.#flags, '--port', port]);
    this.ready = JSON.parse(await this.server.firstLine());
    this.client ??= new SqlClient(this.ready.endpoint);
  }

  async stop(): Promise<void> {
    this.client?.close();
    await this.server?.stop('SIGKILL');
  }

  get connection(): string {
    return connectionTo(this.ready.endpoint);
  }

  async ask(method: string, path: string, body?, headers = {}) {
    for (;;) {
      const answer = await this.client.ask(method, path, { body, headers });
      if (answer.status !== 429) return answer;
      await new Promise((resolve) => setTimeout(resolve, Number(answer.headers['x-ms-retry-after-ms'])));
    }
  }

  async create(path: string, body, headers = {}): Promise<void> {
    const { status, text } = await this.ask('POST', path, body, headers);
    expect(status, text).toBe(201);
  }

  async load(container: string, lines: string[]): Promise<void> {
    const file = join(this.#folder, 'load.jsonl');
    await writeFile(file, lines.join('\n'));
    const { code, stderr } = await orrery('import', [container, file, '--endpoint', this.ready.endpoint]);
    expect(code, stderr).toBe(0);
  }

  /** The sorted texts of the items, without system properties. */
  async items(container: string): Promise<string[]> {
    const { code, stdout, stderr } = await orrery('export', [container, '--endpoint', this.ready.endpoint]);
    expect(code, stderr).toBe(0);
    return stdout.split('\n').filter(Boolean).sort();
  }
}

/**
 * A proxy that records each exchange. A request for whose body `holds` is true gets no response, and one for
 * whose path `answers` gives a status, headers and a text gets those.
 */
export async function gatewayTo(account: Account) {
  const gateway = { endpoint: '', exchanges: [], holds: (_) => false, answers: (_) => undefined };
  const { port } = new URL(account.ready.endpoint);
  const server = createServer(async (incoming, outgoing) => {
    const { method, url, headers } = incoming;
    const path = url.replace(/^http:\/\/[^/]*/, '');
    const body = await buffer(incoming).catch(() => undefined);
    if (body === undefined || gateway.holds(String(body))) return;
    const own = gateway.answers(path);
    if (own !== undefined) return void outgoing.writeHead(own.status, own.headers).end(own.text);
    const [answer] = await once(
      request({ host: '127.0.0.1', port, method, path, headers }).end(body),
      'response',
    );
    const bytes = await buffer(answer);
    gateway.exchanges.push({
      path,
      headers,
      body: String(body),
      status: answer.statusCode,
      text: String(bytes),
    });
    outgoing.writeHead(answer.statusCode, answer.headers).end(bytes);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  gateway.endpoint = `http://127.0.0.1:${server.address().port}/`;
  return gateway;
}
