import { describe, expect, test } from 'vitest';
import type { Json, JsonObject } from '../../../src/base/index.ts';
import { ArraySource, DEFAULT_POLICY, NO_POLICY, values } from '../../kit/array-source.ts';

const LONG = 'long'.repeat(60);
const OTHERS: readonly Json[] = [null, 7, true, [1, 2], { x: 1 }, `${LONG}1`, `${LONG}2`, '', 'Name 1999%'];
const ITEMS = Array.from({ length: 3_000 }, (_, i): JsonObject => {
  const name = i < OTHERS.length ? (OTHERS[i] as Json) : `Name ${i}`;
  return { id: String(i), name, tags: [`t${i}`, i], place: { x: i, y: i + 2 } };
});
const INDEXED = new ArraySource(ITEMS, DEFAULT_POLICY);
const SCANNED = new ArraySource(ITEMS, NO_POLICY);

const IDS = Array.from({ length: 40 }, (_, i) => String(2_900 + i));

test.each<[where: string, p: Json | undefined, count: number]>([
  ['c.name LIKE @p', 'Name 199%', 12],
  ['c.name LIKE @p', 'Name 199_', 10],
  ['c.name LIKE @p', 'Name 1999', 1],
  ['c.name LIKE @p', 5, 0],
  ['c.name LIKE @p', undefined, 0],
  ['c.name LIKE @p ESCAPE "!"', 'Name 1999!%', 1],
  ['c.name LIKE CONCAT(@p, "%")', 'Name 199', 12],
  ['EXISTS(SELECT VALUE t FROM t IN c.tags WHERE t LIKE @p)', 't199%', 11],
  ['ARRAY_CONTAINS(@p, c.id)', ['1', '2'], 2],
  ['ARRAY_CONTAINS(@p, c.id, false)', ['1', '2', '1'], 2],
  ['ARRAY_CONTAINS(@p, c.id)', IDS, 40],
  ['ARRAY_CONTAINS(["1", undefined, "2"], c.id)', undefined, 2],
  ['ARRAY_CONTAINS(@p, c.name)', [null, 7, [1, 2], { x: 1 }, `${LONG}2`, [2, 1]], 5],
  ['ARRAY_CONTAINS(@p, c.none)', [null, 1], 0],
  ['ARRAY_CONTAINS(@p, c.id)', [], 0],
  ['ARRAY_CONTAINS(@p, c.id)', '1', 0],
  ['ARRAY_CONTAINS(@p, c.id)', undefined, 0],
  ['EXISTS(SELECT VALUE t FROM t IN c.tags WHERE ARRAY_CONTAINS(@p, t))', ['t1', 1, 2], 2],
  ['ARRAY_CONTAINS(c.tags, @p, false)', 't77', 1],
  ['c.tags[0] = @p', 't77', 1],
  ['c.tags[0] IN (@p, "t78")', 't77', 2],
  ['c.tags[0] IN (77, @p, undefined)', 't77', 1],
  ['c.tags = @p', ['t77', 77], 1],
  ['c.tags = @p', ['t77', 78], 0],
  ['c.place = @p', { x: 7, y: 9 }, 1],
  ['@p = c.tags[1]', 't77', 0],
  ['c.place IN (@p, {y: 10, x: 8}, "here")', { x: 7, y: 9 }, 2],
  ['ARRAY_CONTAINS(@p, c.place)', [{ x: 7, y: 9 }, { x: 8, y: 9 }, 5], 1],
  ['ARRAY_CONTAINS(@p, c.place)', IDS.map((_, x) => ({ x, y: x + 2 })), 40],
  ['ARRAY_CONTAINS(@p, c.tags)', IDS.map((id) => [`t${id}`, Number(id)]), 40],
  ['STARTSWITH(c.name, @p, false)', 'Name 199', 12],
  ['STARTSWITH(c.name, @p, false)', null, 0],
  ['StringEquals(c.name, @p)', 'Name 1999', 1],
  ['StringEquals(@p, c.name, false)', 'Name 1999', 1],
  ['StringEquals(c.name, @p)', `${LONG}1`, 1],
  ['StringEquals(c.name, @p)', 7, 0],
  ['StringEquals(c.name, @p)', null, 0],
])('%s with %j reads little more than its matches', async (where, p, count) => {
  const options = p === undefined ? {} : { parameters: { '@p': p } };
  const query = `SELECT VALUE c.id FROM c WHERE ${where}`;
  const expected = await values(SCANNED, query, options);
  INDEXED.loads = 0;
  INDEXED.postingsRead = 0;
  expect(await values(INDEXED, query, options)).toEqual(expected);
  expect(expected).toHaveLength(count);
  expect(INDEXED.postingsRead + INDEXED.loads).toBeLessThanOrEqual(3 * count + 3);
});

test.each([
  ['SELECT VALUE c.n FROM c WHERE c.n < 21000 AND c.m >= 25000', []],
  ['SELECT TOP 3 VALUE c.n FROM c WHERE c.n >= 25000 ORDER BY c.m', [25_000, 25_001, 25_002]],
  ['SELECT VALUE c.id FROM c ORDER BY c.m OFFSET 45998 LIMIT 5', ['45998', '45999']],
])('%s reads a few items, though each condition has tens of thousands', async (query, expected) => {
  const many = Array.from({ length: 46_000 }, (_, n): JsonObject => ({ id: String(n), n, m: n }));
  const source = new ArraySource(many, DEFAULT_POLICY);
  expect(await values(source, query)).toEqual(expected);
  expect(source.loads).toBeLessThanOrEqual(1_000);
});

describe('items without a property', () => {
  const items = Array.from({ length: 5_000 }, (_, i): JsonObject => {
    const kind = { kind: i % 2, name: i % 1_000 === 7 ? null : `n${i}` };
    return { id: String(i), ...kind, ...(i % 1_000 === 3 ? {} : { o: { x: i } }) };
  });
  test.each([
    ['NOT IS_DEFINED(c.o)', 5],
    ['NOT IS_DEFINED(c.o.x)', 5],
    ['NOT IS_DEFINED(c.o) AND c.kind = 1', 5],
    ['NOT IS_DEFINED(c.o) OR c.id = "9"', 6],
    ['NOT IS_DEFINED(c.o) OR IS_NULL(c.name)', 10],
    ['NOT IS_STRING(c.name)', 5],
    ['(c.o.x ?? "none") = "none"', 5],
    ['NOT IS_DEFINED(c.id)', 0],
  ])('WHERE %s loads only those items, and counts them without loading', async (where, count) => {
    const source = new ArraySource(items, DEFAULT_POLICY);
    const query = `SELECT VALUE c.id FROM c WHERE ${where}`;
    const expected = await values(new ArraySource(items, NO_POLICY), query);
    expect(expected).toHaveLength(count);
    expect(await values(source, query)).toEqual(expected);
    expect(source.loads).toBe(count);
    expect(await values(source, `SELECT VALUE COUNT(1) FROM c WHERE ${where}`)).toEqual([count]);
    expect(source.loads).toBe(count);
  });

  test('are looked up only when that is cheaper than loading the matches of other conditions', async () => {
    const source = new ArraySource(items, DEFAULT_POLICY);
    const found = await values(
      source,
      'SELECT VALUE c.id FROM c WHERE c.id IN ("3", "4") AND NOT IS_DEFINED(c.o)',
    );
    expect(found).toEqual(['3']);
    expect(source.loads).toBe(2);
    expect(source.postingsRead).toBeLessThanOrEqual(2);
  });

  test('are read alone, however many others there are', async () => {
    const many = Array.from(
      { length: 50_000 },
      (_, i): JsonObject => (i % 9_999 === 0 ? { i } : { i, o: 1 }),
    );
    const source = new ArraySource(many, DEFAULT_POLICY);
    const query = 'SELECT VALUE c.i FROM c WHERE NOT IS_DEFINED(c.o)';
    expect(await values(source, query)).toEqual([0, 9_999, 19_998, 29_997, 39_996, 49_995]);
    expect(source.loads).toBe(6);
  });

  test('have an entry where the policy names the path', async () => {
    const includedPaths = [...DEFAULT_POLICY.includedPaths, { path: '/o/?' }];
    const source = new ArraySource(items, { ...DEFAULT_POLICY, includedPaths });
    expect(await values(source, 'SELECT VALUE c.id FROM c WHERE NOT IS_DEFINED(c.o)')).toHaveLength(5);
    expect(source.loads).toBe(5);
    expect(source.postingsRead).toBeLessThanOrEqual(5);
  });
});
