/**
 * Reads the init scripts of Microsoft's emulator as seed data. It supports the commands of the Cosmos DB
 * Shell that create databases, containers and items, and its `for`, `def` and variables. Any other command
 * that could change something makes the server's start fail.
 */
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Json, parseExact } from '../../base/index.ts';
import { textOf as decoded } from '../files/text-file.ts';
import { CommandError, messageOf } from '../terminal.ts';
import { createMissing, type SeedTarget } from './seed.ts';
import type { SeedDatabase } from './seed-files.ts';
import { commandsOf, evaluate, textOf, type Word } from './shell-syntax.ts';

interface Script {
  readonly path: string;
  readonly text: string;
}

interface Container {
  readonly id: string;
  readonly partitionKey: string;
  readonly items: Json[];
}

/** Where commands stand, and the variables that they see. */
interface Context {
  readonly path: string;
  readonly variables: Map<string, Json>;
  /** The blocks around them. */
  readonly depth: number;
}

interface Definition {
  readonly path: string;
  readonly parameters: readonly string[];
  readonly block: Word;
}

/** Its message has the file and line already. */
class ScriptError extends CommandError {}

/** In the data directory, once the scripts have run to their end. */
const DONE_FILE = 'init-scripts-done';
const DEPTH_MAX = 32;
const OPTIONS: Readonly<Record<string, 'database' | 'container'>> = {
  database: 'database',
  db: 'database',
  container: 'container',
  con: 'container',
};
const UNSUPPORTED =
  'Orrery runs only `mkdb NAME`, `mkcon NAME /KEY`, `mkitem JSON`, `cd PATH`, `for $X in ARRAY {…}`, ' +
  '`def NAME [PARAMETERS] {…}` and `$X = VALUE`';
const READING_COMMANDS = ['query', 'ls', 'print', 'pwd', 'echo'];

/**
 * Runs the `.csh` files of a folder by the order of their names, once for a data directory. `data` is
 * undefined for a server that keeps none. @throws CommandError
 */
export async function applyInitScripts(
  target: Omit<SeedTarget, 'path'>,
  { folder, data }: { readonly folder: string; readonly data: string | undefined },
  note: (message: string) => void,
): Promise<void> {
  const done = data === undefined ? undefined : join(data, DONE_FILE);
  if (done !== undefined && existsSync(done))
    return note(
      `the init scripts are skipped, because they have run on this data; to repeat them, delete ${done}`,
    );
  const names = readdirSync(folder).filter((name) => name.endsWith('.csh'));
  if (names.length === 0) note(`${folder} has no .csh script`);
  const paths = names.sort().map((name) => join(folder, name));
  const scripts = paths.map((path) => ({ path, text: decoded(path, readFileSync(path)) }));
  await createMissing(target, readInitScripts(scripts, note), note);
  if (done !== undefined && names.length > 0) writeFileSync(done, '', { flush: true });
}

/** All scripts share one session. @throws CommandError that names the file and line. */
export function readInitScripts(scripts: readonly Script[], note: (message: string) => void): SeedDatabase[] {
  const shell = new Shell(note);
  for (const { path, text } of scripts) shell.run(text, 1, { path, variables: shell.variables, depth: 0 });
  return [...shell.databases].map(([id, containers]) => ({ id, containers: [...containers.values()] }));
}

class Shell {
  readonly databases = new Map<string, Map<string, Container>>();
  readonly variables = new Map<string, Json>();
  readonly #note: (message: string) => void;
  readonly #definitions = new Map<string, Definition>();
  /** The places of the commands that the log has named, so that a loop names each once. */
  readonly #skipped = new Set<string>();
  /** The current database and container, as far as `cd` has entered them. */
  #path: string[] = [];

  constructor(note: (message: string) => void) {
    this.#note = note;
  }

  run(text: string, firstLine: number, context: Context): void {
    for (const words of commandsOf(text, firstLine)) {
      const place = `${context.path}, line ${words[0].line}`;
      try {
        if (this.#runStatement(words, context) || this.#skipped.has(place)) continue;
        this.#skipped.add(place);
        this.#note(`${place}: ${words[0].text} is skipped, because it only prints`);
      } catch (error) {
        throw error instanceof ScriptError ? error : new ScriptError(`${place}: ${messageOf(error)}`);
      }
    }
  }

  /** False for a command that only prints. */
  #runStatement(words: readonly [Word, ...Word[]], context: Context): boolean {
    const { path, variables } = context;
    const [{ text: first }, second, third, fourth] = words;
    const last = words.at(-1) ?? words[0];
    const form = `${first.toLowerCase()} ${words.length}`;
    const called = this.#definitions.get(first);
    if (form === 'for 5' && second && third?.text === 'in' && fourth) {
      const values = evaluate(fourth, variables);
      if (!Array.isArray(values)) throw new CommandError('`for` needs an array');
      for (const value of values) {
        variables.set(second.text, value);
        this.#runBlock(last, context);
      }
    } else if ((form === 'def 3' || form === 'def 4') && second) {
      const parameters = (third === last ? null : third?.text.match(/\w+/g)) ?? [];
      this.#definitions.set(second.text, { path, parameters, block: last });
    } else if (/^\$\w+ 3$/.test(form) && second?.text === '=')
      variables.set(first, evaluate(last, variables));
    else if (called !== undefined) this.#call(called, words.slice(1), context);
    else if (first === 'echo' && second && third?.text === '|')
      return this.#runCommand([...words.slice(3), second], context);
    else return this.#runCommand(words, context);
    return true;
  }

  #call({ path, parameters, block }: Definition, args: readonly Word[], caller: Context): void {
    if (args.length !== parameters.length)
      throw new CommandError(`the command takes ${parameters.length} arguments`);
    const variables = new Map(caller.variables);
    for (const [at, word] of args.entries())
      variables.set(`$${parameters[at]}`, evaluate(word, caller.variables));
    this.#runBlock(block, { path, variables, depth: caller.depth });
  }

  #runBlock({ text, line }: Word, context: Context): void {
    if (!/^\{.*\}$/s.test(text)) throw new CommandError('a block needs braces');
    if (context.depth === DEPTH_MAX) throw new CommandError(`blocks are nested over ${DEPTH_MAX} deep`);
    this.run(text.slice(1, -1), line, { ...context, depth: context.depth + 1 });
  }

  #runCommand(words: readonly Word[], { variables }: Context): boolean {
    const first = words[0]?.text ?? '';
    if (words.some(({ text }) => text === '|'))
      throw new CommandError('only `echo JSON | mkitem` can use a pipe');
    if (READING_COMMANDS.includes(first)) return false;
    if (!['mkdb', 'mkcon', 'mkitem', 'cd'].includes(first)) throw new CommandError(UNSUPPORTED);
    const {
      args,
      database = this.#path[0] ?? '',
      container = this.#path[1] ?? '',
    } = optionsOf(words.slice(1).map((word) => textOf(evaluate(word, variables))));
    const [name = '', partitionKey = ''] = args;
    const form = `${first} ${args.length}`;
    if (form === 'mkdb 1') this.databases.set(name, this.databases.get(name) ?? new Map());
    else if (form === 'mkcon 2') this.#createContainer(database, { id: name, partitionKey, items: [] });
    else if (form === 'mkitem 1') this.#addItems(database, container, parseExact(name));
    else if (form === 'cd 0' || form === 'cd 1') this.#enter(name);
    else throw new CommandError(UNSUPPORTED);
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
