// Change streams over many ranges and collections, and across renames of a collection with several ranges.
import { afterEach, expect, test, vi } from 'vitest';
import { NodeShards } from '../../../src/cluster/index.ts';
import { nextBatchOf } from './mongo-story.ts';
import { ONE_REGION, play } from './spanning-story.ts';

const THREE = { ...ONE_REGION, shards: 3 };
const range = (from, to) => Array.from({ length: to - from }, (_, at) => from + at);
const insert = (name, ids) => ({ insert: name, documents: ids.map((_id) => ({ _id, k: _id })) });
const idsOf = (events) => events.map(({ documentKey }) => documentKey._id).sort((a, b) => a - b);
const watch = async (run, aggregate, $changeStream = {}) =>
  (await run({ aggregate, pipeline: [{ $changeStream }], cursor: { batchSize: 0 } })).cursor;

afterEach(() => vi.restoreAllMocks());

/** Reads until nothing more comes. */
async function eventsOf(run, opened) {
  const events = [];
  for (let isOpen = true; isOpen;) {
    const { cursor } = await run(nextBatchOf(opened, { maxTimeMS: 1_000 }));
    events.push(...cursor.nextBatch);
    isOpen = cursor.id !== 0 && cursor.nextBatch.length > 0;
  }
  return events;
}

/** The calls to shards while the stream waits in vain for five seconds. */
async function idleCalls(run, cursor) {
  await run(nextBatchOf(cursor, { maxTimeMS: 500 }));
  const spy = vi.spyOn(NodeShards.prototype, 'send');
  expect((await run(nextBatchOf(cursor, { maxTimeMS: 5_000 }))).cursor.nextBatch).toEqual([]);
  const names = spy.mock.calls.map(([, { name }]) => name);
  spy.mockRestore();
  return { reads: names.filter((name) => name === 'changes').length, all: names.length };
}

test.each([1, 3])('a stream watches 150 ranges in %i shards, through splits and moves', (shards) =>
  play(
    { ...ONE_REGION, shards },
    async ({ cluster, run, manage, move }) => {
      const cursor = await watch(run, 's');
      await run(insert('s', range(0, 600)));
      const events = await eventsOf(run, cursor);
      await manage('/split', { range: '70' });
      if (shards > 1) await move(0);
      await run(insert('s', range(600, 900)));
      events.push(...(await eventsOf(run, cursor)));
      expect(idsOf(events)).toEqual(range(0, 900));
      expect(Math.max(...events.map(({ _id }) => _id._data.length))).toBeLessThan(3_800);
      for (const at of [0, 310, 599, 750]) {
        const resumed = await eventsOf(run, await watch(run, 's', { resumeAfter: events[at]._id }));
        expect(idsOf(resumed)).toEqual(idsOf(events.slice(at + 1)));
      }
      const since = await watch(run, 's', { startAtOperationTime: events[0].clusterTime });
      expect(idsOf(await eventsOf(run, since))).toEqual(expect.arrayContaining(range(600, 900)));
      const { reads, all } = await idleCalls(run, cursor);
      expect([reads, all < 60 * shards]).toEqual([0, true]);
      const startMs = cluster.runtime.elapsedMs;
      const waiting = run(nextBatchOf(cursor, { maxTimeMS: 20_000 }));
      const body = { text: JSON.stringify(insert('s', [900])), database: 'mongo', container: '' };
      const { apis } = cluster.running.get(cluster.leader('A')).node.shards.get(0).leased;
      await cluster.sleep(200).then(() => apis.runStatement('mongo', body));
      expect(idsOf((await waiting).cursor.nextBatch)).toEqual([900]);
      expect(cluster.runtime.elapsedMs - startMs).toBeLessThan(1_000);
    },
    { ranges: 150 },
  ),
);

test.each([1, 8])('a token from %i ranges resumes when they have become over 64', (ranges) =>
  play(
    THREE,
    async ({ cluster, run, record, manage }) => {
      await run(insert('s', [-1]));
      const resumeAfter = (await watch(run, 's')).postBatchResumeToken;
      await run(insert('s', range(0, 50)));
      await run({ customAction: 'UpdateCollection', collection: 's', offerThroughput: 660_000 });
      await cluster.until(() => record().partitions.length > 64 && !record().splits?.length);
      await manage('/split', { range: record().partitions[0].id });
      await run(insert('s', range(50, 100)));
      expect(idsOf(await eventsOf(run, await watch(run, 's', { resumeAfter })))).toEqual(range(0, 100));
    },
    { ranges },
  ),
);

test('a stream on 100 collections keeps their order, has short tokens and reads none while idle', () =>
  play(THREE, async ({ run }) => {
    for (const at of range(0, 100)) await run({ create: `c${at}` });
    const cursor = await watch(run, 1);
    for (const at of range(0, 120)) await run(insert(`c${(at * 37) % 100}`, [at]));
    await run({ drop: 'c5' });
    const events = await eventsOf(run, cursor);
    const brief = (all) => all.map(({ documentKey, operationType }) => documentKey?._id ?? operationType);
    expect(brief(events)).toEqual([...range(0, 120), 'drop']);
    // Each collection's position is sealed, so that it shows a rollback, and a seal does not compress.
    expect(Math.max(...events.map(({ _id }) => _id._data.length))).toBeLessThan(13_000);
    for (const at of [0, 7, 64, 119]) {
      const resumed = await watch(run, 1, { resumeAfter: events[at]._id });
      expect(brief(await eventsOf(run, resumed))).toEqual(brief(events.slice(at + 1)));
    }
    await idleCalls(run, cursor);
    // After a minute, the floor has passed the last write of every shard.
    for (let polls = 0; polls < 4; polls++) await run(nextBatchOf(cursor, { maxTimeMS: 25_000 }));
    const { postBatchResumeToken } = (await run(nextBatchOf(cursor, { maxTimeMS: 100 }))).cursor;
    expect(postBatchResumeToken._data.length).toBeLessThan(300);
    expect(await eventsOf(run, await watch(run, 1, { resumeAfter: postBatchResumeToken }))).toEqual([]);
    expect((await idleCalls(run, await watch(run, 1))).reads).toBe(0);
    const { _data } = events[0]._id;
    const damaged = { _data: `${_data.slice(0, 30)}${'F'.repeat(100)}${_data.slice(130)}` };
    await expect(watch(run, 1, { resumeAfter: damaged })).rejects.toMatchObject({ code: 260 });
  }));

test('one getMore returns the alternating writes of several collections', () =>
  play(THREE, async ({ run }) => {
    for (const at of range(0, 10)) await run({ create: `c${at}` });
    const opened = await watch(run, 1);
    for (const at of range(0, 10)) await run(insert(`c${at}`, [at]));
    const { cursor } = await run(nextBatchOf(opened, { maxTimeMS: 1_000 }));
    expect(cursor.nextBatch.length).toBeGreaterThan(3);
    const events = [...cursor.nextBatch, ...(await eventsOf(run, opened))];
    expect(events.map(({ documentKey }) => documentKey._id)).toEqual(range(0, 10));
  }));

test.each([
  [1, 4],
  [3, 4],
  [3, 12],
])(
  'over %i shards and %i ranges, each rename precedes the writes under its name, from any token',
  (shards, ranges) =>
    play(
      { ...ONE_REGION, shards },
      async ({ run }) => {
        const [ofName, ofDatabase] = [await watch(run, 's'), await watch(run, 1)];
        const rename = (from, to) =>
          run({ renameCollection: `mongo.${from}`, to: `mongo.${to}`, $db: 'admin' });
        const write = async (name, from) => {
          for (const at of range(0, 8)) await run(insert(name, range(from + 20 * at, from + 20 * at + 20)));
        };
        await write('s', 0).then(() => rename('s', 't'));
        await write('t', 160).then(() => rename('t', 'u'));
        await write('u', 320).then(() => run({ drop: 'u' }));
        /** The kinds of event in their order, each run once. */
        const runsOf = (events) =>
          events
            .map(({ operationType, ns, documentKey }) => {
              if (documentKey) expect(ns.coll).toBe('stu'[Math.floor(documentKey._id / 160)]);
              return `${operationType} ${ns?.coll}`;
            })
            .filter((name, at, all) => name !== all[at - 1]);
        const runs = ['insert s', 'rename s', 'insert t', 'rename t', 'insert u', 'drop u'];
        const writesOf = (events) => idsOf(events.filter(({ documentKey }) => documentKey));
        const events = await eventsOf(run, ofDatabase);
        expect([runsOf(events), writesOf(events)]).toEqual([runs, range(0, 480)]);
        const own = await eventsOf(run, ofName);
        expect(runsOf(own)).toEqual(['insert s', 'rename s', 'invalidate undefined']);
        for (const at of [0, 45, 110, 158, 159, 160, 161, 250, 320, 321, 400]) {
          const rest = events.slice(at + 1);
          const resumed = await eventsOf(run, await watch(run, 1, { resumeAfter: events[at]._id }));
          // A resumed stream may repeat writes, but none from before a rename that it has delivered.
          expect(runsOf([events[at], ...resumed])).toEqual(runsOf([events[at], ...rest]));
          expect(writesOf(resumed)).toEqual(expect.arrayContaining(writesOf(rest)));
        }
      },
      { ranges },
    ),
);
