import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
/** Not below `node_modules`, where a build takes itself for an installed package. */
const BUILDS = join(ROOT, '.releases');

const run = (cwd, program, ...argv) => promisify(execFile)(program, argv, { cwd });
/** @param {string} folder */
const isBuilt = (folder) => existsSync(join(folder, 'dist/cli/launch.cjs'));

/**
 * The folder of another build. `name` is a built checkout, or a commit of this repository, which is built once.
 *
 * @param {string} name
 * @returns {Promise<string>}
 */
export async function builtCheckout(name) {
  const given = resolve(process.env.INIT_CWD ?? '.', name);
  if (isBuilt(given)) return given;
  if (existsSync(given)) throw new Error(`${given} is not a built checkout: run npm ci there`);
  const { stdout } = await run(
    ROOT,
    'git',
    'rev-parse',
    '--verify',
    '--end-of-options',
    `${name}^{commit}`,
  ).catch(() => {
    throw new Error(`${name} is neither a folder nor a commit of this clone`);
  });
  const commit = stdout.trim();
  const folder = join(BUILDS, commit.slice(0, 8));
  if (isBuilt(folder)) return folder;
  console.error(`Building ${name} in ${folder}`);
  const unfinished = `${folder}.building`;
  for (const remnant of [folder, unfinished]) rmSync(remnant, { recursive: true, force: true });
  mkdirSync(unfinished, { recursive: true });
  await run(unfinished, 'git', 'clone', '--quiet', '--no-checkout', ROOT, '.');
  await run(unfinished, 'git', 'checkout', '--quiet', commit);
  await run(unfinished, 'npm', 'ci', '--prefer-offline', '--no-audit', '--no-fund');
  renameSync(unfinished, folder);
  return folder;
}
