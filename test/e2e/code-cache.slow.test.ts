/** The code cache, on a bundle of two chunks and on the real one. */
import { execFile } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, test } from 'vitest';

let root: string;
const at = (...names) => join(root, ...names);
const folders = () => fs.readdirSync(at('cache/orrery/code')).map((name) => at('cache/orrery/code', name));
const fileOf = (chunk) => join(folders()[0], `${chunk}.v8`);
/** A file that is saved again is another one, with a later time. */
const versionOf = (chunk) => fs.statSync(fileOf(chunk), { bigint: true }).mtimeNs;
const writeOther = (word) => fs.writeFileSync(at('other.cjs'), `exports.word = () => '${word}';`);

async function node(words, env = {}) {
  const own = { ...process.env, XDG_CACHE_HOME: at('cache'), NODE_DISABLE_COMPILE_CACHE: '', ...env };
  const { stdout, stderr } = await promisify(execFile)(process.execPath, words, { env: own });
  return (stdout + stderr).trim();
}

const run = ({ flags = [], workMs = 0, env = {} } = {}) => node([...flags, at('run.cjs'), `${workMs}`], env);

beforeEach(() => {
  root = fs.mkdtempSync(join(tmpdir(), 'orrery-code-'));
  const loader = JSON.stringify(resolve('dist/cli/code-cache.cjs'));
  fs.writeFileSync(at('run.cjs'), `require(${loader}).runBundle(require.resolve('./main.cjs'));`);
  fs.writeFileSync(at('bundle.hash'), 'abc');
  const main = `const until = process.cpuUsage().user + 1000 * process.argv[2];
    console.log(require('./other.cjs').word(), require('node:path').basename(__filename));
    while (process.cpuUsage().user < until);`;
  fs.writeFileSync(at('main.cjs'), main);
  writeOther('old');
});
afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

test('code is saved privately by the first runs, and then only after much more work', async () => {
  expect(await run()).toBe('old main.cjs');
  expect([folders()[0], fileOf('main')].map((path) => fs.statSync(path).mode & 0o777)).toEqual([
    0o700, 0o600,
  ]);
  const versions = new Set([versionOf('other')]);
  for (let count = 1; count < 4; count++) versions.add(await run().then(() => versionOf('other')));
  expect(versions.size).toBe(4);
  const first = versionOf('other');
  expect(await run()).toBe('old main.cjs');
  expect(versionOf('other')).toBe(first);
  await run({ workMs: 600 });
  expect(versionOf('other')).not.toBe(first);
});

test('a changed chunk of the same length does not run its old code', async () => {
  await run();
  writeOther('new');
  expect(await run()).toBe('new main.cjs');
});

test.each([
  ['empty', (file) => fs.truncateSync(file, 0)],
  ['cut off', (file) => fs.truncateSync(file, 100)],
  ['zeros after its head', (file) => fs.writeFileSync(file, fs.readFileSync(file).fill(0, 64))],
  ["another chunk's", (file) => fs.copyFileSync(fileOf('main'), file)],
  ['writable by others', (file) => fs.chmodSync(file, 0o666)],
])('a file that is %s is replaced', async (_, damage) => {
  for (let count = 0; count < 4; count++) await run();
  damage(fileOf('other'));
  const damaged = versionOf('other');
  expect(await run()).toBe('old main.cjs');
  expect(versionOf('other')).not.toBe(damaged);
});

test('concurrent first runs leave whole files and no others', async () => {
  expect(new Set(await Promise.all(Array.from({ length: 6 }, run)))).toEqual(new Set(['old main.cjs']));
  expect(fs.readdirSync(folders()[0]).sort()).toEqual(['main.v8', 'other.v8']);
  expect(await run()).toBe('old main.cjs');
});

test('each build and each set of flags has a folder, and old folders go', async () => {
  await run();
  await run({ flags: ['--no-opt'] });
  expect(folders()).toHaveLength(2);
  for (let build = 0; build < 8; build++) {
    fs.writeFileSync(at('bundle.hash'), `b${build}`);
    await run();
  }
  expect(folders()).toHaveLength(8);
  expect(folders().filter((folder) => folder.includes('abc-'))).toEqual([]);
});

test('a run needs no cache', async () => {
  for (const env of [
    { NODE_DISABLE_COMPILE_CACHE: '1' },
    { XDG_CACHE_HOME: at('main.cjs') },
    { XDG_CACHE_HOME: '', HOME: at('cache') },
  ])
    expect(await run({ env })).toBe('old main.cjs');
  expect(fs.existsSync(at('cache'))).toBe(false);
  fs.mkdirSync(at('cache/orrery/code'), { recursive: true });
  fs.chmodSync(at('cache/orrery/code'), 0o777);
  expect(await run()).toBe('old main.cjs');
  expect(fs.readdirSync(folders()[0])).toEqual([]);
});

test.each([
  ['start()', {}],
  ['a memory budget', { memory: '1GB' }],
  ['a process for each region', { isolation: 'process' }],
])("a server's code is saved and accepted, with %s", async (_, options) => {
  const program = `const { start } = await import(${JSON.stringify(resolve('dist/cli/library.js'))});
    await (await start(${JSON.stringify({ regions: ['West US'], ...options })})).stop();`;
  const spy = at('spy.cjs');
  fs.writeFileSync(
    spy,
    `const vm = require('node:vm');
    vm.Script = class extends vm.Script {
      constructor(text, options) {
        super(text, options);
        require('node:fs').appendFileSync(process.env.SPIED, this.cachedDataRejected + '\\n');
      }
    };`,
  );
  await node(['--input-type=module', '-e', program]);
  await node(['--input-type=module', '-e', program], { NODE_OPTIONS: `-r ${spy}`, SPIED: at('spied') });
  expect(new Set(fs.readFileSync(at('spied'), 'utf8').trim().split('\n'))).toEqual(new Set(['false']));
});
