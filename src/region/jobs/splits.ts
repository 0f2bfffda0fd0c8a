import {
  type Command,
  type ContainerRecord,
  changeOf,
  type Directory,
  isInShard,
  type ListedRange,
  RareContainers,
  rangesOf,
  type SplitRecord,
  shardsOf,
  sizingOffer,
} from '../../account/index.ts';
import type { Settings } from '../../base/index.ts';
import type { Origin } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import {
  type EpkRange,
  middleOf,
  type PartitionKeyDefinition,
  rangesNeeded,
  throughputRate,
} from '../../resource/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { AutomaticMerges, type AutomaticMergesOptions } from './automatic-merges.ts';

export interface SplitsOptions extends Pick<AutomaticMergesOptions, 'moves'> {
  readonly settings?: Settings | undefined;
  readonly runtime: Pick<Runtime, 'monotonicMs'>;
  readonly directory: Pick<Directory, 'state' | 'execute' | 'offerFor'>;
  readonly region: string;
  readonly origin: Origin;
  /**
   * Builds the children of the container's ranges that are being split. Returns the ids of the ready ranges.
   */
  readonly prepare: (container: ContainerRecord) => Promise<string[]>;
  /** Bytes of the items that a partition has here; undefined when it is not open. */
  readonly bytesOf: (partition: PartitionNumber) => number | undefined;
  /** Whether a partition has items here in a part of its range. */
  readonly hasItems: (partition: PartitionNumber, range: EpkRange) => Promise<boolean>;
  /** The milliseconds since the last message from a region; undefined if there never was one. */
  readonly silenceMs: (region: string) => number | undefined;
  /** A range that stores more is split. */
  readonly rangeBytesMax: number;
  /** Reports a failure that the region cannot survive. */
  readonly onFailed: (reason: unknown) => void;
}

/** The size limit of a range, as Azure publishes it. */
export const RANGE_BYTES_MAX = 50 * 1024 ** 3;
/** If a region is silent for this long, the next region takes over the job of beginning splits. */
const SILENCE_MS_MAX = 10_000;
/**
 * After this many ticks without a report or heartbeat, a split is finished without the regions that are not
 * ready. They split when they learn of it, and their clients wait meanwhile. It counts ticks rather than
 * milliseconds, because a process that was itself stalled could not have seen the reports.
 */
const QUIET_TICKS_MAX = 10;
/**
 * A region that is still preparing a split sends a heartbeat (`holdSplit`) if its record is unchanged for
 * this long.
 */
const HOLD_EVERY_MS = 3_000;

const NONE: readonly never[] = [];

/** A split's record when it last changed, and the time of that change. */
interface News {
  readonly split: SplitRecord;
  readonly atMs: number;
  /** The ticks since that change. */
  readonly ticks: number;
}

interface Overloaded extends ListedRange {
  /** The range is split because of its size, not because of throughput. */
  readonly isForSize: boolean;
}

/**
 * How long to wait before looking again at a large range without a split point. The store may have been
 * lagging.
 */
const LOOK_AGAIN_MS = 30_000;

/**
 * A region's part in splits: it builds the children of the ranges that are being split, and reports when they
 * are ready. The first reachable region also begins the splits that throughput or size require. If two
 * regions send the same command, the directory applies it once.
 */
export class Splits {
  readonly #options: SplitsOptions;
  /** The containers whose split children are being built. */
  readonly #preparing = new Set<string>();
  /** For each split in progress. */
  readonly #news = new Map<string, News>();
  /** For partitions whose items all have one key: when to look for a split point again. */
  readonly #wholeUntilMs = new Map<PartitionNumber, number>();
  readonly #automaticMerges: AutomaticMerges;
  readonly #splitting = new RareContainers(({ splits = [] }) => splits.length > 0);
  #isStopped = false;

  constructor(options: SplitsOptions) {
    this.#options = options;
    this.#automaticMerges = new AutomaticMerges(options);
  }

  stop(): void {
    this.#isStopped = true;
  }

  /**
   * Builds the children of pending splits. Call it when the account changes, and periodically: finished
   * children must keep up with new writes while other regions are still preparing.
   */
  async look(): Promise<void> {
    const due = this.#splitting
      .of(this.#options.directory.state)
      .filter(({ rid }) => !this.#preparing.has(rid));
    await Promise.all(due.map((container) => this.#prepare(container)));
  }

  async #prepare(container: ContainerRecord): Promise<void> {
    const { origin, prepare, onFailed } = this.#options;
    const { rid, splits = [] } = container;
    this.#preparing.add(rid);
    try {
      for (const rangeId of await prepare(container)) {
        const isTold = splits.some(({ parent, ready }) => parent === rangeId && ready.includes(origin));
        if (!isTold) await this.#execute({ kind: 'reportSplit', containerRid: rid, rangeId, origin });
      }
    } catch (error) {
      if (!this.#isStopped) onFailed(error);
    } finally {
      this.#preparing.delete(rid);
    }
  }

  /** Call it about once a second, and not more often. */
  async tick(): Promise<void> {
    const { directory, region } = this.#options;
    await Promise.all([this.look(), this.#holdOrFinish()]);
    const { regions } = directory.state;
    const first = regions.find(({ name }) => name === region || !this.#isSilent(name));
    if (first?.name !== region) return;
    for (const container of Object.values(directory.state.containers)) {
      for (const range of this.#overloaded(container)) await this.#begin(container, range);
    }
    if (!this.#isStopped) await this.#automaticMerges.tick();
  }

  async #begin(container: ContainerRecord, overloaded: Overloaded): Promise<void> {
    const { id: rangeId, partitions, range, isForSize } = overloaded;
    const command = { kind: 'beginSplit', containerRid: container.rid, rangeId } as const;
    // A merged range is split between its partitions, so it needs no split point.
    if (partitions.length > 1) return this.#execute(command);
    const [{ number }] = partitions;
    const nowMs = this.#options.runtime.monotonicMs();
    if (isForSize && nowMs < (this.#wholeUntilMs.get(number) ?? 0)) return;
    const hasItems = (part: EpkRange) => this.#options.hasItems(number, part);
    const at = await keyBetweenItems(container.definition.partitionKey, range, hasItems);
    // A single logical partition is never split, however large it is.
    if (at === undefined && isForSize) this.#wholeUntilMs.set(number, nowMs + LOOK_AGAIN_MS);
    else await this.#execute({ ...command, at });
  }

  #isSilent(region: string): boolean {
    return (this.#options.silenceMs(region) ?? Number.POSITIVE_INFINITY) > SILENCE_MS_MAX;
  }

  /**
   * Sends heartbeats for the splits that this region is preparing, and finishes stalled ones. Both go through
   * the directory, because a region cannot tell whether its peers are down or it is cut off itself.
   */
  async #holdOrFinish(): Promise<void> {
    const { directory, runtime, origin } = this.#options;
    const underWay = new Set<string>();
    for (const container of Object.values(directory.state.containers)) {
      const { rid: containerRid, splits = NONE } = container;
      for (const split of splits) {
        if (!split.children.some((child) => isInShard(directory.state, container, child))) continue;
        const { parent: rangeId, ready } = split;
        const name = `${containerRid} ${rangeId}`;
        underWay.add(name);
        const { atMs, ticks } = this.#listen(name, split);
        const isAtIt = this.#preparing.has(containerRid) && !ready.includes(origin);
        if (isAtIt && runtime.monotonicMs() - atMs >= HOLD_EVERY_MS)
          await this.#execute({ kind: 'holdSplit', containerRid, rangeId });
        else if (!isAtIt && ticks > QUIET_TICKS_MAX)
          await this.#execute({ kind: 'finishSplit', containerRid, rangeId });
      }
    }
    for (const name of this.#news.keys()) if (!underWay.has(name)) this.#news.delete(name);
  }

  /** Counts the ticks for which a split's record has not changed. Call it once in each tick. */
  #listen(name: string, split: SplitRecord): News {
    const last = this.#news.get(name);
    const isOld = last?.split.holds === split.holds && last?.split.ready.length === split.ready.length;
    const news =
      last !== undefined && isOld
        ? { ...last, ticks: last.ticks + 1 }
        : { split, atMs: this.#options.runtime.monotonicMs(), ticks: 0 };
    this.#news.set(name, news);
    return news;
  }

  /**
   * The ranges to split now: as many as throughput requires, the largest first, and all that are too large.
   */
  #overloaded(container: ContainerRecord): readonly Overloaded[] {
    const { directory, bytesOf, rangeBytesMax } = this.#options;
    const { splits = NONE } = container;
    if (container.dropped !== undefined) return NONE;
    const ranges = rangesOf(container);
    const offer = sizingOffer(directory, container);
    const needed = offer === undefined ? 1 : rangesNeeded(throughputRate(offer.throughput));
    const lacking = needed - ranges.length - splits.length;
    const bytesIn = ({ partitions }: ListedRange) =>
      partitions.reduce((sum, { number }) => sum + (bytesOf(number) ?? 0), 0);
    // A fast exit: there is almost never anything to do, and there may be thousands of containers.
    const isTooLarge = (range: ListedRange) => bytesIn(range) > rangeBytesMax;
    if (lacking <= 0 && !ranges.some(isTooLarge)) return NONE;
    // Each shard knows only its own sizes, and all must choose the same ranges, so with several, ignore size.
    const weightOf = shardsOf(container).length > 1 ? () => 0 : bytesIn;
    const whole = ranges
      .filter((range) => changeOf(container, range) === undefined)
      .sort((a, b) => weightOf(b) - weightOf(a) || a.parents.length - b.parents.length)
      .map((range, place) => ({ ...range, isForSize: place >= lacking }));
    return whole
      .filter(({ partitions }) => isInShard(directory.state, container, partitions[0]))
      .filter((one) => !one.isForSize || isTooLarge(one));
  }

  /**
   * Ignores refusals and unknown outcomes: another region may have been first, and the next tick checks
   * again.
   */
  async #execute(command: Command): Promise<void> {
    if (this.#isStopped) return;
    try {
      await this.#options.directory.execute(command);
    } catch (error) {
      if (!(error instanceof DatabaseError)) throw error;
    }
  }
}

/**
 * Finds a split point by bisection: a key with items on both sides, near the middle of the range. Undefined
 * if there are no items, or all have one key. Hashes spread evenly, but hierarchical keys with a common first
 * component do not.
 */
async function keyBetweenItems(
  definition: PartitionKeyDefinition,
  range: EpkRange,
  hasItems: (range: EpkRange) => Promise<boolean>,
): Promise<string | undefined> {
  let { min, max } = range;
  for (;;) {
    const middle = middleOf(definition, { min, max });
    if (middle === undefined) return undefined;
    const isBelow = await hasItems({ min, max: middle });
    const isAbove = await hasItems({ min: middle, max });
    if (isBelow === isAbove) return isBelow ? middle : undefined;
    if (isBelow) max = middle;
    else min = middle;
  }
}
