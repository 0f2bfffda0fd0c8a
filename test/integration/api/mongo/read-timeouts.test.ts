import { expect, test, vi } from 'vitest';
import { DatabaseError } from '../../../../src/errors/index.ts';
import { openMongoRegions, withIds } from '../../../kit/mongo-regions.ts';

const { endpoint, run, regions } = await openMongoRegions({ regions: ['A'] });
const HOST_UNREACHABLE = 6;

/** As when a shard changes its leader for longer than an operation may take. */
function timeOutReads() {
  const { items } = endpoint('A').engine;
  for (const name of ['scan', 'readMany', 'changes'] as const)
    vi.spyOn(items, name).mockRejectedValue(new DatabaseError('RequestTimeout', 'too late'));
}

test.each([
  { find: 'c' },
  { count: 'c', query: { n: null } },
  { distinct: 'c', key: 'n' },
  { aggregate: 'c', pipeline: [], cursor: {} },
])('a read that a shard does not answer gets a code that drivers retry: %j', async (command) => {
  await run({ insert: 'c', documents: withIds(1) });
  timeOutReads();
  await expect(run(command)).rejects.toMatchObject({ code: HOST_UNREACHABLE });
});

test('a change stream that a shard does not answer lags, and can resume after a minute', async () => {
  await run({ create: 'c' });
  const { cursor } = await run({ aggregate: 'c', pipeline: [{ $changeStream: {} }], cursor: {} });
  timeOutReads();
  await run({ insert: 'c', documents: withIds(1) });
  expect((await run({ getMore: cursor.id, collection: 'c' })).cursor.nextBatch).toEqual([]);
  await regions.run(60_000);
  await expect(run({ getMore: cursor.id, collection: 'c' })).rejects.toMatchObject({
    code: HOST_UNREACHABLE,
    errorLabels: ['ResumableChangeStreamError'],
  });
});

test.each([
  { update: 'c', updates: [{ q: {}, u: { $inc: { n: 1 } }, multi: true }] },
  { aggregate: 'c', pipeline: [{ $merge: 'd' }], cursor: {} },
])('a write without a retry record is not offered a retry: %j', async (command) => {
  await run({ insert: 'c', documents: withIds(1) });
  timeOutReads();
  await expect(run(command)).rejects.toMatchObject({ code: 50 });
});
