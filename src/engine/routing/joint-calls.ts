/**
 * Routes a `transactMany`, a transaction over several logical partitions (its *transaction parts*).
 *
 * If the parts lie in several shards, it commits in two phases. If they lie in one, it travels as an ordinary
 * `transact`, so that it can use the router's way of running a callback against another process. Each id is
 * then prefixed with its part's index: item `a` of the second part is `1 a`. The shard takes the prefix off.
 */
import { WorkBudget } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { ItemTransaction } from '../model-operations.ts';
import { withYields } from '../models/long-transaction.ts';
import type { JointResult, JointScope, LogicalPartition } from '../transaction-operations.ts';
import { type CrossShardOptions, transactAcrossShards } from './cross-shard-writes.ts';
import { type ShardRouter, shardFor } from './shard-router.ts';

export async function routeJoint(
  router: ShardRouter,
  options: CrossShardOptions,
  scope: JointScope,
  body: (parts: readonly ItemTransaction[]) => void,
): Promise<JointResult> {
  const shardOf = (one: LogicalPartition) => shardFor(router.containerOf(one.path), one);
  const first = scope.shard === undefined ? shardOf(scope) : undefined;
  if (first !== undefined && scope.others.some((one) => shardOf(one) !== first)) {
    if (scope.reserver === undefined)
      return transactAcrossShards(options, scope, body, new WorkBudget(router.scheduler));
    throw new DatabaseError('BadRequest', 'The logical partitions of one transaction must be in one shard.');
  }
  return (await router.transact(scope, (whole) => body(asParts(scope, whole)))) as JointResult;
}

export function asParts(scope: JointScope, whole: ItemTransaction): ItemTransaction[] {
  return [scope, ...scope.others].map((_, part) => ({
    get: (id) => whole.get(`${part} ${id}`),
    write: (id, change) => whole.write(`${part} ${id}`, change),
    postpone: (steps) => withYields(whole, steps),
    ...(whole.whenApplied && { whenApplied: (listener) => whole.whenApplied?.(listener) }),
  }));
}
