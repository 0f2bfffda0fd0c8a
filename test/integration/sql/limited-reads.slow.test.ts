import { describe, expect, test } from 'vitest';
import {
  ArraySource,
  DEFAULT_POLICY,
  NO_POLICY,
  page,
  randomSource,
  rows,
  values,
} from '../../kit/array-source.ts';
import { seeds } from '../../kit/properties.ts';

const COUNT = 10_000;
const ORDERS = Array.from({ length: COUNT }, (_, n) => ({
  id: `${n}`,
  email: `Customer${n}@Example.test`,
  tags: [`Tag${n}`, 'all'],
  tenant: `t${n % 20}`,
  region: `r${n % 7}`,
  state: n % 4 === 0 ? 'open' : 'done',
  priority: n % 3,
  at: (n * 7_919) % COUNT,
  n,
  era: Math.floor(n / 500),
}));
const composite = (...paths: string[]) =>
  paths.map((path) => ({ path: `/${path}`, order: path === 'priority' ? 'descending' : 'ascending' }));
const source = new ArraySource(ORDERS, {
  ...DEFAULT_POLICY,
  compositeIndexes: [composite('priority', 'at'), composite('state', 'priority', 'at'), composite('n', 'at')],
});

async function measured(query: string, options = {}) {
  source.loads = 0;
  source.postingsRead = 0;
  const found = (await page(source, query, options)).rows.map((row) => JSON.parse(String(row)));
  expect(source.open).toBe(0);
  return { found, loads: source.loads, postings: source.postingsRead };
}

describe('a comparison that ignores case seeks in the index', () => {
  test.each([
    ['STRINGEQUALS(c.email, "customer4321@EXAMPLE.TEST", true)', 1],
    ['STRINGEQUALS("CUSTOMER4321@example.test", c.email, true)', 1],
    ['STRINGEQUALS(c.email, "customer4321@", true)', 0],
    ['STARTSWITH(c.email, "cUSTOMER432", true)', 11],
    ['LOWER(c.email) = LOWER("Customer4321@example.TEST")', 1],
    ['"CUSTOMER4321@EXAMPLE.TEST" = UPPER(c.email)', 1],
    ['LOWER(c.email) = "Customer4321@Example.test"', 0],
    ['STARTSWITH(UPPER(c.email), "CUSTOMER432")', 11],
    ['LOWER(c.email) LIKE "customer432%1@%"', 1],
    ['RegexMatch(c.email, "^customer432.@", "i")', 10],
    ['STARTSWITH(c.email, "customer432", true) AND CONTAINS(c.email, "9")', 1],
    ['EXISTS(SELECT VALUE t FROM t IN c.tags WHERE STRINGEQUALS(t, "TAG4321", true))', 1],
  ])('%s', async (where, count) => {
    const { found, loads, postings } = await measured(`SELECT VALUE c.id FROM c WHERE ${where}`);
    expect([found.length, loads]).toEqual([count, count]);
    expect(postings).toBeLessThan(20);
  });

  test('a spelling with one item needs no scan after its seek', async () => {
    source.indexReads = 0;
    await measured('SELECT * FROM c WHERE STRINGEQUALS(c.email, "customer4321@EXAMPLE.TEST", true)');
    expect(source.indexReads).toBe(3);
  });

  test('adjacent spellings give each of their items once', async () => {
    const texts = ['AB', 'AC', 'Ab', 'Ab', 'Ab', 'aA', 'aB', 'ab', 'ab'];
    const adjacent = new ArraySource(
      texts.map((s, n) => ({ id: `${n}`, s })),
      DEFAULT_POLICY,
    );
    const found = await values(adjacent, 'SELECT VALUE c.s FROM c WHERE STRINGEQUALS(c.s, "ab", true)');
    expect(found).toEqual(['AB', 'Ab', 'Ab', 'Ab', 'aB', 'ab', 'ab']);
  });

  // Pairs of unequal length, characters with three cases or none, escaped bytes, and halves of a pair.
  const PIECES = [...'aAkK\u212asSſßẞiIİıσςΣǄǅǆµΜⱥȺ𐐀𐐨1\0\x01', '\ud801', '\udc00'];
  const STARTS = ['', '', 'k'.repeat(65), '\u212a'.repeat(65), 'a'.repeat(198), 'A'.repeat(198)];
  const CONDITIONS = [
    'STRINGEQUALS(c.s, @p, true)',
    'STARTSWITH(c.s, @p, true)',
    'LOWER(c.s) = LOWER(@p)',
    'UPPER(c.s) = UPPER(@p)',
    'STARTSWITH(UPPER(c.s), UPPER(@p))',
    'LOWER(c.s) LIKE CONCAT(LOWER(@p), "%")',
    'RegexMatch(c.s, CONCAT("^", @p), "i")',
    'RegexMatch(c.s, CONCAT("^", @p, ".?(?=.?)"), "i")',
  ];

  test.each(seeds(8))('and finds what a scan finds, seed %i', async (seed) => {
    const random = randomSource(seed);
    const pieces = () => Array.from({ length: random(4) }, () => PIECES[random(PIECES.length)]);
    const text = () => STARTS[random(STARTS.length)] + pieces().join('');
    const items = Array.from({ length: 500 }, (_, n) => ({ id: `${n}`, s: n % 50 === 0 ? n : text() }));
    const sources = [DEFAULT_POLICY, NO_POLICY].map((policy) => new ArraySource(items, policy));
    let count = 0;
    for (let round = 0; round < 160; round++) {
      const query = `SELECT VALUE c.id FROM c WHERE ${CONDITIONS[round % CONDITIONS.length]}`;
      const options = { parameters: { '@p': random(2) === 0 ? text() : items[random(500)].s } };
      const [indexed, scanned] = await Promise.all(sources.map((one) => rows(one, query, options)));
      expect(indexed, `${query} ${JSON.stringify(options)}`).toEqual(scanned);
      count += indexed.length;
    }
    expect(count).toBeGreaterThan(500);
    expect(sources[0].loads).toBeLessThan(sources[1].loads / 2);
  });
});

describe('a limit stops the reads', () => {
  test.each([
    ['TOP 5 * FROM c', 5],
    ['TOP 5 * FROM c WHERE c.state = "open"', 5],
    ['TOP 1 * FROM c WHERE c.n >= c.at', 4],
    ['TOP 5 * FROM c ORDER BY c.at DESC', 5],
    ['TOP 20 * FROM c WHERE c.tenant = "t3" ORDER BY c.at DESC', 20],
    ['TOP 20 * FROM c WHERE c.region = "r3" ORDER BY c.at DESC', 20],
    ['TOP 1 * FROM c WHERE c.state = "open" ORDER BY c.at', 4],
    ['* FROM c WHERE c.region = "r3" ORDER BY c.at OFFSET 200 LIMIT 5', 13],
    ['TOP 1 * FROM c WHERE c.state = "open" ORDER BY c.priority DESC, c.at', 4],
    ['TOP 20 * FROM c WHERE c.tenant = "t3" ORDER BY c.priority DESC, c.at', 25],
    ['TOP 1 * FROM c WHERE c.state = "open" ORDER BY c.state, c.priority DESC, c.at', 1],
  ])('SELECT %s', async (rest, loadsMax) => {
    const { found, loads } = await measured(`SELECT ${rest}`);
    expect(loads).toBeLessThanOrEqual(loadsMax);
    const [, top, skip = 0, take = top] = /^(?:TOP (\d+))?.*?(?:OFFSET (\d+) LIMIT (\d+))?$/.exec(rest);
    const all = await values(source, `SELECT ${rest.replace(/^TOP \d+|OFFSET.*/, '')}`, {
      itemCountMax: COUNT,
    });
    expect(found).toEqual(all.slice(Number(skip), Number(skip) + Number(take)));
  });

  test('the page size also stops the reads', async () => {
    const query = 'SELECT * FROM c WHERE c.tenant = "t3" ORDER BY c.at';
    expect((await measured(query, { itemCountMax: 10 })).loads).toBe(10);
  });

  test.each(['c.n', 'c.n, c.at'])(
    'matches at the far end of ORDER BY %s are sorted after all',
    async (order) => {
      const { found, loads, postings } = await measured(
        `SELECT TOP 2 VALUE c.n FROM c WHERE c.era = 19 ORDER BY ${order}`,
      );
      expect([found, loads]).toEqual([[9_500, 9_501], 500]);
      expect(postings).toBeLessThan(COUNT * 0.6);
    },
  );

  test.each(['c.n', 'c.n DESC', 'c.n, c.at'])('pages by %s change from a walk to a sort', async (order) => {
    const query = `SELECT VALUE c.n FROM c WHERE c.era = 9 OR c.n IN (1, 9998) ORDER BY ${order}`;
    const expected = [1, ...ORDERS.slice(4_500, 5_000).map(({ n }) => n), 9_998];
    expect(await values(source, query, { itemCountMax: 25 })).toEqual(
      order.endsWith('DESC') ? expected.reverse() : expected,
    );
  });
});
