// The Python and Java programs of the console's Connect page, as it shows them. The console's tests run those
// for Node.js. `--install` only downloads.
// Needs: Java; PyPI with Python 3.14.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { CosmosClient } from '@azure/cosmos';
import { otherPrograms } from '../../../console/connect/other-languages.ts';
import { snippetsFor } from '../../../console/connect/snippets.ts';
import { start } from '../../../dist/cli/library.js';
import { cacheFolder, runStep } from '../../harness/client-suite.mjs';
import { mavenLibraries, NETTY_FLAGS } from '../../harness/maven.mjs';
import { installRequirements } from '../../harness/python.mjs';
import { requireToolchain } from '../../harness/requirements.mjs';

const PROGRAM_MS_MAX = 90_000;
const PRINTED = {
  sql: /^total: 42$/m,
  mongo: /^posts: [1-9]/m,
  cassandra: /^keyspace: system$/m,
  gremlin: /^vertices: 0$/m,
  table: /^total: 42$/m,
};

const { values } = parseArgs({ options: { install: { type: 'boolean' } } });
requireToolchain('javac');
const python = installRequirements('connect-python', new URL('requirements.txt', import.meta.url));
const libraries = mavenLibraries('connect');
if (values.install) process.exit();

const folder = cacheFolder('connect');
const trustStore = join(folder, 'trust.p12');
const installed = (name) => readFileSync(new URL(name, import.meta.url), 'utf8');
const LANGUAGES = {
  Python: {
    file: 'app.py',
    command: [python, '-B'],
    hasPackage: (code) => installed('requirements.txt').includes(`${/pip install (\S+)/.exec(code)[1]}==`),
  },
  Java: {
    file: 'App.java',
    command: [
      ...['java', ...NETTY_FLAGS, '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', join(libraries, '*')],
      // Without it, the NoSQL client asks a cloud's metadata address which machine it runs on.
      '-DCOSMOS.DISABLE_IMDS_ACCESS=true',
      ...[`-Djavax.net.ssl.trustStore=${trustStore}`, '-Djavax.net.ssl.trustStorePassword=changeit'],
    ],
    hasPackage(code) {
      const [, group, artifact] = /jars of (\S+):(\S+)/.exec(code);
      return installed('pom.xml').includes(`${group}</groupId><artifactId>${artifact}<`);
    },
  },
};

const server = await start({ regions: ['West US', 'North Europe'], write: 'multi' });
try {
  rmSync(trustStore, { force: true });
  const store = ['-keystore', trustStore, '-storepass', 'changeit'];
  runStep(folder, 'keytool', '-importcert', '-noprompt', '-file', server.certificate, ...store);
  const endpoints = await (await fetch(`${server.management}apis`)).json();
  const [near, far] = endpoints.regions.map(
    ({ endpoint }) =>
      new CosmosClient({ endpoint, key: server.key, connectionPolicy: { enableEndpointDiscovery: false } }),
  );
  const { database } = await near.databases.create({ id: 'sky' });
  await database.containers.create({ id: 'stars', partitionKey: '/pk' });
  await runAll('the global endpoint', { ...endpoints, isRegional: false });

  await server.quiesce();
  await server.fault({ kind: 'isolate', region: 'North Europe' });
  const etagIn = async (client) =>
    (await client.database('shop').container('orders').item('1', '1').read()).etag;
  const first = await etagIn(near);
  await runAll('an isolated region', { ...endpoints.regions[1], isRegional: true }, async () => {
    assert.equal(await etagIn(near), first, 'the program has written to the first region');
    assert.notEqual(await etagIn(far), first);
  });
} finally {
  await server.stop();
}

async function runAll(title, place, check) {
  const target = { ...place, key: server.key, graph: '/dbs/sky/colls/stars' };
  for (const { api, connection } of snippetsFor(target))
    for (const [language, { file, command, hasPackage }] of Object.entries(LANGUAGES)) {
      const code = otherPrograms(api, connection, target)[language];
      const [program, ...argv] = [...command, file];
      try {
        assert.ok(hasPackage(code), 'the suite lacks the package that the program names');
        writeFileSync(join(folder, file), code);
        const { stdout } = await promisify(execFile)(program, argv, { cwd: folder, timeout: PROGRAM_MS_MAX });
        assert.match(stdout, PRINTED[api]);
        await check?.();
        console.log(`ok      ${language}, ${api}, ${title}`);
      } catch (error) {
        console.error(`FAILED  ${language}, ${api}, ${title}: ${error.message}\n${error.stdout ?? ''}`);
        process.exitCode = 1;
      }
    }
}
