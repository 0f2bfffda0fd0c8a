/** Parses a command line and environment variables against a table of options, and collects all problems. */

import { parseArgs } from 'node:util';
import { nearestName } from '../base/index.ts';
import { flagOf, type Option, type OptionTable, type Values, variableOf } from './option.ts';

export type Environment = Readonly<Record<string, string | undefined>>;

/** Where a value came from; a flag beats a variable. */
export type Source = 'flag' | 'variable';

export interface Reading<T extends OptionTable> {
  /** Defaults where nothing (or nothing valid) was given. */
  readonly values: Values<T>;
  /** Absent for options left at their default. */
  readonly sources: ReadonlyMap<keyof T, Source>;
  readonly positionals: readonly string[];
  /** One sentence for each thing that is wrong; with any, `values` must not be used. */
  readonly problems: readonly string[];
}

interface Given {
  readonly name: string;
  readonly text: string;
  readonly source: Source;
  /** The flag or variable as the user wrote it, for messages. */
  readonly label: string;
}

/**
 * Reads a table's options from `--name value`, `--name=value`, `--switch`, `--no-switch` and variables.
 * Words after a bare `--` are positionals.
 */
export function readFlags<T extends OptionTable>(
  table: T,
  argv: readonly string[],
  env: Environment,
): Reading<T> {
  const problems: string[] = [];
  const positionals: string[] = [];
  const given = new Map<string, Given>();
  for (const [name, option] of Object.entries(table)) {
    const variable = variableOf(name, option);
    const text = option.variable === false ? undefined : env[variable];
    // Set but empty is how many shells and containers spell "not set".
    if (text !== undefined && text !== '')
      given.set(name, { name, text, source: 'variable', label: variable });
  }
  readArguments(table, argv, given, positionals, problems);
  const values: Record<string, unknown> = {};
  const sources = new Map<keyof T, Source>();
  for (const [name, option] of Object.entries(table)) {
    const entry = given.get(name);
    values[name] = option.default;
    if (entry === undefined) continue;
    if (entry.source === 'variable' && option.yieldsTo !== undefined && given.has(option.yieldsTo)) continue;
    sources.set(name, entry.source);
    const value = parseValue(option, entry, problems);
    if (value !== undefined) values[name] = value;
  }
  return { values: values as Values<T>, sources, positionals, problems };
}

function readArguments(
  table: OptionTable,
  argv: readonly string[],
  given: Map<string, Given>,
  positionals: string[],
  problems: string[],
): void {
  const byFlag = new Map(Object.keys(table).map((name) => [flagOf(name), name]));
  const seen = new Set<string>();
  let followsUnknownFlag = false;
  for (const token of tokenize(table, argv)) {
    // The word after an unknown flag may be its value, and secret, so no message may echo it.
    if (token.kind === 'positional' && !followsUnknownFlag) positionals.push(token.value);
    followsUnknownFlag = false;
    if (token.kind !== 'option') continue;
    const { rawName: label, value } = token;
    const isNegated = label.startsWith('--no-') && !byFlag.has(label);
    const name = byFlag.get(isNegated ? `--${label.slice(5)}` : label);
    const option = name === undefined ? undefined : table[name];
    if (name === undefined || option === undefined || (isNegated && option.type !== 'switch')) {
      const nearest = nearestName(
        label.replace(/^-+/, ''),
        [...byFlag.keys()].map((flag) => flag.slice(2)),
      );
      problems.push(`unknown flag ${label}${nearest === undefined ? '' : `; did you mean --${nearest}?`}`);
      followsUnknownFlag = value === undefined;
      continue;
    }
    const text = option.type === 'switch' ? (value ?? String(!isNegated)) : value;
    if (isNegated && value !== undefined) problems.push(`${label} takes no value`);
    const earlier = seen.has(name) && option.isRepeatable ? `${given.get(name)?.text}\n` : '';
    if (seen.has(name) && !option.isRepeatable) problems.push(`${flagOf(name)} is given twice`);
    seen.add(name);
    if (text === undefined || text === '') problems.push(`${label} needs a value`);
    else given.set(name, { name, text: earlier + text, source: 'flag', label });
  }
}

type Token = NonNullable<ReturnType<typeof parseArgs>['tokens']>[number];

/** Avoids the strict mode of `parseArgs`, which stops at the first problem and rejects `--switch=false`. */
function tokenize(table: OptionTable, args: readonly string[]): Token[] {
  const withValue = Object.keys(table).filter((name) => table[name]?.type !== 'switch');
  const options = Object.fromEntries(
    withValue.map((name) => [flagOf(name).slice(2), { type: 'string' as const }]),
  );
  const { tokens } = parseArgs({ args: [...args], options, strict: false, tokens: true });
  // `parseArgs` takes any next word as a value. That is right for a negative number, but not for a flag.
  const greedy = tokens.find(
    (token) => token.kind === 'option' && !token.inlineValue && token.value?.startsWith('--'),
  );
  if (greedy === undefined) return tokens;
  const next = greedy.index + 1;
  return [...tokenize(table, args.slice(0, next)), ...tokenize(table, args.slice(next))];
}

function parseValue(option: Option, given: Given, problems: string[]): string | number | boolean | undefined {
  const { text, label } = given;
  switch (option.type) {
    case 'text':
      return text;
    case 'choice': {
      const choice = option.choices.find((one) => one.toLowerCase() === text.toLowerCase());
      if (choice === undefined) {
        problems.push(`${label} must be one of ${option.choices.join(', ')}, not '${text}'`);
      }
      return choice;
    }
    case 'switch': {
      if (['true', '1', 'yes', 'on'].includes(text.toLowerCase())) return true;
      if (['false', '0', 'no', 'off'].includes(text.toLowerCase())) return false;
      problems.push(`${label} must be true or false, not '${text}'`);
      return undefined;
    }
    default: {
      const isWhole = option.type === 'integer';
      const isNumber = isWhole ? /^-?\d{1,15}$/.test(text) : /^-?\d{1,15}(\.\d{1,15})?$/.test(text);
      const value = Number(text);
      if (isNumber && value >= option.min && value <= option.max) return value;
      const kind = isWhole ? 'a whole number' : 'a number';
      problems.push(`${label} must be ${kind} from ${option.min} to ${option.max}, not '${text}'`);
      return undefined;
    }
  }
}
