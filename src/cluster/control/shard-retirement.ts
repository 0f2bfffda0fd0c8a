import { type Directory, isDrained } from '../../account/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { Members } from '../members.ts';
import { keepersOf } from './shard-growth.ts';

/** Longer than a shard keeps a range that has moved, for open snapshots and for a backup's next pass. */
const EMPTY_MS = 15_000;

/** Retires an account's draining shards once they have been empty for a while. */
export class ShardRetirement {
  readonly #runtime: Pick<Runtime, 'monotonicMs'>;
  readonly #directory: Directory;
  readonly #members: Members;
  #emptySinceMs: number | undefined;

  constructor(runtime: Pick<Runtime, 'monotonicMs'>, directory: Directory, members: Members) {
    this.#runtime = runtime;
    this.#directory = directory;
    this.#members = members;
    directory.onChange((state, previous) => {
      if (state.shardGoal !== previous.shardGoal || !isDrained(state)) this.#emptySinceMs = undefined;
    });
  }

  /** Call it about once a second. After a refusal, as in a failover, the next call tries again. */
  tick(mayRetire: boolean): void {
    const { state } = this.#directory;
    if (!isDrained(state)) return;
    const nowMs = this.#runtime.monotonicMs();
    this.#emptySinceMs ??= nowMs;
    if (!mayRetire || nowMs - this.#emptySinceMs < EMPTY_MS) return;
    const keepers = keepersOf(state, this.#members);
    this.#directory.execute({ kind: 'retireShards', keepers }).catch(() => undefined);
  }
}
