// Two regions execute one retried statement. Readers of each region follow the collection meanwhile.
import { afterEach, describe, expect, test } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { applyEvent } from '../../../kit/change-events.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';

let deployment: Awaited<ReturnType<typeof openApiDeployment>>;
let regions: typeof deployment.regions;
afterEach(async () => {
  await regions.close();
  expect(regions.failures).toEqual([]);
});

const PATH = { database: 'mongo', container: 'c' };
const OLD = { _id: 1, n: 0 };
const INC = { $inc: { n: 1 } };
const insert = (...ids) => ({ insert: 'c', documents: ids.map((_id) => ({ _id, n: 0 })) });
const update = (_id, u) => ({ update: 'c', updates: [{ q: { _id }, u, upsert: true }] });
const set = (_id, $set) => update(_id, { $set });
const remove = (_id) => ({ delete: 'c', deletes: [{ q: { _id }, limit: 1 }] });
const retryable = (command, txnNumber = 1) => ({ ...command, lsid: { id: 's' }, txnNumber });
const sorted = (copy) => [...copy.values()].sort((a, b) => a._id - b._id);

async function run(name, ...commands) {
  const client = await regions.until(connectMongo(deployment.endpoint(name)));
  let reply: object | undefined;
  for (const command of commands) reply = await regions.until(client.run(command));
  return reply;
}

async function watch(name, resumeAfter?) {
  const pipeline = [{ $changeStream: { resumeAfter } }];
  const { cursor } = await run(name, { aggregate: 'c', pipeline, cursor: { batchSize: 1_000 } });
  return { events: cursor.firstBatch, token: cursor.postBatchResumeToken };
}

/** Reads the all-versions feed as a NoSQL client does, one entry at a time. */
async function versionsFrom(name, start) {
  const { items } = deployment.endpoint(name).engine;
  const rows = [];
  for (let next = start; ;) {
    const page = await regions.until(
      items.changes({ path: PATH, mode: 'all', start: next, itemCountMax: 1 }),
    );
    rows.push(...page.rows.map((row) => JSON.parse(row.toString())));
    next = { kind: 'etag', etag: page.etag };
    if (!page.isModified) return { rows, next };
  }
}

/** A runs `inA` while it is cut off, and B runs `inB`. Returns what a reader in each region got. */
async function play(inA, inB, afterwards = []) {
  deployment = await openApiDeployment('mongo', { merge: true });
  ({ regions } = deployment);
  await run('A', { create: 'c' }, insert(1));
  await regions.run(3_000);
  const { token: start } = await watch('A');
  const { next: etag } = await versionsFrom('A', { kind: 'now' });
  const readers = regions.names.map((name) => ({ name, token: start, events: [] }));
  const follow = async (ms) => {
    await regions.run(ms);
    for (const reader of readers) {
      const { events, token } = await watch(reader.name, reader.token);
      reader.events.push(...events);
      reader.token = token;
    }
  };
  regions.isolate('A');
  await run('A', ...inA);
  await regions.run(3_000);
  await run('B', ...inB);
  await follow(1_000);
  regions.heal();
  for (const ms of [...Array(20).fill(50), 15_000]) await follow(ms);
  await run('C', ...afterwards);
  await follow(2_000);
  await expectCopies(readers, start);
  await expectVersions(etag);
  return { readers, start, etag };
}

/** Each reader may go on from each of its tokens in each region, also after it has applied later events. */
async function expectCopies(readers, start) {
  const stored = (await run('A', { find: 'c', sort: { _id: 1 } })).cursor.firstBatch;
  for (const { events } of readers)
    for (const [at, token] of [start, ...events.map(({ _id }) => _id)].entries())
      for (const name of regions.names) {
        const rest = (await watch(name, token)).events;
        for (let applied = at; applied <= events.length; applied++) {
          const copy = new Map([[1, { ...OLD }]]);
          for (const event of structuredClone([...events.slice(0, applied), ...rest]))
            applyEvent(copy, event);
          expect(sorted(copy)).toEqual(stored);
        }
      }
}

/** The last version of each item is the stored one, with its etag. */
async function expectVersions(etag) {
  for (const name of regions.names) {
    const { items } = deployment.endpoint(name).engine;
    const { rows } = await regions.until(
      items.changes({ path: PATH, mode: 'latest', start: { kind: 'beginning' } }),
    );
    const stored = new Map(rows.map((row) => JSON.parse(row.toString())).map(({ id, _etag }) => [id, _etag]));
    const told = new Map();
    for (const { current, metadata } of (await versionsFrom(name, etag)).rows)
      told.set(current.id ?? metadata.id, current._etag);
    for (const [id, _etag] of told) expect(_etag).toBe(stored.get(id));
  }
}

const typesOf = (events) => events.map(({ operationType }) => operationType);

describe('a statement that two regions execute', () => {
  test.each([
    ['an insert', insert(2), ['insert']],
    ['an ordered insert', insert(2, 3, 4), ['insert', 'insert', 'insert']],
    ['an unordered insert', { ...insert(2, 3), ordered: false }, ['insert', 'insert']],
    ['an inserting upsert', set(2, { n: 5 }), ['insert']],
    ['an assignment', set(1, { n: 5 }), ['update']],
    ['a replacement', update(1, { m: 1 }), ['replace']],
    ['a delete', remove(1), ['delete']],
  ])('has its events once: %s', async (_name, command, types) => {
    const { readers, start, etag } = await play([retryable(command)], [retryable(command)]);
    for (const { name, events } of readers) {
      expect(typesOf(events), name).toEqual(types);
      expect(typesOf((await watch(name, start)).events), name).toEqual(types);
      const { rows } = await versionsFrom(name, etag);
      const told = rows.map(({ current, metadata }) => `${current._etag} ${current.id ?? metadata.id}`);
      expect(told).toEqual([...new Set(told)]);
      const creates = rows.filter(({ metadata }) => metadata.operationType === 'create');
      expect(creates.length).toBe(types.filter((type) => type === 'insert').length);
    }
  });

  test.each([
    ['an increment', INC],
    ['an append', { $push: { l: 1 } }],
  ])('has one update, and replacements for its correction: %s', async (_name, u) => {
    const attempt = [retryable(update(1, u))];
    for (const { name, events } of (await play(attempt, attempt)).readers)
      expect(typesOf(events).join(), name).toMatch(/^update(,replace){1,2}$/);
  });

  test('has one insert if the session has gone on to update the document', async () => {
    const attempt = retryable(insert(2));
    const { readers } = await play([attempt], [attempt, retryable(update(2, INC), 2)], [update(2, INC)]);
    for (const { name, events } of readers.slice(1))
      expect(typesOf(events).join(), name).toMatch(/^insert,update(,replace)+$/);
  });

  const OTHERS = {
    assigns: (_id) => [set(_id, { m: 1 })],
    replaces: (_id) => [update(_id, { k: 1 })],
    deletes: (_id) => [remove(_id)],
  };
  describe.each([
    ['increment', 1, update(1, INC)],
    ['replacement', 1, update(1, { r: 1 })],
    ['delete', 1, remove(1)],
    ['inserting upsert', 2, update(2, INC)],
  ])('as a retried %s, leaves every copy right', (_kind, _id, command) => {
    test.each(Object.entries(OTHERS))('if another client %s', async (_name, othersOf) => {
      const others = othersOf(_id);
      const attempt = retryable(command);
      for (const [at, [inA, inB]] of [
        [[...others, attempt], [attempt]],
        [[attempt, ...others], [attempt]],
        [[attempt], [attempt, ...others]],
      ].entries()) {
        if (at > 0) await regions.close();
        await play(inA, inB, [set(_id, { last: true })]);
      }
    });
  });
});

test('equal writes of two commands are both reported', async () => {
  const { readers } = await play([retryable(insert(2), 1)], [retryable(insert(2), 2)]);
  for (const { events } of readers) expect(typesOf(events).slice(0, 2)).toEqual(['insert', 'insert']);
});

test.each([0, 1])('a late write leaves no trace in a document inserted anew, order %i', async (at) => {
  const sides = [[remove(1), update(1, { x: 1 })], [update(1, { y: 1 })]];
  await play(sides[at], sides[1 - at], [set(1, { last: true })]);
});
