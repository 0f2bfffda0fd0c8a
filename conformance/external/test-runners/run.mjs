// `start()` from the package's tarball under Jest, Vitest, Mocha and `node:test`, each without settings.
// `--install` only fills npm's cache, for a later run without a network.
// Needs: npm's registry.
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { runStep } from '../../harness/client-suite.mjs';
import { makeDataFolder } from '../../harness/program.mjs';

const pathOf = (relative) => fileURLToPath(new URL(relative, import.meta.url));
const QUIET = ['--prefer-offline', '--no-audit', '--no-fund', '--silent'];
/** Each runner's command, by its file in `project`. */
const RUNNERS = {
  'jest.cjs': ['node_modules/jest/bin/jest.js'],
  'vitest.mjs': ['node_modules/vitest/vitest.mjs', 'run'],
  'mocha.mjs': ['node_modules/mocha/bin/mocha.js'],
  'node.cjs': ['--test'],
};

const { values } = parseArgs({ options: { install: { type: 'boolean' } } });
const project = await makeDataFolder();
const { version } = (await import('../../../package.json', { with: { type: 'json' } })).default;
for (const name of ['package.json', 'package-lock.json']) cpSync(pathOf(name), join(project, name));
cpSync(pathOf('project'), project, { recursive: true });
runStep(pathOf('../../..'), 'npm', 'pack', '--ignore-scripts', '--silent', `--pack-destination=${project}`);
runStep(project, 'npm', 'install', '--save-dev', `./orrery-${version}.tgz`, ...QUIET);
if (values.install) process.exit();
for (const [file, command] of Object.entries(RUNNERS)) {
  // The runners take only files with such a name. In this repository, its own runner would take them too.
  const test = `shop-${file.replace('.', '.test.')}`;
  cpSync(join(project, file), join(project, test));
  runStep(project, process.execPath, ...command, test);
}
