/**
 * The one source of replication lag: the writes of one region that another has not received.
 *
 * Neither end of a broken link knows that figure. The receiver has not heard of the writes, and the writer
 * cannot tell a lost write from a lost confirmation. The monitor reaches both, so it compares their vectors.
 */
import {
  type AccountState,
  type ContainerRecord,
  isProbeContainer,
  type RegionRecord,
  servingRegions,
} from '../account/index.ts';
import type { Runtime } from '../runtime/index.ts';

export interface Lag {
  readonly operations: number;
  /** The age of the oldest of those writes. */
  readonly ms: number;
}

/** Log entries of nearly one age. After a split, each child has a share of their `operations`. */
interface Run extends Lag {
  readonly entries: number;
}

/** The durable writes that one region has in one range. */
export interface RangeProgress {
  readonly container: string;
  readonly pkRangeId: string;
  readonly vector: readonly (readonly [origin: number, count: number])[];
  /** The region's own newest writes that some other region has not confirmed, as runs, oldest first. */
  readonly unconfirmed?: readonly Run[];
}

export interface ProgressReading {
  readonly region: string;
  /** Absent from a node of an earlier release. */
  readonly progress?: readonly RangeProgress[] | undefined;
  /** `lag` is what the region itself knows that it lacks. */
  readonly peers: readonly { readonly region: string; readonly lag: Lag }[];
}

/** How far `region` is behind the writes of `peer`. The sum leaves out the prober's writes. */
export interface PairLag extends Lag {
  readonly region: string;
  readonly peer: string;
  /** By `rangeKey`, for the ranges that lag. Undefined if `peer` has never reported its progress. */
  readonly ranges: ReadonlyMap<string, Lag> | undefined;
}

export const NO_LAG: Lag = { operations: 0, ms: 0 };

export function rangeKey({ container, pkRangeId }: Pick<RangeProgress, 'container' | 'pkRangeId'>): string {
  return `${container} ${pkRangeId}`;
}

/** Remembers each region's last reading, so that the lag of and behind a silent region keeps growing. */
export class ReplicationLags {
  readonly #runtime: Pick<Runtime, 'monotonicMs'>;
  readonly #readings = new Map<string, ProgressReading>();
  /** When each backlog was first read. A region's reading repeats the ranges of a silent shard. */
  readonly #readAtMs = new WeakMap<readonly Run[], number>();

  constructor(runtime: Pick<Runtime, 'monotonicMs'>) {
    this.#runtime = runtime;
  }

  /** The lags among the serving and offline regions, given the readings of those that answer now. */
  update(state: AccountState, readings: readonly ProgressReading[]): PairLag[] {
    for (const reading of readings) this.#readings.set(reading.region, reading);
    const regions = [...servingRegions(state), ...state.regions.filter(({ phase }) => phase === 'offline')];
    // A region that joins starts from another's copy, so its last reading is void.
    for (const name of this.#readings.keys())
      if (!regions.some((one) => one.name === name)) this.#readings.delete(name);
    const backlogs = new Map(
      regions.map(({ name }) => [name, this.#readings.get(name)?.progress?.filter((one) => one.unconfirmed)]),
    );
    const isAnyBehind = backlogs.values().some((ranges) => (ranges?.length ?? 0) > 0);
    return regions.flatMap(({ name: region }) => {
      const reading = this.#readings.get(region);
      const held = new Map(isAnyBehind ? reading?.progress?.map((one) => [rangeKey(one), one]) : []);
      return regions.flatMap(({ name: peer, origin }): PairLag | [] => {
        if (peer === region) return [];
        const backlog = backlogs.get(peer);
        if (backlog !== undefined) return { region, peer, ...this.#behind(state, origin, backlog, held) };
        const known = reading?.peers.find((one) => one.region === peer)?.lag ?? NO_LAG;
        return { region, peer, ...known, ranges: undefined };
      });
    });
  }

  /**
   * The writes of `writer` that a region lacks that holds `ranges`, in those ranges. Undefined if `writer`
   * has never reported its progress.
   */
  lacking(state: AccountState, writer: RegionRecord, ranges: readonly RangeProgress[]): Lag | undefined {
    const held = new Map(ranges.map((one) => [rangeKey(one), one]));
    const backlog = this.#readings.get(writer.name)?.progress?.filter((one) => held.has(rangeKey(one)));
    return backlog && this.#behind(state, writer.origin, backlog, held);
  }

  #behind(
    state: AccountState,
    writer: number,
    backlog: readonly RangeProgress[],
    held: ReadonlyMap<string, RangeProgress>,
  ): Omit<PairLag, 'region' | 'peer'> {
    const nowMs = this.#runtime.monotonicMs();
    const countIn = (range: RangeProgress | undefined) =>
      range?.vector.find(([origin]) => origin === writer)?.[1] ?? 0;
    const sum = { operations: 0, ms: 0, ranges: new Map<string, Lag>() };
    for (const range of backlog) {
      const { unconfirmed = [] } = range;
      const container = state.containers[range.container];
      const sinceMs = nowMs - this.#readAtMs.getOrInsert(unconfirmed, nowMs);
      if (container === undefined) continue;
      const counts = holdersOf(range, container, held).map(countIn);
      const { operations, ms } = newest(unconfirmed, countIn(range) - Math.min(...counts));
      if (operations === 0) continue;
      const lag = { operations: whole(operations), ms: Math.round(ms + sinceMs) };
      sum.ranges.set(rangeKey(range), lag);
      if (isProbeContainer(container)) continue;
      sum.operations += operations;
      sum.ms = Math.max(sum.ms, lag.ms);
    }
    return { ...sum, operations: whole(sum.operations) };
  }
}

/** A silent writer's last reading may name a range that has split since. The children inherit its vector. */
function holdersOf(
  range: RangeProgress,
  { partitions }: ContainerRecord,
  held: ReadonlyMap<string, RangeProgress>,
): (RangeProgress | undefined)[] {
  const same = held.get(rangeKey(range));
  const children = same ? [] : partitions.filter(({ parents }) => parents.includes(range.pkRangeId));
  if (children.length === 0) return [same];
  return children.map(({ id }) => held.get(rangeKey({ container: range.container, pkRangeId: id })));
}

/** Rounds a sum of shares, but never to none. */
function whole(operations: number): number {
  return operations > 0 ? Math.max(1, Math.round(operations)) : 0;
}

/** The writes in the newest `count` entries of `runs`, or in all of them. */
function newest(runs: readonly Run[], count: number): Lag {
  let [found, left] = [NO_LAG, count];
  for (const { entries, operations, ms } of runs.toReversed()) {
    if (left <= 0) break;
    found = { operations: found.operations + operations * Math.min(1, left / entries), ms };
    left -= entries;
  }
  return found;
}
