import { expect, onTestFinished, test } from 'vitest';
import { ServerProcess } from './kit/server-process.ts';
import { keyHeader, SqlClient } from './kit/sql-client.ts';

const COUNT = 2400;
const DEFINITION = {
  id: 'c',
  partitionKey: { paths: ['/pk'] },
  computedProperties: [{ name: 'twice', query: 'SELECT VALUE 2 * c.a FROM c' }],
  vectorEmbeddingPolicy: {
    vectorEmbeddings: [{ path: '/v', dataType: 'float32', dimensions: 2, distanceFunction: 'euclidean' }],
  },
  fullTextPolicy: { defaultLanguage: 'en-US', fullTextPaths: [{ path: '/text', language: 'en-US' }] },
  indexingPolicy: {
    includedPaths: ['/*', '/named/?', '/twice/?'].map((path) => ({ path })),
    excludedPaths: ['/v/*', '/text/*', '/at/*'].map((path) => ({ path })),
    compositeIndexes: [[{ path: '/a', order: 'descending' }, { path: '/b' }]],
    spatialIndexes: [{ path: '/at/*' }],
    fullTextIndexes: [{ path: '/text' }],
    vectorIndexes: [{ path: '/v', type: 'flat' }],
  },
};
const CLAUSES = {
  'range /named/?': 'WHERE c.named = 7',
  'range /twice/?': 'WHERE c.twice = 14',
  'range /odd/*': 'WHERE c.odd.n = 7',
  'composite /a DESC, /b ASC': 'ORDER BY c.a DESC, c.b',
  'fullText /text': "WHERE FullTextContains(c.text, 'word7')",
  'spatial /at/*': "WHERE ST_DISTANCE(c.at, {type: 'Point', coordinates: [7, 0]}) < 10",
  'vector /v': 'ORDER BY VectorDistance(c.v, [7, 1])',
};
const QUERY_HEADERS = {
  'content-type': 'application/query+json',
  'x-ms-documentdb-isquery': 'true',
  'x-ms-documentdb-query-enablecrosspartition': 'true',
  'x-orrery-merge-ranges': 'true',
};

test.each([[[]], [['--workers=2']]])('each index has its size, and counts its own uses %j', async (flags) => {
  const server = new ServerProcess(['--ephemeral', '--port=0', '--regions=One', '--json', ...flags]);
  onTestFinished(() => server.stop());
  const client = new SqlClient(JSON.parse(await server.firstLine()).endpoint);
  onTestFinished(() => client.close());
  const post = async (path, body, headers = {}) => {
    const { status, json } = await client.ask('POST', path, { body, headers });
    expect(status, json.message).toBeLessThan(300);
    return json;
  };
  await post('/dbs', { id: 'd' });
  await post('/dbs/d/colls', DEFINITION, { 'x-ms-offer-throughput': '20000' });
  const write = (n) => {
    const values = { a: n, b: n, named: n, odd: n % 2 ? { n } : undefined, text: `word${n}`, v: [n, 1] };
    const at = { type: 'Point', coordinates: [n % 90, 0] };
    return post('/dbs/d/colls/c/docs', { id: `${n}`, pk: `${n}`, at, ...values }, keyHeader(`${n}`));
  };
  for (let n = 0; n < COUNT; n += 40) await Promise.all(Array.from({ length: 40 }, (_, at) => write(n + at)));
  const figures = async () => {
    const { rows } = await post('/_statements/indexes', { database: 'd', container: 'c' });
    return Object.fromEntries(rows.map((row) => [`${row.kind} ${row.path}`, row]));
  };
  for (const [name, clause] of Object.entries(CLAUSES)) {
    const before = (await figures())[name];
    expect(before.uses, name).toBe(0);
    expect(before.bytes, name).toBeGreaterThan(10 * COUNT);
    await post('/dbs/d/colls/c/docs', { query: `SELECT TOP 3 c.id FROM c ${clause}` }, QUERY_HEADERS);
    expect((await figures())[name].uses, name).toBeGreaterThan(0);
  }
  const all = await figures();
  expect(all['range /pk/*']).toMatchObject({ entries: COUNT, uses: 0 });
  // Half of the items have two entries each: the object, and its number.
  expect(Math.abs(all['range /odd/*'].entries - COUNT)).toBeLessThan(COUNT / 5);
  expect([all['range /text/*'], all['other ']]).toEqual([undefined, undefined]);
});
