// TinkerPop's Java driver, with its defaults and its other serializers. It runs on a default start and with
// workers. `--install` only downloads it.
// Needs: Java.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { start } from '../../../dist/cli/library.js';
import { createGraph, KEY } from '../../harness/gremlin.mjs';
import { NETTY_FLAGS } from '../../harness/maven.mjs';
import { requireToolchain } from '../../harness/requirements.mjs';
import { installTinkerPop } from '../../harness/tinkerpop.mjs';

const SOURCE = fileURLToPath(new URL('Driver.java', import.meta.url));
const SETTINGS = [...NETTY_FLAGS, '-XX:TieredStopAtLevel=1', '-Dorg.slf4j.simpleLogger.defaultLogLevel=off'];

requireToolchain('javac');
const classPath = installTinkerPop();
if (process.argv.includes('--install')) process.exit();

for (const options of [{}, { workers: 2 }]) {
  const server = await start({ key: KEY, ...options });
  await createGraph(server.endpoint, 'java', '/pk');
  const target = [new URL(server.apis.gremlin).port, '/dbs/graphs/colls/java', KEY];
  const child = spawn('java', [...SETTINGS, '-cp', classPath, SOURCE, ...target], {
    stdio: 'inherit',
    timeout: 90_000,
  });
  const [code] = await once(child, 'exit');
  await server.stop();
  if (code !== 0) process.exit(1);
}
