// Queries as the Java, Python, Go and Rust clients send them.
import { afterEach, describe, expect, test, vi } from 'vitest';
import { dueReport, rangesOf } from '../../../../src/account/index.ts';
import { partitionKeyRange } from '../../../../src/resource/index.ts';
import { EngineDeployment } from '../../../kit/engine-deployment.ts';
import { DOCS, KEY_P, sqlClient } from '../../../kit/sql-client.ts';

const [NEXT, RANGE, SIZE] = [
  'x-ms-continuation',
  'x-ms-documentdb-partitionkeyrangeid',
  'x-ms-max-item-count',
];
const JAVA = {
  'user-agent': 'azsdk-java-cosmos/4.81.0',
  'x-ms-documentdb-query-enablecrosspartition': undefined,
};
const PYTHON = { 'user-agent': 'azsdk-python-cosmos-async/4.17.1' };
const DELETE_KEY = 'POST /dbs/d/colls/c/operations/partitionkeydelete';
const PLAN = { 'x-ms-cosmos-is-query-plan-request': 'true' };
const embedding = (path) => ({ path, dataType: 'float32', dimensions: 2, distanceFunction: 'euclidean' });
const SEARCH = {
  vectorEmbeddingPolicy: { vectorEmbeddings: [embedding('/v'), embedding('/w')] },
  fullTextPolicy: { defaultLanguage: 'en-US', fullTextPaths: [{ path: '/t', language: 'de-DE' }] },
};
let deployment: EngineDeployment;
let client: ReturnType<typeof sqlClient>;

async function open(definition = {}, throughput?, settings?) {
  deployment = await EngineDeployment.open({ regions: ['A'], settings });
  await deployment.makeContainer(definition, throughput);
  client = sqlClient(deployment);
}
afterEach(() => deployment.close());

const container = () => deployment.directory.findContainer('d', 'c');
const numbers = (length) => Array.from({ length }, (_, n) => n);
const fill = (length, itemOf = (n) => ({ pk: `${n}` })) =>
  Promise.all(numbers(length).map((n) => client.upsert({ id: `${n}`, n, ...itemOf(n) })));
const withParameters = (query, values) => ({
  query,
  parameters: Object.entries(values).map(([name, value]) => ({ name: `@${name}`, value })),
});

function boundsOf(key) {
  const { min } = partitionKeyRange(container().definition.partitionKey, key);
  const max = (BigInt(`0x${min}`) + 1n).toString(16).padStart(min.length, '0');
  return { [RANGE]: '0', 'x-ms-start-epk': min, 'x-ms-end-epk': max };
}

async function split() {
  const range = { containerRid: container().rid, rangeId: '0' };
  await deployment.directory.execute({ kind: 'beginSplit', ...range });
  await deployment.region(0).parts.prepareSplits(container());
  await deployment.directory.execute({ kind: 'finishSplit', ...range });
  await deployment.region(0).parts.open(container());
}

async function merge() {
  const { directory } = deployment;
  const [rid] = Object.keys(directory.state.offers);
  await directory.execute({
    kind: 'replaceOffer',
    rid,
    throughput: { kind: 'manual', throughput: 400 },
    timeMs: 0,
  });
  const containerRid = container().rid;
  await directory.execute({ kind: 'beginMerge', containerRid, rangeId: '0' });
  const { epoch, regions } = directory.state;
  while (container().merges?.length) {
    const report = dueReport(container().merges[0], { epoch, origin: regions[0].origin, positions: {} });
    await directory.execute({ kind: 'reportMerge', containerRid, ...report });
  }
}

describe('the Java client', () => {
  test('gets weights with a decimal point', async () => {
    await open(SEARCH);
    const scores = `FullTextScore(c.t, '"componentWeights":[1]'), VectorDistance(c.v, [0,0]), VectorDistance(c.w, [0,0])`;
    const { text } = await client.query(
      `SELECT TOP 1 * FROM c ORDER BY RANK RRF(${scores}, [2, 0.25, -10])`,
      PLAN,
    );
    expect(text).toContain('"componentWeights":[2.0,0.25,10.0]');
    expect(text).not.toContain('[1.0]');
  });

  test('asks for a page of no rows', async () => {
    await open();
    await fill(2);
    expect(await client.rows('SELECT TOP 0 * FROM c', 0, { ...JAVA, [RANGE]: '0' })).toEqual([]);
  });

  test('gets the groups of all ranges without the cross-partition header', async () => {
    await open({}, 20_000);
    await fill(9);
    const plan = await client.query('SELECT VALUE COUNT(1) FROM (SELECT c.n FROM c GROUP BY c.n) x', PLAN);
    expect(await client.rows(plan.json.queryInfo.rewrittenQuery, 9, { ...JAVA, [RANGE]: '0' })).toEqual([9]);
  });
});

describe('the Python client', () => {
  test.each([
    ['split', split, ''],
    ['split', split, 'ORDER BY c.n'],
    ['merge', merge, ''],
    ['merge', merge, 'ORDER BY c.n'],
  ])('reads on in its former ranges after a %s', async (_, change, order) => {
    await open({}, 12_000);
    await fill(30);
    const query = `SELECT VALUE c.n FROM c ${order}`;
    expect(rangesOf(container())).toHaveLength(2);
    const first = await client.query(query, { ...PYTHON, [RANGE]: '0', [SIZE]: '5' });
    await change();
    const rest = await client.query(query, { ...PYTHON, [RANGE]: '0', [NEXT]: first.headers[NEXT] });
    const other = await client.rows(query, 5, { ...PYTHON, [RANGE]: '1' });
    const all = [...first.json.Documents, ...rest.json.Documents, ...other];
    expect(all.sort((a, b) => a - b)).toEqual(numbers(30));
    expect(rest.headers[RANGE]).toBe('0');
  });

  test('gets an empty last page of a former range that another follows in a merged one', async () => {
    await open({}, 12_000);
    await fill(30);
    const bounds = rangesOf(container()).map(({ range }) => ({
      'x-ms-start-epk': range.min,
      'x-ms-end-epk': range.max,
    }));
    await merge();
    const sizesOf = async (one) =>
      (await client.pages('SELECT * FROM c', 99, { ...PYTHON, [RANGE]: '2', ...one })).map(
        ({ length }) => length,
      );
    const [[first, end], last] = await Promise.all(bounds.map(sizesOf));
    expect([end, last]).toEqual([0, [30 - first]]);
  });

  test('gets a ranking within a key prefix from the server', async () => {
    await open({ ...SEARCH, partitionKey: { paths: ['/pk', '/id'], kind: 'MultiHash', version: 2 } });
    for (const pk of ['a', 'b'])
      await client.send(
        `POST ${DOCS}`,
        { id: 'i', pk, t: 'dog' },
        { 'x-ms-documentdb-partitionkey': `["${pk}","i"]` },
      );
    const query = 'SELECT TOP 5 c.pk FROM c ORDER BY RANK FullTextScore(c.t, "dog")';
    expect(await client.rows(query, 5, { ...PYTHON, ...boundsOf(['a']) })).toEqual([{ pk: 'a' }]);
  });

  test('gets a fusion of vectors without a placeholder', async () => {
    await open(SEARCH);
    await client.upsert({ id: 'i', v: [1, 0], w: [1, 0] });
    const query =
      'SELECT TOP 1 * FROM c ORDER BY RANK RRF(VectorDistance(c.v,[1,0]), VectorDistance(c.w,[1,0]))';
    const { hybridSearchQueryInfo } = (await client.query(query, { ...PYTHON, ...PLAN })).json;
    for (const { rewrittenQuery } of hybridSearchQueryInfo.componentQueryInfos)
      expect(await client.rows(rewrittenQuery, 9, { [RANGE]: '0' })).toHaveLength(1);
  });

  test.each(['', 'ORDER BY c.n'])('names a key by value or by bounds from page to page %s', async (order) => {
    await open();
    await fill(16, (n) => ({ pk: n < 8 ? 'p' : 'q' }));
    const query = `SELECT VALUE c.n FROM c ${order}`;
    const rows = [];
    let token: string | undefined;
    for (const scope of [boundsOf(['p']), KEY_P, KEY_P, boundsOf(['p'])]) {
      for (const foreign of token ? [{ 'x-ms-documentdb-partitionkey': '["q"]' }] : [])
        expect((await client.query(query, { ...foreign, [NEXT]: token })).status).toBe(400);
      const page = await client.query(query, { ...scope, [SIZE]: '2', [NEXT]: token });
      rows.push(...page.json.Documents);
      token = page.headers[NEXT];
    }
    expect([rows.sort(), token]).toEqual([numbers(8), undefined]);
  });
});

test('an unsorted token of the JavaScript client that may lose rows is refused', async () => {
  await open({}, 12_000);
  const [{ range }] = rangesOf(container());
  const token = JSON.stringify({ rangeMappings: [{ queryRange: range, continuationToken: null }] });
  const headers = { ...PLAN, host: 'localhost', 'user-agent': 'azure-cosmos-js/4.10.1', [NEXT]: token };
  const status = async () => (await sqlClient(deployment).query('SELECT * FROM c', headers)).status;
  expect(await status()).toBe(200);
  await merge();
  expect(await status()).toBe(400);
});

describe('a parameter that names a property', () => {
  test('has the policy of that path', async () => {
    await open(SEARCH);
    await client.upsert({ id: 'parallel', v: [100, 0], o: { w: 1 }, t: 'Hunde' });
    await client.upsert({ id: 'near', v: [3, 1], o: { w: 2 }, t: 'Katze' });
    const rows = (query, f) => client.rows(withParameters(query, { f, g: 'w' }), 9, KEY_P);
    expect(await rows('SELECT TOP 1 VALUE c.id FROM c ORDER BY VectorDistance(c[@f], [3,0])', 'v')).toEqual([
      'near',
    ]);
    expect(await rows('SELECT VALUE c.id FROM c WHERE FullTextContains(c[@f], "Katzen")', 't')).toEqual([
      'near',
    ]);
    const ranked =
      'SELECT TOP 1 c.id FROM c ORDER BY RANK RRF(FullTextScore(c[@f], "Katzen"), VectorDistance(c.v, [3,0]))';
    expect(await rows(ranked, 't')).toEqual([{ id: 'near' }]);
    expect(await rows('SELECT VALUE c.id FROM c ORDER BY c[@f][@g] DESC', 'o')).toEqual(['near', 'parallel']);
  });

  test('uses the index, is read anew for each value, and gives its column no name', async () => {
    await open({ computedProperties: [{ name: 'twice', query: 'SELECT VALUE 2 * c.n FROM c' }] });
    await fill(20, (n) => ({ m: 19 - n }));
    const query = 'SELECT c[@f], c.id FROM c WHERE c[@f] = 4';
    const metrics = { 'x-ms-documentdb-populatequerymetrics': 'true' };
    for (const [f, id] of Object.entries({ n: '4', m: '15', twice: '2' })) {
      const { json, headers } = await client.query(withParameters(query, { f }), metrics);
      expect(json.Documents).toEqual([{ $1: 4, id }]);
      if (f !== 'twice')
        expect(headers['x-ms-documentdb-query-metrics']).toContain('retrievedDocumentCount=1;');
    }
    expect(await client.rows(withParameters('SELECT VALUE [7, 8][@f]', { f: 1 }))).toEqual([8]);
  });
});

test('the policy that Go and Rust write hides no item', async () => {
  await open({
    indexingPolicy: { automatic: false, indexingMode: 'consistent', includedPaths: [{ path: '/*' }] },
  });
  await fill(1);
  expect(await client.rows('SELECT VALUE c.n FROM c')).toEqual([0]);
  const { json } = await client.send('GET /dbs/d/colls/c');
  expect(json.indexingPolicy.automatic).toBe(true);
  const replace = (indexingPolicy) => client.send('PUT /dbs/d/colls/c', { ...json, indexingPolicy });
  await replace({ indexingMode: 'none', automatic: false });
  expect((await replace({ automatic: false })).json.indexingPolicy.automatic).toBe(true);
});

test('sums of long integers are exact, also in parts', async () => {
  await open();
  for (const [id, n] of ['9007199254740993', '9007199254740991', '-1', '4'].entries())
    await client.send(`POST ${DOCS}`, `{"id":"${id}","pk":"p","n":${n}}`, KEY_P);
  const textOf = async (query) => /"Documents":\[(.*)\]/.exec((await client.query(query)).text)[1];
  expect(await textOf('SELECT VALUE SUM(c.n) FROM c')).toBe('18014398509481987');
  expect(await textOf('SELECT VALUE SUM(c.n) FROM c WHERE c.id > "0"')).toBe('9007199254740994');
  expect(await textOf('SELECT VALUE ARRAY_SUM([9007199254740991, 2])')).toBe('9007199254740993');
  expect(await textOf('SELECT VALUE ARRAY_SUM([9007199254740993, -9007199254740992, 0.5])')).toBe('1.5');
});

test('a partition key whose deletion outlasts an operation is deleted in one request', async () => {
  await open();
  await fill(450, () => ({}));
  const { items } = deployment.region(0).engine;
  const { runtime } = deployment;
  // Each chunk of deletes takes two seconds.
  const now = runtime.monotonicMs;
  const [{ number }] = container().partitions;
  const partition = deployment.region(0).host.get(number);
  runtime.monotonicMs = () => now() + 20 * (partition.vector.total() - 450);
  const { status } = await client.send(DELETE_KEY, '', KEY_P);
  expect(status).toBe(200);
  expect((await items.list({ path: { database: 'd', container: 'c' } })).rows).toEqual([]);
});

test('the deletion of a partition key lists its items once in an operation, however long that takes', async () => {
  await open();
  await fill(450, () => ({}));
  const { host } = deployment.region(0);
  const listings = vi.spyOn(host, 'openSource');
  // As for tens of millions of items, each listing takes 1.5 seconds.
  deployment.runtime.monotonicMs = () => 1_500 * listings.mock.calls.length;
  expect((await client.send(DELETE_KEY, '', KEY_P)).status).toBe(200);
  expect(listings).toHaveBeenCalledOnce();
  expect((await client.query('SELECT * FROM c', KEY_P)).json.Documents).toEqual([]);
});

test('under --strict a query over one range needs a plan or a key, as over several', async () => {
  await open({}, undefined, { strict: true });
  await fill(2);
  const statusOf = async (query, headers) =>
    (await client.query(query, headers)).headers['x-ms-substatus'] ?? 'rows';
  expect(await statusOf('SELECT * FROM c ORDER BY c.id')).toBe('1004');
  expect(await statusOf('SELECT VALUE COUNT(1) FROM c')).toBe('1004');
  expect(await statusOf('SELECT COUNT(1) FROM c WHERE c.pk = "1"')).toBe('1004');
  expect(await statusOf('SELECT * FROM c')).toBe('rows');
  expect(await statusOf('SELECT * FROM c WHERE c.pk = "1" ORDER BY c.id')).toBe('rows');
  expect(await statusOf('SELECT * FROM c ORDER BY c.id', KEY_P)).toBe('rows');
  expect(await statusOf('SELECT * FROM c ORDER BY c.id', { [RANGE]: '0' })).toBe('rows');
  expect(await statusOf('SELECT * FROM c ORDER BY c.id', { 'x-orrery-merge-ranges': 'true' })).toBe('rows');
});

test('an atomic batch whose only item has another key fails in that operation', async () => {
  await open();
  const operations = [{ operationType: 'Create', resourceBody: { id: 'i', pk: 'q' } }];
  const atomic = { 'x-ms-cosmos-is-batch-request': 'True', 'x-ms-cosmos-batch-atomic': 'True' };
  const { status, json } = await client.send(`POST ${DOCS}`, operations, { ...KEY_P, ...atomic });
  expect([status, json[0].statusCode]).toEqual([207, 400]);
});

test('under --strict a full-text path may take the default language', async () => {
  await open();
  const strict = sqlClient(deployment, { settings: { strict: true } });
  const create = (id, language) => {
    const fullTextPolicy = { defaultLanguage: 'en-US', fullTextPaths: [{ path: '/t', language }] };
    return strict.send(
      'POST /dbs/d/colls',
      { id, partitionKey: { paths: ['/pk'] }, fullTextPolicy },
      { host: 'localhost' },
    );
  };
  expect([(await create('default')).status, (await create('empty', '')).status]).toEqual([201, 400]);
});

test('under --strict a query over conflicts needs a key or the cross-partition header', async () => {
  await open();
  const strict = sqlClient(deployment, { settings: { strict: true } });
  const statusOf = async (scope) => {
    const headers = { host: 'localhost', 'x-ms-documentdb-isquery': 'true', ...scope };
    return (await strict.send('POST /dbs/d/colls/c/conflicts', { query: 'SELECT * FROM c' }, headers)).status;
  };
  const scopes = [{}, KEY_P, { 'x-ms-documentdb-query-enablecrosspartition': 'true' }];
  expect(await Promise.all(scopes.map(statusOf))).toEqual([400, 200, 200]);
});
