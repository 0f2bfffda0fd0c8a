// TinkerPop's Python driver. requirements.txt pins it, and `--install` only downloads it.
// Needs: PyPI.
import { start } from '../../../dist/cli/library.js';
import { createGraph, KEY } from '../../harness/gremlin.mjs';
import { installRequirements, runPython } from '../../harness/python.mjs';

const python = installRequirements('gremlin-python', new URL('requirements.txt', import.meta.url));
if (process.argv.includes('--install')) process.exit();

const server = await start({ key: KEY });
await createGraph(server.endpoint, 'python', '/pk');
const graph = {
  GREMLIN_URL: server.apis.gremlin,
  GREMLIN_USER: '/dbs/graphs/colls/python',
  GREMLIN_KEY: KEY,
};
process.exitCode = await runPython(python, new URL('test_driver.py', import.meta.url), graph);
await server.stop();
