import {
  type AccountState,
  type ContainerRecord,
  type ListedRange,
  type MoveRecord,
  moveOf,
  partsOf,
} from '../../account/index.ts';
import { numbersOf } from '../../engine/index.ts';
import { RETIRED_VIEWS_MS } from '../../partition/index.ts';
import type { Cancel } from '../../runtime/index.ts';
import { Balancer, type BalancerLinks } from './balancer.ts';
import { type MoveContext, MoveRun } from './move-run.ts';

/** What a shard needs from the account and from other shards, for moves. */
export interface MoveLinks extends Pick<MoveContext, 'askSource'>, BalancerLinks {
  /** The bytes of a range's items in this region; undefined if its shard does not answer. */
  readonly askBytes: (container: ContainerRecord, range: ListedRange) => Promise<number | undefined>;
}

const BALANCE_MS = 1_000;

/** One shard's part in the account's moves. Shard 0 of the first region also runs the balancer. */
export class ShardMoves {
  readonly #context: MoveContext & MoveLinks;
  readonly #cleared: Promise<void>;
  readonly #cancels = new Set<Cancel>();

  /** `cleared` resolves when the shard has deleted what earlier processes left of other partitions. */
  constructor(context: MoveContext & MoveLinks, cleared: Promise<void>) {
    const { runtime, directory } = context;
    this.#context = context;
    this.#cleared = cleared;
    this.#join(directory.state);
    this.#cancels.add(
      directory.onChange((state, previous) => {
        const move = moveOf(previous);
        if (moveOf(state)?.copy.number === move?.copy.number) return;
        if (move && move.from === state.shard) this.#attempt(this.#releaseSource(move));
        this.#join(state);
      }),
    );
    if ((directory.state.shard ?? 0) === 0) this.#balance(new Balancer(runtime, context));
  }

  get attempts(): MoveContext['attempts'] {
    return this.#context.attempts;
  }

  stop(): void {
    for (const cancel of this.#cancels) cancel();
  }

  #join(state: AccountState): void {
    const move = moveOf(state);
    if (move !== undefined) this.#attempt(this.#cleared.then(() => new MoveRun(this.#context, move).run()));
  }

  /** After a switch, frees the partitions and the ancestors that no other partition descends from. */
  async #releaseSource(move: MoveRecord): Promise<void> {
    const { directory, host, retire } = this.#context;
    const container = directory.state.containers[move.containerRid];
    if (container === undefined) return;
    const kept = numbersOf(container);
    if (kept.has(move.source)) return;
    const parts = partsOf(move);
    await Promise.all(parts.map(({ source }) => retire(source)));
    const former = new Set(parts.flatMap(({ copy }) => copy.formerLineages?.at(-1) ?? []));
    const unused = [...former].filter((number) => !kept.has(number));
    this.#after(RETIRED_VIEWS_MS, () => host.lifecycle.drop(...unused));
  }

  #balance(balancer: Balancer): void {
    const { directory, origin } = this.#context;
    this.#after(BALANCE_MS, async () => {
      const { shard, regions } = directory.state;
      if (shard === 0 && regions[0]?.origin === origin) await balancer.tick();
      this.#balance(balancer);
    });
  }

  #after(delayMs: number, work: () => Promise<void>): void {
    if (this.#context.isStopped()) return;
    const cancel = this.#context.runtime.after(delayMs, () => {
      this.#cancels.delete(cancel);
      this.#attempt(work());
    });
    this.#cancels.add(cancel);
  }

  #attempt(work: Promise<void>): void {
    const { isStopped, onFailed } = this.#context;
    work.catch((error: unknown) => {
      if (!isStopped()) onFailed(error);
    });
  }
}
