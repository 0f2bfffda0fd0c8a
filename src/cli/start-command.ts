import { fileURLToPath } from 'node:url';
import { AssertionError } from '../base/index.ts';
import { environment, readOptions, type StartOptions } from '../config/index.ts';
import type { RunningServer } from '../server/index.ts';
import { messageOf, refuse, type Terminal } from './terminal.ts';

/**
 * Runs `orrery start` until a signal ends it; gives the exit code: 0 after a clean stop, 1 when the server
 * cannot start, 2 for bad flags.
 */
export async function start(argv: readonly string[], terminal: Terminal): Promise<number> {
  const result = readOptions(argv, environment());
  if (result.kind === 'problems') {
    refuse(terminal, argv.includes('--json'), result.problems);
    return 2;
  }
  const { options } = result;
  // From now on, so that a signal during a long recovery is not lost.
  const stopped = firstStopSignal();
  try {
    // Loaded only here: help and the client commands need none of the server's modules.
    const { createLogger, startServer } = await import('../server/index.ts');
    const entry = fileURLToPath(new URL('main.js', import.meta.url));
    const server = await startServer(options, { logger: createLogger(options, terminal.err), entry });
    announce(server, options, terminal);
    await stopped;
    await server.close();
    return 0;
  } catch (error) {
    refuse(terminal, options.json, [describeFailure(error, options)]);
    if (isOurBug(error) && error instanceof Error) terminal.err(error.stack ?? '');
    return 1;
  }
}

function announce(server: RunningServer, options: StartOptions, terminal: Terminal): void {
  const { endpoint, management, apis, regions, down, readySeconds } = server;
  if (!options.json) {
    terminal.out(`orrery ready ${endpoint} (${readySeconds.toFixed(2)} s)`);
    return;
  }
  // A line that says nothing of it means that all regions are up.
  const missing = down.length === 0 ? {} : { down };
  terminal.out(
    JSON.stringify({ event: 'ready', endpoint, management, apis, regions, ...missing, readySeconds }),
  );
}

/** Resolves at the first SIGTERM or SIGINT; the second ends the process at once. */
function firstStopSignal(): Promise<void> {
  return new Promise((resolve) => {
    let isStopping = false;
    const stop = (): void => {
      if (isStopping) process.exit(1);
      isStopping = true;
      resolve();
    };
    process.on('SIGTERM', stop);
    process.on('SIGINT', stop);
  });
}

function describeFailure(error: unknown, options: StartOptions): string {
  // A region in a process of its own tells as the cause what the system said there.
  const { code, port } = (Object(error).cause ?? error) as { code?: unknown; port?: unknown };
  const api = options.apis.find((one) => one.isRequired && one.port === port)?.api;
  if (code === 'EADDRINUSE' && api !== undefined)
    return `port ${port} is taken; choose another with --${api}-port`;
  if (code === 'EADDRINUSE') return `port ${port ?? options.port} is taken; choose another with --port`;
  if (code === 'EACCES' && port !== undefined)
    return `port ${port} may not be opened by this user; choose one from 1024 on`;
  if (code === 'EADDRNOTAVAIL') return `this machine has no address ${options.host}; see --host`;
  return `cannot start: ${messageOf(error)}`;
}

/** Mistakes of ours are worth a stack; a taken port or a locked folder is not. */
function isOurBug(error: unknown): boolean {
  return [AssertionError, TypeError, ReferenceError, RangeError, SyntaxError].some(
    (kind) => error instanceof kind,
  );
}
