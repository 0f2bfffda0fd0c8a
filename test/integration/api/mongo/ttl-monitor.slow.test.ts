import { expect, test, vi } from 'vitest';
import { Query } from '../../../../src/api/mongo/query/query.ts';
import { sleep } from '../../../../src/runtime/index.ts';
import { openMongoRegions } from '../../../kit/mongo-regions.ts';

const { regions, run, find } = await openMongoRegions({ regions: ['A'] });

/** Counts the monitor's searches in a minute, if each takes `searchMs`. */
async function searchesInAMinute(searchMs) {
  const { found } = Query.prototype;
  const search = vi.spyOn(Query.prototype, 'found').mockImplementation(async function* () {
    await sleep(this.operation.services.runtime, searchMs);
    yield* found.call(this);
  });
  await regions.run(60_000);
  const { length } = search.mock.calls;
  search.mockRestore();
  return length;
}

test('a collection rests after a costly search that found nothing, for at most 30 seconds', async () => {
  await run({ createIndexes: 'c', indexes: [{ key: { at: 1 }, name: 'at', expireAfterSeconds: 0 }] });
  expect(await searchesInAMinute(1)).toBeGreaterThanOrEqual(29);
  expect(await searchesInAMinute(190)).toBe(6);
  expect(await searchesInAMinute(1000)).toBe(2);
  await run({ insert: 'c', documents: [{ at: { $date: '2000-01-01T00:00:00Z' } }] });
  await regions.run(32_000);
  expect(await find('c')).toEqual([]);
});
