// The Cassandra API beside Apache Cassandra, with the same table and prepared statements.

import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { startCassandra } from '../../conformance/harness/cassandra-server.mjs';
import { settled } from '../../conformance/harness/process-figures.mjs';
import { Comparison, targetsOf, WARM_CALLS } from '../lib/comparison.mjs';
import { number } from '../lib/report.mjs';
import { disposeAll, startBuilds } from '../lib/servers.mjs';

const { Client } = createRequire(new URL('../../conformance/harness/', import.meta.url))('cassandra-driver');

const PARTITION_SIZE = 100;
const CALLERS = 32;
const JVM_WARM_UP_TURNS = 40;
const STATEMENTS = {
  read: 'SELECT pk, n, price, filler FROM ks.rows WHERE pk = ? AND n = ?',
  newest: 'SELECT pk, n, price, filler FROM ks.rows WHERE pk = ? LIMIT 1',
  slice: 'SELECT pk, n, price, filler FROM ks.rows WHERE pk = ? AND n >= ?',
  average: 'SELECT avg(price) FROM ks.rows WHERE pk = ?',
  insert: 'INSERT INTO ks.rows (pk, n, price, filler) VALUES (?, ?, ?, ?)',
};

const keyOf = (n) => `p${Math.floor(n / PARTITION_SIZE)}`;
const rowOf = (n) => [keyOf(n), n, n + 0.5, `${n}`.padEnd(900, ' filler')];
const partitionFrom = (first) => Array.from({ length: PARTITION_SIZE }, (_, at) => rowOf(first + at));
const drivers = [];

/** Returns a function that runs one of `STATEMENTS`. */
async function load({ contactPoint, localDataCenter, username, password }, firsts) {
  const driver = new Client({
    contactPoints: [contactPoint],
    localDataCenter,
    credentials: username && { username, password },
    queryOptions: { prepare: true },
  });
  drivers.push(driver);
  await driver.execute(
    "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
  );
  await driver.execute(`CREATE TABLE ks.rows (pk text, n int, price double, filler text, PRIMARY KEY (pk, n))
    WITH CLUSTERING ORDER BY (n DESC)`);
  for (const first of firsts)
    await driver.batch(partitionFrom(first).map((params) => ({ query: STATEMENTS.insert, params })));
  return async (name, values) => (await driver.execute(STATEMENTS[name], values)).rows;
}

/** Reads every row once, which also warms the caches. */
async function checkRows(run, firsts) {
  const asText = (found) => found.map((row) => Object.values(row).join());
  for (const first of firsts)
    assert.deepEqual(asText(await run('slice', [keyOf(first), 0])), asText(partitionFrom(first).reverse()));
  assert.deepEqual(asText(await run('read', [keyOf(1), 1])), asText([rowOf(1)]));
  assert.deepEqual(asText(await run('newest', [keyOf(0)])), asText([rowOf(PARTITION_SIZE - 1)]));
}

/** Runs the operations in turn. Until the JVM has compiled their paths, its compiler costs more than they do. */
async function warmUp(run, operations, seconds) {
  const endMs = performance.now() + JVM_WARM_UP_TURNS * seconds * 1_000;
  for (let n = 0; performance.now() < endMs; n += CALLERS) {
    const operation = operations[(n / CALLERS) % operations.length];
    await Promise.all(Array.from({ length: CALLERS }, (_, caller) => operation(run, n + caller)));
  }
}

/** @param {number} rows @param {import('../parts.mjs').Settings} settings */
export async function measureCassandra(rows, settings) {
  const comparison = new Comparison(`Cassandra, ${number(rows, 0)} rows`, 'Cassandra', settings);
  const skipped = comparison.skipWithoutCassandra();
  if (skipped) return skipped;
  const firsts = Array.from({ length: rows / PARTITION_SIZE }, (_, index) => index * PARTITION_SIZE);
  const scattered = (n) => (n * 7919) % rows;
  const [servers, peer] = await Promise.all([startBuilds(), startCassandra()]);
  try {
    const theirs = { name: 'Cassandra', pid: peer.pid, client: await load(peer, firsts) };
    const targets = await targetsOf(servers, ({ apis }) => load(apis.cassandra, firsts), theirs);
    for (const { client } of targets) await checkRows(client, firsts);
    const reads = {
      point: { 'point read': (run, n) => run('read', [keyOf(scattered(n)), scattered(n)]) },
      query: {
        'newest row': (run, n) => run('newest', [keyOf(scattered(n))]),
        '100 rows': (run, n) => run('slice', [keyOf(scattered(n)), 0]),
      },
      aggregate: { 'avg() of 100 rows': (run, n) => run('average', [keyOf(scattered(n))]) },
    };
    const rewrite = (run, n) => run('insert', rowOf(scattered(n)));
    await warmUp(
      targets[1].client,
      [rewrite, ...Object.values(reads).flatMap(Object.values)],
      settings.seconds,
    );
    await Promise.all(targets.map(({ pid }) => settled(pid)));
    await comparison.measure(targets, reads, { countMin: WARM_CALLS });
    const insert = (run, n) => run('insert', rowOf(rows + n));
    await comparison.measure(targets, { point: { insert } }, { isWrite: true });
    return comparison.finish(targets);
  } finally {
    await Promise.all(drivers.map((driver) => driver.shutdown()));
    await Promise.all([disposeAll(servers), peer.stop()]);
  }
}
