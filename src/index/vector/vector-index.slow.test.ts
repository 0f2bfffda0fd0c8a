import { describe, expect, test } from 'vitest';
import { finish as finishSteps } from '../../base/index.ts';
import type { VectorDistanceFunction } from '../../resource/index.ts';
import { VectorCodec } from './vector-codec.ts';
import { VectorIndex } from './vector-index.ts';
import { isSimilarity, vectorScore } from './vector-similarity.ts';

/** Mulberry32. */
function randomFrom(seed: number): () => number {
  let state = seed;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let t = Math.imul(state ^ (state >>> 15), 1 | state);
    t = (t + Math.imul(t ^ (t >>> 7), 61 | t)) ^ t;
    return ((t ^ (t >>> 14)) >>> 0) / 4_294_967_296;
  };
}

/** Vectors around random centres, as embeddings of similar things are. */
function clustered(random: () => number, dimensions: number, clusters: number): () => number[] {
  const normal = () => Math.sqrt(-2 * Math.log(1 - random())) * Math.cos(2 * Math.PI * random());
  const centres = Array.from({ length: clusters }, () => Array.from({ length: dimensions }, normal));
  return () => (centres[Math.floor(random() * clusters)] ?? []).map((x) => x + 0.3 * normal());
}

function bruteForce(
  items: ReadonlyMap<number, number[]>,
  query: number[],
  distanceFunction: VectorDistanceFunction,
  count: number,
): number[] {
  const sign = isSimilarity(distanceFunction) ? -1 : 1;
  return [...items]
    .map(([number, vector]) => ({
      number,
      score: sign * (vectorScore(vector, query, distanceFunction) ?? 0),
    }))
    .sort((a, b) => a.score - b.score)
    .slice(0, count)
    .map(({ number }) => number);
}

/** An index that takes vectors in place of their codes. */
function indexOf(distanceFunction, dimensions: number, random: () => number, more = {}) {
  const kind = { dimensions, dataType: 'float32', distanceFunction, indexType: 'diskANN', ...more };
  const codec = new VectorCodec(kind);
  const index = new VectorIndex(codec, random);
  return Object.assign(index, { put: (number, vector) => index.set(number, vector && codec.encode(vector)) });
}

function nearest(index: VectorIndex, ...search: Parameters<VectorIndex['search']>) {
  return finishSteps(index.search(...search).steps());
}

function finish(index: VectorIndex): void {
  while (index.hasWork) index.work(1_000);
}

/** Share of the true nearest that are found, and the comparisons of a search. */
function measure(
  index: VectorIndex,
  items: ReadonlyMap<number, number[]>,
  make: () => number[],
  distanceFunction: VectorDistanceFunction,
): { recall: number; comparisons: number } {
  const queries = 40;
  const count = 10;
  let found = 0;
  let comparisons = 0;
  for (let i = 0; i < queries; i++) {
    const query = make();
    const before = index.comparisons;
    const answer = nearest(index, query, { count, beam: 64, isExact: false });
    comparisons += index.comparisons - before;
    expect(answer.isExact).toBe(false);
    const truth = new Set(bruteForce(items, query, distanceFunction, count));
    found += answer.numbers.filter((number) => truth.has(number)).length;
  }
  return { recall: found / (queries * count), comparisons: comparisons / queries };
}

describe('the graph', () => {
  test.each(['cosine', 'dotproduct', 'euclidean'] as const)(
    '%s: nine in ten are found with a tenth of the comparisons',
    (distanceFunction) => {
      const random = randomFrom(11);
      const make = clustered(random, 32, 60);
      const index = indexOf(distanceFunction, 32, random);
      const items = new Map<number, number[]>();
      for (let number = 0; number < 6_000; number++) {
        const vector = make();
        items.set(number, vector);
        index.put(number, vector);
      }
      finish(index);
      const { recall, comparisons } = measure(index, items, make, distanceFunction);
      expect(recall).toBeGreaterThanOrEqual(0.9);
      expect(comparisons * 10).toBeLessThanOrEqual(items.size);
    },
  );

  test('recall stays at nine in ten after most vectors were replaced or removed', () => {
    const random = randomFrom(5);
    const make = clustered(random, 16, 40);
    const index = indexOf('euclidean', 16, random);
    const items = new Map<number, number[]>();
    for (let number = 0; number < 2_500; number++) items.set(number, make());
    for (const [number, vector] of items) index.put(number, vector);
    finish(index);
    for (let round = 0; round < 8; round++) {
      for (let i = 0; i < 500; i++) {
        const number = Math.floor(random() * 3_000);
        if (random() < 0.3) {
          items.delete(number);
          index.put(number, undefined);
        } else {
          const vector = make();
          items.set(number, vector);
          index.put(number, vector);
        }
        if (random() < 0.2) index.work(3);
      }
      expect(index.count).toBe(items.size);
    }
    finish(index);
    const { recall } = measure(index, items, make, 'euclidean');
    expect(recall).toBeGreaterThanOrEqual(0.9);
    const all = nearest(index, make(), { count: 5_000, beam: 5_000, isExact: false }).numbers;
    expect(all.sort((a, b) => a - b)).toEqual([...items.keys()].sort((a, b) => a - b));
    // Slots of removed vectors are used again: memory follows the items, not their history.
    expect(index.bytes).toBeLessThan(index.bytesOf(2 * 4096));
  });

  test('the same seed builds the same graph', () => {
    const build = () => {
      const random = randomFrom(3);
      const make = clustered(random, 8, 10);
      const index = indexOf('cosine', 8, random);
      for (let number = 0; number < 1_500; number++) index.put(number, make());
      finish(index);
      return nearest(index, make(), { count: 20, beam: 30, isExact: false }).numbers;
    };
    expect(build()).toEqual(build());
  });

  test('equal vectors are all found', () => {
    const index = indexOf('euclidean', 2, randomFrom(1));
    for (let number = 0; number < 3_000; number++) index.put(number, [number % 3, 0]);
    finish(index);
    const { numbers } = nearest(index, [1, 0], { count: 50, beam: 100, isExact: false });
    expect(numbers).toHaveLength(50);
    expect(numbers.every((number) => number % 3 === 1)).toBe(true);
  });

  // Done in a moment; with a copy of all holders for each item it takes minutes.
  test('adding and removing an item costs the same however many items share its vector', () => {
    const index = indexOf('euclidean', 2, randomFrom(1));
    const items = 100_000;
    const first = () => nearest(index, [1, 0], { count: 3, beam: 10, isExact: false }).numbers;
    for (let number = 0; number < items; number++) index.put(number, [1, 0]);
    expect(first()).toEqual([0, 1, 2]);
    for (let number = 0; number < items; number++) if (number !== 7) index.put(number, undefined);
    expect(first()).toEqual([7]);
    index.put(8, [1, 0]);
    index.put(7, undefined);
    expect(first()).toEqual([8]);
    index.put(8, undefined);
    expect(first()).toEqual([]);
  });
});

describe('exact search', () => {
  test.each(['cosine', 'dotproduct', 'euclidean'] as const)(
    '%s agrees with the scores',
    (distanceFunction) => {
      const random = randomFrom(9);
      const make = clustered(random, 12, 5);
      const index = indexOf(distanceFunction, 12, random);
      const items = new Map<number, number[]>();
      for (let number = 0; number < 300; number++) items.set(number, make());
      for (const [number, vector] of items) index.put(number, vector);
      const query = make();
      const members = new Set([...items.keys()].filter((number) => number % 3 === 0));
      const wanted = bruteForce(items, query, distanceFunction, 300);
      const exact = (options: { count: number; members?: ReadonlySet<number> }) =>
        nearest(index, query, { beam: 10, isExact: true, ...options }).numbers;
      expect(exact({ count: 20 })).toEqual(wanted.slice(0, 20));
      expect(exact({ count: 20, members })).toEqual(wanted.filter((n) => members.has(n)).slice(0, 20));
    },
  );

  test('new vectors are found before they are in the graph', () => {
    const random = randomFrom(2);
    const make = clustered(random, 8, 10);
    const index = indexOf('euclidean', 8, random);
    for (let number = 0; number < 2_000; number++) index.put(number, make());
    finish(index);
    const vector = make();
    index.put(5_000, vector);
    expect(nearest(index, vector, { count: 1, beam: 20, isExact: false }).numbers).toEqual([5_000]);
    index.put(5_000, undefined);
    expect(nearest(index, vector, { count: 1, beam: 20, isExact: false }).numbers).not.toEqual([5_000]);
  });
});

test.each([
  ['int8', [1, -128, 127], true],
  ['int8', [1, 2, 128], false],
  ['int8', [1, 2, 0.5], false],
  ['uint8', [0, 255, 3], true],
  ['uint8', [-1, 2, 3], false],
  ['float16', [0.1, 0.2, 0.3], true],
  ['float32', [1e300, 0, 0], false],
] as const)('%s: %j fits: %s; if not, its item is always a candidate', (dataType, vector, isHeld) => {
  const index = indexOf('cosine', 3, () => 0, { dataType, indexType: 'flat' });
  index.put(1, vector);
  index.put(2, [1, 1, 1]);
  index.put(3, [1, 1]);
  const { numbers } = nearest(index, [1, 1, 1], { count: 1, beam: 1, isExact: true });
  expect(numbers).toEqual(isHeld ? [2, 3] : [2, 1, 3]);
  index.put(1, undefined);
  expect(index.count).toBe(2);
});

test.each([true, false])('comparing vectors yields to other work; with a graph: %s', (isApproximate) => {
  const random = randomFrom(7);
  const index = indexOf('cosine', 120, random, { indexType: isApproximate ? 'diskANN' : 'flat' });
  const make = () => Array.from({ length: 120 }, () => random() - 0.5);
  for (let i = 0; i < 1_500; i++) index.put(i, make());
  finish(index);
  const beam = isApproximate ? 300 : 1;
  const steps = [...index.search(make(), { count: 10, beam, isExact: false }).steps()];
  expect(steps.length).toBeGreaterThan(1);
});

test('a score is undefined for unequal lengths, a zero vector or an overflow', () => {
  expect(vectorScore([1, 0], [0, 1], 'cosine')).toBe(0);
  expect(vectorScore([1, 2], [2, 4], 'cosine')).toBeCloseTo(1, 12);
  expect(vectorScore([1, 2], [3, 4], 'dotproduct')).toBe(11);
  expect(vectorScore([1, 2], [4, 6], 'euclidean')).toBe(5);
  expect(vectorScore([1, 2], [1, 2, 3], 'euclidean')).toBeUndefined();
  expect(vectorScore([0, 0], [1, 2], 'cosine')).toBeUndefined();
  expect(vectorScore([1e200, 0], [1e200, 0], 'dotproduct')).toBeUndefined();
});

test('vectors change while the graph is repaired', () => {
  const random = randomFrom(3);
  const index = indexOf('euclidean', 4, random);
  const vector = () => Array.from({ length: 4 }, random);
  for (let i = 0; i < 1_500; i++) index.put(i, vector());
  finish(index);
  for (let i = 0; i < 5_000; i++) {
    index.put(Math.floor(random() * 1_500), vector());
    index.work(2);
  }
  expect(index.count).toBe(1_500);
});

test('a graph search ends even when its distances are NaN', () => {
  const random = randomFrom(1);
  const index = indexOf('cosine', 2, random);
  for (let number = 0; number < 1_000; number++) index.put(number, [2 + random(), 2 + random()]);
  finish(index);
  const found = nearest(index, [1e308, 1e308], { count: 1, beam: 10, isExact: false });
  expect(found.isExact).toBe(false);
});

describe.each(['cosine', 'dotproduct', 'euclidean'] as const)('quantized, %s', (distanceFunction) => {
  const indexWith = (vectors: number[][], indexType: string) => {
    const index = indexOf(distanceFunction, 130, randomFrom(1), { indexType });
    for (const [number, vector] of vectors.entries()) index.put(number, vector);
    finish(index);
    return { index, items: new Map(vectors.entries()) };
  };

  test.each(['quantizedFlat', 'diskANN'])('%s proposes the nearest and few others', (indexType) => {
    const make = clustered(randomFrom(4), 130, 20);
    const { index, items } = indexWith(Array.from({ length: 2_000 }, make), indexType);
    expect(index.bytes).toBeLessThan(2_000 * 130 * 4);
    const queries = Array.from({ length: 20 }, make);
    const found = queries.map((query) => nearest(index, query, { count: 10, beam: 150, isExact: false }));
    for (const [at, { numbers, isExact }] of found.entries()) {
      expect(numbers).toEqual(expect.arrayContaining(bruteForce(items, queries[at], distanceFunction, 10)));
      expect(isExact).toBe(indexType !== 'diskANN');
    }
    expect(found.flatMap(({ numbers }) => numbers).length).toBeLessThan(20 * 30);
  });

  test('vectors that differ by less than their rounding are all proposed', () => {
    const random = randomFrom(6);
    const make = () => Array.from({ length: 130 }, (_, at) => (at === 0 ? 1_000 : random()));
    const { index, items } = indexWith(Array.from({ length: 1_200 }, make), 'diskANN');
    const query = make();
    const { numbers } = nearest(index, query, { count: 10, beam: 100, isExact: true, isCertain: true });
    expect(numbers).toEqual(expect.arrayContaining(bruteForce(items, query, distanceFunction, 10)));
    expect(nearest(index, query, { count: 10, beam: 100, isExact: false }).isExact).toBe(true);
  });
});

test('a saved graph spares the vectors that are still there their insertion, unless many are gone', () => {
  const random = randomFrom(8);
  const make = clustered(random, 16, 30);
  const vectors = Array.from({ length: 3_000 }, make);
  const built = indexOf('cosine', 16, random);
  for (const [number, vector] of vectors.entries()) built.put(number, vector);
  finish(built);
  expect(built.isSaveDue).toBe(true);
  const saved = finishSteps(built.saveSteps());
  expect(built.isSaveDue).toBe(false);
  const restore = (kept: number[][]) => {
    const [index, items] = [indexOf('cosine', 16, random), new Map(kept.toReversed().entries())];
    for (const [number, vector] of items) index.put(number, vector);
    finishSteps(index.restoreSteps(saved));
    finish(index);
    return { work: index.comparisons / built.comparisons, ...measure(index, items, make, 'cosine') };
  };
  expect(restore(vectors).work).toBe(0);
  const changed = restore([...vectors.slice(500), ...Array.from({ length: 100 }, make)]);
  expect(changed.work).toBeLessThan(0.1);
  expect(changed.recall).toBeGreaterThan(0.95);
  const halved = restore(vectors.slice(1_500));
  expect([halved.work > 0.2, halved.recall > 0.95]).toEqual([true, true]);
});
