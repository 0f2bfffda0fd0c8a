/**
 * Chooses the budgets that pay for a request. A container's throughput is divided among its partition key
 * ranges, and each range has a *budget* of request units per second. A request is charged to the ranges that
 * its keys, range id or key bounds address.
 */
import { type ContainerRecord, type ListedRange, rangesOf } from '../../account/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { effectivePartitionKey, type PartitionKey } from '../../resource/index.ts';
import type { FeedScope } from '../messages.ts';
import type { ReadManyRequest } from '../model-operations.ts';
import type { JointScope } from '../transaction-operations.ts';
import type { Budget } from './budget.ts';

/** The fields of a request that decide which budgets pay for it. */
export interface ChargedRequest
  extends Pick<FeedScope, 'path' | 'priority' | 'bucket' | 'rangeId' | 'epkRange'>,
    Partial<Pick<JointScope, 'others'>> {
  readonly partitionKey?: PartitionKey | undefined;
  readonly body?: Buffer;
  readonly keys?: ReadManyRequest['keys'];
}

/**
 * The budgets that share the request's charge equally. `all` has one budget for each range of the container,
 * or just the database's.
 */
export function budgetsFor(
  request: ChargedRequest,
  container: ContainerRecord,
  all: readonly Budget[],
): readonly Budget[] {
  if (all.length === 1) return all;
  try {
    const isAddressed = rangeFilter(request, container);
    const ranges = rangesOf(container);
    const addressed = all.filter((_, index) => isAddressed(ranges[index] as ListedRange));
    return addressed.length > 0 ? addressed : all;
  } catch (error) {
    // The operation itself reports an invalid key.
    if (error instanceof DatabaseError) return all;
    throw error;
  }
}

function rangeFilter(
  request: ChargedRequest,
  { definition }: ContainerRecord,
): (range: ListedRange) => boolean {
  const { path, partitionKey, rangeId, epkRange, others } = request;
  const keys = partitionKey === undefined ? request.keys?.map((key) => key.partitionKey) : [partitionKey];
  for (const other of others ?? [])
    if (other.path.database === path.database && other.path.container === path.container)
      keys?.push(other.partitionKey);
  if (keys?.every(({ length }) => length > 0 && length <= definition.partitionKey.paths.length)) {
    const epks = keys.map((key) => effectivePartitionKey(definition.partitionKey, key));
    // The prefix of a hierarchical key may span several ranges.
    return ({ range: { min, max } }) => epks.some((epk) => (epk >= min && epk < max) || min.startsWith(epk));
  }
  if (rangeId !== undefined) return ({ id }) => id === rangeId;
  return ({ range }) => epkRange === undefined || (range.min < epkRange.max && epkRange.min < range.max);
}
