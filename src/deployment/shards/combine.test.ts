import { expect, test } from 'vitest';
import { combineStatus } from './combine.ts';

test("a region's status names each log holder of its shards once", () => {
  const holder = { kind: 'region', name: 'B' };
  const shard = (...logHolders) => ({
    partitions: [],
    storage: { checkpointBytes: 1, trimHeldBy: ['B'], logHolders, fullRanges: [], incompleteRanges: [] },
  });
  expect(combineStatus([shard(), shard(holder), shard(holder)]).storage).toMatchObject({
    checkpointBytes: 3,
    trimHeldBy: ['B'],
    logHolders: [holder],
  });
});
