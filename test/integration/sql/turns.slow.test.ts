import { describe, expect, test, vi } from 'vitest';
import type { JsonObject } from '../../../src/base/index.ts';
import { Binder } from '../../../src/sql/binder/binder.ts';
import { planForClient, planTextInTurns } from '../../../src/sql/client-plan/client-plan.ts';
import { compileComputedProperties, compileQuery, prepareQuery } from '../../../src/sql/index.ts';
import { parseInTurns, parseQuery } from '../../../src/sql/syntax/parser.ts';
import type { Expression } from '../../../src/sql/syntax/syntax.ts';
import { ArraySource, DEFAULT_POLICY, NO_POLICY, page } from '../../kit/array-source.ts';

const ITEMS = Array.from(
  { length: 30_000 },
  (_, i): JsonObject => ({
    id: String(i),
    a: i % 1_000,
    b: (i * 7) % 501,
    s: `s${(i * 31) % 9_973}`,
    tags: [i % 7, i % 11],
  }),
);
const POLICY = {
  ...DEFAULT_POLICY,
  compositeIndexes: [
    [
      { path: '/b', order: 'ascending' },
      { path: '/a', order: 'descending' },
    ],
  ],
};
const SOURCE = new ArraySource(ITEMS, POLICY);
const numbers = (count: number, step: number) => Array.from({ length: count }, (_, i) => i * step);

/**
 * The most that a query may read between two yields. An item costs some microseconds, and so do sixteen index
 * entries. 200 such units are a fraction of a millisecond.
 */
const UNITS_MAX = 200;
const ENTRIES_PER_UNIT = 16;

async function longestTurn(query: string, parameters: JsonObject = {}): Promise<number> {
  let longest = 0;
  let before = 0;
  const units = () => SOURCE.loads + SOURCE.postingsRead / ENTRIES_PER_UNIT;
  const note = () => {
    longest = Math.max(longest, units() - before);
    before = units();
    return Promise.resolve();
  };
  SOURCE.loads = 0;
  SOURCE.postingsRead = 0;
  await page(SOURCE, query, { pause: note, parameters, itemCountMax: 100 });
  await note();
  expect(units(), 'it reads a lot').toBeGreaterThan(UNITS_MAX / 2);
  return longest;
}

describe('a running query yields to other work', () => {
  test.each([
    `SELECT VALUE COUNT(1) FROM c WHERE c.id IN (${numbers(16_000, 1).map((id) => `"${id}"`)}) AND c.a > 1`,
    `SELECT VALUE COUNT(1) FROM c WHERE ${numbers(4_000, 3)
      .map((id) => `c.id = "${id}" OR c.a = ${id}`)
      .join(' OR ')}`,
    'SELECT VALUE COUNT(1) FROM c WHERE c.a < 900 AND c.b > 3',
    'SELECT VALUE COUNT(1) FROM c WHERE c.a < 900 OR c.b > 400',
    'SELECT c.s, COUNT(1) AS n, MAX(c.b) AS b FROM c GROUP BY c.s',
    'SELECT VALUE MAKESET(c.tags) FROM c',
    'SELECT DISTINCT c.tags FROM c',
    'SELECT VALUE COUNT(1) FROM (SELECT DISTINCT c.s, c.tags FROM c)',
    'SELECT c.id FROM c WHERE c.a >= 0 AND NOT ((c.s || "") >= "a")',
    'SELECT * FROM c WHERE c.tags[0] = 9 ORDER BY c.s',
    'SELECT TOP 5 * FROM c WHERE c.a + 1 > 990 ORDER BY c.b, c.a DESC',
    'SELECT TOP 9000 c.id FROM c ORDER BY VectorDistance([c.a, c.b], [1, 2])',
    'SELECT VALUE COUNT(1) FROM c JOIN t IN c.tags JOIN u IN c.tags WHERE t > u',
  ])('%#: %.80s', async (query) => {
    expect(await longestTurn(query)).toBeLessThan(UNITS_MAX);
  });

  test('it yields more often when each item is compared with a long parameter', async () => {
    const parameters = { '@list': numbers(2_000, 2) };
    const longest = await longestTurn('SELECT * FROM c WHERE ARRAY_CONTAINS(@list, c.a + 0.5)', parameters);
    expect(longest, 'others are loaded 128 at a time').toBeLessThan(110);
  });
});

test.each(['c.a', 'c.s'])('it yields more often when each value needs many expressions: %s', async (path) => {
  const long = numbers(900, 1)
    .map(() => path)
    .join('+');
  let turns = 0;
  const pause = () => {
    turns++;
    return Promise.resolve();
  };
  const small = new ArraySource(ITEMS.slice(0, 2_000), DEFAULT_POLICY);
  await page(small, `SELECT VALUE COUNT(1) FROM c WHERE ${long} = -1`, { pause });
  expect(small.loads).toBe(0);
  expect(turns).toBeGreaterThan(path === 'c.a' ? 20 : 40);
});

test('it yields more often when each row needs many expressions', async () => {
  const item = { id: '1', list: numbers(500, 1), few: numbers(4, 1) };
  const source = new ArraySource([item], NO_POLICY);
  const turnsOf = async (selected: string) => {
    let turns = 0;
    const pause = () => {
      turns++;
      return Promise.resolve();
    };
    const query = `SELECT VALUE ${selected} FROM c JOIN x IN c.list JOIN y IN c.few`;
    await page(source, query, { pause, itemCountMax: 10_000 });
    return turns;
  };
  const sum = numbers(900, 1).map(() => 'x');
  expect(await turnsOf(sum.join('+'))).toBeGreaterThan(2 * (await turnsOf('x')));
});

describe('within one row', () => {
  const text = 'lake '.repeat(100_000);
  const item = { id: '1', list: numbers(8_000, 1), few: numbers(200, 1), text, same: text };
  const source = new ArraySource([item], NO_POLICY);
  const sum = numbers(900, 1).map(() => 'x');
  const slices = numbers(400, 1).map((from) => `ARRAY_SLICE(c.list, ${from})`);
  const eight = numbers(8, 1).map(() => 'c.text');
  const shorter = 'SUBSTRING(c.same, 0, 499000 + x)';

  test.each([
    ['long conditions', `(SELECT VALUE COUNT(1) FROM x IN c.list WHERE ${sum.join('+')} = -1)`, 80],
    ['long rows', `ARRAY_LENGTH(ARRAY(SELECT VALUE [${sum}] FROM x IN c.list WHERE x < 900))`, 10],
    ['copies of texts', '(SELECT VALUE MAX(LENGTH(CONCAT(c.text, ToString(x)))) FROM x IN c.few)', 80],
    ['copies of arrays', `ARRAY_LENGTH([${slices}])`, 20],
    ['comparisons', `(SELECT VALUE COUNT(1) FROM x IN c.few WHERE c.text < ${shorter})`, 60],
    ['long texts', `CONCAT(${eight})`, 20],
  ])('%s yield midway', async (_, selected, least) => {
    let turns = 0;
    const pause = () => {
      turns++;
      return Promise.resolve();
    };
    await page(source, `SELECT VALUE ${selected} FROM c`, { pause });
    expect(turns).toBeGreaterThanOrEqual(least);
  });
});

test('a query yields more often when each item needs many expressions', async () => {
  const sum = numbers(900, 1)
    .map(() => 'c.a')
    .join('+');
  const where = numbers(10, 1).map((n) => `${sum} = -${n + 1}`);
  let turns = 0;
  const pause = () => {
    turns++;
    return Promise.resolve();
  };
  const small = new ArraySource(ITEMS.slice(0, 200), NO_POLICY);
  await page(small, `SELECT * FROM c WHERE ${where.join(' OR ')}`, { pause });
  expect(turns).toBeGreaterThan(20);
});

describe('long query texts', () => {
  const text = `SELECT * FROM c WHERE ARRAY_CONTAINS([${numbers(80_000, 1)}], c.a)`;

  test('are parsed with yields, and then cached', async () => {
    let turns = 0;
    const turn = () => {
      turns++;
      return Promise.resolve();
    };
    await prepareQuery(text, turn);
    expect(turns).toBeGreaterThan(15);
    expect(prepareQuery(text, turn)).toBeUndefined();
    expect(compileQuery(text)).toBe(compileQuery(text));
    const computed = compileComputedProperties([{ name: 'l', query: 'SELECT VALUE LOWER(c.s) FROM c' }]);
    turns = 0;
    await computed.prepare(text, turn);
    expect(turns).toBeGreaterThan(15);
    expect(computed.prepare(text, turn)).toBeUndefined();
  });

  /** Counts how often `work` yields. */
  const turnsOf = async (work: (turn: () => Promise<void>) => unknown): Promise<number> => {
    let turns = 0;
    await work(() => {
      turns++;
      return Promise.resolve();
    });
    return turns;
  };

  test.each([
    [
      'a chain of conditions',
      `SELECT * FROM c WHERE ${numbers(9_000, 1)
        .map((n) => `c.a = ${n}`)
        .join(' OR ')}`,
    ],
    [
      'one below a join',
      `SELECT VALUE t FROM c JOIN t IN c.tags WHERE ${numbers(9_000, 1)
        .map((n) => `t != ${n}`)
        .join(' AND ')}`,
    ],
    ['a select list', `SELECT ${numbers(9_000, 1).map((n) => `c.a${n}`)} FROM c`],
    ['aggregates', `SELECT ${numbers(9_000, 1).map((n) => `MAX(c.a${n}) AS a${n}`)} FROM c`],
    ['an object', `SELECT VALUE {${numbers(9_000, 1).map((n) => `a${n}: c.a${n}`)}} FROM c`],
    ['an array', `SELECT VALUE [${numbers(9_000, 1).map((n) => `ABS(c.a${n})`)}] FROM c`],
    ['operands', `SELECT VALUE CONCAT(${numbers(9_000, 1).map((n) => `c.a${n}`)}) FROM c`],
    ['values of IN', `SELECT * FROM c WHERE c.a IN (${numbers(9_000, 1).map((n) => `c.a${n}`)})`],
    [
      'sums',
      `SELECT VALUE [${numbers(10, 1).map(() =>
        numbers(900, 1)
          .map(() => 'c.a')
          .join('+'),
      )}] FROM c`,
    ],
    [
      'a condition in a condition',
      `SELECT * FROM c WHERE EXISTS(SELECT VALUE t FROM t IN c.tags WHERE ${numbers(9_000, 1)
        .map((n) => `t.a = ${n}`)
        .join(' OR ')})`,
    ],
    [
      'a condition in FROM',
      `SELECT VALUE COUNT(1) FROM (SELECT VALUE c FROM c WHERE ${numbers(9_000, 1)
        .map((n) => `c.a = ${n}`)
        .join(' OR ')}) AS s`,
    ],
    ['keys of groups', `SELECT COUNT(1) FROM c GROUP BY ${numbers(9_000, 1).map((n) => `c.a${n}`)}`],
  ])('%s is compiled in steps', async (_, wide) => {
    const reading = await turnsOf((turn) => parseInTurns(wide, turn));
    expect(await turnsOf((turn) => prepareQuery(wide, turn))).toBeGreaterThan(reading + 10);
  });

  test('conditions are parsed in steps, into the same tree as at once', async () => {
    const terms = numbers(4_000, 1).map((n) => `c.a != ${n}`);
    const condition = `${terms.join(' AND ')} OR ${terms.join(' OR ')} AND c.b`;
    const chains = `SELECT * FROM c WHERE ${condition}`;
    const inBrackets = `SELECT * FROM c WHERE (${condition})`;
    expect(await parseInTurns(chains, () => Promise.resolve())).toEqual(parseQuery(chains));
    const atOnce = await turnsOf((turn) => parseInTurns(inBrackets, turn));
    expect(await turnsOf((turn) => parseInTurns(chains, turn))).toBeGreaterThan(atOnce + 20);
  });

  test('an object is parsed in steps, into the same tree as at once', async () => {
    const members = `{${numbers(9_000, 1).map((n) => `a${n}: c.a${n}`)}}`;
    const object = `SELECT VALUE ${members}.a7 FROM c`;
    expect(await parseInTurns(object, () => Promise.resolve())).toEqual(parseQuery(object));
    const atOnce = await turnsOf((turn) => parseInTurns(`SELECT VALUE (${members}) FROM c`, turn));
    expect(await turnsOf((turn) => parseInTurns(object, turn))).toBeGreaterThan(atOnce + 20);
  });

  test.each([
    ['alone', (values: string) => `c.a IN (${values})`],
    [
      'behind an expression, and before one',
      (values: string) => `ARRAY_CONTAINS([1 + 2, ${values}, c.b], c.a)`,
    ],
    ['twice', (values: string) => `ARRAY_CONTAINS([[${values}], [${values}]], c.a) AND c.a - 1 = 2`],
    [
      'in pairs',
      (values: string) => `ARRAY_CONTAINS([${values.replace(/([^,]+,[^,]+)(,?)/g, '[$1]$2')}], c.a)`,
    ],
    ['in a subquery', (values: string) => `EXISTS(SELECT VALUE t FROM t IN c.tags WHERE t IN (${values}))`],
  ])('long lists of values are read before the tree: %s', async (_, conditionOf) => {
    const values = numbers(6_000, 1).map((n) => (n % 7 === 0 ? `-${n}` : n % 5 === 0 ? `"t${n}"` : `${n}`));
    const text = `SELECT * FROM c WHERE ${conditionOf(values.join())}`;
    expect(await parseInTurns(text, () => Promise.resolve())).toEqual(parseQuery(text));
    // Tokenizing alone yields after every 512 tokens. A value and a comma are two.
    const turnsOfTokens = (2 * text.split(',').length) / 512;
    expect(await turnsOf((turn) => parseInTurns(text, turn))).toBeGreaterThan(1.5 * turnsOfTokens);
  });

  test('a list of values that is not closed has the same error', async () => {
    const text = `SELECT * FROM c WHERE c.a IN (${numbers(9_000, 1)}`;
    const error = await parseInTurns(text, () => Promise.resolve())?.catch(String);
    expect(error).toContain('yntax');
    expect(() => parseQuery(text)).toThrow(String(error).replace(/^\w+: /, ''));
  });

  test('a group key is recognized inside a long sum', async () => {
    const sum = numbers(900, 1).map(() => `ARRAY_LENGTH([${'1, '.repeat(19)}1])`);
    const text = `SELECT VALUE c.b + 1 + ${sum.join(' + ')} FROM c GROUP BY c.b + 1`;
    const small = new ArraySource(ITEMS.slice(0, 1), DEFAULT_POLICY);
    expect((await page(small, text)).rows.map(String)).toEqual([String(1 + 20 * 900)]);
  });

  test('an expression larger than every group key is not serialized for comparison', () => {
    const binder = new Binder();
    const value: Expression = { kind: 'constant', value: 1 };
    const key: Expression = { kind: 'binary', operator: '+', left: value, right: value };
    const spelledOut = () => {
      throw new Error('it was spelled out');
    };
    const large = Object.defineProperty({ ...key, left: key }, 'operator', { get: spelledOut });
    const asking = binder.inGroup(function* () {
      const { slot } = binder.addGroupKey(key, () => 2);
      expect(binder.groupKeySlot({ ...key })).toBe(slot);
      expect(binder.groupKeySlot(large)).toBeUndefined();
      yield;
    });
    expect(asking.next().done).toBe(false);
  });

  test('conditions are bound, and key ranges found, in steps', async () => {
    const many = `SELECT * FROM c WHERE ${numbers(4_000, 1)
      .map((n) => `(c.id = "${n}" AND c.pk = "${n}")`)
      .join(' OR ')}`;
    const small = new ArraySource(ITEMS.slice(0, 10), DEFAULT_POLICY);
    const before = await turnsOf((turn) =>
      page(small, many, {
        pause: () => (small.loads + small.postingsRead === 0 ? turn() : Promise.resolve()),
      }),
    );
    expect(before, 'turns before anything is read').toBeGreaterThan(10);
    const target = {
      partitionKey: { paths: ['/pk'], kind: 'Hash', version: 2 },
      search: { embeddings: [], defaultLanguage: 'en', textPaths: [] },
    } as const;
    const list = `SELECT * FROM c WHERE c.pk IN (${numbers(16_000, 1).map((n) => `"${n}"`)})`;
    // Values, hashes and the order of the ranges: a thousand values are looked at in one turn.
    const ofList = { query: list, parameters: [] };
    expect(await turnsOf((turn) => planTextInTurns(ofList, target, undefined, turn))).toBeGreaterThan(100);
    const spec = { query: many, parameters: [] };
    expect(await turnsOf((turn) => planTextInTurns(spec, target, undefined, turn))).toBeGreaterThan(10);
    for (const each of [ofList, spec]) {
      const written = vi.spyOn(JSON, 'stringify');
      const text = await planTextInTurns(each, target, undefined, () => Promise.resolve());
      const atOnce = Math.max(...written.mock.results.map(({ value }) => String(value).length));
      written.mockRestore();
      expect(text).toBe(JSON.stringify(planForClient(each, target)));
      expect(atOnce, 'characters written at one go').toBeLessThan(text.length / 10);
    }
    const value = numbers(16_000, 1).map(String);
    const ofParameter = {
      query: 'SELECT * FROM c WHERE ARRAY_CONTAINS(@keys, c.pk)',
      parameters: [{ name: '@keys', value }],
    };
    expect(await turnsOf((turn) => planTextInTurns(ofParameter, target, undefined, turn))).toBeGreaterThan(
      100,
    );
  });

  test('short texts are compiled synchronously', () => {
    expect(prepareQuery('SELECT * FROM c WHERE c.turn = 1', () => Promise.resolve())).toBeUndefined();
  });

  test('are refused with the same errors as short ones', async () => {
    await expect(prepareQuery(`${text} AND`, () => Promise.resolve())).rejects.toThrow(/SC1002/);
    const many = `SELECT * FROM c WHERE c.a IN (${numbers(16_001, 1)})`;
    await expect(prepareQuery(many, () => Promise.resolve())).rejects.toThrow(/more than 16000 values/);
    const parts = `SELECT VALUE [${'c.a,'.repeat(30_000)} 1] FROM c`;
    await expect(prepareQuery(parts, () => Promise.resolve())).rejects.toThrow(/more than 40000 names/);
    expect(() => compileQuery(`SELECT VALUE [${'1 + '.repeat(900)}1]`), 'high trees').not.toThrow();
  });
});

test('a large item is decoded in steps, since non-ASCII text is slow to decode', async () => {
  const source = new ArraySource([{ id: '1', text: 'река '.repeat(200_000) }], NO_POLICY);
  let [longest, sinceTurn] = [0, 0];
  const note = <T>(bytes: number, text: T): T => {
    sinceTurn += bytes;
    longest = Math.max(longest, sinceTurn);
    return text;
  };
  const { toString: textOf } = Buffer.prototype;
  const { decode } = TextDecoder.prototype;
  const spies = [
    vi.spyOn(Buffer.prototype, 'toString').mockImplementation(function (this: Buffer, ...rest) {
      return note(this.length, textOf.apply(this, rest));
    }),
    vi.spyOn(TextDecoder.prototype, 'decode').mockImplementation(function (
      this: InstanceType<typeof TextDecoder>,
      ...rest
    ) {
      return note(rest[0]?.byteLength ?? 0, decode.apply(this, rest));
    }),
  ];
  const pause = () => {
    sinceTurn = 0;
    return Promise.resolve();
  };
  const { rows } = await page(source, 'SELECT VALUE FullTextContains(c.text, "гора") FROM c', { pause });
  for (const spy of spies) spy.mockRestore();
  expect(rows.map(String)).toEqual(['false']);
  expect(longest).toBeGreaterThan(0);
  expect(longest).toBeLessThan(200_000);
});
