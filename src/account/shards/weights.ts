/**
 * Balancing by load and size. Load comes first, then size, then the number of ranges: no move for a later
 * measure may upset an earlier one, so none is undone while the weights stay as they are.
 *
 * A range must fit into three quarters of the gap between two shards, so the gap that it leaves is too small
 * to move it back. It splits only if no move can help, and its load has several keys.
 */
import type { AccountView } from '../account-view.ts';
import { userContainers } from '../probe-container.ts';
import { changeOf, type ListedRange, rangesOf } from '../ranges.ts';
import type { ContainerRecord } from '../state.ts';
import { isFreeToMove, type RangeMove } from './balance.ts';
import { collectionsByDatabase, isUnshardedCollection } from './homes.ts';
import { isBusy, isPinnedRange, type MoveCommand, moveObstacle } from './moves.ts';
import { shardCountOf, shardNumbers, shardOf } from './shard-state.ts';
import { staysWithKeyspace } from './shared-throughput.ts';

/** `rate` is in request units per second, over all regions. `spreadRate` is its part that no one key has. */
export type Weight = Readonly<Record<Measure | 'spreadRate', number>>;
type Measure = (typeof MEASURES)[number];
type Account = Pick<AccountView, 'state' | 'offerFor'>;

const MEASURES = ['rate', 'bytes'] as const;
/** Two shards are uneven if they differ by this much, and by a third of the heavier one. */
const GAP_MIN = { rate: 500, bytes: 64 << 20 };
/** A range must fit this well into a gap, and fill this much of it, to be worth a move. */
const FIT = { max: 0.75, min: 0.02 };
/** A range that is too busy for any move is split from this rate on. */
const SPLIT_RATE = 5_000;
const SPREAD_SHARE_MIN = 0.25;
/** Under a rate limit a split halves a key's budget, so no key may have over about a third of the load. */
const LIMITED_SPREAD_SHARE_MIN = 0.9;
const RANGES_PER_SHARD_MAX = 2;
const NO_WEIGHT: Weight = { rate: 0, spreadRate: 0, bytes: 0 };
const always = (): boolean => true;

/** What moves as one: a range, or the unsharded collections of a database, which follow the first. */
interface Unit extends Weight {
  readonly container: ContainerRecord;
  readonly range: ListedRange;
  shard: number;
  readonly isMovable: boolean;
}

/** The weights of an account's ranges and shards. */
export class Weights {
  readonly #account: Account;
  readonly #units = new Map<string, Unit>();
  readonly #totals: Weight[];

  /** `weigh` gives the weight of a container's partition, if it has any. */
  constructor(account: Account, weigh: (containerRid: string, partitionId: string) => Weight | undefined) {
    const { state } = account;
    this.#account = account;
    this.#totals = shardNumbers(state).map(() => NO_WEIGHT);
    const groups = collectionsByDatabase(state);
    const weightOf = ({ rid }: ContainerRecord, partitions: ContainerRecord['partitions']): Weight =>
      partitions.reduce((sum, { id }) => added(sum, weigh(rid, id) ?? NO_WEIGHT), NO_WEIGHT);
    for (const container of userContainers(state)) {
      const group = isUnshardedCollection(container) ? groups.get(container.databaseRid) : undefined;
      for (const range of rangesOf(container)) {
        const shard = shardOf(container, range.partitions[0]);
        const own = weightOf(container, range.partitions);
        this.#totals[shard] = added(this.#totals[shard] ?? NO_WEIGHT, own);
        if (group !== undefined && group[0] !== container) continue;
        const weight =
          group?.map((one) => weightOf(one, one.partitions)).reduce((a, b) => added(a, b)) ?? own;
        const isFree = group === undefined ? !isPinnedRange(container, range) : isFreeToMove(group);
        const isMovable = isFree && !staysWithKeyspace(account, container);
        this.#units.set(`${container.rid} ${range.id}`, { ...weight, container, range, shard, isMovable });
      }
    }
  }

  /** Whether the move would leave its target too heavy, or call for another move, by one of the measures. */
  upsets({ containerRid, rangeId, to }: RangeMove, measures: readonly Measure[] = MEASURES): boolean {
    const unit = this.#units.get(`${containerRid} ${rangeId}`);
    if (unit === undefined || unit.rate + unit.bytes === 0) return false;
    const from = unit.shard;
    const isTooHeavy = (measure: Measure): boolean => {
      const [source, target] = [this.#total(from, measure), this.#total(to, measure)];
      return isUneven(measure, target, source) && unit[measure] >= FIT.min * (target - source);
    };
    this.#shift(unit, to);
    const isUpset = measures.some((one) => isTooHeavy(one) || this.#best(one, always, always) !== undefined);
    this.#shift(unit, from);
    return isUpset;
  }

  /** The move that best evens out load, or else size. It leaves out the ranges that `mayMove` refuses. */
  move(isServed: (shard: number) => boolean, mayMove: (move: RangeMove) => boolean): MoveCommand | undefined {
    const best = this.#best('rate', isServed, mayMove) ?? this.#best('bytes', isServed, mayMove);
    return best && { kind: 'beginMove', containerRid: best.containerRid, rangeId: best.rangeId, to: best.to };
  }

  #best(
    measure: Measure,
    isServed: (shard: number) => boolean,
    mayMove: (move: RangeMove) => boolean,
  ): RangeMove | undefined {
    const [to = 0, ...others] = this.#freeShards(measure, isServed);
    for (const from of others.reverse()) {
      const gap = this.#total(from, measure) - this.#total(to, measure);
      if (!isUneven(measure, this.#total(from, measure), this.#total(to, measure))) break;
      const best = [...this.#units.values()]
        .filter((unit) => unit.shard === from && unit.isMovable)
        .filter((unit) => unit[measure] <= FIT.max * gap && unit[measure] >= FIT.min * gap)
        .sort((a, b) => Math.abs(gap - 2 * a[measure]) - Math.abs(gap - 2 * b[measure]))
        .map(({ container, range }) => ({
          containerRid: container.rid,
          rangeId: range.id,
          source: range.partitions[0].number,
          from,
          to,
        }))
        .filter((move) => mayMove(move) && moveObstacle(this.#account.state, move) === undefined)
        .find((move) => measure === 'rate' || !this.upsets(move, ['rate']));
      if (best !== undefined) return best;
    }
    return undefined;
  }

  /** Counts the unit in another shard, to judge a move. */
  #shift(unit: Unit, to: number): void {
    this.#totals[unit.shard] = added(this.#totals[unit.shard] ?? NO_WEIGHT, unit, -1);
    this.#totals[to] = added(this.#totals[to] ?? NO_WEIGHT, unit);
    unit.shard = to;
  }

  /** A range that is too busy to fit into the gap beside its shard, and whose halves would share its load. */
  overloaded(isServed: (shard: number) => boolean, isRateLimited = false): Omit<RangeMove, 'to'> | undefined {
    const free = this.#freeShards('rate', isServed);
    const lightest = this.#total(free[0] ?? 0, 'rate');
    const rangesMax = RANGES_PER_SHARD_MAX * shardCountOf(this.#account.state);
    const spreadMin = isRateLimited ? LIMITED_SPREAD_SHARE_MIN : SPREAD_SHARE_MIN;
    const found = [...this.#units.values()].find(
      ({ container, range, shard, rate, spreadRate, isMovable }) => {
        if (rate < SPLIT_RATE || spreadRate < spreadMin * rate || !isMovable) return false;
        const total = this.#total(shard, 'rate');
        if (!free.includes(shard) || total < 2 * lightest || rate <= FIT.max * (total - lightest))
          return false;
        const hasKey = container.definition.partitionKey.systemKey !== true;
        return hasKey && rangesOf(container).length < rangesMax && changeOf(container, range) === undefined;
      },
    );
    return found && { containerRid: found.container.rid, rangeId: found.range.id };
  }

  /** The ranges that, with the next higher one, have at least half the load that calls for a split. */
  busyNeighbours(): Omit<RangeMove, 'to'>[] {
    return userContainers(this.#account.state).flatMap((container) => {
      const ranges = rangesOf(container);
      const rates = ranges.map(({ id }) => this.#units.get(`${container.rid} ${id}`)?.rate ?? 0);
      return ranges
        .filter(
          (_, at) => at + 1 < ranges.length && (rates[at] ?? 0) + (rates[at + 1] ?? 0) >= SPLIT_RATE / 2,
        )
        .map(({ id }) => ({ containerRid: container.rid, rangeId: id }));
    });
  }

  /** The lightest first. */
  #freeShards(measure: Measure, isServed: (shard: number) => boolean): number[] {
    const { state } = this.#account;
    return shardNumbers(state)
      .filter((shard) => !isBusy(state, shard) && isServed(shard))
      .sort((a, b) => this.#total(a, measure) - this.#total(b, measure));
  }

  #total(shard: number, measure: Measure): number {
    return this.#totals[shard]?.[measure] ?? 0;
  }
}

/** Whether the balancer could split a range of a container that each region limits to `rate` RU/s. */
export function maySplitByLoad(state: Account['state'], rate: number): boolean {
  return shardCountOf(state) > 1 && state.balancing !== false && rate * state.regions.length >= SPLIT_RATE;
}

function isUneven(measure: Measure, heavier: number, lighter: number): boolean {
  return heavier - lighter >= Math.max(GAP_MIN[measure], heavier / 3);
}

function added(a: Weight, b: Weight, sign: 1 | -1 = 1): Weight {
  const sum = (name: keyof Weight): number => a[name] + sign * b[name];
  return { rate: sum('rate'), spreadRate: sum('spreadRate'), bytes: sum('bytes') };
}
