import { existsSync } from 'node:fs';
import type { Readable } from 'node:stream';
import { AssertionError, type Logger } from '../base/index.ts';
import { environment, misspelledVariables, readOptions, type StartOptions } from '../config/index.ts';
import type { RunningServer, ServerConsole } from '../server/index.ts';
import { firstStopSignal } from './stop-signals.ts';
import { obey } from './supervisor-orders.ts';
import { messageOf, refuse, type Terminal } from './terminal.ts';
import { welcomeLines } from './welcome.ts';

/**
 * Runs `orrery start` until a signal ends it. Returns the exit code: 0 after a clean stop, 1 when the server
 * cannot start, 2 for bad flags. It also stops when `supervisor`, a pipe from the parent process, closes.
 */
export async function start(
  argv: readonly string[],
  terminal: Terminal,
  supervisor?: Readable,
): Promise<number> {
  const result = readOptions(argv, environment(), { hasAccount: (data) => existsSync(`${data}/account`) });
  if (result.kind === 'problems') {
    refuse(terminal, argv.includes('--json'), result.problems);
    return 2;
  }
  return serve(result.options, terminal, supervisor);
}

/** The hooks by which `orrery emulator` extends a server's start. */
export interface ServerExtras {
  /** Runs after `--seed`. */
  seed?(endpoint: string, key: string, logger: Logger): Promise<void>;
  /** Runs before the ready line. Returns the server as it is to be announced and closed. */
  open(server: RunningServer, logger: Logger): Promise<RunningServer>;
  /** Runs after the ready line. */
  announce(server: RunningServer): void;
}

/** Runs a server until a signal ends it, and returns the exit code. */
export async function serve(
  options: StartOptions,
  terminal: Terminal,
  supervisor: Readable | undefined,
  extras?: ServerExtras,
): Promise<number> {
  // Installed first, so that a signal during a long recovery is not lost.
  const stopped = firstStopSignal(supervisor);
  try {
    // Loaded only here: help and the client commands need none of the server's modules.
    const { createLogger, limitMemory, openTelemetry, startServer } = await import('./server-modules.ts');
    const logger = createLogger(options, terminal.err);
    for (const line of misspelledVariables(environment())) logger.warn(line);
    let isStarting = true;
    void stopped.then(() => {
      if (isStarting)
        logger.info(
          'the server stops once it has started; a second signal ends it at once, and loses no data',
        );
    });
    const telemetry = await openTelemetry(environment(), logger);
    const started = await startServer(options, {
      logger,
      supervise,
      limitMemory: (account) => limitMemory(options, account, logger),
      seed: seederOf(options, logger, extras),
    });
    const opening = extras?.open(started, logger).catch(async (error: unknown) => {
      await started.close();
      throw error;
    });
    const server = (await opening) ?? started;
    isStarting = false;
    announce(server, options, terminal);
    extras?.announce(server);
    if (supervisor !== undefined) void obey(supervisor, server, terminal);
    await stopped;
    // The last metrics need the regions.
    await telemetry?.close();
    await server.close();
    return 0;
  } catch (error) {
    refuse(terminal, options.json, [describeFailure(error, options)]);
    if (isOurBug(error) && error instanceof Error) terminal.err(error.stack ?? '');
    return 1;
  }
}

/** Only a server with child processes loads the cluster's code. */
const supervise: Required<ServerConsole>['supervise'] = async (options) =>
  (await import('./supervise.ts')).supervise(options);

function seederOf(
  { seed: path }: StartOptions,
  logger: Logger,
  extras?: ServerExtras,
): ServerConsole['seed'] {
  if (path === undefined && extras?.seed === undefined) return undefined;
  return async (endpoint, key, addHome) => {
    await (await import('./data/seed.ts')).applySeed({ endpoint, key, path }, addHome, logger.warn);
    await extras?.seed?.(endpoint, key, logger);
  };
}

function announce(server: RunningServer, options: StartOptions, terminal: Terminal): void {
  const { endpoint, management, apis, regions, down, readySeconds } = server;
  if (!options.json) {
    terminal.out(`orrery ready ${endpoint} (${readySeconds.toFixed(2)} s)`);
    const { isTTY } = process.stdout;
    const text = welcomeLines(server, options, isTTY).join('\n');
    terminal.out(isTTY ? text : `\n${text}\n`);
    return;
  }
  // The ready line omits `down` when all regions are up.
  const missing = down.length === 0 ? {} : { down };
  terminal.out(
    JSON.stringify({
      event: 'ready',
      endpoint,
      management,
      resourceId: server.resourceId,
      apis,
      regions,
      data: server.dataPath,
      certificate: server.certificatePath,
      ...missing,
      readySeconds,
    }),
  );
}

function describeFailure(error: unknown, options: StartOptions): string {
  // An error from a region's child process carries the system's error as its cause.
  const { code, port } = (Object(error).cause ?? error) as { code?: unknown; port?: unknown };
  const api = options.apis.find((one) => one.isRequired && one.port === port)?.api;
  if (code === 'EADDRINUSE' && api !== undefined)
    return `port ${port} is taken; choose another with --${api}-port`;
  if (code === 'EADDRINUSE' && options.emulator !== undefined && port !== options.emulator.port)
    return `port ${port} is taken; choose another with --health-port`;
  if (code === 'EADDRINUSE') return `port ${port ?? options.port} is taken; choose another with --port`;
  if (code === 'EACCES' && Number(port) >= 1024)
    return (
      `port ${port} is reserved, on Windows usually by Hyper-V; ` +
      `choose another with --${api ? `${api}-` : ''}port`
    );
  if (code === 'EACCES' && port !== undefined)
    return `port ${port} may not be opened by this user; choose one from 1024 on`;
  if (code === 'EADDRNOTAVAIL' && options.settings.regionHosts !== undefined)
    return `--region-hosts needs the addresses ${options.settings.regionHosts.join(', ')} on this machine`;
  if (code === 'EADDRNOTAVAIL') return `this machine has no address ${options.host}; see --host`;
  return `cannot start: ${messageOf(error)}`;
}

/** A bug deserves a stack trace; a taken port or a locked folder does not. */
function isOurBug(error: unknown): boolean {
  return [AssertionError, TypeError, ReferenceError, RangeError, SyntaxError].some(
    (kind) => error instanceof kind,
  );
}
