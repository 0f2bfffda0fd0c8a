import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { EngineDeployment, type EngineRegion } from '../../../test/kit/engine-deployment.ts';
import type { JsonObject } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { ChangeRequest, ChangeResult, ChangeStart } from '../messages.ts';

const PATH = { database: 'd', container: 'c' };

let deployment: EngineDeployment;
let a: EngineRegion;
let b: EngineRegion;

beforeEach(async () => {
  deployment = await EngineDeployment.open();
  a = deployment.region(0);
  b = deployment.region(1);
});
afterEach(() => deployment.close());

const put = (region: EngineRegion, id: string, more: JsonObject = {}) =>
  region.items.upsert({
    path: PATH,
    partitionKey: ['p'],
    body: Buffer.from(JSON.stringify({ id, pk: 'p', ...more })),
  });

const remove = (region: EngineRegion, id: string) =>
  region.items.delete({ path: PATH, partitionKey: ['p'], id });

const changes = (
  region: EngineRegion,
  start: ChangeStart | string,
  more: Partial<ChangeRequest> = {},
): Promise<ChangeResult> =>
  region.items.changes({
    path: PATH,
    mode: 'latest',
    start: typeof start === 'string' ? { kind: 'etag', etag: start } : start,
    ...more,
  });

const BEGINNING = { kind: 'beginning' } as const;

function shown({ rows }: ChangeResult): string[] {
  return rows.map((row) => {
    const { id, n } = JSON.parse(row.toString()) as JsonObject;
    return n === undefined ? String(id) : `${id}=${n}`;
  });
}

/** Reads the feed to its end. Returns the changes and the last etag. */
async function follow(region: EngineRegion, start: ChangeStart | string, more: Partial<ChangeRequest> = {}) {
  const found: string[] = [];
  for (let next = start; ;) {
    const answer = await changes(region, next, more);
    found.push(...shown(answer));
    next = answer.etag;
    if (!answer.isModified) return { found, etag: answer.etag };
  }
}

async function refusal(answer: Promise<unknown>): Promise<string> {
  const error = await answer.then(
    () => 'no refusal',
    (reason: unknown) => reason,
  );
  if (!(error instanceof DatabaseError)) throw error;
  return error.code;
}

describe('in one region', () => {
  beforeEach(() => deployment.makeContainer());

  test('each item appears once, in its newest version, at the LSN of that version', async () => {
    for (const id of ['x', 'y', 'z']) await put(a, id, { n: 1 });
    await put(a, 'x', { n: 2 });
    await remove(a, 'z');
    const answer = await changes(a, BEGINNING);
    expect(shown(answer)).toEqual(['y=1', 'x=2']);
    expect(answer.rows.map((row) => JSON.parse(row.toString())._lsn)).toEqual([2, 4]);
    const end = await changes(a, answer.etag);
    expect(end).toMatchObject({ isModified: false, rows: [] });
    await put(a, 'y', { n: 3 });
    expect(shown(await changes(a, end.etag))).toEqual(['y=3']);
  });

  test.each([1, 2, 3, 7, 100])('pages have %i items', async (itemCountMax) => {
    for (let n = 0; n < 20; n++) await put(a, `i${n % 13}`, { n });
    const { found } = await follow(a, BEGINNING, { itemCountMax });
    expect(found).toEqual(Array.from({ length: 13 }, (_, place) => `i${(place + 7) % 13}=${place + 7}`));
    const first = await changes(a, BEGINNING, { itemCountMax });
    expect(first.rows).toHaveLength(Math.min(itemCountMax, 13));
  });

  test('the feed can start now or at a given time', async () => {
    await put(a, 'old');
    const now = await changes(a, { kind: 'now' });
    expect(now).toMatchObject({ isModified: false, rows: [] });
    deployment.skewMs = 10_000;
    const ms = deployment.runtime.nowMs();
    await put(a, 'new');
    expect(shown(await changes(a, now.etag))).toEqual(['new']);
    const since = await changes(a, { kind: 'time', ms });
    expect(shown(since)).toEqual(['new']);
    expect(await changes(a, since.etag)).toMatchObject({ isModified: false });
    expect(shown(await changes(a, { kind: 'time', ms: ms - 3_600_000 }))).toEqual(['old', 'new']);
  });

  test('a transaction appears on one page, under one LSN', async () => {
    await put(a, 'first');
    const operations = ['x', 'y', 'z'].map((id) => ({
      kind: 'create' as const,
      body: Buffer.from(JSON.stringify({ id, pk: 'p' })),
    }));
    await a.items.batch({ path: PATH, partitionKey: ['p'], operations });
    await put(a, 'last');
    const answer = await changes(a, BEGINNING, { itemCountMax: 2 });
    expect(shown(answer)).toEqual(['first', 'x', 'y', 'z']);
    expect(answer.rows.map((row) => JSON.parse(row.toString())._lsn)).toEqual([1, 2, 2, 2]);
    expect(shown(await changes(a, answer.etag))).toEqual(['last']);
  });

  test('the etag is the LSN, and any earlier LSN resumes the feed', async () => {
    for (const id of 'vwxyz') await put(a, id);
    expect((await changes(a, BEGINNING)).etag).toBe('"5"');
    expect(await follow(a, '"3"')).toEqual({ found: ['y', 'z'], etag: '"5"' });
    expect((await follow(a, '0')).found).toHaveLength(5);
  });

  test('a malformed etag, or one of another container, is refused', async () => {
    await put(a, 'x');
    const { etag } = await changes(a, BEGINNING);
    for (const wrong of ['"5"', 'x', '""', '"-1"', `"${'7'.repeat(80)}"`])
      expect(await refusal(changes(a, wrong)), wrong).toBe('BadRequest');
    await a.engine.resources.deleteContainer(PATH);
    await deployment.makeContainer().catch(() => undefined);
    await a.engine.resources.createContainer('d', { id: 'c', partitionKey: { paths: ['/pk'] } }, undefined);
    expect(await refusal(changes(a, etag))).toBe('BadRequest');
  });
});

test('an item that always has a write in flight is shown, and holds up no other', async () => {
  await deployment.close();
  deployment = await EngineDeployment.open({ syncMs: 5 });
  a = deployment.region(0);
  await deployment.makeContainer();
  await put(a, 'calm');
  await put(a, 'busy', { n: 0 });
  const writes: Promise<unknown>[] = [];
  const read = a.log.read.bind(a.log);
  const reading = vi.spyOn(a.log, 'read').mockImplementation(async (...range) => {
    writes.push(put(a, 'busy', { n: writes.length + 1 }));
    await new Promise(deployment.runtime.soon);
    return read(...range);
  });
  const answer = await changes(a, BEGINNING);
  reading.mockRestore();
  await Promise.all(writes);
  expect(shown(answer)).toEqual(['calm', 'busy=1']);
  expect((await follow(a, answer.etag)).found).toEqual(['busy=2']);
});

test('expired items do not appear', async () => {
  await deployment.makeContainer({ defaultTtl: 100 });
  await put(a, 'short', { ttl: 1 });
  await put(a, 'long');
  deployment.skewMs = 5_000;
  expect(shown(await changes(a, BEGINNING))).toEqual(['long']);
});

describe('in several ranges', () => {
  beforeEach(async () => {
    await deployment.makeContainer({}, 25_000);
    for (let n = 0; n < 40; n++) {
      const body = Buffer.from(JSON.stringify({ id: `i${n}`, pk: `k${n % 20}` }));
      await a.items.create({ path: PATH, partitionKey: [`k${n % 20}`], body });
    }
  });
  const all = Array.from({ length: 40 }, (_, n) => `i${n}`).sort();

  test('the feed reads all ranges in turn', async () => {
    const { found } = await follow(a, BEGINNING, { itemCountMax: 3 });
    expect(found.toSorted()).toEqual(all);
  });

  test('a partition key, a range or a part of a range limits the feed', async () => {
    expect((await follow(a, BEGINNING, { partitionKey: ['k3'] })).found).toEqual(['i3', 'i23']);
    const found: string[] = [];
    for (const { id, minInclusive, maxExclusive } of a.engine.resources.listPartitionKeyRanges(PATH)) {
      const rangeId = String(id);
      const [min, max] = [String(minInclusive), String(maxExclusive)];
      const whole = await follow(a, BEGINNING, { rangeId });
      const middle = `${min.slice(0, 2) || '00'}80`;
      const halves = [
        { min, max: middle },
        { min: middle, max },
      ];
      const parts: string[] = [];
      for (const epkRange of halves) parts.push(...(await follow(a, BEGINNING, { rangeId, epkRange })).found);
      expect(parts.toSorted()).toEqual(whole.found.toSorted());
      found.push(...whole.found);
    }
    expect(found.toSorted()).toEqual(all);
  });

  test('a time in the far future is kept for the ranges that a slow answer leaves unread', async () => {
    let ms = 0;
    const clock = vi.spyOn(deployment.runtime, 'monotonicMs').mockImplementation(() => (ms += 4_000));
    const first = await changes(a, { kind: 'time', ms: Date.UTC(9999, 0, 1) }).finally(() =>
      clock.mockRestore(),
    );
    expect(first).toMatchObject({ isModified: true, rows: [] });
    expect((await follow(a, first.etag)).found).toEqual([]);
  });

  test('an etag of one range is refused for the whole container', async () => {
    const { etag } = await changes(a, BEGINNING, { rangeId: '0' });
    expect(await refusal(changes(a, etag))).toBe('BadRequest');
  });
});

describe('in two regions', () => {
  beforeEach(() => deployment.makeContainer());

  test('a reader goes on in another region, and misses nothing', async () => {
    for (const id of ['x', 'y']) await put(a, id, { n: 1 });
    await b.pull(a);
    await put(b, 'y', { n: 2 });
    await put(a, 'z', { n: 3 });
    const first = await changes(a, BEGINNING, { itemCountMax: 1 });
    expect(shown(first)).toEqual(['x=1']);
    const second = await follow(b, first.etag);
    expect(second.found).toEqual(['y=2']);
    await a.pull(b);
    expect((await follow(a, second.etag)).found).toEqual(['z=3']);
  });

  test('an LSN means the same in a region whose log has another order', async () => {
    await put(b, 'y');
    await put(a, 'x');
    await b.pull(a);
    expect((await follow(b, '"1"')).found).toEqual(['y']);
  });

  test('the etag is all digits, and its earlier spelling in base64 still resumes the feed', async () => {
    await put(b, 'x');
    const { etag } = await follow(b, BEGINNING);
    expect(etag).toMatch(/^"\d{20,}"$/);
    await put(b, 'y');
    const base64 = Buffer.from(`0${BigInt(JSON.parse(etag)).toString(16)}`, 'hex').toString('base64url');
    expect((await follow(b, `"${base64}"`)).found).toEqual(['y']);
  });

  test('a region returns no changes until it has all writes that the etag names', async () => {
    await put(a, 'x', { n: 1 });
    const { etag } = await follow(a, BEGINNING);
    await put(b, 'y', { n: 2 });
    await a.deafen();
    const early = await changes(b, etag);
    expect(early).toMatchObject({ isModified: false, rows: [] });
    await b.pull(a);
    expect((await follow(b, early.etag)).found).toEqual(['y=2']);
  });

  test('a region that is behind the etag forwards the read', async () => {
    await put(a, 'x', { n: 1 });
    const { etag } = await follow(a, BEGINNING);
    await put(a, 'y', { n: 2 });
    expect((await follow(b, etag)).found).toEqual(['y=2']);
  });

  test('a feed from a start time shows a patch that merged with an older, late-arriving one', async () => {
    const set = (region: EngineRegion, path: string) =>
      region.items.patch(
        { path: PATH, partitionKey: ['p'], id: 'x' },
        Buffer.from(JSON.stringify([{ op: 'set', path, value: 2 }])),
      );
    await put(a, 'x', { n: 1 });
    await b.pull(a);
    await set(a, '/other');
    await put(a, 'old');
    deployment.skewMs = 10_000;
    const ms = deployment.runtime.nowMs();
    await set(b, '/n');
    await b.pull(a);
    expect((await follow(b, { kind: 'time', ms })).found).toEqual(['x=2']);
  });

  test('the winner appears again when a losing write arrives', async () => {
    await put(a, 'x', { n: 1 });
    await put(b, 'x', { n: 2 });
    const { found, etag } = await follow(b, BEGINNING);
    expect(found).toEqual(['x=2']);
    await b.pull(a);
    expect((await follow(b, etag)).found).toEqual(['x=2']);
  });
});

describe('all versions and deletes', () => {
  const NOW = { kind: 'now' } as const;
  const ALL = { mode: 'all' } as const;
  const history = { changeFeedPolicy: { retentionDuration: 10 } };

  /** Each change as `kind id=n lsn<previous`. */
  const told = ({ rows }: ChangeResult) =>
    rows.map((row) => {
      const { current, metadata } = JSON.parse(row.toString()) as Record<string, JsonObject>;
      const { operationType, lsn, previousImageLSN: before = '', id = current?.id } = metadata ?? {};
      return `${operationType} ${id}=${current?.n ?? ''} ${lsn}<${before}`;
    });

  async function all(region: EngineRegion, etag: string, itemCountMax = 100) {
    const found: string[] = [];
    for (let next = etag; ;) {
      const answer = await changes(region, next, { ...ALL, itemCountMax });
      found.push(...told(answer));
      next = answer.etag;
      if (!answer.isModified) return { found, etag: next };
    }
  }

  test.each([1, 2, 100])('every write appears, %i on a page', async (itemCountMax) => {
    await deployment.makeContainer(history);
    await put(a, 'old', { n: 0 });
    const { etag } = await changes(a, NOW, ALL);
    await put(a, 'x', { n: 1 });
    await put(a, 'x', { n: 2 });
    await put(a, 'old', { n: 3 });
    await remove(a, 'x');
    await put(a, 'x', { n: 4 });
    expect((await all(a, etag, itemCountMax)).found).toEqual([
      'create x=1 2<',
      'replace x=2 3<2',
      'replace old=3 4<1',
      'delete x= 5<3',
      'create x=4 6<',
    ]);
  });

  test('a delete names its item and partition key, and whether the item expired', async () => {
    await deployment.makeContainer({ ...history, defaultTtl: 5 });
    const { etag } = await changes(a, NOW, ALL);
    await put(a, 'x');
    await put(a, 'y');
    await remove(a, 'y');
    deployment.skewMs = 10_000;
    await a.host.drain();
    const isOurs = () => true;
    await a.host.collect(
      (partition) => partition.vector.clone(),
      isOurs,
      () => [a.origin],
    );
    const { rows } = await changes(a, etag, ALL);
    const ends = rows.map((row) => JSON.parse(row.toString())).slice(2);
    const end = { operationType: 'delete', partitionKey: { pk: 'p' }, crts: expect.any(Number) };
    expect(ends).toEqual([
      { current: {}, metadata: { ...end, id: 'y', lsn: 3, previousImageLSN: 2, timeToLiveExpired: false } },
      { current: {}, metadata: { ...end, id: 'x', lsn: 4, previousImageLSN: 1, timeToLiveExpired: true } },
    ]);
  });

  test('the feed starts only now, or at an etag within the retention period', async () => {
    await deployment.makeContainer(history);
    await put(a, 'x');
    expect(await refusal(changes(a, BEGINNING, ALL))).toBe('BadRequest');
    expect(await refusal(changes(a, { kind: 'time', ms: 0 }, ALL))).toBe('BadRequest');
    const { etag } = await changes(a, NOW, ALL);
    expect((await changes(a, etag)).isModified, 'an estimator reads the latest versions').toBe(false);
    deployment.skewMs = 9 * 60_000;
    const later = await changes(a, etag, ALL);
    deployment.skewMs = 18 * 60_000;
    expect(await refusal(changes(a, etag, ALL))).toBe('BadRequest');
    expect((await changes(a, later.etag, ALL)).isModified).toBe(false);
  });

  test('with one write region an LSN resumes the feed while the next change is retained', async () => {
    await deployment.close();
    deployment = await EngineDeployment.open({ multipleWriteRegions: false });
    a = deployment.region(0);
    await deployment.makeContainer(history);
    for (const n of [1, 2]) await put(a, 'x', { n });
    expect(await all(a, '"1"')).toEqual({ found: ['replace x=2 2<1'], etag: '"2"' });
    deployment.skewMs = 11 * 60_000;
    expect(await refusal(changes(a, '"1"', ALL))).toBe('BadRequest');
    expect((await all(a, '"2"')).found).toEqual([]);
  });

  test('a container without the policy keeps no versions', async () => {
    await deployment.makeContainer();
    await expect(changes(a, NOW, ALL)).rejects.toThrow('You must read the change feed from within');
  });

  test('a write that lost on arrival appears, followed by the winning version', async () => {
    await deployment.makeContainer(history);
    await put(a, 'x', { n: 0 });
    await put(a, 'y', { n: 0 });
    await b.pull(a);
    const { etag } = await changes(b, NOW, ALL);
    await put(a, 'x', { n: 1 });
    await put(a, 'y', { n: 1 });
    await put(b, 'x', { n: 2 });
    await remove(b, 'y');
    await b.pull(a);
    expect((await all(b, etag)).found).toEqual([
      'replace x=2 3<1',
      'delete y= 4<2',
      'replace x=1 5<1',
      'replace x=2 5<',
      'replace y=1 6<2',
      'delete y= 6<6',
    ]);
  });

  test('the log is searched once for a page of writes to deleted items, not for each write', async () => {
    await deployment.makeContainer(history);
    const ids = Array.from({ length: 30 }, (_, n) => `i${n}`);
    for (const id of ids) await put(a, id, { n: 0 });
    await b.pull(a);
    for (const id of ids) await put(a, id, { n: 1 });
    for (const id of ids.slice(0, 20)) await remove(b, id);
    const { etag } = await changes(b, NOW, ALL);
    await b.pull(a);
    for (const id of ids.slice(20)) await remove(b, id);
    const reading = vi.spyOn(b.log, 'read');
    const found = told(await changes(b, etag, ALL)).map((one) => one.split('=')[0]);
    expect(found).toEqual([
      ...ids.slice(0, 20).flatMap((id) => [`replace ${id}`, `delete ${id}`]),
      ...ids.slice(20).map((id) => `replace ${id}`),
      ...ids.slice(20).map((id) => `delete ${id}`),
    ]);
    // Short reads fetch the previous versions.
    expect(reading.mock.calls.filter(([, , bytesMax]) => bytesMax >= 64 << 10)).toHaveLength(2);
  });
});

test('a successful wait for one range does not take a reader back in another', async () => {
  await deployment.makeContainer({}, 12_000);
  const putAll = async (n: number) => {
    for (const pk of 'abcdefgh')
      await a.items.upsert({
        path: PATH,
        partitionKey: [pk],
        body: Buffer.from(JSON.stringify({ id: pk, pk, n })),
      });
  };
  await putAll(1);
  await b.pull(a);
  await putAll(2);
  const { etag } = await changes(a, BEGINNING);
  await a.deafen();
  // B has not yet heard of an online region with more writes than its own.
  b.gate.leftOnline = (number, writes) => writes.meet(b.host.get(number).vector);
  const waiting = changes(b, etag);
  await deployment.sleep(10);
  await b.pull(a, [...b.host.numbers()].slice(0, 1));
  const afterSuccess = await waiting;
  const afterFailure = await changes(b, afterSuccess.etag);
  await b.pull(a);
  const repeated = async (page: ChangeResult) => [page, await changes(b, page.etag)].flatMap(shown);
  expect(await repeated(afterSuccess)).toEqual([]);
  expect(await repeated(afterFailure)).not.toEqual([]);
});
