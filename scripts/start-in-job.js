// The last step of action.yml: starts a server that outlives the step, and waits until it is ready.
// The runner ends the server with the job.
import { spawn } from 'node:child_process';
import { appendFileSync, mkdtempSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import launcher from '../dist/cli/server-launcher.cjs';
import { readOptions, WELL_KNOWN_KEY } from '../dist/config/index.js';

const LAUNCH = fileURLToPath(new URL('../dist/cli/launch.cjs', import.meta.url));
const POLL_MS = 50;

const { FLAGS = '', RUNNER_TEMP, GITHUB_OUTPUT } = process.env;
// No shell sees the flags: only quotes have a meaning.
const words = FLAGS.match(/(?:"[^"]*"|'[^']*'|\S)+/g) ?? [];
const flags = words.map((word) => word.replace(/"([^"]*)"|'([^']*)'/g, '$1$2'));
const folder = mkdtempSync(join(RUNNER_TEMP, 'orrery-'));
const [output, log] = [join(folder, 'ready.json'), join(folder, 'server.log')];
const env = { ORRERY_DATA: join(folder, 'data'), ...process.env, ORRERY_JSON: 'true' };
const stdio = ['ignore', openSync(output, 'w'), openSync(log, 'w')];
const server = spawn(process.execPath, [...launcher.V8_FLAGS, LAUNCH, 'start', ...flags], {
  env,
  stdio,
  detached: true,
});

while (!readFileSync(output, 'utf8').includes('\n')) {
  if (server.exitCode !== null || server.signalCode !== null) {
    console.error(readFileSync(log, 'utf8'));
    process.exit(1);
  }
  await sleep(POLL_MS);
}
server.unref();

const { endpoint, management, certificate, apis } = JSON.parse(readFileSync(output, 'utf8'));
const key = readOptions(flags, env).options?.key === WELL_KNOWN_KEY ? WELL_KNOWN_KEY : '<key>';
const outputs = {
  ...{ endpoint, management, certificate, log, mongo: apis.mongo, table: apis.table },
  'connection-string': `AccountEndpoint=${endpoint};AccountKey=${key};`,
};
for (const [name, value = ''] of Object.entries(outputs)) appendFileSync(GITHUB_OUTPUT, `${name}=${value}\n`);
console.log(`Orrery is ready at ${endpoint}, as process ${server.pid}`);
