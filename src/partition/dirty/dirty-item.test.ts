import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { ItemCache } from '../cache/item-cache.ts';
import type { HeldItem } from '../codec/held-item.ts';
import { type DirtyItem, DirtyItems } from './dirty-item.ts';

/** Slabs of 2 KB, so that freed memory is reused after a few writes. */
const CACHE_BYTES = 32 << 10;

function version(n: number, lsn: number): HeldItem {
  const body = Buffer.alloc(200, `${n}:${lsn} `);
  const visible = { dot: { origin: 1, n: lsn }, time: lsn, incarnation: n, priority: undefined, body };
  return { key: `AA/${n}`, state: { siblings: [visible], tombstones: [] }, visible, lsn };
}

const textOf = (item: HeldItem | undefined) => item?.visible?.body.toString();

test('lists and flush batches keep their versions while the memory is reused', async () => {
  const step = fc.constantFrom<(number | 'feed' | 'list')[]>(0, 0, 0, 1, 1, 2, 'feed', 'feed', 'list');
  await fc.assert(
    fc.property(fc.array(step, { minLength: 150, maxLength: 150 }), (steps) => {
      const cache = new ItemCache(CACHE_BYTES).forPartition();
      const dirty = new DirtyItems(cache);
      const [newest, stored] = [new Map<string, HeldItem>(), new Map<string, HeldItem>()];
      const asOfNow = (item: DirtyItem) => ({ item, is: newest.get(item.key), was: stored.get(item.key) });
      const listed: ReturnType<typeof asOfNow>[] = [];
      let batch: typeof listed = [];
      const check = ({ item, is, was }: ReturnType<typeof asOfNow>) =>
        expect([textOf(item.view()), item.storedNumber]).toEqual([textOf(is), was?.visible?.incarnation]);
      steps.forEach((what, lsn) => {
        if (what === 'list') listed.push(...dirty.list().map(asOfNow));
        else if (what === 'feed') {
          for (const given of batch) {
            check(given);
            expect(textOf(given.item.viewStored())).toBe(textOf(given.was));
            stored.set(given.item.key, given.item.peek());
            dirty.flushed(given.item);
          }
          batch = batch.length === 0 ? dirty.feed().map(asOfNow) : [];
        } else {
          const item = version(what, lsn);
          const before = dirty.get(item.key) ?? cache.get(item.key) ?? stored.get(item.key);
          expect(textOf(before)).toBe(textOf(newest.get(item.key)));
          dirty.replace(before, item);
          newest.set(item.key, item);
        }
      });
      listed.forEach(check);
    }),
  );
});

test('replaced and flushed versions free their memory', () => {
  const cache = new ItemCache(CACHE_BYTES).forPartition();
  const dirty = new DirtyItems(cache);
  for (let lsn = 1; lsn < 1_000; lsn++) {
    const batch = lsn % 3 === 0 ? dirty.feed() : [];
    if (lsn % 7 === 0) dirty.list();
    dirty.replace(version(lsn % 2, 0), version(lsn % 2, lsn));
    for (const item of batch) dirty.flushed(item);
  }
  expect([2_048, 4_096]).toContain(cache.waiting.bytes);
});

test('a dirty item does not keep the buffer from which its stored version was read', () => {
  const dirty = new DirtyItems(new ItemCache(CACHE_BYTES).forPartition());
  const before = version(0, 1);
  dirty.replace(before, version(0, 2));
  const { body } = dirty.feed()[0].viewStored().visible;
  expect(body).toEqual(before.visible.body);
  expect(body.buffer === before.visible.body.buffer).toBe(false);
});

test('a cached record of a deleted item does not survive its re-creation', () => {
  const cache = new ItemCache(CACHE_BYTES).forPartition();
  const dirty = new DirtyItems(cache);
  const item = version(0, 1);
  // The filter of stored keys omits deleted items, so no lookup finds this record.
  cache.set({ ...item, state: { siblings: [], tombstones: [] }, visible: undefined });
  dirty.replace(undefined, item);
  for (const given of dirty.feed()) dirty.flushed(given);
  expect(cache.get(item.key)).toBeUndefined();
});
