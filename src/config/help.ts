import { COMMANDS, type Command } from './commands.ts';
import { flagOf, type Option, type OptionTable, variableOf } from './option.ts';
import { CLIENT_OPTIONS, EXPLAIN_OPTIONS, OPTIONS } from './options.ts';

const TEXT_COLUMN = 30;
const LINE_CHARACTERS_MAX = 100;

/** Fits a terminal of 24 lines and 80 columns. */
const OVERVIEW = `orrery: a multi-master database with the protocols of Azure Cosmos DB

orrery start                     Run a server
orrery emulator                  Run a server in place of Microsoft's emulator
orrery status                    Show regions, replication and containers
orrery query|explain             Print a query's rows, or its plan and cost
orrery import|export             Load items from a file, or save them to one
orrery copy                      Copy between servers, or to or from Azure
orrery fault                     Inject, list and heal faults
orrery report                    Show what the requests so far have cost
orrery regions|failover          Add, remove and fail over regions
orrery home                      Let one region decide a container's writes
orrery backup|restore|salvage    Back up, restore, or save a damaged directory
orrery split|merge|move          Change a container's partition key ranges
orrery cluster up                Run a whole cluster on this machine
orrery cluster init|credentials  Create a cluster, or renew its credentials
orrery node                      Run one node of a cluster
orrery shards                    List, add and remove a cluster's shards

orrery COMMAND --help            A command's flags, with an example
orrery --help --all              Every command's usage, and the flags of start
orrery --version`;

/** The help that a command line asks for, or undefined if it asks for none. */
export function helpFor(argv: readonly string[], isScreen = false): string | undefined {
  const words = argv[0] === 'help' ? argv.slice(1) : argv;
  const isBare = argv.length === 0 || argv.join(' ') === 'cluster';
  if (!isBare && words === argv && !argv.includes('--help') && !argv.includes('-h')) return undefined;
  const named = (length: number) => COMMANDS.find(({ name }) => name === words.slice(0, length).join(' '));
  const command = named(2) ?? named(1);
  if (command !== undefined) return describeCommand(command);
  const group = COMMANDS.filter(({ name }) => name.startsWith(`${words[0]} `));
  if (group.length > 0) return group.map(describeCommand).join('\n\n');
  // A script may search the help for a flag.
  return isScreen && !argv.includes('--all') ? OVERVIEW : fullOverview();
}

function fullOverview(): string {
  const commands = COMMANDS.map(({ name, summary, usage }) => {
    const form = usage.length === 1 ? `${usage[0]?.[0]}`.replace(' [flags]', '') : `orrery ${name} …`;
    return inColumns(form, summary);
  });
  return `orrery: a globally distributed, multi-master database with the protocols of Azure Cosmos DB

${commands.join('\n')}
orrery --help | --version

Each command has its own --help, with an example.
orrery cluster --help describes all three cluster commands.

Flags of start (a flag overrides its variable):
${describeOptions(OPTIONS)}

Flags of explain:
${describeOptions(EXPLAIN_OPTIONS)}

Flags of the commands that call a running server:
${describeOptions(CLIENT_OPTIONS)}`;
}

function describeCommand({ summary, usage, example, options }: Command): string {
  const forms = usage.map(([form, meaning]) => (meaning === undefined ? form : inColumns(form, meaning)));
  return `${summary}\n\n${forms.join('\n')}\n\nExample:\n  ${example}\n\nFlags:\n${describeOptions(options)}`;
}

/** The lines of a table for `--help`: flag, meaning, range, variable and default. */
function describeOptions(table: OptionTable): string {
  return Object.entries(table)
    .map(([name, option]) => describeOption(name, option))
    .join('\n');
}

function describeOption(name: string, option: Option): string {
  const shape = option.placeholder ?? (option.type === 'choice' ? option.choices.join('|') : undefined);
  const flag = `  ${flagOf(name)}${option.type === 'switch' || shape === undefined ? '' : ` ${shape}`}`;
  const notes: string[] = [];
  if (option.placeholder !== undefined && option.type === 'choice') notes.push(option.choices.join(', '));
  if (option.type === 'integer' || option.type === 'number') notes.push(`${option.min} to ${option.max}`);
  if (option.variable !== false) notes.push(variableOf(name, option));
  // A default too long for one line is described by its help.
  if (option.default !== undefined && option.default !== false && String(option.default).length <= 40) {
    notes.push(`default ${option.default}`);
  }
  return inColumns(flag, `${option.help}${notes.length === 0 ? '' : ` (${notes.join('; ')})`}`);
}

function inColumns(left: string, text: string): string {
  const indent = ' '.repeat(TEXT_COLUMN);
  const start = left.length < TEXT_COLUMN ? left.padEnd(TEXT_COLUMN) : `${left}\n${indent}`;
  return start + wrap(text).join(`\n${indent}`);
}

function wrap(text: string): string[] {
  const lines = [''];
  for (const word of text.split(' ')) {
    const last = lines.at(-1) ?? '';
    if (last === '') lines[lines.length - 1] = word;
    else if (TEXT_COLUMN + last.length + 1 + word.length <= LINE_CHARACTERS_MAX)
      lines[lines.length - 1] = `${last} ${word}`;
    else lines.push(word);
  }
  return lines;
}
