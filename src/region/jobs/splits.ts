import {
  type Command,
  type ContainerRecord,
  changeOf,
  type Directory,
  isInShard,
  type ListedRange,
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
  /** Makes ready what takes the place of the container's ranges that are being split; gives their ids. */
  readonly prepare: (container: ContainerRecord) => Promise<string[]>;
  /** Bytes of the items that a partition has here; undefined when it is not open. */
  readonly bytesOf: (partition: PartitionNumber) => number | undefined;
  /** Whether a partition has items here in a part of its range. */
  readonly hasItems: (partition: PartitionNumber, range: EpkRange) => Promise<boolean>;
  /** For how long nothing was heard of a region, in milliseconds; undefined when nothing ever was. */
  readonly silenceMs: (region: string) => number | undefined;
  /** A range that stores more is split. */
  readonly rangeBytesMax: number;
  /** The region can go on no longer. */
  readonly onFailed: (reason: unknown) => void;
}

/** What a range may store, as published. */
export const RANGE_BYTES_MAX = 50 * 1024 ** 3;
/** A region that says nothing for so long is not waited for to begin splits. */
const SILENCE_MS_MAX = 10_000;
/**
 * After so many ticks in which nothing was heard of a split it does not wait for the regions that are not
 * ready: they do their part when they are told of it, and let their clients wait meanwhile. Ticks and not
 * milliseconds: a process that was itself held up has not listened.
 */
const QUIET_TICKS_MAX = 10;
/** So often somebody who is not ready says that it is at it, if nobody else has said anything. */
const HOLD_EVERY_MS = 3_000;

const NONE: readonly never[] = [];

/** What this region last heard of a split, and when. */
interface News {
  readonly split: SplitRecord;
  readonly atMs: number;
  /** Since then. */
  readonly ticks: number;
}

interface Overloaded extends ListedRange {
  /** Throughput does not call for it. */
  readonly isForSize: boolean;
}

/** For so long a large range is left alone in which no place to cut was found: the store may lag. */
const LOOK_AGAIN_MS = 30_000;

/**
 * A region's part in the splits of the account: it makes ready what takes the place of ranges that are being
 * split, and says so. The first region that can be heard also begins those that throughput or size call for.
 * Whatever two regions do at the same time, the directory takes once.
 */
export class Splits {
  readonly #options: SplitsOptions;
  /** Containers whose splits are being made ready. */
  readonly #preparing = new Set<string>();
  /** Of each split that is under way. */
  readonly #news = new Map<string, News>();
  /** Until when partitions are left alone whose items all have one key. */
  readonly #wholeUntilMs = new Map<PartitionNumber, number>();
  readonly #automaticMerges: AutomaticMerges;
  #isStopped = false;

  constructor(options: SplitsOptions) {
    this.#options = options;
    this.#automaticMerges = new AutomaticMerges(options);
  }

  stop(): void {
    this.#isStopped = true;
  }

  /**
   * To be called when the account has changed, and at a steady pace: what is ready has to keep up with what
   * is written while other regions are still at it.
   */
  async look(): Promise<void> {
    const containers = Object.values(this.#options.directory.state.containers);
    const due = containers.filter(({ rid, splits = [] }) => splits.length > 0 && !this.#preparing.has(rid));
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

  /** To be called every second, or a little less often. */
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
    // One that was merged comes apart where it was put together.
    if (partitions.length > 1) return this.#execute(command);
    const [{ number }] = partitions;
    const nowMs = this.#options.runtime.monotonicMs();
    if (isForSize && nowMs < (this.#wholeUntilMs.get(number) ?? 0)) return;
    const hasItems = (part: EpkRange) => this.#options.hasItems(number, part);
    const at = await keyBetweenItems(container.definition.partitionKey, range, hasItems);
    // What has one partition key is not cut in two, however large it is.
    if (at === undefined && isForSize) this.#wholeUntilMs.set(number, nowMs + LOOK_AGAIN_MS);
    else await this.#execute({ ...command, at });
  }

  #isSilent(region: string): boolean {
    return (this.#options.silenceMs(region) ?? Number.POSITIVE_INFINITY) > SILENCE_MS_MAX;
  }

  /**
   * A region cannot tell whether those that it does not hear are gone or it is cut off itself: all of them
   * speak through the account.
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

  /** To be called with each tick. */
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
   * Ranges that are to be split now: as many as throughput calls for, the largest first, and the too large.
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
    // Nearly always there is nothing to do, and there may be thousands of containers.
    const isTooLarge = (range: ListedRange) => bytesIn(range) > rangeBytesMax;
    if (lacking <= 0 && !ranges.some(isTooLarge)) return NONE;
    // Shards know only their own sizes, and have to agree on which ranges throughput calls for.
    const weightOf = shardsOf(container).length > 1 ? () => 0 : bytesIn;
    const whole = ranges
      .filter((range) => changeOf(container, range) === undefined)
      .sort((a, b) => weightOf(b) - weightOf(a) || a.parents.length - b.parents.length)
      .map((range, place) => ({ ...range, isForSize: place >= lacking }));
    return whole
      .filter(({ partitions }) => isInShard(directory.state, container, partitions[0]))
      .filter((one) => !one.isForSize || isTooLarge(one));
  }

  /** Others may have come first, and what nobody knows the outcome of is looked at again. */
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
 * A key with items on both sides, as near to the middle of the range as halving comes to one; undefined when
 * all items have one key, or there are none. Hashes lie evenly, but what has a common first key does not.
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
