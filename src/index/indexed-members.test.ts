import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { runs } from '../../test/kit/properties.ts';
import { formatEtag, systemTailOf, withSystemProperties } from '../resource/index.ts';
import { compileIndexingPolicy } from './indexer.ts';

const paths = (list) => list.map((path) => ({ path }));
const indexerOf = (included, excluded, more = {}, sorted = []) =>
  compileIndexingPolicy(
    { indexingMode: 'consistent', includedPaths: paths(included), excludedPaths: paths(excluded), ...more },
    {},
    sorted,
  );
const INDEXERS = [
  indexerOf(['/*'], ['/b/*']),
  indexerOf(['/a/?', '/c/d/?'], ['/*']),
  indexerOf(['/a/*'], ['/*', '/_ts/?']),
  indexerOf([], ['/*'], { compositeIndexes: [paths(['/a', '/c/d'])] }),
  indexerOf([], ['/*'], { compositeIndexes: [paths(['/a', '/_ts'])] }),
  indexerOf([], ['/*'], {}, [{ parts: [{ path: ['a'] }] }]),
];
const USUAL = indexerOf(['/*'], ['/"_etag"/?']);
const differenceOf = (old, now) =>
  [old.filter((term) => !now.includes(term)), now.filter((term) => !old.includes(term))].map((terms) =>
    terms.sort(),
  );

const spaced = (members, ts) =>
  Buffer.from(`{ ${[...members, ['"_ts"', ts]].map((pair) => pair.join(' : ')).join(' , ')} }`);

function stored(members, ts) {
  const rid = 'r'.repeat(24);
  const self = `dbs/AAAAAA==/colls/AAAAAAAAAAA=/docs/${rid}/`;
  const own = Buffer.from(`{${members.map((pair) => pair.join(':'))}}`);
  const text = withSystemProperties(own, { rid, self, etag: formatEtag({ origin: 1, n: ts, time: 1 }), ts });
  expect(systemTailOf(text)).toBeGreaterThan(0);
  return text;
}

test.each([spaced, stored])('skipping the untouched members changes no terms: %o', async (textOf) => {
  const member = fc.tuple(
    fc.constantFrom('"a"', '"\\u0061"', '"b"', '"c"', '"e"'),
    fc.constantFrom('1', '1.0', '"x"', `"${'x'.repeat(70)}"`, `"${'y'.repeat(70)}"`, '[1, 2]', '{"d":1}'),
  );
  const update = fc.tuple(fc.nat(4), fc.nat(1), fc.array(member, { maxLength: 1 }));
  await fc.assert(
    fc.property(
      fc.array(member, { maxLength: 4 }),
      update,
      fc.nat(1),
      fc.boolean(),
      (members, [at, removed, others], ts, keepsName) => {
        const added = others.map(([name, value]) => [(keepsName && members[at]?.[0]) || name, value]);
        const texts = [textOf(members, 0), textOf(members.toSpliced(at, removed, ...added), ts)];
        for (const indexer of [...INDEXERS, USUAL]) {
          const terms = (termsOf) => texts.map((text) => [...termsOf(text).texts()]);
          const whole = differenceOf(...terms((text) => indexer.termsOf(text)));
          expect(differenceOf(...terms(indexer.touchedTerms(...texts)))).toEqual(whole);
        }
      },
    ),
    { numRuns: runs(600) },
  );
});

test('skipping the system properties changes no terms', () => {
  const text = stored([['"a"', '{"_rid":1}']], 7);
  const unskipped = Buffer.from(`${text.subarray(0, -1)} }`);
  const readers = [
    indexerOf(['/_rid/?'], ['/*']),
    indexerOf([], ['/*'], {}, [{ parts: [{ path: ['_self'] }] }]),
    indexerOf([], ['/*'], {}, [{ parts: [{ path: ['_ts'] }] }]),
  ];
  for (const indexer of [...INDEXERS, USUAL, ...readers])
    expect([...indexer.termsOf(text).texts()]).toEqual([...indexer.termsOf(unskipped).texts()]);
});

test('an update of an unindexed member computes only the term of its timestamp', () => {
  const texts = [1, 2].map((n) => Buffer.from(JSON.stringify({ id: 'x', a: 1, b: n, _ts: n })));
  expect(INDEXERS.map((indexer) => indexer.touchedTerms(...texts)(texts[1]).count)).toEqual([
    1, 1, 0, 1, 3, 1,
  ]);
});

test('an update of an indexed scalar computes only its term and the timestamp, unless a later member shadows it', () => {
  const countWith = (name) => {
    const texts = [1, 2].map((n) => Buffer.from(`{"id":"x","a":${n},"${name}":7,"_ts":${n}}`));
    INDEXERS[0].termsOf(texts[0]);
    return INDEXERS[0].touchedTerms(...texts)(texts[1]).count;
  };
  expect(['e', 'a', '\\u0061'].map(countWith)).toEqual([2, 3, 3]);
});
