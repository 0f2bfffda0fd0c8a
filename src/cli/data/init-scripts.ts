/**
 * Reads the init scripts of Microsoft's emulator as seed data. It supports the commands of the Cosmos DB
 * Shell that create databases, containers and items. Any other command that could change something makes the
 * server's start fail.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Json, parseExact } from '../../base/index.ts';
import { textOf } from '../files/text-file.ts';
import { CommandError, messageOf } from '../terminal.ts';
import { createMissing, type SeedTarget } from './seed.ts';
import type { SeedDatabase } from './seed-files.ts';

interface Script {
  readonly path: string;
  readonly text: string;
}

interface Container {
  readonly id: string;
  readonly partitionKey: string;
  readonly items: Json[];
}

/** A quoted word may span lines. In single quotes, `''` stands for one quote. */
const TOKEN = /#.*|[\n;|]|(?:'(?:[^']|'')*'|"(?:[^"\\]|\\.)*"|[^\s;|'"])+|\S/g;
const QUOTED = /'((?:[^']|'')*)'|"((?:[^"\\]|\\.)*)"/g;
const OPTIONS: Readonly<Record<string, 'database' | 'container'>> = {
  database: 'database',
  db: 'database',
  container: 'container',
  con: 'container',
};
const READING_COMMANDS = ['query', 'ls', 'print', 'pwd', 'echo'];

/** Runs the `.csh` files of a folder by the order of their names. @throws CommandError */
export async function applyInitScripts(
  target: Omit<SeedTarget, 'path'>,
  folder: string,
  note: (message: string) => void,
): Promise<void> {
  const names = readdirSync(folder).filter((name) => name.endsWith('.csh'));
  if (names.length === 0) note(`${folder} has no .csh script`);
  const paths = names.sort().map((name) => join(folder, name));
  const scripts = paths.map((path) => ({ path, text: textOf(path, readFileSync(path)) }));
  await createMissing(target, readInitScripts(scripts, note), note);
}

/** All scripts share one session. @throws CommandError that names the file and line. */
export function readInitScripts(scripts: readonly Script[], note: (message: string) => void): SeedDatabase[] {
  const shell = new Shell();
  for (const { path, text } of scripts) {
    for (const { line, words } of commandsOf(text)) {
      try {
        if (!shell.run(words)) note(`${path}, line ${line}: ${words[0]} is skipped, because it only prints`);
      } catch (error) {
        throw new CommandError(`${path}, line ${line}: ${messageOf(error)}`);
      }
    }
  }
  return [...shell.databases].map(([id, containers]) => ({ id, containers: [...containers.values()] }));
}

function* commandsOf(text: string): Generator<{ readonly line: number; readonly words: string[] }> {
  let line = 1;
  let command = { line, words: [] as string[] };
  for (const [token] of `${text}\n`.matchAll(TOKEN)) {
    line += token.split('\n').length - 1;
    if (token === '\n' || token === ';') {
      if (command.words.length > 0) yield command;
      command = { line, words: [] };
    } else if (!token.startsWith('#')) command.words.push(unquoted(token));
  }
}

function unquoted(token: string): string {
  if (/^[{[]/.test(token)) return token;
  return token.replace(QUOTED, (_all, single?: string, double = '') =>
    single === undefined ? double.replace(/\\(["\\])/g, '$1') : single.replaceAll("''", "'"),
  );
}

class Shell {
  readonly databases = new Map<string, Map<string, Container>>();
  /** The current database and container, as far as `cd` has entered them. */
  #path: string[] = [];

  /** False for a command that only prints. */
  run(words: readonly string[]): boolean {
    const [first = '', piped = '', bar, ...consumer] = words;
    if (first === 'echo' && bar === '|') return this.run([...consumer, piped]);
    if (words.includes('|')) throw new CommandError('only `echo JSON | mkitem` can use a pipe');
    if (READING_COMMANDS.includes(first)) return false;
    const {
      args,
      database = this.#path[0] ?? '',
      container = this.#path[1] ?? '',
    } = optionsOf(words.slice(1));
    const [name = '', partitionKey = ''] = args;
    const form = `${first} ${args.length}`;
    if (form === 'mkdb 1') this.databases.set(name, this.databases.get(name) ?? new Map());
    else if (form === 'mkcon 2') this.#createContainer(database, { id: name, partitionKey, items: [] });
    else if (form === 'mkitem 1') this.#addItems(database, container, parseExact(name));
    else if (form === 'cd 0' || form === 'cd 1') this.#enter(name);
    else
      throw new CommandError('Orrery runs only `mkdb NAME`, `mkcon NAME /KEY`, `mkitem JSON` and `cd PATH`');
    return true;
  }

  #containersOf(database: string): Map<string, Container> {
    const containers = this.databases.get(database);
    if (containers === undefined) throw new CommandError(`no mkdb has created the database '${database}'`);
    return containers;
  }

  #createContainer(database: string, container: Container): void {
    const containers = this.#containersOf(database);
    if (!containers.has(container.id)) containers.set(container.id, container);
  }

  #addItems(database: string, id: string, json: Json): void {
    const container = this.#containersOf(database).get(id);
    if (container === undefined) throw new CommandError(`no mkcon has created the container '${id}'`);
    for (const item of Array.isArray(json) ? json : [json]) container.items.push(item);
  }

  #enter(path: string): void {
    if (path === '' || path.startsWith('/')) this.#path = [];
    for (const step of path.split('/')) {
      if (step === '..') this.#path.pop();
      else if (step !== '' && step !== '.') this.#path.push(step);
    }
  }
}

/** An option has one dash or two, and its value after `=` or as the next word. */
function optionsOf(words: readonly string[]): { args: string[]; database?: string; container?: string } {
  const found: ReturnType<typeof optionsOf> = { args: [] };
  const rest = [...words];
  for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
    const [, flag, value] = /^--?([\w-]+)(?:=(.*))?$/s.exec(word) ?? [];
    const name = flag !== undefined && Object.hasOwn(OPTIONS, flag) ? OPTIONS[flag] : undefined;
    if (flag === undefined) found.args.push(word);
    else if (name === undefined) throw new CommandError(`Orrery does not know the option --${flag}`);
    else found[name] = value ?? rest.shift() ?? '';
  }
  return found;
}
