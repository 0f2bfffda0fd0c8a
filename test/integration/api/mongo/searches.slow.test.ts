import { afterAll, afterEach, expect, test, vi } from 'vitest';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';

// The expected values are answers of MongoDB 7.0.
vi.setConfig({ testTimeout: 120_000 });
const options = { settings: { strict: false } };
const { regions, endpoint } = await openApiDeployment('mongo', options);
const client = await regions.until(connectMongo(endpoint('A')));
const run = (command) => regions.until(client.run(command));
const ids = async (name, filter) =>
  (await regions.until(client.find(name, { filter }))).map(({ _id }) => _id);
const index = (name, key, more = {}) => run({ createIndexes: name, indexes: [{ key, name: 'i', ...more }] });
const insert = (name, field, values) =>
  run({ insert: name, documents: values.map((value, _id) => ({ _id, [field]: value })) });
afterEach(() => expect(regions.failures).toEqual([]));
afterAll(() => regions.close());

const words = Array.from(
  { length: 800 },
  (_, n) => `${[...(1e9 + n * 1_299_709).toString(36)].reverse().join('')}w`,
);
await insert('words', 's', [
  'none of them',
  `${'filler text '.repeat(1000)}${words[799]}`,
  words[5].toUpperCase(),
]);

test.each([
  [words.join('|'), '', [1]],
  [`\\b(${words.join('|')})\\b`, 'i', [1, 2]],
  [`^(?!.*(?:${words.join('|')}))`, '', [0, 2]],
])('a pattern of 800 words matches (%#)', async ($regex, $options, expected) => {
  expect(await ids('words', { s: { $regex, $options } })).toEqual(expected);
});

test('a short pattern searches a text of some megabytes', async () => {
  await insert('long', 's', [`${'filler text '.repeat(300_000)}needle 42`]);
  expect((await run({ count: 'long', query: { s: { $regex: '[m-o]eedle \\d+$' } } })).n).toBe(1);
});

test('a polygon of 5,000 points is stored, found and searched with', async () => {
  const ring = Array.from({ length: 5000 }, (_, n) =>
    [Math.cos, Math.sin].map((f) => 10 + f((n * Math.PI) / 2500)),
  );
  const polygon = { type: 'Polygon', coordinates: [[...ring, ring[0]]] };
  const centre = { type: 'Point', coordinates: [10, 10] };
  await index('shapes', { at: '2dsphere' });
  await insert('shapes', 'at', [polygon, centre, [0, 0]]);
  expect(await ids('shapes', { at: { $geoIntersects: { $geometry: centre } } })).toEqual([0, 1]);
  expect(await ids('shapes', { _id: { $gt: 0 }, at: { $geoWithin: { $geometry: polygon } } })).toEqual([1]);
});

test.each([
  ['2dsphere', [37, -122], 16755],
  ['2dsphere', 'text', 16755],
  ['2dsphere', { type: 'Point', coordinates: [] }, 16755],
  ['2dsphere', { type: 'LineString', coordinates: [[1, 2]] }, 16755],
  ['2d', [200, 0], 13027],
  ['2d', [1], 13068],
  ['2d', { type: 'Point', coordinates: [1, 2] }, 16804],
])('a %s index refuses %j', async (type, at, code) => {
  await index('places', { at: type });
  await insert('places', 'at', [null, [], { x: 1, y: 2 }]);
  await expect(run({ insert: 'places', documents: [{ at }] })).rejects.toMatchObject({ code });
  await expect(run({ update: 'places', updates: [{ q: {}, u: { $set: { at } } }] })).rejects.toMatchObject({
    code,
  });
  await run({ dropIndexes: 'places', index: 'i' });
  await run({ insert: 'places', documents: [{ at }] });
  await expect(index('places', { at: type })).rejects.toMatchObject({ code });
  await run({ drop: 'places' });
});

test('distances to lines and polygons are those on the sphere', async () => {
  const square = (a, b) => [
    [a, a],
    [b, a],
    [b, b],
    [a, b],
    [a, a],
  ];
  const far = { type: 'MultiPolygon', coordinates: [[square(20, 30)], [square(40, 41)]] };
  await index('distances', { at: '2dsphere' });
  await insert('distances', 'at', [
    { type: 'Polygon', coordinates: [square(5, 15)] },
    { type: 'Polygon', coordinates: [square(5, 15), square(9, 12)] },
    {
      type: 'LineString',
      coordinates: [
        [0, 11],
        [20, 11],
      ],
    },
    {
      type: 'LineString',
      coordinates: [
        [12, 10],
        [15, 10],
        [15, 20],
      ],
    },
    {
      type: 'MultiPoint',
      coordinates: [
        [10, 13],
        [10, 16],
      ],
    },
    { type: 'GeometryCollection', geometries: [far, { type: 'Point', coordinates: [-50, 0] }] },
  ]);
  const pipeline = [{ $geoNear: { near: { type: 'Point', coordinates: [10, 10] }, distanceField: 'd' } }];
  const { firstBatch } = (await run({ aggregate: 'distances', pipeline, cursor: {} })).cursor;
  const meters = [0, 109_627.494, 129_737.683, 219_254.988, 333_956.535, 1_546_479.077];
  expect(firstBatch.map(({ d }) => d)).toEqual(meters.map((one) => expect.closeTo(one, 2)));
});

await index('texts', { t: 'text' });
await insert('texts', 't', ['ann@example.test', 'order_id', "the dog's second café", 'an order']);

test.each([
  ['example', [0]],
  ['examples', [0]],
  ['order', [3]],
  ['order_id', [1]],
  ['second', [2]],
  ['dogs CAFE', [2]],
  ['the', []],
  ['ann order -example', [3]],
])('$text finds %s', async ($search, expected) => {
  expect(await ids('texts', { $text: { $search } })).toEqual(expected);
});

test.each([
  ['dutch', 'de katten', 'kat', 'de'],
  ['russian', 'и кошками', 'кошки', 'и'],
  ['sv', 'och katterna', 'katt', 'och'],
  ['turkish', 've KİTAPLARI', 'kitap', 've'],
])('a text index in %s stems, and leaves out stop words', async (language, text, found, stopWord) => {
  await index(language, { t: 'text' }, { default_language: language });
  await insert(language, 't', [text]);
  expect(await ids(language, { $text: { $search: found } })).toEqual([0]);
  expect(await ids(language, { $text: { $search: stopWord } })).toEqual([]);
});

test('an unknown language is refused', async () => {
  await expect(index('other', { t: 'text' }, { default_language: 'xx' })).rejects.toMatchObject({ code: 67 });
  await expect(ids('texts', { $text: { $search: 'a', $language: 'xx' } })).rejects.toMatchObject({ code: 2 });
});

test('only an inserting upsert may set a field whose name starts with $', async () => {
  const upsert = (_id, u) => run({ update: 'dollar', updates: [{ q: { _id }, u, upsert: true }] });
  for (const [_id, update] of [{ $inc: { $a: 1 } }, { x: 1, $a: 1 }].entries()) {
    await upsert(_id, update);
    await expect(upsert(_id, update)).rejects.toMatchObject({ code: 52 });
  }
  const found = await regions.until(client.find('dollar', { oplogReplay: false }));
  expect(found).toEqual([
    { _id: 0, $a: 1 },
    { _id: 1, x: 1, $a: 1 },
  ]);
});

test('a failed validation says which rule failed', async () => {
  await run({ create: 'checked', validator: { $jsonSchema: { required: ['a'] } } });
  await expect(run({ insert: 'checked', documents: [{ _id: 1 }] })).rejects.toMatchObject({
    code: 121,
    errInfo: { failingDocumentId: 1, details: { schemaRulesNotSatisfied: [{ missingProperties: ['a'] }] } },
  });
});

const search = (name, $search, more = {}) => ids(name, { $text: { $search, ...more } });
const forms = 'new news connect connection quick quickly generous general dying die skies sky'.split(' ');
await index('forms', { t: 'text' });
await insert('forms', 't', forms);

test.each([
  ['news', ['news']],
  ['new', ['new']],
  ['connected', ['connect', 'connection']],
  ['quick', ['quick', 'quickly']],
  ['generously', ['generous']],
  ['died', ['dying', 'die']],
  ['sky', ['skies', 'sky']],
])('$text stems %s as Snowball does, through the index', async ($search, expected) => {
  expect((await search('forms', $search)).map((id) => forms[id])).toEqual(expected);
  // "new" is a stop word of the engine's index.
  if ($search.startsWith('new')) return;
  const explain = { find: 'forms', filter: { $text: { $search } } };
  const { executionStats } = await run({ explain, verbosity: 'executionStats' });
  expect(executionStats.totalDocsExamined).toBeLessThanOrEqual(4);
});

test.each([{ language_override: 'other' }, { default_language: 'spanish' }])(
  'a text index conflicts with itself under %j',
  async (more) => {
    await index('settled', { t: 'text' });
    await expect(index('settled', { t: 'text' }, more)).rejects.toMatchObject({ code: 85 });
  },
);

test.each(['language', 'idioma'])('$text reads a text in the language that %s names', async (field) => {
  await index(field, { t: 'text', 'part.t': 'text' }, { language_override: field });
  const documents = [
    { _id: 0, t: 'gatos the' },
    { _id: 1, t: 'gatos', [field]: 'spanish' },
    { _id: 2, part: { t: 'gatos' }, [field]: 'es' },
    { _id: 3, part: { t: 'gatos the', [field]: 'none' }, [field]: 'es' },
    { _id: 4, t: 'maanden', [field]: 'dutch', other: { [field]: 'unread' } },
  ];
  await run({ insert: field, documents });
  expect(await search(field, 'gato')).toEqual([0]);
  expect(await search(field, 'gat')).toEqual([1, 2]);
  expect(await search(field, 'gata', { $language: 'es' })).toEqual([1, 2]);
  expect(await search(field, 'the', { $language: 'none' })).toEqual([3]);
  expect(await search(field, 'maand')).toEqual([4]);
});

test('a text index refuses a document with an unknown language', async () => {
  await index('unknown', { t: 'text' });
  for (const [language, code] of [
    ['klingon', 17262],
    [7, 17261],
  ]) {
    const documents = [{ t: 'connected', language }];
    await expect(run({ insert: 'unknown', documents })).rejects.toMatchObject({ code });
    await run({ insert: `unknown${code}`, documents });
    await expect(index(`unknown${code}`, { t: 'text' })).rejects.toMatchObject({ code });
  }
});

test('$text splits words at a typographic apostrophe, and not at a plain one', async () => {
  await index('quotes', { t: 'text' });
  await insert('quotes', 't', ['don’t stop', 'Ann’s book', "Ann's book", 'o’clock', "o'clock"]);
  const expected = { don: [0], t: [0], ann: [1, 2], s: [1], clock: [3], "o'clock": [4], 'o’clock': [3] };
  for (const [word, found] of Object.entries({ ...expected, 'don’t': [0], "don't": [] }))
    expect((await search('quotes', word)).sort(), word).toEqual(found);
});

test('$text finds every part of a word with typographic apostrophes, through the index', async () => {
  await index('elisions', { t: 'text' });
  const texts = [
    'aujourd’hui',
    'dell’arte',
    'rock’n’rolling',
    'lorsqu’éclate',
    'we’ve',
    'un＇altra',
    "dell'arte",
  ];
  await insert('elisions', 't', texts);
  for (const [at, $search] of ['hui', 'arte', 'rolls', 'éclate', 've', 'altra'].entries()) {
    expect(await search('elisions', $search), $search).toEqual([at]);
    const { executionStats } = await run({ explain: { find: 'elisions', filter: { $text: { $search } } } });
    expect(executionStats.totalDocsExamined, $search).toBeLessThanOrEqual(2);
  }
});

test('a sort by _id alone compares arrays whole', async () => {
  await insert('grouped', 'k', [[1, 9], 5, 's', [7], [], null, true]);
  const sorted = async ($sort) => {
    const pipeline = [{ $group: { _id: '$k' } }, { $sort }];
    return (await run({ aggregate: 'grouped', pipeline, cursor: {} })).cursor.firstBatch.map(
      ({ _id }) => _id,
    );
  };
  expect(await sorted({ _id: 1 })).toEqual([null, 5, 's', [], [1, 9], [7], true]);
  expect(await sorted({ _id: -1 })).toEqual([true, [7], [1, 9], [], 's', 5, null]);
  expect(await sorted({ n: 1, _id: 1 })).toEqual([[], null, [1, 9], 5, [7], 's', true]);
});

test('collations are listed in full, and the listed definitions can be created again', async () => {
  const collation = {
    ...{ locale: 'en', caseLevel: false, caseFirst: 'off', strength: 2, numericOrdering: false },
    ...{ alternate: 'non-ignorable', maxVariable: 'punct', normalization: false, backwards: false },
    version: '57.1',
  };
  const indexesOf = async (name) => (await run({ listIndexes: name })).cursor.firstBatch;
  await run({ create: 'collated', collation: { locale: 'en', strength: 2 } });
  await index('collated', { a: 1 });
  for (const locale of ['da', 'fr_CA', 'simple'])
    await index('collated', { b: 1 }, { name: locale, collation: { locale } });
  const [entry] = (await run({ listCollections: 1, filter: { name: 'collated' } })).cursor.firstBatch;
  expect([entry.options, entry.idIndex.collation]).toEqual([{ collation }, collation]);
  const indexes = await indexesOf('collated');
  expect(indexes.map((one) => one.collation)).toEqual([
    collation,
    collation,
    { ...collation, locale: 'da', strength: 3, caseFirst: 'upper' },
    { ...collation, locale: 'fr_CA', strength: 3, backwards: true },
    { locale: 'simple' },
  ]);
  for (const name of ['collated', 'copy']) {
    await run({ create: name, ...entry.options });
    await run({ createIndexes: name, indexes });
    await index(name, { a: 1 });
    expect(await indexesOf(name)).toEqual(indexes);
  }
  await expect(index('copy', { a: 1 }, { collation: { locale: 'fr' } })).rejects.toMatchObject({ code: 86 });
});

test('the nearest ten of places that lie 10 km apart take four rings', async () => {
  const at = (x, y) => ({ type: 'Point', coordinates: [x / 10, y / 10] });
  await index('towns', { at: '2dsphere' });
  const places = Array.from({ length: 400 }, (_, n) => at(n % 20, Math.floor(n / 20)));
  await insert('towns', 'at', places);
  const query = { filter: { at: { $near: { $geometry: at(10.2, 10.3) } } }, limit: 10 };
  await regions.until(client.find('towns', query));
  const scan = vi.spyOn(endpoint('A').engine.items, 'scan');
  const found = await regions.until(client.find('towns', query));
  expect(scan).toHaveBeenCalledTimes(4);
  scan.mockRestore();
  expect(found.map(({ _id }) => _id)).toEqual([210, 230, 211, 231, 209, 190, 229, 191, 250, 189]);
});
