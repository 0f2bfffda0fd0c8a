// How a suite of `external/` finds the programs and the public test data that it needs.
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
