// The Python client of the NoSQL API, synchronous and asynchronous. requirements.txt pins it.
// Needs: PyPI, and Debian's `python3-azure-cosmos`; for the cluster, what `orrery cluster up` needs.
import { fileURLToPath } from 'node:url';
import { start } from '../../../dist/cli/library.js';
import {
  DEPLOYMENTS,
  FEATURE_DEPLOYMENTS,
  firstProgram,
  runScenarios,
  suiteArguments,
} from '../../harness/client-suite.mjs';
import { installRequirements, pythonWith, runPython } from '../../harness/python.mjs';

const pathOf = (name) => fileURLToPath(new URL(name, import.meta.url));
const options = suiteArguments({ ...DEPLOYMENTS, ...FEATURE_DEPLOYMENTS });
const python = installRequirements('python', new URL('requirements.txt', import.meta.url));
if (options.install) process.exit();
if (options.isEverything && (options.on ?? 'default') === 'default') await runBasics();

const { source, printed } = firstProgram('python', '__import__("os").environ["COSMOS_ENDPOINT"]');
const scenarios = [python, '-B', pathOf('scenarios.py')];
await runScenarios(options, {
  commands: { sync: [...scenarios, 'sync'], async: [...scenarios, 'async'] },
  first: { command: [python, '-c', source], printed },
});

/** Under `--strict`, also with the version 3 that Debian ships. */
async function runBasics() {
  const interpreters = [python, pythonWith('azure.cosmos', 'python3-azure-cosmos')];
  const server = await start({ strict: true });
  const variables = { COSMOS_ENDPOINT: server.endpoint, COSMOS_KEY: server.key };
  for (const interpreter of interpreters)
    process.exitCode ||= await runPython(interpreter, new URL('test_client.py', import.meta.url), variables);
  await server.stop();
}
