import type { ChangeFeedIteratorOptions, Container, Database } from '@azure/cosmos';
import { afterEach, beforeAll, describe, expect, test } from 'vitest';
import { connect, makeContainer, makeDatabase, SDKS } from '../harness/sdks.ts';
import { TestedServer } from '../harness/tested-server.ts';
import { send } from '../harness/wire.ts';

type Shown = { id: string; n: number; _ts: number; _lsn: number };

const NOT_MODIFIED = 304;

const server = TestedServer.shared();

/** All pages until there is nothing new, and where the reader is then. */
async function drain(container: Container, options: ChangeFeedIteratorOptions) {
  const shown: Shown[] = [];
  const pages: number[] = [];
  const iterator = container.items.getChangeFeedIterator<Shown[]>(options);
  for (;;) {
    const page = await iterator.readNext();
    expect(page.requestCharge).toBeGreaterThanOrEqual(1);
    expect(page.sessionToken).toMatch(/^\d+:\d+#\d+/);
    if (page.statusCode === NOT_MODIFIED) return { shown, pages, token: page.continuationToken };
    pages.push(page.count);
    shown.push(...(page.result as unknown as Shown[]));
  }
}

const idsOf = (shown: readonly Shown[]) => shown.map(({ id }) => id).sort();

describe.each(SDKS)('@azure/cosmos $version', ({ sdk }) => {
  const { ChangeFeedStartFrom } = sdk;
  let database: Database;

  beforeAll(async () => {
    database = await makeDatabase(connect(sdk, { endpoint: server.endpoint }));
  });

  async function filled(count: number, throughput?: number): Promise<Container> {
    const container = await makeContainer(database, throughput === undefined ? {} : { throughput });
    for (let n = 0; n < count; n++) await container.items.create({ id: `i${n}`, pk: `p${n % 7}`, n });
    return container;
  }

  test('from the beginning: every item once, as it is now, over all ranges', async () => {
    const container = await filled(40, 25_000);
    await container.items.upsert({ id: 'i3', pk: 'p3', n: 100 });
    await container.item('i4', 'p4').delete();
    const from = { changeFeedStartFrom: ChangeFeedStartFrom.Beginning() };
    const { shown, pages, token } = await drain(container, { maxItemCount: 4, ...from });
    const expected = Array.from({ length: 40 }, (_, n) => `i${n}`).filter((id) => id !== 'i4');
    expect(idsOf(shown)).toEqual(expected.sort());
    expect(shown.find(({ id }) => id === 'i3')?.n).toBe(100);
    expect(Math.max(...pages)).toBe(4);
    await container.items.upsert({ id: 'i9', pk: 'p2', n: 200 });
    const more = await drain(container, { changeFeedStartFrom: ChangeFeedStartFrom.Continuation(token) });
    expect(more.shown.map(({ id, n }) => [id, n])).toEqual([['i9', 200]]);
  });

  test('ranges are followed apart from each other', async () => {
    const container = await filled(30, 25_000);
    const ranges = await container.getFeedRanges();
    expect(ranges.length).toBe(5);
    const found: Shown[] = [];
    for (const range of ranges) {
      const { shown } = await drain(container, { changeFeedStartFrom: ChangeFeedStartFrom.Beginning(range) });
      const lsns = shown.map(({ _lsn: lsn }) => lsn);
      expect(lsns).toEqual(lsns.toSorted((a, b) => a - b));
      found.push(...shown);
    }
    expect(idsOf(found)).toEqual(Array.from({ length: 30 }, (_, n) => `i${n}`).sort());
  });

  test('from now on, and from a time on, of one partition key', async () => {
    const container = await filled(14);
    const now = await drain(container, { changeFeedStartFrom: ChangeFeedStartFrom.Now('p1') });
    expect(now.shown).toEqual([]);
    await new Promise((resolve) => setTimeout(resolve, 1_100));
    const time = new Date();
    await container.items.create({ id: 'new', pk: 'p1', n: 1 });
    await container.items.create({ id: 'elsewhere', pk: 'p2', n: 2 });
    const later = { changeFeedStartFrom: ChangeFeedStartFrom.Continuation(now.token) };
    expect(idsOf((await drain(container, later)).shown)).toEqual(['new']);
    const since = await drain(container, { changeFeedStartFrom: ChangeFeedStartFrom.Time(time) });
    expect(idsOf(since.shown)).toEqual(['elsewhere', 'new']);
  });

  test('of everything under the first part of a hierarchical key', async () => {
    const { container } = await database.containers.create({
      id: 'levels',
      partitionKey: {
        paths: ['/tenant', '/user'],
        kind: sdk.PartitionKeyKind.MultiHash,
        version: sdk.PartitionKeyDefinitionVersion.V2,
      },
    });
    for (let n = 0; n < 12; n++)
      await container.items.create({ id: `i${n}`, tenant: `t${n % 2}`, user: `u${n % 3}`, n });
    const of = (key: string[]) =>
      drain(container, { changeFeedStartFrom: ChangeFeedStartFrom.Beginning(key) });
    expect(idsOf((await of(['t1'])).shown)).toEqual(['i1', 'i11', 'i3', 'i5', 'i7', 'i9']);
    expect(idsOf((await of(['t1', 'u2'])).shown)).toEqual(['i11', 'i5']);
  });

  test('the older iterator', async () => {
    const container = await filled(14);
    const read = container.items.changeFeed<Shown>('p3', { startFromBeginning: true, maxItemCount: 1 });
    const pages: string[][] = [];
    for await (const page of read.getAsyncIterator()) pages.push(page.result.map(({ id }) => id));
    expect(pages).toEqual([['i3'], ['i10']]);
    const fresh = container.items.readChangeFeed<Shown>('p3', {});
    expect(await fresh.fetchNext()).toMatchObject({ count: 0, statusCode: NOT_MODIFIED });
    await container.items.upsert({ id: 'i3', pk: 'p3', n: 5 });
    expect((await fresh.fetchNext()).result).toMatchObject([{ id: 'i3', n: 5 }]);
  });

  test('all versions and deletes, where the container keeps them', async () => {
    const { container } = await database.containers.create({
      id: 'history',
      partitionKey: { paths: ['/pk'] },
      changeFeedPolicy: new sdk.ChangeFeedPolicy(sdk.ChangeFeedRetentionTimeSpan.fromMinutes(10)),
    });
    const mode = { changeFeedMode: sdk.ChangeFeedMode.AllVersionsAndDeletes };
    const start = await drain(container, { ...mode, changeFeedStartFrom: ChangeFeedStartFrom.Now() });
    await container.items.create({ id: 'x', pk: 'p', n: 1 });
    await container.items.upsert({ id: 'x', pk: 'p', n: 2 });
    await container.item('x', 'p').delete();
    const from = ChangeFeedStartFrom.Continuation(start.token);
    const { shown } = await drain(container, { ...mode, maxItemCount: 2, changeFeedStartFrom: from });
    const metadata = { crts: expect.any(Number) };
    expect(shown).toMatchObject([
      { current: { id: 'x', n: 1 }, metadata: { ...metadata, operationType: 'create', lsn: 1 } },
      {
        current: { id: 'x', n: 2 },
        metadata: { ...metadata, operationType: 'replace', lsn: 2, previousImageLSN: 1 },
      },
      {
        current: {},
        metadata: { ...metadata, operationType: 'delete', lsn: 3, id: 'x', partitionKey: { pk: 'p' } },
      },
    ]);
    const early = { ...mode, changeFeedStartFrom: ChangeFeedStartFrom.Beginning() };
    await expect(drain(container, early)).rejects.toThrow(
      'You must read the change feed from within the retention period.',
    );
  });

  test('a place in a container that was made anew is refused', async () => {
    const container = await filled(3);
    const { headers } = await container.items.changeFeed('p1', { startFromBeginning: true }).fetchNext();
    const continuation = String(headers.etag);
    await container.delete();
    await database.containers.create({ id: container.id, partitionKey: { paths: ['/pk'] } });
    const again = database.container(container.id).items.changeFeed('p1', { continuation });
    await expect(again.fetchNext()).rejects.toMatchObject({ code: 400 });
  });
});

describe('several regions', () => {
  const [{ sdk }] = SDKS;
  afterEach(() => server.faults.quiesce());

  test('a reader that changes regions misses nothing, whatever is cut', async () => {
    const database = await makeDatabase(connect(sdk, { endpoint: server.endpoint }));
    const views = await server.viewsOf(sdk, await makeContainer(database));
    const last = new Map<string, number>();
    let token: string | undefined;
    const look = async (view: Container) => {
      const start = sdk.ChangeFeedStartFrom;
      const from = token === undefined ? start.Beginning() : start.Continuation(token);
      const found = await drain(view, { changeFeedStartFrom: from, maxItemCount: 5 });
      for (const { id, n } of found.shown) last.set(id, n);
      token = found.token;
    };
    for (let round = 0; round < 6; round++) {
      if (round % 2 === 1) await server.cutAll();
      for (let n = 0; n < 12; n++) {
        const view = views[n % views.length] as Container;
        await view.items.upsert({ id: `i${(n * 5) % 9}`, pk: 'p', n: round * 100 + n });
        if (n % 4 === 0) await look(views[(n + round) % views.length] as Container);
      }
      if (round % 2 === 1) await server.faults.healAll();
    }
    await server.faults.quiesce();
    for (const view of views) await look(view);
    const { resources } = await (views[0] as Container).items.readAll<Shown>().fetchAll();
    expect(Object.fromEntries(last)).toEqual(Object.fromEntries(resources.map(({ id, n }) => [id, n])));
  });
});

test('on the wire: 304 with the place to go on from', async () => {
  const [{ sdk }] = SDKS;
  const database = await makeDatabase(connect(sdk, { endpoint: server.endpoint }));
  const container = await makeContainer(database);
  const link = `dbs/${database.id}/colls/${container.id}`;
  const ask = (headers: Record<string, string>) =>
    send(server.endpoint, {
      method: 'GET',
      target: `/${link}/docs`,
      resourceType: 'docs',
      resourceLink: link,
      headers: { 'a-im': 'Incremental Feed', ...headers },
    });
  const empty = await ask({});
  expect(empty).toMatchObject({ status: NOT_MODIFIED, text: '' });
  const etag = String(empty.headers.etag);
  expect(etag).toMatch(/^"[\w-]+"$/);
  await container.items.create({ id: 'x', pk: 'p' });
  const { status, json, headers } = await ask({ 'if-none-match': etag });
  expect({ status, json }).toMatchObject({
    status: 200,
    json: { _count: 1, Documents: [{ id: 'x', _lsn: 1 }] },
  });
  expect(headers).toMatchObject({ 'x-ms-documentdb-partitionkeyrangeid': '0', 'x-ms-item-count': '1' });
  expect(await ask({ 'if-none-match': '"28"' })).toMatchObject({ status: 400 });
});
