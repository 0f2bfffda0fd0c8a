import type { Logger } from '../../base/index.ts';
import type { ShardCall, ShardOutcome } from '../../engine/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type RegionAddresses, RegionDamagedError, shardPaths } from '../../region/index.ts';
import {
  Caller,
  CallLink,
  type Channel,
  type Network,
  type Runtime,
  startChild,
} from '../../runtime/index.ts';
import {
  ask,
  awaitControl,
  type ControlRequest,
  type ControlResult,
  type RegionProcessConfig,
} from '../control.ts';

export interface WorkerOptions {
  readonly runtime: Runtime;
  readonly network: Network;
  readonly logger: Logger;
  /** Of the region's first process. */
  readonly config: RegionProcessConfig;
  /** The requests that bring a new process up to date, `open` first. */
  readonly history: () => readonly ControlRequest[];
  /** Serves the worker's calls to other shards. */
  readonly route: (call: ShardCall) => Promise<ShardOutcome>;
  /** The worker cannot be restarted. */
  readonly onFatal: (reason: unknown) => void;
}

export type ShardLink = CallLink<ShardCall, ShardOutcome>;

/** Either end of the channel that carries shard calls between a worker and the region's first process. */
export function shardLink(runtime: Runtime, channel: Channel, serve: WorkerOptions['route']): ShardLink {
  return new CallLink({ runtime, channel, serve, noAnswer: 'unknown' });
}

/** Only a backstop: every caller has a deadline of its own. */
const TIMEOUT_MS = 600_000;
/** A worker that ends so soon after a restart would do so again. */
const CRASH_LOOP_MS = 5_000;

/** The child process that runs one shard of a region under `--workers`. It is restarted when it ends. */
export class Worker {
  /** The other regions know these, so a restarted process listens there again. */
  addresses: RegionAddresses | undefined;
  readonly #options: WorkerOptions;
  readonly #shard: number;
  #control: Caller | undefined;
  #link: ShardLink | undefined;
  #restartedAtMs = Number.NEGATIVE_INFINITY;
  #isClosing = false;

  constructor(options: WorkerOptions, shard: number) {
    this.#options = options;
    this.#shard = shard;
  }

  /** @throws RegionDamagedError, or whatever else keeps the shard from opening. */
  async start(): Promise<void> {
    const { runtime, network, config, history, route } = this.#options;
    const { control: connecting, address: controlAddress, listener } = await awaitControl(network);
    const paths = shardPaths(config.paths, this.#shard);
    const calls = await awaitControl(network);
    const own: RegionProcessConfig = {
      ...config,
      paths,
      controlAddress,
      callsAddress: calls.address,
      shard: this.#shard,
      listenAddresses: this.addresses,
    };
    const child = startChild(
      config.entry,
      ['region-process', config.region, `shard-${this.#shard}`],
      JSON.stringify(own),
    );
    void child.exited.then(() => Promise.all([listener.close(), calls.listener.close()]));
    const channels = await Promise.race([
      Promise.all([connecting, calls.control]),
      child.exited.then(() => undefined),
    ]);
    if (channels === undefined)
      throw new DatabaseError(
        'ServiceUnavailable',
        `the worker of shard ${this.#shard} ended before it was ready`,
      );
    this.#link = shardLink(runtime, channels[1], route);
    const control = new Caller(runtime, channels[0], () => {
      if (this.#control === control) this.#control = undefined;
    });
    // The history may change while the shard opens.
    const told = new Set<ControlRequest>();
    const next = () => history().find((request) => !told.has(request));
    for (let request = next(); request !== undefined; request = next()) {
      told.add(request);
      const answer = await ask(control, request, TIMEOUT_MS);
      if (answer.kind === 'damaged') throw new RegionDamagedError(config.region, answer.finding);
      if (answer.kind === 'opened') this.addresses = answer.addresses;
    }
    this.#control = control;
    child.exited.then(() => this.#restart()).catch(this.#options.onFatal);
  }

  /** Undefined while the worker is down. */
  async ask(request: ControlRequest): Promise<ControlResult | undefined> {
    this.#isClosing ||= request.kind === 'close';
    return this.#control && ask(this.#control, request, TIMEOUT_MS).catch(() => undefined);
  }

  /** Undefined while the worker is down. */
  serve(call: ShardCall): Promise<ShardOutcome> | undefined {
    return this.#control !== undefined && this.#link?.isClosed === false ? this.#link.call(call) : undefined;
  }

  async #restart(): Promise<void> {
    const { runtime, logger, config } = this.#options;
    this.#control = undefined;
    if (this.#isClosing) return;
    const name = `the worker of shard ${this.#shard}`;
    if (runtime.monotonicMs() - this.#restartedAtMs < CRASH_LOOP_MS)
      throw new DatabaseError('ServiceUnavailable', `${name} keeps ending`);
    logger.warn(`region ${config.region}: ${name} has ended; restarting it`);
    await this.start();
    this.#restartedAtMs = runtime.monotonicMs();
  }
}
