import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import type { ContainerRecord } from '../../../src/account/index.ts';
import { VersionVector } from '../../../src/causality/index.ts';
import { positionAfter } from '../../../src/engine/change-feed/change-position.ts';
import { encodeChangeToken } from '../../../src/engine/change-feed/change-token.ts';
import { TokenSeal } from '../../../src/engine/requests/token-seal.ts';
import { EngineDeployment } from '../../kit/engine-deployment.ts';

const PATH = { database: 'd', container: 'c' };

let deployment: EngineDeployment;

beforeEach(async () => {
  deployment = await EngineDeployment.open();
  await deployment.makeContainer();
});

afterEach(() => deployment.close());

function container(): ContainerRecord {
  const [record] = Object.values(deployment.directory.state.containers);
  if (record === undefined) throw new RangeError('there is one container');
  return record;
}

/** Begins the split of a range. The returned function finishes it in all regions. */
async function beginSplit(rangeId: string): Promise<() => Promise<void>> {
  const { rid: containerRid } = container();
  await deployment.directory.execute({ kind: 'beginSplit', containerRid, rangeId });
  for (const region of deployment.regions)
    expect(await region.parts.prepareSplits(container())).toEqual([rangeId]);
  return async () => {
    await deployment.directory.execute({ kind: 'finishSplit', containerRid, rangeId });
    for (const region of deployment.regions) await region.parts.open(container());
  };
}

async function split(rangeId: string): Promise<void> {
  const finish = await beginSplit(rangeId);
  await finish();
}

function write(id: string, more: Record<string, unknown> = {}, place = 0) {
  const body = Buffer.from(JSON.stringify({ id, pk: id, ...more }));
  return deployment.region(place).items.upsert({ path: PATH, partitionKey: [id], body });
}

async function read(id: string, place = 0): Promise<Record<string, unknown>> {
  const answer = await deployment.region(place).items.read({ path: PATH, partitionKey: [id], id });
  return JSON.parse(String(answer.body)) as Record<string, unknown>;
}

const names = (count: number, prefix = 'i') => Array.from({ length: count }, (_, at) => `${prefix}${at}`);

describe('a range that is split', () => {
  test('is replaced by two children that hold all its items unchanged', async () => {
    const before = new Map<string, Record<string, unknown>>();
    for (const id of names(50)) {
      await write(id);
      before.set(id, await read(id));
    }
    await split('0');
    const ranges = deployment.region(0).engine.resources.listPartitionKeyRanges(PATH);
    expect(ranges.map(({ id, parents }) => ({ id, parents }))).toEqual([
      { id: '1', parents: ['0'] },
      { id: '2', parents: ['0'] },
    ]);
    for (const [id, item] of before) expect(await read(id)).toEqual(item);
    const counts = container().partitions.map(
      ({ number }) => deployment.region(0).host.get(number)?.applied.itemCount,
    );
    expect(Math.min(...counts.map(Number))).toBeGreaterThan(10);
    expect(counts.reduce((sum, count) => Number(sum) + Number(count), 0)).toBe(50);
  });

  test('keeps rids, and gives new items unique ones, over several generations', async () => {
    const rids = new Map<string, unknown>();
    for (const generation of [0, 1, 2, 3]) {
      for (const id of names(20, `g${generation}-`)) {
        await write(id);
        rids.set(id, (await read(id))._rid);
      }
      for (const { id } of container().partitions) await split(id);
    }
    expect(container().partitions).toHaveLength(16);
    for (const [id, rid] of rids) {
      await write(id, { again: true });
      expect((await read(id))._rid).toBe(rid);
    }
    expect(new Set(rids.values()).size).toBe(80);
  });

  test('refuses no read or write during the split', async () => {
    const finish = await beginSplit('0');
    let isOver = false;
    const busy = names(8, 'w').map(async (id) => {
      let count = 0;
      while (!isOver) {
        await write(id, { count: ++count });
        expect(await read(id)).toMatchObject({ count });
      }
      return { id, count };
    });
    await finish();
    isOver = true;
    for (const { id, count } of await Promise.all(busy)) expect(await read(id)).toMatchObject({ count });
  });

  test.each(['latest', 'all'] as const)('lets change feeds (%s) resume in its children', async (mode) => {
    const { resources } = deployment.region(0).engine;
    const policy = { changeFeedPolicy: { retentionDuration: 5 } };
    await resources.replaceContainer(PATH, { ...resources.readContainer(PATH), ...policy });
    for (const region of deployment.regions) await region.parts.open(container());
    const { items } = deployment.region(0);
    const look = async (etag: string | undefined, rangeId?: string) => {
      const start = etag === undefined ? ({ kind: 'now' } as const) : ({ kind: 'etag', etag } as const);
      const range = rangeId === undefined ? {} : { rangeId };
      const answer = await items.changes({ path: PATH, mode, start, itemCountMax: 7, ...range });
      const ids = answer.rows.map((row) => /"id":"(\w+)"/.exec(String(row))?.[1] ?? '');
      return { ids, etag: answer.etag, isModified: answer.isModified };
    };
    const begun = await look(undefined);
    for (const id of names(20)) await write(id);
    const first = await look(begun.etag);
    await split('0');
    for (const id of names(10, 'new')) await write(id);
    const expected = [...names(20), ...names(10, 'new')].sort();
    const follow = async (rangeId?: string) => {
      const found: string[] = [];
      for (let page = await look(first.etag, rangeId); page.isModified; page = await look(page.etag, rangeId))
        found.push(...page.ids);
      return found;
    };
    expect([...first.ids, ...(await follow())].sort()).toEqual(expected);
    expect([...first.ids, ...(await follow('1')), ...(await follow('2'))].sort()).toEqual(expected);
  });

  test('passes on a change feed retention that was set during the split', async () => {
    await beginSplit('0');
    const { items, engine, parts } = deployment.region(0);
    const definition = engine.resources.readContainer(PATH);
    const policy = { changeFeedPolicy: { retentionDuration: 5 } };
    await engine.resources.replaceContainer(PATH, { ...definition, ...policy });
    await parts.open(container());
    const request = { path: PATH, mode: 'all' } as const;
    const { etag } = await items.changes({ ...request, start: { kind: 'now' } });
    const { rid: containerRid } = container();
    await deployment.directory.execute({ kind: 'finishSplit', containerRid, rangeId: '0' });
    await write('first');
    const { rows } = await items.changes({ ...request, start: { kind: 'etag', etag } });
    expect(rows.map((row) => JSON.parse(String(row)).metadata.operationType)).toEqual(['create']);
  });

  test('makes a change feed with a position in its children wait until the split is done here', async () => {
    await deployment.close();
    deployment = await EngineDeployment.open({ sessionTimeoutMs: 2_000 });
    await deployment.makeContainer();
    for (const id of names(20)) await write(id);
    const places = ['1', '2'].map((rangeId) => positionAfter(new VersionVector(), { rangeId }));
    const identity = { container: container().rid, mode: 'latest' } as const;
    const seal = new TokenSeal(deployment.directory.state.tokenSecret);
    const etag = encodeChangeToken(seal, identity, { madeMs: deployment.runtime.nowMs(), places });
    const follow = () =>
      deployment.region(0).items.changes({ path: PATH, mode: 'latest', start: { kind: 'etag', etag } });
    await expect(follow()).rejects.toMatchObject({ code: 'ServiceUnavailable' });
    const finish = await beginSplit('0');
    const answer = follow();
    await finish();
    expect((await answer).rows).toHaveLength(20);
  });

  test('is closed with its container before any of its logs is dropped', async () => {
    for (const id of names(20)) await write(id);
    await split('0');
    await beginSplit('2');
    const { log, host } = deployment.region(0);
    const dropping = vi.spyOn(log, 'drop');
    const left: number[][] = [];
    dropping.mockImplementation(async () => void left.push([...host.numbers()]));
    await deployment.region(0).engine.resources.deleteContainer(PATH);
    await deployment.region(0).settleDrops();
    expect(left).toEqual(Array(5).fill([]));
    dropping.mockRestore();
  });

  test('answers PartitionKeyRangeGone to requests that name it', async () => {
    await split('0');
    const spec = { query: 'SELECT * FROM c', parameters: [] };
    await expect(deployment.region(0).items.query({ path: PATH, rangeId: '0', spec })).rejects.toMatchObject({
      code: 'PartitionKeyRangeGone',
    });
  });

  test('passes late writes of another region on to its children', async () => {
    await write('both', {}, 0);
    await deployment.region(1).pull(deployment.region(0));
    const { rid: containerRid } = container();
    await deployment.directory.execute({ kind: 'beginSplit', containerRid, rangeId: '0' });
    const [number] = container().partitions.map((record) => record.number);
    const old = deployment.region(1).host.get(Number(number));
    await deployment.region(0).parts.prepareSplits(container());
    // Region 1 has not learned of the split yet, and keeps writing.
    for (const id of names(20, 'late')) await write(id, {}, 1);
    await deployment.directory.execute({ kind: 'finishSplit', containerRid, rangeId: '0' });
    await deployment.region(0).parts.open(container());
    for (const id of names(20, 'new')) await write(id, {}, 0);
    expect(deployment.region(1).host.get(Number(number))).toBe(old);
    await deployment.region(1).parts.open(container());
    await deployment.region(0).pull(deployment.region(1));
    await deployment.region(1).pull(deployment.region(0));
    for (const id of [...names(20, 'late'), ...names(20, 'new'), 'both']) {
      expect(await read(id, 0)).toEqual(await read(id, 1));
    }
  });
});

test('a client that is not told of the split finds the nearest vectors in its old range', async () => {
  const policies = {
    vectorEmbeddingPolicy: {
      vectorEmbeddings: [{ path: '/v', dataType: 'float32', distanceFunction: 'euclidean', dimensions: 2 }],
    },
    indexingPolicy: { vectorIndexes: [{ path: '/v', type: 'quantizedFlat' }] },
  };
  const { resources } = deployment.region(0).engine;
  await resources.deleteContainer(PATH);
  await deployment.region(0).settleDrops();
  const body = { id: 'c', partitionKey: { paths: ['/pk'], kind: 'Hash', version: 2 }, ...policies };
  await resources.createContainer('d', body, undefined);
  for (const region of deployment.regions) await region.parts.open(container());
  for (const [at, id] of names(40).entries()) await write(id, { v: [at % 8, at / 8] });
  const spec = {
    query:
      'SELECT TOP 7 c.id, VectorDistance(c.v, [3, 2]) AS far FROM c ORDER BY VectorDistance(c.v, [3, 2])',
    parameters: [],
  };
  const find = async () => {
    const request = { path: PATH, rangeId: '0', spec, followsSplits: true };
    return (await deployment.region(0).items.query(request)).rows.map(String);
  };
  const expected = await find();
  expect(expected).toHaveLength(7);
  await split('0');
  await split('1');
  expect(await find()).toEqual(expected);
});

describe('queries that were begun before a split', () => {
  const items = names(60).map((id, at) => ({
    id,
    pk: id,
    n: (at * 37) % 60,
    group: at % 7,
    list: [at, at + 1],
  }));

  beforeEach(async () => {
    for (const { id, ...more } of items) await write(id, more);
  });

  async function page(query: string, continuation: string | undefined, rangeId?: string) {
    const more = {
      ...(continuation === undefined ? {} : { continuation }),
      ...(rangeId === undefined ? {} : { rangeId }),
    };
    const spec = { query, parameters: [] };
    const answer = await deployment.region(0).items.query({ path: PATH, spec, itemCountMax: 4, ...more });
    return { rows: answer.rows.map((row) => JSON.parse(String(row)) as unknown), next: answer.continuation };
  }

  async function readAll(query: string, afterPage: (count: number) => Promise<void> = async () => undefined) {
    const rows: unknown[] = [];
    let continuation: string | undefined;
    let pages = 0;
    do {
      const { rows: more, next } = await page(query, continuation);
      rows.push(...more);
      continuation = next;
      await afterPage(++pages);
    } while (continuation !== undefined);
    return rows;
  }

  test.each([
    'SELECT VALUE c.id FROM c',
    'SELECT VALUE c.id FROM c WHERE c.n > 20',
    'SELECT VALUE c.n FROM c ORDER BY c.n',
    'SELECT VALUE c.n FROM c ORDER BY c.n DESC',
    'SELECT c.group, c.id FROM c ORDER BY c.group',
    'SELECT DISTINCT VALUE c.group FROM c',
    'SELECT c.group, COUNT(1) AS count, SUM(c.n) AS sum FROM c GROUP BY c.group',
    'SELECT VALUE c.n FROM c ORDER BY c.n OFFSET 5 LIMIT 30',
    'SELECT TOP 25 VALUE c.id FROM c',
    'SELECT VALUE x FROM c JOIN x IN c.list WHERE c.group < 4',
    'SELECT VALUE COUNT(1) FROM c',
  ])('%s gives the rows that it would have given', async (query) => {
    const expected = await readAll(query);
    const found = await readAll(query, async (count) => {
      if (count === 1) await split('0');
      if (count === 3) await split('2');
    });
    expect(found).toEqual(expected);
  });

  test.each([
    'SELECT VALUE c.n FROM c ORDER BY c.n',
    'SELECT DISTINCT VALUE c.group FROM c',
    'SELECT c.group, COUNT(1) AS count FROM c GROUP BY c.group',
  ])('%s gives each row once to a client that asks the children by their ids', async (query) => {
    const expected = await readAll(query);
    const first = await page(query, undefined, '0');
    await split('0');
    const found = [...first.rows];
    for (const rangeId of ['1', '2']) {
      let continuation = first.next;
      while (continuation !== undefined) {
        const { rows, next } = await page(query, continuation, rangeId);
        found.push(...rows);
        continuation = next;
      }
    }
    expect(found).toEqual(expected);
  });
});

test('a query over groups of all ranges goes on in the same order when one of them was split', async () => {
  await deployment.close();
  deployment = await EngineDeployment.open();
  await deployment.makeContainer({}, 25_000);
  for (const id of names(60)) await write(id, { kind: `${id.at(-1)}` });
  const spec = { query: 'SELECT VALUE s.id FROM (SELECT DISTINCT c.id FROM c) AS s', parameters: [] };
  const { items } = deployment.region(0);
  const whole = await items.query({ path: PATH, spec });
  const found: string[] = [];
  let continuation: string | undefined;
  for (let pages = 0; pages === 0 || continuation !== undefined; pages++) {
    const scope = continuation === undefined ? {} : { continuation };
    const page = await items.query({ path: PATH, spec, itemCountMax: 8, ...scope });
    found.push(...page.rows.map(String));
    continuation = page.continuation;
    if (pages < 3) await split(String([0, 2, 4][pages]));
  }
  expect(found).toEqual(whole.rows.map(String));
  expect(found).toHaveLength(60);
});
