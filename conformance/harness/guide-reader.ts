/**
 * Follows a page of the guide as its reader does: from top to bottom, in an empty folder, with the `orrery`
 * command and the clients installed. CONTRIBUTING.md says which blocks run. Only the ports differ from the page's.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { freePort } from '../../test/kit/ports.mjs';
import { makeDataFolder, within } from './program.mjs';

export const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const STEP_MS_MAX = 120_000;
const STEP_END = '<end of the step>';
const API_PORTS = { MONGO: 10255, CASSANDRA: 10350, GREMLIN: 8901, TABLE: 8902 };
const NODE_PORT = 8071;
/** A server that stays in the foreground. A command that expects it to fail has `||`. */
const SERVER = /^(?:\w+=\S+ )*orrery (?:start|node)\b[^&|]*$/;

type Block = { language: string; code: string; start: number; file?: string };

/** The blocks that are not marked as fragments. `start` is the offset of the code in the page. */
function blocksOf(text: string): Block[] {
  return [...text.matchAll(/^```(\w+)(?: (\S+))?\n(.*?)^```$/dgms)]
    .filter(([, , label]) => label !== 'fragment')
    .map(({ 1: language, 2: label, 3: code, indices }) => ({
      language,
      code,
      start: indices[3][0],
      file: label ?? /^(?:\/\/|#) ([\w/.-]+\.\w+)\n/.exec(code)?.[1],
    }));
}

/** The files that the page names, and that a page to which it links tells the reader to save. */
function borrowedFiles(path: string, text: string): Block[] {
  return [...text.matchAll(/\]\(([\w./-]+\.md)/g)]
    .flatMap(([, link]) => blocksOf(readFileSync(join(dirname(path), link), 'utf8')))
    .filter(({ file }) => file !== undefined && text.includes(file));
}

/** In what a page shows, `…` stands for any text in a line, and a line of only `…` for any lines. */
export function isShown(printed: string, shown: string): boolean {
  const lines = shown.trimEnd().split('\n');
  const patternOf = (line: string) =>
    line.trim() === '…' ? '(?:.*\n)*' : `${line.split('…').map(RegExp.escape).join('.*')}\n`;
  return new RegExp(`^${lines.map(patternOf).join('')}$`).test(`${printed.trimEnd()}\n`);
}

/** A free port for each default one, with the same distances between them. 9081 is for a second server. */
async function mapPorts(): Promise<Map<number, number>> {
  const first = await freePort(80);
  const ports = new Map([[NODE_PORT, first + 79]]);
  for (let n = 0; n < 10; n++) ports.set(8081 + n, first + n).set(9081 + n, first + 10 + n);
  for (const [api, port] of Object.values(API_PORTS).entries())
    for (let n = 0; n < 60; n += 10) ports.set(port + n, first + 20 + api + n);
  return ports;
}

/** A shell or a program that takes one step for each input, and prints `STEP_END` after it. */
class Session {
  readonly #child: ChildProcess;
  readonly #lines: AsyncIterator<string>;
  #errors = '';

  constructor(argv: string[], options: object) {
    this.#child = spawn(argv[0], argv.slice(1), { ...options, detached: true });
    this.#child.stderr.on('data', (chunk) => (this.#errors += chunk));
    // A failed step closes the pipe, and `step` reports that.
    this.#child.stdin.on('error', () => undefined);
    this.#lines = createInterface(this.#child.stdout)[Symbol.asyncIterator]();
  }

  async step(input: string, code: string): Promise<string> {
    this.#child.stdin.write(`${input}\n`);
    let printed = '';
    for (;;) {
      const { done, value } = await within(STEP_MS_MAX, this.#lines.next(), `this does not end:\n${code}`);
      assert.ok(!done, `this fails:\n${code}\n${printed}${this.#errors}`);
      if (value.endsWith(STEP_END)) return printed + value.slice(0, -STEP_END.length);
      printed += `${value.trimEnd()}\n`;
    }
  }

  /** Also ends what the session has started, which is in its process group. */
  async end(): Promise<void> {
    const isRunning = this.#child.exitCode === null && this.#child.signalCode === null;
    try {
      process.kill(-this.#child.pid, 'SIGKILL');
    } catch (error) {
      if (error.code !== 'ESRCH') throw error;
    }
    if (isRunning) await once(this.#child, 'exit');
  }
}

/** A folder with the clients and the package, and the environment in which `orrery` uses the mapped ports. */
async function install(ports: Map<number, number>) {
  const home = await makeDataFolder();
  const [cwd, modules, clients] = [
    join(home, 'reader'),
    join(home, 'node_modules'),
    join(ROOT, 'conformance/node_modules'),
  ];
  for (const folder of [cwd, modules]) mkdirSync(folder);
  for (const name of readdirSync(clients)) symlinkSync(join(clients, name), join(modules, name));
  symlinkSync(ROOT, join(modules, 'orrery'));
  const apiPorts = Object.entries(API_PORTS).map(([api, port]) => `ORRERY_${api}_PORT=${ports.get(port)}`);
  const command = [
    '#!/bin/sh',
    `case "$*" in *--port*) ;; *) export ORRERY_PORT=${ports.get(8081)} ${apiPorts.join(' ')} ;; esac`,
    `exec "${process.execPath}" "${join(ROOT, 'dist/cli/launch.cjs')}" "$@"`,
  ];
  writeFileSync(join(home, 'orrery'), `${command.join('\n')}\n`, { mode: 0o755 });
  const inherited = Object.entries(process.env).filter(([name]) => !/^(ORRERY_|NODE_ENV|VITEST)/.test(name));
  const env = { ...Object.fromEntries(inherited), PATH: `${home}:${process.env.PATH}` };
  return { cwd, env: { ...env, NO_COLOR: '1', NODE_NO_WARNINGS: '1' } };
}

/** `serve` stands for the reader's other terminal: it replaces the server, and waits until it is ready. */
const SHELL = `set -eo pipefail; exec 2>&1
stop() { if [ -n "$server" ]; then kill $server; wait $server; server=; fi; }
serve() {
  stop; : > ../server.log
  eval "exec env $1" >> ../server.log 2>&1 & server=$!
  until grep -q 'orrery ready\\|"event":"ready"' ../server.log; do
    kill -0 $server || { cat ../server.log; exit 1; }
    sleep 0.05
  done
  cat ../server.log
}
trap 'kill $(jobs -p) 2> /dev/null' EXIT`;

/** A command goes on after a backslash, and in indented lines. */
const commandsOf = (code: string) => code.trim().split(/(?<!\\)\n(?=\S)/);

function shellInput(command: string): string {
  if (SERVER.test(command)) return `serve '${command.replaceAll("'", `'\\''`)}'`;
  if (/^#.*Ctrl-C/.test(command)) return 'stop';
  if (command.startsWith('npm install ')) return ':';
  // `set -e` overlooks a failure before `&&`, and the command must not read the steps that follow it.
  return `{ :\n${command}\n} < /dev/null; [ $? = 0 ]`;
}

/** The page's `js` blocks as one module, which waits for a line of input before each of them. */
function programOf(parts: string[]): string {
  const wait = "await new Promise((resolve) => process.stdin.once('data', resolve));";
  return parts.map((code) => `${wait}\n${code};console.log('${STEP_END}');\n`).join('');
}

/** Runs the page at `path`. Returns its text with each output that differs replaced by the true one. */
export async function followPage(path: string): Promise<{ text: string; outputs: number }> {
  const page = readFileSync(path, 'utf8');
  const blocks = blocksOf(page);
  const ports = await mapPorts();
  const defaults = new Map([...ports].map(([port, free]) => [free, port]));
  const toFree = (code) => code.replace(/\b\d{4,5}\b/g, (port) => ports.get(+port) ?? port);
  const toDefault = (printed) => printed.replace(/(?<=:)\d{5}\b/g, (port) => defaults.get(+port) ?? port);
  const options = await install(ports);
  const save = ({ file, code }) => {
    mkdirSync(dirname(join(options.cwd, file)), { recursive: true });
    writeFileSync(join(options.cwd, file), toFree(code));
  };
  const codeIn = (wanted) =>
    blocks.filter(({ language, file }) => language === wanted && !file).map(({ code }) => code);
  const shell = new Session(['bash'], options);
  const type = (command) => shell.step(`${shellInput(toFree(command))}\necho '${STEP_END}'`, command);
  let program: Session | undefined;
  let [text, outputs] = [page, 0];
  /** What each command of the last block has printed. */
  let printed: string[] = [];
  try {
    await shell.step(`${SHELL}\necho '${STEP_END}'`, SHELL);
    borrowedFiles(path, page).forEach(save);
    if (!codeIn('sh').some((code) => /\borrery (start|node)\b/.test(code))) await type('orrery start');
    for (const { language, code, start, file } of blocks) {
      if (file !== undefined) save({ file, code });
      else if (language === 'sh') {
        printed = [];
        for (const command of commandsOf(code)) printed.push(toDefault(await type(command)));
      } else if (language === 'js') {
        if (program === undefined) save({ file: 'page.mjs', code: programOf(codeIn('js')) });
        program ??= new Session([process.execPath, 'page.mjs'], options);
        printed = [toDefault(await program.step('', code))];
      } else if (language === 'text') {
        assert.ok(printed.length > 0, `no block prints this:\n${code}`);
        const at = start + text.length - page.length;
        if (!printed.some((_, first) => isShown(printed.slice(first).join(''), code)))
          text = `${text.slice(0, at)}${printed.join('').trimEnd()}\n${text.slice(at + code.length)}`;
        printed = [];
        outputs++;
      }
    }
  } finally {
    await Promise.all([shell.end(), program?.end()]);
  }
  return { text, outputs };
}
