// Tries whom a server, its workers and further accounts, a node and the emulator serve, from loopback and from
// another address. It uses the official clients, in a network namespace of its own, which has only those two
// addresses.
// Needs: `unshare`, `ip`.
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { get as getPlain } from 'node:http';
import { Agent, get as getSecure } from 'node:https';
import { after, test } from 'node:test';
import { CosmosClient } from '@azure/cosmos';
import { AzureNamedKeyCredential, TableServiceClient } from '@azure/data-tables';
import cassandra from 'cassandra-driver';
import { MongoClient } from 'mongodb';
import { WebSocket } from 'ws';
import { WELL_KNOWN_KEY } from '../../../dist/config/index.js';
import { cleanUp, launch, makeDataFolder, readyLine, runCommand } from '../../harness/program.mjs';
import { requireProgram } from '../../harness/requirements.mjs';

const [LOCAL, FAR] = ['127.0.0.1', '10.9.0.1'];
const OWN_KEY = Buffer.alloc(48, 'own').toString('base64');
const PORTS = { sql: 8081, management: 8090, mongo: 10255, cassandra: 10350, gremlin: 8901, table: 8902 };
const [YES, KEY, TLS] = ['served', '--allow-public-key', '--no-require-tls'];

if (!process.argv.includes('--inside')) {
  requireProgram('unshare', 'Debian has it in the package util-linux');
  requireProgram('ip', 'Debian has it in the package iproute2');
  const inside = ['--map-root-user', '--net', process.execPath, process.argv[1], '--inside'];
  process.exit(spawnSync('unshare', inside, { stdio: 'inherit' }).status ?? 1);
}
execFileSync('ip', ['link', 'set', 'lo', 'up']);
execFileSync('ip', ['address', 'add', `${FAR}/32`, 'dev', 'lo']);
after(cleanUp);

async function serve(t, argv, env) {
  const running = launch([...argv, '--json'], env);
  t.after(() => {
    running.child.kill('SIGTERM');
    return running.exited;
  });
  return JSON.parse(await readyLine(running, (line) => line.includes('"ready"')));
}

const textOf = async (response) => Buffer.concat(await response.toArray()).toString();

function get(url, options) {
  return new Promise((resolve, reject) =>
    (url.startsWith('https') ? getSecure : getPlain)(url, { agent: false, ...options }, async (response) => {
      const text = await textOf(response);
      return response.statusCode === 200 ? resolve(text) : reject(new Error(text));
    }).on('error', reject),
  );
}

/** With `ca`, each client uses TLS. */
const CLIENTS = {
  async sql({ address, key, ca }) {
    const endpoint = `${ca ? 'https' : 'http'}://${address}`;
    const client = new CosmosClient({ endpoint, key, agent: ca && new Agent({ ca }) });
    await client.databases
      .readAll()
      .fetchAll()
      .finally(() => client.dispose());
  },
  management: ({ address, key, ca }) =>
    get(`${ca ? 'https' : 'http'}://${address}/regions`, { ca, headers: { authorization: `Bearer ${key}` } }),
  async mongo({ address, key, ca }) {
    const options = { auth: { username: 'orrery', password: key }, tls: ca !== undefined, ca };
    const url = `mongodb://${address}/?directConnection=true&serverSelectionTimeoutMS=2000`;
    const client = new MongoClient(url, options);
    await client
      .db('d')
      .collection('c')
      .findOne()
      .finally(() => client.close());
  },
  async cassandra({ address, key, ca }) {
    const client = new cassandra.Client({
      contactPoints: [address],
      policies: { loadBalancing: new cassandra.policies.loadBalancing.RoundRobinPolicy() },
      credentials: { username: 'orrery', password: key },
      sslOptions: ca && { ca, servername: 'localhost' },
    });
    await client.execute('SELECT key FROM system.local').finally(() => client.shutdown());
  },
  gremlin: ({ address, ca }) =>
    new Promise((resolve, reject) => {
      const socket = new WebSocket(`${ca ? 'wss' : 'ws'}://${address}`, { ca });
      socket.on('open', () => resolve(socket.terminate())).on('error', reject);
      socket.on('unexpected-response', async (_, response) => reject(new Error(await textOf(response))));
    }),
  table({ address, key, ca }) {
    const options = {
      allowInsecureConnection: true,
      tlsOptions: ca && { ca },
      retryOptions: { maxRetries: 0 },
    };
    const credential = new AzureNamedKeyCredential('orrery', key);
    return new TableServiceClient(`${ca ? 'https' : 'http'}://${address}`, credential, options)
      .listTables()
      .next();
  },
};

/** Each client must be served, or see the flag that would admit it. `others` has the exceptions. */
async function expectAll(expected, host, { key = WELL_KNOWN_KEY, ca, ports = PORTS, ...others } = {}) {
  for (const [api, port] of Object.entries(ports)) {
    const outcome = await CLIENTS[api]({ address: `${host}:${port}`, key, ca }).then(
      () => YES,
      ({ message }) => [KEY, TLS].find((flag) => message.includes(flag)) ?? message,
    );
    assert.equal(outcome, others[api] ?? expected, `${api} at ${host}:${port}: ${outcome}`);
  }
}

const REGIONAL = { sql: 8082, mongo: 10265, cassandra: 10360, gremlin: 8911, table: 8912 };
const START = ['start', '--ephemeral', '--regions=A', `--tls-names=${FAR}`];

for (const layout of ['--isolation=none', '--isolation=process', '--workers=2']) {
  test(`${layout}: the public key serves only loopback`, async (t) => {
    const ca = readFileSync((await serve(t, [...START, '--host=0.0.0.0', layout])).certificate);
    for (const ports of [PORTS, REGIONAL]) {
      await expectAll(YES, LOCAL, { ports });
      await expectAll(KEY, FAR, { ports });
    }
    await expectAll(KEY, FAR, { ca });
    await Promise.all([get(`http://${FAR}:8081/ready`), get(`http://${FAR}:8090/readyz`)]);
    await assert.rejects(get(`http://${LOCAL}:8902/Tables`, { localAddress: FAR }), new RegExp(KEY));
  });

  test(`${layout}: an own key needs TLS beyond loopback`, async (t) => {
    const [key, seed] = [OWN_KEY, `${await makeDataFolder()}/seed.json`];
    writeFileSync(seed, '{"databases":[{"id":"d","containers":[{"id":"c","items":[{"id":"1"}]}]}]}');
    const ready = await serve(t, [...START, `--host=${FAR}`, layout, `--key=${key}`, `--seed=${seed}`]);
    assert.doesNotMatch(JSON.stringify(ready), /http:|ws:|=http;/);
    for (const ports of [PORTS, REGIONAL]) {
      await expectAll(TLS, FAR, { key, ports });
      await expectAll(YES, FAR, { key, ports, ca: readFileSync(ready.certificate) });
    }
    await Promise.all([get(`http://${FAR}:8081/ready`), get(`http://${FAR}:8090/readyz`)]);
  });
}

for (const [key, flags, expected] of [
  [WELL_KNOWN_KEY, [], KEY],
  [WELL_KNOWN_KEY, [KEY], YES],
  [OWN_KEY, [], TLS],
  [OWN_KEY, [TLS], YES],
]) {
  const name = `${key === OWN_KEY ? 'an own' : 'the public'} key and [${flags}]`;

  test(`a server and its further account, with ${name}`, async (t) => {
    const { resourceId } = await serve(t, [...START, '--host=0.0.0.0', `--key=${key}`, ...flags]);
    await expectAll(YES, LOCAL, { key });
    await expectAll(expected, FAR, { key });
    const ask = (method, path, body) =>
      fetch(`http://${LOCAL}:8090${resourceId.replace(/\w+$/, 'shop')}${path}?api-version=2025-10-15`, {
        ...{ method, body: JSON.stringify(body), headers: { authorization: `Bearer ${key}` } },
      }).then((response) => response.json());
    await ask('PUT', '', { properties: { locations: [{ locationName: 'West US' }] } });
    while ((await ask('GET', '')).properties.provisioningState !== 'Succeeded');
    const { port } = new URL((await ask('GET', '')).properties.documentEndpoint);
    const tenant = { key: (await ask('POST', '/listKeys')).primaryMasterKey, ports: { sql: port } };
    await expectAll(YES, LOCAL, tenant);
    await expectAll(expected, FAR, tenant);
  });

  test(`a cluster's node, with ${name}`, async (t) => {
    const folder = await makeDataFolder();
    const plan = [`--directory=node://${LOCAL}:8071`, `--region=A=http://${LOCAL}:8081`, `--key=${key}`];
    assert.equal((await runCommand(['cluster', 'init', `${folder}/c`, ...plan])).code, 0);
    await serve(t, [
      ...['node', '--log=file', `--cluster=${folder}/c/A.json`, `--data=${folder}/n`, `--advertise=${LOCAL}`],
      ...['--host=0.0.0.0', '--management-host=0.0.0.0', ...flags],
    ]);
    await expectAll(YES, LOCAL, { key });
    await expectAll(expected, FAR, { key });
    const rebound = { headers: { host: 'rebind.example.com', 'accept-language': 'en' } };
    await assert.rejects(get(`http://${LOCAL}:8090/cluster`, rebound), /--public-url/);
    if (expected !== YES) await assert.rejects(get(`http://${FAR}:8090/cluster`), new RegExp(expected));
    await get(`http://${FAR}:8081/ready`);
  });
}

test('the emulator opens its data ports, but not management', async (t) => {
  await serve(t, ['emulator'], { ORRERY_HOST: '0.0.0.0' });
  const ports = { ...PORTS, management: 1234 };
  await expectAll(YES, LOCAL, { ports });
  await expectAll(YES, FAR, { ports, management: KEY });
  await get(`http://${FAR}:8080/ready`);
});

test('with an own key, the emulator keeps only the NoSQL port of --protocol http plain', async (t) => {
  await serve(t, ['emulator'], { ORRERY_HOST: '0.0.0.0', AZURE_COSMOS_EMULATOR_KEY: OWN_KEY });
  await expectAll(TLS, FAR, { key: OWN_KEY, ports: { ...PORTS, management: 1234 }, sql: YES });
});
