/** A sharded MongoDB collection in a simulated cluster. */
import { expect } from 'vitest';
import { rangeIdOf, shardOf, shardsOf } from '../../../src/account/index.ts';
import { shardFor } from '../../../src/engine/index.ts';
import { connectTo, nextBatchOf } from './mongo-story.ts';
import { SimulatedCluster } from './simulated-cluster.ts';

export const ONE_REGION = { regions: ['A'], nodes: ['A1', 'A2'] };
export const WATCH = { pipeline: [{ $changeStream: {} }], cursor: {} };

/** Plays the story on the collection `s`, whose `ranges` spread over the shards. */
export function play(plan, story, { shardKey = 'k', level = 'Session', ranges = 4 } = {}) {
  const cluster = new SimulatedCluster(Number(process.env.ORRERY_SEED ?? 1), level, plan);
  return cluster.play(async () => {
    await cluster.until(() => plan.shards === 1 || cluster.isSettled());
    await cluster.manage('A1', 'PATCH', '/account', { balancing: false });
    await cluster.sleep(2_000);
    const client = await connectTo(cluster, 'A1');
    await client.run({
      customAction: 'CreateCollection',
      collection: 's',
      shardKey,
      offerThroughput: 6_000 * ranges,
    });
    const record = (id = 's') =>
      Object.values([...cluster.running.values()][0].node.account.containers).find(
        ({ definition }) => definition.id === id,
      );
    expect(shardsOf(record())).toHaveLength(Math.min(plan.shards, ranges));
    const shardOfKey = (k) => shardFor(record(), { partitionKey: [k] });
    const manage = async (route, body) => {
      const answer = await cluster.manage('A1', 'POST', route, { container: 'mongo/s', ...body });
      expect(answer.status, answer.body.message).toBeLessThan(300);
      await cluster.sleep(1_000);
    };
    /** Moves the range at this place to the next shard. */
    const move = (place) => {
      const partition = record().partitions[place];
      const shard = (shardOf(record(), partition) + 1) % plan.shards;
      return manage('/move', { range: rangeIdOf(partition), shard });
    };
    await story({ cluster, ...client, record, shardOfKey, manage, move });
  });
}

export const outcomeOf = (reply) =>
  reply.then(
    ({ $clusterTime: _, operationTime: __, ...rest }) => rest,
    ({ code, errmsg }) => ({ code, errmsg }),
  );

/** Reads `count` events, or gives up after 40 empty batches. */
export async function eventsOf(run, cursor, count) {
  const events = [];
  for (let empty = 0; empty < 40 && events.length < count;) {
    const { nextBatch } = (await run(nextBatchOf(cursor, { maxTimeMS: 500 }))).cursor;
    if (nextBatch.length === 0) empty++;
    events.push(...nextBatch);
  }
  return events;
}
