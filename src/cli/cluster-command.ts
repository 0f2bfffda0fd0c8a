import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { engineWarnings, initCluster, LocalCluster, renewCredentials, startNode } from '../cluster/index.ts';
import {
  type ClusterFlags,
  CREDENTIALS_OPTIONS,
  environment,
  INIT_OPTIONS,
  misspelledVariables,
  NODE_OPTIONS,
  type OptionTable,
  readClusterFlags,
  UP_OPTIONS,
} from '../config/index.ts';
import { createLogger } from '../deployment/index.ts';
import { firstStopSignal } from './stop-signals.ts';
import { messageOf, refuse, type Terminal } from './terminal.ts';

type Command = (argv: readonly string[], terminal: Terminal) => Promise<number>;

/** Exit codes as for `start`: 1 for a failure, 2 for bad flags. */
function command<T extends OptionTable>(
  {
    table,
    required = [],
    takesFolder = false,
  }: { table: T; required?: (keyof T & string)[]; takesFolder?: boolean },
  run: (flags: ClusterFlags<T>, terminal: Terminal) => Promise<void>,
): Command {
  return async (argv, terminal) => {
    const fail = (code: number, problems: string[]) => {
      refuse(terminal, argv.includes('--json'), problems);
      return code;
    };
    const flags = readClusterFlags(table, required, argv, environment());
    if (Array.isArray(flags)) return fail(2, flags);
    if (flags.positionals.length !== Number(takesFolder))
      return fail(2, [
        takesFolder ? 'name one folder for the credentials' : `unexpected argument '${flags.positionals[0]}'`,
      ]);
    for (const line of misspelledVariables(environment())) createLogger(flags.start, terminal.err).warn(line);
    return run(flags, terminal).then(
      () => 0,
      (error) => fail(1, [messageOf(error)]),
    );
  };
}

/** Runs `orrery node` until a signal ends it. */
export const node = command(
  { table: NODE_OPTIONS, required: ['cluster', 'advertise', 'log'] },
  async (flags, terminal) => {
    const stopped = firstStopSignal();
    const running = await startNode(flags, terminal.err);
    void running.ready.then((ready) => announce(ready, flags.start.json, terminal));
    // Ctrl-C does not wait for a load balancer.
    if ((await stopped) === 'SIGTERM') await running.drain();
    await running.close();
  },
);

const up = command({ table: UP_OPTIONS }, async (flags, terminal) => {
  const stopped = firstStopSignal();
  const local = new LocalCluster({
    flags,
    env: environment(),
    entry: fileURLToPath(new URL('launch.cjs', import.meta.url)),
    // The launcher lies beside this file's bundle.
    nodeFlags: createRequire(import.meta.url)('./server-launcher.cjs').V8_FLAGS,
    logger: createLogger(flags.start, terminal.err),
  });
  try {
    const ready = await Promise.race([local.start(), stopped]);
    if (typeof ready === 'object') announce(ready, flags.start.json, terminal);
    await stopped;
  } finally {
    await local.close();
  }
});

const init = command(
  { table: INIT_OPTIONS, required: ['directory', 'region'], takesFolder: true },
  async (flags, terminal) => {
    const {
      values,
      positionals: [folder = ''],
    } = flags;
    const key = flags.start.given.includes('key') ? values.key : undefined;
    const plan = { ...flags, ...values, folder, key, directory: `${values.directory}` };
    listFiles(await initCluster(plan, createLogger(flags.start, terminal.err)), values.json, terminal);
    for (const warning of await engineWarnings(plan.directory, values.logDurability))
      terminal.err(`orrery: warning: ${warning}`);
  },
);

const credentials = command({ table: CREDENTIALS_OPTIONS, takesFolder: true }, async (flags, terminal) => {
  const changes = flags.values.tlsNames === undefined ? {} : { tlsNames: flags.start.tls.names };
  const revokes = flags.values.revoke;
  const files = await renewCredentials(`${flags.positionals[0]}`, flags.endpoints, { ...changes, revokes });
  listFiles(files, flags.values.json, terminal);
});

/** Runs `orrery cluster …`. */
export const cluster: Command = async ([name = '', ...argv], terminal) => {
  const found = new Map(Object.entries({ up, init, credentials })).get(name);
  if (found !== undefined) return found(argv, terminal);
  terminal.err(`orrery: unknown command 'cluster ${name}'; see orrery cluster --help`);
  return 2;
};

function announce(
  ready: { endpoint: string; management: string },
  asJson: boolean,
  terminal: Terminal,
): void {
  const readySeconds = process.uptime();
  if (asJson) terminal.out(JSON.stringify({ event: 'ready', ...ready, readySeconds }));
  else
    terminal.out(
      `orrery ready ${ready.endpoint} (${readySeconds.toFixed(2)} s)\nstate: ${ready.management}cluster\n` +
        `connection strings: ${ready.management}apis`,
    );
}

function listFiles(files: readonly string[], asJson: boolean, terminal: Terminal): void {
  terminal.out(
    asJson ? JSON.stringify({ event: 'written', files }) : files.map((file) => `wrote ${file}`).join('\n'),
  );
}
