// Runs ShareDB, FireWorks and JanusGraph on one region of Orrery and on the real server, and compares their
// answers and the servers' CPU. An application gets the server's address, and prints `= STEP ANSWER` after
// each step. Names select applications. `--rounds N` repeats each, and reports the last round. `--install`
// only downloads.
// Needs: `mongod`; PyPI; Java, and `JAVA_17_HOME`.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { parseArgs } from 'node:util';
import { startCassandra } from '../../harness/cassandra-server.mjs';
import { cacheFolder, runStep } from '../../harness/client-suite.mjs';
import { buildSuite, javaCommand, mavenLibraries, NETTY_FLAGS } from '../../harness/maven.mjs';
import { startMongod } from '../../harness/mongo-servers.mjs';
import { cpuMeter } from '../../harness/process-figures.mjs';
import { startMeasuredServer } from '../../harness/program.mjs';
import { installRequirements } from '../../harness/python.mjs';
import { quit } from '../../harness/requirements.mjs';

const FOLDER = import.meta.dirname;
const TIMEOUT_MS = 300_000;

/** `start` gives the real server in the form in which `addressOf` reads Orrery's API. */
const PEERS = {
  mongo: { start: startMongod, addressOf: (server) => [server.uri ?? server] },
  cassandra: { start: startCassandra, addressOf: (server) => [server.contactPoint, server.localDataCenter] },
};

/** `install` returns the command. */
const APPLICATIONS = {
  sharedb: {
    api: 'mongo',
    install() {
      runStep(FOLDER, process.execPath, '../../../scripts/install.js', FOLDER);
      return [process.execPath, join(FOLDER, 'sharedb.mjs')];
    },
  },
  fireworks: {
    api: 'mongo',
    install() {
      const python = installRequirements('fireworks', new URL('requirements.txt', import.meta.url));
      return [python, '-B', join(FOLDER, 'workflows.py')];
    },
  },
  janusgraph: {
    api: 'cassandra',
    install() {
      mavenLibraries('cassandra');
      return javaCommand(buildSuite('applications', {}), ...NETTY_FLAGS, 'Janus');
    },
  },
};

/** The steps of one run, each with its answer and the server's CPU. */
async function stepsOf([program, ...argv], pid) {
  const options = { cwd: cacheFolder('applications'), timeout: TIMEOUT_MS };
  const child = spawn(program, argv, { ...options, stdio: ['ignore', 'pipe', 'inherit'] });
  const [exited, usedUs, steps] = [once(child, 'exit'), cpuMeter(pid), []];
  usedUs();
  for await (const line of createInterface(child.stdout)) {
    const [, name, answer] = /^= (\S+) ?(.*)/.exec(line) ?? [];
    if (name !== undefined) steps.push({ name, answer, ms: usedUs() / 1_000 });
  }
  if ((await exited)[0] !== 0) quit(`${argv.join(' ').slice(-200)} has failed.`);
  return steps;
}

const figuresOf = (ours, theirs) => `${ours.toFixed(0)} ms, ${(ours / theirs).toFixed(1)} of the peer's`;

function report(name, [ours, theirs]) {
  const totalOf = (steps) => steps.reduce((sum, { ms }) => sum + ms, 0);
  console.log(`${name}: ${figuresOf(totalOf(ours), totalOf(theirs))}`);
  for (const [at, step] of ours.entries()) {
    const { answer, ms } = theirs[at];
    console.log(`  ${step.name.padEnd(10)} ${figuresOf(step.ms, ms)}`);
    if (step.answer === answer) continue;
    console.log(`  FAILED: Orrery answers ${step.answer}, and its peer ${answer}`);
    process.exitCode = 1;
  }
}

const { values, positionals } = parseArgs({
  options: { rounds: { type: 'string', default: '1' }, install: { type: 'boolean' } },
  allowPositionals: true,
});
const names = positionals.length > 0 ? positionals : Object.keys(APPLICATIONS);
if (!names.every((name) => name in APPLICATIONS)) quit(`Applications: ${Object.keys(APPLICATIONS)}`);
const commands = names.map((name) => APPLICATIONS[name].install());
if (values.install) process.exit();

const orrery = await startMeasuredServer('--cassandra-no-auth');
const peers = {};
for (const [at, name] of names.entries()) {
  const { api } = APPLICATIONS[name];
  const { start, addressOf } = PEERS[api];
  peers[api] ??= await start();
  const sides = [];
  for (const [server, pid] of [
    [orrery.apis[api], orrery.pid],
    [peers[api], peers[api].pid],
  ]) {
    let steps;
    for (let round = 0; round < Number(values.rounds); round++)
      steps = await stepsOf([...commands[at], `${name}${round}`, ...addressOf(server)], pid);
    sides.push(steps);
  }
  report(name, sides);
}
await Promise.all([orrery.stop(), ...Object.values(peers).map((peer) => peer.stop())]);
process.exit();
