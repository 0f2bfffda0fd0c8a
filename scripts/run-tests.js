// `node scripts/run-tests.js quick|slow` runs one tier of the tests (see test/tiers.ts), stage by stage, and
// prints the time of each and the failed tests. Only a failed build stops the later stages.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { constants, getPriority, setPriority, tmpdir } from 'node:os';
import { join } from 'node:path';

const SUITES = ['test:unit', 'test:e2e', 'test:conformance', 'test:sim-stories'];
const TIERS = {
  quick: { stages: ['lint', ...SUITES], seeds: 'sim -- --seeds 24 --scale brief --jobs 1' },
  slow: { stages: SUITES, seeds: 'test:sim-seeds' },
};

const [tier, ...extra] = process.argv.slice(2);
if (!Object.hasOwn(TIERS, tier) || extra.length > 0) {
  console.error('A tier is quick or slow, and takes no arguments. To run some files: npx vitest run PATH');
  process.exit(2);
}

/** @type {{ stage: string, seconds: number, isPassed: boolean }[]} */
const results = [];

const folder = mkdtempSync(join(tmpdir(), 'orrery-tests-'));
process.on('exit', () => rmSync(folder, { recursive: true }));
const failuresPath = join(folder, 'failures.txt');
writeFileSync(failuresPath, '');

/**
 * @param {string} stage an npm script with its arguments
 * @param {import('node:child_process').StdioOptions} stdio
 */
function start(stage, stdio = 'inherit') {
  const startMs = performance.now();
  const env = { ...process.env, TEST_TIER: tier, TEST_FAILURES: failuresPath };
  const child = spawn(process.execPath, [process.env.npm_execpath, 'run', ...stage.split(' ')], {
    stdio,
    env,
  });
  const passed = once(child, 'close').then(([code]) => {
    results.push({ stage, seconds: (performance.now() - startMs) / 1000, isPassed: code === 0 });
    return code === 0;
  });
  return { child, passed };
}

if (!(await start('build').passed)) process.exit(1);

// The simulator uses no real clock, so it can run at a low priority while tests of real processes wait.
const simulator = start(TIERS[tier].seeds, ['ignore', 'pipe', 'pipe']);
setPriority(simulator.child.pid, Math.max(getPriority(), constants.priority.PRIORITY_BELOW_NORMAL));
const output = [];
for (const stream of [simulator.child.stdout, simulator.child.stderr])
  stream.on('data', (chunk) => output.push(chunk));

for (const stage of TIERS[tier].stages) await start(stage).passed;

console.log('Waiting for the simulator, which ran beside these stages');
await simulator.passed;
process.stdout.write(Buffer.concat(output));

const failures = readFileSync(failuresPath, 'utf8');
if (failures !== '') console.log(`\nFailed tests:\n${failures}`);

console.log(`\nThe ${tier} tier took ${Math.round(performance.now() / 1000)} s:`);
for (const { stage, seconds, isPassed } of results)
  console.log(`${seconds.toFixed(0).padStart(6)} s  ${isPassed ? 'passed' : 'FAILED'}  npm run ${stage}`);
if (tier === 'quick') console.log('Not run: the slow tier (npm run test:slow), which .ci/run includes.');
if (results.some(({ isPassed }) => !isPassed)) process.exitCode = 1;
