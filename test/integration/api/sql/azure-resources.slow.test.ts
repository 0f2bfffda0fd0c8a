// Rules for names, limits, feeds, plans and scripts that were checked against an Azure account.
// conformance/results.md names the source, and gives the reason for each difference.
import { describe, expect, onTestFinished, test } from 'vitest';
import { EngineDeployment } from '../../../kit/engine-deployment.ts';
import { DOCS, KEY_P, sqlClient } from '../../../kit/sql-client.ts';

const COLL = '/dbs/d/colls/c';
const GRANTS = '/dbs/d/users/ada/permissions';
const [KEY, SIZE] = ['x-ms-documentdb-partitionkey', 'x-ms-max-item-count'];
const [TOKEN, VERSION] = ['x-ms-session-token', 'x-ms-version'];
const QUERY = { 'x-ms-documentdb-isquery': 'true' };
const ALL = { query: 'SELECT * FROM c' };
const FEED = { 'a-im': 'Incremental Feed' };
const BULK = { 'x-ms-cosmos-is-batch-request': 'true', 'x-ms-cosmos-batch-continue-on-error': 'true' };
const BATCH = { 'x-ms-cosmos-is-batch-request': 'true', 'x-ms-cosmos-batch-atomic': 'true' };
const GRANT = { id: 'g', permissionMode: 'rEAD', resource: 'dbs/d/colls/c' };
const TRIGGER = { id: 't', body: 'function () {}', triggerType: 'pOST', triggerOperation: 'upsert' };
const item = (id, more = {}) => ({ id, pk: 'p', ...more });
const container = (more) => ({ id: 'other', partitionKey: { paths: ['/pk'] }, ...more });
const create = (id, more?) => ({
  operationType: 'Create',
  partitionKey: '["p"]',
  resourceBody: item(id, more),
});
const nested = (levels) => JSON.parse(`${'['.repeat(levels)}${']'.repeat(levels)}`);
const set = (path, value) => [{ op: 'set', path, value }];

async function open(strict = true) {
  const settings = { strict };
  const deployment = await EngineDeployment.open({ regions: ['A'], settings });
  onTestFinished(() => deployment.close());
  await deployment.makeContainer({ partitionKey: { paths: ['/pk'], version: 2 }, defaultTtl: -1 });
  const client = sqlClient(deployment, { settings });
  const send = (line, body?, headers?) => client.send(line, body, { ...KEY_P, ...headers });
  for (const [id, n] of Object.entries({ i: 4, j: 7 })) await client.upsert({ id, n, list: [id] });
  await send('POST /dbs/d/users', { id: 'ada' });
  await send(`POST ${GRANTS}`, GRANT);
  const run = async (statements) => {
    await send(`POST ${COLL}/sprocs`, { id: 's', body: `function () { ${statements} }` });
    return send(`POST ${COLL}/sprocs/s`, [], { 'x-ms-documentdb-script-enable-logging': 'true' });
  };
  return { ...client, send, run, deployment };
}

const bothWays = async (ask) => [await ask(await open(false)), await ask(await open())];

test.each([
  ['an id of 1,023 bytes', `POST ${DOCS}`, item('語'.repeat(341)), {}, 201],
  ['an id of 1,024', `POST ${DOCS}`, item('n'.repeat(1024)), {}, 400, "less than '1024' characters"],
  ...['', 12, false, null, []].map((id) => [
    `the id ${JSON.stringify(id)}`,
    `POST ${DOCS}`,
    item(id),
    {},
    400,
  ]),
  ['no id', `POST ${DOCS}`, item(undefined), {}, 400, "'id; ' - are missing"],
  ...[2048, 2049].map((length) => {
    const pk = 'w'.repeat(length);
    return [
      `a key of ${length}`,
      `POST ${DOCS}`,
      { id: 'k', pk },
      { [KEY]: `["${pk}"]` },
      length > 2048 ? 400 : 201,
    ];
  }),
  ['a key that is no JSON', `GET ${DOCS}/i`, '', { [KEY]: 'p' }, 400, 'Partition key p is invalid.'],
  ['a key too many', `GET ${DOCS}/i`, '', { [KEY]: '["p",1]' }, 400, "doesn't correspond to definition"],
  ['the undefined key', `POST ${DOCS}`, { id: 'k' }, { [KEY]: '[{}]' }, 201],
  ...[0, null, -3].map((ttl) => [`the ttl ${ttl}`, `POST ${DOCS}`, item('k', { ttl }), {}, 400]),
  ['deep nesting', `POST ${DOCS}`, item('k', { deep: nested(119) }), {}, 201],
  ['deeper nesting', `POST ${DOCS}`, item('k', { deep: nested(131) }), {}, 400],
  ['a long patch path', `PATCH ${DOCS}/i`, set('/n'.repeat(90_000), 1), {}, 400],
  ['a large patch', `PATCH ${DOCS}/i`, set('/n', 'w'.repeat(2_400_000)), {}, 413],
  [
    'a malformed condition',
    `PATCH ${DOCS}/i`,
    { operations: set('/n', 1), condition: 'if' },
    {},
    400,
    "near 'if'",
  ],
  ['a rename to a taken id', `PUT ${DOCS}/i`, item('j'), {}, 409],
  ['a stale rename', `PUT ${DOCS}/i`, item('k'), { 'if-match': '"old"' }, 412],
  ['a replace of any version', `PUT ${DOCS}/i`, item('i'), { 'if-match': '*' }, 200],
  ['an empty batch', `POST ${DOCS}`, [], BATCH, 400, 'has no operations'],
  ['a long batch', `POST ${DOCS}`, Array(101).fill(create('k')), BATCH, 400, 'more operations than'],
  ['a batch of two keys', `POST ${DOCS}`, [create('k'), create('l', { pk: 1 })], BATCH, 207, /:424.*:400/],
  ['a bulk without a failure', `POST ${DOCS}`, [create('k#1')], BULK, 200],
  ['a name of 254', 'POST /dbs', { id: 'n'.repeat(254) }, {}, 201],
  ['a name with a slash', 'POST /dbs', { id: 'x/y' }, {}, 400, 'contains invalid character'],
  ['a name with spaces and %', 'POST /dbs/d/colls', container({ id: ' 5% off' }), {}, 201],
  [
    'a mode in any case',
    'POST /dbs/d/colls',
    container({ indexingPolicy: { indexingMode: 'None' } }),
    {},
    201,
    '"none"',
  ],
  ['a negative defaultTtl', 'POST /dbs/d/colls', container({ defaultTtl: -3 }), {}, 400],
  ['another key', `PUT ${COLL}`, { id: 'c', partitionKey: { paths: ['/n'] } }, {}, 400],
  ...[DOCS, '/dbs', '/dbs/d/colls'].flatMap((path) =>
    ['next', '{}', '{"token":"t"}'].map((token) => [
      `the token ${token} for ${path}`,
      `GET ${path}`,
      '',
      { 'x-ms-continuation': token },
      400,
      'is malformed',
    ]),
  ),
  ['an empty token and size', `GET ${DOCS}`, '', { 'x-ms-continuation': '', [SIZE]: '' }, 200],
  ...['ten', '-7', '2.5'].map((size) => [
    `the size ${size}`,
    `GET ${DOCS}`,
    '',
    { [SIZE]: size },
    400,
    `PageSize ${size} is invalid`,
  ]),
  ['the feed from 0', `GET ${DOCS}`, '', { ...FEED, 'if-none-match': '"0"' }, 200, '"_count":2'],
  ['the feed from a word', `GET ${DOCS}`, '', { ...FEED, 'if-none-match': '"here"' }, 400],
  [
    'the feed from the future',
    `GET ${DOCS}`,
    '',
    { ...FEED, 'if-modified-since': 'Fri, 01 Jan 2100 00:00:00 GMT' },
    304,
  ],
  ["a trigger's spelling", `POST ${COLL}/triggers`, TRIGGER, {}, 201, /"pOST".*"upsert"/],
  ['a trigger on reads', `POST ${COLL}/triggers`, { ...TRIGGER, triggerOperation: 'Read' }, {}, 400],
  ["a permission's spelling", `GET ${GRANTS}/g`, '', {}, 200, '"rEAD"'],
  ['an unknown mode', `PUT ${GRANTS}/g`, { ...GRANT, permissionMode: 'Write' }, {}, 400],
  ['a second permission on a resource', `POST ${GRANTS}`, { ...GRANT, id: 'h' }, {}, 409],
  ['a second user of a name', 'POST /dbs/d/users', { id: 'ada' }, {}, 409, 'unique index already exists'],
  ['a rename of a missing item', `PUT ${DOCS}/x`, item('y'), {}, 404],
  ['an id in a second partition', `POST ${DOCS}`, { id: 'i', pk: 'q' }, { [KEY]: '["q"]' }, 201],
  ...['GET', 'PUT', 'DELETE'].map((verb) => [
    `${verb} in another partition`,
    `${verb} ${DOCS}/i`,
    { id: 'i', pk: 'q' },
    { [KEY]: '["q"]' },
    404,
    '"NotFound"',
  ]),
  ['an item of 1 MB', `POST ${DOCS}`, item('k', { text: 'w'.repeat(1 << 20) }), {}, 201],
  ['an item of over 2 MB', `POST ${DOCS}`, item('k', { text: 'w'.repeat(2_200_000) }), {}, 413],
  [
    'a condition that holds',
    `PATCH ${DOCS}/i`,
    { operations: set('/n', 0), condition: 'from x where x.n = 4' },
    {},
    200,
  ],
  ...['2018-12-31', '2020-11-05'].map((date) => [
    `the version ${date}`,
    'GET /dbs',
    '',
    { [VERSION]: date },
    200,
  ]),
  [
    'a word as version',
    `GET ${DOCS}/i`,
    '',
    { [VERSION]: 'next' },
    400,
    'Invalid API version. Ensure a valid',
  ],
  ...[COLL, `${DOCS}/i`].flatMap((path) =>
    [
      ['BoundedStaleness', 400, 'is invalid when service is configured with consistency level Session'],
      ['SESSION', 400, "Value 'SESSION' specified for the header 'x-ms-consistency-level' is invalid."],
      ['ConsistentPrefix', 200],
      ['', 200],
    ].map(([level, ...answer]) => [
      `the level "${level}" on ${path}`,
      `GET ${path}`,
      '',
      { 'x-ms-consistency-level': level },
      ...answer,
    ]),
  ),
  ...['word', '3', '-2', '0:y#1', '0:-1#y'].flatMap((token) => [
    ...[`GET ${DOCS}/i`, `GET ${DOCS}`, `POST ${DOCS}`, `PUT ${DOCS}/i`].map((line) => [
      `the session token ${token} in ${line}`,
      line,
      item('k'),
      { [TOKEN]: token },
      400,
      `The session token provided '${token.replace('0:', '')}' is invalid.`,
    ]),
    [`the session token ${token} on a container`, `GET ${COLL}`, '', { [TOKEN]: token }, 200],
  ]),
  ['a query with a malformed token', `POST ${DOCS}`, ALL, { ...QUERY, [TOKEN]: 'word' }, 400],
  [
    'a query with a token ahead',
    `POST ${DOCS}`,
    ALL,
    { ...QUERY, [TOKEN]: '0:-1#800' },
    404,
    'The read session is not available for the input session token.',
  ],
  ['a container with a token ahead', `GET ${COLL}`, '', { [TOKEN]: '0:-1#800' }, 200],
  [
    'a query without a key or leave to cross partitions',
    `POST ${DOCS}`,
    ALL,
    { ...QUERY, [KEY]: undefined },
    400,
  ],
  ['a query of a missing container', 'POST /dbs/d/colls/x/docs', ALL, QUERY, 404],
  ['a query of an unused key', `POST ${DOCS}`, ALL, { ...QUERY, [KEY]: '[0]' }, 200, '"_count":0'],
  ["a user's new name", 'PUT /dbs/d/users/ada', { id: 'eve' }, {}, 200, '"eve"'],
])('%s', async (_, line, body, headers, status, phrase = '') => {
  const answer = await (await open()).send(line, body, headers);
  expect(answer.status, answer.text).toBe(status);
  expect(answer.text).toMatch(phrase);
});

test('a replace keeps only the identity of an item, and each write obeys its ETag', async () => {
  const { send } = await open();
  const { json: old, headers } = await send(`GET ${DOCS}/i`);
  const { _rid, _self, _etag } = old;
  expect(headers).toMatchObject({ etag: _etag, 'x-ms-activity-id': expect.any(String) });
  expect([/^".+"$/.test(_etag), Number.isInteger(old._ts)]).toEqual([true, true]);
  const read = () => send(`GET ${DOCS}/i`, '', { 'if-none-match': _etag });
  expect(await read()).toMatchObject({ status: 304, text: '' });
  const { json } = await send(`PUT ${DOCS}/i`, item('i'), { 'if-match': _etag });
  expect(json).toEqual(
    item('i', { _rid, _self, _etag: json._etag, _ts: json._ts, _attachments: 'attachments/' }),
  );
  for (const line of [`PUT ${DOCS}/i`, `POST ${DOCS}`, `DELETE ${DOCS}/i`]) {
    const stale = { 'if-match': _etag, 'x-ms-documentdb-is-upsert': 'true' };
    expect((await send(line, item('i'), stale)).json.code).toBe('PreconditionFailed');
  }
  expect((await read()).json).toEqual(json);
  expect((await send(`DELETE ${DOCS}/i`, '', { 'if-match': json._etag })).status).toBe(204);
  expect((await read()).status).toBe(404);
});

test("the account and a new container have Azure's properties", async () => {
  const { send } = await open();
  const account = Object.keys((await send('GET /')).json);
  const expected = `_dbs _rid _self id media addresses readPolicy readableLocations writableLocations
    userConsistencyPolicy userReplicationPolicy systemReplicationPolicy queryEngineConfiguration
    enableMultipleWriteLocations continuousBackupEnabled disableCrossRegionalHedging
    enableNRegionSynchronousCommit enablePerPartitionFailoverBehavior`.split(/\s+/);
  expect.soft(expected.filter((name) => !account.includes(name))).toEqual([]);
  expect.soft(account).not.toContain('consistencyPolicy');
  const { json } = await send(`GET ${COLL}`);
  expect(json).toMatchObject({ indexingPolicy: {}, conflictResolutionPolicy: {}, geospatialConfig: {} });
  expect(json).not.toHaveProperty('uniqueKeyPolicy');
  const unique = { uniqueKeyPolicy: { uniqueKeys: [{ paths: ['/n'] }] } };
  expect((await send('POST /dbs/d/colls', container(unique))).json).toMatchObject(unique);
});

test('a renamed item keeps its link', async () => {
  const { send } = await open();
  const { _self } = (await send(`GET ${DOCS}/i`)).json;
  expect((await send(`PUT ${DOCS}/i`, item('k'))).json).toMatchObject({ id: 'k', _self });
  expect((await send(`GET ${DOCS}/i`)).status).toBe(404);
});

test.each([DOCS, `${COLL}/pkranges`])('the feed of %s ends with its ETag and a count of 0', async (path) => {
  const { send } = await open();
  const { etag } = (await send(`GET ${path}`, '', FEED)).headers;
  expect(await send(`GET ${path}`, '', { ...FEED, 'if-none-match': etag })).toMatchObject({
    status: 304,
    headers: { etag, 'x-ms-item-count': '0' },
  });
  expect((await send(`GET ${path}`, '', { 'if-none-match': etag })).status).toBe(200);
});

test("a rid begins with its owner's, and an item's headers name its container", async () => {
  const { send, run } = await open();
  await run('');
  const ridOf = async (path) => (await send(`GET ${path}`)).json._rid;
  const hexOf = async (path) =>
    Buffer.from((await ridOf(path)).replaceAll('-', '/'), 'base64').toString('hex');
  for (const [path, rest] of [
    [COLL, '[89a-f].{7}'],
    ['/dbs/d/users/ada', '[0-7].{7}'],
    [`${GRANTS}/g`, '.{16}'],
    [`${DOCS}/i`, '.{14}0.'],
    [`${COLL}/sprocs/s`, '.{14}8.'],
  ])
    expect(await hexOf(path)).toMatch(new RegExp(`^${await hexOf(path.replace(/(\/\w+){2}$/, ''))}${rest}$`));
  expect((await send(`GET ${DOCS}/i`)).headers).toMatchObject({
    'x-ms-content-path': await ridOf(COLL),
    'x-ms-alt-content-path': COLL.slice(1),
  });
  expect((await send('GET /dbs/d')).headers).not.toHaveProperty('x-ms-content-path');
});

test('a page ends at about 4 MB', async () => {
  const { send, upsert, query } = await open();
  for (const id of 'ijkl') await upsert({ id, text: 'w'.repeat(1_600_000) });
  for (const page of [
    await send(`GET ${DOCS}`),
    await send(`GET ${DOCS}`, '', FEED),
    await query('SELECT * FROM c'),
  ])
    expect([2, 3]).toContain(page.json._count);
});

test.each([
  ['deep', `SELECT VALUE ${'['.repeat(9000)}${']'.repeat(9000)}`, ''],
  ['long', `SELECT VALUE "${'w'.repeat(530_000)}"`, ''],
  ['sorted by a join', 'SELECT e FROM c JOIN e IN c.list ORDER BY e', 'over correlated collections'],
  ['sorted by the item', 'SELECT * FROM c ORDER BY c', 'order-by item is excluded'],
])('a query that is %s is refused', async (_, text, phrase) => {
  expect(await (await open()).query(text, KEY_P)).toMatchObject({
    status: 400,
    text: expect.stringContaining(phrase),
  });
});

test.each([
  ['VALUE MAX(c.n) FROM c', { aggregates: ['Max'] }, [[{ item: 7, item2: { max: 7, count: 2 } }]]],
  ['VALUE MIN(c.n) FROM c WHERE c.n < 0', { hasSelectValue: true }, [[{ item2: { count: 0 } }]]],
  [
    'SUM(c.n) FROM c WHERE c.n < 0',
    { groupByAliases: ['$1'], aggregates: [] },
    [{ payload: { $1: { item: 0 } } }],
  ],
  [
    'VALUE AVG(c.n) FROM c GROUP BY c.pk',
    { aggregates: ['Average'] },
    [{ groupByItems: [{ item: 'p' }], payload: [{ item: { sum: 11, count: 2 } }] }],
  ],
  ['VALUE c.pk FROM c GROUP BY c.pk', { aggregates: [] }, [{ payload: 'p' }]],
  [
    'DISTINCT VALUE c.n FROM c ORDER BY c.n',
    { distinctType: 'Ordered' },
    [4, 7].map((payload) => ({ payload, _rid: expect.any(String) })),
  ],
  [
    'DISTINCT VALUE c.n FROM c ORDER BY c.id',
    { distinctType: 'Unordered' },
    [{ payload: 4 }, { payload: 7 }],
  ],
])('the plan of SELECT %s', async (text, plan, partials) => {
  const { query, rows } = await open();
  const java = { 'user-agent': 'azsdk-java-cosmos/4.81.0' };
  const { json } = await query(`SELECT ${text}`, {
    ...java,
    'x-ms-cosmos-is-query-plan-request': 'true',
    'x-ms-cosmos-supported-query-features':
      'Aggregate, CompositeAggregate, NonValueAggregate, Distinct, GroupBy, OrderBy',
  });
  expect(json.queryInfo).toMatchObject(plan);
  const rewritten = json.queryInfo.rewrittenQuery.replace(/\{documentdb-.*?\}/, 'true');
  expect(await rows(rewritten, 9, { ...java, 'x-ms-documentdb-partitionkeyrangeid': '0' })).toMatchObject(
    partials,
  );
});

test.each([
  ['', ''],
  ['__.response.setBody(7); __.response.appendBody("up")', '7up'],
  ['__.chain().pluck("list").flatten(true).value()', '["i","j"]'],
])('the procedure {%s} answers %j', async (statements, body) => {
  expect((await (await open()).run(statements)).json).toBe(body);
});

describe('only --strict', () => {
  test.each([
    ['no version', 'GET /dbs', '', { 'x-ms-version': undefined }, [200, 400]],
    ['no key', `POST ${DOCS}`, item('k'), { [KEY]: undefined }, [201, 400]],
    ['a size on a point read', `GET ${DOCS}/i`, '', { [SIZE]: 'ten' }, [200, 400]],
    ['a size of 2^31', `GET ${DOCS}`, '', { [SIZE]: `${2 ** 31}` }, [200, 400]],
    ["a user's long name", 'POST /dbs/d/users', { id: 'n'.repeat(255) }, {}, [201, 400]],
    ["a script's long name", `POST ${COLL}/triggers`, { ...TRIGGER, id: 'n'.repeat(255) }, {}, [201, 400]],
    ['a bulk with a failure', `POST ${DOCS}`, [create('i'), create('k')], BULK, [200, 207]],
  ])("gives Azure's status for %s", async (_, line, body, headers, statuses) => {
    expect(await bothWays(async ({ send }) => (await send(line, body, headers)).status)).toEqual(statuses);
  });

  test.each([
    ...['order#7', 'x/y', 'x\\y', 'end ', 'x%2Cy'].map((id) => [id, 401]),
    ...['why?', '5% off', ' 語'].map((id) => [id, 200]),
  ])('answers a read of the id %j with %i', async (id, status) => {
    const statuses = await bothWays(async ({ send, upsert }) => {
      expect((await upsert({ id })).status).toBe(201);
      return (await send(`GET ${DOCS}/${encodeURIComponent(id)}`)).status;
    });
    expect(statuses).toEqual([200, status]);
  });

  test('skips a function whose argument is undefined', async () => {
    const answers = await bothWays(async ({ send, rows }) => {
      await send(`POST ${COLL}/udfs`, { id: 'kind', body: '(first, second) => typeof second' });
      return rows('SELECT TOP 1 udf.kind(1, c.absent) a, udf.kind(1, null) b FROM c', 9, KEY_P);
    });
    expect(answers).toEqual([[{ b: 'object' }], [{ b: 'object' }]]);
  });

  test('lacks console.warn', async () => {
    expect(await bothWays(async ({ run }) => (await run('console.warn(1)')).status)).toEqual([200, 400]);
  });

  test('leaves arrays nested in flatten()', async () => {
    const answers = await bothWays(({ run }) => run('__.chain().pluck("list").flatten().value()'));
    expect(answers.map(({ json }) => json)).toEqual(['["i","j"]', '[["i"],["j"]]']);
  });
});

test.each([false, true])('a page size of 0 gives the default size (strict: %s)', async (strict) => {
  const { send } = await open(strict);
  expect((await send(`GET ${DOCS}`, '', { [SIZE]: '0' })).json._count).toBe(2);
  expect((await send(`POST ${DOCS}`, ALL, { ...QUERY, [SIZE]: '0' })).json._count).toBe(2);
  expect((await send('GET /dbs', '', { [SIZE]: '0' })).json._count).toBe(1);
});

test.each([
  ['a name with # or ?', 'POST /dbs', { id: 'x#y?' }, {}],
  ['an id of over 1,023 bytes', `POST ${DOCS}`, item('語'.repeat(400)), {}],
  ['a name with a final space', 'POST /dbs', { id: 'x ' }, {}],
  ["a user's name with a slash", 'POST /dbs/d/users', { id: 'x/y' }, {}],
  ["a script's name with a slash", `POST ${COLL}/triggers`, { ...TRIGGER, id: 'x/y' }, {}],
  ['a patch that nests too deeply', `PATCH ${DOCS}/i`, set('/n', nested(131)), {}],
  ['a negative feed position', `GET ${DOCS}`, '', { ...FEED, 'if-none-match': '"-1"' }],
  ['a feed position ahead', `GET ${DOCS}`, '', { ...FEED, 'if-none-match': '"7000"' }],
  ['a start that is no date', `GET ${DOCS}`, '', { ...FEED, 'if-modified-since': 'noon' }],
])('unlike in Azure, %s gets 400', async (_, line, body, headers) => {
  expect((await (await open()).send(line, body, headers)).status).toBe(400);
});

describe('unlike in Azure', () => {
  test("a deleted container's session token reads its successor", async () => {
    const { send, upsert, deployment } = await open();
    const token = (await upsert({ id: 'i' })).headers[TOKEN];
    await send('DELETE /dbs/d');
    await deployment.makeContainer();
    await upsert({ id: 'i', n: 0 });
    expect((await send(`GET ${DOCS}/i`, '', { [TOKEN]: token })).json.n).toBe(0);
  });

  test('any recent date is a version, and the account needs none', async () => {
    const { send } = await open();
    expect((await send('GET /dbs', '', { [VERSION]: '2021-02-03' })).status).toBe(200);
    expect((await send('GET /', '', { [VERSION]: undefined })).status).toBe(200);
  });

  test('console.log writes a line with all its arguments', async () => {
    const { headers } = await (await open()).run('console.log("a", 1); console.log("b")');
    expect(decodeURIComponent(headers['x-ms-documentdb-script-log-results'])).toMatch(/^a 1\nb/);
  });

  test('the list of ranges has a charge, and takes any ETag', async () => {
    const { status, headers } = await (await open()).send(`GET ${COLL}/pkranges`, '', {
      ...FEED,
      'if-none-match': 'x',
    });
    expect([status, headers['x-ms-request-charge'] > 0, typeof headers.etag]).toEqual([200, true, 'string']);
  });

  test("an item's error has the same envelope as any other", async () => {
    const { json } = await (await open()).send(`POST ${DOCS}`, item('i'));
    expect(json).toMatchObject({ code: 'Conflict', message: expect.stringMatching(/^Message: \{"Errors"/) });
  });
});
