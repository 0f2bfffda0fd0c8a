// The server-side JavaScript API, as scripts written for the hosted service use it.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { EngineDeployment } from '../../../kit/engine-deployment.ts';
import { DOCS, KEY_P, sqlClient } from '../../../kit/sql-client.ts';

const LONG = '638676324052177511';
let deployment: EngineDeployment;
let client: ReturnType<typeof sqlClient>;
let count = 0;

beforeAll(async () => {
  deployment = await EngineDeployment.open({ regions: ['A'] });
  await deployment.makeContainer();
  client = sqlClient(deployment);
});
afterAll(() => deployment.close());

/** A logical partition that no other test uses. Its scripts know the key as `pk`. */
function partition() {
  const pk = `k${count++}`;
  const key = { 'x-ms-documentdb-partitionkey': `["${pk}"]` };
  async function store(kind, statements, more = {}) {
    const id = `s${count++}`;
    const body = `function (given) {
      var pk = '${pk}', S = __.getSelfLink(), link = (id) => __.getAltLink() + '/docs/' + id;
      var say = (value) => __.response.setBody(value);
      ${statements}
    }`;
    await client.send(`POST /dbs/d/colls/c/${kind}`, { id, body, ...more });
    return id;
  }
  async function run(statements, given = null) {
    const path = `/dbs/d/colls/c/sprocs/${await store('sprocs', statements)}`;
    const response = await client.send(`POST ${path}`, [given], key);
    await client.send(`DELETE ${path}`);
    return response;
  }
  async function triggered(triggerType, statements, line, body = '') {
    const id = await store('triggers', statements, { triggerType, triggerOperation: 'All' });
    const header = `x-ms-documentdb-${triggerType.toLowerCase()}-trigger-include`;
    return client.send(line, body, { ...key, [header]: id });
  }
  return {
    pk,
    run,
    triggered,
    value: async (statements, given?) => (await run(statements, given)).json,
    put: (item) => client.upsert({ ...item, pk }),
    putText: (members) => client.send(`POST ${DOCS}`, `{"pk":"${pk}",${members}}`, key),
    read: (id) => client.send(`GET ${DOCS}/${id}`, '', key),
  };
}

test.each([
  'function (a) { __.response.setBody(a + 1); };',
  '// Adds one.\nfunction (a) { __.response.setBody(next(a)); }\nfunction next(a) { return a + 1; }',
  '(a) => { __.response.setBody(a + 1); }; // Adds one.',
])('a body may go on after an anonymous function: %j', async (body) => {
  const id = `s${count++}`;
  await client.send('POST /dbs/d/colls/c/sprocs', { id, body });
  expect((await client.send(`POST /dbs/d/colls/c/sprocs/${id}`, [1], KEY_P)).json).toBe(2);
});

test('options are understood or refused, never ignored', async () => {
  const { put, value } = partition();
  await Promise.all([put({ id: 'a' }), put({ id: 'b' })]);
  const read = '__.readDocuments(S, { pageSize: given }, (e, rows) => say(e ? e.number : rows.length));';
  const sizes = ['1', 1.5, -1, 0, null, 'many'];
  for (const [at, rows] of [1, 1, 2, 2, 2, 400].entries()) expect(await value(read, sizes[at])).toBe(rows);
  const write = `__.createDocument(S, { pk }, { indexAction: given }, (e) =>
    e ? say(e.number) : __.queryDocuments(S, 'SELECT * FROM c', (e, rows) => say(rows.length)));`;
  const actions = ['Exclude', 'default', 'never'];
  for (const [at, rows] of [3, 4, 400].entries()) expect(await value(write, actions[at])).toBe(rows);
});

describe('errors', () => {
  test.each(['new Error(409, "taken")', 'Error(ErrorCodes.Conflict, "taken")'])(
    '%s gives its number as the substatus',
    async (error) => {
      const { status, headers, json } = await partition().run(`throw ${error};`);
      expect([status, headers['x-ms-substatus']]).toEqual([400, '409']);
      expect(json.message).toContain('Error: taken');
    },
  );

  test('are otherwise those of the language', async () => {
    const seen = await partition().value(`
      class Own extends Error {}
      var plain = new Error('a', { cause: 1 }), own = new Own(404, 'b');
      say([plain.message, plain.cause, plain.number, plain.constructor === Error, Error.name,
        own instanceof Own, own.number, own.message, new TypeError() instanceof Error, Error(7).message]);`);
    expect(seen).toEqual(['a', 1, null, true, 'Error', true, 404, 'b', true, '7']);
  });
});

describe('items', () => {
  test('may be JSON text, whose digits are kept', async () => {
    const { pk, run, read, value } = partition();
    for (const call of ['createDocument(S', 'upsertDocument(S', `replaceDocument(link('t')`]) {
      const text = `{"id":"t","pk":"${pk}","by":"${call}","t":${LONG}}`;
      expect((await run(`__.${call}, given);`, text)).status).toBe(200);
      expect((await read('t')).text).toContain(`"by":"${call}","t":${LONG}`);
    }
    await run(
      `__.readDocument(link('t'), (e, item) => __.replaceDocument(item._self, JSON.stringify(item)));`,
    );
    expect((await read('t')).text).toContain(LONG);
    for (const body of ['{', '[]', 7]) {
      const error = await value('__.createDocument(S, given, (e) => say([e.number, e.body]));', body);
      expect(error).toEqual([400, expect.stringContaining('JSON')]);
    }
  });

  test.each(['', null, 0, false])('get a generated id in place of %j', async (id) => {
    const { value } = partition();
    const create = (options) => `__.createDocument(S, { id: given, pk }, ${options},
      (e, item) => say(e ? e.number : item.id.length));`;
    expect(await value(create('{}'), id)).toBe(36);
    expect(await value(create('{ disableAutomaticIdGeneration: true }'), id)).toBe(400);
  });

  test('get another id by a replace, unless that id is taken', async () => {
    const { pk, put, value, read, triggered } = partition();
    await Promise.all([put({ id: 'a' }), put({ id: 'taken' })]);
    const rename = `__.replaceDocument(link('a'), { id: given, pk }, (e, item) => say(e ? e.number : item.id));`;
    expect([await value(rename, 'taken'), await value(rename, 'b')]).toEqual([409, 'b']);
    expect(await value(rename, 'c')).toBe(404);
    const renamed = await triggered('Pre', '', `PUT ${DOCS}/b`, { id: 'c', pk });
    expect(renamed).toMatchObject({ status: 200, json: { id: 'c' } });
    const statuses = await Promise.all(['a', 'b', 'c'].map(async (id) => (await read(id)).status));
    expect(statuses).toEqual([404, 404, 200]);
  });

  test('are not read again while their etag matches', async () => {
    const { put, value } = partition();
    const { _etag } = (await put({ id: 'i' })).json;
    const read = `__.readDocument(link('i'), { ifNoneMatch: given },
      (e, item, info) => say([item && item.id, info.notModified, info.etag]));`;
    expect(await value(read, _etag)).toEqual([null, true, _etag]);
    expect(await value(read, '"other"')).toEqual(['i', null, _etag]);
  });

  test('are patched, with conditions and within the transaction', async () => {
    const { putText, value, run, read } = partition();
    await putText(`"id":"i","n":1,"t":${LONG}`);
    const operations = [{ op: 'incr', path: '/n', value: 2 }];
    const patch = (options = '{}') =>
      `__.patchDocument(link('i'), given, ${options}, (e, item) => say(e ? e.number : item.n));`;
    expect(await value(patch(), operations)).toBe(3);
    expect(await value(patch(), { operations, condition: 'from c where c.n = 3' })).toBe(5);
    expect(await value(patch(), { operations, condition: 'from c where c.n = 3' })).toBe(412);
    expect(await value(patch('{ etag: "old" }'), operations)).toBe(412);
    expect(await value(patch(), [{ op: 'set', path: '/pk', value: 'other' }])).toBe(400);
    expect((await run(`__.patchDocument(link('i'), given, () => { throw 1; });`, operations)).status).toBe(
      400,
    );
    expect((await read('i')).text).toContain(`"n":5,"t":${LONG}`);
    await run(
      `__.createDocument(S, { id: 'j', pk }, (e, j) => __.patchDocument(j._self, given));`,
      operations,
    );
    expect((await read('j')).json.n).toBe(2);
  });
});

test('the body of a response is a value named Body', async () => {
  const { value } = partition();
  const body = await value(`var r = __.response;
    r.setValue('Body', 'a'); r.appendBody('b'); r.appendValue('Body', r.getValue('Body'));`);
  expect(body).toBe('abab');
  expect([await value('say(null);'), await value('')]).toEqual([null, '']);
});

test('__.spatial gives what the functions of queries give', async () => {
  const point = (x, y) => ({ type: 'Point', coordinates: [x, y] });
  const square = { type: 'Polygon', coordinates: [JSON.parse('[[0,0],[2,0],[2,2],[0,2],[0,0]]')] };
  const shapes = { a: point(1, 1), b: point(5, 5), s: square, bad: point(1, 200) };
  const calls = ['distance(a, b)', 'within(a, s)', 'within(b, s)', 'intersects(s, a)', 'distance(a, bad)'];
  calls.push('isValid(a)', 'isValid(bad)', 'isValidDetailed(a)', 'isValidDetailed(bad)');
  const parameters = Object.entries(shapes).map(([name, value]) => ({ name: `@${name}`, value }));
  const inSql = calls.map((call) => `[ST_${call.replace(/(?<=\(|, )/g, '@')}]`);
  const [rows] = await client.rows({ query: `SELECT VALUE [${inSql}]`, parameters });
  const inScript = `var { a, b, s, bad } = given; say([${calls.map((call) => `__.spatial.${call}`)}]);`;
  const { value, run } = partition();
  expect(await value(inScript, shapes)).toEqual(rows.map(([one]) => one ?? null));
  expect(rows[0][0]).toBeGreaterThan(600_000);
  expect((await run(`__.spatial.isValid('a');`)).headers['x-ms-substatus']).toBe('400');
  const huge = `__.spatial.isValid({ type: 'LineString', coordinates: Array(3e5).fill([1, 1]) });`;
  expect((await run(huge)).headers['x-ms-substatus']).toBe('413');
});

describe('fluent queries', () => {
  const { put, value } = partition();
  beforeAll(async () => {
    await Promise.all(Array.from({ length: 250 }, (_, n) => put({ id: `${n}`, n })));
    await put({ id: 'x', tags: ['a', 'b'], address: { city: 'Oslo' } });
  });

  test('without a callback append their rows to the response', async () => {
    expect(JSON.parse(await value(`__.filter((d) => d.id == '1');`))).toMatchObject([{ id: '1' }]);
    expect(await value(`say('>'); __.chain().filter((d) => d.n === 7).pluck('n').value();`)).toBe('>[7]');
  });

  test('count results, not items, toward a page', async () => {
    const pages = await value(`var pages = [];
      (function next(continuation) {
        __.filter((d) => d.n % 10 === 0, { pageSize: 11, continuation }, (e, rows, info) => {
          pages.push(rows.map((d) => d.n));
          if (info.continuation) next(info.continuation); else say(pages);
        });
      })();`);
    expect(pages.map((page) => page.length)).toEqual([11, 11, 3]);
    expect(new Set(pages.flat()).size).toBe(25);
  });

  test('filter out items that lack a nested property, and pass other errors to the callback', async () => {
    expect(await value(`__.filter((d) => d.address.city == 'Oslo', (e, rows) => say(rows.length));`)).toBe(1);
    expect(await value(`__.filter(() => { throw Error('no'); }, (e) => say(e.message));`)).toBe('no');
  });

  test('take the documented forms of arguments', async () => {
    expect(await value('__.unwind((d) => d.tags);')).toBe('["a","b"]');
    expect(await value('__.unwind((d) => d.tags, {}, (e, rows) => say(rows));')).toEqual(['a', 'b']);
    expect(await value(`__.pluck(getContext().getCollection(), 'tags');`)).toBe('[["a","b"]]');
    expect(await value('say(__.chain().filter((d) => true).isAccepted);')).toBe(true);
  });

  test('sort items without the key first', async () => {
    const ids = await value(`__.chain().sortBy((d) => d.n).pluck('id').value((e, ids) => say(ids));`);
    expect(ids).toEqual(['x', ...Array.from({ length: 250 }, (_, n) => `${n}`)]);
  });
});

describe('triggers', () => {
  const note = (what) => `__.upsertDocument(S, { id: 'note', pk, seen: ${what} });`;

  test.each(['Pre', 'Post'])('%s of a delete get the item', async (type) => {
    const { put, triggered, read } = partition();
    await put({ id: 'i', n: 1 });
    const remove = () => triggered(type, note('__.request.getBody().n'), `DELETE ${DOCS}/i`);
    expect((await remove()).status).toBe(204);
    expect((await read('note')).json.seen).toBe(1);
    expect((await remove()).status).toBe(404);
  });

  test('of a replace get the link of the item, and the etag that the client sent', async () => {
    const { pk, putText, triggered, read } = partition();
    const { _self, _etag } = (await putText(`"id":"i","t":${LONG}`)).json;
    const next = `${BigInt(LONG) + 1n}`;
    const item = `{"id":"i","pk":"${pk}","t":${next},"_etag":${JSON.stringify(_etag)}}`;
    const seen = note('[__.request.getBody()._self, __.request.getBody()._etag]');
    expect((await triggered('Pre', seen, `PUT ${DOCS}/i`, item)).text).toContain(next);
    expect((await read('note')).json.seen).toEqual([_self, _etag]);
  });

  test('may set the request as JSON text', async () => {
    const { pk, triggered } = partition();
    const set = `__.request.setBody(JSON.stringify({ id: __.request.getValue('OperationType'), pk }));`;
    expect((await triggered('Pre', set, `POST ${DOCS}`, { id: 'i', pk })).json.id).toBe('Create');
  });

  test('after a write may set its response, and know the quota', async () => {
    const { pk, triggered, read } = partition();
    const set = `var r = __.response, item = r.getBody();
      item.quota = r.getMaxResourceQuota(); item.usage = r.getResourceQuotaCurrentUsage(); r.setBody(item);`;
    const item = `{"id":"i","pk":"${pk}","t":${LONG}}`;
    const { json, text, headers } = await triggered('Post', set, `POST ${DOCS}`, item);
    expect(json).toMatchObject({ quota: headers['x-ms-resource-quota'], _etag: headers.etag });
    expect(json.usage).toContain('documentsCount=');
    expect(text).toContain(LONG);
    expect((await read('i')).json.quota).toBeUndefined();
  });
});
