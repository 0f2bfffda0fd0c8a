/**
 * A change feed reader's position in one range, as sets of writes, so that it is valid in every region.
 *
 * A page skips versions that later writes have replaced. If such a later write is then lost with its region,
 * the skipped version is current again, and the reader has never seen it. So a position also records which
 * unreplicated writes its pages depended on (`footings`), and rewinds if one of them is lost.
 */

import { type PartitionRecord, type Positions, rangeIdOf } from '../../account/index.ts';
import { type HybridTime, VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Lsn } from '../../log/index.ts';

/** A reader's position in one range. Immutable. */
export interface ChangePosition {
  readonly rangeId: string;
  /** The writes that the reader has consumed. */
  readonly seen: VersionVector;
  /**
   * The writes that a region must have to serve this reader without showing it older versions: all that it
   * has ever consumed, except lost ones. After a rewind this exceeds `seen`, until the reader has caught up
   * again.
   */
  readonly demand: VersionVector;
  /**
   * A hint that spares a search of the log: the position's LSN, valid only in the `ChangeFeed` with id
   * `life`.
   */
  readonly known: { readonly life: number; readonly lsn: Lsn };
  /**
   * Writes before this time are skipped, until the reader has reached the end of the log once; 0 for none.
   */
  readonly since: HybridTime;
  /** The pages' dependencies on writes that not every region has yet, oldest first. */
  readonly footings: readonly ReadDependency[];
  /** In Unix milliseconds: no write of `demand` is later. See other-history.ts. */
  readonly checkedMs?: number | undefined;
}

/**
 * The pages after `from` depended on the writes `restsOn`. If one of those is lost with its region, the
 * version that it replaced is current again. The reader may never have seen that version, so it rewinds to
 * `from`.
 */
export interface ReadDependency {
  readonly from: VersionVector;
  readonly restsOn: VersionVector;
}

/** Tells which of a partition's writes are lost, and which are safe. */
export interface WriteSurvival {
  /** The subset of the writes that is not lost with a region. Returns the same object if none is lost. */
  readonly left: (writes: VersionVector) => VersionVector;
  /** Whether every region has the writes. */
  readonly isEverywhere: (writes: VersionVector) => boolean;
}

/** No LSN hint. */
const NOWHERE: ChangePosition['known'] = { life: 0, lsn: 0 };

/** More dependencies would only shorten the rewind after the loss of a region. */
const FOOTINGS_MAX = 2;

/** The position of a reader that has consumed exactly `seen`. */
export function positionAfter(
  seen: VersionVector,
  { rangeId, since = 0 }: Pick<ChangePosition, 'rangeId'> & Partial<Pick<ChangePosition, 'since'>>,
): ChangePosition {
  return { rangeId, seen, demand: seen, known: NOWHERE, since, footings: [] };
}

/**
 * The position to resume from: rewound if writes were lost, and without dependencies that every region has.
 */
export function regained(place: ChangePosition, { left, isEverywhere }: WriteSurvival): ChangePosition {
  const { footings } = place;
  const demand = left(place.demand);
  const lost = footings.findIndex(({ restsOn }) => left(restsOn) !== restsOn);
  const base = footings[lost];
  if (base !== undefined)
    return { ...place, seen: base.from, demand, known: NOWHERE, footings: footings.slice(0, lost) };
  const seen = left(place.seen);
  // Writes that every region had are lost only if all regions lost their disks.
  if (seen !== place.seen) return { ...place, seen, demand, known: NOWHERE, footings: [] };
  const secured = footings.findLastIndex(({ restsOn }) => isEverywhere(restsOn));
  if (secured < 0 && demand === place.demand) return place;
  return { ...place, demand, footings: footings.slice(secured + 1) };
}

/**
 * The position after a page that was read from `place`. `restsOn` is the region's version vector at that
 * time.
 */
export function advanced(
  place: ChangePosition,
  to: Pick<ChangePosition, 'seen' | 'known' | 'since' | 'checkedMs'>,
  restsOn: VersionVector,
  { isEverywhere }: Pick<WriteSurvival, 'isEverywhere'>,
): ChangePosition {
  const { rangeId, footings } = place;
  const last = footings.at(-1);
  const demand = to.seen.coversAll(place.demand) ? to.seen : union(place.demand, to.seen);
  const next = { rangeId, ...to, demand };
  if (to.seen.equals(place.seen) || isEverywhere(restsOn)) return { ...next, footings };
  if (last === undefined || footings.length < FOOTINGS_MAX)
    return { ...next, footings: [...footings, { from: place.seen, restsOn: restsOn.clone() }] };
  const joined = { from: last.from, restsOn: union(last.restsOn, restsOn) };
  return { ...next, footings: [...footings.slice(0, -1), joined] };
}

/**
 * Returns a function that finds a range's index among the positions of an etag: that of its own position, or
 * else of its nearest ancestor's. The function throws DatabaseError `BadRequest` if there is none.
 */
export function placeFinder(places: readonly ChangePosition[]): (record: PartitionRecord) => number {
  const turns = new Map(places.map(({ rangeId }, turn) => [rangeId, turn]));
  return ({ id, parents }) => {
    const turn = turns.get(id) ?? turns.get(parents.findLast((parent) => turns.has(parent)) ?? id);
    if (turn !== undefined) return turn;
    throw new DatabaseError('BadRequest', 'Invalid Continuation Token: the etag is of another range.');
  };
}

/**
 * Adds a position at the beginning for each partition that was merged into a range which the ETag covers in
 * part.
 */
export function withMergedParts(
  places: readonly ChangePosition[],
  records: readonly PartitionRecord[],
): readonly ChangePosition[] {
  const hasPlace = placeTest(places);
  const begun = new Set(records.filter(hasPlace).map(rangeIdOf));
  const added = records.filter((record) => !hasPlace(record) && begun.has(rangeIdOf(record)));
  return [...places, ...added.map(({ id }) => positionAfter(new VersionVector(), { rangeId: id }))];
}

/** Returns a test of whether an ETag has a position for a partition, or for one of its ancestors. */
export function placeTest(places: readonly ChangePosition[]): (record: PartitionRecord) => boolean {
  const ids = new Set(places.map(({ rangeId }) => rangeId));
  return ({ id, parents }) => ids.has(id) || parents.some((one) => ids.has(one));
}

/** See `ChangeResult.seen`. */
function seenOf(places: readonly ChangePosition[]): Positions {
  return Object.fromEntries(places.map(({ rangeId, seen }) => [rangeId, [...seen.entries()]]));
}

/** The union of two sets of writes, as a new vector. */
export function union(one: VersionVector, other: VersionVector): VersionVector {
  const both = one.clone();
  both.join(other);
  return both;
}

/** See `ChangeResult.seen` and `ChangeResult.rewinds`. */
export function progressOf(places: readonly ChangePosition[]): { seen: Positions; rewinds?: string } {
  const seen = seenOf(places);
  if (places.some(({ since }) => since > 0)) return { seen };
  const rewinds = places.flatMap(({ rangeId, footings }) =>
    footings.map(({ from }) => `${rangeId}:${[...from.entries()]}`),
  );
  return { seen, rewinds: rewinds.sort().join(' ') };
}
