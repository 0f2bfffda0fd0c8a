import {
  type AccountState,
  balancingMove,
  type Directory,
  gatheringMove,
  type MoveRecord,
} from '../../account/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Runtime } from '../../runtime/index.ts';

/** The containers must have been unchanged for this long. Each aborted move doubles the time. */
const QUIET_MS = 10_000;
const QUIET_MS_MAX = 3_600_000;

/** Begins the moves that keep each database's collections together and even out the shards, one at a time. */
export class Balancer {
  readonly #runtime: Pick<Runtime, 'monotonicMs'>;
  readonly #account: Directory;
  #containers: AccountState['containers'] | undefined;
  #quietSinceMs = 0;
  #quietMs = QUIET_MS;
  #gathersFromMs = 0;
  #begun: MoveRecord | undefined;

  /** `account`: the whole account, not a shard's view. */
  constructor(runtime: Pick<Runtime, 'monotonicMs'>, account: Directory) {
    this.#runtime = runtime;
    this.#account = account;
  }

  /** Call about once a second. */
  async tick(): Promise<void> {
    const { containers, move, balancing = true } = this.#account.state;
    const nowMs = this.#runtime.monotonicMs();
    if (move || !balancing || containers !== this.#containers) this.#quietSinceMs = nowMs;
    this.#containers = containers;
    if (move) return;
    if (this.#begun !== undefined) {
      const { containerRid, source } = this.#begun;
      const isAborted = containers[containerRid]?.partitions.some(({ number }) => number === source);
      this.#quietMs = isAborted ? Math.min(2 * this.#quietMs, QUIET_MS_MAX) : QUIET_MS;
      this.#gathersFromMs = isAborted ? nowMs + this.#quietMs - QUIET_MS : 0;
      this.#begun = undefined;
    }
    // Transactions wait while the collections of a database lie apart, so these moves need no quiet.
    let command = nowMs < this.#gathersFromMs ? undefined : gatheringMove(this.#account);
    if (command === undefined) {
      if (nowMs - this.#quietSinceMs < this.#quietMs) return;
      this.#quietSinceMs = nowMs;
      command = balancingMove(this.#account);
    }
    try {
      this.#begun = command && (await this.#account.execute(command));
    } catch (error) {
      if (!(error instanceof DatabaseError)) throw error;
    }
  }
}
