/**
 * The directory's part in merging two ranges (decision 091). No data is copied and no request waits: the
 * partitions stay as they are, and clients see them under one range id.
 *
 * The difficulty is session tokens. Some clients fold the tokens of both ranges into one, which loses which
 * position belonged to which range. So the merge completes only when every region has all writes that such a
 * token can name. That takes three rounds, in each of which every region reports:
 * - `heard`: it knows of the merge, and from now on issues tokens that folding does not damage.
 * - `told`: its positions, which cover every earlier token that it issued or passed on.
 * - `reached`: it has all writes that any region reported in the previous round.
 */

import { type Origin, VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { demandAtRest, listedAs, nextRangeId, rangeById, rangeIdOf, rangesOf } from '../ranges.ts';
import { shardOf } from '../shards/shard-state.ts';
import type { AccountState, ContainerRecord, MergeRecord, Positions } from '../state.ts';

/** The most partitions in a merged range: every session token of the range holds a position for each. */
export const MERGED_PARTITIONS_MAX = 16;

const NEXT_ROUND = { heard: 'told', told: 'reached', reached: undefined } as const;

/** A region's report in one round of a merge. */
export interface MergeReport extends Pick<MergeRecord, 'epoch' | 'round'> {
  readonly mergeId: string;
  readonly origin: Origin;
  /** The region's durable writes in the partitions of both ranges. */
  readonly positions: Positions;
}

/**
 * Begins to merge a range with the next higher one. `rangesMin` is how many ranges the throughput requires.
 * @throws DatabaseError `PartitionKeyRangeGone` if the range does not exist, `Conflict` if one of the two is
 * being split or merged, `BadRequest` if they cannot be merged.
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
 * The merge's progress in the current epoch. A change of membership restarts it: reported writes may have
 * been lost with a disk, and a new region has never reported.
 */
function standingOf(merge: MergeRecord, epoch: number): MergeRecord {
  return merge.epoch === epoch ? merge : { ...merge, epoch, round: 'heard', ready: [], goal: {} };
}

/** The report that a region with `positions` must send now; undefined if none is due. */
export function dueReport(
  merge: MergeRecord,
  { epoch, origin, positions }: Pick<MergeReport, 'epoch' | 'origin' | 'positions'>,
): MergeReport | undefined {
  const { round, ready, goal } = standingOf(merge, epoch);
  if (ready.includes(origin) || (round === 'reached' && !covers(positions, goal))) return undefined;
  return { mergeId: merge.id, epoch, round, origin, positions };
}

/**
 * Applies a region's report. The last report of the last round completes the merge.
 * @throws DatabaseError `NotFound` if the merge is not in progress, `Conflict` for a report that is not due.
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
