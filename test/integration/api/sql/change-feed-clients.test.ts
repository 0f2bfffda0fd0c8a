// What particular clients need of the change feed and of a point read.
import { afterEach, beforeEach, expect, test } from 'vitest';
import { raiseClusterVersion } from '../../../../src/account/index.ts';
import { EngineDeployment } from '../../../kit/engine-deployment.ts';
import { DOCS, KEY_P, sqlClient } from '../../../kit/sql-client.ts';

let deployment: EngineDeployment;
let client: ReturnType<typeof sqlClient>;
beforeEach(async () => {
  deployment = await EngineDeployment.open({ regions: ['A'] });
  client = sqlClient(deployment);
});
afterEach(() => deployment.close());

const changes = (headers = {}) => client.send(`GET ${DOCS}`, '', { 'a-im': 'Incremental Feed', ...headers });

async function fill(count, keyOf = (_id) => 'p') {
  for (let id = 0; id < count; id++) await client.upsert({ id: `${id}`, pk: keyOf(id) });
}

test('the wire format of 2021-09-15 wraps the latest versions too', async () => {
  await deployment.makeContainer();
  await fill(1);
  const [item] = (await changes()).json.Documents;
  const wrapped = await changes({ 'x-ms-cosmos-changefeed-wire-format-version': '2021-09-15' });
  expect(wrapped.json.Documents).toEqual([{ current: item, metadata: { lsn: 1, crts: item._ts } }]);
});

test('the ETag of a deleted container is refused by its successor', async () => {
  await raiseClusterVersion(deployment.directory);
  const agent = { 'user-agent': 'azure-cosmos-js/4.9.0' };
  await deployment.makeContainer();
  await fill(2);
  const { etag } = (await changes(agent)).headers;
  expect(Number(JSON.parse(etag))).toBe(2);
  expect((await changes({ ...agent, 'if-none-match': etag })).status).toBe(304);
  await client.send('DELETE /dbs/d');
  await deployment.makeContainer();
  await fill(3);
  const refused = await changes({ ...agent, 'if-none-match': etag });
  expect([refused.status, refused.text]).toEqual([400, expect.stringContaining('of a deleted one')]);
});

test('a point read gives the LSN of the last write to the item, also from the store', async () => {
  await deployment.makeContainer();
  await fill(3);
  const lsn = async () => (await client.send(`GET ${DOCS}/1`, '', KEY_P)).headers['x-ms-item-lsn'];
  expect(await lsn()).toBe('2');
  await deployment.region(0).host.drain();
  expect(await lsn()).toBe('2');
});
