import { DatabaseError } from '../../errors/index.ts';
import { sleep } from '../../runtime/index.ts';
import type { EngineOptions } from '../engine-options.ts';

const POLL_MS = 50;
/** The share of an operation's timeout that it may spend waiting. */
const WAIT_SHARE = 0.5;

export type WholePartsOptions = Pick<
  EngineOptions,
  'runtime' | 'region' | 'lacksParts' | 'operationTimeoutMs'
>;

/**
 * Resolves when the partition, or without one the shard, has all parts of the transactions that other
 * partitions show; undefined if it has. Rejects with `ServiceUnavailable` if that takes long.
 */
export function awaitWholeParts(options: WholePartsOptions, partition?: number): Promise<void> | undefined {
  const { runtime, region, lacksParts, operationTimeoutMs } = options;
  if (lacksParts?.(partition) !== true) return undefined;
  const endMs = runtime.monotonicMs() + operationTimeoutMs * WAIT_SHARE;
  return (async () => {
    while (lacksParts(partition)) {
      if (runtime.monotonicMs() >= endMs)
        throw new DatabaseError(
          'ServiceUnavailable',
          `The region '${region}' has a part of a transaction, and waits for the rest from another.`,
        );
      await sleep(runtime, POLL_MS);
    }
  })();
}
