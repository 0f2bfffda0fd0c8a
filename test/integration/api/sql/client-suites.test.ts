// What the test suites of the official clients expect of the service.
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { EngineDeployment } from '../../../kit/engine-deployment.ts';
import { DOCS, KEY_P, sqlClient } from '../../../kit/sql-client.ts';

let deployment: EngineDeployment;
let client: ReturnType<typeof sqlClient>;

beforeEach(async () => {
  deployment = await EngineDeployment.open({ regions: ['A'] });
  await deployment.makeContainer();
  client = sqlClient(deployment);
});
afterEach(() => deployment.close());

describe('a bulk request', () => {
  const BULK = { 'x-ms-cosmos-is-batch-request': 'true', 'x-ms-cosmos-batch-continue-on-error': 'true' };
  const create = (id, length = 0) => ({
    operationType: 'Create',
    partitionKey: '["p"]',
    resourceBody: { id, pk: 'p', text: 'x'.repeat(length) },
  });

  test('that is meant for a dropped container fails as a whole', async () => {
    const stale = { ...BULK, 'x-ms-cosmos-intended-collection-rid': 'kdY4AIn8g54=' };
    const { status, headers } = await client.send(`POST ${DOCS}`, [create('a')], stale);
    expect([status, headers['x-ms-substatus']]).toEqual([400, '1024']);
  });

  test('of one oversized operation fails as a whole, but others beside it are served', async () => {
    const alone = await client.send(`POST ${DOCS}`, [create('a', 2_400_000)], BULK);
    expect(alone).toMatchObject({ status: 413, json: { code: 'RequestEntityTooLarge' } });
    const mixed = await client.send(`POST ${DOCS}`, [create('a', 2_400_000), create('b')], BULK);
    expect(mixed.json.map(({ statusCode }) => statusCode)).toEqual([413, 201]);
  });
});

test('a distributed transaction is refused by name', async () => {
  const { status, json } = await client.send('POST /operations/dtc', { operations: [] });
  expect([status, json.message]).toEqual([400, expect.stringContaining('Distributed transactions')]);
});

test('index metrics name the partition key that confines a query', async () => {
  const used = async (key) => {
    const asks = { 'x-ms-cosmos-populateindexmetrics-v2': 'true', ...key };
    const { headers } = await client.query('SELECT * FROM c', asks);
    return JSON.parse(decodeURIComponent(headers['x-ms-cosmos-index-utilization'])).UtilizedIndexes;
  };
  expect((await used(KEY_P)).SingleIndexes).toEqual([{ IndexSpec: '/pk/?' }]);
  expect((await used({})).SingleIndexes).toEqual([]);
});

describe('with a feed range', () => {
  let ranges = [];
  const scope = (range, max?, min = range.minInclusive) => ({
    'x-ms-documentdb-partitionkeyrangeid': range.id,
    ...(max && { 'x-ms-start-epk': min, 'x-ms-end-epk': max }),
  });
  const planOf = async (text, agent = 'cosmos-netstandard-sdk/3.64.0') =>
    (await client.query(text, { 'x-ms-cosmos-is-query-plan-request': 'true', 'user-agent': agent })).json;
  const keysIn = async (headers) => (await client.rows('SELECT VALUE c.pk FROM c', 100, headers)).sort();

  beforeEach(async () => {
    await client.send('DELETE /dbs/d');
    await deployment.makeContainer({}, 20_000);
    await Promise.all(Array.from({ length: 40 }, (_, n) => client.upsert({ id: `${n}`, pk: `${n}` })));
    ranges = (await client.send('GET /dbs/d/colls/c/pkranges')).json.PartitionKeyRanges;
  });

  test('the .NET client gets the sorted groups of each range, also of the first, to merge', async () => {
    const plan = await planOf('SELECT c.pk, COUNT(1) AS n FROM c GROUP BY c.pk ORDER BY c.pk DESC');
    expect(plan).toMatchObject({
      queryInfo: { orderBy: ['Descending'], groupByAliasToAggregateType: { pk: null, n: 'Count' } },
      queryRanges: [{ min: '', max: 'FF' }],
    });
    for (const range of ranges) {
      const keys = (await keysIn(scope(range))).reverse();
      expect(keys.length).toBeLessThan(40);
      expect(await client.rows(plan.queryInfo.rewrittenQuery, 7, scope(range))).toEqual(
        keys.map((pk) => ({
          _rid: expect.stringMatching(/^\w{22}==$/),
          orderByItems: [{ item: pk }],
          payload: { groupByItems: [{ item: pk }], payload: { pk, n: { item: 1 } } },
        })),
      );
    }
  });

  test.each([
    ['SELECT VALUE c.pk FROM c GROUP BY c.pk ORDER BY c.pk', 'azsdk-java-cosmos/4.70.0'],
    ['SELECT VALUE g.pk FROM (SELECT c.pk FROM c GROUP BY c.pk) g', undefined],
    ['SELECT VALUE d FROM (SELECT DISTINCT VALUE c.pk FROM c) d', undefined],
  ])('%s is refused for what may be one of several parts', async (text, agent) => {
    const { rewrittenQuery } = (await planOf(text, agent)).queryInfo;
    const rows = async (headers) => (await client.rows(rewrittenQuery, 100, headers)).sort();
    const [first, second] = ranges;
    for (const part of [scope(second), scope(first, first.maxExclusive, '08')]) {
      const { status, json } = await client.query(rewrittenQuery, part);
      expect([status, json.message]).toEqual([400, expect.stringContaining('feed range')]);
    }
    expect(await rows(scope(first, '08'))).toEqual(await keysIn(scope(first, '08')));
    // How clients ask for the range that the plan names.
    for (const max of [undefined, '00', first.maxExclusive])
      expect(await rows(scope(first, max))).toHaveLength(40);
  });
});

test.each(['a/b', 'a\\b', 'a#b', '#/\\?'])(
  'an item with the id %j is stored, and repaired by its rid',
  async (id) => {
    const { status, json } = await client.upsert({ id });
    expect(status).toBe(201);
    expect(await client.rows('SELECT VALUE c.id FROM c', 100)).toEqual([id]);
    const path = json._self.slice(0, -1);
    const { engine } = deployment.region(0);
    const [, database, , container] = path.split('/');
    const target = { path: { database, container }, id: json._rid, partitionKey: ['p'] };
    await engine.items.replace(target, Buffer.from('{"id":"plain","pk":"p"}'));
    expect(await client.rows('SELECT VALUE c.id FROM c', 100)).toEqual(['plain']);
  },
);

test('a query over the change feed is refused, not answered from the items', async () => {
  const { status, json } = await client.query('SELECT * FROM c', { 'a-im': 'Full-Fidelity Feed' });
  expect([status, json.message]).toEqual([400, expect.stringContaining('A-IM')]);
});

test('the substatus tells a missing database from a missing container', async () => {
  const answers = await Promise.all(
    ['x/colls/c', 'd/colls/x'].map((path) => client.send(`GET /dbs/${path}`)),
  );
  expect(answers.map(({ status, headers }) => [status, headers['x-ms-substatus']])).toEqual([
    [404, '1003'],
    [404, undefined],
  ]);
});

test('bare tabs and line breaks in the strings of an item are stored as escapes', async () => {
  const text = '{\n\t"id": "a\tb", "pk": "p", "q": "\\"\r\n\\\\",\n"n": 1}';
  const created = await client.send(`POST ${DOCS}`, text, KEY_P);
  expect(created).toMatchObject({ status: 201, json: { id: 'a\tb', q: '"\r\n\\', n: 1 } });
});

test('a replace finds its item missing before it finds fault with the body', async () => {
  const replace = async (body) => (await client.send(`PUT ${DOCS}/i`, body, KEY_P)).status;
  const faulty = [{ id: 'i', pk: 'other' }, { pk: 'p' }];
  for (const body of faulty) expect(await replace(body)).toBe(404);
  await client.upsert({ id: 'i' });
  for (const body of faulty) expect(await replace(body)).toBe(400);
});

test('a batch of the .NET client takes the etag of a read as If-None-Match', async () => {
  const { _etag } = (await client.upsert({ id: 'i' })).json;
  const batch = async (ifMatch, agent) => {
    const headers = { 'x-ms-cosmos-is-batch-request': 'true', 'x-ms-cosmos-batch-atomic': 'true', ...KEY_P };
    const operations = [{ operationType: 'Read', id: 'i', ifMatch }];
    const { status, json } = await client.send(`POST ${DOCS}`, operations, {
      ...headers,
      'user-agent': agent,
    });
    return [status, json[0].statusCode];
  };
  expect(await batch(_etag, 'cosmos-netstandard-sdk/3.64.0')).toEqual([207, 304]);
  expect(await batch('"other"', 'cosmos-netstandard-sdk/3.64.0')).toEqual([200, 200]);
  expect(await batch(_etag, 'azure-cosmos-js/4.10.1')).toEqual([200, 200]);
});

test('--strict refuses an empty list of spatial types, and a scalar as the arguments of a procedure', async () => {
  await client.send('POST /dbs/d/colls/c/sprocs', { id: 's', body: 'function () {}' });
  const indexingPolicy = { spatialIndexes: [{ path: '/a/*', types: [] }] };
  const headers = { host: 'localhost', ...KEY_P };
  const statuses = async ({ send }) => [
    (await send('POST /dbs/d/colls', { id: 'e', partitionKey: { paths: ['/pk'] }, indexingPolicy }, headers))
      .status,
    (await send('POST /dbs/d/colls/c/sprocs/s', '"a"', headers)).status,
    (await send('POST /dbs/d/colls/c/sprocs/s', '["a"]', headers)).status,
  ];
  expect(await statuses(sqlClient(deployment, { settings: { strict: true } }))).toEqual([400, 400, 200]);
  expect(await statuses(client)).toEqual([201, 200, 200]);
});

test('a script names its container, from which clients make its link', async () => {
  const created = await client.send('POST /dbs/d/colls/c/udfs', { id: 'f', body: 'function () {}' });
  for (const { headers } of [created, await client.send('GET /dbs/d/colls/c/udfs/f')])
    expect(headers['x-ms-alt-content-path']).toBe('dbs/d/colls/c');
});
