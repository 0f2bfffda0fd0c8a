// The Java, Python and Go drivers of Cassandra, and the Java and Python drivers of Gremlin, write while their
// connections move to a new leader. They have their default settings, and no request may fail. Each program
// prints a line once it writes, and goes on until its input ends. It then compares what the server has with
// its own count.
// Needs: Java; PyPI; Python with `cassandra-driver`; Go 1.27 and its module proxy; what `orrery cluster up`
// needs.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import cassandra from 'cassandra-driver';
import { cacheFolder, runStep } from '../../harness/client-suite.mjs';
import { createGraph, KEY } from '../../harness/gremlin.mjs';
import { startLocalCluster } from '../../harness/local-cluster.mjs';
import { javaCommand, NETTY_FLAGS, plainCassandraDriver } from '../../harness/maven.mjs';
import { installRequirements, pythonWith } from '../../harness/python.mjs';
import { requireToolchain } from '../../harness/requirements.mjs';
import { installTinkerPop } from '../../harness/tinkerpop.mjs';

const FOLDER = fileURLToPath(new URL('.', import.meta.url));
const WAIT_MS_MAX = 90_000;

function installPrograms() {
  requireToolchain('go');
  const gocql = join(cacheFolder('handover'), 'gocql');
  runStep(FOLDER, 'go', 'build', '-o', gocql, '.');
  const java = (classPath, file) =>
    javaCommand(classPath, ...NETTY_FLAGS, '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn', file);
  const requirements = new URL('../gremlin-python/requirements.txt', import.meta.url);
  return {
    'Cassandra, Java': java(plainCassandraDriver(), 'CqlWriter.java'),
    'Cassandra, Python': [pythonWith('cassandra.cluster', 'python3-cassandra'), '-B', 'writer.py', 'cql'],
    'Cassandra, Go': [gocql],
    'Gremlin, Java': java([installTinkerPop()], 'GremlinWriter.java'),
    'Gremlin, Python': [installRequirements('gremlin-python', requirements), '-B', 'writer.py', 'gremlin'],
  };
}

async function until(what, find) {
  for (const endMs = performance.now() + WAIT_MS_MAX; performance.now() < endMs; await sleep(250)) {
    const found = await find().catch(() => undefined);
    if (found) return found;
  }
  throw new Error(`gave up waiting for ${what}`);
}

/** Returns the variables of the programs. */
async function createData({ endpoint, regions: [{ apis }] }) {
  const { contactPoint, localDataCenter, username, password } = apis.cassandra;
  const credentials = { username, password };
  const client = new cassandra.Client({ contactPoints: [contactPoint], localDataCenter, credentials });
  await client.execute("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy'}");
  await client.execute('CREATE TABLE ks.counts (driver text PRIMARY KEY, n counter)');
  await client.shutdown();
  await createGraph(endpoint, 'counts', '/pk');
  return {
    CASSANDRA_PORT: contactPoint.split(':')[1],
    CASSANDRA_DATA_CENTER: localDataCenter,
    CASSANDRA_USER: username,
    GREMLIN_PORT: new URL(apis.gremlin).port,
    GREMLIN_USER: '/dbs/graphs/colls/counts',
    COSMOS_KEY: KEY,
  };
}

/** Resolves once the program writes, with the function that ends it and reports. */
async function startWriter(title, [program, ...argv], variables) {
  const options = { cwd: FOLDER, env: { ...process.env, ...variables }, timeout: 2 * WAIT_MS_MAX };
  const child = spawn(program, argv, { ...options, stdio: ['pipe', 'pipe', 'inherit'] });
  const exited = once(child, 'exit');
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  await lines.next();
  return async () => {
    child.stdin.end();
    const [{ value: summary }, [code]] = await Promise.all([lines.next(), exited]);
    console.log(`${code === 0 ? 'passed' : 'FAILED'} ${title}: ${summary}`);
    if (code !== 0) process.exitCode = 1;
  };
}

const programs = installPrograms();
if (process.argv.includes('--install')) process.exit();
const cluster = await startLocalCluster(['--shards=1'], ['West US']);
try {
  const nodes = async () => {
    const processes = await (await fetch(new URL('cluster', cluster.management))).json();
    return processes.filter(({ kind }) => kind === 'node');
  };
  // The balancer gives all connections to the first node that is ready.
  const [first, second] = (await nodes()).map(({ name }) => name);
  const awaitRole = (name, role) =>
    until(`${name} as ${role}`, async () =>
      (await nodes()).find((one) => one.name === name && one.role === role),
    );
  const variables = await createData(cluster);
  const [{ role, pid }] = await nodes();
  if (role === 'leader') process.kill(pid, 'SIGTERM');
  const leader = await awaitRole(second, 'leader');
  const { endpoint } = await awaitRole(first, 'standby');
  await until('a warm standby', async () => (await fetch(new URL('warm', endpoint))).ok);
  // The balancer needs two checks.
  await sleep(1_000);
  const ends = [];
  for (const [title, command] of Object.entries(programs))
    ends.push(await startWriter(title, command, variables));
  assert.equal((await nodes())[0].role, 'standby');
  process.kill(leader.pid, 'SIGTERM');
  await awaitRole(first, 'leader');
  await sleep(3_000);
  await Promise.all(ends.map((end) => end()));
} finally {
  await cluster.stop();
}
