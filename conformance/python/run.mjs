// Runs test_client.py against a fresh server. PYTHON names an interpreter other than Debian's or that on PATH.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { start } from '../../dist/cli/library.js';

const candidates = process.env.PYTHON === undefined ? ['/usr/bin/python3', 'python3'] : [process.env.PYTHON];
const python = candidates.find((name) => spawnSync(name, ['-c', 'import azure.cosmos']).status === 0);
if (python === undefined) {
  process.stderr.write('The Python client is missing: apt-get install python3-azure-cosmos\n');
  process.exit(1);
}

const server = await start({ strict: true });
const env = { ...process.env, COSMOS_ENDPOINT: server.endpoint, COSMOS_KEY: server.key };
const tests = fileURLToPath(new URL('test_client.py', import.meta.url));
const [code] = await once(spawn(python, [tests, '-v'], { env, stdio: 'inherit' }), 'exit');
await server.stop();
process.exitCode = code ?? 1;
