// Installs the packed build, and runs scenarios.mjs on Node.js for Windows. Arguments are flags for Node.js.
// On another system that takes Wine, and the node.exe in WINDOWS_NODE or else conda-forge's. SMALL_DISK names
// a volume to fill; on Linux the suite mounts one if it may.
// Needs: npm's registry. Windows, or Wine 10 with `micromamba` or a node.exe in `WINDOWS_NODE`.
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { makeDataFolder } from '../../harness/program.mjs';
import { hasRelease, notRun, requireProgram } from '../../harness/requirements.mjs';

const HERE = import.meta.dirname;
const ROOT = join(HERE, '../../..');
const RUN_MS_MAX = 15 * 60_000;
const isWindows = process.platform === 'win32';

// Node.js 26 reserves memory in a way that Wine 8 lacks.
if (!isWindows && !hasRelease('wine', ['--version'], '10'))
  notRun('Wine 10 or later is not on PATH: Debian 13 has it in the packages wine and wine64');
if (!isWindows && !process.env.WINDOWS_NODE)
  requireProgram('micromamba', 'it installs Node.js for Windows, unless WINDOWS_NODE names a node.exe');

const folder = await makeDataFolder();
const project = join(folder, 'my projéct');
const npm = (cwd, ...argv) =>
  execFileSync(process.execPath, [process.env.npm_execpath, ...argv], { cwd, encoding: 'utf8' });

/** Packs a copy without `prepare`, so that npm does not build again. */
function install() {
  const manifest = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  manifest.scripts.prepare = undefined;
  for (const path of manifest.files.filter((one) => !one.startsWith('!')))
    cpSync(join(ROOT, path), join(folder, path), { recursive: true });
  writeFileSync(join(folder, 'package.json'), JSON.stringify(manifest));
  const tarball = join(folder, npm(folder, 'pack', '--silent').trim());
  mkdirSync(project);
  writeFileSync(join(project, 'package.json'), '{}');
  npm(project, 'install', tarball, '--prefer-offline', '--no-audit', '--no-fund');
}

function installNode() {
  const source = ['--platform', 'win-64', '-c', 'conda-forge', 'nodejs=26'];
  execFileSync('micromamba', ['create', '-y', '-q', '-p', join(folder, 'node'), ...source]);
  return join(folder, 'node/node.exe');
}

/** A command that runs the rest of its line with a small file system at `path`; empty if this user has none. */
function withSmallDisk(path) {
  mkdirSync(path);
  const mount = 'mount -t tmpfs -o size=256m tmpfs "$0" && SMALL_DISK="Z:$0" "$@"';
  const argv = ['--user', '--map-root-user', '--mount', 'sh', '-c', mount, path];
  return spawnSync('unshare', [...argv, 'true']).status === 0 ? ['unshare', ...argv] : [];
}

function runOnWine(flags) {
  const node = resolve(process.env.WINDOWS_NODE ?? installNode());
  const env = {
    WINEPREFIX: join(folder, 'wine'),
    ...process.env,
    // Without the overrides, Wine offers to download Mono and Gecko.
    ...{ WINEDLLOVERRIDES: 'mscoree=;mshtml=', WINEDEBUG: '-all', LC_ALL: 'C.UTF-8' },
    WINEPATH: `Z:${dirname(node)}`,
  };
  // Under Wine, Node.js cannot write to a pipe of the host.
  const log = openSync(join(folder, 'log'), 'a');
  const options = { cwd: project, env, stdio: ['ignore', log, log], timeout: RUN_MS_MAX };
  const [program, ...argv] = [
    ...withSmallDisk(join(folder, 'small')),
    ...['sh', '-c', 'wine winecfg -v win10 && exec wine "$0" "$@"', node],
  ];
  const result = spawnSync(program, [...argv, ...flags, `Z:${HERE}/scenarios.mjs`], options);
  if (!process.env.WINEPREFIX) spawnSync('wineserver', ['--kill'], options);
  console.log(readFileSync(join(folder, 'log'), 'utf8'));
  return result;
}

install();
const flags = ['--test-reporter=spec', ...process.argv.slice(2)];
const { status } = isWindows
  ? spawnSync(process.execPath, [...flags, join(HERE, 'scenarios.mjs')], { cwd: project, stdio: 'inherit' })
  : runOnWine(flags);
process.exitCode = status ?? 1;
