/** Generates docs/reference/configuration.md from the table of commands. */
import { expect, test } from 'vitest';
import { COMMANDS } from '../../../src/config/commands.ts';
import { flagOf, variableOf } from '../../../src/config/option.ts';
import { CLIENT_OPTIONS } from '../../../src/config/options.ts';

const PREFACE = `# Commands and flags

A flag overrides its variable, and a variable the default. \`--flag value\` and \`--flag=value\` are the same. A switch is \`--flag\`,
\`--flag=false\` or \`--no-flag\`, and in a variable \`true\` or \`false\`. Sizes count in powers of 1,024. A command reports all invalid flags
together, and exits with 2. Put a secret in the variable: other users of the machine can list a command line.

This page is generated from \`src/config/commands.ts\`: \`npx vitest run test/integration/config -u\` regenerates it.`;

const NOTES = {
  start: `\`npm start --\` takes the same flags.

Regions, write mode, level, topology and automatic failover belong to the account. The first start stores
them, and they can be [changed](../operating/failover.md) while the server runs. A later start takes
them from the data directory.
It is refused if a given \`--regions\`, \`--write\`, \`--consistency\`, \`--staleness\` or \`--automatic-failover\` differs from the account's.
A flag without effect, such as another \`--topology\`, logs a warning. Ports, host and \`--key\` are not stored.

* \`--latency real\` needs the names of public Azure regions.
* After \`--operation-timeout\`, the outcome of a write is unknown. The server ends a script 200 ms earlier, or a tenth of the timeout if that is less,
  so that its 408 can say that nothing was written.
* With \`--json\`, each log record has \`level\`, \`time\` and \`msg\`.`,
};

const code = (text) => `\`${text}\``;

function row([name, option]) {
  const { type, choices, placeholder = choices?.join('|'), default: standard, see } = option;
  const meaning = [option.help.replace(/--[a-z-]+/g, code)];
  if (choices !== undefined && option.placeholder) meaning.push(`One of ${choices.map(code).join(', ')}.`);
  if (option.min !== undefined) meaning.push(`${option.min} to ${option.max}.`);
  if (see !== undefined) meaning.push(`[More](../${see})`);
  const cells = [
    code(type === 'switch' ? flagOf(name) : `${flagOf(name)} ${placeholder}`),
    option.variable === false ? '' : code(variableOf(name, option)),
    standard === false ? 'off' : standard === undefined || `${standard}`.length > 40 ? '' : code(standard),
    meaning.join(' '),
  ];
  return `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
}

/** A command that has this many flags in common with `start` names them, and omits their rows. */
const COMMON_FLAGS_MIN = 5;
const START_ROWS = new Set(
  COMMANDS.filter(({ name }) => name === 'start').flatMap(({ options }) => Object.entries(options).map(row)),
);

function section({ name, summary, usage, options }) {
  const all = Object.entries(options);
  const sharesFlags = name !== 'status' && options.management === CLIENT_OPTIONS.management;
  const own = sharesFlags ? all.filter(([flag, option]) => option !== CLIENT_OPTIONS[flag]) : all;
  const common = own.filter((entry) => name !== 'start' && START_ROWS.has(row(entry)));
  const omitted = common.length >= COMMON_FLAGS_MIN ? common : [];
  const rows = own.filter((entry) => !omitted.includes(entry));
  const names = omitted.map(([flag]) => code(flagOf(flag))).join(', ');
  const width = Math.max(...usage.map(([form]) => form.length));
  const forms = usage.map(([form, meaning]) => (meaning ? `${form.padEnd(width)}  # ${meaning}` : form));
  return [
    `## \`orrery ${name}\``,
    sharesFlags ? `${summary} It also takes the flags of [\`status\`](#orrery-status).` : summary,
    ['```text', ...forms, '```'].join('\n'),
    ['| Flag | Variable | Default | Meaning |', '|---|---|---|---|', ...rows.map(row)].join('\n'),
    omitted.length > 0 ? `It also takes these flags of [\`start\`](#orrery-start): ${names}.` : [],
    NOTES[name] ?? [],
  ].flat();
}

test('docs/reference/configuration.md has every command and flag', async () => {
  const page = `${[PREFACE, ...COMMANDS.flatMap(section)].join('\n\n')}\n`;
  await expect(page).toMatchFileSnapshot('../../../docs/reference/configuration.md');
});
