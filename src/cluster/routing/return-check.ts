/**
 * Whether a write region that has begun to serve has the writes that the others took meanwhile. A balancer
 * that asks this before it leads the global name back does not take that name's clients back in time.
 *
 * The balancer's probes drive the check. An outage that no probe has seen has moved no client either.
 */
import { type AccountState, shardCountOf, writeRegions } from '../../account/index.ts';
import { hasAllOf, type Progress } from '../../region/index.ts';

export interface ReturnCheckOptions {
  readonly region: string;
  /** What the leader of a region's shard has. Undefined if none answers. Never rejects. */
  readonly progress: (region: string, shard: number) => Promise<Progress | undefined>;
}

export class ReturnCheck {
  readonly #options: ReturnCheckOptions;
  /** Replaced at each outage, which discards the comparison that is under way. */
  #round = newRound();

  constructor(options: ReturnCheckOptions) {
    this.#options = options;
  }

  /** Answers at once, from the comparison that an earlier call has started. */
  passes(account: AccountState): boolean {
    const round = this.#round;
    const others = writeRegions(account).flatMap(({ name }) => (name === this.#options.region ? [] : name));
    round.hasPassed ||= others.length === 0;
    if (!round.hasPassed && !round.isComparing) void this.#compare(round, others, shardCountOf(account));
    return round.hasPassed;
  }

  noteOutage(): void {
    this.#round = newRound();
  }

  /** A region that does not answer has no clients to lose. Under steady writes the earlier goal suffices. */
  async #compare(round: Round, others: readonly string[], shardCount: number): Promise<void> {
    round.isComparing = true;
    const goal = await this.#progressOf(others, shardCount);
    const own = await this.#progressOf([this.#options.region], shardCount);
    round.hasPassed = [round.goal, goal].some((one) => one !== undefined && hasAllOf(own, one));
    round.goal = goal;
    round.isComparing = false;
  }

  async #progressOf(regions: readonly string[], shardCount: number): Promise<Progress> {
    const asked = regions.flatMap((region) =>
      Array.from({ length: shardCount }, (_, shard) => this.#options.progress(region, shard)),
    );
    return { partitions: (await Promise.all(asked)).flatMap((one) => one?.partitions ?? []) };
  }
}

interface Round {
  hasPassed: boolean;
  isComparing: boolean;
  /** What the other regions had at the previous comparison. */
  goal?: Progress;
}

function newRound(): Round {
  return { hasPassed: false, isComparing: false };
}
