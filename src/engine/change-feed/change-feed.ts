/**
 * Reads the change feed. A reader polls with the etag of its last page, and may send it to any region.
 * Decision 110 lists the guarantees.
 *
 * The etag holds a *position* for each range: the set of writes that the reader has consumed
 * (change-position.ts). A page decodes the etag, reads the ranges' logs in turn from those positions until it
 * is full, and encodes the new positions. Mode `latest` returns each changed item's current version, and mode
 * `all` every version and delete. A region that lacks writes which the reader has seen waits for them or asks
 * another region, so that it never shows an older version.
 */
import { type Directory, isInShard, type PartitionRecord, rangeById } from '../../account/index.ts';
import { assert, murmur3x86Hash32 } from '../../base/index.ts';
import type { Origin, VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { LogDamagedError } from '../../log/index.ts';
import type { PartitionHost, PartitionReader } from '../../partition/index.ts';
import type { EpkRange } from '../../resource/index.ts';
import { CooperativeScheduler } from '../../runtime/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';
import { EVERYTHING, ownRecords } from '../catalog/container-handle.ts';
import type { Containers } from '../catalog/containers.ts';
import type { RangeBarrier } from '../catalog/range-barrier.ts';
import { rangeGone, throughSplits } from '../catalog/region-partitions.ts';
import type { LevelGate } from '../consistency/level-gate.ts';
import {
  checkConsistency,
  checkIntendedContainer,
  headOf,
  sessionDemand,
} from '../consistency/request-gate.ts';
import { scopeOf } from '../feeds/feed-scope.ts';
import { intersectRanges } from '../feeds/feed-token.ts';
import type { ItemOperations } from '../items/item-operations.ts';
import type { ChangeRequest, ChangeResult, ContainerPath, ResultHead } from '../messages.ts';
import { changesCharge, rowsCharge } from '../requests/charge.ts';
import { beginPace, type Pace } from '../requests/pace.ts';
import { backlogOf } from './backlog.ts';
import {
  advanced,
  type ChangePosition,
  placeFinder,
  placeTest,
  progressOf,
  regained,
  union,
  type WriteSurvival,
  withMergedParts,
} from './change-position.ts';
import { latestRow, versionRow } from './change-rows.ts';
import { type ChangeToken, decodeChangeToken } from './change-token.ts';
import { type DecodedEtag, EtagForms } from './etag-forms.ts';
import { beginning, checkRetention } from './feed-start.ts';
import { hasLsn, parseLsnEtag } from './lsn-etag.ts';
import { checkedMsOf, demandOwnWrites, demandSameHistory } from './other-history.ts';
import { type RemoteChangesOptions, readRemoteChanges } from './remote-changes.ts';
import { fenceAt } from './time-fence.ts';
import { NARROW_RANGES_MAX, WideFeed } from './wide-feed.ts';

export interface ChangeFeedOptions extends RemoteChangesOptions {
  readonly origin: Origin;
  readonly directory: Directory;
  readonly containers: Containers;
  readonly items: ItemOperations;
  readonly host: Pick<PartitionHost, 'readNewest' | 'readVersions'>;
  readonly news: Pick<RangeBarrier, 'awaitedRanges'>;
  readonly gate: LevelGate;
  /** Upper bound of every operation, in milliseconds. */
  readonly operationTimeoutMs: number;
  /** Reports a failure that the region cannot survive. */
  readonly onFailed: (reason: unknown) => void;
}

const ITEM_COUNT_DEFAULT = 100;
const PAGE_BYTES_MAX = 4 * 1024 * 1024;
/** A reader of more ranges must read them one by one, because the etag holds a position for each. */
const RANGES_MAX = 64;

const NO_KEYS: EpkRange = { min: '', max: '' };

/** One range of a request, and the reader's position in it. */
interface Step {
  readonly handle: ContainerHandle;
  readonly record: PartitionRecord;
  readonly partition: PartitionReader;
  readonly place: ChangePosition;
}

/** A `Step` for a range in another shard. `head` is set once the range has been read. */
interface RemoteStep extends Omit<Step, 'partition'> {
  readonly head?: ResultHead;
}

/** The page that is being filled. */
interface Page extends Pace {
  readonly request: ChangeRequest;
  /** The effective partition keys that the request covers. */
  readonly confine: EpkRange;
  readonly itemCountMax: number;
  readonly bytesMax: number;
  readonly rows: (Buffer | string)[];
  bytes: number;
  /** Added to `_lsn`: see `ChangeRequest.lsnOffset`. */
  lsnOffset: number;
  /** Whether every range read so far was read to its end. */
  isAll: boolean;
  /** Whether this request has already waited for this region to catch up with the reader. */
  hasWaited: boolean;
  /** Whether that wait failed. Only then has there been time to learn which writes the other regions have. */
  hasWaitedInVain: boolean;
}

export class ChangeFeed {
  readonly #options: ChangeFeedOptions;
  readonly #etags: EtagForms;
  readonly #turns: CooperativeScheduler;
  /** A random id of this instance. An LSN in an etag is valid only for the instance that issued it. */
  readonly #life: number;

  constructor(options: ChangeFeedOptions) {
    this.#options = options;
    this.#etags = new EtagForms(options);
    this.#turns = new CooperativeScheduler(options.runtime);
    this.#life = murmur3x86Hash32(Buffer.from(options.runtime.uuid()));
  }

  /**
   * Retries across splits, unless the request names a range: that client must learn that its range is gone.
   */
  read(request: ChangeRequest): Promise<ChangeResult> {
    const begin = () => this.#read(request);
    return request.rangeId === undefined ? throughSplits(begin) : begin();
  }

  async #read(request: ChangeRequest): Promise<ChangeResult> {
    const { directory, containers } = this.#options;
    const handle = containers.owner(request.path, request.withDetails);
    checkConsistency(directory.state, request.consistency);
    checkIntendedContainer(handle, request);
    const { confine = EVERYTHING, asked, records: all } = scopeOf(handle, request);
    const { rangeIds, isWide } = request;
    if (isWide && rangeIds === undefined && all.length > NARROW_RANGES_MAX)
      return this.#readWide(handle, all, request);
    const records = rangeIds === undefined ? all : this.#recordsOfPart(handle, rangeIds);
    if (records.length > RANGES_MAX && !isWide)
      throw new DatabaseError(
        'BadRequest',
        `The changes of more than ${RANGES_MAX} ranges are read by range.`,
      );
    const token = await this.#decode(handle, records, request);
    const steps = await this.#steps(handle, partOfReader(handle, records, request, token), request, token);
    const page = this.#begin(request, intersectRanges(confine, asked) ?? NO_KEYS);
    const read: (Step | RemoteStep)[] = [];
    for (const step of steps) {
      if (request.lsnOffset !== undefined || request.etagForm === 'number')
        page.lsnOffset = (request.lsnOffset ?? 0) + seenCount([...read, ...steps.slice(read.length + 1)]);
      const outcome = await ('partition' in step
        ? this.#readLocal(step, page)
        : this.#readRemote(step, page));
      if ('etag' in outcome) return outcome;
      read.push(outcome);
      if (page.rows.length >= page.itemCountMax || page.bytes >= page.bytesMax || page.isOverdue()) break;
    }
    const left = steps.slice(read.length);
    // The next page starts with the ranges that this one did not reach, so a busy range cannot starve the
    // others.
    const reached = [...left, ...read];
    const isCaughtUp = left.length === 0 && page.isAll;
    const { rows } = page;
    const head = this.#headOf(read, changesCharge(rows.length, page.bytes));
    const local = reached.filter((step) => 'partition' in step);
    const hasBacklog =
      request.etagForm === 'number' && request.mode === 'all' && !isCaughtUp && local.length > 1;
    const etag = this.#etags.format(handle, request, reached, {
      isCaughtUp,
      isFromNow: request.start.kind === 'now',
      securedMax: token?.securedMax ?? Number.POSITIVE_INFINITY,
      backlog: hasBacklog ? await backlogOf(local).catch((error) => this.#fail(local, error)) : undefined,
    });
    const isModified = rows.length > 0 || !isCaughtUp;
    const result = { ...head, rows, continuation: undefined, metrics: undefined, etag, isModified };
    const places = reached.map(({ place }) => place);
    if (!request.withDetails) return result;
    return { ...result, isAll: isCaughtUp, ...(rangeIds === undefined && progressOf(places)) };
  }

  async #readWide(
    handle: ContainerHandle,
    records: readonly PartitionRecord[],
    request: ChangeRequest,
  ): Promise<ChangeResult> {
    const { path, start, mode } = request;
    const token =
      start.kind === 'etag' && parseLsnEtag(start.etag) === undefined
        ? decodeChangeToken(this.#options.seal, { container: handle.record.rid, mode }, start.etag, true)
        : undefined;
    await this.#hearOf(path, token?.places ?? []);
    const readHere = (part: ChangeRequest) => this.#read(part);
    return new WideFeed(this.#options, { handle, records, request, token, readHere }).page();
  }

  /** @throws DatabaseError `PartitionKeyRangeGone` if one was split, or has moved. */
  #recordsOfPart({ record }: ContainerHandle, rangeIds: readonly string[]): PartitionRecord[] {
    const [ids, { state }] = [new Set(rangeIds), this.#options.directory];
    const records = record.partitions.filter((one) => ids.has(one.id) && isInShard(state, record, one));
    if (records.length < ids.size) throw rangeGone();
    return records;
  }

  /** The step after reading, or another region's answer to the whole request. */
  async #readLocal(step: Step, page: Page): Promise<Step | ChangeResult> {
    if (page.bytesMax === 0) return step;
    const reached = await this.#reach(step, page);
    if (typeof reached === 'object') return reached;
    const from = reached ? step : page.hasWaitedInVain ? this.#withoutOffline(step) : undefined;
    if (from === undefined) return step;
    if (from.place.known.life !== this.#life)
      await demandSameHistory(from.partition, from.place).catch((error) => this.#fail([from], error));
    return { ...step, place: await this.#readRange(from, page) };
  }

  async #readRemote(step: RemoteStep, page: Page): Promise<RemoteStep> {
    const { rows, place, isModified, ...head } = await readRemoteChanges(this.#options, step, {
      ...page.request,
      lsnOffset: page.lsnOffset,
      itemCountMax: page.itemCountMax - page.rows.length,
      roomBytes: page.bytesMax - page.bytes,
    });
    for (const row of rows) {
      page.rows.push(row);
      page.bytes += row.length;
    }
    if (isModified) page.isAll = false;
    return { ...step, place, head };
  }

  #begin(request: ChangeRequest, confine: Page['confine']): Page {
    const { itemCountMax = -1 } = request;
    return {
      ...beginPace(this.#options, this.#turns),
      request,
      confine,
      itemCountMax: itemCountMax < 1 ? ITEM_COUNT_DEFAULT : itemCountMax,
      bytesMax: request.roomBytes ?? PAGE_BYTES_MAX,
      rows: [],
      bytes: 0,
      lsnOffset: 0,
      isAll: true,
      hasWaited: false,
      hasWaitedInVain: false,
    };
  }

  async #decode(
    handle: ContainerHandle,
    records: readonly PartitionRecord[],
    request: ChangeRequest,
  ): Promise<DecodedEtag | undefined> {
    const { start, mode } = request;
    if (start.kind !== 'etag') return undefined;
    const { containers, directory } = this.#options;
    const open = async (record: PartitionRecord) => ({
      handle,
      record,
      partition: await containers.partition(handle, record),
    });
    const opened = await Promise.all(ownRecords(directory.state, handle, records).map(open));
    const decoding = this.#etags.decode({ handle, records, mode }, request, start.etag);
    return decoding.catch((error: unknown) => this.#fail(opened, error));
  }

  /** The request's ranges with their start positions, in reading order. */
  async #steps(
    handle: ContainerHandle,
    records: readonly PartitionRecord[],
    request: ChangeRequest,
    token: ChangeToken | undefined,
  ): Promise<(Step | RemoteStep)[]> {
    const { containers, directory, gate, runtime } = this.#options;
    const { path, start, withDetails } = request;
    // A change stream may read all that the log still has. It fails only if a write that it needs is trimmed.
    if (request.mode === 'all' && !withDetails) checkRetention(handle, start, token?.madeMs, runtime.nowMs());
    await this.#hearOf(path, token?.places ?? []);
    const known = withMergedParts(token?.places ?? [], records);
    const steps: ((Step | RemoteStep) & { readonly turn: number })[] = [];
    const own = new Set(ownRecords(directory.state, handle, records));
    const turnOf = placeFinder(known);
    for (const record of records) {
      const turn = start.kind === 'etag' ? turnOf(record) : 0;
      const found = known[turn];
      if (!own.has(record)) {
        const place =
          found ??
          (await readRemoteChanges(this.#options, { handle, record }, { ...request, roomBytes: 0 })).place;
        steps.push({ handle, record, place: { ...place, rangeId: record.id }, turn });
        continue;
      }
      const partition = await containers.partition(handle, record);
      const failure = (error: unknown) => this.#fail([{ handle, record, partition }], error);
      if (request.fenceTime !== undefined) await fenceAt(partition, request.fenceTime)?.catch(failure);
      const place =
        found === undefined
          ? {
              ...(await beginning(record, partition, start).catch(failure)),
              checkedMs: await checkedMsOf(partition, runtime.nowMs()).catch(failure),
            }
          : regained({ ...found, rangeId: record.id }, fateIn(gate, partition));
      // During a failover, the next write region may already have given out an LSN.
      if (directory.state.handover === null) demandOwnWrites(partition, place, this.#options.origin);
      steps.push({ handle, record, partition, place, turn });
    }
    return steps.sort((a, b) => a.turn - b.turn);
  }

  /**
   * Waits until this region knows all ranges of the etag: another region may have learned of a split sooner.
   * @throws DatabaseError `PartitionKeyRangeGone` after a successful wait, because the request's ranges have
   * changed.
   */
  async #hearOf(path: ContainerPath, places: readonly ChangePosition[]): Promise<void> {
    const { news } = this.#options;
    const rangeIds = places.map(({ rangeId }) => Number(rangeId));
    const hearing = news.awaitedRanges(path, rangeIds);
    if (hearing === undefined) return;
    await hearing;
    if (news.awaitedRanges(path, rangeIds) === undefined) throw rangeGone();
    throw new DatabaseError('ServiceUnavailable', 'This region has not heard of all ranges of the etag.');
  }

  /**
   * Whether this region has all writes that the reader has seen and that its session token names. Without
   * them it would return older versions than the reader has. May wait for them, or return another region's
   * answer.
   */
  async #reach(step: Step, page: Page): Promise<boolean | ChangeResult> {
    const { items } = this.#options;
    const { record, partition, place } = step;
    const { request } = page;
    const session = sessionDemand(record, request);
    const demand = session === undefined ? place.demand : union(place.demand, session);
    if (partition.vector.coversAll(demand)) return true;
    const call = { kind: 'changes', request } as const;
    if (page.rows.length > 0) return false;
    if (session !== undefined && !partition.vector.coversAll(session)) {
      const outcome = await items.reach({ partition, demand: session, request, call });
      if (outcome === false) throw items.sessionNotAvailable(step);
      page.resume();
      return outcome === true ? this.#reach(step, page) : (outcome as ChangeResult);
    }
    if (page.hasWaited) return false;
    page.hasWaited = true;
    // A region that is only behind the reader's etag reports no changes, and the reader polls again.
    const outcome = await items.reach({ partition, demand, request, call, isOptional: true });
    page.resume();
    page.hasWaitedInVain = outcome === false;
    return outcome as boolean | ChangeResult;
  }

  /**
   * The step to resume from after a failed wait, if only offline regions can have the missing writes.
   * Undefined if an online region may have them.
   */
  #withoutOffline(step: Step): Step | undefined {
    const { gate } = this.#options;
    const { place, partition } = step;
    const left = (writes: VersionVector) => gate.leftOnline(partition.number, writes);
    const back = regained(place, { ...fateIn(gate, partition), left });
    return partition.vector.coversAll(back.demand) ? { ...step, place: back } : undefined;
  }

  /** Adds a range's changes to the page, and returns the reader's new position. */
  async #readRange(step: Step, page: Page): Promise<ChangePosition> {
    const { gate, containers } = this.#options;
    const { handle, record, partition, place } = step;
    const seen = place.seen.clone();
    const failure = (error: unknown) => this.#fail([step], error);
    const changes = await this.#changesOf(step, page, seen).catch(failure);
    const checkedMs = await checkedMsOf(partition, this.#options.runtime.nowMs()).catch(failure);
    containers.requireOpen(handle, record, partition);
    page.rows.push(...changes.rows);
    page.bytes += changes.bytes;
    if (!changes.isAll && !changes.isAtUntil) page.isAll = false;
    const known = { life: this.#life, lsn: changes.lsn };
    // The writes of successive write regions are in time order, so none after the first row is too old.
    const isPastStart =
      changes.isAll ||
      (changes.rows.length > 0 && hasLsn(partition.vector, record, this.#options.directory.state));
    const since = isPastStart ? 0 : place.since;
    return advanced(place, { seen, known, since, checkedMs }, partition.vector, fateIn(gate, partition));
  }

  /** Reads the changes after `seen`, and advances `seen` in place. */
  async #changesOf({ handle, record, partition, place }: Step, page: Page, seen: VersionVector) {
    const { host } = this.#options;
    const knownLsn = place.known.life === this.#life ? place.known.lsn : 0;
    const request = {
      seen,
      knownLsn: isLogPrefix(seen, partition.vector) ? seen.total() : knownLsn,
      // The child of a split has its parent's whole log, so filter by the child's key range.
      range: intersectRanges(record.range, page.confine) ?? NO_KEYS,
      since: place.since,
      until: page.request.untilTime,
      withPrevious: page.request.withDetails === true,
      itemCountMax: page.itemCountMax - page.rows.length,
      bytesMax: page.bytesMax - page.bytes,
      turn: page.turn,
      isOverdue: page.isOverdue,
    };
    if (page.request.mode === 'latest') {
      const { items, ...scanned } = await host.readNewest(partition, request);
      const { isWrapped } = page.request;
      return {
        ...scanned,
        rows: items.map(({ put, lsn }) => latestRow(put, page.lsnOffset + lsn, isWrapped)),
      };
    }
    const { versions, ...scanned } = await host.readVersions(partition, request);
    return {
      ...scanned,
      rows: versions.map((version) => versionRow(handle, record.id, version, page.request.withDetails)),
    };
  }

  /** The log of a split or deleted partition may look damaged, so check first that the partition is open. */
  #fail(steps: readonly Omit<Step, 'place'>[], error: unknown): never {
    for (const { handle, record, partition } of steps)
      this.#options.containers.requireOpen(handle, record, partition);
    throw this.#damageIn(error);
  }

  /** An unreadable log takes its region down, even if only a reader finds the damage. */
  #damageIn(error: unknown): unknown {
    if (!(error instanceof LogDamagedError)) return error;
    this.#options.onFailed(error);
    return new DatabaseError('ServiceUnavailable', 'The log of this region cannot be read.', {
      cause: error,
    });
  }

  /**
   * The session token covers every range that was read, so that later reads show nothing older in any of
   * them.
   */
  #headOf(read: readonly (Step | RemoteStep)[], charge: number): ResultHead {
    const { state } = this.#options.directory;
    const heads = read.flatMap((step) =>
      'partition' in step
        ? headOf(state, step.handle, step.record, step.partition, charge)
        : (step.head ?? []),
    );
    const last = heads.at(-1);
    assert(last !== undefined, 'a request touches at least one range');
    const remote = read.flatMap((step) => ('partition' in step ? [] : (step.head ?? [])));
    const paid = remote.reduce((sum, head) => sum + rowsCharge(head), 0);
    const sessionToken = heads.map((head) => head.sessionToken).join(',');
    return { ...last, charge, chargedElsewhere: Math.min(paid, charge), sessionToken };
  }
}

/** The partitions that the reader follows; see `etagForm`. */
function partOfReader(
  { record }: ContainerHandle,
  records: readonly PartitionRecord[],
  { etagForm, rangeId }: ChangeRequest,
  token: ChangeToken | undefined,
): readonly PartitionRecord[] {
  if (etagForm !== 'bounding' || token === undefined || rangeId === undefined) return records;
  const hasPlace = placeTest(token.places);
  // The request's partition key may lie in another reader's part, and then this one gets no rows.
  const part = [records, rangeById(record, rangeId).partitions].find((some) => some.some(hasPlace));
  return part?.filter(hasPlace) ?? records;
}

function seenCount(steps: readonly Pick<Step, 'place'>[]): number {
  return steps.reduce((count, { place }) => count + place.seen.total(), 0);
}

/** Whether `seen` is known to be the first entries of a log that holds `all`. */
function isLogPrefix(seen: VersionVector, all: VersionVector): boolean {
  return seen.equals(all) || [...all.entries()].some(([, n]) => n === all.total());
}

/** Tells which of the partition's writes were lost with a region, and which every region has. */
function fateIn(gate: LevelGate, { number }: PartitionReader): WriteSurvival {
  return {
    left: (writes) => gate.leftOf(number, writes),
    isEverywhere: (writes) => gate.isEverywhere(number, writes),
  };
}
