/** An action changes what the user aimed at, once and as a whole. The server is strict, which accepts the least. */
import { readFile } from 'node:fs/promises';
import { describe, expect, test } from 'vitest';
import { inspectBothWidths } from './browser.ts';
import { CREATE_KEYSPACE, startEditing } from './editing.ts';

const { server, page, clients, click, see, type, fill, submit, confirm, act, visit, open, save, edit } =
  await startEditing({ strict: true });
const { cosmos, mongo, cql } = clients;
const db = mongo.db('app');
const collection = (container) => ({ database: 'app', container });

describe('policies', async () => {
  const { database } = await cosmos.databases.create({ id: 'shop' });
  const { container } = await database.containers.create({
    id: 'orders',
    partitionKey: '/id',
    defaultTtl: 3600,
    computedProperties: [{ name: 'twice', query: 'SELECT VALUE c.n * 2 FROM c' }],
    indexingPolicy: { spatialIndexes: [{ path: '/at/*' }] },
  });
  const read = async () => {
    const { _etag, _ts, ...definition } = (await container.read()).resource;
    return definition;
  };
  async function paste(text) {
    await visit({ database: 'shop', container: 'orders', tab: 'settings' });
    await type('Policies', text);
    await click('Save policies');
  }

  test("the manual's indexing policy changes only what it names", async () => {
    const example = /```json\n(.*?)```/s.exec(await readFile('docs/apis/indexing.md', 'utf8'))[1];
    const before = await read();
    await paste(example);
    await see(/What the text omits stays as it is: defaultTtl/);
    await inspectBothWidths(page, 'policies-question');
    await confirm();
    const { excludedPaths, compositeIndexes } = JSON.parse(example);
    expect(await read()).toEqual({
      ...before,
      indexingPolicy: {
        ...before.indexingPolicy,
        compositeIndexes,
        excludedPaths: [...excludedPaths, ...before.indexingPolicy.excludedPaths],
      },
    });
  });

  test.each([
    ['{"defaultTTL": 5}', 'defaultTTL'],
    ['{"indexingPolicy": {"excludePaths": []}}', 'indexingPolicy.excludePaths'],
    [
      '{"compositeIndexes": [[{"path": "/a", "ordr": "descending"}]]}',
      'indexingPolicy.compositeIndexes.ordr',
    ],
  ])('%s is refused', async (text, path) => {
    await paste(text);
    await see(`A container has no setting ${path}.`);
    if (path === 'defaultTTL') await inspectBothWidths(page, 'policies-refused');
  });

  test('null removes a setting', async () => {
    const { defaultTtl, computedProperties, ...rest } = await read();
    await paste('{"defaultTtl": null, "computedProperties": null}');
    await confirm();
    expect(await read()).toEqual(rest);
  });
});

test('a refused time to live leaves the old one of a collection', async () => {
  await db.collection('logs').createIndex({ _ts: 1 }, { expireAfterSeconds: 7 * 86_400 });
  const days = async () => (await db.collection('logs').indexes())[1]?.expireAfterSeconds / 86_400;
  await visit({ ...collection('logs'), tab: 'settings' });
  await click('Change time to live');
  await fill({ Length: '36500' });
  expect(await submit()).toBeDefined();
  expect(await days()).toBe(7);
  await click('Cancel');
  await act('Change time to live', { Length: '8' });
  expect(await days()).toBe(8);
});

test('a row is edited under --strict', async () => {
  await cql(CREATE_KEYSPACE);
  for (const name of ['one', 'two']) {
    await cql(`CREATE TABLE ks.${name} (id text PRIMARY KEY, tags set<text>)`);
    await cql(`INSERT INTO ks.${name} (id, tags) VALUES ('a', {'old'})`);
  }
  await open({ database: 'ks', container: 'one' }, 'a');
  expect(await edit('old', 'new')).toBeUndefined();
  expect(await cql('SELECT tags FROM ks.one')).toMatchObject([{ tags: ['new'] }]);
});

test('"Edit the item" is offered only for an item of the open container', async () => {
  await db.collection('users').insertOne({ _id: 'a', name: 'Ada' });
  await db.collection('orders').insertOne({ _id: 'a', total: 5 });
  const joined =
    '[{$lookup: {from: "orders", localField: "_id", foreignField: "_id", as: "o"}}, {$unwind: "$o"}, {$replaceRoot: {newRoot: "$o"}}]';
  for (const [place, query, count] of [
    [collection('users'), 'db.users.find()', 1],
    [collection('users'), 'db.orders.find()', 0],
    [collection('users'), 'db.orders.find({}, {_id: 1})', 0],
    [collection('users'), joined, 0],
    [{ database: 'ks', container: 'one' }, 'SELECT id FROM ks.one', 1],
    [{ database: 'ks', container: 'one' }, 'SELECT id FROM two', 0],
  ]) {
    await visit({ ...place, tab: 'query', query });
    await click('Run');
    await click('a');
    await see('Row 1');
    if (count === 1) await see('Edit the item');
    else await page.waitForTimeout(500);
    expect(await page.getByText('Edit the item').count(), query).toBe(count);
  }
});

describe('a new document is inserted once', () => {
  const isInsert = (request) => request.postData()?.includes('\\"insert\\"');
  const count = async (name) => Number(await db.collection('users').countDocuments({ name }));

  test('by Ctrl+Enter twice', async () => {
    await visit({ ...collection('users'), view: 'new' });
    await type('Item', '{name: "twice"}');
    const held = Promise.withResolvers();
    await page.route('**/_statements/mongo', (route) => held.promise.then(() => route.continue()));
    for (const _ of [1, 2]) await page.keyboard.press('ControlOrMeta+Enter');
    held.resolve();
    await see('Reload');
    await page.unrouteAll({ behavior: 'wait' });
    expect(await count('twice')).toBe(1);
  });

  test('by a second Save after a lost reply', async () => {
    await visit({ ...collection('users'), view: 'new' });
    await type('Item', '{name: "lost", at: new Date()}');
    await page.route('**/_statements/mongo', async (route) => {
      if (!isInsert(route.request())) return route.continue();
      await route.fetch();
      await route.fulfill({ status: 504, body: 'The reply was lost.' });
    });
    expect(await save()).toContain('The reply was lost');
    await page.unrouteAll({ behavior: 'wait' });
    expect(await save()).toBeUndefined();
    await see('Reload');
    expect(await count('lost')).toBe(1);
  });
});

test('a double click removes one rule', async () => {
  for (const _ of [1, 2])
    await server.fault({ kind: 'request', match: { api: 'table' }, effect: 'throttle', count: 1 });
  await visit({ tab: 'faults' }, 'operations');
  const buttons = page.getByRole('button', { name: /^Remove / });
  await buttons.first().hover();
  for (const clickCount of [1, 2]) {
    await page.mouse.down({ clickCount });
    await page.mouse.up({ clickCount });
    await buttons.nth(1).waitFor({ state: 'detached' });
    await page.locator('[aria-busy=true]').waitFor({ state: 'detached' });
  }
  expect(await (await fetch(`${server.management}faults`)).json()).toHaveLength(1);
});
