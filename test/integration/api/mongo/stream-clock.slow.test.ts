/** Cluster times and resume tokens. The expected values are answers of MongoDB 7.0. */
import { afterEach, expect, test, vi } from 'vitest';
import { createFileBlobStore } from '../../../../src/log/index.ts';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';
import { SimulatedDisk } from '../../../simulation/environment/simulated-disk.ts';

vi.setConfig({ testTimeout: 120_000 });
let deployment: Awaited<ReturnType<typeof openApiDeployment>>;

afterEach(async () => {
  await deployment.regions.close();
  expect(deployment.regions.failures).toEqual([]);
});

const range = (count) => [...Array(count).keys()];
const brief = ({ operationType, ns, documentKey }) =>
  [operationType, ns?.coll, documentKey?._id].join(' ').trim();
const hexOf = ({ $timestamp: { t, i } }) =>
  [t, i].map((part) => part.toString(16).toUpperCase().padStart(8, '0')).join('');
const plusOne = ({ $timestamp: { t, i } }) => ({ $timestamp: { t, i: i + 1 } });
const EMPTY = { $timestamp: { t: 0, i: 0 } };
const SESSION = {
  lsid: { id: { $binary: { base64: Buffer.alloc(16, 7).toString('base64'), subType: '04' } } },
  txnNumber: { $numberLong: '1' },
  autocommit: false,
};

async function connect(region: string) {
  const { regions, endpoint } = deployment;
  const client = await regions.until(connectMongo(endpoint(region)));
  const run = (command) => regions.until(client.run(command));
  const insert = (name, ...ids) => run({ insert: name, documents: ids.map((_id) => ({ _id })) });
  /** Watches a collection, the database (1) or the account. `read` polls until nothing more comes. */
  const watch = async (name: string | 1 | undefined, options = {}) => {
    const $db = name === undefined ? 'admin' : 'mongo';
    const $changeStream = name === undefined ? { ...options, allChangesForCluster: true } : options;
    const { cursor } = await run({ aggregate: name ?? 1, pipeline: [{ $changeStream }], cursor: {}, $db });
    const getMore = { $numberLong: `${cursor.id.$numberLong ?? cursor.id}` };
    const collection = typeof name === 'string' ? name : '$cmd.aggregate';
    const stream = {
      token: cursor.postBatchResumeToken,
      close: () => run({ killCursors: collection, cursors: [getMore], $db }),
      async read() {
        const events = cursor.firstBatch.splice(0);
        for (let { id } = cursor; id !== 0;) {
          const more = (await run({ getMore, collection, maxTimeMS: 500, $db })).cursor;
          events.push(...more.nextBatch);
          stream.token = more.postBatchResumeToken;
          id = more.nextBatch.length === 0 ? 0 : more.id;
        }
        return events;
      },
    };
    return stream;
  };
  const replay = async (name, options) => {
    const { read, close } = await watch(name, options);
    return (await read().finally(close)).map(brief);
  };
  return { run, insert, watch, replay };
}

async function open(names = ['a', 'b'], options = {}) {
  deployment = await openApiDeployment('mongo', options);
  const a = await connect('A');
  for (const name of names) await a.run({ create: name });
  await deployment.regions.run(2_000);
  return { ...a, regions: deployment.regions };
}

test('an event has the operationTime of its write, in every region', async () => {
  const { run, insert, watch, regions } = await open();
  const streams = [await watch(1), await (await connect('B')).watch(1)];
  const replies = [
    await insert('a', 1),
    await run({ update: 'a', updates: [{ q: { _id: 1 }, u: { $set: { n: 1 } } }] }),
    await run({ findAndModify: 'b', query: { _id: 2 }, update: { n: 2 }, upsert: true }),
    await run({ delete: 'a', deletes: [{ q: { _id: 1 }, limit: 1 }] }),
  ];
  await run({ insert: 'b', documents: [{ _id: 3 }, { _id: 4 }], ...SESSION, startTransaction: true });
  await run({ insert: 'a', documents: [{ _id: 5 }], ...SESSION });
  const commit = await run({ commitTransaction: 1, ...SESSION, $db: 'admin' });
  await regions.run(2_000);
  const times = [...replies, commit, commit, commit].map(({ operationTime }) => operationTime);
  for (const { read } of streams) {
    const events = await read();
    expect(events.map(({ clusterTime }) => clusterTime)).toEqual(times);
    const tokens = events.map(({ _id }) => _id._data);
    expect(tokens.map((data) => data.slice(0, 18))).toEqual(times.map((time) => `82${hexOf(time)}`));
    expect(tokens.join('')).toMatch(/^[0-9A-F]+$/);
    expect([...new Set(tokens)].sort()).toEqual(tokens);
  }
});

test('each document of a command has its own time, at which a stream can start', async () => {
  const { run, insert, watch, replay } = await open();
  const { read } = await watch(1);
  const inserted = await insert('a', ...range(5));
  await insert('b', 5);
  const deleted = await run({ delete: 'a', deletes: [{ q: {}, limit: 0 }] });
  const events = await read();
  const times = events.map(({ clusterTime }) => clusterTime);
  expect([...new Set(times.map(hexOf))].sort()).toEqual(times.map(hexOf));
  expect([times[4], times[10]]).toEqual([inserted.operationTime, deleted.operationTime]);
  for (const at of [0, 2, 4, 5, 10]) {
    expect(await replay(1, { startAtOperationTime: times[at] })).toEqual(events.slice(at).map(brief));
    expect(await replay(1, { startAtOperationTime: plusOne(times[at]) })).toEqual(
      events.slice(at + 1).map(brief),
    );
  }
});

test('a write follows the time that its client has seen, unless no clock can be that far ahead', async () => {
  const { run, watch } = await open();
  const { read } = await watch('a');
  const { t } = (await run({ ping: 1 })).operationTime.$timestamp;
  const write = (_id, seconds) => {
    const $clusterTime = { clusterTime: { $timestamp: { t: t + seconds, i: 0 } } };
    return run({ insert: 'a', documents: [{ _id }], $clusterTime });
  };
  const { operationTime } = await write(1, 5);
  await write(2, 3_600);
  const [first, second] = await read();
  expect(first.clusterTime).toEqual(operationTime);
  expect([first, second].map(({ clusterTime }) => clusterTime.$timestamp.t)).toEqual([t + 5, t + 5]);
});

test('a token opens a wider or a narrower stream', async () => {
  const { run, insert, watch, replay } = await open();
  await insert('b', 0);
  const streams = [await watch('a'), await watch(1), await watch(undefined)];
  const opened = streams.map(({ token }) => token);
  await insert('b', 1);
  await insert('a', 2);
  await insert('b', 3);
  await run({ insert: 'c', documents: [{ _id: 4 }], $db: 'other' });
  await insert('a', 5);
  const all = ['insert b 1', 'insert a 2', 'insert b 3', 'insert c 4', 'insert a 5'];
  const expectFrom = async (resumeAfter, rest) => {
    expect(await replay(undefined, { resumeAfter })).toEqual(rest);
    expect(await replay(1, { resumeAfter })).toEqual(rest.filter((one) => !one.includes(' c ')));
    expect(await replay('a', { resumeAfter })).toEqual(rest.filter((one) => one.includes(' a ')));
  };
  for (const token of opened) await expectFrom(token, all);
  for (const stream of streams) {
    const event = (await stream.read()).find((one) => brief(one) === 'insert a 2');
    await expectFrom(event._id, all.slice(2));
    await expectFrom(stream.token, []);
  }
});

test('dropDatabase takes one step, and ends a stream on the database but not one on the account', async () => {
  const { run, insert, watch, replay, regions } = await open(range(20).map((at) => `c${at}`));
  const [ofDatabase, ofAccount] = [await watch(1), await watch(undefined)];
  await insert('c0', 1);
  const { revision } = regions.directory.state;
  await run({ dropDatabase: 1 });
  await regions.run(2_000);
  // The drop, and one report from each region.
  expect(regions.directory.state.revision - revision).toBe(4);
  await insert('c0', 2);
  const dropped = ['insert c0 1', ...range(20).map((at) => `drop c${at}`), 'dropDatabase'];
  const events = await ofDatabase.read();
  expect(events.map(brief)).toEqual([...dropped, 'invalidate']);
  expect(events.at(-2).ns).toEqual({ db: 'mongo' });
  expect((await ofAccount.read()).map(brief)).toEqual([...dropped, 'insert c0 2']);
  expect(await replay(1, { resumeAfter: events.at(-3)._id })).toEqual(['dropDatabase', 'invalidate']);
  expect(await replay(1, { resumeAfter: events.at(-2)._id })).toEqual(['invalidate']);
  expect(await replay(1, { startAfter: events.at(-1)._id })).toEqual(['insert c0 2']);
});

test('empty timestamps and $currentDate get a new time for each document', async () => {
  const { run } = await open();
  const fields = { at: EMPTY, inner: { at: EMPTY } };
  await run({ insert: 'a', documents: [{ _id: EMPTY, ...fields }, { _id: 1, ...fields }, { _id: 2 }] });
  await run({ update: 'a', updates: [{ q: { _id: 2 }, u: fields }] });
  await run({
    update: 'a',
    updates: [{ q: {}, u: { $currentDate: { now: { $type: 'timestamp' } } }, multi: true }],
  });
  const found = (await run({ find: 'a', sort: { _id: 1 } })).cursor.firstBatch;
  expect(new Set([EMPTY, ...found.flatMap(({ at, now }) => [at, now])].map(hexOf)).size).toBe(7);
  expect(found).toMatchObject([1, 2, EMPTY].map((_id) => ({ _id, inner: { at: EMPTY } })));
  await run({ insert: 'b', documents: [{ _id: 1, at: EMPTY }], bypassEmptyTsReplacement: true });
  await run({ update: 'b', updates: [{ q: { _id: 2 }, u: { $set: { at: EMPTY } }, upsert: true }] });
  expect((await run({ find: 'b' })).cursor.firstBatch).toMatchObject([{ at: EMPTY }, { at: EMPTY }]);
});

test('tokens omit idle collections, and lose none of their late writes, renames and drops', async () => {
  const names = range(12).map((at) => `c${at}`);
  const { run, insert, watch, replay, regions } = await open(names);
  const b = await connect('B');
  for (const name of names) await insert(name, 0);
  await run({ renameCollection: 'mongo.c11', to: 'mongo.earlier', $db: 'admin' });
  await regions.run(2_000);
  const [ofOne, ofAll] = [await watch('c0'), await watch(1)];
  regions.isolate('B');
  await b.insert('c1', 1);
  await regions.run(5_000);
  await insert('c0', 2);
  const [[own], [event]] = [await ofOne.read(), await ofAll.read()];
  expect(event._id._data.length).toBeLessThan(own._id._data.length + 50);
  for (const { close } of [ofOne, ofAll]) await close();
  regions.heal();
  await regions.run(10_000);
  await run({ renameCollection: 'mongo.c2', to: 'mongo.later', $db: 'admin' });
  await insert('later', 3);
  await run({ drop: 'c3' });
  const rest = ['insert c1 1', 'rename c2', 'insert later 3', 'drop c3'];
  const resumeAfter = event._id;
  expect(await replay(1, { resumeAfter })).toEqual(rest);
  // By now the dropped collection is deleted.
  await regions.run(70_000);
  expect(await b.replay(1, { resumeAfter })).toEqual(rest);
  expect(await replay('c1', { resumeAfter })).toEqual(['insert c1 1']);
  expect(await replay('c3', { resumeAfter })).toEqual(['drop c3', 'invalidate']);
  await insert('c4', 4);
  await run({ drop: 'c4' });
  await regions.run(70_000);
  await expect(replay(1, { resumeAfter })).rejects.toMatchObject({ code: 286 });
});

test('a stream that opens while a region is cut off resumes with that region’s earlier writes', async () => {
  const { insert, watch, replay, regions } = await open(range(8).map((at) => `c${at}`));
  const b = await connect('B');
  regions.isolate('B');
  await b.insert('c1', 1);
  await regions.run(100);
  await insert('c2', 2);
  const stream = await watch(1);
  await insert('c0', 3);
  const [{ _id }] = await stream.read();
  regions.heal();
  await regions.run(10_000);
  expect(await replay(1, { resumeAfter: _id })).toEqual(['insert c1 1']);
});

test('after any two concurrent writes, the events of each region lead to the stored document', async () => {
  const { run, watch, regions } = await open(['a'], { merge: true });
  const b = await connect('B');
  const pad = 'x'.repeat(300);
  const writes = [
    { $inc: { n: 1 } },
    { $set: { q: 1 } },
    { $unset: { n: 1 } },
    [{ $set: { p: 1 } }],
    [{ $set: { n: 7 } }],
    { r: 1, pad },
  ];
  const pairs = writes.flatMap((first) => writes.map((second) => [first, second]));
  const streams = [await watch('a'), await b.watch('a')];
  await run({ insert: 'a', documents: pairs.map((_, _id) => ({ _id, n: 0, pad })) });
  await regions.run(2_000);
  regions.isolate('A');
  for (const [side, send] of [run, b.run].entries()) {
    await send({ update: 'a', updates: pairs.map((pair, _id) => ({ q: { _id }, u: pair[side] })) });
    await regions.run(100);
  }
  regions.heal();
  const copies = streams.map(() => new Map());
  for (const next of [undefined, { $set: { later: 1 } }]) {
    if (next) await run({ update: 'a', updates: [{ q: {}, u: next, multi: true }] });
    await regions.run(10_000);
    const stored = (await run({ find: 'a', sort: { _id: 1 } })).cursor.firstBatch;
    for (const [side, copy] of copies.entries()) {
      for (const { documentKey, fullDocument, updateDescription: update } of await streams[side].read()) {
        const next = fullDocument ?? { ...copy.get(documentKey._id), ...update.updatedFields };
        for (const field of update?.removedFields ?? []) delete next[field];
        copy.set(documentKey._id, next);
      }
      expect([...copy.values()]).toEqual(stored);
    }
  }
});

test.each([true, false])(
  'the first update after a lost write is a replace, with several write regions: %s',
  async (isMulti) => {
    const { run, regions } = await open(['a'], { multipleWriteRegions: isMulti });
    const b = await connect('B');
    const update = (ids, u) => ({ update: 'a', updates: ids.map((_id) => ({ q: { _id }, u })) });
    await run({ insert: 'a', documents: [{ _id: 1 }, { _id: 2 }] });
    const { cursor } = await run({ aggregate: 'a', pipeline: [{ $changeStream: {} }], cursor: {} });
    await regions.run(2_000);
    regions.isolate('A');
    await run(update([1, 2], { from: 'A' }));
    if (!isMulti) await regions.until(regions.changes.takeOffline('A'));
    await regions.run(100);
    await b.run(update([1, 2], { from: 'B' }));
    regions.heal();
    if (!isMulti) await regions.until(regions.changes.bringOnline('A'));
    await regions.run(10_000);
    const increment = { $inc: { n: 1 } };
    await b.run(update([1, 1], increment));
    await b.run({ ...update([2, 2], increment), ...SESSION, startTransaction: true });
    await b.run({ commitTransaction: 1, ...SESSION });
    const events = await (await b.watch('a', { resumeAfter: cursor.postBatchResumeToken })).read();
    expect(
      events.slice(-4).map((event) => event.fullDocument ?? event.updateDescription.updatedFields),
    ).toEqual([{ _id: 1, from: 'B', n: 1 }, { n: 2 }, { _id: 2, from: 'B', n: 1 }, { n: 2 }]);
  },
);

test('a region that returns from a failover reports the update that beat its own as a replace', async () => {
  const { run, regions } = await open(['a'], { multipleWriteRegions: false });
  const b = await connect('B');
  const set = ($set) => ({ update: 'a', updates: [{ q: { _id: 1 }, u: { $set } }] });
  await run({ insert: 'a', documents: [{ _id: 1 }] });
  const watch = async (options) => {
    const pipeline = [{ $changeStream: options }];
    return (await run({ aggregate: 'a', pipeline, cursor: {}, $readPreference: { mode: 'nearest' } })).cursor;
  };
  const resumeAfter = (await watch({})).postBatchResumeToken;
  await regions.run(2_000);
  regions.isolate('A');
  await run(set({ from: 'A', lost: true }));
  await regions.until(regions.changes.takeOffline('A'));
  await b.run(set({ from: 'B' }));
  regions.heal();
  await regions.until(regions.changes.bringOnline('A'));
  await regions.run(10_000);
  const events = (await watch({ resumeAfter })).firstBatch;
  expect([events.at(-1).fullDocument]).toEqual((await b.run({ find: 'a' })).cursor.firstBatch);
});

test.each([
  [60, { code: 286 }],
  [180, ['insert a 1']],
])(
  'with a history of %i minutes, a token of two hours ago gives %j',
  async (changeHistoryMinutes, expected) => {
    const disk = new SimulatedDisk({ random: () => 0.5 });
    const { run, insert, watch, replay, regions } = await open(['a', 'idle'], {
      regions: ['A'],
      interpose: (own, _, machine) => {
        const blobs = createFileBlobStore(disk.mount(machine), 'checkpoints');
        return { ...own, storage: { blobs, checkpointBytes: 1, changeHistoryMinutes } };
      },
    });
    await insert('idle', 0);
    const streams = [await watch('a'), await watch('idle')];
    for (const { close } of streams) await close();
    await run({ insert: 'a', documents: [{ _id: 1, pad: 'x'.repeat(10_000) }] });
    await regions.run(2 * 3_600_000);
    const resumed = replay('a', { resumeAfter: streams[0].token });
    expect(await resumed.catch(({ code }) => ({ code }))).toEqual(expected);
    // Nothing that the other stream needs is trimmed, however old its token is.
    await insert('idle', 2);
    expect(await replay('idle', { resumeAfter: streams[1].token })).toEqual(['insert idle 2']);
  },
);

test('a change of a collection keeps the retention that a NoSQL client gave it', async () => {
  const { run, regions } = await open(['a']);
  const { resources } = regions.region('A').engine;
  const path = { database: 'mongo', container: 'a' };
  const changeFeedPolicy = { retentionDuration: 600 };
  await regions.until(
    resources.replaceContainer(path, { ...resources.readContainer(path), changeFeedPolicy }),
  );
  await run({ createIndexes: 'a', indexes: [{ key: { n: 1 }, name: 'n' }] });
  expect(resources.readContainer(path)).toMatchObject({ changeFeedPolicy });
});
