/** Whatever touches a partition between two steps of a long commit gets what it would after the last. */
import { describe, expect, test } from 'vitest';
import { createMemoryStore, MemoryStoreState } from '../../../test/kit/memory-store.ts';
import { HybridClock } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { compileIndexingPolicy } from '../../index/index.ts';
import { createMemoryLog } from '../../log/index.ts';
import { createNodeRuntime } from '../../runtime/index.ts';
import { itemKey } from '../codec/item-key.ts';
import { PartitionHost } from '../host/partition-host.ts';
import { JointCommit } from './joint-commit.ts';

const [LONG, NEVER_LONG] = [16, 10_000];
const ITEMS = 20;
const RANGE = { min: '', max: 'FF' };
const indexer = compileIndexingPolicy({
  indexingMode: 'consistent',
  automatic: true,
  includedPaths: [{ path: '/*' }],
  excludedPaths: [],
});
/** Its clocks stand still, so a long commit takes one step in each turn of the event loop. */
const runtime = {
  ...createNodeRuntime(),
  nowMs: () => 1_700_000_000_000,
  monotonicMs: () => 0,
  slices: undefined,
};
const nextTurn = () => new Promise<void>((resolve) => runtime.soon(resolve));
const keyOf = (n) => itemKey('0A', `i${n}`);
const KEYS = Array.from({ length: 2 * ITEMS }, (_, n) => keyOf(n));
const textOf = (put) => put && Buffer.from(put.body).toString();
const put = (u) => ({ kind: 'put', render: ({ n }) => Buffer.from(JSON.stringify({ u, n })) });

async function openRegion(origin, batchItems, medium?, state = new MemoryStoreState()) {
  const log = createMemoryLog({ runtime, ...(medium && { medium }) });
  const host = new PartitionHost({
    ...{ runtime, log, store: createMemoryStore({ state }), clock: new HybridClock(runtime) },
    ...{ cacheBytesMax: 2_000, dirtyBytesMax: 1 << 20, batchItems },
    onFailed: (reason) => expect.unreachable(String(reason)),
  });
  const rules = { uniqueKeys: [[['u']]], keepsHistory: true };
  const partitions = [await host.open(1, origin, indexer, rules), await host.open(2, origin, indexer, rules)];
  const close = () => host.abandon().then(() => log.close());
  const restart = () => close().then(() => openRegion(origin, batchItems, log.medium, state));
  return { host, partitions, close, restart };
}

const entriesFor = (to, from) => from.read(from.coveredLsn(to.vector) + 1, 1 << 24);

/** Deletes some items, gives the others new unique values, and creates as many again. */
function fill(transaction) {
  for (const [n, key] of KEYS.entries())
    transaction.write(key, n < ITEMS && n % 3 === 0 ? { kind: 'delete' } : put(`new ${n}`));
  return transaction;
}

function commitJointly({ partitions }, entryBytesMax?) {
  const joint = new JointCommit();
  for (const partition of partitions)
    Object.assign(fill(joint.join(partition, '0A', RANGE)), entryBytesMax && { entryBytesMax });
  return joint.commit({ mayYield: true });
}

/** Each begins a commit in region `a`. In the last two, an item of `a` loses or wins a unique value. */
const COMMITS = {
  transaction: async (a) => ({
    durable: fill(a.partitions[1].writes.begin('0A')).commit({ mayYield: true }),
  }),
  'joint commit': async (a) => ({ durable: commitJointly(a) }),
  async 'received entry'(a, b) {
    const [own, other] = [a.partitions[1], b.partitions[1]];
    await own.write(keyOf('rival'), () => put('new 1'));
    await fill(other.writes.begin('0A')).commit();
    return applying(own, own.receive(await entriesFor(own, other)));
  },
  async 'received joint commit and later entries'(a, b) {
    await a.partitions[1].write(keyOf('rival'), () => put('new 1'));
    await commitJointly(b);
    await b.partitions[1].write(keyOf(2), () => put('later'));
    const batches = new Map();
    for (const [at, own] of a.partitions.entries()) batches.set(own, await entriesFor(own, b.partitions[at]));
    return applying(a.partitions[1], a.host.receiveTogether(batches));
  },
};

async function applying({ applied }, durable) {
  for (const { lsn } = applied; applied.lsn === lsn;) await undefined;
  return { durable };
}

async function collect(batches) {
  const rows = [];
  for await (const batch of batches) rows.push(...batch.flatMap(({ text }) => text?.toString() ?? []));
  return rows;
}

async function itemsOf(host, partition) {
  const source = await host.openSource(partition);
  const cursor = source.scanNumbers({});
  const items = await source.load(await cursor.next(1_000));
  await cursor.close();
  await source.close();
  return items.map(({ text }) => text.toString()).sort();
}

const stateOf = (partition) =>
  [keyOf('rival'), ...KEYS].map((key) => partition.lookup(key)).map((item) => textOf(item?.visible));
const changesSince = (snapshot, partition) =>
  snapshot.changed(partition).map(({ key, earlier }) => [key, textOf(earlier)]);

/** Each gets the region, its second partition, a snapshot from before the commit, and the commit's promise. */
const OBSERVERS = {
  lookup: (_, partition) => stateOf(partition),
  'LSNs of dirty items': (_, partition) =>
    [keyOf(1), keyOf(2), KEYS.at(-1)].map((key) => partition.lookup(key).lsn),
  'key scan': ({ host }, partition) =>
    collect(host.scanKeys(partition, { ranges: [{ from: '', to: '~' }], reverse: false, batchSize: 7 })),
  query: ({ host }, partition) => itemsOf(host, partition),
  position: (_, partition) => partition.applied.copy(),
  'recent changes': (_, partition) => partition.recent.count,
  'unique index': (_, { items }) =>
    [...items.unique.takeChanges()].filter(([value]) => /new/.test(value)).sort(),
  'earlier snapshot': (_, partition, before) => changesSince(before, partition),
  async 'new snapshot'({ host }, partition, _, durable) {
    const snapshot = host.versions.open();
    await durable;
    return changesSince(snapshot, partition);
  },
  write: (_, partition) =>
    partition.write(keyOf('x'), () => put(`new ${2 * ITEMS - 1}`)).catch(({ code }) => code),
  async 'flush and restart'(region, partition) {
    await region.host.flush(partition);
    Object.assign(region, await region.restart());
    return region.partitions.map(stateOf);
  },
  async 'seal and restart'(region, partition) {
    await partition.seal(new DatabaseError('ServiceUnavailable', 'sealed'));
    Object.assign(region, await region.restart());
    return region.partitions.map(stateOf);
  },
};

async function openPair(batchItems) {
  const [a, b] = [await openRegion(1, batchItems), await openRegion(2, NEVER_LONG)];
  for (const [at, partition] of a.partitions.entries()) {
    await Promise.all(KEYS.slice(0, ITEMS).map((key) => partition.write(key, () => put(`old ${key}`))));
    await b.partitions[at].receive(await entriesFor(b.partitions[at], partition));
  }
  await a.host.drain();
  return [a, b];
}

async function observe(batchItems, begin, observer, steps) {
  const [a, b] = await openPair(batchItems);
  const before = a.host.versions.open();
  const { durable } = await begin(a, b);
  for (let step = 0; step < steps; step++) await nextTurn();
  const { isUnfinished, usage } = a.partitions[1].applied;
  if (isUnfinished) expect([ITEMS, ITEMS + 1]).toContain(usage.itemCount);
  const seen = await observer(a, a.partitions[1], before, durable);
  await durable;
  await Promise.all([a.close(), b.close()]);
  return { seen, isUnfinished };
}

describe.each(Object.entries(COMMITS))('a long %s', (_, begin) => {
  test.each(Object.entries(OBSERVERS))('is whole for: %s', async (_name, observer) => {
    const { seen: expected } = await observe(NEVER_LONG, begin, observer, 0);
    let steps = 0;
    for (; ; steps++) {
      const { seen, isUnfinished } = await observe(LONG, begin, observer, steps);
      if (!isUnfinished) break;
      expect(seen, `after ${steps} steps`).toEqual(expected);
    }
    expect(steps).toBeGreaterThan(5);
  });
});

test('a transaction that has queried a logical partition fails behind a long commit in it', async () => {
  const [a, b] = await openPair(LONG);
  const reader = a.partitions[1].writes.begin('0A');
  reader.overlay();
  reader.write(keyOf('x'), put('x'));
  const { durable } = await COMMITS.transaction(a);
  await expect(reader.commit({ hasWaited: true })).rejects.toMatchObject({ code: 'RetryWith' });
  await durable;
  await Promise.all([a.close(), b.close()]);
});

test('a long commit that is too large changes nothing, and later writes replicate and survive', async () => {
  const [a, b] = await openPair(LONG);
  const before = a.partitions.map(stateOf);
  const seen = a.partitions[0].vector.clone();
  await expect(commitJointly(a, 1_000)).rejects.toMatchObject({ code: 'RequestEntityTooLarge' });
  expect(a.partitions.map(stateOf)).toEqual(before);
  await a.partitions[0].write(keyOf(1), () => put('later'));
  const after = a.partitions.map(stateOf);
  const batches = new Map();
  for (const [at, own] of b.partitions.entries()) batches.set(own, await entriesFor(own, a.partitions[at]));
  await b.host.receiveTogether(batches);
  const restarted = await a.restart();
  for (const { host, partitions } of [restarted, b]) {
    expect(partitions.map(stateOf)).toEqual(after);
    const { versions } = await host.readVersions(partitions[0], {
      ...{ seen: seen.clone(), knownLsn: 0, range: RANGE, since: 0 },
      ...{ itemCountMax: 100, bytesMax: 1e6, turn: nextTurn, isOverdue: () => false },
    });
    expect(versions).toHaveLength(1);
  }
  await Promise.all([restarted.close(), b.close()]);
});
