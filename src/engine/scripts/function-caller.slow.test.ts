import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { EngineDeployment } from '../../../test/kit/engine-deployment.ts';
import type { Json, JsonObject } from '../../base/index.ts';

const PATH = { database: 'd', container: 'c' };

let deployment: EngineDeployment;

beforeEach(async () => {
  deployment = await EngineDeployment.open();
  const { resources, items } = deployment.region(0).engine;
  await resources.createDatabase({ id: 'd' }, undefined);
  const key = { paths: ['/k'], kind: 'Hash' };
  await resources.createContainer('d', { id: 'c', partitionKey: key }, undefined);
  for (let n = 0; n < 30; n++) {
    const body = Buffer.from(JSON.stringify({ id: `i${n}`, k: 'k', n }));
    await items.create({ path: PATH, partitionKey: ['k'], body });
  }
});

afterEach(() => deployment.close());

const define = (id: string, body: string): Promise<JsonObject> =>
  deployment.region(0).engine.scripts.create({ ...PATH, kind: 'userDefinedFunction' }, { id, body });

async function query(text: string): Promise<Json[]> {
  const spec = { query: text, parameters: [] };
  const request = { path: PATH, partitionKey: ['k'], spec, itemCountMax: 100 };
  const { rows } = await deployment.region(0).items.query(request);
  return rows.map((row) => JSON.parse(row.toString()) as Json);
}

const refused = (code: string, text: string) =>
  expect.objectContaining({ code, message: expect.stringContaining(text) });

test('functions work on values, nested and in conditions', async () => {
  await define('double', 'function (x) { return 2 * x; }');
  await define('isRound', 'function isRound(x) { return x % 10 === 0; }');
  const text = 'SELECT VALUE udf.double(udf.double(c.n)) FROM c WHERE udf.isRound(c.n)';
  expect(await query(text)).toEqual([0, 40, 80]);
});

test('an undefined argument skips the call, and a result can be undefined', async () => {
  await define('kind', 'function (x) { return typeof x; }');
  await define('nothing', 'function () {}');
  expect(await query('SELECT VALUE [udf.kind(c.none), udf.kind(c.n)] FROM c WHERE c.n = 1')).toEqual([
    ['number'],
  ]);
  expect(await query('SELECT udf.nothing(c.n) AS a, c.n FROM c WHERE c.n = 1')).toEqual([{ n: 1 }]);
});

test('results follow JSON: NaN and infinities become null', async () => {
  await define('odd', 'function () { return [1 / 0, NaN, { a: -1 / 0, b: undefined }]; }');
  await define('ratio', 'function (a, b) { return a / b; }');
  const text = 'SELECT VALUE [udf.ratio(c.n, 0), udf.odd()] FROM c WHERE c.n = 1';
  expect(await query(text)).toEqual([[null, [null, null, { a: null }]]]);
});

test('a function that throws or does not exist fails the query', async () => {
  await define('bad', 'function () { throw new Error("no"); }');
  await expect(query('SELECT VALUE udf.bad(c.n) FROM c')).rejects.toEqual(refused('BadRequest', 'Error: no'));
  await expect(query('SELECT VALUE udf.none(c.n) FROM c')).rejects.toEqual(refused('BadRequest', "'none'"));
});

test('a function has no access to the database', async () => {
  await define('peek', 'function () { return typeof getContext + typeof __; }');
  expect(await query('SELECT VALUE udf.peek() FROM c WHERE c.n = 1')).toEqual(['undefinedundefined']);
});

test('procedures can use them in their queries', async () => {
  await define('double', 'function (x) { return 2 * x; }');
  const body = `function () {
    __.queryDocuments(__.getSelfLink(), 'SELECT VALUE udf.double(c.n) FROM c WHERE c.n < 3', done);
    function done(e, feed) {
      if (e) throw e;
      getContext().getResponse().setBody(feed);
    }
  }`;
  const { scripts } = deployment.region(0).engine;
  await scripts.create({ ...PATH, kind: 'storedProcedure' }, { id: 'p', body });
  const execution = { path: PATH, id: 'p', partitionKey: ['k'], arguments: [], isLogging: false };
  const answer = await scripts.execute(execution);
  expect(JSON.parse(answer.body.toString())).toEqual([0, 2, 4]);
});

test('metrics tell the time that functions took', async () => {
  await define('f', 'function (x) { for (let i = 0; i < 1e5; i++) x += i; return x; }');
  deployment.clockReadMs = 1;
  const timeOf = async (text: string) => {
    const spec = { query: text, parameters: [] };
    const request = { path: PATH, partitionKey: ['k'], spec, metrics: 'times' } as const;
    return (await deployment.region(0).items.query(request)).metrics?.userFunctionMs;
  };
  expect(await timeOf('SELECT VALUE udf.f(c.n) FROM c')).toBeGreaterThan(0);
  expect(await timeOf('SELECT VALUE c.n FROM c')).toBe(0);
});

test('a large value is handed over in pieces', async () => {
  await define('count', 'function (list, text) { return list.length + text.length; }');
  const large = {
    id: 'large',
    k: 'k',
    list: Array.from({ length: 60_000 }, (_, i) => `n${i}`),
    text: 'lake'.repeat(150_000),
  };
  const body = Buffer.from(JSON.stringify(large));
  await deployment.region(0).engine.items.create({ path: PATH, partitionKey: ['k'], body });
  const written = vi.spyOn(JSON, 'stringify');
  const rows = await query('SELECT VALUE udf.count(c.list, c.text) FROM c WHERE c.id = "large"');
  const longest = written.mock.results.reduce((most, { value }) => Math.max(most, String(value).length), 0);
  written.mockRestore();
  expect(rows).toEqual([660_000]);
  expect(longest, 'characters written at one go').toBeLessThan(body.length / 3);
});
