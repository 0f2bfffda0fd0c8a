// YCSB's workloads A to F, driven by `go-ycsb` 1.0.3, against the MongoDB API and mongod, or the Cassandra API
// and Apache Cassandra.

import { execFile } from 'node:child_process';
import { createRequire } from 'node:module';
import { promisify } from 'node:util';
import { startCassandra } from '../../conformance/harness/cassandra-server.mjs';
import { tickMeter } from '../../conformance/harness/process-figures.mjs';
import { Comparison, targetsOf } from '../lib/comparison.mjs';
import { startMongoTargets } from '../lib/mongo-targets.mjs';
import { number } from '../lib/report.mjs';
import { startBuilds } from '../lib/servers.mjs';

const { Client } = createRequire(new URL('../../conformance/harness/', import.meta.url))('cassandra-driver');
const THREADS = 32;
/** `go-ycsb` runs a number of operations, and not for a time. A run has so many for each of `--seconds`. */
const OPERATIONS = 3_000;
const SCANS = 500;
/** Turns of workload A before the first measurement. */
const WARM_TURNS = 2;
const JVM_WARM_TURNS = 10;

/** As YCSB defines them, in the order that it recommends: those that insert come last. */
const WORKLOADS = {
  'A: half updates': { read: 0.5, update: 0.5 },
  'B: 5 % updates': { read: 0.95, update: 0.05 },
  'C: reads': { read: 1 },
  'F: half read-modify-writes': { read: 0.5, readmodifywrite: 0.5 },
  'D: latest reads, 5 % inserts': { read: 0.95, insert: 0.05, distribution: 'latest' },
  'E: scans of up to 100, 5 % inserts': { scan: 0.95, insert: 0.05 },
};
const KINDS = ['read', 'update', 'readmodifywrite', 'insert', 'scan'];

const countOf = ({ scan }, seconds) => THREADS * Math.ceil((seconds * (scan ? SCANS : OPERATIONS)) / THREADS);

class Ycsb {
  /** Of all requests of the last run. */
  lastP99Ms;
  #records;

  static async load(driver, connection, records) {
    const ycsb = Object.assign(new Ycsb(), { driver, connection });
    ycsb.#records = records;
    await ycsb.#execute('load', { recordcount: records });
    return ycsb;
  }

  async run(workload, seconds) {
    const lines = await this.#execute('run', {
      ...Object.fromEntries(KINDS.map((kind) => [`${kind}proportion`, workload[kind] ?? 0])),
      requestdistribution: workload.distribution ?? 'zipfian',
      maxscanlength: 100,
      operationcount: countOf(workload, seconds),
      // The zipfian generator also draws the key after the last one.
      recordcount: workload.insert ? this.#records : this.#records - 1,
    });
    const lineOf = (name) => lines.find(({ Operation }) => Operation === name);
    this.#records += Number(lineOf('INSERT')?.Count ?? 0);
    this.lastP99Ms = Number(lineOf('TOTAL')['99th(us)']) / 1_000;
  }

  /** Returns the lines of the final summary, and rejects if any operation has failed. */
  async #execute(command, properties) {
    const common = { threadcount: THREADS, outputstyle: 'json', 'debug.pprof': '127.0.0.1:0' };
    const all = Object.entries({ ...common, ...this.connection, ...properties });
    const flags = all.flatMap(([name, value]) => (value === undefined ? [] : ['-p', `${name}=${value}`]));
    const { stdout } = await promisify(execFile)('go-ycsb', [command, this.driver, ...flags]);
    const lines = JSON.parse(stdout.trimEnd().split('\n').at(-1));
    const failed = lines.filter(({ Operation }) => Operation.endsWith('_ERROR'));
    if (failed.length > 0) throw new Error(`go-ycsb ${command}: ${JSON.stringify(failed)}`);
    return lines;
  }
}

async function loadCassandra({ contactPoint, localDataCenter, username, password }, records) {
  const credentials = username && { username, password };
  const driver = new Client({ contactPoints: [contactPoint], localDataCenter, credentials });
  await driver.execute(
    "CREATE KEYSPACE test WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
  );
  await driver.shutdown();
  const connection = { 'cassandra.username': username, 'cassandra.password': password };
  return Ycsb.load('cassandra', { 'cassandra.cluster': contactPoint, ...connection }, records);
}

const APIS = {
  MongoDB: {
    peer: 'mongod',
    program: 'mongod',
    start: (records) =>
      startMongoTargets((_, uri) =>
        Ycsb.load('mongodb', { 'mongodb.url': `${uri}&w=1&journal=true` }, records),
      ),
  },
  Cassandra: {
    peer: 'Cassandra',
    program: 'mvn',
    async start(records) {
      const [servers, peer] = await Promise.all([startBuilds(), startCassandra()]);
      const theirs = { name: 'Cassandra', pid: peer.pid, client: await loadCassandra(peer, records) };
      return targetsOf(servers, ({ apis }) => loadCassandra(apis.cassandra, records), theirs);
    },
  },
};

/** @param {keyof APIS} api @param {number} records @param {import('../parts.mjs').Settings} settings */
export async function measureYcsb(api, records, settings) {
  const { peer, program, start } = APIS[api];
  const comparison = new Comparison(`YCSB on ${api}, ${number(records, 0)} records`, peer, settings);
  const skipped =
    comparison.skipWithout('go-ycsb', program) || (api === 'Cassandra' && comparison.skipWithoutCassandra());
  if (skipped) return skipped;
  const { seconds } = settings;
  const targets = await start(records);
  for (const { name, client } of targets)
    for (let turn = 0; turn < (name === 'Cassandra' ? JVM_WARM_TURNS : WARM_TURNS); turn++)
      await client.run(Object.values(WORKLOADS)[0], seconds);
  // Each run of `go-ycsb` closes its connections, and mongod ends their threads.
  const options = { seconds: 0, callers: 1, threads: THREADS, hasLatency: true, meter: tickMeter };
  for (const [name, workload] of Object.entries(WORKLOADS)) {
    // The Cassandra driver of `go-ycsb` cannot scan.
    if (workload.scan && api === 'Cassandra') continue;
    await comparison.measure(
      targets,
      { [workload.scan ? 'query' : 'point']: { [name]: (ycsb) => ycsb.run(workload, seconds) } },
      { ...options, units: countOf(workload, seconds), isWrite: workload.read !== 1 },
    );
  }
  return comparison.finish(targets);
}
