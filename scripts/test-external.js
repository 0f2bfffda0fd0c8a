// `npm run test:external NAME [-- ARGUMENTS]` runs `conformance/external/NAME/run.mjs`, a suite that needs another
// program or public test data. `npm run test:external all [-- DATA_FOLDER]` runs every suite and lists the outcomes.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { NOT_RUN, EXTERNAL_SUITES as names } from './test-plan.js';

const FOLDER = 'conformance/external';
/** The comparison with mongod covers the most, so a run that is cut short has done it. */
const FIRST = 'mongod';
/** A suite that hangs must not keep the others from running. */
const SUITE_MS_MAX = 30 * 60_000;

const entryOf = (name) => join(FOLDER, name, 'run.mjs');

/** Resolves with `passed`, or with `failed` or `not run` and the reason. */
async function outcomeOf(name, dataFolder) {
  const child = spawn(process.execPath, [entryOf(name)], {
    env: { ...process.env, ...(dataFolder && { TEST_DATA: resolve(dataFolder) }) },
    stdio: ['ignore', 'inherit', 'pipe'],
    timeout: SUITE_MS_MAX,
  });
  let lastLine = '';
  createInterface(child.stderr).on('line', (line) => {
    console.error(line);
    lastLine = line;
  });
  const closed = once(child, 'close');
  const [code, signal] = await once(child, 'exit');
  if (code === 0) return 'passed';
  // A process that a failed suite has left behind may hold the pipe open.
  if (code !== NOT_RUN) return `failed: ended with ${signal ?? `exit code ${code}`}`;
  await closed;
  return `not run: ${lastLine}`;
}

async function runAll(dataFolder) {
  const outcomes = [];
  for (const name of names.toSorted((a, b) => (b === FIRST) - (a === FIRST))) {
    console.log(`\n== ${name}`);
    outcomes.push([name, await outcomeOf(name, dataFolder)]);
  }
  const width = Math.max(...names.map(({ length }) => length));
  const list = outcomes.map(([name, outcome]) => `${name.padEnd(width)}  ${outcome}\n`).join('');
  await new Promise((written) => process.stdout.write(`\n${list}`, written));
  return outcomes.some(([, outcome]) => outcome.startsWith('failed')) ? 1 : 0;
}

const [name, ...rest] = process.argv.slice(2);
if (name === 'all') process.exit(await runAll(rest[0]));
if (!names.includes(name)) {
  console.error('Usage: npm run test:external NAME [-- ARGUMENTS], or all [-- DATA_FOLDER]');
  console.error(`Names: ${names.join(', ')}`);
  process.exit(2);
}
process.exitCode = spawnSync(process.execPath, [entryOf(name), ...rest], { stdio: 'inherit' }).status ?? 1;
