import { expect } from 'vitest';
import { applyEvent } from '../../../kit/change-events.ts';
import { byId } from '../clients.ts';
import { numberOf, TIE_MS, tookEffect } from '../write-ledger.ts';
import { deposit, expectBalanced } from './documents.ts';
import type { Feature } from './feature.ts';

/** Regions count by upserts of one `_id`, or of one value of a unique key. */
export function upserts(name: string): Feature {
  const upsert =
    (field: string) =>
    ({ record, updateWhere, round, random }) => {
      const item = `${name}${field}${round}`;
      const send = (operators) => updateWhere({ [field]: item }, operators, { upsert: true });
      if (random.chance(0.6)) return record({ item }, (mark) => send(deposit(mark)));
      return record({ item, slot: 'last' }, (last) =>
        send({ $set: { last }, $setOnInsert: { total: 0, book: [] } }),
      );
    };
  return {
    setUp: ({ index }) => index({ key: 1 }, { unique: true, sparse: true }),
    steps: { byId: upsert('_id'), byKey: upsert('key') },
    always: expectBalanced,
  };
}

/** A driver loses the reply to a write, and sends it again to whichever region comes next. */
export function retries(name: string): Feature {
  const unanswered = [];
  const sessions = [];
  return {
    setUp: ({ create }) => create(),
    steps: {
      async sendOrRetry({ record, updateWhere, round, random }) {
        const send = ({ item, mark, session }) =>
          updateWhere({ _id: item }, deposit(mark), { upsert: true }, session);
        const earlier = unanswered.shift();
        if (earlier !== undefined) return send(earlier).then(() => sessions.push(earlier.session));
        const item = `${name}${round >> 2}`;
        await record({ item }, (mark) => {
          const { lsid = { id: numberOf(mark) }, txnNumber = 0 } = sessions.pop() ?? {};
          const attempt = { item, mark, session: { lsid, txnNumber: txnNumber + 1 } };
          return send(attempt).finally(() =>
            random.chance(0.6) ? unanswered.push(attempt) : sessions.push(attempt.session),
          );
        });
      },
    },
    always: expectBalanced,
  };
}

/** A capped collection that regions fill at different rates. */
export function capped(name: string): Feature {
  const max = 30;
  return {
    setUp: ({ create }) => create({ capped: true, size: 1 << 20, max }),
    steps: {
      async insert({ record, insert, region }) {
        for (let left = region === 'B' ? 3 : 1; left > 0; left--)
          await record({ isTransient: true }, (mark) => insert(`${name}${numberOf(mark)}`, { mark }));
      },
    },
    read: ({ rows }) => rows(),
    finally(rows, _actor, writes) {
      const newest = writes
        .filter(tookEffect)
        .sort((a, b) => a.atMs - b.atMs)
        .slice(-max);
      expect(rows.length, 'documents kept').toBe(newest.length);
      for (const [at, { mark }] of rows.entries()) {
        const { atMs } = writes.find((write) => write.mark === mark);
        expect(Math.abs(atMs - newest[at].atMs), 'the newest documents, in order').toBeLessThan(2 * TIE_MS);
      }
    },
  };
}

/** Inserts into collections that a copy replaces meanwhile, one after the other. */
export function copies(name: string): Feature {
  const commands = [
    (collection) => ({ shardCollection: `mongo.${collection}`, key: { _id: 'hashed' }, $db: 'admin' }),
    (collection) => ({ convertToCapped: collection, size: 1 << 20 }),
  ];
  let count = 0;
  return {
    spansContainers: true,
    setUp: ({ run }) => run({ create: `${name}0` }),
    steps: {
      async insertOrCopy({ record, write, run, random, region }) {
        const collection = `${name}${count}`;
        await record({}, (mark) => write({ insert: collection, documents: [{ _id: numberOf(mark), mark }] }));
        if (region !== 'A' || !random.chance(0.25)) return;
        await run(random.pick(commands)(collection));
        count++;
      },
    },
    async read({ all }) {
      const rows = [];
      for (let at = 0; at <= count; at++) rows.push(await all(`${name}${at}`));
      return rows;
    },
  };
}

/** Sorted, text and vector indexes over documents that regions change and delete. */
export function searches(name: string): Feature {
  const words = ['red', 'green', 'blue'];
  const idOf = (random) => `${name}${random.integer(10, 25)}`;
  const fieldsOf = (mark, n = numberOf(mark)) => ({ mark, tags: [n % 3], text: words[n % 3], v: [n, 0] });
  const ids = (rows) => rows.map(({ id, _id }) => id ?? _id);
  const nearest = async ({ run }) => {
    const pipeline = [{ $search: { cosmosSearch: { path: 'v', vector: [0, 0], k: 5 } } }];
    return (await run({ aggregate: name, pipeline, cursor: {} })).cursor.firstBatch;
  };
  return {
    async setUp({ index, run }) {
      await run({ shardCollection: `mongo.${name}`, key: { _id: 'hashed' }, $db: 'admin' });
      await index({ tags: 1 });
      await index({ text: 'text' });
      await index(
        { v: 'cosmosSearch' },
        { cosmosSearchOptions: { kind: 'vector-diskann', similarity: 'L2', dimensions: 2 } },
      );
    },
    steps: {
      nearest,
      write({ record, updateWhere, remove, random }) {
        const item = idOf(random);
        if (random.chance(0.2))
          return record({ item, isWhole: true, unmarked: 'delete' }, () => remove(item));
        return record({ item, slot: 'mark', losesTo: ['delete'] }, (mark) =>
          updateWhere({ _id: item }, { $set: fieldsOf(mark) }, { upsert: true }),
        );
      },
    },
    async finally(rows, actor) {
      for (const [tags, word] of words.entries())
        for (const filter of [{ tags }, { $text: { $search: word } }])
          expect(byId(await actor.rows({ filter })), 'found by an index').toEqual(
            rows.filter(({ text }) => text === word),
          );
      const expected = rows.toSorted((a, b) => a.v[0] - b.v[0]).slice(0, 5);
      expect(ids(await nearest(actor)), 'the nearest vectors').toEqual(ids(expected));
    },
  };
}

/** Adds a reader that resumes a change stream in any region, and keeps a copy from its events alone. */
export const withStream =
  (base: (name: string, api: string) => Feature) =>
  (name: string, api: string): Feature => {
    const feature = base(name, api);
    const copy = new Map();
    let token: unknown;
    const follow = async ({ run }) => {
      const resumeAfter = token;
      const pipeline = [{ $changeStream: { resumeAfter } }];
      const { cursor } = await run({ aggregate: name, pipeline, cursor: {} });
      // The reader of another region has gone on meanwhile.
      if (token !== resumeAfter) return true;
      for (const event of cursor.firstBatch) applyEvent(copy, event);
      token = cursor.postBatchResumeToken;
      return cursor.firstBatch.length > 0;
    };
    return {
      ...feature,
      async setUp(actor) {
        await actor.create();
        await follow(actor);
        await feature.setUp(actor);
      },
      steps: { ...feature.steps, follow },
      async finally(rows, actor, writes) {
        await feature.finally?.(rows, actor, writes);
        while (await follow(actor));
        const copied = [...copy.values()].map(({ _id, ...fields }) => ({ id: _id, ...fields }));
        expect(byId(copied), 'the copy from the stream').toEqual(rows);
      },
    };
  };
