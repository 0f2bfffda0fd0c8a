// The deletion of a partition key that is too large to finish before the reply.
import { afterEach, expect, test } from 'vitest';
import { PATH, RegionDeployment } from '../../kit/region-deployment.ts';

const COUNT = 1_100;
const KEY = { path: PATH, partitionKey: ['p'] };
const STRONG = { level: 'Strong', stalenessOperations: 100_000, stalenessSeconds: 300 };
let deployment: RegionDeployment;

afterEach(async () => {
  await deployment.close();
  expect(deployment.failures).toEqual([]);
});

const bodyOf = (item) => ({ path: PATH, body: Buffer.from(JSON.stringify({ pk: 'p', ...item })) });
const create = (region, item) => deployment.until(deployment.items(region).create(bodyOf(item)));
const read = (region, id, context?) => deployment.until(deployment.read(region, id, context));
const deleteKey = (region) => deployment.until(deployment.items(region).deletePartitionKey(KEY));
const partitionIn = (region) =>
  deployment.region(region).partitions.get(deployment.directory.findContainer('d', 'c').partitions[0].number);

async function query(region, text) {
  const request = { path: PATH, spec: { query: text, parameters: [] }, itemCountMax: 5_000 };
  const { rows } = await deployment.until(deployment.items(region).query(request));
  return rows.map((row) => JSON.parse(String(row)));
}

const idsIn = (region) => query(region, 'SELECT VALUE c.id FROM c ORDER BY c.id');

/** The writers take turns in creating the items of the key. The item `other` has another key. */
async function open(options, writers = ['A']) {
  deployment = await RegionDeployment.open({ regions: ['A', 'B'], ...options });
  const write = (_, n) => deployment.write(writers[n % writers.length], `i${n}`, n);
  await deployment.until(Promise.all(Array.from({ length: COUNT }, write)));
  await create('A', { id: 'other', pk: 'q', value: 5 });
  await deployment.run(3_000);
}

/** Lets the background task finish, and checks that exactly these items are left, and no deletion. */
async function expectLeft(ids, regions = deployment.names) {
  await deployment.run(15_000);
  for (const region of regions) {
    const { itemCount, keyDeletions } = partitionIn(region).applied;
    expect([await idsIn(region), itemCount, keyDeletions], region).toEqual([ids, ids.length, []]);
  }
}

test('one write hides stored and unflushed items from every kind of read, and later items stay', async () => {
  await open({});
  await create('A', { id: 'unflushed', value: 5 });
  const before = partitionIn('A').vector.total();
  const { sessionToken } = await deleteKey('A');
  expect(partitionIn('A').vector.total()).toBe(before + 1);
  expect(await read('B', 'i1', { sessionToken })).toBeUndefined();
  expect((await create('A', { id: 'i7', value: 'new' })).status).toBe(201);
  expect(await deployment.refusal(deployment.items('A').delete({ ...KEY, id: 'i8' }))).toBe('NotFound');
  expect([await read('A', 'i7'), await read('A', 'unflushed')]).toEqual(['new', undefined]);
  expect(await idsIn('A')).toEqual(['i7', 'other']);
  expect(await query('A', 'SELECT VALUE COUNT(1) FROM c')).toEqual([2]);
  expect(await query('A', 'SELECT VALUE c.id FROM c WHERE c["value"] = 5')).toEqual(['other']);
  expect((await deployment.until(deployment.items('A').list(KEY))).rows).toHaveLength(1);
  const feed = { path: PATH, mode: 'latest', start: { kind: 'beginning' }, itemCountMax: 5_000 };
  expect((await deployment.until(deployment.items('A').changes(feed))).rows).toHaveLength(2);
  expect(partitionIn('A').applied.itemCount, 'the background task has not begun').toBe(COUNT + 2);
  await expectLeft(['i7', 'other']);
});

test.each(['log', 'store'])('a restart continues a deletion that it finds in the %s', async (where) => {
  await open({});
  await deleteKey('A');
  deployment.crash('B');
  await create('A', { id: 'i0' });
  if (where === 'store') await deployment.until(deployment.region('A').partitions.drain());
  deployment.crash('A');
  if (where === 'log') deployment.loseStore('A');
  await deployment.start('A');
  expect(partitionIn('A').applied.keyDeletions).toHaveLength(1);
  await create('A', { id: 'after' });
  expect(await idsIn('A')).toEqual(['after', 'i0', 'other']);
  await deployment.start('B');
  await expectLeft(['after', 'i0', 'other']);
});

test('an item that a region creates before it hears of the deletion stays, and its updates do not', async () => {
  await open({ multipleWriteRegions: true }, ['A', 'B']);
  deployment.isolate('A');
  await deleteKey('A');
  await create('A', { id: 'i3', value: 'new' });
  await create('B', { id: 'unseen' });
  for (const id of ['i2', 'i3']) await deployment.until(deployment.write('B', id, 'updated'));
  deployment.heal();
  await expectLeft(['i3', 'other', 'unseen']);
  expect([await read('A', 'i3'), await read('B', 'i3')]).toEqual(['new', 'new']);
});

test('the unique values of hidden items are free', async () => {
  await open({ container: { uniqueKeyPolicy: { uniqueKeys: [{ paths: ['/value'] }] } } });
  await deleteKey('A');
  await create('A', { id: 'taker', value: 9 });
  expect(await deployment.refusal(create('A', { id: 'second', value: 9 }))).toBe('Conflict');
  await expectLeft(['other', 'taker']);
});

test('the all-versions feed reports each item as deleted, and before its id is used again', async () => {
  await open({ container: { changeFeedPolicy: { retentionDuration: 10 } } });
  const changes = (start) =>
    deployment.until(deployment.items('B').changes({ path: PATH, mode: 'all', start, itemCountMax: 5_000 }));
  const { etag } = await changes({ kind: 'now' });
  await deleteKey('A');
  await create('A', { id: 'i0' });
  await expectLeft(['i0', 'other']);
  const rows = (await changes({ kind: 'etag', etag })).rows.map((row) => JSON.parse(String(row)));
  const told = rows.map(({ metadata, current }) => `${metadata.operationType} ${metadata.id ?? current.id}`);
  expect(told.slice(0, 2)).toEqual(['delete i0', 'create i0']);
  expect(told.slice(2).sort()).toEqual(
    Array.from({ length: COUNT - 1 }, (_, n) => `delete i${n + 1}`).sort(),
  );
});

test('at Strong, a failover cancels a deletion that was not committed', async () => {
  await open({ consistency: STRONG });
  deployment.isolate('B');
  expect(await deployment.refusal(deployment.items('A').deletePartitionKey(KEY))).toBe('RequestTimeout');
  await deployment.until(deployment.changes.takeOffline('A'));
  deployment.heal();
  await deployment.until(deployment.changes.bringOnline('A'));
  await expectLeft([...Array.from({ length: COUNT }, (_, n) => `i${n}`), 'other'].sort());
});
