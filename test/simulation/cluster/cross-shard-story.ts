/** Transfers between two documents in different shards, with control over the calls between shards. */
import { expect, onTestFinished, vi } from 'vitest';
import { NodeShards } from '../../../src/cluster/index.ts';
import { connectTo, transactionOf } from './mongo-story.ts';
import { play } from './spanning-story.ts';

export const COMMIT = { commitTransaction: 1 };
export const NEAREST = { $readPreference: { mode: 'nearest' } };
export const NEVER = new Promise(() => undefined);
export const add = (k, n) => ({ update: 's', updates: [{ q: { _id: k, k }, u: { $inc: { n } } }] });

/** Passes each call between shards to `filter`, with a function that sends it. Returns the cure. */
export function intercept(filter) {
  const { send } = NodeShards.prototype;
  const spy = vi.spyOn(NodeShards.prototype, 'send').mockImplementation(function (region, call) {
    return filter({ ...call, region }, () => send.call(this, region, call));
  });
  onTestFinished(() => spy.mockRestore());
  return () => spy.mockRestore();
}

/** The story gets one key of each shard. Their documents begin with 100. */
export function playTransfers(plan, story, options) {
  return play(
    { shards: 2, ...plan },
    async (world) => {
      const { cluster, run, shardOfKey } = world;
      const all = Array.from({ length: 40 }, (_, k) => k);
      const keys = [0, 1].map((shard) => all.find((k) => shardOfKey(k) === shard));
      await run({ insert: 's', documents: keys.map((k) => ({ _id: k, k, n: 100 })) });
      await cluster.sleep(1_000);
      /** Stages a transfer from shard 0 to shard 1, and returns its transaction. */
      const stage = async (client = run, session = undefined) => {
        const statement = transactionOf(client, session);
        await statement(add(keys[0], -10));
        await statement(add(keys[1], 10));
        return statement;
      };
      const inOrder = (documents) => keys.map((k) => documents.find(({ _id }) => _id === k).n);
      /** As a plain read shows them. */
      const balances = async (node = 'A1') =>
        inOrder(await (await connectTo(cluster, node)).find('s', NEAREST));
      const snapshot = async (node = 'A1') => {
        const statement = transactionOf((await connectTo(cluster, node)).run);
        const { cursor } = await statement({ find: 's', ...NEAREST });
        await statement(COMMIT);
        return inOrder(cursor.firstBatch);
      };
      const partsIn = (region, shard) => [
        ...cluster.running.get(cluster.leader(region, shard)).node.shards.get(shard).leased.region.partitions
          .parts.partitions,
      ];
      const preparedIn = (region, shard) =>
        partsIn(region, shard).flatMap(({ applied }) => applied.twoPhase.prepared);
      expect(await balances()).toEqual([100, 100]);
      await story({ ...world, keys, stage, balances, snapshot, partsIn, preparedIn });
    },
    options,
  );
}
