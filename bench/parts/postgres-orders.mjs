// An application's queries of the NoSQL API beside PostgreSQL, which has an index for each indexed condition.
import assert from 'node:assert/strict';
import { settled } from '../../conformance/harness/process-figures.mjs';
import { Comparison, targetsOf, WARM_CALLS } from '../lib/comparison.mjs';
import { orderOf, scatteredIn, TENANTS } from '../lib/orders.mjs';
import { Postgres } from '../lib/postgres.mjs';
import { number } from '../lib/report.mjs';
import { idOf, keyOf } from '../lib/requests.mjs';
import { disposeAll, startBuilds } from '../lib/servers.mjs';
import { SqlClient } from '../lib/sql-client.mjs';
import { makeContainer, makeDatabase } from '../lib/wire.mjs';
import { NO_POSTGRES } from './postgres-queries.mjs';

const POLICY = {
  includedPaths: [{ path: '/*' }],
  excludedPaths: [{ path: '/coupon/?' }],
  compositeIndexes: [[{ path: '/priority', order: 'descending' }, { path: '/at' }]],
};
const [EMAIL, AT, PRIORITY] = ["lower(doc->>'email')", "(doc->>'at')", "((doc->'priority')::int)"];
const INDEXES = [EMAIL, "(doc->>'tenant')", "(doc->>'state')", AT, `${PRIORITY} DESC, ${AT}`];

/** Each is Orrery's query, PostgreSQL's, and the value of their parameter in the n-th call. */
function queriesOver(count, isCached) {
  const scattered = scatteredIn(count);
  const indexed = {
    'equality that ignores case': [
      'SELECT * FROM c WHERE STRINGEQUALS(c.email, @p, true)',
      `SELECT doc FROM items WHERE ${EMAIL} = lower($1)`,
      (n) => `customer${scattered(n)}@EXAMPLE.test`,
    ],
    'latest 20 of a tenant, no composite index': [
      'SELECT TOP 20 * FROM c WHERE c.tenant = @p ORDER BY c.at DESC',
      `SELECT doc FROM items WHERE doc->>'tenant' = $1 ORDER BY ${AT} DESC LIMIT 20`,
      (n) => `t${n % TENANTS}`,
    ],
    'head of a job queue, composite index': [
      'SELECT TOP 1 * FROM c WHERE c.state = @p ORDER BY c.priority DESC, c.at',
      `SELECT doc FROM items WHERE doc->>'state' = $1 ORDER BY ${PRIORITY} DESC, ${AT} LIMIT 1`,
      () => 'open',
    ],
  };
  const scans = {
    'equality, no index': [
      'SELECT * FROM c WHERE c.coupon = @p',
      "SELECT doc FROM items WHERE doc->>'coupon' = $1",
      () => 'k7',
    ],
  };
  if (!isCached) return { 'equality, no index, beyond the cache': scans['equality, no index'] };
  // The scan comes first, because it fills PostgreSQL's cache.
  return { ...scans, ...indexed };
}

/** A comparison; see `lib/ratios.mjs`. With `cacheMb`, both servers get that much cache, and only scan. */
export async function measurePostgresOrders(count, settings, cacheMb) {
  const [installed, peer] = [settings.postgres, 'PostgreSQL'];
  const title = `NoSQL, ${number(count, 0)} orders${cacheMb ? `, a cache of ${cacheMb} MB` : ''}`;
  const comparison = new Comparison(title, peer, settings);
  if (installed === undefined) return comparison.skip(NO_POSTGRES);
  const [servers, postgres] = await Promise.all([
    startBuilds({ flags: cacheMb && ['--cache-size', `${cacheMb}MB`] }),
    Postgres.start(installed, cacheMb && [`shared_buffers=${cacheMb}MB`]),
  ]);
  try {
    const clients = await load(servers, postgres, count);
    const client = clients.get(servers[0]);
    const senderTo =
      (server) =>
      ([sql], value) =>
        clients.get(server).send(client.queryRequest(sql, value));
    const peerTarget = {
      name: peer,
      pid: postgres.pid,
      client: ([, sql], value) => postgres.query(sql, [value]),
    };
    const targets = await targetsOf(servers, senderTo, peerTarget);
    const operations = {};
    for (const [name, [ours, theirs, parameterOf]] of Object.entries(
      queriesOver(count, cacheMb === undefined),
    )) {
      const found = await client.rows(client.queryRequest(ours, parameterOf(1)));
      const expected = (await postgres.query(theirs, [parameterOf(1)])).map(([text]) => JSON.parse(text));
      assert.deepEqual(idsOf(found), idsOf(expected), `${name}: the results differ`);
      operations[name] = (send, n) => send([ours, theirs], parameterOf(n));
    }
    await comparison.measure(targets, { query: operations }, { callers: 1, countMin: WARM_CALLS });
    return comparison.finish(targets);
  } finally {
    await Promise.all([disposeAll(servers), postgres.dispose()]);
  }
}

const idsOf = (items) => items.map(({ id }) => id).sort();

/** Returns a client for each server. */
async function load(servers, postgres, count) {
  const textOf = (n) => JSON.stringify({ id: idOf(n), pk: keyOf(n), ...orderOf(n, count) });
  const clients = new Map();
  const fill = async (server) => {
    const { port } = server;
    await makeDatabase(port);
    const client = new SqlClient(port, await makeContainer(port, 'orders', { indexingPolicy: POLICY }));
    clients.set(server, client);
    let next = 0;
    const create = async () => {
      for (let n = next++; n < count; n = next++) await client.send(client.writeRequest(n, textOf(n), false));
    };
    await Promise.all(Array.from({ length: 32 }, create));
  };
  const fillCache = async (client) => {
    for (let n = 0; n < TENANTS; n++)
      await client.send(client.queryRequest('SELECT c.coupon FROM c WHERE c.tenant = @p', `t${n}`));
  };
  const indexes = INDEXES.map((columns) => `(${columns})`);
  await Promise.all([
    ...servers.map(fill),
    postgres.load({ type: 'jsonb', count, rowOf: (n) => [idOf(n), textOf(n)], indexes }),
  ]);
  await Promise.all(servers.map(({ pid }) => settled(pid)));
  await Promise.all([...clients.values()].map(fillCache));
  return clients;
}
