// Majority commit beside plain batched inserts into the same PostgreSQL cluster, and the CPU of a node.
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';
import { cpuSeconds, processTree } from '../../conformance/harness/process-figures.mjs';
import { LogCandidate, loadLogEngine } from '../../dist/log/index.js';
import { createNodeRuntime } from '../../dist/runtime/index.js';
import { withClusters } from '../lib/clusters.mjs';
import { runLoad } from '../lib/load.mjs';
import { variedText } from '../lib/requests.mjs';
import { median } from '../lib/statistics.mjs';

const ROUNDS = 3;
const SERVERS = ['leader', 'standby', 'primary'];
/** As many as the load client has connections. */
const IN_FLIGHT = 32;
const ITEM = Buffer.from(variedText(1, 20));
const QUIET = { ms: 500, cores: 0.25, checksMax: 8 };
/** A standby sees a write after the next heartbeat, and a leader indexes it within 2 s. */
const LAG_MS = 2_000;

/** @param {import('../parts.mjs').Settings} settings */
export async function measureCluster({ sized }) {
  const count = sized(8_000);
  await withClusters(async (clusters) => {
    const direct = await connectDirectly(clusters[0].postgresUrl);
    const cases = [
      { name: 'plain inserts', cluster: clusters[0], run: () => repeat(direct.insert, count) },
      { name: 'log appends', cluster: clusters[0], run: () => repeat(direct.append, count) },
    ];
    const requests = clusters.map((cluster) => requestsTo(cluster, count));
    for (const name of Object.keys(requests[0]))
      for (const [at, cluster] of clusters.entries())
        cases.push({ name: at === 0 ? name : `${name}, ${cluster.name}`, cluster, run: requests[at][name] });
    await compare(cases).finally(direct.close);
  });
}

function requestsTo({ leader, standby, containerLink }, count) {
  // Upserts and reads go through these.
  const items = count / 2;
  const http = ({ port }, scenario, more) =>
    runLoad({ port, scenario, containerLink, items, count, ...more });
  let from = items;
  return {
    creates() {
      from += count;
      return http(leader, 'createEach', { items: 'varied', from });
    },
    upserts: () => http(leader, 'upsert'),
    'routed upserts': () => http(standby, 'upsert'),
    reads: () => http(leader, 'read', { count: 2 * count }),
    'routed reads': () => http(standby, 'read', { count: 2 * count }),
  };
}

/** Two ways to commit IN_FLIGHT items: as rows in one statement, and as appends to Orrery's log. */
async function connectDirectly(url) {
  const client = new pg.Client(url);
  await client.connect();
  await client.query('CREATE TABLE plain (id bigserial PRIMARY KEY, data bytea)');
  await client.query('ALTER TABLE plain ALTER data SET STORAGE EXTERNAL');
  const values = Array(IN_FLIGHT).fill(ITEM);
  const insert = {
    name: 'rows',
    text: `INSERT INTO plain (data) VALUES ${values.map((_, at) => `($${at + 1})`)}`,
    values,
  };
  const runtime = createNodeRuntime();
  const engine = (await loadLogEngine(url))({ runtime, stream: 'bench' });
  const log = await new LogCandidate({
    runtime,
    engine,
    owner: 'bench',
    leaseMs: 10_000,
    silenceMs: 0,
  }).poll();
  let tail = 0;
  return {
    insert: () => client.query(insert),
    append: () => Promise.all(values.map((item) => log.append(2, tail++, [item]))),
    close: () => Promise.all([client.end(), log.close()]).finally(() => engine.close()),
  };
}

async function repeat(writeBatch, count) {
  const startMs = performance.now();
  let operations = 0;
  for (; operations < count; operations += IN_FLIGHT) await writeBatch();
  return { operations, perSecond: (operations * 1000) / (performance.now() - startMs) };
}

async function untilQuiet(pids) {
  await sleep(LAG_MS - QUIET.ms);
  for (let check = 0; check < QUIET.checksMax; check++) {
    const before = cpuSeconds(pids);
    await sleep(QUIET.ms);
    if (cpuSeconds(pids) - before < (QUIET.cores * QUIET.ms) / 1000) return;
  }
}

/** Runs the cases in turns, and prints medians. Round 0 warms up. A write's CPU includes the later indexing. */
async function compare(cases) {
  const samples = [];
  for (let round = 0; round <= ROUNDS; round++) {
    for (const { name, cluster, run } of cases) {
      const trees = SERVERS.map((server) => processTree(cluster[server].pid));
      const before = trees.map((pids) => pids.map((pid) => cpuSeconds([pid])));
      const { operations, perSecond } = await run();
      if (/creates|upserts/.test(name)) await untilQuiet(trees.flat());
      // A PostgreSQL session that has ended in the meantime counts as nothing.
      const used = (pids, at) =>
        pids.reduce((sum, pid, index) => sum + Math.max(0, cpuSeconds([pid]) - before[at][index]), 0);
      const cpuUs = trees.map((pids, at) => (used(pids, at) * 1e6) / operations);
      process.stderr.write(`round ${round}, ${name}: ${[perSecond, ...cpuUs].map(Math.round)}\n`);
      if (round > 0) samples.push({ name, figures: [perSecond, ...cpuUs] });
    }
  }
  const columns = ['per second', ...SERVERS.map((name) => `${name} µs`)];
  for (const { name } of cases) {
    const own = samples.filter((sample) => sample.name === name);
    const cells = columns.map(
      (column, at) => `${Math.round(median(own.map(({ figures }) => figures[at])))} ${column}`,
    );
    process.stdout.write(`${name}: ${cells.join(', ')}\n`);
  }
}
