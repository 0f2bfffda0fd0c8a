// The Python client, synchronous and asynchronous, in a virtual environment with requirements.txt.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { start } from '../../../dist/cli/library.js';
import {
  cacheFolder,
  firstProgram,
  runScenarios,
  runStep,
  suiteArguments,
} from '../../harness/client-suite.mjs';
import { pythonWith, runPython } from '../../harness/python.mjs';

const pathOf = (name) => fileURLToPath(new URL(name, import.meta.url));
const options = suiteArguments();
const folder = cacheFolder('python');
const python = join(folder, 'bin/python');

install();
if (options.install) process.exit();
if (options.isEverything && (options.on ?? 'default') === 'default') await runBasics();

const { source, printed } = firstProgram('python', '__import__("os").environ["COSMOS_ENDPOINT"]');
const scenarios = [python, '-B', pathOf('scenarios.py')];
await runScenarios(options, {
  commands: { sync: [...scenarios, 'sync'], async: [...scenarios, 'async'] },
  first: { command: [python, '-c', source], printed },
});

function install() {
  const wanted = readFileSync(pathOf('requirements.txt'), 'utf8');
  const installed = join(folder, 'installed.txt');
  if (existsSync(installed) && readFileSync(installed, 'utf8') === wanted) return;
  runStep(folder, pythonWith('ensurepip', 'python3-venv'), '-m', 'venv', '.');
  runStep(folder, python, '-m', 'pip', 'install', '--quiet', '--requirement', pathOf('requirements.txt'));
  writeFileSync(installed, wanted);
}

/** Under `--strict`, also with the version 3 that Debian ships. */
async function runBasics() {
  const interpreters = [python, pythonWith('azure.cosmos', 'python3-azure-cosmos')];
  const server = await start({ strict: true });
  const variables = { COSMOS_ENDPOINT: server.endpoint, COSMOS_KEY: server.key };
  for (const interpreter of interpreters)
    process.exitCode ||= await runPython(interpreter, new URL('test_client.py', import.meta.url), variables);
  await server.stop();
}
