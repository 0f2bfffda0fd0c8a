// Runs one stage of `test-plan.js`.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, closeSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { constants, getPriority, setPriority } from 'node:os';
import { resolve } from 'node:path';
import { builtCheckout } from './built-checkout.js';

/** Node.js starts these itself, because their commands are shell scripts on some systems. */
const TOOLS = {
  biome: 'node_modules/@biomejs/biome/bin/biome',
  knip: 'node_modules/knip/bin/knip.js',
  tsc: 'node_modules/typescript/bin/tsc',
  vitest: 'node_modules/vitest/vitest.mjs',
};
const SCRIPTS = { ...TOOLS, npm: process.env.npm_execpath };

/** @param {import('./test-plan.js').Stage} stage @param {import('node:child_process').StdioOptions} stdio */
export function spawnStage({ argv: [name, ...rest], cwd, env }, stdio) {
  const [program, ...argv] = name in SCRIPTS ? [process.execPath, SCRIPTS[name], ...rest] : [name, ...rest];
  return spawn(program, argv, { cwd, stdio, env: { ...process.env, NO_COLOR: '1', ...env } });
}

/** What a user types to run a stage. @param {import('./test-plan.js').Stage} stage */
function commandOf({ argv, cwd, env = {} }) {
  return [
    ...(cwd === undefined ? [] : [`cd ${cwd} &&`]),
    ...Object.entries(env).map((pair) => pair.join('=')),
    ...(argv[0] in TOOLS ? ['npx'] : []),
    ...argv.map((word) => (word.includes(' ') ? `"${word}"` : word)),
  ].join(' ');
}

/**
 * Keeps the stage's output in `folder`.
 *
 * @param {import('./test-plan.js').Stage} stage @param {string} folder
 * @returns {Promise<import('./test-summary.js').StageResult & { code: number | null }>}
 */
export async function runStage(stage, folder) {
  const name = stage.title.toLowerCase().replaceAll(/\W+/g, '-');
  const [logPath, resultsPath] = ['log', 'jsonl'].map((ending) => resolve(folder, `${name}.${ending}`));
  writeFileSync(resultsPath, '');
  const argv = stage.release === undefined ? stage.argv : [...stage.argv, await builtCheckout(stage.release)];
  const log = openSync(logPath, 'w');
  const output = stage.isVerbose ? 'pipe' : log;
  const env = { ...stage.env, TEST_RESULTS: resultsPath };
  const child = spawnStage({ ...stage, argv, env }, ['ignore', output, output]);
  for (const stream of [child.stdout, child.stderr])
    stream?.on('data', (chunk) => appendFileSync(log, chunk)).pipe(process.stdout);
  if (stage.isBeside)
    setPriority(child.pid, Math.max(getPriority(), constants.priority.PRIORITY_BELOW_NORMAL));
  const [code] = await once(child, 'close');
  closeSync(log);
  const lines = readFileSync(resultsPath, 'utf8').split('\n').slice(0, -1);
  return {
    command: commandOf({ ...stage, argv }),
    vitest: stage.vitest,
    code,
    isPassed: code === 0,
    log: readFileSync(logPath, 'utf8'),
    files: lines.map((line) => JSON.parse(line)),
  };
}
