// Starts the `orrery` command for tests and benchmarks, and ends what they leave behind.
// Plain JavaScript, because the benchmarks run without a compiler.
import { execFileSync, spawn } from 'node:child_process';
import { rmSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

/** The program under test, as its users start it. */
const MAIN = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url));
/** The same with the V8 flags of `npm start`. */
const TUNED = fileURLToPath(new URL('../../dist/cli/launch.cjs', import.meta.url));
/** A second is enough; a loaded machine fails nothing. */
const START_MS_MAX = 60_000;
/** Enough to explain a failure; a server under load may say a lot. */
const OUTPUT_LINES_MAX = 200;

const folders = new Set();
const running = new Set();

process.once('exit', () => {
  for (const child of running) child.kill('SIGKILL');
  for (const folder of folders) rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
});

/** Removed when the test file or the process ends. */
export async function makeDataFolder() {
  const folder = await mkdtemp(join(tmpdir(), 'orrery-conformance-'));
  folders.add(folder);
  return folder;
}

/** Ends what a failed test left running and removes every folder; for the end of a test file. */
export async function cleanUp() {
  const closed = [...running].map((child) => new Promise((resolve) => child.once('close', resolve)));
  for (const child of running) child.kill('SIGKILL');
  await Promise.all(closed);
  for (const folder of folders) await rm(folder, { recursive: true, force: true, maxRetries: 5 });
  folders.clear();
}

/**
 * Starts any program, which ends with the test file or the process. `exited` resolves with `{ code, signal }`,
 * and `output` has the last lines of `stdout` and `stderr`.
 */
export function startProcess([program, ...argv], { env, cwd, hasIpc = false, input = 'ignore' } = {}) {
  const child = spawn(program, argv, {
    stdio: [input, 'pipe', 'pipe', ...(hasIpc ? ['ipc'] : [])],
    env: { ...process.env, ...env },
    cwd,
  });
  running.add(child);
  child.once('close', () => running.delete(child));
  const output = { stdout: [], stderr: [] };
  for (const stream of ['stdout', 'stderr']) {
    createInterface({ input: child[stream] }).on('line', (line) => {
      output[stream].push(line);
      if (output[stream].length > OUTPUT_LINES_MAX) output[stream].shift();
    });
  }
  const exited = new Promise((resolve) => {
    child.on('close', (code, signal) => resolve({ code, signal }));
  });
  return { child, exited, output };
}

/** The first line of a process of `startProcess` that `isReady` accepts. Kills a process that prints none. */
export async function readyLine({ child, exited, output }, isReady, msMax = START_MS_MAX) {
  const ready = new Promise((resolve) => {
    createInterface({ input: child.stdout }).on('line', (line) => isReady(line) && resolve(line));
  });
  const failed = exited.then(({ code, signal }) => {
    throw new Error(`the server ended (${code ?? signal}) before it was ready:\n${output.stderr.join('\n')}`);
  });
  try {
    return await within(msMax, Promise.race([ready, failed]), 'the server does not become ready');
  } catch (error) {
    child.kill('SIGKILL');
    throw error;
  }
}

/** Starts any command of `orrery`. `launcher` is a command that execs the rest of its command line. */
export function launch(argv, env = {}, launcher = [], cwd = undefined) {
  return startProcess([...launcher, process.execPath, MAIN, ...argv], { env, cwd });
}

/** Runs any command of `orrery` to its end. */
export async function runCommand(argv, env, cwd = undefined) {
  const { child, exited, output } = launch(argv, env, [], cwd);
  const late = `orrery ${argv[0]} does not end`;
  const exit = await within(START_MS_MAX, exited, late).finally(() => child.kill('SIGKILL'));
  return { ...exit, stdout: output.stdout.join('\n'), stderr: output.stderr.join('\n') };
}

/** Runs a command of `orrery` while this process's event loop stands still, as that of a busy client does. */
export function runCommandBlocking(argv) {
  return execFileSync(process.execPath, [MAIN, ...argv], { timeout: START_MS_MAX, encoding: 'utf8' });
}

/**
 * Runs `orrery start` on the folder `data`; `ready` resolves with the server's ready event.
 * `entry` has the flags of Node.js and the script, for another build than this checkout's.
 */
export function startServer({
  data,
  port = 0,
  flags = [],
  launcher = [],
  entry = [MAIN],
  msMax,
  ...options
}) {
  // Windows has no SIGTERM. There the server stops as that of `start()` does, when its input closes.
  const [command, input] = process.platform === 'win32' ? ['supervised-start', 'pipe'] : ['start', 'ignore'];
  const argv = [command, '--port', String(port), '--json', '--data', data, ...flags];
  const started = startProcess([...launcher, process.execPath, ...entry, ...argv], { ...options, input });
  const isReady = (line) => line.startsWith('{') && JSON.parse(line).event === 'ready';
  return { ...started, ready: readyLine(started, isReady, msMax).then(JSON.parse) };
}

/** One region, for a suite that measures the CPU of `pid`. */
export async function startMeasuredServer(...flags) {
  const data = await makeDataFolder();
  const server = startServer({ data, flags: ['--regions', 'West US', ...flags], entry: [TUNED] });
  server.child.stderr.pipe(process.stderr);
  const { apis, regions } = await server.ready;
  const stop = () => {
    askToStop(server.child);
    return server.exited;
  };
  return { apis, regions, pid: server.child.pid, stop };
}

/** Asks a process of `startServer` to stop cleanly. */
export function askToStop(child) {
  if (child.stdin) child.stdin.destroy();
  else child.kill('SIGTERM');
}

export async function within(ms, promise, what) {
  let timer;
  const late = new Promise((_, reject) => {
    timer = setTimeout(() => reject(new Error(`${what} within ${ms} ms`)), ms);
  });
  try {
    return await Promise.race([promise, late]);
  } finally {
    clearTimeout(timer);
  }
}
