import { describe, expect, test } from 'vitest';
import { collationKeys, decodeSortKey, SortKeyEncoder } from '../../../index/index.ts';
import { annotationOf, compareValues, doc, jsonOf, parseCollation, parseExtendedJson } from './index.ts';

const keyOf = (value) =>
  new SortKeyEncoder().keyOf({ value: jsonOf(value), annotation: annotationOf(value) });
const order = (a, b) => (a < b ? -1 : Number(a > b));
const tagged = (tag, texts) => texts.split(' ').map((text) => ({ [tag]: text }));

const SCALARS = [
  ...[null, true, false, 0, 1, -1, 1.5, 0.1, -0.1, 256, 1e300, '', 'a', 'a\0', 'a\x01', 'ab', '\uffff', '😀'],
  ...tagged(
    '$numberDouble',
    'NaN Infinity -Infinity -0.0 1.0 5e-324 1.7976931348623157e308 9007199254740992',
  ),
  ...tagged('$numberLong', '1 9007199254740992 9007199254740993 -9007199254740993 9223372036854775807'),
  ...tagged(
    '$numberDecimal',
    '0.1 -0.1 0.10 1.50 0E+5 1E+400 -1E+400 1E-400 -1E-400 NaN -Infinity 9007199254740993',
  ),
  ...tagged('$numberDecimal', '1.00000000000000000001 0.99999999999999999999 -1.00000000000000000001'),
  ...tagged('$numberLong', '-99999999999999 -1 0 5 999999999999999 9223372036854775807').map(($date) => ({
    $date,
  })),
  ...tagged('$oid', `${'0'.repeat(24)} ${'0'.repeat(23)}1 ${'f'.repeat(24)}`),
  ...['', 'AA==', '/w==', 'AAA='].flatMap((base64) =>
    ['00', '04'].map((subType) => ({ $binary: { base64, subType } })),
  ),
  ...[{ $minKey: 1 }, { $maxKey: 1 }, { $undefined: true }, { $symbol: 'a' }],
  ...[{ $timestamp: { t: 1, i: 0 } }, { $timestamp: { t: 0, i: 4294967295 } }],
  ...['', 'i'].map((options) => ({ $regularExpression: { pattern: 'a', options } })),
];
const NESTED = SCALARS.filter((_, at) => at % 3 === 0).flatMap((one) => [
  [one],
  [one, 0],
  { a: one },
  { 1: one, b: 1 },
]);
const VALUES = parseExtendedJson(JSON.stringify({ all: [...SCALARS, ...NESTED, [], {}, [[]]] })).get('all');

test('sort keys order as BSON values do, and have no zero byte', () => {
  const keys = VALUES.map(keyOf);
  const wrong = VALUES.flatMap((a, i) =>
    VALUES.flatMap((b, j) =>
      order(keys[i], keys[j]) === Math.sign(compareValues(a, b)) + 0 ? [] : [[a, b]],
    ),
  );
  expect(wrong).toEqual([]);
  expect(keys.filter((key) => key.includes('\0'))).toEqual([]);
});

test('stored sort keys keep their bytes', () => {
  const hex = (value) => Buffer.from(keyOf(value), 'latin1').toString('hex');
  expect([1, 'é', doc({ a: true })].map(hex)).toEqual(['13bff0', '14c3a9', '1519610101' + '0102']);
});

test('the key of a plain scalar decodes to it', () => {
  for (const value of [0, -1.5, 1e300, '', 'a\0\x01é', true, false])
    expect(decodeSortKey(keyOf(value))).toEqual({ value });
});

describe('the keys of a collation table agree with ICU', () => {
  const PIECES = [
    ...'aAábBcChHsSzZoOäÄöøåßæéèEİıiňñ -_.09жЖйиσςΣあア中文😀',
    'e\u0301',
    'ch',
    'aa',
    'ss',
    'ae',
    '10',
    'dž',
  ];
  test.each([
    ...[1, 2, 3].map((strength) => ({ locale: 'en', strength })),
    { locale: 'en', strength: 1, caseLevel: true },
    { locale: 'en', caseFirst: 'upper', numericOrdering: true },
    { locale: 'en', alternate: 'shifted', strength: 2 },
    ...['sv', 'da', 'cs', 'hu', 'hr', 'tr', 'fr_CA', 'ru', 'ja', 'zh'].map((locale) => ({
      locale,
      strength: 2,
    })),
    { locale: 'de@collation=phonebook', strength: 1 },
    { locale: 'es@collation=traditional' },
  ])('%j', (spec) => {
    const { table, compare } = parseCollation(doc(spec));
    const keys = collationKeys(JSON.parse(JSON.stringify(table)));
    const texts = ['', ...PIECES, ...PIECES.flatMap((first) => PIECES.map((second) => first + second))];
    const sorted = texts.sort(compare).map((text) => ({ text, ...keys.keyOf(text) }));
    const misses = (list, agrees) =>
      list.slice(1).flatMap((b, at) => (agrees(list[at], b) ? [] : [[list[at].text, b.text]]));
    const ordered = sorted.filter(({ fit }) => fit === 'exact');
    expect(ordered.length).toBeGreaterThan(texts.length / 2);
    expect(misses(ordered, (a, b) => order(a.key, b.key) === compare(a.text, b.text))).toEqual([]);
    const known = sorted.filter(({ fit }) => fit !== 'unknown');
    expect(misses(known, (a, b) => (a.key === b.key) === (compare(a.text, b.text) === 0))).toEqual([]);
  });
});
