import { type PartitionRecord, type Positions, rangeIdOf } from '../../account/index.ts';
import { type HybridTime, VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Lsn } from '../../log/index.ts';

/** How far a reader of changes has come in one range. Nothing in it is changed in place. */
export interface ChangePosition {
  readonly rangeId: string;
  /** Every write that the reader was told of: a place in every region's log. */
  readonly seen: VersionVector;
  /**
   * What a region must have, so far as any has it, or it would show the reader older versions: all that the
   * reader was ever told of. For one who went back that is more than `seen`, until all of it was told again.
   */
  readonly demand: VersionVector;
  /** The same in the log of the process `life`, which need not look for it. */
  readonly known: { readonly life: number; readonly lsn: Lsn };
  /** Writes from before are passed by until the end of the log was seen once; 0 for none. */
  readonly since: HybridTime;
  /** Oldest first; none when every region has all that the reader's place rests on. */
  readonly footings: readonly ReadDependency[];
}

/**
 * What a reader was shown may rest on writes that not every region has. One that is lost with its region's
 * disk gives back what it had replaced; the reader may never have seen that, and goes back to `from`.
 */
export interface ReadDependency {
  readonly from: VersionVector;
  readonly restsOn: VersionVector;
}

/** What is known of a set of writes to a partition. */
export interface WriteSurvival {
  /** Those that a region has that is counted on, or may ever have; the same vector when none is lost. */
  readonly left: (writes: VersionVector) => VersionVector;
  /** Every region has them. */
  readonly isEverywhere: (writes: VersionVector) => boolean;
}

/** Of no process. */
const NOWHERE: ChangePosition['known'] = { life: 0, lsn: 0 };

/** More would only bring a reader less far back when a region is lost. */
const FOOTINGS_MAX = 2;

/** The place of a reader who is to be told of all but `seen`. */
export function positionAfter(
  seen: VersionVector,
  { rangeId, since = 0 }: Pick<ChangePosition, 'rangeId'> & Partial<Pick<ChangePosition, 'since'>>,
): ChangePosition {
  return { rangeId, seen, demand: seen, known: NOWHERE, since, footings: [] };
}

/** Where the reader goes on by now. */
export function regained(place: ChangePosition, { left, isEverywhere }: WriteSurvival): ChangePosition {
  const { footings } = place;
  const demand = left(place.demand);
  const lost = footings.findIndex(({ restsOn }) => left(restsOn) !== restsOn);
  const base = footings[lost];
  if (base !== undefined)
    return { ...place, seen: base.from, demand, known: NOWHERE, footings: footings.slice(0, lost) };
  const seen = left(place.seen);
  // Only when all regions lost their disks can what all had be lost.
  if (seen !== place.seen) return { ...place, seen, demand, known: NOWHERE, footings: [] };
  const secured = footings.findLastIndex(({ restsOn }) => isEverywhere(restsOn));
  if (secured < 0 && demand === place.demand) return place;
  return { ...place, demand, footings: footings.slice(secured + 1) };
}

/** The place after a reader was told more, from `place` on. `restsOn`: what the region had by then. */
export function advanced(
  place: ChangePosition,
  to: Pick<ChangePosition, 'seen' | 'known' | 'since'>,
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
 * Finds where among the places of an etag the one stands that is good for a range: its own, or that of the
 * nearest range that it came from. The function throws DatabaseError `BadRequest` if there is none.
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

/** Tells whether an ETag has a place for a partition, or for one that it came from. */
export function placeTest(places: readonly ChangePosition[]): (record: PartitionRecord) => boolean {
  const ids = new Set(places.map(({ rangeId }) => rangeId));
  return ({ id, parents }) => ids.has(id) || parents.some((one) => ids.has(one));
}

/** See `ChangeResult.seen`. */
export function seenOf(places: readonly ChangePosition[]): Positions {
  return Object.fromEntries(places.map(({ rangeId, seen }) => [rangeId, [...seen.entries()]]));
}

/** The writes that either names, in a vector of its own. */
export function union(one: VersionVector, other: VersionVector): VersionVector {
  const both = one.clone();
  both.join(other);
  return both;
}
