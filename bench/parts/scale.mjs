// One server with gigabytes of 1 KB items, in phases that a later run on the same folder resumes. See README.md.
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { cpuMeter, memory, resetPeak, settled } from '../../conformance/harness/process-figures.mjs';
import { number, printTable } from '../lib/report.mjs';
import { idOf, keyHeader, keyOf, PROSE } from '../lib/requests.mjs';
import { startOrrery } from '../lib/servers.mjs';
import { SqlClient } from '../lib/sql-client.mjs';
import { percentile } from '../lib/statistics.mjs';
import { makeContainer, makeDatabase } from '../lib/wire.mjs';

const ITEM_BYTES = 1_000;
const PARTITION_KEYS = 1_000;
/** A batch has items of one partition key, so a *block* of items has one batch for each key. */
const BATCH_ITEMS = 100;
const BLOCK_ITEMS = BATCH_ITEMS * PARTITION_KEYS;
const CONNECTIONS = 32;
const READS = 50_000;
const WRITES_BEFORE_KILL = 10_000;

/** The settings and the saved progress of this process's one run. */
let folder, checkout, items, containers, upserts, minutes, statePath, state;
let server;
/** @type {SqlClient[]} */
let clients;

async function start() {
  server = await startOrrery({ data: `${folder}/data`, checkout });
  clients = Array.from({ length: containers }, (_, n) => new SqlClient(server.port, `dbs/bench/colls/c${n}`));
}

/** @param {number} item */
const batchOf = (item) => Math.floor(item / BLOCK_ITEMS) * PARTITION_KEYS + (item % PARTITION_KEYS);
/** @param {number} item */
const clientOf = (item) => clients[batchOf(item) % containers];
/** A prime stride visits every item once before it repeats one. @param {number} n */
const scattered = (n) => (n * 3_000_017) % items;

/** @param {number} item @param {number} version */
function textOf(item, version) {
  const head =
    `{"id":"${idOf(item)}","pk":"${keyOf(item)}","version":${version},"group":${item % 20_011},` +
    `"name":"customer ${item}","address":{"city":"city ${item % 997}"},"filler":"`;
  const from = (item * 7_919) % (PROSE.length - ITEM_BYTES);
  return `${head}${PROSE.slice(from, from + ITEM_BYTES - head.length - 2)}"}`;
}

/** Returns the P99 in milliseconds. @param {number} count @param {(n: number) => object} requestOf */
async function sendAll(count, requestOf, connections = CONNECTIONS) {
  const latencies = [];
  let next = 0;
  const call = async () => {
    while (next < count) {
      const [request, startMs] = [requestOf(next++), performance.now()];
      // Every request is idempotent, so one that meets backpressure or a timeout is repeated.
      while ((await clients[0].send(request, [408, 429])) >= 400);
      latencies.push(performance.now() - startMs);
    }
  };
  await Promise.all(Array.from({ length: connections }, call));
  return percentile(latencies, 0.99);
}

/** @param {number} first */
function batchRequest(first) {
  const operations = Array.from(
    { length: BATCH_ITEMS },
    (_, n) => `{"operationType":"Upsert","resourceBody":${textOf(first + n * PARTITION_KEYS, 0)}}`,
  );
  const headers = {
    ...keyHeader(first),
    prefer: 'return=minimal',
    'x-ms-cosmos-is-batch-request': 'true',
    'x-ms-cosmos-batch-atomic': 'true',
  };
  return { ...clientOf(first).writeRequest(first, `[${operations}]`, false), headers };
}

/** @param {number} count @param {number} version */
const overwrite = (count, version) =>
  sendAll(count, (n) =>
    clientOf(scattered(n)).writeRequest(scattered(n), textOf(scattered(n), version), true),
  );

/** @param {number} first */
const read = (first) =>
  sendAll(READS, (n) => clientOf(scattered(first + n)).readRequest(scattered(first + n)));

/** @param {string} path */
const megabytesIn = (path) =>
  Number.parseInt(spawnSync('du', ['-sm', path], { encoding: 'utf8' }).stdout, 10);

/** Adds the cost of `work` to a row. @param {string} name @param {number} count @param {() => Promise<number | void>} work */
async function measure(name, count, work) {
  const row = state.rows[name] ?? { count: 0, cpuUs: 0, peakMb: 0, p99Ms: 0 };
  const cpuUs = cpuMeter(server.pid);
  resetPeak(server.pid);
  cpuUs();
  const p99Ms = (await work()) ?? 0;
  const { peakMb, privateMb } = memory(server.pid);
  state.rows[name] = {
    count: row.count + count,
    cpuUs: row.cpuUs + cpuUs(),
    p99Ms: Math.max(row.p99Ms, p99Ms),
    peakMb: Math.max(row.peakMb, peakMb),
    privateMb,
    diskMb: megabytesIn(`${folder}/data`),
    storeMb: megabytesIn(`${folder}/data/regions/West-US/store`),
  };
  writeFileSync(statePath, JSON.stringify(state));
  process.stderr.write(`${name}: ${number(row.count + count, 0)} after ${number(process.uptime(), 0)} s\n`);
}

/** Starts again with none of the data in the page cache. @param {string} signal */
async function restartCold(signal) {
  await server.stop(signal);
  const evict = ['dd', 'of={}', 'oflag=nocache', 'conv=notrunc,fdatasync', 'count=0', 'status=none'];
  execFileSync('find', [`${folder}/data`, '-type', 'f', '-exec', ...evict, ';']);
  const startMs = performance.now();
  await start();
  await clients[0].send(clients[0].readRequest(0));
  state[signal] = (performance.now() - startMs) / 1_000;
}

const hasTime = () => process.uptime() < 60 * minutes;
/** A store compacts once more within ten idle seconds. Periodic jobs visit every container. */
const idle = () => settled(server.pid, 13, 0.055 + containers / 10_000);

/** Each returns whether it is complete. @type {(() => Promise<boolean>)[]} */
const PHASES = [
  async () => {
    if (state.made === 0) await makeDatabase(server.port);
    while (state.made < containers) await makeContainer(server.port, `c${state.made++}`);
    for (; state.loaded < items && hasTime(); state.loaded += BLOCK_ITEMS)
      await measure('Load, in batches of 100', BLOCK_ITEMS, () =>
        sendAll(PARTITION_KEYS, (n) => batchRequest(state.loaded + n), 4),
      );
    if (state.loaded === items) await measure('Load, in batches of 100', 0, idle);
    return state.loaded === items;
  },
  async () => {
    await measure('Upsert', upserts, async () => {
      const p99Ms = await overwrite(upserts, 1);
      await idle();
      return p99Ms;
    });
    return true;
  },
  async () => {
    await restartCold('SIGTERM');
    await measure('Read, cold', READS, () => read(upserts));
    return true;
  },
  async () => {
    await overwrite(WRITES_BEFORE_KILL, 2);
    await restartCold('SIGKILL');
    const count = async (filter) => {
      let sum = 0;
      for (const client of clients)
        sum += (await client.rows(client.queryRequest(`SELECT VALUE COUNT(1) FROM c ${filter}`)))[0];
      return sum;
    };
    assert.deepEqual([await count(''), await count('WHERE c.version = 2')], [items, WRITES_BEFORE_KILL]);
    for (let n = 0; n < items; n += 1 + (n >> 7)) {
      const [item, version] = [scattered(n), n < WRITES_BEFORE_KILL ? 2 : Number(n < upserts)];
      const [found] = await clientOf(item).rows(clientOf(item).readRequest(item));
      assert(JSON.stringify(found).startsWith(textOf(item, version).slice(0, -1)), `item ${item} differs`);
    }
    return true;
  },
];

/** @param {import('../parts.mjs').Settings} settings */
export async function measureScale({ gb = 1, ...settings }) {
  ({ folder, checkout, containers = 1, upserts = 300_000, minutes = Number.POSITIVE_INFINITY } = settings);
  assert(folder !== undefined, 'scale needs --folder');
  items = BLOCK_ITEMS * Math.ceil((gb * 1e9) / ITEM_BYTES / BLOCK_ITEMS);
  statePath = `${folder}/state.json`;
  mkdirSync(`${folder}/data`, { recursive: true });
  state = existsSync(statePath)
    ? JSON.parse(readFileSync(statePath, 'utf8'))
    : { items, containers, made: 0, loaded: 0, rows: {} };
  assert(state.items === items && state.containers === containers, `${folder} has a run of another size`);
  await start();
  try {
    for (state.phase ??= 0; state.phase < PHASES.length && hasTime() && (await PHASES[state.phase]());)
      state.phase++;
  } finally {
    writeFileSync(statePath, JSON.stringify(state));
    await server.stop();
  }
  printTable(
    `${number(items, 0)} items in ${number(containers, 0)} containers`,
    ['', 'CPU µs', 'P99 ms', 'Peak MB', 'Private MB', 'Disk MB', 'Store MB'],
    Object.entries(state.rows).map(([name, row]) => [
      name,
      ...[row.cpuUs / row.count, row.p99Ms, row.peakMb, row.privateMb, row.diskMb, row.storeMb].map((one) =>
        number(one, 0),
      ),
    ]),
  );
  console.log(
    state.phase < PHASES.length
      ? 'Run the same command again to go on.'
      : `First read after a stop: ${number(state.SIGTERM, 1)} s; after a kill: ${number(state.SIGKILL, 1)} s. No acknowledged write is missing.`,
  );
}
