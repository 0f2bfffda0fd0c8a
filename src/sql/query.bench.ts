import { bench, describe } from 'vitest';
import type { JsonObject } from '../base/index.ts';
import { compileIndexingPolicy } from '../index/index.ts';
import type { QuerySource } from '../scan/index.ts';
import { compileQuery, compileTree } from './binder/compiled-query.ts';
import { NO_ENVIRONMENT } from './eval/environment.ts';
import { executePage } from './execution/execute.ts';
import { parseQuery } from './syntax/parser.ts';

const TEXT =
  'SELECT TOP 10 c.id, c.address.city AS city FROM c WHERE (c.kind = "user" OR c.kind IN ("admin", ' +
  '"root")) AND NOT IS_DEFINED(c.gone) AND c.age BETWEEN @low AND @high ' +
  'AND STARTSWITH(c.name, "A") ORDER BY c.age DESC';

const JOINED =
  'SELECT c.kind, COUNT(1) AS n, MAX(t.weight) AS top FROM c JOIN t IN c.tags WHERE t.weight > @low ' +
  'AND EXISTS(SELECT VALUE p FROM p IN c.parts WHERE p.name = t.name) GROUP BY c.kind';

const indexer = compileIndexingPolicy({
  indexingMode: 'consistent',
  automatic: true,
  includedPaths: [{ path: '/*' }],
  excludedPaths: [],
});

const item: JsonObject = { id: '1', kind: 'user', padding: 'x'.repeat(900) };
const text = Buffer.from(JSON.stringify(item));
const postings = Array.from({ length: 50 }, (_, number) => ({ value: Buffer.from('v'), number }));
const numbers = postings.map(({ number }) => number);

/** Costs nothing by itself, so that what is measured is the query. */
const source: QuerySource = {
  indexer,
  state: '',
  scanIndex: () => ({ next: () => Promise.resolve(postings), close: () => Promise.resolve() }),
  scanIndexNumbers: () => ({ next: () => Promise.resolve(numbers), close: () => Promise.resolve() }),
  scanValues: () => ({ next: () => Promise.resolve(undefined), close: () => Promise.resolve() }),
  count: () => Promise.resolve(numbers.length),
  estimate: () => ({ atLeast: numbers.length, atMost: numbers.length }),
  scanNumbers: () => ({ next: () => Promise.resolve([]), close: () => Promise.resolve() }),
  load: (numbers) => Promise.resolve(numbers.map((number) => ({ number, text, epk: '' }))),
  close: () => Promise.resolve(),
};

/**
 * One text again and again; `bench/parts/plans.mjs` has the figures that count, of texts that are new. Seen
 * in the best runs of a busy machine: 20 us and 0.1 us, whether there are joins and subqueries or none.
 */
describe.each([TEXT, JOINED])('%s', (query) => {
  bench('parse and compile', () => {
    compileTree(query, parseQuery(query));
  });
  bench('from the cache', () => {
    compileQuery(query);
  });
});

describe('50 whole items by an equality', () => {
  const options = {
    environment: NO_ENVIRONMENT,
    parameters: [{ name: '@kind', value: 'user' }],
    source,
    indexer,
    itemCountMax: 100,
    bytesMax: 4e6,
  };
  bench('page', async () => {
    await executePage(compileQuery('SELECT * FROM c WHERE c.kind = @kind'), options);
  });
});
