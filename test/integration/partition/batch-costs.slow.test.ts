/** Counts the work that a batch does for each of its items, from the request until the store has them. */
import { expect, test, vi } from 'vitest';
import { compileIndexRules } from '../../../src/index/index.ts';
import { PartitionCache } from '../../../src/partition/cache/item-cache.ts';
import { PackedItem } from '../../../src/partition/cache/packed-item.ts';
import * as entries from '../../../src/partition/codec/entry.ts';
import { claimsKey, kindOf } from '../../../src/partition/codec/store-key.ts';
import { DurableLog } from '../../../src/partition/state/durable-log.ts';
import { Sequencer } from '../../../src/partition/write/sequencer.ts';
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
    encodedEntries: vi.spyOn(entries, 'encodingSteps'),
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
const mongoWork = ({ run, regions }, ...commands) =>
  workPerItem(ITEMS, async () => {
    for (const command of commands) expect(await run(command)).toMatchObject({ n: ITEMS / commands.length });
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

const INSERT = { validations: 0, indexings: 1, parses: 0, encodedEntries: 0, storeReads: 0, storeWrites: 2 };

test.each([true, false])(
  'insertMany builds no objects, and shares entries (ordered: %s)',
  async (ordered) => {
    await prepare(one);
    expect(await mongoWork(one, { insert: 'c', documents, ordered })).toEqual(INSERT);
  },
);

test('the blocks of an insertMany share their syncs', async () => {
  await prepare(one);
  const groups = vi.spyOn(DurableLog.prototype, 'reach');
  await one.run({ insert: 'c', documents });
  expect(new Set(groups.mock.calls.flat()).size).toBeLessThanOrEqual(ITEMS / 64);
});

test('a replica only indexes and stores what the origin has validated and encoded', async () => {
  await prepare(three);
  const work = await mongoWork(three, { insert: 'c', documents });
  expect(work).toEqual({ ...INSERT, indexings: 3, storeWrites: 6 });
});

test('retryable increments share entries, which a replica applies one at a time', async () => {
  await three.run({ insert: 'c', documents });
  await three.regions.run(10_000);
  const [encode, commit] = [vi.spyOn(entries, 'encodingSteps'), vi.spyOn(Sequencer.prototype, 'commit')];
  const updates = documents.map(({ _id }) => ({ q: { _id }, u: { $inc: { n: 1 } } }));
  await three.run({ update: 'c', updates, lsid: { id: 1 }, txnNumber: 1 });
  await three.regions.run(10_000);
  expect(encode).toHaveBeenCalledTimes(ITEMS / 8);
  const applied = commit.mock.calls.map(([some]) => some.flatMap(({ changes }) => changes).length);
  expect(applied).toEqual(Array(2 * (ITEMS / 8)).fill(8));
});

test.each([true, false])('bulkWrite splices and flushes a document once (ordered: %s)', async (ordered) => {
  await prepare(one);
  await mongoWork(one, { insert: 'c', documents });
  const updates = documents.map(({ _id }) => ({ q: { _id }, u: { $inc: { n: 1 } } }));
  // Simulated CPUs are so fast that a flush would find a whole long command in flight, and store it twice.
  const commands = Array.from({ length: ITEMS / 32 }, (_, n) => ({
    update: 'c',
    updates: updates.slice(32 * n, 32 * (n + 1)),
    ordered,
  }));
  const work = await mongoWork(one, ...commands);
  expect(work).toEqual({ ...INSERT, indexings: 2, storeReads: 1, storeWrites: 1 });
});

test('an update under a unique index loads its document once, and its claim once', async () => {
  const { run, regions } = one;
  await run({ createIndexes: 'unique', indexes: [{ key: { n: 1 }, name: 'n', unique: true }] });
  const some = documents.slice(0, 64);
  const updates = some.map(({ _id }) => ({ q: { _id }, u: { $inc: { stock: 1 } } }));
  await run({ insert: 'unique', documents: some });
  await run({ update: 'unique', updates });
  await regions.run(10_000);
  const loads = [vi.spyOn(PartitionCache.prototype, 'get'), vi.spyOn(PackedItem.prototype, 'unpack')];
  const reads = vi.spyOn(Object.getPrototypeOf(createMemoryStore()), 'get');
  expect(await run({ update: 'unique', updates })).toMatchObject({ nModified: some.length });
  const claims = reads.mock.calls.filter(([key]) => kindOf(key) === kindOf(claimsKey(0, '')));
  const counts = [loads.flatMap(({ mock }) => mock.calls), claims].map(({ length }) => length / some.length);
  vi.restoreAllMocks();
  expect(counts.map(Math.round)).toEqual([1, 1]);
});

test.each(['true', 'false'])(
  'a NoSQL bulk builds no objects, and shares entries (goes on: %s)',
  async (goesOn) => {
    const deployment = await EngineDeployment.open({ regions: ['A'] });
    await deployment.makeContainer();
    const operations = Array.from({ length: 100 }, (_, n) => ({
      operationType: 'Create',
      partitionKey: `["${n}"]`,
      resourceBody: { id: 'a', pk: `${n}`, text: TEXT },
    }));
    const headers = { 'x-ms-cosmos-is-batch-request': 'true', 'x-ms-cosmos-batch-continue-on-error': goesOn };
    const work = await workPerItem(100, async () => {
      const { json } = await sqlClient(deployment).send(`POST ${DOCS}`, operations, headers);
      expect(json.map(({ statusCode }) => statusCode)).toEqual(operations.map(() => 201));
      await deployment.region(0).host.drain();
    });
    const { host } = deployment.region(0);
    expect(host.get([...host.numbers()][0]).tail()).toBe(Math.ceil(100 / 16));
    await deployment.close();
    expect(work).toEqual({ ...INSERT, validations: 1 });
  },
);
