import { afterAll, afterEach, expect, test, vi } from 'vitest';
import { termSteps } from '../../../../src/api/mongo/match/text-terms.ts';
import { VALUE_TESTS } from '../../../../src/api/mongo/match/value-tests.ts';
import { EARTH } from '../../../../src/index/index.ts';
import { CooperativeScheduler } from '../../../../src/runtime/index.ts';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';

vi.setConfig({ testTimeout: 120_000 });
const { regions, endpoint } = await openApiDeployment('mongo', { regions: ['A'] });
const client = await regions.until(connectMongo(endpoint('A')));
const run = (command) => regions.until(client.run(command));
const idsOf = async (command) => (await run(command)).cursor.firstBatch.map(({ _id }) => _id);
const NUMBERS = [...Array(5_000).keys()];
afterEach(() => vi.restoreAllMocks());
afterAll(() => regions.close());

/** Returns a function that gives the most calls of a method between two offers to yield. */
function watchCalls(object, method) {
  const spy = vi.spyOn(object, method);
  const { begin } = CooperativeScheduler.prototype;
  let most = 0;
  vi.spyOn(CooperativeScheduler.prototype, 'begin').mockImplementation(function (ms) {
    const turn = begin.call(this, ms);
    return () => {
      most = Math.max(most, spy.mock.calls.length);
      spy.mockClear();
      return turn();
    };
  });
  return () => Math.max(most, spy.mock.calls.length) || Number.NaN;
}

test('a long $or is compiled in steps', async () => {
  await run({
    insert: 'or',
    documents: [
      { _id: 1, a: 'w4999' },
      { _id: 2, a: 'W7' },
    ],
  });
  const $or = NUMBERS.map((n) => ({ a: { $eq: `w${n}` } }));
  const most = watchCalls(VALUE_TESTS, '$eq');
  expect(await idsOf({ find: 'or', filter: { $or } })).toEqual([1]);
  expect(await idsOf({ aggregate: 'or', pipeline: [{ $match: { $nor: $or } }], cursor: {} })).toEqual([2]);
  expect((await run({ update: 'or', updates: [{ q: { $or }, u: { $set: { b: 1 } } }] })).n).toBe(1);
  expect(most()).toBeLessThan(100);
  expect(await idsOf({ find: 'or', filter: { $or }, collation: { locale: 'en', strength: 2 } })).toEqual([
    1, 2,
  ]);
  const withVariable = { $or: [...$or, { $expr: { $eq: ['$_id', '$$id'] } }] };
  expect(await idsOf({ find: 'or', filter: withVariable, let: { id: 2 } })).toEqual([1, 2]);
  await expect(run({ find: 'or', filter: { $or: [...$or, { a: { $no: 1 } }] } })).rejects.toMatchObject({
    code: 2,
  });
});

test('a large polygon is read in steps, in a filter and in a document', async () => {
  const corners = NUMBERS.map((n) =>
    [Math.cos, Math.sin].map((wave) => wave((2 * Math.PI * n) / NUMBERS.length)),
  );
  const polygonOf = (ring) => ({ type: 'Polygon', coordinates: [[...ring, ring[0]]] });
  const point = { type: 'Point', coordinates: [0, 0] };
  await run({ createIndexes: 'areas', indexes: [{ name: 'g', key: { g: '2dsphere' } }] });
  await run({
    insert: 'points',
    documents: [
      { _id: 1, g: point },
      { _id: 2, g: [5, 5] },
    ],
  });
  const most = watchCalls(EARTH, 'segment');
  const documents = [corners, corners.with(9, [-2, 0])].map((ring, _id) => ({ _id, g: polygonOf(ring) }));
  await expect(run({ insert: 'areas', documents })).rejects.toMatchObject({ code: 16755 });
  expect(await idsOf({ find: 'areas', filter: { g: { $geoIntersects: { $geometry: point } } } })).toEqual([
    0,
  ]);
  expect(
    await idsOf({ find: 'points', filter: { g: { $geoWithin: { $geometry: polygonOf(corners) } } } }),
  ).toEqual([1]);
  expect(most()).toBeLessThan(2_000);
});

test('a long text is split between its words', () => {
  const [words, found] = [NUMBERS.map((n) => `o'w${n}`), []];
  const steps = termSteps(
    words.join(' '),
    (text) => text.trim().split(' '),
    (term) => found.push(term),
  );
  expect([...steps].length).toBeGreaterThan(15);
  expect(found).toEqual(words);
});

test('a long text is found before and after each flush', async () => {
  await run({ createIndexes: 'texts', indexes: [{ name: 't', key: { t: 'text' } }] });
  const search = ($search) => idsOf({ find: 'texts', filter: { $text: { $search } } });
  for (const [last, other] of [
    ['fox', 'hen'],
    ['hen', 'fox'],
  ]) {
    const u = { t: `${NUMBERS.join(' word')} ${last}` };
    await run({ update: 'texts', updates: [{ q: { _id: 1 }, u, upsert: true }] });
    for (const waitMs of [0, 15_000]) {
      await regions.run(waitMs);
      expect([await search(last), await search(other), await search(`word7 -${last}`)]).toEqual([
        [1],
        [],
        [],
      ]);
    }
  }
});
