/**
 * Merges of ranges, as far as they are decided for all regions (decision 091). Nothing is copied and nobody
 * waits: the partitions go on as they are, under one id.
 *
 * What takes time is the session tokens. Some clients fold those of both ranges into one, after which nobody
 * can tell which position was whose. So the ranges become one only when every region has all that any such
 * token can name, which takes three rounds of all regions:
 *
 *   heard     it knows of the merge, and gives tokens from here on that lose nothing by being folded
 *   told      what it has, which is at least what any token from before names that it gave or passed on
 *   reached   it has all that was told
 */

import { type Origin, VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { demandAtRest, listedAs, nextRangeId, rangeById, rangeIdOf, rangesOf } from '../ranges.ts';
import { shardOf } from '../shards/shard-state.ts';
import type { AccountState, ContainerRecord, MergeRecord, Positions } from '../state.ts';

/** Each has its positions in every session token of the range. */
export const MERGED_PARTITIONS_MAX = 16;

const NEXT_ROUND = { heard: 'told', told: 'reached', reached: undefined } as const;

/** A region's word in one round of a merge. */
export interface MergeReport extends Pick<MergeRecord, 'epoch' | 'round'> {
  readonly mergeId: string;
  readonly origin: Origin;
  /** What it has durably of the partitions of both ranges. */
  readonly positions: Positions;
}

/**
 * The container with the merge begun of a range and the one above it. `rangesMin`: how many ranges its
 * throughput calls for.
 * @throws DatabaseError `PartitionKeyRangeGone` when there is no such range, `Conflict` when one of the two
 * is being split or merged, `BadRequest` when they cannot be one.
 */
export function beginMerge(
  container: ContainerRecord,
  rangeId: string,
  { epoch, rangesMin }: { readonly epoch: number; readonly rangesMin: number },
): { readonly container: ContainerRecord; readonly merge: MergeRecord } {
  const { merges = [] } = container;
  const ranges = rangesOf(container);
  const lower = rangeById(container, rangeId);
  const upper = ranges[ranges.indexOf(lower) + 1];
  if (upper === undefined) throw refusal(rangeId, 'no range follows it');
  if (shardOf(container, lower.partitions[0]) !== shardOf(container, upper.partitions[0]))
    throw refusal(rangeId, 'the next range is in another shard');
  demandAtRest(container, lower);
  demandAtRest(container, upper);
  if (ranges.length - merges.length <= rangesMin)
    throw refusal(rangeId, `the container's throughput calls for ${rangesMin} ranges`);
  if (lower.partitions.length + upper.partitions.length > MERGED_PARTITIONS_MAX)
    throw refusal(rangeId, `at most ${MERGED_PARTITIONS_MAX} ranges can merge into one`);
  const id = String(nextRangeId(container));
  const merge: MergeRecord = {
    id,
    parents: [lower.id, upper.id],
    epoch,
    round: 'heard',
    ready: [],
    goal: {},
  };
  return { container: { ...container, merges: [...merges, merge] }, merge };
}

function refusal(rangeId: string, reason: string): DatabaseError {
  return new DatabaseError('BadRequest', `The partition key range '${rangeId}' cannot be merged: ${reason}.`);
}

/**
 * How far the merge has come for the present members. With others it begins anew: what was told may have been
 * lost with a disk, and what a newcomer has was never told.
 */
function standingOf(merge: MergeRecord, epoch: number): MergeRecord {
  return merge.epoch === epoch ? merge : { ...merge, epoch, round: 'heard', ready: [], goal: {} };
}

/** What a region that has `positions` is to say of the merge; undefined for nothing, or nothing yet. */
export function dueReport(
  merge: MergeRecord,
  { epoch, origin, positions }: Pick<MergeReport, 'epoch' | 'origin' | 'positions'>,
): MergeReport | undefined {
  const { round, ready, goal } = standingOf(merge, epoch);
  if (ready.includes(origin) || (round === 'reached' && !covers(positions, goal))) return undefined;
  return { mergeId: merge.id, epoch, round, origin, positions };
}

/**
 * The container once a region has had its word; merged with the last word of the last round.
 * @throws DatabaseError `NotFound` when there is no such merge (any more), `Conflict` for a word that is not
 * the one that is due.
 */
export function reportMerge(
  container: ContainerRecord,
  report: MergeReport,
  { epoch, regions }: Pick<AccountState, 'epoch' | 'regions'>,
): ContainerRecord {
  const { merges = [] } = container;
  const known = merges.find(({ id }) => id === report.mergeId);
  if (known === undefined) throw new DatabaseError('NotFound', 'The ranges are not being merged.');
  if (report.epoch !== epoch || dueReport(known, report)?.round !== report.round)
    throw new DatabaseError('Conflict', 'The report is for another round of the merge.');
  const merge = standingOf(known, epoch);
  const ready = [...merge.ready, report.origin];
  const goal = merge.round === 'told' ? joined(merge.goal, report.positions) : merge.goal;
  const isRoundOver = regions.every(({ origin }) => ready.includes(origin));
  const round = isRoundOver ? NEXT_ROUND[merge.round] : merge.round;
  if (round === undefined) return merged(container, known);
  const next = { ...merge, round, ready: isRoundOver ? [] : ready, goal };
  return { ...container, merges: merges.map((one) => (one === known ? next : one)) };
}

function merged(container: ContainerRecord, merge: MergeRecord): ContainerRecord {
  const { merges = [] } = container;
  const partitions = container.partitions.map((one) =>
    merge.parents.includes(rangeIdOf(one)) ? { ...one, listing: listedAs(one, merge.id) } : one,
  );
  return { ...container, partitions, merges: merges.filter((one) => one !== merge) };
}

function covers(positions: Positions, goal: Positions): boolean {
  return Object.entries(goal).every(([id, wanted]) =>
    new VersionVector(positions[id]).coversAll(new VersionVector(wanted)),
  );
}

function joined(goal: Positions, positions: Positions): Positions {
  const higher = Object.entries(positions).map(([id, told]) => {
    const vector = new VersionVector([...(goal[id] ?? []), ...told]);
    return [id, [...vector.entries()]];
  });
  return { ...goal, ...Object.fromEntries(higher) };
}
