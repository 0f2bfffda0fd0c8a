import { afterEach, describe, expect, test } from 'vitest';
import { EngineDeployment } from '../../../kit/engine-deployment.ts';
import { DOCS, KEY_P, sqlClient } from '../../../kit/sql-client.ts';

const IDS = 'SELECT VALUE c.id FROM c';
const POLICY = {
  indexingPolicy: {
    includedPaths: [{ path: '/*' }, { path: '/twice/?' }],
    excludedPaths: [{ path: '/hidden/*' }],
    compositeIndexes: [[{ path: '/n' }, { path: '/m' }]],
  },
  computedProperties: [{ name: 'twice', query: 'SELECT VALUE c.n * 2 FROM c' }],
};
let deployment: EngineDeployment;
let client: ReturnType<typeof sqlClient>;
const flush = () => deployment.region(0).host.drain();

/** The id of an item is its index. */
async function open(items, throughput?) {
  deployment = await EngineDeployment.open({ regions: ['A'] });
  await deployment.makeContainer(POLICY, throughput);
  client = sqlClient(deployment);
  await Promise.all(items.map((item, id) => client.upsert({ id: `${id}`, ...item })));
}

async function loadedBy(spec) {
  const headers = { 'x-ms-documentdb-populatequerymetrics': 'true', 'x-ms-max-item-count': '5' };
  const page = await client.query(spec, headers);
  expect(page.json.Documents).toHaveLength(5);
  return Number(/retrievedDocumentCount=(\d+)/.exec(page.headers['x-ms-documentdb-query-metrics'])[1]);
}

afterEach(() => deployment.close());

describe('items that lack the sort key', () => {
  test.each([
    ['c.n', '1320'],
    ['c.n DESC', '0231'],
    ['c.nope', '0123'],
    ['c.n, c.m', '3120'],
    ['c.twice', '1320'],
    ['c.marks[1]', '2310'],
    ['c.marks[0].x DESC', '2310'],
  ])('sort lowest by %s', async (order, ids) => {
    await open([{ n: 2, marks: [0, 9] }, { m: 1, marks: [5, 3] }, { n: 1, marks: [{ x: 1 }] }, {}]);
    for (const size of [1, 3, 100]) {
      for (const headers of [{}, KEY_P])
        expect((await client.rows(`${IDS} ORDER BY ${order}`, size, headers)).join('')).toBe(ids);
      await flush();
    }
  });

  test('are tracked through updates and deletes, flushed or not', async () => {
    await open([{ n: 1 }, {}, {}, { n: 0 }, {}]);
    await flush();
    const sorted = async () => (await client.rows(`${IDS} ORDER BY c.n`, 2)).join('');
    expect(await sorted()).toBe('12430');
    await client.upsert({ id: '0' });
    await client.upsert({ id: '1', n: 5 });
    await client.send(`DELETE ${DOCS}/2`, '', KEY_P);
    expect(await sorted()).toBe('0431');
    await flush();
    expect(await sorted()).toBe('0431');
  });

  test.each(['ASC', 'DESC'])('are merged over several ranges, %s', async (direction) => {
    await open(
      Array.from({ length: 30 }, (_, n) => ({ pk: `${n}`, ...(n >= 20 && { n }) })),
      30_000,
    );
    await flush();
    const rows = await client.rows(`SELECT * FROM c ORDER BY c.n ${direction}`, 3, {
      'x-orrery-merge-ranges': 'true',
    });
    if (direction === 'DESC') rows.reverse();
    expect(rows.map(({ n }) => n)).toEqual(Array.from({ length: 30 }, (_, n) => (n >= 20 ? n : undefined)));
    expect(new Set(rows.map(({ id }) => id)).size).toBe(30);
  });

  test('are found without loading other items', async () => {
    await open(Array.from({ length: 1_200 }, (_, n) => ({ all: n, ...(n % 500 !== 499 && { n }) })));
    await flush();
    for (const order of ['c.all', 'c.n', 'c.n DESC', 'c.nope', 'c.nope DESC'])
      expect(await loadedBy(`SELECT TOP 5 * FROM c ORDER BY ${order}`), order).toBe(5);
  });

  test('rank last by a full-text score', async () => {
    await open([{}, { text: 'lake' }, { text: 'bicycle' }, { text: 'hill' }, { text: 'road' }]);
    const ranked = (path) =>
      client.rows(`SELECT TOP 9 VALUE c.id FROM c ORDER BY RANK FullTextScore(${path}, 'bicycle')`, 9, KEY_P);
    expect((await ranked('c.text')).join('')).toBe('21340');
    expect((await ranked('c.absent')).join('')).toBe('01234');
  });
});

test('sorting by an element of an excluded array is refused', async () => {
  await open([]);
  await expect(client.rows(`${IDS} ORDER BY c.hidden[0]`)).rejects.toThrow('is excluded');
});

describe('a resume filter', () => {
  const LONG = 'x'.repeat(900);
  const VALUES = [undefined, null, true, 1, 2, `${LONG}a`, `${LONG}b`, [1], { a: 1 }];
  const wireForm = (value) =>
    value === undefined
      ? []
      : Object(value) === value
        ? { type: Array.isArray(value) ? 'array' : 'object', low: 1, high: 2 }
        : value;

  test.each([
    ['ORDER BY c.n', {}],
    ['ORDER BY c.n DESC', {}],
    ['ORDER BY c.n DESC', KEY_P],
    ['ORDER BY c.n, c.m', {}],
    ['ORDER BY c.n DESC, c.m DESC', {}],
  ])('starts at any row of %s %j', async (order, headers) => {
    await open([...VALUES, ...VALUES].map((n) => ({ n, m: 0 })));
    await flush();
    const all = await client.rows(`SELECT * FROM c ${order}`);
    for (const [at, { n, _rid: rid }] of all.entries()) {
      const value = order.includes('c.m') ? [wireForm(n), 0] : [wireForm(n)];
      const tieEdge = at % 2 === 0 ? [{ exclude: false }, at] : [{ exclude: true }, at + 1];
      for (const [more, from] of [[{ rid, exclude: false }, at], [{ rid, exclude: true }, at + 1], tieEdge]) {
        const rows = await client.rows(
          { query: `${IDS} ${order}`, resumeFilter: { value, ...more } },
          3,
          headers,
        );
        expect(rows).toEqual(all.slice(from).map(({ id }) => id));
      }
    }
  });

  test('overrides an earlier continuation, and respects the condition', async () => {
    await open([0, 1, 2, 3, 4].map((n) => ({ n })));
    await flush();
    const query = `${IDS} WHERE c.n BETWEEN 1 AND 3 ORDER BY c.n`;
    const after = (n) => ({ query, resumeFilter: { value: [n], exclude: true } });
    const token = (await client.query(query, { 'x-ms-max-item-count': '1' })).headers['x-ms-continuation'];
    expect((await client.query(after(2), { 'x-ms-continuation': token })).json.Documents).toEqual(['3']);
    expect(await client.rows(after(-5))).toEqual(['1', '2', '3']);
    expect(await client.rows(after('a'))).toEqual([]);
  });

  test('seeks in the index', async () => {
    await open(Array.from({ length: 1_200 }, (_, n) => ({ n, m: 0 })));
    await flush();
    for (const [order, value] of [
      ['c.n', [1_100]],
      ['c.n, c.m', [1_100, 0]],
    ])
      expect(await loadedBy({ query: `${IDS} ORDER BY ${order}`, resumeFilter: { value } })).toBeLessThan(10);
  });

  test.each([1, { value: [] }, { value: [1, 2] }, { value: [[1]] }, { value: [1], rid: 'x' }])(
    'is refused as %j',
    async (resumeFilter) => {
      await open([]);
      expect(await client.query({ query: `${IDS} ORDER BY c.n`, resumeFilter })).toMatchObject({
        status: 400,
        text: expect.stringContaining('resumeFilter'),
      });
    },
  );
});

test('a merging client sees equal sort values where the server sees a tie', async () => {
  await open([{ n: [2] }, { n: [1] }]);
  const rows = await client.rows(
    'SELECT c._rid, [{item: c.n}] AS orderByItems, c.n AS payload FROM c ORDER BY c.n',
  );
  expect(rows).toMatchObject([[2], [1]].map((payload) => ({ orderByItems: [{ item: [] }], payload })));
});
