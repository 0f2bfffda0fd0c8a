import { expect, test } from 'vitest';
import { itemTerms } from '../../test/kit/item-terms.ts';
import type { JsonObject } from '../base/index.ts';
import { compileIndexingPolicy } from './indexer.ts';
import { NO_TERMS, packTerms, TermSearch } from './packed-terms.ts';
import { TermList } from './term-list.ts';

function unpackTerms(packed: string) {
  const found: string[] = [];
  for (let byte = 0; byte < 256; byte++) {
    const path = String.fromCharCode(byte);
    const search = new TermSearch({ path, from: path, to: `${path}\u0100` });
    while (search.next(packed, (term) => found.push(term)));
  }
  return found.sort();
}

test.each([
  [[]],
  [['a', 'bc']],
  [['\0\xff', 'x'.repeat(255), 'y'.repeat(256), 'z'.repeat(1_024)]],
  [Array.from({ length: 1_000 }, (_, i) => `term ${i}`)],
])('packed terms survive a round trip', (terms) => {
  const list = new TermList();
  for (const term of terms) list.addText(term);
  expect(unpackTerms(packTerms(list))).toEqual(terms.toSorted());
  expect(list.texts()).toEqual(terms);
});

test('an indexer packs the terms that it gives, those of large items too', () => {
  const indexer = compileIndexingPolicy({
    indexingMode: 'consistent',
    automatic: true,
    includedPaths: [{ path: '/*' }],
    excludedPaths: [{ path: '/"_etag"/?' }],
  });
  const items: JsonObject[] = [
    {},
    { id: 'a', tags: ['x', 'y', 'x'], at: { deep: [null, true, 1.5] }, text: 'ü\0\u0001\ud800' },
    { id: 'b', many: Array.from({ length: 3_000 }, (_, i) => `value ${i}`) },
    // More than two bytes can count.
    { id: 'c', many: Array.from({ length: 150_000 }, (_, i) => i) },
  ];
  const packed = (item: JsonObject) => packTerms(indexer.termsOf(Buffer.from(JSON.stringify(item))));
  for (const item of items) expect(unpackTerms(packed(item))).toEqual(itemTerms(indexer, item).sort());
  expect(packed({})).toBe(NO_TERMS);
});
