import { expect, test } from 'vitest';
import { compileQuery } from '../binder/compiled-query.ts';
import { priceOf } from './query-charge.ts';

test('the items that a page samples before it tests an index do not change its price', async () => {
  const compiled = compileQuery("SELECT * FROM c WHERE CONTAINS(c.name, 'x')");
  const options = { indexer: { coverage: () => ({ indexed: true }) }, source: { count: async () => 20_000 } };
  const priceAfter = (retrievedCount) =>
    priceOf(compiled, options, {
      rows: ['{}'],
      bytes: 400,
      indexHits: 1,
      retrievedCount,
      retrievedBytes: 400 * retrievedCount,
      postings: 19_999 + retrievedCount,
    });
  const direct = await priceAfter(1);
  expect([direct.scan, await priceAfter(4096)]).toEqual([undefined, direct]);
  expect(await priceAfter(20_000)).toEqual({ ...direct, scan: 'here' });
});
