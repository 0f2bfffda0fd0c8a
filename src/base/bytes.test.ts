import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { compareBytes, prefixEnd, shortAsciiIn } from './bytes.ts';
import { isJsonObject } from './json.ts';

test('prefixEnd separates the keys that start with a prefix from all later ones', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 4 }), fc.uint8Array({ maxLength: 6 }), (prefix, key) => {
      const end = prefixEnd(prefix);
      const starts = compareBytes(key.subarray(0, prefix.length), prefix) === 0;
      const inside = compareBytes(key, prefix) >= 0 && (end === undefined || compareBytes(key, end) < 0);
      expect(inside).toBe(starts);
    }),
  );
  expect(prefixEnd(Buffer.from([1, 0xff, 0xff]))).toEqual(Buffer.from([2]));
  expect(prefixEnd(Buffer.from([0xff, 0xff]))).toBeUndefined();
});

test('only an object is a JSON object', () => {
  expect([{}, { a: 1 }].every(isJsonObject)).toBe(true);
  expect([null, [], 'a', 1, true, undefined].some(isJsonObject)).toBe(false);
});

test('shortAsciiIn gives each text of many that share slots, and declines long and other texts', () => {
  const read = (text) => {
    const bytes = Buffer.from(`(${text})`);
    return shortAsciiIn(bytes, 1, bytes.length - 1);
  };
  const texts = ['', ...Array.from({ length: 5_000 }, (_, n) => n.toString(36))];
  expect([...texts, ...texts].map(read)).toEqual([...texts, ...texts]);
  const lengths = Array.from({ length: 21 }, (_, length) => '\0\x7f\\"bcdefghijklmnopq'.slice(0, length));
  expect(lengths.map(read)).toEqual(lengths);
  expect(['é', 'a'.repeat(21)].map(read)).toEqual([undefined, undefined]);
});
