import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { EngineDeployment, type EngineRegion } from '../../../test/kit/engine-deployment.ts';
import { DatabaseError } from '../../errors/index.ts';
import { planTextInTurns } from '../../sql/index.ts';
import type { FeedResult, FeedScope, QueryRequest } from '../messages.ts';

const PATH = { database: 'd', container: 'c' };
const RANGES = 5;

let deployment: EngineDeployment;
let a: EngineRegion;
let b: EngineRegion;

beforeEach(async () => {
  deployment = await EngineDeployment.open();
  a = deployment.region(0);
  b = deployment.region(1);
  await deployment.makeContainer({}, 25_000);
});
afterEach(() => deployment.close());

async function fill(region: EngineRegion, count: number) {
  const rangeOf = new Map<string, string>();
  for (let n = 0; n < count; n++) {
    const id = `i${n}`;
    const body = Buffer.from(JSON.stringify({ id, pk: id, n }));
    const { rangeId } = await region.items.create({ path: PATH, partitionKey: [id], body });
    rangeOf.set(id, rangeId);
  }
  return rangeOf;
}

function idsOf(answer: FeedResult): string[] {
  return answer.rows.map((row) => JSON.parse(row.toString()).id as string);
}

/** All pages from here on. */
async function pages(ask: (continuation?: string) => Promise<FeedResult>): Promise<FeedResult[]> {
  const found: FeedResult[] = [];
  for (let continuation: string | undefined; ;) {
    const page = await ask(continuation);
    found.push(page);
    continuation = page.continuation;
    if (continuation === undefined) return found;
  }
}

const listing =
  (region: EngineRegion, scope: Partial<FeedScope> = {}) =>
  (continuation?: string) =>
    region.items.list({ path: PATH, ...scope, ...(continuation === undefined ? {} : { continuation }) });

const querying =
  (region: EngineRegion, query: string, scope: Partial<QueryRequest> = {}) =>
  (continuation?: string) =>
    region.items.query({
      path: PATH,
      spec: { query, parameters: [] },
      ...scope,
      ...(continuation === undefined ? {} : { continuation }),
    });

async function refusal(answer: Promise<unknown>): Promise<unknown> {
  const error = await answer.then(
    () => 'no refusal',
    (reason: unknown) => reason,
  );
  if (!(error instanceof DatabaseError)) throw error;
  return [error.code, error.kind.status, 'substatus' in error.kind ? error.kind.substatus : 0];
}

describe('a list', () => {
  test('goes through the ranges in order, each in the order of insertion', async () => {
    const rangeOf = await fill(a, 40);
    const all = await listing(a)();
    const expected = [...rangeOf.keys()].sort(
      (x, y) => Number(rangeOf.get(x)) - Number(rangeOf.get(y)) || Number(x.slice(1)) - Number(y.slice(1)),
    );
    expect(idsOf(all)).toEqual(expected);
    expect(new Set(rangeOf.values()).size).toBe(RANGES);
  });

  test.each([1, 2, 3, 7, 40, 100])('has full pages of %i and shows each item once', async (itemCountMax) => {
    await fill(a, 40);
    const found = await pages(listing(a, { itemCountMax }));
    expect(new Set(found.flatMap(idsOf)).size).toBe(40);
    expect(found.flatMap(idsOf)).toHaveLength(40);
    for (const page of found.slice(0, -1)) expect(page.rows).toHaveLength(itemCountMax);
  });

  test('a full last page has no continuation', async () => {
    await fill(a, 4);
    const scope = { itemCountMax: 2 };
    expect((await pages(listing(a, scope))).map((page) => page.rows.length)).toEqual([2, 2]);
    const inOne = { itemCountMax: 1, partitionKey: ['i0'] as const };
    expect((await pages(listing(a, inOne))).map((page) => page.rows.length)).toEqual([1]);
  });

  test('an answer has at most 4 MiB, also where it goes on with the next range', async () => {
    const text = 'x'.repeat(1_300_000);
    for (let n = 0; n < 12; n++) {
      const body = Buffer.from(JSON.stringify({ id: `i${n}`, pk: `i${n}`, text }));
      await a.items.create({ path: PATH, partitionKey: [`i${n}`], body });
    }
    for (const ask of [listing(a), querying(a, 'SELECT c.id, c.text FROM c')]) {
      const found = await pages(ask);
      expect(new Set(found.flatMap(idsOf)).size).toBe(12);
      const sizes = found.map(({ rows }) => rows.reduce((sum, row) => sum + row.length, rows.length));
      expect(Math.max(...sizes)).toBeLessThan(4 * 1024 * 1024);
      expect(Math.max(...sizes)).toBeGreaterThan(3_900_000);
    }
  });

  test('a token resumes with another page size, and in another region', async () => {
    await fill(a, 20);
    await b.pull(a);
    const first = await listing(a, { itemCountMax: 3 })();
    const rest = await pages((later) => listing(b, { itemCountMax: 8 })(later ?? first.continuation));
    expect([...idsOf(first), ...rest.flatMap(idsOf)]).toEqual(idsOf(await listing(a)()));
  });

  test('of an empty container is empty', async () => {
    expect(await listing(a)()).toMatchObject({ rows: [], continuation: undefined });
  });

  test('a malformed continuation is refused', async () => {
    for (const continuation of ['x', '9~', '0~garbage', '~', '0']) {
      expect(await refusal(listing(a)(continuation)), continuation).toEqual(['BadRequest', 400, 0]);
    }
  });

  test('continuations are signed with a secret that only the regions of the account share', async () => {
    const other = await EngineDeployment.open({ tokenSecret: 'another secret' });
    try {
      await other.makeContainer({}, 25_000);
      const stranger = other.region(0);
      await fill(stranger, 3);
      await fill(a, 3);
      for (const query of [
        'SELECT TOP 2 n FROM c JOIN n IN (SELECT VALUE [1, 2]) WHERE c.pk = "i1"',
        'SELECT * FROM c',
      ]) {
        const ask = (region: EngineRegion) => querying(region, query, { itemCountMax: 1 });
        const { continuation: foreign } = await ask(stranger)();
        const { continuation: own } = await ask(a)();
        expect(await refusal(ask(a)(foreign))).toEqual(['BadRequest', 400, 0]);
        await expect(ask(b)(own)).resolves.toBeDefined();
      }
      const changes = { path: PATH, mode: 'latest' } as const;
      const { etag } = await stranger.items.changes({ ...changes, start: { kind: 'now' } });
      const follow = a.items.changes({ ...changes, start: { kind: 'etag', etag } });
      expect(await refusal(follow)).toEqual(['BadRequest', 400, 0]);
    } finally {
      await other.close();
    }
  });
});

describe('scope', () => {
  test('a partition key limits the feed to its items', async () => {
    await fill(a, 20);
    expect(idsOf(await listing(a, { partitionKey: ['i3'] })())).toEqual(['i3']);
    expect(idsOf(await listing(a, { partitionKey: ['none'] })())).toEqual([]);
  });

  test('a range limits the feed to its items', async () => {
    const rangeOf = await fill(a, 30);
    for (const [, rangeId] of rangeOf) {
      const page = await listing(a, { rangeId })();
      expect(page.rangeId).toBe(rangeId);
      expect(idsOf(page)).toEqual([...rangeOf.keys()].filter((id) => rangeOf.get(id) === rangeId));
    }
  });

  test('an unknown range gets 410/1002', async () => {
    expect(await refusal(listing(a, { rangeId: '17' })())).toEqual(['PartitionKeyRangeGone', 410, 1002]);
  });

  test('adjacent parts of the key space together give all items', async () => {
    await fill(a, 30);
    const bounds = ['', '10', '33', '3F', '80', 'FF'];
    const ids: string[] = [];
    for (let at = 0; at + 1 < bounds.length; at++) {
      const epkRange = { min: bounds[at] ?? '', max: bounds[at + 1] ?? '' };
      ids.push(...(await pages(listing(a, { epkRange, itemCountMax: 4 }))).flatMap(idsOf));
    }
    expect(ids.sort()).toEqual(idsOf(await listing(a)()).sort());
  });

  test('a part outside of the range that is named holds nothing', async () => {
    await fill(a, 30);
    expect(idsOf(await listing(a, { rangeId: '0', epkRange: { min: 'F0', max: 'FF' } })())).toEqual([]);
    expect(idsOf(await listing(a, { epkRange: { min: '30', max: '30' } })())).toEqual([]);
  });
});

describe('a query', () => {
  test('filters over all ranges, in pages', async () => {
    await fill(a, 40);
    const found = await pages(querying(a, 'SELECT * FROM c WHERE c.n >= 10', { itemCountMax: 4 }));
    expect(found.flatMap(idsOf).length).toBe(30);
    expect(new Set(found.flatMap(idsOf)).size).toBe(30);
  });

  test('that combines rows across ranges is refused, with the plan for the client', async () => {
    for (const query of [
      'SELECT * FROM c ORDER BY c.n',
      'SELECT TOP 3 * FROM c',
      'SELECT VALUE COUNT(1) FROM c',
      'SELECT * FROM c OFFSET 1 LIMIT 2',
    ]) {
      const error: unknown = await querying(a, query)().catch((reason: unknown) => reason);
      expect(error).toMatchObject({ code: 'CrossPartitionQueryNotServable' });
      expect(JSON.parse((error as DatabaseError).additionalInfo ?? '')).toHaveProperty('queryInfo');
    }
  });

  test('that filters on one partition key is answered, even with aggregates or an order', async () => {
    await fill(a, 30);
    const rows = async (query: string, request = {}) =>
      (await pages(querying(a, query, request))).flatMap((page) => page.rows.map(String));
    for (const scope of [{}, { staysInOneKey: true }]) {
      expect(await rows('SELECT VALUE COUNT(1) FROM c WHERE c.pk = "i7"', scope)).toEqual(['1']);
      expect(await rows('SELECT TOP 2 VALUE c.id FROM c WHERE c.pk = "i7" ORDER BY c.n', scope)).toEqual([
        '"i7"',
      ]);
      expect(await rows('SELECT VALUE COUNT(1) FROM c WHERE c.pk = "i7" AND c.pk = "i8"', scope)).toEqual([
        '0',
      ]);
      expect(await rows('SELECT VALUE 1 + 1', scope)).toEqual(['2']);
    }
    await expect(rows('SELECT VALUE COUNT(1) FROM c WHERE c.pk IN ("i7", "i8")')).rejects.toThrow(
      /directly served/,
    );
  });

  test('with cross-partition queries disabled is refused unless it needs only one key', async () => {
    await fill(a, 30);
    const refused = 'Cross partition query is required but disabled';
    for (const query of [
      'SELECT * FROM c',
      'SELECT * FROM c WHERE c.id > "x"',
      'SELECT VALUE COUNT(1) FROM c',
    ])
      await expect(querying(a, query, { staysInOneKey: true })()).rejects.toThrow(refused);
    for (const [query, scope] of [
      ['SELECT * FROM c WHERE c.pk = "i7"', {}],
      ['SELECT * FROM c', { partitionKey: ['i7'] }],
    ] as const)
      expect(idsOf(await querying(a, query, { ...scope, staysInOneKey: true })())).toEqual(['i7']);
    expect(idsOf(await querying(a, 'SELECT * FROM c WHERE false', { staysInOneKey: true })())).toEqual([]);
    await querying(a, 'SELECT * FROM c', { rangeId: '0', staysInOneKey: true })();
  });

  test('that ranks is answered within one key or range, and left to the client elsewhere', async () => {
    const rangeId = (await fill(a, 10)).get('i7');
    const query = 'SELECT c.id FROM c ORDER BY RANK FullTextScore(c.id, "i7")';
    expect(idsOf(await querying(a, query, { partitionKey: ['i7'] })())).toEqual(['i7']);
    expect(idsOf(await querying(a, query, { rangeId })())[0]).toBe('i7');
    for (const scope of [{}, { rangeId, resumesEachChild: true }])
      expect(await refusal(querying(a, query, scope)())).toEqual([
        'CrossPartitionQueryNotServable',
        400,
        1004,
      ]);
  });

  test('within one range or one key may aggregate, order and limit', async () => {
    const rangeOf = await fill(a, 30);
    const rangeId = rangeOf.get('i0') ?? '';
    const mine = [...rangeOf.keys()].filter((id) => rangeOf.get(id) === rangeId);
    const count = await querying(a, 'SELECT VALUE COUNT(1) FROM c', { rangeId })();
    expect(count.rows.map(String)).toEqual([String(mine.length)]);
    const ordered = await querying(a, 'SELECT * FROM c ORDER BY c.n DESC', { rangeId })();
    expect(idsOf(ordered)).toEqual([...mine].reverse());
    const top = await querying(a, 'SELECT TOP 1 * FROM c', { partitionKey: ['i7'] })();
    expect(idsOf(top)).toEqual(['i7']);
  });

  test('charges add up over the pages', async () => {
    await fill(a, 40);
    const whole = await querying(a, 'SELECT * FROM c', { itemCountMax: 100 })();
    const again = await querying(a, 'SELECT * FROM c', { itemCountMax: 100 })();
    expect(again.charge).toBe(whole.charge);
    expect(whole.charge).toBeGreaterThan(2);
  });

  test('metrics are returned only on request', async () => {
    await fill(a, 5);
    const answer = await querying(a, 'SELECT * FROM c WHERE c.n = 3', { metrics: 'indexes' })();
    expect(answer.metrics).toMatchObject({ outputCount: 1, retrievedCount: 1, indexHitRatio: 1 });
    expect(answer.metrics?.explanation).toMatchObject({
      plan: { operator: 'index', path: '/n/?', values: '3', isExact: true },
      usedIndexes: ['/n/?'],
      missingIndexes: [],
    });
    const found = answer.metrics?.explanation?.steps.map(({ kind, entries }) => [kind, entries]);
    expect(found).toEqual([
      ['index scan', 1],
      ['item load', 1],
    ]);
    expect((await querying(a, 'SELECT * FROM c')()).metrics).toBeUndefined();
  });

  test('the metrics of all ranges are combined', async () => {
    await fill(a, 40);
    const query = 'SELECT VALUE c.id FROM c WHERE c.n < 30 AND LENGTH(CONCAT(c.id, c.pk)) > 4';
    const { metrics } = await querying(a, query, { metrics: 'plan' })();
    expect(metrics?.explanation).toMatchObject({
      plan: { path: '/n/?', read: { calls: RANGES, entries: 30 } },
      operators: [
        { operator: 'project', rows: 20 },
        { operator: 'filter', rows: 20 },
        { operator: 'parse', rows: 30 },
        { operator: 'turns of others' },
      ],
    });
    expect((await querying(a, query, { metrics: 'times' })()).metrics).toMatchObject({
      retrievedCount: 30,
      explanation: undefined,
    });
  });

  test('missing indexes are named in the path syntax of indexing policies', async () => {
    const near = 'ST_DISTANCE(c.at, {type: "Point", coordinates: [0, 0]}) < 5';
    const query = `SELECT * FROM c WHERE ${near} AND FullTextContains(c["a b"].text, "x")`;
    const { metrics } = await querying(a, query, { metrics: 'indexes' })();
    expect(metrics?.explanation).toMatchObject({ usedIndexes: [], missingIndexes: ['/"a b"/text', '/at/*'] });
  });

  test('bad SQL, a stronger consistency level and a missing container are refused', async () => {
    expect(await refusal(querying(a, 'SELEC')())).toEqual(['BadRequest', 400, 0]);
    const strong = { consistency: 'Strong' } as const;
    expect(await refusal(querying(a, 'SELECT * FROM c', strong)())).toEqual(['BadRequest', 400, 0]);
    const path = { database: 'd', container: 'x' };
    expect(await refusal(querying(a, 'SELECT * FROM c', { path })())).toEqual(['OwnerNotFound', 404, 1003]);
  });
});

describe('session tokens', () => {
  /** The tokens of all ranges, as a client keeps them. */
  async function tokens(region: EngineRegion): Promise<string> {
    return (await listing(region)()).sessionToken;
  }

  test('the token of a response names every range that it read', async () => {
    await fill(a, 30);
    const ranges = (await tokens(a)).split(',').map((token) => token.split(':')[0]);
    expect(ranges).toEqual(['0', '1', '2', '3', '4']);
  });

  test('every range is read at its token, not only the first', async () => {
    await fill(a, 30);
    await b.pull(a);
    // Something new in the last range only, of which B has not heard.
    const inLast = await lastOfRange(String(RANGES - 1));
    const body = Buffer.from(JSON.stringify({ id: inLast, pk: inLast, n: -1 }));
    await a.items.upsert({ path: PATH, partitionKey: [inLast], body });
    const sessionToken = await tokens(a);
    const found = await pages(querying(b, 'SELECT * FROM c', { sessionToken }));
    const rows = found.flatMap((page) => page.rows.map((row) => JSON.parse(row.toString())));
    expect(rows.find((row) => row.id === inLast)).toMatchObject({ n: -1 });
    expect(rows).toHaveLength(30);
  });

  async function lastOfRange(rangeId: string): Promise<string> {
    return idsOf(await listing(a, { rangeId })()).at(-1) ?? '';
  }

  test('404/1002 when no region has reached the token', async () => {
    await a.deafen();
    const sessionToken = '0:1#9#1=9#2=0';
    const refused = ['ReadSessionNotAvailable', 404, 1002];
    expect(await refusal(querying(b, 'SELECT * FROM c', { sessionToken })())).toEqual(refused);
    expect(await refusal(listing(b, { sessionToken })())).toEqual(refused);
  });
});

describe('deleting a logical partition', () => {
  test('deletes all its items and no others', async () => {
    await fill(a, 10);
    for (let n = 0; n < 250; n++) {
      const body = Buffer.from(JSON.stringify({ id: `x${n}`, pk: 'many' }));
      await a.items.create({ path: PATH, partitionKey: ['many'], body });
    }
    const answer = await a.items.deletePartitionKey({ path: PATH, partitionKey: ['many'] });
    expect(answer.charge).toBeGreaterThan(250);
    expect(idsOf(await listing(a, { itemCountMax: 1000 })()).sort()).toEqual(
      Array.from({ length: 10 }, (_, n) => `i${n}`).sort(),
    );
  });

  test('is validated like any other write', async () => {
    const del = (scope: Partial<FeedScope>) => a.items.deletePartitionKey({ path: PATH, ...scope });
    expect(await refusal(del({}))).toEqual(['BadRequest', 400, 0]);
    const partitionKey = ['p'];
    expect(await refusal(del({ partitionKey, consistency: 'Strong' }))).toEqual(['BadRequest', 400, 0]);
    const other = { partitionKey, intendedContainerRid: 'other' };
    expect(await refusal(del(other))).toEqual(['IntendedContainerMismatch', 400, 1024]);
  });
});

describe('items that stay out of the index', () => {
  test('are listed and not found, in every region, until a write puts them in', async () => {
    const body = (id: string) => Buffer.from(JSON.stringify({ id, pk: 'p', n: 1 }));
    await deployment.close();
    deployment = await EngineDeployment.open();
    [a, b] = [deployment.region(0), deployment.region(1)];
    await deployment.makeContainer();
    // As an earlier release stored it. A replacement keeps that.
    const { rid, definition: made } = deployment.directory.findContainer('d', 'c');
    const definition = { ...made, indexingPolicy: { ...made.indexingPolicy, automatic: false } };
    await deployment.directory.execute({ kind: 'replaceContainer', rid, definition, timeMs: 0 });
    await a.engine.resources.replaceContainer(PATH, a.engine.resources.readContainer(PATH));
    const scope = { path: PATH, partitionKey: ['p'] };
    await a.items.create({ ...scope, body: body('in'), indexing: 'Include' });
    await a.items.create({ ...scope, body: body('out') });
    const query = 'SELECT * FROM c WHERE c.n = 1';
    const seen = async (region: EngineRegion) => ({
      listed: (await pages(listing(region, scope))).flatMap(idsOf),
      found: (await pages(querying(region, query, scope))).flatMap(idsOf),
    });
    expect(await seen(a)).toEqual({ listed: ['in', 'out'], found: ['in'] });
    await b.pull(a);
    expect(await seen(b)).toEqual({ listed: ['in', 'out'], found: ['in'] });
    await a.items.upsert({ ...scope, body: body('out'), indexing: 'Include' });
    expect((await seen(a)).found).toEqual(['in', 'out']);
  });
});

describe('queries over rows that exist only when all items were read', () => {
  const KINDS = 7;

  beforeEach(async () => {
    for (let n = 0; n < 40; n++) {
      const body = Buffer.from(JSON.stringify({ id: `i${n}`, pk: `i${n}`, n, kind: n % KINDS }));
      await a.items.create({ path: PATH, partitionKey: [`i${n}`], body });
    }
  });

  const values = (answers: readonly FeedResult[]) =>
    answers.flatMap(({ rows }) => rows.map((row) => JSON.parse(row.toString()) as unknown));
  const kinds = Array.from({ length: KINDS }, (_, kind) => kind);
  const countOf = (kind: number) => Math.ceil((40 - kind) / KINDS);

  test.each<[query: string, rows: readonly unknown[]]>([
    ['SELECT VALUE s.kind FROM (SELECT DISTINCT c.kind FROM c) AS s', kinds],
    ['SELECT VALUE COUNT(1) FROM (SELECT DISTINCT c.kind FROM c) AS s', [KINDS]],
    [
      'SELECT VALUE [s.kind, s.count] FROM (SELECT c.kind, COUNT(1) AS count FROM c GROUP BY c.kind) AS s',
      kinds.map((kind) => [kind, countOf(kind)]),
    ],
    [
      'SELECT VALUE MAX(s.count) FROM (SELECT c.kind, COUNT(1) AS count FROM c WHERE c.n < 38 GROUP BY c.kind) AS s',
      [6],
    ],
    ['SELECT VALUE s FROM (SELECT DISTINCT VALUE c.kind FROM c WHERE c.n < 3) AS s', [0, 1, 2]],
  ])('%s is answered over all ranges', async (query, expected) => {
    for (const itemCountMax of [2, 100]) {
      const found = await pages(querying(a, query, { itemCountMax, metrics: 'plan' }));
      expect(values(found).map(String).sort()).toEqual(expected.map(String).sort());
      expect(found[0]?.metrics?.retrievedCount, 'it tells what it read').toBeDefined();
    }
  });

  test('pages go on in another region', async () => {
    await b.pull(a);
    const query = 'SELECT VALUE s.kind FROM (SELECT DISTINCT c.kind FROM c) AS s';
    const first = await querying(a, query, { itemCountMax: 3 })();
    const rest = await pages((later) => querying(b, query, { itemCountMax: 3 })(later ?? first.continuation));
    expect(values([first, ...rest])).toHaveLength(KINDS);
    expect(values([first, ...rest]).sort()).toEqual(kinds);
  });

  test('groups of all ranges come in one order, page by page, in any region', async () => {
    await b.pull(a);
    const query = 'SELECT VALUE [c.kind, COUNT(1)] FROM c GROUP BY c.kind ORDER BY c.kind DESC';
    const expected = kinds.toReversed().map((kind) => [kind, countOf(kind)]);
    for (const itemCountMax of [1, 3, 100]) {
      expect(values(await pages(querying(a, query, { itemCountMax })))).toEqual(expected);
    }
    const first = await querying(a, query, { itemCountMax: 3 })();
    const rest = await pages((later) => querying(b, query, { itemCountMax: 3 })(later ?? first.continuation));
    expect(values([first, ...rest])).toEqual(expected);
  });

  test.each([
    ['SELECT VALUE s.kind FROM (SELECT DISTINCT c.kind FROM c) AS s', false],
    ['SELECT VALUE c.kind FROM c GROUP BY c.kind ORDER BY c.kind', true],
  ])('a client that follows the plan gets all rows from the first range: %s', async (query, isInOrder) => {
    const target = {
      partitionKey: { paths: ['/pk'], kind: 'Hash', version: 2 },
      search: { embeddings: [], defaultLanguage: 'en', textPaths: [] },
    } as const;
    const turn = async () => undefined;
    const plan = await planTextInTurns({ query, parameters: [] }, target, undefined, turn);
    const { rewrittenQuery } = (JSON.parse(plan) as { queryInfo: { rewrittenQuery: string } }).queryInfo;
    const found = values(await pages(querying(a, rewrittenQuery, { itemCountMax: 3, rangeId: '0' })));
    expect(isInOrder ? found : found.sort()).toEqual(kinds);
  });

  test('a request that names a range gets only the rows of that range', async () => {
    const query = 'SELECT VALUE COUNT(1) FROM (SELECT DISTINCT c.n FROM c) AS s';
    const counts: unknown[] = [];
    for (let range = 0; range < RANGES; range++)
      counts.push(...values([await querying(a, query, { rangeId: String(range) })()]));
    expect(counts).toHaveLength(RANGES);
    expect((counts as number[]).reduce((sum, count) => sum + count, 0)).toBe(40);
  });
});
