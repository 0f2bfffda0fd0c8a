// Porcupine checks gocql's lightweight transactions, and compare-and-set through NoSQL, MongoDB and Table,
// under faults. The transactions run through restarts, failovers, switchovers of PostgreSQL, frozen nodes and
// a hung standby, and a planted stale read must be rejected. Compare-and-set runs by default and with a home,
// under cuts, kills, takeovers and moves, and must be rejected with `--merge`. `--on NAME` selects a
// deployment.
// Needs: Go 1.27 and its module proxy; for the cluster, what `orrery cluster up` needs.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { start } from '../../../dist/cli/library.js';
import { cacheFolder, runStep, suiteArguments } from '../../harness/client-suite.mjs';
import { startLocalCluster } from '../../harness/local-cluster.mjs';
import { freeze, hangStandby, switchOver } from '../../harness/postgres-events.mjs';
import { requireToolchain } from '../../harness/requirements.mjs';
import { playWithHomes } from './homes.mjs';

const SCENARIO_MS_MAX = 200_000;
const [A, B, C] = ['West US', 'North Europe', 'Southeast Asia'];
const STRONG = { write: 'single', consistency: 'Strong' };
const DEPLOYMENTS = {
  default: { options: {}, scenarios: ['priorities', 'loss', 'home', 'decided', 'merge'] },
  single: { options: { write: 'single' }, scenarios: ['handovers', 'loss'] },
  strong: { options: STRONG, scenarios: ['forced'] },
  workers: { options: { workers: 2 }, scenarios: ['priorities', 'loss', 'home', 'decided'] },
  'strong-workers': { options: { ...STRONG, workers: 2 }, scenarios: ['forced'] },
  cluster: { clusterFlags: [], scenarios: ['priorities', 'loss'] },
  'three-region-cluster': { clusterFlags: [], regions: [A, B, C], scenarios: ['home', 'decided'] },
  'strong-cluster': {
    clusterFlags: ['--write=single', '--consistency=Strong'],
    scenarios: ['forced', 'stalls'],
  },
};

/** `post` changes the server, and `serves` waits until the global port has applied further transactions. */
const SCENARIOS = {
  priorities: {
    title: 'transactions stay linearizable through changes of priority and role',
    async run({ post, serves, regions }) {
      await restart(A, post, serves);
      for (const first of [B, A, B]) {
        await post('/account', { regions: [first, ...regions.filter((name) => name !== first)] }, 'PATCH');
        await serves();
      }
      await restart(B, post, serves);
      for (const role of ['read', 'read-write']) {
        await post('/regions/role', { region: B, role });
        await serves();
      }
      await post('/account', { regions: [B, ...regions.filter((name) => name !== B)] }, 'PATCH');
      await serves();
      await post('/regions/remove', { region: B });
    },
  },
  handovers: {
    title: 'transactions stay linearizable through a crash and planned failovers',
    async run({ post, serves }) {
      await restart(A, post, serves);
      for (const region of [B, C, A]) {
        await post('/regions/failover', { region });
        await serves();
      }
    },
  },
  forced: {
    title: 'at Strong, transactions stay linearizable through forced failovers',
    async run({ post, serves }) {
      await restart(A, post, serves);
      await post('/regions/failover', { region: B });
      await serves();
      await post('/faults/kill', { region: B });
      await post('/regions/offline', { region: B });
      await serves();
      await post('/regions/online', { region: B });
      await serves();
      // This write region stays up, and its clients still reach it.
      await post('/faults', { kind: 'isolate', region: A });
      await post('/regions/offline', { region: A });
    },
  },
  stalls: {
    title: 'at Strong, transactions stay linearizable through switchovers, frozen nodes and slow standbys',
    async run({ serves, get, data }) {
      const processes = () => get('/cluster');
      const awaitStandby = async () => {
        while (!(await processes()).some(({ synchronous }) => synchronous)) await sleep(500);
      };
      const endure = async (thaw) => {
        // The leases end meanwhile, and the write that `serves` waits for begins after them.
        await sleep(3_000).then(serves).finally(thaw);
        await serves();
      };
      await endure(hangStandby(await processes()));
      for (const { kind, region, pid } of await processes())
        if (kind === 'node' && region === A) await endure(freeze(pid));
      for (let count = 0; count < 2; count++) {
        await awaitStandby();
        await switchOver(data, await processes());
        await serves();
      }
    },
  },
  /** Below Strong a forced failover can lose transactions, so only their move and the report are checked. */
  loss: {
    title: 'a forced failover moves transactions, and reports the writes at risk',
    async run({ post, serves, get }) {
      await post('/faults/kill', { region: A });
      await post('/regions/offline', { region: A });
      await serves();
      await post('/regions/online', { region: A });
      const [report] = await get('/failovers');
      assert.deepEqual([report.region, report.successor, typeof report.atRisk.writes], [A, B, 'number']);
    },
  },
  home: {
    title: 'with a home, compare-and-set is linearizable through cuts, kills and moves',
    home: B,
    verdict: 'Ok',
    async run({ post, serves, setHome }) {
      await isolate(C, post, () => serves(C));
      await restart(B, post, serves);
      for (const region of [C, A]) await setHome(region).then(() => serves());
      // The home decides, and its replies are lost.
      await during({ kind: 'cut', from: A, to: B, direction: 'one' }, post, () => serves(B));
      await serves();
      await restart(C, post, serves);
      // Without a majority the home refuses writes, and the others depose it.
      await isolate(A, post, () => serves(A));
      await serves();
      await setHome(B);
    },
  },
  decided: {
    title: 'by default, compare-and-set is linearizable through cuts, kills and takeovers',
    verdict: 'Ok',
    async run({ post, serves }) {
      await isolate(C, post, () => serves(C));
      await restart(A, post, serves);
      await during({ kind: 'cut', from: A, to: B, direction: 'one' }, post, () => serves(B));
      await serves();
      // The decider goes on answering its own clients, while the others depose it.
      await isolate(A, post, () => serves(A));
      await serves();
      await post('/faults/kill', { region: B });
      await serves(B);
      await post('/faults/start', { region: B });
    },
  },
  merge: {
    title: 'with --merge, Porcupine rejects the same load',
    merge: true,
    verdict: 'Illegal',
    run: ({ post, serves }) => isolate(C, post, () => serves().then(() => serves())),
  },
};

async function during(fault, post, work) {
  const { id } = await post('/faults', fault);
  await work();
  await post(`/faults/${id}`, undefined, 'DELETE');
}

const isolate = (region, post, work) => during({ kind: 'isolate', region }, post, work);

async function restart(region, post, serves) {
  await post('/faults/kill', { region });
  await post('/faults/start', { region });
  await serves();
}

async function play(scenario, server, program) {
  const request = async (route, init) => {
    const response = await fetch(new URL(route, server.management), init);
    const text = await response.text();
    assert(response.ok, `${route}: ${response.status} ${text}`);
    return text === '' ? undefined : JSON.parse(text);
  };
  const headers = { 'content-type': 'application/json' };
  const post = (route, body, method = 'POST') =>
    request(route, { method, headers, body: JSON.stringify(body) });
  if ('verdict' in SCENARIOS[scenario]) return playWithHomes(SCENARIOS[scenario], server, program, post);
  const regions = server.regions.map(({ name }) => name);
  const ports = [server, ...server.regions].map(({ apis }) => apis.cassandra);
  const argv = [JSON.stringify(ports), ...(scenario === 'loss' ? ['unchecked'] : [])];
  const load = spawn(program, argv, { stdio: ['pipe', 'pipe', 'inherit'], timeout: SCENARIO_MS_MAX });
  const exited = once(load, 'exit');
  const lines = createInterface(load.stdout)[Symbol.asyncIterator]();
  const serves = async () => {
    load.stdin.write('\n');
    assert.equal((await lines.next()).value, 'applied', 'the global port applies transactions');
  };
  try {
    await serves();
    // With the delay, a successor that did not wait would lack the last transactions.
    for (const [from, to] of [
      [A, B],
      [B, A],
    ])
      await post('/faults', { kind: 'delay', from, to, ms: 40 });
    await SCENARIOS[scenario].run({ post, serves, regions, get: request, data: server.data });
    await serves();
    load.stdin.end();
    const summary = (await lines.next()).value;
    assert.deepEqual(await exited, [0, null], summary ?? 'the load ended without a summary');
    return summary;
  } finally {
    load.kill();
  }
}

const module = fileURLToPath(new URL('.', import.meta.url));
const { install, on, isSelected } = suiteArguments(DEPLOYMENTS);
requireToolchain('go');
runStep(module, 'go', 'mod', 'download');
if (install) process.exit();
const program = join(cacheFolder('porcupine'), 'load');
runStep(module, 'go', 'build', '-o', program, '.');
for (const [name, { options, clusterFlags, regions, scenarios }] of Object.entries(DEPLOYMENTS)) {
  for (const scenario of on === undefined || on === name ? scenarios.filter(isSelected) : []) {
    console.log(`${scenario}: ${SCENARIOS[scenario].title}`);
    const server = await (clusterFlags
      ? startLocalCluster(clusterFlags, regions)
      : start({ ...options, regions: [A, B, C] }));
    try {
      console.log(`passed ${scenario} on ${name}: ${await play(scenario, server, program)}`);
    } catch (error) {
      console.log(`FAILED ${scenario} on ${name}: ${error.message}`);
      process.exitCode = 1;
    }
    await server.stop();
  }
}
