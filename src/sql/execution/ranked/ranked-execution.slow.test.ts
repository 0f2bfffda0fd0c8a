import { describe, expect, test } from 'vitest';
import {
  ArraySource,
  DEFAULT_POLICY,
  page,
  pages,
  randomSource,
  values,
} from '../../../../test/kit/array-source.ts';
import { finish, type Json, type JsonObject } from '../../../base/index.ts';
import { VectorCodec, VectorIndex, vectorScore } from '../../../index/index.ts';
import type { SearchPolicies, VectorEmbedding } from '../../../resource/index.ts';
import type { Nearest, NearestRequest } from '../../../scan/index.ts';
import { beginEnvironment } from '../../eval/environment.ts';

const EMBEDDING: VectorEmbedding = {
  path: ['v'],
  dataType: 'float32',
  dimensions: 4,
  distanceFunction: 'euclidean',
  indexType: 'flat',
};

interface Item extends JsonObject {
  id: string;
  pk: string;
  group: number;
  v?: number[];
  text: string;
}

/** Items in memory with a vector index that is kept beside them. */
class VectorSource extends ArraySource {
  asked = 0;
  readonly #index: VectorIndex | undefined;

  constructor(items: readonly JsonObject[], embedding: VectorEmbedding | undefined) {
    super(items, DEFAULT_POLICY);
    if (embedding === undefined) return;
    const codec = new VectorCodec(embedding);
    this.#index = new VectorIndex(codec, () => 0.5);
    for (const { number, text } of this.items.values()) {
      const { v } = JSON.parse(text.toString()) as Item;
      this.#index.set(number, v && codec.encode(v));
    }
    while (this.#index.hasWork) this.#index.work(1_000);
  }

  nearest({ vector, ...request }: NearestRequest): Promise<Nearest | undefined> {
    this.asked++;
    return Promise.resolve(this.#index && finish(this.#index.search(vector, request).steps()));
  }
}

let names = 0;
function environmentOf(embedding: VectorEmbedding) {
  const search: SearchPolicies = { embeddings: [embedding], defaultLanguage: 'en', textPaths: [] };
  // Names of remembered rankings must differ.
  const random = () => (names++ % 1_000_003) / 1_000_003;
  return beginEnvironment({ nowMs: () => 0, random }, { search });
}

function randomItems(seed: number, count: number): Item[] {
  const random = randomSource(seed);
  const unit = () => random(1_000_000) / 1_000_000 - 0.5;
  return Array.from({ length: count }, (_, i) => ({
    id: String(i),
    pk: String(random(5)),
    group: random(10),
    text: ['red bicycle', 'blue bicycle', 'red mountain mountain', 'sea'][random(4)] ?? '',
    ...(random(10) === 0 ? {} : { v: [unit(), unit(), unit(), unit()] }),
  }));
}

function expected(
  items: readonly Item[],
  query: readonly number[],
  { distanceFunction }: VectorEmbedding,
  isWanted: (item: Item) => boolean,
): string[] {
  const sign = distanceFunction === 'euclidean' ? 1 : -1;
  const scoreOf = ({ v }: Item) =>
    v === undefined ? Number.MAX_VALUE : sign * (vectorScore(v, query, distanceFunction) ?? 0);
  return items
    .filter(isWanted)
    .map((item) => ({ id: item.id, score: scoreOf(item) }))
    .sort((a, b) => a.score - b.score || Number(a.id) - Number(b.id))
    .map(({ id }) => id);
}

const FILTERS: readonly [where: string, holds: (item: Item) => boolean][] = [
  ['', () => true],
  ['WHERE c.group = 3', ({ group }) => group === 3],
  ['WHERE c.group >= 2', ({ group }) => group >= 2],
  ['WHERE c.group = 3 AND LENGTH(c.text) > 5', ({ group, text }) => group === 3 && text.length > 5],
  ['WHERE LENGTH(c.text) < 5', ({ text }) => text.length < 5],
  ['WHERE c.id = "17"', ({ id }) => id === '17'],
  ['WHERE c.none = 1', () => false],
];

describe.each(['cosine', 'dotproduct', 'euclidean'] as const)('VectorDistance by %s', (distanceFunction) => {
  test.each([
    ['no index', undefined, 400],
    ['flat', 'flat', 400],
    ['diskANN', 'diskANN', 1_500],
  ] as const)(
    '%s: with any filter the first rows are those of comparing all',
    async (_, indexType, count) => {
      const embedding: VectorEmbedding = { ...EMBEDDING, distanceFunction, indexType: indexType ?? 'flat' };
      const items = randomItems(count, count);
      const source = new VectorSource(items, indexType === undefined ? undefined : embedding);
      const vector = [0.1, 0.2, -0.3, 0.4];
      for (const [where, holds] of FILTERS) {
        for (const epkRange of [undefined, { min: '1', max: '3' }]) {
          const isWanted = (item: Item) =>
            holds(item) && (epkRange === undefined || (item.pk >= epkRange.min && item.pk < epkRange.max));
          const truth = expected(items, vector, embedding, isWanted);
          const options = {
            environment: environmentOf(embedding),
            parameters: { '@v': vector },
            ...(epkRange === undefined ? {} : { epkRange }),
          };
          const query = (clause: string) =>
            `SELECT ${clause} VALUE c.id FROM c ${where} ORDER BY VectorDistance(c.v, @v)`;
          expect(await values(source, query('TOP 10'), options), where).toEqual(truth.slice(0, 10));
          const all = await values(source, query(''), { ...options, itemCountMax: 7 });
          expect(all, where).toEqual(truth);
          const score = query('TOP 10').replace('VectorDistance', '_VectorScore');
          expect(await values(source, score, options), where).toEqual(truth.slice(0, 10));
          const farthest = `${score} ${distanceFunction === 'euclidean' ? 'DESC' : 'ASC'}`;
          const bare = truth.filter((id) => items[Number(id)]?.v === undefined);
          const reversed = [...truth.slice(0, truth.length - bare.length).reverse(), ...bare];
          expect(await values(source, farthest, options), where).toEqual(reversed.slice(0, 10));
          const window = await values(source, `${query('')} OFFSET 3 LIMIT 5`, {
            ...options,
            itemCountMax: 2,
          });
          expect(window, where).toEqual(truth.slice(3, 8));
        }
      }
      if (indexType !== undefined) expect(source.asked).toBeGreaterThan(0);
    },
  );
});

test.each(['flat', 'diskANN'] as const)(
  '%s: a query that names another function than the policy gets the nearest by that one',
  async (indexType) => {
    const embedding: VectorEmbedding = { ...EMBEDDING, distanceFunction: 'cosine', indexType };
    const items = randomItems(5, 1_500);
    const source = new VectorSource(items, embedding);
    const vector = [0.1, 0.2, -0.3, 0.4];
    const options = { environment: environmentOf(embedding), parameters: { '@v': vector } };
    const query =
      'SELECT TOP 10 VALUE c.id FROM c ' +
      'ORDER BY VectorDistance(c.v, @v, false, {distanceFunction: "euclidean"})';
    const truth = expected(items, vector, EMBEDDING, () => true);
    expect(await values(source, query, options)).toEqual(truth.slice(0, 10));
  },
);

describe('the reads that a vector index saves', () => {
  const items = randomItems(7, 2_000);
  const source = new VectorSource(items, EMBEDDING);
  const query = (where: string) =>
    `SELECT TOP 10 VALUE c.id FROM c ${where} ORDER BY VectorDistance(c.v, [0, 0, 0, 0.1])`;

  test.each([
    ['', 40],
    ['WHERE c.group = 3', 40],
    ['WHERE LENGTH(c.text) < 5', 250],
  ])('%s: at most %i of 2,000 items are read', async (where, loadsMax) => {
    source.loads = 0;
    await page(source, query(where), { environment: environmentOf(EMBEDDING) });
    expect(source.loads).toBeLessThanOrEqual(loadsMax);
  });

  test('pages after the first read their own rows only', async () => {
    const environment = environmentOf(EMBEDDING);
    const top = query('').replace('TOP 10', 'TOP 100');
    const first = await page(source, top, { environment, itemCountMax: 10 });
    source.loads = 0;
    const second = await page(source, top, {
      environment,
      itemCountMax: 10,
      continuation: first.continuation ?? '',
    });
    expect(second.rows).toHaveLength(10);
    expect(source.loads).toBe(10);
  });
});

test('items without a vector fill the remaining rows, and only as many are read as needed', async () => {
  const items = Array.from({ length: 2_000 }, (_, n) => ({
    ...{ id: String(n), pk: 'p' },
    ...(n % 700 === 1 ? { v: [-n, 0, 0, 0] } : {}),
  }));
  const source = new VectorSource(items, EMBEDDING);
  const query = 'SELECT TOP 5 VALUE c.id FROM c ORDER BY VectorDistance(c.v, [0, 0, 0, 0])';
  const found = await values(source, query, { environment: environmentOf(EMBEDDING) });
  expect(found).toEqual(['1', '701', '1401', '0', '2']);
  expect(source.loads).toBeLessThan(300);
});

test('an item that is deleted between pages is left out', async () => {
  const items = randomItems(3, 50).map((item) => ({ ...item, v: [Number(item.id), 0, 0, 0] }));
  const source = new VectorSource(items, EMBEDDING);
  const query =
    'SELECT TOP 30 VALUE c.id FROM c WHERE c.group < 9 ORDER BY VectorDistance(c.v, [0, 0, 0, 0])';
  const environment = environmentOf(EMBEDDING);
  const first = await page(source, query, { environment, itemCountMax: 5 });
  const kept = items.filter((item) => item.group < 9);
  const gone = kept[6];
  const number = [...source.items.values()].find(({ text }) => text.includes(`"id":"${gone?.id}"`))?.number;
  source.items.delete(number ?? -1);
  const second = await page(source, query, {
    environment,
    itemCountMax: 5,
    continuation: first.continuation ?? '',
  });
  const wanted = [...kept.slice(5, 6), ...kept.slice(7, 11)].map((item) => item.id);
  expect(second.rows.map((row) => JSON.parse(row.toString()) as Json)).toEqual(wanted);
});

test('_FullTextScore: the best texts first, then those without the words, then items without a text', async () => {
  const items: JsonObject[] = [
    { id: 'none', pk: '0', text: 'sea' },
    { id: 'once', pk: '0', text: 'red bicycle' },
    { id: 'no text', pk: '0', text: 3 },
    { id: 'twice', pk: '0', text: 'bicycle bicycle' },
  ];
  const source = new ArraySource(items, DEFAULT_POLICY);
  const query =
    'SELECT TOP 10 VALUE c.id FROM c ORDER BY _FullTextScore(c.text, ["bicycles"], 4, 5, [2]) DESC';
  expect(await values(source, query)).toEqual(['twice', 'once', 'none', 'no text']);
});

test.each([
  ['SELECT TOP 1 * FROM c ORDER BY VectorDistance(c.v, [1]) DESC', 'ASC and DESC cannot be used'],
  ['SELECT TOP 1 * FROM c ORDER BY VectorDistance(c.v, [1]), c.a', 'another term'],
  ['SELECT TOP 1 * FROM x IN c.list ORDER BY VectorDistance(x.v, [1])', 'whole items'],
  ['SELECT TOP 1 * FROM c ORDER BY VectorDistance(c.v)', 'argument'],
  ['SELECT TOP 1 * FROM c ORDER BY VectorDistance(c.v, udf.f(c))', 'user-defined function'],
  ['SELECT TOP 1 * FROM c ORDER BY VectorDistance(c.v, [1], false, c.options)', 'no constants'],
])('%s is refused', async (query, reason) => {
  const source = new ArraySource([], DEFAULT_POLICY);
  await expect(pages(source, query, { environment: environmentOf(EMBEDDING) })).rejects.toThrow(reason);
});

test.each([1, 100])('DISTINCT keeps the nearest of equal rows, in pages of %i', async (itemCountMax) => {
  const source = new VectorSource(
    [...'abacbd'].map((g, n) => ({ id: String(n), pk: 'p', g, v: [n, 0, 0, 0] })),
    EMBEDDING,
  );
  const query = 'SELECT DISTINCT TOP 3 VALUE c.g FROM c ORDER BY VectorDistance(c.v, [0, 0, 0, 0])';
  expect(await values(source, query, { environment: environmentOf(EMBEDDING), itemCountMax })).toEqual([
    ...'abc',
  ]);
});
