/** The server of one `start()`. It reads orders on its standard input, and answers each with a JSON line. */
import type { ChildProcess } from 'node:child_process';
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { environment, flagOf } from '../../config/index.ts';
import { RESET_ORDER } from '../supervisor-orders.ts';
import { CommandError } from '../terminal.ts';
import type { Orrery, StartOptions } from './types.d.ts';

type Ready = Pick<Orrery, 'endpoint' | 'management' | 'resourceId' | 'apis' | 'regions' | 'certificate'>;

export class ChildServer {
  readonly #child: ChildProcess;
  readonly #key: string;
  readonly #lines: AsyncIterator<string>;
  /** Resolves with the reason once the process has ended. */
  readonly #ended: Promise<Error>;

  constructor(options: StartOptions, key: string) {
    const child = spawnServer(options, key);
    this.#child = child;
    this.#key = key;
    this.#lines = createInterface(child.stdout as Readable)[Symbol.asyncIterator]();
    const problems: string[] = [];
    createInterface(child.stderr as Readable).on('line', (line) => {
      if (line.startsWith('{"event":"refused"')) problems.push(...JSON.parse(line).problems);
      else process.stderr.write(`${line}\n`);
    });
    this.#ended = new Promise((done) => {
      child.once('error', done);
      child.once('close', (code, signal) => {
        done(new CommandError(`orrery: ${problems.join('; ') || `the server ended with ${signal ?? code}`}`));
      });
    });
  }

  /** Call it once, before any order. */
  ready(): Promise<Ready> {
    return this.#nextLine();
  }

  /** A region that was removed may come back with other ports. */
  async resetAccount(): Promise<Pick<Ready, 'regions'>> {
    this.#child.stdin?.write(`${RESET_ORDER}\n`);
    const { regions, problem } = await this.#nextLine<Pick<Ready, 'regions'> & { problem?: string }>();
    if (problem !== undefined) throw new CommandError(`orrery: ${problem}`);
    return { regions };
  }

  async stop(): Promise<void> {
    this.#child.stdin?.end();
    await this.#ended;
  }

  /** The server prints `<key>` in place of a key of the user's own. */
  async #nextLine<T>(): Promise<T> {
    const line = await Promise.race([this.#lines.next(), this.#ended.then(() => undefined)]);
    if (line === undefined || line.done) throw await this.#ended;
    const key = this.#key;
    return JSON.parse(
      line.value.replaceAll(':<key>@', `:${encodeURIComponent(key)}@`).replaceAll('<key>', key),
    );
  }
}

function spawnServer(options: StartOptions, key: string): ChildProcess {
  const { port = 0, ephemeral = options.data === undefined } = options;
  const flags = Object.entries({ ...options, port, ephemeral, json: undefined })
    .filter(([, value]) => value !== undefined && String(value) !== '')
    .map(([name, value]) => `${flagOf(name)}=${value}`);
  // Variables meant for a development server must not point a test at that server's ports or data.
  const inherited = Object.entries(environment()).filter(([name]) => !name.startsWith('ORRERY_'));
  // The launcher lies beside this file's bundle.
  const launcher = createRequire(import.meta.url)('./server-launcher.cjs');
  return launcher.spawnServer(
    ['start', ...flags, '--json'],
    { ...Object.fromEntries(inherited), ORRERY_KEY: key },
    'pipe',
  );
}
