import { afterEach, describe, expect, test } from 'vitest';
import { uniqueViolationOf } from '../../../src/engine/index.ts';
import { timeOfEtag } from '../../../src/resource/index.ts';
import { modelClient, putOf } from '../../kit/model-client.ts';
import { PATH, RegionDeployment } from '../../kit/region-deployment.ts';

const SCOPE = { path: PATH, partitionKey: ['p'] };
let deployment: RegionDeployment;

/** Runs `body` in simulated time, with clients of the regions A and B. */
async function scenario(body, options = {}) {
  deployment = await RegionDeployment.open({ regions: ['A', 'B'], multipleWriteRegions: true, ...options });
  await deployment.until(body(modelClient(deployment, 'A'), modelClient(deployment, 'B')));
}
afterEach(async () => {
  await deployment.close();
  expect(deployment.failures).toEqual([]);
});

const wait = (ms) => deployment.runtime.sleep(ms, 'test');
const idsIn = async (client, request = { order: {} }) => (await client.items(request)).map(({ id }) => id);
const fill = (client, count, more = () => ({})) =>
  Promise.all(Array.from({ length: count }, (_, n) => client.put({ id: `i${n}`, n, ...more(n) })));

test('modify reports what it did, and the time of the write', () =>
  scenario(async (a) => {
    expect(await a.put({ id: 'x' })).toMatchObject({ status: 201, charge: 5.9 });
    const { status, etag } = await a.put({ id: 'x' });
    expect(status).toBe(200);
    const kept = await a.modify('x', (current) => {
      expect(current.time).toBe(timeOfEtag(etag));
      return { kind: 'keep' };
    });
    expect(kept).toMatchObject({ status: 304, etag, charge: 1 });
    for (const status of [204, 304])
      expect(await a.modify('x', () => ({ kind: 'delete' }))).toMatchObject({ status });
    await expect(a.modify('x', () => putOf({ id: 'y' }))).rejects.toMatchObject({ code: 'BadRequest' });
  }));

test('concurrent increments in two regions all count', () =>
  scenario(async (a, b) => {
    await a.put({ id: 'x', n: 0 });
    await wait(500);
    const increment = ({ body }) => {
      const { n } = JSON.parse(body);
      return putOf({ id: 'x', n: n + 1 }, { edits: [{ kind: 'increment', path: ['n'], by: 1, from: n }] });
    };
    await Promise.all([a, b, a, b, a].map((client) => client.modify('x', increment)));
    await wait(500);
    for (const client of [a, b]) expect(await client.items({ order: {} })).toMatchObject([{ n: 5 }]);
  }));

test('a transaction that throws writes nothing and rejects with its own error', () =>
  scenario(async (a) => {
    const error = new RangeError('refused');
    const result = deployment.items('A').transact(SCOPE, (transaction) => {
      transaction.write('x', putOf({ id: 'x' }));
      if (transaction.get('x') !== undefined) throw error;
    });
    await expect(result).rejects.toBe(error);
    expect(await idsIn(a)).toEqual([]);
  }));

test('only key order shows unindexed items, and no scan shows expired ones', () =>
  scenario(
    async (a) => {
      await a.put({ id: 'hidden' }, { isUnindexed: true });
      await a.put({ id: 'brief' }, { ttl: 1 });
      await wait(2_100);
      expect([await idsIn(a), await idsIn(a, {})]).toEqual([['hidden'], []]);
    },
    { container: { defaultTtl: -1 } },
  ));

test('another region reads a write by session token or by naming its region', () =>
  scenario(async (a, b) => {
    const { sessionToken } = await a.put({ id: 'x' });
    const keys = ['absent', 'x'].map((id) => ({ partitionKey: ['p'], id }));
    const reads = [{}, { sessionToken }, { servedBy: 'A' }].map((context) =>
      Promise.all([idsIn(b, context), deployment.items('B').readMany({ path: PATH, keys, ...context })]),
    );
    const found = [['x'], { keyIndexes: [1] }];
    expect(await Promise.all(reads)).toMatchObject([[[], { keyIndexes: [] }], found, found]);
  }));

test('at Strong a read region scans every acknowledged write, and takes none', () =>
  scenario(
    async (a, b) => {
      await a.put({ id: 'x' });
      expect(await idsIn(b)).toEqual(['x']);
      await expect(b.put({ id: 'y' })).rejects.toMatchObject({ code: 'WriteForbidden' });
    },
    {
      multipleWriteRegions: false,
      consistency: { level: 'Strong', stalenessOperations: 100_000, stalenessSeconds: 300 },
    },
  ));

test.each([[undefined], [{}], [[{ path: ['n'] }]]])(
  'a scan in order %j continues in another region after a split and a merge',
  (order) =>
    scenario(async (a, b) => {
      const { directory } = deployment;
      const [containerRid] = Object.keys(directory.state.containers);
      await fill(a, 30, (n) => ({ pk: `p${n}` }));
      const request = { order, filter: { kind: 'defined', path: ['n'] } };
      const rest = (await idsIn(a, request)).slice(10);
      const { continuation } = await a.scan({ ...request, itemCountMax: 10 });
      const [rangeId] = await directory.execute({ kind: 'beginSplit', containerRid, rangeId: '0' });
      await wait(3_000);
      expect(await idsIn(b, { ...request, continuation })).toEqual(rest);
      const { id } = await directory.execute({ kind: 'beginMerge', containerRid, rangeId });
      await wait(5_000);
      expect(await idsIn(b, { ...request, continuation, rangeId: id })).toEqual(rest);
    }),
);

test('a long poll ends with a replicated write, or empty before the deadline', () =>
  scenario(async (a) => {
    const poll = () =>
      deployment.items('B').changes({ path: PATH, mode: 'latest', start: { kind: 'now' }, waitMs: 60_000 });
    expect(await poll()).toMatchObject({ isModified: false });
    const [{ rows }] = await Promise.all([poll(), wait(300).then(() => a.put({ id: 'x' }))]);
    expect(rows).toHaveLength(1);
  }));

test('a model survives an SQL replacement, allows long ids, and is replaced by etag', () =>
  scenario(async (a) => {
    const { resources } = deployment.region('A').engine;
    const id = 'x'.repeat(2048);
    await expect(a.put({ id })).rejects.toThrow('1023 bytes');
    await a.setModel({ schema: { v: 1 } });
    await a.setModel(undefined);
    expect(resources.containerOf(PATH).definition.model.schema).toEqual({ v: 1 });
    expect(await a.put({ id })).toMatchObject({ status: 201 });
    const { etag } = resources.databaseOf('d');
    await resources.replaceDatabase('d', { api: 'cassandra' }, etag);
    await expect(resources.replaceDatabase('d', { api: 'table' }, etag)).rejects.toMatchObject({
      code: 'PreconditionFailed',
    });
    expect(resources.databaseOf('d').model).toEqual({ api: 'cassandra' });
  }));

test('a model container without a partition key is one logical partition', () =>
  scenario(async (a) => {
    const { resources, items } = deployment.region('A').engine;
    await resources.createContainer('d', { id: 'plain' }, undefined, { api: 'mongo' });
    const scope = { path: { ...PATH, container: 'plain' }, partitionKey: [undefined] };
    await items.transact(scope, (transaction) => {
      for (const id of ['y', 'x', 'z']) transaction.write(id, putOf({ id }));
    });
    expect(await idsIn(a, scope)).toEqual(['y', 'x', 'z']);
    expect(await idsIn(a, { ...scope, order: { from: { value: 'x', isInclusive: false } } })).toEqual([
      'y',
      'z',
    ]);
  }));

test('word and spatial filters use indexes that were added later', () =>
  scenario(async (a) => {
    const point = (n) => ({ type: 'Point', coordinates: [n * 10, 0] });
    await fill(a, 3, (n) => ({ at: point(n), text: ['red foxes', 'red hens', 'owls'][n] }));
    await wait(3_000);
    await a.setModel(
      {},
      {
        fullTextPolicy: { defaultLanguage: 'en-US', fullTextPaths: [{ path: '/text', language: 'en-US' }] },
        indexingPolicy: { fullTextIndexes: [{ path: '/text' }], spatialIndexes: [{ path: '/at/*' }] },
      },
    );
    await wait(3_000);
    const words = (match) => ({ filter: { kind: 'words', path: ['text'], text: 'Red fox', match } });
    expect([await idsIn(a, words('any')), await idsIn(a, words('all'))]).toEqual([['i0', 'i1'], ['i0']]);
    const filter = { kind: 'near', path: ['at'], geometry: point(2.001), meters: 5_000 };
    expect(await a.scan({ filter })).toMatchObject({ count: 1, isExact: false, indexPaths: [['at']] });
  }));

describe('a unique key of a model', () => {
  const UNIQUE = { uniqueKeys: [{ name: 'n_1', paths: [['n']] }] };

  test('is refused while items violate it, and names itself once it holds', () =>
    scenario(async (a, b) => {
      await fill(a, 300);
      await a.put({ id: 'twin', n: 7 });
      expect(await a.setModel(UNIQUE).catch(uniqueViolationOf)).toMatchObject({ keyName: 'n_1' });
      expect(await idsIn(a)).toHaveLength(301);
      await a.put({ id: 'twin', n: -1 });
      await Promise.all([a.setModel(UNIQUE), a.put({ id: 'i0', n: -2 })]);
      await wait(3_000);
      deployment.crash('B');
      await deployment.launch('B');
      for (const client of [a, b])
        expect(await client.put({ id: 'new', n: [0, -2] }).catch(uniqueViolationOf)).toMatchObject({
          keyName: 'n_1',
          holderId: 'i0',
        });
      await a.setModel({});
      expect(await a.put({ id: 'new', n: 7 })).toMatchObject({ status: 201 });
    }));

  test('loses nothing in an offline region that has not yet seen the duplicates removed', () =>
    scenario(async (a, b) => {
      for (const id of ['kept', 'removed']) await b.put({ id, n: 1 });
      await wait(5_000);
      deployment.isolate('B');
      await a.modify('removed', () => ({ kind: 'delete' }));
      // Otherwise the build would wait for B.
      await deployment.directory.execute({ kind: 'takeOffline', region: 'B' });
      await a.setModel(UNIQUE);
      await wait(10_000);
      deployment.heal();
      await wait(10_000);
      expect([await idsIn(a), await idsIn(b)]).toEqual([['kept'], ['kept']]);
    }));

  test('hides the earlier of two concurrent claims until the key is dropped', () =>
    scenario(async (a, b) => {
      await a.setModel(UNIQUE);
      await Promise.all([a.put({ id: 'x', n: 1 }), wait(5).then(() => b.put({ id: 'y', n: 1 }))]);
      await wait(10_000);
      expect([await idsIn(a), await idsIn(b)]).toEqual([['y'], ['y']]);
      deployment.crash('B');
      await a.setModel({});
      await deployment.launch('B');
      for (const client of [a, b]) expect(await idsIn(client)).toEqual(['x', 'y']);
    }));
});
