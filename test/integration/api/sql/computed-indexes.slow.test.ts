// The index of a computed property changes a query's charge, and never its rows.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { EngineDeployment } from '../../../kit/engine-deployment.ts';
import { sqlClient } from '../../../kit/sql-client.ts';

const computedProperties = Object.entries({
  lower: 'LOWER(c.name)',
  tagged: 'CONCAT("#", c.name)',
  ratio: 'c.n / c.z',
  pair: '[c.n / c.z, c.z]',
  rare: 'c.n < c.z + 9',
}).map(([name, value]) => ({ name, query: `SELECT VALUE ${value} FROM c` }));

async function open(indexed) {
  const deployment = await EngineDeployment.open({ regions: ['A'] });
  const includedPaths = [{ path: '/*' }, ...indexed.map(({ name }) => ({ path: `/${name}/?` }))];
  await deployment.makeContainer({ computedProperties, indexingPolicy: { includedPaths } });
  const client = sqlClient(deployment);
  await Promise.all(
    Array.from({ length: 900 }, (_, n) => client.upsert({ id: `${n}`, n, z: n % 30, name: `Name ${n}` })),
  );
  return { ...client, deployment };
}

let clients: Awaited<ReturnType<typeof open>>[];
beforeAll(async () => {
  clients = [await open([]), await open(computedProperties)];
});
afterAll(() => Promise.all(clients.map(({ deployment }) => deployment.close())));

test.each([
  ["c.lower LIKE 'name 7%1'", true],
  ['c.lower LIKE @pattern', true],
  ["STRINGEQUALS(c.tagged, '#NAME 7', true)", false],
  ["STARTSWITH(c.tagged, '#NAME 77', true)", false],
  ["LOWER(c.tagged) = '#name 7'", false],
  ["RegexMatch(c.lower, '^name 7.1')", false],
  ['c.rare', true],
  ['c.ratio > 800', true],
  ['c.ratio > 30 AND c.ratio < 32', true],
  ['c.ratio = 1 / 0', false],
  ['c.ratio IN (31, 1 / 0)', false],
  [`c.ratio > ${Number.MAX_VALUE}`, false],
  ['ARRAY_CONTAINS([1 / 0], c.ratio)', false],
  ['ARRAY_CONTAINS(c.pair, 1 / 0)', false],
  ['ARRAY_CONTAINS_ANY(c.pair, 31, 1 / 0)', false],
])('%s', async (where, mustSave) => {
  const spec = {
    query: `SELECT VALUE c.n FROM c WHERE ${where}`,
    parameters: [{ name: '@pattern', value: 'name 7_1' }],
  };
  const [plain, indexed] = await Promise.all(clients.map(({ query }) => query(spec)));
  expect(plain.json.Documents).not.toHaveLength(0);
  expect(indexed.json.Documents).toEqual(plain.json.Documents);
  const chargeOf = ({ headers }) => Number(headers['x-ms-request-charge']);
  if (mustSave) expect(chargeOf(indexed)).toBeLessThan(chargeOf(plain) / 2);
});
