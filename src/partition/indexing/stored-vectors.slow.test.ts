import { expect, onTestFinished, test, vi } from 'vitest';
import { MemoryStoreState } from '../../../test/kit/memory-store.ts';
import { makeFolder, PartitionNode } from '../../../test/kit/partition-node.ts';
import { compileIndexingPolicy, VectorCodec, VectorIndex, vectorScore } from '../../index/index.ts';
import { scanBatches } from '../../store/index.ts';
import { itemKey } from '../codec/item-key.ts';
import { boundKey, codeKey, kindEnd } from '../codec/store-key.ts';
import { needsConversion } from '../flush/index-conversion.ts';

const [NUMBER, DIMENSIONS] = [3, 128];
const POLICY = { indexingMode: 'consistent', includedPaths: [{ path: '/id/?' }], excludedPaths: [] };
const KIND = { path: ['v'], dataType: 'float32', dimensions: DIMENSIONS, distanceFunction: 'cosine' };
const indexerOf = (indexType) => compileIndexingPolicy(POLICY, { embeddings: [{ ...KIND, indexType }] });

/** Points of a smooth curve, so that each has clear neighbours. */
const vectorOf = (n: number) => Array.from({ length: DIMENSIONS }, (_, at) => Math.sin((n * (at + 1)) / 999));

async function world() {
  const place = { number: NUMBER, folder: await makeFolder(), state: new MemoryStoreState() };
  const items = new Map<string, number[]>();
  const open = (indexType, host = {}) =>
    PartitionNode.open({ ...place, indexer: indexerOf(indexType), host });
  const put = ({ partition }: PartitionNode, id: string, v: number[] | undefined) => {
    if (v === undefined) items.delete(id);
    else items.set(id, v);
    const body = Buffer.from(JSON.stringify({ id, v }));
    return partition.write(itemKey('AA', id), () => ({ kind: 'put', render: () => body }));
  };
  const fill = (node, from: number, to: number) =>
    Promise.all(Array.from({ length: to - from }, (_, at) => put(node, `${from + at}`, vectorOf(from + at))));
  /** Checks that the index proposes the five nearest, and not many more. False if it has no answer. */
  const search = async ({ host, partition }: PartitionNode, n: number, more = {}) => {
    const [source, vector] = [await host.openSource(partition), vectorOf(n)];
    const found = await source.nearest({ path: ['v'], vector, count: 5, beam: 50, isExact: false, ...more });
    const loaded = await source.load(found?.numbers ?? []);
    await source.close();
    if (found === undefined) return false;
    const scores = [...items].map(([id, v]) => ({ id, score: vectorScore(v, vector, 'cosine') }));
    const nearest = scores.sort((a, b) => b.score - a.score).slice(0, 5);
    const ids = loaded.map(({ text }) => JSON.parse(text.toString()).id);
    expect(ids).toEqual(expect.arrayContaining(nearest.map(({ id }) => id)));
    expect(ids.length).toBeLessThan(20);
    return true;
  };
  return { open, put, fill, search };
}

async function countOf({ store }: PartitionNode, kind: 'v' | 'g' | 'w'): Promise<number> {
  const snapshot = store.snapshot();
  let count = 0;
  for await (const pairs of scanBatches(snapshot, {
    from: boundKey(NUMBER, kind),
    to: kindEnd(NUMBER, kind),
  }))
    count += pairs.length;
  await snapshot.close();
  return count;
}

function spyOn(prototype, name: string) {
  const spy = vi.spyOn(prototype, name);
  onTestFinished(() => spy.mockRestore());
  return spy;
}

test('after a restart, a search encodes no item and inserts no vector into the graph', async () => {
  const { open, put, fill, search } = await world();
  const first = await open('diskANN');
  await fill(first, 1, 1_101);
  await put(first, '7', undefined);
  const work = spyOn(VectorIndex.prototype, 'work');
  expect(await search(first, 500.3)).toBe(true);
  await expect.poll(() => work.mock.calls.length).toBe(1_099);
  await expect.poll(() => first.host.drain().then(() => countOf(first, 'g'))).toBeGreaterThan(0);
  await first.close();

  const second = await open('diskANN');
  const [encode, begin] = [spyOn(VectorCodec.prototype, 'encode'), spyOn(VectorIndex.prototype, 'search')];
  expect(await search(second, 7.2)).toBe(true);
  expect(encode, 'only the query').toHaveBeenCalledTimes(1);
  const [index] = begin.mock.contexts;
  expect([index.count, index.hasWork, index.comparisons < 550]).toEqual([1_099, false, true]);
});

/** A node whose graph of 2,000 vectors is saved. */
async function withSavedGraph() {
  const made = await world();
  const first = await made.open('diskANN');
  await made.fill(first, 1, 2_001);
  await made.search(first, 1);
  await expect.poll(() => first.host.drain().then(() => countOf(first, 'w')), { timeout: 20_000 }).toBe(2);
  return { ...made, first };
}

test('after a restart, a search walks the stored graph, sees later writes, and then loads the index', async () => {
  const { open, put, search, first } = await withSavedGraph();
  await Promise.all([put(first, '1500', vectorOf(500.2)), put(first, '501', undefined)]);
  await first.host.drain();
  await put(first, 'twin', vectorOf(500));
  await first.host.drain();
  await first.close();
  const set = spyOn(VectorIndex.prototype, 'set');

  const closedEarly = await open('diskANN');
  const source = await closedEarly.host.openSource(closedEarly.partition);
  const cursor = source.scanNumbers({});
  const members = new Set((await cursor.next(700)).slice(600));
  await cursor.close().then(() => source.close());
  expect(await search(closedEarly, 650.3, { members, isExact: true })).toBe(true);
  await closedEarly.close();
  expect(set.mock.calls.length).toBeLessThan(2_000);

  const second = await open('diskANN');
  await put(second, 'dirty', vectorOf(500.4));
  set.mockClear();
  expect(await search(second, 500.3, { beam: 20 })).toBe(true);
  expect(set.mock.calls.length, 'codes loaded before the answer').toBeLessThan(500);
  await expect.poll(() => set.mock.calls.length, { timeout: 20_000 }).toBe(2_001);
  expect(await search(second, 500.3, { beam: 20 })).toBe(true);
});

test('a directory that many writes have outdated is deleted, and the next search saves a new one', async () => {
  const { open, fill, search, first } = await withSavedGraph();
  await fill(first, 1, 301);
  await first.host.drain();
  expect(await countOf(first, 'w')).toBe(0);
  await first.close();
  const second = await open('diskANN');
  expect(await search(second, 20.3, { beam: 20 })).toBe(true);
  await expect.poll(() => second.host.drain().then(() => countOf(second, 'w'))).toBe(2);
});

test('codes and graphs follow a change of the policy, and a search waits for no missing code', async () => {
  const { open, fill, search } = await world();
  const node = await open(undefined);
  await fill(node, 1, 1_101);
  await node.host.drain();
  const follow = async (indexType) => {
    node.host.lifecycle.setIndexer(node.partition, indexerOf(indexType));
    expect(await search(node, 3)).toBe(false);
    await expect.poll(() => needsConversion(node.partition)).toBe(false);
  };
  // A release without stored codes has deleted an item, and left its code.
  const [rule] = indexerOf('diskANN').vectors;
  const leftover = node.store.batch();
  leftover.set(
    codeKey(NUMBER, rule.id, 99_999),
    rule.codeOf(Buffer.from(JSON.stringify({ v: vectorOf(1) }))),
  );
  await leftover.commit();
  await follow('diskANN');
  expect([await countOf(node, 'v'), await search(node, 1_090.4)]).toEqual([1_100, true]);
  await expect.poll(() => node.host.drain().then(() => countOf(node, 'g'))).toBeGreaterThan(0);
  await follow(undefined);
  for (const kind of ['v', 'g', 'w']) expect(await countOf(node, kind)).toBe(0);
  expect(node.host.memory().vectorBytes).toBe(0);
});

test('beyond its memory an index reads the other codes from the store, and says so once', async () => {
  const { open, put, fill, search } = await world();
  const [warn, vectorBytesMax] = [vi.fn(), 500_000];
  const node = await open('quantizedFlat', { vectorBytesMax, warn });
  await fill(node, 1, 1_001);
  expect([await search(node, 20.3), warn.mock.calls]).toEqual([true, []]);
  await fill(node, 1_001, 3_001);
  await node.host.drain();
  await Promise.all([put(node, '2900', vectorOf(20.4)), put(node, '20', vectorOf(2_900.1))]);
  const encode = spyOn(VectorCodec.prototype, 'encode');
  for (const n of [20.3, 1_500.3, 2_900.3]) expect(await search(node, n)).toBe(true);
  expect(encode.mock.calls.length, 'only queries and dirty items').toBeLessThan(15);
  expect(node.host.memory().vectorBytes / vectorBytesMax).toSatisfy((share) => share > 0.5 && share <= 1);
  expect(warn.mock.calls).toEqual([[expect.stringContaining('raise --vector-memory')]]);
  const source = await node.host.openSource(node.partition);
  const cursor = source.scanNumbers({});
  const members = new Set((await cursor.next(3_000)).slice(1_000));
  await cursor.close().then(() => source.close());
  expect(await search(node, 2_500.3, { members, isExact: true })).toBe(true);
});

test('a search that takes long is pending, and its ticket gets the answer without a second search', async () => {
  const { open, fill } = await world();
  const node = await open('quantizedFlat');
  await fill(node, 1, 101);
  await node.host.drain();
  let openGate: () => void;
  const gate = new Promise<void>((resolve) => {
    openGate = resolve;
  });
  const snapshot = node.store.snapshot.bind(node.store);
  spyOn(node.store, 'snapshot').mockImplementationOnce(() => {
    const real = snapshot();
    const scan = real.scan.bind(real);
    spyOn(real, 'scan').mockImplementation((range) => {
      const cursor = scan(range);
      return { next: (count) => gate.then(() => cursor.next(count)), close: () => cursor.close() };
    });
    return real;
  });
  const [source, begin] = [
    await node.host.openSource(node.partition),
    spyOn(VectorIndex.prototype, 'search'),
  ];
  const request = { path: ['v'], vector: vectorOf(5), count: 1, beam: 10, isExact: false, ticket: 't' };
  expect(await source.nearest(request)).toMatchObject({ isPending: true, numbers: [] });
  openGate();
  await expect.poll(async () => (await source.nearest(request)).numbers.length).toBeGreaterThan(0);
  await source.nearest(request);
  expect(begin).toHaveBeenCalledTimes(1);
  await source.close();
});
