import { expect, test } from 'vitest';
import { ArraySource, DEFAULT_POLICY, rows } from '../../../test/kit/array-source.ts';
import { planForClient } from '../client-plan/client-plan.ts';
import { FILTER_PLACEHOLDER } from '../client-plan/rewritten-query.ts';

test.each([
  ['SELECT VALUE IntAdd(c.n, 1) FROM c', '9007199254740993'],
  ['SELECT VALUE 9007199254740993 FROM c', '9007199254740993'],
  [
    'SELECT IntSub(0x7FFFFFFFFFFFFFFF, 1) AS a, IntAdd(c.n, "1") AS b, IntMul(c.n, c.n) AS c FROM c',
    '{"a":9223372036854775806,"c":0}',
  ],
  ['SELECT VALUE -9223372036854775808 FROM c', '-9223372036854775808'],
  ['SELECT VALUE 92233720368547758080 FROM c', '92233720368547760000'],
  ['SELECT VALUE ToString(IntAdd(c.n, 1)) FROM c', '"9007199254740993"'],
  ['SELECT VALUE ToString(IntAdd(9007199254740992, 1)) FROM c', '"9007199254740993"'],
  ['SELECT VALUE "n" || ToString(-9007199254740993) FROM c', '"n-9007199254740993"'],
  ['SELECT VALUE IS_DEFINED(ToString(IntAdd(c.n, "1"))) FROM c', 'false'],
  [
    'SELECT VALUE ToString({n: [IntAdd(c.n, 1), c.t]}) FROM c',
    String.raw`"{\"n\":[9007199254740993,\"x\"]}"`,
  ],
  ['SELECT VALUE {n: IntAdd(c.n, 1), "a b": c.t, u: c.u} FROM c', '{"n":9007199254740993,"a b":"x"}'],
  ['SELECT VALUE {n: {m: 9007199254740993}, u: IntAdd(c.u, 1)} FROM c', '{"n":{"m":9007199254740993}}'],
  ['SELECT VALUE {a: c.t, "1": 1, a: IntAdd(c.n, 1), a: c.u} FROM c', '{"1":1,"a":9007199254740993}'],
  ['SELECT VALUE [c.u, IntAdd(c.n, 1), IntAdd(c.u, 1), c.t] FROM c', '[9007199254740993,"x"]'],
  [
    'SELECT [9007199254740993, undefined, "x", -9007199254740993, -1, 92233720368547758080] AS a FROM c',
    '{"a":[9007199254740993,"x",-9007199254740993,-1,92233720368547760000]}',
  ],
  ['SELECT VALUE IntAdd(IntMul(GetCurrentTimestamp(), 1000000), 1) FROM c', '1700000000000000001'],
])('%s writes all digits of an integer', async (query, row) => {
  const source = new ArraySource([{ n: 2 ** 53, t: 'x' }], DEFAULT_POLICY);
  expect(await rows(source, query)).toEqual([row]);
});

test('the rewritten query of a client also keeps all digits', async () => {
  const query = 'SELECT IntAdd(c.n, 1) AS n, c.u FROM c ORDER BY c.t';
  const target = {
    partitionKey: { paths: ['/id'], kind: 'Hash', version: 2 },
    search: { embeddings: [], defaultLanguage: 'en', textPaths: [] },
  } as const;
  const plan = planForClient({ query, parameters: [] }, target);
  const { rewrittenQuery } = plan.queryInfo as { rewrittenQuery: string };
  const source = new ArraySource([{ n: 2 ** 53, t: 'x' }], DEFAULT_POLICY);
  const [row] = await rows(source, rewrittenQuery.replace(FILTER_PLACEHOLDER, 'true'));
  expect(row).toContain('{"n":9007199254740993}');
});

test('a large row with a long integer is serialized in steps', async () => {
  const list = Array.from({ length: 50_000 }, (_, n) => n);
  const source = new ArraySource([{ n: 2 ** 53, list }], DEFAULT_POLICY);
  let pauses = 0;
  const pause = () => {
    pauses++;
    return Promise.resolve();
  };
  const found = await rows(source, 'SELECT VALUE {list: c.list, n: [IntAdd(c.n, 1)]} FROM c', { pause });
  expect(found).toEqual([`{"list":${JSON.stringify(list)},"n":[9007199254740993]}`]);
  expect(pauses).toBeGreaterThan(5);
});
