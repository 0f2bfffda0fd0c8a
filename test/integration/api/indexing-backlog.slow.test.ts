import { expect, onTestFinished, test, vi } from 'vitest';
import { LazyTerms } from '../../../src/partition/index.ts';
import { openApiDeployment } from '../../kit/api-deployment.ts';
import { EngineDeployment } from '../../kit/engine-deployment.ts';
import { connectMongo } from '../../kit/mongo-client.ts';
import { KEY_P, sqlClient } from '../../kit/sql-client.ts';

// Computing the terms of the unflushed items takes three times the operation timeout.

const NUMBERS = [...Array(60).keys()];
const pointOf = (n) => ({ type: 'Point', coordinates: [n, 0] });

function slowIndexing(passTime) {
  const { advance } = LazyTerms.prototype;
  onTestFinished(() => vi.restoreAllMocks());
  return vi.spyOn(LazyTerms.prototype, 'advance').mockImplementation(function (body) {
    passTime(250);
    advance.call(this, body);
  });
}

test.each([
  'c.n > 58',
  'FullTextContains(c.t, "w59")',
  `ST_DISTANCE(c.g, ${JSON.stringify(pointOf(59))}) < 10`,
])('NoSQL answers %s', async (condition) => {
  const deployment = await EngineDeployment.open();
  onTestFinished(() => deployment.close());
  await deployment.makeContainer({
    fullTextPolicy: { defaultLanguage: 'en-US', fullTextPaths: [{ path: '/t', language: 'en-US' }] },
    indexingPolicy: {
      includedPaths: [{ path: '/*' }],
      fullTextIndexes: [{ path: '/t' }],
      spatialIndexes: [{ path: '/g/*' }],
    },
  });
  const client = sqlClient(deployment);
  await Promise.all(NUMBERS.map((n) => client.upsert({ id: `${n}`, n, t: `w${n}`, g: pointOf(n) })));
  const advance = slowIndexing((ms) => {
    deployment.stoodStillMs += ms;
  });
  expect(await client.rows(`SELECT VALUE c.n FROM c WHERE ${condition}`, 10, KEY_P)).toEqual([59]);
  expect(advance).toHaveBeenCalledTimes(NUMBERS.length);
});

test('a NoSQL query ends, although writers add items as fast as it indexes them', async () => {
  const deployment = await EngineDeployment.open();
  onTestFinished(() => deployment.close());
  await deployment.makeContainer();
  const client = sqlClient(deployment);
  const writes = NUMBERS.map((n) => client.upsert({ id: `${n}`, n }));
  await Promise.all(writes);
  const advance = slowIndexing((ms) => {
    deployment.stoodStillMs += ms;
    // These writes may time out, because the clock jumps.
    if (writes.length < 400) writes.push(client.upsert({ id: `late ${writes.length}`, n: 0 }).catch(String));
  });
  expect(await client.rows('SELECT VALUE c.n FROM c WHERE c.n > 58', 10, KEY_P)).toEqual([59]);
  expect(advance).toHaveBeenCalledTimes(NUMBERS.length);
  advance.mockRestore();
  await Promise.all(writes);
});

test.each([{ $text: { $search: 'w59' } }, { g: { $near: { $geometry: pointOf(59), $maxDistance: 10 } } }])(
  'MongoDB answers %j, unless maxTimeMS ends it',
  async (filter) => {
    const { regions, endpoint } = await openApiDeployment('mongo', { regions: ['A'] });
    onTestFinished(() => regions.close());
    const client = await regions.until(connectMongo(endpoint('A')));
    const run = (command) => regions.until(client.run(command));
    await run({
      createIndexes: 'c',
      indexes: [
        { name: 't', key: { t: 'text' } },
        { name: 'g', key: { g: '2dsphere' } },
      ],
    });
    await regions.run(5_000);
    await run({ insert: 'c', documents: NUMBERS.map((n) => ({ _id: n, t: `w${n}`, g: pointOf(n) })) });
    const { runtime } = regions.region('A');
    const monotonicMs = runtime.monotonicMs.bind(runtime);
    const advance = slowIndexing(() => undefined);
    vi.spyOn(runtime, 'monotonicMs').mockImplementation(
      () => monotonicMs() + 250 * advance.mock.calls.length,
    );
    await expect(run({ find: 'c', filter, maxTimeMS: 1_000 })).rejects.toMatchObject({ code: 50 });
    expect(advance.mock.calls.length).toBeLessThan(20);
    expect((await run({ find: 'c', filter })).cursor.firstBatch).toMatchObject([{ _id: 59 }]);
    expect(advance).toHaveBeenCalledTimes(NUMBERS.length);
  },
);
