// What the clients for .NET, Java, Python and Go send and expect, and what --strict refuses.

import { connect as connectSocket } from 'node:net';
import { text } from 'node:stream/consumers';
import type { Container, Database } from '@azure/cosmos';
import { beforeAll, describe, expect, test } from 'vitest';
import { bytesOf, streamOf } from '../../test/kit/hybrid-rows.ts';
import { connect, freshName, makeContainer, refusal, SDKS } from '../harness/sdks.ts';
import { TestedServer } from '../harness/tested-server.ts';
import { QUERY_HEADERS, sendTo, sign } from '../harness/wire.ts';

const PAGE = 'http://localhost:3000';
const lenient = TestedServer.shared('--regions', 'West US');
const strict = TestedServer.during({
  flags: ['--regions', 'West US', '--strict', '--cors', PAGE],
  env: { TZ: 'Asia/Tokyo' },
});
const DOCS = '/dbs/d/colls/c/docs';
const KEY_A = { 'x-ms-documentdb-partitionkey': '["a"]' };
const BULK = { 'x-ms-cosmos-is-batch-request': 'True', ...KEY_A };
const BATCH = { ...BULK, 'x-ms-cosmos-batch-atomic': 'True' };
const HIERARCHY = { paths: ['/a', '/b'], kind: 'MultiHash', version: 2 };
const EMBEDDING = { path: '/v', dataType: 'float32', dimensions: 2, distanceFunction: 'cosine' };

const ask = (line, body?, headers?) => sendTo(strict.endpoint, line, body, headers);
const definition = (more) => ({ id: freshName('c'), partitionKey: { paths: ['/pk'] }, ...more });
const create = (more, headers?) => ask('POST /dbs/d/colls', definition(more), headers);
const vectors = (index, embedding = {}) => ({
  vectorEmbeddingPolicy: { vectorEmbeddings: [{ ...EMBEDDING, ...embedding }] },
  indexingPolicy: { vectorIndexes: index ? [{ path: '/v', type: 'diskANN', ...index }] : [] },
});
const rows = async (container, query, options = {}) =>
  (await container.items.query(query, options).fetchAll()).resources;
let database: Database;

beforeAll(async () => {
  for (const { endpoint } of [lenient, strict]) {
    ({ database } = await connect(SDKS[0].sdk, { endpoint }).databases.create({ id: 'd' }));
    await database.containers.create({ id: 'c', partitionKey: '/pk' });
    await database.containers.create({ id: 'h', partitionKey: HIERARCHY });
  }
});

describe('containers', () => {
  const ALL = { includedPaths: [{ path: '/*' }] };
  test.each([
    [{ partitionKey: { ...HIERARCHY, version: 'V2' } }, { partitionKey: HIERARCHY }],
    [{ partitionKey: { ...HIERARCHY, kind: 'MULTI_HASH' } }, { partitionKey: HIERARCHY }],
    [{ indexingPolicy: { includedPaths: [], excludedPaths: [] } }, { indexingPolicy: ALL }],
    [{ fullTextPolicy: { fullTextPaths: [{ path: '/t', language: '1033' }] } }, {}],
  ])('%j is accepted', async (given, json) =>
    expect(await create(given)).toMatchObject({ status: 201, json }),
  );

  test('the obsolete list of indexes is dropped', async () => {
    const includedPaths = [{ path: '/*', indexes: [{ kind: 'Range', dataType: 'Number' }] }];
    expect((await create({ indexingPolicy: { includedPaths } })).text).toContain('[{"path":"/*"}]');
  });

  test('a key path may be in single quotes', async () => {
    const container = await makeContainer(database, { path: "/'a/b*'" });
    await container.items.create({ id: 'x', 'a/b*': 'k' });
    const { resource } = await container.replace((await container.read()).resource);
    expect(resource.partitionKey.paths).toEqual(["/'a/b*'"]);
    expect((await container.item('x', 'k').read()).statusCode).toBe(200);
  });

  test('an old protocol version needs no partition key', async () => {
    await create({ id: 'old', partitionKey: undefined }, { 'x-ms-version': '2018-09-17' });
    await ask('POST /dbs/d/colls/old/docs', { id: 'x' });
    expect((await ask('PUT /dbs/d/colls/old/docs/x', { id: 'x', n: 1 })).status).toBe(200);
    expect((await database.container('old').item('x').read()).resource.n).toBe(1);
  });

  test('an offer shows its upgrade policy', async () => {
    const more = { maxThroughput: 4000, autoUpgradePolicy: { throughputPolicy: { incrementPercent: 15 } } };
    const { resource } = await (await makeContainer(database, { more: { ...more } })).readOffer();
    expect(resource.content.offerAutopilotSettings).toEqual(more);
  });

  test('an offer is pending until its split is done, and each range has statistics', async () => {
    const container = await makeContainer(database);
    await container.items.create({ id: 'x', pk: 'a' });
    const { offer, resource } = await container.readOffer();
    const raised = await offer.replace({ ...resource, content: { offerThroughput: 11_000 } });
    expect(raised.resource.content.isOfferReplacePending).toBe(true);
    const isPending = async () => (await offer.read()).resource.content.isOfferReplacePending;
    await expect.poll(isPending, { timeout: 25_000 }).toBeFalsy();
    const headers = { 'x-ms-documentdb-populatepartitionstatistics': 'true' };
    const { json } = await ask(`GET /dbs/d/colls/${container.id}`, undefined, headers);
    expect(json.statistics.map(({ documentCount }) => documentCount).sort()).toEqual([0, 1]);
  });

  test.each([
    ["string less than '255' characters.", { id: 'x'.repeat(256) }],
    ['Too many partition key paths', { partitionKey: { paths: ['/a', '/b'] } }],
    ['Index Type::round is invalid', vectors({ type: 'round' })],
    ['IndexingSearchListSize value :: 5 is out of range', vectors({ indexingSearchListSize: 5 })],
    ['invalid DistanceFunction:far', vectors({}, { distanceFunction: 'far' })],
    ['unsupported language xx. Supported languages are:', { fullTextPolicy: { defaultLanguage: 'xx' } }],
    ['One of the specified inputs is invalid', { computedProperties: {} }],
  ])('a refusal says: %s', async (phrase, body) => expect((await create(body)).text).toContain(phrase));
});

describe('items', () => {
  test('a replace may change the id, alone or in a batch', async () => {
    const more = { uniqueKeyPolicy: { uniqueKeys: [{ paths: ['/u'] }] } };
    const container = await makeContainer(database, { more });
    await container.items.create({ id: 'taken', pk: 'a', u: 1 });
    await container.items.create({ id: '1', pk: 'a' });
    const rename = (id, options?) => container.item('1', 'a').replace({ id, pk: 'a' }, options);
    expect(await refusal(rename('taken'))).toMatchObject({ code: 409 });
    expect(
      await refusal(rename('2', { accessCondition: { type: 'IfMatch', condition: '"x"' } })),
    ).toMatchObject({ code: 412 });
    expect(await rename('2')).toMatchObject({ statusCode: 200, resource: { id: '2' } });
    await container.items.batch(
      [{ operationType: 'Replace', id: '2', resourceBody: { id: '3', pk: 'a' } }],
      'a',
    );
    expect(await rows(container, 'SELECT VALUE c.id FROM c')).toEqual(['taken', '3']);
  });

  test('an item of another key fails its own operation of a batch', async () => {
    const operations = ['a', 'z'].map((pk) => ({ operationType: 'Create', resourceBody: { id: pk, pk } }));
    const { json } = await ask(`POST ${DOCS}`, operations, BATCH);
    expect(json).toMatchObject([{ statusCode: 424 }, { statusCode: 400 }]);
  });

  test('an item in binary JSON is read back by a batch and a bulk request in HybridRow', async () => {
    expect((await ask(`POST ${DOCS}`, bytesOf('80 ea08 2c 81`b` 82`pk` 81`a`'), KEY_A)).status).toBe(201);
    for (const headers of [BATCH, BULK]) {
      const answer = await ask(
        `POST ${DOCS}`,
        streamOf(bytesOf('81 7054e17f 13 02000000 02000000 01`b`')),
        headers,
      );
      expect(answer.text.startsWith(streamOf().toString())).toBe(true);
      expect(answer.text).toContain('{"id":"b","pk":"a",');
    }
  });

  test.each([
    ['\ufeff{"id":"x"}', 'byte order mark'],
    ['{"id":"x",}', 'trailing comma at byte 10'],
    ['{/* a */}', 'comments'],
    ['{"n":NaN}', "at byte 5, near 'NaN}'"],
    ['', 'empty'],
  ])('the refusal of %j names the cause', async (body, cause) => {
    for (const path of [DOCS, '/dbs']) expect((await ask(`POST ${path}`, body, KEY_A)).text).toContain(cause);
  });

  test('a trigger keeps its spelling, and scripts run in UTC', async () => {
    const { scripts } = database.container('c');
    const body = 'function () { getContext().getResponse().setBody(new Date(2020, 0, 1)); }';
    const trigger = { id: 't', body, triggerType: 'pre', triggerOperation: 'all' };
    expect((await scripts.triggers.create(trigger)).resource).toMatchObject(trigger);
    const { storedProcedure } = await scripts.storedProcedures.create({ id: 's', body });
    expect((await storedProcedure.execute('a')).resource).toBe('2020-01-01T00:00:00.000Z');
  });
});

describe.each([400, 20_000])('queries at %i RU/s', (throughput) => {
  async function filled(more = {}) {
    const container = await makeContainer(database, { throughput, more });
    for (const [id, v] of Object.entries({ c: [0, 1], a: [1, 0], d: [1], b: [1, 1] }))
      await container.items.create({ id, pk: id, v, group: id === 'd' ? 'Lima' : 'Oslo' });
    return container;
  }
  let container: Container;
  beforeAll(async () => {
    container = await filled();
  });
  const OSLO = 'FROM root c WHERE c["group"] = "Oslo"';

  test.each([
    [
      `SELECT VALUE s FROM (SELECT * ${OSLO}) s ORDER BY s["id"] OFFSET 1 LIMIT 5`,
      [{ id: 'b' }, { id: 'c' }],
    ],
    [
      `SELECT * FROM (SELECT c.id AS n ${OSLO}) c WHERE c.n > "a" ORDER BY c.n DESC`,
      [{ n: 'c' }, { n: 'b' }],
    ],
    [`SELECT VALUE t FROM (SELECT VALUE s.id FROM (SELECT * ${OSLO}) s) t ORDER BY t`, ['a', 'b', 'c']],
    [
      'SELECT DISTINCT TOP 2 c["group"] AS g FROM c ORDER BY VectorDistance(c.v, [1, 0])',
      [{ g: 'Oslo' }, { g: 'Lima' }],
    ],
    ['SELECT TOP 1 VALUE RegexMatch("\\u000b", "^\\\\s$") FROM c', [true]],
  ])('%s', async (query, expected) => expect(await rows(container, query)).toMatchObject(expected));

  test.each([
    ['cosine', undefined, 'abcd'],
    ['cosine', {}, 'abcd'],
    ['euclidean', {}, 'dabc'],
  ])('a shorter vector is a row: %s, index %j', async (distanceFunction, index, order) => {
    const query = 'SELECT TOP 9 VALUE c.id FROM c ORDER BY VectorDistance(c.v, [1, 0])';
    expect(await rows(await filled(vectors(index, { distanceFunction })), query)).toEqual([...order]);
  });

  test.each([
    ['cosine', {}],
    ['euclidean', {}],
    ['euclidean', undefined],
  ])('an item without a vector comes last: %s, index %j', async (distanceFunction, index) => {
    const some = await filled(vectors(index, { distanceFunction }));
    await some.item('d', 'd').delete();
    await some.items.create({ id: 'bare', pk: 'bare' });
    for (const order of ['ORDER BY', 'ORDER BY RANK']) {
      const query = `SELECT TOP 9 c.id FROM c ${order} VectorDistance(c.v, [1, 0])`;
      expect(await rows(some, query), order).toEqual([...'abc', 'bare'].map((id) => ({ id })));
    }
  });
});

test.each([
  [DOCS, { query: 'SELECT c.id AS Value FROM c' }, QUERY_HEADERS],
  [DOCS, { query: 'SELECT * FROM c WHERE c.group = "x"' }, QUERY_HEADERS],
  [DOCS, { query: 'SELECT VALUE {order: 1}' }, QUERY_HEADERS],
  [DOCS, { query: 'SELECT * FROM c' }, { 'x-ms-documentdb-isquery': 'True' }],
  [DOCS, { id: 'ttl', pk: 'a', ttl: -10 }, KEY_A],
  [
    '/dbs/d/colls/h/docs',
    { query: 'SELECT * FROM c' },
    { 'x-ms-documentdb-isquery': 'True', 'x-ms-documentdb-partitionkey': '[]' },
  ],
  ['/dbs/d/colls', definition({ partitionKey: { paths: ['/a b'] } }), {}],
  ['/dbs/d/colls', definition({ fullTextPolicy: { fullTextPaths: [{ path: '/t' }] } }), {}],
  ['/dbs/d/colls', definition(vectors({ vectorIndexShardKey: ['/a', '/b'] })), {}],
])('only --strict refuses POST %s %j', async (path, body, headers) => {
  expect((await sendTo(lenient.endpoint, `POST ${path}`, body, headers)).status).toBeLessThan(300);
  expect((await ask(`POST ${path}`, body, headers)).status).toBe(400);
});

describe('HTTP', () => {
  function head(method, target, resourceType = '', resourceLink = '') {
    const date = new Date().toUTCString();
    const authorization = sign({ method, target, resourceType, resourceLink }, date);
    return `${method} ${target} HTTP/1.1\r\nx-ms-date: ${date}\r\nauthorization: ${authorization}\r\n`;
  }
  async function statuses({ endpoint }, requests) {
    const { port, hostname } = new URL(endpoint);
    const answers = await text(connectSocket(Number(port), hostname).end(requests));
    return answers.match(/(?<=HTTP\/1\.1 )\d+/g)?.map(Number);
  }

  test.each([
    ['\r\n', 200, 400],
    ['host: a\r\nhost: b\r\n\r\n', 200, 400],
    ['host: a b/c@d\r\n\r\n', 400, 400],
    ['host: a\r\ntransfer-encoding: gzip, chunked\r\n\r\n0\r\n\r\n', 200, 501],
  ])('%j gets %i, and %i under --strict', async (rest, usually, strictly) => {
    expect(await statuses(lenient, head('GET', '/') + rest)).toEqual([usually]);
    expect(await statuses(strict, head('GET', '/') + rest)).toEqual([strictly]);
  });

  test('a pipelined read sees the create before it', async () => {
    const write = `${head('POST', '/dbs', 'dbs')}content-length: 10\r\n\r\n{"id":"p"}`;
    expect(await statuses(lenient, `${write}${head('GET', '/dbs/p', 'dbs', 'dbs/p')}\r\n`)).toEqual([
      201, 200,
    ]);
  });

  test('a client in direct mode must sign its request for addresses', async () => {
    const target = 'GET //addresses/?$resolveFor=dbs&$filter=protocol%20eq%20rntbd';
    expect(await ask(target, undefined, { authorization: '' })).toMatchObject({ status: 401 });
  });

  test('only the web pages listed by --cors are admitted', async () => {
    const preflight = (origin) => ask('OPTIONS /dbs', undefined, { origin, authorization: '' });
    expect(await preflight(PAGE)).toMatchObject({
      status: 200,
      headers: { 'access-control-allow-origin': PAGE },
    });
    expect((await preflight('http://localhost:3001')).status).toBe(401);
    const { headers } = await ask(`GET ${DOCS}`, undefined, { origin: PAGE });
    expect(headers['access-control-expose-headers']).toContain('x-ms-session-token');
  });
});
