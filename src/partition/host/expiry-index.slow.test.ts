import { expect, test } from 'vitest';
import { PartitionNode } from '../../../test/kit/partition-node.ts';
import { createNodeRuntime } from '../../runtime/index.ts';
import type { Store, StoreCursor, StoreSnapshot } from '../../store/index.ts';
import { itemKey } from '../codec/item-key.ts';
import { dueNumbers } from '../ttl/expiry.ts';
import type { Intent } from '../write/intent.ts';
import { buildExpiryIndex, hasExpiryIndex } from './expiry-index.ts';

const NUMBER = 3;
const KEY = itemKey('0A', 'i');
const put = (text: string): Intent => ({
  kind: 'put',
  priority: undefined,
  render: () => Buffer.from(`{"id":"i","v":"${text}"}`),
});

/** A store that runs `meanwhile` once, after the first read of documents. */
function interrupted(store: Store, meanwhile: () => Promise<void>): Store {
  let isOver = false;
  const cursorOf = (cursor: StoreCursor): StoreCursor => ({
    next: async (limit) => {
      const pairs = await cursor.next(limit);
      if (!isOver) {
        isOver = true;
        await meanwhile();
      }
      return pairs;
    },
    close: () => cursor.close(),
  });
  const snapshotOf = (snapshot: StoreSnapshot): StoreSnapshot => ({
    get: (key) => snapshot.get(key),
    getMany: (keys) => snapshot.getMany(keys),
    scan: (range) => cursorOf(snapshot.scan(range)),
    close: () => snapshot.close(),
  });
  return Object.assign(Object.create(store) as Store, {
    get: store.get.bind(store),
    batch: store.batch.bind(store),
    clear: store.clear.bind(store),
    snapshot: () => snapshotOf(store.snapshot()),
  });
}

/** The number of items in the expiry index of the store. */
async function deadlinesIn(store: Store): Promise<number> {
  const snapshot = store.snapshot();
  const request = { defaultTtl: 1, nowMs: Date.now() + 60_000 };
  let count = 0;
  for await (const some of dueNumbers(snapshot, NUMBER, request)) count += some.length;
  await snapshot.close();
  return count;
}

test('an item that is renewed while the expiry index is built has only its new deadline', async () => {
  const [west, east] = [
    await PartitionNode.open({ number: NUMBER, origin: 1 }),
    await PartitionNode.open({ number: NUMBER, origin: 2 }),
  ];
  await west.partition.write(KEY, () => put('first of West'));
  await east.partition.receive(await west.partition.read(1, 1 << 20));
  await new Promise((resolve) => setTimeout(resolve, 20));
  // The first write of its region too.
  await east.partition.write(KEY, () => put('first of East'));
  await west.host.drain();
  const store = interrupted(west.store, async () => {
    await west.partition.receive(await east.partition.read(1, 1 << 20));
    await west.host.drain();
  });
  await buildExpiryIndex({ partition: west.partition, store, batchEnd: async () => undefined });
  expect(await deadlinesIn(west.store), 'each item has one deadline').toBe(1);
});

test('a dirty item whose newest write lost a conflict is also put in the expiry index', async () => {
  const [{ host, partition, store }, east] = [
    await PartitionNode.open({ number: NUMBER, origin: 1 }),
    await PartitionNode.open({ number: NUMBER, origin: 2 }),
  ];
  await partition.write(KEY, () => ({ ...put('wins'), priority: 2 }));
  await east.partition.write(KEY, () => ({ ...put('loses'), priority: 1 }));
  await host.drain();
  await partition.receive(await east.partition.read(1, 1 << 20));
  await host.lifecycle.setDefaultTtl(partition, 10);
  await host.drain();
  expect(await deadlinesIn(store)).toBe(1);
});

test.each([
  { last: 10, isIndexed: true },
  { last: undefined, isIndexed: false },
])('time to live goes off, then to $last, during the expiry index build', async ({ last, isIndexed }) => {
  const { host, partition, store } = await PartitionNode.open({ number: NUMBER, writeMsMax: 1 });
  const keys = Array.from({ length: 2_000 }, (_, n) => itemKey('0A', `i${n}`));
  await Promise.all(keys.map((key) => partition.write(key, () => put(''))));
  await host.drain();
  let batches = 0;
  let changes: Promise<unknown> | undefined;
  const batch = store.batch.bind(store);
  store.batch = () => {
    if (++batches === 4)
      changes = Promise.all([undefined, last].map((s) => host.lifecycle.setDefaultTtl(partition, s)));
    return batch();
  };
  await host.lifecycle.setDefaultTtl(partition, 10);
  expect(await deadlinesIn(store), 'queries go by them from here on').toBe(keys.length);
  await changes;
  expect(hasExpiryIndex(store, NUMBER)).toBe(isIndexed);
});

test('expiries whose conflicts do not fit one log entry are split over several', async () => {
  const real = createNodeRuntime();
  let aheadMs = 0;
  const runtime = { ...real, nowMs: () => real.nowMs() + aheadMs };
  const [west, east] = [
    await PartitionNode.open({ number: NUMBER, origin: 1, host: { runtime } }),
    await PartitionNode.open({ number: NUMBER, origin: 2 }),
  ];
  const { host, partition } = west;
  await host.lifecycle.setDefaultTtl(partition, 10);
  const kept = { ...put('x'.repeat(2 << 20)), keeps: true } as Intent;
  const keys = [...Array(10).keys()].map((n) => itemKey('0A', `i${n}`));
  for (const key of keys) {
    await east.partition.write(key, () => kept);
    await partition.write(key, () => kept);
  }
  for (const [at] of keys.entries()) await partition.receive(await east.partition.read(at + 1, 1));
  await host.drain();
  aheadMs = 60_000;
  const before = partition.tail();
  await host.collect(
    () => partition.vector,
    () => true,
    () => [],
  );
  expect(keys.map((key) => partition.lookup(key)?.visible)).toEqual(keys.map(() => undefined));
  expect(partition.tail() - before).toBeGreaterThan(1);
});

test('a stop while the expiry index is built is no failure', async () => {
  const failures: unknown[] = [];
  const onFailed = (reason: unknown) => void failures.push(reason);
  const { host, partition, store } = await PartitionNode.open({
    number: NUMBER,
    origin: 1,
    host: { onFailed },
  });
  const clear = store.clear.bind(store);
  store.clear = async (from, to) => {
    await host.abandon();
    await store.close();
    await clear(from, to);
  };
  await host.lifecycle.setDefaultTtl(partition, 10);
  expect(failures).toEqual([]);
});
