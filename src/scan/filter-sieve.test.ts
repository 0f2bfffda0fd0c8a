import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { runs } from '../../test/kit/properties.ts';
import { NAMES, SCALARS, spelledMembers, TEXTS } from '../../test/kit/sieve-cases.ts';
import { filterPredicate } from './filter-match.ts';
import { sieveOf } from './filter-sieve.ts';

/** Lays the texts into two buffers, with `filler` around each, and returns what the sieve says of them. */
function sift(sieve, texts, filler = '') {
  const spans = [];
  for (const own of [texts.slice(0, 20), texts.slice(20)]) {
    const bytes = Buffer.from(filler + own.join(filler) + filler);
    let to = 0;
    for (const text of own) {
      const from = to + filler.length;
      to = from + Buffer.byteLength(text);
      spans.push({ bytes, from, to });
    }
  }
  return sieve.sift([...texts.keys()], (key, span) => Boolean(Object.assign(span, spans[key])));
}

const scalar = fc.constantFrom(...SCALARS);
const name = fc.constantFrom(...NAMES, 'a', 'a', 'a', 'b');
const path = fc.tuple(name, fc.oneof(fc.constant([]), fc.array(fc.option(name), { maxLength: 2 })));
const bound = fc.option(fc.record({ value: scalar, isInclusive: fc.boolean() }), { nil: undefined, freq: 2 });
const leaf = (kind, more = {}) =>
  fc.record({ kind: fc.constant(kind), path: path.map((p) => p.flat()), ...more });
const leaves = fc.oneof(
  leaf('equals', { value: scalar }),
  leaf('equals', { value: scalar }),
  leaf('in', { values: fc.array(scalar, { maxLength: 6 }) }),
  leaf('range', { from: bound, to: bound }),
  leaf('range', { from: bound, to: bound }),
  leaf('prefix', { prefix: fc.constantFrom(...TEXTS) }),
  leaf('type', { type: fc.constantFrom('array', 'number', 'null') }),
  leaf('defined'),
  leaf('missing'),
);
const combined = (terms) =>
  fc.oneof(
    leaves,
    fc.record({ kind: fc.constantFrom('and', 'or'), terms: fc.array(terms, { maxLength: 3 }) }),
  );

test('a sieve passes every item that matches, and rejects most others', async () => {
  const texts = (await fc.sample(spelledMembers(), { numRuns: 600 })).map((members) => `{${members}}`);
  const items = texts.map((text) => JSON.parse(text));
  const groups = texts.flatMap((_, at) => (at % 30 === 0 ? [texts.slice(at, at + 30)] : []));
  const filler = fc.constantFrom('', '"a":', '\\u0061', 'x'.repeat(1_100));
  const counts = { matches: 0, others: 0, rejected: 0 };
  const property = fc.property(combined(combined(leaves)), filler, (filter, between) => {
    const matches = filterPredicate(filter);
    if (sieveOf(filter) === undefined) return;
    // No term of a new sieve rests within 30 texts.
    const rejected = groups.flatMap((group) => {
      const own = sift(sieveOf(filter), group, between);
      return group.map((_, at) => own[at] ?? 0);
    });
    for (const [at, bytes] of rejected.entries()) {
      const isMatch = matches(items[at]);
      counts[isMatch ? 'matches' : 'others']++;
      if (bytes > 0) counts.rejected++;
      if (bytes > 0 && (isMatch || bytes !== Buffer.byteLength(texts[at]))) throw new Error(texts[at]);
    }
  });
  await fc.assert(property, { numRuns: runs(2_400) });
  expect(counts.matches).toBeGreaterThan(texts.length);
  expect(counts.rejected).toBeGreaterThan(0.7 * counts.others);
});

test('a number passes as a bound of itself, however many digits it has', async () => {
  const digits = fc.stringMatching(/^-?[1-9]\d{0,19}(\.\d{1,17})?$/);
  const doubles = fc.double({ noNaN: true, noDefaultInfinity: true }).map(String);
  const property = fc.property(fc.oneof(digits, doubles), (text) => {
    const sieve = sieveOf({ kind: 'equals', path: ['n'], value: Number(text) });
    expect(sift(sieve, [`{"n":${text}}`, '{"n":"1"}'])).toEqual([0, 9]);
  });
  await fc.assert(property, { numRuns: runs(2_000) });
});

test('what lies between the texts passes none of them', () => {
  const sieve = sieveOf({ kind: 'equals', path: ['a'], value: 1 });
  expect(sift(sieve, ['{"a":2}', '{}', '{"b":1}'], '{"a":1}')).toEqual([7, 2, 7]);
});

test('a term that rejects little rests, and is tried again later', () => {
  const sieve = sieveOf({ kind: 'equals', path: ['a'], value: 1 });
  expect(sift(sieve, [...Array(32).fill('{"a":1}'), '{}'])).toEqual([]);
  const tested = Array.from({ length: 18 }, () => sift(sieve, Array(128).fill('{}')).length);
  expect(tested).toEqual([...Array(16).fill(0), 128, 128]);
});
