/** Restores with expiry switched off, and across clocks that differed. */
import { setTimeout as pause } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { backup, restore } from '../../../src/cli/backup-commands.ts';
import { DOCS, run, scratchFolders, serve } from '../server/managed-server.ts';

const folder = scratchFolders();
const PATIENT = { timeout: 30_000 };

async function moment() {
  await pause(3);
  const at = new Date().toISOString();
  await pause(3);
  return at;
}

async function backUp({ management }) {
  const from = folder();
  expect(await run(backup, '--to', from, '--management', management)).toMatchObject({ code: 0 });
  return async (...flags) => {
    const data = folder();
    const { code, output } = await run(restore, '--from', from, '--data', data, ...flags);
    expect(code, output).toBe(0);
    return { data, output };
  };
}

function statementsOf({ client }) {
  const execute = async (api, database, text) => {
    const answer = await client.ask('POST', `/_statements/${api}`, {
      body: { database, container: 'c', text },
    });
    expect(answer.status, answer.text).toBe(200);
    return answer.json.rows;
  };
  return {
    mongo: (command) => execute('mongo', 'm', JSON.stringify(command)),
    cql: (text) => execute('cassandra', '', text),
    gremlin: (text) => execute('gremlin', 'd', text),
  };
}

test('--disable-ttl keeps what lived at the restored moment, until a TTL is set again', async () => {
  const live = await serve('--ephemeral', '--regions', 'A');
  const { mongo, cql, gremlin } = statementsOf(live);
  const definition = { id: 'c', partitionKey: { paths: ['/pk'] }, defaultTtl: 600 };
  await live.client.ask('POST', '/dbs', { body: { id: 'd' } });
  await live.client.ask('POST', '/dbs/d/colls', { body: definition });
  await live.client.create(DOCS, 'default');
  await live.client.create(DOCS, 'own', { ttl: 300 });
  await gremlin("g.addV().property('id', 'v').property('pk', 'v').property('ttl', 300)");
  for (const name of ['at', '_ts']) {
    await mongo({ createIndexes: name, indexes: [{ name, key: { [name]: 1 }, expireAfterSeconds: 600 }] });
    await mongo({ insert: name, documents: [{ _id: 1, at: { $date: new Date().toISOString() } }] });
  }
  await cql("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
  await cql('CREATE TABLE k.t (id int PRIMARY KEY, v int, gone int) WITH default_time_to_live = 600');
  await cql('CREATE INDEX ON k.t (v)');
  await cql('INSERT INTO k.t (id, v) VALUES (1, 7)');
  await cql('UPDATE k.t USING TTL 1 SET gone = 1 WHERE id = 1');
  await expect.poll(() => cql('SELECT gone FROM k.t'), PATIENT).toEqual([{ gone: null }]);
  const at = await moment();
  const { data } = await (await backUp(live))('--at', at, '--disable-ttl');

  const restored = await serve('--data', data);
  const later = statementsOf(restored);
  const skew = { kind: 'skew', region: 'A', ms: 800_000 };
  expect((await restored.ask('POST /faults', { body: skew })).status).toBe(200);
  const itemCount = async () => (await restored.client.ask('GET', DOCS)).json._count;
  expect(await itemCount()).toBe(3);
  expect(await later.gremlin("g.V('v').id()")).toEqual(['v']);
  for (const name of ['at', '_ts']) {
    await later.mongo({ createIndexes: name, indexes: [{ name: 'x', key: { x: 1 } }] });
    expect(JSON.stringify(await later.mongo({ listIndexes: name }))).not.toContain('expireAfterSeconds');
    expect(await later.mongo({ find: name })).toHaveLength(1);
  }
  await later.cql('ALTER TABLE k.t ADD more int');
  await later.cql('DELETE more FROM k.t WHERE id = 1 IF v = 7');
  expect(await later.cql('SELECT v, gone, TTL(v) AS t FROM k.t')).toEqual([{ v: 7, gone: null, t: null }]);
  expect(await later.cql('SELECT SUM(v) AS s FROM k.t WHERE v = 7')).toEqual([{ s: 7 }]);

  await restored.client.ask('PUT', '/dbs/d/colls/c', { body: definition });
  await later.mongo({ collMod: '_ts', index: { name: '_ts', expireAfterSeconds: 600 } });
  await later.cql('ALTER TABLE k.t WITH default_time_to_live = 0');
  await expect.poll(itemCount, PATIENT).toBe(0);
  await expect.poll(() => later.mongo({ find: '_ts' }), PATIENT).toEqual([]);
  expect(await later.cql('SELECT v FROM k.t')).toEqual([]);
  expect((await restored.client.ask('GET', '/dbs/k/colls/t')).json.defaultTtl).toBe(-1);
});

test.each([
  ['A,B', 'B', 28_000],
  ['A,B', 'A', -28_000],
  ['A', 'A', 600_000],
])('of the regions %s, %s is off by %i ms: a restore to that time warns', async (regions, region, ms) => {
  const flags = ['--data', folder(), '--regions', regions];
  const live = await serve(...flags);
  await live.client.makeContainer('d', 'c');
  const early = await moment();
  expect((await (await backUp(live))('--at', early)).output).not.toContain('clocks');
  await live.ask('POST /faults', { body: { kind: 'skew', region, ms } });
  await live.connect(live.regions.at(-1).endpoint).create(DOCS, 'first');
  await expect.poll(async () => (await live.client.read(DOCS, 'first')).status, PATIENT).toBe(200);
  await live.client.create(DOCS, 'second');
  const at = await moment();
  await live.close();

  const restoreWith = await backUp(await serve(...flags));
  const { output } = await restoreWith('--at', at);
  const seconds = Number(/clocks differed by at least (\S+) s/.exec(output)?.[1]);
  expect((1000 * seconds) / Math.abs(ms), output).toBeCloseTo(1, 0);
  expect((await restoreWith()).output).not.toContain('clocks');
});
