// Runs the walkthrough of docs/apis/management.md, then further commands, with the Azure CLI against a fresh server.
// Needs: `az`.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { start } from '../../../dist/cli/library.js';
import { requireProgram } from '../../harness/requirements.mjs';

requireProgram('az', 'apt-get install azure-cli');
const home = await mkdtemp(join(tmpdir(), 'orrery-az-'));
// Without this file, the first command of Debian 12's version looks for updates on the internet.
await writeFile(join(home, 'versionCheck.json'), '{"versions":{"core":{"local":"2.45.0"}}}');
const server = await start({ regions: ['West US'], key: randomBytes(48).toString('base64') });
const env = {
  PATH: process.env.PATH,
  HOME: home,
  AZURE_CONFIG_DIR: home,
  AZURE_CORE_COLLECT_TELEMETRY: 'no',
  AZURE_EXTENSION_USE_DYNAMIC_INSTALL: 'no',
  REQUESTS_CA_BUNDLE: server.certificate,
  MANAGEMENT: `https://localhost:${new URL(server.management).port}`,
  KEY: server.key,
};

const cwd = fileURLToPath(new URL('templates', import.meta.url));

async function run(command) {
  process.stdout.write(`${command}\n`);
  return (await promisify(execFile)('sh', ['-c', command], { env, cwd })).stdout;
}

/** Arguments of `az cosmosdb`, a JMESPath query, and its expected result. */
const CHECKS = [
  ['show -n shop', 'writeLocations[].locationName', ['Australia Southeast', 'Australia East']],
  [
    'sql container throughput migrate -a shop -d sales -n orders -t autoscale',
    'resource.autoscaleSettings.maxThroughput',
    2000,
  ],
  ['sql container update -a shop -d sales -n orders --ttl 60', 'resource.defaultTtl', 60],
  ['mongodb collection create -a shop -d m -n c --shard k', 'resource.shardKey', { k: 'Hash' }],
  ['cassandra keyspace create -a shop -n ks --throughput 500', 'options.throughput', 500],
  ['gremlin database create -a shop -n g', 'name', 'g'],
  ['table create -a shop -n things', 'name', 'things'],
  [
    'sql role assignment create -a shop -s / -p app -d 00000000-0000-0000-0000-000000000001',
    'principalId',
    'app',
  ],
];

const query = async (command, path) => JSON.parse(await run(`az ${command} --query '${path}'`));

async function checkTemplates() {
  for (const api of ['mongo', 'cassandra', 'gremlin', 'table']) {
    const account = await query(
      `deployment group create -g retail -f ${api}.json`,
      'properties.outputs.account.value',
    );
    assert.match(account, new RegExp(`^${api}-`));
  }
  const whatIf = 'deployment group what-if -g retail -f gremlin.json --no-pretty-print';
  assert.deepEqual(await query(whatIf, 'changes[].changeType'), ['NoChange', 'NoChange', 'NoChange']);
  await assert.rejects(
    run('az deployment group validate -g retail -f sql.json -p level=Strong'),
    /allowedValues/,
  );
  assert.equal(await query('deployment group list -g retail', 'length(@)'), 7);
  assert.equal(await query('deployment operation group list -g retail -n table', 'length(@)'), 3);
}

async function checkRestore() {
  const account = '-g retail -n kept';
  const policy = `cosmosdb create ${account} --locations regionName=australiaeast`;
  assert.equal(await query(policy, 'backupPolicy.periodicModeProperties.backupRetentionIntervalInHours'), 0);
  const update = `cosmosdb update ${account} --backup-policy-type Continuous`;
  assert.equal(await query(update, 'backupPolicy.type'), 'Continuous');
  await run('az cosmosdb sql database create -g retail -a kept -n d');
  const at = new Date().toISOString();
  await run('az cosmosdb sql database delete -g retail -a kept -n d --yes');
  await run(`az cosmosdb restore -g retail -a kept -n before -l australiaeast -t ${at}`);
  assert.deepEqual(await query('cosmosdb sql database list -g retail -a before', '[].name'), ['d']);
}

async function checkGenericCommands() {
  const [id] = await query('resource list -g retail -n shop', '[].id');
  assert.equal(
    await query(`resource show --ids ${id}/sqlDatabases/sales`, 'properties.resource.id'),
    'sales',
  );
  assert.ok((await query('provider list', '[].namespace')).includes('Microsoft.DocumentDB'));
  await assert.rejects(run('az cosmosdb delete -g retail -n shop --yes'), /ScopeLocked/);
  await run('az lock delete -g retail -n keep');
  const failed = await query('monitor activity-log list -g retail --status Failed', '[].operationName.value');
  assert.equal(failed[0], 'Microsoft.DocumentDB/databaseAccounts/delete');
}

try {
  const page = await readFile(new URL('../../../docs/apis/management.md', import.meta.url), 'utf8');
  for (const command of page.replaceAll('\\\n', '').match(/^az .*/gm)) await run(command);
  await run('az cosmosdb mongodb database create -g retail -a shop -n m');
  for (const [command, path, expected] of CHECKS)
    assert.deepEqual(await query(`cosmosdb ${command} -g retail`, path), expected);
  await checkTemplates();
  await checkGenericCommands();
  await checkRestore();
  await run('az cosmosdb keys regenerate -g retail -n shop --key-kind secondary');
  await run('az cosmosdb delete -g retail -n shop --yes');
  assert.equal(JSON.parse(await run('az cosmosdb check-name-exists -n shop')), false);
} finally {
  await server.stop();
  await rm(home, { recursive: true });
}
