/**
 * What a decider learns from the other write regions before it answers (decision 199).
 *
 * Replication reports which writes a region has on disk. A takeover raises the membership epoch, and reports
 * count only within one epoch. So a region that reports a write knew of no later takeover when it had that
 * write, and every later takeover inherits a write that a majority has reported.
 *
 * A request that logs nothing causes no report. It pings the regions, whose answers name their revisions of
 * the account.
 */
import { isInShard, majorityOf, type PartitionRecord, writeRegions } from '../../account/index.ts';
import type { VersionVector } from '../../causality/index.ts';
import type { PartitionReader } from '../../partition/index.ts';
import { sleep } from '../../runtime/index.ts';
import { awaitRevision } from '../catalog/await-revision.ts';
import { servingPartition } from '../catalog/region-partitions.ts';
import type { EngineOptions } from '../engine-options.ts';
import type { Position } from '../links/questions.ts';
import { partitionsAt } from './positions.ts';
import { QUORUM_API } from './region-quorums.ts';
import { unlessRefused } from './region-shards.ts';

type Options = Pick<
  EngineOptions,
  'runtime' | 'region' | 'origin' | 'directory' | 'host' | 'gate' | 'forwarder' | 'isConnected'
>;

/** The writes of one partition that a majority must have. */
export interface Goal extends Pick<Position, 'containerRid' | 'rangeId'> {
  readonly family: PartitionReader['family'];
  readonly writes: VersionVector;
}

interface Waiter {
  readonly families: readonly Goal['family'][];
  readonly check: () => void;
}

const PING_AGAIN_MS = 50;

export class Majorities {
  readonly #options: Options;
  readonly #waiters = new Set<Waiter>();
  /** Set while there are waiters. */
  #stopListening: (() => void) | undefined;

  constructor(options: Options) {
    this.#options = options;
  }

  /** How many regions make a majority, this one included. A waiting write always needs another region. */
  get size(): number {
    return Math.max(2, majorityOf(writeRegions(this.#options.directory.state).length));
  }

  get isTakingOver(): boolean {
    return this.#options.directory.state.fencing.deposedAt !== undefined;
  }

  /** Whether this region replicates with enough others at this moment. */
  get isConnected(): boolean {
    const { directory, isConnected } = this.#options;
    let count = 1;
    for (const { name } of writeRegions(directory.state)) if (isConnected(name)) count++;
    return count >= this.size;
  }

  /** Resolves to false if a takeover still runs at `endMs`. */
  awaitTakeover(endMs: number): Promise<boolean> {
    return this.#until(() => !this.isTakingOver, [], endMs);
  }

  /** Resolves when a majority has the writes, and no takeover runs. False if that takes until `endMs`. */
  awaitReports(goals: readonly Goal[], endMs: number): Promise<boolean> {
    const families = goals.map(({ family }) => family);
    this.#options.gate.expedite();
    return this.#until(
      () => !this.isTakingOver && goals.every((goal) => this.#isHeld(goal)),
      families,
      endMs,
    );
  }

  /** Pings until a majority answers. This region then knows of every takeover that has ended before. */
  async awaitAnswers(endMs: number): Promise<boolean> {
    const { runtime } = this.#options;
    for (; runtime.monotonicMs() < endMs; await sleep(runtime, PING_AGAIN_MS))
      if (await this.ping()) return true;
    return false;
  }

  /** Whether a majority answers one ping each. */
  ping(): Promise<boolean> {
    const { runtime, region, directory, forwarder } = this.#options;
    const { revision } = directory.state;
    const question = {
      kind: 'request',
      api: QUORUM_API,
      message: [],
      subject: undefined,
      after: [],
      revision,
    } as const;
    let missing = this.size - 1;
    return new Promise((resolve, reject) => {
      const others = writeRegions(directory.state).filter(({ name }) => name !== region);
      const pings = others.map(async ({ name }) => {
        const theirs = (await forwarder.decide(name, question).catch(unlessRefused))?.revision;
        if (theirs === undefined) return;
        if (theirs > directory.state.revision) await awaitRevision(runtime, directory, theirs);
        if (theirs <= directory.state.revision && --missing === 0) resolve(true);
      });
      Promise.all(pings).then(() => resolve(false), reject);
    });
  }

  /** A deleted container has nothing to wait for, and a partition moves only with all regions' writes. */
  #isHeld(goal: Goal): boolean {
    const { state } = this.#options.directory;
    const container = state.containers[goal.containerRid];
    if (container === undefined) return true;
    return partitionsAt(container, goal).every(
      (record) => !isInShard(state, container, record) || this.#isHeldIn(record, goal.writes),
    );
  }

  #isHeldIn(record: PartitionRecord, writes: VersionVector): boolean {
    const { directory, host, gate, origin: self } = this.#options;
    const number = servingPartition(host, record)?.number ?? record.number;
    let count = 1;
    for (const { origin } of writeRegions(directory.state))
      if (origin !== self && gate.hasReported(number, origin, writes)) count++;
    return count >= this.size;
  }

  #until(isDone: () => boolean, families: Waiter['families'], endMs: number): Promise<boolean> {
    if (isDone()) return Promise.resolve(true);
    const { runtime } = this.#options;
    return new Promise((resolve) => {
      const end = (result: boolean): void => {
        cancel();
        this.#remove(waiter);
        resolve(result);
      };
      const waiter = { families, check: () => isDone() && end(true) };
      const cancel = runtime.after(Math.max(0, endMs - runtime.monotonicMs()), () => end(false));
      this.#stopListening ??= this.#listen();
      this.#waiters.add(waiter);
    });
  }

  #remove(waiter: Waiter): void {
    this.#waiters.delete(waiter);
    if (this.#waiters.size > 0) return;
    this.#stopListening?.();
    this.#stopListening = undefined;
  }

  #listen(): () => void {
    const { directory, gate, host } = this.#options;
    const removals = [
      gate.onReported((number) => {
        const family = host.get(number)?.family ?? number;
        for (const waiter of this.#waiters) if (waiter.families.includes(family)) waiter.check();
      }),
      // The region's own listener must first drop the reports of an epoch that has ended.
      directory.onChange(() => {
        void Promise.resolve().then(() => {
          for (const waiter of this.#waiters) waiter.check();
        });
      }),
    ];
    return () => {
      for (const remove of removals) remove();
    };
  }
}
