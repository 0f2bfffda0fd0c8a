import * as fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import { runs } from '../../../test/kit/properties.ts';
import { encodeDocument, StoredDocument } from '../codec/stored-document.ts';
import { DocumentCache } from './document-cache.ts';

function documentOf(n, bytes, version) {
  const body = Buffer.alloc(bytes, `${n}:${version} `);
  const put = { dot: { origin: 3, n: 1 }, time: 1, incarnation: n * 1024, priority: undefined, body };
  return StoredDocument.of(n * 1024, Buffer.from(encodeDocument(`AA/${n}`, put)), version);
}

const step = fc.record({
  kind: fc.constantFrom('set', 'set', 'set', 'set', 'set', 'delete', 'copy', 'copy', 'locate', 'view'),
  owner: fc.integer({ min: 1, max: 2 }),
  n: fc.nat(60),
  bytes: fc.oneof(fc.integer({ min: 1, max: 200 }), fc.constantFrom(100, 100, 800, 3_000)),
});

test('no reader sees a wrong item, whatever is written after it has read', async () => {
  const steps = fc.array(step, { minLength: 100, maxLength: 800, size: 'max' });
  const property = fc.property(steps, fc.constantFrom(32 << 10, 64 << 10), fc.nat(20), (all, size, every) => {
    const cache = new DocumentCache(size);
    const newest = new Map();
    const read = [];
    for (const [version, { kind, owner, n, bytes }] of all.entries()) {
      const [key, number] = [`${owner} ${n}`, n * 1024];
      const span = { bytes: undefined, from: 0, to: 0 };
      if (kind === 'set') {
        newest.set(key, documentOf(n, bytes, version));
        cache.set(owner, newest.get(key), 0);
      } else if (kind === 'delete') {
        newest.delete(key);
        cache.delete(owner, number);
      } else if (kind === 'locate') {
        if (cache.locate(owner, number, 0, span))
          read.push([{ text: Buffer.from(span.bytes.subarray(span.from, span.to)) }, newest.get(key)]);
      } else {
        // Some runs lend every slab at once, and others few.
        const found = cache.get(owner, number, 0, version % (every + 1) === 0 ? kind : 'copy');
        if (found !== undefined) read.push([found, newest.get(key)]);
      }
      if (cache.bytes > size) return false;
    }
    return read.every(
      ([{ text, record, lsn }, expected]) =>
        text.equals(expected.text) &&
        (record === undefined || (record.equals(expected.record) && lsn === expected.lsn)),
    );
  });
  // Shrinking hundreds of steps takes minutes.
  await fc.assert(property, { numRuns: runs(400), endOnFailure: true });
});

test.each([
  ['copy', false],
  ['view', true],
])('scattered updates after a %s of each item allocate slabs: %s', (as, allocates) => {
  const cache = new DocumentCache(8 << 20);
  const numbers = Array.from({ length: 1_000 }, (_, n) => n);
  for (const n of numbers) cache.set(1, documentOf(n, 1_000, 0), 0);
  for (const n of numbers) cache.get(1, n * 1024, 0, as);
  const updated = numbers.filter((n) => n % 2 === 0).map((n) => documentOf(n, 1_000, 1));
  const allocation = vi.spyOn(Buffer, 'allocUnsafeSlow');
  for (const { number } of updated) cache.delete(1, number);
  for (const document of updated) cache.set(1, document, 0);
  expect(allocation.mock.calls.length > 0).toBe(allocates);
  allocation.mockRestore();
  expect(numbers.map((n) => cache.get(1, n * 1024, 0, 'copy').lsn)).toEqual(numbers.map((n) => 1 - (n % 2)));
});
