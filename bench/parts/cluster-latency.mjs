// A cluster's latency at half load, beside a plain table in the PostgreSQL that holds the cluster's log.
// Both wait for the same standbys, and one process drives both.
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { folderOnPath } from '../../conformance/harness/requirements.mjs';
import { withClusters } from '../lib/clusters.mjs';
import { compareLatencies } from '../lib/latency.mjs';
import { installedPostgres } from '../lib/postgres.mjs';
import { idOf, seededRandom, variedText } from '../lib/requests.mjs';
import { SqlClient } from '../lib/sql-client.mjs';
import { percentile } from '../lib/statistics.mjs';

const ITEMS = 1_000;
const CONNECTIONS = 32;
const GROUPS = 20;
const UPSERT =
  'INSERT INTO plain VALUES ($1, $2) ON CONFLICT (id) DO UPDATE SET doc = excluded.doc RETURNING doc';
const READ = 'SELECT doc FROM plain WHERE id = $1';

const textOf = (n) => variedText(n % ITEMS, GROUPS).replace('customer', `buyer ${n}`);

function sideOf({ name, leader, containerLink }) {
  const client = new SqlClient(leader.port, containerLink);
  const upsert = (n) => client.send(client.writeRequest(n % ITEMS, textOf(n), true));
  return { name, upsert, read: (n) => client.send(client.readRequest(n % ITEMS)) };
}

async function plainSide(pool) {
  const { rows } = await pool.query(`SELECT 1 FROM pg_stat_replication
    WHERE sync_state IN ('sync', 'quorum') AND current_setting('synchronous_commit') = 'on'`);
  if (rows.length === 0) throw new Error('PostgreSQL has no synchronous standby');
  await pool.query('CREATE TABLE plain (id text PRIMARY KEY, doc jsonb NOT NULL)');
  await pool.query('CREATE INDEX ON plain USING gin (doc jsonb_path_ops)');
  return {
    upsert: (n) => pool.query({ name: 'upsert', text: UPSERT, values: [idOf(n % ITEMS), textOf(n)] }),
    read: (n) => pool.query({ name: 'read', text: READ, values: [idOf(n % ITEMS)] }),
  };
}

/** Operations a second when every connection is busy. It reaches each item at least once. */
async function peakOf(send, seconds) {
  const startMs = performance.now();
  let sent = 0;
  const call = async () => {
    while (sent < ITEMS || performance.now() - startMs < seconds * 1_000) await send(sent++);
  };
  await Promise.all(Array.from({ length: CONNECTIONS }, call));
  return (1_000 * sent) / (performance.now() - startMs);
}

/** As `openLoop` of the load client: arrivals are random, and the wait for a free connection counts. */
async function runAtRate(send, rate, seconds) {
  const [random, due, latencies, calls] = [seededRandom(1), [], [], []];
  const gapMs = () => (-Math.log(1 - random()) * 1_000) / rate;
  let [busy, sent] = [0, 0];
  const call = async () => {
    for (busy++; due.length > 0;) {
      const dueMs = due.shift();
      await send(sent++);
      latencies.push(performance.now() - dueMs);
    }
    busy--;
  };
  const endMs = performance.now() + seconds * 1_000;
  for (let nextMs = performance.now(); nextMs < endMs; await sleep(1)) {
    for (const nowMs = performance.now(); nextMs <= nowMs; nextMs += gapMs()) due.push(nowMs);
    while (due.length > 0 && busy < CONNECTIONS) calls.push(call());
  }
  await Promise.all(calls);
  return { p50Ms: percentile(latencies, 0.5), p99Ms: percentile(latencies, 0.99) };
}

/** The same figures as `measureHalfLoad`. */
export function measureClusterLatency(settings) {
  if (!(folderOnPath('etcd') && installedPostgres())) {
    process.stderr.write('not run: a cluster needs etcd, Patroni and PostgreSQL\n');
    return {};
  }
  return withClusters(async (clusters) => {
    const types = { getTypeParser: () => (text) => text };
    const pool = new pg.Pool({
      connectionString: clusters[0].postgresUrl,
      types,
      max: CONNECTIONS,
      idleTimeoutMillis: 0,
    });
    try {
      const setup = {
        title: 'A cluster of 1 region',
        peer: 'PostgreSQL with a synchronous standby',
        servers: clusters.map(sideOf),
        control: await plainSide(pool),
        peakOf: (side, name, seconds) => peakOf(side[name], seconds),
        runAt: (side, name, rate, seconds) => runAtRate(side[name], rate, seconds),
      };
      // This creates the items.
      for (const { upsert } of [...setup.servers, setup.control]) await peakOf(upsert, 0);
      return await compareLatencies(setup, settings);
    } finally {
      await pool.end();
    }
  });
}
