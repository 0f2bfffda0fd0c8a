import { DatabaseError } from '../errors/index.ts';
import type { PartitionNumber } from '../log/index.ts';
import type { EpkRange } from '../resource/index.ts';
import type { ContainerRecord, MergeRecord, PartitionRecord } from './state.ts';

/** A partition key range as clients know it: one partition, or neighbours that were merged (decision 091). */
export interface ListedRange {
  readonly id: string;
  readonly range: EpkRange;
  /** The ids of the retired ranges that it came from by splits and merges, oldest first. */
  readonly parents: readonly string[];
  /** In key order. */
  readonly partitions: readonly [PartitionRecord, ...PartitionRecord[]];
}

/** Id of the range that the partition is, or is a part of. */
export function rangeIdOf({ id, listing }: PartitionRecord): string {
  return listing?.id ?? id;
}

/** Ids of the ranges that held the partition's keys before, oldest first. */
export function formerRangesOf({ parents, listing }: PartitionRecord): readonly string[] {
  return listing?.parents ?? parents;
}

/** The partition's `listing` after the range `id` has replaced the one that it was in. */
export function listedAs(partition: PartitionRecord, id: string): Required<PartitionRecord>['listing'] {
  return { id, parents: [...formerRangesOf(partition), rangeIdOf(partition)] };
}

/** The logs that make up the partition's history, oldest first: before each of its moves, and now. */
export function lineagesOf(record: PartitionRecord): (readonly PartitionNumber[])[] {
  const { formerLineages = [], ancestors = [], number } = record;
  return [...formerLineages, [...ancestors, number]];
}

/** The first number of the partition's oldest ancestor. Rids and fences keep it through splits and moves. */
export function familyOf({ formerLineages, ancestors, number }: PartitionRecord): PartitionNumber {
  return formerLineages?.[0]?.[0] ?? ancestors?.[0] ?? number;
}

/** A cache: records are immutable, and every request that names a range needs this. */
const listed = new WeakMap<ContainerRecord, readonly ListedRange[]>();

/** All ranges of the container, in key order. */
export function rangesOf(container: ContainerRecord): readonly ListedRange[] {
  let ranges = listed.get(container);
  if (ranges === undefined) {
    const groups: [PartitionRecord, ...PartitionRecord[]][] = [];
    for (const partition of container.partitions) {
      const last = groups.at(-1);
      if (last !== undefined && rangeIdOf(last[0]) === rangeIdOf(partition)) last.push(partition);
      else groups.push([partition]);
    }
    ranges = groups.map(rangeOver);
    listed.set(container, ranges);
  }
  return ranges;
}

function rangeOver(partitions: ListedRange['partitions']): ListedRange {
  const [first] = partitions;
  const range = { min: first.range.min, max: (partitions.at(-1) ?? first).range.max };
  const parents = [...new Set(partitions.flatMap(formerRangesOf))].sort((a, b) => Number(a) - Number(b));
  return { id: rangeIdOf(first), range, parents, partitions };
}

/** @throws DatabaseError `PartitionKeyRangeGone` if the range does not exist, or no longer does. */
export function rangeById(container: ContainerRecord, rangeId: string): ListedRange {
  const range = rangesOf(container).find(({ id }) => id === rangeId);
  if (range !== undefined) return range;
  throw new DatabaseError('PartitionKeyRangeGone', `The partition key range '${rangeId}' does not exist.`);
}

/** The merge in progress that the range takes part in; undefined for none. */
export function mergeOf({ merges = [] }: ContainerRecord, rangeId: string): MergeRecord | undefined {
  return merges.find(({ parents }) => parents.includes(rangeId));
}

/** Whether the range is being split or merged; undefined if neither. */
export function changeOf(container: ContainerRecord, range: ListedRange): 'split' | 'merged' | undefined {
  if (container.splits?.some(({ parent }) => parent === range.partitions[0].id) === true) return 'split';
  return mergeOf(container, range.id) === undefined ? undefined : 'merged';
}

/** @throws DatabaseError `Conflict` when the range is being split or merged. */
export function demandAtRest(container: ContainerRecord, range: ListedRange): void {
  const change = changeOf(container, range);
  if (change === undefined) return;
  throw new DatabaseError('Conflict', `The partition key range '${range.id}' is already being ${change}.`);
}

/** The lowest id above all used ones. Partitions and ranges share one sequence of ids, which never repeat. */
export function nextRangeId({ partitions, splits = [], merges = [] }: ContainerRecord): number {
  const known = [...partitions, ...splits.flatMap(({ children }) => children)];
  // Retired ids need not be checked: each is lower than the id that replaced it.
  const ids = [...known.map(rangeIdOf), ...merges.map(({ id }) => id)];
  return Math.max(...ids.map(Number)) + 1;
}
