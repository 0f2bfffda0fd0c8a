/** Encryption at rest against one real PostgreSQL and one real etcd. */
import { execFile, spawn } from 'node:child_process';
import { randomBytes, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync, writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { CosmosClient } from '@azure/cosmos';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { loggerOf } from '../../src/base/index.ts';
import { remoteHome } from '../../src/cluster/index.ts';
import { WELL_KNOWN_KEY } from '../../src/config/index.ts';
import { loadLogEngine, ObjectEngine, ObjectStorage, readKeyFile } from '../../src/log/index.ts';
import { createNodeDisk, createNodeRuntime } from '../../src/runtime/index.ts';
import { freePort } from '../../test/kit/ports.mjs';
import { SUBSCRIPTION } from '../harness/provider.ts';
import { ENTRY } from './real-cluster.ts';
import { clientAt } from './sdk-load.ts';
import { SingleServers } from './single-servers.ts';

const runtime = createNodeRuntime();
const servers = new SingleServers();
const [OLD, NEW] = [1, 2].map(() => randomBytes(32).toString('base64'));
const eventually = (work) => vi.waitFor(work, { timeout: 40_000, interval: 200 });
let [url, admin] = ['', undefined];

beforeAll(async () => {
  const postgres = await servers.postgres();
  url = `postgres://orrery@127.0.0.1:${postgres.port}/orrery`;
  admin = await postgres.admin();
});
afterAll(() => admin.end().finally(() => servers.close()));

function keyFile(name: string, ...keys: string[]): string {
  writeFileSync(`${servers.path}/${name}.keys`, keys.join('\n'));
  return `${servers.path}/${name}.keys`;
}

async function storedRows(): Promise<Buffer> {
  const { rows } = await admin.query('SELECT data FROM orrery_batch UNION ALL SELECT data FROM orrery_blob');
  return Buffer.concat(rows.map(({ data }) => data));
}

test('packs, large entries and checkpoints in object storage are unreadable, and read back', async () => {
  const objects = new Map<string, Buffer>();
  const store = {
    put: async (key, bytes) => void objects.set(key, Buffer.from(bytes)),
    get: async (key, range) =>
      objects.has(key) ? { bytes: objects.get(key).subarray(range?.start, range?.stop) } : undefined,
    list: async function* () {},
    remove: async (key) => void objects.delete(key),
    close: () => undefined,
  };
  const limits = { packAfterMs: 100 };
  const storage = new ObjectStorage({ runtime, logger: loggerOf(() => undefined), store, limits });
  onTestFinished(() => storage.close());
  const [stream, openEngine] = [randomUUID(), await loadLogEngine(url)];
  const lead = async (...keys: string[]) => {
    const fileKeys = await readKeyFile({ runtime, disk: createNodeDisk() }, keyFile('own', ...keys));
    const engine = new ObjectEngine(openEngine({ runtime, stream, durability: 'managed' }), storage, stream);
    onTestFinished(() => engine.close());
    const encryption = { fileKeys: () => fileKeys, agreedKey: () => fileKeys.ids[0] };
    return remoteHome({ runtime, engine, owner: 't', leaseMs: 60_000, encryption }).poll();
  };
  const text = (bytes: number) => Buffer.alloc(bytes, 'object-text ');
  const entries = [text(100_000), text(17 << 20)];
  const { log, blobs, offloader } = await lead(OLD);
  for (const entry of entries) await log.append(2, log.tail(2), [entry]);
  await blobs.write('early.checkpoint', 0, text(300_000));
  expect((await storedRows()).includes('object-text')).toBe(false);
  offloader.enable({ mayPack: () => true, isFinal: (name) => name.endsWith('.checkpoint') });
  await eventually(async () => {
    await blobs.write('late.writing', 0, text(300_000));
    await blobs.sync('late.writing');
  });
  await blobs.rename('late.writing', 'late.checkpoint');
  await eventually(async () => {
    await offloader.tick();
    const { rows } = await admin.query('SELECT sum(length(data)) AS bytes FROM orrery_batch');
    expect(Number(rows[0].bytes)).toBeLessThan(10_000);
  });
  await log.close();
  expect(objects.size).toBeGreaterThan(2);
  expect([...objects.values(), await storedRows()].some((bytes) => bytes.includes('object-text'))).toBe(
    false,
  );

  await expect(lead(NEW)).rejects.toThrow('--encryption-key-file has only');
  await (await lead(NEW, OLD)).log.close();
  const next = await lead(NEW);
  expect([next.term, next.log.partitions()]).toEqual([3, [2]]);
  for (const [at, entry] of entries.entries())
    expect(entry.equals((await next.log.read(2, at + 1, 1))[0])).toBe(true);
  expect(await next.blobs.list()).toEqual(['early.checkpoint', 'late.checkpoint']);
  for (const name of await next.blobs.list())
    expect((await next.blobs.read(name, 120_000, 500_000)).equals(text(180_000))).toBe(true);
  await next.log.close();
});

const GROUP = `subscriptions/${SUBSCRIPTION}/resourceGroups/orrery`;
const TENANT = `${GROUP}/providers/Microsoft.DocumentDB/databaseAccounts/shop`;

async function startCluster() {
  const etcd = `127.0.0.1:${await freePort()}`;
  const urls = [`--listen-client-urls=http://${etcd}`, `--advertise-client-urls=http://${etcd}`];
  servers.run('etcd', ['--data-dir=etcd', '--listen-peer-urls=http://127.0.0.1:0', ...urls]);
  await eventually(async () => expect((await fetch(`http://${etcd}/health`)).ok).toBe(true));
  const plan = [`--directory=etcd://${etcd}`, '--region=West US=http://127.0.0.1', `--key=${WELL_KNOWN_KEY}`];
  await promisify(execFile)(process.execPath, [ENTRY, 'cluster', 'init', `${servers.path}/prod`, ...plan]);
  const ports = { a: await freePort(), b: await freePort(), c: await freePort() };
  // A tenant's port follows from that of the node.
  const port = await freePort();
  const run = (name: string, ...keys: string[]) => {
    const child = spawn(process.execPath, [
      ...[ENTRY, 'node', '--json', '--apis=sql', `--cluster=${servers.path}/prod/West-US.json`],
      `--port=${name === 'a' ? port : 0}`,
      ...[`--data=${servers.path}/${name}-${randomUUID()}`, `--advertise=127.0.0.1:${ports[name]}`],
      ...[`--log=${url}`, '--log-durability=managed', '--checkpoint-bytes=50000', '--no-rate-limit'],
      ...(keys.length > 0 ? [`--encryption-key-file=${keyFile(name, ...keys)}`] : []),
    ]);
    onTestFinished(() => void child.kill('SIGKILL'));
    const ready = once(createInterface(child.stdout), 'line').then(([line]) => JSON.parse(line));
    const exited = once(child, 'close');
    const node = { ready, exited, logged: '', stop: () => child.kill() && exited };
    child.stderr.on('data', (chunk) => {
      node.logged += chunk;
    });
    return node;
  };
  /** The batches in etcd, out of their JSON and base64. */
  const directory = async () => {
    const body = JSON.stringify({ key: btoa('/'), range_end: btoa('0') });
    const { kvs } = await (await fetch(`http://${etcd}/v3/kv/range`, { method: 'POST', body })).json();
    return kvs.map(({ value }) => atob(JSON.parse(atob(value)).inline ?? '')).join();
  };
  return { run, directory, port };
}

test('a cluster turns encryption on node by node, rotates while it runs, and refuses other keys', async () => {
  const { run, directory, port } = await startCluster();
  const databaseAt = async (node) => clientAt((await node.ready).endpoint).database('d');
  const put = async (node, name: string) => {
    const { container } = await (await databaseAt(node)).containers.createIfNotExists({
      id: name,
      partitionKey: '/id',
    });
    for (let id = 0; id < 10; id++)
      await container.items.upsert({ id: `${id}`, text: `${name} `.repeat(1000) });
  };
  const keysInUse = async (node) => {
    const { nodes } = await (await fetch(`${(await node.ready).management}cluster`)).json();
    return [...new Set(nodes.flatMap(({ encryption }) => encryption?.inUse ?? []))];
  };
  const isReadable = async (name: string) => [
    (await storedRows()).includes(name),
    (await directory()).includes(name),
  ];

  let b = run('b');
  await eventually(async () => (await databaseAt(b)).client.databases.createIfNotExists({ id: 'd' }));
  const a = run('a', OLD);
  await eventually(() => expect(a.logged).toMatch(/the key \w+ waits for 127/));
  await b.stop();
  await eventually(() => put(a, 'plain-text'));
  await eventually(async () => expect(await keysInUse(a)).toEqual(['none']));
  expect(await isReadable('plain-text')).toEqual([true, true]);

  const [oldId] = /(?<=the key )\w+/.exec(a.logged);
  b = run('b', OLD);
  await eventually(async () => expect(await keysInUse(a)).toEqual([oldId]));
  await put(b, 'first-secret');
  keyFile('a', NEW, OLD);
  await eventually(() => expect(a.logged.match(/waits for/g)).toHaveLength(2));
  expect(await keysInUse(a)).toEqual([oldId]);
  keyFile('b', NEW, OLD);
  await eventually(async () => expect(await keysInUse(a)).toEqual([expect.not.stringContaining(oldId)]));
  await put(a, 'second-secret');
  const tenantUrl = `${(await a.ready).management}${TENANT}`;
  const properties = { databaseAccountOfferType: 'Standard', locations: [{ locationName: 'West US' }] };
  const manage = (method: string, path: string, body?: object) =>
    fetch(`${tenantUrl}${path}?api-version=2025-10-15`, { method, body: JSON.stringify(body) });
  const endpoint = `http://127.0.0.1:${port + 1000}`;
  expect((await manage('PUT', '', { location: 'West US', properties })).ok).toBe(true);
  await eventually(async () => {
    const { primaryMasterKey: key } = await (await manage('POST', '/listKeys')).json();
    const client = new CosmosClient({ endpoint, key, connectionPolicy: { enableEndpointDiscovery: false } });
    onTestFinished(() => client.dispose());
    const { database } = await client.databases.createIfNotExists({ id: 'tenant-secret' });
    const { container } = await database.containers.createIfNotExists({ id: 'c', partitionKey: '/id' });
    await container.items.upsert({ id: 'tenant-secret' });
  });
  const sealed = "SELECT FROM orrery_blob WHERE name ~ '^\\d.*checkpoint.sealed$'";
  await eventually(async () => expect((await admin.query(sealed)).rowCount).toBeGreaterThan(0));
  expect(await isReadable('-secret')).toEqual([false, false]);
  expect(a.logged + b.logged).not.toMatch(/damage|standby:/);
  await Promise.all([a.stop(), b.stop()]);

  const state = async () =>
    [await storedRows(), await directory(), (await admin.query('TABLE orrery_stream')).rows].map((part) =>
      JSON.stringify(part),
    );
  const before = await state();
  for (const [keys, lack] of [
    [[], 'is not given'],
    [[OLD], `has only ${oldId}`],
  ]) {
    const refused = run('c', ...keys);
    expect((await refused.exited)[0]).toBe(1);
    expect(refused.logged).toContain(`--encryption-key-file ${lack}`);
  }
  expect(await state()).toEqual(before);

  // The node's folder is new, so it builds its store from the checkpoints and the log.
  const database = await databaseAt(run('a', NEW));
  for (const name of ['plain-text', 'first-secret', 'second-secret']) {
    const { resources } = await database.container(name).items.readAll().fetchAll();
    expect(resources.filter(({ text }) => text === `${name} `.repeat(1000))).toHaveLength(10);
  }
});

test('cluster init encrypts what it imports', async () => {
  const serve = async (...args: string[]) => {
    const child = spawn(process.execPath, [ENTRY, ...args, '--json', '--port=0', '--apis=sql']);
    onTestFinished(() => void child.kill('SIGKILL'));
    const { endpoint } = JSON.parse((await once(createInterface(child.stdout), 'line'))[0]);
    return { child, client: clientAt(endpoint) };
  };
  const [data, folder, peer] = [
    `${servers.path}/single`,
    `${servers.path}/imported`,
    `127.0.0.1:${await freePort()}`,
  ];
  const { child, client } = await serve('start', `--data=${data}`, '--regions=A', '--checkpoint-bytes=16384');
  const { database } = await client.databases.create({ id: 'd' });
  const { container } = await database.containers.create({ id: 'c', partitionKey: '/id' });
  const text = 'imported-text '.repeat(3000);
  await container.items.create({ id: 'a', text });
  await eventually(() => expect(readdirSync(data, { recursive: true }).join()).toContain('.checkpoint'));
  child.kill();
  await once(child, 'close');
  const shared = [
    `--log=${url}`,
    '--log-durability=managed',
    `--encryption-key-file=${keyFile('init', NEW)}`,
  ];
  const plan = [`--directory=node://${peer}`, '--region=A=http://127.0.0.1', `--key=${WELL_KNOWN_KEY}`];
  await promisify(execFile)(process.execPath, [
    ENTRY,
    'cluster',
    'init',
    folder,
    `--from=${data}`,
    ...plan,
    ...shared,
  ]);
  expect((await storedRows()).includes('imported-text')).toBe(false);
  const node = await serve(
    'node',
    `--cluster=${folder}/A.json`,
    `--data=${folder}/node`,
    `--advertise=${peer}`,
    ...shared,
  );
  expect((await node.client.database('d').container('c').item('a', 'a').read()).resource.text).toBe(text);
});
