// Runs test_client.py against a fresh server.
import { start } from '../../../dist/cli/library.js';
import { pythonWith, runPython } from '../../harness/python.mjs';

const python = pythonWith('azure.cosmos', 'python3-azure-cosmos');
const server = await start({ strict: true });
const variables = { COSMOS_ENDPOINT: server.endpoint, COSMOS_KEY: server.key };
process.exitCode = await runPython(python, new URL('test_client.py', import.meta.url), variables);
await server.stop();
