import { afterAll, beforeAll, expect, test } from 'vitest';
import { EngineDeployment } from '../../../kit/engine-deployment.ts';
import { KEY_P, sqlClient } from '../../../kit/sql-client.ts';
import { watchReads } from '../../../kit/watched-reads.ts';

// Reading all items takes more than twice the operation timeout.

const COUNT = 1_200;
const COUNTING = 'SELECT VALUE COUNT(1) FROM c WHERE c.x.n > 0';
const JS = (version: string) => ({
  'user-agent': `Node.js/20 azure-cosmos-js/${version}`,
  'x-ms-documentdb-partitionkeyrangeid': '0',
});

let deployment: EngineDeployment;
let client: ReturnType<typeof sqlClient>;

beforeAll(async () => {
  deployment = await EngineDeployment.open();
  const excludedPaths = [{ path: '/x/*' }];
  const compositeIndexes = [[{ path: '/k' }, { path: '/id' }]];
  await deployment.makeContainer({
    indexingPolicy: { includedPaths: [{ path: '/*' }], excludedPaths, compositeIndexes },
  });
  client = sqlClient(deployment);
  for (let n = 0; n < COUNT; n++)
    await client.upsert({ id: `${n}`, k: n % 7, x: { n, g: n % 5, v: [n, 1], text: `w${n % 9} w${n % 4}` } });
  await deployment.region(1).pull(deployment.region(0));
});
afterAll(() => deployment.close());

function slowly() {
  return watchReads((count) => {
    deployment.stoodStillMs += Math.min(1_100, 20 * count);
  }).counts;
}

const tokenOf = (page) => ({ 'x-ms-continuation': page.headers['x-ms-continuation'] });

test.each([
  COUNTING,
  'SELECT SUM(c.x.n) s, AVG(c.x.n) a, MIN(c.x.g) m, MAKESET(c.x.g) l FROM c',
  'SELECT VALUE COUNT(1) + 1 FROM c WHERE c.x.n + 1 < 0',
  'SELECT c.x.g, COUNT(1) k FROM c GROUP BY c.x.g',
  'SELECT c.x.g, MAX(c.x.n) m FROM c GROUP BY c.x.g ORDER BY c.x.g DESC OFFSET 1 LIMIT 3',
  'SELECT VALUE COUNT(1) FROM (SELECT DISTINCT c.x.g FROM c) d',
  'SELECT DISTINCT VALUE c.x.g FROM c',
  'SELECT VALUE c.id FROM c WHERE c.x.n > 5 OFFSET 1150 LIMIT 3',
  'SELECT VALUE c.id FROM c WHERE c.x.n % 400 = 3 ORDER BY c.k DESC',
  'SELECT VALUE c.id FROM c WHERE c.x.n % 400 = 3 ORDER BY c.k, c.id',
  'SELECT TOP 3 VALUE c.id FROM c ORDER BY VectorDistance(c.x.v, [700, 1], true, {distanceFunction: "euclidean"})',
  'SELECT TOP 2 c.id FROM c ORDER BY RANK RRF(FullTextScore(c.x.text, "w3"), FullTextScore(c.x.text, "w8"))',
])('%s', async (query) => {
  const expected = await client.rows(query, 2, KEY_P);
  const counts = slowly();
  const startMs = deployment.stoodStillMs;
  expect(await client.rows(query, 2, KEY_P)).toEqual(expected);
  expect(deployment.stoodStillMs - startMs).toBeGreaterThan(5_000);
  expect(counts.openSources).toBe(0);
});

test.each([
  'SELECT c.x.g, COUNT(1) k FROM c GROUP BY c.x.g',
  'SELECT DISTINCT VALUE c.x.g FROM c WHERE c.x.n > 600',
])('writes between the pages do not repeat the scan of %s', async (query) => {
  const counts = slowly();
  const rows = [];
  let page = { headers: {} };
  do {
    page = await client.query(query, { ...tokenOf(page), 'x-ms-max-item-count': '2' });
    rows.push(...page.json.Documents);
    await client.upsert({ id: '0', k: 0, x: { n: 0, g: 0 } });
  } while (page.headers['x-ms-continuation'] !== undefined);
  expect(rows).toHaveLength(5);
  // A page of distinct rows loads the rest of its last batch again.
  expect(counts.items).toBeLessThan(1.3 * COUNT);
});

test('a region that lacks the suspended query starts it again, and each region resumes its own', async () => {
  const counts = slowly();
  const clients = [client, sqlClient(deployment, { region: 1 })];
  let page = await client.query(COUNTING);
  expect(page.json.Documents).toEqual([]);
  for (let turn = 1; page.headers['x-ms-continuation'] !== undefined; turn++)
    page = await clients[turn % 2].query(COUNTING, tokenOf(page));
  expect(page.json.Documents).toEqual([COUNT - 1]);
  expect(counts.items).toBeLessThanOrEqual(2 * COUNT);
});

test('other parameters do not resume a suspended query', async () => {
  slowly();
  const above = (value) => ({
    query: 'SELECT VALUE COUNT(1) FROM c WHERE c.x.n >= @n',
    parameters: [{ name: '@n', value }],
  });
  let page = await client.query(above(0));
  while (page.headers['x-ms-continuation'] !== undefined)
    page = await client.query(above(1_000), tokenOf(page));
  expect(page.json.Documents).toEqual([COUNT - 1_000]);
});

test('the JavaScript client gets no empty page among the groups of a plan', async () => {
  slowly();
  const part = 'SELECT [{"item": c.x.g}] AS groupByItems, {"k": {"item": COUNT(1)}} AS payload FROM c';
  const pages = await client.pages(`${part} WHERE c.x.n + 1 < 0 GROUP BY c.x.g`, 9, JS('4.10.1'));
  expect(pages.length).toBeGreaterThan(1);
  for (const page of pages) expect(page).toEqual([null]);
  const own = await client.rows('SELECT VALUE [{"item": COUNT(c.x.n)}] FROM c', 9, { 'user-agent': 'other' });
  expect(own).toEqual([[{ item: COUNT }]]);
});

test('a JavaScript client that stops at an empty page of a ranking waits for its rows', async () => {
  slowly();
  const ranking = 'SELECT TOP 2 VALUE c.id FROM c ORDER BY VectorDistance(c.x.v, [1, 0])';
  const pages = await client.pages(ranking, 9, JS('4.10.1'));
  expect(pages[0]).toEqual([]);
  expect(await client.pages(ranking, 9, JS('4.9.3'))).toEqual([pages.flat()]);
});

test('a read that stalls for a whole timeout gets a 408 that speaks of no write', async () => {
  const { counts } = watchReads(() => {
    deployment.stoodStillMs += 6_000;
  });
  const { status, text } = await client.query(COUNTING);
  expect([status, counts.openSources]).toEqual([408, 0]);
  expect(text).toContain('The read did not end within 5000 ms; it changed nothing.');
});

test('stopping the engine releases the snapshots of suspended queries', async () => {
  const counts = slowly();
  await client.query(COUNTING);
  expect(counts.openSources).toBe(1);
  deployment.region(0).parts.stop();
  await deployment.eventually(() => expect(counts.openSources).toBe(0));
});
