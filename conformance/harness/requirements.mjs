// How a suite of `external/` finds the programs and the public test data that it needs.
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';

/** The exit code of a suite that lacks something. Its last line on stderr says what. */
const NOT_RUN = 77;

export function notRun(reason) {
  console.error(reason);
  process.exit(NOT_RUN);
}

/** Ends a suite that has failed. */
export function quit(message) {
  console.error(message);
  process.exit(1);
}

/** The folder of PATH that has the program, if any. */
export function folderOnPath(program) {
  return process.env.PATH.split(delimiter).find((folder) => existsSync(join(folder, program)));
}

/** `source` tells the reader where to get the program. */
export function requireProgram(program, source) {
  if (folderOnPath(program) === undefined) notRun(`${program} is not on PATH: ${source}`);
}

/** For each toolchain, the arguments that print its version, and the release that the suites need. */
const TOOLCHAINS = {
  cargo: { argv: ['--version'], release: '1.100', source: 'https://rustup.rs' },
  go: { argv: ['version'], release: '1.27', source: 'https://go.dev/dl' },
  javac: { argv: ['--version'], release: '25', source: 'https://adoptium.net' },
  mvn: { argv: ['--batch-mode', '--version'], release: '3.10', source: 'https://maven.apache.org' },
};

/** Whether the first version that the command prints is that release or a later one. */
export function hasRelease(program, argv, release) {
  const version = /\d+(\.\d+)*/.exec(spawnSync(program, argv).stdout ?? '')?.[0];
  return version !== undefined && version.localeCompare(release, 'en', { numeric: true }) >= 0;
}

export function requireToolchain(program) {
  const { argv, release, source } = TOOLCHAINS[program];
  if (!hasRelease(program, argv, release)) notRun(`${program} ${release} or later is not on PATH: ${source}`);
}

/**
 * The path of a file or folder of test data. It lies in `given`, the folder on the suite's command line, or else
 * in `subfolder` of the folder that `test:external all` passes in TEST_DATA.
 */
export function requireData(given, subfolder, name) {
  const folder = given ?? (process.env.TEST_DATA && join(process.env.TEST_DATA, subfolder));
  if (!folder) notRun(`No data folder was given: the suite needs ${name}`);
  const path = join(folder, name);
  return existsSync(path) ? path : notRun(`${path} is missing`);
}
