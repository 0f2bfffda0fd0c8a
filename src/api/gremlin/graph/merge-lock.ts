/**
 * Makes equal merges take turns across the nodes of a region. The lock is that of an open transaction
 * (decision 197) in the graph's first shard, so it ends within seconds if its node fails.
 */
import { createHash } from 'node:crypto';
import { WORK_PER_UNIT } from '../../../base/index.ts';
import { type ContainerPath, isOverload } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { Cancel } from '../../../runtime/index.ts';
import type { ApiContext } from '../../protocol/index.ts';
import type { Budget } from '../traversal/budget.ts';

const RENEW_MS = 2_000;
const LOST = Symbol('the shard has lost the lock');

interface MergeLockOptions {
  readonly context: Pick<ApiContext, 'engine' | 'runtime'>;
  readonly budget: Pick<Budget, 'timeoutMs' | 'spend'>;
  readonly path: ContainerPath;
}

/** Runs while the lock is held. It calls `confirm` before it writes, and runs again if the lock was lost. */
export type MergeTask<T> = (confirm: () => Promise<void>) => Promise<T>;

/** `name` identifies what the merge searches for. Without one, or with one shard, the task just runs. */
export async function holdMergeLock<T>(
  options: MergeLockOptions,
  name: string | undefined,
  task: MergeTask<T>,
): Promise<T> {
  const { account } = options.context.engine;
  if (name === undefined || account.shards === undefined) return task(async () => undefined);
  const id = `merge ${createHash('sha256').update(name).digest('base64url')}`;
  for (;;) {
    const outcome = await attempt(options, id, task).catch((error: unknown) => {
      if (error !== LOST) throw error;
    });
    if (outcome !== undefined) return outcome.result;
    await options.budget.spend(WORK_PER_UNIT);
  }
}

async function attempt<T>(
  { context, budget, path }: MergeLockOptions,
  id: string,
  task: MergeTask<T>,
): Promise<{ readonly result: T }> {
  const {
    engine: { items },
    runtime,
  } = context;
  const request = { path, transaction: runtime.uuid() };
  const ignore = (): undefined => undefined;
  const renewLater = (): Cancel =>
    runtime.after(RENEW_MS, () => {
      items.renewTransaction(request).catch(ignore);
      cancelRenewal = renewLater();
    });
  let cancelRenewal = renewLater();
  try {
    await items
      .beginTransaction({ ...request, lifetimeMs: budget.timeoutMs, locks: [{ path, id }] })
      .catch(asLost);
    return {
      result: await task(
        async () => void (await items.validateTransaction({ ...request, reads: [] }).catch(asLost)),
      ),
    };
  } finally {
    cancelRenewal();
    // A shard that misses this call releases the lock when it is not renewed.
    items.endTransaction(request).catch(ignore);
  }
}

function asLost(error: unknown): never {
  throw isOverload(error) || (error instanceof DatabaseError && error.code === 'PreconditionFailed')
    ? LOST
    : error;
}
