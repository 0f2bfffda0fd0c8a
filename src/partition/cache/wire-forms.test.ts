import { expect, test } from 'vitest';
import { withSystemProperties } from '../../resource/index.ts';
import { ItemCache } from './item-cache.ts';

const CACHE_BYTES = 1 << 20;

function itemOf(n, { version = 0, letter = 'x', bytes = 5_000 } = {}) {
  const rid = `${n}`.padStart(24, 'A');
  return withSystemProperties(Buffer.from(`{"id":"${n}","text":"${letter.repeat(bytes)}"}`), {
    rid,
    self: `dbs/AAAAAA==/colls/AAAAAAAAAAA=/docs/${rid}/`,
    etag: `"00000000-0000-0000-0000-${`${version}`.padStart(12, '0')}"`,
    ts: 5,
  });
}

/** `read` checks the form of each item, and returns how many it had to make. */
function open() {
  const cache = new ItemCache(CACHE_BYTES);
  const isMade = (item) => {
    const [form, known] = [Buffer.from(item).reverse().subarray(1_000), cache.wireForms.get(item)];
    if (known === undefined) cache.wireForms.offer(item, form);
    else expect(known.equals(form)).toBe(true);
    return known === undefined;
  };
  return { cache, read: (...items) => items.filter(isMade).length };
}

const itemsOf = (count, from = 0) => Array.from({ length: count }, (_, n) => itemOf(from + n));

test.each([5_000, 40_000])('the form of an item of %i bytes is kept at its second read', (bytes) => {
  const { cache, read } = open();
  const item = itemOf(1, { bytes });
  expect([read(item), cache.bytes, read(item), read(item, Buffer.from(item))]).toEqual([1, 0, 1, 0]);
});

test('other bytes under the same rid and etag never get the form', () => {
  const { read } = open();
  const [item, merged] = [itemOf(1), itemOf(1, { letter: 'y' })];
  expect([read(item, item, item), read(merged), read(item)]).toEqual([2, 1, 1]);
});

test('small items, versions that are read once, and long scans take no memory', () => {
  const { cache, read } = open();
  for (let version = 0; version < 3; version++)
    read(itemOf(1, { bytes: 2_000 }), itemOf(2, { version }), ...itemsOf(60, 10));
  expect(cache.bytes).toBe(0);
});

test('the forms stay within the size of the cache', () => {
  const { cache, read } = open();
  for (let from = 0; from < 400; from += 20) {
    const items = itemsOf(20, from);
    read(...items, ...items, ...items);
    expect(cache.bytes).toBeLessThan(CACHE_BYTES);
  }
  expect(cache.bytes).toBeGreaterThan(CACHE_BYTES / 2);
});
