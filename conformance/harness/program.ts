/** Runs the `orrery` command, and ends what a test file leaves behind. */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

/** The program under test, as its users start it. */
const MAIN = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url));
/** A second is enough; a loaded machine fails nothing. */
export const START_MS_MAX = 60_000;

export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

const folders = new Set<string>();
const running = new Set<ChildProcess>();

/** Removed when the test file ends. */
export async function makeDataFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'orrery-conformance-'));
  folders.add(folder);
  return folder;
}

/** Ends what a failed test left running and removes every folder; for the end of a test file. */
export async function cleanUp(): Promise<void> {
  const closed = [...running].map((child) => new Promise((resolve) => child.once('close', resolve)));
  for (const child of running) child.kill('SIGKILL');
  await Promise.all(closed);
  for (const folder of folders) await rm(folder, { recursive: true, force: true });
}

/** Runs any command of the program to its end. */
export async function runCommand(
  argv: readonly string[],
  env?: Readonly<Record<string, string>>,
): Promise<Exit & { stdout: string; stderr: string }> {
  const { child, exited, output } = launch(argv, env);
  const late = `orrery ${argv[0]} does not end`;
  const exit = await within(START_MS_MAX, exited, late).finally(() => child.kill('SIGKILL'));
  return { ...exit, stdout: output.stdout.join('\n'), stderr: output.stderr.join('\n') };
}

export interface Output {
  readonly stdout: string[];
  readonly stderr: string[];
}

/** Starts any command of the program. It is ended with the test file. */
export function launch(
  argv: readonly string[],
  env: Readonly<Record<string, string>> = {},
  launcher: readonly string[] = [],
): { child: ChildProcess; exited: Promise<Exit>; output: Output } {
  const [program = '', ...rest] = [...launcher, process.execPath, MAIN, ...argv];
  const child = spawn(program, rest, {
    stdio: ['ignore', 'pipe', 'pipe'],
    env: { ...process.env, ...env },
  });
  running.add(child);
  child.once('close', () => running.delete(child));
  const output: Output = { stdout: [], stderr: [] };
  for (const stream of ['stdout', 'stderr'] as const) {
    createInterface({ input: child[stream] as NodeJS.ReadableStream }).on('line', (line) => {
      output[stream].push(line);
      // Enough to explain a failure; a server under load may say a lot.
      if (output[stream].length > 200) output[stream].shift();
    });
  }
  const exited = new Promise<Exit>((resolve) => {
    child.on('close', (code, signal) => resolve({ code, signal }));
  });
  return { child, exited, output };
}

export async function within<T>(ms: number, promise: Promise<T>, what: string): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`${what} within ${ms} ms`)), ms);
  });
  try {
    return await Promise.race([promise, late]);
  } finally {
    clearTimeout(timer);
  }
}
