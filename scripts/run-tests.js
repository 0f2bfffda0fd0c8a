// `node scripts/run-tests.js quick|slow` runs one tier of the tests (see test/tiers.ts). It prints a line for
// each stage and then a summary, and keeps the stages' own output in files. Only a failed build stops it early.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { constants, getPriority, setPriority } from 'node:os';
import { summaryOf } from './test-summary.js';

const VITEST = 'npx vitest run';
const BUILD = { name: 'build', title: 'types and build', script: 'build' };
const LINT = { name: 'lint', title: 'lint, beside the tests', script: 'lint' };
const SEEDS = { name: 'seeds', title: 'simulator seeds, beside the tests', script: 'test:sim-seeds' };
const SUITES = [
  { name: 'unit', title: 'unit and integration tests', script: 'test:unit', vitest: VITEST },
  { name: 'e2e', title: 'end-to-end tests', script: 'test:e2e', vitest: VITEST },
  {
    name: 'clients',
    title: 'official clients',
    script: 'test:conformance',
    vitest: 'npm test --prefix conformance --',
  },
  { name: 'stories', title: 'simulated stories', script: 'test:sim-stories', vitest: VITEST },
];

/** The stage `beside` reads no real clock, so it runs at a low priority while tests of real processes wait. */
const TIERS = {
  quick: { budgetSeconds: 240, beside: LINT },
  slow: { budgetSeconds: 1200, beside: SEEDS },
};

const [tier, ...extra] = process.argv.slice(2);
if (!Object.hasOwn(TIERS, tier) || extra.length > 0) {
  console.error('A tier is quick or slow, and takes no arguments. To run some files: npx vitest run PATH');
  process.exit(2);
}

const folder = `node_modules/.cache/orrery-tests/${tier}`;
rmSync(folder, { recursive: true, force: true });
mkdirSync(folder, { recursive: true });

/** @type {import('./test-summary.js').StageResult[]} */
const results = [];

/** Runs an npm script, and resolves with whether it passed. */
async function run({ name, title, script, vitest }, priority = getPriority()) {
  const startMs = performance.now();
  const [logPath, resultsPath] = [`${folder}/${name}.log`, `${process.cwd()}/${folder}/${name}.jsonl`];
  writeFileSync(resultsPath, '');
  const log = openSync(logPath, 'w');
  const child = spawn(process.execPath, [process.env.npm_execpath, 'run', '--silent', script], {
    stdio: ['ignore', log, log],
    env: { ...process.env, TEST_TIER: tier, TEST_RESULTS: resultsPath, NO_COLOR: '1' },
  });
  setPriority(child.pid, Math.max(getPriority(), priority));
  const [code] = await once(child, 'close');
  closeSync(log);
  const isPassed = code === 0;
  const lines = readFileSync(resultsPath, 'utf8').split('\n').slice(0, -1);
  const files = lines.map((line) => JSON.parse(line));
  results.push({ command: `npm run ${script}`, vitest, isPassed, log: readFileSync(logPath, 'utf8'), files });
  const seconds = ((performance.now() - startMs) / 1000).toFixed(0).padStart(5);
  console.log(`${isPassed ? 'passed' : 'FAILED'} ${seconds} s  ${title}`);
  return isPassed;
}

async function runSuites() {
  for (const stage of SUITES) await run(stage);
}

const { budgetSeconds, beside } = TIERS[tier];
console.log(
  `The ${tier} tier has a budget of ${budgetSeconds / 60} minutes. Its full output goes to ${folder}.`,
);
if (tier === 'quick') console.log('It leaves out the slow tier: npm run test:slow');
if (await run(BUILD)) await Promise.all([runSuites(), run(beside, constants.priority.PRIORITY_BELOW_NORMAL)]);

console.log(summaryOf(results, { seconds: performance.now() / 1000, budgetSeconds }).join('\n'));
if (results.some(({ isPassed }) => !isPassed)) process.exitCode = 1;
