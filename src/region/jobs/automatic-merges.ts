import {
  type ContainerRecord,
  type Directory,
  isBusy,
  isInShard,
  isPinnedRange,
  isRateLimited,
  isShardDraining,
  type ListedRange,
  MERGED_PARTITIONS_MAX,
  maySplitByLoad,
  movesOf,
  rangesOf,
  shardOf,
  shardState,
  shardsOf,
  sizingOffer,
} from '../../account/index.ts';
import type { Settings } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import { initialRangeCount, throughputRate } from '../../resource/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { RangeSizes } from '../moves/range-sizes.ts';
import type { MoveLinks } from '../moves/shard-moves.ts';

export interface AutomaticMergesOptions {
  readonly settings?: Settings | undefined;
  readonly runtime: Pick<Runtime, 'monotonicMs'>;
  readonly directory: Pick<Directory, 'state' | 'execute' | 'offerFor'>;
  /** Absent where the account can have only one shard. */
  readonly moves?: MoveLinks | undefined;
  readonly region: string;
  /** The bytes of a partition's items; undefined if it is not open. */
  readonly bytesOf: (partition: PartitionNumber) => number | undefined;
  readonly rangeBytesMax: number;
}

/** A container that has more ranges than it needs. */
interface Surplus {
  readonly sinceMs: number;
  /**
   * The last move that was meant to bring two ranges into one shard, and the pause before it is tried again.
   */
  move?: { readonly rangeId: string; readonly atMs: number; readonly pauseMs: number };
}

/** Two neighbours that fit in one range. */
interface Pair {
  readonly lowerId: string;
  readonly bytes: number;
  readonly count: number;
  /** Set if they lie in different shards. */
  readonly move?: { readonly rangeId: string; readonly from: number; readonly to: number };
}

/** A merged range stays well below the size at which it would be split again. */
const FILL_MAX = 0.4;
/** How long a surplus of ranges must last: briefly if throughput was lowered, since budgets are diluted. */
const LOWERED_DELAY_MS = 5_000;
const DELAY_MS = 3_600_000;
/** The pause after an aborted move. It doubles with each further one, up to `DELAY_MS`. */
const MOVE_PAUSE_MS = 10_000;

/**
 * Under rate limiting, the first region merges ranges that no throughput, size or load requires. Shard 0
 * decides for all shards. If two neighbours are in different shards, it first moves one of them.
 */
export class AutomaticMerges {
  readonly #options: AutomaticMergesOptions;
  readonly #account: AutomaticMergesOptions['directory'];
  readonly #sizes: RangeSizes | undefined;
  /** By container rid. */
  #surpluses = new Map<string, Surplus>();

  constructor(options: AutomaticMergesOptions) {
    const { runtime, directory, moves } = options;
    this.#options = options;
    this.#account = moves?.account ?? directory;
    this.#sizes = moves && new RangeSizes(runtime, moves.askBytes);
  }

  /** Call about once a second. Begins at most one merge or move for each container. */
  async tick(): Promise<void> {
    const { directory, region, runtime, settings } = this.#options;
    const { regions, shard = 0 } = directory.state;
    const { state } = this.#account;
    const before = this.#surpluses;
    this.#surpluses = new Map();
    if (!isRateLimited(state, settings) || regions[0]?.name !== region || shard !== 0) return;
    const nowMs = runtime.monotonicMs();
    const merging = Object.values(state.containers).map(async (container) => {
      const { rid, splits = [], merges = [] } = container;
      const offer = sizingOffer(this.#account, container);
      if (container.dropped || rangesOf(container).length <= initialRangeCount(offer?.throughput)) return;
      // A merge needs a report from every region, and blocks splits until then.
      if (shardsOf(container).some((one) => shardState(state, one).regions.some(({ phase }) => phase)))
        return;
      const sizes = rangesOf(container).map((range) => this.#bytesIn(container, range));
      const areKnown = sizes.every((bytes) => bytes !== undefined);
      const pair = areKnown ? this.#bestPair(container, sizes) : undefined;
      if (areKnown && pair === undefined) return;
      const surplus = before.get(rid) ?? { sinceMs: nowMs };
      this.#surpluses.set(rid, surplus);
      const isLowered = offer && throughputRate(offer.throughput) < offer.maxThroughputEverProvisioned;
      const isMoving = movesOf(state).some(({ containerRid }) => containerRid === rid);
      if (pair === undefined || isMoving || splits.length + merges.length > 0) return;
      if (nowMs - surplus.sinceMs < (isLowered ? LOWERED_DELAY_MS : DELAY_MS)) return;
      if (pair.move !== undefined) await this.#beginMove(rid, pair.move, surplus);
      else await this.#account.execute({ kind: 'beginMerge', containerRid: rid, rangeId: pair.lowerId });
    });
    await Promise.all(merging).catch((error: unknown) => {
      // The account changed meanwhile; the next tick decides again.
      if (!(error instanceof DatabaseError)) throw error;
    });
  }

  async #beginMove(containerRid: string, move: Required<Pair>['move'], surplus: Surplus): Promise<void> {
    const { runtime, moves } = this.#options;
    const { rangeId, from, to } = move;
    const atMs = runtime.monotonicMs();
    const last = surplus.move?.rangeId === rangeId ? surplus.move : undefined;
    if (last !== undefined && atMs - last.atMs < last.pauseMs) return;
    const isFree = (shard: number) =>
      !isBusy(this.#account.state, shard) && moves?.isServed?.(shard) !== false;
    if (!isFree(from) || !isFree(to)) return;
    await this.#account.execute({ kind: 'beginMove', containerRid, rangeId, to });
    surplus.move = { rangeId, atMs, pauseMs: last ? Math.min(2 * last.pauseMs, DELAY_MS) : MOVE_PAUSE_MS };
  }

  /** Undefined while a partition is not open, or its shard has not answered. */
  #bytesIn(container: ContainerRecord, range: ListedRange): number | undefined {
    const { directory, bytesOf } = this.#options;
    if (!isInShard(directory.state, container, range.partitions[0]))
      return this.#sizes?.bytesIn(container, range);
    const sizes = range.partitions.map(({ number }) => bytesOf(number));
    return sizes.every((bytes) => bytes !== undefined) ? sizes.reduce((a, b) => a + b) : undefined;
  }

  /** The smallest pair, preferably within one shard. `sizes` has the bytes of each range. */
  #bestPair(container: ContainerRecord, sizes: readonly number[]): Pair | undefined {
    const ranges = rangesOf(container).map((range, index) => ({
      ...range,
      bytes: sizes[index] ?? 0,
      shard: shardOf(container, range.partitions[0]),
    }));
    const { state } = this.#account;
    const offer = sizingOffer(this.#account, container);
    const maySplit = offer !== undefined && maySplitByLoad(state, throughputRate(offer.throughput));
    const pairs = ranges.flatMap((lower, index): Pair | [] => {
      const upper = ranges[index + 1];
      if (upper === undefined) return [];
      const bytes = lower.bytes + upper.bytes;
      const count = lower.partitions.length + upper.partitions.length;
      if (bytes > FILL_MAX * this.#options.rangeBytesMax || count > MERGED_PARTITIONS_MAX) return [];
      if (maySplit && this.#options.moves?.busyRanges.isHeld(container.rid, lower.id)) return [];
      const pair = { lowerId: lower.id, bytes, count };
      if (lower.shard === upper.shard) return pair;
      const [moving] = [upper, lower]
        .filter((range) => !isPinnedRange(container, range))
        .sort((a, b) => a.bytes - b.bytes);
      if (moving === undefined || state.balancing === false) return [];
      const to = moving === upper ? lower.shard : upper.shard;
      if (isShardDraining(state, to)) return [];
      return { ...pair, move: { rangeId: moving.id, from: moving.shard, to } };
    });
    const moveCount = ({ move }: Pair) => (move === undefined ? 0 : 1);
    return pairs.sort((a, b) => moveCount(a) - moveCount(b) || a.bytes - b.bytes || a.count - b.count)[0];
  }
}
