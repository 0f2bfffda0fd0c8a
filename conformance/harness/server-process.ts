import { rm } from 'node:fs/promises';
import { askToStop, makeDataFolder, startServer, within } from './program.mjs';
import type { Apis, Exit, NamedEndpoint, Running, StartRequest } from './running-server.ts';

export { cleanUp, launch, makeDataFolder, runCommand, runCommandBlocking } from './program.mjs';

const STOP_MS_MAX = 20_000;

/**
 * A real server process on free ports, with durable state in a folder of its own.
 * Under `npm run test:cluster -- conformance` it is a cluster, and a signal goes to all of its nodes.
 */
export class ServerProcess {
  readonly endpoint: string;
  readonly management: string;
  readonly regions: readonly NamedEndpoint[];
  readonly apis: Apis;
  readonly data: string;
  readonly certificate: string;
  readonly resourceId: string;
  /** The headers that sign in to management, if the server has a key of its own. */
  readonly signIn: Readonly<Record<string, string>>;
  readonly exited: Promise<Exit>;
  readonly #child: Running['process'];

  private constructor(data: string, { process, exited, ready }: Running, { flags = [], env }: StartRequest) {
    const key = flags.includes('--key') ? flags[flags.indexOf('--key') + 1] : env?.ORRERY_KEY;
    this.signIn = key === undefined ? {} : { authorization: `Bearer ${key}` };
    this.#child = process;
    this.exited = exited;
    this.data = data;
    this.endpoint = ready.endpoint;
    this.management = ready.management.replace(/\/$/, '');
    this.regions = ready.regions;
    this.apis = ready.apis;
    this.certificate = ready.certificate;
    this.resourceId = ready.resourceId;
  }

  static async start(request: StartRequest = {}): Promise<ServerProcess> {
    if (process.env.TEST_CLUSTER_LOG === undefined) return ServerProcess.startAlone(request);
    const { startCluster } = await import('./cluster/start-cluster.ts');
    const data = request.data ?? (await makeDataFolder());
    return new ServerProcess(data, await startCluster(data, request), request);
  }

  /** `orrery start`, also in a run on clusters. */
  static async startAlone(request: StartRequest): Promise<ServerProcess> {
    const data = request.data ?? (await makeDataFolder());
    const { child, exited, ready } = startServer({ ...request, data });
    return new ServerProcess(data, { process: child, exited, ready: await ready }, request);
  }

  get pid(): number {
    if (this.#child.pid === undefined) throw new Error('a cluster has several processes');
    return this.#child.pid;
  }

  /** Endpoint of the region at `index` of the failover order. */
  region(index: number): NamedEndpoint {
    const region = this.regions[index];
    if (region === undefined) throw new Error(`the server told of no region ${index}`);
    return region;
  }

  /** SIGKILL: no goodbye. Resolves when the process is gone. */
  async kill(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.exited;
  }

  /** A clean stop; the exit, which should be code 0. */
  async stop(): Promise<Exit> {
    askToStop(this.#child);
    return within(STOP_MS_MAX, this.exited, 'the server does not stop');
  }

  /** Stops without judging how, and removes the data; for the end of a test file. */
  async dispose(): Promise<void> {
    await this.stop().catch(() => this.kill());
    await rm(this.data, { recursive: true, force: true });
  }
}
