import { expect, test } from 'vitest';
import { connect, play } from './mongo-story.ts';

test.each([2, 3])(
  'a forced failover counts writes that share a log entry, on both sides of a split, with %i shards',
  (shards) =>
    play(
      1,
      'Session',
      async (cluster) => {
        const { run } = await connect(cluster, 'C');
        const manage = async (...request) => (await cluster.manage('A1', ...request)).body;
        const insert = (from, length) =>
          run({
            insert: 's',
            ordered: false,
            documents: Array.from({ length }, (_, n) => ({ _id: from + n })),
          });
        await run({ shardCollection: 'mongo.s', key: { _id: 'hashed' }, $db: 'admin' });
        await manage('POST', '/homes', { database: 'mongo', merge: true });
        await insert(0, 50);
        await cluster.sleep(2_000);
        const heal = cluster.isolate(['C1', 'C2']);
        await insert(50, 100);
        await run({ delete: 's', deletes: [{ q: { _id: { $lt: 7 } }, limit: 0 }] });
        await cluster.sleep(8_000);
        expect((await manage('POST', '/regions/offline', { region: 'C' })).atRisk.isExact).toBe(false);
        const split = await cluster.manage('A1', 'POST', '/split', { container: 'mongo/s', range: '0' });
        expect(split.status, split.body.message).toBeLessThan(300);
        heal();
        await cluster.sleep(8_000);
        expect((await manage('GET', '/failovers'))[0].atRisk).toMatchObject({ writes: 107, isExact: true });
      },
      shards,
    ),
);
