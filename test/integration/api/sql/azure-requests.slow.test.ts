// How Azure checks requests and words its errors, and what particular clients need beyond that.
import { describe, expect, onTestFinished, test } from 'vitest';
import { RequestFaults } from '../../../../src/api/protocol/index.ts';
import { SlowLog } from '../../../../src/monitor/index.ts';
import { partitionKeyRange } from '../../../../src/resource/index.ts';
import { EngineDeployment } from '../../../kit/engine-deployment.ts';
import { DOCS, KEY_P, sqlClient } from '../../../kit/sql-client.ts';

const DOTNET = { 'user-agent': 'cosmos-netstandard-sdk/3.64.0' };
const FEED = { 'a-im': 'Incremental Feed' };
const PLAN = { 'x-ms-cosmos-is-query-plan-request': 'true' };
const [TOKEN, RANGE] = ['x-ms-session-token', 'x-ms-documentdb-partitionkeyrangeid'];
const CONTAINER = { id: 'other', partitionKey: { paths: ['/pk'] } };
const ITEM = { id: 'i', pk: 'p', n: 1, text: 't', list: [1] };
const codeOf = ({ status, headers }) => [status, headers['x-ms-substatus']].filter(Boolean).join('/');

async function open({ strict = false, definition, throughput, regions = ['A'], ...more } = {}) {
  const settings = { strict };
  const deployment = await EngineDeployment.open({ regions, settings });
  onTestFinished(() => deployment.close());
  await deployment.makeContainer(definition, throughput);
  const client = sqlClient(deployment, { settings, ...more });
  const { headers } = await client.upsert(ITEM);
  const recreate = async () => {
    await client.send('DELETE /dbs/d');
    await deployment.makeContainer({}, 12_000);
  };
  return { ...client, deployment, recreate, token: headers[TOKEN] };
}

describe('the .NET client', () => {
  test("cannot resume a recreated container's feed, while plain ETags stay valid", async () => {
    const { send, recreate, upsert } = await open();
    const read = (etag?) => send(`GET ${DOCS}`, '', { ...DOTNET, ...FEED, ...KEY_P, 'if-none-match': etag });
    const { etag } = (await read()).headers;
    expect([(await read(etag)).status, (await read('"1"')).status]).toEqual([304, 304]);
    await recreate();
    for (const id of 'abc') await upsert({ id });
    expect((await read(etag)).status).toBe(400);
  });

  test("learns that its ranges are a deleted container's", async () => {
    const { send, query, recreate, token } = await open();
    const stale = { ...DOTNET, [RANGE]: '0', [TOKEN]: token };
    expect(codeOf(await query('SELECT * FROM c', stale))).toBe('200');
    await recreate();
    expect(codeOf(await query('SELECT * FROM c', stale))).toBe('410/1000');
    expect(codeOf(await send(`GET ${DOCS}`, '', { ...stale, ...FEED }))).toBe('404/1002');
    const bulk = [{ operationType: 'Upsert', partitionKey: '["p"]', resourceBody: ITEM }];
    const asBulk = { ...stale, 'x-ms-cosmos-is-batch-request': 'true' };
    expect(codeOf(await send(`POST ${DOCS}`, bulk, asBulk))).toBe('404/1002');
    expect(codeOf(await query('SELECT * FROM c', { ...stale, [RANGE]: undefined, ...KEY_P }))).toBe('200');
  });

  test.each(['MAKELIST', 'MAKESET'])('gets a plan for %s', async (name) => {
    const { query } = await open();
    const headers = { ...PLAN, 'x-ms-cosmos-supported-query-features': 'Aggregate' };
    expect(codeOf(await query(`SELECT VALUE ${name}(c.n) FROM c`, { ...headers, ...DOTNET }))).toBe('200');
    expect(codeOf(await query(`SELECT VALUE ${name}(c.n) FROM c`, headers))).toBe('400');
  });

  test.each(['k1', 7])('meets a fault for the prefix %j, which it sends as hashes', async (key) => {
    const partitionKey = { paths: ['/pk', '/id'], kind: 'MultiHash', version: 2 };
    const faults = new RequestFaults({ claim: async () => true });
    const { query, send } = await open({ definition: { partitionKey }, faults });
    faults.follow([{ id: 'f', fault: { match: { partitionKey: `${key}` }, effect: 'throttle', hits: 0 } }]);
    for (const [prefix, status] of [
      [[key], 429],
      [[key, 'i'], 429],
      [['k2'], 200],
    ]) {
      const { min, max } = partitionKeyRange(partitionKey, prefix);
      const bounds = { 'x-ms-start-epk': min, 'x-ms-end-epk': max };
      expect((await query('SELECT * FROM c', bounds)).status).toBe(status);
      expect((await send(`GET ${DOCS}`, '', bounds)).status).toBe(status);
    }
  });

  test('sees the impact of a missing index, and the index of an aggregate', async () => {
    const indexingPolicy = { includedPaths: [{ path: '/n/?' }], excludedPaths: [{ path: '/*' }] };
    const { query } = await open({ definition: { indexingPolicy } });
    const asked = { 'x-ms-cosmos-populateindexmetrics-v2': 'true' };
    const { headers } = await query('SELECT SUM(c.n) FROM c WHERE c.text = "t"', asked);
    expect(JSON.parse(decodeURIComponent(headers['x-ms-cosmos-index-utilization']))).toMatchObject({
      UtilizedIndexes: { SingleIndexes: [{ IndexSpec: '/n/?' }] },
      PotentialIndexes: { SingleIndexes: [{ IndexSpec: '/text/?', IndexImpactScore: 'High' }] },
    });
  });
});

test.each(['azure-cosmos-js/4.10.1', 'azsdk-go-azcosmos/v1.5.0'])(
  '%s reloads its ranges before its stale ETag is refused',
  async (agent) => {
    const { send, recreate } = await open();
    const read = (etag?) =>
      send(`GET ${DOCS}`, '', { 'user-agent': agent, ...FEED, [RANGE]: '0', 'if-none-match': etag });
    const { etag } = (await read()).headers;
    await recreate();
    expect([await read(etag), await read(etag)].map(codeOf)).toEqual(['410/1002', '400']);
  },
);

test("the Python client gets a feed's session token only with its container's link", async () => {
  const { send } = await open();
  const python = { 'user-agent': 'azsdk-python-cosmos/4.17.1', ...FEED };
  const { json, headers } = await send(`GET ${DOCS}`, '', python);
  expect(json.Documents[0]._self).toBe(`${json._self}${json.Documents[0]._rid}/`);
  expect(
    (await send(`GET ${DOCS}`, '', { ...python, 'if-none-match': headers.etag })).headers,
  ).not.toHaveProperty(TOKEN);
});

test("the Java client is not told to retry with a deleted container's ETag", async () => {
  const { send, recreate } = await open();
  const { _rid } = (await send('GET /dbs/d/colls/c')).json;
  const java = { 'user-agent': 'azsdk-java-cosmos/4.81.0', 'x-ms-cosmos-intended-collection-rid': _rid };
  const read = async (etag?) =>
    codeOf(await send(`GET ${DOCS}`, '', { ...java, ...FEED, 'if-none-match': etag }));
  expect(await read('"1"')).toBe('304');
  await recreate();
  expect([await read('"1"'), await read()]).toEqual(['400', '400/1024']);
});

test('a client that sends every plan to all ranges gets a count of groups once', async () => {
  const { query, rows } = await open({ throughput: 12_000 });
  const { json } = await query('SELECT VALUE COUNT(1) FROM (SELECT c.n FROM c GROUP BY c.n) g', PLAN);
  const from = (id) =>
    rows(json.queryInfo.rewrittenQuery, 9, { 'user-agent': 'Go-http-client/1.1', [RANGE]: id });
  expect([await from('0'), await from('1')]).toEqual([[1], []]);
});

test.each([`${DOCS}/i`, '/dbs/d/colls', '/dbs/d/colls/c/udfs'])(
  'only the early Rust client gets replica headers for %s',
  async (path) => {
    const { send } = await open();
    const { headers } = await send(`GET ${path}`, '', {
      ...KEY_P,
      'user-agent': 'azsdk-rust-data_cosmos/0.21.0',
    });
    for (const name of [TOKEN, 'lsn', 'server', 'x-ms-xp-role', 'x-ms-content-path'])
      expect(headers).toHaveProperty(name);
    expect((await send(`GET ${path}`, '', KEY_P)).headers).not.toHaveProperty('server');
  },
);

test('the report counts each conflict of a bulk request', async () => {
  const slowLog = new SlowLog({ nowMs: () => 0, busyMs: () => 0 }, { report: true });
  const { send } = await open({ slowLog });
  const create = { operationType: 'Create', partitionKey: '["p"]', resourceBody: ITEM };
  const bulk = { 'x-ms-cosmos-is-batch-request': 'true', 'x-ms-cosmos-batch-continue-on-error': 'true' };
  await send(`POST ${DOCS}`, Array(5).fill(create), bulk);
  expect(JSON.stringify(slowLog.costs.take('read'))).toContain('"conflicts":5');
});

test('a spatial index shows all four types', async () => {
  const { send } = await open({
    definition: { indexingPolicy: { spatialIndexes: [{ path: '/at/*', types: ['Point'] }] } },
  });
  expect((await send('GET /dbs/d/colls/c')).json.indexingPolicy.spatialIndexes[0].types).toHaveLength(4);
});

describe('only --strict', () => {
  const bothWays = async (ask) => [await ask(await open()), await ask(await open({ strict: true }))];

  test.each([
    ['GET /dbs', '', { 'x-ms-version': '2010-01-01' }, '400'],
    ...['new', '', '2.1', '2019-3-11'].map((version) => ['GET /dbs', '', { 'x-ms-version': version }, '400']),
    ['POST /dbs', { id: 'n'.repeat(255) }, {}, '400'],
    ['POST /dbs/d/colls', { ...CONTAINER, id: 'n'.repeat(255) }, {}, '400'],
    ['GET /dbs', '', { 'x-ms-consistency-level': 'Strong' }, '400'],
    [`GET ${DOCS}/i`, '', { 'x-ms-consistency-level': 'eventual' }, '400'],
    [`GET ${DOCS}/i`, '', { [TOKEN]: '7:x#1' }, '400'],
    [`GET ${DOCS}/i`, '', { [TOKEN]: '0:-1#9000' }, '404/1002'],
    [`GET ${DOCS}`, '', { [TOKEN]: '0:300000001#9000#1=1' }, '404/1002'],
    [`GET ${DOCS}`, '', { [TOKEN]: '0:-1#9000', ...FEED }, '404/1002'],
    [
      'POST /dbs/d/colls',
      { ...CONTAINER, defaultTtl: 9, indexingPolicy: { indexingMode: 'none', automatic: false } },
      {},
      '400',
    ],
  ])('refuses %s %j %j', async (line, body, headers, code) => {
    const answers = await bothWays(({ send }) => send(line, body, { ...KEY_P, ...headers }));
    expect(answers.map(codeOf)).toEqual([body ? '201' : '200', code]);
  });

  test.each([
    ['Post', 'getContext().getRequest().setBody({})'],
    ['Post', 'getContext().getResponse().setValue("x", "y")'],
    ['Pre', 'getContext().getResponse()'],
    ['Pre', 'getContext().getRequest().setValue("unknown", 1)'],
  ])('fails a %s-trigger that calls %s', async (triggerType, call) => {
    const answers = await bothWays(async ({ send }) => {
      const trigger = { id: 't', triggerType, triggerOperation: 'All', body: `function () { ${call}; }` };
      await send('POST /dbs/d/colls/c/triggers', trigger);
      const named = { [`x-ms-documentdb-${triggerType.toLowerCase()}-trigger-include`]: 't' };
      return (await send(`PUT ${DOCS}/i`, ITEM, { ...KEY_P, ...named })).status;
    });
    expect(answers).toEqual([200, 400]);
  });

  test.each([
    [{ n: 1 }, []],
    [null, []],
    [{ 0: 'a', length: 1 }, ['a']],
  ])('reads the arguments %j as a list', async (body, list) => {
    const answers = await bothWays(async ({ send }) => {
      await send('POST /dbs/d/colls/c/sprocs', { id: 's', body: '(...all) => __.response.setBody(all)' });
      return (await send('POST /dbs/d/colls/c/sprocs/s', body, KEY_P)).json;
    });
    expect(answers).toEqual([[body], list]);
  });

  test('refuses arguments of an impossible length', async () => {
    const answers = await bothWays(async ({ send }) => {
      await send('POST /dbs/d/colls/c/sprocs', { id: 's', body: 'function () {}' });
      return (await send('POST /dbs/d/colls/c/sprocs/s', '{"0":"a","length":1e9}', KEY_P)).status;
    });
    expect(answers).toEqual([200, 400]);
  });

  test.each([
    [['Upsert'], '200'],
    [['Upsert', 'Read'], '404/1002'],
  ])('answers a batch %j with a raised global LSN with %s', async (types, code) => {
    const operations = types.map((operationType) => ({
      operationType,
      id: 'i',
      ...(operationType === 'Upsert' && { resourceBody: ITEM }),
    }));
    const headers = {
      ...KEY_P,
      [TOKEN]: '0:-1#9000',
      'x-ms-cosmos-is-batch-request': 'true',
      'x-ms-cosmos-batch-atomic': 'true',
    };
    const answers = await bothWays(({ send }) => send(`POST ${DOCS}`, operations, headers));
    expect(answers.map(codeOf)).toEqual(['200', code]);
  });
});

test('a global LSN demands nothing of a write, of another range, or with several write regions', async () => {
  const [one, two] = [await open({ strict: true }), await open({ strict: true, regions: ['A', 'B'] })];
  const at = (token) => ({ ...KEY_P, [TOKEN]: token, 'x-ms-consistency-level': '' });
  for (const token of ['0:-1#1', '1:-1#9000', one.token])
    expect(codeOf(await one.send(`GET ${DOCS}/i`, '', at(token)))).toBe('200');
  expect(codeOf(await one.send(`PUT ${DOCS}/i`, ITEM, at('0:-1#9000')))).toBe('200');
  expect(codeOf(await two.send(`GET ${DOCS}/i`, '', at('0:-1#9000')))).toBe('200');
});

const SET = { op: 'set', path: '/n', value: 2 };
const patch = (body, phrase, code = '400') => [`PATCH ${DOCS}/i`, body, {}, code, phrase];

test.each([
  [`DELETE ${DOCS}/absent`, '', {}, '404', /does not exist.*Resource Not Found.*ResourceType: Document/s],
  ['GET /dbs/d/colls/absent', '', {}, '404', 'Resource Not Found'],
  [`POST ${DOCS}`, ITEM, {}, '409', 'Entity with the specified id already exists in the system.'],
  ['POST /dbs', { id: 'd' }, {}, '409', 'Resource with specified id, name, or unique index already exists.'],
  [`PUT ${DOCS}/i`, ITEM, { 'if-match': '"old"' }, '412', 'one of the specified precondition is not met.'],
  [`GET ${DOCS}/i`, '', { [TOKEN]: '0:-1#?' }, '400', "The session token provided '-1#?' is invalid."],
  [`GET ${DOCS}/i`, '', { 'x-ms-documentdb-partitionkey': undefined }, '400/1001', 'has fewer components'],
  [`POST ${DOCS}`, 'text', {}, '400', 'The request payload is invalid.'],
  [`POST ${DOCS}`, '[]', {}, '400', 'One of the specified inputs is invalid'],
  [`PUT ${DOCS}/i`, ITEM, { 'x-ms-documentdb-pre-trigger-include': 't' }, '400', "The input trigger 't'"],
  [`POST ${DOCS}`, '', {}, '400', 'One of the specified inputs is invalid'],
  ['GET /dbs/absent', '', {}, '404', 'Resource Not Found'],
  ['GET /dbs/d/users/absent', '', {}, '404', 'Resource Not Found'],
  ['POST /dbs/d/colls', { ...CONTAINER, id: 'c' }, {}, '409', 'id, name, or unique index already exists.'],
  ...[`POST ${DOCS}`, `PUT ${DOCS}/i`].flatMap((line) =>
    ['q', undefined].map((pk) => [line, { id: 'i', pk }, {}, '400/1001', "doesn't match the one specified"]),
  ),
  ...['DELETE', 'PATCH'].map((verb) => [
    `${verb} ${DOCS}/i`,
    [SET],
    { 'x-ms-documentdb-partitionkey': undefined },
    '400/1001',
    'has fewer components',
  ]),
  patch([{ op: 'remove', path: '/id' }], "Cannot patch system property 'id'."),
  patch([{ op: 'move', from: '/x', path: '/y' }], /Path\(from 'x'\) .* is absent/),
  patch([{ ...SET, op: 'add', path: '/x/y' }], /Add Operation can only create .* beyond: 'x'/),
  patch('text', 'check syntax of patch spec'),
  patch({}, "The required property 'operations'"),
  ...['op', 'path', 'value'].map((name) =>
    patch([{ ...SET, [name]: undefined }], `required property '${name}'`),
  ),
  patch([{ ...SET, op: 'copy' }], "'op' property in patch request: 'copy'"),
  patch([{ ...SET, path: '/_ts' }], "Cannot patch system property '_ts'."),
  patch([{ ...SET, path: '/pk' }], "doesn't match the one specified in the header"),
  patch([{ ...SET, path: 'n' }], 'One of the specified inputs is invalid'),
  patch([{ ...SET, path: '/x/y' }], /Given Operation can only create .* beyond: 'x'/),
  patch([{ ...SET, op: 'add', path: '/list/3' }], "Index('3') to operate on is out of array bounds."),
  patch([{ ...SET, op: 'replace', path: '/x' }], "Node('x') to be replaced is absent."),
  patch([SET, { op: 'remove', path: '/x/y' }], /For Operation\(2\): Path\(from 'x'\) .* is absent/),
  patch([{ ...SET, op: 'incr', path: '/text' }], "Node('text') is not a number."),
  patch([{ ...SET, op: 'incr', value: '1' }], 'has an unsupported data type'),
  patch(Array(11).fill(SET), "cannot exceed '10'"),
  patch({ operations: [SET], condition: 'FROM c WHERE c.n = 0' }, 'precondition is not met', '412/1110'),
])("error %# of %s has Azure's phrase", async (line, body, headers, code, phrase) => {
  const answer = await (await open()).send(line, body, { ...KEY_P, ...headers });
  expect(codeOf(answer)).toBe(code);
  expect(answer.json.message).toMatch(phrase);
});

test('a missing container is no missing item', async () => {
  const { status, text } = await (await open()).send('DELETE /dbs/d/colls/absent/docs/i', '', KEY_P);
  expect([status, text.includes('ResourceType: Document')]).toEqual([404, false]);
});

test.each(['[]', '{"operations": []}'])('the patch %s changes nothing', async (body) => {
  expect(await (await open()).send(`PATCH ${DOCS}/i`, body, KEY_P)).toMatchObject({ status: 304, text: '' });
});
