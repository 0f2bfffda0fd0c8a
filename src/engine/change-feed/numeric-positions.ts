/**
 * Change feed positions as 64-bit numbers, for the Java client and Spark. A position is really a set of
 * writes, and regions log the writes in different orders, so the number is their *count*. numeric-etag.ts
 * spells it, with a few more fields.
 *
 * - In the region that issued it, the number is exact. It means the first `count` entries of that region's
 *   log; or, for any other set, it has a *position tag* under which the region remembers the position.
 * - Another region, or one that has forgotten the tag, knows only how many of the reader's writes every
 *   region has (`secured`). It resumes from the writes that the reader has had for certain, so the reader may
 *   get repeats, and misses nothing.
 *
 * A range that was merged has several partitions, and its count is then a *sum*. A position's `footings` are
 * its pages that depended on writes which not every region has; see change-position.ts.
 *
 * A plain LSN, as Spark makes from an ETag, means the writes that are among the first `count` of every
 * region's log. If it comes from a region that was then removed or wiped, it may skip as many changes as that
 * region lost. The number has further costs:
 * - While a region is down no write becomes secured, so a reader that changes regions repeats the writes
 *   since the outage began.
 * - A reader that sleeps through a split and the merge of the same halves starts from the beginning, because
 *   the number could be that of either half.
 * - In mode `all`, a reader that changes regions does not go back into the trimmed part of the log if it has
 *   had as many writes as that part holds.
 * - In that mode, the sum of a merged range leaves out the writes that are newer than the oldest unread one.
 *   So a region that has forgotten the tag knows whether the reader has had every write beyond the retention
 *   period. If not, or if a part of the range has since moved to another shard, it answers 400 in the trimmed
 *   part.
 */
import {
  type AccountState,
  type Directory,
  formerRangesOf,
  isInShard,
  type PartitionRecord,
  rangeIdOf,
} from '../../account/index.ts';
import { hybridTime, type Origin, VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { PartitionReader } from '../../partition/index.ts';
import { historyMinutes } from '../../resource/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';
import type { Containers } from '../catalog/containers.ts';
import type { LevelGate } from '../consistency/level-gate.ts';
import { type Backlog, countBefore } from './backlog.ts';
import { type ChangePosition, positionAfter } from './change-position.ts';
import type { ChangeMode } from './change-token.ts';
import { firstWrites, withDependencies, without } from './counted-writes.ts';
import { isAmbiguous } from './lsn-etag.ts';
import {
  COUNT_LIMIT,
  formatNumericEtag,
  isSum,
  type NumericEtag,
  SOURCE_LIMIT,
  TAG_MIN,
} from './numeric-etag.ts';
import { RememberedPositions } from './remembered-positions.ts';

export interface NumericPositionsOptions {
  readonly runtime: Pick<Runtime, 'uuid' | 'nowMs'>;
  readonly origin: Origin;
  readonly directory: Pick<Directory, 'state'>;
  readonly containers: Pick<Containers, 'partition'>;
  readonly gate: Pick<LevelGate, 'isEverywhere' | 'knownOf'>;
}

/** The partitions of a request, all in this shard. */
export interface NumericFeed {
  readonly handle: ContainerHandle;
  readonly records: readonly PartitionRecord[];
  readonly mode: ChangeMode;
}

export interface Resumed {
  readonly places: readonly ChangePosition[];
  /** Limits `secured` in the next ETag: earlier pages may have left out versions for unreplicated writes. */
  readonly securedMax: number;
}

export interface ReadPartition {
  readonly record: PartitionRecord;
  readonly partition: PartitionReader;
  readonly place: ChangePosition;
}

export interface PageEnd extends Pick<Resumed, 'securedMax'> {
  readonly isCaughtUp: boolean;
  /** A read from now asks only for a position, from which the client subtracts another. */
  readonly isFromNow: boolean;
  readonly backlog?: Backlog | undefined;
}

export class NumericPositions {
  readonly #options: NumericPositionsOptions;
  readonly #remembered: RememberedPositions;

  constructor(options: NumericPositionsOptions) {
    this.#options = options;
    this.#remembered = new RememberedPositions(options.runtime);
  }

  /** Undefined if only the long form can express the position. */
  format(feed: NumericFeed, read: readonly ReadPartition[], end: PageEnd): string | undefined {
    const { origin } = this.#options;
    const [first] = read;
    const count = end.backlog?.count ?? sum(read.map(({ place }) => place.seen.total()));
    const ranges = new Set(read.map(({ record }) => rangeIdOf(record)));
    if (first === undefined || ranges.size > 1 || count >= COUNT_LIMIT || origin > SOURCE_LIMIT) return;
    const secured = Math.min(count, end.securedMax, sum(read.map((one) => this.#securedOf(one))));
    const common = { count, secured, isCaughtUp: end.isCaughtUp };
    // The client stops when the ETag reaches its session token's LSN, which counts a merged range as a whole.
    const isFinal = end.isCaughtUp && !end.isFromNow;
    if (read.length === 1 && isLogPrefix(first)) {
      const tag = isFinal && first.record.listing !== undefined ? 1 : 0;
      return formatNumericEtag({ ...common, tag, source: origin - 1 });
    }
    const ordered = end.backlog?.places ?? read.map(({ place }) => place);
    const places = ordered.map((place) => ({ ...place, footings: [] }));
    const tag = this.#remembered.remember({ feed: nameOf(feed), count }, rangeIdOf(first.record), places);
    return formatNumericEtag({ ...common, tag: isFinal ? tag : -tag, source: read.length - 1 });
  }

  /** @throws DatabaseError `BadRequest` for a number that this region cannot have issued. */
  async resume(feed: NumericFeed, etag: NumericEtag): Promise<Resumed> {
    const partitions = await this.#partitionsOf(feed.handle, feed.records);
    const places = await this.#exactly(feed, partitions, etag);
    if (places === undefined)
      return { places: await this.#atLeast(feed, partitions, etag), securedMax: Number.POSITIVE_INFINITY };
    const { gate } = this.#options;
    const isSecured = partitions.every(({ record, partition }) => {
      const own = etag.isCaughtUp ? places.find(({ rangeId }) => rangeId === record.id) : undefined;
      return gate.isEverywhere(partition.number, own?.seen ?? partition.vector);
    });
    // Counts of several partitions do not carry over to fewer.
    const carried = places.length > partitions.length ? 0 : etag.secured;
    return { places, securedMax: isSecured || feed.mode === 'all' ? Number.POSITIVE_INFINITY : carried };
  }

  /**
   * The position for a plain LSN that any region may have issued, as Spark makes one from an ETag: the writes
   * that are among the first `lsn` of every region's log.
   */
  async atBareLsn(feed: NumericFeed, lsn: number): Promise<ChangePosition[]> {
    const { directory, gate, origin } = this.#options;
    const { state } = directory;
    const isUnknown = isAmbiguous(feed.records) || (feed.mode === 'latest' && hasOfflineRegion(state));
    const places: ChangePosition[] = [];
    for (const { record, partition } of await this.#partitionsOf(feed.handle, feed.records)) {
      let seen = await firstWrites(partition, isUnknown ? 0 : Math.min(lsn, partition.durable.lsn));
      for (const peer of state.regions.filter((region) => region.origin !== origin)) {
        const reported = gate.knownOf(partition.number, peer.origin);
        seen = seen.meet(without(reported, reported.total() - lsn));
      }
      places.push(positionAfter(await withDependencies(partition, seen), { rangeId: record.id }));
    }
    return places;
  }

  /** The exact position; undefined unless this region issued the ETag and can still tell what it meant. */
  async #exactly(
    feed: NumericFeed,
    partitions: readonly OpenPartition[],
    { count, tag, source }: NumericEtag,
  ): Promise<readonly ChangePosition[] | undefined> {
    if (Math.abs(tag) >= TAG_MIN) return this.#remembered.find({ feed: nameOf(feed), count }, Math.abs(tag));
    if (source + 1 !== this.#options.origin || isAmbiguous(feed.records)) return undefined;
    const places: ChangePosition[] = [];
    for (const { record, partition } of partitions) {
      if (count > partition.durable.lsn)
        throw new DatabaseError('BadRequest', `Invalid Continuation Token: the range has no LSN ${count}.`);
      places.push(positionAfter(await firstWrites(partition, count), { rangeId: record.id }));
    }
    return places;
  }

  /**
   * An inexact position that misses no change. The reader has consumed `secured` of this region's writes, so
   * at worst all the others are the newest writes of any one origin.
   */
  async #atLeast(
    { handle, records, mode }: NumericFeed,
    partitions: readonly OpenPartition[],
    etag: NumericEtag,
  ): Promise<ChangePosition[]> {
    const kin = isSum(etag) ? await this.#kinOf(handle, records) : undefined;
    const had = isSum(etag) || !isAmbiguous(records) ? etag.secured : 0;
    // Writes that arrive during the reads below are not in `lacking`.
    const vectors = partitions.map(({ partition }) => partition.vector.clone());
    const total =
      kin === undefined
        ? Number.POSITIVE_INFINITY
        : sum(kin.map(({ partition }) => partition.vector.total()));
    const lacking = isSum(etag) ? total - had : undefined;
    const counted = partitions.length === etag.source + 1 ? partitions : kin;
    const hasHadExpired =
      mode === 'all' &&
      isSum(etag) &&
      counted !== undefined &&
      etag.count >= (await this.#expiredCount(handle, counted));
    const places: ChangePosition[] = [];
    for (const [index, { record, partition }] of partitions.entries()) {
      const vector = vectors[index] as VersionVector;
      const seen = await withDependencies(partition, without(vector, lacking ?? vector.total() - had));
      // Trimmed versions are beyond the retention period, so going back to them could only fail.
      const { base } = partition.history;
      if (isSum(etag) ? hasHadExpired : mode === 'all' && had >= base.lsn) seen.join(base.vector);
      places.push(positionAfter(seen, { rangeId: record.id }));
    }
    return places;
  }

  /** All partitions that ever shared a range with `records`; undefined if one is in another shard. */
  async #kinOf(
    handle: ContainerHandle,
    records: readonly PartitionRecord[],
  ): Promise<OpenPartition[] | undefined> {
    const { state } = this.#options.directory;
    const mergedIds = new Set(records.flatMap(mergedRangesOf));
    const kin = handle.record.partitions.filter(
      (one) => records.includes(one) || mergedRangesOf(one).some((id) => mergedIds.has(id)),
    );
    return kin.every((one) => isInShard(state, handle.record, one))
      ? this.#partitionsOf(handle, kin)
      : undefined;
  }

  /** How many writes are beyond the retention period. A sum counts the oldest writes; see `Backlog`. */
  async #expiredCount({ record }: ContainerHandle, partitions: readonly OpenPartition[]): Promise<number> {
    const time = hybridTime(this.#options.runtime.nowMs() - historyMinutes(record.definition) * 60_000);
    return sum(
      await Promise.all(
        partitions.map(({ partition }) => countBefore(partition, partition.vector.clone(), time)),
      ),
    );
  }

  /**
   * How many of the consumed writes every region has, up to the first page that depended on unreplicated
   * writes.
   */
  #securedOf({ partition, place }: ReadPartition): number {
    const isEverywhere = (writes: VersionVector) => this.#options.gate.isEverywhere(partition.number, writes);
    const writes = place.footings[0]?.from ?? place.seen;
    if (isEverywhere(writes)) return writes.total();
    const counts = [...writes.entries()].map(([origin, n]) => {
      let [low, high] = [0, n];
      while (low < high) {
        const middle = Math.ceil((low + high) / 2);
        if (isEverywhere(new VersionVector([[origin, middle]]))) low = middle;
        else high = middle - 1;
      }
      return low;
    });
    return sum(counts);
  }

  #partitionsOf(handle: ContainerHandle, records: readonly PartitionRecord[]): Promise<OpenPartition[]> {
    const { containers } = this.#options;
    return Promise.all(
      records.map(async (record) => ({ record, partition: await containers.partition(handle, record) })),
    );
  }
}

type OpenPartition = Omit<ReadPartition, 'place'>;

/** Whether the position is exactly the first entries of this region's log. */
function isLogPrefix({ partition, place }: ReadPartition): boolean {
  const { seen, demand, known, since } = place;
  if (since !== 0 || !seen.equals(demand) || !partition.vector.coversAll(seen)) return false;
  return known.lsn === seen.total() || [...partition.vector.entries()].length <= 1;
}

/** The ids of the merged ranges that the partition is or was in, and of their children. */
function mergedRangesOf(record: PartitionRecord): string[] {
  const own = [record.id, ...record.parents];
  return [...formerRangesOf(record), rangeIdOf(record)].filter((id) => !own.includes(id));
}

function hasOfflineRegion({ regions }: AccountState): boolean {
  return regions.some(({ phase }) => phase === 'offline');
}

function nameOf({ handle, mode }: NumericFeed): string {
  return `${handle.record.rid} ${mode}`;
}

function sum(counts: readonly number[]): number {
  return counts.reduce((total, count) => total + count, 0);
}
