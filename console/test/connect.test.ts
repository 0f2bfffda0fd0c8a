/** Runs the Node.js programs that the Connect page shows. The external suite `connect` runs the others. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { SqlClient } from '../../test/e2e/kit/sql-client.ts';
import { inspectBothWidths } from './browser.ts';
import { startEditing } from './editing.ts';

const { server, page, clients, visit, click, see } = await startEditing({
  regions: ['West US', 'North Europe'],
  write: 'multi',
});

async function run(params): Promise<string> {
  await visit(params, 'connect');
  await click('Copy the snippet');
  await see('Done');
  const code = await page.evaluate(() => navigator.clipboard.readText());
  expect(code).toContain(`from "${/npm install (\S+)/.exec(code)[1]}"`);
  const argv = ['--input-type=module', '--eval', code];
  return (await promisify(execFile)(process.execPath, argv, { cwd: 'conformance' })).stdout;
}

test('without a graph, the page offers the sample data, also once a database exists', async () => {
  await clients.mongo.db('own').createCollection('things');
  await visit({ api: 'gremlin' }, 'connect');
  await see('There is no graph yet');
  await inspectBothWidths(page, 'connect-no-graph');
  await click('Load sample data');
  await see('/dbs/sample_graph/colls/planets');
  await see('Done');
  await inspectBothWidths(page, 'connect');
});

test.each([
  ['sql', 'total: 42'],
  ['mongo', 'posts: 1'],
  ['cassandra', 'keyspace: sample_cql'],
  ['gremlin', 'vertices: 17'],
  ['table', 'total: 42'],
])('the program for %s prints %s', async (api, printed) => {
  expect(await run({ api })).toContain(printed);
});

test('the program for one region writes there', async () => {
  await server.quiesce();
  await server.fault({ kind: 'isolate', region: 'North Europe' });
  const [near, far] = server.regions.map(({ endpoint }) => new SqlClient(endpoint));
  const etagIn = async (client) =>
    (await client.ask('GET', '/dbs/shop/colls/orders/docs')).json.Documents[0]._etag;
  const before = await etagIn(near);
  expect(await run({ api: 'sql', region: 'North Europe' })).toContain('total: 42');
  expect([await etagIn(near), await etagIn(far)].map((etag) => etag === before)).toEqual([true, false]);
  expect(await run({ api: 'mongo', region: 'North Europe' })).toContain('posts: 2');
  expect(await clients.mongo.db('blog').collection('posts').find().toArray()).toHaveLength(1);
  await Promise.all([near.close(), far.close()]);
});
