import { describe, expect, test } from 'vitest';
import { ArraySource, NO_POLICY, page } from '../../../test/kit/array-source.ts';
import { finish, type Json, type JsonObject, type Steps } from '../../base/index.ts';
import { canonicalText, deepEqual, type Value } from '../../scan/index.ts';
import { sizeOf } from '../execution/query-memory.ts';
import { matchesCondition } from '../execution/resource-query.ts';
import { FUNCTION_FAMILIES } from '../functions/function-table.ts';
import { NO_ENVIRONMENT } from './environment.ts';
import { parseSteps } from './long-json.ts';
import { canonicalSteps, effortOf, equalSteps, jsonSteps, sizeSteps } from './long-values.ts';
import { LATER, LongWork } from './long-work.ts';

const count = (length: number) => Array.from({ length }, (_, i) => i);
const WORDS = 'bicycle lake red mountain river lake river fox'.split(' ');
const ITEM: JsonObject = {
  id: '1',
  list: count(40_000),
  few: count(10),
  same: count(40_000),
  objects: count(6_000).map((i) => ({ a: i % 900, b: `text ${i % 900}` })),
  text: count(30_000)
    .map((i) => WORDS[(i * i) % WORDS.length])
    .join(' '),
  wide: Object.fromEntries(count(20_000).map((i) => [`k${i}`, i])),
};
const SOURCE = new ArraySource([ITEM], NO_POLICY);

/** The rows, and how often the query yielded. */
async function run(query: string, pause?: () => Promise<void>) {
  let turns = 0;
  const { rows } = await page(SOURCE, query, {
    itemCountMax: 100_000,
    pause: async () => {
      turns++;
      await pause?.();
    },
  });
  return { rows: rows.map((row) => JSON.parse(row.toString()) as Json), turns };
}

describe('long work on one row yields midway', () => {
  test.each<[string, number]>([
    ['ARRAY_LENGTH(SetUnion(c.list, c.list))', 40_000],
    ['ARRAY_LENGTH(SetIntersect(c.objects, c.objects))', 900],
    ['ARRAY_LENGTH(SetDifference(c.list, [1, 2]))', 39_998],
    ['ARRAY_AVG(c.list) + ARRAY_MEDIAN(c.list) + ARRAY_MAX(c.list)', 79_998],
    ['ARRAY_LENGTH(OBJECTTOARRAY(c.wide))', 20_000],
    ['ARRAY_LENGTH(ARRAY_CONCAT(c.list, c.list, c.list))', 120_000],
    ['LENGTH(REVERSE(UPPER(c.text)))', (ITEM.text as string).length],
    ['LENGTH(REPLACE(c.text, "lake", "sea"))', (ITEM.text as string).replaceAll('lake', 'sea').length],
    ['ARRAY_LENGTH(StringSplit(c.text, "lake river"))', (ITEM.text as string).split('lake river').length],
    ['ARRAY_LENGTH(ARRAY(SELECT VALUE x FROM x IN c.list WHERE x % 2 = 0))', 20_000],
    ['ARRAY_LENGTH(ARRAY(SELECT VALUE x + y FROM x IN c.list JOIN y IN c.few))', 400_000],
    ['(SELECT VALUE SUM(x) FROM x IN c.list WHERE ARRAY_CONTAINS(c.few, x))', 45],
    ['(SELECT VALUE COUNT(1) FROM (SELECT DISTINCT VALUE o FROM o IN c.objects))', 900],
    ['ARRAY_LENGTH(ARRAY(SELECT o.a, COUNT(1) AS n FROM o IN c.objects GROUP BY o.a))', 900],
    ['LAST(SELECT VALUE LENGTH(UPPER(c.text)) + x FROM x IN c.few)', (ITEM.text as string).length + 9],
  ])('%s', async (expression, value) => {
    const { rows, turns } = await run(`SELECT VALUE ${expression} FROM c`);
    expect(rows).toEqual([value]);
    expect(turns, 'pieces of about a millisecond').toBeGreaterThan(2);
  });

  test.each([
    'c.list = c.same',
    'c.list IN ([1], c.few, c.same)',
    'EXISTS(SELECT VALUE x FROM x IN c.list WHERE x = 39999)',
    'ALL(SELECT VALUE x >= 0 FROM x IN c.list)',
    'c.text LIKE "%a%b%k%river%"',
    'NOT ARRAY_CONTAINS(c.objects, {"a": 7000}, true)',
    'CONTAINS(LOWER(c.text), "LAKE RIVER", true)',
    'ARRAY_LENGTH(ARRAY(SELECT VALUE x FROM x IN c.few WHERE LENGTH(REVERSE(c.text)) > x)) = 10',
  ])('as a condition: %s', async (condition) => {
    const { rows, turns } = await run(`SELECT VALUE c.id FROM c WHERE ${condition}`);
    expect(rows).toEqual(['1']);
    expect(turns).toBeGreaterThan(2);
  });

  test.each([
    ['a row', 'SELECT c.list, c.wide FROM c', 1],
    ['rows that are told apart', 'SELECT DISTINCT c.list, c.wide FROM c JOIN x IN c.few', 1],
    ['groups', 'SELECT c.list, COUNT(1) AS n FROM c JOIN x IN c.few GROUP BY c.list', 1],
    ['sets', 'SELECT VALUE MAKESET(c.objects) FROM c JOIN x IN c.few', 1],
    [
      'a query over a query',
      'SELECT VALUE COUNT(1) FROM (SELECT DISTINCT VALUE c.few FROM c) AS f JOIN x IN f',
      1,
    ],
  ])('%s', async (_, query, rowCount) => {
    const { rows } = await run(query);
    expect(rows).toHaveLength(rowCount);
  });

  test('a cancelled query stops at its next yield', async () => {
    let turns = 0;
    const pause = () => (++turns > 20 ? Promise.reject(new Error('nobody waits')) : Promise.resolve());
    const endless = 'ARRAY_LENGTH(ARRAY(SELECT VALUE x * y FROM x IN c.list JOIN y IN c.few))';
    await expect(run(`SELECT VALUE ${endless} FROM c`, pause)).rejects.toThrow('nobody waits');
    expect(turns).toBe(21);
    expect((await run(`SELECT VALUE ${endless} FROM c`)).rows, 'and nothing is left of it').toEqual([
      400_000,
    ]);
  });

  test('a subquery is bounded in bytes and in rows while it runs', async () => {
    const objects = 'ARRAY(SELECT x, y FROM x IN c.list JOIN y IN c.few JOIN z IN c.few)';
    await expect(run(`SELECT VALUE ${objects} FROM c`)).rejects.toThrow(/more than 64 MB/);
    const rows = '(SELECT VALUE COUNT(1) FROM x IN c.list JOIN y IN c.few JOIN z IN c.few)';
    await expect(run(`SELECT VALUE ${rows} FROM c`)).rejects.toThrow(/more than 2000000 rows/);
  });

  test('RAND keeps its values when an evaluation is replayed', async () => {
    const query = 'SELECT VALUE [RAND() < 2, LENGTH(REVERSE(c.text)) > 0, RAND() < 2] FROM c';
    expect((await run(query)).rows).toEqual([[true, true, true]]);
  });
});

describe('evaluation in steps equals evaluation at once', () => {
  /** Values of all kinds from a seed. */
  function valueFrom(seed: number, depth = 3): Json {
    const next = (seed * 1_103_515_245 + 12_345) & 0x7fffffff;
    const parts = count((next >> 8) % (depth === 3 ? 600 : 8));
    switch (depth === 0 ? next % 4 : next % 7) {
      case 0:
        return next % 17;
      case 1:
        return next % 3 === 0 ? null : next % 2 === 0;
      case 2:
      case 3:
        return 'aßΣ😀b'.repeat(next % 900).slice(next % 3);
      case 4:
        return Object.fromEntries(parts.map((i) => [`k${(i * 7) % 101}`, valueFrom(next + i, depth - 1)]));
      default:
        return parts.map((i) => valueFrom(next + (i % 50), depth - 1));
    }
  }
  const values = count(24).map((seed) => valueFrom(seed * 7_919));

  test('JSON', () => {
    for (const value of [
      ...values,
      count(30_000),
      { a: { b: count(30_000) }, ['__proto__']: [count(20_000)] },
    ]) {
      for (const text of [JSON.stringify(value), JSON.stringify(value, null, 1)]) {
        expect(finish(parseSteps(text))).toEqual(JSON.parse(text));
        if (text.length < 20_000) continue;
        for (const wrong of [text.slice(0, -1), `${text}]`, `${text.slice(0, -1)},${text.slice(-1)}`]) {
          expect(() => finish(parseSteps(wrong))).toThrow(SyntaxError);
        }
        const at = text.lastIndexOf(',', text.length / 2);
        const broken = `${text.slice(0, at)},,${text.slice(at)}`;
        if (at > 0 && isWrong(broken)) expect(() => finish(parseSteps(broken))).toThrow(SyntaxError);
      }
    }
  });

  function isWrong(text: string): boolean {
    try {
      JSON.parse(text);
      return false;
    } catch {
      return true;
    }
  }

  test('texts, sizes and equality', () => {
    for (const [i, a] of values.entries()) {
      expect(finish(canonicalSteps(a))).toBe(canonicalText(a));
      expect(finish(jsonSteps(a))).toBe(JSON.stringify(a));
      expect(finish(sizeSteps(a))).toBe(sizeOf(a));
      const b = i % 2 === 0 ? structuredClone(a) : (values[i - 1] as Json);
      expect(finish(equalSteps(a, b))).toBe(deepEqual(a, b));
      expect(effortOf(a)).toBeGreaterThanOrEqual(0);
    }
  });

  const long = FUNCTION_FAMILIES.flatMap(({ functions }) => functions).flatMap((each) =>
    each.volatility === 'immutable' && each.long !== undefined ? [{ ...each, long: each.long }] : [],
  );
  test.each(long)('$name', ({ bind, long: bindLong, accepts }) => {
    const { steps, effort } = bindLong();
    const operands: Value[] = [
      ...values,
      'a',
      'ß',
      'b'.repeat(40),
      3,
      40,
      true,
      false,
      undefined,
      [1, 'a', {}],
    ];
    for (let i = 0; i < 200; i++) {
      const given = count(1 + (i % 3)).map((j) => operands[(i * (j + 3) + j * j * 11) % operands.length]);
      if (!accepts(given.length)) continue;
      expect(effort(...given)).toBeGreaterThanOrEqual(0);
      expect(finish(steps(...given))).toEqual(bind()(...given));
    }
  });
});

describe('evaluation by replay', () => {
  function* slow(value: Value): Steps<Value> {
    yield;
    yield;
    return value;
  }
  const never = () => {
    throw new Error('not at once');
  };

  test('calls at one call site are told apart by their order, and run once', () => {
    const work = new LongWork();
    let started = 0;
    const evaluate = () =>
      count(3).map((i) =>
        work.valueOf(7, 1e9, never, () => {
          started++;
          return slow(i * i);
        }),
      );
    expect(work.attempt(evaluate)).toBe(LATER);
    expect(finish(work.settle(evaluate))).toEqual([0, 1, 4]);
    expect(started).toBe(3);
  });

  test('cheap calls before a yield are not repeated on every replay', () => {
    const work = new LongWork();
    let done = 0;
    const evaluate = () =>
      count(100).map((i) =>
        work.valueOf(
          1,
          4_000,
          () => {
            done++;
            return i;
          },
          never,
        ),
      );
    expect(work.attempt(evaluate)).toBe(LATER);
    expect(finish(work.settle(evaluate))).toEqual(count(100));
    expect(done).toBeLessThan(110);
  });

  test('unrecorded effort does not cause endless replays', () => {
    const work = new LongWork();
    const evaluate = () => {
      work.effort += 16_000;
      return work.valueOf(1, 4_000, () => 5, never);
    };
    expect(work.attempt(evaluate)).toBe(LATER);
    expect(finish(work.settle(evaluate))).toBe(5);
  });

  test('outside of an attempt everything is done at once', () => {
    expect(new LongWork().valueOf(1, 1e9, () => 5, never)).toBe(5);
  });

  test('random draws are not repeated on replay', () => {
    const work = new LongWork();
    let draws = 0;
    const evaluate = () => [work.drawnAt(1, () => ++draws), work.valueOf(2, 1e9, never, () => slow('x'))];
    expect(work.attempt(evaluate)).toBe(LATER);
    expect(finish(work.settle(evaluate))).toEqual([1, 'x']);
    expect(draws).toBe(1);
  });
});

test('a set of large values is made for a group with a large key', async () => {
  const { rows } = await run('SELECT VALUE ARRAY_LENGTH(MAKESET(c.objects)) FROM c GROUP BY c.list');
  expect(rows).toEqual([1]);
});

test('matching a long character set of LIKE yields to other work', async () => {
  let turns = 0;
  const pause = async () => void turns++;
  const parameters = { '@p': `%[${'0'.repeat(30_000)}]` };
  const source = new ArraySource([{ text: 'x'.repeat(100) }], NO_POLICY);
  const { rows } = await page(source, 'SELECT VALUE c.text LIKE @p FROM c', { parameters, pause });
  expect(rows).toEqual(['false']);
  expect(turns).toBeGreaterThan(20);
});

describe('compiling regular expressions counts as work', () => {
  const large = (i: number) => `a{500}${i}`;
  const patterns = count(24).map(large);
  async function turnsOf(query: string, items: JsonObject[]): Promise<number> {
    let turns = 0;
    await page(new ArraySource(items, NO_POLICY), query, { pause: async () => void turns++ });
    return turns;
  }

  test.each<[string, string, JsonObject[]]>([
    ['of items', 'SELECT VALUE RegexMatch("", c.p) FROM c', patterns.map((p) => ({ p }))],
    [
      'of elements',
      'SELECT VALUE ARRAY(SELECT VALUE RegexMatch("", p) FROM p IN c.ps) FROM c',
      [{ ps: patterns }],
    ],
    [
      'of many calls in one row',
      `SELECT VALUE [${patterns.map((p) => `RegexExtract(c.t, "${p}")`)}] FROM c`,
      [{ t: '' }],
    ],
    [
      'that turn out to be none',
      'SELECT VALUE RegexMatch("", c.p) FROM c',
      count(24).map((i) => ({ p: `${'a'.repeat(500)}${i}(` })),
    ],
    [
      'with changing modifiers',
      'SELECT VALUE RegexMatch("", "b{500}", c.m) FROM c',
      count(24).map((i) => ({ m: i % 2 === 0 ? 'i' : 's' })),
    ],
  ])('patterns %s', async (_, query, items) => {
    expect(await turnsOf(query, items)).toBeGreaterThan(5);
  });

  test('a repeated pattern counts once', async () => {
    const items = count(24).map(() => ({ p: large(0) }));
    expect(await turnsOf('SELECT VALUE RegexMatch("", c.p) FROM c', items)).toBeLessThan(2);
  });

  test('one pattern does not defer a condition', () => {
    expect(matchesCondition('FROM c WHERE RegexMatch(c.t, "c{900}")', { t: 'c' }, NO_ENVIRONMENT)).toBe(
      false,
    );
  });

  test.each([
    'RegexMatch(c.long, "^[a-z]{1,255}$")',
    'RegexMatch(c.short, "^[a-z]{1,200}$") AND RegexMatch(c.short, "^[a-y]{1,200}$")',
  ])('%s is deferred on its first use only', (where) => {
    const item = { long: 'a'.repeat(40), short: 'a' };
    const holds = () => matchesCondition(`FROM c WHERE ${where}`, item, NO_ENVIRONMENT);
    expect([finish(holds() as Steps<boolean>), holds()]).toEqual([true, true]);
  });
});
