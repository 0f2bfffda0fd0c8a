/**
 * Computes a query's partial groups in each partition, so that other shards send groups rather than items.
 */

import type { EpkRange } from '../../resource/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { QuerySource } from '../../scan/index.ts';
import {
  beginEnvironment,
  type ExecuteOptions,
  executePartial,
  type PartialGroups,
} from '../../sql/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';
import type { Pace } from '../requests/pace.ts';
import type { GroupingTask } from '../snapshot-protocol.ts';
import { compiledFor } from './compile-query.ts';
import type { OpenParts } from './feed-sources.ts';
import { hasCells } from './live-cell-source.ts';
import { RemoteSource } from './remote-source.ts';

interface GroupingContext {
  readonly runtime: Runtime;
  readonly handle: ContainerHandle;
  readonly pace: Pace;
}

/** The limit for the partial groups of all partitions together. */
const PARTIAL_BYTES_MAX = 32 << 20;

/** Undefined if the groups exceed the task's limit. */
export async function groupPartition(
  { runtime, handle, pace }: GroupingContext,
  source: QuerySource,
  { spec, epkRange, times, bytesMax }: GroupingTask,
): Promise<PartialGroups | undefined> {
  return executePartial(await compiledFor(spec, handle, pace.turn), {
    parameters: spec.parameters,
    environment: { ...beginEnvironment(runtime, handle), ...times },
    source,
    indexer: source.indexer,
    isIndexApproximate: hasCells(handle),
    itemCountMax: Number.POSITIVE_INFINITY,
    bytesMax,
    pause: pace.turn,
    isLate: pace.isLate,
    ...(epkRange && { epkRange }),
  });
}

/** Implements `ExecuteOptions.groupPartitions`. */
export function partitionGrouper(
  context: GroupingContext,
  { members }: OpenParts,
  epkRange: EpkRange | undefined,
): NonNullable<ExecuteOptions['groupPartitions']> {
  return async (spec, { nowMs, startedMs }) => {
    const task = {
      spec,
      epkRange,
      times: { nowMs, startedMs },
      bytesMax: PARTIAL_BYTES_MAX / members.length,
    };
    const running = members.map(async ({ source, firstNumber }) => {
      const part = await (source instanceof RemoteSource
        ? source.group(task, context.pace.turn)
        : groupPartition(context, source, task));
      return part && { ...part, firstNumber };
    });
    // After a failure the caller closes the sources, so none may be in use.
    await Promise.allSettled(running);
    const parts = await Promise.all(running);
    return parts.every((part) => part !== undefined) ? parts : undefined;
  };
}
