import {
  type AccountState,
  balancingMove,
  type Directory,
  gatheringMove,
  type MoveCommand,
  type MoveRecord,
  movesOf,
} from '../../account/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Runtime } from '../../runtime/index.ts';

/** The containers must have been unchanged for this long. Aborted moves double the time. */
const QUIET_MS = 10_000;
const QUIET_MS_MAX = 3_600_000;
/** Every step of a move is a change of the account, which all shards log. */
const MOVES_MAX = 16;

/** Begins the moves that keep each database's collections together and even out the shards. */
export class Balancer {
  readonly #runtime: Pick<Runtime, 'monotonicMs'>;
  readonly #account: Directory;
  readonly #isServed: ((shard: number) => boolean) | undefined;
  #containers: AccountState['containers'] | undefined;
  #moveCount = 0;
  #quietSinceMs = 0;
  #quietMs = QUIET_MS;
  #gathersFromMs = 0;
  #begun: MoveRecord[] = [];

  /** `account`: the whole account, not a shard's view. */
  constructor(
    runtime: Pick<Runtime, 'monotonicMs'>,
    account: Directory,
    isServed?: (shard: number) => boolean,
  ) {
    this.#runtime = runtime;
    this.#account = account;
    this.#isServed = isServed;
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
    // Transactions wait while a database's collections are in different shards, so gather them without delay.
    if (nowMs >= this.#gathersFromMs && (await this.#begin(() => gatheringMove(this.#account)))) return;
    if (nowMs - this.#quietSinceMs < this.#quietMs) return;
    this.#quietSinceMs = nowMs;
    await this.#begin(() => balancingMove(this.#account, this.#isServed));
  }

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
