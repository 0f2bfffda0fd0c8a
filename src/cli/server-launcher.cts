/** Gives a server the settings that Node.js accepts only when it starts. */
import type { ChildProcess } from 'node:child_process';

const { spawn }: typeof import('node:child_process') = require('node:child_process');

/** Decision 007 gives the reasons. */
const V8_FLAGS = ['--v8-pool-size=1', '--initial-old-space-size=128', '--max-semi-space-size=32'];
/** As in stop-signals.ts, which this file cannot import. */
const ECHO_MS = 500;

/**
 * The command is `start` or `emulator`. The child stops when its standard input closes, so it never
 * outlives this process.
 */
function spawnServer(
  [command, ...flags]: readonly string[],
  env: NodeJS.ProcessEnv,
  output: 'pipe' | 'inherit',
  nodeFlags: readonly string[] = [],
): ChildProcess {
  const args = [
    ...V8_FLAGS,
    ...nodeFlags,
    require.resolve('./launch.cjs'),
    `supervised-${command}`,
    ...flags,
  ];
  const child = spawn(process.execPath, args, {
    // On Windows, libuv sees this variable only if the process starts with it.
    env: { UV_THREADPOOL_SIZE: '16', ...env },
    stdio: ['pipe', output, output],
    // Windows kills any other child with its parent, before the child has deleted its ephemeral data. A
    // detached child cannot write to a console.
    detached: process.platform === 'win32' && output === 'pipe',
  });
  child.stdin?.on('error', () => undefined);
  return child;
}

/** For Windows: a server in a child process. The first signal stops it gracefully, the second kills it. */
function supervise(argv: readonly string[]): void {
  const child = spawnServer(argv, process.env, 'inherit', process.execArgv);
  let firstMs: number | undefined;
  const stop = (signal: string): void => {
    firstMs ??= 1000 * process.uptime();
    if (signal !== 'SIGHUP' && 1000 * process.uptime() - firstMs > ECHO_MS) child.kill('SIGKILL');
    else child.stdin?.end();
  };
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGBREAK', 'SIGHUP']) process.on(signal, stop);
  child.once('exit', (code, signal) => {
    if (signal !== null) process.stderr.write(`orrery: the server was ended by ${signal}\n`);
    process.exit(code ?? 1);
  });
}

/**
 * Starts this process again with the flags that its caller has not set, and with its variables. It keeps its
 * id, which service managers and fault tests signal. Windows cannot do that, and an IPC channel would close.
 */
function restartWithFlags(self: NodeJS.Process, hasNewVariables = false): void {
  const given = `${self.execArgv.join(' ')} ${self.env.NODE_OPTIONS}`.replaceAll('_', '-');
  const missing = V8_FLAGS.filter((flag) => !given.includes(flag.replace(/=.*/, '')));
  if (
    (missing.length === 0 && !hasNewVariables) ||
    self.send !== undefined ||
    self.platform === 'win32' ||
    Object.hasOwn(self, 'permission')
  )
    return;
  self.execve?.(
    self.execPath,
    [self.execPath, ...missing, ...self.execArgv, ...self.argv.slice(1)],
    self.env,
  );
}

module.exports = { restartWithFlags, spawnServer, supervise, V8_FLAGS };
