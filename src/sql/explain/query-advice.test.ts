import { expect, test } from 'vitest';
import { queryAdvice } from './query-advice.ts';

test.each<[query: string, rules: string[]]>([
  ['SELECT VALUE r.id FROM root r WHERE CONTAINS(r.name, "Abc")', ['QA1002']],
  ['SELECT GetCurrentTicks() FROM root r WHERE GetCurrentTimestamp() > 10', ['QA1009', 'QA1008']],
  ['SELECT VALUE r.id FROM root r WHERE StringEquals(r.name, "Abc", false)', []],
  ['SELECT VALUE r.id FROM root r WHERE StringEquals(r.name, "Abc", true)', ['QA1003']],
  ['SELECT VALUE r.id FROM root r WHERE r.id = "123"', []],
  ['SELECT * FROM c WHERE ARRAY_CONTAINS(c.a, {b: 1}, true) AND ENDSWITH(c.b, "x")', ['QA1000', 'QA1004']],
  ['SELECT LOWER(c.a) FROM c WHERE c.b = 1', []],
  ['SELECT LOWER(c.a) FROM c WHERE EXISTS(SELECT VALUE t FROM t IN c.t WHERE UPPER(t) = "A")', ['QA1006']],
  ['SELECT * FROM c WHERE udf.contains(c.a, "b")', []],
])('%s is advised by %j', (query, rules) => {
  expect(queryAdvice(query)).toEqual(rules);
});
