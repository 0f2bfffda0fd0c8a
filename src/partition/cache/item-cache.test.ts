import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { hashText } from '../../base/index.ts';
import type { StoredPut } from '../../merge/index.ts';
import type { StoreSnapshot } from '../../store/index.ts';
import type { HeldItem } from '../codec/held-item.ts';
import { trailingNumber } from '../codec/store-key.ts';
import { encodeDocument, StoredDocument } from '../codec/stored-document.ts';
import { DirtyItems } from '../dirty/dirty-item.ts';
import { DocumentLoader } from '../read/document-loader.ts';
import { ItemCache } from './item-cache.ts';
import { settledItem } from './packed-item.ts';

const key = (n: number) => `AA/größe ${n}`;
const range = (length: number) => Array.from({ length }, (_, n) => n);

function held(n: number, bytes = 100, lsn = 1, marks: Partial<StoredPut> = {}): HeldItem {
  const body = Buffer.alloc(bytes, `${n}:${lsn} `);
  const put = { dot: { origin: 3, n: lsn }, time: lsn, incarnation: n * 1024 + 3, priority: undefined, body };
  return settledItem(key(n), { ...put, ...marks }, lsn);
}

const recordOf = (item?: HeldItem) => item?.visible && encodeDocument(item.key, item.visible);

test('items come back as they were, settled or not', () => {
  const cache = new ItemCache(1 << 20).forPartition();
  const items = [
    held(1, 0),
    held(2, 500, 7, { priority: -1.5, ttl: 60, incarnation: 2 ** 52 + 1 }),
    held(3, 500, 7, { keeps: true, isUnindexed: true, ttl: -1 }),
    held(4, 500, 7, { patch: { base: { origin: 2, n: 5 }, context: undefined, merged: undefined } }),
    held(5, 20_000),
    { ...held(6), visible: undefined },
    { ...held(7), state: { siblings: [], tombstones: [] }, visible: undefined },
  ];
  for (const item of items) cache.set(item);
  for (const item of items) expect(cache.get(item.key)).toEqual(item);
  expect(cache.document(3 * 1024 + 3, 0)).toMatchObject({ epk: 'AA', layout: { isUnindexed: true } });
});

test('a large record is kept without a copy, unless it is a view of much more memory', () => {
  const cache = new ItemCache(1 << 20).forPartition();
  const [own, other] = [held(1, 50_000), held(2, 50_000)].map(recordOf);
  const view = Buffer.concat([other, other]).subarray(other.length);
  const kept = [own, view].map((record, n) => {
    const document = StoredDocument.of(n, record);
    cache.offer(document, 0);
    expect(cache.document(n, 0)).toMatchObject({ key: document.key, text: document.text });
    return cache.document(n, 0)?.text.buffer === record.buffer;
  });
  expect(kept).toEqual([true, false]);
});

test('a created item costs one lookup, and then none', () => {
  const cache = new ItemCache(1 << 20).forPartition();
  cache.setNumber(key(1), 1024 + 3);
  expect(cache.get(key(1))).toBeUndefined();
  expect(cache.get(key(1), () => recordOf(held(1)))?.visible).toEqual(held(1).visible);
  expect(cache.get(key(1))?.visible).toEqual(held(1).visible);
});

test('a hot item stays decoded until it is written', () => {
  const cache = new ItemCache(1 << 20).forPartition();
  cache.set(held(1));
  for (const _ of range(200)) cache.get(key(1));
  expect(cache.get(key(1))).toBe(cache.get(key(1)));
  cache.set(held(1, 100, 2));
  expect(cache.get(key(1))).toEqual(held(1, 100, 2));
});

test('keys with the same hash are not confused', () => {
  const seen = new Map<number, number>();
  let n = 0;
  for (; !seen.has(hashText(key(n), 1)); n += 7_919) seen.set(hashText(key(n), 1), n);
  const twin = held(seen.get(hashText(key(n), 1)) as number);
  const cache = new ItemCache(1 << 20).forPartition();
  for (const item of [twin, { ...twin, visible: undefined }]) {
    cache.set(item);
    expect(cache.get(key(n))).toBeUndefined();
  }
  cache.set(held(n));
  expect(cache.get(twin.key)).toBeUndefined();
});

test('a full cache keeps most items through a scan, and still admits a hot item', () => {
  const cache = new ItemCache(1 << 20).forPartition();
  for (const n of range(1_600)) {
    cache.setNumber(key(n), n * 1024 + 3);
    cache.get(key(n), () => recordOf(held(n, 1_000)));
  }
  expect(range(800).filter((n) => cache.get(key(n))).length).toBeGreaterThan(400);
  for (const _ of range(200)) cache.get(key(1_599), () => recordOf(held(1_599, 1_000)));
  expect(cache.get(key(1_599))).toBeDefined();
});

/** A partition's cache over a store that is a map. */
function modelPartition(shared: ItemCache) {
  const cache = shared.forPartition();
  const dirty = new DirtyItems(cache);
  const stored = new Map<string, HeldItem>();
  const find = (items: Iterable<HeldItem>, number: number) =>
    [...items].find((item) => item.visible?.incarnation === number);
  let flushing: ReturnType<DirtyItems['feed']> = [];
  return {
    cache,
    dirty,
    newest: new Map<string, HeldItem>(),
    lookup(itemKey: string) {
      const known =
        dirty.get(itemKey) ?? cache.get(itemKey, (number) => recordOf(find(stored.values(), number)));
      const item = known ?? stored.get(itemKey);
      if (item !== undefined && known === undefined) cache.set(item);
      return item;
    },
    /** Begins a flush, or ends the one under way. */
    flush() {
      for (const item of flushing) {
        stored.set(item.key, item.peek());
        dirty.flushed(item);
      }
      flushing = flushing.length === 0 ? dirty.feed() : [];
    },
    snapshot() {
      const items = [...stored.values()].filter((item) => !dirty.has(item.key));
      const get = (storeKey: Buffer) => recordOf(find(items, trailingNumber(storeKey)));
      const store = { get, getMany: async (keys: Buffer[]) => keys.map(get) } as unknown as StoreSnapshot;
      return { items, loader: new DocumentLoader({ number: 1, items: { cache } }, store) };
    },
  };
}

test('point reads and old snapshots see what they would without a cache, within the budget', async () => {
  const kinds = ['write', 'write', 'recreate', 'contest', 'hide', 'read', 'flush', 'flush', 'open', 'load'];
  const step = fc.tuple(fc.constantFrom(...kinds), fc.nat(19), fc.constantFrom(10, 20, 40, 300, 3_000));
  const steps = fc.array(step, { minLength: 200, maxLength: 200 });
  const summary = (item?: HeldItem) => `${item?.visible?.body} ${item?.state.tombstones.length}`;
  await fc.assert(
    fc.property(fc.constantFrom(4_000, 10_000, 100_000), steps, async (bytesMax, all) => {
      const shared = new ItemCache(bytesMax);
      const partitions = [modelPartition(shared), modelPartition(shared)];
      const snapshots = [partitions[0].snapshot()];
      // Compared at the end, when the memory of evicted entries has been reused.
      const results: [() => string, string][] = [];
      for (const [lsn, [kind, choice, bytes]] of all.entries()) {
        const [partition, n] = [partitions[choice % 2], choice >> 1];
        if (kind === 'flush') partition.flush();
        else if (kind === 'open') snapshots.push(partition.snapshot());
        else if (kind === 'load') {
          const { items, loader } = snapshots[choice % snapshots.length];
          const loaded = await loader.load(items.map((item) => item.visible?.incarnation));
          results.push([
            () => `${loaded.map((one) => one?.text)}`,
            `${items.map((item) => item.visible?.body)}`,
          ]);
        } else {
          const before = partition.lookup(key(n));
          results.push([() => summary(before), summary(partition.newest.get(key(n)))]);
          if (kind === 'read') continue;
          let item = held(n, bytes, lsn, kind === 'recreate' ? { incarnation: 100_000 + lsn } : {});
          if (kind === 'hide') item = { ...item, visible: undefined };
          if (kind === 'contest')
            item = { ...item, state: { ...item.state, tombstones: [{ incarnation: 9, deletes: [] }] } };
          partition.dirty.replace(before, item);
          partition.newest.set(item.key, item);
        }
        expect(shared.bytes).toBeLessThanOrEqual(bytesMax);
      }
      expect(results.map(([actual]) => actual())).toEqual(results.map(([, expected]) => expected));
      for (const { cache } of partitions) cache.clear();
      expect(shared.documents.bytes).toBe(0);
    }),
  );
});
