/** Text and geospatial indexes find what a scan finds, and read little else. */
import { expect, test } from 'vitest';
import { Collection } from '../../../../src/api/mongo/catalog/collection.ts';
import { containerBodyOf, containerModelOf } from '../../../../src/api/mongo/catalog/container-definition.ts';
import { idsOf, openMongoRegions } from '../../../kit/mongo-regions.ts';
import { numbers, placeOf, point, square } from '../../../kit/mongo-shop.mjs';

const { regions, endpoint, run, find, aggregate } = await openMongoRegions({ regions: ['A'] });
const index = (key, more) =>
  run({ createIndexes: 'c', indexes: [{ key, name: Object.keys(key).join(), ...more }] });
const fill = (count, of) => run({ insert: 'c', documents: numbers(count, (_id) => ({ _id, ...of(_id) })) });
const ids = async (filter, more) => idsOf(await find('c', { filter, ...more })).sort((a, b) => a - b);
const examined = async (filter) =>
  (await run({ explain: { find: 'c', filter } })).executionStats.totalDocsExamined;
const SCAN = { hint: { $natural: 1 } };

const HUBS = [
  [0, 0],
  [180, 10],
  [30, 90],
  [-90, -45],
];
const sizeOf = (n) => [1e-4, 0.01, 1, 20, 40][n % 5];
const wrapped = ([x, y]) => [((x + 540) % 360) - 180, Math.min(y, 180 - y)];
/** Places at all scales around the origin, the date line and a pole. */
const spotOf = (n) =>
  wrapped(placeOf(n).map((at, axis) => HUBS[n % 4][axis] + (((at % 10) - 5) / 5) * sizeOf(n)));
const lineOf = (n) => ({ type: 'LineString', coordinates: [spotOf(n), spotOf(n + 20)] });
const triangleOf = (n) => ({ type: 'Polygon', coordinates: [[0, 20, 64, 0].map((by) => spotOf(n + by))] });
const SHAPES = [
  ...[spotOf, (n) => point(spotOf(n)), lineOf, triangleOf],
  (n) => ({ type: 'MultiPoint', coordinates: [spotOf(n), spotOf(n + 1)] }),
  (n) => ({ type: 'GeometryCollection', geometries: [lineOf(n), triangleOf(n + 1)] }),
  (n) => ({ x: spotOf(n)[0], y: spotOf(n)[1] }),
];

test.each(['2dsphere', '2d'])('a %s index finds what a scan finds', async (type) => {
  await index({ 'p.at': type, k: 1 });
  const shapeOf = (n) => (type === '2d' ? spotOf : SHAPES[n % 7])(n);
  await fill(140, (n) => ({
    k: n % 2,
    p: n % 3 ? { at: shapeOf(n) } : [{ at: shapeOf(n) }, { at: spotOf(n + 7) }],
  }));
  let found = 0;
  for (let n = 0; n < 20; n++) {
    const [at, size] = [spotOf(n), sizeOf(n)];
    const regions = [
      { $geometry: triangleOf(n) },
      { $centerSphere: [at, size / 20] },
      { $center: [at, size] },
      { $box: [at, spotOf(n + 20)] },
    ];
    const conditions = [
      ...regions.map(($geoWithin) => ({ $geoWithin })),
      ...[point(at), lineOf(n + 40), triangleOf(n + 4)].map(($geometry) => ({
        $geoIntersects: { $geometry },
      })),
    ];
    for (const condition of conditions) {
      const filter = { 'p.at': condition, ...(n % 3 === 0 && { k: 1 }) };
      const expected = await ids(filter, SCAN);
      found += expected.length;
      expect(await ids(filter), JSON.stringify(filter)).toEqual(expected);
    }
    const near = [
      { near: point(at) },
      { near: at },
      { near: point(at), minDistance: size * 1e4, maxDistance: size * 1e5 },
    ][n % 3];
    const stages = [
      { $geoNear: { ...near, distanceField: 'd' } },
      { $limit: n % 2 ? 100 : 7 },
      { $project: { _id: 0, d: 1 } },
    ];
    expect(await aggregate('c', stages)).toEqual(await aggregate('c', stages, SCAN));
  }
  expect(found).toBeGreaterThan(500);
});

test.each([[{ '$**': 'text' }], [{ k: 1, 'a.t': 'text' }]])(
  'the text index %j follows updates',
  async (key) => {
    await index(key, { default_language: 'german' });
    await fill(50, (n) => ({ k: 1, a: [{ t: ['Häuser', `w${n}x`] }] }));
    await regions.run(10_000);
    await run({
      update: 'c',
      updates: [{ q: { _id: 7 }, u: { $set: { a: { t: 'gatos', language: 'spanish' } } } }],
    });
    for (const waitMs of [0, 10_000]) {
      await regions.run(waitMs);
      for (const [$text, count] of [
        [{ $search: 'Haus' }, 49],
        [{ $search: 'w7x w8x' }, 1],
        [{ $search: 'gata', $language: 'es' }, 1],
        [{ $search: 'die' }, 0],
      ])
        expect([(await ids({ k: 1, $text })).length, await examined({ k: 1, $text })]).toEqual([
          count,
          count,
        ]);
    }
  },
);

test('the indexes of an earlier release answer correctly, until and while they get their keys', async () => {
  await index({ t: 'text' });
  await index({ at: '2dsphere' });
  const documentOf = (n) => ({ t: [`w${n}x`], at: square(placeOf(n), 0.01) });
  await fill(300, documentOf);
  const { engine } = endpoint('A');
  const path = { database: 'mongo', container: 'c' };
  const record = Object.values(engine.account.containers).find(
    (one) => one.definition.model?.api === 'mongo' && !one.dropped,
  );
  const schema = new Collection(path, record);
  await regions.until(
    engine.resources.replaceContainer(path, containerBodyOf('c', schema), undefined, {
      ...containerModelOf(schema, {}),
      sortedIndexes: [],
    }),
  );
  const costs = [];
  for (let n = 300; !(costs.at(-1) < 10); n++) {
    await run({ insert: 'c', documents: [{ _id: n, ...documentOf(n) }] });
    let cost = 0;
    for (const id of [n, n - 300]) {
      const $geometry = point(placeOf(id));
      for (const filter of [
        { $text: { $search: `w${id}x` } },
        { at: { $geoIntersects: { $geometry } } },
        { at: { $near: { $geometry, $maxDistance: 10 } } },
      ]) {
        cost += await examined(filter);
        expect(await ids(filter)).toEqual([id]);
      }
    }
    expect(costs.push(cost)).toBeLessThan(50);
    await regions.run(1000);
  }
  expect(costs[0]).toBeGreaterThan(300);
});

test('a text search treats accents, capitals and stop words as mongod does', async () => {
  await index({ t: 'text' });
  await fill(2, (n) => ({ t: 'the école Happy', language: n ? 'none' : 'en' }));
  await regions.run(10_000);
  for (const [$text, inEnglish, inNone] of [
    [{ $search: 'école', $diacriticSensitive: true }, [0, 1], [0, 1]],
    [{ $search: 'ecole' }, [], [0, 1]],
    [{ $search: 'Happy', $caseSensitive: true }, [0], [1]],
    [{ $search: 'école -the' }, [0, 1], []],
  ]) {
    expect(await ids({ $text })).toEqual(inEnglish);
    expect(await ids({ $text: { ...$text, $language: 'none' } })).toEqual(inNone);
  }
});

test('a collection of geometries is within a circle only with its points', async () => {
  await index({ at: '2dsphere' });
  await fill(3, (n) => ({
    at: { type: 'GeometryCollection', geometries: [point([50 * n, 0]), point([n > 1 ? 90 : 1, 0])] },
  }));
  for (const more of [{}, SCAN])
    expect(await ids({ at: { $geoWithin: { $centerSphere: [[0, 0], 0.1] } } }, more)).toEqual([0]);
});
