/**
 * Adds a unique key to a container with several shards. A unique key holds within each logical partition, so
 * a write needs no other shard. But for a new key, every shard must check its items, and enforce the key
 * until the account state has it.
 */
import { demandWriteRole, shardsOf } from '../../account/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { ModelUniqueKey } from '../../resource/index.ts';
import { sleep } from '../../runtime/index.ts';
import { RENEWAL_MS } from '../catalog/key-agreement.ts';
import { isGone } from '../catalog/region-partitions.ts';
import { type EnforcedKeys, hasNewKey } from '../catalog/unique-key-proposal.ts';
import type { ContainerPath } from '../messages.ts';
import type { ShardRouter, ShardRouterOptions } from './shard-router.ts';

const ROUNDS_MAX = 64;
const ROUND_PAUSE_MS = 50;

/** `withUniqueKeys` for all shards of a container. */
export async function withKeysInAllShards<R>(
  { runtime, directory, region, router }: ShardRouterOptions & { readonly router: ShardRouter },
  path: ContainerPath,
  keys: readonly ModelUniqueKey[],
  commit: () => Promise<R>,
): Promise<R> {
  if (!hasNewKey(router.containerOf(path), keys)) return commit();
  demandWriteRole(directory.state, region);
  const id = runtime.uuid();
  const asked = new Set<number>();
  // A shard that misses these calls ends the proposal by itself.
  const tell = (name: 'renewKeys' | 'withdrawKeys') =>
    Promise.allSettled([...asked].map((shard) => router.call(name, { path, shard }, id)));
  const renew = () => {
    cancelRenewal = runtime.after(RENEWAL_MS, renew);
    void tell('renewKeys');
  };
  let cancelRenewal = runtime.after(RENEWAL_MS, renew);
  try {
    // A takeover, a split or a move loses the proposal, so repeat until a round finds it in every partition.
    for (let round = 0; round < ROUNDS_MAX; round++) {
      if (round > 1) await sleep(runtime, ROUND_PAUSE_MS);
      const asking = shardsOf(router.containerOf(path)).map((shard) => {
        asked.add(shard);
        return router.call('proposeKeys', { path, shard }, id, keys);
      });
      await Promise.allSettled(asking);
      const answers = await Promise.all(asking.map((one) => one.catch(unlessGone)));
      const ids = new Set(
        answers.flatMap(({ partitionIds, isUnchanged }) => (isUnchanged ? partitionIds : [])),
      );
      if (router.containerOf(path).partitions.every((one) => ids.has(one.id))) return await commit();
    }
    throw new DatabaseError('ServiceUnavailable', 'The ranges kept changing while a unique key was checked.');
  } finally {
    cancelRenewal();
    await tell('withdrawKeys');
  }
}

/** A partition has left the shard, and the next round finds it. */
function unlessGone(error: unknown): EnforcedKeys {
  if (!isGone(error)) throw error;
  return { partitionIds: [], isUnchanged: false };
}
