import type { ApiName } from '../../api/protocol/index.ts';
import { assert, type Logger } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { RegionDamagedError } from '../../region/index.ts';
import { type Child, type Runtime, restingCpuTimeOf, sleep, waitUntil } from '../../runtime/index.ts';
import { reasonOf } from '../cluster-error.ts';
import type { Member } from '../membership/member.ts';
import type { Peers } from '../peers.ts';
import type { Briefing, Listening, ListenOrder, NodeFailure, OpenOutcome } from '../supervision.ts';
import { awaitFreeze } from './freeze-watch.ts';
import { DAMAGED_DISK_EXIT } from './node-launch.ts';

export interface RegionNodesOptions {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly peers: Peers;
  readonly region: string;
  readonly shardCount: number;
  /** Starts a node's process. The outcome is undefined if the process ends without a report. */
  readonly spawn: (shard: number) => { child: Child; outcome: Promise<OpenOutcome | undefined> };
  readonly briefingOf: (shard: number) => Omit<Briefing, 'isAdmitted'>;
  /** A worker has been restarted, and has a new address. */
  readonly onRestart: () => void;
}

interface OpenNode {
  readonly child: Child;
  readonly member: Member;
}

const ORDER_TIMEOUT_MS = 30_000;
/** A paused node reads its briefing when it resumes, and a shorter timeout would close the channel first. */
const BRIEFING_TIMEOUT_MS = 3_600_000;
const RETRY_MS = 100;
/** A worker that ends this soon after a restart would do so again. */
const CRASH_LOOP_MS = 5_000;

/**
 * The nodes of one run of a region, one for each shard. The first has the region's ports, and the region
 * stops when it exits. The others, the workers, are restarted. A node that is frozen is killed.
 */
export class RegionNodes {
  /** Resolves with how the first node has ended, once the region is open. The workers may still run. */
  readonly ended: Promise<string>;
  /** Whether the next briefing lets the nodes answer clients. */
  isAdmitted = false;
  /** The nodes have confirmed their admission. */
  isServing = false;
  /** Whether a node has ended because of its disk. */
  hasDamagedDisk = false;
  /** Whether the first node was killed because it was frozen. */
  wasFrozen = false;
  readonly #options: RegionNodesOptions;
  /** Every process that has not ended, also those that are still opening. */
  readonly #children = new Set<Child>();
  readonly #open = new Map<number, OpenNode>();
  readonly #frozen = new WeakSet<Child>();
  #end: (how: string) => void = () => undefined;
  #isPaused = false;
  #isEnding = false;

  constructor(options: RegionNodesOptions) {
    this.#options = options;
    this.ended = new Promise((resolve) => {
      this.#end = resolve;
    });
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** The nodes that have their shards open. */
  members(): Member[] {
    return [...this.#open.values()].map(({ member }) => member);
  }

  /** Call `kill` after a rejection. @throws RegionDamagedError, or another DatabaseError. */
  async open(): Promise<void> {
    const shards = Array.from({ length: this.#options.shardCount }, (_, shard) => shard);
    const [first, ...workers] = await Promise.all(shards.map((shard) => this.#start(shard)));
    void first?.child.exited.then(({ code, signal }) => this.#end(`code ${code}, signal ${signal}`));
    for (const [place, { child }] of workers.entries())
      this.#keepRunning(place + 1, child).catch((error: unknown) => this.#giveUp(error));
  }

  /** @throws DatabaseError, with the system's error as its cause if a port cannot be opened. */
  async listen(order: ListenOrder): Promise<Listening> {
    const address = this.#open.get(0)?.member.address ?? '';
    const answer = await this.#options.peers
      .call(address, 'listen', order, ORDER_TIMEOUT_MS)
      .catch(() => undefined);
    if (answer?.kind === 'listening') return answer;
    throw this.#errorOf(answer);
  }

  /** If the order is lost, the proxy repeats it with the connection's next request. */
  endGlobal(api: ApiName): void {
    const address = this.#open.get(0)?.member.address ?? '';
    this.#options.peers.call(address, 'endGlobal', api, ORDER_TIMEOUT_MS).catch(() => undefined);
  }

  /** Resolves when every open node has the current briefing, or has ended. Never rejects. */
  async brief(): Promise<void> {
    const { runtime, peers, briefingOf } = this.#options;
    const tell = async ([shard, node]: [number, OpenNode]) => {
      while (this.#open.get(shard) === node && !this.#isEnding) {
        const briefing = { ...briefingOf(shard), isAdmitted: this.isAdmitted };
        try {
          return await peers.call(node.member.address, 'brief', briefing, BRIEFING_TIMEOUT_MS);
        } catch {
          await sleep(runtime, RETRY_MS);
        }
      }
    };
    await Promise.all([...this.#open].map(tell));
  }

  /** @throws DatabaseError `BadRequest` where the system cannot pause a process. */
  pause(): void {
    for (const child of this.#children) child.signal('SIGSTOP');
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    for (const child of this.#children) child.signal('SIGCONT');
  }

  /** Resolves when all processes have ended, and so have released their files and ports. */
  async kill(): Promise<void> {
    this.#isEnding = true;
    for (const child of this.#children) child.signal('SIGKILL');
    await Promise.all([...this.#children].map(({ exited }) => exited));
  }

  /** Lets the open nodes flush and exit. Requests in flight at the first node still need the workers. */
  async stop(): Promise<void> {
    this.#isEnding = true;
    const stop = async (shard: number) => {
      const address = this.#open.get(shard)?.member.address;
      if (address === undefined) return;
      await this.#options.peers.call(address, 'stop', undefined, ORDER_TIMEOUT_MS).catch(() => undefined);
    };
    await stop(0);
    await Promise.all([...this.#open.keys()].filter((shard) => shard > 0).map(stop));
  }

  async #start(shard: number): Promise<OpenNode> {
    assert(!this.#isEnding && !this.#open.has(shard), 'a running region has one node for each shard');
    const { child, outcome } = this.#options.spawn(shard);
    this.#children.add(child);
    void child.exited.then(({ code }) => {
      this.hasDamagedDisk ||= code === DAMAGED_DISK_EXIT;
      this.#children.delete(child);
      this.#open.delete(shard);
    });
    const reported = await outcome;
    if (reported?.kind !== 'open') throw this.#errorOf(reported);
    const node = { child, member: reported.member };
    if (this.#children.has(child)) this.#open.set(shard, node);
    void this.#killIfFrozen(shard, node);
    return node;
  }

  async #killIfFrozen(shard: number, { child, member }: OpenNode): Promise<void> {
    const { runtime, logger, peers, region } = this.#options;
    const isFrozen = await awaitFreeze({
      runtime,
      ping: () => peers.call(member.address, 'isReady', undefined, BRIEFING_TIMEOUT_MS),
      restingCpuTime: () => restingCpuTimeOf(child.pid),
      isPaused: () => this.#isPaused,
      hasEnded: () => this.#isEnding || !this.#children.has(child),
    });
    if (!isFrozen) return;
    logger.error(`region ${region}: the process of shard ${shard} is frozen, so the server kills it`, {
      region,
    });
    this.#frozen.add(child);
    this.wasFrozen ||= shard === 0;
    child.signal('SIGKILL');
  }

  /** Rejects when the worker cannot be restarted. */
  async #keepRunning(shard: number, first: Child): Promise<void> {
    const { runtime, logger, region, onRestart } = this.#options;
    const name = `the worker of shard ${shard}`;
    let restartedAtMs = Number.NEGATIVE_INFINITY;
    for (let child = first; ;) {
      await child.exited;
      await waitUntil(runtime, () => !this.#isPaused || this.#isEnding, { pollMs: RETRY_MS });
      if (this.#isEnding) return;
      if (runtime.monotonicMs() - restartedAtMs < CRASH_LOOP_MS && !this.#frozen.has(child))
        throw new DatabaseError('ServiceUnavailable', `${name} keeps ending`);
      logger.warn(`region ${region}: ${name} has ended; restarting it`);
      ({ child } = await this.#start(shard));
      restartedAtMs = runtime.monotonicMs();
      onRestart();
    }
  }

  #giveUp(error: unknown): void {
    if (this.#isEnding) return;
    const { logger, region } = this.#options;
    logger.error(`region ${region} stops: ${reasonOf(error)}`, { region });
    void this.kill();
  }

  /** An undefined `failure` means that the node has exited or not answered. */
  #errorOf(failure: NodeFailure | undefined): DatabaseError {
    const { region } = this.#options;
    if (failure?.kind === 'damaged') return new RegionDamagedError(region, failure.finding);
    if (failure !== undefined)
      return new DatabaseError('InternalServerError', failure.message, { cause: failure.cause });
    const message = `The process of the region '${region}' ended before it was ready.`;
    return new DatabaseError('ServiceUnavailable', message);
  }
}
