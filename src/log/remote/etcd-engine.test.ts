/** Against a mock of etcd's gateway. `conformance/cluster/etcd.test.ts` has the real one. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { loadLogEngine } from './open-engine.ts';

async function healthOf({ version = '3.5.14', revision = 5, compacted = 0, query = '' }) {
  const server = createServer(async (request, response) => {
    if (request.url === '/version') return response.end(JSON.stringify({ etcdserver: version }));
    const asked = (await json(request)).revision ?? revision;
    if (asked >= compacted) return response.end(JSON.stringify({ header: { revision: `${revision}` } }));
    response.writeHead(400).end('{"error":"etcdserver: mvcc: required revision has been compacted"}');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const engine = (await loadLogEngine(`etcd://127.0.0.1:${server.address().port}${query}`))({ stream: 's' });
  onTestFinished(() => {
    engine.close();
    server.close();
  });
  return (await engine.health()).warnings;
}

test.each([
  [{ version: '3.4.23' }, 'etcd 3.4.23 is fit for trials only; use 3.5.14'],
  [{ version: '3.5.9' }, 'etcd 3.5.9 '],
  [{ revision: 100_001 }, '--auto-compaction-retention 1h'],
  [{ revision: 900_000, compacted: 700_000 }, '--auto-compaction-retention 1h'],
  [{ query: '?cacert=ca.pem' }, "'cacert' in etcd's URL has no effect"],
])('etcd with %j gets a warning', async (state, text) => {
  expect(await healthOf(state)).toEqual([expect.stringContaining(text)]);
});

test.each([{}, { version: '3.10.0' }, { revision: 100_000 }, { revision: 900_000, compacted: 890_000 }])(
  'etcd with %j gets no warning',
  async (state) => expect(await healthOf(state)).toEqual([]),
);

test('a password that is not percent-encoded is refused, and not repeated', async () => {
  const open = await loadLogEngine('etcd://root:100%@127.0.0.1:1');
  expect(() => open({ stream: 's' })).toThrow(/^write a % in etcd's user or password as %25$/);
});
