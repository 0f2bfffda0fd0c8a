import { expect, test } from 'vitest';
import { combineStatus } from './combine.ts';

test('a region has a status while older nodes, which name no log holders, lead some of its shards', () => {
  const older = { partitions: [], storage: { checkpointBytes: 1, trimHeldBy: ['B'] } };
  const logHolders = [{ kind: 'region', name: 'B' }];
  const newer = { ...older, storage: { ...older.storage, logHolders } };
  for (const shards of [
    [older, newer, older],
    [newer, older, newer],
  ])
    expect(combineStatus(shards).storage).toMatchObject({
      checkpointBytes: 3,
      trimHeldBy: ['B'],
      logHolders,
    });
});
