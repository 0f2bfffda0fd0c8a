// A host's background work, racing with policy changes, splits, drops and transactions.
import { expect, test, vi } from 'vitest';
import { MemoryStoreState } from '../../../test/kit/memory-store.ts';
import { EVERYTHING, makeFolder, PartitionNode } from '../../../test/kit/partition-node.ts';
import { VersionVector } from '../../causality/index.ts';
import { compileIndexingPolicy } from '../../index/index.ts';
import { createNodeRuntime, sleep } from '../../runtime/index.ts';
import type { QuerySource } from '../../scan/index.ts';
import type { Store } from '../../store/index.ts';
import { itemKey } from '../codec/item-key.ts';
import { conversionPercent } from '../flush/index-conversion.ts';
import { clearViews, storedPartitions } from '../stored/stored-partitions.ts';
import type { Intent } from '../write/intent.ts';
import type { SplitChild } from './host-options.ts';

const real = createNodeRuntime();
const key = (id: string) => itemKey('0A', id);
const put = (id: string, more: object = {}, ttl?: number): Intent => ({
  kind: 'put',
  priority: undefined,
  ttl,
  render: () => Buffer.from(JSON.stringify({ id, ...more })),
});
const POLICY = {
  indexingMode: 'consistent' as const,
  automatic: true,
  includedPaths: [{ path: '/*' }],
  excludedPaths: [{ path: '/v/*' }],
};
const VECTORS = compileIndexingPolicy(POLICY, {
  embeddings: [
    { path: ['v'], dataType: 'float32', dimensions: 2, distanceFunction: 'euclidean', indexType: 'flat' },
  ],
});

/** `expire` sets its clock forward by more than a time to live of 10 seconds. */
async function openWithClock(indexer = EVERYTHING) {
  let nowMs = real.nowMs();
  const runtime = { ...real, nowMs: () => nowMs };
  const { host, partition, store } = await PartitionNode.open({ number: 1, indexer, host: { runtime } });
  const expire = () => {
    nowMs += 11_000;
  };
  return { host, partition, store, expire };
}

/** The store has the items when this resolves. */
async function fill({ host, partition }: Pick<PartitionNode, 'host' | 'partition'>, count: number) {
  const ids = Array.from({ length: count }, (_, n) => `i${n}`);
  await Promise.all(ids.map((id) => partition.write(key(id), () => put(id))));
  await host.drain();
}

function signal() {
  let resolve = (): void => undefined;
  const promise = new Promise<void>((done) => {
    resolve = done;
  });
  return { promise, resolve };
}

async function idsOf(source: QuerySource, numbers: readonly number[]): Promise<string[]> {
  const items = await source.load(numbers);
  await source.close();
  return items.flatMap((item) => (item ? [(JSON.parse(String(item.text)) as { id: string }).id] : []));
}

async function listed(source: QuerySource): Promise<string[]> {
  const cursor = source.scanNumbers({});
  const numbers = await cursor.next(10_000);
  await cursor.close();
  return idsOf(source, numbers);
}

/** Undefined when the source falls back to a scan. */
async function nearest(source: QuerySource): Promise<string[] | undefined> {
  const found = await source.nearest?.({ path: ['v'], vector: [0, 0], count: 5, beam: 64, isExact: true });
  const ids = await idsOf(source, found?.numbers ?? []);
  return found && ids.sort();
}

/** Holds the commit of the next batch until `go` is called. */
function holdNextBatch(store: Store) {
  const [reached, go] = [signal(), signal()];
  const batch = store.batch.bind(store);
  store.batch = () => {
    store.batch = batch;
    const inner = batch();
    return {
      ...inner,
      commit: async () => {
        reached.resolve();
        await go.promise;
        await inner.commit();
      },
    };
  };
  return { reached: reached.promise, go: go.resolve };
}

const splitChildren = (defaultTtl?: number): SplitChild[] =>
  [
    { min: '', max: '80' },
    { min: '80', max: 'FF' },
  ].map((range, share) => ({
    number: 2 + share,
    origin: 1,
    indexer: EVERYTHING,
    rules: { defaultTtl, descent: { ancestors: [1], share, range } },
  }));

test('an indexing policy that changes during the first flush is applied', async () => {
  const { host, partition, store } = await PartitionNode.open({ number: 1 });
  await partition.write(key('a'), () => put('a'));
  const held = holdNextBatch(store);
  const drained = host.drain();
  await held.reached;
  host.lifecycle.setIndexer(partition, compileIndexingPolicy(POLICY));
  held.go();
  await drained;
  await expect.poll(() => conversionPercent(partition), { timeout: 30_000 }).toBe(100);
});

test('a rolled-back write does not affect the vector index', async () => {
  const { host, partition } = await PartitionNode.open({ number: 1, indexer: VECTORS });
  await partition.write(key('a'), () => put('a', { v: [0, 0] }));
  await partition.write(key('b'), () => put('b', { v: [1, 0] }));
  const transaction = partition.writes.begin('0A');
  transaction.write(key('a'), { kind: 'delete' });
  await nearest(await host.openSource(partition, { overlay: transaction.overlay() }));
  await transaction.rollBack();
  expect(await nearest(await host.openSource(partition))).toEqual(['a', 'b']);
});

test('a transaction that has written skips the vector index, which lacks its writes', async () => {
  const { host, partition } = await PartitionNode.open({ number: 1, indexer: VECTORS });
  await partition.write(key('a'), () => put('a', { v: [0, 0] }));
  const transaction = partition.writes.begin('0A');
  expect(await nearest(await host.openSource(partition, { overlay: transaction.overlay() }))).toEqual(['a']);
  transaction.write(key('b'), put('b', { v: [1, 0] }));
  expect(await nearest(await host.openSource(partition, { overlay: transaction.overlay() }))).toBeUndefined();
});

test('an item that a longer time to live revives is found in the vector index', async () => {
  const { host, partition, expire } = await openWithClock(VECTORS);
  await host.lifecycle.setDefaultTtl(partition, 10);
  await partition.write(key('a'), () => put('a', { v: [0, 0] }));
  await partition.write(key('b'), () => put('b', { v: [1, 0] }, -1));
  expire();
  expect(await nearest(await host.openSource(partition))).toEqual(['b']);
  await host.lifecycle.setDefaultTtl(partition, undefined);
  expect(await listed(await host.openSource(partition))).toEqual(['a', 'b']);
  expect(await nearest(await host.openSource(partition))).toEqual(['a', 'b']);
});

test('turning time to live off and on during one flush leaves no old deadline', async () => {
  const { host, partition, store, expire } = await openWithClock();
  await host.lifecycle.setDefaultTtl(partition, 10);
  await partition.write(key('a'), () => put('a'));
  const held = holdNextBatch(store);
  const drained = host.drain();
  await held.reached;
  await host.lifecycle.setDefaultTtl(partition, undefined);
  // Clearing many deadlines is slow, and removes only those that existed when it began.
  const cleared = signal();
  const clear = store.clear.bind(store);
  store.clear = (from, to) => clear(from, to).then(() => cleared.promise);
  const built = host.lifecycle.setDefaultTtl(partition, 10);
  await sleep(real, 20);
  held.go();
  await drained;
  await partition.write(key('a'), () => put('a', {}, -1));
  await host.drain();
  cleared.resolve();
  await built;
  expire();
  expect(partition.shown(partition.lookup(key('a')))).toBeDefined();
  expect(await listed(await host.openSource(partition))).toEqual(['a']);
});

test('a query that waits for the expiry index during a split gets PartitionKeyRangeGone', async () => {
  const { host, partition, store, expire } = await openWithClock();
  await fill({ host, partition }, 600);
  expire();
  const held = holdNextBatch(store);
  const built = host.lifecycle.setDefaultTtl(partition, 10);
  await held.reached;
  const found = host.openSource(partition).catch((error: unknown) => error);
  await host.lifecycle.succeed(1, splitChildren(10));
  held.go();
  await built;
  expect(await found).toMatchObject({ code: 'PartitionKeyRangeGone' });
});

test('a transaction that reads while its partition is dropped breaks no invariant', async () => {
  const { host, partition, store } = await PartitionNode.open({ number: 1 });
  await fill({ host, partition }, 1_100);
  const transaction = partition.writes.begin('0A');
  let thrown: unknown;
  const write = store.write.bind(store);
  store.write = async (writes) => {
    await write(writes);
    try {
      if (writes.length > 0) transaction.get(key('i0'));
    } catch (error) {
      thrown ??= error;
    }
  };
  await host.lifecycle.drop(1);
  expect(thrown).toBeUndefined();
});

test('a split child that is still being built when it takes over applies each entry once', async () => {
  const { host, partition, store, log } = await PartitionNode.open({ number: 1 });
  await partition.write(key('a'), () => put('a'));
  const [before] = splitChildren(10) as [SplitChild];
  const [after] = splitChildren() as [SplitChild];
  await host.lifecycle.grow(before);
  // Time to live is turned off, and the removal of its marker waits for the disk.
  const synced = signal();
  const write = store.write.bind(store);
  store.write = (writes) => {
    store.write = write;
    return write(writes).then(() => synced.promise);
  };
  const growing = host.lifecycle.grow(after);
  await sleep(real, 5);
  const seal = partition.seal.bind(partition);
  partition.seal = (reason) => {
    void partition.write(key('b'), () => put('b'));
    const read = log.read.bind(log);
    log.read = (...request) => {
      synced.resolve();
      return read(...request).then((entries) => sleep(real, 5).then(() => entries));
    };
    return seal(reason);
  };
  await Promise.all([growing, host.lifecycle.succeed(1, splitChildren())]);
  expect(host.get(2)?.applied.lsn).toBe(2);
});

test('a split child that was split again before it served here leaves no views behind', async () => {
  // The views of a split partition are kept for some seconds.
  const after: typeof real.after = (ms, task) => real.after(Math.min(ms, 5), task);
  const { host, partition, store } = await PartitionNode.open({
    number: 1,
    host: { runtime: { ...real, after } },
  });
  await fill({ host, partition }, 3);
  const [skipped, other] = splitChildren() as [SplitChild, SplitChild];
  await host.lifecycle.grow(skipped);
  await host.drain();
  expect(await storedPartitions(store)).toEqual([1, 2]);
  const halves = [
    { min: '', max: '40' },
    { min: '40', max: '80' },
  ].map((range, half) => ({
    ...skipped,
    number: 4 + half,
    rules: { descent: { ancestors: [1, 2], share: 2 * half, range } },
  }));
  await host.lifecycle.succeed(1, [...halves, other]);
  await host.drain();
  expect(host.get(4)?.applied.itemCount).toBe(3);
  await vi.waitFor(async () => expect(await storedPartitions(store)).toEqual([3, 4, 5]), {
    timeout: 3_000,
    interval: 5,
  });
});

test('garbage collection that races with a drop breaks no invariant', async () => {
  const { host, partition, store, expire } = await openWithClock();
  await host.lifecycle.setDefaultTtl(partition, 10);
  await fill({ host, partition }, 1_100);
  expire();
  const [some, collected] = [signal(), signal()];
  const [write, getMany] = [store.write.bind(store), store.getMany.bind(store)];
  store.write = async (writes) => {
    await write(writes);
    if (writes.length === 0) return;
    some.resolve();
    await collected.promise;
  };
  let dropped: Promise<void> | undefined;
  store.getMany = async (keys) => {
    const values = await getMany(keys);
    dropped ??= host.lifecycle.drop(1);
    await some.promise;
    return values;
  };
  const outcome = await host
    .collect(
      () => new VersionVector([[1, 1_100]]),
      () => true,
      () => [1],
    )
    .catch(String);
  collected.resolve();
  await dropped;
  expect(outcome).toBeUndefined();
});

test('a transaction that queries after its partition was dropped gets OwnerNotFound', async () => {
  const { host, partition } = await PartitionNode.open({ number: 1 });
  await partition.write(key('a'), () => put('a'));
  await host.drain();
  const transaction = partition.writes.begin('0A');
  await host.lifecycle.drop(1);
  const opening = host.openSource(partition, { overlay: transaction.overlay() });
  await expect(opening).rejects.toMatchObject({ code: 'OwnerNotFound' });
});

test('views whose clearing a crash interrupted at any point are rebuilt on the next open', async () => {
  for (let writes = 1, isThrough = false; !isThrough; writes++) {
    const place = { number: 1, folder: await makeFolder(), state: new MemoryStoreState() };
    const before = await PartitionNode.open(place);
    await before.partition.write(key('a'), () => put('a'));
    await before.close();
    const { store } = before;
    const write = store.write.bind(store);
    let left = writes;
    store.write = (some) => (left-- > 0 ? write(some) : Promise.reject(new RangeError('crash')));
    await clearViews(store, 1).catch(() => undefined);
    isThrough = left >= 0;
    if (isThrough) expect(await storedPartitions(store)).toEqual([]);
    const { host, partition } = await PartitionNode.open(place);
    await host.drain();
    expect(partition.lookup(key('a'))?.visible, `after ${writes} writes`).toBeDefined();
    const source = await host.openSource(partition);
    expect(await source.count()).toBe(1);
    expect(await listed(source)).toEqual(['a']);
  }
});

test('recovery applies the log in short pieces', async () => {
  const folder = await makeFolder();
  const first = await PartitionNode.open({ number: 1, folder });
  await fill(first, 200);
  await first.crash();
  const batches = vi.spyOn(Object.getPrototypeOf(first.partition.items), 'inBatch');
  const { partition } = await PartitionNode.open({ number: 1, folder });
  const sizes = batches.mock.calls.map(([entries]) => entries.length);
  batches.mockRestore();
  expect(partition.applied.itemCount).toBe(200);
  expect(Math.max(...sizes)).toBe(32);
});
