import type { Origin } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import { middleOf } from '../../resource/index.ts';
import { demandAtRest, type ListedRange, listedAs, nextRangeId, rangeById, rangeIdOf } from '../ranges.ts';
import type { ContainerRecord, PartitionRecord, RegionRecord, SplitRecord } from '../state.ts';

/**
 * The directory's part in splitting a range (decision 090): which two children replace it, and when. The
 * parent keeps serving until the split completes.
 */

/** The lower and the upper child. They take alternate item numbers of the parent's share. */
const HALVES = [0, 1] as const;

interface BegunSplit {
  readonly container: ContainerRecord;
  /** The ids of the two ranges that replace the parent. */
  readonly into: readonly string[];
}

/**
 * Begins to split a range, in its middle or `at` a key. A merged range is split at once, between two of its
 * partitions. `next` and `next + 1` must be unused partition numbers.
 * @throws DatabaseError `PartitionKeyRangeGone` if the range does not exist, `Conflict` if it is being split
 * or merged, `BadRequest` if it cannot be split at that key.
 */
export function beginSplit(
  container: ContainerRecord,
  { rangeId, at }: { readonly rangeId: string; readonly at?: string | undefined },
  next: PartitionNumber,
): BegunSplit {
  const { splits = [], definition } = container;
  const range = rangeById(container, rangeId);
  demandAtRest(container, range);
  if (range.partitions.length > 1) return takeApart(container, range, at);
  const [parent] = range.partitions;
  const middle = at ?? middleOf(definition.partitionKey, parent.range);
  if (middle === undefined) {
    throw new DatabaseError('BadRequest', `The partition key range '${rangeId}' is too small to be split.`);
  }
  if (!/^[0-9A-F]+$/.test(middle) || middle <= parent.range.min || middle >= parent.range.max)
    throw uncuttable(rangeId, middle);
  const { ancestors = [], share = 0 } = parent;
  const firstId = nextRangeId(container);
  const children = HALVES.map(
    (half): PartitionRecord => ({
      id: String(firstId + half),
      number: next + half,
      range: half === 0 ? { min: parent.range.min, max: middle } : { min: middle, max: parent.range.max },
      parents: [...parent.parents, parent.id],
      ancestors: [...ancestors, parent.number],
      share: share + half * 2 ** parent.parents.length,
      ...(parent.formerLineages && { formerLineages: parent.formerLineages }),
      // After a merge, range ids stay distinct from partition ids, so that a folded token is never taken for
      // a partition's own.
      ...(parent.listing && { listing: listedAs(parent, String(firstId + HALVES.length + half)) }),
    }),
  );
  const split: SplitRecord = { parent: parent.id, children, ready: [] };
  return { container: { ...container, splits: [...splits, split] }, into: children.map(rangeIdOf) };
}

function takeApart(container: ContainerRecord, whole: ListedRange, at: string | undefined): BegunSplit {
  const { partitions: parts } = whole;
  const cut = at === undefined ? parts.length >> 1 : parts.findIndex(({ range }) => range.min === at);
  if (cut < 1) throw uncuttable(whole.id, at);
  const firstId = nextRangeId(container);
  const partitions = container.partitions.map((one) => {
    const place = parts.indexOf(one);
    return place < 0 ? one : { ...one, listing: listedAs(one, String(firstId + (place < cut ? 0 : 1))) };
  });
  // Like the children of any split, the halves are not pinned.
  const placed = Object.entries(container.placements ?? {}).map(([id, placement]) => [
    id,
    parts.some((part) => part.id === id) ? { ...placement, isPinned: false } : placement,
  ]);
  return {
    container: {
      ...container,
      partitions,
      ...(placed.length > 0 && { placements: Object.fromEntries(placed) }),
    },
    into: HALVES.map((half) => String(firstId + half)),
  };
}

function uncuttable(rangeId: string, at: string | undefined): DatabaseError {
  return new DatabaseError('BadRequest', `The partition key range '${rangeId}' cannot be cut at '${at}'.`);
}

/**
 * Records that the region with `origin` is ready. The last region's report completes the split.
 * @throws DatabaseError `NotFound` if the range is not being split.
 */
export function reportSplit(
  container: ContainerRecord,
  rangeId: string,
  { origin, regions }: { readonly origin: Origin; readonly regions: readonly RegionRecord[] },
): ContainerRecord {
  const split = splitOf(container, rangeId);
  const ready = [...new Set([...split.ready, origin])];
  if (regions.every((region) => ready.includes(region.origin))) return finishSplit(container, rangeId);
  return withSplit(container, { ...split, ready });
}

/**
 * Records the heartbeat of a region that is still preparing.
 * @throws DatabaseError as `reportSplit`.
 */
export function holdSplit(container: ContainerRecord, rangeId: string): ContainerRecord {
  const split = splitOf(container, rangeId);
  return withSplit(container, { ...split, holds: (split.holds ?? 0) + 1 });
}

function withSplit(container: ContainerRecord, split: SplitRecord): ContainerRecord {
  const { splits = [] } = container;
  return { ...container, splits: splits.map((one) => (one.parent === split.parent ? split : one)) };
}

/**
 * Replaces the parent with its children.
 * @throws DatabaseError as `reportSplit`.
 */
export function finishSplit(container: ContainerRecord, rangeId: string): ContainerRecord {
  const split = splitOf(container, rangeId);
  const { splits = [], ...others } = container;
  const partitions = container.partitions.flatMap((one) =>
    one.id === rangeId
      ? split.children.map((child) => (one.trims ? { ...child, trims: one.trims } : child))
      : [one],
  );
  const left = splits.filter((one) => one !== split);
  return left.length === 0 ? { ...others, partitions } : { ...others, partitions, splits: left };
}

function splitOf({ splits = [] }: ContainerRecord, rangeId: string): SplitRecord {
  const split = splits.find(({ parent }) => parent === rangeId);
  if (split !== undefined) return split;
  throw new DatabaseError('NotFound', `The partition key range '${rangeId}' is not being split.`);
}
