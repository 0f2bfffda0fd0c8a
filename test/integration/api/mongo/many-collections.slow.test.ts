import { expect, test, vi } from 'vitest';
import { openMongoRegions } from '../../../kit/mongo-regions.ts';

const { run, rows, regions } = await openMongoRegions({ regions: ['A'] });
const range = (from: number, to: number) => Array.from({ length: to - from }, (_, at) => from + at);

/** How often the work makes the region list all of the account's containers. */
async function passesOf(work: () => Promise<void>): Promise<number> {
  const { values } = Object;
  let passes = 0;
  vi.spyOn(Object, 'values').mockImplementation((table) => {
    const all = values(table);
    if (all[0]?.partitions !== undefined && all[0].databaseRid !== undefined) passes++;
    return all;
  });
  await work();
  vi.restoreAllMocks();
  return passes;
}

// The account keeps a dropped collection for a minute, so its table of containers grows during such a suite.
test('making and dropping the last of 1,000 collections takes no pass over the others', async () => {
  for (const n of range(0, 900)) await run({ create: `c${n}` });
  await run({ dropDatabase: 1 });
  const passes = await passesOf(async () => {
    for (const n of range(900, 1000)) {
      await run({ insert: `c${n}`, documents: [{ n }] });
      await run({ drop: `c${n}` });
    }
  });
  expect(Object.keys(regions.region('A').engine.account.containers).length).toBeGreaterThanOrEqual(1000);
  // Periodic jobs make the passes that remain.
  expect(passes).toBeLessThan(50);
});

test('collections stay listed in the order of creation through changes, renames and drops', async () => {
  for (const create of ['a', 'b', 'c', 'd']) await run({ create });
  await run({ createIndexes: 'a', indexes: [{ key: { n: 1 }, name: 'n' }] });
  await run({ renameCollection: 'mongo.b', to: 'mongo.e', $db: 'admin' });
  await run({ drop: 'c' });
  await run({ create: 'c' });
  expect((await rows({ listCollections: 1 })).map(({ name }) => name)).toEqual(['a', 'e', 'd', 'c']);
});
