import * as fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import { spelledObject } from '../../test/kit/json-spellings.ts';
import { runs } from '../../test/kit/properties.ts';
import { isJsonObject, type Json } from '../base/index.ts';
import { compileIndexingPolicy, type Indexer } from './indexer.ts';
import { ARRAY_ELEMENT, type PathSegment, pathId } from './path-id.ts';
import { encodeIndexValue } from './value-encoding.ts';

function indexerOf(included: readonly string[], excluded: readonly string[]): Indexer {
  return compileIndexingPolicy({
    indexingMode: 'consistent',
    automatic: true,
    includedPaths: included.map((path) => ({ path })),
    excludedPaths: excluded.map((path) => ({ path })),
  });
}

function termOf(path: readonly PathSegment[], value: Json | undefined): string {
  return Buffer.concat([pathId(path), encodeIndexValue(value)]).toString('latin1');
}

/** A simple reference implementation of the terms of a parsed value. */
function referenceTerms(indexer: Indexer, path: readonly PathSegment[], value: Json): string[] {
  const below: [PathSegment, Json][] = isJsonObject(value) ? Object.entries(value) : [];
  if (Array.isArray(value)) for (const element of value) below.push([ARRAY_ELEMENT, element]);
  const own = indexer.coverage(path).indexed ? [termOf(path, value)] : [];
  return [...own, ...below.flatMap(([step, inner]) => referenceTerms(indexer, [...path, step], inner))];
}

function expectAsParsed(indexer: Indexer, text: string): void {
  const item = JSON.parse(text);
  const expected = new Set(referenceTerms(indexer, [], item));
  if (indexer.coverage(['c']).explicit && !Object.hasOwn(item, 'c')) expected.add(termOf(['c'], undefined));
  expect(indexer.termsOf(Buffer.from(text)).texts().sort()).toEqual([...expected].sort());
}

test.each([
  [['/*'], []],
  [
    ['/*', '/c/?'],
    ['/a/*', '/b/[]/a/?'],
  ],
  [['/a/[]/*', '/b/a/*', '/c/?'], ['/*']],
])(
  'with %j and without %j, a text has the terms of what JSON.parse makes of it',
  async (included, excluded) => {
    // One indexer for all items: the names that it has cached must not affect later items.
    const indexer = indexerOf(included, excluded);
    await fc.assert(
      fc.property(spelledObject, (text) => expectAsParsed(indexer, text)),
      { numRuns: runs(400) },
    );
  },
);

test('strings are truncated alike, whatever character or escape is at the limit', () => {
  const indexer = indexerOf(['/*'], []);
  for (let length = 194; length < 203; length++) {
    for (const end of ['', 'é', '😀', '\\n', '\\u0000', '\\ud83d\\ude00'])
      expectAsParsed(indexer, `{"a":"${'x'.repeat(length)}${end}","b":1}`);
  }
});

test('a duplicate name counts once, even among more names than the cache holds', () => {
  const members = Array.from({ length: 8_300 }, (_, i) => `"p${i}":${i}`);
  expectAsParsed(indexerOf(['/*'], []), `{"a":[{${members},"last":1,"last":2}],"b":3}`);
});

test('of a long string with escapes only the beginning is decoded', () => {
  const indexer = indexerOf(['/*'], []);
  const text = Buffer.from(JSON.stringify({ a: 'a line\n'.repeat(10_000) }));
  const decode = vi.spyOn(text, 'toString');
  indexer.termsOf(text);
  expect(decode.mock.results.map(({ value }) => value).join('').length).toBeLessThan(2_000);
  for (let length = 190; length < 210; length++) {
    for (const start of ['x', '\\u0078']) {
      for (const end of ['', 'é', '😀😀', '\\\\u', '\\"', '\\u0000', '\\ud83d\\ude00'])
        expectAsParsed(indexer, `{"a":"\\n${start.repeat(length)}${end}"}`);
    }
  }
});

test('a name that occurs only once is not serialized for comparison', () => {
  const indexer = indexerOf(['/*'], []);
  const stringify = vi.spyOn(JSON, 'stringify');
  indexer.termsOf(Buffer.from('{"once":1}'));
  const calls = [...stringify.mock.calls];
  stringify.mockRestore();
  expect(calls).toEqual([]);
});

test('names with colliding path ids give no duplicate terms', () => {
  const [name, twin] = ['aaaaaaaaaaaa', 'bbb\u1562\uc915\u3838\u7175\u6ce5\u4df8\u0586\u1be9\u0090'];
  expect(pathId([twin])).toEqual(pathId([name]));
  for (const indexer of [indexerOf(['/*'], []), indexerOf(['/*', `/${name}/*`], [])]) {
    for (const value of [1, { b: [1, 2] }, 1])
      expectAsParsed(indexer, JSON.stringify({ [name]: value, [twin]: value }));
  }
});

test('very long names are evicted from the name cache', () => {
  const indexer = indexerOf(['/*'], []);
  const itemOf = (n: number) => JSON.stringify({ [String(n).padEnd(500_000, 'x')]: 1 });
  for (let n = 0; n < 8; n++) expectAsParsed(indexer, itemOf(n));
  // A name that is found in the cache is serialized for comparison.
  const text = Buffer.from(itemOf(0));
  const stringify = vi.spyOn(JSON, 'stringify');
  indexer.termsOf(text);
  const known = stringify.mock.calls.filter(([value]) => typeof value === 'string').length;
  stringify.mockRestore();
  expect(known).toBe(0);
});
