import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { randomSource } from '../../../test/kit/array-source.ts';
import { createMemoryStore } from '../../../test/kit/memory-store.ts';
import { EVERYTHING } from '../../../test/kit/partition-node.ts';
import { seeds } from '../../../test/kit/properties.ts';
import { modelSource } from '../../../test/kit/source-model.ts';
import { HybridClock } from '../../causality/index.ts';
import {
  ARRAY_ELEMENT,
  allRange,
  compileIndexingPolicy,
  entriesOfBlock,
  equalRange,
  pathId,
  RunCursor,
  rangeAbove,
  rangeBelow,
  TermSearch,
} from '../../index/index.ts';
import { createMemoryLog } from '../../log/index.ts';
import { pointRange } from '../../resource/index.ts';
import { createNodeRuntime } from '../../runtime/index.ts';
import { beginEnvironment, compileQuery, executePage } from '../../sql/index.ts';
import { epkOf, itemKey } from '../codec/item-key.ts';
import { PartitionHost } from '../host/partition-host.ts';
import { DirtyItem } from './dirty-item.ts';
import { Overlay } from './overlay.ts';
import { TransactionVersion } from './unstored-item.ts';

afterEach(() => vi.restoreAllMocks());

const RANK = pathId(['rank']);
const range = (length) => [...Array(length).keys()];
const keyOf = (n) => itemKey(n % 5 === 0 ? 'BB' : 'AA', `i${n}`);
const textOf = (item) => Buffer.from(JSON.stringify(item));

/** A partition that flushes only when the test asks for it. */
async function open() {
  const real = createNodeRuntime();
  const clock = { ms: 1_700_000_000_000 };
  const after = (ms, task) => (ms < 100 ? real.after(0, task) : () => {});
  // The time slice never ends by the clock, so the same steps always yield.
  const runtime = { ...real, after, slices: undefined, nowMs: () => clock.ms, monotonicMs: () => 0 };
  const store = createMemoryStore();
  const host = new PartitionHost({
    runtime,
    log: createMemoryLog({ runtime }),
    store,
    clock: new HybridClock(runtime),
    cacheBytesMax: 1 << 16,
    dirtyBytesMax: 1e9,
    batchItems: 1e6,
    onFailed: (reason) => expect.unreachable(String(reason)),
  });
  const partition = await host.open(1, 1, EVERYTHING);
  onTestFinished(() => host.abandon());
  const write = (n, item, marks = {}) =>
    partition.write(keyOf(n), () =>
      item === undefined ? { kind: 'delete' } : { kind: 'put', render: () => textOf(item), ...marks },
    );
  const first = async (scan, count = 1) => {
    const source = await host.openSource(partition);
    const postings = await source.scanIndex({ pathId: RANK, range: allRange(), ...scan }).next(count);
    const items = await source.load(postings.map(({ number }) => number));
    await source.close();
    return items.map(({ text }) => JSON.parse(text).rank);
  };
  return { host, partition, store, clock, write, first };
}

const ITEMS = 90;
const ROUNDS = 24;
const OTHER_POLICY = compileIndexingPolicy({
  indexingMode: 'consistent',
  automatic: true,
  includedPaths: [{ path: '/*' }],
  excludedPaths: [{ path: '/note/?' }],
});
const QUERIES = [
  'SELECT TOP 1 * FROM c ORDER BY c.rank',
  'SELECT TOP 3 * FROM c WHERE c.rank < 60 ORDER BY c.rank DESC',
  'SELECT * FROM c WHERE c.state = 0',
  'SELECT * FROM c WHERE ARRAY_CONTAINS(c.tags, 2) AND c.state = 1',
  'SELECT VALUE COUNT(1) FROM c WHERE c.rank > 20',
  'SELECT * FROM c',
].map((text) => compileQuery(text));
const environment = beginEnvironment({ nowMs: () => 0, random: () => 0.5 });

async function drained(cursor, size) {
  const values = [];
  for (let some = await cursor.next(size); ; some = await cursor.next(size)) {
    values.push(...some.map((one) => (one.value ? `${one.value.toString('hex')} ${one.number}` : one)));
    if (some.length < size) break;
  }
  await cursor.close();
  return values;
}

/** Reads of every kind. A query's result has the figures from which its charge follows. */
function randomRead(random) {
  const bound = random(ITEMS);
  const rank = [allRange(), rangeBelow(bound, true), rangeAbove(bound, true), equalRange(bound)][random(4)];
  const scope = { pathId: RANK, range: rank };
  const state = { pathId: pathId(['state']), range: equalRange(random(2)) };
  const scan = { ...(random(3) ? scope : state), reverse: random(2) === 0, withMissing: random(4) === 0 };
  const listing = {
    after: random(2) ? undefined : 64 * bound,
    epkRange: random(2) ? undefined : pointRange('BB'),
  };
  const [size, query] = [1 + random(20), QUERIES[random(QUERIES.length)]];
  const reads = [
    (source) => drained(source.scanIndex(scan), size),
    async (source) => {
      const after = (await source.scanIndex(scan).next(size)).at(-1);
      return drained(source.scanIndex({ ...scan, after }), size);
    },
    (source) => drained(source.scanIndexNumbers(state), size),
    async (source) => [await source.count(scope), await source.count()],
    async (source) => {
      const items = await source.load(await drained(source.scanNumbers(listing), size));
      return items.map(({ number, epk, text }) => `${number} ${epk} ${text}`);
    },
    async (source) => {
      const [cursor, found] = [source.scanValues(scope), []];
      for (let block = await cursor.next(size); block !== undefined; block = await cursor.next(size))
        for (const { value, numbers } of entriesOfBlock(block))
          for (const number of numbers) found.push(`${value.toString('hex')} ${number}`);
      return found.sort();
    },
    async (source) => {
      const options = { parameters: [], environment, itemCountMax: size, bytesMax: 1e6 };
      const page = await executePage(query, { source, indexer: source.indexer, ...options });
      return [page.rows.map(String), page.retrievedCount, page.retrievedBytes, page.indexHits, page.postings];
    },
  ];
  return reads[random(reads.length)];
}

test.each(seeds(32))('snapshots read what point reads saw when they opened: seed %i', async (seed) => {
  const random = randomSource(seed);
  const { host, partition, store, clock, write } = await open();
  if (seed % 3 === 0) await host.lifecycle.setDefaultTtl(partition, -1);
  const shown = (n) => partition.shown(partition.lookup(keyOf(n)));
  const itemOf = (rank) => ({
    ...(random(12) > 0 && { rank }),
    state: Number(rank >= ITEMS / 2),
    tags: range(random(4)),
    note: 'x'.repeat(random(30) === 0 ? 40_000 : random(300)),
  });
  const marks = () => [{ ttl: 1 + random(3) }, { isUnindexed: true }][random(12)];
  const staged = new Map();
  const overlay = new Overlay(staged);
  const stage = (n) => {
    const committed = shown(n);
    if (committed === undefined) return;
    const put = random(4) ? { ...committed, body: textOf(itemOf(random(ITEMS))) } : undefined;
    staged.set(keyOf(n), new TransactionVersion(keyOf(n), put, [committed.incarnation]));
    overlay.mark(keyOf(n));
  };
  const openSnapshot = async () => {
    let items = [];
    const isStaging = random(4) === 0;
    const overlayNow = () => {
      const seen = range(ITEMS).map((n) => [keyOf(n), shown(n)]);
      const own = isStaging ? [...staged.values()] : [];
      const hidden = own.flatMap(({ outdatedNumbers }) => outdatedNumbers);
      items = seen
        .filter(([, put]) => !hidden.includes(put?.incarnation))
        .concat(own.map(({ key, visible }) => [key, visible]))
        .filter(([, put]) => put !== undefined && !put.isUnindexed)
        .map(([key, put]) => ({ number: put.incarnation, epk: epkOf(key), text: Buffer.from(put.body) }));
      return { hidden: [], shown: [], staged: isStaging ? overlay : undefined };
    };
    const source = await host.openSource(partition, { overlayNow });
    return { source, model: modelSource(items, EVERYTHING, source) };
  };
  const check = async ({ source, model }) => {
    const read = randomRead(random);
    expect(await read(source)).toEqual(await read(model));
  };
  /** Takes jobs from one end of the queue, or puts them back as they were. */
  const take = (isFromEnd, isDelete) =>
    range(random(40))
      .map((n) => (isFromEnd ? ITEMS - 1 - n : n))
      .map((n) => (isDelete ? shown(n) && write(n) : write(n, itemOf(n))));
  const steps = [
    () => range(1 + random(8)).map(() => write(random(ITEMS), itemOf(random(ITEMS)), marks())),
    () => range(1 + random(3)).map(() => write(random(3), itemOf(random(ITEMS)))),
    () => take(random(2) === 0, true),
    () => take(random(2) === 0, false),
    () => void running.push(host.drain()),
    () => [host.drain()],
    () => stage(random(ITEMS)),
    () => {
      clock.ms += random(1_500);
    },
    () => (random(4) ? [] : host.lifecycle.setIndexer(partition, random(2) ? EVERYTHING : OTHER_POLICY)),
    () =>
      random(8)
        ? []
        : [host.highestNumbers(partition, 'BB').then((all) => partition.writes.deleteKey('BB', all))],
  ];
  const [running, snapshots] = [[], []];
  await Promise.all(range(ITEMS).map((n) => write(n, itemOf(n))));
  await host.drain();
  // Snapshots also open on both sides of a flush's commit, while its items are still dirty.
  const [newBatch, midFlush] = [store.batch.bind(store), []];
  let round = 0;
  const openMidFlush = async () => round < ROUNDS && midFlush.push(await openSnapshot());
  vi.spyOn(store, 'batch').mockImplementation(() => {
    const batch = newBatch();
    const commit = batch.commit.bind(batch);
    batch.commit = async () => {
      await openMidFlush();
      if (round < ROUNDS && random(3) === 0) await Promise.all(steps[0]());
      await commit();
      await openMidFlush();
    };
    return batch;
  });
  for (; round < ROUNDS; round++) {
    await Promise.all(steps[random(steps.length)]() ?? []);
    const fresh = [...midFlush.splice(0), await openSnapshot()];
    snapshots.push(...fresh);
    const older = range(4).map(() => snapshots[random(snapshots.length)]);
    await Promise.all([...range(4).flatMap(() => fresh), ...older].map(check));
    while (snapshots.length > 5) await snapshots.splice(random(5), 1)[0].source.close();
  }
  await Promise.all([...running, host.drain()]);
  await Promise.all([...snapshots, ...midFlush].map(({ source }) => source.close()));
});

test.each([
  ['an equality', { range: equalRange(7) }, 7],
  ['the head of an order', { withMissing: true }, 0],
  ['the end of an order', { reverse: true }, 1_999],
])('beside writes, %s visits few of many dirty items', async (_, scan, rank) => {
  const { write, first } = await open();
  await Promise.all(range(2_000).map((n) => write(n, { rank: n })));
  for (let warm = 0; warm < 20; warm++) await first(scan);
  const searches = vi.spyOn(TermSearch.prototype, 'next');
  const reads = vi.spyOn(DirtyItem.prototype, 'form', 'get');
  for (let n = 100; n < 150; n++) {
    await write(n, { rank: n + 0.5 });
    expect(await first(scan)).toEqual([rank]);
  }
  expect(searches.mock.calls.length).toBeLessThan(50 * 50);
  expect(reads.mock.calls.length).toBeLessThan(50 * 10);
});

test('an older snapshot searches only the items that were replaced since it opened', async () => {
  const { host, partition, write, first } = await open();
  await Promise.all(range(500).map((n) => write(n, { rank: n })));
  const older = await host.openSource(partition);
  await Promise.all(range(3).map((n) => write(n, { rank: 1_000 })));
  for (let warm = 0; warm < 20; warm++) expect(await first({})).toEqual([3]);
  const searches = vi.spyOn(TermSearch.prototype, 'next');
  expect(await older.count({ pathId: RANK, range: rangeBelow(10, false) })).toBe(10);
  expect(searches).toHaveBeenCalledTimes(3);
  await older.close();
});

test('writes after a query do no work for the overlay', async () => {
  const { write, first } = await open();
  await first({});
  const [views, holds] = ['view', 'hold'].map((name) => vi.spyOn(DirtyItem.prototype, name));
  await Promise.all(range(100).map((n) => write(n % 10, { rank: n })));
  expect([views.mock.calls.length, holds.mock.calls.length]).toEqual([0, 0]);
});

test('the overlay does not pile up the versions of a large item that is rewritten between queries', async () => {
  const { partition, write, first } = await open();
  for (let rank = 0; rank < 40; rank++) {
    await write(0, { rank, note: 'x'.repeat(100_000) });
    expect(await first({})).toEqual([rank]);
    expect(partition.items.dirty.snapshot(EVERYTHING).length).toBeLessThan(7);
  }
});

test('sorting the postings of a huge array yields to other work', async () => {
  const put = { incarnation: 1, body: textOf({ many: range(20_000).map((n) => (n * 7_919) % 20_000) }) };
  const { generation, length } = new Overlay(new Map([['a', new TransactionVersion('a', put, [])]])).snapshot(
    EVERYTHING,
  );
  generation.enter(length);
  const turn = vi.fn(async () => {});
  const path = pathId(['many', ARRAY_ELEMENT]).toString('latin1');
  const scan = () =>
    generation.postings.scan(
      { length, turn, shows: () => true },
      { path, from: path, to: `${path}\xff` },
      ({ term }) => term,
    );
  const terms = await scan().next(20_000);
  turn.mockClear();
  const visits = vi.spyOn(TermSearch.prototype, 'next');
  for (let again = 0; again < 4; again++) expect(await scan().next(3)).toEqual(terms.toSorted().slice(0, 3));
  expect(turn.mock.calls.length).toBeGreaterThan(100);
  visits.mockClear();
  await scan().next(1);
  expect(visits).not.toHaveBeenCalled();
});

test.each([
  [false, 'dirty'],
  [true, 'dirty'],
  [false, 'flushed'],
  [true, 'flushed'],
])('a take passes few of the jobs that were taken before it: reverse %s, %s', async (reverse, where) => {
  const { host, write, first } = await open();
  const jobs = reverse ? range(2_000).reverse() : range(2_000);
  await Promise.all(range(2_000).map((n) => write(n, { rank: n })));
  await host.drain();
  await Promise.all(jobs.slice(0, 500).map((n) => write(n)));
  if (where === 'flushed') await host.drain();
  // The far edge of the range moves, as the present time does.
  const due = (n) => ({ reverse, range: reverse ? rangeAbove(n - 9, true) : rangeBelow(n + 9, true) });
  await first(due(jobs[500]));
  const passed = vi.spyOn(RunCursor.prototype, 'advance');
  for (const n of jobs.slice(500, 550)) {
    expect(await first(due(n))).toEqual([n]);
    await write(n);
  }
  expect(passed.mock.calls.length).toBeLessThan(50 * 20);
});

test.each([false, true])(
  'a start holds for no older snapshot, and not after a flush: reverse %s',
  async (reverse) => {
    const { host, partition, write, first } = await open();
    const fill = () => Promise.all(range(40).map((n) => write(n, { rank: n })));
    await fill();
    await host.drain();
    const older = await host.openSource(partition);
    // All stored postings are hidden now, and the flush brings them back without changing them.
    await fill();
    const head = [reverse ? 39 : 0];
    expect([await first({ reverse }), await first({ reverse })]).toEqual([head, head]);
    expect(await older.scanIndex({ pathId: RANK, range: allRange(), reverse }).next(99)).toHaveLength(40);
    await host.drain();
    expect(await first({ reverse })).toEqual(head);
    await older.close();
  },
);
