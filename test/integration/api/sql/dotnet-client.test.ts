// What the .NET client sends, and what it needs in return.
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { EngineDeployment } from '../../../kit/engine-deployment.ts';
import { DOCS, KEY_P, sqlClient } from '../../../kit/sql-client.ts';

const DOTNET = { 'user-agent': 'cosmos-netstandard-sdk/3.64.0|1|X64' };
const [TOKEN, NEXT, RANGE] = [
  'x-ms-session-token',
  'x-ms-continuation',
  'x-ms-documentdb-partitionkeyrangeid',
];
const CONTAINER = { id: 'c', partitionKey: { paths: ['/pk'] } };
let deployment: EngineDeployment;
let client: ReturnType<typeof sqlClient>;

const fill = (length) =>
  Promise.all(Array.from({ length }, (_, n) => client.upsert({ id: `${n}`, pk: `${n}`, n })));

async function recreate(definition = {}, throughput?) {
  await client.send('DELETE /dbs/d');
  await deployment.makeContainer(definition, throughput);
}

async function split() {
  const container = () => deployment.directory.findContainer('d', 'c');
  const range = { containerRid: container().rid, rangeId: '0' };
  await deployment.directory.execute({ kind: 'beginSplit', ...range });
  for (const { parts } of deployment.regions) await parts.prepareSplits(container());
  await deployment.directory.execute({ kind: 'finishSplit', ...range });
  for (const { parts } of deployment.regions) await parts.open(container());
}

beforeEach(async () => {
  deployment = await EngineDeployment.open({ regions: ['A'] });
  await deployment.makeContainer();
  client = sqlClient(deployment);
});
afterEach(() => deployment.close());

describe('session tokens', () => {
  test('of a dropped container demand nothing of its successor', async () => {
    await fill(5);
    const stale = { ...KEY_P, [TOKEN]: (await client.upsert({ id: 'i' })).headers[TOKEN] };
    await recreate();
    expect(await client.rows('SELECT * FROM c', 9, stale)).toEqual([]);
    const created = await client.send(`POST ${DOCS}`, { id: 'i', pk: 'p' }, stale);
    expect(created.status).toBe(201);
    const ahead = `${stale[TOKEN]},${created.headers[TOKEN].replace('1=1', '1=9')}`;
    const read = await client.send(`GET ${DOCS}/i`, '', { ...KEY_P, [TOKEN]: ahead });
    expect(read.headers['x-ms-substatus'], 'its own tokens still count').toBe('1002');
  });

  test.each(['', 'ORDER BY c.n DESC'])('cover the rows of each child after a split %s', async (order) => {
    await fill(20);
    const query = `SELECT VALUE c.n FROM c ${order}`;
    const first = await client.query(query, { ...DOTNET, [RANGE]: '0', 'x-ms-max-item-count': '5' });
    await split();
    for (const id of ['1', '2']) {
      const own = await client.rows(query, 99, { [RANGE]: id });
      const rest = await client.query(query, { ...DOTNET, [RANGE]: id, [NEXT]: first.headers[NEXT] });
      expect(rest.json.Documents).toEqual(own.filter((n) => !first.json.Documents.includes(n)));
      expect(rest.headers[TOKEN]).toMatch(new RegExp(`^${id}:[^:]+$`));
    }
  });

  test('name one range when the server groups over all of them', async () => {
    await recreate({}, 30_000);
    await fill(9);
    const query = 'SELECT c.n FROM c GROUP BY c.n ORDER BY c.n';
    const { queryInfo, queryRanges } = (
      await client.query(query, { 'x-ms-cosmos-is-query-plan-request': 'true' })
    ).json;
    // Otherwise the client sends the original text to the first range.
    expect([queryInfo.offset, queryRanges[0].min < queryRanges[0].max]).toEqual([0, true]);
    const page = await client.query(queryInfo.rewrittenQuery, { ...DOTNET, [RANGE]: '0' });
    expect(page.json.Documents).toHaveLength(9);
    expect(page.headers[TOKEN]).toMatch(/^0:[^:]+$/);
  });
});

test('an unchanged change feed has an item count', async () => {
  expect(await client.send(`GET ${DOCS}`, '', { 'a-im': 'Incremental Feed' })).toMatchObject({
    status: 304,
    headers: { 'x-ms-item-count': '0' },
  });
});

test('a full last page has no continuation', async () => {
  await recreate({}, 30_000);
  await fill(6);
  for (let n = 0; n < 6; n++)
    expect(await client.pages(`SELECT VALUE c.n FROM c WHERE c.n = ${n}`, 1)).toEqual([[n]]);
  expect((await client.pages('SELECT * FROM c', 1)).map(({ length }) => length)).toEqual([1, 1, 1, 1, 1, 1]);
  for (const id of 'abc') await client.upsert({ id });
  for (const tail of ['', 'ORDER BY c.id'])
    expect(await client.pages(`SELECT * FROM c ${tail}`, 3, KEY_P)).toHaveLength(1);
  const one = { 'x-ms-max-item-count': '1' };
  const query = { ...one, 'x-ms-documentdb-isquery': 'true' };
  for (const feed of [
    await client.send('GET /dbs', '', one),
    await client.send('POST /dbs', { query: 'SELECT * FROM r' }, query),
  ])
    expect([feed.json._count, feed.headers[NEXT]]).toEqual([1, undefined]);
});

test('in a container without a partition key, [] selects the items that have none', async () => {
  await recreate({ partitionKey: { paths: ['/_partitionKey'], systemKey: true } });
  const none = { 'x-ms-documentdb-partitionkey': '[]' };
  await client.send(`POST ${DOCS}`, { id: 'i', n: 1 }, none);
  await client.send(`POST ${DOCS}`, { id: 'i', n: 2, _partitionKey: 'p' }, KEY_P);
  const found = [none, KEY_P, {}].map((key) => client.rows('SELECT VALUE c.n FROM c', 9, key));
  expect(await Promise.all(found)).toEqual([[1], [2], [1, 2]]);
});

test('a trigger for Upsert runs on upserts only', async () => {
  const body = 'function () { __.request.setBody({ ...__.request.getBody(), x: 1 }); }';
  await client.send('POST /dbs/d/colls/c/triggers', {
    id: 't',
    body,
    triggerType: 'Pre',
    triggerOperation: 'Upsert',
  });
  const write = (isUpsert) =>
    client.send(
      `POST ${DOCS}`,
      { id: 'i', pk: 'p' },
      { ...KEY_P, 'x-ms-documentdb-pre-trigger-include': 't', 'x-ms-documentdb-is-upsert': isUpsert },
    );
  expect((await write('false')).status).toBe(400);
  expect((await write('true')).json.x).toBe(1);
});

test('a procedure that throws keeps its log', async () => {
  const body = "function () { console.log('step 1'); throw new Error('no'); }";
  await client.send('POST /dbs/d/colls/c/sprocs', { id: 's', body });
  const logOf = async (isOn) => {
    const logging = { ...KEY_P, 'x-ms-documentdb-script-enable-logging': isOn };
    const { status, headers } = await client.send('POST /dbs/d/colls/c/sprocs/s', [], logging);
    return [status, headers['x-ms-documentdb-script-log-results']];
  };
  expect([await logOf('true'), await logOf('false')]).toEqual([
    [400, 'step%201'],
    [400, undefined],
  ]);
});

describe('an optimistic query', () => {
  const OPTIMISTIC = { ...DOTNET, [RANGE]: '0', 'x-ms-cosmos-query-optimisticdirectexecute': 'True' };
  const RANKED = "SELECT TOP 2 c.id FROM c ORDER BY RANK FullTextScore(c.t, 'red')";

  test('needs no distribution only if it is plain', async () => {
    await fill(3);
    const distribution = async (query, headers) =>
      (await client.query(query, { ...headers, 'x-ms-max-item-count': '1' })).headers[
        'x-ms-cosmos-query-requiresdistribution'
      ];
    expect(await distribution('SELECT * FROM c WHERE c.n >= 0', OPTIMISTIC)).toBe('False');
    expect(await distribution('SELECT * FROM c', { ...DOTNET, [RANGE]: '0' })).toBeUndefined();
    for (const query of [
      '* FROM c ORDER BY c.n',
      'TOP 2 * FROM c',
      'DISTINCT c.n FROM c',
      'VALUE COUNT(1) FROM c',
    ])
      expect(await distribution(`SELECT ${query}`, OPTIMISTIC)).toBeUndefined();
  });

  test('is ranked by the server if its range is the whole container', async () => {
    for (const [id, t] of Object.entries({ a: 'red car', b: 'red red', c: 'blue' }))
      await client.upsert({ id, pk: id, t });
    expect(await client.rows(RANKED, 9, OPTIMISTIC)).toEqual([{ id: 'b' }, { id: 'a' }]);
    await recreate({}, 30_000);
    expect((await client.query(RANKED, OPTIMISTIC)).headers['x-ms-substatus']).toBe('1004');
  });
});

test('a spatial index on a computed property is refused', async () => {
  const computedProperties = [{ name: 'place', query: 'SELECT VALUE c.location FROM c' }];
  const create = async (id, path) =>
    (
      await client.send('POST /dbs/d/colls', {
        ...CONTAINER,
        id,
        computedProperties,
        indexingPolicy: { spatialIndexes: [{ path }] },
      })
    ).status;
  expect([await create('a', '/place/*'), await create('b', '/location/*')]).toEqual([400, 201]);
});

test('the last result of a batch has the error of a response that is too large', async () => {
  await client.upsert({ id: 'i', text: 'x'.repeat(1 << 20) });
  const batch = { ...KEY_P, 'x-ms-cosmos-is-batch-request': 'true', 'x-ms-cosmos-batch-atomic': 'true' };
  const { json } = await client.send(
    `POST ${DOCS}`,
    Array(10).fill({ operationType: 'Read', id: 'i' }),
    batch,
  );
  expect(json.map(({ statusCode }) => statusCode)).toEqual([...Array(9).fill(424), 413]);
});

test('responses report quota, usage and shared throughput', async () => {
  await fill(2);
  const { headers } = await client.upsert({ id: 'i' });
  expect(headers['x-ms-resource-usage']).toContain('documentsCount=3;');
  expect(headers['x-ms-resource-quota']).toContain('documentsCount=-1;');
  const script = await client.send('POST /dbs/d/colls/c/sprocs', { id: 's', body: 'function () {}' });
  expect(script.headers).toMatchObject({
    'x-ms-resource-quota': 'storedProcedures=100;',
    'x-ms-resource-usage': 'storedProcedures=1;',
  });
  await client.send('POST /dbs', { id: 'shared' }, { 'x-ms-offer-throughput': '400' });
  expect((await client.send('POST /dbs/shared/colls', CONTAINER)).headers['x-ms-share-throughput']).toBe(
    'true',
  );
  expect((await client.send('GET /dbs/d/colls/c')).headers['x-ms-share-throughput']).toBeUndefined();
});

test('an encryption key keeps its creation time, and --strict refuses to drop a policy', async () => {
  const encryptionAlgorithm = 'AEAD_AES_256_CBC_HMAC_SHA256';
  const key = {
    id: 'k',
    encryptionAlgorithm,
    wrappedDataEncryptionKey: 'AQ==',
    keyWrapMetadata: { type: 't', name: 'n', value: 'v' },
  };
  const created = await client.send('POST /dbs/d/clientencryptionkeys', key);
  deployment.skewMs += 5_000;
  expect((await client.send('PUT /dbs/d/clientencryptionkeys/k', key)).json._cts).toBe(created.json._ts);

  const includedPaths = [
    { path: '/s', clientEncryptionKeyId: 'k', encryptionType: 'Randomized', encryptionAlgorithm },
  ];
  const plain = { ...CONTAINER, id: 'e' };
  const { json } = await client.send('POST /dbs/d/colls', {
    ...plain,
    clientEncryptionPolicy: { includedPaths, policyFormatVersion: 1 },
  });
  const replace = (body, strict) =>
    sqlClient(deployment, { settings: { strict } }).send('PUT /dbs/d/colls/e', body, { host: 'localhost' });
  expect((await replace(json, true)).status).toBe(200);
  expect((await replace(plain, true)).text).toContain("'clientEncryptionPolicy' cannot be changed");
  expect((await replace(plain, false)).json.clientEncryptionPolicy).toEqual(json.clientEncryptionPolicy);
});

test.each([
  ['x-ms-start-id', 'AQ==', 'x-ms-start-id'],
  ['x-ms-enumeration-direction', 'Reverse', 'x-ms-enumeration-direction'],
  ['x-ms-cosmos-read-consistency-strategy', 'Odd', 'read-consistency-strategy'],
  ['x-ms-cosmos-read-consistency-strategy', 'GlobalStrong', 'ConsistencyLevel Strong'],
])('%s: %s is refused, not ignored', async (name, value, message) => {
  expect(await client.send(`GET ${DOCS}`, '', { [name]: value })).toMatchObject({
    status: 400,
    text: expect.stringContaining(message),
  });
});

test('a read for the hub region is refused elsewhere', async () => {
  await deployment.close();
  deployment = await EngineDeployment.open({ multipleWriteRegions: false });
  await deployment.makeContainer();
  const reads = [0, 1].map((region) =>
    sqlClient(deployment, { region }).send(`GET ${DOCS}`, '', {
      'x-ms-cosmos-hub-region-processing-only': 'True',
    }),
  );
  expect(await Promise.all(reads)).toMatchObject([
    { status: 200 },
    { status: 403, headers: { 'x-ms-substatus': '3' } },
  ]);
});
