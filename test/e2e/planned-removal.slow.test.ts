import { expect, test } from 'vitest';
import { ownServers } from './kit/own-servers.ts';
import { manage, pause, ServerProcess } from './kit/server-process.ts';
import { keyHeader, SqlClient } from './kit/sql-client.ts';

const DOCS = '/dbs/d/colls/c/docs';
const IDS = ['a', 'b', 'c', 'd'];
const own = ownServers();

test('a region that is removed first answers the writes that it has sent to their home', async () => {
  const { server, ready } = await ServerProcess.start(
    '--regions=West,North',
    '--workers=2',
    '--data',
    own.data,
  );
  own.running.push(server);
  const [west, north] = ready.regions.map(({ endpoint }) => new SqlClient(endpoint));
  own.clients.push(west, north);
  const post = async (path, body) =>
    expect((await manage(ready, 'POST', path, body)).status, path).toBeLessThan(300);
  await west.makeContainer('d', 'c', 13_000);
  await post('/homes', { database: 'd', container: 'c', region: 'West' });
  for (const id of IDS) await north.create(DOCS, id, { n: 0 });
  await post('/faults', { kind: 'delay', from: 'West', to: 'North', ms: 1_500 });

  const body = { operations: [{ op: 'incr', path: '/n', value: 1 }] };
  const headers = { 'user-agent': 'cosmos-netstandard-sdk/3.64.0' };
  const add = (id) =>
    north.ask('PATCH', `${DOCS}/${id}`, { body, headers: { ...headers, ...keyHeader(id) } });
  const removal = post('/regions/remove', { region: 'North' });
  const answers = [];
  for (let isOver = false; !isOver; isOver = await Promise.race([removal.then(() => true), pause(50)]))
    answers.push(add(IDS[answers.length % IDS.length]).then(({ status }) => status, String));
  const statuses = await Promise.all(answers);
  // Only a request that the region has refused may meet its end.
  const accepted = statuses.slice(0, statuses.indexOf(403));
  expect(new Set(accepted)).toEqual(new Set([200]));
  const counts = await Promise.all(IDS.map(async (id) => (await west.read(DOCS, id)).json.n));
  expect(counts.reduce((sum, n) => sum + n)).toBe(statuses.filter((status) => status === 200).length);
});
