// Majority commit beside plain batched inserts into the same PostgreSQL cluster, and the CPU of a node.
// Usage: node bench/cluster.mjs [SECONDS]. Needs what `orrery cluster up` needs, and a build.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import pg from 'pg';
import { LogCandidate, loadLogEngine } from '../dist/log/index.js';
import { createNodeRuntime } from '../dist/runtime/index.js';
import { runLoad } from './lib/load.mjs';
import { cpuSeconds, processTree } from './lib/process-figures.mjs';
import { itemText } from './lib/requests.mjs';
import { median } from './lib/statistics.mjs';
import { makeContainer, makeDatabase } from './lib/wire.mjs';

const seconds = Number(process.argv[2] ?? 4);
const ROUNDS = 3;
/** As many as the load client has connections. */
const IN_FLIGHT = 32;
const ITEM = Buffer.from(itemText(1, 20));

const data = mkdtempSync(`${tmpdir()}/orrery-bench-`);
const entry = fileURLToPath(new URL('../dist/cli/main.js', import.meta.url));
const flags = ['--json', '--port=0', '--regions=A', '--lease=10000', `--data=${data}`, '--log-level=warn'];
const up = spawn(process.execPath, [entry, 'cluster', 'up', ...flags], {
  stdio: ['ignore', 'pipe', 'inherit'],
});
const exited = once(up, 'exit');
try {
  const [line] = await Promise.race([once(createInterface(up.stdout), 'line'), exited]);
  if (typeof line !== 'string') throw new Error('the cluster did not start');
  await measure(JSON.parse(line));
} finally {
  up.kill();
  await exited;
  rmSync(data, { recursive: true, force: true });
}

async function measure({ processes, management }) {
  const find = (kind, role) => processes.find((one) => one.kind === kind && one.role === role);
  const [leader, standby, primary] = [
    find('node', 'leader'),
    find('node', 'standby'),
    find('postgres', 'primary'),
  ];
  const kept = JSON.parse(readFileSync(`${data}/cluster.json`, 'utf8'));
  const url = `postgres://postgres:${kept.password}@127.0.0.1:${kept[`port of ${primary.name}`]}/postgres`;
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
  const portOf = ({ endpoint }) => Number(new URL(endpoint).port);
  await fetch(`${management}account`, { method: 'PATCH', body: '{"rateLimit":false}' });
  await makeDatabase(portOf(leader));
  const containerLink = await makeContainer(portOf(leader), 'items');
  const http = (node, scenario) => () =>
    runLoad({ port: portOf(node), scenario, containerLink, items: 2000, seconds, warmupSeconds: 0 });
  for (let done = 0; done < 10_000; ) done += (await http(leader, 'upsert')()).operations;
  await compare(
    { leader, standby, primary },
    {
      'plain inserts': () => repeat(() => client.query(insert)),
      'log appends': () => repeat(() => Promise.all(values.map((item) => log.append(2, tail++, [item])))),
      upserts: http(leader, 'upsert'),
      'upserts through the standby': http(standby, 'upsert'),
      reads: http(leader, 'read'),
    },
  );
  await Promise.all([client.end(), log.close()]);
  engine.close();
}

async function repeat(writeBatch) {
  const startMs = performance.now();
  let operations = 0;
  for (; performance.now() - startMs < seconds * 1000; operations += IN_FLIGHT) await writeBatch();
  return { operations, perSecond: (operations * 1000) / (performance.now() - startMs) };
}

/** Runs the cases in turns, and prints medians. A case's CPU includes the work that follows it. */
async function compare(servers, cases) {
  const samples = [];
  for (let round = 0; round < ROUNDS; round++) {
    for (const [name, run] of Object.entries(cases)) {
      const trees = Object.values(servers).map(({ pid }) => processTree(pid));
      const before = trees.map((pids) => cpuSeconds(pids));
      const { operations, perSecond } = await run();
      await new Promise((resolve) => setTimeout(resolve, 1000));
      const cpuUs = trees.map((pids, at) => ((cpuSeconds(pids) - before[at]) * 1e6) / operations);
      samples.push({ name, figures: [perSecond, ...cpuUs] });
    }
  }
  const columns = ['per second', ...Object.keys(servers).map((name) => `${name} µs`)];
  for (const name of Object.keys(cases)) {
    const own = samples.filter((sample) => sample.name === name);
    const cells = columns.map(
      (column, at) => `${Math.round(median(own.map(({ figures }) => figures[at])))} ${column}`,
    );
    process.stdout.write(`${name}: ${cells.join(', ')}\n`);
  }
}
