import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { EngineDeployment } from '../../../test/kit/engine-deployment.ts';
import { DOCS, sqlClient } from '../../../test/kit/sql-client.ts';
import { type ContainerRecord, dueReport, type ListedRange, rangesOf } from '../../account/index.ts';
import { parseSessionTokens, withoutLanes } from '../../causality/index.ts';
import { intersectRanges } from '../feeds/feed-token.ts';
import type { ChangeRequest, QueryRequest } from '../messages.ts';
import type { ResultError } from '../requests/result-error.ts';
import { MergedRanges } from './merged-ranges.ts';

const PATH = { database: 'd', container: 'c' };
const ITEMS = 60;

let deployment: EngineDeployment;

/** Three partitions without a common ancestor, so their item numbers overlap. */
beforeEach(async () => {
  deployment = await EngineDeployment.open({ sessionTimeoutMs: 500 });
  await deployment.makeContainer({}, 18_000);
  const [rid = ''] = Object.keys(deployment.directory.state.offers);
  const throughput = { kind: 'manual', throughput: 400 } as const;
  await deployment.directory.execute({ kind: 'replaceOffer', rid, throughput, timeMs: 0 });
});

afterEach(() => deployment.close());

const container = () => Object.values(deployment.directory.state.containers)[0] as ContainerRecord;
const rangeAt = (place: number) => rangesOf(container())[place] as ListedRange;

/** Begins to merge a range with the next. The returned function sends the reports that finish the merge. */
async function beginMerge(place: number): Promise<() => Promise<void>> {
  const { directory } = deployment;
  const { rid: containerRid } = container();
  await directory.execute({ kind: 'beginMerge', containerRid, rangeId: rangeAt(place).id });
  return async () => {
    const { epoch, regions } = directory.state;
    for (const { origin } of [...regions, ...regions, ...regions]) {
      const [merge] = container().merges ?? [];
      const report = merge && dueReport(merge, { epoch, origin, positions: {} });
      if (report !== undefined) await directory.execute({ kind: 'reportMerge', containerRid, ...report });
    }
  };
}

async function merge(place: number): Promise<void> {
  const finish = await beginMerge(place);
  await finish();
}

function split(place: number): Promise<unknown> {
  const containerRid = container().rid;
  return deployment.directory.execute({ kind: 'beginSplit', containerRid, rangeId: rangeAt(place).id });
}

function write(n: number, region = 0, context: object = {}) {
  const body = Buffer.from(JSON.stringify({ id: `i${n}`, pk: `i${n}`, n, g: n % 4, tags: [n % 2, n % 3] }));
  return deployment.region(region).items.upsert({ path: PATH, partitionKey: [`i${n}`], body, ...context });
}

async function read(n: number, region: number, sessionToken: string) {
  const id = `i${n}`;
  return deployment.region(region).items.read({ path: PATH, partitionKey: [id], id, sessionToken });
}

/** Numbers of the items in each of the three partitions. */
async function fill(): Promise<number[][]> {
  const homes: number[][] = [[], [], []];
  for (let n = 0; n < ITEMS; n++) homes[Number((await write(n)).rangeId)]?.push(n);
  await deployment.region(1).pull(deployment.region(0));
  return homes;
}

async function page(query: string, scope: Partial<QueryRequest>) {
  const request = { path: PATH, spec: { query, parameters: [] }, itemCountMax: 4, ...scope };
  const { rows, continuation } = await deployment.region(0).items.query(request);
  return { rows: rows.map((row) => JSON.parse(String(row)) as unknown), continuation };
}

async function rowsOf(query: string, scope: Partial<QueryRequest>): Promise<unknown[]> {
  const { rows, continuation } = await page(query, scope);
  return continuation === undefined ? rows : [...rows, ...(await rowsOf(query, { ...scope, continuation }))];
}

const rising = (numbers: readonly unknown[]) => numbers.toSorted((a, b) => Number(a) - Number(b));
const all = Array.from({ length: ITEMS }, (_, n) => n);

describe('the JavaScript client, resuming from its own token,', () => {
  const ordered =
    'SELECT c._rid, [{"item": c.n}] AS orderByItems, c.n AS payload FROM c WHERE (true) ORDER BY c.n';
  const unordered = 'SELECT VALUE c.n FROM c';
  const refusal = { code: 'BadRequest', message: expect.stringContaining('split or merged') };
  const named = (place: number) => ({ rangeId: rangeAt(place).id, followsSplits: true });

  async function begin(query: string, scope: Partial<QueryRequest>) {
    const { rows, continuation = '' } = await page(query, { ...scope, itemCountMax: 1 });
    return { rows, continuation };
  }

  test.each([ordered, unordered])('is refused a query begun in a part of its range: %s', async (query) => {
    await fill();
    const [lower, upper] = [await begin(query, named(0)), await begin(query, named(1))];
    const { range: epkRange } = rangeAt(1);
    await merge(0);
    for (const scope of [
      { continuation: lower.continuation },
      { continuation: upper.continuation },
      { continuation: upper.continuation, epkRange },
    ])
      await expect(page(query, { ...named(0), ...scope })).rejects.toMatchObject(refusal);
  });

  test('is refused an order within the bounds of a parent, also without a token', async () => {
    await fill();
    const { range: epkRange } = rangeAt(1);
    await merge(0);
    await expect(page(ordered, { ...named(0), epkRange })).rejects.toMatchObject(refusal);
  });

  test.each([ordered, unordered])('resumes after a split unless the query is ordered: %s', async (query) => {
    const [lower = [], middle = []] = await fill();
    await merge(0);
    const { rows, continuation } = await begin(query, named(0));
    await split(0);
    const last = rowsOf(query, { ...named(1), continuation });
    if (query === ordered) return expect(last).rejects.toMatchObject(refusal);
    rows.push(...(await last), ...(await rowsOf(query, { ...named(0), continuation })));
    expect(rising(rows)).toEqual(rising([...lower, ...middle]));
  });

  test.each([ordered, unordered])('gets every row while it names the old range: %s', async (query) => {
    const [lower = [], middle = []] = await fill();
    await merge(0);
    const scope = named(0);
    const { rows, continuation } = await begin(query, scope);
    await split(0);
    await merge(1);
    rows.push(...(await rowsOf(query, { ...scope, continuation })));
    expect(rows).toHaveLength(lower.length + middle.length);
  });

  test('resumes within one partition key of a merged range', async () => {
    const [[n] = []] = await fill();
    await merge(0);
    const scope = { ...named(0), partitionKey: [`i${n}`] };
    const query = ordered.replace('FROM c', 'FROM c JOIN t IN c.tags');
    const { continuation } = await begin(query, scope);
    expect(await rowsOf(query, { ...scope, continuation })).toHaveLength(1);
  });
});

describe('queries of a merged range', () => {
  test('read its partitions as one, page by page', async () => {
    await fill();
    await merge(0);
    await merge(0);
    const rows = (query: string) => rowsOf(query, { rangeId: rangeAt(0).id });
    expect(rising(await rows('SELECT VALUE c.n FROM c'))).toEqual(all);
    expect(rising(await rows('SELECT VALUE c.n FROM c WHERE c.g = 1'))).toEqual(
      all.filter((n) => n % 4 === 1),
    );
    expect(rising(await rows('SELECT VALUE c.n FROM c WHERE c.g IN (0, 2) AND c.n > 9'))).toHaveLength(25);
    expect(await rows('SELECT VALUE c.n FROM c ORDER BY c.n DESC')).toEqual(all.toReversed());
    expect(await rows('SELECT VALUE c.n FROM c ORDER BY c.n OFFSET 7 LIMIT 9')).toEqual(all.slice(7, 16));
    expect(rising(await rows('SELECT DISTINCT VALUE c.g FROM c'))).toEqual([0, 1, 2, 3]);
    expect(await rows('SELECT VALUE COUNT(1) FROM c JOIN t IN c.tags')).toEqual([2 * ITEMS]);
    expect(await rows('SELECT VALUE COUNT(1) FROM c GROUP BY c.g')).toEqual([15, 15, 15, 15]);
    const groups = await rows('SELECT c.n, COUNT(1) AS count FROM c JOIN t IN c.tags GROUP BY c.n');
    expect(rising(groups.map((row) => (row as { n: number }).n))).toEqual(all);
    for (const direction of ['ASC', 'DESC']) {
      const tied = (await rows(`SELECT VALUE c.n FROM c ORDER BY c.g ${direction}`)) as number[];
      const keys = tied.map((n) => n % 4);
      expect(direction === 'ASC' ? keys : keys.toReversed()).toEqual(rising(keys));
      expect(rising(tied)).toEqual(all);
    }
  });

  test('resume from a position in one parent, and return no rows of the other', async () => {
    const [, middle] = await fill();
    const query = 'SELECT VALUE c.n FROM c ORDER BY c.n';
    const { id: rangeId, range: epkRange } = rangeAt(1);
    const { rows, continuation = '' } = await page(query, { rangeId });
    await merge(0);
    await expect(page(query, { rangeId, continuation })).rejects.toMatchObject({
      code: 'PartitionKeyRangeGone',
    });
    for (const scope of [
      { rangeId: rangeAt(0).id, epkRange },
      { rangeId, followsSplits: true },
    ]) {
      expect([...rows, ...(await rowsOf(query, { ...scope, continuation }))]).toEqual(middle);
    }
  });

  test.each([false, true])('resume after a new split; confined to each part: %s', async (isConfined) => {
    const [lower = [], middle = []] = await fill();
    await merge(0);
    const query = 'SELECT VALUE c.n FROM c';
    const first = await page(query, { rangeId: rangeAt(0).id, itemCountMax: lower.length + 2 });
    await split(0);
    const rows = [...first.rows];
    for (const { id: rangeId, range } of [rangeAt(0), rangeAt(1)]) {
      const scope = {
        rangeId,
        continuation: first.continuation ?? '',
        ...(isConfined && { epkRange: range }),
      };
      rows.push(...(await rowsOf(query, scope)));
    }
    expect(rows).toEqual([...lower, ...middle]);
  });

  test.each([
    ['the upper part is merged with more', 0, 1],
    ['the lower part is', 1, 0],
  ])('give each row once when only some descendants are asked with bounds: %s', async (_, begun, merged) => {
    const homes = await fill();
    await merge(begun);
    const query = 'SELECT DISTINCT VALUE c.n % 40 FROM c';
    const { id, range: whole } = rangeAt(begun);
    const { rows, continuation = '' } = await page(query, { rangeId: id });
    await split(begun);
    await merge(merged);
    for (const { id: rangeId, range } of rangesOf(container())) {
      const epkRange = intersectRanges(range, whole);
      const isWhole = epkRange?.min === range.min && epkRange.max === range.max;
      if (epkRange)
        rows.push(...(await rowsOf(query, { rangeId, continuation, ...(!isWhole && { epkRange }) })));
    }
    const values = homes.slice(begun, begun + 2).flatMap((numbers) => numbers.map((n) => n % 40));
    expect(rising(rows)).toEqual(rising([...new Set(values)]));
  });
});

test('a change feed resumes in a merged range, and in the ranges that it is split into', async () => {
  const [lower = [], middle = []] = await fill();
  const changes = async (scope: Partial<ChangeRequest>, etag?: string) => {
    const start = etag === undefined ? ({ kind: 'beginning' } as const) : ({ kind: 'etag', etag } as const);
    const answer = await deployment.region(0).items.changes({ path: PATH, mode: 'latest', start, ...scope });
    return { etag: answer.etag, numbers: answer.rows.map((row) => JSON.parse(String(row)).n as number) };
  };
  const { id: rangeId, range: epkRange } = rangeAt(1);
  const begun = await changes({ rangeId, itemCountMax: 3 });
  await merge(0);
  const rest = await changes({ rangeId: rangeAt(0).id, epkRange }, begun.etag);
  expect([...begun.numbers, ...rest.numbers]).toEqual(middle);
  const whole = await changes({ rangeId: rangeAt(0).id, itemCountMax: 3 });
  await split(0);
  const parts = await Promise.all([0, 1].map((place) => changes({ rangeId: rangeAt(place).id }, whole.etag)));
  expect([whole, ...parts].flatMap(({ numbers }) => numbers)).toEqual([...lower, ...middle]);
});

describe('session tokens', () => {
  const demandOn = (partition: string, token: string) =>
    parseSessionTokens(withoutLanes(token), [partition])?.toString();

  test('of a merged range make each partition wait only for its own writes', async () => {
    const [[lower = 0] = [], [middle = 0] = []] = await fill();
    await merge(0);
    const written = await write(lower);
    expect(written.rangeId).toBe('3');
    await deployment.region(0).deafen();
    await expect(read(lower, 1, written.sessionToken)).rejects.toMatchObject({
      code: 'ReadSessionNotAvailable',
      head: { rangeId: '3' },
    });
    expect((await read(middle, 1, written.sessionToken)).status).toBe(200);
    await deployment.region(1).pull(deployment.region(0));
    expect((await read(lower, 1, written.sessionToken)).etag).toBe(written.etag);
  });

  test('keep the position of the other partition, even in a region that has not reached it', async () => {
    const [[lower = 0] = [], middles = []] = await fill();
    const finish = await beginMerge(0);
    const { sessionToken: before } = await write(middles[0] ?? 0);
    await finish();
    const known = `1:${middles.length + 1}`;
    expect(demandOn('1', (await read(lower, 1, before)).sessionToken)).toBe(known);
    // A client that sends no token with its writes.
    expect(demandOn('1', (await write(lower)).sessionToken)).toBe(known);
    const create = {
      path: PATH,
      body: Buffer.from(`{"id":"i${lower}","pk":"i${lower}"}`),
      sessionToken: before,
    };
    const refusal = await deployment
      .region(1)
      .items.create({ ...create, partitionKey: undefined })
      .catch((error) => error);
    expect(demandOn('1', (refusal as ResultError).head.sessionToken)).toBe(known);
  });

  test('of two ranges that are being merged name the same regions, with a version of their own', async () => {
    const [[lower = 0] = [], [middle = 0] = [], [upper = 0] = []] = await fill();
    await beginMerge(0);
    const forms: string[] = [];
    for (const n of [lower, middle, upper]) {
      const { sessionToken } = await write(n);
      forms.push(sessionToken.replace(/#\d+#/, '#').replaceAll(/=\d+/g, ''));
    }
    const both = '300003001#1#2#10001#10002#20001#20002';
    expect(forms).toEqual([`0:${both}`, `1:${both}`, '2:300000001#1#2']);
  });

  test('of a partition that only another region knows are passed on unchanged', async () => {
    await merge(0);
    const [host, gate] = [
      { get: () => undefined },
      { kind: 'none', committedHere: () => undefined } as const,
    ];
    const forwarded = { ...(await write(0)), rangeId: '9', sessionToken: '9:1#1#1=1#2=0' };
    expect(new MergedRanges({ directory: deployment.directory, host, gate }).outward(forwarded, {})).toEqual(
      forwarded,
    );
  });

  test('issued after a restore from an older copy have higher versions than all before', async () => {
    const { state } = deployment.directory;
    const [[lower = 0] = []] = await fill();
    await beginMerge(0);
    const version = Number((await write(lower)).sessionToken.split(/[:#]/)[1]);
    await deployment.directory.execute({ kind: 'renewAllOrigins' });
    expect(deployment.directory.state.epoch - state.epoch).toBeGreaterThan(version);
  });

  test('have the merged form even for a request that began before the merge', async () => {
    const [[lower = 0] = []] = await fill();
    await deployment.region(0).deafen();
    const waiting = read(lower, 1, (await write(lower)).sessionToken);
    await beginMerge(0);
    await deployment.region(1).pull(deployment.region(0));
    expect((await waiting).sessionToken).toMatch(/^0:300003001#/);
  });
});

test('after a merge, the .NET client estimates one unread change as a lag of one', async () => {
  const [[n]] = await fill();
  await merge(0);
  const read = (etag) =>
    sqlClient(deployment).send(`GET ${DOCS}`, '', {
      'user-agent': 'cosmos-netstandard-sdk/3.64.0',
      'a-im': 'Incremental Feed',
      'x-ms-documentdb-partitionkeyrangeid': rangeAt(0).id,
      'if-none-match': etag,
    });
  const { etag } = (await read('*')).headers;
  await write(n);
  const { headers, json } = await read(etag);
  expect(json.Documents[0]._lsn).toBe(Number(headers['x-ms-session-token'].split('#')[1]));
});
