import { formerRangesOf, type PartitionRecord, rangeById } from '../account/index.ts';
import { type EpkRange, partitionKeyRange } from '../resource/index.ts';
import { type ContainerHandle, partitionsOverlapping } from './container-handle.ts';
import type { FeedScope, QueryRequest } from './engine.ts';
import { EVERYTHING, type FeedStep, intersectRanges } from './feed-token.ts';

/** The partitions a request touches, and the part of the key space it is confined to. */
export interface RequestScope {
  /** By its partition key; undefined without one. */
  readonly confine: EpkRange | undefined;
  /** By its bounds, which clients change from page to page as ranges change. */
  readonly asked: EpkRange;
  readonly records: readonly PartitionRecord[];
  /** The same if the request named no range, and no bounds. */
  readonly all: readonly PartitionRecord[];
  /** Whether they are to be read as one. */
  readonly isWhole: boolean;
}

/**
 * What a request is about. `confine`: by its partition key, unless a query without one has rows of one only.
 * @throws DatabaseError `PartitionKeyRangeGone` when it names a range that there is not.
 */
export function scopeOf(
  handle: ContainerHandle,
  scope: FeedScope & Pick<QueryRequest, 'followsSplits'>,
  confine = keyRangeOf(handle, scope),
): RequestScope {
  const { rangeId, epkRange: asked = EVERYTHING } = scope;
  const all = partitionsOverlapping(handle, confine ?? EVERYTHING);
  const named = rangeId === undefined ? handle.record.partitions : partitionsOf(handle, rangeId, scope);
  const keys = intersectRanges(confine ?? EVERYTHING, asked);
  const touched = keys === undefined ? [] : named.filter(({ range }) => intersectRanges(range, keys));
  // An empty slice of the key space still belongs to somebody, who answers with nothing.
  const records = touched.length > 0 ? touched : named.slice(0, 1);
  return { confine, asked, records, all, isWhole: rangeId !== undefined && records.length > 1 };
}

function keyRangeOf(handle: ContainerHandle, scope: FeedScope): EpkRange | undefined {
  if (scope.partitionKey === undefined || isWholeLegacyContainer(handle, scope)) return undefined;
  return partitionKeyRange(handle.record.definition.partitionKey, scope.partitionKey);
}

/** @throws DatabaseError `PartitionKeyRangeGone` */
function partitionsOf(
  { record }: ContainerHandle,
  rangeId: string,
  { followsSplits = false }: Pick<QueryRequest, 'followsSplits'>,
): readonly PartitionRecord[] {
  const heirs = followsSplits ? record.partitions.filter((one) => formerRangesOf(one).includes(rangeId)) : [];
  return heirs.length > 0 ? heirs : rangeById(record, rangeId).partitions;
}

/** In a legacy container `[]` on a feed means all of it. */
function isWholeLegacyContainer(handle: ContainerHandle, scope: FeedScope): boolean {
  return handle.record.definition.partitionKey.systemKey === true && scope.partitionKey?.length === 0;
}

/** The part of its partitions that a step is confined to; undefined when it may read all of them. */
export function narrower(
  { records, range }: FeedStep<PartitionRecord>,
  confine: EpkRange | undefined,
): EpkRange | undefined {
  if (records.every((one) => range.min <= one.range.min && range.max >= one.range.max)) return confine;
  return confine === undefined
    ? range
    : (intersectRanges(range, confine) ?? { min: range.min, max: range.min });
}
