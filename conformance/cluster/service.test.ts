/** The managed service of `orrery cluster up`, through the Azure CLI. Needs Debian's azure-cli. */
import { execFile, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { CosmosClient } from '@azure/cosmos';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { ENTRY } from './real-cluster.ts';

const home = mkdtempSync(`${tmpdir()}/orrery-az-`);
const data = mkdtempSync(`${tmpdir()}/orrery-service-`);
const KEY = randomBytes(48).toString('base64');
const FLAGS = [
  `--data=${data}`,
  '--regions=West US,North Europe',
  '--write=single',
  '--json',
  '--port=0',
  '--log-level=warn',
];
const child = spawn(process.execPath, [ENTRY, 'cluster', 'up', ...FLAGS, '--allow-faults'], {
  stdio: ['ignore', 'pipe', 'inherit'],
  env: { ...process.env, ORRERY_KEY: KEY },
});
const exited = once(child, 'exit');
const run = promisify(execFile);
const eventually = (work) => vi.waitFor(work, { timeout: 60_000, interval: 500 });
const orrery = (...words: string[]) =>
  run(process.execPath, [ENTRY, ...words, `--cluster=${data}/credentials/admin.json`]);
let up: { endpoint: string; management: string; certificate: string; regions: { endpoint: string }[] };
let key = KEY;

async function az(command: string, ...more: string[]) {
  const env = {
    PATH: process.env.PATH,
    HOME: home,
    AZURE_CONFIG_DIR: home,
    AZURE_CORE_COLLECT_TELEMETRY: 'no',
    AZURE_EXTENSION_USE_DYNAMIC_INSTALL: 'no',
    REQUESTS_CA_BUNDLE: up.certificate,
  };
  return JSON.parse((await run('az', [...command.split(' '), ...more], { env })).stdout || 'null');
}

async function manage(path: string, method = 'GET', body?: object) {
  const headers = { authorization: `Bearer ${key}` };
  const response = await fetch(new URL(path, up.management), { method, headers, body: JSON.stringify(body) });
  expect(response.status, path).toBe(200);
  return response.json();
}

async function killCoordinator(): Promise<void> {
  const { pid } = await eventually(async () => {
    const found = (await manage('cluster')).find(({ coordinator }) => coordinator);
    expect(found).toBeDefined();
    return found;
  });
  process.kill(pid, 'SIGKILL');
  await eventually(() => manage('account'));
}

beforeAll(async () => {
  // Without this file, the first command of Debian 12's version looks for updates on the internet.
  writeFileSync(`${home}/versionCheck.json`, '{"versions":{"core":{"local":"2.45.0"}}}');
  const [line] = await Promise.race([once(createInterface(child.stdout), 'line'), exited]);
  up = JSON.parse(line);
  await az(
    'cloud register -n Orrery --endpoint-resource-manager',
    `https://localhost:${new URL(up.management).port}`,
  );
  await az('cloud set -n Orrery');
  await az('login --service-principal -u admin --tenant adfs', `--password=${KEY}`);
});

afterAll(async () => {
  child.kill('SIGINT');
  await exited;
  for (const folder of [home, data]) rmSync(folder, { recursive: true, force: true });
});

test('faults cut, kill and wipe a region', async () => {
  const connectionPolicy = { enableEndpointDiscovery: false };
  const [west, north] = up.regions.map(
    ({ endpoint }) => new CosmosClient({ endpoint, key, connectionPolicy }),
  );
  const { database } = await west.databases.create({ id: 'faults' });
  const { container } = await database.containers.create({ id: 'c', partitionKey: '/id' });
  const statusInNorth = async () =>
    (await north.database('faults').container('c').item('a', 'a').read()).statusCode;
  await orrery('fault', 'add', 'isolate', '--region=North Europe');
  await container.items.create({ id: 'a' });
  expect(await statusInNorth()).toBe(404);
  await orrery('fault', 'kill', 'North Europe');
  expect((await fetch(`${up.regions[1].endpoint}dbs`)).status).toBe(503);
  await orrery('fault', 'wipe', 'North Europe');
  await orrery('fault', 'quiesce', '--timeout-ms=60000');
  await eventually(async () => expect(await statusInNorth()).toBe(200));
  for (const client of [west, north]) client.dispose();
});

test('az creates and deletes a tenant, whose items outlive the coordinator', async () => {
  const places = ['westus failoverPriority=0', 'northeurope failoverPriority=1'];
  const { id } = await az(
    `cosmosdb create -g orrery -n shop ${places.map((one) => `--locations regionName=${one}`).join(' ')}`,
  );
  const own = (await manage(`${id}/listKeys?api-version=2025-10-15`, 'POST')).primaryMasterKey;
  // Without a balancer in front of them, the account's endpoints are those of single nodes.
  const connect = async () => {
    const { documentEndpoint } = (await manage(`${id}?api-version=2025-10-15`)).properties;
    const client = new CosmosClient({ endpoint: documentEndpoint, key: own });
    onTestFinished(() => client.dispose());
    return client;
  };
  const { database } = await (await connect()).databases.create({ id: 'd' });
  await (await database.containers.create({ id: 'c', partitionKey: '/id' })).container.items.create({
    id: 'a',
  });
  await killCoordinator();
  await eventually(async () => {
    const container = (await connect()).database('d').container('c');
    await container.items.upsert({ id: 'b' });
    expect((await container.item('a', 'a').read()).statusCode).toBe(200);
  });
  const folders = () =>
    readdirSync(`${data}/nodes`)
      .flatMap((node) => readdirSync(`${data}/nodes/${node}`))
      .filter((name) => name.startsWith('tenant-'));
  expect(folders()).not.toEqual([]);
  await az('cosmosdb delete -g orrery -n shop --yes');
  await eventually(() => expect(folders()).toEqual([]));
});

test('az manages the default account, and its audit log and alerts survive the coordinator', async () => {
  for (const path of ['account', 'cluster', 'apis'])
    expect((await fetch(up.management + path)).status).toBe(401);
  await az('cosmosdb sql database create -g orrery -a orrery -n sales --throughput 500');
  const { secondaryMasterKey } = await az('cosmosdb keys list -g orrery -n orrery');
  await manage('alerts/down', 'PUT', {
    conditions: [{ metric: 'RegionUp', operator: 'LessThan', threshold: 1 }],
  });
  const { resourceId } = await manage('apis');
  await manage(`${resourceId}/regenerateKey?api-version=2025-10-15`, 'POST', { keyKind: 'primary' });
  const read = async (given: string) => {
    const client = new CosmosClient({ endpoint: up.endpoint, key: given });
    return client
      .database('sales')
      .read()
      .finally(() => client.dispose());
  };
  await expect(read(KEY)).rejects.toMatchObject({ code: 401 });
  key = secondaryMasterKey;
  expect((await read(key)).statusCode).toBe(200);
  await orrery('backup', `--to=${home}/backup`);
  await killCoordinator();
  expect(await manage('alerts/down')).toMatchObject({ name: 'down' });
  expect((await manage('audit')).value).toContainEqual(
    expect.objectContaining({ caller: 'admin (primary key)', path: `${resourceId}/sqlDatabases/sales` }),
  );
});
