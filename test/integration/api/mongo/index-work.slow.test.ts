import { describe, expect, test, vi } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';
import { answerOf, COMMANDS, DOCUMENTS, INDEXES } from '../../../kit/mongo-index-cases.mjs';
import { watchScans } from '../../../kit/watched-scans.ts';
import RECORDED from './index-work.json' with { type: 'json' };

const SHARDED = { customAction: 'CreateCollection', collection: 'c', shardKey: 'e', offerThroughput: 30_000 };

describe('a command answers as mongod does, and examines at most twice as much plus 20', () => {
  test.each(['in memory', 'stored', 'in several partitions'])('%s', { timeout: 300_000 }, async (where) => {
    const { regions, endpoint } = await openApiDeployment('mongo', { regions: ['A'] });
    const client = await regions.until(connectMongo(endpoint('A')));
    const run = (command) => regions.until(client.run(command));
    const isSharded = where === 'in several partitions';
    if (isSharded) {
      await run(SHARDED);
      const path = { database: 'mongo', container: 'c' };
      expect(endpoint('A').engine.resources.listPartitionKeyRanges(path).length).toBeGreaterThan(2);
    }
    await run({ createIndexes: 'c', indexes: INDEXES });
    await run({ insert: 'c', documents: DOCUMENTS, ordered: !isSharded });
    if (where !== 'in memory') await regions.run(60_000);
    for (const [name, given] of Object.entries(COMMANDS)) {
      // Several partitions have no common order of insertion.
      if (isSharded && given.sort?.$natural) continue;
      const command = { ...given, ...(given.find && { batchSize: 10_000 }) };
      const { executionStats } = await run({ explain: command, verbosity: 'executionStats' });
      const { result, loaded, keys } = await watchScans(endpoint('A'), () => run(command));
      const { keys: theirKeys, documents: theirDocuments, ...answer } = RECORDED[name];
      expect.soft(answerOf(command, result), name).toEqual(answer);
      expect.soft(keys, `keys of ${name}`).toBeLessThanOrEqual(2 * theirKeys + 20);
      expect.soft(loaded, `documents of ${name}`).toBeLessThanOrEqual(2 * theirDocuments + 20);
      // A write by `_id` and a scan of all documents do not count as the engine's scans do.
      if (given.update || given.sort?.$natural || given.filter?.$expr?.$and) continue;
      const { totalKeysExamined, totalDocsExamined } = executionStats;
      expect.soft([totalKeysExamined, totalDocsExamined], `explain of ${name}`).toEqual([keys, loaded]);
    }
    await regions.close();
    expect(regions.failures).toEqual([]);
  });
});

test('an $or that no index narrows adds no plan to estimate', async () => {
  const { regions, endpoint } = await openApiDeployment('mongo', { regions: ['A'] });
  const client = await regions.until(connectMongo(endpoint('A')));
  const run = (command) => regions.until(client.run(command));
  await run({
    createIndexes: 'c',
    indexes: ['state', 'a', 'b'].map((name) => ({ name, key: { [name]: 1 } })),
  });
  await run({ insert: 'c', documents: [1, 2, 3].map((n) => ({ state: 1, a: n, b: n, other: n })) });
  const scan = vi.spyOn(endpoint('A').engine.items, 'scan');
  const estimatesFor = async ($or) => {
    scan.mockClear();
    expect((await run({ find: 'c', filter: { state: 1, $or } })).cursor.firstBatch).toHaveLength(2);
    return scan.mock.calls.filter(([{ sorted }]) => sorted?.groups !== undefined).length;
  };
  expect(await estimatesFor([{ a: 1 }, { other: 2 }])).toBe(0);
  expect(await estimatesFor([{ a: 1 }, { b: 2 }])).toBeGreaterThan(0);
  await regions.close();
});
