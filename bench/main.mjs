// What the server costs: `npm run bench` in the root measures everything once; see README.md beside this file.
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { cpus, loadavg, totalmem } from 'node:os';
import { dirname, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { compare } from './against/compare.mjs';
import { installedPostgres } from './lib/postgres.mjs';
import { printRatios, ratiosDocument } from './lib/ratios.mjs';
import { LOAD_HEAD, loadRow, number, printTable, printTargets } from './lib/report.mjs';
import { targets } from './lib/targets.mjs';
import { measureApi } from './parts/apis.mjs';
import { measureBookkeeping } from './parts/bookkeeping.mjs';
import { measureClusterLatency } from './parts/cluster-latency.mjs';
import { measureContainers } from './parts/containers.mjs';
import { measureCreates } from './parts/creates.mjs';
import { measureDisk } from './parts/disk.mjs';
import { measureFilter } from './parts/filter.mjs';
import { measureHalfLoad } from './parts/half-load.mjs';
import { measureIndexes } from './parts/indexes.mjs';
import { measureMembers } from './parts/members.mjs';
import { measureMillion } from './parts/million.mjs';
import { measurePlans } from './parts/plans.mjs';
import { measureBare, measureOrrery, measurePeer } from './parts/points.mjs';
import { measurePostgresOrders } from './parts/postgres-orders.mjs';
import { measurePostgresQueries } from './parts/postgres-queries.mjs';
import { measurePeerQueriesOnce, measureQueries, QUERY_HEAD, queryRows } from './parts/queries.mjs';
import { measureStart } from './parts/start-time.mjs';
import { measureTurns } from './parts/turns.mjs';
import {
  measureBareVectorQueries,
  measurePostgresVectorQueries,
  measureVectorQueries,
} from './parts/vector-queries.mjs';
import { measureVectors } from './parts/vectors.mjs';
import { measureVisibility } from './parts/visibility.mjs';

/** A size under `--scale`, in whole `unit`s. */
const sized = ({ scale }, size, unit = 1_000) => Math.max(1, Math.round((scale * size) / unit)) * unit;

const PARTS = {
  bare: (settings) => measureBare(settings),
  disk: (settings) => measureDisk(settings),
  orrery1: (settings) => measureOrrery(1, settings),
  orrery3: (settings) => measureOrrery(3, settings),
  creates: (settings) => measureCreates(settings),
  peer: (settings) => measurePeer(settings),
  filter1000: (settings) => measureFilter('orrery', 1000, settings),
  filter50000: (settings) => measureFilter('orrery', 50_000, settings),
  peerFilter1000: (settings) => measureFilter('peer', 1000, settings),
  peerFilter50000: (settings) => measureFilter('peer', 50_000, settings),
  half1: (settings) => measureHalfLoad(1, settings),
  half3: (settings) => measureHalfLoad(3, settings),
  bookkeeping: (settings) => measureBookkeeping(settings),
  visibility: (settings) => measureVisibility(settings),
  containers: (settings) => measureContainers(settings),
  start: (settings) => measureStart(settings),
  indexes10000: (settings) => measureIndexes(10_000, settings),
  indexesMillion: (settings) => measureIndexes(1_000_000, settings),
  queries2000: (settings) => measureQueries('orrery', 2_000, settings),
  peerQueries2000: (settings) => measureQueries('peer', 2_000, settings),
  postgresQueries2000: (settings) => measurePostgresQueries(2_000, settings),
  queries50000: (settings) => measureQueries('orrery', settings.queryItems ?? 50_000, settings),
  peerQueries50000: (settings) => measureQueries('peer', settings.queryItems ?? 50_000, settings),
  postgresQueries50000: (settings) =>
    measurePostgresQueries(settings.queryItems ?? sized(settings, 50_000), { ...settings, withBare: true }),
  postgresQueries500000: (settings) => measurePostgresQueries(sized(settings, 500_000), settings),
  threeRegions: (settings) => measurePostgresQueries(sized(settings, 50_000), { ...settings, regions: 3 }),
  orders5000: (settings) => measurePostgresOrders(sized(settings, 5_000), settings),
  orders50000: (settings) => measurePostgresOrders(sized(settings, 50_000), settings),
  vectorQueries: (settings) => measureVectorQueries({ ...settings, vectors: settings.queryItems }),
  bareVectorQueries: (settings) => measureBareVectorQueries({ ...settings, vectors: settings.queryItems }),
  postgresVectorQueries: (settings) =>
    measurePostgresVectorQueries({ ...settings, vectors: settings.queryItems ?? sized(settings, 50_000) }),
  queriesMillion: (settings) => measureQueries('orrery', 1_000_000, settings),
  peerQueriesMillion: () => measurePeerQueriesOnce(1_000_000),
  postgresQueriesMillion: (settings) => measurePostgresQueries(1_000_000, settings),
  mongo20000: (settings) => measureApi('mongo', sized(settings, 20_000), settings),
  mongo200000: (settings) => measureApi('mongo', sized(settings, 200_000), settings),
  replicaSet: (settings) => measureApi('replicaSet', sized(settings, 20_000), settings),
  gridfs: (settings) => measureApi('gridfs', sized(settings, 20, 1), settings),
  table: (settings) => measureApi('table', 1_000, settings),
  cassandra: (settings) => measureApi('cassandra', sized(settings, 100_000), settings),
  gremlin: (settings) => measureApi('gremlin', sized(settings, 20_000), settings),
  ycsbMongo: (settings) => measureApi('ycsbMongo', sized(settings, 20_000), settings),
  ycsbCassandra: (settings) => measureApi('ycsbCassandra', sized(settings, 20_000), settings),
  clusterLatency: (settings) => measureClusterLatency(settings),
  plans: () => measurePlans(),
  members: () => measureMembers(),
  vectors: (settings) => measureVectors(settings),
  turns: (settings) => measureTurns(settings),
  million: (settings) => measureMillion(settings),
};

/** The parts behind results.md. */
const RATIOS = [
  'postgresQueries50000',
  'postgresQueries500000',
  'threeRegions',
  'orders5000',
  'orders50000',
  'postgresVectorQueries',
  'mongo20000',
  'mongo200000',
  'replicaSet',
  'gridfs',
  'table',
  'cassandra',
  'gremlin',
  'ycsbMongo',
  'ycsbCassandra',
  'half1',
  'half3',
  'clusterLatency',
];

const LARGE = ['postgresQueries500000', 'mongo200000'];

const HELP = `node main.mjs [--parts a,b] [--seconds N] [--quick] [--million] [--items N] [--out FILE]
             [--scale FACTOR] [--postgres FOLDER] [--document FILE] [--with FILE] [--baseline CHECKOUT]
node main.mjs --against CHECKOUT [--repeats N] [--rows TEXT]

--against  compares CPU with that of a built checkout or a commit, and fails if a row has become dearer
--repeats  fresh pairs of servers for each row (4)
--rows     only the rows with this text in their names
--parts    only these, of: ${Object.keys(PARTS).join(', ')}
           "ratios" stands for all that results.md has
--seconds  length of each measurement (5; 2 for the parts of "ratios")
--scale    multiplies the sizes of the parts of "ratios"; 0.01 makes a smoke test
--quick    two seconds each, fewer containers, no peer
--million  also load a million items, query them, and start again on them
--items    items and vectors that queries are measured over, instead of 50,000
--out      where the figures go as JSON (bench/results/latest.local.json)
--postgres an installation of PostgreSQL with pgvector, instead of the one on PATH
--baseline another built checkout, which the parts of "ratios" run in the same rounds
--document where the comparisons go as a page
--with     JSON of an earlier run on this machine, for parts that are not measured now`;

async function main() {
  const { values } = parseArgs({
    options: {
      against: { type: 'string' },
      repeats: { type: 'string' },
      rows: { type: 'string' },
      parts: { type: 'string' },
      seconds: { type: 'string' },
      quick: { type: 'boolean' },
      million: { type: 'boolean' },
      items: { type: 'string' },
      scale: { type: 'string' },
      out: { type: 'string' },
      postgres: { type: 'string' },
      document: { type: 'string' },
      baseline: { type: 'string' },
      with: { type: 'string' },
      help: { type: 'boolean' },
    },
  });
  if (values.help) console.log(HELP);
  else if (values.against !== undefined) process.exitCode = (await compare(values)) ? 0 : 1;
  else if (values.repeats ?? values.rows) throw new Error('--repeats and --rows need --against');
  else await measureParts(values);
}

async function measureParts(values) {
  const parts = chooseParts(values);
  // The scripts that parts fork read it too.
  if (values.baseline !== undefined) process.env.BENCH_BASELINE = values.baseline;
  const settings = {
    scale: positive('scale', values.scale ?? 1),
    ...(values.quick ? { containers: 200 } : {}),
    ...(values.items === undefined ? {} : { queryItems: Number(values.items) }),
    postgres: values.postgres === undefined ? installedPostgres() : resolve(values.postgres),
  };
  const earlier = values.with === undefined ? {} : JSON.parse(await readFile(values.with, 'utf8'));
  const startedAt = new Date().toISOString();
  const results = {
    ...earlier,
    machine: describeMachine(),
    startedAt,
    measuredAt: { ...earlier.measuredAt },
  };
  if (results.machine.loadBefore > 0.5) {
    process.stderr.write(
      'the machine is busy with other work: figures below will be worse than the server is\n',
    );
  }
  const file = values.out ?? fileURLToPath(new URL('./results/latest.local.json', import.meta.url));
  await mkdir(dirname(file), { recursive: true });
  for (const part of parts) {
    process.stderr.write(`${part} …\n`);
    const seconds = positive('seconds', values.seconds ?? (values.quick || RATIOS.includes(part) ? 2 : 5));
    const startMs = performance.now();
    results[part] = await PARTS[part]({ ...settings, seconds });
    process.stderr.write(`${part} took ${number((performance.now() - startMs) / 1_000, 0)} s\n`);
    results.measuredAt[part] = new Date().toISOString();
    // Each time: an interrupted run keeps its figures.
    await writeFile(file, `${JSON.stringify({ ...results, targets: targets(results) }, null, 2)}\n`);
  }
  print(results);
  if (values.document !== undefined) await writeFile(values.document, ratiosDocument(results, RATIOS));
}

function positive(flag, text) {
  if (!(Number(text) > 0)) throw new Error(`--${flag} must be a positive number, not ${text}`);
  return Number(text);
}

function chooseParts(values) {
  if (values.parts !== undefined) {
    const asked = values.parts.split(',').flatMap((part) => (part === 'ratios' ? RATIOS : part));
    const unknown = asked.filter((part) => !Object.hasOwn(PARTS, part));
    if (unknown.length > 0) throw new Error(`unknown part ${unknown.join(', ')}\n${HELP}`);
    return Object.keys(PARTS).filter((part) => asked.includes(part));
  }
  return Object.keys(PARTS)
    .filter((part) => !part.toLowerCase().includes('million') || values.million)
    .filter((part) => !(values.quick && (part.startsWith('peer') || LARGE.includes(part))));
}

function describeMachine() {
  const [cpu] = cpus();
  return {
    node: process.version,
    cpus: cpus().length,
    cpu: cpu?.model,
    memoryGb: Math.round(totalmem() / 2 ** 30),
    loadBefore: loadavg()[0],
  };
}

function print(results) {
  const { machine } = results;
  console.log(
    `Node.js ${machine.node}, ${machine.cpus} x ${machine.cpu}, ${machine.memoryGb} GB; 32 connections, 1 KB items`,
  );
  printLoads(results);
  printCreates(results);
  printQueries(results);
  printRest(results);
  printTurns(results);
  printTargets(targets(results));
  printRatios(results, Object.keys(PARTS));
}

function printLoads(results) {
  const rows = [];
  const add = (name, figures) => figures !== undefined && rows.push(loadRow(name, figures));
  add('bare GET', results.bare?.get);
  add('bare POST', results.bare?.post);
  for (const [name, figures] of [
    ['Orrery, 1 region', results.orrery1],
    ['Orrery, 3 regions', results.orrery3],
    ['peer (in memory)', results.peer],
  ]) {
    for (const scenario of ['read', 'upsert', 'create']) add(`${name}: ${scenario}`, figures?.[scenario]);
  }
  for (const [name, figures] of [
    ['Orrery, 50 of 1,000', results.filter1000],
    ['Orrery, 50 of 50,000', results.filter50000],
    ['peer, 50 of 1,000', results.peerFilter1000],
    ['peer, 50 of 50,000', results.peerFilter50000],
  ]) {
    add(`${name}: filter`, figures?.query);
    add(`${name}: filter, one caller`, figures?.alone);
  }
  for (const [name, figures] of [
    ['10,000 items', results.indexes10000],
    ['1,000,000 items', results.indexesMillion],
  ]) {
    add(`${name}: count of a tenth, one caller`, figures?.countTenth);
    add(`${name}: count of half, one caller`, figures?.countHalf);
    add(`${name}: first 100 by name, one caller`, figures?.top100);
  }
  add('a million creates', results.million?.load);
  add('reads after that', results.million?.read);
  if (rows.length > 0) printTable('Load', LOAD_HEAD, rows);
}

function printCreates({ creates }) {
  if (creates === undefined) return;
  const rows = [
    ['bare POST', creates.barePerSecond],
    ['bare POST, synced', creates.syncedPerSecond],
    ['Orrery, 1 region: create', creates.perSecond],
  ].map(([name, perSecond]) => [name, number(perSecond, 0), number(perSecond / creates.barePerSecond)]);
  printTable('In turns', ['', 'ops/s', 'x bare'], rows);
}

function printQueries(results) {
  const rows = [];
  for (const [name, figures] of [
    ['Orrery', results.queries2000],
    ['peer', results.peerQueries2000],
    ['Orrery', results.queries50000],
    ['peer', results.peerQueries50000],
    ['Orrery', results.vectorQueries],
    ['bare loop', results.bareVectorQueries],
    ['Orrery', results.queriesMillion],
    ['peer', results.peerQueriesMillion],
  ]) {
    if (figures !== undefined) rows.push(...queryRows(name, figures, results.bare?.get.cpuUs));
  }
  if (rows.length > 0) printTable('Queries, one caller', QUERY_HEAD, rows);
}

function printRest(results) {
  const { disk, bookkeeping, visibility, containers, start, million, vectors } = results;
  const rows = [];
  const add = (name, value, unit) => rows.push([name, `${value} ${unit}`]);
  if (disk !== undefined) {
    add('disk: fdatasync of 1 KB, p50 / p99', `${number(disk.syncP50Ms)} / ${number(disk.syncP99Ms)}`, 'ms');
    add('disk: group commit of 32 waiters', number(disk.ceilingPerSecond, 0), 'writes/s');
  }
  for (const [name, figures] of [
    ['bare', results.bare],
    ['Orrery, 1 region', results.orrery1],
    ['Orrery, 3 regions', results.orrery3],
    ['peer', results.peer],
    ['Orrery, 50,000 items', results.filter50000],
    ['peer, 50,000 items', results.peerFilter50000],
    ['a million items', million],
    ['Orrery, queries', results.queries50000],
    ['peer, queries', results.peerQueries50000],
    ['Orrery, vector queries', results.vectorQueries],
    ['Orrery, queries of a million items', results.queriesMillion],
    ['peer, queries of a million items', results.peerQueriesMillion],
  ]) {
    if (figures === undefined) continue;
    add(
      `memory after the load, peak / private: ${name}`,
      `${number(figures.peakMb, 0)} / ${number(figures.privateMb, 0)}`,
      'MB',
    );
  }
  if (bookkeeping !== undefined) {
    const { throughputRatio, cpuRatio, linkedCpuRatio } = bookkeeping;
    add(
      'several write regions against one, cut off: throughput / CPU of an upsert',
      `${number(throughputRatio)} / ${number(cpuRatio)}`,
      'x',
    );
    add('the same with the links up: CPU of an upsert', number(linkedCpuRatio), 'x');
  }
  if (visibility !== undefined) {
    add(
      'a write visible in another region, p50 / p99',
      `${number(visibility.p50Ms)} / ${number(visibility.p99Ms)}`,
      'ms',
    );
  }
  if (containers !== undefined) {
    add(
      'making a container, median / p99',
      `${number(containers.creationMedianMs)} / ${number(containers.creationP99Ms)}`,
      'ms',
    );
    add(`${containers.containers} empty containers: memory grown`, number(containers.grownMb, 1), 'MB');
    add(
      `${containers.containers} empty containers: first answer after`,
      number(containers.restartSeconds),
      's',
    );
  }
  if (start !== undefined) {
    const { bareSeconds, orreryOneSeconds, orreryThreeSeconds, peerSeconds } = start;
    const times = [bareSeconds, orreryOneSeconds, orreryThreeSeconds, peerSeconds]
      .map((one) => number(one))
      .join(' / ');
    add('first answer: bare / 1 region / 3 regions / peer', times, 's');
  }
  if (vectors !== undefined) {
    const { recall, fewerComparisons, exactMs, graphMs, buildSeconds, megabytes } = vectors;
    add('vectors: recall / fewer comparisons', `${number(recall)} / ${number(fewerComparisons, 0)}`, 'x');
    add('vectors: a search by graph / of all', `${number(graphMs)} / ${number(exactMs)}`, 'ms');
    add('vectors: building / memory', `${number(buildSeconds, 0)} s / ${number(megabytes, 0)}`, 'MB');
  }
  rows.push(...rowsOfQuerying(results));
  if (million !== undefined) {
    const times = `${number(million.restartSeconds)} / ${number(million.restartAfterKillSeconds)}`;
    add('a million items: first answer after a stop / kill -9', times, 's');
  }
  if (rows.length > 0) printTable('Other figures', ['', ''], rows);
}

/** What is measured of queries without a server. */
function rowsOfQuerying({ plans = {}, members = {} }) {
  const planned = Object.entries(plans).map(([name, figures]) => {
    const { uncachedUs, cachedUs, newStringUs, newValuesUs } = figures;
    const times = [uncachedUs, cachedUs, newStringUs, newValuesUs].map((us) => number(us));
    return [`plan, new text / same string / new string / new values: ${name}`, `${times.join(' / ')} us`];
  });
  const read = Object.entries(members).map(([name, { wholeUs, scalarUs, membersUs }]) => [
    `parsing / scalar search / SIMD search of ${name}`,
    `${number(wholeUs)} / ${number(scalarUs)} / ${number(membersUs)} us`,
  ]);
  return [...planned, ...read];
}

function printTurns({ turns }) {
  if (turns === undefined) return;
  const rows = Object.entries(turns).map(([name, { firstMs, nextMs = firstMs, mostMs }]) => [
    name,
    `${number(firstMs, 1)} / ${number(nextMs, 1)} / ${number(mostMs, 1)} ms`,
  ]);
  printTable('Longest turn of the event loop during a query, first run / next / most', ['', ''], rows);
}

await main();
