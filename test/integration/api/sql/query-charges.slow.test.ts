// A query's charge follows from the query, the indexes and the data.
import * as fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { EngineDeployment } from '../../../kit/engine-deployment.ts';
import { KEY_P, sqlClient } from '../../../kit/sql-client.ts';

const itemOf = (n) => ({
  id: `${n}`,
  pk: n % 3 ? 'p' : 'q',
  a: n,
  b: n % 50,
  c: (7 * n) % 60,
  name: `Name ${n}`,
  tags: [n % 9],
  sizes: [n % 4, 4, 5, 6],
  parts: [n % 5, 7, 8],
  pad: 'x'.repeat(n % 300),
});

async function open(count, compositeIndexes = []) {
  const deployment = await EngineDeployment.open({ regions: ['A'] });
  onTestFinished(() => deployment.close());
  await deployment.makeContainer({
    indexingPolicy: {
      includedPaths: [{ path: '/*' }],
      excludedPaths: [{ path: '/pad/?' }],
      compositeIndexes,
    },
  });
  const { upsert, query } = sqlClient(deployment);
  const write = async (step) => {
    for (let n = 0; n < count; n += 100 * step)
      await Promise.all(Array.from({ length: 100 }, (_, at) => upsert(itemOf(n + at))));
  };
  await write(1);
  const chargeOf = async (text, headers = {}) => {
    const page = await query(text, { 'x-ms-max-item-count': '10000', ...headers });
    expect(page.status, page.text).toBe(200);
    return Number(page.headers['x-ms-request-charge']);
  };
  return { chargeOf, query, write, flush: () => deployment.region(0).host.drain() };
}

const term = fc.constantFrom(
  ...["CONTAINS(c.name, '77')", "ENDSWITH(c.name, '1')", 'c.a % 97 = 3', "LOWER(c.name) = 'name 707'"],
  ...['c.b = 7', 'c.a > 300', 'c.a < 900', 'c.c IN (1, 49)', 'c.b != 3', 'ARRAY_CONTAINS(c.tags, 4)'],
  ...['c.b = c.c', "c.pad = 'xxxxxxx'", 'ABS(c.c) < 9', 'NOT IS_DEFINED(c.z)'],
);
const joined = (part, word, maxLength) =>
  fc.array(part, { minLength: 1, maxLength }).map((parts) => parts.join(word));
const form = fc.constantFrom(
  'SELECT c.id FROM c WHERE ?',
  'SELECT TOP 3 c.id FROM c WHERE ?',
  'SELECT c.id FROM c WHERE ? OFFSET 20 LIMIT 5',
  'SELECT TOP 5 c.id FROM c WHERE ? ORDER BY c.a DESC',
  'SELECT VALUE COUNT(1) FROM c WHERE ?',
  'SELECT c.b, SUM(c.a) FROM c WHERE ? GROUP BY c.b',
  'SELECT DISTINCT c.c FROM c WHERE ?',
  'SELECT t FROM c JOIN t IN c.tags WHERE ?',
  'SELECT VALUE SUM(s) FROM c JOIN s IN c.sizes JOIN p IN c.parts WHERE ?',
);

test('a charge is the same before and after a flush, cold and warm, and with outdated index entries', async () => {
  const { chargeOf, write, flush } = await open(3000);
  const cases = await fc.sample(
    fc.tuple(
      form,
      joined(joined(term, ' AND ', 3), ' OR ', 2),
      fc.constantFrom({}, KEY_P, { 'x-ms-max-item-count': '7' }),
    ),
    { seed: 99, numRuns: 120 },
  );
  const charges = async () => {
    const all = {};
    for (const [text, filter, headers] of cases) {
      const query = text.replace('?', filter);
      all[query + JSON.stringify(headers)] = await chargeOf(query, headers);
    }
    return all;
  };
  const first = await charges();
  for (const change of [flush, () => {}, () => write(2), flush]) {
    await change();
    expect(await charges()).toEqual(first);
  }
});

test('a scan in Azure pays only up to the end of its page', async () => {
  const { chargeOf } = await open(1000);
  const where = (n) => `* FROM c WHERE LOWER(c.name) = 'name ${n}'`;
  const whole = (await chargeOf(`SELECT ${where(5)}`)) - 2.8;
  expect(whole).toBeGreaterThan(14);
  for (const [rest, share] of [
    [where(5), 0],
    [where(500), 0.5],
    [where(5000), 1],
    [`${where(200)} ORDER BY c.a`, 0.2],
    [`${where(200)} ORDER BY c.a DESC`, 0.8],
  ])
    expect(((await chargeOf(`SELECT TOP 1 ${rest}`)) - 2.8) / whole, rest).toBeCloseTo(share, 1);
});

test.each(['', 'ORDER BY c.a', 'ORDER BY c.a DESC'])(
  'the pages of a scan %s pay for each item once',
  async (order) => {
    const { chargeOf, query } = await open(1000);
    const text = `SELECT c.id FROM c WHERE ABS(c.b) = 7 ${order}`;
    let [sum, token] = [0, undefined];
    do {
      const { headers } = await query(text, { 'x-ms-max-item-count': '3', 'x-ms-continuation': token });
      sum += headers['x-ms-request-charge'] - 2.8;
      token = headers['x-ms-continuation'];
    } while (token);
    expect(sum).toBeCloseTo((await chargeOf(text)) - 2.8, 0);
  },
);

test("each of Azure's tuning rules lowers the charge", async () => {
  const plain = await open(1000);
  const { chargeOf } = await open(1000, [[{ path: '/b' }, { path: '/a' }]]);
  const ids = 'SELECT c.id FROM c WHERE';
  const count = 'SELECT VALUE COUNT(1) FROM c';
  const joins = 'JOIN s IN c.sizes JOIN p IN c.parts WHERE s = 1 AND p = 2';
  const subqueries =
    'JOIN (SELECT VALUE s FROM s IN c.sizes WHERE s = 1) JOIN (SELECT VALUE p FROM p IN c.parts WHERE p = 2)';
  const some = "SELECT TOP 5 c.id FROM c WHERE CONTAINS(c.name, '1')";
  for (const [before, after] of [
    [`${ids} c.pad = 'xxx'`, `${ids} c.name = 'Name 3'`],
    [`${ids} UPPER(c.name) = 'NAME 3'`, `${ids} c.name = 'Name 3'`],
    [`${ids} ABS(c.a) = 3`, `${ids} c.a = 3`],
    [`${ids} c.a > GetCurrentTimestamp()`, `${ids} c.a > GetCurrentTimestampStatic()`],
    [some, `${some} ORDER BY c.name`],
    [`${count} WHERE CONTAINS(c.name, '7')`, `${count} WHERE c.b = 7 AND CONTAINS(c.name, '7')`],
    [`${count} GROUP BY c.a`, `${count} GROUP BY c.b`],
    [`${ids} c.b = 7 ORDER BY c.a`, `${ids} c.b = 7 ORDER BY c.b, c.a`],
    [`${ids} c.b = 7 AND c.a > 300`, `${ids} c.b = 7 AND c.a > 300`],
    [`${count} ${joins}`, `${count} ${subqueries}`],
    [`SELECT c.id FROM c ${joins}`, `SELECT c.id FROM c ${subqueries}`],
    ['SELECT * FROM c WHERE c.b = 7', `${ids} c.b = 7`],
    [`${ids} c.pad = 'xxx'`, `${ids} c.pk = 'q' AND c.pad = 'xxx'`],
  ])
    expect.soft(await chargeOf(after), after).toBeLessThan(await plain.chargeOf(before));
  const grouped = await chargeOf(`${count} WHERE c.b < 25 GROUP BY c.b`);
  expect(grouped).toBeGreaterThan(2 * (await chargeOf(`${count} WHERE c.b < 25`)));
});
