import { describe, expect, test } from 'vitest';
import { type JsonObject, parseWithLongs } from '../../base/index.ts';
import { checkUniqueKeys, roundedUniqueText, uniqueKeysOf, uniqueTexts } from './unique-keys.ts';

const policy = (...keys: string[][]): JsonObject => ({
  uniqueKeyPolicy: { uniqueKeys: keys.map((paths) => ({ paths })) },
});

describe('the unique keys of a container', () => {
  test('are its policy, with paths split', () => {
    expect(uniqueKeysOf({ others: policy(['/a'], ['/b/c', '/"odd name"']) })).toEqual([
      [['a']],
      [['b', 'c'], ['odd name']],
    ]);
  });

  test.each<[string, JsonObject]>([
    ['no policy', {}],
    ['a policy without keys', { uniqueKeyPolicy: { uniqueKeys: [] } }],
    ['an empty policy', { uniqueKeyPolicy: {} }],
  ])('are absent with %s', (_, others) => {
    expect(uniqueKeysOf({ others })).toBeUndefined();
  });

  test('must not name system properties', () => {
    expect(() => checkUniqueKeys({ uniqueKeys: [{ paths: ['/a', '/_ts'] }] })).toThrow(
      "'/_ts' is set by the system",
    );
    expect(() => checkUniqueKeys({ uniqueKeys: [{ paths: ['/a/_ts'] }] })).not.toThrow();
  });
});

describe('the stored text of a unique value', () => {
  const keys = [[['a']], [['b', 'c'], ['d']]];
  const texts = (item: JsonObject) => uniqueTexts(keys, item, () => item);
  const long = 'x'.repeat(1000);

  test.each<[string, JsonObject, JsonObject]>([
    ['a missing value and null', {}, { a: null, b: { c: null }, d: null }],
    ['a path through something else and null', { b: 'no object' }, { b: { c: null } }],
    ['members in another order', { a: { x: 1, y: [{ p: 1, q: 2 }] } }, { a: { y: [{ q: 2, p: 1 }], x: 1 } }],
    ['zeros', { a: 0 }, { a: -0 }],
    ['long values', { a: long }, { a: long }],
  ])('is the same for %s', (_, one, other) => {
    expect(texts(one)).toEqual(texts(other));
  });

  test.each<[string, JsonObject, JsonObject]>([
    ['types', { a: 1 }, { a: '1' }],
    ['null and its name', { a: null }, { a: 'null' }],
    ['cases', { a: 'Ann' }, { a: 'ann' }],
    ['orders in a list', { a: [1, 2] }, { a: [2, 1] }],
    ['texts that look like several values', { b: { c: 'x","y' }, d: 'z' }, { b: { c: 'x' }, d: 'y","z' }],
    ['long values', { a: `${long}1` }, { a: `${long}2` }],
    ['a long value and what stands for it', { a: long }, { a: texts({ a: long })[0]?.slice(2) ?? '' }],
    ['members named like those of every object', { a: { constructor: 1 } }, { a: {} }],
  ])('differs for other %s', (_, one, other) => {
    expect(texts(one)).not.toEqual(texts(other));
  });

  test('stays short', () => {
    for (const text of texts({ a: long, b: { c: long }, d: long })) expect(text.length).toBeLessThan(100);
  });
});

test.each(['/_etag', '/"_etag"', '/"\\_rid"'])('the system property %s is no unique key', (path) => {
  expect(() => checkUniqueKeys({ uniqueKeys: [{ paths: [path] }] })).toThrow('set by the system');
});

test('the text under which a long is stored is that of its double, as in older data', () => {
  const body = '{"t":638676324052177511}';
  const [text] = uniqueTexts([[['t']]], JSON.parse(body), () => parseWithLongs(body));
  expect(text).toContain('638676324052177511');
  expect(roundedUniqueText(text)).toBe('0:638676324052177500');
});
