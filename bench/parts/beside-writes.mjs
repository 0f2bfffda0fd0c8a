// Small queries beside writes, and a queue that is consumed: NoSQL beside PostgreSQL, and MongoDB beside mongod.
import assert from 'node:assert/strict';
import { settled } from '../../conformance/harness/process-figures.mjs';
import { Comparison, targetsOf, WARM_CALLS } from '../lib/comparison.mjs';
import { startMongoTargets } from '../lib/mongo-targets.mjs';
import { orderOf, scatteredIn } from '../lib/orders.mjs';
import { Postgres } from '../lib/postgres.mjs';
import { number } from '../lib/report.mjs';
import { idOf, keyOf } from '../lib/requests.mjs';
import { disposeAll, startBuilds } from '../lib/servers.mjs';
import { SqlClient } from '../lib/sql-client.mjs';
import { makeContainer, makeDatabase } from '../lib/wire.mjs';
import { NO_POSTGRES } from './postgres-queries.mjs';

const BATCH = 1_000;

/** An order that is a job too. The job with the lowest `due` is the head of the queue. */
const jobOf = (n, count, changes) => ({ ...orderOf(n, count), due: n, ...changes });

/**
 * @typedef {object} Orders One server's orders. With `isParsed`, a read returns its order.
 * @property {(email: string, isParsed?: boolean) => Promise<any>} byEmail
 * @property {(isParsed?: boolean) => Promise<any>} head
 * @property {(n: number, changes: object) => Promise<unknown>} replace
 */

/** @param {Comparison} comparison @param {{ client: Orders }[]} targets @param {number} count */
async function measure(comparison, targets, count) {
  const scattered = scatteredIn(count);
  const emailOf = (n) => orderOf(scattered(n), count).email;
  const besideWrites = (read) => (orders, n) =>
    n % 3 === 0 ? orders.replace(scattered(n / 3), { total: n }) : read(orders, n);
  const query = {
    'equality beside writes': besideWrites((orders, n) => orders.byEmail(emailOf(n))),
    'head of a queue beside writes': besideWrites((orders) => orders.head()),
  };
  await comparison.measure(targets, { query }, { isWrite: true, countMin: 2 * WARM_CALLS });
  let takenCount = 0;
  const take = async (orders, n) => {
    takenCount = n + 1;
    await orders.head();
    await orders.replace(n % count, { due: count + n });
  };
  await comparison.measure(
    targets,
    { query: { 'a take from a consumed queue': take } },
    { isWrite: true, callers: 1, countMin: WARM_CALLS },
  );
  for (const { name, client } of targets) {
    assert.equal((await client.head(true)).due, takenCount, `${name}: the head of the queue`);
    assert.equal((await client.byEmail(emailOf(1), true)).email, emailOf(1), `${name}: the equality`);
  }
  return comparison.finish(targets);
}

const textOf = (n, count, changes) =>
  JSON.stringify({ id: idOf(n), pk: keyOf(n), ...jobOf(n, count, changes) });

/** @returns {Promise<Orders>} */
async function loadNoSql({ port }, count) {
  await makeDatabase(port);
  const client = new SqlClient(port, await makeContainer(port, 'orders'));
  const read = async (request, isParsed) =>
    isParsed ? (await client.rows(request))[0] : client.send(request);
  const replace = (n, changes) => client.send(client.writeRequest(n, textOf(n, count, changes), true));
  let next = 0;
  const create = async () => {
    for (let n = next++; n < count; n = next++) await replace(n);
  };
  await Promise.all(Array.from({ length: 32 }, create));
  return {
    byEmail: (email, isParsed) =>
      read(client.queryRequest('SELECT * FROM c WHERE c.email = @p', email), isParsed),
    head: (isParsed) =>
      read(client.queryRequest('SELECT TOP 1 * FROM c WHERE c.due >= 0 ORDER BY c.due'), isParsed),
    replace,
  };
}

/** @returns {Promise<Orders>} */
async function loadPostgres(postgres, count) {
  const [email, due] = ["(doc->>'email')", "((doc->'due')::int)"];
  const indexes = [`(${email})`, `(${due})`];
  await postgres.load({ type: 'jsonb', count, rowOf: (n) => [idOf(n), textOf(n, count)], indexes });
  const read = async (text, values, isParsed) => {
    const rows = await postgres.query(text, values);
    return isParsed && JSON.parse(rows[0][0]);
  };
  return {
    byEmail: (value, isParsed) => read(`SELECT doc FROM items WHERE ${email} = $1`, [value], isParsed),
    head: (isParsed) => read(`SELECT doc FROM items WHERE ${due} >= 0 ORDER BY ${due} LIMIT 1`, [], isParsed),
    replace: (n, changes) =>
      postgres.query('UPDATE items SET doc = $2 WHERE id = $1 RETURNING doc', [
        idOf(n),
        textOf(n, count, changes),
      ]),
  };
}

/** @param {number} count @param {import('../parts.mjs').Settings} settings */
export async function measureNoSqlBesideWrites(count, settings) {
  const comparison = new Comparison(
    `NoSQL beside writes, ${number(count, 0)} orders`,
    'PostgreSQL',
    settings,
  );
  if (settings.postgres === undefined) return comparison.skip(NO_POSTGRES);
  const [servers, postgres] = await Promise.all([startBuilds(), Postgres.start(settings.postgres)]);
  try {
    const { pid, checkpoint } = postgres;
    const peer = { name: 'PostgreSQL', pid, checkpoint, client: await loadPostgres(postgres, count) };
    const targets = await targetsOf(servers, (server) => loadNoSql(server, count), peer);
    await Promise.all(servers.map((server) => settled(server.pid)));
    return await measure(comparison, targets, count);
  } finally {
    await Promise.all([disposeAll(servers), postgres.dispose()]);
  }
}

/** @returns {Promise<Orders>} */
async function loadMongo(db, count) {
  const orders = db.collection('orders');
  await orders.createIndexes([{ key: { email: 1 } }, { key: { due: 1 } }]);
  for (let first = 0; first < count; first += BATCH) {
    const length = Math.min(BATCH, count - first);
    await orders.insertMany(
      Array.from({ length }, (_, at) => ({ _id: first + at, ...jobOf(first + at, count) })),
    );
  }
  return {
    byEmail: (email, isParsed) => orders.findOne({ email }, { raw: !isParsed }),
    head: (isParsed) => orders.findOne({ due: { $gte: 0 } }, { sort: { due: 1 }, raw: !isParsed }),
    replace: (n, changes) => orders.replaceOne({ _id: n }, jobOf(n, count, changes)),
  };
}

/** @param {number} count @param {import('../parts.mjs').Settings} settings */
export async function measureMongoBesideWrites(count, settings) {
  const comparison = new Comparison(
    `MongoDB beside writes, ${number(count, 0)} documents`,
    'mongod',
    settings,
  );
  const skipped = comparison.skipWithout('mongod');
  if (skipped) return skipped;
  const targets = await startMongoTargets((db) => loadMongo(db, count));
  await Promise.all(targets.map(({ pid }) => settled(pid)));
  return measure(comparison, targets, count);
}
