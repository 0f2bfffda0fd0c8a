// Which command runs which tests. `check-test-plan.js` proves that `.ci/run` and `.ci/full` leave none out.
import { existsSync, readdirSync } from 'node:fs';
import { GATE_FILES } from '../test/gate.mjs';

/** A cluster rolls from the previous release, and needs a full stop from the one before. */
const RELEASES = { previous: '446eea08', older: 'b77b74bc' };

/**
 * @typedef {object} Stage
 * @property {string} title
 * @property {string[]} argv a command line that begins with `npm`, `node`, `sh` or a tool of `test-stage.js`
 * @property {string} [cwd]
 * @property {Record<string, string>} [env]
 * @property {string} [vitest] what a user types before a project and a file, to repeat that file
 * @property {string} [release] a commit, whose built checkout becomes the last argument
 * @property {boolean} [isVerbose] whether the stage's output is shown as it comes
 * @property {boolean} [isRequired] whether later stages are pointless after its failure
 * @property {boolean} [isBeside] whether it reads no real clock, and so runs at a low priority beside later stages
 */

/** @type {(title: string, ...argv: string[]) => Stage} */
const command = (title, ...argv) => ({ title, argv });

/** @type {typeof command} */
const script = (title, ...argv) => command(title, 'npm', 'run', '--silent', ...argv);

/** @type {(title: string, tier: string, projects: string[], ...more: string[]) => Stage} */
const vitest = (title, tier, projects, ...more) => ({
  title,
  argv: ['vitest', 'run', ...projects.map((name) => `--project=${name}`), ...more],
  env: tier === 'all' ? {} : { TEST_TIER: tier },
  vitest: 'npx vitest run',
});

/** @type {typeof vitest} */
const clients = (...given) => ({
  ...vitest(...given),
  cwd: 'conformance',
  vitest: 'npm test --prefix conformance --',
});

/** @type {(title: string, ...argv: string[]) => Stage} */
const cluster = (title, ...argv) => ({ title, argv: ['sh', 'conformance/cluster/run.sh', ...argv] });

/** @type {(...names: string[]) => string[]} */
const clusterFiles = (...names) => names.map((name) => `cluster/${name}`);

/** @type {(setUps: string) => Stage} */
const outages = (setUps) => ({
  ...cluster(`the table of outages for ${setUps}, which needs root`, ...clusterFiles('outages')),
  env: { OUTAGES: setUps },
  isVerbose: true,
});

/** @type {(title: string, flag: string, release: string) => Stage} */
const upgrade = (title, flag, release) => ({
  ...cluster(`${title} from ${release}`, flag),
  release,
  isVerbose: true,
});

/** @type {(name: string) => Stage} */
const external = (name) => script(`the external suite ${name}`, 'test:external', name);

/** @type {(tier: string) => Stage[]} */
const suitesOf = (tier) => [
  vitest('unit and integration tests, and simulated stories', tier, [
    'unit',
    'fuzz',
    'tidy',
    'sim',
    'mutations',
  ]),
  vitest('end-to-end tests', tier, ['e2e'], '--maxWorkers=3'),
  clients('official clients', tier, []),
];

const BRIEF_SEEDS = script('240 brief simulator seeds', 'sim', '--', '--seeds', '240', '--scale', 'brief');

const QUERY_FILES = ['src/sql', 'src/scan', 'test/integration/sql', 'test/integration/partition'];

/** @type {Stage[]} */
export const PREPARATION = [
  { ...script('types and build', 'build'), isRequired: true },
  { ...command('installing the clients', 'node', 'scripts/install.js', 'conformance'), isRequired: true },
];

/** The exit code of an external suite that lacks a program or its data. */
export const NOT_RUN = 77;

export const EXTERNAL_SUITES = readdirSync('conformance/external')
  .filter((name) => existsSync(`conformance/external/${name}/run.mjs`))
  .sort();

/** @type {Record<string, { budgetSeconds: number, stages: Stage[] }>} */
export const RUNS = {
  quick: {
    budgetSeconds: 180,
    stages: [
      { ...command('lint', 'biome', 'check', '.'), isBeside: true },
      ...PREPARATION,
      ...suitesOf('quick'),
    ],
  },
  slow: {
    budgetSeconds: 3_600,
    stages: [...PREPARATION, { ...BRIEF_SEEDS, isBeside: true }, ...suitesOf('slow')],
  },
  /** What `.ci/run` adds to `quick`, whose build it uses. */
  gate: {
    budgetSeconds: 900,
    stages: [
      vitest('slow tests in one process', 'slow', ['unit', 'sim'], ...GATE_FILES.inProcess),
      { ...command('dead code', 'knip'), isBeside: true },
      { ...command("the console's types", 'tsc', '-p', 'console'), isBeside: true },
      vitest('real processes', 'slow', ['e2e'], '--maxWorkers=3', ...GATE_FILES.processes),
      { ...command('every test has a command', 'node', 'scripts/check-test-plan.js'), isBeside: true },
      clients('official clients', 'slow', ['conformance', 'processes'], ...GATE_FILES.clients),
      vitest('the console', 'all', ['console'], 'daily-use'),
      cluster('a dead node of a cluster', '--short', 'cluster/faults', '--testNamePattern=kill a node'),
      { ...external('package'), title: 'npm start in a fresh clone, and a first program of each API' },
    ],
  },
};

/** The parts of `.ci/full`. Split one that takes more than 25 minutes. @type {Record<string, Stage>} */
export const PARTS = {
  unit: vitest('slow unit and integration tests, and fuzzing', 'full', ['unit', 'fuzz']),
  stories: vitest('simulated stories and workloads', 'full', ['sim']),
  mutations: vitest('faults that the simulator must find', 'full', ['mutations']),
  seeds: BRIEF_SEEDS,
  'full-seeds': script('16 full simulator seeds', 'sim', '--', '--seeds', '16', '--from', '10000000'),
  queries: {
    ...vitest('over 30,000 random queries, by index and by scan', 'all', ['unit'], ...QUERY_FILES),
    env: { ORRERY_PROPERTY_SEED: 'random', ORRERY_PROPERTY_RUNS: '12' },
  },
  e2e: vitest('real processes and disks', 'full', ['e2e'], '--maxWorkers=3'),
  clients: clients('official clients', 'full', ['conformance', 'processes']),
  'older-sdk': clients('the older NoSQL client', 'full', ['older-sdk', 'one-process']),
  chaos: clients('real processes under random faults', 'full', ['chaos']),
  'long-chaos': {
    ...clients('ten minutes of random faults', 'all', ['chaos'], '--mode=chaos'),
    isVerbose: true,
  },
  console: vitest('the console in a browser', 'all', ['console']),
  memory: {
    ...script('1 GB and ten minutes of load within --memory', 'bench', '--', '--parts', 'memory'),
    isVerbose: true,
  },
  'cluster-faults': cluster('each fault of a cluster, three times', ...clusterFiles('faults')),
  'cluster-engines': cluster(
    'etcd, PostgreSQL, and the commands of a cluster',
    ...clusterFiles('etcd', 'postgres', 'cluster-up', 'released-interface'),
  ),
  'cluster-changes': cluster(
    'nodes, shards and ranges that come and go',
    ...clusterFiles('growth', 'membership', 'moves', 'promotion', 'registrar', 'mongo-'),
  ),
  'cluster-log-outages': cluster('five APIs through outages of the log', ...clusterFiles('log-outages')),
  'cluster-hung-primary': cluster(
    'a primary that hangs, under two Patronis',
    ...clusterFiles('hung-primary'),
  ),
  'cluster-service': cluster('object storage, and az', ...clusterFiles('objects', 'service')),
  'cluster-outages': outages('cluster-up mongod'),
  'cluster-outages-haproxy': outages('haproxy'),
  'cluster-manual': cluster(
    'the documented set-up, which needs root',
    ...clusterFiles('documented', 'haproxy'),
  ),
  ...Object.fromEntries(
    [1, 2, 3, 4].map((n) => [
      `cluster-clients-${n}`,
      cluster(`official clients on clusters, quarter ${n}`, 'conformance', `--shard=${n}/4`),
    ]),
  ),
  upgrade: upgrade('a rolling upgrade', '--upgrade', RELEASES.previous),
  'full-stop': upgrade('an upgrade with a full stop', '--full-stop', RELEASES.older),
  ...Object.fromEntries(
    EXTERNAL_SUITES.filter((name) => name !== 'package').map((name) => [name, external(name)]),
  ),
};
