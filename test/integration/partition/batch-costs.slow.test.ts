/** Counts the work that a batch does for each of its items, from the request until the store has them. */
import { expect, test, vi } from 'vitest';
import { compileIndexRules } from '../../../src/index/index.ts';
import * as entries from '../../../src/partition/codec/entry.ts';
import { kindOf } from '../../../src/partition/codec/store-key.ts';
import * as resource from '../../../src/resource/index.ts';
import { EngineDeployment } from '../../kit/engine-deployment.ts';
import { createMemoryStore } from '../../kit/memory-store.ts';
import { openMongoRegions } from '../../kit/mongo-regions.ts';
import { DOCS, sqlClient } from '../../kit/sql-client.ts';

const ITEMS = 1024;
const TEXT = 'some text that marks an item';
const one = await openMongoRegions({ regions: ['A'] });
const three = await openMongoRegions();

/** `validations`, `indexings` and `parses` each read an item's text once. All regions are added up. */
async function workPerItem(items: number, act: () => Promise<unknown>) {
  const store = Object.getPrototypeOf(createMemoryStore());
  const spies = {
    validations: vi.spyOn(resource, 'readItem'),
    indexings: vi.spyOn(Object.getPrototypeOf(compileIndexRules('[["/*"],[]]')), 'termsOf'),
    encodedEntries: vi.spyOn(entries, 'encodeEntry'),
    storeReads: vi.spyOn(store, 'get'),
  };
  const [parse, write] = [vi.spyOn(JSON, 'parse'), vi.spyOn(store, 'write')];
  await act();
  const counts = {
    ...Object.fromEntries(Object.entries(spies).map(([name, { mock }]) => [name, mock.calls.length])),
    parses: parse.mock.calls.filter(([text]) => text.includes(TEXT) && text.includes('"_rid"')).length,
    // Left out: the deletions of an earlier test's records, and a checkpoint's change index (kind `z`).
    storeWrites: write.mock.calls
      .flatMap(([writes]) => writes)
      .filter(({ key, value }) => value !== undefined && kindOf(key) !== 'z').length,
  };
  vi.restoreAllMocks();
  return Object.fromEntries(Object.entries(counts).map(([name, count]) => [name, Math.round(count / items)]));
}

const documents = Array.from({ length: ITEMS }, (_, _id) => ({ _id, n: _id, text: TEXT }));
const mongoWork = ({ run, regions }, command) =>
  workPerItem(ITEMS, async () => {
    expect(await run(command)).toMatchObject({ n: ITEMS });
    await regions.run(10_000);
  });

/** A load of other documents makes each region build its filter of stored keys. */
async function prepare({ run, regions }) {
  await run({ createIndexes: 'c', indexes: [{ key: { n: 1 }, name: 'n' }] });
  for (const prefix of ['a', 'b']) {
    await run({ insert: 'c', documents: documents.slice(0, 400).map(({ _id }) => ({ _id: prefix + _id })) });
    await regions.run(5_000);
  }
}

const INSERT = { validations: 1, indexings: 1, parses: 0, encodedEntries: 0, storeReads: 0, storeWrites: 2 };

test.each([true, false])(
  'insertMany builds no objects, and shares entries (ordered: %s)',
  async (ordered) => {
    await prepare(one);
    expect(await mongoWork(one, { insert: 'c', documents, ordered })).toEqual(INSERT);
  },
);

test('a replica only indexes and stores what the origin has validated and encoded', async () => {
  await prepare(three);
  const work = await mongoWork(three, { insert: 'c', documents });
  expect(work).toEqual({ ...INSERT, indexings: 3, storeWrites: 6 });
});

test.each([true, false])('bulkWrite parses and flushes a document once (ordered: %s)', async (ordered) => {
  await prepare(one);
  await mongoWork(one, { insert: 'c', documents });
  const updates = documents.map(({ _id }) => ({ q: { _id }, u: { $inc: { n: 1 } } }));
  const work = await mongoWork(one, { update: 'c', updates, ordered });
  expect(work).toEqual({ ...INSERT, indexings: 2, parses: 1, storeReads: 1, storeWrites: 1 });
});

test('a NoSQL bulk builds no objects of its items', async () => {
  const deployment = await EngineDeployment.open({ regions: ['A'] });
  await deployment.makeContainer();
  const operations = Array.from({ length: 100 }, (_, n) => ({
    operationType: 'Create',
    partitionKey: `["${n}"]`,
    resourceBody: { id: 'a', pk: `${n}`, text: TEXT },
  }));
  const headers = { 'x-ms-cosmos-is-batch-request': 'true', 'x-ms-cosmos-batch-continue-on-error': 'true' };
  const work = await workPerItem(100, async () => {
    const { json } = await sqlClient(deployment).send(`POST ${DOCS}`, operations, headers);
    expect(json.map(({ statusCode }) => statusCode)).toEqual(operations.map(() => 201));
    await deployment.region(0).host.drain();
  });
  await deployment.close();
  expect(work).toEqual({ ...INSERT, encodedEntries: 1 });
});
