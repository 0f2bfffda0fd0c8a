import { describe, expect, test } from 'vitest';
import { planTextInTurns } from '../../../src/sql/client-plan/client-plan.ts';
import { ArraySource, DEFAULT_POLICY, page } from '../../kit/array-source.ts';

const parameters = { '@t': 'a'.repeat(10_000), '@p': `%${'a'.repeat(100)}b` };
/** False, after a million looks. */
const COSTLY = '(@t LIKE @p)';
const TURNS_MIN = 20;

const source = new ArraySource([{ id: 'a', n: 1, v: [1, 0] }], DEFAULT_POLICY);

describe('evaluating a costly constant yields to other work', () => {
  test.each([
    `WHERE NOT ${COSTLY}`,
    `WHERE c.n = (${COSTLY} ? 0 : 1)`,
    `WHERE c.id = "a" AND c.n > (${COSTLY} ? 1 : 0)`,
    `WHERE c.n IN (${COSTLY} ? 0 : 1, 2)`,
    `WHERE c.n IN (${COSTLY} ? 0 : 1, ${Array.from({ length: 300 }, (_, i) => i + 2)})`,
    `WHERE ARRAY_CONTAINS(${COSTLY} ? [] : [1], c.n)`,
    `WHERE STARTSWITH(c.id, ${COSTLY} ? "b" : "a")`,
    `WHERE IS_STRING(c.n) = ${COSTLY}`,
  ])('case %#', async (clause) => {
    let turns = 0;
    const pause = async () => void turns++;
    const { rows } = await page(source, `SELECT VALUE c.id FROM c ${clause}`, { parameters, pause });
    expect(rows.map(String)).toEqual(['"a"']);
    expect(turns).toBeGreaterThan(TURNS_MIN);
  });

  test.each([
    `WHERE NOT ${COSTLY}`,
    `WHERE c.id = (${COSTLY} ? "b" : "a")`,
    `WHERE c.id IN (${COSTLY} ? "b" : "a")`,
    `WHERE c.id LIKE (${COSTLY} ? "b" : "a")`,
    `WHERE ARRAY_CONTAINS(${COSTLY} ? [] : ["a"], c.id)`,
    `ORDER BY VectorDistance(c.v, [1, 0], false, ${COSTLY} ? {} : {})`,
  ])('in the plan for a client: %s', async (clause) => {
    let turns = 0;
    const spec = {
      query: `SELECT TOP 1 VALUE c.id FROM c ${clause}`,
      parameters: Object.entries(parameters).map(([name, value]) => ({ name, value })),
    };
    const target = {
      partitionKey: { paths: ['/id'], kind: 'Hash', version: 2 },
      search: { embeddings: [], defaultLanguage: 'en', textPaths: [] },
    } as const;
    await planTextInTurns(spec, target, undefined, async () => void turns++);
    expect(turns).toBeGreaterThan(TURNS_MIN);
  });
});

test('costly options of VectorDistance are checked at execution, not at compile time', async () => {
  const costly = `REPLICATE("a", 10000) LIKE "${parameters['@p']}"`;
  const options = `${costly} ? {} : {unknown: 1}`;
  const query = `SELECT VALUE VectorDistance(c.v, [1, 0], false, ${options}) FROM c`;
  let turns = 0;
  await expect(page(source, query, { pause: async () => void turns++ })).rejects.toThrow('no option');
  expect(turns).toBeGreaterThan(TURNS_MIN);
});

test.each([`${COSTLY} ? [0, 1] : [1, 0]`, `[1, 0], false, ${COSTLY} ? {} : {}`])(
  'preparing an order by VectorDistance(c.v, %s) yields to other work',
  async (operands) => {
    let turns = 0;
    const query = `SELECT TOP 1 VALUE c.id FROM c ORDER BY VectorDistance(c.v, ${operands})`;
    // Without items, only the preparation can yield.
    await page(new ArraySource([], DEFAULT_POLICY), query, { parameters, pause: async () => void turns++ });
    expect(turns).toBeGreaterThan(TURNS_MIN);
  },
);
