import { createRequire } from 'node:module';
import { isSmallBudget } from '../base/index.ts';
import { environment, helpFor, readMemory, returnFreedBuffers, useUtc } from '../config/index.ts';
import { messageOf, type Terminal } from './terminal.ts';

const terminal: Terminal = {
  out: (line) => process.stdout.write(`${line}\n`),
  err: (line) => process.stderr.write(`${line}\n`),
};

// Stored procedures take their time zone from the process, and must give the same results on every host.
useUtc();

const isServer = /^(supervised-)?(start|emulator|node)$/.test(process.argv[2] ?? '');

// The allocator reads its variables only when a process starts.
if (isServer) {
  const bytes = readMemory(process.argv.slice(3), environment()) ?? (process.constrainedMemory() || Infinity);
  if (isSmallBudget(bytes) && returnFreedBuffers())
    createRequire(import.meta.url)('./server-launcher.cjs').restartWithFlags(process, true);
}

// A closed terminal or pipe must not end a server.
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined);

type Run = (argv: readonly string[], terminal: Terminal) => Promise<number>;

/** Commands are loaded on demand, so that running one does not pay for loading the others. */
const LOADERS = new Map<string, () => Promise<Run>>([
  ['start', async () => (await import('./start-command.ts')).start],
  ['emulator', async () => (await import('./emulator-command.ts')).emulator],
  ['status', async () => (await import('./status-command.ts')).status],
  ['regions', async () => (await import('./region-command.ts')).regions],
  ['failover', async () => (await import('./region-command.ts')).failover],
  ['home', async () => (await import('./home-command.ts')).home],
  ['fault', async () => (await import('./fault-command.ts')).fault],
  ['report', async () => (await import('./report/report-command.ts')).report],
  ['query', async () => (await import('./data/query-command.ts')).query],
  ['explain', async () => (await import('./explain-command.ts')).explain],
  ['import', async () => (await import('./data/import-command.ts')).importItems],
  ['export', async () => (await import('./data/export-command.ts')).exportItems],
  ['copy', async () => (await import('./copy/copy-command.ts')).copy],
  ['split', async () => (await import('./range-commands.ts')).split],
  ['merge', async () => (await import('./range-commands.ts')).merge],
  ['move', async () => (await import('./range-commands.ts')).move],
  ['shards', async () => (await import('./shard-command.ts')).shards],
  ['backup', async () => (await import('./backup-commands.ts')).backup],
  ['restore', async () => (await import('./backup-commands.ts')).restore],
  ['salvage', async () => (await import('./salvage-command.ts')).salvage],
  ['cluster', async () => (await import('./cluster-command.ts')).cluster],
  ['node', async () => (await import('./cluster-command.ts')).node],
]);

async function run(words: readonly string[]): Promise<number> {
  const help = helpFor(words, process.stdout.isTTY);
  if (help !== undefined) {
    terminal.out(help);
    return 0;
  }
  const [command = '', ...argv] = words;
  if (command === '--version' || command === 'version') {
    const manifest: { version: string } = createRequire(import.meta.url)('../../package.json');
    terminal.out(manifest.version);
    return 0;
  }
  // Hidden commands, by which server-launcher.cts starts the server.
  if (command === 'supervised-start')
    return (await import('./start-command.ts')).start(argv, terminal, process.stdin);
  if (command === 'supervised-emulator')
    return (await import('./emulator-command.ts')).emulator(argv, terminal, process.stdin);
  const load = LOADERS.get(command);
  if (load !== undefined) return (await load())(argv, terminal);
  terminal.err(`orrery: unknown command '${command}'; see orrery --help`);
  return 2;
}

/** `process.exit` would drop what a slow reader of a pipe has not taken yet. */
async function exit(code: number): Promise<void> {
  // A server must stop even if nobody reads its log.
  if (!isServer)
    for (const stream of [process.stdout, process.stderr])
      await new Promise((resolve) => stream.write('', resolve));
  process.exit(code);
}

run(process.argv.slice(2)).then(exit, (error: unknown) => {
  terminal.err(`orrery: ${messageOf(error)}`);
  return exit(1);
});
