// `npm test [slow | gate]` and `.ci/full [--list | PART...]` run stages of `test-plan.js`.
// It prints a line for each stage and then a summary, and keeps the stages' own output in files.
import { mkdirSync } from 'node:fs';
import { NOT_RUN, PARTS, PREPARATION, RUNS } from './test-plan.js';
import { runStage } from './test-stage.js';
import { summaryOf } from './test-summary.js';

const PART_SECONDS = 25 * 60;

const [name = 'quick', ...parts] = process.argv.slice(2);

/** @param {string} message @returns {never} */
function refuse(message) {
  console.error(message);
  process.exit(2);
}

function chosenRun() {
  if (name !== 'full')
    return Object.hasOwn(RUNS, name) && parts.length === 0
      ? RUNS[name]
      : refuse(
          'A tier is quick, slow or gate, and takes no arguments. To run some files: npx vitest run PATH',
        );
  for (const part of parts)
    if (!Object.hasOwn(PARTS, part)) refuse(`${part} is not a part. Usage: .ci/full [--list | PART...]`);
  const stages = (parts.length > 0 ? parts : Object.keys(PARTS)).map((part) => ({
    ...PARTS[part],
    title: `${part}: ${PARTS[part].title}`,
  }));
  return { budgetSeconds: stages.length * PART_SECONDS, stages: [...PREPARATION, ...stages] };
}

/** @param {(typeof RUNS)[string]} run */
async function runAll({ budgetSeconds, stages }) {
  const folder = `node_modules/.cache/orrery-tests/${name}`;
  mkdirSync(folder, { recursive: true });
  console.log(`This run has a budget of ${budgetSeconds / 60} minutes. Its full output goes to ${folder}.`);
  if (name === 'quick') console.log('It leaves out the slow tier: npm test slow');
  // A suite that was asked for by name fails if it cannot run.
  const mayLeaveOut = name === 'full' && parts.length === 0;
  const [results, notRun, beside] = [[], [], []];

  /** @param {import('./test-plan.js').Stage} stage */
  async function run(stage) {
    const startMs = performance.now();
    const result = await runStage(stage, folder);
    if (result.code === NOT_RUN && mayLeaveOut) {
      notRun.push(`Not run: ${stage.title}. ${result.log.trim().split('\n').at(-1)}`);
    } else {
      results.push(result);
      const seconds = ((performance.now() - startMs) / 1000).toFixed(0).padStart(5);
      const title = stage.isBeside ? `${stage.title}, beside the tests` : stage.title;
      console.log(`${result.isPassed ? 'passed' : 'FAILED'} ${seconds} s  ${title}`);
    }
    return result.isPassed;
  }

  for (const stage of stages) {
    if (stage.isBeside) beside.push(run(stage));
    else if (!(await run(stage)) && stage.isRequired) break;
  }
  await Promise.all(beside);
  const summary = summaryOf(results, { seconds: performance.now() / 1000, budgetSeconds });
  console.log([...notRun, ...summary].join('\n'));
  if (results.some(({ isPassed }) => !isPassed)) process.exitCode = 1;
}

if (name === 'full' && parts.join() === '--list')
  for (const [part, { title }] of Object.entries(PARTS)) console.log(`${part.padEnd(24)} ${title}`);
else await runAll(chosenRun());
