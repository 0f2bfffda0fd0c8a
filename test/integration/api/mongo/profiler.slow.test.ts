/** The expected entries and errors are those of MongoDB 7.0. */
import { expect, test } from 'vitest';
import { KEYS } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';
import { openMongoRegions, withIds } from '../../../kit/mongo-regions.ts';

const { run, rows, find, aggregate, connect, regions, endpoint } = await openMongoRegions();
const PROFILE = 'system.profile';
const codeOf = (reply: Promise<unknown>) => reply.catch(({ code }) => code);

test('level 2 records each command, and each statement of an update or delete', async () => {
  expect(await run({ profile: 2 })).toMatchObject({ was: 0, sampleRate: 1 });
  await run({ insert: 'c', documents: withIds(1, 2, 3) });
  await run({ createIndexes: 'c', indexes: [{ key: { a: 1 }, name: 'a' }] });
  const { cursor } = await run({ find: 'c', batchSize: 1, comment: 'first' });
  await run({ getMore: { $numberLong: `${cursor.id.$numberLong ?? cursor.id}` }, collection: 'c' });
  const u = { $set: { a: 1 } };
  await run({ update: 'c', updates: [{ q: { _id: 1 }, u }] });
  await run({ update: 'c', updates: [2, 9].map((_id) => ({ q: { _id }, u, upsert: true })) });
  await run({ delete: 'c', deletes: [{ q: { a: 1 }, limit: 0 }] });
  await codeOf(run({ find: 'c', filter: { $bad: 1 } }));
  await codeOf(run({ createUser: 'ann', pwd: 'secret' }));
  await run({ find: 'c', $db: 'other' });
  expect(await run({ profile: 0 })).toMatchObject({ was: 2 });
  await run({ count: 'c' });
  const entries = await find(PROFILE);
  expect(entries).toMatchObject([
    { op: 'insert', ns: 'mongo.c', command: { insert: 'c' }, ninserted: 3 },
    { op: 'command', command: { createIndexes: 'c' } },
    { op: 'query', command: { comment: 'first' }, nreturned: 1, planSummary: 'COLLSCAN' },
    { op: 'getmore', originatingCommand: { find: 'c' }, nreturned: 2 },
    {
      op: 'update',
      command: { q: { _id: 1 }, u, multi: false, upsert: false },
      nMatched: 1,
      nModified: 1,
      planSummary: 'IDHACK',
    },
    { op: 'update', command: { q: { _id: 2 }, upsert: true } },
    { op: 'update', command: { q: { _id: 9 }, upsert: true } },
    { op: 'remove', command: { q: { a: 1 }, limit: 0 }, ndeleted: 3, planSummary: 'IXSCAN { a: 1 }' },
    { op: 'query', ok: 0, errName: 'BadValue', errCode: 2 },
    { op: 'command', errCode: 40414 },
  ]);
  expect(JSON.stringify(entries)).not.toContain('secret');
  expect(await find(PROFILE, { sort: { $natural: -1 }, skip: 2, limit: 1, projection: { op: 1 } })).toEqual([
    { op: 'remove' },
  ]);
  expect(await run({ count: PROFILE, query: { op: 'update' } })).toMatchObject({ n: 3 });
  expect((await run({ distinct: PROFILE, key: 'errCode' })).values).toEqual([2, 40414]);
  expect(await (await connect('B')).find(PROFILE)).toEqual([]);
});

test('a read of system.profile is recorded after its reply, as query counters expect', async () => {
  const count = () =>
    aggregate(PROFILE, [{ $match: { 'command.killCursors': { $exists: false } } }, { $count: 'n' }]);
  await run({ drop: PROFILE });
  await run({ profile: 2 });
  expect([await count(), await count(), await count()]).toEqual([[], [{ n: 1 }], [{ n: 2 }]]);
  expect(await codeOf(run({ drop: PROFILE }))).toBe(20);
  expect(await codeOf(run({ insert: PROFILE, documents: [{}] }))).toBe(73);
  await run({ profile: 0 });
  expect(await run({ drop: PROFILE })).toMatchObject({ nIndexesWas: 0, ns: 'mongo.system.profile' });
  expect(await count()).toEqual([]);
  await run({ profile: 2 });
  await run({ dropDatabase: 1 });
  expect([(await run({ profile: -1 })).was, await count()]).toEqual([0, []]);
});

test.each([
  [{ slowms: 60_000 }, []],
  [{ slowms: 0 }, ['query', 'command']],
  [{ slowms: 0, sampleRate: 0 }, []],
  [{ slowms: 60_000, filter: { op: 'query' } }, ['query']],
  [{ filter: { $expr: { $divide: [1, { $strLenCP: '$missing' }] } } }, []],
])('level 1 with %j records %j', async (settings, expected) => {
  await run({ profile: 1, ...settings });
  await rows({ find: 'c' });
  await run({ count: 'c' });
  expect(await run({ profile: 0, filter: 'unset' })).toMatchObject({ was: 1, ...settings });
  expect((await find(PROFILE)).map(({ op }) => op)).toEqual(expected);
  expect(await run({ profile: -1 })).not.toHaveProperty('filter');
});

test('system.profile keeps the newest entries that fit its size', async () => {
  await run({ create: PROFILE, capped: true, size: 2_000 });
  await run({ profile: 2 });
  for (let comment = 0; comment < 30; comment++) await run({ find: 'c', comment });
  const kept = (await find(PROFILE)).map(({ command }) => command.comment);
  expect(kept.length).toBeLessThan(15);
  expect(kept.slice(-3)).toEqual([27, 28, 29]);
  expect(await codeOf(run({ create: PROFILE, capped: true, size: 5_000 }))).toBe(48);
});

test('bad settings and a read-only key change nothing', async () => {
  const reader = await regions.until(connectMongo(endpoint('A'), KEYS.primaryReadOnly));
  expect(await codeOf(regions.until(reader.run({ profile: 2 })))).toBe(13);
  expect(await codeOf(run({ profile: 'all' }))).toBe(14);
  expect(await codeOf(run({ profile: 2, sampleRate: 2 }))).toBe(2);
  expect(await codeOf(run({ profile: 2, filter: { $bad: 1 } }))).toBe(2);
  expect(await regions.until(reader.run({ profile: 0 }))).toMatchObject({ was: 0 });
});
