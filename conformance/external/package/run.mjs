// Runs the manual's program of each API against `npm start`: in a fresh clone of `HEAD`, in a project that
// installs its tarball, and in the unpacked tarball. These are a new user's first minutes, so the programs and
// the ports stay unchanged.
// Needs: `git`, npm's registry, and the default ports.
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { isFree } from '../../../test/kit/ports.mjs';
import { makeDataFolder, within } from '../../harness/program.mjs';
import { notRun, requireProgram } from '../../harness/requirements.mjs';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const DEFAULT_PORTS = [8081, 8082, 8083, 8084, 8090, 8901, 8902, 10255, 10350];
/** Each page, and a part of what its program prints. */
const FIRST_PROGRAMS = {
  'README.md': '5 + 3 = 8\n1 sold, 0 left',
  'docs/apis/mongo.md': "customer: 'Ada'",
  'docs/apis/cassandra.md': '"total": 9.5',
  'docs/apis/gremlin.md': "'ada'",
  'docs/apis/table.md': "rowKey: 'mars'",
};
const QUIET = ['--prefer-offline', '--no-audit', '--no-fund'];

requireProgram('git', 'the suite clones this repository');
for (const port of DEFAULT_PORTS)
  if (!(await isFree(port))) notRun(`Port ${port} is in use: stop its server`);

const run = (cwd, program, ...argv) =>
  execFileSync(program, argv, { cwd, encoding: 'utf8', stdio: 'pipe', timeout: 600_000 });

const folder = await makeDataFolder();
const [clone, reader] = [join(folder, 'clone'), emptyProject('reader')];
symlinkSync(join(ROOT, 'conformance/node_modules'), join(reader, 'node_modules'));
run(folder, 'git', 'clone', '--quiet', ROOT, clone);
run(clone, 'npm', 'ci', ...QUIET);
const tarball = join(clone, run(clone, 'npm', 'pack', '--silent').trim().split('\n').at(-1));

function emptyProject(name, scripts = {}) {
  mkdirSync(join(folder, name));
  writeFileSync(join(folder, name, 'package.json'), JSON.stringify({ name, private: true, scripts }));
  return join(folder, name);
}

async function expectServes(cwd) {
  // In a process group of its own, which gets SIGINT as it does from Ctrl-C.
  const npm = spawn('npm', ['start'], { cwd, detached: true, stdio: ['ignore', 'pipe', 'inherit'] });
  const closed = once(npm, 'close');
  const isReady = new Promise((resolve) => {
    createInterface(npm.stdout).on('line', (line) => line.includes('AccountEndpoint=') && resolve(true));
    npm.once('close', () => resolve(false));
  });
  try {
    assert.ok(await within(60_000, isReady, 'npm start is not ready'), 'npm start has ended');
    for (const [page, printed] of Object.entries(FIRST_PROGRAMS)) {
      const blocks = readFileSync(join(clone, page), 'utf8').matchAll(/^```js\n(.*?)^```$/gms);
      writeFileSync(join(reader, 'main.mjs'), [...blocks].map(([, code]) => code).join('\n'));
      const output = run(reader, process.execPath, 'main.mjs');
      assert.ok(output.includes(printed), `the program of ${page} printed: ${output}`);
    }
    assert.match(await (await fetch('http://127.0.0.1:8090/')).text(), /<title>Orrery/);
  } finally {
    if (npm.exitCode === null) process.kill(-npm.pid, 'SIGINT');
    await within(30_000, closed, 'npm start does not stop');
  }
}

test('a fresh clone', () => expectServes(clone));

test('the tarball as a dependency of another project', () => {
  const project = emptyProject('project', { start: 'orrery start' });
  run(project, 'npm', 'install', tarball, ...QUIET);
  return expectServes(project);
});

test('the tarball, unpacked', () => {
  run(folder, 'tar', '-xzf', tarball);
  run(join(folder, 'package'), 'npm', 'install', '--omit=dev', ...QUIET);
  return expectServes(join(folder, 'package'));
});
