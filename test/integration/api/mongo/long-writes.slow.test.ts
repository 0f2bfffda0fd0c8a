import { expect, test, vi } from 'vitest';
import { sleep } from '../../../../src/runtime/index.ts';
import { openMongoRegions, withIds } from '../../../kit/mongo-regions.ts';

const { regions, endpoint, run } = await openMongoRegions({ regions: ['A'] });
const ids = (count: number) => [...Array(count).keys()];
const count = async (query = {}) => (await run({ count: 'c', query })).n;

/** Makes each commit take this long. */
function slowCommits(ms: number) {
  const { items } = endpoint('A').engine;
  for (const name of ['modify', 'transact', 'transactMany'] as const) {
    const commit = items[name].bind(items);
    vi.spyOn(items, name).mockImplementation(async (...args) => {
      await sleep(regions.region('A').runtime, ms);
      return commit(...args);
    });
  }
}

test('an ordered insert into a sharded collection outlasts the default timeout', async () => {
  await run({ customAction: 'CreateCollection', collection: 'c', shardKey: '_id' });
  const { runtime } = regions.region('A');
  const startMs = runtime.monotonicMs();
  slowCommits(25_000);
  expect((await run({ insert: 'c', documents: withIds(...ids(1_600)) })).n).toBe(1_600);
  expect(runtime.monotonicMs() - startMs).toBeGreaterThan(60_000);
  expect(await count()).toBe(1_600);
});

/** Without an equality in its filter, a statement joins no block, and commits alone. */
const alone = (id: number) => ({ _id: { $gte: id, $lte: id } });
const deletes = (count: number) => ids(count).map((id) => ({ q: alone(id), limit: 1 }));

test.each([
  { update: 'c', updates: ids(4).map((id) => ({ q: alone(id), u: { $set: { done: 1 } } })) },
  { delete: 'c', deletes: deletes(4) },
])('a batch of statements outlasts the default timeout: %#', async (command) => {
  await run({ insert: 'c', documents: withIds(...ids(4)) });
  slowCommits(25_000);
  expect((await run(command)).n).toBe(4);
  expect(await count({ done: null })).toBe(0);
});

test('an update of many documents outlasts the default timeout', async () => {
  await run({ insert: 'c', documents: withIds(...ids(1100)) });
  slowCommits(25_000);
  const updates = [{ q: {}, u: { $set: { done: 1 } }, multi: true }];
  expect((await run({ update: 'c', updates })).nModified).toBe(1100);
});

test('maxTimeMS ends a write that advances', async () => {
  await run({ insert: 'c', documents: withIds(...ids(9)) });
  slowCommits(1000);
  await expect(run({ delete: 'c', deletes: deletes(9), maxTimeMS: 2500 })).rejects.toMatchObject({
    code: 50,
  });
  expect(await count()).toBe(9 - 3);
});

test('a retryable write ends before its first retry records expire', async () => {
  await run({ insert: 'c', documents: withIds(...ids(36)) });
  slowCommits(50_000);
  const session = { lsid: { id: 1 }, txnNumber: 1 };
  await expect(run({ delete: 'c', deletes: deletes(36), ...session })).rejects.toMatchObject({ code: 50 });
  expect(await count()).toBe(36 - 25);
});
