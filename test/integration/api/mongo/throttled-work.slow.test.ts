import { expect, test, vi } from 'vitest';
import { openMongoRegions, withIds } from '../../../kit/mongo-regions.ts';

const { regions, endpoint, run, find } = await openMongoRegions({ settings: { rateLimit: true } });
const insert = { insert: 'c', documents: withIds(...Array(200).keys()) };

/** Runs the command, checks that some of its writes were throttled, and lets the budget refill. */
async function runThrottled(command) {
  const modify = vi.spyOn(endpoint('A').engine.items, 'modify');
  await run(command);
  expect(modify.mock.settledResults.some(({ value }) => value.kind?.status === 429)).toBe(true);
  await regions.run(1000);
}

test('validate and a rename across databases wait for throughput', async () => {
  await run(insert);
  await expect(find('c')).rejects.toMatchObject({ code: 16500 });
  expect(await run({ validate: 'c' })).toMatchObject({ valid: true, nrecords: 200 });
  await runThrottled({ renameCollection: 'mongo.c', to: 'other.c', $db: 'admin' });
  expect(await find('c', { $db: 'other' })).toEqual(insert.documents);
});

test('the trimming of a capped collection waits for throughput', async () => {
  await run({ create: 'c', capped: true, size: 1 << 20, max: 2 });
  await runThrottled(insert);
  expect(await find('c')).toEqual(withIds(198, 199));
});

test.each(['$out', '$merge'])('%s waits for throughput', async (stage) => {
  const many = [{ _id: { $range: [0, 400] }, pad: 'x'.repeat(4000) }];
  const pipeline = [{ $documents: many }, { $unwind: '$_id' }, { [stage]: 'written' }];
  await run({ aggregate: 1, pipeline, cursor: {} });
  await regions.run(60_000);
  expect((await run({ count: 'written' })).n).toBe(400);
});
