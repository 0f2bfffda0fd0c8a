import { expect, test } from 'vitest';
import { idsOf, openMongoRegions } from '../../../kit/mongo-regions.ts';

const { regions, connect, crash, run, start, find } = await openMongoRegions({ link: { delayMs: 300 } });
const BUILD = { createIndexes: 'users', indexes: [{ key: { email: 1 }, name: 'email', unique: true }] };
const insert = (_id, email = 'x') => ({ insert: 'users', documents: [{ _id, email }] });
const outcomeOf = (command) =>
  command.then(
    () => 0,
    ({ code }) => code,
  );

async function seed(...ids) {
  for (const id of ids) await run(insert(id));
  await regions.run(2_000);
  return connect('B');
}

async function idsEverywhere() {
  await regions.run(3_000);
  const ids = idsOf(await find('users')).sort();
  for (const name of ['B', 'C']) expect(idsOf(await (await connect(name)).find('users')).sort()).toEqual(ids);
  return ids;
}

test('a build fails on a duplicate that is still on its way from another region', async () => {
  const other = await seed(1);
  await other.run(insert(2));
  expect(await regions.until(outcomeOf(start(BUILD)))).toBe(11000);
  expect(await idsEverywhere()).toEqual([1, 2]);
  expect(await other.run(insert(3))).toMatchObject({ n: 1 });
});

test('a build succeeds once another region has deleted the duplicate', async () => {
  const other = await seed(1, 2);
  await other.run({ delete: 'users', deletes: [{ q: { _id: 2 }, limit: 1 }] });
  expect(await regions.until(outcomeOf(start(BUILD)))).toBe(0);
  expect(await regions.until(outcomeOf(other.start(insert(3))))).toBe(11000);
});

test.each([0, 200, 500, 800, 1_100, 1_700, 2_300, 3_000])(
  'of a build and a duplicate in another region %i ms later one fails, and no document is ever hidden',
  async (delayMs) => {
    const other = await seed(1);
    const building = outcomeOf(start(BUILD));
    await regions.run(delayMs);
    const inserted = await regions.until(outcomeOf(other.start(insert(2))));
    const reader = await connect('C');
    const seen = [];
    for (let round = 0; round < 30; round++) {
      await regions.run(100);
      seen.push(idsOf(await reader.find('users')).length);
    }
    expect([await regions.until(building), inserted].sort()).toEqual([0, 11000]);
    expect(seen).toEqual(seen.toSorted());
    expect(await idsEverywhere()).toEqual(inserted === 0 ? [1, 2] : [1]);
  },
);

test('a build waits for a region that is cut off', async () => {
  const other = await seed(1);
  regions.isolate('B');
  await other.run(insert(2));
  const building = outcomeOf(start(BUILD));
  await regions.run(5_000);
  regions.heal();
  expect(await regions.until(building)).toBe(11000);
});

test('a build gives up on a silent region, and does without an offline one', async () => {
  await seed(1);
  crash('C');
  const reply = await regions.until(start(BUILD).catch((error) => error));
  expect(reply.errmsg).toContain("not created: the region 'C' does not answer");
  await regions.until(regions.changes.takeOffline('C'));
  expect(await regions.until(outcomeOf(start(BUILD)))).toBe(0);
  await regions.until(regions.changes.bringOnline('C'));
});
