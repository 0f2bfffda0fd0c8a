/** A find that ends with its first page gives what one with a continuation gives, and what a scan gives. */
import * as fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';
import { runs } from '../../../kit/properties.ts';

const CASELESS = { locale: 'en', strength: 2 };
const INDEXES = [
  { key: { state: 1, rank: -1, _id: 1 }, name: 'queue' },
  { key: { rank: 1, _id: 1 }, name: 'rank' },
  { key: { name: 1, _id: 1 }, name: 'name', collation: CASELESS },
];
const COLLECTIONS = ['plain', 'sharded', 'expiring'];
const FIGURES = ['keysExamined', 'docsExamined', 'nreturned', 'planSummary', 'cursorExhausted'];

const documentOf = (n) => ({
  _id: n,
  shard: n % 3,
  state: n % 20 === 0 ? 'rare' : 'common',
  rank: n % 7,
  name: `${n % 2 ? 'N' : 'n'}${n % 11}`,
  ...(n % 5 === 0 && { ttl: 1 }),
});

const rank = fc.oneof(
  fc.nat(7),
  fc.record({ $gte: fc.nat(7) }),
  fc.record({ $in: fc.array(fc.nat(7), { maxLength: 3 }) }),
);
const state = fc.constantFrom('rare', 'common', 'none');
const shapes = fc.oneof(
  fc.record({
    filter: fc.record({ state }),
    sort: fc.constantFrom({ rank: -1, _id: 1 }, { rank: 1, _id: -1 }),
  }),
  fc.record({ filter: fc.record({ rank }), sort: fc.constantFrom({ rank: 1, _id: 1 }, { _id: 1 }) }),
  fc.record({ filter: fc.record({ state, rank }), sort: fc.constant({ rank: -1, _id: 1 }) }),
  fc.record({ filter: fc.record({ rank, shard: fc.nat(2) }), sort: fc.constant({ rank: 1, _id: 1 }) }),
  fc.record({ filter: fc.record({ _id: fc.record({ $gt: fc.nat(200) }) }), sort: fc.constant({ _id: 1 }) }),
  fc.record({
    filter: fc.record({ name: fc.constantFrom('n1', 'N2') }),
    sort: fc.constant({ _id: 1 }),
    collation: fc.constantFrom(CASELESS, CASELESS, undefined),
  }),
);
const finds = fc.record({
  find: fc.constantFrom(...COLLECTIONS),
  limit: fc.constantFrom(1, 1, 3, 20, 150, 0),
  skip: fc.constantFrom(0, 0, 0, 2, 12),
  batchSize: fc.constantFrom(undefined, undefined, 1, 3),
  projection: fc.constantFrom(undefined, { rank: 1 }, { name: 0 }, { twice: { $add: ['$shard', '$shard'] } }),
});

test('rows, charges and the figures of the profiler are equal', async () => {
  const { regions, endpoint } = await openApiDeployment('mongo', { regions: ['A'] });
  const client = await regions.until(connectMongo(endpoint('A')));
  const run = (command) => regions.until(client.run(command));
  await run({
    customAction: 'CreateCollection',
    collection: 'sharded',
    shardKey: 'shard',
    offerThroughput: 24_000,
  });
  await run({
    createIndexes: 'expiring',
    indexes: [{ key: { _ts: 1 }, name: 'ttl', expireAfterSeconds: 1_000_000 }],
  });
  for (const name of COLLECTIONS) {
    await run({ createIndexes: name, indexes: INDEXES });
    await run({ insert: name, documents: Array.from({ length: 200 }, (_, n) => documentOf(n)) });
  }
  await regions.run(5_000);
  await run({ profile: 2 });
  const answerOf = async (command) => {
    const batches = [];
    for (let reply = await run(command); ;) {
      const { firstBatch, nextBatch = firstBatch, id } = reply.cursor;
      const { RequestCharge } = await run({ getLastRequestStatistics: 1 });
      batches.push({ rows: nextBatch, RequestCharge });
      if (id === 0) break;
      reply = await run({ getMore: id, collection: command.find });
    }
    const profile = { find: 'system.profile', filter: { 'command.find': command.find }, batchSize: 100_000 };
    const entry = (await run({ ...profile, sort: { $natural: -1 }, limit: 1 })).cursor.firstBatch[0];
    return { batches, figures: FIGURES.map((name) => entry[name]) };
  };
  const { items } = endpoint('A').engine;
  const { scan } = items;
  let isPlain = false;
  let ended = 0;
  const spy = vi.spyOn(items, 'scan').mockImplementation((request) => {
    if (request.endsWhenFull && !isPlain) ended++;
    return scan(isPlain ? { ...request, endsWhenFull: false } : request);
  });
  const change = async (name, chance) => {
    const { _id, shard } = documentOf(chance % 200);
    const update = (ranks) =>
      run({ update: name, updates: [{ q: { _id, shard }, u: { $set: { rank: ranks } } }] });
    if (chance % 4 === 0) await update(chance % 7);
    // An array changes the traits of two indexes.
    if (chance % 61 === 0 && name === 'plain') await update([1, 5]);
    if (chance % 29 !== 0) return;
    await run({ dropIndexes: name, index: 'rank' });
    await run({ createIndexes: name, indexes: INDEXES });
  };
  const property = fc.property(finds, shapes, fc.nat(), async (options, shape, chance) => {
    const command = { ...options, ...shape };
    await change(command.find, chance);
    isPlain = true;
    // The first run may learn of new traits, and pay for that.
    await run({ ...command, singleBatch: true });
    const plain = await answerOf(command);
    const scanned = await run({ ...command, hint: { $natural: 1 }, batchSize: 1_000 });
    isPlain = false;
    const short = await answerOf(command);
    expect(short).toEqual(plain);
    expect(short.batches.flatMap(({ rows }) => rows)).toEqual(scanned.cursor.firstBatch);
  });
  await fc.assert(property, { numRuns: runs(800) }).finally(() => spy.mockRestore());
  expect(ended).toBeGreaterThan(runs(800) / 10);
  await regions.close();
  expect(regions.failures).toEqual([]);
});
