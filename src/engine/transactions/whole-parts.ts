/**
 * Keeps readers from seeing half of a transaction. A transaction over several partitions has one *transaction
 * part* in each. A region can have one part without another: its shards replicate separately, and a partition
 * that is copied from a checkpoint may be ahead of the rest. These functions wait for the missing parts.
 */
import { DatabaseError } from '../../errors/index.ts';
import type { PartitionHost, RequiredPart } from '../../partition/index.ts';
import { waitUntil } from '../../runtime/index.ts';
import type { EngineOptions } from '../engine-options.ts';
import { transactionLost } from './open-transaction.ts';
import { lackersOf } from './part-places.ts';

const POLL_MS = 50;
/** Another shard has just applied its part, so this shard's comes within milliseconds, or not for long. */
const REQUIRED_WAIT_MS = 1_000;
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
  const times = { pollMs: POLL_MS, timeoutMs: operationTimeoutMs * WAIT_SHARE };
  return waitUntil(runtime, () => !lacksParts(partition), times).then((isWhole) => {
    if (isWhole) return;
    throw new DatabaseError(
      'ServiceUnavailable',
      `The region '${region}' has a part of a transaction, and waits for the rest from another.`,
    );
  });
}

/**
 * Waits until the shard has finished those of the parts that it holds, and has told its listeners.
 * @throws DatabaseError `PreconditionFailed` after a second.
 */
export async function awaitRequiredParts(
  {
    runtime,
    directory,
    host,
  }: Pick<EngineOptions, 'runtime' | 'directory'> & { readonly host: Pick<PartitionHost, 'get' | 'parts'> },
  parts: readonly RequiredPart[],
): Promise<void> {
  const isLacking = (): boolean => parts.some((part) => lackersOf(directory.state, host, part)?.length !== 0);
  const endMs = runtime.monotonicMs() + REQUIRED_WAIT_MS;
  while (isLacking()) {
    if (runtime.monotonicMs() >= endMs) throw transactionLost();
    await new Promise<void>((resolve) => {
      const wake = (): void => {
        for (const remove of removals) remove();
        resolve();
      };
      const removals = [host.parts.onChange(wake), runtime.after(POLL_MS, wake)];
    });
  }
}
