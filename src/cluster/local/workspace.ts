import { resolve } from 'node:path';
import type { Logger } from '../../base/index.ts';
import type { ClusterFlags, Environment, UP_OPTIONS } from '../../config/index.ts';
import {
  createNodeDisk,
  createNodeRuntime,
  HttpClient,
  listenTcp,
  readWholeFile,
  replaceFile,
  waitUntil,
} from '../../runtime/index.ts';
import { readText } from '../../server/index.ts';
import { ClusterError } from '../cluster-error.ts';
import { Supervised, type SupervisedOptions } from './supervised.ts';

export const LOOPBACK = '127.0.0.1';
export const LOCAL_SITE = { host: LOOPBACK, launcher: [] };

export interface LocalClusterOptions {
  readonly flags: ClusterFlags<typeof UP_OPTIONS>;
  readonly env: Environment;
  readonly logger: Logger;
  /** The script of the `orrery` command. */
  readonly entry: string;
  /** The flags of Node.js for each node. */
  readonly nodeFlags?: readonly string[];
  /** Where the nodes and the etcd member of each region run: an address, and a command such as `nsenter`. */
  readonly sites?: readonly { readonly host: string; readonly launcher: readonly string[] }[];
  readonly postgresHost?: string;
  /** The Patroni to run, whatever its version, for tests of what an old one does. */
  readonly patroni?: string | undefined;
  /** Replaces the `host:port` list by which a node reaches PostgreSQL. */
  readonly detour?: (node: string, addresses: readonly string[]) => Promise<readonly string[]>;
}

/** One row of `processes` in the ready line and in `GET /cluster`. */
export interface ProcessRow {
  readonly kind: 'node' | 'postgres' | 'etcd' | 'patroni-etcd';
  readonly name: string;
  /** Null for PostgreSQL and its etcd, which all regions share. */
  readonly region: string | null;
  readonly role: string;
  readonly pid: number;
  readonly [detail: string]: unknown;
}

/** Below the ports that systems give to outgoing connections, which could take one during a restart. */
const PORTS = { first: 20_000, count: 12_000 };
const START_TIMEOUT_MS = 240_000;
const POLL_MS = 250;
export const PROBE_TIMEOUT_MS = 2_000;

/** The folder, ports and processes of a cluster on this machine. */
export class Workspace {
  readonly runtime = createNodeRuntime();
  readonly disk = createNodeDisk();
  readonly options: LocalClusterOptions;
  readonly path: string;
  readonly programs = new Map<string, Supervised>();
  isClosing = false;
  /** Kept between runs, because etcd and Patroni remember their members' addresses. */
  #kept: Record<string, unknown> = {};
  /** By address. A new connection for each health check would cost an idle node more than the check. */
  readonly #clients = new Map<string, HttpClient>();
  #unlock: (() => Promise<void>) | undefined;

  constructor(options: LocalClusterOptions) {
    this.options = options;
    this.path = resolve(options.flags.values.data);
  }

  async open(): Promise<void> {
    const { disk, path } = this;
    const names = await disk.list(path);
    if (names.length > 0 && !names.includes('cluster.lock'))
      throw new ClusterError(`${path} holds other files; choose an empty folder with --data`);
    await disk.makeDirectory(path);
    this.#unlock = await disk.lock(`${path}/cluster.lock`);
    if (this.#unlock === undefined) throw new ClusterError(`${path} is in use by another process`);
    await disk.makeDirectory(`${path}/logs`, 'owner');
    await replaceFile(disk, `${path}/.gitignore`, '*\n', 'all');
    if (names.includes('cluster.json')) this.#kept = JSON.parse(await readText(disk, `${path}/cluster.json`));
  }

  async close(): Promise<void> {
    for (const client of this.#clients.values()) client.close();
    await this.#unlock?.();
  }

  /** Whether this value was stored before the process started. */
  hasKept(name: string): boolean {
    return name in this.#kept;
  }

  /** The value that the first run created and stored under this name. */
  async keep<T>(name: string, create: () => T | Promise<T>): Promise<T> {
    if (!(name in this.#kept)) {
      this.#kept[name] = await create();
      await replaceFile(this.disk, `${this.path}/cluster.json`, JSON.stringify(this.#kept), 'owner');
    }
    return this.#kept[name] as T;
  }

  /** A port that was free at the first run. */
  port(name: string): Promise<number> {
    return this.keep(`port of ${name}`, async () => {
      for (;;) {
        const port = PORTS.first + Math.floor(this.runtime.random() * PORTS.count);
        if (Object.values(this.#kept).includes(port)) continue;
        const listener = await listenTcp({ host: LOOPBACK, port }, (socket) => socket.destroy()).catch(
          () => undefined,
        );
        await listener?.close();
        if (listener !== undefined) return port;
      }
    });
  }

  site(index: number): { readonly host: string; readonly launcher: readonly string[] } {
    return this.options.sites?.[index] ?? LOCAL_SITE;
  }

  /** The program inherits none of the variables that could point it elsewhere. */
  run(
    name: string,
    argv: readonly string[],
    variables: Environment = {},
    { user, restartMs }: Pick<SupervisedOptions, 'user' | 'restartMs'> = {},
  ): Supervised {
    if (this.isClosing) throw new ClusterError('the cluster is stopping');
    const { runtime, path: cwd } = this;
    const {
      logger,
      env: { PATH, HOME, LD_LIBRARY_PATH },
    } = this.options;
    const env = { PATH, HOME: user === undefined ? HOME : cwd, LD_LIBRARY_PATH, LC_ALL: 'C', ...variables };
    const program = new Supervised({
      runtime,
      logger,
      name,
      argv,
      cwd,
      env,
      user,
      restartMs,
      logPath: `${cwd}/logs/${name}.log`,
    });
    this.programs.set(name, program);
    program.start();
    return program;
  }

  /** A process's JSON answer, or undefined if it gives none. A body makes the request a POST. */
  async probe<T>(address: string, path: string, body?: object): Promise<T | undefined> {
    const answer = await this.#clientOf(address)
      .json(body ? 'POST' : 'GET', path, body)
      .catch(() => undefined);
    return answer as T | undefined;
  }

  /** The status of a process's answer to a GET, or undefined if it gives none. */
  statusOf(address: string, target: string): Promise<number | undefined> {
    return this.#clientOf(address)
      .request({ method: 'GET', target, headers: {} })
      .then(
        ({ status }) => status,
        () => undefined,
      );
  }

  #clientOf(address: string): HttpClient {
    const client =
      this.#clients.get(address) ?? new HttpClient(`http://${address}`, { timeoutMs: PROBE_TIMEOUT_MS });
    this.#clients.set(address, client);
    return client;
  }

  /** The message with which a node has exited, after a colon. Other programs give none. */
  async #reasonIn(logPath: string): Promise<string> {
    const text = String(await readWholeFile(this.disk, logPath).catch(() => ''));
    const [line] =
      /^\{"(event":"refused|level":"error)".*\}$/.exec(text.trimEnd().split('\n').at(-1) ?? '') ?? [];
    const { msg, problems = [msg] } = JSON.parse(line ?? '{}');
    return line === undefined ? '' : `: ${problems.join('; ').replace(/^stopping: /, '')}`;
  }

  /** Waits during the start. Fails at once if a program ends. */
  async until(what: string, isDone: () => Promise<boolean>): Promise<void> {
    this.options.logger.info(`waiting for ${what}`);
    const gaveUp = () => new ClusterError(`gave up waiting for ${what}; see ${this.path}/logs`);
    const check = async () => {
      if (await isDone()) return true;
      const failed = [...this.programs.values()].find(({ hasFailed }) => hasFailed)?.options;
      if (failed !== undefined)
        throw new ClusterError(
          `${failed.name} cannot start${await this.#reasonIn(failed.logPath)}; see ${failed.logPath}`,
        );
      if (this.isClosing) throw gaveUp();
      return false;
    };
    if (!(await waitUntil(this.runtime, check, { pollMs: POLL_MS, timeoutMs: START_TIMEOUT_MS })))
      throw gaveUp();
  }
}
