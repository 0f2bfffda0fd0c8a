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
