// Proves that `.ci/run` or `.ci/full` runs every test. It asks Vitest which files each stage's own command line
// selects, and compares them with the files of the repository and of every Vitest project.
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { relative } from 'node:path';
import { text } from 'node:stream/consumers';
import { GATE_FILES } from '../test/gate.mjs';
import { PARTS, RUNS } from './test-plan.js';
import { spawnStage } from './test-stage.js';

/** Tests that another test starts. */
const STARTED_BY = { 'examples/conflict.test.mjs': 'conformance/suites/example.slow.test.ts' };

/** @param {import('./test-plan.js').Stage} stage @returns {Promise<{ path: string, project?: string }[]>} */
async function filesOf(stage) {
  const argv = stage.argv[0] === 'vitest' ? stage.argv.with(1, 'list') : [...stage.argv];
  argv.push(...(stage.release ? ['.'] : []), '--filesOnly', '--json');
  const env = { ...stage.env, VITEST_COMMAND: 'list' };
  const child = spawnStage({ ...stage, argv, env }, ['ignore', 'pipe', 'inherit']);
  const [output, [code]] = await Promise.all([text(child.stdout), once(child, 'close')]);
  if (code !== 0) throw new Error(`${argv.join(' ')} has failed: ${output}`);
  return JSON.parse(output.slice(output.indexOf('['))).map(({ file, projectName }) => ({
    path: relative('.', file),
    project: projectName,
  }));
}

const problems = [];
const planned = [];
for (const stage of [...RUNS.quick.stages, ...RUNS.gate.stages, ...Object.values(PARTS)]) {
  if (!['vitest', 'sh'].includes(stage.argv[0])) continue;
  // A stage that picks tests by their names does not cover its files.
  if (stage.argv.some((word) => word.startsWith('--testNamePattern'))) continue;
  const files = await filesOf(stage);
  if (files.length === 0) problems.push(`The stage "${stage.title}" has no files.`);
  planned.push(...files);
}

const paths = execFileSync('git', ['ls-files', '--cached', '--others', '--exclude-standard', '*.test.*'])
  .toString()
  .split('\n')
  .filter((path) => /\.test\.[cm]?[jt]sx?$/.test(path) && existsSync(path));
for (const path of paths)
  if (!planned.some((file) => file.path === (STARTED_BY[path] ?? path)))
    problems.push(`No stage runs ${path}.`);

for (const cwd of ['.', 'conformance'])
  for (const { path, project } of await filesOf({ title: cwd, argv: ['vitest', 'run'], cwd }))
    if (!planned.some((file) => file.path === path && file.project === project))
      problems.push(`No stage runs ${path} in the project ${project}.`);

for (const start of Object.values(GATE_FILES).flat())
  if (!paths.some((path) => path.includes(start) && path.endsWith('.slow.test.ts')))
    problems.push(`test/gate.mjs names ${start}, which matches no slow test.`);

console.log(problems.join('\n') || `Each of the ${paths.length} test files runs in .ci/run or .ci/full.`);
if (problems.length > 0) process.exitCode = 1;
