import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { initialAccountState } from '../../account/index.ts';
import { ReturnCheck } from './return-check.ts';

function setUp(multipleWriteRegions) {
  const account = initialAccountState({
    id: 'a',
    tokenSecret: '',
    regions: ['A', 'B', 'C'],
    multipleWriteRegions,
    consistency: { level: 'Session', stalenessOperations: 100_000, stalenessSeconds: 300 },
  });
  /** How many writes of B each region has. C does not answer. */
  const counts = { A: 0, B: 10 };
  const partitionOf = (count) => ({ container: 'd/c', pkRangeId: '0', vector: [[2, count]] });
  const progress = async (region) =>
    region in counts ? { partitions: [partitionOf(counts[region])] } : undefined;
  const check = new ReturnCheck({ region: 'A', progress });
  const probe = async () => setImmediate(check.passes(account));
  return { counts, check, probe };
}

test('a region passes once it has what the others had at the previous probe, and again after an outage', async () => {
  const { counts, check, probe } = setUp(true);
  expect([await probe(), await probe()]).toEqual([false, false]);
  Object.assign(counts, { A: 10, B: 20 });
  expect([await probe(), await probe()]).toEqual([false, true]);
  check.noteOutage();
  expect([await probe(), await probe()]).toEqual([false, false]);
});

test('the only write region passes at once', async () => {
  expect(await setUp(false).probe()).toBe(true);
});
