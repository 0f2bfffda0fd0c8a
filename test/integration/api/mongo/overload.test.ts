import { expect, test, vi } from 'vitest';
import { PartitionHost } from '../../../../src/partition/index.ts';
import { idsOf, openMongoRegions, withIds } from '../../../kit/mongo-regions.ts';

const { regions, run, find, connect } = await openMongoRegions();

/** Keeps the store behind for 20 s, four times an operation's timeout. */
function stall() {
  const { runtime } = regions.region('A');
  const caughtUp = new Promise<void>((resolve) => runtime.after(20_000, resolve));
  const spy = vi.spyOn(PartitionHost.prototype, 'backpressure').mockReturnValue(caughtUp);
  void caughtUp.then(() => spy.mockRestore());
}

test.each([
  { insert: 'c', documents: withIds(1, 2) },
  { insert: 'c', documents: withIds(1, 2), ordered: false },
  { update: 'c', updates: [1, 2].map((_id) => ({ q: { _id }, u: { $inc: { n: 1 } }, upsert: true })) },
])('a write waits out backpressure, as in MongoDB: %j', async (command) => {
  await run({ create: 'c' });
  stall();
  await run(command);
  expect(idsOf(await find('c')).sort()).toEqual([1, 2]);
});

test('a repeated commit learns of its success in spite of backpressure', async () => {
  const session = { lsid: { id: 1 }, txnNumber: 1, autocommit: false };
  await run({ create: 'c' });
  await run({ insert: 'c', documents: withIds(1), startTransaction: true, ...session });
  await run({ commitTransaction: 1, ...session });
  stall();
  // Another region has the commit's retry record, but not its session.
  await regions.run(1_000);
  const { runtime } = regions.region('A');
  const startMs = runtime.monotonicMs();
  await (await connect('B')).run({ commitTransaction: 1, writeConcern: { w: 1 }, ...session });
  expect(runtime.monotonicMs() - startMs).toBeLessThan(1_000);
  await regions.run(20_000);
});

test('maxTimeMS ends the wait, and the write has no effect', async () => {
  await run({ create: 'c' });
  stall();
  await expect(run({ insert: 'c', documents: withIds(1), maxTimeMS: 6_000 })).rejects.toMatchObject({
    code: 50,
  });
  await regions.run(20_000);
  expect(await find('c')).toEqual([]);
});

test('a bulk of updates repeats a search that has timed out', async () => {
  await run({ insert: 'c', documents: [1, 2].map((k) => ({ _id: k, k })) });
  const { runtime } = regions.region('A');
  const startMs = runtime.monotonicMs();
  const { openSource } = PartitionHost.prototype;
  const spy = vi.spyOn(PartitionHost.prototype, 'openSource').mockImplementationOnce(async function (...all) {
    await new Promise<void>((resolve) => runtime.after(7_000, resolve));
    return openSource.apply(this, all);
  });
  const updates = [1, 2].map((k) => ({ q: { k }, u: { $inc: { n: 1 } } }));
  expect(await run({ update: 'c', updates })).toMatchObject({ nModified: 2 });
  spy.mockRestore();
  expect(runtime.monotonicMs() - startMs).toBeGreaterThanOrEqual(5_000);
});
