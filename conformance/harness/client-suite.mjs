// Runs the scenarios of an official NoSQL client against servers of several shapes.
//
// The client's program takes a scenario's name as its argument, and the server from COSMOS_ENDPOINT and
// COSMOS_KEY. It asks for a change of the server by a line such as `! kill West US`, and waits for a line in reply.
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { start } from '../../dist/cli/library.js';
import { runLifecycle } from './client-lifecycle.mjs';
import { startLocalCluster } from './local-cluster.mjs';
import { quit } from './requirements.mjs';

const SCENARIO_MS_MAX = 180_000;
const MULTI_WRITE = ['concurrency', 'search', 'paging', 'changes', 'outage'];
/** Servers of their own, because a change of role also changes the regions' priorities. */
export const LIFECYCLE_DEPLOYMENTS = {
  roles: { options: {}, scenarios: ['lifecycle'] },
  handovers: { options: { write: 'single' }, scenarios: ['lifecycle'] },
  'handovers-workers': { options: { write: 'single', workers: 2 }, scenarios: ['lifecycle'] },
};
/** `--short` takes the first. `failover` needs a single write region. */
export const DEPLOYMENTS = {
  default: { options: {}, scenarios: ['first', ...MULTI_WRITE] },
  single: { options: { write: 'single' }, scenarios: ['failover'] },
  workers: { options: { workers: 2 }, scenarios: MULTI_WRITE, isSecure: true },
  'single-workers': { options: { write: 'single', workers: 2 }, scenarios: ['failover'], isSecure: true },
  ...LIFECYCLE_DEPLOYMENTS,
};
/** For the clients that have these features. */
export const FEATURE_DEPLOYMENTS = {
  features: { options: { allVersionsFeed: true }, scenarios: ['history', 'policies', 'indexes'] },
  'features-workers': { options: { workers: 2 }, scenarios: ['indexes'] },
  limited: { options: { rateLimit: true }, scenarios: ['buckets'] },
  partitions: {
    clusterFlags: ['--write=single', '--shards=2'],
    account: { perPartitionFailover: true },
    scenarios: ['ranges'],
  },
};
const ROUTES = {
  split: '/split',
  merge: '/merge',
  fault: '/faults',
  kill: '/faults/kill',
  start: '/faults/start',
  quiesce: '/faults/quiesce',
  failover: '/regions/failover',
  role: '/regions/role',
  offline: '/regions/offline',
  online: '/regions/online',
};

/** Further words select scenarios. `--install` only downloads, for a later run without a network. */
export function suiteArguments(deployments = DEPLOYMENTS) {
  const options = { short: { type: 'boolean' }, install: { type: 'boolean' }, on: { type: 'string' } };
  const { values, positionals } = parseArgs({ options, allowPositionals: true });
  const { on = values.short ? 'default' : undefined } = values;
  if (on !== undefined && !Object.hasOwn(deployments, on))
    quit(`--on takes one of ${Object.keys(deployments).join(', ')}`);
  const isEverything = positionals.length === 0;
  return {
    ...values,
    on,
    deployments,
    isEverything,
    isSelected: (name) => isEverything || positionals.includes(name),
  };
}

/** A folder for what the suite installs and builds. */
export function cacheFolder(name) {
  const folder = fileURLToPath(new URL(`../../node_modules/.cache/${name}-suite`, import.meta.url));
  mkdirSync(folder, { recursive: true });
  return folder;
}

/** Ends the suite if the command fails. */
export function runStep(cwd, program, ...argv) {
  if (spawnSync(program, argv, { cwd, stdio: 'inherit' }).status !== 0) quit(`${program} ${argv[0]} failed`);
}

/** The first program in docs/start/clients.md, with the expression `endpoint` in place of the default address. */
export function firstProgram(language, endpoint) {
  const page = readFileSync(new URL('../../docs/start/clients.md', import.meta.url), 'utf8');
  const [, code, printed] = new RegExp(`\`\`\`${language}\n(.*?)\`\`\`.*?It prints \`(.*?)\``, 's').exec(
    page,
  );
  const source = code.replace(/["'](http:\/\/127\.0\.0\.1|https:\/\/localhost):8081["']/, endpoint);
  assert.notEqual(source, code, 'the first program names the default endpoint');
  return { source, printed };
}

/**
 * `commands` maps a label to a command line, which gets the scenario's name appended. `first` has the
 * `command` of the first program, and the line that is `printed`. Sets the exit code.
 * In place of a command line, a function may give a scenario's whole command, or nothing to leave it out.
 * `prepare` gets each server, and returns further variables. `lifecycle` waits `failoverPauseMs` before a failover.
 */
export async function runScenarios({ on, deployments, isSelected }, client) {
  const { commands, first, env, prepare, failoverPauseMs = 0 } = client;
  const outcomes = [];
  const report = async (title, run) => {
    const startMs = performance.now();
    const failure = await run().catch((error) => error.message);
    outcomes.push(failure);
    const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
    console.log(failure ? `FAILED ${title}: ${failure}` : `passed ${title} (${seconds} s)`);
  };
  for (const [name, { options, clusterFlags, account, scenarios, isSecure }] of Object.entries(deployments)) {
    const selected = scenarios.filter(isSelected);
    if ((on !== undefined && on !== name) || selected.length === 0) continue;
    const server = await (clusterFlags
      ? startLocalCluster(clusterFlags, undefined, account)
      : start(options));
    const variables = { ...env, ...serverVariables(server, isSecure), ...prepare?.(server) };
    for (const scenario of selected) {
      if (scenario === 'first') await report('first program', () => runFirst(first, server, variables));
      else {
        for (const [label, given] of Object.entries(commands)) {
          const command = Array.isArray(given) ? [...given, scenario] : given(scenario);
          if (command !== undefined)
            await report(`${label} ${scenario} on ${name}`, () =>
              scenario === 'lifecycle'
                ? drive(command, server, variables, { ...options, failoverPauseMs })
                : run(command, server, variables, console.log),
            );
        }
      }
    }
    await server.stop();
  }
  if (outcomes.length === 0) quit('No scenario was selected');
  if (outcomes.some(Boolean)) process.exitCode = 1;
}

function serverVariables({ endpoint, key, certificate }, isSecure) {
  if (!isSecure) return { COSMOS_ENDPOINT: endpoint, COSMOS_KEY: key };
  const trust = { SSL_CERT_FILE: certificate, REQUESTS_CA_BUNDLE: certificate };
  return { COSMOS_ENDPOINT: endpoint.replace('http:', 'https:'), COSMOS_KEY: key, ...trust };
}

/** Twice, because a reader may run it again. */
async function runFirst({ command, printed }, server, variables) {
  const lines = [];
  for (const _ of [1, 2]) await run(command, server, variables, (line) => lines.push(line));
  assert.deepEqual(lines, [printed, printed]);
}

function launch([program, ...argv], variables) {
  const env = { ...process.env, ...variables };
  return spawn(program, argv, { env, stdio: ['pipe', 'pipe', 'inherit'], timeout: SCENARIO_MS_MAX });
}

function drive(command, server, variables, { write, failoverPauseMs }) {
  const child = launch(command, variables);
  const options = {
    async changeServer(request) {
      if (request.startsWith('failover')) await sleep(failoverPauseMs);
      await changeServer(server, request);
    },
    isSingleWrite: write === 'single',
  };
  return runLifecycle(child, server, options).finally(() => child.kill());
}

async function run(command, server, variables, onLine) {
  const child = launch(command, variables);
  const exited = once(child, 'exit');
  try {
    for await (const line of createInterface(child.stdout)) {
      if (!line.startsWith('! ')) onLine(line);
      else {
        await changeServer(server, line.slice(2));
        child.stdin.write('\n');
      }
    }
    const [code, signal] = await exited;
    if (code !== 0) throw new Error(`the program ended with ${signal ?? code}`);
  } finally {
    child.kill();
  }
}

async function changeServer({ management, resourceId }, request) {
  const [, action, subject] = /^(\w+) ?(.*)$/.exec(request);
  const body = subject === '' ? {} : { [subject.includes('/') ? 'container' : 'region']: subject };
  const { path, ...sent } =
    action === 'buckets'
      ? bucketsRequest(resourceId, subject)
      : {
          path: ROUTES[action],
          method: 'POST',
          body: subject.startsWith('{') ? subject : JSON.stringify(body),
        };
  const response = await fetch(new URL(path, management), {
    ...sent,
    headers: { 'content-type': 'application/json' },
  });
  const text = await response.text();
  if (!response.ok || text.includes('"isDone":false'))
    throw new Error(`${request}: ${response.status} ${text}`);
}

/** Gives bucket 1 a hundredth of the container's throughput. Only the resource provider has a call for that. */
function bucketsRequest(resourceId, container) {
  const owner = `${resourceId}/sqlDatabases/${container.replace('/', '/containers/')}`;
  const resource = { throughput: 12_000, throughputBuckets: [{ id: 1, maxThroughputPercentage: 1 }] };
  const path = `${owner}/throughputSettings/default?api-version=2025-10-15`;
  return { path, method: 'PUT', body: JSON.stringify({ properties: { resource } }) };
}
