/**
 * Works out which partitions and keys a list or query covers, even if its range was split or merged since.
 *
 * Items are placed by their *effective partition key* (EPK), a hash of the partition key as hex text. Clients
 * see the key space as *ranges* with ids; a range is one partition, or several after a merge. A request can
 * limit itself in three ways, which all apply: by a partition key, by a range id, and by EPK bounds.
 *
 * Clients normally send a query to each range and merge the results by a plan from the server. A query that
 * they cannot merge is *planned as one*: its plan names only the first range, and the server reads them all.
 */

import { familyOf, formerRangesOf, type PartitionRecord, rangeById, rangeIdOf } from '../../account/index.ts';
import { assert } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type EpkRange, partitionKeyRange } from '../../resource/index.ts';
import { AS_ONE_MAX } from '../../sql/index.ts';
import { type ContainerHandle, EVERYTHING, partitionsOverlapping } from '../catalog/container-handle.ts';
import type { FeedScope, QueryRequest } from '../messages.ts';
import { type FeedStep, type FeedToken, intersectRanges } from './feed-token.ts';

type Following = Pick<QueryRequest, 'followsSplits' | 'keepsFormerRange'>;

/** Whether the request may name a range that was split or merged since. */
export function servesFormerRanges({ followsSplits, keepsFormerRange }: Following): boolean {
  return followsSplits === true || keepsFormerRange === true;
}

/** The partitions a request touches, and the part of the key space it is confined to. */
export interface RequestScope {
  /** The keys of the request's partition key; undefined without one. */
  readonly confine: EpkRange | undefined;
  /** The request's bounds, which clients change from page to page as ranges split and merge. */
  readonly asked: EpkRange;
  readonly records: readonly PartitionRecord[];
  /** The partitions that the request would touch if it named no range and no bounds. */
  readonly all: readonly PartitionRecord[];
  /** Whether `records` are read as one source. */
  readonly isWhole: boolean;
}

/**
 * The scope of a request. `confine` defaults to its partition key; pass it for a query whose filter fixes one
 * key.
 * @throws DatabaseError `PartitionKeyRangeGone` if the request names a range that does not exist.
 */
export function scopeOf(
  handle: ContainerHandle,
  scope: FeedScope & Following,
  confine = keyRangeOf(handle, scope),
): RequestScope {
  const { rangeId, epkRange: asked = EVERYTHING } = scope;
  const all = partitionsOverlapping(handle, confine ?? EVERYTHING);
  const named = rangeId === undefined ? handle.record.partitions : partitionsOf(handle, rangeId, scope);
  const keys = intersectRanges(confine ?? EVERYTHING, asked);
  const touched = keys === undefined ? [] : named.filter(({ range }) => intersectRanges(range, keys));
  // An empty key range still needs one partition, which returns an empty page.
  const records = touched.length > 0 ? touched : named.slice(0, 1);
  return { confine, asked, records, all, isWhole: rangeId !== undefined && records.length > 1 };
}

/**
 * Whether a query that was planned as one names the range of its plan, the first, which stands for the whole
 * container. Any other range, or a part of the first, is a feed range that the application chose.
 */
export function namesPlannedRange({ record }: ContainerHandle, request: QueryRequest): boolean {
  const { rangeId = '', epkRange, followsSplits } = request;
  const first = record.partitions.find(({ range }) => range.min === EVERYTHING.min);
  assert(first !== undefined, 'the ranges of a container cover all keys');
  if (followsSplits === true || formerRangesOf(first).includes(rangeId)) return true;
  if (rangeIdOf(first) !== rangeId) return false;
  if (epkRange === undefined) return true;
  return epkRange.min === EVERYTHING.min && (epkRange.max === AS_ONE_MAX || epkRange.max >= first.range.max);
}

/**
 * A client sends one request for each range that its feed range or key prefix overlaps. For a query that was
 * planned as one it only concatenates the answers, so a group would appear once for each range.
 * @throws DatabaseError `BadRequest` when the keys end where another range begins, or the reverse.
 */
export function checkSolePart({ confine, asked, records }: RequestScope): void {
  const span = spanOf(records);
  const wanted = intersectRanges(confine ?? EVERYTHING, asked);
  const keys = wanted && intersectRanges(wanted, span);
  const mayBeginBefore = keys?.min === span.min && span.min !== EVERYTHING.min;
  const mayEndLater = keys?.max === span.max && span.max !== EVERYTHING.max;
  if (!mayBeginBefore && !mayEndLater) return;
  throw new DatabaseError(
    'BadRequest',
    'This client cannot merge the results of this query, so the query cannot be confined to a feed range ' +
      'or key prefix that reaches the border of a partition key range. Confine it by a filter instead.',
  );
}

function keyRangeOf(handle: ContainerHandle, scope: FeedScope): EpkRange | undefined {
  if (scope.partitionKey === undefined) return undefined;
  return partitionKeyRange(handle.record.definition.partitionKey, scope.partitionKey);
}

/**
 * The partitions of a range, or those that succeeded it.
 * @throws DatabaseError `PartitionKeyRangeGone`
 */
function partitionsOf(
  { record }: ContainerHandle,
  rangeId: string,
  request: Following,
): readonly PartitionRecord[] {
  const successors = servesFormerRanges(request)
    ? record.partitions.filter((one) => formerRangesOf(one).includes(rangeId))
    : [];
  return successors.length > 0 ? successors : rangeById(record, rangeId).partitions;
}

/**
 * Rejects a resumption in which the JavaScript client would lose or repeat rows (decision 091).
 *
 * That client normally names the ranges that it began with, without bounds and each with its own token. It
 * deviates only when it resumes from an `enableQueryControl` token that was made for other ranges, and then
 * no answer can be right. The exception is an unordered query after a split, where it asks every child
 * correctly.
 * @throws DatabaseError `BadRequest`
 */
export function checkResumption(
  handle: ContainerHandle,
  request: QueryRequest,
  token: FeedToken | undefined,
  isPartOfOrder: boolean,
): void {
  const { rangeId, followsSplits, epkRange } = request;
  if (followsSplits !== true || rangeId === undefined) return;
  if (token === undefined && (epkRange === undefined || !isPartOfOrder)) return;
  const keys = keyRangeOf(handle, request) ?? EVERYTHING;
  const named = intersectRanges(spanOf(partitionsOf(handle, rangeId, request)), keys);
  const begun = token === undefined ? named : intersectRanges(spanOf(token.segments), keys);
  const isWhole = covers(epkRange ?? EVERYTHING, named) && covers(begun, named);
  if (isWhole && (!isPartOfOrder || covers(named, begun))) return;
  throw new DatabaseError(
    'BadRequest',
    'Invalid Continuation Token: its partition key range was split or merged since, and this client would ' +
      'lose or repeat rows. Begin the query again.',
  );
}

/** The key range that adjacent parts cover. They must be in key order. */
function spanOf(parts: readonly { readonly range: EpkRange }[]): EpkRange {
  return { min: parts[0]?.range.min ?? '', max: parts.at(-1)?.range.max ?? '' };
}

/** Undefined stands for no keys. */
function covers(outer: EpkRange | undefined, inner: EpkRange | undefined): boolean {
  return inner === undefined || (outer !== undefined && outer.min <= inner.min && outer.max >= inner.max);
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

/**
 * A continuation from before a split, narrowed to the partitions that a request names. The descendants of one
 * partition keep its item numbers, so a position among items holds in each of them.
 */
export function shareOf(
  token: FeedToken,
  { records, all }: Pick<RequestScope, 'records' | 'all'>,
): FeedToken {
  const segments = token.segments.map((segment) => {
    const holders = all.filter(({ range }) => intersectRanges(range, segment.range));
    const range = intersectRanges(segment.range, spanOf(records));
    return range !== undefined && new Set(holders.map(familyOf)).size === 1 ? { ...segment, range } : segment;
  });
  return { ...token, segments };
}
