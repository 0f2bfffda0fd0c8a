#!/usr/bin/env node
import { createRequire } from 'node:module';
import { CLIENT_OPTIONS, describeOptions, EXPLAIN_OPTIONS, OPTIONS } from '../config/index.ts';
import { messageOf, type Terminal } from './terminal.ts';

const HELP = `orrery: a globally distributed, multi-master database with the protocols of Azure Cosmos DB

orrery start [flags]      run a server
orrery status [flags]     show the regions, replication and containers of a running server
orrery regions … [flags]  add, remove and list regions; see orrery regions --help
orrery failover REGION    make another region the write region
orrery fault … [flags]    inject, list and heal faults; see orrery fault --help
orrery query DATABASE/CONTAINER QUERY
                          print the rows of a query as a table, or as JSON lines with --json
orrery import DATABASE/CONTAINER FILE
orrery export DATABASE/CONTAINER --to FILE
                          load or save items as JSON, JSON Lines or CSV; see orrery import --help
orrery explain DATABASE/CONTAINER QUERY [flags]
                          run a page of a query and show how it was answered
orrery split DATABASE/CONTAINER [--range ID] [flags]
                          split a range of a container, the largest unless told which
orrery merge DATABASE/CONTAINER [--range ID] [flags]
                          merge a range with the one above it, the two smallest unless told which
orrery move DATABASE/CONTAINER --shard N [--range ID] [flags]
                          move a range to another shard, the largest unless told which
orrery backup --to DIR [--continuous]
orrery restore --from DIR [--at TIME] --data NEW
                          back up a running server, or restore it to any moment; see orrery backup --help
orrery cluster … | node … run a cluster on one or many machines; see orrery cluster --help
orrery --help | --version

Flags of start (a flag beats its variable):
${describeOptions(OPTIONS)}

Flags of explain:
${describeOptions(EXPLAIN_OPTIONS)}

Flags of the other commands:
${describeOptions(CLIENT_OPTIONS)}`;

const terminal: Terminal = {
  out: (line) => process.stdout.write(`${line}\n`),
  err: (line) => process.stderr.write(`${line}\n`),
};

// Whoever reads what we say may go away (a closed terminal, a log's pipe): no reason for a server to end.
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined);

/** Commands that answer --help themselves. */
const DATA_COMMANDS = new Map([
  ['node', async () => (await import('./cluster-command.ts')).node],
  ['cluster', async () => (await import('./cluster-command.ts')).cluster],
  ['query', async () => (await import('./data/query-command.ts')).query],
  ['import', async () => (await import('./data/import-command.ts')).importItems],
  ['backup', async () => (await import('./backup-commands.ts')).backup],
  ['restore', async () => (await import('./backup-commands.ts')).restore],
  ['export', async () => (await import('./data/export-command.ts')).exportItems],
]);

async function run(command: string | undefined, argv: readonly string[]): Promise<number> {
  const load = DATA_COMMANDS.get(command ?? '');
  if (load !== undefined) return (await load())(argv, terminal);
  const wantsHelp = argv.includes('--help') || argv.includes('-h');
  if (command === 'fault' && wantsHelp) {
    const { faultHelp } = await import('./fault-command.ts');
    terminal.out(faultHelp());
    return 0;
  }
  if ((command === 'regions' || command === 'failover') && wantsHelp) {
    const { regionsHelp } = await import('./region-command.ts');
    terminal.out(regionsHelp());
    return 0;
  }
  if (command === undefined || command === 'help' || command === '--help' || command === '-h' || wantsHelp) {
    terminal.out(HELP);
    return 0;
  }
  if (command === '--version' || command === 'version') {
    const manifest: { version: string } = createRequire(import.meta.url)('../../package.json');
    terminal.out(manifest.version);
    return 0;
  }
  if (command === 'start') return (await import('./start-command.ts')).start(argv, terminal);
  // Hidden: how server-launcher.cts starts the server.
  if (command === 'supervised-start')
    return (await import('./start-command.ts')).start(argv, terminal, process.stdin);
  if (command === 'status') return (await import('./status-command.ts')).status(argv, terminal);
  if (command === 'fault') return (await import('./fault-command.ts')).fault(argv, terminal);
  if (command === 'split') return (await import('./range-commands.ts')).split(argv, terminal);
  if (command === 'merge') return (await import('./range-commands.ts')).merge(argv, terminal);
  if (command === 'move') return (await import('./range-commands.ts')).move(argv, terminal);
  if (command === 'regions') return (await import('./region-command.ts')).regions(argv, terminal);
  if (command === 'failover') return (await import('./region-command.ts')).failover(argv, terminal);
  if (command === 'explain') return (await import('./explain-command.ts')).explain(argv, terminal);
  terminal.err(`orrery: unknown command '${command}'; see orrery --help`);
  return 2;
}

const [command, ...argv] = process.argv.slice(2);
if (command === 'region-process') {
  // Hidden: how `start --isolation process` runs one region. It lives until its parent ends it.
  const { runRegionProcess } = await import('../deployment/index.ts');
  await runRegionProcess();
} else {
  try {
    process.exit(await run(command, argv));
  } catch (error) {
    terminal.err(`orrery: ${messageOf(error)}`);
    process.exit(1);
  }
}
