// Runs Better Auth, MikroORM, migrate-mongo, agenda, Payload, Spring Data with automatic indexes, Django with
// migrations, JobRunr and Hangfire. They have their default options, a default server and its printed
// connection string. Two workers of agenda and of JobRunr must run each job once, also from two distant
// regions. Names select applications. `--mongod` runs them against a MongoDB replica set, to check the
// scenarios. `--install` only downloads and compiles.
// Needs: npm's registry; Java; PyPI. Hangfire needs the .NET SDK 10; without it the others run, and the suite
// counts as not run.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { start } from '../../../dist/cli/library.js';
import { buildProject, hasDotnet, NO_DOTNET } from '../../harness/dotnet.mjs';
import { buildSuite, javaCommand } from '../../harness/maven.mjs';
import { startOrrery, startReplicaSet } from '../../harness/mongo-servers.mjs';
import { installRequirements } from '../../harness/python.mjs';
import { notRun, quit } from '../../harness/requirements.mjs';

const ON_NODE = ['better-auth', 'mikro-orm', 'migrate-mongo', 'agenda', 'agenda-pair', 'payload'];
const PAIRS = ['agenda-pair', 'jobrunr'];
const APPLICATIONS = [...ON_NODE, 'spring', 'jobrunr', 'django', 'hangfire'];
const TIMEOUT_MS = 300_000;
const pathOf = (relative) => fileURLToPath(new URL(relative, import.meta.url));

function commandOf(name) {
  if (ON_NODE.includes(name)) return [process.execPath, pathOf(`${name}.mjs`)];
  if (name === 'spring') return javaCommand(buildSuite('mongo-apps/spring', {}), 'Shop');
  if (name === 'jobrunr') return javaCommand(buildSuite('mongo-apps/jobrunr', {}), 'Pair');
  if (name === 'django') {
    const python = installRequirements(
      'mongo-apps/django',
      new URL('django/requirements.txt', import.meta.url),
    );
    return [python, '-B', pathOf('django/main.py')];
  }
  const artifacts = pathOf('../../../node_modules/.cache/hangfire');
  buildProject(pathOf('hangfire/Jobs.csproj'), artifacts);
  return ['dotnet', join(artifacts, 'bin/Jobs/debug/Jobs.dll')];
}

const { values, positionals } = parseArgs({
  options: { mongod: { type: 'boolean' }, install: { type: 'boolean' } },
  allowPositionals: true,
});
const chosen = positionals.length > 0 ? positionals : APPLICATIONS;
if (!chosen.every((name) => APPLICATIONS.includes(name))) quit(`Applications: ${APPLICATIONS.join(', ')}`);
const lacksDotnet = chosen.includes('hangfire') && !hasDotnet();
const names = chosen.filter((name) => name !== 'hangfire' || !lacksDotnet);
if (names.length === 0) notRun(NO_DOTNET);
const install = [pathOf('../../../scripts/install.js'), pathOf('.')];
const needsPackages = names.some((name) => ON_NODE.includes(name));
if (needsPackages && spawnSync(process.execPath, install, { stdio: 'inherit' }).status !== 0) process.exit(1);
const commands = names.map(commandOf);
if (values.install) process.exit();
const { uri } = await (values.mongod ? startReplicaSet() : startOrrery({}));
const env = { ...process.env, BETTER_AUTH_TELEMETRY: '0', BETTER_AUTH_TELEMETRY_ENDPOINT: '' };
let failures = 0;
async function judge(title, [program, ...argv], uris) {
  const child = spawn(program, [...argv, ...uris], { env, stdio: 'inherit', timeout: TIMEOUT_MS });
  const [code] = await once(child, 'exit');
  console.log(`${title} ${code === 0 ? 'works' : 'FAILED'}`);
  if (code !== 0) failures++;
}
for (const [at, name] of names.entries()) {
  await judge(name, commands[at], PAIRS.includes(name) ? [uri, uri] : [uri]);
  if (!PAIRS.includes(name) || values.mongod) continue;
  const server = await start({ regions: ['West US', 'North Europe'], latency: 40 });
  await judge(
    `${name} in two regions`,
    commands[at],
    server.regions.map(({ apis }) => apis.mongo),
  );
  await server.stop();
}
if (failures > 0) process.exit(1);
if (lacksDotnet) notRun(`${names.join(', ')} passed, but hangfire did not run. ${NO_DOTNET}`);
process.exit(0);
