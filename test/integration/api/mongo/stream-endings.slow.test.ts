/** As in MongoDB 7.0, a stream gets every acknowledged write before the drop or rename of its collection. */
import { afterEach, expect, test, vi } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';

vi.setConfig({ testTimeout: 120_000 });
const LOST = { code: 286 };
let deployment: Awaited<ReturnType<typeof openApiDeployment>>;

afterEach(async () => {
  await deployment.regions.close();
  expect(deployment.regions.failures).toEqual([]);
});

const brief = ({ operationType, ns, documentKey }) =>
  [operationType, ns?.coll, documentKey?._id].join(' ').trim();
const renaming = (from, to) => ({
  renameCollection: `mongo.${from}`,
  to: `mongo.${to}`,
  dropTarget: true,
  $db: 'admin',
});

async function connect(region: string) {
  const { regions, endpoint } = deployment;
  const client = await regions.until(connectMongo(endpoint(region)));
  const run = (command) => regions.until(client.run(command));
  const insert = (name, _id) => run({ insert: name, documents: [{ _id }] });
  /** `read` polls until nothing more comes. */
  const watch = async (name: string | 1, $changeStream = {}) => {
    const $readPreference = { mode: 'nearest' };
    const opening = { aggregate: name, pipeline: [{ $changeStream }], cursor: {}, $readPreference };
    const { cursor } = await run(opening);
    const getMore = { $numberLong: `${cursor.id.$numberLong ?? cursor.id}` };
    const collection = name === 1 ? '$cmd.aggregate' : name;
    const read = async () => {
      const events = cursor.firstBatch.splice(0);
      for (let { id } = cursor; id !== 0;) {
        const more = (await run({ getMore, collection, maxTimeMS: 1_000 })).cursor;
        events.push(...more.nextBatch);
        id = more.nextBatch.length === 0 ? 0 : more.id;
      }
      return events.map(brief);
    };
    const close = () => run({ killCursors: collection, cursors: [getMore] });
    return { read, close, token: cursor.postBatchResumeToken };
  };
  return { run, insert, watch };
}

async function open(options = {}) {
  deployment = await openApiDeployment('mongo', options);
  const [a, b] = [await connect('A'), await connect('B')];
  for (const name of 'ab') await a.run({ create: name });
  await deployment.regions.run(2_000);
  return { a, b, regions: deployment.regions };
}

const partitionCounts = () =>
  deployment.regions.names.map((name) => [...deployment.regions.region(name).partitions.numbers()].length);

test.each([
  ['drop', { drop: 'a' }, 'drop a', true],
  ['drop', { drop: 'a' }, 'drop a', false],
  ['dropDatabase', { dropDatabase: 1 }, 'drop a', true],
  ['rename', renaming('a', 'c'), 'rename a', true],
  ['rename', renaming('a', 'c'), 'rename a', false],
  ['rename over it', renaming('b', 'a'), 'rename b', true],
])('a write that replicates after the %s precedes it', async (_, command, ending, multipleWriteRegions) => {
  const { a, b, regions } = await open({ multipleWriteRegions });
  const [ofName, ofDatabase] = [await b.watch('a'), await b.watch(1)];
  regions.isolate('A');
  await a.insert('a', 1);
  await a.run(command);
  await regions.run(3_000);
  expect([await ofName.read(), await ofDatabase.read()]).toEqual([[], []]);
  regions.heal();
  await regions.run(10_000);
  expect(await ofName.read()).toEqual(['insert a 1', ending, 'invalidate']);
  expect((await ofDatabase.read()).slice(0, 2)).toEqual(['insert a 1', ending]);
  const resumed = await (await connect('C')).watch('a', { resumeAfter: ofName.token });
  expect(await resumed.read()).toEqual(['insert a 1', ending, 'invalidate']);
});

test('the dropping region gets the late writes of another before those to the next collection', async () => {
  const { a, b, regions } = await open();
  const stream = await a.watch(1);
  regions.isolate('B');
  await b.insert('a', 1);
  await a.run({ drop: 'a' });
  await regions.run(100);
  await a.insert('a', 2);
  expect(await stream.read()).toEqual([]);
  regions.heal();
  await regions.run(10_000);
  expect(await stream.read()).toEqual(['insert a 1', 'drop a', 'insert a 2']);
});

test('a write under the new name is not reported under the old one, though it arrives first', async () => {
  const { a, b, regions } = await open();
  const [ofName, ofDatabase] = [await a.watch('a'), await a.watch(1)];
  regions.isolate('B');
  await b.insert('a', 1);
  await a.run(renaming('a', 'c'));
  await a.insert('c', 2);
  regions.heal();
  await regions.run(10_000);
  expect(await ofName.read()).toEqual(['insert a 1', 'rename a', 'invalidate']);
  expect(await ofDatabase.read()).toEqual(['insert a 1', 'rename a', 'insert c 2']);
});

test.each([
  [{ drop: 'new' }, 'drop new'],
  [renaming('new', 'c'), 'rename new'],
])('a stream notices a collection that came and went between two reads: %j', async (command, ending) => {
  const { a, b, regions } = await open();
  const [ofName, ofDatabase] = [await b.watch('new'), await b.watch(1)];
  await a.insert('new', 1);
  await a.run(command);
  await regions.run(2_000);
  expect(await ofName.read()).toEqual(['insert new 1', ending, 'invalidate']);
  expect(await ofDatabase.read()).toEqual(['insert new 1', ending]);
});

test('a region that was down during the drop hands over its writes when it is back', async () => {
  const { a, b, regions } = await open();
  const stream = await a.watch('a');
  regions.isolate('B');
  await b.insert('a', 1);
  deployment.crash('B');
  await a.run({ drop: 'a' });
  await regions.run(120_000);
  expect(await stream.read()).toEqual([]);
  regions.heal();
  await regions.start('B');
  await regions.run(15_000);
  expect(await stream.read()).toEqual(['insert a 1', 'drop a', 'invalidate']);
});

test.each([{ drop: 'a' }, renaming('a', 'c')])(
  'a region that stays cut off causes an error: %j',
  async (command) => {
    const { a, b, regions } = await open({ regions: ['A', 'B'] });
    const stream = await a.watch('a');
    regions.isolate('B');
    await b.insert('a', 1);
    await a.run(command);
    await regions.run(240_000);
    expect(await stream.read()).toEqual([]);
    await regions.run(70_000);
    await expect(stream.read()).rejects.toMatchObject(LOST);
    expect(partitionCounts()).toEqual('drop' in command ? [2, 2] : [3, 3]);
  },
);

test('a dropped collection is hidden, and deleted after a minute unless an open stream needs it', async () => {
  const { a, b, regions } = await open();
  const [slow, closed, ofDatabase, elsewhere] = [
    await b.watch('a'),
    await b.watch('b'),
    await b.watch(1),
    await b.watch('z'),
  ];
  for (const stream of [closed, ofDatabase, elsewhere]) await stream.close();
  for (const name of 'ab') await a.insert(name, 1);
  await a.run({ dropDatabase: 1 });
  const { resources } = regions.region('A').engine;
  expect(resources.listDatabases().map(({ id }) => id)).toEqual(['d']);
  expect(resources.listOffers()).toHaveLength(1);
  expect((await a.run({ listDatabases: 1 })).databases).toEqual([]);
  const { definition, databaseRid } = Object.values(regions.directory.state.containers).at(-1);
  const path = { database: databaseRid, container: definition.id };
  expect(await regions.refusal(() => regions.items('A').list({ path }))).toBe('OwnerNotFound');
  const changes = { path, mode: 'all', start: { kind: 'now' } } as const;
  expect(await regions.refusal(() => regions.items('A').changes(changes))).toBe('OwnerNotFound');
  await regions.run(70_000);
  expect(partitionCounts()).toEqual([2, 2, 2]);
  for (const [name, { token }] of [
    ['b', closed],
    [1, ofDatabase],
  ] as const)
    await expect(b.watch(name, { resumeAfter: token }).then(({ read }) => read())).rejects.toMatchObject(
      LOST,
    );
  expect(await (await b.watch('z', { resumeAfter: elsewhere.token })).read()).toEqual([]);
  expect(await slow.read()).toEqual(['insert a 1', 'drop a', 'invalidate']);
  await regions.run(70_000);
  expect(partitionCounts()).toEqual([1, 1, 1]);
  expect(Object.keys(regions.directory.state.databases)).toHaveLength(1);
});

test('a stream that had every write resumes to the drop after the collection is deleted', async () => {
  const { a, b, regions } = await open();
  for (const name of 'ab') await a.insert(name, 1);
  await regions.run(2_000);
  const [ofA, ofB, ofDatabase] = [await b.watch('a'), await b.watch('b'), await b.watch(1)];
  for (const stream of [ofA, ofB, ofDatabase]) await stream.close();
  await a.run({ drop: 'a' });
  await regions.run(10);
  await a.insert('b', 2);
  await regions.run(70_000);
  expect(partitionCounts()).toEqual([2, 2, 2]);
  const resume = async (name, { token }) => {
    const { read, close } = await b.watch(name, { resumeAfter: token });
    return read().finally(close);
  };
  expect(await resume('a', ofA)).toEqual(['drop a', 'invalidate']);
  expect(await resume(1, ofDatabase)).toEqual(['drop a', 'insert b 2']);
  const current = await b.watch('b');
  await current.close();
  await a.run(renaming('b', 'c'));
  await a.run({ drop: 'c' });
  await regions.run(70_000);
  for (const stream of [ofB, current]) await expect(resume('b', stream)).rejects.toMatchObject(LOST);
});

test('a stream that has missed a whole collection, which is deleted by now, gets an error', async () => {
  const { a, b, regions } = await open();
  const streams = [
    ['new', await b.watch('new')],
    [1, await b.watch(1)],
  ] as const;
  for (const [, stream] of streams) await stream.close();
  await a.insert('new', 1);
  await a.run({ drop: 'new' });
  await regions.run(70_000);
  for (const [name, { token }] of streams)
    await expect(b.watch(name, { resumeAfter: token }).then(({ read }) => read())).rejects.toMatchObject(
      LOST,
    );
});
