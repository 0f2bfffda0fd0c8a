import { describe, expect, test, vi } from 'vitest';
import { PartitionNode } from '../../../test/kit/partition-node.ts';
import { HybridClock } from '../../causality/index.ts';
import { compileIndexingPolicy } from '../../index/index.ts';
import type { VectorEmbedding } from '../../resource/index.ts';
import { createNodeRuntime } from '../../runtime/index.ts';
import type { NearestRequest, QuerySource } from '../../scan/index.ts';
import { itemKey } from '../codec/item-key.ts';
import type { PartitionHost } from '../host/partition-host.ts';
import type { Partition } from '../partition.ts';

function embedding(indexType: 'flat' | 'diskANN'): VectorEmbedding {
  return {
    path: ['deep', 'v'],
    dataType: 'float32',
    dimensions: 2,
    distanceFunction: 'euclidean',
    indexType,
  };
}

function indexerOf(indexType: 'flat' | 'diskANN') {
  const policy = {
    indexingMode: 'consistent' as const,
    automatic: true,
    includedPaths: [{ path: '/*' }],
    excludedPaths: [{ path: '/deep/*' }],
  };
  return compileIndexingPolicy(policy, { embeddings: [embedding(indexType)] });
}

interface Node {
  readonly host: PartitionHost;
  readonly partition: Partition;
  /** The wall clock, which moves only when the test sets it. */
  readonly clock: { ms: number };
  put(id: string, deep: unknown): Promise<unknown>;
  remove(id: string): Promise<unknown>;
  /** Ids of the nearest, in order, as this source shows them. */
  nearest(source: QuerySource, request: Partial<NearestRequest>): Promise<string[] | undefined>;
}

async function open(indexType: 'flat' | 'diskANN', vectorBytesMax?: number): Promise<Node> {
  const clock = { ms: Date.UTC(2026, 0) };
  const runtime = { ...createNodeRuntime(), nowMs: () => clock.ms };
  const { host, partition } = await PartitionNode.open({
    number: 7,
    indexer: indexerOf(indexType),
    host: {
      runtime,
      clock: new HybridClock(runtime),
      batchItems: 8,
      ...(vectorBytesMax === undefined ? {} : { vectorBytesMax }),
    },
  });
  const key = (id: string) => itemKey('AA', id);
  return {
    host,
    partition,
    clock,
    put: (id, deep) => {
      const item = { id, deep };
      const body = Buffer.from(JSON.stringify(item));
      const intent = {
        kind: 'put' as const,
        priority: undefined,
        render: () => body,
      };
      return partition.write(key(id), () => intent);
    },
    remove: (id) => partition.write(key(id), () => ({ kind: 'delete' })),
    nearest: async (source, request) => {
      const vector = request.vector ?? [0, 0];
      const found = await source.nearest?.({
        path: ['deep', 'v'],
        vector,
        count: 3,
        beam: 64,
        isExact: true,
        ...request,
      });
      if (found === undefined) return undefined;
      const items = await source.load(found.numbers);
      return items
        .filter((item) => item !== undefined)
        .map((item) => JSON.parse(item.text.toString()) as { id: string; deep?: { v?: number[] } })
        .map(({ id, deep }) => ({
          id,
          distance: Math.hypot(...(deep?.v ?? [9e9]).map((x, i) => x - (vector[i] ?? 0))),
        }))
        .filter(({ distance }) => distance < 1e9)
        .sort((a, b) => a.distance - b.distance)
        .slice(0, request.count ?? 3)
        .map(({ id }) => id);
    },
  };
}

describe.each(['flat', 'diskANN'] as const)('%s', (indexType) => {
  test('finds dirty and stored vectors, and follows every change', async () => {
    const node = await open(indexType);
    await Promise.all(Array.from({ length: 40 }, (_, i) => node.put(`i${i}`, { v: [i, 0] })));
    await node.put('no vector', { v: 'text' });
    await node.put('empty', { v: [] });
    const first = await node.host.openSource(node.partition);
    expect(await node.nearest(first, {})).toEqual(['i0', 'i1', 'i2']);
    await node.put('i0', { v: [100, 0] });
    await node.remove('i1');
    await node.put('new', { v: [0.5, 0] });
    expect(await node.nearest(first, {}), 'an open source does not change').toEqual(['i0', 'i1', 'i2']);
    const second = await node.host.openSource(node.partition);
    expect(await node.nearest(second, {})).toEqual(['new', 'i2', 'i3']);
    expect(await node.nearest(first, {}), 'also when the view went ahead').toEqual(['i0', 'i1', 'i2']);
    await node.host.drain();
    await node.put('later', { v: [0, 0] });
    expect(await node.nearest(second, { vector: [100, 0], count: 1 })).toEqual(['i0']);
    const third = await node.host.openSource(node.partition);
    expect(await node.nearest(third, {})).toEqual(['later', 'new', 'i2']);
    for (const source of [first, second, third]) await source.close();
  });

  test('a search with a member set finds only members', async () => {
    const node = await open(indexType);
    for (let i = 0; i < 10; i++) await node.put(`i${i}`, { v: [i, 0] });
    const source = await node.host.openSource(node.partition);
    const cursor = source.scanNumbers({});
    const numbers = (await cursor.next(100)).filter((_, place) => place % 2 === 1);
    await cursor.close();
    expect(await node.nearest(source, { members: new Set(numbers) })).toEqual(['i1', 'i3', 'i5']);
    await source.close();
  });

  test('any order of changes and queries gives the results of a brute-force search', async () => {
    const node = await open(indexType);
    const truth = new Map<string, number[]>();
    let seed = 1;
    const random = () => {
      seed = (Math.imul(seed, 1_103_515_245) + 12_345) >>> 0;
      return seed / 2 ** 32;
    };
    for (let round = 0; round < 60; round++) {
      const writes: Promise<unknown>[] = [];
      for (let i = 0; i < 5; i++) {
        const id = `i${Math.floor(random() * 60)}`;
        if (truth.has(id) && random() < 0.3) {
          truth.delete(id);
          writes.push(node.remove(id));
        } else {
          const v = [random(), random()];
          truth.set(id, v);
          writes.push(node.put(id, { v }));
        }
      }
      const source = await node.host.openSource(node.partition);
      const x = random();
      const y = random();
      const vector = [x, y];
      const expected = [...truth]
        .map(([id, v]) => ({ id, distance: Math.hypot((v[0] ?? 0) - x, (v[1] ?? 0) - y) }))
        .sort((a, b) => a.distance - b.distance)
        .slice(0, 5)
        .map(({ id }) => id);
      const moved = [random(), random()];
      const late = node.put(`i${round % 60}`, { v: moved });
      truth.set(`i${round % 60}`, moved);
      expect(await node.nearest(source, { vector, count: 5 })).toEqual(expected);
      await source.close();
      await Promise.all([...writes, late]);
      if (random() < 0.2) await node.host.drain();
    }
  });
});

describe.each(['stored', 'in memory'])('an item that has expired, %s,', (where) => {
  /** `old` has two seconds to live, `young` ten. */
  async function expiring() {
    const node = await open('flat');
    await node.host.lifecycle.setDefaultTtl(node.partition, 10);
    const fill = async () => {
      await node.put('old', { v: [0, 0] });
      node.clock.ms += 8_000;
      await node.put('young', { v: [1, 0] });
      if (where === 'stored') await node.host.drain();
      expect(node.partition.items.dirty.list()).toHaveLength(where === 'stored' ? 0 : 2);
    };
    const found = async () => {
      const source = await node.host.openSource(node.partition);
      return node.nearest(source, {}).finally(() => source.close());
    };
    return { node, fill, found };
  }

  test.each(['built', 'brought forward'])('is found when the clock goes back: view %s', async (how) => {
    const { node, fill, found } = await expiring();
    if (how === 'brought forward') expect(await found()).toEqual([]);
    await fill();
    node.clock.ms += 3_000;
    expect(await found()).toEqual(['young']);
    node.clock.ms -= 3_000;
    expect(await found()).toEqual(['old', 'young']);
  });

  test('is found by a query that began before', async () => {
    const { node, fill, found } = await expiring();
    await fill();
    const early = await node.host.openSource(node.partition);
    node.clock.ms += 3_000;
    expect(await found()).toEqual(['young']);
    expect(await node.nearest(early, {})).toEqual(['old', 'young']);
    await early.close();
  });

  test('is found when the time to live is raised', async () => {
    const { node, fill, found } = await expiring();
    await fill();
    node.clock.ms += 3_000;
    expect(await found()).toEqual(['young']);
    await node.host.lifecycle.setDefaultTtl(node.partition, 60);
    expect(await found()).toEqual(['old', 'young']);
  });
});

test('without memory for the vectors, a search reads their codes and keeps nothing', async () => {
  const node = await open('flat', 1_000);
  for (let i = 0; i < 30; i++) await node.put(`i${i}`, { v: [i, 0] });
  await node.host.drain();
  await node.put('dirty', { v: [0.5, 0] });
  await node.remove('i1');
  const source = await node.host.openSource(node.partition);
  expect(await node.nearest(source, {})).toEqual(['i0', 'dirty', 'i2']);
  expect(node.host.memory().vectorBytes).toBe(0);
  await source.close();
});

test('a search is left to a scan while the system refuses WebAssembly memory', async () => {
  const node = await open('flat');
  await node.put('i', { v: [1, 2] });
  const source = await node.host.openSource(node.partition);
  function refuse() {
    throw new RangeError('Cannot allocate Wasm memory for new instance');
  }
  const instances = vi.spyOn(WebAssembly, 'Instance').mockImplementation(refuse);
  expect(await node.nearest(source, {}).finally(() => instances.mockRestore())).toBeUndefined();
  expect(await node.nearest(source, {})).toEqual(['i']);
  await source.close();
});

test('paths without an index, and vectors of another length, have no answer', async () => {
  const node = await open('flat');
  await node.put('i', { v: [1, 2] });
  const source = await node.host.openSource(node.partition);
  expect(await node.nearest(source, { path: ['v'] })).toBeUndefined();
  expect(await node.nearest(source, { vector: [1, 2, 3] })).toBeUndefined();
  await source.close();
});
