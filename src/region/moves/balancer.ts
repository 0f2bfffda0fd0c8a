/**
 * Decides which ranges move between shards; move-run.ts carries the moves out. In order of precedence, it:
 *
 * 1. *gathers* the collections of a database that lie in different shards;
 * 2. *drains* the shards that are being removed;
 * 3. *weighs* the shards by sampled load and size, and moves or splits a range to relieve one;
 * 4. evens out the shards' numbers of ranges, once the account has been quiet for a while.
 *
 * After aborted moves it waits twice as long before it tries again.
 */
import {
  type AccountState,
  balancingMove,
  type Directory,
  drainingMove,
  gatheringMove,
  isRateLimited,
  isShardDraining,
  type MoveCommand,
  type MoveRecord,
  movesOf,
  type RangeMove,
} from '../../account/index.ts';
import type { Settings } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { BusyRanges } from './busy-ranges.ts';
import { type AskLoads, LoadSamples } from './load-samples.ts';

/** The containers must have been unchanged for this long. Aborted moves double the time. */
const QUIET_MS = 10_000;
const QUIET_MS_MAX = 3_600_000;
/** Every step of a move is a change of the account, which all shards log. */
const MOVES_MAX = 16;
/** A range that has moved for its load or size stays for this long, however the weights change. */
const STAY_MS = 600_000;
const WEIGH_MS = 5_000;

export interface BalancerLinks {
  /** The whole account, not a shard's view. */
  readonly account: Directory;
  readonly settings?: Settings | undefined;
  readonly askLoads: AskLoads;
  readonly busyRanges: BusyRanges;
  /** Whether every region has a leader for the shard, as far as this process knows. */
  readonly isServed?: ((shard: number) => boolean) | undefined;
}

/** Keeps each database's collections together, and evens out the shards by moves and splits. */
export class Balancer {
  readonly #runtime: Pick<Runtime, 'monotonicMs'>;
  readonly #account: Directory;
  readonly #isServed: (shard: number) => boolean;
  /** Whether the shard is served, and is to stay. */
  readonly #isUsable: (shard: number) => boolean;
  readonly #busyRanges: BusyRanges;
  readonly #settings: Settings | undefined;
  readonly #samples: LoadSamples;
  /** By container and range. */
  readonly #staysUntilMs = new Map<string, number>();
  #weighedMs = 0;
  #containers: AccountState['containers'] | undefined;
  #moveCount = 0;
  #quietSinceMs = 0;
  #quietMs = QUIET_MS;
  #gathersFromMs = 0;
  #begun: MoveRecord[] = [];

  constructor(
    runtime: Pick<Runtime, 'monotonicMs'>,
    { account, settings, askLoads, isServed, busyRanges }: BalancerLinks,
  ) {
    this.#runtime = runtime;
    this.#account = account;
    this.#settings = settings;
    this.#isServed = isServed ?? (() => true);
    this.#isUsable = (shard) => this.#isServed(shard) && !isShardDraining(account.state, shard);
    this.#busyRanges = busyRanges;
    this.#samples = new LoadSamples(runtime, account, askLoads);
  }

  /** Call about once a second. */
  async tick(): Promise<void> {
    const { state } = this.#account;
    const { containers, balancing = true } = state;
    const moveCount = movesOf(state).length;
    const nowMs = this.#runtime.monotonicMs();
    if (!balancing || containers !== this.#containers || moveCount !== this.#moveCount)
      this.#quietSinceMs = nowMs;
    this.#containers = containers;
    this.#moveCount = moveCount;
    this.#judgeEndedMoves(nowMs);
    this.#samples.tick();
    // Transactions wait while a database's collections are in different shards, so gather them without delay.
    const urgentMove = () => gatheringMove(this.#account) ?? drainingMove(this.#account, this.#isServed);
    if (nowMs >= this.#gathersFromMs && (await this.#begin(urgentMove))) return;
    if (balancing && nowMs >= this.#gathersFromMs && (await this.#weigh(nowMs))) return;
    if (nowMs - this.#quietSinceMs < this.#quietMs) return;
    this.#quietSinceMs = nowMs;
    const weights = this.#samples.weights();
    const mayMove = (move: RangeMove) => this.#mayLeave(move) && !weights.upsets(move);
    await this.#begin(() => balancingMove(this.#account, this.#isUsable, mayMove));
  }

  /** Begins the moves, or else the split, that load and size call for. False if there is none. */
  async #weigh(nowMs: number): Promise<boolean> {
    if (!this.#samples.isComplete || nowMs - this.#weighedMs < WEIGH_MS) return false;
    this.#weighedMs = nowMs;
    for (const [name, untilMs] of this.#staysUntilMs) if (untilMs <= nowMs) this.#staysUntilMs.delete(name);
    const weights = this.#samples.weights();
    this.#busyRanges.expire();
    for (const { containerRid, rangeId } of weights.busyNeighbours())
      this.#busyRanges.hold(containerRid, rangeId);
    const propose = () => {
      const move = weights.move(this.#isUsable, (one) => this.#mayLeave(one));
      if (move?.kind === 'beginMove') this.#staysUntilMs.set(nameOf(move), nowMs + STAY_MS);
      return move;
    };
    if (await this.#begin(propose)) return true;
    const range = weights.overloaded(this.#isUsable, isRateLimited(this.#account.state, this.#settings));
    if (range === undefined) return false;
    // The children have no samples yet.
    this.#busyRanges.hold(range.containerRid);
    this.#samples.discount();
    await this.#account.execute({ kind: 'beginSplit', ...range }).catch((error: unknown) => {
      if (!(error instanceof DatabaseError)) throw error;
    });
    return true;
  }

  #mayLeave(move: RangeMove): boolean {
    return (this.#staysUntilMs.get(nameOf(move)) ?? 0) <= this.#runtime.monotonicMs();
  }

  /** Doubles the pause if the moves that have just ended were all aborted, and resets it otherwise. */
  #judgeEndedMoves(nowMs: number): void {
    const { state } = this.#account;
    const running = new Set(movesOf(state).map(({ copy }) => copy.number));
    const ended = this.#begun.filter(({ copy }) => !running.has(copy.number));
    if (ended.length === 0) return;
    const areAborted = ended.every(({ containerRid, source }) =>
      state.containers[containerRid]?.partitions.some(({ number }) => number === source),
    );
    this.#quietMs = areAborted ? Math.min(2 * this.#quietMs, QUIET_MS_MAX) : QUIET_MS;
    this.#gathersFromMs = areAborted ? nowMs + this.#quietMs - QUIET_MS : 0;
    this.#begun = this.#begun.filter((move) => !ended.includes(move));
  }

  /** Begins moves until `propose` has no more, or the directory refuses one. False if it proposed none. */
  async #begin(propose: () => MoveCommand | undefined): Promise<boolean> {
    const room = MOVES_MAX - movesOf(this.#account.state).length;
    for (let count = 0; count < room; count++) {
      const command = propose();
      if (command === undefined) return count > 0;
      try {
        this.#begun.push(await this.#account.execute(command));
      } catch (error) {
        if (!(error instanceof DatabaseError)) throw error;
        break;
      }
    }
    return room > 0;
  }
}

function nameOf({ containerRid, rangeId }: RangeMove): string {
  return `${containerRid} ${rangeId}`;
}
