/** The Conflicts page for the other four APIs. A forced failover makes three conflicts in each container. */
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import { start } from '../../dist/cli/library.js';
import type { Orrery } from '../../src/cli/library/types.d.ts';
import { SqlClient } from '../../test/e2e/kit/sql-client.ts';
import { actionsOn } from './actions.ts';
import { inspect, launchBrowser, openPage, screenshot } from './browser.ts';

const IDS = ['kept', 'restored', 'merged'];
const LONG = '900719925474099';

/** Each API writes version `n` of an item, and reads it with its types. The loser is version 3, the winner 5. */
const APIS = {
  mongo: {
    name: { database: 'sample_mongo', container: 'planets' },
    write: (id, n) => ({
      text:
        `{"insert":"planets","documents":[{"_id":"${id}","price":{"$numberDecimal":"${n}.50"},` +
        `"big":{"$numberLong":"${LONG}${n}"},"at":{"$date":"200${n}-01-01T00:00:00Z"},` +
        `"raw":{"$binary":{"base64":"AAA${n}","subType":"00"}},"only${n}":{"$numberLong":"1"}}]}`,
    }),
    read: (id) => ({ text: `{"_id":"${id}"}`, typed: true }),
    shown: '"$numberDecimal": "3.50"',
    added: '"only3":{"$numberLong":"1"}',
  },
  table: {
    name: { database: 'TablesDB', container: 'planets' },
    write: (id, n) => ({
      write: 'insert',
      text:
        `{"PartitionKey":"p","RowKey":"${id}","big@odata.type":"Edm.Int64","big":"${LONG}${n}",` +
        `"at@odata.type":"Edm.DateTime","at":"200${n}-01-01T00:00:00Z","raw@odata.type":"Edm.Binary",` +
        `"raw":"AAA${n}","share":${n}.0,"only${n}@odata.type":"Edm.Int64","only${n}":"1"}`,
    }),
    read: (id) => ({ text: `RowKey eq '${id}'`, typed: true }),
    shown: '"raw": "AAA3"',
    added: '"only3@odata.type":"Edm.Int64"',
  },
  cassandra: {
    name: { database: 'sample_cql', container: 'typed' },
    write: (id, n) => ({
      text:
        `INSERT INTO typed (pk, id, price, big, at, raw) ` +
        `VALUES ('${id}', '${id}', ${n}.50, ${LONG}${n}, '200${n}-01-01T00:00:00Z', 0x0${n})`,
    }),
    read: (id) => ({ text: `SELECT JSON * FROM typed WHERE pk = '${id}' AND id = '${id}'` }),
    shown: '"raw": "0x03"',
    added: '"price": 5.50',
  },
  gremlin: {
    name: { database: 'sample_graph', container: 'planets' },
    write: (id, n) => ({
      text:
        `g.addV('probe').property('id','${id}').property('kind','p').property('big',${LONG}${n})` +
        `.property(list,'tag','a','since',${n}).property(list,'tag','b').property('only${n}',1)`,
    }),
    read: (id) => ({
      text: `g.V('${id}').properties().order().by(key).by(value).project('k','v','m').by(key).by(value).by(valueMap())`,
    }),
    shown: `"@value": ${LONG}3`,
    added: '"only3"',
  },
};

const problems: string[] = [];
/** What each API read before the regions met, by API, id and version. */
const written = new Map<string, string>();
let server: Orrery;
let clients: SqlClient[];
let browser: Browser;
let page: Page;

const { click, see, type, confirm, submit } = actionsOn(() => page);
const card = (id) => page.locator('section', { has: page.getByRole('heading', { name: id, exact: true }) });
const choose = (id, name) => card(id).getByRole('button', { name, exact: true }).click();

async function manage(path, body?, method = 'POST') {
  const response = await fetch(server.management + path, { method, body: JSON.stringify(body) });
  expect(response.ok, await response.text()).toBe(true);
}

const ask = (client, api, body) =>
  client.ask('POST', `/_statements/${api}`, { body: { ...APIS[api].name, ...body } });

async function run(client, api, body) {
  const { status, json } = await ask(client, api, body);
  expect(status, json.message).toBe(200);
  return json.rows;
}

/** The item's text, without what changes at every write. */
async function read(client, api, id) {
  const rows = await run(client, api, APIS[api].read(id));
  const text = rows
    .map((row) => row['[json]'] ?? (typeof row === 'string' ? row : JSON.stringify(row)))
    .join();
  return text.replace(/"(odata\.etag|Timestamp)":"(\\.|[^"])*"/g, '');
}

async function writeItems(client, apis, n) {
  for (const api of apis)
    for (const id of IDS) {
      await run(client, api, APIS[api].write(id, n));
      written.set(`${api} ${id} ${n}`, await read(client, api, id));
    }
}

async function startServer(consistency, write = 'single') {
  server = await start({
    regions: ['West US', 'North Europe'],
    write,
    consistency,
    probeSeconds: 0,
  });
  clients = server.regions.map(({ endpoint }) => new SqlClient(endpoint));
  await page.goto(server.management);
}

async function stopServer() {
  await page.goto('about:blank');
  await Promise.all([...clients.map((client) => client.close()), server.stop()]);
}

/** West US writes while it is cut off, and North Europe writes after it has taken over. */
async function failOver(lose, win) {
  await server.quiesce();
  await manage('faults', { kind: 'cut', from: 'West US', to: 'North Europe' });
  await lose();
  await manage('regions/offline', { region: 'West US' });
  await win();
  await manage('faults', undefined, 'DELETE');
  await manage('regions/online', { region: 'West US' });
  await server.quiesce();
}

beforeAll(async () => {
  browser = await launchBrowser();
  page = await openPage(browser, problems);
});

afterEach(async ({ task }) => {
  if (task.result?.state === 'fail') {
    await screenshot(page, `failed-${task.name.replace(/\W+/g, '-')}`);
    await page.reload();
  }
  expect(problems.splice(0)).toEqual([]);
});

afterAll(() => browser?.close());

const visit = (api) =>
  page.goto(
    `${server.management}#/conflicts?${new URLSearchParams({ ...APIS[api].name, region: 'North Europe' })}`,
  );

async function resolveBy(id, choice) {
  await choose(id, choice);
  await confirm();
  await card(id).waitFor({ state: 'detached' });
}

async function resolveAll(api) {
  await visit(api);
  for (const id of IDS) await card(id).getByText(APIS[api].shown).waitFor();
  expect(await page.locator('main').textContent()).not.toMatch(/@bson|"\$[tv]"|\$pk|_pk|_value|_etag/);
  await choose('merged', 'Edit a merge');
  const lines = page.getByRole('textbox', { name: 'Merged item' }).locator('.cm-line');
  await lines.first().waitFor();
  await inspect(page, `conflicts-${api}`);
  await lines.last().scrollIntoViewIfNeeded();
  await type('Merged item', (await lines.allTextContents()).join('\n').replace(`${LONG}5`, '12345'));
  await resolveBy('merged', 'Save the merge');
  await resolveBy('kept', 'Keep the winner');
  await resolveBy('restored', 'Restore the loser');
  expect(await read(clients[1], api, 'kept')).toBe(written.get(`${api} kept 5`));
  expect(await read(clients[1], api, 'restored')).toBe(written.get(`${api} restored 3`));
  const merged = await read(clients[1], api, 'merged');
  expect(merged).toContain('12345');
  expect(merged).toContain(APIS[api].added);
}

describe('writes that lose to later ones', () => {
  const apis = ['mongo', 'table', 'gremlin'];
  async function write(client, n) {
    await writeItems(client, apis, n);
    const text = `g.V('Sun').addE('lights').to(g.V('Mars')).property('id','ray').property('lux',${n})`;
    await run(client, 'gremlin', { text });
  }

  beforeAll(async () => {
    await startServer('Session');
    await click('Load sample data');
    await see('Neptune');
    await failOver(
      () => write(clients[0], 3),
      () => write(clients[1], 5),
    );
  });
  afterAll(stopServer);

  test('are counted by container and cause', async () => {
    await visit('mongo');
    await see('sample_mongo / planets: 3 writes lost to a concurrent create or replace');
  });

  test.each(apis)('%s versions are shown, kept, restored and merged with their types', resolveAll);

  test('an edge is restored, but not over a winner that has changed', async () => {
    await visit('gremlin');
    await choose('ray', 'Restore the loser');
    await run(clients[1], 'gremlin', { text: "g.E('ray').property('lux',7)" });
    expect(await submit()).toContain('Another client changed this');
    await click('Cancel');
    await card('ray').getByText('"lux": 7').waitFor();
    await resolveBy('ray', 'Restore the loser');
    expect(await run(clients[1], 'gremlin', { text: "g.E('ray').values('lux')" })).toEqual([3]);
  });

  test.each([
    ['mongo', { stored: true, text: '[]' }],
    ['table', { stored: true, text: '{"id":"a","_etag":"b"}' }],
    ['table', { stored: true, text: '{"id":"a","_etag":"b","$pk":"p"}', write: 'insert' }],
    ['table', { write: 'create', container: 'fresh', text: 'fast' }],
    ['table', { write: 'create', container: 'fresh', text: 'manual 1' }],
    ['table', { write: 'create', container: 'fresh', text: '', readOnly: true }],
    ['table', { write: 'create', text: '' }],
  ])('a %s statement refuses %j', async (api, body) => {
    expect((await ask(clients[1], api, body)).status).toBe(400);
  });
});

// Cassandra rows merge by cell. Only the writes that a failover fences at Strong become conflicts.
describe('fenced writes', () => {
  const cql = (client, text) => run(client, 'cassandra', { text });
  const setOwner = (n) => `UPDATE typed SET owner = 'owner ${n}' WHERE pk = 'p'`;
  const DOCS = '/dbs/shop/colls/orders/docs';
  const headers = { 'x-ms-documentdb-partitionkey': '["p"]' };

  async function countLogged() {
    const ranges = await (await fetch(`${server.management}replication`)).json();
    return ranges
      .filter(({ region }) => region === 'West US')
      .reduce((sum, { vector }) => sum + (vector['West US'] ?? 0), 0);
  }

  beforeAll(async () => {
    await startServer('Strong');
    const [west, europe] = clients;
    const replication = "{'class': 'SimpleStrategy', 'replication_factor': 1}";
    await cql(west, `CREATE KEYSPACE sample_cql WITH replication = ${replication}`);
    const columns = 'pk text, id text, owner text STATIC, price decimal, big bigint, at timestamp, raw blob';
    await cql(west, `CREATE TABLE typed (${columns}, PRIMARY KEY (pk, id))`);
    await cql(west, "INSERT INTO typed (pk, id) VALUES ('p', 'row')");
    await writeItems(west, ['cassandra'], 3);
    await west.ask('POST', '/dbs', { body: { id: 'shop' } });
    await west.ask('POST', '/dbs/shop/colls', { body: { id: 'orders', partitionKey: { paths: ['/pk'] } } });
    await west.ask('POST', DOCS, { headers, body: { id: 'gone', pk: 'p' } });
    const lose = async () => {
      const before = await countLogged();
      const bodies = [...IDS.map((id) => APIS.cassandra.write(id, 3)), { text: setOwner(3) }];
      // Nobody acknowledges these writes.
      void Promise.allSettled([
        ...bodies.map((body) => ask(west, 'cassandra', body)),
        west.ask('DELETE', `${DOCS}/gone`, { headers }),
      ]);
      await vi.waitUntil(async () => (await countLogged()) === before + bodies.length + 1, {
        timeout: 60_000,
      });
    };
    await failOver(lose, () => writeItems(europe, ['cassandra'], 5).then(() => cql(europe, setOwner(5))));
  });
  afterAll(stopServer);

  test('Cassandra versions are shown, kept, restored and merged with their types', () =>
    resolveAll('cassandra'));

  test("a partition's static columns are restored on their own", async () => {
    await visit('cassandra');
    await card('p').getByText('"owner": "owner 3"').waitFor();
    await resolveBy('p', 'Restore the loser');
    const text = "SELECT id, owner FROM typed WHERE pk = 'p'";
    expect(await run(clients[1], 'cassandra', { text })).toEqual([{ id: 'row', owner: 'owner 3' }]);
  });

  test('a delete is restored', async () => {
    await page.goto(`${server.management}#/conflicts?database=shop&container=orders&region=North+Europe`);
    await resolveBy('gone', 'Restore the loser');
    expect((await clients[1].ask('GET', `${DOCS}/gone`, { headers })).status).toBe(404);
  });
});

describe('races between write regions', () => {
  const mongo = (at, command) => run(clients[at], 'mongo', { text: JSON.stringify(command) });
  const update = (at, q, $set) => mongo(at, { update: 'planets', updates: [{ q, u: { $set } }] });

  beforeAll(async () => {
    await startServer('Session', 'multi');
    await mongo(0, { createIndexes: 'planets', indexes: [{ key: { name: 1 }, name: 'name', unique: true }] });
    const documents = ['bo', 'cy', 'di'].map((name) => ({ _id: name, name, credit: 500 }));
    await mongo(0, { insert: 'planets', documents });
    await server.quiesce();
    await manage('homes', { database: 'sample_mongo', merge: true });
    await manage('faults', { kind: 'isolate', region: 'West US' });
    await update(0, { _id: 'bo' }, { name: 'zed' });
    await update(0, { _id: 'di', credit: 500 }, { name: 'bo' });
    await update(1, { _id: 'di', credit: 500 }, { credit: 0 });
    await update(1, { _id: 'cy' }, { name: 'zed' });
    await server.quiesce();
    await visit('mongo');
  });
  afterAll(stopServer);

  test('a hidden document is brought back under a name that is free', async () => {
    await card('bo').getByText('Hidden', { exact: true }).waitFor();
    await inspect(page, 'conflicts-hidden');
    await choose('bo', 'Bring the item back');
    expect(await submit()).toContain('duplicate key');
    await click('Cancel');
    await type('Hidden item', '{"_id":"bo","name":"bob","credit":500}');
    await resolveBy('bo', 'Bring the item back');
    await server.quiesce();
    expect(await read(clients[0], 'mongo', 'bo')).toContain('"bob"');
  });

  test('the page names the container whose conditions have raced', async () => {
    const races = page.getByRole('region', { name: 'Races of conditions' });
    expect(await races.textContent()).toMatch(/sample_mongo \/ planets: at least \d conditional write/);
    expect(await races.locator('code').textContent()).toMatch(/^orrery home sample_mongo\/planets \S/);
  });

  test('a home is set from the advice, moved on the map and removed on the container', async () => {
    const { act, see } = actionsOn(() => page);
    const [first, second] = server.regions.map(({ name }) => name);
    await inspect(page, 'homes-advice');
    await act('Set a home for sample_mongo / planets');
    await see(`Its home is now ${first}.`);
    await page.goto(`${server.management}#/map`);
    await act('Change the home of sample_mongo / planets', { 'One region decides': [`home ${second}`] });
    await see(`${second} · 1 home`);
    await page.getByTitle(`${first}, `).click();
    await act('Set a home here', { 'Database or container': ['sample_mongo'] });
    await see(`${first} · decider · 1 home`);
    await inspect(page, 'homes-map');
    await page.goto(`${server.management}#/data?database=sample_mongo&container=planets&tab=settings`);
    await see(`home in ${second}`);
    await act('Change who decides', { 'One region decides': ['merge'] });
    await see('merges all writes');
    await see(`The decider is ${first}.`);
    await act('Change who decides', { 'One region decides': [''] });
    await see(`Home in ${first}, from the database`);
    await inspect(page, 'homes-container');
    expect(await (await fetch(new URL('homes', server.management))).json()).toEqual([
      { database: 'sample_mongo', region: first },
    ]);
  });
});
