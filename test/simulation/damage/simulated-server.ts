import { createHmac } from 'node:crypto';
import {
  initialAccountState,
  openEmbeddedDirectory,
  raiseClusterVersion,
} from '../../../src/account/index.ts';
import { createManagementApi } from '../../../src/api/management/index.ts';
import { LocalDeployment } from '../../../src/deployment/index.ts';
import { DataDirectory, salvage } from '../../../src/region/index.ts';
import type { SeededRandom } from '../environment/seeded-random.ts';
import { SimulatedDisk } from '../environment/simulated-disk.ts';
import type { SimulatedMachine, SimulatedRuntime } from '../environment/simulated-runtime.ts';

export const DATA = 'data';
const KEY = Buffer.from('a key').toString('base64');
const LATENCY = { readMs: [0, 0.2], writeMs: [0, 0.5], syncMs: [0, 2] } as const;

export interface ServerShape {
  readonly regions: readonly string[];
  readonly checkpointBytes: number;
}

/** The regions of `orrery start` on one data directory, which lies on a simulated disk. */
export class SimulatedServer {
  readonly disk: SimulatedDisk;
  /** What the server has logged, and why it has refused to start or has ended. */
  readonly lines: string[] = [];
  readonly #runtime: SimulatedRuntime;
  readonly #shape: ServerShape;
  #machine: SimulatedMachine | undefined;
  #lives = 0;
  #open: { deployment: LocalDeployment; close(): Promise<void> } | undefined;
  #died: Promise<undefined> = Promise.resolve(undefined);
  #die = () => {};

  constructor(runtime: SimulatedRuntime, random: SeededRandom, shape: ServerShape) {
    this.#runtime = runtime;
    this.#shape = shape;
    this.disk = new SimulatedDisk({ random: () => random.next(), latency: LATENCY, showsFolders: true });
  }

  /** Whether the process runs, and no region is down. */
  get isUp(): boolean {
    const deployment = this.#open?.deployment;
    return deployment?.regions.every((region) => deployment.damage(region) === undefined) ?? false;
  }

  #boot() {
    const runtime = this.#runtime.forRegion('server', { life: this.#lives++ });
    this.#machine = runtime;
    this.#died = new Promise((resolve) => {
      this.#die = () => resolve(undefined);
    });
    return { runtime, disk: this.disk.mount(runtime) };
  }

  readonly #note = (line: string) => void this.lines.push(line);

  readonly #end = (reason: Error) => {
    const isBug = /^(Assertion|Type|Range|Reference)Error$/.test(reason.name);
    this.#note(isBug ? `BUG: ${reason.stack}` : `ended: ${reason.message}`);
    this.#halt();
    this.disk.processCrash();
  };

  #halt(): void {
    this.#machine?.halt();
    this.#open = undefined;
    this.#die();
  }

  /** Resolves also if the server refuses to start, or the power is cut meanwhile. */
  async start(): Promise<void> {
    const machine = this.#boot();
    await Promise.race([this.#start(machine).catch(this.#end), this.#died]);
  }

  async #start({ runtime, disk }): Promise<void> {
    const { regions, checkpointBytes } = this.#shape;
    const data = await DataDirectory.open(disk, DATA);
    const log = await data.openAccount(runtime, { warn: this.#note });
    const consistency = { level: 'Session', stalenessOperations: 100_000, stalenessSeconds: 300 } as const;
    const account = { id: 'a', tokenSecret: 's', regions, multipleWriteRegions: true, consistency };
    const directory = await openEmbeddedDirectory({ runtime, log, initial: initialAccountState(account) });
    await raiseClusterVersion(directory);
    const deployment = new LocalDeployment({
      runtime,
      disk,
      directory,
      pathsOf: (region) => data.region(region),
      latencyMs: () => 1,
      keys: { primary: KEY },
      operationTimeoutMs: 5_000,
      settings: { checkpointBytes },
      endpoints: () => [],
      logger: { debug() {}, info() {}, warn: this.#note, error: this.#note },
      onFatal: this.#end,
    });
    await deployment.open();
    const close = async () => {
      for (const part of [deployment, directory, log]) await part.close();
    };
    this.#open = { deployment, close };
  }

  async stop(): Promise<void> {
    await Promise.race([this.#open?.close(), this.#died]);
    this.#halt();
    this.disk.processCrash();
  }

  cutPower(): void {
    this.#halt();
    this.disk.powerLoss();
  }

  /** Runs `orrery salvage` on the stopped server. Undefined if that fails. */
  async salvage() {
    const losses = await salvage({ ...this.#boot(), data: DATA, warn: this.#note }).catch(this.#end);
    this.#halt();
    return losses ?? undefined;
  }

  /** A request of the NoSQL API. The status is 0 if the process is not running, or ends meanwhile. */
  async ask(region: string, method: string, target: string, body?: object, headers: object = {}) {
    const parts = target.split('/').slice(1);
    const isFeed = parts.length % 2 === 1;
    const [type, link] = [parts.at(isFeed ? -1 : -2), (isFeed ? parts.slice(0, -1) : parts).join('/')];
    const date = new Date(this.#machine.nowMs()).toUTCString();
    const payload = `${method.toLowerCase()}\n${type}\n${link}\n${date.toLowerCase()}\n\n`;
    const digest = createHmac('sha256', Buffer.from(KEY, 'base64')).update(payload).digest('base64');
    const authorization = encodeURIComponent(`type=master&ver=1.0&sig=${digest}`);
    const handle = this.#open?.deployment.listenerOf(region).handle;
    return this.#send(handle, method, target, body, { authorization, 'x-ms-date': date, ...headers });
  }

  /** A request of the management API. */
  manage(method: string, target: string, body?: object) {
    const deployment = this.#open?.deployment;
    const api = deployment && createManagementApi({ runtime: this.#machine, deployment, allowFaults: true });
    return this.#send(api, method, target, body, {});
  }

  async #send(handle, method: string, target: string, json: object | undefined, headers: object) {
    const body = Buffer.from(json === undefined ? '' : JSON.stringify(json));
    const answer = await Promise.race([
      handle?.({ method, target, headers, body, secure: false }),
      this.#died,
    ]);
    const text = Buffer.concat([answer?.body ?? []].flat().map((part) => Buffer.from(part))).toString();
    return { status: answer?.status ?? 0, headers: answer?.headers ?? {}, json: text && JSON.parse(text) };
  }
}
