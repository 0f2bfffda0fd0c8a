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
 * Waits until the partition has its part of every cross-partition transaction that another partition already
 * shows. Without a partition, waits for the whole shard. Undefined if there is nothing to wait for. Rejects
 * with `ServiceUnavailable` after half of the operation timeout.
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
