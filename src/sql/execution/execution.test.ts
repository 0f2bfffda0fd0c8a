import { createHook } from 'node:async_hooks';
import { describe, expect, test, vi } from 'vitest';
import { ArraySource, DEFAULT_POLICY, NO_POLICY, page, values } from '../../../test/kit/array-source.ts';
import { watchBuilding } from '../../../test/kit/watched-building.ts';
import { FieldExtractor, type JsonObject } from '../../base/index.ts';
import { beginEnvironment } from '../eval/environment.ts';
import type { FunctionCaller } from '../eval/user-functions.ts';
import { CarryOvers } from './carry-over.ts';

const callFunctions: FunctionCaller = async (calls) => calls.map(({ operands: [x] }) => Number(x) + 1);

/** Counts the promises that `run` creates. */
async function promisesOf(run: () => Promise<unknown>): Promise<number> {
  let count = 0;
  const hook = createHook({
    init: (_, type) => {
      if (type === 'PROMISE') count++;
    },
  });
  hook.enable();
  try {
    await run();
  } finally {
    hook.disable();
  }
  return count;
}

describe('promises are created for each chunk of items, not for each item', () => {
  const FEW = 500;
  const MANY = 10 * FEW;
  const ordered = { ...DEFAULT_POLICY, compositeIndexes: [[{ path: '/s' }, { path: '/n' }]] };
  const sourceOf = (count: number, policy: typeof DEFAULT_POLICY) => {
    const items = Array.from({ length: count }, (_, n) => {
      const long = String(n).padStart(2_000, '0');
      return { id: String(n), n, s: n % 7, long, tags: [n, n + 1] };
    });
    return new ArraySource(items, policy);
  };
  const sources = [NO_POLICY, ordered].map((policy) => ({
    few: sourceOf(FEW, policy),
    many: sourceOf(MANY, policy),
  }));
  /** The query yields after 32 items, and loads 128 at once. Each of these creates some promises. */
  const PER_ITEM_MAX = 0.5;

  test.each([
    'SELECT * FROM c WHERE c.s > 0',
    'SELECT c.id, c.n FROM c WHERE c.n >= 0 AND c.s < 6',
    'SELECT VALUE t FROM c JOIN t IN c.tags WHERE t > 5',
    'SELECT DISTINCT VALUE c.n FROM c',
    'SELECT c.n, COUNT(1) AS many FROM c GROUP BY c.n',
    'SELECT VALUE x.n FROM (SELECT c.n FROM c GROUP BY c.n) AS x',
    'SELECT VALUE c.id FROM c ORDER BY c.n DESC',
    'SELECT VALUE c.id FROM c ORDER BY c.long',
    'SELECT VALUE c.id FROM c ORDER BY c.s, c.n',
    'SELECT VALUE udf.f(c.n) FROM c',
    'SELECT VALUE udf.f(udf.f(c.n)) FROM c WHERE udf.f(c.s) > 1',
    'SELECT VALUE udf.f(t) FROM c JOIN t IN c.tags WHERE udf.f(t) > 5',
    'SELECT VALUE udf.f(c.n) FROM c ORDER BY c.n DESC',
    'SELECT VALUE udf.f(c.n) FROM c ORDER BY c.s, c.n',
    'SELECT VALUE SUM(udf.f(c.n)) FROM c',
    'SELECT c.n, udf.f(COUNT(1)) AS many FROM c GROUP BY c.n',
  ])('%s', async (query) => {
    for (const { few, many } of query.includes('ORDER BY') ? sources.slice(1) : sources) {
      const options = { callFunctions, itemCountMax: 2 * MANY, bytesMax: 1e9 };
      const before = await promisesOf(() => page(few, query, options));
      const after = await promisesOf(() => page(many, query, options));
      expect((after - before) / (MANY - FEW)).toBeLessThan(PER_ITEM_MAX);
    }
  });

  test('on later pages of a sorted result', async () => {
    const query = 'SELECT VALUE c.id FROM c WHERE c.n >= 0 ORDER BY c.s, c.n';
    const { many } = sources[1] ?? { many: sourceOf(MANY, ordered) };
    const options = { carryOvers: new CarryOvers(), itemCountMax: 1_000 };
    const { continuation = '' } = await page(many, query, options);
    const count = await promisesOf(() => page(many, query, { ...options, continuation }));
    expect(count / 1_000).toBeLessThan(PER_ITEM_MAX);
  });
});

test.each([
  ['SELECT VALUE {all: c} FROM c WHERE c.n % 50 = 0', 0],
  ['SELECT VALUE c.lines FROM c WHERE c.n % 50 = 0', 0],
  ['SELECT VALUE c.lines FROM c WHERE c.n % 50 = 0', 20_000],
  ['SELECT c.lines[0].sku, COUNT(1) AS n FROM c WHERE c.n % 50 = 0 GROUP BY c.lines[0].sku', 0],
  ['SELECT VALUE l FROM c JOIN l IN c.lines WHERE c.n % 50 = 0', 0],
])('%s builds only the items that pass (padded by %i)', async (query, padding) => {
  const item = (n) => ({ id: String(n), n, lines: [{ sku: `built ${n}` }], padding: 'x'.repeat(padding) });
  const source = new ArraySource(
    Array.from({ length: 200 }, (_, n) => item(n)),
    NO_POLICY,
  );
  const { result, built } = await watchBuilding(() => page(source, query));
  expect(result.rows).toHaveLength(4);
  expect(built).toEqual([0, 50, 100, 150]);
});

describe('queries that call functions', () => {
  const items = (count: number, more: JsonObject = {}) =>
    Array.from({ length: count }, (_, n) => ({ id: String(n), n, ...more }));

  test.each([20_000, 300_000, 900_000])(
    'the selection sees members that the condition does not read, in items of %i bytes',
    async (bytes) => {
      const source = new ArraySource(items(3, { m: 7, padding: 'x'.repeat(bytes) }), NO_POLICY);
      const rowsOf = async (query) => (await page(source, query, { callFunctions })).rows.map(String);
      const unfiltered = await rowsOf('SELECT udf.f(c.m) AS f, c.m FROM c');
      expect(unfiltered).toEqual(Array(3).fill(expect.stringContaining('"m":7')));
      expect(await rowsOf('SELECT udf.f(c.m) AS f, c.m FROM c WHERE c.n + 1 > 0')).toEqual(unfiltered);
    },
  );

  test.each([
    ['SELECT VALUE udf.f(c.n) FROM c', 0],
    ['SELECT VALUE udf.f(udf.f(c.n)) FROM c WHERE udf.f(c.n) > 3', 0],
    ['SELECT udf.f(c.n) AS f, COUNT(1) AS n FROM c GROUP BY udf.f(c.n)', 0],
    ['SELECT VALUE udf.f(c.n) FROM c', 15_000],
    ['SELECT VALUE udf.f(c.n) FROM c', 20_000],
    ['SELECT VALUE udf.f(c.n) FROM c WHERE IS_OBJECT(c)', 20_000],
  ])('%s: each item is read once (padded by %i)', async (query, padding) => {
    const source = new ArraySource(items(100, { padding: 'x'.repeat(padding) }), NO_POLICY);
    const parse = vi.spyOn(JSON, 'parse');
    const read = vi.spyOn(FieldExtractor.prototype, 'read');
    try {
      await page(source, query, { callFunctions });
      const parsed = parse.mock.calls.filter(([text]) => text.includes('"id"'));
      expect(parsed.length + read.mock.calls.length).toBe(100);
    } finally {
      vi.restoreAllMocks();
    }
  });

  test('batch the calls for the elements of an array', async () => {
    const source = new ArraySource(items(2, { tags: Array.from({ length: 50 }, (_, n) => n) }), NO_POLICY);
    const caller = vi.fn(callFunctions);
    const query = 'SELECT VALUE t FROM c JOIN t IN c.tags WHERE udf.f(t) > 49';
    expect(await values(source, query, { callFunctions: caller })).toEqual([49, 49]);
    expect(caller).toHaveBeenCalledTimes(1);
  });

  test('batch the calls for many groups', async () => {
    const source = new ArraySource(items(300), NO_POLICY);
    const caller = vi.fn(callFunctions);
    const query = 'SELECT VALUE udf.f(c.n) FROM c GROUP BY c.n';
    const rows = await values(source, query, { callFunctions: caller, itemCountMax: 1_000 });
    expect(rows).toEqual(Array.from({ length: 300 }, (_, n) => n + 1));
    expect(caller.mock.calls.length).toBeLessThan(6);
  });

  test.each([
    ['SELECT VALUE udf.f(c.n) FROM c WHERE RAND() < 0.5', 30, 170],
    ['SELECT VALUE c.n FROM c WHERE RAND() < 0.5 AND udf.f(c.n) > 0', 30, 170],
    ['SELECT VALUE udf.f(RAND()) - 1 FROM c', 200, 200],
    ['SELECT VALUE udf.f(RAND())', 1, 1],
    ['SELECT VALUE udf.f(RAND()) FROM c GROUP BY c.n', 200, 200],
  ])('get their results when RAND decides which calls are made: %s', async (query, from, to) => {
    let state = 1;
    const random = () => {
      state = (state * 48_271) % 2_147_483_647;
      return state / 2_147_483_647;
    };
    const environment = beginEnvironment({ nowMs: () => 0, random });
    const source = new ArraySource(items(200), NO_POLICY);
    const { rows } = await page(source, query, { environment, callFunctions, itemCountMax: 1_000 });
    expect(rows.length).toBeGreaterThanOrEqual(from);
    expect(rows.length).toBeLessThanOrEqual(to);
    expect(new Set(rows.map(String)).size, 'each has its own').toBe(rows.length);
  });
});
