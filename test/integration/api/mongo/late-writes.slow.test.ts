import { describe, expect, test } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';
import { idsOf, withIds } from '../../../kit/mongo-regions.ts';

const admin = { $db: 'admin' };
/** Each replaces the collection `c` by a copy of it. */
const COMMANDS = {
  shardCollection: { shardCollection: 'mongo.c', key: { _id: 'hashed' }, ...admin },
  convertToCapped: { convertToCapped: 'c', size: 10_000 },
  'a rename to another database': { renameCollection: 'mongo.c', to: 'other.c', ...admin },
  '$out that joins a view of it': {
    aggregate: 'none',
    pipeline: [{ $unionWith: 'view' }, { $out: 'c' }],
    cursor: {},
  },
  $out: { aggregate: 'c', pipeline: [{ $set: { version: 2 } }, { $out: 'c' }], cursor: {} },
};

async function open(options = {}) {
  const { regions, endpoint } = await openApiDeployment('mongo', options);
  const run = (name, command) =>
    regions.until(connectMongo(endpoint(name)).then((client) => client.run(command)));
  const ids = async (find = 'c') => idsOf((await run('B', { find, sort: { _id: 1 } })).cursor.firstBatch);
  for (const insert of ['c', 'new']) await run('A', { insert, documents: withIds(1) });
  await run('A', { create: 'view', viewOn: 'c', pipeline: [] });
  await regions.run(1_000);
  const writeBehindCut = () => {
    regions.isolate('A');
    return run('A', { insert: 'c', documents: withIds(2) });
  };
  const bringBack = async () => {
    regions.heal();
    await regions.until(regions.changes.bringOnline('A'));
    await regions.run(5_000);
  };
  return { regions, run, ids, writeBehindCut, bringBack };
}

describe.each(Object.entries(COMMANDS))('%s', (_name, command) => {
  test.each([true, false])(
    'names an offline region that may have writes, multi-write: %s',
    async (multipleWriteRegions) => {
      const { regions, run, ids, writeBehindCut, bringBack } = await open({ multipleWriteRegions });
      await writeBehindCut();
      if (multipleWriteRegions)
        await expect(run('B', command)).rejects.toThrow('The region A may have writes');
      await regions.until(regions.changes.takeOffline('A'));
      await expect(run('B', command)).rejects.toThrow('The region A is offline');
      await bringBack();
      expect(await ids()).toEqual([1, 2]);
      expect(await run('B', command)).toMatchObject({ ok: 1 });
      await regions.close();
    },
  );

  test('goes ahead without an offline read region', async () => {
    const { regions, run } = await open({ multipleWriteRegions: false });
    regions.isolate('C');
    await regions.until(regions.changes.takeOffline('C'));
    expect(await run('A', command)).toMatchObject({ ok: 1 });
    await regions.close();
  });
});

test.each(['shardCollection', 'convertToCapped', '$out'])(
  '%s waits for writes behind a short cut',
  async (name) => {
    const { regions, run, ids, writeBehindCut } = await open();
    await writeBehindCut();
    void regions.runtime.sleep(3_000, 'cut').then(() => regions.heal());
    await run('B', COMMANDS[name]);
    expect(await ids()).toEqual([1, 2]);
    await regions.close();
  },
);

test.each([
  { renameCollection: 'mongo.new', to: 'mongo.c', dropTarget: true, ...admin },
  { aggregate: 'new', pipeline: [{ $out: 'c' }], cursor: {} },
])('a command that drops its target unread goes ahead without a region: %j', async (command) => {
  const { regions, run, ids, writeBehindCut, bringBack } = await open();
  await writeBehindCut();
  await regions.until(regions.changes.takeOffline('A'));
  await run('B', { insert: 'new', documents: withIds(3) });
  await run('B', command);
  await bringBack();
  expect(await ids()).toEqual([1, 3]);
  await regions.close();
});

test('late writes follow a rename within the database, and enter a new index', async () => {
  const { regions, run, writeBehindCut, bringBack } = await open();
  await writeBehindCut();
  await regions.until(regions.changes.takeOffline('A'));
  await run('B', { renameCollection: 'mongo.c', to: 'mongo.renamed', ...admin });
  await run('B', { createIndexes: 'renamed', indexes: [{ key: { a: 1, _id: 1 }, name: 'a', unique: true }] });
  await bringBack();
  expect((await run('B', { find: 'renamed', hint: 'a' })).cursor.firstBatch).toEqual(withIds(1, 2));
  await regions.close();
});

test('a copy does not leave out a document that a unique value hides', async () => {
  const { regions, run, ids } = await open({ merge: true });
  const name = (_id, to) => ({
    update: 'c',
    updates: [{ q: { _id }, u: { $set: { name: to } }, upsert: true }],
  });
  await run('A', { createIndexes: 'c', indexes: [{ key: { name: 1 }, name: 'name', unique: true }] });
  for (const id of [1, 2]) await run('A', name(id, id));
  await regions.run(3_000);
  regions.isolate('A');
  // Each side also gives the previous name away, so the loser cannot get it back.
  for (const [region, id] of [
    ['A', 1],
    ['B', 2],
  ])
    for (const command of [name(id, 'zed'), name(10 + id, id)]) await run(region, command);
  regions.heal();
  await regions.run(8_000);
  expect(await ids()).toHaveLength(3);
  for (const command of ['convertToCapped', '$out'])
    await expect(run('B', COMMANDS[command])).rejects.toThrow('hides a document');
  await regions.close();
});

test.each(['convertToCapped', '$out'].flatMap((name) => [0, 3_000].map((ms) => [name, ms])))(
  '%s waits until upserts by a unique key are joined, with a heal after %i ms',
  async (name, ms) => {
    const { regions, run } = await open();
    await run('A', { createIndexes: 'c', indexes: [{ key: { k: 1 }, name: 'k', unique: true }] });
    await regions.run(3_000);
    regions.isolate('A');
    for (const region of 'AB')
      await run(region, { update: 'c', updates: [{ q: { k: 1 }, u: { $inc: { n: 1 } }, upsert: true }] });
    void regions.runtime.sleep(ms, 'cut').then(() => regions.heal());
    await run('B', COMMANDS[name]);
    expect((await run('B', { find: 'c', filter: { k: 1 } })).cursor.firstBatch).toMatchObject([{ n: 2 }]);
    await regions.close();
  },
);
